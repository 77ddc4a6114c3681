/* A draft by questions. Nothing but a password's secret is changed before the
 * last yes. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cert/folder.h"
#include "node/config/value.h"
#include "node/ctl/draft/question.h"

enum {
	FILE_MODE = 0644,
	STALE = QUESTION_AGAIN - 1 /* in place of an exit code */
};

/* -- tables and rules ------------------------------------------------------ */

/* "1 3-5,7". False: it was said what is wrong. */
static bool tick_numbers(struct draft *d, const char *at)
{
	while (*(at += strspn(at, " ,"))) {
		char *end = NULL;
		size_t from = strtoul(at, &end, 10);
		size_t to = *end == '-' ? strtoul(end + 1, &end, 10) : from;
		if (strncmp(at, "all", 3) == 0) {
			draft_tick_all(d);
			at += 3;
			continue;
		}
		if (strncmp(at, "new", 3) == 0) {
			for (size_t i = 0; i < d->n_tables; i++)
				d->tables[i].is_ticked |=
					d->tables[i].state == DRAFT_CREATE;
			at += 3;
			continue;
		}
		if (from == 0 || from > to || to > d->n_tables) {
			question_say(
				d,
				"! enter numbers from 1 to %zu, such as 1 3-5\n",
				d->n_tables);
			return false;
		}
		for (; from <= to; from++) {
			struct draft_table *t = &d->tables[from - 1];
			if (!t->may_tick) {
				question_say(d, "! %zu: %s\n", from, t->why);
				return false;
			}
			t->is_ticked = true;
		}
		at = end;
	}
	return true;
}

static bool has_ticked(const struct draft *d)
{
	for (size_t i = 0; i < d->n_tables; i++)
		if (d->tables[i].is_ticked)
			return true;
	return false;
}

/* Says what the words mean here. Gives the answer that Enter stands for. */
static const char *explain_words(struct draft *d)
{
	size_t n_all = 0, n_new = 0;

	for (size_t i = 0; i < d->n_tables; i++) {
		const struct draft_table *t = &d->tables[i];
		n_all += t->is_in_all;
		n_new += !t->is_in_all && t->state == DRAFT_CREATE;
	}
	question_say(d, "\nEnter ?3 for details of table 3.\n");
	if (n_all)
		question_say(
			d,
			"'all' selects the tables that replicate without loss%s: %zu.\n",
			n_new ? " and exist on both sides" : "", n_all);
	if (n_new)
		question_say(d,
			     "'new' selects the tables that would be created: "
			     "%zu.\n",
			     n_new);
	return n_all ? "all" : "";
}

static int ask_tables(struct draft *d)
{
	draft_show_tables(d);
	const char *preset = explain_words(d);

	for (;;) {
		const char *answer = question_ask(
			d, "Tables to replicate (such as 1 3-5)", preset);
		int64_t n = 0;
		if (!answer)
			return EXIT_FAILED;
		if (answer[0] == '?' && config_value_integer(answer + 1, &n) &&
		    n > 0 && (size_t)n <= d->n_tables) {
			draft_show_table(d, &d->tables[n - 1]);
			draft_show_notes(d, &d->tables[n - 1]);
			if (d->tables[n - 1].why)
				question_say(d, "Summary: %s\n",
					     d->tables[n - 1].why);
			continue;
		}
		for (size_t i = 0; i < d->n_tables; i++)
			d->tables[i].is_ticked = false;
		if (!tick_numbers(d, answer))
			continue;
		if (has_ticked(d))
			return 0;
		question_say(d, "! no table selected: enter table numbers\n");
	}
}

static int ask_example(struct draft *d, struct draft_table *t, size_t column)
{
	static const char *const questions[] = {
		NULL, "  Which connection",
		"  Its values in order (such as new,paid,shipped)"};
	size_t n = 0, chosen = 0;

	for (; draft_examples[n].name; n++)
		if (draft_rule_is_offered(d, &draft_examples[n]) &&
		    draft_rule_fits(t->pair->columns[column],
				    &draft_examples[n]))
			question_say(d, "%3zu  %s: %s\n", n + 1,
				     draft_examples[n].label,
				     draft_examples[n].effect);
	int rc = question_number(
		d, "  What does the column hold (Enter: none of these)", n,
		&chosen);
	t->rules[column] = (struct draft_rule){0};
	if (rc || chosen == 0)
		return rc;
	const struct draft_example *x = &draft_examples[chosen - 1];
	const char *argument =
		x->needs ? question_ask(d, questions[x->needs],
					x->needs == DRAFT_NEEDS_SIDE
						? d->sides[0].name
						: "")
			 : "";
	if (!argument)
		return EXIT_FAILED;
	return question_forgive(
		d,
		draft_rule_set(d, t, column, (struct draft_rule){x, argument}));
}

