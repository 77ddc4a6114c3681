#include "cluster/core/security/leaver.h"

#include <stdlib.h>

#include "base/phrase.h"
#include "cluster/core/control/control_internal.h"

size_t leaver_name_len(const char *name)
{
	size_t len = strnlen(name, LIMIT_NAME_BYTES);

	while (len > 0 && ((uint8_t)name[len] & 0xc0) == 0x80)
		len--;
	return len;
}

uint64_t leaver_digest(const char *name)
{
	return digest64(name, leaver_name_len(name));
}

/* -- tokens and sessions --------------------------------------------------- */
static bool belongs_to(const struct bearer *b, uint64_t user)
{
	for (size_t i = 0; i < b->n_ancestors; i++)
		if (b->ancestors[i] == user)
			return true;
	return leaver_digest(b->name) == user ||
	       leaver_digest(b->author) == user;
}

/* For tokens whose ancestors are not all recorded. */
static bool may_be_child(const struct bearer *b, const struct bearer *parent)
{
	return !b->is_session && !b->has_all_ancestors &&
	       strcmp(b->author, parent->name) == 0;
}

static void swap(struct bearer *a, struct bearer *b)
{
	const struct bearer first = *a, second = *b;

	*a = second;
	*b = first;
}

size_t leaver_list(const struct kv *kv, const char *user, struct bearer **out)
{
	const uint64_t digest = leaver_digest(user);
	struct bearer *all = NULL;
	size_t n = 0, cap = 0, n_found = 0;

	for (struct bearer b = {0}; bearer_next(kv, &b); n++) {
		all = mem_room(all, n, &cap, sizeof b);
		all[n] = b;
		if (belongs_to(&b, digest))
			swap(&all[n_found++], &all[n]);
	}
	for (size_t parent = 0; parent < n_found; parent++)
		for (size_t i = n_found; i < n; i++)
			if (may_be_child(&all[i], &all[parent]))
				swap(&all[n_found++], &all[i]);
	*out = all;
	return n_found;
}

/* -- JWTs and console links, which the state does not list ----------------- */
static int64_t read_time(struct bytes value)
{
	CHECK(value.len == 8);
	return (int64_t)get_u64(value.data);
}

bool leaver_has_left(const struct kv *kv, const char *user, int64_t issued_us)
{
	struct bytes value;

	return issued_us &&
	       key_get(kv, key_of_u64(KEY_REVOKED_USER, leaver_digest(user)),
		       &value) &&
	       issued_us <= read_time(value);
}

bool leaver_rejects(const struct kv *kv, const struct caller *c)
{
	struct bearer b;

	if (c->kind == CALLER_TOKEN || c->kind == CALLER_SESSION)
		return !bearer_find(kv, bearer_read_id(c->serial), &b);
	return leaver_has_left(kv, c->name, c->issued_us) ||
	       (c->kind == CALLER_OIDC &&
		leaver_has_left(kv, c->serial, c->issued_us));
}

static void record_time(const struct kv *kv, const char *user, int64_t time_us)
{
	struct key at = key_table(KEY_REVOKED_USER), oldest = at;
	int64_t oldest_us = INT64_MAX;
	uint8_t record[8];
	struct bytes value;
	size_t n = 0;

	if (leaver_has_left(kv, user, time_us))
		return;
	put_u64(record, (uint64_t)time_us);
	key_put(kv, key_of_u64(KEY_REVOKED_USER, leaver_digest(user)),
		(struct bytes){record, sizeof record});
	for (; key_next(kv, &at, CONTROL_TABLE_KEY, &value); n++) {
		if (read_time(value) > oldest_us)
			continue;
		oldest = at;
		oldest_us = read_time(value);
	}
	if (n > LEAVERS_MAX)
		key_del(kv, oldest);
}

void leaver_revoke(struct control_turn *t, const Synod__Command__Token *in)
{
	const struct control_note note = {.type = "token_revoked",
					  .time_us = in->time_us};
	const int len = (int)leaver_name_len(in->name);
	char names[CONTROL_EVENT_TEXT_MAX] = "";
	struct bearer *list = NULL;
	const size_t n = leaver_list(t->kv, in->name, &list);

	for (size_t i = 0; i < n; i++) {
		key_del(t->kv, key_of_u64(KEY_TOKEN, list[i].id));
		if (!list[i].is_session)
			phrase_add(names, sizeof names, " %s", list[i].name);
	}
	free(list);
	record_time(t->kv, in->name, in->time_us);
	control_say(t, &note, "the user %.*s, by %.64s; API tokens:%s", len,
		    in->name, in->author, names[0] ? names : " none");
}
