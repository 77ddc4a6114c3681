#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/endian.h"
#include "connectors/mysql/capture.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/omitted.h"

enum {
	/* A source's clock may be ahead of ours by so much; beyond, its stamps
	 * are cut, or one wrong clock would win every conflict. */
	CAPTURE_AHEAD_US = 500000,
	CAPTURE_SECOND_US = 1000000,
	/* Descriptions of tables that are kept over transactions. */
	CAPTURE_TABLES_MAX = 1024,
	/* The type of the event that ends the head of a MySQL binlog file. */
	CAPTURE_PREVIOUS_GTIDS = 35,
};

/* -- where we are ---------------------------------------------------------- */
static uint64_t order_of(const struct position *p)
{
	uint64_t order = 0;

	my_position_order(p->file, p->pos, &order);
	return order;
}

/* Behind an event. Only 32 bits of its place are told. */
static void pass_event(struct capture_handle *h,
		       const struct binlog_event *event)
{
	uint64_t high = h->now.pos & ~(uint64_t)UINT32_MAX;

	if (event->next_pos == 0 || (event->flags & BINLOG_FLAG_ARTIFICIAL))
		return;
	uint64_t pos = high | event->next_pos;
	bool is_wrapped = pos + (UINT64_C(1) << 31) < h->now.pos;
	if (is_wrapped)
		pos += UINT64_C(1) << 32;
	if (pos > h->now.pos)
		h->now.pos = pos;
}

/* Behind rows of the transaction that is open. MariaDB tells from 11.4 on only
 * where it begins and ends (binlog_legacy_event_pos): then the bytes of its
 * rows are its measure. They are the same whenever it is read; what stands
 * between them is not, for the server may say that it is there. */
static void pass_rows(struct capture_handle *h, size_t len)
{
	const struct binlog_event *event = &h->in.event;

	if (event->kind != BINLOG_ROWS)
		return;
	h->txn.pos = event->next_pos ? h->now.pos : h->txn.pos + len;
}

/* Between transactions everything before this place was given. The stream
 * begins with the head of a file that we are already behind of: not back. */
static void arrive_at_place(struct capture_handle *h)
{
	if (h->txn.is_open || order_of(&h->now) < order_of(&h->at) ||
	    h->at.n_cut || h->at.cut_pos)
		return;
	if (h->at.pos != h->now.pos || strcmp(h->at.file, h->now.file) != 0) {
		memcpy(h->at.file, h->now.file, sizeof h->at.file);
		h->at.pos = h->now.pos;
		h->is_news = true;
	}
	h->at.file_time_s = h->now.file_time_s;
}

static int take_rotate(struct capture_handle *h,
		       const struct binlog_event *event, struct err *e)
{
	uint64_t order;

	if (!my_position_set_file(&h->now, event->rotate.file) ||
	    !my_position_order(h->now.file, event->rotate.pos, &order))
		return err_set(e, ERR_CORRUPT,
			       "binlog file name %.*s has no sequence "
			       "number" MY_ADVICE_BINLOG,
			       (int)event->rotate.file.len,
			       (const char *)event->rotate.file.data);
	if (strcmp(h->now.file, h->opened.file) != 0)
		h->now.file_time_s = 0;
	h->now.pos = event->rotate.pos;
	return 0;
}

/* The head of a file: is it the one that we were in? */
static int take_format(struct capture_handle *h,
		       const struct binlog_event *event, struct err *e)
{
	uint32_t was_s = h->opened.file_time_s;

	/* The server died while it wrote. What it kept of that, and of what it
	 * wrote behind it, nobody is told. */
	if (h->txn.is_open)
		return err_set(e, ERR_GAP,
			       "the binlog file before %.200s ends in the "
			       "middle of a transaction",
			       h->now.file);
	/* Numbers of tables begin anew with the server. */
	my_table_free_all(&h->tables);
	if (strcmp(h->now.file, h->opened.file) == 0 && was_s &&
	    event->time_s && event->time_s != was_s) {
		h->is_other_file = true;
		return err_set(
			e, ERR_GAP,
			"binlog file %.200s is not the file of that name "
			"captured so far; the server was reset or restored",
			h->now.file);
	}
	if (event->time_s)
		h->now.file_time_s = event->time_s;
	return 0;
}

