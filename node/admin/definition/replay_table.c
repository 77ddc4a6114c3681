#include "node/admin/definition/replay_table.h"

#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/definitions/definition.h"
#include "connectors/interface/connector.h"
#include "node/admin/cells.h"
#include "node/task/history/history.h"
#include "node/task/viewer/reason.h"
#include "proto/level.h"

enum {
	EXAMPLES_MAX = 3, /* of each difference */
	EXAMPLE_BYTES = 400,
	EXAMPLE_VALUE_BYTES = 64,
};

void replay_table_note(struct replay_table *t, const char *text)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Admin__ReplayTable *r = t->sides[i].result;

		if (r)
			log_scan_note(t->scan, &r->notes, &r->n_notes, "%s",
				      text);
	}
}

/* -- opening --------------------------------------------------------------- */
static const Synod__Definition__Side *side_named(const struct replay_table *t,
						 int form, const char *name)
{
	const Synod__Definition__Connection *k =
		catalog_connection_named(t->catalogs[form], name);

	return k ? catalog_side(t->tables[form], k->id) : NULL;
}

static void add_replay_result(struct replay_table *t, struct replay_side *s,
			      const char *name)
{
	const struct catalog_table *any =
		t->tables[t->tables[REPLAY_NEW] ? REPLAY_NEW : REPLAY_OLD];
	Synod__Admin__HistoryResponse *body = &t->scan->body;

	s->result = arena_alloc(&t->scan->arena, sizeof *s->result);
	synod__admin__replay_table__init(s->result);
	s->result->sync = any->sync->name;
	s->result->table = any->table->name;
	s->result->target = command_text(name);
	body->tables =
		mem_grow(body->tables, (body->n_tables + 1) * sizeof(void *));
	body->tables[body->n_tables++] = s->result;
}

static void describe_route(struct replay_table *t, struct replay_side *s,
			   struct replay_route *r,
			   const struct connector_target *target)
{
	const struct connector *k = connectors_find(target->connection->type);
	struct arena *arena = &t->scan->arena;
	struct err e = {0};

	if (!k || k->kind == NATIVE_NONE || !r->side.side->is_target)
		return;
	struct connector_schema *schema = arena_zero(arena, 1, sizeof *schema);

	if (k->describe(target, r->side.side->table, arena, schema, &e))
		log_scan_note(t->scan, &s->result->notes, &s->result->n_notes,
			      "column types were not checked: %s", e.text);
	else
		r->fit = fit_new(k->kind, &r->side, schema, arena);
}

static void open_replay_side(struct replay_table *t, const char *name,
			     const char *cluster)
{
	struct replay_side *s = &t->sides[t->n_sides++];
	struct err e = {0};

	for (int form = 0; form < REPLAY__FORMS; form++) {
		const Synod__Definition__Side *side = side_named(t, form, name);

		if (!side)
			continue;
		const struct task_spec spec = {
			.catalog = t->catalogs[form],
			.target = admin_target(t->scan->admin,
					       catalog_connection_named(
						       t->catalogs[form], name),
					       cluster),
			.level = LEVEL_HISTORY};

		if (form == REPLAY_OLD)
			s->connection_id = side->connection_id;
		if (side->is_target && !s->result)
			add_replay_result(t, s, name);
		if (!t->tables[REPLAY_OLD])
			continue;
		if (route_open(&s->routes[form], &spec, t->tables[form],
			       &t->scan->arena, &e)) {
			t->is_broken = true;
			log_scan_note(t->scan, &t->scan->body.notes,
				      &t->scan->body.n_notes,
				      "table %s was not replayed: %s",
				      t->tables[form]->table->name, e.text);
		} else if (t->tables[REPLAY_NEW]) {
			describe_route(t, s, &s->routes[form], &spec.target);
		}
	}
}

