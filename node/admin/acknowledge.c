/* The request of `synodctl sync acknowledge`. Loop thread. */
#include "base/phrase.h"
#include "cluster/core/alerts/loss.h"
#include "node/admin/admin.h"

struct notices {
	Synod__Command__Loss *command;
	size_t n;
};

/* A notice that is raised after this read stays. */
static void read_notices(const struct kv *kv, void *ctx)
{
	struct notices *all = ctx;
	Synod__Command__Loss *c = all->command;
	struct loss loss = {0};

	while (loss_next(kv, c->sync_id, &loss)) {
		if (c->table_id && c->table_id != loss.table_id)
			continue;
		all->n++;
		if (loss.index > c->acknowledged_index)
			c->acknowledged_index = loss.index;
	}
}

static void admin_acknowledge(struct admin *admin, struct door_request *request,
			      const Synod__Admin__Request *asked)
{
	const Synod__Admin__AcknowledgeRequest *in = asked->acknowledge;
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, in->sync);
	const Synod__Definition__Table *table =
		sync && in->table[0]
			? admin_find_table(sync, request, in->table)
			: NULL;
	Synod__Command__Loss body;
	struct notices all = {.command = &body};
	char text[TASK_TEXT_MAX] = "";

	if (!sync || (in->table[0] && !table))
		return;
	synod__command__loss__init(&body);
	body.sync_id = sync->id;
	body.table_id = table ? table->id : 0;
	body.author = admin_author(admin, request);
	body.time_us = clock_wall_us(&admin->ground->clock);
	state_read(admin->ground->state, read_notices, &all);
	if (all.n == 0) {
		phrase_add(text, sizeof text,
			   "%s %s has no notice of missing changes",
			   table ? "table" : "sync",
			   table ? table->name : sync->name);
		admin_refuse(request, ERR_NOTFOUND, text, "synodctl status");
		return;
	}
	phrase_add(text, sizeof text, "acknowledged %zu notice%s of %s", all.n,
		   phrase_s(all.n), sync->name);
	admin_do(admin, request, &body.base, text, "synodctl status");
}

const struct request_type request_acknowledge = {
	.body = SYNOD__ADMIN__REQUEST__BODY_ACKNOWLEDGE,
	.handle = admin_acknowledge,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table"}},
};
