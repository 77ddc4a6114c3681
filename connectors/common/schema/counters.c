#include "connectors/common/schema/counters.h"

#include <string.h>

#include "base/map.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer.h"
#include "connectors/interface/connector.h"

enum { COUNTERS_ARENA_BYTES = 16384 };

struct counter_job {
	const struct schema_object *target;
	const char *next_value;
	size_t n_statements; /* of this and all earlier jobs */
	bool is_unreadable;  /* the source's value is; it has no statement */
};

struct advancing {
	const struct schema_translation *x;
	struct arena arena;
	/* The places of the two models' sequences, by name. Those of the target
	 * are removed when a job advances them to the source's value. */
	struct map *source_sequences, *target_sequences;
	struct counter_job *jobs;
	size_t n_jobs;
	struct connector_statement *statements;
	size_t n_statements;
};

/* Another product has other schemas. */
static struct bytes sequence_key(struct advancing *a,
				 const struct schema_model *of,
				 const char *name)
{
	return bytes_of_text(
		a->x->source->dialect == a->x->target->dialect
			? name
			: writer_split(of->dialect, name, &a->arena).name);
}

static struct map *index_sequences(struct advancing *a,
				   const struct schema_model *m)
{
	struct map *places = map_new();

	for (size_t i = 0; i < m->n; i++)
		if (m->objects[i].kind == OBJECT_SEQUENCE)
			map_put(places, sequence_key(a, m, m->objects[i].name),
				(struct bytes){(const uint8_t *)&i, sizeof i});
	return places;
}

static const struct schema_object *find_sequence(struct advancing *a,
						 const struct schema_model *m,
						 struct bytes key)
{
	struct bytes value;
	size_t place = 0;

	if (!map_get(m == a->x->source ? a->source_sequences
				       : a->target_sequences,
		     key, &value))
		return NULL;
	memcpy(&place, value.data, sizeof place);
	return &m->objects[place];
}

/* The identity of a column, or its default if that is a sequence; or NULL. */
static const struct schema_object *find_counter(struct object_span table,
						const char *column)
{
	const struct schema_object *o =
		schema_find(table, OBJECT_DEFAULT, column);

	return o && o->uses.n && syntax_skip(o->definition, "nextval")
		       ? o
		       : schema_find(table, OBJECT_IDENTITY, column);
}

/* A list doubles whenever its length is a power of two. */
static void *extend_list(struct advancing *a, void *list, size_t n,
			 size_t bytes)
{
	return n & (n - 1) ? list
			   : arena_widen(&a->arena, list, n, n ? n : 1, bytes);
}

static void plan_job(struct advancing *a, const struct schema_object *target,
		     const struct schema_object *source)
{
	const struct ddl_writer w = {
		.dialect = a->x->target->dialect,
		.arena = &a->arena,
		.table = schema_span(a->x->target, target->table)};
	const char *next = source ? source->next_value : "";
	const bool is_unreadable = !next[0] && target->kind == OBJECT_SEQUENCE;
	const struct ddl_change change =
		is_unreadable ? (struct ddl_change){0}
			      : writer_advance(&w, target, next);

	for (size_t i = 0; i < change.n; i++) {
		a->statements = extend_list(a, a->statements, a->n_statements,
					    sizeof *a->statements);
		a->statements[a->n_statements++] = change.statements[i];
	}
	a->jobs = extend_list(a, a->jobs, a->n_jobs, sizeof *a->jobs);
	a->jobs[a->n_jobs++] = (struct counter_job){
		target, next, a->n_statements, is_unreadable};
}

static void plan_column(struct advancing *a, const struct table_pair *t,
			const struct column_pair *c)
{
	const struct schema_model *source = a->x->source,
				  *target = a->x->target;
	const struct object_span table = schema_span(target, t->target);
	const struct schema_object *to = find_counter(table, c->target);
	const struct schema_object *from =
		to ? find_counter(schema_span(source, t->source), c->source)
		   : NULL;

	if (from && from->kind == OBJECT_DEFAULT)
		from = find_sequence(
			a, source,
			sequence_key(a, source, from->uses.names[0]));
	if (to && to->kind == OBJECT_DEFAULT) {
		const struct bytes key =
			sequence_key(a, target, to->uses.names[0]);

		/* Only PostgreSQL's statement looks at the column, and only if
		 * that has numbers. */
		if (target->dialect != NATIVE_POSTGRES ||
		    syntax_class_of(schema_find_column(table, c->target)) ==
			    CLASS_TEXT)
			to = from ? find_sequence(a, target, key) : NULL;
		if (from && from == find_sequence(a, source, key))
			map_delete(a->target_sequences, key);
	}
	if (to)
		plan_job(a, to, from);
}

static void plan_jobs(struct advancing *a)
{
	const struct schema_translation *x = a->x;

	for (size_t i = 0; i < x->n_tables; i++)
		for (size_t j = 0; j < x->tables[i].n_columns; j++)
			plan_column(a, &x->tables[i], &x->tables[i].columns[j]);
	for (size_t i = 0; i < x->source->n; i++) {
		const struct schema_object *o = &x->source->objects[i];
		const struct schema_object *found =
			o->kind == OBJECT_SEQUENCE
				? find_sequence(
					  a, x->target,
					  sequence_key(a, x->source, o->name))
				: NULL;

		if (found)
			plan_job(a, found, o);
	}
}

static void report_jobs(struct advancing *a, struct counters_reporter to)
{
	size_t n_earlier = 0;

	for (size_t i = 0; i < a->n_jobs; i++) {
		const struct counter_job *job = &a->jobs[i];
		const char *label = schema_label(job->target, &a->arena);
		const char *failure =
			job->n_statements > n_earlier
				? a->statements[job->n_statements - 1].why
				: NULL;

		n_earlier = job->n_statements;
		if (job->is_unreadable)
			failure = "the source's value cannot be read; "
				  "grant SELECT on the sequence";
		if (failure)
			to.report(to.ctx, "failed", label, failure);
		else if (job->next_value[0])
			to.report(to.ctx, "advanced", label,
				  schema_text(&a->arena,
					      "it continues at %s or later",
					      job->next_value));
		else
			to.report(to.ctx, "advanced", label,
				  "it continues after the existing rows");
	}
}

int counters_advance(const struct schema_translation *x,
		     const struct connector *k,
		     const struct connector_target *t,
		     struct counters_reporter reporter, struct err *e)
{
	struct advancing a = {.x = x};
	int rc = 0;

	arena_init(&a.arena, COUNTERS_ARENA_BYTES);
	a.source_sequences = index_sequences(&a, x->source);
	a.target_sequences = index_sequences(&a, x->target);
	plan_jobs(&a);
	if (a.n_statements)
		rc = k->alter.run(t, a.statements, a.n_statements, &a.arena, e);
	if (rc == 0)
		report_jobs(&a, reporter);
	map_free(a.source_sequences);
	map_free(a.target_sequences);
	arena_free(&a.arena);
	return rc;
}
