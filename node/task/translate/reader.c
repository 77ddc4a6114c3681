/* Readers that give a table in the form of the change log. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/interface/connector.h"
#include "node/task/translate/parents.h"
#include "node/task/translate/translate.h"
#include "proto/definition.pb-c.h"

enum { KINDS_MAX = 8 }; /* of connectors that support references */

/* read.open gets no context, so it finds its connector here. Entries are added
 * under the lock and never change. */
static struct {
	const struct connector *plain;
	struct connector translating;
} kinds[KINDS_MAX];
static size_t n_kinds;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* The reader_handle. */
struct translating {
	struct parents parents;
	const struct parent_child *child; /* NULL: rows pass as they are */
	struct reader_handle *plain;
	/* The scan of a table without a key keeps its session busy, so parents
	 * are looked up in a second one. */
	struct reader_handle *second;
	struct connector_target target;
	struct value_buf after; /* of a seek that is not done yet */
	bool must_seek;
	struct reader_row *rows; /* of the call in progress, in the arena */
	size_t n, cap;
	struct arena arena;
};

static struct translating *translating_of(struct reader_handle *h)
{
	return (struct translating *)(void *)h;
}

static const struct connector *plain_of_type(const char *type)
{
	const struct connector *k = NULL;

	pthread_mutex_lock(&lock);
	for (size_t i = 0; i < n_kinds; i++)
		if (strcmp(kinds[i].plain->type, type) == 0)
			k = kinds[i].plain;
	pthread_mutex_unlock(&lock);
	CHECK(k);
	return k;
}

static int open_beside(void *ctx, const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct translating *t = ctx;
	const struct connector_read *read = t->parents.read;

	if (t->child->n_key)
		return read->open_beside(t->plain, table, out, e);
	const int rc =
		t->second ? 0 : read->open(&t->target, table, &t->second, e);

	return rc ? rc : read->open_beside(t->second, table, out, e);
}

static void translating_close(struct reader_handle *h)
{
	struct translating *t = translating_of(h);

	if (!t)
		return;
	const struct connector_read *read = t->parents.read;

	parents_close(&t->parents);
	read->close(t->second);
	read->close(t->plain);
	parents_clear(&t->parents);
	value_buf_free(&t->after);
	arena_free(&t->arena);
	free(t->rows);
	free(t);
}

static int translating_open(const struct connector_target *target,
			    const struct connector_table *table,
			    struct reader_handle **out, struct err *e)
{
	struct translating *t = mem_zero(1, sizeof *t);
	const struct connector *k = plain_of_type(target->connection->type);

	t->parents = (struct parents){
		.read = &k->read, .open = open_beside, .ctx = t};
	t->target = *target;
	parents_init(&t->parents, table, 1);
	t->child = parents_child(&t->parents, table->table->id);
	arena_init(&t->arena, 65536);
	const int rc = k->read.open(target, t->parents.raw, &t->plain, e);

	if (rc)
		translating_close((struct reader_handle *)(void *)t);
	else
		*out = (struct reader_handle *)(void *)t;
	return rc;
}

/* -- rows ------------------------------------------------------------------ */
static struct parents_row row_in(struct translating *t, enum parents_way way)
{
	return (struct parents_row){
		.child = t->child, .way = way, .arena = &t->arena};
}

static void begin_call(struct translating *t)
{
	parents_forget(&t->parents);
	arena_clear(&t->arena);
	t->n = 0;
}

static bool has_bytes(const struct value *v)
{
	if (v->state != VALUE_SET)
		return v->state > VALUE_SET;
	return value_may_be_cargo(v->type) || v->type == VALUE_DECIMAL ||
	       v->type == VALUE_ENUM || v->type == VALUE_BIT;
}

/* The session is busy until the call ends, so the row has to be kept. */
static void keep_row(void *ctx, const struct reader_row *row)
{
	struct translating *t = ctx;
	struct value *values = arena_copy(&t->arena, row->values,
					  row->n_values * sizeof *values);
	struct parents_row x = row_in(t, PARENTS_TO_LOG);

	for (uint32_t i = 0; i < row->n_values; i++)
		if (has_bytes(&values[i]))
			values[i].bytes.data =
				arena_copy(&t->arena, values[i].bytes.data,
					   values[i].bytes.len);
	t->rows = mem_room(t->rows, t->n, &t->cap, sizeof *t->rows);
	t->rows[t->n++] = (struct reader_row){
		.key = {arena_copy(&t->arena, row->key.data, row->key.len),
			row->key.len},
		.values = values,
		.n_values = row->n_values,
		.is_in = row->is_in};
	(void)parents_values(&t->parents, &x, values, row->n_values);
}

/* Returns rc, the result of the call that read the rows, or an error. */
static int give_rows(struct translating *t, int rc,
		     const struct reader_sink *sink, struct err *e)
{
	if (rc < 0)
		return rc;
	if (parents_fetch(&t->parents, PARENTS_PLAIN, e))
		return e->code;
	for (size_t i = 0; i < t->n; i++) {
		struct reader_row row = t->rows[i];
		struct parents_row x = row_in(t, PARENTS_TO_LOG);

		row.key = parents_key(&t->parents, &x, row.key);
		row.values = parents_values(&t->parents, &x, row.values,
					    row.n_values);
		if (row.key.len)
			sink->row(sink->ctx, &row);
	}
	return rc;
}

/* Leaves out those whose parent is missing: there can be no such row. */
static int to_own_keys(struct translating *t, struct bytes *keys, size_t *n,
		       struct err *e)
{
	struct parents_row x = row_in(t, PARENTS_TO_SIDE);
	size_t n_found = 0;

