/* An operator of a fleet: he types at the real synodctl, edits node files and
 * writes into SQLite files in the fleet's folder. What fails, fails the test.
 * One thread. */
#ifndef TESTS_IT_NODE_OPERATOR_H
#define TESTS_IT_NODE_OPERATOR_H

#include "tests/it/node/support.h"

/* Instead of a node: the endpoints of all that run. */
enum { OPERATOR_ALL = FLEET_NODES_MAX };

/* words: separated by single spaces. Gives the exit code. */
int operator_run(struct fleet *f, unsigned i, const char *words);
/* Both streams of the last run. */
const char *operator_seen(void);
/* The last run said so. */
void operator_expect(const char *text);
/* Run it again and again, until it says so. Gives the last exit code. */
int operator_wait(struct fleet *f, unsigned i, const char *words,
		  const char *text);

/* Put `with` in the place of `what` in a node's file. */
void operator_edit(struct fleet *f, unsigned i, const char *what,
		   const char *with);
/* In NAME.db. Gives the last number that it selects, or 0. */
int operator_sql(struct fleet *f, const char *name, const char *sql);
void operator_wait_sql(struct fleet *f, const char *name, const char *sql,
		       int wanted);
/* Put a definition in force; its paths begin in the fleet's folder. */
void operator_apply(struct fleet *f, const char *text);

#endif
