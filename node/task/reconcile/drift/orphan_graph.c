#include "node/task/reconcile/drift/orphan_graph.h"

#include <stdlib.h>

#include "base/digest.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/types/contract.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "node/task/table_keys.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

enum { GRAPH_ARENA_BYTES = 16 << 10, COLLATION_BYTES = 64 };

struct graph_reading {
	const struct reconcile_context *context;
	struct orphan_graph *graph;
	struct table_keys found;
	struct arena arena;
};

/* -- tables ---------------------------------------------------------------- */
static bool is_written_by(const struct reconcile_context *c,
			  const struct connector_table *t, uint32_t task_id)
{
	const struct catalog_table *table =
		catalog_table(c->spec->catalog, t->table->id);

	return table->sync->id == task_sync(task_id) &&
	       (table->targets & catalog_bit(task_connection(task_id))) &&
	       !write_gate_is_closed(table);
}

/* Several syncs may capture one table of the source. The graph uses the one
 * that the target has, or else the first. */
static size_t choose_table(const struct graph_reading *r,
			   const struct connector_table *t)
{
	const struct task_tables *tables = r->context->host.tables;
	size_t first = tables->n;

	for (size_t i = 0; i < tables->n; i++) {
		if (!foreign_keys_is_same_table(t, &tables->list[i]))
			continue;
		if (r->graph->is_written[i])
			return i;
		if (first == tables->n)
			first = i;
	}
	return first;
}

/* -- columns --------------------------------------------------------------- */
static bool is_plain_field(const Synod__Definition__Table *t, uint32_t field)
{
	const Synod__Definition__Field *f = t->fields[field];

	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->n_references)
			return false;
	if (lookup_is_mapped(t, field) || f->off_percent)
		return false;
	if (f->type == VALUE_TEXT || f->type == VALUE_BYTES)
		return true;
	return !f->is_lossy && f->type != VALUE_F32 && f->type != VALUE_F64 &&
	       f->type != VALUE_ENUM;
}

/* A reader makes the folds of its table's fields when it is opened. */
static int make_fold_of(struct graph_reading *r,
			const struct connector_table *of, uint32_t field,
			char *collation, struct err *e)
{
	const struct task_spec *spec = r->context->spec;
	Synod__Definition__Table table = *of->table;
	Synod__Definition__Field collated = *table.fields[field];
	struct connector_table t = *of;
	struct reader_handle *h = NULL;

	collated.collation = collation;
	table.fields = (Synod__Definition__Field **)arena_copy(
		&r->arena, (const void *)table.fields,
		table.n_fields * sizeof(Synod__Definition__Field *));
	table.fields[field] = &collated;
	t.table = &table;
	const int rc = spec->connector->read.open(&spec->target, &t, &h, e);

	spec->connector->read.close(h);
	return rc;
}

/* Under a collation, the child 'abc' references the parent 'ABC'. */
static int find_fold(struct graph_reading *r, const struct foreign_key *key,
		     struct orphan_tie *tie, size_t i, struct err *e)
{
	const struct connector_schema *s = &r->found.looks[tie->child].schema;
	char collation[COLLATION_BYTES] = "";
	int rc = 0;

	for (size_t k = 0; k < s->n; k++)
		if (strcmp(s->columns[k].name, key->columns[i]) == 0)
			contract_collation(r->context->spec->connector->kind,
					   s->columns[k].native, collation,
					   sizeof collation);
	if (!collation[0])
		return 0;
	if (!fold_find(collation))
		rc = make_fold_of(r, key->child, tie->fields[i], collation, e);
	tie->folds[i] = fold_find(collation);
	tie->is_traceable &= tie->folds[i] != NULL;
	return rc;
}

static int locate_columns(struct graph_reading *r,
			  const struct foreign_key *key, struct orphan_tie *tie,
			  struct err *e)
{
	const struct connector_table *list = r->context->host.tables->list;
	const struct connector_table *child = &list[tie->child],
				     *parent = &list[tie->parent];
	int rc = 0;

