/* A sweep finds deleted records if the API does not report them. It lists all
 * IDs, and then requests the mapped records that were not listed. Those that
 * are gone enter the delete queue, which counts them when the sweep has ended.
 * A lost permission looks like a delete, so each step also reads a witness: a
 * record that is known to exist.
 *
 * One table is swept at a time, in memory. A new owner starts over. */
#include <stdlib.h>

#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/id_set.h"

enum {
	SWEEP_WALK_MAX = 2000, /* entries of one turn */
	SWEEP_AGAIN_US = 30 * 1000 * 1000,
	/* A sweep that failed waits this many times as long as it took. */
	SWEEP_REST_FACTOR = 10
};

struct delete_sweep {
	struct resource *resource;
	bool is_listed;
	int64_t begun_us;
	struct value_buf cursor;
	struct id_set existing;
	struct value_buf witness; /* the ID that was seen last */
	struct state_key at;
};

void adapter_sweep_note(struct adapter *c, const struct resource *s,
			struct bytes id)
{
	struct delete_sweep *w = c->sweep;

	if (!w || w->resource != s)
		return;
	id_set_add(&w->existing, id);
	value_buf_set(&w->witness, id);
}

bool adapter_sweep_is_checking(const struct adapter *c,
			       const struct resource *s)
{
	return c->sweep && c->sweep->resource == s && c->sweep->is_listed;
}

/* -- its life -------------------------------------------------------------- */
void adapter_sweep_ask(struct resource *s)
{
	s->is_dirty |= s->swept_us != 0;
	s->swept_us = 0;
	s->is_sweep_asked = true;
}

static bool is_sweep_due(struct adapter *c, const struct resource *s)
{
	const int64_t left_us =
		s->swept_us
			? s->swept_us + s->table->compare_us - adapter_wall(c)
			: 0;

	return s->sources && s->is_surveyed &&
	       (s->table->compare_us || !s->swept_us) &&
	       adapter_is_due(c, s->problems[CALL_PROBLEM_GONE].due_us) &&
	       (left_us <= 0 || adapter_is_due(c, adapter_now(c) + left_us));
}

struct value_buf *adapter_sweep_cursor(struct adapter *c, struct resource *s)
{
	if (!c->sweep && is_sweep_due(c, s)) {
		c->sweep = mem_zero(1, sizeof *c->sweep);
		c->sweep->resource = s;
		s->is_sweep_asked = false;
		c->sweep->begun_us = adapter_now(c);
		id_set_reserve(&c->sweep->existing, s->n_records);
	}
	return c->sweep && c->sweep->resource == s && !c->sweep->is_listed
		       ? &c->sweep->cursor
		       : NULL;
}

void adapter_sweep_end(struct adapter *c)
{
	if (!c->sweep)
		return;
	value_buf_free(&c->sweep->cursor);
	value_buf_free(&c->sweep->witness);
	id_set_clear(&c->sweep->existing);
	free(c->sweep);
	c->sweep = NULL;
}

void adapter_sweep_listed(struct adapter *c)
{
	c->sweep->is_listed = true;
	c->sweep->at = id_map_begin(&c->sweep->resource->entries);
}

static void finish(struct adapter *c)
{
	struct resource *s = c->sweep->resource;

	s->problems[CALL_PROBLEM_GONE] = (struct call_problem){0};
	s->swept_us = s->is_sweep_asked ? 0 : adapter_wall(c);
	s->is_dirty = true;
	if (c->sweep->existing.n == 0)
		delete_queue_doubt(s);
	adapter_sweep_end(c);
}

static void give_up(struct adapter *c)
{
	struct resource *s = c->sweep->resource;
	const int64_t compare_us = s->table->compare_us;
	int64_t wait_us =
		SWEEP_AGAIN_US +
		SWEEP_REST_FACTOR * (adapter_now(c) - c->sweep->begun_us);

	if (compare_us && compare_us < wait_us)
		wait_us = compare_us;
	s->problems[CALL_PROBLEM_GONE].due_us = adapter_now(c) + wait_us;
	adapter_sweep_end(c);
}

