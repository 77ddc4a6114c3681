/* A scan reads one snapshot, whereas each lookup sees the newest one. So the
 * two have separate views of the table. */
#include "connectors/iceberg/reader.h"

#include <stdlib.h>

#include "connectors/common/table/origin.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/duplicates.h"
#include "connectors/iceberg/index.h"
#include "connectors/iceberg/key.h"
#include "connectors/iceberg/scan.h"
#include "connectors/iceberg/takeover.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 16384, PAGE_BYTES = 8 << 20 };

struct reader_handle {
	struct ice_session session;
	const struct connector_table *of;
	struct warehouse_table types; /* that Synod would create */
	struct ice_table scanned, searched;
	struct ice_scan scan; /* its table is NULL until the scan begins */
	size_t next_file;
	struct arena row_arena;
	struct value_buf key;
};

int ice_reader_check_key(const struct connector_table *t, struct err *e)
{
	for (size_t i = 0; i < t->table->n_fields; i++) {
		const Synod__Definition__Field *f = t->table->fields[i];

		if (f->is_key && f->type == VALUE_NATIVE &&
		    strcmp(f->native, "sqlite:none") == 0)
			return err_set(
				e, ERR_SCHEMA,
				"the table cannot be compared, because key column %.100s has no type in SQLite, "
				"and its numbers and texts look alike in Iceberg",
				f->name);
	}
	return 0;
}

int ice_reader_open(const struct connector_target *t,
		    const struct connector_table *table,
		    struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);
	struct err why = {0};
	const int rc = ice_session_open(&h->session, t, &why);

	/* The origin decides on the namespace, and only tasks attach it. */
	if (!table->origin) {
		struct connector_table *copy =
			arena_copy(&h->session.arena, table, sizeof *table);

		origin_attach(copy, &h->session.arena);
		table = copy;
	}
	h->of = table;
	h->types = ice_types_choose(table, &h->session.warehouse,
				    &h->session.arena);
	arena_init(&h->row_arena, ARENA_BYTES);
	ice_table_init(&h->scanned, &h->session, table);
	ice_table_init(&h->searched, &h->session, table);
	if (rc || ice_reader_check_key(table, &why)) {
		ice_reader_close(h);
		return err_copy(e, &why);
	}
	*out = h;
	return 0;
}

void ice_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	ice_scan_close(&h->scan);
	ice_table_clear(&h->scanned);
	ice_table_clear(&h->searched);
	ice_session_close(&h->session);
	arena_free(&h->row_arena);
	value_buf_free(&h->key);
	free(h);
}

void ice_reader_interrupt(struct reader_handle *h)
{
	ice_session_interrupt(&h->session);
}

/* -- the table ------------------------------------------------------------- */
/* A plan reads before the table and its new columns are created, whereas a
 * verification must report that they are missing. */
static int check_exists(const struct ice_table *t, struct err *e)
{
	if (!t->of->refuses_null_keys && !t->of->wants_unknown)
		return 0;
	if (!t->metadata.uuid)
		return err_set(
			e, ERR_SCHEMA,
			"it does not exist, so it cannot be compared; "
			"correct the option `namespace`, or its name in the sync's `tables`");
	if (t->plan.added)
		return err_set(
			e, ERR_SCHEMA,
			"it has no column %.100s, so it cannot be compared; "
			"add the column, or omit it in `fields`",
			t->plan.added);
	return 0;
}

/* The key index stays valid as long as the columns do. */
static int load_table(struct ice_table *t, struct err *e)
{
	const struct ice_metadata *m = &t->metadata;
	const int64_t schema_id = m->schema_id;
	const size_t n_specs = t->n_specs;
	char *uuid = mem_strdup(m->uuid ? m->uuid : "");
	int rc = ice_takeover_look(t, e);

	if (rc == 0 && (!t->plan.schema || m->schema_id != schema_id ||
			json_array_size(m->specs) != n_specs ||
			strcmp(m->uuid ? m->uuid : "", uuid) != 0)) {
		ice_files_clear(t);
		rc = ice_table_plan(t, false, e);
	}
	free(uuid);
	if (rc || (rc = check_exists(t, e))) {
		ice_schema_plan_clear(&t->plan);
		return rc;
	}
	return ice_deletes_load(t, e);
}

static int blame(const struct ice_table *t, int rc, struct err *e)
{
	if (rc != ERR_NOTFOUND)
		return ice_table_blame(t, rc, e);
	const struct err why = *e;

	return err_set(e, ERR_BUSY,
		       "%.300s, probably because its snapshot has expired; "
		       "if this persists, raise the option keep_snapshots",
		       why.text);
}

/* -- rows ------------------------------------------------------------------ */
static int give_row(struct reader_handle *h, const struct ice_scan *s,
		    const struct reader_sink *sink, struct err *e)
{
	const Synod__Definition__Table *table = h->of->table;
	const struct ice_binding *b = &s->table->plan.binding;
	const uint32_t n = (uint32_t)table->n_fields;

	arena_clear(&h->row_arena);
	struct value *values = arena_zero(&h->row_arena, n, sizeof *values);

	for (size_t i = 0; i < n; i++)
		if (table->fields[i]->is_retired)
			values[i].state = VALUE_NULL;
	for (size_t i = 0; i < s->n; i++)
		if (b->fields[i] != ICE_NO_FIELD)
			values[b->fields[i]] = ice_value_restore(
				h->of, b->fields[i], &s->row[i], &h->row_arena);
	h->key.len = 0;
	if (b->is_keyless)
		fold_key(table, values, &h->key);
	else
		change_key_read(&h->key, values, (uint32_t)b->n_keys);
	if (h->key.len == 0)
		return h->of->refuses_null_keys ? connector_null_key(h->of, e)
						: 0;
	const int where = where_is_met(h->of, values, n, e);

	if (where < 0)
		return where;
	sink->row(sink->ctx,
		  &(struct reader_row){value_buf_view(&h->key), values, n,
				       where == WHERE_TRUE});
	return 0;
}

