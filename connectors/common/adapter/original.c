#include "connectors/common/adapter/original.h"

#include "proto/definition.pb-c.h"

enum {
	ORIGINAL_BYTES_MAX = 256 << 10,
	/*
	 * This limits the state edits of a batch, which must fit a log entry.
	 */
	EDITS_BYTES_MAX = 2 << 20
};

void adapter_original_keep(struct adapter *c, const struct mutation *o,
			   const struct id_map_entry *entry)
{
	const struct resource *s = o->resource;

	for (size_t i = 1; s->is_two_way && i < s->table->n_fields; i++) {
		if (!service_is_rich(&s->table->fields[i]) ||
		    !value_is_told(&o->values[i]))
			continue;
		const struct value *v = &o->values[i];
		const struct state_key name =
			id_map_name_original(&s->entries, entry->key, i);
		struct bytes wanted = {0}, kept = {0};

		if (v->state == VALUE_SET &&
		    v->bytes.len <= ORIGINAL_BYTES_MAX &&
		    !id_map_knows(&s->entries, entry, i, v))
			wanted = v->bytes;
		(void)state_view_get(&c->view, &name, &c->turn, &kept);
		if (bytes_compare(wanted, kept) != 0 &&
		    c->view.edits->len + wanted.len <= EDITS_BYTES_MAX)
			state_view_put(&c->view, &name, wanted);
	}
}

void adapter_original_restore(struct adapter *c,
			      const struct adapter_source *to,
			      const struct emission *t, struct value *row)
{
	const Synod__Definition__Table *table = to->table->table;
	const struct id_map *entries = &to->resource->entries;
	struct id_map_entry entry;

	for (size_t i = 1; to->table->is_two_way && i < table->n_fields; i++) {
		const size_t field = to->fields[i];

		if (field == SIZE_MAX ||
		    !service_is_rich(&to->of->fields[field]))
			continue;
		const struct service_field *f = &to->of->fields[field];
		const struct value *copy = &t->record->values[field];
		const struct state_key name =
			id_map_name_original(entries, t->key, field);
		struct value original = {.state = VALUE_SET, .type = f->type};

		/* After an edit in the API, the stored original is obsolete. */
		if (state_view_get(&c->view, &name, &c->turn,
				   &original.bytes) &&
		    id_map_get(entries, t->key, &entry) &&
		    (id_map_knows(entries, &entry, field, copy) &
		     DIGEST_NORMALIZED) &&
		    adapter_field_compare(f, &original, copy, &c->turn) !=
			    ADAPTER_OTHER)
			row[i] = adapter_field_convert(
				&original, table->fields[i]->type, &c->turn);
	}
}
