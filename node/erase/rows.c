/* Finds the rows that go with the requested ones. The sides and the history
 * propose candidates. One is rejected if a source has the row in a version that
 * belongs to no erased row: it has another parent by now, or the key was
 * reused. Afterward, every other row that has ever referenced them is accepted
 * as a row that stays.
 */
#include "connectors/common/constraint/slice.h"
#include "node/erase/inner.h"
#include "proto/definition.pb-c.h"

struct erase_row *erase_find_row(const struct erase_table *t, struct bytes key)
{
	struct erase_row *row = NULL;
	struct bytes found;

	if (map_get(t->by_key, key, &found))
		memcpy(&row, found.data, sizeof(void *));
	return row;
}

struct erase_row *erase_add_row(struct erase_work *w, struct erase_table *t,
				struct bytes key)
{
	struct erase_row *row = erase_find_row(t, key);

	if (!row) {
		row = arena_zero(&w->arena, 1, sizeof *row);
		row->key = (struct bytes){
			arena_copy(&w->arena, key.data, key.len), key.len};
		map_put(t->by_key, key,
			(struct bytes){(const uint8_t *)&row, sizeof(void *)});
		ERASE_APPEND(&w->arena, t->rows, t->n_rows, row);
		w->n_rows++;
		t->is_dirty = true;
	}
	if (row->verdict == ROW_REJECTED)
		row->verdict = ROW_CANDIDATE;
	return row;
}

/* Does the erasure have the row for another reason? */
static bool is_in_twin(const struct erase_table *t, struct bytes key)
{
	const struct erase_row *row = t->is_referrer && t->twin->by_key
					      ? erase_find_row(t->twin, key)
					      : NULL;

	return row && row->verdict == ROW_ACCEPTED;
}

/* -- tuples ---------------------------------------------------------------- */
struct bytes erase_project(const struct erase_side *s,
			   const struct reader_row *row, struct arena *arena)
{
	struct value_buf out = {0};

	for (uint32_t i = 0; i < row->n_values && i < s->table->def->n_fields;
	     i++) {
		if (!s->table->is_used[i] || !value_is_told(&row->values[i]) ||
		    (s->side && erase_side_maps(s->side, i)))
			continue;
		value_buf_varint(&out, i);
		value_write(&out, &row->values[i]);
	}
	return value_buf_end(&out, arena);
}

/* One value for each field. It clears the scratch arena first. */
static struct value *expand_row(struct erase_work *w,
				const struct erase_table *t, struct bytes key,
				struct bytes projected)
{
	arena_clear(&w->scratch);
	struct value *values =
		arena_zero(&w->scratch, t->def->n_fields, sizeof *values);

	(void)change_key_values(key, values, t->n_key_fields);
	if (!projected.len)
		return values;
	for (struct value_reader in = value_reader(projected);
	     in.at != in.end && !in.is_bad;) {
		const uint64_t i = value_read_varint(&in);

		(void)value_read(&in, &values[i]);
	}
	return values;
}

/* Appends what term i of `to` must be. False: no row of it can match. */
static bool put_wanted(const struct erase_edge *edge, size_t i,
		       const struct value *values, struct arena *arena,
		       struct value_buf *out)
{
	const struct erase_term from = edge->from_terms[i],
				to = edge->to_terms[i];
	const Synod__Definition__Field *field = edge->to->def->fields[to.field];
	struct value v =
		from.constant ? slice_value(from.constant) : values[from.field];

	if (v.state != VALUE_SET && v.state != VALUE_RAW)
		return false;
	if (to.constant || (v.state == VALUE_SET && v.type != field->type)) {
		const struct bytes text = erase_value_text(
			from.constant ? NULL
				      : edge->from->def->fields[from.field],
			&v, arena);

		if (to.constant) {
			v = slice_value(to.constant);
			return !bytes_compare(
				text, erase_value_text(NULL, &v, arena));
		}
		if (!erase_parse_value(field, text, arena, &v))
			return false;
	}
	value_write(out, &v);
	return true;
}

static enum erase_tuple state_of_tuple(const struct erase_edge *edge,
				       struct bytes tuple)
{
	struct bytes state;

	return map_get(edge->tuples, tuple, &state)
		       ? (enum erase_tuple)state.data[0]
		       : TUPLE_NONE;
}

static void add_tuple(struct erase_work *w, struct erase_edge *edge,
		      struct bytes tuple, uint8_t state)
{
	struct value values[ROW_DEPS_COLUMNS];

