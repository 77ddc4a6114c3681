/* synodctl config plan, apply and rollback: what would change, and the change
 * itself, which is refused when it is no longer the one that was shown. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/history.h"
#include "node/define/define.h"

static size_t count_changes(const Synod__Admin__DefineResponse *r,
			    const char *mark)
{
	size_t n = 0;
	for (size_t i = 0; i < r->n_changes; i++)
		n += strcmp(r->changes[i]->mark, mark) == 0;
	return n;
}

static bool has_changes(const Synod__Admin__DefineResponse *r)
{
	return count_changes(r, "+") + count_changes(r, "~") +
		       count_changes(r, "-") >
	       0;
}

static bool has_unreached(const Synod__Admin__DefineResponse *r)
{
	for (size_t i = 0; i < r->n_changes; i++)
		if (strstr(r->changes[i]->text, DEFINE_UNREACHED))
			return true;
	return false;
}

/* The sums of the lines of one class. */
struct totals {
	size_t n_lines;
	uint64_t n_overwritten, n_deleted, n_unwritten;
	const char *bound; /* precedes each number */
	bool has_uncounted;
};

static struct totals totals_of(const Synod__Admin__DefineResponse *r,
			       const char *class_name)
{
	struct totals t = {.bound = ""};

	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *d = r->changes[i];

		if (strcmp(d->class_name, class_name) != 0)
			continue;
		t.n_lines++;
		t.n_overwritten += d->n_overwritten;
		t.n_deleted += d->n_deleted;
		t.n_unwritten += d->n_unwritten;
		if (strcmp(d->accuracy, "at_most") == 0)
			t.bound = "up to ";
		else if (strcmp(d->accuracy, "exact") != 0)
			t.has_uncounted = true;
	}
	return t;
}

/* Appends a sentence for each way in which the plan loses data. */
static void describe_losses(const Synod__Admin__DefineResponse *r, char *text,
			    size_t cap)
{
	const struct totals rows = totals_of(r, "overwrite");
	const struct totals lost = totals_of(r, "discarded");

	if (rows.n_overwritten)
		phrase_add(text, cap,
			   " It overwrites %s%" PRIu64 " existing row%s.",
			   rows.bound, rows.n_overwritten,
			   phrase_s(rows.n_overwritten));
	if (rows.n_deleted)
		phrase_add(text, cap, " It deletes %s%" PRIu64 " row%s.",
			   rows.bound, rows.n_deleted,
			   phrase_s(rows.n_deleted));
	if (lost.n_unwritten)
		phrase_add(text, cap,
			   " It discards %s%" PRIu64 " unwritten change%s.",
			   lost.bound, lost.n_unwritten,
			   phrase_s(lost.n_unwritten));
	if (rows.has_uncounted || lost.has_uncounted)
		phrase_add(text, cap,
			   " It may affect data that could not be counted.");
	if (totals_of(r, "irreversible").n_lines)
		phrase_add(text, cap,
			   " The repair journal may not hold all old rows.");
}

static void summarise_plan(struct ctl *c, const Synod__Admin__DefineResponse *r)
{
	output_summary_number(&c->output, "base_revision", r->base_revision);
	output_summary(&c->output, "revision",
		       r->revision ? json_integer(r->revision) : json_null());
	output_summary_number(&c->output, "index", r->index);
	output_summary(&c->output, "plan", json_string(r->plan_hash));
	output_summary_number(&c->output, "to_add", count_changes(r, "+"));
	output_summary_number(&c->output, "to_change", count_changes(r, "~"));
	output_summary_number(&c->output, "to_delete", count_changes(r, "-"));
	output_summary_number(&c->output, "checks_failed", r->n_failed);
	output_summary_number(&c->output, "changes_discarded",
			      totals_of(r, "discarded").n_unwritten);
}

/* The rows and the figures. 0, or the exit code when it cannot be done. */
static int show_plan(struct ctl *c, const struct config_wanted *w,
		     const Synod__Admin__DefineResponse *r)
{
	int rc = config_plan_refused(c, w, r);
	if (rc)
		return rc;
	config_plan_show(c, w, r);
	summarise_plan(c, r);
	if (r->n_failed == 0)
		return 0;
	char hint[320] = "fix each failed check (warnings do not block)";

	if (has_unreached(r))
		phrase_add(hint, sizeof hint,
			   "; if this node cannot reach a database, try "
			   "another with --endpoint URL");
	if (r->base_revision)
		phrase_add(hint, sizeof hint,
			   ". To skip the checks of an unrelated sync, omit it "
			   "and its connections from the file: without --prune "
			   "they stay active");
	return ctl_error(c, ERR_REFUSED, hint, "%u check%s failed%s; %s",
			 r->n_failed, phrase_s(r->n_failed),
			 r->n_failed > 1 ? " (similar failures share a line)"
					 : "",
			 w->creates ? "the definition was not changed"
				    : "nothing was changed");
}

