/* synodctl erase, erasure show and erasure export. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/stop.h"

#define ERASE_ACTION(name) SYNOD__ADMIN__ERASE_REQUEST__ACTION__##name

enum {
	ERASE_POLL_MS = 20,
	ERASE_WAIT_MS = 30 * 1000,
	ERASE_WITHIN_MS = 7 * 24 * 3600 * 1000,
	ERASE_FILE_BYTES = LIMIT_FRAME_BYTES - LIMIT_FRAME_FILL_BYTES
};

enum { ERASE_ANONYMIZE }; /* in options.own */

static const struct column erase_item_columns[] = {
	{"system", "SYSTEM", COLUMN_TEXT, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"time", "TIME", COLUMN_TIME, COLUMN_IS_SPARSE},
	{"detail", "DETAIL", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"kept", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(erase_item, erase_item_columns);

static const struct column erase_table_columns[] = {
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"reason", "REASON", COLUMN_TEXT, 0},
	{"keys", "KEYS", COLUMN_LIST, COLUMN_IS_LONG},
};
SHAPE(erase_table, erase_table_columns);

static const struct column erase_kept_columns[N_OF(erase_table_columns)] = {
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"rows", "KEPT-ROWS", COLUMN_NUMBER, 0},
	{"reason", "REASON", COLUMN_TEXT, 0},
	{"keys", "KEYS", COLUMN_LIST, COLUMN_IS_LONG},
};
SHAPE(erase_kept, erase_kept_columns);

static const struct column erasure_columns[] = {
	{"id", "ERASURE", COLUMN_NUMBER, 0},
	{"time", "TIME", COLUMN_TIME, 0},
	{"author", "BY", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"purge_due", "PURGE-DUE", COLUMN_TIME, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
};
SHAPE(erasure, erasure_columns);

static const struct ctl_due erase_due = {SYNOD__ADMIN__RESPONSE__BODY_ERASE,
					 "not about erasures", 0, 0};

/* -- output ---------------------------------------------------------------- */
static void put_erasures(struct output *o, const Synod__Admin__EraseResponse *r)
{
	for (size_t i = 0; i < r->n_erasures; i++) {
		const Synod__Admin__ErasureInfo *x = r->erasures[i];
		const struct cell cells[N_OF(erasure_columns)] = {
			cell_number(x->id),     cell_time(x->time_us),
			cell_filled(x->author), cell_filled(x->table),
			cell_number(x->n_rows), cell_time(x->due_us),
			cell_text(x->state)};

		output_row(o, cells);
	}
}

static void put_erase_tables(struct output *o,
			     Synod__Admin__EraseTable *const *tables, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const Synod__Admin__EraseTable *t = tables[i];
		const struct cell cells[N_OF(erase_table_columns)] = {
			cell_text(t->sync), cell_text(t->table),
			cell_number(t->n_rows), cell_text(t->reason),
			cell_text(t->keys)};

		output_row(o, cells);
	}
}

