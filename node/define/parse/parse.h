/* The parse stage. It produces a definition file as it was written, with names
 * and file positions but no IDs, and contacts no database. define_read runs
 * these steps:
 *
 *   1. read the YAML tree
 *   2. expand site lists and URLs in it    site_expand.c, url_expand.c
 *   3. fill the structs below from it      keys.c
 *   4. validate combinations of settings   connection.c, sync.c
 *
 * For example, a file has this connection:
 *
 *   shop: {url: 'sqlite:///$site.db', sites: [1, 2]}
 *
 * Step 2 copies it to shop-1 and shop-2, and replaces $site. Only then is each
 * URL complete, and is replaced by a type and a path. Step 3 fills two struct
 * define_connection, and step 4 checks their options against those of the
 * SQLite connector. The derived keys keep the position of the URL, so a problem
 * points at what the operator wrote. After any problem, define_read returns
 * NULL.
 *
 * The expansions come first so that their results are validated like anything
 * else. Later stages only read these structs. A define_text owns all its
 * memory, and belongs to one thread at a time. */
#ifndef NODE_DEFINE_PARSE_PARSE_H
#define NODE_DEFINE_PARSE_PARSE_H

#include "node/config/schema.h"
#include "node/config/yaml_tree.h"
#include "node/define/define.h"
#include "node/script/script.h"
#include "proto/definition.pb-c.h"

struct connector_tree; /* interface/option_tree.h */

/* An item of a list, and an entry of a mapping. */
struct define_name {
	const char *text;
	const struct yaml_node *node;
};

struct define_named {
	const char *name; /* must be first for config_schema_read */
	const char *text;
	const struct yaml_node *key;
};

/* A connection with `sites`, which expands to one connection for each site. */
struct define_list {
	const char *name;
	const char **sites;
	const char **connections; /* of each site: NAME-SITE */
	size_t n;
	bool has_words; /* not all of them are numbers */
};

struct define_connection {
	const char *name;
	const struct yaml_node *key, *type_key;
	const char *type;
	const char *zone; /* NULL: not declared */
	struct config_others options;
	/* Only the key table needs these. Sites are expanded before it is
	 * applied. */
	struct define_name *sites;
	size_t n_sites;
	const struct connector *connector; /* NULL: unknown, reported */
	/* If it has nested options: what the cluster stores for each option, or
	 * NULL. is_stored: the text was complete enough for that. */
	const char **stored;
	bool is_stored;
	struct connector_tree *tree; /* all options, with trees.vet */
};

/* Set on a field, a table or a sync. The most permissive setting applies. */
enum define_lossy { LOSSY_REFUSE, LOSSY_ALLOW };

/* One text for all sides, or one each by connection. */
struct define_per_side {
	const char *all;
	struct config_others sides;
	const struct yaml_node *key; /* NULL: it is not written */
};

/* A field: one column name for all sides, or one each by connection. */
struct define_field {
	const char *column; /* NULL: see sides */
	bool is_all;        /* `all`: the columns that no other field has */
	struct config_others sides;
	const struct yaml_node *node;
	int lossy;             /* enum define_lossy */
	const char *refers_to; /* or NULL */
	struct define_per_side references, by;
};

struct define_condition {
	const char *connection;
	const struct yaml_node *node; /* the text */
	struct where *list;
	size_t n;
	bool is_script; /* an expression of row, and no comparisons */
};

struct define_where {
	int on_leave; /* enum define_leave */
	struct config_others sides;
	const struct yaml_node *key;
	struct define_condition *conditions;
	size_t n_conditions;
};

enum define_leave { LEAVE_DELETE, LEAVE_KEEP };

/* A conflict rule for whole rows or for one field. */
struct define_rule {
	const char *name;            /* of the field; must be first */
	const struct yaml_node *key; /* NULL: it is not written */
	int word;                    /* enum define_word */
	int merge;                   /* enum define_merge */
	const char *last_by, *first_by, *prefer, *script, *authority;
	const struct yaml_node *last_key, *first_key, *prefer_key, *merge_key,
		*script_key, *authority_key;
};

enum define_word { WORD_LAST, WORD_FIRST, WORD_QUEUE };

enum define_merge {
	MERGE_ADD_DELTAS,
	MERGE_UNION,
	MERGE_MIN,
	MERGE_MAX,
	MERGE_LONGEST
};

/* The granularity at which concurrent changes conflict. */
enum define_unit { UNIT_COLUMNS, UNIT_ROWS };

