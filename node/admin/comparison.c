#include "node/admin/comparison.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "node/admin/admin.h"
#include "node/admin/catchup.h"
#include "node/admin/cells.h"
#include "node/admin/cutover_round.h"
#include "node/admin/erase.h"
#include "node/admin/overview/hold.h"
#include "node/diff/link_job.h"
#include "node/erase/erase.h"

/* At the end of the process, for all of them. */
enum { STOP_US = 50 * 1000, STOP_LOOKS = 40 };

enum comparison_kind { OF_SYNC, OF_FILE, OF_SHADOW, OF_LINKS, OF_ERASURE };

struct comparison {
	enum comparison_kind kind;
	struct comparison *next;
	struct admin *admin;
	uint64_t id;
	int64_t asked_us; /* somebody wanted to know */
	struct view *view;
	struct caller caller; /* who began it */
	struct viewer viewer;
	_Atomic uint64_t arrived; /* what the loop knows of it */
	struct differ differ;
	struct background *worker;
	struct cutover_round *round;  /* OF_SYNC, instead of the two above */
	struct diff_run *diff;        /* OF_FILE, likewise */
	struct shadow_report *shadow; /* OF_SHADOW, likewise */
	struct catchup *catchup;      /* for that */
	struct link_job *link;        /* OF_LINKS */
	struct erase_job *erase;      /* OF_ERASURE */
};

/* -- ports, on its thread -------------------------------------------------- */
static uint64_t port_decided(void *ctx)
{
	const struct comparison *c = ctx;

	return atomic_load(&c->admin->ground->machine.decided.index);
}

static uint64_t port_arrived(void *ctx, uint32_t sync_id)
{
	return atomic_load(&((struct comparison *)ctx)->arrived);
}

static int64_t port_now_us(void *ctx)
{
	const struct comparison *c = ctx;

	return ground_now_us(c->admin->ground);
}

static int64_t comparison_wall_us(void *ctx)
{
	const struct comparison *c = ctx;

	return clock_wall_us(&c->admin->ground->clock);
}

static const struct connector *comparison_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

static uint64_t comparison_position(void *ctx, uint32_t task_id,
				    struct value_buf *buf)
{
	const struct comparison *c = ctx;
	uint64_t index;
	struct blob *position = decided_position(
		&c->admin->ground->machine.decided, task_id, &index);

	if (position)
		value_buf_put(buf, position->data, position->len);
	blob_unref(position);
	return index;
}

/* A paused sync is still captured. */
static bool is_table_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	const struct comparison *c = ctx;
	struct view *view = decided_view(&c->admin->ground->machine.decided);
	const bool is_paused =
		view && tasks_pause_of(&view->tasks, sync_id, table_id);

	view_unref(view);
	return is_paused;
}

/* It does not say which entry the state has reached. */
static uint64_t
comparison_read_state(void *ctx, void (*read)(const struct kv *kv, void *arg),
		      void *arg)
{
	state_read(((struct comparison *)ctx)->admin->ground->state, read, arg);
	return 0;
}

static void begin_catchup(void *ctx, uint32_t connection_id)
{
	catchup_begin(((struct comparison *)ctx)->catchup, connection_id);
}

static bool has_caught_up(void *ctx)
{
	return catchup_is_done(((struct comparison *)ctx)->catchup);
}

/* -- life ------------------------------------------------------------------ */
static void free_one(struct comparison *c)
{
	cutover_round_free(c->round);
	background_stop(c->worker);
	if (c->differ.sync_id)
		differ_clear(&c->differ);
	diff_free(c->diff);
	shadow_report_free(c->shadow);
	link_job_free(c->link);
	erase_job_free(c->erase);
	catchup_free(c->catchup);
	viewer_clear(&c->viewer);
	view_unref(c->view);
	free(c);
}

static int start_shadow(struct comparison *c,
			const struct comparison_wish *wish, struct err *e)
{
	const struct shadow_job job = {
		.spec = c->differ.spec,
		.ports = c->differ.ports,
		.catch_up = begin_catchup,
		.has_caught_up = has_caught_up,
		.sync_id = wish->sync->id,
		.table_id = wish->table ? wish->table->id : 0,
		.run = {wish->shadow->from_us, wish->shadow->to_us},
		.limit = wish->shadow->limit};

	c->catchup = catchup_new(c->admin);
	return shadow_report_start(&job, &c->shadow, e);
}

static int start_one(struct comparison *c, const struct comparison_wish *wish,
		     struct err *e)
{
	struct admin *admin = c->admin;
	struct differ *d = &c->differ;
	const struct background_spec spec = {.ports = &d->ports,
					     .ctx = d,
					     .step = differ_step,
					     .interrupt = differ_interrupt};

