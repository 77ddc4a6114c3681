/* Enforces field authorities. If a side other than the authority writes such a
 * field, the write is not replicated. It is reverted on that side and
 * journaled.
 *
 * The rest of the change is processed as if it had not touched the field. The
 * previous value comes from the winning version if the row is in flight, and
 * otherwise from the before image. A change without a before image passes
 * unchecked, so planning rejects such definitions. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"

struct authority_restore {
	struct ledger_turn *t;
	struct ledger_row *r;
	const struct ledger_claim *c;
	struct change change;
	struct value *values, *before, *head;
	bool has_head;
	size_t n_back, n_passed; /* changed fields: reverted, accepted */
	struct ledger_choice *choices;
};

static bool has_authorities(const struct catalog_table *t)
{
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (t->table->fields[i]->authority_id)
			return true;
	return false;
}

static struct value *alloc_values(struct authority_restore *p)
{
	return arena_alloc(&p->t->m->arena,
			   (p->change.n_values + 1) * sizeof(struct value));
}

/* Returns the field's previous value, or NULL if it is unknown or unchanged. */
static const struct value *old_value(const struct authority_restore *p,
				     uint32_t i)
{
	if (p->before[i].state == VALUE_ABSENT)
		return NULL;
	if (p->has_head && p->head[i].state >= VALUE_NULL)
		return &p->head[i];
	return &p->before[i];
}

static void judge_field(struct authority_restore *p, uint32_t i)
{
	const Synod__Definition__Table *t = p->t->table->table;
	uint32_t id = i < t->n_fields ? t->fields[i]->authority_id : 0;
	const struct value *old = old_value(p, i);

	if (!old)
		return;
	if (id == 0 || id == p->c->maker) {
		p->n_passed++;
		return;
	}
	p->values[i] = *old;
	p->choices[p->n_back++] = (struct ledger_choice){
		.field = i, .from = LEDGER_A, .rule = "authority"};
}

static void open_change(struct authority_restore *p)
{
	p->values = alloc_values(p);
	p->before = alloc_values(p);
	p->head = alloc_values(p);
	p->choices = arena_alloc(&p->t->m->arena,
				 (p->change.n_values + 1) * sizeof *p->choices);
	CHECK(!change_values(&p->change, p->values));
	CHECK(!change_before(&p->change, p->before));
	if (!p->r->is_known || !image_is_row(p->r->image))
		return;
	const struct change head = image_decode(p->r->image);
	p->has_head = head.n_values == p->change.n_values;
	if (p->has_head)
		CHECK(!change_values(&head, p->head));
}

static struct bytes encode_put_back(struct authority_restore *p)
{
	const struct change_row row = {.op = p->change.op,
				       .table_id = p->change.table_id,
				       .key = p->change.key,
				       .values = p->values,
				       .n_values = p->change.n_values};

	return image_encode(&row, &p->t->m->arena);
}

static void journal_put_back(struct authority_restore *p, struct bytes image)
{
	const struct policy_verdict v = {
		.is_a_winner = true,
		.rule = "authority",
		.reason = "only the authority of the field may change it"};
	const struct merge_outcome merge = {.is_of_both = true,
					    .result = image,
					    .choices = p->choices,
					    .n_choices = p->n_back};
	struct bytes was = p->r->image;
	struct vvec vector = {.n = 0};

	/* A row that is not in flight has no stored version, so journal the
	 * reverted row in its place. */
	if (!p->r->is_known)
		p->r->image = image;
	vvec_raise(&vector, p->c->maker, p->t->w->index);
	journal_add(p->t, p->r, p->c,
		    &(struct journal_verdict){.kind = CONFLICT_AUTHORITY,
					      .verdict = &v,
					      .vector = &vector,
					      .merge = &merge});
	p->r->image = was;
}

/* Reverts the entire change. Only its origin needs the previous row. */
static void put_all_back(struct authority_restore *p, struct ledger_row *r,
			 struct bytes image)
{
	connection_set bit = catalog_bit(p->c->maker);
	connection_set peers = p->t->table->sources & p->t->table->targets;
	struct ledger_claim claim = {.ordinal = p->c->ordinal,
				     .stamp_us = p->c->stamp_us,
				     .image = image};

	if (r->is_known) {
		row_note(r, ROW_LACKS, bit);
		verdict_resend(p->t, r, bit & p->t->table->targets);
	} else {
		verdict_crown(p->t, r, &claim, bit & p->t->table->targets);
		row_note(r, ROW_ONLY_GOT, peers & ~bit);
		row_note(r, ROW_ONLY_SENT, p->t->table->targets);
	}
	turn_save(p->t, r);
}

/* Replicates the accepted fields. The origin receives the result too, which
 * reverts the other fields there. */
static void pass_on(struct authority_restore *p, struct ledger_row *r,
		    struct bytes image)
{
	connection_set bit = catalog_bit(p->c->maker);
	struct ledger_claim rest = *p->c;

	rest.is_own = false;
	rest.is_judged = true;
	rest.image = image;
	verdict_claim(p->t, r, &rest);
	row_note(r, ROW_LACKS, bit);
	if (row_last(r, p->c->maker) != p->t->w->index)
		verdict_resend(p->t, r, bit & p->t->table->targets);
	turn_save(p->t, r);
}

bool authority_take(struct ledger_turn *t, struct ledger_row *r,
		    const struct ledger_claim *c)
{
	struct authority_restore p = {.t = t, .r = r, .c = c};

	if (c->is_read || !c->told || !c->told->has_before || c->is_judged ||
	    !has_authorities(t->table))
		return false;
	p.change = *c->told;
	open_change(&p);
	for (uint32_t i = 0; i < p.change.n_values; i++)
		judge_field(&p, i);
	if (p.n_back == 0)
		return false;
	struct bytes image = encode_put_back(&p);
	journal_put_back(&p, image);
	if (p.n_passed)
		pass_on(&p, r, image);
	else
		put_all_back(&p, r, image);
	return true;
}
