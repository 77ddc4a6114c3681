#include "connectors/postgres/catalog_cache.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/map.h"
#include "connectors/postgres/catalog_batch.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

enum {
	TABLES_MIN = 16,
	/* A cache that cannot hold all tables of both sides never has a hit. */
	CACHE_BYTES_MAX = 128 << 20,
	OID_BYTES = 16,
};

struct catalog_versions {
	uint64_t scope; /* the server process, database, role and search path */
	struct map *oids;     /* by canonical name */
	struct map *versions; /* by the text of an OID */
	struct catalog_batch *batch;
};

/* A digest of the scope and the call -> struct cached, and then each cell as a
 * byte that is 0 for NULL, and its text. */
static struct {
	pthread_mutex_t lock;
	struct map *results;
	size_t bytes;
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

struct cached {
	uint64_t version;
	int n_rows, n_columns;
};

/* Any DDL or GRANT writes a row of one of these catalogs. Partitioned tables
 * get no version. A sequence counts for the table that it is named after. */
/* clang-format off */
static const char versions_sql[] =
	"with types (h) as ("
		"select sum(hashtext(x::text))::bigint from ("
			"select xmin from pg_enum "
			"union all select xmin from pg_type "
				"where oid >= 16384 and typrelid = 0 and typelem = 0 "
			"union all select xmin from pg_class where relkind = 'c') t (x)), "
	"own (id, h) as ("
		"select id, sum(hashtext(x::text) + more) from ("
			"select oid, xmin, 0::bigint from pg_class where oid >= 16384 "
			"union all select attrelid, xmin, "
				"case when atttypid >= 16384 then coalesce((table types), 0) "
				"else 0 end "
				"from pg_attribute where attrelid >= 16384 and attnum > 0 "
			"union all select adrelid, xmin, 0 from pg_attrdef "
			"union all select indrelid, xmin, 0 from pg_index "
			"union all select conrelid, xmin, 0 from pg_constraint "
			"union all select tgrelid, xmin, 0 from pg_trigger "
			"union all select ev_class, xmin, 0 from pg_rewrite "
			"union all select inhparent, xmin, 0 from pg_inherits "
			"union all select t.oid, s.xmin, 0 from pg_class s "
				"join pg_class t on lower(s.relname) = lower(t.relname) || '_seq' "
				"where s.relkind = 'S' and t.relkind = 'r' "
				"and s.relname !~ '_id_seq$'"
		") r (id, x, more) group by id), "
	"links (id, other) as ("
		"select conrelid, confrelid from pg_constraint where contype = 'f' "
		"union all select confrelid, conrelid from pg_constraint where contype = 'f') "
	"select c.oid, nspname, relname, "
		"v.h + (select sum(hashtext(x)) from ("
			"select xmin::text from pg_namespace where nspname !~ '^pg_' "
			"union all select xmin::text from pg_auth_members "
			"union all select concat(oid, rolsuper, rolinherit) from pg_roles "
			"union all select datdba::text from pg_database "
				"where datname = current_database() "
			"union all select xmin::text from pg_class "
				"where relkind = 'S' and lower(relname) = 'hibernate_sequence') g (x)), "
		"(select concat_ws(' ', pg_postmaster_start_time(), oid, current_user, "
				"current_setting('search_path')) "
			"from pg_database where datname = current_database()) "
	"from (select id, sum(h) from ("
			"table own "
			"union all select links.id, h from links full join own on own.id = other"
		") a group by id) v (id, h) "
	"join pg_class c on c.oid = id "
	"join pg_namespace n on n.oid = relnamespace "
	"where relkind = 'r' and id >= 16384";
/* clang-format on */

static uint64_t digest_text(const char *text, uint64_t seed)
{
	return digest64_seed(text, strlen(text), seed);
}

int pg_catalog_begin(struct session *s, size_t n_tables, struct err *e)
{
	struct arena arena;
	PGresult *r = NULL;
	const int error = n_tables < TABLES_MIN
				  ? 0
				  : pg_session_query(s, versions_sql, &r, e);

	if (error || !r)
		return error;
	arena_init(&arena, 4096);
	s->catalog = mem_alloc(sizeof *s->catalog);
	*s->catalog = (struct catalog_versions){0, map_new(), map_new(),
						pg_batch_new()};
	for (int i = 0; i < PQntuples(r); i++) {
		const char *oid = PQgetvalue(r, i, 0);

		map_put(s->catalog->oids,
			bytes_of_text(pg_sql_path(&arena, PQgetvalue(r, i, 1),
						  PQgetvalue(r, i, 2))),
			(struct bytes){(const uint8_t *)oid, strlen(oid) + 1});
		map_put(s->catalog->versions, bytes_of_text(oid),
			bytes_of_text(PQgetvalue(r, i, 3)));
		s->catalog->scope = digest_text(PQgetvalue(r, i, 4), 0);
	}
	arena_free(&arena);
	PQclear(r);
	return 0;
}

void pg_catalog_end(struct session *s)
{
	if (!s->catalog)
		return;
	pg_batch_free(s->catalog->batch);
	map_free(s->catalog->oids);
	map_free(s->catalog->versions);
	free(s->catalog);
	s->catalog = NULL;
}

uint32_t pg_catalog_find(const struct session *s, const char *path)
{
	struct bytes oid;

	return s->catalog && map_get(s->catalog->oids, bytes_of_text(path),
				     &oid)
		       ? (uint32_t)strtoul((const char *)oid.data, NULL, 10)
		       : 0;
}

void pg_catalog_expect(struct session *s, const char *path)
{
	const uint32_t oid = pg_catalog_find(s, path);

	if (oid)
		pg_batch_add(s->catalog->batch, oid);
}

int pg_catalog_begin_task(struct session *s,
			  const struct connector_table *tables, size_t n,
			  struct err *e)
{
	const int error = pg_catalog_begin(s, n, e);

