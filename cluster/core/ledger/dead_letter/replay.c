/* Ends chains of dead letters when they are replayed or discarded, or when
 * their table is removed. chain.h describes the life cycle, and
 * docs/internals/design/versions.md gives the reasons. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/dead_letter/linked.h"
#include "cluster/core/ledger/dead_letter/rekeyed.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

/* Each replayed chain reserves this many ordinals. */
enum { CHAIN_ORDINALS = 1 << 16 };

/* -- where a table was emptied --------------------------------------------- */
/* Records the last TRUNCATE of a one-way table under "a" and the table ID. Dead
 * letters that precede it are obsolete. */
void replay_emptied(struct ledger_turn *t)
{
	struct key key = key_of_u32(KEY_EMPTIED_COPY, t->table->table->id);
	uint8_t buf[12];

	put_u64(buf, t->w->index);
	put_u32(buf + 8, t->ordinal);
	key_put(t->w->kv, key, (struct bytes){buf, sizeof(buf)});
}

bool replay_is_emptied(const struct kv *kv, uint32_t table_id, uint64_t index,
		       uint32_t ordinal)
{
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_EMPTIED_COPY, table_id), &v))
		return false;
	CHECK(v.len == 12);
	uint64_t emptied = get_u64(v.data);
	return index < emptied ||
	       (index == emptied && ordinal < get_u32(v.data + 8));
}

/* -- compacting a chain ---------------------------------------------------- */
/* The changes of a one-way chain that are still worth writing. */
struct essence {
	struct value_buf done; /* earlier changes, each with its length */
	struct value_buf last; /* the latest change */
	struct value_buf merged;
	bool has_moved;
	size_t moved_len;  /* of done, up to its last key change */
	bool keeps_absent; /* LEVEL_COMPLETE_LOG */
	bool takes_all, takes_origins, takes_revisions;
};

/* Returns true if the change moves the row's references to a new key. */
static bool has_heir(struct bytes change)
{
	struct change c;

	return change_decode(change, &c) == 0 && c.heir.len > 0;
}

static bool changes_key(struct bytes change)
{
	return has_heir(change) || (image_op(change) == CHANGE_MOVE &&
				    !ledger_is_placeholder(change));
}

/* Adds a change to the compacted chain. A full row supersedes earlier changes.
 * A MOVE or a delete with an heir also affects another key, so it is kept
 * together with the changes before it. */
static void essence_add(struct essence *e, struct bytes change)
{
	struct bytes next = change;

	if (e->takes_all) {
		value_buf_bytes(&e->done, change);
		return;
	}
	if (e->keeps_absent && e->has_moved) {
		/* What follows a key change is compacted separately. */
		value_buf_bytes(&e->done, value_buf_view(&e->last));
		e->moved_len = e->done.len;
		e->last.len = 0;
		e->has_moved = false;
	}
	if (!e->has_moved && image_is_whole(change)) {
		/* An absent value overwrites nothing. */
		if (e->keeps_absent && e->last.len)
			next = image_complete(&e->merged,
					      value_buf_view(&e->last), change);
		e->done.len = e->moved_len;
	} else if (e->last.len) {
		struct bytes last = value_buf_view(&e->last);

		if (image_op(last) != CHANGE_MOVE)
			next = (e->keeps_absent ? image_complete
						: image_overlay)(&e->merged,
								 last, change);
		if (next.data == change.data)
			value_buf_bytes(&e->done, last);
	}
	value_buf_set(&e->last, next);
	e->has_moved |= changes_key(next);
}

static void essence_free(struct essence *e)
{
	value_buf_free(&e->done);
	value_buf_free(&e->last);
	value_buf_free(&e->merged);
}

/* Compacts the chain's dead letters that precede log index `before`. */
static void essence_of(const struct kv *kv, const struct chain_key *chain,
		       uint64_t before, struct essence *out)
{
	struct chain_key at = *chain;
	struct ledger_letter letter;
	uint64_t id;

	while (chain_next(kv, chain, &at, &id) &&
	       chain_link_index(&at) < before) {
		if (id == 0 || replay_is_emptied(kv, chain_table(&at),
						 chain_link_index(&at),
						 chain_link_ordinal(&at)))
			continue;
		letter_get(kv, id, &letter);
		essence_add(out, letter.change);
		if (out->takes_origins)
			value_buf_bytes(&out->done, letter.origin);
		if (out->takes_revisions)
			value_buf_varint(&out->done, letter.revision);
	}
}

