/* Resolves `batch_every` and `batch_window`. */
#include "proto/batching.h"
#include "base/check.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"

enum { WINDOW_EVERY_MS = 60 * 1000 };

/* Conflicts are detected from the echo of each change, and grow with delay. */
static void refuse_two_way(struct compile *c, const struct yaml_node *key,
			   const char *name)
{
	config_problem_add(
		c->problems, key->place, PROBLEM_CONFLICT,
		"'%s' is only for one-way syncs, "
		"because conflict detection needs each version of a row applied in order; "
		"remove it",
		name);
}

Synod__Definition__Batching *resolve_batching(struct compile *c,
					      const struct define_sync *s)
{
	const struct yaml_node *key =
		s->batch_every_key ? s->batch_every_key : s->batch_window_key;
	const char *name = s->batch_every_key ? "batch_every" : "batch_window";
	Synod__Definition__Batching b = SYNOD__DEFINITION__BATCHING__INIT;

	if (s->is_two_way && s->breaker.fallback.key)
		refuse_two_way(c, s->breaker.fallback.key, "fallback");
	if (!key)
		return NULL;
	if (s->is_two_way) {
		refuse_two_way(c, key, name);
		return NULL;
	}
	if (c->env->level < LEVEL_BATCHING) {
		config_problem_add(c->problems, key->place, PROBLEM_CONFLICT,
				   "'%s' requires all nodes to be upgraded; "
				   "finish the upgrade, or remove it",
				   name);
		return NULL;
	}
	if (s->batch_window)
		CHECK(batching_parse_window(s->batch_window, &b));
	if (s->breaker.fallback.key)
		line_add(
			c->plan, LINE_WARNING, of_sync(s->name),
			"`fallback` has no effect, because `%s` already writes every change in a batch",
			name);
	b.every_ms = s->batch_every_key ? (uint32_t)s->batch_every_ms
					: WINDOW_EVERY_MS;
	return arena_copy(c->arena, &b, sizeof b);
}
