#include "connectors/mysql/catalog_cache.h"

#include <ctype.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/map.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"

enum {
	TABLES_MIN = 16,
	TABLES_PER_REQUEST = 250,
	/* A cache that cannot hold all tables of both sides never has a hit. */
	CACHE_BYTES_MAX = 128 << 20,
	ARENA_BYTES = 64 << 10,
	NAME_BYTES = 260,
};

struct my_catalog {
	char database[NAME_BYTES];
	uint64_t scope; /* the server's version, database and grants */
	MYSQL_RES *grants;
	struct map *names;      /* in lowercase */
	struct map *statements; /* by table name; each ends with a NUL */
};

/* A digest of the scope and the statement -> struct my_schema_table, whose
 * parts are in the arena. */
static struct {
	pthread_mutex_t lock;
	struct map *tables;
	struct arena arena;
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uint64_t digest_text(const char *text, uint64_t seed)
{
	return digest64_seed(text, strlen(text), seed);
}

static struct bytes fold_name(const char *name, char out[NAME_BYTES])
{
	size_t len = 0;

	for (; name[len] && len < NAME_BYTES; len++)
		out[len] = (char)tolower((unsigned char)name[len]);
	return (struct bytes){(const uint8_t *)out, len};
}

static bool covers(const struct my_session *s, const char *database)
{
	return s->catalog &&
	       (!database || strcmp(database, s->catalog->database) == 0);
}

/* -- the statements -------------------------------------------------------- */
/* information_schema shows only the columns that the account may use. */
static int read_scope(struct my_session *s, struct err *e)
{
	struct my_catalog *c = s->catalog;
	MYSQL_RES *rows = NULL;
	int error = my_session_text(s, "SELECT DATABASE()", c->database,
				    sizeof c->database, e);

	if (!error)
		error = my_session_query(s, "SHOW GRANTS", &rows, e);
	c->scope = digest_text(c->database, s->flavour.version);
	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
		c->scope = digest_text(row[0] ? row[0] : "", c->scope);
	c->grants = rows;
	return error;
}

static int read_names(struct my_session *s, struct err *e)
{
	char name[NAME_BYTES];
	MYSQL_RES *rows = NULL;
	const int error = my_session_query(s, "SHOW TABLES", &rows, e);

	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
		map_put(s->catalog->names, fold_name(row[0], name),
			bytes_of_text(""));
	mysql_free_result(rows);
	return error;
}

static int take_statement(struct my_session *s, const char *name, struct err *e)
{
	MYSQL_RES *rows = NULL;
	const int error = my_session_store(s, &rows, e);
	MYSQL_ROW row = rows ? mysql_fetch_row(rows) : NULL;

	/* A view has further columns. */
	if (row && mysql_num_fields(rows) == 2 && row[1])
		map_put(s->catalog->statements, bytes_of_text(name),
			(struct bytes){(const uint8_t *)row[1],
				       strlen(row[1]) + 1});
	mysql_free_result(rows);
	return error;
}

/* One request, from names[*at] on. A statement that fails ends it, and the next
 * one begins after that table, whose reader gets the error itself. */
static int read_statements(struct my_session *s, struct name_list names,
			   size_t *at, struct err *e)
{
	const size_t end = names.n - *at < TABLES_PER_REQUEST
				   ? names.n
				   : *at + TABLES_PER_REQUEST;
	struct sql sql = {0};
	struct err why = {0};

	for (size_t i = *at; i < end; i++)
		my_sql_add(&sql, "%sSHOW CREATE TABLE {%s}", sql.len ? ";" : "",
			   names.names[i]);
	int rc = my_session_send(s, sql.text, sql.len, &why);

	sql_free(&sql);
	while (rc >= 0 && *at < end) {
		rc = take_statement(s, names.names[*at], &why);
		if (rc)
			break;
		++*at;
		rc = my_session_next(s, &why);
		if (rc == 0)
			break;
	}
	if (rc < 0 && (s->is_broken || rc == ERR_BUSY))
		return err_copy(e, &why);
	*at += rc < 0;
	return 0;
}

int my_catalog_begin(struct my_session *s, struct name_list tables,
		     struct err *e)
{
	struct name_list names = {0};
	struct arena arena;

	if (tables.n < TABLES_MIN)
		return 0;
	s->catalog = mem_zero(1, sizeof *s->catalog);
	s->catalog->names = map_new();
	s->catalog->statements = map_new();
	int error = read_scope(s, e);

	if (!error)
		error = read_names(s, e);
	arena_init(&arena, ARENA_BYTES);
	/* Asking for a missing table would be an error in the server's log. */
	for (size_t i = 0; i < tables.n; i++) {
		struct sql_path path;

		if (my_sql_parse_path(tables.names[i], &arena, &path) &&
		    covers(s, path.schema) &&
		    my_catalog_may_exist(s, path.schema, path.name))
			name_list_add(&names, path.name, &arena);
	}
	for (size_t at = 0; !error && at < names.n;)
		error = read_statements(s, names, &at, e);
	arena_free(&arena);
	return error;
}

int my_catalog_begin_task(struct my_session *s,
			  const struct connector_table *tables, size_t n,
			  struct err *e)
{
	const char **names = (const char **)mem_zero(n + 1, sizeof *names);

