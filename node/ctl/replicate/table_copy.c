#include "node/ctl/replicate/table_copy.h"

#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/choice.h"
#include "node/ctl/replicate/copy_job.h"
#include "node/ctl/replicate/large_objects.h"
#include "node/ctl/replicate/table_kinds.h"
#include "node/ctl/replicate/virtual_tables.h"

/* A table to copy, as the connectors describe it on each side. */
struct table_looks {
	const struct table_pair *pair;
	const struct connector_look *sides[REPLICATE_SIDES];
};

static int fail_catalog(struct replicate *r, size_t side, const struct err *e)
{
	return ctl_error(r->c, e->code, "run the command again",
			 "cannot read the schema of the %s: %s",
			 r->sides[side].name, e->text);
}

static int describe_tables(struct replicate *r, size_t side,
			   struct name_list tables, struct connector_look **out)
{
	const struct replicate_side *s = &r->sides[side];
	struct err e = {0};

	*out = arena_zero(&r->arena, tables.n, sizeof **out);
	for (size_t i = 0; i < tables.n; i++)
		(*out)[i].name = tables.names[i];
	if (tables.n && s->url.kind->describe_all(&s->target, *out, tables.n,
						  &r->arena, &e))
		return fail_catalog(r, side, &e);
	return 0;
}

/* A generated column is copied only to a column that is not generated. */
static int plan_columns(struct copier *c, const struct table_looks *t,
			struct copy_job *job, struct err *e)
{
	const struct connector_schema *source =
		&t->sides[REPLICATE_SOURCE]->schema;

	for (size_t i = 0; i < source->n; i++) {
		const struct connector_column *from = &source->columns[i];
		const struct connector_column *into = copy_column_find(
			&t->sides[REPLICATE_TARGET]->schema, from->name);

		if (!into && !from->is_generated)
			return err_set(e, ERR_SCHEMA,
				       "column %s does not exist in the target",
				       from->name);
		if (into && into->is_generated && !from->is_generated)
			return err_set(e, ERR_SCHEMA,
				       "column %s is generated in the target",
				       from->name);
		if (!into || into->is_generated)
			continue;
		struct copy_column *column = copy_job_add(c, job, from, into);
		const struct column_rule rule =
			choice_load(c->r, job->name, from->name);

		if (rule.read)
			column->source_sql = rule.read;
		if (rule.to && strcmp(rule.to, "v") == 0)
			copy_column_use_text(column);
	}
	return 0;
}

static int plan_table(struct copier *c, const struct table_looks *t,
		      struct copy_job **out, struct err *e)
{
	const char *quoted[REPLICATE_SIDES];

	for (size_t i = 0; i < REPLICATE_SIDES; i++) {
		const struct connector_look *look = t->sides[i];

		if (look->code)
			return err_set(e, look->code, "in the %s, %s",
				       c->r->sides[i].name, look->why);
		quoted[i] = writer_path(&c->r->sides[i].writer, look->name);
	}
	*out = copy_job_new(c, t->pair->source, quoted[REPLICATE_SOURCE],
			    quoted[REPLICATE_TARGET]);
	const int rc = plan_columns(c, t, *out, e);

	return rc ? rc : table_kinds_adapt(c, t->pair, *out, e);
}

/* Restricts the job of an extension's table to the rows that the extension's
 * script has not inserted. */
static void restrict_rows(struct copier *c, struct copy_job *job,
			  const char *condition)
{
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		job->rows[i] = REPLICATE_TEXT(c->r, "%s %s\n", job->rows[i],
					      condition);
	if (!copier_claim(c, job->name, job->rows[REPLICATE_TARGET]))
		job->read_only_reason = COPY_UNCLAIMED;
}

