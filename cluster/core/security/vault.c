#include "cluster/core/security/vault.h"

#include <stdio.h>

#include "base/advice.h"
#include "cluster/core/control/control.h"
#include "cluster/core/control/key.h"
#include "proto/codec.h"

enum {
	MEMBER_KEY = 9,
	RECIPIENT_KEY = 9,
	RECIPIENT_HEAD = 8 + VAULT_KEY_BYTES,
	SECRET_HEAD = VAULT_VALUE_ID_BYTES + 8,
	ENVELOPE_HEAD = VAULT_KEY_BYTES + 2,
};

struct secret_key {
	uint8_t data[1 + LIMIT_NAME_BYTES];
};

/* -- readers --------------------------------------------------------------- */
static bool is_member_now(const struct kv *kv, uint64_t id,
			  uint64_t incarnation)
{
	struct control_member m;

	return control_member(kv, id, &m) && m.incarnation == incarnation;
}

size_t vault_recipients(const struct kv *kv,
			struct vault_recipient out[VAULT_RECIPIENTS])
{
	struct key at = key_table(KEY_RECIPIENT);
	struct bytes v;
	size_t n = 0;

	while (n < VAULT_RECIPIENTS && key_next(kv, &at, RECIPIENT_KEY, &v)) {
		struct vault_recipient *r = &out[n++];

		CHECK(v.len >= RECIPIENT_HEAD);
		r->node_id = get_u64_be(at.data + 1);
		r->incarnation = get_u64(v.data);
		memcpy(r->key, v.data + 8, sizeof r->key);
		r->shadows = (struct bytes){v.data + RECIPIENT_HEAD,
					    v.len - RECIPIENT_HEAD};
		r->is_current = is_member_now(kv, r->node_id, r->incarnation);
	}
	return n;
}

bool vault_next_shadow(struct bytes *shadows, struct vault_shadow *out)
{
	if (shadows->len == 0)
		return false;
	size_t at = key_text_read(*shadows, 0, out->name, LIMIT_NAME_BYTES);

	at = key_text_read(*shadows, at, out->path, VAULT_PATH_MAX);
	*shadows = (struct bytes){shadows->data + at, shadows->len - at};
	return true;
}

static struct bytes secret_key(struct secret_key *out, const char *name)
{
	const struct bytes text = bytes_of_text(name);

	CHECK(text.len <= LIMIT_NAME_BYTES);
	out->data[0] = KEY_SECRET;
	memcpy(out->data + 1, text.data, text.len);
	return (struct bytes){out->data, 1 + text.len};
}

static void read_vault_secret(struct bytes key, struct bytes v,
			      struct vault_secret *out)
{
	CHECK(key.len <= sizeof out->name && v.len >= SECRET_HEAD);
	*out = (struct vault_secret){
		.time_us = (int64_t)get_u64(v.data + VAULT_VALUE_ID_BYTES),
		.envelopes = {v.data + SECRET_HEAD, v.len - SECRET_HEAD}};
	memcpy(out->name, key.data + 1, key.len - 1);
	memcpy(out->value_id, v.data, sizeof out->value_id);
}

bool vault_find(const struct kv *kv, const char *name, struct vault_secret *out)
{
	struct secret_key k;
	struct bytes v;

	if (strlen(name) > LIMIT_NAME_BYTES)
		return false;
	const struct bytes key = secret_key(&k, name);

	if (!kv->get(kv->ctx, key, &v))
		return false;
	read_vault_secret(key, v, out);
	return true;
}

bool vault_next(const struct kv *kv, struct vault_secret *at)
{
	struct secret_key k;
	struct bytes key, v;

	if (!kv->seek(kv->ctx, secret_key(&k, at->name), true, &key, &v) ||
	    key.data[0] != KEY_SECRET)
		return false;
	read_vault_secret(key, v, at);
	return true;
}

/* The first one, with its head, goes off the front. */
static bool next_envelope(struct bytes *list, struct bytes *out)
{
	if (list->len == 0)
		return false;
	CHECK(list->len >= ENVELOPE_HEAD);
	const size_t len =
		ENVELOPE_HEAD + get_u16(list->data + VAULT_KEY_BYTES);

	CHECK(list->len >= len);
	*out = (struct bytes){list->data, len};
	*list = (struct bytes){list->data + len, list->len - len};
	return true;
}

struct bytes vault_envelope(const struct vault_secret *s,
			    const uint8_t key[VAULT_KEY_BYTES])
{
	struct bytes list = s->envelopes, one;

	while (next_envelope(&list, &one))
		if (memcmp(one.data, key, VAULT_KEY_BYTES) == 0)
			return (struct bytes){one.data + ENVELOPE_HEAD,
					      one.len - ENVELOPE_HEAD};
	return (struct bytes){0};
}

/* -- recipients ------------------------------------------------------------ */
struct recipients {
	struct vault_recipient list[VAULT_RECIPIENTS];
	size_t n;
};

