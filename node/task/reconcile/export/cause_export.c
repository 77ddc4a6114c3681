/* Cause: the source has emitted all rows of a full export
 * (connectors/interface/export.h), and the rows that it lacks must be deleted.
 * Its keys are compared with the targets'. The missing ones are counted before
 * any is deleted, because the export may be truncated. A mass clearing is held
 * with them, and follows the deletes when it is accepted.
 *
 *   DUE ─compared─▶ DELETING ─all handed over─▶ finished
 *    │ ▲
 *    ▼ └─accepted─┐
 *   HELD ─────────┴─rejected─▶ finished
 *
 * Only the hold and its decision are stored
 * (cluster/core/delivery/held_export.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "cluster/core/delivery/held_export.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/export.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/sweep.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum {
	EXPORT_LOOK_US = 200 * 1000,
	/* A command that the state does not show by then was lost. */
	EXPORT_REPEAT_US = 3 * 1000 * 1000,
	/* Newer exports wait this long for a target that is behind. */
	EXPORT_PATIENCE_US = 300 * 1000 * 1000,
	EXPORT_HANDOVER_KEYS = 20000,
};

enum export_phase { EXPORT_DUE, EXPORT_HELD, EXPORT_DELETING };

struct export_table {
	struct capture_export export; /* id 0: none is due */
	enum export_phase phase;
	struct held_export record; /* as last read from the state */
	struct sweep *missing;
	size_t bucket; /* the next one to hand over */
	uint64_t n_missing;
	char reason[HELD_EXPORT_REASON_BYTES];
	struct err failure; /* of the last attempt */
	int64_t propose_us; /* no command before */
};

/* An item's tag is the place of its table. */
struct exports {
	struct export_table *tables; /* one for each of the capture's */
	size_t n;
	/* These belong to the request in progress. */
	struct connector_table compared;
	struct barrier barrier;
	uint64_t begun_index;
	char reported[2 * TASK_TEXT_MAX];
};

static const struct connector_exports *source_of(const struct reconcile_job *j)
{
	return j->context->spec->connector->capture.exports;
}

static uint32_t id_of(const struct reconcile_job *j,
		      const struct export_table *t)
{
	const struct exports *x = j->data;

	return j->context->host.tables->list[t - x->tables].table->id;
}

static struct export_table *requested_table(const struct reconcile_job *j)
{
	return &((struct exports *)j->data)->tables[j->request.item.tag];
}

static void drop_missing(struct export_table *t)
{
	sweep_close(t->missing);
	t->missing = NULL;
	t->bucket = 0;
}

static void forget_export(struct export_table *t)
{
	drop_missing(t);
	*t = (struct export_table){.record = t->record};
}

static bool has_step(const struct export_table *t,
		     Synod__Command__HeldExport__Step step)
{
	return t->record.id && t->record.digest == t->export.id &&
	       t->record.step == step;
}

static bool is_approved(const struct export_table *t)
{
	return has_step(t, SYNOD__COMMAND__HELD_EXPORT__STEP__ACCEPT) &&
	       t->n_missing <= t->record.n_missing;
}

/* -- between comparisons --------------------------------------------------- */
static void propose_step(struct reconcile_job *j, struct export_table *t,
			 Synod__Command__HeldExport__Step step)
{
	Synod__Command__HeldExport body;
	struct reconcile_context *c = j->context;

	if (context_now(c) < t->propose_us)
		return;
	t->propose_us = context_now(c) + EXPORT_REPEAT_US;
	synod__command__held_export__init(&body);
	body.step = step;
	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.table_id = id_of(j, t);
	body.digest = step == SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD
			      ? t->export.id
			      : t->record.digest;
	body.reason = t->reason;
	body.n_missing = t->n_missing;
	body.time_us = c->ports->wall_us(c->ports->ctx);
	(void)context_propose(c, &body.base);
}

static void finish_export(struct reconcile_job *j, struct export_table *t)
{
	source_of(j)->finish(j->context->handle, id_of(j, t));
	forget_export(t);
}

