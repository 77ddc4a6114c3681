/* Which rows must wait for something that the target lacks (row_deps.h).
 *
 * Each row is a node of the graph, and each missing value is a junction. An
 * edge leads from a row to a value that it brings, and from a value to a row
 * that needs it. Unlike in log order, these edges may form cycles. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "connectors/common/planner/graph.h"
#include "connectors/interface/row_deps.h"

enum { ARENA_BYTES = 4096 };

struct waiting_node {
	const struct row_deps_key
		*waits;  /* of a row; NULL: it can be written */
	uint32_t n_lost; /* of a value: how many rows that bring it wait */
	bool is_visited;
};

struct row_deps {
	struct graph graph;
	struct map *values; /* name to node */
	uint32_t *rows;     /* their nodes */
	size_t n_rows, cap_rows;
	const struct row_deps_key **keys; /* of each edge that is a need */
	size_t cap_keys;
	/* From row_deps_ready on. */
	struct arena arena;
	struct waiting_node *nodes;
	struct graph_index out, in;
	uint32_t *stack;
	size_t n_stack;
};

struct row_deps *row_deps_new(void)
{
	struct row_deps *r = mem_zero(1, sizeof *r);

	r->values = map_new();
	arena_init(&r->arena, ARENA_BYTES);
	return r;
}

void row_deps_free(struct row_deps *r)
{
	if (!r)
		return;
	graph_clear(&r->graph);
	map_free(r->values);
	arena_free(&r->arena);
	free(r->rows);
	free(r->keys);
	free(r);
}

size_t row_deps_count(const struct row_deps *r)
{
	return r->n_rows;
}

size_t row_deps_add_row(struct row_deps *r)
{
	r->rows = mem_room(r->rows, r->n_rows, &r->cap_rows, sizeof *r->rows);
	r->rows[r->n_rows] = graph_add_node(&r->graph, (uint32_t)r->n_rows);
	return r->n_rows++;
}

static uint32_t find_value(struct row_deps *r, uint64_t name)
{
	const struct bytes key = {(const uint8_t *)&name, sizeof name};
	struct bytes found;
	uint32_t node = 0;

	if (map_get(r->values, key, &found)) {
		memcpy(&node, found.data, sizeof node);
		return node;
	}
	node = graph_add_node(&r->graph, GRAPH_JUNCTION);
	map_put(r->values, key,
		(struct bytes){(const uint8_t *)&node, sizeof node});
	return node;
}

static void add_edge(struct row_deps *r, uint32_t from, uint32_t to,
		     const struct row_deps_key *key)
{
	r->keys = mem_room(r->keys, r->graph.edges.n, &r->cap_keys,
			   sizeof(void *));
	r->keys[r->graph.edges.n] = key;
	graph_add_edge(&r->graph, from, to);
}

void row_deps_provide(struct row_deps *r, size_t row, uint64_t name)
{
	CHECK(row < r->n_rows);
	add_edge(r, r->rows[row], find_value(r, name), NULL);
}

void row_deps_require(struct row_deps *r, size_t row, uint64_t name,
		      const struct row_deps_key *key)
{
	CHECK(row < r->n_rows);
	add_edge(r, find_value(r, name), r->rows[row], key);
}

static uint32_t count_incoming(const struct row_deps *r, uint32_t node)
{
	return r->in.first[node + 1] - r->in.first[node];
}

static uint32_t predecessor(const struct row_deps *r, uint32_t node, uint32_t i)
{
	return r->graph.edges.list[r->in.list[r->in.first[node] + i]].from;
}

/* No row that can be written brings the value. */
static void lose_value(struct row_deps *r, uint32_t value)
{
	for (uint32_t i = r->out.first[value]; i < r->out.first[value + 1];
	     i++) {
		const uint32_t edge = r->out.list[i],
			       row = r->graph.edges.list[edge].to;

		if (r->nodes[row].waits)
			continue;
		r->nodes[row].waits = r->keys[edge];
		r->stack[r->n_stack++] = row;
	}
}

