/* The reconciliation engine finds and repairs differences between the sides of
 * a table, whatever their cause (docs/internals/design/reconcile.md).
 *
 * A cause lists the tables that need attention, and describes each as a
 * request: which sides, what counts as a difference, and who wins. The engine
 * runs one job for each cause, through the state table in engine.c. It never
 * writes to a database: the capture looks the differing keys up at one point of
 * its stream, and they travel through the log like any other change. A cause
 * that journals what it replaces proposes its rows itself, in `decide`.
 *
 * For example, a replica has lost row 7 of `orders`:
 *
 *   IDLE     cause_replica lists the table
 *   RELATE   one table needs no order, so no foreign keys are read
 *   CHOOSE   the cause lets the source win, and a worker starts comparing
 *   COMPARE  the worker confirms that row 7 differs, and pauses
 *   DECIDE   the cause keeps the key in the batch
 *   REPAIR   the source accepts the key, and a later poll returns the row
 *   COMPARE  the worker resumes, and finds nothing more
 *   FLUSH    the source has looked up all keys
 *   COMMIT   the ledger accepts the batch with the row as entry 90
 *   ARRIVE   the replica applies entry 90, and the request ends
 *
 * The cause learns of the end only after COMMIT. If it recorded the repair
 * earlier and the node died, no owner would send row 7 again.
 *
 * The engine stores nothing. What is due follows from the replicated state, so
 * the next owner of the task finds the same work. It runs on the capture's
 * thread, between two polls; only a worker reads the databases. */
#ifndef NODE_TASK_RECONCILE_ENGINE_ENGINE_H
#define NODE_TASK_RECONCILE_ENGINE_ENGINE_H

#include "node/task/reconcile/compare/compare_sides.h"

struct reconcile_context;

/* -- what a cause says ----------------------------------------------------- */
/* One table of the capture that needs attention. */
struct reconcile_item {
	const struct connector_table *table;
	uint32_t replica_id; /* the only side to compare with; 0: all */
	uint32_t tag;        /* for the cause, as is index */
	uint64_t index;
};

enum reconcile_winner {
	RECONCILE_NOBODY,   /* differences are only reported */
	RECONCILE_THIS,     /* the capture's side */
	RECONCILE_OTHERS,   /* the other sides */
	RECONCILE_EXISTING, /* this side, but a row that it lacks comes back */
};

struct reconcile_request {
	struct reconcile_item item;
	connection_set without; /* sides that are left out */
	enum reconcile_winner winner;
	/* What counts as a difference. The engine fills in the sides, the
	 * folder and the callbacks. Borrowed until cause.end. */
	struct compare_spec rules;
	bool uses_key_index; /* these two as in compare_first */
	uint64_t skipped_since;
	/* If n_keys is not 0, these rows are repaired without a comparison.
	 * cause.decide may put the next ones here. */
	struct bytes *keys;
	size_t n_keys;
	uint64_t writer;     /* as capture_probe.writer */
	bool is_skipped;     /* nothing is compared or repaired */
	bool ends_gap;       /* as capture_probe.is_last */
	bool awaits_arrival; /* finished only when the targets have the rows */
	bool ignores_rewind; /* as capture_probe.are_newest */
	bool is_uncounted;   /* not in the metric of resynchronized rows */
	/* From its first key until its last answer, no other job has rows
	 * looked up. */
	bool is_exclusive;
};

/* Confirmed differences. Valid during cause.decide. */
struct reconcile_batch {
	struct bytes *keys;
	size_t n;
	bool are_missing; /* on this side; known with rules.is_parted */
	/* They are deletes that must wait for other tables, and will be found
	 * again. */
	bool is_deferred;
};

enum reconcile_outcome {
	RECONCILE_FINISHED,
	/* The table is compared again after those that refer to it. */
	RECONCILE_DEFERRED,
	RECONCILE_FAILED,   /* job.error says why; it is listed again later */
	RECONCILE_CANCELLED /* cause.is_valid was false */
};

struct reconcile_job;
/* Callbacks run on the capture's thread. All but list and begin may be NULL. */
struct reconcile_cause {
	size_t data_bytes; /* of job.data, which starts zeroed */
	uint32_t level;    /* the lowest cluster level that it works at */
	int64_t rest_us;   /* between two rounds */
	/* Whether tables are ordered by their foreign keys (job.foreign_keys),
	 * and whether the round fails if those of two-way tables cannot be
	 * read. */
	bool uses_foreign_keys, needs_foreign_keys;

