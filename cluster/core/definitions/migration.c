#include "cluster/core/definitions/migration.h"

#include <stdlib.h>

#include "cluster/core/control/control_internal.h"
#include "cluster/core/ledger/resync/resync.h"

enum { MIGRATION_KEY_BYTES = 1 + 4, MIGRATION_HEAD_BYTES = 8 };

static void request_resyncs(const struct ledger_world *w,
			    const Synod__Command__Migration *in)
{
	const uint32_t connection_id = task_connection(in->task_id);

	for (size_t i = 0; i < in->n_resync_ids; i++) {
		const struct catalog_table *t =
			catalog_current(w->catalog, in->resync_ids[i]);
		const Synod__Definition__Side *side =
			t ? catalog_side(t, connection_id) : NULL;

		if (side && !side->is_source)
			resync_replica_request(
				w, (struct resync_replica){
					   .table_id = t->table->id,
					   .connection_id = connection_id});
	}
}

void migration_take(struct control_turn *t, const Synod__Command__Migration *in)
{
	if (task_kind(in->task_id) != TASK_APPLY ||
	    !tasks_is_owner(&t->c->tasks, in->task_id, in->epoch)) {
		control_refuse(
			t, ERR_CHANGED,
			"the task has another owner now, which repeats the work");
		return;
	}
	const struct ledger_world w = control_world(t);
	Synod__Command__Migration stored = *in;

	stored.epoch = 0;
	stored.n_resync_ids = 0;
	const size_t len = MIGRATION_HEAD_BYTES +
			   synod__command__migration__get_packed_size(&stored);
	uint8_t *value = mem_alloc(len);

	put_u64(value, in->tables_digest);
	synod__command__migration__pack(&stored, value + MIGRATION_HEAD_BYTES);
	key_put(t->kv, key_of_u32(KEY_MIGRATION, in->task_id),
		(struct bytes){value, len});
	free(value);
	request_resyncs(&w, in);
	t->changed |= CONTROL_CHANGED_TASKS;
}

void migration_follow(const struct ledger_world *w)
{
	struct key at = key_table(KEY_MIGRATION);
	struct bytes value;

	while (key_next(w->kv, &at, MIGRATION_KEY_BYTES, &value))
		if (!tasks_find(w->tasks, key_id(&at)))
			key_del(w->kv, at);
}

Synod__Command__Migration *migration_read(const struct kv *kv, uint32_t task_id)
{
	struct bytes value;

	if (!key_get(kv, key_of_u32(KEY_MIGRATION, task_id), &value))
		return NULL;
	CHECK(value.len >= MIGRATION_HEAD_BYTES);
	return synod__command__migration__unpack(
		NULL, value.len - MIGRATION_HEAD_BYTES,
		value.data + MIGRATION_HEAD_BYTES);
}

void migration_record_free(Synod__Command__Migration *m)
{
	synod__command__migration__free_unpacked(m, NULL);
}
