#include "node/task/capture/window.h"

#include "base/check.h"

void window_free(struct window *w)
{
	for (size_t i = 0; i < LIMIT_CAPTURE_WINDOW_COUNT; i++)
		value_buf_free(&w->list[i].to);
	*w = (struct window){0};
}

void window_clear(struct window *w)
{
	window_pop(w, w->n);
	w->trip_us = 0; /* The leader may be another one now. */
}

/* Longer times include the wait for earlier batches, which a larger window
 * would only increase. */
void window_note_trip(struct window *w, int64_t took_us)
{
	if (took_us > 0 && (!w->trip_us || took_us < w->trip_us))
		w->trip_us = took_us;
}

bool window_has_room(const struct window *w)
{
	const uint64_t scale =
		1 + (uint64_t)w->trip_us / 1000 / LIMIT_CAPTURE_WINDOW_MS;

	return w->n < LIMIT_CAPTURE_WINDOW_COUNT &&
	       w->bytes < LIMIT_WINDOW_BYTES &&
	       w->bytes < scale * LIMIT_CAPTURE_WINDOW_BYTES &&
	       w->n_changes < scale * LIMIT_CAPTURE_WINDOW_CHANGES;
}

struct flight *window_at(struct window *w, size_t i)
{
	CHECK(i < LIMIT_CAPTURE_WINDOW_COUNT);
	return &w->list[(w->first + i) % LIMIT_CAPTURE_WINDOW_COUNT];
}

struct flight *window_push(struct window *w, int64_t now_us)
{
	CHECK(w->n < LIMIT_CAPTURE_WINDOW_COUNT);
	struct flight *f = window_at(w, w->n++);
	struct value_buf to = f->to;

	to.len = 0;
	*f = (struct flight){.from_us = now_us, .to = to};
	w->previous_us = w->newest_us;
	w->newest_us = now_us;
	return f;
}

/* An entry costs every node an fsync and several context switches, however
 * little it holds. So the next small batch follows when all earlier ones are
 * committed, or after WINDOW_SPACING_US for each one that is not. On a fast
 * network that leaves one batch in flight. With a long round trip, the number
 * in flight and the added delay both grow only with its square root.
 *
 * When commits are further apart than the spacing, the result will be there
 * before the next one. Waiting for it would cost a wake-up and save nothing. */
int64_t window_delay_us(struct window *w, size_t full_bytes, int64_t now_us)
{
	int64_t n_pending = 0;

	for (size_t i = 0; i < w->n; i++)
		n_pending += !window_at(w, i)->is_known;
	if (n_pending == 0 || window_at(w, w->n - 1)->bytes >= full_bytes)
		return 0;
	if (n_pending == 1 &&
	    w->newest_us - w->previous_us >= WINDOW_SPACING_US)
		return 0;
	const int64_t due_us = w->newest_us + n_pending * WINDOW_SPACING_US;

	return due_us > now_us ? due_us - now_us : 0;
}

void window_pop(struct window *w, size_t n)
{
	CHECK(n <= w->n);
	for (size_t i = 0; i < n; i++) {
		w->bytes -= window_at(w, i)->bytes;
		w->n_changes -= window_at(w, i)->n_changes;
	}
	w->n -= n;
	/* Positions can be large, so the buffers that are in use are reused. */
	w->first = w->n ? (w->first + n) % LIMIT_CAPTURE_WINDOW_COUNT : 0;
}

bool window_fate(struct window *w, const struct task_fate *fate)
{
	for (size_t i = 0; i < w->n; i++) {
		struct flight *f = window_at(w, i);

		if (f->ticket != fate->ticket)
			continue;
		f->is_known = true;
		f->code = fate->code;
		f->index = fate->code ? 0 : fate->index;
		return true;
	}
	return false;
}

void window_expire(struct window *w, int64_t now_us)
{
	for (size_t i = 0; i < w->n; i++) {
		struct flight *f = window_at(w, i);

		if (f->is_known || now_us < f->deadline_us)
			continue;
		f->is_known = true;
		f->code = ERR_UNKNOWN_FATE;
	}
}

bool window_is_known(struct window *w)
{
	for (size_t i = 0; i < w->n; i++)
		if (!window_at(w, i)->is_known)
			return false;
	return true;
}

bool window_is_torn(struct window *w)
{
	for (size_t i = 0; i < w->n; i++) {
		const struct flight *f = window_at(w, i);

		if (f->is_known && f->code)
			return true;
	}
	return false;
}

uint64_t window_last_index(struct window *w)
{
	uint64_t last = 0;

	for (size_t i = 0; i < w->n; i++)
		if (window_at(w, i)->index > last)
			last = window_at(w, i)->index;
	return last;
}

size_t window_taken(struct window *w, struct bytes position)
{
	for (size_t i = w->n; i > 0; i--) {
		const struct value_buf *to = &window_at(w, i - 1)->to;

		if (bytes_compare(value_buf_view(to), position) == 0)
			return i;
	}
	return 0;
}
