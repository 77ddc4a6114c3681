/* Sites of a list, which can be added, removed or offline without affecting the
 * others. This file assigns their IDs and chooses stand-ins for offline
 * ones. */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* -- ids ------------------------------------------------------------------- */

uint32_t sites_next_id(struct compile *c)
{
	for (uint32_t i = 0; i < LIMIT_CONNECTIONS; i++) {
		uint32_t id = c->out->last_site_id++ % LIMIT_CONNECTIONS + 1;
		if (!lookup_connection(c->env->current, id) &&
		    !lookup_connection(c->out, id))
			return id;
	}
	return 0;
}

/* -- removed and added sites ----------------------------------------------- */

bool sites_is_removed(const struct compile *c,
		      const Synod__Definition__Connection *k)
{
	const struct define_text *d = c->text;

	return k->list[0] && d->connections_key &&
	       !define_has_connection(d, k->name) &&
	       (define_list_named(d, k->list) ||
		define_has_connection(d, k->list));
}

const char *sites_share_of(const struct define_sync *s)
{
	const struct yaml_node *written = s->key->origin;

	return written ? written->text : "";
}

bool sites_is_share_removed(const struct compile *c,
			    const Synod__Definition__Sync *s)
{
	const Synod__Definition__Connection *from =
		lookup_connection(c->env->current, s->connection_ids[0]);

	if (!s->share_of[0])
		return false;
	for (size_t i = 0; i < c->text->n_syncs; i++) {
		const struct define_sync *text = &c->text->syncs[i];
		if (strcmp(text->name, s->share_of) == 0 ||
		    strcmp(sites_share_of(text), s->share_of) == 0)
			return true;
	}
	return sites_is_removed(c, from);
}

static bool has_grown(const struct compile *c, const char *list)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		const Synod__Definition__Connection *k = c->out->connections[i];
		if (strcmp(k->list, list) == 0 &&
		    !lookup_connection(c->env->current, k->id))
			return true;
	}
	return false;
}

/* Does the sync have all sites of the list? Its file then names the list. */
static bool has_all(const struct compile *c, const Synod__Definition__Sync *s,
		    const char *list)
{
	const Synod__Definition__Definition *d = c->env->current;

	for (size_t i = 0; i < d->n_connections; i++)
		if (strcmp(d->connections[i]->list, list) == 0 &&
		    !lookup_takes_part(s, d->connections[i]->id))
			return false;
	return true;
}

/* Returns a site list whose change affects the sync, or NULL. */
static const char *find_changed(const struct compile *c,
				const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_connection_ids; i++) {
		const Synod__Definition__Connection *k = lookup_connection(
			c->env->current, s->connection_ids[i]);
		bool is_share = i == 0 && s->share_of[0];
		if (k->list[0] && (sites_is_removed(c, k) ||
				   (has_grown(c, k->list) &&
				    (is_share || has_all(c, s, k->list)))))
			return k->list;
	}
	return NULL;
}

void sites_check_retained(struct compile *c, const Synod__Definition__Sync *s)
{
	const char *list = find_changed(c, s);

	if (!list)
		return;
	config_problem_add(c->problems, c->text->connections_key->place,
			   PROBLEM_CONFLICT,
			   "the sites of '%.64s' change, but sync '%.64s', "
			   "which uses them, is not in this file",
			   list, s->share_of[0] ? s->share_of : s->name);
	config_problem_note(c->problems, "include the sync in this file");
}

void sites_check_level(struct compile *c)
{
	if (c->text->n_lists == 0 || c->env->level >= LEVEL_SITES)
		return;
	config_problem_add(c->problems, (struct config_place){0},
			   PROBLEM_CONFLICT,
			   "'sites' requires all nodes to be upgraded");
}

/* -- offline sites --------------------------------------------------------- */

bool sites_may_be_offline(const struct compile *c,
			  const struct compile_connection *k, int code)
{
	const Synod__Definition__Connection *was =
		lookup_connection(c->env->current, k->definition->id);

	return (code == ERR_NETWORK || code == ERR_TIMEOUT) &&
	       k->definition->list[0] && was &&
	       definition_same(&was->base, &k->definition->base);
}

/*
 * Finds a reachable site of the same list. An active one is preferred, because
 * a new one may still lack its tables.
 */
static struct compile_connection *
find_stand_in(struct compile *c, const struct compile_connection *k)
{
	struct compile_connection *found = NULL;

	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *other = &c->connections[i];
		if (!other->is_used || other->is_down || other->away ||
		    other->connector != k->connector ||
		    strcmp(other->definition->list, k->definition->list) != 0)
			continue;
		if (lookup_connection(c->env->current, other->definition->id))
			return other;
		found = found ? found : other;
	}
	return found;
}

void sites_choose_stand_ins(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *k = &c->connections[i];
		k->stand_in = k->away ? find_stand_in(c, k) : NULL;
		if (k->away && !k->stand_in)
			compile_mark_down(c, k, k->away);
	}
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *k = &c->connections[i];
		if (!k->stand_in)
			continue;
		k->node = k->stand_in->node;
		line_add(
			c->plan, LINE_WARNING,
			of_connection(k->definition->name),
			"the site is unreachable and is assumed to have the same schema as the other sites; "
			"it catches up when it is back (%s)",
			k->away->text);
	}
}

/* -- tables ---------------------------------------------------------------- */

static const char few_numbers[] =
	"its sites generate keys for new rows, "
	"and a 32-bit key leaves few values for each site; "
	"change it to bigint on all sides, or make the site part of the key";
static const char used_numbers[] =
	"a new site may be assigned the key values of a removed site; "
	"if rows of that site remain, "
	"advance the new site's sequence past them before writing to it, "
	"or make the site part of the key";

void sites_resolve_table(struct compile *c, const struct sync_work *w,
			 Synod__Definition__Table *t)
{
	bool has_new = false;

	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *side = t->sides[i];
		const Synod__Definition__Side *was = lookup_side(
			lookup_table(w->old, t->id), side->connection_id);
		has_new |= side->is_site && !was;
		if (!was ||
		    !compile_connection(c, w->text->members[i].text)->stand_in)
			continue;
		/* A stand-in cannot know these, so keep the active values. */
		side->ignored = was->ignored;
		side->n_ignored = was->n_ignored;
		side->waiting = was->waiting;
		side->n_waiting = was->n_waiting;
		side->tells_before = was->tells_before;
	}
	if (!has_new || !w->text->is_two_way || !definition_is_numbered(t))
		return;
	if (!t->fields[0]->is_long)
		line_warn(c->plan, of_sync(w->text->name), t->name,
			  few_numbers);
	if (c->out->last_site_id > LIMIT_CONNECTIONS)
		line_warn(c->plan, of_sync(w->text->name), t->name,
			  used_numbers);
}
