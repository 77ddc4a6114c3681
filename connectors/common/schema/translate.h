/* Translation: from the source's schema to the one that a target should have,
 * with its names and in its dialect. An object that the target cannot have, or
 * that the sync could not keep, stays in the result with an obstacle.
 *
 * Pure; one thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_TRANSLATE_H
#define CONNECTORS_COMMON_SCHEMA_TRANSLATE_H

#include "connectors/common/schema/model.h"

/* Reasons why a target does not get a foreign key. */
#define TRANSLATE_KEPT_NOT_UNIQUE \
	"the referenced table keeps deleted rows, so the referenced columns are not unique"
#define TRANSLATE_BYPASSES_HISTORY \
	"its cascades would bypass the history tables"

struct column_pair {
	const char *source, *target; /* "": that side lacks it */
	uint32_t field;
	bool is_transformed; /* the target does not get the source's values */
	bool is_key;
	bool is_expected; /* Synod has yet to add it to the target */
};

/* One table of a sync, on the source and on one target. */
struct table_pair {
	const char *source, *target;
	struct column_pair *columns;
	size_t n_columns;
	bool is_filtered;   /* the target gets only some rows */
	bool keeps_deleted; /* it keeps rows that the source no longer has */
	bool keeps_history; /* its connection has history tables */
	bool is_shared;     /* it also has the rows of other sources */
	bool is_keyless;    /* an update arrives as a delete and an insert */
	/* The target's table is a new copy that will take this name; or NULL.
	 */
	const char *replaces;
	/* A new column of the source that is not replicated yet; or NULL. */
	const char *pending_column;

	/* The rest is for diff.h. */
	uint32_t id, first_id;    /* now, and before any change of its key */
	struct name_list ignored; /* the source's other columns */
	/* The name that the target has yet to take, or NULL; the source's old
	 * one. */
	const char *new_name, *former;
	bool is_created;          /* by Synod, on the target */
	bool defers_foreign_keys; /* it was created without them */
	bool is_dropped;          /* capture has reported it missing */
	bool is_used_elsewhere; /* the target's table is in another sync too */
	/* It is neither loaded, backfilled nor held, and has no column change
	 * under way. A dropped table has been missing for some time. */
	bool is_ready;
	/* It is stopped, held or being altered, because of a schema change. */
	bool is_waiting;
	bool is_rebuild_refused; /* the last attempt has failed */
};

/* The name that the target's table has after any rebuild. */
static inline const char *table_pair_final_name(const struct table_pair *t)
{
	return t->replaces ? t->replaces : t->target;
}

struct schema_translation {
	const struct schema_model *source, *target;
	const struct table_pair *tables;
	size_t n_tables;
	bool takes_schemas; /* as in the definition's Sync */
	/* The target must be able to follow a constraint that is
	 * dropped later. */
	bool is_evolving;
};

/* Does the target's table have the source's name, at least after a rebuild? */
bool translation_keeps_name(const struct table_pair *t);
/* By the source's name; or NULL. */
const struct table_pair *translation_find(const struct schema_translation *x,
					  const char *table);
/* Why the sync cannot keep a unique index on these source columns, or with a
 * parent a foreign key; NULL: it can. */
const char *translation_why_unkept(const struct table_pair *t,
				   struct name_list columns,
				   const struct table_pair *parent);
/* Fills an empty model, and finishes it. Of x->target, it uses the product, the
 * extensions, the names that are taken, and the types of the columns. Only the
 * types are needed of a column that is yet to be created; without them, the
 * usual type is assumed. */
void translation_run(const struct schema_translation *x,
		     struct schema_model *out);

#endif
