/* A rig: a stage and two sides "a" and "b", with a throw-away server for the
 * sides that want one (each side a database and a server of its own).
 *
 * SYNOD_SEED=N repeats the writers' choices (not the machine's moments). */
#ifndef TESTS_E2E_RIG_H
#define TESTS_E2E_RIG_H

#include "tests/e2e/links.h"
#include "tests/e2e/stage.h"

struct load;
struct pg_server;
struct my_server;

struct rig {
	struct stage stage;
	struct side a, b;
	struct pg_server *servers[2];
	struct my_server *my_servers[2];
	char dir[FLEET_PATH_MAX];
	int n_settled; /* rows of rig_settle */
};

void rig_open(struct rig *r, enum side_kind a, enum side_kind b);
/* With more lines in each node file. */
void rig_open_with(struct rig *r, enum side_kind a, enum side_kind b,
		   const char *node_lines);
/* With another synodd than this build's. */
void rig_open_program(struct rig *r, enum side_kind a, enum side_kind b,
		      const char *synodd);
void rig_close(struct rig *r);
/* rig_check, and then that. */
void rig_finish(struct rig *r);

/* The same statements on both sides. */
void rig_run_both(struct rig *r, const char *sql);
/* A table of load.h on both. */
void rig_create_table(struct rig *r, const char *table);
/* A writer on each side appends to "item", that of b from this key on. */
enum { RIG_FIRST_B = 100000000 };
void rig_start_appending(struct rig *r, unsigned per_second,
			 struct load *writers[2]);
/* Each side writes, and hears of the other only then. */
void rig_write_apart(struct rig *r, const char *at_a, const char *at_b);
/* As whoever looks after the server of a (0) or b (1). */
void rig_run_as_admin(struct rig *r, int which, const char *sql);
void rig_stop_postgres(struct rig *r, int which);
void rig_start_postgres(struct rig *r, int which);

/* stage_define_pair of the two; and that, until it runs. */
void rig_define(struct rig *r, const char *lines);
void rig_sync(struct rig *r, const char *lines);
/* stage_wait_equal of the two. */
void rig_wait_equal(struct rig *r, const char *sql);
/* Everything that was written to "item" (load.h) so far has come to rest: sides
 * may be equal for a moment while a change that was written over is still on
 * its way to the ledger. A row from each side, and when both have arrived a
 * second one: what the changes before the first pair brought about is applied
 * before the second arrives. */
void rig_settle(struct rig *r);
/* Likewise of two or three sides. */
void rig_settle_sides(struct rig *r, const struct side *const *sides, int n);
/* The writers have just stopped: everything comes to rest, and both sides give
 * the same rows to the query, within RIG_EQUAL_MS from now. A machine that has
 * far more to do than this test may take the usual wait. */
enum { RIG_EQUAL_MS = 10000 };
void rig_end_equal(struct rig *r, const char *sql);
/* Nobody died unasked, no dead letters, all nodes have the same state. */
void rig_check(struct rig *r);
uint64_t rig_seed(void);

#endif
