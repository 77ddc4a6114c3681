#include "node/admin/comparison.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "node/admin/admin.h"

enum {
	/* A side that fails is tried again, so often in a row. */
	TRIES = 3,
	AGAIN_US = 1000 * 1000,
	/* At the end of the process, for all of them. */
	STOP_US = 50 * 1000,
	STOP_LOOKS = 40,
	/* Tables at a time: one with a difference mostly waits whether that
	 * stands still. */
	TABLES = 8
};

/* A table that is being compared. */
struct compared {
	struct differ *differ; /* NULL: free */
	const char *name;
	Synod__Admin__CompareTable *out;
	int64_t due_us;
	unsigned n_failed;
};

struct comparison {
	struct comparison *next;
	struct admin *admin;
	uint64_t id;
	int64_t asked_us; /* somebody wanted to know */
	struct view *view;
	uint32_t sync_id, table_id; /* table 0: all */
	struct task_spec spec;
	struct task_ports ports;
	_Atomic uint64_t arrived; /* what the loop knows of it */
	struct thread thread;

	/* The thread's until it is over. */
	struct differ_report report;
	Synod__Admin__CompareTable **tables;
	size_t n_tables;
	struct err e;
	uint32_t connection_id;

	pthread_mutex_t lock;
	pthread_cond_t wake;
	bool is_stopping, is_over;
	struct differ *differ; /* to be interrupted */
	const char *table;
	uint64_t n_read, n_estimate;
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

static const struct connector *comparison_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

/* -- its thread ------------------------------------------------------------ */
static bool wait_unless_stopped(struct comparison *c, int64_t wait_us)
{
	struct timespec until;
	int rc = 0;

	clock_gettime(CLOCK_MONOTONIC, &until);
	int64_t ns = until.tv_nsec + wait_us % 1000000 * 1000;
	until.tv_sec += (time_t)(wait_us / 1000000 + ns / 1000000000);
	until.tv_nsec = ns % 1000000000;
	pthread_mutex_lock(&c->lock);
	while (wait_us > 0 && !c->is_stopping && !rc)
		rc = pthread_cond_timedwait(&c->wake, &c->lock, &until);
	bool is_stopping = c->is_stopping;
	pthread_mutex_unlock(&c->lock);
	return !is_stopping;
}

static void show_progress_of(struct comparison *c, struct differ *d,
			     const char *table)
{
	uint64_t n_read = 0, n_estimate = 0;

	if (d)
		differ_progress(d, &n_read, &n_estimate);
	pthread_mutex_lock(&c->lock);
	c->differ = d;
	c->table = table;
	c->n_read = n_read;
	c->n_estimate = n_estimate;
	pthread_mutex_unlock(&c->lock);
}

/* Of that table alone: the next ones may well be compared. */
static bool is_error_of_table(int code)
{
	return code == ERR_SCHEMA || code == ERR_INVALID ||
	       code == ERR_NOTFOUND || code == ERR_DATA || code == ERR_LIMIT;
}

/* The next one that can be; 0: it was the last. */
static int begin_next_table(struct comparison *c, size_t *at,
			    struct compared *t)
{
	struct arena *arena = &c->report.arena;
	const struct catalog_table *table;

