/* Inside the ring: what its files and cipher.c share. */
#ifndef CLUSTER_SEAL_KEYRING_INTERNAL_H
#define CLUSTER_SEAL_KEYRING_INTERNAL_H

#include "cluster/seal/keyring.h"

/* Without a key; it must get one before anybody else sees it. */
struct keyring *keyring_new(void);
/* At the end, unless it is there. ERR_INVALID. */
int keyring_add(struct keyring *ring, const uint8_t key[KEYRING_KEY_BYTES],
		struct err *e);
/* No two rings of a process have the same, and none has 0. */
uint64_t keyring_serial(const struct keyring *ring);
/* What AES gets for this key and salt. False: the ring never had the key. */
bool keyring_derive(const struct keyring *ring, uint32_t id, uint32_t salt,
		    uint8_t out[KEYRING_KEY_BYTES]);

#endif
