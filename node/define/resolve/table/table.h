/* A table that is being resolved. resolve_table_entry describes its sides,
 * pairs their columns into fields, chooses the key, and finds each field's
 * type. It then builds the Table message, with its mappings, filters and rules.
 * A step that reports a problem sets is_bad, and the table is then not built or
 * is discarded.
 *
 * For example, both sides have `orders (note, id)` with the primary key
 * `id`. Pairing by name gives two fields, and `id` becomes the key. Key
 * fields are sorted first, so the Table has `id` and then `note`. It has no
 * ID yet, because resolve_table_id needs the finished table to compare it
 * with the active one. */
#ifndef NODE_DEFINE_RESOLVE_TABLE_TABLE_H
#define NODE_DEFINE_RESOLVE_TABLE_TABLE_H

#include "connectors/common/constraint/foreign_key.h"
#include "node/define/resolve/internal.h"

/* A field: its column on each side. */
struct table_field {
	const struct connector_column **columns;
	struct config_place place;
	bool is_key, is_lossy;
	const struct define_field *text; /* NULL: it is not written down */
	struct field_reference *link;    /* NULL: it refers to no table */
};

struct table_side {
	struct compile_connection *connection;
	const char *name; /* of the connection */
	struct connector_schema schema;
	const struct yaml_node *node;
	const char *lacks; /* the name of its missing table, or NULL */
	Synod__Definition__Side slice; /* nothing but its constants */
	bool is_described;             /* schema and slice are whole */
	bool is_like;                  /* its columns are those of the source */
};

struct table_work {
	struct compile *c;
	const struct define_sync *sync;
	const struct define_table *text;
	const Synod__Definition__Table *was; /* active; NULL if it is new */
	struct table_side *sides;
	size_t n_sides;
	struct table_field *fields;
	size_t n_fields, cap_fields;
	bool is_bad;
};

struct reference_side {
	struct compile_connection *connection;
	const char *table;
	struct connector_column column; /* as it was described */
	const struct foreign_key
		*foreign_key; /* of that column alone; or NULL */
	const char *parent;   /* NULL: nothing is known of this side */
	/* The parent's column whose values the side gives to the log. NULL: it
	 * is an API that gives the sync key. */
	const char *gives;
	bool is_translated, has_by; /* has_by: somebody has named the column */
	bool is_source, is_target;
	Synod__Definition__Reference *reference; /* if the task translates */
};

/* A field that refers to rows of another table. references.c collects these,
 * and reference_parents.c binds them once all tables are known. */
struct field_reference {
	struct field_reference *next;
	const char *sync;
	const Synod__Definition__Table *table; /* NULL: it did not compile */
	struct config_place place;
	struct reference_side *sides;
	size_t n_sides;
	bool is_key;
	bool is_written;  /* the field is listed in `fields` or `key` */
	bool is_optional; /* a pattern means its table */
	bool is_raw;      /* `references: ~`, or an expression transforms it */
	bool is_in_force; /* and no database side translates it */
};

/* -- table/table.c --------------------------------------------------------- */
/* Like config_problem_add, and marks the table as failed. */
__attribute__((format(printf, 4, 5))) void
table_report(struct table_work *w, struct config_place place,
	     enum problem_code code, const char *fmt, ...);
/* Reports a problem that fails the plan even if a pattern chose the table. */
void table_refuse(struct table_work *w, const struct table_side *s,
		  const char *text);
/* Puts the column types of the side at this place into Side.declared. */
void table_record_side(struct table_work *w, size_t at,
		       Synod__Definition__Side *side);

/* -- create/create.c ------------------------------------------------------- */
/* Returns the column's name on connection `into`, or NULL if it is not
 * replicated. */
const char *table_target_column(const struct table_work *w,
				const struct connector_column *c,
				const char *from, const char *into);
/* Adds the table that `into` lacks to c->missing. */
void table_create(struct table_work *w, const struct table_side *from,
		  const struct table_side *into);
/*
 * Describes the side as `--create` would create its table, but creates nothing.
 * Returns false if it has reported a problem.
 */
bool table_assume(struct table_work *w, struct table_side *into);

/* -- create/source_outline.c ----------------------------------------------- */
/* `synced` has the columns that the other sides will get. */
void table_outline_source(struct table_work *w, const struct table_side *s,
			  const struct connector_schema *synced);

/* -- revision/altered_columns.c -------------------------------------------- */
/* Before the fields are paired: sets connector_column.altered, and adds a
 * placeholder for each column that a side lacks. */
