/* Reads the constraints of an apply task's tables into the planner's model, and
 * notices when they have changed. */
#include <string.h>

#include "base/digest.h"
#include "base/map.h"
#include "connectors/common/planner/model.h"
#include "connectors/mysql/apply.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/preflight.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	/* A table is checked at most this often, and so rarely that checking
	 * takes only a small share of the time. */
	CHECK_US = 2 * 1000 * 1000,
	PAUSE_PER_CHECK = 20,
};

/* What the server shows of one table. */
struct declaration {
	struct value_buf statement; /* SHOW CREATE TABLE */
	uint64_t n_triggers;
};

static int read_declaration(struct apply_handle *h,
			    const struct my_apply_target *t,
			    bool counts_triggers, struct declaration *out,
			    struct err *e)
{
	const int error = my_schema_statement(&h->session, &t->schema,
					      &out->statement, e);

	out->n_triggers = 0;
	return error || !counts_triggers
		       ? error
		       : my_session_numberf(
				 &h->session, &out->n_triggers, e,
				 "SELECT COUNT(*) FROM information_schema.triggers "
				 "WHERE event_object_schema = {'%s'} "
				 "AND event_object_table = {'%s'}",
				 t->schema.database, t->schema.name);
}

static bool starts_with(const char *line, const char *prefix)
{
	return strncmp(line, prefix, strlen(prefix)) == 0;
}

/* Covers the triggers, unique indexes and foreign keys, and nothing else. */
static uint64_t digest_constraints(const struct declaration *d)
{
	uint64_t digest = d->n_triggers > 0;

	for (const char *line = (const char *)d->statement.data; *line;) {
		const size_t len = strcspn(line, "\n");

		if (starts_with(line, "  PRIMARY KEY ") ||
		    starts_with(line, "  UNIQUE KEY ") ||
		    (starts_with(line, "  CONSTRAINT ") &&
		     memmem(line, len, " FOREIGN KEY ",
			    strlen(" FOREIGN KEY "))))
			digest = digest64_seed(
				line, len - (line[len - 1] == ','), digest);
		line += len + (line[len] != '\0');
	}
	return digest;
}

/* -- reading --------------------------------------------------------------- */
static bool has_exact_type(const struct my_apply_target *t, size_t i)
{
	const Synod__Definition__Field *f = t->table->table->fields[i];

	return t->columns[i] && !f->is_lossy &&
	       model_type_is_exact((enum value_type)f->type);
}

/* Nearly every collation takes different texts for equal. The log encodes a key
 * as its collation compares it, unless the table has_folds. */
static struct model_facts state_facts(const struct my_apply_target *t,
				      struct arena *arena)
{
	const Synod__Definition__Table *table = t->table->table;
	bool *is_exact = arena_zero(arena, table->n_fields, sizeof *is_exact);
	struct model_facts facts = {
		.table = t->table,
		.is_exact = is_exact,
		.has_exact_key = !t->has_folds && !keyless_is(table),
		/* The server ends a deadlock at once, and usually by rolling
		 * back the application, whose transaction is smaller. */
		.needs_lock_order = true};

	for (size_t i = 0; i < table->n_fields; i++) {
		is_exact[i] =
			has_exact_type(t, i) && !t->columns[i]->charset[0];
		if (table->fields[i]->is_key)
			facts.has_exact_key &= has_exact_type(t, i);
	}
	return facts;
}

/* A part of an index that is an expression has no column, and may depend on any
 * of them, as a generated column does. */
static void add_index(const struct my_apply_target *t, const struct unique *u,
		      struct foreign_keys *keys)
{
	struct foreign_key *index = foreign_keys_add(keys);

	index->child = t->table;
	index->is_collated = u->has_prefix;
	for (size_t i = 0; i < u->n; i++) {
		const struct my_schema_column *c =
			u->columns[i]
				? my_schema_find(&t->schema, u->columns[i])
				: NULL;

		if (!c || c->is_generated || index->n == ROW_DEPS_COLUMNS) {
			index->n = 0;
			return;
		}
		index->columns[index->n++] = c->name;
	}
}

struct reading {
	struct apply_handle *h;
	MYSQL_RES *grants;
	const char *trigger_privilege; /* without it, triggers are hidden */
	/* The tables with triggers in the connection's database; or NULL. */
	struct map *triggered;
	struct foreign_keys keys;
	struct declaration declaration;
};

/* Current MariaDB releases list triggers to any account that may write their
 * table. They omit the statement for it, so that column became nullable. */
static int find_trigger_privilege(struct reading *x, struct err *e)
{
	uint64_t n = 0;
	const int error =
		x->h->session.flavour.is_mariadb
			? my_session_numberf(
				  &x->h->session, &n, e,
				  "SELECT COUNT(*) FROM information_schema.columns "
				  "WHERE table_schema = 'information_schema' "
				  "AND table_name = 'TRIGGERS' "
				  "AND column_name = 'ACTION_STATEMENT' AND is_nullable = 'YES'")
			: 0;

	x->trigger_privilege = n ? "INSERT" : "TRIGGER";
	return error;
}