	for (size_t i = 0; !error && i < n; i++)
		pg_catalog_expect(s, tables[i].side->table);
	return error;
}

static PGresult *decode_result(struct cached head, char *at)
{
	PGresult *r = PQmakeEmptyPGresult(NULL, PGRES_TUPLES_OK);
	PGresAttDesc *columns =
		mem_zero((size_t)head.n_columns, sizeof *columns);

	CHECK(r && PQsetResultAttrs(r, head.n_columns, columns));
	for (int i = 0; i < head.n_rows * head.n_columns; i++) {
		const size_t len = strlen(at + 1);

		CHECK(PQsetvalue(r, i / head.n_columns, i % head.n_columns,
				 at[0] ? at + 1 : NULL, (int)len));
		at += len + 2;
	}
	free(columns);
	return r;
}

/* NULL: there is none of this version. */
static PGresult *load_result(struct bytes key, uint64_t version)
{
	struct value_buf copy = {0};
	struct cached head = {0};
	struct bytes value;

	pthread_mutex_lock(&cache.lock);
	if (cache.results && map_get(cache.results, key, &value)) {
		memcpy(&head, value.data, sizeof head);
		value_buf_put(&copy, value.data, value.len);
	}
	pthread_mutex_unlock(&cache.lock);
	PGresult *r =
		copy.len && head.version == version
			? decode_result(head, (char *)copy.data + sizeof head)
			: NULL;

	value_buf_free(&copy);
	return r;
}

/* The result may be newer than the version. The next start then replaces it. */
static void store_result(struct bytes key, uint64_t version, const PGresult *r)
{
	const struct cached head = {version, PQntuples(r), PQnfields(r)};
	struct value_buf value = {0};

	value_buf_put(&value, &head, sizeof head);
	for (int row = 0; row < head.n_rows; row++)
		for (int i = 0; i < head.n_columns; i++) {
			value_buf_put(&value, PQgetisnull(r, row, i) ? "" : "+",
				      1);
			value_buf_put(&value, PQgetvalue(r, row, i),
				      (size_t)PQgetlength(r, row, i) + 1);
		}
	pthread_mutex_lock(&cache.lock);
	if (cache.bytes > CACHE_BYTES_MAX) {
		map_free(cache.results);
		cache.bytes = 0;
	}
	if (cache.bytes == 0)
		cache.results = map_new();
	cache.bytes += value.len;
	map_put(cache.results, key, (struct bytes){value.data, value.len});
	pthread_mutex_unlock(&cache.lock);
	value_buf_free(&value);
}

int pg_catalog_call(struct session *s, const struct session_call *call,
		    PGresult **out, struct err *e)
{
	struct bytes text;

	if (!s->catalog || !map_get(s->catalog->versions,
				    bytes_of_text(call->params[0]), &text))
		return pg_session_call_cached(s, call, out, e);
	const uint64_t version = digest64(text.data, text.len);
	uint64_t digest = digest_text(call->sql, s->catalog->scope);
	const struct bytes key = {(const uint8_t *)&digest, sizeof digest};

	for (int i = 0; i < call->n; i++)
		digest = digest_text(call->params[i], digest);
	*out = load_result(key, version);
	if (*out)
		return 0;
	const int error = pg_batch_call(s->catalog->batch, s, call, out, e);

	if (!error)
		store_result(key, version, *out);
	return error;
}

int pg_catalog_look(struct session *s, const char *sql, uint32_t oid,
		    PGresult **out, struct err *e)
{
	char text[OID_BYTES];

	(void)snprintf(text, sizeof text, "%u", oid);
	return pg_catalog_call(s, &(struct session_call){sql, 1, {text}}, out,
			       e);
}

int pg_catalog_ask(struct session *s, const char *sql, uint32_t oid,
		   PGresult **out, struct err *e)
{
	char text[OID_BYTES];

	if (!s->catalog)
		return pg_session_look(s, sql, oid, out, e);
	(void)snprintf(text, sizeof text, "%u", oid);
	return pg_batch_call(s->catalog->batch, s,
			     &(struct session_call){sql, 1, {text}}, out, e);
}
