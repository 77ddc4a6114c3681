#include "cluster/core/storage/connector_state.h"

#include "base/advice.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/ledger.h"
#include "proto/codec.h"

enum {
	SLOTS = 255,
	/* The owner of a slot is a connection ID, or one of these. */
	SLOT_FREE = 0,
	SLOT_DROPPED = 255,
	SLOT_PREFIX = 2,
	SLOT_HEAD_BYTES = 24,
	/* Few enough that the next log entry is hardly delayed. */
	CONNECTOR_STATE_GC_ENTRIES = 2048,
	/* Expired event IDs that a log entry deletes, in addition to one for
	 * each of its items. */
	SEEN_EXPIRE = 16,
	SEEN_DIGEST = 16,
	SEEN_AT_KEY = 1 + 8 + SEEN_DIGEST,
};
_Static_assert((int)CATALOG_CONNECTIONS < SLOT_DROPPED, "an owner is one byte");
_Static_assert(SLOT_PREFIX + CONNECTOR_STATE_KEY_MAX <= LIMIT_KEY_BYTES,
	       "keys fit");

struct slots {
	uint8_t owners[SLOTS];
};

/* A slot's header, which is stored under the empty key. */
struct slot_head {
	uint64_t born_index;
	uint64_t n_posts, post_bytes; /* in the inbox */
};

struct slot_key {
	uint8_t data[SLOT_PREFIX + CONNECTOR_STATE_KEY_MAX];
};

/* -- slots ----------------------------------------------------------------- */
static struct slots slots_read(const struct kv *kv)
{
	struct slots s = {0};
	struct bytes v;

	if (key_get(kv, key_table(KEY_CONNECTOR_STATE), &v)) {
		CHECK(v.len == sizeof s.owners);
		memcpy(s.owners, v.data, v.len);
	}
	return s;
}

static void slots_write(const struct kv *kv, const struct slots *s)
{
	key_put(kv, key_table(KEY_CONNECTOR_STATE),
		(struct bytes){s->owners, sizeof s->owners});
}

/* -1: none. */
static int slots_find(const struct slots *s, uint32_t owner)
{
	const uint8_t *at = memchr(s->owners, (int)owner, sizeof s->owners);

	return at ? (int)(at - s->owners) : -1;
}

static int slot_of(const struct kv *kv, uint32_t connection_id)
{
	const struct slots s = slots_read(kv);

	if (connection_id == 0 || connection_id > CATALOG_CONNECTIONS)
		return -1;
	return slots_find(&s, connection_id);
}

static struct bytes slot_key(struct slot_key *out, int slot, struct bytes key)
{
	CHECK(key.len <= CONNECTOR_STATE_KEY_MAX);
	out->data[0] = KEY_CONNECTOR_STATE;
	out->data[1] = (uint8_t)slot;
	if (key.len)
		memcpy(out->data + SLOT_PREFIX, key.data, key.len);
	return (struct bytes){out->data, SLOT_PREFIX + key.len};
}

static bool is_in_slot(struct bytes key, int slot)
{
	return key.len >= SLOT_PREFIX && key.data[0] == KEY_CONNECTOR_STATE &&
	       key.data[1] == slot;
}

static struct slot_head head_read(const struct kv *kv, int slot)
{
	struct slot_key k;
	struct bytes v = {0};

	CHECK(kv->get(kv->ctx, slot_key(&k, slot, (struct bytes){0}), &v));
	CHECK(v.len == SLOT_HEAD_BYTES);
	return (struct slot_head){get_u64(v.data), get_u64(v.data + 8),
				  get_u64(v.data + 16)};
}

static void head_write(const struct kv *kv, int slot,
		       const struct slot_head *head)
{
	uint8_t buf[SLOT_HEAD_BYTES];
	struct slot_key k;

	put_u64(buf, head->born_index);
	put_u64(buf + 8, head->n_posts);
	put_u64(buf + 16, head->post_bytes);
	kv->put(kv->ctx, slot_key(&k, slot, (struct bytes){0}),
		(struct bytes){buf, sizeof buf});
}

/* Deletes up to n_max entries. Returns true if the slot is known to be
 * empty. */
static bool slot_clear(const struct kv *kv, int slot, uint64_t n_max)
{
	struct slot_key k;
	struct bytes found, v;

	for (uint64_t i = 0; i < n_max; i++) {
		if (!kv->seek(kv->ctx, slot_key(&k, slot, (struct bytes){0}),
			      false, &found, &v) ||
		    !is_in_slot(found, slot))
			return true;
		/* The delete may move what was found. */
		CHECK(found.len <= sizeof k.data);
		memcpy(k.data, found.data, found.len);
		kv->del(kv->ctx, (struct bytes){k.data, found.len});
	}
	return false;
}

/* A slot is cleared in one step only if more than a hundred were dropped faster
 * than they could be collected. */
