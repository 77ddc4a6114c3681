#include "define_fake.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { COLUMNS_MAX = 64 };

struct fake_world fake_world;

static bool is_down(const struct connector_target *t)
{
	return fake_world.down &&
	       strcmp(fake_world.down, t->connection->name) == 0;
}

static int fake_test(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	if (is_down(t))
		return err_set(e, ERR_NETWORK, "connection refused");
	snprintf(text, cap, "fake");
	return 0;
}

static bool is_of(const struct fake_column *c, const struct connector_target *t)
{
	return strcmp(c->connection, t->connection->name) == 0;
}

/* "items" is found as "main.items" too: names are made canonical. */
static bool is_table(const struct fake_column *c, const char *name)
{
	const char *dot = strrchr(c->table, '.');

	return strcasecmp(c->table, name) == 0 ||
	       (dot && strcasecmp(dot + 1, name) == 0);
}

static int fake_describe(const struct connector_target *t, const char *name,
			 struct arena *arena, struct connector_schema *out,
			 struct err *e)
{
	struct connector_column *list =
		arena_alloc(arena, COLUMNS_MAX * sizeof(list[0]));

	if (is_down(t))
		return err_set(e, ERR_NETWORK, "connection refused");
	*out = (struct connector_schema){.columns = list};
	out->tells_before = fake_world.teller &&
			    strcmp(fake_world.teller, t->connection->name) == 0;
	for (const struct fake_column *c = fake_world.columns; c->table; c++) {
		if (!is_of(c, t) || !is_table(c, name))
			continue;
		CHECK(out->n < COLUMNS_MAX);
		out->table = c->table;
		out->is_unlogged |= c->is_unlogged;
		list[out->n++] = (struct connector_column){
			.name = c->name,
			.type = c->type,
			.native = c->native,
			.is_key = c->is_key,
			.is_nullable = c->is_nullable,
			.is_generated = c->is_generated,
			.is_counted = c->is_counted,
			.preset = c->preset};
	}
	return out->n > 0 ? 0 : err_set(e, ERR_NOTFOUND, "no table %s", name);
}

static void describe_keys(const struct connector_target *t,
			  struct connector_schema *out, struct arena *arena)
{
	struct foreign_keys keys = {.arena = arena};

	for (const struct fake_key *k = fake_world.keys; k && k->table; k++) {
		if (strcmp(k->connection, t->connection->name) != 0 ||
		    strcmp(k->table, out->table) != 0)
			continue;
		*foreign_keys_add(&keys) =
			(struct foreign_key){.name = k->column,
					     .parent_name = k->parent,
					     .n = 1,
					     .columns = {k->column},
					     .parent_columns = {"id"}};
		if (!k->parent)
			keys.list[keys.n - 1]
				.columns[keys.list[keys.n - 1].n++] = "id";
	}
	out->keys = keys.list;
	out->n_keys = keys.n;
}

static int fake_run(const struct connector_target *t,
		    struct connector_statement *list, size_t n,
		    struct arena *arena, struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};
		if (fake_world.alter_code)
			err_set(&why, fake_world.alter_code, "it may not be");
		else
			fake_world.n_ran++;
		if (connector_ran(&list[i], arena, &why))
			return err_set(e, why.code, "%s", why.text);
	}
	return 0;
}

static int fake_describe_all(const struct connector_target *t,
			     struct connector_look *looks, size_t n,
			     struct arena *arena, struct err *e)
{
	fake_world.n_sessions++;
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};
		fake_describe(t, looks[i].name, arena, &looks[i].schema, &why);
		if (connector_looked(&looks[i], arena, &why))
			return err_set(e, why.code, "%s", why.text);
		if (looks[i].wants_keys && !looks[i].code)
			describe_keys(t, &looks[i].schema, arena);
	}
	return 0;
}

static int fake_tables(const struct connector_target *t, struct arena *arena,
		       const char **names, size_t max, struct err *e)
{
	const char *last = "";
	int n = 0;

	if (is_down(t))
		return err_set(e, ERR_NETWORK, "connection refused");
	for (const struct fake_column *c = fake_world.columns; c->table; c++) {
		if (!is_of(c, t) || strcmp(c->table, last) == 0 ||
		    (size_t)n == max)
			continue;
		last = names[n++] = c->table;
	}
	return n;
}

