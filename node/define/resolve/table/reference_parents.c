/* Binds each reference to its parent table once all tables are known, and
 * rejects one whose values would identify different rows on different sides. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cluster/core/definitions/catalog.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* What the values are that a side gives to the change log. */
enum meaning {
	MEANS_NOTHING,    /* nothing is known */
	MEANS_FIELD,      /* a synced field of a table that is paired */
	MEANS_NATURAL,    /* a natural key */
	MEANS_OWN_ID,     /* an ID of a paired table that the sync leaves out */
	MEANS_NUMBER,     /* an ID of a table that is not paired */
	MEANS_FOREIGN_KEY /* a sync key, but of no table that is paired */
};

struct side_view {
	const struct reference_side *side;
	const char *name; /* of the connection */
	/* The parent, where a sync pairs it with another side of the link. */
	const Synod__Definition__Table *parent;
	bool is_synced; /* with any connection */
	enum meaning meaning;
	size_t field; /* MEANS_FIELD */
};

struct parent_view {
	struct compile *c;
	const struct field_reference *link;
	struct side_view *sides;
	size_t n;
	bool is_translated; /* by any side */
};

static uint32_t id_of(const struct reference_side *s)
{
	return s->connection->definition->id;
}

static bool is_database(const struct reference_side *s)
{
	return s->connection->connector->read.open_beside != NULL;
}

static bool is_integer(const struct connector_column *c)
{
	return c->type == VALUE_INT64 || c->type == VALUE_UINT64;
}

static bool has_sole_key(const Synod__Definition__Table *t)
{
	return t->fields[0]->is_key &&
	       (t->n_fields == 1 || !t->fields[1]->is_key);
}

static bool is_on(const Synod__Definition__Table *t,
		  const struct reference_side *s)
{
	const Synod__Definition__Side *side = lookup_side(t, id_of(s));

	return side && s->parent && strcasecmp(side->table, s->parent) == 0;
}

/* -- what each side means ---------------------------------------------------
 */
/*
 * Finds the synced table of the side's parent. If several syncs have it,
 * prefers the one that has most of the reference's other sides.
 */
static void find_parent(const struct parent_view *v, struct side_view *s)
{
	const Synod__Definition__Definition *d = v->c->out;
	size_t best = 0;

	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			const Synod__Definition__Table *t =
				d->syncs[i]->tables[j];
			size_t n = 0;

			if (!is_on(t, s->side))
				continue;
			s->is_synced = true;
			for (size_t k = 0; k < v->n; k++) {
				const struct reference_side *o =
					&v->link->sides[k];

				if (o != s->side && lookup_side(t, id_of(o)))
					n += 1 + (size_t)is_on(t, o);
			}
			s->parent = n > best ? t : s->parent;
			best = n > best ? n : best;
		}
}

/* A column that is itself translated holds other values than its field. */
static bool find_field(struct side_view *s)
{
	const Synod__Definition__Side *side =
		lookup_side(s->parent, id_of(s->side));

	for (s->field = 0; s->side->gives && s->field < side->n_columns;
	     s->field++)
		if (strcasecmp(side->columns[s->field], s->side->gives) == 0)
			break;
	for (size_t i = 0; i < side->n_references; i++)
		if (side->references[i]->field == s->field)
			return false;
	return s->field < side->n_columns;
}

static bool is_primary_key(const struct reference_side *s, const char *table,
			   const char *column)
{
	const struct connector_schema *schema =
		compile_cached_schema(s->connection, table);
	const struct connector_column *key =
		schema ? resolve_sole_key(schema) : NULL;

	return key && strcasecmp(key->name, column) == 0;
}

static enum meaning find_meaning(const struct parent_view *v,
				 struct side_view *s)
{
	const struct reference_side *side = s->side;

	if (!side->parent)
		return MEANS_NOTHING;
	find_parent(v, s);
	if (s->parent && find_field(s))
		return MEANS_FIELD;
	if (side->has_by)
		return MEANS_NATURAL;
	if (side->is_translated && !s->parent)
		return MEANS_FOREIGN_KEY;
	if (s->parent && (side->is_translated || is_integer(&side->column) ||
			  is_primary_key(side, side->parent, side->gives)))
		return MEANS_OWN_ID;
	return is_integer(&side->column) ? MEANS_NUMBER : MEANS_NATURAL;
}

