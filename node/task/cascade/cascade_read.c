/* The three queries of a cascade walk: a lookup by key, a search by foreign
 * key, and a scan. */
#include "base/check.h"
#include "base/digest.h"
#include "base/digest_entry.h"
#include "base/endian.h"
#include "connectors/common/value/canonical.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/interface/connector.h"
#include "node/task/cascade/internal.h"
#include "node/task/task.h"

enum {
	/* Rows of a page while their size is unknown: in the first read of a
	 * table, and after reads that found nothing. */
	PAGE_ROWS_FIRST = 32,
	PAGE_ROWS_UNMEASURED = 512,
	SCAN_ROWS_MAX = 1000,
};

/* Keeps the digests of tuples apart from those of keys. */
#define TUPLE_SEED UINT64_C(0xc2b2ae3d27d4eb4f)

/* -- pages ----------------------------------------------------------------- */
static size_t rows_per_page(const struct cascade_walk *w, size_t table)
{
	const struct walk_table *t = &w->tables[table];

	if (t->n_rows == 0)
		return t->n_reads ? PAGE_ROWS_UNMEASURED : PAGE_ROWS_FIRST;
	return w->setup.page_bytes / (t->bytes / t->n_rows) + 1;
}

static size_t least(size_t a, size_t b)
{
	return a < b ? a : b;
}

static void take_row(void *ctx, const struct reader_row *row)
{
	static const struct value absent = {.state = VALUE_ABSENT};
	struct cascade_walk *w = ctx;
	struct walk_page *p = &w->page;
	const size_t used_bytes = p->arena.used_bytes;
	struct value *values =
		arena_alloc(&p->arena, (row->n_values + 1) * sizeof *values);

	/* The values are borrowed, and encoding them copies every type. */
	w->buf.len = 0;
	value_buf_bytes(&w->buf, row->key);
	for (uint32_t i = 0; i < row->n_values; i++)
		value_write(&w->buf, row->values[i].state == VALUE_UNREAD
					     ? &absent
					     : &row->values[i]);
	struct value_reader in = value_reader((struct bytes){
		arena_copy(&p->arena, w->buf.data, w->buf.len), w->buf.len});
	const struct bytes key = value_read_bytes(&in);

	for (uint32_t i = 0; i < row->n_values; i++) {
		CHECK(value_read(&in, &values[i]));
		if (row->values[i].state == VALUE_UNREAD)
			values[i] = (struct value){.state = VALUE_UNREAD};
	}
	p->rows = mem_room(p->rows, p->n, &p->cap, sizeof *p->rows);
	p->rows[p->n++] = (struct walk_row){
		.row = {key, values, row->n_values, row->is_in}};
	w->tables[p->table].n_rows++;
	w->tables[p->table].bytes +=
		p->arena.used_bytes - used_bytes + sizeof *p->rows;
}

static const struct connector_table *table_of_page(const struct cascade_walk *w)
{
	return &w->setup.graph->tables[w->page.table].read;
}

static const struct connector_read *reads_of(const struct cascade_walk *w)
{
	return &w->setup.readers->connector->read;
}

static void begin_page(struct cascade_walk *w, size_t table,
		       struct walk_edge *edge, size_t n_asked)
{
	CHECK(w->page.n == 0);
	w->page.table = table;
	w->page.edge = edge;
	w->page.n_asked = n_asked;
	w->tables[table].n_reads++;
}

/* Discards the page, so that fewer keys or tuples are asked for next time. */
static int ask_for_fewer(struct cascade_walk *w, size_t *n_max, struct err *e)
{
	CHECK(w->page.n_asked > 1);
	*n_max = (w->page.n_asked + 3) / 4;
	w->page.n = 0;
	*e = (struct err){0};
	return 0;
}

/* -- lookups by key -------------------------------------------------------- */
static const struct cascade_write *next_write(const struct cascade_walk *w,
					      size_t i)
{
	return &w->setup.writes[w->writes[w->n_read + i].place];
}

static size_t count_next_keys(const struct cascade_walk *w)
{
	const size_t table = next_write(w, 0)->table;
	const size_t n_max =
		least(least(w->n_keys_max, rows_per_page(w, table)),
		      w->n_writes - w->n_read);
	size_t n = 1;

	while (n < n_max && next_write(w, n)->table == table &&
	       next_write(w, n)->kind != CASCADE_TRUNCATE)
		n++;
	return n;
}

/* Sets olds, one for each write. Returns false if a row was found under another
 * spelling of its key, which only a lookup of a single key can attribute. */
static bool match_keys(struct cascade_walk *w, struct reader_row *olds)
{
	struct walk_page *p = &w->page;
	const size_t n = p->n_asked;
	struct digest_entry *keys = arena_zero(&p->arena, n, sizeof *keys);

	for (size_t i = 0; i < n; i++) {
		olds[i].key = next_write(w, i)->key;
		keys[i] = (struct digest_entry){task_row_digest(0, olds[i].key),
						i};
	}
	digest_entries_sort(keys, n);
	for (size_t i = 0; i < p->n; i++) {
		const uint64_t digest =
			n == 1 ? keys[0].digest
			       : task_row_digest(0, p->rows[i].row.key);
		size_t at = digest_entries_find(keys, n, digest);

		if (at == n || keys[at].digest != digest)
			return false;
		for (; at < n && keys[at].digest == digest; at++)
			olds[keys[at].row] = p->rows[i].row;
	}
	return true;
}

