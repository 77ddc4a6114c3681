/* From LEVEL_COMPLETE_LOG, a table follows the columns of each side separately
 * (docs/internals/design/schema.md). The pure edits are in
 * connectors/common/table/reshape.h. These files choose among them, based on
 * the definition file, the `schema` setting and the catalogs of the targets.
 *
 * For example, under `schema: evolve`, berlin reports the new column `note`,
 * which its replica paris lacks. reshaping_run edits a copy of the table:
 *
 *   inspect  takes berlin's columns from the report, and describes paris
 *   follow   records `note` as a column of berlin that is not synced yet
 *   decide   gives it a field, and adds the column to paris
 *   finish   keeps the table's ID, because the key is the same
 *
 * The report is followed instead of berlin's catalog, which may already show
 * later changes than the stream has reached. */
#ifndef NODE_EVOLUTION_COLUMNS_COLUMNS_H
#define NODE_EVOLUTION_COLUMNS_COLUMNS_H

#include "connectors/common/table/reshape.h"
#include "node/evolution/internal.h"

struct reshaping {
	struct evolve *v; /* a side that was not described is_down */
	struct arena *arena;
	Synod__Definition__Table *t;
	/* For each side: it has no columns of its own, like a broker. */
	bool *is_derived;
	/* Each side has the shape that was followed, or NULL. */
	const struct capture_shape **shapes;
	/* This is the source with a new key, or NULL. */
	const struct evolve_side *rekeyed;
	/* The catalog of the source that reported a shape, once it was read. */
	struct connector_schema *catalog;
	struct err obstacle; /* why a column is not synced or altered */
	/* This says why a statement of reshaping_migrate failed. */
	struct err refusal;
};

/* -- columns/columns.c ----------------------------------------------------- */
/* Whether a conflict rule, flag or quality rule may depend on the field. */
bool reshaping_has_rule(const Synod__Definition__Table *t,
			const Synod__Definition__Field *f);
/* Whether the shape has the column that the definition knows by this name. */
bool reshaping_is_linked(const struct capture_shape *shape, const char *name);

/* -- columns/needed_columns.c ---------------------------------------------- */
/* Whether Synod is to add this column of a source to the other sides. If only
 * an approval is missing, the record becomes pending. */
bool reshaping_may_add(struct reshaping *r, size_t side,
		       Synod__Definition__Column *record);
/* Notes what the other sides need, and alters those that were described. Only
 * an approval fails if one refuses. */
int reshaping_alter(struct reshaping *r, struct err *e);

/* -- columns/alter_ddl.c --------------------------------------------------- */
/*
 * Repeats renames, drops and type changes on the other sides. Call it before
 * the catalogs are matched. A failed statement is an error only for an
 * approval.
 */
int reshaping_migrate(struct reshaping *r, struct err *e);
/* Is it what remains of a column that the migrated side has replaced by a new
 * one of the same name, or has withdrawn? The record may be NULL. */
bool reshaping_is_leftover(const Synod__Definition__Column *record);
/* Retires the field, and marks the columns that the sides still have for it as
 * leftovers. Returns false, and changes nothing, if a side needs its column. */
bool reshaping_retire_to_leftovers(struct reshaping *r, size_t field);

/* -- columns/approval.c ---------------------------------------------------- */
/* Whether the sync has `schema: pause`. */
bool reshaping_needs_approval(const struct reshaping *r);
void reshaping_approve_field(struct reshaping *r, size_t field);
/* Excludes the pending new columns. ERR_REFUSED: there are none. */
int reshaping_reject_added(struct reshaping *r, struct err *e);
void reshaping_clear_pending(Synod__Definition__Table *t);

/* -- columns/catalog.c ----------------------------------------------------- */
/* Describes the sides that matter. One that does not answer is skipped. */
int reshaping_inspect(struct reshaping *r, struct err *e);
/* Describes one side again, after it was altered. */
void reshaping_describe(struct reshaping *r, size_t at);
/*
 * Returns a side's shape according to its catalog. Returns NULL if the side was
 * not described, or if an operator has to decide whether a column was renamed.
 */
const struct capture_shape *reshaping_live_shape(struct reshaping *r,
						 size_t side);
/* A side's stream cannot always identify a column that Synod has renamed there.
 * Links such columns by the names that another side has given them. */
void reshaping_link_repeated(struct reshaping *r, size_t side,
			     struct capture_shape *shape);
void reshaping_record_ids(struct reshaping *r, size_t side);

/* -- columns/match.c ------------------------------------------------------- */
struct reshaping_match {
	const struct connector_column *column; /* NULL: none was found */
	bool has_id; /* the database's column IDs confirm this result */
};
/* Finds each field's column in a side's catalog, and requests a backfill of
 * those whose values may have gone to another column. */
