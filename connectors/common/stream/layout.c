#include "connectors/common/stream/layout.h"

#include <string.h>

#include "connectors/common/table/origin.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

bool layout_is_reported(const struct capture_setup *setup)
{
	return setup->level >= LEVEL_COMPLETE_LOG && setup->callbacks.reshaped;
}

/* -- lookups --------------------------------------------------------------- */
struct layout_column *layout_find(const struct layout *l, const char *name)
{
	for (size_t i = 0; i < l->n; i++)
		if (!l->dialect->compare_names(l->columns[i].column.name, name))
			return &l->columns[i];
	return NULL;
}

struct layout_column *layout_find_id(const struct layout *l, uint32_t id)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].column.id == id)
			return &l->columns[i];
	return NULL;
}

struct layout_column *layout_find_field(const struct layout *l, size_t field)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].field == field + 1)
			return &l->columns[i];
	return NULL;
}

/* The definition's name for the field's column; NULL if this side has none. */
static const char *defined_name(const struct layout *l, size_t field)
{
	const struct connector_table *t = l->table;

	if (field >= t->table->n_fields || t->table->fields[field]->is_retired)
		return NULL;
	return t->side->columns[field][0] ? t->side->columns[field] : NULL;
}

static const char *find_name(const struct layout *l, char *const *names,
			     size_t n, const char *name)
{
	for (size_t i = 0; name && i < n; i++)
		if (!l->dialect->compare_names(names[i], name))
			return names[i];
	return NULL;
}

static const char *find_ignored(const struct layout *l, const char *name)
{
	const Synod__Definition__Side *side = l->table->side;

	return find_name(l, side->ignored, side->n_ignored, name);
}

bool layout_is_defined(const struct layout *l, const char *name)
{
	const Synod__Definition__Side *side = l->table->side;

	return find_name(l, side->columns, side->n_columns, name) ||
	       find_ignored(l, name);
}

/* The definition has a column that the stream has not shown yet. */
static bool is_awaited(const struct layout *l, size_t field)
{
	for (size_t i = 0; i < l->n_dropped; i++)
		if (l->dropped[i] == field + 1)
			return false;
	return defined_name(l, field) && !layout_find_field(l, field);
}

bool layout_is_expected(const struct layout *l, size_t field)
{
	const Synod__Definition__Column *c =
		lookup_altered(l->table->side, field);

	return c && c->state == SYNOD__DEFINITION__COLUMN__STATE__EXPECTED &&
	       is_awaited(l, field);
}

/* -- succession ------------------------------------------------------------ */
static bool is_same_text(const char *a, const char *b)
{
	return strcmp(a ? a : "", b ? b : "") == 0;
}

static bool is_same_type(const struct connector_column *a,
			 const struct connector_column *b)
{
	return a->type == b->type && is_same_text(a->native, b->native) &&
	       is_same_text(a->declared, b->declared);
}

bool layout_is_same(const struct layout *a, const struct layout *b)
{
	for (size_t i = 0; a->n == b->n && i < a->n; i++) {
		const struct connector_column *x = &a->columns[i].column;
		const struct connector_column *y = &b->columns[i].column;

		if (!is_same_text(x->name, y->name) || !is_same_type(x, y) ||
		    !is_same_text(x->preset, y->preset) ||
		    x->is_key != y->is_key || x->key_place != y->key_place ||
		    x->is_nullable != y->is_nullable ||
		    x->is_generated != y->is_generated)
			return false;
	}
	return a->n == b->n;
}

struct layout layout_begin(const struct layout *was, size_t n_max,
			   struct arena *arena)
{
	struct layout next = *was;

	next.columns = arena_zero(arena, n_max + 1, sizeof *next.columns);
	next.n = 0;
	return next;
}

static bool has_successor(const struct layout *next,
			  const struct layout_column *c)
{
	for (size_t i = 0; i < next->n; i++)
		if (next->columns[i].previous == c)
			return true;
	return false;
}

