/* Key: how the tables of the control state name a record: the letter of the
 * table, then numbers in big-endian, so that the order of bytes is theirs; and
 * how a record is reached by it.
 *
 * Pure; any thread; holds no state. */
#ifndef CLUSTER_CORE_CONTROL_KEY_H
#define CLUSTER_CORE_CONTROL_KEY_H

#include <stdbool.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "base/kv.h"

/* The first byte of each key; docs/internals/format-state.md has what follows.
 * No letter may stand for two tables: a walk of the one would end at a key of
 * the other. */
enum key_letter {
	KEY_SUMMARY = 's',
	KEY_CLUSTER = 'c',
	KEY_MEMBER = 'm',
	KEY_MEMBERSHIP = 'G',
	KEY_EVENT = 'e',
	KEY_AUDIT = 'A',
	KEY_REVOKED = '1',
	KEY_TOKEN = '^', /* API tokens and console sessions */
	KEY_REVOKED_USER = '\\',

	KEY_SECRET = 'X',
	KEY_RECIPIENT = '0',
	KEY_KEY_HASHER = 'Y',

	KEY_DEFINITION = 'd', /* the one in force */
	KEY_OLD_TABLE = 'o',  /* that the log may still name */
	KEY_REVISION = 'r',
	KEY_REVISION_TEXT = 'w',
	KEY_TABLE_VERSION = '{',
	KEY_SOURCE_REVISION = '}',
	KEY_TASK = 't',
	KEY_UNREACHABLE = 'h',
	KEY_DRAINED = 'n',
	KEY_PAUSE = 'z',
	KEY_HOLD = '[',
	KEY_MIGRATION = '-',
	KEY_FLOOR = 'f',
	KEY_PURGE = '.',
	KEY_QUOTA = 'Z',
	KEY_EXPIRY = ':',
	KEY_WRITE_GATE = '=',
	KEY_DRY_RUN = '%',
	KEY_ALERT = '!',
	KEY_OUTBOX = '@', /* notifications for webhooks */

	KEY_CARGO = 'C',
	KEY_CARGO_PIECE = 'D',
	KEY_CARGO_OF_ENTRY = 'E',
	KEY_CARGO_OF_TASK = 'B',
	KEY_CARGO_OF_RECORD = 'R',
	KEY_CARGO_OF_CONFLICT = 'J',

	KEY_CONNECTOR_STATE = 'L',
	KEY_SEEN = 'M', /* an event id */
	KEY_SEEN_AT = 'Q',

	KEY_POSITION = 'v', /* of a capture; how far a target is seen */
	KEY_FOREIGN_ECHO = '/',
	KEY_FIGURES = 'i',
	KEY_OUTCOME = 'x',
	KEY_OUTCOME_ARCHIVE = '+',
	KEY_ROW = 'l',  /* in flight */
	KEY_BASE = 'p', /* a row at rest */
	KEY_REGISTER = 'H',
	KEY_EMPTIED = 'b',      /* a two-way table */
	KEY_EMPTIED_COPY = 'a', /* a one-way table */
	KEY_PAUSED_HEADS = 'P',
	KEY_WAITERS = 'y',
	KEY_HELD_WAITERS = ']',
	KEY_DIFFERENCE = 'g',
	KEY_CASCADE_OF_TABLE = 'T',
	KEY_CASCADE_OF_TASK = 'S',
	KEY_PRECEDENCE = 'F',
	KEY_COPY = 'W',
	KEY_COPY_ASKED = 'V', /* to be compared */
	KEY_SERVED = 'K',     /* who has had a whole load */
	KEY_INVENTORY = 'N',
	KEY_PUT_BACK = 'I',
	KEY_TAKEOVER = '2',
	KEY_CONFLICT = 'j',
	KEY_OPEN_CONFLICT = 'O',
	KEY_CONFLICT_TABLE = '~', /* a dropped one */
	KEY_LETTER = 'q',
	KEY_CHAIN = 'k',
	KEY_CHAIN_PASSED = 'u',
	KEY_UNREAD = 'U',
	KEY_HELD_EXPORT = '#',
	KEY_GAP_DECISION = '"',
	KEY_SNAPSHOT = '$',
	KEY_BACKFILL = ',', /* of a table, or of a single row */
	KEY_BACKFILL_CELLS = ';',
	KEY_REREAD = '_',
	KEY_VERIFICATION = '3', /* of a table */
	KEY_VERIFIED_ROW = '4', /* that differs */
	KEY_BARRIER = '5',
	KEY_CONTINUITY = '\'',
	KEY_REPAIR = '6',
	KEY_REPAIR_ROW = '7',
	KEY_REPAIR_TABLE = '8',
	KEY_REPAIR_WATCH = '9',
	KEY_RESTORE_FILTER = '?',
	KEY_REPAIR_LAYOUT = '(',
	KEY_REPAIR_INDEX = ')', /* journal rows by their key */
	KEY_REPAIR_RECEIPT = '*',
	KEY_BASELINE = '&',
	KEY_ERASURE = '`', /* by a second letter */
	KEY_INDEXED_ROW = '<',
	KEY_LOSS = '>',
	KEY_DELIVERY = '|', /* key indexes and backlogs, by a second letter */
};
/* The one exception, as it was released: this key is the letter alone, and so
 * stands in front of all rows at rest. */