	if (state_of_tuple(edge, tuple) >= state)
		return;
	map_put(edge->tuples, tuple, (struct bytes){&state, 1});
	edge->to->is_dirty = true;
	if (!edge->to->reason) {
		edge->to->reason = edge->reason;
		edge->to->is_copy = edge->is_same_table;
	}
	if (!edge->gives_key ||
	    change_key_values(tuple, values, ROW_DEPS_COLUMNS) < 0)
		return;
	const struct bytes key = erase_make_key(edge->to, values, &w->scratch);

	if (key.len)
		erase_add_row(w, edge->to, key)->is_confirmed |=
			state == TUPLE_NEW;
}

/* Passes a version of an accepted row along the table's edges. */
static void follow_edges(struct erase_work *w, const struct erase_table *t,
			 const struct value *values, enum erase_tuple state)
{
	struct value_buf tuple = {0};

	for (size_t i = 0; i < t->n_edges; i++) {
		struct erase_edge *edge = t->edges[i];
		bool is_whole = edge->from == t;

		tuple.len = 0;
		for (size_t k = 0; is_whole && k < edge->n; k++)
			is_whole = put_wanted(edge, k, values, &w->scratch,
					      &tuple);
		if (is_whole && tuple.len)
			add_tuple(w, edge, value_buf_view(&tuple),
				  (uint8_t)state);
	}
	value_buf_free(&tuple);
}

/* Of a row of edge->to. False: this version lacks one of the values. */
static bool match_edge(const struct erase_edge *edge,
		       const struct value *values, enum erase_tuple *out)
{
	struct value_buf tuple = {0};
	bool is_known = true;

	for (size_t i = 0; is_known && i < edge->n; i++) {
		const struct value *v = &values[edge->to_terms[i].field];

		is_known = value_is_told(v);
		if (is_known && !edge->to_terms[i].constant)
			value_write(&tuple, v);
	}
	*out = is_known ? state_of_tuple(edge, value_buf_view(&tuple))
			: TUPLE_NONE;
	value_buf_free(&tuple);
	return is_known;
}

/* -- candidates from the sides --------------------------------------------- */
/* A row that merely references an erased one of its own kind, as an employee
 * does a manager, belongs to another person. */
static bool leads_to_peers(const struct erase_edge *edge)
{
	return (edge->to->is_root ||
		strcmp(edge->to->def->name, edge->from->def->name) == 0) &&
	       !edge->is_same_table && !edge->is_cascade &&
	       !edge->to->is_referrer;
}

struct search {
	struct erase_side side;
	const struct erase_edge *edge;
	size_t n_peers;
};

static void take_dependent(void *ctx, const struct reader_row *found)
{
	struct search *s = ctx;
	const bool is_source = s->side.side->is_source;
	const struct erase_row *row = erase_find_row(s->side.table, found->key);

	if (!found->key.len || is_in_twin(s->side.table, found->key))
		return;
	if (!leads_to_peers(s->edge))
		erase_add_row(s->side.w, s->side.table, found->key)
			->is_confirmed |= is_source;
	else if (is_source && (!row || row->verdict == ROW_REJECTED))
		s->n_peers++;
}

/* Counts the new tuples, and gives them this state. */
static size_t mark_new_tuples(struct erase_work *w, struct erase_edge *edge,
			      uint8_t to)
{
	struct bytes tuple = {0}, state;
	size_t n = 0;

	arena_clear(&w->scratch);
	while (map_seek(edge->tuples, tuple, true, &tuple, &state)) {
		if (state.data[0] != TUPLE_NEW)
			continue;
		tuple.data = arena_copy(&w->scratch, tuple.data, tuple.len);
		map_put(edge->tuples, tuple, (struct bytes){&to, 1});
		n++;
	}
	return n;
}

static int search_sides(struct erase_work *w, struct erase_edge *edge,
			struct err *e)
{
	const Synod__Definition__Table *def = edge->to->def;

	/* The rows that have the reference now are deleted. */
	const bool is_of_past = edge->to->is_referrer && !edge->from->is_kept &&
				!edge->is_cleared;

	if (edge->gives_key || is_of_past ||
	    !mark_new_tuples(w, edge, TUPLE_NEW))
		return 0;
	for (size_t i = 0; i < def->n_sides; i++) {
		struct search s = {{w, edge->to, def->sides[i]}, edge, 0};

		(void)erase_side_search(
			&s.side, edge,
			&(struct reader_sink){&s, take_dependent});
		if (s.n_peers)
			return err_set(
				e, ERR_REFUSED,
				"nothing was erased, because other rows of %s depend on these (%zu in %s, where %s); "
				"change their references, or erase them too",
				def->name, s.n_peers, erase_side_name(&s.side),
				edge->reason);
	}
	(void)mark_new_tuples(w, edge, TUPLE_SEARCHED);
	return 0;
}

