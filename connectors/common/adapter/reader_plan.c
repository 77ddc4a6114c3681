/* Lists the records that a new sync might take over, so that the plan can count
 * what it would overwrite. */
#include "connectors/common/adapter/reader.h"

#include "connectors/common/adapter/adapter.h"

static bool may_be_matched(const struct service_table *t,
			   const struct service_record *r)
{
	for (size_t i = 1; i < t->n_fields; i++)
		if (t->fields[i].is_matched &&
		    adapter_field_is_empty(&r->values[i]))
			return false;
	return adapter_field_has_match(t) || t->key == SERVICE_KEY_PARTS;
}

/*
 * Passes on a record that the sync might take over. References and files would
 * need further requests, so rows that have them are passed without values.
 */
static int give_adoptable(struct reader_handle *h,
			  const struct service_record *r,
			  const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	const bool is_whole = r->state == RECORD_WHOLE;
	struct id_map_entry entry = {0};

	if (!id_map_by_id(&h->entries, r->id, &entry) && is_whole)
		entry.key = adapter_key_pack(&r->values[0], &h->turn);
	if (is_whole && entry.key.len && !t->file_field &&
	    !h->translator.is_translated[h->place])
		return adapter_reader_give(h, entry.key, r, sink, e);
	if (!is_whole || entry.key.len || may_be_matched(t, r))
		sink->row(sink->ctx, &(struct reader_row){0});
	return 0;
}

/* A plan writes nothing to the log, so it does not ask the connection's owner
 * for a share of the rate limit. */
int adapter_reader_list_adoptable(struct reader_handle *h,
				  const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	const struct service *s = &h->service;
	const struct service_call call = {.table = h->place,
					  .until_us = s->now_us(s->ctx) +
						      ADAPTER_KNOCK_US,
					  .arena = &h->turn};
	struct service_page page = {0};

	if (t->is_push || t->can_list_children ||
	    (!t->can_update && !t->can_delete) ||
	    (t->key == SERVICE_KEY_OURS && !adapter_field_has_match(t)) ||
	    (t->key != SERVICE_KEY_ID && !t->can_list && !t->can_find))
		return 0;
	if (!t->can_list)
		return err_set(e, ERR_INVALID,
			       "table %s has no 'changes' request", t->name);
	int rc = s->list(s->ctx, &call, value_buf_view(&h->cursor), &page, e);

	if (rc <= 0)
		return rc ? rc : 1;
	for (size_t i = 0; i < page.n && rc >= 0; i++)
		if (page.records[i].state != RECORD_DELETED)
			rc = give_adoptable(h, &page.records[i], sink, e);
	value_buf_set(&h->cursor, page.cursor);
	return rc < 0 ? rc : !page.is_last;
}

bool adapter_has_mapped(const struct connector_target *t,
			const struct service_table *table)
{
	struct state_view view;
	struct arena arena;

	if (!t->node)
		return false;
	state_view_init(&view, t);
	arena_init(&arena, 1024);
	const uint64_t n = resource_count(
		&(struct id_map){.view = &view,
				 .table = table,
				 .number = state_key_table(table->name),
				 .arena = &arena});

	arena_free(&arena);
	state_view_clear(&view);
	return n > 0;
}
