/* Changes a link in a system that stores its links itself. It has no connector
 * state, so an undo takes the old values from the repair journal. */
#include "base/check.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/diff/link_inner.h"

enum { DIRECT_ARENA_BYTES = 4096 };

struct journal_search {
	const struct connector_table *table;
	struct link_entry link;
	struct arena arena;
};

/* Lowers *n to the number of values. */
static const struct value *copy_journaled(struct bytes image,
					  struct arena *arena, size_t *n)
{
	const struct change c = image_decode((struct bytes){
		arena_copy(arena, image.data, image.len), image.len});
	struct value *values =
		arena_zero(arena, c.n_values + 1, sizeof *values);

	CHECK(change_values(&c, values) == 0);
	*n = c.n_values < *n ? c.n_values : *n;
	return values;
}

static void find_overwrites(const struct kv *kv, void *arg)
{
	struct journal_search *s = arg;
	const uint32_t table_id = s->table->table->id;
	struct repair_record entry = {0};

	while (repair_journal_next(kv, entry.id, &entry)) {
		struct repair_row row = {
			.repair_id = entry.id,
			.table_id = table_id,
			.name = replaced_row_name(table_id, s->link.key, 0)};

		if (!repair_journal_find_row(kv, &row) ||
		    row.connection_id != s->table->side->connection_id ||
		    !image_is_row(row.before) || !image_is_row(row.after))
			continue;
		struct link_overwrite o = {.older = s->link.overwrites,
					   .n = SIZE_MAX};

		o.before = copy_journaled(row.before, &s->arena, &o.n);
		o.after = copy_journaled(row.after, &s->arena, &o.n);
		s->link.overwrites = arena_copy(&s->arena, &o, sizeof o);
	}
}

int link_write_direct(const struct link_work *w, const struct change_record *r,
		      struct err *e)
{
	struct journal_search s = {.table = &r->side->table, .link = r->link};

	arena_init(&s.arena, DIRECT_ARENA_BYTES);
	if (r->action == LINK_UNDO)
		(void)w->ports.state(w->ports.ctx, find_overwrites, &s);
	const int rc = r->side->spec.connector->links->write(
		r->side->handle, r->action, &s.link, e);

	arena_free(&s.arena);
	return rc;
}
