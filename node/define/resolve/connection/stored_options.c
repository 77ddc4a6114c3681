/*
 * Fits the options of a connection that are trees
 * (connectors/interface/option_tree.h) to the cluster: to its feature version,
 * and to the active definition.
 *
 * A built-in API description must stay usable during a rolling upgrade, so its
 * newer keys are omitted there. A newer key that the operator wrote is an
 * error. Pure; the result lives in the arena of the compilation.
 */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"
#include "proto/lookup.h"

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the YAML was. */
static struct connector_tree *copy_tree(const struct connector_tree *t,
					struct arena *arena)
{
	struct connector_tree *copy = arena_copy(arena, t, sizeof *t);
	struct connector_tree **tail = &copy->first;

	copy->next = NULL;
	for (const struct connector_tree *m = t->first; m; m = m->next) {
		*tail = copy_tree(m, arena);
		tail = &(*tail)->next;
	}
	return copy;
}

static void refuse_key(struct compile *c, const struct define_connection *k,
		       const struct connector_tree *key)
{
	const struct yaml_node *written = key->origin;

	config_problem_add(
		c->problems, written->place, PROBLEM_CONFLICT,
		"connection '%.64s': '%.64s' requires all nodes to be upgraded; "
		"finish the upgrade first (synodctl node list -o wide)",
		k->name, key->name);
}

/*
 * Removes the keys that the cluster does not support yet. Returns false if one
 * was essential, so that the enclosing table or field must be removed too.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static bool drop_newer(struct compile *c, const struct define_connection *k,
		       const struct connector_option *words,
		       struct connector_tree *t)
{
	bool is_usable = true;

	for (struct connector_tree **at = &t->first; words && *at;) {
		struct connector_tree *m = *at;
		const struct connector_option *w = define_word(words, m->name);
		bool is_kept = true;

		if (w && w->level > c->env->level) {
			if (m->origin)
				refuse_key(c, k, m);
			is_usable &= !w->is_essential;
			is_kept = false;
		} else if (w && !drop_newer(c, k, w->below, m)) {
			is_usable &= strcmp(w->name, "*") == 0;
			is_kept = false;
		}
		if (is_kept)
			at = &m->next;
		else
			*at = m->next;
	}
	return is_usable;
}

const struct connector_tree *stored_options(struct compile *c,
					    const struct define_connection *k)
{
	const struct connector *kind = k->connector;
	const Synod__Definition__Connection *old =
		lookup_connection_named(c->env->current, k->name);

	if (!k->tree)
		return NULL;
	struct connector_tree *options = copy_tree(k->tree, c->arena);

	if (old && strcmp(old->type, k->type) == 0 && kind->trees.carry_over)
		kind->trees.carry_over(options, c->env->current, old, c->arena);
	(void)drop_newer(c, k, kind->options, options);
	return options;
}

const char *stored_value(struct compile *c,
			 const struct connector_tree *options,
			 const struct connector_option *option)
{
	const struct connector_tree *m =
		connector_tree_at(options, option->name);

	if (!m || m->kind == CONNECTOR_TREE_NULL)
		return NULL;
	return m->kind == CONNECTOR_TREE_MAPPING
		       ? connector_tree_json(m, c->arena)
		       : m->text;
}
