/* Flags in the apply task: what is off at a row's log index is taken out of the
 * rows that are about to be written (proto/flag.h).
 *
 * This is the last step before the target, so it covers rows of every origin:
 * changes, loads, resynchronizations, repairs, sweeps and replayed dead
 * letters. It comes after DLQ, so the dead letters of a key that is off still
 * follow its changes, and are not outdated when it comes on again.
 *
 * Some changes cannot be split along the flags: a TRUNCATE that no sweep has
 * replaced, and a change of key into a share that lacks some of the values.
 * The table is resynchronized instead, and the ledger has that request before
 * the checkpoint passes the change. The task's thread. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/script/bucket.h"
#include "node/task/apply/read/internal.h"
#include "proto/flag.h"

struct flags_table {
	/* These percentages apply in the period. `fields` has one for each
	 * field, which includes the table's. It is NULL while no field has a
	 * flag of its own. */
	uint32_t off_percent, *fields;
	bool has_share;
	bool is_caught_up; /* no resynchronization is pending */
};

/* One call of flags_filter. */
struct filter {
	struct apply *a;
	flags_resync_fn *resync;
	bool has_read_state, must_wait;
	/* The last row, if it was the first half of a change of key. */
	struct bytes old_key, new_key;
};

/* -- the flags of a period ------------------------------------------------- */
void flags_end(struct flags *f)
{
	for (size_t i = 0; i < f->n; i++)
		free(f->tables[i].fields);
	free(f->tables);
	*f = (struct flags){0};
}

bool flags_are_used(const struct apply *a)
{
	const uint32_t sync_id = task_sync(a->spec->id);
	bool is_used =
		write_gate_at(a->spec->catalog, sync_id, UINT64_MAX).from != 0;

	for (size_t i = 0; i < a->tables.n && !is_used; i++)
		is_used = flag_has_any(a->tables.list[i].table);
	return is_used;
}

void flags_begin(struct apply *a)
{
	flags_end(&a->read->flags);
	if (!flags_are_used(a))
		return;
	a->read->flags.n = a->tables.n;
	a->read->flags.tables =
		mem_zero(a->read->flags.n + 1, sizeof *a->read->flags.tables);
}

static void read_period(struct apply *a, uint64_t index)
{
	const struct write_gate_period p =
		write_gate_at(a->spec->catalog, task_sync(a->spec->id), index);

	a->read->flags.from = p.from;
	a->read->flags.end = p.end;
	for (size_t i = 0; i < a->read->flags.n; i++) {
		const Synod__Definition__Table *table = a->tables.list[i].table;
		struct flags_table *t = &a->read->flags.tables[i];
		const struct catalog_table *known =
			catalog_table(a->spec->catalog, table->id);
		struct write_gate_period own = p;
		bool has_own = false;

		/* The held changes of a former table ID keep its last flags.
		 * Later periods do not list it. */
		if (!known->is_current && known->dropped_at <= p.from)
			own.end = UINT64_MAX;
		t->fields = mem_grow(t->fields,
				     table->n_fields * sizeof *t->fields);
		t->off_percent = write_gate_flags(&own, table, t->fields);
		t->has_share = false;
		for (size_t j = 0; j < table->n_fields; j++) {
			has_own |= t->fields[j] != t->off_percent;
			t->has_share |= flag_is_share(t->fields[j]);
		}
		if (has_own)
			continue;
		free(t->fields);
		t->fields = NULL;
	}
}

static size_t place_of_row(const struct apply *a, const struct apply_row *row)
{
	return (size_t)(row->table - a->tables.list);
}

static struct flags_table *flags_at(struct apply *a, size_t place,
				    uint64_t index)
{
	if (index <= a->read->flags.from || index > a->read->flags.end)
		read_period(a, index);
	return &a->read->flags.tables[place];
}

bool flags_is_table_off(struct apply *a, size_t place, uint64_t index)
{
	return a->read->flags.tables &&
	       flags_at(a, place, index)->off_percent >= FLAG_BUCKETS;
}

/* Rows of the tables after tables.n are never written, so they do not get
 * here. */
static struct flags_table *flags_of_row(struct apply *a,
					const struct apply_row *row)
{
	return flags_at(a, place_of_row(a, row), row->index);
}

bool flags_restrict(struct apply *a, const struct apply_row *row)
{
	const struct flags_table *t =
		a->read->flags.tables ? flags_of_row(a, row) : NULL;

	return t && (t->off_percent || t->fields);
}