void ledger_replay(const struct kv *kv, const struct ledger_place *p,
		   struct value_buf *out)
{
	struct chain_key key = chain_of(p->connection_id, p->table_id, p->key);
	struct essence e = {.takes_all = p->wants_history || p->wants_origins ||
					 p->wants_revisions,
			    .keeps_absent = true,
			    .takes_origins = p->wants_origins,
			    .takes_revisions = p->wants_revisions};

	essence_of(kv, &key, p->index, &e);
	value_buf_put(out, e.done.data, e.done.len);
	if (e.last.len)
		value_buf_bytes(out, value_buf_view(&e.last));
	essence_free(&e);
}

/* -- ending chains --------------------------------------------------------- */
enum remove_what { REMOVE_STUBS = 1, REMOVE_LETTERS = 2, LEAVE_STUBS = 4 };

/* Removes the selected kinds of links that precede log index `before`. */
static void remove_links(struct ledger *l, const struct kv *kv,
			 const struct chain_key *chain, uint64_t before,
			 unsigned what)
{
	struct chain_key at = *chain;
	uint64_t id;

	while (chain_next(kv, chain, &at, &id) &&
	       chain_link_index(&at) < before) {
		if (id ? !(what & REMOVE_LETTERS) : !(what & REMOVE_STUBS))
			continue;
		if (id)
			letter_remove(l, kv, id);
		if (id && (what & LEAVE_STUBS))
			chain_link_write(kv, &at, 0);
		else
			kv->del(kv->ctx, chain_bytes(&at));
	}
}

static void remove_chain(struct ledger *l, const struct kv *kv,
			 const struct chain_key *key)
{
	struct letter_chain c;

	CHECK(chain_read(kv, key, &c));
	remove_links(l, kv, key, UINT64_MAX, REMOVE_STUBS | REMOVE_LETTERS);
	chain_delete(kv, key);
	l->figures.n_parked_keys -= c.first_id != 0;
}

static void expect_passing(struct ledger *l, const struct ledger_world *w,
			   const struct catalog_table *table,
			   const struct chain_key *key)
{
	chain_expect(w->kv,
		     task_apply_id(table->sync->id, chain_connection(key)),
		     w->index, key);
	l->figures.n_replays++;
}

/* Ends the chain now. Stubs remain until the target has passed this entry, so
 * that it cannot apply those changes after a restart. */
static void end_chain(struct ledger_turn *t, const struct chain_key *key,
		      struct letter_chain *c)
{
	if (!t->table) { /* nobody can meet its rows any more */
		remove_chain(t->l, t->w->kv, key);
		return;
	}
	remove_links(t->l, t->w->kv, key, UINT64_MAX,
		     REMOVE_LETTERS | LEAVE_STUBS);
	*c = (struct letter_chain){.stubs_upto = t->w->index};
	chain_write(t->w->kv, key, c);
	expect_passing(t->l, t->w, t->table, key);
	t->l->figures.n_parked_keys--;
}

/* Withdraws the chain's changes from the row's pending deliveries, so that an
 * echo does not count them as applied. */
static void withdraw_chain(struct ledger_turn *t, struct ledger_row *r,
			   uint32_t target_id, const struct chain_key *chain)
{
	struct chain_key at = *chain;
	uint64_t id;

	while (chain_next(t->w->kv, chain, &at, &id))
		if (id)
			row_withdraw(r, target_id, chain_link_index(&at));
}

void replay_withdraw(struct ledger_turn *t, struct ledger_row *r,
		     uint32_t connection_id, struct bytes key)
{
	struct chain_key name =
		chain_of(connection_id, t->table->table->id, key);

	withdraw_chain(t, r, connection_id, &name);
}

void replay_end(struct ledger_turn *t, uint32_t connection_id, struct bytes key)
{
	struct chain_key name =
		chain_of(connection_id, t->table->table->id, key);
	struct letter_chain c;

	if (chain_read(t->w->kv, &name, &c) && c.first_id)
		end_chain(t, &name, &c);
}

/* A TRUNCATE that a target writes row by row may leave letters of which no row
 * in flight knows. They would outlive the row's next version, and delete it on
 * that side alone. */
void replay_overtake(struct ledger_turn *t, const struct ledger_row *r,
		     uint32_t connection_id, struct bytes key)
{
	struct ledger_letter letter;

	if (t->w->level < LEVEL_OVERTAKEN || t->l->figures.n_parked_keys == 0 ||
	    (r->is_known && row_last(r, connection_id)))
		return;
	const uint64_t first = ledger_parked(t->w->kv, connection_id,
					     t->table->table->id, key);

	if (!first)
		return;
	letter_get(t->w->kv, first, &letter);
	if (change_op_of(letter.change) == CHANGE_DELETE)
		replay_end(t, connection_id, key);
}

