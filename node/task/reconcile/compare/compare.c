#include "node/task/reconcile/compare/compare.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/common/value/unmapped_id.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/compare/compare_inner.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/spool.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	SETTLE_ROUNDS = 2,
	/* A report's candidates hold its cursor back for at most this long. */
	BATCH_AGE_US = 30 * 1000 * 1000,
	CURSOR_FORMAT = 1
};

/* -- the cursor ------------------------------------------------------------ */
static uint64_t mix_number(uint64_t digest, uint64_t number)
{
	uint8_t bytes[8];

	put_u64(bytes, number);
	return digest64_seed(bytes, sizeof bytes, digest);
}

/* A cursor is valid for the same fields of the same tables. */
static uint64_t fingerprint_sides(const struct compare *c)
{
	uint64_t digest = CURSOR_FORMAT;

	for (size_t i = 0; i < c->spec.n_sides; i++) {
		const struct connector_table *t = c->spec.sides[i].table;

		digest = mix_number(digest, t->table->id);
		digest = mix_number(digest, t->side->connection_id);
		digest = digest64_seed(t->side->table, strlen(t->side->table),
				       digest);
		for (size_t k = 0; k < t->table->n_fields; k++)
			digest = mix_number(
				digest,
				(uint64_t)t->table->fields[k]->type * 2 +
					!!t->table->fields[k]->is_key);
	}
	return digest;
}

static void write_cursor(const struct compare *c, struct value_buf *out)
{
	if (!c->has_ranges || c->spec.keys.len)
		return;
	value_buf_varint(out, fingerprint_sides(c));
	value_buf_varint(out, c->is_searched);
	value_buf_varint(out, c->figures.n_read);
	value_buf_varint(out, c->figures.n_differing);
	value_buf_varint(out, c->figures.n_moving);
	for (size_t i = 0; i < c->spec.n_sides; i++) {
		value_buf_varint(out, c->readers[i].n_rows);
		value_buf_bytes(out, value_buf_view(&c->readers[i].position));
	}
	if (c->key_check.side && !c->key_check.violation[0]) {
		value_buf_varint(out, c->key_check.side);
		value_buf_bytes(out, value_buf_view(&c->key_check.position));
		if (c->key_check.other.len)
			value_buf_bytes(out,
					value_buf_view(&c->key_check.other));
	}
}

static void read_cursor(struct compare *c, struct bytes cursor)
{
	struct value_reader in = value_reader(cursor);

	if (value_read_varint(&in) != fingerprint_sides(c))
		return;
	c->is_searched = value_read_varint(&in);
	c->figures.n_read = value_read_varint(&in);
	c->figures.n_differing = value_read_varint(&in);
	c->figures.n_moving = value_read_varint(&in);
	for (size_t i = 0; i < c->spec.n_sides; i++) {
		c->readers[i].n_rows = value_read_varint(&in);
		value_buf_set(&c->readers[i].position, value_read_bytes(&in));
	}
	if (!in.is_bad && in.at != in.end) {
		c->key_check.side = (size_t)value_read_varint(&in);
		value_buf_set(&c->key_check.position, value_read_bytes(&in));
	}
	if (!in.is_bad && in.at != in.end)
		value_buf_set(&c->key_check.other, value_read_bytes(&in));
	if (!in.is_bad && in.at == in.end)
		return;
	c->key_check.side = c->key_check.position.len = 0;
	c->key_check.other.len = 0;
	c->is_searched = false;
	c->figures = (struct compare_figures){0};
	for (size_t i = 0; i < c->spec.n_sides; i++)
		c->readers[i].n_rows = c->readers[i].position.len = 0;
}

static bool is_batch_taken(const struct compare *c)
{
	return c->next == c->batch.n && !c->gives_missing;
}

void compare_cursor(const struct compare *c, struct value_buf *out)
{
	if (is_batch_taken(c))
		write_cursor(c, out);
	else
		value_buf_put(out, c->batch_cursor.data, c->batch_cursor.len);
}

/* -- life cycle ------------------------------------------------------------ */
struct compare *compare_new(const struct compare_spec *spec)
{
	struct compare *c = mem_zero(1, sizeof *c);

	CHECK(spec->n_sides >= 2);
	c->spec = *spec;
	c->spec.cursor = (struct bytes){0};
	c->keys = value_reader(spec->keys);
	arena_init(&c->key_check.arena, 4096);
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	c->readers = mem_zero(spec->n_sides, sizeof *c->readers);
	c->rows.n_sides = c->batch.n_sides = spec->n_sides;
	c->is_keyless = keyless_is(spec->sides[0].table->table);
	c->has_ranges = !c->is_keyless;
	for (size_t i = 0; i < spec->n_sides; i++)
		c->has_ranges &= compare_read_ops(c, i)->seek != NULL;
	if (c->has_ranges && spec->cursor.len)
		read_cursor(c, spec->cursor);
	c->phase = spec->still_us || spec->is_settled ? COMPARE_SEARCH
						      : COMPARE_SETTLE;
	c->is_searched |= spec->skips_rows;
	compare_range_init(c);
	if (c->phase == COMPARE_SETTLE)
		compare_take_watermark(c);
	return c;
}

