/* Folds the events of a bucket into the versions of its keys. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "node/task/history/inner.h"
#include "proto/definition.pb-c.h"

enum { FOLD_BLOCK_BYTES = 64 << 10 };

struct key_state {
	struct value_buf key, values;
	enum history_presence presence;
	enum history_unknown_reason why;
	bool is_inferred; /* absent only because no event has shown the row */
	struct sending sent;
	connection_set parked; /* sides that have a dead letter of it */
	size_t mark;           /* the first one that it has not had */
};

struct history_fold {
	struct row_history *h;
	history_visit visit;
	void *ctx;
	struct map *slots; /* by key */
	struct key_state *keys;
	size_t n, cap;
	size_t n_fields;
	size_t n_marks_past; /* before the record at hand */
	struct value *was, *now, *told, *other, *raw;
	struct value_buf encoded;
	struct arena arena;
};

void fold_encode(struct value_buf *out, const struct value *values, size_t n)
{
	out->len = 0;
	for (size_t i = 0; i < n; i++)
		value_write(out, &values[i]);
}

void fold_decode(const struct value_buf *in, struct value *out, size_t n)
{
	struct value_reader r = value_reader(value_buf_view(in));

	for (size_t i = 0; i < n; i++)
		CHECK(value_read(&r, &out[i]));
}

static bool has_row_values(enum change_op op)
{
	return op == CHANGE_PUT || op == CHANGE_PATCH || op == CHANGE_READ ||
	       op == CHANGE_MOVE;
}

/* Converts f->raw, which holds values of the change. */
static void convert_raw(struct history_fold *f, const struct history_record *r,
			const struct change *c, struct value *out)
{
	const struct lineage_values from = {.form = r->form,
					    .index = r->event.index,
					    .values = f->raw,
					    .n = c->n_values,
					    .is_row = c->op == CHANGE_PUT ||
						      c->op == CHANGE_READ};

	lineage_convert(&f->h->lineage, &from, &f->arena, out);
}

static void convert_change(struct history_fold *f,
			   const struct history_record *r,
			   const struct change *c, struct value *out)
{
	CHECK(change_values(c, f->raw) == 0);
	convert_raw(f, r, c, out);
}

/* -- the row before an event ----------------------------------------------- */
static bool has_no_version(const struct key_state *k)
{
	return k->presence == HISTORY_UNKNOWN && k->why == HISTORY_NO_VERSION;
}

static bool leaves_values_unchanged(const struct change *c)
{
	struct value_reader in = value_reader(c->values);
	struct value v;

	while (c->op == CHANGE_PATCH && in.at != in.end && value_read(&in, &v))
		if (v.state == VALUE_UNCHANGED)
			return true;
	return false;
}

/* The row existed, and only its key is known. */
static void assume_present(struct history_fold *f, struct walked_version *x)
{
	const Synod__Definition__Table *t =
		f->h->lineage.forms[f->h->lineage.n - 1].table->table;

	for (size_t i = 0; i < f->n_fields; i++) {
		f->was[i] = f->told[i];
		if (!t->fields[i]->is_key && !t->fields[i]->is_retired)
			f->was[i] = (struct value){.state = VALUE_UNCHANGED};
	}
	x->v.was = (struct history_row){HISTORY_PRESENT, 0, f->was};
}

static void fill_from_before(struct history_fold *f,
			     const struct history_record *r)
{
	const struct change *c = &r->event.change;
	struct value *before =
		arena_alloc(&f->arena, (c->n_values + 1) * sizeof before[0]);

	CHECK(change_values(c, f->raw) == 0);
	CHECK(change_before(c, before) == 0);
	for (size_t i = 0; i < c->n_values; i++)
		if (before[i].state != VALUE_ABSENT)
			f->raw[i] = before[i];
	convert_raw(f, r, c, f->other);
	for (size_t i = 0; i < f->n_fields; i++)
		if (f->was[i].state == VALUE_UNCHANGED)
			f->was[i] = f->other[i];
}

/* Adds what a source's change reveals about the row that it was made on. */
static void learn_earlier(struct history_fold *f, const struct key_state *k,
			  struct walked_version *x)
{
	const struct history_record *r = x->record;
	const struct change *c = &r->event.change;
	const bool is_new = c->is_insert || r->is_new_key;

	if (!x->v.told)
		return;
	x->v.is_new = is_new;
	if (has_no_version(k) && is_new)
		x->v.was.presence = HISTORY_ABSENT;
	else if ((has_no_version(k) || k->is_inferred) && !is_new &&
		 (c->has_before || leaves_values_unchanged(c)))
		assume_present(f, x);
	if (x->v.was.presence == HISTORY_PRESENT && c->has_before &&
	    fold_has_seen(r, k->sent))
		fill_from_before(f, r);
}

/* -- the row after it ------------------------------------------------------ */
static bool contradicts(const struct value *a, const struct value *b, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (value_is_told(&a[i]) && value_is_told(&b[i]) &&
		    !value_equal(&a[i], &b[i]))
			return true;
	return false;
}

