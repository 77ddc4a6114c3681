#include "cluster/replica/forward.h"

#include <string.h>

static struct forward_watermark *watermark_of(struct forward_watermarks *m,
					      uint64_t boot)
{
	for (size_t i = 0; i < FORWARD_BOOTS; i++) {
		struct forward_watermark *w = &m->list[i];

		if (w->boot == 0)
			w->boot = boot;
		if (w->boot == boot)
			return w;
	}
	memmove(&m->list[0], &m->list[1],
		(FORWARD_BOOTS - 1) * sizeof(m->list[0]));
	m->list[FORWARD_BOOTS - 1] = (struct forward_watermark){.boot = boot};
	return &m->list[FORWARD_BOOTS - 1];
}

bool forward_watermarks_take(struct forward_watermarks *m, uint64_t boot,
			     uint64_t seq)
{
	struct forward_watermark *w;

	if (boot == 0 || seq == 0)
		return false; /* no process of ours says that */
	w = watermark_of(m, boot);
	if (seq <= w->seq)
		return false;
	w->seq = seq;
	return true;
}
