/* Rows on the last step to a target whose table has more columns than the log:
 * constants (connectors/common/constraint/slice.h) or cleared columns
 * (node/task/cleared_columns.h). */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "node/task/cleared_columns.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"

/* Adds the cleared columns for a target that is cleared row by row. */
static int add_cleared_columns(struct apply *a, struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct extra_columns *p = &a->target->extra;
	struct connector_table *list = NULL;

	/* A connector that manages the schema reads Side.cleared itself. */
	if (k->apply.sql.run || k->traits.takes_what_comes)
		return 0;
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct connector_table *t = &a->tables.list[i];

		if (!t->side->n_cleared || t->side->n_constants ||
		    flag_has_any(t->table))
			continue;
		if (!list)
			p->tables = list =
				arena_copy(&p->arena, p->tables,
					   a->tables.n * sizeof *list);
		if (cleared_widen(k, &a->spec->target, &list[i], &p->arena, e))
			return e->code;
	}
	return 0;
}

int extra_columns_open(struct apply *a, struct err *e)
{
	struct extra_columns *p = &a->target->extra;

	extra_columns_close(p);
	arena_init(&p->arena, 4096);
	arena_init(&p->rows, 65536);
	p->tables = slice_widen(a->tables.list, a->tables.n, &p->arena);
	return add_cleared_columns(a, e);
}

void extra_columns_close(struct extra_columns *p)
{
	arena_free(&p->arena);
	arena_free(&p->rows);
	*p = (struct extra_columns){0};
}

const struct connector_table *target_wide_tables(const struct apply *a)
{
	return a->target->extra.tables;
}

static const struct connector_table *wide_of(const struct apply *a,
					     const struct connector_table *t)
{
	const struct connector_table *own =
		task_tables_find(&a->tables, t->table->id);

	CHECK(own);
	return &a->target->extra.tables[own - a->tables.list];
}

const struct apply_row *
target_widen_rows(struct apply *a, const struct apply_row *rows, size_t n)
{
	struct extra_columns *p = &a->target->extra;

	if (p->tables == a->tables.list || n == 0)
		return rows;
	arena_clear(&p->rows);
	struct apply_row *out = arena_copy(&p->rows, rows, n * sizeof *rows);
	for (size_t i = 0; i < n; i++) {
		out[i].version = version_widened(&rows[i]);
		slice_widen_row(i && rows[i].table == rows[i - 1].table
					? out[i - 1].table
					: wide_of(a, rows[i].table),
				&out[i], &p->rows);
		if (!rows[i].table->side->n_constants)
			cleared_widen_row(&out[i],
					  rows[i].table->table->n_fields,
					  &p->rows);
	}
	return out;
}

int target_write(struct apply *a, const struct apply_group *g,
		 struct apply_rejects *rejects, struct err *e)
{
	struct apply_group wide = *g;

	wide.rows = a->target->extra.sent = target_widen_rows(a, g->rows, g->n);
	if (!a->spec->connector->traits.has_transactions)
		wide.is_written = mem_zero(g->n + 1, sizeof *wide.is_written);
	breaker_call_begin(a);
	int rc = a->translate ? translate_write(a->translate, &wide, rejects, e)
			      : a->spec->connector->apply.submit(
					a->handle, &wide, rejects, e);
	breaker_call_end(a);
	a->large.called_us = apply_now(a);
	if (wide.is_written && rc == ERR_DATA)
		group_exclude_written(a, wide.is_written, g->n);
	free(wide.is_written);
	target_narrow_rejects(a, rejects);
	return rc;
}

int target_send(struct apply *a, const struct apply_group *g,
		enum submit_mode mode, struct err *e)
{
	struct apply_group wide = *g;
	struct apply_rejects rejects = {0};

	wide.mode = mode;
	wide.rows = target_widen_rows(a, g->rows, g->n);
	const int rc =
		a->spec->connector->apply.submit(a->handle, &wide, &rejects, e);

	CHECK(rc != APPLY_DONE && rejects.n == 0);
	return rc;
}

void target_narrow_cleared(struct apply *a, struct apply_rejects *rejects)
{
	struct extra_columns *p = &a->target->extra;

	for (size_t i = 0; p->tables != a->tables.list && i < rejects->n; i++) {
		struct apply_reject *r = &rejects->list[i];
		const struct connector_table *t =
			&a->tables.list[p->sent[r->row].table - p->tables];

		if (t->side->n_cleared && !t->side->n_constants)
			cleared_narrow_change(&r->existing, t->table->n_fields,
					      &p->rows);
	}
}

void target_narrow_rejects(struct apply *a, struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++) {
		struct apply_reject *r = &rejects->list[i];

		slice_narrow_change(a->target->extra.sent[r->row].table,
				    &r->existing, &a->target->extra.rows);
	}
	target_narrow_cleared(a, rejects);
}
