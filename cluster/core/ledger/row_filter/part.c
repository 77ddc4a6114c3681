#include "cluster/core/ledger/row_filter/part.h"

#include "base/check.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "proto/level.h"

static bool has_values(const struct change *c)
{
	return c->op == CHANGE_PUT || c->op == CHANGE_READ ||
	       c->op == CHANGE_PATCH || c->op == CHANGE_MOVE;
}

struct comparison_homes part_homes(struct ledger_turn *t,
				   const struct change *c)
{
	if (!has_values(c))
		return (struct comparison_homes){0};
	struct value *values =
		arena_alloc(&t->m->arena, (c->n_values + 1) * sizeof *values);

	CHECK(!change_values(c, values));
	return comparison_homes(t->table->table,
				&(struct comparison_row){values, c->n_values});
}

connection_set part_holders(const struct ledger_turn *t, struct bytes key)
{
	if (!t->table->parts)
		return t->table->members;
	const struct holding h = register_get(t, key);

	return h.holders | h.leavers | ~t->table->parts;
}

/* Splits the mask into sides that get the change, a delete, or nothing. If the
 * filters cannot be evaluated, the change goes to sides that may have the
 * row. */
static struct part_ways divide(struct ledger_turn *t, const struct change *c,
			       connection_set mask, connection_set having)
{
	const struct comparison_homes homes = part_homes(t, c);
	const connection_set asked = has_values(c) ? homes.unknown : mask;
	struct part_ways ways = {
		.in = mask & (homes.in | ~t->table->parts | (asked & having))};

	ways.left = mask & ~ways.in & having;
	ways.spared = mask & ~ways.in & ~having;
	return ways;
}

/* Emits a removal (a DELETE; see change_is_removal), or an ABSENT, which makes
 * a side report the row that it has. */
static void emit_gone(struct ledger_turn *t, connection_set mask,
		      enum change_op op, struct bytes key)
{
	struct value_buf buf = {0};

	if (!mask)
		return;
	change_encode(&buf,
		      &(struct change_row){.op = op,
					   .table_id = t->table->table->id,
					   .key = key,
					   .is_early = op == CHANGE_DELETE});
	turn_emit_aside(t, mask, (struct bytes){buf.data, buf.len});
	value_buf_free(&buf);
}

/* -- bidirectional tables -------------------------------------------------- */
enum part_way part_way_of(const struct ledger_turn *t,
			  const struct ledger_claim *c)
{
	if (!c->is_read || !c->is_own)
		return PART_CHANGE;
	if (c->origin == ORIGIN_RESTORE &&
	    !(t->table->parts & catalog_bit(c->maker)))
		return PART_RESTORED;
	return c->origin == ORIGIN_HEAL ? PART_HEAL : PART_OFFER;
}

static bool is_taken_over(const struct ledger_turn *t)
{
	struct takeover_table table;

	return t->takeover &&
	       takeover_table(t->w->kv, t->table->table->id, &table);
}

struct part_ways part_send(struct ledger_turn *t, struct bytes image,
			   connection_set mask, enum part_way how)
{
	const bool is_offer = how == PART_OFFER || how == PART_RESTORED;
	struct change c;

	/* A TRUNCATE goes to all. */
	if (!t->table->parts || (t->is_emptied && image_is_delete(image)))
		return (struct part_ways){.in = mask};
	CHECK(!change_decode(image, &c));
	struct holding h = register_get(t, c.key);
	struct part_ways ways = divide(t, &c, mask, h.holders | h.leavers);
	const connection_set staying = has_values(&c) ? ways.in : 0;

	/* A side may have reused the key while the table was not replicated or
	 * the cluster was down, so ask before deleting. */
	ways.is_asked = how == PART_HEAL &&
			(ledger_put_back_of(t->w->kv, c.table_id).owing ||
			 is_taken_over(t));
	/* A restored row may have moved to another site since. The hub detects
	 * that for a restored site, but only the new holder can for a restored
	 * hub. */
	ways.is_asked |= how == PART_RESTORED && h.is_known;
	if (is_offer && !ways.is_asked)
		ways.left = 0;
	if (is_offer)
		ways.spared = 0;
	/* New holders get the image separately. The original update would find
	 * no row there, which would look like a local delete. */
	if (!is_offer)
		ways.joined = staying & t->table->parts & ~h.holders;
	ways.held = h.holders;
	const connection_set leaving = ways.left | (ways.in & ~staying);
	h.holders = (h.holders & ~leaving) | staying;
	h.leavers |= leaving;
	register_put(t, c.key, &h);

	ways.in &= ~ways.joined;
	if (ways.joined)
		turn_emit_aside(t, ways.joined, image);
	emit_gone(t, ways.left, ways.is_asked ? CHANGE_ABSENT : CHANGE_DELETE,
		  c.key);
	return ways;
}

