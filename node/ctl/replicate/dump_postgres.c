/* synodctl replicate: turns the statements of pg_dump into steps. */
#include <ctype.h>
#include <string.h>

#include "base/map.h"
#include "connectors/common/schema/array_casts.h"
#include "connectors/common/schema/syntax.h"
#include "node/ctl/replicate/dump.h"
#include "node/ctl/replicate/pg_script.h"
#include "node/ctl/replicate/target_schema.h"

struct dump_reader {
	struct dump *d;
	struct replicate *r;
	const struct ddl_writer *w;
	struct map *tables; /* quoted path -> the selected table that it is or
			       belongs to */
	/* What the script has set for the following statements. */
	const char *tablespace, *access_method, *grantor;
	struct ddl_step previous;
};

/* -- the tables ------------------------------------------------------------ */
static int list_tables(struct dump_reader *p, struct name_list *excluded)
{
	static const char query[] =
		"SELECT n.nspname, c.relname, rn.nspname, r.relname "
		"FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
		"JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid), c.oid) "
		"JOIN pg_namespace rn ON rn.oid = r.relnamespace "
		"WHERE r.relkind IN ('r', 'p') "
		"AND n.nspname !~ '^(pg_|information_schema$)'";
	struct map *selected = map_new();
	struct sql_result all = {0};
	const int rc = dump_query(p->d, &p->d->source, query, &all);

	for (size_t i = 0; i < p->r->tables.n; i++)
		map_put(selected,
			bytes_of_text(writer_path(p->w, p->r->tables.names[i])),
			bytes_of_text(p->r->tables.names[i]));
	for (size_t i = 0; i < all.n; i++) {
		const char **row = all.rows[i];
		const char *path = writer_text(p->w, "{%s.%s}", row[0], row[1]);
		const char *root = writer_text(p->w, "{%s.%s}", row[2], row[3]);
		struct bytes name;

		if (!map_get(selected, bytes_of_text(root), &name)) {
			name_list_add(excluded, path, &p->r->arena);
			continue;
		}
		map_put(p->tables, bytes_of_text(path), name);
	}
	map_free(selected);
	return rc;
}

/* -- the kinds of statements ----------------------------------------------- */
/* The first row whose words begin a statement describes it. The name of its
 * table follows these words, or the word `before_table`. */
static const struct dump_statement_kind {
	const char *words, *before_table;
	enum object_kind kind;
	enum ddl_phase phase;
} statement_kinds[] = {
	{"create table", "", OBJECT_TABLE, PHASE_BEFORE_LOAD},
	{"create unlogged table", "", OBJECT_TABLE, PHASE_BEFORE_LOAD},
	{"alter table", "", OBJECT_OTHER, PHASE_BEFORE_LOAD},
	{"create unique index", "on", OBJECT_INDEX, PHASE_BEFORE_LOAD},
	{"create index", "on", OBJECT_INDEX, PHASE_AFTER_LOAD},
	{"create policy", "on", OBJECT_OTHER, PHASE_BEFORE_LOAD},
	{"create trigger", "on", OBJECT_OTHER, PHASE_AT_CUTOVER},
	{"create constraint trigger", "on", OBJECT_OTHER, PHASE_AT_CUTOVER},
	{"create rule", "to", OBJECT_OTHER, PHASE_AT_CUTOVER},
	{"create event trigger", NULL, OBJECT_OTHER, PHASE_AT_CUTOVER},
	{"create publication", NULL, OBJECT_OTHER, PHASE_AT_CUTOVER},
	{"alter publication", NULL, OBJECT_OTHER, PHASE_AT_CUTOVER},
	{"", NULL, OBJECT_OTHER, PHASE_BEFORE_LOAD},
};

/* Sets the step's table, and returns what follows its name. */
static const char *read_table(struct dump_reader *p,
			      const struct dump_statement_kind *kind,
			      struct ddl_step *step)
{
	const char *at = syntax_skip(step->sql, kind->words);
	struct bytes found;

	if (kind->before_table && kind->before_table[0])
		at = syntax_after(at, kind->before_table);
	if (!kind->before_table || !at)
		return "";
	at = syntax_skip(at, "only") ? syntax_skip(at, "only") : at;
	const struct sql_path path = pg_script_take_path(&at, &p->r->arena);

