/* Turns the rows that a cascade walk finds into rows of the repair journal,
 * each with its old and its new version. */
#include <stdlib.h>

#include "base/check.h"
#include "base/endian.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/spare_columns.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/apply/target/target.h"
#include "node/task/journal/copies.h"
#include "proto/codec.h"
#include "proto/keyless.h"

/* -- rows for the journal -------------------------------------------------- */
static ProtobufCBinaryData encode_image(struct apply *a, struct collected *out,
					const struct layout_row *row)
{
	struct journal_collector *c = &a->recorder->collector;
	struct value_buf buf = {0};

	layout_row_encode(out->table->layout.table, row, &buf);
	c->bytes += buf.len + sizeof *out;
	(void)change_take_cargo(&buf, task_apart_min(a->spec), &out->cargo);
	return codec_lend(value_buf_end(&buf, &c->images));
}

static uint64_t digest_written(const struct survey_table *t,
			       struct layout_row row)
{
	row.n_values = t->n_written;
	return layout_row_digest(t->layout.table, &row);
}

/* Numbers the identical rows of a table without a key. Each foreign key and
 * each TRUNCATE finds all of them, so each counts from 1. */
static uint32_t count_copy(struct journal_collector *c,
			   const struct cascade_row *found)
{
	const void *finder = found->edge ? (const void *)found->edge
					 : &c->writes[found->write];
	const uint64_t both[] = {(uintptr_t)finder,
				 task_row_digest(0, found->before.key)};
	const struct bytes key = {(const uint8_t *)both, sizeof both};
	struct bytes old;
	uint8_t n[4];

	if (!c->copies)
		c->copies = map_new();
	put_u32(n, map_get(c->copies, key, &old) ? get_u32(old.data) + 1 : 1);
	map_put(c->copies, key, (struct bytes){n, sizeof n});
	return get_u32(n);
}

/* A row without a key is put back by a delete and an insert, which needs all
 * its columns and must not cascade. */
static bool can_replace(const struct journal_survey *s, size_t table)
{
	for (size_t i = 0; i < s->graph.edges.n; i++)
		if (s->graph.edges.list[i].parent == table)
			return false;
	return s->graph.tables[table].read.table->n_fields ==
	       s->tables[table].layout.table->n_fields;
}

/* values: the row after the write; NULL if it is deleted. In a table with a
 * key, the columns that an update leaves alone are not journaled. */
static struct collected *add_row(struct apply *a, size_t table,
				 struct layout_row before, struct value *values)
{
	struct recorder *r = a->recorder;
	struct survey_table *t = &r->survey.tables[table];
	struct journal_collector *c = &r->collector;
	const bool is_keyless = keyless_is(t->layout.table);
	const struct layout_row after = {
		.key = before.key,
		.values = values,
		.n_values = is_keyless ? before.n_values : t->n_written};

	c->rows = mem_room(c->rows, c->n_rows, &c->cap_rows, sizeof *c->rows);
	struct collected *out = &c->rows[c->n_rows++];

	*out = (struct collected){.table = t};
	if (values && !is_keyless && before.n_values > t->n_updated)
		before.n_values = t->n_updated;
	synod__command__repair_row__init(&out->row);
	out->row.before = encode_image(a, out, &before);
	out->row.after = encode_image(a, out, &after);
	out->row.before_digest = digest_written(t, before);
	out->row.digest = layout_row_digest(t->layout.table, &after);
	out->row.is_irreversible =
		before.is_partial ||
		(is_keyless && values && !can_replace(&r->survey, table)) ||
		(!r->is_direct && (is_keyless || t->layout.side->n_mappings));
	r->has_replaced |= before.values && c->has_foreign_rows;
	return out;
}

static void note_deleted_row(struct apply *a, size_t table)
{
	struct survey_table *t = &a->recorder->survey.tables[table];

	if (t->unread_on_delete)
		t->unread = t->unread_on_delete;
}

/* -- writes with a key ----------------------------------------------------- */
static bool is_delete(const struct apply_row *write)
{
	return write->change.op == CHANGE_DELETE ||
	       write->change.op == CHANGE_ABSENT;
}