/* -- transactions ---------------------------------------------------------- */
/* MariaDB tells whole seconds. While we follow closely it is the moment of our
 * own clock, within or shortly behind that second; of the past it is the
 * middle. MySQL tells the moment beside the number of a transaction: the time
 * in its events is that of its first statement.
 *
 * A session of MariaDB may claim any time (SET TIMESTAMP: a job for a past day,
 * a binlog that is played again). It is no older than what we had seen. */
static int64_t stamp_of(struct capture_handle *h, uint32_t time_s)
{
	const int64_t commit_us = h->next_us, close_us = 2 * CAPTURE_SECOND_US;
	int64_t now_us = connector_wall_us();
	int64_t from_us =
		commit_us ? commit_us : (int64_t)time_s * CAPTURE_SECOND_US;

	if (from_us > now_us + CAPTURE_AHEAD_US)
		return now_us + CAPTURE_AHEAD_US;
	if (commit_us)
		return commit_us;
	if (now_us - from_us < close_us) {
		h->live_us = now_us;
		return now_us > from_us ? now_us : from_us;
	}
	if (h->live_us - from_us >= close_us)
		return now_us - h->live_us < close_us ? now_us : h->live_us;
	return from_us + CAPTURE_SECOND_US / 2;
}

static int begin_txn(struct capture_handle *h, const struct binlog_gtid *gtid,
		     uint8_t flags, struct err *e)
{
	const struct binlog_event *event = &h->in.event;
	const struct position *at = &h->at;

	if (h->txn.is_open)
		return err_set(e, ERR_CORRUPT,
			       "binlog file %.200s has a transaction that "
			       "starts inside another" MY_ADVICE_BINLOG,
			       h->now.file);
	if (at->cut_pos &&
	    (gtid->domain != at->cut.domain || gtid->server != at->cut.server ||
	     gtid->seq != at->cut.seq))
		return err_set(e, ERR_GAP,
			       "the partly captured transaction is no longer "
			       "in the binlog");
	if (h->tables.n > CAPTURE_TABLES_MAX)
		my_table_free_all(&h->tables);
	map_free(h->written);
	h->written = NULL;
	h->txn = (struct capture_txn){
		.is_open = true,
		.is_alone = flags &
			    (BINLOG_GTID_STANDALONE | BINLOG_GTID_XA_COMPLETED),
		.is_given = at->cut_pos != 0,
		.is_tentative =
			event->kind == BINLOG_GTID && event->gtid.is_tentative,
		.gtid = *gtid,
		.place = order_of(&h->now),
		.pos = h->now.pos,
		.stamp_us = stamp_of(h, event->time_s),
		.is_timed = h->next_us != 0,
		.skip_pos = at->cut_pos,
		.n_skip = at->n_cut,
	};
	if (flags & BINLOG_GTID_XA_PREPARED)
		my_capture_xa_begin(h);
	return 0;
}

/* MySQL's transactions are opened by a text, and have their number in front. */
static void take_uuid_gtid(struct capture_handle *h)
{
	const struct binlog_event *event = &h->in.event;

	h->next = (struct binlog_gtid){0};
	h->next_us = event->uuid_gtid.commit_us;
	if (event->uuid_gtid.seq)
		memcpy(h->next_uuid, event->uuid_gtid.uuid, CAPTURE_UUID_BYTES);
	if (event->uuid_gtid.seq)
		h->next = my_gtid_of_uuid(event->uuid_gtid.uuid,
					  event->uuid_gtid.seq);
	else
		my_gtid_free(&h->at.gtids); /* they do not tell all any more */
}

