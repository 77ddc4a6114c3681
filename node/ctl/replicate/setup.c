/* synodctl replicate: plans the sync, runs the SQL that the plan's findings
 * ask for, and applies the definition. */
#include <string.h>

#include "connectors/common/sql/ddl.h"
#include "node/ctl/connection_setup.h"
#include "node/ctl/replicate/replicate.h"

#define ACTION(name) SYNOD__ADMIN__DEFINE_REQUEST__ACTION__##name

/* Some findings appear only once others are fixed, or the tables exist. */
enum { ROUNDS_MAX = 6, LOCK_ATTEMPTS = 200, LOCK_PAUSE_MS = 1000 };

struct setup {
	struct replicate *r;
	struct config_wanted wanted;
	Synod__Admin__Response *response; /* the latest plan */
	struct name_list attempted;       /* "CONNECTION SQL" */
	const char *error; /* of the first required statement that failed */
	bool is_confirmed;
};

static bool has_class(const Synod__Admin__DefineChange *d, const char *name)
{
	return strcmp(d->class_name, name) == 0;
}

static const struct replicate_side *side_of(const struct replicate *r,
					    const Synod__Admin__DefineChange *d)
{
	return &r->sides[strcmp(d->what, "connection target") == 0];
}

/* -- which findings are repaired ------------------------------------------- */
/* Server settings need a restart or affect other sessions. Adding column names
 * to the binlog does neither. */
static bool changes_server(const char *sql)
{
	return strstr(sql, "ALTER SYSTEM ") ||
	       (strstr(sql, "SET GLOBAL ") &&
		!strstr(sql, "binlog_row_metadata"));
}

/* Such as a new primary key or storage engine. */
static bool redesigns_table(const Synod__Admin__DefineChange *d)
{
	return (d->marks & FINDING_UNFIT) && !strstr(d->repair, "GRANT ") &&
	       !strstr(d->repair, "REPLICA IDENTITY ");
}

static bool is_failed_create(const Synod__Admin__DefineChange *d)
{
	return strcmp(d->shape, "could not create the table") == 0;
}

/* Otherwise the repair, if there is one, is left to a person. */
static bool is_runnable(const Synod__Admin__DefineChange *d)
{
	return d->repair[0] && strncmp(d->what, "connection ", 11) == 0 &&
	       !d->is_login_refused &&
	       !(d->marks & (FINDING_BY_HAND | FINDING_CHOICE)) &&
	       !changes_server(d->repair) && !redesigns_table(d) &&
	       !is_failed_create(d);
}

static bool is_required(const Synod__Admin__DefineChange *d)
{
	return has_class(d, "check failed") || (d->marks & FINDING_NUMBERS);
}

/* The node sets the journal mode of a target itself. */
static bool is_tuning(const char *sql)
{
	if (strstr(sql, "PRAGMA journal_mode"))
		return true;
	for (struct ddl d; ddl_read(sql, &d); sql = d.next)
		if (d.kind == DDL_INDEX)
			return true;
	return false;
}

/* A database that is only read gets the minimum, and the event trigger that
 * keeps new partitions writable. One that is written also gets
 * what keeps it equal, such as guards for its triggers. */
bool replicate_is_setup_step(const struct replicate *r,
			     const Synod__Admin__DefineChange *d)
{
	const bool is_written = r->c->options.is_two_way ||
				side_of(r, d) == &r->sides[REPLICATE_TARGET];

	return is_runnable(d) && !has_class(d, "create") &&
	       (is_required(d) || strstr(d->repair, "synod_partitions") ||
		(is_written && !is_tuning(d->repair)));
}

/* The steps of the plan that no earlier call has returned. */
static Synod__Admin__DefineResponse take_steps(struct setup *s)
{
	Synod__Admin__DefineResponse steps;
	const Synod__Admin__DefineResponse *plan = s->response->define;

	synod__admin__define_response__init(&steps);
	steps.changes =
		arena_zero(&s->r->arena, plan->n_changes, sizeof(void *));
	for (size_t i = 0; i < plan->n_changes; i++) {
		Synod__Admin__DefineChange *d = plan->changes[i];

		if (!replicate_is_setup_step(s->r, d))
			continue;
		const char *key =
			REPLICATE_TEXT(s->r, "%s %s", d->what, d->repair);

		if (name_list_has(s->attempted, key))
			continue;
		name_list_add(&s->attempted, key, &s->r->arena);
		steps.changes[steps.n_changes++] = d;
	}
	return steps;
}

