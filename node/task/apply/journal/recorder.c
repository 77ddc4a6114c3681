#include "node/task/apply/journal/recorder.h"

#include <stdlib.h>

#include "base/shell.h"
#include "connectors/common/session/option.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "proto/codec.h"
#include "proto/level.h"

enum {
	COMMAND_BYTES = 1 << 20,
	COMMAND_ROWS = 4000,
	STEP_US = 100 * 1000,
	RECEIPT_US = 2000, /* between two looks for a receipt */
	HELD_US = 60 * 1000 * 1000,
	SURVEY_IDLE_US = 5 * 1000 * 1000,
	SURVEY_AGE_US = 60 * 1000 * 1000
};

/* -- life ------------------------------------------------------------------ */
static void end_command(struct recorder *r)
{
	synod__command__repair__init(&r->command);
	r->proposal = (struct apply_proposal){0};
	r->n_brought = 0;
	cargo_list_free(&r->cargo);
	arena_free(&r->arena);
	arena_init(&r->arena, 4096);
}

void recorder_open(struct apply *a)
{
	const struct connector *k = a->spec->connector;
	const struct option_source options = {&a->spec->target, k->options};

	if (a->spec->level < LEVEL_JOURNAL || !a->ports->state ||
	    !k->read.open || !apply_sync(a) || k->traits.keeps_no_rows)
		return;
	if (!a->recorder)
		a->recorder = mem_zero(1, sizeof *a->recorder);
	struct recorder *r = a->recorder;

	recorder_close(a);
	map_free(r->scope.cleared);
	r->scope.cleared = NULL;
	r->scope.letter_id = 0;
	free(r->scope.tables);
	r->scope.tables = mem_zero(a->tables.n + 1, sizeof *r->scope.tables);
	r->adopts = k->read.find_adopted && option_find(&options, "match");
	r->is_direct = k->apply.sql.open_reader && k->kind != NATIVE_NONE &&
		       !a->translate && target_wide_tables(a) == a->tables.list;
}

void recorder_close(struct apply *a)
{
	struct recorder *r = a->recorder;

	if (!r)
		return;
	end_command(r);
	collector_clear(a);
	survey_clear(a);
	r->n_sent = 0;
	r->has_baselines = false;
}

void recorder_free(struct apply *a)
{
	struct recorder *r = a->recorder;

	if (!r)
		return;
	map_free(r->scope.cleared);
	map_free(r->scope.suspected);
	free(r->scope.tables);
	free(r);
	a->recorder = NULL;
}

void recorder_fate(struct apply *a, const struct task_fate *fate)
{
	if (a->recorder)
		proposal_fate(&a->recorder->proposal, fate);
}

/* -- commands -------------------------------------------------------------- */
static void begin_command(struct apply *a, Synod__Command__Repair__Step step)
{
	Synod__Command__Repair *c = &a->recorder->command;

	c->step = step;
	c->task_id = a->spec->id;
	c->epoch = a->spec->epoch;
	c->time_us = a->ports->wall_us(a->ports->ctx);
	/* Tickets alone start over when the task restarts. */
	c->token = (a->announcement.index << 24U) + ++a->last_ticket;
}

static void read_receipt(const struct kv *kv, void *arg)
{
	const struct apply *a = arg;

	a->recorder->receipt = replaced_receipt(kv, a->spec->id);
}

static void send_command(struct apply *a)
{
	struct recorder *r = a->recorder;

	for (; r->n_brought < r->cargo.n; r->n_brought++)
		if (a->ports->bring(a->ports->ctx,
				    &r->cargo.items[r->n_brought]))
			return;
	if (!proposal_send(a, &r->proposal, &r->command.base))
		return;
	r->proposal.due_us += task_cargo_us(r->cargo.bytes);
	r->n_brought = 0;
}

/* True when the state has the command's receipt. A command that was lost or
 * refused is sent again. */
static bool is_accepted(struct apply *a)
{
	struct recorder *r = a->recorder;
	const struct apply_proposal *p = &r->proposal;

	if (p->state == PROPOSAL_COMMITTED) {
		const uint64_t upto =
			a->ports->state(a->ports->ctx, read_receipt, a);

		if (r->receipt.token == r->command.token)
			return true;
		if (upto < p->index)
			return false;
	}
	if (p->state == PROPOSAL_WANTED || apply_now(a) >= p->due_us)
		send_command(a);
	return false;
}

static int settle_baselines(struct apply *a, struct err *e)
{
	struct recorder *r = a->recorder;

	if (!r->command.token) {
		if (scope_begin(a, &r->command, e))
			return e->code;
		begin_command(a, SYNOD__COMMAND__REPAIR__STEP__BASELINE);
	}
	if (r->command.n_baselines && !is_accepted(a))
		return 1;
	if (r->command.n_baselines)
		scope_read_baselines(a);
	end_command(r);
	r->has_baselines = true;
	return 0;
}

