/* Reduces the changes of a table without a key (proto/keyless.h) to their net
 * effect. */
#include <string.h>

#include "node/task/apply/write/internal.h"
#include "proto/keyless.h"

/* -- net changes ----------------------------------------------------------- */
static bool is_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE;
}

static bool is_netted(const struct apply_row *row)
{
	return keyless_is(row->table->table) &&
	       row->change.op != CHANGE_TRUNCATE;
}

/*
 * A run ends where the table gains a column, which changes the rows' digests.
 */
static size_t end_of_run(const struct apply_row *rows, size_t from, size_t n)
{
	size_t end = from + 1;

	while (is_netted(&rows[from]) && end < n && is_netted(&rows[end]) &&
	       rows[end].table == rows[from].table &&
	       rows[end].change.n_values == rows[from].change.n_values)
		end++;
	return end;
}

/* Returns a flag for each row that cancels out with another one. */
static const bool *find_cancelled(struct arena *arena,
				  const struct apply_row *rows, size_t n)
{
	struct digest_entry *list = arena_alloc(arena, n * sizeof *list);
	size_t *open = arena_alloc(arena, n * sizeof *open), n_open = 0;
	bool *is_cancelled = arena_zero(arena, n, sizeof *is_cancelled);

	for (size_t i = 0; i < n; i++)
		list[i] = (struct digest_entry){apply_row_digest(&rows[i]), i};
	digest_entries_sort(list, n);
	for (size_t i = 0; i < n; i++) {
		const size_t row = list[i].row;
		const size_t last = n_open ? open[n_open - 1] : row;

		if (is_delete(&rows[last]) != is_delete(&rows[row]) &&
		    apply_is_same_row(&rows[last], &rows[row])) {
			is_cancelled[last] = is_cancelled[row] = true;
			n_open--;
		} else {
			open[n_open++] = row;
		}
	}
	return is_cancelled;
}

/* Moves what is left of the run to *to, which is not after it. */
static void net_run(struct apply *a, size_t from, size_t n, size_t *to)
{
	struct arena *arena = &a->group.arena;
	const struct apply_row *rows =
		arena_copy(arena, a->sent + from, n * sizeof *rows);
	const size_t *numbers =
		arena_copy(arena, a->sent_row + from, n * sizeof *numbers);
	const bool *is_cancelled = find_cancelled(arena, rows, n);

	for (int pass = 0; pass < 2; pass++)
		for (size_t i = 0; i < n; i++) {
			if (is_cancelled[i] || is_delete(&rows[i]) != !pass)
				continue;
			a->sent[*to] = rows[i];
			a->sent[*to].is_end = false;
			a->sent_row[(*to)++] = numbers[i];
		}
}

size_t keyless_net(struct apply *a, size_t n)
{
	size_t to = 0;

	for (size_t from = 0, end = 0; from < n; from = end) {
		bool has_delete = false;

		end = end_of_run(a->sent, from, n);
		for (size_t i = from; i < end; i++)
			has_delete |= is_delete(&a->sent[i]);
		if (has_delete && end - from > 1) {
			net_run(a, from, end - from, &to);
			continue;
		}
		for (size_t i = from; i < end; i++, to++) {
			a->sent[to] = a->sent[i];
			a->sent_row[to] = a->sent_row[i];
		}
	}
	return to;
}
