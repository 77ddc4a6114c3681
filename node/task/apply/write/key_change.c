/* The log stores a key change as a delete and an insert, because each key has
 * its own conflicts. Written that way, the delete would cascade to the row's
 * children, even in tables that only the target has. So the delete becomes an
 * update of the key, and the insert then fills in the values:
 *
 *   DELETE 1 (new key 2), PUT 2  ─▶  MOVE 1 to 2, PUT 2
 *
 * A resolution or a replay may bring the delete alone. If the new row exists,
 * the target moves the children to it. If the new row is a dead letter, the old
 * one takes its key and waits for it. If that key lacks its parent, the row is
 * deleted, because a cascade could otherwise move it to where no later change
 * finds it.
 *
 * If a row is deleted and inserted again in one transaction, only the insert is
 * written, so its children and local columns survive. The exception is a source
 * that does not log its cascades: the target must then repeat them. A change
 * that would be left out is also written if another row needs the unique value
 * that it releases, and writing it destroys nothing. */
#include <string.h>

#include "base/digest.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* A hash table of the last PUT of each key. Its places in apply.sent count from
 * 1. */
struct puts {
	struct apply *a;
	size_t n_sent;
	size_t *places;
	size_t n; /* a power of two; 0: nobody has asked yet */
	/* The same for MOVEs, by their new key; NULL: this is that one. */
	struct puts *moves;
	bool has_read_constraints;
	bool has_partial_move; /* a key change relies on the target's row */
};

/* -- the last PUT of a key ------------------------------------------------- */
static size_t *find_put(const struct puts *x, uint32_t table_id,
			struct bytes key)
{
	uint64_t hash = task_row_digest(table_id, key);

	for (size_t i = hash & (x->n - 1);; i = (i + 1) & (x->n - 1)) {
		const struct change *c =
			x->places[i] ? &x->a->sent[x->places[i] - 1].change
				     : NULL;
		if (!c || (c->table_id == table_id &&
			   bytes_compare(c->key, key) == 0))
			return &x->places[i];
	}
}

static void index_puts(struct puts *x)
{
	struct apply *a = x->a;
	const size_t n = x->n_sent;

	x->n = 16;
	while (x->n < 2 * n)
		x->n *= 2;
	x->places = arena_alloc(&a->group.arena, x->n * sizeof *x->places);
	memset(x->places, 0, x->n * sizeof *x->places);
	for (size_t i = 0; i < n; i++) {
		const struct change *c = &a->sent[i].change;
		if (x->moves ? c->op == CHANGE_PUT
			     : c->op == CHANGE_MOVE && !c->is_key_changed)
			*find_put(x, c->table_id, c->key) = i + 1;
	}
}

static size_t last_put(struct puts *x, uint32_t table_id, struct bytes key)
{
	if (x->n == 0)
		index_puts(x);
	return *find_put(x, table_id, key);
}

/* -- the key that a row gets ----------------------------------------------- */
/* A replay of linked dead letters can move a row on before its values come. */
static bool moves_on(const struct apply *a, size_t place)
{
	const struct apply_row *rows = a->group.rows;

	if (!rows[place].is_replay || !move_is_linked(a, &rows[place]))
		return false;
	const size_t next = move_find_arrival(a, place);

	return next && apply_is_first_half(&rows[next]);
}

/* Returns the key to move the row to, or an empty one. If the second half is
 * excluded, the target has changed or deleted the row with that key. The old
 * row then takes its place only for the sake of its children. */
static struct bytes find_new_key(struct puts *x, size_t at)
{
	const struct apply *a = x->a;
	const struct target_group *g = &a->group;
	const struct apply_row *row = &a->sent[at];
	size_t place = a->sent_row[at];

	if (place + 1 < g->n_complete &&
	    apply_is_key_change(&g->rows[place], &g->rows[place + 1]))
		return g->is_excluded[place + 1] &&
				       (row->table->table->keeps_deleted ||
					!target_is_referenced(a, row))
			       ? (struct bytes){0}
			       : g->rows[place + 1].change.key;
	if (row->change.heir.len == 0)
		return (struct bytes){0};
	if (last_put(x, row->change.table_id, row->change.heir) > at + 1 ||
	    dlq_has_key(a, row, row->change.heir) || moves_on(a, place))
		return row->change.heir;
	return (struct bytes){0};
}