	if (map_get(p->tables,
		    bytes_of_text(writer_text(p->w, "{%s.%s}", path.schema,
					      path.name)),
		    &found))
		step->table = arena_text(&p->r->arena, found.data, found.len);
	else
		step->table = "";
	/* The index of a partitioned table, which is never large, has parts
	 * that only pg_dump can name. */
	if (kind->kind == OBJECT_INDEX &&
	    !target_schema_is_large(p->r, step->table))
		step->phase = PHASE_BEFORE_LOAD;
	/* The tag of a table's object begins with the name of the table. */
	if (strncmp(step->name, path.name, strlen(path.name)) == 0 &&
	    step->name[strlen(path.name)] == ' ')
		step->name += strlen(path.name) + 1;
	return at;
}

/* False: the statement is omitted. */
static bool read_alter_table(struct dump_reader *p, const char *action,
			     struct ddl_step *step)
{
	if (syntax_skip(action, "replica identity full"))
		return !replicate_has_changed_identity(p->r, step->table);
	/* It would also apply to Synod's role. */
	if (syntax_skip(action, "force row level security"))
		step->phase = PHASE_AT_CUTOVER;
	if (!syntax_skip(action, "add constraint"))
		return true;
	if (syntax_find(action, "not valid"))
		step->phase = PHASE_AFTER_LOAD;
	if (syntax_find(action, "foreign key")) {
		step->kind = OBJECT_FOREIGN_KEY;
		step->added = step->name;
		step->phase = PHASE_AFTER_LOAD;
		step->origin =
			schema_find(schema_span(p->d->x->source, step->table),
				    OBJECT_FOREIGN_KEY, step->name);
	}
	return true;
}

/* Gives a statement about the database the target's name. NULL: it is omitted,
 * since it would lock the applications or Synod out of the target. */
static const char *rename_database(const struct dump_reader *p, const char *sql)
{
	const char *at = syntax_after(sql, "database"), *rest = at;

	if (!at)
		return NULL;
	(void)syntax_take_name(&rest, &p->r->arena);
	if (syntax_skip(rest, "set default_transaction_read_only") ||
	    (syntax_skip(sql, "alter") && !syntax_skip(rest, "set")))
		return NULL;
	return writer_text(
		p->w, "%.*s{%s} %s", (int)(at - sql), sql,
		db_url_get(&p->r->sides[REPLICATE_TARGET].url, "database"),
		rest);
}

/* False: it is not a setting. */
static bool read_setting(struct dump_reader *p, const char *sql)
{
	const char *tablespace = syntax_skip(sql, "set default_tablespace =");

	if (tablespace)
		p->tablespace = syntax_take_name(&tablespace, &p->r->arena);
	else if (syntax_skip(sql, "set default_table_access_method"))
		p->access_method = syntax_skip(sql, "set");
	else if (syntax_skip(sql, "set session authorization"))
		p->grantor = sql;
	else if (syntax_skip(sql, "reset session authorization"))
		p->grantor = NULL;
	return syntax_skip(sql, "set") || syntax_skip(sql, "reset") ||
	       syntax_skip(sql, "select");
}

static const char *as_grantor(const struct dump_reader *p, const char *sql)
{
	if (!sql || !p->grantor)
		return sql;
	return REPLICATE_TEXT(p->r, "%s; %s; RESET SESSION AUTHORIZATION",
			      p->grantor, sql);
}

/* Steps do not run in the script's order, so each carries its settings. A
 * tablespace is used only if the target has it. */
static const char *add_settings(const struct dump_reader *p,
				const struct ddl_step *step)
{
	const char *sql = step->sql;

	if (p->grantor)
		return as_grantor(p, sql);
	if (step->kind == OBJECT_TABLE && p->access_method &&
	    strcmp(p->access_method, "default_table_access_method = heap") != 0)
		sql = writer_text(p->w, "SET LOCAL %s; %s", p->access_method,
				  sql);
	if (!p->tablespace[0])
		return sql;
	return writer_text(
		p->w,
		"SELECT set_config('default_tablespace', spcname, true) "
		"FROM pg_tablespace WHERE spcname = {'%s'}; %s",
		p->tablespace, sql);
}

/* The statement may also be an ALTER DEFAULT PRIVILEGES. */
static const char *undo_grant(const struct dump_reader *p, const char *sql)
{
	const char *grant = syntax_find(sql, "grant");
	const char *to = grant ? syntax_find(grant, "to") : NULL;

	if (!to)
		return NULL;
	const char *what = syntax_skip(grant, "grant");
	const char *role = syntax_skip(to, "to"), *end = role;

	(void)syntax_take_name(&end, &p->r->arena);
	return REPLICATE_TEXT(p->r, "%.*sREVOKE %.*sFROM %.*s CASCADE",
			      (int)(grant - sql), sql, (int)(to - what), what,
			      (int)(end - role), role);
}

