#include "node/task/apply/dry_run.h"

#include <stdlib.h>

#include "base/advice.h"
#include "cluster/core/delivery/dry_run.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/driver.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/target/target.h"
#include "node/task/column_limits.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/withheld.h"

enum {
	REPORT_EVERY_US = 250 * 1000,
	/* A report is sent early with this many refusals, and takes no more
	 * than twice as many. */
	REPORT_REFUSALS = 250,
	/*
	 * Tables are described again after this long, or after DESCRIBE_SHARE
	 * times as long as describing them took.
	 */
	DESCRIBE_EVERY_US = 10 * 1000 * 1000,
	DESCRIBE_SHARE = 100,
	DRY_RUN_ENTRIES = 64, /* of one step */
	DRY_RUN_ROW_BYTES = 1 << 20,
};

struct described_table {
	/* If fit is NULL, rows are rejected with the message in `why`. */
	const struct fit *fit;
	const char *why;
};

struct dry_run {
	struct arena schemas;
	struct described_table *described; /* one for each table of the task */
	/* The tables are described again at this time. */
	int64_t describe_us;

	/* The state has this position for the last report. */
	uint64_t position;
	uint64_t at; /* the last entry that was counted */
	uint64_t span_index;
	int64_t stamp_us; /* source commit of the newest change */

	struct arena arena; /* of the report */
	Synod__Command__DryRun report;
	/* The counts are in the order of `described`, and may be NULL. */
	Synod__Command__DryRun__Table **counts;
	size_t n_refusals;
	/* The next report is not sent before this time. */
	int64_t report_us;
	bool is_reporting;
	struct apply_proposal proposal;
};

struct position_read {
	uint32_t task_id;
	uint64_t position;
};

static void read_dry_run_position(const struct kv *kv, void *arg)
{
	struct position_read *r = arg;

	r->position = dry_run_position(kv, r->task_id);
}

uint64_t dry_run_read_position(const struct apply *a, uint64_t *position)
{
	struct position_read r = {.task_id = a->spec->id};
	const uint64_t index =
		a->ports->state(a->ports->ctx, read_dry_run_position, &r);

	*position = r.position;
	return index;
}

/* -- the target's tables --------------------------------------------------- */
/* Other targets create the tables and fields that they lack. */
static bool has_fixed_columns(const struct apply *a)
{
	const struct connector_traits *t = &a->spec->connector->traits;

	return !t->takes_what_comes && !t->has_documents;
}

/* After an error the earlier descriptions remain. They also remain if a table
 * has just vanished, because the old job may be replacing it. */
static int describe_target(struct apply *a, struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct dry_run *d = a->dry_run;
	const int64_t from_us = apply_now(a);
	const size_t n = a->tables.n;
	struct arena arena;

	arena_init(&arena, 16384);
	struct connector_look *looks = arena_zero(&arena, n + 1, sizeof *looks);
	struct described_table *list = arena_zero(&arena, n + 1, sizeof *list);

	for (size_t i = 0; i < n; i++)
		looks[i].name = a->tables.list[i].side->table;
	const int rc = k->describe_all(&a->spec->target, looks, n, &arena, e);
	bool is_usable = rc == 0;

	for (size_t i = 0; i < n && is_usable; i++) {
		list[i].why = looks[i].why;
		if (!looks[i].code)
			list[i].fit = fit_new(k->kind, &a->tables.list[i],
					      &looks[i].schema, &arena);
		is_usable =
			list[i].fit || !d->described || !d->described[i].fit;
	}
	const int64_t rest_us = (apply_now(a) - from_us) * DESCRIBE_SHARE;

	d->describe_us =
		apply_now(a) +
		(rest_us > DESCRIBE_EVERY_US ? rest_us : DESCRIBE_EVERY_US);
	arena_free(is_usable ? &d->schemas : &arena);
	if (is_usable) {
		d->schemas = arena;
		d->described = list;
	}
	return rc;
}

/* -- counting -------------------------------------------------------------- */
static Synod__Command__DryRun__Table *counts_of(struct apply *a, size_t place)
{
	struct dry_run *d = a->dry_run;
	Synod__Command__DryRun__Table *t = d->counts[place];

	if (t)
		return t;
	t = d->counts[place] = arena_alloc(&d->arena, sizeof *t);
	*t = (Synod__Command__DryRun__Table)
		SYNOD__COMMAND__DRY_RUN__TABLE__INIT;
	t->table_id = a->tables.list[place].table->id;
	d->report.tables[d->report.n_tables++] = t;
	return t;
}

