/* synodctl repair journal: the repairs, and the rows that each one wrote. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/repair.h"

int repair_ask(struct ctl *c, const Synod__Admin__RepairRequest *body)
{
	const struct ctl_due due = {.body_case =
					    SYNOD__ADMIN__RESPONSE__BODY_REPAIR,
				    .otherwise = "not a list of repairs"};
	const int rc = ctl_ask(c, &body->base, &due);

	if (rc == 0 && body->id && c->response->repair->n_repairs != 1)
		return ctl_fail_answer(c, "a repair");
	return rc;
}

/* -- repairs --------------------------------------------------------------- */
static const struct column repair_columns[] = {
	{"id", "ID", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"kind", "KIND", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"by", "BY", COLUMN_TEXT, 0},
	{"started", "STARTED", COLUMN_TIME, 0},
	{"ended", "ENDED", COLUMN_TIME, COLUMN_IS_WIDE},
	{"inserted", "INSERTED", COLUMN_NUMBER, 0},
	{"updated", "UPDATED", COLUMN_NUMBER, 0},
	{"deleted", "DELETED", COLUMN_NUMBER, 0},
	{"reloaded_tables", "RELOADED", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"from", "FROM", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"restored_to", "RESTORED-TO", COLUMN_TIME, COLUMN_IS_SPARSE},
	{"where", "WHERE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"undoes", "UNDOES", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"undone_by", "UNDONE-BY", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"truncated", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};
SHAPE(repair, repair_columns);

static void put_repair(struct output *o, const Synod__Admin__RepairInfo *r)
{
	const struct cell cells[] = {
		cell_number(r->id),
		cell_text(r->sync),
		cell_text(r->undo_id     ? "undo"
			  : r->cause[0]  ? r->cause
			  : r->at_us     ? "restore"
			  : r->author[0] ? "repair"
					 : "auto"),
		cell_text(r->n_pending    ? "running"
			  : r->problem[0] ? "stopped"
			  : r->is_plan    ? "planned"
					  : "finished"),
		cell_filled(r->author),
		cell_time(r->started_us),
		cell_time(r->ended_us),
		cell_number(r->n_inserted),
		cell_number(r->n_updated),
		cell_number(r->n_deleted),
		cell_some(r->n_reloaded),
		cell_filled(r->winner),
		cell_time(r->undo_id ? 0 : r->at_us),
		cell_filled(r->where),
		cell_some(r->undo_id),
		cell_some(r->undone_by),
		cell_bool(r->is_truncated),
		cell_filled(r->problem),
	};

	_Static_assert(N_OF(cells) == N_OF(repair_columns), "one a column");
	output_row(o, cells);
}

void repair_put_info(struct output *o, const char *key,
		     const Synod__Admin__RepairInfo *info)
{
	output_aside_begin(o, key, repair_columns, N_OF(repair_columns));
	put_repair(o, info);
	output_aside_end(o);
}

/* -- rows ------------------------------------------------------------------ */
static const struct column row_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"side", "SIDE", COLUMN_TEXT, 0},
	{"action", "ACTION", COLUMN_TEXT, 0},
	{"before", "BEFORE", COLUMN_LIST, COLUMN_IS_LONG},
	{"after", "AFTER", COLUMN_LIST, COLUMN_IS_LONG},
	{"undo", "UNDO", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"result", "RESULT", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(repaired_row, row_columns);

void repair_begin_rows(struct output *o)
{
	output_begin(o, row_columns, N_OF(row_columns));
}

void repair_begin_rows_aside(struct output *o, const char *key)
{
	output_aside_begin(o, key, row_columns, N_OF(row_columns));
}

/* The caller frees it. */
static char *join_fields(char *const *fields, size_t n)
{
	size_t cap = 1;

	for (size_t i = 0; i < n; i++)
		cap += strlen(fields[i]) + 1;
	char *text = mem_zero(cap, 1);

	for (size_t i = 0; i < n; i++)
		phrase_add(text, cap, "%s%s", i ? "\n" : "", fields[i]);
	return text;
}

static void put_journal_row(struct output *o,
			    const Synod__Admin__RepairRowInfo *row)
{
	char *before = join_fields(row->before, row->n_before);
	char *after = join_fields(row->after, row->n_after);
	const struct cell cells[] = {
		cell_text(row->table),        cell_filled(row->key),
		cell_filled(row->connection), cell_text(row->action),
		cell_filled(before),          cell_filled(after),
		cell_filled(row->undo),       cell_number(row->index),
		cell_filled(row->result),
	};

	_Static_assert(N_OF(cells) == N_OF(row_columns), "one a column");
	output_row(o, cells);
	free(before);
	free(after);
}

int repair_list_rows(struct ctl *c, Synod__Admin__RepairRequest body,
		     uint64_t limit, struct repair_listed *out)
{
	uint64_t *n = &out->n;

	body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;
	do {
		body.limit = limit - *n < UINT32_MAX ? (uint32_t)(limit - *n)
						     : UINT32_MAX;
		const int rc = repair_ask(c, &body);

		if (rc)
			return rc;
		const Synod__Admin__RepairResponse *r = c->response->repair;

		for (size_t i = 0; i < r->n_rows; i++) {
			const char *undo = r->rows[i]->undo;

			put_journal_row(&c->output, r->rows[i]);
			out->has_later_change |=
				strstr(undo, "skipped: changed since") == undo;
			out->has_trigger_change |=
				strstr(undo, "a trigger") != NULL;
		}
		*n += r->n_rows;
		body.cursor = r->cursor;
	} while (body.cursor && *n < limit);
	if (!c->output.aside)
		output_flush(&c->output);
	return 0;
}

int repair_put_rows(struct ctl *c, Synod__Admin__RepairRequest body,
		    uint64_t limit, uint64_t *n)
{
	struct repair_listed listed = {.n = *n};
	const int rc = repair_list_rows(c, body, limit, &listed);

	*n = listed.n;
	return rc;
}

/* -- the command ----------------------------------------------------------- */
static int run_repair_journal(struct ctl *c)
{
	Synod__Admin__RepairRequest body;
	uint64_t n = 0;

	synod__admin__repair_request__init(&body);
	int rc = act_ids(c, 'r', &body.id);

	body.sync = ctl_text(c->options.sync);
	if (rc == 0)
		rc = repair_ask(c, &body);
	if (rc)
		return rc;
	const Synod__Admin__RepairResponse *r = c->response->repair;

	if (!body.id) {
		const size_t n_shown =
			c->options.limit && c->options.limit < r->n_repairs
				? c->options.limit
				: r->n_repairs;

		output_begin(&c->output, repair_columns, N_OF(repair_columns));
		for (size_t i = r->n_repairs - n_shown; i < r->n_repairs; i++)
			put_repair(&c->output, r->repairs[i]);
		if (n_shown == 0)
			ctl_note(c, "no repairs are recorded");
		return EXIT_DONE;
	}
	repair_begin_rows(&c->output);
	repair_put_info(&c->output, "repair", r->repairs[0]);
	if (output_is_table(&c->output))
		(void)fputc('\n', c->output.file);
	if (r->repairs[0]->is_truncated)
		ctl_note(
			c,
			"some rows of this entry did not fit into the journal, "
			"or were evicted by newer entries");
	return repair_put_rows(
		c, body, c->options.limit ? c->options.limit : UINT64_MAX, &n);
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("sync", 0, "SYNC", sync, "only repairs of this sync"),
	OPTION_LIMIT("show the last N repairs, or the first N rows of one"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member journal_summary[] = {
	{.name = "repair", .rows = {&shape_repair}},
	{0},
};

const struct ctl_command command_repair_journal = {
	.noun = "repair",
	.verb = "journal",
	.former = {"reconcile", "journal"},
	.args = "[ID]",
	.summary = "list the rows that repairs and loads replaced",
	.detail =
		"Without an ID, lists the repairs, restores and undos, "
		"and the loads and resynchronizations that replaced rows. "
		"With an ID, lists each row that was written to each side, with its values before and after. "
		"Values of masked or hashed columns are withheld.",
	.flags = flags,
	.examples = {"synodctl repair journal",
		     "synodctl repair journal 4711 -o csv"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/repairs",
		  .args = "id?",
		  .traits = API_STREAMS},
	.result = {.rows = {&shape_repair, &shape_repaired_row},
		   .summary = journal_summary},
	.group = GROUP_VERIFY,
	.order = 280,
	.run = run_repair_journal,
};
