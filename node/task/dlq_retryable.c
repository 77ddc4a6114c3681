#include "node/task/dlq_retryable.h"

#include <string.h>

#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/task/apply/rules.h"
#include "proto/held.h"
#include "proto/keyless.h"
#include "proto/level.h"

enum {
	/* Letters that are looked at in one read of the state. */
	WAITING_SCAN = 2000,
	/* A row that waits for so long does it not for what is on its way. */
	STRANDED_US = 3 * 1000 * 1000,
};

/* Behind all letters of its row. */
static struct ledger_place end_of(const struct ledger_letter *l)
{
	return (struct ledger_place){.connection_id = l->connection_id,
				     .table_id = l->table_id,
				     .key = l->key,
				     .index = UINT64_MAX};
}

static bool is_parked(const struct kv *kv, const struct ledger_letter *l)
{
	const struct ledger_place end = end_of(l);

	return ledger_parking(kv, &end) == PARKING_WAITS;
}

/* Is it of what this task writes? */
static bool is_own_letter(const struct task_spec *spec,
			  const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(spec->catalog, l->table_id);

	return l->connection_id == task_connection(spec->id) && table &&
	       table->sync->id == task_sync(spec->id);
}

static bool is_removal(enum change_op op)
{
	return op == CHANGE_DELETE || op == CHANGE_ABSENT;
}

/* A second delete does not release one that max_deletes has held. */
static bool repeats_delete(const struct ledger_letter *first, enum change_op op)
{
	return first->code == ERR_DATA && is_removal(op) &&
	       is_removal(change_op_of(first->change));
}

/* Nor does a change in which the column is still empty release a clearing. */
static bool repeats_clear(const struct task_spec *spec,
			  const struct ledger_letter *first, struct bytes later)
{
	const struct catalog_table *table =
		catalog_table(spec->catalog, first->table_id);
	const Synod__Definition__Side *side =
		table ? catalog_side(table, first->connection_id) : NULL;
	struct change c;
	struct value v;

	if (held_kind_of(first->code, first->text) != HELD_CLEARS || !side ||
	    change_decode(later, &c) || is_removal(c.op))
		return false;
	struct value_reader in = value_reader(c.values);

	for (size_t i = 0;
	     i < c.n_values && i < side->n_columns && value_read(&in, &v); i++)
		if (held_names_column(first->text, side->columns[i]))
			return !value_is_told(&v) || held_is_empty(&v);
	return true;
}

/* Such an update would be a whole row, but for its unchanged large values. */
static bool omits_unchanged(struct bytes change)
{
	struct change c;
	struct value v;

	if (change_decode(change, &c))
		return false;
	for (struct value_reader in = value_reader(c.values);
	     in.at != in.end && value_read(&in, &v);)
		if (v.state == VALUE_UNCHANGED)
			return !c.is_early;
	return false;
}

/* Returns true if the later change may remove the reason for the rejection. */
static bool may_correct(const struct task_spec *spec,
			const struct ledger_letter *first, struct bytes later)
{
	const enum change_op op = change_op_of(later);

	return (op != CHANGE_PATCH || omits_unchanged(later)) &&
	       op != CHANGE_MOVE &&
	       (first->code == ERR_DATA || first->code == ERR_EXISTS ||
		first->code == ERR_UNFIT) &&
	       change_op_of(first->change) != CHANGE_UNREAD &&
	       !repeats_delete(first, op) && !repeats_clear(spec, first, later);
}

/* Of a row that was refused and has been changed since: it may be good now. The
 * letter that its chain begins with takes the place of l. */
static bool is_corrected(const struct task_spec *spec, const struct kv *kv,
			 struct ledger_letter *l)
{
	const struct bytes later = l->change;
	uint64_t id = l->behind_id;

	return id && ledger_next_letter(kv, id, l) && l->id == id &&
	       may_correct(spec, l, later);
}

/* A target that wants each change would be sent the refused one again. */
static bool takes_last_state(const struct task_spec *spec,
			     const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(spec->catalog, l->table_id);
	const Synod__Definition__Side *side =
		table ? catalog_side(table, l->connection_id) : NULL;

	return !side || !apply_replays_history(spec->connector, side);
}

uint64_t waiting_find_corrected(const struct task_spec *spec,
				const struct kv *kv,
				const struct ledger_place *place,
				struct bytes change)
{
	const struct catalog_table *table =
		catalog_table(spec->catalog, place->table_id);
	const uint64_t id = ledger_parked(kv, place->connection_id,
					  place->table_id, place->key);
	struct ledger_letter first;

	if (!id || !table || !table->is_current ||
	    ledger_parking(kv, place) != PARKING_WAITS ||
	    !ledger_next_letter(kv, id, &first))
		return 0;
	/* Without a key, only a delete can cancel a rejected row. */
	if (keyless_is(table->table) && !is_removal(change_op_of(change)))
		return 0;
	return held_kind_of(first.code, first.text) == HELD_NONE &&
			       takes_last_state(spec, &first) &&
			       may_correct(spec, &first, change) &&
			       is_parked(kv, &first)
		       ? id
		       : 0;
}

/* One that is being replayed is on its way. */
static bool does_wait(const struct task_spec *spec, const struct kv *kv,
		      struct ledger_letter *l)
{
	bool is_waiting =
		((l->code == ERR_NOTFOUND || l->code == ERR_EXISTS ||
		  l->code == ERR_BUSY || l->code == ERR_UNFIT ||
		  l->code == ERR_REFERRED) &&
		 l->behind_id == 0) ||
		(takes_last_state(spec, l) && is_corrected(spec, kv, l));

	return is_waiting && is_own_letter(spec, l) && is_parked(kv, l);
}