/* -- the plan -------------------------------------------------------------- */
static int fail_finding(struct setup *s, const Synod__Admin__DefineChange *d,
			const char *hint)
{
	return ctl_error(s->r->c, ERR_REFUSED, hint, "%s: %s%s",
			 strncmp(d->what, "connection ", 11) == 0 ? d->what + 11
								  : d->what,
			 d->text,
			 s->is_confirmed ? "" : "; nothing was changed");
}

static int check_plan(struct setup *s)
{
	static const char exclude[] =
		"fix the table, or exclude it with --tables '!NAME'";
	const Synod__Admin__DefineResponse *plan = s->response->define;

	if (plan->n_problem_list)
		return ctl_error(s->r->c, ERR_INVALID, exclude, "%s%s%s",
				 plan->problem_list[0]->text,
				 plan->problem_list[0]->note[0] ? ": " : "",
				 plan->problem_list[0]->note);
	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if (has_class(d, "check failed") && !is_runnable(d))
			return fail_finding(
				s, d,
				is_failed_create(d)
					? "create the table yourself, or exclude it with --tables '!NAME'; "
					  "then run the command again"
					: d->repair);
	}
	for (size_t i = 0; s->r->c->options.is_once && i < plan->n_changes; i++)
		if (has_class(plan->changes[i], "left out") &&
		    plan->changes[i]->mark[0] == '!')
			return fail_finding(s, plan->changes[i], exclude);
	return 0;
}

static int request(struct setup *s, Synod__Admin__DefineRequest__Action action)
{
	replicate_show_progress(s->r,
				action == ACTION(APPLY)
					? "Creating the sync"
					: "Checking both databases",
				0);
	const int rc = config_plan_ask(s->r->c, &s->wanted, action);

	replicate_end_progress(s->r);
	if (rc)
		return rc;
	synod__admin__response__free_unpacked(s->response, NULL);
	s->response = ctl_take_response(s->r->c);
	s->r->has_sync = s->response->define->index != 0;
	return check_plan(s);
}

/* -- the SQL --------------------------------------------------------------- */
/* The state is kept from here on, because the SQL names this cluster. */
static int record_steps(struct replicate *r,
			const Synod__Admin__DefineResponse *steps)
{
	for (size_t i = 0; i < steps->n_changes; i++)
		replicate_record_undo(r, side_of(r, steps->changes[i]),
				      steps->changes[i]);
	return replicate_save_state(r, REPLICATE_STARTED);
}

/* The node runs these statements when it applies the definition. */
static int record_creates(struct setup *s)
{
	const Synod__Admin__DefineResponse *plan = s->response->define;

	for (size_t i = 0; i < plan->n_changes; i++)
		if (has_class(plan->changes[i], "create"))
			replicate_record_undo(s->r,
					      side_of(s->r, plan->changes[i]),
					      plan->changes[i]);
	return replicate_save_state(s->r, REPLICATE_STARTED);
}

static int print_scripts(struct setup *s)
{
	struct replicate *r = s->r;
	FILE *out = output_is_json(&r->c->output) ? r->c->world->err
						  : r->c->world->out;

	s->attempted = (struct name_list){0};
	const Synod__Admin__DefineResponse steps = take_steps(s);

	if (steps.n_changes == 0) {
		replicate_say(r, "No setup SQL is needed.");
		return 0;
	}
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		connection_setup_print(r->sides[i].name, &steps, out);
	return record_steps(r, &steps);
}

/* A repair waits only briefly for its locks, so it is retried. */
static void run_step(struct setup *s, const Synod__Admin__DefineChange *d)
{
	const struct replicate_side *side = side_of(s->r, d);
	struct connector_statement statement = {.sql = d->repair};
	struct ddl first;

	/* A trigger keeps the mode of the session that creates it. */
	if (side->url.kind->kind == NATIVE_MARIADB)
		statement.sql = REPLICATE_TEXT(
			s->r, "SET SESSION sql_mode = DEFAULT; %s", d->repair);

	if (ddl_read(d->repair, &first) && first.is_concurrent)
		statement.mode = STATEMENT_ONLINE;
	for (int i = 0; i < LOCK_ATTEMPTS; i++) {
		replicate_run_sql(s->r, side, &statement, 1);
		if (statement.code != ERR_BUSY)
			break;
		if (i == 0)
			replicate_say(s->r, "Waiting for a lock in the %s: %s",
				      side->name, statement.why);
		(void)replicate_sleep(LOCK_PAUSE_MS);
	}
	if (statement.code && !is_required(d) && !has_class(d, "create"))
		replicate_say(s->r, "warning: %s: %s (not fixed: %s)",
			      side->name, d->text, statement.why);
	else if (statement.code && !s->error)
		s->error = REPLICATE_TEXT(s->r, "%s: %s", side->name,
					  statement.why);
}