static void complete_export(struct reconcile_job *j, struct export_table *t)
{
	if (t->export.n_cleared)
		source_of(j)->clear(j->context->handle, id_of(j, t));
	else
		source_of(j)->finish(j->context->handle, id_of(j, t));
	forget_export(t);
}

static void explain_clearing(struct export_table *t)
{
	const struct capture_export *x = &t->export;

	snprintf(t->reason, sizeof t->reason,
		 "%.60s would clear about %" PRIu64 " values of column %.60s",
		 x->name, x->n_cleared, x->cleared_column);
	if (x->n_cleared_columns > 1)
		phrase_add(t->reason, sizeof t->reason, " and %" PRIu32 " more",
			   x->n_cleared_columns - 1);
	if (t->n_missing)
		phrase_add(t->reason, sizeof t->reason,
			   ", and delete %" PRIu64 " row%s", t->n_missing,
			   phrase_s(t->n_missing));
	if (t->n_missing && x->n_unidentified)
		phrase_add(t->reason, sizeof t->reason,
			   " (it has unreadable keys)");
}

static void announce_export(const struct reconcile_job *j,
			    const struct export_table *t)
{
	const struct reconcile_context *c = j->context;
	struct err_subject about = {.n_rows = t->n_missing};

	snprintf(about.table, sizeof about.table, "%s",
		 task_tables_find(c->host.tables, id_of(j, t))->side->table);
	task_event(c->ports, "export_applied", &about,
		   "%.63s: read the full export %.120s, and deleted %" PRIu64
		   " row%s that it lacks",
		   context_name(c), t->export.name, t->n_missing,
		   phrase_s(t->n_missing));
}

struct export_deletes {
	struct reconcile_job *job;
	uint32_t table_id;
	size_t n;
};

static void queue_export_delete(void *ctx, struct bytes key, bool is_needed)
{
	struct export_deletes *d = ctx;

	source_of(d->job)->remove(d->job->context->handle, d->table_id, &key,
				  1);
	d->n++;
}

static void hand_over_deletes(struct reconcile_job *j, struct export_table *t)
{
	struct capture_handle *h = j->context->handle;
	struct export_deletes deletes = {.job = j, .table_id = id_of(j, t)};
	const struct sweep_sink sink = {&deletes, queue_export_delete};

	if (!source_of(j)->is_drained(h))
		return;
	if (t->bucket == SWEEP_BUCKETS) {
		announce_export(j, t);
		complete_export(j, t);
		return;
	}
	while (t->bucket < SWEEP_BUCKETS && deletes.n < EXPORT_HANDOVER_KEYS) {
		if (sweep_bucket(t->missing, t->bucket++, &sink, &t->failure)) {
			j->error = t->failure;
			t->phase = EXPORT_DUE;
			return;
		}
	}
}

static void read_held_exports(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	struct exports *x = j->data;

	for (struct export_table *t = x->tables; t < x->tables + x->n; t++)
		t->record = held_export_of(kv, id_of(j, t));
}

static void follow_export(struct reconcile_job *j, uint32_t place)
{
	const struct reconcile_context *c = j->context;
	const struct connector_table *table = &c->host.tables->list[place];
	struct export_table *t = &((struct exports *)j->data)->tables[place];
	struct capture_export now = {0};

	(void)source_of(j)->due(c->handle, table->table->id, &now);
	if (now.id != t->export.id)
		forget_export(t);
	t->export = now;
	if (!now.id) {
		if (t->record.id)
			propose_step(j, t,
				     SYNOD__COMMAND__HELD_EXPORT__STEP__END);
	} else if (table->table->keeps_deleted &&
		   (!now.n_cleared || is_approved(t))) {
		complete_export(j, t);
	} else if (has_step(t, SYNOD__COMMAND__HELD_EXPORT__STEP__REJECT)) {
		finish_export(j, t);
	} else if (t->phase == EXPORT_DELETING) {
		hand_over_deletes(j, t);
	} else if (has_step(t, SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD)) {
		source_of(j)->hold(c->handle, table->table->id);
	} else if (table->table->keeps_deleted) {
		explain_clearing(t);
		propose_step(j, t, SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD);
	} else if (t->phase == EXPORT_HELD && !is_approved(t)) {
		propose_step(j, t, SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD);
	} else {
		reconcile_add(j, (struct reconcile_item){table, .tag = place});
	}
}

