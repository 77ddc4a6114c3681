#include "node/admin/resume_preview.h"

#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "node/admin/definition/overwrites.h"
#include "node/define/common/plan_line.h"
#include "proto/level.h"

struct preview_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	Synod__Definition__Definition *definition;
	char cluster[2 * CONTROL_ID_BYTES + 1];
	uint32_t table_id, level;
	struct define_plan plan;
};

static void count_rows(struct job *job)
{
	struct preview_job *j = (struct preview_job *)job;
	const struct define_env env = {.cluster = j->cluster,
				       .current = j->definition,
				       .level = j->level};

	overwrites_report_resume(j->admin, &env, j->table_id, &j->plan);
}

static void answer_preview(struct job *job)
{
	struct preview_job *j = (struct preview_job *)job;
	struct define_plan *p = &j->plan;
	Synod__Admin__SchemaResponse body = SYNOD__ADMIN__SCHEMA_RESPONSE__INIT;

	body.n_overwrites = p->n_changes;
	body.overwrites =
		arena_zero(&p->arena, p->n_changes + 1, sizeof(char *));
	for (size_t i = 0; i < p->n_changes; i++)
		body.overwrites[i] = command_text(line_format(
			p, "%s: %s", p->changes[i].what, p->changes[i].text));
	admin_reply(j->request, &body.base);
	synod__definition__definition__free_unpacked(j->definition, NULL);
	define_plan_clear(p);
	free(j);
}

void resume_preview_answer(struct admin *admin, struct door_request *request,
			   const Synod__Admin__SchemaRequest *in)
{
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, in->sync);
	const Synod__Definition__Table *table =
		sync ? admin_find_table(sync, request, in->table) : NULL;

	if (!table)
		return;
	struct preview_job *j = mem_zero(1, sizeof *j);

	j->job = (struct job){.run = count_rows,
			      .done = answer_preview,
			      .drop = answer_preview};
	j->admin = admin;
	j->request = request;
	arena_init(&j->plan.arena, 4096);
	const struct tasks_pause *p = tasks_pause_of(
		&admin->run->runner.view->tasks, sync->id, table->id);

	/* Only a table that was not captured is resynchronized. */
	if (sync->is_two_way || !p ||
	    (!p->blind && admin->ground->members.level >= LEVEL_COMPLETE_LOG)) {
		answer_preview(&j->job);
		return;
	}
	j->definition = admin_copy_message(
		&catalog_definition(runner_catalog(admin->run))->base);
	j->table_id = table->id;
	j->level = admin->ground->members.level;
	ground_cluster_hex(admin->ground, j->cluster);
	/* On the definer, a slow count would delay the approval that follows.
	 */
	worker_give(&admin->run->remote_checks.worker, &j->job);
}
