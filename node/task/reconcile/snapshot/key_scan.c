#include "node/task/reconcile/snapshot/key_scan.h"

#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/task/background.h"
#include "node/task/condition.h"
#include "node/task/translate/translate.h"
#include "proto/definition.pb-c.h"

enum {
	/* A page ends with the call that reaches one of these. */
	PAGE_KEYS = 10000,
	PAGE_BYTES = 256 << 10,
	PAGE_US = 1000 * 1000,
	CALL_ROWS = 1000,
	/* The range of one read.select follows its duration, so that no
	 * statement keeps an application's ALTER waiting. */
	RANGE_ROWS_MIN = 100,
	RANGE_ROWS_MAX = 1 << 20,
	RANGE_US = 200 * 1000,
};

struct key_scan {
	const struct task_spec *task;
	const struct task_ports *ports;
	const struct connector_read *read;
	Synod__Definition__Side *filter; /* NULL: the side's own applies */
	Synod__Definition__Side side;
	struct connector_table table;
	struct background *worker;

	/* The worker's while it runs. */
	struct key_page page;
	struct value_buf after;
	uint64_t n_estimate;
	size_t range_rows, n_call_rows;
	int64_t page_us; /* when the page began; 0: it has not */

	pthread_mutex_t lock; /* of the pointer */
	struct reader_handle *reader;
};

void key_page_free(struct key_page *page)
{
	value_buf_free(&page->keys);
	value_buf_free(&page->last);
	*page = (struct key_page){0};
}

bool key_scan_can_seek(const struct task_spec *task)
{
	return task->connector->read.seek != NULL;
}

/* -- on the worker --------------------------------------------------------- */
static int64_t key_scan_now(const struct key_scan *s)
{
	return s->ports->now_us(s->ports->ctx);
}

static void take_key(void *ctx, const struct reader_row *row)
{
	struct key_scan *s = ctx;

	s->n_call_rows++;
	value_buf_set(&s->page.last, row->key);
	if (!row->is_in)
		return;
	value_buf_bytes(&s->page.keys, row->key);
	s->page.n_keys++;
}

static int open_reader(struct key_scan *s, struct err *e)
{
	struct reader_handle *h = NULL;
	const int rc = s->read->open(&s->task->target, &s->table, &h, e);

	if (rc)
		return rc;
	thread_lock(&s->lock);
	s->reader = h;
	thread_unlock(&s->lock);
	s->n_estimate = s->read->estimate(h);
	if (s->read->seek)
		s->read->seek(h, value_buf_view(&s->after));
	return 0;
}

/* Reads the next range. The result means the same as that of read.next. */
static int select_range(struct key_scan *s, const struct reader_sink *sink,
			struct err *e)
{
	struct reader_selection range = {.after = value_buf_view(&s->after),
					 .max_rows = s->range_rows,
					 .max_matches = CALL_ROWS};
	const int64_t begun_us = key_scan_now(s);
	const int rc = s->read->select(s->reader, &range, sink, e);
	const int64_t took_us = key_scan_now(s) - begun_us;
	const bool is_cut = s->n_call_rows >= CALL_ROWS;

	if (rc)
		return rc;
	value_buf_set(&s->page.last, range.last);
	if (range.last.len && !is_cut)
		s->page.n_scanned += range.max_rows - s->n_call_rows;
	if (took_us > RANGE_US || (is_cut && s->range_rows > CALL_ROWS))
		s->range_rows /= 2;
	else if (took_us < RANGE_US / 2 && s->n_call_rows < CALL_ROWS / 2)
		s->range_rows *= 2;
	if (s->range_rows < RANGE_ROWS_MIN)
		s->range_rows = RANGE_ROWS_MIN;
	if (s->range_rows > RANGE_ROWS_MAX)
		s->range_rows = RANGE_ROWS_MAX;
	return range.last.len > 0;
}

