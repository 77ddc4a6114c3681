/* Acts: what a person does to a running stage, and what the overview says of
 * the sync meanwhile. As stage.h: every wait has a deadline and fails the
 * test. */
#ifndef TESTS_E2E_ACTS_H
#define TESTS_E2E_ACTS_H

#include "tests/e2e/stage.h"

/* Declare a text; what it does not name goes. */
void acts_define_all(struct stage *s, const char *text);
/* Likewise; tables that a side lacks are made there. */
void acts_define_creating(struct stage *s, const char *text);
/* Whatever the body asks of a definition. */
Synod__Admin__Response *acts_ask_define(struct stage *s,
					Synod__Admin__DefineRequest *body);
/* Pause or resume; table "": the whole sync. */
void acts_pause(struct stage *s, const char *sync, const char *table,
		bool is_paused);

/* Give a task to a node, and wait for nothing. */
void acts_move(struct stage *s, const char *task, unsigned to);

/* Of a sync; "": of all. Free each answer with answer_free. */
Synod__Admin__Response *acts_overview(struct stage *s, const char *sync);
/* Wait until the overview of a sync has this state ("": any), and these texts
 * within its problem and its hint. */
struct acts_view {
	const char *sync, *state, *problem, *hint;
};
void acts_wait_view(struct stage *s, const struct acts_view *wanted);

Synod__Admin__Response *acts_events(struct stage *s);
/* Until some node tells of an event of this type. */
void acts_wait_event(struct stage *s, const char *type);

Synod__Admin__Response *acts_letters(struct stage *s);
void acts_wait_letters(struct stage *s, size_t n);
/* All of a sync: replay or discard. */
void acts_on_letters(struct stage *s, const char *sync, bool is_replay);
void acts_release_deletes(struct stage *s, const char *sync);

Synod__Admin__Response *acts_conflicts(struct stage *s,
				       Synod__Admin__ConflictsRequest *body);
Synod__Admin__Response *acts_open_conflicts(struct stage *s);
/* The same when there are so many. */
Synod__Admin__Response *acts_wait_conflicts(struct stage *s, size_t n);
void acts_resolve(struct stage *s, uint64_t id, const char *connection);
/* Likewise the only one that is open, as soon as it is. */
void acts_resolve_only(struct stage *s, const char *connection);
/* As the body says. */
void acts_resolve_by(struct stage *s, uint64_t id,
		     Synod__Admin__ResolveRequest body);

/* Tables that a schema change paused, but for the one that is named `only`,
 * fail the test. Id of the last one; 0: none. */
uint32_t acts_pending(struct stage *s, const char *only);
uint32_t acts_wait_pending(struct stage *s, const char *table);
/* Approve or reject it. */
void acts_decide(struct stage *s, uint32_t id, bool is_approved);
/* A node may just have died, or the sides are others again. */
void acts_try_approve(struct stage *s, uint32_t id);

/* The sum of a series over all nodes that answer; its name with its labels, as
 * it is exposed. */
int64_t acts_metric(struct stage *s, const char *series);
/* Until that sum is n; at least n. */
void acts_wait_metric(struct stage *s, const char *series, int64_t n);
void acts_wait_metric_from(struct stage *s, const char *series, int64_t n);
/* Until some rows are in flight, or none. */
void acts_wait_in_flight(struct stage *s, bool is_any);

/* The query gives this number within the wait. */
void acts_wait_number(struct stage *s, const struct side *side, const char *sql,
		      int64_t wanted);

/* Run a synodctl in the folder of the fleet, with words as a shell reads them.
 * The caller frees the text, which is its standard output. */
struct acts_said {
	int code;
	char *text;
};
struct acts_said acts_synodctl(struct stage *s, const char *program,
			       const char *words);
/* All of a file; the caller frees it. */
char *acts_read_file(const char *path);

#endif