static void emit_replayed(struct ledger_turn *t, uint32_t target_id,
			  struct bytes change)
{
	turn_emit(t, catalog_bit(target_id), change);
	t->ordinal++;
}

/* Emits a chain's replay, or returns false if there is nothing to write. In a
 * one-way table the emitted change only marks the position: the target writes
 * what the chain contains when it reaches this entry. */
static bool emit_chain(struct ledger_turn *t, const struct chain_key *key)
{
	uint32_t target_id = chain_connection(key);
	uint32_t ordinal = t->ordinal;
	struct essence e = {.keeps_absent = t->w->level >= LEVEL_COMPLETE_LOG};

	essence_of(t->w->kv, key, UINT64_MAX, &e);
	bool has_any = e.last.len > 0;
	struct value_reader in = value_reader(value_buf_view(&e.done));
	while (t->table->is_two_way && in.at != in.end && !in.is_bad)
		emit_replayed(t, target_id, value_read_bytes(&in));
	if (has_any) {
		emit_replayed(t, target_id, value_buf_view(&e.last));
		t->l->figures.n_resent++;
	}
	essence_free(&e);
	t->ordinal = ordinal + CHAIN_ORDINALS;
	return has_any;
}

static void begin_replay(struct ledger_turn *t, const struct chain_key *key,
			 struct letter_chain *c)
{
	c->replay_at = t->w->index;
	chain_write(t->w->kv, key, c);
	expect_passing(t->l, t->w, t->table, key);
}

/* Releases a bidirectional row. A replay sends its winning version instead of
 * the chain's contents, unless they are the undo of a repair. */
static void release_head(struct ledger_turn *t, struct ledger_row *r,
			 const struct chain_key *key,
			 const struct ledger_letter *letter, bool is_replay)
{
	uint32_t target_id = chain_connection(key);

	withdraw_chain(t, r, target_id, key);
	if (is_replay && !repair_write_replay(t, r, letter))
		verdict_resend(t, r, catalog_bit(target_id));
	t->ordinal += is_replay;
	turn_save(t, r);
}

/* Replays or discards a chain, and returns false if that is not possible now.
 * Nothing is written for a table that is no longer current, because its
 * successor was reloaded or has another key, and may have newer rows. */
static bool release_chain(struct ledger_turn *t,
			  const struct ledger_letter *letter, bool is_replay)
{
	struct chain_key key =
		chain_of(letter->connection_id, letter->table_id, letter->key);
	struct ledger_row *r = &t->m->row;
	struct letter_chain c;

	CHECK(chain_read(t->w->kv, &key, &c));
	if (c.replay_at)
		return false; /* already being replayed */
	/* Do not overwrite an unreadable row, which exists only on that
	 * side. */
	if (is_replay && ledger_untold(t->w->kv, letter->connection_id,
				       letter->table_id, letter->key))
		return false;
	r->is_known = false;
	t->table = catalog_table(t->w->catalog, letter->table_id);
	bool is_current = t->table && t->table->is_current;
	struct verification_difference d;
	struct repair_row undone;
	/* A replay ends a known difference, or creates that of an undo. */
	const bool changes_result =
		is_replay && is_current &&
		(verification_difference_find(t->w->kv, letter->table_id,
					      letter->key, &d) ||
		 repair_undone_find_parked(t->w->kv, letter, &undone));

	if (is_replay && !is_current)
		rekeyed_replace_letter(t->w, letter->id);
	if (is_current && t->table->is_two_way)
		verdict_load(t, letter->key);
	bool is_sent = is_replay && is_current;

	if (r->is_known)
		release_head(t, r, &key, letter, is_replay);
	else if (is_sent)
		is_sent = emit_chain(t, &key);
	if (is_sent && t->table->is_two_way) {
		cells_replay(t, r, letter->key, letter->connection_id);
		cascade_note_replay(t);
	}
	if (is_sent && !t->table->is_two_way)
		begin_replay(t, &key, &c);
	else
		end_chain(t, &key, &c);
	if (is_replay && is_current)
		verification_note_replay(t->w, t->table->table->id,
					 changes_result, t->time_us);
	return true;
}

/* Releases the dead letter of an unreadable row. It has no values to write, so
 * a replay works only if other sides' changes are parked, which replace the
 * row. */
