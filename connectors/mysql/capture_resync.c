/* Decides where a capture continues after its position was lost or came from a
 * backup, marks the tables to resynchronize (common/stream/resync.h), and ends
 * their resync once the stream has passed the comparison. */
#include <stdlib.h>
#include <string.h>

#include "connectors/mysql/capture.h"
#include "connectors/mysql/checkpoint.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"

/* -- after a lost position ------------------------------------------------- */
/* A missing GTID domain was deleted, which says nothing about the others. */
static bool is_lower(const struct gtid_set *now, const struct gtid_set *was)
{
	for (size_t i = 0; i < was->n; i++)
		for (size_t j = 0; j < now->n; j++)
			if (now->list[j].domain == was->list[i].domain &&
			    now->list[j].seq < was->list[i].seq)
				return true;
	return now->n == 0 && was->n > 0;
}

/* Returns the start of the server's oldest binlog, or 0 if that is unknown. */
static uint64_t first_binlog(struct capture_handle *h)
{
	uint64_t order = 0;
	MYSQL_RES *r;

	if (my_session_query(&h->side, "SHOW BINARY LOGS", &r, NULL))
		return 0;
	MYSQL_ROW row = mysql_fetch_row(r);
	if (row && row[0])
		my_position_order(row[0], 0, &order);
	mysql_free_result(r);
	return order;
}

static bool is_same_process(const struct position *was,
			    const struct position *now)
{
	return was->started_s && was->started_s == now->started_s &&
	       was->server_id == now->server_id;
}

/* If the binlog was purged, is unreadable or was reset on a running server, the
 * server's rows are still the newest. If it has fewer transactions than before,
 * or another history at our position, it was rewound. Returns 1 if that cannot
 * be ruled out, because it has restarted and no longer has that history. */
static int judge_gap(struct capture_handle *h, const struct position *was,
		     const struct position *now, bool *is_rewound,
		     struct err *e)
{
	uint64_t then = 0, order = 0;

	*is_rewound = !is_same_process(was, now);
	if (!*is_rewound)
		return 0;
	my_position_order(was->file, was->pos, &then);
	my_position_order(now->file, now->pos, &order);
	if (was->server_id != now->server_id) {
		/* A replica that has all captured changes was not rewound. */
		bool has_history = false;
		int error = my_capture_has_history(h, was, &has_history, e);
		*is_rewound = !has_history;
		return error;
	}
	if (h->is_other_file || order < then ||
	    is_lower(&now->gtids, &was->gtids))
		return 0;
	uint64_t file = 0, first = first_binlog(h);
	my_position_order(was->file, 0, &file);
	if (file < first) {
		*is_rewound = false;
		return 1;
	}
	int error = my_capture_check_history(h, was, e);
	if (!error && !my_flavour_has_places(&h->side.flavour))
		error = my_capture_check_head(h, was, e);
	*is_rewound = error == ERR_GAP;
	return error == ERR_GAP ? 0 : error;
}

int my_capture_resync_all(const struct capture_handle *h, struct position *p,
			  enum position_resync how, struct err *e)
{
	const int error = resync_mark_all(&p->tables, &h->setup, how, e);

	my_position_fold(p);
	return error;
}

/* The position is intact, but the binlog did not describe some changes. */
static int leave_missed(struct capture_handle *h, struct position *p,
			struct err *e)
{
	int error = 0;

	for (size_t i = 0; i < p->tables.n && !error; i++)
		if (p->tables.list[i].is_missed &&
		    p->tables.list[i].state != POSITION_LOADING)
			error = resync_mark_table(&p->tables.list[i], &h->setup,
						  POSITION_RESYNCING, e);
	my_position_fold(p);
	return error;
}

static int leave_all(struct capture_handle *h, struct position *p,
		     bool *is_rewound, struct err *e)
{
	struct position now = {0};

	int rc = my_capture_begin_first(h, &now, e);
	if (!rc)
		rc = judge_gap(h, p, &now, is_rewound, e);
	if (rc > 0) {
		rc = resync_mark_in_doubt(&p->tables, &h->setup, e);
		my_position_fold(p);
	} else if (!rc) {
		rc = my_capture_resync_all(h, p,
					   *is_rewound ? POSITION_RESTORING
						       : POSITION_RESYNCING,
					   e);
	}
	if (rc >= 0) {
		now.tables = p->tables;
		p->tables = (struct position_tables){0};
		my_position_free(p);
		*p = now;
		return rc;
	}
	my_position_free(&now);
	return rc;
}

static bool is_missed(const struct position *p)
{
	for (size_t i = 0; i < p->tables.n; i++)
		if (p->tables.list[i].is_missed &&
		    p->tables.list[i].state != POSITION_LOADING)
			return true;
	return false;
}

