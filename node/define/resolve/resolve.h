/* The resolve stage. It binds a parsed file to the databases' catalogs and to
 * the active definition, and builds the new definition in compile.out:
 *
 *   connection/  connection IDs, reachability, and the catalog cache
 *   sync/        the settings of a sync, and the topology of all syncs
 *   selection/   which tables the entries and patterns select
 *   table/       one table's fields, key, types, filters and references
 *   revision/    what a table inherits from the active definition
 *   create/      the statements for tables that a side lacks
 *
 * For example, `tables: all` selects `orders`, which has gained a column on
 * both sides. Its columns are paired into fields. The active table has all the
 * other fields, so the result keeps its ID and requests only the new field's
 * values.
 *
 * The later stages share struct compile, and schema evolution resolves single
 * tables through struct compile_partial. Both belong to one thread, which
 * blocks in connectors. */
#ifndef NODE_DEFINE_RESOLVE_RESOLVE_H
#define NODE_DEFINE_RESOLVE_RESOLVE_H

#include "base/map.h"
#include "connectors/common/schema/translate.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/describe.h"
#include "node/define/common/plan_line.h"
#include "node/define/parse/parse.h"

/* A connection, and what has been learned about it. */
struct compile_connection {
	Synod__Definition__Connection *definition;
	const struct connector *connector;
	struct config_place place;
	const char *identity; /* NULL: not asked yet; "": unknown */
	uint32_t database_id; /* the lowest ID that reaches its database */
	bool is_used;         /* by a sync of the text */
	bool is_down;         /* unreachable, which was reported */
	/* For an offline site, its error and the site that answers for it. */
	const struct err *away;
	const struct compile_connection *stand_in;
	uint64_t node; /* the node that reaches it; 0: this one */
	struct connector_table *tables;
	size_t n_tables, cap_tables;
	/* The catalog cache (connection/catalog.c). */
	const char **names; /* of its tables; NULL: not asked yet */
	size_t n_names;
	struct map *looks; /* name -> struct connector_look *; or NULL */
	/* Canonical name -> struct connector_schema *; or NULL. */
	struct map *described;
	struct reader_handle *reader;
	const char **wanted; /* to be described next */
	size_t n_wanted, cap_wanted;
};

struct compile {
	const struct define_text *text;
	const struct define_env *env;
	struct define_plan *plan;
	struct config_problems *problems;
	struct arena *arena; /* of the plan */
	Synod__Definition__Definition *out;
	/* These are in the order of out->connections. */
	struct compile_connection *connections;
	struct missing_table *missing;
	size_t n_missing, cap_missing;
	struct merged_table *merges;
	size_t n_merges;
	struct field_reference *links; /* references; see table/table.h */
	struct map *uses;              /* see selection/table_sharing.c */
	/* The first ID of the new tables that patterns have matched, or 0. */
	uint32_t first_matched_id;
	/* Of all syncs: the tables that are listed, kept or matched so far. */
	size_t n_selected;
	struct Synod__Admin__TablePair *pair; /* being reported */
	/* In a partial compilation, the sync of all tables, or NULL. */
	const Synod__Definition__Sync *only_sync;
	bool is_partial;   /* see struct compile_partial */
	bool is_broken;    /* a failure prevents any definition */
	size_t n_problems; /* that were reported before */
};

/* A sync that is being resolved. */
struct sync_work {
	const struct define_sync *text;
	const Synod__Definition__Sync *old; /* active, or NULL */
	Synod__Definition__Sync *out;
	bool is_joining; /* a new table gets Table.has_joined */
};

/* A table that has to be created on one side. */
struct missing_table {
	const struct define_sync *sync;
	const struct compile_connection *from, *into;
	struct connector_schema schema; /* as it will be there */
	Synod__Definition__Side slice;  /* its constants, which come first */
	/* The source's table, its columns in the order of `schema`, and its
	 * foreign and unique keys. */
	const char *was;
	struct connector_schema source;
	const char **columns;
	const struct foreign_key *keys;
	size_t n_keys;
	bool is_made;    /* its statement is in the plan */
	bool is_shared;  /* another sync creates it */
	bool is_assumed; /* nobody is asked to create it */
	bool is_large; /* so its constraints are worth adding after the load */
	struct table_pair pair;
	const char *preamble; /* SQL to run with its statement; or NULL */
	/* What the target should have, of this table and others; or NULL. */
	const struct schema_model *details;
	/* the statements that it depends on are in the plan */
	bool is_prepared;
};

