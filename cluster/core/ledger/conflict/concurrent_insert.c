/* Tracks the losing rows ("strangers") of concurrent inserts. When two sides
 * independently insert the same key, one row wins as a whole. A side that has
 * the losing row may update it before the winner arrives. That update's base is
 * unrelated to the winner, so merging by column would mix two entities:
 *
 * 1. A inserts key 7 as a chair, and B inserts key 7 as a desk. A wins.
 * 2. B updates the stock of its desk.
 * 3. A merge would give the chair the desk's stock.
 *
 * The row's record therefore keeps a digest of each losing version, and an
 * update of such a version is also resolved as a whole. Versions are recognized
 * by value rather than by side, because a side may have received the losing row
 * from a third side, or may have skipped a delivery (proto/omitted.h). */
#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"

static int64_t digest_of_values(struct bytes image)
{
	const struct change c = image_decode(image);

	return (int64_t)digest64(c.values.data, c.values.len);
}

static bool is_stranger(const struct credit *m)
{
	return m->field == CREDIT_LOST || m->field == CREDIT_DEPOSED;
}

/* Moves the losing versions to the front of out->list and returns their
 * count. */
static size_t read_strangers(struct ledger_turn *t, const struct ledger_row *r,
			     struct credits *out)
{
	size_t n = 0;

	if (r->credits.len == 0)
		return 0;
	credits_read(t, r, 0, out);
	for (size_t i = 0; i < out->n; i++)
		if (is_stranger(&out->list[i]))
			out->list[n++] = out->list[i];
	return n;
}

bool stranger_is(struct ledger_turn *t, const struct ledger_row *r,
		 const struct ledger_claim *c, struct bytes base)
{
	struct value_buf buf = {0};
	struct credits m;
	size_t n = r->has & maker_bit(c->maker) ? 0 : read_strangers(t, r, &m);

	if (n == 0)
		return false;
	int64_t digest = digest_of_values(image_overlay(&buf, c->image, base));
	value_buf_free(&buf);
	for (size_t i = 0; i < n; i++)
		if (m.list[i].stamp_us == digest &&
		    (m.list[i].field == CREDIT_DEPOSED ||
		     m.list[i].connection_id == c->maker))
			return true;
	return false;
}

void stranger_depose(struct ledger_turn *t, struct ledger_row *r)
{
	if (!image_is_delete(r->image))
		credits_add(t, r,
			    &(struct credit){CREDIT_DEPOSED, r->maker,
					     digest_of_values(r->image)});
}

void stranger_lose(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c)
{
	credits_add(t, r,
		    &(struct credit){CREDIT_LOST, c->maker,
				     digest_of_values(c->image)});
}

/* A losing version is obsolete once the new winner has the same values, or
 * comes from the side whose candidate had lost. */
static bool is_stranger_over(const struct credit *m,
			     const struct ledger_claim *c)
{
	return m->stamp_us == digest_of_values(c->image) ||
	       (m->field == CREDIT_LOST && m->connection_id == c->maker);
}

struct bytes stranger_carry(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c, struct bytes credits)
{
	struct credits was, m = {.rest = {0, c->maker, verdict_stamp(t, r, c)}};
	size_t n = read_strangers(t, r, &was), n_others = 0;

	if (n == 0)
		return credits;
	credits_open(t, credits, n, &m);
	for (size_t i = 0; i < m.n; i++)
		if (!is_stranger(&m.list[i]))
			m.list[n_others++] = m.list[i];
	m.n = n_others;
	for (size_t i = 0; i < n; i++)
		if (!is_stranger_over(&was.list[i], c))
			m.list[m.n++] = was.list[i];
	return credits_write(t, &m);
}

void stranger_choose(struct ledger_turn *t, struct ledger_row *r,
		     struct bytes image)
{
	struct credits m;
	size_t n = read_strangers(t, r, &m);
	struct value_buf buf = {0};

	if (n == 0)
		return;
	int64_t digest = digest_of_values(image_overlay(&buf, r->image, image));
	value_buf_free(&buf);
	for (size_t i = 0; i < n; i++)
		if (m.list[i].stamp_us == digest) {
			stranger_depose(t, r);
			return;
		}
}
