/* Carries an active table's ID and state over to its new version, and requests
 * the loads that new fields and sides need. */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "connectors/common/table/reshape.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/limits.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/value.h"

/* -- the order of the fields ----------------------------------------------- */
static const size_t NOWHERE = SIZE_MAX;

/* Is f the same field as the active field `was`? */
static bool inherit_is_same_field(const Synod__Definition__Field *was,
				  const Synod__Definition__Field *f)
{
	return !was->is_retired &&
	       (strcmp(was->name, f->name) == 0 ||
		strcmp(was->name, f->former) == 0) &&
	       was->type == f->type &&
	       (f->type != VALUE_NATIVE || strcmp(was->native, f->native) == 0);
}

bool inherit_has_field(const Synod__Definition__Table *was,
		       const Synod__Definition__Field *f)
{
	for (size_t i = 0; i < was->n_fields; i++)
		if (inherit_is_same_field(was->fields[i], f))
			return true;
	return false;
}

/* Finds the active field among the first n fields of t, or returns NOWHERE. */
static size_t place_of(const Synod__Definition__Table *t, size_t n,
		       const Synod__Definition__Field *was)
{
	for (size_t i = 0; i < n; i++)
		if (inherit_is_same_field(was, t->fields[i]))
			return i;
	return NOWHERE;
}

static void add_retired(struct arena *arena, Synod__Definition__Table *t,
			const Synod__Definition__Field *was)
{
	Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);

	synod__definition__field__init(f);
	f->name = was->name;
	f->type = was->type;
	f->native = was->native;
	f->is_nullable = f->is_retired = true;
	t->fields[t->n_fields++] = f;
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		s->columns[s->n_columns++] = lend("");
		if (s->n_column_ids)
			s->column_ids[s->n_column_ids++] = 0;
		if (!s->declared)
			continue;
		Synod__Definition__Declared *d = arena_alloc(arena, sizeof *d);
		synod__definition__declared__init(d);
		d->is_nullable = true;
		s->declared[s->n_declared++] = d;
	}
}

/* Makes room for n_more fields. */
static void widen_table(struct arena *arena, Synod__Definition__Table *t,
			size_t n_more)
{
	t->fields = arena_widen(arena, t->fields, t->n_fields, n_more,
				sizeof t->fields[0]);
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		s->columns = arena_widen(arena, s->columns, s->n_columns,
					 n_more, sizeof s->columns[0]);
		s->column_ids =
			arena_widen(arena, s->column_ids, s->n_column_ids,
				    n_more, sizeof s->column_ids[0]);
		if (s->declared)
			s->declared =
				arena_widen(arena, s->declared, s->n_declared,
					    n_more, sizeof s->declared[0]);
	}
}

/*
 * Sets to[i] to the new index of field i. Active fields keep their indexes, and
 * new fields follow them. Returns false if an active field is missing and may
 * not be retired, or if there are too many fields.
 */
static bool find_order(struct arena *arena, const Synod__Definition__Table *was,
		       Synod__Definition__Table *t, size_t *to, bool may_retire)
{
	size_t next = was->n_fields, n = t->n_fields;

	for (size_t i = 0; i < n; i++)
		to[i] = NOWHERE;
	for (size_t i = 0; i < was->n_fields; i++) {
		const Synod__Definition__Field *f = was->fields[i];
		size_t at = place_of(t, n, f);
		if (at == NOWHERE &&
		    (f->is_key || !(f->is_retired || may_retire)))
			return false;
		if (at == NOWHERE) {
			at = t->n_fields;
			add_retired(arena, t, f);
		}
		to[at] = i;
	}
	for (size_t i = 0; i < n; i++)
		if (to[i] == NOWHERE)
			to[i] = next++;
	return t->n_fields <= LIMIT_FIELDS;
}

/* Renumbers the mappings, and keeps them sorted by field. */
static void reorder_mappings(Synod__Definition__Side *s, const size_t *to)
{
	for (size_t i = 0; i < s->n_mappings; i++) {
		Synod__Definition__Mapping *m = s->mappings[i];
		size_t at = i;

		m->field = (uint32_t)to[m->field];
		for (; at > 0 && s->mappings[at - 1]->field > m->field; at--)
			s->mappings[at] = s->mappings[at - 1];
		s->mappings[at] = m;
	}
}

