#include "connectors/postgres/rows.h"

#include "base/advice.h"
#include "base/arena.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/postgres/generated.h"
#include "connectors/postgres/types.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static struct pgoutput_value *split_tuple(const struct rows_source *s,
					  const struct pgoutput_tuple *tuple)
{
	struct pgoutput_value *list =
		arena_alloc(s->of.arena, (tuple->n + 1u) * sizeof *list);
	struct bytes at = tuple->data;

	for (uint16_t i = 0; i < tuple->n; i++)
		if (!pgoutput_next_value(&at, &list[i]))
			return NULL;
	return list;
}

static void value_of_field(const struct rows_source *s, size_t field,
			   const struct pgoutput_value *from, struct value *out)
{
	const struct types_from as = {s->of.table, field, s->of.arena};

	*out = (struct value){.state = from->kind == PGOUTPUT_NULL
					       ? VALUE_NULL
					       : VALUE_UNCHANGED};
	if (from->kind == PGOUTPUT_TEXT)
		pg_types_take(&as, from->text, out);
}

static bool is_in_identity(const struct rows_source *s, size_t field)
{
	const uint16_t place = s->use->match.places[field];

	return place < TRACKER_NULL && s->relation->columns[place].is_key;
}

#define KEY_IS_MISSING "is missing from the change; set REPLICA IDENTITY FULL"

/* An old key tells only the columns of the identity: the rest comes as NULL
 * and is none. */
static int old_image(const struct rows_source *s,
		     const struct pgoutput_message *m, struct rows_image *out,
		     struct err *e)
{
	size_t n = s->of.table->table->n_fields;

	*out = (struct rows_image){.where = WHERE_UNKNOWN};
	if (m->old_row.n == 0)
		return 0;
	if (m->old_row.n != s->relation->n_columns)
		return err_set(e, ERR_CORRUPT,
			       "an old row of table %s has an unexpected "
			       "number of columns (%u)" ADVICE_RECURS,
			       s->of.name, m->old_row.n);
	struct pgoutput_value *from = split_tuple(s, &m->old_row);
	out->values = arena_alloc(s->of.arena, (n + 1) * sizeof *out->values);
	for (size_t i = 0; i < n; i++) {
		if (s->use->match.places[i] == TRACKER_ABSENT ||
		    (m->is_key_only && !is_in_identity(s, i))) {
			out->values[i] = (struct value){.state = VALUE_ABSENT};
			continue;
		}
		if (s->use->match.places[i] == TRACKER_NULL) {
			out->values[i] = (struct value){.state = VALUE_NULL};
			continue;
		}
		value_of_field(s, i, &from[s->use->match.places[i]],
			       &out->values[i]);
	}
	out->is_there = true;
	out->is_key_only = m->is_key_only;
	out->n_told = s->use->match.n_told;
	int where = out->is_key_only ? WHERE_UNKNOWN
				     : where_is_met(s->of.table, out->values,
						    (uint32_t)n, e);
	if (where < 0)
		return where;
	out->where = where;
	return rows_find_key(&s->of, out, KEY_IS_MISSING, e);
}

/* A value that is kept outside of the row and did not change is left out of
 * the new row; the old one may have it. */
static int new_image(const struct rows_source *s,
		     const struct pgoutput_message *m,
		     const struct rows_image *old, struct rows_image *out,
		     struct err *e)
{
	size_t n = s->of.table->table->n_fields;

	*out = (struct rows_image){.n_told = s->use->match.n_told,
				   .is_whole = true,
				   .has_hole = s->use->match.has_hole};
	if (m->new_row.n != s->relation->n_columns)
		return err_set(e, ERR_CORRUPT,
			       "a row of table %s has an unexpected number of "
			       "columns (%u)" ADVICE_RECURS,
			       s->of.name, m->new_row.n);
	struct pgoutput_value *from = split_tuple(s, &m->new_row);
	out->values = arena_alloc(s->of.arena, (n + 1) * sizeof *out->values);
	for (size_t i = 0; i < n; i++) {
		struct value *v = &out->values[i];
		struct pgoutput_value told;

		*v = (struct value){.state = VALUE_ABSENT};
		if (s->use->match.places[i] == TRACKER_NULL)
			v->state = VALUE_NULL;
		if (s->use->match.places[i] < TRACKER_NULL)
			told = from[s->use->match.places[i]];
		else if (!pg_generated_value(s->use->generated, i, &told))
			continue;
		if (i >= out->n_told)
			out->n_told = (uint32_t)i + 1;
		value_of_field(s, i, &told, v);
		if (v->state == VALUE_UNCHANGED && old->is_there &&
		    old->values[i].state >= VALUE_NULL)
			*v = old->values[i];
		out->is_whole &= v->state >= VALUE_NULL;
	}
	out->is_there = true;
	int where = where_is_met(s->of.table, out->values, (uint32_t)n, e);
	if (where < 0)
		return where;
	out->where = where;
	return rows_find_key(&s->of, out, KEY_IS_MISSING, e);
}

static int refuse_part(const char *table, struct err *e)
{
	return err_set_about(
		e, ERR_SCHEMA, table, NULL,
		"table %s: an update omitted an unchanged large (TOAST) value; "
		"the table and all its partitions need REPLICA IDENTITY FULL; "
		"run the SQL that synodctl connection setup NAME --sql prints",
		table);
}

int pg_rows_decode(const struct rows_source *s,
		   const struct pgoutput_message *m, struct rows_out *out,
		   struct err *e)
{
	struct rows_image old = {.where = WHERE_UNKNOWN}, now = {0};
	int error = 0;

	if (m->kind != PGOUTPUT_INSERT)
		error = old_image(s, m, &old, e);
	if (!error && m->kind != PGOUTPUT_INSERT &&
	    keyless_is(s->of.table->table) &&
	    (!old.is_there || old.is_key_only))
		return rows_refuse_partial(&s->of, e);
	if (!error && m->kind != PGOUTPUT_DELETE)
		error = new_image(s, m, &old, &now, e);
	if (error)
		return error;
	if (m->kind == PGOUTPUT_INSERT)
		rows_insert(&s->of, &now, out);
	else if (m->kind == PGOUTPUT_DELETE)
		rows_delete(&s->of, &old, out);
	else if (now.where != WHERE_FALSE && !now.is_whole &&
		 s->of.table->is_two_way)
		return refuse_part(s->of.name, e);
	else
		rows_update(&s->of, &old, &now, out);
	return 0;
}
