/* Logical decoding messages. They are logged beside the rows of a batch, so its
 * position covers both. */
#include <string.h>

#include "connectors/postgres/capture.h"
#include "proto/codec.h"
#include "proto/ddl.pb-c.h"
#include "proto/limits.h"

enum {
	/* Of one batch. The other half of an entry is for its rows. */
	MESSAGE_BYTES_MAX = LIMIT_ENTRY_BYTES / 2,
	OVERSIZE_PREFIX_BYTES = 1024,
};

/* A restarted stream repeats what follows the slot's confirmed position. */
static bool is_before_position(const struct capture_handle *h, uint64_t lsn)
{
	if (h->is_anchor_due)
		return true;
	if (!h->txn.is_open)
		return lsn <= h->at.lsn || h->at.cut_lsn;
	return h->txn.is_repeated || lsn <= h->at.cut_message ||
	       h->txn.n_rows < h->txn.n_skip;
}

static void describe_message(struct capture_handle *h,
			     const struct pgoutput_message *m,
			     Synod__Ddl__Message *out)
{
	synod__ddl__message__init(out);
	out->prefix = codec_lend(bytes_of_text(m->name));
	out->content = codec_lend(m->content);
	out->database = PQdb(h->stream.session.conn);
	out->lsn = m->end_lsn;
	out->commit_before = h->at.anchor.lsn;
	out->time_us = h->txn.is_open ? h->txn.stamp_us : connector_wall_us();
	if (h->txn.is_open) {
		out->xid = h->txn.own_xid;
		out->rows_before = h->txn.n_rows;
	}
	if (out->prefix.len + out->content.len <= MESSAGE_BYTES_MAX)
		return;
	/* Only the targets that want it have to stop. */
	out->oversize = out->prefix.len + out->content.len;
	out->content.len = 0;
	if (out->prefix.len > OVERSIZE_PREFIX_BYTES)
		out->prefix.len = OVERSIZE_PREFIX_BYTES;
}

bool pg_capture_add_message(struct capture_handle *h,
			    const struct pgoutput_message *m)
{
	Synod__Ddl__Changes list = SYNOD__DDL__CHANGES__INIT;
	Synod__Ddl__Message message, *only = &message;

	h->txn.has_message = true;
	if (is_before_position(h, m->end_lsn) ||
	    (m->content.len == 0 && strcmp(m->name, "synod") == 0))
		return true;
	describe_message(h, m, &message);
	list.messages = &only;
	list.n_messages = 1;
	const size_t len = synod__ddl__changes__get_packed_size(&list);
	const size_t used = h->messages.batch_bytes + h->messages.pending.len;

	if (used && used + len > MESSAGE_BYTES_MAX)
		return false;
	uint8_t *packed = arena_alloc(&h->arena, len);

	synod__ddl__changes__pack(&list, packed);
	value_buf_put(&h->messages.pending, packed, len);
	h->messages.last_lsn = m->end_lsn;
	if (!h->txn.is_open) {
		h->at.lsn = m->end_lsn;
		pg_capture_flush_messages(h);
	}
	return true;
}

void pg_capture_flush_messages(struct capture_handle *h)
{
	const struct capture_callbacks *callbacks = &h->setup.callbacks;
	struct value_buf *pending = &h->messages.pending;

	if (pending->len == 0)
		return;
	callbacks->schema_change(callbacks->ctx, 0, value_buf_view(pending));
	h->messages.batch_bytes += pending->len;
	pending->len = 0;
	if (h->txn.is_open)
		h->at.cut_message = h->messages.last_lsn;
	h->given_lsn = 0;
}
