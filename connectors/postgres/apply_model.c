/* Reads the constraints of an apply task's tables into the planner's model. */
#include <stdlib.h>

#include "connectors/common/planner/model.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/binary.h"
#include "connectors/postgres/foreign.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* The unique indexes and exclusion constraints of the tables $1 and of their
 * partitions. Column 0 is the table's place from 1, column 1 says whether only
 * equal values without a NULL collide, and column 2 has the numbers of the
 * table's columns that the index depends on. */
/* clang-format off */
static const char indexes_sql[] =
	"select distinct t.place, i.indexprs is null and i.indpred is null and "
		"not i.indisexclusion and not coalesce("
		"(to_jsonb(i) ->> 'indnullsnotdistinct')::bool, false), "
	"array(select (select attnum from pg_attribute "
			"where attrelid = t.id and attname = a.attname) "
		"from pg_attribute a "
		"where attrelid = i.indrelid and attnum > 0 and "
		"(attnum = any((i.indkey::int2[])[0:i.indnkeyatts - 1]) or "
			"(i.indexprs is not null or i.indpred is not null) and "
			"attnum = any(array(select refobjsubid from pg_depend "
				"where classid = 'pg_class'::regclass and "
				"objid = i.indexrelid))) order by 1) "
	"from unnest($1::oid[]) with ordinality t (id, place), "
	"lateral (select t.id union all select relid::oid from "
		"pg_partition_tree(t.id) where isleaf) p (id), "
	"lateral (select * from pg_index where indrelid = p.id offset 0) i "
	"where i.indisunique or i.indisexclusion";
/* clang-format on */

/* -- one table ------------------------------------------------------------- */
static bool is_field_exact(const struct apply_target *t, size_t i)
{
	const Synod__Definition__Field *f = t->table->table->fields[i];
	const struct schema_column *c = t->columns[i];

	return c && c->is_exact && c->type == (enum value_type)f->type &&
	       !f->is_lossy && model_type_is_exact(c->type);
}

static bool has_exact_key(const struct apply_target *t)
{
	const Synod__Definition__Table *table = t->table->table;

	for (size_t i = 0; i < table->n_fields; i++)
		if (table->fields[i]->is_key &&
		    (!is_field_exact(t, i) || pg_apply_spells(t->table, i)))
			return false;
	return !keyless_is(table);
}

void pg_apply_choose_forms(struct apply_target *t)
{
	const Synod__Definition__Table *table = t->table->table;

	/* No index would find one key twice in the arrays. */
	t->has_array_sql =
		!t->schema.has_rules &&
		(has_exact_key(t) || t->schema.key != SCHEMA_KEY_WIDER);
	t->has_binary = true;
	for (size_t i = 0; i < table->n_fields; i++) {
		const struct schema_column *c = t->columns[i];
		const enum value_type type = table->fields[i]->type;

		if (!c)
			continue;
		t->has_binary &= pg_binary_has(c, type);
		/* A key is either written or looked up there, and bytes are
		 * sent as bytes, whatever the column is. */
		t->has_array_sql &= !pg_apply_spells(t->table, i) &&
				    (c->type == type || type != VALUE_BYTES);
	}
	t->has_sets = t->has_array_sql && !t->schema.is_watched &&
		      !t->schema.has_update_action;
}

static struct model_facts state_facts(const struct apply_target *t,
				      struct arena *arena)
{
	const Synod__Definition__Table *table = t->table->table;
	bool *is_exact = arena_zero(arena, table->n_fields, sizeof *is_exact);
	struct model_facts facts = {.table = t->table,
				    .is_exact = is_exact,
				    .has_exact_key = has_exact_key(t),
				    .has_triggers =
					    t->schema.is_watched ||
					    t->schema.has_update_action};
	size_t n_writable = 0, n_replicated = 0;

	for (size_t i = 0; i < table->n_fields; i++) {
		is_exact[i] = is_field_exact(t, i);
		n_replicated += t->columns[i] != NULL;
		/* An insert can set such an identity, but an update cannot. */
		facts.forbids_merging |= t->columns[i] &&
					 t->columns[i]->is_always &&
					 !table->fields[i]->is_key;
	}
	for (size_t i = 0; i < t->schema.n; i++)
		n_writable += !t->schema.columns[i].is_generated;
	facts.has_only_fields = n_writable == n_replicated;
	/* Elsewhere our short lock timeout protects an application. */
	facts.needs_lock_order =
		t->table->side->is_source || !facts.has_only_fields;
	return facts;
}

