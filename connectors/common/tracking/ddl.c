#include "connectors/common/tracking/ddl.h"

#include <string.h>
#include <strings.h>

#include "base/shell.h"
#include "connectors/common/schema/writer_column.h"
#include "connectors/common/session/option.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/tracking/layout.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

/* PostgreSQL would cut a longer name, and MariaDB rejects one above 64. */
enum { TABLE_NAME_MAX = 63 };

enum { LOOK_TABLE, LOOK_HISTORY, LOOK_FORMER, LOOK__N };

/* The planning of one table. */
struct table_ddl {
	struct tracking_ddl *d;
	struct ddl_writer w;
	const struct connector_table *table; /* NULL for the clock */
	const char *name;                    /* of the table that is altered */
	struct err *e;
};

static struct tracking_step *add_step(const struct table_ddl *t,
				      const char *what, const char *sql)
{
	struct tracking_ddl *d = t->d;

	/* The list doubles whenever its length is a power of two. */
	if (!(d->n & (d->n - 1)))
		d->steps = arena_widen(d->arena, d->steps, d->n, d->n + 1,
				       sizeof *d->steps);
	d->steps[d->n] = (struct tracking_step){
		.table = t->table ? t->table->side->table : NULL,
		.what = what,
		.sql = sql};
	return &d->steps[d->n++];
}

static const struct connector_column *
find_column(const struct connector_schema *s, const char *name)
{
	for (size_t i = 0; i < s->n; i++)
		if (strcmp(s->columns[i].name, name) == 0)
			return &s->columns[i];
	return NULL;
}

/* Returns the column with the type that declares it in the target, or NULL. */
static struct connector_column *declare(const struct table_ddl *t,
					struct connector_column column,
					enum native_kind from)
{
	const struct connector_schema one = {.columns = &column, .n = 1};

	column.is_generated = false;
	column.preset = NULL;
	column.is_nullable = !column.is_key;
	struct connector_schema *out =
		create_schema(t->d->k, from, &one, t->d->arena, t->e);

	return out ? out->columns : NULL;
}

static struct connector_column *declare_own(const struct table_ddl *t,
					    const char *name,
					    enum value_type type, bool is_key)
{
	static const char *const natives[VALUE__N] = {
		[VALUE_BOOL] = "boolean",
		[VALUE_INT64] = "bigint",
		[VALUE_TEXT] = "text",
		[VALUE_TIMESTAMP] = "timestamp with time zone"};

	return declare(t,
		       (struct connector_column){.name = name,
						 .type = type,
						 .native = natives[type],
						 .is_key = is_key},
		       NATIVE_POSTGRES);
}

static void add_column(const struct table_ddl *t,
		       const struct connector_column *c, const char *preset)
{
	const struct connector_alter a = {.table = t->name,
					  .column = c->name,
					  .native = c->native,
					  .preset = preset,
					  .is_new = true};

	add_step(t,
		 schema_text(t->w.arena, "add column %s to %s", c->name,
			     t->name),
		 writer_add_column(&t->w, writer_path(&t->w, t->name), &a, ""))
		->column = a;
}

static void rename_column(const struct table_ddl *t, const char *from,
			  const char *to)
{
	add_step(t,
		 schema_text(t->w.arena, "rename column %s of %s to %s", from,
			     t->name, to),
		 writer_text(&t->w,
			     "ALTER TABLE %s RENAME COLUMN {%s} TO {%s};",
			     writer_path(&t->w, t->name), from, to));
}

static void create(const struct table_ddl *t, struct connector_schema *schema)
{
	const struct option_source options = {t->d->target, t->d->k->options};

	schema->table = t->name;
	struct tracking_step *step =
		add_step(t, schema_text(t->w.arena, "create table %s", t->name),
			 create_table(t->d->k, schema, t->w.arena));

	/* In MariaDB and MySQL, a grant usually covers the whole database. */
	if (t->w.dialect == NATIVE_POSTGRES)
		step->grant = writer_text(
			&t->w,
			"GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO {%s};",
			writer_path(&t->w, t->name),
			option_find(&options, "user"));
}