/* A table that is only compared may show the rows of others, so it is last. */
static int run_jobs(struct copier *c, struct copy_job **jobs, size_t n)
{
	size_t n_started = 0;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < 2 * n; i++) {
		struct copy_job *job = jobs[i % n];
		struct err e = {0};

		if ((job->read_only_reason != NULL) != (i >= n))
			continue;
		replicate_show_progress(
			c->r,
			REPLICATE_TEXT(c->r, "%s %s (table %zu of %zu)",
				       c->is_comparing ? "Comparing"
						       : "Copying",
				       job->name, ++n_started, n),
			COPY_PROGRESS_MS);
		(void)copy_job_run(c, job, &e);
		rc = copier_report(c, job->name, job->digest.n_rows, &e);
	}
	return rc;
}

/* `conditions` is empty, or has one for each pair. */
static int copy_tables(struct copier *c, const struct table_pair *pairs,
		       size_t n, struct name_list conditions)
{
	struct name_list names[REPLICATE_SIDES] = {0};
	struct connector_look *looks[REPLICATE_SIDES] = {0};
	struct copy_job **jobs = arena_zero(&c->r->arena, n, sizeof(void *));
	size_t n_jobs = 0;
	int rc = 0;

	for (size_t i = 0; i < n; i++) {
		name_list_add(&names[REPLICATE_SOURCE], pairs[i].source,
			      &c->r->arena);
		name_list_add(&names[REPLICATE_TARGET], pairs[i].target,
			      &c->r->arena);
	}
	for (size_t i = 0; rc == 0 && i < REPLICATE_SIDES; i++)
		rc = describe_tables(c->r, i, names[i], &looks[i]);
	for (size_t i = 0; rc == 0 && i < n; i++) {
		const struct table_looks t = {&pairs[i],
					      {&looks[REPLICATE_SOURCE][i],
					       &looks[REPLICATE_TARGET][i]}};
		struct err e = {0};

		if (plan_table(c, &t, &jobs[n_jobs], &e)) {
			rc = copier_report(c, pairs[i].source, 0, &e);
			continue;
		}
		if (conditions.n)
			restrict_rows(c, jobs[n_jobs], conditions.names[i]);
		n_jobs++;
	}
	return rc ? rc : run_jobs(c, jobs, n_jobs);
}

/* A virtual table may refer to rows by a rowid that is not a column, which a
 * sync does not preserve. So the streamed tables that have one are copied
 * again. They have been counted already, and get an entry only if that fails.
 */
static int restore_rowids(struct copier *c, const struct schema_translation *x,
			  struct name_list copied)
{
	struct table_pair *pairs =
		arena_zero(&c->r->arena, x->n_tables, sizeof *pairs);
	const size_t n_results = c->results.n;
	struct name_list virtual = {0};
	struct err e = {0};
	size_t n = 0;

	if (c->dialects[REPLICATE_TARGET] == NATIVE_SQLITE &&
	    virtual_tables_list(c, &virtual, &e))
		return fail_catalog(c->r, REPLICATE_SOURCE, &e);
	for (size_t i = 0; virtual.n && i < x->n_tables; i++) {
		const char *table = x->tables[i].source, *rowid = NULL;

		if (table_kinds_find_rowid(c, REPLICATE_SOURCE, table, &rowid,
					   &e))
			return fail_catalog(c->r, REPLICATE_SOURCE, &e);
		if (rowid && !name_list_has(copied, table))
			pairs[n++] = x->tables[i];
	}
	const int rc = copy_tables(c, pairs, n, (struct name_list){0});
	const size_t end = c->results.n;

	c->results.n = n_results;
	for (size_t i = n_results; i < end; i++)
		if (c->results.list[i].problem)
			c->results.list[c->results.n++] = c->results.list[i];
	return rc;
}

/* -- configuration tables of extensions ------------------------------------ */
struct config_tables {
	struct name_list names, conditions;
};