/* Does a backfill replace nothing but what ADD COLUMN left there? */
static bool fills_empty(const struct apply_row *write, size_t field,
			const struct value *old)
{
	if (write->kind != TXN_BACKFILL)
		return false;
	const struct value initial =
		backfill_initial(write->table->side, (uint32_t)field);

	return old->state == VALUE_NULL ||
	       (value_is_told(&initial) && canonical_equal(old, &initial));
}

/* The row after the write; NULL if the write changes nothing. */
static struct value *apply_values(struct apply *a,
				  const struct apply_row *write,
				  const struct layout_row *old)
{
	static const struct value null = {.state = VALUE_NULL};
	const size_t n = write->table->table->n_fields;
	struct value *out =
		arena_zero(&a->recorder->collector.scratch, n, sizeof *out);
	bool differs = !old->values || old->is_partial;

	for (size_t i = 0; i < n; i++) {
		const struct value *v = &write->values[i];

		out[i] = old->values ? old->values[i] : null;
		if (i >= write->change.n_values || !value_is_told(v) ||
		    unwritten_is_name(write->table->side->columns[i]))
			continue;
		if (a->spec->connector->traits.drops_empty &&
		    v->state == VALUE_SET && v->type == VALUE_TEXT &&
		    !v->bytes.len)
			v = &null;
		differs |= !canonical_equal(&out[i], v) &&
			   !fills_empty(write, i, &out[i]);
		out[i] = *v;
	}
	return differs ? out : NULL;
}

/* An undo removes inserted rows, which frees their unique values. In a
 * bidirectional sync it would remove them from every side. With the option
 * `match`, an insert that is retried may still adopt an existing record. */
static bool wants_insert(const struct apply *a, const struct apply_row *write)
{
	const struct recorder *r = a->recorder;

	return !write->table->is_two_way && r->result != RECEIPT_NO_INSERTS &&
	       write->change.op != CHANGE_PATCH && !r->adopts &&
	       (r->has_replaced ||
		(write->kind == TXN_LOAD &&
		 r->scope.tables[write->table - a->tables.list].is_guarded));
}

static void check_write(struct apply *a, const struct cascade_row *found)
{
	struct journal_collector *c = &a->recorder->collector;
	const struct apply_row *write = &c->writes[found->write];
	const struct layout_row old =
		found->before.values
			? layout_row_copy(&found->before, &c->scratch)
			: (struct layout_row){.key = write->change.key};
	struct value *values =
		is_delete(write) ? NULL : apply_values(a, write, &old);
	const bool is_journaled = old.values ? values || is_delete(write)
					     : values && wants_insert(a, write);
	const bool is_cascaded = write->ordinal == CASCADED_ORDINAL;

	if (is_cascaded && old.values &&
	    !truncate_reaches(a->recorder, found->table, &old, &values))
		return;
	if (is_journaled &&
	    (scope_covers_row(a, write) || scope_may_adopt(a, write)))
		c->has_foreign_rows = true;
	if (is_journaled)
		(void)add_row(a, found->table, old, values);
	if (is_journaled && old.values && !change_is_removal(&write->change)) {
		cascade_walk_follow(c->walk, found, values,
				    write->table->table->n_fields);
		if (!values)
			note_deleted_row(a, found->table);
	}
	/* After a cascade or a backfill, the row is still not Synod's. */
	if ((!is_cascaded && write->kind != TXN_BACKFILL) || !old.values)
		scope_checked(a, write, is_journaled);
}

struct adoption {
	struct apply *a;
	struct cascade_row found;
};

static void take_adopted(void *ctx, const struct reader_row *row)
{
	struct adoption *x = ctx;

	if (x->found.before.values)
		return;
	x->found.before = *row;
	check_write(x->a, &x->found);
}

/* The write's key is missing, but it may adopt a record that has no key. */
static int check_adoption(struct apply *a, const struct cascade_row *found,
			  struct err *e)
{
	struct journal_survey *s = &a->recorder->survey;
	const struct apply_row *write =
		&a->recorder->collector.writes[found->write];
	const struct reader_row row = {write->change.key, write->values,
				       write->change.n_values, true};
	struct adoption x = {a, *found};
	struct reader_handle *reader = NULL;
	int rc = reader_cache_get(
		&s->readers, &s->graph.tables[found->table].read, &reader, e);

