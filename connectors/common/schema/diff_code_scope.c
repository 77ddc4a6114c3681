/* Pairs the objects of code.h, and decides which of them belong to the sync and
 * may be copied. */
#include <string.h>

#include "connectors/common/schema/diff_code_inner.h"

/* -- keys ------------------------------------------------------------------ */
bool code_look_up(const struct map *keys, const char *key,
		  const struct schema_object **out)
{
	struct bytes value;

	if (!map_get(keys, bytes_of_text(key), &value))
		return false;
	if (out)
		memcpy((void *)out, value.data, value.len);
	return true;
}

/* The first object counts, so a column goes before an index of its name. */
static void put_key(struct map *keys, const char *key,
		    const struct schema_object *o)
{
	if (key[0] && !code_look_up(keys, key, NULL))
		map_put(keys, bytes_of_text(key),
			(struct bytes){(const uint8_t *)&o, sizeof(void *)});
}

static struct map *list_keys(const struct schema_model *m, struct arena *arena)
{
	struct map *keys = map_new();

	for (size_t i = 0; i < m->n; i++) {
		const struct schema_object *o = &m->objects[i];

		/* Only a translation has no list of code. */
		if (o->obstacle && !m->code)
			continue;
		if (o->kind == OBJECT_TABLE)
			put_key(keys, o->table, o);
		else if (o->kind <= OBJECT_PARTITION || !o->table[0])
			put_key(keys, o->name, o);
		else
			put_key(keys, code_member_key(o->table, o->name, arena),
				o);
	}
	for (size_t i = 0; m->code && i < m->code->n; i++)
		put_key(keys, m->code->objects[i].key,
			&m->code->objects[i].base);
	for (size_t i = 0; i < m->tables.n; i++)
		put_key(keys, m->tables.names[i], NULL);
	return keys;
}

/* -- pairs ----------------------------------------------------------------- */
static const struct table_pair *find_target_table(const struct schema_differ *d,
						  const char *table)
{
	const size_t i = table[0] ? diff_find_table(d, table) : SIZE_MAX;

	return i == SIZE_MAX ? NULL : &d->q->x.tables[i];
}

static struct bytes name_pair(const struct schema_differ *d,
			      const struct table_pair *t,
			      const struct schema_object *o)
{
	return bytes_of_text(schema_text(d->arena, "%s\n%s\n%s", o->definition,
					 t ? t->source : o->table, o->name));
}

static void pair_objects(struct schema_differ *d)
{
	const struct code_list *source = d->q->x.source->code;
	const struct code_list *target = d->q->x.target->code;
	struct code_plan *plan = d->code;
	struct map *places = map_new();

	plan->pairs = arena_zero(d->arena, source->n + target->n + 1,
				 sizeof *plan->pairs);
	for (; plan->n < source->n; plan->n++) {
		const struct code_object *c = &source->objects[plan->n];

		plan->pairs[plan->n] = (struct code_pair){
			.source = c,
			.table = c->base.table[0]
					 ? translation_find(&d->q->x,
							    c->base.table)
					 : NULL};
		map_put(places, name_pair(d, NULL, &c->base),
			(struct bytes){(const uint8_t *)&plan->n,
				       sizeof plan->n});
	}
	for (size_t i = 0; i < target->n; i++) {
		const struct code_object *c = &target->objects[i];
		const struct table_pair *t =
			find_target_table(d, c->base.table);
		size_t place = plan->n;
		struct bytes value;

		if (map_get(places, name_pair(d, t, &c->base), &value))
			memcpy(&place, value.data, sizeof place);
		if (place == plan->n || plan->pairs[place].table != t) {
			place = plan->n++;
			plan->pairs[place].table = t;
		}
		plan->pairs[place].target = c;
	}
	map_free(places);
}

/* -- obstacles ------------------------------------------------------------- */
static bool is_run_by_synod(const struct code_list *target,
			    const struct code_pair *p)
{
	for (size_t i = 0; i < target->n; i++)
		if (target->objects[i].is_unguarded &&
		    name_list_has(target->objects[i].base.calls,
				  p->source->key))
			return true;
	return p->source->is_evaluated ||
	       (p->target && p->target->is_evaluated);
}

