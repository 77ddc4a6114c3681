/* Tables whose rows may have other values by an ALTER: no change in the stream
 * tells them. What the catalog had when the position was made is in the
 * position, so it is noticed whoever reads the source next; and it is looked at
 * now and then while the stream flows. Such a table heals, unless the task sees
 * to it (capture_hand_over). */
#include "connectors/postgres/capture.h"

#include <stdlib.h>

#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

static struct altered_spec altered_of(const struct capture_handle *h)
{
	return (struct altered_spec){.options = &h->options,
				     .tables = h->schemas,
				     .n = h->setup.n_tables,
				     .planned = h->setup.tables};
}

struct position_shape pg_capture_shape(const struct capture_handle *h, size_t i)
{
	const struct connector_table *t = &h->setup.tables[i];

	return pg_altered_shape(&h->altered[i], t, t->table->n_fields);
}

/* With a stored layout, capture_catalog.c judges the columns by their identity.
 * Without one, the position has only digests that go by names. */
static enum altered judge_altered(const struct capture_handle *h, size_t i,
				  const struct position_table *at,
				  const struct altered_table *now)
{
	const bool is_tracked =
		h->tracker.tables[i].is_restored ||
		(h->is_streaming && layout_is_reported(&h->setup));

	if (!at || h->schemas[i].is_dropped ||
	    at->shape.n > h->setup.tables[i].table->n_fields)
		return ALTERED_NOT;
	if (is_tracked)
		return pg_altered_has_other_leaves(at->shape.leaves, now)
			       ? ALTERED_VALUES
			       : ALTERED_NOT;
	const struct position_shape shape =
		pg_altered_shape(now, &h->setup.tables[i], at->shape.n);

	return pg_altered_judge(&at->shape, &shape, now);
}

/* A column that was dropped and made anew under its name has lost what it held.
 * Where the sides may differ on purpose, nobody can give it back. */
static int check_same_columns(struct capture_handle *h, struct err *e)
{
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct position_table *at = position_find(
			&h->at.tables, h->setup.tables[i].table->id);
		if (at && at->state == POSITION_FOLLOWED &&
		    judge_altered(h, i, at, &h->altered[i]) == ALTERED_COLUMNS)
			return err_set_about(
				e, ERR_SCHEMA, h->schemas[i].path, NULL,
				"table %s: a replicated column was dropped and "
				"re-created or replaced, so its values may now "
				"differ from the other sides; check and "
				"restore them, then resume the table",
				h->schemas[i].path);
	}
	return 0;
}

/* A load begins anew; what went out with it before differs. A table that was
 * begun without one may differ on purpose, and is left alone. A column that was
 * dropped and made anew under its name has lost what it held, and the other
 * sides still have that. */
void pg_capture_heal_altered(struct capture_handle *h)
{
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		struct position_table *at = position_find(
			&h->at.tables, h->setup.tables[i].table->id);
		enum altered what = judge_altered(h, i, at, &h->altered[i]);
		if (what == ALTERED_NOT || (what == ALTERED_COLUMNS &&
					    tracker_is_behind(&h->tracker, i)))
			continue;
		const bool heals = !capture_hand_over(&h->setup, i);
		if (at->state == POSITION_FOLLOWED)
			continue;
		if (heals && what == ALTERED_COLUMNS)
			at->resync = POSITION_RESTORING;
		else if (heals && at->resync == POSITION_IN_SYNC)
			at->resync = POSITION_RESYNCING;
		position_renew(at);
	}
}

void pg_capture_heal_one(struct capture_handle *h, size_t i)
{
	struct position_table *at =
		position_find(&h->at.tables, h->setup.tables[i].table->id);

	if (!at || at->resync != POSITION_IN_SYNC ||
	    at->state == POSITION_FOLLOWED)
		return;
	at->resync = POSITION_RESYNCING;
	h->is_heal_due = true;
	h->given_lsn = 0;
}

int pg_capture_restart_to_heal(struct err *e)
{
	return err_set(e, ERR_BUSY,
		       "some changes to a table were not in the replication "
		       "stream; Synod resynchronizes the table automatically");
}

int pg_capture_read_altered(struct capture_handle *h, struct err *e)
{
	const struct altered_spec spec = altered_of(h);

	int error = pg_altered_read(&h->side, &spec, &h->schema_arena,
				    &h->altered, e);
	if (!error)
		error = pg_capture_track(h, e);
	return error || layout_is_reported(&h->setup)
		       ? error
		       : check_same_columns(h, e);
}