static const char *fake_refuses(const struct connector_column *column,
				enum value_type type, const char *native)
{
	bool is_same = strcmp(column->native, native) == 0;

	if (is_same)
		return NULL;
	if (fake_world.refused &&
	    strcmp(column->native, fake_world.refused) == 0)
		return "it is narrower";
	if (type == VALUE_NATIVE)
		return "another system's type";
	return column->type == type ? NULL : "another type";
}

static bool is_among(const struct connector_table *tables, size_t n,
		     const char *name)
{
	for (size_t i = 0; i < n; i++)
		if (strcmp(tables[i].side->table, name) == 0)
			return true;
	return false;
}

static int fake_check(const struct connector_target *t,
		      const struct connector_table *tables, size_t n,
		      struct connector_findings *out, struct err *e)
{
	CHECK(n > 0 && tables[0].side && tables[0].table);
	if (fake_world.finding &&
	    strcmp(fake_world.finding, t->connection->name) == 0)
		connector_find(out, fake_world.is_finding_fatal,
			       tables[0].side->table, fake_world.finding_repair,
			       "%s", fake_world.finding_text);
	for (size_t i = 0; i < 3 && fake_world.facts[i].connection; i++) {
		const struct fake_fact *f = &fake_world.facts[i];
		if (strcmp(f->connection, t->connection->name) != 0 ||
		    (f->table && !is_among(tables, n, f->table)))
			continue;
		connector_find(out, f->needs,
			       f->table ? f->table : tables[0].side->table,
			       f->replace, "%s", "");
		out->list[out->n - 1].lacks = f->lacks;
		out->list[out->n - 1].fact = f->fact;
		out->list[out->n - 1].needs_fact = f->needs;
	}
	return 0;
}

/* "geometry" is what nobody else has. */
static int fake_column_type(const struct connector_column *other,
			    enum native_kind kind, char *buf, size_t cap,
			    struct err *e)
{
	if (strcmp(other->native, "geometry") == 0)
		return err_set(e, ERR_INVALID, "no type for geometry");
	snprintf(buf, cap, "%s", other->native);
	return 0;
}

/* The world from then on. */
static struct fake_column altered[COLUMNS_MAX];

static size_t copy_world(void)
{
	size_t n = 0;

	if (fake_world.columns == altered) {
		while (altered[n].table)
			n++;
		return n;
	}
	for (; fake_world.columns[n].table; n++)
		altered[n] = fake_world.columns[n];
	altered[n] = (struct fake_column){0};
	fake_world.columns = altered;
	return n;
}

static struct fake_column *find_altered(const struct connector_target *t,
					const struct connector_alter *a)
{
	for (size_t i = 0; altered[i].table; i++)
		if (is_of(&altered[i], t) &&
		    strcmp(altered[i].table, a->table) == 0 &&
		    strcmp(altered[i].name, a->column) == 0)
			return &altered[i];
	return NULL;
}

/* Texts are the arena's of the one who asks, who goes before the world does. */
static const char *lasting(const char *text)
{
	static char kept[COLUMNS_MAX][64];
	static size_t n;

	if (!text)
		return NULL;
	n = (n + 1) % COLUMNS_MAX;
	snprintf(kept[n], sizeof kept[n], "%s", text);
	return kept[n];
}

static int fake_alter(const struct connector_target *t,
		      const struct connector_alter *a, struct err *e)
{
	size_t n = copy_world();
	struct fake_column *c = find_altered(t, a);

	if (fake_world.alter_code)
		return err_set(e, fake_world.alter_code, "it may not be");
	fake_world.n_altered++;
	if (c) {
		c->native = a->is_new ? c->native : lasting(a->native);
		return 0;
	}
	CHECK(a->is_new && n + 2 < COLUMNS_MAX);
	bool is_number = strncmp(a->native, "INT", 3) == 0;
	altered[n] = (struct fake_column){
		.connection = t->connection->name[0] == 'a' ? "a" : "b",
		.table = lasting(a->table),
		.name = lasting(a->column),
		.native = lasting(a->native),
		.type = is_number ? VALUE_INT64 : VALUE_TEXT,
		.is_nullable = true,
		.preset = lasting(a->preset)};
	if (fake_world.late)
		altered[++n] = *fake_world.late;
	fake_world.late = NULL;
	altered[n + 1] = (struct fake_column){0};
	return 0;
}