/* For what decides who may do what, and for code. The mirror takes care of
 * tables and their indexes and constraints. */
static const char *make_undo(const struct dump_reader *p,
			     const struct pg_statement *statement,
			     const struct ddl_step *step)
{
	static const char *const kinds[] = {"function", "procedure", "view",
					    "materialized view"};
	const char *sql = step->sql, *created = syntax_skip(sql, "create");
	const char *enable = syntax_find(sql, "enable row level security");

	if (strstr(statement->type, "ACL"))
		return undo_grant(p, sql);
	if (enable && syntax_skip(sql, "alter table"))
		return REPLICATE_TEXT(p->r, "%.*sDISABLE ROW LEVEL SECURITY",
				      (int)(enable - sql), sql);
	if (created && syntax_skip(created, "policy") && step->table[0]) {
		const char *at = syntax_after(created, "on");
		const struct sql_path on =
			pg_script_take_path(&at, &p->r->arena);

		return writer_text(p->w,
				   "DROP POLICY IF EXISTS {%s} ON {%s.%s}",
				   step->name, on.schema, on.name);
	}
	for (size_t i = 0; created && i < N_OF(kinds); i++) {
		const char *at = syntax_skip(created, kinds[i]);

		if (!at)
			continue;
		const struct sql_path path =
			pg_script_take_path(&at, &p->r->arena);

		/* The tag of a routine ends with the types of its arguments. */
		return writer_text(p->w, "DROP %s IF EXISTS {%s.%s}%s",
				   kinds[i], path.schema, path.name,
				   statement->tag + strnlen(statement->tag,
							    strlen(path.name)));
	}
	return NULL;
}

static void add_alternatives(const struct dump_reader *p, struct ddl_step *step)
{
	/* Functions that an index or a view calls may rely on a search path. */
	static const char with_schemas[] =
		"SELECT set_config('search_path', string_agg(quote_ident(nspname), ','), true) "
		"FROM pg_namespace WHERE nspname !~ '^pg_'";
	const char *created = syntax_skip(step->sql, "create");

	if (step->kind == OBJECT_INDEX || syntax_skip(step->sql, "refresh") ||
	    syntax_skip(step->sql, "create materialized view"))
		step->fallback = writer_text(p->w, "%s; %s; RESET search_path",
					     with_schemas, step->sql);
	if (created &&
	    (syntax_skip(created, "function") ||
	     syntax_skip(created, "procedure") || syntax_skip(created, "view")))
		step->replacement =
			writer_text(p->w, "CREATE OR REPLACE %s", created);
	if (created && (syntax_skip(created, "trigger") ||
			syntax_skip(created, "constraint trigger"))) {
		const char *at = syntax_after(created, "on");
		const struct sql_path on =
			pg_script_take_path(&at, &p->r->arena);

		step->drop = writer_text(
			p->w, "DROP TRIGGER IF EXISTS {%s} ON {%s.%s}",
			step->name, on.schema, on.name);
	}
	if (step->undo && (syntax_skip(step->sql, "create policy") ||
			   syntax_skip(step->sql, "create materialized view")))
		step->replacement =
			REPLICATE_TEXT(p->r, "%s; %s", step->undo, step->sql);
}

static const char *make_label(const struct dump_reader *p,
			      const struct pg_statement *statement,
			      const struct ddl_step *step)
{
	char *type = arena_strdup(&p->r->arena, statement->type);

	for (char *at = type; *at; at++)
		*at = (char)tolower((unsigned char)*at);
	if (step->origin)
		return schema_label(step->origin, &p->r->arena);
	if (syntax_skip(step->sql, "alter") &&
	    syntax_find(step->sql, "owner to"))
		return REPLICATE_TEXT(p->r, "the owner of %s %s", type,
				      step->name);
	if (strcmp(type, "acl") == 0 || strcmp(type, "comment") == 0)
		return REPLICATE_TEXT(
			p->r, "%s on %s",
			type[0] == 'a' ? "a grant" : "the comment", step->name);
	return REPLICATE_TEXT(
		p->r, "%s %s%s%s", type, step->name,
		step->table[0] && strcmp(type, "table") != 0 ? " of " : "",
		strcmp(type, "table") != 0 ? step->table : "");
}

static bool is_synods(const struct pg_statement *statement)
{
	return (strstr(statement->type, "PUBLICATION") ||
		strcmp(statement->type, "EVENT TRIGGER") == 0) &&
	       strncmp(statement->tag, "synod_", strlen("synod_")) == 0;
}

