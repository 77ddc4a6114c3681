#include "node/task/reconcile/repair/repair_rows.h"

#include <stdlib.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/task/cleared_columns.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/reconcile/compare/rounding.h"
#include "node/task/reconcile/repair/repair_rows_inner.h"
#include "node/task/reconcile/rules.h"

enum {
	CHUNK_KEYS = 500,
	/* Limits the rows in memory. Beyond it, fewer keys are read at once. */
	CHUNK_BYTES = 32 << 20
};

static const Synod__Definition__Side *side_at(const struct repair_rows *r,
					      size_t side)
{
	return r->sides.tables[side].side;
}

/* sides.n if the connection is not read. */
static size_t place_of_side(const struct repair_rows *r, uint32_t connection_id)
{
	size_t i = 0;

	while (i < r->sides.n && side_at(r, i)->connection_id != connection_id)
		i++;
	return i;
}

/* -- life ------------------------------------------------------------------ */
int repair_rows_open(const struct repair_spec *spec, struct repair_rows **out,
		     struct err *e)
{
	struct repair_rows *r = mem_zero(1, sizeof *r);
	const struct compare_first first = {.table = spec->table,
					    .without = ~spec->sides,
					    .may_be_alone =
						    spec->restore != NULL};

	r->spec = *spec;
	r->table = catalog_table(spec->spec->catalog, spec->table->table->id);
	r->n_max = CHUNK_KEYS;
	arena_init(&r->arena, 65536);
	CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
	int rc = compare_sides_open(&r->sides, spec->spec, spec->ports, &first,
				    e);

	r->readers = mem_zero(r->sides.n, sizeof(void *));
	r->converts = mem_zero(r->sides.n, sizeof(void *));
	if (rc == 0 && r->sides.unread)
		rc = err_set(
			e, ERR_INVALID,
			"connection '%s' cannot be read back, so the table was not repaired; "
			"correct its rows there yourself",
			catalog_name(spec->spec->catalog,
				     connection_first(r->sides.unread), "?"));
	for (size_t i = 0; i < r->sides.n && rc == 0; i++) {
		struct task_spec theirs = *spec->spec;

		theirs.target = r->sides.list[i].target;
		if (!spec->is_undo)
			r->sides.tables[i].streamed = &r->streamed;
		rc = convert_new(&theirs, &r->sides.tables[i], 1,
				 &r->converts[i], e);
	}
	if (rc == 0 && !spec->is_undo && !spec->restore)
		r->rounding = rounding_new(&r->sides);
	if (rc)
		repair_rows_close(r);
	else
		*out = r;
	return rc;
}

static void clear_writes(struct repair_result *result)
{
	for (size_t i = 0; i < result->n; i++) {
		value_buf_free(&result->writes[i].before);
		value_buf_free(&result->writes[i].after);
		cargo_list_free(&result->writes[i].cargo);
		free(result->writes[i].note);
	}
	result->n = 0;
}

void repair_rows_close(struct repair_rows *r)
{
	if (!r)
		return;
	restore_source_close(r->source);
	restore_past_close(r->past);
	restore_related_close(r->related);
	for (size_t i = 0; i < r->sides.n; i++) {
		if (r->readers[i])
			r->sides.list[i].connector->read.close(r->readers[i]);
		convert_free(r->converts[i]);
	}
	rounding_free(r->rounding);
	compare_sides_close(&r->sides);
	clear_writes(&r->result);
	free(r->result.writes);
	free(r->readers);
	free(r->converts);
	cargo_list_free(&r->streamed);
	value_buf_free(&r->buf);
	arena_free(&r->arena);
	pthread_mutex_destroy(&r->lock);
	free(r);
}

void repair_rows_interrupt(struct repair_rows *r)
{
	thread_lock(&r->lock);
	for (size_t i = 0; i < r->sides.n; i++)
		if (r->readers[i])
			r->sides.list[i].connector->read.interrupt(
				r->readers[i]);
	if (r->source)
		restore_source_interrupt(r->source);
	thread_unlock(&r->lock);
}

const struct repair_result *repair_rows_result(const struct repair_rows *r)
{
	return &r->result;
}

/* -- reading --------------------------------------------------------------- */
static bool is_chunk_too_large(const struct repair_rows *r)
{
	return r->n > 1 &&
	       (r->arena.used_bytes > CHUNK_BYTES || r->has_many_streamed);
}