/* The letter itself, or what it waits behind. */
static bool tell_rule(const struct waiting_scan *r, const struct kv *kv,
		      const struct ledger_letter *l)
{
	struct ledger_letter first = *l;

	if (!is_own_letter(r->spec, l))
		return false;
	if (l->behind_id && (!ledger_next_letter(kv, l->behind_id, &first) ||
			     first.id != l->behind_id))
		return false;
	if (first.code != ERR_RULE)
		return false;
	if (is_parked(kv, l))
		r->take_waiting(r->arg,
				&(struct task_waiting){
					.id = first.id,
					.rule = digest64(first.text,
							 strlen(first.text)),
					.index = l->index});
	return true;
}

/* A delete is over when its row has come back behind it. */
static bool is_referred(const struct ledger_letter *l,
			const struct value_buf *changes)
{
	struct value_reader in = value_reader(value_buf_view(changes));

	if (l->code != ERR_REFERRED || changes->len == 0)
		return false;
	return change_op_of(l->change) != CHANGE_DELETE ||
	       change_op_of(value_read_bytes(&in)) == CHANGE_DELETE;
}

/* Reads the chain of a waiting letter. False: a replay would be refused again,
 * because identical rows of a table without a key are left over. Or a TRUNCATE
 * has emptied the chain, and the target still lacks a change that it keeps. */
static bool read_chain(const struct waiting_scan *r, const struct kv *kv,
		       const struct ledger_letter *l, struct value_buf *changes)
{
	const struct catalog_table *table =
		catalog_table(r->spec->catalog, l->table_id);
	struct ledger_place end = end_of(l);

	end.wants_history = keyless_is(table->table);
	changes->len = 0;
	ledger_replay(kv, &end, changes);
	if (changes->len == 0 &&
	    (table->table->keeps_deleted || !takes_last_state(r->spec, l)))
		return false;
	return !end.wants_history || l->code != ERR_DATA ||
	       keyless_surplus(value_buf_view(changes)) == 0;
}

void waiting_read(const struct kv *kv, void *ctx)
{
	struct waiting_scan *r = ctx;
	struct ledger_letter l;
	struct value_buf changes = {0};
	int i = 0;

	while (i++ < WAITING_SCAN && ledger_next_letter(kv, r->from_id, &l)) {
		r->from_id = l.id + 1;
		if (tell_rule(r, kv, &l) || !does_wait(r->spec, kv, &l) ||
		    !read_chain(r, kv, &l, &changes))
			continue;
		r->take_waiting(
			r->arg,
			&(struct task_waiting){
				.id = l.id,
				.index = l.index,
				.lacks_value = l.code == ERR_EXISTS,
				.is_unfit = l.code == ERR_UNFIT,
				.is_referred = is_referred(&l, &changes),
				.is_early =
					(l.code == ERR_BUSY ||
					 l.code == ERR_UNFIT) &&
					l.time_us >= r->wall_us - STRANDED_US,
				.changes = value_buf_view(&changes)});
	}
	if (i <= WAITING_SCAN)
		r->from_id = 0;
	value_buf_free(&changes);
}

/* -- and rows that wait for too long --------------------------------------- */
/* It was refused by a table that had got columns which its own side had not,
 * and that side has them by now. */
static bool is_short(const struct ledger_letter *l,
		     const struct catalog_table *table)
{
	struct change c;

	return (l->code == ERR_DATA || l->code == ERR_UNFIT) &&
	       !change_decode(l->change, &c) && c.op != CHANGE_DELETE &&
	       c.n_values < table->table->n_fields;
}

/* A row that lacks a parent or a value at another side may be gone here by now.
 * One that this side rejects may lose to its own row. An unfit one is replayed
 * as soon as it is old enough, so it has to be looked up before that. */
static bool may_be_settled_here(const struct waiting_scan *r,
				const struct kv *kv,
				const struct ledger_letter *l,
				const struct catalog_table *table)
{
	const uint32_t here = task_connection(r->spec->id);
	const bool is_old = l->time_us < r->wall_us - STRANDED_US;

	if (l->connection_id == here)
		return r->spec->level >= LEVEL_DEPLOYS &&
		       (is_old || l->code == ERR_UNFIT) &&
		       migrated_may_lose(kv, table, l, r->wall_us);
	/* Its partition may have been dropped before the mirror had it. */
	if (l->code == ERR_UNFIT && table->sync->allows_drops &&
	    table->sync->mirrored_id == here)
		return true;
	return is_old && (l->code == ERR_NOTFOUND || l->code == ERR_EXISTS ||
			  is_short(l, table));
}

static bool is_stranded(const struct waiting_scan *r, const struct kv *kv,
			const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(r->spec->catalog, l->table_id);
	uint32_t id = task_connection(r->spec->id);
	struct repair_row undone;

	/* The row of an undo is meant to differ from the source's. */
	return table && l->behind_id == 0 &&
	       (table->sources & catalog_bit(id)) &&
	       may_be_settled_here(r, kv, l, table) && is_parked(kv, l) &&
	       !repair_undone_find_parked(kv, l, &undone);
}

void waiting_read_stranded(const struct kv *kv, void *ctx)
{
	struct waiting_scan *r = ctx;
	struct ledger_letter l;
	bool goes_on = true;

	for (int i = 0; goes_on && i < WAITING_SCAN &&
			ledger_next_letter(kv, r->from_id, &l);
	     i++) {
		r->from_id = l.id + 1;
		if (is_stranded(r, kv, &l))
			goes_on = r->take_stranded(
				r->arg, &(struct task_stranded){
						l.id, l.table_id, l.key});
	}
}
