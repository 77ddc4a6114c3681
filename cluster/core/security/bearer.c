#include "cluster/core/security/bearer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/security/leaver.h"
#include "proto/role.h"

enum {
	/* A record: hash, kind, role, two times, name, author, ancestors. */
	KIND_AT = FINGERPRINT_BYTES,
	TIMES_AT = KIND_AT + 2,
	TEXTS_AT = TIMES_AT + 16,
	RECORD_BYTES = TEXTS_AT + 4 + LIMIT_NAME_BYTES + CALLER_SERIAL_MAX + 1 +
		       8 * BEARER_ANCESTORS_MAX,

	/* A key: secret, index, checksum. */
	CHECKSUM_AT = BEARER_SECRET_BYTES + 8,
	CHECKSUM_BYTES = 4,
	KEY_BYTES = CHECKSUM_AT + CHECKSUM_BYTES,
	PREFIX_LEN = sizeof BEARER_PREFIX - 1,
};

#define EXPIRED_US ((int64_t)BEARER_EXPIRED_DAYS * 86400 * 1000000)

_Static_assert(BEARER_TEXT_LEN == PREFIX_LEN + 2 * KEY_BYTES, "hexadecimal");

static const char digits[] = "0123456789abcdef";

/* -- records --------------------------------------------------------------- */
static void read_record(uint64_t id, struct bytes value, struct bearer *out)
{
	CHECK(value.len >= TEXTS_AT);
	CHECK(value.data[KIND_AT + 1] < ROLE__N);
	out->id = id;
	memcpy(out->hash, value.data, FINGERPRINT_BYTES);
	out->is_session = value.data[KIND_AT];
	out->role = value.data[KIND_AT + 1];
	out->created_us = (int64_t)get_u64(value.data + TIMES_AT);
	out->expires_us = (int64_t)get_u64(value.data + TIMES_AT + 8);
	size_t at = key_text_read(value, TEXTS_AT, out->name, LIMIT_NAME_BYTES);

	at = key_text_read(value, at, out->author, CALLER_SERIAL_MAX);
	out->has_all_ancestors = at < value.len && value.data[at];
	out->n_ancestors = (value.len - at) / 8;
	CHECK(out->n_ancestors <= BEARER_ANCESTORS_MAX);
	for (size_t i = 0; i < out->n_ancestors; i++)
		out->ancestors[i] = get_u64(value.data + at + 1 + 8 * i);
}

static void add_ancestor(struct bearer *b, const char *name)
{
	const uint64_t digest = leaver_digest(name);

	for (size_t i = 0; i < b->n_ancestors; i++)
		if (b->ancestors[i] == digest)
			return;
	if (b->n_ancestors < BEARER_ANCESTORS_MAX)
		b->ancestors[b->n_ancestors++] = digest;
	else
		b->has_all_ancestors = false;
}

/* Returns the number of bytes written. */
static size_t write_ancestors(const struct kv *kv,
			      const Synod__Command__Token *in, uint8_t *out)
{
	struct bearer b = {.has_all_ancestors = true};
	const bool has_parent = bearer_find(kv, in->parent_id, &b);

	if (in->is_session || (!has_parent && !in->subject[0]))
		return 0;
	b.has_all_ancestors |= b.is_session;
	add_ancestor(&b, has_parent ? b.author : in->subject);
	add_ancestor(&b, in->author);
	out[0] = b.has_all_ancestors;
	for (size_t i = 0; i < b.n_ancestors; i++)
		put_u64(out + 1 + 8 * i, b.ancestors[i]);
	return 1 + 8 * b.n_ancestors;
}

static void write_record(const struct kv *kv, const Synod__Command__Token *in)
{
	uint8_t record[RECORD_BYTES];

	memcpy(record, in->hash.data, FINGERPRINT_BYTES);
	record[KIND_AT] = in->is_session != 0;
	record[KIND_AT + 1] = (uint8_t)in->role;
	put_u64(record + TIMES_AT, (uint64_t)in->time_us);
	put_u64(record + TIMES_AT + 8, (uint64_t)in->expires_us);
	size_t len = key_text_write(record, TEXTS_AT, in->name);

	len = key_text_write(record, len, in->author);
	len += write_ancestors(kv, in, record + len);
	key_put(kv, key_of_u64(KEY_TOKEN, get_u64_be(in->hash.data)),
		(struct bytes){record, len});
}

static void delete_record(const struct kv *kv, uint64_t id)
{
	key_del(kv, key_of_u64(KEY_TOKEN, id));
}

bool bearer_find(const struct kv *kv, uint64_t id, struct bearer *out)
{
	struct bytes value;

	if (!key_get(kv, key_of_u64(KEY_TOKEN, id), &value))
		return false;
	read_record(id, value, out);
	return true;
}

