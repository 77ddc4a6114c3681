#include "node/ctl/work.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "node/ctl/sync_mode.h"
#include "proto/flow.h"

enum { VALUE_SHOWN_MAX = 60 };

/* -- progress -------------------------------------------------------------- */

void work_put_progress(const Synod__Admin__TableProgress *p, char *buf)
{
	static const struct column rate = {.kind = COLUMN_RATE};
	char text[OUTPUT_TEXT_MAX];
	buf[0] = '\0';
	if (p->n_estimate == 0 && p->n_done == 0)
		phrase_add(buf, WORK_PROGRESS_MAX, "waiting");
	else if (p->n_estimate >= p->n_done)
		phrase_add(buf, WORK_PROGRESS_MAX,
			   "about %" PRIu64 " of %" PRIu64 " rows", p->n_done,
			   p->n_estimate);
	else /* the estimate was too low */
		phrase_add(buf, WORK_PROGRESS_MAX, "%" PRIu64 " rows",
			   p->n_done);
	if (p->per_second > 0) {
		output_put_shown(&rate, cell_rate(p->per_second).number, text);
		phrase_add(buf, WORK_PROGRESS_MAX, ", %s/s", text);
	}
	if (p->left_us > 0) {
		output_put_duration(p->left_us, text);
		phrase_add(buf, WORK_PROGRESS_MAX, ", %s remaining", text);
	}
	if (strcmp(p->state, "loading") != 0 &&
	    strcmp(p->state, "backfilling") != 0 && p->n_done > 0)
		phrase_add(buf, WORK_PROGRESS_MAX, ", %" PRIu64 " differ%s",
			   p->n_differing, p->n_differing == 1 ? "s" : "");
}

static char loading[] = "loading", healing[] = WORK_STATE_HEALING;

bool work_loading(const Synod__Admin__TaskInfo *t,
		  Synod__Admin__TableProgress *out)
{
	synod__admin__table_progress__init(out);
	out->state = loading;
	out->n_done = t->n_loaded;
	out->n_estimate = t->n_to_load;
	out->per_second = t->load_per_second;
	out->left_us = t->load_left_us;
	return t->n_tables_loading > 0 || t->n_to_load > t->n_loaded;
}

bool work_healing(const Synod__Admin__TaskInfo *t,
		  Synod__Admin__TableProgress *out)
{
	synod__admin__table_progress__init(out);
	out->state = healing;
	out->n_done = t->n_compared;
	out->n_estimate = t->n_to_compare;
	out->n_differing = t->n_differing;
	out->per_second = t->heal_per_second;
	out->left_us = t->heal_left_us;
	return t->n_tables_healing > 0;
}

/* -- syncs ----------------------------------------------------------------- */

