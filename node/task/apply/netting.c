#include "node/task/apply/netting.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/task/task.h"

enum { BLOCK_BYTES = 256 * 1024, BUCKETS_FIRST = 1024 };

/* A change that will be written. Slots are numbered from 1 in log order. */
struct slot {
	uint8_t *data; /* the encoded change */
	struct bytes key, values;
	uint64_t index;
	int64_t stamp_us;
	uint32_t len, cap, n_values;
	uint32_t table, ordinal, source_id;
	uint32_t appeared; /* the last slot that created or deleted the row */
	uint32_t deleted;  /* of a DELETE: netting.n_commits when it came */
	uint8_t op;
	bool is_insert, is_early, is_decided;
	bool is_closed;  /* nothing is merged into it */
	bool is_fixed;   /* no change passes it */
	bool is_dropped; /* it is not written after all */
};

struct bucket {
	uint32_t hash, slot; /* the row's last one; 0: the bucket is free */
};

/* Slot numbers, for the tables that are one in the target. */
struct table_state {
	uint32_t last;   /* its last slot */
	uint32_t closed; /* nothing is merged into the slots up to here */
};

struct placed {
	uint32_t run, rank, slot;
};

struct netting {
	const struct netting_table *tables;
	struct table_state *states;
	size_t n_tables;
	struct arena arena;
	struct slot *slots;
	size_t n_slots, cap_slots;
	struct bucket *buckets;
	size_t n_buckets, n_keys; /* the first is a power of two */
	uint32_t removal;         /* the last slot that may start a cascade */
	uint32_t n_commits;
	struct placed *order;
	struct value_buf buf;
	/* Of the slot and of the change that are being merged. */
	struct value old[CHANGE_VALUES_MAX], new[CHANGE_VALUES_MAX];
};

struct netting *netting_new(const struct netting_table *tables, size_t n_tables)
{
	struct netting *n = mem_zero(1, sizeof *n);

	n->tables = tables;
	n->n_tables = n_tables;
	n->states = mem_zero(n_tables + 1, sizeof *n->states);
	n->n_buckets = BUCKETS_FIRST;
	n->buckets = mem_zero(n->n_buckets, sizeof *n->buckets);
	arena_init(&n->arena, BLOCK_BYTES);
	return n;
}

void netting_free(struct netting *n)
{
	if (!n)
		return;
	arena_free(&n->arena);
	value_buf_free(&n->buf);
	free(n->states);
	free(n->slots);
	free(n->buckets);
	free(n->order);
	free(n);
}

size_t netting_bytes(const struct netting *n)
{
	return n->arena.used_bytes + n->n_buckets * sizeof *n->buckets +
	       n->n_slots * (sizeof *n->slots + sizeof *n->order);
}

void netting_commit(struct netting *n)
{
	n->n_commits++;
}

/* -- the last slot of each row --------------------------------------------- */
static struct slot *slot_at(const struct netting *n, uint32_t number)
{
	return &n->slots[number - 1];
}

static uint32_t hash_of(size_t table, struct bytes key)
{
	return (uint32_t)task_row_digest((uint32_t)table, key);
}

/* The row's bucket, or the free one in which it belongs. */
static struct bucket *find_bucket(const struct netting *n, size_t table,
				  struct bytes key)
{
	const uint32_t hash = hash_of(table, key);

	for (size_t i = hash;; i++) {
		struct bucket *b = &n->buckets[i & (n->n_buckets - 1)];

		if (!b->slot ||
		    (b->hash == hash && slot_at(n, b->slot)->table == table &&
		     bytes_compare(slot_at(n, b->slot)->key, key) == 0))
			return b;
	}
}

static void grow_buckets(struct netting *n)
{
	struct bucket *old = n->buckets;
	const size_t n_old = n->n_buckets;

	n->n_buckets *= 2;
	n->buckets = mem_zero(n->n_buckets, sizeof *n->buckets);
	for (size_t i = 0; i < n_old; i++) {
		size_t at = old[i].hash & (n->n_buckets - 1);

		while (old[i].slot && n->buckets[at].slot)
			at = (at + 1) & (n->n_buckets - 1);
		if (old[i].slot)
			n->buckets[at] = old[i];
	}
	free(old);
}

