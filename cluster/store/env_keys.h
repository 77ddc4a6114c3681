/* The keys that the records of a sealed environment may need. The first one
 * seals; while there are others, the records are being sealed anew. A key is
 * named here no later than in the commit that first uses it.
 *
 * dbi "meta", key "keys", value, little-endian; an environment in clear has
 * none: 0  u64 checksum    XXH3-64 over bytes 8.. to the end 8  1 to 8 times
 * u32 id
 *
 * Used by the rooms of the store only. The thread of the transaction. */
#ifndef CLUSTER_STORE_ENV_KEYS_H
#define CLUSTER_STORE_ENV_KEYS_H

#include "cluster/seal/keyring.h"
#include "cluster/store/env.h"

enum {
	/* One step of sealing anew writes so much, or looks at so much. */
	RESEAL_WRITE_BYTES = 1 << 20,
	RESEAL_LOOK_BYTES = 8 << 20,
	/* Between two steps: at least, and as a multiple of the last one. */
	RESEAL_PAUSE_US = 5000,
	RESEAL_PAUSE_TIMES = 3
};

/* ERR_CORRUPT, ERR_IO. */
int env_keys_get(MDB_txn *txn, MDB_dbi meta, struct key_ids *out,
		 struct err *e);
/* The same in a transaction of its own. */
int env_keys_load(const struct env *v, MDB_dbi meta, struct key_ids *out,
		  struct err *e);
/* The result of LMDB. */
int env_keys_put(MDB_txn *txn, MDB_dbi meta, const struct key_ids *keys);
/* Put the ring's first key in front. False: it is there, or there is no ring.
 */
bool env_keys_follow(struct key_ids *keys, const struct keyring *ring);
/* When the next step is due after one that began then and ends now. */
int64_t env_keys_next_step_us(int64_t began_us);

#endif
