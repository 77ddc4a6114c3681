/* Translates the keys in a write to remote IDs. */
#include <stdio.h>

#include "connectors/common/adapter/translator.h"

enum { ITEM_SHOWN = 100 };

/* One write on its way to the service. */
struct outgoing {
	struct translator *t;
	const struct service_call *call;
	struct service_write *given, *sent;
	struct value *values;
};

static void refuse(const struct outgoing *o, size_t field, struct bytes item,
		   enum lookup_result result)
{
	const struct service *s = o->t->service;
	const struct service_field *f =
		&s->tables[o->call->table].fields[field];
	const struct service_table *parent = &s->tables[f->reference->table];
	char why[CONNECTOR_TEXT_MAX];

	snprintf(why, sizeof why,
		 "field %.64s references %.64s = '%.*s' in table %.64s, %s",
		 f->name, parent->fields[f->reference->by].name,
		 (int)(item.len < ITEM_SHOWN ? item.len : ITEM_SHOWN),
		 (const char *)item.data, parent->name,
		 result == LOOKUP_NONE
			 ? "which does not exist; "
			   "the row is written when that record exists"
			 : "which several records have; "
			   "make the value unique there, then replay the row");
	o->given->outcome = SERVICE_REFUSED;
	o->given->is_orphan = result == LOOKUP_NONE;
	o->given->why = arena_strdup(o->call->arena, why);
}

/* Replaces *item by its remote ID. Returns as lookup_id. */
static int find_id(const struct outgoing *o,
		   const struct service_reference *reference,
		   struct bytes *item, struct err *e)
{
	struct arena *arena = o->call->arena;
	const struct id_map parents =
		translator_id_map(o->t, reference->table, arena);
	struct id_map_entry entry;

	if (reference->is_lookup)
		return lookup_id(&o->t->lookup, reference, item, arena, e);
	const struct bytes key = adapter_ids_key(parents.table, *item, arena);

	if (!key.len || !id_map_get(&parents, key, &entry))
		return LOOKUP_NONE;
	*item = entry.id;
	return LOOKUP_FOUND;
}

/*
 * Appends the record's current items that have no translation. The other sides
 * never saw them, so a new list must not remove them.
 */
static struct id_list keep_unknown(const struct outgoing *o, size_t field,
				   struct id_list list)
{
	const struct service_reference *reference =
		translator_reference(o->t, o->call->table, field);
	const struct service_record *current = o->given->current;
	struct arena *arena = o->call->arena;
	struct id_map_entry entry;

	if (!reference->is_many || !current || !current->ids)
		return list;
	const struct id_map parents =
		translator_id_map(o->t, reference->table, arena);
	const struct id_list old = adapter_ids_split(
		reference, &current->ids->values[field], arena);

	list.items = arena_widen(arena, list.items, list.n, old.n,
				 sizeof *list.items);
	for (size_t i = 0; i < old.n; i++) {
		const struct bytes id = old.items[i];
		const bool is_known =
			reference->is_lookup
				? lookup_value(&o->t->lookup, reference, id,
					       arena)
						  .len > 0
				: id.len <= SERVICE_ID_MAX &&
					  id_map_by_id(&parents, id, &entry);

		if (!is_known)
			list.items[list.n++] = id;
	}
	return list;
}

static int translate_field(const struct outgoing *o, size_t field,
			   struct err *e)
{
	const struct service_reference *reference =
		translator_reference(o->t, o->call->table, field);
	const struct service_table *of = &o->t->service->tables[o->call->table];
	struct value *v = &o->values[field];

	if (!reference || of->fields[field].is_byline || v->state != VALUE_SET)
		return 0;
	const struct id_list list =
		adapter_ids_split(reference, v, o->call->arena);

