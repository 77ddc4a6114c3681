/* Lists how the matched tables and their columns were paired, for clients that
 * let an operator choose among them. It does nothing unless env->tells_pairs is
 * set. */
#include <string.h>

#include "base/clock.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/conflict/policy.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/admin.pb-c.h"

enum { SIDES = 2, COUNTED_MAX = 1000 };

static char **make_texts(struct arena *arena)
{
	char **texts = arena_alloc(arena, SIDES * sizeof texts[0]);

	texts[0] = texts[1] = lend("");
	return texts;
}

/* Adds an entry to the report. Returns NULL if no report is wanted. */
static Synod__Admin__TablePair *add_pair(struct compile *c,
					 const struct define_sync *s)
{
	struct define_plan *p = c->plan;

	if (!c->env->tells_pairs || s->n_members != SIDES)
		return NULL;
	Synod__Admin__TablePair *pair = arena_alloc(c->arena, sizeof *pair);
	synod__admin__table_pair__init(pair);
	pair->sync = arena_strdup(c->arena, s->name);
	pair->n_tables = pair->n_lacks = SIDES;
	pair->tables = make_texts(c->arena);
	pair->lacks = arena_zero(c->arena, SIDES, sizeof pair->lacks[0]);
	p->pairs =
		mem_room(p->pairs, p->n_pairs, &p->pairs_cap, sizeof(void *));
	p->pairs[p->n_pairs++] = pair;
	return pair;
}

void pairing_add_unpaired(struct compile *c, const struct define_sync *s,
			  const char *connection, const char *table,
			  const char *why)
{
	Synod__Admin__TablePair *pair = add_pair(c, s);

	if (!pair)
		return;
	pair->tables[strcmp(s->members[0].text, connection) != 0] = lend(table);
	pair->why = lend(why);
}

void pairing_begin(struct compile *c, const struct define_sync *s,
		   const struct define_table *t)
{
	c->pair = add_pair(c, s);
	for (size_t i = 0; c->pair && i < SIDES; i++)
		c->pair->tables[i] = lend(t->called[i].text);
}

void pairing_end(struct compile *c, const struct config_problems *problems,
		 const char *why)
{
	if (c->pair && problems->n > 0) {
		c->pair->has_unfit_types =
			problems->items[0].code == PROBLEM_TYPES;
		/* No choice of columns or rules can fix a missing key. */
		if (problems->items[0].code == PROBLEM_KEY)
			c->pair->why = lend(why);
	}
	c->pair = NULL;
}

static Synod__Admin__ColumnPair *
add_columns(struct compile *c, const struct connector_column *const *sides)
{
	Synod__Admin__ColumnPair *out = arena_alloc(c->arena, sizeof *out);

	synod__admin__column_pair__init(out);
	out->n_names = out->n_types = SIDES;
	out->names = make_texts(c->arena);
	out->types = make_texts(c->arena);
	for (size_t i = 0; i < SIDES; i++) {
		const struct connector_column *k = sides[i];
		if (!k)
			continue;
		/* SQLite accepts any value here, so show the declared type. */
		bool is_any =
			k->native && strncmp(k->native, "sqlite:", 7) == 0;
		const char *type = is_any ? k->declared : k->native;
		out->names[i] = arena_strdup(c->arena, k->name);
		out->types[i] = arena_strdup(c->arena, type ? type : "");
		/* Where a character set matters, the plan says so. */
		char *charset = strstr(out->types[i], " character set ");
		if (charset)
			*charset = '\0';
		out->is_key |= k->is_key;
	}
	c->pair->columns[c->pair->n_columns++] = out;
	return out;
}

/*
 * A table of only the side's key columns, which can be read even if the pair
 * cannot be replicated yet. Returns NULL if the side has no key.
 */
static const struct connector_table *keys_only(struct arena *arena,
					       const struct table_side *s)
{
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	Synod__Definition__Side *side = arena_alloc(arena, sizeof *side);

	synod__definition__table__init(t);
	synod__definition__side__init(side);
	t->name = side->table = lend(s->schema.table);
	t->sides = arena_copy(arena, &side, sizeof(void *));
	t->n_sides = 1;
	t->fields = arena_zero(arena, s->schema.n, sizeof(void *));
	side->columns = arena_zero(arena, s->schema.n, sizeof(void *));
	side->connection_id = s->connection->definition->id;
	/* In the order of the index, so that nothing has to be sorted. */
	for (size_t place = 0; place <= s->schema.n; place++)
		for (size_t i = 0; i < s->schema.n; i++) {
			const struct connector_column *k =
				&s->schema.columns[i];
			if (!k->is_key || k->key_place != place)
				continue;
			Synod__Definition__Field *f =
				arena_alloc(arena, sizeof *f);
			synod__definition__field__init(f);
			f->name = lend(k->name);
			f->type = k->type;
			f->is_key = true;
			t->fields[t->n_fields++] = f;
			side->columns[side->n_columns++] = f->name;
		}
	const struct connector_table out = {.table = t, .side = side};

	return t->n_fields ? arena_copy(arena, &out, sizeof out) : NULL;
}