/* Returns the bytes that it adds to the command. */
static size_t add_layout(struct apply *a, struct survey_table *t)
{
	struct recorder *r = a->recorder;
	Synod__Command__Repair *c = &r->command;

	for (size_t i = 0; i < c->n_layouts; i++)
		if (c->layouts[i]->table_id == t->layout.table->id)
			return 0;
	Synod__Command__Repair__Layout *out =
		arena_alloc(&r->arena, sizeof *out);

	if (!t->packed.len)
		t->packed = layout_pack(&t->layout, a->spec->target.connection,
					apply_sync(a)->name,
					&r->survey.graph.arena);
	synod__command__repair__layout__init(out);
	out->table_id = t->layout.table->id;
	out->definition = codec_lend(t->packed);
	c->layouts[c->n_layouts++] = out;
	return t->packed.len;
}

static void begin_record(struct apply *a)
{
	struct recorder *r = a->recorder;
	Synod__Command__Repair *c = &r->command;
	const size_t n = r->collector.n_rows - r->n_sent;
	size_t bytes = 0;

	/* The rest of a cascade must follow the rows that are sent. */
	r->collector.has_foreign_rows = true;
	begin_command(a, SYNOD__COMMAND__REPAIR__STEP__RECORD);
	c->plan_index = r->action.id;
	c->cause = r->action.cause;
	c->is_confirmed = r->action.is_confirmed;
	c->is_direct = r->is_direct;
	c->rows = arena_zero(&r->arena, n, sizeof(void *));
	c->layouts =
		arena_zero(&r->arena, r->survey.graph.n_tables, sizeof(void *));
	while (c->n_rows < n && c->n_rows < COMMAND_ROWS &&
	       bytes + r->cargo.bytes < COMMAND_BYTES) {
		struct collected *x = &r->collector.rows[r->n_sent + c->n_rows];

		c->rows[c->n_rows++] = &x->row;
		bytes += x->row.before.len + x->row.after.len +
			 add_layout(a, x->table);
		for (size_t i = 0; i < x->cargo.n; i++)
			cargo_list_add(&r->cargo, &x->cargo.items[i]);
	}
}

static int fail_held(const struct apply *a, struct err *e)
{
	const struct recorder *r = a->recorder;
	const char *table =
		r->collector.rows[r->n_sent].table->layout.side->table;

	return err_set(
		e, ERR_LIMIT,
		"table %.100s: the repair journal cannot hold the rows that a %s would replace; "
		"back up the table, then run synodctl sync resume %s  "
		"# evicts older journal entries",
		table,
		r->action.cause == REPAIR_CAUSE_LOAD ? "load"
						     : "resynchronization",
		SHELL_Q(apply_sync(a)->name));
}

static bool is_still_held(struct apply *a)
{
	if (apply_now(a) >= a->recorder->held_us)
		return false;
	(void)a->ports->state(a->ports->ctx, read_receipt, a);
	return a->recorder->receipt.result == RECEIPT_HELD;
}

/* 0: the collected rows are dealt with; 1: not yet. */
static int send_rows(struct apply *a, struct err *e)
{
	struct recorder *r = a->recorder;

	while (r->n_sent < r->collector.n_rows &&
	       r->result != RECEIPT_OVERFLOW) {
		if (!r->command.token && is_still_held(a))
			return fail_held(a, e);
		if (!r->command.token)
			begin_record(a);
		if (!is_accepted(a))
			return 1;
		r->result = r->receipt.result;
		if (r->result >= RECEIPT_HELD) {
			r->held_us = apply_now(a) + HELD_US;
			end_command(r);
			return fail_held(a, e);
		}
		r->n_sent += r->command.n_rows;
		end_command(r);
		stall_note_work(&a->stall);
	}
	collector_drop_rows(&r->collector);
	r->n_sent = 0;
	return 0;
}

/* -- a group --------------------------------------------------------------- */
static int record_group(struct apply *a, int64_t *wait_us, struct err *e)
{
	struct recorder *r = a->recorder;
	const int64_t end_us = apply_now(a) + STEP_US;
	int rc = target_keep_open(a, e), has_more = 1;

	if (rc == 0 && r->command.token)
		rc = send_rows(a, e);
	while (rc == 0 && has_more && r->result != RECEIPT_OVERFLOW) {
		if (apply_now(a) > end_us) {
			stall_note_work(&a->stall);
			*wait_us = 0;
			return 1;
		}
		has_more = collector_step(a, e);
		if (has_more < 0)
			return has_more;
		if (!has_more && !r->collector.has_foreign_rows)
			break;
		if (!has_more || r->collector.bytes >= COMMAND_BYTES)
			rc = send_rows(a, e);
	}
	if (rc == 0) {
		survey_raise_notices(a);
		collector_clear(a);
	}
	r->survey.used_us = apply_now(a);
	return rc;
}

int recorder_step(struct apply *a, int64_t *wait_us, struct err *e)
{
	struct recorder *r = a->recorder;

	if (!r)
		return 0;
	*wait_us = RECEIPT_US;
	if (r->collector.n_writes)
		return record_group(a, wait_us, e);
	if (r->scope.retry_us && apply_now(a) >= r->scope.retry_us &&
	    !a->large.is_on)
		r->has_baselines = false;
	const int rc = r->has_baselines ? 0 : settle_baselines(a, e);

	if (rc)
		return rc;
	scope_refresh(a);
	if (r->survey.tables && !a->large.is_on &&
	    (apply_now(a) - r->survey.used_us > SURVEY_IDLE_US ||
	     apply_now(a) - r->survey.read_us > SURVEY_AGE_US))
		survey_clear(a);
	return 0;
}

