#include "node/task/reconcile/engine/fk_graph.h"

#include <stdlib.h>
#include <string.h>

#include "node/task/table_keys.h"

struct table_graph {
	const struct task_tables *tables;
	bool is_two_way; /* which of them */
	struct fk_tie *ties;
	size_t n;
	/* Both arrays have one element per table. */
	bool **refers;
	bool *has_circle; /* in a cycle, or referenced from one */
};

/* -- what the system says -------------------------------------------------- */
/* Does the log's key of the parent have the very value that a child has? */
static bool is_exact_reference(const Synod__Definition__Field *child,
			       const Synod__Definition__Field *parent)
{
	return parent->is_key && child->type == parent->type &&
	       !parent->collation[0] && !child->is_lossy && !parent->is_lossy &&
	       !(child->padded_ids | child->padded_high_ids |
		 parent->padded_ids | parent->padded_high_ids);
}

static void locate_references(struct fk_tie *tie, const struct foreign_key *r,
			      const struct row_deps_key *key)
{
	Synod__Definition__Field *const *parents = r->parent->table->fields;

	tie->is_traceable = !r->add_index && !r->is_collated;
	tie->n = key->n;
	for (size_t i = 0; i < key->n; i++) {
		tie->fields[i] = key->fields[i];
		tie->is_traceable &= is_exact_reference(
			r->child->table->fields[key->fields[i]],
			parents[key->parent_fields[i]]);
		for (uint32_t k = 0; k < key->parent_fields[i]; k++)
			tie->key_parts[i] += parents[k]->is_key != 0;
	}
}

static void add_tie(struct table_graph *f, struct foreign_key r)
{
	const struct connector_table *list = f->tables->list;
	struct row_deps_key key;

	if (!r.parent_name)
		return;
	const size_t child = (size_t)(r.child - list);
	r = foreign_key_as_logged(&r);
	if (!foreign_key_to_deps(&r, &key) || !key.parent_id)
		return;
	struct fk_tie tie = {.child = child,
			     .parent = (size_t)(r.parent - list),
			     .on_delete = r.on_delete};
	for (size_t i = 0; i < key.n; i++) {
		bool is_key = r.child->table->fields[key.fields[i]]->is_key;
		tie.is_in_key |= is_key;
		/* Keys are compared as keys, by their collation. */
		f->refers[child][key.fields[i]] = !is_key;
	}
	locate_references(&tie, &r, &key);
	f->ties = mem_grow(f->ties, (f->n + 1) * sizeof *f->ties);
	f->ties[f->n++] = tie;
}

static int read_ties(struct table_graph *f, const struct task_spec *spec,
		     struct arena *arena, struct err *e)
{
	const struct task_tables *t = f->tables;
	bool *is_skipped = arena_zero(arena, t->n, sizeof *is_skipped);
	const struct table_keys_request request = {spec, t->list, t->n,
						   is_skipped};
	struct table_keys found = {0};

	for (size_t i = 0; i < t->n; i++)
		is_skipped[i] = t->list[i].is_two_way != f->is_two_way;
	const int rc = table_keys_read(&request, arena, &found, e);

	/* A table that is not there is about to pause, and to be compared. */
	for (size_t i = 0; i < found.keys.n; i++)
		add_tie(f, found.keys.list[i]);
	return rc;
}

/* Finds foreign key cycles by repeatedly removing unreferenced tables. A
 * self-reference does not count as a cycle. */
static void find_circles(struct table_graph *f)
{
	const size_t n = f->tables->n;
	bool *is_referred = mem_zero(n + 1, sizeof *is_referred);
	bool has_news = true;

	memset(f->has_circle, true, n);
	while (has_news) {
		memset(is_referred, false, n);
		for (size_t i = 0; i < f->n; i++) {
			const struct fk_tie *t = &f->ties[i];
			is_referred[t->parent] |= t->child != t->parent &&
						  f->has_circle[t->child];
		}
		has_news = memcmp(f->has_circle, is_referred, n) != 0;
		memcpy(f->has_circle, is_referred, n);
	}
	free(is_referred);
}

int fk_graph_open(const struct task_spec *spec,
		  const struct task_tables *tables, bool is_two_way,
		  struct table_graph **out, struct err *e)
{
	struct table_graph *f = mem_zero(1, sizeof *f);
	struct arena arena;

