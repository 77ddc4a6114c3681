/* Reports are collected, so that many small tables share one log entry. One
 * entry is in flight at a time. It is repeated until the state shows it, which
 * is safe because each report names the version of the record that it follows.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/verify/verify.h"

enum {
	GATHER_US = 20 * 1000 * 1000,
	REPEAT_US = 3 * 1000 * 1000,
	ATTEMPTS_MAX = 20,
	/* With one more report of LIMIT_DIFFERENCES_BYTES it fits an entry. */
	OUTBOX_BYTES = 1 << 20
};

struct verify_report {
	Synod__Command__Verified__Table body;
	struct verify_slot *slot;
	/* Not 0: it may cause an event. An entry has only one, so all such
	 * reports in it must agree in this number. */
	uint64_t news;
	size_t bytes;
	bool is_awaited;
	struct value_buf cursor, differences;
	uint32_t left_out_ids[CATALOG_CONNECTIONS + 1];
	char reason[TASK_TEXT_MAX], violation[TASK_TEXT_MAX];
};

static struct verify_report *add_report(struct verifier *v,
					struct verify_slot *slot,
					const struct verify_sides *sides,
					size_t bytes)
{
	const struct task_ports *p = v->context->ports;
	struct verify_outbox *o = &v->outbox;
	struct verify_report *r = mem_zero(1, sizeof *r);

	synod__command__verified__table__init(&r->body);
	r->slot = slot;
	r->body.table_id = slot->table->table->id;
	r->body.time_us = p->wall_us(p->ctx);
	r->body.obstacle = (Synod__Command__Verified__Obstacle)sides->obstacle;
	memcpy(r->reason, sides->reason, sizeof r->reason);
	r->body.reason = r->reason;
	r->body.left_out_ids = r->left_out_ids;
	for (connection_set rest = sides->left_out; rest; rest &= rest - 1)
		r->left_out_ids[r->body.n_left_out_ids++] =
			connection_first(rest);
	r->bytes = sizeof *r + bytes;
	if (o->n == 0)
		o->due_us = context_now(v->context) + GATHER_US;
	o->list = mem_room(o->list, o->n, &o->cap,
			   sizeof(struct verify_report *));
	o->list[o->n++] = r;
	o->bytes += r->bytes;
	r->is_awaited = slot->urgency == VERIFY_REQUESTED;
	o->n_awaited += r->is_awaited;
	slot->n_reports++;
	return r;
}

/* Moves the first `bytes` of the run's differences into the report. */
static void move_differences(struct verify_run *run, struct verify_report *r,
			     size_t bytes)
{
	struct value_buf *from = &run->differences;

	if (bytes == 0)
		return;
	value_buf_put(&r->differences, from->data, bytes);
	memmove(from->data, from->data + bytes, from->len - bytes);
	from->len -= bytes;
	run->found.bytes = from->len;
	run->settled.bytes = 0;
	r->body.differences = (ProtobufCBinaryData){bytes, r->differences.data};
}

Synod__Command__Verified__Table *verify_report_run(struct verifier *v,
						   bool is_complete)
{
	struct verify_run *run = &v->run;
	const struct verify_counts n = is_complete ? run->found : run->settled;
	struct verify_report *r = add_report(v, run->slot, &run->sides,
					     n.bytes + run->cursor.len);
	Synod__Command__Verified__Table *body = &r->body;

	body->step = is_complete ? SYNOD__COMMAND__VERIFIED__STEP__COMPLETE
				 : SYNOD__COMMAND__VERIFIED__STEP__PROGRESS;
	body->is_first = run->is_first;
	body->begun_index = run->begun_index;
	body->begun_us = run->begun_us;
	body->n_missing = n.n_differing[VERIFICATION_MISSING];
	body->n_extra = n.n_differing[VERIFICATION_EXTRA];
	body->n_changed = n.n_differing[VERIFICATION_CHANGED];
	move_differences(run, r, n.bytes);
	if (!is_complete)
		value_buf_set(&r->cursor, value_buf_view(&run->cursor));
	body->cursor = (ProtobufCBinaryData){r->cursor.len, r->cursor.data};
	const bool differs = body->n_missing + body->n_extra + body->n_changed;

	if (is_complete && (differs || run->is_announced))
		r->news = (uint64_t)run->slot->table->sync->id * 2 + differs;
	run->is_first = run->has_progress = false;
	return body;
}

