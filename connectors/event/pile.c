#include "connectors/event/pile.h"

#include <stdio.h>

/* Messages may be many times as large as their rows. */
enum { PILE_BYTES = 8 << 20, BLOCK_BYTES = 256 << 10 };

struct pile {
	struct arena arena;
	struct value_buf list; /* of struct event_message */
};

static int send_pile(struct pile *p, const struct pile_sink *sink,
		     struct err *e)
{
	const size_t n = p->list.len / sizeof(struct event_message);
	const int rc =
		n ? sink->send(sink->ctx, (void *)p->list.data, n, e) : 0;

	p->list.len = 0;
	arena_clear(&p->arena);
	return rc;
}

int pile_write(struct event_maker *m, const struct pile_sink *sink,
	       const struct apply_group *g, struct apply_rejects *rejects,
	       struct err *e)
{
	struct pile p = {0};
	struct err why = {0};
	size_t at = 0;
	int rc = 0;

	arena_init(&p.arena, BLOCK_BYTES);
	for (; at < g->n && rc == 0; at++) {
		struct event_messages made;

		if (event_make(m, &g->rows[at], &p.arena, &made, &why) ||
		    sink->fit(sink->ctx, &g->rows[at], &made, &p.arena, &why))
			break;
		value_buf_put(&p.list, made.list, made.n * sizeof *made.list);
		if (p.arena.used_bytes >= PILE_BYTES)
			rc = send_pile(&p, sink, e);
	}
	if (rc == 0)
		rc = send_pile(&p, sink, e);
	value_buf_free(&p.list);
	arena_free(&p.arena);
	if (rc || !why.code)
		return rc;
	if (why.code == ERR_DATA) {
		struct apply_reject reject = {.row = at, .code = ERR_DATA};

		snprintf(reject.text, sizeof reject.text, "%s", why.text);
		apply_rejects_add(rejects, &reject);
		for (size_t i = 0; i < at; i++)
			g->is_written[i] = true;
	}
	return err_set(e, why.code, "%s", why.text);
}
