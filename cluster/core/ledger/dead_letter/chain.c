#include "cluster/core/ledger/dead_letter/chain.h"

#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"

enum { CHAIN_VALUE = 6 * 8 + 4, PASSED_KEY = 1 + 4 + 8 + 4 + CHAIN_DIGEST };

/* -- keys ------------------------------------------------------------------ */
struct chain_key chain_of(uint32_t connection_id, uint32_t table_id,
			  struct bytes key)
{
	struct chain_key out = {.data = {KEY_CHAIN}, .len = CHAIN_KEY};

	put_u32_be(out.data + 1, connection_id);
	put_u32_be(out.data + 5, table_id);
	key_digest(out.data + 9, key);
	return out;
}

struct chain_key chain_link(const struct chain_key *chain, uint64_t index,
			    uint32_t ordinal)
{
	struct chain_key out = *chain;

	put_u64_be(out.data + CHAIN_KEY, index);
	put_u32_be(out.data + CHAIN_KEY + 8, ordinal);
	out.len = LINK_KEY;
	return out;
}

uint32_t chain_link_ordinal(const struct chain_key *link)
{
	return key_get_u32(chain_bytes(link), CHAIN_KEY + 8);
}

uint32_t chain_connection(const struct chain_key *k)
{
	return key_get_u32(chain_bytes(k), 1);
}

uint32_t chain_table(const struct chain_key *k)
{
	return key_get_u32(chain_bytes(k), 5);
}

/* -- records --------------------------------------------------------------- */
bool chain_read(const struct kv *kv, const struct chain_key *key,
		struct letter_chain *out)
{
	struct bytes v;

	if (!kv->get(kv->ctx, (struct bytes){key->data, CHAIN_KEY}, &v))
		return false;
	CHECK(v.len == CHAIN_VALUE);
	*out = (struct letter_chain){
		.first_id = get_u64(v.data),
		.first_index = get_u64(v.data + 8),
		.replay_at = get_u64(v.data + 16),
		.stubs_upto = get_u64(v.data + 24),
		.again_id = get_u64(v.data + 32),
		.again_index = get_u64(v.data + 40),
		.again_ordinal = get_u32(v.data + 48),
	};
	return true;
}

void chain_write(const struct kv *kv, const struct chain_key *key,
		 const struct letter_chain *c)
{
	uint8_t buf[CHAIN_VALUE];

	put_u64(buf, c->first_id);
	put_u64(buf + 8, c->first_index);
	put_u64(buf + 16, c->replay_at);
	put_u64(buf + 24, c->stubs_upto);
	put_u64(buf + 32, c->again_id);
	put_u64(buf + 40, c->again_index);
	put_u32(buf + 48, c->again_ordinal);
	kv->put(kv->ctx, (struct bytes){key->data, CHAIN_KEY},
		(struct bytes){buf, sizeof(buf)});
}

void chain_delete(const struct kv *kv, const struct chain_key *key)
{
	kv->del(kv->ctx, (struct bytes){key->data, CHAIN_KEY});
}

/* -- letters of a chain ---------------------------------------------------- */
bool chain_next(const struct kv *kv, const struct chain_key *chain,
		struct chain_key *at, uint64_t *id)
{
	struct bytes found, v;

	if (!kv->seek(kv->ctx, chain_bytes(at), true, &found, &v) ||
	    found.len != LINK_KEY ||
	    memcmp(found.data, chain->data, CHAIN_KEY) != 0)
		return false;
	memcpy(at->data, found.data, LINK_KEY);
	at->len = LINK_KEY;
	CHECK(v.len == 8);
	*id = get_u64(v.data);
	return true;
}

void chain_link_write(const struct kv *kv, const struct chain_key *link,
		      uint64_t id)
{
	uint8_t buf[8];

	put_u64(buf, id);
	kv->put(kv->ctx, chain_bytes(link), (struct bytes){buf, sizeof(buf)});
}

bool chain_walk(const struct kv *kv, struct chain_key *at)
{
	struct bytes found, v;

	if (at->len == CHAIN_KEY) {
		/* Skip the links of the current chain. */
		memset(at->data + CHAIN_KEY, 0xff, LINK_KEY - CHAIN_KEY);
		at->len = LINK_KEY;
	}
	if (!kv->seek(kv->ctx, chain_bytes(at), at->len > 1, &found, &v) ||
	    found.len != CHAIN_KEY || found.data[0] != KEY_CHAIN)
		return false;
	memcpy(at->data, found.data, CHAIN_KEY);
	at->len = CHAIN_KEY;
	return true;
}

