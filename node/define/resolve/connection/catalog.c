/* Caches table names and descriptions. Each connection is asked for all its
 * tables at once, because a login for each table would dominate the planning
 * time. */
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/common/remote_check.h"
#include "node/define/resolve/internal.h"

bool compile_fetch_names(struct compile *c, struct compile_connection *k)
{
	struct err e = {0};

	if (k->names)
		return true;
	if (k->is_down)
		return false;
	const char **names = arena_alloc(c->arena, REMOTE_CHECK_NAMES_MAX *
							   sizeof(names[0]));
	int n = compile_list_tables(c, k, names, &e);
	if (n < 0) {
		compile_mark_down(c, k, &e);
		return false;
	}
	k->names = names;
	k->n_names = (size_t)n;
	return true;
}

const struct connector_look *
compile_cached_table(const struct compile_connection *k, const char *name)
{
	const struct connector_look *look = NULL;
	struct bytes found;

	if (k->looks && map_get(k->looks, bytes_of_text(name), &found))
		memcpy(&look, found.data, sizeof look);
	return look;
}

void compile_queue_table(struct compile *c, const struct define_sync *s,
			 const struct define_table *t)
{
	for (size_t i = 0; i < s->n_members; i++) {
		const char *member = s->members[i].text;
		const char *name = define_table_name(t, member, NULL);
		struct compile_connection *k = compile_connection(c, member);
		if (!k || k->is_down || !name || compile_cached_table(k, name))
			continue;
		if (i == 0 && k->connector->traits.gives_what_fits)
			continue;
		k->wanted = mem_room(k->wanted, k->n_wanted, &k->cap_wanted,
				     sizeof k->wanted[0]);
		k->wanted[k->n_wanted++] = name;
	}
}

static void remember_look(struct compile_connection *k,
			  const struct connector_look *l)
{
	if (!k->looks)
		k->looks = map_new();
	map_put(k->looks, bytes_of_text(l->name),
		(struct bytes){(const uint8_t *)&l, sizeof l});
	if (l->code || !l->schema.table)
		return;
	const struct connector_schema *schema = &l->schema;

	if (!k->described)
		k->described = map_new();
	map_put(k->described, bytes_of_text(schema->table),
		(struct bytes){(const uint8_t *)&schema, sizeof schema});
}

const struct connector_look *compile_fetch_keys(struct compile *c,
						struct compile_connection *k,
						const char *name)
{
	const struct connector_look *known = compile_cached_table(k, name);
	struct err e = {0};

	if (known && known->wants_keys)
		return known;
	struct connector_look *l = arena_alloc(c->arena, sizeof *l);
	*l = (struct connector_look){.name = name, .wants_keys = true};
	int rc = compile_describe_all(c, k, l, 1, &e);
	if (rc == 0 && l->code)
		rc = err_set(&e, l->code, "%s", l->why);
	if (rc) {
		compile_mark_down(c, k, &e);
		return NULL;
	}
	remember_look(k, l);
	return l;
}

const struct connector_schema *
compile_cached_schema(const struct compile_connection *k, const char *table)
{
	const struct connector_schema *schema = NULL;
	struct bytes found;

	if (k->described && map_get(k->described, bytes_of_text(table), &found))
		memcpy(&schema, found.data, sizeof schema);
	return schema;
}

void compile_fetch_violations(struct compile *c,
			      const struct compile_connection *k,
			      struct connector_schema *table)
{
	struct connector_look l = {.name = table->table,
				   .wants_keys = true,
				   .wants_orphans = true};
	struct err e = {0};
	bool has_any = false;

	for (size_t i = 0; i < table->n_keys; i++)
		has_any |= table->keys[i].parent_name != NULL;
	/* PostgreSQL's catalog has already said which keys are not validated.
	 */
	if (!has_any || k->connector->kind == NATIVE_POSTGRES ||
	    compile_describe_all(c, k, &l, 1, &e) || l.code)
		return;
	table->keys = l.schema.keys;
	table->n_keys = l.schema.n_keys;
}

struct look_answer {
	struct connector_look *looks; /* NULL: nothing was asked */
	int code;
	struct err e;
};

static int look_at_wanted(struct compile *c, size_t place, void *ctx)
{
	const struct compile_connection *k = &c->connections[place];
	struct look_answer *a = (struct look_answer *)ctx + place;

	if (k->n_wanted == 0 || k->is_down)
		return 0;
	*a = (struct look_answer){
		.looks = arena_alloc(c->arena, k->n_wanted * sizeof *a->looks)};
	for (size_t i = 0; i < k->n_wanted; i++)
		a->looks[i] = (struct connector_look){.name = k->wanted[i],
						      .wants_keys = true};
	a->code = compile_describe_all(c, k, a->looks, k->n_wanted, &a->e);
	return a->code;
}

void compile_fetch_queued(struct compile *c)
{
	struct look_answer *answers =
		mem_zero(c->out->n_connections + 1, sizeof *answers);

	fanout_run(c, look_at_wanted, answers);
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *k = &c->connections[i];
		const struct look_answer *a = &answers[i];

		if (a->code)
			compile_mark_down(c, k, &a->e);
		for (size_t j = 0; a->looks && !a->code && j < k->n_wanted; j++)
			remember_look(k, &a->looks[j]);
		k->n_wanted = 0;
	}
	free(answers);
}
