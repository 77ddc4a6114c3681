#include "node/ground/decided.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/thread.h"

void decided_init(struct decided *d, size_t bytes_max)
{
	*d = (struct decided){.bytes_max = bytes_max};
	atomic_init(&d->index, 0);
	atomic_init(&d->floor, 0);
	atomic_init(&d->n_letters, 0);
	atomic_init(&d->letters_index, 0);
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	thread_cond_init(&d->saved);
}

static struct decided_outcome *outcome_at(struct decided *d, size_t i)
{
	return &d->outcomes[(d->head + i) % d->cap];
}

static void drop_oldest(struct decided *d)
{
	struct decided_outcome *o = outcome_at(d, 0);

	d->bytes -= o->blob->len;
	d->low = o->index;
	blob_unref(o->blob);
	d->head = (d->head + 1) % d->cap;
	d->n--;
}

static void drop_all(struct decided *d)
{
	while (d->n)
		drop_oldest(d);
	for (size_t i = 0; i <= CATALOG_CONNECTIONS; i++) {
		blob_unref(d->positions[i]);
		d->positions[i] = NULL;
		d->positions_at[i] = 0;
	}
	view_unref(d->view);
	d->view = NULL;
}

void decided_clear(struct decided *d)
{
	drop_all(d);
	free(d->outcomes);
	free(d->readers);
	pthread_cond_destroy(&d->saved);
	pthread_mutex_destroy(&d->lock);
	*d = (struct decided){0};
}

/* -- writer ---------------------------------------------------------------- */
void decided_reset(struct decided *d, uint64_t index, struct view *view)
{
	pthread_mutex_lock(&d->lock);
	drop_all(d);
	d->view = view;
	d->low = d->durable = d->forgotten = index;
	d->readers_from = d->readers_to = index;
	d->n_refusals = 0;
	pthread_mutex_unlock(&d->lock);
	atomic_store(&d->index, index);
}

static void grow_outcomes(struct decided *d)
{
	size_t cap = d->cap ? 2 * d->cap : 256;
	struct decided_outcome *fresh = mem_alloc(cap * sizeof(*fresh));

	for (size_t i = 0; i < d->n; i++)
		fresh[i] = *outcome_at(d, i);
	free(d->outcomes);
	d->outcomes = fresh;
	d->cap = cap;
	d->head = 0;
}

/* What is not on disk yet has nowhere else to be read. */
static void shrink_outcomes(struct decided *d)
{
	while (d->n && d->bytes > d->bytes_max &&
	       outcome_at(d, 0)->index <= d->durable)
		drop_oldest(d);
}

void decided_add(struct decided *d, uint64_t index, struct bytes outcome)
{
	struct blob *blob = blob_copy(outcome.data, outcome.len);

	pthread_mutex_lock(&d->lock);
	CHECK(index > d->low &&
	      (!d->n || index > outcome_at(d, d->n - 1)->index));
	if (d->n == d->cap)
		grow_outcomes(d);
	*outcome_at(d, d->n) = (struct decided_outcome){index, blob};
	d->n++;
	d->bytes += blob->len;
	shrink_outcomes(d);
	pthread_mutex_unlock(&d->lock);
}

void decided_note_readers(struct decided *d, uint64_t index, uint32_t readers)
{
	pthread_mutex_lock(&d->lock);
	if (!d->readers)
		d->readers = mem_alloc(DECIDED_READERS);
	if (index != d->readers_to + 1)
		d->readers_from = index - 1;
	d->readers_to = index;
	if (index - d->readers_from > DECIDED_READERS)
		d->readers_from = index - DECIDED_READERS;
	d->readers[index % DECIDED_READERS] = readers <= CATALOG_CONNECTIONS
						      ? (uint8_t)readers
						      : DECIDED_FOR_NONE;
	pthread_mutex_unlock(&d->lock);
}

void decided_set_position(struct decided *d, uint32_t task_id, uint64_t index,
			  struct bytes position)
{
	struct blob *fresh =
		position.data ? blob_copy(position.data, position.len) : NULL;

	const uint32_t id = task_connection(task_id);
	pthread_mutex_lock(&d->lock);
	struct blob *old = d->positions[id];
	d->positions[id] = fresh;
	d->positions_at[id] = index;
	pthread_mutex_unlock(&d->lock);
	blob_unref(old);
}

void decided_refuse(struct decided *d, uint64_t index, int code,
		    const char *text)
{
	pthread_mutex_lock(&d->lock);
	struct decided_refusal *r =
		&d->refusals[d->n_refusals++ % DECIDED_REFUSALS];
	if (r->index > d->forgotten)
		d->forgotten = r->index;
	r->index = index;
	r->code = code;
	snprintf(r->text, sizeof(r->text), "%s", text);
	pthread_mutex_unlock(&d->lock);
}

