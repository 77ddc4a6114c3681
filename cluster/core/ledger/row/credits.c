#include "cluster/core/ledger/row/credits.h"

#include "base/check.h"

void marks_open(struct ledger_turn *t, struct bytes from, size_t more,
		struct marks *m)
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

void marks_read(struct ledger_turn *t, const struct row *r, size_t more,
		struct marks *out)
{
	/* Nobody made what is in flight no other than it was. */
	*out = (struct marks){.rest = {0, 0, POLICY_NO_STAMP}};
	if (r->is_known && !r->is_read)
		out->rest = (struct merge_mark){0, r->maker, r->stamp_us};
	marks_open(t, r->marks, more, out);
}

struct bytes marks_write(struct ledger_turn *t, const struct marks *m)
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
	struct bytes out = {arena_copy(&t->m->arena, buf.data, buf.len),
			    buf.len};
	value_buf_free(&buf);
	return out;
}

struct merge_mark *marks_find(struct marks *m, uint32_t number,
			      uint32_t connection_id)
{
	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field == number &&
		    m->list[i].connection_id == connection_id)
			return &m->list[i];
	return NULL;
}

void marks_set(struct marks *m, const struct merge_mark *mark)
{
	struct merge_mark *at = marks_find(m, mark->field, mark->connection_id);

	if (!at)
		at = &m->list[m->n++];
	*at = *mark;
}

void marks_add(struct ledger_turn *t, struct row *r,
	       const struct merge_mark *mark)
{
	struct marks m;

	marks_read(t, r, 1, &m);
	marks_set(&m, mark);
	r->marks = marks_write(t, &m);
}
