#include "connectors/common/stream/tracker.h"

#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

enum { ARENA_BYTES = 256 };

/* `from` may borrow from the arena. */
static void copy_layout(struct layout *to, const struct layout *from,
			struct arena *arena)
{
	struct value_buf buf = {0};

	layout_write(from, &buf);
	arena_clear(arena);
	const bool is_valid = layout_read(to, value_buf_view(&buf), arena);

	CHECK(is_valid);
	value_buf_free(&buf);
}

static void review_table(struct tracker *t, struct tracked_table *table)
{
	if (layout_is_reported(t->setup)) {
		table->is_pending =
			layout_review(&table->layout) ||
			layout_has_awaited_key(&table->layout, t->setup);
	} else {
		table->is_pending = layout_check(&table->layout, NULL) != 0;
		if (!table->is_pending)
			layout_accept(&table->layout);
	}
	t->may_be_pending |= table->is_pending;
}

/* -- the position ---------------------------------------------------------- */
static bool hides_column(const struct layout *l)
{
	for (size_t i = 0; i < l->n; i++) {
		const struct layout_column *c = &l->columns[i];

		if (c->field ? lookup_is_mapped(l->table->table, c->field - 1)
			     : !c->column.is_generated &&
				       layout_is_defined(l, c->column.name))
			return true;
	}
	return false;
}

/* Otherwise the catalog's columns are paired with the fields by name. An
 * excluded or masked one may have taken a field's name by then. */
static bool is_usable(const struct layout *l)
{
	const Synod__Definition__Table *table = l->table->table;
	const bool may_await = hides_column(l);

	for (size_t i = 0; i < table->n_fields; i++)
		if (!table->fields[i]->is_retired && !layout_find_field(l, i) &&
		    (table->fields[i]->is_key || !may_await))
			return false;
	return true;
}

/* A table can get a new ID while the stream is far behind the catalog. */
static void inherit_layout(const struct tracker *t, struct tracked_table *table)
{
	for (size_t i = 0; i < t->position->n && !table->is_restored; i++) {
		const struct position_table *at = &t->position->list[i];
		struct layout l = table->layout;

		if (!layout_is_of(position_layout(at), l.table->side->table) ||
		    capture_is_paused(t->setup, at->id) ||
		    !layout_read(&l, position_layout(at), &table->layout_arena))
			continue;
		table->is_restored = is_usable(&l);
		if (table->is_restored)
			table->layout = l;
	}
}

static int restore_layout(struct tracker *t, struct tracked_table *table,
			  struct err *e)
{
	const struct connector_table *defined = table->layout.table;
	const struct position_table *at =
		position_find(t->position, defined->table->id);

	if (!at && !rebuilt_is_own_copy(defined->table, defined->side))
		inherit_layout(t, table);
	if (!at || !position_layout(at).len)
		return 0;
	if (!layout_read(&table->layout, position_layout(at),
			 &table->layout_arena))
		return err_set(
			e, ERR_CORRUPT,
			"the stored replication position is corrupt" ADVICE_BUG);
	table->is_restored = true;
	review_table(t, table);
	return 0;
}

int tracker_open(struct tracker *t, const struct capture_setup *setup,
		 const struct layout_dialect *dialect,
		 struct position_tables *position, struct err *e)
{
	int rc = 0;

	tracker_close(t);
	*t = (struct tracker){
		.setup = setup,
		.position = position,
		.tables = mem_zero(setup->n_tables + 1, sizeof *t->tables),
		.n = setup->n_tables};
	position->has_layouts = layout_is_reported(setup);
	position->is_compressed = setup->level >= LEVEL_COMPRESSION;
	for (size_t i = 0; i < t->n; i++) {
		struct tracked_table *table = &t->tables[i];

		table->layout = table->catalog = (struct layout){
			.table = &setup->tables[i], .dialect = dialect};
		arena_init(&table->layout_arena, ARENA_BYTES);
		arena_init(&table->catalog_arena, ARENA_BYTES);
		if (rc == 0 && position->has_layouts)
			rc = restore_layout(t, table, e);
	}
	return rc;
}

void tracker_close(struct tracker *t)
{
	for (size_t i = 0; i < t->n; i++) {
		arena_free(&t->tables[i].layout_arena);
		arena_free(&t->tables[i].catalog_arena);
	}
	free(t->tables);
	*t = (struct tracker){0};
}

static void store_layout(struct tracker *t, const struct tracked_table *table)
{
	struct position_table *at =
		position_find(t->position, table->layout.table->table->id);
	struct value_buf buf = {0};

	if (!at || !t->position->has_layouts || table->provisional_until)
		return;
	layout_write(&table->layout, &buf);
	t->is_moved |= position_set_layout(at, value_buf_view(&buf));
	value_buf_free(&buf);
}

