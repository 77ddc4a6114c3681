/* Columns that get another type or width. */
#include <string.h>

#include "cluster/core/definitions/catalog.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/evolution/columns/columns.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static char *native_of_field(const struct connector_column *c)
{
	return lend(c->type == VALUE_NATIVE || c->type == VALUE_ENUM ? c->native
								     : "");
}

/* The other sources keep capturing their old type. */
static void cast_others(struct reshaping *r, size_t side, size_t field,
			const struct connector_column *c)
{
	Synod__Definition__Field *f = r->t->fields[field];

	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];
		const Synod__Definition__Mapping *m = reshape_mapping(s, field);
		Synod__Definition__Mapping cast;

		synod__definition__mapping__init(&cast);
		if (!s->is_source || r->is_derived[i] ||
		    !s->columns[field][0] || (m && !m->is_cast))
			continue;
		cast.type = m ? m->type : f->type;
		cast.native = m ? m->native : f->native;
		cast.is_cast = i != side &&
			       (cast.type != (uint32_t)c->type ||
				strcmp(cast.native, native_of_field(c)) != 0);
		reshape_set_mapping(s, field, cast.is_cast ? &cast : NULL,
				    r->arena);
	}
	f->type = c->type;
	f->native = native_of_field(c);
	connection_set_pad(f, 0);
}

/* Values in the log keep their type, so the column gets a new field. */
static size_t replace_field(struct reshaping *r, size_t side, size_t field,
			    const struct connector_column *c)
{
	const size_t next = reshape_replace_field(r->t, field, r->arena);
	Synod__Definition__Mapping *m =
		reshape_mapping(r->t->sides[side], next);

	if (m && !m->is_cast) {
		m->type = c->type;
		m->native = native_of_field(c);
	} else {
		cast_others(r, side, next, c);
	}
	return next;
}

static int retype_field(struct reshaping *r, size_t side, size_t field,
			const struct connector_column *c, struct err *e)
{
	Synod__Definition__Side *s = r->t->sides[side];

	if (r->t->fields[field]->is_key || reshaping_is_translated(r->t, field))
		return err_set_about(
			e, ERR_SCHEMA, s->table, c->name,
			"a key or a reference uses column %.64s, so the table would have to be reloaded; "
			"approve or revert the change",
			c->name);
	const size_t next = replace_field(r, side, field, c);
	Synod__Definition__Column *record = reshape_record(s, next, r->arena);

	reshape_record_type(record, c);
	record->pending = COLUMN_PENDING(RETYPE);
	/* No statement converts the stored values of these targets. */
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (r->v->sync->schema ==
			    SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE &&
		    r->is_derived[i] && !r->t->sides[i]->is_source &&
		    r->v->sides[i].connector->read.open)
			resend_request_comparison(r->t->sides[i],
						  r->v->env->level);
	return 0;
}

void reshaping_mark_narrow(struct reshaping *r, size_t side, size_t field)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (i == side || r->is_derived[i] || !s->columns[field][0] ||
		    s->connection_id == r->v->sync->mirrored_id)
			continue;
		Synod__Definition__Column *record =
			reshape_record(s, field, r->arena);

		if (record->state == COLUMN_STATE(PRESENT))
			record->state = COLUMN_STATE(NARROW);
	}
}

/* The values keep their type in the log, as when a varchar becomes longer. */
static void follow_width(struct reshaping *r, size_t side, size_t field,
			 const struct connector_column *c)
{
	Synod__Definition__Field *f = r->t->fields[field];
	bool is_echo = false;

	/* labels_check needs the labels that a dropped filter was written for.
	 */
	if (side == 0 && f->type == VALUE_ENUM && c->type == VALUE_ENUM &&
	    !r->t->dropped_filter[0])
		f->native = lend(c->native);
	if (r->v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		return;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Column *known =
			lookup_altered(r->t->sides[i], field);

		is_echo |= known && strcmp(known->native, lend(c->native)) == 0;
	}
	Synod__Definition__Column *record =
		reshape_record(r->t->sides[side], field, r->arena);

	reshape_record_type(record, c);
	record->state = COLUMN_STATE(PRESENT);
	if (!reshaping_needs_approval(r))
		reshaping_mark_narrow(r, side, field);
	else if (!is_echo && !record->pending)
		record->pending = COLUMN_PENDING(RETYPE);
}

static bool is_one_dialect(const struct reshaping *r, size_t side)
{
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (!r->is_derived[i] &&
		    r->v->sides[i].connector->kind !=
			    r->v->sides[side].connector->kind)
			return false;
	return true;
}

static bool fits_field(const struct evolve_side *s,
		       const struct connector_column *c,
		       const Synod__Definition__Field *f)
{
	return !s->connector->refuses(c, (enum value_type)f->type, f->native);
}

static bool is_cast(const Synod__Definition__Side *side, size_t field)
{
	const Synod__Definition__Mapping *m = reshape_mapping(side, field);

	return m && m->is_cast;
}

/* Has the side's column filled as if it were new. */
static void request_values(struct reshaping *r, Synod__Definition__Side *side,
			   size_t field)
{
	Synod__Definition__Column *record =
		reshape_record(side, field, r->arena);
	struct value_buf null = {0};

	value_write(
		&null,
		&(struct value){
			.state = VALUE_NULL,
			.type = (enum value_type)r->t->fields[field]->type});
	record->initial = codec_lend(value_buf_end(&null, r->arena));
	record->has_uncaptured = false;
	record->backfill++;
}

/* The side has the new type now. In a bidirectional mirror, another side may
 * have emptied the column for that, or cast it in another way than the
 * migration did. So it gets the migrated side's values once both have reported
 * the type, which they can do in either order. */
