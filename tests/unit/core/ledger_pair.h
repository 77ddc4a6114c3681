/* Pair: the ledger of a two-way sync between west (connection 1) and east (2),
 * beside a one-way one from west to east, in the words of its tests. */
#ifndef TESTS_UNIT_CORE_LEDGER_PAIR_H
#define TESTS_UNIT_CORE_LEDGER_PAIR_H

#include "ledger_rig.h"
#include "proto/definition_types.h"

enum { WEST = 1, EAST = 2 };

/* Of a struct rig. */
int pair_setup(void **state);
int pair_teardown(void **state);

/* What r->declare says by now is in force. */
void pair_declare(struct rig *r);

/* A policy of this rule, in the rig's arena. */
Synod__Definition__Policy *new_policy(struct rig *r,
				      Synod__Definition__Policy__Rule rule);

struct rig_row row(int64_t uid);
/* One write of row 1; gives its entry. */
uint64_t put(struct rig *r, uint32_t id, int64_t uid, int64_t stamp_us);
uint64_t erase(struct rig *r, uint32_t id, int64_t stamp_us);
void echo(struct rig *r, uint32_t id, uint64_t index);
/* What the connection gets by the entry: the row's uid; 0: a delete; -1:
 * nothing. */
int64_t sent(struct rig *r, uint64_t index, uint32_t id);
struct ledger_figures figures(struct rig *r);

/* The journal's first entry, which is there. */
struct ledger_conflict first_conflict(struct rig *r);
/* A person replays the letter, or drops it; what the ledger said. */
bool release(struct rig *r, uint64_t id, bool is_replay);
/* Every connection is seen at the last entry. */
void echo_all(struct rig *r);
/* East echoes the entry, and reports that it skipped the row. */
void echo_omitted(struct rig *r, uint64_t index);
/* The caller frees the key. */
struct value_buf key_of_row(void);

/* The two values of row 1. */
struct two {
	int64_t uid, note;
};
#define TWO(uid, note) ((struct two){uid, note})

/* Row 1 becomes another one, and its source tells what it was; NULL: it does
 * not. */
void add_update(struct change_writer *w, const struct two *was, struct two now);
/* A batch of that alone; gives its entry. */
uint64_t put_update(struct rig *r, uint32_t id, const struct two *was,
		    struct two now, int64_t stamp_us);

#endif