/* A plan or a receipt. */
static void show_erase_report(struct ctl *c,
			      const Synod__Admin__EraseResponse *r)
{
	struct output *o = &c->output;
	json_t *warnings = json_array();

	output_begin(o, erase_item_columns, N_OF(erase_item_columns));
	output_aside_begin(o, "tables", erase_table_columns,
			   N_OF(erase_table_columns));
	put_erase_tables(o, r->tables, r->n_tables);
	output_aside_end(o);
	if (output_is_table(o) && r->n_tables && r->n_kept_tables)
		(void)fputc('\n', o->file);
	output_aside_begin(o, "kept", erase_kept_columns,
			   N_OF(erase_kept_columns));
	put_erase_tables(o, r->kept_tables, r->n_kept_tables);
	output_aside_end(o);
	output_aside_begin(o, "erasures", erasure_columns,
			   N_OF(erasure_columns));
	put_erasures(o, r);
	output_aside_end(o);
	if (output_is_table(o))
		(void)fputc('\n', o->file);
	for (size_t i = 0; i < r->n_items; i++) {
		const Synod__Admin__EraseItem *x = r->items[i];
		const struct cell cells[N_OF(erase_item_columns)] = {
			cell_text(x->system),   cell_filled(x->sync),
			cell_filled(x->table),  cell_some(x->n_rows),
			cell_text(x->state),    cell_time(x->time_us),
			cell_filled(x->detail), cell_bool(x->is_kept)};

		output_row(o, cells);
	}
	output_flush(o);
	for (size_t i = 0; i < r->n_warnings; i++) {
		json_array_append_new(warnings, output_string(r->warnings[i]));
		ctl_note(c, "warning: %s", r->warnings[i]);
	}
	output_summary(o, "warnings", warnings);
	output_summary(o, "plan", r->plan[0] ? json_string(r->plan) : NULL);
	output_summary(o, "id", r->id ? json_integer((json_int_t)r->id) : NULL);
}

static int show_receipt(struct ctl *c, const Synod__Admin__EraseResponse *r)
{
	char hint[64] = "";

	show_erase_report(c, r);
	if (!r->n_pending)
		return EXIT_DONE;
	phrase_add(hint, sizeof hint, "synodctl erasure show %" PRIu64, r->id);
	return ctl_pending(c, hint,
			   "erasure %" PRIu64
			   " is recorded, but %u of its steps %s not finished",
			   r->id, r->n_pending,
			   r->n_pending == 1 ? "has" : "have");
}

/* -- jobs ------------------------------------------------------------------ */
static void show_erase_progress(struct ctl *c, const char *text)
{
	if (!c->world->is_in_tty || c->options.is_quiet)
		return;
	(void)fprintf(c->world->err, "\r\033[K%s", text);
	(void)fflush(c->world->err);
}

static int report_lost_job(struct ctl *c, const Synod__Admin__EraseRequest *r,
			   uint64_t erasure_id, const struct err *e)
{
	char hint[64] = "";

	if (r->action != ERASE_ACTION(ERASE))
		return ctl_fail(c, e, NULL);
	if (!erasure_id)
		return ctl_fail(c, e,
				"synodctl erasure show lists what was erased; "
				"it is safe to repeat the command");
	phrase_add(hint, sizeof hint, "synodctl erasure show %" PRIu64,
		   erasure_id);
	return ctl_pending(
		c, hint,
		"erasure %" PRIu64
		" is recorded and continues, but has not been verified: %s",
		erasure_id, e->text);
}

/* Polls the node that sent c->response, until that is the job's result. */
static int follow_erase_job(struct ctl *c, Synod__Admin__EraseRequest *poll,
			    struct stop *stop)
{
	struct link_answer a = {0};
	int rc = 0;

	while (rc == 0 && !c->response->erase->is_done) {
		const Synod__Admin__EraseResponse *r = c->response->erase;

		show_erase_progress(c, r->progress);
		poll->job = r->job;
		poll->is_over = stop_wait(stop, ERASE_POLL_MS);
		rc = link_call(&c->link, c->link.current, &poll->base,
			       (int)c->options.timeout_ms, &a);
		if (poll->is_over)
			rc = err_set(&a.e, ERR_UNKNOWN_FATE,
				     "the command was interrupted");
		if (rc && !r->id && a.e.code != ERR_UNKNOWN_FATE &&
		    ctl_exit_of(a.e.code) != EXIT_ENVIRONMENT) {
			rc = ctl_fail(c, &a.e, a.hint);
		} else if (rc) {
			rc = report_lost_job(c, poll, r->id, &a.e);
		} else if (a.response->body_case != erase_due.body_case) {
			rc = ctl_fail_answer(c, "about erasures");
		} else {
			Synod__Admin__Response *previous = c->response;

			c->response = a.response;
			a.response = previous;
		}
		link_answer_clear(&a);
	}
	show_erase_progress(c, "");
	return rc;
}

