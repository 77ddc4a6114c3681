#include "node/rescue/salvage.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/outcome.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

enum { LOOK_MS = 5 };

struct source {
	uint64_t after; /* its batches after this entry are carried; 0: none */
	uint64_t written; /* up to here, only those with held changes */
	uint64_t epoch; /* of its capture in the new log; 0: not yet assigned */
	bool is_open;   /* the last carried transaction continues */
};

struct collection {
	struct carry *carry;
	struct stopped *stopped;
	struct catalog *catalog;
	const struct kv *kv;
	struct tasks tasks;
	struct source sources[CATALOG_CONNECTIONS + 1];
	/* The first batch has no changes. It names all large values of the
	 * others, which the state would forget once it has taken one. */
	Synod__Command__Batch first;
	size_t first_at; /* among the payloads */
	struct value_buf cargo;
	struct err *e;
	int rc;
};

/* -- which batches --------------------------------------------------------- */
/* A target that was reached and still has its ceiling is ahead of the log: it
 * got the entries up to there in the history that is lost. */
static uint64_t written_upto(const struct task *task)
{
	const bool is_away =
		task->state == SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING;

	return task->ceiling && !is_away ? task->ceiling : task_low_index(task);
}

static bool is_fed(const struct catalog *catalog, const struct task *task,
		   uint32_t source_id)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		if (t->is_current && t->sync->id == task_sync(task->id) &&
		    (t->sources & catalog_bit(source_id)) &&
		    (t->targets & catalog_bit(task_connection(task->id))))
			return true;
	return false;
}

static struct source find_start(const struct collection *x, uint32_t source_id)
{
	const Synod__Definition__Connection *source =
		catalog_connection(x->catalog, source_id);
	struct source s = {.after = UINT64_MAX, .written = UINT64_MAX};

	if (!source || x->carry->is_compared(source->type))
		return (struct source){0};
	for (size_t i = 0; i < x->tasks.n; i++) {
		const struct task *task = &x->tasks.list[i];

		if (task_kind(task->id) != TASK_APPLY ||
		    !is_fed(x->catalog, task, source_id))
			continue;
		const uint64_t written = written_upto(task);
		const uint64_t after =
			holds_position(&x->tasks, task->id, 0, written);

		s.written = written < s.written ? written : s.written;
		s.after = after < s.after ? after : s.after;
	}
	return s.after == UINT64_MAX ? (struct source){0} : s;
}

static bool is_held(const struct tasks *tasks, uint32_t table_id,
		    uint64_t index)
{
	for (size_t i = 0; i < tasks->n_holds; i++) {
		const struct hold *h = &tasks->holds[i];

		if (h->table_id == table_id &&
		    hold_position(h, written_upto(tasks_find(
					     tasks, h->task_id))) < index)
			return true;
	}
	return false;
}

static bool has_held_change(const struct collection *x,
			    const Synod__Command__Batch *batch, uint64_t index)
{
	struct change_reader in;
	struct change_txn txn;
	struct change c;

	change_reader_init(
		&in, (struct bytes){batch->changes.data, batch->changes.len});
	while (change_next_txn(&in, &txn) > 0)
		while (change_next(&in, &c) > 0)
			if (is_held(&x->tasks, c.table_id, index))
				return true;
	return false;
}

/* A transaction that was begun needs its end. */
static bool is_carried(struct collection *x, const Synod__Command__Batch *batch,
		       uint64_t index)
{
	struct source *s = &x->sources[task_connection(batch->task_id)];
	struct change_reader in;
	struct change_txn txn;

	if (!s->after || index <= s->after ||
	    (index <= s->written && !s->is_open &&
	     !has_held_change(x, batch, index)))
		return false;
	change_reader_init(
		&in, (struct bytes){batch->changes.data, batch->changes.len});
	while (change_next_txn(&in, &txn) > 0)
		s->is_open = txn.kind == TXN_SEGMENT;
	return true;
}

static bool has_counted(const struct collection *x, uint64_t index)
{
	const struct delivery_source source = {
		.outcome = ledger_read_outcome(x->kv, index)};
	struct delivery_reader r;

	return delivery_begin(&r, x->catalog, &source) == 0 && !r.is_void;
}

/* -- their new form -------------------------------------------------------- */
static struct blob *payload_of(const ProtobufCMessage *body)
{
	struct blob *sealed = command_seal_body(body);
	struct blob *payload = blob_new(COMMAND_ID_BYTES + sealed->len);

	memset(payload->data, 0, COMMAND_ID_BYTES);
	memcpy(payload->data + COMMAND_ID_BYTES, sealed->data, sealed->len);
	blob_unref(sealed);
	return payload;
}

uint64_t carry_add(struct carry *c, struct blob *payload)
{
	c->payloads =
		mem_room(c->payloads, c->n, &c->cap, sizeof(struct blob *));
	c->payloads[c->n++] = payload;
	return c->index + c->n;
}

static uint64_t add_command(struct carry *c, const ProtobufCMessage *body)
{
	return carry_add(c, payload_of(body));
}

