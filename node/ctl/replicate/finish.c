/* synodctl replicate: completes the target's schema, and reports what it lacks
 * in the end. */
#include <string.h>

#include "connectors/common/schema/counters.h"
#include "connectors/common/schema/missing.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/interface/connector.h"
#include "node/ctl/finish_file.h"
#include "node/ctl/replicate/target_schema.h"

/* In the state: the objects that will lengthen the downtime, as text. */
#define SLOW_STEPS "slow_steps"

int replicate_complete_schema(struct replicate *r)
{
	struct target_schema s;

	/* The mirror adds all that a translation has. */
	if (!target_schema_has_code(r) ||
	    json_object_get(r->state, "is_complete"))
		return 0;
	int rc = replicate_select_tables(r);

	rc = rc ? rc : target_schema_refresh(r, &s);
	/* Foreign keys are left to the mirror, which knows the streamed tables.
	 */
	for (size_t i = 0; rc == 0 && i < s.steps.n; i++)
		if (s.steps.list[i].kind == OBJECT_FOREIGN_KEY)
			s.steps.list[i].phase = PHASE_AT_CUTOVER;
	rc = rc ? rc : target_schema_install(&s, PHASE_AFTER_LOAD);
	json_object_set_new(r->state, "is_complete", json_true());
	return rc ? rc : replicate_save_state(r, r->phase);
}

/* -- before the cutover ---------------------------------------------------- */
/* The mirror leaves out an index that calls a function. Everything else of this
 * phase may need the tables that are copied at the cutover. */
static int build_other_indexes(struct target_schema *s)
{
	if (!target_schema_has_code(s->r))
		return 0;
	for (size_t i = 0; i < s->steps.n; i++)
		if (s->steps.list[i].kind != OBJECT_INDEX)
			s->steps.list[i].phase = PHASE_AT_CUTOVER;
	return target_schema_install(s, PHASE_AFTER_LOAD);
}

/* Only PostgreSQL reads a whole table for the steps that remain. */
static bool reads_large_table(const struct target_schema *s,
			      const struct ddl_step *step)
{
	if (!step->sql || s->x.target->dialect != NATIVE_POSTGRES ||
	    target_schema_has_added(s, step))
		return false;
	if (syntax_skip(step->sql, "refresh"))
		return true;
	if (!target_schema_is_large(s->r, step->table) ||
	    syntax_find(step->sql, "not valid"))
		return false;
	return step->kind == OBJECT_FOREIGN_KEY ||
	       (step->phase == PHASE_AT_CUTOVER &&
		!target_schema_has_code(s->r) &&
		(step->kind == OBJECT_COLUMN || step->kind == OBJECT_CHECK));
}

static int prepare_target(struct replicate *r)
{
	struct name_list slow = {0};
	struct target_schema s;
	int rc = replicate_select_tables(r);

	rc = rc ? rc : target_schema_refresh(r, &s);
	rc = rc ? rc : build_other_indexes(&s);
	if (rc)
		return rc;
	for (size_t i = 0; i < s.steps.n; i++)
		if (reads_large_table(&s, &s.steps.list[i]))
			name_list_add(&slow, s.steps.list[i].object, &r->arena);
	json_object_set_new(
		r->state, SLOW_STEPS,
		output_string(slow.n ? replicate_list(r, slow) : ""));
	return replicate_save_state(r, r->phase);
}

int replicate_prepare_cutover(struct replicate *r)
{
	if (!target_schema_has_large(r) || r->c->options.is_two_way)
		return 0;
	const int rc =
		json_object_get(r->state, SLOW_STEPS) ? 0 : prepare_target(r);
	const char *slow =
		json_string_value(json_object_get(r->state, SLOW_STEPS));

	if (slow && slow[0] && r->c->options.is_once)
		replicate_say(
			r,
			"warning: these objects are completed after the applications have stopped, "
			"and the time for that grows with their tables: %s",
			slow);
	return rc;
}

/* -- counters and statistics ----------------------------------------------- */
static void note_counter(void *ctx, const char *status, const char *object,
			 const char *text)
{
	struct err *failure = ctx;

	if (strcmp(status, "failed") == 0 && !failure->code)
		(void)err_set(failure, ERR_REFUSED, "%s: %s", object, text);
}

/* Only once, because forced row-level security will hide the rows. */
static int advance_counters(struct replicate *r)
{
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	struct schema_translation x;
	struct err e = {0};

	if (json_object_get(r->state, "has_counters"))
		return 0;
	const int rc = replicate_read_schemas(
		r, (struct schema_query){.wants_counters = true}, &x);

	if (rc)
		return rc;
	(void)counters_advance(&x, side->url.kind, &side->target,
			       (struct counters_reporter){note_counter, &e},
			       &e);
	if (e.code)
		return ctl_error(
			r->c, e.code, "fix that, and run the command again",
			"cannot advance the target's counters: %s", e.text);
	json_object_set_new(r->state, "has_counters", json_true());
	return 0;
}

/* Returns NULL if no table needs statistics. InnoDB gathers its own as rows
 * arrive. SQLite never does, and reads only a sample here. */
