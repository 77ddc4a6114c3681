/* A node in memory that answers every question synodctl has: a cluster of three
 * with one two-way sync, whose parts a test may change. */
#ifndef TESTS_UNIT_NODE_CTL_WORK_NODE_H
#define TESTS_UNIT_NODE_CTL_WORK_NODE_H

#include "ctl_fixture.h"

enum {
	WORK_NODES = 3,
	WORK_TASKS = 4,
	WORK_CONFLICTS = 5,
	WORK_LETTERS = 2,
	WORK_VERIFIED = 250,
	WORK_DIFFERENCES = 100, /* a page */
	WORK_PAGE = 2           /* items a page at most */
};

/* 2026-11-21 05:30:00 UTC. */
#define WORK_NOW_US INT64_C(1795239000000000)

#define WORK_OBSTACLE(name) SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__##name

/* Differences are those that the first table counts. */
struct work_reconcile {
	Synod__Admin__SyncVerification sync;
	Synod__Admin__TableVerification tables[WORK_VERIFIED];
	Synod__Admin__TableVerification *table_list[WORK_VERIFIED];
	bool is_slow;    /* a request is never answered */
	bool is_lagging; /* the state does not have the request yet */
	bool is_equal_now;
	unsigned n_requests;
	Synod__Admin__ReconcileResponse page;
	Synod__Admin__Difference rows[WORK_DIFFERENCES];
	Synod__Admin__Difference *row_list[WORK_DIFFERENCES];
	char keys[WORK_DIFFERENCES][16];
	uint32_t cursor;
};

struct work {
	struct work_reconcile reconcile;
	Synod__Admin__NodeStatus nodes[WORK_NODES];
	Synod__Admin__NodeStatus *node_list[WORK_NODES];
	Synod__Admin__StatusResponse status[WORK_NODES]; /* by whom */

	Synod__Admin__TaskInfo tasks[WORK_TASKS];
	Synod__Admin__TaskInfo *task_list[WORK_TASKS];
	Synod__Admin__TableInfo table;
	Synod__Admin__TableInfo *table_list[1];
	char *table_sides[2], *table_fields[3];
	Synod__Admin__SyncInfo sync;
	Synod__Admin__SyncInfo *sync_list[1];
	Synod__Admin__ConnectionInfo connections[2];
	Synod__Admin__ConnectionInfo *connection_list[2];
	char *connection_syncs[1], *unreachable_from[2];
	char *drained[1];
	Synod__Admin__OverviewResponse overview;

	Synod__Admin__Cell cells[2][3];
	Synod__Admin__Cell *cell_lists[2][3];
	Synod__Admin__Version__VectorEntry entries[2];
	Synod__Admin__Version__VectorEntry *entry_lists[2][1];
	Synod__Admin__Version versions[2];
	/* Conflict 43 was merged: what was there before, and what came of it.
	 */
	Synod__Admin__FieldChoice choice;
	Synod__Admin__FieldChoice *choices[1];
	Synod__Admin__ConflictInfo conflicts[WORK_CONFLICTS];
	Synod__Admin__LetterInfo letters[WORK_LETTERS];
	size_t n_conflicts, n_letters;

	/* Asked to move, the tasks do so at this look at the overview. */
	unsigned moves_at_look, n_looks;
	const char *move_to;
	/* What who does not own a task takes it to be behind; 0: as its owner.
	 */
	uint64_t behind_elsewhere;
	/* What a test of a connection finds: nothing; or something that waits.
	 */
	bool is_fit;
	uint32_t finding_marks;
	/* A test of a connection by this endpoint fails. */
	const char *broken_url;
	/* `sync compare`: asked so often before it is done; 1 differs. */
	unsigned n_compare_looks, compare_done_at;
	bool is_equal, is_compare_over;
	uint64_t n_moving;
	const char *compare_problem;
	/* The last request that changed something; NULL: none. */
	Synod__Admin__Request *asked;
	unsigned n_acts;
};

/* -- ctl_work_node.c ------------------------------------------------------- */
void work_init(struct work *w);
void work_clear(struct work *w);
/* Put a constant into a field of a message. */
void work_text(char **field, const char *value);

/* -- ctl_work_reconcile.c -------------------------------------------------- */
/* Adds a table that was verified as equal. Without one, the node is older than
 * verification. */
Synod__Admin__TableVerification *work_add_verified(struct work *w,
						   const char *table);
void work_answer_diff(struct work *w, Synod__Admin__Response *response);
void work_answer_erase(Synod__Admin__Response *response);
void work_answer_wait(const Synod__Admin__WaitRequest *in,
		      Synod__Admin__Response *response);
void work_answer_link(const Synod__Admin__LinkRequest *in,
		      Synod__Admin__Response *response);
void work_answer_repair(struct work *w, const Synod__Admin__RepairRequest *in,
			Synod__Admin__Response *response);
void work_answer_reconcile(struct work *w,
			   const Synod__Admin__ReconcileRequest *in,
			   Synod__Admin__Response *response);

/* -- ctl_work_answer.c ----------------------------------------------------- */
/* Its fake_node; the fake's ctx is the work. Endpoints end with the node's
 * number: ipc:///n1. */
void work_answer(struct fake *f, const char *url,
		 const Synod__Admin__Request *request,
		 Synod__Admin__Response *response);
/* The last request that changed something, which is there; until the next. */
const Synod__Admin__Request *work_asked(const struct work *w);

/* For cmocka: *state is a fake that asks this node. */
int work_setup(void **state);
int work_teardown(void **state);

#endif
