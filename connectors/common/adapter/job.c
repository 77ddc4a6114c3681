#include "connectors/common/adapter/job.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/adapter/referrers.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

struct adapter_job *adapter_job_new(size_t n_mutations)
{
	struct adapter_job *job = mem_zero(1, sizeof *job);

	arena_init(&job->arena, 16384);
	job->mutations =
		arena_zero(&job->arena, n_mutations, sizeof *job->mutations);
	job->n_mutations = n_mutations;
	return job;
}

void adapter_job_free(struct adapter_job *job)
{
	adapter_referrers_free(job->referrers);
	apply_rejects_clear(&job->offers);
	arena_free(&job->arena);
	free(job);
}

struct bytes adapter_job_keep(struct adapter_job *job, struct bytes b)
{
	return b.len ? (struct bytes){arena_copy(&job->arena, b.data, b.len),
				      b.len}
		     : (struct bytes){0};
}

/* Encoding and decoding the values makes a deep copy of any type. */
struct value *adapter_job_keep_values(struct adapter_job *job,
				      const struct value *values, size_t n)
{
	struct value *out = arena_zero(&job->arena, n, sizeof *out);
	struct value_buf buf = {0};

	for (size_t i = 0; i < n; i++) {
		out[i] = values[i];
		if (values[i].state == VALUE_UNREAD)
			out[i].bytes = adapter_job_keep(job, values[i].bytes);
		else
			value_write(&buf, &values[i]);
	}
	struct value_reader in = value_reader(value_buf_end(&buf, &job->arena));

	for (size_t i = 0; i < n; i++)
		CHECK(values[i].state == VALUE_UNREAD ||
		      value_read(&in, &out[i]));
	return out;
}

/* -- from a group ---------------------------------------------------------- */
static const struct job_table *copy_table(struct adapter_job *job,
					  const struct connector_table *from)
{
	struct job_table *t = job->tables;

	while (t && t->id != from->table->id)
		t = t->next;
	if (t)
		return t;
	const Synod__Definition__Sync *sync =
		lookup_sync_of(from->definition, from->table->id);

	t = arena_alloc(&job->arena, sizeof *t);
	*t = (struct job_table){
		.id = from->table->id,
		.name = arena_strdup(&job->arena, from->side->table),
		.columns = arena_zero(&job->arena, from->side->n_columns,
				      sizeof *t->columns),
		.types = arena_zero(&job->arena, from->side->n_columns,
				    sizeof *t->types),
		.n_columns = from->side->n_columns,
		.is_two_way = from->is_two_way && from->side->is_source,
		.keeps_filled = sync && sync->created_level,
		.next = job->tables};
	for (size_t i = 0; i < t->n_columns; i++) {
		t->columns[i] =
			arena_strdup(&job->arena, from->side->columns[i]);
		t->types[i] = from->table->fields[i]->type;
		t->n_keys += from->table->fields[i]->is_key != 0;
	}
	job->tables = t;
	return t;
}

/*
 * Copies the row with one value per column. The key columns are filled in even
 * if the change has no values.
 */
static const struct value *copy_row(struct adapter_job *job,
				    const struct mutation *o,
				    const struct apply_row *row)
{
	const size_t n = o->table->n_columns;
	struct value *values = arena_zero(&job->arena, n, sizeof *values);

	for (size_t i = 0; i < n && i < row->change.n_values; i++)
		values[i] = row->values[i];
	if (o->row_key.len && !value_is_told(&values[0]))
		CHECK(change_key_values(o->row_key, values, (uint32_t)n) > 0);
	return adapter_job_keep_values(job, values, n);
}

static const struct value *copy_before(struct adapter_job *job,
				       const struct mutation *o,
				       const struct change *c)
{
	const size_t n = o->table->n_columns;

	if (!c->has_before || c->n_values > n)
		return NULL;
	struct value *values = arena_zero(&job->arena, n, sizeof *values);

	return change_before(c, values) < 0
		       ? NULL
		       : adapter_job_keep_values(job, values, n);
}

