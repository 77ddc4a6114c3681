/* The keys for data at rest, in an order: the first seals, all open. A key is
 * known by its id, which is made of it and tells nothing about it.
 *
 * As people write a ring: one key of 32 bytes a line, in hex or base64, with
 * empty lines and comments behind '#'; or nothing but keys as raw bytes.
 *
 * Any thread, also while the keys are replaced. No message holds a key. */
#ifndef CLUSTER_SEAL_KEYRING_H
#define CLUSTER_SEAL_KEYRING_H

#include <inttypes.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/err.h"

enum {
	KEYRING_KEY_BYTES = 32,
	KEYRING_KEYS_MAX = 8,       /* more are refused */
	KEYRING_TEXT_BYTES = 16384, /* likewise */
	KEYRING_COMMAND_MS = 10000, /* then the command is killed */
	KEYRING_LINE_BYTES = 2 * KEYRING_KEY_BYTES + 1,
	KEY_IDS_TEXT_BYTES = KEYRING_KEYS_MAX * 10
};

/* How an id is shown. None is 0. */
#define KEY_ID "%08" PRIx32

/* Ids in an order, none twice. */
struct key_ids {
	size_t n;
	uint32_t id[KEYRING_KEYS_MAX];
};

bool key_ids_has(const struct key_ids *ids, uint32_t id);
/* At the end, unless it is there. There must be room. */
void key_ids_add(struct key_ids *ids, uint32_t id);
/* "1a2b3c4d, 5e6f7a8b"; gives buf. */
char *key_ids_text(const struct key_ids *ids, char buf[KEY_IDS_TEXT_BYTES]);

/* Exactly one is set. */
struct keyring_source {
	const char *file;       /* that not everybody may read */
	const char *credential; /* a name in $CREDENTIALS_DIRECTORY */
	const char *command;    /* for /bin/sh, which prints the ring */
};

struct keyring;

/* Blocks while a command runs. Whatever is wrong is ERR_INVALID. */
int keyring_load(struct keyring **out, const struct keyring_source *source,
		 struct err *e);
/* The same from memory. */
int keyring_parse(struct keyring **out, struct bytes text, struct err *e);
/* One random key that nobody else will ever know. */
struct keyring *keyring_new_random(void);
/* Nobody may be using it. NULL is allowed. */
void keyring_free(struct keyring *ring);

/* The ring has the keys of `from` from now on. One that is dropped still opens
 * until the ring is freed: somebody may be reading an older view of a store. */
void keyring_replace(struct keyring *ring, const struct keyring *from);

/* The id of the key that seals. */
uint32_t keyring_first(const struct keyring *ring);
/* None for a NULL ring. */
struct key_ids keyring_ids(const struct keyring *ring);
/* ERR_IDENTITY unless the ring, which may be NULL, has all that are needed. The
 * text begins with `what` and names the ids. */
int keyring_check(const struct keyring *ring, const struct key_ids *needed,
		  const char *what, struct err *e);

/* A new key as it stands in a ring, without an end of line; gives its id. */
uint32_t keyring_make_key(char line[KEYRING_LINE_BYTES]);

#endif
