/* Stores the source's column declarations in the definition if a target
 * receives change events, because that target's connector never contacts the
 * source. */
#include <string.h>

#include "base/phrase.h"
#include "connectors/common/schema/model.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/keyless.h"
#include "proto/level.h"

static bool wants_events(const struct table_side *s)
{
	return s->connection->connector->traits.wants_events;
}

void resolve_clear_generated(struct connector_schema *schema,
			     struct arena *arena)
{
	if (schema->n == 0)
		return;
	schema->columns = arena_copy(arena, schema->columns,
				     schema->n * sizeof *schema->columns);
	for (size_t i = 0; i < schema->n; i++)
		schema->columns[i].is_generated = false;
}

void table_take_generated(struct table_work *w)
{
	const struct connector *source = w->sides[0].connection->connector;
	bool are_told = source->traits.tells_generated;
	bool are_computed = generated_can_compute(source, w->text) &&
			    generated_has_plain_key(&w->sides[0].schema);

	for (size_t i = 1; i < w->n_sides; i++) {
		are_told &= wants_events(&w->sides[i]);
		are_computed &= generated_wants_computed(
			w->sides[i].connection->connector);
	}
	for (size_t i = 0; (are_told || are_computed) && i < w->n_sides; i++)
		resolve_clear_generated(&w->sides[i].schema, w->c->arena);
}

/*
 * Consumes one part of a qualified name and the dot after it. Returns that part
 * without its quotes.
 */
static char *take_name(struct arena *arena, const char **at)
{
	const char *from = *at;
	const int quote = *from == '"' || *from == '`' ? *from++ : 0;
	char *name = arena_zero(arena, strlen(from) + 1, 1), *to = name;

	for (; *from && (quote || *from != '.'); *to++ = *from++)
		if (*from == quote && *++from != quote)
			break;
	*at = from + (*from == '.');
	return name;
}

static const char *option_or(const Synod__Definition__Connection *c,
			     const char *name, const char *otherwise)
{
	for (size_t i = 0; i < c->n_options; i++)
		if (strcmp(c->options[i]->name, name) == 0)
			return c->options[i]->value;
	return otherwise;
}

static const char *database_of(const Synod__Definition__Connection *c)
{
	return option_or(c, "database", c->name);
}

static bool wants_ddl(const struct table_work *w)
{
	for (size_t i = 1; i < w->n_sides; i++)
		if (wants_events(&w->sides[i]) &&
		    strcmp(option_or(w->sides[i].connection->definition,
				     "schema_changes", ""),
			   "true") == 0)
			return true;
	return false;
}

void resolve_origin_names(struct arena *arena,
			  const Synod__Definition__Connection *k,
			  const Synod__Definition__Side *side)
{
	Synod__Definition__Origin *o = side->origin;
	const char *at = side->table;

	o->database = lend(database_of(k));
	o->table = lend(at);
	if (o->kind == NATIVE_NONE || o->kind == NATIVE_SQLITE)
		return;
	o->table = take_name(arena, &at);
	if (!*at)
		return;
	*(o->kind == NATIVE_POSTGRES ? &o->schema : &o->database) = o->table;
	o->table = take_name(arena, &at);
}

static void make_origin(struct arena *arena, const struct compile_connection *k,
			Synod__Definition__Side *side)
{
	side->origin = arena_alloc(arena, sizeof *side->origin);
	synod__definition__origin__init(side->origin);
	side->origin->type = k->definition->type;
	side->origin->kind = k->connector->kind;
	resolve_origin_names(arena, k->definition, side);
}

/*
 * May a record of a schemaless source omit this field? Every target with its
 * own columns must allow NULL or have a default, or it would reject even the
 * update of an existing row.
 */
static bool may_lack(const struct table_work *w, const struct table_field *f)
{
	if (!w->sides[0].connection->connector->traits.gives_what_fits)
		return false;
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct table_side *s = &w->sides[i];
		const struct connector_column *c = f->columns[i];

		if (!s->is_like && !c->is_nullable && !c->preset)
			return false;
	}
	return true;
}