void decided_set_view(struct decided *d, struct view *view)
{
	pthread_mutex_lock(&d->lock);
	struct view *old = d->view;
	d->view = view;
	pthread_mutex_unlock(&d->lock);
	view_unref(old);
}

void decided_publish(struct decided *d, uint64_t index)
{
	atomic_store(&d->index, index);
}

void decided_durable(struct decided *d, uint64_t index)
{
	pthread_mutex_lock(&d->lock);
	d->durable = index;
	shrink_outcomes(d);
	pthread_cond_broadcast(&d->saved);
	pthread_mutex_unlock(&d->lock);
}

/* -- any thread ------------------------------------------------------------ */
struct view *decided_view(struct decided *d)
{
	pthread_mutex_lock(&d->lock);
	struct view *view = d->view ? view_ref(d->view) : NULL;
	pthread_mutex_unlock(&d->lock);
	return view;
}

/* The place of the first one at or behind the index. */
static size_t find_outcome(struct decided *d, uint64_t index)
{
	size_t low = 0, high = d->n;

	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (outcome_at(d, middle)->index < index)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool decided_outcome(struct decided *d, uint64_t index, struct blob **out)
{
	pthread_mutex_lock(&d->lock);
	bool is_known = index > d->low;
	*out = NULL;
	if (is_known && d->n) {
		size_t i = find_outcome(d, index);
		if (i < d->n && outcome_at(d, i)->index == index)
			*out = blob_ref(outcome_at(d, i)->blob);
	}
	pthread_mutex_unlock(&d->lock);
	return is_known;
}

uint64_t decided_skip(struct decided *d, uint64_t after, uint64_t limit,
		      connection_set sources)
{
	enum { STEPS_MAX = 1 << 16 }; /* under one lock */

	pthread_mutex_lock(&d->lock);
	if (limit > d->readers_to)
		limit = d->readers_to;
	if (limit > after + STEPS_MAX)
		limit = after + STEPS_MAX;
	for (; after >= d->readers_from && after < limit; after++) {
		const uint8_t readers =
			d->readers[(after + 1) % DECIDED_READERS];

		if (readers == DECIDED_FOR_ALL ||
		    (readers != DECIDED_FOR_NONE &&
		     (sources & catalog_bit(readers))))
			break;
	}
	pthread_mutex_unlock(&d->lock);
	return after;
}

struct blob *decided_position(struct decided *d, uint32_t task_id,
			      uint64_t *index)
{
	const uint32_t id = task_connection(task_id);
	pthread_mutex_lock(&d->lock);
	/* What was published has set its position before; what has set one and
	 * was not published yet counts, too. */
	*index = atomic_load(&d->index);
	if (*index < d->positions_at[id])
		*index = d->positions_at[id];
	struct blob *position = d->positions[id];
	if (position)
		blob_ref(position);
	pthread_mutex_unlock(&d->lock);
	return position;
}

uint64_t decided_saved(struct decided *d)
{
	pthread_mutex_lock(&d->lock);
	uint64_t index = d->durable;
	pthread_mutex_unlock(&d->lock);
	return index;
}

static bool wait_until_durable(struct decided *d, uint64_t index,
			       int64_t until_us)
{
	bool has_time = true;

	pthread_mutex_lock(&d->lock);
	while (d->durable < index && has_time)
		has_time = thread_wait_until(&d->saved, &d->lock, until_us);
	bool is_there = d->durable >= index;
	pthread_mutex_unlock(&d->lock);
	return is_there;
}

/* The hook hurries only the entries that the store already has. So it is called
 * again until the entry has been decided. */
bool decided_wait(struct decided *d, uint64_t index, int64_t wait_us)
{
	enum { HURRY_AGAIN_US = 5000 };
	const int64_t until_us = thread_now_us() + wait_us;

	while (d->hurry && decided_saved(d) < index) {
		const bool is_decided = atomic_load(&d->index) >= index;
		const int64_t again_us = thread_now_us() + HURRY_AGAIN_US;

		d->hurry(d->hurry_ctx);
		if (is_decided || again_us >= until_us)
			break;
		(void)wait_until_durable(d, index, again_us);
	}
	return wait_until_durable(d, index, until_us);
}

bool decided_refusal(struct decided *d, uint64_t index,
		     struct decided_refusal *out)
{
	bool is_refused = false;

	pthread_mutex_lock(&d->lock);
	for (size_t i = 0; i < DECIDED_REFUSALS && !is_refused; i++) {
		is_refused = d->refusals[i].index == index && index;
		if (is_refused)
			*out = d->refusals[i];
	}
	pthread_mutex_unlock(&d->lock);
	return is_refused;
}

bool decided_is_forgotten(struct decided *d, uint64_t index)
{
	pthread_mutex_lock(&d->lock);
	bool is_forgotten = index <= d->forgotten;
	pthread_mutex_unlock(&d->lock);
	return is_forgotten;
}