	d->spec = (struct task_spec){
		.catalog = c->view ? c->view->catalog : NULL,
		.target = {.cluster = admin->run->runner.cluster,
			   .secrets = &admin->run->runner.secrets_port,
			   .node = &admin->run->runner.node,
			   .base_dir = ground_base_dir(admin->ground)},
		.scratch = admin->ground->config.data,
		.level = admin->ground->members.level,
		.scripts = &admin->ground->stats.scripts,
		.viewer = &c->viewer,
	};
	if (wish->diff)
		return diff_start(wish->diff, &d->spec, &c->diff, e);
	d->ports = (struct task_ports){.ctx = c,
				       .decided = port_decided,
				       .arrived = port_arrived,
				       .now_us = port_now_us,
				       .wall_us = comparison_wall_us,
				       .position = comparison_position,
				       .history = &admin->run->runner.history,
				       .is_paused = is_table_paused,
				       .connector = comparison_connector};
	if (wish->link || wish->shadow)
		d->ports.state = comparison_read_state;
	if (wish->erase) {
		c->kind = OF_ERASURE;
		return erase_job_start(admin_copy_message(&wish->erase->base),
				       &d->spec, &d->ports, &c->erase, e);
	}
	if (wish->link) {
		c->kind = OF_LINKS;
		return link_job_start(wish->link, &d->spec, &d->ports, &c->link,
				      e);
	}
	if (wish->shadow)
		return start_shadow(c, wish, e);
	if (wish->round)
		return cutover_round_start(admin, d, wish, &c->round, e);
	d->sync_id = wish->sync->id;
	d->table_id = wish->table ? wish->table->id : 0;
	d->wants_structure = wish->wants_structure;
	d->keys = wish->keys;
	d->n_keys = wish->n_keys;
	differ_init(d, wish->keys ? wish->n_keys : wish->n_rows);
	return background_start(&spec, &c->worker, e);
}

int comparison_begin(struct admin *admin, const struct door_request *request,
		     const struct comparison_wish *wish, uint64_t *id,
		     struct err *e)
{
	unsigned n_running = 0;

	for (struct comparison *c = admin->comparisons.list; c; c = c->next)
		n_running++;
	if (n_running >= LIMIT_COMPARING)
		return err_set(
			e, ERR_BUSY,
			"%u comparisons are already running on this node; "
			"wait for one to finish",
			n_running);
	struct comparison *c = mem_zero(1, sizeof *c);

	c->kind = wish->diff ? OF_FILE : wish->shadow ? OF_SHADOW : OF_SYNC;
	c->admin = admin;
	c->asked_us = ground_now_us(admin->ground);
	c->view = decided_view(&admin->ground->machine.decided);
	c->caller = request->caller;
	c->viewer = admin_viewer(request, c->view ? c->view->catalog : NULL);
	c->id = admin_job_id(&c->viewer, &admin->comparisons.last_id);
	const int rc = start_one(c, wish, e);

	if (rc) {
		free_one(c);
		return rc;
	}
	c->next = admin->comparisons.list;
	admin->comparisons.list = c;
	*id = c->id;
	return 0;
}

uint64_t comparison_begin_or_refuse(struct admin *admin,
				    struct door_request *request,
				    const struct comparison_wish *wish)
{
	struct err e = {0};
	uint64_t id = 0;

	if (comparison_begin(admin, request, wish, &id, &e)) {
		admin_refuse(
			request, e.code, e.text,
			"wait for one of them to finish, or connect to another node: --endpoint URL");
		return 0;
	}
	CHECK(id != 0);
	return id;
}

/* The kinds need different roles, so none finds one of another kind. */
static struct comparison *ask_for(struct admin *admin, uint64_t id,
				  enum comparison_kind kind)
{
	struct comparison *c = admin->comparisons.list;

	while (c &&
	       (c->id != id || c->kind != kind || c->asked_us == INT64_MIN))
		c = c->next;
	if (c)
		c->asked_us = ground_now_us(admin->ground);
	return c;
}

struct diff_run *comparison_diff(struct admin *admin, uint64_t id)
{
	const struct comparison *c = ask_for(admin, id, OF_FILE);

	return c ? c->diff : NULL;
}

struct shadow_report *comparison_shadow(struct admin *admin, uint64_t id)
{
	const struct comparison *c = ask_for(admin, id, OF_SHADOW);

	return c ? c->shadow : NULL;
}

