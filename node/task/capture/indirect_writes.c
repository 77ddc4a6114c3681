/* A source can receive another sync's writes through a link that the plan does
 * not know, such as the server's own replication. Those are not captured where
 * they could travel in a cycle (docs/internals/design/chains.md), so the
 * operator has to be told. */
#include <string.h>

#include "cluster/core/ledger/foreign_echo.h"
#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

static bool writes_table(const Synod__Definition__Sync *sync,
			 uint32_t connection_id, const char *name)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(sync->tables[i], connection_id);

		if (side && strcmp(side->table, name) == 0)
			return true;
	}
	return false;
}

void capture_check_writer(struct capture *c, uint32_t task_id)
{
	const struct catalog *catalog = c->spec->catalog;
	const uint32_t there = task_connection(task_id);

	if (!task_id || there == capture_connection(c) ||
	    task_id == c->checked_writer ||
	    c->connector_status.standing.e.code ||
	    c->spec->level < LEVEL_COMPLETE_LOG)
		return;
	c->checked_writer = task_id;
	const Synod__Definition__Sync *writer =
		catalog_sync(catalog, task_sync(task_id));

	for (size_t i = 0; writer && i < c->tables.n; i++) {
		const struct connector_table *t = &c->tables.list[i];
		struct err e = {0};

		if (t->echoes.sync_id == writer->id ||
		    echo_is_forwarded(&t->echoes, task_id) ||
		    !writes_table(writer, there, t->side->table))
			continue;
		const char *name = catalog_connection(catalog, there)->name;

		(void)err_set(
			&e, ERR_INVALID,
			"the rows that sync %s writes to %s also appear in %s here, and sync %s skips them; "
			"read the table through connection %s",
			writer->name, name, t->side->table,
			catalog_sync(catalog, t->echoes.sync_id)->name, name);
		capture_warn(c, &e);
		return;
	}
}

struct writer_cursor {
	uint32_t source_id, task_id;
};

static void read_next_writer(const struct kv *kv, void *arg)
{
	struct writer_cursor *at = arg;

	at->task_id = foreign_echo_next(kv, at->source_id, at->task_id);
}

void capture_check_past_writers(struct capture *c)
{
	struct writer_cursor at = {.source_id = capture_connection(c)};

	if (!c->ports->state)
		return;
	do {
		c->ports->state(c->ports->ctx, read_next_writer, &at);
		capture_check_writer(c, at.task_id);
	} while (at.task_id);
}
