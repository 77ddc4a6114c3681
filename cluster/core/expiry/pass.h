/* One pass over the records that keep old row data. It deletes what has
 * expired and, after a revision with `purges`, what removed syncs have left.
 * Its position is stored in the state, so any leader can continue it.
 *
 * Internal to this directory. */
#ifndef CLUSTER_CORE_EXPIRY_PASS_H
#define CLUSTER_CORE_EXPIRY_PASS_H

#include "cluster/core/control/control_internal.h"
#include "cluster/core/expiry/expiry.h"
#include "cluster/core/expiry/removal.h"

/* The second byte of a key. */
enum expiry_record {
	EXPIRY_AGES = 'a',
	EXPIRY_MARK = 'm',
	EXPIRY_PASS = 'p',
	EXPIRY_REMOVAL = 'r',
};

static inline struct key expiry_key(enum expiry_record record)
{
	return (struct key){{KEY_EXPIRY, (uint8_t)record}, 2};
}

struct expiry_pass {
	struct control_turn *t;
	int64_t journal_us, dlq_us; /* as expiry_cutoff */
	uint64_t journal_upto;
	struct expiry_removal removal; /* all zero unless is_removal */
	int64_t budget; /* records that this step may still visit */

	/* Stored between steps. */
	uint32_t stage;
	bool is_removal, has_deleted;
	uint64_t at; /* with `key`, the stage's position; initially zero */
	struct value_buf key;
};

/* A large record counts as several. */
static inline void expiry_charge(struct expiry_pass *p, size_t bytes)
{
	p->budget -= (int64_t)(bytes / 1024);
}

/* Starts over, and does the first step. */
void expiry_pass_begin(struct control_turn *t, bool is_removal);
void expiry_pass_continue(struct control_turn *t);

/* The stages. Each call handles about one record. False: none is left. */
bool expire_event(struct expiry_pass *p);
bool expire_snapshot(struct expiry_pass *p);
bool expire_repair(struct expiry_pass *p);
bool expire_conflict(struct expiry_pass *p);
bool expire_refusals(struct expiry_pass *p);
bool expire_dead_letter(struct expiry_pass *p);
bool expire_link_values(struct expiry_pass *p);
bool removal_clear_connector_state(struct expiry_pass *p);
bool removal_clear_outcome(struct expiry_pass *p);
bool removal_clear_garbage(struct expiry_pass *p);

#endif
