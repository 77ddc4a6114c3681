/* The state of one schema evolution request, and the steps that its paths
 * share. */
#ifndef NODE_EVOLUTION_INTERNAL_H
#define NODE_EVOLUTION_INTERNAL_H

#include "connectors/common/schema/writer.h"
#include "node/define/resolve/resolve.h"
#include "node/evolution/evolution.h"

struct evolve_side {
	const Synod__Definition__Connection *connection;
	const Synod__Definition__Side *was;
	/*
	 * The table, with the field types that its columns have on this side.
	 */
	const Synod__Definition__Table *table;
	const struct connector *connector;
	struct connector_target target;
	struct connector_schema schema; /* now */
	/* EVOLVE_FOLLOW: the side is unreachable, and its schema is empty. */
	bool is_down;
};

/* A column that a source has and the definition does not know. */
struct evolve_new_column {
	const struct connector_column *column;
	size_t from; /* the side */
	/* It is new on every side that has it and began as NULL, so the change
	 * stream brings all its values. */
	bool is_told;
};

struct evolve {
	const struct define_text *text;
	const struct define_env *env;
	const struct evolve_request *ask;
	struct evolution *out;
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *was;
	/* These are the entries in the definition file, or NULL. */
	const struct define_sync *text_sync;
	const struct define_table *text_table;
	struct evolve_side *sides;
	size_t n_sides;
	struct evolve_new_column *new_columns;
	size_t n_new_columns;
	bool is_gone;     /* a column of the definition is not there */
	bool is_lost;     /* or it is of another type */
	bool is_uneven;   /* on some of the sides alone */
	bool is_key_lost; /* and it is of the key */
	bool follows;     /* see recompile_follow.c */
	/* A starting capture found other types than the recorded ones. New
	 * columns are left to the stream. */
	bool is_types_only;
	size_t n_down;
};

/* -- create_tables.c ------------------------------------------------------- */
/* The tables of a side have changed, and another compilation has to follow. */
enum { JOIN_AGAIN = 1 };

/*
 * Drops what an interrupted round has created, unless it has rows. Returns
 * JOIN_AGAIN if there was something. ERR_BUSY: a lock or an outage prevents it.
 */
int join_drop_unjoined(struct compile *c, const Synod__Definition__Sync *s,
		       struct err *e);
/* Adds the sync's tables that a target has lacked since they joined. Before
 * resolve_register_sync. */
void join_find_absent(struct compile *c, const struct sync_work *w);
/* Lists c->missing in s->left_out. Returns false if all were listed already. */
bool join_announce(struct compile *c, Synod__Definition__Sync *s);
/* What one round of creation has done, for the compilation that follows. */
struct created_table {
	const char *source, *failure; /* NULL: it was created */
	const char *target;
	uint32_t source_id, target_id;
	uint64_t columns;  /* a digest of the source's */
	bool is_rechecked; /* after a check has excluded it */
};
struct creations {
	struct created_table *tables;
	size_t n;
};
/* Creates c->missing, and sets next->created. */
struct creations join_create(struct compile *c, struct define_env *next);
/* Records the failures in s->left_out. ERR_CHANGED: a source's table has been
 * altered since it was copied. */
int join_check_created(struct compile *c, struct creations done,
		       Synod__Definition__Sync *s, struct err *e);

/* -- partitions.c ---------------------------------------------------------- */
/* Each partition, and the sync's table that has it. */
struct join_partitions {
	struct name_list names, parents;
};
/* The partitions that the tables of c->only_sync have on this connection. */
struct join_partitions join_list_partitions(struct compile *c,
					    uint32_t connection_id);

/* -- ddl.c ----------------------------------------------------------------- */
/* Plans the statements for the other sides. ERR_SCHEMA: an operator has to
 * decide. */
int evolve_ddl(struct evolve *v, struct err *e);
/* Whether the column of a field has another type than the one that was recorded
 * for `schema: evolve` (table_record_types). */
bool evolve_is_retyped(const struct evolve_side *s, size_t field);
/* Runs the planned statements. */
int evolve_alter(struct evolve *v, struct err *e);
/* The statement that gives a side a new column. ERR_SCHEMA: an operator has to
 * decide. */
