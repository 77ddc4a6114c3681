#include "node/task/journal/put_back.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "node/task/journal/copies.h"
#include "node/task/journal/layout.h"
#include "node/task/reconcile/repair/restore_source.h"
#include "proto/keyless.h"

enum {
	NOTE_BYTES = 200,
	SCAN_ROWS = 1000,
	/* Of the rows that --force overwrites, in one log entry. */
	FORCED_BYTES = 3 << 20
};

struct put_back_writing {
	struct put_back *page;
	struct connector_table table;
	struct repair_key *keys; /* one for each row */
	size_t n_sought;         /* updated rows of a table without a key */
	struct arena arena, scratch;
};

static int fetch_value(void *ctx, const struct cargo *name, uint8_t *out,
		       struct err *e)
{
	const struct put_back *p = ctx;
	const struct cargo_store *store = &p->target.node->cargo;
	struct value_buf piece = {0};
	int rc = 0;

	for (size_t i = 0, at = 0; at < name->len; i++, at += piece.len) {
		rc = store->read(store->ctx, name, i, &piece, e);
		if (rc)
			break;
		CHECK(piece.len && at + piece.len <= name->len);
		memcpy(out + at, piece.data, piece.len);
	}
	value_buf_free(&piece);
	return rc;
}

/* Names the columns in which the row differs from the image. The caller frees
 * the text; NULL if there are none. */
static char *name_differences(const struct put_back_writing *x,
			      const struct layout_row *row, struct bytes image)
{
	const struct change c = image_decode(image);
	struct value_reader in = value_reader(c.values);
	char text[NOTE_BYTES] = "";
	struct value v;

	for (uint32_t i = 0; i < c.n_values && i < row->n_values; i++) {
		CHECK(value_read(&in, &v));
		if (!x->table.table->fields[i]->is_retired &&
		    !canonical_equal(&v, &row->values[i]))
			phrase_add(text, sizeof text, "%s%s",
				   text[0] ? ", " : "differs in ",
				   x->table.side->columns[i]);
	}
	return text[0] ? mem_strdup(text) : NULL;
}

/* What Synod wrote last, which may have been in an earlier undo. */
static struct bytes last_written(const struct repair_row *row)
{
	return row->undo == REPAIR_UNEQUAL ? row->before : row->after;
}

static void take_present_row(void *ctx, const struct reader_row *row)
{
	struct put_back_writing *x = ctx;
	const struct put_back *p = x->page;

	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];
		const struct repair_row *old = &p->rows[i];

		if (bytes_compare(x->keys[i].key, row->key) != 0)
			continue;
		struct layout_row now = layout_row_copy(row, &x->arena);

		w->before.len = 0;
		layout_row_encode(p->table, &now, &w->before);
		now.n_values = image_decode(last_written(old)).n_values;
		w->is_changed =
			image_is_delete(last_written(old)) ||
			layout_row_digest(p->table, &now) != old->digest;
		w->outcome = restore_source_matches(p->table, row, old->before,
						    false)
				     ? REPAIR_UNNEEDED
				     : REPAIR_PENDING;
		if (w->is_changed && w->outcome == REPAIR_PENDING &&
		    !p->is_forced && !w->note)
			w->note = name_differences(x, &now, last_written(old));
	}
}

static void take_scanned_row(void *ctx, const struct reader_row *row)
{
	struct put_back_writing *x = ctx;
	const struct put_back *p = x->page;

	arena_clear(&x->scratch);
	const struct layout_row now = layout_row_copy(row, &x->scratch);
	const uint64_t digest = layout_row_digest(p->table, &now);

	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];

		if (!w->is_changed || p->rows[i].digest != digest)
			continue;
		w->is_changed = false;
		w->before.len = 0;
		layout_row_encode(p->table, &now, &w->before);
		x->n_sought--;
		return;
	}
}

/* Without a key, a row that has changed since cannot be found, even by force.
 */
static int find_keyless_rows(struct put_back_writing *x,
			     struct reader_handle *reader, struct err *e)
{
	const struct put_back *p = x->page;
	const struct reader_sink sink = {x, take_scanned_row};
	int rc = 1;

	for (size_t i = 0; i < p->n; i++)
		x->n_sought += p->writes[i].is_changed;
	p->connector->read.seek(reader, (struct bytes){0});
	while (rc > 0 && x->n_sought)
		rc = p->connector->read.next(reader, SCAN_ROWS, &sink, e);
	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];

		if (!w->is_changed)
			continue;
		w->is_changed = false;
		w->outcome = REPAIR_IMPOSSIBLE;
		w->note = mem_strdup(
			"it has changed since, and its table has no key");
	}
	return rc < 0 ? rc : copies_skip_present(p, &x->table, e);
}

