#include "proto/change_origin.h"

#include <string.h>

#include "base/check.h"

/* The numbers of a place, in the order of their flags. */
enum {
	NUMBER_AT,
	NUMBER_TXN,
	NUMBER_COMMIT,
	NUMBER_ROW,
	NUMBER_SERVER,
	NUMBER_THREAD,
	NUMBER_LOAD,
	NUMBER_ORDER,
	NUMBER_TIME,
	NUMBER__N
};
enum {
	RECORD_ALONE = 1,
	RECORD_SKIPS = 2,
	RECORD_OLD = 4,
	RECORD_NUMBER = 8,
	RECORD_GTID = RECORD_NUMBER << NUMBER__N,
	RECORD_FILE = RECORD_GTID << 1,
	RECORD_SYNC = RECORD_FILE << 1,
	RECORD_ALL = (RECORD_SYNC << 1) - 1
};

static void list_numbers(const struct origin_place *p, uint64_t out[NUMBER__N])
{
	out[NUMBER_AT] = p->at;
	out[NUMBER_TXN] = p->txn_id;
	out[NUMBER_COMMIT] = p->commit_before;
	out[NUMBER_ROW] = p->row;
	out[NUMBER_SERVER] = p->server_id;
	out[NUMBER_THREAD] = p->thread_id;
	out[NUMBER_LOAD] = p->load;
	out[NUMBER_ORDER] = p->order;
	out[NUMBER_TIME] = p->time_s;
}

static void take_numbers(const uint64_t list[NUMBER__N], struct origin_place *p)
{
	p->at = list[NUMBER_AT];
	p->txn_id = list[NUMBER_TXN];
	p->commit_before = list[NUMBER_COMMIT];
	p->row = (uint32_t)list[NUMBER_ROW];
	p->server_id = (uint32_t)list[NUMBER_SERVER];
	p->thread_id = (uint32_t)list[NUMBER_THREAD];
	p->load = (unsigned)list[NUMBER_LOAD];
	p->order = list[NUMBER_ORDER];
	p->time_s = (uint32_t)list[NUMBER_TIME];
}

/* Rows that were read have none. */
static uint64_t likely_order(uint64_t flags, uint64_t last)
{
	if (flags & (RECORD_NUMBER << NUMBER_TXN | RECORD_GTID))
		return 1;
	return last ? last + 1 : 0;
}

static void forget_past(struct origin_past *past)
{
	past->place = (struct origin_place){0};
	past->next_ordinal = 0;
}

/* -- writing --------------------------------------------------------------- */
static struct bytes short_text(struct bytes text)
{
	return text.len <= ORIGIN_TEXT_MAX ? text : (struct bytes){0};
}

static bool is_other_text(struct bytes text, const uint8_t *was, size_t len)
{
	return bytes_compare(text, (struct bytes){was, len}) != 0;
}

static void put_text(struct value_buf *buf, struct bytes text, uint8_t *was,
		     size_t *len)
{
	size_t same = 0;

	while (same < *len && same < text.len && was[same] == text.data[same])
		same++;
	value_buf_varint(buf, same);
	value_buf_varint(buf, text.len - same);
	if (text.len > same) {
		value_buf_put(buf, text.data + same, text.len - same);
		memcpy(was + same, text.data + same, text.len - same);
	}
	*len = text.len;
}

void origin_write(struct origin_writer *w, uint32_t ordinal,
		  const struct change_origin *o)
{
	struct origin_past *past = &w->past;
	const struct bytes gtid = short_text(o->place.gtid);
	const struct bytes file = short_text(o->place.file);
	uint64_t was[NUMBER__N], now[NUMBER__N];
	uint64_t flags = w->has_past ? 0 : RECORD_ALONE;

	if (!w->has_past)
		forget_past(past);
	CHECK(ordinal >= past->next_ordinal);
	list_numbers(&past->place, was);
	list_numbers(&o->place, now);
	flags |= ordinal > past->next_ordinal ? RECORD_SKIPS : 0;
	flags |= o->place.sync_id != past->place.sync_id ? RECORD_SYNC : 0;
	flags |= o->old.len ? RECORD_OLD : 0;
	if (is_other_text(gtid, past->gtid, past->place.gtid.len))
		flags |= RECORD_GTID;
	if (is_other_text(file, past->file, past->place.file.len))
		flags |= RECORD_FILE;
	for (unsigned i = 0; i < NUMBER__N; i++) {
		if (i == NUMBER_ORDER)
			was[i] = likely_order(flags, was[i]);
		flags |= now[i] != was[i] ? (uint64_t)RECORD_NUMBER << i : 0;
	}
	value_buf_varint(&w->buf, flags);
	if (flags & RECORD_SKIPS)
		value_buf_varint(&w->buf, ordinal - past->next_ordinal);
	if (flags & RECORD_OLD)
		value_buf_bytes(&w->buf, o->old);
	/* A step may wrap: it does so again when it is added. */
	for (unsigned i = 0; i < NUMBER__N; i++)
		if (now[i] != was[i])
			value_buf_zigzag(&w->buf, (int64_t)(now[i] - was[i]));
	if (flags & RECORD_GTID)
		put_text(&w->buf, gtid, past->gtid, &past->place.gtid.len);
	if (flags & RECORD_FILE)
		put_text(&w->buf, file, past->file, &past->place.file.len);
	if (flags & RECORD_SYNC)
		value_buf_varint(&w->buf, o->place.sync_id);
	past->place.sync_id = o->place.sync_id;
	take_numbers(now, &past->place);
	past->next_ordinal = ordinal + 1;
	w->has_past = true;
}

