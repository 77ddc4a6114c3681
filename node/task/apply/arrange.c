/* Arrange: rows of a group in the order in which applications take theirs, by
 * their keys. Who locks rows in that order, and meets one who does so, too, may
 * have to wait, and never for ever. Else a server ends one of the two, and
 * mostly the application.
 *
 * Only updates change places, and those of one row never: all else may be what
 * another row needs. So may an update, for it gives up a unique value: a group
 * that is refused goes again as it came.
 *
 * The inserts of a one-way table take the same chance, because adjacent ones
 * share a statement. */
#include <stdlib.h>

#include "node/task/apply/inner.h"
#include "proto/keyless.h"

struct place {
	struct bytes key;
	uint32_t table_id;
	size_t at;
};

static bool may_move(const struct apply_row *row)
{
	if (row->change.is_insert)
		return !row->table->is_two_way && !row->change.is_key_changed &&
		       row->change.op == CHANGE_PUT &&
		       !keyless_is(row->table->table);
	return row->is_update ||
	       (row->change.op == CHANGE_PATCH && !row->change.is_early);
}

/* As an index has them: value by value. */
static int order_of_keys(struct bytes a, struct bytes b)
{
	struct value_reader x = value_reader(a), y = value_reader(b);
	struct value v, w;
	int order = 0;

	while (!order && x.at != x.end && y.at != y.end && value_read(&x, &v) &&
	       value_read(&y, &w) && v.state == VALUE_SET &&
	       w.state == VALUE_SET && v.type == w.type)
		order = value_compare(&v, &w);
	return order ? order : bytes_compare(a, b);
}

static int by_table_and_key(const void *a, const void *b)
{
	const struct place *x = a, *y = b;

	if (x->table_id != y->table_id)
		return x->table_id < y->table_id ? -1 : 1;
	int order = order_of_keys(x->key, y->key);
	return order ? order : (x->at > y->at) - (x->at < y->at);
}

/* False: they are in order. */
static bool sort_stretch(struct apply *a, size_t from, size_t n)
{
	struct arena *arena = &a->group.arena;
	struct place *places = arena_alloc(arena, n * sizeof *places);
	struct apply_row *rows =
		arena_copy(arena, a->sent + from, n * sizeof *rows);
	size_t *numbers =
		arena_copy(arena, a->sent_row + from, n * sizeof *numbers);

	for (size_t i = 0; i < n; i++) {
		const struct change *c = &rows[i].change;
		places[i] = (struct place){
			.key = c->key, .table_id = c->table_id, .at = i};
	}
	qsort(places, n, sizeof *places, by_table_and_key);
	bool has_moved = false;
	for (size_t i = 0; i < n; i++) {
		has_moved |= places[i].at != i;
		a->sent[from + i] = rows[places[i].at];
		a->sent_row[from + i] = numbers[places[i].at];
	}
	return has_moved;
}

bool arrange(struct apply *a, size_t n)
{
	bool has_moved = false;
	size_t from = 0;

	if (!a->spec->connector->traits.locks_in_order || a->large.is_on ||
	    a->group.is_order_fixed || apply_tells_events(a))
		return false;
	for (size_t i = 0; i <= n; i++) {
		if (i < n && may_move(&a->sent[i]))
			continue;
		if (i > from + 1)
			has_moved |= sort_stretch(a, from, i - from);
		from = i + 1;
	}
	return has_moved;
}
