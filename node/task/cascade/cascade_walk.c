#include "node/task/cascade/cascade_walk.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/value/canonical.h"
#include "node/task/cascade/internal.h"
#include "node/task/task.h"
#include "proto/definition.pb-c.h"

enum {
	PAGE_BYTES = 8 << 20,
	/* A queue that has grown to this fraction of a page is searched before
	 * anything else is read. */
	QUEUES_PER_PAGE = 16,
};

/* -- digests --------------------------------------------------------------- */
/* Returns false if the digest was seen before. */
static bool note_seen(struct cascade_walk *w, uint64_t digest)
{
	if (digest_set_has(&w->seen, digest))
		return false;
	digest_set_make_room(&w->seen);
	digest_set_add(&w->seen, digest);
	return true;
}

static uint64_t digest_named(size_t table, struct bytes key)
{
	return task_row_digest((uint32_t)table, key);
}

static uint64_t digest_reached(const struct cascade_walk *w,
			       const struct walk_edge *edge, uint64_t row)
{
	const uint64_t both[] = {row, (uint64_t)(edge - w->edges)};

	return digest64(both, sizeof both);
}

/* -- setup ----------------------------------------------------------------- */
static bool has_fields(const struct row_deps_key *key, const uint32_t *fields,
		       size_t n_values)
{
	for (size_t i = 0; i < key->n; i++)
		if (fields[i] >= n_values)
			return false;
	return true;
}

/* After an error, the caller may have removed the columns of a foreign key. */
static bool is_searchable(const struct cascade_graph *g,
			  const struct cascade_edge *edge)
{
	return has_fields(&edge->key, edge->key.fields,
			  g->tables[edge->child].read.table->n_fields);
}

static void choose_edges(struct cascade_walk *w)
{
	const struct cascade_graph *g = w->setup.graph;
	bool *is_wanted = mem_zero(g->n_tables + 1, sizeof *is_wanted);

	for (size_t i = 0; i < g->n_tables; i++)
		is_wanted[i] = !w->setup.is_wanted || w->setup.is_wanted[i];
	cascade_graph_add_ancestors(g, is_wanted);
	for (size_t i = 0; i < g->edges.n; i++) {
		const struct cascade_edge *edge = &g->edges.list[i];
		struct walk_table *parent = &w->tables[edge->parent];
		struct walk_table *child = &w->tables[edge->child];

		if (!is_wanted[edge->child] || child->is_truncated ||
		    !is_searchable(g, edge))
			continue;
		struct walk_edge *out = &w->edges[w->n_edges++];

		*out = (struct walk_edge){.edge = edge,
					  .next_of_parent = parent->children,
					  .next_of_child = child->parents,
					  .n_tuples_max = READER_TUPLES_MAX};
		parent->children = child->parents = out;
	}
	free(is_wanted);
}

static int by_table(const void *a, const void *b)
{
	const struct walk_write *x = a, *y = b;

	if (x->table != y->table)
		return x->table < y->table ? -1 : 1;
	return (x->place > y->place) - (x->place < y->place);
}

static void choose_writes(struct cascade_walk *w)
{
	for (size_t i = 0; i < w->setup.n_writes; i++) {
		const struct cascade_write *write = &w->setup.writes[i];
		const struct walk_table *t = &w->tables[write->table];

		if (t->parents && write->key.len)
			(void)note_seen(w,
					digest_named(write->table, write->key));
		if (write->kind != CASCADE_DELETE || t->children)
			w->writes[w->n_writes++] =
				(struct walk_write){write->table, i};
	}
	qsort(w->writes, w->n_writes, sizeof *w->writes, by_table);
}

struct cascade_walk *cascade_walk_new(const struct cascade_setup *setup)
{
	const struct cascade_graph *g = setup->graph;
	struct cascade_walk *w = mem_zero(1, sizeof *w);

	w->setup = *setup;
	if (!setup->page_bytes)
		w->setup.page_bytes = PAGE_BYTES;
	w->tables = mem_zero(g->n_tables + 1, sizeof *w->tables);
	w->edges = mem_zero(g->edges.n + 1, sizeof *w->edges);
	w->writes = mem_zero(setup->n_writes + 1, sizeof *w->writes);
	w->n_keys_max = WALK_KEYS_MAX;
	digest_set_init(&w->seen, 0);
	arena_init(&w->page.arena, 65536);
	for (size_t i = 0; i < setup->n_writes; i++) {
		const struct cascade_write *write = &setup->writes[i];

		CHECK(write->table < g->n_tables);
		CHECK(g->tables[write->table].read.table);
		w->tables[write->table].is_truncated |=
			write->kind == CASCADE_TRUNCATE;
	}
	choose_edges(w);
	w->setup.is_wanted = NULL;
	choose_writes(w);
	return w;
}

