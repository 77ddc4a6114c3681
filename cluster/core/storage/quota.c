#include "cluster/core/storage/quota.h"

#include <inttypes.h>

#include "cluster/core/control/control_internal.h"

const char *quota_name(enum quota_store store)
{
	return store == QUOTA_LOG ? "log" : "state";
}

void quota_read(const struct kv *kv, uint64_t bytes[QUOTA__N])
{
	struct bytes record = {0};
	const bool is_set = key_get(kv, key_table(KEY_QUOTA), &record);

	CHECK(!is_set || record.len >= sizeof(uint64_t) * QUOTA__N);
	for (size_t i = 0; i < QUOTA__N; i++)
		bytes[i] = is_set ? get_u64(record.data + 8 * i) : 0;
}

void quota_take(struct control_turn *t, const Synod__Command__Quota *in)
{
	const struct control_note note = {.type = "limit_changed",
					  .time_us = in->time_us};
	const char *which = in->store[0] ? in->store : "log and state";
	uint64_t bytes[QUOTA__N];
	uint8_t record[sizeof bytes];
	bool is_named = false;

	quota_read(t->kv, bytes);
	for (size_t i = 0; i < QUOTA__N; i++) {
		const bool is_meant =
			!in->store[0] ||
			strcmp(in->store, quota_name((enum quota_store)i)) == 0;
		put_u64(record + 8 * i, is_meant ? in->bytes : bytes[i]);
		is_named |= is_meant;
	}
	if (!is_named || in->bytes > QUOTA_BYTES_MAX ||
	    (in->bytes && in->bytes < QUOTA_BYTES_MIN)) {
		control_refuse(
			t, ERR_INVALID,
			"a limit must be for log or state, and between 16MiB and 16TiB; "
			"nothing was changed");
		return;
	}
	key_put(t->kv, key_table(KEY_QUOTA),
		(struct bytes){record, sizeof record});
	if (in->bytes)
		control_say(t, &note, "%s: %" PRIu64 " MiB on every node",
			    which, in->bytes >> 20);
	else
		control_say(t, &note,
			    "%s: reset to the limits in the node files", which);
}
