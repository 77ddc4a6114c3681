/* Keeps an open insert-insert conflict up to date when the losing side changes
 * its row again. The operator is asked about that row only once, and re-enters
 * it from the values in the conflict. The open conflict therefore gets the
 * latest values, and the earlier ones are journaled as a decided conflict. */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/internal.h"

static struct ledger_version *loser_of(struct ledger_conflict *c)
{
	return c->is_a_winner ? &c->b : &c->a;
}

/* Returns the ID of the newest open insert-insert conflict that the candidate's
 * origin lost as a whole row, or 0. */
static uint64_t find_open(const struct ledger_turn *t,
			  const struct ledger_claim *c)
{
	struct open_walk walk = {.table_id = c->told->table_id,
				 .key = c->told->key};
	struct ledger_conflict other;
	uint64_t id = 0;

	while (open_next(t->w->kv, &walk, &other))
		if (other.kind == CONFLICT_INSERT_INSERT &&
		    other.state == CONFLICT_OPEN && !other.choices.len &&
		    loser_of(&other)->connection_id == c->maker)
			id = other.id;
	return id;
}

static void journal_earlier(struct ledger_turn *t, struct journal_record j)
{
	j.c.state = CONFLICT_DECIDED;
	j.c.ordinal = t->ordinal;
	j.c.time_us = t->time_us;
	snprintf(j.c.rule, sizeof j.c.rule, "edit");
	snprintf(
		j.c.reason, sizeof j.c.reason,
		"its side has changed the new row since then; conflict %" PRIu64
		" has the latest values",
		j.c.id);
	journal_insert(t, &j);
}

bool amend_rival(struct ledger_turn *t, const struct ledger_claim *c)
{
	const uint64_t id = find_open(t, c);
	struct value_buf buf = {0};
	struct journal_record j;

	if (id == 0)
		return false;
	CHECK(journal_read(t->w->kv, id, &j));
	journal_own(&j, &t->m->arena);
	if (image_is_delete(c->image)) {
		snprintf(
			j.c.reason, sizeof j.c.reason,
			"a side inserted a row with a key already in use and later deleted it; "
			"the existing row stays until manually resolved" AMEND_ADVICE);
	} else {
		struct ledger_version *own = loser_of(&j.c);

		journal_earlier(t, j);
		own->change = image_overlay(&buf, own->change, c->image);
		own->stamp_us = c->stamp_us;
	}
	journal_rewrite(t->l, t->w->kv, &j);
	value_buf_free(&buf);
	return true;
}
