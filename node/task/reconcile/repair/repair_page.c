/*   WATCH ─▶ SETTLE ─▶ READ ─▶ ARRIVE
 *                      │  ▲
 *                      ▼  │
 *                      WRITE
 */
#include "node/task/reconcile/repair/repair_page.h"

#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/task/background.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/rules.h"
#include "proto/codec.h"

enum page_state { PAGE_WATCH, PAGE_SETTLE, PAGE_READ, PAGE_WRITE, PAGE_ARRIVE };

struct repair_page {
	struct reconcile_context *context;
	struct barrier *barrier;
	uint64_t repair_id;
	struct repair_spec spec;
	enum page_state state;
	struct repair_rows *rows;
	struct background *worker;
	bool has_deferred;
	int64_t earliest_us;

	struct repair_watch watch; /* as the state had it last */
	uint64_t watch_index;      /* of our own */
	uint64_t token;            /* of the command in flight; 0: none */
	int64_t deadline_us;
	size_t n_sent; /* writes of the result */
};

struct repair_page *repair_page_new(struct reconcile_context *c,
				    struct barrier *barrier, uint64_t repair_id,
				    const struct repair_spec *spec)
{
	struct repair_page *p = mem_zero(1, sizeof *p);

	p->context = c;
	p->barrier = barrier;
	p->repair_id = repair_id;
	p->spec = *spec;
	return p;
}

static void stop_reading(struct repair_page *p)
{
	background_stop(p->worker);
	repair_rows_close(p->rows);
	p->worker = NULL;
	p->rows = NULL;
}

void repair_page_free(struct repair_page *p)
{
	if (p)
		stop_reading(p);
	free(p);
}

bool repair_page_cancel(struct repair_page *p)
{
	return !p || !p->worker || background_cancel(p->worker);
}

bool repair_page_has_deferred(const struct repair_page *p)
{
	return p->has_deferred;
}

int64_t repair_page_earliest_us(const struct repair_page *p)
{
	return p->earliest_us;
}

/* -- commands -------------------------------------------------------------- */
int repair_page_propose(struct reconcile_context *c,
			Synod__Command__Repair *command)
{
	command->task_id = c->spec->id;
	command->epoch = c->spec->epoch;
	command->time_us = c->ports->wall_us(c->ports->ctx);
	return context_propose(c, &command->base);
}

/* False: the queue is full. */
static bool send_page_command(struct repair_page *p,
			      Synod__Command__Repair *command,
			      size_t cargo_bytes)
{
	struct reconcile_context *c = p->context;

	command->id = p->repair_id;
	command->table_id = p->spec.table->table->id;
	command->round = p->spec.restore ? p->spec.restore->round : 0;
	/* Tickets alone begin again when the task restarts. */
	command->token =
		context_decided(c) << 16 | (*c->host.last_ticket & 0xffff);
	if (repair_page_propose(c, command))
		return false;
	p->token = command->token;
	p->deadline_us = context_now(c) + (int64_t)LIMIT_PROPOSAL_MS * 1000 +
			 task_cargo_us(cargo_bytes);
	return true;
}

static void read_watch(const struct kv *kv, void *arg)
{
	struct repair_page *p = arg;

	p->watch = repair_watch_read(kv, p->spec.table->table->id);
}

/* 1: the ledger has taken the command in flight; 0: not yet. */
static int await_page_command(struct repair_page *p, struct err *e)
{
	const struct task_ports *ports = p->context->ports;

	ports->state(ports->ctx, read_watch, p);
	if (p->watch.token == p->token) {
		p->token = 0;
		return 1;
	}
	if (context_now(p->context) < p->deadline_us)
		return 0;
	return err_set(
		e, ERR_TIMEOUT,
		"the change log did not accept the repaired rows in time; "
		"check synodctl status, then repair again");
}

/* A source is written before the log hears of it, so the log first has to know
 * which rows an undo may find there. */
static void send_watch(struct repair_page *p)
{
	const bool writes_source =
		p->spec.restore && !p->spec.table->is_two_way;
	const size_t n_rows = writes_source ? p->spec.n_keys : 0;
	Synod__Command__RepairRow *rows = mem_zero(n_rows + 1, sizeof *rows);
	Synod__Command__Repair command;
	struct value_buf digests = {0};

	synod__command__repair__init(&command);
	command.rows = mem_zero(n_rows + 1, sizeof(void *));
	for (size_t i = 0; i < n_rows; i++) {
		synod__command__repair_row__init(&rows[i]);
		rows[i].number = p->spec.keys[i].number;
		command.rows[command.n_rows++] = &rows[i];
	}
	for (size_t i = 0; i < p->spec.n_keys; i++)
		repair_watch_name(&digests, p->spec.keys[i].key);
	command.step = SYNOD__COMMAND__REPAIR__STEP__WATCH;
	command.digests = codec_lend(value_buf_view(&digests));
	(void)send_page_command(p, &command, 0);
	value_buf_free(&digests);
	free(command.rows);
	free(rows);
}

static bool bring_write_cargo(const struct repair_page *p,
			      const struct repair_write *w)
{
	const struct task_ports *ports = p->context->ports;

	for (size_t i = 0; i < w->cargo.n; i++)
		if (ports->bring(ports->ctx, &w->cargo.items[i]))
			return false;
	return true;
}

struct erased_write {
	struct change change;
	bool is_erased;
};

static void read_erased_write(const struct kv *kv, void *arg)
{
	struct erased_write *w = arg;

	w->is_erased = erasure_hides(kv, &w->change, UINT64_MAX);
}

