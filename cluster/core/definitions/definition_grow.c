#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/value.h"

/* -- fields ---------------------------------------------------------------- */
static bool is_called(const char *was, const char *name, const char *former)
{
	return strcmp(was, name) == 0 || strcmp(was, former) == 0;
}

/* What a NATIVE value is can be told by its native type alone. */
static bool is_same_field(const Synod__Definition__Field *was,
			  const Synod__Definition__Field *f)
{
	return is_called(was->name, f->name, f->former) &&
	       was->type == f->type && was->is_key == f->is_key &&
	       was->is_retired <= f->is_retired &&
	       (f->type != VALUE_NATIVE || strcmp(was->native, f->native) == 0);
}

static const char *fields_refused(const Synod__Definition__Table *was,
				  const Synod__Definition__Table *t)
{
	if (t->n_fields < was->n_fields)
		return "a field was removed";
	for (size_t i = 0; i < was->n_fields; i++)
		if (!is_same_field(was->fields[i], t->fields[i]))
			return "a field was changed";
	/* Rows that nobody has told of it have NULL there. */
	for (size_t i = was->n_fields; i < t->n_fields; i++)
		if (t->fields[i]->is_key || !t->fields[i]->is_nullable)
			return "a new field is part of the key or is not "
			       "nullable";
	return NULL;
}

/* -- sides ----------------------------------------------------------------- */
static bool has_cast(const Synod__Definition__Side *s, size_t field)
{
	for (size_t i = 0; i < s->n_mappings; i++)
		if (s->mappings[i]->field == field)
			return s->mappings[i]->is_cast;
	return false;
}

/* A comparison follows its column to the field of a new type, and its literals
 * are cast. Only level 5 has casts and records of altered columns. */
static bool is_retyped(const Synod__Definition__Side *was,
		       const Synod__Definition__Side *s,
		       const Synod__Definition__Comparison *a,
		       const Synod__Definition__Comparison *b)
{
	if (a->op != b->op || a->is_or != b->is_or)
		return false;
	if (a->field == b->field)
		return has_cast(was, a->field) && !has_cast(s, a->field);
	return b->field >= was->n_columns && lookup_altered(s, b->field) &&
	       a->field < s->n_columns && !s->columns[a->field][0];
}

static bool are_same(const Synod__Definition__Side *was,
		     const Synod__Definition__Side *s,
		     Synod__Definition__Comparison *const *a,
		     Synod__Definition__Comparison *const *b, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!definition_same(&a[i]->base, &b[i]->base) &&
		    !is_retyped(was, s, a[i], b[i]))
			return false;
	return true;
}

static bool is_same_where(const Synod__Definition__Side *a,
			  const Synod__Definition__Side *b)
{
	return a->keeps_left == b->keeps_left && a->n_where == b->n_where &&
	       strcmp(a->condition, b->condition) == 0 &&
	       are_same(a, b, a->where, b->where, a->n_where);
}

bool definition_tells_otherwise(const Synod__Definition__Table *was,
				const Synod__Definition__Side *s)
{
	const Synod__Definition__Side *old = lookup_side(was, s->connection_id);

	return old && !is_same_where(old, s);
}

bool definition_holds_otherwise(const Synod__Definition__Table *was,
				const Synod__Definition__Side *s)
{
	const Synod__Definition__Side *old = lookup_side(was, s->connection_id);

	return old && (old->n_holds != s->n_holds ||
		       !are_same(old, s, old->holds, s->holds, s->n_holds));
}

/* The next mapping from *at on, among the first n fields. Casts come and go
 * with a migration. */
static const Synod__Definition__Mapping *
next_mapping(const Synod__Definition__Side *s, size_t n, size_t *at)
{
	while (*at < s->n_mappings) {
		const Synod__Definition__Mapping *m = s->mappings[(*at)++];

		if (m->field < n && !m->is_cast)
			return m;
	}
	return NULL;
}

/* Of fields that came later there may be more. */
static bool is_same_mappings(const Synod__Definition__Side *was,
			     const Synod__Definition__Side *s)
{
	for (size_t i = 0, j = 0;;) {
		const Synod__Definition__Mapping *a =
			next_mapping(was, was->n_columns, &i);
		const Synod__Definition__Mapping *b =
			next_mapping(s, was->n_columns, &j);

		if (!a || !b)
			return a == b;
		if (!definition_same(&a->base, &b->base))
			return false;
	}
}

static const Synod__Definition__Reference *
reference_of(const Synod__Definition__Side *s, size_t field)
{
	for (size_t i = 0; i < s->n_references; i++)
		if (s->references[i]->field == field)
			return s->references[i];
	return NULL;
}

static bool has_alias(const Synod__Definition__Field *f, const char *name)
{
	return f->n_aliases && strcmp(f->aliases[f->n_aliases - 1], name) == 0;
}

/* Values in the log must keep their meaning. */
static bool is_same_references(const Synod__Definition__Side *was,
			       const Synod__Definition__Side *s)
{
	if (was->n_references + s->n_references == 0)
		return true;
	for (size_t i = 0; i < was->n_columns && i < s->n_columns; i++) {
		const Synod__Definition__Reference *a = reference_of(was, i);
		const Synod__Definition__Reference *b = reference_of(s, i);

		if (!s->columns[i][0] || (!a && !b))
			continue;
		if (!a || !b || strcmp(a->table, b->table) != 0 ||
		    (strcmp(a->by->name, b->by->name) != 0 &&
		     !has_alias(b->by, a->by->name)))
			return false;
	}
	return true;
}

static bool is_same_constants(const Synod__Definition__Side *a,
			      const Synod__Definition__Side *b)
{
	if (a->n_constants != b->n_constants)
		return false;
	for (size_t i = 0; i < a->n_constants; i++) {
		Synod__Definition__Constant c = *a->constants[i];

		c.native = b->constants[i]->native; /* labels may come */
		if (!definition_same(&c.base, &b->constants[i]->base))
			return false;
	}
	return true;
}

static const char *side_refused(const Synod__Definition__Side *was,
				const Synod__Definition__Side *s)
{
	if (!is_called(was->table, s->table, s->former))
		return "the table of a side changed";
	if (was->is_source != s->is_source || was->is_target != s->is_target)
		return "the direction of a side changed";
	if (!(s->is_source && s->is_target) && !is_same_where(was, s))
		return "the row filter of a side changed";
	if (!is_same_mappings(was, s))
		return "the expressions of a side changed";
	if (!is_same_references(was, s))
		return "the references of a side changed";
	if (!is_same_constants(was, s))
		return "the constants of a side changed";
	if (resend_stamp(s) < resend_stamp(was))
		return "a requested load was withdrawn";
	return NULL;
}

/* A site alone may go: the ledger stops waiting for it (ledger_part). */
static const char *sides_refused(const Synod__Definition__Table *was,
				 const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < was->n_sides; i++) {
		const Synod__Definition__Side *old = was->sides[i];
		const Synod__Definition__Side *s =
			lookup_side(t, old->connection_id);

		if (!s && old->is_site)
			continue;
		const char *why =
			s ? side_refused(old, s) : "a side was removed";
		if (why)
			return why;
	}
	return NULL;
}

const char *definition_grow_refused(const Synod__Definition__Table *was,
				    const Synod__Definition__Table *t)
{
	const char *why = fields_refused(was, t);

	if (was->dropped_filter[0] && !t->dropped_filter[0])
		return "it was captured without its row filter";
	return why ? why : sides_refused(was, t);
}
