/* How a sync's existing rows get to its targets: `initial`, and what `history`
 * changes about that. */
#include "node/define/compile.h"
#include "proto/lookup.h"
#include "proto/resend.h"

Synod__Definition__Initial *compile_initial(struct compile *c,
					    const struct define_sync *s)
{
	Synod__Definition__Initial *out = arena_alloc(c->arena, sizeof *out);
	const char *authority = s->initial.authority;

	synod__definition__initial__init(out);
	out->is_off = s->initial.load == LOAD_NONE;
	out->chunk = (uint32_t)s->initial.chunk;
	if (authority)
		out->authority_id =
			compile_connection(c, authority)->definition->id;
	return out;
}

/* A bidirectional load always goes through the log. So does that of a table
 * with a target of events, whose readers want no row twice. */
void compile_history(const struct compile *c, const struct sync_work *w,
		     Synod__Definition__Table *t)
{
	if (!w->out->keeps_history || !w->old || w->old->keeps_history ||
	    w->out->is_two_way || w->out->initial->is_off ||
	    !lookup_table(w->old, t->id) || lookup_rowless(t))
		return;
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source)
			resend_request_reload(t->sides[i], c->env->level);
}
