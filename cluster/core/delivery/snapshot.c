#include "cluster/core/delivery/snapshot.h"

#include <inttypes.h>

#include "base/phrase.h"
#include "cluster/core/control/control_internal.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { KEY_BYTES = 13 };

/* -- records --------------------------------------------------------------- */
static struct key key_of_snapshot(uint64_t id, uint32_t place)
{
	struct key k = key_of_u64(KEY_SNAPSHOT, id);

	key_u32(&k, place);
	return k;
}

static struct snapshot decode_snapshot(const struct key *k, struct bytes record)
{
	struct value_reader in = value_reader(record);
	struct snapshot s = {.id = (uint64_t)key_get_u32(key_bytes(k), 1)
					   << 32 |
				   key_get_u32(key_bytes(k), 5),
			     .place = key_get_u32(key_bytes(k), 9)};

	s.table_id = (uint32_t)value_read_varint(&in);
	s.target_id = (uint32_t)value_read_varint(&in);
	s.state = (enum snapshot_state)value_read_varint(&in);
	s.n_rows = value_read_varint(&in);
	s.n_scanned = value_read_varint(&in);
	s.n_estimate = value_read_varint(&in);
	s.rows_index = value_read_varint(&in);
	s.started_us = value_read_zigzag(&in);
	s.ended_us = value_read_zigzag(&in);
	s.author = value_read_bytes(&in);
	s.where = value_read_bytes(&in);
	s.problem = value_read_bytes(&in);
	s.filter = value_read_bytes(&in);
	s.cursor = value_read_bytes(&in);
	CHECK(!in.is_bad && s.state < SNAPSHOT__N);
	return s;
}

/* What s has lent from the kv is invalid afterwards. */
static void store_snapshot(const struct kv *kv, const struct snapshot *s)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, s->table_id);
	value_buf_varint(&buf, s->target_id);
	value_buf_varint(&buf, s->state);
	value_buf_varint(&buf, s->n_rows);
	value_buf_varint(&buf, s->n_scanned);
	value_buf_varint(&buf, s->n_estimate);
	value_buf_varint(&buf, s->rows_index);
	value_buf_zigzag(&buf, s->started_us);
	value_buf_zigzag(&buf, s->ended_us);
	value_buf_bytes(&buf, s->author);
	value_buf_bytes(&buf, s->where);
	value_buf_bytes(&buf, s->problem);
	value_buf_bytes(&buf, s->filter);
	value_buf_bytes(&buf, s->cursor);
	key_put(kv, key_of_snapshot(s->id, s->place), value_buf_view(&buf));
	value_buf_free(&buf);
}

bool snapshot_find(const struct kv *kv, uint64_t id, uint32_t place,
		   struct snapshot *out)
{
	const struct key k = key_of_snapshot(id, place);
	struct bytes record;

	if (!key_get(kv, k, &record))
		return false;
	*out = decode_snapshot(&k, record);
	return true;
}

bool snapshot_next(const struct kv *kv, struct snapshot *s)
{
	struct key k = key_of_snapshot(s->id, s->place);
	struct bytes record;

	if (!key_seek(kv, &k, true, KEY_BYTES, &record))
		return false;
	*s = decode_snapshot(&k, record);
	return true;
}

static void end_snapshot(struct control_turn *t, struct snapshot *s,
			 enum snapshot_state state, int64_t time_us,
			 const char *problem)
{
	s->state = state;
	s->ended_us = time_us;
	s->problem = bytes_of_text(problem);
	s->filter = s->cursor = (struct bytes){0};
	store_snapshot(t->kv, s);
}

/* For the event about a table that is in force. */
static struct control_note note_about(const struct control_turn *t,
				      const struct snapshot *s,
				      const char *type, int64_t time_us)
{
	const struct catalog *catalog = t->c->catalog;
	const struct catalog_table *table =
		catalog_current(catalog, s->table_id);

	CHECK(table);
	return (struct control_note){
		.type = type,
		.time_us = time_us,
		.about = {.connection = catalog_name(catalog, s->target_id, ""),
			  .sync = table->sync->name,
			  .table = table->table->name,
			  .n_rows = s->n_rows}};
}

