#include "connectors/mysql/alter.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/writer_column.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/types/contract.h"
#include "connectors/mysql/schema.h"
#include "connectors/mysql/sql.h"
#include "connectors/mysql/statement.h"
#include "connectors/mysql/types.h"

/* Rows that are there may have what new ones may not (zero dates); texts hold
 * no escapes, neither those that we write nor those that the server shows. */
static const char settings[] =
	"SET SESSION sql_mode = 'STRICT_TRANS_TABLES,STRICT_ALL_TABLES,"
	"NO_BACKSLASH_ESCAPES,NO_ENGINE_SUBSTITUTION', lock_wait_timeout = 1, "
	"sql_quote_show_create = 1";

struct work {
	struct my_session *session;
	const struct connector_alter *alter;
	struct my_schema_table table;
	const struct my_schema_column *column; /* NULL: it is not there */
	struct arena arena;
};

/* -- what is wanted -------------------------------------------------------- */
/* It stands in the statement as it is. */
static bool is_plain_type(const char *native)
{
	bool is_quoted = false;

	for (const char *p = native; *p; p++) {
		if (*p == '\'')
			is_quoted = !is_quoted;
		else if (*p == '\\')
			return false;
		else if (!is_quoted && !isalnum((unsigned char)*p) &&
			 !strchr(" _(),", *p))
			return false;
	}
	return !is_quoted && native[0];
}

static bool is_plain_literal(const char *text)
{
	size_t len = strlen(text);

	if (text[0] != '\'')
		return len && strspn(text, "-0123456789.eE+") == len;
	for (size_t i = 1; i < len; i++)
		if (text[i] == '\'' && text[++i] != '\'')
			return i == len;
	return false;
}

static int check_texts(const struct connector_alter *a, struct err *e)
{
	bool is_word = a->preset && (strcmp(a->preset, "true") == 0 ||
				     strcmp(a->preset, "false") == 0);

	if (!is_plain_type(a->native))
		return err_set(e, ERR_INVALID,
			       "table %s: Synod cannot give column %.64s the "
			       "type %.64s; make the schema change manually",
			       a->table, a->column, a->native);
	if (a->preset && !is_word && !is_plain_literal(a->preset))
		return err_set(
			e, ERR_INVALID,
			"table %s: the default %.64s of column %.64s is not a "
			"plain literal; make the schema change manually",
			a->table, a->preset, a->column);
	return 0;
}

/* -- what is there --------------------------------------------------------- */
static bool limit_for(const struct native *n, enum value_type type,
		      struct limit *out)
{
	const char *why;

	return contract_carries(n->kind, n->text, type) &&
	       limit_of(n, type, false, out, &why);
}

static enum value_type type_of(const struct native *n)
{
	return my_types_of(n->base, n->text, strcmp(n->base, "json") == 0);
}

/* Another system may have collations of its own: then only their charset is
 * taken, and that they tell all texts apart. */
static const char *settle_collation(struct work *w, const char *native)
{
	static const char of_charset[] = " character set ", by[] = " collate ";
	const char *named = strstr(native, of_charset);
	const char *collation = named ? strstr(named, by) : NULL;

	if (!collation)
		return native;
	const char *charset = named + sizeof of_charset - 1;
	int len = (int)(collation - charset);
	if (my_session_runf(w->session, NULL, "DO CONVERT('a' USING %.*s)%s",
			    len, charset, collation) == 0)
		return native;
	int n_front = (int)(collation - native);
	size_t end = strlen(collation);
	if (end > 4 && strcmp(collation + end - 4, "_bin") == 0)
		return my_sql_print(&w->arena, "%.*s%s%.*s_bin", n_front,
				    native, by, len, charset);
	return my_sql_print(&w->arena, "%.*s", n_front, native);
}

/* The type with a charset: its own, or the one that the column has where that
 * holds as many characters. */
static const char *full_type(struct work *w)
{
	const struct my_schema_column *c = w->column;
	const char *native = w->alter->native;
	struct native wanted = native_parse(NATIVE_MARIADB, native);
	size_t len = strlen(native);
	struct limit ours, theirs;
	struct sql sql = {0};

	if (!my_alter_is_text(native))
		return native;
	const char *named = strstr(native, " character set ");
	if (named && (!c || !c->charset[0]))
		return settle_collation(w, native);
	if (named) {
		struct native now = native_parse(NATIVE_MARIADB, c->native);
		if (!limit_for(&wanted, c->type, &theirs) ||
		    !limit_for(&now, c->type, &ours) ||
		    theirs.charset > ours.charset)
			return settle_collation(w, native);
		len = (size_t)(named - native);
	}
	sql_put(&sql, native, len);
	if (c && c->charset[0])
		sql_add(&sql, " character set %s collate %s", c->charset,
			c->collation);
	else
		sql_add(&sql, " character set utf8mb4");
	return sql_finish(&sql, &w->arena);
}