void origin_cut(struct origin_writer *w, size_t len)
{
	CHECK(len <= w->buf.len);
	w->has_past &= len == w->buf.len;
	w->buf.len = len;
}

/* -- reading --------------------------------------------------------------- */
void origin_reader_init(struct origin_reader *r, struct bytes origins)
{
	r->in = value_reader(origins);
	forget_past(&r->past);
}

static void read_text(struct value_reader *in, uint8_t *text, size_t *len)
{
	const uint64_t same = value_read_varint(in);
	const struct bytes rest = value_read_bytes(in);

	in->is_bad |= same > *len || rest.len > ORIGIN_TEXT_MAX - same;
	if (in->is_bad)
		return;
	if (rest.len)
		memcpy(text + same, rest.data, rest.len);
	*len = same + rest.len;
}

static void read_record(struct origin_reader *r)
{
	struct value_reader *in = &r->in;
	struct origin_past *past = &r->past;
	const uint32_t least = past->next_ordinal;
	const uint64_t flags = value_read_varint(in);
	uint64_t numbers[NUMBER__N];

	if (flags & RECORD_ALONE)
		forget_past(past);
	const uint64_t skips = flags & RECORD_SKIPS ? value_read_varint(in) : 0;
	in->is_bad |= flags > RECORD_ALL ||
		      skips >= UINT32_MAX - past->next_ordinal ||
		      past->next_ordinal + skips < least;
	past->next_ordinal += (uint32_t)skips + 1;
	r->at.old =
		flags & RECORD_OLD ? value_read_bytes(in) : (struct bytes){0};
	list_numbers(&past->place, numbers);
	numbers[NUMBER_ORDER] = likely_order(flags, numbers[NUMBER_ORDER]);
	for (unsigned i = 0; i < NUMBER__N; i++)
		if (flags & (uint64_t)RECORD_NUMBER << i)
			numbers[i] += (uint64_t)value_read_zigzag(in);
	take_numbers(numbers, &past->place);
	if (flags & RECORD_GTID)
		read_text(in, past->gtid, &past->place.gtid.len);
	if (flags & RECORD_FILE)
		read_text(in, past->file, &past->place.file.len);
	if (flags & RECORD_SYNC)
		past->place.sync_id = (uint32_t)value_read_varint(in);
}

const struct change_origin *origin_read(struct origin_reader *r,
					uint32_t ordinal)
{
	while (!r->in.is_bad && r->in.at != r->in.end &&
	       r->past.next_ordinal <= ordinal)
		read_record(r);
	if (r->in.is_bad || r->past.next_ordinal != (uint64_t)ordinal + 1)
		return NULL;
	r->at.place = r->past.place;
	r->at.place.gtid.data = r->past.gtid;
	r->at.place.file.data = r->past.file;
	return &r->at;
}

/* -- of a dead letter ------------------------------------------------------ */
void origin_keep(struct value_buf *buf, const struct origin_kept *k)
{
	struct origin_writer w = {.buf = *buf};

	value_buf_zigzag(&w.buf, k->commit_us);
	if (k->origin)
		origin_write(&w, 0, k->origin);
	*buf = w.buf;
}

bool origin_read_kept(struct origin_reader *r, struct bytes kept,
		      struct origin_kept *out)
{
	origin_reader_init(r, kept);
	const int64_t commit_us = kept.len ? value_read_zigzag(&r->in) : 0;
	const struct change_origin *origin = origin_read(r, 0);

	if (r->in.is_bad || r->in.at != r->in.end)
		return false;
	*out = (struct origin_kept){commit_us, origin};
	return true;
}
