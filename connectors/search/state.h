/* The state of one apply task, which is a document in the state index. Each
 * update is a compare-and-swap, so it also fences out a previous owner.
 *
 * A second document counts requests to resynchronize the task's tables. It is
 * separate because an owner that is fenced out must be able to write it.
 *
 * One thread. */
#ifndef CONNECTORS_SEARCH_STATE_H
#define CONNECTORS_SEARCH_STATE_H

#include "connectors/search/client.h"

enum { SEARCH_STATE_ID_BYTES = 64 };

struct search_state {
	struct search_client *client;          /* borrowed */
	const struct connector_target *target; /* borrowed */
	const char *index;
	char id[SEARCH_STATE_ID_BYTES];

	/* -- stored -- */
	uint64_t epoch;
	uint64_t applied; /* all log entries up to this one are written */
	uint64_t pending; /* no entry after this one has been sent */
	uint64_t base;    /* is added to every version */
	/* A repeated write was skipped, and is not yet known to be obsolete. */
	bool has_unconfirmed;
	/* The indexes that have existed, each followed by a comma. */
	struct value_buf indexes;

	/* -- not stored -- */
	uint64_t n_resyncs; /* as of the last read */
	uint64_t stored_applied;
	int64_t stored_us; /* when the last successful update was sent */
	bool exists;
	uint64_t seq_no, primary_term;
};

/* Sends nothing. ERR_INVALID: the option state_index is no valid name. */
int search_state_init(struct search_state *s, struct search_client *c,
		      const struct connector_target *t, uint32_t task_id,
		      struct err *e);
void search_state_clear(struct search_state *s);

/* Reads the state, or starts a new one, and stores it with this epoch.
 * ERR_FENCED: it has a later epoch. */
int search_state_acquire(struct search_state *s, uint64_t epoch, struct err *e);
/* ERR_FENCED: a later owner has acquired it. ERR_BUSY: it was changed in
 * another way, and has to be acquired again. */
int search_state_store(struct search_state *s, struct err *e);
/* Updates n_resyncs. Returns 1 if the stored state is the one that was last
 * stored here, 0 if it is not, or an error such as ERR_FENCED. */
int search_state_check(struct search_state *s, struct err *e);
int search_state_request_resync(struct search_state *s, struct err *e);
/* Requests a resynchronization and returns ERR_FENCED if the task has a newer
 * owner. It uses its own connection, because a node interrupts a task that has
 * lost its ownership until the task has ended. */
int search_state_resync_if_fenced(const struct search_state *s, struct err *e);
int search_state_delete(struct search_state *s, struct err *e);

bool search_state_knows_index(const struct search_state *s, const char *name);

#endif
