/* A chain holds the dead letters of one row for one target, in log order. The
 * row is parked meanwhile: its later changes join the chain instead of being
 * written.
 *
 * A one-way chain that is replayed at log entry R ends at R. Changes before R
 * still join it, however late the target reaches them. At R the target writes
 * the chain's contents. Changes after R are applied normally, and start a new
 * chain if they are rejected. The old chain is deleted once the target is known
 * to have passed R.
 *
 * A bidirectional replay or a discard ends the chain at once. Its changes must
 * still not be applied, although the apply task may learn only now that they
 * were dead-lettered, or may read them again. Each therefore leaves a stub
 * until the target has passed the entry that ended the chain.
 *
 * The records are:
 * - "k", connection, table, digest of the row's key: the chain.
 * - The same, followed by log index and ordinal: a link, which holds the ID of
 *   a dead letter, or 0 for a stub.
 * - "u", apply task, log index, table, digest: a chain to clean up when the
 *   task has passed that index.
 *
 * Keys with the same digest share a chain. The code is pure and borrows the
 * kv. */
#ifndef CLUSTER_CORE_LEDGER_DEAD_LETTER_CHAIN_H
#define CLUSTER_CORE_LEDGER_DEAD_LETTER_CHAIN_H

#include "base/endian.h"
#include "cluster/core/ledger/ledger.h"

enum { CHAIN_KEY = 25, LINK_KEY = 37, CHAIN_DIGEST = 16 };

struct chain_key {
	uint8_t data[LINK_KEY];
	size_t len;
};
static inline struct bytes chain_bytes(const struct chain_key *k)
{
	return (struct bytes){k->data, k->len};
}
struct chain_key chain_of(uint32_t connection_id, uint32_t table_id,
			  struct bytes key);
struct chain_key chain_link(const struct chain_key *chain, uint64_t index,
			    uint32_t ordinal);
static inline uint64_t chain_link_index(const struct chain_key *link)
{
	return get_u64_be(link->data + CHAIN_KEY);
}
uint32_t chain_link_ordinal(const struct chain_key *link);
uint32_t chain_connection(const struct chain_key *k);
uint32_t chain_table(const struct chain_key *k);

struct letter_chain {
	uint64_t first_id, first_index; /* first dead letter, or 0 */
	uint64_t replay_at;             /* R; 0: it is not replayed */
	uint64_t stubs_upto;            /* log index of the last end, or 0 */
	/* The first dead letter from R on, if there is one. */
	uint64_t again_id, again_index;
	uint32_t again_ordinal;
};
bool chain_read(const struct kv *kv, const struct chain_key *key,
		struct letter_chain *out);
void chain_write(const struct kv *kv, const struct chain_key *key,
		 const struct letter_chain *c);
void chain_delete(const struct kv *kv, const struct chain_key *key);

/* Advances *at to the next dead letter or stub. Start with the chain's key. */
bool chain_next(const struct kv *kv, const struct chain_key *chain,
		struct chain_key *at, uint64_t *id);
void chain_link_write(const struct kv *kv, const struct chain_key *link,
		      uint64_t id);
/* Advances *at to the next chain. Start with the one-byte key prefix. */
bool chain_walk(const struct kv *kv, struct chain_key *at);

/* -- cleanup after the task has passed an entry ---------------------------- */
void chain_expect(const struct kv *kv, uint32_t task_id, uint64_t index,
		  const struct chain_key *chain);
void chain_unexpect(const struct kv *kv, uint32_t task_id, uint64_t index,
		    const struct chain_key *chain);
/* The next one after *index and *out, which start as zeros, up to `upto`. */
bool chain_passed(const struct kv *kv, uint32_t task_id, uint64_t upto,
		  uint64_t *index, struct chain_key *out);
/* Returns true if a cleanup is scheduled at exactly this log index. */
bool chain_is_expected(const struct kv *kv, uint32_t task_id, uint64_t index);
/* Cancels the cleanups of chains that no longer exist, and returns their
 * count. */
uint64_t chain_forget_expected(const struct kv *kv);

#endif
