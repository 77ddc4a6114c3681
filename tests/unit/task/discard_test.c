/* Held changes that no longer fit their target. A reload discards them, or they
 * get the table's newest version. */
#include <stdlib.h>

#include "apply_rig.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/connector.h"
#include "entries.h"
#include "node/task/apply/target/internal.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { NODE = 11, RELOADED = 3 };

struct world {
	struct rig rig; /* first: the ports get it as their context */
	struct machine *m;
	struct connector_apply target;
};

static void read_tasks(void *ctx,
		       void (*read)(const struct tasks *tasks, void *arg),
		       void *arg)
{
	read(&((struct world *)ctx)->m->control.tasks, arg);
}

static int open_without_old_table(const struct apply_setup *s,
				  struct apply_handle **out, uint64_t *applied,
				  struct err *e)
{
	struct world *w = s->target.secrets->ctx;

	if (s->tables[0].table->id != RIG_ONE_WAY)
		return w->target.open(s, out, applied, e);
	err_set(e, ERR_SCHEMA, "it does not fit");
	return err_about(e, ERR_SCHEMA, s->tables[0].side->table, NULL);
}

static void pause_and_reload(struct world *w)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;
	struct rig *r = &w->rig;

	level.level = LEVEL_COMPLETE_LOG;
	codec_wrap(&c.base, &level.base);
	machine_command(w->m, &c);
	entry_member(w->m, NODE, "n1");
	entry_revision(w->m, 0, &r->declare);
	entry_pause(w->m, RIG_ONE_WAY, RIG_ONE_WAY, true);
	r->declare.d.syncs[0]->tables[0]->id = RELOADED;
	r->declare.d.next_table_id = RELOADED + 1;
	entry_revision(w->m, 1, &r->declare);
	assert_int_equal(control_refusal(&w->m->control)->code, 0);
	entry_assign(w->m, r->spec.id, NODE, 0);
}

static int setup(void **state)
{
	struct world *w = calloc(1, sizeof *w);
	struct rig *r = &w->rig;

	rig_open(r, RIG_ONE_WAY);
	machine_setup((void **)&w->m);
	pause_and_reload(w);
	apply_free(r->apply);
	r->apply = NULL;
	catalog_free(r->catalog);
	r->spec.catalog = r->catalog = catalog_load(&w->m->kv);
	r->spec.epoch = r->decided = w->m->next_index - 1;
	r->spec.level = LEVEL_COMPLETE_LOG;
	r->ports.tasks = read_tasks;
	w->target = r->connector.apply;
	r->connector.apply.open = open_without_old_table;
	r->connector.traits.wants_events = true;
	rig_restart(r);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	rig_close(&w->rig);
	machine_teardown((void **)&w->m);
	free(w);
	return 0;
}

static uint64_t run_task(struct rig *r)
{
	uint64_t applied, upto;

	rig_steps(r, 20);
	apply_progress(r->apply, &applied, &upto);
	return upto;
}

static void test_the_task_waits_until_its_notice_is_committed(void **state)
{
	struct world *w = *state;
	struct rig *r = &w->rig;
	struct loss loss = {0};

	assert_int_equal(run_task(r), 0);
	assert_int_equal(r->n_proposed, 1);
	/* The first proposal is lost in a crash, the second in an election. */
	rig_restart(r);
	assert_int_equal(run_task(r), 0);
	r->now_us += (int64_t)LIMIT_PROPOSAL_MS * 1000;
	assert_int_equal(run_task(r), 0);
	assert_int_equal(r->n_proposed, 3);

	Synod__Command__Command *c = rig_command(r, 2);

	machine_command(w->m, c);
	synod__command__command__free_unpacked(c, NULL);
	assert_true(loss_next(&w->m->kv, RIG_ONE_WAY, &loss));
	assert_int_equal(loss.connection_id, RIG_TARGET);
	rig_fate(r, 2, w->m->next_index - 1);
	assert_int_equal(run_task(r), r->decided);
}

static bool rejects_before_revision_5(struct apply_handle *h,
				      const struct apply_row *row)
{
	return row->revision < 5;
}

static void test_rejected_versions_are_tracked_per_table(void **state)
{
	const struct connector k = {.apply.events.needs_newest =
					    rejects_before_revision_5};
	const struct task_spec spec = {.connector = &k};
	const Synod__Definition__Table defined[] = {{.id = 1}, {.id = 2}};
	const struct connector_table tables[] = {{.table = &defined[0]},
						 {.table = &defined[1]}};
	const struct connector_table version = {0};
	struct target_stage target = {0};
	struct apply_row rows[2];
	struct apply a = {.spec = &spec,
			  .target = &target,
			  .handle = (struct apply_handle *)&target,
			  .group = {.rows = rows, .n_complete = 2}};

	for (uint32_t i = 0; i < 2; i++)
		rows[i] = (struct apply_row){.table = &tables[i],
					     .version = &version,
					     .change.table_id = i + 1,
					     .revision = 2};
	assert_true(version_try_newest(&a, 1));
	assert_false(version_uses_newest(&a, 2));
	assert_true(version_try_newest(&a, 2));
	rows[0].revision = 4;
	assert_true(version_try_newest(&a, 1));

	/* Revision 3 already gets the newest version, so that has failed too.
	 */
	rows[0].revision = 3;
	assert_false(version_try_newest(&a, 1));
	assert_false(version_uses_newest(&a, 1));
	assert_true(version_uses_newest(&a, 2));

	/* The target accepts this version, so the failure has another cause. */
	rows[1].revision = 5;
	assert_false(version_try_newest(&a, 2));
	assert_false(version_uses_newest(&a, 2));
	free(target.rejected);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_the_task_waits_until_its_notice_is_committed,
			setup, teardown),
		cmocka_unit_test(test_rejected_versions_are_tracked_per_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