static void note_plan(struct ctl *c, const struct config_wanted *w,
		      const Synod__Admin__DefineResponse *r)
{
	char base[48] = "compared with an empty cluster";
	if (r->base_revision > 0)
		snprintf(base, sizeof base, "compared with revision %u",
			 r->base_revision);
	if (!has_changes(r)) {
		ctl_note(c, "nothing to change %s", base);
		return;
	}
	if (c->output.format == OUTPUT_TABLE) {
		ctl_note(c, "%s; nothing was changed", base);
		return;
	}
	ctl_note(c,
		 "%s: %zu to add, %zu to change, %zu to delete. Nothing was "
		 "changed.",
		 base, count_changes(r, "+"), count_changes(r, "~"),
		 count_changes(r, "-"));
	if (w->rollback_to)
		ctl_note(c, "plan %s", r->plan_hash);
	else
		ctl_note(c,
			 "to apply exactly this plan, run: synodctl config "
			 "apply -f %s%s%s --plan %s",
			 config_file_word(&w->file), config_removal_flags(c),
			 w->creates ? " --create" : "", r->plan_hash);
}

/* -- plan ------------------------------------------------------------------ */

static int ask_for_plan(struct ctl *c, const struct config_wanted *w)
{
	int rc = config_plan_ask(
		c, w,
		c->options.replay_ms
			? SYNOD__ADMIN__DEFINE_REQUEST__ACTION__TEST
			: SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);

	if (rc == 0)
		rc = show_plan(c, w, c->response->define);
	if (rc)
		return rc;
	const bool is_different = has_changes(c->response->define);

	note_plan(c, w, c->response->define);
	rc = c->options.replay_ms ? config_replay_show(c) : 0;
	return !rc && c->options.has_exit_code && is_different ? EXIT_DIFFERENT
							       : rc;
}

static int run_plan(struct ctl *c)
{
	struct config_wanted w = {.creates = c->options.is_create,
				  .view = PLAN_VIEW_PREVIEW};
	int rc = config_file_read(c, &w.file);
	if (rc == 0)
		rc = ask_for_plan(c, &w);
	config_file_clear(&w.file);
	return rc;
}

#define OPTION_PRUNE                                                           \
	OPTION_SWITCH("prune", 0, is_prune,                                    \
		      "remove connections and syncs that are not in the file " \
		      "(default: keep them)")
#define OPTION_PURGE                                                          \
	OPTION_SWITCH("purge", 0, is_purge,                                   \
		      "delete the data of all removed syncs from the nodes; " \
		      "this also deletes the history of the other syncs")
#define OPTION_CREATE                         \
	OPTION_SWITCH("create", 0, is_create, \
		      "create tables that are missing on a side")
#define OPTION_PLAN                                                           \
	OPTION_TEXT("plan", 0, "HASH", plan,                                  \
		    "proceed without asking, but only if the plan still has " \
		    "this hash")
#define OPTION_MESSAGE                               \
	OPTION_TEXT("message", 'm', "TEXT", message, \
		    "comment to record in the revision history")
#define OPTION_IF_REVISION                                       \
	OPTION_NUMBER("if-revision", 0, "REVISION", if_revision, \
		      "exit with 4 unless this revision is the active one")