static uint32_t bucket_in(const struct flags_table *t, struct bytes key)
{
	return t->has_share ? bucket_of_key(key) : 0;
}

bool flags_is_key_off(struct apply *a, const struct apply_row *row)
{
	const struct flags_table *t =
		a->read->flags.tables ? flags_of_row(a, row) : NULL;

	return t && !flag_is_on(t->off_percent, bucket_in(t, row->change.key));
}

void flags_find_cut_overs(void *ctx, const struct apply_row *row,
			  uint64_t *indexes)
{
	const struct task_spec *spec = ((const struct apply *)ctx)->spec;
	const Synod__Definition__Table *t = row->table->table;
	const uint32_t sync_id = task_sync(spec->id);
	struct write_gate_period p =
		write_gate_at(spec->catalog, sync_id, row->index);
	uint32_t *off = mem_zero(t->n_fields, sizeof *off);
	uint32_t bucket = 0;

	memset(indexes, 0, t->n_fields * sizeof *indexes);
	while (p.from && row->change.key.len) {
		p = write_gate_at(spec->catalog, sync_id, p.from);
		(void)write_gate_flags(&p, t, off);
		for (size_t i = 0; i < t->n_fields; i++) {
			if (!bucket && flag_is_share(off[i]))
				bucket = bucket_of_key(row->change.key);
			if (!indexes[i] && (write_gate_is_shadow(p.gate) ||
					    !flag_is_on(off[i], bucket)))
				indexes[i] = p.end;
		}
	}
	free(off);
}

/* -- fields ---------------------------------------------------------------- */
/* The group keeps the whole row, for a dead letter or another attempt. */
static void mask_row(struct apply *a, const struct flags_table *t,
		     struct apply_row *row, uint32_t bucket)
{
	struct value *values = NULL;

	for (size_t i = 0; t->fields && i < row->change.n_values; i++) {
		if (flag_is_on(t->fields[i], bucket) ||
		    row->values[i].state == VALUE_ABSENT)
			continue;
		if (!values)
			values = arena_copy(&a->group.arena, row->values,
					    row->table->table->n_fields *
						    sizeof *values);
		values[i] = (struct value){.state = VALUE_ABSENT};
		row->values = values;
	}
}

void flags_mask(struct apply *a, size_t n)
{
	for (size_t i = 0; a->read->flags.tables && i < n; i++) {
		struct apply_row *row = &a->sent[i];
		const struct flags_table *t = flags_of_row(a, row);

		if (t->fields)
			mask_row(a, t, row, bucket_in(t, row->change.key));
	}
}

/*
 * Does the row lack a value that is switched on in `bucket` but not in `other`?
 * FLAG_BUCKETS stands for a bucket in which nothing is on.
 */
static bool lacks_gained_value(const struct flags_table *t,
			       const struct apply_row *row, uint32_t bucket,
			       uint32_t other)
{
	const Synod__Definition__Table *table = row->table->table;

	for (size_t i = 0; i < row->change.n_values; i++) {
		const uint32_t off = t->fields ? t->fields[i] : t->off_percent;

		if (!table->fields[i]->is_retired &&
		    !value_is_told(&row->values[i]) &&
		    flag_is_on(off, bucket) && !flag_is_on(off, other))
			return true;
	}
	return false;
}

/* -- resynchronization ----------------------------------------------------- */
static void read_pending(const struct kv *kv, void *arg)
{
	struct apply *a = arg;

	for (size_t i = 0; i < a->read->flags.n; i++)
		a->read->flags.tables[i].is_caught_up =
			!resync_replica_requested(
				kv,
				(struct resync_replica){
					.table_id = a->tables.list[i].table->id,
					.connection_id = apply_connection(a)});
}

/* May the target still lack rows that a resynchronization will bring? */
static bool is_catching_up(struct filter *f, struct flags_table *t)
{
	struct apply *a = f->a;

	if (t->is_caught_up || f->has_read_state || !a->ports->state)
		return !t->is_caught_up && a->ports->state;
	f->has_read_state = true;
	/* An older state does not have the request of the period yet. */
	if (a->ports->state(a->ports->ctx, read_pending, a) <
	    a->read->flags.from)
		for (size_t i = 0; i < a->read->flags.n; i++)
			a->read->flags.tables[i].is_caught_up = false;
	return !t->is_caught_up;
}