static uint64_t add_assignment(const struct collection *x, uint32_t task_id)
{
	Synod__Command__Assign assign;

	synod__command__assign__init(&assign);
	assign.task_id = task_id;
	assign.node_id = x->stopped->cfg->id;
	assign.reason = command_text("new");
	assign.time_us = x->carry->time_us;
	return add_command(x->carry, &assign.base);
}

/* The source's position is already past it, and stays there. */
static void add_batch(struct collection *x, const Synod__Command__Batch *old)
{
	struct source *source = &x->sources[task_connection(old->task_id)];
	const struct bytes position = ledger_position(x->kv, old->task_id);
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;

	if (!source->epoch)
		source->epoch = add_assignment(x, old->task_id);
	batch.task_id = old->task_id;
	batch.epoch = source->epoch;
	batch.from = batch.to = codec_lend(position);
	batch.time_us = old->time_us;
	if (!x->first.epoch) {
		x->first = batch;
		x->first_at = x->carry->n;
		add_command(x->carry, &batch.base);
	}
	if (old->cargo.len)
		value_buf_put(&x->cargo, old->cargo.data, old->cargo.len);
	batch.changes = old->changes;
	batch.revision = old->revision;
	batch.origins = old->origins;
	batch.schema_changes = old->schema_changes;
	batch.cargo = old->cargo;
	batch.is_clock_off = old->is_clock_off;
	add_command(x->carry, &batch.base);
}

static void take_entry(struct collection *x, const struct log_entry *entry)
{
	struct command_view v;

	if (entry->type != LOG_COMMAND ||
	    command_view_open(&v, (struct bytes){entry->data, entry->len},
			      NULL))
		return;
	if (v.kind == COMMAND_BATCH &&
	    (v.batch.changes.len || v.batch.schema_changes.len) &&
	    task_connection(v.batch.task_id) <= CATALOG_CONNECTIONS &&
	    has_counted(x, entry->index) &&
	    is_carried(x, &v.batch, entry->index))
		add_batch(x, &v.batch);
	command_view_clear(&v);
}

static int read_log(struct collection *x, uint64_t after)
{
	struct log_reader reader;
	struct log_entry entry;
	int rc = log_read_begin(x->stopped->log, &reader, x->e);

	if (rc)
		return rc;
	for (uint64_t index = after < reader.first_index ? reader.first_index
							 : after + 1;
	     rc == 0 && index <= x->stopped->last_index; index++) {
		rc = log_read(&reader, index, &entry, x->e);
		if (rc == 0)
			take_entry(x, &entry);
		log_read_release(&reader);
	}
	log_read_end(&reader);
	return rc;
}

static void collect(const struct kv *kv, void *ctx)
{
	struct collection *x = ctx;
	uint64_t lowest = UINT64_MAX;

	x->kv = kv;
	x->catalog = catalog_load(kv);
	tasks_load(&x->tasks, kv);
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		x->sources[id] = find_start(x, id);
		const uint64_t after = x->sources[id].after;

		if (after && after < lowest)
			lowest = after;
	}
	if (lowest != UINT64_MAX)
		x->rc = read_log(x, lowest);
	if (x->cargo.len) {
		x->first.cargo = codec_lend(value_buf_view(&x->cargo));
		blob_unref(x->carry->payloads[x->first_at]);
		x->carry->payloads[x->first_at] = payload_of(&x->first.base);
	}
	value_buf_free(&x->cargo);
	tasks_clear(&x->tasks);
	catalog_free(x->catalog);
}

int carry_collect(struct carry *c, struct stopped *s, struct err *e)
{
	struct collection x = {.carry = c, .stopped = s, .e = e};

	if (c->is_compared)
		state_read(s->state, collect, &x);
	return x.rc;
}

void carry_append(const struct carry *c, struct stopped *s)
{
	struct log_bounds bounds = {0};

	for (size_t i = 0; i < c->n; i++) {
		const struct log_entry entry = {.index = c->index + 1 + i,
						.term = c->term,
						.type = LOG_COMMAND,
						.data = c->payloads[i]->data,
						.len = c->payloads[i]->len};

		log_append(s->log, &entry, 1, 0);
	}
	while (c->n && bounds.last_index < c->index + c->n) {
		poll(NULL, 0, LOOK_MS);
		log_bounds(s->log, &bounds);
	}
}

/* A state that is before the file's index still has its old log, and one that
 * is after it has the whole new log. */
int carry_resume(struct stopped *s, struct err *e)
{
	struct carry c = {0};
	struct state_point point;
	const int rc = carry_load(&c, s, e);

	state_point(s->state, &point);
	blob_unref(point.conf);
	if (!rc && c.n && point.index == c.index &&
	    s->last_index < c.index + c.n) {
		log_reset(s->log, c.index, c.term, 0);
		carry_append(&c, s);
		s->last_index = c.index + c.n;
		s->last_term = c.term;
	}
	carry_clear(&c);
	return rc;
}

void carry_clear(struct carry *c)
{
	for (size_t i = 0; i < c->n; i++)
		blob_unref(c->payloads[i]);
	free(c->payloads);
	*c = (struct carry){0};
}
