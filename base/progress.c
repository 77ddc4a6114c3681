#include "base/progress.h"

#include "base/thread.h"

static _Thread_local _Atomic int64_t *watched_us;

void progress_watch(_Atomic int64_t *noted_us)
{
	watched_us = noted_us;
}

void progress_note(void)
{
	if (watched_us)
		atomic_store_explicit(watched_us, thread_now_us(),
				      memory_order_relaxed);
}
