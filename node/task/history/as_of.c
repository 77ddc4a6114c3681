/* The rows as of the point. A key's row is the version before its first change
 * after the point; later events can only add to what is known of that. */
#include <stdlib.h>
#include <string.h>

#include "node/task/history/inner.h"

enum {
	/* A row that was read may already have the changes that follow it in
	 * the log by up to this long; MariaDB's times are no more exact. */
	READ_AHEAD_US = 2 * 1000 * 1000,
	MOVES_MAX = 8, /* key changes that a value is followed through */
	AS_OF_BLOCK_BYTES = 64 << 10,
};

/* Where the values come from that a key change did not repeat. */
struct origin {
	struct value_buf key;
	uint64_t seq; /* 0: there is none */
};

struct past_lookup {
	struct value_buf key;
	/* VALUE_UNCHANGED: not changed so far. VALUE_ABSENT: changed since, and
	 * the old value is not known. */
	struct value_buf values;
	enum history_presence presence;
	enum history_unknown_reason why;
	struct sending sent;
	struct origin origin;
	uint64_t index; /* and ordinal: of the event that set the row */
	uint32_t ordinal;
	bool is_changed; /* after the point; the row above is final then */
	bool is_partial; /* it has VALUE_UNCHANGED */
	int64_t read_us; /* it is known only from a load after the point */
};

struct as_of {
	struct row_history *h;
	size_t bucket; /* the next one */
	struct past_lookup *list;
	size_t n, cap, next;
	size_t n_fields;
	const uint32_t *places; /* of the form at the point */
	struct value *values;
	struct value_buf encoded;
	struct arena arena;
};

static void clear_pasts(struct as_of *a)
{
	for (size_t i = 0; i < a->n; i++) {
		value_buf_free(&a->list[i].key);
		value_buf_free(&a->list[i].values);
		value_buf_free(&a->list[i].origin.key);
	}
	a->n = a->next = 0;
}

void as_of_free(struct as_of *a)
{
	if (!a)
		return;
	clear_pasts(a);
	free(a->list);
	free(a->values);
	value_buf_free(&a->encoded);
	arena_free(&a->arena);
	free(a);
}

static struct as_of *as_of_new(struct row_history *h)
{
	const struct lineage *l = &h->lineage;
	const struct history_point *at = &h->q.at;
	struct as_of *a = mem_zero(1, sizeof *a);
	/* A capture that lags follows an ALTER long after it was committed. */
	size_t form = h->coverage.early_form;

	while (form + 1 < l->n &&
	       (at->index ? l->forms[form + 1].index <= at->index
			  : l->forms[form + 1].time_us <= at->time_us))
		form++;
	a->h = h;
	a->n_fields = l->n_fields;
	a->places = l->forms[form].places;
	a->values = mem_zero(l->n_fields, sizeof a->values[0]);
	arena_init(&a->arena, AS_OF_BLOCK_BYTES);
	return a;
}

/* -- following one key ----------------------------------------------------- */
static void keep_row(struct as_of *a, struct past_lookup *p,
		     const struct history_row *row)
{
	p->presence = row->presence;
	p->why = row->why;
	p->is_partial = false;
	if (row->presence != HISTORY_PRESENT)
		return;
	for (size_t i = 0; i < a->n_fields; i++)
		p->is_partial |= row->values[i].state == VALUE_UNCHANGED;
	/* The values may lend from p->values. */
	const struct value_buf old = p->values;

	fold_encode(&a->encoded, row->values, a->n_fields);
	p->values = a->encoded;
	a->encoded = old;
}

static void give_up(struct past_lookup *p, enum history_unknown_reason why)
{
	p->presence = HISTORY_UNKNOWN;
	p->why = why;
	p->is_partial = false;
	p->is_changed = true;
}

static void note_origin(struct origin *o, const struct walked_version *x)
{
	const struct change *c = &x->record->event.change;

	if (x->v.now.presence != HISTORY_PRESENT) {
		o->seq = 0;
	} else if (c->op == CHANGE_MOVE &&
		   x->record->event.cause == HISTORY_CHANGE) {
		value_buf_set(&o->key, c->old_key);
		o->seq = x->record->seq;
	}
}

static bool is_reading(const struct history_event *event)
{
	return event &&
	       (event->cause == HISTORY_LOAD || event->cause == HISTORY_RESYNC);
}

/* A value that the row at the point lacks is known once an event shows what the
 * field was, and is lost when one overwrites it. */
