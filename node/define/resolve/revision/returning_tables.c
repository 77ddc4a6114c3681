/* Tables that are removed from a sync and added again. A load never deletes
 * rows, so a returning replica would keep those that its source has deleted in
 * between. It is compared with the source instead, as is a replica whose table
 * gets a new ID. A bidirectional table needs an inventory for this
 * (docs/internals/design/inventory.md). */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/constraint/slice.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static const char put_back[] =
	"the table was synced before and becomes a replica again: "
	"rows that the source does not have will be deleted from it";
static const char put_back_keeping[] =
	"the table was synced before and becomes a replica again: "
	"rows that differ will be overwritten, "
	"and rows that the source does not have are kept";
/* These two messages are for bidirectional tables. */
static const char made_up[] =
	"the table was synced before: "
	"inserts, updates and deletes made on any side since then will be replicated to the others";
static const char come_back[] =
	"the table was synced before: a row deleted on only one side since then will reappear, "
	"and where rows differ, the authority or else the first side wins";

struct copies {
	Synod__Definition__Copy **list;
	size_t n;
};

static bool is_end(uint32_t id, const char *table, uint32_t other_id,
		   const char *other)
{
	return id == other_id && strcmp(table, other) == 0;
}

static bool is_same_copy(const Synod__Definition__Copy *a,
			 const Synod__Definition__Copy *b)
{
	if (a->is_two_way != b->is_two_way)
		return false;
	if (is_end(a->source_id, a->source, b->source_id, b->source))
		return is_end(a->target_id, a->target, b->target_id, b->target);
	return a->is_two_way &&
	       is_end(a->source_id, a->source, b->target_id, b->target) &&
	       is_end(a->target_id, a->target, b->source_id, b->source);
}

static const Synod__Definition__Copy *
find_copy(const struct copies *c, const Synod__Definition__Copy *copy)
{
	for (size_t i = 0; i < c->n; i++)
		if (is_same_copy(c->list[i], copy))
			return c->list[i];
	return NULL;
}

static const Synod__Definition__Side *
source_of(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source)
			return t->sides[i];
	return NULL;
}

/*
 * Identifies a replica by its key constants, if it has any, instead of by its
 * source. A returning site is a new connection, but has the same constants.
 */
static void name_slice(struct arena *arena, const Synod__Definition__Side *into,
		       Synod__Definition__Copy *copy)
{
	struct plan_text l = {0};

	for (size_t i = 0; i < into->n_constants && into->constants[i]->is_key;
	     i++)
		line_put(&l, "%s = '%s';", into->constants[i]->column,
			 slice_text(into->constants[i], arena));
	if (l.len == 0)
		return;
	copy->source_id = into->connection_id;
	copy->source = arena_strdup(arena, l.text);
}

static Synod__Definition__Copy copy_of(const struct compile *c,
				       const Synod__Definition__Side *from,
				       const Synod__Definition__Side *into)
{
	Synod__Definition__Copy out;

	synod__definition__copy__init(&out);
	out.source_id = from->connection_id;
	out.source = from->table;
	out.target_id = into->connection_id;
	out.target = into->table;
	out.is_two_way = from->is_target;
	name_slice(c->arena, into, &out);
	return out;
}

static void add_copies(struct compile *c, const Synod__Definition__Table *t,
		       struct copies *out)
{
	const Synod__Definition__Side *from = source_of(t);

	for (size_t i = 0; from && i < t->n_sides; i++) {
		if (!t->sides[i]->is_target || t->sides[i] == from)
			continue;
		Synod__Definition__Copy copy = copy_of(c, from, t->sides[i]);
		out->list =
			mem_grow(out->list, (out->n + 1) * sizeof out->list[0]);
		out->list[out->n++] = arena_copy(c->arena, &copy, sizeof copy);
	}
}

/* Lists all replicas that the definition maintains. */
static struct copies copies_of(struct compile *c,
			       const Synod__Definition__Definition *d)
{
	struct copies out = {0};

	for (size_t i = 0; i < d->n_syncs; i++) {
		/* Another writer has filled these. */
		if (d == c->env->current && sync_is_shadow(d->syncs[i]))
			continue;
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++)
			add_copies(c, d->syncs[i]->tables[j], &out);
	}
	return out;
}

/*
 * Is the connection unchanged, except for its zone? With other options it may
 * reach another database.
 */
static bool connection_stays(const struct compile *c, uint32_t connection_id)
{
	const Synod__Definition__Connection *old =
		lookup_connection(c->env->current, connection_id);
	const Synod__Definition__Connection *now =
		lookup_connection(c->out, connection_id);

	if (!old || !now)
		return false;
	Synod__Definition__Connection rezoned = *old;

	rezoned.zone = now->zone;
	return definition_same(&rezoned.base, &now->base);
}

static uint32_t inventory_of(const struct compile *c,
			     const Synod__Definition__Copy *copy)
{
	return connection_stays(c, copy->source_id) &&
			       connection_stays(c, copy->target_id)
		       ? copy->inventory_id
		       : 0;
}

static void add_gone(struct compile *c, Synod__Definition__Copy *const *list,
		     size_t n, const struct copies *now)
{
	Synod__Definition__Definition *out = c->out;

	for (size_t i = 0; i < n; i++) {
		if (find_copy(now, list[i]) ||
		    !lookup_connection(out, list[i]->source_id) ||
		    !lookup_connection(out, list[i]->target_id))
			continue;
		Synod__Definition__Copy copy = *list[i];
		copy.inventory_id = c->env->purges ? 0 : inventory_of(c, &copy);
		copy.n_rows = copy.inventory_id ? copy.n_rows : 0;
		out->copies[out->n_copies++] =
			arena_copy(c->arena, &copy, sizeof copy);
	}
}