static bool has_recipient(const struct recipients *all, const uint8_t *key,
			  bool is_only_current)
{
	for (size_t i = 0; i < all->n; i++)
		if (memcmp(all->list[i].key, key, VAULT_KEY_BYTES) == 0 &&
		    (all->list[i].is_current || !is_only_current))
			return true;
	return false;
}

static void begin_secret(struct value_buf *record, const uint8_t *value_id,
			 int64_t time_us)
{
	uint8_t time[8];

	put_u64(time, (uint64_t)time_us);
	value_buf_set(record, (struct bytes){value_id, VAULT_VALUE_ID_BYTES});
	value_buf_put(record, time, sizeof time);
}

/* A secret stays when its last envelope goes: people are told to set it. */
static void drop_stray_envelopes(const struct kv *kv)
{
	struct value_buf record = {0};
	struct vault_secret s = {0};
	struct recipients all;
	struct secret_key k;
	struct bytes one;

	all.n = vault_recipients(kv, all.list);
	while (vault_next(kv, &s)) {
		const size_t len = SECRET_HEAD + s.envelopes.len;

		begin_secret(&record, s.value_id, s.time_us);
		while (next_envelope(&s.envelopes, &one))
			if (has_recipient(&all, one.data, false))
				value_buf_put(&record, one.data, one.len);
		if (record.len != len)
			kv->put(kv->ctx, secret_key(&k, s.name),
				value_buf_view(&record));
	}
	value_buf_free(&record);
}

static bool is_proper_recipient(const Synod__Command__Recipient *in)
{
	for (size_t i = 0; i < in->n_shadows; i++)
		if (strlen(in->shadows[i]->name) > LIMIT_NAME_BYTES ||
		    strlen(in->shadows[i]->path) > VAULT_PATH_MAX)
			return false;
	return in->public_key.len == VAULT_KEY_BYTES &&
	       in->n_shadows <= LIMIT_SECRETS;
}

static void put_recipient(const struct kv *kv,
			  const Synod__Command__Recipient *in)
{
	uint8_t buf[4 + LIMIT_NAME_BYTES + VAULT_PATH_MAX];
	struct value_buf record = {0};

	put_u64(buf, in->incarnation);
	value_buf_put(&record, buf, 8);
	value_buf_put(&record, in->public_key.data, VAULT_KEY_BYTES);
	for (size_t i = 0; i < in->n_shadows; i++) {
		const size_t at = key_text_write(buf, 0, in->shadows[i]->name);

		value_buf_put(&record, buf,
			      key_text_write(buf, at, in->shadows[i]->path));
	}
	key_put(kv, key_of_u64(KEY_RECIPIENT, in->node_id),
		value_buf_view(&record));
	value_buf_free(&record);
}

static bool has_all_recipients(const struct kv *kv)
{
	struct key at = key_table(KEY_MEMBER);
	struct bytes v;

	while (key_next(kv, &at, MEMBER_KEY, &v))
		if (!key_get(kv,
			     key_of_u64(KEY_RECIPIENT, get_u64_be(at.data + 1)),
			     &v))
			return false;
	return true;
}

int vault_take_recipient(const struct kv *kv,
			 const Synod__Command__Recipient *in, struct err *e)
{
	const struct key key = key_of_u64(KEY_RECIPIENT, in->node_id);
	struct bytes old;
	const bool is_known = key_get(kv, key, &old);

	if (in->public_key.len == 0) {
		if (!is_known || get_u64(old.data) != in->incarnation)
			return 0;
		key_del(kv, key);
		drop_stray_envelopes(kv);
		return 0;
	}
	if (!is_proper_recipient(in) ||
	    !is_member_now(kv, in->node_id, in->incarnation))
		return err_set(
			e, ERR_INVALID,
			"invalid public key for a member's data directory; "
			"the key is malformed, or the member was rebuilt or removed" ADVICE_RECURS);
	const bool is_other =
		is_known &&
		memcmp(old.data + 8, in->public_key.data, VAULT_KEY_BYTES) != 0;

	put_recipient(kv, in);
	/* A refounding leaves envelopes and no recipients. Which are the
	 * survivor's is known only when its key is there, whoever is first. */
	if (is_other || (!is_known && has_all_recipients(kv)))
		drop_stray_envelopes(kv);
	return 0;
}

/* -- secrets --------------------------------------------------------------- */
/* Those for the members of today that it lacks. Gives how many. */
static size_t add_envelopes(const struct kv *kv, struct value_buf *record,
			    const Synod__Command__Secret *in)
{
	struct recipients all;
	uint8_t len[2];
	size_t n = 0;

	all.n = vault_recipients(kv, all.list);
	for (size_t i = 0; i < in->n_envelopes; i++) {
		const struct bytes key =
			codec_bytes(in->envelopes[i]->public_key);
		const struct bytes sealed =
			codec_bytes(in->envelopes[i]->sealed);
		const struct vault_secret so_far = {
			.envelopes = {record->data + SECRET_HEAD,
				      record->len - SECRET_HEAD}};

		if (key.len != VAULT_KEY_BYTES || sealed.len == 0 ||
		    sealed.len > VAULT_SEALED_MAX ||
		    !has_recipient(&all, key.data, true) ||
		    vault_envelope(&so_far, key.data).len)
			continue;
		put_u16(len, (uint16_t)sealed.len);
		value_buf_put(record, key.data, key.len);
		value_buf_put(record, len, sizeof len);
		value_buf_put(record, sealed.data, sealed.len);
		n++;
	}
	return n;
}