static const char *find_code_obstacle(const struct schema_differ *d,
				      const struct code_pair *p)
{
	const struct code_list *target = d->q->x.target->code;
	const struct code_object *c = p->source;

	if (!schema_is_same_product(d->q->x.source, d->q->x.target))
		return "it cannot be translated to the target's dialect";
	if (c->base.obstacle || !d->code->is_allowed)
		return c->base.obstacle;
	if (p->table && !translation_keeps_name(p->table))
		return "its table has another name on the target";
	if (p->table && p->table->is_shared)
		return "the table also has the rows of other sources";
	/* Both sides' triggers would act on a row that the target writes. */
	if (c->is_unguarded && d->q->first_key)
		return "the source's trigger does not skip replicated rows; "
		       "`synodctl config plan` shows the condition to add";
	if (c->kind == CODE_FORCED_SECURITY && !target->bypasses_row_security)
		return "it would apply to Synod's role, which lacks BYPASSRLS";
	if (c->kind == CODE_ROUTINE && target->is_superuser &&
	    !c->has_superuser_owner && is_run_by_synod(target, p))
		return "Synod would run it as a superuser, which its owner is not";
	return NULL;
}

static const struct code_pair *find_routine(const struct code_plan *plan,
					    const char *key)
{
	for (size_t i = 0; i < plan->n && plan->pairs[i].source; i++)
		if (strcmp(plan->pairs[i].source->key, key) == 0)
			return &plan->pairs[i];
	return NULL;
}

/* Why the target may not evaluate the object; or NULL. */
static const char *find_call_obstacle(const struct schema_differ *d,
				      const struct schema_object *o)
{
	if (o->is_materialized && !d->code->is_allowed)
		return "the sync lacks " DIFF_CODE_SETTING;
	for (size_t i = 0; i < o->calls.n; i++) {
		const char *key = o->calls.names[i];
		const struct code_pair *p = find_routine(d->code, key);

		if (!d->code->is_allowed)
			return schema_text(
				d->arena,
				"it calls %s, and the sync lacks " DIFF_CODE_SETTING,
				key);
		if (!p || p->obstacle)
			return schema_text(
				d->arena,
				"it calls %s, which Synod does not run on a target",
				key);
	}
	return NULL;
}

/* Returns a copy of the model. */
static struct schema_model *obstruct_calls(const struct schema_differ *d,
					   const struct schema_model *m)
{
	struct schema_model *copy = arena_copy(d->arena, m, sizeof *m);

	copy->objects =
		arena_widen(d->arena, m->objects, m->n, 1, sizeof *m->objects);
	for (size_t i = 0; i < m->n; i++)
		if (!m->objects[i].obstacle)
			copy->objects[i].obstacle =
				find_call_obstacle(d, &m->objects[i]);
	if (m->partitions)
		copy->partitions = obstruct_calls(d, m->partitions);
	return copy;
}

const struct schema_model *diff_code_begin(struct schema_differ *d)
{
	const struct schema_translation *x = &d->q->x;

	if (!x->source->code || !x->target->code)
		return x->source;
	d->code = arena_zero(d->arena, 1, sizeof *d->code);
	d->code->is_allowed = d->q->allows_code &&
			      schema_is_same_product(x->source, x->target);
	pair_objects(d);
	for (size_t i = 0; i < x->source->code->n; i++)
		d->code->pairs[i].obstacle =
			find_code_obstacle(d, &d->code->pairs[i]);
	for (size_t i = 0; d->code->is_allowed && i < x->source->code->n; i++) {
		struct code_pair *p = &d->code->pairs[i];

		if (!p->obstacle && p->source->kind != CODE_COMMENT &&
		    p->source->kind != CODE_POLICY)
			p->obstacle = find_call_obstacle(d, &p->source->base);
	}
	return obstruct_calls(d, x->source);
}

/* -- the scope ------------------------------------------------------------- */
static const char *find_schema(const struct schema_differ *d, const char *path)
{
	const char *schema =
		writer_split(d->wanted.dialect, path, d->arena).schema;

	return schema ? schema : "";
}

/* Includes the routines that the object calls. A catalog does not know which
 * ones a body calls, so each name in it counts. The recursion is as deep as the
 * calls are. */
static void include_called(const struct schema_differ *d,
			   const struct schema_object *o)
{
	const char *body = o->kind == OBJECT_OTHER ? o->options : "";

	for (size_t i = 0; (o->calls.n || body[0]) && i < d->code->n; i++) {
		struct code_pair *p = &d->code->pairs[i];

		if (p->is_in_scope || !p->source ||
		    p->source->kind != CODE_ROUTINE)
			continue;
		const char *dot = strrchr(p->source->path, '.');

		p->is_in_scope =
			name_list_has(o->calls, p->source->key) ||
			strcasestr(body, dot ? dot + 1 : p->source->path);
		if (p->is_in_scope)
			include_called(d, &p->source->base);
	}
}

