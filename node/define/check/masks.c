/* Warns of masked columns that another sync stores in clear. */
#include <string.h>

#include "node/define/check/internal.h"
#include "proto/capture_mask.h"
#include "proto/lookup.h"

static uint32_t database_of(const struct compile *c,
			    const Synod__Definition__Side *s)
{
	const Synod__Definition__Connection *k =
		lookup_connection(c->out, s->connection_id);

	return k && k->same_as ? k->same_as : s->connection_id;
}

static bool reads_column(const Synod__Definition__Side *s, const char *table,
			 const char *column)
{
	for (size_t i = 0; i < s->n_references; i++)
		if (strcmp(s->references[i]->table, table) == 0 &&
		    strcmp(s->references[i]->by->name, column) == 0)
			return true;
	return strcmp(s->table, table) == 0 &&
	       (masks_captures_in_clear(s, column) ||
		(s->is_target && lookup_is_synced(s, column)));
}

static bool stores_column(const struct compile *c,
			  const Synod__Definition__Sync *sync,
			  const Synod__Definition__Side *masked,
			  const char *column)
{
	for (size_t i = 0; i < sync->n_tables; i++)
		for (size_t j = 0; j < sync->tables[i]->n_sides; j++) {
			const Synod__Definition__Side *s =
				sync->tables[i]->sides[j];

			if (reads_column(s, masked->table, column) &&
			    database_of(c, s) == database_of(c, masked))
				return true;
		}
	return false;
}

static void warn_of_side(struct compile *c, const Synod__Definition__Sync *own,
			 const Synod__Definition__Side *s)
{
	for (size_t i = 0; s->n_mappings && i < s->n_columns; i++) {
		if (!capture_mask_is_on(s, i) || !s->columns[i][0])
			continue;
		for (size_t j = 0; j < c->out->n_syncs; j++)
			if (stores_column(c, c->out->syncs[j], s,
					  s->columns[i]))
				line_add(
					c->plan, LINE_WARNING,
					(struct line_subject){"sync",
							      own->name},
					"column %s of %s is masked at capture, but sync %s stores it in clear; "
					"mask or exclude it there too",
					s->columns[i], s->table,
					c->out->syncs[j]->name);
	}
}

void check_masked_columns(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *sync = c->out->syncs[i];

		for (size_t j = 0; j < sync->n_tables; j++)
			warn_of_side(c, sync, sync->tables[j]->sides[0]);
	}
}
