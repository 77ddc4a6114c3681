#include "cluster/core/ledger/row/row_life.h"

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"

/*
 * The effect of an event on a set of sides: none, adding the event's sides,
 * removing them, or making them the only members.
 */
enum effect { STAYS, YES, NO, ALONE };

/* clang-format off */
static const struct {
	enum effect        has,   sent,  spared, judged;
} effects[ROW__EVENTS] = {
	[ROW_SENT]      = {STAYS, YES,   STAYS,  STAYS},
	[ROW_OWED]      = {STAYS, NO,    STAYS,  STAYS},
	[ROW_GOT]       = {YES,   STAYS, STAYS,  STAYS},
	[ROW_LACKS]     = {NO,    STAYS, STAYS,  STAYS},
	[ROW_AGREES]    = {YES,   YES,   STAYS,  STAYS},
	[ROW_SPARED]    = {NO,    STAYS, YES,    STAYS},
	[ROW_UNSPARED]  = {STAYS, STAYS, NO,     STAYS},
	[ROW_JUDGED]    = {STAYS, STAYS, STAYS,  YES},
	[ROW_UNJUDGED]  = {STAYS, STAYS, STAYS,  NO},
	[ROW_DEPARTED]  = {NO,    NO,    NO,     NO},
	[ROW_ONLY_GOT]  = {ALONE, STAYS, STAYS,  STAYS},
	[ROW_ONLY_SENT] = {STAYS, ALONE, STAYS,  STAYS},
};
/* clang-format on */

static connection_set take_effect(enum effect effect, connection_set known,
				  connection_set sides)
{
	switch (effect) {
	case YES:
		return known | sides;
	case NO:
		return known & ~sides;
	case ALONE:
		return sides;
	case STAYS:
		break;
	}
	return known;
}

void row_note(struct ledger_row *r, enum row_event event, connection_set sides)
{
	CHECK(event < ROW__EVENTS);
	r->has = take_effect(effects[event].has, r->has, sides);
	r->sent = take_effect(effects[event].sent, r->sent, sides);
	r->spared = take_effect(effects[event].spared, r->spared, sides);
	r->judged = take_effect(effects[event].judged, r->judged, sides);
}

void row_crown(struct ledger_row *r, const struct row_head *head)
{
	/* Sides stay judged only while one read row replaces another. */
	if (!r->is_known || !r->is_read || !head->is_read)
		r->judged = 0;
	r->is_known = true;
	r->index = head->index;
	r->ordinal = head->ordinal;
	r->maker = head->maker;
	r->stamp_us = head->stamp_us;
	r->is_read = head->is_read;
	r->origin = head->origin;
	r->is_insert = head->is_insert;
	r->is_key_changed = head->is_key_changed;
	r->is_uncaptured = head->is_uncaptured;
	r->is_past = false;
	r->image = head->image;
	r->has = r->sent = maker_bit(head->maker);
	r->spared = 0;
}

void row_confirm(struct ledger_row *r)
{
	r->is_read = false;
}

static void check_row_side(const struct row_side *s)
{
	/* A side without pending deliveries has no list. */
	CHECK(s->n > 0);
	/* The list is in log order, without duplicates. */
	for (uint32_t i = 1; i < s->n; i++)
		CHECK(s->list[i - 1].index < s->list[i].index);
	/* A gap in the list has both of its ends. */
	CHECK((s->gap_from == 0) == (s->gap_to == 0));
	CHECK(s->gap_from <= s->gap_to);
}

void row_check(const struct ledger_row *r)
{
	connection_set listed = 0;

	/* A row is in flight only with a head. */
	CHECK(r->is_known);
	/* ID 0 stands for an operator, who is never in a set of sides. */
	CHECK(!((r->has | r->sent | r->spared | r->judged) & catalog_bit(0)));
	for (size_t i = 0; i < r->n_sides; i++) {
		CHECK(!(listed & catalog_bit(r->sides[i].connection_id)));
		listed |= catalog_bit(r->sides[i].connection_id);
		check_row_side(&r->sides[i]);
	}
}