/* -- candidates from the history ------------------------------------------- */
struct recall {
	struct erase_work *w;
	struct erase_table *table;
	/* For each edge that counts: the keys whose last version matches it, or
	 * among the referrers any version. */
	struct map **matches;
};

static void recall_version(void *ctx, const struct erase_version *v)
{
	const struct recall *r = ctx;
	struct erase_table *t = r->table;
	struct erase_row *row = erase_find_row(t, v->key);
	struct erase_row *earlier =
		v->earlier_key.len ? erase_find_row(t, v->earlier_key) : NULL;
	const bool is_accepted = row && row->verdict == ROW_ACCEPTED;
	enum erase_tuple state;

	if (row)
		row->is_logged = true;
	if (is_accepted && v->earlier_key.len && !earlier)
		erase_add_row(r->w, t, v->earlier_key)->is_earlier_key = true;
	if (earlier)
		earlier->has_later_key = !is_accepted;
	if (!t->n_edges)
		return;
	const struct value *values = expand_row(r->w, t, v->key, v->values);

	if (is_accepted)
		follow_edges(r->w, t, values, TUPLE_PAST);
	for (size_t i = 0; i < t->n_edges; i++) {
		if (!r->matches[i] || !match_edge(t->edges[i], values, &state))
			continue;
		if (state)
			map_put(r->matches[i], v->key, (struct bytes){0});
		else if (!t->is_referrer)
			(void)map_delete(r->matches[i], v->key);
	}
}

static int search_past(struct erase_work *w, struct erase_table *t,
		       struct err *e)
{
	struct recall r = {w, t,
			   arena_zero(&w->arena, t->n_edges, sizeof(void *))};

	for (size_t i = 0; i < t->n_edges; i++)
		if (t->edges[i]->to == t && !t->edges[i]->gives_key &&
		    !leads_to_peers(t->edges[i]))
			r.matches[i] = map_new();
	const int rc = erase_walk_past(w, t, recall_version, &r, e);

	for (size_t i = 0; i < t->n_edges; i++) {
		struct bytes key = {0}, none;

		if (!r.matches[i])
			continue;
		while (map_seek(r.matches[i], key, true, &key, &none))
			if (!is_in_twin(t, key))
				(void)erase_add_row(w, t, key);
		map_free(r.matches[i]);
	}
	return rc;
}

/* -- verdicts -------------------------------------------------------------- */
static void take_candidate(void *ctx, const struct reader_row *found)
{
	const struct erase_side *s = ctx;
	const struct erase_table *t = s->table;
	struct erase_row *row = erase_find_row(t, found->key);
	enum erase_tuple state;

	if (!row || row->verdict != ROW_CANDIDATE)
		s->table->inexact |= catalog_bit(s->side->connection_id);
	if (!row)
		return;
	row->present |= catalog_bit(s->side->connection_id);
	if (!t->n_edges || (row->values.len && !s->side->is_source))
		return;
	row->values = erase_project(s, found, &s->w->arena);
	const struct value *values = expand_row(s->w, t, row->key, row->values);

	for (size_t i = 0; s->side->is_source && i < t->n_edges; i++)
		if (t->edges[i]->to == t && !leads_to_peers(t->edges[i]) &&
		    match_edge(t->edges[i], values, &state))
			row->is_confirmed |= state >= TUPLE_NEW;
}

struct alias_search {
	struct erase_side side;
	struct erase_row *asked;
};

static void take_stored_key(void *ctx, const struct reader_row *found)
{
	const struct alias_search *s = ctx;
	struct erase_table *t = s->side.table;
	struct erase_row *asked = s->asked,
			 *stored = erase_find_row(t, found->key);

	if (!found->key.len || stored == asked)
		return;
	if (!asked->is_named && !asked->is_confirmed) {
		/* A key from the history, which another row may have reused. */
		if (!stored || stored->verdict == ROW_REJECTED)
			asked->present |=
				catalog_bit(s->side.side->connection_id);
		return;
	}
	stored = erase_add_row(s->side.w, t, found->key);
	stored->is_named |= asked->is_named;
	stored->is_confirmed |= asked->is_confirmed;
	t->is_dirty |= stored->verdict == ROW_CANDIDATE;
	asked->is_alias = true;
}

/* A source may treat 'bob' as 'Bob', or 7 as 7.00, but the log and the targets
 * know a row only by its stored key. */
