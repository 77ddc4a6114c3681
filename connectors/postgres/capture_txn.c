#include "connectors/postgres/capture.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/advice.h"
#include "connectors/common/value/text.h"
#include "connectors/postgres/capture_keyless.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/generated.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/omitted.h"

enum {
	/* A source's clock may be ahead of ours by so much; beyond, its stamps
	 * are cut, or one wrong clock would win every conflict. */
	CAPTURE_AHEAD_US = 500000,
	/* Of one batch. Whoever is not told counts as new for a while. */
	CAPTURE_WRITERS_BYTES = 64 << 10,
	/* Between two looks at a commit that other sessions do not see yet. */
	CAPTURE_INVISIBLE_NS = 10 * 1000 * 1000,
};

static int fail_lost_cut(struct err *e)
{
	return err_set(e, ERR_GAP,
		       "the partly captured transaction is no longer in the "
		       "replication stream");
}

static int begin_txn(struct capture_handle *h, const struct pgoutput_message *m,
		     struct err *e)
{
	int64_t most_us = connector_wall_us() + CAPTURE_AHEAD_US;

	if (h->is_anchor_due) {
		h->txn = (struct capture_txn){.is_open = true,
					      .own_xid = m->xid};
		return 0;
	}
	const bool is_repeated = m->final_lsn < h->at.lsn;

	if (h->at.cut_lsn && m->final_lsn != h->at.cut_lsn && !is_repeated)
		return fail_lost_cut(e);
	pg_capture_pass(h, m->final_lsn);
	h->txn = (struct capture_txn){
		.is_open = true,
		.is_repeated = is_repeated,
		.final_lsn = m->final_lsn,
		.own_xid = m->xid,
		.xid = pg_history_full_xid(m->xid, h->load.newest_xid),
		.stamp_us = m->commit_us < most_us ? m->commit_us : most_us,
		.n_skip = h->at.n_cut,
		.is_given = h->at.n_cut > 0,
	};
	if (h->txn.xid > h->load.newest_xid)
		h->load.newest_xid = h->txn.xid;
	if (h->needs_visibility)
		value_buf_varint(&h->polled, m->xid);
	return 0;
}

static int another_history(const struct capture_handle *h, struct err *e)
{
	return err_set(e, ERR_GAP,
		       "the WAL history of %s differs from the one captured so "
		       "far; the server was restored to an earlier state",
		       h->options.host);
}

/* Of what was given already: is it the transaction that we remember? */
static int pass_given_txn(struct capture_handle *h,
			  const struct pgoutput_message *m, struct err *e)
{
	const struct position_anchor *a = &h->at.anchor;

	h->txn.is_open = false;
	if (m->end_lsn < a->lsn)
		return 0;
	if (m->end_lsn > a->lsn || h->txn.own_xid != a->xid ||
	    m->commit_us != a->us)
		return another_history(h, e);
	h->is_anchor_due = false;
	return 0;
}

static void commit_txn(struct capture_handle *h,
		       const struct pgoutput_message *m,
		       struct change_writer *w)
{
	if (w->is_open)
		change_end(w);
	if (h->txn.is_echo && h->txn.echo_index) {
		change_echo(w, h->txn.echo_task, h->txn.echo_index);
		omitted_list_add(&w->omitted, h->txn.echo_task,
				 h->txn.echo_index,
				 (struct bytes){h->mark.data, h->mark.len});
	}
	if (h->has_two_way && h->txn.n_rows &&
	    h->writers.len < CAPTURE_WRITERS_BYTES)
		value_buf_varint(&h->writers,
				 (uint64_t)h->txn.echoed_tables << 32 |
					 h->txn.own_xid);
	h->txn.is_open = false;
	if (h->txn.is_repeated && !h->txn.n_rows)
		return;
	pg_capture_flush_messages(h);
	h->at.lsn = m->end_lsn;
	h->at.cut_lsn = h->at.n_cut = h->at.cut_message = 0;
	/* An anchor must be sent again whatever logical_messages is then. */
	if (h->txn.n_rows || !h->txn.has_message)
		h->at.anchor = (struct position_anchor){.lsn = m->end_lsn,
							.xid = h->txn.own_xid,
							.us = m->commit_us};
	if (m->end_lsn > h->passed_lsn)
		h->passed_lsn = m->end_lsn;
	h->figures.position_us = m->commit_us;
}

