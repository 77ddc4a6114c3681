/* How a sync's existing rows get to its targets: `initial`, and what `history`
 * changes about that. */
#include <string.h>

#include "base/digest.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

Synod__Definition__Initial *resolve_initial_load(struct compile *c,
						 const struct define_sync *s)
{
	Synod__Definition__Initial *out = arena_alloc(c->arena, sizeof *out);
	const char *authority = s->initial.authority;
	const struct yaml_node *limit = s->initial.workers_key
						? s->initial.workers_key
						: s->initial.rate_key;

	synod__definition__initial__init(out);
	out->is_off = s->initial.load == LOAD_NONE;
	out->chunk = (uint32_t)s->initial.chunk;
	out->workers = (uint32_t)s->initial.workers;
	out->rate = (uint32_t)s->initial.rate;
	if (limit && c->env->level < LEVEL_LOAD_LIMITS)
		config_problem_add(
			c->problems, limit->place, PROBLEM_CONFLICT,
			"'workers' and 'rate' require all nodes to be upgraded; finish the upgrade, or remove them");
	if (authority)
		out->authority_id =
			compile_connection(c, authority)->definition->id;
	return out;
}

static uint64_t add_name(uint64_t digest, const char *name)
{
	return name ? digest64_seed(name, strlen(name) + 1, digest) : digest;
}

void resolve_note_patterns(const struct compile *c, struct sync_work *w)
{
	const struct define_sync *s = w->text;
	uint64_t digest = 1;
	const bool is_load_off = s->initial.load == LOAD_NONE;

	/* A one-way sync always has the digest: see absent_is_allowed. */
	if ((!is_load_off && s->is_two_way) ||
	    c->env->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = 0; i < s->n_tables; i++)
		if (s->tables[i].is_pattern || s->waits_for_tables)
			digest = add_name(
				digest,
				s->tables[i].is_all
					? ""
					: define_table_name(&s->tables[i],
							    s->members[0].text,
							    NULL));
	for (size_t i = 0; i < s->n_except; i++)
		digest = add_name(digest + 1, s->except[i].text);
	w->out->patterns = digest;
	w->is_joining = is_load_off && (c->is_partial ||
					(w->old && w->old->patterns == digest));
}

/*
 * A bidirectional table needs no reload, because its load always goes through
 * the log. So does that of a table with an event target, whose consumers must
 * not get rows twice.
 */
void resolve_history(const struct compile *c, const struct sync_work *w,
		     Synod__Definition__Table *t)
{
	if (!w->out->keeps_history || !w->old || w->old->keeps_history ||
	    w->out->is_two_way || w->out->initial->is_off ||
	    !lookup_table(w->old, t->id) || lookup_rowless(t))
		return;
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source)
			resend_request_reload(t->sides[i], c->env->level);
}

/* Is the table already active with all its sides? */
static bool is_in_force(const Synod__Definition__Sync *old,
			const Synod__Definition__Table *t)
{
	const Synod__Definition__Table *was = lookup_table(old, t->id);

	for (size_t i = 0; i < t->n_sides; i++)
		if (!lookup_side(was, t->sides[i]->connection_id))
			return false;
	return true;
}

/*
 * Is the key one generated number? Only such a key is suspected of identifying
 * different rows on different sides.
 */
static bool has_counted_key(const Synod__Definition__Table *t)
{
	return t->n_fields > 1 && t->fields[0]->is_counted &&
	       !t->fields[1]->is_key;
}

void resolve_note_merge(struct compile *c, const struct sync_work *w,
			const Synod__Definition__Table *t)
{
	const Synod__Definition__Initial *initial = w->out->initial;

	if (!w->out->is_two_way || initial->is_off || initial->authority_id ||
	    !has_counted_key(t) || is_in_force(w->old, t))
		return;
	c->merges =
		mem_grow(c->merges, (c->n_merges + 1) * sizeof c->merges[0]);
	c->merges[c->n_merges++] = (struct merged_table){w->out, t};
}