void layout_link_names(const struct layout *was, struct layout *next)
{
	bool is_any_missing = false;

	for (size_t i = 0; i < next->n; i++)
		next->columns[i].previous =
			layout_find(was, next->columns[i].column.name);
	for (size_t i = 0; i < was->n; i++) {
		const struct layout_column *c = &was->columns[i];

		if (has_successor(next, c))
			continue;
		/* An operator may have declared its new name already. */
		const char *name =
			c->field ? defined_name(was, c->field - 1) : NULL;
		struct layout_column *renamed =
			name ? layout_find(next, name) : NULL;

		if (renamed && !renamed->previous)
			renamed->previous = c;
		else
			is_any_missing = true;
	}
	for (size_t i = 0; i < next->n; i++) {
		next->columns[i].link.identity =
			is_any_missing ? SHAPE_UNKNOWN : SHAPE_NEW;
		next->columns[i].column.initial = (struct bytes){0};
	}
}

static bool is_integer_column(const struct connector_column *c)
{
	return c->type == VALUE_INT64 || c->type == VALUE_UINT64;
}

static bool is_string_column(const struct connector_column *c)
{
	return c->type == VALUE_TEXT || c->type == VALUE_ENUM;
}

bool layout_converts_exactly(const struct layout_column *c)
{
	const struct connector_column *was = &c->previous->column;

	return (is_integer_column(was) && is_integer_column(&c->column)) ||
	       (is_string_column(was) && is_string_column(&c->column));
}

static void inherit_column(struct layout_column *c)
{
	const struct layout_column *was = c->previous;
	const bool is_retyped = !is_same_type(&was->column, &c->column);

	c->field = was->field;
	c->link = was->link;
	c->link.is_retyped |= is_retyped;
	c->is_widened |= was->is_widened;
	c->column.initial =
		is_retyped ? (struct bytes){0} : was->column.initial;
	if (!c->column.id)
		c->column.id = was->column.id;
}

/* The definition lists a generated column among those that are not replicated.
 * An ordinary one in its place counts as added, with unknown values. */
static void succeed_generated(const struct layout *was, struct layout_column *c)
{
	const struct layout_column *old =
		c->previous ? c->previous : layout_find(was, c->column.name);

	if (!old || !old->column.is_generated || old->field ||
	    c->column.is_generated)
		return;
	if (c->previous)
		c->link.identity = SHAPE_NEW;
	c->link.known_as = old->link.known_as;
	c->column.initial = (struct bytes){0};
}

/* The catalog has used up column IDs, so a column that the definition has may
 * have been added and dropped without the stream showing it. */
static bool may_have_missed_column(const struct layout *was,
				   const struct layout *next)
{
	for (size_t i = 0;
	     next->last_id > was->last_id && i < was->table->table->n_fields;
	     i++)
		if (is_awaited(was, i))
			return true;
	return false;
}

void layout_succeed(const struct layout *was, struct layout *next,
		    struct arena *arena)
{
	bool is_changed =
		!layout_is_same(was, next) || may_have_missed_column(was, next);

	for (size_t i = 0; i < next->n; i++) {
		struct layout_column *c = &next->columns[i];

		if (c->previous) {
			inherit_column(c);
		} else {
			c->field = 0;
			c->link = (struct shape_link){.identity =
							      c->link.identity};
		}
		succeed_generated(was, c);
		if (!c->column.id)
			c->column.id = next->last_id + 1;
		if (c->column.id > next->last_id)
			next->last_id = c->column.id;
		is_changed |= i >= was->n || c->previous != &was->columns[i];
		next->is_key_changed |=
			c->column.is_key !=
			(c->previous && c->previous->column.is_key);
	}
	next->dropped = arena_widen(arena, was->dropped, was->n_dropped,
				    was->n + 1, sizeof *was->dropped);
	for (size_t i = 0; i < was->n; i++) {
		const struct layout_column *c = &was->columns[i];

		if (has_successor(next, c))
			continue;
		next->is_key_changed |= c->column.is_key;
		if (c->field)
			next->dropped[next->n_dropped++] = c->field;
	}
	next->is_changed |= is_changed;
	next->version += is_changed;
}

/* -- the definition -------------------------------------------------------- */
static void assign_fields(struct layout *l)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].field &&
		    !defined_name(l, l->columns[i].field - 1))
			l->columns[i].field = 0;
	for (size_t i = 0; i < l->table->table->n_fields; i++) {
		struct layout_column *c =
			is_awaited(l, i) ? layout_find(l, defined_name(l, i))
					 : NULL;

		if (c && !c->field)
			c->field = (uint32_t)i + 1;
	}
}