/* False: it brings no envelope that counts, and nothing is written. */
static bool put_secret(const struct kv *kv, const Synod__Command__Secret *in,
		       int64_t time_us, struct bytes kept)
{
	struct value_buf record = {0};
	struct secret_key k;

	begin_secret(&record, in->value_id.data, time_us);
	value_buf_put(&record, kept.data, kept.len);
	const bool is_more = add_envelopes(kv, &record, in) > 0;

	if (is_more)
		kv->put(kv->ctx, secret_key(&k, in->name),
			value_buf_view(&record));
	value_buf_free(&record);
	return is_more;
}

static int set_secret(const struct kv *kv, const Synod__Command__Secret *in,
		      struct err *e)
{
	struct vault_secret s = {0};
	size_t n_others = 0;

	while (vault_next(kv, &s))
		n_others += strcmp(s.name, in->name) != 0;
	if (n_others >= LIMIT_SECRETS)
		return err_set(e, ERR_LIMIT,
			       "the cluster can store at most %d secrets; "
			       "remove an unused one",
			       LIMIT_SECRETS);
	if (!put_secret(kv, in, in->time_us, (struct bytes){0}))
		return err_set(
			e, ERR_BUSY,
			"the members changed concurrently and none of them could decrypt the secret; "
			"set it again");
	return 0;
}

static int swap_secret(const struct kv *kv, const Synod__Command__Secret *in,
		       struct err *e)
{
	struct vault_secret s = {0};

	if (in->replaces.len != VAULT_VALUE_ID_BYTES)
		return err_set(e, ERR_INVALID, "invalid secret" ADVICE_BUG);
	/* A proposal whose result was lost is repeated. */
	if (vault_find(kv, in->name, &s) &&
	    memcmp(s.value_id, in->value_id.data, sizeof s.value_id) == 0)
		return 0;
	if (memcmp(s.value_id, in->replaces.data, sizeof s.value_id) != 0)
		return err_set(
			e, ERR_CHANGED,
			"secret '%s' was changed concurrently; set it again",
			in->name);
	return set_secret(kv, in, e);
}

struct first_user {
	const char *name;
	char user[2 * LIMIT_NAME_BYTES];
};

static void note_first_user(void *ctx, const char *name, const char *user)
{
	struct first_user *first = ctx;

	if (!first->user[0] && strcmp(name, first->name) == 0)
		snprintf(first->user, sizeof first->user, "%s", user);
}

static int remove_secret(const struct kv *kv,
			 const Synod__Definition__Definition *d,
			 const Synod__Command__Secret *in, struct err *e)
{
	struct first_user first = {.name = in->name};
	struct vault_secret s;
	struct secret_key k;

	if (!vault_find(kv, in->name, &s))
		return err_set(e, ERR_NOTFOUND,
			       "secret '%s' does not exist in the cluster; "
			       "see synodctl secret list",
			       in->name);
	vault_each_use(d, note_first_user, &first);
	if (first.user[0] && !in->is_forced)
		return err_set(e, ERR_REFUSED, "secret '%s' is used by %s",
			       in->name, first.user);
	kv->del(kv->ctx, secret_key(&k, in->name));
	return 0;
}

int vault_take_secret(const struct kv *kv,
		      const Synod__Definition__Definition *d,
		      const Synod__Command__Secret *in, struct err *e)
{
	struct vault_secret s;

	if (!in->name[0] || strlen(in->name) > LIMIT_NAME_BYTES)
		return err_set(
			e, ERR_INVALID,
			"invalid secret name; it must have 1 to %d bytes",
			LIMIT_NAME_BYTES);
	if (in->action == SYNOD__COMMAND__SECRET__ACTION__REMOVE)
		return remove_secret(kv, d, in, e);
	if (in->value_id.len != VAULT_VALUE_ID_BYTES)
		return err_set(e, ERR_INVALID, "invalid secret" ADVICE_BUG);
	if (in->action == SYNOD__COMMAND__SECRET__ACTION__SET)
		return set_secret(kv, in, e);
	if (in->action == SYNOD__COMMAND__SECRET__ACTION__SWAP)
		return swap_secret(kv, in, e);
	/* To be late is no fault: several nodes share at once. */
	if (vault_find(kv, in->name, &s) &&
	    memcmp(s.value_id, in->value_id.data, sizeof s.value_id) == 0)
		put_secret(kv, in, s.time_us, s.envelopes);
	return 0;
}