/* While it is not known where another server has what we read. */
static bool is_gtid_known(const struct capture_handle *h)
{
	struct binlog_gtid next = h->next;
	const struct gtid_set one = {.list = &next, .n = 1};

	return !h->at.file[0] && next.seq &&
	       my_gtid_reaches(&h->at.gtids, &one);
}

static int take_gtid(struct capture_handle *h, struct err *e)
{
	const struct binlog_event *event = &h->in.event;
	const struct binlog_gtid gtid = {.domain = event->gtid.domain,
					 .server = event->server_id,
					 .seq = event->gtid.seq};

	return begin_txn(h, &gtid, event->gtid.flags, e);
}

void my_capture_commit(struct capture_handle *h, struct change_writer *w)
{
	if (!h->txn.is_open)
		return;
	if (h->txn.is_known) {
		h->txn.is_open = false;
		return;
	}
	/* For my_capture_place_batch. */
	if ((w->is_open || h->txn.is_echo) &&
	    h->setup.level >= LEVEL_COMPLETE_LOG) {
		w->writers.len = 0;
		value_buf_varint(&w->writers, h->txn.place);
	}
	if (w->is_open)
		change_end(w);
	if (h->txn.is_echo && h->txn.echo_index) {
		change_echo(w, h->txn.echo_task, h->txn.echo_index);
		omitted_list_add(&w->omitted, h->txn.echo_task,
				 h->txn.echo_index,
				 (struct bytes){h->mark.data, h->mark.len});
	}
	h->txn.is_open = false;
	if (h->txn.gtid.seq)
		my_gtid_put(&h->at.gtids, &h->txn.gtid);
	h->at.cut_pos = h->at.n_cut = 0;
	h->at.cut = (struct binlog_gtid){0};
	/* It goes on, so it is the history that we know. */
	if (h->started_s)
		h->at.started_s = h->started_s;
	h->is_news = true;
	h->figures.position_us =
		(int64_t)h->in.event.time_s * CAPTURE_SECOND_US;
	arrive_at_place(h);
}

/* -- our checkpoints ------------------------------------------------------- */
static bool number_in_cell(const struct binlog_cell *cell, uint64_t *out)
{
	if (cell->state != BINLOG_CELL_SET || cell->data.len > 8)
		return false;
	struct cursor c = cursor_of(cell->data);
	*out = cursor_little(&c, cell->data.len);
	return true;
}

/* Echoes were lost in a gap. The ledger must know what was written before it
 * hears what this transaction overwrote. */
static void recover_echo(struct capture_handle *h, uint32_t task_id,
			 struct change_writer *w)
{
	uint64_t index;

	if (h->in.event.rows.op == BINLOG_UPDATE && !h->txn.is_given &&
	    number_in_cell(&h->in.before[h->in.table->applied_at], &index) &&
	    index)
		change_echo(w, task_id, index);
}

/* The checkpoint of an apply task moved: what else is in this transaction is
 * what that task wrote. Another cluster's checkpoint says nothing to us. */
static void take_checkpoint(struct capture_handle *h, struct change_writer *w)
{
	const struct table *t = h->in.table;
	const struct binlog_cell *row = h->in.after;
	const struct binlog_cell *cluster = &row[t->cluster_at];
	const char *mine = h->setup.target.cluster;
	uint64_t task_id, index;

	/* Ours begin with it, also one that a restart finds half given. */
	if (h->in.event.rows.op == BINLOG_DELETE ||
	    (h->txn.is_given && h->txn.n_rows))
		return;
	if (cluster->state != BINLOG_CELL_SET || !mine ||
	    cluster->data.len != strlen(mine) ||
	    memcmp(cluster->data.data, mine, cluster->data.len) != 0 ||
	    !number_in_cell(&row[t->task_at], &task_id) ||
	    !number_in_cell(&row[t->applied_at], &index))
		return;
	if (t->is_elsewhere && task_connection((uint32_t)task_id) !=
				       task_connection(h->setup.task_id))
		return;
	if (w->is_open)
		change_abort(w);
	if (h->wants_echoes && h->setup.level >= LEVEL_UNCAPTURED)
		recover_echo(h, (uint32_t)task_id, w);
	h->txn.is_echo = true;
	h->echoed_ms = wait_now_ms();
	h->txn.echo_task = (uint32_t)task_id;
	h->txn.echo_index = index;
	h->mark.len = 0;
	if (t->mark_at != TABLE_NOT_YET &&
	    row[t->mark_at].state == BINLOG_CELL_SET)
		value_buf_put(&h->mark, row[t->mark_at].data.data,
			      row[t->mark_at].data.len);
}