/* A table whose initial load merges rows with generated keys. */
struct merged_table {
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *table;
};

/* -- resolve.c ------------------------------------------------------------- */
/* Builds c->out and the statements that create missing tables. Returns false if
 * it has reported a problem in the file. An unreachable connection sets
 * c->is_broken instead, so that the others can still be checked. */
bool resolve_definition(struct compile *c);
/* What a new definition follows. */
struct resolve_base {
	const Synod__Definition__Definition *current; /* may be NULL */
	uint32_t level;
};
/* Is `next` a valid successor that the cluster can store? */
int resolve_validate(struct resolve_base base,
		     const Synod__Definition__Definition *next, struct err *e);
/* Copies it into the arena in canonical form, if it is. */
int resolve_copy_validated(struct arena *arena, struct resolve_base base,
			   const Synod__Definition__Definition *next,
			   Synod__Definition__Definition **out, struct err *e);
/* Sorts and validates c->out, and replaces it with a copy that borrows nothing.
 * c->connections no longer has the same order afterward. */
int resolve_finish(struct compile *c, struct err *e);

/* -- context.c ------------------------------------------------------------- */
/* Starts with an empty c->out. The caller has set text, env, plan, problems and
 * arena. */
void compile_open(struct compile *c);
/* A compilation of single tables with the active definition's connections. Its
 * plan and problems are private to the caller, and its results are allocated in
 * the caller's arena. */
struct compile_partial {
	struct compile c;
	struct define_plan plan;
	struct config_problems problems;
};
void compile_partial_open(struct compile_partial *a,
			  const struct define_text *d,
			  const struct define_env *env, struct arena *arena);
void compile_partial_close(struct compile_partial *a);
/* Frees everything that is not in the arena. */
void compile_close(struct compile *c);

/* -- connection/access.c --------------------------------------------------- */
/* Returns the arguments with which this node calls a connector. */
struct connector_target define_target(const struct define_env *env,
				      const Synod__Definition__Connection *k);
struct connector_target compile_target(const struct compile *c,
				       const struct compile_connection *k);
/* Adds a failed check. The connection gets no further requests. */
void compile_mark_down(struct compile *c, struct compile_connection *k,
		       const struct err *e);
/* Tests each used connection, and finds a node that can reach it. */
void resolve_reachability(struct compile *c);
/* Calls connector.describe on whichever node reaches the connection, unless the
 * table is cached. */
int compile_describe(struct compile *c, const struct compile_connection *k,
		     const char *table, struct connector_schema *out,
		     struct err *e);
/* Positions k->reader at the table's first row. If the connector allows it, one
 * session reads all tables until the readers are closed. */
int compile_open_reader(struct compile *c, struct compile_connection *k,
			const struct connector_table *table);
void compile_close_readers(struct compile *c);

/* -- connection/catalog.c -------------------------------------------------- */
/* Fills k->names. Returns false if the connection is down, which is
 * reported. */
bool compile_fetch_names(struct compile *c, struct compile_connection *k);
/* Describes one table with its keys. Returns NULL after a failure, which is
 * reported. */
const struct connector_look *compile_fetch_keys(struct compile *c,
						struct compile_connection *k,
						const char *name);
/* Looks up a table by its canonical name. Returns NULL if it is not cached or
 * does not exist. */
const struct connector_schema *
compile_cached_schema(const struct compile_connection *k, const char *table);

/* -- connection/connection.c ----------------------------------------------- */
struct compile_connection *compile_connection_of(struct compile *c,
						 uint32_t id);
/* Returns the entry in k->tables, or NULL. */
const struct connector_table *
compile_table_of(const struct compile_connection *k, uint32_t id);
/* Includes a table that the sync has already in the checks and references. */
void compile_add_active_table(struct compile *c,
			      const Synod__Definition__Table *t);

/* -- connection/fanout.c --------------------------------------------------- */
/* Asks connection i, and stores the answer in its own part of ctx. It may run
 * on another thread, so it only reads c and allocates from c->arena, and does
 * not keep either pointer. If it fails there, it is called again on its own:
 * the connections may share a server's connection limit. */
typedef int (*fanout_ask)(struct compile *c, size_t i, void *ctx);
/* Returns when all have answered. The answers belong to c->arena. */
void fanout_run(struct compile *c, fanout_ask ask, void *ctx);

/* -- create/create.c ------------------------------------------------------- */
/* Counts the sync's tables that have to be created on some side. */
size_t create_count_missing(const struct compile *c, const char *sync);
/* For an estimate only: the definition, plus an outline of each table of k that
 * joins its sync once the other side has been created. */
