/* Scans and look-ups by key in a simulated server. A scan gives a few rows at a
 * time, so that writers get in between. */
#include <stdlib.h>

#include "proto/definition.pb-c.h"
#include "tests/sim/product/reconcile/session.h"

struct reader {
	struct session session;
	uint32_t table_id;
	uint32_t last_key;
	struct reader_checksum checksum;
	struct value_buf last;
};

static int turn_reader(struct reader_handle *handle,
		       const struct connector_table *table, struct err *e)
{
	struct reader *h = (struct reader *)handle;

	h->table_id = table->table->id;
	h->last_key = 0;
	return 0;
}

static int open_reader(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct session session;
	const int rc = session_open(&session, t, e);

	if (rc)
		return rc;
	struct reader *h = mem_zero(1, sizeof *h);

	h->session = session;
	*out = (struct reader_handle *)h;
	return turn_reader(*out, table, e);
}

static void give_row(const struct reader *h, uint32_t key,
		     const struct reader_sink *sink)
{
	const struct tuple *r = &h->session.server->now.rows[h->table_id][key];
	struct value values[SERVER_FIELDS];
	struct value_buf buf = {0};

	if (!r->uid)
		return;
	server_values(key, r, values);
	sink->row(sink->ctx, &(struct reader_row){.key = server_key(key, &buf),
						  .values = values,
						  .n_values = SERVER_FIELDS,
						  .is_in = true});
	value_buf_free(&buf);
	h->session.w->counts.reads++;
}

static int next_rows(struct reader_handle *handle, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	struct reader *h = (struct reader *)handle;
	const int rc = session_check(&h->session, e);

	if (rc)
		return rc;
	for (int64_t n = rng_range(&h->session.w->rng, 4, 3 * SERVER_KEYS);
	     n > 0 && h->last_key < SERVER_KEYS; n--)
		give_row(h, ++h->last_key, sink);
	return h->last_key < SERVER_KEYS;
}

static int find_rows(struct reader_handle *handle, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	struct reader *h = (struct reader *)handle;
	const int rc = session_check(&h->session, e);

	for (size_t i = 0; i < n && rc == 0; i++)
		give_row(h, server_key_number(keys[i]), sink);
	return rc;
}

/* Only the link refers to other rows. */
static int find_linked(struct reader_handle *handle,
		       const struct reader_match *match,
		       const struct reader_sink *sink, struct err *e)
{
	struct reader *h = (struct reader *)handle;
	const int rc = session_check(&h->session, e);

	for (uint32_t key = 1; key <= SERVER_KEYS && rc == 0; key++)
		for (size_t i = 0; i < match->n_tuples; i++)
			if (h->session.server->now.rows[h->table_id][key]
				    .link == match->values[i].i64)
				give_row(h, key, sink);
	return rc;
}

static void seek_key(struct reader_handle *handle, struct bytes after)
{
	((struct reader *)handle)->last_key = server_key_number(after);
}

/* The sides of a comparison agree on a short range, as if the table were large.
 */
static int start_checksum(struct reader_handle *handle,
			  const struct reader_range *range, struct err *e)
{
	struct reader *h = (struct reader *)handle;
	const uint64_t max_rows = 2 + range->seed % SERVER_KEYS;
	struct reader_checksum *out = &h->checksum;

	*out = (struct reader_checksum){0};
	for (uint32_t key = server_key_number(range->after) + 1;
	     key <= SERVER_KEYS && !out->last.len; key++) {
		const struct tuple *r =
			&h->session.server->now.rows[h->table_id][key];
		const uint32_t row[] = {key, r->uid, r->link};

		if (!r->uid)
			continue;
		out->sum += digest64_seed(row, sizeof row, range->seed);
		if (++out->n_rows == max_rows)
			out->last = server_key(key, &h->last);
	}
	h->session.w->counts.checksums++;
	return session_check(&h->session, e);
}

static int finish_checksum(struct reader_handle *handle,
			   struct reader_checksum *out, struct err *e)
{
	struct reader *h = (struct reader *)handle;

	*out = h->checksum;
	return session_check(&h->session, e);
}

static uint64_t estimate_rows(struct reader_handle *handle)
{
	return SERVER_KEYS;
}

static void interrupt_reader(struct reader_handle *handle)
{
}

static void close_reader(struct reader_handle *handle)
{
	struct reader *h = (struct reader *)handle;

	if (h)
		value_buf_free(&h->last);
	free(h);
}

void reader_equip(struct connector_read *r, enum search search)
{
	if (search != SEARCH_SCAN)
		r->seek = seek_key;
	if (search == SEARCH_CHECKSUMS) {
		r->checksum_start = start_checksum;
		r->checksum_finish = finish_checksum;
	}
	r->open = open_reader;
	r->turn = turn_reader;
	r->next = next_rows;
	r->find = find_rows;
	r->find_by = find_linked;
	r->estimate = estimate_rows;
	r->interrupt = interrupt_reader;
	r->close = close_reader;
}
