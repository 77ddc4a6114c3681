#include "connectors/postgres/writers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Smaller ones are no transactions. */
enum { FIRST_ID = 3 };

void pg_writers_begin(struct writers *w, uint64_t horizon)
{
	*w = (struct writers){.horizon = horizon};
}

/* The one nearest to the horizon that ends with these bits. */
static uint64_t whole_id(const struct writers *w, uint32_t id)
{
	return w->horizon +
	       (uint64_t)(int64_t)(int32_t)(id - (uint32_t)w->horizon);
}

static void forget_writers(struct writers *w, uint64_t below)
{
	size_t n = 0;

	if (below <= w->horizon)
		return;
	w->horizon = below;
	for (size_t i = 0; i < w->n; i++)
		if (w->known[i] >= below)
			w->known[n++] = w->known[i];
	w->n = n;
}

/* IDs arrive in commit order, which is nearly ascending. */
static size_t place_of_writer(const struct writers *w, uint64_t id)
{
	size_t at = w->n;

	while (at > 0 && w->known[at - 1] >= id)
		at--;
	return at;
}

static bool is_listed(const struct writers *w, uint64_t id)
{
	const size_t at = place_of_writer(w, id);

	return at < w->n && w->known[at] == id;
}

static void add_writer(struct writers *w, uint64_t id)
{
	if (id < w->horizon || is_listed(w, id))
		return;
	/* Something runs for very long there. */
	if (w->n == WRITERS_KNOWN)
		forget_writers(w, w->known[WRITERS_KNOWN / 2] + 1);
	if (id < w->horizon)
		return;
	const size_t at = place_of_writer(w, id);

	memmove(w->known + at + 1, w->known + at,
		(w->n++ - at) * sizeof w->known[0]);
	w->known[at] = id;
}

void pg_writers_add_own(struct writers *w, const struct writers_own *own)
{
	add_writer(w, own->id);
	if (w->n_own == WRITERS_OWN)
		memmove(w->own, w->own + 1, --w->n_own * sizeof w->own[0]);
	w->own[w->n_own++] = *own;
}

void pg_writers_add_subtxn(struct writers *w, uint64_t parent, uint32_t id)
{
	if (id >= FIRST_ID && whole_id(w, id) > parent)
		add_writer(w, whole_id(w, id));
}

static void come_back(struct writers *w, uint64_t id)
{
	for (size_t i = 0; i < w->n_own; i++) {
		if (w->own[i].id != id)
			continue;
		uint64_t horizon = w->own[i].horizon;
		w->n_own -= i + 1;
		memmove(w->own, w->own + i + 1, w->n_own * sizeof w->own[0]);
		forget_writers(w, horizon);
		return;
	}
}

void pg_writers_learn(struct writers *w, struct bytes ids)
{
	struct value_reader in = value_reader(ids);

	while (in.at != in.end && !in.is_bad) {
		uint64_t id = whole_id(w, (uint32_t)value_read_varint(&in));
		add_writer(w, id);
		come_back(w, id);
	}
}

bool pg_writers_have_own(const struct writers *w, struct bytes ids)
{
	struct value_reader in = value_reader(ids);

	while (in.at != in.end && !in.is_bad) {
		uint64_t id = whole_id(w, (uint32_t)value_read_varint(&in));

		for (size_t i = 0; i < w->n_own; i++)
			if (w->own[i].id == id)
				return true;
	}
	return false;
}

bool pg_writers_know(const struct writers *w, uint32_t id)
{
	uint64_t whole = whole_id(w, id);

	return id < FIRST_ID || whole < w->horizon || is_listed(w, whole);
}

void pg_writers_print(const struct writers *w, char horizon[16],
		      struct sql *known)
{
	/* Written backward: one printf for each ID would cost more than the
	 * rest of a small transaction. */
	char list[WRITERS_KNOWN * sizeof "4294967295" + 1];
	char *at = list + sizeof list;
	uint32_t id = (uint32_t)w->horizon;

	snprintf(horizon, 16, "%" PRIu32, id < FIRST_ID ? FIRST_ID : id);
	*--at = '\0';
	for (size_t i = w->n; i-- > 0;) {
		*--at = ',';
		id = (uint32_t)w->known[i];
		do
			*--at = (char)('0' + id % 10);
		while (id /= 10);
	}
	sql_add(known, "{%s", at);
}