static int run_erase_job(struct ctl *c, const Synod__Admin__EraseRequest *r)
{
	Synod__Admin__EraseRequest poll;
	struct err e = {0};
	struct stop stop;

	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	synod__admin__erase_request__init(&poll);
	poll.action = r->action;
	int rc = ctl_ask(c, &r->base, &erase_due);

	if (rc == 0)
		rc = follow_erase_job(c, &poll, &stop);
	stop_end(&stop);
	return rc;
}

/* -- erase ----------------------------------------------------------------- */
static int check_erase_options(struct ctl *c)
{
	const struct ctl_options *o = &c->options;

	if (o->is_reapply && (!o->file || o->table || o->sync || o->keys.n))
		return ctl_usage(
			c,
			"--reapply needs --file with the output of erasure export, and takes no table or key");
	if (o->is_reapply && o->own[ERASE_ANONYMIZE].is_on)
		return ctl_usage(
			c,
			"--reapply takes no --anonymize, because the export says which rows stay");
	if (!o->is_reapply && (!o->table || (!o->keys.n && !o->file)))
		return ctl_usage(c, "specify --table, and --key or --file");
	return 0;
}

/* A program's output is a single document, so it gets either the plan or the
 * receipt. */
static int confirm_erasure(struct ctl *c, const Synod__Admin__EraseRequest *r)
{
	const Synod__Admin__EraseResponse *plan = c->response->erase;
	const size_t n_tables = plan->n_tables + plan->n_kept_tables;
	const bool is_shown = output_takes_text(&c->output);
	char effect[ERR_TEXT_MAX] = "", within[OUTPUT_TEXT_MAX];

	if (is_shown)
		show_erase_report(c, plan);
	output_put_duration(r->within_ms * 1000, within);
	phrase_add(effect, sizeof effect, "This erases ");
	if (!r->anonymized_table[0])
		phrase_add(effect, sizeof effect, "%" PRIu64 " row%s%s",
			   plan->n_rows, phrase_s(plan->n_rows),
			   plan->n_kept ? " and " : "");
	if (r->anonymized_table[0] || plan->n_kept)
		phrase_add(effect, sizeof effect,
			   "the earlier versions of %" PRIu64 " kept row%s",
			   plan->n_kept, phrase_s(plan->n_kept));
	phrase_add(effect, sizeof effect,
		   " in %zu table%s, and cannot be undone. "
		   "%s%s, the history of all tables up to now is deleted too.",
		   n_tables, phrase_s(n_tables),
		   r->within_ms ? "After " : "As soon as possible",
		   r->within_ms ? within : "");
	const int rc = ctl_confirm_name(c, effect, "erase");

	if (rc && !is_shown)
		show_erase_report(c, plan);
	return rc;
}

static int plan_and_erase(struct ctl *c, Synod__Admin__EraseRequest r)
{
	const struct ctl_options *o = &c->options;
	char plan[64] = "";
	int rc = 0;

	phrase_add(plan, sizeof plan, "%s", ctl_text(o->plan));
	if (o->is_dry_run || !o->is_yes) {
		r.action = ERASE_ACTION(PLAN);
		if ((rc = run_erase_job(c, &r)))
			return rc;
		if (o->is_dry_run) {
			show_erase_report(c, c->response->erase);
			return EXIT_DONE;
		}
		if ((rc = confirm_erasure(c, &r)))
			return rc;
		if (!plan[0])
			phrase_add(plan, sizeof plan, "%s",
				   c->response->erase->plan);
	}
	r.action = ERASE_ACTION(ERASE);
	r.plan = plan;
	rc = run_erase_job(c, &r);
	return rc ? rc : show_receipt(c, c->response->erase);
}