/* -- our checkpoints ------------------------------------------------------- */
static bool number_in_value(const struct pgoutput_value *v, uint64_t *out)
{
	char text[24];

	if (v->kind != PGOUTPUT_TEXT || v->text.len >= sizeof text)
		return false;
	memcpy(text, v->text.data, v->text.len);
	text[v->text.len] = 0;
	*out = strtoull(text, NULL, 10);
	return true;
}

static void take_mark(struct capture_handle *h, const struct pgoutput_value *v)
{
	struct value mark = {0};

	h->mark.len = 0;
	if (v->kind == PGOUTPUT_TEXT &&
	    !text_to_value(VALUE_BYTES, v->text, &h->arena, &mark, NULL))
		value_buf_put(&h->mark, mark.bytes.data, mark.bytes.len);
}

/* The checkpoint of an apply task moved: what else is in this transaction is
 * what that task wrote. Another cluster's checkpoint says nothing to us. */
static void take_checkpoint(struct capture_handle *h, const struct relation *r,
			    const struct pgoutput_message *m,
			    struct change_writer *w)
{
	struct pgoutput_value v, cluster = {0}, task = {0}, applied = {0};
	struct pgoutput_value kept = {0};
	struct bytes at = m->new_row.data;
	const char *mine = h->setup.target.cluster;
	uint64_t task_id, index;

	if (m->kind == PGOUTPUT_DELETE)
		return;
	for (uint16_t i = 0; pgoutput_next_value(&at, &v); i++) {
		if (i == r->cluster_at)
			cluster = v;
		else if (i == r->task_at)
			task = v;
		else if (i == r->applied_at)
			applied = v;
		else if (i == r->mark_at)
			kept = v;
	}
	if (cluster.kind != PGOUTPUT_TEXT || !mine ||
	    cluster.text.len != strlen(mine) ||
	    memcmp(cluster.text.data, mine, cluster.text.len) != 0 ||
	    !number_in_value(&task, &task_id) ||
	    !number_in_value(&applied, &index))
		return;
	/* Rows may precede it, in a part of a parallel apply. */
	if (w->is_open && !h->txn.is_given &&
	    !capture_forwards(&h->setup, (uint32_t)task_id))
		change_abort(w);
	h->txn.is_echo = true;
	h->txn.echo_task = (uint32_t)task_id;
	h->txn.echo_index = index;
	take_mark(h, &kept);
}

/* Is it the row of pg_checkpoint_signal_open? */
static bool is_open_signal(const struct relation *r,
			   const struct pgoutput_message *m)
{
	struct bytes at = m->new_row.data;
	struct pgoutput_value v = {0};

	if (!r->is_checkpoint || m->kind != PGOUTPUT_INSERT)
		return false;
	for (uint16_t i = 0; i <= r->cluster_at; i++)
		(void)pgoutput_next_value(&at, &v);
	return v.kind == PGOUTPUT_TEXT &&
	       bytes_compare(v.text, bytes_of_text(CHECKPOINT_OPENED)) == 0;
}

/* -- rows ------------------------------------------------------------------ */
/* Rows of the table are read, and targets may lack some until then. */
static bool is_being_read(struct capture_handle *h, uint32_t table_id)
{
	const struct position_table *t = position_find(&h->at.tables, table_id);

	return t &&
	       (t->state == POSITION_LOADING || t->resync != POSITION_IN_SYNC);
}

/* Only some rows of it are. */
static bool is_looked_up(const struct capture_handle *h, uint32_t table_id)
{
	const struct connector_table *t = h->loader.lookup.table;

	return t && t->table->id == table_id;
}

static void note_history(struct capture_handle *h, uint32_t table_id,
			 struct bytes key, bool is_part)
{
	const struct history_change c = {h->txn.xid, is_part};

	pg_history_note(&h->load.history, table_id, key, &c);
}

static bool is_part(const struct change_row *row)
{
	return row->op == CHANGE_PATCH || row->op == CHANGE_MOVE;
}

/* What a row became under another key nobody has who lacks the row, and it may
 * stand where all was read already: the table is compared once it is loaded. Of
 * a two-way table all values are told, save those of columns that had not been
 * there, and the ledger knows what to do with these. */
