/* Creates the translator, and translates the records that are read. */
#include "connectors/common/adapter/translator.h"

#include "connectors/common/adapter/link_state.h"

void translator_init(struct translator *t, const struct service *service,
		     struct state_view *view, struct translator_columns columns,
		     struct arena *arena)
{
	const size_t n = service->n_tables;

	*t = (struct translator){
		.service = service,
		.view = view,
		.lookup = {.service = service},
		.is_translated = arena_zero(arena, n, sizeof(bool *)),
		.has_raw_ids = arena_zero(arena, n, sizeof(bool *)),
		.has_open_create = arena_zero(arena, n, sizeof(bool))};
	for (size_t i = 0; i < n; i++) {
		const struct service_table *table = &service->tables[i];
		bool *flags = arena_zero(arena, table->n_fields, sizeof *flags);
		bool has_any = table->key == SERVICE_KEY_PARTS;

		t->has_raw_ids[i] =
			arena_zero(arena, table->n_fields, sizeof(bool));
		for (size_t k = 1; k < table->n_fields; k++) {
			const struct service_field *f = &table->fields[k];
			const bool is_mapped =
				(f->reference || f->parent_table) &&
				columns.is_mapped(columns.ctx, table->name,
						  f->name);

			t->has_raw_ids[i][k] = is_mapped && !f->reference;
			flags[k] = f->reference &&
				   (k == table->parent_field || is_mapped);
			has_any |= flags[k];
		}
		t->is_translated[i] = has_any ? flags : NULL;
	}
}

void translator_clear(struct translator *t)
{
	lookup_clear(&t->lookup);
}

const struct service_reference *translator_reference(const struct translator *t,
						     size_t table, size_t field)
{
	const bool *flags = t->is_translated[table];

	return flags && flags[field]
		       ? t->service->tables[table].fields[field].reference
		       : NULL;
}

struct id_map translator_id_map(const struct translator *t, size_t table,
				struct arena *arena)
{
	const struct service_table *of = &t->service->tables[table];

	return (struct id_map){.view = t->view,
			       .table = of,
			       .number = state_key_table(of->name),
			       .arena = arena};
}

/* -- records --------------------------------------------------------------- */
/* Returns the field's reference if this record has a remote ID in it. */
static const struct service_reference *
reference_in(const struct translator *t, size_t table,
	     const struct service_record *r, size_t field)
{
	if (r->has_byline && t->service->tables[table].fields[field].is_byline)
		return NULL;
	return translator_reference(t, table, field);
}

static struct bytes translate_id(const struct translator *t,
				 const struct service_reference *reference,
				 struct bytes id, struct arena *arena)
{
	const struct id_map parents =
		translator_id_map(t, reference->table, arena);
	struct id_map_entry entry;

	if (reference->is_lookup)
		return lookup_value(&t->lookup, reference, id, arena);
	if (id.len > SERVICE_ID_MAX || !id_map_by_id(&parents, id, &entry))
		return (struct bytes){0};
	return adapter_key_text(entry.key, arena);
}

/*
 * Given the keys that a field's IDs were translated to, is its value unknown? A
 * list with some known records is captured without the others, unless the link
 * of one has been removed.
 */
static bool is_unresolved(const struct translator *t,
			  const struct service_reference *reference,
			  const struct value *raw, struct id_list keys,
			  struct arena *arena)
{
	const struct id_map parents =
		translator_id_map(t, reference->table, arena);
	const struct id_list ids = adapter_ids_split(reference, raw, arena);
	size_t n_unknown = 0;

	for (size_t i = 0; !reference->member && i < ids.n; i++) {
		if (keys.items[i].len || !ids.items[i].len)
			continue;
		n_unknown++;
		if (ids.items[i].len <= SERVICE_ID_MAX &&
		    link_note_get(&parents, PREFIX_LINK_ID, ids.items[i])
				    .state == LINK_REMOVED)
			return true;
	}
	return n_unknown && n_unknown == ids.n;
}

/*
 * Replaces the record's remote IDs with keys. Natural keys are translated only
 * if is_fetched, because their cache entries may have expired since.
 */
static void translate_record(const struct translator *t, size_t table,
			     const struct service_record *r, bool is_fetched,
			     struct arena *arena)
{
	const struct service_table *of = &t->service->tables[table];

	r->ids->has_unknown = r->ids->has_unknown_lookup;
	for (size_t i = 1; i < of->n_fields; i++) {
		const struct service_reference *reference =
			reference_in(t, table, r, i);
		const struct value *raw = &r->ids->values[i];

		if (!reference || (reference->is_lookup && !is_fetched) ||
		    (raw->state != VALUE_SET && raw->state != VALUE_NULL))
			continue;
		const struct id_list list =
			adapter_ids_split(reference, raw, arena);

		for (size_t k = 0; k < list.n; k++) {
			if (reference->member && list.items[k].len == 0)
				continue;
			list.items[k] = translate_id(t, reference,
						     list.items[k], arena);
			if (list.items[k].len)
				continue;
			r->ids->has_unknown = true;
			r->ids->has_unknown_lookup |= reference->is_lookup;
		}
		if (r->gaps && raw->state == VALUE_SET &&
		    !adapter_key_has_field(of, i))
			r->gaps[i] =
				r->ids->has_unknown &&
						is_unresolved(t, reference, raw,
							      list, arena)
					? RECORD_UNRESOLVED
					: RECORD_NO_GAP;
		r->values[i] =
			reference->member
				? adapter_ids_replace(reference, raw, list,
						      arena)
				: adapter_ids_join(reference, list,
						   reference->item_type, arena);
	}
	if (of->key == SERVICE_KEY_PARTS)
		r->values[0] = adapter_key_compose(of, r->values, arena);
}

