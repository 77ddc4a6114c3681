/* Rejects two syncs into a destination that allows one writer
 * (connector.sole_options), whether they use one connection or two with equal
 * options. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "proto/lookup.h"

struct writer {
	const Synod__Definition__Sync *sync;
	const struct compile_connection *into;
};

static const char *value_of(const Synod__Definition__Connection *k,
			    const char *option)
{
	for (size_t i = 0; i < k->n_options; i++)
		if (strcmp(k->options[i]->name, option) == 0)
			return k->options[i]->value;
	return "";
}

static bool is_one_place(const struct compile_connection *a,
			 const struct compile_connection *b)
{
	if (a->connector != b->connector)
		return false;
	for (const char *const *o = a->connector->sole_options; *o; o++)
		if (strcmp(value_of(a->definition, *o),
			   value_of(b->definition, *o)) != 0)
			return false;
	return true;
}

static bool writes(const Synod__Definition__Sync *s, uint32_t connection_id)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(s->tables[i], connection_id);

		if (side && side->is_target)
			return true;
	}
	return false;
}

static void refuse_second(struct compile *c, const struct writer *earlier,
			  size_t n, const struct writer *w)
{
	const char *option = w->into->connector->sole_options[0];

	for (size_t i = 0; i < n; i++) {
		if (!is_one_place(earlier[i].into, w->into))
			continue;
		line_add(
			c->plan, LINE_FAILED, of_sync(w->sync->name),
			"%s has the %s %s, which allows only one writer, "
			"but sync %s already writes to it through %s; "
			"put the tables in one sync, or use a connection with a different %s",
			w->into->definition->name, option,
			value_of(w->into->definition, option),
			earlier[i].sync->name,
			earlier[i].into->definition->name, option);
		return;
	}
}

void check_single_writers(struct compile *c)
{
	const Synod__Definition__Definition *d = c->out;
	size_t n = 0;

	for (size_t i = 0; i < d->n_syncs; i++)
		n += d->syncs[i]->n_connection_ids;
	struct writer *list = arena_zero(c->arena, n + 1, sizeof *list);
	n = 0;
	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_connection_ids; j++) {
			const uint32_t id = d->syncs[i]->connection_ids[j];
			const struct writer w = {d->syncs[i],
						 compile_connection_of(c, id)};

			if (!w.into || !w.into->connector ||
			    !w.into->connector->sole_options ||
			    !writes(w.sync, id))
				continue;
			refuse_second(c, list, n, &w);
			list[n++] = w;
		}
}
