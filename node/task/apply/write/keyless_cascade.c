/* Applies a logged cascade into a table without a key only once.
 *
 * The target's foreign key changes the referring rows when their parent is
 * written. The source's own cascade follows in the log as deletes and inserts.
 * Those deletes would find nothing, and the inserts would add each row again.
 * So the deletes are written before the parent, whose cascade then finds no
 * row:
 *
 *   parent a to b, delete (a), insert (b)   as it is logged
 *   delete (a), parent a to b, insert (b)   as it is written
 *
 * This needs no knowledge of the target's foreign keys. It also holds where
 * Synod moves the references itself. If the parent was in an earlier piece of a
 * large transaction, it is too late, and the table is reloaded. */
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "node/task/table_keys.h"
#include "proto/keyless.h"

enum row_move { ROW_STAYS, ROW_GOES_FIRST, ROW_CANCELLED };

/* A run of apply.sent that begins with a change that may cascade. */
struct stretch {
	size_t from, n;
	bool has_delete; /* that can be moved */
};

static bool is_keyless(const struct apply_row *row)
{
	return keyless_is(row->table->table);
}

static bool may_cascade(const struct apply_row *row)
{
	return apply_row_notes(row).has_logged_cascades && !is_keyless(row) &&
	       !row->is_insert && !row->change.is_insert &&
	       row->change.op != CHANGE_READ &&
	       row->change.op != CHANGE_TRUNCATE;
}

/* If a source does not log its cascades, a later delete has the values that the
 * target's cascade gives the row, and must keep its place. */
static bool is_movable(const struct apply_row *row)
{
	return apply_row_notes(row).has_logged_cascades && is_keyless(row) &&
	       row->change.op == CHANGE_DELETE;
}

/* -- within a group -------------------------------------------------------- */
/* A new column changes the rows' digests, so that a delete no longer matches
 * its insert. `seen` has the first row of each table without a key. */
static bool has_other_columns(const struct apply_row *row,
			      const struct apply_row **seen, size_t *n_seen)
{
	for (size_t i = 0; i < *n_seen; i++)
		if (seen[i]->table == row->table)
			return seen[i]->change.n_values != row->change.n_values;
	seen[(*n_seen)++] = row;
	return false;
}

/* It ends with the source's transaction at the latest. */
static struct stretch find_stretch(const struct apply_row *rows, size_t from,
				   size_t n, const struct apply_row **seen)
{
	struct stretch s = {.from = from, .n = 1};
	size_t n_seen = 0;

	for (size_t i = from + 1; i < n && !rows[i - 1].is_end; i++, s.n++) {
		if (rows[i].change.op == CHANGE_TRUNCATE ||
		    (is_keyless(&rows[i]) &&
		     has_other_columns(&rows[i], seen, &n_seen)))
			break;
		s.has_delete |= is_movable(&rows[i]);
	}
	return s;
}

/* A delete cannot pass the insert of its own row, so the two cancel out. An
 * insert that follows the delete stays, or a cascade would remove that row. */
static const enum row_move *choose_moves(struct arena *arena,
					 const struct apply_row *rows, size_t n)
{
	struct digest_entry *list = arena_alloc(arena, n * sizeof *list);
	size_t *inserts = arena_alloc(arena, n * sizeof *inserts);
	enum row_move *moves = arena_zero(arena, n, sizeof *moves);
	size_t n_listed = 0, n_inserts = 0;

	for (size_t i = 0; i < n; i++)
		if (is_keyless(&rows[i]))
			list[n_listed++] = (struct digest_entry){
				apply_row_digest(&rows[i]), i};
	digest_entries_sort(list, n_listed);
	for (size_t i = 0; i < n_listed; i++) {
		const size_t row = list[i].row;

		if (rows[row].change.op != CHANGE_DELETE)
			inserts[n_inserts++] = row;
		else if (n_inserts &&
			 apply_is_same_row(&rows[inserts[n_inserts - 1]],
					   &rows[row]))
			moves[row] = moves[inserts[--n_inserts]] =
				ROW_CANCELLED;
		else if (is_movable(&rows[row]))
			moves[row] = ROW_GOES_FIRST;
	}
	return moves;
}

