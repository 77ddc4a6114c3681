#include "node/task/reconcile/compare/describe.h"

#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "cluster/core/control/command.h"
#include "connectors/common/value/native_type.h"
#include "connectors/interface/connector.h"
#include "node/task/cleared_columns.h"
#include "node/task/reconcile/compare/compare_keyless.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/reconcile/compare/rounding.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { BATCH_ROWS = 200, TEXT_MAX = 256, KEY_FIELDS_MAX = 64 };

/* A row on one side. Without a key, cell.digest counts its copies. */
struct version {
	struct compare_cell cell;
	size_t n;
	uint64_t *digests;
	const char **texts;
	struct bytes key;
	const char *uncleared; /* an excluded column that has a value */
};

/* Rows that are read together. */
struct describe_batch {
	struct describe *d;
	const Synod__Definition__Table *table;
	const struct bytes *keys;
	size_t n;
	struct version *versions; /* for each key, one per side */
	size_t side;              /* whose rows are being kept */
	struct arena arena, *out;
	struct value_buf buf;
};

int describe_open(struct describe *d, const struct task_spec *spec,
		  const struct task_ports *ports,
		  const struct catalog_table *table, struct err *e)
{
	*d = (struct describe){.table = table,
			       .shown =
				       viewer_table(spec->viewer, NULL, table)};
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	/* A repair treats such a side as empty; here every row would differ. */
	for (size_t i = 0; i < table->table->n_sides; i++) {
		const Synod__Definition__Side *side = table->table->sides[i];
		const Synod__Definition__Connection *c =
			catalog_connection(spec->catalog, side->connection_id);
		const struct connector *k =
			task_connector(spec, ports, side->connection_id);

		if (k && k->trees.is_unreadable &&
		    k->trees.is_unreadable(c, side->table))
			return err_set(
				e, ERR_INVALID,
				"%s: the table cannot be read back for comparison because it has neither `get` nor `changes`; "
				"add one of them to the table",
				c->name);
	}
	const int rc =
		compare_sides_open_table(&d->sides, spec, ports, table, e);

	/* For an API that would cost a listing of all its records. */
	for (size_t i = 0; rc == 0 && i < d->sides.n; i++)
		d->sides.tables[i].wants_unknown =
			!d->sides.list[i].connector->traits.uses_adapter;
	return rc;
}

static void set_reader(struct describe *d, size_t side, struct reader_handle *h)
{
	thread_lock(&d->lock);
	d->side = side;
	d->reader = h;
	thread_unlock(&d->lock);
}

static void close_reader(struct describe *d)
{
	struct reader_handle *h = d->reader;

	set_reader(d, d->side, NULL);
	if (h)
		d->sides.list[d->side].connector->read.close(h);
}

static int open_reader(struct describe *d, size_t side, struct err *e)
{
	const struct compare_side *s = &d->sides.list[side];
	struct reader_handle *h = NULL;

	if (d->reader && d->side == side)
		return 0;
	close_reader(d);
	const int rc = cleared_view_open(s, &h, e);

	if (rc == 0 && side > 0 && d->includes_foreign &&
	    s->connector->read.include_foreign)
		s->connector->read.include_foreign(h);
	set_reader(d, side, h);
	return rc;
}

void describe_close(struct describe *d)
{
	close_reader(d);
	rounding_free(d->rounding);
	d->rounding = NULL;
	compare_sides_close(&d->sides);
	pthread_mutex_destroy(&d->lock);
}

void describe_interrupt(struct describe *d)
{
	thread_lock(&d->lock);
	if (d->reader)
		d->sides.list[d->side].connector->read.interrupt(d->reader);
	thread_unlock(&d->lock);
}

/* -- reading --------------------------------------------------------------- */
static const char *print_value(const struct describe_batch *b, size_t field,
			       const struct value *v, char buf[TEXT_MAX])
{
	const struct value bare =
		native_bare(v, b->table->fields[field]->native);

	return shown_value(&b->d->shown, field, &bare, buf, TEXT_MAX);
}

