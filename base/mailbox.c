#include "base/mailbox.h"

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
	bool was_empty = m->head == NULL;
	n->next = NULL;
	*m->tail = n;
	m->tail = &n->next;
	m->bytes += n->size_bytes;
	/* Under the lock, against the habit: so no wake runs any more once
	 * mailbox_close has returned, and its ctx may die. */
	if (was_empty && m->wake)
		m->wake(m->wake_ctx);
	mailbox_unlock(m);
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

void mailbox_close(struct mailbox *m)
{
	mailbox_lock(m);
	m->is_closed = true;
	mailbox_unlock(m);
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