/* A value that nobody brings comes first, so that it is the reason given. */
static void find_waiting(struct row_deps *r)
{
	for (uint32_t node = 1; node <= r->graph.n_nodes; node++)
		if (graph_item(&r->graph, node) == GRAPH_JUNCTION &&
		    !count_incoming(r, node))
			lose_value(r, node);
	while (r->n_stack) {
		const uint32_t row = r->stack[--r->n_stack];

		for (uint32_t i = r->out.first[row]; i < r->out.first[row + 1];
		     i++) {
			const uint32_t value =
				r->graph.edges.list[r->out.list[i]].to;

			if (++r->nodes[value].n_lost ==
			    count_incoming(r, value))
				lose_value(r, value);
		}
	}
}

/* An unvisited row that is the first to bring a value for this one, or 0. */
static uint32_t next_parent(const struct row_deps *r, uint32_t row)
{
	for (uint32_t i = 0; i < count_incoming(r, row); i++) {
		const uint32_t value = predecessor(r, row, i);
		uint32_t j = 0;

		while (r->nodes[predecessor(r, value, j)].waits)
			j++;
		if (!r->nodes[predecessor(r, value, j)].is_visited)
			return predecessor(r, value, j);
	}
	return 0;
}

static void visit(struct row_deps *r, uint32_t row)
{
	if (r->nodes[row].is_visited || r->nodes[row].waits)
		return;
	r->nodes[row].is_visited = true;
	r->stack[r->n_stack++] = row;
}

size_t row_deps_ready(struct row_deps *r, size_t *out)
{
	const struct graph *g = &r->graph;
	size_t n = 0;

	arena_clear(&r->arena);
	r->nodes = arena_zero(&r->arena, g->n_nodes + 1, sizeof *r->nodes);
	r->stack = arena_zero(&r->arena, r->n_rows + 1, sizeof *r->stack);
	r->out = graph_index_edges(g, &g->edges, GRAPH_OUTGOING, &r->arena);
	r->in = graph_index_edges(g, &g->edges, GRAPH_INCOMING, &r->arena);
	find_waiting(r);
	for (size_t i = 0; i < r->n_rows; i++)
		for (visit(r, r->rows[i]); r->n_stack;) {
			const uint32_t parent =
				next_parent(r, r->stack[r->n_stack - 1]);

			if (parent)
				visit(r, parent);
			else
				out[n++] =
					graph_item(g, r->stack[--r->n_stack]);
		}
	return n;
}

bool row_deps_has_needs(const struct row_deps *r, size_t row)
{
	CHECK(r->nodes && row < r->n_rows);
	return count_incoming(r, r->rows[row]) > 0;
}

const struct row_deps_key *row_deps_blocker(const struct row_deps *r,
					    size_t row)
{
	CHECK(r->nodes && row < r->n_rows);
	return r->nodes[r->rows[row]].waits;
}

void row_deps_add_needed(const struct row_deps *r, bool *is_wanted)
{
	uint32_t *stack = mem_zero(r->graph.n_nodes + 1, sizeof *stack);
	bool *is_needed = mem_zero(r->graph.n_nodes + 1, sizeof *is_needed);
	size_t n = 0;

	CHECK(r->nodes);
	for (size_t i = 0; i < r->n_rows; i++) {
		is_needed[r->rows[i]] = is_wanted[i];
		if (is_wanted[i])
			stack[n++] = r->rows[i];
	}
	while (n) {
		const uint32_t node = stack[--n];

		for (uint32_t i = 0; i < count_incoming(r, node); i++) {
			const uint32_t from = predecessor(r, node, i);

			if (is_needed[from] || r->nodes[from].waits)
				continue;
			is_needed[from] = true;
			stack[n++] = from;
		}
	}
	for (size_t i = 0; i < r->n_rows; i++)
		is_wanted[i] = is_needed[r->rows[i]];
	free(is_needed);
	free(stack);
}