/* -- rows ------------------------------------------------------------------ */
static bool has_rows_being_read(const struct capture_handle *h,
				const struct position_table *t)
{
	return t && (t->state == POSITION_LOADING || position_in_resync(t) ||
		     h->loader.lookup.table);
}

void my_capture_note(struct capture_handle *h, uint32_t table_id,
		     struct bytes key)
{
	struct position_table *t = position_find(&h->at.tables, table_id);

	/* Without a key it would be the whole table. */
	if (!key.len || !t)
		return;
	if (t->state == POSITION_LOADING && h->txn.is_xa)
		my_history_note_late(&h->load.history, table_id, key,
				     h->txn.place);
	else if (has_rows_being_read(h, t))
		my_history_note(&h->load.history, table_id, key, h->txn.place);
}

static void spell_gtid(struct capture_handle *h)
{
	const struct binlog_gtid *g = &h->txn.gtid;
	char *text = h->txn.gtid_text;
	size_t len = 0;

	if (my_flavour_has_places(&h->stream.session.flavour)) {
		snprintf(text, CAPTURE_GTID_TEXT,
			 "%" PRIu32 "-%" PRIu32 "-%" PRIu64, g->domain,
			 g->server, g->seq);
		return;
	}
	for (size_t i = 0; i < CAPTURE_UUID_BYTES; i++)
		len += (size_t)snprintf(
			text + len, CAPTURE_GTID_TEXT - len, "%s%02x",
			i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
			h->next_uuid[i]);
	snprintf(text + len, CAPTURE_GTID_TEXT - len, ":%" PRIu64, g->seq);
}

struct origin_place my_capture_origin(struct capture_handle *h)
{
	if (h->txn.gtid.seq && !h->txn.gtid_text[0])
		spell_gtid(h);
	return (struct origin_place){
		.at = h->in.pos ? h->in.pos : h->now.pos,
		.file = {(const uint8_t *)h->now.file, strlen(h->now.file)},
		.gtid = {(const uint8_t *)h->txn.gtid_text,
			 strlen(h->txn.gtid_text)},
		.server_id = h->in.event.server_id,
		.thread_id = h->txn.thread_id,
		.time_s = h->txn.is_timed ? 0 : h->in.event.time_s,
		.row = (uint32_t)h->in.n_rows,
		.order = h->txn.n_rows + 1,
		.sync_id = task_sync(h->txn.echo_task)};
}

void my_capture_turn(struct capture_handle *h, struct change_writer *w)
{
	change_turn(w, TXN_LOCAL, h->txn.stamp_us);
	w->place = my_capture_origin(h);
}

void my_capture_cut(struct capture_handle *h)
{
	h->txn.is_given = true;
	h->at.cut = h->txn.gtid;
	h->at.cut_pos = h->txn.pos;
	h->at.n_cut = h->in.n_rows;
	h->is_news = true;
}

/* Room for the changes, and the transaction open for them. 0: none; what of
 * the transaction was given is a segment, and the row waits. */
static int make_txn_room(struct capture_handle *h, size_t size,
			 const struct load_room *room)
{
	struct change_writer *w = room->w;

	if (!load_has_room(room, size)) {
		const bool is_report = w->is_open && w->kind == TXN_OVERWRITTEN;

		if (is_report)
			change_end(w);
		if (is_report || load_cut(w))
			my_capture_cut(h);
		return 0;
	}
	my_capture_turn(h, w);
	return 1;
}