/* The values for an image. A target may have no column for a field, which is
 * NULL there. NULL: the log cannot hold the row. */
static const struct value *whole_values(struct repair_rows *r,
					const struct reader_row *row)
{
	const struct connector *k = r->sides.list[r->side].connector;
	struct value *values = arena_copy(&r->arena, row->values,
					  row->n_values * sizeof *values);

	for (uint32_t i = 0; i < row->n_values; i++) {
		struct cargo c;

		if (values[i].state == VALUE_UNREAD ||
		    (cargo_open(&values[i], &c) &&
		     !cargo_list_find(&r->streamed, c.digest)))
			return NULL;
		/* A value that an API or a document omits is not repaired. */
		if (value_is_told(&values[i]) ||
		    (side_at(r, r->side)->is_source &&
		     (k->traits.uses_adapter || k->traits.has_documents)))
			continue;
		if (side_at(r, r->side)->is_source)
			return NULL;
		values[i] = (struct value){.state = VALUE_NULL};
	}
	return change_size(values, row->n_values) > LIMIT_ROW_BYTES ? NULL
								    : values;
}

static void keep_side_row(struct repair_rows *r, const struct repair_key *key,
			  const struct reader_row *read, struct side_row *out)
{
	struct reader_row own = *read;
	const char *uncleared =
		cleared_view_narrow(r->sides.list[r->side].cleared, &own);
	const struct reader_row *row = &own;
	struct reader_row alike = *row;

	const connection_set expired =
		r->sides.alike
			? canonical_row_exact(r->sides.alike, r->side, &alike)
			: 0;
	/* Columns that the table has got since do not hinder an undo. */
	if (key->n_values && key->n_values < alike.n_values)
		alike.n_values = key->n_values;
	out->cell = (struct compare_cell){
		.foreign = compare_foreign(&r->sides.list[r->side], row),
		.expired = expired,
		.is_uncleared = uncleared != NULL,
		.digest = compare_digest(r->sides.tables[r->side].table, &alike,
					 &r->buf),
		.is_there = true,
		.is_in = row->is_in &&
			 compare_scope_has_key(&r->sides.list[0], row->key)};
	out->journal_digest = cleared_digest(out->cell.digest, uncleared);
	if (r->rounding) {
		rounding_apply(r->rounding, &alike);
		out->cell.digest = compare_digest(
			r->sides.tables[r->side].table, &alike, &r->buf);
	}
	if (!r->spec.is_undo)
		out->cell.digest = cleared_digest(out->cell.digest, uncleared);
	const struct value *values = whole_values(r, row);

	out->is_unreadable = !values;
	if (r->spec.is_undo || out->is_unreadable)
		return;
	r->buf.len = 0;
	change_encode(&r->buf,
		      &(struct change_row){.op = CHANGE_PUT,
					   .table_id = r->table->table->id,
					   .key = key->key,
					   .values = values,
					   .n_values = row->n_values});
	out->image = (struct bytes){
		arena_copy(&r->arena, r->buf.data, r->buf.len), r->buf.len};
}

static void take_side_row(void *ctx, const struct reader_row *row)
{
	struct repair_rows *r = ctx;
	const struct repair_key *keys = r->spec.keys + r->at;

	for (size_t i = 0; i < r->n && !is_chunk_too_large(r); i++)
		if (bytes_compare(keys[i].key, row->key) == 0)
			keep_side_row(r, &keys[i], row,
				      &r->rows[i * r->sides.n + r->side]);
	r->has_many_streamed |= r->n > 1 && r->streamed.bytes > CHUNK_BYTES;
	if (r->has_many_streamed)
		cargo_list_cut(&r->streamed, 0);
}

static int read_chunk_side(struct repair_rows *r, struct err *e)
{
	const struct compare_side *s = &r->sides.list[r->side];
	const struct reader_sink sink = {.ctx = r, .row = take_side_row};
	struct reader_handle *h = r->readers[r->side];
	struct bytes keys[CHUNK_KEYS];
	size_t n = 0;

	for (size_t i = 0; i < r->n; i++) {
		const struct repair_key *k = &r->spec.keys[r->at + i];

		if (connector_may_have_key(s->connector, k->key) &&
		    (!r->spec.is_undo ||
		     k->connection_id == s->table->side->connection_id))
			keys[n++] = k->key;
	}
	if (n == 0)
		return 0;
	if (!h && cleared_view_open(s, &h, e))
		return err_wrap(e, s->target.connection->name);
	thread_lock(&r->lock);
	r->readers[r->side] = h;
	thread_unlock(&r->lock);
	return s->connector->read.find(h, keys, n, &sink, e)
		       ? err_wrap(e, s->target.connection->name)
		       : 0;
}