	while ((table = catalog_at(c->view->catalog, (*at)++))) {
		const struct differ_spec spec = {.spec = &c->spec,
						 .ports = &c->ports,
						 .table = table,
						 .report = &c->report};
		if (!table->is_current || table->sync->id != c->sync_id ||
		    (c->table_id && table->table->id != c->table_id))
			continue;
		*t = (struct compared){.name = table->table->name};
		t->out = arena_alloc(arena, sizeof *t->out);
		synod__admin__compare_table__init(t->out);
		t->out->name = arena_strdup(arena, t->name);
		c->tables[c->n_tables++] = t->out;
		int rc = differ_new(&spec, &t->differ, &c->e);
		if (rc == 0)
			return 1;
		if (!is_error_of_table(rc))
			return rc;
		t->out->problem = arena_strdup(arena, c->e.text);
	}
	--*at;
	return 0;
}

/* 0: the table is done with, or was told to have a problem. */
static int step_table(struct comparison *c, struct compared *t)
{
	int64_t wait_us = 0;

	show_progress_of(c, t->differ, t->name);
	int rc = differ_step(t->differ, &wait_us, &c->e);
	t->n_failed = rc < 0 ? t->n_failed + 1 : 0;
	t->due_us = port_now_us(c) + (rc < 0 ? AGAIN_US : wait_us);
	show_progress_of(c, t->differ, t->name);
	if (rc > 0 || (rc < 0 && !is_error_of_table(rc) && t->n_failed < TRIES))
		return 1;
	if (rc == 0)
		differ_result(t->differ, t->out);
	else
		c->connection_id = differ_failed(t->differ);
	if (is_error_of_table(rc))
		t->out->problem = arena_strdup(&c->report.arena, c->e.text);
	show_progress_of(c, NULL, t->name);
	differ_free(t->differ);
	t->differ = NULL;
	return is_error_of_table(rc) ? 0 : rc;
}

static struct compared *next_due(struct compared *list)
{
	struct compared *next = NULL;

	for (size_t i = 0; i < TABLES; i++)
		if (list[i].differ && (!next || list[i].due_us < next->due_us))
			next = &list[i];
	return next;
}

static int compare_all_tables(struct comparison *c, struct compared *list)
{
	size_t at = 0;
	int rc = 1;

	for (;;) {
		for (size_t i = 0; i < TABLES && rc > 0; i++)
			if (!list[i].differ)
				rc = begin_next_table(c, &at, &list[i]);
		struct compared *t = next_due(list);
		if (rc < 0 || !t)
			return rc < 0 ? rc : 0;
		if (!wait_unless_stopped(c, t->due_us - port_now_us(c)))
			return err_set(&c->e, ERR_CLOSED, "it was ended");
		rc = step_table(c, t);
		if (rc < 0)
			return rc;
		rc = 1;
	}
}

static void *comparison_main(void *ctx)
{
	struct comparison *c = ctx;
	struct compared list[TABLES] = {0};

	thread_be_patient();
	int rc = compare_all_tables(c, list);
	show_progress_of(c, NULL, c->table);
	for (size_t i = 0; i < TABLES; i++)
		differ_free(list[i].differ);
	if (rc == 0)
		c->e = (struct err){0};
	pthread_mutex_lock(&c->lock);
	c->is_over = true;
	pthread_mutex_unlock(&c->lock);
	return NULL;
}

/* -- life ------------------------------------------------------------------ */
static void free_one(struct comparison *c)
{
	thread_join(&c->thread);
	pthread_cond_destroy(&c->wake);
	pthread_mutex_destroy(&c->lock);
	arena_free(&c->report.arena);
	free(c->report.rows);
	free(c->tables);
	view_unref(c->view);
	free(c);
}

static void init_lock(struct comparison *c)
{
	pthread_condattr_t attr;

	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	CHECK(pthread_condattr_init(&attr) == 0);
	CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
	CHECK(pthread_cond_init(&c->wake, &attr) == 0);
	pthread_condattr_destroy(&attr);
}

static struct comparison *new_one(struct admin *admin,
				  const struct comparison_wish *wish)
{
	struct comparison *c = mem_zero(1, sizeof *c);

	c->admin = admin;
	c->id = ++admin->comparisons.last_id;
	c->asked_us = ground_now_us(admin->ground);
	c->view = decided_view(&admin->ground->machine.decided);
	c->sync_id = wish->sync->id;
	c->table_id = wish->table ? wish->table->id : 0;
	c->tables = mem_zero(wish->sync->n_tables + 1, sizeof *c->tables);
	c->report.max = wish->n_rows;
	c->report.rows = mem_zero(wish->n_rows + 1, sizeof c->report.rows[0]);
	arena_init(&c->report.arena, 65536);
	c->spec = (struct task_spec){
		.catalog = c->view->catalog,
		.target = {.cluster = admin->run->runner.cluster,
			   .secrets = &admin->run->runner.secrets_port,
			   .node = &admin->run->runner.node,
			   .base_dir = ground_base_dir(admin->ground)},
		.scratch = admin->ground->config.data,
		.level = admin->ground->members.level,
		.scripts = &admin->ground->stats.scripts,
	};
	c->ports = (struct task_ports){.ctx = c,
				       .decided = port_decided,
				       .arrived = port_arrived,
				       .now_us = port_now_us,
				       .connector = comparison_connector};
	init_lock(c);
	return c;
}

int comparison_begin(struct admin *admin, const struct comparison_wish *wish,
		     uint64_t *id, struct err *e)
{
	unsigned n_running = 0;

	for (struct comparison *c = admin->comparisons.list; c; c = c->next)
		n_running++;
	if (n_running >= LIMIT_COMPARING)
		return err_set(e, ERR_BUSY,
			       "%u comparisons are under way on this node",
			       n_running);
	struct comparison *c = new_one(admin, wish);
	int rc = thread_start(&c->thread, "compare", comparison_main, c, e);
	if (rc) {
		free_one(c);
		return rc;
	}
	c->next = admin->comparisons.list;
	admin->comparisons.list = c;
	*id = c->id;
	return 0;
}

bool comparison_look(struct admin *admin, uint64_t id,
		     struct comparison_state *out)
{
	struct comparison *c = admin->comparisons.list;

