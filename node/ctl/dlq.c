/* synodctl dlq: changes that a target refused. Each waits with the later
 * changes of its row; everything else flows on. */
#include "node/ctl/dlq.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/bytes.h"
#include "base/phrase.h"
#include "base/thread.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/overview.h"
#include "node/ctl/pages.h"
#include "proto/held.h"

enum { EFFECTS_MAX = 10 };

/* -- list ------------------------------------------------------------------ */

static const struct column list_columns[] = {
	{"id", "ID", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"connection", "CONNECTION", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"op", "CHANGE", COLUMN_TEXT, 0},
	{"time", "SINCE", COLUMN_TIME, 0},
	{"behind_id", "BEHIND", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"code", "CODE", COLUMN_TEXT, 0},
	{"text", "ERROR", COLUMN_TEXT, COLUMN_IS_LONG},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
};
SHAPE(dead_letter, list_columns);

/* Its source has it, and cannot tell it to the others. */
static bool is_unread_letter(const Synod__Admin__LetterInfo *l)
{
	return strcmp(l->op, "unread") == 0;
}

static bool waits_for_parent(const Synod__Admin__LetterInfo *l)
{
	return strcmp(l->code, "notfound") == 0 && !is_unread_letter(l);
}

static void put_letter(struct output *o, const Synod__Admin__LetterInfo *l)
{
	char text[2 * DLQ_TEXT_MAX] = "";
	const bool is_marked = output_is_table(o) && waits_for_parent(l);

	if (is_marked)
		phrase_add(text, sizeof text,
			   "waiting for its parent row (no action needed): %s",
			   l->text);
	struct cell cells[] = {
		cell_number(l->id),
		cell_text(l->sync),
		cell_text(l->connection),
		cell_text(l->table),
		cell_text(l->key),
		cell_text(l->op),
		cell_time(l->time_us),
		cell_some(l->behind_id),
		cell_filled(l->code),
		cell_filled(is_marked ? text : l->text),
		cell_number(l->index),
	};
	_Static_assert(N_OF(cells) == N_OF(list_columns), "one cell a column");
	output_row(o, cells);
}

static int ask_list(struct ctl *c, uint64_t from, uint64_t newest)
{
	Synod__Admin__LettersRequest body;
	synod__admin__letters_request__init(&body);
	body.from_id = from;
	body.newest = newest;
	body.before_id = c->options.before;
	body.search = ctl_text(c->options.search);
	body.table = ctl_text(c->options.table);
	body.sync = ctl_text(c->n_args > 0 ? c->args[0] : NULL);
	return pages_ask_letters(c, &body);
}

static void put_listed(struct output *o, const Synod__Admin__Response *page,
		       size_t i)
{
	put_letter(o, page->letters->letters[i]);
}

static const struct pages_kind listed = {ask_list, put_listed, list_columns,
					 N_OF(list_columns)};

static int run_dlq_list(struct ctl *c)
{
	return pages_list(c, &listed,
			  c->options.search || c->options.table
				  ? "no dead letters match"
				  : "no dead letters");
}