	if (rc == 0)
		rc = a->spec->connector->read.find_adopted(
			reader, &row, &(struct reader_sink){&x, take_adopted},
			e);
	if (rc && rc != ERR_DATA)
		return rc;
	*e = (struct err){0};
	if (!x.found.before.values)
		check_write(a, found);
	return 0;
}

/* The offer has the form that connectors/common/adapter/replaced.h describes,
 * and includes the side's constant columns. */
void collector_offer(struct apply *a, const struct apply_row *write,
		     struct bytes offer)
{
	static const struct value null = {.state = VALUE_NULL};
	const size_t place = (size_t)(write->table - a->tables.list);
	const Synod__Definition__Side *wide = target_wide_tables(a)[place].side;
	struct arena *scratch = &a->recorder->collector.scratch;
	struct change c;

	arena_clear(scratch);
	CHECK(!change_decode(offer, &c));
	struct value *after = arena_zero(scratch, c.n_values, sizeof null);
	struct layout_row old = {
		.key = write->change.op == CHANGE_MOVE && !c.has_before
			       ? write->change.old_key
			       : write->change.key,
		.values = arena_zero(scratch, c.n_values, sizeof null)};

	CHECK(!change_values(&c, after));
	CHECK(!c.has_before || !change_before(&c, old.values));
	for (size_t i = 0; i < c.n_values; i++) {
		if (slice_constant(wide, wide->columns[i]))
			continue;
		const size_t at = old.n_values++;

		old.is_partial |= !value_is_told(&after[i]);
		after[at] = value_is_told(&after[i]) ? after[i] : null;
		old.values[at] = value_is_told(&old.values[i]) ? old.values[i]
							       : after[at];
	}
	(void)add_row(a, place, old, c.has_before ? after : NULL);
	scope_checked(a, write, true);
}

/* -- cascades and whole tables --------------------------------------------- */
static void begin_truncate(struct apply *a, const struct apply_row *write)
{
	struct journal_collector *c = &a->recorder->collector;

	c->has_foreign_rows = true;
	census_close(c->census);
	c->census = keyless_is(write->table->table)
			    ? census_open(a, write->table)
			    : NULL;
}

/* The journal cannot store an unreadable value in the new version either. */
static struct value *copy_after(const struct cascade_row *found,
				struct arena *arena)
{
	struct reader_row after = found->before;

	after.values = found->after;
	return found->after ? layout_row_copy(&after, arena).values : NULL;
}

/* Adds a row that a TRUNCATE or a foreign key reaches. */
static void add_unnamed(struct apply *a, const struct cascade_row *found)
{
	struct journal_collector *c = &a->recorder->collector;
	const struct survey_table *t =
		&a->recorder->survey.tables[found->table];
	const struct layout_row old =
		layout_row_copy(&found->before, &c->scratch);

	if (!found->edge && c->census &&
	    census_take(c->census, digest_written(t, old)))
		return;
	if (found->table < a->tables.n &&
	    scope_may_be_foreign(a, found->table, old.key))
		c->has_foreign_rows = true;
	struct collected *out =
		add_row(a, found->table, old, copy_after(found, &c->scratch));

	if (!found->after)
		note_deleted_row(a, found->table);
	if (keyless_is(t->layout.table))
		out->row.number = count_copy(c, found) |
				  (found->edge ? COPIES_ARE_ALL : 0);
}

/* -- steps ----------------------------------------------------------------- */
static struct cascade_write describe_write(const struct apply *a,
					   const struct apply_row *write)
{
	const size_t table = (size_t)(write->table - a->tables.list);

	if (write->change.op == CHANGE_TRUNCATE)
		return (struct cascade_write){.kind = CASCADE_TRUNCATE,
					      .table = table};
	/* This write is checked only for the record that it may adopt. */
	if (scope_may_adopt(a, write) && !scope_covers_row(a, write))
		return (struct cascade_write){.kind = CASCADE_EXAMINE,
					      .table = table};
	return (struct cascade_write){CASCADE_EXAMINE, table,
				      write->change.key};
}

