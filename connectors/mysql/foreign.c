#include "connectors/mysql/foreign.h"

#include <string.h>
#include <strings.h>

#include "connectors/mysql/sql.h"

/* From MySQL 9.6 on the server itself cascades, and not its storage engine. */
bool my_foreign_is_told(const struct my_flavour *f)
{
	return !f->is_mariadb && f->version >= 90600;
}

/* -- the text -------------------------------------------------------------- */
/* A line of SHOW CREATE TABLE:
 *   CONSTRAINT `n` FOREIGN KEY (`a`, `b`) REFERENCES `d`.`p` (`x`, `y`) ON
 *   DELETE CASCADE ON UPDATE SET NULL,
 * A name in backticks may hold anything, a backtick twice. */
static const char *take_quoted_name(const char **at, struct arena *arena)
{
	const char *from = strchr(*at, '`');

	if (!from)
		return NULL;
	char *out = arena_alloc(arena, strlen(from) + 1);
	size_t n = 0;
	for (from++; *from && (*from != '`' || from[1] == '`'); from++) {
		out[n++] = *from;
		from += *from == '`';
	}
	out[n] = '\0';
	*at = *from ? from + 1 : from;
	return out;
}

/* "(`a`, `b`)", wherever it begins. */
static size_t take_list(const char **at, const char **out, struct arena *arena)
{
	size_t n = 0;

	*at += strcspn(*at, "(");
	while (**at && **at != ')') {
		const char *name = take_quoted_name(at, arena);
		if (!name)
			break;
		if (n < ROW_DEPS_COLUMNS)
			out[n++] = name;
		*at += strspn(*at, " ");
	}
	return n;
}

static enum foreign_key_action take_action(const char *line, const char *mark)
{
	const char *at = strstr(line, mark);

	if (!at)
		return FOREIGN_KEY_NO_ACTION;
	at += strlen(mark);
	for (int i = 1; i < FOREIGN_KEY__N; i++) {
		const char *name =
			foreign_key_action_name((enum foreign_key_action)i);
		if (strncasecmp(at, name, strlen(name)) == 0)
			return (enum foreign_key_action)i;
	}
	return FOREIGN_KEY_NO_ACTION;
}

const char *my_foreign_path(const char *home, const char *database,
			    const char *name, struct arena *arena)
{
	return my_sql_path(arena, strcasecmp(database, home) ? database : NULL,
			   name);
}

static const char *replace_key_sql(const struct my_schema_table *t,
				   const struct foreign_key *of,
				   const char *parent, struct arena *arena)
{
	struct sql sql = {0};

	my_sql_add(&sql, "ALTER TABLE {%s.%s} DROP FOREIGN KEY {%s}",
		   t->database, t->name, of->name);
	/* Not in one statement: the name has to be free. */
	my_sql_add(&sql,
		   "; ALTER TABLE {%s.%s} ADD CONSTRAINT {%s} FOREIGN KEY",
		   t->database, t->name, of->name);
	sql_names(&sql, &my_sql_dialect, of->columns, of->n);
	sql_add(&sql, " REFERENCES %s", parent);
	sql_names(&sql, &my_sql_dialect, of->parent_columns, of->n);
	return sql_finish(&sql, arena);
}

static void take_line(const struct my_foreign_spec *p,
		      const struct my_schema_table *t, const char *line,
		      struct foreign_keys *out)
{
	struct arena *arena = out->arena;
	struct foreign_key r = {.child_name = t->path};
	const char *database = t->database, *at = line;

	r.name = take_quoted_name(&at, arena);
	r.n = take_list(&at, r.columns, arena);
	r.parent_name = take_quoted_name(&at, arena);
	if (!r.n || !r.parent_name)
		return;
	if (*at == '.') {
		database = r.parent_name;
		r.parent_name = take_quoted_name(&at, arena);
	}
	if (!r.parent_name || take_list(&at, r.parent_columns, arena) != r.n)
		return;
	r.on_delete = take_action(at, "ON DELETE ");
	r.on_update = take_action(at, "ON UPDATE ");
	r.replace = replace_key_sql(
		t, &r, my_sql_print(arena, "{%s.%s}", database, r.parent_name),
		arena);
	r.parent_name =
		my_foreign_path(p->home, database, r.parent_name, arena);
	r.child = foreign_keys_table(p->tables, p->n, t->path);
	r.parent = foreign_keys_table(p->tables, p->n, r.parent_name);
	if (r.child || !p->tables)
		*foreign_keys_add(out) = r;
}

