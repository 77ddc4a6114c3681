/* Records unique constraint conflicts ("clashes"), in which rows with different
 * keys need the same unique value. Neither is a version of the other, so no
 * rule can choose. Both are journaled, and an operator deletes one or changes
 * its value (unique_resolve.c).
 *
 * Version b is the rejected row, under whose key the conflict is stored.
 * Version a is the row that has the value. Usually each side rejects the
 * other's row, which counts as one conflict. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/conflict/question.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/codec.h"
#include "proto/level.h"

/* Below LEVEL_SITES there is no index, so this many recent conflicts are
 * searched. The other side's report follows soon, and a miss only journals the
 * conflict twice. */
enum { CLASH_LOOK = 256 };
/* A row that is unchanged for this long does not count as changing
 * continuously. */
enum { CLASH_REST_US = 2 * 1000 * 1000 };

bool clash_is(const struct ledger_conflict *c)
{
	return c->kind == CONFLICT_UNIQUE;
}

struct bytes clash_rival(const struct ledger_conflict *c)
{
	return image_decode(c->a.change).key;
}

/* -- those of a row -------------------------------------------------------- */
bool clash_has(const struct ledger_conflict *c, struct bytes key)
{
	return bytes_compare(c->key, key) == 0 ||
	       bytes_compare(clash_rival(c), key) == 0;
}

bool clash_next(const struct ledger_turn *t, struct open_walk *walk,
		struct ledger_conflict *c)
{
	uint64_t last = t->m->counts.last_conflict_id;

	if (t->w->level >= LEVEL_SITES) {
		while (open_next(t->w->kv, walk, c))
			if (clash_is(c))
				return true;
		return false;
	}
	if (walk->id == 0 && last > CLASH_LOOK)
		walk->id = last - CLASH_LOOK;
	while (ledger_next_conflict(t->w->kv, walk->id + 1, c)) {
		walk->id = c->id;
		if (clash_is(c) && conflict_is_open(c->state) &&
		    c->table_id == walk->table_id && clash_has(c, walk->key))
			return true;
	}
	return false;
}

static bool is_known_clash(struct ledger_turn *t, struct bytes x,
			   struct bytes y)
{
	struct open_walk walk = {.table_id = t->table->table->id, .key = x};
	struct ledger_conflict c;

	while (clash_next(t, &walk, &c))
		if (clash_has(&c, y))
			return true;
	return false;
}

/* Returns true if only this side had the winner, and has yet to get it back
 * after reverting to an older state (resync/gap/undelivered.h). */
static bool may_have_lost(const struct ledger_row *r, uint32_t side_id)
{
	const connection_set bit = maker_bit(side_id);

	return r->has == bit && (!(r->sent & bit) || row_last(r, side_id));
}

bool clash_spares(const struct ledger_turn *t, const struct ledger_row *r,
		  const struct ledger_claim *c)
{
	struct ledger_conflict found;

	if (t->w->level < LEVEL_SITES || !r->n_open ||
	    !image_is_delete(c->image))
		return false;
	if (t->w->level >= LEVEL_COMPLETE_LOG && !t->is_source_rewound &&
	    !may_have_lost(r, c->maker))
		return false;
	const struct change absent = image_decode(c->image);
	struct open_walk walk = {.table_id = absent.table_id,
				 .key = absent.key};
	return clash_next(t, &walk, &found);
}

/* Returns true if the row has changed since version v. The arrival of that same
 * version in the log is not a change. */
static bool has_moved(struct ledger_turn *t, const struct ledger_version *v,
		      struct bytes key)
{
	const struct ledger_row *r = verdict_load(t, key);

	return r->is_known && r->index != v->index &&
	       (t->w->level < LEVEL_SITES ||
		!image_is_same(r->image, v->change));
}

bool clash_has_moved(struct ledger_turn *t, const struct ledger_conflict *c)
{
	return has_moved(t, &c->a, clash_rival(c)) ||
	       has_moved(t, &c->b, c->key);
}

/* -- reports from targets -------------------------------------------------- */
static void journal_clash(struct ledger_turn *t, struct journal_record *j,
			  const Synod__Command__DeadLetter *c)
{
	j->c.state = CONFLICT_OPEN;
	j->c.time_us = c->time_us;
	j->c.kind = CONFLICT_UNIQUE;
	snprintf(j->c.rule, sizeof j->c.rule, "queue");
	/* Up to feature version 2, the text ended at the first semicolon, even
	 * inside a value. Keep that, because all nodes must store the same. */
	snprintf(j->c.reason, sizeof j->c.reason, "%.*s",
		 t->w->level < LEVEL_SUBJECTS ? (int)strcspn(c->text, ";")
					      : LEDGER_TEXT_MAX - 1,
		 c->text);
	journal_insert(t, j);
}

/* Keeps the row's record while the conflict is open, to detect later
 * changes. */
static void pin_row(struct ledger_turn *t, struct ledger_row *r)
{
	r->n_open++;
	turn_save(t, r);
}

static void release_row(struct ledger_turn *t, struct bytes key)
{
	struct ledger_row *r = verdict_load(t, key);

	if (!r->is_known || !r->n_open)
		return;
	r->n_open--;
	turn_save(t, r);
}

/* Describes the version that the target saw at `index`. If the row has changed
 * since, v gets the older index, so that a resolution notices the change. */
static void take_met_row(struct ledger_turn *t, const struct ledger_row *r,
			 uint64_t index, struct ledger_version *v)
{
	if (r->is_known) { /* it is still in flight, with its maker */
		v->connection_id = r->maker;
		v->index = r->index;
		v->stamp_us = r->stamp_us;
		journal_set_vector(v, &r->vector);
	}
	if (t->w->level >= LEVEL_SITES && v->index > index &&
	    !image_is_same(r->image, v->change))
		v->index = index;
}