static uint32_t place_of_column(const Synod__Definition__Side *side,
				const char *column)
{
	for (uint32_t i = 0; column[0] && i < side->n_columns; i++)
		if (strcmp(side->columns[i], column) == 0)
			return i;
	return UINT32_MAX;
}

/* The log has the first side's columns. */
static void match_fields(struct replay_table *t)
{
	const Synod__Definition__Table *old = t->tables[REPLAY_OLD]->table;
	const Synod__Definition__Table *planned = t->tables[REPLAY_NEW]->table;
	const Synod__Definition__Side *was = old->sides[0];
	const Synod__Definition__Side *first = planned->sides[0];
	const bool is_same_source =
		was->connection_id == first->connection_id &&
		(old->id == planned->id ||
		 strcmp(was->table, first->table) == 0);
	char missing[200] = "", text[ERR_TEXT_MAX];

	t->places = arena_zero(&t->scan->arena, planned->n_fields,
			       sizeof t->places[0]);
	for (size_t i = 0; i < planned->n_fields; i++) {
		t->places[i] = is_same_source
				       ? place_of_column(was, first->columns[i])
				       : UINT32_MAX;
		if (t->places[i] == UINT32_MAX && first->columns[i][0])
			phrase_add(missing, sizeof missing, "%s%s",
				   missing[0] ? ", " : "", first->columns[i]);
	}
	(void)snprintf(
		text, sizeof text,
		"these columns were never captured, "
		"so their values and the rules that use them were not tested: %s",
		missing);
	if (missing[0])
		replay_table_note(t, text);
}

static bool has_same_from(const Synod__Definition__Side *a,
			  const Synod__Definition__Side *b)
{
	for (size_t i = 0; i < a->n_mappings && i < b->n_mappings; i++)
		if (strcmp(a->mappings[i]->from, b->mappings[i]->from) != 0)
			return false;
	return a->n_mappings == b->n_mappings;
}

static bool has_same_constants(const Synod__Definition__Side *a,
			       const Synod__Definition__Side *b)
{
	for (size_t i = 0; i < a->n_constants && i < b->n_constants; i++)
		if (!definition_same(&a->constants[i]->base,
				     &b->constants[i]->base))
			return false;
	return a->n_constants == b->n_constants;
}

static void note_limits_of_side(struct replay_table *t,
				const struct replay_side *s)
{
	const Synod__Definition__Side *was = s->routes[REPLAY_OLD].side.side;
	const Synod__Definition__Side *side = s->routes[REPLAY_NEW].side.side;

	if (side && side->is_source && !(was && was->is_source))
		replay_table_note(
			t,
			"a side becomes a source; its changes were never captured");
	if (!was || !side)
		return;
	if (was->is_source && (was->n_where || was->condition[0]) &&
	    definition_tells_otherwise(t->tables[REPLAY_OLD]->table, side))
		replay_table_note(
			t,
			"rows that the current `where` excludes were never captured, "
			"so those that the new one includes are not counted");
	if (was->is_source && !has_same_from(was, side))
		replay_table_note(
			t,
			"the log has a source's values as its current expressions converted them, "
			"so the new ones were tested only for writes");
	if (s->result && (side->n_references || !has_same_constants(was, side)))
		log_scan_note(
			t->scan, &s->result->notes, &s->result->n_notes,
			"constants and translated references were not compared");
}

