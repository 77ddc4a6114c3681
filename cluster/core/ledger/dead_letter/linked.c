#include "cluster/core/ledger/dead_letter/linked.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/row/absent.h"

/* Limits the search for a row's next step. */
enum { STEPS_AHEAD = 256 };

/* A delete, or with an heir a key change. Without a key it is left out. */
struct linked_step {
	uint64_t index, id;
	uint32_t ordinal;
	struct bytes key, heir;
	bool is_removal;
};

/* The rows that are replayed together. */
struct linked {
	struct ledger_turn *t;
	struct linked_replay *all;
	uint32_t target_id, table_id;
	struct arena arena; /* of the keys */
	struct bytes *keys;
	struct linked_step *steps;
	size_t n_keys, cap_keys, n_steps, cap_steps;
};

bool linked_applies(const struct kv *kv, const struct catalog_table *table,
		    uint32_t target_id)
{
	if (!table || !table->is_two_way || !table->is_current)
		return false;
	const Synod__Definition__Side *side = catalog_side(table, target_id);
	const Synod__Definition__Table *t = table->table;

	for (size_t i = 0; i < t->n_fields; i++) {
		const connection_set sides = absent_sides_with(t, i);

		if ((sides & catalog_bit(target_id)) &&
		    (table->sources & ~sides))
			return true;
	}
	return (side && side->n_waiting) ||
	       backfill_next_table(kv, t->id - 1) == t->id;
}

/* -- finding the rows ------------------------------------------------------ */
static void index_arrivals(const struct kv *kv, struct linked_replay *all)
{
	struct ledger_letter l = {0};

	all->arrivals = map_new();
	all->seen = map_new();
	while (ledger_next_letter(kv, l.id + 1, &l)) {
		const struct change c = image_decode(l.change);

		if (c.heir.len == 0)
			continue;
		const struct chain_key chain =
			chain_of(l.connection_id, l.table_id, c.heir);
		const struct chain_key name = chain_link(&chain, l.id, 0);

		map_put(all->arrivals, chain_bytes(&name), c.key);
	}
}

void linked_replay_clear(struct linked_replay *all)
{
	if (!all->seen)
		return;
	map_free(all->arrivals);
	map_free(all->seen);
}

static struct bytes copy_key(struct linked *x, struct bytes key)
{
	if (key.len)
		key.data = arena_copy(&x->arena, key.data, key.len);
	return key;
}

static void add_key(struct linked *x, struct bytes key)
{
	const struct chain_key chain = chain_of(x->target_id, x->table_id, key);
	struct bytes found;

	if (map_get(x->all->seen, chain_bytes(&chain), &found))
		return;
	map_put(x->all->seen, chain_bytes(&chain), key);
	x->keys = mem_room(x->keys, x->n_keys, &x->cap_keys, sizeof *x->keys);
	x->keys[x->n_keys++] = copy_key(x, key);
}

static void follow_key(struct linked *x, struct bytes key)
{
	const struct chain_key chain = chain_of(x->target_id, x->table_id, key);
	struct bytes name = chain_bytes(&chain), old_key;
	struct chain_key at = chain;
	struct ledger_letter l;
	uint64_t id;

	while (map_seek(x->all->arrivals, name, true, &name, &old_key) &&
	       memcmp(name.data, chain.data, CHAIN_KEY) == 0)
		add_key(x, old_key);
	while (chain_next(x->t->w->kv, &chain, &at, &id)) {
		if (id == 0)
			continue;
		letter_get(x->t->w->kv, id, &l);
		const struct change c = image_decode(l.change);

		if (c.op != CHANGE_DELETE)
			continue;
		x->steps = mem_room(x->steps, x->n_steps, &x->cap_steps,
				    sizeof *x->steps);
		x->steps[x->n_steps++] = (struct linked_step){
			l.index,   id, l.ordinal, key, copy_key(x, c.heir),
			c.is_early};
		if (c.heir.len)
			add_key(x, c.heir);
	}
}

/* A chain ends at once, so a change that the target has yet to meet would be
 * written before the steps. */
static bool is_ready(const struct linked *x)
{
	struct ledger_turn *t = x->t;
	const uint32_t task_id =
		task_apply_id(t->table->sync->id, x->target_id);
	const struct task *task = tasks_find(t->w->tasks, task_id);
	const uint64_t passed = holds_position(
		t->w->tasks, task_id, x->table_id, task ? task->upto : 0);

	for (size_t i = 0; i < x->n_keys; i++) {
		const uint64_t last =
			row_last(verdict_load(t, x->keys[i]), x->target_id);

		if ((last > passed && last > turn_seen(t, x->target_id)) ||
		    ledger_untold(t->w->kv, x->target_id, x->table_id,
				  x->keys[i]))
			return false;
	}
	return true;
}

