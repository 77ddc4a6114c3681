#include "node/task/apply/trace.h"

#include "proto/limits.h"

enum { ALL_ROWS = 2 * TRACE_ROWS };

static struct trace_row *row_at(struct trace *t, size_t i)
{
	return i < TRACE_ROWS ? &t->written.rows[i]
			      : &t->deleted.rows[i - TRACE_ROWS];
}

void trace_free(struct trace *t)
{
	for (size_t i = 0; i < ALL_ROWS; i++)
		value_buf_free(&row_at(t, i)->key);
}

void trace_forget(struct trace *t)
{
	for (size_t i = 0; i < ALL_ROWS; i++)
		row_at(t, i)->is_read = false;
	t->n_least = 0;
	t->is_written = t->wants_count = true;
}

/* -- what is written ------------------------------------------------------- */
/* True: the ring has the key. */
static bool outdate_key(struct trace_ring *ring, struct bytes key)
{
	for (size_t i = 0; key.len && i < TRACE_ROWS; i++)
		if (bytes_compare(value_buf_view(&ring->rows[i].key), key) ==
		    0) {
			ring->rows[i].is_read = false;
			return true;
		}
	return false;
}

/* Only the newest gives way until all were read again: else the rows that come
 * behind a restore would push out those that can tell of it. */
static void add_to_ring(struct trace_ring *ring, struct bytes key)
{
	const size_t behind = (ring->next + 1) % TRACE_ROWS;

	if (outdate_key(ring, key))
		return;
	if (ring->rows[ring->next].key.len &&
	    (!ring->is_turning || ring->rows[behind].key.len == 0))
		ring->next = behind;
	ring->is_turning = true;
	struct trace_row *r = &ring->rows[ring->next];
	r->is_read = false;
	value_buf_set(&r->key, key);
}

static void send_row(struct trace *t, struct bytes key)
{
	if (key.len == 0)
		return;
	(void)outdate_key(&t->deleted, key);
	add_to_ring(&t->written, key);
}

static void send_delete(struct trace *t, struct bytes key)
{
	(void)outdate_key(&t->written, key);
	add_to_ring(&t->deleted, key);
	t->n_least -= t->n_least > 0;
}

void trace_send(struct trace *t, const struct change *c)
{
	t->is_written = t->has_news = t->wants_count = true;
	switch (c->op) {
	case CHANGE_TRUNCATE:
		trace_forget(t);
		t->n_counted = 0;
		break;
	case CHANGE_DELETE:
	case CHANGE_ABSENT:
		send_delete(t, c->key);
		send_row(t, c->heir);
		break;
	case CHANGE_MOVE:
		send_delete(t, c->old_key);
		send_row(t, c->key);
		break;
	default:
		send_row(t, c->key);
		break;
	}
}

bool trace_is_hidden_by(struct trace *t, const struct change *c)
{
	if (c->op != CHANGE_READ && c->op != CHANGE_ABSENT)
		return false;
	for (size_t i = 0; i < ALL_ROWS; i++)
		if (row_at(t, i)->is_read &&
		    bytes_compare(value_buf_view(&row_at(t, i)->key), c->key) ==
			    0)
			return true;
	return false;
}

/* -- what is there --------------------------------------------------------- */
static int read_traced_rows(struct trace *t, const struct trace_table *table,
			    bool reads_all)
{
	size_t n_others = 0;

	for (size_t i = 0; i < ALL_ROWS; i++) {
		struct trace_row *r = row_at(t, i);
		uint64_t digest = 0;

		if (r->key.len == 0 || (r->is_read && !reads_all))
			continue;
		int rc = table->find(table->ctx, value_buf_view(&r->key),
				     &digest);
		if (rc)
			return rc;
		if (!r->is_read)
			r->digest = digest;
		r->is_read = true;
		if (r->digest == 0 && digest != 0)
			return TRACE_UNDONE;
		/* Both rings may have one row: it counts once. */
		n_others += r->digest != digest && i < TRACE_ROWS;
	}
	return n_others > 1 ? TRACE_UNDONE
	       : n_others   ? TRACE_ALTERED
			    : TRACE_WHOLE;
}

/* A count holds up what we write, so it is rarer while we do. */
static int count_rows(struct trace *t, const struct trace_table *table)
{
	const int64_t row_us =
		t->is_written ? LIMIT_COUNT_BUSY_US : LIMIT_COUNT_REST_US;
	uint64_t n = 0;

	if (!t->wants_count || t->n_counted >= LIMIT_COUNT_ROWS ||
	    table->now_us < t->counted_us + (int64_t)t->n_counted * row_us)
		return TRACE_WHOLE;
	int rc = table->count(table->ctx, &n);
	if (rc)
		return rc;
	const bool has_lost = n < t->n_least;
	t->n_least = t->n_counted = n;
	t->counted_us = table->now_us;
	t->wants_count = false;
	return has_lost ? TRACE_ALTERED : TRACE_WHOLE;
}

int trace_check(struct trace *t, const struct trace_table *table,
		uint64_t touch)
{
	const bool is_touched = t->is_written || t->touch != touch;

	t->has_news = false;
	t->wants_count |= is_touched;
	int rc = is_touched ? read_traced_rows(t, table, true) : TRACE_WHOLE;
	if (rc == TRACE_WHOLE)
		rc = count_rows(t, table);
	if (rc != TRACE_WHOLE)
		return rc;
	t->touch = touch;
	t->is_written = t->written.is_turning = t->deleted.is_turning = false;
	return TRACE_WHOLE;
}

int trace_take(struct trace *t, const struct trace_table *table)
{
	t->has_news = false;
	return read_traced_rows(t, table, false);
}