static void add_named_rows(struct cascade_walk *w,
			   const struct reader_row *olds, bool exists)
{
	struct walk_page *p = &w->page;

	for (size_t i = 0; i < p->n_asked; i++) {
		if ((olds[i].values != NULL) != exists)
			continue;
		p->rows = mem_room(p->rows, p->n, &p->cap, sizeof *p->rows);
		p->rows[p->n++] = (struct walk_row){
			olds[i], w->writes[w->n_read + i].place};
	}
}

int cascade_read_keys(struct cascade_walk *w, struct err *e)
{
	const size_t n = count_next_keys(w);
	struct reader_row *olds = arena_zero(&w->page.arena, n, sizeof *olds);
	struct reader_handle *reader = NULL;
	struct bytes keys[WALK_KEYS_MAX];
	size_t n_keys = 0;
	int rc = 0;

	begin_page(w, next_write(w, 0)->table, NULL, n);
	for (size_t i = 0; i < n; i++) {
		keys[n_keys] = next_write(w, i)->key;
		n_keys +=
			keys[n_keys].len &&
			raw_value_may_be_key(keys[n_keys],
					     w->setup.readers->connector->kind);
	}
	if (n_keys)
		rc = reader_cache_get(w->setup.readers, table_of_page(w),
				      &reader, e);
	if (reader)
		rc = reads_of(w)->find(reader, keys, n_keys,
				       &(struct reader_sink){w, take_row}, e);
	/* ERR_DATA means that the column cannot hold one of the keys. */
	if (rc && rc != ERR_DATA)
		return rc;
	const bool is_matched = rc == 0 && match_keys(w, olds);

	if (!is_matched && n > 1)
		return ask_for_fewer(w, &w->n_keys_max, e);
	*e = (struct err){0};
	w->page.n = 0;
	if (is_matched) {
		/* The repair journal wants an insert only after a replaced row,
		 * so the existing rows come first. */
		add_named_rows(w, olds, true);
		add_named_rows(w, olds, false);
	}
	w->n_read += n;
	w->n_keys_max = least(2 * w->n_keys_max, WALK_KEYS_MAX);
	return 0;
}

/* -- searches by foreign key ----------------------------------------------- */
uint64_t cascade_digest_tuple(struct cascade_walk *w,
			      const struct walk_edge *edge,
			      const uint32_t *fields,
			      const struct value *values)
{
	/* As a seed, the edge would cancel out small differences of short
	 * values. */
	w->buf.len = 0;
	value_buf_varint(&w->buf, (uint64_t)(edge - w->edges));
	for (size_t i = 0; i < edge->edge->key.n; i++) {
		const struct value *v = &values[fields ? fields[i] : i];

		if (v->state != VALUE_SET)
			return 0;
		const struct value canonical =
			canonical_value(v, &w->page.arena);

		value_write(&w->buf, &canonical);
	}
	return digest64_seed(w->buf.data, w->buf.len, TUPLE_SEED);
}

void cascade_pop_tuples(struct walk_edge *edge, size_t n)
{
	CHECK(n <= edge->n);
	if (n == 0)
		return;
	edge->n -= n;
	edge->values.len = edge->tuples[edge->n].offset;
}

static uint64_t digest_child(struct cascade_walk *w, const struct walk_row *r)
{
	const struct walk_edge *edge = w->page.edge;

	return cascade_digest_tuple(w, edge, edge->edge->key.fields,
				    r->row.values);
}

/* Gives each row the write of its parent. Returns false if one of them matched
 * only under a collation or a cast, so that its parent is unknown. */
static bool match_parents(struct cascade_walk *w, const struct value *values)
{
	struct walk_page *p = &w->page;
	const size_t n = p->n_asked;
	const struct walk_tuple *tuples = p->edge->tuples + p->edge->n - n;
	struct digest_entry parents[READER_TUPLES_MAX];
	bool has_one_cause = true;

	for (size_t i = 0; i < p->n; i++)
		p->rows[i].write = tuples[0].write;
	for (size_t i = 0; w->setup.wants_causes && i < n; i++)
		has_one_cause &= tuples[i].write == tuples[0].write;
	if (has_one_cause)
		return true;
	for (size_t i = 0; i < n; i++)
		parents[i] = (struct digest_entry){
			cascade_digest_tuple(w, p->edge, NULL,
					     values + i * p->edge->edge->key.n),
			i};
	digest_entries_sort(parents, n);
	for (size_t i = 0; i < p->n; i++) {
		const uint64_t digest = digest_child(w, &p->rows[i]);
		const size_t at = digest_entries_find(parents, n, digest);

		if (at == n || parents[at].digest != digest)
			return false;
		p->rows[i].write = tuples[parents[at].row].write;
	}
	return true;
}

