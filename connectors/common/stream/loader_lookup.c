/* The key look-ups of the driver. Each key is answered with its row or with
 * CHANGE_ABSENT, unless the stream has brought a newer version of it. */
#include <string.h>

#include "base/check.h"
#include "connectors/common/stream/load_read.h"
#include "connectors/common/stream/rows.h"
#include "proto/definition.pb-c.h"

int loader_lookup_begin(struct loader *l, const struct capture_probe *probe,
			struct err *e)
{
	return key_lookup_accept(l->tables, l->setup, probe, &l->lookup, e);
}

/* Decodes the whole result into l->found. The server's collation can match a
 * row whose encoded key was not requested. */
static int match_found_rows(struct loader *l, struct err *e)
{
	struct load_read *r = &l->answer;
	struct map *places = map_new();
	struct load_row row;
	int rc;

	l->found = arena_zero(&r->arena, r->n_keys + r->n_rows, sizeof row);
	for (size_t i = 0; i < r->n_keys; i++) {
		l->found[i].key = r->keys[i];
		map_put(places, r->keys[i],
			(struct bytes){(const uint8_t *)&i, sizeof i});
	}
	while ((rc = load_read_next(l, r, &row, e)) > 0) {
		struct bytes place;
		size_t i = l->n_found;

		CHECK(r->next_row <= r->n_rows);
		load_read_key(l, r, &row);
		if (map_get(places, row.key, &place))
			memcpy(&i, place.data, sizeof i);
		else if (l->source->emits_equal_keys && row.key.len)
			l->n_found++;
		else
			continue;
		l->found[i] = row;
	}
	map_free(places);
	return rc;
}

/* Reads the next keys. Returns the same as load_read_open. */
static int open_answer(struct loader *l, struct err *e)
{
	struct key_lookup *k = &l->lookup;
	struct load_read *r = &l->answer;
	const size_t n_left = k->n - k->n_done;
	const size_t limit = k->limit ? k->limit : l->source->n_keys_first;
	int rc = load_read_is_allowed(l, k->table, e);

	if (rc <= 0)
		return rc;
	r->table = k->table;
	r->writer = k->writer;
	r->keys = k->keys + k->n_done;
	r->n_keys = n_left < limit ? n_left : limit;
	CHECK(r->n_keys > 0);
	rc = load_read_open(l, r, e);
	if (rc <= 0)
		return rc;
	k->limit =
		load_next_limit(limit, l->source->n_keys_max, limit, r->bytes);
	l->n_found = r->n_keys;
	l->next_found = 0;
	rc = l->source->find ? 0 : match_found_rows(l, e);
	if (rc)
		load_read_close(l, r);
	return rc ? rc : 1;
}

/* Gets the row of the next key. Returns 0 if nothing is to be emitted. */
static int find_answer(struct loader *l, struct load_row *row, struct err *e)
{
	struct key_lookup *k = &l->lookup;
	struct load_read *r = &l->answer;

	*row = l->source->find ? (struct load_row){.key = k->keys[k->n_done]}
			       : l->found[l->next_found];
	const enum history_verdict verdict = load_read_check(l, r, row->key);

	/* The slots of the answered keys collect those for the next round. */
	if (verdict == HISTORY_PARTLY && l->next_found < r->n_keys)
		k->keys[k->n_again++] = k->keys[k->n_done];
	if (verdict != HISTORY_NEWEST)
		return 0;
	if (!l->source->find)
		return 1;
	arena_clear(&r->arena);
	return l->source->find(l->handle, r, row, e);
}

/* In a TXN_RESTORE, the version of the other sides wins over this row. */
static enum txn_kind kind_of_answer(const struct key_lookup *k,
				    const struct load_row *row)
{
	const bool yields = row->age == LOAD_AGE_UNKNOWN
				    ? k->is_rewound
				    : row->age == LOAD_AGE_OLDER;

	return yields ? TXN_RESTORE : TXN_HEAL;
}

/* Emits answers until the read is exhausted or the batch is full. */
static int emit_answers(struct loader *l, const struct load_room *room,
			struct err *e)
{
	struct key_lookup *k = &l->lookup;
	struct origin_place origin = {0};

	if (l->source->origin)
		l->source->origin(l->handle, &l->answer, &origin);
	for (; l->next_found < l->n_found; l->next_found++) {
		struct change_row change;
		struct load_row row;
		int rc = find_answer(l, &row, e);

		if (rc > 0)
			rc = key_lookup_answer(k->table, row.key, row.values,
					       &change, e);
		if (rc < 0)
			return rc;
		if (rc > 0) {
			change_turn(room->w, kind_of_answer(k, &row),
				    room->w->stamp_us);
			if (!load_has_room(room, rows_size(&change, 1)))
				return 0;
			change.is_event = change.is_event && l->source->origin;
			room->w->place = origin;
			change_add(room->w, &change);
		}
		k->n_done += l->next_found < l->answer.n_keys;
	}
	return 0;
}

int loader_lookup_step(struct loader *l, const struct load_room *room,
		       struct err *e)
{
	struct key_lookup *k = &l->lookup;

	if (!k->table || loader_lookup_is_answered(l))
		return 0;
	int rc = l->answer.is_open ? 1 : open_answer(l, e);

	if (rc <= 0 || load_read_await(l, &l->answer) != LOAD_READY)
		return rc < 0 ? rc : 0;
	change_begin(room->w, TXN_HEAL, connector_wall_us());
	rc = emit_answers(l, room, e);
	if (rc || l->next_found == l->n_found || load_read_is_exact(l))
		load_read_close(l, &l->answer);
	if (rc) {
		change_abort(room->w);
		return rc;
	}
	change_end(room->w);
	if (k->n_again && loader_lookup_is_answered(l)) {
		k->n = k->n_again;
		k->n_done = k->n_again = 0;
	}
	struct position_table *at =
		position_find(l->tables, k->table->table->id);

	/* A batch is accepted only if its position is a new one, and the stream
	 * of an idle source does not move. */
	CHECK(at);
	at->n_steps++;
	return 1;
}

bool loader_lookup_is_answered(const struct loader *l)
{
	return l->lookup.table && !l->answer.is_open &&
	       l->lookup.n_done == l->lookup.n;
}

void loader_lookup_end(struct loader *l)
{
	CHECK(loader_lookup_is_answered(l));
	struct position_table *at =
		position_find(l->tables, l->lookup.table->table->id);

	CHECK(at);
	/* Changes that were missed during the comparison need another one. */
	if (l->lookup.is_last && !at->is_missed) {
		at->resync = POSITION_IN_SYNC;
		at->copied_at = 0;
	}
	key_lookup_clear(&l->lookup);
}
