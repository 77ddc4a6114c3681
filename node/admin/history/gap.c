/* Rows that were told again behind a gap, read from the log: READ and ABSENT of
 * the transactions that heal, of one connection, page by page. */
#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/history/entry_rows.h"

enum {
	GAP_ROWS_MAX = 500,
	/* Entries that one answer looks through. */
	GAP_SCAN = 20000
};

struct gap_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	struct view *view; /* whose catalog names the tables */
	struct viewer viewer;
	uint32_t connection_id;
	uint64_t from_index, to_index; /* entries [from, to] */
	uint32_t from_ordinal, max;
	/* What came out. */
	struct arena arena;
	Synod__Admin__GapResponse body;
	Synod__Admin__GapRow *list[GAP_ROWS_MAX];
	uint64_t at; /* the entry at hand */
	int64_t time_us;
	struct entry_rows_tables tables;
	uint32_t ordinal;
	struct blob *response;
	struct err e;
};

static void free_gap_job(struct gap_job *j)
{
	viewer_clear(&j->viewer);
	view_unref(j->view);
	arena_free(&j->arena);
	blob_unref(j->response);
	free(j);
}

/* -- on the reader --------------------------------------------------------- */

static void add_gap_row(struct gap_job *j, const struct change_txn *txn,
			const struct change *c)
{
	const struct catalog_table *table = j->tables.last;
	Synod__Admin__GapRow *row = arena_alloc(&j->arena, sizeof(*row));

	synod__admin__gap_row__init(row);
	row->index = j->at;
	row->ordinal = j->ordinal;
	row->time_us = j->time_us;
	row->sync = arena_strdup(&j->arena, table ? table->sync->name : "?");
	row->table = arena_strdup(&j->arena, table ? table->table->name : "?");
	/* A table without a key is reloaded, which begins with a TRUNCATE. */
	row->key = c->op == CHANGE_TRUNCATE
			   ? arena_strdup(&j->arena, "(all rows)")
			   : admin_key(&j->arena, &j->tables.shown, c->key);
	row->is_there = c->op != CHANGE_ABSENT;
	row->is_restore = txn->kind == TXN_RESTORE;
	if (c->op == CHANGE_READ)
		row->n_cells = admin_cells(&j->arena, &j->tables.shown,
					   c->whole, CELLS_SHORT, &row->cells);
	j->list[j->body.n_rows++] = row;
}

static bool is_page_full(const struct gap_job *j)
{
	return j->body.n_rows == j->max ||
	       j->arena.used_bytes > LIMIT_TAIL_BYTES;
}

/* False: there is no more room; the next page begins with this change. */
static bool take_txn(struct gap_job *j, struct change_reader *r,
		     const struct change_txn *txn)
{
	bool is_heal = txn->kind == TXN_HEAL || txn->kind == TXN_RESTORE;
	struct change c;

	for (; change_next(r, &c) == 1; j->ordinal++) {
		if (!is_heal ||
		    (j->at == j->from_index && j->ordinal < j->from_ordinal))
			continue;
		if (is_page_full(j))
			return false;
		if (entry_rows_look_up(&j->tables, &c))
			add_gap_row(j, txn, &c);
	}
	return true;
}

static bool take_changes(struct gap_job *j, struct bytes changes)
{
	struct change_reader r;
	struct change_txn txn;

	j->ordinal = 0;
	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) == 1) {
		if (txn.kind != TXN_ECHO && !take_txn(j, &r, &txn))
			return false;
	}
	return true;
}

static bool take_gap_entry(struct gap_job *j, const struct log_entry *entry)
{
	struct command_view v;
	bool has_room = true;

	if (entry->type != LOG_COMMAND ||
	    command_view_open(&v, (struct bytes){entry->data, entry->len},
			      NULL))
		return true;
	if (v.kind == COMMAND_BATCH &&
	    v.batch.task_id == task_capture_id(j->connection_id) &&
	    v.batch.changes.len && !v.batch.snapshot &&
	    !entry_rows_is_void(j->admin->ground->state, j->at)) {
		j->time_us = entry->time_us;
		j->tables = (struct entry_rows_tables){
			.state = j->admin->ground->state,
			.viewer = &j->viewer,
			.arena = &j->arena,
			.revision = v.batch.revision,
			.index = j->at};
		has_room = take_changes(j, (struct bytes){v.batch.changes.data,
							  v.batch.changes.len});
	}
	command_view_clear(&v);
	return has_room;
}

