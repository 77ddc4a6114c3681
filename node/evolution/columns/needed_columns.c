/* Columns that Synod adds or widens. The definition records what each side
 * still needs, so a side that is down is altered later, by itself. */
#include <string.h>

#include "cluster/core/definitions/catalog.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/column_default.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/evolution/columns/columns.h"
#include "proto/codec.h"
#include "proto/lookup.h"

static bool is_approval(const struct reshaping *r)
{
	return r->v->ask->goal == EVOLVE_APPROVE;
}

static bool is_evolving(const struct reshaping *r)
{
	return r->v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE;
}

/* A required column that has lost its default, as in Django's AddField, gets
 * its initial value as the default. Existing rows then need no backfill, and
 * another side's inserts stay valid. */
static struct connector_column
column_to_add(const struct reshaping *r,
	      const Synod__Definition__Column *record)
{
	struct connector_column c = reshape_recorded_column(record);
	struct value_reader in = value_reader(codec_bytes(record->initial));
	struct value_buf text = {0};
	struct value v;

	if (c.type == VALUE_BOOL && record->field &&
	    r->t->fields[record->field - 1]->type == VALUE_INT64) {
		c.type = VALUE_INT64;
		return c;
	}
	if (c.is_nullable || preset_is(&c) || !record->initial.len ||
	    !value_read(&in, &v) || v.state != VALUE_SET)
		return c;
	if (value_to_text(&v, &text, NULL) == 0) {
		const char *plain = arena_text(
			r->arena, text.len ? text.data : (const void *)"",
			text.len);

		c.preset = c.type == VALUE_BOOL
				   ? (strchr("t1", plain[0]) ? "true" : "false")
				   : writer_text(
					     &(struct ddl_writer){
						     .arena = r->arena},
					     "{'%s'}", plain);
	}
	value_buf_free(&text);
	return c;
}

/* A side that has dropped the column does not get it back, unless it is a
 * mirror. */
static bool needs_column(const struct reshaping *r, size_t side,
			 const Synod__Definition__Column *source)
{
	const struct evolve_side *s = &r->v->sides[side];

	if (source->field && (s->was->columns[source->field - 1][0] ||
			      (lookup_altered(s->was, source->field - 1) &&
			       !r->v->sync->mirrored_id)))
		return false;
	/* A lost revision may have added it there. It must be bound now, or a
	 * drop or a rename could overtake the side's own report. */
	const bool is_unreported = r->v->sync->mirrored_id && s->was->is_source;

	return !r->is_derived[side] && s->was->is_target &&
	       !lookup_is_ignored(s->was, source->name) &&
	       !reshaping_is_leftover(
		       reshape_find_ignored(r->t->sides[side], source->name)) &&
	       !lookup_is_synced(s->was, source->name) &&
	       (is_unreported ||
		!resolve_find_column(&s->schema, source->name));
}

/* The result has no columns if the catalog is not available. */
static const struct connector_schema *read_catalog(struct reshaping *r,
						   const struct evolve_side *s)
{
	const struct evolve_request *ask = r->v->ask;
	struct err e = {0};

	if (!ask->shape || s->was->connection_id != ask->shape_at)
		return &s->schema;
	if (r->catalog)
		return r->catalog;
	r->catalog = arena_zero(r->arena, 1, sizeof *r->catalog);
	if (!ask->is_offline &&
	    s->connector->describe(&s->target, s->was->table, r->arena,
				   r->catalog, &e))
		r->catalog->n = 0;
	return r->catalog;
}

/* A later migration, which the stream has yet to report, has given the name
 * another type. That would have to be altered again, so Synod waits for that
 * report. A backfill then supplies the values that are skipped meanwhile. */
static bool is_obsolete(struct reshaping *r, size_t side,
			const struct connector_column *c)
{
	const struct evolve_side *s = &r->v->sides[side];

	if (is_approval(r) || s->connector->kind == NATIVE_NONE ||
	    catalog_is_load_off(r->v->sync))
		return false;
	const struct connector_column *now =
		resolve_find_column(read_catalog(r, s), c->name);

	return now && now->type != c->type &&
	       s->connector->refuses(now, c->type, c->native);
}

