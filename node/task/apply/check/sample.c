#include "node/task/apply/check/sample.h"

#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/task/apply/check/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/keyless.h"
#include "proto/limits.h"

enum {
	RECENT_ROWS = 2 * SAMPLE_RING_ROWS,
	/* An anchor is chosen among this many of the table's first rows. */
	ANCHOR_CANDIDATES = 16,
};

static struct sample_row *recent_row(struct replica_sample *s, size_t i)
{
	return i < SAMPLE_RING_ROWS ? &s->written.rows[i]
				    : &s->deleted.rows[i - SAMPLE_RING_ROWS];
}

static bool holds_key(const struct value_buf *buf, struct bytes key)
{
	return key.len && bytes_compare(value_buf_view(buf), key) == 0;
}

void sample_free(struct replica_sample *s)
{
	for (size_t i = 0; i < RECENT_ROWS; i++)
		value_buf_free(&recent_row(s, i)->key);
	for (size_t i = 0; i < ANCHOR__N; i++)
		value_buf_free(&s->anchors[i]);
}

void sample_forget_recent(struct replica_sample *s)
{
	for (size_t i = 0; i < RECENT_ROWS; i++)
		recent_row(s, i)->is_read = false;
	s->n_least = 0;
	s->is_written = s->wants_count = true;
}

void sample_forget(struct replica_sample *s)
{
	sample_forget_recent(s);
	for (size_t i = 0; i < ANCHOR__N; i++)
		s->anchors[i].len = 0;
}

/* -- what is written ------------------------------------------------------- */
/* Marks the key's row for reading back. Returns false if the ring lacks it. */
static bool mark_unread(struct sample_ring *ring, struct bytes key)
{
	for (size_t i = 0; i < SAMPLE_RING_ROWS; i++)
		if (holds_key(&ring->rows[i].key, key)) {
			ring->rows[i].is_read = false;
			return true;
		}
	return false;
}

/* A full ring advances only once between two checks. Otherwise the rows that
 * are written after a restore would evict those that can reveal it. */
static void add_to_ring(struct sample_ring *ring, struct bytes key)
{
	const size_t next = (ring->newest + 1) % SAMPLE_RING_ROWS;

	if (mark_unread(ring, key))
		return;
	if (ring->rows[ring->newest].key.len &&
	    (!ring->has_advanced || ring->rows[next].key.len == 0))
		ring->newest = next;
	ring->has_advanced = true;
	ring->rows[ring->newest].is_read = false;
	value_buf_set(&ring->rows[ring->newest].key, key);
}

void sample_send(struct replica_sample *s, const struct change *c)
{
	const bool is_delete = c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT;
	const struct bytes removed = is_delete ? c->key : c->old_key;
	const struct bytes written = is_delete ? c->heir : c->key;

	s->is_written = s->has_unread = s->wants_count = true;
	if (c->op == CHANGE_TRUNCATE) {
		sample_forget(s);
		s->n_counted = s->n_sent = 0;
		return;
	}
	if (is_delete || c->op == CHANGE_MOVE) {
		for (size_t i = 0; i < ANCHOR__N; i++)
			if (holds_key(&s->anchors[i], removed))
				s->anchors[i].len = 0;
		(void)mark_unread(&s->written, removed);
		add_to_ring(&s->deleted, removed);
		s->n_least -= s->n_least > 0;
	}
	if (written.len) {
		s->n_sent++;
		(void)mark_unread(&s->deleted, written);
		add_to_ring(&s->written, written);
	}
	if (c->op == CHANGE_PUT || c->op == CHANGE_READ)
		value_buf_set(&s->anchors[ANCHOR_UNCOMMITTED], written);
}

void sample_end(struct replica_sample *s, bool is_committed)
{
	const struct bytes key =
		value_buf_view(&s->anchors[ANCHOR_UNCOMMITTED]);

	if (is_committed && key.len) {
		value_buf_set(&s->anchors[ANCHOR_NEWEST], key);
		if (s->anchors[ANCHOR_OLD].len == 0)
			value_buf_set(&s->anchors[ANCHOR_OLD], key);
	}
	s->anchors[ANCHOR_UNCOMMITTED].len = 0;
}

bool sample_has_anchor(const struct replica_sample *s)
{
	return s->anchors[ANCHOR_OLD].len || s->anchors[ANCHOR_NEWEST].len;
}

bool sample_is_overwritten_by(struct replica_sample *s, const struct change *c)
{
	if (c->op != CHANGE_READ && c->op != CHANGE_ABSENT)
		return false;
	for (size_t i = 0; i < RECENT_ROWS; i++)
		if (recent_row(s, i)->is_read &&
		    holds_key(&recent_row(s, i)->key, c->key))
			return true;
	return false;
}

/* -- what the table has ---------------------------------------------------- */
static int read_row_digest(struct apply *a, size_t place,
			   const struct value_buf *key, uint64_t *digest)
{
	const struct connector_table *table = &a->tables.list[place];
	const struct apply_row row = {.table = table,
				      .change = {.op = CHANGE_ABSENT,
						 .table_id = table->table->id,
						 .key = value_buf_view(key)}};
	struct err e = {0};

	*digest = 0;
	const struct apply_row *wide = target_widen_rows(a, &row, 1);

	return a->translate ? translate_find(a->translate, wide, digest, &e)
			    : a->spec->connector->apply.monitor.find(
				      a->handle, wide, digest, &e);
}