void part_deliver(struct ledger_turn *t, struct ledger_row *r,
		  const struct part_ways *ways)
{
	const connection_set sent = ways->joined | ways->left;
	struct row_delivery d = {.index = t->w->index, .ordinal = t->ordinal};

	if (!t->table->parts)
		return;
	row_deliver_all(r, ways->joined, &d);
	d.is_delete = true;
	d.is_read = ways->is_asked;
	row_deliver_all(r, ways->left, &d);
	cascade_note_delivery(t, r, sent, true);
	cascade_note_departure(t, ways->left & ways->held);
	row_note(r, ROW_SENT, sent);
	row_note(r, ROW_LACKS, ways->joined);
	row_note(r, ROW_AGREES, ways->spared);
}

void part_offer(struct ledger_turn *t, struct ledger_row *r,
		connection_set mask)
{
	const struct row_delivery d = {
		.index = t->w->index, .ordinal = t->ordinal, .is_read = true};
	const struct part_ways ways = part_send(t, r->image, mask, PART_OFFER);
	struct value_buf read = {0};

	value_buf_put(&read, r->image.data, r->image.len);
	read.data[0] = image_is_delete(r->image) ? CHANGE_ABSENT : CHANGE_READ;
	if (ways.in)
		turn_emit_aside(t, ways.in,
				(struct bytes){read.data, read.len});
	row_deliver_all(r, ways.in & t->table->sources, &d);
	row_note(r, ROW_SENT, mask);
	value_buf_free(&read);
}

void part_find(struct ledger_turn *t, uint32_t source_id,
	       const struct change *c)
{
	if (!t->table->parts)
		return;
	struct holding h = register_get(t, c->key);

	arena_clear(&t->m->arena);
	if (!h.is_known)
		h.holders = 0;
	if (t->table->parts & catalog_bit(source_id))
		h.leavers |= catalog_bit(source_id);
	else
		h.holders |= part_homes(t, c).in;
	register_put(t, c->key, &h);
}

void part_find_old(struct ledger_turn *t, uint32_t source_id, struct bytes key)
{
	if (!t->table->parts)
		return;
	struct holding h = register_get(t, key);

	h.holders = (h.is_known ? h.holders : 0) | catalog_bit(source_id);
	register_put(t, key, &h);
}

void part_rest(struct ledger_turn *t, const struct ledger_row *r)
{
	struct change c;

	if (!t->table->parts || !r->is_known || r->key.len == ROW_KEY_HEAD)
		return;
	CHECK(!change_decode(r->image, &c));
	const struct holding h = register_get(t, c.key);

	if (!has_values(&c))
		register_drop(t, c.key);
	else if (h.leavers || h.rivals)
		register_put(t, c.key, &(struct holding){.holders = h.holders});
}

/* -- one-way tables -------------------------------------------------------- */
/* Returns the sides that may have the row. In a resynchronization, any may. */
static connection_set find_having(const struct ledger_turn *t,
				  const struct change *c, enum txn_kind kind,
				  struct bytes key)
{
	const Synod__Definition__Initial *initial = t->table->sync->initial;
	const struct holding h = register_get(t, key);
	/* After a key change, the targets have rows without a record. */
	const bool has_passed =
		(!initial || !initial->is_off) &&
		(c->op == CHANGE_READ || !t->table->table->n_predecessor_ids);

	if (kind == TXN_HEAL || kind == TXN_RESTORE)
		return t->table->members;
	if (!h.is_known && (c->op == CHANGE_PUT || c->op == CHANGE_READ) &&
	    (c->is_insert || has_passed))
		return 0;
	return h.holders;
}

void part_pass(struct ledger_turn *t, const struct change *c,
	       enum txn_kind kind)
{
	const struct bytes was = c->op == CHANGE_MOVE ? c->old_key : c->key;

	if (c->op == CHANGE_TRUNCATE)
		register_clear(t);
	if (was.len == 0) {
		turn_emit_own(t);
		return;
	}
	arena_clear(&t->m->arena);
	const struct part_ways ways =
		divide(t, c, t->others, find_having(t, c, kind, was));

	if (c->op == CHANGE_MOVE || !has_values(c))
		register_drop(t, was);
	if (has_values(c))
		register_put(t, c->key, &(struct holding){.holders = ways.in});
	/* A row that was looked up for one target is no news to the others. */
	const connection_set spared =
		kind == TXN_HEAL && t->w->level >= LEVEL_SNAPSHOT ? t->served
								  : 0;

	emit_gone(t, ways.left & ~spared, CHANGE_DELETE, was);
	turn_emit(t, ways.in & ~t->served, (struct bytes){0});
}