void compare_free(struct compare *c)
{
	if (!c)
		return;
	compare_close_sides(c);
	for (size_t i = 0; i < c->spec.n_sides; i++) {
		value_buf_free(&c->readers[i].position);
		free(c->readers[i].window);
	}
	spool_close(c->scan.spool);
	value_buf_free(&c->scan.records);
	value_buf_free(&c->key_check.position);
	value_buf_free(&c->key_check.other);
	arena_free(&c->key_check.arena);
	value_buf_free(&c->row_buf);
	value_buf_free(&c->batch_cursor);
	compare_set_clear(&c->rows);
	compare_set_clear(&c->batch);
	free(c->readers);
	free(c->verdicts);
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
	return c->readers[side].n_rows;
}

/* -- handing differences out ----------------------------------------------- */
/* One way, a row that the source's filter excludes is as good as absent. */
static bool is_on_first_side(const struct compare *c,
			     const struct compare_cell *first)
{
	return first->is_there &&
	       (first->is_in || c->spec.sides[0].table->is_two_way) &&
	       !(c->spec.is_of_copy &&
		 compare_is_stray(first, &c->spec.sides[1]));
}

static struct compare_difference describe_candidate(const struct compare *c,
						    size_t candidate)
{
	const struct compare_cell *cells =
		compare_set_cells(&c->batch, candidate);
	const bool first_has = is_on_first_side(c, cells);
	connection_set uncleared = 0;
	struct compare_difference d = {
		.key = compare_set_key(&c->batch, candidate),
		.digest = compare_digest_cells(cells, c->spec.n_sides)};

	for (size_t i = 0; i < c->spec.n_sides; i++) {
		const connection_set bit = catalog_bit(
			c->spec.sides[i].table->side->connection_id);
		const bool has = i ? cells[i].is_there : first_has;

		if (has)
			d.present |= bit;
		if (has != first_has ||
		    (has && cells[i].digest != cells[0].digest))
			d.differing |= bit;
		if (cells[i].is_uncleared)
			uncleared |= bit;
	}
	/* A kept row is not an extra one: its repair is an update. */
	if (uncleared && !first_has &&
	    compare_may_stay(cells, c->spec.sides[0].table)) {
		d.present |= catalog_bit(
			c->spec.sides[0].table->side->connection_id);
		d.differing = uncleared;
	}
	return d;
}

static size_t take_some(struct compare *c, size_t bytes_max)
{
	const enum native_kind kind = c->spec.sides[0].connector->kind;
	size_t n = 0, bytes = 0;

	for (; c->next < c->batch.n && (n == 0 || bytes < bytes_max);
	     c->next++) {
		const struct bytes key = compare_set_key(&c->batch, c->next);
		const bool is_missing = !is_on_first_side(
			c, compare_set_cells(&c->batch, c->next));

		if (c->verdicts[c->next] != COMPARE_CONFIRMED ||
		    (c->spec.is_parted && is_missing != c->gives_missing) ||
		    (!c->is_keyless && !raw_value_may_be_key(key, kind) &&
		     !unmapped_id_of(key).len))
			continue;
		c->differences[n] = describe_candidate(c, c->next);
		c->given[n++] = key;
		bytes += key.len;
	}
	return n;
}