	for (size_t i = 0; i < *n; i++)
		(void)parents_key(&t->parents, &x, keys[i]);
	if (parents_fetch(&t->parents, PARENTS_PLAIN, e))
		return e->code;
	for (size_t i = 0; i < *n; i++) {
		keys[n_found] = parents_key(&t->parents, &x, keys[i]);
		n_found += keys[n_found].len > 0;
	}
	*n = n_found;
	return 0;
}

static void translating_seek(struct reader_handle *h, struct bytes after)
{
	struct translating *t = translating_of(h);

	t->must_seek = t->child && t->child->is_key_translated && after.len;
	if (t->must_seek)
		value_buf_set(&t->after, after);
	else
		t->parents.read->seek(t->plain, after);
}

/* If the key's parent is gone, so is its place in the order: the scan begins
 * again, which repeats rows but misses none. */
static int finish_seek(struct translating *t, struct err *e)
{
	struct bytes key = value_buf_view(&t->after);
	size_t n = 1;

	if (to_own_keys(t, &key, &n, e))
		return e->code;
	t->parents.read->seek(t->plain, key);
	t->must_seek = false;
	return 0;
}

static int translating_next(struct reader_handle *h, size_t max,
			    const struct reader_sink *sink, struct err *e)
{
	struct translating *t = translating_of(h);
	const struct reader_sink own = {t, keep_row};

	if (!t->child)
		return t->parents.read->next(t->plain, max, sink, e);
	begin_call(t);
	if (t->must_seek && finish_seek(t, e))
		return e->code;
	return give_rows(t, t->parents.read->next(t->plain, max, &own, e), sink,
			 e);
}

static int translating_find(struct reader_handle *h, const struct bytes *keys,
			    size_t n, const struct reader_sink *sink,
			    struct err *e)
{
	struct translating *t = translating_of(h);
	const struct reader_sink own = {t, keep_row};

	if (!t->child || n == 0)
		return t->parents.read->find(t->plain, keys, n, sink, e);
	begin_call(t);
	struct bytes *raw = arena_copy(&t->arena, keys, n * sizeof *keys);

	if (to_own_keys(t, raw, &n, e))
		return e->code;
	return give_rows(t, t->parents.read->find(t->plain, raw, n, &own, e),
			 sink, e);
}

static enum parents_state to_own_match(struct translating *t,
				       const struct reader_match *match,
				       size_t tuple, struct value *out)
{
	struct parents_row x = row_in(t, PARENTS_TO_SIDE);

	for (size_t i = 0; i < match->n; i++) {
		out[i] = match->values[tuple * match->n + i];
		for (size_t j = 0; j < t->child->n_links; j++) {
			const struct parent_link *link = &t->child->links[j];

			if (link->reference->field == match->fields[i])
				(void)parents_value(&t->parents, &x, link,
						    &out[i]);
		}
	}
	return x.state;
}

static int translating_find_by(struct reader_handle *h,
			       const struct reader_match *match,
			       const struct reader_sink *sink, struct err *e)
{
	struct translating *t = translating_of(h);
	const struct connector_read *read = t->parents.read;
	const struct reader_sink own = {t, keep_row};
	struct reader_match raw = *match;

	if (!t->child)
		return read->find_by(t->plain, match, sink, e);
	begin_call(t);
	struct value *values = arena_zero(&t->arena, match->n * match->n_tuples,
					  sizeof *values);

	for (size_t i = 0; i < match->n_tuples; i++)
		(void)to_own_match(t, match, i, values);
	if (parents_fetch(&t->parents, PARENTS_PLAIN, e))
		return e->code;
	raw.n_tuples = 0;
	for (size_t i = 0; i < match->n_tuples; i++)
		if (to_own_match(t, match, i,
				 values + raw.n_tuples * match->n) ==
		    PARENT_FOUND)
			raw.n_tuples++;
	if (raw.n_tuples == 0)
		return 0;
	raw.values = values;
	return give_rows(t, read->find_by(t->plain, &raw, &own, e), sink, e);
}

static uint64_t translating_estimate(struct reader_handle *h)
{
	const struct translating *t = translating_of(h);

	return t->parents.read->estimate(t->plain);
}

static void translating_interrupt(struct reader_handle *h)
{
	const struct translating *t = translating_of(h);

	t->parents.read->interrupt(t->plain);
}

/* -- connectors ------------------------------------------------------------ */
/* There are no checksums, because equal rows have different IDs. */
static const struct connector_read translating_read = {
	.open = translating_open,
	.next = translating_next,
	.find = translating_find,
	.find_by = translating_find_by,
	.seek = translating_seek,
	.estimate = translating_estimate,
	.interrupt = translating_interrupt,
	.close = translating_close};

const struct connector *translate_plain(const struct connector *k)
{
	return k && k->read.open == translating_open ? plain_of_type(k->type)
						     : k;
}

static const struct connector *translating_kind(const struct connector *k)
{
	size_t i = 0;

	if (!k || !k->read.open_beside)
		return k;
	pthread_mutex_lock(&lock);
	while (i < n_kinds && kinds[i].plain != k)
		i++;
	CHECK(i < KINDS_MAX);
	if (i == n_kinds) {
		kinds[i].plain = k;
		kinds[i].translating = *k;
		kinds[i].translating.read = translating_read;
		n_kinds++;
	}
	pthread_mutex_unlock(&lock);
	return &kinds[i].translating;
}

const struct connector *translate_side(const struct connector *k,
				       const Synod__Definition__Side *side)
{
	return side->n_references ? translating_kind(k) : translate_plain(k);
}

const struct connector *translate_connection(const struct connector *k,
					     const struct catalog *catalog,
					     uint32_t connection_id)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		const Synod__Definition__Side *s =
			catalog_side(t, connection_id);

		if (s && s->n_references)
			return translating_kind(k);
	}
	return k;
}
