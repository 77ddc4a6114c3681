/* Raises notices of possible loss (cluster/core/alerts/loss.h) about the
 * target. The write that causes the loss waits until the state has the notice,
 * so after a crash the next owner finds the same cause again. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "node/task/apply/target/internal.h"
#include "proto/level.h"

enum { NOTICE_RESEND_US = 1000 * 1000 };

void notice_raise(struct apply *a, uint32_t table_id, const char *format, ...)
{
	struct pending_notices *x = &a->target->notices;
	struct pending_notice notice = {.table_id = table_id};
	va_list args;

	if (!a->ports->state || a->spec->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = 0; i < x->n; i++)
		if (x->list[i].table_id == table_id)
			return;
	va_start(args, format);
	const int len =
		vsnprintf(notice.text, sizeof notice.text, format, args);

	va_end(args);
	CHECK(len > 0 && (size_t)len < sizeof notice.text);
	x->list = mem_room(x->list, x->n, &x->cap, sizeof notice);
	x->list[x->n++] = notice;
}

struct notice_lookup {
	const struct apply *a;
	const struct pending_notice *notice;
	bool is_stored;
};

/* An earlier notice with the same text counts, so that a resynchronization of
 * many transactions raises only one. */
static void look_up_notice(const struct kv *kv, void *arg)
{
	struct notice_lookup *q = arg;
	const uint32_t connection_id = apply_connection(q->a);
	struct loss loss = {.table_id = q->notice->table_id,
			    .connection_id = connection_id - 1};

	q->is_stored = loss_next(kv, task_sync(q->a->spec->id), &loss) &&
		       loss.table_id == q->notice->table_id &&
		       loss.connection_id == connection_id &&
		       strcmp(loss.text, q->notice->text) == 0;
}

static void propose_notice(struct apply *a, struct pending_notice *notice)
{
	Synod__Command__Loss loss;

	synod__command__loss__init(&loss);
	loss.table_id = notice->table_id;
	loss.connection_id = apply_connection(a);
	loss.text = command_text(notice->text);
	loss.time_us = a->ports->wall_us(a->ports->ctx);
	if (!task_propose(a->ports, &loss.base, ++a->last_ticket))
		notice->resend_us = apply_now(a) + NOTICE_RESEND_US;
}

bool notice_commit(struct apply *a)
{
	struct pending_notices *x = &a->target->notices;
	size_t n_left = 0;

	for (size_t i = 0; i < x->n; i++) {
		struct notice_lookup q = {.a = a, .notice = &x->list[i]};

		(void)a->ports->state(a->ports->ctx, look_up_notice, &q);
		if (q.is_stored ||
		    !catalog_table(a->spec->catalog, q.notice->table_id))
			continue;
		if (apply_now(a) >= q.notice->resend_us)
			propose_notice(a, &x->list[i]);
		x->list[n_left++] = x->list[i];
	}
	x->n = n_left;
	return n_left == 0;
}