static struct history_row unknown_row(enum history_unknown_reason why)
{
	return (struct history_row){HISTORY_UNKNOWN, why, NULL};
}

static struct history_row set_row(struct history_fold *f,
				  const struct walked_version *x,
				  const struct change *c)
{
	if (c->op == CHANGE_UNREAD)
		return unknown_row(HISTORY_UNREADABLE);
	if (!has_row_values(c->op) || bytes_compare(c->key, x->v.key) != 0)
		return (struct history_row){.presence = HISTORY_ABSENT};
	convert_change(f, x->record, c, f->now);
	if (x->v.was.presence == HISTORY_PRESENT && c->op != CHANGE_MOVE)
		for (size_t i = 0; i < f->n_fields; i++)
			if (f->now[i].state == VALUE_UNCHANGED)
				f->now[i] = f->was[i];
	return (struct history_row){HISTORY_PRESENT, 0, f->now};
}

static struct history_row offer_row(struct history_fold *f,
				    const struct walked_version *x,
				    const struct change *c)
{
	const struct history_row *was = &x->v.was;
	const struct history_row now = set_row(f, x, c);

	if (was->presence == HISTORY_PRESENT)
		return now.presence == HISTORY_PRESENT &&
				       !contradicts(f->was, f->now, f->n_fields)
			       ? now
			       : unknown_row(HISTORY_DIFFERING);
	if (now.presence == HISTORY_ABSENT ||
	    (was->presence == HISTORY_UNKNOWN &&
	     was->why != HISTORY_NO_VERSION))
		return *was;
	return now;
}

/* Only a change that was made without the winning version can lose. A site's
 * winners always go to the hub, unless the table is paused. */
static struct history_row withhold_row(struct history_fold *f,
				       const struct key_state *k,
				       const struct walked_version *x)
{
	const struct history_record *r = x->record;
	const struct history_event *event = &r->event;
	const connection_set source = catalog_bit(event->connection_id);
	const bool is_site = event->table->parts & source;

	if (event->change.op == CHANGE_READ)
		return has_no_version(k) && !is_site
			       ? set_row(f, x, &event->change)
			       : x->v.was;
	if (event->cause != HISTORY_CHANGE || (is_site && !r->is_paused))
		return x->v.was;
	if (!fold_has_seen(r, k->sent) || (k->parked & source))
		return r->is_paused ? unknown_row(HISTORY_DIFFERING) : x->v.was;
	if (r->is_paused || event->table->parts)
		return set_row(f, x, &event->change);
	/* It has lost to a version that is older than the log, if to any. */
	return has_no_version(k) ? unknown_row(HISTORY_NO_VERSION) : x->v.was;
}

static struct history_row next_row(struct history_fold *f,
				   const struct key_state *k,
				   const struct walked_version *x)
{
	const struct history_event *event = &x->record->event;
	struct change c = event->change;

	if (event->is_backfill && x->v.was.presence != HISTORY_PRESENT)
		return x->v.was;
	if (event->result.len)
		CHECK(change_decode(event->result, &c) == 0);
	switch (event->effect) {
	case HISTORY_SETS:
		return set_row(f, x, &c);
	case HISTORY_OFFERS:
		return offer_row(f, x, &c);
	case HISTORY_WITHHELD:
		return withhold_row(f, k, x);
	default:
		return x->v.was;
	}
}

/* -- one step of one key --------------------------------------------------- */
static struct walked_version begin_version(struct history_fold *f, size_t slot,
					   const struct history_record *r)
{
	const struct key_state *k = &f->keys[slot];
	struct walked_version x = {.v = {.slot = slot,
					 .key = value_buf_view(&k->key),
					 .event = &r->event,
					 .time_us = r->event.time_us,
					 .was = {k->presence, k->why, NULL},
					 .is_after = reach_is_after(f->h, r)},
				   .record = r,
				   .was_sent = k->sent};

	if (k->presence == HISTORY_PRESENT) {
		fold_decode(&k->values, f->was, f->n_fields);
		x.v.was.values = f->was;
	}
	return x;
}

static void note_sending(struct key_state *k, const struct walked_version *x)
{
	const struct history_event *event = &x->record->event;
	const connection_set mask = event->targets | event->leavers;
	const connection_set source = catalog_bit(event->connection_id);

	if (event->cause == HISTORY_DEAD_LETTER)
		k->parked |= source;
	else if (event->cause == HISTORY_REPLAY)
		k->parked &= ~mask;
	if (mask && x->v.is_different)
		k->sent = (struct sending){mask, event->index};
	else if (mask && event->effect == HISTORY_SETS)
		k->sent = (struct sending){k->sent.mask | mask, event->index};
	else if (!mask && x->record->is_paused && x->v.is_different)
		/* The others cannot have seen it. */
		k->sent = (struct sending){x->v.now.presence == HISTORY_UNKNOWN
						   ? ~(connection_set)0
						   : ~source,
					   UINT64_MAX};
}

static int end_version(struct history_fold *f, struct walked_version *x,
		       struct err *e)
{
	struct key_state *k = &f->keys[x->v.slot];
	const struct history_row *was = &x->v.was, *now = &x->v.now;