static void reorder_declared(struct arena *arena, Synod__Definition__Side *s,
			     const size_t *to)
{
	Synod__Definition__Declared **was = s->declared;

	if (s->n_declared == 0)
		return;
	s->declared = arena_alloc(arena, s->n_declared * sizeof(was[0]));
	for (size_t i = 0; i < s->n_declared; i++)
		s->declared[to[i]] = was[i];
}

static void reorder_altered(struct arena *arena, Synod__Definition__Side *s,
			    const size_t *to)
{
	const uint32_t *ids = s->column_ids;

	s->column_ids = arena_zero(arena, s->n_column_ids + 1, sizeof *ids);
	for (size_t i = 0; i < s->n_column_ids; i++)
		s->column_ids[to[i]] = ids[i];
	for (size_t i = 0; i < s->n_altered; i++)
		if (s->altered[i]->field)
			s->altered[i]->field =
				(uint32_t)to[s->altered[i]->field - 1] + 1;
}

/* Keeps the mappings of retired fields, which may still mask logged changes. */
static void retain_mappings(struct arena *arena,
			    const Synod__Definition__Table *was,
			    Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *old =
			lookup_side(was, t->sides[i]->connection_id);

		for (size_t j = 0; old && j < old->n_mappings; j++) {
			const Synod__Definition__Mapping *m = old->mappings[j];

			if (was->fields[m->field]->is_retired)
				reshape_set_mapping(t->sides[i], m->field, m,
						    arena);
		}
	}
}

void inherit_field_order(struct arena *arena, Synod__Definition__Table *t,
			 const size_t *to)
{
	Synod__Definition__Field **fields =
		arena_alloc(arena, t->n_fields * sizeof(fields[0]));

	for (size_t i = 0; i < t->n_fields; i++)
		fields[to[i]] = t->fields[i];
	t->fields = fields;
	for (size_t j = 0; j < t->n_sides; j++) {
		Synod__Definition__Side *s = t->sides[j];
		char **columns =
			arena_alloc(arena, t->n_fields * sizeof(columns[0]));
		for (size_t i = 0; i < t->n_fields; i++)
			columns[to[i]] = s->columns[i];
		s->columns = columns;
		for (size_t i = 0; i < s->n_where; i++)
			s->where[i]->field = (uint32_t)to[s->where[i]->field];
		for (size_t i = 0; i < s->n_holds; i++)
			s->holds[i]->field = (uint32_t)to[s->holds[i]->field];
		for (size_t i = 0; i < s->n_references; i++)
			s->references[i]->field =
				(uint32_t)to[s->references[i]->field];
		reorder_mappings(s, to);
		reorder_declared(arena, s, to);
		reorder_altered(arena, s, to);
	}
}

/*
 * Keeps the properties on which already logged changes depend: the collation of
 * keys, the former names of columns, and which sides pad texts with blanks.
 */
static void retain_forms(const Synod__Definition__Table *was,
			 Synod__Definition__Table *t)
{
	for (size_t i = 0; i < was->n_fields; i++) {
		const Synod__Definition__Field *old = was->fields[i];

		t->fields[i]->collation = old->collation;
		if (!t->fields[i]->former[0])
			t->fields[i]->former = old->former;
		if (connection_set_padded(t->fields[i]) ==
		    connection_set_padded(old))
			continue;
		connection_set_pad(t->fields[i], connection_set_padded(old));
		t->fields[i]->is_lossy |= old->is_lossy;
	}
}

/* -- requesting loads ------------------------------------------------------ */
static bool has_new_target(const Synod__Definition__Table *was,
			   const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_target &&
		    !lookup_side(was, t->sides[i]->connection_id))
			return true;
	return false;
}

/*
 * Chooses the source from which a new side is loaded: the authority, or else
 * the first one. A site may have only some rows or be offline, so it is chosen
 * only if all sources are sites.
 */
static uint32_t choose_load_source(const Synod__Definition__Table *was,
				   const Synod__Definition__Table *t,
				   uint32_t authority_id)
{
	const Synod__Definition__Side *first = NULL;

	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		if (!s->is_source || !lookup_side(was, s->connection_id))
			continue;
		if (s->connection_id == authority_id)
			return authority_id;
		if (!first || (first->is_site && !s->is_site))
			first = s;
	}
	return first ? first->connection_id : 0;
}

/*
 * Must an existing side be compared although the table keeps its ID? It must if
 * `deletes: keep` ends, or if a column has another name, which may mean another
 * column. In a one-way sync, a changed `where` or expression gives the table a
 * new ID instead (returning_tables.c).
 */
