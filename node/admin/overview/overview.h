/* What the files of the overview share: one answer, built in the arena of its
 * request. Loop thread. */
#ifndef NODE_ADMIN_OVERVIEW_OVERVIEW_H
#define NODE_ADMIN_OVERVIEW_OVERVIEW_H

#include "cluster/core/definitions/revision.h"
#include "node/admin/admin.h"

struct overview_builder {
	struct admin *admin;
	struct arena *arena;
	struct view *view;
	const Synod__Definition__Definition *all; /* NULL: nothing declared */
	/* By the ledger, one number a sync (place in all->syncs). */
	uint64_t *conflicts, *conflicts_open, *letters, *waiting;
	uint64_t *unread; /* of the letters: rows that a source cannot tell */
	uint64_t *bad_texts;  /* likewise: a text is not valid UTF-8 */
	uint64_t *held;       /* likewise, HELD__N for each sync */
	char **unread_places; /* of the last file or message among these */
	struct revision revision;
	struct placement_input placement; /* zeroed until it is needed */
};

/* In the arena. */
__attribute__((format(printf, 2, 3))) char *
overview_text(struct overview_builder *o, const char *fmt, ...);
/* n and one more, all zeros. */
void *overview_list(struct overview_builder *o, size_t n, size_t size);
/* Fills in the counts of dead letters, and no others. */
void overview_count_letters(struct overview_builder *o);

/* -- alerts.c ----------------------------------------------------- */
/* NULL: the task has none. */
Synod__Admin__BreakerInfo *overview_breaker(struct overview_builder *o,
					    const struct task *t);
/* Adds the alerts and webhooks of the sync. */
void overview_alerts(struct overview_builder *o,
		     const Synod__Definition__Sync *sync,
		     Synod__Admin__SyncInfo *out);

/* -- delivery.c --------------------------------------------------- */
/* An apply task needs no entry up to this one, apart from its held tables. */
uint64_t overview_task_position(struct overview_builder *o,
				const struct task *t);
/* Adds the backlogs, key indexes and notices of the sync. Needs only admin,
 * arena and view. */
void overview_delivery(struct overview_builder *o,
		       const Synod__Definition__Sync *sync,
		       Synod__Admin__SyncInfo *out);

/* -- retention.c -------------------------------------------------- */
Synod__Admin__RetentionInfo *overview_retention(struct overview_builder *o);

/* -- task.c ------------------------------------------------------- */
Synod__Admin__TaskInfo *overview_task_info(struct overview_builder *o,
					   const struct task *t);

/* For want of a leader no task runs, whatever the log has of them. */
bool overview_is_halted(const struct overview_builder *o);
/* "running", "healing", ... */
const char *overview_task_state(const struct overview_builder *o,
				const struct task *t);

/* -- placement.c -------------------------------------------------- */
/* Adds the task's zone, and why it runs there. */
void overview_place_task(struct overview_builder *o, const struct task *t,
			 Synod__Admin__TaskInfo *out);
/* Adds the connection's zone and round trips. */
void overview_place_connection(struct overview_builder *o,
			       const Synod__Definition__Connection *c,
			       Synod__Admin__ConnectionInfo *out);

/* -- table.c ------------------------------------------------------ */
Synod__Admin__TableInfo *overview_table(struct overview_builder *o,
					const Synod__Definition__Sync *sync,
					const Synod__Definition__Table *t);
/* Why it is paused; NULL: it is not. Table 0: the sync. */
const char *overview_pause(const struct overview_builder *o, uint32_t sync_id,
			   uint32_t table_id);
/* Does a source's initial load have the table still to finish? */
bool overview_is_loading(const struct overview_builder *o,
			 const Synod__Definition__Table *t);

/* -- flags.c ------------------------------------------------------ */
/* Completes out->tables. */
void overview_flags(struct overview_builder *o,
		    const Synod__Definition__Sync *sync,
		    Synod__Admin__SyncInfo *out);

/* -- verification.c ----------------------------------------------- */
/* Needs only admin, arena and view. */
Synod__Admin__SyncVerification *
overview_verification(struct overview_builder *o,
		      const Synod__Definition__Sync *sync);

/* -- mode.c ------------------------------------------------------- */
/* Likewise. NULL: the sync has never been in shadow mode. */
Synod__Admin__ModeInfo *overview_mode(struct overview_builder *o,
				      const Synod__Definition__Sync *sync);

/* -- sync.c ------------------------------------------------------- */
/* at: place in all->syncs. */
Synod__Admin__SyncInfo *overview_sync_info(struct overview_builder *o,
					   size_t at);
/* Only what flow_of needs. Needs only admin, arena and view. */
void overview_sync_brief(struct overview_builder *o,
			 const Synod__Definition__Sync *sync,
			 Synod__Admin__SyncInfo *out);

/* -- connection.c ------------------------------------------------- */
Synod__Admin__ConnectionInfo *
overview_connection_info(struct overview_builder *o,
			 const Synod__Definition__Connection *c);

#endif
