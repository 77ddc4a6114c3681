/* Origins: where the changes of a batch stand in their source's own log, and
 * what their rows were before (Batch.origins). Only changes of tables that go
 * to a target of events have a record, by ascending ordinal:
 *
 *   varint flags, then what the flags name, in the order of their bits
 *     1    it stands by itself: all below counts from nothing
 *     2    varint ordinals that were passed over since the record before
 *     4    varint length, the encoded values of the old row
 *     8 to 512   zigzag steps from the record before, of: at, txn_id,
 *          commit_before, row, server_id, thread_id, load
 *     1024 zigzag step of order, where that is not the one behind the last and
 *          not 1 in another transaction
 *     2048 zigzag step of time_s
 *     4096, 8192  gtid, file: varint bytes that stay, varint length, the rest
 *     16384 varint sync_id, if that differs from the record before (level 5)
 *
 * So a further row of a transaction of PostgreSQL takes two or three bytes.
 *
 * Pure; any thread. Never trusts a length. */
#ifndef PROTO_CHANGE_ORIGIN_H
#define PROTO_CHANGE_ORIGIN_H

#include "proto/value.h"

/* Where a row of a load stands in it. */
enum origin_load {
	ORIGIN_FIRST = 1,
	ORIGIN_FIRST_OF_TABLE = 2,
	ORIGIN_LAST_OF_TABLE = 4,
	ORIGIN_LAST = 8,
	ORIGIN_LOOKED_UP = 16 /* behind a gap; only dead letters say it */
};

/* The place of a change in its source's own log. 0 and empty: not known. */
struct origin_place {
	uint64_t txn_id; /* of a row of a load: one that had not begun yet */
	/* LSN, or offset in `file`; of a row of a load: where the stream stood.
	 */
	uint64_t at;
	uint64_t commit_before; /* LSN: the end of the transaction before */
	struct bytes file, gtid;
	uint32_t server_id, thread_id;
	/* When its statement began, where that log has no time of commit. */
	uint32_t time_s;
	uint32_t row;     /* within the event at that offset */
	uint64_t order;   /* within its transaction, from 1 */
	uint32_t sync_id; /* that wrote the row there; 0: an application */
	unsigned load;    /* bits of enum origin_load */
};

/* Of file and of gtid; a longer one is not told. */
enum { ORIGIN_TEXT_MAX = 256 };

struct change_origin {
	struct origin_place place;
	struct bytes old; /* encoded values, by field; empty: not told here */
};

/* The record before, which the next one counts from. */
struct origin_past {
	struct origin_place place; /* its texts are those below */
	uint8_t file[ORIGIN_TEXT_MAX], gtid[ORIGIN_TEXT_MAX];
	uint32_t next_ordinal;
};

/* Zeroed: empty. */
struct origin_writer {
	struct value_buf buf;
	struct origin_past past;
	bool has_past;
};
void origin_write(struct origin_writer *w, uint32_t ordinal,
		  const struct change_origin *o);
/* Forget the records from this place of buf on. */
void origin_cut(struct origin_writer *w, size_t len);

struct origin_reader {
	struct value_reader in;
	struct origin_past past;
	struct change_origin
		at; /* of the ordinal in front of past's next one */
};
void origin_reader_init(struct origin_reader *r, struct bytes origins);
/* Ordinals never fall from call to call. NULL: this one has no record, or
 * r->in.is_bad. Lends from r and from the origins, until the next call. */
const struct change_origin *origin_read(struct origin_reader *r,
					uint32_t ordinal);

/* What a dead letter keeps beside its change: zigzag commit_us, then the record
 * of ordinal 0, if the change had one. */
struct origin_kept {
	int64_t commit_us;
	const struct change_origin *origin; /* or NULL */
};
/* Appends to buf. */
void origin_keep(struct value_buf *buf, const struct origin_kept *k);
/* Lends from r and from kept, of which an empty one says nothing. False: it is
 * none. */
bool origin_read_kept(struct origin_reader *r, struct bytes kept,
		      struct origin_kept *out);

#endif