static int run_steps(struct setup *s, const Synod__Admin__DefineResponse *steps)
{
	replicate_show_setup(s->r, steps);
	replicate_defer_signals(true);
	int rc = ctl_confirm(s->r->c,
			     s->is_confirmed ? "More setup SQL is needed."
					     : "Nothing has been changed yet.");

	if (rc)
		return rc;
	replicate_defer_signals(false);
	rc = record_steps(s->r, steps);
	s->is_confirmed = true;
	for (size_t i = 0; rc == 0 && i < steps->n_changes; i++)
		run_step(s, steps->changes[i]);
	return rc;
}

/* Fails if the plan still has a finding whose repair has been attempted. */
static int check_repaired(struct setup *s)
{
	const Synod__Admin__DefineResponse *plan = s->response->define;

	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if (!is_required(d) || !is_runnable(d))
			continue;
		if (s->error)
			replicate_say(s->r, "The setup SQL failed in the %s",
				      s->error);
		const int rc = print_scripts(s);

		return rc ? rc
			  : fail_finding(
				    s, d,
				    "have an administrator run the SQL above, then run this command again");
	}
	return 0;
}

/* `schema: mirror` omits constraints in SQLite, which can neither add nor drop
 * them later. An application needs them, so `--create` plans these tables. */
static int create_sqlite_tables(struct setup *s)
{
	const Synod__Admin__DefineResponse *plan = s->response->define;

	s->error = NULL;
	for (size_t i = 0; !s->error && i < plan->n_changes; i++)
		if (has_class(plan->changes[i], "create") &&
		    side_of(s->r, plan->changes[i]) ==
			    &s->r->sides[REPLICATE_TARGET])
			run_step(s, plan->changes[i]);
	s->wanted.creates = false;
	s->wanted.file.text = replicate_definition(s->r, true);
	return s->error ? ctl_error(s->r->c, ERR_REFUSED, NULL,
				    "cannot create a table in the %s", s->error)
			: 0;
}

/* Acts on the latest plan, and gets the next one. */
static int run_round(struct setup *s)
{
	const Synod__Admin__DefineResponse steps = take_steps(s);
	const bool is_last = steps.n_changes == 0 && !s->wanted.creates;
	int rc = steps.n_changes || !s->is_confirmed ? run_steps(s, &steps) : 0;

	if (rc == 0 && steps.n_changes == 0) {
		rc = check_repaired(s);
		/* Again: the table may not have been readable before. */
		rc = rc ? rc : replicate_check_target_empty(s->r);
		rc = rc ? rc : record_creates(s);
		if (rc == 0 && s->wanted.creates)
			rc = create_sqlite_tables(s);
	}
	return rc ? rc : request(s, is_last ? ACTION(APPLY) : ACTION(PLAN));
}

static int confirm_and_apply(struct setup *s)
{
	int rc = 0;

	replicate_show_plan(s->r, s->response->define);
	for (int i = 0; rc == 0 && !s->r->has_sync && i < ROUNDS_MAX; i++)
		rc = run_round(s);
	if (rc || s->r->has_sync)
		return rc;
	rc = check_repaired(s);
	return rc ? rc
		  : ctl_error(s->r->c, ERR_CHANGED, "run the command again",
			      "the databases kept changing during the setup");
}

int replicate_set_up(struct replicate *r)
{
	struct setup s = {.r = r, .wanted.file.name = "the definition"};
	int rc = replicate_select_tables(r);

	rc = rc ? rc : replicate_check_target_empty(r);
	if (rc)
		return rc;
	r->c->options.message = "synodctl replicate";
	s.wanted.creates =
		r->sides[REPLICATE_TARGET].url.kind->kind == NATIVE_SQLITE;
	s.wanted.file.text = replicate_definition(r, !s.wanted.creates);
	rc = request(&s, ACTION(PLAN));
	if (rc == 0)
		rc = r->c->options.is_sql ? print_scripts(&s)
					  : confirm_and_apply(&s);
	synod__admin__response__free_unpacked(s.response, NULL);
	return rc;
}
