/* The graph of a definition that is being compiled. Its vertices are tables,
 * indexes and topics, whichever connection or file names them, and each table
 * of a sync connects some of them (docs/internals/design/chains.md). */
#include <string.h>

#include "cluster/core/definitions/catalog.h"
#include "connectors/common/schema/model.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/origin.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* One side of a sync's table. */
struct end {
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *table;
	const Synod__Definition__Side *side;
	struct compile_connection *k;
	const char *name;      /* of the table, index or topic */
	const char *path;      /* graph_path */
	struct vertex *vertex; /* A table shares it with its partitions. */
	struct end *next;      /* of the same vertex */
	struct end *sides;     /* all of its table */
	/* The search that has reached it last, and from which target. */
	const struct end *search, *previous;
	struct end *queued;
};

struct vertex {
	struct end *ends;
};

/* These keys begin with a line break, unlike the others in compile.uses. */
static struct vertex *find_vertex(struct compile *c, struct end *e)
{
	const char *name = e->name;
	const uint32_t id = graph_locate(c, e->k, &name);

	e->path = graph_path(c, id, name);
	const struct bytes key = bytes_of_text(
		schema_text(c->arena, "\n%u %.*s", id,
			    (int)strcspn(e->path, "\n"), e->path));
	struct bytes found;
	void *v = NULL;

	if (map_get(c->uses, key, &found)) {
		memcpy((void *)&v, found.data, sizeof v);
		return v;
	}
	v = arena_zero(c->arena, 1, sizeof(struct vertex));
	map_put(c->uses, key, (struct bytes){(const uint8_t *)&v, sizeof v});
	return v;
}

static bool share_rows(const struct end *a, const struct end *b)
{
	return a->vertex == b->vertex &&
	       (a == b || strncmp(a->path, b->path, strlen(a->path)) == 0 ||
		strncmp(a->path, b->path, strlen(b->path)) == 0);
}

static const char *name_end(struct compile *c, const struct end *e)
{
	if (!e->k->connector->destination || !e->side->is_target)
		return e->side->table;
	const struct connector_target target = compile_target(c, e->k);
	struct connector_table table = {
		.table = mapping_raw(e->table, e->side, c->arena),
		.side = e->side};

	origin_attach(&table, c->arena);
	return e->k->connector->destination(&target, &table, c->arena);
}

static struct end *list_ends(struct compile *c,
			     const Synod__Definition__Sync *s,
			     const Synod__Definition__Table *t)
{
	struct end *sides = arena_zero(c->arena, t->n_sides, sizeof *sides);

	for (size_t i = 0; i < t->n_sides; i++) {
		struct end *e = &sides[i];

		*e = (struct end){.sync = s,
				  .table = t,
				  .side = t->sides[i],
				  .k = compile_connection_of(
					  c, t->sides[i]->connection_id),
				  .sides = sides};
		e->name = e->k && e->k->connector ? name_end(c, e) : NULL;
		e->vertex =
			e->name ? find_vertex(c, e)
				: arena_zero(c->arena, 1, sizeof *e->vertex);
	}
	return sides;
}

static void link_ends(struct end *sides)
{
	for (size_t i = 0; i < sides->table->n_sides; i++) {
		sides[i].next = sides[i].vertex->ends;
		sides[i].vertex->ends = &sides[i];
	}
}

static bool is_active(const struct compile *c, const struct end *e)
{
	const Synod__Definition__Connection *was =
		lookup_connection(c->env->current, e->side->connection_id);

	return was &&
	       lookup_side(lookup_any_table(c->env->current, e->table->id),
			   was->id);
}

static const char *describe_end(struct compile *c, const struct end *e)
{
	return schema_text(c->arena, "%s.%s",
			   e->k ? e->k->definition->name : "?",
			   e->name ? e->name : e->side->table);
}

/* "a.item -(main)-> b.item" */
static const char *describe_write(struct compile *c, const struct end *to)
{
	return schema_text(c->arena, "%s -(%s)-> %s",
			   describe_end(c, &to->sides[to == to->sides]),
			   to->sync->name, describe_end(c, to));
}

/* -- two syncs at one vertex ----------------------------------------------- */
static struct declared_table_use use_of_end(struct compile *c,
					    const struct end *e)
{
	struct declared_table_use u = {.sync = e->sync->name,
				       .is_source = e->side->is_source,
				       .is_target = e->side->is_target};

	use_take_constants(&u, e->side, c->arena);
	return u;
}