static void fill_values(struct as_of *a, struct past_lookup *p,
			const struct walked_version *x)
{
	const struct value *was = x->v.was.values, *now = x->v.now.values;

	fold_decode(&p->values, a->values, a->n_fields);
	for (size_t i = 0; i < a->n_fields; i++) {
		if (a->values[i].state != VALUE_UNCHANGED)
			continue;
		if (was && value_is_told(&was[i]))
			a->values[i] = was[i];
		else if (!now || value_is_told(&now[i]))
			a->values[i].state = VALUE_ABSENT;
	}
	keep_row(a, p, &(struct history_row){HISTORY_PRESENT, 0, a->values});
}

/* A row that was read shows how it is, not when it became so. True: that
 * settles the event. */
static bool take_late_read(struct as_of *a, struct past_lookup *p,
			   const struct walked_version *x)
{
	const struct history_version *v = &x->v;
	const bool is_first = v->was.presence == HISTORY_UNKNOWN &&
			      v->was.why == HISTORY_NO_VERSION;
	const bool is_load = v->event->cause == HISTORY_LOAD;

	if (x->record->is_in_gap) {
		/* The new filter of a reload may include rows that existed. */
		if (is_load && v->is_different &&
		    v->was.presence == HISTORY_ABSENT)
			give_up(p, HISTORY_NO_VERSION);
		return p->is_changed || !v->is_different;
	}
	if (v->is_different && !(is_first && is_load)) {
		give_up(p, is_first ? HISTORY_NO_VERSION : HISTORY_UNCAPTURED);
		return true;
	}
	if (is_first || p->is_partial) {
		keep_row(a, p, &v->now);
		p->read_us = v->time_us;
	}
	return true;
}

static void take_first_change(struct as_of *a, struct past_lookup *p,
			      const struct walked_version *x)
{
	p->is_changed = true;
	p->sent = x->was_sent;
	if (reach_is_undecided(a->h, x->record))
		give_up(p, HISTORY_GROUPED);
	else if (p->read_us && x->v.time_us <= p->read_us + READ_AHEAD_US)
		give_up(p, HISTORY_NO_VERSION);
	else if (p->presence != HISTORY_PRESENT)
		keep_row(a, p, &x->v.was);
}

static void take_later(struct as_of *a, struct past_lookup *p,
		       const struct walked_version *x)
{
	const struct history_event *event = x->v.event;

	if (!p->is_changed) {
		/* A load that found no row: there was none at the point. */
		if (!event && x->mark == MARK_COMPLETE) {
			keep_row(a, p, &x->v.now);
			return;
		}
		if (is_reading(event) && take_late_read(a, p, x))
			return;
		if (event && event->cause != HISTORY_CHANGE &&
		    event->cause != HISTORY_REPAIR && !x->v.is_different)
			return;
		take_first_change(a, p, x);
	}
	if (p->is_partial)
		fill_values(a, p, x);
}

/* A slower capture brings a change from before the point, after a later one. */
static void take_overtaken(struct as_of *a, struct past_lookup *p,
			   const struct walked_version *x)
{
	const struct history_event *event = x->v.event;
	const enum change_op op = event ? event->change.op : CHANGE_UNREAD;

	if (!event || event->cause != HISTORY_CHANGE) {
		if (x->v.is_different)
			give_up(p, HISTORY_CONCURRENT);
		return;
	}
	if (!fold_has_seen(x->record, p->sent) || op == CHANGE_UNREAD ||
	    op == CHANGE_PATCH || op == CHANGE_MOVE) {
		give_up(p, HISTORY_CONCURRENT);
		return;
	}
	keep_row(a, p,
		 &(struct history_row){x->v.told ? HISTORY_PRESENT
						 : HISTORY_ABSENT,
				       0, x->v.told});
	p->sent = (struct sending){~catalog_bit(event->connection_id),
				   event->index};
}

static int take_version(void *ctx, const struct history_version *v,
			struct err *e)
{
	const struct walked_version *x = (const struct walked_version *)v;
	struct as_of *a = ctx;

	while (a->n <= v->slot) {
		a->list = mem_room(a->list, a->n, &a->cap, sizeof a->list[0]);
		a->list[a->n++] =
			(struct past_lookup){.presence = HISTORY_UNKNOWN};
	}
	struct past_lookup *p = &a->list[v->slot];

	if (p->key.len == 0)
		value_buf_set(&p->key, v->key);
	if (!v->is_after && v->event && v->event->effect != HISTORY_KEEPS) {
		p->index = v->event->index;
		p->ordinal = v->event->ordinal;
	}
	if (v->is_after) {
		take_later(a, p, x);
	} else if (p->is_changed) {
		take_overtaken(a, p, x);
	} else {
		keep_row(a, p, &v->now);
		note_origin(&p->origin, x);
		p->read_us = 0;
	}
	return 0;
}