/* -- deferred removal ------------------------------------------------------ */
static void passed_key(uint8_t out[PASSED_KEY], uint32_t task_id,
		       uint64_t index, const struct chain_key *chain)
{
	out[0] = KEY_CHAIN_PASSED;
	put_u32_be(out + 1, task_id);
	put_u64_be(out + 5, index);
	memcpy(out + 13, chain->data + 5, 4 + CHAIN_DIGEST);
}

void chain_expect(const struct kv *kv, uint32_t task_id, uint64_t index,
		  const struct chain_key *chain)
{
	static const uint8_t one = 1;
	uint8_t key[PASSED_KEY];

	passed_key(key, task_id, index, chain);
	kv->put(kv->ctx, (struct bytes){key, sizeof(key)},
		(struct bytes){&one, 1});
}

void chain_unexpect(const struct kv *kv, uint32_t task_id, uint64_t index,
		    const struct chain_key *chain)
{
	uint8_t key[PASSED_KEY];

	passed_key(key, task_id, index, chain);
	kv->del(kv->ctx, (struct bytes){key, sizeof(key)});
}

static struct chain_key expected_chain(const uint8_t *key)
{
	struct chain_key out = {.data = {KEY_CHAIN}, .len = CHAIN_KEY};
	struct bytes all = {key, PASSED_KEY};

	put_u32_be(out.data + 1, task_connection(key_get_u32(all, 1)));
	memcpy(out.data + 5, key + 13, 4 + CHAIN_DIGEST);
	return out;
}

bool chain_passed(const struct kv *kv, uint32_t task_id, uint64_t upto,
		  uint64_t *index, struct chain_key *out)
{
	struct key from = key_of_u32(KEY_CHAIN_PASSED, task_id);
	uint8_t after[PASSED_KEY];
	struct bytes found, v;

	passed_key(after, task_id, *index, out);
	if (!kv->seek(kv->ctx, (struct bytes){after, sizeof after}, true,
		      &found, &v) ||
	    found.len != PASSED_KEY ||
	    memcmp(found.data, from.data, from.len) != 0 ||
	    get_u64_be(found.data + 5) > upto)
		return false;
	*index = get_u64_be(found.data + 5);
	*out = expected_chain(found.data);
	return true;
}

bool chain_is_expected(const struct kv *kv, uint32_t task_id, uint64_t index)
{
	const struct key task = key_of_u32(KEY_CHAIN_PASSED, task_id);
	uint8_t from[PASSED_KEY];
	const size_t len = task.len + sizeof index;
	struct bytes found, v;

	memcpy(from, task.data, task.len);
	put_u64_be(from + task.len, index);
	return kv->seek(kv->ctx, (struct bytes){from, len}, false, &found,
			&v) &&
	       found.len == PASSED_KEY && memcmp(found.data, from, len) == 0;
}

uint64_t chain_forget_expected(const struct kv *kv)
{
	uint8_t at[PASSED_KEY] = {KEY_CHAIN_PASSED};
	uint64_t n = 0;
	struct bytes found, v;
	struct letter_chain c;
	size_t len = 1;

	while (kv->seek(kv->ctx, (struct bytes){at, len}, len > 1, &found,
			&v) &&
	       found.len == PASSED_KEY && found.data[0] == KEY_CHAIN_PASSED) {
		memcpy(at, found.data, PASSED_KEY);
		len = PASSED_KEY;
		struct chain_key chain = expected_chain(at);
		if (chain_read(kv, &chain, &c))
			continue;
		kv->del(kv->ctx, (struct bytes){at, len});
		n++;
	}
	return n;
}

/* -- is it parked? --------------------------------------------------------- */
enum ledger_parking ledger_parking(const struct kv *kv,
				   const struct ledger_place *p)
{
	struct chain_key key = chain_of(p->connection_id, p->table_id, p->key);
	struct chain_key link = chain_link(&key, p->index, p->ordinal);
	struct letter_chain c;
	struct bytes v;

	if (!chain_read(kv, &key, &c))
		c = (struct letter_chain){0};
	else if (kv->get(kv->ctx, chain_bytes(&link), &v))
		return PARKING_TAKEN;
	if (c.first_id == 0)
		return ledger_untold(kv, p->connection_id, p->table_id, p->key)
			       ? PARKING_WAITS
			       : PARKING_NONE;
	if (c.replay_at == 0 || p->index < c.replay_at)
		return PARKING_WAITS;
	if (c.again_id &&
	    (p->index > c.again_index ||
	     (p->index == c.again_index && p->ordinal > c.again_ordinal)))
		return PARKING_WAITS;
	return p->index == c.replay_at ? PARKING_REPLAY : PARKING_NONE;
}

uint64_t ledger_parked(const struct kv *kv, uint32_t connection_id,
		       uint32_t table_id, struct bytes key)
{
	struct chain_key name = chain_of(connection_id, table_id, key);
	struct letter_chain c;

	return chain_read(kv, &name, &c) ? c.first_id : 0;
}
