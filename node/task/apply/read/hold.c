/* A table is held from the target's checkpoint on, which is only certain after
 * the target has been reopened. A failure therefore takes these steps:
 *
 *   error ─▶ reopen without the table ─▶ BEGIN is committed ─▶ read on
 *     ▲                                                          │
 *     └───────── release ◀─ reopen with the table ◀─ retry is due ┘ */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/read/internal.h"
#include "node/task/apply/target/target.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/withheld.h"

enum {
	/* Each retry interrupts the other tables, so the interval grows to this
	 * fraction of the time since the first failure. */
	RETRY_SHARE = 8,
	RETRY_US_MIN = 2 * 1000 * 1000,
	RETRY_US_MAX = 60 * 1000 * 1000,
	RETRY_US_PER_TABLE = 200 * 1000,
	REFUSED_US = 100 * 1000,
};

static void read_holds(const struct tasks *tasks, void *arg)
{
	struct apply *a = arg;
	struct table_holding *h = &a->read->holding;
	struct hold *list;
	const size_t n = holds_of_task(tasks, a->spec->id, &list);

	if (n == h->known.n_holds &&
	    holds_version(tasks, a->spec->id) ==
		    holds_version(&h->known, a->spec->id))
		return;
	holds_clear(&h->known);
	holds_copy(&h->known, list, n);
	h->end = h->horizon = 0;
	for (size_t i = 0; i < n; i++) {
		const struct hold_step *last = hold_last(&list[i]);

		if (last->is_held || last->index > h->end)
			h->end = last->is_held ? UINT64_MAX : last->index;
		if (list[i].horizon > h->horizon)
			h->horizon = list[i].horizon;
	}
}

void holding_refresh(struct apply *a, uint64_t index)
{
	if (index <= a->read->holding.known_index || !a->ports->tasks)
		return;
	a->read->holding.known_index = apply_decided(a);
	a->ports->tasks(a->ports->ctx, read_holds, a);
}

struct held_table *holding_table(struct apply *a, uint32_t table_id)
{
	struct table_holding *h = &a->read->holding;
	size_t at = 0;

	for (size_t end = h->n; at < end;) {
		const size_t middle = at + (end - at) / 2;

		if (h->tables[middle].id == table_id)
			return &h->tables[middle];
		if (h->tables[middle].id < table_id)
			at = middle + 1;
		else
			end = middle;
	}
	h->tables = mem_grow(h->tables, (h->n + 1) * sizeof *h->tables);
	memmove(h->tables + at + 1, h->tables + at,
		(h->n++ - at) * sizeof *h->tables);
	h->tables[at] = (struct held_table){.id = table_id};
	return &h->tables[at];
}

/* -- failures -------------------------------------------------------------- */
static bool can_hold(const struct apply *a)
{
	return a->spec->level >= LEVEL_COMPLETE_LOG && a->ports->tasks &&
	       !gate_is_shadow(a);
}

static bool is_named(const struct connector_table *t, const struct err *e)
{
	return err_is_about(e, t->side->table) &&
	       (!e->about.table_id || e->about.table_id == t->table->id);
}

/*
 * Should a former table be held instead of discarded? A reload cannot replace
 * lost events, and the new table needs the same privilege anyway.
 */
static bool is_worth_holding(const struct apply *a,
			     const struct catalog_table *t, const struct err *e)
{
	return e->code == ERR_PERMISSION && apply_wants_events(a) &&
	       can_hold(a) && apply_sync(a) &&
	       lookup_table_named(apply_sync(a), t->table->name);
}

/* The load that follows does not bring a broker the deletes. */
static void report_discard(struct apply *a, const struct catalog_table *t,
			   const struct err *e)
{
	task_event(
		a->ports, "changes_discarded", NULL,
		"the held changes of table %s from before its reload are discarded: %s",
		t->table->name, SCRUB(a->spec->catalog, e));
	holding_table(a, t->table->id)->needs_notice = apply_wants_events(a);
}

/* A table that was removed, or replaced by one that is loaded again, may never
 * fit the target again, and would then hold its replacement forever. */