void cascade_walk_free(struct cascade_walk *w)
{
	if (!w)
		return;
	cascade_end_scan(w);
	for (size_t i = 0; i < w->n_edges; i++) {
		free(w->edges[i].tuples);
		value_buf_free(&w->edges[i].values);
		map_free(w->edges[i].heavy);
	}
	digest_set_free(&w->seen);
	value_buf_free(&w->buf);
	arena_free(&w->page.arena);
	free(w->page.rows);
	free(w->writes);
	free(w->edges);
	free(w->tables);
	free(w);
}

/* -- following a row ------------------------------------------------------- */
static bool is_triggered(const struct cascade_edge *edge,
			 const struct reader_row *before,
			 const struct value *after, size_t n)
{
	if (!has_fields(&edge->key, edge->key.parent_fields, before->n_values))
		return false;
	if (!after || !edge->is_on_update)
		return !after && !edge->is_on_update;
	for (size_t i = 0; i < edge->key.n; i++) {
		const size_t field = edge->key.parent_fields[i];

		if (field < n &&
		    !canonical_equal(&before->values[field], &after[field]))
			return true;
	}
	return false;
}

static void push_tuple(struct cascade_walk *w, struct walk_edge *edge,
		       const struct cascade_row *parent)
{
	const struct row_deps_key *key = &edge->edge->key;
	const uint64_t digest = cascade_digest_tuple(
		w, edge, key->parent_fields, parent->before.values);

	/* No row references a NULL. */
	if (digest == 0 || !note_seen(w, digest))
		return;
	edge->tuples = mem_room(edge->tuples, edge->n, &edge->cap,
				sizeof *edge->tuples);
	edge->tuples[edge->n++] =
		(struct walk_tuple){edge->values.len, parent->write};
	for (size_t i = 0; i < key->n; i++)
		value_write(&edge->values,
			    &parent->before.values[key->parent_fields[i]]);
	edge->pushed_at = ++w->n_pushed;
}

void cascade_walk_follow(struct cascade_walk *w, const struct cascade_row *row,
			 const struct value *after, size_t n)
{
	CHECK(row->before.values);
	for (struct walk_edge *edge = w->tables[row->table].children; edge;
	     edge = edge->next_of_parent)
		if (!edge->is_abandoned &&
		    is_triggered(edge->edge, &row->before, after, n))
			push_tuple(w, edge, row);
}

/* -- returning a row ------------------------------------------------------- */
static void clear_reference(struct cascade_walk *w, struct cascade_row *row,
			    const struct row_deps_key *key)
{
	if (!row->after)
		row->after =
			arena_copy(&w->page.arena, row->before.values,
				   row->before.n_values * sizeof *row->after);
	for (size_t i = 0; i < key->n; i++)
		if (key->fields[i] < row->before.n_values)
			row->after[key->fields[i]] =
				(struct value){.state = VALUE_NULL};
}

/* Combines the page's edge with those that have reached the row before. Returns
 * false if a write or one of those has already decided its fate. Identical rows
 * without a key share a digest, and each edge finds all of them. */
static bool apply_actions(struct cascade_walk *w, struct cascade_row *row)
{
	const struct walk_edge *parents = w->tables[row->table].parents;
	const uint64_t digest = digest_named(row->table, row->before.key);
	const bool is_deleted = cascade_edge_deletes(row->edge);

	if (digest_set_has(&w->seen, digest))
		return false;
	for (const struct walk_edge *other = parents; other;
	     other = other->next_of_child) {
		if (other == w->page.edge ||
		    !digest_set_has(&w->seen, digest_reached(w, other, digest)))
			continue;
		if (cascade_edge_deletes(other->edge))
			return false;
		row->is_repeated = true;
		if (!is_deleted)
			clear_reference(w, row, &other->edge->key);
	}
	if (parents->next_of_child)
		(void)note_seen(w, digest_reached(w, w->page.edge, digest));
	if (!is_deleted)
		clear_reference(w, row, &row->edge->key);
	return true;
}

/* Returns false if the caller is not to see the page's next row. */
static bool take_next_row(struct cascade_walk *w, struct cascade_row *out)
{
	struct walk_page *p = &w->page;
	const struct walk_row *r = &p->rows[p->n_returned++];
	const enum cascade_write_kind kind = w->setup.writes[r->write].kind;

	*out = (struct cascade_row){.table = p->table,
				    .write = r->write,
				    .edge = p->edge ? p->edge->edge : NULL,
				    .before = r->row};
	if (p->edge && !apply_actions(w, out))
		return false;
	/* The database may spell the key differently than the write. */
	if (!p->edge && kind != CASCADE_TRUNCATE && r->row.values &&
	    w->tables[p->table].parents)
		(void)note_seen(w, digest_named(p->table, r->row.key));
	if (r->row.values && (p->edge || kind != CASCADE_EXAMINE))
		cascade_walk_follow(w, out, out->after, r->row.n_values);
	return p->edge || kind != CASCADE_DELETE;
}