int pg_capture_has_new_files(struct capture_handle *h, const struct position *p,
			     struct err *e)
{
	const struct altered_spec spec = altered_of(h);
	const int error = pg_altered_read(&h->side, &spec, &h->schema_arena,
					  &h->altered, e);

	for (size_t i = 0; i < h->setup.n_tables && !error; i++) {
		const struct position_table *t =
			position_find(&p->tables, h->setup.tables[i].table->id);

		if (t && t->shape.files && !h->schemas[i].is_dropped &&
		    t->shape.files != pg_capture_shape(h, i).files)
			return 1;
	}
	return error;
}

/* -- while it flows -------------------------------------------------------- */
static bool became_wider(const struct capture_handle *h, size_t i,
			 const struct schema_table *now, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	bool stops = !layout_is_reported(&h->setup) && t->stops_at_news &&
		     !t->is_width_free;

	for (size_t j = 0; j < t->table->n_fields && stops; j++) {
		const char *name = t->side->columns[j];
		const struct schema_column *a =
			pg_schema_find(&h->schemas[i], name);
		const struct schema_column *b = pg_schema_find(now, name);
		if (!a || !b || !pg_schema_is_wider(a, b))
			continue;
		err_set_about(e, ERR_SCHEMA, now->path, name,
			      "table %s: column %s was widened from %s",
			      now->path, name, a->native);
		return true;
	}
	return false;
}

/* The next start says what follows, from what it finds. But what is wider is
 * known here alone, and the other sides have to be first. */
static int look_at(struct capture_handle *h, size_t i,
		   const struct altered_table *now, struct err *e)
{
	struct position_table *at =
		position_find(&h->at.tables, h->setup.tables[i].table->id);
	struct schema_table schema;

	if (!at || h->schemas[i].is_dropped ||
	    (at->state == POSITION_FOLLOWED &&
	     !lookup_rowless(h->setup.tables[i].table)))
		return 0;
	const struct position_shape shape =
		pg_altered_shape(now, &h->setup.tables[i], at->shape.n);
	enum altered what = judge_altered(h, i, at, now);
	if (what == ALTERED_NOT) {
		at->shape = shape;
		return 0;
	}
	bool is_read = !pg_schema_read(&h->side, h->schemas[i].path,
				       &h->look_arena, &schema, NULL);
	/* That a column is gone the stream says, behind what it had; not that
	 * it was made anew. */
	if (what == ALTERED_COLUMNS &&
	    (!is_read || pg_schema_match(&schema, &h->setup.tables[i], NULL)))
		return 0;
	if (is_read && became_wider(h, i, &schema, e))
		return ERR_SCHEMA;
	return err_set(e, ERR_BUSY,
		       "table %s was altered; checking its new schema; no "
		       "action is needed",
		       h->schemas[i].path);
}

int pg_capture_defer_altered(struct capture_handle *h, struct err *e)
{
	const struct altered_spec spec = altered_of(h);

	return pg_altered_defer_sum(&h->side, &spec, e);
}

/* Only a row from before the horizon tells VACUUM FULL from an ALTER, and a
 * small table that is written soon has none. So its horizon has to follow. */
static void advance_horizons(struct capture_handle *h, const PGresult *summed)
{
	const uint32_t horizon =
		(uint32_t)strtoull(PQgetvalue(summed, 0, 1), NULL, 10);

	for (size_t i = 0; i < h->tracker.n; i++)
		if (h->tracker.tables[i].is_written)
			tracker_confirm(&h->tracker, i, horizon);
}

int pg_capture_look_altered(struct capture_handle *h, const PGresult *summed,
			    struct err *e)
{
	const struct altered_spec spec = altered_of(h);
	struct altered_table *now;
	const uint64_t sum =
		summed ? strtoull(PQgetvalue(summed, 0, 0), NULL, 10) : 0;
	int error = 0;

	if (h->is_heal_due && h->given_lsn && !h->loader.table)
		return pg_capture_restart_to_heal(e);
	arena_clear(&h->look_arena);
	if (summed && sum == h->altered_sum)
		advance_horizons(h, summed);
	else
		h->check_stamp = 0; /* in case the following reads fail */
	if (!summed || sum == h->altered_sum ||
	    pg_altered_read(&h->side, &spec, &h->look_arena, &now, NULL))
		return 0;
	for (size_t i = 0; i < h->setup.n_tables && !error; i++)
		error = look_at(h, i, &now[i], e);
	if (error)
		return error;
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		struct altered_table *again = NULL;

		arena_clear(&h->arena);
		if (now[i].signature != h->altered[i].signature &&
		    pg_capture_observe(h, i, &again, NULL))
			return 0;
	}
	h->altered_sum = sum;
	return 0;
}