void tracker_store(struct tracker *t)
{
	for (size_t i = 0; i < t->n; i++)
		store_layout(t, &t->tables[i]);
}

/* -- the catalog ----------------------------------------------------------- */
static bool has_same_columns(const struct layout *l,
			     const struct layout *catalog)
{
	if (!layout_is_same(l, catalog) || l->last_id < catalog->last_id)
		return false;
	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].defined_by != catalog->columns[i].defined_by)
			return false;
	return true;
}

static bool is_confirmed(const struct layout *l, const struct layout *catalog)
{
	return !l->is_uncertain && has_same_columns(l, catalog) &&
	       l->relation.id == catalog->relation.id &&
	       l->relation.files == catalog->relation.files &&
	       l->relation.storage == catalog->relation.storage;
}

void tracker_observe(struct tracker *t, size_t i, const struct layout *catalog,
		     uint64_t place)
{
	struct tracked_table *table = &t->tables[i];

	copy_layout(&table->catalog, catalog, &table->catalog_arena);
	if (table->layout.n == 0) {
		copy_layout(&table->layout, &table->catalog,
			    &table->layout_arena);
		layout_adopt(&table->layout, catalog->schema_id);
		table->provisional_until = place;
		review_table(t, table);
	}
	table->catalog_place = place;
	table->is_catalog_due = table->catalog.n &&
				!is_confirmed(&table->layout, &table->catalog);
	t->first_due = 0;
}

void tracker_confirm(struct tracker *t, size_t i, uint64_t horizon)
{
	struct tracked_table *table = &t->tables[i];
	const bool was_moved = t->is_moved;

	table->is_written = true;
	if (table->layout.relation.horizon == horizon ||
	    !is_confirmed(&table->layout, &table->catalog))
		return;
	table->layout.relation.horizon = horizon;
	store_layout(t, table);
	t->is_moved = was_moved; /* it is not worth a position of its own */
}

bool tracker_next_due(struct tracker *t, uint64_t place, size_t *i)
{
	uint64_t first = UINT64_MAX;

	if (place < t->first_due)
		return false;
	for (size_t j = 0; j < t->n; j++) {
		struct tracked_table *table = &t->tables[j];

		if (table->provisional_until &&
		    table->provisional_until <= place) {
			table->provisional_until = 0;
			t->may_be_pending |= table->is_pending;
			store_layout(t, table);
		}
		if (table->is_catalog_due && table->catalog_place <= place) {
			table->is_catalog_due = false;
			table->catalog_place = 0;
			*i = j;
			return true;
		}
		if (table->provisional_until &&
		    table->provisional_until < first)
			first = table->provisional_until;
		if (table->is_catalog_due && table->catalog_place < first)
			first = table->catalog_place;
	}
	t->first_due = first;
	return false;
}

bool tracker_is_waiting(const struct tracker *t)
{
	for (size_t i = 0; t->first_due != UINT64_MAX && i < t->n; i++) {
		const struct tracked_table *table = &t->tables[i];

		if (table->is_catalog_due ||
		    (table->provisional_until &&
		     (table->is_pending || t->position->has_layouts)))
			return true;
	}
	return t->n_missing > 0;
}

struct layout tracker_from_catalog(const struct tracker *t, size_t i,
				   struct arena *arena)
{
	const struct tracked_table *table = &t->tables[i];
	struct layout next =
		layout_begin(&table->layout, table->catalog.n, arena);

	for (; next.n < table->catalog.n; next.n++)
		next.columns[next.n] = table->catalog.columns[next.n];
	layout_link_names(&table->layout, &next);
	next.is_uncertain = false;
	return next;
}

void tracker_advance(struct tracker *t, size_t i, struct layout *next)
{
	struct tracked_table *table = &t->tables[i];

	layout_succeed(&table->layout, next, &table->layout_arena);
	copy_layout(&table->layout, next, &table->layout_arena);
	review_table(t, table);
	store_layout(t, table);
	table->is_catalog_due = table->catalog_place && table->catalog.n &&
				!is_confirmed(&table->layout, &table->catalog);
	t->first_due = 0;
}

/* -- dropped tables -------------------------------------------------------- */
void tracker_set_missing(struct tracker *t, size_t i, uint64_t place)
{
	t->n_missing -= t->tables[i].missing_at != 0;
	t->n_missing += place != 0;
	t->tables[i].missing_at = place;
}