static const uint64_t *find_cut_overs(struct adapter_job *job,
				      const struct job_origin *origin,
				      const struct apply_row *row)
{
	if (!origin->find_cut_overs)
		return NULL;
	uint64_t *indexes = arena_zero(&job->arena, row->table->table->n_fields,
				       sizeof *indexes);

	origin->find_cut_overs(origin->ctx, row, indexes);
	return indexes;
}

struct adapter_job *adapter_job_of_group(const struct job_origin *origin,
					 const struct apply_group *g)
{
	struct adapter_job *job = adapter_job_new(g->n);

	job->task_id = origin->task_id;
	job->from_index = g->from_index;
	job->to_index = g->to_index;
	job->goes_on = g->goes_on;
	job->mark = adapter_job_keep(job, g->mark);
	for (size_t i = 0; i < g->n; i++) {
		const struct apply_row *row = &g->rows[i];
		const struct change *c = &row->change;
		struct mutation *o = &job->mutations[i];

		*o = (struct mutation){
			.table = copy_table(job, row->table),
			.place = {job->task_id, row->index, row->ordinal},
			.op = c->op,
			.row_key = adapter_job_keep(job, c->key),
			.old_row_key = adapter_job_keep(job, c->old_key),
			.commit_us = row->commit_us,
			.is_insert = c->is_insert,
			.is_key_changed = c->is_key_changed,
			.is_early = c->is_early,
			.is_authority = row->is_authority,
			.is_replay = row->is_replay,
			.wants_replaced = row->wants_replaced,
			.is_repair = !row->kind && row->is_authority &&
				     !row->is_replay,
			.is_approved = row->is_replay && !row->is_automatic};
		o->row = copy_row(job, o, row);
		o->row_before = copy_before(job, o, c);
		o->cut_overs = find_cut_overs(job, origin, row);
	}
	return job;
}

/* -- the result ------------------------------------------------------------ */
static const struct mutation *final_replacement(const struct mutation *o)
{
	while (o->replaced_by)
		o = o->replaced_by;
	return o;
}

static void add_reject(struct apply_rejects *rejects, size_t row,
		       const struct mutation *o)
{
	struct apply_reject reject = {.row = row,
				      .code = o->is_question ? ERR_UNKNOWN_FATE
							     : ERR_DATA};

	if (o->is_orphan)
		reject.code = ERR_NOTFOUND;
	if (o->is_referred)
		reject.code = ERR_REFERRED;
	snprintf(reject.text, sizeof reject.text, "%s", o->why);
	if (o->existing) {
		reject.verdict = APPLY_DIFFERS;
		reject.is_link = o->is_linking;
		change_encode(
			&reject.existing,
			&(struct change_row){
				.op = CHANGE_READ,
				.table_id = o->table->id,
				.key = o->row_key,
				.values = o->existing,
				.n_values = (uint32_t)o->table->n_columns});
	}
	apply_rejects_add(rejects, &reject);
}

/* If a mutation represents several rows, the first of them is rejected, and the
 * others wait for it. */
int adapter_job_result(const struct adapter_job *job, bool *is_written,
		       struct apply_rejects *rejects, struct err *e)
{
	bool *is_emitted = mem_zero(job->n_mutations + 1, sizeof *is_emitted);

	for (size_t i = 0; i < job->n_mutations; i++) {
		const struct mutation *o =
			final_replacement(&job->mutations[i]);

		/*
		 * If the record differs, report the key's last row, because the
		 * ledger merges the record with that one.
		 */
		is_written[i] = o->state == MUTATION_DONE ||
				(o->existing && o != &job->mutations[i]);
		if (is_written[i])
			continue;
		if (o->state == MUTATION_REJECTED &&
		    !is_emitted[o - job->mutations])
			add_reject(rejects, i, o);
		is_emitted[o - job->mutations] = true;
	}
	free(is_emitted);
	return rejects->n ? err_set(e, ERR_DATA, "%s", rejects->list[0].text)
			  : 0;
}
