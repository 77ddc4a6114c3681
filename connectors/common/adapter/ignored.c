/* Remembers the values that the API accepted but did not store. Such a write
 * still gives the record a new version. If a column has that version, its
 * capture merges with the rejected row, which is then written again. Not
 * sending the same value twice ends that loop. */
#include "connectors/common/adapter/inner.h"

static struct bytes name_ignored(struct adapter *c, const struct mutation *o,
				 size_t field)
{
	struct value_buf name = {0};

	value_buf_varint(&name, field);
	value_buf_put(&name, o->key.data, o->key.len);
	return value_buf_end(&name, &c->turn);
}

static uint64_t digest_wanted(struct adapter *c, const struct mutation *o,
			      size_t field)
{
	return adapter_field_digest(&o->resource->table->fields[field],
				    &o->values[field], &c->turn);
}

void adapter_ignored_note(struct adapter *c, const struct mutation *o,
			  size_t field, bool is_ignored)
{
	const struct bytes name = name_ignored(c, o, field);

	if (is_ignored || adapter_memo_get(c, MEMO_UNSTORED, o->resource, name))
		adapter_memo_put(c, MEMO_UNSTORED, o->resource, name,
				 is_ignored ? digest_wanted(c, o, field) : 0);
}

bool adapter_ignored_rejects(struct adapter *c, const struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;
	const struct service_table *t = o->resource->table;
	const struct value *sent = a->write->values;
	size_t field = 0;

	if (o->is_approved || !o->table || !o->table->is_two_way)
		return false;
	for (size_t i = 1; i < t->n_fields; i++) {
		if (!value_is_told(&sent[i]))
			continue;
		if (adapter_memo_get(c, MEMO_UNSTORED, o->resource,
				     name_ignored(c, o, i)) !=
		    digest_wanted(c, o, i))
			return false;
		field = i;
	}
	if (field)
		mutation_reject(
			c->round.job, o,
			"the API reported success but did not store the value of field %s; "
			"correct the value, or remove the cause and run synodctl dlq replay",
			t->fields[field].name);
	return field != 0;
}
