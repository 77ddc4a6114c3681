#include "tests/e2e/watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"

enum { FLOW_MS = 5, LOOK_MS = 20, MEMORY_MS = 20, ARRIVE_MS = 120000 };

static int64_t now_us(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

static void pause_us(long us)
{
	struct timespec t = {.tv_nsec = us * 1000};

	nanosleep(&t, NULL);
}

static void begin(pthread_t *t, void *(*run)(void *), void *ctx)
{
	assert_int_equal(pthread_create(t, NULL, run, ctx), 0);
}

/* -- all or nothing -------------------------------------------------------- */
static void *look(void *ctx)
{
	struct watch_whole *w = ctx;
	struct side_link *link = NULL;
	int64_t n;

	if (side_open(w->side, &link, NULL))
		return NULL;
	while (!atomic_load(&w->is_over)) {
		if (side_number(link, w->sql, &n, NULL) == 0) {
			atomic_fetch_add(&w->n_looks, 1);
			atomic_store(&w->seen, n);
			if (n != 0 && n != w->all)
				atomic_store(&w->odd, n);
		}
		pause_us(LOOK_MS * 1000);
	}
	side_hang_up(link);
	return NULL;
}

void watch_whole_start(struct watch_whole *w, const struct side *side,
		       const char *sql, int64_t all)
{
	*w = (struct watch_whole){.side = side, .sql = sql, .all = all};
	atomic_store(&w->odd, -1);
	begin(&w->thread, look, w);
}

void watch_whole_stop(struct watch_whole *w)
{
	atomic_store(&w->is_over, true);
	pthread_join(w->thread, NULL);
	assert_true(atomic_load(&w->n_looks) > 0);
	assert_int_equal(atomic_load(&w->odd), -1);
}

/* -- another sync ---------------------------------------------------------- */
static bool wait_row(struct watch_flow *w, struct side_link *to, int64_t id)
{
	int64_t until = now_us() + ARRIVE_MS * 1000LL;
	char sql[96];
	int64_t n = 0;

	snprintf(sql, sizeof sql, "SELECT count(*) FROM item WHERE id = %lld",
		 (long long)id);
	while (side_number(to, sql, &n, NULL) || n == 0) {
		if (now_us() > until) {
			snprintf(w->problem, sizeof w->problem,
				 "row %lld of the other sync does not arrive",
				 (long long)id);
			return false;
		}
		pause_us(500);
	}
	return true;
}

static bool flow_one(struct watch_flow *w, struct side_link *from,
		     struct side_link *to)
{
	struct err e = {0};
	char sql[96];
	int64_t id = w->next_id++;

	snprintf(sql, sizeof sql,
		 "INSERT INTO item VALUES (%lld, 'u%lld', NULL, 0, NULL)",
		 (long long)id, (long long)id);
	int64_t from_us = now_us();
	int rc = side_run(from, sql, &e);
	if (rc == ERR_BUSY)
		return true;
	if (rc) {
		snprintf(w->problem, sizeof w->problem, "%s", e.text);
		return false;
	}
	if (!wait_row(w, to, id))
		return false;
	if (w->n < WATCH_SAMPLES)
		w->us[w->n++] = (uint32_t)(now_us() - from_us);
	return true;
}

static void *flow(void *ctx)
{
	struct watch_flow *w = ctx;
	struct side_link *from = NULL, *to = NULL;
	struct err e = {0};

	if (side_open(w->from, &from, &e) || side_open(w->to, &to, &e))
		snprintf(w->problem, sizeof w->problem, "%s", e.text);
	else
		while (!atomic_load(&w->is_over) && flow_one(w, from, to))
			pause_us(FLOW_MS * 1000);
	side_hang_up(from);
	side_hang_up(to);
	return NULL;
}

void watch_flow_start(struct watch_flow *w, const struct side *from,
		      const struct side *to)
{
	int64_t next_id = w->next_id;

	*w = (struct watch_flow){.from = from, .to = to, .next_id = next_id};
	begin(&w->thread, flow, w);
}

static int compare(const void *a, const void *b)
{
	const uint32_t *x = a, *y = b;

	return *x < *y ? -1 : *x > *y;
}

int64_t watch_flow_stop(struct watch_flow *w)
{
	atomic_store(&w->is_over, true);
	pthread_join(w->thread, NULL);
	assert_string_equal(w->problem, "");
	assert_true(w->n > 0);
	qsort(w->us, w->n, sizeof *w->us, compare);
	return w->us[w->n * 99 / 100];
}

/* -- memory ---------------------------------------------------------------- */
static void most(atomic_long *at, long value)
{
	if (value > atomic_load(at))
		atomic_store(at, value);
}

static void measure(struct watch_memory *w, int pid)
{
	char path[64], line[256];

	snprintf(path, sizeof path, "/proc/%d/status", pid);
	FILE *f = pid ? fopen(path, "r") : NULL;
	if (!f)
		return;
	while (fgets(line, sizeof line, f)) {
		if (strncmp(line, "VmHWM:", 6) == 0)
			most(&w->rss_kib, strtol(line + 6, NULL, 10));
		else if (strncmp(line, "RssAnon:", 8) == 0)
			most(&w->anon_kib, strtol(line + 8, NULL, 10));
	}
	fclose(f);
}

static void *remember(void *ctx)
{
	struct watch_memory *w = ctx;

	while (!atomic_load(&w->is_over)) {
		for (unsigned i = 0; i < STAGE_NODES; i++)
			measure(w, atomic_load(&w->pids[i]));
		pause_us(MEMORY_MS * 1000);
	}
	return NULL;
}

void watch_memory_renew(struct watch_memory *w)
{
	for (unsigned i = 0; i < STAGE_NODES; i++)
		atomic_store(&w->pids[i], fleet_pid(w->stage->fleet, i));
}

void watch_memory_start(struct watch_memory *w, struct stage *s)
{
	*w = (struct watch_memory){.stage = s};
	watch_memory_renew(w);
	begin(&w->thread, remember, w);
}

void watch_memory_stop(struct watch_memory *w)
{
	atomic_store(&w->is_over, true);
	pthread_join(w->thread, NULL);
}
