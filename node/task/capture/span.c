#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/capture/inner.h"
#include "node/task/peer_progress.h"
#include "proto/definition.pb-c.h"

/* What a target refuses may be void by now, and it has not said so yet. */
enum { REFUSED_US = 1000 * 1000 };

static void drop_oldest_span(struct capture *c)
{
	const struct capture_span oldest = c->spans[0];

	c->n_spans--;
	memmove(c->spans, c->spans + 1, c->n_spans * sizeof *c->spans);
	c->spans[c->n_spans] = oldest; /* its memory */
}

void capture_spans_taken(struct capture *c, const struct flight *f)
{
	if (!f->span_table)
		return;
	/* A connector tells few ahead, and gives them up where nobody comes to
	 * them: of more than these the oldest are void. */
	if (c->n_spans == CAPTURE_SPANS)
		drop_oldest_span(c);
	struct capture_span *s = &c->spans[c->n_spans++];
	s->table_id = f->span_table;
	s->index = f->index;
	s->taken_us = capture_now(c);
	value_buf_set(&s->to, value_buf_view(&f->to));
}

int capture_spans_step(struct capture *c, struct err *e)
{
	const struct connector *k = c->spec->connector;
	const struct task_ports *p = c->ports;

	while (c->n_spans) {
		const struct capture_span *s = &c->spans[0];
		const struct catalog_table *t =
			catalog_table(c->spec->catalog, s->table_id);
		uint32_t sync_id = t ? t->sync->id : 0;

		if (p->arrived(p->ctx, sync_id) >= s->index) {
			int rc = k->capture.arrived(c->handle,
						    value_buf_view(&s->to), e);
			if (rc)
				return rc;
			drop_oldest_span(c);
		} else if (capture_now(c) - s->taken_us > REFUSED_US &&
			   (p->is_hindered(p->ctx, sync_id) ||
			    (t && t->table->has_joined &&
			     peers_failing(p, t)))) {
			k->capture.withdraw(c->handle, s->table_id);
			c->n_spans = 0;
		} else {
			return 0;
		}
	}
	return 0;
}
