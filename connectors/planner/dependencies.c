#include "connectors/planner/dependencies.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/planner/transition.h"

enum { BLOCK_BYTES = 32 << 10, BUCKETS_FIRST = 64 };

/* What changes do to a value, and the two sets of a table. */
enum event { TAKES, RELEASES, USES, EVENT__N };
enum { TABLE_CHANGES, TABLE_BARRIERS };

/* The digests that name the entries of a table, and those of an index for any
 * value and for unknown values. */
enum { NAME_TABLE = DIGEST__N, NAME_ANY, NAME_UNKNOWN };

/* The sets of one value, index or table. Two values whose names are equal by
 * accident only get needless edges. */
struct entry {
	uint64_t name;
	struct graph_set sets[EVENT__N];
	union {
		/* Of a value: a change has taken or released it. */
		bool has_changed;
		/* Of a table: the last cascade that reached it, and the place
		 * from 1 of the definition that last wrote it. */
		struct {
			uint32_t cascade, writer;
		};
	};
};

struct key_bucket {
	uint32_t hash, item; /* from 1; 0: the bucket is free */
};

struct set_list {
	struct graph_set **list;
	size_t n, cap;
};

struct dependencies_state {
	enum dependencies_mode mode;
	struct arena arena;
	struct entry **entries;
	size_t n_entries, cap_entries; /* a power of two */
	struct key_bucket *keys;
	size_t n_keys, cap_keys; /* a power of two */
	uint32_t barrier;        /* the last one; 0: there is none */
	uint32_t n_changes;
	struct transition_scratch scratch;

	/* These describe the change that is being added. It joins `repeats`
	 * only if it is not merged, because its row's item is in them. */
	struct set_list waits, joins, repeats, hints;
	uint64_t *digests;
	size_t cap_digests;
	bool is_barrier;
	bool moves_children; /* it changes an index that is_followed */
};

void dependencies_init(struct dependencies *d, enum dependencies_mode mode)
{
	struct dependencies_state *s = mem_zero(1, sizeof *s);

	*d = (struct dependencies){.state = s};
	s->mode = mode;
	arena_init(&s->arena, BLOCK_BYTES);
	s->cap_entries = s->cap_keys = BUCKETS_FIRST;
	s->entries = mem_zero(s->cap_entries, sizeof(void *));
	s->keys = mem_zero(s->cap_keys, sizeof *s->keys);
}

void dependencies_clear(struct dependencies *d)
{
	struct dependencies_state *s = d->state;

	if (s) {
		arena_free(&s->arena);
		transition_scratch_clear(&s->scratch);
		free(s->entries);
		free(s->keys);
		free(s->waits.list);
		free(s->joins.list);
		free(s->repeats.list);
		free(s->hints.list);
		free(s->digests);
		free(s);
	}
	graph_clear(&d->graph);
	free(d->items);
	*d = (struct dependencies){0};
}

size_t dependencies_bytes(const struct dependencies *d)
{
	const struct dependencies_state *s = d->state;

	return graph_bytes(&d->graph) + d->n_items * sizeof *d->items +
	       s->arena.used_bytes + s->cap_entries * sizeof(void *) +
	       s->cap_keys * sizeof *s->keys;
}

/* -- entries --------------------------------------------------------------- */
static struct entry **find_entry(const struct dependencies_state *s,
				 uint64_t name)
{
	for (size_t i = name;; i++) {
		struct entry **at = &s->entries[i & (s->cap_entries - 1)];

		if (!*at || (*at)->name == name)
			return at;
	}
}