static void store(struct netting *n, struct slot *s, const struct change *c)
{
	struct change copy = *c;

	/* With room for values that get a little longer. */
	if (c->whole.len > s->cap) {
		s->cap = (uint32_t)(c->whole.len + c->whole.len / 8);
		s->data = arena_alloc(&n->arena, s->cap);
	}
	memcpy(s->data, c->whole.data, c->whole.len);
	change_move(&copy, s->data);
	s->len = (uint32_t)c->whole.len;
	s->key = copy.key;
	s->values = copy.values;
	s->n_values = c->n_values;
	s->op = (uint8_t)c->op;
	s->is_insert = c->is_insert;
	s->is_early = c->is_early;
	s->deleted = n->n_commits;
}

/* -- may a change move up to its row's slot? ------------------------------- */
struct merging {
	struct netting *n;
	const struct netting_change *c;
	const struct netting_table *table;
	uint32_t number; /* of the slot */
	struct slot *slot;
};

/* The values must have been read. One that the slot lacks may be another. */
static bool changes_field(const struct merging *m, uint32_t field)
{
	const struct value *old = &m->n->old[field], *new = &m->n->new[field];

	return field < m->c->change.n_values && value_is_told(new) &&
	       (!value_is_told(old) || !value_equal(old, new));
}

static bool changes_unique_value(const struct merging *m)
{
	for (uint32_t i = 0; m->table->is_unique && i < m->c->change.n_values;
	     i++)
		if (m->table->is_unique[i] && changes_field(m, i))
			return true;
	return false;
}

/* Has the referenced row neither been created nor deleted since the slot? Where
 * the change does not identify it, that must hold for its whole table. */
static bool is_parent_stable(const struct merging *m,
			     const struct netting_reference *r)
{
	struct netting *n = m->n;
	struct value key[REFS_COLUMNS];
	bool is_known = r->is_by_key;

	if (n->states[n->tables[r->parent].first].last <= m->number)
		return true;
	for (size_t i = 0; i < r->n; i++) {
		key[i] = r->fields[i] < m->c->change.n_values
				 ? n->new[r->fields[i]]
				 : (struct value){0};
		if (key[i].state == VALUE_NULL)
			return true;
		is_known &=
			key[i].state == VALUE_SET && key[i].type != VALUE_CARGO;
	}
	if (!is_known)
		return false;
	n->buf.len = 0;
	change_key(&n->buf, key, (uint32_t)r->n);
	const uint32_t parent =
		find_bucket(n, r->parent, value_buf_view(&n->buf))->slot;

	return !parent || slot_at(n, parent)->appeared <= m->number;
}

static bool is_reference_safe(const struct merging *m,
			      const struct netting_reference *r)
{
	const bool may_cascade = r->has_action && m->n->removal > m->number;
	bool is_changed = false;

	/* A cascade may have deleted the row without a change in the log. */
	if (may_cascade && !m->c->is_update && !m->c->tells_cascades)
		return false;
	if (r->parent == NETTING_NO_TABLE)
		return !may_cascade;
	for (size_t i = 0; i < r->n; i++)
		is_changed |= changes_field(m, r->fields[i]);
	return (!is_changed && !may_cascade) || is_parent_stable(m, r);
}

static bool is_complete(const struct change *c, const struct value *values)
{
	for (uint32_t i = 0; i < c->n_values; i++)
		if (values[i].state == VALUE_UNCHANGED)
			return false;
	return c->op == CHANGE_PUT;
}

static int read_old_values(const struct merging *m)
{
	const struct change old = {.values = m->slot->values,
				   .n_values = m->slot->n_values};

	for (uint32_t i = old.n_values; i < m->c->change.n_values; i++)
		m->n->old[i] = (struct value){.state = VALUE_ABSENT};
	return change_values(&old, m->n->old);
}

/* Does the slot write a column that is absent from the change? */
static bool has_more_values(const struct merging *m)
{
	for (uint32_t i = 0; i < m->c->change.n_values; i++)
		if (value_is_told(&m->n->old[i]) &&
		    !value_is_told(&m->n->new[i]))
			return true;
	return false;
}

