/* What the kind of a connection is like, as far as a plan has to know it. */
#include "node/define_compile.h"
#include "proto/level.h"

void compile_untold(struct compile *c, const struct define_connection *k,
		    Synod__Definition__Connection *out)
{
	const struct connector_traits *t = &k->connector->traits;
	uint32_t untold = (t->tells_inserts ? 0u : UNTOLD_INSERTS) |
			  (t->tells_cascades ? 0u : UNTOLD_CASCADES);

	out->untold = untold & ~catalog_untold(out);
	if (out->untold && c->env->level < LEVEL_UNTOLD)
		config_problem_add(c->problems, k->key->place, PROBLEM_CONFLICT,
				   "connection '%.64s': type %s needs a "
				   "cluster whose nodes are all upgraded",
				   k->name, k->type);
}
