/* Turns an operator's definition file into the definition that the cluster
 * stores, and a plan that describes the change. Each stage has a folder, and
 * may include only the public headers of earlier stages:
 *
 *   parse    YAML to struct define_text, without contacting anything
 *   resolve  names to tables, columns, types and IDs, using the catalogs
 *   check    whether the databases can replicate the result
 *   plan     the differences from the active definition
 *
 * For example, an operator adds `orders` to a sync from berlin to paris.
 * Parsing finds no unknown key. Resolving describes both tables, pairs their
 * columns, and assigns the next table ID. The check finds that paris lacks the
 * INSERT privilege, and adds a failed check with the GRANT statement. The last
 * stage adds the line for the new table, and the hash that `config apply`
 * verifies.
 *
 * A stage reports all its problems at once, and writes to no database.
 * Everything except parsing blocks in connectors, and must not run on the event
 * loop. */
#ifndef NODE_DEFINE_DEFINE_H
#define NODE_DEFINE_DEFINE_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/interface/list.h"
#include "connectors/interface/option.h"
#include "connectors/interface/target.h"
#include "node/config/field.h"
#include "node/config/problem.h"

struct connector_known; /* interface/option_tree.h */

/* Ends a failed check of a connection that no node reaches over the network.
 * synodctl looks for it to choose its hint. */
#define DEFINE_UNREACHED "; no other node can reach this connection either"

/* -- parsing --------------------------------------------------------------- */
struct define_text; /* a parsed file, with names but no IDs */

/* Parses a definition file, whose text is copied. Returns NULL if it has added
 * to `problems`, which name the file as `file`. */
struct define_text *define_read(struct bytes text, const char *file,
				connector_list kinds,
				struct config_problems *problems);
/* Like define_read, given the active definition (NULL if there is none). A file
 * without connections can use that definition's site lists, which define_read
 * has to guess. */
struct define_text *
define_read_for(const Synod__Definition__Definition *current, struct bytes text,
		const char *file, connector_list kinds,
		struct config_problems *problems);
struct define_source {
	struct bytes text;
	const char *file;
	connector_list kinds;
};
/* Parses a definition whose tables are only compared. It may name connections
 * that it does not declare, and one connection as both `from` and `to`.
 * define_plan then skips the check and plan stages. `current` is NULL if it is
 * not known. */
struct define_text *
define_read_diff(const Synod__Definition__Definition *current,
		 const struct define_source *source,
		 struct config_problems *problems);
/* Removes all other syncs. Returns false if none has this name. */
bool define_choose_sync(struct define_text *d, const char *name);
/* Returns a connection that a sync uses but the file does not declare, or
 * NULL. */
const char *define_foreign_connection(const struct define_text *d);
/* NULL if the text does not describe this connection. */
const struct connector *define_connector_of(const struct define_text *d,
					    const char *connection);
struct Synod__Admin__DefineResponse;
/* Adds the problems to a response, which borrows their strings. */
void define_put_problems(struct config_problems *p,
			 struct Synod__Admin__DefineResponse *out);
void define_text_free(struct define_text *d); /* NULL is allowed */

/* Returns the name, type and options of a connection, allocated in the arena
 * and without an ID. Returns NULL if the file does not declare it. */
const Synod__Definition__Connection *
define_connection_named(const struct define_text *d, const char *name,
			struct arena *arena);

bool define_has_sync(const struct define_text *d, const char *sync);

void define_count(const struct define_text *d, size_t *n_connections,
		  size_t *n_syncs, size_t *n_tables);

/* Returns a copy of the text in which each relative file path is prefixed with
 * the absolute path `folder`, and counts those paths in *n. The caller frees
 * it. */
char *define_absolute(const struct define_text *d, struct bytes text,
		      const char *folder, size_t *n);

/* -- planning -------------------------------------------------------------- */
struct define_others; /* common/remote_check.h */

/* `fit` returns 0 if the sides of a returning bidirectional table can be
 * compared with the inventory that it names. Otherwise e has the reason. */
struct define_inventories {
	void *ctx;
	int (*fit)(void *ctx, const struct catalog *catalog, uint32_t table_id,
		   struct err *e);
};

