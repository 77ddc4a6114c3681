#include "connectors/common/planner/parts.h"

#include <string.h>

#include "base/check.h"
#include "connectors/common/planner/plan.h"

/* Rows that were read may have to be compared before the commit. Key changes,
 * removals and replays stand for changes of other log entries, or use state
 * that only the connector's main session keeps up to date. */
static bool is_plain(const struct apply_group *g, const struct apply_row *row)
{
	const struct change *c = &row->change;

	return (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_DELETE) &&
	       !c->is_key_changed && !c->heir.len && !change_is_removal(c) &&
	       !row->is_replay && row->index > g->from_index &&
	       row->index <= g->to_index &&
	       (row == g->rows || row[-1].index <= row->index);
}

int parts_prepare(const struct model *m, const struct apply_group *g,
		  struct dependencies *out, struct err *e)
{
	for (size_t i = 0; i < g->n; i++)
		if (!is_plain(g, &g->rows[i]))
			return 0;
	dependencies_init(out, DEPENDENCIES_SESSIONS);
	for (size_t i = 0; i < g->n; i++) {
		const struct model_table *t = NULL;
		const int error = plan_find_table(m, &g->rows[i], &t, e);

		if (error) {
			dependencies_clear(out);
			return error;
		}
		const struct dependencies_change c =
			plan_describe(t, &g->rows[i]);

		CHECK(dependencies_add(out, &c) == i);
	}
	return 1;
}

/* The first place after `from` at which a part can end; n at the latest. */
static size_t next_cut(const struct apply_row *rows, size_t n, size_t from)
{
	size_t end = from + 1;

	while (rows && end < n &&
	       !(rows[end - 1].is_end && rows[end - 1].index < rows[end].index))
		end++;
	return end;
}

/* A part ends where the next possible cut would be farther from an even share
 * of the rows that are left. */
static void choose_cuts(struct plan_parts *p, const struct apply_row *rows,
			size_t n, size_t n_max)
{
	size_t begin = 0, end = next_cut(rows, n, 0);

	while (end < n && p->n + 1 < n_max) {
		const size_t share = (n - begin) / (n_max - p->n);
		const size_t next = next_cut(rows, n, end);

		if (end - begin + (next - end) / 2 >= share)
			begin = p->ends[p->n++] = end;
		end = next;
	}
	p->ends[p->n++] = n;
}

/* `late_from` has for each node the first part in which its successors are
 * late. An early row holds up later parts only, because the rest of its own
 * part follows it on the same session. */
static void find_late_rows(const struct graph *g, struct plan_parts *p,
			   uint8_t *late_from)
{
	size_t edge = 0, part = 0;

	/* The parent of such a row follows it, and may be late. */
	for (size_t i = 0; i < g->hints.n; i++)
		late_from[g->hints.list[i].to] = 0;
	for (uint32_t node = 1; node <= g->n_nodes; node++) {
		const uint32_t row = graph_item(g, node);

		for (; edge < g->edges.n && g->edges.list[edge].to == node;
		     edge++) {
			const uint8_t from =
				late_from[g->edges.list[edge].from];

			if (from < late_from[node])
				late_from[node] = from;
		}
		if (row == GRAPH_JUNCTION)
			continue;
		part += row == p->ends[part];
		p->is_late[row] = part > 0 && late_from[node] <= part;
		p->n_late[part] += p->is_late[row];
		late_from[node] = (uint8_t)(part + !p->is_late[row]);
	}
	CHECK(edge == g->edges.n);
}

struct plan_parts parts_cut(const struct dependencies *d,
			    const struct apply_row *rows, size_t n_max,
			    struct arena *arena)
{
	CHECK(d->n_items > 0);
	CHECK(n_max >= 1 && n_max <= PARTS_MAX);
	struct plan_parts p = {.is_late = arena_alloc(arena, d->n_items)};
	uint8_t *late_from = arena_alloc(arena, d->graph.n_nodes + 1);

	memset(late_from, UINT8_MAX, d->graph.n_nodes + 1);
	choose_cuts(&p, rows, d->n_items, n_max);
	find_late_rows(&d->graph, &p, late_from);
	for (size_t i = 0; i < p.n; i++) {
		const size_t n_early =
			p.ends[i] - (i ? p.ends[i - 1] : 0) - p.n_late[i];

		if (p.n_critical < n_early)
			p.n_critical = n_early;
		p.n_critical += p.n_late[i];
	}
	return p;
}
