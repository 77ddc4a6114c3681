#include "cluster/replica/internal.h"

/* How many bytes the state machine is behind, without a size per entry:
 * watermarks of (index, bytes so far), one a commit. */

void lag_add(struct replica *r, raft_index to, uint64_t bytes)
{
	struct lag *l = &r->lag;

	l->total += bytes;
	if (l->n == LAG_WATERMARKS) {
		/* Coarser at the newest end: counted as applied a bit later. */
		l->list[(l->head + l->n - 1) % LAG_WATERMARKS] =
			(struct lag_watermark){to, l->total};
		return;
	}
	l->list[(l->head + l->n++) % LAG_WATERMARKS] =
		(struct lag_watermark){to, l->total};
}

void lag_applied(struct replica *r, raft_index index)
{
	struct lag *l = &r->lag;

	while (l->n > 0 && l->list[l->head].index <= index) {
		l->applied = l->list[l->head].bytes;
		l->head = (l->head + 1) % LAG_WATERMARKS;
		l->n--;
	}
}
