#include "tests/sim/product/migration/client.h"

#include "base/check.h"
#include "connectors/common/schema/syntax.h"
#include "proto/definition.pb-c.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int client_open(struct client *c, const struct connector_target *t,
		struct err *e)
{
	c->runner = t->secrets->ctx;
	c->site = &c->runner->w->migration->sites[t->connection->id];
	c->boot = c->site->boot;
	return client_check(c, e);
}

int client_check(const struct client *c, struct err *e)
{
	struct world *w = c->site->w;

	if (c->site->down_until_us > w->now_us || c->boot != c->site->boot)
		return err_set(e, ERR_NETWORK, "the server is down");
	if (!w->is_calm && world_chance(w, 0.004))
		return err_set(e, ERR_NETWORK, "the connection broke");
	return 0;
}

int client_check_columns(const struct client *c,
			 const struct connector_table *t, struct err *e)
{
	const struct site_layout *layout =
		c->site->tables[site_table_of(t->table->id)].layout;

	for (size_t i = 0; i < t->table->n_fields; i++)
		if (!t->table->fields[i]->is_retired &&
		    site_find_column(layout, t->side->columns[i]) ==
			    SITE_COLUMNS)
			return connector_column_gone(t->side->table,
						     t->side->columns[i], e);
	return 0;
}

/* -- plans ----------------------------------------------------------------- */
static uint32_t find_table(const char *name)
{
	return strcmp(name, site_table_name(0)) != 0;
}

static int test_connection(const struct connector_target *t, char *text,
			   size_t cap, struct err *e)
{
	snprintf(text, cap, "simulated");
	return client_open(&(struct client){0}, t, e);
}

static int describe_table(const struct connector_target *t, const char *name,
			  struct arena *arena, struct connector_schema *out,
			  struct err *e)
{
	const uint32_t table = find_table(name);
	struct client c;
	const int rc = client_open(&c, t, e);

	if (rc)
		return rc;
	const struct site_layout *layout = c.site->tables[table].layout;

	*out = site_shape(c.site->w, table + 1, layout, layout)->schema;
	out->tells_before = true;
	return 0;
}

static int describe_all(const struct connector_target *t,
			struct connector_look *looks, size_t n,
			struct arena *arena, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < n && rc == 0; i++)
		rc = describe_table(t, looks[i].name, arena, &looks[i].schema,
				    e);
	return rc;
}

static int list_tables(const struct connector_target *t, struct arena *arena,
		       const char **names, size_t max, struct err *e)
{
	struct client c;
	uint32_t n = 0;

	if (client_open(&c, t, e))
		return e->code;
	for (; n < c.site->w->migration->n_listed && n < max; n++)
		names[n] = site_table_name(n);
	return (int)n;
}

static const char *refuse_type(const struct connector_column *column,
			       enum value_type type, const char *native)
{
	return type == VALUE_INT64 ? NULL : "it holds only integers";
}

static int check_tables(const struct connector_target *t,
			const struct connector_table *tables, size_t n,
			struct connector_findings *out, struct err *e)
{
	return client_open(&(struct client){0}, t, e);
}

static int name_type(const struct connector_column *other,
		     enum native_kind kind, char *buf, size_t cap,
		     struct err *e)
{
	snprintf(buf, cap, "%s", other->native);
	return 0;
}

static int add_column(const struct connector_target *t,
		      const struct connector_alter *a, struct err *e)
{
	struct site_column to = {
		.preset =
			a->preset ? (uint32_t)strtoul(a->preset, NULL, 10) : 0};
	struct client c;
	const int rc = client_open(&c, t, e);

	if (rc)
		return rc;
	snprintf(to.name, sizeof to.name, "%s", a->column);
	if (!a->is_new || !schema_evolve(c.site, find_table(a->table), to))
		world_bad(c.site->w, "wrong ALTER: column %s of %s on site %u",
			  a->column, a->table, c.site->id);
	return client_check(&c, e);
}

/* The statement commits by itself, and its answer may be lost. */
static int run_statement(const struct connector_target *t,
			 struct connector_statement *list, size_t n,
			 struct arena *arena, struct err *e)
{
	const char *text = syntax_skip(list->sql, "alter table");
	struct client c;
	const int rc = client_open(&c, t, e);

	if (rc)
		return rc;
	CHECK(n == 1 && text);
	const uint32_t table = find_table(syntax_take_name(&text, arena));
	const struct site_layout *layout = c.site->tables[table].layout;
	const char *new_name = syntax_after(text, "to");

	text = syntax_after(text, "column");
	const uint32_t column =
		site_find_column(layout, syntax_take_name(&text, arena));

	if (column == SITE_COLUMNS || c.site->id == 1) {
		world_bad(c.site->w, "wrong ALTER on site %u: %s", c.site->id,
			  list->sql);
		return 0;
	}
	struct site_column to =
		new_name ? layout->columns[column] : (struct site_column){0};

	if (new_name)
		(void)snprintf(to.name, sizeof to.name, "%s",
			       syntax_take_name(&new_name, arena));
	site_alter(c.site, table, column, to);
	return client_check(&c, e);
}

static int read_objects(const struct connector_target *t,
			const struct schema_query *q, struct schema_model *out,
			struct err *e)
{
	return err_set(e, ERR_INVALID, "a simulated site has only columns");
}

static void equip_target(struct connector *k)
{
	static const struct connector_option options[] = {
		{.name = "host", .doc = "The site.", .is_address = true}, {0}};

	k->options = options;
	k->test = test_connection;
	k->describe = describe_table;
	k->describe_all = describe_all;
	k->refuses = refuse_type;
	k->check = check_tables;
	client_equip_apply(&k->apply);
}

const struct connector *client_connector_at(size_t i)
{
	static struct connector sql = {.type = CLIENT_SQL,
				       .traits = {.has_transactions = true,
						  .stores_checkpoint = true,
						  .tells_inserts = true,
						  .tells_cascades = true}};
	static struct connector broker = {.type = CLIENT_BROKER,
					  .traits = {.has_transactions = true,
						     .stores_checkpoint = true,
						     .takes_what_comes = true,
						     .wants_history = true,
						     .wants_events = true,
						     .wants_versions = true,
						     .keeps_no_rows = true}};
	static struct connector mirror, listing;
	const struct connector *const all[] = {&sql, &broker, &mirror,
					       &listing};

	if (!sql.apply.open) {
		client_equip_capture(&sql.capture);
		equip_target(&sql);
		client_equip_read(&sql.read);
		sql.alter.column_type = name_type;
		sql.alter.column = add_column;
		equip_target(&broker);
		mirror = sql;
		mirror.type = CLIENT_MIRROR;
		mirror.alter.run = run_statement;
		mirror.alter.read = read_objects;
		listing = mirror;
		listing.type = CLIENT_LISTING;
		listing.tables = list_tables;
	}
	return i < sizeof all / sizeof(void *) ? all[i] : NULL;
}
