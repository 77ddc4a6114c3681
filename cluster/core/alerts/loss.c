#include "cluster/core/alerts/loss.h"

#include "base/phrase.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/ambiguous.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/level.h"
#include "proto/rebuilt.h"
#include "proto/withheld.h"

enum { LOSS_KEY_BYTES = 13, LOSS_HEAD_BYTES = 16, LOSS_TEXTS = 3 };

static struct key key_of_loss(uint32_t sync_id, uint32_t table_id,
			      uint32_t connection_id)
{
	struct key k = key_of_u32(KEY_LOSS, sync_id);

	key_u32(&k, table_id);
	key_u32(&k, connection_id);
	return k;
}

bool loss_next(const struct kv *kv, uint32_t sync_id, struct loss *loss)
{
	struct key k =
		key_of_loss(sync_id, loss->table_id, loss->connection_id);
	char *const texts[LOSS_TEXTS] = {loss->table, loss->target, loss->text};
	struct bytes v;

	if (!key_next(kv, &k, LOSS_KEY_BYTES, &v) || key_id(&k) != sync_id)
		return false;
	CHECK(v.len > LOSS_HEAD_BYTES);
	loss->table_id = key_get_u32(key_bytes(&k), 5);
	loss->connection_id = key_get_u32(key_bytes(&k), 9);
	loss->index = get_u64(v.data);
	loss->time_us = (int64_t)get_u64(v.data + 8);
	for (size_t i = 0, at = LOSS_HEAD_BYTES; i < LOSS_TEXTS; i++)
		at = key_text_read(v, at, texts[i], TASK_TEXT_MAX - 1);
	return true;
}

uint64_t loss_index(const struct kv *kv, const struct catalog_table *table,
		    uint32_t connection_id)
{
	const struct key k =
		key_of_loss(table->sync->id, table->table->id, connection_id);
	struct bytes v;

	return key_get(kv, k, &v) ? get_u64(v.data) : 0;
}

bool loss_raise(const struct ledger_world *w, const struct loss *loss,
		const char *text)
{
	const struct catalog_table *t =
		catalog_table(w->catalog, loss->table_id);
	uint8_t record[LOSS_HEAD_BYTES + LOSS_TEXTS * (2 + TASK_TEXT_MAX)];
	size_t len = LOSS_HEAD_BYTES;

	if (w->level < LEVEL_COMPLETE_LOG || !t ||
	    !catalog_sync(w->catalog, t->sync->id))
		return false;
	const char *const texts[LOSS_TEXTS] = {
		t->table->name,
		catalog_name(w->catalog, loss->connection_id, ""), text};

	put_u64(record, w->index);
	put_u64(record + 8, (uint64_t)loss->time_us);
	for (size_t i = 0; i < LOSS_TEXTS; i++) {
		char cut[TASK_TEXT_MAX];

		task_text_set(cut, texts[i]);
		len = key_text_write(record, len, cut);
	}
	key_put(w->kv,
		key_of_loss(t->sync->id, loss->table_id, loss->connection_id),
		(struct bytes){record, len});
	return true;
}

static void take_notice(struct control_turn *t, const Synod__Command__Loss *in)
{
	const struct ledger_world w = control_world(t);
	const struct loss loss = {.table_id = in->table_id,
				  .connection_id = in->connection_id,
				  .time_us = in->time_us};

	if (!loss_raise(&w, &loss, in->text)) {
		control_refuse(
			t, ERR_NOTFOUND,
			"the table does not exist any more; the notice was ignored");
		return;
	}
	const struct catalog_table *table =
		catalog_table(w.catalog, in->table_id);
	const struct control_note note = {
		.type = "changes_missed",
		.time_us = in->time_us,
		.about = {.connection = catalog_name(w.catalog,
						     in->connection_id, NULL),
			  .sync = table->sync->name,
			  .table = table->table->name}};

	control_say(t, &note, "%s, table %s on %s: %s", note.about.sync,
		    note.about.table,
		    catalog_name(w.catalog, in->connection_id, "all targets"),
		    in->text);
}

static void take_acknowledgment(struct control_turn *t,
				const Synod__Command__Loss *in)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, in->sync_id);
	struct loss loss = {0};
	size_t n = 0;

	while (sync && loss_next(t->kv, sync->id, &loss)) {
		if (loss.index > in->acknowledged_index ||
		    (in->table_id && in->table_id != loss.table_id))
			continue;
		key_del(t->kv, key_of_loss(sync->id, loss.table_id,
					   loss.connection_id));
		n++;
	}
	if (n == 0)
		return;
	const struct control_note note = {
		.type = "loss_acknowledged",
		.time_us = in->time_us,
		.about = {.sync = sync->name, .n_rows = n}};

	control_say(t, &note, "%s: %zu notice%s%s%s", sync->name, n,
		    phrase_s(n), in->author[0] ? " by " : "", in->author);
}