const Synod__Definition__Definition *
create_outline_definition(struct compile *c,
			  const struct compile_connection *k);
/* Does some side lack this table? */
bool create_is_missing(const struct compile *c,
		       const Synod__Definition__Table *t);
/* Adds the statements for c->missing to the plan, parents first. */
void create_plan_statements(struct compile *c);
/* Is it among env->created? */
bool create_was_made(const struct define_env *env,
		     const Synod__Definition__Connection *k, const char *table,
		     struct arena *arena);
/* Has it been created without its foreign keys? */
bool create_has_deferred_keys(const struct define_env *env,
			      const Synod__Definition__Connection *k,
			      const char *table, struct arena *arena);

/* -- revision/altered_columns.c -------------------------------------------- */
bool altered_can_backfill(const struct define_env *env,
			  const Synod__Definition__Table *t);
/* Withdraws the new backfill requests, and has whole rows compared if the sides
 * may differ. */
void altered_compare_instead(const Synod__Definition__Table *was,
			     Synod__Definition__Table *t,
			     const Synod__Definition__Sync *sync);
/* The entry for Side.column_ids, which includes the table's identity. If the
 * column has no ID, its position is used, which only shows changes. Pure. */
uint32_t altered_column_id(const struct connector_schema *schema,
			   const struct connector_column *c);

/* -- revision/inherit.c ---------------------------------------------------- */
/* Is f one of the active table's fields? */
bool inherit_has_field(const Synod__Definition__Table *was,
		       const Synod__Definition__Field *f);
struct inherit_spec {
	/* The connections that have values for the new fields; 0: all. */
	connection_set givers;
	uint32_t level;        /* of the cluster */
	uint32_t authority_id; /* of the initial load; 0: nobody */
	bool is_load_off;
	bool is_told; /* the change stream brings the new fields' values */
	/* The givers are compared with the other sides, not reloaded. */
	bool is_compared;
	/* Instead, each replica that stores rows is compared separately. */
	bool spares_rowless;
	bool may_backfill; /* new fields are backfilled, not loaded */
	bool may_filter;   /* a bidirectional side's `where` may change */
	bool may_mend;     /* a replica may be compared separately */
	bool may_retire;   /* fields may be removed without a new ID */
};
/* Lets t continue the active table. It gets that table's ID, field order and
 * retired fields, and loads are requested for new fields and sides. Returns
 * false and leaves t unchanged if it is incompatible. */
bool inherit_table(struct arena *arena, const Synod__Definition__Table *was,
		   Synod__Definition__Table *t,
		   const struct inherit_spec *spec);
/* Moves each field i to the place to[i]. */
void inherit_field_order(struct arena *arena, Synod__Definition__Table *t,
			 const size_t *to);

/* -- revision/pending_columns.c -------------------------------------------- */
struct compile_waiting {
	const struct define_env *env;
	const struct define_table *text;    /* NULL: nothing waits */
	const Synod__Definition__Side *was; /* active; NULL if it is new */
	const char *connection;
	const struct connector_schema *schema; /* now */
};
/* Sets Side.waiting. Side.ignored must be complete. */
void resolve_pending_columns(const struct compile_waiting *in,
			     struct arena *arena,
			     Synod__Definition__Side *side);

/* -- revision/returning_tables.c ------------------------------------------- */
/* Records the replica tables that leave their syncs, and requests a comparison
 * of those that return. */
void resolve_returning_replicas(struct compile *c);

/* -- selection/missing_on_source.c ----------------------------------------- */
/* Adds the listed tables that exist by now to an active sync. */
void missing_join(struct compile *c, struct sync_work *w);

/* -- selection/missing_on_target.c ----------------------------------------- */
/* Returns the table's entry in s->left_out, or NULL. s may be NULL. */
const Synod__Definition__LeftOut *
absent_find_left_out(const Synod__Definition__Sync *s, const char *table);

/* -- selection/patterns.c -------------------------------------------------- */
/* Adds the tables that the sync's patterns match, except those that another
 * sync has taken. A table that cannot be replicated is reported and excluded,
 * and does not fail the plan. */
void resolve_patterns(struct compile *c, struct sync_work *w);
/* Appends to s->left_out, which must have room. The strings are borrowed. */
void resolve_add_left_out(struct arena *arena, Synod__Definition__Sync *s,
			  const char *table, const char *why, uint32_t level);