static void list_exports(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct exports *x = j->data;

	if (!source_of(j) || !c->ports->state || !c->spec->scratch ||
	    !source_of(j)->is_on(c->spec->target.connection))
		return;
	if (!x->tables) {
		x->n = c->host.tables->n;
		x->tables = mem_zero(x->n + 1, sizeof *x->tables);
	}
	c->ports->state(c->ports->ctx, read_held_exports, j);
	for (uint32_t i = 0; i < x->n; i++)
		follow_export(j, i);
}

/* -- the comparison -------------------------------------------------------- */
static connection_set find_unreadable(const struct reconcile_context *c,
				      const struct catalog_table *table)
{
	connection_set found = 0;

	for (connection_set rest = table->targets; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct connector *k =
			task_connector(c->spec, c->ports, id);

		if (!k || !k->read.open)
			found |= catalog_bit(id);
	}
	return found;
}

static bool begin_export(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct reconcile_request *q = &j->request;
	struct export_table *t = requested_table(j);
	struct exports *x = j->data;
	const struct catalog_table *table =
		catalog_table(c->spec->catalog, id_of(j, t));

	drop_missing(t);
	if (sweep_open(&t->missing, c->spec->scratch, &t->failure)) {
		j->error = t->failure;
		return false;
	}
	/* A full export is a TRUNCATE followed by its rows. */
	sweep_ignore_spelling(t->missing);
	sweep_empty(t->missing);
	t->failure.code = 0;
	x->compared = *q->item.table;
	x->compared.export = &t->export;
	x->begun_index = context_decided(c);
	q->item.table = &x->compared;
	q->winner = RECONCILE_THIS;
	q->without = find_unreadable(c, table);
	barrier_init(&x->barrier, table,
		     (table->sources | table->targets) & ~q->without);
	return true;
}

/* The export does not change, so one barrier serves the whole comparison. */
static bool has_export_arrived(const struct reconcile_job *j, uint64_t index)
{
	struct exports *x = j->data;

	return barrier_has_passed(&x->barrier, x->begun_index);
}

static bool is_export_valid(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;
	const struct export_table *t = requested_table(j);
	struct exports *x = j->data;
	struct capture_export now;

	if (barrier_step(&x->barrier, c) > EXPORT_PATIENCE_US)
		source_of(j)->hold(c->handle, id_of(j, t));
	return !t->failure.code &&
	       source_of(j)->due(c->handle, id_of(j, t), &now) &&
	       now.id == t->export.id;
}

static bool note_missing_keys(struct reconcile_job *j,
			      struct reconcile_batch *batch)
{
	const struct compare_difference *list = compare_differences(j->compare);
	const connection_set own = catalog_bit(context_connection(j->context));
	struct export_table *t = requested_table(j);

	for (size_t i = 0; i < batch->n && !t->failure.code; i++)
		if (list[i].differing & ~j->sides.unread)
			(void)sweep_note(t->missing,
					 list[i].present & own ? SWEEP_WRITTEN
							       : SWEEP_THERE,
					 list[i].key, &t->failure);
	batch->n = 0;
	return true;
}

static int count_missing(struct reconcile_job *j, struct export_table *t)
{
	struct sweep_counts counts;

	if (!(((struct exports *)j->data)->barrier.sides & ~j->sides.unread &
	      ~catalog_bit(context_connection(j->context))))
		return err_set(&t->failure, ERR_INVALID,
			       "no target can be read back: %.200s",
			       j->sides.why_unread.text);
	if (sweep_count(t->missing, &counts, &t->failure))
		return t->failure.code;
	t->n_missing = counts.n_going;
	return 0;
}

