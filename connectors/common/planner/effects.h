/* Effects: what the changes so far have done to each value, index and table, as
 * sets of the graph. The rules describe the next change by the sets that it
 * waits for and those that it joins.
 *
 * Pure; one thread. Only dependencies.c and the rules use it. */
#ifndef CONNECTORS_COMMON_PLANNER_EFFECTS_H
#define CONNECTORS_COMMON_PLANNER_EFFECTS_H

#include "connectors/common/planner/transition.h"

/* What changes do to a value, and the two sets of a table. */
enum plan_effect { TAKES, RELEASES, USES, EFFECT__N };
enum { TABLE_CHANGES, TABLE_BARRIERS };

/* The sets of one value, index or table. Two values whose names are equal by
 * accident only get needless edges. */
struct effect_entry {
	uint64_t name;
	struct graph_set sets[EFFECT__N];
	union {
		/* Of a value: a change has taken or released it. */
		bool has_changed;
		/* Of a table: the last cascade that reached it, and the place
		 * from 1 of the definition that last wrote it. */
		struct {
			uint32_t cascade, writer;
		};
		uint64_t destination; /* see rules_certain.c */
	};
};

struct effect_sets {
	struct graph_set **list;
	size_t n, cap;
};

struct effects {
	enum dependencies_mode mode;
	struct arena arena;
	struct effect_entry **entries;
	size_t n_entries, cap_entries; /* a power of two */
	uint32_t n_changes;
	struct transition_scratch scratch;

	/* These describe the change that is being added. It joins `repeats`
	 * only if it is not merged, because its row's item is in them. */
	struct effect_sets waits, joins, repeats, hints;
	uint64_t *digests; /* of its values afterward, by slot */
	size_t cap_digests;
	bool is_barrier;
	bool moves_children; /* it changes an index that is_followed */
};

void effects_init(struct effects *s, enum dependencies_mode mode);
void effects_clear(struct effects *s);
/* Starts the description of a change of this table. */
void effects_begin_change(struct effects *s, const struct model_table *t);

/* `id` is that of an index. NULL: there is no such entry yet. */
struct effect_entry *effects_find(const struct effects *s, uint32_t id,
				  uint64_t digest);
/* Likewise, but creates it. */
struct effect_entry *effects_get(struct effects *s, uint32_t id,
				 uint64_t digest);
struct effect_entry *effects_of_table(struct effects *s,
				      const struct model_table *t);

static inline void effects_note(struct effect_sets *sets, struct graph_set *set)
{
	sets->list = mem_room(sets->list, sets->n, &sets->cap, sizeof(void *));
	sets->list[sets->n++] = set;
}

/* A value without a name matches all others of its index. */
static inline bool effects_is_named(const struct model_index *x,
				    uint64_t digest)
{
	return x->is_exact && digest != DIGEST_UNKNOWN;
}

void effects_await(struct effects *s, enum plan_effect effect,
		   const struct model_index *x, uint64_t digest);
void effects_announce(struct effects *s, struct effect_sets *to,
		      enum plan_effect effect, const struct model_index *x,
		      uint64_t digest);
/* All later changes of the table wait for this one. With `is_whole`, it also
 * waits for all earlier ones. */
void effects_lock_table(struct effects *s, const struct model_table *t,
			bool is_whole);

#endif
