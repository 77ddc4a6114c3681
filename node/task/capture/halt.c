#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/interface/shape.h"
#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum { FOLLOW_TIMES = 12 };

/* A halt that began anew, with nothing of the stream between, is the same one:
 * a source that stops at the same change for ever ends as a pause. */
static bool is_same_halt(const struct capture_halt *h, uint32_t table_id,
			 int64_t now_us)
{
	return h->table_id == table_id &&
	       now_us < h->until_us + (int64_t)LIMIT_EVOLVE_MS * 1000;
}

static bool has_command(const char *text)
{
	return strstr(text, "run: ") != NULL;
}

/* The stream has to go on without it; the state says why. */
static void pause_halted(struct capture *c, const struct connector_table *table,
			 const struct err *why, const char *further)
{
	struct err e = *why;
	char last[TASK_TEXT_MAX / 2 + 1];

	/* The reason of a pause is short. The two texts share it, unless one
	 * has a command, which needs most of the room. */
	advice_copy(last, sizeof last, further);
	if (has_command(why->text))
		e.code = ERR_SCHEMA;
	else
		err_reword(&e, ERR_SCHEMA, "%.*s; %s", TASK_TEXT_MAX / 2,
			   why->text, has_command(further) ? further : last);
	capture_pause_table(c, table, &e);
}

static Synod__Definition__Sync__Schema
schema_of(const struct capture *c, const struct connector_table *table)
{
	return catalog_table(c->spec->catalog, table->table->id)->sync->schema;
}

/* May the table go on by itself with what its sides have now? */
static bool is_evolved(const struct capture *c,
		       const struct connector_table *table)
{
	return table->stops_at_news && c->ports->evolve &&
	       schema_of(c, table) != SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
}

/* Where a new column only has to be known, no other system is waited for: it
 * takes longer when the cluster does. */
static int64_t patience_us(const struct capture *c,
			   const struct connector_table *table,
			   const struct err *e)
{
	bool is_known_only =
		e->about.is_news &&
		schema_of(c, table) == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW;

	return (int64_t)LIMIT_EVOLVE_MS * 1000 *
	       (is_known_only ? FOLLOW_TIMES : 1);
}

/* Of several syncs that have the table, the first one behind this one that the
 * error concerns and that may go on by itself; NULL: none. */
static const struct connector_table *next_form(const struct capture *c,
					       const char *table,
					       const struct err *e,
					       const struct connector_table *t)
{
	do
		t = capture_form_next(c, table, e, t);
	while (t && !is_evolved(c, t));
	return t;
}

enum batches { BATCHES_IN_FLIGHT, BATCHES_LOST, BATCHES_LOGGED };

/* Lost batches are read again after the halt, which then recurs. */
static enum batches check_batches(struct capture *c)
{
	window_expire(&c->window, capture_now(c));
	c->ledger.len = 0;
	if (!window_is_known(&c->window) ||
	    c->ports->position(c->ports->ctx, c->spec->id, &c->ledger) <
		    window_last_index(&c->window))
		return BATCHES_IN_FLIGHT;
	return bytes_compare(value_buf_view(&c->ledger),
			     value_buf_view(&c->proposed))
		       ? BATCHES_LOST
		       : BATCHES_LOGGED;
}

/* -- a shape that the source has reported ---------------------------------- */
void capture_halt_note(void *ctx, const struct capture_shape *shape)
{
	struct capture_halt *h = &((struct capture *)ctx)->halt;

	if (h->shape)
		arena_free(&h->arena);
	h->shape = NULL;
	if (!shape)
		return;
	arena_init(&h->arena, 4096);
	h->shape = capture_shape_copy(shape, &h->arena);
}

/* The revision must follow every change of the old shape in the log. It depends
 * only on the cluster, so there is no deadline. */
static bool waits_for_revision(struct capture *c,
			       const struct connector_table *table)
{
	struct capture_halt *h = &c->halt;
	struct err e = {0};
	const enum batches batches = check_batches(c);

	if (batches != BATCHES_LOGGED)
		return batches == BATCHES_IN_FLIGHT;
	if (c->ports->reshape(c->ports->ctx, h->shape, &e) >= 0)
		return true;
	if (e.about.column[0])
		memcpy(h->why.about.column, e.about.column, ERR_COLUMN_MAX);
	h->why.about.table_id = h->shape->table_id;
	pause_halted(c, table, &h->why, e.text);
	return false;
}