static void include_routines(const struct schema_differ *d)
{
	const struct schema_translation *x = &d->q->x;
	const struct code_plan *plan = d->code;
	struct name_list schemas = {0};

	for (size_t i = 0; x->takes_schemas && i < x->n_tables; i++) {
		const char *schema = find_schema(d, x->tables[i].source);

		if (!name_list_has(schemas, schema))
			name_list_add(&schemas, schema, d->arena);
	}
	for (size_t i = 0; i < x->source->code->n; i++)
		if (plan->pairs[i].source->kind == CODE_ROUTINE)
			plan->pairs[i].is_in_scope = name_list_has(
				schemas,
				find_schema(d, plan->pairs[i].source->path));
	for (const struct schema_model *m = &d->wanted; m; m = m->partitions)
		for (size_t i = 0; i < m->n; i++)
			include_called(d, &m->objects[i]);
	for (size_t i = 0; i < x->source->code->n; i++)
		if (plan->pairs[i].is_in_scope &&
		    plan->pairs[i].source->kind != CODE_COMMENT)
			include_called(d, &plan->pairs[i].source->base);
}

/* For an object that is no routine. */
static bool belongs_to_sync(const struct schema_differ *d,
			    const struct code_pair *p)
{
	const struct schema_object *o = &p->source->base;

	if (o->table[0])
		return p->table;
	if (p->source->kind == CODE_COMMENT && o->calls.n)
		return code_look_up(d->code->wanted, o->calls.names[0], NULL);
	for (size_t i = 0; i < o->uses.n; i++)
		if (code_look_up(d->code->wanted, o->uses.names[i], NULL))
			return true;
	return p->source->kind == CODE_OTHER && !o->uses.n &&
	       d->q->x.takes_schemas;
}

/* A catalog does not know which tables a body writes, so each name in a trigger
 * or a routine counts. */
static bool is_triggered(const struct schema_differ *d,
			 const struct table_pair *t)
{
	const struct code_list *code = d->q->x.source->code;
	const char *name =
		writer_split(d->q->x.source->dialect, t->source, d->arena).name;

	for (const struct code_object *c = code->objects;
	     c != code->objects + code->n; c++)
		if ((c->is_unguarded &&
		     strcmp(c->base.table, t->source) == 0) ||
		    ((c->is_unguarded || c->kind == CODE_ROUTINE) &&
		     strcasestr(c->base.options, name)))
			return true;
	return false;
}

static void list_triggered(struct schema_differ *d)
{
	const struct schema_translation *x = &d->q->x;
	bool has_unguarded = false;

	for (size_t i = 0; d->q->first_key && i < x->source->code->n; i++)
		has_unguarded |= d->code->pairs[i].is_in_scope &&
				 d->code->pairs[i].source->is_unguarded;
	for (size_t i = 0; has_unguarded && i < x->n_tables; i++)
		if (is_triggered(d, &x->tables[i]))
			diff_add_id(d, &d->out->triggered, x->tables[i].id);
}

void diff_code_choose(struct schema_differ *d)
{
	struct code_plan *plan = d->code;

	if (!plan)
		return;
	const size_t n = d->q->x.source->code->n;

	plan->source = list_keys(d->q->x.source, d->arena);
	plan->target = list_keys(d->q->x.target, d->arena);
	plan->wanted = list_keys(&d->wanted, d->arena);
	for (size_t i = 0; i < n; i++)
		plan->pairs[i].is_in_scope =
			plan->pairs[i].source->kind != CODE_ROUTINE &&
			belongs_to_sync(d, &plan->pairs[i]);
	include_routines(d);
	list_triggered(d);
	/* A comment comes after the object that it describes. */
	for (size_t i = 0; i < n; i++) {
		struct code_pair *p = &plan->pairs[i];

		if (p->source->kind == CODE_COMMENT)
			p->is_in_scope = belongs_to_sync(d, p);
		if (p->is_in_scope && !p->obstacle)
			put_key(plan->wanted, p->source->key, &p->source->base);
	}
}

void diff_code_end(struct schema_differ *d)
{
	if (!d->code)
		return;
	map_free(d->code->source);
	map_free(d->code->target);
	map_free(d->code->wanted);
}
