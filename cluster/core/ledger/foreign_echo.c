#include "cluster/core/ledger/foreign_echo.h"

#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "proto/level.h"

enum { WRITER_OFFSET = 5, ECHO_KEY_BYTES = 9 };

static struct key foreign_echo_key(uint32_t source_id, uint32_t task_id)
{
	struct key k = key_of_u32(KEY_FOREIGN_ECHO, source_id);

	key_u32(&k, task_id);
	return k;
}

static uint32_t writer_in_key(const struct key *k)
{
	return key_get_u32(key_bytes(k), WRITER_OFFSET);
}

void foreign_echo_record(const struct ledger_world *w, uint32_t source_id,
			 uint32_t task_id)
{
	static const uint8_t format = 1;
	struct bytes value;

	if (task_connection(task_id) == source_id ||
	    w->level < LEVEL_COMPLETE_LOG || task_kind(task_id) != TASK_APPLY ||
	    !tasks_find(w->tasks, task_id))
		return;
	const struct key k = foreign_echo_key(source_id, task_id);

	if (!key_get(w->kv, k, &value))
		key_put(w->kv, k, (struct bytes){&format, sizeof format});
}

uint32_t foreign_echo_next(const struct kv *kv, uint32_t source_id,
			   uint32_t after_id)
{
	struct key at = foreign_echo_key(source_id, after_id);
	struct bytes value;

	if (!key_next(kv, &at, ECHO_KEY_BYTES, &value) ||
	    key_id(&at) != source_id)
		return 0;
	return writer_in_key(&at);
}

void foreign_echo_prune(const struct ledger_world *w)
{
	struct key at = key_table(KEY_FOREIGN_ECHO);
	struct bytes value;

	while (key_next(w->kv, &at, ECHO_KEY_BYTES, &value))
		if (!tasks_find(w->tasks, writer_in_key(&at)) ||
		    !tasks_find(w->tasks, task_capture_id(key_id(&at))))
			key_del(w->kv, at);
}