static int run_erase(struct ctl *c)
{
	const struct ctl_options *o = &c->options;
	char author[LIMIT_NAME_BYTES + 1], *keys[CTL_TEXTS_MAX];
	Synod__Admin__EraseRequest r;
	struct config_file f = {0};
	int rc = check_erase_options(c);

	if (rc == 0 && o->file)
		rc = config_file_load_data(c, o->file, ERASE_FILE_BYTES, &f);
	if (rc == 0 && f.text && strlen(f.text) != f.len)
		rc = ctl_usage(c, "%.200s is not a text file: save it as CSV",
			       f.name);
	synod__admin__erase_request__init(&r);
	for (; r.n_keys < o->keys.n; r.n_keys++)
		keys[r.n_keys] = ctl_text(o->keys.list[r.n_keys]);
	r.keys = keys;
	r.sync = ctl_text(o->sync);
	*(o->own[ERASE_ANONYMIZE].is_on ? &r.anonymized_table : &r.table) =
		ctl_text(o->table);
	r.text = ctl_text(f.text);
	r.is_reapply = o->is_reapply;
	r.within_ms =
		(uint64_t)(o->within_ms < 0 ? ERASE_WITHIN_MS : o->within_ms);
	r.wait_ms = (uint64_t)(o->wait_ms ? o->wait_ms : ERASE_WAIT_MS);
	r.author = ctl_text(ctl_author(c, author, sizeof author));
	if (rc == 0)
		rc = plan_and_erase(c, r);
	config_file_clear(&f);
	return rc;
}

/* -- erasure --------------------------------------------------------------- */
/* A response's id is where the next page begins, or 0 at the end. */
static int list_erasures(struct ctl *c, Synod__Admin__EraseRequest *r)
{
	output_begin(&c->output, erasure_columns, N_OF(erasure_columns));
	do {
		const int rc = ctl_ask(c, &r->base, &erase_due);

		if (rc)
			return rc;
		put_erasures(&c->output, c->response->erase);
		r->id = c->response->erase->id;
	} while (r->id);
	return EXIT_DONE;
}

static int run_erasure_show(struct ctl *c)
{
	Synod__Admin__EraseRequest r;
	char *end = NULL;

	synod__admin__erase_request__init(&r);
	if (!c->n_args)
		return list_erasures(c, &r);
	r.action = ERASE_ACTION(SHOW);
	r.id = strtoull(c->args[0], &end, 10);
	if (!r.id || *end)
		return ctl_usage(c, "'%.40s' is not an erasure's ID",
				 c->args[0]);
	const int rc = run_erase_job(c, &r);

	return rc ? rc : show_receipt(c, c->response->erase);
}

static int run_erasure_export(struct ctl *c)
{
	Synod__Admin__EraseRequest r;
	uint8_t cursor[LIMIT_KEY_BYTES];

	synod__admin__erase_request__init(&r);
	r.action = ERASE_ACTION(EXPORT);
	r.cursor.data = cursor;
	do {
		const int rc = ctl_ask(c, &r.base, &erase_due);

		if (rc)
			return rc;
		const Synod__Admin__EraseResponse *page = c->response->erase;

		if (page->cursor.len > sizeof cursor)
			return ctl_fail_answer(c, "about erasures");
		(void)fputs(page->text, c->output.file);
		r.cursor.len = page->cursor.len;
		if (r.cursor.len)
			memcpy(cursor, page->cursor.data, r.cursor.len);
	} while (r.cursor.len);
	output_finish(&c->output);
	return EXIT_DONE;
}