static const struct ctl_flag list_flags[] = {
	OPTION_TEXT("search", 0, "TEXT", search,
		    "only dead letters with this text in their error, code, "
		    "connection, table, key or values, ignoring ASCII case"),
	OPTION_TEXT("table", 0, "TABLE", table, "only this table"),
	OPTION_COUNT(
		"number of dead letters to show (default: the newest 100)"),
	OPTION_CURSOR,
	OPTION_SWITCH("all", 0, is_all, "show all dead letters"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_dlq_list = {
	.noun = "dlq",
	.verb = "list",
	.args = "[SYNC]",
	.summary = "list the dead-letter queue (DLQ)",
	.detail = "A dead letter is a change that a target rejected. Later "
		  "changes to the same row queue up after it: for those, "
		  "BEHIND is the ID of the dead letter that they wait for, and "
		  "they have no error code of their own. A row that cannot be "
		  "read or replicated from its source is also listed: CHANGE "
		  "is unread and CONNECTION is the source. Such a row is "
		  "replicated automatically once you correct it in the source. "
		  "CHANGE is put for an insert or update. A row with CODE "
		  "notfound is waiting for its parent row and is retried "
		  "automatically; for ten minutes, `status` counts it under "
		  "WAITING instead of DLQ.",
	.flags = list_flags,
	.examples = {"synodctl dlq list", "synodctl dlq list stock -o json",
		     "synodctl dlq list --search \"foreign key\" -n 20"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET", .path = "/dead-letters", .args = "sync?"},
	.result = {.rows = {&shape_dead_letter}, .summary = pages_summary},
	.group = GROUP_DECIDE,
	.task = "See the changes that a target rejected",
	.order = 490,
	.run = run_dlq_list,
};

/* -- show ------------------------------------------------------------------ */

/* 0: c->response has this letter alone; else the exit code. */
static int ask_letter(struct ctl *c, uint64_t id)
{
	Synod__Admin__LettersRequest body;

	synod__admin__letters_request__init(&body);
	body.id = id;
	int rc = pages_ask_letters(c, &body);
	if (rc == 0 && c->response->letters->n_letters != 1)
		rc = ctl_fail_answer(c, "the requested dead letter");
	return rc;
}

static const struct column show_columns[] = {
	{"field", "FIELD", COLUMN_TEXT, 0},
	{"value", "VALUE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_BOOL, 0},
};
SHAPE(dead_letter_field, show_columns);

/* Input without a readable key has its location as its key, and the error
 * starts with that: a file name, or "FILE, line N". Returns the length of the
 * location; 0 for a dead letter about a row. */
static size_t location_len(const Synod__Admin__LetterInfo *l)
{
	if (!is_unread_letter(l) || l->n_cells != 1)
		return 0;
	const char *key = l->cells[0]->value;
	const size_t len = strlen(key);

	if (len < 3 || key[0] != '"' || strncmp(l->text, key + 1, len - 2) != 0)
		return 0;
	return l->text[len - 2] == ':' ? len - 2 : 0;
}

static void put_file_advice(FILE *out, const char *error)
{
	fputs(advice_has_step(error)
		      ? "next     follow the advice in the error\n"
		      : "next     fix the cause that the error names\n",
	      out);
	/* A file that needs a new name is not read again under this one. */
	if (!strstr(error, "new name"))
		fputs("         a rejected file is read again automatically "
		      "when its content, its permissions or the connection's "
		      "options change\n",
		      out);
}

static void put_location_head(FILE *out, const Synod__Admin__LetterInfo *l,
			      size_t len)
{
	const char *comma = strstr(l->text, ", ");

	fprintf(out,
		"id       %" PRIu64 "   %s <- %s   %s   %.*s   %s\n"
		"index    %" PRIu64 " in the change log\n"
		"unread   %s  [%s]\n",
		l->id, l->sync, l->connection, l->table, (int)len, l->text,
		l->op, l->index, l->text, l->code);
	if (comma && comma < l->text + len)
		fputs("next     correct the data and deliver it again\n", out);
	else
		put_file_advice(out, l->text + len);
	fprintf(out,
		"         then remove this dead letter: synodctl dlq discard "
		"%" PRIu64 "\n",
		l->id);
}

static void put_unread_advice(FILE *out, const Synod__Admin__LetterInfo *l)
{
	if (l->n_cells &&
	    strcmp(l->cells[l->n_cells - 1]->name, "$value") == 0) {
		fprintf(out,
			"next     fix the message or the definition and send "
			"the message again, or discard it: synodctl dlq "
			"discard %" PRIu64 "\n",
			l->id);
		return;
	}
	if (advice_has_step(l->text))
		fprintf(out,
			"next     follow the advice in the error\n"
			"         Synod replicates the row when it next reads "
			"it; if it stays listed, update the row in %s (a "
			"replay does not read it again)\n",
			l->connection);
	else
		fprintf(out,
			"next     correct the row in %s and it will be "
			"replicated automatically\n",
			l->connection);
	fprintf(out,
		"         to leave the row unreplicated: synodctl dlq discard "
		"%" PRIu64 "\n",
		l->id);
}

static void put_rejected_advice(FILE *out, const Synod__Admin__LetterInfo *l)
{
	fputs(advice_has_step(l->text)
		      ? "next     follow the advice in the error\n"
		      : "next     fix the cause in the source row, the target "
			"or the definition\n",
	      out);
	if (strcmp(l->code, "data") == 0 && strcmp(l->op, "delete") != 0)
		fputs("         if you correct the row at its source, Synod "
		      "retries it automatically\n"
		      "         (if you changed its key, or the target is a "
		      "broker or file, then discard this dead letter)\n",
		      out);
	fprintf(out,
		"         to resend the stored values, without reading the "
		"source again: synodctl dlq replay %" PRIu64 "\n"
		"         to drop the change: synodctl dlq discard %" PRIu64
		"\n",
		l->id, l->id);
}

static void put_letter_head(FILE *out, const Synod__Admin__LetterInfo *l)
{
	fprintf(out,
		"id       %" PRIu64 "   %s %s %s   %s   %s   %s\n"
		"index    %" PRIu64 " in the change log\n",
		l->id, l->sync, is_unread_letter(l) ? "<-" : "->",
		l->connection, l->table, l->key, l->op, l->index);
	if (l->behind_id)
		fprintf(out,
			"waiting  for dead letter %" PRIu64
			" of the same row\n",
			l->behind_id);
	else
		fprintf(out, "%s %s  [%s]\n",
			is_unread_letter(l) ? "unread  " : "rejected", l->text,
			l->code);
	if (is_unread_letter(l))
		put_unread_advice(out, l);
	else if (l->behind_id && l->text[0])
		fprintf(out,
			"next     fix the cause that synodctl dlq show %" PRIu64
			" names\n",
			l->behind_id);
	else if (l->behind_id)
		fprintf(out,
			"next     fix the cause that synodctl dlq show %" PRIu64
			" names, then run: synodctl dlq replay %" PRIu64 "\n",
			l->behind_id, l->behind_id);
	else if (waits_for_parent(l))
		fprintf(out,
			"next     usually nothing: Synod writes the row when "
			"the missing parent row arrives. To retry now, run: "
			"synodctl dlq replay %" PRIu64 "\n",
			l->id);
	else
		put_rejected_advice(out, l);
	fputc('\n', out);
}

static void show_letter(struct output *o, const Synod__Admin__LetterInfo *l)
{
	struct dlq_loss loss = {0};
	char text[DLQ_TEXT_MAX];

	dlq_loss_add(&loss, l);
	dlq_loss_tell(&loss, text);
	free(loss.rows);
	output_begin(o, show_columns, N_OF(show_columns));
	output_summary(o, "discard", json_string(text));
	output_aside_begin(o, "letter", list_columns, N_OF(list_columns));
	if (!output_is_table(o))
		put_letter(o, l);
	output_aside_end(o);
	if (output_is_table(o) && location_len(l)) {
		put_location_head(o->file, l, location_len(l));
		return;
	}
	if (output_is_table(o))
		put_letter_head(o->file, l);
	for (size_t i = 0; i < l->n_cells; i++) {
		struct cell cells[] = {cell_text(l->cells[i]->name),
				       cell_text(l->cells[i]->value),
				       cell_bool(l->cells[i]->is_key)};
		output_row(o, cells);
	}
}

/* TSV and CSV have only the values of the row. */
static void note_letter(struct ctl *c, const Synod__Admin__LetterInfo *l)
{
	if (c->output.format != OUTPUT_TSV && c->output.format != OUTPUT_CSV)
		return;
	if (l->behind_id)
		ctl_note(c,
			 "dead letter %" PRIu64
			 " is waiting for dead letter %" PRIu64
			 " of the same row",
			 l->id, l->behind_id);
	else
		ctl_note(c, "%s '%s': %s  [%s]",
			 is_unread_letter(l)
				 ? "could not be read from connection"
				 : "rejected by connection",
			 l->connection, l->text, l->code);
}

static int run_dlq_show(struct ctl *c)
{
	uint64_t id = 0;
	int rc = act_ids(c, 'd', &id);
	if (rc)
		return rc;
	c->output.has_whole_lines = true;
	rc = ask_letter(c, id);
	if (rc)
		return rc;
	note_letter(c, c->response->letters->letters[0]);
	show_letter(&c->output, c->response->letters->letters[0]);
	return 0;
}

static const struct ctl_flag show_flags[] = {OPTION_REVEAL, {0}};

static const struct result_member dlq_show_summary[] = {
	{.name = "discard", .kind = COLUMN_TEXT},
	{.name = "letter", .rows = {&shape_dead_letter}},
	{0},
};

const struct ctl_command command_dlq_show = {
	.noun = "dlq",
	.verb = "show",
	.args = "ID",
	.summary = "show a dead letter with its error and values",
	.flags = show_flags,
	.examples = {"synodctl dlq show 17"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl dlq list",
	.role = ROLE_OPERATOR,
	.route = {.method = "GET", .path = "/dead-letters/{id}", .args = "id"},
	.result = {.rows = {&shape_dead_letter_field},
		   .summary = dlq_show_summary},
	.group = GROUP_DECIDE,
	.order = 500,
	.api_order = 521,
	.run = run_dlq_show,
};

/* -- replay and discard ---------------------------------------------------- */

static bool is_repeated(const uint64_t *ids, int at)
{
	for (int i = 0; i < at; i++)
		if (ids[i] == ids[at])
			return true;
	return false;
}

/* What it is about, a line each; sync: the one that all belong to, or "". */
static int tell_effect(struct ctl *c, const uint64_t *ids, FILE *out,
		       char *sync, struct dlq_loss *loss)
{
	for (int i = 0; i < c->n_args; i++) {
		int rc = ask_letter(c, ids[i]);
		if (rc)
			return rc;

		const Synod__Admin__LetterInfo *l =
			c->response->letters->letters[0];
		if (!is_repeated(ids, i))
			dlq_loss_add(loss, l);
		if (i == 0)
			snprintf(sync, LIMIT_NAME_BYTES + 1, "%s", l->sync);
		else if (strcmp(sync, l->sync) != 0)
			sync[0] = '\0';
		if (i < EFFECTS_MAX)
			fprintf(out, "%" PRIu64 " %s -> %s: %s %s %s.\n", l->id,
				l->sync, l->connection, l->op, l->table,
				l->key);
	}
	return 0;
}

static enum held_kind selected_kind(const struct ctl *c)
{
	for (int i = HELD_DELETES; c->options.held && i < HELD__N; i++)
		if (strcmp(c->options.held, held_name((enum held_kind)i)) == 0)
			return (enum held_kind)i;
	return HELD_NONE;
}

static const char *replay_effect(const struct ctl *c)
{
	static const char *const effects[HELD__N] = {
		"The newest version of each row will be written to its target.",
		"The records will be DELETED in their targets.",
		"The values will be CLEARED in their targets.",
		("Each row will be written, which may create a DUPLICATE "
		 "record "
		 "or overwrite an edit.")};

	return effects[selected_kind(c)];
}

static void tell_all(struct ctl *c, FILE *out, char *sync)
{
	const char *only = c->options.sync;
	snprintf(sync, LIMIT_NAME_BYTES + 1, "%s", only ? only : "");
	fprintf(out, "All %s%s%s%s.\n",
		c->options.held ? "held " : "dead letters",
		held_name(selected_kind(c)), only ? " of " : "",
		only ? only : "");
}

static int tell_loss_of_all(struct ctl *c, char text[DLQ_TEXT_MAX])
{
	const char *only = c->options.sync;
	struct overview o;
	uint64_t n = 0;
	int rc = overview_ask(c, OVERVIEW_ANYONE, &o);

	if (rc == 0 && only && !overview_sync(&o, only))
		rc = overview_no_sync(c, &o, only);
	for (size_t i = 0; rc == 0 && i < o.all->n_syncs; i++)
		if (!only || strcmp(only, o.all->syncs[i]->name) == 0)
			n += o.all->syncs[i]->letters;
	overview_clear(&o);
	dlq_loss_tell_all(n, text);
	return rc;
}

static int confirm_letters(struct ctl *c, const uint64_t *ids)
{
	bool is_discard = c->command->risk == RISK_DESTRUCTIVE;
	char sync[LIMIT_NAME_BYTES + 1] = "";
	char lost[DLQ_TEXT_MAX];
	struct dlq_loss loss = {0};
	char *effect = NULL;
	size_t len = 0;
	int rc = 0;
	if (c->options.is_yes)
		return 0;
	FILE *out = open_memstream(&effect, &len);
	if (!out)
		return ctl_error(c, ERR_NOMEM, NULL,
				 "out of memory; free some memory on this host "
				 "and try again");
	if (c->n_args > 0)
		rc = tell_effect(c, ids, out, sync, &loss);
	else
		tell_all(c, out, sync);
	dlq_loss_tell(&loss, lost);
	free(loss.rows);
	if (is_discard && c->n_args == 0)
		rc = tell_loss_of_all(c, lost);
	fputs(is_discard ? lost : replay_effect(c), out);
	fclose(out);
	if (rc == 0)
		rc = is_discard ? ctl_confirm_name(c, effect,
						   sync[0] ? sync : "discard")
				: ctl_confirm(c, effect);
	free(effect);
	return rc;
}

/* A row whose replay has just failed cannot be replayed until the target's next
 * checkpoint. Rows that fail after the first attempt are not waited for, since
 * they have been tried since the command began. */
static int ask_to_act(struct ctl *c, Synod__Admin__LettersActRequest *body,
		      struct dlq_fate *fate)
{
	enum { BUSY_US = 15 * LIMIT_CHECKPOINT_MS * 1000, PAUSE_MS = 500 };
	const int64_t until_us = thread_now_us() + BUSY_US;

	for (;;) {
		int rc = act_ask(c, &body->base);

		if (!rc || !body->is_replay || thread_now_us() > until_us ||
		    strcmp(c->failure.code, err_name(ERR_BUSY)) != 0)
			return rc;
		c->failure = (struct ctl_failure){0};
		if (!body->upto_id) {
			rc = dlq_fate_begin(c, fate);
			if (rc)
				return rc;
			body->upto_id = fate->newest_id;
		}
		poll(NULL, 0, PAUSE_MS);
	}
}

/* A node does some at a time, and says where to go on. One of an earlier
 * version does not: then its own words are shown. */
static int act_on_all(struct ctl *c, Synod__Admin__LettersActRequest *body,
		      const char *action, struct dlq_fate *fate)
{
	Synod__Admin__DoneResponse all;
	char text[128];
	int rc = 0;
	synod__admin__done_response__init(&all);
	all.text = text;
	do {
		rc = ask_to_act(c, body, fate);
		if (rc)
			break;

		const Synod__Admin__DoneResponse *done = c->response->done;
		dlq_fate_add(fate, done->index);
		all.n_done += done->n_done;
		all.n_held += done->n_held;
		all.index = done->index ? done->index : all.index;
		if (done->upto_id)
			snprintf(text, sizeof text, "%" PRIu64 " %s",
				 all.n_done, action);
		else
			snprintf(text, sizeof text, "%s", done->text);
		/* A node that does not move on would be asked for ever.
		 */
		body->from_id =
			done->next_id > body->from_id ? done->next_id : 0;
		body->upto_id = done->upto_id;
	} while (body->from_id);
	if (rc == 0)
		act_show(c, &all, "all", action);
	else if (all.n_done)
		ctl_note(c, "%s before the error", text);
	if (rc == 0 && all.n_held) {
		output_summary(&c->output, "held",
			       json_integer((json_int_t)all.n_held));
		ctl_note(c,
			 "skipped %" PRIu64
			 " held change%s; review them with synodctl dlq list, "
			 "and release them by ID or with synodctl dlq replay "
			 "--held deletes, clears or questions",
			 all.n_held, phrase_s(all.n_held));
	}
	return rc;
}

static int act_on_letters(struct ctl *c, uint64_t *ids, struct dlq_fate *fate)
{
	bool is_replay = c->command->risk != RISK_DESTRUCTIVE;
	Synod__Admin__LettersActRequest body;
	char who[LIMIT_NAME_BYTES + 1];
	char name[64];
	synod__admin__letters_act_request__init(&body);
	body.ids = ids;
	body.n_ids = (size_t)c->n_args;
	body.all = c->options.is_all;
	body.held = selected_kind(c);
	body.sync = ctl_text(c->options.sync);
	body.is_replay = is_replay;
	body.author = ctl_text(ctl_author(c, who, sizeof who));
	const char *action = is_replay ? "replayed" : "discarded";
	if (c->n_args == 0)
		return act_on_all(c, &body, action, fate);
	if (c->n_args == 1)
		snprintf(name, sizeof name, "%s%" PRIu64,
			 output_is_table(&c->output) ? "dead letter " : "",
			 ids[0]);
	else
		snprintf(name, sizeof name, "%d dead letters", c->n_args);
	const int rc = ask_to_act(c, &body, fate);

	if (rc)
		return rc;
	act_show(c, c->response->done, name, action);
	dlq_fate_add(fate, c->response->done->index);
	return 0;
}

static int run_act(struct ctl *c)
{
	const bool is_replay = c->command->risk != RISK_DESTRUCTIVE;
	struct dlq_fate fate = {0};

	if (c->options.held && !selected_kind(c))
		return ctl_usage(c,
				 "--held must be deletes, clears or questions");
	if (c->options.held && (c->n_args > 0 || c->options.is_all))
		return ctl_usage(c, "specify --held without IDs or --all");
	if (!c->options.held && (c->n_args > 0) == c->options.is_all)
		return ctl_usage(c, "specify either dead letter IDs or --all");
	if (c->options.sync && c->n_args > 0)
		return ctl_usage(c, "--sync requires --all");
	uint64_t *ids = mem_zero((size_t)c->n_args + 1, sizeof *ids);
	int rc = act_ids(c, 'd', ids);
	if (rc == 0)
		rc = confirm_letters(c, ids);
	if (rc == 0 && is_replay)
		rc = dlq_fate_begin(c, &fate);
	if (rc == 0)
		rc = act_on_letters(c, ids, &fate);
	if (rc == 0 && is_replay)
		dlq_fate_tell(c, &fate);
	free(fate.entries);
	free(ids);
	return rc;
}

static const struct ctl_flag act_flags[] = {
	OPTION_SWITCH("all", 0, is_all, "select all dead letters"),
	OPTION_TEXT("sync", 0, "NAME", sync,
		    "with --all: only the dead letters of this sync"),
	{0},
};

static const struct ctl_flag replay_flags[] = {
	OPTION_SWITCH("all", 0, is_all,
		      "select all dead letters except held writes"),
	OPTION_TEXT("held", 0, "KIND", held,
		    "approve all held writes of one kind: deletes, clears, or "
		    "questions (writes that may create a duplicate or "
		    "overwrite an edit)"),
	OPTION_TEXT("sync", 0, "NAME", sync,
		    "with --all or --held: only the dead letters of this sync"),
	{0},
};

static const struct result_member dlq_replay_summary[] = {
	{.name = "fate", .kind = COLUMN_TEXT},
	{.name = "fate_text", .kind = COLUMN_TEXT},
	{.name = "held", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_dlq_replay = {
	.noun = "dlq",
	.verb = "replay",
	.args = "[ID...]",
	.summary = "retry dead letters after fixing the cause",
	.when = "Use this command for changes that a target rejected. "
		"For rows that differ without a dead letter, use `repair run`.",
	.detail = "Replays each dead letter together with the later changes to "
		  "its row. The command waits a few seconds and reports the "
		  "outcome: written, queued, or refused again (which creates a "
		  "new dead letter). The exit code is 0 in all three cases. "
		  "Correct an unreadable source row in the source instead; "
		  "--all skips it. A replay by its ID is rejected, unless "
		  "other sides' changes to the row are queued: they then "
		  "overwrite the source's version.",
	.flags = replay_flags,
	.examples = {"synodctl dlq replay 17",
		     "synodctl dlq replay --all --sync stock",
		     "synodctl dlq replay --held deletes --sync stock"},
	.risk = RISK_DISRUPTIVE,
	.args_max = -1,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/dead-letters/replay",
		  .args = "ids?"},
	.result = {.rows = {&shape_action}, .summary = dlq_replay_summary},
	.group = GROUP_DECIDE,
	.task = "Retry rejected changes",
	.order = 510,
	.run = run_act,
};

const struct ctl_command command_dlq_discard = {
	.noun = "dlq",
	.verb = "discard",
	.args = "[ID...]",
	.summary = "discard dead letters without applying them",
	.detail = "Discarding a dead letter discards all dead letters of the "
		  "same row, and the target keeps its current version of that "
		  "row. Message brokers and files are an exception: if you "
		  "discard the first dead letter of a row, the later ones that "
		  "you did not name are written.",
	.flags = act_flags,
	.examples = {"synodctl dlq discard 17",
		     "synodctl dlq discard --all --sync stock"},
	.risk = RISK_DESTRUCTIVE,
	.args_max = -1,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/dead-letters/discard",
		  .args = "ids?"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_DECIDE,
	.order = 520,
	.run = run_act,
};
