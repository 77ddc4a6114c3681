#include "cluster/core/ledger/conflict/attribution.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/ancestor.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"
#include "proto/value_scan.h"

static struct credit *find_credit(struct credits *m, uint32_t field)
{
	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field == field)
			return &m->list[i];
	return NULL;
}

/* Records that the candidate wrote the field. A descendant's timestamp is
 * raised above its ancestor's, so that a slow clock cannot reverse their
 * order. */
static void set_credit(struct credits *m, uint32_t field,
		       const struct ledger_claim *c, bool is_descendant)
{
	struct credit *credit = find_credit(m, field);
	int64_t was = credit ? credit->stamp_us : m->rest.stamp_us;
	int64_t now = c->stamp_us;

	if (is_descendant && now != POLICY_NO_STAMP && now <= was)
		now = was + 1;
	if (!credit)
		credit = &m->list[m->n++];
	*credit = (struct credit){field, c->maker, now};
}

/* Forgets the contributors to a merged row, which the candidate supersedes. */
static void drop_shares(struct credits *m)
{
	size_t n = 0;

	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field != CREDIT_SHARE)
			m->list[n++] = m->list[i];
	m->n = n;
}

/* Credits the candidate with each field in which it differs from its base. */
static struct bytes credit_claim(struct ledger_turn *t,
				 const struct ledger_row *r,
				 const struct ledger_claim *c,
				 struct bytes base)
{
	bool is_descendant = r->is_known && (r->has & maker_bit(c->maker));
	const struct change was = image_decode(base),
			    now = image_decode(c->image);
	struct credits m;

	uint32_t n = now.n_values < was.n_values ? now.n_values : was.n_values;
	struct value_reader a = value_reader(was.values);
	struct value_reader b = value_reader(now.values);
	credits_read(t, r, n, &m);
	drop_shares(&m);
	for (uint32_t i = 0; i < n; i++) {
		const struct bytes x = value_take_encoded(&a);
		const struct bytes y = value_take_encoded(&b);

		CHECK(x.len && y.len);
		if (!value_encoded_is_told(x) || !value_encoded_is_told(y) ||
		    (x.len == y.len && memcmp(x.data, y.data, x.len) == 0))
			continue;
		set_credit(&m, i, c, is_descendant);
	}
	return credits_write(t, &m);
}

static struct value *values_of_image(struct ledger_turn *t, struct bytes image,
				     uint32_t n)
{
	const struct change c = image_decode(image);
	struct value *values = arena_alloc(
		&t->m->arena, (c.n_values + n + 1) * sizeof *values);

	CHECK(!change_values(&c, values));
	for (uint32_t i = c.n_values; i < n; i++)
		values[i] = (struct value){.state = VALUE_ABSENT};
	return values;
}

struct bytes attribution_of_answer(struct ledger_turn *t,
				   const struct ledger_row *r,
				   const struct ledger_version *b,
				   struct bytes answer)
{
	const uint32_t n = image_decode(answer).n_values;
	const struct value *said = values_of_image(t, answer, n);
	const struct value *head = values_of_image(t, r->image, n);
	const struct value *came = values_of_image(t, b->change, n);
	const struct ledger_claim of_b = {.maker = b->connection_id,
					  .stamp_us = b->stamp_us};
	const struct ledger_claim of_none = {.stamp_us = t->time_us};
	struct credits m;

	credits_read(t, r, n, &m);
	drop_shares(&m);
	for (uint32_t i = 0; i < n; i++)
		if (value_is_told(&said[i]) && !value_equal(&said[i], &head[i]))
			set_credit(&m, i,
				   value_equal(&said[i], &came[i]) ? &of_b
								   : &of_none,
				   false);
	return credits_write(t, &m);
}

struct bytes attribution_of_change(struct ledger_turn *t,
				   const struct ledger_row *r,
				   const struct ledger_claim *c)
{
	const struct bytes base = ancestor_of(t, r, c);

	return base.len ? credit_claim(t, r, c, base) : base;
}

void attribution_follow(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c, struct bytes base)
{
	struct bytes credits = {0};

	if (base.len && !stranger_is(t, r, c, base))
		credits = credit_claim(t, r, c, base);
	r->credits = stranger_carry(t, r, c, credits);
}

struct bytes attribution_of_merge(struct ledger_turn *t,
				  const struct ledger_row *r,
				  const struct ledger_claim *c,
				  const struct merge_outcome *out)
{
	struct credits m;

	credits_read(t, r, out->n_choices + 2, &m);
	for (size_t i = 0; i < out->n_choices; i++) {
		const struct ledger_choice *choice = &out->choices[i];
		if (choice->from != LEDGER_A)
			set_credit(&m, choice->field, c, false);
	}
	if (t->w->level >= LEVEL_SHARES) {
		if (!find_credit(&m, CREDIT_SHARE))
			credits_set(&m, &(struct credit){CREDIT_SHARE, r->maker,
							 r->stamp_us});
		credits_set(&m, &(struct credit){CREDIT_SHARE, c->maker,
						 c->stamp_us});
	}
	return credits_write(t, &m);
}
