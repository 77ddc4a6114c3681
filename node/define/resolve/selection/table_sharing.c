/* Tracks which syncs use each table under its canonical name, and applies the
 * rules of parse/table_sharing.c. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "connectors/interface/connector.h"
#include "node/define/common/names.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

struct used {
	struct declared_table_use use;
	const struct used *next;  /* of the same table */
	const struct used *sides; /* all of its table in the sync */
	size_t n_sides;
};

enum { USED_KEY_MAX = LIMIT_NAME_BYTES + 512 };
static struct bytes used_key(const char *connection, const char *table,
			     char buf[USED_KEY_MAX])
{
	int n = snprintf(buf, USED_KEY_MAX, "%s %s", connection, table);
	size_t len = n < 0              ? 0
		     : n < USED_KEY_MAX ? (size_t)n
					: USED_KEY_MAX - 1;

	return (struct bytes){(const uint8_t *)buf, len};
}

static const struct used *find_used(const struct compile *c,
				    const char *connection, const char *table)
{
	char key[USED_KEY_MAX];
	const struct used *first = NULL;
	struct bytes found;

	if (map_get(c->uses, used_key(connection, table, key), &found))
		memcpy(&first, found.data, sizeof first);
	return first;
}

static void add_used(struct compile *c, struct used *u)
{
	char key[USED_KEY_MAX];

	u->next = find_used(c, u->use.connection, u->use.table);
	map_put(c->uses, used_key(u->use.connection, u->use.table, key),
		(struct bytes){(const uint8_t *)&u, sizeof u});
}

/* -- active syncs ---------------------------------------------------------- */

static void use_table(struct compile *c, const char *sync,
		      const Synod__Definition__Table *t)
{
	struct used *sides = arena_alloc(c->arena, t->n_sides * sizeof *sides);

	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		sides[i] = (struct used){
			.use = {.connection = lookup_connection_name(
					c->env->current, s->connection_id),
				.table = s->table,
				.sync = sync,
				.is_source = s->is_source,
				.is_target = s->is_target},
			.sides = sides,
			.n_sides = t->n_sides};
		use_take_constants(&sides[i].use, s, c->arena);
		add_used(c, &sides[i]);
	}
}

void resolve_register_sync(struct compile *c, const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		use_table(c, s->name, s->tables[i]);
	graph_add_active(c, s);
}

/* -- syncs in the file ----------------------------------------------------- */

static const char *address_part(const Synod__Definition__Connection *k,
				const struct connector_option *o)
{
	const char *value = o->preset ? o->preset : "";

	for (size_t i = 0; i < k->n_options; i++)
		if (strcmp(k->options[i]->name, o->name) == 0)
			value = k->options[i]->value;
	return strcmp(value, "localhost") == 0 ? "127.0.0.1" : value;
}

bool define_is_same_address(const struct connector *connector,
			    const Synod__Definition__Connection *a,
			    const Synod__Definition__Connection *b)
{
	bool has_address = false;

	for (const struct connector_option *o = connector->options;
	     o && o->name; o++) {
		const bool is_address =
			o->is_address ||
			(o->is_path && connector->traits.is_on_one_host);

		if (is_address &&
		    strcmp(address_part(a, o), address_part(b, o)) != 0)
			return false;
		has_address |= is_address;
	}
	return has_address;
}

static bool may_use(struct table_work *w, const struct table_side *s,
		    const struct declared_table_use *use)
{
	for (const struct used *u =
		     find_used(w->c, use->connection, use->table);
	     u; u = u->next)
		if (!use_check(w->c->problems, &u->use, 0, use, s->node->place))
			return false;
	return true;
}

void table_use(struct table_work *w)
{
	struct arena *arena = w->c->arena;
	struct used *sides = arena_alloc(arena, w->n_sides * sizeof *sides);

	for (size_t i = 0; i < w->n_sides; i++) {
		const struct table_side *s = &w->sides[i];

		sides[i] = (struct used){
			.use = use_of_text(w->sync, w->text, i, arena),
			.sides = sides,
			.n_sides = w->n_sides};
		if (s->is_described) {
			sides[i].use.table = s->schema.table;
			use_take_constants(&sides[i].use, &s->slice, arena);
		} else if (!s->lacks || !mirror_creates(w->c, w->sync)) {
			continue;
		}
		if (may_use(w, s, &sides[i].use))
			add_used(w->c, &sides[i]);
		else
			w->is_bad = true;
	}
}

/* -- tables that a pattern may take ---------------------------------------- */

/* Is it paired already with the table of its name on another side of s? */
static bool is_brought(struct compile *c, const struct define_sync *s,
		       const struct used *u)
{
	const char *plain = names_plain(c->arena, u->use.table);

	for (size_t i = 0; i < u->n_sides * s->n_members; i++) {
		const struct declared_table_use *other =
			&u->sides[i % u->n_sides].use;

		if (other != &u->use && other->table &&
		    strcmp(other->connection,
			   s->members[i / u->n_sides].text) == 0 &&
		    strcasecmp(names_plain(c->arena, other->table), plain) == 0)
			return true;
	}
	return false;
}

static const Synod__Definition__Table *
find_active(const Synod__Definition__Sync *s, uint32_t connection_id,
	    const char *table)
{
	for (size_t i = 0; s && i < s->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(s->tables[i], connection_id);

		if (side && strcmp(side->table, table) == 0)
			return s->tables[i];
	}
	return NULL;
}

/* May a pattern of s write the table that another sync reads? Earlier releases
 * left such a table out, so an active pattern does not take it now. */
static bool may_feed(struct compile *c, const struct define_sync *s,
		     const struct declared_table_use *u)
{
	const struct compile_connection *k =
		compile_connection(c, u->connection);
	const Synod__Definition__Sync *own =
		lookup_sync_named(c->env->current, s->name);

	if (!u->is_source || (u->is_target && !s->is_two_way) ||
	    !k->connector->capture.forwards_echoes ||
	    c->env->level < LEVEL_COMPLETE_LOG)
		return false;
	const uint32_t id = k->definition->id;
	const Synod__Definition__Table *read = find_active(
		lookup_sync_named(c->env->current, u->sync), id, u->table);

	return !own || !own->takes_tables || !lookup_takes_part(own, id) ||
	       !read || read->has_joined || find_active(own, id, u->table);
}

const struct declared_table_use *
resolve_find_use(struct compile *c, const struct define_sync *s,
		 const struct define_table *pattern, size_t side,
		 const char *table)
{
	struct define_constant constant = {0};
	bool is_open =
		side == 0 ? !s->is_two_way
			  : define_next_constant(s, pattern, side, &constant);

	for (const struct used *u = find_used(c, s->members[side].text, table);
	     u; u = u->next)
		if (strcmp(u->use.sync, s->name) == 0 || is_brought(c, s, u) ||
		    !(is_open || may_feed(c, s, &u->use)))
			return &u->use;
	return NULL;
}
