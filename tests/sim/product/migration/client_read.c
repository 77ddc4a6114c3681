/* Scans and look-ups by key. A scan returns a few rows at a time, so that
 * writers get in between. */
#include <stdlib.h>

#include "base/check.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/migration/client.h"

struct scan {
	struct client client;
	struct connector_table table;
	uint32_t last_key;
};

static int turn_scan(struct reader_handle *handle,
		     const struct connector_table *table, struct err *e)
{
	struct scan *h = (struct scan *)handle;

	h->table = *table;
	h->last_key = 0;
	return 0;
}

static int open_scan(const struct connector_target *t,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	struct client client;
	const int rc = client_open(&client, t, e);

	if (rc)
		return rc;
	struct scan *h = mem_zero(1, sizeof *h);

	h->client = client;
	*out = (struct reader_handle *)h;
	return turn_scan(*out, table, e);
}

static int check_scan(const struct scan *h, struct err *e)
{
	const int rc = client_check(&h->client, e);

	return rc ? rc : client_check_columns(&h->client, &h->table, e);
}

static void give_row(const struct scan *h, uint32_t key,
		     const struct reader_sink *sink)
{
	const struct site *s = h->client.site;
	const struct site_table *t =
		&s->tables[site_table_of(h->table.table->id)];
	struct value values[SITE_FIELDS_MAX];

	if (!site_key(&t->rows[key]))
		return;
	site_values(&h->table, t->layout, &t->rows[key], values);
	sink->row(sink->ctx,
		  &(struct reader_row){
			  .key = database_key(s->w, key),
			  .values = values,
			  .n_values = (uint32_t)h->table.table->n_fields,
			  .is_in = true});
	s->w->counts.reads++;
}

static int next_rows(struct reader_handle *handle, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	struct scan *h = (struct scan *)handle;
	const int rc = check_scan(h, e);

	if (rc)
		return rc;
	for (int64_t n = rng_range(&h->client.site->w->rng, 4, 2 * SITE_KEYS);
	     n > 0 && h->last_key < SITE_KEYS; n--)
		give_row(h, ++h->last_key, sink);
	return h->last_key < SITE_KEYS;
}

static int find_rows(struct reader_handle *handle, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	const struct scan *h = (struct scan *)handle;
	const int rc = check_scan(h, e);

	for (size_t i = 0; i < n && rc == 0; i++)
		give_row(h, site_decode_key(keys[i]), sink);
	return rc;
}

static uint64_t estimate_rows(struct reader_handle *handle)
{
	return SITE_KEYS;
}

static void interrupt_scan(struct reader_handle *handle)
{
}

static void close_scan(struct reader_handle *handle)
{
	free(handle);
}

void client_equip_read(struct connector_read *r)
{
	r->open = open_scan;
	r->turn = turn_scan;
	r->next = next_rows;
	r->find = find_rows;
	r->estimate = estimate_rows;
	r->interrupt = interrupt_scan;
	r->close = close_scan;
}