/* Records the exclusion of a matched table in both the plan and the sync. */
void resolve_exclude_table(struct compile *c, Synod__Definition__Sync *s,
			   const char *table, const char *why);
bool resolve_has_alike_names(const struct define_sync *s,
			     const struct define_table *t);

/* -- selection/table_entries.c --------------------------------------------- */
/* Returns the entry in `tables` that an active table belongs to, or NULL. */
const struct define_table *resolve_find_entry(const struct define_sync *s,
					      const Synod__Definition__Table *t,
					      struct arena *arena);
/* Returns an entry from which an active table can be resolved again, or
 * NULL. */
const struct define_table *
resolve_entry_for_table(const struct define_sync *s,
			const Synod__Definition__Definition *d,
			const Synod__Definition__Table *t, struct arena *arena);

/* -- selection/renamed_tables.c -------------------------------------------- */
struct rename {
	const Synod__Definition__Table *table; /* of the active definition */
	uint32_t connection_id;
	const char *name; /* canonical; borrowed by the result */
};
/*
 * Returns a copy of the table in which that side has the new name, as have the
 * targets that are named after it. Returns NULL with ERR_SCHEMA if that is
 * impossible.
 */
Synod__Definition__Table *rename_side(struct compile *c, const struct rename *r,
				      struct err *e);
/* The side's table is missing, and no capture reports why. Returns the name of
 * an existing table that the other sides' names pair it with, or NULL. */
const char *rename_find_partner(struct compile *c,
				const Synod__Definition__Table *t,
				const Synod__Definition__Side *side);

/* -- selection/table_sharing.c --------------------------------------------- */
/* Registers the tables of an active sync in c->uses. */
void resolve_register_sync(struct compile *c, const Synod__Definition__Sync *s);

/* -- sync/backlog.c -------------------------------------------------------- */
/* Turns off backlog skipping if a foreign key that cascades to this table makes
 * it unsafe. */
void resolve_backlog_cascade(struct compile *c, uint32_t table_id,
			     bool is_reported);

/* -- sync/before_images.c -------------------------------------------------- */
/* Fills wants_before and needs_before of t, a table of this sync. */
void resolve_before_images(const Synod__Definition__Sync *s,
			   struct connector_table *t);

/* -- sync/conflict_rules.c ------------------------------------------------- */
/* Sets the rules of a table and its fields. Returns false if it has reported a
 * problem. */
bool resolve_conflict_rules(struct compile *c, const struct define_sync *s,
			    const struct define_table *text,
			    Synod__Definition__Table *t);

/* -- sync/flags.c ---------------------------------------------------------- */
/* Sets off_percent of the table and its fields. Reports nothing. */
void flags_take(const struct compile *c, const struct define_sync *s,
		Synod__Definition__Table *t);
/* For a revision that Synod makes itself, in which a flag may no longer match a
 * renamed table or column: what is off in `was` stays off. NULL is allowed. */
void flags_inherit(const Synod__Definition__Table *was,
		   Synod__Definition__Table *t);
/* Appends "flag points  off  ->  25%" for each flag that has changed. */
void flags_put_changes(struct plan_text *l, const Synod__Definition__Table *was,
		       const Synod__Definition__Table *t);

/* -- sync/quality_rules.c -------------------------------------------------- */
/* Gives the table the sync's rules that apply to it. Returns false if it has
 * reported a problem. */
bool resolve_quality_rules(struct compile *c, const struct define_sync *s,
			   const struct define_table *text,
			   Synod__Definition__Table *t);

/* -- sync/schema_mode.c ---------------------------------------------------- */
/*
 * Returns the side whose schema the other sides follow, or 0 if there is no
 * such side.
 */
uint32_t mirror_origin_id(const Synod__Definition__Sync *s);
/* Applications expect a boolean for a tinyint(1). Other replicas get a
 * smallint, which has room for all of its values. */
bool mirror_wants_boolean(const struct connector *into,
			  const struct connector_column *c);

/* -- sync/shadow_mode.c ---------------------------------------------------- */
/* Is the active sync live, or still writing changes from before a switch to
 * shadow mode? */
bool mode_is_still_writing(const struct define_env *env,
			   const Synod__Definition__Sync *was);

/* -- table/document_fields.c ----------------------------------------------- */
/* A migration has added or changed the column. `former` is the previous
 * Declared.native. */
void document_fields_retype(Synod__Definition__Declared *d,
			    const struct connector_column *c,
			    const char *former);

/* -- table/documents.c ----------------------------------------------------- */
/* How a document declares a field that has another side's column. */
const char *table_document_type(const struct connector_column *c);