static void resolve_aliases(struct erase_work *w, struct erase_table *t)
{
	for (size_t i = 0; i < t->def->n_sides; i++) {
		struct alias_search s = {{w, t, t->def->sides[i]}, NULL};

		if (t->inexact & t->entry->sources &
		    catalog_bit(s.side.side->connection_id))
			(void)erase_side_find_missing(
				&s.side, &s.asked,
				&(struct reader_sink){&s, take_stored_key});
	}
	t->inexact = 0;
}

/* Sides that hold the row, as far as that can be told. */
static connection_set holders_of(const struct erase_table *t,
				 const struct erase_row *row,
				 connection_set read)
{
	return (t->entry->sources & read) || !row->is_earlier_key
		       ? row->present & t->entry->sources
		       : row->present;
}

static void accept_row(struct erase_work *w, struct erase_table *t,
		       struct erase_row *row, bool is_checked)
{
	/* What only history or a replica says must not condemn a live row. */
	const bool is_sure = row->is_named || row->is_confirmed || is_checked;

	row->verdict = ROW_ACCEPTED;
	t->n_accepted++;
	t->is_dirty = true;
	follow_edges(w, t, expand_row(w, t, row->key, (struct bytes){0}),
		     is_sure ? TUPLE_NEW : TUPLE_PAST);
	follow_edges(w, t, expand_row(w, t, row->key, row->values),
		     row->present & t->entry->sources ? TUPLE_NEW : TUPLE_PAST);
}

static void judge_candidates(struct erase_work *w, struct erase_table *t)
{
	connection_set read = 0;
	size_t first = 0;

	for (size_t i = 0; t->is_referrer && i < t->n_rows; i++)
		if (is_in_twin(t, t->rows[i]->key))
			t->rows[i]->verdict = ROW_REJECTED;
	while (first < t->n_rows && t->rows[first]->verdict != ROW_CANDIDATE)
		first++;
	for (size_t i = 0; first < t->n_rows && i < t->def->n_sides; i++) {
		struct erase_side s = {w, t, t->def->sides[i]};

		if (erase_side_find(&s, ROW_CANDIDATE,
				    &(struct reader_sink){&s, take_candidate}))
			read |= catalog_bit(s.side->connection_id);
	}
	const size_t n_looked_up = t->n_rows;

	resolve_aliases(w, t);
	for (size_t i = first; i < n_looked_up; i++) {
		struct erase_row *row = t->rows[i];

		if (row->verdict != ROW_CANDIDATE)
			continue;
		const bool is_only_alias =
			row->is_alias && !row->is_logged && !row->present;

		if (!is_only_alias &&
		    (row->is_named || row->is_confirmed || t->is_referrer ||
		     !holders_of(t, row, read)))
			accept_row(w, t, row, read != 0);
		else
			row->verdict = ROW_REJECTED;
	}
}

static int extend_table(struct erase_work *w, struct erase_table *t,
			struct err *e)
{
	for (size_t i = 0; i < t->n_edges; i++)
		if (t->edges[i]->to == t && search_sides(w, t->edges[i], e))
			return e->code;
	if (w->n_rows > ERASE_ROWS_MAX)
		return err_set(e, ERR_LIMIT,
			       "the erasure exceeds %d rows in table %s; "
			       "erase fewer keys at a time",
			       ERASE_ROWS_MAX, t->def->name);
	t->is_dirty = false;
	if (search_past(w, t, e))
		return e->code;
	judge_candidates(w, t);
	return 0;
}

static int extend_tables(struct erase_work *w, bool are_referrers,
			 struct err *e)
{
	for (size_t i = 0; i < w->n_reached;) {
		struct erase_table *t = w->reached[i++];

		if (!t->is_dirty || t->is_referrer != are_referrers)
			continue;
		if (extend_table(w, t, e))
			return e->code;
		i = 0;
	}
	return 0;
}

/* A receipt has one item for the kept rows of a table. */
static void join_twin(struct erase_work *w, struct erase_table *t)
{
	for (size_t i = 0; i < t->n_rows; i++) {
		if (t->rows[i]->verdict != ROW_ACCEPTED)
			continue;
		*erase_add_row(w, t->twin, t->rows[i]->key) = *t->rows[i];
		t->twin->n_accepted++;
		t->rows[i]->verdict = ROW_REJECTED;
	}
	t->n_accepted = 0;
}

int erase_find_rows(struct erase_work *w, struct err *e)
{
	if (extend_tables(w, false, e) || extend_tables(w, true, e))
		return e->code;
	for (size_t i = 0; i < w->n_reached; i++) {
		struct erase_table *t = w->reached[i];

		if (t->is_referrer && t->twin->is_kept && t->twin->n_accepted)
			join_twin(w, t);
	}
	return 0;
}
