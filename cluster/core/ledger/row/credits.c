#include "cluster/core/ledger/row/credits.h"

#include "base/check.h"
#include "proto/value_scan.h"

static void decode_credits(struct arena *arena, struct bytes from, size_t more,
			   struct credits *m)
{
	struct value_reader in = value_scan_begin(from);

	m->n = 0;
	if (from.len) {
		m->rest.connection_id = (uint32_t)value_take_varint(&in);
		m->rest.stamp_us = value_read_zigzag(&in);
		m->n = (size_t)value_take_varint(&in);
	}
	CHECK(m->n <= from.len);
	m->list = arena_alloc(arena, (m->n + more + 1) * sizeof m->list[0]);
	for (size_t i = 0; i < m->n; i++) {
		m->list[i].field = (uint32_t)value_take_varint(&in);
		m->list[i].connection_id = (uint32_t)value_take_varint(&in);
		m->list[i].stamp_us = value_read_zigzag(&in);
	}
	CHECK(!in.is_bad);
}

void credits_open(struct ledger_turn *t, struct bytes from, size_t more,
		  struct credits *m)
{
	decode_credits(&t->m->arena, from, more, m);
}

/*
 * Returns the winner's writer, or none if the row is unknown or was only read.
 */
static struct credit credit_of_head(const struct ledger_row *r)
{
	if (r->is_known && !r->is_read)
		return (struct credit){0, r->maker, r->stamp_us};
	return (struct credit){0, 0, POLICY_NO_STAMP};
}

void credits_read(struct ledger_turn *t, const struct ledger_row *r,
		  size_t more, struct credits *out)
{
	*out = (struct credits){.rest = credit_of_head(r)};
	credits_open(t, r->credits, more, out);
}

struct credit *credits_of_fields(const struct ledger_row *r,
				 struct arena *arena)
{
	const uint32_t n = image_decode(r->image).n_values;
	struct credit *made = arena_alloc(arena, (n + 1) * sizeof *made);
	struct credits m = {.rest = credit_of_head(r)};

	decode_credits(arena, r->credits, 0, &m);
	for (uint32_t i = 0; i < n; i++)
		made[i] = m.rest;
	for (size_t i = 0; i < m.n; i++)
		if (m.list[i].field < n)
			made[m.list[i].field] = m.list[i];
	return made;
}

struct bytes credits_write(struct ledger_turn *t, const struct credits *m)
{
	enum { CREDIT_BYTES_MAX = 5 + 5 + 10 };
	/* The buffer never has to grow, so it can be in the arena. */
	struct value_buf buf = {.cap = (m->n + 1) * CREDIT_BYTES_MAX + 10};

	buf.data = arena_alloc(&t->m->arena, buf.cap);
	value_add_varint(&buf, m->rest.connection_id);
	value_buf_zigzag(&buf, m->rest.stamp_us);
	value_add_varint(&buf, m->n);
	for (size_t i = 0; i < m->n; i++) {
		value_add_varint(&buf, m->list[i].field);
		value_add_varint(&buf, m->list[i].connection_id);
		value_buf_zigzag(&buf, m->list[i].stamp_us);
	}
	return value_buf_view(&buf);
}

struct credit *credits_find(struct credits *m, uint32_t number,
			    uint32_t connection_id)
{
	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field == number &&
		    m->list[i].connection_id == connection_id)
			return &m->list[i];
	return NULL;
}

void credits_set(struct credits *m, const struct credit *credit)
{
	struct credit *at =
		credits_find(m, credit->field, credit->connection_id);

	if (!at)
		at = &m->list[m->n++];
	*at = *credit;
}

void credits_add(struct ledger_turn *t, struct ledger_row *r,
		 const struct credit *credit)
{
	struct credits m;

	credits_read(t, r, 1, &m);
	credits_set(&m, credit);
	r->credits = credits_write(t, &m);
}
