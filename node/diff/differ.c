#include "node/diff/differ.h"

#include <string.h>

#include "base/thread.h"
#include "connectors/interface/read.h"
#include "node/diff/structure.h"
#include "node/task/reconcile/compare/rounding.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"

enum {
	/* A side that fails is tried this often in a row. */
	TRIES = 3,
	RETRY_US = 1000 * 1000,
	DESCRIBE_ROWS = 200,
	KEYS_BYTES = 256 * 1024
};

static uint64_t differ_watermark(void *ctx)
{
	const struct differ *d = ((struct differ_table *)ctx)->differ;

	return d->plan ? d->plan->watermark(d->plan->ctx)
		       : d->ports.decided(d->ports.ctx);
}

static bool differ_has_arrived(void *ctx, uint64_t watermark)
{
	const struct differ *d = ((struct differ_table *)ctx)->differ;

	if (d->plan)
		return d->plan->has_arrived(d->plan->ctx, watermark);
	return d->ports.arrived(d->ports.ctx, d->sync_id) >= watermark;
}

static int64_t differ_now_us(void *ctx)
{
	const struct task_ports *p =
		&((struct differ_table *)ctx)->differ->ports;

	return p->now_us(p->ctx);
}

static connection_set differ_alike(void *ctx, size_t side,
				   struct reader_row *row)
{
	const struct describe *d = &((struct differ_table *)ctx)->describe;
	const connection_set expired =
		d->sides.alike ? canonical_row(d->sides.alike, side, row) : 0;

	rounding_apply(d->rounding, row);
	return expired;
}

static int prepare_rounding(struct describe *d, struct err *e)
{
	d->rounding = rounding_new(&d->sides);
	return rounding_prepare(d->rounding, e);
}

void differ_init(struct differ *d, size_t rows_max)
{
	struct arena *arena = &d->arena;

	arena_init(arena, 65536);
	arena_init(&d->report.arena, 65536);
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	d->referrers = referrer_cache_new();
	d->table = "";
	d->results = arena_zero(arena, LIMIT_TABLES, sizeof(void *));
	d->report.rows = arena_zero(arena, rows_max, sizeof *d->report.rows);
	d->report.max = rows_max;
	if (!d->keys)
		return;
	struct bytes *keys =
		arena_widen(arena, d->keys, d->n_keys, 1, sizeof *keys);
	for (size_t i = 0; i < d->n_keys; i++)
		keys[i].data = arena_copy(arena, keys[i].data, keys[i].len);
	d->keys = keys;
}

static void set_compare(struct differ_table *t, struct compare *compare)
{
	struct compare *old = t->compare;

	thread_lock(&t->differ->lock);
	t->compare = compare;
	thread_unlock(&t->differ->lock);
	compare_free(old);
}

static void close_table(struct differ_table *t)
{
	set_compare(t, NULL);
	describe_close(&t->describe);
	t->differ = NULL;
}

void differ_clear(struct differ *d)
{
	for (size_t i = 0; i < DIFFER_TABLES; i++)
		if (d->tables[i].differ)
			close_table(&d->tables[i]);
	pthread_mutex_destroy(&d->lock);
	referrer_cache_free(d->referrers);
	arena_free(&d->report.arena);
	arena_free(&d->arena);
}

void differ_interrupt(void *differ)
{
	struct differ *d = differ;

	thread_lock(&d->lock);
	for (size_t i = 0; i < DIFFER_TABLES; i++) {
		if (!d->tables[i].compare)
			continue;
		compare_interrupt(d->tables[i].compare);
		describe_interrupt(&d->tables[i].describe);
	}
	thread_unlock(&d->lock);
}

static void compare_structure(struct differ *d, struct differ_table *t)
{
	const struct catalog_table *table = t->result->table;

	if (!d->structure)
		d->structure = structure_read(table->sync, &t->describe.sides,
					      &d->arena);
	t->result->out.lacking = arena_strdup(
		&d->arena, structure_find_lacking(d->structure, table->table));
}