	/* Starts a round: calls reconcile_add for each table that is due. */
	void (*list)(struct reconcile_job *j);
	/* Is called once the foreign keys are known, and again while it returns
	 * 1. It may add items. An error, in j->error, ends the round. */
	int (*prepare)(struct reconcile_job *j);
	/* False: the item must wait, at most until the next round. */
	bool (*is_ready)(struct reconcile_job *j,
			 const struct reconcile_item *item);
	/* Completes j->request, whose item is set. False: nothing to do. */
	bool (*begin)(struct reconcile_job *j);
	/* The sides are chosen (j->sides), and nothing has been read yet. */
	void (*started)(struct reconcile_job *j);
	/* Called at each step of a request. False cancels the request. */
	bool (*is_valid)(struct reconcile_job *j);
	/* Have all changes up to this entry arrived? Also called on the
	 * worker's thread. NULL: at all targets of the sync. */
	bool (*has_arrived)(const struct reconcile_job *j, uint64_t index);
	/* Sees each batch once before it is repaired, and may remove keys.
	 * j->compare may be read. False: not yet, ask again. */
	bool (*decide)(struct reconcile_job *j, struct reconcile_batch *batch);
	/* Is called after the last batch, and again until it returns true. */
	bool (*may_finish)(struct reconcile_job *j);
	/* Is called once for each begin that returned true. */
	void (*end)(struct reconcile_job *j, enum reconcile_outcome outcome);
	/* No item can begin any more; j->n_left of them are unfinished. It may
	 * postpone j->due_us. Also after a list that was empty. */
	void (*end_round)(struct reconcile_job *j);
	/* After each poll of the source; it may edit the capture's writer. */
	void (*polled)(struct reconcile_job *j);
	/* The source is closed or restarted: frees what job.data holds. A
	 * request in progress is dropped without end. */
	void (*clear)(struct reconcile_job *j);
};
extern const struct reconcile_cause cause_gap, cause_decision, cause_replica,
	cause_cascade, cause_stranded, cause_repair, cause_export, cause_verify,
	cause_key_index, cause_backfill, cause_snapshot, cause_first_export,
	cause_orphans;

/* -- what a cause sees ----------------------------------------------------- */
struct reconcile_job {
	struct reconcile_context *context;
	const struct reconcile_cause *cause;
	void *data;
	int64_t due_us;                      /* of the next round */
	size_t n_listed, n_left;             /* items of this round */
	struct table_graph *foreign_keys[2]; /* [is_two_way]; NULL: not known */
	struct err error;                    /* the last one of this round */

	/* The remaining fields describe the request in progress. Without one,
	 * request.item.table is NULL. */
	struct reconcile_request request;
	bool has_children; /* tables whose deletes must come before its own */
	struct compare_sides sides;
	struct compare *compare; /* the worker's, save in decide and end */
	struct compare_figures figures;
	/* The cause has seen all differences before this compare_cursor. */
	struct value_buf cursor;
	uint64_t n_repaired; /* rows that were looked up */
};

/* Adds an item to the round. Call it in cause.list or cause.prepare, or in
 * cause.end to repeat an item in the same round. */
void reconcile_add(struct reconcile_job *j, struct reconcile_item item);
/* Sends these rows too, as the source has them. Only cause.may_finish may call
 * it. Returns false if the call has to be repeated later. */
bool reconcile_look_up(struct reconcile_job *j, const struct bytes *keys,
		       size_t n);
/* Calls cause.has_arrived, or its default if the cause has none. */
bool reconcile_has_arrived(const struct reconcile_job *j, uint64_t index);
/* In cause.polled: do all rows that were looked up answer its exclusive
 * request? */
bool reconcile_owns_answers(const struct reconcile_job *j);

/* -- what reconcile.c calls ------------------------------------------------ */
struct engine;

/* Creates the engine for a source that has just started. */
struct engine *engine_new(struct reconcile_context *c);
void engine_free(struct engine *r); /* NULL is allowed */
/* Advances the jobs between two polls. An error is the source's. */
int engine_step(struct engine *r, struct err *e);
/* Call this after a poll, once its changes have the form of the log. */
void engine_polled(struct engine *r);
/* Does a job want its next step soon? */
bool engine_is_busy(const struct engine *r);
/* Does the job of another cause than this one repair rows now? */
bool engine_is_repairing(const struct engine *r,
			 const struct reconcile_cause *except);
/* Returns the job of a cause, or NULL if r is NULL. */
const struct reconcile_job *engine_job(const struct engine *r,
				       const struct reconcile_cause *cause);

#endif
