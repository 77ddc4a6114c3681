/* The apply handle: it prepares the indexes, and divides a group into batches
 * (batch.h) and truncations. TRUNCATE deletes each document with a version. */
#include <stdlib.h>

#include "base/digest.h"
#include "connectors/interface/row_deps.h"
#include "connectors/search/batch.h"
#include "connectors/search/fetch.h"
#include "connectors/search/search.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 64 << 10 };

struct apply_handle {
	struct apply_setup setup;
	struct search_client *client;
	struct search_server server;
	struct search_state state;
	struct search_bulk bulk;
	struct search_targets targets;
	struct arena arena;
};

/* -- indexes --------------------------------------------------------------- */
static int report_deleted(const struct search_table *t, struct err *e)
{
	return err_set_about(
		e, ERR_SCHEMA, t->of->side->table, NULL,
		"index %.100s was deleted; "
		"create it again, even without mappings, and Synod refills it",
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
	struct err why = {0};
	const int rc =
		search_index_complete(h->client, &h->server, t, index, &why);

	if (rc && rc != ERR_DATA)
		return err_copy(e, &why);
	target->rejection = why;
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
		const char *name = h->targets.list[i].table.index;

		if (search_state_knows_index(&h->state, name)) {
			search_put(&used, name);
			search_put(&used, ",");
		}
	}
	value_buf_free(&h->state.indexes);
	h->state.indexes = used;
}

/* -- TRUNCATE -------------------------------------------------------------- */
static int delete_documents(struct apply_handle *h, const struct apply_row *row,
			    struct search_ids ids, struct arena *arena,
			    struct err *e)
{
	struct search_write *writes = arena_zero(arena, ids.n, sizeof *writes);
	struct search_target *target = search_target_of(&h->targets, row);

	for (size_t i = 0; i < ids.n; i++)
		writes[i] = (struct search_write){
			.target = target, .row = row, .id = ids.list[i]};
	if (search_bulk_write(&h->bulk, writes, ids.n, arena, e))
		return e->code;
	for (size_t i = 0; i < ids.n; i++)
		if (writes[i].state != SEARCH_WRITE_DONE)
			return err_set_about(
				e, ERR_SCHEMA, row->table->side->table, NULL,
				"index %.80s cannot be truncated because of document %.*s: %s",
				target->table.index,
				(int)(ids.list[i].len < 80 ? ids.list[i].len
							   : 80),
				(const char *)ids.list[i].data, writes[i].why);
	return 0;
}

static int truncate_index(struct apply_handle *h, const struct apply_row *row,
			  struct err *e)
{
	struct search_target *target = search_target_of(&h->targets, row);
	struct search_scan scan = {.client = h->client,
				   .index = target->table.index};
	struct search_ids ids = {.n = 1};
	struct arena arena;
	int rc = 0;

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
	int rc = 0;

	/* The cause of a rejection may have been corrected meanwhile. */
	for (size_t i = 0; i < h->targets.n; i++)
		if (h->targets.list[i].rejection.code)
			h->targets.list[i].is_ready = false;
	for (size_t i = 0; rc == 0 && i < g->n; i++)
		rc = prepare_target(
			h, search_target_of(&h->targets, &g->rows[i]), e);
	if (rc == 0 && g->n)
		rc = search_bulk_begin(&h->bulk, g->to_index, e);
	for (size_t at = 0; rc == 0 && at < g->n && rejects->n == 0;)
		if (g->rows[at].change.op != CHANGE_TRUNCATE) {
			rc = search_batch_write(
				&(struct search_batch_spec){&h->bulk,
							    &h->targets, g},
				&at, rejects, e);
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
		       size_t n, struct row_deps *r, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		row_deps_add_row(r);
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
	struct search_target *target = &h->targets.list[table];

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
	h->targets = (struct search_targets){
		setup->tables,
		arena_zero(&h->arena, setup->n_tables, sizeof *h->targets.list),
		setup->n_tables};
	for (size_t i = 0; i < setup->n_tables; i++)
		if (search_table_init(&h->targets.list[i].table, t,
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
