/* The model's targets: what the ledger delivers is written, refused, omitted,
 * or met by something else. */
#include "ledger_model_inner.h"

#include <string.h>

#include "commands.h"
#include "tests/unit/unit.h"

/* True: the ledger took it, and now and then it comes twice. */
static bool tell(struct model *m, const Synod__Command__Command *c)
{
	bool is_taken = rig_take(&m->rig, c);

	if (is_taken && model_draw(m, 20))
		model_repeat_last(m);
	return is_taken;
}

static bool take_letter(struct model *m, unsigned id, uint64_t index,
			const struct delivery *d, bool is_first)
{
	Synod__Command__DeadLetter letter;

	synod__command__dead_letter__init(&letter);
	letter.task_id = task_apply_id(RIG_PAIR, id);
	letter.epoch = rig_epoch(&m->rig, letter.task_id);
	letter.index = index;
	letter.ordinal = d->ordinal;
	letter.change.data = (uint8_t *)(uintptr_t)d->change.whole.data;
	letter.change.len = d->change.whole.len;
	letter.code = is_first ? ERR_DATA : 0;
	if (is_first)
		letter.text = (char *)(uintptr_t) "refused";
	return tell(m, COMMAND(DEAD_LETTER, dead_letter, &letter));
}

static void tell_difference(struct model *m, unsigned id, uint64_t index,
			    const struct delivery *d)
{
	struct rig_row came;
	bool has_note;
	struct value_buf existing = {0};
	Synod__Command__Difference difference;

	rig_decode(&d->change, &came, &has_note);
	rig_encode(&existing, CHANGE_READ, 1, &m->sides[id].rows[came.key]);
	synod__command__difference__init(&difference);
	difference.task_id = task_apply_id(RIG_PAIR, id);
	difference.epoch = rig_epoch(&m->rig, difference.task_id);
	difference.index = index;
	difference.ordinal = d->ordinal;
	difference.change.data = (uint8_t *)(uintptr_t)d->change.whole.data;
	difference.change.len = d->change.whole.len;
	difference.existing.data = existing.data;
	difference.existing.len = existing.len;
	assert_true(tell(m, COMMAND(DIFFERENCE, difference, &difference)));
	value_buf_free(&existing);
}

/* The number of the newest delete of the row up to this entry. */
static int64_t delete_before(const struct model *m, int64_t key, uint64_t index)
{
	for (size_t i = m->n_deleted; i-- > 0;)
		if (m->deleted[i].key == key && m->deleted[i].index <= index)
			return m->deleted[i].uid;
	return 0;
}

static void write_delivery(struct model *m, unsigned id, uint64_t index,
			   const struct delivery *d)
{
	struct side *s = &m->sides[id];
	struct rig_row row;
	bool has_note;

	rig_decode(&d->change, &row, &has_note);
	if (d->change.op == CHANGE_TRUNCATE) {
		for (int64_t key = 0; key < KEYS; key++)
			s->rows[key] = (struct rig_row){
				.key = key,
				.uid = delete_before(m, key, index)};
		return;
	}
	struct rig_row *old = &s->rows[row.key];
	if (d->change.op == CHANGE_ABSENT && !old->is_there)
		return;
	if ((d->change.op == CHANGE_READ || d->change.op == CHANGE_ABSENT) &&
	    old->is_there) {
		if (old->uid != row.uid || old->note != row.note)
			tell_difference(m, id, index, d);
		return;
	}
	if (!has_note)
		row.note = old->note;
	if (!row.is_there)
		row.uid = delete_before(m, row.key, index);
	*old = row;
}

static bool is_parked(struct model *m, unsigned id, const struct change *c)
{
	return ledger_parked(&m->rig.kv, id, c->table_id, c->key) != 0;
}

/* A part of a row that is not there cannot be written. */
static bool lacks_row(const struct model *m, unsigned id,
		      const struct delivery *d)
{
	struct rig_row row;
	bool has_note;

	rig_decode(&d->change, &row, &has_note);
	return d->change.op == CHANGE_PATCH &&
	       !m->sides[id].rows[row.key].is_there;
}

static int64_t key_of(const struct delivery *d)
{
	struct rig_row row;
	bool has_note;

	rig_decode(&d->change, &row, &has_note);
	return row.key;
}

/* The head that went out once more, and the change behind the echo that made it
 * so: of one row, at one place. There they are letters together, or none is. */
static bool is_second(struct model *m, unsigned id, uint64_t index,
		      const struct delivery *d)
{
	struct place here = {index, d->ordinal};
	struct place *last = &m->sides[id].last[key_of(d)];
	bool is_same = memcmp(&here, last, sizeof(here)) == 0;

	*last = here;
	return is_same;
}

