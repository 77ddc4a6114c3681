/* The steps that take a target from the schema that it has to the one that it
 * should have (translate.h). They follow from the two catalogs alone, so a step
 * that has taken effect is never planned again.
 *
 * The source's catalog is ahead of the rows that the target has received. An
 * *early* step only lets the target accept more rows, and can run at once. A
 * *late* step has to wait until the target has all rows that the source had
 * when its catalog was read. For example:
 *
 *   source   DROP CONSTRAINT a; UPDATE ...; ADD CONSTRAINT b
 *   target   early: drop a;     the rows;   late: add b
 *
 * Adding, renaming and dropping a replicated column is not planned here,
 * because only the change stream knows a column's identity
 * (node/evolution/columns/columns.h).
 *
 * Pure; one thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_DIFF_H
#define CONNECTORS_COMMON_SCHEMA_DIFF_H

#include "connectors/common/schema/translate.h"
#include "connectors/common/schema/writer.h"

/* Each includes the previous one. */
enum diff_mode {
	DIFF_COMPLETE, /* a table that Synod has created gets its indexes */
	DIFF_RELAX,  /* dropped constraints and new enum labels are followed */
	DIFF_EVOLVE, /* so is whatever else the rows need */
	DIFF_MIRROR, /* so is everything */
};

struct diff_request {
	struct schema_translation x;
	enum diff_mode mode;
	bool allows_drops; /* of tables and partitions that have rows */
	bool allows_code;  /* the objects of code.h are copied */
	/* All nodes have the feature version LEVEL_DEPLOYS (proto/level.h). */
	bool has_level_deploys;
	bool is_urgent;   /* the target has rejected a row */
	bool is_building; /* late steps of an earlier plan are still running */
	/* No change is being delivered, so a first index may block writers. */
	bool is_idle;
	bool may_rebuild; /* a new copy may replace a table (rebuild.h) */
	/* So it may on a bidirectional side, but only a table that is waiting.
	 */
	bool may_rebuild_waiting;
	struct bytes baseline;
	uint64_t first_key; /* as in ddl_writer */
};

/* The first indexes of a table that Synod has created can be built at the same
 * time as those of other tables, and so can its foreign keys after them. */
enum diff_stage { STAGE_NONE, STAGE_INDEXES, STAGE_FOREIGN_KEYS };

struct diff_step {
	const char *verb, *object; /* "add", "index i of public.t" */
	struct ddl_change change;
	bool is_early;
	/* A new copy of its table would not need the step. Such a step may have
	 * an obstacle, and then fails each time. */
	bool is_structural;
	/* The target accepts the same rows without it, so a failure is only a
	 * note. */
	bool is_optional;
	uint32_t table_id; /* 0: it belongs to none */
	enum diff_stage stage;
};

/* A table that waits for a column change or has a structural step. */
struct diff_rebuild {
	const struct table_pair *table;
	uint64_t digest; /* of its objects in the source; never 0 */
	/* An object of the target's own that a copy would lose; or NULL. */
	const char *own;
};

struct diff_note {
	const char *object, *why;
};

/* What lacking_find has found for a table. */
struct diff_lack {
	uint32_t table_id;
	const char *object;
};

struct diff_ids {
	uint32_t *ids;
	size_t n;
};

struct diff {
	struct diff_step *steps;
	size_t n_steps;
	struct diff_note *notes; /* differences that stay */
	size_t n_notes;
	struct diff_lack *lacks; /* only of a mirror */
	size_t n_lacks;
	/* It already lists what the steps add, and must be stored before late
	 * ones run. The source may drop such an object at any time. */
	struct bytes baseline;
	/* Tables whose cascades may have differed from the source's for a
	 * while. */
	struct diff_ids resync;
	/* Dropped or attached tables that need nothing more. */
	struct diff_ids dropped;
	struct diff_rebuild *rebuilds;
	size_t n_rebuilds;
	struct diff_ids swapped; /* tables whose copy has taken their name */
	/* Tables of a bidirectional source that its triggers may change when
	 * they fire for replicated rows. */
	struct diff_ids triggered;
	size_t n_deferred; /* late steps of tables that are not ready */
	/* Tables that were skipped, because a catalog is ahead of the
	 * definition. */
	size_t n_unsettled;
	bool awaits_rejection; /* is_urgent would make a late step early */
};

/* The result lives in the arena, and borrows from the models. */
void diff_plan(const struct diff_request *request, struct arena *arena,
	       struct diff *out);
/* Has a table that Synod created yet to get its indexes or its name? Uses no
 * model. */
bool diff_lacks_indexes(const struct diff_request *request);

#endif