static bool means_key(const struct side_view *s)
{
	return s->meaning == MEANS_FIELD && s->field == 0 &&
	       has_sole_key(s->parent);
}

/*
 * Detects an undeclared reference: this database has no foreign key, but
 * another side refers to a parent whose primary key here is not replicated.
 * Returns that parent's name, or NULL.
 */
static const char *find_undeclared(const struct parent_view *v,
				   const struct side_view *s)
{
	if (s->meaning != MEANS_NOTHING || !is_database(s->side) ||
	    !is_integer(&s->side->column))
		return NULL;
	for (size_t i = 0; i < v->n; i++) {
		const struct side_view *o = &v->sides[i];
		const Synod__Definition__Side *there =
			o->parent && (means_key(o) ||
				      o->meaning == MEANS_OWN_ID)
				? lookup_side(o->parent, id_of(s->side))
				: NULL;
		const struct connector_schema *schema =
			there ? compile_cached_schema(s->side->connection,
						      there->table)
			      : NULL;
		const struct connector_column *key =
			schema ? resolve_sole_key(schema) : NULL;

		if (key && !lookup_is_synced(there, key->name) &&
		    (v->is_translated || o->meaning == MEANS_OWN_ID))
			return there->table;
	}
	return NULL;
}

/* -- findings ---------------------------------------------------------------
 */
/* Rejects a reference, or only warns if it is active. Always returns true. */
static bool refuse_link(const struct parent_view *v, const char *text,
			const char *advice)
{
	const struct field_reference *l = v->link;
	struct compile *c = v->c;

	if (l->is_in_force || c->env->level < LEVEL_REFERENCES) {
		line_add(c->plan, LINE_WARNING, of_sync(l->sync),
			 "%s: %s; %s%s", l->sides[0].table, text,
			 c->env->level < LEVEL_REFERENCES
				 ? "once all nodes are upgraded, "
				 : "",
			 advice)
			->table = l->sides[0].table;
		return true;
	}
	config_problem_add(c->problems, l->place, PROBLEM_CONFLICT,
			   "table '%.64s': %s", l->sides[0].table, text);
	config_problem_note(c->problems, "%s", advice);
	return true;
}

static const char *advise_line(const struct parent_view *v, const char *setting)
{
	const struct field_reference *l = v->link;

	if (l->is_written)
		return line_format(v->c->plan, "add to the field: %s", setting);
	return line_format(
		v->c->plan,
		"add to the table: fields: [all, { column: %s, %s }]",
		l->sides[0].column.name, setting);
}

static const char *advise_by(const struct parent_view *v,
			     const struct side_view *s, const char *column)
{
	return advise_line(
		v, line_format(v->c->plan, "by: { %s: %s }", s->name, column));
}

static bool check_own_ids(const struct parent_view *v)
{
	const struct side_view *first = NULL;
	const char *first_parent = NULL;
	struct plan_text l = {0};

	for (size_t i = 0; i < v->n; i++) {
		const struct side_view *s = &v->sides[i];
		const char *parent =
			s->meaning == MEANS_OWN_ID && !s->side->is_translated
				? s->side->parent
				: find_undeclared(v, s);

		if (!parent)
			continue;
		line_put(&l, "%s%s: %s", first ? ", " : "references: { ",
			 s->name, parent);
		first_parent = first ? first_parent : parent;
		first = first ? first : s;
	}
	if (!first)
		return false;
	line_put(&l, " }");
	return refuse_link(
		v,
		line_format(
			v->c->plan,
			"column %s of %s %s IDs of table %s that other sides do not share, "
			"and would be copied raw",
			first->side->column.name, first->name,
			first->side->parent ? "holds" : "may hold",
			first_parent),
		line_format(
			v->c->plan, "%s%s", advise_line(v, l.text),
			first->side->parent
				? ""
				: "; if it holds the sync key, write the table as TABLE(KEY_COLUMN)"));
}

/* `references` without `by` promises the sync key. */
static bool check_sync_key(const struct parent_view *v,
			   const struct side_view *s)
{
	const struct reference_side *side = s->side;

	if (side->has_by || !side->reference || means_key(s) ||
	    (s->is_synced && !s->parent))
		return false;
	const bool has_key = s->parent && has_sole_key(s->parent);

	return refuse_link(
		v,
		line_format(v->c->plan,
			    "column %s of %s references table %s, %s",
			    side->column.name, s->name, side->parent,
			    !s->parent ? "which is not synced"
			    : has_key  ? "whose sync key must be named"
				       : "whose sync key has several columns"),
		advise_by(v, s,
			  has_key ? lookup_side(s->parent, id_of(side))
					    ->columns[0]
				  : "UNIQUE_COLUMN"));
}