bool reshaping_may_add(struct reshaping *r, size_t side,
		       Synod__Definition__Column *record)
{
	const uint32_t mirrored_id = r->v->sync->mirrored_id;

	if (!record || !record->type ||
	    (mirrored_id && mirrored_id != r->t->sides[side]->connection_id) ||
	    record->state == COLUMN_STATE(EXPECTED) ||
	    !(is_evolving(r) ||
	      (is_approval(r) && record->pending == COLUMN_PENDING(ADD))))
		return false;
	const struct connector_column c = column_to_add(r, record);
	const struct evolve_new_column news = {.column = &c, .from = side};
	struct connector_alter alter;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		if (!needs_column(r, i, record))
			continue;
		if (is_obsolete(r, side, &c))
			return false;
		int rc = evolve_plan_column(r->v, &news, i, &alter,
					    &r->obstacle);

		if (rc == 0 && sync_is_shadow(r->v->sync)) {
			evolve_add_ddl(r->v, i, &alter);
			rc = evolve_check_shadow(r->v, &r->obstacle);
			r->v->out->n_ddl--;
		}
		if (rc && !record->pending)
			record->pending = COLUMN_PENDING(ADD);
		if (rc)
			return false;
	}
	if (is_evolving(r) && record->pending == COLUMN_PENDING(ADD))
		record->pending = COLUMN_PENDING(NONE);
	return true;
}

static void expect_column(struct reshaping *r, size_t from,
			  const Synod__Definition__Column *source)
{
	const struct connector_column c = column_to_add(r, source);
	const struct evolve_new_column news = {.column = &c, .from = from};
	struct connector_alter alter;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (!needs_column(r, i, source) ||
		    evolve_plan_column(r->v, &news, i, &alter, &r->obstacle))
			continue;
		const struct connector_column made = {.type = c.type,
						      .native = alter.native,
						      .preset = alter.preset,
						      .is_nullable = true};
		Synod__Definition__Column *record =
			reshape_record_ignored(s, c.name, r->arena);

		reshape_record_type(record, &made);
		record->state = COLUMN_STATE(EXPECTED);
		record->has_uncaptured = false;
		record->initial = codec_lend(preset_encode(&made, r->arena));
		reshape_bind(r->t, s, source->field - 1, c.name, r->arena);
	}
}

/*
 * Runs the statements from `first` on, and removes those that were not run. A
 * permanent error is stored in r->obstacle.
 */
static int run_statements(struct reshaping *r, size_t first)
{
	struct evolution *out = r->v->out;
	struct err e = {0};

	if (evolve_check_shadow(r->v, &r->obstacle)) {
		out->n_ddl = first;
		return ERR_SCHEMA;
	}
	for (size_t i = first; i < out->n_ddl && !r->v->ask->is_look; i++) {
		const struct evolve_side *s = &r->v->sides[out->ddl[i].side];

		if (!writer_run(
			    s->connector, &s->target,
			    &(struct ddl_change){.column = out->ddl[i].alter},
			    &e))
			continue;
		out->n_ddl = i;
		evolve_note_failure(r->v, e.code);
		if (e.code == ERR_NETWORK || e.code == ERR_TIMEOUT ||
		    e.code == ERR_BUSY)
			return ERR_BUSY;
		err_wrap(&e, s->connection->name);
		r->obstacle = e;
		return ERR_SCHEMA;
	}
	return 0;
}

static void note_result(Synod__Definition__Column *record, int rc,
			Synod__Definition__Column__Pending pending)
{
	if (rc == ERR_SCHEMA)
		record->pending = pending;
	if (rc)
		return;
	record->state = COLUMN_STATE(PRESENT);
	if (record->pending == pending)
		record->pending = COLUMN_PENDING(NONE);
}

/*
 * Is the name freed only by this revision? The column must not be added yet
 * then: if this revision were lost, the next one would mistake the new column
 * for the one that it replaces.
 */
static bool is_name_just_freed(const struct reshaping *r, size_t side,
			       const Synod__Definition__Column *record)
{
	const Synod__Definition__Table *was = r->v->was;

	return mirror_origin_id(r->v->sync) &&
	       (reshaping_is_leftover(
			reshape_find_ignored(was->sides[side], record->name)) ||
		(record->field > was->n_fields &&
		 lookup_field(was, record->name)));
}

/*
 * Does only this revision expect the column of an existing field? A concurrent
 * attempt may just have dropped it, as the source did. If that attempt were
 * committed instead of this one, nothing would record the added column.
 */
static bool is_just_missed(const struct reshaping *r, size_t side,
			   const Synod__Definition__Column *record)
{
	const Synod__Definition__Table *was = r->v->was;

	if (!r->v->sync->mirrored_id || is_approval(r) ||
	    record->field > was->n_fields)
		return false;
	const Synod__Definition__Column *committed =
		lookup_altered(was->sides[side], record->field - 1);

	return !committed || committed->state != COLUMN_STATE(EXPECTED);
}

