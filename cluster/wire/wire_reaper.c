#include "cluster/wire/wire_reaper.h"

#include <stdlib.h>

#include "base/check.h"

static void *reaper_main(void *arg)
{
	struct wire_reaper *r = arg;

	thread_lock(&r->lock);
	while (r->head || !r->is_closing) {
		struct wire_dead *dead = r->head;

		if (!dead) {
			CHECK(pthread_cond_wait(&r->changed, &r->lock) == 0);
			continue;
		}
		r->head = dead->next;
		thread_unlock(&r->lock);
		wire_stream_free(dead->stream);
		free(dead);
		thread_lock(&r->lock);
	}
	thread_unlock(&r->lock);
	return NULL;
}

int wire_reaper_start(struct wire_reaper *r, struct err *e)
{
	*r = (struct wire_reaper){0};
	CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
	CHECK(pthread_cond_init(&r->changed, NULL) == 0);
	r->has_lock = true;
	return thread_start(&r->thread, "wire-reaper", reaper_main, r, e);
}

void wire_reaper_give(struct wire_reaper *r, struct wire_stream *s)
{
	if (!s)
		return;
	struct wire_dead *dead = mem_alloc(sizeof *dead);
	thread_lock(&r->lock);
	*dead = (struct wire_dead){r->head, s};
	r->head = dead;
	CHECK(pthread_cond_signal(&r->changed) == 0);
	thread_unlock(&r->lock);
}

void wire_reaper_stop(struct wire_reaper *r)
{
	if (!r->has_lock)
		return;
	thread_lock(&r->lock);
	r->is_closing = true;
	CHECK(pthread_cond_signal(&r->changed) == 0);
	thread_unlock(&r->lock);
	thread_join(&r->thread);
	CHECK(!r->head);
	CHECK(pthread_cond_destroy(&r->changed) == 0);
	CHECK(pthread_mutex_destroy(&r->lock) == 0);
	r->has_lock = false;
}
