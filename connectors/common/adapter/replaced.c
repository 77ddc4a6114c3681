#include "connectors/common/adapter/replaced.h"

#include "base/digest.h"
#include "proto/level.h"

/* A record that differs at every read is written after so many offers. */
enum { OFFERS_MAX = 3 };

static const struct value absent = {.state = VALUE_ABSENT};

bool adapter_replaced_is_wanted(const struct adapter *c,
				const struct mutation *o,
				const struct id_map_entry *entry)
{
	if (c->setup.level < LEVEL_JOURNAL || !o->table ||
	    o->is_offer_confirmed || o->n_offers == OFFERS_MAX ||
	    o->was_created || o->inherited || entry->is_unfinished)
		return false;
	if (o->wants_replaced)
		return true;
	if (entry->written.task_id || o->is_rekeyed_own)
		return false;
	/* A repair has not seen the record that its insert adopts. */
	if (!o->table->is_two_way)
		return !o->is_repair || o->pair_id.len;
	/* The initial load brings a bidirectional record into the log. */
	return !o->is_repair &&
	       !position_has_loaded(position_find(&c->tables, o->table->id));
}

static struct value old_value(struct adapter *c, const struct mutation *o,
			      const struct service_record *there, size_t column)
{
	const struct service_table *t = o->resource->table;
	const size_t at = adapter_field_find(t, o->table->columns[column]);
	const enum value_type type = o->table->types[column];

	if (at == t->n_fields)
		return (struct value){.state = VALUE_NULL};
	const struct value v =
		column < o->table->n_keys
			? adapter_key_field(t, o->key, at, type, &c->turn)
			: adapter_field_convert(&there->values[at], type,
						&c->turn);

	/* A record has only a stub of its file. */
	return value_is_told(&v) && !t->fields[at].is_file ? v : absent;
}

void adapter_replaced_offer(struct adapter *c, struct mutation *o,
			    const struct service_record *there,
			    const bool *is_sent)
{
	const struct service_table *t = o->resource->table;
	const size_t n = o->table->n_columns;
	struct adapter_job *job = c->round.job;
	struct value *values = arena_zero(&c->turn, n, sizeof *values);
	struct value *before = arena_zero(&c->turn, n, sizeof *before);
	struct apply_reject offer = {.row = (size_t)(o - job->mutations),
				     .verdict = APPLY_DIFFERS};
	bool has_change = false;

	for (size_t i = 0; i < n; i++) {
		const size_t at = adapter_field_find(t, o->table->columns[i]);

		before[i] = values[i] = old_value(c, o, there, i);
		if (at == t->n_fields || (is_sent && !is_sent[at]))
			continue;
		has_change = true;
		/* References to records outside the sync were left out. */
		if (t->fields[at].reference && record_has_unknown(there))
			values[i] = absent;
		else if (is_sent && value_is_told(&before[i]) &&
			 value_is_told(&o->row[i]))
			values[i] = o->row[i];
	}
	if (!has_change)
		return;
	change_encode(&offer.existing,
		      &(struct change_row){.op = CHANGE_PATCH,
					   .table_id = o->table->id,
					   .key = o->row_key,
					   .values = values,
					   .before = is_sent ? before : NULL,
					   .n_values = (uint32_t)n});
	const uint64_t digest =
		digest64(offer.existing.data, offer.existing.len);

	/* A user may have edited the record while the mutation waited. */
	if (o->offer && o->offer_digest == digest) {
		o->is_offer_confirmed = true;
		value_buf_free(&offer.existing);
		return;
	}
	o->offer_digest = digest;
	o->n_offers++;
	job_queue_offer(c->queue, job, &offer);
	o->offer = ++job->n_offered;
	o->state = MUTATION_WAITS;
	job->has_advanced = true;
}