bool tracker_find_drained(const struct tracker *t, uint64_t place, size_t *i)
{
	for (size_t j = 0; t->n_missing && j < t->n; j++)
		if (t->tables[j].missing_at &&
		    t->tables[j].missing_at <= place) {
			*i = j;
			return true;
		}
	return false;
}

/* -- stopping -------------------------------------------------------------- */
bool tracker_is_behind(const struct tracker *t, size_t i)
{
	const struct tracked_table *table = &t->tables[i];

	if (!layout_is_reported(t->setup))
		return false;
	for (size_t j = 0; j < table->layout.table->table->n_fields; j++)
		if (layout_is_expected(&table->layout, j))
			return true;
	return table->is_pending || table->missing_at ||
	       (table->is_catalog_due &&
		!has_same_columns(&table->layout, &table->catalog));
}

static bool has_lost_key_column(const struct layout *l)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].column.is_key)
			return false;
	return l->table->table->fields[0]->is_key && !layout_find_field(l, 0);
}

static bool stops_when_idle(const struct tracker *t, size_t i)
{
	const struct connector_table *table = &t->setup->tables[i];

	/* The next statement usually adds the new key, and both make one shape.
	 */
	if (layout_is_reported(t->setup))
		return !has_lost_key_column(&t->tables[i].layout);
	return table->stops_at_news && table->stops_when_idle;
}

bool tracker_find_stop(struct tracker *t, size_t *i)
{
	for (size_t j = 0; t->may_be_pending && j < t->n; j++)
		if (tracker_is_blocked(t, j) && stops_when_idle(t, j)) {
			*i = j;
			return true;
		}
	t->may_be_pending = false;
	return false;
}

int tracker_stop(const struct tracker *t, size_t i, struct err *e)
{
	const struct tracked_table *table = &t->tables[i];

	CHECK(table->is_pending);
	return layout_is_reported(t->setup)
		       ? layout_report(&table->layout, &table->catalog,
				       t->setup, e)
		       : layout_check(&table->layout, e);
}

/* -- rows ------------------------------------------------------------------ */
static uint16_t place_of_name(const struct layout *l, const char *const *names,
			      size_t n, const char *name)
{
	for (size_t i = 0; i < n; i++)
		if (!l->dialect->compare_names(names[i], name))
			return (uint16_t)i;
	return TRACKER_ABSENT;
}

static uint16_t place_of_field(const struct tracked_table *table,
			       const char *const *names, size_t n, size_t field)
{
	const struct layout *l = &table->layout;
	const Synod__Definition__Field *f = l->table->table->fields[field];

	if (f->is_retired)
		return TRACKER_NULL;
	if (!table->provisional_until) {
		const struct layout_column *c = layout_find_field(l, field);

		return c ? place_of_name(l, names, n, c->column.name)
			 : TRACKER_ABSENT;
	}
	const uint16_t place =
		place_of_name(l, names, n, l->table->side->columns[field]);

	return place == TRACKER_ABSENT ? place_of_name(l, names, n, f->former)
				       : place;
}

static void find_undefined(const struct layout *l, const char *const *names,
			   size_t n, struct tracker_match *out)
{
	for (size_t i = 0; i < n; i++) {
		const struct layout_column *c = layout_find(l, names[i]);
		bool is_known = layout_is_defined(l, names[i]);

		for (size_t j = 0; !is_known && j < out->n_told; j++)
			is_known = out->places[j] == i;
		out->has_added |= !is_known && c && !c->column.is_generated;
		out->has_lost |= !is_known && !c;
	}
}

/* Older nodes know no absent value within a whole row. A column that was added
 * without a default is NULL in the rows from before. */
static void fill_holes(const struct layout *l, struct tracker_match *out)
{
	for (size_t i = 0; i < out->n_told; i++) {
		if (out->places[i] != TRACKER_ABSENT)
			continue;
		const struct layout_column *c = layout_find_field(l, i);

		if (c && !c->column.preset && c->column.is_nullable)
			out->places[i] = TRACKER_NULL;
		else
			out->has_hole = true;
	}
}

void tracker_match(const struct tracker *t, size_t i, const char *const *names,
		   size_t n, struct tracker_match *out)
{
	const struct tracked_table *table = &t->tables[i];
	const struct layout *l = &table->layout;

	*out = (struct tracker_match){.places = out->places};
	for (size_t j = 0; j < l->table->table->n_fields; j++) {
		out->places[j] = place_of_field(table, names, n, j);
		if (out->places[j] < TRACKER_NULL)
			out->n_told = (uint32_t)j + 1;
	}
	if (table->provisional_until && l->table->stops_at_news)
		find_undefined(l, names, n, out);
	if (t->setup->level < LEVEL_COMPLETE_LOG)
		fill_holes(l, out);
}