static void add_heavy_digest(struct walk_edge *edge, uint64_t digest)
{
	uint8_t key[8], write[8];

	if (!edge->heavy)
		edge->heavy = map_new();
	put_u64(key, digest);
	put_u64(write, edge->tuples[edge->n - 1].write);
	map_put(edge->heavy, (struct bytes){key, sizeof key},
		(struct bytes){write, sizeof write});
}

/* Leaves the newest tuple to a scan. That cannot apply the column's collation,
 * so it also accepts every spelling that the database has just matched. */
static void defer_to_scan(struct cascade_walk *w, const struct value *values)
{
	struct walk_page *p = &w->page;

	add_heavy_digest(p->edge,
			 cascade_digest_tuple(w, p->edge, NULL, values));
	for (size_t i = 0; i < p->n; i++) {
		const uint64_t digest = digest_child(w, &p->rows[i]);

		if (digest)
			add_heavy_digest(p->edge, digest);
	}
	cascade_pop_tuples(p->edge, 1);
	p->n = 0;
}

static const struct value *decode_tuples(struct cascade_walk *w)
{
	struct walk_page *p = &w->page;
	const size_t n = p->n_asked * p->edge->edge->key.n;
	struct value *values = arena_zero(&p->arena, n, sizeof *values);
	struct value_reader in = value_reader(value_buf_view(&p->edge->values));

	in.at += p->edge->tuples[p->edge->n - p->n_asked].offset;
	for (size_t i = 0; i < n; i++)
		CHECK(value_read(&in, &values[i]));
	return values;
}

int cascade_read_children(struct cascade_walk *w, struct walk_edge *edge,
			  struct err *e)
{
	const size_t child = edge->edge->child;
	const size_t n_rows_max = rows_per_page(w, child);
	const size_t n = least(edge->n, edge->n_tuples_max);
	struct reader_handle *reader = NULL;

	begin_page(w, child, edge, n);
	/* A reader drops rows without a readable key after the limit was
	 * applied. The margin keeps a cut answer from looking complete. */
	const struct reader_match match = {.fields = edge->edge->key.fields,
					   .values = decode_tuples(w),
					   .n = edge->edge->key.n,
					   .max_rows = 2 * n_rows_max,
					   .n_tuples = n};
	int rc = reader_cache_get(w->setup.readers, table_of_page(w), &reader,
				  e);

	if (rc == 0)
		rc = reads_of(w)->find_by(
			reader, &match, &(struct reader_sink){w, take_row}, e);
	if (rc)
		return rc == ERR_DATA && n > 1
			       ? ask_for_fewer(w, &edge->n_tuples_max, e)
			       : rc;
	const bool is_cut = w->page.n > n_rows_max;

	if (is_cut && rows_per_page(w, child) >= 2 * n_rows_max) {
		w->page.n = 0; /* The rows are smaller than was assumed. */
	} else if (is_cut && n == 1) {
		defer_to_scan(w, match.values);
	} else if (is_cut || !match_parents(w, match.values)) {
		return ask_for_fewer(w, &edge->n_tuples_max, e);
	} else {
		cascade_pop_tuples(edge, n);
		if (w->page.n <= n_rows_max / 2)
			edge->n_tuples_max = least(2 * edge->n_tuples_max,
						   READER_TUPLES_MAX);
	}
	return 0;
}

/* -- scans ----------------------------------------------------------------- */
static void close_scan_reader(struct cascade_walk *w)
{
	if (w->scan.reader)
		reads_of(w)->close(w->scan.reader);
	w->scan.reader = NULL;
}

void cascade_end_scan(struct cascade_walk *w)
{
	close_scan_reader(w);
	map_free(w->scan.tuples);
	w->scan = (struct walk_scan){0};
}

/* Sets the row's write. Returns false if the scan is not looking for it. */
static bool match_scanned(struct cascade_walk *w, struct walk_row *r)
{
	struct bytes write;
	uint8_t key[8];

	r->write = w->scan.write;
	if (!w->scan.edge)
		return true;
	put_u64(key, digest_child(w, r));
	if (!map_get(w->scan.tuples, (struct bytes){key, sizeof key}, &write))
		return false;
	r->write = get_u64(write.data);
	return true;
}

int cascade_read_scan(struct cascade_walk *w, struct err *e)
{
	struct walk_scan *s = &w->scan;
	struct walk_page *p = &w->page;
	const size_t n_rows_max =
		least(rows_per_page(w, s->table), SCAN_ROWS_MAX);
	size_t n = 0;

	begin_page(w, s->table, s->edge, 0);
	int rc = s->reader ? 0
			   : reads_of(w)->open(w->setup.readers->target,
					       table_of_page(w), &s->reader, e);

	if (rc == 0)
		rc = reads_of(w)->next(s->reader, n_rows_max,
				       &(struct reader_sink){w, take_row}, e);
	if (rc < 0) {
		close_scan_reader(w);
		return rc;
	}
	for (size_t i = 0; i < p->n; i++)
		if (match_scanned(w, &p->rows[i]))
			p->rows[n++] = p->rows[i];
	p->n = n;
	if (rc == 0)
		cascade_end_scan(w);
	return 0;
}
