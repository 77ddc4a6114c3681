/*
 * Resolves a table whose columns have changed since the definition file was
 * written, or differ between its sides. The file may use old or new names, and
 * may name a column that only some sides have. Side.altered says which field is
 * meant.
 */
#include <ctype.h>
#include <string.h>

#include "connectors/common/table/mapping.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/column_default.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/codec.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static const Synod__Definition__Side *side_in_force(const struct table_work *w,
						    size_t side)
{
	return lookup_side(w->was, w->sides[side].connection->definition->id);
}

static bool has_records(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (lookup_altered(t->sides[i], field))
			return true;
	return false;
}

/* Returns 1 plus the index of an altered column's active field, or 0. */
static uint32_t field_number(const struct connector_column *c)
{
	return c && c->altered ? c->altered->field : 0;
}

/* -- former names that the file no longer uses ----------------------------- */
static bool is_word_byte(char c)
{
	return isalnum((unsigned char)c) || c == '_';
}

/* The YAML parser limits the depth. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static bool mentions_word(const struct yaml_node *node, const char *word)
{
	if (!node)
		return false;
	for (const char *at = node->text; at && (at = strstr(at, word)); at++)
		if ((at == node->text || !is_word_byte(at[-1])) &&
		    !is_word_byte(at[strlen(word)]))
			return true;
	for (const struct yaml_node *n = node->first; n; n = n->next)
		if (mentions_word(n, word))
			return true;
	return mentions_word(node->value, word);
}

/* Once the table's entry uses a column's new name, its old names are free for
 * the columns that have taken them. Swapped names prove nothing. */
static void free_old_names(const struct table_work *w, size_t side,
			   Synod__Definition__Column *record)
{
	const Synod__Definition__Side *was = side_in_force(w, side);
	char **kept =
		arena_zero(w->c->arena, record->n_formers + 1, sizeof *kept);
	size_t n = 0;

	if (!record->n_formers || !mentions_word(w->text->node, record->name))
		return;
	for (size_t i = 0; i < was->n_altered; i++)
		if (reshape_was_called(was->altered[i], record->name))
			return;
	for (size_t i = 0; i < record->n_formers; i++)
		if (!resolve_find_column(&w->sides[side].schema,
					 record->formers[i]))
			kept[n++] = record->formers[i];
	record->formers = kept;
	record->n_formers = n;
}

/* -- preparing ------------------------------------------------------------- */
static struct connector_column *find_free(struct connector_schema *schema,
					  const char *name)
{
	const struct connector_column *c = resolve_find_column(schema, name);

	return c && !field_number(c) ? &schema->columns[c - schema->columns]
				     : NULL;
}

static Synod__Definition__Column *copy_record(const struct table_work *w,
					      size_t side, size_t field)
{
	const Synod__Definition__Side *was = side_in_force(w, side);
	const Synod__Definition__Column *known = lookup_altered(was, field);
	Synod__Definition__Column record;

	synod__definition__column__init(&record);
	record.field = (uint32_t)field + 1;
	record.name = was && was->columns[field][0]
			      ? was->columns[field]
			      : w->was->fields[field]->name;
	return arena_copy(w->c->arena, known ? known : &record, sizeof record);
}

static void prepare_field(struct table_work *w, size_t side, size_t field)
{
	const Synod__Definition__Side *was = side_in_force(w, side);
	const Synod__Definition__Mapping *m = reshape_mapping(was, field);
	const bool is_lacking = !was || !was->columns[field][0];
	struct connector_schema *schema = &w->sides[side].schema;
	Synod__Definition__Column *record = copy_record(w, side, field);
	struct connector_column *c = find_free(schema, record->name);

	if (is_lacking && lookup_is_synced(was, record->name))
		c = NULL;
	/* The side may have caught up with a rename just now. */
	if (!c && !lookup_is_synced(was, w->was->fields[field]->name))
		c = find_free(schema, w->was->fields[field]->name);
	if (c && is_lacking && c->altered && c->altered->n_formers)
		c = NULL;
	free_old_names(w, side, record);
	if (c && is_lacking) {
		record->state = COLUMN_STATE(PRESENT);
		record->pending = COLUMN_PENDING(NONE);
	}
	if (c) {
		record->name = lend(c->name);
		c->altered = record;
		c->is_absent = m && m->is_cast;
		return;
	}
	if (is_lacking)
		record->state = COLUMN_STATE(DROPPED);
	else if (record->state != COLUMN_STATE(EXPECTED))
		return;
	const Synod__Definition__Field *f =
		(was ? mapping_raw(w->was, was, w->c->arena) : w->was)
			->fields[field];

	schema->columns[schema->n++] =
		(struct connector_column){.name = record->name,
					  .type = (enum value_type)f->type,
					  .native = f->native,
					  .is_nullable = true,
					  .altered = record,
					  .is_absent = true};
}

