#include "node/task/reconcile/compare.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "cluster/core/catalog.h"
#include "cluster/core/ledger/heal/inventory.h"
#include "connectors/odd.h"
#include "node/task/reconcile/compare_keyless.h"
#include "node/task/reconcile/compare_part.h"
#include "node/task/reconcile/inventory.h"
#include "node/task/spool.h"
#include "proto/keyless.h"

enum {
	/* Rows of a bucket, about: what a join has in memory at once. */
	BUCKET_ROWS = 32768,
	BUCKETS_MAX = 1024,
	/* For what is on its way. Beyond: looked at as it is. */
	ARRIVE_US = 5 * 1000 * 1000,
	LOOK_US = 50 * 1000,
	FIND_KEYS = 500,
	SETTLE_ROUNDS = 2,
};
/* Keys that are looked at again together. */
#define BATCH_BYTES ((size_t)2 << 20)

enum phase { SETTLE, SCAN, JOIN, AGAIN, GIVE, DONE };

/* A record of the spool: side, attempt, is_in, digest of the key, digest of the
 * values, compare_cell.foreign, key. */
enum { RECORD_HEAD = 1 + 4 + 1 + COMPARE_KEY_BYTES + 8 };

/* One that was joined. */
struct entry {
	const uint8_t *record;
	size_t len;
};

/* A row that differed. */
struct candidate {
	size_t key_at, key_len; /* in keys */
	bool is_real;
};

struct compare {
	struct compare_spec spec;
	pthread_mutex_t lock;        /* of open: interrupt is any thread's */
	struct reader_handle **open; /* one a side */
	enum phase phase;
	struct spool *spool;
	size_t n_buckets, side, bucket;
	uint32_t attempt;
	struct compare_figures figures;
	uint64_t side_read; /* rows of the scan that is under way */
	uint64_t *rows;     /* of each side: those that take part */
	struct value_buf bucket_buf, row_buf;

	/* The batch that is looked at. cells: n_sides for each candidate. */
	struct value_buf keys;
	struct candidate *list;
	struct compare_cell *cells, *found;
	size_t n, cap, next;
	bool gives_missing; /* first; then the others */
	unsigned round;
	uint64_t watermark;
	int64_t watermark_us;
	struct bytes *given;
	struct compare_difference *differences;
	int error; /* of a sink */
	struct err err;
};

static void set_watermark(struct compare *c)
{
	c->watermark = c->spec.watermark(c->spec.ctx);
	c->watermark_us = c->spec.now_us(c->spec.ctx);
}

struct compare *compare_new(const struct compare_spec *spec)
{
	struct compare *c = mem_zero(1, sizeof *c);

	CHECK(spec->n_sides >= 2 && spec->n_sides <= UINT8_MAX);
	c->spec = *spec;
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	c->open = mem_zero(spec->n_sides, sizeof(struct reader_handle *));
	c->rows = mem_zero(spec->n_sides, sizeof *c->rows);
	c->phase = spec->still_us || spec->is_settled ? SCAN : SETTLE;
	set_watermark(c);
	return c;
}

/* -- sides ----------------------------------------------------------------- */
static void close_side(struct compare *c, size_t i)
{
	struct reader_handle *h = c->open[i];

	pthread_mutex_lock(&c->lock);
	c->open[i] = NULL;
	pthread_mutex_unlock(&c->lock);
	if (h)
		c->spec.sides[i].connector->read.close(h);
}

static int open_side(struct compare *c, size_t i, struct err *e)
{
	const struct compare_side *s = &c->spec.sides[i];
	struct reader_handle *h = NULL;

	c->figures.side = i;
	if (c->open[i])
		return 0;
	int rc = s->connector->read.open(&s->target, s->table, &h, e);
	if (rc)
		return rc;
	pthread_mutex_lock(&c->lock);
	c->open[i] = h;
	pthread_mutex_unlock(&c->lock);
	return 0;
}

void compare_interrupt(struct compare *c)
{
	pthread_mutex_lock(&c->lock);
	for (size_t i = 0; i < c->spec.n_sides; i++)
		if (c->open[i])
			c->spec.sides[i].connector->read.interrupt(c->open[i]);
	pthread_mutex_unlock(&c->lock);
}

