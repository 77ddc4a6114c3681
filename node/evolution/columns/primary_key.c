/* When a source changes a table's primary key, the table continues under
 * a new ID without a load (docs/internals/design/tables.md). These are steps of
 * reshaping_run. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/evolution/columns/columns.h"
#include "proto/capture_mask.h"
#include "proto/flag.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static size_t field_of(const Synod__Definition__Side *side, const char *column)
{
	for (size_t i = 0; column && i < side->n_columns; i++)
		if (strcmp(side->columns[i], column) == 0)
			return i;
	return SIZE_MAX;
}

/* -- which key a side has -------------------------------------------------- */
/* The column counts of the replicated key, the side's key and their overlap. */
struct key_match {
	size_t n_replicated, n_own, n_shared;
};

/* Without links, the columns have the names that the table knows. */
static struct key_match match_key(const Synod__Definition__Table *t,
				  size_t side,
				  const struct connector_schema *schema,
				  const struct shape_link *links)
{
	struct key_match m = {0};

	for (size_t i = 0; i < t->n_fields; i++)
		m.n_replicated += t->fields[i]->is_key != 0;
	for (size_t i = 0; i < schema->n; i++) {
		if (!schema->columns[i].is_key)
			continue;
		const size_t field = field_of(t->sides[side],
					      links ? links[i].known_as
						    : schema->columns[i].name);

		m.n_own++;
		m.n_shared += field != SIZE_MAX && t->fields[field]->is_key;
	}
	return m;
}

static bool is_same_key(struct key_match m)
{
	return m.n_shared == m.n_own && m.n_shared == m.n_replicated;
}

static bool has_database_target(const struct reshaping *r)
{
	for (size_t i = 1; i < r->t->n_sides; i++)
		if (!r->is_derived[i])
			return true;
	return false;
}

void rekey_begin(struct reshaping *r, size_t side,
		 const struct capture_shape *shape)
{
	const Synod__Definition__Side *s = r->t->sides[side];
	const struct define_table *text = r->v->text_table;
	const bool is_chosen = text && text->n_keys;
	/* A side that has yet to migrate may get the key's columns with the
	 * key. */
	const struct key_match m =
		match_key(r->t, side, &shape->schema,
			  s->has_old_key ? NULL : shape->links);

	if (r->rekeyed || !s->is_source || m.n_own == 0 || is_same_key(m) ||
	    r->v->sides[side].connector->kind == NATIVE_NONE)
		return;
	/* A shape from the catalog does not say what has changed. */
	if (r->v->ask->shape ? !shape->is_key_changed
			     : s->has_old_key || is_chosen || !text)
		return;
	/*
	 * Ignore the change if `key` names unrelated columns, or if the table
	 * is replicated to a database without a key.
	 */
	if ((is_chosen && m.n_shared == 0) ||
	    (keyless_is(r->t) && has_database_target(r)))
		return;
	r->rekeyed = &r->v->sides[side];
	for (size_t i = 0; i < r->t->n_fields; i++)
		r->t->fields[i]->is_key = false;
}

/* -- the new key ----------------------------------------------------------- */
static int refuse_column(const struct reshaping *r, const char *column,
			 const char *why, struct err *e)
{
	return err_set_about(e, ERR_SCHEMA, r->rekeyed->was->table, column,
			     "new key column %.64s %s; update the definition, "
			     "or revert the change",
			     column, why);
}

static bool is_excluded(const struct reshaping *r, const char *column)
{
	const size_t side = (size_t)(r->rekeyed - r->v->sides);
	const struct define_table *text = r->v->text_table;
	const Synod__Definition__Column *record =
		reshape_find_ignored(r->t->sides[side], column);

	for (size_t i = 0; record && i < record->n_formers; i++)
		if (reshaping_is_guarded(r, side, record->formers[i]))
			return true;
	return !text || !define_takes_unlisted(text) ||
	       reshaping_is_guarded(r, side, column) ||
	       (record && record->state == COLUMN_STATE(REJECTED));
}

/*
 * Returns false if the table cannot be captured without disclosing the column.
 */
static bool withhold_key(struct reshaping *r, const char *column)
{
	r->t->excluded_key = lend(column);
	return reshaping_may_withhold(r);
}

/*
 * Adds a field for a key column at once, without waiting for the other sides.
 * Returns SIZE_MAX if the column cannot be captured.
 */
static size_t add_key_field(struct reshaping *r,
			    const struct connector_column *c)
{
	Synod__Definition__Field f;

	if (lookup_field(r->t, c->name) ||
	    (is_excluded(r, c->name) && !withhold_key(r, c->name)))
		return SIZE_MAX;
	synod__definition__field__init(&f);
	f.name = lend(c->name);
	f.type = c->type;
	if (c->type == VALUE_NATIVE || c->type == VALUE_ENUM)
		f.native = lend(c->native);
	return reshape_add_field(r->t, &f, r->arena);
}