void altered_prepare(struct table_work *w)
{
	for (size_t i = 0; w->was && i < w->n_sides; i++) {
		struct connector_schema *schema = &w->sides[i].schema;
		size_t n = 0;

		for (size_t j = 0; j < w->was->n_sides; j++)
			n += w->was->sides[j]->n_altered;
		if (n == 0)
			return;
		schema->columns =
			arena_widen(w->c->arena, schema->columns, schema->n,
				    w->was->n_fields, sizeof *schema->columns);
		for (size_t j = 0; j < schema->n; j++)
			schema->columns[j].altered = reshape_find_ignored(
				side_in_force(w, i), schema->columns[j].name);
		for (size_t j = 0; j < w->was->n_fields; j++)
			if (has_records(w->was, j))
				prepare_field(w, i, j);
	}
}

/* -- pairing --------------------------------------------------------------- */
static const struct connector_column *
find_numbered(const struct connector_schema *schema, uint32_t number)
{
	for (size_t i = 0; i < schema->n; i++)
		if (field_number(&schema->columns[i]) == number)
			return &schema->columns[i];
	return NULL;
}

const struct connector_column *
altered_find_column(const struct table_work *w, size_t side, const char *name,
		    const struct connector_column *named)
{
	const struct connector_schema *own = &w->sides[side].schema;

	for (size_t i = 0; i < own->n; i++) {
		const struct connector_column *c = &own->columns[i];

		if (field_number(c) &&
		    (reshape_was_called(c->altered, name) ||
		     (c->is_absent && strcmp(c->name, name) == 0)))
			return c;
	}
	for (size_t i = 0; !named && i < w->n_sides; i++) {
		const struct connector_schema *other = &w->sides[i].schema;

		for (size_t j = 0; j < other->n; j++) {
			const struct connector_column *c = &other->columns[j];

			if (field_number(c) &&
			    (strcmp(c->name, name) == 0 ||
			     reshape_was_called(c->altered, name)))
				return find_numbered(own, field_number(c));
		}
	}
	return named;
}

const struct connector_column *
altered_find_partner(const struct table_work *w, size_t side,
		     const struct connector_column *first,
		     const struct connector_column *named)
{
	if (field_number(first))
		return find_numbered(&w->sides[side].schema,
				     field_number(first));
	return field_number(named) ? NULL : named;
}

bool altered_is_left_out(const struct table_work *w, size_t side,
			 const struct connector_column *c)
{
	const Synod__Definition__Column *record = c->altered;
	const char *connection = w->sides[side].name;

	for (size_t i = 0; record && i < record->n_formers; i++)
		if (resolve_is_excluded(w->text, connection,
					record->formers[i]))
			return true;
	/*
	 * An operator undoes a rejection by adding the column to a database. A
	 * side without a schema has every column, so there the rejection stays.
	 */
	for (size_t i = 0; record && i < w->n_sides; i++)
		if (record->state == COLUMN_STATE(REJECTED) &&
		    (w->sides[i].is_like ||
		     w->sides[i].connection->connector->traits.has_documents))
			return true;
	return resolve_is_excluded(w->text, connection, c->name);
}

const Synod__Definition__Field *altered_field(const struct table_work *w,
					      const struct table_field *f)
{
	for (size_t i = 0; i < w->n_sides; i++)
		if (field_number(f->columns[i]))
			return w->was->fields[field_number(f->columns[i]) - 1];
	return NULL;
}

