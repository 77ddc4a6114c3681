/* Turns a group of rows into writes of whole documents (bulk.h). The update API
 * has no external versions, so a row that omits an unchanged value takes it
 * from the stored document. TRUNCATE deletes each document with a version. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/refs.h"
#include "connectors/search/bulk.h"
#include "connectors/search/fetch.h"
#include "connectors/search/search.h"

enum {
	ARENA_BYTES = 64 << 10,
	/* Small changes of large documents can take far more than the group. */
	BATCH_BYTES = 32 << 20,
	FETCH_BYTES = 8 << 20,
	FETCH_ROWS = 128,
};

struct apply_handle {
	struct apply_setup setup;
	struct search_client *client;
	struct search_server server;
	struct search_state state;
	struct search_bulk bulk;
	struct search_target *targets; /* one for each table of the setup */
	struct arena arena;
};

/* Consecutive rows of a group that are written together. */
struct batch {
	struct apply_handle *handle;
	struct arena arena;
	struct search_write *writes;
	size_t n_writes;
	struct map *latest;   /* document to the position of its last write */
	struct map *fetched;  /* document to its version and source */
	size_t fetched_bytes; /* by the current fetch */
	struct search_target *fetching;
	struct value_buf buf;
};

/* -- indexes --------------------------------------------------------------- */
static int report_deleted(const struct search_table *t, struct err *e)
{
	return err_set_about(e, ERR_SCHEMA, t->of->side->table, NULL,
			     "index %.100s was deleted; create it again, even "
			     "without mappings, and Synod refills it",
			     t->index);
}

static int prepare_target(struct apply_handle *h, struct search_target *target,
			  struct err *e)
{
	struct search_table *t = &target->table;
	struct search_index *index = &target->index;
	const bool is_known = search_state_knows_index(&h->state, t->index);

	if (target->is_ready)
		return 0;
	if (search_index_describe(h->client, t, index, e))
		return e->code;
	if (!index->exists && !is_known &&
	    (search_index_create(h->client, t->index, (struct bytes){0}, e) ||
	     search_index_describe(h->client, t, index, e)))
		return e->code;
	if (!index->exists)
		return report_deleted(t, e);
	if (search_index_complete(h->client, &h->server, t, index, e))
		return e->code;
	if (!is_known) {
		search_put(&h->state.indexes, t->index);
		search_put(&h->state.indexes, ",");
		if (search_state_store(&h->state, e))
			return e->code;
	}
	target->is_ready = true;
	return 0;
}

/* The index of a table that is removed and added again may be created anew. */
static void forget_unused_indexes(struct apply_handle *h)
{
	struct value_buf used = {0};

	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const char *name = h->targets[i].table.index;

		if (search_state_knows_index(&h->state, name)) {
			search_put(&used, name);
			search_put(&used, ",");
		}
	}
	value_buf_free(&h->state.indexes);
	h->state.indexes = used;
}

static struct search_target *target_of(const struct apply_handle *h,
				       const struct apply_row *row)
{
	const size_t i = (size_t)(row->table - h->setup.tables);

	CHECK(i < h->setup.n_tables);
	return &h->targets[i];
}

/* -- stored documents ------------------------------------------------------ */
static bool is_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE ||
	       row->change.op == CHANGE_ABSENT;
}

static bool is_partial(const struct batch *b, const struct apply_row *row)
{
	return !is_delete(row) && row->change.op != CHANGE_TRUNCATE &&
	       search_document_is_partial(&target_of(b->handle, row)->table,
					  row);
}

/* Empty if no document can have this key. */
static struct bytes make_id(struct batch *b, struct bytes key)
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
	struct batch *b = ctx;
	struct search_document kept = *document;

	if (kept.source.len)
		kept.source.data = arena_copy(&b->arena, kept.source.data,
					      kept.source.len);
	b->fetched_bytes += kept.source.len;
	map_put(b->fetched,
		search_bulk_key(&b->handle->bulk, b->fetching, kept.id),
		(struct bytes){(const uint8_t *)&kept, sizeof kept});
	/* The first row may need two documents. The others can wait. */
	return i > 0 && b->fetched_bytes > FETCH_BYTES;
}

static bool find_fetched(struct batch *b, const struct search_target *target,
			 struct bytes id, struct search_document *out)
{
	struct bytes found;

	if (!map_get(b->fetched, search_bulk_key(&b->handle->bulk, target, id),
		     &found))
		return false;
	memcpy(out, found.data, sizeof *out);
	return true;
}

/* Fetches the documents of the first row, and of the next partial rows of the
 * same table, in one request. */
static int fetch_ahead(struct batch *b, const struct apply_row *rows, size_t n,
		       struct err *e)
{
	struct bytes list[2 * FETCH_ROWS];
	struct search_ids ids = {list, 0};
	struct search_document known;

