/* Reports the outdated rows of a copy (cluster/core/ledger/resync/gap/stale.h).
 * The ledger can meet one in three ways: the resynchronization reads it, a
 * delivery overwrites it, or an application changes it. */
#include "base/endian.h"
#include "cluster/core/ledger/row/image.h"
#include "node/task/reconcile/gap/swap_inner.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"

/* This leaves room for the headers of the transactions that one report adds. */
enum { STALE_HEAD_BYTES = 64 };

/* Sets *out to what is outdated of a row of the copy. False: nothing is. */
static bool find_outdated(struct swap *s, const struct change *row,
			  struct change_row *out)
{
	struct value *values = swap_values(s, row);
	bool is_outdated = false;

	*out = (struct change_row){.op = CHANGE_ABSENT,
				   .table_id = row->table_id,
				   .key = row->key,
				   .values = values,
				   .n_values = row->n_values};
	if (row->n_values == 0)
		return swap_is_replaced(s, row->key, SWAP_NO_ROW, NULL);
	out->op = row->op == CHANGE_PATCH ? CHANGE_PATCH : CHANGE_READ;
	if (swap_is_replaced(s, row->key, SWAP_ANY_ROW, NULL))
		return true;
	out->op = CHANGE_PATCH;
	for (uint32_t i = 0; i < row->n_values; i++)
		if (swap_is_replaced(s, row->key, i, &values[i]))
			is_outdated = true;
		else
			values[i] = (struct value){.state = VALUE_UNCHANGED};
	return is_outdated;
}

static bool has_values_of(struct swap *s, const struct change *version,
			  const struct change_row *row)
{
	const struct value *values = swap_values(s, version);

	for (uint32_t i = 0; i < row->n_values; i++)
		if (value_is_told(&values[i]) &&
		    value_is_told(&row->values[i]) &&
		    !value_equal(&values[i], &row->values[i]))
			return false;
	return (version->n_values == 0) == (row->n_values == 0);
}

/* Large values are kept only while their row is in flight. */
static bool can_resend(struct swap *s, const struct change *version)
{
	const struct value *values = swap_values(s, version);

	for (uint32_t i = 0; i < version->n_values; i++)
		if (values[i].state == VALUE_SET &&
		    values[i].type == VALUE_CARGO)
			return false;
	return image_is_whole(version->whole);
}

/* False: the row is outdated, and its latest version could not be added. */
static bool add_stale(struct swap *s, const struct change *row,
		      struct change_writer *out)
{
	struct change_row outdated;
	struct change latest;

	if (!swap_latest(s, row->key, &latest))
		return true;
	map_put(s->met, row->key, (struct bytes){0});
	if (!find_outdated(s, row, &outdated))
		return true;
	const bool is_current = has_values_of(s, &latest, &outdated);
	const bool is_resent = !is_current && can_resend(s, &latest);
	const size_t len = latest.whole.len + row->whole.len + STALE_HEAD_BYTES;

	if (s->is_cut || len > s->room)
		return is_current;
	s->room -= len;
	change_turn(out, TXN_STALE, latest.stamp_us);
	if (is_resent)
		change_add_again(out, &latest);
	change_add(out, &outdated);
	change_end(out);
	return is_current || is_resent;
}

/* From the first time on, the ledger knows the side's row better. */
static void add_stale_once(struct swap *s, const struct change *row,
			   struct change_writer *out)
{
	struct bytes unused;

	if (!map_get(s->met, row->key, &unused) && !add_stale(s, row, out))
		s->has_untracked = s->has_undone = true;
}

static void check_reports(struct swap *s, const struct change_txn *echo,
			  struct change_writer *out)
{
	struct bytes name = {0}, image;

	while (echo->task_id == s->apply_id &&
	       map_seek(s->reports, name, name.len > 0, &name, &image) &&
	       get_u64_be(name.data) <= echo->applied_index) {
		const struct change row = image_decode(image);

		arena_clear(&s->arena);
		add_stale_once(s, &row, out);
	}
}

/* A source's transaction stays whole, so its rows are reported before it. */
static void check_changes(struct swap *s, struct change_reader r,
			  struct change_writer *out)
{
	struct change c;

	r.origins = NULL;
	while (change_next(&r, &c) > 0) {
		struct change row = {.table_id = c.table_id, .key = c.key};

		if (c.table_id != s->table->table->id)
			continue;
		arena_clear(&s->arena);
		if (c.has_before)
			row = image_decode(image_before(&c, &s->arena));
		if (c.has_before || c.is_insert)
			add_stale_once(s, &row, out);
		else if (swap_latest(s, c.key, &row))
			map_put(s->met, c.key, (struct bytes){0});
	}
}

static void copy_txn(struct swap *s, struct change_reader *r,
		     const struct change_txn *txn, struct change_writer *out)
{
	const enum txn_kind kind =
		txn->kind == TXN_SEGMENT ? TXN_LOCAL : txn->kind;
	struct change c;

	if (kind == TXN_LOCAL)
		check_changes(s, *r, out);
	while (change_next(r, &c) > 0) {
		const bool is_row = c.table_id == s->table->table->id &&
				    c.op != CHANGE_UNREAD;

		arena_clear(&s->arena);
		if (is_row && kind == TXN_OVERWRITTEN)
			add_stale_once(s, &c, out);
		const bool must_yield =
			is_row && kind == TXN_HEAL && !add_stale(s, &c, out);

		change_turn(out, must_yield ? TXN_RESTORE : kind,
			    txn->stamp_us);
		change_add_again(out, &c);
	}
	s->is_cut = txn->kind == TXN_SEGMENT;
	if (s->is_cut)
		change_segment(out);
	else
		change_end(out);
}

static void mark_table(struct swap *s, struct change_writer *w)
{
	struct origin_reader origins;
	struct change_writer out;
	struct change_reader r;
	struct change_txn txn;

	swap_read_log(s);
	s->room = w->buf.len < LIMIT_LOST_BYTES ? LIMIT_LOST_BYTES - w->buf.len
						: 0;
	change_writer_init(&out);
	change_reader_again(&r, &origins, w);
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind != TXN_ECHO) {
			copy_txn(s, &r, &txn, &out);
			continue;
		}
		check_reports(s, &txn, &out);
		swap_take_echo(s, &txn, value_buf_view(&w->writers));
		change_echo(&out, txn.task_id, txn.applied_index);
	}
	change_writer_replace(w, &out);
}

void swap_mark_stale(struct swap *s, struct change_writer *w)
{
	for (; s; s = s->next)
		mark_table(s, w);
}