int evolve_plan_column(struct evolve *v, const struct evolve_new_column *news,
		       size_t side, struct connector_alter *out, struct err *e);
void evolve_add_ddl(struct evolve *v, size_t side,
		    const struct connector_alter *alter);
/* The side's type for another side's column. */
int evolve_type_for(struct evolve *v, const struct evolve_new_column *news,
		    size_t side, const char **out, struct err *e);
/* Lists the change if it succeeds. A preview only lists it. */
int evolve_run_change(struct evolve *v, size_t side, struct ddl_change change,
		      struct err *e);
/* May a later revision have changed the table? This waits for the cluster. */
bool evolve_is_outdated(const struct evolve *v);
/* Adds statements for the sides whose column is narrower than that of `from`.
 */
int evolve_widen(struct evolve *v, size_t field, size_t from, struct err *e);
/* ERR_SCHEMA: there are statements, but the sync is in shadow mode. */
int evolve_check_shadow(const struct evolve *v, struct err *e);

/* -- drop_table.c ---------------------------------------------------------- */
/* Returns 1 if the request is not the approval of a dropped table. */
int evolve_approve_drop(struct evolve *v, struct err *e);

/* -- evolution.c ----------------------------------------------------------- */
/* Finds the table's entry in the file. Returns ERR_SCHEMA if the file is no
 * longer retained. */
int evolve_find_text(struct evolve *v, struct err *e);
/* Makes out->definition with t, unless nothing has changed. NULL removes the
 * table. */
int evolve_make_definition(struct evolve *v, const Synod__Definition__Table *t,
			   struct err *e);
int evolve_refuse_rejection(struct err *e);
int evolve_check_hash(const struct evolve *v, struct err *e);
/* Sets out->is_blocked if a statement has failed with such a code. */
void evolve_note_failure(struct evolve *v, int code);

/* -- inspect.c ------------------------------------------------------------- */
/* Returns the side's current column for an active field, or NULL if it was
 * dropped. */
const struct connector_column *evolve_column(const struct evolve_side *s,
					     size_t field);
/* Returns NULL if no new column has this name. */
const struct evolve_new_column *evolve_find_new_column(const struct evolve *v,
						       const char *column);
/* Describes the sides, and fills v->new_columns and v->out->lines. */
int evolve_inspect(struct evolve *v, struct err *e);
int evolve_find_connector(struct evolve *v, struct evolve_side *s,
			  struct err *e);
void evolve_make_hash(struct evolve *v);

/* -- rebuild.c ------------------------------------------------------------- */
/* A failure is recorded in Side.rebuild_failure, unless it is transient. */
int evolve_rebuild(struct evolve *v, struct err *e);

/* -- rebuild_finish.c ------------------------------------------------------ */
void evolve_add_kept(Synod__Definition__Side *side, const char *table,
		     struct arena *arena);
/* Returns 1 unless the request finishes a rebuild or approves the drop of its
 * replaced tables. */
int evolve_finish_rebuild(struct evolve *v, struct err *e);

/* -- recompile.c ----------------------------------------------------------- */
/* Resolves the table's entry again. Returns ERR_SCHEMA if that fails, or if the
 * table would need a new ID without an approval. */
int evolve_resolve_table(struct evolve *v, struct err *e);
/* Records the new columns as not replicated. `why` is for the revision's
 * message, and may be NULL. */
int evolve_ignore_new_columns(struct evolve *v, const char *why, struct err *e);
/* Handles the request by resolving the table against the catalogs of all
 * sides. */
int evolve_recompile(struct evolve *v, struct err *e);

/* -- recompile_follow.c ---------------------------------------------------- */
int evolve_follow(struct evolve *v, struct err *e);
/* Where one column went and another came, a target that makes its own columns
 * is compared with its source. */
void evolve_compare_replaced(const struct evolve *v,
			     Synod__Definition__Table *t);
/* Returns the sides that may already have values in the new fields of t, or 0
 * if the change stream will bring them all. */
connection_set evolve_sides_to_load(const struct evolve *v,
				    const Synod__Definition__Table *t);

/* -- columns/columns.c ----------------------------------------------------- */
/* Fills v->out. Returns 1 if the table's entry has to be resolved again. */
int reshaping_run(struct evolve *v, struct err *e);

#endif