struct reshaping_match *reshaping_match(struct reshaping *r, size_t side);
/* Requests the field's values again. */
void reshaping_doubt_values(struct reshaping *r, Synod__Definition__Side *side,
			    size_t field);

/* -- columns/messages.c ---------------------------------------------------- */
/* The synced column that had the name of this unsynced one, or NULL. Pure. */
const char *reshaping_former_owner(const Synod__Definition__Side *s,
				   const Synod__Definition__Column *c);
void reshaping_list_pending(struct reshaping *r);
void reshaping_write_message(struct reshaping *r);

/* -- columns/new_columns.c ------------------------------------------------- */
/* Gives new columns their fields, as far as the file and their types allow. */
void reshaping_pair(struct reshaping *r);
/* Makes the derived sides match their source. */
void reshaping_derive(struct reshaping *r);
/* Gives the file's rules to the fields that are new or have a new name. */
void reshaping_take_rules(struct reshaping *r);
bool reshaping_is_same_name(const struct reshaping *r, const char *a,
			    const char *b);
/* Whether the definition file excludes or transforms a column of this name. */
bool reshaping_is_guarded(const struct reshaping *r, size_t side,
			  const char *column);

/* -- columns/primary_key.c ------------------------------------------------- */
/*
 * Call this before a source's columns are followed. If its shape has another
 * key, sets r->rekeyed and releases the old key's columns, which may have been
 * dropped.
 */
void rekey_begin(struct reshaping *r, size_t side,
		 const struct capture_shape *shape);
/*
 * Makes r->t the successor once the columns are decided, and notes the sources
 * that have adopted its key. Returns ERR_SCHEMA if an operator has to approve a
 * reload, or 1 if this request is that approval.
 */
int rekey_finish(struct reshaping *r, struct err *e);

/* -- columns/references.c -------------------------------------------------- */
bool reshaping_is_translated(const Synod__Definition__Table *t, size_t field);
/* Gives the child's references the new names of the columns of r->t. */
void reshaping_follow_references(struct reshaping *r,
				 const Synod__Definition__Table *child);

/* -- columns/renamed_counter.c --------------------------------------------- */
/* If a column of unknown identity can only be one counter or new, links it to
 * that counter and returns the field. Otherwise SIZE_MAX. */
size_t reshaping_assume_rename(const struct reshaping *r, size_t side,
			       struct capture_shape *shape);

/* -- columns/row_filters.c ------------------------------------------------- */
/* Whether the table can continue as in proto/withheld.h. */
bool reshaping_may_withhold(const struct reshaping *r);
/* Removes the filters and sets Table.dropped_filter, if the source's shape
 * lacks one of their columns or enum labels. ERR_SCHEMA: it lacks a label, and
 * the table cannot be withheld. */
int reshaping_drop_filters(struct reshaping *r, size_t side,
			   const struct capture_shape *shape, struct err *e);
/* Moves the filters to the retyped fields, and casts their literals.
 * ERR_SCHEMA: a filter would change its meaning, and the table cannot be
 * withheld. */
int reshaping_retype_filters(struct reshaping *r, struct err *e);
/* Whether the field's last retype may have recoded the values that a filter
 * names, as from 1 to 'active'. An operator has to confirm such a filter. */
bool reshaping_doubts_filter(const struct reshaping *r, size_t field);

/* -- columns/types.c ------------------------------------------------------- */
/* Follows the types of a source's columns. ERR_SCHEMA: that needs a reload. */
int reshaping_follow_types(struct reshaping *r, size_t side,
			   const struct capture_shape *shape, struct err *e);
/* The field for column `c`, which takes the name of one that the side has
 * dropped. If a one-way source gives it another type, a new field replaces
 * `field` on all targets, so that none of them has to migrate first. */
size_t reshaping_renew_field(struct reshaping *r, size_t side, size_t field,
			     const struct connector_column *c);
/* A bidirectional side of a mirror has the field's column again, but not with
 * the migrated side's type. True: its values are cast until it is altered. */
bool reshaping_rejoin_with_cast(struct reshaping *r, size_t side, size_t field,
				const struct connector_column *c);
/* Notes that the columns of the other sides have to be widened. */
void reshaping_mark_narrow(struct reshaping *r, size_t side, size_t field);
/* A one-way target whose column cannot take the field's values, or SIZE_MAX. */
size_t reshaping_find_unfit(const struct reshaping *r, size_t field);
/* A new type is pending for as long as some side may still have another. */
void reshaping_confirm_type(struct reshaping *r, size_t field);

/* -- columns/withdrawn.c --------------------------------------------------- */
/* Records the expected columns whose fields this revision has retired. */
void reshaping_note_withdrawn(struct reshaping *r);
/* Restores those records after the side has been given a new shape. */
void reshaping_keep_withdrawn(struct reshaping *r, size_t side);
/* Removes those that the side's catalog, which was just read, does not have. */
void reshaping_forget_withdrawn(struct reshaping *r, size_t side);

#endif