/* -- finishing ------------------------------------------------------------- */
/* Returns 1 plus the index of the column's field in the new table, or 0. */
static uint32_t find_new_number(const struct table_work *w, size_t side,
				const struct connector_column *c)
{
	for (size_t i = 0; i < w->n_fields; i++)
		if (w->fields[i].columns[side] == c)
			return (uint32_t)i + 1;
	return 0;
}

static bool is_named_by_text(const struct table_field *f, const char *name)
{
	return f->text && mentions_word(f->text->node, name);
}

static void carry_records(struct table_work *w, size_t side,
			  Synod__Definition__Side *out)
{
	const Synod__Definition__Side *was = side_in_force(w, side);
	const struct connector_schema *schema = &w->sides[side].schema;

	if (!was)
		return;
	out->altered =
		arena_zero(w->c->arena, was->n_altered + 1, sizeof(void *));
	for (size_t i = 0; i < was->n_altered; i++) {
		const Synod__Definition__Column *old = was->altered[i];
		const struct connector_column *c =
			old->field ? find_numbered(schema, old->field)
				   : resolve_find_column(schema, old->name);

		if (!c || !c->altered || c->altered->field != old->field)
			continue;
		Synod__Definition__Column record = *c->altered;

		record.field = find_new_number(w, side, c);
		if (!record.field && c->is_absent)
			continue;
		if (!record.field != !old->field) {
			record.state = COLUMN_STATE(PRESENT);
			record.pending = COLUMN_PENDING(NONE);
			record.has_uncaptured = true;
		}
		if (reshape_is_assumed(was, &record) &&
		    is_named_by_text(&w->fields[record.field - 1], record.name))
			record.pending = COLUMN_PENDING(NONE);
		out->altered[out->n_altered++] =
			arena_copy(w->c->arena, &record, sizeof record);
	}
}

static void finish_column(struct table_work *w, size_t side, size_t field,
			  Synod__Definition__Table *t)
{
	const Synod__Definition__Side *was = side_in_force(w, side);
	const struct connector_column *c = w->fields[field].columns[side];
	Synod__Definition__Side *out = t->sides[side];

	if (!c->is_absent)
		return;
	const size_t old = field_number(c) - 1;
	const Synod__Definition__Mapping *m = reshape_mapping(was, old);

	if (c->altered->state == COLUMN_STATE(DROPPED))
		out->columns[field] = lend("");
	if (m && m->is_cast && !reshape_mapping(out, field))
		reshape_set_mapping(out, field, m, w->c->arena);
	if (was && old < was->n_declared && field < out->n_declared)
		out->declared[field] = was->declared[old];
	if (!has_records(t, field))
		reshape_record(out, field, w->c->arena)->name = lend(c->name);
}

static void finish_field(struct table_work *w, size_t field,
			 Synod__Definition__Field *out)
{
	const struct table_field *f = &w->fields[field];
	const Synod__Definition__Field *was = altered_field(w, f);

	if (!was)
		return;
	out->is_nullable |= was->is_nullable && !out->is_key;
	out->is_lossy |= was->is_lossy && f->is_lossy;
	out->aliases =
		arena_zero(w->c->arena, was->n_aliases + 1, sizeof(char *));
	for (size_t i = 0; i < was->n_aliases; i++)
		if (reshape_was_called(f->columns[0]->altered,
				       was->aliases[i]) ||
		    !resolve_find_column(&w->sides[0].schema, was->aliases[i]))
			out->aliases[out->n_aliases++] = was->aliases[i];
}

/* A migration may rename a column before the capture first sees the table. */
static bool is_joining(const struct table_work *w)
{
	const Synod__Definition__Sync *s = w->c->only_sync;

	return w->c->env->level >= LEVEL_DEPLOYS && s &&
	       !lookup_table_named(s, w->sides[0].schema.table);
}