/* Returns true if a lagging target saw an old version, and a newer one is
 * pending that is a manual resolution or has been stable for a while. Rows that
 * change continuously are excluded, because their conflict would otherwise
 * never be journaled. */
static bool is_outdated(struct ledger_turn *t, const struct change *met,
			const Synod__Command__DeadLetter *c)
{
	const struct ledger_row *r = verdict_load(t, met->key);
	uint32_t target_id = task_connection(c->task_id);

	if (!r->is_known || r->index <= c->index ||
	    row_last(r, target_id) <= c->index || image_is_delete(r->image))
		return false;
	t->m->image.len = 0;
	return !question_is_there(r->image, image_of(&t->m->image, met)) &&
	       (r->maker == 0 || (r->stamp_us != POLICY_NO_STAMP &&
				  r->stamp_us < c->time_us - CLASH_REST_US));
}

static void open_clash(struct ledger_turn *t,
		       const Synod__Command__DeadLetter *c,
		       const struct change *came, const struct change *rival)
{
	struct journal_record j = {0};
	struct value_buf there = {0};

	j.c.a.change = image_of(&there, rival);
	struct ledger_row *r = verdict_load(t, rival->key);
	/* If the blocking row's delete is pending, a replay is enough. */
	bool is_over = r->is_known && image_is_delete(r->image);
	take_met_row(t, r, c->index, &j.c.a);
	r = verdict_load(t, came->key);
	if (!is_over && r->is_known && r->is_stored &&
	    !image_is_delete(r->image)) {
		j.c.b.change = r->image;
		t->m->image.len = 0;
		if (t->w->level >= LEVEL_SITES && r->index > c->index)
			j.c.b.change =
				image_overlay(&t->m->merged, r->image,
					      image_of(&t->m->image, came));
		take_met_row(t, r, c->index, &j.c.b);
		/* An operator picks a row by its side, so the two sides must
		 * differ even if one side wrote both rows. */
		if (!j.c.a.connection_id ||
		    j.c.a.connection_id == j.c.b.connection_id)
			j.c.a.connection_id = task_connection(c->task_id);
		j.b_ordinal = r->ordinal;
		j.c.key = came->key;
		journal_clash(t, &j, c);
		pin_row(t, r);
		r = verdict_load(t, rival->key);
		if (r->is_known)
			pin_row(t, r);
	}
	value_buf_free(&there);
}

void clash_take(struct ledger *l, const struct ledger_world *w,
		const Synod__Command__DeadLetter *c)
{
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};
	struct change came, rival;

	if (change_decode(codec_bytes(c->change), &came) ||
	    change_decode(codec_bytes(c->existing), &rival))
		return;
	t.table = catalog_table(w->catalog, came.table_id);
	if (!t.table->is_two_way || !t.table->is_current ||
	    rival.op != CHANGE_READ || rival.table_id != came.table_id ||
	    bytes_compare(rival.key, came.key) == 0 ||
	    is_known_clash(&t, came.key, rival.key) ||
	    clash_carry_out(&t, c, &came, &rival))
		return;
	/* Resend an outdated row, so that it follows all pending deliveries. */
	if (w->level >= LEVEL_SITES &&
	    (is_outdated(&t, &came, c) || is_outdated(&t, &rival, c)))
		replay_row_to(&t, task_connection(c->task_id), came.table_id,
			      came.key);
	else
		open_clash(&t, c, &came, &rival);
}

/* -- closing conflicts ----------------------------------------------------- */
void clash_release(struct ledger_turn *t, const struct ledger_conflict *c)
{
	if (c->a.index)
		release_row(t, clash_rival(c));
	release_row(t, c->key);
}

/* Returns true if both rows are unchanged and another side still rejects one.
 * The conflict then persists although this side, perhaps a re-created file,
 * accepts the row. */
static bool clash_goes_on(struct ledger_turn *t,
			  const struct ledger_conflict *c,
			  uint32_t connection_id)
{
	const Synod__Definition__Table *table = t->table->table;
	bool is_refused = false;

	for (size_t i = 0; i < table->n_sides && !is_refused; i++) {
		uint32_t id = table->sides[i]->connection_id;
		is_refused =
			id != connection_id &&
			(ledger_parked(t->w->kv, id, c->table_id, c->key) ||
			 ledger_parked(t->w->kv, id, c->table_id,
				       clash_rival(c)));
	}
	return t->w->level >= LEVEL_SITES && is_refused &&
	       !clash_has_moved(t, c);
}

static void end_one(struct ledger_turn *t, uint64_t id, const char *reason)
{
	struct journal_record j;
	struct arena arena;

	CHECK(journal_read(t->w->kv, id, &j));
	arena_init(&arena, 4096);
	journal_own(&j, &arena);
	snprintf(j.c.reason, sizeof j.c.reason, "%s", reason);
	journal_close(t->l, t->w->kv, &j,
		      &(struct journal_end){.state = CONFLICT_RESOLVED,
					    .author = "",
					    .time_us = t->time_us});
	clash_release(t, &j.c);
	arena_free(&arena);
}

void clash_end(struct ledger_turn *t, const struct ledger_letter *letter,
	       const char *reason)
{
	struct open_walk walk = {.table_id = letter->table_id,
				 .key = letter->key};
	struct ledger_conflict c;

	t->table = catalog_table(t->w->catalog, letter->table_id);
	if (!t->table || !t->table->is_two_way || !t->table->is_current)
		return;
	while (clash_next(t, &walk, &c))
		if (!clash_goes_on(t, &c, letter->connection_id))
			end_one(t, c.id, reason);
}