/* Does the column hold whatever one of this type would? */
static bool column_takes(const struct work *w, const char *native)
{
	struct native wanted = native_parse(NATIVE_MARIADB, native);
	struct native now = native_parse(NATIVE_MARIADB, w->column->native);
	enum value_type type = type_of(&wanted);
	struct limit from, into;
	char why[256];

	return limit_for(&wanted, type, &from) &&
	       limit_for(&now, type, &into) &&
	       limit_compare(&from, &into, why, sizeof why) == LIMIT_FITS;
}

/* -- a new column ---------------------------------------------------------- */
/* The server cannot make the change with this ALGORITHM or LOCK. */
static bool is_unsupported(const struct my_session *s)
{
	enum { NOT_SO = 1845, NOT_SO_BECAUSE = 1846, NO_MORE_INSTANT = 4092 };
	unsigned number = mysql_errno(s->conn);

	return number == NOT_SO || number == NOT_SO_BECAUSE ||
	       number == NO_MORE_INSTANT;
}

/* Writers wait while the table is copied. */
static int check_small(struct work *w, const char *sql, struct err *e)
{
	enum { COPY_ROWS_MAX = 50000 };
	uint64_t n = 0;

	int error = my_session_numberf(
		w->session, &n, e,
		"SELECT COUNT(*) FROM (SELECT 1 FROM {%s.%s} LIMIT %d) t",
		w->table.database, w->table.name, COPY_ROWS_MAX + 1);
	if (error || n <= COPY_ROWS_MAX)
		return error;
	return err_set_about(
		e, w->alter->values == ALTER_WIDEN ? ERR_SCHEMA : ERR_LIMIT,
		w->table.path, w->alter->column,
		"table %s: the schema change would block writes "
		"while more than %d rows are copied; run it in a "
		"maintenance window: %.200s",
		w->table.path, COPY_ROWS_MAX, sql);
}

/* In the gentlest way that the server has. tail: the end of the statement. */
static int run_alter(struct work *w, const char *sql, const char *tail,
		     struct err *e)
{
	static const char *const ways[] = {", ALGORITHM = INSTANT",
					   ONLINE_MYSQL_UNLOCKED, ""};
	struct err why = {0};
	int error = 0;

	for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
		error = ways[i][0] ? 0 : check_small(w, sql, e);
		if (error)
			return error;
		why = (struct err){0};
		error = my_session_run_ddl(
			w->session,
			my_sql_print(&w->arena, "%s%s%s", sql, ways[i], tail),
			&why);
		if (!error || !is_unsupported(w->session))
			break;
	}
	if (error != ERR_PERMISSION)
		return error ? err_set(e, error, "%s", why.text) : 0;
	return err_set(e, ERR_PERMISSION,
		       "the account lacks the ALTER privilege on table %s; "
		       "grant it, or run: " ONLINE_MYSQL
		       "; %.200s" ONLINE_MYSQL_UNLOCKED,
		       w->table.path, sql);
}

static const char *quote_table(struct work *w)
{
	return my_sql_print(&w->arena, "{%s.%s}", w->table.database,
			    w->table.name);
}

static int add_new_column(struct work *w, struct err *e)
{
	const struct ddl_writer writer = {.dialect = NATIVE_MARIADB,
					  .arena = &w->arena};
	struct connector_alter a = *w->alter;

	a.native = full_type(w);
	return run_alter(
		w,
		writer_add_column(&writer, quote_table(w), &a,
				  my_flavour_if_missing(&w->session->flavour)),
		"", e);
}

/* -- a wider one -----------------------------------------------------------
 * Its definition as the server shows it, with another type: so it keeps all
 * else that it has (NOT NULL, a default, a comment, a check). */
static const char *skip_quoted(const char *at)
{
	char quote = *at++;

	while (*at && *at != quote)
		at++;
	return *at ? at + 1 : at;
}

static const char *skip_type(const char *at)
{
	while (*at && !strchr(" (,\n", *at))
		at++;
	if (*at == '(') {
		while (*at && *at != ')')
			at = *at == '\'' ? skip_quoted(at) : at + 1;
		at += *at == ')';
	}
	return at;
}

static bool skip_word(const char **at, const char *word)
{
	size_t len = strlen(word);

	if (strncasecmp(*at, word, len) != 0)
		return false;
	*at += len;
	return true;
}