static const struct ctl_flag erase_flags[] = {
	OPTION_TEXT("table", 0, "T", table, "the table"),
	OPTION_TEXTS("key", 0, "KEY", keys,
		     "a row's key: 7, '7 EU' or 'id=7 region=EU'; repeatable"),
	OPTION_TEXT("file", 'f', "FILE", file,
		    "one key per line, or CSV; - is standard input"),
	OPTION_TEXT("sync", 0, "SYNC", sync,
		    "the table's sync, if unrelated tables have that name"),
	OPTION_SWITCH(
		"anonymize", 0, own[ERASE_ANONYMIZE].is_on,
		"keep the rows, which you have anonymized, and erase their earlier versions"),
	OPTION(FLAG_DELAY, "within", 0, "TIME", within_ms,
	       "purge the nodes' files after TIME (default 7d; 0s: now)"),
	OPTION_SWITCH("dry-run", 0, is_dry_run, "only show the plan"),
	OPTION_TEXT("plan", 0, "HASH", plan,
		    "erase only if the plan still has this hash"),
	OPTION_SWITCH("reapply", 0, is_reapply,
		      "the file is the output of erasure export"),
	OPTION_DURATION("wait", 0, "TIME", wait_ms,
			"how long to wait for the targets (default 30s)"),
	{0},
};

static const struct result_member erase_summary[] = {
	{.name = "tables", .rows = {&shape_erase_table}},
	{.name = "kept", .rows = {&shape_erase_kept}},
	{.name = "erasures", .rows = {&shape_erasure}},
	{.name = "warnings", .kind = COLUMN_LIST},
	{.name = "plan", .kind = COLUMN_TEXT},
	{.name = "id", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_erase = {
	.noun = "erase",
	.args = "",
	.summary = "erase rows from all targets and from the cluster",
	.detail =
		"Shows a plan, "
		"deletes the rows and the rows that reference them from every side that Synod writes, "
		"and prints a receipt. "
		"A one-way source is not written; "
		"the plan says if it still has the rows. "
		"With --anonymize, no row is deleted or changed: "
		"overwrite the personal values in a source first. "
		"The values are hidden immediately, "
		"and leave the nodes' files with the purge, "
		"which also deletes the earlier history of all tables. "
		"Exits with 7 if a target, or a purge that is due, has not finished.",
	.flags = erase_flags,
	.examples = {"synodctl erase --table customer --key 7",
		     "synodctl erase --table customer -f leavers.csv --dry-run",
		     "synodctl erase --table customer --key 7 --anonymize",
		     "synodctl erase --reapply -f erasures.jsonl"},
	.risk = RISK_DESTRUCTIVE,
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/erasures",
		  .input = "text?",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_erase_item}, .summary = erase_summary},
	.group = GROUP_SECURITY,
	.order = 330,
	.run = run_erase,
};

const struct ctl_command command_erasure_show = {
	.noun = "erasure",
	.verb = "show",
	.args = "[ID]",
	.summary = "list erasures, or show the receipt of one",
	.detail =
		"A receipt contains no keys or values. "
		"Systems that are not yet verified are checked again, "
		"which reads their tables in full "
		"and finishes an erasure whose kept rows had to wait for a target. "
		"Exits with 7 if a target, or a purge that is due, has not finished.",
	.examples = {"synodctl erasure show", "synodctl erasure show 4711"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_ADMIN,
	.route = {.method = "GET",
		  .path = "/erasures",
		  .args = "id?",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_erase_item, &shape_erasure},
		   .summary = erase_summary},
	.group = GROUP_SECURITY,
	.order = 340,
	.run = run_erasure_show,
};

const struct ctl_command command_erasure_export = {
	.noun = "erasure",
	.verb = "export",
	.args = "",
	.summary = "export all erasures, to reapply them after a restore",
	.detail =
		"Writes JSON Lines with digests instead of keys. "
		"After restoring an older backup of the cluster or of a database, "
		"pass the file to `erase --reapply`.",
	.examples = {"synodctl erasure export"},
	.risk = RISK_READ,
	.role = ROLE_ADMIN,
	.route = {.method = "GET",
		  .path = "/erasures/export",
		  .media_type = API_JSON_LINES,
		  .file_name = "erasures.jsonl"},
	.group = GROUP_SECURITY,
	.order = 350,
	.run = run_erasure_export,
};