static void resynchronize(struct filter *f, const struct apply_row *row,
			  const char *why)
{
	const size_t place = place_of_row(f->a, row);

	f->must_wait |= !f->resync(f->a, place, row->index, why);
	f->a->read->flags.tables[place].is_caught_up = false;
}

/* -- rows: the filters return false if a row is not written ---------------- */
/* The key has left the share. Like a row that leaves a filter, it must not take
 * along the rows that refer to it, which the old job may own. */
static void remove_old_key(struct change *c, struct bytes key)
{
	*c = (struct change){.op = CHANGE_DELETE,
			     .table_id = c->table_id,
			     .key = key,
			     .is_early = true,
			     .whole = c->whole,
			     .stamp_us = c->stamp_us};
}

/* A MOVE, or the second half of a change of key. */
static bool filter_new_key(struct filter *f, struct flags_table *t,
			   struct apply_row *row, struct bytes old_key)
{
	struct change *c = &row->change;
	const uint32_t from = bucket_in(t, old_key), to = bucket_in(t, c->key);
	const bool was_on = flag_is_on(t->off_percent, from);

	if (!flag_is_on(t->off_percent, to)) {
		if (!was_on || c->op != CHANGE_MOVE)
			return false;
		remove_old_key(c, old_key);
		return true;
	}
	const bool is_partial = lacks_gained_value(t, row, to, FLAG_BUCKETS);
	/* A comparison may have passed the new key, and not find the old. */
	const bool may_lack_row =
		is_partial && (!was_on || is_catching_up(f, t));

	if (may_lack_row || lacks_gained_value(t, row, to, from))
		resynchronize(
			f, row,
			"a row changed its key during a cut-over, "
			"and the source did not report all of its values");
	if (!was_on && is_partial)
		return false;
	if (!was_on) {
		c->op = CHANGE_PUT;
		c->old_key = (struct bytes){0};
		c->is_key_changed = c->is_early = false;
	} else if (c->op != CHANGE_PUT && may_lack_row) {
		c->is_early = true;
	}
	mask_row(f->a, t, row, to);
	return true;
}

static bool filter_row(struct filter *f, struct apply_row *row)
{
	struct flags_table *t = flags_of_row(f->a, row);
	struct change *c = &row->change;
	const struct bytes old_key = f->old_key;
	/* A target of events gets a MOVE as a DELETE and a PATCH. */
	const bool is_second_half =
		(c->op == CHANGE_PUT ||
		 (c->op == CHANGE_PATCH && apply_wants_events(f->a))) &&
		f->new_key.len && bytes_compare(f->new_key, c->key) == 0;

	f->old_key = c->key;
	f->new_key = c->heir;
	if (t->off_percent >= FLAG_BUCKETS)
		return false;
	if (c->op == CHANGE_TRUNCATE && (t->off_percent || t->fields)) {
		resynchronize(
			f, row,
			"the source table was truncated while a part of it is switched off");
		return false;
	}
	if (c->op == CHANGE_MOVE)
		return filter_new_key(f, t, row, c->old_key);
	if (is_second_half)
		return filter_new_key(f, t, row, old_key);
	const uint32_t bucket = bucket_in(t, c->key);

	if (!flag_is_on(t->off_percent, bucket))
		return false;
	/* If it does not name the new key, that may be off. */
	if (t->off_percent && (c->heir.len || apply_is_first_half(row)) &&
	    (!c->heir.len ||
	     !flag_is_on(t->off_percent, bucket_of_key(c->heir))))
		remove_old_key(c, c->key);
	if (c->op == CHANGE_PATCH && is_catching_up(f, t))
		c->is_early = true;
	mask_row(f->a, t, row, bucket);
	return true;
}

bool flags_filter(struct apply *a, size_t *n, flags_resync_fn *resync)
{
	struct filter f = {.a = a, .resync = resync};
	size_t n_on = 0;

	if (!a->read->flags.tables)
		return true;
	for (size_t i = 0; i < *n; i++) {
		if (!filter_row(&f, &a->sent[i])) {
			a->group.n_replayed -= a->sent[i].is_replay;
			continue;
		}
		a->sent[n_on] = a->sent[i];
		a->sent_row[n_on++] = a->sent_row[i];
	}
	*n = n_on;
	return !f.must_wait;
}
