/* A table keeps its ID and its entry in the definition file when one
 * side renames it (docs/internals/design/tables.md). Needs level 5. */
#include <string.h>

#include "connectors/common/table/lineage.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/common/names.h"
#include "node/define/resolve/internal.h"
#include "proto/lookup.h"

/* -- following a rename ---------------------------------------------------- */
/* Why another table of the definition prevents the rename, or NULL. */
static const char *find_clash(const struct rename *r,
			      const Synod__Definition__Table *other,
			      bool is_same_sync)
{
	const Synod__Definition__Side *own =
		lookup_side(r->table, r->connection_id);
	const Synod__Definition__Side *s = lookup_side(other, r->connection_id);

	if (!s)
		return NULL;
	if (strcmp(s->table, r->name) == 0 &&
	    strcmp(s->former, own->table) != 0 &&
	    (is_same_sync || s->is_target || own->is_target))
		return "another replicated table has that name";
	for (size_t i = 0; i < s->n_references; i++)
		if (strcmp(s->references[i]->table, own->table) == 0)
			return "a translated reference uses the old name";
	return NULL;
}

static const char *find_obstacle(const Synod__Definition__Definition *d,
				 const struct rename *r)
{
	const Synod__Definition__Sync *own = lookup_sync_of(d, r->table->id);
	const char *why = NULL;

	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; !why && j < d->syncs[i]->n_tables; j++)
			why = find_clash(r, d->syncs[i]->tables[j],
					 d->syncs[i] == own);
	return why;
}

/* Is this a target without tables of its own that uses the source's name? */
static bool is_named_after(struct compile *c,
			   const Synod__Definition__Side *target,
			   const char *source)
{
	const struct connector *k =
		compile_connection_of(c, target->connection_id)->connector;

	return k && k->traits.takes_what_comes &&
	       strcmp(target->table, source) == 0;
}

static void set_name(Synod__Definition__Side *side, const char *name)
{
	side->former = side->table;
	side->table = lend(name);
}

Synod__Definition__Table *rename_side(struct compile *c, const struct rename *r,
				      struct err *e)
{
	const char *why = find_obstacle(c->env->current, r);

	if (why) {
		err_set(e, ERR_SCHEMA,
			"%s; correct the definition and apply it", why);
		return NULL;
	}
	Synod__Definition__Table *t = reshape_copy(r->table, c->arena);
	Synod__Definition__Side *side = t->sides[0];

	for (size_t i = 1; side->connection_id != r->connection_id; i++)
		side = t->sides[i];
	if (!side->listed_as[0])
		side->listed_as = side->table;
	else if (strcmp(side->listed_as, r->name) == 0)
		side->listed_as = lend("");
	set_name(side, r->name);
	if (side != t->sides[0])
		return t;
	t->name = side->table;
	if (side->origin)
		resolve_origin_names(
			c->arena,
			compile_connection_of(c, r->connection_id)->definition,
			side);
	for (size_t i = 1; i < t->n_sides; i++)
		if (is_named_after(c, t->sides[i], side->former))
			set_name(t->sides[i], r->name);
	return t;
}

static const char *bare_name(struct arena *arena, const char *table)
{
	return names_fold(arena, lineage_unqualified(names_plain(arena, table)),
			  false);
}

static bool is_namesake(struct arena *arena, const char *a, const char *b)
{
	return strcmp(bare_name(arena, a), bare_name(arena, b)) == 0;
}

static bool is_in_same_schema(const char *a, const char *b)
{
	const size_t len = (size_t)(lineage_unqualified(a) - a);

	return len == (size_t)(lineage_unqualified(b) - b) &&
	       strncmp(a, b, len) == 0;
}

/* Did `other` have the side's name, and does it have this one now? */
static bool is_repeated(struct arena *arena,
			const Synod__Definition__Side *side,
			const Synod__Definition__Side *other, const char *name)
{
	return other != side && other->former[0] &&
	       (strcmp(name, other->table) == 0 ||
		(is_in_same_schema(name, side->table) &&
		 is_namesake(arena, name, other->table))) &&
	       (is_namesake(arena, side->table, other->former) ||
		is_namesake(arena, side->table, other->listed_as));
}

const char *rename_find_partner(struct compile *c,
				const Synod__Definition__Table *t,
				const Synod__Definition__Side *side)
{
	struct compile_connection *k =
		compile_connection_of(c, side->connection_id);

	if (!compile_fetch_names(c, k))
		return NULL;
	for (size_t i = 0; i < k->n_names; i++) {
		if (strcmp(k->names[i], side->listed_as) == 0)
			return k->names[i];
		for (size_t j = 0; j < t->n_sides; j++)
			if (is_repeated(c->arena, side, t->sides[j],
					k->names[i]))
				return k->names[i];
	}
	return NULL;
}

