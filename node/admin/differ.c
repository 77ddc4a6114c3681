#include "node/admin/differ.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/command.h"
#include "connectors/native.h"
#include "connectors/odd.h"
#include "node/admin/cells.h"
#include "node/task/reconcile/compare_keyless.h"
#include "node/task/reconcile/compare_part.h"
#include "node/task/reconcile/compare_sides.h"
#include "proto/keyless.h"
#include "proto/limits.h"

enum {
	/* Rows that are read field by field together. */
	LOOK_ROWS = 100,
	KEYS_BYTES = 256 * 1024,
	TEXT_MAX = 256
};

/* A row on one side, as it is now. */
struct seen {
	struct compare_cell cell;
	size_t n;
	const uint64_t *digests; /* of its values */
	const char *const *texts;
	struct bytes key; /* of a table without a key: the row's in the log */
};

struct differ {
	struct differ_spec spec;
	struct compare_sides sides;
	struct compare *compare;
	/* Given by the comparison, and not looked at yet. */
	const struct bytes *keys;
	size_t n_keys, at;
	uint64_t n_equal; /* of those that were: they are by now */
	size_t failed;    /* the side that the last error is about */

	/* The look that is under way. */
	struct seen *seen; /* of LOOK_ROWS: one a side */
	size_t n, side;
	struct arena arena; /* of it alone */
	struct value_buf buf;
	pthread_mutex_t lock; /* of open: interrupt is any thread's */
	struct reader_handle *open;
	const struct connector *connector; /* of open */
};

/* -- ports of the comparison ----------------------------------------------- */
static uint64_t differ_watermark(void *ctx)
{
	const struct task_ports *p = ((struct differ *)ctx)->spec.ports;

	return p->decided(p->ctx);
}

static bool differ_has_arrived(void *ctx, uint64_t watermark)
{
	const struct differ *d = ctx;
	const struct task_ports *p = d->spec.ports;

	return p->arrived(p->ctx, d->spec.table->sync->id) >= watermark;
}

static int64_t differ_now_us(void *ctx)
{
	const struct task_ports *p = ((struct differ *)ctx)->spec.ports;

	return p->now_us(p->ctx);
}

static void differ_alike(void *ctx, size_t side, struct reader_row *row)
{
	alike_row(((struct differ *)ctx)->sides.alike, side, row);
}

/* -- life ------------------------------------------------------------------ */
/* Healing takes such a side for an empty one; to people that would be rows
 * that differ. */
static int refuse_unreadable(const struct differ_spec *spec, struct err *e)
{
	const Synod__Definition__Table *t = spec->table->table;

	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *c = catalog_connection(
			spec->spec->catalog, t->sides[i]->connection_id);
		const struct connector *k =
			c ? spec->ports->connector(spec->ports->ctx, c->type)
			  : NULL;

		if (k && k->trees.is_unreadable &&
		    k->trees.is_unreadable(c, t->sides[i]->table))
			return err_set(e, ERR_INVALID,
				       "%s: a table that cannot be read back "
				       "cannot be compared: it has neither "
				       "`get` nor `changes`",
				       c->name);
	}
	return 0;
}

int differ_new(const struct differ_spec *spec, struct differ **out,
	       struct err *e)
{
	if (refuse_unreadable(spec, e))
		return ERR_INVALID;
	struct differ *d = mem_zero(1, sizeof *d);

	d->spec = *spec;
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	arena_init(&d->arena, 65536);
	int rc = compare_sides_open_table(&d->sides, spec->spec, spec->ports,
					  spec->table, e);
	if (rc) {
		differ_free(d);
		return rc;
	}
	const struct compare_spec to = {
		.sides = d->sides.list,
		.n_sides = d->sides.n,
		.folder = spec->spec->scratch,
		.ctx = d,
		.watermark = differ_watermark,
		.has_arrived = differ_has_arrived,
		.now_us = differ_now_us,
		.alike = d->sides.alike ? differ_alike : NULL,
		.still_us = DIFFER_STILL_US,
	};
	d->compare = compare_new(&to);
	d->seen = mem_zero(LOOK_ROWS * d->sides.n, sizeof *d->seen);
	*out = d;
	return 0;
}

void differ_free(struct differ *d)
{
	if (!d)
		return;
	compare_free(d->compare);
	compare_sides_close(&d->sides);
	value_buf_free(&d->buf);
	arena_free(&d->arena);
	pthread_mutex_destroy(&d->lock);
	free(d->seen);
	free(d);
}

