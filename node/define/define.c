/* Runs the stages that follow parsing. Parsing is a separate call, because
 * synodctl also runs it without a cluster. */
#include "node/define/define.h"

#include "node/define/check/check.h"
#include "node/define/plan/plan.h"

enum { PLAN_ARENA_BYTES = 65536 };

static int run_stages(struct compile *c, struct err *e)
{
	const bool replicates = !c->text->is_diff;

	if (!resolve_definition(c))
		return 0;
	/* Even if a connection is down, one plan lists what the others need. */
	if (replicates)
		check_definition(c);
	if (c->is_broken)
		return 0;
	/* A check can exclude tables, so the definition is final only now. */
	const int rc = resolve_finish(c, e);

	if (rc)
		return rc;
	c->plan->definition = c->out;
	if (!replicates)
		return 0;
	plan_compare(c);
	check_source_costs(c);
	return 0;
}

int define_plan(const struct define_text *d, const struct define_env *env,
		struct define_plan *out, struct config_problems *problems,
		struct err *e)
{
	struct compile c = {.text = d,
			    .env = env,
			    .plan = out,
			    .problems = problems,
			    .arena = &out->arena};

	*out = (struct define_plan){0};
	arena_init(&out->arena, PLAN_ARENA_BYTES);
	compile_open(&c);
	const int rc = run_stages(&c, e);

	/* A plan that has stopped early still has findings to show. */
	plan_sort(out);
	plan_fold_sites(&c);
	compile_close(&c);
	return rc;
}