static const struct ctl_flag plan_flags[] = {
	OPTION_DEFINITION,
	OPTION_PRUNE,
	OPTION_PURGE,
	OPTION_CREATE,
	OPTION_AGE("replay", 0, "TIME", replay_ms,
		   "also run the last TIME of the change log, such as 2h, "
		   "through the file, and show what would have differed"),
	OPTION_SWITCH("exit-code", 0, has_exit_code,
		      "exit with 6 if the plan contains changes"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member plan_summary[] = {
	CONFIG_PLAN_SUMMARY,
	{.name = "findings", .rows = {&shape_plan_finding}},
	{.name = "replay", .rows = {&shape_replay_table}},
	{.name = "replay_examples", .rows = {&shape_replay_example}},
	{.name = "replay_conflicts", .rows = {&shape_retested_conflict}},
	{.name = "replay_differing", .kind = COLUMN_NUMBER},
	{.name = "replay_first_index", .kind = COLUMN_NUMBER},
	{.name = "notes", .kind = COLUMN_LIST},
	{0},
};

const struct ctl_command command_config_plan = {
	.noun = "config",
	.verb = "plan",
	.args = "[FILE]",
	.summary = "preview the changes and list what blocks them",
	.detail =
		"Checks the definition file against the databases and shows "
		"what `config apply` would do, without changing anything. "
		"A terminal gets a summary in which each finding appears once; "
		"-o wide lists every table with its class and fix. "
		"Each line starts with + (added), ~ (changed), - (removed), "
		"= (unchanged) or ! (failed check or warning). A class is the "
		"impact of a change: live (no interruption), restart (tasks "
		"restart from their current position), reload (the rows are "
		"loaded again) or destructive (Synod's state for the object "
		"is deleted). Lines of class overwrite count the existing rows "
		"that would be overwritten or deleted, and lines of class "
		"unwritten or discarded the changes that have not reached "
		"their target. A line of class promise or estimate is a "
		"note on how a connection will behave, and needs no action. "
		"A line that "
		"groups several tables counts as one failed check for each.",
	.flags = plan_flags,
	.examples = {"synodctl config plan -f stock.yaml",
		     "synodctl config plan stock.yaml --exit-code -o json",
		     "synodctl config plan -f stock.yaml --create",
		     "synodctl config plan -f stock.yaml --replay 2h"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/config/plan",
		  .input = "definition"},
	.result = {.rows = {&shape_plan_change}, .summary = plan_summary},
	.group = GROUP_SETUP,
	.task = "See what a definition file would change",
	.order = 620,
	.run = run_plan,
};

/* -- apply ----------------------------------------------------------------- */

/* Additions that overwrite no rows, and rules that count from now on, disturb
 * nobody. A flag that the command itself switches off is no surprise, unlike
 * one in a stale file. */
static bool is_harmless_plan(const struct config_wanted *w,
			     const Synod__Admin__DefineResponse *r)
{
	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *d = r->changes[i];
		if (w->edited_revision && strcmp(d->class_name, "restart") == 0)
			continue;
		if (strchr("~-", d->mark[0]) &&
		    strcmp(d->class_name, "live") != 0)
			return false;
	}
	return totals_of(r, "overwrite").n_lines == 0;
}

static int confirm_plan(struct ctl *c, const struct config_wanted *w,
			const Synod__Admin__DefineResponse *r)
{
	char effect[384];
	char hint[LINK_HINT_MAX];
	if (c->options.is_yes || is_harmless_plan(w, r))
		return 0;
	snprintf(effect, sizeof effect,
		 "The plan has %zu to add, %zu to change, %zu to delete.",
		 count_changes(r, "+"), count_changes(r, "~"),
		 count_changes(r, "-"));
	describe_losses(r, effect, sizeof effect);
	if (c->world->is_in_tty || (c->world->host && c->world->host->outcome))
		return ctl_confirm(c, effect);
	if (w->edited_revision)
		snprintf(hint, sizeof hint, "%.300s --yes", c->line);
	else if (w->rollback_to)
		snprintf(hint, sizeof hint,
			 "synodctl config rollback %u%s --plan %s",
			 w->rollback_to, config_removal_flags(c), r->plan_hash);
	else
		snprintf(hint, sizeof hint,
			 "synodctl config apply -f %.200s%s%s --plan %s",
			 config_file_word(&w->file), config_removal_flags(c),
			 w->creates ? " --create" : "", r->plan_hash);
	return ctl_usage_hint(
		c, hint,
		"%s Confirmation is required, but there is no terminal.",
		effect);
}

/* A target may have failed since the plan was shown. */
static void note_discarded(struct ctl *c, const Synod__Admin__DefineResponse *r)
{
	const struct totals lost = totals_of(r, "discarded");

	if (lost.n_unwritten)
		ctl_note(c, "discarded %s%" PRIu64 " unwritten change%s",
			 lost.bound, lost.n_unwritten,
			 phrase_s(lost.n_unwritten));
	if (lost.has_uncounted)
		ctl_note(c, "changes that could not be counted may not have "
			    "reached their targets");
}

int config_commit(struct ctl *c, const struct config_wanted *w)
{
	int rc = config_plan_ask(c, w,
				 SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY);
	if (rc)
		return rc;

	const Synod__Admin__DefineResponse *r = c->response->define;
	struct config_wanted reviewed = *w;

	reviewed.view = PLAN_VIEW_RESULT;
	/* After a plan of our own its rows are on the screen. */
	if (c->options.plan || r->n_problems > 0 || r->n_failed > 0)
		rc = show_plan(c, &reviewed, r);
	else
		summarise_plan(c, r);
	if (rc == 0)
		note_discarded(c, r);
	if (rc == 0 && r->index == 0)
		ctl_note(c, "nothing to change: revision %u remains active",
			 r->revision);
	else if (rc == 0)
		ctl_note(c, "revision %u is now active (index %" PRIu64 ")",
			 r->revision, r->index);
	return rc;
}

/* The node checks this again, atomically, unless it is an older one. */
static int check_revision(struct ctl *c)
{
	uint32_t active = 0;

	if (!c->options.if_revision)
		return 0;
	const int rc = config_ask_active(c, &active);

	if (rc || active == c->options.if_revision)
		return rc;
	return ctl_error(c, ERR_CHANGED, "synodctl config history",
			 "the active revision is %u, not %" PRIu64
			 "; nothing was changed",
			 active, c->options.if_revision);
}

int config_apply(struct ctl *c, struct config_wanted *w)
{
	int rc = check_revision(c);

	if (rc)
		return rc;
	if (c->options.plan) {
		w->hash = c->options.plan;
		return config_commit(c, w);
	}
	rc = config_plan_ask(c, w, SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);
	if (rc == 0 && w->edited_revision &&
	    c->response->define->base_revision != w->edited_revision)
		return ctl_error(c, ERR_CHANGED, "run the command again",
				 "another revision was applied concurrently; "
				 "nothing was changed");
	if (rc)
		return rc;
	/* Only a file can have been previewed with `config plan`. The notes of
	 * --create cannot be printed again later. */
	if (c->command == &command_config_apply)
		w->view =
			!w->creates && is_harmless_plan(w, c->response->define)
				? PLAN_VIEW_BRIEF
				: PLAN_VIEW_CONFIRM;
	rc = show_plan(c, w, c->response->define);
	if (rc == 0)
		rc = confirm_plan(c, w, c->response->define);
	if (rc)
		return rc;
	/* It stays until the next request has left. */
	w->hash = c->response->define->plan_hash;
	return config_commit(c, w);
}

static int run_apply(struct ctl *c)
{
	struct config_wanted w = {.creates = c->options.is_create};
	int rc = config_file_read(c, &w.file);
	if (rc == 0)
		rc = config_apply(c, &w);
	config_file_clear(&w.file);
	return rc;
}

static const struct ctl_flag apply_flags[] = {
	OPTION_DEFINITION, OPTION_PLAN,    OPTION_PRUNE,       OPTION_PURGE,
	OPTION_CREATE,     OPTION_MESSAGE, OPTION_IF_REVISION, {0},
};

const struct ctl_command command_config_apply = {
	.noun = "config",
	.verb = "apply",
	.args = "[FILE]",
	.summary = "apply a definition file to the cluster",
	.detail =
		"Applies the file as a new revision, and shows the changes and "
		"risks. It shows the whole plan and asks for confirmation if "
		"something would be restarted, reloaded or removed, or if "
		"existing rows would be overwritten. With --plan it neither "
		"repeats the plan nor asks, and exits with 4 if "
		"the plan has changed since. With --create it first creates "
		"the tables that are missing on a side. Relative paths of "
		"SQLite files are resolved against the directory of FILE.",
	.flags = apply_flags,
	.examples =
		{"synodctl config apply -f stock.yaml",
		 "synodctl config apply -f stock.yaml --plan 9f3a2c7119d04b5e",
		 "synodctl config apply -f stock.yaml --create",
		 "synodctl config apply -f all.yaml --prune -m \"retire the "
		 "old shop\""},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/config/apply",
		  .input = "definition"},
	.result = {.rows = {&shape_plan_change},
		   .summary = config_apply_summary},
	.group = GROUP_SETUP,
	.task = "Create or change a sync",
	.order = 630,
	.run = run_apply,
};