void my_foreign_parse(const struct my_foreign_spec *p,
		      const struct my_schema_table *t, const char *text,
		      struct foreign_keys *out)
{
	static const char begin[] = "  CONSTRAINT `";

	for (const char *line = text; line; line = strchr(line, '\n')) {
		line += *line == '\n';
		if (strncmp(line, begin, sizeof begin - 1) != 0)
			continue;
		size_t len = strcspn(line, "\n");
		char *one = arena_alloc(out->arena, len + 1);
		memcpy(one, line, len);
		one[len] = '\0';
		if (strstr(one, "` FOREIGN KEY ("))
			take_line(p, t, one, out);
	}
}

int my_foreign_read(const struct my_foreign_spec *p,
		    const struct my_schema_table *t, struct foreign_keys *out,
		    struct err *e)
{
	struct value_buf made_by = {0};
	const size_t n_before = out->n;

	int error = my_schema_statement(p->session, t, &made_by, e);
	if (!error)
		my_foreign_parse(p, t, (const char *)made_by.data, out);
	for (size_t i = n_before; i < out->n; i++)
		out->list[i].is_unlogged =
			!my_foreign_is_told(&p->session->flavour);
	value_buf_free(&made_by);
	return error;
}

/* 0 index, 1 column. Of a part of a text, or of expressions, no other system
 * has one like it. */
int my_foreign_unique(struct my_session *s, const struct my_schema_table *t,
		      const struct connector_table *of,
		      struct foreign_keys *out, struct err *e)
{
	const char *last = "";
	struct foreign_key *k = NULL;
	MYSQL_RES *rows;

	int error = my_session_queryf(
		s, &rows, e,
		"SELECT index_name, column_name FROM "
		"information_schema.statistics WHERE table_schema = {'%s'} AND "
		"table_name = {'%s'} AND non_unique = 0 AND index_name <> "
		"{'%s'} AND index_name NOT IN (SELECT index_name FROM "
		"information_schema.statistics WHERE table_schema = {'%s'} AND "
		"table_name = {'%s'} AND (sub_part IS NOT NULL OR column_name "
		"IS NULL)) ORDER BY index_name, seq_in_index",
		t->database, t->name, t->key ? t->key->name : "PRIMARY",
		t->database, t->name);
	if (error)
		return error;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));) {
		if (!k || strcmp(row[0], last) != 0)
			k = foreign_keys_add(out);
		k->child = of;
		last = row[0];
		if (k->n < ROW_DEPS_COLUMNS)
			k->columns[k->n++] = arena_strdup(out->arena, row[1]);
	}
	mysql_free_result(rows);
	return 0;
}

static bool has_only_whole_columns(const struct unique *u)
{
	for (size_t i = 0; i < u->n; i++)
		if (!u->columns[i][0])
			return false;
	return !u->has_prefix;
}

/* Lists the same as my_foreign_unique, as of when the table was read. */
static void add_known_uniques(const struct my_schema_table *t,
			      struct foreign_keys *out)
{
	for (size_t i = 0; i < t->n_uniques; i++) {
		const struct unique *u = &t->uniques[i];

		if ((t->key ? u == t->key : u->is_primary) ||
		    !has_only_whole_columns(u))
			continue;
		struct foreign_key *k = foreign_keys_add(out);

		for (; k->n < u->n && k->n < ROW_DEPS_COLUMNS; k->n++)
			k->columns[k->n] = u->columns[k->n];
	}
}

