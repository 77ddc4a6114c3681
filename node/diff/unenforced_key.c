#include "node/diff/unenforced_key.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/map.h"
#include "base/phrase.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/task/spool.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"

enum { KEY_BUCKETS = 512, KEY_TEXT_MAX = 200 };

/* What keyed_open gets as its connection. */
struct keyed_connection {
	Synod__Definition__Connection connection; /* first */
	const struct connector *base;
	const char *folder;
	struct shown_table shown;
};

/* The reader_handle. */
struct keyed {
	const struct keyed_connection *of;
	struct connector_target target;
	const struct connector_table *table;
	struct connector_table keyless;
	/* Opened before anybody can interrupt them. Without a finder, rows are
	 * found by a scan. */
	struct reader_handle *scanner, *finder;
	struct spool *keys; /* of the scan */
	struct arena arena;
	struct value *values;
	struct value_buf key;

	/* Of the call in progress. */
	const struct reader_sink *sink;
	const struct map *wanted; /* NULL: it is a scan */
	struct err error;
};

static struct keyed *keyed_of(struct reader_handle *h)
{
	return (struct keyed *)(void *)h;
}

static void keyed_close(struct reader_handle *h)
{
	struct keyed *k = keyed_of(h);

	if (!k)
		return;
	k->of->base->read.close(k->scanner);
	k->of->base->read.close(k->finder);
	spool_close(k->keys);
	value_buf_free(&k->key);
	arena_free(&k->arena);
	free(k);
}

static const Synod__Definition__Table *
without_key(const Synod__Definition__Table *t, struct arena *arena)
{
	Synod__Definition__Table *out = arena_copy(arena, t, sizeof *t);

	out->fields = arena_zero(arena, t->n_fields, sizeof(void *));
	for (size_t i = 0; i < t->n_fields; i++) {
		out->fields[i] =
			arena_copy(arena, t->fields[i], sizeof *t->fields[i]);
		out->fields[i]->is_key = false;
	}
	return out;
}

static int keyed_open(const struct connector_target *t,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e)
{
	struct keyed *k = mem_zero(1, sizeof *k);

	k->of = (const struct keyed_connection *)(const void *)t->connection;
	k->target = *t;
	k->table = table;
	k->keyless = *table;
	arena_init(&k->arena, 4096);
	k->values = arena_zero(&k->arena, table->table->n_fields,
			       sizeof *k->values);
	const struct connector *base = k->of->base;

	/* DuckDB needs a key, but its pages hold all rows of each. */
	if (!base->traits.takes_what_comes)
		k->keyless.table = without_key(table->table, &k->arena);
	int rc = base->read.open(&k->target, &k->keyless, &k->scanner, e);
	/* Without an index SQLite would scan the table for each key. */
	if (rc == 0 &&
	    (base->kind != NATIVE_SQLITE || base->traits.takes_what_comes))
		rc = base->read.open(&k->target, table, &k->finder, e);
	if (rc)
		keyed_close((struct reader_handle *)(void *)k);
	else
		*out = (struct reader_handle *)(void *)k;
	return rc;
}

static const char *print_key_values(const struct keyed *k,
				    const struct value *values,
				    char text[KEY_TEXT_MAX])
{
	const Synod__Definition__Table *t = k->table->table;
	char buf[KEY_TEXT_MAX];

	text[0] = '\0';
	for (size_t i = 0; i < t->n_fields && t->fields[i]->is_key; i++)
		phrase_add(text, KEY_TEXT_MAX, "%s%s=%s", i ? " " : "",
			   k->table->side->columns[i],
			   shown_value(&k->of->shown, i, &values[i], buf,
				       sizeof buf));
	return text;
}

static int refuse_key(const struct keyed *k, const char *what,
		      const struct value *values, struct err *e)
{
	char text[KEY_TEXT_MAX];

	return err_set(e, ERR_DATA,
		       "table %.100s: %s %s; "
		       "choose another `key`, or omit it to compare whole rows",
		       k->table->side->table, what,
		       print_key_values(k, values, text));
}

static void give_keyed_row(void *ctx, const struct reader_row *row)
{
	struct keyed *k = ctx;
	struct reader_row keyed = *row;
	struct bytes none;

	if (!row->is_in || k->error.code)
		return;
	memcpy(k->values, row->values, row->n_values * sizeof *k->values);
	k->key.len = 0;
	fold_key(k->table->table, k->values, &k->key);
	keyed.key = value_buf_view(&k->key);
	if (keyed.key.len == 0) {
		(void)refuse_key(k, "a row has no usable key:", row->values,
				 &k->error);
		return;
	}
	if (!k->wanted)
		(void)spool_put(k->keys,
				digest64(keyed.key.data, keyed.key.len) %
					KEY_BUCKETS,
				keyed.key, &k->error);
	if (!k->wanted || map_get(k->wanted, keyed.key, &none))
		k->sink->row(k->sink->ctx, &keyed);
}