/* -- images ---------------------------------------------------------------- */
struct row_values repair_rows_decode(struct repair_rows *r,
				     const struct side_row *row)
{
	struct row_values values = {0};
	struct change c;

	if (!row->cell.is_there)
		return values;
	CHECK(!change_decode(row->image, &c));
	values.n = c.n_values;
	values.list =
		arena_zero(&r->arena, c.n_values + 1, sizeof(struct value));
	CHECK(!change_values(&c, values.list));
	return values;
}

/* Converts one field of a row. False: its expression fails. */
static bool convert_one(struct repair_rows *r, size_t side,
			enum convert_way way, uint32_t field, struct value *v)
{
	struct value *row = arena_zero(&r->arena, field + 1, sizeof *row);
	const struct convert_row from = {r->table->table->id, row, field + 1,
					 &r->arena};
	const struct value *out;
	struct err e = {0};

	for (uint32_t i = 0; i < field; i++)
		row[i].state = VALUE_ABSENT;
	row[field] = *v;
	if (convert_values(r->converts[side], way, &from, &out, &e))
		return false;
	*v = out[field];
	return true;
}

/* Would the side have `own` after `in_log` was written there? */
static bool maps_to(struct repair_rows *r, size_t side, uint32_t field,
		    struct value in_log, const struct value *own)
{
	const Synod__Definition__Field *f =
		r->sides.tables[side].table->fields[field];

	return convert_one(r, side, CONVERT_TO_SIDE, field, &in_log) &&
	       compare_digest_value(f, &in_log, &r->buf) ==
		       compare_digest_value(f, own, &r->buf);
}

bool repair_rows_unmap(struct repair_rows *r, size_t side,
		       struct row_values values, struct row_values like)
{
	const Synod__Definition__Side *s = side_at(r, side);
	bool is_exact = true;

	for (size_t i = 0; values.list && i < values.n && i < s->n_columns; i++)
		if (!s->columns[i][0] &&
		    !r->table->table->fields[i]->is_retired)
			values.list[i] = (struct value){.state = VALUE_ABSENT};
	for (size_t i = 0; i < s->n_mappings && values.list; i++) {
		const uint32_t field = s->mappings[i]->field;

		if (field >= values.n || !s->columns[field][0])
			continue;
		struct value *own = &values.list[field], v = *own;

		if (field < like.n &&
		    maps_to(r, side, field, like.list[field], own))
			*own = like.list[field];
		else if (convert_one(r, side, CONVERT_TO_LOG, field, &v) &&
			 (s->is_source || maps_to(r, side, field, v, own)))
			*own = v;
		else
			is_exact = false;
	}
	return is_exact;
}

void repair_rows_encode(const struct repair_rows *r, struct bytes key,
			struct row_values values, struct value_buf *out,
			struct cargo_list *cargo)
{
	struct cargo c;

	for (uint32_t i = 0; values.list && i < values.n; i++)
		if (cargo_open(&values.list[i], &c))
			cargo_list_add(cargo,
				       cargo_list_find(&r->streamed, c.digest));
	change_encode(out,
		      &(struct change_row){.op = values.list ? CHANGE_PUT
							     : CHANGE_DELETE,
					   .table_id = r->table->table->id,
					   .key = key,
					   .values = values.list,
					   .n_values = values.n});
	change_take_cargo(out, task_apart_min(r->spec.spec), cargo);
}

struct repair_write *repair_rows_add(struct repair_rows *r, bool is_delete)
{
	struct repair_result *result = &r->result;

	if (is_delete && r->spec.defers_deletes) {
		result->has_deferred = true;
		return NULL;
	}
	result->writes = mem_room(result->writes, result->n, &result->cap,
				  sizeof *result->writes);
	result->writes[result->n] = (struct repair_write){0};
	return &result->writes[result->n++];
}