static int leave_gap(struct capture_handle *h, struct position *p,
		     bool *is_rewound, struct err *e)
{
	h->skipped_checkpoints.len = 0;
	if (is_missed(p)) {
		int error = my_capture_find_place(h, p, e);
		if (error != ERR_GAP)
			return error ? error : leave_missed(h, p, e);
	}
	my_capture_ddl_miss(&p->tables);
	/* First, because an echo must not be ahead of the new position. */
	const int error = my_checkpoint_list(&h->side, &h->options,
					     h->setup.target.cluster,
					     &h->skipped_checkpoints, e);
	return error ? error : leave_all(h, p, is_rewound, e);
}

struct bytes my_capture_skipped_checkpoints(struct capture_handle *h)
{
	return value_buf_view(&h->skipped_checkpoints);
}

int my_capture_leave_gap(struct capture_handle *h, struct bytes position,
			 struct value_buf *out, bool *is_rewound, struct err *e)
{
	struct position p = {0};

	*is_rewound = false;
	int rc = my_capture_side(h, e);
	if (!rc)
		rc = my_position_read(&p, position, e);
	align_successors(&p.tables, &h->setup);
	if (!rc)
		rc = leave_gap(h, &p, is_rewound, e);
	if (rc >= 0)
		my_position_write(&p, out);
	else
		my_session_close(&h->side);
	my_position_free(&p);
	return rc;
}

/* Confirming discards nothing of the binlog, so the past begins at the
 * position. */
static int take_over(struct capture_handle *h, struct position *p,
		     bool wants_past, struct err *e)
{
	bool is_rewound = false;
	int error = wants_past ? my_capture_find_place(h, p, e) : ERR_GAP;
	const bool has_past = error == 0;

	if (has_past)
		error = my_capture_resync_all(h, p, POSITION_RESYNCING, e);
	else if (error == ERR_GAP)
		error = leave_all(h, p, &is_rewound, e);
	if (error < 0)
		return error;
	if (is_rewound || error > 0)
		return err_set(
			e, ERR_GAP,
			"the server was replaced or restored to an earlier state");
	resync_reload_filtered(&p->tables, &h->setup);
	my_position_fold(p);
	return has_past;
}

int my_capture_take_over(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e)
{
	struct position p = {0};

	int rc = my_capture_side(h, e);
	if (!rc)
		rc = my_position_read(&p, position, e);
	align_successors(&p.tables, &h->setup);
	if (!rc)
		rc = take_over(h, &p, wants_past, e);
	if (rc >= 0)
		my_position_write(&p, out);
	else
		my_session_close(&h->side);
	my_position_free(&p);
	return rc;
}

static bool is_auto_numbered(const struct capture_handle *h, uint32_t table_id)
{
	const size_t i = align_place(&h->setup, table_id);
	const struct my_schema_column *c = my_schema_find(
		&h->schemas[i], h->setup.tables[i].side->columns[0]);

	return c && c->is_auto;
}

size_t my_capture_healing(struct capture_handle *h, struct capture_healing *out,
			  size_t max)
{
	size_t n = resync_list_marked(&h->at.tables, &h->setup, out, max);

	for (size_t i = 0; i < n; i++)
		out[i].is_numbered = is_auto_numbered(h, out[i].table_id);
	return n;
}

bool my_capture_owes(struct bytes position, uint32_t table_id, uint32_t load)
{
	struct position p = {0};

	if (position.len == 0 ||
	    my_position_read_one(&p, position, table_id, NULL))
		return false;
	bool owes = position_owes(&p.tables, table_id, load);
	my_position_free(&p);
	return owes;
}

bool my_capture_has_loaded(struct bytes position, uint32_t table_id)
{
	struct position p = {0};

	if (position.len == 0 ||
	    my_position_read_one(&p, position, table_id, NULL))
		return false;
	bool has_loaded =
		position_has_loaded(position_find(&p.tables, table_id));
	my_position_free(&p);
	return has_loaded;
}

/* -- rows that are looked up ----------------------------------------------- */
int my_capture_probe(struct capture_handle *h,
		     const struct capture_probe *probe, struct err *e)
{
	int rc = loader_lookup_begin(&h->loader, probe, e);

	if (rc <= 0 || !probe->is_last)
		return rc < 0 ? rc : 0;
	rc = my_capture_side(h, e);
	if (rc == 0)
		rc = my_capture_look_at_place(h, &h->resynced_place, e);
	h->resynced_ms = wait_now_ms();
	if (rc)
		key_lookup_clear(&h->loader.lookup);
	return rc;
}

/* A batch is accepted only if its position is a new one. The stored position
 * has no n_steps, so the key of a loaded table is the counter. */
static void count_step_in_key(struct capture_handle *h,
			      struct position_table *t)
{
	uint8_t number[4] = {0};