static int slots_take(struct slots *s, const struct kv *kv)
{
	int slot = slots_find(s, SLOT_FREE);

	if (slot >= 0)
		return slot;
	slot = slots_find(s, SLOT_DROPPED);
	CHECK(slot >= 0);
	slot_clear(kv, slot, UINT64_MAX);
	return slot;
}

void connector_state_follow(const struct kv *kv, const struct catalog *catalog,
			    uint64_t index)
{
	const struct slots before = slots_read(kv);
	struct slots s = before;

	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		int slot = slots_find(&s, id);
		bool uses_adapter = catalog_uses_adapter(catalog, id);

		if (slot >= 0 && !uses_adapter)
			s.owners[slot] = SLOT_DROPPED;
		if (slot >= 0 || !uses_adapter)
			continue;
		slot = slots_take(&s, kv);
		s.owners[slot] = (uint8_t)id;
		head_write(kv, slot, &(struct slot_head){.born_index = index});
	}
	/* If no slot is used, the state must stay identical to that of older
	 * releases. */
	if (memcmp(&s, &before, sizeof s) != 0)
		slots_write(kv, &s);
}

void connector_state_collect(const struct kv *kv)
{
	struct slots s = slots_read(kv);
	int slot = slots_find(&s, SLOT_DROPPED);

	if (slot < 0 || !slot_clear(kv, slot, CONNECTOR_STATE_GC_ENTRIES))
		return;
	s.owners[slot] = SLOT_FREE;
	slots_write(kv, &s);
}

bool connector_state_has_garbage(const struct kv *kv)
{
	const struct slots s = slots_read(kv);

	return slots_find(&s, SLOT_DROPPED) >= 0;
}

/* -- event ids that were seen ---------------------------------------------- */
static struct key seen_key(const uint8_t *digest)
{
	struct key k = key_table(KEY_SEEN);

	memcpy(k.data + 1, digest, SEEN_DIGEST);
	k.len += SEEN_DIGEST;
	return k;
}

static struct bytes seen_at_key(uint8_t out[SEEN_AT_KEY], uint64_t time_us,
				const uint8_t *digest)
{
	out[0] = KEY_SEEN_AT;
	put_u64_be(out + 1, time_us);
	memcpy(out + 9, digest, SEEN_DIGEST);
	return (struct bytes){out, SEEN_AT_KEY};
}

static bool is_expired(uint64_t then_us, int64_t now_us)
{
	return now_us > 0 && (uint64_t)now_us > then_us &&
	       (uint64_t)now_us - then_us >
		       (uint64_t)LIMIT_EVENT_ID_S * 1000000;
}

static void seen_expire(const struct kv *kv, int64_t now_us, size_t n_max)
{
	const struct key first = key_table(KEY_SEEN_AT);
	uint8_t key[SEEN_AT_KEY];
	struct bytes found, v;

	for (size_t i = 0; i < n_max; i++) {
		if (!kv->seek(kv->ctx, key_bytes(&first), false, &found, &v) ||
		    found.len != sizeof key || found.data[0] != KEY_SEEN_AT ||
		    !is_expired(get_u64_be(found.data + 1), now_us))
			return;
		memcpy(key, found.data, sizeof key);
		kv->del(kv->ctx, (struct bytes){key, sizeof key});
		key_del(kv, seen_key(key + 9));
	}
}

/* born_index distinguishes connections that have had the same ID. */
static void seen_digest(uint8_t out[SEEN_DIGEST], uint64_t born_index,
			const Synod__Command__Inbox *in, struct bytes event_id)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, born_index);
	value_buf_varint(&buf, in->connection_id);
	value_buf_put(&buf, in->table, strlen(in->table) + 1);
	value_buf_put(&buf, event_id.data, event_id.len);
	key_digest(out, value_buf_view(&buf));
	value_buf_free(&buf);
}

/* False: it was seen already. */
static bool seen_add(const struct kv *kv, const uint8_t *digest, int64_t now_us)
{
	static const uint8_t one = 1;
	uint8_t at[SEEN_AT_KEY], time[8];
	struct bytes v;

	if (key_get(kv, seen_key(digest), &v)) {
		CHECK(v.len == sizeof time);
		if (!is_expired(get_u64(v.data), now_us))
			return false;
		kv->del(kv->ctx, seen_at_key(at, get_u64(v.data), digest));
	}
	put_u64(time, (uint64_t)now_us);
	key_put(kv, seen_key(digest), (struct bytes){time, sizeof time});
	kv->put(kv->ctx, seen_at_key(at, (uint64_t)now_us, digest),
		(struct bytes){&one, 1});
	return true;
}

/* -- edits ----------------------------------------------------------------- */
static void edit_entry(const struct kv *kv, struct bytes key,
		       struct bytes value, struct slot_head *head)
{
	struct bytes old;

