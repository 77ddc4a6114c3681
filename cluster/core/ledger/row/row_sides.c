/* Maintains a row's pending deliveries, and which sides have its winner. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row/row_life.h"

/*
 * Returns NULL if nothing is pending for the connection. As with strchr(), the
 * result may be modified only if the row may.
 */
static struct row_side *side_of_row(const struct ledger_row *r,
				    uint32_t connection_id)
{
	for (size_t i = 0; i < r->n_sides; i++)
		if (r->sides[i].connection_id == connection_id)
			return (struct row_side *)(uintptr_t)&r->sides[i];
	return NULL;
}

/* Copies only the used part of the list, which is usually small. */
static void copy_side(struct row_side *to, const struct row_side *from)
{
	if (to != from)
		memcpy(to, from,
		       offsetof(struct row_side, list) +
			       from->n * sizeof(from->list[0]));
}

static void drop_side(struct ledger_row *r, struct row_side *s)
{
	copy_side(s, &r->sides[--r->n_sides]);
}

void row_copy_sides(struct ledger_row *to, const struct ledger_row *from)
{
	to->n_sides = from->n_sides;
	for (size_t i = 0; i < from->n_sides; i++)
		copy_side(&to->sides[i], &from->sides[i]);
}

/*
 * Handles an echo within the omitted part of the list. It is unknown which of
 * those deliveries were applied, so the side counts as lacking the winner.
 */
static void consume_gap(struct ledger_row *r, struct row_side *s, uint64_t seen)
{
	const connection_set bit = catalog_bit(s->connection_id);

	if (seen >= s->gap_to)
		s->gap_from = s->gap_to = 0;
	if (seen <= s->gap_from || s->gap_from == 0)
		return;
	s->gap_from = seen;
	row_note(r, ROW_LACKS, bit);
	/* The archive would supply the version from before the gap. */
	if (r->has_archive)
		row_remember(r, &(struct row_old){.mask = bit});
}

/* Updates the side's version after its first n deliveries were applied. */
static void take_applied(struct ledger_row *r, const struct row_side *s,
			 uint32_t n)
{
	connection_set bit = catalog_bit(s->connection_id);
	uint64_t last = s->list[n - 1].index;
	bool is_head = last != s->partly_at && last >= r->index;

	/* A READ does not change an existing row. */
	if (!is_head && last != s->partly_at && last <= s->read_upto &&
	    !image_is_delete(r->image))
		return;
	bool is_spared = (r->has & bit) && last < r->index &&
			 last != s->partly_at && s->list[n - 1].is_delete;
	row_note(r, is_spared ? ROW_SPARED : ROW_UNSPARED, bit);
	row_note(r, is_head ? ROW_GOT : ROW_LACKS, bit);
	if (is_head || last == s->partly_at)
		row_remember(r, &(struct row_old){.mask = bit});
	else
		row_recall(r, bit, last);
}

bool row_consume(struct ledger_row *r, uint32_t connection_id, uint64_t seen)
{
	struct row_side *s = side_of_row(r, connection_id);
	connection_set bit = catalog_bit(connection_id);
	uint32_t n = s ? row_step_from(s, seen + 1) : 0;

	if (n > 0) {
		take_applied(r, s, n);
		if (s->partly_at <= s->list[n - 1].index)
			s->partly_at = 0;
		memmove(s->list, s->list + n, (s->n - n) * sizeof(s->list[0]));
		s->n -= n;
	}
	if (s && s->n == 0)
		drop_side(r, s);
	else if (s)
		consume_gap(r, s, seen);
	return (r->has & bit) != 0;
}

void row_consume_through(struct ledger_row *r, uint32_t connection_id,
			 uint64_t index, uint32_t ordinal)
{
	struct row_side *s = side_of_row(r, connection_id);
	const uint32_t i = s ? row_step_from(s, index) : 0;

	if (s && i < s->n && s->list[i].index == index) {
		if (s->list[i].ordinal > ordinal)
			index--;
		else if (s->list[i].is_double)
			s->partly_at = index;
	}
	row_consume(r, connection_id, index);
}

uint64_t row_forgo(struct ledger_row *r, uint32_t connection_id, uint64_t upto)
{
	struct row_side *s = side_of_row(r, connection_id);
	uint32_t n = s ? row_step_from(s, upto + 1) : 0;

	if (n == 0)
		return 0;
	uint64_t last = s->list[n - 1].index;
	memmove(s->list, s->list + n, (s->n - n) * sizeof(s->list[0]));
	s->n -= n;
	if (s->partly_at <= upto)
		s->partly_at = 0;
	if (upto >= s->gap_to)
		s->gap_from = s->gap_to = 0;
	else if (s->gap_from && upto > s->gap_from)
		s->gap_from = upto;
	if (s->n == 0)
		drop_side(r, s);
	return last;
}