static const char *describe_meaning(const struct parent_view *v,
				    const struct side_view *s)
{
	const struct reference_side *side = s->side;

	if (means_key(s) || s->meaning == MEANS_FOREIGN_KEY)
		return line_format(v->c->plan, "the sync key of table %s on %s",
				   side->parent, s->name);
	return line_format(v->c->plan, "column %s of table %s on %s",
			   side->gives ? side->gives : "?", side->parent,
			   s->name);
}

static bool is_natural(const struct side_view *s)
{
	return s->meaning == MEANS_NATURAL ||
	       (s->side->has_by && !means_key(s));
}

/* Is an API's parent table not synced? Its connector reports that itself. */
static bool lacks_api_parent(const struct side_view *s)
{
	return s->meaning == MEANS_FOREIGN_KEY && !s->is_synced &&
	       !is_database(s->side);
}

/* Different syncs may copy both parents from the same column of one side. */
static bool have_one_origin(const struct parent_view *v,
			    const struct side_view *a,
			    const struct side_view *b)
{
	for (size_t i = 0; i < v->n; i++) {
		const struct reference_side *s = &v->link->sides[i];

		if (is_on(a->parent, s) && is_on(b->parent, s) &&
		    strcasecmp(
			    lookup_side(a->parent, id_of(s))->columns[a->field],
			    lookup_side(b->parent, id_of(s))
				    ->columns[b->field]) == 0)
			return true;
	}
	return false;
}

static bool check_pair(const struct parent_view *v, const struct side_view *a,
		       const struct side_view *b)
{
	const bool are_paired = a->parent && is_on(a->parent, b->side);
	const char *advice =
		"let both refer to the same pair of tables, or give both a natural key with `by`";

	if (!a->meaning || !b->meaning || lacks_api_parent(a) ||
	    lacks_api_parent(b) ||
	    ((is_natural(a) || a->side->has_by) &&
	     (is_natural(b) || b->side->has_by)))
		return false;
	if (a->meaning == MEANS_FIELD && b->meaning == MEANS_FIELD &&
	    ((are_paired && a->parent != b->parent) ||
	     (are_paired && a->field == b->field) || have_one_origin(v, a, b)))
		return false;
	/* Between databases, other raw values are the operator's business. */
	if (!v->is_translated && !(a->parent && b->parent))
		return false;
	if (is_natural(a) != is_natural(b) || are_paired) {
		const struct side_view *s = is_natural(b) ? a : b;

		advice = is_database(s->side)
				 ? advise_by(v, s, "COLUMN")
				 : "use `by` on all sides or on none";
	}
	return refuse_link(
		v,
		line_format(
			v->c->plan, "column %s mixes %s with %s%s",
			v->link->sides[0].column.name, describe_meaning(v, a),
			describe_meaning(v, b),
			are_paired || is_natural(a) || is_natural(b)
				? ""
				: ", and these tables are not paired with each other"),
		advice);
}

/* The delete of a row whose key refers to a deleted parent cannot be translated
 * (node/task/translate/capture.c). The parent's delete has to stand for it. */
static bool check_cascade(const struct parent_view *v,
			  const struct side_view *s)
{
	const struct reference_side *side = s->side;

	if (!v->link->is_key || !side->reference || !side->is_source ||
	    side->reference->is_natural)
		return false;
	for (size_t i = 0; i < v->n; i++) {
		const struct reference_side *o = &v->link->sides[i];

		if (o == side || !o->is_target ||
		    o->connection->connector->traits.uses_adapter ||
		    (o->foreign_key &&
		     o->foreign_key->on_delete == FOREIGN_KEY_CASCADE))
			continue;
		return refuse_link(
			v,
			line_format(
				v->c->plan,
				"key column %s of %s needs a foreign key with ON DELETE CASCADE",
				o->column.name, v->sides[i].name),
			line_format(
				v->c->plan,
				"when a row of %s is deleted on %s, its ID can no longer be translated, "
				"so each other side must delete the dependent rows itself; "
				"alter table %s on %s",
				side->parent, s->name, o->table,
				v->sides[i].name));
	}
	return false;
}