	x->v.is_different =
		was->presence != now->presence ||
		(now->presence == HISTORY_UNKNOWN && was->why != now->why) ||
		(now->presence == HISTORY_PRESENT &&
		 contradicts(was->values, now->values, f->n_fields));
	const int rc = f->visit(f->ctx, &x->v, e);

	if (x->v.event)
		note_sending(k, x);
	if (now->presence == HISTORY_PRESENT) {
		const struct value_buf old = k->values;

		fold_encode(&f->encoded, now->values, f->n_fields);
		k->values = f->encoded;
		f->encoded = old;
	}
	k->is_inferred &= now->presence == HISTORY_ABSENT;
	k->presence = now->presence;
	k->why = now->why;
	arena_clear(&f->arena);
	return rc;
}

static int take_mark(struct history_fold *f, size_t slot,
		     const struct history_mark *m, struct err *e)
{
	struct key_state *k = &f->keys[slot];

	if (m->kind == MARK_COMPLETE ? !has_no_version(k)
	    : m->kind == MARK_FORGET ? has_no_version(k)
				     : k->presence == HISTORY_ABSENT)
		return 0;
	struct walked_version x = begin_version(f, slot, &m->record);

	x.mark = m->kind;
	if (m->kind != MARK_TRUNCATE)
		x.v.event = NULL;
	x.v.now = m->kind == MARK_FORGET
			  ? unknown_row(HISTORY_NO_VERSION)
			  : (struct history_row){.presence = HISTORY_ABSENT};
	k->is_inferred = m->kind == MARK_COMPLETE;
	return end_version(f, &x, e);
}

/* A key gets the marks when it is next looked at. */
static int catch_up(struct history_fold *f, size_t slot, size_t n_marks,
		    struct err *e)
{
	struct key_state *k = &f->keys[slot];
	int rc = 0;

	while (rc == 0 && k->mark < n_marks) {
		const struct history_mark *m = &f->h->coverage.marks[k->mark++];

		rc = take_mark(f, slot, m, e);
		if (m->kind == MARK_TRUNCATE)
			k->mark = m->next_other < n_marks ? m->next_other
							  : n_marks;
	}
	return rc;
}

static size_t find_slot(struct history_fold *f, struct bytes key)
{
	struct bytes found;
	size_t slot = f->n;

	if (map_get(f->slots, key, &found)) {
		memcpy(&slot, found.data, sizeof slot);
		return slot;
	}
	f->keys = mem_room(f->keys, f->n, &f->cap, sizeof f->keys[0]);
	f->keys[f->n++] = (struct key_state){.presence = HISTORY_UNKNOWN,
					     .why = HISTORY_NO_VERSION};
	value_buf_set(&f->keys[slot].key, key);
	map_put(f->slots, key,
		(struct bytes){(const uint8_t *)&slot, sizeof slot});
	return slot;
}

static int take_record(void *ctx, struct bytes encoded, struct err *e)
{
	struct history_fold *f = ctx;
	const struct coverage *c = &f->h->coverage;
	struct history_record r;
	struct bytes key;

	record_read(f->h, encoded, &key, &r);
	while (f->n_marks_past < c->n_marks &&
	       c->marks[f->n_marks_past].record.seq < r.seq)
		f->n_marks_past++;
	const size_t slot = find_slot(f, key);
	const int rc = catch_up(f, slot, f->n_marks_past, e);

	if (rc)
		return rc;
	struct walked_version x = begin_version(f, slot, &r);

	if (has_row_values(r.event.change.op) &&
	    bytes_compare(key, r.event.change.key) == 0) {
		convert_change(f, &r, &r.event.change, f->told);
		x.v.told = f->told;
	}
	if (r.event.cause == HISTORY_CHANGE)
		learn_earlier(f, &f->keys[slot], &x);
	x.v.now = next_row(f, &f->keys[slot], &x);
	return end_version(f, &x, e);
}

int history_fold(struct row_history *h, size_t bucket, history_visit visit,
		 void *ctx, struct err *e)
{
	CHECK(h->is_done);
	const size_t n = h->lineage.n_fields;
	struct value *values =
		mem_alloc((4 * n + CHANGE_VALUES_MAX) * sizeof values[0]);
	struct history_fold f = {.h = h,
				 .visit = visit,
				 .ctx = ctx,
				 .slots = map_new(),
				 .n_fields = n,
				 .was = values,
				 .now = values + n,
				 .told = values + 2 * n,
				 .other = values + 3 * n,
				 .raw = values + 4 * n};

	arena_init(&f.arena, FOLD_BLOCK_BYTES);
	int rc = spool_walk(h->spool, bucket, take_record, &f, e);

	for (size_t i = 0; i < f.n; i++) {
		if (rc == 0)
			rc = catch_up(&f, i, h->coverage.n_marks, e);
		value_buf_free(&f.keys[i].key);
		value_buf_free(&f.keys[i].values);
	}
	arena_free(&f.arena);
	value_buf_free(&f.encoded);
	map_free(f.slots);
	free(f.keys);
	free(values);
	return rc;
}
