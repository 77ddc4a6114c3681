#include "base/check.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/link.h"

int link_open(struct link *l, const struct connector_target *t, struct err *e)
{
	l->runner = t->secrets->ctx;
	l->w = l->runner->w;
	l->d = &l->w->dbs[t->connection->id];
	l->boot = l->d->boot;
	if (l->d->down_until_us > l->w->now_us)
		return err_set(e, ERR_NETWORK, "the database is down");
	return 0;
}

int link_check(struct link *l, struct err *e)
{
	struct database *d = l->d;

	if (d->down_until_us > l->w->now_us || l->boot != d->boot)
		return err_set(e, ERR_NETWORK, "the connection broke");
	if (!l->w->is_calm && world_chance(l->w, 0.01))
		return err_set(e, ERR_NETWORK, "the connection broke");
	return 0;
}

void link_add(struct change_writer *w, const struct op *op, enum change_op as)
{
	struct value v[2];
	uint32_t n = as == CHANGE_DELETE || as == CHANGE_TRUNCATE ? 0 : 2;
	struct value_reader r = value_reader(op->values);

	for (uint32_t i = 0; i < n; i++)
		CHECK(value_read(&r, &v[i]));
	change_add(w, &(struct change_row){.op = as,
					   .table_id = op->table_id,
					   .key = op->key,
					   .values = v,
					   .n_values = n});
}

const struct connector connector_sim = {
	.type = "sim",
	.traits = {.has_transactions = true, .stores_checkpoint = true},
	.capture.open = sim_capture_open,
	.capture.start = sim_capture_start,
	.capture.poll = sim_capture_poll,
	.capture.confirm = sim_capture_confirm,
	.capture.figures = sim_capture_figures,
	.capture.interrupt = sim_capture_interrupt,
	.capture.close = sim_capture_close,
	.apply.open = sim_apply_open,
	.apply.submit = sim_apply_write,
	.apply.can_speculate = true,
	.apply.commit = sim_apply_commit,
	.apply.abort = sim_apply_rollback,
	.apply.local_changes.has_marks = sim_apply_has_marks,
	.apply.local_changes.learn = sim_apply_learn,
	.apply.interrupt = sim_apply_interrupt,
	.apply.close = sim_apply_close,
};