static const char *plan_statistics(struct replicate *r,
				   struct sql_client *client, struct err *e)
{
	static const char find_tables[] =
		"SELECT 'ANALYZE (SKIP_LOCKED) ' || string_agg(relid::regclass::text, ', ') "
		"FROM pg_stat_user_tables WHERE coalesce(last_analyze, last_autoanalyze) IS NULL "
		"OR (SELECT reltuples <= 0 FROM pg_class WHERE oid = relid) AND pg_relation_size(relid) > 0";
	static const char find_file[] =
		"SELECT CASE WHEN count(*) = 0 THEN 'PRAGMA analysis_limit = 1000; ANALYZE' END "
		"FROM sqlite_schema WHERE name = 'sqlite_stat1'";
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	const enum native_kind kind = side->url.kind->kind;
	struct sql_result found = {0};

	if (kind == NATIVE_MARIADB ||
	    (kind == NATIVE_SQLITE && !target_schema_has_large(r)) ||
	    sql_client_open(client, side->url.kind, &side->target, e) ||
	    sql_client_query(client,
			     kind == NATIVE_SQLITE ? find_file : find_tables,
			     &r->arena, &found, e))
		return NULL;
	return found.rows[0][0];
}

/* Otherwise the application's first queries are planned without statistics. */
void replicate_analyze(struct replicate *r)
{
	struct sql_client client = {0};
	struct err e = {0};
	const char *sql = plan_statistics(r, &client, &e);

	if (sql) {
		replicate_show_progress(r, "Gathering statistics",
					REPLICATE_LINE_MS);
		(void)sql_client_run(&client, sql, &e);
		replicate_end_progress(r);
	}
	sql_client_close(&client);
	if (e.code)
		replicate_say(r, "warning: ANALYZE failed in the target: %s",
			      e.text);
}

/* -- what is missing ------------------------------------------------------- */
/* Does the label have this name, up to its arguments, as a word? */
static bool mentions(const char *label, const char *name)
{
	const size_t len = strcspn(name, "(");

	for (const char *at = label; len && *at; at++)
		if (strncmp(at, name, len) == 0 &&
		    (at == label || strchr(" .\"", at[-1])) &&
		    strchr(" (\"", at[len]))
			return true;
	return false;
}

/* The server's error is a better reason than the comparison can give. */
static void explain(const struct target_schema *s, struct missing_object *o)
{
	for (size_t i = 0; i < s->steps.n; i++) {
		const struct ddl_step *step = &s->steps.list[i];

		if (step->error && step->sql &&
		    (strcmp(step->object, o->object) == 0 ||
		     (step->name && strcmp(step->table, o->table) == 0 &&
		      mentions(o->object, step->name)))) {
			o->why = step->error;
			return;
		}
	}
}

static void write_sql(struct replicate *r, struct missing_list missing)
{
	const struct db_url *url = &r->sides[REPLICATE_TARGET].url;
	const char *path = db_url_get(url, "path");
	const char *name =
		path ? strrchr(path, '/') + 1 : db_url_get(url, "database");
	const char *parent = REPLICATE_TEXT(
		r, "%.*s", (int)(strrchr(r->dir, '/') - r->dir), r->dir);
	struct err e = {0};
	const char *file =
		finish_file_write(name, missing, parent, &r->arena, &e);

	if (!file) {
		replicate_say(r, "warning: %s", e.text);
		return;
	}
	replicate_say(r, "The SQL to finish by hand is in %s", file);
	output_summary(&r->c->output, "sql_file", output_string(file));
}

static void show_missing(const struct target_schema *s,
			 struct missing_list missing)
{
	struct replicate *r = s->r;
	json_t *names = json_array();

	if (missing.n)
		replicate_say(r,
			      "Not copied; create what the application needs:");
	for (size_t i = 0; i < missing.n; i++) {
		struct missing_object *o = &missing.list[i];

		explain(s, o);
		replicate_say(r, "%s%s: %s",
			      o->is_essential ? "warning: essential: " : "  ",
			      o->object, o->why);
		json_array_append_new(names, output_string(o->object));
	}
	output_summary(&r->c->output, "missing", names);
	if (missing.n)
		write_sql(r, missing);
	target_schema_show_orphans(r, "warning: ");
}

/* The rows of a virtual table that --tables excludes are not missed. */
static void ignore_excluded_rows(struct replicate *r,
				 const struct schema_model *source)
{
	for (size_t i = 0; i < source->n; i++) {
		struct schema_object *o = &source->objects[i];

		if (o->other_class == OTHER_ROWS && o->name[0] &&
		    !replicate_is_selected(r, o->name))
			o->options = "0";
	}
}

int replicate_finish(struct replicate *r, size_t *unready)
{
	const struct schema_query everything = {.wants_everything = true};
	struct target_schema s;
	struct schema_translation x;
	int rc = replicate_select_tables(r);

	rc = rc ? rc : target_schema_refresh(r, &s);
	rc = rc ? rc : target_schema_install(&s, PHASE_AFTER_LOAD);
	rc = rc ? rc : advance_counters(r);
	rc = rc ? rc : target_schema_install(&s, PHASE_AT_CUTOVER);
	rc = rc ? rc : surplus_revoke_grants(r, &s.x);
	rc = rc ? rc : replicate_read_schemas(r, everything, &x);
	if (rc)
		return rc;
	ignore_excluded_rows(r, x.source);
	const struct missing_list missing = missing_find(&x, &r->arena);

	replicate_analyze(r);
	target_schema_count_late_orphans(&s, x.target);
	surplus_show_columns(r, &x);
	show_missing(&s, missing);
	*unready = missing_count_essential(missing);
	return 0;
}