	b->fetching = target_of(b->handle, rows);
	b->fetched_bytes = 0;
	for (size_t i = 0; i < n && ids.n + 2 <= sizeof list / sizeof *list;
	     i++) {
		if (rows[i].table != rows->table || !is_partial(b, &rows[i]))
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
	return search_fetch(b->handle->client, b->fetching->table.index, ids,
			    &(struct search_visitor){b, keep_document}, e);
}

static struct search_write *find_latest(struct batch *b,
					const struct search_target *target,
					struct bytes id)
{
	struct bytes found;
	size_t i;

	if (!map_get(b->latest, search_bulk_key(&b->handle->bulk, target, id),
		     &found))
		return NULL;
	memcpy(&i, found.data, sizeof i);
	return &b->writes[i];
}

/* Finds the document that the first row changes; empty if there is none. */
static int find_previous(struct batch *b, const struct apply_row *rows,
			 size_t n, struct bytes *out, struct err *e)
{
	const struct search_bulk *bulk = &b->handle->bulk;
	const struct search_target *target = target_of(b->handle, rows);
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
static void add_write(struct batch *b, struct search_write w)
{
	const size_t i = b->n_writes++;

	if (w.id.len) {
		w.previous = find_latest(b, w.target, w.id);
		map_put(b->latest,
			search_bulk_key(&b->handle->bulk, w.target, w.id),
			(struct bytes){(const uint8_t *)&i, sizeof i});
	}
	w.state = w.why ? SEARCH_WRITE_REJECTED : SEARCH_WRITE_DUE;
	b->writes[i] = w;
}

static void add_delete(struct batch *b, const struct apply_row *row,
		       struct bytes key)
{
	const struct search_write w = {.target = target_of(b->handle, row),
				       .row = row,
				       .id = make_id(b, key)};

	if (w.id.len)
		add_write(b, w);
}

/* A partial row has no document to change. Returns false if that is an error.
 */
static bool skip_without_document(struct batch *b, const struct search_write *w)
{
	struct search_bulk *bulk = &b->handle->bulk;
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

static int add_row(struct batch *b, const struct apply_row *rows, size_t n,
		   struct err *e)
{
	struct search_write w = {.target = target_of(b->handle, rows),
				 .row = rows,
				 .id = make_id(b, rows->change.key)};
	const bool needs_previous = w.id.len && is_partial(b, rows);
	struct bytes previous = {0};
	struct err why = {0};

	if (needs_previous && find_previous(b, rows, n, &previous, e))
		return e->code;
	if (rows->change.op == CHANGE_MOVE)
		add_delete(b, rows, rows->change.old_key);
	b->buf.len = 0;
	if (needs_previous && !previous.len && rows->change.op != CHANGE_PUT &&
	    rows->change.op != CHANGE_READ) {
		if (skip_without_document(b, &w))
			return 0;
		w.why = "the update omits unchanged values, and the index has "
			"no document to take them from; discard the dead "
			"letter and run synodctl reconcile repair";
	} else if (search_document_put(&w.target->table, rows, previous,
				       &b->buf, &why)) {
		w.why = arena_strdup(&b->arena, why.text);
	} else if (!w.id.len) {
		w.why = "the key cannot be written as text; correct it in the "
			"source";
	} else {
		w.source = (struct bytes){
			arena_copy(&b->arena, b->buf.data, b->buf.len),
			b->buf.len};
	}
	add_write(b, w);
	return 0;
}

/* A batch does not end between the two halves of a key change. */
static bool ends_batch(const struct batch *b, const struct apply_row *row)
{
	return row->change.op == CHANGE_TRUNCATE ||
	       (b->n_writes && b->arena.used_bytes > BATCH_BYTES &&
		!row->change.old_key.len);
}

/* Returns how many rows it has taken, or an error. */
static int fill_batch(struct batch *b, const struct apply_row *rows, size_t n,
		      struct err *e)
{
	size_t i = 0;

	b->writes = arena_zero(&b->arena, 2 * n, sizeof *b->writes);
	for (; i < n && !ends_batch(b, &rows[i]); i++) {
		if (prepare_target(b->handle, target_of(b->handle, &rows[i]),
				   e))
			return e->code;
		if (is_delete(&rows[i]))
			add_delete(b, &rows[i], rows[i].change.key);
		else if (add_row(b, &rows[i], n - i, e))
			return e->code;
	}
	return (int)i;
}

/* Only a document's first rejection is reported. The task holds back the later
 * changes of that key by itself. */
static void report_rejections(const struct batch *b,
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

/* Writes rows from *at on, and advances it. */
static int write_batch(struct apply_handle *h, const struct apply_group *g,
		       size_t *at, struct apply_rejects *rejects, struct err *e)
{
	struct batch b = {
		.handle = h, .latest = map_new(), .fetched = map_new()};

	arena_init(&b.arena, ARENA_BYTES);
	const int n = fill_batch(&b, g->rows + *at, g->n - *at, e);
	const int rc = n < 0 ? n
			     : search_bulk_write(&h->bulk, b.writes, b.n_writes,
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

/* -- TRUNCATE -------------------------------------------------------------- */
static int delete_documents(struct apply_handle *h, const struct apply_row *row,
			    struct search_ids ids, struct arena *arena,
			    struct err *e)
{
	struct search_write *writes = arena_zero(arena, ids.n, sizeof *writes);
	struct search_target *target = target_of(h, row);

	for (size_t i = 0; i < ids.n; i++)
		writes[i] = (struct search_write){
			.target = target, .row = row, .id = ids.list[i]};
	if (search_bulk_write(&h->bulk, writes, ids.n, arena, e))
		return e->code;
	for (size_t i = 0; i < ids.n; i++)
		if (writes[i].state != SEARCH_WRITE_DONE)
			return err_set_about(
				e, ERR_SCHEMA, row->table->side->table, NULL,
				"index %.80s cannot be truncated because of "
				"document %.*s: %s",
				target->table.index,
				(int)(ids.list[i].len < 80 ? ids.list[i].len
							   : 80),
				(const char *)ids.list[i].data, writes[i].why);
	return 0;
}

static int truncate_index(struct apply_handle *h, const struct apply_row *row,
			  struct err *e)
{
	struct search_target *target = target_of(h, row);
	struct search_scan scan = {.client = h->client,
				   .index = target->table.index};
	struct search_ids ids = {.n = 1};
	struct arena arena;
	int rc = prepare_target(h, target, e);

	arena_init(&arena, ARENA_BYTES);
	while (rc == 0 && ids.n) {
		arena_clear(&arena);
		rc = search_scan_next(&scan, &arena, &ids, e);
		if (rc == 0)
			rc = delete_documents(h, row, ids, &arena, e);
	}
	search_scan_clear(&scan);
	arena_free(&arena);
	return rc;
}

/* -- the connector's functions --------------------------------------------- */
int search_apply_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	int rc = g->n ? search_bulk_begin(&h->bulk, g->to_index, e) : 0;

	for (size_t at = 0; rc == 0 && at < g->n && rejects->n == 0;)
		if (g->rows[at].change.op != CHANGE_TRUNCATE) {
			rc = write_batch(h, g, &at, rejects, e);
		} else {
			rc = truncate_index(h, &g->rows[at], e);
			g->is_written[at++] = rc == 0;
		}
	if (rc)
		return rc;
	if (rejects->n)
		return err_set(e, ERR_DATA, "%s", rejects->list[0].text);
	if (g->goes_on)
		return 0;
	if (search_bulk_end(&h->bulk, g->to_index, e))
		return e->code;
	/* The task takes a checkpoint of 0 for a cluster that was wiped. */
	return h->state.stored_applied ? 0 : search_state_store(&h->state, e);
}

/* No document depends on another one, so a corrected row is always retried. */
int search_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		       size_t n, struct refs *r, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		refs_row(r);
	return 0;
}

int search_apply_flush(struct apply_handle *h, struct err *e)
{
	return h->state.applied == h->state.stored_applied
		       ? 0
		       : search_state_store(&h->state, e);
}

int search_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			    struct err *e)
{
	const int rc = search_state_check(&h->state, e);

	if (rc >= 0)
		*out = rc ? h->state.applied : 0;
	return rc < 0 ? rc : 0;
}

int search_apply_look(struct apply_handle *h, size_t table,
		      struct apply_sight *out, struct err *e)
{
	struct search_target *target = &h->targets[table];

	target->is_ready = false;
	const int rc = prepare_target(h, target, e);

	/* The task would replace the message by one about a dropped table. */
	if (rc == ERR_SCHEMA)
		return err_reword(e, ERR_INVALID, "%s", e->text);
	if (rc)
		return rc;
	const uint64_t stamp =
		digest64_seed(&h->state.n_resyncs, sizeof h->state.n_resyncs,
			      target->index.identity);

	*out = (struct apply_sight){.stamp = stamp | 1};
	return 0;
}

int search_apply_open(const struct apply_setup *setup,
		      struct apply_handle **out, uint64_t *applied_index,
		      struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	const struct connector_target *t = &h->setup.target;

	h->setup = *setup;
	arena_init(&h->arena, ARENA_BYTES);
	h->targets = arena_zero(&h->arena, setup->n_tables, sizeof *h->targets);
	for (size_t i = 0; i < setup->n_tables; i++)
		if (search_table_init(&h->targets[i].table, t,
				      &setup->tables[i], &h->arena, e))
			goto fail;
	if (search_client_open(t, &h->client, e) ||
	    search_client_connect(h->client, &h->server, e) ||
	    search_state_init(&h->state, h->client, t, setup->task_id, e) ||
	    search_state_acquire(&h->state, setup->epoch, e))
		goto fail;
	forget_unused_indexes(h);
	search_bulk_init(&h->bulk, &h->state, t);
	*applied_index = h->state.applied;
	*out = h;
	return 0;
fail:
	search_apply_close(h);
	return e->code;
}

void search_apply_interrupt(struct apply_handle *h)
{
	search_client_interrupt(h->client);
}

void search_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	search_bulk_clear(&h->bulk);
	search_state_clear(&h->state);
	search_client_close(h->client);
	arena_free(&h->arena);
	free(h);
}
