#include "connectors/event/parcel.h"

#include <stdio.h>
#include <stdlib.h>

enum { BLOCK_BYTES = 64 * 1024 };

void parcel_init(struct parcel *p)
{
	arena_init(&p->arena, BLOCK_BYTES);
}

void parcel_clear(struct parcel *p)
{
	event_close(p->maker);
	arena_free(&p->arena);
	free(p->list);
	*p = (struct parcel){0};
}

static int add_row(struct parcel *p, const struct apply_row *row,
		   struct event_place behind, struct err *e)
{
	struct event_messages made = {0};
	int rc = event_make(p->maker, row, &p->arena, &made, e);

	for (size_t i = 0; rc == 0 && i < made.n; i++) {
		if (event_place_compare(&made.list[i].place, &behind) <= 0)
			continue;
		rc = p->weigh(p->ctx, &made.list[i], e);
		p->list = mem_room(p->list, p->n, &p->cap, sizeof *p->list);
		p->list[p->n++] = made.list[i];
	}
	return rc;
}

int parcel_fill(struct parcel *p, const struct apply_group *g,
		struct event_place behind, struct apply_rejects *rejects,
		struct err *e)
{
	struct err why = {0};

	arena_clear(&p->arena);
	p->n = 0;
	for (size_t i = 0; i < g->n; i++) {
		const int rc = add_row(p, &g->rows[i], behind, &why);

		if (rc == 0)
			continue;
		if (rc != ERR_DATA)
			return err_copy(e, &why);
		/* The broker's limit may have been raised since. */
		struct apply_reject r = {
			.row = i, .code = ERR_DATA, .is_remembered = true};
		snprintf(r.text, sizeof r.text, "%s", why.text);
		apply_rejects_add(rejects, &r);
	}
	return rejects->n ? err_set(e, ERR_DATA, "%s", rejects->list[0].text)
			  : 0;
}