/* -- joining --------------------------------------------------------------- */
static size_t place_of_table(const struct puts *x, size_t at)
{
	return (size_t)(x->a->sent[at].table - x->a->tables.list);
}

static bool affects_unique_values(const struct apply *a, size_t table)
{
	const struct table_constraints c = constraints_of_table(a, table);

	return c.has_unique || c.needs_deletes;
}

/* Returns true if a row between this change and the last PUT of its key could
 * need a unique value that it helps to release. Reading the constraints takes a
 * connection, so it is not repeated for other tables. */
static bool may_release_value(struct puts *x, size_t at, size_t last)
{
	struct apply *a = x->a;
	const size_t table = place_of_table(x, at);

	if (last <= at + 2 || refill_has_open_table(a) ||
	    !a->spec->connector->apply.references.list_foreign_keys ||
	    table >= a->tables.n ||
	    (constraints_of_table(a, table).is_known &&
	     !affects_unique_values(a, table)))
		return false;
	/* A net batch has borrowed them, and an open transaction can lock an
	 * SQLite file against that connection. */
	if (!x->has_read_constraints && net_current_phase(a) == NET_OFF &&
	    !(a->large.has_begun && a->spec->connector->kind == NATIVE_SQLITE))
		constraints_refresh(a);
	x->has_read_constraints = true;
	return affects_unique_values(a, table);
}

static bool is_partial(const struct change *c)
{
	return c->op == CHANGE_PATCH ||
	       (c->op == CHANGE_MOVE && !c->is_key_changed);
}

/* A history table needs the row's state at the end of each transaction. */
static bool may_skip_to(const struct puts *x, size_t at, size_t last)
{
	const struct apply_row *sent = x->a->sent;

	return !tracking_wraps(x->a->spec->connector) ||
	       (last && sent[at].txn && sent[at].txn == sent[last - 1].txn);
}

/* Returns true for a second half that a later PUT overwrites. A partial update
 * in between would need its values. */
static bool is_superseded(struct puts *x, size_t at)
{
	const struct apply_row *row = &x->a->sent[at];
	const struct change *before = at ? &row[-1].change : NULL;

	if (!before || before->op != CHANGE_MOVE || !before->is_key_changed ||
	    row->change.op != CHANGE_PUT || row->change.n_values == 0 ||
	    bytes_compare(before->key, row->change.key) != 0)
		return false;
	size_t last = last_put(x, row->change.table_id, row->change.key);
	if (!may_skip_to(x, at, last))
		return false;
	for (size_t i = at + 1; i < last; i++)
		if (is_partial(&x->a->sent[i].change))
			return false;
	/* In the middle of a cascade, its references may be out of date. */
	if (may_release_value(x, at, last))
		return constraints_of_table(x->a, place_of_table(x, at))
			.has_references;
	return last > at + 1;
}

/* Returns true if deletes in this table of a replica change no replicated row.
 * An error is not reported here, because the write will meet it too. */
static bool has_no_cascade(struct apply *a, const struct connector_table *t)
{
	struct err e = {0};

	return refill_is_enabled(a) && fk_graph_refresh(a, false, &e) == 0 &&
	       !fk_graph_cached(a)->cascades_deletes[t - a->tables.list];
}

/* Returns true for a delete that can be left out, because a complete row with
 * its key follows. The children then stay, except those whose cascade the
 * source has logged. It cannot be left out if another row moves to that key,
 * which must be free. */
static bool is_reinserted(struct puts *x, size_t at)
{
	const struct apply_row *row = &x->a->sent[at];
	const struct change *c = &row->change;

	if (c->op != CHANGE_DELETE || c->is_erasure ||
	    keyless_is(row->table->table) ||
	    (!apply_row_notes(row).has_logged_cascades &&
	     (row->table->is_two_way || !row->kind || c->is_key_changed)))
		return false;
	size_t last = last_put(x, c->table_id, c->key);
	if (!may_skip_to(x, at, last))
		return false;
	if (!c->is_key_changed &&
	    !write_remedies(x->a)->omits_optional_deletes &&
	    may_release_value(x, at, last) &&
	    constraints_of_table(x->a, place_of_table(x, at)).needs_deletes) {
		write_remedies(x->a)->has_optional_deletes = true;
		return false;
	}
	/* The row under its new key would collide with the one left behind. */
	if (c->is_key_changed && !row->table->is_two_way &&
	    may_release_value(x, at, last))
		return false;
	/* The new row must not inherit a column that its source lacks. */
	return last > at + 1 && row->table->side->n_waiting == 0 &&
	       !(x->has_partial_move && row->table->is_two_way) &&
	       apply_row_is_complete(&x->a->sent[last - 1]) &&
	       last_put(x->moves, c->table_id, c->key) <= at &&
	       !(c->is_key_changed &&
		 x->a->sent[last - 1].change.is_key_changed) &&
	       (apply_row_notes(row).has_logged_cascades ||
		has_no_cascade(x->a, row->table));
}