static void make_key(struct reshaping *r, size_t field,
		     const struct connector_column *c)
{
	const enum native_kind kind = r->rekeyed->connector->kind;
	Synod__Definition__Field *f = r->t->fields[field];
	const Synod__Definition__Side *side = r->rekeyed->was;
	char collation[64];

	f->is_key = true;
	f->is_nullable = f->is_lossy = false;
	f->policy = NULL;
	f->authority_id = f->off_percent = 0;
	f->tie = lend("");
	if (field < side->n_declared) {
		side->declared[field]->native = lend(declared_type(c));
		side->declared[field]->key_place =
			side->origin ? c->key_place : 0;
	}
	if (field < r->v->was->n_fields && r->v->was->fields[field]->is_key)
		return;
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (r->v->sides[i].connector->kind != kind)
			return;
	contract_collation(kind, c->native, collation, sizeof collation);
	f->collation = arena_strdup(r->arena, collation);
}

/* Whether Synod would write values that the flags leave to another job. A key
 * column cannot be off, and shares are computed from the first one. */
static bool changes_owner(const struct reshaping *r, size_t field,
			  const struct connector_column *c)
{
	const struct connector_column *first = r->rekeyed->schema.columns;

	while (!first->is_key)
		first++;
	return r->t->fields[field]->off_percent ||
	       (c == first && field != 0 && flag_has_share(r->t));
}

/* *is_new is set if a target's rows may lack the column's values. */
static int take_key_column(struct reshaping *r,
			   const struct connector_column *c, bool *is_new,
			   struct err *e)
{
	size_t field = field_of(r->rekeyed->was, c->name);

	if (field == SIZE_MAX)
		field = add_key_field(r, c);
	if (field == SIZE_MAX)
		return refuse_column(r, c->name, "is not replicated", e);
	if (capture_mask_is_on(r->t->sides[0], field))
		return refuse_column(r, c->name, "is masked at capture", e);
	if (changes_owner(r, field, c)) {
		if (!withhold_key(r, c->name))
			return refuse_column(r, c->name, "affects a flag", e);
		*is_new = true;
	}
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (reshape_mapping(s, field) && !withhold_key(r, c->name))
			return refuse_column(r, c->name, "is transformed", e);
		reshape_set_mapping(s, field, NULL, r->arena);
		if (!s->columns[field][0] && lookup_is_synced(s, c->name))
			return refuse_column(r, c->name, "replaces another", e);
		if (!s->columns[field][0])
			reshape_bind(r->t, s, field, c->name, r->arena);
		Synod__Definition__Column *record = lookup_altered(s, field);

		/*
		 * A backfill finds rows by key, so it cannot fill a key column.
		 */
		if (record) {
			*is_new |= record->backfill > 0;
			record->backfill = 0;
			if (record->state == COLUMN_STATE(REJECTED))
				record->state = COLUMN_STATE(PRESENT);
		}
	}
	make_key(r, field, c);
	return 0;
}

static void release_field(Synod__Definition__Table *t, size_t field)
{
	Synod__Definition__Field *f = t->fields[field];

	f->collation = lend("");
	f->is_long = f->is_counted = f->is_apart = false;
	f->short_max = 0;
	for (size_t i = 0; i < t->n_sides; i++)
		if (field < t->sides[i]->n_declared)
			t->sides[i]->declared[field]->key_place = 0;
}

static void put_key_first(struct reshaping *r)
{
	const struct connector_schema *schema = &r->rekeyed->schema;
	size_t *to = arena_zero(r->arena, r->t->n_fields, sizeof *to), n = 0;
	struct plan_text key = {0};

	for (size_t i = 0; i < schema->n; i++) {
		if (!schema->columns[i].is_key)
			continue;
		to[field_of(r->rekeyed->was, schema->columns[i].name)] = n++;
		line_put_item(&key, "%s", schema->columns[i].name);
	}
	for (size_t i = 0; i < r->t->n_fields; i++) {
		if (r->t->fields[i]->is_key)
			continue;
		release_field(r->t, i);
		to[i] = n++;
	}
	inherit_field_order(r->arena, r->t, to);
	(void)snprintf(r->v->out->message, sizeof r->v->out->message,
		       "%.150s: the key on %.63s is now (%.200s)", r->t->name,
		       r->rekeyed->connection->name, key.text);
}

/* -- the successor --------------------------------------------------------- */
static bool may_compare(const struct reshaping *r)
{
	return !catalog_is_load_off(r->v->sync) || r->t->has_joined;
}

/* The ledger records by key who holds each row, and a successor starts without
 * these records. A branch could then overwrite another's row, and a broker
 * would get the deletes of rows that it must not see. */
static bool needs_reload(const struct reshaping *r)
{
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (r->t->sides[i]->n_holds &&
		    (r->v->sync->is_two_way || r->is_derived[i]))
			return true;
	return false;
}

static void give_next_id(struct reshaping *r)
{
	Synod__Definition__Table *t = r->t;

	/* Otherwise evolve_make_definition would not reserve the ID. */
	CHECK(r->v->out->is_another);
	t->predecessor_ids = arena_widen(r->arena, t->predecessor_ids,
					 t->n_predecessor_ids, 1, sizeof t->id);
	t->predecessor_ids[t->n_predecessor_ids++] = t->id;
	t->id = r->v->env->current->next_table_id;
	t->inventory_id = 0;
}

