/* Rows that go, or change, with those that they refer to: the binlog does not
 * tell of them. The other sides do the same by themselves, at the same place of
 * the log. Only a load knows better: what it has read before comes behind it,
 * and brings back what went. So the tables that this may concern are compared
 * with the other sides, all at once, some time after the last row was read.
 * That begins when all that was on its way has arrived
 * (node/task/reconcile/compare/compare.h). Two-way tables are reviewed instead
 * (docs/internals/design/review.md).
 */
#include <string.h>

#include "connectors/mysql/capture.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum {
	/* Rows may be on their way so long after the last one was given. */
	CASCADE_LATE_MS = 30000,
};

static bool is_late(int64_t since_ms)
{
	return since_ms && wait_now_ms() - since_ms < CASCADE_LATE_MS;
}

static void suspect_child(struct capture_handle *h, size_t i)
{
	const struct connector_table *child = &h->setup.tables[i];
	struct position_table *t =
		position_find(&h->at.tables, child->table->id);
	bool is_reviewed = child->is_two_way && h->setup.level >= LEVEL_REVIEW;

	if (!t || t->is_missed || is_reviewed ||
	    !is_late(h->columns[i].read_ms))
		return;
	t->is_missed = true;
	t->is_cascaded = h->setup.level >= LEVEL_DEPLOYS;
	h->columns[i].missed = my_missed_cascaded;
	h->is_news = true;
	h->given_ms = 0;
}

static void follow_cascades(struct capture_handle *h, size_t i, bool *is_seen)
{
	const struct connector_table *tables = h->setup.tables;

	is_seen[i] = true;
	for (size_t j = 0; j < h->references.n; j++) {
		const struct foreign_key *r = &h->references.list[j];
		if ((!r->on_delete && !r->on_update) ||
		    !foreign_keys_is_same_table(r->parent, &tables[i]))
			continue;
		for (size_t child = 0; child < h->setup.n_tables; child++) {
			if (!foreign_keys_is_same_table(r->child,
							&tables[child]))
				continue;
			my_load_outdate_marks(h, child);
			suspect_child(h, child);
			if (!is_seen[child])
				follow_cascades(h, child, is_seen);
		}
	}
}

bool my_capture_may_cascade(const struct capture_handle *h)
{
	return is_late(h->read_ms);
}

void my_capture_cascade(struct capture_handle *h, size_t i)
{
	if (h->references.n == 0 ||
	    (!my_capture_may_cascade(h) && !h->loader.table))
		return;
	bool *is_seen = arena_alloc(&h->arena, h->setup.n_tables);
	memset(is_seen, 0, h->setup.n_tables);
	follow_cascades(h, i, is_seen);
}
