/* Decided: what the state thread has decided of the log, for everybody else, at
 * once and not only when it is durable: up to where, the newest outcomes, the
 * positions of the capture tasks, the view of tasks and catalog, and why
 * entries were refused. Acting on a decision that is not durable is safe: it
 * follows from committed entries alone, a restart comes to the same one.
 *
 * Outcomes stay in memory up to LIMIT_OUTCOME_WINDOW_BYTES; older ones are read
 * from the state, so one that is not durable there is never let go.
 *
 * Writer: the state thread, or the event loop while that is idle or has not
 * started. Readers: any thread. */
#ifndef NODE_GROUND_DECIDED_H
#define NODE_GROUND_DECIDED_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "base/bytes.h"
#include "node/ground/view.h"

enum { DECIDED_REFUSALS = 64, DECIDED_TEXT_MAX = 256 };

/* Which apply tasks may need an entry, besides those that read one source. */
enum { DECIDED_FOR_ALL = 0, DECIDED_FOR_NONE = UINT8_MAX };
/* This is remembered for so many entries, in one byte each. */
enum { DECIDED_READERS = 1 << 20 };

struct decided_outcome {
	uint64_t index;
	struct blob *blob;
};

struct decided_refusal {
	uint64_t index;
	int code;
	char text[DECIDED_TEXT_MAX];
};

struct decided {
	_Atomic uint64_t index; /* applied, durable or not */
	_Atomic uint64_t floor; /* control_floor */
	/* Letters in the ledger, and the last entry that changed which keys are
	 * parked. */
	_Atomic uint64_t n_letters, letters_index;
	_Atomic uint64_t erased_index; /* erasure_last_index */
	pthread_mutex_t lock;
	pthread_cond_t saved; /* durable moved; monotonic */
	struct view *view;
	struct blob *positions[CATALOG_CONNECTIONS + 1];
	uint64_t positions_at[CATALOG_CONNECTIONS + 1]; /* their entries */
	/* A ring by index: outcomes of all entries behind low. */
	struct decided_outcome *outcomes;
	size_t head, n, cap, bytes, bytes_max;
	uint64_t low, durable;
	/* A ring by index, for the entries in (readers_from, readers_to]. */
	uint8_t *readers;
	uint64_t readers_from, readers_to;
	struct decided_refusal refusals[DECIDED_REFUSALS];
	size_t n_refusals;
	uint64_t forgotten; /* up to this entry refusals may be missing */
	/* Called before decided_wait blocks; may be NULL. Set before other
	 * threads run. */
	void (*hurry)(void *ctx);
	void *hurry_ctx;
};

void decided_init(struct decided *d, size_t bytes_max);
void decided_clear(struct decided *d);

/* -- writer ---------------------------------------------------------------- */
/* Begin anew at an index, with nothing in memory. Takes the view. */
void decided_reset(struct decided *d, uint64_t index, struct view *view);
/* Each entry with an outcome, in order, before decided_publish shows it. */
void decided_add(struct decided *d, uint64_t index, struct bytes outcome);
/* Each entry, in order: the connection whose readers need it, or one of the
 * two values above. */
void decided_note_readers(struct decided *d, uint64_t index, uint32_t readers);
/* By the entry at index. position.data NULL: the task has none. */
void decided_set_position(struct decided *d, uint32_t task_id, uint64_t index,
			  struct bytes position);
void decided_refuse(struct decided *d, uint64_t index, int code,
		    const char *text);
/* Takes the view. */
void decided_set_view(struct decided *d, struct view *view);
void decided_publish(struct decided *d, uint64_t index);
/* The state has everything up to here on disk. */
void decided_durable(struct decided *d, uint64_t index);

/* -- any thread ------------------------------------------------------------ */
/* A reference. NULL before the first decided_reset. */
struct view *decided_view(struct decided *d);
/* The outcome of an entry up to the published index. True: it is known here;
 * *out is a reference, or NULL where there are no exceptions. False: read it
 * from the state. */
bool decided_outcome(struct decided *d, uint64_t index, struct blob **out);
/* Returns the last index up to which no entry after `after` concerns a reader
 * of these sources, at most `limit`. That is `after` if nothing is known. */
uint64_t decided_skip(struct decided *d, uint64_t after, uint64_t limit,
		      connection_set sources);
/* A reference, or NULL: never captured. It is that of *index, which may not be
 * published yet: whoever reads the log up to there has all that was captured up
 * to the position, and no more. */
struct blob *decided_position(struct decided *d, uint32_t task_id,
			      uint64_t *index);
/* Up to here the state has all entries on disk. */
uint64_t decided_saved(struct decided *d);
/* Wait until the state has that entry on disk. False: not in time. */
bool decided_wait(struct decided *d, uint64_t index, int64_t wait_us);
/* Was this entry refused? True: code and text. */
bool decided_refusal(struct decided *d, uint64_t index,
		     struct decided_refusal *out);
/* Asked behind that: may it have been refused all the same? Too many were since
 * then, or an image took the place of the entry. */
bool decided_is_forgotten(struct decided *d, uint64_t index);

#endif
