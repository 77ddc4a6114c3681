/* Asks the connections of a plan the same question at the same time,
 * because a plan spends most of its time waiting for their catalogs. */
#include "base/arena.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/resolve.h"

enum { THREADS_MAX = 4, BLOCK_BYTES = 16 << 10 };

struct fanout_job {
	struct thread thread;
	struct compile compile;
	struct arena arena;
	fanout_ask ask;
	void *ctx;
	size_t i;
	bool is_done;
};

static void *run_job(void *arg)
{
	struct fanout_job *j = arg;

	j->is_done = j->ask(&j->compile, j->i, j->ctx) == 0;
	return NULL;
}

/* Remote checks go one at a time. Other connector types may share a file, a
 * login or a rate limit between connections. */
static bool may_use_thread(const struct compile *c,
			   const struct compile_connection *k)
{
	return c->env->node && k->is_used && !k->is_down && !k->node &&
	       k->connector && k->connector->kind == NATIVE_POSTGRES;
}

static void run_jobs(struct compile *c, struct fanout_job *jobs, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct fanout_job *j = &jobs[i];

		arena_init(&j->arena, BLOCK_BYTES);
		j->compile = *c;
		j->compile.arena = &j->arena;
		if (may_use_thread(c, &c->connections[j->i]))
			(void)thread_start(&j->thread, "definer", run_job, j,
					   NULL);
	}
	for (size_t i = 0; i < n; i++) {
		thread_join(&jobs[i].thread);
		arena_adopt(c->arena, &jobs[i].arena);
	}
	for (size_t i = 0; i < n; i++)
		if (!jobs[i].is_done)
			(void)jobs[i].ask(c, jobs[i].i, jobs[i].ctx);
}

void fanout_run(struct compile *c, fanout_ask ask, void *ctx)
{
	const size_t n_connections = c->out->n_connections;

	for (size_t i = 0; i < n_connections;) {
		struct fanout_job jobs[THREADS_MAX];
		size_t n = 0;

		while (n < THREADS_MAX && i < n_connections)
			jobs[n++] = (struct fanout_job){
				.ask = ask, .ctx = ctx, .i = i++};
		run_jobs(c, jobs, n);
	}
}