void layout_accept(struct layout *l)
{
	for (size_t i = 0; i < l->n; i++) {
		struct layout_column *c = &l->columns[i];

		c->field = 0;
		c->link = (struct shape_link){.known_as = c->column.name};
		c->is_widened = false;
		c->column.initial = (struct bytes){0};
	}
	l->n_dropped = 0;
	l->is_changed = l->is_key_changed = false;
	assign_fields(l);
}

/* Gives c the field whose column has that name, if the field is still free. */
static void claim_field(struct layout *l, struct layout_column *c,
			const char *name)
{
	for (size_t i = 0; name && i < l->table->table->n_fields; i++)
		if (defined_name(l, i) &&
		    !l->dialect->compare_names(defined_name(l, i), name) &&
		    !layout_find_field(l, i))
			c->field = (uint32_t)i + 1;
}

void layout_renumber(struct layout *l, struct arena *arena)
{
	const Synod__Definition__Table *t = l->table->table;
	const struct layout_column *was =
		arena_copy(arena, l->columns, l->n * sizeof *was);
	const bool has_dropped = l->n_dropped > 0;

	for (size_t i = 0; i < l->n; i++)
		l->columns[i].field = 0;
	for (size_t i = 0; i < l->n; i++)
		claim_field(l, &l->columns[i], was[i].link.known_as);
	/* The definition may have had a column's current name already. */
	for (size_t i = 0; i < l->n; i++)
		if (was[i].field && !l->columns[i].field)
			claim_field(l, &l->columns[i], was[i].column.name);
	/* The remaining fields were dropped, but a new key's may yet come. */
	l->dropped = arena_zero(arena, t->n_fields, sizeof *l->dropped);
	l->n_dropped = 0;
	for (size_t i = 0; has_dropped && i < t->n_fields; i++)
		if (is_awaited(l, i) && !layout_is_expected(l, i) &&
		    !t->fields[i]->is_key)
			l->dropped[l->n_dropped++] = (uint32_t)i + 1;
}

static int check_type(const struct layout *l, size_t field,
		      const struct layout_column *c, struct err *e)
{
	const struct connector_table *t = l->table;
	const char *path = t->side->table, *name = c->column.name;

	if (!l->dialect->carries(&c->column, t->table->fields[field]))
		return err_set_about(
			e, ERR_SCHEMA, path, name,
			"table %s: the type of column %s has changed since the definition was applied",
			path, name);
	if (c->is_widened && t->stops_at_news && !t->is_width_free)
		return err_set_about(e, ERR_SCHEMA, path, name,
				     "table %s: column %s was widened", path,
				     name);
	return origin_check(
		t, field,
		c->column.declared ? c->column.declared : c->column.native, e);
}

static int check_added(const struct layout *l, struct err *e)
{
	const char *path = l->table->side->table;

	for (size_t i = 0; l->table->stops_at_news && i < l->n; i++) {
		const struct connector_column *c = &l->columns[i].column;

		if (c->is_generated || layout_is_defined(l, c->name))
			continue;
		err_set(e, ERR_SCHEMA, "table %s: column %s was added", path,
			c->name);
		return err_about_news(e, ERR_SCHEMA, path, c->name);
	}
	return 0;
}

int layout_check(const struct layout *l, struct err *e)
{
	const struct connector_table *t = l->table;
	int rc = 0;

	for (size_t i = 0; i < t->table->n_fields; i++)
		if (defined_name(l, i) && !layout_find(l, defined_name(l, i)) &&
		    !layout_is_expected(l, i))
			return connector_column_gone(t->side->table,
						     defined_name(l, i), e);
	for (size_t i = 0; rc == 0 && i < t->table->n_fields; i++) {
		const char *name = defined_name(l, i);
		const struct layout_column *c =
			name ? layout_find(l, name) : NULL;

		if (c)
			rc = check_type(l, i, c, e);
		if (c && rc == 0)
			rc = origin_check_null(t, i, c->column.is_nullable,
					       c->column.preset, e);
	}
	return rc ? rc : check_added(l, e);
}

/* A definition may choose another unique index as its key, but never a part of
 * the primary key. That one must have been widened since. */
