#include "cluster/core/delivery/outcome_archive.h"

#include "cluster/core/control/key.h"
#include "proto/limits.h"
#include "proto/value.h"

enum {
	SUMMARY_BYTES = 16,
	KEY_BYTES = 9,
	RECORD_EXTRA_BYTES = 32, /* about what the store adds to each */
	TRIM_RECORDS = 4096,
};

bool outcome_archive_get(const struct kv *kv, struct outcome_archive *out)
{
	struct bytes v;

	if (!key_get(kv, key_table(KEY_OUTCOME_ARCHIVE), &v))
		return false;
	CHECK(v.len == SUMMARY_BYTES);
	*out = (struct outcome_archive){get_u64(v.data), get_u64(v.data + 8)};
	return true;
}

static void put_archive(const struct kv *kv, const struct outcome_archive *a)
{
	uint8_t buf[SUMMARY_BYTES];

	put_u64(buf, a->floor);
	put_u64(buf + 8, a->bytes);
	key_put(kv, key_table(KEY_OUTCOME_ARCHIVE),
		(struct bytes){buf, sizeof buf});
}

struct bytes outcome_archive_read(const struct kv *kv, uint64_t index)
{
	struct bytes v;

	if (key_get(kv, key_of_u64(KEY_OUTCOME_ARCHIVE, index), &v) ||
	    key_get(kv, key_of_u64(KEY_OUTCOME, index), &v))
		return v;
	return (struct bytes){0};
}

void outcome_archive_begin(const struct kv *kv, uint64_t floor)
{
	put_archive(kv, &(struct outcome_archive){.floor = floor});
}

void outcome_archive_replace(const struct kv *kv, uint64_t index,
			     struct bytes outcome)
{
	struct key key = key_of_u64(KEY_OUTCOME_ARCHIVE, index);
	struct outcome_archive a;
	struct bytes old;

	if (outcome_archive_get(kv, &a) && key_get(kv, key, &old)) {
		a.bytes -= old.len + RECORD_EXTRA_BYTES;
		a.bytes += outcome.len ? outcome.len + RECORD_EXTRA_BYTES : 0;
		put_archive(kv, &a);
	} else {
		key = key_of_u64(KEY_OUTCOME, index);
	}
	if (outcome.len)
		key_put(kv, key, outcome);
	else
		key_del(kv, key);
}

void outcome_archive_add(const struct kv *kv, uint64_t index,
			 struct bytes outcome)
{
	struct value_buf copy = {0};
	struct outcome_archive a;

	value_buf_set(&copy, outcome);
	if (outcome_archive_get(kv, &a) && index > a.floor) {
		key_put(kv, key_of_u64(KEY_OUTCOME_ARCHIVE, index),
			value_buf_view(&copy));
		a.bytes += copy.len + RECORD_EXTRA_BYTES;
		put_archive(kv, &a);
		outcome_archive_trim(kv, LIMIT_OUTCOME_ARCHIVE_BYTES);
	}
	value_buf_free(&copy);
}

void outcome_archive_trim(const struct kv *kv, uint64_t bytes_max)
{
	struct outcome_archive a;
	struct bytes v;

	if (!outcome_archive_get(kv, &a) || a.bytes <= bytes_max)
		return;
	for (int i = 0; i < TRIM_RECORDS && a.bytes > bytes_max; i++) {
		struct key at = key_of_u64(KEY_OUTCOME_ARCHIVE, a.floor);

		CHECK(key_next(kv, &at, KEY_BYTES, &v));
		a.floor = get_u64_be(at.data + 1);
		a.bytes -= v.len + RECORD_EXTRA_BYTES;
		key_del(kv, at);
	}
	put_archive(kv, &a);
}

bool outcome_archive_drop(const struct kv *kv, uint64_t upto)
{
	struct outcome_archive a;
	struct bytes v;

	if (!outcome_archive_get(kv, &a))
		return true;
	for (int i = 0; i < TRIM_RECORDS && a.floor < upto; i++) {
		struct key at = key_of_u64(KEY_OUTCOME_ARCHIVE, a.floor);

		if (!key_next(kv, &at, KEY_BYTES, &v) ||
		    get_u64_be(at.data + 1) > upto) {
			a.floor = upto;
			break;
		}
		a.floor = get_u64_be(at.data + 1);
		a.bytes -= v.len + RECORD_EXTRA_BYTES;
		key_del(kv, at);
	}
	put_archive(kv, &a);
	return a.floor >= upto;
}