void compare_free(struct compare *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->spec.n_sides; i++)
		close_side(c, i);
	spool_close(c->spool);
	value_buf_free(&c->bucket_buf);
	value_buf_free(&c->row_buf);
	value_buf_free(&c->keys);
	free(c->open);
	free(c->rows);
	free(c->list);
	free(c->cells);
	free(c->found);
	free(c->given);
	free(c->differences);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

void compare_figures_of(const struct compare *c, struct compare_figures *out)
{
	*out = c->figures;
}

uint64_t compare_rows(const struct compare *c, size_t side)
{
	return c->rows[side];
}

/* -- before it ------------------------------------------------------------- */
/* A row that was told, and whose delete was not, is missing on all sides while
 * it is on its way, and on one of them from then on. So all of that has to be
 * there first, however long it takes; then what came into the log meanwhile:
 * what a pause had held back, what the source had not told yet. */
static int step_settle(struct compare *c, int64_t *wait_us)
{
	if (!c->spec.has_arrived(c->spec.ctx, c->watermark)) {
		*wait_us = LOOK_US;
		return 1;
	}
	if (++c->round < SETTLE_ROUNDS)
		set_watermark(c);
	else
		c->phase = SCAN;
	return 1;
}

/* -- scan ------------------------------------------------------------------ */
static size_t bucket_of(const struct compare *c, const uint8_t *key_digest)
{
	return (size_t)(get_u64(key_digest) % c->n_buckets);
}

static uint64_t digest_of_row(struct compare *c, size_t side,
			      const struct reader_row *row)
{
	struct reader_row alike = *row;

	if (c->spec.alike)
		c->spec.alike(c->spec.ctx, side, &alike);
	if (c->spec.refers && !c->spec.lacks_values)
		return compare_digest_refs(&alike, c->spec.refers, &c->row_buf);
	return compare_digest(c->spec.sides[side].table->table, &alike,
			      &c->row_buf);
}

static bool is_keyless(const struct compare *c)
{
	return keyless_is(c->spec.sides[0].table->table);
}

static void spool_row(void *ctx, const struct reader_row *row)
{
	struct compare *c = ctx;
	uint8_t head[RECORD_HEAD], buf[COMPARE_KEYLESS_BYTES];
	struct value_buf *record = &c->bucket_buf;
	const uint64_t digest = digest_of_row(c, c->side, row);
	const struct bytes key =
		is_keyless(c) ? compare_keyless_key(digest, buf) : row->key;

	c->figures.n_read++;
	c->side_read++;
	c->rows[c->side] += row->is_in;
	if (is_keyless(c) && !row->is_in)
		return;
	head[0] = (uint8_t)c->side;
	put_u32(head + 1, c->attempt);
	head[5] = row->is_in;
	compare_key_digest(key, head + 6);
	put_u64(head + 6 + COMPARE_KEY_BYTES, digest);
	record->len = 0;
	value_buf_put(record, head, sizeof head);
	connection_set_write(record,
			     compare_foreign(&c->spec.sides[c->side], row));
	value_buf_put(record, key.data, key.len);
	if (!c->error)
		c->error = spool_put(c->spool, bucket_of(c, head + 6),
				     value_buf_view(record), &c->err);
}

/* The number of buckets follows from the first side. */
static int open_spool(struct compare *c, struct err *e)
{
	const struct compare_side *s = &c->spec.sides[0];
	uint64_t rows = s->connector->read.estimate(c->open[0]);

	c->n_buckets = (size_t)(rows / BUCKET_ROWS) + 1;
	if (c->n_buckets > BUCKETS_MAX)
		c->n_buckets = BUCKETS_MAX;
	return spool_open(&c->spool, c->spec.folder, c->n_buckets, e);
}

/* What this side gave before it failed does not count: it begins anew. */
static int scan_failed(struct compare *c, int rc)
{
	close_side(c, c->side);
	c->attempt++;
	c->figures.n_read -= c->side_read;
	c->side_read = c->rows[c->side] = 0;
	return rc;
}