/* -- rows ------------------------------------------------------------------ */
struct reader_handle {
	const char *connection;
	const struct connector_table *table;
};

static int fake_reader_open(const struct connector_target *t,
			    const struct connector_table *table,
			    struct reader_handle **out, struct err *e)
{
	*out = mem_zero(1, sizeof **out);
	**out = (struct reader_handle){t->connection->name, table};
	return 0;
}

/* All of its table in the order of the list, whatever is asked for. */
static int fake_reader_next(struct reader_handle *h, size_t max,
			    const struct reader_sink *sink, struct err *e)
{
	for (const struct fake_row *r = fake_world.rows; r && r->table; r++) {
		struct value values[1 + FAKE_TEXTS] = {int_value(r->id)};
		struct value_buf key = {0};
		if (strcmp(r->connection, h->connection) != 0 ||
		    strcmp(r->table, h->table->side->table) != 0)
			continue;
		for (size_t i = 0; i < FAKE_TEXTS && r->texts[i]; i++)
			values[1 + i] =
				(struct value){.state = VALUE_SET,
					       .type = VALUE_TEXT,
					       .bytes = bytes_of(r->texts[i])};
		change_key(&key, values, 1);
		sink->row(
			sink->ctx,
			&(struct reader_row){
				.key = {key.data, key.len},
				.values = values,
				.n_values = (uint32_t)h->table->table->n_fields,
				.is_in = true});
		value_buf_free(&key);
	}
	return 0;
}

static int fake_reader_find(struct reader_handle *h, const struct bytes *keys,
			    size_t n, const struct reader_sink *sink,
			    struct err *e)
{
	return fake_reader_next(h, n, sink, e);
}

static void fake_reader_close(struct reader_handle *h)
{
	free(h);
}

static const char *const tls_words[] = {"disable", "require", NULL};

static const struct connector_option sqlite_list[] = {
	{.name = "path",
	 .doc = "File of the database.",
	 .is_required = true,
	 .is_path = true},
	{.name = "busy_ms",
	 .doc = "Wait.",
	 .preset = "5000",
	 .is_number = true},
	{.name = NULL},
};

static const struct connector_option postgres_list[] = {
	{.name = "host",
	 .doc = "Host.",
	 .preset = "127.0.0.1",
	 .is_address = true},
	{.name = "database",
	 .doc = "Database.",
	 .is_required = true,
	 .is_address = true},
	{.name = "password", .doc = "Password.", .is_secret = true},
	{.name = "tls", .doc = "TLS.", .preset = "require", .words = tls_words},
	{.name = NULL},
};

/* A plan only looks whether these are there. */
static int fake_capture_open(const struct capture_setup *setup,
			     struct capture_handle **out, struct err *e)
{
	return ERR_INVALID;
}

static int fake_leave_gap(struct capture_handle *h, struct bytes position,
			  struct value_buf *out, bool *is_rewound,
			  struct err *e)
{
	return ERR_INVALID;
}

static int fake_apply_open(const struct apply_setup *setup,
			   struct apply_handle **out, uint64_t *applied_index,
			   struct err *e)
{
	return ERR_INVALID;
}

#define FAKE(of, list, ...)                                                   \
	{                                                                     \
		.type = (of), .options = (list),                              \
		.traits = {.has_transactions = true,                          \
			   .stores_checkpoint = true,                         \
			   __VA_ARGS__},                                      \
		.capture = {.open = fake_capture_open,                        \
			    .leave_gap = fake_leave_gap},                     \
		.apply.open = fake_apply_open, .test = fake_test,             \
		.describe = fake_describe, .describe_all = fake_describe_all, \
		.tables = fake_tables, .refuses = fake_refuses,               \
		.check = fake_check,                                          \
		.alter = {.column_type = fake_column_type,                    \
			  .column = fake_alter,                               \
			  .run = fake_run},                                   \
		.read = {                                                     \
			.open = fake_reader_open,                             \
			.next = fake_reader_next,                             \
			.find = fake_reader_find,                             \
			.close = fake_reader_close                            \
		}                                                             \
	}

static const struct connector kinds[] = {
	FAKE("sqlite", sqlite_list, .tells_cascades = true),
	FAKE("postgresql", postgres_list, .tells_inserts = true,
	     .tells_cascades = true),
	FAKE("mariadb", postgres_list, .tells_inserts = true,
	     .tells_generated = true),
};