/* One row, or its letter. */
static void apply_delivery(struct model *m, unsigned id, uint64_t index,
			   const struct delivery *d)
{
	bool is_again = is_second(m, id, index, d);

	if (m->sides[id].omitted >> key_of(d) & 1 &&
	    d->change.op != CHANGE_TRUNCATE)
		return;
	if (is_again && is_parked(m, id, &d->change))
		return;
	bool refuses = m->flavour.letters && !m->is_healing && !is_again &&
		       model_draw(m, 4) && d->change.op != CHANGE_TRUNCATE;

	if (is_parked(m, id, &d->change))
		assert_true(take_letter(m, id, index, d, false));
	else if (refuses || lacks_row(m, id, d))
		assert_true(take_letter(m, id, index, d, true));
	else
		write_delivery(m, id, index, d);
}

/* What may be left as it is: a change, that of a row which is not parked. */
static void look_at_delivery(struct model *m, unsigned id, uint64_t index,
			     const struct delivery *d)
{
	enum change_op op = d->change.op;
	struct side *s = &m->sides[id];

	(void)index;
	s->due |= 1U << key_of(d);
	if (op == CHANGE_TRUNCATE)
		s->omitted = 0;
	else if (op == CHANGE_READ || op == CHANGE_ABSENT ||
		 is_parked(m, id, &d->change))
		s->omitted &= ~(1U << key_of(d));
}

static bool is_in_flight(const struct side *s, int64_t key)
{
	for (size_t i = s->n_captured; i < s->n_events; i++)
		if (s->events[i].kind == EVENT_LOCAL &&
		    s->events[i].row.key == key)
			return true;
	return false;
}

/* Mostly rows that somebody changed just now. Whatever is left, it is told. */
static void draw_omitted(struct model *m, unsigned id)
{
	struct side *s = &m->sides[id];

	s->omitted = s->due = 0;
	for (int64_t key = 0; key < KEYS; key++)
		if (m->flavour.keeps && !m->is_healing &&
		    model_draw(m, is_in_flight(s, key) ? 80 : 10))
			s->omitted |= 1U << key;
}

static unsigned walk_entry(struct model *m, unsigned id, uint64_t index,
			   void (*take)(struct model *, unsigned, uint64_t,
					const struct delivery *))
{
	struct rig_entry *e = rig_entry(&m->rig, index);
	struct delivery_source source = {
		.connection_id = id,
		.source_id = e->source_id,
		.changes = blob_bytes(e->changes),
		.outcome = blob_bytes(e->outcome),
	};
	struct delivery_reader reader;
	struct delivery d;
	unsigned n = 0;
	int rc;

	assert_int_equal(delivery_begin(&reader, m->rig.catalog, &source), 0);
	while ((rc = delivery_next(&reader, &d)) > 0) {
		take(m, id, index, &d);
		n++;
	}
	assert_int_equal(rc, 0);
	return n;
}

/* A delete locks no row that is not there: in front of our commit somebody else
 * makes it, and it stays. */
static void slip_in(struct model *m, unsigned id, const struct rig_row *before)
{
	struct rig_row *rows = m->sides[id].rows;

	for (int64_t key = 0; key < KEYS; key++) {
		bool is_free = !before[key].is_there && !rows[key].is_there &&
			       before[key].uid != rows[key].uid;
		if (!is_free || m->is_healing || !model_draw(m, 30))
			continue;
		rows[key] = before[key];
		model_write_row(m, id, key, false);
	}
}

void model_apply(struct model *m, unsigned id, uint64_t n_max)
{
	struct side *s = &m->sides[id];
	struct rig_row before[KEYS];
	uint64_t upto = m->rig.index;
	unsigned n = 0;

	if (s->applied < m->rig.first_index - 1)
		s->applied = m->rig.first_index - 1;
	if (upto - s->applied > n_max)
		upto = s->applied + n_max;
	if (upto == s->applied)
		return;
	memcpy(before, s->rows, sizeof(before));
	draw_omitted(m, id);
	for (uint64_t i = s->applied + 1; s->omitted && i <= upto; i++)
		walk_entry(m, id, i, look_at_delivery);
	s->omitted &= s->due;
	for (uint64_t i = s->applied + 1; i <= upto; i++)
		n += walk_entry(m, id, i, apply_delivery);
	s->applied = upto;
	if (m->flavour.slips)
		slip_in(m, id, before);
	if (n) {
		struct event *e = model_add_event(s, EVENT_ECHO);
		e->index = upto;
		e->omitted = s->omitted;
	}
}
