/* Pairs the columns of all sides into fields, and finds each field's type and
 * the table's key. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/shell.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/types/limit.h"
#include "connectors/interface/connector.h"
#include "node/config/nearest.h"
#include "node/define/common/lend.h"
#include "node/define/common/names.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* -- pairs ----------------------------------------------------------------- */

const struct connector_column *
resolve_find_column(const struct connector_schema *schema, const char *name)
{
	const struct connector_column *found = NULL;
	for (size_t i = 0; i < schema->n; i++)
		if (strcmp(schema->columns[i].name, name) == 0 ||
		    table_is_referral(&schema->columns[i], name))
			return &schema->columns[i];
	for (size_t i = 0; i < schema->n; i++) {
		if (strcasecmp(schema->columns[i].name, name) != 0)
			continue;
		if (found)
			return NULL;
		found = &schema->columns[i];
	}
	return found;
}

/* Reports that the side has no such column. */
static void report_column(struct table_work *w, const struct table_side *s,
			  const char *name, struct config_place place)
{
	struct config_nearest near = config_nearest_init(name);
	if (slice_constant(&s->slice, name)) {
		table_report(
			w, place, PROBLEM_CONFLICT,
			"the column has a constant and cannot also be a field; "
			"remove one of the two");
		return;
	}
	for (size_t i = 0; i < s->schema.n; i++)
		config_nearest_try(&near, s->schema.columns[i].name);
	table_report(
		w, place, PROBLEM_REFERENCE,
		"column '%.64s' does not exist in table '%.64s' on '%.64s'",
		name, s->schema.table, s->name);
	if (s != w->sides && s->connection->connector->traits.takes_what_comes)
		config_problem_guess(w->c->problems, NULL,
				     "%s uses the column names of its source; "
				     "write that name here",
				     s->name);
	else if (s->connection->connector->discover &&
		 !s->connection->connector->traits.has_documents)
		config_problem_note(
			w->c->problems,
			"%s%s%sto get the YAML that declares a field of the API: synodctl connection schema %s %s",
			near.best ? "did you mean '" : "",
			near.best ? near.best : "", near.best ? "'? " : "",
			s->name, SHELL_Q(s->schema.table));
	else
		config_problem_guess(
			w->c->problems, near.best,
			"to list the columns: synodctl connection schema %s %s",
			s->name, SHELL_Q(s->schema.table));
}

/*
 * Finds a column by its name or, under `names: alike`, by its letters and
 * digits. Returns NULL if there is none, or after reporting that several match.
 */
static const struct connector_column *find_column(struct table_work *w,
						  size_t side, const char *name)
{
	const struct connector_schema *schema = &w->sides[side].schema;
	const struct connector_column *found =
		resolve_find_column(schema, name);
	struct arena *arena = w->c->arena;

	if (found || !resolve_has_alike_names(w->sync, w->text))
		return found;
	const char *key = names_fold(arena, name, true);
	for (size_t i = 0; i < schema->n; i++) {
		const struct connector_column *c = &schema->columns[i];
		if (strcmp(names_fold(arena, c->name, true), key) != 0)
			continue;
		if (found) {
			table_report(
				w, w->text->node->place, PROBLEM_CONFLICT,
				"'%.64s' is ambiguous: it matches both '%.64s' and '%.64s' in '%.64s'",
				name, found->name, c->name, schema->table);
			config_problem_note(w->c->problems,
					    "pair it in 'fields', as { %.64s: "
					    "NAME, ... }",
					    w->sides[side].name);
			return NULL;
		}
		found = c;
	}
	return found;
}

bool table_is_taken(const struct table_work *w, size_t side,
		    const struct connector_column *column)
{
	for (size_t i = 0; i < w->n_fields; i++)
		if (w->fields[i].columns[side] == column)
			return true;
	return false;
}

struct table_field *table_make_field(struct table_work *w,
				     struct config_place place)
{
	struct compile *c = w->c;
	if (w->n_fields == w->cap_fields) {
		size_t n_more = w->cap_fields ? w->cap_fields : 32;
		w->fields = arena_widen(c->arena, w->fields, w->n_fields,
					n_more, sizeof w->fields[0]);
		w->cap_fields += n_more;
	}
	struct table_field *f = &w->fields[w->n_fields];
	*f = (struct table_field){.place = place};
	f->columns = arena_zero(c->arena, w->n_sides, sizeof(f->columns[0]));
	return f;
}