/* -- compiling a file that has the earlier names --------------------------- */
bool rename_is_followed(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->listed_as[0])
			return true;
	return false;
}

static bool means_name(struct arena *arena, const char *written,
		       const char *table, bool is_alike)
{
	const char *a = names_plain(arena, written),
		   *b = names_plain(arena, table);

	return strcmp(names_fold(arena, a, is_alike),
		      names_fold(arena,
				 strchr(a, '.') ? b : lineage_unqualified(b),
				 is_alike)) == 0;
}

/* The current name of a member's table, if the entry has an earlier one. */
static const char *current_name(struct compile *c, const struct define_sync *s,
				const struct define_table *entry,
				const Synod__Definition__Table *t,
				const char *member)
{
	const struct compile_connection *k = compile_connection(c, member);
	const Synod__Definition__Side *side =
		k ? lookup_side(t, k->definition->id) : NULL;
	const char *written = define_table_name(entry, member, NULL);

	if (entry->is_pattern)
		return side ? side->table : t->name;
	if (!side || !written)
		return written;
	const char *listed_as = is_named_after(c, side, t->name)
					? t->sides[0]->listed_as
					: side->listed_as;

	return listed_as[0] && means_name(c->arena, written, listed_as,
					  resolve_has_alike_names(s, entry))
		       ? side->table
		       : written;
}

static const struct define_table *pin_entry(struct compile *c,
					    const struct define_sync *s,
					    const struct define_table *entry,
					    const Synod__Definition__Table *t)
{
	struct define_table *out = arena_copy(c->arena, entry, sizeof *entry);
	struct define_named *called =
		arena_zero(c->arena, s->n_members, sizeof *called);

	for (size_t i = 0; i < s->n_members; i++) {
		called[i].name = s->members[i].text;
		called[i].text = current_name(c, s, entry, t, called[i].name);
	}
	out->is_all = out->is_pattern = false;
	out->called = called;
	out->n_called = s->n_members;
	return out;
}

const struct define_table *rename_entry(struct compile *c,
					const struct define_sync *s,
					const struct define_table *entry)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, s->name);

	for (size_t i = 0; old && !entry->is_pattern && i < old->n_tables; i++)
		if (rename_is_followed(old->tables[i]) &&
		    resolve_find_entry(s, old->tables[i], c->arena) == entry)
			return pin_entry(c, s, resolve_table_names(c, s, entry),
					 old->tables[i]);
	return resolve_table_names(c, s, entry);
}

void rename_take_matched(struct compile *c, struct sync_work *w)
{
	for (size_t i = 0; w->old && i < w->old->n_tables; i++) {
		const Synod__Definition__Table *t = w->old->tables[i];
		const struct define_table *entry =
			rename_is_followed(t)
				? resolve_find_entry(w->text, t, c->arena)
				: NULL;

		if (!entry || !entry->is_pattern ||
		    excluded_is_listed(w->text,
				       names_parse_table(c->arena, t->name)))
			continue;
		entry = pin_entry(c, w->text, entry, t);
		compile_queue_table(c, w->text, entry);
		compile_fetch_queued(c);
		const struct compile_connection *k =
			compile_connection(c, w->text->members[0].text);

		if (!k || !compile_cached_schema(k, t->name))
			continue;
		w->out->tables =
			arena_widen(c->arena, w->out->tables, w->out->n_tables,
				    1, sizeof(void *));
		(void)resolve_add_table(c, w, entry);
	}
}

/* The pattern would replicate it without the rules that the entry has for it.
 */
const char *rename_why_reserved(struct compile *c, const struct sync_work *w,
				const char *table)
{
	struct plan_text l = {0};

	for (size_t i = 0; i < w->out->n_tables; i++) {
		const Synod__Definition__Table *t = w->out->tables[i];
		const struct define_table *entry =
			strcmp(t->sides[0]->listed_as, table) == 0
				? resolve_find_entry(w->text, t, c->arena)
				: NULL;

		if (!entry || entry->is_pattern)
			continue;
		line_put(
			&l,
			"its entry in 'tables' belongs to the table that was renamed to %s; "
			"update the definition",
			t->name);
		return arena_strdup(c->arena, l.text);
	}
	return NULL;
}

void rename_inherit(const Synod__Definition__Side *was, const char *written,
		    Synod__Definition__Side *side)
{
	if (!was || strcmp(was->table, side->table) != 0)
		return;
	side->former = was->former;
	/* A name that does not come from the file is borrowed from `was`. */
	if (written == was->table)
		side->listed_as = was->listed_as;
}