/* -- the added columns ----------------------------------------------------- */
static int plan_added_columns(const struct table_ddl *t,
			      const struct tracking_options *o,
			      const struct connector_schema *there)
{
	const char *no = t->w.dialect == NATIVE_POSTGRES ? "false" : "0";

	for (enum tracking_column i = 0; i < TRACKING__N; i++) {
		if (!o->columns[i])
			continue;
		const enum value_type type = layout_column_type(i);
		const struct connector_column *c =
			find_column(there, o->columns[i]);
		const char *why = c ? t->d->k->refuses(c, type, "") : NULL;

		if (why)
			add_step(
				t,
				schema_text(
					t->w.arena,
					"column %s cannot store values of type %s: %s; "
					"change its type, or choose another name in the connection's options",
					c->name, value_type_name(type), why),
				NULL)
				->is_obstacle = true;
		if (c)
			continue;
		c = declare_own(t, o->columns[i], type, false);
		if (!c)
			return t->e->code;
		add_column(t, c, i == TRACKING_DELETED ? no : NULL);
	}
	return 0;
}

/* -- history tables -------------------------------------------------------- */
static int create_history(const struct table_ddl *t,
			  const struct connector_schema *of)
{
	const Synod__Definition__Table *table = t->table->table;
	struct connector_schema s = {
		.columns = arena_zero(t->w.arena,
				      table->n_fields + LAYOUT_PERIOD_FIELDS,
				      sizeof *s.columns)};

	for (size_t i = 0; i < table->n_fields; i++) {
		const struct connector_column *c =
			find_column(of, t->table->side->columns[i]);

		if (!c)
			continue;
		struct connector_column like = *c;

		like.is_key = table->fields[i]->is_key;
		c = declare(t, like, t->w.dialect);
		if (!c)
			return t->e->code;
		s.columns[s.n++] = *c;
	}
	const struct connector_column *from =
		declare_own(t, TRACKING_VALID_FROM, VALUE_TIMESTAMP, false);
	const struct connector_column *to =
		declare_own(t, TRACKING_VALID_TO, VALUE_TIMESTAMP, true);

	if (!from || !to)
		return t->e->code;
	s.columns[s.n++] = *from;
	s.columns[s.n++] = *to;
	create(t, &s);
	return 0;
}

/* Returns an earlier name of the field that the history table still has. */
static const char *find_former(const struct table_ddl *t, size_t field,
			       const struct connector_schema *history)
{
	const Synod__Definition__Side *side = t->table->side;
	const Synod__Definition__Column *record = lookup_altered(side, field);
	const size_t n = record ? record->n_formers : 0;

	for (size_t i = n + 1; i-- > 0;) {
		const char *name =
			i == n ? t->table->table->fields[field]->former
			       : record->formers[i];

		if (find_column(history, name) && !lookup_is_synced(side, name))
			return name;
	}
	return NULL;
}

static bool holds_all(const struct table_ddl *t,
		      const struct connector_column *into,
		      const struct connector_column *from)
{
	const struct contract_pair pair = {.from = {t->w.dialect, from},
					   .into = {t->w.dialect, into},
					   .type = from->type,
					   .native = from->native};
	struct contract_answer answer;

	if (strcmp(into->native, from->native) == 0)
		return true;
	contract_judge(&pair, &answer);
	return answer.verdict == CONTRACT_LOSSLESS && into->type == from->type;
}

/* A conversion could change or reject old versions. A column is therefore only
 * widened, and otherwise keeps its values under another name. */
static void follow_type(const struct table_ddl *t,
			const struct connector_column *wanted,
			const struct connector_column *declared,
			const struct connector_column *has,
			const struct connector_schema *history)
{
	if (holds_all(t, has, wanted))
		return;
	if (has->is_key ||
	    (t->w.dialect != NATIVE_SQLITE && holds_all(t, wanted, has))) {
		add_step(t,
			 schema_text(t->w.arena, "widen column %s of %s",
				     wanted->name, t->name),
			 NULL)
			->column =
			(struct connector_alter){.table = t->name,
						 .column = wanted->name,
						 .native = declared->native};
		return;
	}
	const char *spare = schema_text(t->w.arena, "%s_old", wanted->name);

	for (unsigned i = 2; find_column(history, spare); i++)
		spare = schema_text(t->w.arena, "%s_old%u", wanted->name, i);
	rename_column(t, wanted->name, spare);
	add_column(t, declared, NULL);
}