static void open_table(struct differ *d, const struct catalog_table *table,
		       size_t place, struct differ_table *t)
{
	const struct compare_sides *sides = &t->describe.sides;
	struct err e = {0};

	t->differ = d;
	t->keys = d->keys;
	t->n_keys = d->n_keys;
	t->n_equal = t->n_failures = 0;
	t->due_us = 0;
	t->result = arena_zero(&d->arena, 1, sizeof *t->result);
	t->result->table = table;
	t->result->place = place;
	t->figures = (struct compare_figures){0};
	d->results[d->n_results++] = &t->result->out;
	synod__admin__compare_table__init(&t->result->out);
	t->result->out.name = table->table->name;
	if (describe_open(&t->describe, &d->spec, &d->ports, table, &e) ||
	    (d->adapt && d->adapt(d, &t->describe, &e)) ||
	    prepare_rounding(&t->describe, &e)) {
		t->result->out.problem = arena_strdup(&d->arena, e.text);
		close_table(t);
		return;
	}
	if (d->wants_structure && table->sync->mirrored_id)
		compare_structure(d, t);
	struct compare_spec spec = {
		.sides = sides->list,
		.n_sides = sides->n,
		.folder = d->spec.scratch,
		.ctx = t,
		.watermark = differ_watermark,
		.has_arrived = differ_has_arrived,
		.now_us = differ_now_us,
		.alike = sides->alike || t->describe.rounding ? differ_alike
							      : NULL,
		.still_us = d->still_us ? d->still_us : DIFFER_STILL_US,
		.keys_of = table->sync->is_replica_mode ? table->sync : NULL,
		.referrers = d->referrers,
		.is_unpaced = true,
	};

	if (d->plan)
		d->plan->adjust(d->plan->ctx, place, &spec);
	set_compare(t, compare_new(&spec));
}

static const struct catalog_table *take_table(struct differ *d, size_t *place)
{
	const struct catalog_table *table;

	if (d->plan)
		return d->plan->next(d->plan->ctx, place);
	while ((table = catalog_at(d->spec.catalog, d->next))) {
		d->next++;
		if (table->is_current &&
		    (!d->sync_id || table->sync->id == d->sync_id) &&
		    (!d->table_id || table->table->id == d->table_id))
			break;
	}
	return table;
}

/* Returns the table that is due first, if any. Another one is opened only while
 * all others wait, so that it can mostly reuse their sessions. */
static struct differ_table *next_table(struct differ *d)
{
	struct differ_table *next = NULL, *unused = NULL;
	const struct catalog_table *table;
	size_t place = 0;

	for (size_t i = 0; i < DIFFER_TABLES; i++) {
		struct differ_table *t = &d->tables[i];

		if (!t->differ)
			unused = t;
		else if (!next || t->due_us < next->due_us)
			next = t;
	}
	if (!unused || (next && next->due_us <= differ_now_us(next)))
		return next;
	while (!unused->differ && (table = take_table(d, &place)))
		open_table(d, table, place, unused);
	return unused->differ ? unused : next;
}

/* The rows that the report still takes. */
static size_t report_room(const struct differ *d)
{
	const struct differ_report *r = &d->report;

	if (!d->keys && r->arena.used_bytes >= LIMIT_TAIL_BYTES)
		return 0;
	if (d->paged_rows_max && d->paged_rows_max - d->n_shown < r->max - r->n)
		return (size_t)(d->paged_rows_max - d->n_shown);
	return r->max - r->n;
}

static void count_undescribed(struct differ_table *t)
{
	const connection_set first =
		catalog_bit(t->describe.sides.tables[0].side->connection_id);

	for (size_t i = 0; i < t->n_keys; i++) {
		const struct compare_difference *f = &t->found[i];

		t->result->n_of_kind[!(f->present & first) ? DIFFER_EXTRA
				     : f->differing & ~f->present
					     ? DIFFER_MISSING
					     : DIFFER_CHANGED]++;
	}
	t->n_keys = 0;
}

enum differ_kind differ_kind_of(const Synod__Admin__CompareRow *row,
				const char *first)
{
	if (!row->n_lacking)
		return DIFFER_CHANGED;
	return strcmp(row->lacking[0], first) == 0 ? DIFFER_EXTRA
						   : DIFFER_MISSING;
}

static void add_to_report(struct differ_table *t, Synod__Admin__CompareRow *row,
			  struct bytes key, struct bytes log_key)
{
	struct differ_report *r = &t->differ->report;
	const char *first = t->describe.sides.list[0].target.connection->name;
	const enum differ_kind kind = differ_kind_of(row, first);

	r->rows[r->n++] = (struct differ_row){t->describe.table->table->id, key,
					      row, kind, log_key};
	t->result->n_of_kind[kind]++;
	t->differ->n_shown++;
}