void replay_table_open(struct replay_table *t, const char *cluster)
{
	for (int form = 0; form < REPLAY__FORMS; form++)
		t->shown[form] =
			viewer_table(&t->scan->viewer, NULL, t->tables[form]);
	t->sides = arena_zero(
		&t->scan->arena,
		(t->tables[0] ? t->tables[0]->table->n_sides : 0) +
			(t->tables[1] ? t->tables[1]->table->n_sides : 0),
		sizeof t->sides[0]);
	for (int form = 0; form < REPLAY__FORMS; form++)
		for (size_t i = 0;
		     t->tables[form] && i < t->tables[form]->table->n_sides;
		     i++) {
			const char *name = catalog_name(
				t->catalogs[form],
				t->tables[form]->table->sides[i]->connection_id,
				"");

			if (form == REPLAY_OLD ||
			    !side_named(t, REPLAY_OLD, name))
				open_replay_side(t, name, cluster);
		}
	if (!t->tables[REPLAY_OLD]) {
		replay_table_note(
			t,
			"the table is new, so the log has none of its changes");
		return;
	}
	if (t->tables[REPLAY_NEW])
		match_fields(t);
	for (size_t i = 0; i < t->n_sides; i++)
		note_limits_of_side(t, &t->sides[i]);
}

void replay_table_close(struct replay_table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (int form = 0; form < REPLAY__FORMS; form++)
			route_close(&t->sides[i].routes[form]);
}

/* -- one change ------------------------------------------------------------ */

static bool differs(const struct value *a, const struct value *b)
{
	if (!value_is_told(a) || !value_is_told(b))
		return value_is_told(a) != value_is_told(b);
	return !value_equal(a, b);
}

/* Describes the columns that would get other values; "" if none would. */
static void compare_written(const struct replay_table *t,
			    const struct replay_side *s,
			    const struct route_result *results, char *text)
{
	static const struct value none = {.state = VALUE_ABSENT};
	const struct replay_route *old = &s->routes[REPLAY_OLD];
	const struct replay_route *planned = &s->routes[REPLAY_NEW];
	const Synod__Definition__Side *was = old->side.side;
	const Synod__Definition__Side *side = planned->side.side;
	char a[EXAMPLE_VALUE_BYTES], b[EXAMPLE_VALUE_BYTES];

	for (uint32_t i = 0; i < side->n_columns; i++) {
		const uint32_t j = place_of_column(was, side->columns[i]);
		const struct value *before =
			j == UINT32_MAX ? &none
					: &results[REPLAY_OLD].values[j];
		const struct value *after = &results[REPLAY_NEW].values[i];

		if (t->places[i] == UINT32_MAX || !differs(before, after))
			continue;
		struct shown_table shown = t->shown[REPLAY_NEW];

		if (shown_is_withheld(&t->shown[REPLAY_OLD], t->places[i]) ||
		    (j != UINT32_MAX &&
		     shown_is_withheld(&t->shown[REPLAY_OLD], j)))
			shown_withhold(&shown, i);
		phrase_add(text, EXAMPLE_BYTES, "%s%s: %s -> %s",
			   text[0] ? ", " : "", side->columns[i],
			   shown_value(&shown, i, before, a, sizeof a),
			   shown_value(&shown, i, after, b, sizeof b));
	}
	for (uint32_t j = 0; j < was->n_columns; j++)
		if (was->columns[j][0] &&
		    value_is_told(&results[REPLAY_OLD].values[j]) &&
		    place_of_column(side, was->columns[j]) == UINT32_MAX)
			phrase_add(text, EXAMPLE_BYTES, "%s%s: not written",
				   text[0] ? ", " : "", was->columns[j]);
}

struct difference {
	const char *name, *text;
	uint64_t *count; /* NULL: there is none */
};

static struct difference difference_of(Synod__Admin__ReplayTable *r,
				       const struct route_result *results)
{
	const struct route_result *old = &results[REPLAY_OLD];
	const struct route_result *planned = &results[REPLAY_NEW];

	if (old->fate == ROUTE_UNKNOWN || planned->fate == ROUTE_UNKNOWN)
		return (struct difference){.count = &r->n_unknown};
	if (old->fate == planned->fate)
		return (struct difference){0};
	if (planned->fate == ROUTE_FILTERED)
		return (struct difference){"filtered", planned->why.text,
					   &r->n_filtered};
	if (planned->fate == ROUTE_REFUSED)
		return (struct difference){"refused", planned->why.text,
					   &r->n_refused};
	return old->fate == ROUTE_FILTERED
		       ? (struct difference){"included", old->why.text,
					     &r->n_included}
		       : (struct difference){"accepted", old->why.text,
					     &r->n_accepted};
}

