/* The keystore manages this node's copy of the cluster's secrets
 * (cluster/core/security/vault.h). It holds the data directory's key pair and
 * decrypts the secrets that were encrypted for it. It proposes commands until
 * its public key is registered, every member has every secret that this node
 * has, and nothing is stored for non-members. A node that encrypts its data
 * also requests hashed keys (cluster/core/security/key_hasher.h).
 *
 * Functions run on the event loop unless noted otherwise. The search for
 * pending work runs on the reader thread. */
#ifndef NODE_GROUND_KEYSTORE_H
#define NODE_GROUND_KEYSTORE_H

#include "base/arena.h"
#include "cluster/core/security/vault.h"
#include "cluster/replica/replica.h"
#include "cluster/store/key_pair.h"

struct ground;

enum { KEYSTORE_LOST_MAX = 256 };

/* The files of this node that are read first. Any thread. */
struct keystore_files {
	void *ctx;
	bool (*find)(void *ctx, const char *name, char *path, size_t cap);
};

struct keystore {
	struct key_pair pair; /* its keys never change: any thread */
	uint32_t sealed_by;   /* that of the pair, as of the last look */
	uint64_t incarnation;
	/* The state's file is from before the key hasher was whole; and since
	 * then it is whole, so that the next start wipes what rows were called.
	 */
	bool is_file_older, is_rewrite_due;
	struct keystore_files files;
	size_t n_busy; /* the look that runs, and the proposals of the last */
	int64_t due_us;
	char lost[KEYSTORE_LOST_MAX]; /* "a, b": those that no member can open
				       */
	/* Members that alone can open some secret, as of the last look. */
	uint64_t sole_ids[LIMIT_NODES];
	size_t n_sole;
};

/* ring: also where the node is decrypting. The stores are open. */
int keystore_open(struct ground *ground, uint64_t incarnation,
		  const struct keyring *ring, struct keystore_files files,
		  struct err *e);
/* When no thread asks any more. */
void keystore_close(struct keystore *c);
/* Time has passed; with is_news: members or secrets have changed. */
void keystore_turn(struct ground *ground, bool is_news);
/* Would a secret be lost with that member? */
bool keystore_is_sole(const struct keystore *c, uint64_t id);

/* The value of a secret; ctx is the ground. ERR_NOTFOUND without a text: the
 * cluster has none of that name. Any thread, but not within state_read. */
int keystore_get(void *ctx, const char *name, char *buf, size_t cap,
		 struct err *e);

/* -- for who sets and lists secrets ---------------------------------------- */
/* The members in force, by name. */
struct keystore_members {
	struct replica_member list[LIMIT_NODES];
	size_t n;
	/* Of each: what it has on record; NULL: nothing yet. */
	const struct vault_recipient *recipients[LIMIT_NODES];
	struct vault_recipient all[VAULT_RECIPIENTS];
	size_t n_all;
};
void keystore_list_members(const struct ground *ground,
			   struct keystore_members *out);
/* Finds the recipients of those that are listed. Any thread. */
void keystore_read_members(const struct kv *kv, struct keystore_members *m);
/* Does both. True: a majority of the voters has a public key on record, so a
 * secret that is encrypted for them outlives any minority. */
bool keystore_find_quorum(const struct ground *ground,
			  struct keystore_members *m);
/* Can the member at this place open it? Any thread. */
bool keystore_has(const struct keystore_members *m, size_t i,
		  const struct vault_secret *s);
/* The command that gives the value to each recipient that lacks it; its action
 * is SET. It lives in the arena. Any thread. */
Synod__Command__Secret *keystore_seal(const struct keystore_members *m,
				      const struct vault_secret *s,
				      struct bytes value, struct arena *arena);
/* As envelope_open, of what is sealed for this node; ERR_NOTFOUND: nothing is.
 * Any thread. */
int keystore_unseal(const struct keystore *c, const struct vault_secret *s,
		    char value[LIMIT_SECRET_BYTES + 1]);

#endif