static int take_binlog_row(struct capture_handle *h,
			   const struct load_room *room, struct err *e)
{
	const struct table *table = h->in.table;
	const struct rows_cells cells = {.op = h->in.event.rows.op,
					 .before = h->in.before,
					 .after = h->in.after};
	struct change_row *list =
		arena_alloc(&h->arena, (table->n_uses * 2 + 1) * sizeof *list);
	size_t n = 0;

	for (size_t i = 0; i < table->n_uses; i++) {
		const struct connector_table *t =
			&h->setup.tables[table->uses[i].table];
		const struct rows_source source = {
			.use = &table->uses[i],
			.of = {.table = t,
			       .name = t->side->table,
			       .arena = &h->arena,
			       .tells_heirs = h->setup.level >= LEVEL_HEIRS}};
		struct rows_out out;
		int error = my_rows_decode(&source, &cells, &out, e);
		if (error)
			return error;
		h->txn.has_lasting_rows |= !my_schema_is_transactional(
			&h->schemas[table->uses[i].table]);
		if (keyless_is(t->table))
			out.old_key = out.new_key = (struct bytes){0};
		if (has_rows_being_read(
			    h, position_find(&h->at.tables, t->table->id)))
			rows_write_whole(t, &out);
		my_capture_note(h, t->table->id, out.new_key);
		bool is_moved = bytes_compare(out.old_key, out.new_key) != 0;
		if (is_moved)
			my_capture_note(h, t->table->id, out.old_key);
		if (is_moved || cells.op == BINLOG_DELETE)
			my_capture_cascade(h, table->uses[i].table);
		if (out.n && (out.list[out.n - 1].op == CHANGE_PATCH ||
			      out.list[out.n - 1].op == CHANGE_MOVE))
			my_load_outdate_marks(h, table->uses[i].table);
		if (h->txn.is_echo &&
		    !echo_is_forwarded(&t->echoes, h->txn.echo_task))
			continue;
		for (size_t j = 0; j < out.n; j++)
			list[n++] = out.list[j];
	}
	room->w->n_left_out += !h->txn.is_echo && table->n_uses && n == 0;
	if (n == 0)
		return 1;
	h->txn.has_forwarded = h->txn.is_echo;
	if (!make_txn_room(h, rows_size(list, n), room))
		return 0;
	for (size_t i = 0; i < n; i++)
		if (my_capture_add(h, room->w, &list[i], e))
			return ERR_LIMIT;
	room->w->is_unchecked |=
		h->in.event.rows.is_unchecked && cells.op == BINLOG_DELETE;
	return 1;
}

static bool is_given_before(const struct capture_handle *h)
{
	return h->txn.pos < h->txn.skip_pos ||
	       (h->txn.pos == h->txn.skip_pos && h->in.n_rows < h->txn.n_skip);
}

int my_capture_go_on(struct capture_handle *h, const struct load_room *room,
		     struct err *e)
{
	struct capture_event *in = &h->in;

	for (;;) {
		struct bytes before = in->rows;
		arena_clear(&h->arena);
		int n = binlog_next_row(&in->table->map, &in->event, &in->rows,
					in->before, in->after);
		if (n < 0)
			return err_set(e, n,
				       "binlog file %.200s has invalid rows of "
				       "table %.*s" MY_ADVICE_BINLOG,
				       h->now.file,
				       (int)in->table->map.table.len,
				       (const char *)in->table->map.table.data);
		if (n == 0)
			break;
		if (in->table->is_checkpoint && !h->txn.is_echo)
			take_checkpoint(h, room->w);
		else if (h->txn.is_echo)
			n = my_capture_overwritten(h, room, is_given_before(h),
						   e);
		if (n > 0 && !in->table->is_checkpoint && !is_given_before(h))
			n = take_binlog_row(h, room, e);
		if (n == 0) {
			in->rows = before;
			in->is_waiting = true;
		}
		if (n <= 0)
			return n;
		in->n_rows++;
		h->txn.n_rows++;
	}
	in->is_waiting = false;
	return 1;
}