static int compare_key_bytes(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a,
			     *(const struct bytes *)b);
}

static int check_bucket(struct keyed *k, const struct value_buf *bucket,
			struct err *e)
{
	struct value_reader in = value_reader(value_buf_view(bucket));
	struct bytes *keys = NULL;
	size_t n = 0, cap = 0;
	int rc = 0;

	while (in.at != in.end && !in.is_bad) {
		keys = mem_room(keys, n, &cap, sizeof *keys);
		keys[n++] = value_read_bytes(&in);
	}
	if (n > 1)
		qsort(keys, n, sizeof *keys, compare_key_bytes);
	for (size_t i = 1; i < n && rc == 0; i++) {
		if (bytes_compare(keys[i - 1], keys[i]) != 0)
			continue;
		(void)change_key_values(keys[i], k->values,
					(uint32_t)k->table->table->n_fields);
		rc = refuse_key(k, "several rows have the key", k->values, e);
	}
	free(keys);
	return rc;
}

static int check_unique(struct keyed *k, struct err *e)
{
	struct value_buf bucket = {0};
	int rc = 0;

	for (size_t i = 0; i < KEY_BUCKETS && rc == 0; i++) {
		bucket.len = 0;
		rc = spool_read(k->keys, i, &bucket, e);
		if (rc == 0 && bucket.len)
			rc = check_bucket(k, &bucket, e);
	}
	value_buf_free(&bucket);
	return rc;
}

static int take_error(struct keyed *k, int rc, struct err *e)
{
	return rc >= 0 && k->error.code
		       ? err_set(e, k->error.code, "%s", k->error.text)
		       : rc;
}

static int keyed_next(struct reader_handle *h, size_t max,
		      const struct reader_sink *sink, struct err *e)
{
	struct keyed *k = keyed_of(h);
	const struct reader_sink own = {k, give_keyed_row};
	int rc = k->keys ? 0
			 : spool_open(&k->keys, k->of->folder, KEY_BUCKETS, e);

	k->sink = sink;
	if (rc == 0)
		rc = k->of->base->read.next(k->scanner, max, &own, e);
	rc = take_error(k, rc, e);
	return rc ? rc : check_unique(k, e);
}

/* A handle of its own, for the scanner may be in use or at its end. It is not
 * interrupted, but a local file does not hang. */
static int find_by_scan(struct keyed *k, const struct reader_sink *own,
			struct err *e)
{
	const struct connector_read *read = &k->of->base->read;
	struct reader_handle *h = NULL;
	int rc = read->open(&k->target, &k->keyless, &h, e);

	for (int more = 1; rc == 0 && more;) {
		more = read->next(h, COMPARE_ROWS, own, e);
		rc = more < 0 ? more : 0;
	}
	read->close(h);
	return rc;
}

static int keyed_find(struct reader_handle *h, const struct bytes *keys,
		      size_t n, const struct reader_sink *sink, struct err *e)
{
	struct keyed *k = keyed_of(h);
	const struct reader_sink own = {k, give_keyed_row};
	struct map *wanted = map_new();

	for (size_t i = 0; i < n; i++)
		map_put(wanted, keys[i], (struct bytes){0});
	k->sink = sink;
	k->wanted = wanted;
	const int rc =
		k->finder ? k->of->base->read.find(k->finder, keys, n, &own, e)
			  : find_by_scan(k, &own, e);

	k->wanted = NULL;
	map_free(wanted);
	return take_error(k, rc, e);
}

static uint64_t keyed_estimate(struct reader_handle *h)
{
	struct keyed *k = keyed_of(h);

	/* A session that is scanning may not be able to ask. */
	return k->of->base->read.estimate(k->finder ? k->finder : k->scanner);
}

static void keyed_interrupt(struct reader_handle *h)
{
	struct keyed *k = keyed_of(h);

	k->of->base->read.interrupt(k->scanner);
	if (k->finder)
		k->of->base->read.interrupt(k->finder);
}

void keyed_wrap(struct compare_side *side, const struct shown_table *shown,
		const char *folder, struct arena *arena)
{
	struct keyed_connection *c = arena_alloc(arena, sizeof *c);
	struct connector *wrapper =
		arena_copy(arena, side->connector, sizeof *wrapper);

	*c = (struct keyed_connection){*side->target.connection,
				       side->connector, folder, *shown};
	wrapper->read = (struct connector_read){.open = keyed_open,
						.next = keyed_next,
						.find = keyed_find,
						.estimate = keyed_estimate,
						.interrupt = keyed_interrupt,
						.close = keyed_close};
	side->connector = wrapper;
	side->target.connection = &c->connection;
}
