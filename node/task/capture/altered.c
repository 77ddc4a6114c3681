/* An ALTER that may have changed rows of a table of which a target keeps none.
 * To heal the table would tell that one all rows again. So the batch that
 * passes the ALTER names the table, and the ledger has each other copy compared
 * by itself (cluster/core/ledger/resync/drift/replica.c). A table whose
 * references are in doubt is named in the same way, and so is one that a crash
 * of its server may have changed. */
#include <stdlib.h>

#include "cluster/core/delivery/snapshot.h"
#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* A source may find one ALTER again with each statement in front of it. */
enum { TELL_AGAIN_US = 10 * 1000 * 1000 };

/* A source also reports a replaced table, which it resynchronizes. The task
 * cannot distinguish that from an ALTER, so the text must hold for both. */
static void tell_altered(const struct capture *c, uint32_t table_id)
{
	const struct catalog *catalog = c->spec->catalog;
	const struct catalog_table *t = catalog_table(catalog, table_id);
	const Synod__Definition__Side *rowless = lookup_rowless(t->table);
	struct err_subject about = {.table_id = table_id};

	if (!rowless)
		return;
	const uint32_t target_id = rowless->connection_id;

	task_event(
		c->ports, "table_altered", &about,
		"%.80s: an ALTER TABLE may have changed, added or removed rows without emitting changes; "
		"they are not re-sent to %.40s unless the table was replaced%s",
		t->table->name, catalog_name(catalog, target_id, ""),
		!snapshot_refusal(t, target_id) &&
				c->spec->level >= LEVEL_SNAPSHOT
			? " or you run `synodctl sync snapshot`"
			: "");
}

static void add_table(struct capture_altered *a, uint32_t table_id)
{
	for (size_t i = 0; i < a->n; i++)
		if (a->ids[i] == table_id)
			return;
	a->ids = mem_grow(a->ids, (a->n + 1) * sizeof table_id);
	a->ids[a->n++] = table_id;
}

void capture_altered_note(struct capture *c, uint32_t table_id)
{
	struct capture_altered *a = &c->altered;

	if (table_id != a->told_id ||
	    capture_now(c) - a->told_us > TELL_AGAIN_US) {
		tell_altered(c, table_id);
		a->told_id = table_id;
		a->told_us = capture_now(c);
	}
	add_table(a, table_id);
}

void capture_altered_references(struct capture *c)
{
	uint32_t table_id;

	while ((table_id = translate_take_suspect(c->translate)))
		add_table(&c->altered, table_id);
}

void capture_altered_end(struct capture *c)
{
	free(c->altered.ids);
	c->altered = (struct capture_altered){0};
}