static int take_rows_event(struct capture_handle *h,
			   const struct load_room *room, struct err *e)
{
	struct capture_event *in = &h->in;

	in->table = my_table_find(&h->tables, in->event.rows.table_id);
	if (!h->txn.is_open)
		return err_set(e, ERR_CORRUPT,
			       "binlog file %.200s has a row outside a "
			       "transaction" MY_ADVICE_BINLOG,
			       h->now.file);
	/* A dummy event ends a statement that changed nothing. */
	if (!in->table)
		return in->event.rows.rows.len == 0
			       ? 1
			       : err_set(e, ERR_CORRUPT,
					 "binlog file %.200s has rows of "
					 "unknown table ID %" PRIu64
						 MY_ADVICE_BINLOG,
					 h->now.file, in->event.rows.table_id);
	if (in->table->n_uses == 0 && !in->table->is_checkpoint)
		return 1;
	size_t n = in->table->map.n;
	in->before = arena_alloc(&h->event_arena, n * sizeof *in->before);
	in->after = arena_alloc(&h->event_arena, n * sizeof *in->after);
	in->rows = in->event.rows.rows;
	in->n_rows = 0;
	return my_capture_go_on(h, room, e);
}

/* Told once for each statement: a table that waits to be healed does already.
 */
/* Two rows can then pass for one. The table map need not show a unique index
 * that stands in for a primary key. */
static bool has_dropped_key(const struct capture_handle *h,
			    const struct table *t, size_t table)
{
	const struct unique *key = h->schemas[table].key;

	for (size_t i = 0; i < t->map.n; i++)
		if (t->map.columns[i].is_key)
			return false;
	return h->setup.tables[table].table->fields[0]->is_key &&
	       layout_is_reported(&h->setup) && (!key || key->is_primary);
}

static int take_map(struct capture_handle *h, const struct binlog_event *event,
		    struct err *e)
{
	int error = my_table_take(&h->tables, &h->spec, event, e);
	struct table *t =
		error ? NULL : my_table_find(&h->tables, event->map.table_id);

	if (t)
		error = my_capture_match(h, t, e);
	for (size_t i = 0; t && !error && i < t->n_uses; i++) {
		const struct position_table *at = position_find(
			&h->at.tables,
			h->setup.tables[t->uses[i].table].table->id);
		if ((t->uses[i].match.has_lost ||
		     has_dropped_key(h, t, t->uses[i].table)) &&
		    at && !at->is_missed && at->state != POSITION_FOLLOWED &&
		    !position_in_resync(at))
			my_capture_miss_one(h, t->uses[i].table,
					    my_missed_altered);
	}
	return error;
}

static void take_partial_json(struct capture_handle *h)
{
	const struct table *t =
		my_table_find(&h->tables, h->in.event.rows.table_id);

	for (size_t i = 0; t && i < t->n_uses; i++)
		my_capture_miss_one(h, t->uses[i].table, my_missed_told);
}

/* MySQL: a packed transaction is all of it; others stand within one. */
static int take_unreadable(struct capture_handle *h,
			   const struct load_room *room, struct err *e)
{
	bool is_whole = !h->txn.is_open;
	int error = is_whole ? begin_txn(h, &h->next, BINLOG_GTID_STANDALONE, e)
			     : 0;

	if (error)
		return error;
	my_capture_miss(h);
	if (is_whole)
		my_capture_commit(h, room->w);
	return 0;
}