static bool release_unread(struct ledger_turn *t,
			   const struct ledger_letter *unread, bool is_replay)
{
	uint64_t first = ledger_parked(t->w->kv, unread->connection_id,
				       unread->table_id, unread->key);
	struct value_buf buf = {0};
	struct ledger_letter letter;

	if (!first && is_replay)
		return false;
	unread_end(t, unread->connection_id, unread->table_id, unread->key);
	if (!first)
		return true;
	CHECK(letter_find(t->w->kv, first, &buf, &letter));
	bool is_released = release_chain(t, &letter, is_replay);
	value_buf_free(&buf);
	return is_released;
}

/* Closes the unique conflicts of a row that is being replayed. The task replays
 * it when the other row has released the value, and an operator when the
 * constraint allows both. Another rejection journals a new conflict. */
static void end_clash(struct ledger_turn *t, const Synod__Command__Letters *c,
		      const struct ledger_letter *letter)
{
	bool is_task = !c->author[0];

	if (c->is_replay && letter->code == ERR_EXISTS &&
	    (is_task || t->w->level >= LEVEL_WAITS))
		clash_end(
			t, letter,
			is_task ? "one of the two rows now has a different value"
				: "the rejected row was replayed");
}

static bool is_named(const Synod__Command__Letters *c, uint64_t id)
{
	for (size_t i = 0; i < c->n_ids; i++)
		if (c->ids[i] == id)
			return true;
	return false;
}

bool ledger_is_told_events(const struct catalog_table *table,
			   uint32_t connection_id)
{
	const Synod__Definition__Side *side =
		table && table->is_current ? catalog_side(table, connection_id)
					   : NULL;

	return side && side->wants_history && table->table->sides[0]->origin;
}

/* An event target is replayed every change, so one that it always rejects would
 * block the corrected row forever. A discard that names the first dead letter
 * therefore removes only those named, and replays the rest. Returns false if
 * the command is not such a discard. */
static bool discard_front(struct ledger_turn *t,
			  const Synod__Command__Letters *named,
			  const struct ledger_letter *letter)
{
	const struct chain_key key =
		chain_of(letter->connection_id, letter->table_id, letter->key);
	struct chain_key rest = key, at = key;
	uint64_t rest_id = 0, id;
	struct letter_chain c;

	t->table = catalog_table(t->w->catalog, letter->table_id);
	if (named->is_replay ||
	    !ledger_is_told_events(t->table, letter->connection_id) ||
	    !chain_read(t->w->kv, &key, &c) || c.replay_at ||
	    !is_named(named, c.first_id))
		return false;
	while (!rest_id && chain_next(t->w->kv, &key, &rest, &id))
		rest_id = is_named(named, id) ? 0 : id;
	if (!rest_id)
		return false;
	while (chain_next(t->w->kv, &key, &at, &id))
		if (id && is_named(named, id)) {
			letter_remove(t->l, t->w->kv, id);
			chain_link_write(t->w->kv, &at, 0);
		}
	c.first_id = rest_id;
	if (emit_chain(t, &key))
		begin_replay(t, &key, &c);
	else
		end_chain(t, &key, &c);
	return true;
}

static bool release_any(struct ledger_turn *t, struct linked_replay *linked,
			const struct ledger_letter *letter, bool is_replay)
{
	if (change_op_of(letter->change) == CHANGE_UNREAD)
		return release_unread(t, letter, is_replay);
	if (is_replay && t->w->level >= LEVEL_COMPLETE_LOG &&
	    linked_applies(t->w->kv,
			   catalog_table(t->w->catalog, letter->table_id),
			   letter->connection_id))
		return linked_replay(t, linked, letter);
	return release_chain(t, letter, is_replay);
}

/* Limits what one entry replays. The remaining dead letters stay queued. */
static bool is_outcome_full(const struct ledger_turn *t)
{
	return t->ordinal >= UINT32_MAX - CHAIN_ORDINALS ||
	       t->l->outcome.items.len + t->l->outcome.cargo_bytes >=
		       LIMIT_REPLAY_BYTES;
}

bool ledger_letters(struct ledger *l, const struct ledger_world *w,
		    const Synod__Command__Letters *c)
{
	struct ledger_letter letter;
	struct value_buf buf = {0};
	struct linked_replay linked = {0};
	bool is_taken = false;

	turn_begin(l, w);
	struct ledger_turn t = {
		.l = l, .m = l->memory, .w = w, .time_us = c->time_us};
	for (size_t i = 0; i < c->n_ids && !is_outcome_full(&t); i++)
		/* The id may be gone with an earlier one of its chain. */
		if (letter_find(w->kv, c->ids[i], &buf, &letter)) {
			end_clash(&t, c, &letter);
			is_taken |=
				discard_front(&t, c, &letter) ||
				release_any(&t, &linked, &letter, c->is_replay);
		}
	linked_replay_clear(&linked);
	value_buf_free(&buf);
	turn_end(l, w);
	return is_taken;
}

