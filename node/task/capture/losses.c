/* Turns the losses that a source reports into notices
 * (cluster/core/alerts/loss.h). No batch is sent while one is missing from the
 * state. The position therefore stays before the loss, and a task that ends
 * meanwhile finds it again, provided that its connector has left the evidence
 * in the source. */
#include <stdio.h>

#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "node/task/capture/inner.h"
#include "proto/level.h"

enum {
	/* A notice that the state does not show by then is proposed again. */
	LOSS_REPEAT_US = 1000 * 1000,
	LOSSES_IN_FLIGHT = 64,
};

struct capture_loss {
	const struct catalog_table *table;
	uint64_t after; /* the last decided entry when it was reported */
	int64_t due_us;
	char text[TASK_TEXT_MAX];
};

static void add_loss(struct capture *c, const struct catalog_table *table,
		     const char *text)
{
	struct capture_losses *l = &c->losses;

	for (size_t i = 0; i < l->n; i++)
		if (l->list[i].table == table)
			return;
	l->list = mem_room(l->list, l->n, &l->cap, sizeof *l->list);
	struct capture_loss *loss = &l->list[l->n++];

	*loss = (struct capture_loss){.table = table,
				      .after = capture_decided(c)};
	(void)snprintf(loss->text, sizeof loss->text, "%s", text);
}

void capture_losses_note(void *capture, uint32_t table_id, const char *text)
{
	struct capture *c = capture;
	const struct catalog_table *t;

	if (!c->ports->state || c->spec->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = 0; (t = catalog_at(c->spec->catalog, i)); i++)
		if (t->is_current && (!table_id || t->table->id == table_id) &&
		    (t->sources & catalog_bit(capture_connection(c))))
			add_loss(c, t, text);
}

static void forget_stored(const struct kv *kv, void *arg)
{
	struct capture_losses *l = arg;
	size_t n = 0;

	for (size_t i = 0; i < l->n; i++)
		if (loss_index(kv, l->list[i].table, 0) <= l->list[i].after)
			l->list[n++] = l->list[i];
	l->n = n;
}

static void propose_loss(struct capture *c, struct capture_loss *loss)
{
	Synod__Command__Loss body;

	synod__command__loss__init(&body);
	body.table_id = loss->table->table->id;
	body.text = command_text(loss->text);
	body.time_us = c->ports->wall_us(c->ports->ctx);
	(void)task_propose(c->ports, &body.base, ++c->last_ticket);
	loss->due_us = capture_now(c) + LOSS_REPEAT_US;
}

bool capture_losses_step(struct capture *c)
{
	struct capture_losses *l = &c->losses;

	if (l->n)
		c->ports->state(c->ports->ctx, forget_stored, l);
	for (size_t i = 0; i < l->n && i < LOSSES_IN_FLIGHT; i++)
		if (capture_now(c) >= l->list[i].due_us)
			propose_loss(c, &l->list[i]);
	return l->n == 0;
}