void altered_prepare(struct table_work *w);
/* The column that a name in the text means, given the one that has this name
 * now, which may be NULL. */
const struct connector_column *
altered_find_column(const struct table_work *w, size_t side, const char *name,
		    const struct connector_column *named);
/* The column that is paired with one of the first side, given likewise. */
const struct connector_column *
altered_find_partner(const struct table_work *w, size_t side,
		     const struct connector_column *first,
		     const struct connector_column *named);
/* Applies resolve_is_excluded to all names that the column has had. */
bool altered_is_left_out(const struct table_work *w, size_t side,
			 const struct connector_column *c);
/* Returns the active field if it is an altered one, and otherwise NULL. */
const Synod__Definition__Field *altered_field(const struct table_work *w,
					      const struct table_field *f);
/*
 * Sets the sides' records, missing columns and casts, and the fields' aliases.
 * Call it after the sides are built, and before filters and rules.
 */
void altered_finish(struct table_work *w, Synod__Definition__Table *t);

/* -- revision/unreported_renames.c ----------------------------------------- */
/*
 * Fails the plan and returns false if a new column may be an excluded or masked
 * one under another name.
 */
bool unreported_check(struct table_work *w);
/* Keeps the excluded columns that have left the catalog, so that capture can
 * still say what became of them. */
void unreported_retain(struct table_work *w, Synod__Definition__Table *t);

/* -- selection/pairing_report.c -------------------------------------------- */
/* Records the columns that have been paired so far. */
void pairing_add_columns(const struct table_work *w);
/* Records the type findings of one of those columns. */
void pairing_add_type(const struct table_work *w,
		      const Synod__Definition__Field *f,
		      const struct compile_types *types);

/* -- selection/table_sharing.c --------------------------------------------- */
/* Registers the table in c->uses, and reports another sync that cannot share
 * it. */
void table_use(struct table_work *w);

/* -- table/compare_only.c -------------------------------------------------- */
/*
 * Call this before the fields are paired. It includes generated columns, and
 * lets `key` replace the tables' primary keys.
 */
void table_diff_prepare(struct table_work *w);
/* Instead of table_adopt_key: the written key, or else the first primary key
 * whose columns all sides have, or else none. */
void table_diff_key(struct table_work *w);

/* -- table/constants.c ----------------------------------------------------- */
/* Resolves the constants of a described side, and removes their columns from
 * its schema. Returns false if it has reported a problem. */
bool table_take_constants(struct table_work *w, size_t side);
/* For a table that is to be created, prepends the constants' columns to its
 * schema and its key. `slice` gets their names. */
void table_make_constants(struct table_work *w, const struct table_side *into,
			  struct connector_schema *schema,
			  Synod__Definition__Side *slice);

/* -- table/document_fields.c ----------------------------------------------- */
/* For `names: alike`: gives the columns the spelling of the documents. */
void document_fields_name(struct table_work *w, struct table_side *s);
/* Completes Side.declared of the sides that have documents. */
void document_fields_declare(struct table_work *w, Synod__Definition__Table *t);

/* -- table/documents.c ----------------------------------------------------- */
/* Describes a side that has documents. */
void table_fit_documents(struct table_work *w, struct table_side *s,
			 const char *table);
/* Sets Side.declared of such sides, and warns of values that they change. */
void table_declare_documents(struct table_work *w, Synod__Definition__Table *t);

/* -- table/enum_labels.c --------------------------------------------------- */
/* Reports filters that name a removed label. Returns false if there is one. */
bool labels_check(struct table_work *w, const Synod__Definition__Table *t);

/* -- table/event_targets.c ------------------------------------------------- */
/* Treats generated columns as ordinary ones if the source reports them and all
 * targets receive events, because nothing has to write them. */
void table_take_generated(struct table_work *w);
/* Sets Side.origin and Side.declared if a target receives events. */
void table_take_events(struct table_work *w, Synod__Definition__Table *t);
/* Sets Side.declared of the first side. */
void table_declare(struct table_work *w, Synod__Definition__Side *source);

/* -- table/fields.c -------------------------------------------------------- */
/* Adds the listed fields, and the columns that have the same name on all
 * sides. */
void table_take_fields(struct table_work *w);
/* Reports a column with the name of one that Synod adds to a target. */
void table_check_added_columns(struct table_work *w);
/* Reports an entry of this setting that matches no column. */
void table_check_column(struct table_work *w, const struct define_name *name,
			const char *setting);
/* Reserves a field after the last one. The caller increments n_fields to keep
 * it. */
struct table_field *table_make_field(struct table_work *w,
				     struct config_place place);