static void add_expected(struct reshaping *r, size_t side,
			 Synod__Definition__Column *record)
{
	const struct evolve_side *s = &r->v->sides[side];
	const struct connector_column *found =
		resolve_find_column(&s->schema, record->name);
	const struct connector_alter alter = {
		.table = s->was->table,
		.column = record->name,
		.native = record->native,
		.preset = record->preset[0] ? record->preset : NULL,
		.is_new = true};
	int rc = 0;

	if (is_name_just_freed(r, side, record) ||
	    (!found && is_just_missed(r, side, record)))
		return;
	if (found) {
		/* Somebody else may have added and filled it. */
		record->backfill++;
		record->has_uncaptured = true;
		if (preset_is(found) != (alter.preset != NULL))
			record->initial.len = 0;
	} else if (r->v->sync->mirrored_id && !r->v->ask->is_look &&
		   evolve_is_outdated(r->v)) {
		/* Another node may have added and dropped it by now. */
		return;
	} else {
		evolve_add_ddl(r->v, side, &alter);
		rc = run_statements(r, r->v->out->n_ddl - 1);
	}
	note_result(record, rc, COLUMN_PENDING(ADD));
}

/*
 * Prepares another attempt of a widening that has failed. A view prevents it
 * in PostgreSQL until the mirror has dropped that view. Otherwise it waits for
 * an approval, since it may have been canceled for locking the table too long.
 */
static bool prepare_retry(const struct reshaping *r, size_t side, size_t field,
			  struct connector_alter *alter)
{
	const struct evolve_side *s = &r->v->sides[side];
	const struct connector_column *c = evolve_column(s, field);

	if (!c || !r->v->sync->mirrored_id ||
	    s->connector->kind != NATIVE_POSTGRES)
		return false;
	const struct native from = native_parse(NATIVE_POSTGRES, c->native);

	/* Anything else may rewrite the table. A cast is refused at once if
	 * that is large. */
	if (!native_is(&from, "character varying"))
		alter->values = ALTER_CAST;
	return true;
}

static void widen_narrow(struct reshaping *r, size_t side,
			 Synod__Definition__Column *record)
{
	struct evolution *out = r->v->out;
	const size_t field = record->field - 1, first = out->n_ddl;
	int rc = 0;

	for (size_t i = 0; i < r->t->n_sides && out->n_ddl == first; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const Synod__Definition__Column *source =
			lookup_altered(s->was, field);
		size_t n = first;

		if (!s->was->is_source || r->is_derived[i] || !source ||
		    source->state != COLUMN_STATE(PRESENT))
			continue;
		if (!evolve_column(s, field))
			return;
		if (evolve_widen(r->v, field, i, &r->obstacle))
			rc = ERR_SCHEMA;
		for (size_t j = first; j < out->n_ddl; j++)
			if (out->ddl[j].side == side)
				out->ddl[n++] = out->ddl[j];
		out->n_ddl = n;
	}
	if (out->n_ddl > first && record->pending == COLUMN_PENDING(RETYPE) &&
	    !is_approval(r) &&
	    !prepare_retry(r, side, field, &out->ddl[first].alter)) {
		out->n_ddl = first;
		return;
	}
	if (out->n_ddl > first) {
		record->native = lend(out->ddl[first].alter.native);
		rc = run_statements(r, first);
	}
	note_result(record, rc, COLUMN_PENDING(RETYPE));
}

static void alter_side(struct reshaping *r, size_t side)
{
	const Synod__Definition__Side *s = r->t->sides[side];

	if (r->v->sides[side].is_down || r->v->ask->is_offline ||
	    s->connection_id == r->v->ask->shape_at)
		return;
	for (size_t i = 0; i < s->n_altered; i++) {
		if (s->altered[i]->state == COLUMN_STATE(EXPECTED))
			add_expected(r, side, s->altered[i]);
		else if (s->altered[i]->state == COLUMN_STATE(NARROW))
			widen_narrow(r, side, s->altered[i]);
	}
}

static bool has_unfinished(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++) {
			const Synod__Definition__Column *c =
				t->sides[i]->altered[j];

			if (c->pending == COLUMN_PENDING(ADD) ||
			    (c->pending && c->state == COLUMN_STATE(NARROW)))
				return true;
		}
	return false;
}

int reshaping_alter(struct reshaping *r, struct err *e)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		for (size_t j = 0; s->is_source && j < s->n_altered; j++) {
			Synod__Definition__Column *record = s->altered[j];

			if (record->field && !r->is_derived[i] &&
			    record->state == COLUMN_STATE(PRESENT) &&
			    reshaping_may_add(r, i, record))
				expect_column(r, i, record);
		}
	}
	for (size_t i = 0; i < r->t->n_sides; i++)
		alter_side(r, i);
	return is_approval(r) && r->obstacle.code && has_unfinished(r->t)
		       ? err_copy(e, &r->obstacle)
		       : 0;
}
