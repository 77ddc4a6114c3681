#include "node/task/apply/context/row.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/ledger/backfill/backfill.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/value/native_type.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/context/context.h"
#include "node/task/uncast.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/lookup.h"
#include "proto/retype.h"

/* -- large values ---------------------------------------------------------- */
/* A quality rule may look at the content. */
static bool is_streamed(const struct apply *a, const struct connector_table *t,
			size_t field)
{
	return t && t->table->n_quality == 0 &&
	       connector_streams(a->spec->connector, a->spec->target.connection,
				 t, field);
}

/* Returns true if the value remains a reference: the connector streams it, or
 * no row in memory may hold it. */
static bool streamed_stays(const struct apply *a,
			   const Synod__Definition__Table *t, size_t field,
			   const struct value *v)
{
	struct cargo c;

	return cargo_open(v, &c) && c.len > LIMIT_APART_BYTES &&
	       (c.len > LIMIT_ROW_BYTES ||
		is_streamed(a, task_tables_find(&a->tables, t->id), field));
}

int apply_row_check_size(const struct apply *a, const struct apply_row *row,
			 struct err *e)
{
	for (uint32_t i = 0; i < row->change.n_values; i++) {
		const struct value *v = &row->values[i];

		if (v->state == VALUE_SET && v->type == VALUE_CARGO &&
		    !is_streamed(a, row->table, i))
			return err_set(
				e, ERR_DATA,
				"column %.64s has %" PRIu64
				" bytes, and more than %zu MiB can be written only to a `file` field without expressions or quality rules; "
				"discard this dead letter",
				row->table->side->columns[i], cargo_len(v),
				LIMIT_ROW_BYTES >> 20);
	}
	return 0;
}

static int fetch_cargo(struct apply *a, struct value *v, struct err *e)
{
	struct cargo name;

	if (!cargo_open(v, &name))
		return 0;
	if (name.len > LIMIT_ROW_BYTES)
		return ERR_CORRUPT;
	uint8_t *content = arena_alloc(&a->group.arena, name.len);
	int rc = a->ports->fetch(a->ports->ctx, &name, content, e);
	v->type = name.type;
	v->bytes = (struct bytes){content, name.len};
	return rc;
}

/* -- decoding -------------------------------------------------------------- */
/* Converts like a cast through text. Leaves *out alone if that fails. */
static void retype_value(struct arena *arena, const struct value *was,
			 enum value_type type, struct value *out)
{
	struct value v = *was;

	if (was->state == VALUE_NULL)
		*out = (struct value){.state = VALUE_NULL, .type = type};
	if (was->state == VALUE_SET && !mapping_cast(&v, type, arena, NULL))
		*out = v;
}

/* A column whose type has changed is a new field. A side that still had the old
 * type has written to the retired field, so the new one inherits that value. */
static int inherit_values(struct apply *a, const Synod__Definition__Table *t,
			  struct value *values, uint32_t *n, struct err *e)
{
	const size_t n_captured = *n;

	for (size_t i = n_captured; i < t->n_fields; i++) {
		size_t j = connector_forerunner(t, i, n_captured);

		values[i] = (struct value){.state = VALUE_ABSENT};
		if (j == n_captured || t->fields[i]->is_retired ||
		    (t->fields[j]->type == t->fields[i]->type &&
		     !retype_is_marked(t->fields[j])))
			continue;
		int rc = fetch_cargo(a, &values[j], e);
		if (rc)
			return rc;
		retype_value(&a->group.arena, &values[j],
			     (enum value_type)t->fields[i]->type, &values[i]);
		*n = (uint32_t)i + 1;
	}
	return 0;
}

int apply_row_resolve(struct apply *a, const Synod__Definition__Table *t,
		      struct value *values, uint32_t *n, struct err *e)
{
	int rc = inherit_values(a, t, values, n, e);

	for (size_t i = 0; i < *n && rc == 0; i++)
		if (t->fields[i]->is_retired)
			values[i] = (struct value){.state = VALUE_ABSENT};
		else if (!streamed_stays(a, t, i, &values[i]))
			rc = fetch_cargo(a, &values[i], e);
	return rc;
}

bool apply_row_may_insert(const Synod__Definition__Table *t,
			  const struct change *c)
{
	const Synod__Definition__Side *source = t->n_sides ? t->sides[0] : NULL;
	struct value_reader in = value_reader(c->values);
	bool lacks_any = false;
	struct value v;

	if (c->op != CHANGE_PATCH || !source ||
	    c->n_values > source->n_declared)
		return false;
	for (uint32_t i = 0; i < c->n_values && value_read(&in, &v); i++) {
		if (value_is_told(&v))
			continue;
		if (v.state != VALUE_ABSENT || !source->declared[i]->may_lack)
			return false;
		lacks_any = true;
	}
	return lacks_any;
}

/* The log keeps the PATCH, because dead letters must be merged as partial
 * updates. An early one is a snapshot row, which a database writes only if it
 * differs. */
static void let_insert(const struct apply *a, struct change *c,
		       struct value *values)
{
	for (uint32_t i = 0; i < c->n_values; i++)
		if (values[i].state == VALUE_ABSENT)
			values[i].state = VALUE_UNCHANGED;
	c->op = c->is_early && !apply_wants_events(a) && !apply_uses_adapter(a)
			? CHANGE_READ
			: CHANGE_PUT;
	c->is_early = false;
}

/* Except for a broker, an update of a keyless row is a delete and an insert. */
static void keyless_simplify(const struct apply *a, struct change *c)
{
	if (a->spec->connector->traits.keeps_no_rows)
		return;
	if (c->op == CHANGE_PATCH)
		c->op = CHANGE_PUT;
	c->is_insert = c->op == CHANGE_PUT;
	c->is_key_changed = false;
}

