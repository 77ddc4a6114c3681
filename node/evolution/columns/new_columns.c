/* Decides which new columns are replicated, and pairs them across the sides. */
#include <string.h>
#include <strings.h>

#include "cluster/core/definitions/definition.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/column_default.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/define/common/names.h"
#include "node/evolution/columns/columns.h"
#include "proto/codec.h"
#include "proto/keyless.h"
#include "proto/lookup.h"
#include "proto/resend.h"

/* The columns that are to share a field. */
struct pairing {
	struct compile_column *columns;
	size_t *sides;
	size_t n;
};

bool reshaping_is_guarded(const struct reshaping *r, size_t side,
			  const char *column)
{
	const struct define_table *text = r->v->text_table;

	return text &&
	       resolve_is_excluded(text, r->v->sides[side].connection->name,
				   column);
}

bool reshaping_is_same_name(const struct reshaping *r, const char *a,
			    const char *b)
{
	return strcasecmp(a, b) == 0 ||
	       (r->v->text_table &&
		resolve_has_alike_names(r->v->text_sync, r->v->text_table) &&
		strcmp(names_fold(r->arena, a, true),
		       names_fold(r->arena, b, true)) == 0);
}

/*
 * Describes a column that is not replicated yet. Returns NULL if it must stay
 * excluded or its type is unknown.
 */
static const struct connector_column *
find_candidate(const struct reshaping *r, size_t side, const char *name)
{
	const Synod__Definition__Column *record =
		reshape_find_ignored(r->t->sides[side], name);

	if (reshaping_is_leftover(record) || !name[0] || r->is_derived[side] ||
	    define_excludes_column(r->v->text_table, name) ||
	    (record && record->state == COLUMN_STATE(REJECTED)))
		return NULL;
	for (size_t i = 0; record && i < record->n_formers; i++)
		if (reshaping_is_guarded(r, side, record->formers[i]))
			return NULL;
	if (record && record->type) {
		const struct connector_column c =
			reshape_recorded_column(record);

		return arena_copy(r->arena, &c, sizeof c);
	}
	const struct connector_column *c =
		resolve_find_column(&r->v->sides[side].schema, name);

	return c && !c->is_generated && !c->is_theirs ? c : NULL;
}

/* Was the column added after the table had joined the sync? */
static bool is_added(const Synod__Definition__Side *s, const char *name)
{
	const Synod__Definition__Column *record = reshape_find_ignored(s, name);

	for (size_t i = 0; i < s->n_waiting; i++)
		if (strcmp(s->waiting[i], name) == 0)
			return true;
	return record && record->type;
}

static void declare_column(struct reshaping *r, size_t side, size_t field,
			   const struct connector_column *c)
{
	const Synod__Definition__Side *s = r->t->sides[side];

	if (field >= s->n_declared)
		return;
	Synod__Definition__Declared *d = s->declared[field];
	const char *former = d->native;

	d->native = lend(r->is_derived[side] ? table_document_type(c)
					     : declared_type(c));
	d->is_nullable = s->origin && c->is_nullable;
	d->preset = lend(s->origin ? c->preset : NULL);
	if (r->v->sides[side].connector->traits.has_documents)
		document_fields_retype(d, c, former);
}

static void bind_column(struct reshaping *r, size_t side, size_t field,
			const struct connector_column *c)
{
	Synod__Definition__Side *s = r->t->sides[side];
	Synod__Definition__Column *record =
		reshape_record_ignored(s, c->name, r->arena);

	if (!record->type)
		record->initial = codec_lend(preset_encode(c, r->arena));
	reshape_record_type(record, c);
	reshape_bind(r->t, s, field, c->name, r->arena);
	declare_column(r, side, field, c);
}

/* -- a field that other sides have ----------------------------------------- */
/* Whether a source has given the name to another field. */
static bool is_name_taken(const struct reshaping *r, size_t field,
			  const char *name)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		for (size_t j = 0; s->is_source && j < s->n_columns; j++)
			if (j != field && lookup_altered(s, j) &&
			    reshaping_is_same_name(r, s->columns[j], name))
				return true;
	}
	return false;
}

