#include "heal_sides.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

void sides_init(struct sides *s)
{
	*s = (struct sides){0};
	assert_int_equal(pthread_mutex_init(&s->lock, NULL), 0);
	assert_int_equal(pthread_cond_init(&s->changed, NULL), 0);
	for (int i = 0; i < SIDES_ROWS; i++)
		s->rows[0][i] = s->rows[1][i] = 1000 + i;
	s->rows[0][7] = 1;
	s->rows[0][8] = 0;
	s->rows[1][9] = 0;
}

void sides_clear(struct sides *s)
{
	pthread_mutex_destroy(&s->lock);
	pthread_cond_destroy(&s->changed);
}

/* -- reading a side -------------------------------------------------------- */
struct reader_handle {
	struct sides *sides;
	size_t side, at;
};

static int reader_open(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct sides *s = t->secrets->ctx;
	int rc = 0;

	pthread_mutex_lock(&s->lock);
	if (table->side->connection_id == 2 && s->is_away)
		rc = err_set(e, ERR_NETWORK, "rome is not reached");
	else
		s->n_open_readers++;
	pthread_mutex_unlock(&s->lock);
	if (rc)
		return rc;
	*out = mem_zero(1, sizeof **out);
	**out = (struct reader_handle){.sides = s,
				       .side = table->side->connection_id - 1};
	return 0;
}

/* The lock is held. */
static void give(const struct reader_handle *h, size_t k,
		 const struct reader_sink *sink)
{
	struct value v[2] = {int_value((int64_t)k),
			     int_value(h->sides->rows[h->side][k])};
	struct value_buf key = {0};

	if (v[1].i64 == 0)
		return;
	change_key(&key, v, 1);
	sink->row(sink->ctx, &(struct reader_row){.key = {key.data, key.len},
						  .values = v,
						  .n_values = 2,
						  .is_in = true});
	value_buf_free(&key);
}

/* Until somebody interrupts, at most for as long as the test waits. */
static int hang(struct sides *s, struct err *e)
{
	struct timespec until;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += SIDES_WAIT_MS / 1000;
	s->is_hanging = true;
	pthread_cond_broadcast(&s->changed);
	while (!s->is_interrupted &&
	       pthread_cond_timedwait(&s->changed, &s->lock, &until) !=
		       ETIMEDOUT)
		continue;
	return err_set(e, s->is_interrupted ? ERR_CLOSED : ERR_TIMEOUT,
		       "it hung");
}

static int reader_next(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e)
{
	int rc = 0;

	pthread_mutex_lock(&h->sides->lock);
	if (h->side == 1 && h->sides->hangs)
		rc = hang(h->sides, e);
	for (size_t i = 0; rc == 0 && i < max && h->at < SIDES_ROWS; i++)
		give(h, h->at++, sink);
	pthread_mutex_unlock(&h->sides->lock);
	return rc ? rc : h->at < SIDES_ROWS;
}

static int reader_find(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e)
{
	pthread_mutex_lock(&h->sides->lock);
	for (size_t i = 0; i < n; i++) {
		struct value v;

		if (change_key_values(keys[i], &v, 1) == 1)
			give(h, (size_t)v.i64, sink);
	}
	pthread_mutex_unlock(&h->sides->lock);
	return 0;
}

static uint64_t reader_estimate(struct reader_handle *h)
{
	return SIDES_ROWS;
}

static void reader_interrupt(struct reader_handle *h)
{
	pthread_mutex_lock(&h->sides->lock);
	h->sides->is_interrupted = true;
	pthread_cond_broadcast(&h->sides->changed);
	pthread_mutex_unlock(&h->sides->lock);
}

static void reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	pthread_mutex_lock(&h->sides->lock);
	h->sides->n_open_readers--;
	pthread_mutex_unlock(&h->sides->lock);
	free(h);
}

/* -- the source ------------------------------------------------------------ */
struct capture_handle {
	struct sides *sides;
};

static void put_position(const struct sides *s, struct value_buf *out)
{
	value_buf_put(out, &s->at, 1);
	value_buf_put(out, &s->moves, 1);
}