/* -- those that were not listed -------------------------------------------- */
/* w->at is left at the last one that was looked at; places: before each. */
static size_t gather_unlisted(struct adapter *c, struct service_record *out,
			      struct state_key *places, bool *is_end)
{
	struct delete_sweep *w = c->sweep;
	struct id_map_entry entry;
	size_t n = 0;

	for (size_t i = 0; i < SWEEP_WALK_MAX && n < ADAPTER_READS_MAX; i++) {
		places[n] = w->at;
		*is_end = !id_map_next(&w->resource->entries, &w->at, &entry);
		if (*is_end)
			break;
		if (!id_set_has(&w->existing, entry.id) &&
		    !delete_queue_has(w->resource, entry.id))
			out[n++] = (struct service_record){
				.id = entry.id,
				.state = w->resource->table->can_get
						 ? RECORD_UNASKED
						 : RECORD_DELETED};
	}
	return n;
}

/* Returns the state of the witness, which is read last to detect a permission
 * that was lost meanwhile. None is needed if no record is missing, and after an
 * empty listing there is none. */
static enum record_state
read_witness(struct adapter *c, const struct service_record *records, size_t n)
{
	struct delete_sweep *w = c->sweep;
	bool has_missing = false;

	for (size_t i = 0; i < n; i++) {
		has_missing |= records[i].state == RECORD_MISSING;
		if (records[i].state == RECORD_WHOLE)
			adapter_sweep_note(c, w->resource, records[i].id);
	}
	struct service_record witness = {.id = value_buf_view(&w->witness)};

	if (!has_missing || w->existing.n == 0)
		return RECORD_WHOLE;
	adapter_read_all(c, w->resource, &witness, 1);
	/* The witness itself may have been deleted. */
	return witness.state == RECORD_MISSING &&
			       adapter_observe_is_readable(c, w->resource, NULL)
		       ? RECORD_WHOLE
		       : witness.state;
}

static void take_unlisted(struct adapter *c, struct service_record *records,
			  size_t n, int64_t asked_us)
{
	for (size_t i = 0; i < n; i++) {
		if (records[i].state == RECORD_MISSING)
			records[i].state = RECORD_DELETED;
		/* No poll sees a WHOLE record that has left the listing. */
		adapter_observe(
			c, &(struct observation){.resource = c->sweep->resource,
						 .record = &records[i],
						 .asked_us = asked_us});
	}
}

bool adapter_sweep_turn(struct adapter *c)
{
	struct delete_sweep *w = c->sweep;
	bool is_end = false;
	size_t n_asked = 0;

	if (!w || !w->is_listed || !adapter_may_read(c, w->resource))
		return false;
	c->purpose = REQUEST_VERIFICATION;
	struct service_record *records =
		arena_zero(&c->turn, ADAPTER_READS_MAX, sizeof *records);
	struct state_key *places =
		arena_alloc(&c->turn, (ADAPTER_READS_MAX + 1) * sizeof *places);
	const size_t n = gather_unlisted(c, records, places, &is_end);
	const int64_t asked_us = adapter_now(c);

	if (n && w->resource->table->can_get)
		adapter_read(c, w->resource, records, n);
	while (n_asked < n && records[n_asked].state != RECORD_UNASKED)
		n_asked++;
	const enum record_state witness = read_witness(c, records, n_asked);

	if (witness == RECORD_MISSING) {
		adapter_observe_report_hidden(w->resource);
		give_up(c);
		return true;
	}
	if (witness == RECORD_UNASKED)
		n_asked = 0;
	take_unlisted(c, records, n_asked, asked_us);
	if (n_asked < n)
		w->at = places[n_asked];
	else if (is_end)
		finish(c);
	return true;
}