static bool may_merge_write(const struct merging *m)
{
	const struct change *c = &m->c->change;

	if (m->slot->op == CHANGE_DELETE) {
		if (m->table->is_referenced || !is_complete(c, m->n->new))
			return false;
	} else if (c->is_insert || c->n_values != m->slot->n_values ||
		   (c->op == CHANGE_PUT && has_more_values(m))) {
		return false;
	}
	if (changes_unique_value(m))
		return false;
	for (size_t i = 0; i < m->table->n_references; i++)
		if (!is_reference_safe(m, &m->table->references[i]))
			return false;
	return true;
}

/* -- merging --------------------------------------------------------------- */
static int merge_patch(const struct merging *m)
{
	const struct change *c = &m->c->change;
	struct netting *n = m->n;
	struct change merged;

	for (uint32_t i = 0; i < c->n_values; i++)
		if (value_is_told(&n->new[i]) ||
		    n->old[i].state == VALUE_UNCHANGED)
			n->old[i] = n->new[i];
	n->buf.len = 0;
	change_encode(&n->buf,
		      &(struct change_row){.op = (enum change_op)m->slot->op,
					   .table_id = c->table_id,
					   .key = c->key,
					   .values = n->old,
					   .n_values = c->n_values,
					   .is_insert = m->slot->is_insert,
					   .is_early = m->slot->is_early &&
						       c->is_early});
	if (change_decode(value_buf_view(&n->buf), &merged))
		return ERR_CORRUPT;
	store(n, m->slot, &merged);
	return 0;
}

/* A row that is deleted and inserted again is only overwritten, as in a group
 * (apply/pair.c), so that the target's own columns and rows survive. The row
 * then holds its unique values for longer, so this is not done without need. */
static bool may_drop_delete(const struct merging *m)
{
	return m->slot->op == CHANGE_DELETE &&
	       is_complete(&m->c->change, m->n->new) &&
	       (m->c->tells_cascades || !m->table->cascades_deletes) &&
	       (m->slot->deleted == m->n->n_commits ||
		m->table->has_local_children);
}

/* 1: merged; 0: the change needs a slot of its own. */
static int merge(const struct merging *m)
{
	const struct change *c = &m->c->change;

	/* An earlier delete can harm only the rows that reference this one. */
	if (c->op == CHANGE_DELETE && m->table->is_referenced)
		return 0;
	if (c->op != CHANGE_DELETE) {
		if (change_values(c, m->n->new) || read_old_values(m))
			return ERR_CORRUPT;
		if (!may_merge_write(m)) {
			m->slot->is_dropped = may_drop_delete(m);
			return 0;
		}
	}
	m->slot->stamp_us = m->c->stamp_us;
	if (c->op == CHANGE_PATCH)
		return merge_patch(m) ? ERR_CORRUPT : 1;
	store(m->n, m->slot, c);
	return 1;
}

/* -- new slots ------------------------------------------------------------- */
static bool changes_key(const struct change *c)
{
	return c->op == CHANGE_MOVE || c->is_key_changed || c->heir.len;
}

static bool is_closed(const struct netting *n, const struct netting_change *c)
{
	return n->tables[c->table].keeps_all || c->is_parked || c->is_decided ||
	       changes_key(&c->change) || change_is_removal(&c->change);
}

static bool references_closed(const struct netting *n, size_t table,
			      size_t origin)
{
	const struct netting_table *t = &n->tables[table];

	for (size_t i = 0; i < t->n_references; i++) {
		if (t->references[i].parent == NETTING_NO_TABLE)
			continue;
		const size_t parent = n->tables[t->references[i].parent].first;

		if (parent == origin || n->states[parent].closed == n->n_slots)
			return true;
	}
	return false;
}

/* ON UPDATE CASCADE may give rows of these tables other keys and references, at
 * any depth and without a change in the log. */
static void close_descendants(struct netting *n, size_t origin)
{
	for (bool has_more = true; has_more;) {
		has_more = false;
		for (size_t i = 0; i < n->n_tables; i++) {
			struct table_state *s = &n->states[n->tables[i].first];

			if (s->closed == n->n_slots ||
			    !references_closed(n, i, origin))
				continue;
			s->closed = (uint32_t)n->n_slots;
			has_more = true;
		}
	}
}