/* Lists the selected ones that have rows of the user. */
static int list_config_tables(struct copier *c, struct config_tables *out,
			      struct err *e)
{
	static const char sql[] =
		"SELECT t.oid::regclass, coalesce(x.condition, '') "
		"FROM pg_extension e, "
		"unnest(e.extconfig, e.extcondition) x (oid, condition), "
		"pg_class t WHERE t.oid = x.oid AND t.relkind IN ('r', 'p') "
		"AND has_schema_privilege(t.relnamespace, 'USAGE') "
		"AND has_table_privilege(t.oid, 'SELECT') ORDER BY t.oid";
	struct sql_result all = {0}, first;
	int rc = 0;

	*out = (struct config_tables){0};
	if (copier_is_within(c, NATIVE_POSTGRES))
		rc = copier_query(c, REPLICATE_SOURCE, sql, &all, e);
	for (size_t i = 0; rc == 0 && i < all.n; i++) {
		const char *name = all.rows[i][0], *condition = all.rows[i][1];

		if (!replicate_is_selected(c->r, name))
			continue;
		rc = copier_query(c, REPLICATE_SOURCE,
				  REPLICATE_TEXT(c->r,
						 "SELECT FROM %s %s\nLIMIT 1",
						 name, condition),
				  &first, e);
		if (rc || !first.n)
			continue;
		name_list_add(&out->names, name, &c->r->arena);
		name_list_add(&out->conditions, condition, &c->r->arena);
	}
	return rc;
}

/* The statements never move a sequence back, and skip one that is missing. */
static int advance_config_sequences(struct copier *c)
{
	static const char sql[] =
		"SELECT s.oid::regclass, format('SELECT setval(s, %s) "
		"FROM to_regclass(%L) s "
		"WHERE coalesce(pg_sequence_last_value(s) < %1$s, true)', "
		"pg_sequence_last_value(s.oid), s.oid::regclass) "
		"FROM pg_extension e JOIN pg_class s ON s.oid = ANY (extconfig) "
		"WHERE CASE WHEN s.relkind = 'S' "
		"AND has_table_privilege(s.oid, 'SELECT') "
		"THEN pg_sequence_last_value(s.oid) IS NOT NULL END";
	struct sql_result all;
	struct err failure = {0};
	int rc = 0;

	if (copier_query(c, REPLICATE_SOURCE, sql, &all, &failure))
		return fail_catalog(c->r, REPLICATE_SOURCE, &failure);
	for (size_t i = 0; rc == 0 && i < all.n; i++) {
		struct err e = {0};

		if (sql_client_run(&c->sessions[REPLICATE_TARGET],
				   all.rows[i][1], &e))
			rc = copier_report(c, all.rows[i][0], 0, &e);
	}
	return rc;
}

static int copy_config_tables(struct copier *c)
{
	struct config_tables all;
	struct err e = {0};

	if (list_config_tables(c, &all, &e))
		return fail_catalog(c->r, REPLICATE_SOURCE, &e);
	struct table_pair *pairs =
		arena_zero(&c->r->arena, all.names.n, sizeof *pairs);

	for (size_t i = 0; i < all.names.n; i++)
		pairs[i].source = pairs[i].target = all.names.names[i];
	const int rc = copy_tables(c, pairs, all.names.n, all.conditions);

	return rc || !all.names.n ? rc : advance_config_sequences(c);
}

/* -- the whole ------------------------------------------------------------- */
static int fail_recheck(struct replicate *r, const char *name,
			const struct err *e)
{
	if (e->code == ERR_CHANGED)
		return ctl_error(
			r->c, ERR_CHANGED,
			"stop the applications that write to the source, "
			"and run the command again",
			"the source's %s changed during the copy", name);
	return ctl_error(r->c, e->code, "run the command again",
			 "cannot read the source's %s: %s", name, e->text);
}

static int recheck_source(struct copier *c, const struct copy_digest *objects)
{
	struct err e = {0};

	for (const struct copy_job *job = c->verified; job; job = job->next)
		if (copy_job_recheck(c, job, &e))
			return fail_recheck(
				c->r,
				REPLICATE_TEXT(c->r, "table %s", job->name),
				&e);
	if (large_objects_recheck(c, objects, &e))
		return fail_recheck(c->r, "large objects", &e);
	return 0;
}