/* Adds the field, unless the same columns are already paired. */
static void add_field(struct table_work *w, const struct table_field *f)
{
	for (size_t i = 0; i < w->n_fields; i++) {
		struct table_field *other = &w->fields[i];
		size_t n = 0, side = 0;
		for (size_t j = 0; j < w->n_sides; j++) {
			if (other->columns[j] != f->columns[j])
				continue;
			n++;
			side = j;
		}
		if (n == w->n_sides) {
			other->is_key |= f->is_key;
			return;
		}
		if (n == 0)
			continue;
		table_report(w, f->place, PROBLEM_CONFLICT,
			     "column '%.100s' of '%s' belongs to two fields",
			     f->columns[side]->name, w->sides[side].name);
		config_problem_note(
			w->c->problems,
			"pair it only once; "
			"if it is a key column with different names, put the pair in 'key'");
		return;
	}
	if (w->n_fields == LIMIT_FIELDS) {
		if (!w->is_bad)
			config_problem_add(
				w->c->problems, f->place, PROBLEM_LIMIT,
				"'%.100s' has more than %d columns to sync; "
				"exclude some with 'except'",
				w->sides[0].schema.table, LIMIT_FIELDS);
		w->is_bad = true;
		return;
	}
	w->n_fields++;
}

/*
 * Does the field, its table or its sync have `lossy: allow`? field is NULL for
 * a column that the file does not list.
 */
static bool may_lose(const struct table_work *w,
		     const struct define_field *field)
{
	return w->sync->lossy == LOSSY_ALLOW || w->text->lossy == LOSSY_ALLOW ||
	       (field && field->lossy == LOSSY_ALLOW);
}

/* Adds a field that the file lists, unless it names only some sides. */
static void take_written_field(struct table_work *w,
			       const struct define_field *text, bool is_key)
{
	struct table_field *f = table_make_field(w, text->node->place);
	bool is_whole = true;
	if (define_constant(w->sync, text))
		return;
	for (size_t i = 0; i < w->n_sides; i++)
		if (!define_column(text, w->sides[i].name, NULL))
			return;
	f->text = text;
	f->is_key = is_key;
	f->is_lossy = may_lose(w, text);
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct yaml_node *node = NULL;
		const struct table_side *s = &w->sides[i];
		const char *name = define_column(text, s->name, &node);
		f->columns[i] = altered_find_column(w, i, name,
						    find_column(w, i, name));
		if (!f->columns[i]) {
			report_column(w, s, name, node->place);
			is_whole = false;
		} else if (f->columns[i]->is_generated) {
			table_report(
				w, node->place, PROBLEM_TYPES,
				"column '%.64s' of '%.64s' is generated and cannot be synced; "
				"exclude it with 'except'",
				name, s->name);
			is_whole = false;
		}
	}
	if (is_whole)
		add_field(w, f);
}

bool resolve_is_excluded(const struct define_table *t, const char *connection,
			 const char *column)
{
	if (define_excludes_column(t, column))
		return true;
	for (size_t i = 0; i < t->n_fields; i++) {
		const char *name =
			define_column(&t->fields[i], connection, NULL);
		if (name && strcasecmp(name, column) == 0)
			return true;
	}
	return false;
}

/*
 * Pairs a column of the first side with its unpaired namesakes on the others.
 */
static void take_same(struct table_work *w,
		      const struct connector_column *first)
{
	struct table_field *f = table_make_field(w, w->text->node->place);
	if (first->is_generated || table_is_taken(w, 0, first) ||
	    altered_is_left_out(w, 0, first))
		return;
	f->columns[0] = first;
	f->is_lossy = may_lose(w, NULL);
	for (size_t i = 1; i < w->n_sides; i++) {
		f->columns[i] = altered_find_partner(
			w, i, first, find_column(w, i, first->name));
		if (!f->columns[i] || f->columns[i]->is_generated ||
		    table_is_taken(w, i, f->columns[i]) ||
		    altered_is_left_out(w, i, f->columns[i]))
			return;
	}
	add_field(w, f);
}

static bool has_matched(const char *pattern, const struct connector_column *c)
{
	for (size_t i = 0; c->altered && i < c->altered->n_formers; i++)
		if (names_match(pattern, c->altered->formers[i]))
			return true;
	return names_match(pattern, c->name);
}