const struct column work_sync_columns[] = {
	{"name", "SYNC", COLUMN_TEXT, 0},
	{"sides", "SIDES", COLUMN_TEXT, COLUMN_IS_LONG},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"owner", "NODES", COLUMN_TEXT, 0},
	{"lag_p50_s", "LAG-P50", COLUMN_SECONDS, 0},
	{"lag_p99_s", "P99", COLUMN_SECONDS, 0},
	{"changes_per_s", "CHANGES/S", COLUMN_RATE, 0},
	{"conflicts_open", "CONFLICTS", COLUMN_NUMBER, 0},
	{"letters", "DLQ", COLUMN_NUMBER, 0},
	{"conflicts", "ALL-CONFLICTS", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"policy", "POLICY", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"hint", "NEXT", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"two_way", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"waiting", "WAITING", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"flow", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"lag_s", NULL, COLUMN_SECONDS, COLUMN_IS_HIDDEN},
	{"trouble", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"mode", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"switching", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"incomplete", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(sync, work_sync_columns);
const size_t work_n_sync_columns = N_OF(work_sync_columns);

static const char *state_for_people(const Synod__Admin__SyncInfo *sync,
				    const struct flow *flow)
{
	const bool seems_well = strcmp(sync->state, "running") == 0 ||
				strcmp(sync->state, "loading") == 0;

	if (seems_well && flow->state == FLOW_HELD)
		return "held";
	return sync_mode_state(sync);
}

void work_sync_row(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	const struct flow flow = flow_of(sync);
	/* Programs have `flow` beside it; people shall not read "running" and
	 * an old lag of what stands. */
	const bool is_table = output_is_table(o);
	const bool is_old =
		is_table && (flow.state != FLOW_FLOWING || !flow.is_lag_known);
	const struct cell lag =
		flow.is_lag_known ? cell_number(flow.lag_us) : cell_none();
	/* Order of work_sync_columns. */
	struct cell cells[] = {
		cell_text(sync->name),
		cell_filled(sync->sides),
		cell_filled(is_table ? state_for_people(sync, &flow)
				     : sync->state),
		cell_filled(sync->owner),
		is_old ? cell_none() : cell_some(sync->lag_p50_us),
		is_old ? lag : cell_some(sync->lag_p99_us),
		cell_rate(sync->per_second),
		sync->is_two_way ? cell_number(sync->conflicts_open)
				 : cell_none(),
		cell_number(sync->letters),
		sync->is_two_way ? cell_number(sync->conflicts) : cell_none(),
		sync->is_two_way ? cell_filled(sync->policy) : cell_none(),
		cell_filled(sync->problem),
		cell_filled(sync->hint),
		cell_bool(sync->is_two_way),
		cell_number(sync->waiting),
		cell_text(flow_name(flow.state)),
		lag,
		cell_filled(flow.trouble),
		cell_text(sync_mode_is_shadow(sync) ? "shadow" : "live"),
		cell_bool(sync_mode_is_switching(sync)),
		cell_bool(sync_mode_is_incomplete(sync)),
	};
	_Static_assert(N_OF(cells) == N_OF(work_sync_columns),
		       "one cell a column");
	output_row(o, cells);
}

/* -- tasks ----------------------------------------------------------------- */

const struct column work_task_columns[] = {
	{"name", "TASK", COLUMN_TEXT, 0},
	{"node", "NODE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"epoch", "EPOCH", COLUMN_NUMBER, 0},
	{"behind", "BEHIND", COLUMN_NUMBER, 0},
	{"lag_p50_s", "LAG-P50", COLUMN_SECONDS, 0},
	{"lag_p99_s", "P99", COLUMN_SECONDS, 0},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_LONG},
	{"changes_per_s", "CHANGES/S", COLUMN_RATE, COLUMN_IS_WIDE},
	{"applied_index", "APPLIED", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"retained_bytes", "RETAINED", COLUMN_BYTES, COLUMN_IS_WIDE},
	{"loaded", "LOADED", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"to_load", "TO-LOAD", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"load_rows_per_s", NULL, COLUMN_RATE, COLUMN_IS_HIDDEN},
	{"load_left_s", NULL, COLUMN_SECONDS, COLUMN_IS_HIDDEN},
	{"tables_healing", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"table_healing", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"compared", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"to_compare", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"differing", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"heal_rows_per_s", NULL, COLUMN_RATE, COLUMN_IS_HIDDEN},
	{"heal_left_s", NULL, COLUMN_SECONDS, COLUMN_IS_HIDDEN},
	{"since", "SINCE", COLUMN_TIME, COLUMN_IS_WIDE},
	{"hint", "NEXT", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"kind", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"sync", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"connection", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"phase", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"stuck_s", NULL, COLUMN_SECONDS, COLUMN_IS_HIDDEN},
	{"pinned_to", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"zone", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"round_trip_s", NULL, COLUMN_SECONDS, COLUMN_IS_HIDDEN},
	{"placement", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"placement_reason", "PLACEMENT", COLUMN_TEXT, COLUMN_IS_WIDE},
};
SHAPE(task, work_task_columns);
const size_t work_n_task_columns = N_OF(work_task_columns);

static struct cell cell_speed(double per_second)
{
	return per_second > 0 ? cell_rate(per_second) : cell_none();
}

void work_task_row(struct output *o, const Synod__Admin__TaskInfo *task)
{
	bool is_apply = strcmp(task->kind, "apply") == 0;
	bool is_loading = task->n_to_load > 0;
	bool is_healing = task->n_tables_healing > 0;
	/* Order of work_task_columns. */
	struct cell cells[] = {
		cell_text(task->name),
		cell_filled(task->node),
		cell_filled(task->state),
		cell_some(task->epoch),
		is_apply ? cell_number(task->behind) : cell_none(),
		cell_some(task->lag_p50_us),
		cell_some(task->lag_p99_us),
		cell_filled(task->problem),
		cell_rate(task->per_second),
		is_apply ? cell_number(task->applied_index) : cell_none(),
		is_apply ? cell_none() : cell_number(task->retained_bytes),
		is_loading ? cell_number(task->n_loaded) : cell_none(),
		is_loading ? cell_number(task->n_to_load) : cell_none(),
		cell_speed(task->load_per_second),
		cell_some(task->load_left_us),
		cell_some(task->n_tables_healing),
		cell_filled(task->table_healing),
		is_healing ? cell_number(task->n_compared) : cell_none(),
		is_healing ? cell_number(task->n_to_compare) : cell_none(),
		is_healing ? cell_number(task->n_differing) : cell_none(),
		cell_speed(task->heal_per_second),
		cell_some(task->heal_left_us),
		cell_time(task->since_us),
		cell_filled(task->hint),
		cell_text(task->kind),
		cell_filled(task->sync),
		cell_filled(task->connection),
		cell_filled(task->phase),
		cell_some(task->stuck_us),
		cell_filled(task->pinned_node),
		cell_filled(task->zone),
		cell_some(task->round_trip_us),
		cell_filled(task->placement),
		cell_filled(task->placement_text),
	};
	_Static_assert(N_OF(cells) == N_OF(work_task_columns),
		       "one cell a column");
	output_row(o, cells);
}

/* -- tables ---------------------------------------------------------------- */

const struct column work_table_columns[] = {
	{"name", "TABLE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"progress", "PROGRESS", COLUMN_LIST, COLUMN_IS_SPARSE},
	{"sides", "SIDES", COLUMN_LIST, 0},
	{"fields", "FIELDS", COLUMN_LIST, COLUMN_IS_LONG},
	{"paused", "PAUSED", COLUMN_BOOL, COLUMN_IS_SPARSE},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"lossy", "LOSSY", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"rows_done", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"rows_estimated", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"rows_differing", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"rows_per_s", NULL, COLUMN_RATE, COLUMN_IS_HIDDEN},
	{"left_s", NULL, COLUMN_SECONDS, COLUMN_IS_HIDDEN},
	{"held_for", "HELD FOR", COLUMN_LIST, COLUMN_IS_SPARSE},
};
SHAPE(table, work_table_columns);
const size_t work_n_table_columns = N_OF(work_table_columns);

/* "berlin: loading: about 120000 of 800000 rows", a line a source. */
static char *progress_lines(const struct output *o,
			    const Synod__Admin__TableInfo *table)
{
	char text[WORK_PROGRESS_MAX];
	char *lines = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&lines, &len);
	CHECK(out);
	for (size_t i = 0; i < table->n_progress; i++) {
		const Synod__Admin__TableProgress *p = table->progress[i];
		work_put_progress(p, text);
		fprintf(out, "%s%s: %s: %s", i > 0 ? "\n" : "", p->connection,
			output_is_table(o) ? output_state_word(p->state)
					   : p->state,
			text);
	}
	fclose(out);
	return lines;
}

