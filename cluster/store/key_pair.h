/* The key pair of a data directory, for which the cluster's secrets are sealed.
 * DIR/keypair has its private key: sealed by the ring where the node has one,
 * else in the clear. It is in no image and in no backup. Any one thread. */
#ifndef CLUSTER_STORE_KEY_PAIR_H
#define CLUSTER_STORE_KEY_PAIR_H

#include "cluster/seal/envelope.h"
#include "cluster/seal/keyring.h"

struct key_pair {
	struct envelope_pair keys;
	uint32_t sealed_by; /* the id of a key of the ring; 0: by none */
};

/* Reads it, or makes one. ring may be NULL. ERR_CORRUPT and ERR_IDENTITY say
 * the way out. */
int key_pair_open(struct key_pair *p, const char *dir,
		  const struct keyring *ring, struct err *e);
/* Afterwards the file is sealed by the first key of the ring, durably; without
 * a ring it is in the clear. */
int key_pair_follow(struct key_pair *p, const char *dir,
		    const struct keyring *ring, struct err *e);
void key_pair_close(struct key_pair *p); /* wipes it */

#endif