/* -- the steps ------------------------------------------------------------- */
static int by_place(const void *a, const void *b)
{
	const struct linked_step *x = a, *y = b;

	if (x->index != y->index)
		return x->index < y->index ? -1 : 1;
	if (x->ordinal != y->ordinal)
		return x->ordinal < y->ordinal ? -1 : 1;
	return x->id < y->id ? -1 : x->id > y->id;
}

/* Inserts are not repeated, so a key stays free until a row moves there. */
static void drop_idle_steps(struct linked *x)
{
	struct map *vacated = map_new();
	struct bytes found;
	size_t n = 0;

	for (size_t i = 0; i < x->n_steps; i++) {
		const struct linked_step s = x->steps[i];

		if (map_get(vacated, s.key, &found))
			continue;
		map_put(vacated, s.key, s.key);
		if (s.heir.len)
			map_delete(vacated, s.heir);
		x->steps[n++] = s;
	}
	x->n_steps = n;
	map_free(vacated);
}

/* The next step after s that involves the key, or NULL. */
static struct linked_step *find_step(const struct linked *x,
				     struct linked_step *s, struct bytes key)
{
	for (size_t n = 0; n < STEPS_AHEAD && ++s < x->steps + x->n_steps; n++)
		if (s->key.len && (bytes_compare(s->key, key) == 0 ||
				   bytes_compare(s->heir, key) == 0))
			return s;
	return NULL;
}

/* A row skips the keys on its way where it can: the target may reject one. */
static void shorten_step(const struct linked *x, struct linked_step *s)
{
	struct linked_step *next;

	while (s->key.len && s->heir.len && (next = find_step(x, s, s->heir)) &&
	       bytes_compare(next->key, s->heir) == 0 &&
	       (!next->heir.len || find_step(x, s, next->heir) == next)) {
		s->heir = next->heir;
		next->key.len = 0;
		if (bytes_compare(s->key, s->heir) == 0)
			s->key.len = 0;
	}
}

static void send_steps(struct linked *x)
{
	qsort(x->steps, x->n_steps, sizeof *x->steps, by_place);
	drop_idle_steps(x);
	for (struct linked_step *s = x->steps; s < x->steps + x->n_steps; s++) {
		shorten_step(x, s);
		const struct change_row row = {.op = CHANGE_DELETE,
					       .table_id = x->table_id,
					       .key = s->key,
					       .heir = s->heir,
					       .is_early = s->is_removal,
					       .is_key_changed =
						       s->heir.len > 0};

		if (s->key.len == 0)
			continue;
		turn_emit(x->t, catalog_bit(x->target_id),
			  image_encode(&row, &x->arena));
		x->t->ordinal++;
	}
}

/* A single row needs no steps if its winning version replaces all of it. */
static bool needs_steps(const struct linked *x)
{
	if (x->n_keys != 1 || x->n_steps == 0)
		return x->n_steps > 0;
	const struct ledger_row *r = verdict_load(x->t, x->keys[0]);

	return r->is_known && !image_is_delete(r->image) &&
	       r->maker != x->target_id;
}

bool linked_replay(struct ledger_turn *t, struct linked_replay *all,
		   const struct ledger_letter *letter)
{
	struct linked x = {.t = t,
			   .all = all,
			   .target_id = letter->connection_id,
			   .table_id = letter->table_id};
	const uint64_t n_letters = t->l->figures.n_letters;

	t->table = catalog_table(t->w->catalog, x.table_id);
	if (!all->seen)
		index_arrivals(t->w->kv, all);
	arena_init(&x.arena, 4096);
	add_key(&x, letter->key);
	for (size_t i = 0; i < x.n_keys; i++)
		follow_key(&x, x.keys[i]);
	if (x.n_steps && !is_ready(&x))
		x.n_keys = 0;
	else if (needs_steps(&x))
		send_steps(&x);
	for (size_t i = 0; i < x.n_keys; i++)
		replay_row_to(t, x.target_id, x.table_id, x.keys[i]);
	arena_free(&x.arena);
	free(x.keys);
	free(x.steps);
	return t->l->figures.n_letters < n_letters;
}