static struct reader_row comparable(const struct describe_batch *b,
				    const struct reader_row *row)
{
	struct reader_row alike = *row;

	if (b->d->sides.alike)
		canonical_row_exact(b->d->sides.alike, b->side, &alike);
	rounding_apply(b->d->rounding, &alike);
	return alike;
}

static uint64_t row_digest(void *ctx, const struct reader_row *row)
{
	struct describe_batch *b = ctx;
	const struct reader_row alike = comparable(b, row);

	return compare_digest(b->d->sides.tables[b->side].table, &alike,
			      &b->buf);
}

static void keep_version(void *ctx, size_t place, const struct reader_row *row)
{
	struct describe_batch *b = ctx;
	const struct describe *d = b->d;
	struct version *v = &b->versions[place * d->sides.n + b->side];
	char buf[TEXT_MAX];

	if (keyless_is(b->table) && v->cell.digest++)
		return;
	if (!keyless_is(b->table)) {
		v->cell.digest = row_digest(b, row);
		v->cell.foreign = compare_foreign(&d->sides.list[b->side], row);
	}
	v->cell.is_there = true;
	v->cell.is_in = row->is_in &&
			compare_scope_has_key(&d->sides.list[0], row->key);
	v->key.data = arena_copy(&b->arena, row->key.data, row->key.len);
	v->key.len = row->key.len;
	v->n = row->n_values < b->table->n_fields ? row->n_values
						  : b->table->n_fields;
	v->digests = arena_zero(&b->arena, v->n, sizeof *v->digests);
	v->texts = arena_zero(&b->arena, v->n, sizeof *v->texts);
	const struct reader_row alike = comparable(b, row);
	for (size_t i = 0; i < v->n; i++) {
		const Synod__Definition__Field *f = b->table->fields[i];

		v->digests[i] =
			compare_digest_value(f, &alike.values[i], &b->buf);

		v->texts[i] = arena_strdup(
			&b->arena, print_value(b, i, &row->values[i], buf));
	}
}

static void keep_found(void *ctx, const struct reader_row *row)
{
	const struct describe_batch *b = ctx;

	for (size_t i = 0; i < b->n; i++) {
		if (bytes_compare(b->keys[i], row->key) != 0)
			continue;
		const struct compare_sides *s = &b->d->sides;
		struct version *v = &b->versions[i * s->n + b->side];
		struct reader_row own = *row;

		v->uncleared =
			cleared_view_narrow(s->list[b->side].cleared, &own);
		keep_version(ctx, i, &own);
		v->cell.is_uncleared = v->uncleared != NULL;
		v->cell.digest = cleared_digest(v->cell.digest, v->uncleared);
	}
}

int describe_find(struct describe *d, size_t side,
		  const struct describe_request *r,
		  const struct reader_sink *sink, struct err *e)
{
	const struct compare_side *s = &d->sides.list[side];
	struct bytes keys[BATCH_ROWS];
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < r->n && rc == 0; i++) {
		keys[n] = r->keys[i];
		n += connector_may_have_key(s->connector, keys[n]);
		if (n < BATCH_ROWS && (n == 0 || i + 1 < r->n))
			continue;
		rc = open_reader(d, side, e);
		if (rc == 0)
			rc = s->connector->read.find(d->reader, keys, n, sink,
						     e);
		n = 0;
	}
	if (rc)
		close_reader(d);
	return rc ? err_wrap(e, s->target.connection->name) : 0;
}

static int find_keyless(struct describe_batch *b, struct err *e)
{
	const struct compare_side *s = &b->d->sides.list[b->side];
	const struct compare_search search = {b->keys, b->n, b, row_digest,
					      keep_version};
	int rc = open_reader(b->d, b->side, e);

	if (rc == 0)
		rc = compare_keyless_find(s->connector, b->d->reader, &search,
					  e);
	return rc ? err_wrap(e, s->target.connection->name) : 0;
}

