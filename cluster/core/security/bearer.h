/* Bearer: API tokens and console sessions. The state stores a hash of each
 * secret, and never the secret (docs/internals/format-state.md).
 *
 * Pure; any thread; keeps nothing outside the kv. */
#ifndef CLUSTER_CORE_SECURITY_BEARER_H
#define CLUSTER_CORE_SECURITY_BEARER_H

#include "base/fingerprint.h"
#include "base/kv.h"
#include "proto/caller.h"
#include "proto/command.pb-c.h"

enum {
	BEARER_TOKENS_MAX = 1024, /* beyond: rejected */
	/* Beyond either limit, the oldest session ends. */
	BEARER_SESSIONS_MAX = 4096,
	BEARER_USER_SESSIONS_MAX = 16,
	BEARER_DAYS_MAX = 3650,
	BEARER_EXPIRED_DAYS = 30,  /* an expired API token stays listed */
	BEARER_ANCESTORS_MAX = 16, /* beyond: the earliest are kept */

	BEARER_SECRET_BYTES = 24,
	BEARER_ID_LEN = 16,
	BEARER_TEXT_LEN = 78,
};

#define BEARER_PREFIX "synod_"

struct bearer {
	uint64_t id; /* the start of the hash */
	uint8_t hash[FINGERPRINT_BYTES];
	bool is_session;
	enum role role;
	int64_t created_us, expires_us;
	char name[LIMIT_NAME_BYTES + 1];
	/* Who created the token; of a session, the user's subject. */
	char author[CALLER_SERIAL_MAX + 1];
	/* Of an API token: leaver_digest of the user, and of each token through
	 * which it was created. Tokens from before level 5 have none. */
	uint64_t ancestors[BEARER_ANCESTORS_MAX];
	size_t n_ancestors;
	bool has_all_ancestors;
};

/* False: there is none with this ID. */
bool bearer_find(const struct kv *kv, uint64_t id, struct bearer *out);
/* Moves to the record after at->id; begin with 0. False: that was the last. */
bool bearer_next(const struct kv *kv, struct bearer *at);

/* The ID as listings and audit records show it, and the reverse. */
void bearer_put_id(uint64_t id, char out[BEARER_ID_LEN + 1]);
uint64_t bearer_read_id(const char *text);

/* -- the text that a client sends ------------------------------------------ */
struct bearer_key {
	uint8_t secret[BEARER_SECRET_BYTES];
	/* The log entry that created it. A node that has not applied this entry
	 * cannot tell whether the token is valid. */
	uint64_t index;
};

/* The text ends in a checksum that also covers origin_id, the cluster's. */
void bearer_write(const struct bearer_key *key, const uint8_t *origin_id,
		  char out[BEARER_TEXT_LEN + 1]);
/* False: the text is damaged, or belongs to another cluster. */
bool bearer_read(const char *text, const uint8_t *origin_id,
		 struct bearer_key *out);
/* The record of this secret, expired or not. False: there is none. */
bool bearer_match(const struct kv *kv, const struct bearer_key *key,
		  struct bearer *out);

/* -- the thread that applies ----------------------------------------------- */
struct control_turn;
void bearer_take(struct control_turn *t, const Synod__Command__Token *in);
/* For a restore: ends all sessions, and returns how many API tokens are still
 * valid at time_us. */
size_t bearer_take_over(const struct kv *kv, int64_t time_us);

#endif