static void scan_log(struct gap_job *j, struct log_reader *reader)
{
	uint64_t last = j->to_index;
	struct log_entry entry;

	if (last - j->from_index >= GAP_SCAN)
		last = j->from_index + GAP_SCAN - 1;
	for (j->at = j->from_index; j->at <= last; j->at++) {
		log_read_release(reader);
		if (log_read(reader, j->at, &entry, &j->e))
			break;
		if (!take_gap_entry(j, &entry)) {
			j->body.next_index = j->at;
			j->body.next_ordinal = j->ordinal;
			return;
		}
	}
	if (j->e.code == ERR_NOTFOUND)
		j->e.code = 0; /* that was the end, or it goes at this moment */
	else if (last < j->to_index)
		j->body.next_index = last + 1;
}

static void run_gap_job(struct job *job)
{
	struct gap_job *j = (struct gap_job *)job;
	struct runner *r = &j->admin->run->runner;
	struct log_bounds bounds;
	struct log_reader reader;

	synod__admin__gap_response__init(&j->body);
	pthread_rwlock_rdlock(&r->stores);
	log_bounds(j->admin->ground->log, &bounds);
	j->body.first_index = bounds.first_index;
	if (j->from_index < bounds.first_index) {
		j->from_index = bounds.first_index;
		j->from_ordinal = 0;
	}
	if (j->from_index <= j->to_index &&
	    !log_read_begin(j->admin->ground->log, &reader, &j->e)) {
		scan_log(j, &reader);
		log_read_end(&reader);
	}
	pthread_rwlock_unlock(&r->stores);
	j->body.rows = j->list;
	if (!j->e.code)
		j->response = admin_seal(&j->body.base);
}

/* -- the request ----------------------------------------------------------- */

static void end_gap_job(struct job *job)
{
	struct gap_job *j = (struct gap_job *)job;
	struct admin *admin = j->admin;

	if (j->response)
		admin_reply_packed(j->request, blob_ref(j->response));
	else
		admin_refuse(j->request, j->e.code, j->e.text, NULL);
	/* As for a tail: bad data is neither served nor voted with. */
	if (j->e.code == ERR_CORRUPT)
		ground_fatal(admin->ground, ground_exit_code(j->e.code), "%s",
			     j->e.text);
	free_gap_job(j);
}

static void drop_gap_job(struct job *job)
{
	struct gap_job *j = (struct gap_job *)job;

	admin_refuse(j->request, ERR_CLOSED, "the node is shutting down", NULL);
	free_gap_job(j);
}

static void admin_gap(struct admin *admin, struct door_request *request,
		      const Synod__Admin__Request *asked)
{
	const Synod__Admin__GapRequest *in = asked->gap;
	const Synod__Definition__Connection *c =
		admin_find_connection(admin, request, in->connection);
	uint64_t decided = atomic_load(&admin->ground->machine.decided.index);

	if (!c)
		return;
	struct gap_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){
		.run = run_gap_job, .done = end_gap_job, .drop = drop_gap_job};
	j->admin = admin;
	j->request = request;
	j->view = decided_view(&admin->ground->machine.decided);
	j->viewer = admin_viewer(request, j->view->catalog);
	j->connection_id = c->id;
	j->from_index = in->from_index ? in->from_index : 1;
	j->from_ordinal = in->from_ordinal;
	j->to_index =
		in->to_index && in->to_index < decided ? in->to_index : decided;
	j->max = in->count && in->count < GAP_ROWS_MAX ? in->count
						       : GAP_ROWS_MAX;
	arena_init(&j->arena, 64 << 10);
	worker_give(&admin->ground->reader, &j->job);
}

const struct request_type request_gap = {
	.body = SYNOD__ADMIN__REQUEST__BODY_GAP,
	.handle = admin_gap,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "connection"}},
};