static int read_recent_rows(struct replica_sample *s, struct apply *a,
			    size_t place, bool reads_all)
{
	size_t n_changed = 0;

	s->has_unread = false;
	if (keyless_is(a->tables.list[place].table))
		return SAMPLE_INTACT;
	for (size_t i = 0; i < RECENT_ROWS; i++) {
		struct sample_row *r = recent_row(s, i);
		uint64_t digest = 0;

		if (r->key.len == 0 || (r->is_read && !reads_all))
			continue;
		const int rc = read_row_digest(a, place, &r->key, &digest);
		/* No row has a key that its column cannot hold. */
		if (rc && rc != ERR_DATA)
			return rc;
		if (!r->is_read)
			r->digest = digest;
		r->is_read = true;
		if (r->digest == 0 && digest != 0)
			return SAMPLE_REVIVED;
		/* A row that is in both rings counts once. */
		n_changed += r->digest != digest && i < SAMPLE_RING_ROWS;
	}
	if (n_changed == 0)
		return SAMPLE_INTACT;
	return n_changed > 1 ? SAMPLE_REPLACED : SAMPLE_EDITED;
}

int sample_read_back(struct replica_sample *s, struct apply *a, size_t place)
{
	return read_recent_rows(s, a, place, false);
}

static int find_anchors(const struct replica_sample *s, struct apply *a,
			size_t place)
{
	for (size_t i = ANCHOR_OLD; i <= ANCHOR_NEWEST; i++) {
		uint64_t digest = 0;

		if (s->anchors[i].len == 0)
			continue;
		const int rc =
			read_row_digest(a, place, &s->anchors[i], &digest);
		if (rc || digest == 0)
			return rc ? rc : SAMPLE_REPLACED;
	}
	return SAMPLE_INTACT;
}

static bool is_less_than_half(const struct replica_sample *s, uint64_t n)
{
	const uint64_t n_expected = s->n_counted ? s->n_counted : s->n_sent;

	return n < LIMIT_COUNT_ROWS && 2 * n < n_expected;
}

/* Counting delays our writes, so it is done less often while there are any. */
static int check_row_count(struct replica_sample *s, struct apply *a,
			   size_t place)
{
	const int64_t row_us =
		s->is_written ? LIMIT_COUNT_BUSY_US : LIMIT_COUNT_REST_US;
	const int64_t now_us = apply_now(a);
	struct err e = {0};
	uint64_t n = 0;

	if (!s->wants_count || s->n_counted >= LIMIT_COUNT_ROWS ||
	    now_us < s->counted_us + (int64_t)s->n_counted * row_us)
		return SAMPLE_INTACT;
	const int rc = a->spec->connector->apply.monitor.count(a->handle, place,
							       &n, &e);
	if (rc)
		return rc;
	const bool has_lost = n < s->n_least;
	s->is_emptied =
		is_less_than_half(s, n) && find_anchors(s, a, place) > 0;
	s->n_least = s->n_counted = n;
	s->n_sent = 0;
	s->counted_us = now_us;
	s->wants_count = false;
	return has_lost ? SAMPLE_EDITED : SAMPLE_INTACT;
}

bool sample_is_mostly_lost(const struct replica_sample *s, struct apply *a,
			   size_t place)
{
	struct err e = {0};
	uint64_t n = 0;

	return a->spec->connector->apply.monitor.count(a->handle, place, &n,
						       &e) == 0 &&
	       is_less_than_half(s, n);
}

int sample_check(struct replica_sample *s, struct apply *a, size_t place,
		 uint64_t touch)
{
	const bool is_touched = s->is_written || s->touch != touch;
	int rc = is_touched ? read_recent_rows(s, a, place, true) : 0;

	s->wants_count |= is_touched;
	s->is_emptied = rc > SAMPLE_INTACT && find_anchors(s, a, place) > 0 &&
			sample_is_mostly_lost(s, a, place);
	if (rc == SAMPLE_INTACT)
		rc = check_row_count(s, a, place);
	if (rc != SAMPLE_INTACT)
		return rc;
	s->touch = touch;
	s->is_written = false;
	s->written.has_advanced = s->deleted.has_advanced = false;
	return SAMPLE_INTACT;
}

static void take_anchor(void *ctx, const struct reader_row *row)
{
	struct value_buf *anchor = ctx;

	if (row->is_in && anchor->len == 0)
		value_buf_set(anchor, row->key);
}

/*
 * Chooses an existing row as an anchor. A key that cannot be looked up is
 * rejected, because it would cause a false alarm later.
 */
static int choose_anchor(struct value_buf *anchor, struct apply *a,
			 size_t place, struct reader_handle **reader)
{
	const struct connector_read *read = &a->spec->connector->read;
	const struct connector_table *table = &a->tables.list[place];
	const struct reader_sink sink = {anchor, take_anchor};
	struct reader_selection first = {.max_rows = ANCHOR_CANDIDATES,
					 .max_matches = ANCHOR_CANDIDATES};
	struct err e = {0};
	uint64_t digest = 0;
	int rc = *reader ? read->turn(*reader, table, &e)
			 : read->open(&a->spec->target, table, reader, &e);
	/* Only the key is needed, and `select` omits the other values. */
	if (rc == 0)
		rc = read->select && !keyless_is(table->table)
			     ? read->select(*reader, &first, &sink, &e)
			     : read->next(*reader, ANCHOR_CANDIDATES, &sink,
					  &e);
	if (rc < 0 || !read->turn) {
		read->close(*reader);
		*reader = NULL;
	}
	if (anchor->len &&
	    (read_row_digest(a, place, anchor, &digest) || digest == 0))
		anchor->len = 0;
	return rc < 0 ? rc : 0;
}

int sample_check_anchors(struct replica_sample *s, struct apply *a,
			 size_t place, struct reader_handle **reader)
{
	const int rc = find_anchors(s, a, place);

	if (rc)
		return rc;
	return s->anchors[ANCHOR_OLD].len
		       ? SAMPLE_INTACT
		       : choose_anchor(&s->anchors[ANCHOR_OLD], a, place,
				       reader);
}