void row_outlived(struct ledger_row *r, uint32_t connection_id)
{
	connection_set bit = catalog_bit(connection_id);

	if (r->spared & bit)
		row_note(r, ROW_GOT, bit);
	else if (image_is_delete(r->image))
		row_note(r, ROW_LACKS, bit);
}

uint64_t row_last(const struct ledger_row *r, uint32_t connection_id)
{
	const struct row_side *s = side_of_row(r, connection_id);

	return s ? s->list[s->n - 1].index : 0;
}

bool row_ends_deleted(const struct ledger_row *r, uint32_t connection_id)
{
	const struct row_side *s = side_of_row(r, connection_id);

	return s && s->list[s->n - 1].is_delete;
}

void row_forget_reads(struct ledger_row *r)
{
	for (size_t i = 0; i < r->n_sides; i++)
		r->sides[i].read_upto = 0;
}

/*
 * A READ is sent only while no other kind of delivery is pending, so it is
 * enough to check the last one.
 */
bool row_is_only_read(const struct ledger_row *r, uint32_t connection_id)
{
	uint64_t last = row_last(r, connection_id);
	const struct row_side *s = side_of_row(r, connection_id);

	return s && last && last <= s->read_upto;
}

static struct row_side *open_side(struct ledger_row *r, uint32_t connection_id)
{
	struct row_side *s = side_of_row(r, connection_id);

	if (s)
		return s;
	CHECK(r->n_sides < VVEC_MAX);
	s = &r->sides[r->n_sides++];
	s->connection_id = connection_id;
	s->n = 0;
	s->gap_from = s->gap_to = 0;
	s->read_upto = 0;
	s->partly_at = 0;
	return s;
}

static void append_step(struct row_side *s, const struct row_delivery *d)
{
	struct row_step step = {d->index, d->ordinal, false, d->is_delete};

	CHECK(s->n == 0 || s->list[s->n - 1].index < d->index);
	if (s->n < LIMIT_ROW_DELIVERIES) {
		s->list[s->n++] = step;
		return;
	}
	if (s->gap_from == 0)
		s->gap_from = s->list[s->n - 2].index;
	s->gap_to = d->index;
	s->list[s->n - 1] = step;
}

static void deliver_to_side(struct ledger_row *r, uint32_t connection_id,
			    const struct row_delivery *d)
{
	struct row_side *s = open_side(r, connection_id);

	if (d->is_read)
		s->read_upto = d->index;
	else if (s->read_upto == d->index)
		s->read_upto = d->index - 1; /* This entry overwrites. */
	struct row_step *last = s->n ? &s->list[s->n - 1] : NULL;
	if (last && last->index == d->index) {
		last->is_double = true;
		last->is_delete = d->is_delete;
	} else {
		append_step(s, d);
	}
}

void row_deliver_all(struct ledger_row *r, connection_set mask,
		     const struct row_delivery *d)
{
	for (; mask; mask &= mask - 1)
		deliver_to_side(r, connection_first(mask), d);
}

void row_withdraw(struct ledger_row *r, uint32_t connection_id, uint64_t index)
{
	struct row_side *s = side_of_row(r, connection_id);
	uint32_t i = s ? row_step_from(s, index) : 0;

	if (!s || i == s->n || s->list[i].index != index ||
	    s->partly_at == index)
		return;
	memmove(s->list + i, s->list + i + 1,
		(s->n - i - 1) * sizeof(s->list[0]));
	if (--s->n == 0)
		drop_side(r, s);
}

void row_mark_uncertain(struct ledger_row *r, uint32_t connection_id,
			uint64_t index, uint32_t ordinal)
{
	struct row_side *s = side_of_row(r, connection_id);

	for (uint32_t i = 0; s && i < s->n; i++) {
		const struct row_step *step = &s->list[i];
		if (step->index == index && step->is_double &&
		    step->ordinal < ordinal)
			s->partly_at = index;
	}
}

void row_mark_last_uncertain(struct ledger_row *r, uint32_t connection_id)
{
	struct row_side *s = side_of_row(r, connection_id);

	if (s)
		s->partly_at = s->list[s->n - 1].index;
}

bool row_is_uncertain(const struct ledger_row *r, uint32_t connection_id)
{
	const struct row_side *s = side_of_row(r, connection_id);

	return s && s->partly_at == s->list[s->n - 1].index;
}

void row_withhold(struct ledger_row *r)
{
	for (size_t i = 0; i < r->n_sides; i++) {
		struct row_side *s = &r->sides[i];
		if (s->list[s->n - 1].index == r->index)
			s->partly_at = r->index;
	}
}

void row_consume_partly(struct ledger_row *r, uint32_t connection_id,
			uint64_t seen)
{
	struct row_side *s = side_of_row(r, connection_id);

	if (!s || s->partly_at == 0 || seen < s->partly_at)
		return;
	s->partly_at = 0;
	/* The row was written, so an earlier delete no longer matters. */
	row_note(r, ROW_LACKS, catalog_bit(connection_id));
	row_note(r, ROW_UNSPARED, catalog_bit(connection_id));
}