static void warn_of_reuse(const struct parent_view *v,
			  const struct side_view *s)
{
	const struct reference_side *side = s->side;
	const struct connector_schema *parent =
		side->reference && side->connection->connector->kind ==
					   NATIVE_SQLITE
			? compile_cached_schema(side->connection, side->parent)
			: NULL;
	const struct connector_column *id =
		parent ? resolve_sole_key(parent) : NULL;

	if (id && is_integer(id) && !id->is_counted &&
	    strcmp(id->name, side->reference->id->name) == 0)
		line_warn(
			v->c->plan, of_connection(s->name), side->parent,
			"without AUTOINCREMENT, SQLite reuses the ID of a deleted row, "
			"so a translated reference to it can briefly lead to the new row");
}

/* Capture looks a natural key up after the fact. It cannot tell that the key
 * has changed unless the parent is captured with its old values. */
static void note_natural_key(const struct parent_view *v,
			     const struct side_view *s)
{
	const struct reference_side *side = s->side;

	if (!side->is_source || !side->reference ||
	    !side->reference->is_natural)
		return;
	struct define_change *note = line_add(
		v->c->plan, LINE_NOTE, of_connection(s->name),
		"%s: if %s.%s changes, column %s can lead to another row on the other sides, "
		"or a delete can be missed; "
		"verify and repair after such a change",
		side->table, side->parent, side->gives, side->column.name);

	note->table = side->table;
	note->shape = note->text;
}

static bool lacks_parent(const struct parent_view *v)
{
	for (size_t i = 0; i < v->n; i++)
		if (v->sides[i].side->parent && !v->sides[i].is_synced)
			return true;
	return false;
}

/* is_partial: the plan has already failed, so tables may be missing from it. */
static void check_link(struct compile *c, const struct field_reference *l,
		       bool is_partial)
{
	struct parent_view v = {.c = c, .link = l, .n = l->n_sides};

	v.sides = arena_zero(c->arena, v.n, sizeof *v.sides);
	for (size_t i = 0; i < v.n; i++) {
		struct side_view *s = &v.sides[i];

		s->side = &l->sides[i];
		s->name = s->side->connection->definition->name;
		s->meaning = find_meaning(&v, s);
		v.is_translated |= s->side->is_translated;
		if (s->side->reference)
			s->side->reference->is_natural = !means_key(s);
		warn_of_reuse(&v, s);
		if (!is_partial)
			note_natural_key(&v, s);
	}
	if (is_partial && lacks_parent(&v))
		return;
	for (size_t i = 0; i < v.n; i++)
		if (check_sync_key(&v, &v.sides[i]) ||
		    check_cascade(&v, &v.sides[i]))
			return;
	if (l->is_raw || check_own_ids(&v))
		return;
	for (size_t i = 0; i < v.n; i++)
		for (size_t j = 0; j < i; j++)
			if (check_pair(&v, &v.sides[j], &v.sides[i]))
				return;
}

/* -- all references -------------------------------------------------------- */
static bool has_translated_key(const Synod__Definition__Table *t,
			       const Synod__Definition__Side *s)
{
	for (size_t i = 0; s->is_source && i < s->n_references; i++)
		if (t->fields[s->references[i]->field]->is_key)
			return true;
	return false;
}

/* Marks sources with a translated key as not reporting cascaded deletes. */
static void mark_unreported_cascades(struct compile *c,
				     const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		struct compile_connection *k =
			compile_connection_of(c, t->sides[i]->connection_id);

		if (!k || !has_translated_key(t, t->sides[i]) ||
		    (catalog_untold(k->definition) & UNTOLD_CASCADES))
			continue;
		/* Modify a copy; it may belong to the active definition. */
		k->definition = arena_copy(c->arena, k->definition,
					   sizeof *k->definition);
		k->definition->untold |= UNTOLD_CASCADES;
		c->out->connections[k - c->connections] = k->definition;
	}
}

void resolve_reference_parents(struct compile *c)
{
	const Synod__Definition__Definition *d = c->out;
	const bool is_partial = c->problems->n > c->n_problems;

	for (const struct field_reference *l = c->links; l; l = l->next)
		if (!l->is_optional ||
		    (l->table && lookup_any_table(d, l->table->id) == l->table))
			check_link(c, l, is_partial);
	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++)
			mark_unreported_cascades(c, d->syncs[i]->tables[j]);
}
