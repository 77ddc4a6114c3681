#include "node/task/reconcile/repair/restore_source.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "node/task/reconcile/repair/restore_advice.h"
#include "proto/keyless.h"

struct restore_source {
	const struct repair_spec *spec;
	const struct compare_side *side;
	struct apply_handle *handle;
	struct reader_handle *inside; /* sees the open transaction */
	bool *is_generated;           /* one a field */
	struct arena arena;           /* of one transaction */

	/* The rows of the transaction. */
	struct apply_row *rows;
	struct bytes *keys;
	struct source_item {
		const struct repair_key *key;
		struct repair_write *write;
		bool is_expected;   /* as it was read last */
		bool is_referenced; /* so its delete was rejected */
		struct bytes rival; /* the key that has its unique value */
	} * items, *rejected;
	size_t n, n_rejected;
	bool is_culprit_unknown; /* rejected as a whole, without naming a row */
};

bool restore_source_matches(const Synod__Definition__Table *t,
			    const struct reader_row *row, struct bytes image,
			    bool is_exact)
{
	const struct change c = image_decode(image);
	struct value_reader in = value_reader(c.values);
	struct value v;

	if (!row->values || c.op == CHANGE_DELETE)
		return !row->values && c.op == CHANGE_DELETE;
	for (uint32_t i = 0; i < c.n_values && i < row->n_values; i++) {
		CHECK(value_read(&in, &v));
		if (!t->fields[i]->is_retired &&
		    !(is_exact ? value_equal
			       : canonical_equal)(&v, &row->values[i]))
			return false;
	}
	return true;
}

/* -- life ------------------------------------------------------------------ */
/* A source may have generated columns among its fields; a target never has. */
static int find_generated(struct restore_source *s, struct err *e)
{
	const Synod__Definition__Side *side = s->side->table->side;
	struct connector_schema schema;
	const int rc = s->side->connector->describe(
		&s->side->target, side->table, &s->arena, &schema, e);

	s->is_generated = mem_zero(side->n_columns + 1, sizeof(bool));
	for (size_t i = 0; rc == 0 && i < side->n_columns; i++)
		for (size_t j = 0; j < schema.n; j++)
			s->is_generated[i] |= schema.columns[j].is_generated &&
					      strcmp(schema.columns[j].name,
						     side->columns[i]) == 0;
	return rc;
}

int restore_source_open(const struct repair_spec *spec,
			const struct compare_side *side,
			struct restore_source **out, struct err *e)
{
	const struct connector_apply *k = &side->connector->apply;
	const char *name = side->target.connection->name;
	const struct apply_setup setup = {.target = side->target,
					  .tables = side->table,
					  .n_tables = 1,
					  .task_id = spec->spec->id,
					  .epoch = spec->spec->epoch,
					  .is_application = true};
	uint64_t unused;

	if (!spec->spec->connector->apply.sql.open_reader)
		return err_set(
			e, ERR_REFUSED,
			"its source %s is of type %s, "
			"and a one-way sync can be restored only if the source is an SQL database; "
			"correct the rows in %s yourself",
			name, side->connector->type, name);
	if (side->table->side->n_references || side->table->side->n_mappings)
		return err_set(
			e, ERR_REFUSED,
			"the change log has translated values instead of those of its source %s; "
			"correct the rows in %s yourself",
			name, name);
	struct restore_source *s = mem_zero(1, sizeof *s);

	s->spec = spec;
	s->side = side;
	arena_init(&s->arena, 65536);
	if (find_generated(s, e) || k->open(&setup, &s->handle, &unused, e) ||
	    (!keyless_is(side->table->table) &&
	     k->sql.open_reader(s->handle, side->table, &s->inside, e))) {
		restore_source_close(s);
		return err_wrap(e, name);
	}
	*out = s;
	return 0;
}

void restore_source_close(struct restore_source *s)
{
	if (!s)
		return;
	s->side->connector->read.close(s->inside);
	s->side->connector->apply.close(s->handle);
	arena_free(&s->arena);
	free(s->is_generated);
	free(s);
}

void restore_source_interrupt(struct restore_source *s)
{
	s->side->connector->apply.interrupt(s->handle);
}

/* -- rows ------------------------------------------------------------------ */
static int fetch_large_value(struct restore_source *s, struct value *v,
			     struct err *e)
{
	const struct task_ports *p = s->spec->ports;
	struct cargo name;

