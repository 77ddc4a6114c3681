/* The trace of a copy (trace.h) asks its table in the task's own session. */
#include "node/task/apply/inner.h"
#include "node/task/apply/trace.h"

/* One table that a trace asks. */
struct tracing {
	struct apply *a;
	size_t at;
};

static int find_traced_row(void *ctx, struct bytes key, uint64_t *digest)
{
	const struct tracing *t = ctx;
	struct apply *a = t->a;
	const struct connector_table *table = &a->tables.list[t->at];
	const struct apply_row row = {.table = table,
				      .change = {.op = CHANGE_ABSENT,
						 .table_id = table->table->id,
						 .key = key}};
	struct err e = {0};

	int rc = a->spec->connector->apply.find(
		a->handle, slices_rows(a, &row, 1), digest, &e);
	if (rc != ERR_DATA)
		return rc;
	*digest = 0; /* its column takes no such key */
	return 0;
}

static int count_rows(void *ctx, uint64_t *n)
{
	const struct tracing *t = ctx;
	struct err e = {0};

	return t->a->spec->connector->apply.count(t->a->handle, t->at, n, &e);
}

static struct trace_table trace_table_of(struct tracing *t)
{
	const struct task_ports *p = t->a->ports;

	return (struct trace_table){t, find_traced_row, count_rows,
				    p->now_us(p->ctx)};
}

int traces_check(struct apply *a, size_t at, struct trace *t, uint64_t touch)
{
	struct tracing tracing = {a, at};
	const struct trace_table table = trace_table_of(&tracing);

	return trace_check(t, &table, touch);
}

int traces_take(struct apply *a, size_t at, struct trace *t)
{
	struct tracing tracing = {a, at};
	const struct trace_table table = trace_table_of(&tracing);

	return trace_take(t, &table);
}
