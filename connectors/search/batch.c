#include "connectors/search/batch.h"

#include <stdio.h>

#include "base/check.h"
#include "connectors/common/table/before_image.h"
#include "connectors/search/fetch.h"

enum {
	ARENA_BYTES = 64 << 10,
	/* Small changes of large documents can take far more than the group. */
	BATCH_BYTES = 32 << 20,
	FETCH_BYTES = 8 << 20,
	FETCH_ROWS = 500,
};

struct search_batch {
	struct search_bulk *bulk;
	const struct search_targets *targets;
	struct arena arena;
	struct search_write *writes;
	size_t n_writes;
	struct map *latest;   /* document to the position of its last write */
	struct map *fetched;  /* document to its version and source */
	size_t fetched_bytes; /* by the current fetch */
	struct search_target *fetching;
	struct value_buf buf;
};

struct search_target *search_target_of(const struct search_targets *targets,
				       const struct apply_row *row)
{
	const size_t i = (size_t)(row->table - targets->tables);

	CHECK(i < targets->n);
	return &targets->list[i];
}

/* -- stored documents ------------------------------------------------------ */
static bool is_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE ||
	       row->change.op == CHANGE_ABSENT;
}

static bool needs_previous(const struct search_batch *b,
			   const struct apply_row *row)
{
	const struct search_table *t =
		&search_target_of(b->targets, row)->table;
	/* Any other row may have a document with unmapped fields. */
	const bool is_new =
		row->change.is_insert && !row->change.old_key.len &&
		(row->kind == TXN_LOCAL || row->kind == TXN_SEGMENT);

	return !is_delete(row) && row->change.op != CHANGE_TRUNCATE &&
	       (!is_new || t->kept.n || search_document_is_partial(t, row));
}

/* Empty if no document can have this key. */
static struct bytes make_id(struct search_batch *b, struct bytes key)
{
	b->buf.len = 0;
	if (!search_document_put_id(key, &b->buf))
		return (struct bytes){0};
	return (struct bytes){arena_copy(&b->arena, b->buf.data, b->buf.len),
			      b->buf.len};
}

static int keep_document(void *ctx, size_t i,
			 const struct search_document *document, struct err *e)
{
	struct search_batch *b = ctx;
	struct search_document kept = *document;

	if (kept.source.len)
		kept.source.data = arena_copy(&b->arena, kept.source.data,
					      kept.source.len);
	b->fetched_bytes += kept.source.len;
	map_put(b->fetched, search_bulk_key(b->bulk, b->fetching, kept.id),
		(struct bytes){(const uint8_t *)&kept, sizeof kept});
	/* The first row may need two documents. The others can wait. */
	return i > 0 && b->fetched_bytes > FETCH_BYTES;
}

static bool find_fetched(struct search_batch *b,
			 const struct search_target *target, struct bytes id,
			 struct search_document *out)
{
	struct bytes found;

	if (!map_get(b->fetched, search_bulk_key(b->bulk, target, id), &found))
		return false;
	memcpy(out, found.data, sizeof *out);
	return true;
}

/* Fetches the documents of the first row, and of the next rows of the
 * same table, in one request. */
static int fetch_ahead(struct search_batch *b, const struct apply_row *rows,
		       size_t n, struct err *e)
{
	struct bytes list[2 * FETCH_ROWS];
	struct search_ids ids = {list, 0};
	struct search_document known;

	b->fetching = search_target_of(b->targets, rows);
	b->fetched_bytes = 0;
	for (size_t i = 0; i < n && ids.n + 2 <= sizeof list / sizeof *list;
	     i++) {
		if (rows[i].table != rows->table ||
		    !needs_previous(b, &rows[i]))
			continue;
		const struct bytes keys[] = {rows[i].change.key,
					     rows[i].change.old_key};

		for (size_t j = 0; j < 2; j++) {
			list[ids.n] = make_id(b, keys[j]);
			ids.n += list[ids.n].len &&
				 !find_fetched(b, b->fetching, list[ids.n],
					       &known);
		}
	}
	return search_fetch(b->bulk->state->client, b->fetching->table.index,
			    ids, &(struct search_visitor){b, keep_document}, e);
}

