#include "cluster/core/delivery/held_export.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/core/control/control_internal.h"
#include "proto/definition.pb-c.h"

enum { HEAD_BYTES = 25, KEY_BYTES = 5 };

struct held_export held_export_of(const struct kv *kv, uint32_t table_id)
{
	struct held_export x = {0};
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_HELD_EXPORT, table_id), &v))
		return x;
	CHECK(v.len >= HEAD_BYTES && v.len < HEAD_BYTES + sizeof x.reason);
	x.id = get_u64(v.data);
	x.digest = get_u64(v.data + 8);
	x.n_missing = get_u64(v.data + 16);
	x.step = (Synod__Command__HeldExport__Step)v.data[24];
	memcpy(x.reason, v.data + HEAD_BYTES, v.len - HEAD_BYTES);
	return x;
}

static void store_export(struct control_turn *t, uint32_t table_id,
			 const struct held_export *x)
{
	uint8_t record[HEAD_BYTES + sizeof x->reason];
	const size_t len = strlen(x->reason);

	put_u64(record, x->id);
	put_u64(record + 8, x->digest);
	put_u64(record + 16, x->n_missing);
	record[24] = (uint8_t)x->step;
	memcpy(record + HEAD_BYTES, x->reason, len);
	key_put(t->kv, key_of_u32(KEY_HELD_EXPORT, table_id),
		(struct bytes){record, HEAD_BYTES + len});
}

static void say_export(struct control_turn *t, const char *type,
		       uint32_t table_id, int64_t time_us)
{
	const struct catalog_table *table =
		catalog_current(t->c->catalog, table_id);
	const struct held_export x = held_export_of(t->kv, table_id);
	const struct control_note note = {.type = type,
					  .time_us = time_us,
					  .about = {.sync = table->sync->name,
						    .table = table->table->name,
						    .n_rows = x.n_missing}};

	control_say(t, &note, "%s: export %" PRIu64 ": %s", note.about.sync,
		    x.id, x.reason);
}

/* Returns the table of the export with that id, or 0. On the way it removes the
 * records of tables that are no longer synced. */
static uint32_t find_export(struct control_turn *t, uint64_t id)
{
	struct key at = key_table(KEY_HELD_EXPORT);
	uint32_t found = 0;
	struct bytes v;

	while (key_seek(t->kv, &at, true, KEY_BYTES, &v))
		if (!catalog_current(t->c->catalog, key_id(&at)))
			key_del(t->kv, at);
		else if (get_u64(v.data) == id)
			found = key_id(&at);
	return found;
}

static void decide_export(struct control_turn *t, uint32_t table_id,
			  const Synod__Command__HeldExport *in)
{
	struct held_export x = held_export_of(t->kv, table_id);

	if (x.id && x.step == in->step)
		return;
	if (!x.id || x.step != SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD) {
		control_refuse(
			t, ERR_NOTFOUND,
			"no export with ID %" PRIu64 " is held; "
			"it may have been decided, or replaced by a newer export",
			in->id);
		return;
	}
	x.step = in->step;
	store_export(t, table_id, &x);
	say_export(t,
		   x.step == SYNOD__COMMAND__HELD_EXPORT__STEP__ACCEPT
			   ? "export_accepted"
			   : "export_rejected",
		   table_id, in->time_us);
}

/* An approval covers no more deletes than the operator was shown. */
static void hold_export(struct control_turn *t,
			const Synod__Command__HeldExport *in)
{
	struct held_export x = held_export_of(t->kv, in->table_id);

	if (x.id && x.digest == in->digest &&
	    (x.step != SYNOD__COMMAND__HELD_EXPORT__STEP__ACCEPT ||
	     in->n_missing <= x.n_missing))
		return;
	x = (struct held_export){.id = t->index,
				 .digest = in->digest,
				 .n_missing = in->n_missing};
	snprintf(x.reason, sizeof x.reason, "%.*s", (int)sizeof x.reason - 1,
		 in->reason);
	store_export(t, in->table_id, &x);
	say_export(t, "export_held", in->table_id, in->time_us);
}

void held_export_take(struct control_turn *t,
		      const Synod__Command__HeldExport *in)
{
	const uint32_t table_id = find_export(t, in->id);

	if (in->step == SYNOD__COMMAND__HELD_EXPORT__STEP__ACCEPT ||
	    in->step == SYNOD__COMMAND__HELD_EXPORT__STEP__REJECT)
		decide_export(t, table_id, in);
	else if (task_kind(in->task_id) != TASK_CAPTURE ||
		 !tasks_is_owner(&t->c->tasks, in->task_id, in->epoch) ||
		 !catalog_current(t->c->catalog, in->table_id))
		control_refuse(
			t, ERR_CHANGED,
			"the request came from a former owner of the task and was ignored, "
			"which is normal after a failover");
	else if (in->step == SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD)
		hold_export(t, in);
	else if (held_export_of(t->kv, in->table_id).digest == in->digest)
		key_del(t->kv, key_of_u32(KEY_HELD_EXPORT, in->table_id));
}
