/* A job is a copy of an apply task's group, with one mutation for each row. It
 * travels to the adapter and back through the job queue, of which a node has
 * one for each connection:
 *
 *   apply task                  capture task (the adapter)
 *   job_queue_put       ----->  job_queue_take
 *   job_queue_await     <-----  job_queue_report, while it writes
 *   job_queue_await     <-----  job_queue_answer, when the echo is committed
 *   job_queue_withdraw
 *
 * The mutations have no lock. They belong to the adapter from job_queue_put
 * until job_queue_answer, and to the apply task before and after. */
#ifndef CONNECTORS_COMMON_ADAPTER_JOB_H
#define CONNECTORS_COMMON_ADAPTER_JOB_H

#include "connectors/common/adapter/id_map.h"
#include "connectors/interface/apply.h"

struct referrers;
struct resource;

/* A table of a sync as the apply task has it. */
struct job_table {
	uint32_t id;
	const char *name;
	const char **columns; /* "": the field is retired */
	enum value_type *types;
	size_t n_columns, n_keys;
	bool is_two_way;
	/* An empty field does not erase that of a linked record. */
	bool keeps_filled;
	struct job_table *next;
};

/* The states of a mutation:
 *
 *   WAITS <-> PLANNED -> DONE or REJECTED
 *     |-> DEFERRED -> WAITS   It was refused, and is retried after the others.
 *     `-> LEFT                An earlier mutation was rejected. */
enum mutation_state {
	MUTATION_WAITS,
	MUTATION_PLANNED,
	MUTATION_DEFERRED,
	MUTATION_DONE,
	MUTATION_REJECTED,
	MUTATION_LEFT,
	MUTATION_REPLACED /* A later mutation has the whole row. */
};

/* The change to one row, and the progress of writing it. */
struct mutation {
	const struct job_table *table; /* NULL: it only stores a key */
	struct adapter_place place;
	enum change_op op;
	struct bytes row_key, old_row_key;    /* as in the log */
	const struct value *row, *row_before; /* one per column */
	/* One per column, from apply_setup.find_cut_overs; or NULL. */
	const uint64_t *cut_overs;
	int64_t commit_us;
	bool is_insert, is_key_changed, is_early, is_authority, is_replay;
	bool is_approved;    /* An operator has replayed it. */
	bool wants_replaced; /* as in apply_row */
	/*
	 * It is a repair or a conflict resolution, so a journal already has
	 * what it replaces.
	 */
	bool is_repair;

	/* -- owned by the adapter -- */
	enum mutation_state state;
	struct resource *resource;
	struct bytes key;     /* as in the ID map */
	struct value *values; /* one per field of the service's table */
	/* The previous mutation of its key, and the one that replaces it. */
	struct mutation *previous, *replaced_by;
	struct mutation *sibling; /* the previous one of the same parent */
	bool is_barrier; /* It affects several keys; none overtakes it. */
	/* The next mutation of its key has the same place in the log. */
	bool shares_place;
	/* These fields describe its attempts. */
	enum service_op action;
	/* The ID of an existing record to which the row may be linked. */
	struct bytes pair_id;
	bool wants_new_record; /* An operator has declined its candidates. */
	/* Another row of the job has the same `match` values. */
	bool has_rival;
	bool is_linking;  /* The ledger merges it with the record. */
	bool is_compared; /* It has been compared with that record. */
	uint8_t token[16];
	/* If it reuses the token of a create whose response was lost, these are
	 * the loose digests of that create. Otherwise NULL. */
	const uint64_t *inherited;
	size_t n_inherited;
	bool must_look, was_deferred, was_created, was_searched;
	bool is_rekeyed_own; /* It moved a record that Synod has written. */
	/*
	 * The mutation waits until job.n_released reaches this number. It is 0
	 * if no record was offered to the journal (replaced.h).
	 */
	size_t offer;
	uint64_t offer_digest;
	unsigned n_offers;
	/* A second read found the values that were offered. */
	bool is_offer_confirmed;
	bool is_file_checked;     /* An update has the file of the record. */
	bool is_alone;            /* as service_write.is_alone */
	bool has_only_transition; /* An update has sent its other fields. */
	/*
	 * One per field, or NULL: the API set the value, so it is not written.
	 */
	bool *is_theirs;
	/* One per field: a reference that follows in an update; or NULL. */
	const bool *is_withheld;
	/* One per field: a lookup that found nothing is skipped; or NULL. */
	bool *is_unmatched;
	/* One per field: it equals its baseline (baseline.h); or NULL. */
	bool *is_unchanged;
	/* The row's own values, while `values` has NULL in place of references
	 * that are missing; or NULL. */
	struct value *linked_values;
	bool is_written_unlinked; /* All but such references are written. */
	bool is_deactivation;     /* It was a delete (inactive.c). */
	bool is_watched; /* The job looks for its referrers (referrers.c). */
	/*
	 * One plus the records in the parent tables when it was last deferred.
	 */
	uint64_t n_parents;
	struct bytes refused_version;
	unsigned n_stale, n_lost, n_forbidden, n_locked;
	int64_t due_us;
	/* The record after the write if it has changes to capture, or NULL. */
	const struct service_record *news;
	/* -- REJECTED -- */
	const char *why;
	bool is_question; /* Another attempt might create a duplicate. */
	bool is_orphan;   /* it waits for a record that it refers to */
	bool is_referred; /* it waits for records that refer to it */
	/* The existing record, with one value per column, if it differs. */
	const struct value *existing;
};

