/* Schema evolution computes the next definition after a table has changed in a
 * database, and runs the DDL that the other sides need. node/run/schema/
 * decides when to do so, and proposes the result. A request takes one of these
 * paths:
 *
 *   columns/      edits the table for one side's column or key change
 *   recompile.c   resolves the table again, where that edit is impossible
 *   new_tables.c  adds tables; missing_tables.c renames and removes them
 *   drop_table.c  repeats an approved DROP TABLE
 *   rebuild.c     replaces a mirror's table by a new copy, as a last resort
 *
 * A change is either followed at once, or pending until the other sides make it
 * too or an operator approves or rejects it. For example, under `schema:
 * evolve`, the capture of berlin reports a new column. It gets a field, paris
 * is altered, and the caller proposes the new definition. If the node dies
 * before the proposal, capture reports the column again, and the second attempt
 * finds that paris has it. Every step can be repeated in this way.
 *
 * The functions that take a define_env block in connectors, and must not run on
 * the event loop. The others are pure. */
#ifndef NODE_EVOLUTION_EVOLUTION_H
#define NODE_EVOLUTION_EVOLUTION_H

#include "cluster/core/tasks/tasks.h"
#include "connectors/interface/alter.h"
#include "connectors/interface/capture.h"
#include "node/define/define.h"
#include "proto/limits.h"

enum evolve_goal {
	EVOLVE_PROPAGATE, /* alter the other sides where that is safe */
	EVOLVE_APPROVE,   /* an operator accepts the change */
	EVOLVE_REJECT,    /* an operator excludes the new columns */
	EVOLVE_JOIN,      /* add new matches of the sync's patterns */
	/* Alter no table. Follow the changes that all sides have made, and
	 * record those that only some have made. */
	EVOLVE_FOLLOW,
	EVOLVE_REBUILD, /* create a new copy of the target's table */
	/* Record that the copy has taken the table's name, or else drop the
	 * replaced tables. */
	EVOLVE_FINISH_REBUILD,
};

enum { EVOLVE_HASH_MAX = 32, EVOLVE_REASON_MAX = 200 };

struct evolve_request {
	uint32_t table_id;
	enum evolve_goal goal;
	/* A source column that may have been widened, or NULL or "". */
	const char *column;
	/* The connection whose capture found that column gone; 0: none. */
	uint32_t gone_at;
	bool is_look; /* only preview the result */
	/* If set and different from evolution.hash, the result is
	 * ERR_CHANGED. */
	char hash[EVOLVE_HASH_MAX];
	uint32_t revision; /* the active one */
	/* EVOLVE_JOIN: the tables that no capture has reported as missing. */
	struct capture_tables captured;
	/* EVOLVE_JOIN: dropped tables that no target needs any more. */
	struct capture_tables dropped;
	/* Likewise, those whose capture has stopped for another reason. They
	 * wait for an operator, unless they have become partitions. */
	struct capture_tables stopped;
	/* EVOLVE_REBUILD: as in MigrationRebuild. */
	char reason[EVOLVE_REASON_MAX];
	uint64_t digest;
	bool is_swapped;   /* EVOLVE_FINISH_REBUILD */
	bool needs_ranges; /* a mirror has a counter outside its key range */
	/* What the capture of connection `shape_at` has reported, or NULL. */
	const struct capture_shape *shape;
	uint32_t shape_at;
	bool is_offline;      /* no database may be contacted */
	bool is_halted;       /* a capture waits, and has reported no shape */
	connection_set blind; /* sources that do not capture the table */
	/* Returns false if a later revision may have changed the table. It is
	 * called before DDL that would then do harm, and may be NULL. */
	bool (*is_current)(const void *ctx);
	const void *ctx;
};

/* A difference between a side and the definition. */
struct evolve_line {
	char mark; /* + ~ -, or ! for what an approval would lose */
	const char *connection, *text;
};

struct evolve_ddl {
	size_t side; /* of the table */
	const char *connection;
	struct connector_alter alter;
	const char *text; /* for people */
};