static void end_cast(struct reshaping *r, Synod__Definition__Side *side,
		     size_t field)
{
	const Synod__Definition__Side *origin =
		lookup_side(r->t, r->v->sync->mirrored_id);

	reshape_set_mapping(side, field, NULL, r->arena);
	if (r->v->env->level < LEVEL_DEPLOYS || !r->v->sync->is_two_way ||
	    !origin || is_cast(origin, field))
		return;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (s != origin && (s == side || side == origin) &&
		    s->columns[field][0] && !is_cast(s, field))
			request_values(r, s, field);
	}
}

int reshaping_follow_types(struct reshaping *r, size_t side,
			   const struct capture_shape *shape, struct err *e)
{
	const struct evolve_side *s = &r->v->sides[side];
	const Synod__Definition__Table *own =
		mapping_raw(r->t, s->was, r->arena);

	for (size_t i = 0, n = r->t->n_fields; i < n; i++) {
		const struct connector_column *c = evolve_column(s, i);
		const Synod__Definition__Mapping *m =
			reshape_mapping(s->was, i);
		Synod__Definition__Field *f = r->t->fields[i];

		if (!c)
			continue;
		const bool is_retyped =
			shape->links[c - s->schema.columns].is_retyped;
		const bool is_other =
			!fits_field(s, c, own->fields[i]) ||
			(is_retyped && !f->is_key && is_one_dialect(r, side) &&
			 (uint32_t)c->type != own->fields[i]->type);

		f->is_nullable |= c->is_nullable && !f->is_key;
		if (m && m->is_cast && (is_other || is_retyped) &&
		    fits_field(s, c, f))
			end_cast(r, r->t->sides[side], i);
		else if (is_other && retype_field(r, side, i, c, e))
			return e->code;
		else if (!is_other && is_retyped)
			follow_width(r, side, i, c);
	}
	return reshaping_retype_filters(r, e);
}

size_t reshaping_renew_field(struct reshaping *r, size_t side, size_t field,
			     const struct connector_column *c)
{
	const struct evolve_side *s = &r->v->sides[side];
	const Synod__Definition__Field *f =
		mapping_raw(r->t, s->was, r->arena)->fields[field];
	const Synod__Definition__Column *dropped =
		lookup_altered(s->was, field);

	if (r->v->sync->is_two_way || !s->was->is_source || !dropped ||
	    r->t->n_fields >= LIMIT_FIELDS ||
	    reshaping_is_translated(r->t, field) ||
	    (fits_field(s, c, f) &&
	     (!is_one_dialect(r, side) || (uint32_t)c->type == f->type)))
		return field;
	const uint32_t n_backfills = dropped->backfill;
	char *former = r->t->fields[field]->former;
	const size_t next = replace_field(r, side, field, c);

	/* This is no retype: waiting values must not reach the new column. */
	r->t->fields[field]->former = former;
	/* reshaping_is_reused() relies on this count. */
	lookup_altered(s->was, next)->backfill = n_backfills + 1;
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (r->t->sides[i]->columns[next][0])
			reshaping_doubt_values(r, r->t->sides[i], next);
	return next;
}

bool reshaping_rejoin_with_cast(struct reshaping *r, size_t side, size_t field,
				const struct connector_column *c)
{
	Synod__Definition__Side *s = r->t->sides[side];
	const Synod__Definition__Side *origin =
		lookup_side(r->t, r->v->sync->mirrored_id);
	Synod__Definition__Column *wanted =
		origin ? lookup_altered(origin, field) : NULL;
	Synod__Definition__Mapping cast;

	if (r->v->env->level < LEVEL_DEPLOYS || !wanted || !wanted->type ||
	    !origin->columns[field][0] || !s->is_source ||
	    !lookup_altered(s, field) || r->t->fields[field]->is_key ||
	    (reshape_mapping(s, field) && !is_cast(s, field)))
		return false;
	synod__definition__mapping__init(&cast);
	cast.type = c->type;
	cast.native = native_of_field(c);
	cast.is_cast = true;
	reshape_set_mapping(s, field, &cast, r->arena);
	wanted->pending = COLUMN_PENDING(RETYPE);
	return true;
}

size_t reshaping_find_unfit(const struct reshaping *r, size_t field)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const struct connector_column *c = evolve_column(s, field);

		if (c && !s->was->is_source &&
		    !reshape_mapping(s->was, field) &&
		    !reshaping_is_translated(r->t, field) &&
		    !fits_field(s, c, r->t->fields[field]))
			return i;
	}
	return SIZE_MAX;
}

void reshaping_confirm_type(struct reshaping *r, size_t field)
{
	const size_t unfit = reshaping_find_unfit(r, field);
	bool is_even = unfit == SIZE_MAX, is_pending = false;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const Synod__Definition__Mapping *m =
			reshape_mapping(s->was, field);

		is_even &=
			!(m && m->is_cast) &&
			(s->was->is_source || r->is_derived[i] || !s->is_down);
	}
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];
		Synod__Definition__Column *record = lookup_altered(s, field);

		if (!record || record->pending != COLUMN_PENDING(RETYPE) ||
		    record->state == COLUMN_STATE(NARROW))
			continue;
		is_pending = true;
		if (is_even &&
		    !(s->is_source && (reshaping_needs_approval(r) ||
				       reshaping_doubts_filter(r, field))))
			record->pending = COLUMN_PENDING(NONE);
	}
	if (unfit == SIZE_MAX || is_pending)
		return;
	Synod__Definition__Column *record =
		reshape_record(r->t->sides[unfit], field, r->arena);

	reshape_record_type(record, evolve_column(&r->v->sides[unfit], field));
	record->pending = COLUMN_PENDING(RETYPE);
}
