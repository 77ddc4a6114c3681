/* Work: definitions and tasks of a running fleet, asked and told at the doors.
 * Every call tries the nodes in turn until one answers, with a deadline.
 * One thread, the fleet's. */
#ifndef BENCH_WORK_H
#define BENCH_WORK_H

#include "bench/fleet.h"

enum { WORK_WAIT_MS = 120000 };

/* One request to some node; the answer is freed with answer_free. */
int work_ask(struct fleet *f, const Synod__Admin__Request *question,
	     Synod__Admin__Response **answer, struct err *e);
/* Declare a text. ERR_INVALID with the first problem. */
int work_define(struct fleet *f, const char *text, struct err *e);
/* Like work_define(), but only makes the plan. */
int work_plan(struct fleet *f, const char *text, struct err *e);
/* Every task runs and has loaded what there was. */
int work_wait_running(struct fleet *f, struct err *e);
int work_wait_running_for(struct fleet *f, int timeout_ms, struct err *e);
int work_pause(struct fleet *f, const char *sync, bool is_paused,
	       struct err *e);
/* What the first node's change log uses of its quota. */
int work_log_bytes(struct fleet *f, uint64_t *out, struct err *e);
/* Entries of the conflict journal, of all syncs. */
int work_conflicts(struct fleet *f, uint64_t *out, struct err *e);
/* The place of the node that owns a task ("a/capture"). */
int work_owner(struct fleet *f, const char *task, unsigned *out, struct err *e);
/* Give a task to a node, and wait until that one runs it. */
int work_move(struct fleet *f, const char *task, unsigned to, struct err *e);
int work_drain(struct fleet *f, unsigned i, bool is_drained, struct err *e);

/* Have one node replaced by another, of fleet_grow; the fleet forgets the old
 * one. Where one of them is WORK_NOBODY, a node is only added or removed.
 * Returns when the wish is recorded, with its index. */
enum { WORK_NOBODY = FLEET_NODES_MAX };
int work_replace(struct fleet *f, unsigned old, unsigned new, uint64_t *index,
		 struct err *e);
/* How far the change of that wish is. */
struct work_change {
	bool has_ended;
	char step[256]; /* "": the node that answered does not know yet */
};
int work_change(struct fleet *f, uint64_t index, struct work_change *out,
		struct err *e);

#endif