static int follow_columns(const struct table_ddl *t,
			  const struct connector_schema *of,
			  const struct connector_schema *history)
{
	const Synod__Definition__Side *side = t->table->side;

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		const struct connector_column *wanted =
			find_column(of, side->columns[i]);

		if (!wanted)
			continue;
		const struct connector_column *has =
			find_column(history, wanted->name);
		const struct connector_column *declared =
			declare(t, *wanted, t->w.dialect);
		const char *former = has ? NULL : find_former(t, i, history);

		if (!declared)
			return t->e->code;
		if (former) {
			rename_column(t, former, wanted->name);
			has = find_column(history, former);
		}
		if (has)
			follow_type(t, wanted, declared, has, history);
		else
			add_column(t, declared, NULL);
	}
	for (size_t i = 0; i < side->n_cleared; i++)
		if (find_column(history, side->cleared[i]) &&
		    !lookup_is_synced(side, side->cleared[i]))
			add_step(
				t,
				schema_text(t->w.arena,
					    "drop the excluded column %s of %s",
					    side->cleared[i], t->name),
				create_dropping(t->d->k, t->name,
						side->cleared[i], t->w.arena));
	return 0;
}

static bool has_same_key(const struct table_ddl *t,
			 const struct connector_schema *history)
{
	const size_t n_keys = layout_count_keys(t->table->table);
	size_t n = 0;

	for (size_t i = 0; i < history->n; i++)
		n += history->columns[i].is_key;
	for (size_t i = 0; i < n_keys; i++) {
		const struct connector_column *c =
			find_column(history, t->table->side->columns[i]);
		const char *former = c ? NULL : find_former(t, i, history);

		if (former)
			c = find_column(history, former);
		if (!c || !c->is_key)
			return false;
	}
	return n == n_keys + 1;
}

/* Returns why the table of that name cannot be the history table, or NULL. */
static const char *find_obstacle(const struct table_ddl *t,
				 const struct connector_look *look)
{
	const struct sql_path path =
		writer_split(t->w.dialect, t->name, t->w.arena);

	if (t->w.dialect != NATIVE_SQLITE && strlen(path.name) > TABLE_NAME_MAX)
		return "would have too long a name; "
		       "set a shorter history_suffix, or omit the table from history_tables";
	if (look->code)
		return look->code == ERR_NOTFOUND
			       ? NULL
			       : schema_text(t->w.arena, "cannot be read: %s",
					     look->why);
	if (!find_column(&look->schema, TRACKING_VALID_TO) ||
	    !find_column(&look->schema, TRACKING_VALID_FROM))
		return "would replace another table of that name; "
		       "set another history_suffix";
	return has_same_key(t, &look->schema)
		       ? NULL
		       : "has another primary key than the table; "
			 "rename it, and Synod starts a new one";
}

static int plan_history(const struct table_ddl *t,
			const struct connector_look looks[LOOK__N])
{
	const struct connector_look *history = &looks[LOOK_HISTORY];
	const struct connector_look *former = &looks[LOOK_FORMER];

	if (history->code == ERR_NOTFOUND && former->name && !former->code &&
	    !find_obstacle(t, former)) {
		history = former;
		add_step(t,
			 schema_text(t->w.arena, "rename table %s to %s",
				     former->name, t->name),
			 writer_rename_table(&t->w, former->name, t->name));
	}
	const char *why = find_obstacle(t, history);

	if (why) {
		add_step(t,
			 schema_text(t->w.arena, "its history table %s %s",
				     t->name, why),
			 NULL)
			->is_obstacle = true;
		return 0;
	}
	return history->code ? create_history(t, &looks[LOOK_TABLE].schema)
			     : follow_columns(t, &looks[LOOK_TABLE].schema,
					      &history->schema);
}

static int create_clock(struct table_ddl *t,
			const struct connector_table *clock)
{
	struct connector_column columns[CLOCK__N];
	struct connector_schema s = {.columns = columns, .n = CLOCK__N};

	for (size_t i = 0; i < CLOCK__N; i++) {
		const Synod__Definition__Field *f = clock->table->fields[i];
		const struct connector_column *c = declare_own(
			t, f->name, (enum value_type)f->type, f->is_key);

		if (!c)
			return t->e->code;
		columns[i] = *c;
	}
	t->table = NULL;
	t->name = clock->side->table;
	const char *home = create_home(t->d->k, t->name, t->w.arena);

	if (home)
		add_step(t, "create the schema of " TRACKING_CLOCK, home);
	create(t, &s);
	return 0;
}

/* -- all tables ------------------------------------------------------------ */
/* Describes the looks that have a name, in one session. */
static int describe_named(const struct tracking_ddl *d,
			  struct connector_look *looks, size_t n, struct err *e)
{
	struct connector_look *named = arena_zero(d->arena, n, sizeof *named);
	size_t n_named = 0;