	if (!cargo_open(v, &name))
		return 0;
	uint8_t *content = arena_alloc(&s->arena, name.len);
	const int rc = p->fetch(p->ctx, &name, content, e);

	v->type = name.type;
	v->bytes = (struct bytes){content, name.len};
	return rc;
}

/* A delete is a removal, which no foreign key may cascade. */
static int make_source_row(struct restore_source *s, struct bytes image,
			   struct apply_row *out, struct err *e)
{
	const Synod__Definition__Table *t = s->side->table->table;
	struct change c = image_decode(image);
	struct value *values =
		arena_zero(&s->arena, t->n_fields + 1, sizeof *values);
	int rc = 0;

	if (c.op == CHANGE_DELETE)
		c = image_decode(
			image_encode(&(struct change_row){.op = CHANGE_DELETE,
							  .table_id = t->id,
							  .key = c.key,
							  .is_early = true},
				     &s->arena));
	c.is_insert = keyless_is(t);
	CHECK(c.n_values <= t->n_fields);
	CHECK(!change_values(&c, values));
	for (uint32_t i = 0; i < c.n_values && rc == 0; i++)
		if (t->fields[i]->is_retired || s->is_generated[i])
			values[i] = (struct value){.state = VALUE_ABSENT};
		else
			rc = fetch_large_value(s, &values[i], e);
	*out = (struct apply_row){.table = s->side->table,
				  .ordinal = (uint32_t)s->n,
				  .change = c,
				  .kind = TXN_LOCAL,
				  .values = values};
	return rc;
}

static int add_source_row(struct restore_source *s, struct source_item item,
			  struct bytes image, struct err *e)
{
	if (make_source_row(s, image, &s->rows[s->n], e))
		return e->code;
	s->keys[s->n] = item.key->key;
	s->items[s->n++] = item;
	return 0;
}

/* Without a key, an update is a delete by value and an insert. They share their
 * outcome, so neither is written alone. */
static int add_keyless_delete(struct restore_source *s, struct source_item item,
			      struct err *e)
{
	if (!keyless_is(s->side->table->table) ||
	    image_is_delete(item.key->from))
		return 0;
	if (add_source_row(s, item, item.key->from, e))
		return e->code;
	s->rows[s->n - 1].change.op = CHANGE_DELETE;
	s->rows[s->n - 1].change.is_insert = false;
	return 0;
}

static int gather_source_rows(struct restore_source *s,
			      const struct repair_key *keys,
			      const struct repair_result *writes, struct err *e)
{
	const size_t cap = 2 * writes->n + 1;

	arena_clear(&s->arena);
	s->rows = arena_zero(&s->arena, cap, sizeof *s->rows);
	s->keys = arena_zero(&s->arena, cap, sizeof *s->keys);
	s->items = arena_zero(&s->arena, cap, sizeof *s->items);
	s->rejected = arena_zero(&s->arena, cap, sizeof *s->items);
	s->n = s->n_rejected = 0;
	s->is_culprit_unknown = false;
	for (size_t i = 0; i < writes->n; i++) {
		const struct source_item item = {.key = &keys[i],
						 .write = &writes->writes[i]};

		if (item.write->outcome == REPAIR_PENDING &&
		    (add_keyless_delete(s, item, e) ||
		     add_source_row(s, item, keys[i].to, e)))
			return e->code;
	}
	return 0;
}

static void leave_row_out(struct repair_write *w, enum repair_outcome outcome,
			  const char *note)
{
	if (w->outcome != REPAIR_PENDING)
		return;
	w->outcome = outcome;
	w->note = note ? mem_strdup(note) : NULL;
	w->after.len = 0;
}

/* Drops the rows that have an outcome. False: none has. */
static bool drop_decided_rows(struct restore_source *s)
{
	const size_t n_before = s->n;

	s->n = 0;
	for (size_t i = 0; i < n_before; i++) {
		if (s->items[i].write->outcome != REPAIR_PENDING)
			continue;
		s->rows[s->n] = s->rows[i];
		s->keys[s->n] = s->keys[i];
		s->items[s->n++] = s->items[i];
	}
	return s->n < n_before;
}

/* -- reading --------------------------------------------------------------- */
static struct source_item *find_source_item(struct restore_source *s,
					    struct bytes key)
{
	for (size_t i = 0; i < s->n; i++)
		if (bytes_compare(s->keys[i], key) == 0)
			return &s->items[i];
	return NULL;
}