static int begin_side(struct compare *c, struct err *e)
{
	const struct compare_side *s = &c->spec.sides[c->side];

	int rc = open_side(c, c->side, e);
	if (rc == 0 && !c->spool)
		rc = open_spool(c, e);
	if (rc == 0 && c->side_read == 0 && c->attempt == 0)
		c->figures.n_estimate +=
			s->connector->read.estimate(c->open[c->side]);
	return rc;
}

static int step_scan(struct compare *c, struct err *e)
{
	const struct reader_sink sink = {.ctx = c, .row = spool_row};
	const struct compare_side *s = &c->spec.sides[c->side];

	int rc = begin_side(c, e);
	if (rc)
		return scan_failed(c, rc);
	c->error = 0;
	rc = s->connector->read.next(c->open[c->side], COMPARE_ROWS, &sink, e);
	if (rc >= 0 && c->error)
		rc = err_set(e, c->error, "%s", c->err.text);
	if (rc < 0)
		return scan_failed(c, rc);
	if (rc > 0)
		return 1;
	close_side(c, c->side);
	c->side_read = 0;
	c->attempt = 0;
	if (++c->side == c->spec.n_sides)
		c->phase = JOIN;
	return 1;
}

/* -- join ------------------------------------------------------------------ */
static const uint8_t *key_digest_of(const struct entry *e)
{
	return e->record + 6;
}

static struct bytes key_of_record(const struct entry *e,
				  connection_set *foreign)
{
	struct value_reader in = value_reader(
		(struct bytes){e->record + RECORD_HEAD, e->len - RECORD_HEAD});

	*foreign = connection_set_read(&in);
	return (struct bytes){in.at, (size_t)(in.end - in.at)};
}

static int by_key_digest(const void *a, const void *b)
{
	return memcmp(key_digest_of(a), key_digest_of(b), COMPARE_KEY_BYTES);
}

static struct compare_cell *cells_of(const struct compare *c, size_t i)
{
	return &c->cells[i * c->spec.n_sides];
}

static struct bytes candidate_key(const struct compare *c,
				  const struct candidate *k)
{
	return (struct bytes){c->keys.data + k->key_at, k->key_len};
}

static bool is_anywhere_lacking(const struct compare_cell *cells, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!cells[i].is_there)
			return true;
	return false;
}

static bool cells_differ(const struct compare *c, struct bytes key,
			 const struct compare_cell *cells)
{
	const struct compare_spec *p = &c->spec;

	if (p->leaves_lacking && is_anywhere_lacking(cells, p->n_sides))
		return !cells[0].is_there &&
		       compare_differs(cells, p->n_sides, p->sides[0].table);
	if (p->contested && inventory_count(p->contested) &&
	    cells[0].is_there && cells[0].is_in &&
	    inventory_has(p->contested, ledger_inventory_number(key)))
		return true;
	if (p->spares_others &&
	    (!cells[0].is_there ||
	     (!cells[0].is_in && p->sides[0].table->is_two_way)))
		return false;
	if (p->inventory &&
	    !inventory_blames_first(p->inventory, cells, p->n_sides))
		return false;
	return p->refers
		       ? compare_is_lost(cells, p->n_sides, p->lacks_values)
		       : compare_differs(cells, p->n_sides, p->sides[0].table);
}

static void grow_candidates(struct compare *c)
{
	size_t n_sides = c->spec.n_sides;

	if (c->n < c->cap)
		return;
	c->cap = c->cap ? 2 * c->cap : 256;
	c->list = mem_grow(c->list, c->cap * sizeof *c->list);
	c->cells = mem_grow(c->cells, c->cap * n_sides * sizeof *c->cells);
	c->found = mem_grow(c->found, c->cap * n_sides * sizeof *c->found);
	c->given = mem_grow(c->given, c->cap * sizeof *c->given);
	c->differences =
		mem_grow(c->differences, c->cap * sizeof *c->differences);
}

/* Of one key: the last attempt of a side counts, which began at 0 anew for each
 * of them. */