static void note_refusal(struct apply *a, Synod__Command__DryRun__Table *t,
			 const struct apply_row *row, const char *reason)
{
	struct dry_run *d = a->dry_run;
	const struct bytes key = row->change.key;
	char text[TASK_TEXT_MAX];

	t->n_refused++;
	if (t->n_refusals == LIMIT_DRY_RUN_REFUSALS ||
	    d->n_refusals >= (size_t)2 * REPORT_REFUSALS)
		return;
	if (!t->refusals)
		t->refusals = arena_zero(&d->arena, LIMIT_DRY_RUN_REFUSALS,
					 sizeof(void *));
	Synod__Command__DryRun__Refusal *r = arena_alloc(&d->arena, sizeof *r);

	synod__command__dry_run__refusal__init(r);
	if (key.len && key.len <= LIMIT_DRY_RUN_KEY_BYTES &&
	    !keyless_is(row->table->table))
		r->key = (ProtobufCBinaryData){
			key.len, arena_copy(&d->arena, key.data, key.len)};
	advice_copy(text, sizeof text, reason);
	r->reason = arena_strdup(&d->arena, text);
	r->index = row->index;
	r->time_us = row->commit_us ? row->commit_us
				    : a->ports->wall_us(a->ports->ctx);
	t->refusals[t->n_refusals++] = r;
	d->n_refusals++;
}

/* The row takes the same steps as one that is written, up to the connector. */
static int check_row(struct apply *a, const struct apply_row *row,
		     struct err *e)
{
	const struct described_table *target =
		&a->dry_run->described[row->table - a->tables.list];
	struct apply_rejects rejects = {0};

	a->sent[0] = *row;
	int rc = transform_check_rules(a, 1, &rejects, e);

	if (rc == 0)
		rc = transform_rows(a, 1, &rejects, e);
	if (rejects.n)
		err_set(e, ERR_DATA, "%s", rejects.list[0].text);
	apply_rejects_clear(&rejects);
	if (rc || !has_fixed_columns(a))
		return rc;
	if (!target->fit)
		return err_set(e, ERR_DATA, "%s", target->why);
	return fit_check(target->fit, a->sent[0].values, row->change.n_values,
			 e);
}

static int count_change(struct apply *a, const struct connector_table *table,
			const struct delivery *change, uint64_t index,
			struct err *e)
{
	Synod__Command__DryRun__Table *t =
		counts_of(a, (size_t)(table - a->tables.list));
	struct apply_row row;
	struct err why = {0};

	if (a->group.arena.used_bytes > DRY_RUN_ROW_BYTES)
		group_begin(&a->group, a->upto);
	const int rc = apply_row_decode(a, table, &change->change, &row, e);

	if (rc)
		return rc;
	row.index = index;
	row.commit_us = change->stamp_us;
	if (row.change.op == CHANGE_TRUNCATE)
		t->n_truncated += change->kind != TXN_LOAD;
	else if (row.change.op == CHANGE_DELETE)
		t->n_deleted++;
	else if (check_row(a, &row, &why))
		note_refusal(a, t, &row, why.text);
	else
		t->n_written++;
	return 0;
}

/* Rows that are looked up again, or sent by a repair, are no changes of the
 * source. Withheld rows would not be written. */
static bool is_counted(const struct delivery *d)
{
	return !d->is_decided && d->change.op != CHANGE_SPAN &&
	       (d->kind == TXN_LOCAL || d->kind == TXN_SEGMENT ||
		d->kind == TXN_LOAD) &&
	       !withheld_column(d->table->table) &&
	       !apply_keeps_row(d->table->table, &d->change);
}

static int count_entry(struct apply *a, const struct task_entry *entry,
		       struct err *e)
{
	struct dry_run *d = a->dry_run;
	struct delivery_reader reader;
	struct delivery change;
	int rc = group_deliveries(a, entry, &reader);

	/* A capture that has not seen the switch yet waits for its span. */
	if (apply_entry_is_span(entry))
		d->span_index = entry->index;
	while (rc == 0 && (rc = delivery_next(&reader, &change)) > 0) {
		if (!erased_admit(a, entry, &change)) {
			rc = 0;
			continue;
		}
		const struct connector_table *table =
			task_tables_find(&a->tables, change.change.table_id);

		rc = 0;
		if (!table || !is_counted(&change))
			continue;
		if (apply_now(a) >= d->describe_us)
			(void)describe_target(a, &(struct err){0});
		if (change.stamp_us > d->stamp_us)
			d->stamp_us = change.stamp_us;
		rc = count_change(a, table, &change, entry->index, e);
	}
	if (rc && e->code != rc)
		return group_fail_entry(entry, rc, e);
	return rc;
}

/* Returns 1 if the log may have more entries. */
static int count_entries(struct apply *a, struct err *e)
{
	struct dry_run *d = a->dry_run;
	struct task_entry entry;
	uint64_t upto = 0;

	for (size_t i = 0;
	     i < DRY_RUN_ENTRIES && d->n_refusals < REPORT_REFUSALS; i++) {
		int rc = gate_next_entry(a, d->at, &entry, &upto, e);

		if (rc == 0 && upto > d->at)
			d->at = upto;
		if (rc == 0)
			return d->at < gate_period(a)->end &&
			       d->at < apply_decided(a);
		if (rc < 0 || (rc = count_entry(a, &entry, e)))
			return rc;
		d->at = entry.index;
	}
	return 1;
}