static bool skip_former_tables(struct apply *a, const struct err *e)
{
	bool has_any = false;

	for (size_t i = 0; i < a->tables.n; i++) {
		const struct catalog_table *t = catalog_table(
			a->spec->catalog, a->tables.list[i].table->id);

		if (t->is_current || t->successor_id ||
		    !is_named(&a->tables.list[i], e) ||
		    is_worth_holding(a, t, e))
			continue;
		/* A new owner may fail before it has read its holds. */
		holding_refresh(a, apply_decided(a));
		if (hold_is_pending(holding_find(a, t->table->id), a->upto))
			report_discard(a, t, e);
		task_tables_leave_out(&a->tables, t->table->id);
		has_any = true;
	}
	return has_any;
}

static void schedule_retry(struct apply *a)
{
	struct table_holding *h = &a->read->holding;
	const int64_t now_us = apply_now(a);

	if (!h->failed_us)
		h->failed_us = now_us;
	const int64_t wait_us = (now_us - h->failed_us) / RETRY_SHARE;

	h->closed_us = now_us;
	h->retry_us = now_us +
		      (int64_t)a->tables.n_left_out * RETRY_US_PER_TABLE +
		      (wait_us < RETRY_US_MIN   ? RETRY_US_MIN
		       : wait_us > RETRY_US_MAX ? RETRY_US_MAX
						: wait_us);
}

static void fail_table(struct apply *a, size_t place, const struct err *e)
{
	struct held_table *t =
		holding_table(a, a->tables.list[place].table->id);
	const int len = snprintf(t->reason, sizeof t->reason,
				 "%s: ", err_name(e->code));

	advice_copy(t->reason + len, sizeof t->reason - (size_t)len,
		    TASK_REASON(a->spec, e));
	t->code = e->code;
	t->awaited_id = 0;
	t->is_recorded = false;
	/* Only a retry writes one revision at a time. */
	const struct hold *h = holding_find(a, t->id);
	const bool retries_now =
		e->code == ERR_UNFIT &&
		(version_uses_newest(a, t->id) || (h && h->code)) &&
		version_try_newest(a, t->id);

	task_tables_leave_out(&a->tables, t->id);
	schedule_retry(a);
	if (retries_now)
		a->read->holding.retry_us = apply_now(a);
}

bool holding_take_error(struct apply *a, const struct err *e)
{
	const struct task_ports *p = a->ports;
	bool has_any = false;

	if (!task_is_of_table(e->code) && e->code != ERR_UNFIT &&
	    !(e->code == ERR_EXISTS && e->about.table_id))
		return false;
	/* With `rejected_schema: wait`, the error has no table name. */
	if (e->about.table_id && !e->about.table[0] &&
	    version_try_newest(a, e->about.table_id)) {
		target_keep_failure(a, e->code);
		return true;
	}
	if (skip_former_tables(a, e))
		return true;
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct connector_table *t = &a->tables.list[i];

		/* Without holds, a paused table gets no new changes. */
		if (!is_named(t, e) ||
		    !(can_hold(a) ||
		      p->is_paused(p->ctx, task_sync(a->spec->id),
				   t->table->id)))
			continue;
		fail_table(a, i, e);
		has_any = true;
		/* Its successor has the same name, but may fit the target. */
		if (t->is_superseded)
			break;
	}
	if (has_any)
		task_count(p, TASK_COUNT_RETRY, 1);
	return has_any;
}

int holding_check_withheld(const struct apply *a, struct err *e)
{
	for (size_t i = 0; i < a->tables.n; i++) {
		const Synod__Definition__Table *t = a->tables.list[i].table;

		if (!withheld_from(t, apply_sync(a), apply_connection(a)))
			continue;
		err_set_about(e, ERR_SCHEMA, a->tables.list[i].side->table,
			      NULL,
			      "column %.60s of %.80s %s; update the definition",
			      withheld_column(t), t->name, withheld_cause(t));
		e->about.table_id = t->id;
		return e->code;
	}
	return 0;
}

static const char *find_assumed_column(const Synod__Definition__Side *side)
{
	for (size_t i = 0; i < side->n_altered; i++)
		if (reshape_is_assumed(side, side->altered[i]))
			return side->altered[i]->name;
	return NULL;
}

/* The table's pause is not enough, because it holds only later changes. A
 * former table is exempt, because no decision would ever release it. */
