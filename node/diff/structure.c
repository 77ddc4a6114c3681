#include "node/diff/structure.h"

#include "connectors/common/schema/lacking.h"
#include "connectors/interface/connector.h"
#include "node/define/common/table_pair.h"
#include "node/task/reconcile/compare/compare.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

struct mirror_comparison {
	const Synod__Definition__Connection *connection;
	struct schema_translation x;
	struct schema_model found, wanted;
};

struct structure {
	const Synod__Definition__Sync *sync;
	struct arena *arena;
	struct schema_model source;
	struct mirror_comparison *mirrors;
	size_t n;
	const char *failure; /* or NULL */
};

static bool read_model(struct structure *s, const struct compare_side *side,
		       struct schema_model *out)
{
	const Synod__Definition__Connection *k = side->target.connection;
	struct schema_query query = {.wants_others = true};
	struct err e = {0};

	for (size_t i = 0; i < s->sync->n_tables; i++) {
		const Synod__Definition__Side *of =
			lookup_side(s->sync->tables[i], k->id);

		if (of)
			name_list_add(&query.tables, of->table, s->arena);
	}
	out->arena = s->arena;
	if (side->connector->alter.read(&side->target, &query, out, &e) == 0)
		return true;
	s->failure =
		schema_text(s->arena, "the schema of %s could not be read: %s",
			    k->name, e.text);
	return false;
}

static void add_mirror(struct structure *s, const struct compare_side *side)
{
	struct mirror_comparison *m = &s->mirrors[s->n];
	struct table_pair *pairs =
		arena_zero(s->arena, s->sync->n_tables, sizeof *pairs);

	if (!read_model(s, side, &m->found))
		return;
	m->connection = side->target.connection;
	m->x = (struct schema_translation){
		.source = &s->source, .target = &m->found, .tables = pairs};
	for (size_t i = 0; i < s->sync->n_tables; i++) {
		const Synod__Definition__Table *t = s->sync->tables[i];
		const Synod__Definition__Side *source =
			lookup_side(t, s->sync->mirrored_id);
		const Synod__Definition__Side *target =
			lookup_side(t, m->connection->id);

		if (source && target)
			pairs[m->x.n_tables++] = table_pair_of(
				t, source, target, m->connection, s->arena);
	}
	m->wanted.arena = s->arena;
	translation_run(&m->x, &m->wanted);
	s->n++;
}

struct structure *structure_read(const Synod__Definition__Sync *sync,
				 const struct compare_sides *sides,
				 struct arena *arena)
{
	struct structure *s = arena_zero(arena, 1, sizeof *s);
	const struct compare_side *source = NULL;

	*s = (struct structure){
		.sync = sync,
		.arena = arena,
		.mirrors = arena_zero(arena, sides->n, sizeof *s->mirrors)};
	for (size_t i = 0; i < sides->n; i++)
		if (sides->list[i].target.connection->id == sync->mirrored_id)
			source = &sides->list[i];
	if (!source || !source->connector->alter.read ||
	    !read_model(s, source, &s->source))
		return s;
	for (size_t i = 0; i < sides->n; i++)
		if (&sides->list[i] != source &&
		    sides->list[i].connector->alter.read)
			add_mirror(s, &sides->list[i]);
	return s;
}

const char *structure_find_lacking(const struct structure *s,
				   const Synod__Definition__Table *table)
{
	const Synod__Definition__Side *source =
		lookup_side(table, s->sync->mirrored_id);

	for (const struct mirror_comparison *m = s->mirrors;
	     source && m < s->mirrors + s->n; m++) {
		const struct table_pair *pair =
			translation_find(&m->x, source->table);
		const char *lacking = pair ? lacking_find(&m->found, &m->wanted,
							  pair, s->arena)
					   : NULL;

		if (lacking)
			return schema_text(s->arena, "%s lacks %s",
					   m->connection->name, lacking);
	}
	return s->failure ? s->failure : "";
}
