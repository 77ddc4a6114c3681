/* Fields that keep the edits made in a one-way target. For such a table, the ID
 * map has the digests of what the source last sent, not of what was last read.
 * That shows which of the two sides has changed a field. */
#include "connectors/common/adapter/inner.h"

#define REPORTED_SALT UINT64_C(0x5a5a5a5a5a5a)

bool adapter_edits_are_kept(const struct resource *s, size_t field)
{
	return s->table->fields[field].keeps_edits && !s->sources;
}

bool adapter_edits_exist(const struct resource *s,
			 const struct id_map_entry *entry,
			 const struct service_record *r)
{
	for (size_t i = 1; i < s->table->n_fields; i++)
		if (adapter_edits_are_kept(s, i) &&
		    !id_map_is_new_field(&s->entries, entry, i) &&
		    !id_map_knows(&s->entries, entry, i, &r->values[i]))
			return true;
	return false;
}

/* Rows are also replayed automatically. This digest in the entry shows that a
 * dead letter has reported exactly this edit to the operator. */
static uint64_t digest_reported(const struct resource *s,
				const struct service_record *r, size_t field)
{
	const uint64_t digest = adapter_field_digest(
		&s->table->fields[field], &r->values[field], s->entries.arena);

	return (digest ^ REPORTED_SALT) & ~(uint64_t)DIGEST_NORMALIZED;
}

static bool was_reported(const struct adapter_attempt *a,
			 const struct service_record *there, size_t field)
{
	const uint64_t digest =
		digest_reported(a->mutation->resource, there, field);

	for (size_t i = 0; i < a->entry.n_digests; i++)
		if (a->entry.digests[i] == digest)
			return true;
	return false;
}

void adapter_edits_reject(struct adapter *c, struct adapter_attempt *a,
			  const struct service_record *there, size_t field)
{
	struct mutation *o = a->mutation;
	struct id_map_entry *entry = &a->entry;

	if (!was_reported(a, there, field)) {
		uint64_t *digests =
			arena_widen(&c->turn, entry->digests, entry->n_digests,
				    1, sizeof *digests);

		digests[entry->n_digests++] =
			digest_reported(o->resource, there, field);
		entry->digests = digests;
		id_map_put(&o->resource->entries, entry);
	}
	mutation_reject(
		c->round.job, o,
		"field %s was also changed in the API; "
		"run synodctl dlq replay to overwrite it there, or dlq discard to keep it",
		o->resource->table->fields[field].name);
	o->is_question = true;
}

enum adapter_edit adapter_edits_judge(const struct adapter_attempt *a,
				      const struct service_record *there,
				      size_t field)
{
	const struct mutation *o = a->mutation;
	const struct id_map *entries = &o->resource->entries;

	if (!adapter_edits_are_kept(o->resource, field) ||
	    o->op == CHANGE_READ ||
	    id_map_is_new_field(entries, &a->entry, field) ||
	    id_map_knows(entries, &a->entry, field, &there->values[field]))
		return ADAPTER_EDIT_NONE;
	if (id_map_knows(entries, &a->entry, field, &o->values[field]))
		return ADAPTER_EDIT_KEPT;
	return o->is_replay && was_reported(a, there, field)
		       ? ADAPTER_EDIT_NONE
		       : ADAPTER_EDIT_CONFLICT;
}