	tie->is_traceable = true;
	tie->references_key = !keyless_is(parent->table);
	tie->moves_rows = tie->on_update == FOREIGN_KEY_CASCADE &&
			  (child->side->n_where || child->side->condition[0]);
	for (size_t i = 0; i < key->n && rc == 0; i++, tie->n++) {
		uint32_t *own = &tie->fields[i],
			 *other = &tie->parent_fields[i];

		if (!foreign_keys_field(child, key->columns[i], own) ||
		    !foreign_keys_field(parent, key->parent_columns[i],
					other)) {
			tie->is_traceable = tie->references_key = false;
			break;
		}
		const Synod__Definition__Field *f = child->table->fields[*own];

		tie->is_traceable &=
			is_plain_field(child->table, *own) &&
			is_plain_field(parent->table, *other) &&
			f->type == parent->table->fields[*other]->type;
		tie->references_key &= parent->table->fields[*other]->is_key;
		tie->moves_rows |=
			f->is_key && tie->on_update == FOREIGN_KEY_CASCADE;
		rc = find_fold(r, key, tie, i, e);
	}
	return rc;
}

/* -- foreign keys ---------------------------------------------------------- */
static int add_orphan_tie(struct graph_reading *r,
			  const struct foreign_key *key, struct err *e)
{
	const struct task_tables *tables = r->context->host.tables;
	struct orphan_graph *g = r->graph;
	struct orphan_tie tie = {.child = (size_t)(key->child - tables->list),
				 .on_delete = key->on_delete,
				 .on_update = key->on_update};

	if (!key->is_unlogged || !key->parent ||
	    (!tie.on_delete && !tie.on_update) ||
	    choose_table(r, key->child) != tie.child)
		return 0;
	tie.parent = choose_table(r, key->parent);
	const int rc = locate_columns(r, key, &tie, e);

	g->ties = mem_grow(g->ties, (g->n + 1) * sizeof *g->ties);
	g->ties[g->n++] = tie;
	return rc;
}

bool orphan_tie_changes(const struct orphan_tie *above,
			const struct orphan_tie *below)
{
	for (size_t i = 0; above->child == below->parent && i < above->n; i++)
		for (size_t k = 0; k < below->n; k++)
			if (above->fields[i] == below->parent_fields[k])
				return true;
	return false;
}

bool orphan_tie_fires(const struct orphan_tie *above,
		      const struct orphan_tie *below)
{
	if (above->child != below->parent)
		return false;
	if (above->on_delete == FOREIGN_KEY_CASCADE && below->on_delete)
		return true;
	return below->on_update && orphan_tie_changes(above, below);
}

static bool moves_descendants(const struct orphan_graph *g,
			      const struct orphan_tie *tie)
{
	for (size_t i = 0; i < g->n; i++)
		if (g->ties[i].moves_rows &&
		    orphan_tie_changes(tie, &g->ties[i]))
			return true;
	return false;
}

static void spread_moves(struct orphan_graph *g)
{
	for (bool has_news = true; has_news;) {
		has_news = false;
		for (size_t i = 0; i < g->n; i++) {
			struct orphan_tie *tie = &g->ties[i];

			if (!tie->moves_rows &&
			    tie->on_update == FOREIGN_KEY_CASCADE &&
			    moves_descendants(g, tie))
				has_news = tie->moves_rows = true;
		}
	}
}

/* A cascade within the table itself does not count. */
static bool has_delete_below(const struct orphan_graph *g, size_t table)
{
	for (size_t i = 0; i < g->n; i++) {
		const struct orphan_tie *tie = &g->ties[i];

		if (tie->parent == table && tie->on_delete &&
		    (tie->child != table ||
		     tie->on_delete != FOREIGN_KEY_CASCADE))
			return true;
	}
	return false;
}

/* A table that keeps deleted rows is scanned for a cascaded delete only if that
 * leads on to another change. */
static void drop_kept_deletes(struct orphan_graph *g,
			      const struct task_tables *tables)
{
	size_t n = 0;

	for (bool has_news = true; has_news;) {
		has_news = false;
		for (size_t i = 0; i < g->n; i++) {
			struct orphan_tie *tie = &g->ties[i];

			if (tie->on_delete != FOREIGN_KEY_CASCADE ||
			    !tables->list[tie->child].table->keeps_deleted ||
			    has_delete_below(g, tie->child))
				continue;
			tie->on_delete = FOREIGN_KEY_NO_ACTION;
			has_news = true;
		}
	}
	for (size_t i = 0; i < g->n; i++)
		if (g->ties[i].on_delete || g->ties[i].on_update)
			g->ties[n++] = g->ties[i];
	g->n = n;
}

static uint64_t digest_of_tie(const struct orphan_tie *tie)
{
	const uint64_t parts[] = {
		tie->child,
		tie->parent,
		tie->on_delete,
		tie->on_update,
		digest64(tie->fields, sizeof tie->fields),
		digest64(tie->parent_fields, sizeof tie->parent_fields)};

	return digest64(parts, sizeof parts);
}

