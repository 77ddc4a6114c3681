/* Sweep: which records are gone, where the system does not say it. All ids are
 * listed; each record of the register that was not among them is asked for, and
 * counted; only if they are few enough are they told, a few at a time, each
 * time with a witness that the table is still to be seen.
 *
 *   LISTS ─▶ COUNTS ─▶ TELLS
 *               └─too many─▶ a person is asked
 *
 * One table at a time, and in memory: another owner begins anew. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/digest.h"
#include "connectors/clerk/inner.h"

enum {
	SWEEP_WALK_MAX = 2000, /* entries of one turn */
	SWEEP_AGAIN_US = 30 * 1000 * 1000,
	/* So few may all be deleted at once, and nobody is asked. */
	SWEEP_FEW = 3
};

enum sweep_phase { SWEEP_LISTS, SWEEP_COUNTS, SWEEP_TELLS };

struct sweep {
	struct shelf *shelf;
	enum sweep_phase phase;
	struct value_buf cursor;
	/* Digests of the ids that are there: 4 bytes each, open addressing. One
	 * that is mistaken for another is found by the next sweep's seed. */
	uint32_t *slots;
	size_t n_slots, n_there;
	uint64_t seed;
	struct value_buf witness; /* the id that was seen last */
	struct clerk_name at;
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

void clerk_sweep_note(struct clerk *c, const struct shelf *s, struct bytes id)
{
	struct sweep *w = c->sweep;

	if (!w || w->shelf != s)
		return;
	if (w->n_there > w->n_slots / 8 * 7)
		size_slots(w, w->n_slots);
	uint32_t *slot = find_slot(w, digest_id(w, id));

	w->n_there += *slot == 0;
	*slot = digest_id(w, id);
	value_buf_set(&w->witness, id);
}

/* -- its life -------------------------------------------------------------- */
void clerk_sweep_ask(struct shelf *s)
{
	s->is_dirty |= s->swept_us != 0;
	s->swept_us = 0;
	s->is_sweep_asked = true;
}

static bool is_sweep_due(struct clerk *c, const struct shelf *s)
{
	const int64_t left_us =
		s->swept_us ? s->swept_us + s->table->compare_us - clerk_wall(c)
			    : 0;

	return s->sources && s->is_surveyed &&
	       (s->table->compare_us || !s->swept_us) &&
	       clerk_is_due(c, s->troubles[TROUBLE_GONE].due_us) &&
	       (left_us <= 0 || clerk_is_due(c, clerk_now(c) + left_us));
}

struct value_buf *clerk_sweep_cursor(struct clerk *c, struct shelf *s)
{
	if (!c->sweep && is_sweep_due(c, s)) {
		c->sweep = mem_zero(1, sizeof *c->sweep);
		c->sweep->shelf = s;
		s->is_sweep_asked = false;
		c->sweep->seed = (uint64_t)clerk_wall(c);
		size_slots(c->sweep, s->n_records);
	}
	return c->sweep && c->sweep->shelf == s &&
			       c->sweep->phase == SWEEP_LISTS
		       ? &c->sweep->cursor
		       : NULL;
}

void clerk_sweep_end(struct clerk *c)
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
	w->at = clerk_register_begin(&w->shelf->entries);
}

void clerk_sweep_listed(struct clerk *c)
{
	begin_phase(c->sweep, SWEEP_COUNTS);
}

static void finish(struct clerk *c)
{
	struct shelf *s = c->sweep->shelf;

	s->troubles[TROUBLE_GONE] = (struct trouble){0};
	s->swept_us = s->is_sweep_asked ? 0 : clerk_wall(c);
	s->is_dirty = true;
	clerk_sweep_end(c);
}

static void give_up(struct clerk *c)
{
	struct shelf *s = c->sweep->shelf;
	const int64_t compare_us = s->table->compare_us;

	s->troubles[TROUBLE_GONE].due_us =
		clerk_now(c) + (compare_us && compare_us < SWEEP_AGAIN_US
					? compare_us
					: SWEEP_AGAIN_US);
	clerk_sweep_end(c);
}