	if (!t)
		return;
	if (t->key_len == sizeof number)
		memcpy(number, t->key, sizeof number);
	for (size_t i = 0; i < sizeof number && ++number[i] == 0; i++)
		;
	position_reach(t, (struct bytes){number, sizeof number});
	h->is_news = true;
}

/* read_ms: when the server said that its binary log ended at the place. */
static bool has_passed_place(const struct capture_handle *h, uint64_t place,
			     int64_t read_ms)
{
	uint64_t order;

	return (my_position_order(h->now.file, h->now.pos, &order) &&
		order >= place) ||
	       (h->in.event.kind == BINLOG_HEARTBEAT && h->heard_ms > read_ms);
}

/* The comparison cannot see a write that we have overwritten before it. Only
 * the stream shows that, so the table stays marked until it has got so far. */
static bool has_passed_comparison(const struct capture_handle *h)
{
	return has_passed_place(h, h->resynced_place, h->resynced_ms);
}

int my_capture_catch_up(struct capture_handle *h, bool is_new, struct err *e)
{
	int error = is_new ? my_capture_side(h, e) : 0;

	if (is_new && !error) {
		error = my_capture_look_at_place(h, &h->catch_up_place, e);
		/* An earlier heartbeat may still be on its way. */
		h->catch_up_ms = wait_now_ms() + STREAM_HEARTBEAT_MS;
	}
	if (error)
		return error;
	return !h->txn.is_open && !h->in.is_waiting && !h->xa.committed &&
	       has_passed_place(h, h->catch_up_place, h->catch_up_ms);
}

int my_capture_lookup_step(struct capture_handle *h,
			   const struct load_room *room, struct err *e)
{
	struct loader *l = &h->loader;

	if (!l->lookup.table)
		return 0;
	struct position_table *at =
		position_find(&h->at.tables, l->lookup.table->table->id);
	const int rc = loader_lookup_step(l, room, e);

	if (rc < 0)
		return rc;
	if (rc > 0)
		count_step_in_key(h, at);
	if (!loader_lookup_is_answered(l))
		return 0;
	if (l->lookup.is_last) {
		if (!has_passed_comparison(h))
			return 0;
		if (!at->is_missed)
			at->state = POSITION_LOADED;
		position_reach(at, (struct bytes){0});
		h->is_news = true;
		h->given_ms = 0; /* report the position at once */
	}
	loader_lookup_end(l);
	return 0;
}

/* -- echoes ---------------------------------------------------------------- */
static struct position_table *first_in_resync(struct capture_handle *h)
{
	for (size_t i = 0; i < h->at.tables.n; i++)
		if (position_in_resync(&h->at.tables.list[i]))
			return &h->at.tables.list[i];
	return NULL;
}

static int read_echoes(struct capture_handle *h, struct err *e)
{
	bool is_there = false;
	struct fetch_rows rows;
	struct sql sql = {0};

	int error = my_capture_side(h, e);
	if (!error)
		error = my_checkpoint_exists(&h->side, &h->options, &is_there,
					     e);
	if (error)
		return error;
	h->wants_echoes = is_there;
	if (!is_there)
		return 0;
	my_sql_add(&sql,
		   "SELECT task, applied_index FROM {%s.%s} "
		   "WHERE cluster = {'%s'}",
		   my_options_schema(&h->options), MY_CHECKPOINT_TABLE,
		   h->setup.target.cluster);
	error = my_fetch_at(&h->side, sql.text, &rows, e);
	sql_free(&sql);
	if (error)
		return error;
	/* A checkpoint that is being updated is read again in the next step. */
	if (my_fetch_is_settled(&rows)) {
		h->echoes = rows.rows;
		h->echoes_place = rows.to;
		rows.rows = NULL;
	}
	my_fetch_free(&rows);
	return 0;
}

void my_capture_drop_echoes(struct capture_handle *h)
{
	mysql_free_result(h->echoes);
	h->echoes = NULL;
	h->wants_echoes = false;
}

int my_capture_echo_step(struct capture_handle *h, struct change_writer *w,
			 struct err *e)
{
	uint64_t order;
	MYSQL_ROW row;

	if (!h->wants_echoes || h->txn.is_open)
		return 0;
	int error = h->echoes ? 0 : read_echoes(h, e);
	if (error || !h->echoes)
		return error;
	if (!my_position_order(h->at.file, h->at.pos, &order) ||
	    order < h->echoes_place)
		return 0;
	while ((row = mysql_fetch_row(h->echoes)))
		change_echo(w, (uint32_t)strtoul(row[0], NULL, 10),
			    strtoull(row[1], NULL, 10));
	my_capture_drop_echoes(h);
	count_step_in_key(h, first_in_resync(h));
	h->given_ms = 0;
	return 0;
}

void my_capture_want_echoes(struct capture_handle *h)
{
	h->wants_echoes = first_in_resync(h) != NULL;
}