/* `conflicts` of a sync or a table. A table inherits what it does not set. */
struct define_conflicts {
	struct define_rule rule;
	struct define_rule *fields;
	size_t n_fields;
	int merge; /* enum define_unit */
	/*
	 * These are DeleteRule values. For key_vs_update, AS_OTHERS means
	 * `as-delete`.
	 */
	int delete_vs_update, key_vs_update;
	const struct yaml_node *key, *merge_key, *delete_vs_update_key,
		*key_vs_update_key;
};

enum define_deletes { DELETES_FOLLOW, DELETES_KEEP };

enum define_names { NAMES_SAME, NAMES_ALIKE };

struct define_table {
	const char *table; /* on all sides; NULL: see sides */
	struct config_others sides;
	/* The entry is `all`, or has a wildcard. */
	bool is_all, is_pattern;
	/* A pattern has found this table, and the file does not name it. */
	bool is_match;
	/* For one match of a pattern, its name on each connection. */
	const struct define_named *called;
	size_t n_called;
	const struct yaml_node *node;
	struct define_field *fields, *keys;
	size_t n_fields, n_keys;
	const struct yaml_node *fields_key, *keys_key;
	struct define_where where, holds;
	struct define_conflicts conflicts;
	int lossy;
	int deletes; /* enum define_deletes; counts where it is written */
	const struct yaml_node *deletes_key;
	int names;                  /* enum define_names */
	struct define_name *except; /* columns */
	size_t n_except;
	struct define_name *sensitive;
	size_t n_sensitive;
	struct define_named *types; /* of a source without a schema */
	size_t n_types;
};

/* An expression with a name. */
struct define_script {
	const char *name;
	const struct yaml_node *key;
	const char *text;
};

/* A condition that a row must meet before it is written. */
struct define_quality {
	const char *name, *check, *table;
	int on_fail; /* the numbers of Quality.OnFail */
	struct define_name *fields;
	size_t n_fields;
	const struct yaml_node *node, *check_key, *table_key, *fields_key,
		*on_fail_key;
};

struct define_initial {
	int load; /* enum define_load */
	const char *authority;
	const struct yaml_node *authority_key;
	int64_t chunk, workers, rate;
	const struct yaml_node *workers_key, *rate_key;
};

struct define_refill {
	int64_t wait_ms, pause_ms;
	int is_for_all;
};

struct define_reconcile {
	int is_off;
	int64_t every_ms, share_percent;
	int repair; /* the numbers of Reconcile.Repair */
	const char *window;
	const struct yaml_node *every_key, *window_key;
};

struct define_retry {
	const struct yaml_node *key; /* NULL: it is not written */
	int64_t first_ms, max_ms;
};

struct define_webhook {
	const struct yaml_node *key, *url_key, *secret_key;
	const char *plain, *url, *secret; /* plain: the URL, alone */
};

struct define_fallback {
	const struct yaml_node *key;
	int64_t behind_ms, every_ms;
};

struct define_breaker {
	const struct yaml_node *key;
	int64_t open_after, probe_ms, slow_ms;
	struct define_fallback fallback;
	struct define_webhook webhook;
};

struct define_alerts {
	const struct yaml_node *key;
	int64_t lag_warn_ms, lag_crit_ms, dlq_warn, dlq_crit;
	int64_t failing_warn_ms, failing_crit_ms;
	int64_t fire_after_ms, recover_after_ms;
	struct define_webhook webhook;
};

enum define_load { LOAD_MERGE, LOAD_NONE };

enum define_base { BASE_IN_FLIGHT, BASE_KEEP };

enum { DEFINE_BACKLOG_RESYNC, DEFINE_BACKLOG_HOLD };
enum { DEFINE_LARGE_WAIT, DEFINE_LARGE_SPLIT };

struct define_backlog {
	int64_t limit;
	int at_limit, large;
	const struct yaml_node *limit_key, *at_limit_key, *large_key;
};

enum { DEFINE_SCHEMA_MIRROR = SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE + 1 };