static bool has_wider_key(const struct layout *l)
{
	const Synod__Definition__Table *t = l->table->table;
	size_t n_defined = 0, n_own = 0;

	for (; n_defined < t->n_fields && t->fields[n_defined]->is_key;
	     n_defined++) {
		const struct layout_column *c = layout_find_field(l, n_defined);

		if (!c || !c->column.is_key)
			return false;
	}
	for (size_t i = 0; i < l->n; i++)
		n_own += l->columns[i].column.is_key;
	return n_defined && n_own > n_defined && !l->table->side->has_old_key;
}

/* Gives a field whose name is gone the column that has its recorded ID. Returns
 * false if it stays unknown whether the column was renamed or dropped. */
static bool trace_column(struct layout *l, size_t field, uint64_t schema_id)
{
	const Synod__Definition__Side *side = l->table->side;
	const uint32_t id =
		field < side->n_column_ids ? side->column_ids[field] : 0;
	const uint32_t number = id & ((1U << COLUMN_NUMBER_BITS) - 1);

	if (!schema_id || !id || reshape_column_id(schema_id, number) != id)
		return false;
	struct layout_column *c = layout_find_id(l, number);

	if (!c)
		return true;
	if (layout_is_defined(l, c->column.name))
		return false;
	c->field = (uint32_t)field + 1;
	c->link.known_as = defined_name(l, field);
	return true;
}

void layout_adopt(struct layout *l, uint64_t schema_id)
{
	const Synod__Definition__Side *side = l->table->side;
	bool is_any_missing = false;

	layout_accept(l);
	for (size_t i = 0; i < l->table->table->n_fields; i++)
		if (is_awaited(l, i) && !trace_column(l, i, schema_id))
			is_any_missing |= !layout_is_expected(l, i);
	for (size_t i = 0; i < side->n_ignored; i++)
		is_any_missing |= side->ignored[i][0] &&
				  !layout_find(l, side->ignored[i]);
	for (size_t i = 0; i < l->n; i++) {
		struct layout_column *c = &l->columns[i];

		if (!c->column.id)
			c->column.id = ++l->last_id;
		if (c->field)
			c->link.is_retyped =
				check_type(l, c->field - 1, c, NULL) != 0;
		else if (!layout_is_defined(l, c->column.name))
			c->link = (struct shape_link){
				.identity = is_any_missing ? SHAPE_UNKNOWN
							   : SHAPE_NEW};
	}
	l->is_key_changed = has_wider_key(l);
	l->is_changed = l->is_key_changed || layout_check(l, NULL) != 0;
	if (!l->is_changed)
		layout_accept(l);
}

/* The apply task holds such a table until a report corrects the definition. */
static bool has_unseen_column(const struct layout *l)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].field &&
		    reshape_is_unseen(l->table->side, l->columns[i].column.id))
			return true;
	return false;
}

bool layout_has_awaited_key(const struct layout *l,
			    const struct capture_setup *setup)
{
	const Synod__Definition__Table *t = l->table->table;
	const Synod__Definition__Side *side = l->table->side;
	size_t n_defined = 0, n_own = 0;

	if (!side->has_old_key || side->is_key_widened ||
	    setup->level < LEVEL_DEPLOYS || !setup->definition)
		return false;
	for (; n_defined < t->n_fields && t->fields[n_defined]->is_key;
	     n_defined++) {
		const char *name = side->columns[n_defined];
		const struct layout_column *c = layout_find(l, name);

		if (!c || !c->column.is_key ||
		    strcmp(c->column.name, name) != 0)
			return false;
	}
	for (size_t i = 0; i < l->n; i++)
		n_own += l->columns[i].column.is_key;
	const Synod__Definition__Sync *sync =
		lookup_sync_of(setup->definition, t->id);

	return n_own == n_defined && sync && sync->mirrored_id;
}

bool layout_review(struct layout *l)
{
	if (l->is_changed && layout_digest(l) == l->table->side->shape_digest)
		layout_accept(l);
	else
		assign_fields(l);
	return l->is_changed || has_unseen_column(l);
}

/* -- the report ------------------------------------------------------------ */
static void add_to_shape(struct capture_shape *shape,
			 const struct connector_column *c,
			 struct shape_link link)
{
	shape->schema.columns[shape->schema.n] = *c;
	shape->links[shape->schema.n++] = link;
}

