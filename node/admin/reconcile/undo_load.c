/* The undo of a load or a resynchronization in an SQL database. The sync may be
 * paused, removed or reversed by now, so no task is involved: the node writes
 * one page of the journal for each request, as an application would. */
#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "connectors/common/tracking/tracking.h"
#include "node/admin/reconcile/repair.h"
#include "node/admin/reconcile/undo_target.h"
#include "node/task/journal/put_back.h"
#include "proto/codec.h"

enum { PAGE_ROWS = 500, PAGE_BYTES = 4 << 20, PAGE_LOOK_ROWS = 100000 };

struct put_back_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	Synod__Admin__RepairRequest *in;
	char cluster[2 * CONTROL_ID_BYTES + 1];
	struct view *view;
	struct arena arena;
	struct layout_stored layout;
	const Synod__Definition__Connection *connection;
	struct put_back page;
	uint64_t cursor; /* of the next page; 0: there is none */
	struct err e;
};

static void free_job(struct put_back_job *j)
{
	put_back_clear(&j->page);
	layout_unload(&j->layout);
	protobuf_c_message_free_unpacked(&j->in->base, NULL);
	view_unref(j->view);
	arena_free(&j->arena);
	free(j);
}

static void refuse_job(struct put_back_job *j, int code, const char *text)
{
	admin_refuse(j->request, code, text,
		     "run the undo again on a node that reaches the database, "
		     "or with --to if it has moved; "
		     "it continues where it stopped");
	free_job(j);
}

/* -- the page -------------------------------------------------------------- */
static struct bytes copy_bytes(struct arena *arena, struct bytes b)
{
	return (struct bytes){arena_copy(arena, b.data, b.len), b.len};
}

/* A page has rows of one table, and each key only once. */
static bool fits_page(const struct put_back *page, const struct repair_row *row)
{
	for (size_t i = 0; i < page->n; i++)
		if (page->rows[i].table_id != row->table_id ||
		    page->rows[i].name == row->name)
			return false;
	return page->n < PAGE_ROWS;
}

static uint64_t cursor_after(const struct repair_row *row)
{
	return (uint64_t)row->table_id << 32U | row->number;
}

static void read_page(const struct kv *kv, struct put_back_job *j)
{
	struct repair_row row = {.repair_id = j->in->id,
				 .table_id = (uint32_t)(j->in->cursor >> 32U),
				 .number = (uint32_t)j->in->cursor};
	uint64_t bytes = 0;

	j->page.rows = arena_zero(&j->arena, PAGE_ROWS, sizeof row);
	for (int i = 0; i < PAGE_LOOK_ROWS && bytes < PAGE_BYTES; i++) {
		if (!repair_journal_next_row(kv, &row)) {
			j->cursor = 0;
			return;
		}
		/* Another pass would only fire the same trigger again. */
		const bool is_settled = row.undo == REPAIR_DONE ||
					(row.undo == REPAIR_UNEQUAL &&
					 row.undone_by == j->in->undo_id);

		if (!is_settled && !fits_page(&j->page, &row))
			return;
		j->cursor = cursor_after(&row);
		if (is_settled)
			continue;
		row.before = copy_bytes(&j->arena, row.before);
		row.after = copy_bytes(&j->arena, row.after);
		bytes += row.bytes;
		if (layout_load(&j->layout, kv, &row))
			j->page.rows[j->page.n++] = row;
	}
}

static void prepare_page(const struct kv *kv, void *ctx)
{
	struct put_back_job *j = ctx;

	read_page(kv, j);
	if (j->page.n)
		j->connection = undo_target_find(
			kv, j->view->catalog, &j->layout, j->in->winner, &j->e);
}

static void write_page(struct job *job)
{
	struct put_back_job *j = (struct put_back_job *)job;

	j->page.connector =
		tracking_connector(connectors_find(j->layout.connection->type),
				   j->layout.connection);
	CHECK(j->page.connector);
	j->page.target = admin_target(j->admin, j->connection, j->cluster);
	j->page.table = j->layout.table.table;
	j->page.is_forced = j->in->is_forced;
	const size_t n_read = j->page.n;

	j->e.code = put_back_write(&j->page, &j->e);
	if (j->page.n < n_read)
		j->cursor = cursor_after(&j->page.rows[j->page.n - 1]);
}

/* -- the result ------------------------------------------------------------ */
static void answer_page(void *room, void *ctx, int code, uint64_t index)
{
	struct put_back_job *j = ctx;
	Synod__Admin__RepairResponse body = SYNOD__ADMIN__REPAIR_RESPONSE__INIT;
	Synod__Admin__RepairInfo undo, *list[] = {&undo};

	if (code) {
		refuse_job(j, code, admin_why(room, code));
		return;
	}
	synod__admin__repair_info__init(&undo);
	undo.id = j->in->undo_id ? j->in->undo_id : index;
	undo.undo_id = j->in->id;
	body.repairs = list;
	body.n_repairs = 1;
	body.cursor = j->cursor;
	body.applied_index = index;
	admin_reply_at(j->request, index, &body.base);
	free_job(j);
}

static void list_results(struct put_back_job *j, Synod__Command__Repair *out)
{
	out->n_rows = j->page.n;
	out->rows = arena_zero(&j->arena, j->page.n, sizeof(void *));
	for (size_t i = 0; i < j->page.n; i++) {
		const struct repair_write *w = &j->page.writes[i];
		Synod__Command__RepairRow *row =
			arena_alloc(&j->arena, sizeof *row);

		synod__command__repair_row__init(row);
		row->number = j->page.rows[i].number;
		row->result = w->outcome;
		row->digest = w->digest;
		row->note = command_text(w->note ? w->note : "");
		if (w->is_changed &&
		    (w->outcome == REPAIR_DONE || w->outcome == REPAIR_UNEQUAL))
			row->before = codec_lend(value_buf_view(&w->before));
		out->rows[i] = row;
	}
}

static void propose_results(struct job *job)
{
	struct put_back_job *j = (struct put_back_job *)job;
	Synod__Command__Repair body;

	if (j->e.code) {
		refuse_job(j, j->e.code, j->e.text);
		return;
	}
	synod__command__repair__init(&body);
	body.step = SYNOD__COMMAND__REPAIR__STEP__PUT_BACK;
	body.id = j->in->undo_id;
	body.undo_id = j->in->id;
	body.table_id = j->page.rows[0].table_id;
	body.author = j->in->author;
	body.time_us = clock_wall_us(&j->admin->ground->clock);
	list_results(j, &body);
	if (admin_propose(j->admin, &body.base,
			  (struct submission){answer_page, j->admin, j}, &j->e))
		refuse_job(j, j->e.code, j->e.text);
}

static void drop_job(struct job *job)
{
	refuse_job((struct put_back_job *)job, ERR_CLOSED,
		   "the node is shutting down");
}

void admin_put_back(struct admin *admin, struct door_request *request,
		    const Synod__Admin__RepairRequest *in)
{
	struct put_back_job *j = mem_zero(1, sizeof *j);

	j->job = (struct job){
		.run = write_page, .done = propose_results, .drop = drop_job};
	j->admin = admin;
	j->request = request;
	j->in = admin_copy_message(&in->base);
	j->view = decided_view(&admin->ground->machine.decided);
	ground_cluster_hex(admin->ground, j->cluster);
	arena_init(&j->arena, 65536);
	state_read(admin->ground->state, prepare_page, j);
	if (j->e.code)
		refuse_job(j, j->e.code, j->e.text);
	else if (j->page.n)
		worker_give(&admin->ground->definer, &j->job);
	else
		answer_page(admin, j, 0, 0);
}