size_t compare_take(struct compare *c, const struct bytes **keys,
		    size_t bytes_max)
{
	if (c->phase != COMPARE_GIVE)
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

const struct compare_difference *compare_differences(const struct compare *c)
{
	return c->differences;
}

bool compare_were_missing(const struct compare *c)
{
	return c->gives_missing;
}

/* -- phases ---------------------------------------------------------------- */
/* A row whose insert is in flight, and whose delete was lost, is absent from
 * all sides until it arrives. So everything in flight must arrive first,
 * however long that takes, and then what entered the log meanwhile. */
static void step_settle(struct compare *c, int64_t *wait_us)
{
	if (!c->spec.has_arrived(c->spec.ctx, c->watermark))
		*wait_us = COMPARE_POLL_US;
	else if (++c->round < SETTLE_ROUNDS)
		compare_take_watermark(c);
	else
		c->phase = COMPARE_SEARCH;
}

/* Returns as compare_range_step does. */
static int search_keys(struct compare *c, struct err *e)
{
	struct value_reader in = c->keys;

	compare_set_reset(&c->rows);
	while (in.at != in.end && c->rows.n < COMPARE_ROWS)
		compare_set_add(&c->rows, value_read_bytes(&in));
	CHECK(!in.is_bad);
	const int rc = compare_look_up(c, NULL, c->rows.n, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < c->rows.n; i++)
		compare_consider(c, i);
	c->figures.n_read += c->rows.n * c->spec.n_sides;
	c->keys = in;
	return in.at != in.end;
}

static bool stops_to_rest(const struct compare *c)
{
	return c->spec.debt_us_max && c->has_ranges && !c->spec.keys.len;
}

static bool has_search_ended(const struct compare *c)
{
	return c->is_searched || c->figures.is_stopped;
}

static enum compare_phase phase_after_search(const struct compare *c)
{
	return c->spec.keys_of && c->is_searched ? COMPARE_KEYS : COMPARE_DONE;
}

static int step_search(struct compare *c, struct err *e)
{
	if (c->batch.n == 0) {
		c->batch_cursor.len = 0;
		write_cursor(c, &c->batch_cursor);
		c->batch_us = compare_now_us(c);
	}
	if (!c->is_searched) {
		const uint64_t n_read = c->figures.n_read;
		const int rc = c->spec.keys.len ? search_keys(c, e)
			       : c->has_ranges  ? compare_range_step(c, e)
						: compare_scan_step(c, e);

		if (rc < 0)
			return rc;
		c->is_searched = rc == 0;
		/* It stops only if it has got further than the last time. */
		c->figures.is_stopped =
			rc && stops_to_rest(c) && c->figures.n_read > n_read &&
			read_budget_debt_us(
				c->spec.share.budget, c->spec.share.kind,
				compare_now_us(c)) >= c->spec.debt_us_max;
	}
	const bool is_old = c->spec.still_us && c->has_ranges &&
			    compare_now_us(c) - c->batch_us >= BATCH_AGE_US;

	if (c->batch.n &&
	    (has_search_ended(c) || is_old || compare_batch_is_full(c))) {
		compare_confirm_begin(c);
		c->phase = COMPARE_CONFIRM;
	} else if (has_search_ended(c)) {
		compare_close_sides(c);
		c->phase = phase_after_search(c);
	}
	return 0;
}

static int step_confirm(struct compare *c, int64_t *wait_us, struct err *e)
{
	/* No candidate is handed out before the whole batch is confirmed. */
	CHECK(c->batch.n > 0);
	CHECK(c->next == 0);
	const size_t n = c->batch.n;
	const int rc = compare_confirm_step(c, wait_us, e);

	if (rc)
		return rc;
	/* The caller may keep the batch for a long time. */
	compare_close_sides(c);
	c->given = mem_grow(c->given, n * sizeof *c->given);
	c->differences = mem_grow(c->differences, n * sizeof *c->differences);
	c->gives_missing = c->spec.is_parted;
	c->phase = COMPARE_GIVE;
	return 0;
}

static void step_give(struct compare *c)
{
	CHECK(c->phase == COMPARE_GIVE);
	CHECK(c->next <= c->batch.n);
	if (!is_batch_taken(c))
		return;
	compare_set_reset(&c->batch);
	c->next = 0;
	c->phase = has_search_ended(c) ? phase_after_search(c) : COMPARE_SEARCH;
}

static int step_keys(struct compare *c, int64_t *wait_us, struct err *e)
{
	const int rc = compare_keys_step(c, wait_us, e);

	if (rc == 0) {
		compare_close_sides(c);
		c->phase = COMPARE_DONE;
	}
	return rc;
}

/* The scan of a table without a key has a transaction or a statement open
 * between two steps, which a pause would prolong. Its pauses are made up for
 * when the side is closed. */
static bool may_pause(const struct compare *c)
{
	if (c->phase == COMPARE_KEYS)
		return true;
	return (c->phase == COMPARE_SEARCH || c->phase == COMPARE_CONFIRM) &&
	       !stops_to_rest(c) &&
	       !(c->is_keyless && c->readers[c->figures.side].handle);
}

int compare_step(struct compare *c, int64_t *wait_us, struct err *e)
{
	const int64_t start_us = compare_now_us(c);
	int rc = 0;

	*wait_us = may_pause(c) ? read_budget_wait_us(&c->spec.share, start_us)
				: 0;
	if (*wait_us)
		return 1;
	if (c->phase == COMPARE_DONE)
		return 0;
	if (c->phase == COMPARE_SETTLE)
		step_settle(c, wait_us);
	else if (c->phase == COMPARE_SEARCH)
		rc = step_search(c, e);
	else if (c->phase == COMPARE_CONFIRM)
		rc = step_confirm(c, wait_us, e);
	else if (c->phase == COMPARE_KEYS)
		rc = step_keys(c, wait_us, e);
	else
		step_give(c);
	const int64_t now_us = compare_now_us(c);

	/* A query that fails has cost the database time, too. */
	read_budget_charge(&c->spec.share, start_us, now_us);
	c->figures.read_us += now_us - start_us;
	if (rc < 0) {
		compare_close_sides(c);
		return rc;
	}
	return 1;
}
