/* Remembers the values that the API accepted but did not store. Such a write
 * still gives the record a new version. If a column has that version, its
 * capture merges with the rejected row, which is then written again. Not
 * sending the same value twice ends that loop.
 *
 * A user who reverts a write before its read-back looks the same. If the row
 * comes back with an edit of another writable field, the value is therefore
 * sent once more, but only once: the API itself may make such an edit with
 * every write. */
#include "connectors/common/adapter/inner.h"

enum ignored_fact {
	IGNORED_VALUE, /* its digest */
	IGNORED_ROW    /* the digest of its row, or 0 after the second try */
};

static struct bytes name_ignored(struct adapter *c, const struct mutation *o,
				 size_t field, enum ignored_fact fact)
{
	struct value_buf name = {0};

	value_buf_varint(&name, fact);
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

/* Covers the fields that an update can write. It is never 0. */
static uint64_t digest_writable(struct adapter *c, const struct mutation *o)
{
	const struct service_table *t = o->resource->table;
	uint64_t sum = 0;

	for (size_t i = 1; i < t->n_fields; i++)
		if (t->fields[i].writes == SERVICE_ALWAYS &&
		    value_is_told(&o->values[i]))
			sum += digest_wanted(c, o, i);
	return sum | 1;
}

void adapter_ignored_note(struct adapter *c, const struct mutation *o,
			  size_t field, bool is_ignored)
{
	const struct bytes name = name_ignored(c, o, field, IGNORED_VALUE);
	const uint64_t previous =
		adapter_memo_get(c, MEMO_UNSTORED, o->resource, name);
	const uint64_t digest = is_ignored ? digest_wanted(c, o, field) : 0;

	if (digest != previous)
		adapter_memo_put(c, MEMO_UNSTORED, o->resource, name, digest);
	if (is_ignored)
		adapter_memo_put(c, MEMO_UNSTORED, o->resource,
				 name_ignored(c, o, field, IGNORED_ROW),
				 digest == previous ? 0
						    : digest_writable(c, o));
}

static bool is_futile(struct adapter *c, const struct mutation *o, size_t field)
{
	if (adapter_memo_get(c, MEMO_UNSTORED, o->resource,
			     name_ignored(c, o, field, IGNORED_VALUE)) !=
	    digest_wanted(c, o, field))
		return false;
	const uint64_t row =
		adapter_memo_get(c, MEMO_UNSTORED, o->resource,
				 name_ignored(c, o, field, IGNORED_ROW));

	return row == 0 || row == digest_writable(c, o);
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
		if (!is_futile(c, o, i))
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