/* A name that no side has was meant for a column that is now unprotected. An
 * entry that was resolved from a pattern or a similar name may lack the column,
 * so it only gets a warning about a likely misspelling. */
void table_check_column(struct table_work *w, const struct define_name *name,
			const char *setting)
{
	struct config_nearest near = config_nearest_init(name->text);
	struct table_side *nearest = w->sides;

	for (struct table_side *s = w->sides; s < w->sides + w->n_sides; s++)
		for (size_t i = 0; i < s->schema.n; i++) {
			const size_t distance = near.distance;

			if (has_matched(name->text, &s->schema.columns[i]))
				return;
			config_nearest_try(&near, s->schema.columns[i].name);
			nearest = near.distance < distance ? s : nearest;
		}
	if (!w->text->n_called)
		report_column(w, nearest, name->text, name->node->place);
	else if (near.best && !define_excludes_column(w->text, near.best))
		line_add(w->c->plan, LINE_WARNING, of_connection(nearest->name),
			 "'%s' names column '%.64s', which %s does not have; "
			 "did you mean '%s'?",
			 setting, name->text, nearest->schema.table, near.best);
}

void table_take_fields(struct table_work *w)
{
	const struct define_table *t = w->text;
	const struct connector_schema *first = &w->sides[0].schema;
	bool has_others = define_takes_unlisted(t);

	for (size_t i = 0; i < t->n_except; i++)
		if (t->except[i].text)
			table_check_column(w, &t->except[i], "except");
	for (size_t i = 0; i < t->n_keys; i++)
		take_written_field(w, &t->keys[i], true);
	for (size_t i = 0; i < t->n_fields; i++)
		if (!t->fields[i].is_all)
			take_written_field(w, &t->fields[i], false);
	for (size_t i = 0; i < first->n; i++)
		if (has_others || first->columns[i].is_key)
			take_same(w, &first->columns[i]);
}

/* -- the key --------------------------------------------------------------- */

size_t table_count_keys(const struct connector_schema *schema)
{
	size_t n = 0;
	for (size_t i = 0; i < schema->n; i++)
		n += schema->columns[i].is_key;
	return n;
}

static bool has_made_uuids(const struct table_work *w)
{
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct connector_schema *s = &w->sides[i].schema;
		if (s->n > 0 && s->columns[0].is_apart &&
		    s->columns[0].type == VALUE_UUID)
			return true;
	}
	return false;
}

/* The side's key column if it has exactly one, or else the placeholder. */
static const char *key_example(const struct table_side *s, const char *other)
{
	const char *name = NULL;

	for (size_t i = 0; i < s->schema.n; i++) {
		if (!s->schema.columns[i].is_key)
			continue;
		if (name)
			return other;
		name = s->schema.columns[i].name;
	}
	return name ? name : other;
}

static void report_key(struct table_work *w, const struct table_side *s)
{
	const struct table_side *second = &w->sides[w->n_sides > 1 ? 1 : 0];
	char text[256] = "";
	size_t used = 0;
	for (size_t i = 0; i < s->schema.n; i++) {
		if (!s->schema.columns[i].is_key)
			continue;
		int n = snprintf(text + used, sizeof text - used, "%s%s",
				 used > 0 ? ", " : "",
				 s->schema.columns[i].name);
		if (n > 0 && (size_t)n < sizeof text - used)
			used += (size_t)n;
	}
	table_report(
		w,
		w->text->keys_key ? w->text->keys_key->place : s->node->place,
		PROBLEM_KEY,
		"the primary keys do not match: (%s) on '%.64s' differs from the other sides",
		text, s->name);
	config_problem_note(
		w->c->problems,
		"if the key column has a different name on each connection, "
		"name both: key: { %s: %s, %s: %s }%s",
		w->sides[0].name, key_example(&w->sides[0], "id"), second->name,
		key_example(second, "other_id"),
		has_made_uuids(w)
			? "; for integer keys, the API's table needs key: { new: number }"
			: "");
}

bool table_has_key(struct table_work *w, const struct table_side *s)
{
	return table_count_keys(&s->schema) > 0 || table_may_lack_key(w, s);
}

