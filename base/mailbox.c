#include "base/mailbox.h"

#include <sched.h>

#include "base/check.h"

static void mailbox_lock(struct mailbox *m)
{
	CHECK(pthread_mutex_lock(&m->lock) == 0);
}

static void mailbox_unlock(struct mailbox *m)
{
	CHECK(pthread_mutex_unlock(&m->lock) == 0);
}

void mailbox_init(struct mailbox *m, size_t bytes_max, void (*wake)(void *),
		  void *wake_ctx)
{
	*m = (struct mailbox){
		.bytes_max = bytes_max,
		.wake = wake,
		.wake_ctx = wake_ctx,
	};
	m->tail = &m->head;
	CHECK(pthread_mutex_init(&m->lock, NULL) == 0);
}

static bool note_fits(const struct mailbox *m, const struct note *n)
{
	return m->bytes <= m->bytes_max &&
	       n->size_bytes <= m->bytes_max - m->bytes;
}

static bool post_note(struct mailbox *m, struct note *n, bool is_bounded)
{
	mailbox_lock(m);
	if (m->is_closed || (is_bounded && !note_fits(m, n))) {
		mailbox_unlock(m);
		return false;
	}
	const bool must_wake = m->head == NULL && m->wake;
	n->next = NULL;
	*m->tail = n;
	m->tail = &n->next;
	m->bytes += n->size_bytes;
	if (must_wake)
		atomic_fetch_add(&m->n_waking, 1);
	mailbox_unlock(m);
	/* An owner that was woken under the lock would at once block on it. */
	if (must_wake) {
		m->wake(m->wake_ctx);
		atomic_fetch_sub(&m->n_waking, 1);
	}
	return true;
}

bool mailbox_post(struct mailbox *m, struct note *n)
{
	return post_note(m, n, true);
}

bool mailbox_post_always(struct mailbox *m, struct note *n)
{
	return post_note(m, n, false);
}

struct note *mailbox_take(struct mailbox *m)
{
	mailbox_lock(m);
	struct note *notes = m->head;
	m->head = NULL;
	m->tail = &m->head;
	m->bytes = 0;
	mailbox_unlock(m);
	return notes;
}

bool mailbox_is_empty(struct mailbox *m)
{
	mailbox_lock(m);
	const bool is_empty = m->head == NULL;
	mailbox_unlock(m);
	return is_empty;
}

void mailbox_close(struct mailbox *m)
{
	mailbox_lock(m);
	m->is_closed = true;
	mailbox_unlock(m);
	while (atomic_load(&m->n_waking) > 0)
		sched_yield();
}

void mailbox_destroy(struct mailbox *m)
{
	/* A poster may still be inside its unlock: let it out first. */
	mailbox_lock(m);
	CHECK(m->is_closed);
	CHECK(m->head == NULL);
	mailbox_unlock(m);
	CHECK(pthread_mutex_destroy(&m->lock) == 0);
}