bool bearer_next(const struct kv *kv, struct bearer *at)
{
	struct key key = key_of_u64(KEY_TOKEN, at->id);
	struct bytes value;

	if (!key_seek(kv, &key, true, CONTROL_TABLE_KEY, &value))
		return false;
	read_record(get_u64_be(key.data + 1), value, at);
	return true;
}

void bearer_put_id(uint64_t id, char out[BEARER_ID_LEN + 1])
{
	(void)snprintf(out, BEARER_ID_LEN + 1, "%016" PRIx64, id);
}

uint64_t bearer_read_id(const char *text)
{
	return strtoull(text, NULL, 16);
}

/* -- the text -------------------------------------------------------------- */
static void put_checksum(const uint8_t *key, const uint8_t *origin_id,
			 uint8_t out[CHECKSUM_BYTES])
{
	uint8_t both[CHECKSUM_AT + CONTROL_ID_BYTES], hash[FINGERPRINT_BYTES];

	memcpy(both, key, CHECKSUM_AT);
	memcpy(both + CHECKSUM_AT, origin_id, CONTROL_ID_BYTES);
	fingerprint(both, sizeof both, hash);
	memcpy(out, hash, CHECKSUM_BYTES);
}

void bearer_write(const struct bearer_key *key, const uint8_t *origin_id,
		  char out[BEARER_TEXT_LEN + 1])
{
	uint8_t raw[KEY_BYTES];

	memcpy(raw, key->secret, BEARER_SECRET_BYTES);
	put_u64_be(raw + BEARER_SECRET_BYTES, key->index);
	put_checksum(raw, origin_id, raw + CHECKSUM_AT);
	memcpy(out, BEARER_PREFIX, PREFIX_LEN);
	for (size_t i = 0; i < KEY_BYTES; i++) {
		out[PREFIX_LEN + 2 * i] = digits[raw[i] >> 4];
		out[PREFIX_LEN + 2 * i + 1] = digits[raw[i] & 15];
	}
	out[BEARER_TEXT_LEN] = '\0';
}

bool bearer_read(const char *text, const uint8_t *origin_id,
		 struct bearer_key *out)
{
	uint8_t raw[KEY_BYTES] = {0}, checksum[CHECKSUM_BYTES];

	if (strlen(text) != BEARER_TEXT_LEN ||
	    strncmp(text, BEARER_PREFIX, PREFIX_LEN) != 0)
		return false;
	for (size_t i = 0; text[PREFIX_LEN + i]; i++) {
		const char *digit = strchr(digits, text[PREFIX_LEN + i]);

		if (!digit)
			return false;
		raw[i / 2] = (uint8_t)(raw[i / 2] << 4 | (digit - digits));
	}
	put_checksum(raw, origin_id, checksum);
	if (memcmp(checksum, raw + CHECKSUM_AT, CHECKSUM_BYTES) != 0)
		return false;
	memcpy(out->secret, raw, BEARER_SECRET_BYTES);
	out->index = get_u64_be(raw + BEARER_SECRET_BYTES);
	return true;
}

/* Only hashes are compared, so the timing reveals nothing about a secret. */
bool bearer_match(const struct kv *kv, const struct bearer_key *key,
		  struct bearer *out)
{
	uint8_t hash[FINGERPRINT_BYTES];
	struct bearer found;

	fingerprint(key->secret, BEARER_SECRET_BYTES, hash);
	if (!bearer_find(kv, get_u64_be(hash), &found) ||
	    memcmp(found.hash, hash, FINGERPRINT_BYTES) != 0)
		return false;
	*out = found;
	return true;
}

/* -- creating -------------------------------------------------------------- */
struct bearer_counts {
	size_t n;
	uint64_t oldest_id;
	int64_t oldest_us;
};

static void count_in(struct bearer_counts *c, const struct bearer *b)
{
	if (c->n++ && c->oldest_us <= b->created_us)
		return;
	c->oldest_id = b->id;
	c->oldest_us = b->created_us;
}

static void create_session(struct control_turn *t,
			   const Synod__Command__Token *in)
{
	struct bearer_counts all = {0}, own = {0};

	for (struct bearer b = {0}; bearer_next(t->kv, &b);) {
		if (!b.is_session)
			continue;
		if (b.expires_us <= in->time_us) {
			delete_record(t->kv, b.id);
			continue;
		}
		count_in(&all, &b);
		if (strcmp(b.author, in->author) == 0)
			count_in(&own, &b);
	}
	if (own.n >= BEARER_USER_SESSIONS_MAX)
		delete_record(t->kv, own.oldest_id);
	else if (all.n >= BEARER_SESSIONS_MAX)
		delete_record(t->kv, all.oldest_id);
	write_record(t->kv, in);
}