static bool is_name_of(const struct reshaping *r, size_t side, size_t field,
		       const char *name)
{
	const Synod__Definition__Column *own =
		lookup_altered(r->t->sides[side], field);
	const Synod__Definition__Field *named = lookup_field(r->t, name);

	if (!r->t->sides[side]->is_source && is_name_taken(r, field, name))
		return false;
	if (own && reshaping_is_same_name(r, own->name, name))
		return true;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];
		const Synod__Definition__Column *record =
			lookup_altered(s, field);

		if (own && !reshape_was_called(record, own->name))
			continue;
		/* A former name counts only while no other field has it. */
		if (reshaping_is_same_name(r, s->columns[field], name) ||
		    (reshape_was_called(record, name) &&
		     (!named || named == r->t->fields[field])))
			return true;
	}
	return false;
}

static bool join_field(struct reshaping *r, size_t side,
		       const struct connector_column *c)
{
	const struct evolve_side *s = &r->v->sides[side];

	for (size_t i = 0; i < r->t->n_fields; i++) {
		if (r->t->fields[i]->is_retired || s->was->columns[i][0] ||
		    !is_name_of(r, side, i, c->name))
			continue;
		const size_t field = reshaping_renew_field(r, side, i, c);
		const Synod__Definition__Field *f =
			mapping_raw(r->t, s->was, r->arena)->fields[field];
		const char *why = s->connector->refuses(
			c, (enum value_type)f->type, f->native);

		if (!why || field != i ||
		    reshaping_rejoin_with_cast(r, side, i, c)) {
			bind_column(r, side, field, c);
			if (field != i)
				reshaping_confirm_type(r, field);
			return true;
		}
		err_set(&r->obstacle, ERR_SCHEMA,
			"column %.64s has another type on %.63s: %.200s; "
			"give it the same type on all sides",
			c->name, s->connection->name, why);
	}
	return false;
}

/* -- a new field ----------------------------------------------------------- */
/* A bidirectional side may have renamed a new column before another adds it.
 * Without a field, both would write it uncaptured until the names match. */
static const struct connector_column *
find_renamed(const struct reshaping *r, size_t side, const char *former)
{
	const Synod__Definition__Side *s = r->t->sides[side];

	if (!r->v->sync->is_two_way || lookup_is_ignored(s, former) ||
	    lookup_field(r->t, former))
		return NULL;
	for (size_t i = 0; i < s->n_altered; i++) {
		const Synod__Definition__Column *record = s->altered[i];

		if (!record->field && record->type &&
		    reshape_was_called(record, former))
			return find_candidate(r, side, record->name);
	}
	return NULL;
}

static struct pairing find_pairing(const struct reshaping *r, const char *name)
{
	const size_t n = r->t->n_sides;
	struct pairing p = {arena_zero(r->arena, n, sizeof *p.columns),
			    arena_zero(r->arena, n, sizeof *p.sides), 0};

	for (size_t i = 0; i < n; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const struct connector_column *c = NULL;

		for (size_t j = 0; !c && j < s->was->n_ignored; j++)
			if (reshaping_is_same_name(r, s->was->ignored[j], name))
				c = find_candidate(r, i, s->was->ignored[j]);
		c = c ? c : find_renamed(r, i, name);
		if (!c)
			continue;
		p.columns[p.n] = (struct compile_column){
			s->connector, s->connection->name, s->was->table, c};
		p.sides[p.n++] = i;
	}
	return p;
}

/* Synod may have written a dropped column's values to a new one of its name,
 * over those of an application. Only a captured write can be put back. */
static bool is_added_again(const struct reshaping *r,
			   const Synod__Definition__Column *record)
{
	if (!r->v->sync->is_two_way || keyless_is(r->t) || !record ||
	    record->has_uncaptured || record->pending)
		return false;
	for (size_t i = 0; i < r->t->n_fields; i++) {
		const Synod__Definition__Field *f = r->t->fields[i];

		if (f->is_retired && f->type == record->type &&
		    strcmp(f->name, record->name) == 0)
			return true;
	}
	return false;
}

/*
 * Should the column get a field now? Except for a column that was added again,
 * it enters the log only once another side can receive its values.
 */