	while (c && c->id != id)
		c = c->next;
	if (!c)
		return false;
	c->asked_us = ground_now_us(admin->ground);
	pthread_mutex_lock(&c->lock);
	*out = (struct comparison_state){.is_done = c->is_over,
					 .sync_id = c->sync_id,
					 .table = c->table ? c->table : "",
					 .n_read = c->n_read,
					 .n_estimate = c->n_estimate};
	pthread_mutex_unlock(&c->lock);
	if (!out->is_done)
		return true;
	out->e = c->e;
	out->connection_id = c->connection_id;
	out->tables = c->tables;
	out->n_tables = c->n_tables;
	out->is_of_all_tables = c->table_id == 0;
	out->report = &c->report;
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

/* Nothing is under way where a sync is paused, or a task of it stands still:
 * what waits for that is a difference. */
static uint64_t arrived_of(struct admin *admin, uint32_t sync_id)
{
	struct view *view = decided_view(&admin->ground->machine.decided);
	uint64_t low = UINT64_MAX;
	bool is_paused = !view || tasks_is_paused(&view->tasks, sync_id, 0);

	for (size_t i = 0; !is_paused && i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];
		struct runner_figures f;

		if (task_kind(task->id) != TASK_APPLY ||
		    task_sync(task->id) != sync_id || is_waiting(task))
			continue;
		uint64_t upto =
			figures_of(admin->run, task, &f) ? f.upto : task->upto;
		low = upto < low ? upto : low;
	}
	view_unref(view);
	return low;
}

/* True: it is over. A call that is just being made is told again. */
static bool stop_comparison(struct comparison *c)
{
	pthread_mutex_lock(&c->lock);
	bool is_over = c->is_over;
	c->is_stopping = true;
	if (c->differ)
		differ_interrupt(c->differ);
	pthread_cond_signal(&c->wake);
	pthread_mutex_unlock(&c->lock);
	return is_over;
}

void comparisons_turn(struct admin *admin, int64_t now_us)
{
	struct comparison **at = &admin->comparisons.list;

	while (*at) {
		struct comparison *c = *at;

		atomic_store(&c->arrived, arrived_of(admin, c->sync_id));
		bool is_wanted =
			c->asked_us >
			now_us - (int64_t)1000 * LIMIT_COMPARE_QUIET_MS;
		if (is_wanted || !stop_comparison(c)) {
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

		if (stop_comparison(c)) {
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