static int step_key_scan(void *ctx, int64_t *wait_us, struct err *e)
{
	struct key_scan *s = ctx;
	struct key_page *page = &s->page;
	const struct reader_sink sink = {s, take_key};
	int rc = s->reader ? 0 : open_reader(s, e);

	*wait_us = 0;
	if (rc)
		return rc;
	if (!s->page_us)
		s->page_us = key_scan_now(s);
	s->n_call_rows = 0;
	value_buf_set(&page->last, value_buf_view(&s->after));
	rc = s->read->select ? select_range(s, &sink, e)
			     : s->read->next(s->reader, CALL_ROWS, &sink, e);
	if (rc < 0)
		return rc;
	value_buf_set(&s->after, value_buf_view(&page->last));
	page->n_scanned += s->n_call_rows;
	page->n_estimate = s->n_estimate;
	page->is_last = rc == 0;
	if (page->is_last)
		return 0;
	return page->n_keys < PAGE_KEYS && page->keys.len < PAGE_BYTES &&
			       key_scan_now(s) - s->page_us < PAGE_US
		       ? BACKGROUND_RUNNING
		       : BACKGROUND_PAUSED;
}

/* -- on the capture's thread ----------------------------------------------- */
static void interrupt_key_scan(void *ctx)
{
	struct key_scan *s = ctx;

	thread_lock(&s->lock);
	if (s->reader && s->read->interrupt)
		s->read->interrupt(s->reader);
	thread_unlock(&s->lock);
}

/* The filter replaces the side's own, which the capture applies anyway when it
 * looks the rows up. Its expression names fields instead of columns. */
static int apply_filter(struct key_scan *s, struct bytes packed, struct err *e)
{
	const Synod__Definition__Table *t = s->table.table;
	Synod__Definition__Side *f =
		synod__definition__side__unpack(NULL, packed.len, packed.data);

	if (!f || f->n_columns > t->n_fields) {
		synod__definition__side__free_unpacked(f, NULL);
		return err_set(e, ERR_INVALID,
			       "the stored condition is invalid" ADVICE_BUG);
	}
	s->filter = f;
	s->side = *s->table.side;
	s->table.side = f;
	condition_open(&s->table, s->task->scripts);
	s->side.where = f->where;
	s->side.n_where = f->n_where;
	s->side.condition = f->condition;
	s->table.side = &s->side;
	for (size_t i = 0; i < f->n_where; i++)
		if (f->where[i]->field >= t->n_fields ||
		    t->fields[f->where[i]->field]->is_retired)
			return err_set(
				e, ERR_INVALID,
				"a column of the condition was dropped or changed its type; "
				"start a new snapshot");
	return 0;
}

int key_scan_start(const struct key_scan_spec *spec, struct key_scan **out,
		   struct err *e)
{
	struct key_scan *s = mem_zero(1, sizeof *s);
	const struct background_spec worker = {.ports = spec->ports,
					       .is_inline =
						       spec->task->is_inline,
					       .ctx = s,
					       .step = step_key_scan,
					       .interrupt = interrupt_key_scan};

	s->task = spec->task;
	s->ports = spec->ports;
	s->read = &translate_side(s->task->connector, spec->table->side)->read;
	s->table = *spec->table;
	s->table.wants_unknown = true;
	s->range_rows = CALL_ROWS;
	value_buf_set(&s->after, spec->after);
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	int rc = spec->filter.len ? apply_filter(s, spec->filter, e) : 0;

	if (rc == 0)
		rc = background_start(&worker, &s->worker, e);
	if (rc)
		key_scan_free(s);
	else
		*out = s;
	return rc;
}

int key_scan_poll(struct key_scan *s, struct key_page *page, struct err *e)
{
	const int rc = background_poll(s->worker, e);

	if (rc < 0 || rc == BACKGROUND_RUNNING)
		return rc < 0 ? rc : 0;
	key_page_free(page);
	*page = s->page;
	s->page = (struct key_page){0};
	s->page_us = 0;
	if (rc == BACKGROUND_PAUSED)
		background_resume(s->worker);
	return 1;
}

bool key_scan_cancel(struct key_scan *s)
{
	return !s || background_cancel(s->worker);
}

void key_scan_free(struct key_scan *s)
{
	if (!s)
		return;
	background_stop(s->worker);
	if (s->reader)
		s->read->close(s->reader);
	if (s->filter) {
		condition_close(&s->table);
		synod__definition__side__free_unpacked(s->filter, NULL);
	}
	key_page_free(&s->page);
	value_buf_free(&s->after);
	pthread_mutex_destroy(&s->lock);
	free(s);
}