void table_find_key(struct table_work *w)
{
	size_t n_keys = 0;
	/*
	 * Do not repeat the error for a side that copies the source's columns.
	 */
	for (size_t i = 0; i < w->n_sides; i++)
		if (!w->is_bad || i == 0 ||
		    !w->sides[i].connection->connector->traits.takes_what_comes)
			(void)table_has_key(w, &w->sides[i]);
	if (w->is_bad)
		return;
	for (size_t i = 0; i < w->n_fields; i++) {
		struct table_field *f = &w->fields[i];
		bool is_key = true;
		for (size_t j = 0; j < w->n_sides; j++)
			is_key &= f->columns[j]->is_key;
		if (f->is_key && !is_key)
			table_report(
				w, f->place, PROBLEM_KEY,
				"this is not the primary key on all sides; "
				"list the columns of the primary key in 'key'");
		f->is_key = is_key;
		n_keys += is_key;
	}
	for (size_t i = 0; i < w->n_sides && !w->is_bad; i++)
		if (table_count_keys(&w->sides[i].schema) != n_keys)
			report_key(w, &w->sides[i]);
}

void table_sort_fields(struct table_work *w)
{
	struct table_field *sorted =
		arena_zero(w->c->arena, w->n_fields + 1, sizeof(sorted[0]));
	const struct connector_schema *first = &w->sides[0].schema;
	size_t n = 0;
	for (int turn = 0; turn < 2; turn++)
		for (size_t i = 0; i < first->n; i++)
			for (size_t j = 0; j < w->n_fields; j++)
				if (w->fields[j].columns[0] ==
					    &first->columns[i] &&
				    w->fields[j].is_key == (turn == 0))
					sorted[n++] = w->fields[j];
	w->fields = sorted;
	w->n_fields = n;
}

/* -- types ----------------------------------------------------------------- */

/* Warns of a NOT NULL column that can receive NULL from another side. */
static void warn_null(struct table_work *w, const struct table_field *f)
{
	const struct connector_column *open = NULL;
	for (size_t i = 0; i < w->n_sides; i++)
		if (f->columns[i]->is_nullable &&
		    (w->sync->is_two_way || i == 0))
			open = f->columns[i];
	for (size_t i = w->sync->is_two_way ? 0 : 1; i < w->n_sides && open;
	     i++) {
		if (f->columns[i]->is_nullable)
			continue;
		struct define_change *change = line_add(
			w->c->plan, LINE_WARNING,
			of_connection(w->sides[i].name),
			"column %s of %s is NOT NULL but is nullable on another side; "
			"rows with NULL become dead letters",
			f->columns[i]->name, w->sides[i].schema.table);
		change->table = w->sides[i].schema.table;
		change->shape =
			"a column is NOT NULL but is nullable on another side; "
			"rows with NULL become dead letters";
		const struct connector *k = w->sides[i].connection->connector;
		change->repair = online_repair(
			k->kind,
			create_nullable(k, w->sides[i].schema.table,
					f->columns[i], w->c->arena),
			w->c->arena);
		change->labels = FINDING_CHOICE;
	}
}

/* Warns of values of one side that another cannot store unchanged. */
static void warn_types(struct table_work *w, const struct table_field *f,
		       const struct compile_types *types)
{
	for (size_t i = 0; i < types->n_notes; i++) {
		const struct compile_note *note = &types->notes[i];
		const struct table_side *s = &w->sides[note->into];
		const char *fate = f->is_lossy ? "are altered to fit (lossy: "
						 "allow) or become dead letters"
					       : "become dead letters";
		const char *shape = line_format(
			w->c->plan,
			"columns cannot store all values of another side: %s; "
			"other values %s",
			note->reason, fate);
		struct define_change *change = line_add(
			w->c->plan, LINE_WARNING, of_connection(s->name),
			"column %s of %s: %s; other values %s",
			f->columns[note->into]->name, s->schema.table,
			note->text, fate);
		change->table = s->schema.table;
		change->shape = shape;
	}
}

static void report_types(struct table_work *w, const struct table_field *f,
			 const struct compile_types *types)
{
	for (size_t i = 0; i < types->n_notes; i++) {
		if (!types->notes[i].is_fatal)
			continue;
		config_problem_add(
			w->c->problems, f->place, PROBLEM_TYPES,
			"column '%.64s' cannot be %s", f->columns[0]->name,
			w->c->text->is_diff
				? "compared; exclude it with 'except'"
				: "synced without loss");
		config_problem_note(w->c->problems, "%s", types->notes[i].text);
	}
	w->is_bad = true;
}