/* Did an unreplicated column have that name when the definition last agreed? */
static bool is_former_name(const struct layout *l, const char *name)
{
	for (size_t i = 0; i < l->n; i++) {
		const struct layout_column *c = &l->columns[i];

		if (!c->field && c->link.known_as &&
		    !l->dialect->compare_names(c->link.known_as, name))
			return true;
	}
	return false;
}

static void report_column(const struct layout *l, const struct layout *catalog,
			  const struct layout_column *c,
			  struct capture_shape *shape)
{
	struct shape_link link = c->link;

	link.known_as = c->field ? defined_name(l, c->field - 1)
				 : find_ignored(l, c->link.known_as);
	/* An operator may have excluded it while the stream was behind. */
	if (!link.known_as && !is_former_name(l, c->column.name))
		link.known_as = find_ignored(l, c->column.name);
	/* It was generated when the definition listed it. */
	if (!c->field && c->link.known_as && c->link.identity != SHAPE_KNOWN)
		link.known_as = NULL;
	if (link.known_as) {
		link.identity = SHAPE_KNOWN;
	} else if (link.identity == SHAPE_KNOWN) {
		/* The definition was applied after the column had gone. */
		if (!layout_find(catalog, c->column.name))
			return;
		link.identity = SHAPE_NEW;
	}
	add_to_shape(shape, &c->column, link);
}

/* Does the catalog have a name that is new to the stream and the definition? */
static bool has_unknown_name(const struct layout *l,
			     const struct layout *catalog)
{
	for (size_t i = 0; i < catalog->n; i++) {
		const char *name = catalog->columns[i].column.name;

		if (!layout_find(l, name) && !layout_is_defined(l, name))
			return true;
	}
	return false;
}

/*
 * Reports a column whose addition the stream has not reached, so that it is not
 * taken for a dropped one. Synod may have renamed it since adding it. If the
 * catalog allows for that, a later report decides.
 */
static void report_awaited(const struct layout *l, const struct layout *catalog,
			   size_t field, struct capture_shape *shape)
{
	const struct shape_link link = {.known_as = defined_name(l, field)};
	const struct layout_column *c = layout_find(catalog, link.known_as);
	const Synod__Definition__Column *record =
		lookup_altered(l->table->side, field);

	if (layout_find(l, link.known_as))
		return;
	if (c) {
		add_to_shape(shape, &c->column, link);
	} else if (record && record->type && has_unknown_name(l, catalog)) {
		const struct connector_column added =
			reshape_recorded_column(record);

		add_to_shape(shape, &added, link);
	}
}

int layout_report(const struct layout *l, const struct layout *catalog,
		  const struct capture_setup *setup, struct err *e)
{
	const struct connector_table *t = l->table;
	const size_t n_max = l->n + t->table->n_fields + 1;
	struct capture_shape shape = {.table_id = t->table->id,
				      .digest = layout_digest(l),
				      .schema.table = t->side->table,
				      .is_key_changed = l->is_key_changed};
	struct arena arena;

	arena_init(&arena, 4096);
	shape.schema.columns =
		arena_zero(&arena, n_max, sizeof *shape.schema.columns);
	shape.links = arena_zero(&arena, n_max, sizeof *shape.links);
	for (size_t i = 0; i < l->n; i++)
		report_column(l, catalog, &l->columns[i], &shape);
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (is_awaited(l, i) && !layout_is_expected(l, i))
			report_awaited(l, catalog, i, &shape);
	setup->callbacks.reshaped(setup->callbacks.ctx, &shape);
	arena_free(&arena);
	if (l->is_key_changed || layout_check(l, e) == 0)
		err_set_about(e, ERR_SCHEMA, t->side->table, NULL,
			      "table %s: its %s changed", t->side->table,
			      l->is_key_changed ? "key has" : "columns have");
	if (e)
		e->about.table_id = t->table->id;
	return ERR_SCHEMA;
}

void layout_set_initial(struct connector_column *c, const char *text,
			struct arena *arena)
{
	struct value value = {.state = VALUE_NULL};
	struct value_buf buf = {0};

	c->initial = (struct bytes){0};
	if (text &&
	    (!text_is_utf8(bytes_of_text(text)) ||
	     text_to_value(c->type, bytes_of_text(text), arena, &value, NULL)))
		return;
	value_write(&buf, &value);
	c->initial = value_buf_end(&buf, arena);
}