void translator_refresh(const struct translator *t, size_t table,
			const struct service_record *r, struct arena *arena)
{
	translate_record(t, table, r, false, arena);
}

static int fetch_lookups(struct translator *t, const struct service_call *call,
			 const struct service_page *page, size_t field,
			 struct err *e)
{
	const struct service_reference *reference =
		translator_reference(t, call->table, field);
	struct value_buf items = {0};

	if (!reference || !reference->is_lookup)
		return 0;
	for (size_t i = 0; i < page->n; i++) {
		const struct service_record *r = &page->records[i];

		if (r->state != RECORD_WHOLE ||
		    !reference_in(t, call->table, r, field))
			continue;
		const struct id_list list = adapter_ids_split(
			reference, &r->values[field], call->arena);

		if (list.n)
			value_buf_put(&items, list.items,
				      list.n * sizeof *list.items);
	}
	const struct id_list all = {.items = items.len ? arena_copy(call->arena,
								    items.data,
								    items.len)
						       : NULL,
				    .n = items.len / sizeof *all.items};

	value_buf_free(&items);
	return lookup_fetch(&t->lookup, reference, all, call->arena, e);
}

/* A table that is both synced and looked up keeps the cache current. */
static void note_lookups(struct translator *t, const struct service_call *call,
			 const struct service_page *page)
{
	for (size_t i = 0; t->lookup.cache && i < t->service->n_tables; i++)
		for (size_t k = 1; k < t->service->tables[i].n_fields; k++) {
			const struct service_reference *reference =
				translator_reference(t, i, k);

			if (!reference || !reference->is_lookup ||
			    reference->table != call->table)
				continue;
			for (size_t j = 0; j < page->n; j++)
				if (page->records[j].state == RECORD_WHOLE)
					lookup_note(&t->lookup, reference,
						    &page->records[j],
						    call->arena);
		}
}

int translator_read(struct translator *t, const struct service_call *call,
		    struct service_record *records, size_t n, struct err *e)
{
	const size_t n_fields = t->service->tables[call->table].n_fields;
	const struct service_page page = {.records = records, .n = n};

	t->lookup.purpose = call->purpose;
	lookup_expire(&t->lookup);
	note_lookups(t, call, &page);
	if (!t->is_translated[call->table])
		return 0;
	for (size_t i = 1; i < n_fields; i++) {
		const int rc = fetch_lookups(t, call, &page, i, e);

		if (rc)
			return rc;
	}
	for (size_t i = 0; i < n; i++) {
		struct service_record *r = &records[i];

		if (r->state != RECORD_WHOLE)
			continue;
		r->ids = arena_zero(call->arena, 1, sizeof *r->ids);
		r->ids->values = r->values;
		if (!r->gaps)
			r->gaps = arena_zero(call->arena, n_fields, 1);
		r->values = arena_copy(call->arena, r->values,
				       n_fields * sizeof *r->values);
		translate_record(t, call->table, r, true, call->arena);
	}
	return 0;
}

/* -- the service's calls --------------------------------------------------- */
static int read_page(struct translator *t, const struct service_call *call,
		     struct service_page *page, struct err *e)
{
	const int rc = translator_read(t, call, page->records, page->n, e);

	return rc ? rc : 1;
}

int translator_list(struct translator *t, const struct service_call *call,
		    struct bytes cursor, struct service_page *out,
		    struct err *e)
{
	const struct service *s = t->service;
	const int rc =
		s->tables[call->table].can_list_children
			? translator_list_children(t, call, cursor, out, e)
			: s->list(s->ctx, call, cursor, out, e);

	return rc > 0 ? read_page(t, call, out, e) : rc;
}

int translator_get(struct translator *t, const struct service_call *call,
		   struct service_record *records, size_t n, struct err *e)
{
	const struct service *s = t->service;
	const int rc = s->tables[call->table].has_child_ids
			       ? translator_get_children(t, call, records, n, e)
			       : s->get(s->ctx, call, records, n, e);
	const int read = translator_read(t, call, records, n, rc ? NULL : e);

	for (size_t i = 0; read && i < n; i++)
		if (records[i].state == RECORD_WHOLE)
			records[i] =
				(struct service_record){.id = records[i].id};
	return rc ? rc : read;
}

int translator_find(struct translator *t, const struct service_call *call,
		    const struct value *key, struct service_page *out,
		    struct err *e)
{
	const int rc = t->service->find(t->service->ctx, call, key, out, e);

	return rc > 0 ? read_page(t, call, out, e) : rc;
}

int translator_history(struct translator *t, const struct service_call *call,
		       struct bytes id, struct value *before, struct err *e)
{
	const size_t n = t->service->tables[call->table].n_fields;
	struct service_record r = {.state = RECORD_WHOLE, .values = before};
	struct service_page page = {.records = &r, .n = 1};
	int rc = t->service->history(t->service->ctx, call, id, before, e);

	if (rc <= 0 || !t->is_translated[call->table])
		return rc;
	for (size_t i = 1; i < n; i++) {
		rc = fetch_lookups(t, call, &page, i, e);
		if (rc)
			return rc;
	}
	r.ids = &(struct record_ids){
		.values = arena_copy(call->arena, before, n * sizeof *before)};
	translate_record(t, call->table, &r, true, call->arena);
	return 1;
}

int translator_unpack(struct translator *t, const struct service_call *call,
		      struct bytes payload, struct service_record *out,
		      struct err *e)
{
	const int rc =
		t->service->unpack(t->service->ctx, call, payload, out, e);

	/* Where the record can be read by ID, only its ID is used. */
	return rc || t->service->tables[call->table].can_get
		       ? rc
		       : translator_read(t, call, out, 1, e);
}
