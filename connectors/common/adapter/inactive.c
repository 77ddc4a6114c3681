/* Tables whose records are deactivated instead of deleted. A delete becomes an
 * update of the fields that have `on_delete`, and the record keeps its entry in
 * the ID map, so references to it stay valid and its row can return. The first
 * such field says whether a record is inactive. */
#include "connectors/common/adapter/baseline.h"

static struct value value_of(bool truth)
{
	return (struct value){
		.state = VALUE_SET, .type = VALUE_BOOL, .boolean = truth};
}

static bool says_inactive(const struct service_table *t,
			  const struct value *values)
{
	const size_t at = t->active_field;

	return at && values[at].state == VALUE_SET &&
	       values[at].boolean == t->fields[at].on_delete;
}

bool adapter_inactive_is_record(const struct service_table *t,
				const struct service_record *r)
{
	return r->is_inactive || says_inactive(t, r->values);
}

bool adapter_inactive_is_entry(const struct resource *s,
			       const struct id_map_entry *entry)
{
	const size_t at = s->table->active_field;
	const struct value v = value_of(s->table->fields[at].on_delete);

	return at && id_map_knows(&s->entries, entry, at, &v);
}

bool adapter_inactive_is_gone(const struct id_map *entries, struct bytes key,
			      const struct service_record *r)
{
	struct id_map_entry entry;

	return says_inactive(entries->table, r->values) &&
	       !(id_map_get(entries, key, &entry) && entry.has_inactive_row);
}

static void deactivate(struct mutation *o, const struct id_map_entry *entry)
{
	struct resource *s = o->resource;

	if (!o->is_approved && !adapter_inactive_is_entry(s, entry)) {
		s->n_deletes++;
		s->is_dirty = true;
	}
	o->op = CHANGE_PATCH;
	o->is_early = o->is_deactivation = true;
	for (size_t i = 1; i < s->table->n_fields; i++) {
		const struct service_field *f = &s->table->fields[i];

		o->values[i] = f->has_on_delete ? value_of(f->on_delete)
						: (struct value){0};
	}
}

/*
 * Resets the `on_delete` fields for which the row has no value. This happens
 * only on reactivation, so an ordinary update does not undo an administrator's
 * lock.
 */
static void reactivate(struct mutation *o)
{
	const struct service_table *t = o->resource->table;

	for (size_t i = 1; i < t->n_fields; i++)
		if (t->fields[i].has_on_delete && !value_is_told(&o->values[i]))
			o->values[i] = value_of(!t->fields[i].on_delete);
}

void adapter_inactive_plan(struct mutation *o, const struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;

	if (!t->active_field || !o->table)
		return;
	if (o->op == CHANGE_DELETE ||
	    (o->op == CHANGE_ABSENT && o->is_authority))
		deactivate(o, entry);
	else if ((o->op == CHANGE_PUT || o->op == CHANGE_READ) &&
		 !says_inactive(t, o->values) &&
		 adapter_inactive_is_entry(o->resource, entry) &&
		 adapter_baseline_may_activate(o))
		reactivate(o);
}

void adapter_inactive_note(const struct mutation *o, struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;

	if (t->active_field && value_is_told(&o->values[t->active_field]))
		entry->has_inactive_row =
			!o->is_deactivation && says_inactive(t, o->values);
}
