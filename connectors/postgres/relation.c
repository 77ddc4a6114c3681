#include "connectors/postgres/relation.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/generated.h"
#include "connectors/postgres/types.h"
#include "proto/rebuilt.h"

static void clear_relation(struct relation *r)
{
	for (size_t i = 0; i < r->n_uses; i++) {
		free(r->uses[i].match.places);
		pg_generated_close(r->uses[i].generated);
	}
	free(r->columns);
	free(r->message);
	free(r->uses);
	free(r->why);
	*r = (struct relation){0};
}

void pg_relation_free_all(struct relation_set *set)
{
	for (size_t i = 0; i < set->n; i++)
		clear_relation(&set->list[i]);
	free(set->list);
	*set = (struct relation_set){0};
}

static bool find_told_column(const struct pgoutput_message *m, const char *name,
			     uint16_t *place, struct pgoutput_column *out)
{
	struct bytes at = m->columns;

	for (uint16_t i = 0; pgoutput_next_column(&at, out); i++) {
		if (strcmp(out->name, name) == 0) {
			*place = i;
			return true;
		}
	}
	return false;
}

/* Of a type that the layout does not have, only built-in ones are known. */
static bool is_type(const struct layout *l, size_t field, uint32_t oid)
{
	const Synod__Definition__Field *f = l->table->table->fields[field];
	const struct layout_column *c = layout_find_field(l, field);

	if (c && c->type_oid == oid)
		return l->dialect->carries(&c->column, f);
	return f->type != VALUE_NATIVE &&
	       (uint32_t)pg_types_of(oid, 'b') == f->type;
}

/* Rows of before an ALTER that the definition has followed are read as a cast
 * by way of text would have them. */
static bool was_type(const Synod__Definition__Table *t, size_t i, uint32_t oid)
{
	const size_t j = connector_forerunner(t, i, i);

	return j < i && (t->fields[j]->type == VALUE_NATIVE ||
			 (uint32_t)pg_types_of(oid, 'b') == t->fields[j]->type);
}

/* A table has none between DROP CONSTRAINT and ADD PRIMARY KEY, and then its
 * only changes are inserts. */
static bool has_identity(const struct relation *r)
{
	for (size_t i = 0; i < r->n_columns; i++)
		if (r->columns[i].is_key)
			return true;
	return false;
}

static bool has_dropped_key(const struct relation *r, const struct layout *l)
{
	const struct layout_column *first = layout_find_field(l, 0);

	return !has_identity(r) && l->table->table->fields[0]->is_key &&
	       first && (first->column.key_place || !first->column.is_key);
}

static int check_field(const struct relation *r, const struct layout *l,
		       size_t field, uint16_t place, struct err *e)
{
	const struct connector_table *t = l->table;
	const char *path = t->side->table, *name = t->side->columns[field];
	const bool is_key = t->table->fields[field]->is_key;

	if (place >= TRACKER_NULL)
		return is_key ? connector_column_gone(path, name, e) : 0;
	const struct pgoutput_column *c = &r->columns[place];

	if (!is_type(l, field, c->type_oid) &&
	    !was_type(t->table, field, c->type_oid))
		return err_set_about(e, ERR_SCHEMA, path, name,
				     "table %s: the type of column %s has "
				     "changed since the definition was applied",
				     path, name);
	if (is_key && !c->is_key && !r->is_full && has_identity(r) &&
	    !t->side->has_old_key)
		return err_set_about(
			e, ERR_SCHEMA, path, name,
			"table %s: its replica identity no longer includes key "
			"column %s; restore it, or set REPLICA IDENTITY FULL",
			path, name);
	return 0;
}

static void refuse_relation(struct relation *r, const struct err *why)
{
	if (r->why)
		return;
	r->why = mem_alloc(sizeof *r->why);
	*r->why = *why;
}

static void renew_generated(struct relation_use *use,
			    const struct tracker *tracker)
{
	pg_generated_close(use->generated);
	use->generated =
		pg_generated_open(use, &tracker->tables[use->table].layout);
}

void pg_relation_follow_layout(struct relation_set *set,
			       const struct tracker *tracker, size_t table)
{
	for (size_t i = 0; i < set->n; i++) {
		const struct relation *r = &set->list[i];

		for (size_t j = 0; r->is_matched && j < r->n_uses; j++)
			if (r->uses[j].table == table)
				renew_generated(&r->uses[j], tracker);
	}
}

