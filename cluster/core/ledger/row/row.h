/*
 * The record of a row in flight holds its winning version (the head), the
 * pending deliveries to each side, and which sides have the winner. A truncated
 * table has such a record too, with an empty key.
 *
 * The pending deliveries to side E are the log entries that deliver this row
 * and that E has not echoed. Entries from the winner's index on carry the
 * winner, and earlier ones carry older versions. When E echoes index S, the
 * deliveries up to S have been applied in order, so E has the winner if the
 * last of them is not older than the winner.
 *
 * A list has at most LIMIT_ROW_DELIVERIES entries. Beyond that it keeps the
 * earliest ones and the last, and a side whose echo falls in between counts as
 * lacking the winner. This can report a false conflict, but never misses one.
 *
 * For example, entry 10 has an update from berlin, and adds a pending delivery
 * to paris. If paris changes the row before it echoes entry 10, it lacks the
 * winner, and the two versions conflict. Once it has echoed the entry, nothing
 * is pending, and the row is no longer in flight.
 *
 * The code is pure. A row is loaded, changed (row_life.h) and saved within one
 * log entry.
 */
#ifndef CLUSTER_CORE_LEDGER_ROW_ROW_H
#define CLUSTER_CORE_LEDGER_ROW_ROW_H

#include "base/arena.h"
#include "base/kv.h"
#include "cluster/core/ledger/conflict/policy.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/vvec.h"
#include "proto/ids.h"
#include "proto/limits.h"

/*
 * The key of a row's record: "l", a u32 table ID, a format byte, and the row's
 * key or its digest. Numerically close keys are stored close together.
 */
struct row_key {
	uint8_t data[LIMIT_KEY_BYTES];
	size_t len;
	struct bytes whole; /* the row's key itself; borrowed */
};
enum { ROW_KEY_HEAD = 6 };
/* These are the values of the format byte. */
enum { ROW_KEY_TABLE, ROW_KEY_DIRECT, ROW_KEY_DIGEST };
/* An empty key denotes the table itself. */
void row_key_of(struct row_key *out, uint32_t table_id, struct bytes key);
struct bytes row_key_bytes(const struct row_key *k);

/* An entry that delivers the row to the connection. */
struct row_step {
	uint64_t index;
	uint32_t ordinal; /* of the entry's first change to the row */
	bool is_double;   /* the entry has several such changes */
	bool is_delete;   /* the last of them is a delete */
};

struct row_side {
	uint32_t connection_id;
	uint32_t n; /* pending deliveries */
	/*
	 * The list omits deliveries between these entries. Both are 0 if not.
	 */
	uint64_t gap_from, gap_to;
	/* Deliveries up to this entry are READs, which overwrite nothing. */
	uint64_t read_upto;
	uint64_t partly_at; /* an entry that is applied only in part */
	struct row_step list[LIMIT_ROW_DELIVERIES];
};

/*
 * An earlier version that some sides have or are about to receive. It is the
 * merge base of their next change if that has no before image.
 */
struct row_old {
	uint64_t index;      /* when it became the winner; ROW_OWN: never */
	connection_set mask; /* connections that have it */
	struct bytes image;  /* whole */
};
#define ROW_OWN UINT64_MAX
/*
 * These also mark versions that were never the winner (gap/rewound.c): an
 * insert whose key was taken and, while the winner is an offer, the first
 * offered version and its base.
 */
#define ROW_RIVAL (UINT64_MAX - 1)
#define ROW_FIRST (UINT64_MAX - 2)
#define ROW_BASE (UINT64_MAX - 3)
/*
 * Beyond this many, the oldest version that no side has yet moves to the
 * archive (archive.h). Without one it is forgotten, and a merge may lack its
 * base.
 */
enum { ROW_OLDS = 8 };

struct ledger_row {
	struct row_key key;
	bool is_known;             /* there is a head */
	bool is_stored;            /* the kv has a record under the key */
	bool is_read;              /* the head was read, not captured */
	enum policy_origin origin; /* then: how it came to be read */
	uint64_t index;
	uint32_t ordinal;
	uint32_t maker; /* its origin; 0: an operator */
	int64_t stamp_us;
	uint64_t saved_index; /* the entry that saved it last */
	/*
	 * The row is examined again when connection wait_id echoes wait_index.
	 * wait_id is 0 if it waits for none.
	 */
	uint32_t wait_id;
	uint64_t wait_index;
	uint32_t n_open;       /* open conflicts */
	connection_set has;    /* connections whose row is the head */
	connection_set spared; /* see row_life.h */
	connection_set sent;   /* that made the head or were sent it */
	connection_set judged; /* see row_life.h */
	struct vvec vector;
	struct row_side sides[VVEC_MAX]; /* only the first n_sides hold */
	size_t n_sides;
	struct row_old olds[ROW_OLDS]; /* the oldest first */
	size_t n_olds;
	bool has_archive;               /* it may still be empty */
	struct bytes archive;           /* versions before the olds */
	bool is_insert, is_key_changed; /* flags of the head's change */
	bool is_uncaptured;             /* the head: gap/uncaptured.h */
	bool is_past; /* a restore sent the head, which no side had then */
	struct bytes credits; /* of the head's fields: row/credits.h */
	struct bytes image;   /* of the head: one change */
	struct value_buf buf; /* the record as it was loaded */
	struct arena arena;   /* for images, until the next load */
};