struct adapter_job {
	struct arena arena; /* of all that it points to */
	uint32_t task_id;
	uint64_t from_index, to_index;
	bool goes_on;
	struct bytes mark;
	struct job_table *tables;
	struct mutation *mutations;
	size_t n_mutations;

	/* -- owned by the adapter -- */
	struct adapter_job *next_taken;
	size_t n_final; /* All mutations before this index are final. */
	/*
	 * n_open is the number of unfinished mutations when the deferred ones
	 * were last resumed. n_stalls counts the resumptions since it changed.
	 */
	size_t n_open, n_stalls;
	struct referrers *referrers; /* NULL until it deletes a record */
	uint64_t answer_batch; /* It is answered when this batch commits. */
	size_t n_offered, n_released; /* records for the repair journal */
	bool knows_rivals;            /* mutation.has_rival is set. */
	bool has_advanced;            /* since the last job_queue_report */

	/* -- under the lock of the job queue -- */
	struct adapter_job *next;
	unsigned n_refs;
	bool is_answered;
	bool is_progressing;         /* since the last job_queue_await */
	struct apply_rejects offers; /* that the apply task has yet to take */
	size_t n_taken, n_journaled;
	struct err problem; /* what blocks it, or why it failed */
};

/* The apply task that submits a job. The fields are as in apply_setup. */
struct job_origin {
	uint32_t task_id;
	void *ctx;
	void (*find_cut_overs)(void *ctx, const struct apply_row *row,
			       uint64_t *indexes);
};

/* -- job.c ----------------------------------------------------------------- */
struct adapter_job *adapter_job_new(size_t n_mutations);
struct adapter_job *adapter_job_of_group(const struct job_origin *origin,
					 const struct apply_group *g);
void adapter_job_free(struct adapter_job *job);
/* These return copies in the job's arena. */
struct bytes adapter_job_keep(struct adapter_job *job, struct bytes b);
struct value *adapter_job_keep_values(struct adapter_job *job,
				      const struct value *values, size_t n);
/* Returns the job's result in the form of apply.submit. */
int adapter_job_result(const struct adapter_job *job, bool *is_written,
		       struct apply_rejects *rejects, struct err *e);

/* -- job_queue.c; any thread ----------------------------------------------- */
struct job_queue;
struct job_queue *job_queue_open(const struct connector_target *t);
void job_queue_close(struct job_queue *queue);
/* Sets *flag under the lock, and wakes the threads that wait on the queue. */
void job_queue_wake(struct job_queue *queue, bool *flag);
/* Ends the adapter's job_queue_wait, as a new job would. */
void job_queue_notify(struct job_queue *queue);

/* For the apply task. job_queue_await returns APPLY_PENDING or
 * APPLY_PROGRESSING while the job runs, 0 when it has a result, ERR_CLOSED if
 * woken, or the error with which the adapter returned the job. */
void job_queue_put(struct job_queue *queue, struct adapter_job *job);
int job_queue_await(struct job_queue *queue, struct adapter_job *job,
		    int wait_ms, bool *is_woken, struct err *e);
/*
 * Moves the offered records to an empty list. The next job_queue_await releases
 * their mutations.
 */
void job_queue_take_offers(struct job_queue *queue, struct adapter_job *job,
			   struct apply_rejects *out);
/* Releases the apply task's reference, whether or not the job was answered. */
void job_queue_withdraw(struct job_queue *queue, struct adapter_job *job);

/* Does an adapter serve the queue on this node? */
bool job_queue_is_served(struct job_queue *queue);
/* Blocks until the time has passed or the caller is woken. */
void job_queue_sleep(struct job_queue *queue, int64_t wait_us,
		     const bool *is_woken);

/* For the adapter, which passes 1 when it opens and -1 when it closes. */
void job_queue_serve(struct job_queue *queue, int n);
/* Returns the next job, or NULL if none is waiting. */
struct adapter_job *job_queue_take(struct job_queue *queue);
/* Blocks until a job arrives or the time has passed. Returns false if woken. */
bool job_queue_wait(struct job_queue *queue, int64_t wait_us, bool *is_woken);
/* Passes a record to the apply task, and takes over offer->existing. */
void job_queue_offer(struct job_queue *queue, struct adapter_job *job,
		     const struct apply_reject *offer);
/*
 * Reports the job's progress and what blocks it (NULL: nothing), and updates
 * n_released. Returns false if the job was withdrawn.
 */
bool job_queue_report(struct job_queue *queue, struct adapter_job *job,
		      const struct err *problem);
/* Returns the job to the apply task. failure is NULL if it has a result. */
void job_queue_answer(struct job_queue *queue, struct adapter_job *job,
		      const struct err *failure);

#endif