static void judge_count(struct clerk *c)
{
	struct sweep *w = c->sweep;
	struct shelf *s = w->shelf;
	const bool is_blind = w->n_there == 0 && w->n_gone > SWEEP_FEW &&
			      s->table->max_deletes < 0;

	if (w->n_gone == 0) {
		finish(c);
	} else if (!is_blind && w->n_gone <= clerk_shelf_allowance(s, 0)) {
		begin_phase(w, SWEEP_TELLS);
	} else {
		err_set_about(&s->troubles[TROUBLE_GONE].err, ERR_CHANGED,
			      s->table->name, NULL,
			      "table %s: %" PRIu64 " of %" PRIu64
			      " records are no longer visible, such as %s; "
			      "check whether the account has lost a "
			      "permission, or a filter hides them",
			      s->table->name, w->n_gone, s->n_records,
			      w->first_gone);
		give_up(c);
	}
}

/* -- those that were not listed -------------------------------------------- */
/* w->at is left at the last one that was looked at; places: in front of each.
 */
static size_t gather_unlisted(struct clerk *c, struct record *out,
			      struct clerk_name *places, bool *is_end)
{
	struct sweep *w = c->sweep;
	struct clerk_entry entry;
	size_t n = 0;

	for (size_t i = 0; i < SWEEP_WALK_MAX && n < CLERK_READS_MAX; i++) {
		places[n] = w->at;
		*is_end = !clerk_register_next(&w->shelf->entries, &w->at,
					       &entry);
		if (*is_end)
			break;
		if (!*find_slot(w, digest_id(w, entry.id)))
			out[n++] = (struct record){
				.id = entry.id,
				.state = w->shelf->table->can_get
						 ? RECORD_UNASKED
						 : RECORD_DELETED};
	}
	return n;
}

static void count_unlisted(struct clerk *c, const struct record *r)
{
	struct sweep *w = c->sweep;

	if (r->state == RECORD_WHOLE) {
		clerk_sweep_note(c, w->shelf, r->id);
	} else if (r->state != RECORD_NAMED && w->n_gone++ == 0) {
		const size_t len = r->id.len < sizeof w->first_gone
					   ? r->id.len
					   : sizeof w->first_gone - 1;

		memcpy(w->first_gone, r->id.data, len);
	}
}

/* It is asked behind the others: a right that went in between shows. */
static bool has_witness(struct clerk *c)
{
	struct sweep *w = c->sweep;
	struct record witness = {.id = value_buf_view(&w->witness)};

	return !w->shelf->table->can_get || w->n_there == 0 ||
	       (clerk_read_all(c, w->shelf, &witness, 1) &&
		witness.state != RECORD_MISSING);
}

/* Where the listing was empty nobody can be a witness, and so few are gone, or
 * a person has allowed so many, that none is needed. */
static void take_unlisted(struct clerk *c, struct record *records, size_t n,
			  int64_t asked_us)
{
	struct sweep *w = c->sweep;

	if (w->phase == SWEEP_TELLS && n && !has_witness(c)) {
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
		clerk_see(c, &(struct sighting){.shelf = w->shelf,
						.record = &records[i],
						.asked_us = asked_us});
	}
}

bool clerk_sweep_turn(struct clerk *c)
{
	struct sweep *w = c->sweep;
	bool is_end = false;
	size_t n_asked = 0;

	if (!w || w->phase == SWEEP_LISTS || !clerk_may_read(c, w->shelf))
		return false;
	struct record *records =
		arena_zero(&c->turn, CLERK_READS_MAX, sizeof *records);
	struct clerk_name *places =
		arena_alloc(&c->turn, (CLERK_READS_MAX + 1) * sizeof *places);
	const size_t n = gather_unlisted(c, records, places, &is_end);
	const int64_t asked_us = clerk_now(c);

	if (n && w->shelf->table->can_get)
		clerk_read(c, w->shelf, records, n);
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