/* Those of all sources of a table. */
static Synod__Admin__TableProgress sum_of(const Synod__Admin__TableInfo *table)
{
	Synod__Admin__TableProgress sum;
	synod__admin__table_progress__init(&sum);
	for (size_t i = 0; i < table->n_progress; i++) {
		const Synod__Admin__TableProgress *p = table->progress[i];
		sum.n_done += p->n_done;
		sum.n_estimate += p->n_estimate;
		sum.n_differing += p->n_differing;
		sum.per_second += p->per_second;
		if (p->left_us > sum.left_us)
			sum.left_us = p->left_us;
	}
	return sum;
}

void work_table_row(struct output *o, const Synod__Admin__TableInfo *table)
{
	char *sides = phrase_join(table->sides, table->n_sides, "\n");
	char *fields = phrase_join(table->fields, table->n_fields, "\n");
	char *progress = progress_lines(o, table);
	char *held = phrase_join(table->held_on, table->n_held_on, "\n");
	const Synod__Admin__TableProgress sum = sum_of(table);
	bool has_any = table->n_progress > 0;
	/* Order of work_table_columns. */
	struct cell cells[] = {
		cell_text(table->name),
		cell_filled(table->state),
		cell_filled(progress),
		cell_text(sides),
		cell_text(fields),
		cell_bool(table->is_paused),
		cell_filled(table->reason),
		cell_some(table->n_lossy),
		has_any ? cell_number(sum.n_done) : cell_none(),
		has_any ? cell_some(sum.n_estimate) : cell_none(),
		has_any ? cell_number(sum.n_differing) : cell_none(),
		cell_speed(sum.per_second),
		cell_some(sum.left_us),
		cell_filled(held),
	};
	_Static_assert(N_OF(cells) == N_OF(work_table_columns),
		       "one cell a column");
	output_row(o, cells);
	free(sides);
	free(fields);
	free(held);
	free(progress);
}

char *work_values(Synod__Admin__Cell *const *cells, size_t n)
{
	char *lines = NULL;
	size_t len = 0, n_lines = 0;
	FILE *out = open_memstream(&lines, &len);
	CHECK(out);
	for (size_t i = 0; i < n; i++) {
		if (cells[i]->is_key || cells[i]->is_absent)
			continue;
		/* No character is cut in two: JSON has no word for a half. */
		const char *value = cells[i]->value;
		size_t shown = strnlen(value, VALUE_SHOWN_MAX);
		while (shown > 0 && (value[shown] & 0xc0) == 0x80)
			shown--;
		fprintf(out, "%s%s=%.*s%s", n_lines++ > 0 ? "\n" : "",
			cells[i]->name, (int)shown, value,
			value[shown] ? "..." : "");
	}
	fclose(out);
	return lines;
}