/* Returns 1, or 0 after the last row. */
static int scan_row(struct reader_handle *h, struct err *e)
{
	const struct ice_files *files = &h->scanned.files;
	int rc = h->scan.file ? ice_scan_next_live(&h->scan, e) : 0;

	while (rc == 0 && h->next_file < files->n) {
		const struct ice_file *f = files->list[h->next_file++];

		if (f->content == ICE_DATA &&
		    (rc = ice_scan_open(&h->scan, f, e)) == 0)
			rc = ice_scan_next_live(&h->scan, e);
	}
	return rc;
}

int ice_reader_next(struct reader_handle *h, size_t max,
		    const struct reader_sink *sink, struct err *e)
{
	int rc = h->scan.table ? 0 : load_table(&h->scanned, e);
	size_t n_bytes = 0;

	if (rc == 0 && !h->scan.table)
		h->scan = ice_scan_of_rows(&h->scanned);
	for (size_t i = 0;
	     rc == 0 && (i == 0 || i < max) && n_bytes < PAGE_BYTES; i++) {
		if ((rc = scan_row(h, e)) == 0)
			return h->of->wants_unknown
				       ? blame(&h->scanned,
					       ice_duplicates_check(&h->scanned,
								    e),
					       e)
				       : 0;
		if (rc < 0)
			break;
		n_bytes += change_size(h->scan.row, (uint32_t)h->scan.n);
		rc = give_row(h, &h->scan, sink, e);
	}
	return rc ? blame(&h->scanned, rc, e) : 1;
}

uint64_t ice_reader_estimate(struct reader_handle *h)
{
	const struct ice_files *files = &h->scanned.files;
	uint64_t n = 0;

	for (size_t i = 0; i < files->n; i++)
		if (files->list[i]->content == ICE_DATA)
			n += files->list[i]->n_rows - files->list[i]->n_deleted;
	return n;
}

void ice_reader_normalize(struct reader_handle *h, struct bytes key,
			  struct value *values, struct arena *arena)
{
	for (size_t i = 0; i < h->types.n; i++) {
		const struct warehouse_column *c = &h->types.columns[i];
		const Synod__Definition__Field *f =
			h->of->table->fields[c->field];
		struct value v = native_bare(&values[c->field], f->native);

		/* All other values are read back as they were written. */
		if ((v.state == VALUE_RAW ||
		     (v.state == VALUE_SET && warehouse_is_untyped(f))) &&
		    ice_value_fit(c, &v, arena, NULL) == 0)
			values[c->field] =
				ice_value_restore(h->of, c->field, &v, arena);
	}
}

/* -- lookups --------------------------------------------------------------- */
struct found_row {
	struct ice_file *file; /* NULL: the key has no row */
	uint64_t row;
};

static void note_row(void *owner, struct ice_file *f, uint64_t row)
{
	if (!ice_file_is_deleted(f, row))
		*(struct found_row *)owner = (struct found_row){f, row};
}

static int compare_rows(const void *a, const void *b)
{
	const struct found_row *x = a, *y = b;

	if (x->file != y->file)
		return (uintptr_t)x->file < (uintptr_t)y->file ? -1 : 1;
	return (x->row > y->row) - (x->row < y->row);
}

int ice_reader_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		    const struct reader_sink *sink, struct err *e)
{
	struct ice_table *t = &h->searched;
	struct arena arena;
	int rc = load_table(t, e);

	if (rc)
		return blame(t, rc, e);
	arena_init(&arena, ARENA_BYTES);
	struct found_row *found = arena_zero(&arena, n + 1, sizeof *found);
	struct ice_search s = {&t->plan.binding,
			       arena_zero(&arena, n + 1, sizeof *s.list),
			       .found = note_row};
	struct ice_scan scan = ice_scan_of_rows(t);

	/* No row has a key that does not fit. */
	for (size_t i = 0; !s.binding->is_keyless && i < n; i++) {
		struct bytes key;

		if (!ice_key_convert(&t->plan.layout, s.binding, keys[i],
				     &arena, &key))
			continue;
		s.list[s.n] = ice_index_lookup(&h->session, key);
		s.list[s.n++].owner = &found[i];
	}
	ice_index_sort(&s);
	rc = ice_index_search(t, &s, e);
	qsort(found, n, sizeof *found, compare_rows);
	for (size_t i = 0; rc == 0 && i < n; i++)
		if (found[i].file && (rc = ice_scan_read(&scan, found[i].file,
							 found[i].row, e)) == 0)
			rc = give_row(h, &scan, sink, e);
	ice_scan_close(&scan);
	arena_free(&arena);
	return blame(t, rc, e);
}