/* With many tables, one query for all of them is cheaper. */
static int list_triggered(struct reading *x, struct err *e)
{
	MYSQL_RES *rows = NULL;

	if (!x->h->session.catalog)
		return 0;
	const int error = my_session_query(
		&x->h->session,
		"SELECT event_object_table FROM information_schema.triggers "
		"WHERE event_object_schema = DATABASE()",
		&rows, e);

	x->triggered = map_new();
	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
		map_put(x->triggered, bytes_of_text(row[0]), bytes_of_text(""));
	mysql_free_result(rows);
	return error;
}

static bool may_have_triggers(const struct reading *x,
			      const struct my_schema_table *t)
{
	struct bytes value;

	return !x->triggered ||
	       strcmp(t->database, x->h->options.database) != 0 ||
	       map_get(x->triggered, bytes_of_text(t->name), &value);
}

static int read_table(struct reading *x, struct my_apply_target *t,
		      struct model_facts *facts, struct err *e)
{
	struct apply_handle *h = x->h;
	const struct my_foreign_spec spec = {.session = &h->session,
					     .home = h->options.database,
					     .tables = h->setup.tables,
					     .n = h->setup.n_tables};
	const int error = read_declaration(
		h, t, may_have_triggers(x, &t->schema), &x->declaration, e);

	if (error)
		return error;
	t->constraints = digest_constraints(&x->declaration);
	t->checked_us = connector_now_us();
	if (!h->setup.is_replica_mode)
		my_foreign_parse(&spec, &t->schema,
				 (const char *)x->declaration.statement.data,
				 &x->keys);
	for (size_t i = 0; i < t->schema.n_uniques; i++)
		add_index(t, &t->schema.uniques[i], &x->keys);
	*facts = state_facts(t, &h->schema_arena);
	facts->has_unknown_children = !h->setup.is_replica_mode;
	facts->has_triggers =
		x->declaration.n_triggers > 0 ||
		!my_preflight_is_granted(x->grants, x->trigger_privilege,
					 &t->schema);
	return 0;
}

int my_apply_read_model(struct apply_handle *h, struct err *e)
{
	const size_t n = h->setup.n_tables;
	struct arena scratch;
	struct reading x = {.h = h, .keys = {.arena = &scratch}};
	int error = my_session_query(&h->session, "SHOW GRANTS", &x.grants, e);

	if (error)
		return error;
	arena_init(&scratch, (size_t)16 << 10);
	struct model_facts *facts = arena_zero(&scratch, n, sizeof *facts);

	error = find_trigger_privilege(&x, e);
	if (!error)
		error = list_triggered(&x, e);
	for (size_t i = 0; i < n && !error; i++)
		error = read_table(&x, &h->targets[i], &facts[i], e);
	if (!error)
		h->model = model_build(facts, n, &x.keys, &h->schema_arena);
	h->check_every_us = CHECK_US;
	mysql_free_result(x.grants);
	map_free(x.triggered);
	value_buf_free(&x.declaration.statement);
	arena_free(&scratch);
	return error;
}

/* -- checking -------------------------------------------------------------- */
int my_apply_check_model(struct apply_handle *h, const struct apply_group *g,
			 struct err *e)
{
	const int64_t from_us = connector_now_us();
	struct declaration now = {0};
	struct err why = {0};
	bool is_outdated = false, has_checked = false;

	for (size_t i = 0; i < g->n && !is_outdated; i++) {
		const struct model_table *table =
			model_find(h->model, g->rows[i].table->table->id);
		struct my_apply_target *t =
			table ? &h->targets[table->place] : NULL;

		if (!t || from_us - t->checked_us < h->check_every_us)
			continue;
		t->checked_us = from_us;
		has_checked = true;
		is_outdated = read_declaration(h, t, true, &now, &why) ||
			      digest_constraints(&now) != t->constraints;
	}
	value_buf_free(&now.statement);
	if (h->session.is_broken)
		return err_copy(e, &why);
	if (is_outdated)
		return err_set(
			e, ERR_CLOSED,
			"reconnecting because the triggers, unique indexes or foreign keys of a table have changed; "
			"no action is needed");
	if (has_checked) {
		const int64_t pause_us =
			PAUSE_PER_CHECK * (connector_now_us() - from_us);

		h->check_every_us = pause_us > CHECK_US ? pause_us : CHECK_US;
	}
	return 0;
}

enum apply_side_effects my_apply_side_effects(const struct apply_handle *h,
					      uint32_t table_id)
{
	return model_side_effects(h->model, table_id);
}

bool my_apply_is_independent(const struct apply_handle *h, uint32_t table_id)
{
	return model_is_independent(h->model, table_id);
}
