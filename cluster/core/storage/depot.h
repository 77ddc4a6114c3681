/* Depot: the large values (proto/cargo.h) that the state keeps, each once,
 * whatever names it. Tasks bring one in pieces (Cargo), then a change that
 * names it; it stays for as long as anything names it:
 *   - the task that brings it, until the next thing it says is taken
 *   - the entry whose changes do, until no target reads that any more (the
 *     floor, see control.h)
 *   - records of the ledger: rows in flight, conflicts, letters, outcomes.
 *
 * The last of these are counted by the way: while there is anything in the
 * depot, the ledger works on a kv that looks at what it writes
 * (ledger/cargo.h). Without large values nothing of this is ever touched.
 *
 * Keys, f is the fingerprint of the value, numbers in keys big-endian and in
 * values little-endian:
 *   "C" f           u64 size, u64 bytes that are there, u64 pieces, u64 names
 *   "D" f u32 n     piece n
 *   "E" u64 entry   f of the values that its changes name, one behind the other
 *   "U" u32 task    likewise what it has brought
 *   "R" 16 bytes    likewise what a record of the ledger names: by its key
 *   "J" u64 id      1: such a record is this conflict
 *
 * Pure. Owner: the thread that applies; depot_read: any kv. */
#ifndef CLUSTER_CORE_STORAGE_DEPOT_H
#define CLUSTER_CORE_STORAGE_DEPOT_H

#include "base/fingerprint.h"
#include "base/kv.h"
#include "proto/command.pb-c.h"
#include "proto/value.h"

struct depot {
	uint64_t n, bytes; /* values, and what is there of them; as in the kv */
};
void depot_load(struct depot *d, const struct kv *kv);

/* -- what comes and goes --------------------------------------------------- */
/* A piece. False: it fits nowhere, or is none. */
bool depot_take(struct depot *d, const struct kv *kv,
		const Synod__Command__Cargo *c);
/* Are all of these there, whole? names: fingerprints one behind the other. */
bool depot_has(const struct kv *kv, struct bytes names);
/* The entry's changes name these. */
void depot_pin(struct depot *d, const struct kv *kv, uint64_t index,
	       struct bytes names);
/* What the task has brought is named by others now, or by nobody. */
void depot_release(struct depot *d, const struct kv *kv, uint32_t task_id);
/* Nobody reads entries up to index any more; a few a call. */
void depot_forget(struct depot *d, const struct kv *kv, uint64_t index);
/* The next task behind after that has brought something; false: none. */
bool depot_next_task(const struct kv *kv, uint32_t after, uint32_t *task_id);
/* The first conflict from id on that names a value; false: none. */
bool depot_next_conflict(const struct kv *kv, uint64_t from, uint64_t *id);

/* The record at key (one of ours, "R") names these from now on, and no others;
 * what is not in the depot is left out of names. */
void depot_rename(struct depot *d, const struct kv *kv, struct bytes key,
		  struct value_buf *names);

/* -- readers: any kv with a flushed state ---------------------------------- */
/* How much of it there is; *size: how much there will be. 0: it is unknown. */
uint64_t depot_bytes(const struct kv *kv,
		     const uint8_t digest[FINGERPRINT_BYTES], uint64_t *size);
/* All of it, size bytes, into out. False: it is not all there. */
bool depot_read(const struct kv *kv, const uint8_t digest[FINGERPRINT_BYTES],
		uint64_t size, uint8_t *out);
/* Sets out to one piece, counting from 0. False: the value is not all there,
 * or has fewer pieces. */
bool depot_read_piece(const struct kv *kv,
		      const uint8_t digest[FINGERPRINT_BYTES], uint64_t piece,
		      struct value_buf *out);

#endif