static void take_group(struct compare *c, const struct entry *list, size_t n)
{
	size_t n_sides = c->spec.n_sides;
	uint32_t *attempts = mem_zero(n_sides, sizeof *attempts);
	struct bytes key = {0};

	grow_candidates(c);
	struct compare_cell *cells = cells_of(c, c->n);
	memset(cells, 0, n_sides * sizeof *cells);
	for (size_t i = 0; i < n; i++) {
		const uint8_t *r = list[i].record;
		uint32_t attempt = get_u32(r + 1);

		if (cells[r[0]].is_there && attempt < attempts[r[0]])
			continue;
		const uint64_t n_before =
			attempt == attempts[r[0]] ? cells[r[0]].digest : 0;

		attempts[r[0]] = attempt;
		cells[r[0]] = (struct compare_cell){
			.digest = is_keyless(c)
					  ? n_before + 1
					  : get_u64(r + 6 + COMPARE_KEY_BYTES),
			.is_there = true,
			.is_in = r[5],
		};
		key = key_of_record(&list[i], &cells[r[0]].foreign);
	}
	free(attempts);
	compare_parts(cells, c->spec.sides, n_sides);
	if (!cells_differ(c, key, cells))
		return;
	c->list[c->n++] =
		(struct candidate){.key_at = c->keys.len, .key_len = key.len};
	value_buf_put(&c->keys, key.data, key.len);
}

static struct entry *read_bucket(struct compare *c, size_t *n)
{
	struct value_reader in = value_reader(value_buf_view(&c->bucket_buf));
	struct entry *list = NULL;
	size_t cap = 0;

	*n = 0;
	while (in.at != in.end) {
		struct bytes record = value_read_bytes(&in);

		CHECK(!in.is_bad && record.len >= RECORD_HEAD);
		list = mem_room(list, *n, &cap, sizeof *list);
		list[(*n)++] = (struct entry){record.data, record.len};
	}
	return list;
}

static int join_bucket(struct compare *c, struct err *e)
{
	size_t n, end;

	c->bucket_buf.len = 0;
	int rc = spool_read(c->spool, c->bucket, &c->bucket_buf, e);
	if (rc)
		return rc;
	struct entry *list = read_bucket(c, &n);
	if (n > 1)
		qsort(list, n, sizeof *list, by_key_digest);
	for (size_t i = 0; i < n; i = end) {
		for (end = i + 1;
		     end < n && !by_key_digest(&list[i], &list[end]);)
			end++;
		take_group(c, &list[i], end - i);
	}
	free(list);
	c->bucket++;
	return 0;
}

static int step_join(struct compare *c, struct err *e)
{
	int rc = 0;

	while (rc == 0 && c->bucket < c->n_buckets && c->keys.len < BATCH_BYTES)
		rc = join_bucket(c, e);
	if (rc)
		return rc;
	if (c->n == 0) {
		c->phase = c->bucket < c->n_buckets ? JOIN : DONE;
		return c->phase == DONE ? 0 : 1;
	}
	c->figures.n_differing += c->n;
	c->round = 0;
	set_watermark(c);
	c->phase = AGAIN;
	return 1;
}

/* -- again ----------------------------------------------------------------- */
/* Candidates stand in the order of their buckets; a key is found by looking at
 * all of those that were asked for. */
struct asking {
	struct compare *c;
	size_t side, from, n;
};

static void take_found(void *ctx, const struct reader_row *row)
{
	struct asking *a = ctx;
	struct compare *c = a->c;

	for (size_t i = a->from; i < a->from + a->n; i++) {
		if (bytes_compare(candidate_key(c, &c->list[i]), row->key) != 0)
			continue;
		c->found[i * c->spec.n_sides + a->side] = (struct compare_cell){
			.foreign =
				compare_foreign(&c->spec.sides[a->side], row),
			.digest = digest_of_row(c, a->side, row),
			.is_there = true,
			.is_in = row->is_in,
		};
		return;
	}
}

/* False: the side cannot have such a row. */
static bool give_key(struct compare *c, size_t side, const struct candidate *k,
		     size_t at)
{
	c->given[at] = candidate_key(c, k);
	return is_keyless(c) ||
	       odd_may_be_key(c->given[at],
			      c->spec.sides[side].connector->kind);
}

