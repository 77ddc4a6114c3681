/* Judge: how a drawn schema has to end. All sides are equal by what stands in
 * their tables, no letter is left, and each side has filled what only it can.
 * Every wait has a deadline of minutes and fails the test with what differs. */
#ifndef TESTS_E2E_SCHEMA_JUDGE_H
#define TESTS_E2E_SCHEMA_JUDGE_H

#include "tests/e2e/schema/schema.h"
#include "tests/e2e/stage.h"

/* In each database beside the schema: what the judge itself sends around. */
#define JUDGE_TABLE "CREATE TABLE herald (id INTEGER PRIMARY KEY);\n"

/* The writers have stopped, and the sync of these two is in force: wait for
 * what the first n_sources have sent. */
void judge_settle(struct stage *stage, const struct side sides[2],
		  int n_sources);
/* Behind that. n_rows: of
 * each table, as the applications know them: each row is one application's own,
 * so none is lost and none comes back. NULL: nobody knows. */
void judge_end(struct stage *stage, const struct schema *s,
	       const struct side sides[2], const size_t *n_rows);

#endif