static bool has_receiver(struct reshaping *r, const struct pairing *p)
{
	const Synod__Definition__Side *first = r->t->sides[p->sides[0]];
	const char *name = p->columns[0].column->name;
	size_t n = p->n;
	bool is_new = false;

	for (size_t i = 0; i < p->n; i++)
		is_new |= is_added(r->t->sides[p->sides[i]],
				   p->columns[i].column->name);
	for (size_t i = 0; i < r->t->n_sides; i++)
		n += r->is_derived[i];
	if (!is_new || !first->is_source)
		return false;
	/* Without a key, rows are identified by all of their columns. */
	return n >= (keyless_is(r->t) ? r->t->n_sides : 2) ||
	       reshaping_may_add(r, p->sides[0],
				 reshape_find_ignored(first, name)) ||
	       is_added_again(r, reshape_find_ignored(first, name));
}

/* A side that lacks the column counts with the type that Synod would add. */
static void note_padding(const struct reshaping *r, const struct pairing *p,
			 Synod__Definition__Field *f)
{
	const struct evolve_new_column news = {.column = p->columns[0].column,
					       .from = p->sides[0]};
	struct side_type *sides =
		arena_zero(r->arena, r->t->n_sides, sizeof *sides);

	for (size_t i = 0; i < p->n; i++)
		sides[p->sides[i]].native = p->columns[i].column->native;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		sides[i].connection_id = r->t->sides[i]->connection_id;
		sides[i].kind = r->v->sides[i].connector->kind;
		if (!sides[i].native && !r->is_derived[i])
			(void)evolve_type_for(r->v, &news, i, &sides[i].native,
					      &(struct err){0});
	}
	resolve_padding(sides, r->t->n_sides, f);
}

/* A tinyint(1) is a boolean only if the column that Synod adds is one too. */
static void fit_planned_columns(struct reshaping *r, const struct pairing *p,
				Synod__Definition__Field *f)
{
	const struct evolve_new_column news = {.column = p->columns[0].column,
					       .from = p->sides[0]};
	const char *native = NULL;

	for (size_t i = 0;
	     p->n == 1 && f->type == VALUE_BOOL && i < r->t->n_sides; i++)
		if (r->v->sides[i].connector->kind == NATIVE_POSTGRES &&
		    !evolve_type_for(r->v, &news, i, &native,
				     &(struct err){0}) &&
		    !contract_carries(NATIVE_POSTGRES, native, VALUE_BOOL))
			f->type = VALUE_INT64;
}

static bool find_field_type(struct reshaping *r, const struct pairing *p,
			    Synod__Definition__Field *f)
{
	const struct compile_field in = {
		.columns = p->columns,
		.n = p->n,
		.is_two_way = r->v->sync->is_two_way,
		.is_lossy = r->v->text_sync->lossy == LOSSY_ALLOW ||
			    r->v->text_table->lossy == LOSSY_ALLOW,
		.arena = r->arena};
	struct compile_types types;

	if (resolve_field_type(&in, f, &types)) {
		/* The sides that get the column later may need it. */
		f->is_lossy |= in.is_lossy && p->n < r->t->n_sides;
		note_padding(r, p, f);
		fit_planned_columns(r, p, f);
		return true;
	}
	for (size_t i = types.n_notes; i-- > 0;)
		if (types.notes[i].is_fatal)
			err_set(&r->obstacle, ERR_SCHEMA,
				"column '%.64s' cannot be synced without loss: "
				"%.300s",
				f->name, types.notes[i].text);
	return false;
}

/* A one-way target whose column has another type must not keep the values from
 * the other targets. It is left out, and joins the field once it is altered. */
static bool find_type_without_unfit(struct reshaping *r, struct pairing *p,
				    Synod__Definition__Field *f)
{
	const struct connector_column *c = p->columns[0].column;
	const size_t n = p->n;

	if (r->v->sync->is_two_way)
		return false;
	p->n = 1;
	for (size_t i = 1; i < n; i++) {
		const struct compile_column *other = &p->columns[i];

		if (other->connector->refuses(other->column, c->type,
					      lend(c->native)))
			continue;
		p->columns[p->n] = *other;
		p->sides[p->n++] = p->sides[i];
	}
	return p->n < n && has_receiver(r, p) && find_field_type(r, p, f);
}

/*
 * The retired field of a column that the file lists, or SIZE_MAX. Only a plan
 * can resolve a reference.
 */