static int find_candidates(struct compare *c, size_t side, size_t from,
			   size_t n, struct err *e)
{
	const struct compare_side *s = &c->spec.sides[side];
	struct asking asking = {.c = c, .side = side, .from = from, .n = n};
	const struct reader_sink sink = {.ctx = &asking, .row = take_found};
	size_t n_given = 0;

	for (size_t i = 0; i < n; i++)
		n_given += give_key(c, side, &c->list[from + i], n_given);
	return n_given ? s->connector->read.find(c->open[side], c->given,
						 n_given, &sink, e)
		       : 0;
}

static uint64_t digest_of_asked(void *ctx, const struct reader_row *row)
{
	const struct asking *a = ctx;

	return digest_of_row(a->c, a->side, row);
}

static void count_found(void *ctx, size_t place, const struct reader_row *row)
{
	const struct asking *a = ctx;
	struct compare_cell *cell =
		&a->c->found[place * a->c->spec.n_sides + a->side];

	cell->digest++;
	cell->is_there = cell->is_in = true;
}

static int count_candidates(struct compare *c, size_t side, struct err *e)
{
	struct asking asking = {.c = c, .side = side};
	const struct compare_search search = {c->given, c->n, &asking,
					      digest_of_asked, count_found};

	for (size_t i = 0; i < c->n; i++)
		c->given[i] = candidate_key(c, &c->list[i]);
	return compare_keyless_find(c->spec.sides[side].connector,
				    c->open[side], &search, e);
}

static int find_all(struct compare *c, size_t side, struct err *e)
{
	int rc = open_side(c, side, e);

	if (rc == 0 && is_keyless(c))
		rc = count_candidates(c, side, e);
	for (size_t i = 0; i < c->n && rc == 0 && !is_keyless(c);
	     i += FIND_KEYS)
		rc = find_candidates(
			c, side, i, c->n - i < FIND_KEYS ? c->n - i : FIND_KEYS,
			e);
	/* A reader reads a table once; to find anew is to open anew. */
	close_side(c, side);
	return rc;
}

static unsigned rounds_of(const struct compare *c)
{
	return c->spec.still_us ? COMPARE_STILL_ROUNDS : COMPARE_ROUNDS;
}

/* What is equal by now goes; what is the same pair as before is real, for
 * people only if nothing was on its way that would have changed it. */
static void sift_candidates(struct compare *c, bool has_arrived)
{
	size_t n_sides = c->spec.n_sides, n = 0;
	bool is_last = c->round + 1 >= rounds_of(c);
	bool is_still = !c->spec.still_us || has_arrived;

	for (size_t i = 0; i < c->n; i++) {
		struct compare_cell *now = &c->found[i * n_sides];
		struct compare_cell *was = cells_of(c, i);
		struct candidate k = c->list[i];

		compare_parts(now, c->spec.sides, n_sides);
		bool is_given = k.is_real && !c->spec.still_us;
		if (!is_given && !cells_differ(c, candidate_key(c, &k), now)) {
			c->figures.n_differing--;
			continue;
		}
		k.is_real |= is_still && compare_same_cells(was, now, n_sides);
		if (is_last && !k.is_real && c->spec.still_us) {
			c->figures.n_differing--;
			c->figures.n_moving++;
			continue;
		}
		k.is_real |= is_last;
		memmove(cells_of(c, n), now, n_sides * sizeof *now);
		c->list[n++] = k;
	}
	c->n = n;
}

static bool are_all_real(const struct compare *c)
{
	for (size_t i = 0; i < c->n; i++)
		if (!c->list[i].is_real)
			return false;
	return true;
}