	if (key.data[SLOT_PREFIX] == CONNECTOR_STATE_INBOX) {
		if (kv->get(kv->ctx, key, &old)) {
			head->n_posts--;
			head->post_bytes -= old.len;
		}
		head->n_posts += value.len > 0;
		head->post_bytes += value.len;
	}
	if (value.len)
		kv->put(kv->ctx, key, value);
	else
		kv->del(kv->ctx, key);
}

void connector_state_take_batch(const struct kv *kv,
				const Synod__Command__Batch *in)
{
	struct bytes edits = codec_bytes(in->state_edits), key, value;
	struct slot_key k;

	if (edits.len == 0)
		return;
	const int slot = slot_of(kv, task_connection(in->task_id));
	CHECK(slot >= 0);
	const struct slot_head before = head_read(kv, slot);
	struct slot_head head = before;

	while (state_edit_next(&edits, &key, &value))
		edit_entry(kv, slot_key(&k, slot, key), value, &head);
	if (head.n_posts != before.n_posts ||
	    head.post_bytes != before.post_bytes)
		head_write(kv, slot, &head);
	seen_expire(kv, in->time_us, SEEN_EXPIRE);
}

static bool is_news(const struct kv *kv, const struct slot_head *head,
		    const Synod__Command__Inbox *in, struct bytes event_id)
{
	uint8_t digest[SEEN_DIGEST];

	if (event_id.len == 0)
		return true;
	seen_digest(digest, head->born_index, in, event_id);
	return seen_add(kv, digest, in->time_us);
}

int connector_state_take_inbox(const struct kv *kv, uint64_t index,
			       const Synod__Command__Inbox *in, struct err *e)
{
	const int slot = slot_of(kv, in->connection_id);
	struct inbox_message post = {
		.is_payload = in->is_payload,
		.is_link = in->is_link,
		.table = {(const uint8_t *)in->table, strlen(in->table)}};
	struct value_buf value = {0};
	struct slot_key k;

	if (slot < 0)
		return err_set(e, ERR_NOTFOUND,
			       "the connection does not accept webhooks; "
			       "check the URL that the sender uses");
	if (post.table.len == 0 || in->time_us <= 0)
		return err_set(
			e, ERR_INVALID,
			"the webhook event has no table or no timestamp" ADVICE_BUG);
	struct slot_head head = head_read(kv, slot);
	if (head.n_posts >= LIMIT_POSTS || head.post_bytes >= LIMIT_POSTS_BYTES)
		return err_set(
			e, ERR_FULL,
			"the webhook inbox of the connection is full; "
			"run synodctl status to see why its capture task is not processing it");
	for (size_t i = 0; i < in->n_items; i++) {
		struct key name = {.data = {CONNECTOR_STATE_INBOX}, .len = 1};

		if (!is_news(kv, &head, in,
			     codec_bytes(in->items[i]->event_id)))
			continue;
		key_u64(&name, index);
		key_u32(&name, (uint32_t)i);
		post.content = codec_bytes(in->items[i]->content);
		value.len = 0;
		inbox_message_write(&value, &post);
		edit_entry(kv, slot_key(&k, slot, key_bytes(&name)),
			   value_buf_view(&value), &head);
	}
	value_buf_free(&value);
	head_write(kv, slot, &head);
	seen_expire(kv, in->time_us, SEEN_EXPIRE + in->n_items);
	return 0;
}

/* -- readers --------------------------------------------------------------- */
bool connector_state_get(const struct kv *kv, uint32_t connection_id,
			 struct bytes key, struct value_buf *value)
{
	const int slot = slot_of(kv, connection_id);
	struct slot_key k;
	struct bytes v;

	if (slot < 0 || key.len == 0 || key.len > CONNECTOR_STATE_KEY_MAX ||
	    !kv->get(kv->ctx, slot_key(&k, slot, key), &v))
		return false;
	value_buf_set(value, v);
	return true;
}

bool connector_state_seek(const struct kv *kv, uint32_t connection_id,
			  struct value_buf *key, struct value_buf *value)
{
	const int slot = slot_of(kv, connection_id);
	struct bytes from = value_buf_view(key), found, v;
	/* Skip the empty key, which is the header's. An overlong key sorts
	 * after its own prefix. */
	const bool is_after =
		from.len == 0 || from.len > CONNECTOR_STATE_KEY_MAX;
	struct slot_key k;

	if (from.len > CONNECTOR_STATE_KEY_MAX)
		from.len = CONNECTOR_STATE_KEY_MAX;
	if (slot < 0 ||
	    !kv->seek(kv->ctx, slot_key(&k, slot, from), is_after, &found,
		      &v) ||
	    !is_in_slot(found, slot))
		return false;
	value_buf_set(key, (struct bytes){found.data + SLOT_PREFIX,
					  found.len - SLOT_PREFIX});
	value_buf_set(value, v);
	return true;
}

void connector_state_position(const struct kv *kv, uint32_t connection_id,
			      struct value_buf *out)
{
	value_buf_set(out, ledger_position(kv, task_capture_id(connection_id)));
}