static int describe_some(struct differ *d, struct differ_table *t,
			 struct err *e)
{
	Synod__Admin__CompareRow *rows[DESCRIBE_ROWS];
	struct bytes log_keys[DESCRIBE_ROWS];
	size_t n = report_room(d);

	if (n == 0) {
		d->is_page_out = d->n_shown < d->paged_rows_max;
		if (!d->is_page_out)
			count_undescribed(t);
		return 1;
	}
	n = n < t->n_keys ? n : t->n_keys;
	n = n < DESCRIBE_ROWS ? n : DESCRIBE_ROWS;
	const struct describe_request request = {t->keys, n, &d->report.arena,
						 rows, log_keys};
	const int rc = describe_rows(&t->describe, &request, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < n; i++) {
		if (rows[i])
			add_to_report(t, rows[i],
				      d->keys ? t->keys[i] : log_keys[i],
				      log_keys[i]);
		else
			t->n_equal++;
	}
	t->keys += n;
	t->n_keys -= n;
	if (!d->keys)
		t->found += n;
	return 1;
}

static int compare_some(struct differ *d, struct differ_table *t,
			int64_t *wait_us, struct err *e)
{
	struct compare_figures f;

	if (d->keys)
		return 0;
	const int rc = compare_step(t->compare, wait_us, e);
	compare_figures_of(t->compare, &f);
	d->n_read = f.n_read;
	d->n_estimate = f.n_estimate;
	d->n_read_all += f.n_read - t->figures.n_read;
	d->n_estimate_all += f.n_estimate - t->figures.n_estimate;
	t->figures = f;
	t->result->out.n_differing = f.n_differing - t->n_equal;
	t->result->out.n_moving = f.n_moving;
	if (rc < 0) {
		t->describe.side = f.side;
		return err_wrap(
			e,
			t->describe.sides.list[f.side].target.connection->name);
	}
	t->n_keys = compare_take(t->compare, &t->keys, KEYS_BYTES);
	t->found = compare_differences(t->compare);
	return t->n_keys ? 1 : rc;
}

static void count_rows(struct differ *d, struct differ_table *t)
{
	const struct compare_sides *sides = &t->describe.sides;

	t->result->out.sides = arena_zero(&d->arena, sides->n, sizeof(void *));
	for (size_t i = 0; i < sides->n; i++) {
		Synod__Admin__CompareSide *s =
			arena_alloc(&d->arena, sizeof *s);

		synod__admin__compare_side__init(s);
		s->connection = sides->list[i].target.connection->name;
		s->n_rows = compare_rows(t->compare, i);
		t->result->out.sides[t->result->out.n_sides++] = s;
	}
}

bool differ_is_error_of_table(int code)
{
	return code == ERR_SCHEMA || code == ERR_INVALID ||
	       code == ERR_NOTFOUND || code == ERR_DATA || code == ERR_LIMIT;
}

int differ_step(void *differ, int64_t *wait_us, struct err *e)
{
	struct differ *d = differ;
	struct differ_table *t = next_table(d);
	int64_t pause_us = 0;

	if (d->is_page_out) {
		arena_clear(&d->report.arena);
		d->report.n = 0;
		d->is_page_out = false;
	}
	if (!t)
		return 0;
	*wait_us = t->due_us - differ_now_us(t);
	if (*wait_us > 0)
		return 1;
	*wait_us = 0;
	d->table = t->result->out.name;
	const int rc = t->n_keys ? describe_some(d, t, e)
				 : compare_some(d, t, &pause_us, e);
	if (rc < 0)
		reason_withhold(d->spec.viewer, t->result->table, e);
	t->n_failures = rc < 0 ? t->n_failures + 1 : 0;
	t->due_us = differ_now_us(t) + (rc < 0 ? RETRY_US : pause_us);
	if (rc == 0) {
		count_rows(d, t);
		t->result->out.violation =
			arena_strdup(&d->arena, compare_violation(t->compare));
	} else if (differ_is_error_of_table(rc)) {
		t->result->out.problem = arena_strdup(&d->arena, e->text);
		t->result->out.n_differing = t->result->out.n_moving = 0;
	} else if (t->n_failures < TRIES) {
		return d->is_page_out ? BACKGROUND_PAUSED : 1;
	} else {
		d->failed_id = t->describe.sides.list[t->describe.side]
				       .target.connection->id;
		return rc;
	}
	close_table(t);
	return 1;
}
