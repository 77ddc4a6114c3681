/* Writing an LMDB file anew, record by record: sealed, in clear, or as it was.
 * Nothing that was deleted from the old file is in the new one. That is made
 * as FILE.new, synced and renamed: a crash leaves the old or the new one,
 * whole.
 *
 * Used by the rooms of the store only. Any thread. */
#ifndef CLUSTER_STORE_REWRITE_H
#define CLUSTER_STORE_REWRITE_H

#include "base/arena.h"
#include "cluster/seal/keyring.h"
#include "cluster/store/env.h"

struct store_rewrite;

/* The first table of an environment holds its records, the second its own. */
struct rewrite_table {
	MDB_txn *txn;
	MDB_dbi records, meta;
};

struct rewrite_kind {
	/* The value that takes this one's place; it may live in the arena. */
	int (*convert)(const struct store_rewrite *r, struct bytes key,
		       struct bytes *value, struct arena *arena, struct err *e);
	/* The environment's own record; its keys are in dst by then. */
	int (*finish)(const struct store_rewrite *r,
		      const struct rewrite_table *src,
		      const struct rewrite_table *dst, struct err *e);
};

struct store_rewrite {
	const struct rewrite_kind *kind;
	struct env_config env; /* the tables' names and the quota */
	const struct keyring *ring;
	bool was_sealed;
	uint32_t id;         /* of the key that seals; 0: in clear */
	void (*alive)(void); /* with each line of progress; may be NULL */
};

/* A file that nobody has open. ERR_FULL: the disk lacks the room for a second
 * one; ERR_LIMIT: the quota is too small. */
int rewrite_file(const struct store_rewrite *r, const char *path,
		 struct err *e);

/* Must the environment at env.path be written anew? It must when it is not
 * sealed or in clear as wanted, or has a file named "rewrite". Removes what a
 * crash left. */
bool rewrite_is_due(const struct store_rewrite *r);
/* Do so; it is closed. One that was only asked for waits for a start with room.
 */
int rewrite_env(const struct store_rewrite *r, struct err *e);
/* Make that file. Durable on return. */
int rewrite_ask(const char *dir, struct err *e);

#endif
