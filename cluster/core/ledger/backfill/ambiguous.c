#include "cluster/core/ledger/backfill/ambiguous.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/alerts/loss.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "proto/counter.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/retype.h"

/* With more rows in flight, one of them is assumed to have an old value. */
enum { SCAN_ROWS_MAX = 65536 };

/* One side of a table, before and after the revision. */
struct side_revision {
	const struct ledger_world *w;
	const struct catalog_table *table; /* before */
	const Synod__Definition__Table *next;
	const Synod__Definition__Side *was, *now;
	uint64_t seen_index; /* the side has echoed the entries up to it */
	int64_t time_us;
};

/* -- which column ---------------------------------------------------------- */
/* The name under which the field's values were last written to the side. */
static const char *find_written_name(const struct side_revision *s,
				     size_t field)
{
	const Synod__Definition__Field *f = s->table->table->fields[field];
	const Synod__Definition__Column *record = lookup_altered(s->was, field);

	if (f->is_retired)
		return retype_is_marked(f) ? "" : f->name;
	return record ? record->name : s->was->columns[field];
}

/* Has the side added the column again, and does it rejoin its old field? */
static bool has_rejoined(const struct side_revision *s, size_t field,
			 const char *name)
{
	const Synod__Definition__Column *was = lookup_altered(s->was, field);
	const Synod__Definition__Column *now = lookup_altered(s->now, field);

	return now && now->backfill > (was ? was->backfill : 0) &&
	       !(was &&
		 was->state == SYNOD__DEFINITION__COLUMN__STATE__EXPECTED) &&
	       strcmp(s->now->columns[field], name) == 0;
}

/* Does this revision give the name to a column that is not the field's? */
static bool is_name_taken(const struct side_revision *s, size_t field,
			  const char *name)
{
	const Synod__Definition__Column *was = lookup_altered(s->was, field);

	/* The field had the name only by assumption, while delivery was paused.
	 */
	if (was && !was->has_uncaptured &&
	    was->pending == SYNOD__DEFINITION__COLUMN__PENDING__ADD_OR_RENAME)
		return false;
	if (!s->was->columns[field][0] &&
	    (lookup_is_synced(s->was, name) || lookup_is_ignored(s->was, name)))
		return false;
	for (size_t i = 0; i < s->now->n_altered; i++) {
		const Synod__Definition__Column *c = s->now->altered[i];

		/* Such a side was not written since the name was reused. */
		if (s->was->last_column_id && !c->n_formers)
			continue;
		if (strcmp(c->name, name) == 0 && (c->field || c->type) &&
		    c->field != retype_follow(s->next, field) + 1)
			return true;
	}
	return false;
}

/* Has the side lost a counter, and cannot tell whether it was renamed? */
static bool has_lost_counter(const struct side_revision *s, size_t field)
{
	if (!counter_is(s->table->table->fields[field]) ||
	    !s->was->columns[field][0] ||
	    s->now->columns[retype_follow(s->next, field)][0])
		return false;
	for (size_t i = 0; i < s->now->n_altered; i++)
		if (s->now->altered[i]->pending ==
		    SYNOD__DEFINITION__COLUMN__PENDING__ADD_OR_RENAME)
			return true;
	return false;
}

/* -- what may have been written to it -------------------------------------- */
/* A capture reports NULL for a retired field. */
static bool has_value(const struct side_revision *s, struct bytes image,
		      size_t field)
{
	const struct change c = image_decode(image);
	struct value_reader in = value_reader(c.values);
	struct value v = {.state = VALUE_ABSENT};

	for (size_t i = 0; i <= field && field < c.n_values; i++)
		(void)value_read(&in, &v);
	return s->table->table->fields[field]->is_retired ? v.state == VALUE_SET
							  : value_is_told(&v);
}