void replay_row_to(struct ledger_turn *t, uint32_t connection_id,
		   uint32_t table_id, struct bytes key)
{
	uint64_t first = ledger_parked(t->w->kv, connection_id, table_id, key);
	struct ledger_letter letter;
	struct value_buf buf = {0};

	if (first && letter_find(t->w->kv, first, &buf, &letter))
		release_chain(t, &letter, true);
	value_buf_free(&buf);
}

void replay_row(struct ledger_turn *t, uint32_t table_id, struct bytes key)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		replay_row_to(t, id, table_id, key);
}

bool replay_table(struct ledger_turn *t, uint32_t table_id)
{
	struct ledger_letter letter;
	struct value_buf buf = {0};
	uint64_t id = 0;

	while (t->l->figures.n_letters && !is_outcome_full(t) &&
	       ledger_next_letter(t->w->kv, id, &letter)) {
		id = letter.id + 1;
		if (letter.table_id == table_id && letter.code == ERR_SCHEMA &&
		    letter_find(t->w->kv, letter.id, &buf, &letter))
			release_chain(t, &letter, true);
	}
	value_buf_free(&buf);
	return !is_outcome_full(t);
}

/* -- what the target has passed -------------------------------------------- */
static void pass_chain(struct ledger *l, const struct kv *kv, uint64_t index,
		       const struct chain_key *key)
{
	unsigned what = REMOVE_STUBS;
	struct letter_chain c;

	if (!chain_read(kv, key, &c))
		return; /* gone with its table */
	bool was_parked = c.first_id != 0;
	if (c.replay_at == index) {
		what |= REMOVE_LETTERS;
		c.first_id = c.again_id;
		c.first_index = c.again_index;
		c.replay_at = c.again_id = c.again_index = 0;
		c.again_ordinal = 0;
	}
	remove_links(l, kv, key, index, what);
	if (c.stubs_upto <= index)
		c.stubs_upto = 0;
	if (c.first_id || c.stubs_upto)
		chain_write(kv, key, &c);
	else
		chain_delete(kv, key);
	l->figures.n_parked_keys -= was_parked && c.first_id == 0;
}

void ledger_checkpoint(struct ledger *l, const struct ledger_world *w,
		       uint32_t task_id, uint64_t upto)
{
	struct chain_key key = {0};
	uint64_t index = 0;

	turn_begin(l, w);
	while (l->figures.n_replays &&
	       chain_passed(w->kv, task_id, upto, &index, &key)) {
		if (index >
		    holds_position(w->tasks, task_id, chain_table(&key), upto))
			continue;
		chain_unexpect(w->kv, task_id, index, &key);
		l->figures.n_replays--;
		pass_chain(l, w->kv, index, &key);
	}
	turn_end(l, w);
}

/* -- definition changes ---------------------------------------------------- */
/* Has a new copy replaced all rows of this former table? Only a
 * definition of LEVEL_DEPLOYS says so. */
static bool was_rebuilt(const struct catalog *catalog,
			const struct catalog_table *t, uint32_t connection_id)
{
	if (t->is_current || t->successor_id)
		return false;
	const Synod__Definition__Table *now = lookup_table_named(
		catalog_sync(catalog, t->sync->id), t->table->name);
	const Synod__Definition__Side *side = lookup_side(now, connection_id);

	return (side && side->n_kept_tables) || rebuilt_from_own_rows(now);
}

void replay_forget(struct ledger *l, const struct ledger_world *w)
{
	struct chain_key at = {.data = {KEY_CHAIN}, .len = 1};

	while (chain_walk(w->kv, &at)) {
		const struct catalog_table *table =
			catalog_table(w->catalog, chain_table(&at));
		struct letter_chain c;

		if (!table && chain_read(w->kv, &at, &c) && c.first_id)
			rekeyed_replace_letter(w, c.first_id);
		if (!table ||
		    was_rebuilt(w->catalog, table, chain_connection(&at)) ||
		    !tasks_find(w->tasks, task_apply_id(table->sync->id,
							chain_connection(&at))))
			remove_chain(l, w->kv, &at);
	}
	l->figures.n_replays -= chain_forget_expected(w->kv);
	ledger_forget_tables(w, KEY_EMPTIED_COPY);
}
