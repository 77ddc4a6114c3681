#include "cluster/core/security/audit.h"

#include <stdio.h>

#include "cluster/core/control/control_internal.h"
#include "proto/role.h"

enum {
	HEAD_BYTES = 8 + FINGERPRINT_BYTES,
	REVOKE_BYTES =
		32 + CALLER_SERIAL_MAX + 2 * LIMIT_NAME_BYTES + AUDIT_REASON_MAX
};

/* -- the audit log
 * ------------------------------------------------------------- */
void audit_head(const struct kv *kv, struct audit_head *out)
{
	struct bytes value;

	*out = (struct audit_head){0};
	if (!key_get(kv, key_table(KEY_AUDIT), &value) ||
	    value.len != HEAD_BYTES)
		return;
	out->number = get_u64(value.data);
	memcpy(out->hash, value.data + 8, FINGERPRINT_BYTES);
}

bool audit_next(const struct kv *kv, uint64_t *number, struct bytes *stored)
{
	struct key at = key_of_u64(KEY_AUDIT, *number);

	if (!key_seek(kv, &at, false, CONTROL_TABLE_KEY, stored))
		return false;
	*number = get_u64_be(at.data + 1);
	return true;
}

void audit_take(struct control_turn *t, const Synod__Command__Audit *in)
{
	uint8_t stored[AUDIT_CHAIN_FRONT_BYTES + LIMIT_AUDIT_BYTES];
	uint8_t value[HEAD_BYTES];
	struct audit_head head;

	if (synod__command__audit__get_packed_size(in) > LIMIT_AUDIT_BYTES) {
		control_refuse(
			t, ERR_LIMIT,
			"the audit record is too large (more than %zu bytes) and was not stored",
			(size_t)LIMIT_AUDIT_BYTES);
		return;
	}
	size_t len = AUDIT_CHAIN_FRONT_BYTES +
		     synod__command__audit__pack(
			     in, stored + AUDIT_CHAIN_FRONT_BYTES);
	audit_head(t->kv, &head);
	audit_chain_add(&head, t->index, stored, len);
	key_put(t->kv, key_of_u64(KEY_AUDIT, head.number),
		(struct bytes){stored, len});
	put_u64(value, head.number);
	memcpy(value + 8, head.hash, FINGERPRINT_BYTES);
	key_put(t->kv, key_table(KEY_AUDIT), (struct bytes){value, HEAD_BYTES});
	if (audit_chain_first(head.number) > 1)
		key_del(t->kv, key_of_u64(KEY_AUDIT,
					  audit_chain_first(head.number) - 1));
}

/* -- revoked certificates -------------------------------------------------- */
struct serial_key {
	char text[1 + CALLER_SERIAL_MAX + 1];
};

static struct bytes key_of_serial(struct serial_key *k, const char *serial)
{
	snprintf(k->text, sizeof(k->text), "%c%s", KEY_REVOKED, serial);
	return (struct bytes){(const uint8_t *)k->text, strlen(k->text)};
}

bool audit_is_revoked(const struct kv *kv, const char *serial)
{
	struct serial_key k;
	struct bytes value;

	return kv->get(kv->ctx, key_of_serial(&k, serial), &value);
}

bool audit_next_revoked(const struct kv *kv, char *serial, size_t cap,
			struct bytes *packed)
{
	struct serial_key k;
	struct bytes found;

	if (!kv->seek(kv->ctx, key_of_serial(&k, serial), true, &found,
		      packed) ||
	    found.data[0] != KEY_REVOKED || found.len > cap)
		return false;
	memcpy(serial, found.data + 1, found.len - 1);
	serial[found.len - 1] = '\0';
	return true;
}

static size_t count_revoked(const struct kv *kv)
{
	char serial[CALLER_SERIAL_MAX + 1] = "";
	struct bytes packed;
	size_t n = 0;

	while (n < LIMIT_REVOKED &&
	       audit_next_revoked(kv, serial, sizeof(serial), &packed))
		n++;
	return n;
}

void audit_take_revoke(struct control_turn *t, const Synod__Command__Revoke *in)
{
	char serial[CALLER_SERIAL_MAX + 1];
	uint8_t packed[REVOKE_BYTES];
	struct serial_key k;

	if (!role_read_serial(in->serial, serial) ||
	    synod__command__revoke__get_packed_size(in) > sizeof(packed)) {
		control_refuse(
			t, ERR_INVALID,
			"the serial number is invalid, or the name or reason is too long; "
			"use a hexadecimal serial number and a shorter reason");
		return;
	}
	if (audit_is_revoked(t->kv, serial))
		return; /* the first word stays */
	if (count_revoked(t->kv) == LIMIT_REVOKED) {
		control_refuse(
			t, ERR_LIMIT,
			"the limit of %d revoked certificates has been reached; "
			"replace the certificate authority",
			LIMIT_REVOKED);
		return;
	}
	size_t len = synod__command__revoke__pack(in, packed);
	t->kv->put(t->kv->ctx, key_of_serial(&k, serial),
		   (struct bytes){packed, len});
	struct control_note note = {.type = "certificate_revoked",
				    .time_us = in->time_us};
	control_say(t, &note, "%s%sserial %s by %s%s%s", in->name,
		    in->name[0] ? ", " : "", serial, in->author,
		    in->reason[0] ? ": " : "", in->reason);
}