static size_t find_written(const struct reshaping *r, const char *name)
{
	const struct define_table *text = r->v->text_table;

	for (size_t i = 0; i < text->n_fields; i++) {
		const struct define_field *f = &text->fields[i];
		bool is_plain = !f->references.key && !f->by.key;

		for (size_t j = 0; j < r->t->n_sides; j++) {
			const char *there = define_column(
				f, r->v->sides[j].connection->name, NULL);

			is_plain &= there && strcasecmp(there, name) == 0;
		}
		for (size_t j = r->t->n_fields; is_plain && j-- > 0;)
			if (r->t->fields[j]->is_retired &&
			    strcmp(r->t->fields[j]->name, name) == 0)
				return j;
	}
	return SIZE_MAX;
}

static bool make_field(struct reshaping *r, const char *name)
{
	struct pairing p = find_pairing(r, name);
	Synod__Definition__Field f;
	bool is_listed = !define_takes_unlisted(r->v->text_table);

	synod__definition__field__init(&f);
	if (p.n == 0 || r->t->n_fields >= LIMIT_FIELDS)
		return false;
	f.name = lend(p.columns[0].column->name);
	for (size_t i = 0; i < p.n; i++)
		is_listed |= reshaping_is_guarded(r, p.sides[i],
						  p.columns[i].column->name);
	const size_t written = find_written(r, f.name);

	if ((is_listed && written == SIZE_MAX) || lookup_field(r->t, f.name) ||
	    !has_receiver(r, &p) ||
	    !(find_field_type(r, &p, &f) || find_type_without_unfit(r, &p, &f)))
		return false;
	const size_t field = reshape_add_field(r->t, &f, r->arena);

	for (size_t i = 0; i < r->t->n_sides; i++)
		reshape_set_mapping(r->t->sides[i], field,
				    reshape_mapping(r->t->sides[i], written),
				    r->arena);
	for (size_t i = 0; i < p.n; i++)
		bind_column(r, p.sides[i], field, p.columns[i].column);
	return true;
}

static void list_waiting(struct reshaping *r, size_t side)
{
	Synod__Definition__Side *s = r->t->sides[side];
	char **list = arena_zero(r->arena, s->n_ignored + 1, sizeof *list);
	size_t n = 0;

	if (!s->is_source || !define_takes_unlisted(r->v->text_table) ||
	    r->v->sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		return;
	for (size_t i = 0; i < s->n_ignored; i++) {
		char *name = s->ignored[i];

		if (is_added(s, name) && !reshaping_is_guarded(r, side, name) &&
		    (!reshape_find_ignored(s, name) ||
		     find_candidate(r, side, name)))
			list[n++] = name;
	}
	s->waiting = list;
	s->n_waiting = n;
}

void reshaping_pair(struct reshaping *r)
{
	for (size_t i = 0; r->v->text_table && i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];
		const size_t n = s->n_ignored;
		/* Copy the list, because pairing removes columns from it. */
		char **names =
			arena_widen(r->arena, s->ignored, n, 1, sizeof *names);

		for (size_t j = 0; j < n; j++) {
			const struct connector_column *c =
				find_candidate(r, i, names[j]);

			if (c && lookup_is_ignored(s, names[j]) &&
			    !join_field(r, i, c) && s->is_source)
				make_field(r, names[j]);
		}
		list_waiting(r, i);
	}
}

/* -- sides without columns of their own ------------------------------------ */
static bool was_name_used(const Synod__Definition__Table *t, size_t field,
			  const char *name)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (i != field && (strcmp(t->fields[i]->name, name) == 0 ||
				   strcmp(t->fields[i]->former, name) == 0))
			return true;
	return false;
}

static void derive_added(struct reshaping *r, size_t side, size_t field,
			 const Synod__Definition__Column *source)
{
	Synod__Definition__Side *s = r->t->sides[side];
	const Synod__Definition__Column *dropped = lookup_altered(s, field);
	struct connector_column c = reshape_recorded_column(source);

	c.name = dropped ? dropped->name : c.name;
	c.preset = NULL;
	c.is_nullable = true;
	bind_column(r, side, field, &c);
	Synod__Definition__Column *record = lookup_altered(s, field);

	record->has_uncaptured =
		s->is_source || dropped || was_name_used(r->t, field, c.name);
	if (record->has_uncaptured && !s->is_source)
		record->initial.len = 0;
}