/* Is the column part of a field? */
bool table_is_taken(const struct table_work *w, size_t side,
		    const struct connector_column *column);
/* Reports a side that needs a key and has none. */
bool table_has_key(struct table_work *w, const struct table_side *s);
/* Requires the key to be the primary key on every side. */
void table_find_key(struct table_work *w);
/* Puts the key fields first, in the first side's column order. */
void table_sort_fields(struct table_work *w);
/* Sets the name, key flag and type of `out`. */
void table_find_type(struct table_work *w, const struct table_field *f,
		     Synod__Definition__Field *out);
/* Does an expression transform the field on this side? */
bool table_is_mapped(const struct table_work *w, const struct table_field *f,
		     size_t side);
struct compile_column table_column_of(const struct table_work *w,
				      const struct table_field *f, size_t side);

/* -- table/filter_columns.c ------------------------------------------------ */
/* Columns that only the source's `where` names become fields, if each target
 * has a spare column (connectors/interface/spare_columns.h). */
void table_take_filter_columns(struct table_work *w);

/* -- table/key.c ----------------------------------------------------------- */
/*
 * Call this before the fields are paired. Where `key` names a unique index of a
 * source, that is its key from here on, and its generated primary key is not
 * synced.
 */
void table_choose_key(struct table_work *w);
/* Makes the columns that hold the source's key the key of each one-way
 * target. */
void table_adopt_key(struct table_work *w);
/*
 * Handles a side without a key. Returns true if the table can be replicated by
 * whole rows (proto/keyless.h), and otherwise reports why not.
 */
bool table_may_lack_key(struct table_work *w, const struct table_side *s);
/* Reports what such a table cannot be combined with. */
void table_check_keyless(struct table_work *w,
			 const Synod__Definition__Table *t);

/* -- table/key_ranges.c ---------------------------------------------------- */
/* Determines whether a key field is generated, and its maximum. */
void table_find_key_range(const struct table_work *w,
			  const struct table_field *f,
			  Synod__Definition__Field *out);

/* -- table/lossy_mappings.c ------------------------------------------------ */
/* Reports expressions that would lose data in a round trip. */
void table_check_loss(struct table_work *w, const Synod__Definition__Table *t);

/* -- table/masks.c --------------------------------------------------------- */
/* Gives the source its mappings. */
void masks_take(struct table_work *w, Synod__Definition__Table *t);
/* Rejects the masks of a compiled table if they cannot keep their promise. */
void masks_check(struct table_work *w, const Synod__Definition__Table *t);

/* -- table/read_only_columns.c --------------------------------------------- */
/* In a one-way sync, removes the fields that no target can write. */
void table_drop_read_only(struct table_work *w);
/* In a bidirectional sync, makes the owner of a read-only column its authority.
 * Runs after the explicit rules. */
void table_take_authorities(struct table_work *w, Synod__Definition__Table *t);

/* -- table/references.c ---------------------------------------------------- */
/*
 * Sets table_field.link and the types of translated columns. The key must be
 * known.
 */
void table_take_references(struct table_work *w);
/* Sets Side.references. The fields must have their types. */
void table_make_references(struct table_work *w, Synod__Definition__Table *t);
/* The column with the type that it has in its database. */
const struct connector_column *table_own_column(const struct table_field *f,
						size_t side);

/* -- table/refers_to.c ----------------------------------------------------- */
/* Returns the entry for Side.columns, which includes `refers_to` if the column
 * supports it. Reports a `refers_to` that no side supports. */
const char *table_column_name(struct table_work *w, const struct table_field *f,
			      size_t side);

/* -- table/schemaless_source.c --------------------------------------------- */
/* The table from which a side without a schema takes its columns. */
struct table_like {
	const char *connection; /* NULL: there is none */
	struct connector_schema schema;
	bool is_lacking; /* a target does not have the table */
};
/*
 * Finds that table for the first side. Returns false if a target cannot be
 * described, which is reported for that target.
 */
bool table_find_like(const struct table_work *w, struct table_like *out);
/* Adds the columns that the definition names or declares, and those of like. */
void table_fit_columns(struct table_work *w, struct table_side *s,
		       const struct table_like *like);
/* Describes the first side, which has no schema of its own. */
void table_describe_schemaless(struct table_work *w, const char *table);
/* Records the declared types and the defaults for such a side's connector. */
void table_declare_schemaless(struct table_work *w,
			      Synod__Definition__Table *t);

/* -- table/sensitive.c ----------------------------------------------------- */
void table_take_sensitive(struct table_work *w, Synod__Definition__Table *t);

#endif