static void note_row(struct capture_handle *h, size_t table,
		     struct rows_out *out)
{
	const struct connector_table *t = &h->setup.tables[table];
	struct change_row *last = out->n ? &out->list[out->n - 1] : NULL;
	bool has_part = last && is_part(last) && !t->is_two_way;

	bool is_read = is_being_read(h, t->table->id);

	if (keyless_is(t->table) ||
	    (!is_read && !is_looked_up(h, t->table->id)))
		return;
	rows_write_whole(t, out);
	/* Without a key it would be the whole table. */
	if (out->new_key.len)
		note_history(h, t->table->id, out->new_key, has_part);
	if (out->old_key.len && bytes_compare(out->old_key, out->new_key) != 0)
		note_history(h, t->table->id, out->old_key, false);
	if (!is_read || !has_part || h->setup.level < LEVEL_EARLY)
		return;
	last->is_early = true;
	if (last->op == CHANGE_MOVE)
		pg_capture_heal_one(h, table);
}

static void cut_position(struct capture_handle *h)
{
	h->at.cut_lsn = h->txn.final_lsn;
	h->at.n_cut = h->txn.n_rows;
	pg_capture_flush_messages(h);
}

static void end_entry(struct capture_handle *h, struct change_writer *w)
{
	if (!load_cut(w))
		return;
	h->txn.is_given = true;
	cut_position(h);
}

/* 0: it waits for the next batch. */
static int take_logical_message(struct capture_handle *h,
				const struct pgoutput_message *m,
				struct change_writer *w)
{
	if (pg_capture_add_message(h, m))
		return 1;
	end_entry(h, w);
	/* The messages of this transaction alone have filled the batch. */
	if (h->messages.batch_bytes == 0)
		cut_position(h);
	return 0;
}

/* Room for the changes, and the transaction open for them. 0: none; what of
 * the transaction was given is a segment, and the message waits. */
static int make_txn_room(struct capture_handle *h, size_t size,
			 const struct load_room *room)
{
	struct change_writer *w = room->w;

	if (!load_has_room(room, size)) {
		end_entry(h, w);
		return 0;
	}
	if (!w->is_open)
		change_begin(w, TXN_LOCAL, h->txn.stamp_us);
	w->place =
		(struct origin_place){.txn_id = h->txn.own_xid,
				      .at = h->txn.row_lsn,
				      .commit_before = h->at.anchor.lsn,
				      .order = h->txn.n_rows + 1,
				      .sync_id = task_sync(h->txn.echo_task)};
	return 1;
}

/* What is in front of a row that cannot be told is given first, and the
 * position stands in front of that row. */
static bool must_give_first(struct capture_handle *h, struct change_writer *w)
{
	end_entry(h, w);
	return w->buf.len || h->given_lsn == 0 || h->tracker.is_moved;
}

/* A position can have a layout from the middle of its next transaction, if the
 * rows before produced no changes. */
static bool is_before_layout(const struct capture_handle *h,
			     const struct relation *r)
{
	for (size_t i = 0; !r->is_matched && i < r->n_uses; i++) {
		const struct layout_relation *from =
			&h->tracker.tables[r->uses[i].table].layout.relation;

		if (from->first_lsn == h->txn.final_lsn &&
		    h->txn.n_rows < from->first_row)
			return true;
	}
	return false;
}

/* Other sessions do not see the transaction at hand yet, so its message waits.
 */
static int await_visibility(struct capture_handle *h, struct change_writer *w,
			    struct err *e)
{
	end_entry(h, w);
	nanosleep(&(struct timespec){.tv_nsec = CAPTURE_INVISIBLE_NS}, NULL);
	h->heard_ms = wait_now_ms();
	return pg_stream_tell(&h->stream, e);
}

/* 1: rows of the relation can be read; 0: the message waits. */
static int admit_relation(struct capture_handle *h, struct relation *r,
			  const struct pgoutput_message *m,
			  struct change_writer *w, struct err *e)
{
	int rc = r->is_matched ? 1 : pg_capture_follow_relation(h, r, e);