/* -- what an operator asks for --------------------------------------------- */
const char *snapshot_refusal(const struct catalog_table *t, uint32_t target_id)
{
	if (!t || !t->is_current)
		return "the table was removed from its sync or replaced; "
		       "start a new snapshot if it is still needed";
	if (t->is_two_way)
		return "the table is bidirectional, so no side has the rows that the others must get; "
		       "use `synodctl verify run` and `repair run` instead";
	if (keyless_is(t->table))
		return "the table has no key by which to order its rows with concurrent changes; "
		       "set its `key` in the definition, or remove the table from the sync and add it again";
	if (target_id > CATALOG_CONNECTIONS ||
	    !(t->targets & catalog_bit(target_id)))
		return "the connection is not a target of the table; "
		       "see `synodctl sync show` for the targets";
	return NULL;
}

static size_t count_snapshots(const struct kv *kv, bool are_running)
{
	struct snapshot s = {0};
	size_t n = 0;

	while (snapshot_next(kv, &s))
		n += (s.state == SNAPSHOT_RUNNING) == are_running;
	return n;
}

static void remove_oldest(const struct kv *kv)
{
	struct snapshot s = {0};
	size_t n = count_snapshots(kv, false);

	while (n > SNAPSHOT_ENDED_MAX && snapshot_next(kv, &s)) {
		if (s.state == SNAPSHOT_RUNNING)
			continue;
		key_del(kv, key_of_snapshot(s.id, s.place));
		n--;
	}
}

static bool may_start(struct control_turn *t,
		      const Synod__Command__Snapshot *in)
{
	for (size_t i = 0; i < in->n_tables; i++) {
		const char *why = snapshot_refusal(
			catalog_table(t->c->catalog, in->tables[i]->table_id),
			in->target_id);

		if (!why)
			continue;
		control_refuse(t, ERR_REFUSED, "%s", why);
		return false;
	}
	if (in->n_tables == 0) {
		control_refuse(t, ERR_INVALID,
			       "a snapshot needs a table; give --table");
		return false;
	}
	if (count_snapshots(t->kv, true) + in->n_tables <= SNAPSHOT_RUNNING_MAX)
		return true;
	control_refuse(t, ERR_LIMIT,
		       "more than %d tables would wait for a snapshot; "
		       "wait for some of them, or cancel them",
		       SNAPSHOT_RUNNING_MAX);
	return false;
}

static void start_snapshot(struct control_turn *t,
			   const Synod__Command__Snapshot *in)
{
	struct snapshot s = {.id = t->index,
			     .target_id = in->target_id,
			     .started_us = in->time_us,
			     .author = bytes_of_text(in->author)};

	if (!may_start(t, in))
		return;
	remove_oldest(t->kv);
	for (s.place = 0; s.place < in->n_tables; s.place++) {
		s.table_id = in->tables[s.place]->table_id;
		s.where = bytes_of_text(in->tables[s.place]->where);
		s.filter = codec_bytes(in->tables[s.place]->filter);
		store_snapshot(t->kv, &s);
	}
	s.table_id = in->tables[0]->table_id;
	const struct control_note note =
		note_about(t, &s, "snapshot_started", in->time_us);

	control_say(t, &note,
		    "%s: snapshot %" PRIu64 " of %zu table%s for %s, by %s",
		    note.about.sync, s.id, in->n_tables, phrase_s(in->n_tables),
		    note.about.connection, in->author);
}

static void cancel_snapshot(struct control_turn *t,
			    const Synod__Command__Snapshot *in)
{
	struct control_note note = {0};
	struct snapshot s = {0};

	while (snapshot_next(t->kv, &s)) {
		if (s.id != in->id || s.state != SNAPSHOT_RUNNING)
			continue;
		if (!note.type)
			note = note_about(t, &s, "snapshot_cancelled",
					  in->time_us);
		end_snapshot(t, &s, SNAPSHOT_CANCELLED, in->time_us, "");
	}
	if (note.type)
		control_say(t, &note, "%s: snapshot %" PRIu64 " by %s",
			    note.about.sync, in->id, in->author);
	else
		control_refuse(t, ERR_NOTFOUND,
			       "no snapshot with ID %" PRIu64
			       " is reading its tables; it may have ended",
			       in->id);
}

