/* Inside the state: what state.c (the thread), the other state_*.c files and
 * store_install.c share.
 *
 * dbi "kv":
 *   key    1..511 bytes of the state machine
 *   value  u64 checksum: XXH3-64 of the value, seed = XXH3-64 of the key;
 *          then the value. In a sealed state that is the sealed form
 *          (cipher.h), with the key as its context
 *
 * dbi "meta", key "point", value, little-endian:
 *    0  u64 checksum    XXH3-64 over bytes 8.. to the end
 *    8  u32 format      1; 2: the values are sealed (env_keys.h)
 *   12  u32 conf length, 0xffffffff: there is none
 *   16  u64 applied index
 *   24  u64 applied term
 *   32  u64 conf index
 *   40  conf: payload of that entry */
#ifndef CLUSTER_STORE_STATE_INTERNAL_H
#define CLUSTER_STORE_STATE_INTERNAL_H

#include <lmdb.h>
#include <pthread.h>

#include "base/thread.h"
#include "cluster/seal/cipher.h"
#include "cluster/store/env.h"
#include "cluster/store/file.h"
#include "cluster/store/recent.h"
#include "cluster/store/state.h"

enum { STATE_DBI_KV, STATE_DBI_META };
enum {
	STATE_FORMAT = 1,
	STATE_FORMAT_SEALED = 2,
	STATE_CHECK_BYTES = 8,
	STATE_EXTRA_BYTES_MAX = STATE_CHECK_BYTES + CIPHER_EXTRA_BYTES,
	STATE_KNOWN = 16
};

/* One transaction as a kv. Any thread, one at a time. */
struct state_kv {
	MDB_txn *txn;
	MDB_dbi dbi;
	MDB_cursor *cursor; /* opened by the first seek */
	struct kv below;    /* LMDB, or `recent` over it */
	bool is_writable;
	const char *path;
	size_t n_writes, n_touched;
	struct env *env; /* of who writes; else NULL */
	uint8_t *scratch;
	size_t scratch_bytes;

	const struct keyring *keyring; /* NULL: in clear */
	uint32_t key_id;               /* that seals */
	struct recent_entries *recent; /* of who writes with a key; else NULL */
	struct arena opened, opened_before; /* the values that were lent */
	/* Some of them, for who asks for the same again and again. */
	struct state_known {
		const uint8_t *stored;
		uint8_t head[CIPHER_HEAD_BYTES];
		struct bytes clear;
	} known[STATE_KNOWN];
};

/* The values before this key are sealed anew. */
struct state_reseal {
	size_t len;
	uint8_t key[STATE_KEY_BYTES_MAX];
};

/* What was applied since the last commit. */
struct state_batch {
	MDB_txn *txn; /* NULL: nothing */
	struct state_kv kv;
	struct state_point point; /* what it will stand at; owns conf */
	size_t n_records, bytes, n_writes_max;
	int64_t due_us; /* when it should be committed */
	/* Later, if it may linger: after a pause, and at the latest. */
	int64_t linger_us, latest_us;
};

struct state_store {
	struct state_config cfg;
	char path[FILE_PATH_MAX];
	const struct keyring *keyring; /* NULL: in clear */
	atomic_int n_copying;          /* images that are being made */
	struct thread thread;
	struct thread_owner owner_thread; /* who committed first */
	int64_t borrow_us; /* the owner applies nothing before this time */

	/* -- under lock -- */
	pthread_mutex_t lock;
	pthread_cond_t wake; /* monotonic */
	uint64_t target;     /* committed */
	uint64_t awaited;    /* target at the last state_hurry */
	uint64_t demanded;   /* and at the last state_demand */
	bool is_waiting;     /* the thread is, and has not been signaled */
	/* The owner applies entries; the thread wants the batch back. */
	bool is_lent, is_blocked;
	bool is_closing, is_full;
	size_t bytes_used, bytes_max; /* of the quota */
	bool is_short;            /* the waiting thread should look for room */
	struct state_point point; /* durable */
	struct key_ids keys;      /* env_keys.h; changed by who owns env */

	/* -- the thread's own; the owner's while the thread is idle -- */
	struct env env;
	struct state_batch batch;
	struct recent_entries *recent; /* NULL: in clear */
	int64_t commit_cpu_us;         /* that the last one took */
	struct state_reseal reseal;
	int64_t reseal_due_us; /* of the next step; never the owner's */

	/* Held by who reads; an install, which replaces env.mdb, excludes them.
	 */
	pthread_rwlock_t readers;
};

void state_kv_init(struct state_kv *k, MDB_txn *txn,
		   const struct state_store *s);
struct kv state_kv_of(struct state_kv *k);
/* Before the transaction ends; it writes what waits. */
void state_kv_clear(struct state_kv *k);
/* 0 or ERR_CORRUPT. */
int state_kv_check(struct bytes key, struct bytes stored, struct err *e);
/* What stands behind the checksum. */
struct bytes state_kv_body(struct bytes stored);
/* A sealed body becomes the value, which lives in the arena. ERR_CORRUPT. */
int state_kv_open(const struct keyring *ring, struct bytes key,
		  struct bytes *body, struct arena *arena, struct err *e);
/* A value as it is stored, sealed with that key unless it is 0; its length. dst
 * has room for STATE_EXTRA_BYTES_MAX more than the value. */
size_t state_kv_store(const struct keyring *ring, uint32_t id, struct bytes key,
		      struct bytes value, uint8_t *dst);
/* A value is damaged: the process ends. */
__attribute__((noreturn)) void state_kv_stop(const char *path,
					     const struct err *e);

/* state_seal.c. Open the environment, sealed or in clear as is wanted. */
int state_seal_open(struct state_store *s, struct err *e);
/* The thread, first in each transaction: keys.id[0] is the ring's first. */
void state_seal_follow(struct state_store *s, MDB_txn *txn);
/* When to seal anew; INT64_MAX: there is no need. The thread, under lock. */
int64_t state_seal_due_us(const struct state_store *s);
/* One step of it. The thread, with no transaction open. */
void state_seal_step(struct state_store *s);

/* The point as a transaction sees it; gives a reference to conf. */
int state_point_read(MDB_txn *txn, MDB_dbi meta, struct state_point *out,
		     struct err *e);
int state_point_write(MDB_txn *txn, MDB_dbi meta, const struct state_point *p);

struct env_config state_env_config(const char *path, size_t quota_bytes);
/* Read the point of the environment and publish it. */
int state_load(struct state_store *s, struct err *e);

/* Open an image read-only and check every record in it. */
int state_image_verify(const char *path, struct state_point *out,
		       struct err *e);

#endif