/* -- the halt -------------------------------------------------------------- */
static bool begin_evolution(struct capture *c, const struct err *e)
{
	const struct connector_table *named = task_tables_about(&c->tables, e);
	struct capture_halt *h = &c->halt;
	int64_t now_us = capture_now(c);

	/* A gap of a table without a load is no change of its schema. */
	if (named && c->is_gap && c->handle &&
	    c->spec->level < LEVEL_COMPLETE_LOG &&
	    catalog_is_load_off(
		    catalog_table(c->spec->catalog, named->table->id)->sync))
		return false;
	if (named)
		named = next_form(c, named->side->table, e, NULL);
	if (!named)
		return false;
	if (!is_same_halt(h, named->table->id, now_us)) {
		h->until_us = now_us + patience_us(c, named, e);
		h->lacks_nothing = false;
	}
	h->is_on = true;
	h->table_id = h->asked_id = named->table->id;
	h->why = *e;
	return true;
}

bool capture_halt_begin(struct capture *c, const struct err *e)
{
	struct capture_halt *h = &c->halt;

	h->is_draining = !h->shape && e->about.is_away && c->window.n;
	if (!h->shape && !h->is_draining)
		return begin_evolution(c, e);
	if (h->shape)
		h->asked_id = h->shape->table_id;
	h->is_on = true;
	h->why = *e;
	return true;
}

/* A paused table is not read again, so its last changes must be in the log
 * before the pause. */
static bool waits_for_last_changes(struct capture *c)
{
	const enum batches batches = check_batches(c);
	const struct err why = c->halt.why;

	c->halt.is_on = c->halt.is_draining = batches == BATCHES_IN_FLIGHT;
	if (batches == BATCHES_LOGGED && !begin_evolution(c, &why))
		(void)capture_pause_named(c, &why);
	return c->halt.is_on;
}

bool capture_halt_waits(struct capture *c)
{
	struct capture_halt *h = &c->halt;
	const struct connector_table *table =
		task_tables_find(&c->tables, h->asked_id);
	struct err e = {0};

	if (h->is_draining)
		return waits_for_last_changes(c);
	h->is_on = false;
	if (!table)
		return false;
	if (h->shape) {
		h->is_on = waits_for_revision(c, table);
		return h->is_on;
	}
	int rc = c->ports->evolve(c->ports->ctx, h->asked_id,
				  h->why.about.column, &e);
	/* That a column is wider a source says once, for all of them. */
	const struct connector_table *next =
		rc > 0 && !h->why.about.is_news
			? next_form(c, table->side->table, &h->why, table)
			: NULL;
	if (next) {
		h->asked_id = next->table->id;
		h->is_on = true;
		return true;
	}
	h->lacks_nothing |= rc > 0;
	if (rc > 0 && capture_now(c) < h->until_us)
		return false;
	if (rc >= 0 && capture_now(c) < h->until_us) {
		h->is_on = true;
		return true;
	}
	if (rc >= 0 && h->lacks_nothing)
		snprintf(e.text, sizeof e.text,
			 "the other sides are not missing any column");
	else if (rc >= 0)
		snprintf(
			e.text, sizeof e.text,
			"the other sides did not get the schema change within %d s",
			LIMIT_EVOLVE_MS / 1000);
	pause_halted(c, table, &h->why, e.text);
	h->table_id = 0;
	return false;
}

/* Rows that were read do not count, because the load of a table without a key
 * begins again after each halt. */
void capture_halt_forget(struct capture *c)
{
	struct change_reader r;
	struct change_txn txn;

	c->halt.is_on = false;
	change_reader_init(&r, value_buf_view(&c->writer.buf));
	while (c->halt.table_id && change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_LOCAL || txn.kind == TXN_SEGMENT ||
		    txn.kind == TXN_ECHO)
			c->halt.table_id = 0;
}