static int step_again(struct compare *c, int64_t *wait_us, struct err *e)
{
	int64_t waited_us = c->spec.now_us(c->spec.ctx) - c->watermark_us;
	bool has_arrived = c->spec.has_arrived(c->spec.ctx, c->watermark);
	int rc = 0;

	if (waited_us < (has_arrived ? c->spec.still_us : ARRIVE_US)) {
		*wait_us = LOOK_US;
		return 1;
	}
	memset(c->found, 0, c->n * c->spec.n_sides * sizeof *c->found);
	for (size_t i = 0; i < c->spec.n_sides && rc == 0; i++)
		rc = find_all(c, i, e);
	if (rc)
		return rc;
	sift_candidates(c, has_arrived);
	c->round++;
	if (are_all_real(c)) {
		c->next = 0;
		c->gives_missing = c->spec.is_parted;
		c->phase = GIVE;
	} else {
		set_watermark(c);
	}
	return 1;
}

/* -- giving ---------------------------------------------------------------- */
/* Of one way a row that takes no part is as good as none. */
static bool is_missing(const struct compare *c, size_t i)
{
	const struct compare_cell *first = cells_of(c, i);

	return !first->is_there ||
	       (!first->is_in && !c->spec.sides[0].table->is_two_way) ||
	       (c->spec.is_of_copy &&
		compare_is_stray(first, &c->spec.sides[1]));
}

static struct compare_difference describe(const struct compare *c, size_t i)
{
	const struct compare_cell *cells = cells_of(c, i);
	struct compare_difference d = {.key = candidate_key(c, &c->list[i])};

	for (size_t k = 0; k < c->spec.n_sides; k++) {
		const connection_set bit = catalog_bit(
			c->spec.sides[k].table->side->connection_id);
		uint8_t version[9] = {cells[k].is_there};

		put_u64(version + 1, cells[k].digest);
		d.digest = digest64_seed(version, sizeof version, d.digest);
		if (cells[k].is_there)
			d.present |= bit;
		if (cells[k].is_there != cells[0].is_there ||
		    cells[k].digest != cells[0].digest)
			d.differing |= bit;
	}
	return d;
}

const struct compare_difference *compare_differences(const struct compare *c)
{
	return c->differences;
}

/* A scan through the spool can only be resumed at its start. */
void compare_cursor(const struct compare *c, struct value_buf *out)
{
}

static size_t take_some(struct compare *c, size_t bytes_max)
{
	size_t n = 0, bytes = 0;

	for (; c->next < c->n && (n == 0 || bytes < bytes_max); c->next++) {
		const struct candidate *k = &c->list[c->next];

		if (c->spec.is_parted &&
		    is_missing(c, c->next) != c->gives_missing)
			continue;
		c->differences[n] = describe(c, c->next);
		n += give_key(c, 0, k, n);
		bytes += k->key_len;
	}
	return n;
}

size_t compare_take(struct compare *c, const struct bytes **keys,
		    size_t bytes_max)
{
	if (c->phase != GIVE)
		return 0;
	size_t n = take_some(c, bytes_max);
	if (n == 0 && c->gives_missing) {
		c->gives_missing = false;
		c->next = 0;
		n = take_some(c, bytes_max);
	}
	*keys = c->given;
	return n;
}

bool compare_were_missing(const struct compare *c)
{
	return c->gives_missing;
}

static int step_paced(struct compare *c, int64_t *wait_us, struct err *e)
{
	const int64_t start_us = c->spec.now_us(c->spec.ctx);
	const int64_t share = c->spec.share_percent;
	const int rc = step_scan(c, e);

	if (share > 0 && share < 100)
		*wait_us = (c->spec.now_us(c->spec.ctx) - start_us) *
			   (100 - share) / share;
	return rc;
}

int compare_step(struct compare *c, int64_t *wait_us, struct err *e)
{
	*wait_us = 0;
	switch (c->phase) {
	case SETTLE:
		return step_settle(c, wait_us);
	case SCAN:
		return step_paced(c, wait_us, e);
	case JOIN:
		return step_join(c, e);
	case AGAIN:
		return step_again(c, wait_us, e);
	case GIVE:
		if (c->next < c->n || c->gives_missing)
			return 1; /* nobody has taken them */
		c->n = c->keys.len = 0;
		c->phase = c->bucket < c->n_buckets ? JOIN : DONE;
		return c->phase == DONE ? 0 : 1;
	default:
		return 0;
	}
}
