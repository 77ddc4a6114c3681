/* The command line of synodctl replicate, and the order of its steps. */
#include <string.h>
#include <unistd.h>

#include "base/shell.h"
#include "node/ctl/command.h"
#include "node/ctl/replicate/lake.h"

/* The last two are the limits of the definition. */
enum { ARENA_BYTES = 16384, WORKERS_MAX = 16, RATE_MAX = 1000000000 };

static int check_flags(struct ctl *c)
{
	const struct ctl_options *o = &c->options;

	/* The usual message would quote an argument, and so a password. */
	if (c->n_args != REPLICATE_SIDES)
		return ctl_usage(
			c, "expected SOURCE_URL and TARGET_URL; "
			   "quote each URL, and separate tables with commas");
	if (o->is_once && o->is_two_way)
		return ctl_usage(
			c, "--once cannot be combined with --bidirectional");
	if (o->own[REPLICATE_WORKERS].number > WORKERS_MAX ||
	    o->own[REPLICATE_RATE].number > RATE_MAX)
		return ctl_usage(
			c,
			"--workers must be at most %d, and --rate at most %d",
			WORKERS_MAX, RATE_MAX);
	if (o->is_sql && (o->is_remove || output_is_json(&c->output)))
		return ctl_usage(
			c,
			"--sql cannot be combined with --remove or JSON output");
	return 0;
}

static int remove_replica(struct replicate *r)
{
	if (r->phase == REPLICATE_PLANNING)
		return 0;
	int rc = ctl_confirm(
		r->c,
		"This ends the replication, and removes Synod's objects from both databases. "
		"Tables and rows stay.");

	if (rc == 0 && r->phase < REPLICATE_CLEANING)
		rc = replicate_start_node(r);
	return rc ? rc : replicate_remove(r);
}

static int resume_removal(struct replicate *r)
{
	if (!r->c->options.is_once || r->c->options.is_sql ||
	    !json_is_true(json_object_get(r->state, "is_cut_over")))
		return ctl_error(r->c, ERR_REFUSED,
				 "run the same command with --remove",
				 "the removal of this replica was interrupted");
	int rc = replicate_check_logins(r);

	r->is_interrupted = true;
	if (rc == 0 && r->phase < REPLICATE_CLEANING)
		rc = replicate_start_node(r);
	return rc ? rc : replicate_remove(r);
}

static int resume_replica(struct replicate *r)
{
	replicate_say(r, "Resuming from %s", r->dir);
	return replicate_update_limits(r);
}

static int run_replica(struct replicate *r)
{
	const struct ctl_options *o = &r->c->options;
	int rc = replicate_check_logins(r);

	rc = rc ? rc : replicate_start_node(r);
	rc = rc ? rc : replicate_check_flags(r);
	/* At each start, so that a changed password takes effect. */
	rc = rc ? rc : replicate_store_secrets(r);
	if (rc == 0 && !r->has_sync)
		rc = replicate_set_up(r);
	else if (rc == 0 && o->is_sql)
		replicate_say(r, "Both databases are already set up.");
	else if (rc == 0)
		rc = resume_replica(r);
	if (rc || o->is_sql)
		return rc;
	if (r->has_sync) {
		replicate_say(r,
			      "For other commands: export SYNODCTL_ENDPOINT=%s",
			      SHELL_Q(r->endpoint));
		rc = replicate_catch_up(r);
	}
	if (rc == 0 && !lake_is_target(r))
		replicate_analyze(r);
	rc = rc ? rc : replicate_prepare_cutover(r);
	if (o->is_once) {
		rc = rc ? rc : replicate_cut_over(r);
		return rc ? rc : replicate_remove(r);
	}
	rc = rc ? rc : replicate_complete_schema(r);
	rc = rc ? rc : replicate_verify(r);
	return rc ? rc : replicate_stream(r);
}

static int run_steps(struct replicate *r)
{
	int rc = check_flags(r->c);

	rc = rc ? rc : replicate_read_urls(r);
	rc = rc ? rc : replicate_open_state(r);
	if (rc)
		return rc;
	replicate_trap_signals();
	replicate_use_bundled_plugins(r);
	if (r->c->options.is_remove)
		rc = remove_replica(r);
	else if (r->phase >= REPLICATE_REMOVING)
		rc = resume_removal(r);
	else
		rc = run_replica(r);
	/* The death of the node explains a failed request best. */
	if (rc && replicate_check_node(r))
		rc = EXIT_ENVIRONMENT;
	replicate_end_progress(r);
	replicate_stop_node();
	if (r->phase == REPLICATE_PLANNING) {
		if (r->created_file)
			(void)unlink(r->created_file);
		(void)replicate_delete_state(r);
	} else if (r->phase == REPLICATE_STARTED && r->has_sync &&
		   !r->is_node_shared) {
		replicate_say(r, "%s", REPLICATE_STOPPED);
	}
	return rc;
}