static void take_committed_row(void *ctx, const struct reader_row *row)
{
	struct restore_source *s = ctx;
	struct source_item *item = find_source_item(s, row->key);

	if (item)
		item->is_expected = restore_source_matches(
			s->side->table->table, row, item->key->from, false);
}

/* The reader sees the versions that the transaction replaces. */
static int check_replaced_rows(struct restore_source *s,
			       struct reader_handle *reader, struct err *e)
{
	const struct reader_sink sink = {s, take_committed_row};

	if (keyless_is(s->side->table->table))
		return 0;
	for (size_t i = 0; i < s->n; i++)
		s->items[i].is_expected =
			image_is_delete(s->items[i].key->from);
	if (s->side->connector->read.find(reader, s->keys, s->n, &sink, e))
		return e->code;
	for (size_t i = 0; i < s->n; i++)
		if (!s->items[i].is_expected)
			leave_row_out(s->items[i].write, REPAIR_CHANGED, NULL);
	return 0;
}

static bool is_loggable_row(const struct reader_row *row)
{
	for (uint32_t i = 0; i < row->n_values; i++)
		if (!value_is_told(&row->values[i]))
			return false;
	return change_size(row->values, row->n_values) <= LIMIT_ROW_BYTES;
}

/* The journal has to have what a trigger made of the row, or an undo would take
 * that for a later change. */
static void take_stored_row(void *ctx, const struct reader_row *row)
{
	struct restore_source *s = ctx;
	const Synod__Definition__Table *t = s->side->table->table;
	struct source_item *item = find_source_item(s, row->key);

	if (!item)
		return;
	struct repair_write *w = item->write;

	item->is_expected =
		restore_source_matches(t, row, item->key->to, false);
	if (item->is_expected || !is_loggable_row(row) ||
	    restore_source_matches(t, row, item->key->from, false))
		return;
	change_encode(&w->after,
		      &(struct change_row){.op = CHANGE_PUT,
					   .table_id = t->id,
					   .key = row->key,
					   .values = row->values,
					   .n_values = row->n_values});
	change_take_cargo(&w->after, task_apart_min(s->spec->spec), &w->cargo);
}

static int check_stored_rows(struct restore_source *s, struct err *e)
{
	const struct reader_sink sink = {s, take_stored_row};

	if (keyless_is(s->side->table->table))
		return 0;
	for (size_t i = 0; i < s->n; i++) {
		s->items[i].is_expected = image_is_delete(s->items[i].key->to);
		s->items[i].write->after.len = 0;
	}
	if (s->side->connector->read.find(s->inside, s->keys, s->n, &sink, e))
		return e->code;
	for (size_t i = 0; i < s->n; i++)
		if (!s->items[i].is_expected && !s->items[i].write->after.len)
			leave_row_out(
				s->items[i].write, REPAIR_REJECTED,
				"a trigger or a policy of the source suppressed the write");
	return 0;
}

/* -- writing --------------------------------------------------------------- */
static void take_source_reject(struct restore_source *s,
			       const struct apply_reject *why)
{
	struct source_item item = s->items[why->row];
	struct change rival;

	if (item.write->outcome != REPAIR_PENDING)
		return;
	item.is_referenced = image_is_delete(item.key->to) &&
			     (why->code == ERR_BUSY ||
			      strstr(why->text, APPLY_REMOVAL_WAITS));
	if (why->code == ERR_EXISTS && image_is_delete(item.key->from) &&
	    why->existing.len &&
	    !change_decode(value_buf_view(&why->existing), &rival))
		item.rival = (struct bytes){
			arena_copy(&s->arena, rival.key.data, rival.key.len),
			rival.key.len};
	s->rejected[s->n_rejected++] = item;
	leave_row_out(item.write, REPAIR_REJECTED,
		      item.is_referenced
			      ? "other rows still reference it; "
				"they have to be restored or changed first"
			      : why->text);
}

/* An insert and a delete that block each other look like a key change. They are
 * not written as one: if the rows are unrelated, that would give one the
 * other's references, also in tables that the journal does not cover. */
static void explain_key_change(struct restore_source *s,
			       const struct source_item *insert)
{
	for (size_t i = 0; insert->rival.len && i < s->n_rejected; i++) {
		const struct source_item *gone = &s->rejected[i];

		if (!gone->is_referenced ||
		    bytes_compare(gone->key->key, insert->rival) != 0)
			continue;
		free(insert->write->note);
		free(gone->write->note);
		insert->write->note = restore_advice_key_change(
			s->side, gone->key->key, insert->key->key);
		gone->write->note = mem_strdup(insert->write->note);
	}
}