struct define_sync {
	const char *name;
	const struct yaml_node *key;
	struct define_name *between, *to;
	size_t n_between, n_to;
	const char *from;
	const struct yaml_node *between_key, *from_key, *to_key, *mode_key;
	int mode;
	int schema; /* the numbers of Sync.Schema, or DEFINE_SCHEMA_MIRROR */
	int schema_drops, schema_code; /* 1: allow */
	const char *schema_from;
	const struct yaml_node *schema_key, *schema_from_key, *schema_drops_key;
	const struct yaml_node *schema_code_key;
	struct define_table *tables;
	size_t n_tables;
	struct define_name *except; /* tables that patterns skip */
	size_t n_except;
	const struct yaml_node *except_key, *missing_tables_key;
	int waits_for_tables;
	int names; /* enum define_names */
	struct define_conflicts conflicts;
	int base; /* enum define_base */
	const struct yaml_node *base_key;
	bool keeps_history;
	int apply_mode; /* 1: replica */
	const struct yaml_node *apply_mode_key;
	bool has_key_index;
	int recovery; /* 1: ask */
	const struct yaml_node *recovery_key;
	struct define_backlog backlog;
	int64_t batch_every_ms;
	const char *batch_window;
	const struct yaml_node *batch_every_key, *batch_window_key;
	int deletes; /* enum define_deletes */
	const struct yaml_node *deletes_key;
	struct define_quality *quality;
	size_t n_quality;
	struct define_named *flags; /* see flags_fields */
	size_t n_flags;
	const struct yaml_node *flags_key;
	struct define_initial initial;
	struct define_refill refill;
	struct define_reconcile reconcile;
	const struct yaml_node *reconcile_key;
	struct define_retry retry;
	struct define_breaker breaker;
	struct define_alerts alerts;
	int lossy;
	/* The connections in `between`, or `from` followed by `to`. */
	struct define_name *members;
	size_t n_members;
	/*
	 * If a diff compares two tables of one connection, this is its name,
	 * and the members are called "from" and "to". Otherwise it is NULL.
	 */
	const char *only_connection;
	bool is_two_way;
};

struct define_text {
	int64_t format;
	struct define_connection *connections;
	size_t n_connections;
	const struct yaml_node *connections_key;
	struct define_list *lists; /* or those of the active definition */
	size_t n_lists;
	struct define_sync *syncs;
	size_t n_syncs;
	struct define_script *scripts;
	size_t n_scripts;
	const struct yaml_node *scripts_key;
	bool is_diff; /* read by define_read_diff */
	struct yaml_tree tree;
	struct config_settings settings; /* brief; its arena holds the rest */
};

enum where_literal { WHERE_NONE, WHERE_NUMBER, WHERE_TEXT, WHERE_BOOL };

struct where {
	const char *column;
	Synod__Definition__Comparison__Op op;
	enum where_literal kind;
	const char *literal;          /* without its quotes */
	size_t column_at, literal_at; /* bytes from the start of the text */
	bool is_or;                   /* it follows an `or` */
	const struct where *more;     /* in: the next literal; or NULL */
};

/* Is `schema` either `evolve` or `mirror`, which includes it? */
static inline bool define_evolves_schema(const struct define_sync *s)
{
	return s->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE ||
	       s->schema == DEFINE_SCHEMA_MIRROR;
}

/* The connection whose schema `schema: mirror` follows. */
static inline const char *define_mirrored_name(const struct define_sync *s)
{
	return s->schema_from ? s->schema_from : s->members[0].text;
}

/* Mode 0 is `live`. */
static inline bool define_is_shadow(const struct define_sync *s)
{
	return s->mode != 0;
}

/* -- deletes.c ------------------------------------------------------------- */
bool define_keeps_deleted(const struct define_sync *s,
			  const struct define_table *t);

/* -- expressions.c --------------------------------------------------------- */
/* Is the key "to_NAME" or "from_NAME", and not itself a connection of the
 * sync? */
bool define_is_mapping(const struct define_sync *s, const char *key);
/* Returns a side's expression for one direction, or NULL. */
const struct yaml_node *define_mapping(const struct define_sync *s,
				       const struct define_field *f,
				       const char *connection, bool is_to);
/* Validates a filter that uses `row`. Returns false for any other filter, which
 * is a list of comparisons. */
bool parse_filter_expression(struct config_problems *problems,
			     const struct yaml_node *node);

/* -- fields.c -------------------------------------------------------------- */
/* Returns the key `value` of a constant field, or NULL for other fields. */
const struct yaml_node *define_constant(const struct define_sync *s,
					const struct define_field *f);
/* An iterator over the constants of a side. Start with a zeroed one. */
struct define_constant {
	size_t next;
	const char *column;
	const struct yaml_node *node, *value; /* of the column; a text */
	bool is_key;                          /* it is listed in `key` */
};
bool define_next_constant(const struct define_sync *s,
			  const struct define_table *t, size_t side,
			  struct define_constant *c);

