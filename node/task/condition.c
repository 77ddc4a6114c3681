#include "node/task/condition.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/check.h"
#include "node/script/script.h"
#include "node/task/row_names.h"
#include "proto/definition.pb-c.h"

struct condition {
	struct connector_condition base; /* first */
	pthread_mutex_t lock;            /* of the script */
	struct script *script;
	struct script_meters meters;
	int names, function;
	struct err problem; /* it does not compile */
};

static int is_condition_met(const struct connector_condition *base,
			    const struct value *values, struct err *e)
{
	struct condition *c = (struct condition *)(uintptr_t)base;
	const struct script_row row = {c->names, values};
	const struct script_call call = {
		.function = c->function, .arguments = {{.row = &row}}, .n = 1};
	struct value result = {0};

	if (c->problem.code) {
		*e = c->problem;
		return e->code;
	}
	pthread_mutex_lock(&c->lock);
	int rc = script_run(c->script, &call, &result, e);
	pthread_mutex_unlock(&c->lock);
	if (rc == ERR_DATA)
		return 0;
	return rc ? rc : result.boolean;
}

void condition_open(struct connector_table *t,
		    const struct script_meters *meters)
{
	const Synod__Definition__Side *side = t->side;

	t->condition = NULL;
	if (!side->condition[0])
		return;
	struct condition *c = mem_zero(1, sizeof *c);
	const struct script_source source = {
		.name = "it", .text = side->condition, .parameters = "row"};
	c->base.holds = is_condition_met;
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	c->script = script_new();
	if (meters) {
		c->meters = *meters;
		c->meters.failed[SCRIPT_ERROR] = NULL; /* says: not this row */
		script_meter(c->script, &c->meters);
	}
	c->names = row_names_of_side(c->script, side, &c->problem);
	if (c->names >= 0)
		(void)script_compile(c->script, &source, &c->function, NULL,
				     &c->problem);
	t->condition = &c->base;
}

void condition_close(struct connector_table *t)
{
	struct condition *c = (struct condition *)(uintptr_t)t->condition;

	t->condition = NULL;
	if (!c)
		return;
	pthread_mutex_destroy(&c->lock);
	script_free(c->script);
	free(c);
}