void loss_take(struct control_turn *t, const Synod__Command__Loss *in)
{
	if (in->acknowledged_index)
		take_acknowledgment(t, in);
	else
		take_notice(t, in);
}

static void note_reload(struct control_turn *t, const struct catalog_table *old,
			const Synod__Definition__Sync *sync, int64_t time_us)
{
	const Synod__Definition__Table *now =
		lookup_table_named(sync, old->table->name);
	const struct tasks_pause *p =
		tasks_pause_of(&t->c->tasks, old->sync->id, old->table->id);
	const bool was_stopped = p && p->code == ERR_SCHEMA &&
				 (p->blind || t->c->level >= LEVEL_DEPLOYS);
	const struct ledger_world w = control_world(t);
	struct loss notice = {.table_id = old->table->id, .time_us = time_us};

	for (size_t i = 0; now && !now->n_predecessor_ids && i < now->n_sides;
	     i++) {
		const Synod__Definition__Side *s = now->sides[i];
		const bool is_compared = rebuilt_from_own_rows(now) ||
					 (!s->is_source && !s->wants_history &&
					  !catalog_is_load_off(sync));

		notice.connection_id = s->connection_id;
		if ((old->targets & catalog_bit(s->connection_id)) &&
		    !is_compared &&
		    (was_stopped ||
		     withheld_from(old->table, sync, s->connection_id)))
			loss_raise(
				&w, &notice,
				"changes between a schema change and the table's reload were not replicated, "
				"and a reload brings no deletes");
	}
}

/* Only a target that Synod migrates has a migration record. */
static bool mirrors_drops(const struct kv *kv,
			  const Synod__Definition__Sync *sync,
			  uint32_t target_id)
{
	Synod__Command__Migration *m =
		migration_read(kv, task_apply_id(sync->id, target_id));
	const bool is_migrated = m != NULL;

	migration_record_free(m);
	return sync->mirrored_id && is_migrated;
}

/* Until the table leaves its sync, it may come back and be resynchronized. */
static void note_unread(struct control_turn *t, const struct catalog_table *old,
			const Synod__Definition__Sync *sync, int64_t time_us)
{
	const struct tasks_pause *p =
		tasks_pause_of(&t->c->tasks, old->sync->id, old->table->id);
	const struct ledger_world w = control_world(t);
	struct loss notice = {.table_id = old->table->id, .time_us = time_us};

	/* A mirror's migrated side has dropped the table first. */
	const uint32_t migrated_id =
		t->c->level >= LEVEL_DEPLOYS ? old->sync->mirrored_id : 0;

	if (!p || p->code != PAUSE_MISSING_UNREAD ||
	    lookup_table_named(sync, old->table->name))
		return;
	for (size_t i = 0; i < old->table->n_sides; i++) {
		const Synod__Definition__Side *s = old->table->sides[i];

		notice.connection_id = s->connection_id;
		if (s->is_target && s->connection_id != p->connection_id &&
		    s->connection_id != migrated_id &&
		    !mirrors_drops(t->kv, old->sync, s->connection_id))
			loss_raise(
				&w, &notice,
				"the table was dropped before it was captured to its end, "
				"so rows or changes may be missing");
	}
}

void loss_note_revision(struct control_turn *t, const struct catalog *after,
			int64_t time_us)
{
	const struct ledger_world w = control_world(t);
	const struct catalog_table *old;

	if (t->c->level < LEVEL_COMPLETE_LOG)
		return;
	ambiguous_note_revision(&t->c->ledger, &w, after, time_us);
	for (size_t i = 0; (old = catalog_at(t->c->catalog, i)); i++) {
		if (!old->is_current || catalog_current(after, old->table->id))
			continue;
		const Synod__Definition__Sync *sync =
			catalog_sync(after, old->sync->id);

		note_reload(t, old, sync, time_us);
		note_unread(t, old, sync, time_us);
	}
}

void loss_follow(const struct ledger_world *w)
{
	struct key at = key_table(KEY_LOSS);
	struct bytes v;

	while (key_next(w->kv, &at, LOSS_KEY_BYTES, &v))
		if (!catalog_sync(w->catalog, key_id(&at)))
			key_del(w->kv, at);
}