int holding_check_assumed(const struct apply *a, struct err *e)
{
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct connector_table *t = &a->tables.list[i];
		const char *column = find_assumed_column(t->side);

		if (!column || !catalog_current(a->spec->catalog, t->table->id))
			continue;
		err_set_about(e, ERR_SCHEMA, t->side->table, NULL,
			      "column %.60s of %.80s is new or was renamed; "
			      "to decide which, run: synodctl schema show %u",
			      column, t->table->name, t->table->id);
		e->about.table_id = t->table->id;
		return e->code;
	}
	return 0;
}

bool holding_is_retry_due(const struct apply *a)
{
	return a->read->holding.retry_us &&
	       apply_now(a) >= a->read->holding.retry_us;
}

void holding_delay_retry(struct apply *a, int64_t by_us)
{
	if (a->read->holding.retry_us)
		a->read->holding.retry_us += by_us;
}

int holding_retry(struct apply *a, struct err *e)
{
	struct table_holding *h = &a->read->holding;

	for (size_t i = 0; i < h->n; i++) {
		if (h->tables[i].code)
			task_tables_let_in(&a->tables, h->tables[i].id);
		h->tables[i].code = 0;
		h->tables[i].cursor = 0;
		h->tables[i].is_recorded = false;
	}
	h->retry_us = 0;
	h->closed_us = apply_now(a);
	return err_set(
		e, ERR_CLOSED,
		"reconnecting to retry a held table; no action is needed");
}

bool holding_has_reopened(const struct apply *a)
{
	return a->read->holding.closed_us &&
	       apply_now(a) - a->read->holding.closed_us < RETRY_US_MIN;
}

/* -- proposals ------------------------------------------------------------- */
bool holding_may_propose(struct apply *a)
{
	struct table_holding *h = &a->read->holding;
	struct apply_proposal *p = &h->proposal;

	if (p->state == PROPOSAL_SENT && p->due_us <= apply_now(a))
		p->state = PROPOSAL_WANTED;
	if (p->state == PROPOSAL_COMMITTED && p->index <= h->known_index) {
		*p = (struct apply_proposal){0};
		/* A late announcement may have replaced the one that it named.
		 */
		if (holds_version(&h->known, a->spec->id) == h->base_version) {
			a->announcement.state = PROPOSAL_WANTED;
			h->propose_us = apply_now(a) + REFUSED_US;
		}
	}
	return p->state == PROPOSAL_WANTED && apply_now(a) >= h->propose_us;
}

void holding_propose(struct apply *a, Synod__Command__Hold *body)
{
	struct table_holding *h = &a->read->holding;

	h->base_version = holds_version(&h->known, a->spec->id);
	body->task_id = a->spec->id;
	body->epoch = a->spec->epoch;
	body->begun_index = a->announcement.index;
	body->base_version = h->base_version;
	body->time_us = a->ports->wall_us(a->ports->ctx);
	proposal_send(a, &h->proposal, &body->base);
}

/* The task does not read past the discarded changes before their notice is
 * committed, so after a crash the next owner discards them again. */
static void commit_notice(struct apply *a, struct held_table *t)
{
	struct apply_proposal *p = &a->read->holding.proposal;
	Synod__Command__Loss loss;

	if (p->state == PROPOSAL_COMMITTED && p->ticket == t->notice_ticket) {
		*p = (struct apply_proposal){0};
		t->needs_notice = false;
	} else if (holding_may_propose(a)) {
		synod__command__loss__init(&loss);
		loss.table_id = t->id;
		loss.connection_id = apply_connection(a);
		loss.text =
			command_text("held changes were discarded by a reload");
		loss.time_us = a->ports->wall_us(a->ports->ctx);
		if (proposal_send(a, p, &loss.base))
			t->notice_ticket = p->ticket;
	}
}

/* Is nothing of the table written after the task's position? */
static bool is_held_here(const struct apply *a, const struct hold *h)
{
	const struct hold_step *s = hold_step_at(h, a->upto);

	if (!s || !s->is_held)
		return false;
	while (++s <= hold_last(h))
		if (s->is_release)
			return false;
	return true;
}

