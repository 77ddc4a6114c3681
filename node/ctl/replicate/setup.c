/* synodctl replicate: plans the sync, runs the SQL that the plan's findings
 * ask for, creates the target's tables, and applies the definition. */
#include <string.h>

#include "connectors/common/sql/ddl.h"
#include "connectors/interface/connector.h"
#include "node/ctl/connection_setup.h"
#include "node/ctl/replicate/lake.h"
#include "node/ctl/replicate/source_sql.h"
#include "node/ctl/replicate/target_schema.h"
#include "node/ctl/replicate/translated.h"

#define ACTION(name) SYNOD__ADMIN__DEFINE_REQUEST__ACTION__##name

/* Some findings appear only once others are fixed, or the tables exist. */
enum { ROUNDS_MAX = 8, LOCK_ATTEMPTS = 200, LOCK_PAUSE_MS = 1000 };

struct setup {
	struct replicate *r;
	struct target_schema schema;
	struct config_wanted wanted;
	Synod__Admin__Response *response; /* the latest plan */
	struct name_list attempted;       /* "CONNECTION SQL" */
	struct name_list null_keys;       /* see replicate_list_null_keys */
	const char *error; /* of the first required statement that failed */
	bool is_confirmed, has_tables;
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

static bool needs_sync(const struct replicate *r)
{
	return r->unstreamed.n < r->tables.n;
}

/* -- which findings are repaired ------------------------------------------- */
/* Server settings need a restart or affect other sessions. Adding column names
 * to the binlog does neither. */
static bool changes_server(const char *sql)
{
	return strstr(sql, "ALTER SYSTEM ") || strstr(sql, " ON PARAMETER ") ||
	       (strstr(sql, "SET GLOBAL ") &&
		!strstr(sql, "binlog_row_metadata"));
}

/* Such as a new primary key or storage engine. */
static bool redesigns_table(const Synod__Admin__DefineChange *d)
{
	return (d->marks & FINDING_UNFIT) && !strstr(d->repair, "GRANT ") &&
	       !strstr(d->repair, "REPLICA IDENTITY ");
}

static bool is_written(const struct replicate *r,
		       const Synod__Admin__DefineChange *d)
{
	return r->c->options.is_two_way ||
	       side_of(r, d) == &r->sides[REPLICATE_TARGET];
}

bool replicate_can_repair(const struct replicate *r,
			  const Synod__Admin__DefineChange *d)
{
	if (!d->repair[0] || strncmp(d->what, "connection ", 11) != 0 ||
	    d->is_login_refused ||
	    (d->marks & (FINDING_BY_HAND | FINDING_CHOICE)))
		return false;
	return is_written(r, d)
		       ? !changes_server(d->repair) && !redesigns_table(d)
		       : source_sql_is_allowed(d->repair);
}

static bool is_required(const struct replicate *r,
			const Synod__Admin__DefineChange *d)
{
	return has_class(d, "check failed") || (d->marks & FINDING_NUMBERS) ||
	       name_list_has(r->repairable, d->table);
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
	return !has_class(d, "create") && replicate_can_repair(r, d) &&
	       (is_required(r, d) || strstr(d->repair, "synod_partitions") ||
		(is_written(r, d) && !is_tuning(d->repair)));
}

/* The steps of the plan that no earlier call has returned. */
static Synod__Admin__DefineResponse take_steps(struct setup *s)
{
	Synod__Admin__DefineResponse steps;
	const Synod__Admin__DefineResponse *plan = s->response->define;

	synod__admin__define_response__init(&steps);
	steps.changes =
		arena_zero(&s->r->arena, plan->n_changes, sizeof(void *));
	for (size_t i = 0; needs_sync(s->r) && i < plan->n_changes; i++) {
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
	const Synod__Admin__DefineResponse *plan = s->response->define;

	if (plan->n_problem_list)
		return ctl_error(
			s->r->c, ERR_INVALID,
			"fix the table, or exclude it with --tables '!NAME'",
			"%s%s%s", plan->problem_list[0]->text,
			plan->problem_list[0]->note[0] ? ": " : "",
			plan->problem_list[0]->note);
	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if (has_class(d, "check failed") &&
		    !replicate_can_repair(s->r, d))
			return fail_finding(s, d, d->repair);
	}
	return lake_is_target(s->r) && !s->r->has_sync
		       ? lake_check_empty(s->r, plan)
		       : 0;
}

/* Leaves out the tables that the plan refuses, until it accepts the rest. */
static int request(struct setup *s, Synod__Admin__DefineRequest__Action action)
{
	struct replicate *r = s->r;

	do {
		replicate_show_progress(r,
					action == ACTION(APPLY)
						? "Creating the sync"
						: "Checking both databases",
					0);
		s->wanted.file.text = replicate_definition(r);
		const int rc = config_plan_ask(r->c, &s->wanted, action);

		replicate_end_progress(r);
		if (rc)
			return rc;
		synod__admin__response__free_unpacked(s->response, NULL);
		s->response = ctl_take_response(r->c);
		r->has_sync = s->response->define->index != 0;
	} while (replicate_leave_out_unfit(r, s->response->define) &&
		 needs_sync(r));
	if (lake_is_target(r) && r->unstreamed.n &&
	    (r->c->options.is_once || !needs_sync(r)))
		return ctl_error(
			r->c, ERR_REFUSED,
			"fix the table, or exclude it with --tables '!NAME'",
			"table %s cannot be copied to Iceberg: %s",
			r->unstreamed.names[0], r->unstreamed_reasons.names[0]);
	if (needs_sync(r))
		return check_plan(s);
	/* Without a sync, neither database needs any setup. */
	return r->c->options.is_once
		       ? 0
		       : ctl_error(r->c, ERR_REFUSED,
				   "to copy the tables once, add --once",
				   "no table can be streamed; %s: %s",
				   r->unstreamed.names[0],
				   r->unstreamed_reasons.names[0]);
}

/* Leaves out the tables that a node would accept, but could not keep equal. */
static void exclude_unconvertible(struct setup *s)
{
	struct replicate *r = s->r;

	for (size_t i = 0; i < r->tables.n; i++) {
		const char *why =
			name_list_has(r->proxy_tables, r->tables.names[i])
				? "it only shows the rows of other tables, so only its definition is copied"
			: name_list_has(s->null_keys, r->tables.names[i])
				? "some rows have NULL in the primary key"
				: translated_why_unstreamed(r,
							    r->tables.names[i]);

		if (why) {
			replicate_leave_out(r, r->tables.names[i], why);
			name_list_add(&r->excluded, r->tables.names[i],
				      &r->arena);
		}
	}
}

/* The foreign keys' phases depend on which tables are streamed, and the
 * reverse. */
static int plan_with_keys(struct setup *s)
{
	struct replicate *r = s->r;

	r->unstreamed = r->unstreamed_reasons = r->excluded =
		(struct name_list){0};
	exclude_unconvertible(s);
	const int rc = request(s, ACTION(PLAN));
	const size_t n = r->unstreamed.n;

	target_schema_place_keys(&s->schema);
	for (size_t i = n; i < r->unstreamed.n; i++)
		name_list_add(&r->excluded, r->unstreamed.names[i], &r->arena);
	return rc || n == r->unstreamed.n ? rc : request(s, ACTION(PLAN));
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
	if (statement.code && !is_required(s->r, d))
		replicate_say(s->r, "warning: %s: %s (not fixed: %s)",
			      side->name, d->text, statement.why);
	else if (statement.code && !s->error)
		s->error = REPLICATE_TEXT(s->r, "%s: %s", side->name,
					  statement.why);
}

/* The user has agreed to the tables that the command creates, and so to what
 * they need. */
static bool needs_confirmation(const struct setup *s,
			       const Synod__Admin__DefineResponse *steps)
{
	for (size_t i = 0; s->is_confirmed && i < steps->n_changes; i++) {
		const Synod__Admin__DefineChange *d = steps->changes[i];
		const char *table = replicate_find_table(s->r, d->table);

		if (side_of(s->r, d) != &s->r->sides[REPLICATE_TARGET] ||
		    !table || !target_schema_creates(s->r, table))
			return true;
	}
	return !s->is_confirmed;
}

static int run_steps(struct setup *s, const Synod__Admin__DefineResponse *steps)
{
	int rc = 0;

	if (needs_confirmation(s, steps)) {
		replicate_show_setup(s->r, steps);
		replicate_defer_signals(true);
		rc = ctl_confirm(s->r->c,
				 s->is_confirmed
					 ? "More setup SQL is needed."
					 : "Nothing has been changed yet.");
		if (rc)
			return rc;
		replicate_defer_signals(false);
	}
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

	for (size_t i = 0; needs_sync(s->r) && i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if (!is_required(s->r, d) || !replicate_can_repair(s->r, d))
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

/* The node is to treat these tables like those that it creates itself. */
static void list_created(struct setup *s)
{
	const struct replicate_side *target = &s->r->sides[REPLICATE_TARGET];
	const struct schema_translation *x = &s->schema.x;
	struct config_wanted *w = &s->wanted;

	w->created_on = target->name;
	w->created_tables =
		arena_zero(&s->r->arena, x->n_tables + 1, sizeof(void *));
	for (size_t i = 0; i < x->n_tables; i++)
		if (target_schema_creates(s->r, x->tables[i].source))
			w->created_tables[w->n_created_tables++] =
				ctl_text(writer_path(&target->writer,
						     x->tables[i].target));
}

/* The first plan has seen the tables as the node would create them. Now that
 * they exist, it may leave out fewer or more. */
static int create_tables(struct setup *s)
{
	struct replicate *r = s->r;
	const struct name_list announced = r->unstreamed;
	/* Again: the table may not have been readable before. */
	int rc = replicate_check_target_empty(r, r->tables);

	rc = rc ? rc : target_schema_install(&s->schema, PHASE_BEFORE_LOAD);
	rc = rc ? rc : plan_with_keys(s);
	s->has_tables = true;
	for (size_t i = 0; rc == 0 && i < r->unstreamed.n; i++)
		if (!name_list_has(announced, r->unstreamed.names[i]))
			replicate_say(
				r, "warning: table %s cannot be streamed%s: %s",
				r->unstreamed.names[i],
				r->c->options.is_two_way
					? ""
					: ", and is copied at the cutover",
				r->unstreamed_reasons.names[i]);
	return rc;
}

/* The plan has now seen the target's tables. MySQL cannot mark a foreign key as
 * not validated, so one that the source violates would block the cutover. */
static void choose_apply_mode(struct setup *s)
{
	struct replicate *r = s->r;
	const Synod__Admin__DefineChange *note =
		config_plan_find_mode_note(s->response->define, REPLICATE_SYNC);

	if (!note || r->is_replica_mode)
		return;
	if (!(note->marks & FINDING_REPLICA_IS_SAFE)) {
		replicate_say(r, "Using %s.", note->text);
		return;
	}
	r->is_replica_mode =
		r->sides[REPLICATE_TARGET].url.kind->kind == NATIVE_POSTGRES ||
		!target_schema_has_orphans(r);
	replicate_say(
		r, "Using %s.",
		r->is_replica_mode
			? "replica mode: the target does not repeat the source's foreign key checks and cascades"
			: "checked mode, because the source has rows that violate a foreign key");
}

/* Acts on the latest plan, and gets the next one. */
static int run_round(struct setup *s)
{
	const Synod__Admin__DefineResponse steps = take_steps(s);
	int rc = steps.n_changes || !s->is_confirmed ? run_steps(s, &steps) : 0;

	if (rc == 0 && steps.n_changes == 0)
		rc = check_repaired(s);
	if (rc)
		return rc;
	if (!s->has_tables && (!s->error || steps.n_changes == 0))
		return create_tables(s);
	if (steps.n_changes == 0 && !lake_is_target(s->r))
		choose_apply_mode(s);
	return request(s, steps.n_changes ? ACTION(PLAN) : ACTION(APPLY));
}

static bool is_set_up(const struct setup *s)
{
	return s->r->has_sync || (s->has_tables && !needs_sync(s->r));
}

static int confirm_and_apply(struct setup *s)
{
	struct replicate *r = s->r;
	const bool is_lake = lake_is_target(r);
	int rc = is_lake ? 0 : target_schema_check_tables(&s->schema, true);

	if (rc)
		return rc;
	replicate_show_plan(r, is_lake ? r->tables.n - r->unstreamed.n
				       : s->wanted.n_created_tables);
	rc = is_lake ? 0 : target_schema_show(&s->schema);
	replicate_show_unstreamed(r);
	if (needs_sync(r))
		replicate_show_findings(r, s->response->define);
	for (int i = 0; rc == 0 && !is_set_up(s) && i < ROUNDS_MAX; i++)
		rc = run_round(s);
	if (rc || is_set_up(s))
		return rc;
	rc = check_repaired(s);
	return rc ? rc
		  : ctl_error(r->c, ERR_CHANGED, "run the command again",
			      "the databases kept changing during the setup");
}

static int plan_database(struct setup *s)
{
	struct replicate *r = s->r;
	int rc = replicate_check_target_empty(r, r->tables);

	rc = rc ? rc : target_schema_plan(r, &s->schema);
	if (rc == 0 && !r->c->options.is_sql)
		rc = target_schema_rehearse(&s->schema);
	rc = rc ? rc : replicate_list_null_keys(r, &s->null_keys);
	if (rc)
		return rc;
	list_created(s);
	return plan_with_keys(s);
}

/* The connector creates the tables. The sync does not see virtual ones. */
static int plan_lake(struct setup *s)
{
	struct replicate *r = s->r;
	struct name_list virtual = {0};

	s->has_tables = true;
	for (size_t i = 0; i < r->special_tables.n; i++)
		if (replicate_is_selected(r, r->special_tables.names[i]))
			name_list_add(&virtual, r->special_tables.names[i],
				      &r->arena);
	if (r->tables.n == 0)
		return ctl_error(r->c, ERR_REFUSED, "check --tables",
				 "virtual tables cannot be copied to Iceberg");
	if (virtual.n)
		replicate_say(r, "warning: virtual tables are not copied: %s",
			      replicate_list(r, virtual));
	return request(s, ACTION(PLAN));
}

int replicate_set_up(struct replicate *r)
{
	struct setup s = {.r = r, .wanted.file.name = "the definition"};
	const bool is_sql = r->c->options.is_sql;
	int rc = replicate_select_tables(r);

	r->c->options.message = "synodctl replicate";
	if (rc == 0)
		rc = lake_is_target(r) ? plan_lake(&s) : plan_database(&s);
	if (rc == 0)
		rc = is_sql ? print_scripts(&s) : confirm_and_apply(&s);
	synod__admin__response__free_unpacked(s.response, NULL);
	return rc;
}