/* -- values from before a key change --------------------------------------- */
struct tracing {
	struct as_of *a;
	struct origin from, next;
};

static int trace_version(void *ctx, const struct history_version *v,
			 struct err *e)
{
	const struct walked_version *x = (const struct walked_version *)v;
	struct tracing *t = ctx;
	struct as_of *a = t->a;

	if (bytes_compare(v->key, value_buf_view(&t->from.key)) != 0)
		return 0;
	if (x->record->seq < t->from.seq)
		note_origin(&t->next, x);
	if (x->record->seq != t->from.seq || !v->was.values)
		return 0;
	for (size_t i = 0; i < a->n_fields; i++) {
		struct value_buf copy = {0};

		if (value_is_told(&a->values[i]) ||
		    !value_is_told(&v->was.values[i]))
			continue;
		value_write(&copy, &v->was.values[i]);
		struct value_reader in =
			value_reader(value_buf_end(&copy, &a->arena));

		(void)value_read(&in, &a->values[i]);
	}
	return 0;
}

static bool lacks_values(const struct as_of *a)
{
	for (size_t i = 0; i < a->n_fields; i++)
		if (a->places[i] != LINEAGE_NONE &&
		    a->values[i].state == VALUE_ABSENT)
			return true;
	return false;
}

static int trace_values(struct as_of *a, const struct past_lookup *p,
			struct err *e)
{
	struct tracing t = {.a = a, .from.seq = p->origin.seq};
	int rc = 0;

	value_buf_set(&t.from.key, value_buf_view(&p->origin.key));
	for (int i = 0;
	     rc == 0 && i < MOVES_MAX && t.from.seq && lacks_values(a); i++) {
		rc = history_fold(a->h,
				  history_bucket(value_buf_view(&t.from.key)),
				  trace_version, &t, e);
		value_buf_free(&t.from.key);
		t.from = t.next;
		t.next = (struct origin){0};
	}
	value_buf_free(&t.from.key);
	return rc;
}

/* -- the rows -------------------------------------------------------------- */
static int finish_row(struct as_of *a, const struct past_lookup *p,
		      struct history_row *out, struct err *e)
{
	struct err why = {0};

	*out = (struct history_row){p->presence, p->why, NULL};
	if (p->presence != HISTORY_PRESENT)
		return 0;
	arena_clear(&a->arena);
	fold_decode(&p->values, a->values, a->n_fields);
	int rc = p->origin.seq ? trace_values(a, p, &why) : 0;

	if (rc == 0 && lacks_values(a)) {
		*out = (struct history_row){HISTORY_UNKNOWN, HISTORY_NO_VALUE,
					    NULL};
		return 0;
	}
	for (size_t i = 0; rc == 0 && i < a->n_fields; i++) {
		if (a->places[i] == LINEAGE_NONE)
			a->values[i] = (struct value){.state = VALUE_ABSENT};
		else if (a->h->q.wants_content)
			rc = history_content(a->h, &a->values[i], &a->arena,
					     &why);
	}
	if (rc == ERR_NOTFOUND || rc == ERR_LIMIT)
		*out = (struct history_row){HISTORY_UNKNOWN, HISTORY_NO_CONTENT,
					    NULL};
	else if (rc)
		return err_copy(e, &why);
	else
		out->values = a->values;
	return 0;
}

struct history_place history_row_place(const struct row_history *h)
{
	const struct past_lookup *p = &h->as_of->list[h->as_of->next - 1];

	return (struct history_place){p->index, p->ordinal, p->is_changed};
}

int history_next(struct row_history *h, struct bytes *key,
		 struct history_row *out, struct err *e)
{
	if (!h->as_of && history_check(h, e))
		return ERR_GAP;
	if (!h->as_of)
		h->as_of = as_of_new(h);
	struct as_of *a = h->as_of;

	while (a->next < a->n || a->bucket < HISTORY_BUCKETS) {
		if (a->next == a->n) {
			clear_pasts(a);
			const int rc = history_fold(h, a->bucket++,
						    take_version, a, e);

			if (rc)
				return rc;
			continue;
		}
		const struct past_lookup *p = &a->list[a->next++];

		if (!p->is_changed &&
		    !(h->q.wants_all && p->presence != HISTORY_ABSENT))
			continue;
		const int rc = finish_row(a, p, out, e);

		*key = value_buf_view(&p->key);
		return rc ? rc : 1;
	}
	return 0;
}