static void count_one_row(void *ctx, const struct reader_row *row)
{
	++*(int64_t *)ctx;
}

/* Statistics cannot tell a small table from an empty one, so the first rows are
 * counted. Only SQL databases are asked. */
static void count_side_rows(struct compile *c, const struct table_side *s,
			    size_t i)
{
	struct compile_connection *k = s->connection;
	struct err e = {0};
	int64_t n = 0;
	int rc = 1;

	if (!k || !k->connector || k->is_down || k->stand_in || s->lacks ||
	    s->is_like || s->schema.n == 0 || k->connector->kind == NATIVE_NONE)
		return;
	const struct connector_table *table = keys_only(c->arena, s);

	if (!table || compile_open_reader(c, k, table))
		return;
	for (size_t calls = 0;
	     rc == 1 && n <= COUNTED_MAX && calls < COUNTED_MAX; calls++)
		rc = k->connector->read.next(
			k->reader, COUNTED_MAX,
			&(struct reader_sink){&n, count_one_row}, &e);
	if (rc == 1) {
		const int64_t estimate =
			(int64_t)k->connector->read.estimate(k->reader);

		n = estimate >= n ? estimate : COUNTED_MAX;
		c->pair->is_estimated[i] = true;
	}
	if (rc == 0 || rc == 1)
		c->pair->n_rows[i] = n;
	else
		compile_close_readers(c);
}

static void count_pair_rows(const struct table_work *w)
{
	struct compile *c = w->c;
	Synod__Admin__TablePair *p = c->pair;
	const struct clock clock = clock_system();
	const int64_t start_us = clock_mono_us(&clock);

	p->n_n_rows = p->n_is_estimated = SIDES;
	p->n_rows = arena_zero(c->arena, SIDES, sizeof p->n_rows[0]);
	p->is_estimated =
		arena_zero(c->arena, SIDES, sizeof p->is_estimated[0]);
	for (size_t i = 0; i < SIDES; i++) {
		p->n_rows[i] = -1;
		count_side_rows(c, &w->sides[i], i);
	}
	*c->env->counting_us -= clock_mono_us(&clock) - start_us;
}

void pairing_add_columns(const struct table_work *w)
{
	struct compile *c = w->c;

	if (!c->pair)
		return;
	if (c->env->counting_us && *c->env->counting_us > 0)
		count_pair_rows(w);
	c->pair->columns = arena_zero(c->arena,
				      w->n_fields + w->sides[0].schema.n +
					      w->sides[1].schema.n,
				      sizeof(void *));
	for (size_t i = 0; i < w->n_fields; i++)
		add_columns(c, w->fields[i].columns);
	for (size_t i = 0; i < SIDES; i++) {
		const struct connector_schema *schema = &w->sides[i].schema;
		c->pair->lacks[i] = w->sides[i].lacks != NULL;
		for (size_t j = 0; j < schema->n; j++) {
			const struct connector_column *sides[SIDES] = {0};
			sides[i] = &schema->columns[j];
			if (table_is_taken(w, i, sides[i]))
				continue;
			char **names = add_columns(c, sides)->names;
			if (w->sides[!i].lacks &&
			    table_target_column(w, sides[i], w->sides[i].name,
						w->sides[!i].name))
				names[!i] = names[i];
		}
	}
}

static void list_unfit_merges(struct arena *arena,
			      const Synod__Definition__Field *f,
			      Synod__Admin__ColumnPair *out)
{
	static const Synod__Definition__Policy__Rule merges[] = {
		SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS,
		SYNOD__DEFINITION__POLICY__RULE__UNION,
		SYNOD__DEFINITION__POLICY__RULE__MIN,
		SYNOD__DEFINITION__POLICY__RULE__MAX,
		SYNOD__DEFINITION__POLICY__RULE__LONGEST};
	const size_t n = sizeof merges / sizeof merges[0];
	Synod__Definition__Policy p;

	synod__definition__policy__init(&p);
	out->unfit_merges = arena_alloc(arena, n * sizeof out->unfit_merges[0]);
	for (size_t i = 0; i < n; i++) {
		p.rule = merges[i];
		/* Only a rule that compares another field needs the table. */
		if (definition_rule_refused(&p, NULL, f))
			out->unfit_merges[out->n_unfit_merges++] =
				lend(policy_rule_name(p.rule));
	}
}

void pairing_add_type(const struct table_work *w,
		      const Synod__Definition__Field *f,
		      const struct compile_types *types)
{
	const Synod__Admin__TablePair *pair = w->c->pair;

	for (size_t i = 0; pair && i < pair->n_columns; i++) {
		Synod__Admin__ColumnPair *k = pair->columns[i];
		if (strcmp(k->names[0], f->name) != 0)
			continue;
		k->is_unfit = types->n_fatal > 0;
		k->is_narrow = !k->is_unfit && types->n_notes > 0;
		if (!k->is_unfit)
			list_unfit_merges(w->c->arena, f, k);
		return;
	}
}