struct define_env {
	connector_list connector;
	const struct connector_secrets *secrets;
	const struct connector_node *node; /* NULL: none */
	const char *cluster;               /* hex id */
	const char *base_dir;
	/* The active definition, or NULL if there is none. */
	const Synod__Definition__Definition *current;
	/* Its syncs in shadow mode that still write earlier changes. */
	const uint32_t *draining_ids;
	size_t n_draining;
	/* Its targets that have not cleared their removed columns yet. */
	const Synod__Definition__Side *const *uncleared;
	size_t n_uncleared;
	bool prune;       /* removes what the file does not declare */
	bool purges;      /* the data of removed syncs is deleted */
	bool creates;     /* creates missing tables */
	bool tells_pairs; /* define_plan.pairs */
	/* The time left for counting their rows. NULL: none are counted. */
	int64_t *counting_us;
	/* Tables that Synod has just created. If there are any, it creates no
	 * more. */
	Synod__Definition__Creation *const *created;
	size_t n_created;
	/* Likewise, the tables that the client has created on the connection of
	 * this name, as quoted paths. */
	const char *prepared_on;
	char *const *prepared;
	size_t n_prepared;
	uint32_t level; /* the cluster's feature version */
	/* Other nodes check the databases that this one cannot reach. It may be
	 * NULL. */
	const struct define_others *others;
	const struct define_inventories *inventories; /* NULL: none is used */
};

struct line_counts; /* common/plan_line.h */

struct define_change {
	char mark;                                     /* + ~ - ! = */
	const char *what, *class_name, *text, *repair; /* repair may be NULL */
	/* A finding's table, and the text that it shares with similar findings,
	 * by which clients group them. May be NULL. */
	const char *table, *shape;
	unsigned labels; /* of the repair: enum finding_label */
	/* The other sites that have the same line, or NULL. Their own lines are
	 * marked is_repeated. */
	const char *likewise;
	bool is_repeated;
	bool is_login_refused, needs_authority; /* as in DefineChange */
	struct line_counts *counts;             /* NULL: it counts nothing */
};

/* A matched table that some side lacks, which `apply --create` could create.
 * With is_ambiguous, all sides have candidates, but the pairing is
 * uncertain. */
struct define_unpaired {
	const char *sync, *connection, *table;
	bool is_ambiguous;
};

/* A statement that creates a missing table or something that belongs to it. */
struct define_create {
	const Synod__Definition__Connection *connection;
	const struct connector *connector;
	uint64_t node; /* that reaches it; 0: this one */
	const char *table, *sql;
	bool defers_foreign_keys; /* as in the table's side */
	const char *failure;      /* set by define_create; or NULL */
	int code;                 /* of that failure */
};

struct define_plan {
	struct arena arena;
	struct define_change *changes;
	size_t n_changes, changes_cap;
	size_t n_failed; /* findings that block the plan */
	/* Connections that are offline, or that only other nodes reach. */
	connection_set unreached;
	struct define_unpaired *lone;
	size_t n_lone, lone_cap;
	/* The matched tables of syncs with two sides. */
	struct Synod__Admin__TablePair **pairs;
	size_t n_pairs, pairs_cap;
	/* The statements are in execution order, and borrow from the parsed
	 * file. `definition` does not have their tables yet. */
	struct define_create *creates;
	size_t n_creates;
	Synod__Definition__Definition *definition; /* lives in the arena */
	char hash[17]; /* of definition and current: 16 hex digits */
};

/* Runs the resolve, check and plan stages. Mistakes in the file go to
 * `problems`, and obstacles in the databases become failed checks of the plan.
 * The result is 0 in both cases. An error means that the cluster would reject
 * the resulting definition. The caller always clears the plan. */
int define_plan(const struct define_text *d, const struct define_env *env,
		struct define_plan *out, struct config_problems *problems,
		struct err *e);
void define_plan_clear(struct define_plan *p);
/* Runs p->creates, which borrow from the parsed file. A statement that fails
 * becomes a failed check. Plan again afterward to include the new tables. */
void define_create(const struct define_env *env, struct define_plan *p);
/* Sets env->created to the plan's tables, copied into the arena. */
void define_list_created(const struct define_plan *p, struct arena *arena,
			 struct define_env *env);