static int ask_columns(struct draft *d, struct draft_table *t)
{
	draft_show_table(d, t);
	for (;;) {
		size_t n = 0;
		int rc = question_number(d, "  Column number (Enter: done)",
					 t->pair->n_columns, &n);
		if (rc || n == 0)
			return rc;
		if (!draft_rule_place(d, t, n - 1)) {
			question_say(
				d,
				"! key columns and columns that are not replicated cannot have a rule\n");
			continue;
		}
		while ((rc = ask_example(d, t, n - 1)) == QUESTION_AGAIN)
			;
		if (rc)
			return rc;
	}
}

static int ask_rules(struct draft *d)
{
	question_say(
		d,
		d->is_two_way
			? "\n"
			  "If both sides change the same column concurrently, the later change wins.\n"
			  "Columns such as a price, a counter or a status may need another rule.\n"
			: "\n"
			  "All columns that exist on both sides are replicated unless you exclude them.\n");
	for (;;) {
		size_t n = 0;
		int rc = question_number(
			d, "Number of a table with such a column (Enter: done)",
			d->n_tables, &n);
		if (rc || n == 0)
			return rc;
		if (d->tables[n - 1].is_ticked)
			rc = ask_columns(d, &d->tables[n - 1]);
		else
			question_say(d, "! that table is not selected\n");
		if (rc)
			return rc;
	}
}

static int ask_name(struct draft *d)
{
	const char *name = question_ask(d, "Name of the sync", d->name);

	return name ? question_forgive(d, draft_name(d, name)) : EXIT_FAILED;
}

/* -- the file and the plan ------------------------------------------------- */

/* One that is there keeps its rights and the links to it, and stays whole when
 * the disk is full. */
static int write_file(struct draft *d, const char *path)
{
	struct folder_rights rights = {.mode = FILE_MODE};
	char real[PATH_MAX];
	struct err e = {0};
	struct stat was;
	const bool is_there = realpath(path, real) && stat(real, &was) == 0;

	if (is_there && !S_ISREG(was.st_mode))
		return ctl_error(
			d->c, ERR_IO, NULL,
			"%.200s is not a regular file; name another file",
			path);
	if (is_there)
		rights = (struct folder_rights){was.st_mode & ACCESSPERMS,
						geteuid() == 0, was.st_uid,
						was.st_gid};
	if (folder_write(is_there ? real : path, d->wanted.file.text, rights,
			 &e))
		return ctl_error(d->c, ERR_IO, NULL, "%s", e.text);
	d->wanted.file.name = path;
	return 0;
}

/* *path is the one that was written before, or NULL. */
static int ask_file(struct draft *d, const char **path)
{
	char preset[LIMIT_NAME_BYTES + sizeof ".yaml"];

	/* A part must not take the place of the whole. */
	(void)snprintf(preset, sizeof preset, "%s.yaml",
		       d->is_alone ? d->name : "synod");
	const char *named =
		question_ask(d, "File to write the definition to",
			     *path ? *path : arena_strdup(&d->arena, preset));
	bool may_write = true;

	if (!named)
		return EXIT_FAILED;
	if (named != *path && access(named, F_OK) == 0 &&
	    question_yes(d, "The file exists. Overwrite it?", "no", &may_write))
		return EXIT_FAILED;
	int rc = may_write ? question_forgive(d, write_file(d, named))
			   : QUESTION_AGAIN;
	if (rc == 0)
		*path = named;
	return rc;
}

/* Nodes before level 4 say so only by the repair that they propose. */
static bool wants_authority(const Synod__Admin__DefineResponse *r)
{
	for (size_t i = 0; i < r->n_changes; i++)
		if (r->changes[i]->needs_authority ||
		    strncmp(r->changes[i]->repair, "initial:", 8) == 0)
			return true;
	return false;
}

