/* Gaps: a source loses what we had not read, or becomes an older one, while the
 * applications write. It is told, it heals by itself while everything else
 * flows, and in the end the sides are equal, nothing that either side wrote is
 * lost, and little more was sent than what really differed.
 *
 * Another gap is a function that makes it, and a struct gap. As stage.h: every
 * wait has a deadline and fails the test. */
#ifndef TESTS_E2E_GAP_H
#define TESTS_E2E_GAP_H

#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

struct gap_round;

/* A gap of side a. */
struct gap {
	const char *name;
	enum side_kind a, b;
	/* What a had, the others keep; else what it has wins. */
	bool is_restore;
	/* With a's writer at rest: remember how it is (a backup); and then what
	 * nobody tells us of. NULL: nothing. */
	void (*before)(struct gap_round *r);
	void (*happen)(struct gap_round *r);
};

struct gap_round {
	struct rig rig;
	const struct gap *gap;
	struct load *writers[2];
	struct side_link *at_a, *at_b;
	uint64_t b_at_backup, b_at_gap; /* what b had confirmed then */
	uint64_t a_unseen; /* rows that a wrote while all nodes were down */
};

/* Make the gap, and look at what is written above. */
void gap_heals(const struct gap *gap);
/* The gap is a promotion of a standby that lacks what was changed since
 * `before`. It gets that back, the deletes too. */
void gap_heals_behind_a_tail(const struct gap *gap);
/* The owner dies as soon as it has left the gap: another one compares anew. */
void gap_heals_without_its_owner(const struct gap *gap);

/* -- for happen ------------------------------------------------------------ */
/* Statements that insert, update and delete rows: what is missed. Until the
 * next call. */
const char *gap_changes(const char *uid);
/* Run them at side a, in one transaction. */
void gap_change(struct gap_round *r);
/* All nodes; what a's writer does meanwhile is missed, too. */
void gap_nodes_down(struct gap_round *r);
void gap_nodes_up(struct gap_round *r);
/* The server of side a was started anew. */
void gap_dial_again(struct gap_round *r);

#endif