	f->tables = tables;
	f->is_two_way = is_two_way;
	f->refers = mem_zero(tables->n + 1, sizeof *f->refers);
	for (size_t i = 0; i < tables->n; i++)
		f->refers[i] =
			mem_zero(tables->list[i].table->n_fields, sizeof(bool));
	f->has_circle = mem_zero(tables->n + 1, sizeof *f->has_circle);
	arena_init(&arena, 16 << 10);
	int rc = read_ties(f, spec, &arena, e);
	arena_free(&arena);
	find_circles(f);
	if (rc)
		fk_graph_close(f);
	else
		*out = f;
	return rc;
}

void fk_graph_close(struct table_graph *f)
{
	if (!f)
		return;
	for (size_t i = 0; f->refers[i]; i++)
		free(f->refers[i]);
	free(f->refers);
	free(f->has_circle);
	free(f->ties);
	free(f);
}

size_t fk_graph_count(const struct table_graph *f)
{
	return f->n;
}

const struct fk_tie *fk_graph_tie(const struct table_graph *f, size_t i)
{
	return &f->ties[i];
}

const bool *fk_graph_refers(const struct table_graph *f, size_t table)
{
	return f->refers[table];
}

bool fk_graph_refers_to(const struct table_graph *f,
			const struct connector_table *child_table,
			const struct connector_table *parent_table)
{
	const size_t child = (size_t)(child_table - f->tables->list);
	const size_t parent = (size_t)(parent_table - f->tables->list);

	for (size_t i = 0; i < f->n && !f->has_circle[child]; i++)
		if (f->ties[i].child == child && f->ties[i].parent == parent)
			return child != parent;
	return false;
}

/* -- what follows from it -------------------------------------------------- */
enum { CROSSED = 1, GONE = 2, MOVED = 4, TOUCHED = 8, REKEYED = 16 };

/* Propagates a parent's risks to its child. References follow a key change
 * whatever the foreign key says, because Synod updates them if the database
 * does not. */
static unsigned hand_down(const struct fk_tie *tie, unsigned parent)
{
	unsigned child = 0;

	if ((parent & GONE) && tie->on_delete)
		child |= tie->on_delete == FOREIGN_KEY_CASCADE ? TOUCHED | GONE
							       : TOUCHED;
	if (parent & MOVED)
		child |= tie->is_in_key ? TOUCHED | MOVED | REKEYED : TOUCHED;
	return child ? child | (parent & CROSSED) : 0;
}

struct fk_assessment fk_graph_assess(const struct table_graph *f,
				     const struct cascade_risk *risks,
				     const struct ledger_review *last)
{
	const struct fk_assessment out = {
		mem_zero(f->tables->n + 1, sizeof *out.tables),
		mem_zero(f->n + 1, sizeof *out.may_cascade)};
	size_t n = f->tables->n;
	unsigned *facts = mem_zero(n + 1, sizeof *facts);
	bool has_news = true;

	for (size_t i = 0; i < n; i++)
		facts[i] = (risks[i].crossed > last->crossed ? CROSSED : 0U) |
			   (risks[i].gone > last->gone ? GONE : 0U) |
			   (risks[i].moved > last->gone ? MOVED : 0U);
	/* A replayed row may have crossed any earlier delete of a parent. */
	for (const struct fk_tie *t = f->ties; t && t < f->ties + f->n; t++)
		if (risks[t->child].replayed > last->crossed)
			facts[t->child] |= hand_down(t, GONE);
	while (has_news) {
		has_news = false;
		for (const struct fk_tie *t = f->ties; t && t < f->ties + f->n;
		     t++) {
			unsigned more = hand_down(t, facts[t->parent]);
			has_news |= (more & ~facts[t->child]) != 0;
			facts[t->child] |= more;
		}
	}
	for (size_t i = 0; i < n; i++)
		out.tables[i] = !(facts[i] & TOUCHED) || !(facts[i] & CROSSED)
					? FK_SAFE
				: facts[i] & REKEYED ? FK_REKEYED
						     : FK_AT_RISK;
	/* A parent that was lost earlier can return without its children. */
	for (size_t i = 0; i < f->n; i++)
		out.may_cascade[i] =
			hand_down(&f->ties[i], facts[f->ties[i].parent] | GONE);
	free(facts);
	return out;
}

void fk_assessment_clear(struct fk_assessment *a)
{
	free(a->tables);
	free(a->may_cascade);
	*a = (struct fk_assessment){0};
}