static int source_open(const struct capture_setup *s,
		       struct capture_handle **out, struct err *e)
{
	*out = mem_zero(1, sizeof **out);
	(*out)->sides = s->target.secrets->ctx;
	return 0;
}

static int source_start(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	struct sides *s = h->sides;

	assert_int_equal(position.len, 2);
	s->n_asked = 0;
	s->is_last = false;
	if (position.data[0] == SIDES_BEFORE)
		return err_set(e, ERR_GAP, "what was before is lost");
	s->at = position.data[0];
	s->moves = position.data[1];
	return 0;
}

static int source_leave(struct capture_handle *h, struct bytes position,
			struct value_buf *out, bool *is_rewound, struct err *e)
{
	assert_int_equal(position.data[0], SIDES_BEFORE);
	h->sides->at = SIDES_HEALING;
	put_position(h->sides, out);
	*is_rewound = false;
	return 0;
}

static size_t source_healing(struct capture_handle *h,
			     struct capture_healing *out, size_t max)
{
	if (h->sides->at != SIDES_HEALING || max == 0)
		return 0;
	out[0] = (struct capture_healing){.table_id = 1};
	return 1;
}

static int source_probe(struct capture_handle *h,
			const struct capture_probe *probe, struct err *e)
{
	struct sides *s = h->sides;

	assert_int_equal(probe->table_id, 1);
	assert_int_equal(s->at, SIDES_HEALING);
	if (s->n_busy) {
		s->n_busy--;
		return err_set(e, ERR_BUSY, "poll first");
	}
	for (size_t i = 0; i < probe->n; i++) {
		struct value v;

		assert_true(s->n_asked < SIDES_ROWS);
		assert_int_equal(change_key_values(probe->keys[i], &v, 1), 1);
		s->asked[s->n_asked++] = v.i64;
	}
	s->is_last |= probe->is_last;
	return 0;
}

static void add_row(struct sides *s, struct change_writer *w, enum change_op op,
		    int64_t k)
{
	struct value v[2] = {int_value(k), int_value(s->rows[0][k])};
	struct value_buf key = {0};
	struct change_row row = {.op = op, .table_id = 1};

	if (op == CHANGE_READ && v[1].i64 == 0)
		row.op = CHANGE_ABSENT;
	if (row.op != CHANGE_ABSENT) {
		row.values = v;
		row.n_values = 2;
	}
	change_key(&key, v, 1);
	row.key = value_buf_view(&key);
	change_add(w, &row);
	value_buf_free(&key);
}

static int source_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		       struct change_writer *w, struct value_buf *position,
		       struct err *e)
{
	struct sides *s = h->sides;

	if (!s->stream && !s->n_asked && !s->is_last)
		return 0;
	pthread_mutex_lock(&s->lock);
	if (s->stream) {
		change_begin(w, TXN_LOCAL, 1);
		s->rows[0][0]++;
		add_row(s, w, CHANGE_PUT, 0);
		change_end(w);
		s->stream--;
	}
	change_begin(w, TXN_HEAL, 1);
	for (size_t i = 0; i < s->n_asked; i++)
		add_row(s, w, CHANGE_READ, s->asked[i]);
	change_end(w);
	pthread_mutex_unlock(&s->lock);
	if (s->is_last)
		s->at = SIDES_WHOLE;
	s->n_asked = 0;
	s->is_last = false;
	s->moves++;
	put_position(s, position);
	return 0;
}

static int source_confirm(struct capture_handle *h, struct bytes position,
			  struct err *e)
{
	return 0;
}

static void source_figures(struct capture_handle *h,
			   struct capture_figures *out)
{
	*out = (struct capture_figures){0};
}

static void source_close(struct capture_handle *h)
{
	free(h);
}

const struct connector sides_connector = {
	.type = "fake",
	.capture.open = source_open,
	.capture.start = source_start,
	.capture.leave_gap = source_leave,
	.capture.healing = source_healing,
	.capture.probe = source_probe,
	.capture.poll = source_poll,
	.capture.confirm = source_confirm,
	.capture.figures = source_figures,
	.capture.close = source_close,
	.read.open = reader_open,
	.read.next = reader_next,
	.read.find = reader_find,
	.read.estimate = reader_estimate,
	.read.interrupt = reader_interrupt,
	.read.close = reader_close,
};