static int run_copier(struct copier c, const struct schema_translation *x,
		      struct name_list tables, struct copied_tables *out)
{
	struct table_pair *pairs =
		arena_zero(&c.r->arena, tables.n, sizeof *pairs);
	struct copy_digest objects = {0};

	for (size_t i = 0; i < tables.n; i++) {
		const struct table_pair *pair =
			translation_find(x, tables.names[i]);

		CHECK(pair);
		pairs[i] = *pair;
	}
	int rc = copier_open(&c);

	rc = rc ? rc : copy_tables(&c, pairs, tables.n, (struct name_list){0});
	rc = rc ? rc : copy_config_tables(&c);
	rc = rc || c.is_comparing ? rc : restore_rowids(&c, x, tables);
	rc = rc ? rc : virtual_tables_copy(&c);
	rc = rc ? rc : large_objects_copy(&c, &objects);
	rc = rc || c.is_comparing ? rc : recheck_source(&c, &objects);
	replicate_end_progress(c.r);
	copier_close(&c);
	if (rc == 0)
		*out = c.results;
	return rc;
}

int table_copy_run(struct replicate *r, const struct schema_translation *x,
		   struct name_list tables, struct copied_tables *out)
{
	return run_copier(copier_of(r), x, tables, out);
}

int table_copy_compare(struct replicate *r, const struct schema_translation *x,
		       struct name_list tables, struct copied_tables *out)
{
	struct copier c = copier_of(r);

	c.is_comparing = true;
	return run_copier(c, x, tables, out);
}

int table_copy_list_extras(struct replicate *r, struct name_list *out)
{
	struct copier c = copier_of(r);
	struct config_tables config = {0};
	struct name_list extras = {0};
	struct err e = {0};
	int rc = replicate_connect(r, &r->sides[REPLICATE_SOURCE],
				   &c.sessions[REPLICATE_SOURCE]);

	if (rc == 0 && (list_config_tables(&c, &config, &e) ||
			virtual_tables_list(&c, &extras, &e) ||
			large_objects_list(&c, &extras, &e)))
		rc = fail_catalog(r, REPLICATE_SOURCE, &e);
	for (size_t i = 0; i < config.names.n; i++)
		name_list_add(&extras,
			      REPLICATE_TEXT(r,
					     "your rows of extension table %s",
					     config.names.names[i]),
			      &r->arena);
	copier_close(&c);
	if (rc == 0)
		*out = extras;
	return rc;
}

int table_copy_list_special(struct replicate *r, struct name_list *out)
{
	static const char members_sql[] =
		"SELECT t.oid::regclass FROM pg_class t JOIN pg_depend d "
		"ON d.classid = t.tableoid AND d.objid = t.oid "
		"WHERE d.deptype = 'e' AND t.relkind IN ('r', 'p')";
	struct copier c = copier_of(r);
	const bool is_sqlite = c.dialects[REPLICATE_SOURCE] == NATIVE_SQLITE;
	struct sql_result names = {0};
	struct err e = {0};

	*out = (struct name_list){0};
	if (!is_sqlite && !copier_is_within(&c, NATIVE_POSTGRES))
		return 0;
	int rc = replicate_connect(r, &r->sides[REPLICATE_SOURCE],
				   &c.sessions[REPLICATE_SOURCE]);

	if (rc == 0 &&
	    copier_query(&c, REPLICATE_SOURCE,
			 is_sqlite ? "SELECT t.name " VIRTUAL_TABLES_FROM
				   : members_sql,
			 &names, &e))
		rc = fail_catalog(r, REPLICATE_SOURCE, &e);
	for (size_t i = 0; i < names.n; i++)
		name_list_add(out, names.rows[i][0], &r->arena);
	copier_close(&c);
	return rc;
}