/*
 * Is every replica of the table a returning one? A new one may have rows of its
 * own. Sets *inventory_id to the inventory that they all share, or to 0.
 */
static bool is_put_back(const struct compile *c,
			const Synod__Definition__Table *t,
			const struct copies *before, uint32_t *inventory_id)
{
	const Synod__Definition__Side *from = source_of(t);
	size_t n = 0;

	for (size_t i = 0; from && i < t->n_sides; i++) {
		if (!t->sides[i]->is_target || t->sides[i] == from)
			continue;
		const Synod__Definition__Copy copy =
			copy_of(c, from, t->sides[i]);
		const Synod__Definition__Copy *was = find_copy(before, &copy);
		if (!was)
			return false;
		uint32_t id = inventory_of(c, was);
		*inventory_id = n++ == 0 || id == *inventory_id ? id : 0;
	}
	return n > 0;
}

/* Warns that a returning table is loaded again, and appends the reason. */
static void warn_of_reload(struct compile *c, const Synod__Definition__Sync *s,
			   const Synod__Definition__Table *t, const char *why)
{
	line_warn(c->plan, of_sync(s->name), t->name,
		  line_format(c->plan, "%s (%.400s)", come_back, why));
}

static void have_compared(const struct compile *c, Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source)
			resend_request_comparison(t->sides[i], c->env->level);
}

static void take_copy_back(struct compile *c, const Synod__Definition__Sync *s,
			   Synod__Definition__Table *t, uint32_t inventory_id)
{
	if (inventory_id && c->env->inventories)
		t->inventory_id = inventory_id;
	else
		warn_of_reload(
			c, s, t,
			"no row inventory was recorded when it was removed");
}

/*
 * The replicas of the active definition, and those that were removed earlier.
 */
struct former {
	struct copies current, gone;
};

/*
 * Requests a comparison for each target of a one-way table that was its replica
 * before. A new target may have rows of its own, and needs the load instead.
 */
static void compare_former_replicas(struct compile *c,
				    const Synod__Definition__Sync *s,
				    Synod__Definition__Table *t,
				    const struct former *f)
{
	const Synod__Definition__Side *from = source_of(t);
	bool is_any_new = false, is_any_back = false;

	for (size_t i = 0; from && i < t->n_sides; i++) {
		if (t->sides[i] == from)
			continue;
		const Synod__Definition__Copy copy =
			copy_of(c, from, t->sides[i]);
		bool is_back = find_copy(&f->gone, &copy) != NULL;

		is_any_back |= is_back;
		if (is_back || find_copy(&f->current, &copy))
			resend_request_comparison(t->sides[i], c->env->level);
		else
			is_any_new = true;
	}
	if (is_any_back)
		line_warn(c->plan, of_sync(s->name), t->name,
			  t->keeps_deleted ? put_back_keeping : put_back);
	if (!is_any_new && !s->keeps_history)
		have_compared(c, t);
}

static void find_put_back(struct compile *c, const struct former *f)
{
	uint32_t first_new = c->env->current->next_table_id, inventory_id = 0;

	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];
		for (size_t j = 0; j < s->n_tables && !s->initial->is_off;
		     j++) {
			Synod__Definition__Table *t = s->tables[j];
			/* A dry run checks the rows of the load. */
			if (t->id < first_new || sync_is_shadow(s))
				continue;
			if (!s->is_two_way)
				compare_former_replicas(c, s, t, f);
			else if (is_put_back(c, t, &f->gone, &inventory_id))
				take_copy_back(c, s, t, inventory_id);
		}
	}
}

void resolve_returning_replicas(struct compile *c)
{
	const Synod__Definition__Definition *old = c->env->current;

	if (!old || c->env->level < LEVEL_COPIES)
		return;
	const struct copies before = {old->copies, old->n_copies};
	struct copies was = copies_of(c, old), now = copies_of(c, c->out);
	c->out->copies = arena_alloc(c->arena,
				     (before.n + was.n + 1) *
					     sizeof(Synod__Definition__Copy *));
	add_gone(c, before.list, before.n, &now);
	add_gone(c, was.list, was.n, &now);
	if (c->out->n_copies > LIMIT_COPIES) {
		c->out->copies += c->out->n_copies - LIMIT_COPIES;
		c->out->n_copies = LIMIT_COPIES;
	}
	find_put_back(c, &(struct former){.current = was, .gone = before});
	free(was.list);
	free(now.list);
}

static void make_up(struct compile *c, const struct catalog *catalog,
		    const Synod__Definition__Sync *s,
		    Synod__Definition__Table *t)
{
	const struct define_inventories *port = c->env->inventories;
	struct err e = {0};

	if (port->fit(port->ctx, catalog, t->id, &e)) {
		t->inventory_id = 0;
		warn_of_reload(c, s, t, e.text);
		return;
	}
	line_warn(c->plan, of_sync(s->name), t->name, made_up);
	have_compared(c, t);
}

void resolve_inventories(struct compile *c)
{
	if (!c->env->current || !c->env->inventories)
		return;
	struct catalog *catalog = catalog_of(c->out);
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];
		for (size_t j = 0; j < s->n_tables; j++)
			if (s->tables[j]->inventory_id &&
			    s->tables[j]->id >= c->env->current->next_table_id)
				make_up(c, catalog, s, s->tables[j]);
	}
	catalog_free(catalog);
}