/* What stands behind the type and its charset; len: up to the comma. */
static const char *rest_of(const char *at, size_t *len)
{
	at = skip_type(at);
	skip_word(&at, " unsigned");
	skip_word(&at, " zerofill");
	if (skip_word(&at, " character set "))
		at += strcspn(at, " ,\n");
	if (skip_word(&at, " collate "))
		at += strcspn(at, " ,\n");
	const char *end = at;
	while (*end && *end != '\n')
		end = strchr("'`\"", *end) ? skip_quoted(end) : end + 1;
	if (end > at && end[-1] == ',')
		end--;
	*len = (size_t)(end - at);
	return at;
}

static int show_create(struct work *w, const char **out, struct err *e)
{
	struct value_buf made_by = {0};

	int error = my_schema_statement(w->session, &w->table, &made_by, e);
	if (!error && made_by.len > 1)
		*out = arena_strdup(&w->arena, (const char *)made_by.data);
	else if (!error)
		error = err_set(e, ERR_SYSTEM,
				"SHOW CREATE TABLE returned nothing for table "
				"%s; check that it still exists",
				w->table.path);
	value_buf_free(&made_by);
	return error;
}

static int modify_column(struct work *w, const char *native, struct err *e)
{
	const struct ddl_writer writer = {.dialect = NATIVE_MARIADB,
					  .arena = &w->arena};
	const char *line =
		my_sql_print(&w->arena, "\n  {%s} ", w->column->name);
	struct connector_alter a = *w->alter;
	const char *create = NULL;
	size_t len = 0;

	const int error = show_create(w, &create, e);
	if (error)
		return error;
	const char *at = strstr(create, line);
	if (!at)
		return err_set(e, ERR_SYSTEM,
			       "SHOW CREATE TABLE does not list column %s of "
			       "table %s; make the schema change manually",
			       w->column->name, w->table.path);
	const char *rest = rest_of(at + strlen(line), &len);
	const char *attributes = w->column->is_nullable ? " NULL" : " NOT NULL";

	/* A default or a check may not suit another kind of type. */
	if (a.values == ALTER_WIDEN)
		attributes = arena_text(&w->arena, rest, len);
	a.column = w->column->name;
	a.native = native;
	return run_alter(
		w,
		writer_modify_column(&writer, quote_table(w), &a, attributes),
		MY_STATEMENT_WIDENS, e);
}

static int widen_column(struct work *w, struct err *e)
{
	const char *native = full_type(w);
	const struct my_schema_column *c = w->column;

	if (w->alter->values == ALTER_WIDEN && column_takes(w, native))
		return 0;
	if (w->alter->is_new || c->is_generated)
		return err_set_about(
			e, ERR_SCHEMA, w->table.path, c->name,
			"table %s: column %s already exists as %s, which "
			"cannot hold %s; change the column's type manually",
			w->table.path, c->name, c->native, native);
	return modify_column(w, native, e);
}

static int alter_column(struct work *w, struct err *e)
{
	const struct connector_alter *a = w->alter;

	int error = my_session_run(w->session, settings, e);
	if (!error)
		error = my_schema_read(w->session, a->table, &w->arena,
				       &w->table, e);
	if (error)
		return error;
	w->column = my_schema_find(&w->table, a->column);
	if (w->column)
		return widen_column(w, e);
	if (!a->is_new)
		return err_set_about(
			e, ERR_SCHEMA, w->table.path, a->column,
			"table %s: column %.64s does not exist; check the "
			"table, then see synodctl schema pending",
			w->table.path, a->column);
	return add_new_column(w, e);
}

int my_alter_statement(struct my_session *s,
		       const struct connector_statement *statement,
		       struct err *e)
{
	struct work w = {
		.session = s,
		.alter = &(struct connector_alter){.values = ALTER_CAST}};
	const char *sql = statement->sql;

	if (statement->mode == STATEMENT_BRIEF)
		return my_session_run_ddl(s, sql, e);
	arena_init(&w.arena, 4096);
	int error = my_schema_read(s, statement->table, &w.arena, &w.table, e);

	s->silent_ms = (int64_t)24 * CONNECTOR_LONG_CALL_MS;
	if (!error && statement->mode == STATEMENT_COPYING)
		error = check_small(&w, sql, e) ? e->code
						: my_session_run_ddl(s, sql, e);
	else if (!error)
		error = run_alter(
			&w, sql,
			strstr(sql, " MODIFY ") ? MY_STATEMENT_WIDENS : "", e);
	s->silent_ms = CONNECTOR_CALL_MS;
	arena_free(&w.arena);
	return error;
}

int my_alter_begin(struct my_session *s, struct err *e)
{
	return my_session_run(s, settings, e);
}

int my_alter(struct my_session *s, const struct connector_alter *a,
	     struct err *e)
{
	struct work w = {.session = s, .alter = a};

	int error = check_texts(a, e);
	if (error)
		return error;
	arena_init(&w.arena, 4096);
	error = alter_column(&w, e);
	arena_free(&w.arena);
	return error;
}
