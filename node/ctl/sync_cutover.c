/* synodctl sync cutover: prepares a sync's target to replace its source. Each
 * step but the reversal is safe to repeat. */
#include "node/ctl/sync_cutover.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "node/config/splice.h"
#include "node/ctl/command.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/finish_file.h"

#define ACTION(name) SYNOD__ADMIN__CUTOVER_REQUEST__ACTION__##name

enum { TEXT_BYTES = 400, RESULT_ARENA_BYTES = 4096 };
/* The place of the flag in ctl_options.own. */
enum { CUTOVER_FULL };

static const struct column columns[] = {
	{"status", "STATUS", COLUMN_TEXT, COLUMN_IS_STATE},
	{"object", "OBJECT", COLUMN_TEXT, 0},
	{"text", "DETAIL", COLUMN_TEXT, COLUMN_IS_LONG},
	{"is_essential", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"sql", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(cutover_item, columns);

static int advance_sequences(struct cutover *x)
{
	const int rc = cutover_ask(x, ACTION(FINISH));

	if (rc)
		return rc;
	synod__admin__response__free_unpacked(x->result, NULL);
	x->result = ctl_take_response(x->c);
	const Synod__Admin__CutoverResponse *r = x->result->cutover;

	for (size_t i = 0; i < r->n_items; i++)
		if (strcmp(r->items[i]->status, "failed") == 0)
			return ctl_error(x->c, ERR_REFUSED,
					 "fix that, and run the command again",
					 "%s could not be advanced: %s",
					 r->items[i]->object,
					 r->items[i]->text);
	return 0;
}

/* -- the way back ---------------------------------------------------------- */
/* False: the text does not have the sync. */
static bool reverse_text(const struct cutover *x, char **text)
{
	const char *const sync[] = {"syncs", x->body.sync, NULL};
	const char *const initial[] = {"syncs", x->body.sync, "initial", NULL};

	/* Replica mode may be neither safe nor allowed in the other direction.
	 */
	if (strstr(*text, "apply_mode") &&
	    !config_splice_set(text, sync, "apply_mode", "checked"))
		return false;
	return config_splice_set(text, initial, "load", "none") &&
	       config_splice_set(text, sync, "from",
				 x->result->cutover->target) &&
	       config_splice_set(text, sync, "to", x->result->cutover->source);
}

static int make_reversed_text(const struct cutover *x, struct config_wanted *w)
{
	const char *active = NULL;
	int rc = config_ask_active(x->c, &w->edited_revision);

	rc = rc ? rc : config_ask_text(x->c, w->edited_revision, &active);
	w->file.text = mem_strdup(active ? active : "");
	if (rc || reverse_text(x, &w->file.text))
		return rc;
	free(w->file.text);
	w->file.text = NULL;
	rc = config_ask_sync_text(x->c, w->edited_revision, x->body.sync,
				  &w->file.text);
	if (rc == 0)
		CHECK(reverse_text(x, &w->file.text));
	return rc;
}

static int reverse(struct cutover *x)
{
	struct config_wanted w = {.file.name = "the reversed definition"};
	int rc = make_reversed_text(x, &w);

	x->c->options.message = "sync cutover --reverse";
	x->c->options.if_revision = w.edited_revision;
	rc = rc ? rc : config_commit(x->c, &w);
	free(w.file.text);
	if (rc)
		return rc;
	ctl_note(x->c,
		 "%s now replicates from %s to %s; "
		 "update your definition file from `synodctl config export`",
		 x->body.sync, x->result->cutover->target,
		 x->result->cutover->source);
	/* Without a load, nothing may be written before the capture runs. */
	x->body.quiet_from = x->body.compared_index = 0;
	x->body.counts_writes = false;
	return cutover_catch_up(x);
}

/* Before anything else, so that it can be tried while the source is in use. */
static int check_reversal(struct cutover *x)
{
	struct config_wanted w = {.file.name = "the reversed definition"};
	struct ctl *c = x->c;
	int rc = make_reversed_text(x, &w);

	rc = rc ? rc
		: config_plan_ask(c, &w,
				  SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);
	rc = rc ? rc : config_plan_refused(c, &w, c->response->define);
	free(w.file.text);
	for (size_t i = 0; rc == 0 && i < c->response->define->n_changes; i++) {
		const Synod__Admin__DefineChange *d =
			c->response->define->changes[i];

		if (strcmp(d->class_name, "check failed") == 0)
			rc = ctl_error(
				c, ERR_REFUSED,
				"swap `from` and `to` in a copy of the definition, "
				"and run the script of `synodctl connection setup NAME --sql -f COPY` for both connections",
				"the sync cannot be reversed yet: %s: %s",
				d->what, d->text);
		else if (strcmp(d->class_name, "warning") == 0)
			ctl_note(c, "after the reversal: %s: %s", d->what,
				 d->text);
	}
	return rc;
}

/* -- the command ----------------------------------------------------------- */
static int confirm(struct cutover *x)
{
	char effect[TEXT_BYTES] = "";
	int rc = cutover_ask(x, ACTION(PROGRESS));

	if (rc || !x->body.is_reversed)
		return rc;
	x->result = ctl_take_response(x->c);
	rc = check_reversal(x);
	phrase_add(
		effect, sizeof effect,
		"Sync %s will be reversed: changes of %s will be written to %s.",
		x->body.sync, x->result->cutover->target,
		x->result->cutover->source);
	return rc ? rc : ctl_confirm(x->c, effect);
}

static void show_items(struct ctl *c, const Synod__Admin__CutoverResponse *r)
{
	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < r->n_items; i++) {
		const Synod__Admin__CutoverItem *item = r->items[i];

		output_row(&c->output, (struct cell[N_OF(columns)]){
					       cell_text(item->status),
					       cell_text(item->object),
					       cell_text(item->text),
					       cell_bool(item->is_essential),
					       cell_filled(item->sql)});
	}
	output_flush(&c->output);
}

static struct missing_list
collect_missing(const Synod__Admin__CutoverResponse *r, struct arena *arena)
{
	struct missing_list missing = {
		arena_zero(arena, r->n_items + 1, sizeof *missing.list), 0};

	for (size_t i = 0; i < r->n_items; i++) {
		const Synod__Admin__CutoverItem *item = r->items[i];

		if (strcmp(item->status, "missing") == 0)
			missing.list[missing.n++] = (struct missing_object){
				item->object, item->text, item->sql, "",
				item->is_essential};
	}
	return missing;
}

/* A node that runs the command for a client has the SQL only in the result. */
static void save_sql(struct cutover *x, struct missing_list missing,
		     struct arena *arena)
{
	struct err e = {0};

	if (!missing.n || x->c->world->host)
		return;
	const char *path =
		finish_file_write(x->body.sync, missing, NULL, arena, &e);

	if (path)
		ctl_note(x->c, "the SQL for the missing objects is in %s",
			 path);
	else
		ctl_note(x->c,
			 "%s; -o json shows the SQL for the missing objects",
			 e.text);
}

static int refuse_essential(struct cutover *x, struct missing_list missing)
{
	const size_t n = missing_count_essential(missing);
	const struct missing_object *first = missing.list;
	char others[TEXT_BYTES] = "";

	while (!first->is_essential)
		first++;
	if (n > 1)
		phrase_add(others, sizeof others,
			   " and %zu more essential object%s", n - 1,
			   phrase_s(n - 1));
	return ctl_error(
		x->c, ERR_REFUSED,
		"add what is essential to the target, and run the command again",
		"%s is not ready, because it lacks %s%s",
		x->result->cutover->target, first->object, others);
}

/* Nothing is reversed unless the target is ready. */
static int conclude(struct cutover *x, struct arena *arena)
{
	const Synod__Admin__CutoverResponse *r = x->result->cutover;
	const struct missing_list missing = collect_missing(r, arena);
	const bool is_ready = missing_count_essential(missing) == 0;
	const int rc = is_ready && x->body.is_reversed ? reverse(x) : 0;

	if (rc)
		return rc;
	show_items(x->c, r);
	save_sql(x, missing, arena);
	if (!is_ready)
		return refuse_essential(x, missing);
	ctl_note(
		x->c, "%s%s; users and grants are not replicated",
		missing.n
			? "review the missing objects, and then start the applications on "
			: "the applications can start on ",
		r->target);
	return 0;
}

static void note_verified(struct cutover *x)
{
	const Synod__Admin__CutoverResponse *r = x->result->cutover;

	ctl_note(x->c, "%s is quiet, and %s has all its changes", r->source,
		 r->target);
	const bool has_rounds =
		!x->is_full && x->comparison && x->comparison->compare->round;

	ctl_note(
		x->c, "all replicated tables are equal%s",
		has_rounds
			? "; unchanged rows were not read again (--full reads all)"
			: "");
}

/* With an arena, it also concludes. */
static int run_steps(struct cutover *x, struct arena *arena)
{
	struct err e = {0};

	if (stop_begin(&x->stop, &e))
		return ctl_fail(x->c, &e, NULL);
	int rc = cutover_verify(x, advance_sequences);

	if (rc == 0 && arena) {
		note_verified(x);
		rc = conclude(x, arena);
	}
	stop_end(&x->stop);
	return rc;
}

int sync_cutover_run(struct cutover *x)
{
	return run_steps(x, NULL);
}

void sync_cutover_clear(struct cutover *x)
{
	synod__admin__response__free_unpacked(x->comparison, NULL);
	synod__admin__response__free_unpacked(x->result, NULL);
	x->comparison = x->result = NULL;
}

static int run_cutover(struct ctl *c)
{
	struct cutover x = {.c = c,
			    .is_full = c->options.own[CUTOVER_FULL].is_on};
	struct arena arena;

	cutover_init(&x, c->args[0]);
	x.body.is_reversed = c->options.is_reverse;
	int rc = confirm(&x);

	arena_init(&arena, RESULT_ARENA_BYTES);
	rc = rc ? rc : run_steps(&x, &arena);
	arena_free(&arena);
	sync_cutover_clear(&x);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_SWITCH("reverse", 0, is_reverse,
		      "then replicate from the new database to the old one"),
	OPTION_SWITCH("full", 0, own[CUTOVER_FULL].is_on,
		      "compare all rows after the applications have stopped"),
	OPTION_DURATION(
		"wait", 0, "TIME", wait_ms,
		"wait at most TIME for the backlog (default 10m; then exit with 7), "
		"and for the applications to stop (default 10m on a terminal, otherwise 30s; then exit with 4)"),
	{0},
};

const struct ctl_command command_sync_cutover = {
	.noun = "sync",
	.verb = "cutover",
	.args = "NAME",
	.summary = "prepare a sync's target to replace its source",
	.detail =
		"Start it while the applications are running. "
		"The command waits for the backlog and for index builds, "
		"verifies the target, and says when to stop the applications. "
		"Once the source is quiet, it compares the last changed rows, "
		"advances the target's sequences, "
		"lists the objects that the target lacks, "
		"and writes their SQL to NAME-finish.sql in the current directory. "
		"It fails if rows differ, "
		"or if the target lacks something essential: data, a security setting, "
		"or the default of a NOT NULL column. "
		"It can then be run again. "
		"With --reverse it asks for confirmation, "
		"and applies a revision that swaps `from` and `to`.",
	.flags = flags,
	.examples = {"synodctl sync cutover move",
		     "synodctl sync cutover move --reverse --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/cutover",
		  .args = "name",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_cutover_item},
		   .summary = config_apply_summary},
	.group = GROUP_SYNC,
	.order = 130,
	.run = run_cutover,
};
