/* synodctl verify paused: a view of the comparison that `verify diff` runs,
 * for a sync of the cluster. The engine (node/diff/differ.h) and the polling
 * (diff_poller.h) are shared. This file has only the command's columns and
 * notes, on which scripts depend. */
#include "node/ctl/reconcile/compare_view.h"
#include "node/ctl/reconcile/reconcile.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/overview.h"
#include "node/ctl/reconcile/diff_poller.h"
#include "proto/value.h"

enum { COMPARE_ROWS_DEFAULT = 100 };

/* -- output ---------------------------------------------------------------- */

static const struct column table_columns[] = {
	{"name", "TABLE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"rows", "ROWS", COLUMN_LIST, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"moving", "IN FLIGHT", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};
SHAPE(compared_table, table_columns);

static const struct column columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"lacking", "NOT IN", COLUMN_LIST, COLUMN_IS_SPARSE},
	{"field", "FIELD", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"values", "VALUES", COLUMN_LIST, COLUMN_IS_SPARSE},
	{"reason", "WHY", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};
SHAPE(compared_row, columns);

/* Returns the table's state as in `sync show`, or NULL if it is unknown. */
static const Synod__Admin__TableInfo *
info_of(const struct overview *o, const char *sync, const char *table)
{
	const Synod__Admin__SyncInfo *s =
		o->all ? overview_sync(o, sync) : NULL;
	for (size_t i = 0; s && i < s->n_tables; i++)
		if (strcmp(s->tables[i]->name, table) == 0)
			return s->tables[i];
	return NULL;
}

/* On a terminal, the result replaces the normal state, "followed". */
static const char *state_shown(const struct output *o,
			       const Synod__Admin__CompareTable *t,
			       const Synod__Admin__TableInfo *info)
{
	if (!info)
		return NULL;
	if (!output_is_table(o) || strcmp(info->state, "followed") != 0 ||
	    t->problem[0])
		return info->state;
	if (t->n_differing || t->lacking[0])
		return "differs";
	return t->n_moving ? "changing" : "equal";
}

static void put_compared_table(struct output *o,
			       const Synod__Admin__CompareTable *t,
			       const Synod__Admin__TableInfo *info)
{
	struct value_buf rows = {0};
	for (size_t i = 0; i < t->n_sides; i++) {
		char line[LIMIT_NAME_BYTES + 32];
		int n = snprintf(line, sizeof line, "%s%s: %" PRIu64,
				 i > 0 ? "\n" : "", t->sides[i]->connection,
				 t->sides[i]->n_rows);
		value_buf_put(&rows, line, (size_t)n);
	}
	value_buf_put(&rows, "", 1);
	struct cell cells[] = {
		cell_text(t->name),
		cell_filled(state_shown(o, t, info)),
		cell_filled((const char *)rows.data),
		cell_number(t->n_differing),
		cell_some(t->n_moving),
		cell_filled(t->problem[0]   ? t->problem
			    : t->lacking[0] ? t->lacking
					    : t->violation),
	};
	output_row(o, cells);
	value_buf_free(&rows);
}

/* Returns what keeps the row or its table from replicating, or NULL. */
static const char *reason_of(const Synod__Admin__CompareRow *row,
			     const Synod__Admin__TableInfo *info, char *buf,
			     size_t cap)
{
	if (row->letter)
		snprintf(buf, cap, "dead letter %" PRIu64 "%s%s", row->letter,
			 row->reason[0] ? ": " : "", row->reason);
	else if (info && strcmp(info->state, "followed") != 0)
		snprintf(buf, cap, "%s%s%s", info->state,
			 info->reason[0] ? ": " : "", info->reason);
	else
		return NULL;
	return buf;
}

/* Writes a line for the sides that lack the row, and one for each field. */
static void put_differing_row(struct output *o,
			      const Synod__Admin__CompareRow *row,
			      const char *reason)
{
	if (row->n_lacking) {
		char *lacking = phrase_join(row->lacking, row->n_lacking, "\n");
		struct cell cells[] = {
			cell_text(row->table), cell_text(row->key),
			cell_text(lacking),    cell_none(),
			cell_none(),           cell_text(reason),
		};
		output_row(o, cells);
		free(lacking);
	}
	for (size_t i = 0; i < row->n_fields; i++) {
		const Synod__Admin__CompareField *f = row->fields[i];
		char *values = phrase_join(f->values, f->n_values, "\n");
		struct cell cells[] = {
			cell_text(row->table), cell_text(row->key),
			cell_none(),           cell_text(f->name),
			cell_text(values),     cell_text(reason),
		};
		output_row(o, cells);
		free(values);
	}
}

static bool is_compared(const Synod__Admin__CompareResponse *r,
			const char *connection)
{
	for (size_t i = 0; i < r->n_tables; i++) {
		const Synod__Admin__CompareTable *t = r->tables[i];

		if (t->problem[0] && !t->is_left_out)
			return true; /* Its problem is reported instead. */
		for (size_t j = 0; j < t->n_sides; j++)
			if (strcmp(t->sides[j]->connection, connection) == 0)
				return true;
	}
	return r->n_tables == 0;
}

/* Returns whether any target was not compared. */
static bool note_unread_targets(struct ctl *c, const Synod__Admin__SyncInfo *s,
				const Synod__Admin__CompareResponse *r)
{
	bool has_any = false;

	for (size_t i = 0; s && !s->is_two_way && i < s->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = s->tasks[i];

		if (strcmp(t->kind, "apply") != 0 ||
		    is_compared(r, t->connection))
			continue;
		ctl_note(
			c,
			"%s was not compared: brokers and files cannot be read back",
			t->connection);
		has_any = true;
	}
	return has_any;
}

/* Returns whether the sync excludes tables that are local to each side. */
static bool note_local_tables(struct ctl *c, const Synod__Admin__SyncInfo *s)
{
	bool has_any = false;

	for (size_t i = 0; s && !c->options.table && i < s->n_left_out; i++) {
		if (i >= s->n_is_single || !s->is_single[i])
			continue;
		ctl_note(c, "not compared: %s", s->left_out[i]);
		has_any = true;
	}
	return has_any;
}

/* The problem of a paused sync begins with its state. */
static void note_problem(struct ctl *c, const Synod__Admin__SyncInfo *s)
{
	if (strcmp(s->state, "paused") == 0)
		ctl_note(c, "%s is %s", s->name, s->problem);
	else
		ctl_note(c, "%s is %s: %s", s->name,
			 output_state_word(s->state), s->problem);
}

/* Returns what may be said if no difference was found. */
static const char *show_comparison(struct ctl *c,
				   const Synod__Admin__CompareResponse *r)
{
	struct output *o = &c->output;
	struct overview all = {0};
	char reason[1024];
	overview_try(c, c->args[0], OVERVIEW_ANYONE, &all);
	output_begin(o, columns, N_OF(columns));
	output_aside_begin(o, "tables", table_columns, N_OF(table_columns));
	for (size_t i = 0; i < r->n_tables; i++)
		put_compared_table(
			o, r->tables[i],
			info_of(&all, c->args[0], r->tables[i]->name));
	output_aside_end(o);
	if (output_is_table(o) && r->n_rows)
		fputc('\n', o->file);
	for (size_t i = 0; i < r->n_rows; i++)
		put_differing_row(
			o, r->rows[i],
			reason_of(r->rows[i],
				  info_of(&all, c->args[0], r->rows[i]->table),
				  reason, sizeof reason));
	output_flush(o);
	const Synod__Admin__SyncInfo *s =
		all.all ? overview_sync(&all, c->args[0]) : NULL;
	if (r->n_rows && s && s->problem[0])
		note_problem(c, s);
	const bool is_partial = note_unread_targets(c, s, r);
	const bool has_own_tables = note_local_tables(c, s);
	overview_clear(&all);
	if (has_own_tables)
		return "all other tables are equal";
	return is_partial ? "all other sides are equal" : "all sides are equal";
}

/* -- the exit code --------------------------------------------------------- */

static int conclude_comparison(struct ctl *c,
			       const Synod__Admin__CompareResponse *r,
			       const char *if_equal)
{
	uint64_t n_differing = 0, n_moving = 0;
	const Synod__Admin__CompareTable *bad = NULL;
	const char *lacking = "";
	for (size_t i = 0; i < r->n_tables; i++) {
		n_differing += r->tables[i]->n_differing;
		n_moving += r->tables[i]->n_moving;
		if (!bad && r->tables[i]->problem[0])
			bad = r->tables[i];
		if (!lacking[0])
			lacking = r->tables[i]->lacking;
	}
	if (n_differing) {
		if (bad)
			ctl_note(c, "table %s was not compared: %s", bad->name,
				 bad->problem);
		return diff_poller_report_different(c, n_differing,
						    n_differing > r->n_rows);
	}
	if (bad)
		return ctl_error(
			c, ERR_SCHEMA,
			bad->is_left_out
				? "synodctl config plan -f FILE  # shows why; "
				  "fix that, or add the table to the sync's `except` list"
			: advice_has_step(bad->problem)
				? NULL
				: "synodctl doctor  # tests every connection",
			"table %s was not compared: %s", bad->name,
			bad->problem);
	if (lacking[0])
		return ctl_error(
			c, ERR_SCHEMA,
			"synodctl status  # shows the schema changes in progress and those that failed",
			"the tables are not equal: %s", lacking);
	for (size_t i = 0; i < r->n_tables; i++)
		if (r->tables[i]->violation[0])
			return reconcile_fail_violation(
				c, r->tables[i]->name, r->tables[i]->violation);
	if (n_moving)
		return ctl_pending(
			c, "synodctl sync lag",
			"%" PRIu64
			" rows could not be compared because changes to them are still in flight",
			n_moving);
	ctl_note(c, "%s", if_equal);
	return EXIT_DONE;
}

int compare_view_fetch(struct ctl *c, Synod__Admin__CompareRequest request,
		       const struct compare_observer *observer,
		       struct stop *stop, struct link_answer *answer)
{
	struct diff_poller poller = {.c = c,
				     .request = &request.base,
				     .id = &request.id,
				     .is_over = &request.is_over,
				     .is_unpaged = true,
				     .observer = observer};

	request.table = ctl_text(c->options.table);
	request.limit = c->options.limit ? (uint32_t)c->options.limit
					 : COMPARE_ROWS_DEFAULT;
	const int rc =
		diff_poller_follow(&poller, stop, diff_poller_next(&poller));

	*answer = poller.answer;
	return rc;
}

static int run_verify_paused(struct ctl *c)
{
	Synod__Admin__CompareRequest request;
	struct link_answer answer = {0};
	struct stop stop;
	struct err e = {0};
	if (c->options.limit > LIMIT_COMPARE_ROWS)
		return ctl_usage(c, "--limit must be at most %d",
				 LIMIT_COMPARE_ROWS);
	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	synod__admin__compare_request__init(&request);
	request.sync = ctl_text(c->args[0]);
	request.wants_structure = true;
	int rc = compare_view_fetch(c, request, NULL, &stop, &answer);
	stop_end(&stop);
	if (rc == 0) {
		const Synod__Admin__CompareResponse *r =
			answer.response->compare;
		rc = conclude_comparison(c, r, show_comparison(c, r));
	}
	link_answer_clear(&answer);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_LIMIT("show at most N rows (default 100) and count the rest"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member sync_compare_summary[] = {
	{.name = "tables", .rows = {&shape_compared_table}},
	{0},
};

const struct ctl_command command_verify_paused = {
	.noun = "verify",
	.verb = "paused",
	.former = {"sync", "compare"},
	.args = "SYNC",
	.summary = "compare the sides while a sync is paused",
	.when = "Use this command while a sync or a table is paused. "
		"Otherwise use `verify run`, which also records the result for `repair run`.",
	.detail =
		"Reads every table on every side while applications keep writing; "
		"a row with changes in flight does not count as a difference. "
		"WHY names the row's dead letter, or says that its table is paused or loading. "
		"The tsv output has one line per difference. "
		"Exits with 0 if the sides are equal, "
		"1 if a table is not replicated or cannot be read, "
		"or if a mirror lacks a column or a unique constraint, 6 if rows differ, "
		"and 7 if rows changed too often to compare.",
	.flags = flags,
	.examples = {"synodctl verify paused stock",
		     "synodctl verify paused stock --table items -o json"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/compare",
		  .args = "name",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_compared_row},
		   .summary = sync_compare_summary},
	.group = GROUP_VERIFY,
	.order = 305,
	.api_order = 100,
	.run = run_verify_paused,
};
