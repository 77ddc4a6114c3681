#include "node/task/apply/conflict/conflict.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/map.h"
#include "node/task/apply/conflict/internal.h"

void conflict_stage_new(struct apply *a)
{
	a->conflict = mem_zero(1, sizeof *a->conflict);
	arena_init(&a->conflict->guard.arena, (size_t)64 << 10);
}

void conflict_stage_close(struct apply *a)
{
	overwrite_close_indirect(a);
	overwrite_close_readers(a);
}

void conflict_stage_free(struct apply *a)
{
	struct conflict_stage *s = a->conflict;

	echo_free(&s->echo);
	overwrite_free(&s->overwrite);
	map_free(s->overwrite.replayed);
	guard_reset(&s->guard);
	arena_free(&s->guard.arena);
	free(s->omits);
	free(s);
}

void conflict_omit_known(struct apply *a)
{
	stale_read_exclude(a);
	omit_known(a);
}

bool conflict_retry(struct apply *a, struct apply_rejects *rejects)
{
	if (guard_retry(a, rejects) || stale_read_retry(a, rejects))
		return true;
	return apply_uses_adapter(a) ? omit_retry_adapter(a, rejects)
				     : omit_retry(a, rejects);
}