/*
 * Does the new key only add existing columns to the old one? Rows that are
 * distinct under the old key then stay distinct, and the ledger can derive each
 * key from the other. Call it before the fields are reordered.
 */
static bool is_widened(const struct reshaping *r)
{
	const Synod__Definition__Table *was = r->v->was;

	/* These are resynchronized, and the comparison lets them go first. */
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (&r->v->sides[i] != r->rekeyed &&
		    r->t->sides[i]->is_source &&
		    (!r->t->sides[i]->tells_before ||
		     r->v->sides[i].connector->kind == NATIVE_SQLITE))
			return false;
	for (size_t i = 0; i < r->t->n_fields; i++) {
		const Synod__Definition__Field *f = r->t->fields[i];
		const bool was_key =
			i < was->n_fields && was->fields[i]->is_key;

		if (was_key ? !f->is_key : f->is_key && f->collation[0])
			return false;
		if (f->is_key &&
		    (i >= was->n_fields || f->type != was->fields[i]->type ||
		     strcmp(f->name, was->fields[i]->name) != 0))
			return false;
	}
	return true;
}

static int make_successor(struct reshaping *r, struct err *e)
{
	const struct connector_schema *schema = &r->rekeyed->schema;
	Synod__Definition__Table *t = r->t;
	bool is_new = false;

	if (needs_reload(r))
		return err_set(
			e, ERR_SCHEMA,
			"the table has 'holds' and has to be reloaded under a new key; "
			"approve or revert the change");
	for (size_t i = 0; i < schema->n; i++)
		if (schema->columns[i].is_key &&
		    take_key_column(r, &schema->columns[i], &is_new, e))
			return e->code;
	bool is_wider = !is_new && is_widened(r);

	for (size_t i = 0; i < t->n_sides; i++)
		is_wider &= !t->sides[i]->has_old_key ||
			    t->sides[i]->is_key_widened;
	put_key_first(r);
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];

		s->inventory_id = 0;
		s->has_old_key = s->is_source && s != r->rekeyed->was;
		s->is_key_widened = s->has_old_key && is_wider;
		if (s->is_source)
			continue;
		/* The ledger passes on the requests of earlier revisions. */
		const bool is_requested = resend_between(r->v->was->sides[i],
							 s) != RESEND_NOTHING;

		resend_clear(s);
		/* Documents and the like are stored under their key. */
		if (is_requested ||
		    ((is_new || r->is_derived[i]) && may_compare(r) &&
		     r->v->sides[i].connector->read.open))
			resend_request_comparison(s, r->v->env->level);
	}
	give_next_id(r);
	r->v->out->needs_hold |=
		r->v->ask->shape &&
		r->v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
	return 0;
}

/* A mirror's capture must treat keys as ambiguous up to the place of the new
 * key in its stream (node/task/capture/survivors.c). The side's catalog may be
 * ahead of that, so only the capture's report counts. */
static bool awaits_report(const struct reshaping *r,
			  const Synod__Definition__Side *s)
{
	const struct evolve_request *ask = r->v->ask;

	return r->v->env->level >= LEVEL_DEPLOYS && r->v->sync->mirrored_id &&
	       !s->is_key_widened &&
	       !(ask->blind & catalog_bit(s->connection_id)) &&
	       !(ask->shape && ask->shape_at == s->connection_id);
}

/* Unless the key was only widened, a side with the old key may have had rows
 * that the new one merges. So the last side to migrate is compared with the
 * others. In a mirror, the migrated side is, because its rows must win. */
static void note_migrated(struct reshaping *r)
{
	Synod__Definition__Side *last = NULL;
	bool is_complete = true;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (s->has_old_key && !awaits_report(r, s) &&
		    is_same_key(
			    match_key(r->t, i, &r->v->sides[i].schema, NULL))) {
			last = s->is_key_widened ? NULL : s;
			s->has_old_key = s->is_key_widened = false;
		}
		is_complete &= !s->has_old_key;
	}
	if (!last || !is_complete || !may_compare(r))
		return;
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (r->v->env->level >= LEVEL_DEPLOYS &&
		    r->t->sides[i]->connection_id == r->v->sync->mirrored_id)
			last = r->t->sides[i];
	resend_request_comparison(last, r->v->env->level);
}

int rekey_finish(struct reshaping *r, struct err *e)
{
	const bool is_unfiltered =
		r->t->dropped_filter[0] && !r->v->was->dropped_filter[0];

	r->v->out->is_another = r->rekeyed || is_unfiltered;
	/* Only the current ID can lose this mark. */
	if (r->v->out->is_another && r->v->was->excluded_key[0])
		return err_set(
			e, ERR_SCHEMA,
			"an earlier change is still pending, so the table has to be reloaded; "
			"approve it, or update the definition");
	if (is_unfiltered && !r->rekeyed)
		give_next_id(r);
	if (r->rekeyed && make_successor(r, e))
		return r->v->ask->goal == EVOLVE_APPROVE ? 1 : e->code;
	note_migrated(r);
	return 0;
}