/* A warehouse renames its column. Documents have to be written again. */
static void derive_renamed(struct reshaping *r, size_t side, size_t field,
			   const char *name)
{
	const struct connector *k = r->v->sides[side].connector;
	const struct connector_column empty = {.is_nullable = true};
	Synod__Definition__Side *s = r->t->sides[side];

	reshape_rename(s, field, name, r->arena);
	Synod__Definition__Column *record = lookup_altered(s, field);

	record->pending = COLUMN_PENDING(NONE);
	if (s->is_source && !r->t->fields[field]->is_key) {
		record->backfill++;
		record->initial = codec_lend(preset_encode(&empty, r->arena));
	} else if (!s->is_source && k->read.open &&
		   !k->traits.follows_renames &&
		   (!k->traits.is_on_one_host || record->n_formers > 1 ||
		    was_name_used(r->t, field, name))) {
		resend_request_comparison(s, r->v->env->level);
	}
}

static void derive_field(struct reshaping *r, size_t side, size_t field)
{
	Synod__Definition__Side *s = r->t->sides[side];
	const char *name = s->columns[field];
	bool is_dropped = false;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *source = r->t->sides[i];
		const Synod__Definition__Column *record =
			lookup_altered(source, field);

		if (!source->is_source || r->is_derived[i])
			continue;
		is_dropped = !source->columns[field][0];
		if (is_dropped)
			continue;
		if (!name[0] && record)
			derive_added(r, side, field, record);
		else if (reshape_was_called(record, name))
			derive_renamed(r, side, field, record->name);
		if (record && record->type && field < s->n_declared &&
		    !s->declared[field]->is_stated) {
			const struct connector_column c =
				reshape_recorded_column(record);

			declare_column(r, side, field, &c);
		}
		return;
	}
	if (is_dropped && name[0]) {
		reshape_drop(s, field, r->arena);
		lookup_altered(s, field)->pending = COLUMN_PENDING(NONE);
	}
}

void reshaping_derive(struct reshaping *r)
{
	const Synod__Definition__Side *first = r->t->sides[0];

	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (!r->is_derived[i])
			continue;
		for (size_t j = 0; j < r->t->n_fields; j++)
			derive_field(r, i, j);
		if (r->v->sides[i].connector->traits.has_documents)
			continue;
		s->n_ignored = first->n_ignored;
		s->ignored = arena_widen(r->arena, first->ignored,
					 first->n_ignored, 1, sizeof(char *));
	}
}

/* -- rules ----------------------------------------------------------------- */
static void add_quality(struct reshaping *r, Synod__Definition__Quality *rule)
{
	Synod__Definition__Table *t = r->t;

	for (size_t i = 0; i < t->n_quality; i++)
		if (strcmp(t->quality[i]->name, rule->name) == 0)
			return;
	t->quality = arena_widen(r->arena, t->quality, t->n_quality, 1,
				 sizeof(void *));
	t->quality[t->n_quality++] = rule;
}

/* Problems are ignored, because the file may name columns that are gone. */
void reshaping_take_rules(struct reshaping *r)
{
	const struct evolve *v = r->v;
	Synod__Definition__Table *ruled = reshape_copy(r->t, r->arena);
	struct compile_partial a;

	if (!v->text_table)
		return;
	compile_partial_open(&a, v->text, v->env, r->arena);
	(void)resolve_conflict_rules(&a.c, v->text_sync, v->text_table, ruled);
	ruled->n_quality = 0;
	if (!resolve_quality_rules(&a.c, v->text_sync, v->text_table, ruled))
		ruled->n_quality = 0;
	flags_take(&a.c, v->text_sync, ruled);
	compile_partial_close(&a);
	for (size_t i = 0; i < r->t->n_fields; i++) {
		Synod__Definition__Field *f = r->t->fields[i];
		const Synod__Definition__Field *rule = ruled->fields[i];

		if (f->is_key || f->is_retired)
			continue;
		if (!f->policy && !f->authority_id) {
			f->policy = rule->policy;
			f->authority_id = rule->authority_id;
		}
		if (f->policy && definition_rule_refused(f->policy, r->t, f))
			f->policy = NULL;
		if (i >= v->was->n_fields && !f->off_percent)
			f->off_percent = rule->off_percent;
	}
	for (size_t i = 0; i < ruled->n_quality; i++)
		add_quality(r, ruled->quality[i]);
}