static const Synod__Definition__Field *
find_field(const struct end *e, const char *column, size_t *at)
{
	for (*at = 0; column[0] && *at < e->side->n_columns; ++*at)
		if (strcmp(e->side->columns[*at], column) == 0)
			return e->table->fields[*at];
	return NULL;
}

/* Which sync undoes a write of the column at `start`, because another side is
 * its authority? It is start's own, one beyond that, or NULL. */
static const char *find_undoing_sync(const struct end *start,
				     const char *column)
{
	struct {
		const struct end *end;
		const char *column;
	} queue[CATALOG_CONNECTIONS] = {{start, column}};

	for (size_t i = 0, n = 1, at = 0; i < n; i++) {
		const struct end *e = queue[i].end;
		const Synod__Definition__Field *f =
			find_field(e, queue[i].column, &at);

		if (!f || f->authority_id == e->side->connection_id)
			continue;
		if (f->authority_id)
			return e->sync->name;
		for (const struct end *s = e->sides;
		     s < e->sides + e->table->n_sides; s++)
			for (const struct end *o = s == e ? NULL
							  : s->vertex->ends;
			     o && n < CATALOG_CONNECTIONS; o = o->next) {
				queue[n].end = o;
				queue[n].column = s->side->columns[at];
				n += o != s && o->sync->is_two_way &&
				     share_rows(o, s);
			}
	}
	return NULL;
}

static const char *find_rival_authorities(struct compile *c,
					  const struct end *a,
					  const struct end *b)
{
	for (size_t i = 0; a->sync->is_two_way && b->sync->is_two_way &&
			   i < a->side->n_columns;
	     i++) {
		const char *column = a->side->columns[i];
		const char *x = find_undoing_sync(a, column),
			   *y = x ? find_undoing_sync(b, column) : NULL;

		if (y)
			return schema_text(
				c->arena,
				"syncs '%s' and '%s' give column '%s' different authorities, "
				"and would undo each other's writes without end; "
				"name one authority",
				x, y, column);
	}
	return NULL;
}

static bool is_counter(const Synod__Definition__Field *f)
{
	return f->policy &&
	       f->policy->rule == SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
}

static void warn_counters(struct compile *c, const struct end *a,
			  const struct end *b)
{
	for (size_t i = 0, at = 0; a->sync->is_two_way && b->sync->is_two_way &&
				   i < a->side->n_columns;
	     i++) {
		const char *column = a->side->columns[i];
		const Synod__Definition__Field *f = find_field(b, column, &at);

		if (f && is_counter(f) != is_counter(a->table->fields[i]))
			line_warn(
				c->plan, of_sync(b->sync->name), b->table->name,
				schema_text(
					c->arena,
					"column '%s' has `add-deltas` in only one of this sync and '%s', "
					"so concurrent increments are lost; "
					"set it in both",
					column, a->sync->name));
	}
}

/* Returns advice if the two cannot share their vertex, and otherwise NULL. */
static const char *find_obstacle(struct compile *c, const struct end *a,
				 const struct end *b)
{
	const struct declared_table_use x = use_of_end(c, a),
					y = use_of_end(c, b);

	/* A directory takes any writer's files, and its reader gets them all.
	 */
	if (a->k != b->k && a->k->connector->traits.is_on_one_host &&
	    a->k->connector->traits.wants_events)
		return NULL;
	if (!use_may_share(&x, &y))
		return schema_text(c->arena,
				   "it would have two writers, %s and %s; "
				   "give each a destination of its own",
				   describe_write(c, a), describe_write(c, b));
	if (!(x.is_target && y.is_source) && !(x.is_source && y.is_target))
		return NULL;
	/* The ledger relates their changes within one capture. */
	if (x.is_target && y.is_target && a->k != b->k)
		return schema_text(
			c->arena,
			"sync '%s' has it through '%s'; "
			"use that connection in both bidirectional syncs",
			a->sync->name, a->k->definition->name);
	/* A broker's consumer gets every message, whoever has produced it. */
	if (a->k->connector->destination)
		return NULL;
	if (!a->k->connector->capture.forwards_echoes)
		return schema_text(
			c->arena,
			"sync '%s' has it too, "
			"and Synod does not capture its own writes in a connection of type %s; "
			"read the table from a database that has it",
			a->sync->name, a->k->connector->type);
	return c->env->level >= LEVEL_COMPLETE_LOG
		       ? NULL
		       : schema_text(
				 c->arena,
				 "sync '%s' has it too, and chained syncs require all nodes to be upgraded; "
				 "finish the upgrade first",
				 a->sync->name);
}