static void begin_walk(struct apply *a)
{
	struct journal_survey *s = &a->recorder->survey;
	struct journal_collector *c = &a->recorder->collector;
	/* An open transaction can lock an SQLite file against other sessions.
	 */
	const bool is_inside = a->spec->connector->kind == NATIVE_SQLITE &&
			       a->large.has_begun && !a->translate;

	CHECK(s->tables);
	c->walked = mem_zero(c->n_writes + 1, sizeof *c->walked);
	for (size_t i = 0; i < c->n_writes; i++)
		c->walked[i] = describe_write(a, &c->writes[i]);
	reader_cache_borrow(&s->readers, is_inside ? a->handle : NULL);
	c->walk = cascade_walk_new(
		&(struct cascade_setup){.graph = &s->graph,
					.readers = &s->readers,
					.writes = c->walked,
					.n_writes = c->n_writes});
}

/* Returns 1 to try again without the columns that are not replicated, and 0 to
 * go on without these rows. An account may lack the right to read tables
 * outside the sync, or to read anything from a target that is not an SQL
 * database. */
static int handle_failure(struct apply *a, size_t table, struct err *e)
{
	struct journal_survey *s = &a->recorder->survey;
	struct connector_table *read = &s->graph.tables[table].read;
	const bool is_synced = table < a->tables.n;
	const bool is_wide =
		is_synced && read->table == s->tables[table].layout.table;

	reader_cache_close(&s->readers);
	if (recorder_is_transient(e->code) ||
	    (is_synced && !is_wide && a->recorder->is_direct &&
	     e->code != ERR_DATA))
		return e->code;
	survey_warn(a, read->side->table, SCRUB(a->spec->catalog, e));
	*e = (struct err){0};
	if (!is_wide) {
		s->tables[table].unread = s->graph.looks[table].name;
		return 0;
	}
	s->tables[table].unread_on_delete = s->graph.looks[table].name;
	*read = a->tables.list[table];
	return 1;
}

static int take_row(struct apply *a, const struct cascade_row *found,
		    struct err *e)
{
	const struct apply_row *write =
		&a->recorder->collector.writes[found->write];
	const bool is_truncate = write->change.op == CHANGE_TRUNCATE;

	if (is_truncate && !found->before.values)
		begin_truncate(a, write);
	else if (is_truncate || found->edge)
		add_unnamed(a, found);
	else if (found->before.values || !scope_may_adopt(a, write))
		check_write(a, found);
	else if (check_adoption(a, found, e))
		return handle_failure(a, found->table, e);
	return 0;
}

int collector_step(struct apply *a, struct err *e)
{
	struct journal_collector *c = &a->recorder->collector;
	struct cascade_row found;

	if (!c->walk)
		begin_walk(a);
	if (c->census && census_step(c->census))
		return 1;
	arena_clear(&c->scratch);
	int rc = cascade_walk_next(c->walk, &found, e);

	if (rc == CASCADE_END)
		return 0;
	if (rc == CASCADE_ROW) {
		rc = take_row(a, &found, e);
	} else if (rc < 0) {
		rc = handle_failure(a, found.table, e);
		if (rc == 0)
			cascade_walk_skip(c->walk);
	}
	return rc < 0 ? rc : 1;
}

void collector_drop_rows(struct journal_collector *c)
{
	for (size_t i = 0; i < c->n_rows; i++)
		cargo_list_free(&c->rows[i].cargo);
	c->n_rows = c->bytes = 0;
	arena_clear(&c->images);
}

void collector_clear(struct apply *a)
{
	struct journal_collector *c = &a->recorder->collector;

	cascade_walk_free(c->walk);
	census_close(c->census);
	collector_drop_rows(c);
	map_free(c->copies);
	arena_free(&c->scratch);
	arena_free(&c->images);
	arena_free(&c->keys);
	free(c->walked);
	free(c->writes);
	free(c->rows);
	*c = (struct journal_collector){0};
	arena_init(&c->scratch, 65536);
	arena_init(&c->images, 65536);
	arena_init(&c->keys, 4096);
}
