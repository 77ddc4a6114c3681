#include "connectors/common/adapter/tombstone.h"

#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/delete_queue.h"

#define TOMBSTONE_US (3 * 86400 * INT64_C(1000000))

enum { PRUNE_STEPS = 4 }; /* tombstones examined for each new one */

/* A tombstone holds two i64 times: that of the delete and of its receipt. */
static bool is_expired(const struct adapter *c, struct bytes value)
{
	return adapter_wall(c) - (int64_t)get_u64(value.data + 8) >
	       TOMBSTONE_US;
}

/*
 * Deletes expired tombstones among the few that follow a new one. Their keys
 * are digests, so these are a random sample.
 */
static void prune(struct adapter *c, struct state_key at)
{
	struct bytes value;

	for (int i = 0;
	     i < PRUNE_STEPS &&
	     state_view_next(&c->view, &at, STATE_KEY_HEAD, &c->turn, &value);
	     i++)
		if (is_expired(c, value))
			state_view_delete(&c->view, &at);
}

bool adapter_tombstone_rejects(struct adapter *c, const struct resource *s,
			       const struct service_record *r)
{
	uint8_t digest[8], times[16];
	struct id_map_entry entry;
	struct bytes value;

	put_u64(digest, digest64(r->id.data, r->id.len));
	const struct state_key name =
		state_key(PREFIX_GONE, s->entries.number,
			  (struct bytes){digest, sizeof digest});

	if (r->state == RECORD_DELETED) {
		put_u64(times, (uint64_t)(r->changed_us ? r->changed_us
							: adapter_wall(c)));
		put_u64(times + 8, (uint64_t)adapter_wall(c));
		state_view_put(&c->view, &name,
			       (struct bytes){times, sizeof times});
		prune(c, name);
		return false;
	}
	return (!id_map_by_id(&s->entries, r->id, &entry) ||
		delete_queue_has(s, r->id)) &&
	       state_view_get(&c->view, &name, &c->turn, &value) &&
	       !is_expired(c, value) &&
	       r->changed_us <= (int64_t)get_u64(value.data);
}