static struct search_write *find_latest(struct search_batch *b,
					const struct search_target *target,
					struct bytes id)
{
	struct bytes found;
	size_t i;

	if (!map_get(b->latest, search_bulk_key(b->bulk, target, id), &found))
		return NULL;
	memcpy(&i, found.data, sizeof i);
	return &b->writes[i];
}

/* Finds the document that the first row changes; empty if there is none. */
static int find_previous(struct search_batch *b, const struct apply_row *rows,
			 size_t n, struct bytes *out, struct err *e)
{
	const struct search_bulk *bulk = b->bulk;
	const struct search_target *target = search_target_of(b->targets, rows);
	const bool has_moved = rows->change.old_key.len > 0;
	const struct bytes id =
		make_id(b, has_moved ? rows->change.old_key : rows->change.key);
	const struct search_write *latest =
		id.len ? find_latest(b, target, id) : NULL;
	struct search_document stored = {0};

	/* The old key was deleted as the first half of this very change. */
	if (has_moved && latest && latest->row == rows - 1 &&
	    is_delete(latest->row))
		latest = latest->previous;
	if (!latest && id.len && !find_fetched(b, target, id, &stored)) {
		if (fetch_ahead(b, rows, n, e) < 0)
			return e->code;
		CHECK(find_fetched(b, target, id, &stored));
	}
	/* An earlier attempt may have given the old key to another row. */
	if (has_moved && search_bulk_is_repeat(bulk, rows) &&
	    stored.version >= search_bulk_version(bulk, rows))
		stored.source.len = 0;
	*out = latest ? latest->source : stored.source;
	return 0;
}

/* -- rows as writes -------------------------------------------------------- */
static void add_write(struct search_batch *b, struct search_write w)
{
	const size_t i = b->n_writes++;

	if (w.id.len) {
		w.previous = find_latest(b, w.target, w.id);
		map_put(b->latest, search_bulk_key(b->bulk, w.target, w.id),
			(struct bytes){(const uint8_t *)&i, sizeof i});
	}
	w.state = w.why ? SEARCH_WRITE_REJECTED : SEARCH_WRITE_DUE;
	b->writes[i] = w;
}

static void add_delete(struct search_batch *b, const struct apply_row *row,
		       struct bytes key)
{
	const struct search_write w = {
		.target = search_target_of(b->targets, row),
		.row = row,
		.id = make_id(b, key)};

	if (w.id.len)
		add_write(b, w);
}

/* A partial row has no document to change. Returns false if that is an error.
 */
static bool skip_without_document(struct search_batch *b,
				  const struct search_write *w)
{
	struct search_bulk *bulk = b->bulk;
	const struct search_write *latest = find_latest(b, w->target, w->id);
	struct search_document stored = {0};

	if (latest && latest->why)
		return false;
	/* The initial load brings the whole row later. */
	if (w->row->change.is_early)
		return true;
	if (!search_bulk_is_repeat(bulk, w->row))
		return false;
	(void)find_fetched(b, w->target, w->id, &stored);
	if (stored.version != search_bulk_version(bulk, w->row))
		search_bulk_skip(bulk, w);
	return true;
}

/* The stored value under such a name may be that of a dropped column. */
static bool is_reused_name(const struct search_table *t, const char *name)
{
	for (size_t i = 0; i < t->kept.n; i++)
		if (strcmp(t->kept.list[i].name, name) == 0)
			return true;
	return false;
}

/* Appends the document to b->buf. A write that confirms a skipped one (bulk.h)
 * replaces it, so it has all values. */
static int put_document(struct search_batch *b, const struct search_write *w,
			struct bytes previous, struct err *e)
{
	const struct search_table *t = &w->target->table;
	struct apply_row row = *w->row;
	struct value *changed = NULL;
	struct bytes version;

	if (previous.len &&
	    !map_get(b->bulk->unconfirmed,
		     search_bulk_key(b->bulk, w->target, w->id), &version))
		changed = before_omit_unchanged(&row, &b->arena);
	for (size_t i = t->n_keys; changed && i < t->n_columns; i++) {
		const struct search_column *c = &t->columns[i];

		if (changed[c->field].state == VALUE_UNCHANGED &&
		    (is_reused_name(t, c->name) ||
		     !search_json_get(previous, c->name).len))
			changed[c->field] = row.values[c->field];
	}
	if (changed)
		row.values = changed;
	return search_document_put(t, &row, previous, &b->buf, e);
}