/* Returns the set with a version's origin. It is empty for an operator. */
static inline connection_set maker_bit(uint32_t maker)
{
	return maker ? catalog_bit(maker) : 0;
}

/* Was the winner written on a rewound side, so that it is only offered? */
static inline bool row_is_edit(const struct ledger_row *r)
{
	return r->is_known && r->is_read && r->origin == ORIGIN_EDIT;
}

void row_init(struct ledger_row *r);
void row_free(struct ledger_row *r);
/*
 * Loads the key's record, or an empty row with is_known false. The row owns a
 * copy, so r->image is valid until the next load.
 */
void row_load(struct ledger_row *r, const struct kv *kv,
	      const struct row_key *key);
/* Like row_load(), for a record that a seek has found. */
void row_found(struct ledger_row *r, const struct row_key *key,
	       struct bytes value);
/* Stores the row. buf is scratch space that the caller can reuse. */
void row_save(struct ledger_row *r, const struct kv *kv, struct value_buf *buf);

/* Calls visit for each image in a stored record. */
void row_images(struct bytes record, image_visit visit, void *ctx);

/*
 * Removes the deliveries up to the entry that the connection has echoed.
 * Returns true if it then has the winner.
 */
bool row_consume(struct ledger_row *r, uint32_t connection_id, uint64_t seen);
/* The same for the deliveries up to one within an entry. If that entry has the
 * row several times, the connection's version is unknown afterward. */
void row_consume_through(struct ledger_row *r, uint32_t connection_id,
			 uint64_t index, uint32_t ordinal);
/*
 * Removes the deliveries up to this entry, which the connection has skipped, so
 * its row is unchanged. Returns the index of the last one, or 0 if there was
 * none.
 */
uint64_t row_forgo(struct ledger_row *r, uint32_t connection_id, uint64_t upto);
/*
 * Records that the sides in old->mask now have this version. An empty image
 * means the winner or an unknown version. The image is borrowed until the row
 * is saved.
 */
void row_remember(struct ledger_row *r, const struct row_old *old);
/* The same, but when a version has to be forgotten for it, a connection that
 * gets that one later has an unknown version instead of an earlier one. In a
 * row with an archive, both functions move that version there. */
void row_remember_exactly(struct ledger_row *r, const struct row_old *old);
/* Forgets all earlier versions. */
void row_forget_olds(struct ledger_row *r);
/*
 * Call this when a change shows that the row existed on the connection. If the
 * last write there was a delete, it must have missed the row, so the connection
 * kept its version.
 */
void row_outlived(struct ledger_row *r, uint32_t connection_id);
/* Records that the side has the version which was the winner at this entry. */
void row_recall(struct ledger_row *r, connection_set bit, uint64_t index);
/* Returns the index of the first step at or after this entry, or s->n. */
uint32_t row_step_from(const struct row_side *s, uint64_t index);
/* Returns the entry of the last pending delivery to the connection, or 0. */
uint64_t row_last(const struct ledger_row *r, uint32_t connection_id);
/* Are all its pending deliveries READs, which do not change an existing row? */
bool row_is_only_read(const struct ledger_row *r, uint32_t connection_id);
/* Treats the pending READs as changes from now on. */
void row_forget_reads(struct ledger_row *r);
struct row_delivery {
	uint64_t index;
	uint32_t ordinal;
	bool is_read;   /* as a READ */
	bool is_delete; /* of this row, not of the whole table */
};
/* Is the last pending delivery a delete? It is false if none is pending. */
bool row_ends_deleted(const struct ledger_row *r, uint32_t connection_id);
/* Adds a pending delivery to each side in the mask. */
void row_deliver_all(struct ledger_row *r, connection_set mask,
		     const struct row_delivery *d);
/*
 * Withdraws this entry's delivery, which will not be applied, unless the entry
 * is applied in part.
 */
void row_withdraw(struct ledger_row *r, uint32_t connection_id, uint64_t index);

/* Copies the pending deliveries of one row to another. */
void row_copy_sides(struct ledger_row *to, const struct ledger_row *from);

/* The entry will be applied up to this ordinal and not further: when it brings
 * the row in several versions, the connection gets an older one. */
void row_mark_uncertain(struct ledger_row *r, uint32_t connection_id,
			uint64_t index, uint32_t ordinal);
/* Notes that the last pending delivery may result in another version. */
void row_mark_last_uncertain(struct ledger_row *r, uint32_t connection_id);
bool row_is_uncertain(const struct ledger_row *r, uint32_t connection_id);
/* Notes that the winner is not sent, so its entry delivers an older version. */
void row_withhold(struct ledger_row *r);
/*
 * Handles the echo of a partly applied entry, even if the row has dead letters.
 */
void row_consume_partly(struct ledger_row *r, uint32_t connection_id,
			uint64_t seen);

#endif
