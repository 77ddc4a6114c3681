/* Resolves a unique conflict as an operator has decided.
 *
 * Picking one row deletes the other, provided that both are unchanged since the
 * conflict. The delete is emitted first, so that the value is free when the
 * picked row arrives. If a row has changed, only a target can tell whether the
 * two still collide. The rejected row is then resent, and the pick waits
 * (open.h). It is carried out only if the target rejects the row again. */
#include <stdio.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/conflict/question.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/codec.h"
#include "proto/level.h"

/* -- the rows -------------------------------------------------------------- */
/* Makes the image the winning version and sends it to all sides. */
static void crown_image(struct ledger_turn *t, struct bytes key,
			struct bytes image, int64_t time_us)
{
	const struct ledger_claim claim = {.stamp_us = time_us, .image = image};

	verdict_crown(t, verdict_load(t, key), &claim, t->table->targets);
	turn_save(t, &t->m->row);
	t->ordinal++;
}

/* The conflict has the losing row as one target had it. Other sides may have
 * another version, which the pick deletes too. */
static void journal_other_version(struct ledger_turn *t, struct bytes recorded,
				  uint32_t picked_id)
{
	const struct policy_verdict verdict = {
		.rule = "replaced",
		.reason = "the row was deleted to resolve a unique conflict; "
			  "this entry keeps its latest version"};
	const struct change loser = image_decode(recorded);
	struct vvec vector = {.n = 0};
	struct value_buf buf = {0};

	if (t->w->level < LEVEL_JOURNAL)
		return;
	const struct ledger_row *r = verdict_load(t, loser.key);

	if (!r->is_known || image_is_delete(r->image) ||
	    rewound_is_alike(t, r->image, recorded))
		return;
	const struct ledger_claim claim = {
		.maker = picked_id,
		.ordinal = t->ordinal,
		.stamp_us = t->time_us,
		.image = image_delete(&buf, loser.table_id, loser.key)};

	journal_add(t, r, &claim,
		    &(struct journal_verdict){.verdict = &verdict,
					      .vector = &vector});
	value_buf_free(&buf);
}

/* Deletes the row that was not picked. The side that had it at `index` may not
 * have captured it yet, and that late change must not bring it back. */
static void dismiss_row(struct ledger_turn *t, struct bytes key,
			uint32_t connection_id, uint64_t index)
{
	struct value_buf buf = {0};
	bool is_told = verdict_load(t, key)->is_known;

	crown_image(t, key, image_delete(&buf, t->table->table->id, key),
		    t->time_us);
	if (!is_told && t->w->level >= LEVEL_SITES) {
		credits_add(t, &t->m->row,
			    &(struct credit){CREDIT_DISMISSED, connection_id,
					     (int64_t)index});
		turn_save(t, &t->m->row);
	}
	value_buf_free(&buf);
}

/* Applies the operator's values, unless they are a PATCH of a deleted row. */
static void give_values(struct ledger_turn *t, struct bytes key,
			const Synod__Command__Resolve *c)
{
	const struct bytes image = codec_bytes(c->change);
	const struct ledger_row *r = verdict_load(t, key);
	bool is_gone = r->is_known && image_is_delete(r->image);

	if (!is_gone || image_op(image) != CHANGE_PATCH)
		crown_image(t, key, image, c->time_us);
}

/* Returns true if the change is a write to b, the rejected row. */
static bool is_of_row(const struct change *c, const struct ledger_conflict *of)
{
	return (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_DELETE) &&
	       c->table_id == of->table_id &&
	       bytes_compare(c->key, of->key) == 0;
}

/* Releases the row's pin, if any, and resends the row to sides that lack it
 * because a dead letter was discarded. */
static void unpin_row(struct ledger_turn *t, struct bytes key, bool is_pinned)
{
	struct ledger_row *r = verdict_load(t, key);
	connection_set mask = 0;

	if (!r->is_known)
		return;
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if ((t->table->targets & ~r->has & catalog_bit(id)) &&
		    !row_last(r, id))
			mask |= catalog_bit(id);
	if (mask) {
		verdict_resend(t, r, mask);
		t->ordinal++;
	}
	r->n_open -= is_pinned && r->n_open > 0;
	turn_save(t, r);
}