struct evolution {
	struct arena arena; /* everything below lives there */
	struct evolve_line *lines;
	size_t n_lines;
	struct evolve_ddl *ddl;
	size_t n_ddl;
	/* The definition to propose. NULL for a preview or if nothing
	 * changes. It may borrow from env->current. */
	Synod__Definition__Definition *definition;
	bool is_another; /* the table gets a new id, all of it is loaded */
	bool is_partial; /* EVOLVE_FOLLOW: not all sides could be asked */
	/* A statement met a lock, an outage or a missing privilege. */
	bool is_blocked;
	bool is_renamed; /* a column has got another name */
	bool needs_hold; /* delivery must be paused before the revision */
	bool is_table_renamed;
	bool is_removed;    /* the table leaves its sync */
	bool is_unfinished; /* EVOLVE_JOIN: it continues after this revision */
	size_t n_joined;    /* EVOLVE_JOIN: tables */
	char message[LIMIT_MESSAGE_BYTES + 1]; /* of the revision */
	/* Covers the revision and the sides' columns, on which an approval is
	 * based. It is "" if a side did not answer. */
	char hash[EVOLVE_HASH_MAX];
};

/* -- evolution.c ----------------------------------------------------------- */
/* Handles a request for one table of env->current. d is a file that declares
 * its sync, or NULL if none is retained. out->lines is filled even after an
 * error, as far as the sides have answered. See evolve_is_transient for the
 * errors that can be retried. The caller always clears `out`. */
int evolution_update_table(const struct define_text *d,
			   const struct define_env *env,
			   const struct evolve_request *ask,
			   struct evolution *out, struct err *e);
void evolution_clear(struct evolution *v);

/* -- new_tables.c ---------------------------------------------------------- */
/* Adds the tables that the patterns of a sync match by now. ask->table_id is
 * any table of that sync. Unsupported and dropped tables are listed in
 * Sync.left_out. out->definition is NULL if nothing has changed. Errors are as
 * for evolution_update_table. */
int evolution_add_tables(const struct define_text *d,
			 const struct define_env *env,
			 const struct evolve_request *ask,
			 struct evolution *out, struct err *e);
/* Follows a shape that reports a new name. Asks no database. */
int evolution_rename_table(const struct define_env *env,
			   const struct capture_shape *shape,
			   uint32_t connection_id, struct evolution *out,
			   struct err *e);

/* -- pending.c ------------------------------------------------------------- */
/* Was the table paused by a schema change? If so, `connection` receives the
 * name of the side where it was found. */
bool evolve_is_pending(const struct catalog *catalog,
		       const struct tasks_pause *p,
		       char connection[LIMIT_NAME_BYTES + 1]);
/*
 * Describes a column change that only some sides have made, as the pause that
 * it would have caused before feature version 5. Returns false if t has no such
 * change beyond those of `was`, which may be NULL.
 */
bool evolve_find_uneven(const Synod__Definition__Definition *d,
			const Synod__Definition__Table *t,
			const Synod__Definition__Table *was,
			struct tasks_pause *out);
/* What `schema pending` lists for a table: its pause, or else such a change. */
bool evolve_find_pending(const struct catalog *catalog,
			 const struct tasks *tasks,
			 const struct catalog_table *t,
			 struct tasks_pause *out);
/* A replaced table whose drop needs an approval, and that `was` did not have;
 * or NULL. Either table may be NULL. */
const char *evolve_find_kept(const Synod__Definition__Sync *sync,
			     const Synod__Definition__Table *t,
			     const Synod__Definition__Table *was);
/* Whether work that failed with this code can simply be repeated. */
bool evolve_is_transient(int code);
/* Was the table paused because its database no longer has it under its name? */
bool evolve_is_away(const struct tasks_pause *p);
/* Has that or another schema change stopped the table's capture? */
bool evolve_stops_capture(const struct tasks_pause *p);

/* -- columns/alter_ddl.c --------------------------------------------------- */
/* Has a side yet to repeat a rename, a drop or a type change? Pure. */
bool reshaping_has_migration(const Synod__Definition__Sync *sync,
			     const Synod__Definition__Table *t);

/* -- columns/match.c ------------------------------------------------------- */
/* Whether a name of the field has meant two columns on its source. A one-way
 * target can then be migrated without any write failing. Pure. */
bool reshaping_is_reused(const Synod__Definition__Table *t,
			 const Synod__Definition__Side *target, size_t field);

/* -- columns/messages.c ---------------------------------------------------- */
enum { RESHAPING_TEXT_MAX = 400 };
struct reshaping_pending {
	uint32_t connection_id;
	const char *column;
	char text[RESHAPING_TEXT_MAX];
};
/* The first pending change of a table that `was` did not have. Either table may
 * be NULL. Pure. */
bool reshaping_find_pending(const Synod__Definition__Table *t,
			    const Synod__Definition__Table *was,
			    struct reshaping_pending *out);

/* -- columns/renamed_counter.c --------------------------------------------- */
/* A column whose assumed rename is not confirmed yet, or NULL. */
const Synod__Definition__Column *
reshaping_find_assumed(const Synod__Definition__Table *t);

#endif
