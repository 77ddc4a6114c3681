/* Continuous verification, between its files. The capture of a table's first
 * source compares its sides and records what differs; nothing is repaired here.
 *
 *   verify_schedule.c  which table is next, and why one cannot be verified
 *   cause_verify.c     the run of one table, as a cause of the engine
 *   verify_report.c    reports on their way into the log
 *
 * The schedule and the cursor come from the replicated state, so the next owner
 * of the task continues where this one stopped. The verifier lives as long as
 * the task: it also answers operators while the source is closed. On the
 * capture's thread. */
#ifndef NODE_TASK_RECONCILE_VERIFY_VERIFY_H
#define NODE_TASK_RECONCILE_VERIFY_VERIFY_H

#include "node/task/reconcile/engine/barrier.h"
#include "node/task/reconcile/verify/verify_sides.h"

enum verify_urgency { VERIFY_NOT_DUE, VERIFY_SCHEDULED, VERIFY_REQUESTED };

/* A table that this capture verifies. */
struct verify_slot {
	const struct catalog_table *table;
	enum verify_urgency urgency; /* at the last look */
	uint64_t version;            /* of its record, for the next report */
	uint64_t news_index;         /* the last request, or outdating entry */
	unsigned n_reports;          /* that the state does not show yet */
	int64_t loaded_us;           /* when it was first seen loaded */
	int64_t blocked_us;          /* since when sides are behind; or 0 */
	int64_t retry_us;            /* of a blocked one: the next look */
	struct verify_sides failed;  /* sides that this attempt gave up on */
	bool awaits_parents; /* a run during a load found parents missing */
};

/* Differences that a run has found. */
struct verify_counts {
	uint64_t n_differing[VERIFICATION_KIND__N];
	size_t bytes; /* of those that are listed and not reported yet */
};

enum verify_phase { VERIFY_IDLE, VERIFY_CHOSEN, VERIFY_RUNNING };

struct verify_run {
	enum verify_phase phase;
	struct verify_slot *slot;
	struct verify_sides sides;
	bool is_requested, is_first, is_announced;
	bool is_cancelled;
	bool may_lack_parents; /* it began while other tables were loaded */
	uint64_t begun_index;
	int64_t begun_us;  /* wall clock */
	int64_t chosen_us; /* monotonic */
	struct barrier barrier;

	struct value_buf differences, cursor;
	uint64_t n_listed, listed_bytes;
	/* All so far, and those before the cursor. */
	struct verify_counts found, settled;
	bool has_progress; /* the cursor has moved since the last report */
	uint64_t read_us;  /* spent in queries before it was resumed */
	int64_t rested_us; /* as last reported */
};

struct verify_report;
struct verify_outbox {
	struct verify_report **list; /* the first n_sent are in `sealed` */
	size_t n, cap, n_sent, bytes;
	size_t n_awaited; /* reports that an operator waits for */
	struct blob *sealed;
	unsigned n_attempts;
	int64_t due_us; /* of the oldest unsent report, or of a repetition */
};

struct verifier {
	struct reconcile_context *context;
	struct verify_slot *slots;
	size_t n_slots, next;
	size_t n_loaded; /* the tables of so many first slots are loaded */
	int64_t look_us, progress_us;
	bool has_restored_rest; /* of the task's former owner */
	bool has_more; /* tables may be due that were not considered yet */
	struct verify_run run;
	struct verify_outbox outbox;
};

/* -- verify_schedule.c ----------------------------------------------------- */
struct verifier *verifier_new(struct reconcile_context *c);
void verifier_free(struct verifier *v); /* NULL is allowed */
/* At each step of the capture, whatever its state. Returns the longest time
 * until the next one. */
int64_t verifier_step(struct verifier *v);
/* Does it want its next step soon? */
bool verifier_is_busy(const struct verifier *v);
/* Has one of the run's sides become unfit for it? */
bool verifier_has_lost_side(const struct verifier *v);
/* Has the capture proposed the initial load of all tables that it verifies? */
bool verifier_has_loaded_all(struct verifier *v);

/* -- verify_report.c ------------------------------------------------------- */
/* A report of this run: its progress up to the cursor, or its result. The
 * caller fills in the row counts before the next verify_outbox_step. */
Synod__Command__Verified__Table *verify_report_run(struct verifier *v,
						   bool is_complete);
/* Adds Verified.Table.violation to that report. */
void verify_report_violation(struct verifier *v, const char *text);
/* Reports that the table cannot be verified, as of entry `index`. */
void verify_report_problem(struct verifier *v, struct verify_slot *slot,
			   const struct verify_sides *sides, uint64_t index);
/* Sends what is due, or with is_urgent all, and forgets what has arrived. */
void verify_outbox_step(struct verifier *v, bool is_urgent);
/* False: nothing more may be reported until some of it has arrived. */
bool verify_outbox_has_room(const struct verify_outbox *o);
void verify_outbox_clear(struct verify_outbox *o);

#endif