/* -- choosing the next read ------------------------------------------------ */
static void abandon_edge(struct cascade_walk *w, struct walk_edge *edge)
{
	edge->is_abandoned = true;
	cascade_pop_tuples(edge, edge->n);
	map_free(edge->heavy);
	edge->heavy = NULL;
	if (w->scan.edge == edge)
		cascade_end_scan(w);
}

static void abandon_unread_edges(struct cascade_walk *w, size_t table)
{
	for (struct walk_edge *edge = w->tables[table].parents; edge;
	     edge = edge->next_of_child)
		if (!is_searchable(w->setup.graph, edge->edge))
			abandon_edge(w, edge);
}

/* Of the queues with at least this many bytes, returns the one that has grown
 * last, or NULL. That makes the walk go depth first. */
static struct walk_edge *find_queue(struct cascade_walk *w, size_t bytes_min)
{
	struct walk_edge *newest = NULL;

	for (size_t i = 0; i < w->n_edges; i++) {
		struct walk_edge *edge = &w->edges[i];
		const size_t bytes =
			edge->values.len + edge->n * sizeof *edge->tuples;

		if (edge->n && bytes >= bytes_min &&
		    (!newest || edge->pushed_at > newest->pushed_at))
			newest = edge;
	}
	return newest;
}

/* Staying with one edge lets the queues below it fill up for whole searches. */
static struct walk_edge *choose_queue(struct cascade_walk *w)
{
	return w->page.edge && w->page.edge->n ? w->page.edge
					       : find_queue(w, 0);
}

static int begin_truncate(struct cascade_walk *w, struct cascade_row *out)
{
	const struct walk_write *write = &w->writes[w->n_read++];

	w->scan = (struct walk_scan){
		.is_on = true, .table = write->table, .write = write->place};
	*out = (struct cascade_row){.table = write->table,
				    .write = write->place};
	return CASCADE_ROW;
}

/* This comes last, so that one scan serves as many parents as possible. */
static int begin_heavy_scan(struct cascade_walk *w)
{
	for (size_t i = 0; i < w->n_edges; i++) {
		struct walk_edge *edge = &w->edges[i];

		if (!edge->heavy)
			continue;
		w->scan = (struct walk_scan){.is_on = true,
					     .table = edge->edge->child,
					     .edge = edge,
					     .tuples = edge->heavy};
		edge->heavy = NULL;
		return CASCADE_AGAIN;
	}
	return CASCADE_END;
}

static int read_page(struct cascade_walk *w, struct cascade_row *out,
		     struct err *e)
{
	const bool has_writes = w->n_read < w->n_writes;
	struct walk_edge *edge =
		find_queue(w, w->setup.page_bytes / QUEUES_PER_PAGE);
	int rc = 0;

	if (!edge && !w->scan.is_on && !has_writes)
		edge = choose_queue(w);
	if (edge)
		rc = cascade_read_children(w, edge, e);
	else if (w->scan.is_on)
		rc = cascade_read_scan(w, e);
	else if (!has_writes)
		return begin_heavy_scan(w);
	else if (w->setup.writes[w->writes[w->n_read].place].kind ==
		 CASCADE_TRUNCATE)
		return begin_truncate(w, out);
	else
		rc = cascade_read_keys(w, e);
	return rc ? rc : CASCADE_AGAIN;
}

int cascade_walk_next(struct cascade_walk *w, struct cascade_row *out,
		      struct err *e)
{
	struct walk_page *p = &w->page;

	while (p->n_returned < p->n)
		if (take_next_row(w, out))
			return CASCADE_ROW;
	if (p->error)
		abandon_unread_edges(w, p->table);
	p->n = p->n_returned = 0;
	arena_clear(&p->arena);
	const int rc = read_page(w, out, e);

	p->error = rc < 0 ? rc : 0;
	if (p->error) {
		p->n = 0;
		reader_cache_close(w->setup.readers);
		*out = (struct cascade_row){.table = p->table,
					    .edge = p->edge ? p->edge->edge
							    : NULL};
	}
	return rc;
}

void cascade_walk_skip(struct cascade_walk *w)
{
	struct walk_page *p = &w->page;

	CHECK(p->error);
	if (p->edge && p->error != ERR_DATA)
		abandon_edge(w, p->edge);
	else if (p->n_asked == 0)
		cascade_end_scan(w);
	else if (p->edge)
		cascade_pop_tuples(p->edge, p->n_asked);
	else
		w->n_read += p->n_asked;
	p->error = 0;
}
