#include "cluster/core/expiry/pass.h"

#include "cluster/core/storage/purge.h"

enum { PASS_STEP_RECORDS = 2048 };

/* The state stores a place in this list. What commands can show comes first. */
static const struct {
	bool (*run)(struct expiry_pass *p);
	bool is_removal_only;
} STAGES[] = {
	{expire_event, false},         {expire_snapshot, false},
	{expire_repair, false},        {removal_clear_connector_state, true},
	{removal_clear_outcome, true}, {removal_clear_garbage, true},
	{expire_conflict, false},      {expire_refusals, false},
	{expire_dead_letter, false},   {expire_link_values, false},
};
enum {
	N_STAGES = sizeof STAGES / sizeof STAGES[0],
	/* So many stages decide by the current definition what was removed. */
	N_DEFINITION_STAGES = 4,
};

/* Returns the entry of its last step, or 0. The caller frees p->key. */
static uint64_t load_pass(const struct kv *kv, struct expiry_pass *p)
{
	struct bytes v;

	if (!key_get(kv, expiry_key(EXPIRY_PASS), &v))
		return 0;
	struct value_reader in = value_reader(v);
	const uint64_t index = value_read_varint(&in);

	p->stage = (uint32_t)value_read_varint(&in);
	p->is_removal = value_read_varint(&in) != 0;
	p->has_deleted = value_read_varint(&in) != 0;
	p->at = value_read_varint(&in);
	value_buf_set(&p->key, value_read_bytes(&in));
	CHECK(!in.is_bad);
	return index;
}

static void store_pass(const struct expiry_pass *p)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, p->t->index);
	value_buf_varint(&buf, p->stage);
	value_buf_varint(&buf, p->is_removal);
	value_buf_varint(&buf, p->has_deleted);
	value_buf_varint(&buf, p->at);
	value_buf_bytes(&buf, value_buf_view(&p->key));
	key_put(p->t->kv, expiry_key(EXPIRY_PASS), value_buf_view(&buf));
	value_buf_free(&buf);
}

uint64_t expiry_unfinished_step(const struct kv *kv)
{
	struct expiry_pass p = {0};
	const uint64_t index = load_pass(kv, &p);

	value_buf_free(&p.key);
	return index;
}

bool removal_is_unfinished(const struct kv *kv)
{
	struct expiry_pass p = {0};

	(void)load_pass(kv, &p);
	value_buf_free(&p.key);
	return p.is_removal;
}

static void end_pass(const struct expiry_pass *p)
{
	key_del(p->t->kv, expiry_key(EXPIRY_PASS));
	if (p->is_removal)
		purge_request(p->t->kv, p->t->index, p->removal.time_us);
	/* No task can hold this one back. */
	if (p->has_deleted || p->is_removal)
		purge_request(p->t->kv, 0, 0);
}

/* Releases p. */
static void run_stages(struct expiry_pass *p, uint32_t n_stages)
{
	const struct expiry x = expiry_read(p->t->kv);

	p->journal_us = expiry_cutoff(&x, AGE_JOURNAL, x.pass_us);
	p->dlq_us = expiry_cutoff(&x, AGE_DLQ, x.pass_us);
	p->journal_upto = x.journal_upto;
	if (p->is_removal)
		removal_load(p->t->kv, &p->removal);
	while (p->stage < n_stages && p->budget > 0) {
		p->budget--;
		if ((p->is_removal || !STAGES[p->stage].is_removal_only) &&
		    STAGES[p->stage].run(p))
			continue;
		p->stage++;
		p->at = 0;
		p->key.len = 0;
	}
	if (p->stage < N_STAGES)
		store_pass(p);
	else
		end_pass(p);
	if (p->has_deleted)
		p->t->changed |= CONTROL_CHANGED_LEDGER;
	removal_free(&p->removal);
	value_buf_free(&p->key);
}

void expiry_pass_begin(struct control_turn *t, bool is_removal)
{
	struct expiry_pass p = {
		.t = t, .is_removal = is_removal, .budget = PASS_STEP_RECORDS};

	run_stages(&p, N_STAGES);
}

void expiry_pass_continue(struct control_turn *t)
{
	struct expiry_pass p = {.t = t, .budget = PASS_STEP_RECORDS};

	if (load_pass(t->kv, &p))
		run_stages(&p, N_STAGES);
}

void removal_prepare_revision(struct control_turn *t)
{
	struct expiry_pass p = {.t = t, .budget = INT64_MAX};

	if (removal_is_unfinished(t->kv) && load_pass(t->kv, &p))
		run_stages(&p, N_DEFINITION_STAGES);
}