static struct slot *push_slot(struct netting *n, size_t table, struct bytes key,
			      bool is_update)
{
	if (2 * n->n_keys >= n->n_buckets)
		grow_buckets(n);
	struct bucket *b = find_bucket(n, table, key);
	const uint32_t before = b->slot ? slot_at(n, b->slot)->appeared : 0;

	n->n_keys += !b->slot;
	n->slots =
		mem_room(n->slots, n->n_slots, &n->cap_slots, sizeof *n->slots);
	*b = (struct bucket){hash_of(table, key), (uint32_t)++n->n_slots};
	n->states[n->tables[table].first].last = b->slot;
	*slot_at(n, b->slot) =
		(struct slot){.table = (uint32_t)table,
			      .appeared = is_update ? before : b->slot};
	return slot_at(n, b->slot);
}

/* Only to end the changes of the row under its old key. */
static void close_old_key(struct netting *n, const struct netting_change *c)
{
	const struct bytes key = c->change.old_key;
	struct slot *s = push_slot(n, c->table, key, false);

	s->key = (struct bytes){arena_copy(&n->arena, key.data, key.len),
				key.len};
	s->is_closed = s->is_dropped = true;
}

static void append(struct netting *n, const struct netting_change *c)
{
	const struct netting_table *t = &n->tables[c->table];
	const bool is_moved = changes_key(&c->change);

	if (c->change.op == CHANGE_MOVE)
		close_old_key(n, c);
	struct slot *s = push_slot(n, c->table, c->change.key,
				   c->is_update && !is_moved);

	store(n, s, &c->change);
	s->index = c->index;
	s->ordinal = c->ordinal;
	s->source_id = c->source_id;
	s->stamp_us = c->stamp_us;
	s->is_decided = c->is_decided;
	s->is_closed = is_closed(n, c);
	s->is_fixed = t->is_referenced && (c->change.op == CHANGE_DELETE ||
					   is_moved || t->has_other_key);
	if (s->is_fixed)
		n->removal = (uint32_t)n->n_slots;
	if (t->is_referenced && (is_moved || t->cascades_updates))
		close_descendants(n, t->first);
}

int netting_add(struct netting *n, const struct netting_change *c)
{
	CHECK(!n->order);
	CHECK(c->table < n->n_tables);
	struct merging m = {
		.n = n,
		.c = c,
		.table = &n->tables[c->table],
		.number = find_bucket(n, c->table, c->change.key)->slot};
	int rc = 0;

	m.slot = m.number ? slot_at(n, m.number) : NULL;
	if (m.slot && !m.slot->is_closed && !is_closed(n, c) &&
	    m.number > n->states[m.table->first].closed)
		rc = merge(&m);
	if (rc == 0)
		append(n, c);
	return rc < 0 ? rc : 0;
}

/* -- the result ------------------------------------------------------------ */
static int by_run_and_rank(const void *a, const void *b)
{
	const struct placed *x = a, *y = b;

	if (x->run != y->run)
		return x->run < y->run ? -1 : 1;
	if (x->rank != y->rank)
		return x->rank < y->rank ? -1 : 1;
	return (x->slot > y->slot) - (x->slot < y->slot);
}

/* Between two fixed slots no cascade runs and no referenced value disappears,
 * so parents may go first. A connector then finds long runs of one table, which
 * it writes with few statements. */
size_t netting_finish(struct netting *n)
{
	uint32_t run = 0;
	size_t n_left = 0;

	CHECK(!n->order);
	n->order = mem_zero(n->n_slots + 1, sizeof *n->order);
	for (uint32_t i = 1; i <= n->n_slots; i++) {
		const struct slot *s = slot_at(n, i);

		if (s->is_dropped)
			continue;
		run += s->is_fixed;
		n->order[n_left++] = (struct placed){
			run, (uint32_t)n->tables[s->table].rank, i};
		run += s->is_fixed;
	}
	qsort(n->order, n_left, sizeof *n->order, by_run_and_rank);
	return n_left;
}

void netting_get(const struct netting *n, size_t i, struct netting_change *out)
{
	const struct slot *s = slot_at(n, n->order[i].slot);

	*out = (struct netting_change){.table = s->table,
				       .index = s->index,
				       .ordinal = s->ordinal,
				       .source_id = s->source_id,
				       .stamp_us = s->stamp_us,
				       .is_decided = s->is_decided};
	CHECK(change_decode((struct bytes){s->data, s->len}, &out->change) ==
	      0);
}