/* -- events ---------------------------------------------------------------- */
int my_capture_take_event(struct capture_handle *h,
			  const struct load_room *room, struct err *e)
{
	const struct binlog_event *event = &h->in.event;

	if (h->txn.is_open && h->txn.is_known &&
	    (event->kind == BINLOG_TABLE_MAP || event->kind == BINLOG_ROWS))
		return 0;
	switch (event->kind) {
	case BINLOG_ROTATE:
		return take_rotate(h, event, e);
	case BINLOG_FORMAT:
		return take_format(h, event, e);
	case BINLOG_GTID:
		return take_gtid(h, e);
	case BINLOG_UUID_GTID:
		take_uuid_gtid(h);
		return 0;
	case BINLOG_QUERY:
		return my_capture_query(h, room, e);
	case BINLOG_XID:
		my_capture_commit(h, room->w);
		return 0;
	case BINLOG_TABLE_MAP:
		return take_map(h, event, e);
	case BINLOG_ROWS:
		return take_rows_event(h, room, e);
	case BINLOG_INCIDENT:
		return err_set(e, ERR_GAP,
			       "the server reports that events are missing "
			       "from its binlog");
	case BINLOG_PARTS:
		take_partial_json(h);
		return 0;
	case BINLOG_UNREADABLE:
		return take_unreadable(h, room, e);
	default:
		return 0;
	}
}

/* Is all before this place given, and nothing behind it? A file's head does not
 * tell where we are, only where it begins. Of MySQL a place in front of a
 * transaction might be within its preamble. The end of a file's head is not,
 * and an idle server's reads wait for that place. A server that took over
 * begins somewhere before our GTIDs: it is there when a transaction ends, or
 * when it has nothing more to send and says so. */
static bool is_place(const struct capture_handle *h)
{
	enum binlog_kind kind = h->in.event.kind;

	if (!h->at.file[0])
		return kind == BINLOG_HEARTBEAT;
	if (!my_flavour_has_places(&h->stream.session.flavour))
		return h->in.event.type == CAPTURE_PREVIOUS_GTIDS;
	return kind != BINLOG_ROTATE && kind != BINLOG_FORMAT;
}

/* Of MySQL a number belongs to the text that comes next. */
static bool is_opened_by_query(const struct capture_handle *h)
{
	return h->in.event.kind == BINLOG_QUERY &&
	       !my_flavour_has_places(&h->stream.session.flavour) &&
	       !h->txn.is_open;
}

/* A binlog that a crash has ended within it is found out as ever. */
static bool is_of_prepared(const struct capture_handle *h)
{
	const enum binlog_kind kind = h->in.event.kind;

	return h->xa.prepared.is_open && kind != BINLOG_ROTATE &&
	       kind != BINLOG_FORMAT && kind != BINLOG_GTID &&
	       kind != BINLOG_INCIDENT;
}

int my_capture_take(struct capture_handle *h, struct bytes bytes,
		    const struct load_room *room, struct err *e)
{
	arena_clear(&h->event_arena);
	h->in = (struct capture_event){0};
	int error =
		binlog_decode(bytes, &h->format, &h->event_arena, &h->in.event);
	if (error)
		return err_set(e, error,
			       "could not parse the binlog event after %.200s "
			       "%" PRIu64 MY_ADVICE_BINLOG,
			       h->now.file, h->now.pos);
	uint64_t place = order_of(&h->now);
	pass_event(h, &h->in.event);
	pass_rows(h, bytes.len);
	if (h->in.event.next_pos && h->now.pos >= bytes.len)
		h->in.pos = h->now.pos - bytes.len;
	if (h->in.event.kind == BINLOG_GTID ||
	    h->in.event.kind == BINLOG_UUID_GTID)
		h->xa.group_pos = h->now.pos - bytes.len;
	if (is_opened_by_query(h)) {
		error = begin_txn(h, &h->next, BINLOG_GTID_STANDALONE, e);
		/* In front of it, as that of a GTID is. */
		h->txn.place = place;
		h->txn.thread_id = h->in.event.query.thread_id;
		h->txn.is_known = is_gtid_known(h);
		h->next = (struct binlog_gtid){0};
		h->next_us = 0;
	}
	if (!error && is_of_prepared(h))
		my_capture_xa_take(h, bytes, room->w);
	else if (!error)
		error = my_capture_take_event(h, room, e);
	if (error < 0)
		return error;
	if (h->in.is_waiting)
		return 0;
	if (is_place(h))
		arrive_at_place(h);
	return 1;
}