	for (size_t i = 0; i < n; i++)
		names[i] = tables[i].side->table;
	const int error = my_catalog_begin(
		s, (struct name_list){.names = names, .n = n}, e);

	free((void *)names);
	return error;
}

void my_catalog_end(struct my_session *s)
{
	if (!s->catalog)
		return;
	mysql_free_result(s->catalog->grants);
	map_free(s->catalog->names);
	map_free(s->catalog->statements);
	free(s->catalog);
	s->catalog = NULL;
}

const char *my_catalog_statement(const struct my_session *s,
				 const char *database, const char *name)
{
	struct bytes text;

	return covers(s, database) && map_get(s->catalog->statements,
					      bytes_of_text(name), &text)
		       ? (const char *)text.data
		       : NULL;
}

MYSQL_RES *my_catalog_grants(const struct my_session *s)
{
	return s->catalog ? s->catalog->grants : NULL;
}

bool my_catalog_may_exist(const struct my_session *s, const char *database,
			  const char *name)
{
	char folded[NAME_BYTES];
	struct bytes value;

	return !covers(s, database) ||
	       map_get(s->catalog->names, fold_name(name, folded), &value);
}

/* -- the tables ------------------------------------------------------------ */
uint64_t my_catalog_digest(const char *text, uint64_t seed)
{
	static const char option[] = " AUTO_INCREMENT=";
	const char *options = strstr(text, "\n) ENGINE=");
	const char *at = options ? strstr(options, option) : NULL;
	const char *rest = at ? at + strlen(option) : text + strlen(text);
	struct value_buf kept = {0};

	value_buf_put(&kept, text, (size_t)((at ? at : rest) - text));
	rest += strspn(rest, "0123456789");
	value_buf_put(&kept, rest, strlen(rest));
	const uint64_t digest = digest64_seed(kept.data, kept.len, seed);

	value_buf_free(&kept);
	return digest;
}

static bool load_table(uint64_t version, struct arena *arena,
		       struct my_schema_table *out)
{
	struct bytes value;

	pthread_mutex_lock(&cache.lock);
	const bool is_found = cache.tables &&
			      map_get(cache.tables,
				      (struct bytes){(const uint8_t *)&version,
						     sizeof version},
				      &value);

	if (is_found) {
		memcpy(out, value.data, sizeof *out);
		*out = my_schema_copy(out, arena);
	}
	pthread_mutex_unlock(&cache.lock);
	return is_found;
}

static void store_table(uint64_t version, const struct my_schema_table *t)
{
	pthread_mutex_lock(&cache.lock);
	if (cache.arena.used_bytes > CACHE_BYTES_MAX) {
		map_free(cache.tables);
		arena_free(&cache.arena);
		cache.tables = NULL;
	}
	if (!cache.tables) {
		cache.tables = map_new();
		arena_init(&cache.arena, ARENA_BYTES);
	}
	const struct my_schema_table copy = my_schema_copy(t, &cache.arena);

	map_put(cache.tables,
		(struct bytes){(const uint8_t *)&version, sizeof version},
		(struct bytes){(const uint8_t *)&copy, sizeof copy});
	pthread_mutex_unlock(&cache.lock);
}

/* A later ALTER can restore a statement, so a table that was altered while it
 * was read must not be stored under it. */
static int read_uncached(struct my_session *s, const char *name,
			 struct arena *arena, struct my_schema_table *out,
			 struct err *e)
{
	struct value_buf now = {0};
	struct sql_path path;

	(void)my_sql_parse_path(name, arena, &path);
	const uint64_t scope = s->catalog->scope;
	const uint64_t version = my_catalog_digest(
		my_catalog_statement(s, path.schema, path.name), scope);

	(void)map_delete(s->catalog->statements, bytes_of_text(path.name));
	const int error = my_schema_read(s, name, arena, out, e);

	if (!error && my_schema_statement(s, out, &now, NULL) == 0 &&
	    my_catalog_digest((const char *)now.data, scope) == version) {
		store_table(version, out);
		map_put(s->catalog->statements, bytes_of_text(path.name),
			value_buf_view(&now));
	}
	value_buf_free(&now);
	return error;
}

int my_catalog_read(struct my_session *s, const char *name, struct arena *arena,
		    struct my_schema_table *out, struct err *e)
{
	struct sql_path path;
	const char *statement =
		s->catalog && my_sql_parse_path(name, arena, &path)
			? my_catalog_statement(s, path.schema, path.name)
			: NULL;

	if (!statement)
		return my_schema_read(s, name, arena, out, e);
	return load_table(my_catalog_digest(statement, s->catalog->scope),
			  arena, out)
		       ? 0
		       : read_uncached(s, name, arena, out, e);
}