static int add_row(struct search_batch *b, const struct apply_row *rows,
		   size_t n, struct err *e)
{
	struct search_write w = {.target = search_target_of(b->targets, rows),
				 .row = rows,
				 .id = make_id(b, rows->change.key)};
	const bool is_partial =
		w.id.len && search_document_is_partial(&w.target->table, rows);
	struct bytes previous = {0};
	struct err why = {0};

	if (w.id.len && needs_previous(b, rows) &&
	    find_previous(b, rows, n, &previous, e))
		return e->code;
	if (rows->change.op == CHANGE_MOVE)
		add_delete(b, rows, rows->change.old_key);
	b->buf.len = 0;
	if (w.target->rejection.code) {
		w.why = w.target->rejection.text;
	} else if (is_partial && !previous.len &&
		   rows->change.op != CHANGE_PUT &&
		   rows->change.op != CHANGE_READ) {
		if (skip_without_document(b, &w))
			return 0;
		w.why = "the update omits unchanged values, and the index has no document to take them from; "
			"discard the dead letter and run synodctl repair run";
	} else if (put_document(b, &w, previous, &why)) {
		w.why = arena_strdup(&b->arena, why.text);
	} else if (!w.id.len) {
		w.why = "the key cannot be written as text; correct it in the source";
	} else {
		w.source = (struct bytes){
			arena_copy(&b->arena, b->buf.data, b->buf.len),
			b->buf.len};
	}
	add_write(b, w);
	return 0;
}

/* A batch does not end between the two halves of a key change. */
static bool ends_batch(const struct search_batch *b,
		       const struct apply_row *row)
{
	return row->change.op == CHANGE_TRUNCATE ||
	       (b->n_writes && b->arena.used_bytes > BATCH_BYTES &&
		!row->change.old_key.len);
}

/* Returns how many rows it has taken, or an error. */
static int fill_batch(struct search_batch *b, const struct apply_row *rows,
		      size_t n, struct err *e)
{
	size_t i = 0;

	b->writes = arena_zero(&b->arena, 2 * n, sizeof *b->writes);
	for (; i < n && !ends_batch(b, &rows[i]); i++) {
		if (is_delete(&rows[i]))
			add_delete(b, &rows[i], rows[i].change.key);
		else if (add_row(b, &rows[i], n - i, e))
			return e->code;
	}
	return (int)i;
}

/* Only a document's first rejection is reported. The task holds back the later
 * changes of that key by itself. */
static void report_rejections(const struct search_batch *b,
			      const struct apply_group *g,
			      struct apply_rejects *rejects)
{
	for (size_t i = 0; i < b->n_writes; i++) {
		const struct search_write *w = &b->writes[i];
		struct apply_reject reject = {.row = (size_t)(w->row - g->rows),
					      .code = ERR_DATA};

		if (w->state == SEARCH_WRITE_DONE)
			continue;
		g->is_written[reject.row] = false;
		if (w->previous && w->previous->state != SEARCH_WRITE_DONE)
			continue;
		CHECK(w->why);
		(void)snprintf(reject.text, sizeof reject.text, "%s", w->why);
		apply_rejects_add(rejects, &reject);
	}
}

int search_batch_write(const struct search_batch_spec *spec, size_t *at,
		       struct apply_rejects *rejects, struct err *e)
{
	const struct apply_group *g = spec->group;
	struct search_batch b = {.bulk = spec->bulk,
				 .targets = spec->targets,
				 .latest = map_new(),
				 .fetched = map_new()};

	arena_init(&b.arena, ARENA_BYTES);
	const int n = fill_batch(&b, g->rows + *at, g->n - *at, e);
	const int rc = n < 0 ? n
			     : search_bulk_write(b.bulk, b.writes, b.n_writes,
						 &b.arena, e);

	for (int i = 0; rc == 0 && i < n; i++)
		g->is_written[(*at)++] = true;
	if (rc == 0)
		report_rejections(&b, g, rejects);
	map_free(b.latest);
	map_free(b.fetched);
	value_buf_free(&b.buf);
	arena_free(&b.arena);
	return rc;
}