static bool is_deferred_index(const struct dump_reader *p,
			      const struct pg_statement *statement,
			      const struct ddl_step *step)
{
	const struct schema_model *source = p->d->x->source;

	return (strcmp(statement->type, "INDEX") == 0 ||
		strcmp(statement->type, "CONSTRAINT") == 0) &&
	       target_schema_defers_index(
		       p->r, source,
		       schema_find(schema_span(source, step->table),
				   OBJECT_INDEX, step->name));
}

static void read_statement(struct dump_reader *p,
			   const struct pg_statement *statement,
			   bool is_continued)
{
	const struct dump_statement_kind *kind = statement_kinds;
	struct ddl_step step = {
		.sql = statement->sql, .table = "", .name = statement->tag};

	if (strcmp(statement->type, "DATABASE PROPERTIES") == 0 ||
	    syntax_skip(statement->tag, "database"))
		step.sql = rename_database(p, step.sql);
	if (!step.sql || is_synods(statement) ||
	    strcmp(statement->type, "DATABASE") == 0)
		return;
	step.sql = array_casts_remove(step.sql, &p->r->arena);
	while (!syntax_skip(step.sql, kind->words))
		kind++;
	step.kind = kind->kind;
	step.phase = kind->phase;
	const char *action = read_table(p, kind, &step);

	/* An entry's further statements and its comment wait for its object. */
	if (is_continued || (syntax_skip(step.sql, "comment") &&
			     !syntax_skip(statement->tag, "column"))) {
		step.phase = p->previous.phase;
		step.table = step.table[0] ? step.table : p->previous.table;
	} else {
		p->previous = step;
	}
	if (syntax_skip(step.sql, "alter table") &&
	    !read_alter_table(p, action, &step))
		return;
	if (!is_continued && is_deferred_index(p, statement, &step)) {
		step.phase = PHASE_AFTER_LOAD;
		step.added = step.name;
	}
	if (!is_continued)
		p->previous.phase = step.phase;
	step.object = make_label(p, statement, &step);
	step.undo = as_grantor(p, make_undo(p, statement, &step));
	add_alternatives(p, &step);
	step.sql = add_settings(p, &step);
	ddl_steps_add(&p->d->steps, step, &p->r->arena);
}

/* -- materialized views ---------------------------------------------------- */
/* Adds a refresh for each one that is populated in the source. The steps that
 * create them are in the order of their dependencies. */
static int add_refreshes(struct dump_reader *p)
{
	static const char query[] =
		"SELECT schemaname, matviewname FROM pg_matviews WHERE ispopulated";
	struct ddl_steps *steps = &p->d->steps;
	struct name_list populated = {0};
	struct sql_result all = {0};
	const int rc = dump_query(p->d, &p->d->source, query, &all);

	for (size_t i = 0; i < all.n; i++)
		name_list_add(&populated,
			      writer_text(p->w, "{%s.%s}", all.rows[i][0],
					  all.rows[i][1]),
			      &p->r->arena);
	for (size_t i = 0, n = all.n ? steps->n : 0; i < n; i++) {
		struct ddl_step step = steps->list[i];
		const char *at =
			syntax_after(step.sql, "create materialized view");

		if (!at)
			continue;
		const struct sql_path path =
			pg_script_take_path(&at, &p->r->arena);
		const char *view =
			writer_text(p->w, "{%s.%s}", path.schema, path.name);

		step.phase = PHASE_AFTER_LOAD;
		step.undo = NULL;
		step.object =
			REPLICATE_TEXT(p->r, "the rows of %s", step.object);
		step.sql =
			writer_text(p->w, "REFRESH MATERIALIZED VIEW %s", view);
		add_alternatives(p, &step);
		if (name_list_has(populated, view))
			ddl_steps_add(steps, step, &p->r->arena);
	}
	return rc;
}

int dump_postgres(struct dump *d)
{
	struct dump_reader p = {.d = d,
				.r = d->r,
				.w = &d->r->sides[REPLICATE_SOURCE].writer,
				.tables = map_new(),
				.tablespace = "",
				.previous.table = ""};
	struct name_list excluded = {0};
	struct pg_statement statement = {0};
	const char *script = "", *entry = NULL;
	int rc = list_tables(&p, &excluded);

	rc = rc ? rc : dump_run_pg_dump(d, excluded, &script);
	while (pg_script_next(&script, &statement, &d->r->arena)) {
		if (read_setting(&p, statement.sql))
			continue;
		read_statement(&p, &statement, entry == statement.tag);
		entry = statement.tag;
	}
	map_free(p.tables);
	return rc ? rc : add_refreshes(&p);
}
