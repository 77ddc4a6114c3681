#include "cluster/core/ledger/ledger.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/ledger/dead_letter/rekeyed.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/foreign_echo.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/successor.h"
#include "cluster/core/ledger/row_filter/part.h"

/* Outcomes that one call forgets. */
enum { FORGET_MAX = 256 };

void ledger_init(struct ledger *l)
{
	*l = (struct ledger){0};
}

void ledger_free(struct ledger *l)
{
	memory_free(l->memory);
	outcome_writer_free(&l->outcome);
	value_buf_free(&l->scratch);
	ledger_init(l);
}

void ledger_reset(struct ledger *l)
{
	CHECK(!l->is_dirty); /* a reset between apply and flush loses figures */
	ledger_free(l);
}

/* -- outcomes -------------------------------------------------------------- */
struct bytes ledger_outcome(struct ledger *l)
{
	return outcome_bytes(&l->outcome);
}

struct bytes ledger_read_outcome(const struct kv *kv, uint64_t index)
{
	struct bytes v;

	if (!key_get(kv, key_of_u64(KEY_OUTCOME, index), &v))
		return (struct bytes){0};
	return v;
}

void ledger_forget(struct ledger *l, const struct kv *kv, uint64_t index)
{
	struct bytes v;

	(void)l;
	for (int i = 0; i < FORGET_MAX; i++) {
		struct key at = key_table(KEY_OUTCOME);

		if (!key_next(kv, &at, 9, &v) ||
		    get_u64_be(at.data + 1) > index)
			return;
		outcome_archive_add(kv, get_u64_be(at.data + 1), v);
		key_del(kv, at);
	}
}

/* -- what is declared has changed ------------------------------------------ */
/* The first u32 of the next record behind at that is of this letter. */
static bool next_group(const struct kv *kv, const struct key *at,
		       struct bytes *found)
{
	struct bytes v;

	return kv->seek(kv->ctx, key_bytes(at), false, found, &v) &&
	       found->len >= 5 && found->data[0] == at->data[0];
}

void ledger_delete_found(const struct kv *kv, struct bytes found)
{
	uint8_t key[LIMIT_KEY_BYTES];

	CHECK(found.len <= sizeof(key));
	memcpy(key, found.data, found.len); /* the delete may move it */
	kv->del(kv->ctx, (struct bytes){key, found.len});
}

void ledger_forget_tables(const struct ledger_world *w, enum key_letter letter)
{
	struct key at = key_table(letter);
	struct bytes v;

	while (key_next(w->kv, &at, 5, &v))
		if (!catalog_table(w->catalog, key_id(&at)))
			key_del(w->kv, at);
}

static bool has_versions(const struct ledger_world *w, uint32_t table_id)
{
	const struct catalog_table *t = catalog_table(w->catalog, table_id);

	return t && (t->is_current || t->successor_id) && t->is_two_way;
}

/* A capture that lags this far can still bring a concurrent change. */
static bool is_unseen(struct ledger *l, const struct ledger_world *w,
		      const struct catalog_table *successor, struct bytes name)
{
	struct ledger_row *r = &l->memory->row;
	struct row_key key = {.len = name.len};

	memcpy(key.data, name.data, name.len);
	row_load(r, w->kv, &key);
	return r->wait_id &&
	       r->wait_index >
		       memory_seen(l->memory, task_apply_id(successor->sync->id,
							    r->wait_id));
}

static void follow_rows(struct ledger *l, const struct ledger_world *w)
{
	struct key at = key_table(KEY_ROW);
	const struct catalog_table *successor = NULL;
	uint32_t last_id = 0;
	struct bytes found;

	while (next_group(w->kv, &at, &found)) {
		uint32_t table_id = key_get_u32(found, 1);
		if (has_versions(w, table_id)) {
			if (table_id == UINT32_MAX)
				return;
			at = key_of_u32(KEY_ROW, table_id + 1);
			continue;
		}
		if (table_id != last_id)
			successor = rekeyed_successor(w->catalog, table_id);
		last_id = table_id;
		const bool is_lost =
			successor && is_unseen(l, w, successor, found);

		if (successor) /* reading the record may have moved its key */
			found = row_key_bytes(&l->memory->row.key);
		l->figures.n_rows--;
		l->memory->counts.n_emptied -= found.len == ROW_KEY_HEAD;
		ledger_delete_found(w->kv, found);
		if (is_lost)
			successor_report(w, table_id, l->memory->row.stamp_us);
	}
}

static void follow_touched(const struct ledger_world *w)
{
	struct key at = key_table(KEY_WAITERS);
	struct bytes found;

	while (next_group(w->kv, &at, &found)) {
		uint32_t sync_id = key_get_u32(found, 1);
		if (!catalog_sync(w->catalog, sync_id)) {
			ledger_delete_found(w->kv, found);
			continue;
		}
		if (sync_id == UINT32_MAX)
			return;
		at = key_of_u32(KEY_WAITERS, sync_id + 1);
	}
}

static void follow_tasks(struct ledger *l, const struct ledger_world *w)
{
	struct key at = key_table(KEY_POSITION);
	struct bytes v;

	while (key_next(w->kv, &at, 5, &v)) {
		uint32_t id = key_id(&at);
		if (tasks_find(w->tasks, id))
			continue;
		memory_forget_task(l, w->kv, id);
		if (task_kind(id) == TASK_APPLY)
			difference_forget(l, w->kv, id);
	}
	foreign_echo_prune(w);
}

/* Differences may wait without an echo ever having come. */
static void follow_waiting(struct ledger *l, const struct ledger_world *w)
{
	struct key at = key_table(KEY_DIFFERENCE);
	struct bytes found;

	while (next_group(w->kv, &at, &found)) {
		uint32_t id = key_get_u32(found, 1);
		if (!tasks_find(w->tasks, id))
			difference_forget(l, w->kv, id);
		if (id == UINT32_MAX)
			return;
		at = key_of_u32(KEY_DIFFERENCE, id + 1);
	}
}

void ledger_follow(struct ledger *l, const struct ledger_world *w)
{
	turn_begin(l, w);
	follow_tasks(l, w);
	follow_waiting(l, w);
	follow_rows(l, w);
	follow_touched(w);
	base_forget(w);
	register_forget(w);
	cascade_forget(w);
	replay_forget(l, w);
	unread_forget(l, w);
	emptied_forget(l, w);
	paused_forget(l, w);
	journal_forget(l, w);
	erasure_bind_tables(w);
	turn_end(l, w);
}
