/* The queue of key look-ups. Keys wait here until a poll has read all earlier
 * change records, and then go to the load driver. They leave the queue only
 * when that poll succeeds, because a failed poll can be repeated without a
 * restart of the capture. */
#include "base/advice.h"
#include "connectors/sqlite/capture.h"
#include "proto/keyless.h"

/* An entry of h->lookups is either a key or the end of a resync. */
struct queued_key {
	uint32_t table_id;
	bool is_last, is_lost, is_newest;
	struct bytes key;
};

static void push_queued_key(struct capture_handle *h,
			    const struct queued_key *q)
{
	value_buf_varint(&h->lookups, q->table_id);
	value_buf_varint(&h->lookups, q->is_last);
	value_buf_varint(&h->lookups, q->is_lost);
	value_buf_varint(&h->lookups, q->is_newest);
	value_buf_bytes(&h->lookups, q->key);
}

/* Decodes the entry at *offset, and advances that to the next one. */
static struct queued_key read_queued_key(const struct capture_handle *h,
					 size_t *offset)
{
	struct value_reader r = value_reader((struct bytes){
		h->lookups.data + *offset, h->lookups.len - *offset});
	struct queued_key q = {.table_id = (uint32_t)value_read_varint(&r)};

	q.is_last = value_read_varint(&r);
	q.is_lost = value_read_varint(&r);
	q.is_newest = value_read_varint(&r);
	q.key = value_read_bytes(&r);
	*offset = (size_t)(r.at - h->lookups.data);
	return q;
}

bool sqlite_lookup_is_due(const struct capture_handle *h)
{
	return h->lookup_at < h->lookups.len;
}

void sqlite_lookup_clear(struct capture_handle *h)
{
	h->lookups.len = h->lookup_at = h->lookup_next = 0;
}

/* Rows without a key cannot be looked up, so the table is loaded again. */
static void look_up_keyless(struct position_table *at,
			    const struct capture_probe *probe)
{
	if (probe->n)
		sqlite_keyless_reload(at);
	else if (probe->is_last)
		at->resync = POSITION_IN_SYNC;
}

int sqlite_lookup_add(struct capture_handle *h,
		      const struct capture_probe *probe, struct err *e)
{
	const uint32_t id = probe->table_id;
	struct position_table *at = position_find(&h->at.tables, id);
	const struct captured *t = sqlite_capture_table(h, id);
	bool is_rewound;

	if (!h->is_started)
		return err_set(e, ERR_INVALID,
			       "capture has not started" ADVICE_BUG);
	if (t && keyless_is(t->ct.table) && position_has_loaded(at)) {
		look_up_keyless(at, probe);
		return 0;
	}
	const int rc = key_lookup_check(&h->at.tables, &h->setup, probe,
					&is_rewound, e);

	if (rc)
		return rc;
	if (!sqlite_lookup_is_due(h))
		sqlite_lookup_clear(h);
	/* An empty request asks whether all earlier ones are answered. */
	if (h->lookups.len - h->lookup_at >=
	    (probe->n || probe->is_last ? LIMIT_PROBE_BYTES : 1))
		return key_lookup_busy(e);
	for (size_t i = 0; i < probe->n; i++)
		push_queued_key(
			h, &(struct queued_key){.table_id = id,
						.is_lost = probe->are_lost,
						.is_newest = probe->are_newest,
						.key = probe->keys[i]});
	if (probe->is_last)
		push_queued_key(h, &(struct queued_key){.table_id = id,
							.is_last = true});
	return 0;
}

/* Makes one look-up of the next entries that can share a transaction. */
static struct key_lookup peek_lookup(const struct capture_handle *h)
{
	size_t offset = h->lookup_next, cap = 0;
	const struct queued_key first = read_queued_key(h, &offset);
	const struct position_table *at =
		position_find(&h->next.tables, first.table_id);
	struct key_lookup k = {
		.table = &h->setup.tables[align_place(&h->setup, at->id)],
		.is_last = first.is_last,
		.is_rewound =
			first.is_lost ||
			(at->resync == POSITION_RESTORING && !first.is_newest)};

	for (offset = h->lookup_next; offset < h->lookups.len;) {
		const struct queued_key q = read_queued_key(h, &offset);

		if (q.is_last || q.table_id != first.table_id ||
		    q.is_lost != first.is_lost ||
		    q.is_newest != first.is_newest)
			break;
		k.keys = mem_room(k.keys, k.n, &cap, sizeof *k.keys);
		k.keys[k.n++] = q.key;
	}
	return k;
}

int sqlite_lookup_read(struct capture_handle *h, size_t bytes_max,
		       struct change_writer *w, struct err *e)
{
	struct loader *l = &h->loader;

	while (h->lookup_next < h->lookups.len &&
	       change_writer_bytes(w) < bytes_max) {
		const struct load_room room = {
			.w = w,
			.bytes_max = bytes_max - change_writer_bytes(w)};

		l->lookup = peek_lookup(h);
		const int rc = loader_lookup_step(l, &room, e);

		for (size_t i = 0; i < l->lookup.n_done + l->lookup.is_last;
		     i++)
			(void)read_queued_key(h, &h->lookup_next);
		if (rc < 0 || !loader_lookup_is_answered(l)) {
			key_lookup_clear(&l->lookup);
			return rc < 0 ? rc : 0;
		}
		loader_lookup_end(l);
	}
	return 0;
}