static Synod__Definition__Declared *make_declared(const struct table_work *w,
						  const struct table_field *f)
{
	const struct connector_column *c = f->columns[0];
	const struct connector_schema *schema = &w->sides[0].schema;
	Synod__Definition__Declared *d = arena_alloc(w->c->arena, sizeof *d);

	synod__definition__declared__init(d);
	d->native = lend(declared_type(c));
	d->preset = lend(c->preset);
	d->is_nullable = c->is_nullable;
	d->key_place = c->key_place;
	d->may_lack = may_lack(w, f);
	for (size_t i = 0; i < w->text->n_types; i++)
		d->is_stated |= strcmp(w->text->types[i].name, c->name) == 0;
	while (d->place < schema->n &&
	       strcmp(schema->columns[d->place].name, c->name) != 0)
		d->place++;
	return d;
}

void table_declare(struct table_work *w, Synod__Definition__Side *source)
{
	struct arena *arena = w->c->arena;

	source->n_declared = w->n_fields;
	source->declared =
		arena_zero(arena, w->n_fields, sizeof(source->declared[0]));
	for (size_t i = 0; i < w->n_fields; i++)
		source->declared[i] = make_declared(w, &w->fields[i]);
}

/* Warns of what the source's change events will lack. */
static void warn_of_partial_events(struct table_work *w,
				   const Synod__Definition__Table *t)
{
	const struct table_side *s = w->sides;
	const enum native_kind kind = s->connection->connector->kind;
	const char *text = NULL;

	/* A table without a key is always captured with its whole old rows. */
	if (keyless_is(t))
		return;
	if (kind == NATIVE_SQLITE)
		text = "its events contain only the key of a deleted row and no log position; "
		       "INSERT OR REPLACE appears as an insert, even if the row existed";
	else if (kind == NATIVE_POSTGRES &&
		 (!s->schema.tells_before || s->schema.needs_identity))
		text = "its update events have no old row (`before` is null) and omit unchanged large values, "
		       "and its delete events contain only the key; "
		       "set REPLICA IDENTITY FULL to include them";
	if (text)
		line_warn(w->c->plan, of_sync(w->sync->name), t->name, text);
}

static void warn_of_generated(struct table_work *w, const char *table,
			      bool shows_events)
{
	enum { NAMED_MAX = 3 };
	const struct table_side *s = w->sides;
	char names[ERR_COLUMN_MAX] = "";
	size_t n = 0;

	for (size_t i = 0; i < s->schema.n; i++) {
		const struct connector_column *c = &s->schema.columns[i];

		if (c->is_generated &&
		    !define_excludes_column(w->text, c->name) &&
		    n++ < NAMED_MAX)
			phrase_add(names, sizeof names, "%s%.50s",
				   n > 1 ? ", " : "", c->name);
	}
	if (n > NAMED_MAX)
		phrase_add(names, sizeof names, " and %zu more", n - NAMED_MAX);
	if (n == 0 || !define_takes_unlisted(w->text))
		return;
	line_warn(
		w->c->plan, of_sync(w->sync->name), table,
		schema_text(
			w->c->arena, "%s generated columns (%s) because %s",
			shows_events ? "its events omit"
				     : "the target lacks its",
			names,
			s->connection->connector->traits.tells_generated
				? "another target of the sync cannot accept them; move that target to its own sync"
				: "the source does not report their changes"));
}

void table_take_events(struct table_work *w, Synod__Definition__Table *t)
{
	struct arena *arena = w->c->arena;
	Synod__Definition__Side *source = t->sides[0];
	const struct table_side *target = NULL;
	bool shows_events = false; /* rather than the rows that result */

	for (size_t i = 1; i < w->n_sides; i++) {
		if (!wants_events(&w->sides[i]))
			continue;
		target = &w->sides[i];
		shows_events |= !target->connection->connector->read.open;
		t->sides[i]->wants_history = true;
		t->sides[i]->keeps_no_rows =
			target->connection->connector->traits.keeps_no_rows;
	}
	if (!target)
		return;
	if (w->c->env->level < LEVEL_EVENTS) {
		table_report(
			w, target->node->place, PROBLEM_CONFLICT,
			"'%.64s' receives change events, which requires all nodes to be upgraded; "
			"finish the upgrade first",
			target->name);
		return;
	}
	if (!w->was || !w->was->sides[0]->origin) {
		if (shows_events)
			warn_of_partial_events(w, t);
		warn_of_generated(w, t->name, shows_events);
	}
	make_origin(arena, w->sides[0].connection, source);
	source->origin->wants_ddl = wants_ddl(w);
	table_declare(w, source);
}