void differ_interrupt(struct differ *d)
{
	compare_interrupt(d->compare);
	pthread_mutex_lock(&d->lock);
	if (d->open)
		d->connector->read.interrupt(d->open);
	pthread_mutex_unlock(&d->lock);
}

/* -- looking --------------------------------------------------------------- */
static void set_open(struct differ *d, struct reader_handle *h)
{
	pthread_mutex_lock(&d->lock);
	d->open = h;
	pthread_mutex_unlock(&d->lock);
}

static void take_values(struct differ *d, const struct reader_row *row,
			const struct reader_row *alike, struct seen *out)
{
	const Synod__Definition__Table *t = d->spec.table->table;
	size_t n = row->n_values < t->n_fields ? row->n_values : t->n_fields;
	uint64_t *digests = arena_alloc(&d->arena, (n + 1) * sizeof *digests);
	const char **texts = arena_alloc(&d->arena, (n + 1) * sizeof *texts);
	char buf[TEXT_MAX];

	for (size_t i = 0; i < n; i++) {
		const struct value bare =
			native_bare(&row->values[i], t->fields[i]->native);

		digests[i] = compare_digest_value(t->fields[i],
						  &alike->values[i], &d->buf);
		texts[i] = arena_strdup(&d->arena,
					admin_value(&bare, buf, sizeof buf));
	}
	out->n = n;
	out->digests = digests;
	out->texts = texts;
}

static void take_seen_row(void *ctx, const struct reader_row *row)
{
	struct differ *d = ctx;
	struct reader_row alike = *row;
	size_t i = 0;

	while (i < d->n && bytes_compare(d->keys[d->at + i], row->key) != 0)
		i++;
	if (i == d->n)
		return;
	if (d->sides.alike)
		alike_row(d->sides.alike, d->side, &alike);
	struct seen *out = &d->seen[i * d->sides.n + d->side];
	out->cell = (struct compare_cell){
		.foreign = compare_foreign(&d->sides.list[d->side], row),
		.digest = compare_digest(d->sides.tables[d->side].table, &alike,
					 &d->buf),
		.is_there = true,
		.is_in = row->is_in,
	};
	take_values(d, row, &alike, out);
}

static bool is_keyless(const struct differ *d)
{
	return keyless_is(d->spec.table->table);
}

static uint64_t digest_of_seen(void *ctx, const struct reader_row *row)
{
	struct differ *d = ctx;
	struct reader_row alike = *row;

	if (d->sides.alike)
		alike_row(d->sides.alike, d->side, &alike);
	return compare_digest(d->sides.tables[d->side].table, &alike, &d->buf);
}

static void count_seen_row(void *ctx, size_t place,
			   const struct reader_row *row)
{
	struct differ *d = ctx;
	struct seen *out = &d->seen[place * d->sides.n + d->side];

	if (out->cell.digest++)
		return;
	out->cell.is_there = out->cell.is_in = true;
	out->key = (struct bytes){
		arena_copy(&d->arena, row->key.data, row->key.len),
		row->key.len};
	take_values(d, row, row, out);
}

static int look_on(struct differ *d, struct err *e)
{
	const struct compare_side *s = &d->sides.list[d->side];
	const struct reader_sink sink = {.ctx = d, .row = take_seen_row};
	struct bytes keys[LOOK_ROWS];
	struct reader_handle *h = NULL;
	size_t n = 0;

	for (size_t i = 0; i < d->n; i++)
		if (is_keyless(d) ||
		    odd_may_be_key(d->keys[d->at + i], s->connector->kind))
			keys[n++] = d->keys[d->at + i];
	if (n == 0)
		return 0;
	int rc = s->connector->read.open(&s->target, s->table, &h, e);
	if (rc)
		return rc;
	d->connector = s->connector;
	set_open(d, h);
	const struct compare_search search = {keys, n, d, digest_of_seen,
					      count_seen_row};
	rc = is_keyless(d) ? compare_keyless_find(s->connector, h, &search, e)
			   : s->connector->read.find(h, keys, n, &sink, e);
	set_open(d, NULL);
	s->connector->read.close(h);
	return rc;
}

/* -- telling --------------------------------------------------------------- */
static const char *name_of_side(const struct differ *d, size_t side)
{
	return d->sides.list[side].target.connection->name;
}