	if (rc > 0 && r->has_filtered_enum)
		rc = pg_capture_follow_labels(h, r, m, e);
	if (rc < 0)
		return rc;
	if (rc == 0)
		return await_visibility(h, w, e);
	for (size_t i = 0; i < r->n_uses; i++) {
		const size_t table = r->uses[i].table;

		if (tracker_is_blocked(&h->tracker, table) ||
		    (r->uses[i].is_unfit &&
		     h->tracker.tables[table].is_pending))
			return must_give_first(h, w)
				       ? 0
				       : tracker_stop(&h->tracker, table, e);
	}
	if (r->why)
		return must_give_first(h, w) ? 0 : err_copy(e, r->why);
	return 1;
}

/* Both halves go one way, or none: of a table in two syncs they stay two. */
static bool may_move(const struct capture_handle *h, const struct relation *r)
{
	return r->n_uses == 1 && h->schemas[r->uses[0].table].kind == 'p';
}

/* The rest of a row that went into another partition: out is the whole. */
static bool is_rest(const struct capture_handle *h, const struct relation *r,
		    const struct pgoutput_message *m,
		    const struct change_writer *w, struct pgoutput_message *out)
{
	return m->kind == PGOUTPUT_INSERT && may_move(h, r) &&
	       pg_moved_is_last(&h->moved, w) &&
	       pg_moved_join(&h->moved, &r->uses[0],
			     &h->setup.tables[r->uses[0].table], m, out);
}

static bool is_captured(const struct capture_handle *h, size_t table)
{
	return !h->txn.is_echo ||
	       echo_is_forwarded(&h->setup.tables[table].echoes,
				 h->txn.echo_task);
}

/* The other rows of an echo matter only to a read of their table that is in
 * progress. */
static bool is_row_needed(struct capture_handle *h, size_t table)
{
	const uint32_t id = h->setup.tables[table].table->id;

	return is_captured(h, table) || is_being_read(h, id) ||
	       is_looked_up(h, id);
}

/* 1: the row's generated columns are ready; 0: the message waits. */
static int admit_row(struct capture_handle *h, const struct relation *r,
		     const struct pgoutput_message *m, struct change_writer *w,
		     struct err *e)
{
	for (size_t i = 0; m->kind != PGOUTPUT_DELETE && i < r->n_uses; i++) {
		const struct relation_use *use = &r->uses[i];

		if (!use->generated || !is_row_needed(h, use->table))
			continue;
		const int rc = pg_generated_fetch(h, r, use, e);

		if (rc <= 0)
			return rc ? rc : await_visibility(h, w, e);
	}
	return 1;
}

static int take_stream_row(struct capture_handle *h, const struct relation *r,
			   const struct pgoutput_message *m,
			   const struct load_room *room, struct err *e)
{
	struct change_row *list =
		arena_alloc(&h->arena, (r->n_uses * 2 + 1) * sizeof *list);
	struct change_writer *w = room->w;
	struct pgoutput_message whole;
	bool is_moved = is_rest(h, r, m, w, &whole);
	size_t n = 0;

	for (size_t i = 0; i < r->n_uses; i++) {
		const struct connector_table *t =
			&h->setup.tables[r->uses[i].table];
		const struct rows_source source = {
			.relation = r,
			.use = &r->uses[i],
			.of = {.table = t,
			       .name = h->schemas[r->uses[i].table].path,
			       .arena = &h->arena,
			       .tells_heirs = h->setup.level >= LEVEL_HEIRS}};
		struct rows_out out;

		if (!is_row_needed(h, r->uses[i].table))
			continue;
		int error =
			pg_rows_decode(&source, is_moved ? &whole : m, &out, e);
		if (error)
			return error;
		note_row(h, r->uses[i].table, &out);
		for (size_t j = 0;
		     j < out.n && is_captured(h, r->uses[i].table); j++)
			list[n++] = out.list[j];
	}
	w->n_left_out += !h->txn.is_echo && r->n_uses && n == 0;
	if (n == 0)
		return 1;
	if (is_moved && !load_has_room(room, rows_size(list, n))) {
		pg_moved_forget(&h->moved);
		return take_stream_row(h, r, m, room, e);
	}
	if (!make_txn_room(h, rows_size(list, n), room))
		return 0;
	if (is_moved)
		change_drop(w, h->moved.from);
	size_t from = w->txn.len;
	for (size_t i = 0; i < n; i++)
		if (pg_capture_add(h, w, &list[i], e))
			return ERR_LIMIT;
	pg_moved_forget(&h->moved);
	if (m->kind == PGOUTPUT_DELETE && !m->is_key_only && n == 1 &&
	    may_move(h, r))
		pg_moved_note(&h->moved, m, from, w);
	return 1;
}

