#include "cluster/core/control/control.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/command.pb-c.h"
#include "proto/level.h"

/* What is read here was written by control.c and checked by the store: another
 * shape is a bug, not an input. */

static void name_copy(char out[LIMIT_NAME_BYTES + 1], const uint8_t *data,
		      size_t len)
{
	CHECK(len <= LIMIT_NAME_BYTES);
	memset(out, 0, LIMIT_NAME_BYTES + 1);
	if (len)
		memcpy(out, data, len);
}

void control_summary(const struct kv *kv, struct control_summary *out)
{
	struct bytes v;

	*out = (struct control_summary){0};
	if (!key_get(kv, key_table(KEY_SUMMARY), &v))
		return;
	CHECK(v.len == CONTROL_SUMMARY_BYTES ||
	      v.len == CONTROL_SUMMARY_BYTES + sizeof out->log_bytes);
	CHECK(get_u64(v.data) == CONTROL_FORMAT);
	out->applied_index = get_u64(v.data + 8);
	out->digest = get_u64(v.data + 16);
	out->n_appends = get_u64(v.data + 24);
	out->append_bytes = get_u64(v.data + 32);
	out->n_events = get_u64(v.data + 40);
	out->n_members = get_u64(v.data + 48);
	out->n_clusters = get_u64(v.data + 56);
	out->n_others = get_u64(v.data + 64);
	out->n_bad = get_u64(v.data + 72);
	out->n_events_retained = get_u64(v.data + 80);
	if (v.len > CONTROL_SUMMARY_BYTES)
		out->log_bytes = get_u64(v.data + CONTROL_SUMMARY_BYTES);
}

uint64_t control_floor(const struct kv *kv)
{
	struct bytes v;

	if (!key_get(kv, key_table(KEY_FLOOR), &v))
		return 0;
	CHECK(v.len == sizeof(uint64_t));
	return get_u64(v.data);
}

static bool next_outcome(const struct kv *kv, struct key *at, uint64_t last,
			 struct bytes *outcome)
{
	return key_next(kv, at, 1 + sizeof last, outcome) &&
	       get_u64_be(at->data + 1) <= last;
}

uint64_t control_find_fitting_floor(const struct kv *kv, uint64_t low,
				    uint64_t bytes)
{
	struct key at = key_table(KEY_OUTCOME);
	struct bytes outcome;
	uint64_t total = 0, floor = 0;

	while (next_outcome(kv, &at, low, &outcome))
		total += outcome.len;
	at = key_table(KEY_OUTCOME);
	while (total > bytes && next_outcome(kv, &at, low, &outcome)) {
		total -= outcome.len;
		floor = get_u64_be(at.data + 1);
	}
	return floor;
}

uint32_t control_level(const struct kv *kv)
{
	struct bytes v;

	if (!key_get(kv, key_table(KEY_LEVEL), &v))
		return LEVEL_FIRST;
	CHECK(v.len == CONTROL_LEVEL_BYTES);
	return get_u32(v.data);
}

bool control_cluster(const struct kv *kv, struct control_cluster *out)
{
	struct bytes v;

	if (!key_get(kv, key_table(KEY_CLUSTER), &v))
		return false;
	CHECK(v.len > 24);
	memcpy(out->id, v.data, CONTROL_ID_BYTES);
	out->index = get_u64(v.data + 16);
	name_copy(out->name, v.data + 24, v.len - 24);
	out->is_refounded = key_get(
		kv, (struct key){{KEY_TAKEOVER, TAKEOVER_KEY_ORIGIN}, 2}, &v);
	CHECK(!out->is_refounded || v.len == CONTROL_ID_BYTES);
	memcpy(out->origin_id, out->is_refounded ? v.data : out->id,
	       CONTROL_ID_BYTES);
	return true;
}

static void member_read(uint64_t id, struct bytes v, struct control_member *out)
{
	size_t at = 17;

	CHECK(v.len > at);
	*out = (struct control_member){.id = id};
	out->incarnation = get_u64(v.data);
	out->index = get_u64(v.data + 8);
	out->n_retired = v.data[16];
	CHECK(out->n_retired <= CONTROL_RETIRED);
	CHECK(v.len > at + 8 * (size_t)out->n_retired);
	for (unsigned i = 0; i < out->n_retired; i++, at += 8)
		out->retired[i] = get_u64(v.data + at);
	name_copy(out->name, v.data + at, v.len - at);
}

bool control_member(const struct kv *kv, uint64_t id,
		    struct control_member *out)
{
	struct bytes v;

	if (!key_get(kv, key_of_u64(KEY_MEMBER, id), &v))
		return false;
	member_read(id, v, out);
	return true;
}

size_t control_members(const struct kv *kv, struct control_member *out,
		       size_t max)
{
	struct key at = key_of_u64(KEY_MEMBER, 0);
	struct bytes v;
	size_t n = 0;

	while (n < max && key_seek(kv, &at, n > 0, CONTROL_TABLE_KEY, &v))
		member_read(get_u64_be(at.data + 1), v, &out[n++]);
	return n;
}

static void text_copy(char *out, size_t max, const char *text)
{
	size_t len = strlen(text);

	CHECK(len <= max);
	memcpy(out, text, len + 1);
}

static void event_read(uint64_t index, struct bytes v,
		       struct control_event *out)
{
	Synod__Command__Event *e =
		synod__command__event__unpack(NULL, v.len, v.data);

	CHECK(e);
	*out = (struct control_event){.index = index,
				      .detect_us = e->detect_us,
				      .elect_us = e->elect_us,
				      .assign_us = e->assign_us,
				      .first_change_us = e->first_change_us,
				      .time_us = e->time_us,
				      .n_rows = e->n_rows};
	text_copy(out->type, CONTROL_EVENT_TYPE_MAX, e->type);
	text_copy(out->node, LIMIT_NAME_BYTES, e->node);
	text_copy(out->text, CONTROL_EVENT_TEXT_MAX, e->text);
	text_copy(out->connection, LIMIT_NAME_BYTES, e->connection);
	text_copy(out->sync, LIMIT_NAME_BYTES, e->sync);
	text_copy(out->table, ERR_TABLE_MAX - 1, e->table);
	text_copy(out->column, ERR_COLUMN_MAX - 1, e->column);
	text_copy(out->key, ERR_KEY_MAX - 1, e->key);
	synod__command__event__free_unpacked(e, NULL);
}

size_t control_events(const struct kv *kv, uint64_t after_index,
		      struct control_event *out, size_t max)
{
	struct key at = key_of_u64(KEY_EVENT, after_index);
	struct bytes v;
	size_t n = 0;

	while (n < max && key_next(kv, &at, CONTROL_TABLE_KEY, &v))
		event_read(get_u64_be(at.data + 1), v, &out[n++]);
	return n;
}
