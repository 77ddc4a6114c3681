#include "node/task/reconcile/engine/missed.h"

#include "base/phrase.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/key_index.h"
#include "node/task/reconcile/engine/context.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* A notice that the state does not show by then was lost. */
enum { MISSED_REPEAT_US = 1000 * 1000 };

/* -- targets --------------------------------------------------------------- */
static void read_index(const struct kv *kv, void *arg)
{
	struct key_index *x = arg;

	*x = key_index_of(kv, x->table_id);
}

/* Skipped deletes were in the log, so even an incomplete index has seen them.
 */
static bool is_index_enough(const struct reconcile_job *j,
			    const struct missed *m)
{
	const struct task_ports *p = j->context->ports;
	struct key_index x = {.table_id = j->request.item.table->table->id};

	p->state(p->ctx, read_index, &x);
	if (j->request.skipped_since)
		return x.generation && x.covered <= j->request.skipped_since;
	return x.state == KEY_INDEX_COMPLETE && x.version <= m->index;
}

/* Its `why` is NULL if the target will lack nothing. */
static struct recovery judge_target(const struct reconcile_job *j,
				    const struct missed *m, uint32_t target_id)
{
	const Synod__Definition__Table *t = j->request.item.table->table;
	const connection_set bit = catalog_bit(target_id);
	struct recovery r = compare_sides_recovery(
		j->context->spec, j->context->ports, t->id, target_id);

	/* A target that is left out will rely on the index when it returns. */
	if ((j->sides.indexed & bit) ||
	    ((j->request.without & bit) && r.kind == RECOVERY_INDEXED))
		r.why = is_index_enough(j, m) ? NULL
					      : "the key index was incomplete";
	else if (!r.why && (j->sides.unread & bit) && !t->keeps_deleted)
		r.why = "the target cannot be read back";
	return r;
}

connection_set missed_targets(const struct reconcile_job *j,
			      const struct missed *m)
{
	const struct reconcile_request *q = &j->request;
	const Synod__Definition__Table *t = q->item.table->table;
	connection_set targets = 0;

	if ((q->is_skipped && !q->without) || q->item.table->is_two_way)
		return j->sides.unread;
	for (size_t i = 0; i < t->n_sides; i++) {
		const uint32_t id = t->sides[i]->connection_id;

		if (t->sides[i]->is_target &&
		    (!q->item.replica_id || q->item.replica_id == id) &&
		    judge_target(j, m, id).why)
			targets |= catalog_bit(id);
	}
	return targets;
}

/* -- notices --------------------------------------------------------------- */
struct notice {
	const struct catalog_table *table;
	uint32_t target_id;
	const char *text;
	uint64_t index;
};

static void read_notice(const struct kv *kv, void *arg)
{
	struct notice *n = arg;

	n->index = loss_index(kv, n->table, n->target_id);
}

static bool raise_notice(struct reconcile_context *c, struct missed *m,
			 struct notice *n)
{
	Synod__Command__Loss loss;

	if (!c->ports->state || c->spec->level < LEVEL_COMPLETE_LOG)
		return true;
	c->ports->state(c->ports->ctx, read_notice, n);
	if (n->index > m->index)
		return true;
	if (context_now(c) < m->propose_us)
		return false;
	m->propose_us = context_now(c) + MISSED_REPEAT_US;
	synod__command__loss__init(&loss);
	loss.table_id = n->table->table->id;
	loss.connection_id = n->target_id;
	loss.text = command_text(n->text);
	loss.time_us = c->ports->wall_us(c->ports->ctx);
	(void)context_propose(c, &loss.base);
	return false;
}

bool missed_raise(struct reconcile_job *j, struct missed *m)
{
	struct notice n = {
		.table = catalog_table(j->context->spec->catalog,
				       j->request.item.table->table->id)};

	for (connection_set rest = missed_targets(j, m); rest;
	     rest &= rest - 1) {
		char text[TASK_TEXT_MAX] = "";

		n.target_id = connection_first(rest);
		n.text = text;
		const struct recovery r = judge_target(j, m, n.target_id);

		if (!r.why)
			continue;
		phrase_add(text, sizeof text,
			   "%s may be missing %s, because %s",
			   r.kind == RECOVERY_NONE ? "changes" : "deletes",
			   m->cause, r.why);
		if (!raise_notice(j->context, m, &n))
			return false;
	}
	return true;
}

bool missed_raise_text(struct reconcile_context *c, struct missed *m,
		       uint32_t table_id, const char *text)
{
	struct notice n = {.table = catalog_table(c->spec->catalog, table_id),
			   .text = text};

	return raise_notice(c, m, &n);
}