/* Proposes the table's hold. Returns 1 until the cluster has it. */
static int record_hold(struct apply *a, struct held_table *t, struct err *e)
{
	const struct connector_apply *target = &a->spec->connector->apply;
	const struct hold *h = holding_find(a, t->id);
	Synod__Command__Hold body;
	struct task_entry entry;
	uint64_t upto;

	if (t->cursor >= hold_position(h, a->upto))
		t->cursor = 0;
	if (is_held_here(a, h) && !t->cursor &&
	    (t->is_recorded || (h->awaited_id == t->awaited_id &&
				strcmp(h->reason, t->reason) == 0))) {
		/* An operator has resumed it. */
		if (t->code && !h->code)
			a->read->holding.retry_us = a->read->holding.failed_us =
				apply_now(a);
		t->is_recorded = t->code != 0;
		t->awaited_id = 0;
		return 0;
	}
	/* The release would repeat rows that the target has, under new IDs. */
	if (t->code && target->durability.has_partial_group &&
	    target->durability.has_partial_group(a->handle))
		return 0;
	/* A hold cannot begin where the log no longer reaches. */
	if (holding_next_entry(a, a->upto, &entry, &upto, e) < 0)
		return e->code;
	if (!holding_may_propose(a))
		return 1;
	synod__command__hold__init(&body);
	body.table_ids = &t->id;
	body.n_table_ids = 1;
	body.position = a->upto;
	body.cursor = t->cursor;
	body.code = t->code;
	body.reason = t->reason;
	body.awaited_id = t->awaited_id;
	if (t->cursor && t->change_index < a->upto)
		t->change_index = t->removal_index = a->upto;
	holding_propose(a, &body);
	return 1;
}

/* Once every change under a table's former key is written, that form of it no
 * longer has to fit the target. */
static bool is_drained(const struct apply *a, const struct held_table *t)
{
	const struct catalog_table *table =
		catalog_table(a->spec->catalog, t->id);

	return table && table->successor_id && a->upto >= table->dropped_at &&
	       t->change_index <=
		       hold_position(holding_find(a, t->id), a->upto);
}

int holding_step(struct apply *a, const uint64_t *floor, struct err *e)
{
	struct table_holding *h = &a->read->holding;

	holding_refresh(a, apply_decided(a));
	for (size_t i = 0; i < h->n; i++) {
		if (h->tables[i].needs_notice)
			commit_notice(a, &h->tables[i]);
		if (h->tables[i].needs_notice)
			return 1;
	}
	if (!h->is_open && a->upto != h->read_index)
		holding_survey(a);
	for (size_t i = 0; i < h->n && !h->is_open; i++)
		if (h->tables[i].code &&
		    holding_find_cursor(a, &h->tables[i], floor, e))
			return e->code;
	h->is_open = true;
	h->read_index = a->upto;
	for (size_t i = 0; i < h->n && can_hold(a); i++) {
		struct held_table *t = &h->tables[i];

		if (t->code && is_drained(a, t))
			t->code = 0;
		const int rc =
			t->code || t->awaited_id ? record_hold(a, t, e) : 0;

		if (rc)
			return rc;
	}
	if (!h->retry_us && h->end <= a->upto)
		h->failed_us = 0;
	return 0;
}

/* -- queries --------------------------------------------------------------- */
int holding_check_writable(struct apply *a, const struct change *c,
			   struct err *e)
{
	if (c->op == CHANGE_SPAN ||
	    !task_tables_behind(&a->tables, c->table_id))
		return 0;
	if (!pause_skips(a, c->table_id))
		return err_set(e, ERR_SCHEMA, "%s",
			       holding_table(a, c->table_id)->reason);
	return a->ports->is_paused(a->ports->ctx, task_sync(a->spec->id),
				   c->table_id)
		       ? 0
		       : holding_retry(a, e);
}

bool holding_is_active(const struct apply *a)
{
	return a->read->holding.end > a->upto;
}

bool holding_is_pending(const struct apply *a, uint32_t table_id,
			uint64_t index)
{
	return hold_is_pending(holding_find(a, table_id), index);
}

uint64_t holding_position(const struct apply *a, uint32_t table_id,
			  uint64_t index)
{
	return holds_position(&a->read->holding.known, a->spec->id, table_id,
			      index);
}

uint64_t holding_last_step(const struct apply *a, uint64_t upto)
{
	const struct tasks *known = &a->read->holding.known;
	uint64_t end = 0;

	for (size_t i = 0; i < known->n_holds; i++) {
		const struct hold_step *last = hold_last(&known->holds[i]);

		if (last->index <= upto && last->index > end)
			end = last->index;
	}
	return end;
}