/* Leaves REPAIR_PENDING as the outcome of the rows that are to be written. */
static int choose_rows(struct put_back_writing *x, struct reader_handle *reader,
		       struct err *e)
{
	const struct put_back *p = x->page;
	const struct reader_sink sink = {x, take_present_row};
	struct bytes *keys = arena_zero(&x->arena, p->n, sizeof *keys);

	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];

		keys[i] = image_decode(p->rows[i].before).key;
		x->keys[i] = (struct repair_key){.key = keys[i],
						 .to = p->rows[i].before};
		(void)image_delete(&w->before, p->table->id, keys[i]);
		w->is_changed = !image_is_delete(last_written(&p->rows[i]));
		if (image_is_delete(p->rows[i].before))
			w->outcome = REPAIR_UNNEEDED;
	}
	if (keyless_is(p->table)
		    ? find_keyless_rows(x, reader, e)
		    : p->connector->read.find(reader, keys, p->n, &sink, e))
		return e->code;
	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];

		x->keys[i].from = value_buf_view(&w->before);
		w->is_changed &= w->outcome != REPAIR_UNNEEDED;
		if (p->rows[i].is_irreversible)
			w->outcome = REPAIR_IMPOSSIBLE;
		else if (w->is_changed && !p->is_forced)
			w->outcome = REPAIR_CHANGED;
	}
	return 0;
}

static void drop_writes(struct put_back *p, size_t from)
{
	for (size_t i = from; p->writes && i < p->n; i++) {
		value_buf_free(&p->writes[i].before);
		value_buf_free(&p->writes[i].after);
		cargo_list_free(&p->writes[i].cargo);
		free(p->writes[i].note);
	}
	p->n = from;
}

static void limit_forced_rows(struct put_back *p)
{
	size_t bytes = 0;

	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];

		if (!w->is_changed || w->outcome != REPAIR_PENDING)
			continue;
		if (w->before.len > FORCED_BYTES) {
			w->outcome = REPAIR_REJECTED;
			w->note = mem_strdup(
				"its current version is too large to journal; "
				"back up and clear its large values");
			continue;
		}
		bytes += w->before.len;
		if (bytes > FORCED_BYTES)
			drop_writes(p, i);
	}
}

/* The writer has read the rows back, and has kept those that differ. */
static void report_trigger_changes(struct put_back_writing *x)
{
	const struct put_back *p = x->page;

	for (size_t i = 0; i < p->n; i++) {
		struct repair_write *w = &p->writes[i];

		if (w->outcome != REPAIR_DONE || w->after.len == 0)
			continue;
		const struct change c = image_decode(value_buf_view(&w->after));
		const struct layout_row stored = {
			.values = arena_zero(&x->arena, c.n_values,
					     sizeof(struct value)),
			.n_values = image_decode(p->rows[i].before).n_values};

		CHECK(!change_values(&c, stored.values));
		w->outcome = REPAIR_UNEQUAL;
		w->digest = layout_row_digest(p->table, &stored);
		w->note = name_differences(x, &stored, p->rows[i].before);
	}
}

int put_back_write(struct put_back *p, struct err *e)
{
	Synod__Definition__Side own = *p->table->sides[0];
	struct put_back_writing x = {
		.page = p,
		.table = {.table = p->table, .side = &own, .may_odd = true}};
	const struct task_spec task = {.connector = p->connector};
	const struct task_ports ports = {.ctx = p, .fetch = fetch_value};
	const struct repair_spec spec = {.spec = &task, .ports = &ports};
	const struct compare_side side = {.connector = p->connector,
					  .target = p->target,
					  .table = &x.table};
	struct restore_source *writer = NULL;
	struct reader_handle *reader = NULL;

	/* The rows already have the target's own form. */
	own.n_mappings = 0;
	arena_init(&x.arena, 65536);
	arena_init(&x.scratch, 4096);
	x.keys = arena_zero(&x.arena, p->n, sizeof *x.keys);
	p->writes = mem_zero(p->n, sizeof *p->writes);
	int rc = restore_source_open(&spec, &side, &writer, e);

	if (rc == 0)
		rc = p->connector->read.open(&p->target, &x.table, &reader, e);
	if (rc == 0)
		rc = choose_rows(&x, reader, e);
	if (rc == 0)
		limit_forced_rows(p);
	const struct repair_result writes = {.writes = p->writes, .n = p->n};

	if (rc == 0)
		rc = restore_source_write(writer, reader, x.keys, &writes, e);
	if (rc == 0)
		report_trigger_changes(&x);
	p->connector->read.close(reader);
	restore_source_close(writer);
	arena_free(&x.arena);
	arena_free(&x.scratch);
	if (rc != ERR_SCHEMA && rc != ERR_NOTFOUND)
		return rc;
	/* A dropped table or column must not keep the other tables back. */
	for (size_t i = 0; i < p->n; i++) {
		free(p->writes[i].note);
		p->writes[i].note = mem_strdup(e->text);
		p->writes[i].outcome = REPAIR_REJECTED;
	}
	return 0;
}

void put_back_clear(struct put_back *p)
{
	drop_writes(p, 0);
	free(p->writes);
	p->writes = NULL;
}
