/* Propagates a manual resolution to the row's other open conflicts. Those that
 * it fully covers are closed, and those that it partly covers are narrowed to
 * the remaining fields. Otherwise resolving them later would silently undo
 * it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/conflict/question.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"

static const char settled[] = "settled with conflict ";

struct settling {
	struct ledger_turn *t;
	const struct settle *in;
	struct value_buf head; /* the row now; empty: not known */
};

bool settle_was(const struct ledger_conflict *c)
{
	return c->state == CONFLICT_RESOLVED &&
	       strncmp(c->reason, settled, sizeof settled - 1) == 0;
}

static void tell_settled(const struct settle *in, char out[LEDGER_TEXT_MAX])
{
	snprintf(out, LEDGER_TEXT_MAX, "%s%" PRIu64, settled, in->id);
}

static void close_one(struct settling *s, struct journal_record *j)
{
	j->c.is_a_winner = j->c.b.connection_id != s->in->connection_id;
	j->c.result = value_buf_view(&s->head);
	tell_settled(s->in, j->c.reason);
	journal_close(s->t->l, s->t->w->kv, j, &s->in->end);
}

static void narrow_conflict(struct settling *s, struct journal_record *j)
{
	struct value_buf choices = {0}, laid = {0};
	const struct bytes was = question_outcome(&j->c);
	struct ledger_choice c;

	while (ledger_next_choice(&j->c.choices, &c)) {
		if (c.is_open && s->in->question->fields[c.field]) {
			c.is_open = false;
			snprintf(c.rule, sizeof c.rule, QUESTION_SETTLED);
		}
		journal_choose(&choices, &c);
	}
	j->c.choices = value_buf_view(&choices);
	if (s->head.len && !image_is_delete(value_buf_view(&s->head))) {
		struct bytes part =
			question_cut(s->in->question, value_buf_view(&s->head),
				     &s->t->m->arena);
		if (!question_is_there(was, part))
			j->c.result = image_overlay(&laid, was, part);
	}
	journal_rewrite(s->t->l, s->t->w->kv, j);
	value_buf_free(&choices);
	value_buf_free(&laid);
}

/* Closes or narrows the row's conflicts, and returns the number closed. */
static uint32_t settle_versions(struct settling *s)
{
	struct open_walk walk = {.table_id = s->t->table->table->id,
				 .key = s->in->key};
	const struct kv *kv = s->t->w->kv;
	struct journal_record j;
	uint32_t n = 0;

	while (open_next(kv, &walk, &j.c)) {
		enum question_share share =
			question_share(s->in->question, &j.c);
		CHECK(journal_read(kv, walk.id, &j));
		if (share == QUESTION_SOME)
			narrow_conflict(s, &j);
		if (share == QUESTION_ALL)
			close_one(s, &j);
		n += share == QUESTION_ALL;
	}
	return n;
}

void settle_row(struct ledger_turn *t, const struct settle *in)
{
	struct settling s = {.t = t, .in = in};
	char reason[LEDGER_TEXT_MAX];

	if (t->w->level < LEVEL_SITES)
		return;
	struct ledger_row *r = verdict_load(t, in->key);
	if (r->is_known)
		value_buf_put(&s.head, r->image.data, r->image.len);
	uint32_t n = settle_versions(&s);
	if (n && r->is_known) {
		r->n_open -= n < r->n_open ? n : r->n_open;
		turn_save(t, r);
	}
	tell_settled(in, reason);
	if (s.head.len && image_is_delete(value_buf_view(&s.head)))
		clash_settle(t, in, reason);
	value_buf_free(&s.head);
}
