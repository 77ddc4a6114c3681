/* What the queue shares with the actions that it runs. */
#ifndef NODE_RUN_SCHEMA_INTERNAL_H
#define NODE_RUN_SCHEMA_INTERNAL_H

#include <stdatomic.h>

#include "base/map.h"
#include "node/evolution/controller/controller.h"
#include "node/run/running.h"
#include "node/run/schema/queue.h"

/* One subject. A report and a target embed it as their first member. */
struct queue_entry {
	struct queue_entry *next;
	struct schema_subject subject;
	struct schema_decision decision;
	bool is_stale; /* the decision has to be made again */
	int64_t begun_us[ACTION__N];
};

/* The calls of revision_is_current(). */
struct revision_checks {
	/* Under the lock: how many there were, and how many of them precede a
	 * committed proposal. */
	uint64_t n_asked, n_committed;
	uint64_t n_proposed; /* how many precede the last proposal */
	bool is_proposing;
};

struct schema_queue {
	struct running *run;
	struct queue_entry *entries;
	/* The leader's entries, which it owns, by kind and ID. */
	struct map *leader_entries;
	Synod__Command__Migration **records;
	size_t n_records;
	bool needs_records, is_leader;
	uint64_t holds_digest;
	int64_t due_us; /* the earliest of the entries */
	/* Tables and syncs take turns on the planning thread, because each
	 * revision outdates the work that is based on the previous one. */
	bool is_planning;
	int64_t next_poll_us; /* no poll of any table begins before */
	/* For FOLLOW_REPORT, RECORD_REPORT, COMPARE and BUILD. */
	struct worker follower, recorder, inspector, builder;

	/* Other threads use the rest. */
	atomic_bool is_woken;
	pthread_mutex_t lock;
	pthread_cond_t answered;
	struct report *reports;
	struct target *targets;
	struct revision_checks checks;
};

/* -- queue.c --------------------------------------------------------------- */
/* The result borrows from the current view and the queue. */
struct schema_facts queue_facts(const struct schema_queue *q);
/* The caller keeps the entry. */
void queue_add(struct schema_queue *q, struct queue_entry *entry);
void queue_remove(struct schema_queue *q, const struct queue_entry *entry);
/* Marks the entry's decided action as running, or as ended. RESULT_NONE leaves
 * the subject's last result. */
void queue_begin(struct schema_queue *q, struct queue_entry *entry);
void queue_end(struct schema_queue *q, struct queue_entry *entry,
	       enum schema_action action, enum schema_result result);
bool queue_is_due(const struct schema_queue *q,
		  const struct queue_entry *entry);
/* Any thread. */
void queue_wake(struct schema_queue *q);

/* -- report_actions.c ------------------------------------------------------ */
/* Adds new reports to the queue, and removes the outdated ones. */
void reports_update(struct schema_queue *q);
void report_start(struct schema_queue *q, struct queue_entry *entry);
void reports_free(struct schema_queue *q);

/* -- revision_check.c ------------------------------------------------------ */
void revision_check_turn(struct schema_queue *q);

/* -- table_actions.c ------------------------------------------------------- */
/* Of a table or a sync. It may start other tables' actions with it. */
void table_start(struct schema_queue *q, struct queue_entry *entry);

/* -- target_actions.c ------------------------------------------------------ */
/* Brings the subjects of this node's targets up to date. */
void targets_update(struct schema_queue *q);
void target_start(struct schema_queue *q, struct queue_entry *entry);
/* No further late step begins. */
void targets_stop(struct schema_queue *q);
void targets_free(struct schema_queue *q);

#endif
