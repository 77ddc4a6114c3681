/* A migration that rebuilds a table drops the capture triggers with it, and the
 * capture reports that only when the schema has come to rest. Until then, a
 * replicated row would overwrite uncaptured writes unnoticed.
 *
 * So the target is reopened when a captured table or its triggers are replaced.
 * The task then reads each row before it writes it, until the capture has shown
 * that it works (node/task/apply/conflict/overwrite.c). */
#include <stdio.h>
#include <strings.h>

#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/triggers.h"
#include "proto/definition.pb-c.h"

/* A table that was renamed away has taken its triggers along. */
static bool has_triggers(const struct triggers *g, const struct applied *t)
{
	struct listed trigger = {0};
	char prefix[64];

	(void)snprintf(prefix, sizeof prefix, "_synod_%lld_t%u_",
		       (long long)g->id, t->ct->table->id);
	return sqlite_listing_next(&g->listing, prefix, &trigger) &&
	       strcasecmp(trigger.table, t->name) == 0;
}

/* Sums the tables' generations, which change when triggers are reinstalled.
 * 1: a captured table has none now. */
static int inspect_tables(struct apply_handle *h, uint64_t *generations,
			  struct err *e)
{
	struct triggers g = {.db = h->db, .id = h->capture.id};
	int rc = sqlite_listing_read(&g.listing, h->db, "trigger", e);
	bool lacks_triggers = false;

	for (size_t i = 0; i < h->n_tables && rc == 0; i++) {
		const struct applied *t = &h->tables[i];
		uint64_t generation = 0;

		if (!t->ct->is_two_way)
			continue;
		/* Synod's own tables may have been dropped as well. */
		lacks_triggers |=
			sqlite_triggers_generation(&g, t->ct->table->id,
						   &generation, NULL) ||
			(generation && !has_triggers(&g, t));
		*generations += generation;
	}
	sqlite_listing_clear(&g.listing);
	return rc ? rc : lacks_triggers;
}

int sqlite_watch_triggers(struct apply_handle *h, struct err *e)
{
	uint64_t generations = 0;
	int64_t version = 0;

	if (!h->capture.id)
		return 0;
	int rc = sqlite_db_number(h->db, "PRAGMA schema_version", 0, &version,
				  e);

	if (rc || version == h->watched.version)
		return rc;
	rc = inspect_tables(h, &generations, e);
	if (rc < 0)
		return rc;
	/* The rows of a handle's first write have been read in any case. */
	if (h->watched.version && (rc || generations != h->watched.generations))
		return err_set(
			e, ERR_CLOSED,
			"reopening %s because a table has lost its triggers; "
			"no action is needed",
			h->db->options.path);
	h->watched.version = version;
	h->watched.generations = generations;
	return 0;
}
