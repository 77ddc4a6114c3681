/* What the files of diff.h share. */
#ifndef CONNECTORS_COMMON_SCHEMA_DIFF_INNER_H
#define CONNECTORS_COMMON_SCHEMA_DIFF_INNER_H

#include "connectors/common/schema/diff.h"
#include "connectors/common/schema/match.h"

struct schema_differ {
	const struct diff_request *q;
	struct arena *arena;
	struct diff *out;
	struct schema_model wanted;
	struct map *before, *after; /* baselines */
	bool *is_settled;           /* one for each table */
	struct matching others;     /* the objects that belong to no table */
	struct name_list
		dropping;       /* the views and code that early steps drop */
	struct code_plan *code; /* NULL: the models have no code */
};

#define DIFF_CODE_SETTING "'schema_code: allow'"
#define DIFF_CODE_IS_MISSING \
	"the target lacks it, and the sync lacks " DIFF_CODE_SETTING
#define DIFF_CODE_IS_DROPPED \
	"the source has dropped it, and the sync lacks " DIFF_CODE_SETTING

enum step_time { STEP_EARLY, STEP_LATE, STEP_DEFERRED };

/* -- diff.c ---------------------------------------------------------------- */
/* A change with an obstacle becomes a note, and an empty one nothing. */
void diff_add_step(struct schema_differ *d, const char *verb,
		   const struct schema_object *o, struct ddl_change change,
		   enum step_time time);
/* Likewise, for a change that a new copy of the table makes unnecessary. If the
 * table can be rebuilt, an obstacle is a step too. */
void diff_add_structural_step(struct schema_differ *d, const char *verb,
			      const struct schema_object *o,
			      struct ddl_change change, enum step_time time);
void diff_add_note(struct schema_differ *d, const struct schema_object *o,
		   const char *why);
void diff_add_id(struct schema_differ *d, struct diff_ids *list, uint32_t id);
/* The place of the table that has this name on the target, or whose copy will
 * take it; or SIZE_MAX. */
size_t diff_find_table(const struct schema_differ *d, const char *target);
/* Does the target's table have a column of this type? */
bool diff_uses_type(const struct schema_differ *d, const struct table_pair *t,
		    const char *type);
/* When a late step that involves this table can run. */
enum step_time diff_late_time(const struct schema_differ *d,
			      const char *target);
/* For a step that the earlier rows must precede, and that later ones may need.
 * It is late, unless the target has rejected a row. */
enum step_time diff_time_between_rows(struct schema_differ *d);
/* Matches the objects of a table, or with NULL those that belong to none. */
struct matching diff_match(struct schema_differ *d, const struct table_pair *t);
/* Keeps the object's entry in the baseline. False: it has none. */
bool diff_keep_entry(struct schema_differ *d, const struct matching *m,
		     const struct schema_object *found);
/* One brief statement. The text is copied. */
struct ddl_change diff_make_change(const struct schema_differ *d,
				   const char *sql);
/* Drops a mirrored view early, after the mirrored objects that use it. */
void diff_drop_view(struct schema_differ *d, const struct schema_object *view);

/* -- diff_code_scope.c ----------------------------------------------------- */
/* Returns the source's model for the translation, in which a call of a routine
 * that is not copied is an obstacle. */
const struct schema_model *diff_code_begin(struct schema_differ *d);
/* After the translation: decides which objects belong to the sync. */
void diff_code_choose(struct schema_differ *d);
void diff_code_end(struct schema_differ *d);

/* -- diff_code.c ----------------------------------------------------------- */
bool diff_allows_code(const struct schema_differ *d);
void diff_code_drops(struct schema_differ *d);
/* Adds and replaces the routines, or the other objects. */
void diff_code_additions(struct schema_differ *d, bool are_routines);
/* Drops early the mirrored objects that use or call this one, apart from the
 * views that read a relation. */
void diff_code_drop_users(struct schema_differ *d, const char *key);
/* Has the target yet to get a routine that the object calls? */
bool diff_code_lacks_calls(const struct schema_differ *d,
			   const struct schema_object *o);
/* As diff_find_own. */
const struct schema_object *diff_code_find_own(const struct schema_differ *d,
					       const struct table_pair *t);
/* Completes the swap of a rebuilt table, and drops what would prevent it. */
struct ddl_change diff_code_swap(struct schema_differ *d,
				 const struct table_pair *t,
				 struct ddl_change swap);

/* -- diff_type.c ----------------------------------------------------------- */
/* For an OBJECT_DOMAIN. False: it cannot be altered, or is the target's own. */
bool diff_alter_type(struct schema_differ *d,
		     const struct schema_object *wanted,
		     const struct schema_object *found);

/* -- diff_enum.c ----------------------------------------------------------- */
/* While a label's name or an attribute's place is about to get another meaning,
 * the target accepts values with the old one. The tables that have the type are
 * therefore resynchronized afterwards. */
void diff_watch_reuse(struct schema_differ *d, const struct matching *m,
		      const struct schema_object *found, bool is_reused);
/* Returns false unless labels have been renamed. The type's other changes then
 * wait for a later plan. */
bool diff_rename_labels(struct schema_differ *d, const struct matching *m,
			const struct schema_object *wanted,
			const struct schema_object *found);
/* Plans a new type for an enum that the source has created again without some
 * labels, or in another order. False: that is not so. */
bool diff_replace_enum(struct schema_differ *d, const struct matching *m,
		       const struct schema_object *wanted,
		       const struct schema_object *found);

/* -- diff_rename.c --------------------------------------------------------- */
/* Pairs the objects that belong to no table by their identities. Returns the
 * target's names of those that it has yet to rename. */
struct name_list diff_rename_others(struct schema_differ *d,
				    const struct matching *m);

/* -- diff_rebuild.c -------------------------------------------------------- */
/* An object that the source has never had, and that a copy would lose; or NULL.
 */
const struct schema_object *diff_find_own(const struct schema_differ *d,
					  const struct table_pair *t);
/* May the table be dropped, because a load would restore all that it has? */
bool diff_is_replaceable(const struct schema_differ *d,
			 const struct table_pair *t);
/* Adds a structural step if a migration has left the columns in another order.
 * is_new: the table is compared for the first time. */
void diff_column_order(struct schema_differ *d, const struct table_pair *t,
		       const struct matching *m, bool is_new);
/* For a primary key that the target lacks. True: the sync treats the table as
 * one without a key, and a structural step replaces it by one that has it. */
bool diff_gain_key(struct schema_differ *d, const struct table_pair *t);
/* Likewise, if the unique index that serves as its key now allows NULL. */
void diff_lose_key(struct schema_differ *d, const struct table_pair *t);
/* Lists the tables that a copy may replace, and plans the swaps. It comes last,
 * because the other steps use the copies' names. */
void diff_rebuilds(struct schema_differ *d);

/* -- diff_partition.c ------------------------------------------------------ */
/* has_steps: the plan alters the table itself. */
void diff_partitions(struct schema_differ *d, const struct table_pair *t,
		     const struct matching *table, bool has_steps);

/* -- diff_table.c ---------------------------------------------------------- */
void diff_table(struct schema_differ *d, const struct table_pair *t);

#endif