static int read_versions(struct describe_batch *b, size_t side, struct err *e)
{
	const struct reader_sink sink = {.ctx = b, .row = keep_found};
	const struct describe_request r = {.keys = b->keys, .n = b->n};

	b->side = side;
	const int rc = keyless_is(b->table)
			       ? find_keyless(b, e)
			       : describe_find(b->d, side, &r, &sink, e);

	close_reader(b->d);
	return rc;
}

/* -- text ------------------------------------------------------------------ */
/* Where the first side has the row, the others must too, whatever their `where`
 * says; otherwise only rows that pass it count. */
static bool has_version(const struct version *row, size_t side)
{
	const struct compare_cell *first = &row[0].cell, *c = &row[side].cell;

	return c->is_there && ((first->is_there && first->is_in) || c->is_in);
}

/* Appends "CONNECTION: text" to the field, which is added if it is new. */
static void add_value(const struct describe_batch *b,
		      Synod__Admin__CompareRow *out, const char *field,
		      size_t side, const char *text)
{
	Synod__Admin__CompareField *f =
		out->n_fields ? out->fields[out->n_fields - 1] : NULL;
	const char *name = b->d->sides.list[side].target.connection->name;
	char line[TEXT_MAX + LIMIT_NAME_BYTES + 4];

	if (!f || strcmp(f->name, field) != 0) {
		f = out->fields[out->n_fields++] =
			arena_alloc(b->out, sizeof *f);
		synod__admin__compare_field__init(f);
		f->name = arena_strdup(b->out, field);
		f->values = arena_zero(b->out, b->d->sides.n, sizeof(char *));
	}
	snprintf(line, sizeof line, "%s: %s", name, text);
	f->values[f->n_values++] = arena_strdup(b->out, line);
}

static void add_field_if_different(const struct describe_batch *b,
				   const struct version *row, size_t field,
				   Synod__Admin__CompareRow *out)
{
	const struct version *last = NULL;
	bool differs = false;

	for (size_t i = 0; i < b->d->sides.n; i++) {
		if (!has_version(row, i) || field >= row[i].n)
			continue;
		differs |=
			last && last->digests[field] != row[i].digests[field];
		last = &row[i];
	}
	for (size_t i = 0; differs && i < b->d->sides.n; i++)
		if (has_version(row, i) && field < row[i].n)
			add_value(b, out, b->table->fields[field]->name, i,
				  row[i].texts[field]);
}

/* "id=7 region=\"EU\""; without a key, all values of the row. */
static char *print_key(const struct describe_batch *b, const struct version *v)
{
	struct value values[KEY_FIELDS_MAX];
	char buf[TEXT_MAX], text[4 * TEXT_MAX] = "";
	const bool is_keyless = keyless_is(b->table);
	const int n =
		is_keyless ? (int)v->n
			   : change_key_values(v->key, values, KEY_FIELDS_MAX);

	for (int i = 0; i < n; i++) {
		const Synod__Definition__Field *f = b->table->fields[i];

		if (!f->is_retired)
			phrase_add(text, sizeof text, "%s%s=%s",
				   text[0] ? " " : "", f->name,
				   is_keyless ? v->texts[i]
					      : print_value(b, (size_t)i,
							    &values[i], buf));
	}
	return arena_strdup(b->out, text);
}