/* The plan at hand has a first load of which nobody has said whose rows win. */
static bool is_undecided(const struct draft *d)
{
	const Synod__Admin__DefineResponse *r = d->c->response->define;

	for (size_t i = 0; i < r->n_changes && !d->first && !d->authority; i++)
		if (strcmp(r->changes[i]->class_name, "first load") == 0 &&
		    strcmp(r->changes[i]->what + strlen("sync "), d->name) == 0)
			return true;
	return false;
}

/* Each answer costs somebody rows, so Enter is none. */
static int ask_winner(struct draft *d)
{
	enum { CHOICES = 2 * DRAFT_SIDES };
	size_t n = 0;

	question_say(
		d,
		"\n"
		"If a key already exists on both sides, one row replaces the other.\n"
		"Columns with a rule follow that rule; "
		"a counter is taken from the winning row.\n");
	for (size_t i = 0; i < CHOICES; i++)
		question_say(
			d,
			i < DRAFT_SIDES
				? "%3zu  %s wins; "
				  "the rows of %s are kept in the conflict journal\n"
				: "%3zu  %s wins as the authority; "
				  "the rows of %s go to the repair journal\n",
			i + 1, d->sides[i % DRAFT_SIDES].name,
			d->sides[(i + 1) % DRAFT_SIDES].name);
	if (wants_authority(d->c->response->define))
		question_say(
			d,
			"The same generated key identifies different rows on the two sides, "
			"so you must choose an authority.\n");
	while (n == 0)
		if (question_number(d, "Which side wins", CHOICES, &n))
			return EXIT_FAILED;
	const char *name = d->sides[(n - 1) % DRAFT_SIDES].name;
	d->first = n <= DRAFT_SIDES ? name : NULL;
	d->authority = d->first ? NULL : name;
	return 0;
}

static int ask_winner_anew(struct draft *d)
{
	const char *path = d->wanted.file.name;
	int rc = ask_winner(d);

	rc = rc ? rc : draft_write(d);
	return rc ? rc : write_file(d, path);
}

/* For the plan; with its hash, to apply it. 0: c->response has no problem of
 * the text. QUESTION_AGAIN: it has. STALE: the plan is another one now. */
static int ask_node(struct draft *d)
{
	int rc = config_plan_ask(
		d->c, &d->wanted,
		d->wanted.hash ? SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY
			       : SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);

	if (rc && strcmp(d->c->failure.code, err_name(ERR_CHANGED)) == 0) {
		d->c->failure = (struct ctl_failure){0};
		return STALE;
	}
	if (rc)
		return rc;
	return question_forgive(d, config_plan_refused(d->c, &d->wanted,
						       d->c->response->define));
}

/* Is it of what is in force, and no part of the new sync? */
static bool is_stranger(const struct draft *d,
			const Synod__Admin__DefineChange *x)
{
	const char *name = x->what + strcspn(x->what, " ");

	name += name[0] != '\0';
	if (strncmp(x->what, "sync ", 5) == 0)
		return strcmp(name, d->name) != 0;
	return strncmp(x->what, "connection ", 11) == 0 &&
	       strcmp(name, d->sides[0].name) != 0 &&
	       strcmp(name, d->sides[1].name) != 0;
}

/* One whose check has failed; or NULL. */
static const Synod__Admin__DefineChange *find_stranger(const struct draft *d)
{
	const Synod__Admin__DefineResponse *r = d->c->response->define;

	for (size_t i = 0; i < r->n_changes; i++)
		if (is_stranger(d, r->changes[i]) &&
		    strcmp(r->changes[i]->class_name, "check failed") == 0)
			return r->changes[i];
	return NULL;
}

/* Without the warnings of what is in force already. */
static void show_plan(struct draft *d, const Synod__Admin__DefineResponse *r)
{
	Synod__Admin__DefineResponse ours = *r;

	ours.changes = arena_zero(&d->arena, r->n_changes, sizeof(void *));
	ours.n_changes = 0;
	for (size_t i = 0; i < r->n_changes; i++)
		if (!is_stranger(d, r->changes[i]) ||
		    strcmp(r->changes[i]->class_name, "warning") != 0)
			ours.changes[ours.n_changes++] = r->changes[i];
	config_plan_show(d->c, &d->wanted, &ours);
	if (ours.n_changes < r->n_changes)
		question_say(d, "Warnings about other syncs are not shown; "
				"see `config plan`.\n");
}