#define KEY_LEVEL KEY_BASE

/* A letter and two numbers of 64 bits at the most. */
struct key {
	uint8_t data[17];
	size_t len;
};

static inline struct key key_table(enum key_letter letter)
{
	return (struct key){.data = {(uint8_t)letter}, .len = 1};
}

static inline void key_u64(struct key *k, uint64_t v)
{
	put_u64_be(k->data + k->len, v);
	k->len += 8;
}

static inline void key_u32(struct key *k, uint32_t v)
{
	put_u32_be(k->data + k->len, v);
	k->len += 4;
}

static inline struct key key_of_u32(enum key_letter letter, uint32_t v)
{
	struct key k = key_table(letter);

	key_u32(&k, v);
	return k;
}

static inline struct key key_of_u64(enum key_letter letter, uint64_t v)
{
	struct key k = key_table(letter);

	key_u64(&k, v);
	return k;
}

static inline struct bytes key_bytes(const struct key *k)
{
	return (struct bytes){k->data, k->len};
}

/* A number of a key that was found. */
static inline uint32_t key_get_u32(struct bytes key, size_t at)
{
	const uint8_t *p = key.data + at;

	return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 |
	       (uint32_t)p[2] << 8 | p[3];
}

/* The first number of a key, where that has 32 bits. */
static inline uint32_t key_id(const struct key *k)
{
	return key_get_u32(key_bytes(k), 1);
}

/* Stands for a key that is too long: 128 bits do not meet by chance. */
static inline void key_digest(uint8_t out[16], struct bytes key)
{
	uint64_t first = digest64(key.data, key.len);

	put_u64_be(out, first);
	put_u64_be(out + 8, digest64_seed(key.data, key.len, ~first));
}

/* -- the record of a key, as struct kv has it ------------------------------ */
static inline bool key_get(const struct kv *kv, struct key k,
			   struct bytes *value)
{
	return kv->get(kv->ctx, key_bytes(&k), value);
}

static inline void key_put(const struct kv *kv, struct key k,
			   struct bytes value)
{
	kv->put(kv->ctx, key_bytes(&k), value);
}

static inline void key_del(const struct kv *kv, struct key k)
{
	kv->del(kv->ctx, key_bytes(&k));
}

/* The first record from *at on, or behind it. False unless that is of the same
 * table and its key as long as len; at gets a copy of the found key, the value
 * is lent as by seek. */
static inline bool key_seek(const struct kv *kv, struct key *at, bool after,
			    size_t len, struct bytes *value)
{
	struct bytes found;

	if (!kv->seek(kv->ctx, key_bytes(at), after, &found, value) ||
	    found.len != len || found.data[0] != at->data[0])
		return false;
	memcpy(at->data, found.data, len);
	at->len = len;
	return true;
}

/* Walk a table: *at is the letter to begin with, then the record before. */
static inline bool key_next(const struct kv *kv, struct key *at, size_t len,
			    struct bytes *value)
{
	return key_seek(kv, at, at->len > 1, len, value);
}

/* -- a text in a record: u16 length, then its bytes. Both give where it ends.
 */
static inline size_t key_text_write(uint8_t *record, size_t at,
				    const char *text)
{
	size_t len = strlen(text);

	put_u16(record + at, (uint16_t)len);
	memcpy(record + at + 2, text, len);
	return at + 2 + len;
}

/* out has room for max bytes and a NUL. */
static inline size_t key_text_read(struct bytes record, size_t at, char *out,
				   size_t max)
{
	CHECK(record.len >= at + 2);
	size_t len = get_u16(record.data + at);
	CHECK(len <= max && record.len >= at + 2 + len);
	memset(out, 0, max + 1);
	memcpy(out, record.data + at + 2, len);
	return at + 2 + len;
}

#endif
