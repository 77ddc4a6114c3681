#include "cluster/replica/forward.h"

#include <string.h>

static struct forward_watermark *mark_of(struct forward_watermarks *m,
					 uint64_t boot)
{
	for (size_t i = 0; i < FORWARD_BOOTS; i++) {
		struct forward_watermark *mark = &m->marks[i];

		if (mark->boot == 0)
			mark->boot = boot;
		if (mark->boot == boot)
			return mark;
	}
	memmove(&m->marks[0], &m->marks[1],
		(FORWARD_BOOTS - 1) * sizeof(m->marks[0]));
	m->marks[FORWARD_BOOTS - 1] = (struct forward_watermark){.boot = boot};
	return &m->marks[FORWARD_BOOTS - 1];
}

bool forward_watermarks_take(struct forward_watermarks *m, uint64_t boot,
			     uint64_t seq)
{
	struct forward_watermark *mark;

	if (boot == 0 || seq == 0)
		return false; /* no process of ours says that */
	mark = mark_of(m, boot);
	if (seq <= mark->seq)
		return false;
	mark->seq = seq;
	return true;
}