static int run_replicate(struct ctl *c)
{
	struct replicate r = {.c = c, .dir_fd = -1};

	/* Hints repeat the command line. */
	(void)snprintf(c->line, sizeof c->line,
		       "replicate SOURCE_URL TARGET_URL ...");
	arena_init(&r.arena, ARENA_BYTES);
	const int rc = run_steps(&r);

	if (r.dir_fd >= 0)
		(void)close(r.dir_fd);
	json_decref(r.state);
	arena_free(&r.arena);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXTS("tables", 0, "LIST", tables,
		     "comma-separated tables or patterns; "
		     "!NAME excludes one (default: all)"),
	OPTION_SWITCH("bidirectional", 0, is_two_way,
		      "also replicate the target's changes to the source"),
	OPTION_TEXT(
		"data", 0, "DIR", data,
		"directory for the node (default: one for each pair of databases in ~/.local/state/synod)"),
	OPTION_SWITCH(
		"once", 0, is_once,
		"clean up and exit when the source is quiet and the target is equal and ready for applications"),
	OPTION_SWITCH(
		"full", 0, own[REPLICATE_FULL].is_on,
		"compare all rows again, and not only those that have changed since the last comparison"),
	OPTION_NUMBER(
		"workers", 0, "N", own[REPLICATE_WORKERS].number,
		"sessions that copy rows, build indexes or compare tables at the same time (default: 2 to 4)"),
	OPTION_NUMBER(
		"rate", 0, "N", own[REPLICATE_RATE].number,
		"load at most N rows a second; a resumed load keeps its limit (default: no limit)"),
	OPTION_TEXTS(
		"cast", 0, "RULE", own[REPLICATE_CAST].texts,
		"type of columns in the target, as TABLE.COLUMN=TYPE or SOURCE_TYPE=TYPE"),
	OPTION_SWITCH(
		"no-code", 0, own[REPLICATE_NO_CODE].is_on,
		"do not install the source's functions, triggers and policies in the target"),
	OPTION_SWITCH("sql", 0, is_sql,
		      "print the setup SQL for an administrator, and exit"),
	OPTION_SWITCH(
		"remove", 0, is_remove,
		"end the replication, and remove Synod's objects and the data directory"),
	{0},
};

const struct ctl_command command_replicate = {
	.noun = "replicate",
	.args = "SOURCE_URL TARGET_URL",
	.summary = "copy a database and keep the copy current",
	.detail =
		"Replicates between PostgreSQL, MySQL, MariaDB and SQLite, "
		"or from one of them to an Iceberg catalog, "
		"without a definition file or a running node. "
		"It checks both databases and shows a plan. "
		"After confirmation it runs the setup SQL, creates the tables, loads and verifies them, "
		"and streams changes until Ctrl-C. "
		"The same command resumes. "
		"The target's tables must be missing or empty. "
		"Within one product, the target gets the source's own DDL, with its functions and triggers. "
		"Passwords come from the URLs, PGPASSWORD, ~/.pgpass or MYSQL_PWD, "
		"and S3 keys from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. "
		"With --once, it exits with 6 if rows differ, "
		"and with 1 if the target lacks something essential.",
	.flags = flags,
	.examples =
		{"synodctl replicate postgres://app@db1/shop sqlite:shop.db",
		 "synodctl replicate mysql://app@db1/shop postgres://app@db2/shop --once",
		 "synodctl replicate postgres://app@db1/shop iceberg://lake.example.com",
		 "synodctl replicate postgres://app@db1/shop sqlite:shop.db --remove"},
	.risk = RISK_DISRUPTIVE,
	.args_max = -1,
	.is_offline = true,
	.without_route = "starts a node on the caller's machine",
	.group = GROUP_SETUP,
	.task = "Copy or move a database with one command",
	.order = 10,
	.api_order = 1001,
	.run = run_replicate,
};