static bool has_changed_contents(const Synod__Definition__Table *was,
				 const Synod__Definition__Table *t,
				 const Synod__Definition__Side *s)
{
	const Synod__Definition__Side *old = lookup_side(was, s->connection_id);

	for (size_t i = 0; old && i < old->n_columns; i++)
		if (s->columns[i][0] && old->columns[i][0] &&
		    strcmp(old->columns[i], s->columns[i]) != 0)
			return true;
	return was->keeps_deleted && !t->keeps_deleted;
}

static void raise_loads(const Synod__Definition__Table *was,
			Synod__Definition__Table *t,
			const struct inherit_spec *spec)
{
	const bool is_untold = t->n_fields > was->n_fields && !spec->is_told &&
			       !spec->may_backfill;
	const bool has_fields = is_untold && !spec->spares_rowless;
	const bool are_mended =
		is_untold && spec->spares_rowless && !spec->is_load_off;
	connection_set givers =
		spec->givers ? spec->givers : ~(connection_set)0;
	uint32_t giver_id =
		has_new_target(was, t)
			? choose_load_source(was, t, spec->authority_id)
			: 0;

	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		const Synod__Definition__Side *old =
			lookup_side(was, s->connection_id);
		if (!old)
			continue;
		resend_inherit(s, old);
		s->inventory_id = old->inventory_id;
		if (!s->is_source &&
		    ((spec->may_mend && has_changed_contents(was, t, s)) ||
		     (are_mended && !s->keeps_no_rows)))
			resend_request_comparison(s, spec->level);
		if (spec->is_load_off || !s->is_source)
			continue;
		bool has_more =
			has_fields && (givers & catalog_bit(s->connection_id));
		if (s->connection_id == giver_id ||
		    (has_more && !spec->is_compared))
			resend_request_reload(s, spec->level);
		else if (has_more)
			resend_request_comparison(s, spec->level);
	}
}

/* -- inheriting a table ---------------------------------------------------- */
static bool has_other_filter(const Synod__Definition__Table *was,
			     const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (definition_tells_otherwise(was, t->sides[i]))
			return true;
	return false;
}

static void undo_order(struct arena *arena, Synod__Definition__Table *t,
		       const size_t *to)
{
	size_t *back = arena_alloc(arena, (t->n_fields + 1) * sizeof(back[0]));

	for (size_t i = 0; i < t->n_fields; i++)
		back[to[i]] = i;
	inherit_field_order(arena, t, back);
	for (size_t i = 0; i < t->n_sides; i++) {
		resend_clear(t->sides[i]);
		t->sides[i]->inventory_id = 0;
	}
}

/* Removes the retired fields that were appended after the first n. */
static void forget_retired(Synod__Definition__Table *t, size_t n)
{
	t->n_fields = n;
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];

		s->n_columns = n;
		s->n_declared = s->declared ? n : 0;
		s->n_column_ids = s->n_column_ids ? n : 0;
		while (s->n_mappings &&
		       s->mappings[s->n_mappings - 1]->field >= n)
			s->n_mappings--;
	}
}

bool inherit_table(struct arena *arena, const Synod__Definition__Table *was,
		   Synod__Definition__Table *t, const struct inherit_spec *spec)
{
	size_t n = t->n_fields, cap = n + was->n_fields + 1;
	size_t *to = arena_alloc(arena, cap * sizeof(to[0]));

	widen_table(arena, t, was->n_fields);
	if (!find_order(arena, was, t, to, spec->may_retire)) {
		forget_retired(t, n);
		return false;
	}
	inherit_field_order(arena, t, to);
	retain_mappings(arena, was, t);
	raise_loads(was, t, spec);
	if (definition_grow_refused(was, t) ||
	    (!spec->may_filter && has_other_filter(was, t))) {
		undo_order(arena, t, to);
		forget_retired(t, n);
		return false;
	}
	retain_forms(was, t);
	altered_inherit(was, t, arena);
	sensitive_inherit(was, t, arena);
	if (spec->may_backfill)
		altered_request_backfills(was, t, arena);
	inherit_cleared_columns(arena, was, t);
	t->id = was->id;
	t->has_joined = was->has_joined;
	t->predecessor_ids = was->predecessor_ids;
	t->n_predecessor_ids = was->n_predecessor_ids;
	return true;
}