void resolve_padding(const struct side_type *sides, size_t n,
		     Synod__Definition__Field *field)
{
	connection_set padded = 0;
	bool is_alike = true;

	for (size_t i = 0; i < n; i++) {
		is_alike &= sides[i].kind == sides[0].kind && sides[i].native &&
			    sides[0].native &&
			    strcmp(sides[i].native, sides[0].native) == 0;
		if (field->type == VALUE_TEXT &&
		    contract_pads(sides[i].kind, sides[i].native))
			padded |= catalog_bit(sides[i].connection_id);
	}
	connection_set_pad(field, is_alike ? 0 : padded);
}

static void find_padded(const struct table_work *w, const struct table_field *f,
			Synod__Definition__Field *out)
{
	struct side_type *sides =
		arena_zero(w->c->arena, w->n_sides, sizeof *sides);

	for (size_t i = 0; i < w->n_sides; i++) {
		const struct compile_connection *k = w->sides[i].connection;

		sides[i] = (struct side_type){k->definition->id,
					      k->connector->kind,
					      f->columns[i]->native};
	}
	resolve_padding(sides, w->n_sides, out);
}

/* If all sides compare keys by the same collation, the log uses it too. */
static void find_collation(const struct table_work *w,
			   const struct table_field *f,
			   Synod__Definition__Field *out)
{
	char first[64], other[64];

	for (size_t i = 0; i < w->n_sides; i++) {
		contract_collation(w->sides[i].connection->connector->kind,
				   f->columns[i]->native, other, sizeof other);
		if (i == 0)
			memcpy(first, other, sizeof first);
		if (strcmp(first, other) != 0)
			return;
	}
	out->collation = arena_strdup(w->c->arena, first);
}

bool table_is_mapped(const struct table_work *w, const struct table_field *f,
		     size_t side)
{
	const char *name = w->sides[side].name;
	return side > 0 && f->text &&
	       (define_mapping(w->sync, f->text, name, true) ||
		define_mapping(w->sync, f->text, name, false));
}

struct compile_column table_column_of(const struct table_work *w,
				      const struct table_field *f, size_t side)
{
	const struct table_side *s = &w->sides[side];
	return (struct compile_column){s->connection->connector, s->name,
				       s->schema.table, f->columns[side]};
}

void table_find_type(struct table_work *w, const struct table_field *f,
		     Synod__Definition__Field *out)
{
	struct compile_column *columns =
		arena_zero(w->c->arena, w->n_sides, sizeof(columns[0]));
	size_t *side_of =
		arena_zero(w->c->arena, w->n_sides, sizeof(side_of[0]));
	size_t n = 0;
	struct compile_types types;
	const Synod__Definition__Field *altered = altered_field(w, f);
	bool is_uneven = false;

	out->name = altered ? altered->name : lend(f->columns[0]->name);
	out->is_key = f->is_key;
	for (size_t i = 0; i < w->n_sides; i++) {
		is_uneven |= f->columns[i]->is_absent;
		if ((w->sync->is_two_way || i == 0) &&
		    !f->columns[i]->is_absent)
			out->is_nullable |= f->columns[i]->is_nullable;
		if (table_is_mapped(w, f, i))
			continue;
		columns[n] = table_column_of(w, f, i);
		side_of[n++] = i;
	}
	if (altered && is_uneven) {
		out->type = altered->type;
		out->native = altered->native;
		return;
	}
	const struct compile_field field = {
		.columns = columns,
		.n = n,
		.is_two_way = w->sync->is_two_way,
		.is_key = f->is_key,
		.is_lossy = f->is_lossy || w->c->text->is_diff,
		.was = lookup_field(w->was, out->name),
		.arena = w->c->arena};
	bool is_found = resolve_field_type(&field, out, &types);
	/* A diff writes nothing, so it compares values at full precision. */
	out->is_lossy &= !w->c->text->is_diff;
	for (size_t i = 0; i < types.n_notes; i++)
		types.notes[i].into = side_of[types.notes[i].into];
	pairing_add_type(w, out, &types);
	if (is_found) {
		find_padded(w, f, out);
		if (f->is_key) {
			find_collation(w, f, out);
			table_find_key_range(w, f, out);
		}
		warn_null(w, f);
		warn_types(w, f, &types);
	} else {
		report_types(w, f, &types);
	}
}