/* The source has rejected a transaction without naming a row. */
static void take_unnamed_reject(struct restore_source *s, const struct err *e)
{
	struct apply_reject why = {
		.code = strstr(e->text, "foreign key") ? ERR_BUSY : ERR_DATA};

	snprintf(why.text, sizeof why.text, "%.*s", (int)sizeof why.text - 1,
		 e->text);
	if (s->n && s->items[0].write == s->items[s->n - 1].write)
		take_source_reject(s, &why);
	else
		s->is_culprit_unknown = true;
}

/* ERR_DATA: at least one row has been rejected. */
static int send_source_group(struct restore_source *s,
			     const struct apply_group *g, struct err *e)
{
	struct apply_rejects rejects = {0};
	const int rc =
		s->side->connector->apply.submit(s->handle, g, &rejects, e);

	for (size_t i = 0; rc == ERR_DATA && i < rejects.n; i++)
		take_source_reject(s, &rejects.list[i]);
	if (rc == ERR_DATA && rejects.n == 0)
		take_unnamed_reject(s, e);
	apply_rejects_clear(&rejects);
	return rc;
}

/* SQLite's transaction locks the whole file, with a rollback journal also
 * against readers. So it can and must check the rows itself, before it writes.
 */
static bool is_locked_whole(const struct restore_source *s)
{
	return s->side->connector->kind == NATIVE_SQLITE;
}

static int lock_whole_source(struct restore_source *s, struct err *e)
{
	const struct apply_group begin = {.goes_on = true};
	int rc = send_source_group(s, &begin, e);

	if (rc == 0)
		rc = check_replaced_rows(s, s->inside, e);
	(void)drop_decided_rows(s);
	return rc;
}

/* 1: rows were left out, and the others have to be written again. */
static int try_source_write(struct restore_source *s,
			    struct reader_handle *reader, struct err *e)
{
	if (is_locked_whole(s) && lock_whole_source(s, e))
		return e->code;
	const struct apply_group rows = {.rows = s->rows,
					 .has_begun = is_locked_whole(s),
					 .n = s->n,
					 .goes_on = true,
					 .writes_over = true,
					 .is_checked = true};
	const struct apply_group commit = {.has_begun = true,
					   .writes_over = true};
	int rc = send_source_group(s, &rows, e);

	if (rc == 0 && !is_locked_whole(s))
		rc = check_replaced_rows(s, reader, e);
	if (rc == 0)
		rc = check_stored_rows(s, e);
	if (rc && rc != ERR_DATA)
		return rc;
	if (drop_decided_rows(s))
		return s->side->connector->apply.abort(s->handle, e) ? e->code
								     : 1;
	if (rc == 0)
		rc = send_source_group(s, &commit, e);
	return rc == ERR_DATA && drop_decided_rows(s) ? 1 : rc;
}

static int write_source_rows(struct restore_source *s,
			     struct reader_handle *reader,
			     const struct repair_key *keys,
			     const struct repair_result *writes, struct err *e)
{
	int rc = gather_source_rows(s, keys, writes, e) ? e->code : 1;

	while (rc > 0 && s->n)
		rc = try_source_write(s, reader, e);
	if (rc < 0) {
		(void)s->side->connector->apply.abort(s->handle, NULL);
		return err_wrap(e, s->side->target.connection->name);
	}
	for (size_t i = 0; i < s->n; i++)
		s->items[i].write->outcome = REPAIR_DONE;
	for (size_t i = 0; i < s->n_rejected; i++)
		explain_key_change(s, &s->rejected[i]);
	return 0;
}

int restore_source_write(struct restore_source *s, struct reader_handle *reader,
			 const struct repair_key *keys,
			 const struct repair_result *writes, struct err *e)
{
	int rc = write_source_rows(s, reader, keys, writes, e);

	if (rc != ERR_DATA || !s->is_culprit_unknown)
		return rc;
	rc = 0;
	for (size_t i = 0; rc == 0 && i < writes->n; i++) {
		const struct repair_result one = {.writes = &writes->writes[i],
						  .n = 1};

		rc = write_source_rows(s, reader, &keys[i], &one, e);
	}
	return rc;
}