/* Before there is a file. 0: c->response is the plan of what is wanted. */
static int write_and_plan(struct draft *d)
{
	int rc = question_forgive(d, draft_write(d));

	rc = rc ? rc : ask_node(d);
	const Synod__Admin__DefineChange *x =
		rc || d->is_alone ? NULL : find_stranger(d);
	if (!x)
		return rc;
	question_say(d, "! %s: %s\n", x->what, x->text);
	question_say(
		d,
		"That problem does not affect %s, so the file will contain only this sync. "
		"The active definition is kept.\n",
		d->name);
	d->is_alone = true;
	rc = question_forgive(d, draft_write(d));
	return rc ? rc : ask_node(d);
}

static int leave_unapplied(struct draft *d)
{
	question_say(d,
		     "Nothing was applied. "
		     "To apply it later: synodctl config apply -f %s%s\n",
		     d->wanted.file.name, d->wanted.creates ? " --create" : "");
	return 0;
}

static const char *question_about(const Synod__Admin__DefineResponse *r)
{
	if (wants_authority(r))
		return "Choose which side wins and plan again?";
	return r->n_failed ? "Fix the failed checks first. Plan again?"
			   : "Apply this plan?";
}

/* From the plan at hand until it is in force, or nobody wants it.
 * QUESTION_AGAIN: other choices are needed. */
static int ask_to_apply(struct draft *d)
{
	struct ctl *c = d->c;

	for (;;) {
		bool applies = d->wanted.hash != NULL, is_yes = false;
		const Synod__Admin__DefineResponse *r = c->response->define;
		if (applies && !r->n_failed) {
			question_say(d,
				     "Revision %u is now active. To watch it: "
				     "synodctl sync show %s\n",
				     r->revision, d->name);
			return 0;
		}
		if (r->base_revision != d->now.all->revision)
			return STALE;
		show_plan(d, r);
		d->wanted.hash =
			r->n_failed ? NULL
				    : arena_strdup(&d->arena, r->plan_hash);
		int rc = question_yes(d, question_about(r),
				      r->n_failed ? "yes" : "no", &is_yes);
		if (rc || !is_yes)
			return rc ? rc : leave_unapplied(d);
		rc = wants_authority(r) ? ask_winner_anew(d) : 0;
		rc = rc ? rc : ask_node(d);
		/* A repair has let the plan see the rows. */
		if (!rc && !d->wanted.hash && is_undecided(d)) {
			rc = ask_winner_anew(d);
			rc = rc ? rc : ask_node(d);
		}
		if (rc)
			return rc;
	}
}

/* What was chosen, on top of what is in force by now. */
static int ask_to_write(struct draft *d, const char **path)
{
	const bool was_alone = d->is_alone;
	int rc = draft_catch_up(d);

	rc = rc ? rc : question_forgive(d, draft_name(d, d->name));
	rc = rc ? rc : write_and_plan(d);
	if (!rc && is_undecided(d)) {
		rc = ask_winner(d);
		rc = rc ? rc : write_and_plan(d);
	}
	if (rc)
		return rc;
	if (d->is_alone != was_alone)
		*path = NULL;
	question_say(d, "\n");
	config_file_problems(d->c, d->wanted.file.text);
	question_say(d, "\n");
	while ((rc = ask_file(d, path)) == QUESTION_AGAIN)
		;
	return rc ? rc : ask_to_apply(d);
}

static int ask_the_rest(struct draft *d, const char **path)
{
	int rc = ask_tables(d);

	rc = rc ? rc : ask_rules(d);
	while (!rc && (rc = ask_name(d)) == QUESTION_AGAIN)
		rc = 0;
	while (!rc && (rc = ask_to_write(d, path)) == STALE) {
		question_say(
			d,
			"! the active definition or a database changed in the meantime, "
			"so nothing was applied. "
			"Planning your choices again:\n");
		rc = 0;
	}
	return rc;
}

int draft_ask(struct draft *d)
{
	const char *path = NULL;

	question_say(d, "Create a sync between two databases. "
			"Press Ctrl-C to cancel.\n");
	for (size_t i = 0; i < d->now.all->n_connections; i++) {
		const Synod__Admin__ConnectionInfo *k =
			d->now.all->connections[i];
		question_say(d, "  %s: %s %s\n", k->name, k->type, k->address);
	}
	if (d->now.all->n_connections)
		question_say(
			d,
			"Enter one of these names, or a new name to create a connection.\n");
	int rc = draft_ask_sides(d);
	while (!rc && (rc = ask_the_rest(d, &path)) == QUESTION_AGAIN)
		rc = 0;
	return rc;
}