static void grow_entries(struct dependencies_state *s)
{
	struct entry **old = s->entries;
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

static struct entry *get_entry(struct dependencies_state *s, uint32_t id,
			       uint64_t digest)
{
	const uint64_t name = name_entry(id, digest);

	if (2 * s->n_entries >= s->cap_entries)
		grow_entries(s);
	struct entry **at = find_entry(s, name);

	if (!*at) {
		*at = arena_zero(&s->arena, 1, sizeof **at);
		(*at)->name = name;
		s->n_entries++;
	}
	return *at;
}

static struct entry *table_entry(struct dependencies_state *s,
				 const struct model_table *t)
{
	return get_entry(s, t->first, NAME_TABLE);
}

/* -- the last item of each row --------------------------------------------- */
static void grow_keys(struct dependencies_state *s)
{
	struct key_bucket *old = s->keys;
	const size_t n_old = s->cap_keys;

	s->cap_keys *= 4;
	s->keys = mem_zero(s->cap_keys, sizeof *s->keys);
	for (size_t i = 0; i < n_old; i++) {
		size_t at = old[i].hash & (s->cap_keys - 1);

		if (!old[i].item)
			continue;
		while (s->keys[at].item)
			at = (at + 1) & (s->cap_keys - 1);
		s->keys[at] = old[i];
	}
	free(old);
}

/* The row's bucket, or the free one in which it belongs. */
static struct key_bucket *find_key(struct dependencies *d,
				   const struct dependencies_change *c)
{
	struct dependencies_state *s = d->state;
	const struct bytes key = c->change->key;
	const uint32_t hash =
		(uint32_t)digest64_seed(key.data, key.len, c->table->place);

	if (2 * s->n_keys >= s->cap_keys)
		grow_keys(s);
	for (size_t i = hash;; i++) {
		struct key_bucket *b = &s->keys[i & (s->cap_keys - 1)];

		if (!b->item) {
			b->hash = hash;
			return b;
		}
		const struct dependencies_item *item = &d->items[b->item - 1];

		if (b->hash == hash && item->table == c->table &&
		    bytes_compare(item->key, key) == 0)
			return b;
	}
}

/* -- waiting for events, and announcing them ------------------------------- */
static void note(struct set_list *sets, struct graph_set *set)
{
	sets->list = mem_room(sets->list, sets->n, &sets->cap, sizeof(void *));
	sets->list[sets->n++] = set;
}

static bool is_named(const struct model_index *x, uint64_t digest)
{
	return x->is_exact && digest != DIGEST_UNKNOWN;
}

static void await(struct dependencies_state *s, enum event event,
		  const struct model_index *x, uint64_t digest)
{
	if (!is_named(x, digest)) {
		note(&s->waits, &get_entry(s, x->id, NAME_ANY)->sets[event]);
		return;
	}
	struct entry *value = *find_entry(s, name_entry(x->id, digest));

	if (value)
		note(&s->waits, &value->sets[event]);
	note(&s->waits, &get_entry(s, x->id, NAME_UNKNOWN)->sets[event]);
}

static void announce(struct dependencies_state *s, struct set_list *to,
		     enum event event, const struct model_index *x,
		     uint64_t digest)
{
	const uint64_t name = is_named(x, digest) ? digest : NAME_UNKNOWN;
	struct entry *value = get_entry(s, x->id, name);

	value->has_changed |= event != USES;
	note(to, &value->sets[event]);
	note(to, &get_entry(s, x->id, NAME_ANY)->sets[event]);
}

/* All later changes of the table wait for this one. With `is_whole`, it also
 * waits for all earlier ones. */
static void lock_table(struct dependencies_state *s,
		       const struct model_table *t, bool is_whole)
{
	struct entry *table = table_entry(s, t);

	if (is_whole)
		note(&s->waits, &table->sets[TABLE_CHANGES]);
	note(&s->waits, &table->sets[TABLE_BARRIERS]);
	note(&s->joins, &table->sets[TABLE_BARRIERS]);
}

/* -- cascades -------------------------------------------------------------- */
/* Unknown rows of this table change, by a foreign key's action or because they
 * follow a new key, which they do whatever their foreign key says. The
 * recursion enters each table once for a change. */
static void follow_cascade(struct dependencies_state *s,
			   const struct model_table *t, bool is_new_key)
{
	struct entry *table = table_entry(s, t);

	s->is_barrier |= t->has_opaque_writes || t->has_opaque_deletes ||
			 (is_new_key && t->has_opaque_key_changes);
	if (table->cascade == s->n_changes || s->is_barrier)
		return;
	table->cascade = s->n_changes;
	for (const struct model_reference *r = t->references; r; r = r->next)
		announce(s, &s->joins, USES, r->index, DIGEST_UNKNOWN);
	for (const struct model_reference *r = t->children; r;
	     r = r->next_child) {
		lock_table(s, r->child, true);
		if (is_new_key || r->acts_on_delete || r->acts_on_update)
			follow_cascade(s, r->child, is_new_key);
	}
}

/* The change involves two keys, so it orders its whole table. */
static void follow_key_change(struct dependencies_state *s,
			      const struct model_table *t)
{
	lock_table(s, t, true);
	for (const struct model_reference *r = t->references; r; r = r->next)
		await(s, TAKES, r->index, DIGEST_UNKNOWN);
	follow_cascade(s, t, true);
	for (uint32_t i = 0; i < t->n_slots; i++)
		s->digests[i] = DIGEST_UNKNOWN;
}

/* The release already waits for the children that used its value, so the other
 * earlier changes of their table are free to follow it. */
static void start_cascades(struct dependencies_state *s,
			   const struct model_table *t,
			   const struct model_index *x, bool is_delete)
{
	for (const struct model_reference *r = t->children; r;
	     r = r->next_child) {
		if (r->index != x ||
		    !(is_delete ? r->acts_on_delete : r->acts_on_update))
			continue;
		lock_table(s, r->child, false);
		follow_cascade(s, r->child, false);
	}
}

/* -- the rules ------------------------------------------------------------- */
static void release_value(struct dependencies_state *s,
			  const struct transition_row *row,
			  const struct model_index *x, uint64_t digest)
{
	const struct model_table *t = row->change->table;

	announce(s, &s->joins, RELEASES, x, digest);
	if (!x->is_referenced)
		return;
	/* One statement may delete a row before the rows that reference it.
	 * Such deletes stay together if they all wait for the same items. */
	await(s, USES, x, t->is_self_referencing ? DIGEST_UNKNOWN : digest);
	start_cascades(s, t, x, row->is_delete);
}

/* A statement may insert a row after the rows that reference it, because most
 * databases check foreign keys at its end. */
static void hint_at_children(struct dependencies_state *s,
			     const struct transition_row *row,
			     const struct model_index *x, uint64_t digest)
{
	if (!is_named(x, digest) ||
	    !(row->change->is_insert || row->change->change->op == CHANGE_READ))
		return;
	struct entry *value = *find_entry(s, name_entry(x->id, digest));

	if (value && !value->has_changed)
		note(&s->hints, &value->sets[USES]);
}

static void follow_index(struct dependencies_state *s,
			 const struct transition_row *row,
			 const struct model_index *x)
{
	const struct transition v =
		transition_of(row, &x->columns, x->is_exact, &s->scratch);

	s->digests[x->columns.slot] = v.after;
	/* The children follow each value that the row has had, so none of these
	 * may be skipped. */
	s->moves_children |= x->is_followed && (v.is_released || v.is_taken);
	if (v.is_released)
		release_value(s, row, x, v.before);
	if (v.is_taken && x->is_unique)
		await(s, RELEASES, x, v.after);
	if (v.is_taken && x->is_referenced) {
		hint_at_children(s, row, x, v.after);
		announce(s, &s->joins, TAKES, x, v.after);
	}
}

/* An update that sets a unique column locks its row against the foreign key
 * checks of other sessions, even if the value stays the same. */
static void follow_row_lock(struct dependencies_state *s,
			    const struct model_table *t)
{
	bool has_unique = false;

	for (const struct model_index *x = t->indexes; x; x = x->next)
		has_unique |= x->is_unique;
	for (const struct model_index *x = t->indexes; x && has_unique;
	     x = x->next) {
		const uint64_t digest = s->digests[x->columns.slot];

		if (!x->is_referenced || digest == DIGEST_NONE)
			continue;
		await(s, USES, x, digest);
		announce(s, &s->joins, TAKES, x, digest);
	}
}

static void follow_reference(struct dependencies_state *s,
			     const struct transition_row *row,
			     const struct model_reference *r)
{
	const struct transition v =
		transition_of(row, &r->columns, true, &s->scratch);

	s->digests[r->columns.slot] = v.after;
	if (v.is_released)
		announce(s, &s->joins, USES, r->index, v.before);
	/* In a bidirectional table, an insert may overwrite a row of the target
	 * that has another parent, whose cascade must then miss it. */
	if (v.is_taken && !row->previous && r->acts_on_delete &&
	    r->child->facts.table->is_two_way)
		announce(s, &s->joins, USES, r->index, DIGEST_UNKNOWN);
	if (v.after == DIGEST_NONE)
		return;
	if (v.is_taken)
		await(s, TAKES, r->index, v.after);
	announce(s, v.is_taken ? &s->joins : &s->repeats, USES, r->index,
		 v.after);
}

static bool is_barrier(const struct dependencies_state *s,
		       const struct transition_row *row)
{
	const struct change *c = row->change->change;
	const struct model_table *t = row->change->table;

	return t->has_opaque_writes || c->op == CHANGE_TRUNCATE ||
	       (row->is_delete &&
		(t->has_opaque_deletes || s->mode == DEPENDENCIES_CAUTIOUS));
}

static bool changes_key(const struct dependencies_change *c)
{
	return c->is_key_change || change_other_key(c->change).len;
}

/* May any other change of the table be of the same row? Inserts into a table
 * without a key are of different rows. The keys of two definitions of one table
 * cannot be compared. */
static bool may_be_any_row(const struct transition_row *row,
			   const struct entry *table)
{
	const struct model_table *t = row->change->table;

	if (table->writer && table->writer != t->place + 1)
		return true;
	return t->is_keyless ? row->is_delete : !t->facts.has_exact_key;
}

/* Fills the state's description of the change. */
static void apply_rules(struct dependencies_state *s,
			const struct transition_row *row, struct entry *table)
{
	const struct model_table *t = row->change->table;

	s->waits.n = s->joins.n = s->repeats.n = s->hints.n = 0;
	s->n_changes++;
	s->is_barrier = is_barrier(s, row);
	s->moves_children = false;
	if (s->cap_digests < t->n_slots) {
		s->cap_digests = t->n_slots;
		s->digests = mem_grow(s->digests,
				      s->cap_digests * sizeof *s->digests);
	}
	note(&s->waits, &table->sets[TABLE_BARRIERS]);
	note(&s->repeats, &table->sets[TABLE_CHANGES]);
	if (may_be_any_row(row, table) ||
	    (row->is_delete && t->is_self_referencing))
		lock_table(s, t, true);
	table->writer = t->place + 1;
	if (changes_key(row->change)) {
		follow_key_change(s, t);
		return;
	}
	for (const struct model_index *x = t->indexes; x; x = x->next)
		follow_index(s, row, x);
	if (s->mode == DEPENDENCIES_SESSIONS && !row->change->is_insert)
		follow_row_lock(s, t);
	for (const struct model_reference *r = t->references; r; r = r->next)
		follow_reference(s, row, r);
}

/* -- merging --------------------------------------------------------------- */
static bool must_exist(const struct dependencies_change *c)
{
	return c->change->op == CHANGE_PATCH ||
	       (c->change->op == CHANGE_PUT && c->must_exist);
}

static bool is_separate(const struct dependencies_state *s,
			const struct dependencies_change *c)
{
	const enum change_op op = c->change->op;

	return s->mode != DEPENDENCIES_MERGE || s->is_barrier ||
	       c->is_separate || changes_key(c) ||
	       c->table->facts.forbids_merging ||
	       !c->table->facts.has_exact_key || change_is_removal(c->change) ||
	       (op != CHANGE_PUT && op != CHANGE_PATCH && op != CHANGE_DELETE);
}

/* Does one change do what the item and the change do in turn? An update of a
 * missing row is rejected, which a later change must not hide. A row that is
 * deleted and inserted again loses its children and its other columns. InnoDB
 * does not delete a row that still references itself. */
static bool may_combine(const struct dependencies_item *item,
			const struct dependencies_change *c)
{
	const struct model_table *t = c->table;

	if (c->change->op == CHANGE_DELETE)
		return item->op != CHANGE_PATCH && !item->moves_children &&
		       !t->is_self_referencing;
	if (item->op != CHANGE_DELETE)
		return !item->must_exist || must_exist(c);
	return !must_exist(c) && !t->may_be_referenced &&
	       t->facts.has_only_fields && transition_is_whole(c);
}

static bool may_merge(const struct dependencies_state *s,
		      const struct dependencies_item *item,
		      const struct dependencies_change *c)
{
	if (item->is_separate || is_separate(s, c) || s->moves_children ||
	    item->node < s->barrier || !may_combine(item, c))
		return false;
	for (size_t i = 0; i < s->waits.n; i++)
		if (!graph_may_wait(s->waits.list[i], item->node))
			return false;
	return true;
}

static void merge_into(struct dependencies_item *item,
		       const struct dependencies_change *c)
{
	if (item->op == CHANGE_DELETE || c->change->op == CHANGE_DELETE) {
		item->op = (uint8_t)c->change->op;
		item->must_exist = false;
	} else if (item->must_exist && c->change->op == CHANGE_PATCH) {
		item->op = CHANGE_PATCH;
	}
}

/* -- adding a change ------------------------------------------------------- */
/* `previous` is the node of the row's last item, or 0. */
static struct dependencies_item *add_item(struct dependencies *d,
					  const struct dependencies_change *c,
					  uint32_t previous)
{
	struct dependencies_state *s = d->state;
	const struct bytes key = c->change->key;
	const size_t digest_bytes = c->table->n_slots * sizeof(uint64_t);
	void *memory = arena_alloc(&s->arena, digest_bytes + key.len + 1);

	for (size_t i = 0; i < s->waits.n; i++)
		graph_gather(&d->graph, s->waits.list[i]);
	const uint32_t node = graph_add_node(&d->graph, (uint32_t)d->n_items);

	if (key.len)
		memcpy((uint8_t *)memory + digest_bytes, key.data, key.len);
	d->items =
		mem_room(d->items, d->n_items, &d->cap_items, sizeof *d->items);
	d->items[d->n_items] = (struct dependencies_item){
		.table = c->table,
		.key = {(uint8_t *)memory + digest_bytes, key.len},
		.digests = memory,
		.node = node,
		.previous = previous,
		.op = (uint8_t)c->change->op,
		.must_exist = must_exist(c),
		.is_separate = is_separate(s, c),
		.moves_children = s->moves_children};
	graph_add_edge(&d->graph, previous, node);
	graph_add_edge(&d->graph, s->barrier, node);
	for (uint32_t i = s->barrier + 1; s->is_barrier && i < node; i++)
		graph_add_edge(&d->graph, i, node);
	if (s->is_barrier)
		s->barrier = node;
	return &d->items[d->n_items++];
}

/* The waits come first, so that a change does not wait for itself. */
static void connect_item(struct dependencies *d, struct dependencies_item *item,
			 bool is_merged)
{
	const struct dependencies_state *s = d->state;

	for (size_t i = 0; i < s->waits.n; i++)
		graph_wait(&d->graph, s->waits.list[i], item->node);
	for (size_t i = 0; i < s->hints.n; i++)
		graph_hint(&d->graph, item->node, s->hints.list[i]);
	for (size_t i = 0; i < s->joins.n; i++)
		graph_join(&d->graph, s->joins.list[i], item->node);
	for (size_t i = 0; i < s->repeats.n && !is_merged; i++)
		graph_join(&d->graph, s->repeats.list[i], item->node);
	for (uint32_t i = 0; i < item->table->n_slots; i++)
		item->digests[i] = s->digests[i];
}

uint32_t dependencies_add(struct dependencies *d,
			  const struct dependencies_change *c)
{
	struct dependencies_state *s = d->state;
	struct entry *table = table_entry(s, c->table);
	struct key_bucket *bucket =
		c->table->is_keyless ? NULL : find_key(d, c);
	struct dependencies_item *item =
		bucket && bucket->item ? &d->items[bucket->item - 1] : NULL;
	/* A barrier or a cascade may have changed the row since. */
	const bool is_current = item && item->node > s->barrier &&
				item->node > table->sets[TABLE_BARRIERS].latest;
	const struct transition_row row =
		transition_begin(c, is_current ? item : NULL, &s->scratch);

	apply_rules(s, &row, table);
	const bool is_merged = item && may_merge(s, item, c);

	if (is_merged) {
		merge_into(item, c);
	} else {
		s->n_keys += bucket && !item;
		item = add_item(d, c, item ? item->node : 0);
		if (bucket)
			bucket->item = (uint32_t)d->n_items;
	}
	connect_item(d, item, is_merged);
	return (uint32_t)(item - d->items);
}