void verify_report_violation(struct verifier *v, const char *text)
{
	struct verify_report *r = v->outbox.list[v->outbox.n - 1];

	if (!text[0])
		return;
	(void)snprintf(r->violation, sizeof r->violation, "%s", text);
	r->body.violation = r->violation;
}

void verify_report_problem(struct verifier *v, struct verify_slot *slot,
			   const struct verify_sides *sides, uint64_t index)
{
	struct verify_report *r = add_report(v, slot, sides, 0);

	r->body.step = SYNOD__COMMAND__VERIFIED__STEP__ABANDONED;
	r->body.begun_index = index;
}

/* -- sending --------------------------------------------------------------- */
static void drop_reports(struct verify_outbox *o, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct verify_report *r = o->list[i];

		r->slot->n_reports--;
		r->slot->urgency = VERIFY_NOT_DUE;
		o->bytes -= r->bytes;
		o->n_awaited -= r->is_awaited;
		value_buf_free(&r->cursor);
		value_buf_free(&r->differences);
		free(r);
	}
	for (size_t i = n; i < o->n; i++)
		o->list[i - n] = o->list[i];
	o->n -= n;
	o->n_sent = 0;
	o->n_attempts = 0;
	blob_unref(o->sealed);
	o->sealed = NULL;
}

void verify_outbox_clear(struct verify_outbox *o)
{
	drop_reports(o, o->n);
	free(o->list);
	*o = (struct verify_outbox){0};
}

bool verify_outbox_has_room(const struct verify_outbox *o)
{
	return o->bytes < OUTBOX_BYTES;
}

/* A table's second report needs the version that its first one leaves. */
static bool may_join(const struct verify_outbox *o, uint64_t news,
		     const struct verify_report *r)
{
	for (size_t i = 0; r->slot->n_reports > 1 && i < o->n_sent; i++)
		if (o->list[i]->slot == r->slot)
			return false;
	return !news || !r->news || news == r->news;
}

static void seal_reports(struct verifier *v)
{
	const struct reconcile_context *c = v->context;
	struct verify_outbox *o = &v->outbox;
	Synod__Command__Verified body = SYNOD__COMMAND__VERIFIED__INIT;
	uint64_t news = 0;

	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.time_us = c->ports->wall_us(c->ports->ctx);
	body.tables = (void *)mem_zero(
		o->n, sizeof(Synod__Command__Verified__Table *));
	while (o->n_sent < o->n && may_join(o, news, o->list[o->n_sent])) {
		struct verify_report *r = o->list[o->n_sent++];

		r->body.base_version = r->slot->version;
		body.tables[body.n_tables++] = &r->body;
		news = news ? news : r->news;
	}
	o->sealed = command_seal_body(&body.base);
	o->due_us = 0;
	free((void *)body.tables);
}

struct arrival {
	const struct verify_outbox *outbox;
	bool has_arrived;
};

/* A run that was outdated meanwhile keeps its old version, so that its later
 * reports are skipped, too. */
static void read_arrival(const struct kv *kv, void *arg)
{
	struct arrival *a = arg;
	struct verification_table t;

	for (size_t i = 0; i < a->outbox->n_sent; i++) {
		const struct verify_report *r = a->outbox->list[i];

		verification_table_read(kv, r->body.table_id, &t);
		if (t.version == r->body.base_version)
			return;
		if (t.run.index == t.version &&
		    t.run.begun_index == r->body.begun_index)
			r->slot->version = t.version;
	}
	a->has_arrived = true;
}

void verify_outbox_step(struct verifier *v, bool is_urgent)
{
	struct reconcile_context *c = v->context;
	struct verify_outbox *o = &v->outbox;
	struct arrival arrival = {.outbox = o};
	const int64_t now_us = context_now(c);

	if (o->sealed)
		c->ports->state(c->ports->ctx, read_arrival, &arrival);
	if (arrival.has_arrived ||
	    (o->n_attempts >= ATTEMPTS_MAX && now_us >= o->due_us)) {
		drop_reports(o, arrival.has_arrived ? o->n_sent : o->n);
		o->due_us = now_us + GATHER_US;
	}
	if (!o->sealed && o->n &&
	    (is_urgent || now_us >= o->due_us || !verify_outbox_has_room(o)))
		seal_reports(v);
	if (!o->sealed || now_us < o->due_us)
		return;
	o->due_us = now_us + REPEAT_US;
	if (c->ports->propose(c->ports->ctx, o->sealed,
			      ++*c->host.last_ticket) == 0)
		o->n_attempts++;
}