	for (size_t i = 0; i < list.n; i++) {
		const int rc = list.items[i].len ? find_id(o, reference,
							   &list.items[i], e)
						 : LOOKUP_NONE;

		if (rc < 0)
			return rc;
		if (rc != LOOKUP_FOUND) {
			refuse(o, field, list.items[i], (enum lookup_result)rc);
			return 0;
		}
	}
	*v = reference->member
		     ? adapter_ids_replace(reference, v, list, o->call->arena)
		     : adapter_ids_join(reference, keep_unknown(o, field, list),
					VALUE_TEXT, o->call->arena);
	return 0;
}

static void name_parent(const struct outgoing *o)
{
	const struct service_table *of = &o->t->service->tables[o->call->table];
	const struct service_record *current = o->given->current;
	struct service_write *w = o->sent;

	if (of->has_child_ids && w->op != SERVICE_CREATE) {
		const struct child_id id = adapter_child_id_split(w->id);

		w->parent = id.parent;
		w->id = id.own;
	} else if (current && current->ids &&
		   current->ids->values[of->parent_field].state == VALUE_SET) {
		w->parent = current->ids->values[of->parent_field].bytes;
	} else if (o->values &&
		   o->values[of->parent_field].state == VALUE_SET) {
		w->parent = o->values[of->parent_field].bytes;
	}
}

static int translate_write(struct outgoing *o, struct err *e)
{
	const struct service_table *of = &o->t->service->tables[o->call->table];

	*o->sent = *o->given;
	if (o->given->values)
		o->sent->values = o->values =
			arena_copy(o->call->arena, o->given->values,
				   of->n_fields * sizeof *o->values);
	for (size_t i = 1; o->values && i < of->n_fields; i++) {
		const int rc = translate_field(o, i, e);

		if (rc || o->given->outcome != SERVICE_UNSENT)
			return rc;
	}
	if (of->parent_field)
		name_parent(o);
	return 0;
}

static void take_outcome(const struct outgoing *o)
{
	const struct service_table *of = &o->t->service->tables[o->call->table];
	struct service_call call = *o->call;
	struct service_write *w = o->given;
	const struct service_write given = *w;
	struct err e = {0};

	*w = *o->sent;
	w->id = given.id;
	w->values = given.values;
	/* A cached ID may be that of a record which no longer exists. */
	if (w->outcome == SERVICE_REFUSED)
		lookup_clear(&o->t->lookup);
	if (w->outcome != SERVICE_DONE || w->op == SERVICE_DELETE)
		return;
	call.parent = o->sent->parent;
	if (of->has_child_ids &&
	    translator_adopt(o->t, &call, &w->record, &e)) {
		w->outcome = SERVICE_LOST;
		w->why = arena_strdup(call.arena, e.text);
	} else if (translator_read(o->t, &call, &w->record, 1, &e)) {
		w->record.state = RECORD_NAMED;
		w->record.values = NULL;
	}
}

int translator_write(struct translator *t, const struct service_call *call,
		     struct service_write *writes, size_t n, struct err *e)
{
	const struct service *s = t->service;

	if (!t->is_translated[call->table]) {
		const int rc = s->write(s->ctx, call, writes, n, e);

		for (size_t i = 0; i < n; i++)
			(void)translator_read(t, call, &writes[i].record, 1,
					      NULL);
		return rc;
	}
	struct outgoing *list = arena_zero(call->arena, n, sizeof *list);
	struct service_write *sent = arena_zero(call->arena, n, sizeof *sent);
	size_t n_sent = 0;

	for (size_t i = 0; i < n; i++) {
		list[n_sent] = (struct outgoing){.t = t,
						 .call = call,
						 .given = &writes[i],
						 .sent = &sent[n_sent]};
		const int rc = translate_write(&list[n_sent], e);

		if (rc)
			return rc;
		n_sent += writes[i].outcome == SERVICE_UNSENT;
	}
	const int rc = n_sent ? s->write(s->ctx, call, sent, n_sent, e) : 0;

	for (size_t i = 0; i < n_sent; i++)
		take_outcome(&list[i]);
	return rc;
}
