#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "node/task/capture/inner.h"
#include "proto/codec.h"
#include "proto/compression.h"
#include "proto/delta.h"
#include "proto/level.h"

/* Positions up to this size are stored whole: a delta would save little. */
enum { WHOLE_POSITION_BYTES = 64 };

/* -- stamps ---------------------------------------------------------------- */
/* A source whose clock runs ahead must not win every conflict of the day. */
static void clamp_stamps(struct change_writer *w, int64_t limit_us)
{
	struct change_writer out;
	struct change_reader r;
	struct origin_reader origins;
	struct change_txn txn;
	struct change c;

	change_writer_init(&out);
	change_reader_again(&r, &origins, w);
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind == TXN_ECHO) {
			change_echo(&out, txn.task_id, txn.applied_index);
			continue;
		}
		bool is_segment = txn.kind == TXN_SEGMENT;
		change_begin(&out, is_segment ? TXN_LOCAL : txn.kind,
			     txn.stamp_us > limit_us ? limit_us : txn.stamp_us);
		while (change_next(&r, &c) > 0) {
			if (c.stamp_us > limit_us)
				c.stamp_us = limit_us;
			change_add_again(&out, &c);
		}
		if (is_segment)
			change_segment(&out);
		else
			change_end(&out);
	}
	change_writer_replace(w, &out);
}

/* -- proposing ------------------------------------------------------------- */
/* Stores the two positions in the shorter of their forms; buf backs a delta. */
static void set_positions(const struct capture *c, struct bytes to,
			  struct value_buf *buf, Synod__Command__Batch *batch)
{
	const struct bytes from = value_buf_view(&c->proposed);

	if (c->spec->level >= LEVEL_DELTA && from.len &&
	    to.len > WHOLE_POSITION_BYTES)
		delta_make(from, to, buf);
	if (buf->len && buf->len < from.len + to.len) {
		batch->delta = codec_lend(value_buf_view(buf));
		return;
	}
	batch->from = codec_lend(from);
	batch->to = codec_lend(to);
}

/* Stores the changes in the shorter of their forms. Returns what backs the
 * compressed one, or NULL. */
static struct blob *set_changes(const struct capture *c,
				Synod__Command__Batch *batch)
{
	const struct bytes changes = value_buf_view(&c->writer.buf);
	struct blob *frame = c->spec->level >= LEVEL_COMPRESSION &&
					     changes.len <= LIMIT_ENTRY_BYTES
				     ? compression_pack(changes)
				     : NULL;

	if (frame)
		batch->compressed = codec_lend(blob_bytes(frame));
	else
		batch->changes = codec_lend(changes);
	return frame;
}

/* tail: NULL, unless it leaves a gap. Sets *bytes to the uncompressed size. */
static struct blob *seal_batch(struct capture *c, struct bytes to,
			       const struct bytes *tail, size_t *bytes)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	struct value_buf names = {0}, delta = {0};

	batch.task_id = c->spec->id;
	batch.epoch = c->spec->epoch;
	if (c->spec->level >= LEVEL_COMPLETE_LOG && c->writer.n_changes)
		batch.revision = catalog_revision(c->spec->catalog);
	set_positions(c, to, &delta, &batch);
	struct blob *frame = set_changes(c, &batch);

	if (tail && c->spec->level >= LEVEL_TAIL) {
		batch.is_behind_gap = true;
		batch.tail = codec_lend(*tail);
	}
	batch.time_us = c->ports->wall_us(c->ports->ctx);
	batch.is_clock_off = c->writer.n_changes && capture_clock_is_off(c);
	batch.is_unchecked =
		c->writer.is_unchecked && c->spec->level >= LEVEL_REVIEW;
	batch.altered_ids = c->altered.ids;
	batch.n_altered_ids = c->altered.n;
	c->altered.n = 0;
	reconcile_label_batch(c->reconcile, tail != NULL, &batch);
	/* Marks are only where every node can read them. */
	batch.kept = codec_lend(value_buf_view(&c->writer.omitted));
	if (c->spec->level >= LEVEL_OMITTED)
		batch.writers = codec_lend(value_buf_view(&c->writer.writers));
	if (!tail)
		batch.schema_changes = codec_lend(value_buf_view(&c->ddl));
	c->ddl.len = 0;
	batch.state_edits = codec_lend(value_buf_view(&c->writer.state_edits));
	batch.origins = codec_lend(value_buf_view(&c->writer.origins.buf));
	for (size_t i = 0; i < c->cargo.n; i++)
		value_buf_put(&names, c->cargo.items[i].digest,
			      FINGERPRINT_BYTES);
	batch.cargo = codec_lend(value_buf_view(&names));
	struct blob *sealed = command_seal_body(&batch.base);

	*bytes = sealed->len + (frame ? c->writer.buf.len - frame->len : 0);
	blob_unref(frame);
	value_buf_free(&names);
	value_buf_free(&delta);
	return sealed;
}