static void *list_of(struct differ *d, size_t n)
{
	return arena_alloc(&d->spec.report->arena, (n + 1) * sizeof(void *));
}

/* Where the first side has the row, the others must, whatever their `where`
 * says; where it has not, those count that take part. */
static bool side_has_row(const struct seen *row, size_t side)
{
	const struct compare_cell *first = &row[0].cell, *c = &row[side].cell;

	return c->is_there && ((first->is_there && first->is_in) || c->is_in);
}

static void tell_field(struct differ *d, const struct seen *row, size_t field,
		       Synod__Admin__CompareRow *out)
{
	struct arena *arena = &d->spec.report->arena;
	const struct seen *one = NULL;
	bool differs = false;

	for (size_t i = 0; i < d->sides.n; i++) {
		if (!side_has_row(row, i) || field >= row[i].n)
			continue;
		differs |= one && one->digests[field] != row[i].digests[field];
		one = &row[i];
	}
	if (!differs)
		return;
	Synod__Admin__CompareField *f = arena_alloc(arena, sizeof *f);
	synod__admin__compare_field__init(f);
	f->name = command_text(admin_field(arena, d->spec.table, field));
	f->values = list_of(d, d->sides.n);
	for (size_t i = 0; i < d->sides.n; i++) {
		char text[TEXT_MAX + LIMIT_NAME_BYTES + 4];

		if (!side_has_row(row, i) || field >= row[i].n)
			continue;
		snprintf(text, sizeof text, "%s: %s", name_of_side(d, i),
			 row[i].texts[field]);
		f->values[f->n_values++] = arena_strdup(arena, text);
	}
	out->fields[out->n_fields++] = f;
}

/* Sides that have a row which is not theirs. */
static void tell_strays(struct differ *d, const struct seen *row,
			Synod__Admin__CompareRow *out)
{
	struct arena *arena = &d->spec.report->arena;
	Synod__Admin__CompareField *f = arena_alloc(arena, sizeof *f);
	char text[LIMIT_NAME_BYTES + 32];

	synod__admin__compare_field__init(f);
	f->name = command_text("holds");
	f->values = list_of(d, d->sides.n);
	for (size_t i = 0; i < d->sides.n; i++) {
		if (!compare_is_stray(&row[i].cell, &d->sides.list[i]))
			continue;
		snprintf(text, sizeof text, "%s: not its row",
			 name_of_side(d, i));
		f->values[f->n_values++] = arena_strdup(arena, text);
	}
	if (f->n_values)
		out->fields[out->n_fields++] = f;
}

/* The row stands for its key, and how many of it each side has for its values.
 * Returns the key that its dead letters have. */
static struct bytes tell_counts(struct differ *d, const struct seen *row,
				Synod__Admin__CompareRow *out)
{
	struct arena *arena = &d->spec.report->arena;
	Synod__Admin__CompareField *f = arena_alloc(arena, sizeof *f);
	const struct seen *one = row;
	char text[4 * TEXT_MAX] = "";

	while (!one->cell.is_there)
		one++;
	for (size_t i = 0; i < one->n; i++)
		if (!d->spec.table->table->fields[i]->is_retired)
			phrase_add(text, sizeof text, "%s%s=%s",
				   text[0] ? " " : "",
				   admin_field(arena, d->spec.table, i),
				   one->texts[i]);
	out->key = arena_strdup(arena, text);
	synod__admin__compare_field__init(f);
	f->name = command_text("(rows)");
	f->values = list_of(d, d->sides.n);
	for (size_t i = 0; i < d->sides.n; i++) {
		snprintf(text, sizeof text, "%s: %llu", name_of_side(d, i),
			 (unsigned long long)row[i].cell.digest);
		f->values[f->n_values++] = arena_strdup(arena, text);
	}
	out->fields[out->n_fields++] = f;
	return one->key;
}