/* An expired token gives up its name to a new one. */
static bool is_obsolete(const struct bearer *b, const Synod__Command__Token *in)
{
	return !b->is_session && b->expires_us <= in->time_us &&
	       (strcmp(b->name, in->name) == 0 ||
		b->expires_us <= in->time_us - EXPIRED_US);
}

static void create_token(struct control_turn *t,
			 const Synod__Command__Token *in)
{
	const struct control_note note = {.type = "token_created",
					  .time_us = in->time_us};
	size_t n = 0;

	for (struct bearer b = {0}; bearer_next(t->kv, &b);) {
		if (b.is_session || is_obsolete(&b, in))
			continue;
		n++;
		if (strcmp(b.name, in->name) != 0)
			continue;
		control_refuse(t, ERR_EXISTS,
			       "token '%s' already exists; "
			       "choose another name, or revoke it first",
			       in->name);
		return;
	}
	if (n >= BEARER_TOKENS_MAX) {
		control_refuse(t, ERR_LIMIT,
			       "the limit of %d API tokens has been reached; "
			       "revoke those that are expired or unused",
			       BEARER_TOKENS_MAX);
		return;
	}
	/* First, because the parent may have just expired. */
	write_record(t->kv, in);
	for (struct bearer b = {0}; bearer_next(t->kv, &b);)
		if (is_obsolete(&b, in) && b.id != get_u64_be(in->hash.data))
			delete_record(t->kv, b.id);
	control_say(t, &note, "%s with the role %s, by %s", in->name,
		    role_name(in->role), in->author);
}

static bool can_create(const struct kv *kv, const Synod__Command__Token *in)
{
	struct bearer same;

	return in->hash.len == FINGERPRINT_BYTES && in->role > ROLE_NONE &&
	       in->role < ROLE__N && in->time_us >= 0 && in->name[0] &&
	       strlen(in->name) <= LIMIT_NAME_BYTES &&
	       strlen(in->author) <= CALLER_SERIAL_MAX &&
	       get_u64_be(in->hash.data) != 0 &&
	       !bearer_find(kv, get_u64_be(in->hash.data), &same);
}

/* A revocation may have overtaken the request, which a node had accepted. */
static bool is_creator_revoked(const struct kv *kv,
			       const Synod__Command__Token *in)
{
	struct bearer parent;

	if (in->parent_id)
		return !bearer_find(kv, in->parent_id, &parent);
	return leaver_has_left(kv, in->subject, in->issued_us) ||
	       leaver_has_left(kv, in->is_session ? in->name : in->author,
			       in->issued_us);
}

/* -- revoking -------------------------------------------------------------- */
static void revoke_named(struct control_turn *t,
			 const Synod__Command__Token *in)
{
	const struct control_note note = {.type = "token_revoked",
					  .time_us = in->time_us};
	size_t n = 0;

	for (struct bearer b = {0}; bearer_next(t->kv, &b);) {
		if (b.is_session != (in->is_session != 0) ||
		    strcmp(b.name, in->name) != 0)
			continue;
		delete_record(t->kv, b.id);
		n++;
	}
	if (n)
		control_say(t, &note, "%s%s, by %.64s",
			    in->is_session ? "the sessions of " : "", in->name,
			    in->author);
	else if (in->is_session)
		control_refuse(t, ERR_NOTFOUND, "user '%.63s' has no session",
			       in->name);
	else
		control_refuse(t, ERR_NOTFOUND, "token '%.63s' does not exist",
			       in->name);
}

void bearer_take(struct control_turn *t, const Synod__Command__Token *in)
{
	if (in->is_revocation && in->id)
		delete_record(t->kv, in->id);
	else if (in->is_revocation && in->is_user)
		leaver_revoke(t, in);
	else if (in->is_revocation)
		revoke_named(t, in);
	else if (!can_create(t->kv, in))
		control_refuse(
			t, ERR_INVALID,
			"the token is malformed and was not stored" ADVICE_BUG);
	else if (is_creator_revoked(t->kv, in))
		control_refuse(
			t, ERR_PERMISSION,
			"your token has been revoked; get a new one, or sign in again");
	else if (in->is_session)
		create_session(t, in);
	else
		create_token(t, in);
}

size_t bearer_take_over(const struct kv *kv, int64_t time_us)
{
	size_t n = 0;

	for (struct bearer b = {0}; bearer_next(kv, &b);) {
		if (b.is_session)
			delete_record(kv, b.id);
		else
			n += b.expires_us > time_us;
	}
	return n;
}
