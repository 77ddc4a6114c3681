#include "tests/sim/product/quota.h"

#include "node/task/peer_progress.h"

enum { ROW_BYTES = 250, STATE_UNIT_BYTES = 4 << 10, LOG_UNIT_BYTES = 8 << 10 };

static uint64_t count_retained_batches(const struct member *m)
{
	const uint64_t low = tasks_low_index(&m->control.tasks);
	uint64_t bytes = 0;

	for (uint64_t i = m->applied; i > low; i--)
		if (m->w->log[i].view.kind == COMMAND_BATCH)
			bytes += m->w->log[i].payload->len;
	return bytes;
}

static struct task_stores measure_stores(void *ctx)
{
	const struct runner *r = ctx;
	struct world *w = r->w;
	const struct task_stores s = {
		.log = {count_retained_batches(r->m),
			(uint64_t)LOG_UNIT_BYTES << w->seed % 4, r->m->applied},
		.state = {r->m->control.ledger.figures.n_rows * ROW_BYTES,
			  (uint64_t)STATE_UNIT_BYTES << w->seed / 4 % 4,
			  r->m->applied}};

	w->counts.tight_logs += store_reaches(s.log, LIMIT_TIGHT_PERCENT);
	w->counts.tight_states += store_reaches(s.state, LIMIT_TIGHT_PERCENT);
	return s;
}

static void read_progress(void *ctx, uint32_t sync_id,
			  struct sync_progress *out)
{
	const struct runner *r = ctx;
	struct progress_query q = {.tasks = &r->m->control.tasks,
				   .catalog = r->catalog,
				   .source_id = task_connection(r->spec.id),
				   .sync_id = sync_id,
				   .out = out};

	peers_read_progress(&r->m->kv, &q);
}

void quota_equip(struct task_ports *p)
{
	p->stores = measure_stores;
	p->progress = read_progress;
}

/* Only a batch is worth a report, or reports would cause each other. */
bool quota_awaits_checkpoint(struct runner *r)
{
	const struct task *t = tasks_find(&r->m->control.tasks, r->spec.id);
	uint64_t applied, upto;

	apply_progress(r->apply, &applied, &upto);
	for (; t && upto > t->upto; upto--)
		if (r->w->log[upto].view.kind == COMMAND_BATCH)
			return true;
	return false;
}