/* -- a repair -------------------------------------------------------------- */
static bool is_as_planned(struct repair_rows *r, const struct repair_key *key,
			  const struct side_row *row)
{
	struct compare_cell cells[LIMIT_CONNECTIONS] = {0};

	for (size_t i = 0; i < r->sides.n; i++) {
		if (row[i].is_unreadable)
			return false;
		cells[i] = row[i].cell;
	}
	compare_parts(cells, r->sides.list, r->sides.n);
	return compare_differs(cells, r->sides.n, &r->sides.tables[0]) &&
	       (key->digest == compare_digest_cells(cells, r->sides.n) ||
		!reconcile_obeys(r->spec.spec, RECONCILE_AS_PLANNED));
}

static bool offers_row(const struct repair_rows *r, const struct side_row *row,
		       size_t side)
{
	return side < r->sides.n && side_at(r, side)->is_source &&
	       row[side].cell.is_there && row[side].cell.is_in;
}

/* A side that holds a part has no say about the rows of other parts. */
static bool is_entitled(const struct repair_rows *r, const struct side_row *row,
			size_t side)
{
	for (size_t i = 0; i < r->sides.n && !row[side].cell.is_there; i++)
		if (row[i].cell.foreign &
		    catalog_bit(side_at(r, side)->connection_id))
			return false;
	return true;
}

size_t repair_rows_winner(const struct repair_rows *r,
			  const struct side_row *row)
{
	const Synod__Definition__Initial *initial = r->table->sync->initial;
	size_t side = place_of_side(r, r->spec.winner_id);

	if (!r->table->is_two_way)
		return 0;
	if (r->spec.winner_id &&
	    (side == r->sides.n || is_entitled(r, row, side)))
		return side;
	side = place_of_side(r, initial ? initial->authority_id : 0);
	if (offers_row(r, row, side))
		return side;
	for (side = 0; side < r->sides.n && !offers_row(r, row, side);)
		side++;
	return side;
}

enum row_fate { FATE_STAYS, FATE_WRITTEN, FATE_DELETED };

static enum row_fate fate_of_side(const struct repair_rows *r,
				  const struct side_row *row, size_t winner,
				  size_t side)
{
	const struct compare_cell *best = &row[winner].cell;
	const struct compare_cell *own = &row[side].cell;
	const bool may_delete =
		own->is_there && !r->table->table->keeps_deleted;

	if (side == winner || !side_at(r, side)->is_target)
		return FATE_STAYS;
	if (!offers_row(r, row, winner))
		return may_delete && own->is_in &&
				       !(best->is_there &&
					 side_at(r, winner)->keeps_left)
			       ? FATE_DELETED
			       : FATE_STAYS;
	if (compare_is_stray(best, &r->sides.list[side]))
		return may_delete ? FATE_DELETED : FATE_STAYS;
	return own->is_there && own->digest == best->digest ? FATE_STAYS
							    : FATE_WRITTEN;
}

/* The source does not offer the row, but the replica keeps it. A write of only
 * its key removes the excluded columns (node/task/cleared_columns.h). */
static void clear_kept_row(struct repair_rows *r, struct bytes key, size_t side,
			   const struct side_row *row)
{
	const struct row_values values = repair_rows_decode(r, row);
	struct repair_write *w = repair_rows_add(r, false);

	(void)repair_rows_unmap(r, side, values, (struct row_values){0});
	w->connection_id = side_at(r, side)->connection_id;
	w->is_irreversible = true;
	for (size_t i = 0; i < values.n; i++)
		if (!r->table->table->fields[i]->is_key)
			values.list[i] = (struct value){.state = VALUE_ABSENT};
	repair_rows_encode(r, key, values, &w->before, &w->cargo);
	repair_rows_encode(r, key, values, &w->after, &w->cargo);
}

