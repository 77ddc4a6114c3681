/* The conformance suite: what connector.h promises of every kind, written once.
 * A subject is a file. Its cases speak MariaDB, which the rig translates, and
 * know of a kind only what rig_kind says. Each has a database of its own, which
 * is closed behind it. */
#ifndef TESTS_IT_CONNECTOR_SUITE_H
#define TESTS_IT_CONNECTOR_SUITE_H

#include "tests/it/connector/sink.h"

/* The cases of each subject, up to an empty one. */
extern const struct CMUnitTest suite_capture[], suite_apply[], suite_fence[],
	suite_references[], suite_load[], suite_reader[], suite_schema[],
	suite_shape[], suite_gap[], suite_kills[], suite_types[],
	suite_planner[];

/* The database of the case: it is read, and the sink writes to it. */
extern struct rig *const rig;

bool suite_has(enum rig_trait trait);
/* The case is skipped for a kind without it. */
void suite_needs(enum rig_trait trait);
void suite_expect_in(const char *text, const char *part);
/* Opens the database, runs the statements, and plans t as table 1. */
struct connector_table *suite_open(const char *sql);
/* The capture, by its next owner. */
void suite_start(void);
/* Changes of t tell what the row was. */
void suite_whole_rows(void);
/* Only rows take part that have this text in their second field. */
void suite_where(struct connector_table *t, const char *text);

/* -- rows to write ----------------------------------------------------------
 * They are of table 1, and given as text:
 *
 *   put 1,x; patch 2,null,-; read 3,y; absent 4; delete 5; truncate
 *   move 6>60,-     another key; "-" is a value that is unchanged
 *   heir 1>2        a delete of which another row has taken the place
 *   fill 10>19      ten puts, of "row 10" and so on
 */
enum suite_call {
	SUITE_WHOLE,  /* a group; its reads go over what is there */
	SUITE_POLITE, /* they do not */
	SUITE_FIRST,  /* the calls of a group in pieces */
	SUITE_NEXT,
	SUITE_LAST
};
/* What the last call has refused. */
extern struct apply_rejects suite_rejects;
int suite_try(enum suite_call call, const char *rows);
void suite_write(enum suite_call call, const char *rows);
/* The call is refused for these rows, each with its place, why, and the row
 * that is there: `1 data; 2 exists 9,"x"`. Also: differs, newer, orphan, busy,
 * rule. */
void suite_refuse(enum suite_call call, const char *rows, const char *rejects);

#endif
