/* Source tables that a pattern of a one-way sync matches, and that a target
 * lacks or cannot be asked about (docs/internals/design/tables.md). A new one
 * joins for the other targets, and is held for that one. Any other is recorded
 * in Sync.left_out, which is how a later check knows that it is not new. On the
 * thread of the compilation. */
#include <string.h>

#include "cluster/core/delivery/backlog.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

static bool is_recorded(const struct compile *c, bool is_two_way)
{
	return !is_two_way && !c->text->is_diff &&
	       c->env->level >= LEVEL_COMPLETE_LOG;
}

const Synod__Definition__LeftOut *
absent_find_left_out(const Synod__Definition__Sync *s, const char *table)
{
	for (size_t i = 0; s && i < s->n_left_out; i++)
		if (strcmp(s->left_out[i]->table, table) == 0)
			return s->left_out[i];
	return NULL;
}

bool absent_is_allowed(const struct compile *c, const struct define_sync *s,
		       const struct define_table *entry, const char *table,
		       const struct compile_connection *k)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, s->name);

	/* With `names: alike`, only the target knows its names. */
	if (!old || !is_recorded(c, s->is_two_way) ||
	    (mirror_creates(c, s) && !(c->only_sync && k->is_down)) ||
	    define_is_shadow(s) || resolve_has_alike_names(s, entry) ||
	    !k->connector || k->connector->kind == NATIVE_NONE ||
	    !k->connector->alter.run || k->definition->list[0])
		return false;
	const Synod__Definition__Table *t = lookup_table_named(old, table);

	if (t)
		return t->has_joined && !k->is_down &&
		       lookup_side(t, k->definition->id);
	/* Without Sync.patterns, the tables that stay out were not recorded. A
	 * target may never get the table, so its backlog needs a limit, unless
	 * it is down and holds the log anyway. */
	return c->only_sync && old->patterns &&
	       (!absent_find_left_out(old, table) ||
		mirror_creates_table(old, table)) &&
	       (k->is_down || backlog_may_skip(old));
}

bool absent_is_unseen(const struct compile_connection *k,
		      const Synod__Definition__Side *side)
{
	const struct connector_look *look =
		compile_cached_table(k, side->table);

	return !side->is_source && !k->connector->traits.takes_what_comes &&
	       !k->connector->traits.has_documents &&
	       (k->is_down || (look && look->code == ERR_NOTFOUND));
}

/* Its cause is SINGLE because a target may lack it on purpose: comparisons name
 * such a table, but do not fail. An outage does not change the reason, which
 * would take a revision. */
void absent_leave_out(struct compile *c, Synod__Definition__Sync *s,
		      const char *table, const struct compile_connection *k)
{
	const Synod__Definition__LeftOut *was =
		k->is_down ? absent_find_left_out(c->only_sync, table) : NULL;
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, s->name);
	struct plan_text why = {0};

	if (!is_recorded(c, s->is_two_way) || absent_find_left_out(s, table))
		return;
	if (k->is_down)
		line_put(&why, "it is added once %s is reachable and has it",
			 k->definition->name);
	else
		line_put(&why, "it does not exist on %s", k->definition->name);
	resolve_add_left_out(c->arena, s, table,
			     was ? was->why : arena_strdup(c->arena, why.text),
			     c->env->level);
	/* One that Synod has yet to create is not missing on purpose. */
	if (old && mirror_creates_table(old, table) &&
	    (c->only_sync || absent_find_left_out(old, table)))
		return;
	s->left_out[s->n_left_out - 1]->cause =
		was ? was->cause : SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE;
}

void absent_forget_taken(Synod__Definition__Sync *s)
{
	size_t n = 0;

	for (size_t i = 0; i < s->n_left_out; i++)
		if (s->left_out[i]->cause !=
			    SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE ||
		    !lookup_table_named(s, s->left_out[i]->table))
			s->left_out[n++] = s->left_out[i];
	s->n_left_out = n;
}

const char *absent_name(struct compile *c, const struct compile_connection *k,
			const char *table)
{
	struct plan_text name = {0};

	if (k->connector->kind != NATIVE_POSTGRES || strchr(table, '.'))
		return table;
	line_put(&name, "public.%s", table);
	return arena_strdup(c->arena, name.text);
}
