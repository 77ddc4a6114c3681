#include "tests/sim/product/reconcile/session.h"

#include <string.h>

#include "proto/definition.pb-c.h"

int session_open(struct session *s, const struct connector_target *t,
		 struct err *e)
{
	s->runner = t->secrets->ctx;
	s->w = s->runner->w;
	s->server = &s->w->scenario->servers[t->connection->id];
	s->boot = s->server->boot;
	return session_check(s, e);
}

int session_check(struct session *s, struct err *e)
{
	struct world *w = s->w;

	if (s->server->down_until_us > w->now_us || s->boot != s->server->boot)
		return err_set(e, ERR_NETWORK, "the server is down");
	if (!w->is_calm && world_chance(w, w->scenario->break_chance))
		return err_set(e, ERR_NETWORK, "the connection broke");
	return 0;
}

/* -- the schema ------------------------------------------------------------ */
bool session_constraint(const struct world *w, uint32_t table_id,
			struct foreign_key *out)
{
	const struct constraints *c = &w->scenario->constraints;

	*out = (struct foreign_key){.child_name = server_table_name(table_id),
				    .name = "link",
				    .n = 1,
				    .columns = {"link"}};
	if (server_is_parent(table_id))
		return c->has_unique;
	out->parent_name = server_table_name(table_id - 1);
	out->parent_columns[0] = "id";
	out->on_delete = c->on_delete;
	return c->has_foreign_key;
}

static void describe_table(const struct world *w, uint32_t table_id,
			   struct arena *arena, struct connector_schema *out)
{
	static const struct connector_column columns[SERVER_FIELDS] = {
		{"id", VALUE_INT64, "bigint", .is_key = true},
		{"uid", VALUE_INT64, "bigint", .is_nullable = false},
		{"link", VALUE_INT64, "bigint", .is_nullable = true}};
	struct foreign_key *key = arena_alloc(arena, sizeof *key);

	*out = (struct connector_schema){
		.table = server_table_name(table_id),
		.columns = arena_copy(arena, columns, sizeof columns),
		.n = SERVER_FIELDS,
		.keys = key,
		.n_keys = session_constraint(w, table_id, key)};
}

static int describe_all(const struct connector_target *t,
			struct connector_look *looks, size_t n,
			struct arena *arena, struct err *e)
{
	struct session s;
	const int rc = session_open(&s, t, e);

	for (size_t i = 0; i < n && rc == 0; i++)
		for (uint32_t id = 1; id <= WORLD_TABLES; id++)
			if (strcmp(looks[i].name, server_table_name(id)) == 0)
				describe_table(s.w, id, arena,
					       &looks[i].schema);
	return rc;
}

/* -- the connector --------------------------------------------------------- */
static const char *const types[] = {"sim-slot", "sim-binlog"};

const char *session_type(const struct server *s)
{
	return types[s->has_binlog];
}

const struct connector *session_connector(const struct world *w,
					  const char *type)
{
	static struct connector kinds[SEARCH__N][2];
	const bool has_binlog = strcmp(type, types[1]) == 0;
	struct connector *k = &kinds[w->scenario->search][has_binlog];

	if (strcmp(type, types[has_binlog]) != 0)
		return NULL;
	if (k->type)
		return k;
	*k = (struct connector){.type = types[has_binlog],
				.describe_all = describe_all,
				.traits = {.has_transactions = true,
					   .stores_checkpoint = true,
					   .tells_inserts = true,
					   .tells_cascades = !has_binlog}};
	source_equip(&k->capture);
	source_gap_equip(&k->capture);
	target_equip(&k->apply);
	reader_equip(&k->read, w->scenario->search);
	return k;
}
