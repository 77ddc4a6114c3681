#include "node/task/reconcile/drift/cascade_progress.h"

#include <stdlib.h>

#include "base/check.h"

enum { PROGRESS_FORMAT = 1 };
enum { SCAN_IN_PASS = 1, SCAN_IN_NEXT = 2, SCAN_LACKS_VALUES = 4 };

void cascade_progress_clear(struct cascade_progress *p)
{
	free(p->scans);
	value_buf_free(&p->cursor);
	*p = (struct cascade_progress){0};
}

static struct cascade_scan *append_scan(struct cascade_progress *p,
					struct cascade_scan scan)
{
	p->scans = mem_grow(p->scans, (p->n_scans + 1) * sizeof scan);
	p->scans[p->n_scans] = scan;
	return &p->scans[p->n_scans++];
}

void cascade_progress_copy(struct cascade_progress *dst,
			   const struct cascade_progress *src)
{
	cascade_progress_clear(dst);
	*dst = *src;
	dst->scans = NULL;
	dst->n_scans = 0;
	dst->cursor = (struct value_buf){0};
	for (size_t i = 0; i < src->n_scans; i++)
		append_scan(dst, src->scans[i]);
	value_buf_set(&dst->cursor, value_buf_view(&src->cursor));
}

/* -- the stored form ------------------------------------------------------- */
void cascade_progress_write(const struct cascade_progress *p,
			    const struct cascade_rest *rest,
			    struct value_buf *out)
{
	const bool has_cursor = p->cursor.len <= LIMIT_RECONCILE_CURSOR_BYTES;

	value_buf_varint(out, PROGRESS_FORMAT);
	value_buf_zigzag(out, rest->wall_us);
	value_buf_varint(out, rest->percent);
	value_buf_zigzag(out, rest->cascades_us);
	value_buf_zigzag(out, rest->triggers_us);
	value_buf_varint(out, p->covered.crossed);
	value_buf_varint(out, p->covered.gone);
	value_buf_varint(out, p->index);
	value_buf_varint(out, p->has_dead_letters);
	value_buf_varint(out, p->n_follow_ups);
	value_buf_varint(out, p->followed.crossed);
	value_buf_varint(out, p->followed.gone);
	value_buf_varint(out, p->cursor_table_id);
	value_buf_bytes(out, has_cursor ? value_buf_view(&p->cursor)
					: (struct bytes){0});
	for (size_t i = 0; i < p->n_scans; i++) {
		const struct cascade_scan *s = &p->scans[i];

		value_buf_varint(out, s->table_id);
		value_buf_varint(
			out, (s->is_in_pass ? SCAN_IN_PASS : 0) |
				     (s->is_in_next ? SCAN_IN_NEXT : 0) |
				     (s->lacks_values ? SCAN_LACKS_VALUES : 0));
	}
}

void cascade_progress_read(struct cascade_progress *p,
			   struct cascade_rest *rest, struct bytes stored)
{
	struct value_reader in = value_reader(stored);

	cascade_progress_clear(p);
	*rest = (struct cascade_rest){0};
	if (stored.len == 0 || value_read_varint(&in) != PROGRESS_FORMAT)
		return;
	rest->wall_us = value_read_zigzag(&in);
	rest->percent = (uint32_t)value_read_varint(&in);
	rest->cascades_us = value_read_zigzag(&in);
	rest->triggers_us = value_read_zigzag(&in);
	p->covered.crossed = value_read_varint(&in);
	p->covered.gone = value_read_varint(&in);
	p->index = value_read_varint(&in);
	p->has_dead_letters = value_read_varint(&in) != 0;
	p->n_follow_ups = (uint32_t)value_read_varint(&in);
	p->followed.crossed = value_read_varint(&in);
	p->followed.gone = value_read_varint(&in);
	p->cursor_table_id = (uint32_t)value_read_varint(&in);
	value_buf_set(&p->cursor, value_read_bytes(&in));
	while (!in.is_bad && in.at != in.end) {
		const uint32_t table_id = (uint32_t)value_read_varint(&in);
		const uint64_t flags = value_read_varint(&in);

		append_scan(p,
			    (struct cascade_scan){
				    .table_id = table_id,
				    .is_in_pass = flags & SCAN_IN_PASS,
				    .is_in_next = flags & SCAN_IN_NEXT,
				    .lacks_values = flags & SCAN_LACKS_VALUES});
	}
	if (!in.is_bad)
		return;
	cascade_progress_clear(p);
	*rest = (struct cascade_rest){0};
}

/* -- scans ----------------------------------------------------------------- */
struct cascade_scan *cascade_progress_scan(const struct cascade_progress *p,
					   uint32_t table_id)
{
	for (size_t i = 0; i < p->n_scans; i++)
		if (p->scans[i].table_id == table_id)
			return &p->scans[i];
	return NULL;
}

/* Begins the next pass if the current one has ended. */
static void turn_pass(struct cascade_progress *p)
{
	for (size_t i = 0; i < p->n_scans; i++)
		if (p->scans[i].is_in_pass)
			return;
	for (size_t i = 0; i < p->n_scans; i++) {
		p->scans[i].is_in_pass = true;
		p->scans[i].is_in_next = false;
	}
}

void cascade_progress_add_scans(struct cascade_progress *p,
				const struct cascade_scan *added, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const uint32_t id = added[i].table_id;
		struct cascade_scan *s = cascade_progress_scan(p, id);

		if (!s)
			s = append_scan(p,
					(struct cascade_scan){.table_id = id});
		s->is_in_next |= !s->is_in_pass || p->cursor_table_id == id;
		s->lacks_values |= added[i].lacks_values;
	}
	turn_pass(p);
}

void cascade_progress_end_scan(struct cascade_progress *p, uint32_t table_id,
			       bool is_repeated)
{
	struct cascade_scan *s = cascade_progress_scan(p, table_id);

	CHECK(s);
	if (p->cursor_table_id == table_id) {
		p->cursor_table_id = 0;
		p->cursor.len = 0;
	}
	s->is_in_pass = false;
	s->is_in_next |= is_repeated;
	if (!s->is_in_next)
		*s = p->scans[--p->n_scans];
	turn_pass(p);
}