/* A relation without a use may be a table that has been replaced since. */
static void note_echoed(struct capture_handle *h, const struct relation *r)
{
	if (!h->txn.is_echo || r->is_checkpoint ||
	    h->setup.level < LEVEL_COMPLETE_LOG)
		return;
	if (r->n_uses == 0)
		h->txn.echoed_tables = UINT32_MAX;
	for (size_t i = 0; i < r->n_uses; i++)
		h->txn.echoed_tables |=
			1U << h->setup.tables[r->uses[i].table].table->id % 32;
}

/* A copy is not in the publication at first, so the echo of a write to it has
 * no rows. */
enum copy_order pg_capture_place_batch(const struct capture_healing *table,
				       struct bytes writers)
{
	struct value_reader in = value_reader(writers);
	bool is_later = true, is_written = false;

	if (writers.len >= CAPTURE_WRITERS_BYTES)
		return COPY_MAY_LACK;
	while (in.at != in.end && !in.is_bad) {
		const uint64_t writer = value_read_varint(&in);

		is_later &= (int32_t)(uint32_t)(writer - table->copied_at) < 0;
		is_written |= writer >> (32 + table->table_id % 32) & 1;
	}
	return is_later ? COPY_IS_LATER : is_written ? COPY_MAY_LACK : COPY_HAS;
}

static bool is_truncation_captured(struct capture_handle *h,
				   struct bytes relations)
{
	uint32_t oid = 0;

	while (h->txn.is_echo && pgoutput_next_relation(&relations, &oid)) {
		const struct relation *r = pg_relation_find(&h->relations, oid);

		for (size_t i = 0; r && i < r->n_uses; i++)
			if (is_captured(h, r->uses[i].table))
				return true;
	}
	return !h->txn.is_echo;
}

static int take_truncation(struct capture_handle *h,
			   const struct pgoutput_message *m,
			   const struct load_room *room, struct err *e)
{
	struct bytes at = m->relations;
	uint32_t oid;

	if (is_truncation_captured(h, at) && !make_txn_room(h, 64, room))
		return 0;
	while (pgoutput_next_relation(&at, &oid)) {
		const struct relation *r = pg_relation_find(&h->relations, oid);
		if (r)
			note_echoed(h, r);
		for (size_t i = 0; r && i < r->n_uses; i++) {
			const struct connector_table *t =
				&h->setup.tables[r->uses[i].table];
			const struct change_row row = {.op = CHANGE_TRUNCATE,
						       .table_id = t->table->id,
						       .is_event =
							       t->wants_events};
			if (is_being_read(h, t->table->id) ||
			    is_looked_up(h, t->table->id))
				note_history(h, t->table->id, (struct bytes){0},
					     false);
			if (is_captured(h, r->uses[i].table) &&
			    pg_capture_add(h, room->w, &row, e))
				return ERR_LIMIT;
		}
	}
	return 1;
}

/* It was captured before a restart, but may show whose transaction this is. */
static void skip_message(struct capture_handle *h,
			 const struct pgoutput_message *m,
			 struct change_writer *w)
{
	const struct relation *r =
		m->kind == PGOUTPUT_TRUNCATE
			? NULL
			: pg_relation_find(&h->relations, m->relation);

	if (r && r->is_checkpoint)
		take_checkpoint(h, r, m, w);
	else if (r)
		note_echoed(h, r);
	h->txn.n_rows++;
}