/* -- table/enum_labels.c --------------------------------------------------- */
/* Whether a source's column has fewer of the labels that a filter of t names
 * than the type `was` had. Pure. */
bool labels_are_lost(const Synod__Definition__Table *t, size_t side,
		     size_t field, const char *was,
		     const struct connector_column *now);

/* -- table/event_targets.c ------------------------------------------------- */
/* Replaces the schema's columns with copies that are not marked as
 * generated. */
void resolve_clear_generated(struct connector_schema *schema,
			     struct arena *arena);

/* -- table/fields.c -------------------------------------------------------- */
/* Prefers an exact match, and then a unique case-insensitive one. Returns NULL
 * otherwise. */
const struct connector_column *
resolve_find_column(const struct connector_schema *schema, const char *name);
/* Is the column excluded by `except`, or by a field that names only some
 * sides? */
bool resolve_is_excluded(const struct define_table *t, const char *connection,
			 const char *column);

/* -- table/key_ranges.c ---------------------------------------------------- */
/* Returns as much of a missing table as numbers_of() needs, or NULL unless the
 * table is bidirectional and its key is one integer. */
const Synod__Definition__Table *
create_numbered_table(const struct missing_table *l, struct arena *arena);

/* -- table/masks.c --------------------------------------------------------- */
/* Does the side, which may be NULL, capture this column without a mask? */
bool masks_captures_in_clear(const Synod__Definition__Side *s,
			     const char *column);

/* -- table/schemaless_source.c --------------------------------------------- */
/* Derives the columns of a schemaless side from the active table. */
struct connector_schema
resolve_schemaless_columns(const Synod__Definition__Table *t,
			   const Synod__Definition__Side *side,
			   struct arena *arena);

/* -- table/sensitive.c ----------------------------------------------------- */
/* Does Table.sensitive contain exactly this entry? */
bool sensitive_is_listed(const Synod__Definition__Table *t, const char *name);

/* -- table/table.c --------------------------------------------------------- */
/* Resolves one table, without an ID. Returns NULL after a problem, if a
 * connection is down, or if the table has to be created first. */
Synod__Definition__Table *resolve_table_entry(struct compile *c,
					      const struct define_sync *s,
					      const struct define_table *t);

/* -- table/fields.c -------------------------------------------------------- */
struct side_type {
	uint32_t connection_id;
	enum native_kind kind;
	const char *native; /* NULL: it is unknown */
};
/* Records which sides pad a text field with blanks. That is unnecessary if all
 * have the same type, because they then pad alike. */
void resolve_padding(const struct side_type *sides, size_t n,
		     Synod__Definition__Field *field);

/* -- table/type.c ---------------------------------------------------------- */
/* A column on one side. */
struct compile_column {
	const struct connector *connector;
	const char *connection, *table;
	const struct connector_column *column;
};
struct compile_field {
	const struct compile_column *columns; /* one a side */
	size_t n;
	bool is_two_way; /* else the first is read, the others are written */
	bool is_key;
	bool is_lossy; /* lossy: allow */
	bool is_trial; /* nobody reads the notes */
	/* The active field, or NULL. Its type is kept where possible, because a
	 * new type requires a reload. */
	const Synod__Definition__Field *was;
	struct arena *arena;
};
/* Values of one side that another cannot store. */
struct compile_note {
	bool is_fatal; /* else a warning: such values become dead letters, or
			  are changed where that was allowed */
	size_t into;   /* the side */
	const char *text, *reason; /* with both columns, and without them */
};
struct compile_types {
	struct compile_note *notes; /* of the arena */
	size_t n_notes, n_fatal;
};
/* Gives `field` a type that every column can store and return unchanged.
 * Returns false if there is none, with the reasons in `out`. */
bool resolve_field_type(const struct compile_field *f,
			Synod__Definition__Field *field,
			struct compile_types *out);

/* -- table/generated.c ------------------------------------------------------
 * Which tables replicate generated columns that their source does not report,
 * because its capture computes them. The plan and schema changes must agree on
 * this. */
/* Can the source supply them for a table with a plain key? `text` may be NULL.
 */
bool generated_can_compute(const struct connector *source,
			   const struct define_table *text);
/* The plan asks this. Schema changes go by the running table's key instead,
 * because its fields stay while a migration has dropped the key. */
bool generated_has_plain_key(const struct connector_schema *schema);
/* Every target of the sync must want them. */
bool generated_wants_computed(const struct connector *target);

#endif