/* The guard. True: t->reason says why an operator has to decide. */
static bool is_suspicious(const struct reconcile_job *j, struct export_table *t)
{
	const struct capture_export *export = &t->export;
	uint64_t n_rows = 0;
	char why[80];

	if (export->n_cleared) {
		explain_clearing(t);
		return true;
	}
	for (size_t i = 1; i < j->sides.n; i++)
		if (compare_rows(j->compare, i) > n_rows)
			n_rows = compare_rows(j->compare, i);
	if (export->n_unidentified)
		snprintf(why, sizeof why,
			 "has %" PRIu64 " row%s without a readable key",
			 export->n_unidentified,
			 phrase_s(export->n_unidentified));
	else if (compare_rows(j->compare, 0) == 0)
		snprintf(why, sizeof why, "is empty");
	else if (t->n_missing * 100 > n_rows * export->deletes_max_percent)
		snprintf(why, sizeof why,
			 "may be truncated (max_deletes is %" PRIu32 "%%)",
			 export->deletes_max_percent);
	else
		return false;
	snprintf(t->reason, sizeof t->reason,
		 "%.70s would delete %" PRIu64 " of %" PRIu64 " rows, and %s",
		 export->name, t->n_missing, n_rows, why);
	return t->n_missing > 0;
}

static void end_export(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	struct export_table *t = requested_table(j);

	if (outcome == RECONCILE_FAILED)
		t->failure = j->error;
	if (outcome == RECONCILE_FINISHED && !t->failure.code &&
	    count_missing(j, t) == 0) {
		t->phase = is_suspicious(j, t) && !is_approved(t)
				   ? EXPORT_HELD
				   : EXPORT_DELETING;
		t->propose_us = 0;
	}
	if (t->phase != EXPORT_DELETING)
		drop_missing(t);
	if (!t->failure.code)
		return;
	j->error = t->failure;
	source_of(j)->hold(j->context->handle, id_of(j, t));
}

/* -- status ---------------------------------------------------------------- */
/* False: all is well with the table. hint has TASK_TEXT_MAX. */
static bool describe_export(const struct export_table *t, struct err *e,
			    char *hint)
{
	if (has_step(t, SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD)) {
		err_set(e, ERR_LOCKED,
			"the %s of export %" PRIu64 " are held: %s",
			t->export.n_cleared ? "clearings and deletes"
					    : "deletes",
			t->record.id, t->record.reason);
		snprintf(
			hint, TASK_TEXT_MAX,
			"synodctl export accept %" PRIu64
			"  # %s; to keep them, run synodctl export reject %" PRIu64
			", or deliver a complete export",
			t->record.id,
			t->export.n_cleared ? "removes the values"
					    : "deletes the rows",
			t->record.id);
		return true;
	}
	/* The source itself reports a file that is gone. */
	if (!t->failure.code || t->failure.code == ERR_CHANGED)
		return false;
	err_set(e, ERR_LOCKED,
		"could not find the rows that %.70s lacks: %.300s",
		t->export.name, SCRUB(NULL, &t->failure));
	snprintf(hint, TASK_TEXT_MAX,
		 "fix the cause; the comparison is retried automatically");
	return true;
}

static void end_export_round(struct reconcile_job *j)
{
	struct exports *x = j->data;
	char hint[TASK_TEXT_MAX] = "";
	struct err e = {0};
	bool has_problem = false;

	for (size_t i = 0; i < x->n; i++) {
		has_problem =
			has_problem || describe_export(&x->tables[i], &e, hint);
		if (x->tables[i].phase == EXPORT_DELETING && !j->error.code)
			j->due_us = 0;
	}
	if (strcmp(e.text, x->reported) == 0)
		return;
	snprintf(x->reported, sizeof x->reported, "%s", e.text);
	context_report(j->context, has_problem ? &e : NULL,
		       has_problem ? hint : NULL);
}

static void clear_exports(struct reconcile_job *j)
{
	struct exports *x = j->data;

	for (size_t i = 0; i < x->n; i++)
		drop_missing(&x->tables[i]);
	free(x->tables);
}

const struct reconcile_cause cause_export = {
	.data_bytes = sizeof(struct exports),
	.level = LEVEL_FILES,
	.rest_us = EXPORT_LOOK_US,
	.list = list_exports,
	.begin = begin_export,
	.is_valid = is_export_valid,
	.has_arrived = has_export_arrived,
	.decide = note_missing_keys,
	.end = end_export,
	.end_round = end_export_round,
	.clear = clear_exports,
};