/* -- rollback -------------------------------------------------------------- */

static int run_rollback(struct ctl *c)
{
	struct config_wanted w = {0};
	int rc = act_revision(c, &w.rollback_to);

	return rc ? rc : config_apply(c, &w);
}

static const struct ctl_flag rollback_flags[] = {
	OPTION_PLAN,    OPTION_PRUNE,       OPTION_PURGE,
	OPTION_MESSAGE, OPTION_IF_REVISION, {0},
};

const struct ctl_command command_config_rollback = {
	.noun = "config",
	.verb = "rollback",
	.args = "REVISION",
	.summary = "apply an earlier revision again",
	.when = "This command undoes a change to the definition, not to rows. "
		"To put rows back, use `repair undo` after a repair or a load, and `restore` otherwise.",
	.detail =
		"The earlier definition file is applied as a new revision; the "
		"history is never rewritten. Connections and syncs that are "
		"not in that file stay active unless you specify --prune.",
	.flags = rollback_flags,
	.examples =
		{"synodctl config rollback 35",
		 "synodctl config rollback 35 --prune -m \"36 was too early\""},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args =
		"missing argument REVISION; see synodctl config history",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/config/revisions/{revision}/rollback",
		  .args = "revision"},
	.result = {.rows = {&shape_plan_change},
		   .summary = config_apply_summary},
	.group = GROUP_SETUP,
	.order = 640,
	.run = run_rollback,
};