static void record_column_ids(struct table_work *w, size_t side,
			      Synod__Definition__Side *out)
{
	if ((out->is_source && !is_joining(w)) ||
	    !w->fields[0].columns[side]->id ||
	    w->sides[side].connection->stand_in ||
	    w->sides[side].connection->connector->traits.has_documents)
		return;
	out->n_column_ids = w->n_fields;
	out->column_ids =
		arena_zero(w->c->arena, w->n_fields, sizeof(uint32_t));
	for (size_t i = 0; i < w->n_fields; i++)
		if (w->fields[i].columns[side]->id)
			out->column_ids[i] =
				altered_column_id(&w->sides[side].schema,
						  w->fields[i].columns[side]);
}

/* A column that Synod adds is written before the side's capture has seen it. */
static bool may_add_columns(const struct define_sync *s, const char *side)
{
	if (s->schema == DEFINE_SCHEMA_MIRROR)
		return strcmp(define_mirrored_name(s), side) != 0;
	return define_evolves_schema(s);
}

static void record_last_column(const struct table_work *w, size_t side,
			       Synod__Definition__Side *out)
{
	if (w->c->env->level >= LEVEL_DEPLOYS && w->sync->is_two_way &&
	    !may_add_columns(w->sync, w->sides[side].name))
		out->last_column_id =
			reshape_last_column_id(&w->sides[side].schema);
}

/*
 * Records the defaults of an existing column that the file adds to the sync. A
 * row that still has the default is assumed never to have had the column set.
 */
static void record_defaults(struct table_work *w, size_t field,
			    Synod__Definition__Table *t)
{
	Synod__Definition__Field *f = t->fields[field];

	if (!w->was || f->is_key || lookup_field(w->was, f->name))
		return;
	/* Earlier changes have no value for it. */
	f->is_nullable |= w->sync->is_two_way;
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct connector_column *c = w->fields[field].columns[i];
		Synod__Definition__Column *record =
			reshape_record(t->sides[i], field, w->c->arena);

		if (!record->initial.len)
			record->initial =
				codec_lend(preset_encode(c, w->c->arena));
		if (reshape_mapping(t->sides[i], field))
			record->initial.len = 0;
		reshape_cast_initial(record, (enum value_type)f->type,
				     w->c->arena);
	}
}

void altered_finish(struct table_work *w, Synod__Definition__Table *t)
{
	if (w->is_bad || w->c->env->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = 0; i < w->n_sides; i++) {
		carry_records(w, i, t->sides[i]);
		record_column_ids(w, i, t->sides[i]);
		record_last_column(w, i, t->sides[i]);
	}
	for (size_t i = 0; i < w->n_fields; i++) {
		for (size_t j = 0; j < w->n_sides; j++)
			finish_column(w, j, i, t);
		finish_field(w, i, t->fields[i]);
		record_defaults(w, i, t);
	}
}

/* -- a table that keeps its ID --------------------------------------------- */
static void inherit_aliases(const Synod__Definition__Field *was,
			    Synod__Definition__Field *f)
{
	f->aliases = was->aliases;
	f->n_aliases = was->n_aliases;
}

static void inherit_side(const Synod__Definition__Side *was,
			 Synod__Definition__Side *s)
{
	bool is_same = was->n_ignored == s->n_ignored;

	s->shape_digest = was->shape_digest;
	for (size_t i = 0; i < s->n_references; i++)
		for (size_t j = 0; j < was->n_references; j++) {
			const Synod__Definition__Reference *r =
				was->references[j];

			if (r->field != s->references[i]->field)
				continue;
			inherit_aliases(r->id, s->references[i]->id);
			inherit_aliases(r->by, s->references[i]->by);
		}
	for (size_t i = 0; is_same && i < s->n_ignored; i++)
		is_same = lookup_is_ignored(was, s->ignored[i]);
	if (is_same)
		s->ignored = was->ignored;
	/* Column IDs alone are no reason for a revision. */
	is_same = was->n_columns == s->n_columns;
	for (size_t i = 0; is_same && i < s->n_columns; i++)
		is_same = strcmp(was->columns[i], s->columns[i]) == 0;
	if (is_same) {
		s->column_ids = was->column_ids;
		s->n_column_ids = was->n_column_ids;
		if (s->last_column_id)
			s->last_column_id = was->last_column_id;
	}
}

