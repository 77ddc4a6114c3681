#include "connectors/postgres/apply_guard.h"

#include <inttypes.h>
#include <stdlib.h>

/* Each foreign key has internal triggers on both of its tables, so this sum
 * changes when one is added, dropped or replaced. */
#define KEY_TRIGGERS                                                      \
	"(select coalesce(sum(oid::int8), 0) from pg_catalog.pg_trigger " \
	"where tgrelid = t.id and tgisinternal)"

/* $1: the tables. $2: those whose deletes are known to cascade. $3: the known
 * KEY_TRIGGERS of $1. The subqueries for the parameters keep the plan generic.
 */
/* clang-format off */
const char pg_guard_sql[] =
	"select 1 / (count(*) = 0)::int from (select id, known, "
		"array(select id union all select relid::oid from "
		"pg_catalog.pg_partition_tree(id) where isleaf) as oids "
		"from (select pg_catalog.unnest((select $1::oid[])) as id, "
		"pg_catalog.unnest((select $3::int8[])) as known) u "
		"offset 0) t "
	"where t.known <> " KEY_TRIGGERS " or " GUARD_HAS_SIDE_EFFECTS(
		"t.oids", "t.id = any((select $2::oid[])::oid[])");

/* This sum changes when one of the table's columns is altered. */
#define COLUMN_WRITERS \
	"(select sum(xmin::text::int8) from pg_catalog.pg_attribute " \
	"where attrelid = t.id and attnum > 0)"

/* This changes when the table is rewritten or gets a column. It is cheaper than
 * that sum, but NULL for a partitioned table. */
#define STORAGE \
	"(select pg_catalog.pg_relation_filenode(t.id)::int8 + " \
	"(relnatts::int8 << 32) from pg_catalog.pg_class where oid = t.id)"

/* $1: the tables. $2: their known STORAGE. $3: their known COLUMN_WRITERS. */
#define REWRITTEN_TABLES \
	"from (select pg_catalog.unnest((select $1::oid[])) as id, " \
		"pg_catalog.unnest((select $2::int8[])) as storage, " \
		"pg_catalog.unnest((select $3::int8[])) as known) t " \
	"where case when " STORAGE " = t.storage " \
		"then false else t.known <> " COLUMN_WRITERS " end"

const char pg_guard_rewrites_sql[] =
	"select 1 / (count(*) = 0)::int " REWRITTEN_TABLES;

static const char known_sql[] =
	"select " KEY_TRIGGERS ", " STORAGE ", "
	COLUMN_WRITERS " from pg_catalog.unnest($1::oid[]) "
	"with ordinality t (id, place) order by place";
/* clang-format on */

static void add_element(struct sql *list, uint64_t element)
{
	sql_add(list, "%s%" PRIu64, list->len ? "," : "{", element);
}

static const char *finish_list(struct sql *list, struct arena *arena)
{
	sql_add(list, "%s}", list->len ? "" : "{");
	return sql_finish(list, arena);
}

const char *pg_guard_list_all(const struct apply_handle *h, struct arena *arena)
{
	struct sql list = {0};

	for (size_t i = 0; i < h->setup.n_tables; i++)
		add_element(&list, h->targets[i].schema.oid);
	return finish_list(&list, arena);
}

static uint64_t read_number(const PGresult *r, size_t row, int column)
{
	return strtoull(PQgetvalue(r, (int)row, column), NULL, 10);
}

int pg_guard_open(struct apply_handle *h, struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_query_with(
		&h->session, known_sql, pg_guard_list_all(h, &h->arena), &r, e);

	for (size_t i = 0; !error && i < h->setup.n_tables; i++) {
		h->targets[i].key_triggers = read_number(r, i, 0);
		h->targets[i].storage = read_number(r, i, 1);
		h->targets[i].column_writers = read_number(r, i, 2);
	}
	PQclear(r);
	return error;
}

static const struct apply_params *
finish_params(struct sql *a, struct sql *b, struct sql *c, struct arena *arena)
{
	const char *texts[] = {finish_list(a, arena), finish_list(b, arena),
			       finish_list(c, arena)};
	const struct apply_params params = {
		.texts = arena_copy(arena, texts, sizeof texts), .n = 3};

	return arena_copy(arena, &params, sizeof params);
}

const struct apply_params *pg_guard_params(struct apply_handle *h,
					   const struct apply_group *g,
					   struct arena *arena)
{
	bool *is_listed = arena_zero(arena, h->setup.n_tables, sizeof(bool));
	struct sql tables = {0}, cascading = {0}, known = {0};

	for (size_t i = 0; i < g->n; i++) {
		struct apply_target *t;

		if ((i && g->rows[i].table == g->rows[i - 1].table) ||
		    pg_apply_target_of(h, &g->rows[i], &t, NULL) ||
		    is_listed[t - h->targets])
			continue;
		is_listed[t - h->targets] = true;
		/* Every row of such a table already keeps its order. */
		if (t->schema.is_watched || t->schema.has_update_action)
			continue;
		add_element(&tables, t->schema.oid);
		add_element(&known, t->key_triggers);
		if (t->schema.has_delete_action)
			add_element(&cascading, t->schema.oid);
	}
	return finish_params(&tables, &cascading, &known, arena);
}

const struct apply_params *pg_guard_rewrites_params(struct apply_handle *h,
						    const struct apply_group *g,
						    struct arena *arena)
{
	struct sql tables = {0}, storage = {0}, known = {0};
	bool *is_listed = NULL;

	for (size_t i = 0; i < g->n; i++) {
		struct apply_target *t;

		if (!g->rows[i].table->is_two_way ||
		    (i && g->rows[i].table == g->rows[i - 1].table) ||
		    pg_apply_target_of(h, &g->rows[i], &t, NULL) ||
		    (is_listed && is_listed[t - h->targets]))
			continue;
		if (!is_listed)
			is_listed = arena_zero(arena, h->setup.n_tables,
					       sizeof(bool));
		is_listed[t - h->targets] = true;
		add_element(&tables, t->schema.oid);
		add_element(&storage, t->storage);
		add_element(&known, t->column_writers);
	}
	return is_listed ? finish_params(&tables, &storage, &known, arena)
			 : NULL;
}

int pg_guard_check_rewrites(struct apply_handle *h, const struct apply_group *g,
			    struct err *e)
{
	const struct apply_params *p =
		pg_guard_rewrites_params(h, g, &h->arena);
	PGresult *r = NULL;

	if (!p)
		return 0;
	const struct session_call call = {
		"select " REWRITTEN_TABLES,
		3,
		{p->texts[0], p->texts[1], p->texts[2]}};
	int error = pg_session_call(&h->session, &call, &r, e);

	if (!error && PQntuples(r))
		error = pg_guard_reconnect(e);
	PQclear(r);
	return error;
}

int pg_guard_reconnect(struct err *e)
{
	return err_set(
		e, ERR_CLOSED,
		"reconnecting because a table has a new trigger or rule, "
		"other foreign keys or altered columns; no action is needed");
}