/* Runs the plan's repairs of key ranges, as far as Synod's account may, and
 * removes their warnings. With `only_created`, only those of env->created. */
void define_assign_ranges(const struct define_env *env,
			  const Synod__Definition__Definition *d,
			  bool only_created, struct define_plan *p);

/* Compiles a standalone `where` (comparisons or an expression) as the filter of
 * a side whose columns are the table's fields. *out is allocated in the arena,
 * and borrows the text and the table. ERR_INVALID describes the first
 * problem. */
int where_compile(const char *text, const Synod__Definition__Table *t,
		  struct arena *arena, Synod__Definition__Side *out,
		  struct err *e);

/*
 * Gives REPLICA IDENTITY FULL to the tables whose checks have failed without
 * it. Returns true if a table was changed.
 */
bool define_set_replica_identities(const struct define_env *env,
				   const Synod__Definition__Connection *k,
				   struct define_plan *p);

/* Do two connections of this connector have one address? False if it has no
 * options that form an address. */
bool define_is_same_address(const struct connector *connector,
			    const Synod__Definition__Connection *a,
			    const Synod__Definition__Connection *b);

/* -- help and output ------------------------------------------------------- */
/* The table of all keys that a definition may contain. */
const struct config_field *define_fields(void);
/* Prints the help for a key such as `syncs.conflicts` or `connections.sqlite`.
 * Returns false if there is no such key. */
bool define_explain(const char *path, connector_list kinds, FILE *out);

/* Returns the connector's built-in description of this name. Otherwise returns
 * NULL, and sets *meant if one has a similar name. */
const struct connector_known *define_known(const struct connector *kind,
					   const char *name,
					   const char **meant);
/* Prints a sample definition that uses a built-in description. */
void define_sample(const struct connector *kind,
		   const struct connector_known *known, FILE *out);
/* Returns the option of this name, or else the wildcard option, or NULL. */
const struct connector_option *define_word(const struct connector_option *words,
					   const char *name);

/* Was the table excluded because it belongs to one instance of an application?
 * Such an exclusion needs no action. */
bool define_is_local_table(const Synod__Definition__LeftOut *table);

/* Are two texts equal except for the names of their sites? */
bool define_is_like(const char *a, struct bytes site_a, const char *b,
		    struct bytes site_b);

/* Writes the manual page's sections for definitions and for a NULL-terminated
 * list of connectors. */
void define_man(const struct connector *const *kinds, FILE *out);

/* -- the connectors of this program (node/connectors.c) -------------------- */
const struct connector *connectors_find(const char *type);
/* Also returns false for a type that this program does not know. */
bool connectors_is_on_one_host(const char *type);
/* All connectors of this program, followed by NULL. */
extern const struct connector *const connectors_all[];
const struct connector *connectors_at(size_t i); /* a connector_list */

/* -- secrets --------------------------------------------------------------- */
/* secret://NAME is the file NAME in systemd's $CREDENTIALS_DIRECTORY, or else
 * in one of `dirs`: `secrets` next to the node file, then `secrets` in the data
 * directory. A world-readable file is rejected, and a trailing newline is
 * removed. If there is no file, the cluster is asked. */
enum { SECRETS_DIRS = 2, SECRETS_DIR_MAX = 1024 };
struct secrets {
	char dirs[SECRETS_DIRS][SECRETS_DIR_MAX]; /* "": none */
	/* Returns ERR_NOTFOUND without a message for an unknown secret. It is
	 * NULL outside a cluster. */
	int (*ask_cluster)(void *ctx, const char *name, char *buf, size_t cap,
			   struct err *e);
	void *ctx;
};
/* `folder` replaces the directory next to `config_file`, and `data` is the
 * node's data directory. Each may be NULL. */
void secrets_init(struct secrets *s, const char *folder,
		  const char *config_file, const char *data);
struct connector_secrets secrets_port(struct secrets *s);
/* Finds the file that would be read for a secret. The path may be truncated. */
bool secrets_find_file(void *secrets, const char *name, char *path, size_t cap);
/* Calls connector.test, after checking that all secrets in nested options
 * exist, including those that only a later request needs. */
int secrets_test(const struct connector *kind, const struct connector_target *t,
		 char *text, size_t cap, struct err *e);

#endif
