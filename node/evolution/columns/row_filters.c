/* Row filters (`where`, `holds`) whose columns are dropped, are retyped or lose
 * an enum label. */
#include <string.h>

#include "connectors/common/table/mapping.h"
#include "connectors/common/table/reshape.h"
#include "node/define/common/lend.h"
#include "node/evolution/columns/columns.h"
#include "proto/codec.h"
#include "proto/retype.h"

#define OP(name) SYNOD__DEFINITION__COMPARISON__OP__##name

/* -- a dropped column ------------------------------------------------------ */
/* The ledger would merge the excluded rows of a bidirectional table into those
 * of other sides. */
bool reshaping_may_withhold(const struct reshaping *r)
{
	return r->v->ask->shape && !r->v->sync->is_two_way;
}

static void remove_filters(Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		t->sides[i]->n_where = t->sides[i]->n_holds = 0;
		t->sides[i]->condition = lend("");
	}
}

/* Returns a column that has lost a label which a filter names, or NULL. */
static const char *find_lost_label(const Synod__Definition__Table *t,
				   size_t side,
				   const struct capture_shape *shape)
{
	for (size_t i = 0; i < shape->schema.n; i++) {
		const struct connector_column *c = &shape->schema.columns[i];
		const char *name = shape->links[i].known_as;

		for (size_t j = 0; name && j < t->n_fields; j++)
			if (strcmp(t->sides[side]->columns[j], name) == 0 &&
			    labels_are_lost(t, side, j, t->fields[j]->native,
					    c))
				return c->name;
	}
	return NULL;
}

int reshaping_drop_filters(struct reshaping *r, size_t side,
			   const struct capture_shape *shape, struct err *e)
{
	Synod__Definition__Table *t = r->t;
	const char *relabeled = find_lost_label(t, side, shape);

	if (relabeled && !reshaping_may_withhold(r))
		return err_set_about(
			e, ERR_SCHEMA, t->sides[side]->table, NULL,
			"column %.64s lost an enum label that a row filter names; "
			"update the definition, or revert the change",
			relabeled);
	if (!reshaping_may_withhold(r))
		return 0;
	if (relabeled)
		t->dropped_filter = arena_strdup(r->arena, relabeled);
	for (size_t i = 0; i < t->n_fields; i++) {
		char *name = t->sides[0]->columns[i];

		/* If another column has taken the name, the filter may still be
		 * right, and a resynchronization loses less than a reload. */
		if (!t->fields[i]->is_key &&
		    reshape_is_needed(t, t->sides[0], i) &&
		    !reshaping_is_linked(shape, name) &&
		    !resolve_find_column(&shape->schema, name))
			t->dropped_filter = name;
	}
	if (t->dropped_filter[0])
		remove_filters(t);
	return 0;
}

/* -- another type ---------------------------------------------------------- */
/* Within a family, a filter's literals keep their meaning and their order. */
static enum value_type family_of(enum value_type type)
{
	switch (type) {
	case VALUE_UINT64:
	case VALUE_DECIMAL:
	case VALUE_F32:
	case VALUE_F64:
		return VALUE_INT64;
	case VALUE_ENUM:
		return VALUE_TEXT;
	default:
		return type;
	}
}

/*
 * Can the filter's literals be cast? Across type families, `!=` or `<` could
 * let excluded rows pass.
 */
static bool may_cast(Synod__Definition__Comparison__Op op, enum value_type from,
		     enum value_type to)
{
	if (op == OP(EQ) || op == OP(IN) || op == OP(IS_NULL) ||
	    op == OP(NOT_NULL))
		return true;
	return family_of(from) == family_of(to) &&
	       (op != OP(ASKED) || family_of(to) == VALUE_TEXT);
}

static bool cast_literals(Synod__Definition__Comparison *c, enum value_type to,
			  struct arena *arena)
{
	struct value_reader in = value_reader(codec_bytes(c->value));
	struct value_buf out = {0};
	bool is_cast = true;
	struct value v;

	while (is_cast && in.at != in.end) {
		is_cast = value_read(&in, &v) &&
			  !mapping_cast(&v, to, arena, NULL);
		if (is_cast)
			value_write(&out, &v);
	}
	c->value = codec_lend(value_buf_end(&out, arena));
	return is_cast;
}

/* `where` compares a side's own values, and `holds` those of the log. */
static int retype_comparison(struct reshaping *r, size_t side, size_t nth,
			     bool is_holds, struct err *e)
{
	const Synod__Definition__Table *was = r->v->was, *t = r->t;
	Synod__Definition__Side *s = t->sides[side];
	const Synod__Definition__Side *before = was->sides[side];
	Synod__Definition__Comparison *c =
		(is_holds ? s->holds : s->where)[nth];
	const size_t old =
		(is_holds ? before->holds : before->where)[nth]->field;

	c->field = (uint32_t)retype_follow(t, old);
	if (c->field != old)
		reshape_record(s, c->field, r->arena);
	if (!is_holds) {
		was = mapping_raw(was, before, r->arena);
		t = mapping_raw(t, s, r->arena);
	}
	const enum value_type from = (enum value_type)was->fields[old]->type;
	const enum value_type to = (enum value_type)t->fields[c->field]->type;
	/* The other sides' changes in flight would lack the new field. */
	const bool is_unroutable =
		is_holds && c->field != old && r->v->sync->is_two_way;

	if (!is_unroutable &&
	    (from == to ||
	     (may_cast(c->op, from, to) && cast_literals(c, to, r->arena)))) {
		r->v->out->needs_hold |=
			c->field != old && reshaping_doubts_filter(r, c->field);
		return 0;
	}
	if (reshaping_may_withhold(r)) {
		r->t->dropped_filter = r->t->sides[0]->columns[c->field];
		remove_filters(r->t);
		return 0;
	}
	return err_set_about(
		e, ERR_SCHEMA, s->table, s->columns[c->field],
		"the row filter does not fit the new type of column %.64s; "
		"update the definition, or revert the change",
		s->columns[c->field]);
}

int reshaping_retype_filters(struct reshaping *r, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		for (size_t j = 0; rc == 0 && j < r->t->sides[i]->n_where; j++)
			rc = retype_comparison(r, i, j, false, e);
		for (size_t j = 0; rc == 0 && j < r->t->sides[i]->n_holds; j++)
			rc = retype_comparison(r, i, j, true, e);
	}
	return rc;
}

static bool has_literal(Synod__Definition__Comparison *const *list, size_t n,
			size_t field)
{
	for (size_t i = 0; i < n; i++)
		if (list[i]->field == field && list[i]->value.len)
			return true;
	return false;
}

bool reshaping_doubts_filter(const struct reshaping *r, size_t field)
{
	const Synod__Definition__Table *t = r->t;

	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		if (!has_literal(s->where, s->n_where, field) &&
		    !has_literal(s->holds, s->n_holds, field))
			continue;
		const size_t old = connector_forerunner(t, field, field);

		return family_of((enum value_type)t->fields[old]->type) !=
		       family_of((enum value_type)t->fields[field]->type);
	}
	return false;
}
