#include "node/ctl/replicate/target_schema.h"

#include <string.h>

#include "connectors/interface/connector.h"
#include "node/ctl/replicate/dump.h"
#include "node/ctl/replicate/translated.h"

/* Keys of the state. A replica that an earlier release began has none. */
#define HAS_CODE "has_code"
#define CREATED "created_tables"
#define OWN "own_tables"

bool target_schema_has_code(const struct replicate *r)
{
	return json_is_true(json_object_get(r->state, HAS_CODE));
}

/* With --once, the cutover copies the code. The mirror would never give an
 * object another definer, as this command does if the target lacks one. */
bool target_schema_mirrors_code(const struct replicate *r)
{
	return target_schema_has_code(r) && !r->c->options.is_once &&
	       !r->redefined.n &&
	       r->sides[REPLICATE_TARGET].url.kind->kind != NATIVE_SQLITE;
}

bool target_schema_creates(const struct replicate *r, const char *table)
{
	return json_object_get(json_object_get(r->state, CREATED), table);
}

bool target_schema_is_own(const struct replicate *r, const char *table)
{
	return json_object_get(json_object_get(r->state, OWN), table);
}

bool target_schema_has_added(const struct target_schema *s,
			     const struct ddl_step *step)
{
	const struct table_pair *t =
		step->added && step->added[0]
			? translation_find(&s->x, step->table)
			: NULL;
	const enum object_kind kind = step->kind == OBJECT_FOREIGN_KEY
					      ? OBJECT_FOREIGN_KEY
					      : OBJECT_INDEX;

	return t && schema_find(schema_span(s->x.target, t->target), kind,
				step->added);
}

static void record_created(const struct target_schema *s)
{
	json_t *created = replicate_state_object(s->r, CREATED);

	for (size_t i = 0; i < s->x.n_tables; i++)
		if (!name_list_has(s->x.target->tables, s->x.tables[i].target))
			json_object_set_new(created, s->x.tables[i].source,
					    json_true());
}

/* Returns 0, or the code of e. */
static int read_dump(struct target_schema *s, struct err *e)
{
	const struct replicate_side *sides = s->r->sides;
	const enum native_kind dialect = s->x.source->dialect;
	struct dump d = {.r = s->r, .x = &s->x};
	int rc = sql_client_open(&d.source, sides[REPLICATE_SOURCE].url.kind,
				 &sides[REPLICATE_SOURCE].target, &d.e);

	rc = rc ? rc
		: sql_client_open(&d.target, sides[REPLICATE_TARGET].url.kind,
				  &sides[REPLICATE_TARGET].target, &d.e);
	if (rc == 0)
		rc = dialect == NATIVE_POSTGRES  ? dump_postgres(&d)
		     : dialect == NATIVE_MARIADB ? dump_mysql(&d)
						 : dump_sqlite(&d);
	sql_client_close(&d.source);
	sql_client_close(&d.target);
	if (rc)
		return err_copy(e, &d.e);
	s->steps = d.steps;
	s->method = d.method;
	return 0;
}

/* The target's own tables stay as their owner has made them. */
static void remove_foreign_steps(struct target_schema *s)
{
	size_t n = 0;

	for (size_t i = 0; i < s->steps.n; i++)
		if (!target_schema_is_own(s->r, s->steps.list[i].table))
			s->steps.list[n++] = s->steps.list[i];
	s->steps.n = n;
}

static void record_own(const struct target_schema *s)
{
	json_t *own = replicate_state_object(s->r, OWN);

	json_object_clear(own);
	for (size_t i = 0; i < s->x.n_tables; i++)
		if (!target_schema_creates(s->r, s->x.tables[i].source))
			json_object_set_new(own, s->x.tables[i].source,
					    json_true());
}

int target_schema_plan(struct replicate *r, struct target_schema *out)
{
	struct err e = {0};

	*out = (struct target_schema){.r = r};
	replicate_show_progress(r, "Reading the schema", 0);
	int rc = replicate_read_schemas(r, (struct schema_query){0}, &out->x);

	rc = rc ? rc : target_schema_find_large_tables(r);
	if (rc)
		return rc;
	record_created(out);
	record_own(out);
	if (schema_is_same_product(out->x.source, out->x.target) &&
	    !r->c->options.own[REPLICATE_NO_CODE].is_on &&
	    !r->c->options.own[REPLICATE_CAST].texts.n && read_dump(out, &e))
		out->why_translated = arena_strdup(&r->arena, e.text);
	json_object_set_new(r->state, HAS_CODE, json_boolean(out->method));
	if (!out->method)
		rc = translated_steps(r, &out->x, &out->steps);
	remove_foreign_steps(out);
	return rc ? rc : target_schema_find_orphans(out);
}

int target_schema_refresh(struct replicate *r, struct target_schema *out)
{
	struct err e = {0};

	*out = (struct target_schema){.r = r};
	int rc = replicate_read_schemas(r, (struct schema_query){0}, &out->x);

	if (rc)
		return rc;
	record_created(out);
	if (!target_schema_has_code(r)) {
		rc = translated_steps(r, &out->x, &out->steps);
		rc = rc ? rc
			: translated_cutover_steps(r, &out->x, &out->steps);
	} else if (read_dump(out, &e)) {
		rc = ctl_error(
			r->c, e.code, "fix that, and run the command again",
			"cannot read the schema of the source: %s", e.text);
	}
	remove_foreign_steps(out);
	target_schema_place_keys(out);
	return rc;
}