/* The ledger would ignore it, and the log would have its values again. */
static bool is_write_erased(const struct task_ports *p,
			    const struct repair_write *w)
{
	struct erased_write x = {0};

	if (p->erased_index && p->erased_index(p->ctx) && w->after.len &&
	    !change_decode(value_buf_view(&w->after), &x.change))
		p->state(p->ctx, read_erased_write, &x);
	return x.is_erased;
}

/* As many of the result's writes as suit one entry. */
static void send_writes(struct repair_page *p, const struct repair_result *r)
{
	Synod__Command__Repair command;
	Synod__Command__RepairRow *rows = mem_zero(r->n, sizeof *rows);
	struct value_buf sides = {0};
	size_t bytes = 0, cargo_bytes = 0, n = 0;

	synod__command__repair__init(&command);
	command.rows = mem_zero(r->n, sizeof(void *));
	for (; p->n_sent + n < r->n && bytes + cargo_bytes < LIMIT_BATCH_BYTES;
	     n++) {
		const struct repair_write *w = &r->writes[p->n_sent + n];

		if (is_write_erased(p->context->ports, w))
			continue;
		if (!bring_write_cargo(p, w))
			break;
		synod__command__repair_row__init(&rows[n]);
		rows[n].connection_id = w->connection_id;
		rows[n].before = codec_lend(value_buf_view(&w->before));
		rows[n].after = codec_lend(value_buf_view(&w->after));
		rows[n].digest = w->digest;
		rows[n].is_irreversible = w->is_irreversible;
		rows[n].number = w->number;
		rows[n].is_changed = w->is_changed;
		rows[n].result = w->outcome;
		rows[n].note = command_text(w->note ? w->note : "");
		command.rows[command.n_rows++] = &rows[n];
		bytes += w->before.len + w->after.len + w->journal_bytes;
		cargo_bytes += w->cargo.bytes;
	}
	connection_set_write(&sides, p->spec.sides);
	command.step = SYNOD__COMMAND__REPAIR__STEP__WRITE;
	command.watch_index = p->watch_index;
	command.sides = codec_lend(value_buf_view(&sides));
	if (n && send_page_command(p, &command, cargo_bytes))
		p->n_sent += n;
	value_buf_free(&sides);
	free(command.rows);
	free(rows);
}

/* -- steps: 1 moves on, 0 waits -------------------------------------------- */
static int step_page_watch(struct repair_page *p, struct err *e)
{
	if (!p->token) {
		send_watch(p);
		return 0;
	}
	const int rc = await_page_command(p, e);

	if (rc > 0) {
		p->watch_index = p->watch.index;
		p->state = PAGE_SETTLE;
	}
	return rc;
}

static int read_page_rows(void *ctx, int64_t *wait_us, struct err *e)
{
	const int rc = repair_rows_step(ctx, e);

	*wait_us = 0;
	if (rc <= 0)
		return rc;
	return repair_rows_result(ctx)->n ? BACKGROUND_PAUSED
					  : BACKGROUND_RUNNING;
}

static void interrupt_page_rows(void *ctx)
{
	repair_rows_interrupt(ctx);
}

/* Waits for the barrier before reading, so that everything committed before the
 * watch has reached all sides. */
static int step_page_settle(struct repair_page *p, struct err *e)
{
	if (reconcile_obeys(p->spec.spec, RECONCILE_REPAIR_SETTLES) &&
	    !barrier_has_passed(p->barrier, p->watch_index))
		return 0;
	if (repair_rows_open(&p->spec, &p->rows, e))
		return e->code;
	const struct background_spec worker = {
		.ports = p->spec.ports,
		.is_inline = p->spec.spec->is_inline,
		.ctx = p->rows,
		.step = read_page_rows,
		.interrupt = interrupt_page_rows};

	p->state = PAGE_READ;
	return background_start(&worker, &p->worker, e) ? e->code : 1;
}

static int step_page_read(struct repair_page *p, struct err *e)
{
	const int rc = background_poll(p->worker, e);

	if (rc < 0 || rc == BACKGROUND_RUNNING)
		return rc < 0 ? rc : 0;
	p->has_deferred = repair_rows_result(p->rows)->has_deferred;
	p->earliest_us = repair_rows_result(p->rows)->earliest_us;
	p->n_sent = 0;
	p->state = rc == BACKGROUND_PAUSED ? PAGE_WRITE : PAGE_ARRIVE;
	if (p->state == PAGE_ARRIVE)
		stop_reading(p);
	return 1;
}

static int step_page_write(struct repair_page *p, struct err *e)
{
	const struct repair_result *result = repair_rows_result(p->rows);

	if (p->token)
		return await_page_command(p, e);
	if (p->n_sent < result->n) {
		send_writes(p, result);
		return 0;
	}
	background_resume(p->worker);
	p->state = PAGE_READ;
	return 1;
}

int repair_page_step(struct repair_page *p, struct err *e)
{
	static int (*const steps[])(struct repair_page *, struct err *) = {
		[PAGE_WATCH] = step_page_watch,
		[PAGE_SETTLE] = step_page_settle,
		[PAGE_READ] = step_page_read,
		[PAGE_WRITE] = step_page_write};
	int rc = 1;

	while (rc > 0 && p->state != PAGE_ARRIVE)
		rc = steps[p->state](p, e);
	if (rc > 0)
		rc = barrier_has_passed(p->barrier, p->watch.written_index);
	return rc < 0 ? rc : rc == 0;
}