/* -- keys ------------------------------------------------------------------ */
static const struct schema_column *find_column(const struct schema_table *t,
					       unsigned long number)
{
	for (size_t i = 0; i < t->n; i++)
		if (t->columns[i].number == number)
			return &t->columns[i];
	return NULL;
}

/* `numbers` is the text of an array. A generated column, or one that is newer
 * than the handle, may depend on any other. */
static void take_columns(const struct schema_table *t, const char *numbers,
			 struct foreign_key *index)
{
	char *at = NULL;

	for (const char *next = numbers + 1; *next && *next != '}';
	     next = at + 1) {
		const struct schema_column *c =
			find_column(t, strtoul(next, &at, 10));

		if (!c || c->is_generated || index->n == ROW_DEPS_COLUMNS) {
			index->n = 0;
			return;
		}
		index->columns[index->n++] = c->name;
	}
}

static int read_indexes(struct apply_handle *h, struct foreign_keys *keys,
			struct err *e)
{
	PGresult *r = NULL;
	const int error =
		pg_session_query_with(&h->session, indexes_sql,
				      pg_guard_list_all(h, keys->arena), &r, e);

	for (int i = 0; !error && i < PQntuples(r); i++) {
		const size_t place = strtoul(PQgetvalue(r, i, 0), NULL, 10) - 1;
		const struct apply_target *t =
			&h->targets[place % h->setup.n_tables];
		struct foreign_key *index = foreign_keys_add(keys);

		index->child = t->table;
		index->is_collated = PQgetvalue(r, i, 1)[0] != 't';
		take_columns(&t->schema, PQgetvalue(r, i, 2), index);
	}
	PQclear(r);
	return error;
}

static int read_foreign_keys(struct apply_handle *h, struct foreign_keys *keys,
			     struct err *e)
{
	int error = 0;

	for (size_t i = 0; i < h->setup.n_tables && !error; i++) {
		const struct apply_target *t = &h->targets[i];
		const struct foreign_spec spec = {.session = &h->session,
						  .tables = h->setup.tables,
						  .n = h->setup.n_tables,
						  .name = t->table->side->table,
						  .wants_strangers = true,
						  .wants_hidden = true};

		if (t->schema.refers || t->schema.is_referenced)
			error = pg_foreign_read(&spec, t->schema.oid, keys, e);
	}
	return error;
}

/* The reader leaves out the foreign keys that a partition inherits. If a table
 * has only such keys, the model cannot order its rows. */
static void distrust_partitions(const struct apply_handle *h,
				const struct foreign_keys *keys,
				struct model_facts *facts)
{
	const size_t n = h->setup.n_tables;
	bool *is_child = arena_zero(keys->arena, 2 * n, sizeof *is_child);
	bool *is_parent = is_child + n;

	for (size_t i = 0; i < keys->n; i++) {
		const struct foreign_key *k = &keys->list[i];

		if (k->parent_name && k->child)
			is_child[k->child - h->setup.tables] = true;
		if (k->parent)
			is_parent[k->parent - h->setup.tables] = true;
	}
	for (size_t i = 0; i < n; i++) {
		const struct schema_table *t = &h->targets[i].schema;

		if (!(t->refers && !is_child[i]) &&
		    !(t->is_referenced && !is_parent[i]))
			continue;
		const size_t first =
			(size_t)(foreign_keys_table(
					 h->setup.tables, n,
					 facts[i].table->side->table) -
				 h->setup.tables);

		facts[i].has_triggers |=
			(t->refers && !is_child[first]) ||
			(t->is_referenced && !is_parent[first]);
	}
}

int pg_apply_read_model(struct apply_handle *h, struct err *e)
{
	const size_t n = h->setup.n_tables;
	struct arena scratch;
	struct foreign_keys keys = {.arena = &scratch};

	arena_init(&scratch, (size_t)16 << 10);
	int error = read_foreign_keys(h, &keys, e);

	if (!error)
		error = read_indexes(h, &keys, e);
	if (!error) {
		struct model_facts *facts =
			arena_zero(&scratch, n, sizeof *facts);

		arena_clear(&h->model_arena);
		for (size_t i = 0; i < n; i++)
			facts[i] = state_facts(&h->targets[i], &h->model_arena);
		distrust_partitions(h, &keys, facts);
		h->model = model_build(facts, n, &keys, &h->model_arena);
	}
	arena_free(&scratch);
	return error;
}

enum apply_side_effects pg_apply_side_effects(const struct apply_handle *h,
					      uint32_t table_id)
{
	return model_side_effects(h->model, table_id);
}

bool pg_apply_is_independent(const struct apply_handle *h, uint32_t table_id)
{
	return model_is_independent(h->model, table_id);
}
