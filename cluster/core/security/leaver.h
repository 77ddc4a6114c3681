/* Leaver: revokes a user's sessions, JWTs and console links, and every API
 * token that descends from the user (docs/internals/design/sso.md).
 *
 * Pure; any thread; keeps nothing outside the kv. */
#ifndef CLUSTER_CORE_SECURITY_LEAVER_H
#define CLUSTER_CORE_SECURITY_LEAVER_H

#include "cluster/core/security/bearer.h"

enum { LEAVERS_MAX = 4096 }; /* beyond: the oldest is forgotten */

/* How much of a name a caller keeps: whole UTF-8 characters, up to
 * LIMIT_NAME_BYTES. */
size_t leaver_name_len(const char *name);
/* Identifies that part of a name or subject. */
uint64_t leaver_digest(const char *name);
/* The records that revoking this user would delete. The caller frees *out. */
size_t leaver_list(const struct kv *kv, const char *user, struct bearer **out);
/* Whether the user was revoked at or after issued_us. False if that is 0. */
bool leaver_has_left(const struct kv *kv, const char *user, int64_t issued_us);
/* Whether the caller's token, session, JWT or console link has been revoked. */
bool leaver_rejects(const struct kv *kv, const struct caller *c);

/* The thread that applies. */
void leaver_revoke(struct control_turn *t, const Synod__Command__Token *in);

#endif