/* The batch stands in the window from now on; to is its position. */
static void launch_batch(struct capture *c, const struct value_buf *to,
			 const struct bytes *tail)
{
	const struct bytes changes = value_buf_view(&c->writer.buf);
	struct change span;

	CHECK(!c->unsent);
	struct flight *f = window_push(&c->window, capture_now(c));
	cargo_list_join(&c->cargo, &c->writer.cargo);
	c->unsent = seal_batch(c, value_buf_view(to), tail, &f->bytes);
	f->ticket = ++c->last_ticket;
	f->bytes += c->cargo.bytes;
	if (c->large_us || f->bytes > TASK_LARGE_BYTES)
		c->large_us = capture_now(c);
	f->n_changes = c->writer.n_changes;
	f->stamp_us = c->writer.n_changes ? c->writer.stamp_us : 0;
	f->deadline_us = INT64_MAX;
	f->has_lookups = reconcile_has_lookups(c->reconcile);
	f->span_table = change_is_span(changes, &span) ? span.table_id : 0;
	value_buf_set(&f->to, value_buf_view(to));
	c->window.bytes += f->bytes;
	c->window.n_changes += f->n_changes;
	value_buf_set(&c->proposed, value_buf_view(to));
	capture_batch_send(c);
}

/* The ledger's work goes by changes and not by bytes: whatever was proposed
 * behind a batch waits until each of them has its verdict. */
static void size_next_batch(struct capture *c)
{
	size_t len = c->writer.buf.len, n = c->writer.n_changes;

	if (n == 0)
		return;
	c->batch_bytes = len / n * LIMIT_BATCH_CHANGES;
	if (c->batch_bytes > LIMIT_BATCH_BYTES)
		c->batch_bytes = LIMIT_BATCH_BYTES;
	if (c->batch_bytes < CAPTURE_BATCH_MIN)
		c->batch_bytes = CAPTURE_BATCH_MIN;
}

void capture_batch_propose(struct capture *c)
{
	int64_t limit_us = c->ports->wall_us(c->ports->ctx) + CAPTURE_AHEAD_US;

	CHECK(!c->writer.is_open);
	capture_check_writer(c, c->writer.echo_task_id);
	size_next_batch(c);
	if (c->writer.latest_us > limit_us)
		clamp_stamps(&c->writer, limit_us);
	launch_batch(c, &c->position, NULL);
}

void capture_batch_reposition(void *capture, const struct value_buf *to,
			      const struct bytes *tail)
{
	launch_batch(capture, to, tail);
}

/* What the batch names goes in front of it. */
static int bring_batch_cargo(struct capture *c)
{
	int rc = 0;

	while (rc == 0 && c->n_brought < c->cargo.n) {
		rc = c->ports->bring(c->ports->ctx,
				     &c->cargo.items[c->n_brought]);
		c->n_brought += rc == 0;
	}
	return rc;
}

static void forget_unsent(struct capture *c)
{
	cargo_list_cut(&c->cargo, 0);
	c->n_brought = 0;
	blob_unref(c->unsent);
	c->unsent = NULL;
}

/* An earlier proposal of the same changes may be committed late. The window is
 * then settled, including the batch that was still to be sent. */
static bool has_unsent(struct capture *c)
{
	if (c->unsent && c->window.n == 0)
		forget_unsent(c);
	return c->unsent;
}

/* An entry that is too large is refused here, because a queue that cannot hold
 * it would only ever answer that it is busy. */
bool capture_batch_send(struct capture *c)
{
	if (!has_unsent(c))
		return true;
	struct flight *f = window_at(&c->window, c->window.n - 1);
	if (c->unsent->len > LIMIT_ENTRY_BYTES - COMMAND_ID_BYTES) {
		capture_fate(c, &(struct task_fate){.ticket = f->ticket,
						    .code = ERR_LIMIT});
		forget_unsent(c);
		return true;
	}
	c->full_store = capture_flow_find_full(c);
	if (!c->full_store &&
	    (capture_flow_may_overshoot(c) || !capture_losses_step(c)))
		return false;
	int rc = c->full_store ? ERR_FULL : bring_batch_cargo(c);
	if (rc == 0)
		rc = c->ports->propose(c->ports->ctx, c->unsent, f->ticket);
	if (rc == ERR_FULL)
		capture_full_note(c, rc);
	if (rc)
		return false;
	c->is_full = false; /* here; what the leader says comes as its fate */
	f->deadline_us = capture_now(c) + (int64_t)LIMIT_PROPOSAL_MS * 1000 +
			 task_cargo_us(c->cargo.bytes);
	capture_flow_sent(c);
	forget_unsent(c);
	return true;
}

void capture_batch_drop_unsent(struct capture *c)
{
	if (!has_unsent(c))
		return;
	forget_unsent(c);
	struct flight *last = window_at(&c->window, c->window.n - 1);
	c->window.bytes -= last->bytes;
	c->window.n_changes -= last->n_changes;
	c->window.n--;
}