int my_foreign_describe(struct my_session *s, const struct my_schema_table *t,
			struct arena *arena, struct connector_schema *out,
			struct err *e)
{
	const struct my_foreign_spec spec = {.session = s, .home = t->database};
	struct foreign_keys found = {.arena = arena};

	int error = my_foreign_read(&spec, t, &found, e);
	if (!error)
		add_known_uniques(t, &found);
	out->keys = found.list;
	out->n_keys = found.n;
	return error;
}

/* No table gets an alias itself. If MariaDB first opens a table under one, the
 * application's next rename of a column with a CHECK fails. */
bool my_foreign_add_violation(const struct my_schema_table *t,
			      const struct foreign_key *r, struct arena *arena,
			      struct sql *sql)
{
	struct sql_path parent;

	if (!sql_parse_path(r->parent_name, '`', arena, &parent))
		return false;
	for (size_t i = 0; i < r->n; i++)
		my_sql_add(sql, " {%s.%s}.{%s} IS NOT NULL AND", t->database,
			   t->name, r->columns[i]);
	my_sql_add(
		sql,
		" NOT EXISTS (SELECT 1 FROM (SELECT * FROM {%s.%s}) _synod_parent",
		parent.schema ? parent.schema : t->database, parent.name);
	for (size_t i = 0; i < r->n; i++)
		my_sql_add(sql, " %s _synod_parent.{%s} = {%s.%s}.{%s}",
			   i ? "AND" : "WHERE", r->parent_columns[i],
			   t->database, t->name, r->columns[i]);
	sql_add(sql, ")");
	return true;
}

/* It gives up after two seconds, so that a plan does not read a large table. */
static bool has_orphan(struct my_session *s, const struct my_schema_table *t,
		       const struct foreign_key *r, struct arena *arena)
{
	struct sql sql = {0};
	uint64_t found = 0;

	my_sql_add(
		&sql,
		"/*M! SET STATEMENT max_statement_time = 2 FOR */ SELECT /*+ "
		"MAX_EXECUTION_TIME(2000) */ 1 FROM {%s.%s} WHERE",
		t->database, t->name);
	if (my_foreign_add_violation(t, r, arena, &sql)) {
		sql_add(&sql, " LIMIT 1");
		if (my_session_number(s, sql.text, &found, NULL))
			found = 0;
	}
	sql_free(&sql);
	return found;
}

void my_foreign_verify(struct my_session *s, const struct my_schema_table *t,
		       struct arena *arena, struct connector_schema *of)
{
	struct foreign_key *keys =
		arena_alloc(arena, (of->n_keys + 1) * sizeof *keys);

	for (size_t i = 0; i < of->n_keys; i++) {
		keys[i] = of->keys[i];
		keys[i].is_violated = keys[i].parent_name &&
				      has_orphan(s, t, &keys[i], arena);
	}
	of->keys = keys;
}

/* An account that may only read and write rows sees that a key is there, and
 * not what it does: then it may do anything. */
int my_foreign_referrers(struct my_session *s, const char *home,
			 const struct apply_referrers *to, struct err *e)
{
	struct arena arena;
	MYSQL_RES *rows;
	int error = my_session_query(
		s,
		"SELECT k.table_schema, k.table_name, "
		"k.referenced_table_schema, k.referenced_table_name, "
		"COALESCE(r.delete_rule, '') NOT IN ('NO ACTION', 'RESTRICT') "
		"FROM information_schema.key_column_usage k LEFT JOIN "
		"information_schema.referential_constraints r ON "
		"r.constraint_schema = k.constraint_schema AND r.table_name = "
		"k.table_name AND r.constraint_name = k.constraint_name WHERE "
		"k.referenced_table_name IS NOT NULL",
		&rows, e);

	if (error)
		return error;
	arena_init(&arena, 4096);
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));)
		to->take(to->ctx, my_foreign_path(home, row[0], row[1], &arena),
			 my_foreign_path(home, row[2], row[3], &arena),
			 row[4][0] == '1');
	arena_free(&arena);
	mysql_free_result(rows);
	return 0;
}