/* A message that counts in n_cut. */
static int take_counted_message(struct capture_handle *h,
				const struct pgoutput_message *m,
				const struct load_room *room, struct err *e)
{
	int taken = 1;

	if (!h->txn.is_open)
		return err_set(e, ERR_CORRUPT,
			       "the replication stream has a row outside a "
			       "transaction" ADVICE_RECURS);
	if (h->is_anchor_due)
		return 1;
	if (h->at.cut_lsn && h->at.cut_lsn != h->txn.final_lsn)
		return fail_lost_cut(e);
	if (h->txn.n_rows < h->txn.n_skip) {
		skip_message(h, m, room->w);
		return 1;
	}
	if (m->kind == PGOUTPUT_TRUNCATE) {
		taken = take_truncation(h, m, room, e);
	} else {
		struct relation *r =
			pg_relation_find(&h->relations, m->relation);
		if (!r)
			return err_set(e, ERR_CORRUPT,
				       "PostgreSQL sent a row of the table "
				       "with OID %u without first describing "
				       "the table" ADVICE_BUG,
				       m->relation);
		if (is_before_layout(h, r)) {
			h->txn.n_rows++;
			return 1;
		}
		taken = admit_relation(h, r, m, room->w, e);
		if (taken > 0)
			taken = admit_row(h, r, m, room->w, e);
		if (taken <= 0)
			return taken;
		if (is_open_signal(r, m) && pg_capture_find_rewrites(h, e))
			return e->code;
		note_echoed(h, r);
		if (r->is_checkpoint)
			take_checkpoint(h, r, m, room->w);
		else
			taken = take_stream_row(h, r, m, room, e);
	}
	if (taken > 0)
		h->txn.n_rows++;
	return taken;
}

/* The ledger asks what an echo has overwritten only if its batch lists the
 * table as resynchronizing, which takes a new start. No transaction is read
 * before that. 1: it may begin; 0: the message waits until the position is
 * given. */
static int admit_txn(struct capture_handle *h, const struct pgoutput_message *m,
		     const struct change_writer *w, struct err *e)
{
	if (!h->has_two_way || h->is_anchor_due || h->at.cut_lsn)
		return 1;
	pg_capture_pass(h, m->final_lsn);
	if (!h->is_heal_due || h->loader.table)
		return 1;
	return w->buf.len || h->given_lsn == 0 || h->tracker.is_moved
		       ? 0
		       : pg_capture_restart_to_heal(e);
}

static int take_message(struct capture_handle *h,
			const struct pgoutput_message *m,
			const struct load_room *room, struct err *e)
{
	int error = 0;

	switch (m->kind) {
	case PGOUTPUT_BEGIN:
		error = admit_txn(h, m, room->w, e);
		if (error <= 0)
			return error;
		error = begin_txn(h, m, e);
		break;
	case PGOUTPUT_COMMIT:
		if (h->is_anchor_due)
			error = pass_given_txn(h, m, e);
		else
			commit_txn(h, m, room->w);
		break;
	case PGOUTPUT_RELATION:
		pg_relation_take(&h->relations, &h->spec, m);
		pg_capture_check_partition(h, m->relation);
		/* It is described again after an ALTER. */
		h->looked_ms = 0;
		break;
	case PGOUTPUT_INSERT:
	case PGOUTPUT_UPDATE:
	case PGOUTPUT_DELETE:
	case PGOUTPUT_TRUNCATE:
		h->described_oid = 0;
		return take_counted_message(h, m, room, e);
	case PGOUTPUT_MESSAGE:
		return take_logical_message(h, m, room->w);
	default: /* origins, types */
		break;
	}
	return error ? error : 1;
}

int pg_capture_take(struct capture_handle *h,
		    const struct pgoutput_frame *frame,
		    const struct load_room *room, struct err *e)
{
	struct pgoutput_message m;

	if (frame->kind == PGOUTPUT_KEEPALIVE) {
		if (frame->wants_reply) {
			pg_stream_ask(&h->stream);
			/* A server that is shutting down waits until all of its
			 * WAL is confirmed, so an idle position is due now. */
			h->given_ms = 0;
		}
		if (h->is_anchor_due)
			return frame->end_lsn > h->at.anchor.lsn &&
					       !h->txn.is_open
				       ? another_history(h, e)
				       : 1;
		/* Between transactions it says: all before this was sent. */
		if (!h->txn.is_open && frame->end_lsn >= h->at.lsn &&
		    h->at.cut_lsn == 0) {
			h->at.lsn = frame->end_lsn;
			if (frame->end_lsn > h->passed_lsn)
				h->passed_lsn = frame->end_lsn;
		}
		return 1;
	}
	if (pgoutput_decode(frame->message, &m))
		return err_set(e, ERR_CORRUPT,
			       "the replication stream has an invalid "
			       "message" ADVICE_RECURS);
	arena_clear(&h->arena);
	h->txn.row_lsn = frame->start_lsn;
	if (m.kind == PGOUTPUT_BEGIN)
		h->late_us = frame->sent_us - m.commit_us;
	return take_message(h, &m, room, e);
}
