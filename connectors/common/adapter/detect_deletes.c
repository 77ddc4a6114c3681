/* A sweep finds deleted records if the API does not report them. It lists all
 * IDs, then requests and counts the mapped records that were not listed. The
 * deletes are emitted only if there are few enough. A lost permission looks
 * like a delete, so each step also reads a witness: a record that is known to
 * exist.
 *
 *   LISTS -> COUNTS -> EMITS
 *              `-> too many: an operator must decide
 *
 * One table is swept at a time, in memory. A new owner starts over. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/digest.h"
#include "connectors/common/adapter/inner.h"

enum {
	SWEEP_WALK_MAX = 2000, /* entries of one turn */
	SWEEP_AGAIN_US = 30 * 1000 * 1000,
	/* So few may all be deleted at once, and nobody is asked. */
	SWEEP_FEW = 3
};

enum sweep_phase { SWEEP_LISTS, SWEEP_COUNTS, SWEEP_EMITS };

struct sweep {
	struct resource *resource;
	enum sweep_phase phase;
	struct value_buf cursor;
	/* Digests of the ids that are there: 4 bytes each, open addressing. One
	 * that is mistaken for another is found by the next sweep's seed. */
	uint32_t *slots;
	size_t n_slots, n_there;
	uint64_t seed;
	struct value_buf witness; /* the id that was seen last */
	struct state_key at;
	uint64_t n_gone;
	char first_gone[64];
};

/* -- who is there ---------------------------------------------------------- */
static uint32_t *find_slot(const struct sweep *w, uint32_t digest)
{
	size_t at = (size_t)((uint64_t)digest * w->n_slots >> 32);

	while (w->slots[at] && w->slots[at] != digest)
		at = (at + 1) % w->n_slots;
	return &w->slots[at];
}

static uint32_t digest_id(const struct sweep *w, struct bytes id)
{
	return (uint32_t)digest64_seed(id.data, id.len, w->seed) | 1;
}

static void size_slots(struct sweep *w, size_t n_ids)
{
	uint32_t *old = w->slots;
	const size_t n_old = w->n_slots;

	w->n_slots = n_ids / 2 * 3 + 64;
	w->slots = mem_zero(w->n_slots, sizeof *w->slots);
	for (size_t i = 0; i < n_old; i++)
		if (old[i])
			*find_slot(w, old[i]) = old[i];
	free(old);
}

void adapter_sweep_note(struct adapter *c, const struct resource *s,
			struct bytes id)
{
	struct sweep *w = c->sweep;

	if (!w || w->resource != s)
		return;
	if (w->n_there > w->n_slots / 8 * 7)
		size_slots(w, w->n_slots);
	uint32_t *slot = find_slot(w, digest_id(w, id));

	w->n_there += *slot == 0;
	*slot = digest_id(w, id);
	value_buf_set(&w->witness, id);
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
		c->sweep->seed = (uint64_t)adapter_wall(c);
		size_slots(c->sweep, s->n_records);
	}
	return c->sweep && c->sweep->resource == s &&
			       c->sweep->phase == SWEEP_LISTS
		       ? &c->sweep->cursor
		       : NULL;
}

void adapter_sweep_end(struct adapter *c)
{
	if (!c->sweep)
		return;
	value_buf_free(&c->sweep->cursor);
	value_buf_free(&c->sweep->witness);
	free(c->sweep->slots);
	free(c->sweep);
	c->sweep = NULL;
}

static void begin_phase(struct sweep *w, enum sweep_phase phase)
{
	w->phase = phase;
	w->at = id_map_begin(&w->resource->entries);
}

void adapter_sweep_listed(struct adapter *c)
{
	begin_phase(c->sweep, SWEEP_COUNTS);
}

static void finish(struct adapter *c)
{
	struct resource *s = c->sweep->resource;

	s->problems[CALL_PROBLEM_GONE] = (struct call_problem){0};
	s->swept_us = s->is_sweep_asked ? 0 : adapter_wall(c);
	s->is_dirty = true;
	adapter_sweep_end(c);
}

static void give_up(struct adapter *c)
{
	struct resource *s = c->sweep->resource;
	const int64_t compare_us = s->table->compare_us;

	s->problems[CALL_PROBLEM_GONE].due_us =
		adapter_now(c) + (compare_us && compare_us < SWEEP_AGAIN_US
					  ? compare_us
					  : SWEEP_AGAIN_US);
	adapter_sweep_end(c);
}