static Synod__Admin__CompareRow *print_row(const struct describe_batch *b,
					   const struct version *row)
{
	const struct compare_sides *s = &b->d->sides;
	Synod__Admin__CompareRow *out = arena_alloc(b->out, sizeof *out);
	connection_set foreign = 0;
	char count[24];

	synod__admin__compare_row__init(out);
	out->table = arena_strdup(b->out, b->table->name);
	out->lacking = arena_zero(b->out, s->n, sizeof(char *));
	out->fields = arena_zero(b->out, b->table->n_fields + s->n + 2,
				 sizeof(void *));
	for (size_t i = 0; i < s->n; i++)
		foreign |= row[i].cell.foreign;
	for (size_t i = 0; i < s->n; i++) {
		const Synod__Definition__Connection *c =
			s->list[i].target.connection;

		if (!has_version(row, i) && !(foreign & catalog_bit(c->id)))
			out->lacking[out->n_lacking++] =
				arena_strdup(b->out, c->name);
		snprintf(count, sizeof count, "%llu",
			 (unsigned long long)row[i].cell.digest);
		if (keyless_is(b->table))
			add_value(b, out, "(rows)", i, count);
	}
	for (size_t i = 0; i < b->table->n_fields && !keyless_is(b->table); i++)
		add_field_if_different(b, row, i, out);
	for (size_t i = 0; i < s->n; i++)
		if (compare_is_stray(&row[i].cell, &s->list[i]))
			add_value(b, out, "holds", i, "outside its filter");
	for (size_t i = 0; i < s->n; i++)
		if (row[i].uncleared)
			add_value(b, out, row[i].uncleared, i,
				  "excluded, but not empty");
	return out;
}

/* Result `at` of the request. */
static void describe_row(const struct describe_batch *b,
			 const struct version *row,
			 const struct describe_request *r, size_t at)
{
	const struct compare_sides *s = &b->d->sides;
	struct compare_cell cells[LIMIT_CONNECTIONS];
	const struct version *any = NULL;

	for (size_t i = 0; i < s->n; i++) {
		cells[i] = row[i].cell;
		any = !any && cells[i].is_there ? &row[i] : any;
	}
	compare_parts(cells, s->list, s->n);
	r->rows[at] = NULL;
	if (!any || !compare_differs(cells, s->n, &s->tables[0]))
		return;
	r->rows[at] = print_row(b, row);
	r->rows[at]->key = print_key(b, any);
	if (r->log_keys)
		r->log_keys[at] = (struct bytes){
			arena_copy(b->out, any->key.data, any->key.len),
			any->key.len};
}

int describe_rows(struct describe *d, const struct describe_request *r,
		  struct err *e)
{
	struct describe_batch b = {
		.d = d, .table = d->table->table, .out = r->arena};
	const size_t n_sides = d->sides.n;
	int rc = 0;

	arena_init(&b.arena, 65536);
	for (size_t at = 0; at < r->n && rc == 0; at += b.n) {
		b.keys = r->keys + at;
		b.n = r->n - at < BATCH_ROWS ? r->n - at : BATCH_ROWS;
		arena_clear(&b.arena);
		b.versions =
			arena_zero(&b.arena, b.n * n_sides, sizeof *b.versions);
		for (size_t i = 0; i < n_sides && rc == 0; i++)
			rc = read_versions(&b, i, e);
		for (size_t i = 0; i < b.n && rc == 0; i++)
			describe_row(&b, &b.versions[i * n_sides], r, at + i);
	}
	value_buf_free(&b.buf);
	arena_free(&b.arena);
	return rc;
}

Synod__Admin__CompareRow *describe_given(struct describe *d,
					 const struct reader_row *const *rows,
					 struct arena *arena)
{
	struct describe_batch b = {
		.d = d, .table = d->table->table, .out = arena};
	Synod__Admin__CompareRow *out = NULL;

	arena_init(&b.arena, 4096);
	b.versions = arena_zero(&b.arena, d->sides.n, sizeof *b.versions);
	for (; b.side < d->sides.n; b.side++)
		if (rows[b.side])
			keep_version(&b, 0, rows[b.side]);
	describe_row(&b, b.versions, &(struct describe_request){.rows = &out},
		     0);
	value_buf_free(&b.buf);
	arena_free(&b.arena);
	return out;
}

char *describe_key(struct describe *d, struct bytes key, struct arena *arena)
{
	const struct describe_batch b = {
		.d = d, .table = d->table->table, .out = arena};

	CHECK(!keyless_is(b.table));
	return print_key(&b, &(struct version){.key = key});
}