static void count_difference(struct replay_table *t,
			     Synod__Admin__ReplayTable *r,
			     const struct history_event *event,
			     const struct difference *d)
{
	struct arena *arena = &t->scan->arena;

	if (!d->count || ++*d->count > EXAMPLES_MAX || !d->name ||
	    log_scan_hides(t->scan, &event->change, event->index))
		return;
	Synod__Admin__ReplayExample *x = arena_alloc(arena, sizeof *x);

	synod__admin__replay_example__init(x);
	x->difference = command_text(d->name);
	x->index = event->index;
	x->key = admin_key(arena, &t->shown[REPLAY_OLD], event->change.key);
	const bool is_refusal =
		d->count == &r->n_refused || d->count == &r->n_accepted;
	const struct shown_table *shown =
		&t->shown[t->shown[REPLAY_OLD].is_open ? REPLAY_NEW
						       : REPLAY_OLD];

	x->text = arena_strdup(
		arena, is_refusal ? ROW_REASON(&t->scan->viewer, shown, d->text)
				  : d->text);
	r->examples = arena_widen(arena, r->examples, r->n_examples, 1,
				  sizeof(void *));
	r->examples[r->n_examples++] = x;
}

static const struct value *planned_values(const struct replay_table *t,
					  const struct value *values,
					  struct arena *scratch)
{
	if (!values || !t->tables[REPLAY_NEW])
		return values;
	const Synod__Definition__Table *old = t->tables[REPLAY_OLD]->table;
	const Synod__Definition__Table *planned = t->tables[REPLAY_NEW]->table;
	struct value *out =
		arena_zero(scratch, planned->n_fields, sizeof out[0]);

	for (size_t i = 0; i < planned->n_fields; i++) {
		const uint32_t j = t->places[i],
			       type = planned->fields[i]->type;

		if (j != UINT32_MAX)
			out[i] = old->fields[j]->type == type
					 ? values[j]
					 : history_cast(&values[j],
							(enum value_type)type,
							scratch);
	}
	return out;
}

static const struct replay_side *
source_of_event(const struct replay_table *t, const struct history_event *event)
{
	size_t i = 0;

	while (t->sides[i].connection_id != event->connection_id)
		i++;
	return &t->sides[i];
}

void replay_table_take(struct replay_table *t,
		       const struct history_event *event,
		       const struct value *values, struct arena *scratch)
{
	const struct value *rows[] = {values,
				      planned_values(t, values, scratch)};
	const struct replay_side *source = source_of_event(t, event);
	struct route_result results[REPLAY__FORMS];

	for (size_t i = 0; i < t->n_sides; i++) {
		const struct replay_side *s = &t->sides[i];
		char text[EXAMPLE_BYTES] = "";

		if (!s->result || s == source)
			continue;
		for (int form = 0; form < REPLAY__FORMS; form++)
			route_follow(&s->routes[form],
				     &(struct route_change){
					     &event->change, rows[form],
					     &source->routes[form], scratch},
				     &results[form]);
		struct difference d = difference_of(s->result, results);

		if (values && results[REPLAY_OLD].fate == ROUTE_WRITTEN &&
		    results[REPLAY_NEW].fate == ROUTE_WRITTEN)
			compare_written(t, s, results, text);
		if (text[0])
			d = (struct difference){"changed", text,
						&s->result->n_changed};
		s->result->n_changes++;
		count_difference(t, s->result, event, &d);
	}
}

void replay_table_skip(struct replay_table *t,
		       const struct history_event *event)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const struct replay_side *s = &t->sides[i];

		if (!s->result || s->connection_id == event->connection_id)
			continue;
		s->result->n_changes++;
		s->result->n_unknown++;
	}
}