struct link_job *comparison_link(struct admin *admin, uint64_t id)
{
	const struct comparison *c = ask_for(admin, id, OF_LINKS);

	return c ? c->link : NULL;
}

struct erase_job *comparison_erase(struct admin *admin, uint64_t id)
{
	const struct comparison *c = ask_for(admin, id, OF_ERASURE);

	return c ? c->erase : NULL;
}

bool comparison_look(struct admin *admin, uint64_t id,
		     struct comparison_state *out)
{
	struct comparison *c = ask_for(admin, id, OF_SYNC);

	if (!c)
		return false;
	struct differ *d = &c->differ;
	*out = (struct comparison_state){.sync_id = d->sync_id,
					 .is_revealing = c->viewer.is_revealing,
					 .table = d->table,
					 .n_read = d->n_read,
					 .n_estimate = d->n_estimate};
	if (c->round) {
		cutover_round_look(c->round, out);
		return true;
	}
	out->is_done = background_poll(c->worker, &out->e) <= 0;
	if (!out->is_done)
		return true;
	out->connection_id = d->failed_id;
	out->tables = d->results;
	out->n_tables = d->n_results;
	out->is_of_all_tables = d->table_id == 0;
	out->report = &d->report;
	out->keys = d->keys;
	out->n_keys = d->n_keys;
	return true;
}

void comparison_end(struct admin *admin, uint64_t id)
{
	for (struct comparison *c = admin->comparisons.list; c; c = c->next)
		if (c->id == id)
			c->asked_us = INT64_MIN;
}

/* -- turns ----------------------------------------------------------------- */
/* It stands still until somebody does something. */
static bool is_waiting(const struct task *t)
{
	return !t->node_id ||
	       t->state == SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED;
}

/* Nothing is under way where a sync is paused or waits for its next batch, or a
 * task of it stands still: what waits for that is a difference. */
static uint64_t arrived_of(struct admin *admin, uint32_t sync_id)
{
	struct view *view = decided_view(&admin->ground->machine.decided);
	uint64_t low = UINT64_MAX;
	const Synod__Definition__Sync *sync =
		view ? catalog_sync(view->catalog, sync_id) : NULL;
	bool is_paused = !view || tasks_is_paused(&view->tasks, sync_id, 0) ||
			 (sync && sync->batching);

	for (size_t i = 0; !is_paused && i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];
		struct runner_figures f;

		if (task_kind(task->id) != TASK_APPLY ||
		    task_sync(task->id) != sync_id || is_waiting(task))
			continue;
		uint64_t upto =
			figures_of(admin->run, task, &f) ? f.upto : task->upto;
		upto = overview_release_position(
			&(struct overview_builder){.view = view}, task->id,
			upto);
		low = upto < low ? upto : low;
	}
	view_unref(view);
	return low;
}

/* True: it has stopped. */
static bool cancel_one(struct comparison *c)
{
	if (c->round)
		return cutover_round_cancel(c->round);
	if (c->erase)
		return erase_job_cancel(c->erase);
	if (c->link)
		return link_job_cancel(c->link);
	if (c->shadow)
		return shadow_report_cancel(c->shadow);
	return c->diff ? diff_cancel(c->diff) : background_cancel(c->worker);
}

void comparisons_turn(struct admin *admin, int64_t now_us)
{
	struct comparison **at = &admin->comparisons.list;

	while (*at) {
		struct comparison *c = *at;

		atomic_store(&c->arrived, arrived_of(admin, c->differ.sync_id));
		if (c->catchup)
			catchup_turn(c->catchup, now_us);
		if (c->round)
			cutover_round_turn(c->round, now_us);
		bool is_wanted =
			c->asked_us >
			now_us - (int64_t)1000 * LIMIT_COMPARE_QUIET_MS;
		is_wanted |= c->erase && erase_job_is_submitting(c->erase);
		if (is_wanted && c->erase)
			admin_erase_turn(admin, c->erase, c->id, &c->caller);
		if (is_wanted || !cancel_one(c)) {
			at = &c->next;
			continue;
		}
		*at = c->next;
		free_one(c);
	}
}

bool comparisons_close(struct admin *admin)
{
	const struct timespec pause = {.tv_nsec = STOP_US * 1000L};
	unsigned n_looks = 0;

	while (admin->comparisons.list) {
		struct comparison *c = admin->comparisons.list;

		if (cancel_one(c)) {
			admin->comparisons.list = c->next;
			free_one(c);
		} else if (++n_looks == STOP_LOOKS) {
			return false;
		} else {
			nanosleep(&pause, NULL);
		}
	}
	return true;
}