/* Moves what is left of the stretch to *to, which is not after it. */
static void reorder_stretch(struct apply *a, struct stretch s, size_t *to)
{
	static const enum row_move passes[] = {ROW_GOES_FIRST, ROW_STAYS};
	struct arena *arena = &a->group.arena;
	const struct apply_row *rows =
		arena_copy(arena, a->sent + s.from, s.n * sizeof *rows);
	const size_t *numbers =
		arena_copy(arena, a->sent_row + s.from, s.n * sizeof *numbers);
	const enum row_move *moves = choose_moves(arena, rows, s.n);

	for (size_t pass = 0; pass < sizeof passes / sizeof *passes; pass++)
		for (size_t i = 0; i < s.n; i++) {
			if (moves[i] != passes[pass])
				continue;
			a->sent[*to] = rows[i];
			a->sent[*to].is_end = false;
			a->sent_row[(*to)++] = numbers[i];
		}
}

size_t keyless_cascade_reorder(struct apply *a, size_t n)
{
	size_t to = 0, first = 0;

	while (first < n && !is_movable(&a->sent[first]))
		first++;
	if (first == n)
		return n;
	const struct apply_row **seen =
		arena_alloc(&a->group.arena, n * sizeof(void *));

	for (size_t from = 0; from < n;) {
		const struct stretch s =
			may_cascade(&a->sent[from])
				? find_stretch(a->sent, from, n, seen)
				: (struct stretch){.from = from, .n = 1};

		if (s.has_delete)
			reorder_stretch(a, s, &to);
		for (size_t i = from; !s.has_delete && i < from + s.n; i++) {
			a->sent[to] = a->sent[i];
			a->sent_row[to++] = a->sent_row[i];
		}
		from += s.n;
	}
	return to;
}

/* -- across the pieces of a large transaction ------------------------------ */
void keyless_cascade_clear(struct cascade_watch *w)
{
	if (w->keys)
		arena_free(&w->arena);
	*w = (struct cascade_watch){0};
}

/* The rows of the group no longer have the flag that marks an update. */
static bool is_update(const struct apply_row *row, const struct apply_row *next)
{
	struct change logged;

	return is_movable(row) && next->table == row->table &&
	       next->change.op == CHANGE_PUT &&
	       !change_decode(row->change.whole, &logged) &&
	       logged.is_key_changed;
}

static void read_keys(struct apply *a, struct cascade_watch *w)
{
	struct err e = {0};

	arena_init(&w->arena, 4096);
	bool *has_key = arena_zero(&w->arena, a->tables.n + 1, sizeof(bool));
	const struct table_keys_request request = {.spec = a->spec,
						   .tables = a->tables.list,
						   .n = a->tables.n,
						   .is_skipped = has_key};

	for (size_t i = 0; i < a->tables.n; i++)
		has_key[i] = !keyless_is(a->tables.list[i].table);
	w->keys = arena_zero(&w->arena, 1, sizeof *w->keys);
	w->is_unknown = table_keys_read(&request, &w->arena, w->keys, &e) != 0;
}

/* Does the update change a column of a foreign key? In doubt, it does. */
static bool changes_reference(struct apply *a, const struct apply_row *was,
			      const struct apply_row *now)
{
	struct cascade_watch *w = &a->write->cascades;
	uint32_t field = 0;

	if (!w->keys)
		read_keys(a, w);
	if (w->is_unknown || w->keys->looks[was->table - a->tables.list].code)
		return true;
	for (size_t i = 0; i < w->keys->keys.n; i++) {
		const struct foreign_key *key = &w->keys->keys.list[i];

		for (size_t j = 0;
		     key->child == was->table && key->parent_name && j < key->n;
		     j++)
			if (foreign_keys_field(was->table, key->columns[j],
					       &field) &&
			    field < was->change.n_values &&
			    !value_equal(&was->values[field],
					 &now->values[field]))
				return true;
	}
	return false;
}

bool keyless_cascade_check(struct apply *a, size_t n)
{
	struct cascade_watch *w = &a->write->cascades;
	bool may_write = true, has_parent = false;

	if (!a->large.has_begun)
		keyless_cascade_clear(w);
	if (!a->large.is_on ||
	    !a->spec->connector->apply.references.list_foreign_keys ||
	    target_is_replica_mode(a))
		return true;
	for (size_t i = 0; i < n; i++) {
		const struct apply_row *row = &a->sent[i];
		const size_t place = (size_t)(row->table - a->tables.list);

		has_parent |= may_cascade(row);
		if (w->has_parent && i + 1 < n && place < a->tables.n &&
		    is_update(row, row + 1) &&
		    changes_reference(a, row, row + 1))
			may_write &= monitor_resynchronize(
				a, place, a->large.end,
				"a large transaction may have cascaded twice into this table without a key");
	}
	w->is_sending_parent = has_parent;
	return may_write;
}

void keyless_cascade_written(struct cascade_watch *w)
{
	w->has_parent |= w->is_sending_parent;
}