static void judge_count(struct adapter *c)
{
	struct sweep *w = c->sweep;
	struct resource *s = w->resource;
	const bool is_blind = w->n_there == 0 && w->n_gone > SWEEP_FEW &&
			      s->table->max_deletes < 0;

	if (w->n_gone == 0) {
		finish(c);
	} else if (!is_blind && w->n_gone <= resource_allowance(s, 0)) {
		begin_phase(w, SWEEP_EMITS);
	} else {
		err_set_about(
			&s->problems[CALL_PROBLEM_GONE].err, ERR_CHANGED,
			s->table->name, NULL,
			"table %s: %" PRIu64 " of %" PRIu64
			" records are no longer visible, such as %s; "
			"check whether the account has lost a permission, or a filter hides them",
			s->table->name, w->n_gone, s->n_records, w->first_gone);
		give_up(c);
	}
}

/* -- those that were not listed -------------------------------------------- */
/* w->at is left at the last one that was looked at; places: before each. */
static size_t gather_unlisted(struct adapter *c, struct record *out,
			      struct state_key *places, bool *is_end)
{
	struct sweep *w = c->sweep;
	struct id_map_entry entry;
	size_t n = 0;

	for (size_t i = 0; i < SWEEP_WALK_MAX && n < ADAPTER_READS_MAX; i++) {
		places[n] = w->at;
		*is_end = !id_map_next(&w->resource->entries, &w->at, &entry);
		if (*is_end)
			break;
		if (!*find_slot(w, digest_id(w, entry.id)))
			out[n++] = (struct record){
				.id = entry.id,
				.state = w->resource->table->can_get
						 ? RECORD_UNASKED
						 : RECORD_DELETED};
	}
	return n;
}

static void count_unlisted(struct adapter *c, const struct record *r)
{
	struct sweep *w = c->sweep;

	if (r->state == RECORD_WHOLE) {
		adapter_sweep_note(c, w->resource, r->id);
	} else if (r->state != RECORD_NAMED && w->n_gone++ == 0) {
		const size_t len = r->id.len < sizeof w->first_gone
					   ? r->id.len
					   : sizeof w->first_gone - 1;

		memcpy(w->first_gone, r->id.data, len);
	}
}

/* The witness is read last, to detect a permission that was lost meanwhile. */
static bool has_witness(struct adapter *c)
{
	struct sweep *w = c->sweep;
	struct record witness = {.id = value_buf_view(&w->witness)};

	return !w->resource->table->can_get || w->n_there == 0 ||
	       (adapter_read_all(c, w->resource, &witness, 1) &&
		witness.state != RECORD_MISSING);
}

/* After an empty listing there is no witness. None is needed, because few
 * records are gone or an operator has allowed that many. */
static void take_unlisted(struct adapter *c, struct record *records, size_t n,
			  int64_t asked_us)
{
	struct sweep *w = c->sweep;

	if (w->phase == SWEEP_EMITS && n && !has_witness(c)) {
		give_up(c);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		if (w->phase == SWEEP_COUNTS) {
			count_unlisted(c, &records[i]);
			/* No poll sees a record that has left the listing. */
			if (records[i].state != RECORD_WHOLE)
				continue;
		}
		if (records[i].state == RECORD_MISSING)
			records[i].state = RECORD_DELETED;
		adapter_observe(c,
				&(struct observation){.resource = w->resource,
						      .record = &records[i],
						      .asked_us = asked_us});
	}
}

bool adapter_sweep_turn(struct adapter *c)
{
	struct sweep *w = c->sweep;
	bool is_end = false;
	size_t n_asked = 0;

	if (!w || w->phase == SWEEP_LISTS || !adapter_may_read(c, w->resource))
		return false;
	struct record *records =
		arena_zero(&c->turn, ADAPTER_READS_MAX, sizeof *records);
	struct state_key *places =
		arena_alloc(&c->turn, (ADAPTER_READS_MAX + 1) * sizeof *places);
	const size_t n = gather_unlisted(c, records, places, &is_end);
	const int64_t asked_us = adapter_now(c);

	if (n && w->resource->table->can_get)
		adapter_read(c, w->resource, records, n);
	while (n_asked < n && records[n_asked].state != RECORD_UNASKED)
		n_asked++;
	if (n_asked < n)
		w->at = places[n_asked];
	take_unlisted(c, records, n_asked, asked_us);
	if (!c->sweep || !is_end || n_asked < n)
		return true;
	if (w->phase == SWEEP_COUNTS)
		judge_count(c);
	else
		finish(c);
	return true;
}