static uint64_t digest_of_ties(const struct orphan_graph *g)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < g->n; i++)
		sum += digest_of_tie(&g->ties[i]);
	return sum;
}

static bool has_tie(const struct orphan_graph *g, const struct orphan_tie *tie)
{
	for (size_t i = 0; i < g->n; i++)
		if (g->ties[i].child == tie->child &&
		    digest_of_tie(&g->ties[i]) == digest_of_tie(tie))
			return true;
	return false;
}

static void keep_dropped_ties(struct orphan_graph *g,
			      const struct orphan_graph *former)
{
	for (size_t i = 0; former && i < former->n; i++) {
		struct orphan_tie tie = former->ties[i];

		if ((tie.is_dropped && former->is_used) || has_tie(g, &tie))
			continue;
		tie.is_dropped = true;
		g->ties = mem_grow(g->ties, (g->n + 1) * sizeof *g->ties);
		g->ties[g->n++] = tie;
	}
}

int orphan_graph_open(const struct reconcile_context *c, uint32_t task_id,
		      const struct orphan_graph *former,
		      struct orphan_graph **out, struct err *e)
{
	const struct task_tables *tables = c->host.tables;
	const struct table_keys_request request = {
		.spec = c->spec, .tables = tables->list, .n = tables->n};
	struct orphan_graph *g = mem_zero(1, sizeof *g);
	struct graph_reading r = {.context = c, .graph = g};

	g->is_written = mem_zero(tables->n + 1, sizeof *g->is_written);
	for (size_t i = 0; i < tables->n; i++) {
		g->is_written[i] = is_written_by(c, &tables->list[i], task_id);
		g->may_grow |= tables->list[i].shares_cascades;
	}
	arena_init(&r.arena, GRAPH_ARENA_BYTES);
	int rc = table_keys_read(&request, &r.arena, &r.found, e);

	for (size_t i = 0; rc == 0 && i < r.found.keys.n; i++)
		rc = add_orphan_tie(&r, &r.found.keys.list[i], e);
	arena_free(&r.arena);
	if (rc) {
		orphan_graph_close(g);
		return rc;
	}
	drop_kept_deletes(g, tables);
	keep_dropped_ties(g, former);
	spread_moves(g);
	g->digest = digest_of_ties(g);
	*out = g;
	return 0;
}

void orphan_graph_close(struct orphan_graph *g)
{
	if (!g)
		return;
	free(g->ties);
	free(g->is_written);
	free(g);
}

/* -- values ---------------------------------------------------------------- */
/* Padding is ignored. Two values that wrongly count as equal cost only a
 * lookup. */
static void put_referenced_text(const struct value *v, const struct fold *fold,
				struct value_buf *out)
{
	const uint8_t filler = v->type == VALUE_BYTES ? 0 : ' ';
	struct bytes text = v->bytes;

	while (text.len && text.data[text.len - 1] == filler)
		text.len--;
	if (fold)
		fold_text(fold, text, out);
	else if (text.len)
		value_buf_put(out, text.data, text.len);
	value_buf_varint(out, 0);
}

static void put_referenced(const struct value *v, const struct fold *fold,
			   struct value_buf *out)
{
	struct arena arena;

	if (v->type == VALUE_TEXT || v->type == VALUE_BYTES) {
		put_referenced_text(v, fold, out);
		return;
	}
	arena_init(&arena, GRAPH_ARENA_BYTES);
	const struct value canonical = canonical_value(v, &arena);

	value_write(out, &canonical);
	arena_free(&arena);
}

uint64_t orphan_tie_digest(const struct orphan_tie *tie, const uint32_t *fields,
			   const struct reader_row *row,
			   struct value_buf *scratch)
{
	scratch->len = 0;
	for (size_t i = 0; i < tie->n; i++) {
		if (fields[i] >= row->n_values)
			return ORPHAN_UNKNOWN_REFERENCE;
		const struct value *v = &row->values[fields[i]];

		if (v->state == VALUE_NULL)
			return ORPHAN_NO_REFERENCE;
		if (v->state != VALUE_SET || v->type == VALUE_CARGO)
			return ORPHAN_UNKNOWN_REFERENCE;
		put_referenced(v, tie->folds[i], scratch);
	}
	const uint64_t digest = digest64(scratch->data, scratch->len);

	return digest > ORPHAN_UNKNOWN_REFERENCE ? digest : ~digest;
}