void pg_relation_match(struct relation *r, const struct tracker *tracker)
{
	const char **names = mem_zero(r->n_columns + 1U, sizeof *names);

	for (size_t i = 0; i < r->n_columns; i++)
		names[i] = r->columns[i].name;
	for (size_t i = 0; i < r->n_uses; i++) {
		struct relation_use *use = &r->uses[i];
		const struct tracked_table *t = &tracker->tables[use->table];
		struct err why = {0};
		int error = 0;

		tracker_match(tracker, use->table, names, r->n_columns,
			      &use->match);
		renew_generated(use, tracker);
		use->match.has_lost |= layout_is_reported(tracker->setup) &&
				       has_dropped_key(r, &t->layout);
		for (size_t j = 0;
		     j < t->layout.table->table->n_fields && !error; j++)
			error = check_field(r, &t->layout, j,
					    use->match.places[j], &why);
		use->is_unfit =
			t->is_pending && (error || use->match.has_added);
		if (error)
			refuse_relation(r, &why);
	}
	free(names);
	r->is_matched = true;
}

static struct relation *slot_of(struct relation_set *set, uint32_t oid)
{
	for (size_t i = 0; i < set->n; i++)
		if (set->list[i].oid == oid) {
			clear_relation(&set->list[i]);
			set->list[i].is_repeated = true;
			return &set->list[i];
		}
	set->list = mem_grow(set->list, (set->n + 1) * sizeof *set->list);
	struct relation *r = &set->list[set->n++];
	*r = (struct relation){0};
	return r;
}

static int match_checkpoint(const struct pgoutput_message *m,
			    struct relation *r, struct err *e)
{
	struct pgoutput_column c;

	if (!find_told_column(m, "mark", &r->mark_at, &c))
		r->mark_at = RELATION_NONE;
	r->is_checkpoint =
		find_told_column(m, "cluster", &r->cluster_at, &c) &&
		find_told_column(m, "task", &r->task_at, &c) &&
		find_told_column(m, "applied_index", &r->applied_at, &c);
	return r->is_checkpoint
		       ? 0
		       : err_set(e, ERR_SCHEMA,
				 "checkpoint table %s.%s does not have the "
				 "columns that Synod created; undo the change "
				 "to that table",
				 m->schema, m->name);
}

static void add_use(struct relation *r, const struct relation_spec *spec,
		    size_t table)
{
	const size_t n = spec->tables[table].table->n_fields;

	r->uses = mem_grow(r->uses, (r->n_uses + 1) * sizeof *r->uses);
	r->uses[r->n_uses++] = (struct relation_use){
		.table = table,
		.match.places = mem_zero(n + 1, sizeof(uint16_t))};
}

static void copy_columns(struct relation *r, const struct pgoutput_message *m)
{
	r->n_columns = m->n_columns;
	r->columns = mem_zero(r->n_columns + 1U, sizeof *r->columns);
	r->message = mem_alloc(m->columns.len + 1);
	if (m->columns.len)
		memcpy(r->message, m->columns.data, m->columns.len);
	struct bytes at = {r->message, m->columns.len};

	for (size_t i = 0; i < r->n_columns; i++)
		pgoutput_next_column(&at, &r->columns[i]);
	r->has_primary_key = m->identity == 'd' && has_identity(r);
}

static bool has_name(const struct schema_table *now,
		     const struct pgoutput_message *m)
{
	return strcmp(now->schema, m->schema) == 0 &&
	       strcmp(now->name, m->name) == 0;
}

/* By what it is, whatever it was called then; or by its name, for another one
 * may have had it before. */
static bool is_table(const struct schema_table *now,
		     const struct pgoutput_message *m)
{
	return now->oid == m->relation || has_name(now, m);
}

static bool is_replaced(const struct connector_table *t,
			const struct schema_table *now,
			const struct pgoutput_message *m)
{
	return m->relation != now->oid &&
	       rebuilt_is_own_copy(t->table, t->side) && !now->is_dropped;
}

void pg_relation_take(struct relation_set *set,
		      const struct relation_spec *spec,
		      const struct pgoutput_message *m)
{
	struct relation *r = slot_of(set, m->relation);
	struct err why = {0};
	int error = 0;

	r->oid = m->relation;
	r->is_full = m->identity == 'f';
	copy_columns(r, m);
	if (strcmp(m->schema, spec->own_schema) == 0 &&
	    strcmp(m->name, CHECKPOINT_TABLE) == 0)
		error = match_checkpoint(m, r, &why);
	for (size_t i = 0; i < spec->n && !error && !r->is_checkpoint; i++) {
		if (!is_table(&spec->schemas[i], m) ||
		    is_replaced(&spec->tables[i], &spec->schemas[i], m))
			continue;
		add_use(r, spec, i);
		r->has_other_name |= !has_name(&spec->schemas[i], m);
	}
	if (error)
		refuse_relation(r, &why);
}

struct relation *pg_relation_find(struct relation_set *set, uint32_t oid)
{
	if (set->last < set->n && set->list[set->last].oid == oid)
		return &set->list[set->last];
	for (size_t i = 0; i < set->n; i++)
		if (set->list[i].oid == oid) {
			set->last = i;
			return &set->list[i];
		}
	return NULL;
}