/* -- reporting ------------------------------------------------------------- */
static void advance_task(struct apply *a, uint64_t index)
{
	const struct dry_run *d = a->dry_run;

	if (index > a->upto)
		a->upto = index;
	if (d->span_index && d->span_index <= a->upto)
		a->span_index = d->span_index;
	apply_note_progress(a);
}

/* Counting continues from the state, whichever owner reported it. */
static void begin_report(struct apply *a, uint64_t position)
{
	struct dry_run *d = a->dry_run;
	const uint64_t end = gate_period(a)->end;

	advance_task(a, position < end ? position : end);
	d->position = position;
	d->at = a->upto;
	arena_clear(&d->arena);
	d->report = (Synod__Command__DryRun)SYNOD__COMMAND__DRY_RUN__INIT;
	d->report.tables =
		arena_zero(&d->arena, a->tables.n + 1, sizeof(void *));
	d->counts = arena_zero(&d->arena, a->tables.n + 1, sizeof(void *));
	d->n_refusals = 0;
	d->stamp_us = 0;
	d->is_reporting = false;
	d->proposal = (struct apply_proposal){0};
	group_begin(&a->group, a->upto);
}

/* The lag is that of the check; nothing counts as applied. */
static void count_lag(const struct apply *a)
{
	const int64_t stamp_us = a->dry_run->stamp_us;
	const int64_t wall_us = a->ports->wall_us(a->ports->ctx);

	if (stamp_us && wall_us > stamp_us)
		a->ports->count(
			a->ports->ctx,
			&(struct task_count){.kind = TASK_COUNT_APPLIED,
					     .lag_us = wall_us - stamp_us,
					     .index = a->dry_run->at});
}

static int64_t await_report(struct apply *a)
{
	struct dry_run *d = a->dry_run;
	struct apply_proposal *p = &d->proposal;
	uint64_t position = 0;

	if (p->state == PROPOSAL_SENT && p->due_us <= apply_now(a))
		p->state = PROPOSAL_WANTED;
	if (p->state == PROPOSAL_WANTED)
		proposal_send(a, p, &d->report.base);
	if (p->state != PROPOSAL_COMMITTED ||
	    dry_run_read_position(a, &position) < p->index)
		return APPLY_WAIT_US;
	count_lag(a);
	breaker_dry_run_succeeded(a);
	d->report_us = apply_now(a) + REPORT_EVERY_US;
	begin_report(a, position);
	return 0;
}

static int64_t send_report(struct apply *a, Synod__Command__DryRun__Step step)
{
	struct dry_run *d = a->dry_run;

	d->report.task_id = a->spec->id;
	d->report.epoch = a->spec->epoch;
	d->report.previous = d->position;
	d->report.upto = d->at;
	d->report.step = step;
	d->report.time_us = a->ports->wall_us(a->ports->ctx);
	d->is_reporting = true;
	return await_report(a);
}

int64_t dry_run_step(struct apply *a)
{
	const struct write_gate_period *period = gate_period(a);
	struct dry_run *d = a->dry_run;
	struct err e = {0};

	if (d->is_reporting)
		return await_report(a);
	if (d->position >= period->end)
		return mode_leave_period(a);
	if (d->position < period->from)
		return send_report(a, SYNOD__COMMAND__DRY_RUN__STEP__BEGIN);
	const int rc = count_entries(a, &e);

	if (rc < 0)
		return apply_fail(a, &e);
	if (d->at >= period->end)
		return send_report(a, SYNOD__COMMAND__DRY_RUN__STEP__END);
	if (d->report.n_tables == 0) {
		advance_task(a, d->at);
		return rc ? 0 : (int64_t)TASK_IDLE_MS * 1000;
	}
	const int64_t left_us = d->report_us - apply_now(a);

	if (left_us <= 0 || d->n_refusals >= REPORT_REFUSALS)
		return send_report(a, SYNOD__COMMAND__DRY_RUN__STEP__COUNT);
	return rc ? 0 : left_us;
}

/* -- opening and closing --------------------------------------------------- */
int dry_run_open(struct apply *a, struct err *e)
{
	struct dry_run *d = a->dry_run = mem_zero(1, sizeof *d);
	uint64_t position = 0;

	arena_init(&d->schemas, 16384);
	arena_init(&d->arena, 16384);
	if (describe_target(a, e))
		return e->code;
	apply_reserve_sent(a, 1);
	if (a->upto < a->spec->start_index)
		a->upto = a->spec->start_index;
	a->settled = a->applied;
	(void)dry_run_read_position(a, &position);
	begin_report(a, position);
	return 0;
}

void dry_run_close(struct apply *a)
{
	struct dry_run *d = a->dry_run;

	if (!d)
		return;
	arena_free(&d->schemas);
	arena_free(&d->arena);
	free(d);
	a->dry_run = NULL;
}

void dry_run_fate(struct apply *a, const struct task_fate *fate)
{
	if (a->dry_run)
		proposal_fate(&a->dry_run->proposal, fate);
}