static int by_table(const void *a, const void *b)
{
	const struct apply_row *x = a, *y = b;

	if (x->table != y->table)
		return x->table < y->table ? -1 : 1;
	return (x->nth > y->nth) - (x->nth < y->nth);
}

static void choose_action(struct apply *a, const struct apply_row *writes,
			  size_t n)
{
	struct recorder *r = a->recorder;
	const struct journal_action action = scope_action(a, writes, n);

	if (action.id != r->action.id ||
	    action.is_confirmed != r->action.is_confirmed) {
		r->result = RECEIPT_STORED;
		r->has_replaced = false;
		if (!a->large.has_begun)
			survey_clear(a);
	}
	r->action = action;
}

static bool covers_any_write(const struct apply *a, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (recorder_covers(a, &a->sent[i]))
			return true;
	return false;
}

static void choose_writes(struct apply *a, size_t n)
{
	struct recorder *r = a->recorder;
	struct journal_collector *c = &r->collector;

	if (!covers_any_write(a, n))
		return;
	/* Under an outdated guard, an ordinary delete would be journaled, and
	 * could raise a notice. */
	if (r->scope.n_guarded)
		(void)a->ports->state(a->ports->ctx, scope_read_verifications,
				      a);
	for (size_t i = 0; i < n; i++) {
		if (!recorder_covers(a, &a->sent[i]))
			continue;
		c->writes = mem_room(c->writes, c->n_writes, &c->cap_writes,
				     sizeof *c->writes);
		c->writes[c->n_writes] = a->sent[i];
		c->writes[c->n_writes++].nth = (uint32_t)i;
	}
	if (c->n_writes == 0)
		return;
	qsort(c->writes, c->n_writes, sizeof *c->writes, by_table);
	choose_action(a, c->writes, c->n_writes);
}

/* Foreign keys cannot be read while the target has an open transaction. */
static int prepare_survey(struct apply *a, struct err *e)
{
	struct recorder *r = a->recorder;
	const bool is_expected = a->large.is_on && !a->large.has_begun &&
				 (r->needs_survey || refill_has_sweep(a));

	if (r->survey.tables || (!r->collector.n_writes && !is_expected))
		return 0;
	r->needs_survey =
		a->large.has_begun &&
		a->spec->connector->apply.references.list_foreign_keys;
	if (r->needs_survey)
		return err_set(
			e, ERR_CLOSED,
			"reconnecting to read the foreign keys; no action is needed");
	return survey_read(a, e);
}

/* A delete is left out if the group inserts its row again, but is written after
 * all if the target rejects that insert. The group then needs another check. */
static uint64_t digest_attempt(const struct apply *a, size_t n)
{
	uint64_t digest = a->group.n_complete + 1;

	for (size_t i = 0; i < n; i++)
		if (a->sent[i].change.op == CHANGE_DELETE)
			digest += apply_row_digest(&a->sent[i]);
	return digest;
}

int recorder_check(struct apply *a, size_t n, struct err *e)
{
	struct recorder *r = a->recorder;
	int64_t wait_us = 0;

	if (apply_uses_adapter(a)) {
		scope_prepare_replay(a);
		for (size_t i = 0; i < n; i++)
			a->sent[i].wants_replaced =
				recorder_covers(a, &a->sent[i]);
		return 0;
	}
	if (!r)
		return 0;
	const uint64_t digest = digest_attempt(a, n);

	if (a->group.recorded_digest == digest)
		return 0;
	a->group.recorded_digest = digest;
	scope_prepare_replay(a);
	choose_writes(a, n);
	if (prepare_survey(a, e))
		return e->code;
	if (r->collector.n_writes == 0)
		return 0;
	if (truncate_narrow(a))
		qsort(r->collector.writes, r->collector.n_writes,
		      sizeof *r->collector.writes, by_table);
	return record_group(a, &wait_us, e);
}

/* -- an API ---------------------------------------------------------------- */
int recorder_take(struct apply *a, const struct apply_rejects *offers,
		  struct err *e)
{
	if (!a->recorder || offers->n == 0)
		return 0;
	struct apply_row *writes = mem_zero(offers->n, sizeof *writes);
	size_t n = 0;

	for (size_t i = 0; i < offers->n; i++) {
		writes[n] = a->sent[offers->list[i].row];
		writes[n].nth = (uint32_t)i;
		n += task_tables_find(&a->tables, writes[n].change.table_id) !=
		     NULL;
	}
	if (n)
		choose_action(a, writes, n);
	const int rc = a->recorder->survey.tables ? 0 : survey_read(a, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		collector_offer(
			a, &writes[i],
			value_buf_view(&offers->list[writes[i].nth].existing));
	free(writes);
	return rc;
}

int recorder_send(struct apply *a, struct err *e)
{
	return a->recorder ? send_rows(a, e) : 0;
}