/*
 * Checks the other syncs that use the same table. Two uses that are both active
 * may stay, because earlier releases accepted them.
 */
static bool check_sharing(struct compile *c, const struct end *e,
			  struct config_place place)
{
	for (const struct end *other = e->vertex->ends; other;
	     other = other->next) {
		if (other->sync->id == e->sync->id || !share_rows(other, e))
			continue;
		warn_counters(c, other, e);
		const char *why = other->k == e->k
					  ? find_rival_authorities(c, other, e)
					  : NULL;

		if (!why && !(is_active(c, e) && is_active(c, other)))
			why = find_obstacle(c, other, e);
		if (!why)
			continue;
		config_problem_add(c->problems, place, PROBLEM_CONFLICT,
				   "%s '%.100s' of '%.64s' is synced twice",
				   e->k->connector->destination ? "destination"
								: "table",
				   e->name, e->k->definition->name);
		config_problem_note(c->problems, "%s", why);
		return false;
	}
	return true;
}

/* -- cycles ---------------------------------------------------------------- */
/* Appends the targets to which `reader` passes on what `from` has written. */
static struct end *enqueue_targets(const struct end *from,
				   const struct end *reader, struct end *last)
{
	for (size_t i = 0; i < reader->table->n_sides; i++) {
		struct end *to = &reader->sides[i];

		if (to == reader || !to->side->is_target ||
		    to->search == from->search)
			continue;
		to->search = from->search;
		to->previous = from;
		to->queued = NULL;
		last = last->queued = to;
	}
	return last;
}

/* Follows what the new table writes at `start`, breadth first. Returns the
 * target through which that comes back to another of its sources, or NULL. */
static const struct end *find_cycle(struct end *start)
{
	start->search = start;
	for (struct end *at = start, *last = start; at; at = at->queued) {
		for (size_t i = 0; at->sync->id != start->sync->id &&
				   i < start->table->n_sides;
		     i++)
			if (&start->sides[i] != start &&
			    start->sides[i].side->is_source &&
			    share_rows(&start->sides[i], at))
				return at;
		for (const struct end *e = at->vertex->ends; e; e = e->next)
			if (e->side->is_source && e->sync->id != at->sync->id &&
			    share_rows(e, at))
				last = enqueue_targets(at, e, last);
	}
	return NULL;
}

/* Earlier releases did not see a cycle through two connections to one database.
 * It does not loop as long as the capture tasks do not see it either. */
static bool keep_active_cycle(struct compile *c, const struct end *last)
{
	for (const struct end *e = last; e; e = e->previous)
		if (!is_active(c, e))
			return false;
	for (const struct end *e = last; e && !c->is_partial; e = e->previous)
		for (const struct end *o = e->vertex->ends; o; o = o->next)
			if (o->k != e->k && c->env->level >= LEVEL_COMPLETE_LOG)
				o->k->definition->same_as =
					e->k->definition->same_as = 0;
	return true;
}

static void report_cycle(struct compile *c, const struct end *last,
			 struct config_place place)
{
	const char *path = "";

	for (const struct end *e = last; e; e = e->previous)
		path = schema_text(c->arena, " -(%s)-> %s%s", e->sync->name,
				   describe_end(c, e), path);
	config_problem_add(c->problems, place, PROBLEM_CONFLICT,
			   "changes would travel in a cycle: %s%s",
			   describe_end(c, last), path);
	config_problem_note(
		c->problems,
		"list the sides that write the table in one 'between', "
		"or remove it from one of these syncs");
}

void graph_add_active(struct compile *c, const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		struct end *sides = list_ends(c, s, s->tables[i]);

		for (size_t j = 0; j < s->tables[i]->n_sides; j++)
			if (sides[j].side->is_target)
				(void)keep_active_cycle(c,
							find_cycle(&sides[j]));
		link_ends(sides);
	}
}

bool graph_add(struct compile *c, const Synod__Definition__Sync *s,
	       const Synod__Definition__Table *t, struct config_place place)
{
	struct end *sides = list_ends(c, s, t);

	for (size_t i = 0; i < t->n_sides; i++) {
		const struct end *last =
			sides[i].side->is_target ? find_cycle(&sides[i]) : NULL;

		if (last && !keep_active_cycle(c, last)) {
			report_cycle(c, last, place);
			return false;
		}
	}
	for (size_t i = 0; i < t->n_sides; i++)
		if (!check_sharing(c, &sides[i], place))
			return false;
	link_ends(sides);
	return true;
}