	for (size_t i = 0; i < n; i++)
		if (looks[i].name)
			named[n_named++] = looks[i];
	const int rc =
		d->k->describe_all(d->target, named, n_named, d->arena, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		if (looks[i].name)
			looks[i] = *named++;
	return rc;
}

/* Names the tables to describe. Returns true if there is a history table. */
static bool name_looks(const struct tracking_ddl *d,
		       const struct tracking_options *o,
		       const struct connector_table *t,
		       struct connector_look looks[LOOK__N])
{
	if (keyless_is(t->table))
		return false;
	looks[LOOK_TABLE].name = t->side->table;
	if (layout_is_outdated(t) ||
	    !tracking_has_history(o, t->table, t->side))
		return false;
	const struct connector_table history =
		layout_history(d->k, o, t, d->arena);

	looks[LOOK_HISTORY].name = history.side->table;
	if (history.side->former[0])
		looks[LOOK_FORMER].name = history.side->former;
	return true;
}

/* The list has a table's earlier definitions too, until they are drained. */
static bool is_defined_later(const struct connector_table *tables, size_t n,
			     size_t at)
{
	for (size_t i = at + 1; i < n; i++)
		if (strcmp(tables[i].side->table, tables[at].side->table) == 0)
			return true;
	return false;
}

int tracking_ddl_plan(struct tracking_ddl *d,
		      const struct connector_table *tables, size_t n,
		      struct err *e)
{
	if (d->k->kind == NATIVE_NONE)
		return 0;
	const struct tracking_options o =
		tracking_options_of(d->k, d->target->connection);
	const struct connector_table clock =
		layout_clock(d->k, d->target, NULL, d->arena);
	struct connector_look *looks =
		arena_zero(d->arena, n * LOOK__N + 1, sizeof *looks);
	struct connector_look *clock_look = &looks[n * LOOK__N];
	struct table_ddl t = {.d = d,
			      .w = {.dialect = d->k->kind, .arena = d->arena},
			      .e = e};

	for (size_t i = 0; i < n; i++)
		if (!is_defined_later(tables, n, i) &&
		    name_looks(d, &o, &tables[i], &looks[i * LOOK__N]))
			clock_look->name = clock.side->table;
	int rc = describe_named(d, looks, n * LOOK__N + 1, e);

	for (size_t i = 0; rc == 0 && i < n; i++) {
		const struct connector_look *own = &looks[i * LOOK__N];

		/* The wrapped connector reports a table that is missing. */
		if (!own[LOOK_TABLE].name || own[LOOK_TABLE].code)
			continue;
		t.table = &tables[i];
		t.name = own[LOOK_TABLE].name;
		rc = plan_added_columns(&t, &o, &own[LOOK_TABLE].schema);
		t.name = own[LOOK_HISTORY].name;
		if (rc == 0 && t.name)
			rc = plan_history(&t, own);
	}
	if (rc == 0 && clock_look->code == ERR_NOTFOUND)
		rc = create_clock(&t, &clock);
	return rc;
}

static int run_step(const struct tracking_ddl *d, const struct tracking_step *s,
		    struct err *e)
{
	struct connector_statement statement = {.sql = s->sql};

	if (s->is_obstacle)
		return err_set(e, ERR_SCHEMA, "%s", s->what);
	struct err why = {0};
	int rc = s->column.column
			 ? d->k->alter.column(d->target, &s->column, &why)
			 : d->k->alter.run(d->target, &statement, 1, d->arena,
					   &why);

	if (rc == 0 && statement.code)
		rc = err_set(&why, statement.code, "%s", statement.why);
	if (rc == 0)
		return 0;
	if (rc != ERR_PERMISSION || !s->sql)
		return err_set(e, rc, "could not %s: %s", s->what, why.text);
	return err_set(
		e, rc,
		"could not %s: %.150s; "
		"have its owner run the SQL from: synodctl connection setup %s --sql",
		s->what, why.text, SHELL_Q(d->target->connection->name));
}

int tracking_ddl_run(const struct tracking_ddl *d, struct err *e)
{
	for (size_t i = 0; i < d->n; i++) {
		const struct tracking_step *s = &d->steps[i];
		const int rc = run_step(d, s, e);

		if (rc == 0)
			continue;
		if (!s->table)
			return rc;
		err_wrap(e, s->table);
		return err_about(e, rc, s->table, NULL);
	}
	return 0;
}
