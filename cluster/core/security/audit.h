/* Audit: the audit log of who asked for what and what came of it, and the
 * certificates that no door believes any more, as the state has them.
 *
 *   "A"             head: u64 number of the newest record, 32 bytes its hash
 *   "A" u64 number  record: proto/audit_chain.h; the last LIMIT_AUDIT_RECORDS
 *   "1" serial      revoked: a packed synod.command.Revoke
 *
 * Readers take what they find: that somebody has changed it is for `synodctl
 * audit verify` to say, and no reason to stop. Pure; any kv. */
#ifndef CLUSTER_CORE_SECURITY_AUDIT_H
#define CLUSTER_CORE_SECURITY_AUDIT_H

#include "base/kv.h"
#include "proto/audit_chain.h"
#include "proto/command.pb-c.h"

enum { AUDIT_REASON_MAX = 200 };

void audit_head(const struct kv *kv, struct audit_head *out);
/* The first record from *number on, lent as by seek. False: there is none. */
bool audit_next(const struct kv *kv, uint64_t *number, struct bytes *stored);

/* serial: as struct caller has it. */
bool audit_is_revoked(const struct kv *kv, const char *serial);
/* The packed Revoke behind that serial, "" to begin with; serial becomes its
 * own. False: there is no more. */
bool audit_next_revoked(const struct kv *kv, char *serial, size_t cap,
			struct bytes *packed);

struct control_turn;
void audit_take(struct control_turn *t, const Synod__Command__Audit *in);
void audit_take_revoke(struct control_turn *t,
		       const Synod__Command__Revoke *in);

#endif
