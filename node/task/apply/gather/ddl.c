/* Schema changes and logical messages on their way to a target that publishes
 * them. Those of an entry are held by a placeholder row that is never written,
 * so that they are grouped, split and read again exactly as rows are. */
#include "node/task/apply/gather/internal.h"
#include "proto/ddl.pb-c.h"
#include "proto/lookup.h"

#define DDL_ORDINAL UINT32_MAX /* of a placeholder row */

/* What one end of an entry has for this target. */
struct selection {
	Synod__Ddl__Changes changes;
	const struct connector_table *table; /* of any of them */
};

static const struct connector_table *table_of(const struct apply *a,
					      const Synod__Ddl__Change *c)
{
	const struct connector_table *t =
		task_tables_find(&a->tables, c->table_id);

	return t ? t : task_tables_behind(&a->tables, c->table_id);
}

/* A statement about the server or a database goes to the targets that get a
 * table of it. */
static bool is_for_target(const struct apply *a, const Synod__Ddl__Changes *all,
			  const Synod__Ddl__Change *c)
{
	if (c->table_id)
		return table_of(a, c) != NULL;
	for (size_t i = 0; i < all->n_list; i++)
		if (table_of(a, all->list[i]) &&
		    (!c->database[0] ||
		     strcmp(c->database, all->list[i]->database) == 0))
			return true;
	return false;
}

static struct selection
select_changes(struct apply *a, const Synod__Ddl__Changes *all, bool is_leading)
{
	struct selection s = {.changes = SYNOD__DDL__CHANGES__INIT};

	s.changes.list = arena_zero(&a->group.arena, all->n_list + 1,
				    sizeof(Synod__Ddl__Change *));
	for (size_t i = 0; i < all->n_list; i++) {
		Synod__Ddl__Change *c = all->list[i];

		if ((c->is_leading != 0) != is_leading ||
		    !is_for_target(a, all, c))
			continue;
		s.changes.list[s.changes.n_list++] = c;
		if (c->table_id)
			s.table = table_of(a, c);
	}
	return s;
}

static bool is_after(const struct origin_place *row,
		     const Synod__Ddl__Message *m)
{
	if (row->commit_before != m->commit_before)
		return row->commit_before > m->commit_before;
	return row->order > m->rows_before;
}

/* Uses only the entry, and not which of its rows are delivered, so that each
 * attempt gives a message the same place. */
static void order_messages(const struct task_entry *entry,
			   const Synod__Ddl__Changes *all)
{
	struct origin_reader r;
	uint32_t ordinal = 0;

	origin_reader_init(&r, entry->origins);
	for (size_t i = 0; i < all->n_messages;) {
		const struct change_origin *o = origin_read(&r, ordinal);
		const bool is_end =
			r.in.is_bad || r.past.next_ordinal <= ordinal;

		if (is_end || (o && is_after(&o->place, all->messages[i])))
			all->messages[i++]->ordinal = ordinal;
		else
			ordinal++;
	}
}

static void push_placeholder(struct apply *a, const struct task_entry *entry,
			     const struct selection *s, bool is_leading)
{
	struct target_group *g = &a->group;
	const size_t len = synod__ddl__changes__get_packed_size(&s->changes);
	uint8_t *packed = arena_alloc(&g->arena, len);

	synod__ddl__changes__pack(&s->changes, packed);
	*group_push(g) = (struct apply_row){
		.table = s->table,
		.index = entry->index,
		.ordinal = DDL_ORDINAL,
		.change = {.whole = {packed, len}, .is_early = is_leading},
		.is_interposed = is_leading && g->open};
	g->is_excluded[g->n - 1] = true;
}

int ddl_take(struct apply *a, const struct task_entry *entry, bool is_leading)
{
	if (entry->schema_changes.len == 0)
		return 0;
	Synod__Ddl__Changes *all = synod__ddl__changes__unpack(
		NULL, entry->schema_changes.len, entry->schema_changes.data);

	if (!all)
		return ERR_CORRUPT;
	struct selection s = select_changes(a, all, is_leading);

	if (is_leading && all->n_messages && a->tables.n + a->tables.n_behind &&
	    lookup_takes_part(apply_sync(a), entry->source_id)) {
		order_messages(entry, all);
		s.changes.messages = all->messages;
		s.changes.n_messages = all->n_messages;
		s.table = s.table ? s.table : a->tables.list;
	}
	if (s.table)
		push_placeholder(a, entry, &s, is_leading);
	synod__ddl__changes__free_unpacked(all, NULL);
	return 0;
}

static bool is_placeholder(const struct apply_row *row)
{
	return row->ordinal == DDL_ORDINAL && !row->change.op;
}

void ddl_fill(struct apply *a, struct apply_group *out)
{
	struct target_group *g = &a->group;
	size_t n = 0;

	for (size_t i = 0; i < g->n_complete; i++)
		n += is_placeholder(&g->rows[i]);
	if (n == 0)
		return;
	struct apply_ddl *list = arena_zero(&g->arena, n, sizeof *list);

	out->ddl = list;
	for (const struct apply_row *r = g->rows; out->n_ddl < n; r++)
		if (is_placeholder(r))
			list[out->n_ddl++] = (struct apply_ddl){
				.table = r->table,
				.packed = r->change.whole,
				.index = r->index,
				.is_leading = r->change.is_early,
				.is_interposed = r->is_interposed};
}