/* Adds the writes of one row that are of this kind. */
static void plan_row(struct repair_rows *r, size_t at, enum row_fate fate)
{
	const struct repair_key *key = &r->spec.keys[r->at + at];
	const struct side_row *row = &r->rows[at * r->sides.n];
	const size_t winner = repair_rows_winner(r, row);
	const struct row_values none = {0};

	if (winner == r->sides.n || !is_as_planned(r, key, row))
		return;
	const struct row_values best = repair_rows_decode(r, &row[winner]);

	if (!repair_rows_unmap(r, winner, best, none))
		return;
	for (size_t i = 0; i < r->sides.n; i++) {
		const enum row_fate own = fate_of_side(r, row, winner, i);
		const bool is_uncleared =
			row[i].cell.is_uncleared && row[i].cell.is_in;

		if (fate == FATE_WRITTEN && own == FATE_STAYS && is_uncleared)
			clear_kept_row(r, key->key, i, &row[i]);
		struct repair_write *w =
			own == fate ? repair_rows_add(r, fate == FATE_DELETED)
				    : NULL;

		if (!w)
			continue;
		const struct row_values before = repair_rows_decode(r, &row[i]);

		w->connection_id = side_at(r, i)->connection_id;
		w->digest = row[winner].journal_digest;
		w->is_irreversible = !repair_rows_unmap(r, i, before, best);
		/* It may be a disabled entry, which an undo would enable. */
		w->is_irreversible |= fate == FATE_DELETED && is_uncleared &&
				      r->sides.list[i].connector->links;
		repair_rows_encode(r, key->key, before, &w->before, &w->cargo);
		repair_rows_encode(r, key->key,
				   fate == FATE_DELETED ? none : best,
				   &w->after, &w->cargo);
	}
}

/* -- an undo --------------------------------------------------------------- */
/* The digest of the journaled row as the side has stored it. What an API makes
 * of a value is known only after the write. */
static uint64_t digest_stored(struct repair_rows *r, size_t side,
			      const struct repair_key *key)
{
	const struct connector_read *read =
		&r->sides.list[side].connector->read;
	const Synod__Definition__Table *t = r->sides.tables[side].table;
	struct change c;

	if (!read->normalize || side_at(r, side)->n_mappings ||
	    change_decode(key->from, &c) || c.n_values > t->n_fields)
		return key->digest;
	struct value *values =
		arena_zero(&r->arena, t->n_fields, sizeof *values);
	struct reader_row row = {key->key, values, c.n_values, true};

	CHECK(!change_values(&c, values));
	read->normalize(r->readers[side], key->key, values, &r->arena);
	if (r->sides.alike)
		canonical_row_exact(r->sides.alike, side, &row);
	return compare_digest(t, &row, &r->buf);
}

static void plan_undo(struct repair_rows *r, size_t at, enum row_fate fate)
{
	const struct repair_key *key = &r->spec.keys[r->at + at];
	const size_t side = place_of_side(r, key->connection_id);
	struct repair_write *w = key->is_delete == (fate == FATE_DELETED)
					 ? repair_rows_add(r, key->is_delete)
					 : NULL;

	if (!w)
		return;
	w->number = key->number;
	w->journal_bytes = key->journal_bytes;
	if (side == r->sides.n) {
		w->is_changed = true;
		return;
	}
	const struct compare_cell *now = &r->rows[at * r->sides.n + side].cell;

	w->is_changed =
		key->is_deleted
			? now->is_there
			: !now->is_there ||
				  (now->digest != key->digest &&
				   now->digest != digest_stored(r, side, key));
}

/* Deletes first: they may free unique values that other rows need. */
static void plan_chunk(struct repair_rows *r)
{
	void (*plan)(struct repair_rows *, size_t, enum row_fate) =
		r->spec.is_undo ? plan_undo : plan_row;

	for (size_t i = 0; i < r->n; i++)
		plan(r, i, FATE_DELETED);
	for (size_t i = 0; i < r->n; i++)
		plan(r, i, FATE_WRITTEN);
}

int repair_rows_step(struct repair_rows *r, struct err *e)
{
	clear_writes(&r->result);
	cargo_list_cut(&r->streamed, 0);
	r->has_many_streamed = false;
	const int rc = r->spec.restore ? restore_rows_prepare(r, e)
				       : rounding_prepare(r->rounding, e);
	const size_t n_left = r->spec.n_keys - r->at;

	if (rc)
		return rc;
	if (n_left == 0)
		return 0;
	arena_clear(&r->arena);
	r->n = n_left < r->n_max ? n_left : r->n_max;
	r->rows = arena_zero(&r->arena, r->n * r->sides.n, sizeof *r->rows);
	for (r->side = 0; r->side < r->sides.n; r->side++)
		if (read_chunk_side(r, e))
			return e->code;
	if (is_chunk_too_large(r)) {
		r->n_max = r->n / 2;
		return 1;
	}
	if (!r->spec.restore)
		plan_chunk(r);
	else if (restore_rows_decide(r, e))
		return e->code;
	r->at += r->n;
	return 1;
}
