#include "connectors/common/planner/effects.h"

#include <stdlib.h>

enum { BLOCK_BYTES = 32 << 10, BUCKETS_FIRST = 64 };

/* The digests that name the entries of a table, and those of an index for any
 * value and for unknown values. */
enum { NAME_TABLE = DIGEST__N, NAME_ANY, NAME_UNKNOWN };

void effects_init(struct effects *s, enum dependencies_mode mode)
{
	*s = (struct effects){.mode = mode,
			      .entries =
				      mem_zero(BUCKETS_FIRST, sizeof(void *)),
			      .cap_entries = BUCKETS_FIRST};
	arena_init(&s->arena, BLOCK_BYTES);
}

void effects_clear(struct effects *s)
{
	arena_free(&s->arena);
	transition_scratch_clear(&s->scratch);
	free(s->entries);
	free(s->waits.list);
	free(s->joins.list);
	free(s->repeats.list);
	free(s->hints.list);
	free(s->digests);
}

void effects_begin_change(struct effects *s, const struct model_table *t)
{
	s->waits.n = s->joins.n = s->repeats.n = s->hints.n = 0;
	s->n_changes++;
	s->is_barrier = s->moves_children = false;
	if (s->cap_digests < t->n_slots) {
		s->cap_digests = t->n_slots;
		s->digests = mem_grow(s->digests,
				      s->cap_digests * sizeof *s->digests);
	}
}

/* -- entries --------------------------------------------------------------- */
static struct effect_entry **find_entry(const struct effects *s, uint64_t name)
{
	for (size_t i = name;; i++) {
		struct effect_entry **at =
			&s->entries[i & (s->cap_entries - 1)];

		if (!*at || (*at)->name == name)
			return at;
	}
}

static void grow_entries(struct effects *s)
{
	struct effect_entry **old = s->entries;
	const size_t n_old = s->cap_entries;

	s->cap_entries *= 4;
	s->entries = mem_zero(s->cap_entries, sizeof(void *));
	for (size_t i = 0; i < n_old; i++)
		if (old[i])
			*find_entry(s, old[i]->name) = old[i];
	free(old);
}

static uint64_t name_entry(uint32_t id, uint64_t digest)
{
	const uint64_t name =
		(digest + ((uint64_t)id << 3)) * UINT64_C(0x9e3779b97f4a7c15);

	return name ^ name >> 32;
}

struct effect_entry *effects_find(const struct effects *s, uint32_t id,
				  uint64_t digest)
{
	return *find_entry(s, name_entry(id, digest));
}

struct effect_entry *effects_get(struct effects *s, uint32_t id,
				 uint64_t digest)
{
	const uint64_t name = name_entry(id, digest);

	if (2 * s->n_entries >= s->cap_entries)
		grow_entries(s);
	struct effect_entry **at = find_entry(s, name);

	if (!*at) {
		*at = arena_zero(&s->arena, 1, sizeof **at);
		(*at)->name = name;
		s->n_entries++;
	}
	return *at;
}

struct effect_entry *effects_of_table(struct effects *s,
				      const struct model_table *t)
{
	return effects_get(s, t->first, NAME_TABLE);
}

/* -- waiting for effects, and announcing them -------------------------------
 */
void effects_await(struct effects *s, enum plan_effect effect,
		   const struct model_index *x, uint64_t digest)
{
	if (!effects_is_named(x, digest)) {
		effects_note(&s->waits,
			     &effects_get(s, x->id, NAME_ANY)->sets[effect]);
		return;
	}
	struct effect_entry *value = effects_find(s, x->id, digest);

	if (value)
		effects_note(&s->waits, &value->sets[effect]);
	effects_note(&s->waits,
		     &effects_get(s, x->id, NAME_UNKNOWN)->sets[effect]);
}

void effects_announce(struct effects *s, struct effect_sets *to,
		      enum plan_effect effect, const struct model_index *x,
		      uint64_t digest)
{
	const uint64_t name =
		effects_is_named(x, digest) ? digest : NAME_UNKNOWN;
	struct effect_entry *value = effects_get(s, x->id, name);

	value->has_changed |= effect != USES;
	effects_note(to, &value->sets[effect]);
	effects_note(to, &effects_get(s, x->id, NAME_ANY)->sets[effect]);
}

void effects_lock_table(struct effects *s, const struct model_table *t,
			bool is_whole)
{
	struct effect_entry *table = effects_of_table(s, t);

	if (is_whole)
		effects_note(&s->waits, &table->sets[TABLE_CHANGES]);
	effects_note(&s->waits, &table->sets[TABLE_BARRIERS]);
	effects_note(&s->joins, &table->sets[TABLE_BARRIERS]);
}