static bool has_row_in_flight(const struct side_revision *s, size_t field)
{
	struct row_key at =
		backfill_key(KEY_ROW, s->table->table->id, (struct bytes){0});
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct bytes record;
	bool has_row = false;

	row_init(r);
	for (size_t n = 0;
	     !has_row && backfill_next_row(s->w->kv, &at, &record); n++) {
		row_found(r, &at, record);
		has_row = n == SCAN_ROWS_MAX ||
			  (row_last(r, s->was->connection_id) > s->seen_index &&
			   has_value(s, r->image, field));
	}
	row_free(r);
	free(r);
	return has_row;
}

static bool has_backfill_in_flight(const struct side_revision *s, size_t field)
{
	struct column_backfill b = {0};
	struct arena arena;
	bool is_receiver = false;

	arena_init(&arena, 1024);
	(void)backfill_find(s->w->kv, s->table->table->id, &arena, &b);
	for (size_t i = 0; i < b.n_requests; i++)
		is_receiver |=
			b.requests[i].field == field &&
			(b.requests[i].is_reused ||
			 b.requests[i].connection_id == s->was->connection_id);
	arena_free(&arena);
	return is_receiver;
}

/* -- notices --------------------------------------------------------------- */
static void raise_notice(const struct side_revision *s, const char *name,
			 const char *what)
{
	const struct loss loss = {.table_id = s->table->table->id,
				  .connection_id = s->was->connection_id,
				  .time_us = s->time_us};
	char text[TASK_TEXT_MAX];

	(void)snprintf(text, sizeof text, "column %.63s %s", name, what);
	(void)loss_raise(s->w, &loss, text);
}

static bool is_kept_elsewhere(const struct side_revision *s, size_t field)
{
	for (size_t i = 0; i < s->next->n_sides; i++)
		if (s->next->sides[i] != s->now &&
		    s->next->sides[i]->is_source &&
		    s->next->sides[i]->columns[field][0])
			return true;
	return false;
}

static void check_field(const struct side_revision *s, size_t field)
{
	const char *name = find_written_name(s, field);

	if (!name[0])
		return;
	const bool is_rejoined = has_rejoined(s, field, name);

	if (has_lost_counter(s, field))
		raise_notice(s, name,
			     "is a counter and may have been renamed, "
			     "so its latest increments may be missing");
	else if (is_rejoined && is_kept_elsewhere(s, field))
		raise_notice(s, name,
			     "was dropped and added again, "
			     "and gets the values that the other sides have");
	else if ((is_rejoined || is_name_taken(s, field, name)) &&
		 (has_backfill_in_flight(s, field) ||
		  has_row_in_flight(s, field)))
		raise_notice(
			s, name,
			"has replaced another of that name, and may have got "
			"values that the other sides wrote to the old one");
}

/* Synod alters the other sides of a mirror itself, in a safe order. */
static void check_side(struct side_revision *s, const struct ledger *l)
{
	const Synod__Definition__Sync *sync = s->table->sync;
	const uint32_t id = s->was->connection_id;

	s->now = lookup_side(s->next, id);
	if (!s->now || !s->now->n_altered || !s->was->is_source ||
	    (sync->mirrored_id && sync->mirrored_id != id))
		return;
	s->seen_index = memory_seen(l->memory, task_apply_id(sync->id, id));
	for (size_t i = 0; i < s->was->n_columns && i < s->now->n_columns; i++)
		check_field(s, i);
}

void ambiguous_note_revision(struct ledger *l, const struct ledger_world *w,
			     const struct catalog *after, int64_t time_us)
{
	struct side_revision s = {.w = w, .time_us = time_us};

	if (w->level < LEVEL_DEPLOYS)
		return;
	memory_load(l, w->kv);
	for (size_t i = 0; (s.table = catalog_at(w->catalog, i)); i++) {
		const struct catalog_table *next =
			catalog_current(after, s.table->table->id);

		if (!next || !s.table->is_current || !s.table->is_two_way)
			continue;
		s.next = next->table;
		for (size_t j = 0; j < s.table->table->n_sides; j++) {
			s.was = s.table->table->sides[j];
			check_side(&s, l);
		}
	}
}