/* Replays the dead letters of both rows. If they still collide, the target
 * reports that again. is_pinned says whether the conflict still pins the
 * rows. */
static void send_again(struct ledger_turn *t, const struct ledger_conflict *of,
		       bool is_pinned)
{
	replay_row(t, of->table_id, clash_rival(of));
	replay_row(t, of->table_id, of->key);
	t->table = catalog_table(t->w->catalog, of->table_id);
	unpin_row(t, clash_rival(of), is_pinned && of->a.index != 0);
	unpin_row(t, of->key, is_pinned);
}

static struct bytes loser_of(const struct ledger_conflict *c)
{
	return c->is_a_winner ? c->key : clash_rival(c);
}

/* Closes all other conflicts of the row that a pick has deleted. */
static void settle_loser(struct ledger_turn *t, const struct ledger_conflict *c)
{
	static const struct conflict_question all = {.is_of_row = true};

	settle_row(t, &(struct settle){.id = c->id,
				       .key = loser_of(c),
				       .question = &all,
				       .end = {CONFLICT_RESOLVED,
					       c->resolved_by, t->time_us}});
}

void clash_settle(struct ledger_turn *t, const struct settle *in,
		  const char *reason)
{
	struct open_walk walk = {.table_id = t->table->table->id,
				 .key = in->key};
	struct journal_record j;
	struct arena arena;

	arena_init(&arena, 4096);
	while (clash_next(t, &walk, &j.c)) {
		CHECK(journal_read(t->w->kv, walk.id, &j));
		arena_clear(&arena);
		journal_own(&j, &arena);
		j.c.is_a_winner = bytes_compare(j.c.key, in->key) == 0;
		snprintf(j.c.reason, sizeof j.c.reason, "%s", reason);
		journal_close(t->l, t->w->kv, &j, &in->end);
		send_again(t, &j.c, true);
	}
	arena_free(&arena);
}

/* -- a person decides ------------------------------------------------------ */
static void close_it(struct ledger_turn *t, struct journal_record *j,
		     const Synod__Command__Resolve *c)
{
	const struct bytes image = codec_bytes(c->change);
	struct value_buf buf = {0};

	if (image.len)
		j->c.result = image_overlay(&buf, j->c.b.change, image);
	if (c->reason[0] || c->is_kept)
		snprintf(j->c.reason, sizeof j->c.reason, "%s",
			 c->is_kept ? "both rows were left unchanged"
				    : c->reason);
	journal_close(t->l, t->w->kv, j,
		      &(struct journal_end){.state = CONFLICT_RESOLVED,
					    .author = c->author,
					    .time_us = c->time_us});
	j->c.result = (struct bytes){0};
	value_buf_free(&buf);
}

/* Defers the pick until a target responds, unless the journal has just evicted
 * the conflict as its oldest. */
static void await_target(struct ledger_turn *t, const struct ledger_conflict *c)
{
	const struct open_place place = open_place_of(c);
	struct journal_record j;

	if (t->w->level >= LEVEL_SITES && journal_read(t->w->kv, c->id, &j))
		open_put(t->w->kv, &place, t->w->index);
}

static void carry_out_pick(struct ledger_turn *t,
			   const struct ledger_conflict *of)
{
	bool is_moved = clash_has_moved(t, of);

	if (!is_moved && !of->is_a_winner)
		journal_other_version(t, of->a.change, of->b.connection_id);
	if (!is_moved)
		dismiss_row(t, loser_of(of), of->a.connection_id, of->b.index);
	send_again(t, of, true);
	if (is_moved)
		await_target(t, of);
	else
		settle_loser(t, of);
}

static void decide_clash(struct ledger_turn *t,
			 const struct ledger_conflict *of,
			 const Synod__Command__Resolve *c)
{
	if (c->is_kept) {
		clash_release(t, of);
	} else if (c->change.len) {
		give_values(t, of->key, c);
		send_again(t, of, true);
	} else {
		carry_out_pick(t, of);
	}
}

/* Returns true if the blocking row was not in flight at the conflict and has no
 * record now, so that the ledger cannot tell whether it has changed. */
