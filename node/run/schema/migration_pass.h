/* One comparison of a target's schema with its source's, and the statements
 * that follow from it. A pass belongs to one thread at a time. */
#ifndef NODE_RUN_SCHEMA_MIGRATION_PASS_H
#define NODE_RUN_SCHEMA_MIGRATION_PASS_H

#include <stdatomic.h>

#include "base/map.h"
#include "connectors/common/schema/diff.h"
#include "node/ground/worker.h"
#include "proto/command.pb-c.h"

struct running;

struct migration_end {
	const struct connector *connector;
	struct connector_target target;
	struct schema_model model;
};

/* What a pass has seen. The next one ends early if it sees the same. */
struct migration_inputs {
	uint64_t version; /* of the source's catalog */
	/* a digest of the revision, and of which tables are ready */
	uint64_t tables;
	uint64_t stamp; /* at which the source still had that version */
};

struct migration_pass {
	struct job job; /* first */
	struct running *run;
	struct view *view;
	const Synod__Definition__Sync *sync;
	uint32_t task_id;
	struct arena arena;
	struct migration_end source, target;
	struct table_pair *tables;
	size_t n_reshaping; /* of them, with a column change to repeat */
	struct diff_request request;
	/* The digest of a step -> struct migration_attempt. Owned. */
	struct map *attempts;
	/* those of the last pass, and then its own */
	struct migration_inputs inputs;
	uint64_t index;          /* of the last decided entry at its start */
	atomic_bool is_outdated; /* no further step may begin */

	struct err e;
	bool is_unchanged;
	bool is_blocked; /* an early step is waiting for a lock */
	struct diff diff;
	size_t n_due; /* late steps that can be tried now */
	/* when a failed step is tried again; 0: none has failed */
	int64_t retry_us;
	Synod__Command__Migration record;
	bool is_record_new;
	/* The stored record has dropped triggers whose effects await a review.
	 */
	bool keeps_triggered;
	size_t n_done; /* steps; reset by whoever reports them */
	const struct diff_step *first_done;
	atomic_size_t n_built; /* late steps that have been tried */
};

/* Loop thread. NULL: one of the two is not an SQL database. */
struct migration_pass *migration_pass_new(struct running *run, uint32_t task_id,
					  uint32_t source_id);
void migration_pass_free(struct migration_pass *p); /* NULL is allowed */
/* Copies the entries of one map of attempts into another. */
void migration_copy_attempts(struct map *to, const struct map *from);
/* Keeps only the late steps that an earlier pass has planned too. False: there
 * are none, and all stay. */
bool migration_pass_intersect(struct migration_pass *p,
			      const struct migration_pass *earlier);

/* The rest may block. */
/* Completes is_ready from the state, and returns the task's record or NULL. */
Synod__Command__Migration *migration_pass_read_state(struct migration_pass *p);
/* As connector.alter.read, of the sync's tables. */
int migration_pass_read(struct migration_pass *p, struct migration_end *end,
			struct schema_query query);
/* Compares the schemas, runs the early steps, and makes the record. */
void migration_pass_inspect(struct migration_pass *p);
/* After that: runs the late steps. */
void migration_pass_build(struct migration_pass *p);

#endif