/* Did an update write the field, as far as its old values show? */
static bool has_written(struct arena *arena, const struct change *c,
			const struct value *values, size_t field)
{
	struct value *before =
		arena_alloc(arena, (c->n_values + 1) * sizeof *before);

	return !c->has_before || change_before(c, before) ||
	       (before[field].state != VALUE_ABSENT &&
		!value_equal(&before[field], &values[field]));
}

/* Corrects the inherited values of a bidirectional mirror. One that the update
 * did not write must not replace what the migration has converted. A written
 * one that the new type does not have must not vanish without a trace.
 * `values` are those of the row after apply_row_resolve(). */
static void inherit_written(struct apply *a, const Synod__Definition__Table *t,
			    const struct change *logged, struct value *values)
{
	struct arena *arena = &a->group.arena;
	struct value *was =
		arena_alloc(arena, (logged->n_values + 1) * sizeof *was);

	if (change_values(logged, was))
		return;
	for (size_t i = 0; i < logged->n_values; i++) {
		const size_t next = retype_follow(t, i);

		if (next < logged->n_values || t->fields[next]->is_retired)
			continue;
		if (!has_written(arena, logged, was, i))
			values[next] = (struct value){.state = VALUE_ABSENT};
		else if (was[i].state == VALUE_SET &&
			 values[next].state == VALUE_ABSENT &&
			 !fetch_cargo(a, &was[i], NULL) &&
			 !uncast_keep(&was[i], arena, NULL))
			values[next] = was[i];
	}
}

int apply_row_decode(struct apply *a, const struct connector_table *table,
		     const struct change *change, struct apply_row *out,
		     struct err *e)
{
	struct target_group *g = &a->group;
	struct change c = *change;

	if (c.n_values > table->table->n_fields)
		return ERR_CORRUPT;
	change_move(&c, arena_copy(&g->arena, c.whole.data, c.whole.len));
	/* The table may have gained fields since the change was captured. */
	struct value *values = arena_alloc(
		&g->arena, (table->table->n_fields + 1) * sizeof *values);
	if (change_values(&c, values))
		return ERR_CORRUPT;
	for (size_t i = c.n_values; i < table->table->n_fields; i++)
		values[i] = (struct value){.state = VALUE_ABSENT};
	if (keyless_is(table->table))
		keyless_simplify(a, &c);
	if (apply_row_may_insert(table->table, &c))
		let_insert(a, &c, values);
	const struct change logged = c;
	int rc = apply_row_resolve(a, table->table, values, &c.n_values, e);
	if (rc)
		return rc;
	if (logged.n_values && logged.n_values < table->table->n_fields &&
	    uncast_is_kept(a->spec, c.table_id))
		inherit_written(a, table->table, &logged, values);
	*out = (struct apply_row){
		.table = table, .change = c, .values = values};
	return 0;
}

/* -- absent values --------------------------------------------------------- */
bool apply_row_lacks(const struct apply_row *row, size_t field)
{
	return !row->table->table->fields[field]->is_retired &&
	       (field >= row->change.n_values ||
		row->values[field].state == VALUE_ABSENT);
}

void apply_row_fill_initial(struct apply *a, struct apply_row *row,
			    const Synod__Definition__Side *side, uint32_t first)
{
	const uint32_t n = (uint32_t)row->table->table->n_fields;
	struct value *values = NULL;

	for (uint32_t i = first; i < n; i++) {
		const struct value initial = backfill_initial(side, i);

		if (initial.state != VALUE_SET || !apply_row_lacks(row, i) ||
		    lookup_is_mapped(row->table->table, i))
			continue;
		if (!values) {
			values = arena_zero(&a->group.arena, n + 1,
					    sizeof *values);
			memcpy(values, row->values,
			       row->change.n_values * sizeof *values);
		}
		values[i] = initial;
	}
	if (!values)
		return;
	row->values = values;
	row->change.n_values = n;
}

/* -- keys ------------------------------------------------------------------ */
/* Before LEVEL_HEIRS, the first half did not name the new key. */
bool apply_is_key_change(const struct apply_row *row,
			 const struct apply_row *next)
{
	const struct change *c = &row->change;

	return next->change.op == CHANGE_PUT && next->index == row->index &&
	       next->ordinal == row->ordinal + 1 &&
	       next->change.table_id == c->table_id &&
	       (c->heir.len ? bytes_compare(c->heir, next->change.key) == 0
			    : next->change.is_key_changed);
}

bool apply_row_is_complete(const struct apply_row *row)
{
	const Synod__Definition__Table *t = row->table->table;

	for (size_t i = 0; i < t->n_fields; i++)
		if (row->values[i].state < VALUE_NULL &&
		    !t->fields[i]->is_retired)
			return false;
	return true;
}

const char *apply_key_text(const struct apply_row *row, struct bytes key,
			   char out[APPLY_KEY_TEXT])
{
	struct value values[4];
	char value[64];
	int n = change_key_values(key, values, 4);

	out[0] = '\0';
	for (int i = 0; i < n; i++) {
		size_t len = strlen(out);
		const struct value v = native_bare(
			&values[i], row->table->table->fields[i]->native);

		snprintf(out + len, APPLY_KEY_TEXT - len, "%s%s", i ? ", " : "",
			 value_print(&v, value, sizeof value));
	}
	return out;
}

void apply_row_set_notes(struct apply *a, struct apply_row *row,
			 const struct row_notes *notes)
{
	row->notes = arena_copy(&a->group.arena, notes, sizeof *notes);
}