/* Sets the values of the new key, which may be a foreign key too. */
static void fill_key_values(struct apply *a, struct apply_row *row)
{
	const Synod__Definition__Table *t = row->table->table;
	struct arena *arena = &a->group.arena;
	struct value *key = arena_alloc(arena, (t->n_fields + 1) * sizeof *key);
	struct value *values =
		arena_alloc(arena, (t->n_fields + 1) * sizeof *values);
	int n = change_key_values(row->change.key, key, (uint32_t)t->n_fields);

	for (size_t i = 0, k = 0; i < t->n_fields; i++)
		values[i] = t->fields[i]->is_key && (int)k < n
				    ? key[k++]
				    : (struct value){.state = VALUE_ABSENT};
	row->values = values;
	row->change.n_values = (uint32_t)t->n_fields;
}

/* Returns true for a lone first half in a replica with `deletes: keep`. */
static bool is_kept_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE && !row->change.is_erasure &&
	       row->table->table->keeps_deleted;
}

/* Returns true if there are rows that may be left out. */
static bool join_halves(struct puts *x, struct apply_row *sent, size_t n)
{
	bool has_pair = false;

	for (size_t i = 0; i < n; i++) {
		struct change *c = &sent[i].change;
		struct bytes heir = {0};

		bool is_back = is_reinserted(x, i);
		if (apply_is_first_half(&sent[i]) &&
		    !x->a->group.attempts[x->a->sent_row[i]].is_apart &&
		    !is_back)
			heir = find_new_key(x, i);
		has_pair |= heir.len || is_back || is_kept_delete(&sent[i]);
		if (heir.len == 0)
			continue;
		c->op = CHANGE_MOVE;
		c->old_key = c->key;
		c->key = heir;
		c->heir = (struct bytes){0};
		fill_key_values(x->a, &sent[i]);
	}
	return has_pair;
}

/* A target must not commit between a delete that is left out and the row that
 * takes its place: readers would see a row that the source did not have. */
static void forbid_commits(struct puts *x, const bool *is_left_out)
{
	struct apply_row *sent = x->a->sent;
	uint64_t until = 0;

	for (size_t i = 0; i < x->n_sent; i++) {
		const struct change *c = &sent[i].change;
		const size_t last =
			is_left_out[i] ? last_put(x, c->table_id, c->key) : 0;

		if (last && sent[last - 1].index > until)
			until = sent[last - 1].index;
		if (sent[i].index < until)
			sent[i].is_end = false;
	}
}

static bool has_partial_move(struct puts *x)
{
	const struct apply_row *sent = x->a->sent;

	for (size_t i = 0; i + 1 < x->n_sent; i++)
		if (sent[i].change.heir.len && sent[i].table->is_two_way &&
		    (apply_is_key_change(&sent[i], &sent[i + 1])
			     ? !apply_row_is_complete(&sent[i + 1])
			     : move_is_linked(x->a, &sent[i])))
			return true;
	return false;
}

size_t key_changes_join(struct apply *a, size_t n)
{
	struct puts moves = {.a = a, .n_sent = n};
	struct puts puts = {.a = a, .n_sent = n, .moves = &moves};
	size_t n_left = 0;

	puts.has_partial_move = has_partial_move(&puts);
	if (!join_halves(&puts, a->sent, n))
		return n;
	bool *is_left_out = arena_alloc(&a->group.arena, n);
	for (size_t i = 0; i < n; i++)
		is_left_out[i] = is_superseded(&puts, i) ||
				 is_reinserted(&puts, i) ||
				 is_kept_delete(&a->sent[i]);
	forbid_commits(&puts, is_left_out);
	for (size_t i = 0; i < n; i++) {
		if (is_left_out[i])
			continue;
		a->sent[n_left] = a->sent[i];
		a->sent_row[n_left++] = a->sent_row[i];
	}
	return n_left;
}
