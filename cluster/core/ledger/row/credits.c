#include "cluster/core/ledger/row/credits.h"

#include "base/check.h"

void credits_open(struct ledger_turn *t, struct bytes from, size_t more,
		  struct credits *m)
{
	struct value_reader in = value_reader(from);

	m->n = 0;
	if (from.len) {
		m->rest.connection_id = (uint32_t)value_read_varint(&in);
		m->rest.stamp_us = value_read_zigzag(&in);
		m->n = (size_t)value_read_varint(&in);
	}
	CHECK(m->n <= from.len);
	m->list = arena_alloc(&t->m->arena,
			      (m->n + more + 1) * sizeof m->list[0]);
	for (size_t i = 0; i < m->n; i++) {
		m->list[i].field = (uint32_t)value_read_varint(&in);
		m->list[i].connection_id = (uint32_t)value_read_varint(&in);
		m->list[i].stamp_us = value_read_zigzag(&in);
	}
	CHECK(!in.is_bad);
}

void credits_read(struct ledger_turn *t, const struct row *r, size_t more,
		  struct credits *out)
{
	/* Nobody made what is in flight no other than it was. */
	*out = (struct credits){.rest = {0, 0, POLICY_NO_STAMP}};
	if (r->is_known && !r->is_read)
		out->rest = (struct credit){0, r->maker, r->stamp_us};
	credits_open(t, r->credits, more, out);
}

struct bytes credits_write(struct ledger_turn *t, const struct credits *m)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, m->rest.connection_id);
	value_buf_zigzag(&buf, m->rest.stamp_us);
	value_buf_varint(&buf, m->n);
	for (size_t i = 0; i < m->n; i++) {
		value_buf_varint(&buf, m->list[i].field);
		value_buf_varint(&buf, m->list[i].connection_id);
		value_buf_zigzag(&buf, m->list[i].stamp_us);
	}
	return value_buf_end(&buf, &t->m->arena);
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

void credits_add(struct ledger_turn *t, struct row *r,
		 const struct credit *credit)
{
	struct credits m;

	credits_read(t, r, 1, &m);
	credits_set(&m, credit);
	r->credits = credits_write(t, &m);
}