static bool is_rival_unknown(struct ledger_turn *t,
			     const struct ledger_conflict *of, bool is_current)
{
	return of->a.index == 0 &&
	       (t->w->level < LEVEL_SITES || !is_current ||
		!verdict_load(t, clash_rival(of))->is_known);
}

static bool refuse(struct err *e, const char *why)
{
	err_set(e, ERR_CHANGED, "%s", why);
	return false;
}

bool clash_resolve(struct ledger_turn *t, struct journal_record *j,
		   const Synod__Command__Resolve *c, struct err *e)
{
	const struct bytes image = codec_bytes(c->change);
	bool is_pick = image.len == 0 && !c->is_kept;
	bool is_a = is_pick && c->connection_id != j->c.b.connection_id;
	struct change change;

	if (is_a && c->connection_id != j->c.a.connection_id)
		return refuse(e, QUESTION_NO_VERSION);
	if (image.len &&
	    (change_decode(image, &change) || !is_of_row(&change, &j->c)))
		return refuse(e, QUESTION_OTHER_ROW);
	t->table = catalog_table(t->w->catalog, j->c.table_id);
	bool is_current = t->table && t->table->is_current;
	if (is_pick && !is_a && !c->is_forced &&
	    is_rival_unknown(t, &j->c, is_current))
		return refuse(
			e, "the other row may have changed since the conflict; "
			   "check it, and use --force to delete it anyway");
	j->c.is_a_winner = is_a;
	close_it(t, j, c);
	if (is_current)
		decide_clash(t, &j->c, c);
	return true;
}

/* -- a target answers ------------------------------------------------------ */
/* Returns true unless the row is known to be deleted or newer than `index`. */
static bool is_current_there(struct ledger_turn *t, struct bytes key,
			     uint64_t index)
{
	const struct ledger_row *r = verdict_load(t, key);

	return !r->is_known ||
	       (r->index <= index && !image_is_delete(r->image));
}

static bool find_pick(struct ledger_turn *t, struct bytes key,
		      struct bytes other, uint64_t index,
		      struct journal_record *out)
{
	struct open_walk walk = {.table_id = t->table->table->id, .key = key};

	while (open_next_decided(t->w->kv, &walk, &out->c))
		if (clash_has(&out->c, other) && index <= walk.decided_index)
			return journal_read(t->w->kv, walk.id, out);
	return false;
}

/* Journals the losing row's latest values before it is deleted. */
static void note_loser(struct ledger_turn *t, struct journal_record *j,
		       const struct change *rival)
{
	struct journal_record now = *j;
	struct ledger_version *v = now.c.is_a_winner ? &now.c.b : &now.c.a;
	const struct ledger_row *r = verdict_load(t, loser_of(&j->c));

	t->m->image.len = 0;
	if (bytes_compare(rival->key, loser_of(&j->c)) == 0)
		v->change = image_of(&t->m->image, rival);
	else if (r->is_known)
		v->change = r->image;
	journal_rewrite(t->l, t->w->kv, &now);
}

bool clash_carry_out(struct ledger_turn *t, const Synod__Command__DeadLetter *c,
		     const struct change *came, const struct change *rival)
{
	uint32_t target_id = task_connection(c->task_id);
	struct journal_record j;
	struct arena arena;

	if (t->w->level < LEVEL_SITES ||
	    !find_pick(t, came->key, rival->key, c->index, &j) ||
	    !is_current_there(t, came->key, c->index) ||
	    !is_current_there(t, rival->key, c->index))
		return false;
	arena_init(&arena, 4096);
	journal_own(&j, &arena);
	const struct open_place place = open_place_of(&j.c);
	t->time_us = c->time_us;
	open_remove(t->w->kv, &place);
	note_loser(t, &j, rival);
	if (bytes_compare(rival->key, loser_of(&j.c)) == 0)
		journal_other_version(t, rival->whole,
				      j.c.is_a_winner ? j.c.a.connection_id
						      : j.c.b.connection_id);
	dismiss_row(t, loser_of(&j.c), target_id, c->index);
	send_again(t, &j.c, false);
	settle_loser(t, &j.c);
	arena_free(&arena);
	return true;
}