/* -- lookup.c -------------------------------------------------------------- */
/* Returns NULL if d is NULL or has no such sync. */
const struct define_sync *define_sync_named(const struct define_text *d,
					    const char *name);
bool define_has_connection(const struct define_text *d, const char *name);
bool define_is_member(const struct define_sync *s, const char *connection);
/* Does the sync select tables with a pattern or with `all`? */
bool define_has_pattern(const struct define_sync *s);
/* Returns the key of this name, or NULL. */
const struct yaml_node *define_key(const struct config_others *others,
				   const char *name);
/* Returns the file position of a byte in a scalar. If the scalar has escapes or
 * line breaks, returns its start. */
struct config_place define_place(const struct yaml_node *node, size_t at);
/* Returns the value that is stored for an option, or NULL if it is not set. */
const char *define_given(const struct define_connection *c,
			 const struct connector_option *option);
/* Returns the table's name on a connection, or NULL if the entry gives none. If
 * `node` is not NULL, it receives the name's YAML node. */
const char *define_table_name(const struct define_table *t,
			      const char *connection,
			      const struct yaml_node **node);
/* Are columns that `fields` does not list paired by name? They are if there is
 * no list, or if it contains `all`. */
bool define_takes_unlisted(const struct define_table *t);
/* Does `except` match the column? */
bool define_excludes_column(const struct define_table *t, const char *column);
/* Like define_table_name, for the column of a field. */
const char *define_column(const struct define_field *f, const char *connection,
			  const struct yaml_node **node);

/* -- problems.c ------------------------------------------------------------ */
/* Reports a setting that contradicts another one. */
void define_report_conflict(struct config_problems *problems,
			    const struct yaml_node *at, const char *text,
			    const char *note);

/* -- schema_mode.c --------------------------------------------------------- */
/* May the other sides get tables that this member has? */
bool define_is_schema_origin(const struct define_sync *s, size_t member);
/* Does a pattern match all tables of a schema? */
bool define_takes_schemas(const struct define_sync *s);

/* -- site_list.c ----------------------------------------------------------- */
/* Returns NULL if no site list has this name. */
const struct define_list *define_list_named(const struct define_text *d,
					    const char *name);
/* Returns the list that a connection belongs to, or NULL if it is not a
 * site. */
const struct define_list *define_list_of(const struct define_text *d,
					 const char *connection);

/* -- table_sharing.c ------------------------------------------------------- */
struct use_constant {
	const char *column, *text;
	bool is_key; /* also true while that is unknown */
};
/* One sync's use of a table. */
struct declared_table_use {
	const char *connection, *table, *sync;
	bool is_source, is_target;
	const struct use_constant *constants;
	size_t n_constants;
};
/* Describes a side as the file declares it. The result borrows from the file
 * and the arena. */
struct declared_table_use use_of_text(const struct define_sync *s,
				      const struct define_table *t, size_t side,
				      struct arena *arena);
/* Replaces the constants with those of a resolved side. */
void use_take_constants(struct declared_table_use *u,
			const Synod__Definition__Side *side,
			struct arena *arena);
bool use_may_share(const struct declared_table_use *a,
		   const struct declared_table_use *b);
/* Like use_may_share, but also reports a violation at `place`. `line` is that
 * of the first use, or 0 if it is not known. */
bool use_check(struct config_problems *problems,
	       const struct declared_table_use *first, unsigned line,
	       const struct declared_table_use *second,
	       struct config_place place);

/* -- types.c --------------------------------------------------------------- */
bool define_is_source_schemaless(const struct define_text *d,
				 const struct define_sync *s);
void parse_declared_types(const struct define_table *t, bool has_documents,
			  struct config_problems *problems);
/* Returns the type that a word in `types` names, or 0. */
enum value_type define_type_named(const char *word);
/* If the word says how a document stores a field, returns the type of its
 * values for when no other side has a column for it. Otherwise 0. */
enum value_type define_storage_type(const char *word);

/* -- url_expand.c ---------------------------------------------------------- */
/* Was this key derived from a `url`? Accepts NULL. */
bool define_is_from_url(const struct yaml_node *key);

/* -- where.c --------------------------------------------------------------- */
struct where_text {
	struct where *list; /* in the arena; at most LIMIT_COMPARISONS */
	size_t n;
	bool has_subquery; /* the error is a subquery */
	size_t end;        /* the offset at which parsing stopped */
};
/* Returns 0 or ERR_INVALID. After an error, only `has_subquery` and `end` are
 * valid. */
int where_parse(const char *text, struct arena *arena, struct where_text *out,
		struct err *e);

#endif