static void tell_difference(struct differ *d, struct bytes key,
			    const struct seen *row)
{
	struct differ_report *r = d->spec.report;
	const struct catalog_table *t = d->spec.table;
	Synod__Admin__CompareRow *out = arena_alloc(&r->arena, sizeof *out);
	connection_set foreign = 0;

	synod__admin__compare_row__init(out);
	out->table = arena_strdup(&r->arena, t->table->name);
	out->lacking = list_of(d, d->sides.n);
	out->fields = list_of(d, t->table->n_fields + 1);
	if (is_keyless(d))
		key = tell_counts(d, row, out);
	else
		out->key = admin_key(&r->arena, t, key);
	for (size_t i = 0; i < d->sides.n; i++)
		foreign |= row[i].cell.foreign;
	for (size_t i = 0; i < d->sides.n; i++)
		if (!side_has_row(row, i) &&
		    !(foreign &
		      catalog_bit(d->sides.list[i].table->side->connection_id)))
			out->lacking[out->n_lacking++] =
				arena_strdup(&r->arena, name_of_side(d, i));
	for (size_t i = 0; i < t->table->n_fields && !is_keyless(d); i++)
		tell_field(d, row, i, out);
	tell_strays(d, row, out);
	r->rows[r->n++] = (struct differ_row){
		.table_id = t->table->id,
		.key = {arena_copy(&r->arena, key.data, key.len), key.len},
		.row = out};
}

static size_t room_of(const struct differ_report *r)
{
	return r->arena.used_bytes < LIMIT_TAIL_BYTES ? r->max - r->n : 0;
}

static void judge_seen_rows(struct differ *d)
{
	struct compare_cell *cells =
		arena_alloc(&d->arena, d->sides.n * sizeof *cells);

	for (size_t i = 0; i < d->n; i++) {
		const struct seen *row = &d->seen[i * d->sides.n];

		for (size_t k = 0; k < d->sides.n; k++)
			cells[k] = row[k].cell;
		compare_parts(cells, d->sides.list, d->sides.n);
		if (!compare_differs(cells, d->sides.n, &d->sides.tables[0]))
			d->n_equal++;
		else if (room_of(d->spec.report))
			tell_difference(d, d->keys[d->at + i], row);
	}
}

/* -- steps ----------------------------------------------------------------- */
static int fail_at_side(struct differ *d, size_t side, struct err *e)
{
	d->failed = side;
	return err_wrap(e, name_of_side(d, side));
}

/* The next few; what the report has no room for is counted as it is. */
static int look_at_rows(struct differ *d, struct err *e)
{
	size_t room = room_of(d->spec.report), left = d->n_keys - d->at;

	if (room == 0) {
		d->at = d->n_keys;
		return 1;
	}
	d->n = left < LOOK_ROWS ? left : LOOK_ROWS;
	d->n = d->n < room ? d->n : room;
	memset(d->seen, 0, d->n * d->sides.n * sizeof *d->seen);
	arena_clear(&d->arena);
	for (d->side = 0; d->side < d->sides.n; d->side++) {
		int rc = look_on(d, e);
		if (rc)
			return fail_at_side(d, d->side, e);
	}
	judge_seen_rows(d);
	d->at += d->n;
	return 1;
}

uint32_t differ_failed(const struct differ *d)
{
	return d->sides.list[d->failed].target.connection->id;
}

int differ_step(struct differ *d, int64_t *wait_us, struct err *e)
{
	struct compare_figures f;

	*wait_us = 0;
	if (d->at < d->n_keys)
		return look_at_rows(d, e);
	int rc = compare_step(d->compare, wait_us, e);
	if (rc < 0) {
		compare_figures_of(d->compare, &f);
		return fail_at_side(d, f.side, e);
	}
	d->at = 0;
	d->n_keys = compare_take(d->compare, &d->keys, KEYS_BYTES);
	return d->n_keys ? 1 : rc;
}

void differ_progress(const struct differ *d, uint64_t *n_read,
		     uint64_t *n_estimate)
{
	struct compare_figures f;

	compare_figures_of(d->compare, &f);
	*n_read = f.n_read;
	*n_estimate = f.n_estimate;
}

void differ_result(struct differ *d, Synod__Admin__CompareTable *out)
{
	struct arena *arena = &d->spec.report->arena;
	struct compare_figures f;

	compare_figures_of(d->compare, &f);
	out->n_differing = f.n_differing - d->n_equal;
	out->n_moving = f.n_moving;
	out->sides = list_of(d, d->sides.n);
	for (size_t i = 0; i < d->sides.n; i++) {
		Synod__Admin__CompareSide *s = arena_alloc(arena, sizeof *s);

		synod__admin__compare_side__init(s);
		s->connection = arena_strdup(arena, name_of_side(d, i));
		s->n_rows = compare_rows(d->compare, i);
		out->sides[out->n_sides++] = s;
	}
}