void altered_inherit(const Synod__Definition__Table *was,
		     Synod__Definition__Table *t, struct arena *arena)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *old =
			lookup_side(was, t->sides[i]->connection_id);

		if (old)
			inherit_side(old, t->sides[i]);
	}
	for (size_t i = 0; i < was->n_fields; i++)
		if (was->fields[i]->is_retired)
			t->fields[i] = arena_copy(arena, was->fields[i],
						  sizeof *was->fields[i]);
}

bool altered_can_backfill(const struct define_env *env,
			  const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *c = lookup_connection(
			env->current, t->sides[i]->connection_id);
		const struct connector *k =
			c ? connector_in(env->connector, c->type) : NULL;

		if (t->sides[i]->is_source &&
		    !(k && k->read.open && k->capture.probe))
			return false;
	}
	return env->level >= LEVEL_COMPLETE_LOG && !keyless_is(t);
}

/*
 * Does the side need values for this field? A new side may, because it is
 * loaded from one other side, which may lack the field.
 */
static bool has_gained(const Synod__Definition__Table *was,
		       const Synod__Definition__Side *s, size_t field)
{
	const Synod__Definition__Side *old = lookup_side(was, s->connection_id);

	if (!s->columns[field][0])
		return false;
	if (field >= was->n_fields)
		return true;
	for (size_t i = 0; i < was->n_sides; i++)
		if ((!old || old == was->sides[i]) &&
		    !was->sides[i]->columns[field][0])
			return true;
	return false;
}

void altered_request_backfills(const Synod__Definition__Table *was,
			       Synod__Definition__Table *t, struct arena *arena)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->n_fields; j++) {
			if (!has_gained(was, t->sides[i], j))
				continue;
			Synod__Definition__Column *record =
				reshape_record(t->sides[i], j, arena);
			const Synod__Definition__Column *old = lookup_altered(
				lookup_side(was, t->sides[i]->connection_id),
				j);

			record->backfill = old ? old->backfill + 1 : 1;
			record->has_uncaptured = true;
		}
}

/* Returns the source whose values the others may lack, or NULL. */
static Synod__Definition__Side *
withdraw_backfill(const Synod__Definition__Table *was,
		  Synod__Definition__Table *t, size_t field)
{
	Synod__Definition__Side *giver = NULL;
	const Synod__Definition__Column *first = NULL;
	bool may_differ = field < was->n_fields;

	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		Synod__Definition__Column *record = lookup_altered(s, field);
		const Synod__Definition__Column *old =
			lookup_altered(was->sides[i], field);
		const uint32_t before = old ? old->backfill : 0;
		const bool is_new = record && record->backfill != before;

		if (s->is_source && s->columns[field][0] &&
		    (!giver || !is_new ||
		     (record->has_uncaptured && field >= was->n_fields)))
			giver = s;
		if (!is_new)
			continue;
		record->backfill = before;
		first = first ? first : record;
		may_differ |= (record->has_uncaptured && s->is_source) ||
			      !record->initial.len ||
			      bytes_compare(codec_bytes(record->initial),
					    codec_bytes(first->initial)) != 0;
	}
	return first && may_differ ? giver : NULL;
}

void altered_compare_instead(const Synod__Definition__Table *was,
			     Synod__Definition__Table *t,
			     const Synod__Definition__Sync *sync)
{
	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Side *giver =
			withdraw_backfill(was, t, i);

		if (!giver || catalog_is_load_off(sync))
			continue;
		/* A broker must not get all rows again. */
		for (size_t j = 0; j < t->n_sides; j++) {
			Synod__Definition__Side *s = t->sides[j];

			if (lookup_rowless(t) ? s != giver && !s->keeps_no_rows
					      : s == giver)
				resend_request_comparison(s,
							  LEVEL_COMPLETE_LOG);
		}
	}
}

uint32_t altered_column_id(const struct connector_schema *schema,
			   const struct connector_column *c)
{
	const uint32_t number =
		c->id ? c->id : (uint32_t)(c - schema->columns) + 1;

	return reshape_column_id(schema->id, number);
}
