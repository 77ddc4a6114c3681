/* Vault: the secrets of the cluster, as the state keeps them. A secret is a
 * name and one envelope for each recipient: its value, sealed for the public
 * key of a member's data directory. Nothing here can open one. Keys:
 * docs/internals/format-state.md.
 *
 * Pure; keeps nothing but in the kv. What is read is lent by the kv. */
#ifndef CLUSTER_CORE_SECURITY_VAULT_H
#define CLUSTER_CORE_SECURITY_VAULT_H

#include "base/err.h"
#include "base/kv.h"
#include "proto/command.pb-c.h"
#include "proto/definition_types.h"
#include "proto/limits.h"

enum {
	VAULT_KEY_BYTES = 32,
	VAULT_VALUE_ID_BYTES = 16,
	VAULT_SEALED_MAX = LIMIT_SECRET_BYTES + 128,
	VAULT_PATH_MAX = 255, /* of a shadow */
	/* As many as members are ever recorded. */
	VAULT_RECIPIENTS = 64,
};

struct vault_recipient {
	uint64_t node_id, incarnation;
	uint8_t key[VAULT_KEY_BYTES];
	/* It is the member's data directory of today. Nothing is sealed for one
	 * that was lost: who has found it could read. */
	bool is_current;
	struct bytes shadows; /* for vault_next_shadow */
};

struct vault_secret {
	char name[LIMIT_NAME_BYTES + 1];
	uint8_t value_id[VAULT_VALUE_ID_BYTES];
	int64_t time_us;
	struct bytes envelopes;
};

struct vault_shadow {
	char name[LIMIT_NAME_BYTES + 1], path[VAULT_PATH_MAX + 1];
};

/* -- the thread that applies. After an error nothing has changed. ---------- */
int vault_take_recipient(const struct kv *kv,
			 const Synod__Command__Recipient *in, struct err *e);
/* d: the definition in force, or NULL. */
int vault_take_secret(const struct kv *kv,
		      const Synod__Definition__Definition *d,
		      const Synod__Command__Secret *in, struct err *e);

/* -- readers --------------------------------------------------------------- */
/* By id; returns how many. */
size_t vault_recipients(const struct kv *kv,
			struct vault_recipient out[VAULT_RECIPIENTS]);
/* The first one goes off the front. False: that was all. */
bool vault_next_shadow(struct bytes *shadows, struct vault_shadow *out);

bool vault_find(const struct kv *kv, const char *name,
		struct vault_secret *out);
/* The one behind the name that it has; begin with an empty name. */
bool vault_next(const struct kv *kv, struct vault_secret *at);
/* What is sealed for that key; empty: nothing is. */
struct bytes vault_envelope(const struct vault_secret *s,
			    const uint8_t key[VAULT_KEY_BYTES]);

/* -- vault_use.c ----------------------------------------------------------- */
/* Of each secret://NAME in the definition, which may be NULL. user is
 * "connection shop" or "sync orders"; a pair may come more than once. */
typedef void vault_visit(void *ctx, const char *name, const char *user);
void vault_each_use(const Synod__Definition__Definition *d, vault_visit *visit,
		    void *ctx);

#endif