/* The same, with the types of the real ones. */
static const char *sqlite_refuses(const struct connector_column *column,
				  enum value_type type, const char *native)
{
	return contract_refuses(NATIVE_SQLITE, column, type, native);
}

static const char *postgres_refuses(const struct connector_column *column,
				    enum value_type type, const char *native)
{
	return contract_refuses(NATIVE_POSTGRES, column, type, native);
}

static const char *mariadb_refuses(const struct connector_column *column,
				   enum value_type type, const char *native)
{
	return contract_refuses(NATIVE_MARIADB, column, type, native);
}

static const struct connector *typed(const struct connector *fake)
{
	static struct connector list[sizeof(kinds) / sizeof(kinds[0])];
	struct connector *c = &list[fake - kinds];

	*c = *fake;
	c->kind = native_kind_of(fake->type);
	c->refuses = c->kind == NATIVE_SQLITE    ? sqlite_refuses
		     : c->kind == NATIVE_MARIADB ? mariadb_refuses
						 : postgres_refuses;
	return c;
}

const struct connector *fake_connector(size_t i)
{
	const size_t n = sizeof(kinds) / sizeof(kinds[0]);

	if (i >= n)
		return i == n ? fake_world.kind : NULL;
	return fake_world.has_types ? typed(&kinds[i]) : &kinds[i];
}

static char *print_changes(const struct fake_plan *p)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	for (size_t i = 0; i < p->plan.n_changes; i++) {
		const struct define_change *c = &p->plan.changes[i];
		fprintf(out, "%c %s | %s | %s%s%s\n", c->mark, c->what,
			c->class_name, c->text, c->repair ? " | " : "",
			c->repair ? c->repair : "");
	}
	fclose(out);
	return text;
}

void fake_plan(struct fake_plan *p, const char *text,
	       const Synod__Definition__Definition *current, bool prune)
{
	struct define_env env = {.connector = fake_connector,
				 .cluster = "00",
				 .base_dir = "/data",
				 .current = current,
				 .level = fake_world.level,
				 .prune = prune,
				 .creates = fake_world.creates,
				 .others = fake_world.others};
	size_t len = 0;

	*p = (struct fake_plan){0};
	config_problems_init(&p->problems);
	struct define_text *d =
		define_read_for(current, bytes_of(text), "t.yaml",
				fake_connector, &p->problems);
	if (d)
		p->code = define_plan(d, &env, &p->plan, &p->problems, &p->e);
	if (d && fake_world.makes)
		define_create(&env, &p->plan);
	define_text_free(d);
	FILE *out = open_memstream(&p->shown, &len);
	CHECK(out);
	config_problems_print(&p->problems, out);
	fclose(out);
	p->lines = print_changes(p);
}

void fake_first(struct fake_plan *p, const char *text)
{
	fake_plan(p, text, NULL, false);
}

const Synod__Definition__Definition *fake_next(struct fake_plan *p,
					       const char *text,
					       const struct fake_plan *before,
					       bool prune)
{
	fake_plan(p, text, before ? before->plan.definition : NULL, prune);
	if (p->code || !p->plan.definition)
		fail_msg("%s%s%s", p->e.text, p->shown, p->lines);
	return p->plan.definition;
}

void fake_plan_clear(struct fake_plan *p)
{
	define_plan_clear(&p->plan);
	config_problems_clear(&p->problems);
	free(p->shown);
	free(p->lines);
	*p = (struct fake_plan){0};
}

void assert_shows(const char *text, const char *part)
{
	struct fake_plan p;

	fake_first(&p, text);
	assert_contains(p.shown, part);
	fake_plan_clear(&p);
}

void assert_refused(const char *text, const char *part)
{
	struct fake_plan p;

	fake_first(&p, text);
	assert_contains(p.shown, part);
	assert_null(p.plan.definition);
	fake_plan_clear(&p);
}

struct define_text *fake_read(const char *text)
{
	struct config_problems problems;

	config_problems_init(&problems);
	struct define_text *d = define_read(bytes_of(text), "t.yaml",
					    fake_connector, &problems);
	assert_int_equal(problems.n, 0);
	config_problems_clear(&problems);
	return d;
}