/* -- what the capture reports ---------------------------------------------- */
static void advance_snapshot(struct snapshot *s,
			     const Synod__Command__SnapshotProgress *p)
{
	s->n_rows = p->n_rows;
	s->n_scanned = p->n_scanned;
	s->n_estimate = p->n_estimate;
	if (s->state != SNAPSHOT_RUNNING)
		return;
	s->cursor = codec_bytes(p->cursor);
	s->problem = (struct bytes){0};
}

void snapshot_take_batch(struct control_turn *t,
			 const Synod__Command__Batch *in)
{
	struct snapshot s;

	if (!in->snapshot ||
	    !snapshot_find(t->kv, in->snapshot->id, in->snapshot->place, &s))
		return;
	advance_snapshot(&s, in->snapshot);
	s.rows_index = t->index;
	store_snapshot(t->kv, &s);
}

/* A report that a batch has overtaken would move the cursor back. */
static bool is_report_current(const struct control_turn *t,
			      const Synod__Command__Snapshot *in,
			      struct snapshot *out)
{
	const Synod__Command__SnapshotProgress *p = in->progress;

	if (!p || !snapshot_find(t->kv, p->id, p->place, out) ||
	    out->state != SNAPSHOT_RUNNING || out->n_rows != p->n_rows)
		return false;
	return task_kind(in->task_id) == TASK_CAPTURE &&
	       tasks_is_owner(&t->c->tasks, in->task_id, in->epoch) &&
	       (catalog_current(t->c->catalog, out->table_id)->sources &
		catalog_bit(task_connection(in->task_id)));
}

static void finish_snapshot(struct control_turn *t, struct snapshot *s,
			    const Synod__Command__Snapshot *in)
{
	const bool has_failed =
		in->step == SYNOD__COMMAND__SNAPSHOT__STEP__FAIL;
	const struct control_note note = note_about(
		t, s, has_failed ? "snapshot_failed" : "snapshot_finished",
		in->time_us);

	if (!has_failed)
		advance_snapshot(s, in->progress);
	end_snapshot(t, s, has_failed ? SNAPSHOT_FAILED : SNAPSHOT_FINISHED,
		     in->time_us, in->problem);
	/* The cause may show values of rows, which events must not. */
	control_say(t, &note,
		    "%s: snapshot %" PRIu64 " %s %" PRIu64
		    " row%s of table %s for %s%s",
		    note.about.sync, s->id,
		    has_failed ? "failed after" : "has read", s->n_rows,
		    phrase_s(s->n_rows), note.about.table,
		    note.about.connection,
		    has_failed ? "; see synodctl snapshot list" : "");
}

static void take_report(struct control_turn *t,
			const Synod__Command__Snapshot *in)
{
	struct snapshot s;

	if (!is_report_current(t, in, &s)) {
		control_refuse(
			t, ERR_CHANGED,
			"the report came from a former owner of the task, or the snapshot has moved on; "
			"it was ignored, and no action is needed");
	} else if (in->step != SYNOD__COMMAND__SNAPSHOT__STEP__PROGRESS) {
		finish_snapshot(t, &s, in);
	} else {
		if (in->problem[0])
			s.problem = bytes_of_text(in->problem);
		else
			advance_snapshot(&s, in->progress);
		store_snapshot(t->kv, &s);
	}
}

void snapshot_take(struct control_turn *t, const Synod__Command__Snapshot *in)
{
	if (in->step == SYNOD__COMMAND__SNAPSHOT__STEP__START)
		start_snapshot(t, in);
	else if (in->step == SYNOD__COMMAND__SNAPSHOT__STEP__CANCEL)
		cancel_snapshot(t, in);
	else
		take_report(t, in);
}

void snapshot_follow(struct control_turn *t, int64_t time_us)
{
	struct snapshot s = {0};

	while (snapshot_next(t->kv, &s)) {
		const char *why = snapshot_refusal(
			catalog_table(t->c->catalog, s.table_id), s.target_id);

		if (why && s.state == SNAPSHOT_RUNNING)
			end_snapshot(t, &s, SNAPSHOT_FAILED, time_us, why);
	}
}
