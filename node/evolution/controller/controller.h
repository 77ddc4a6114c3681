/* The schema controller decides what Synod does next about a schema change
 * (docs/internals/design/migrations.md).
 *
 * schema_decide() is a pure function of the replicated state, the time and the
 * result of the previous attempt. It gives a *subject* a named state, one
 * action and the time at which that is due. node/run/schema/queue.h runs the
 * actions, `status` prints the states, and the simulator calls it too.
 *
 * For example, berlin lengthens a column, and a view on paris prevents the same
 * change there:
 *
 *   subject          state      action
 *   berlin's report  altering   FOLLOW_REPORT marks paris's column as narrow
 *   the table        altering   FOLLOW_SIDES fails, and is due again
 *   paris            altering   COMPARE drops the view
 *   the table        altering   FOLLOW_SIDES widens the column
 *   paris            altering   COMPARE, REQUEST_BARRIER, BUILD add the view
 *
 * Every action can be repeated, so a node that forgets its subjects loses only
 * time. */
#ifndef NODE_EVOLUTION_CONTROLLER_CONTROLLER_H
#define NODE_EVOLUTION_CONTROLLER_CONTROLLER_H

#include "node/evolution/evolution.h"
#include "proto/command.pb-c.h"

enum schema_subject_kind {
	SUBJECT_TABLE,  /* on the leader */
	SUBJECT_SYNC,   /* its set of tables, on the leader */
	SUBJECT_REPORT, /* what a capture waits for, on the capture's node */
	SUBJECT_TARGET, /* its other objects, on the node of its apply task */
};

enum schema_state {
	SCHEMA_CURRENT,
	SCHEMA_ALTERING,   /* Synod is changing a side */
	SCHEMA_PENDING,    /* the other sides or an operator must follow */
	SCHEMA_RENAMING,   /* a side has yet to take the new name */
	SCHEMA_MISSING,    /* a source no longer has the table */
	SCHEMA_STOPPED,    /* a source cannot capture it */
	SCHEMA_DENIED,     /* Synod lacks a privilege */
	SCHEMA_REBUILDING, /* a new copy replaces the target's table */
	SCHEMA__N
};

enum schema_action {
	ACTION_NONE,
	/* Revises the definition for a report, and alters the targets. */
	ACTION_FOLLOW_REPORT,
	ACTION_RECORD_REPORT, /* likewise, but contacts no database */
	/* Reads the sides' catalogs, and runs the column DDL that remains. */
	ACTION_FOLLOW_SIDES,
	ACTION_CHECK_SIDES, /* only finds out whether they fit the definition */
	ACTION_RESUME,
	ACTION_PAUSE, /* a bidirectional table, before its rebuild */
	/* Creates a new copy of the table, or finishes that rebuild. */
	ACTION_REBUILD,
	ACTION_UPDATE_TABLES, /* adds, renames and removes tables */
	ACTION_COMPARE,       /* two catalogs, and runs the early steps */
	ACTION_REQUEST_BARRIER,
	ACTION_BUILD, /* runs the late steps */
	ACTION__N
};

enum schema_result {
	RESULT_NONE,      /* there was no attempt under the present facts */
	RESULT_UNCHANGED, /* it found nothing to do */
	RESULT_CHANGED,   /* it did something, and has finished */
	RESULT_CONTINUE,  /* it did something, and more may remain */
	RESULT_FITS,      /* all sides have the table as it is defined */
	/* A lock, an outage, a privilege or another revision was in the way. */
	RESULT_RETRY,
	RESULT_FAILED,
};

/* How far a target has come with the late steps of a comparison. */
enum schema_plan {
	PLAN_NONE,
	PLAN_NEW,
	PLAN_AWAITS_ROWS, /* the barrier is requested */
	PLAN_HAS_ROWS,    /* the target has passed it */
	PLAN_CONFIRMED,   /* a comparison after that still plans the steps */
};

/* All times are monotonic. A new subject has only its kind and ID. */
struct schema_subject {
	enum schema_subject_kind kind;
	uint32_t id; /* of the table, the sync or the apply task */

	/* The two functions below maintain these. */
	uint64_t facts;   /* a digest of what the last decision depended on */
	int64_t since_us; /* when that last changed */
	enum schema_result result;
	unsigned n_results; /* how often in a row it was the same */
	int64_t ended_us, took_us;
	unsigned n_resumes; /* of a table that keeps pausing */
	int64_t resumed_us;
	/* The end of the last ACTION_PAUSE or ACTION_REBUILD. */
	int64_t rebuilt_us;

	/* The caller maintains the rest. */
	unsigned running; /* a bit for each action that is under way */
	bool is_awaited;  /* a task waits for this report or target */
	/* Of a report. Without a shape, the table must be recompiled. */
	bool has_shape;
	/* The since_us of the oldest report that waits for a database, or 0. */
	int64_t blocked_us;
	/* Of a target. */
	enum schema_plan plan;
	int64_t changed_us; /* when the catalog or the definition changed */
	bool is_starting;   /* its apply task, or its source's capture */
	/* Since the last comparison began, those tasks have started, or that
	 * capture has passed a barrier. */
	bool is_announced;
	/* A capture of its type passes one after any DDL, and the last
	 * comparison left nothing to wait for. */
	bool can_rest;
};

struct schema_facts {
	const struct catalog *catalog;
	const struct tasks *tasks;
	/* What the targets' catalogs showed. Only tables and syncs use it. */
	Synod__Command__Migration *const *records;
	size_t n_records;
	uint32_t level;
	int64_t now_us, wall_us;
	/* As in define_env. Only syncs use it. */
	connector_list connector;
};

struct schema_decision {
	enum schema_state state;
	const char *waits_for; /* for people; NULL if the state is current */
	enum schema_action action;
	/* Without an action: when the decision may change although the facts do
	 * not, or INT64_MAX. */
	int64_t due_us;
	/* The action only checks for a change that nothing has indicated. */
	bool is_poll;
	uint64_t facts;
};

/* -- controller.c ---------------------------------------------------------- */
struct schema_decision schema_decide(const struct schema_facts *f,
				     const struct schema_subject *s);
/* Which of two due actions runs first, where they share a thread? */
bool schema_goes_first(const struct schema_decision *a,
		       const struct schema_decision *b);
/* Call it after each decision. New facts end the subject's back-off. */
void schema_note_decision(struct schema_subject *s,
			  const struct schema_decision *d, int64_t now_us);
struct schema_attempt {
	enum schema_action action;
	enum schema_result result;
	int64_t begun_us, ended_us;
};
void schema_note_attempt(struct schema_subject *s, struct schema_attempt a);
const char *schema_state_name(enum schema_state state);

/* -- rebuild_state.c ------------------------------------------------------- */
/* The request for ACTION_REBUILD. */
struct evolve_request schema_request_rebuild(const struct schema_facts *f,
					     uint32_t table_id);

/* -- sync_state.c ---------------------------------------------------------- */
/* How often ACTION_UPDATE_TABLES is repeated in quick succession. */
enum { SCHEMA_RETRIES_MAX = 20 };
/* The request for ACTION_UPDATE_TABLES. */
struct evolve_request schema_request_tables(const struct schema_facts *f,
					    const Synod__Definition__Sync *s);
/* Has the table that this pause is about been gone for long enough? */
bool schema_is_drop_final(const struct tasks_pause *p, int64_t wall_us);

/* -- target_state.c -------------------------------------------------------- */
/* The connection whose schema this target follows; 0: none. */
uint32_t schema_source_of(const Synod__Definition__Sync *sync,
			  uint32_t target_id);

#endif
