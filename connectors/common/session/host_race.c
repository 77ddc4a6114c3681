#include "connectors/common/session/host_race.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/thread.h"
#include "connectors/interface/target.h"

enum {
	RETRY_MS = 250,
	/* A host that was silent gets twice the primary's time, plus this. */
	SILENT_GRACE_MS = 20,
	/* After this time one race waits for it in full again, since it may
	 * have come back and be slower than that. */
	SILENT_MEMORY_MS = 30 * 1000,
	SILENT_HOSTS_MAX = 256
};

/* -- silent hosts ---------------------------------------------------------- */

static pthread_mutex_t silent_lock = PTHREAD_MUTEX_INITIALIZER;
static struct silent_host {
	uint64_t key; /* 0: the place is free */
	int64_t noted_ms;
} silent_hosts[SILENT_HOSTS_MAX];

static uint64_t key_of_host(const struct host_attempt *a)
{
	return digest64_seed(a->host, strlen(a->host), a->port) | 1U;
}

/* Returns the host's place, or else the free or oldest one. */
static struct silent_host *place_of_host(uint64_t key)
{
	struct silent_host *oldest = silent_hosts;

	for (size_t i = 0; i < SILENT_HOSTS_MAX; i++) {
		if (silent_hosts[i].key == key)
			return &silent_hosts[i];
		if (silent_hosts[i].noted_ms < oldest->noted_ms)
			oldest = &silent_hosts[i];
	}
	return oldest;
}

/* Renews an expired entry, so that only one caller pays the full wait. */
static bool recall_silence(const struct host_attempt *a, int64_t now_ms)
{
	const uint64_t key = key_of_host(a);

	thread_lock(&silent_lock);
	struct silent_host *s = place_of_host(key);
	const bool is_fresh =
		s->key == key && now_ms - s->noted_ms < SILENT_MEMORY_MS;

	if (s->key == key && !is_fresh)
		s->noted_ms = now_ms;
	thread_unlock(&silent_lock);
	return is_fresh;
}

static void note_silence(const struct host_attempt *a, bool is_silent)
{
	const uint64_t key = key_of_host(a);

	thread_lock(&silent_lock);
	struct silent_host *s = place_of_host(key);

	if (is_silent && s->key != key)
		*s = (struct silent_host){key, wait_now_ms()};
	else if (!is_silent && s->key == key)
		*s = (struct silent_host){0};
	thread_unlock(&silent_lock);
}

/* -- one host -------------------------------------------------------------- */

enum probe_state { PROBE_PENDING, PROBE_FAILED, PROBE_SUCCEEDED };

struct probe {
	const struct host_race *race;
	size_t i;
	struct thread thread;
	struct wait_bell bell, *finished;
	_Atomic enum probe_state state;
	atomic_bool is_cancelled; /* open may have swallowed the bell */
	bool was_silent;
};

static void *run_probe(void *arg)
{
	struct probe *p = arg;
	int rc = 0;

	do {
		struct err why = {0};

		rc = p->race->open(p->race->ctx, p->i, &p->bell, &why);
		if (rc && p->is_cancelled)
			break;
		why.code = rc;
		p->race->attempts[p->i].e = why;
		p->state = rc ? PROBE_FAILED : PROBE_SUCCEEDED;
		wait_bell_ring(p->finished);
	} while (rc == ERR_NETWORK && !p->is_cancelled &&
		 wait_for_socket(&(struct pollfd){.fd = -1}, &p->bell, RETRY_MS,
				 NULL) == 0);
	return NULL;
}

static int start_probe(struct probe *p, struct err *e)
{
	struct host_attempt *a = &p->race->attempts[p->i];

	p->was_silent = recall_silence(a, wait_now_ms());
	err_set(&a->e, ERR_TIMEOUT, "%s did not respond in time", a->host);
	const int rc = wait_bell_open(&p->bell, e);

	return rc ? rc : thread_start(&p->thread, "login", run_probe, p, e);
}

/* -- the race -------------------------------------------------------------- */

/* How long after its start the race ends. *found_ms is the time that the first
 * primary took, or negative. */
static int64_t race_limit_ms(const struct probe *probes, size_t n,
			     int64_t elapsed_ms, int64_t *found_ms)
{
	bool awaits_any = false, awaits_live = false;

	for (size_t i = 0; i < n; i++) {
		const enum probe_state state = probes[i].state;

		if (state == PROBE_SUCCEEDED && *found_ms < 0)
			*found_ms = elapsed_ms;
		awaits_any |= state == PROBE_PENDING;
		awaits_live |= state == PROBE_PENDING && !probes[i].was_silent;
	}
	if (!awaits_any)
		return 0;
	if (*found_ms < 0)
		return CONNECTOR_CALL_MS;
	const int64_t brief_ms = 2 * *found_ms + SILENT_GRACE_MS;

	return awaits_live || brief_ms > CONNECTOR_QUICK_MS ? CONNECTOR_QUICK_MS
							    : brief_ms;
}

static int await_probes(const struct host_race *race,
			const struct probe *probes, struct err *e)
{
	const int64_t start_ms = wait_now_ms();
	int64_t found_ms = -1;

	for (;;) {
		struct pollfd finished = {probes->finished->fd, POLLIN, 0};

		wait_bell_clear(probes->finished);
		const int64_t elapsed_ms = wait_now_ms() - start_ms;
		const int64_t left_ms =
			race_limit_ms(probes, race->n, elapsed_ms, &found_ms) -
			elapsed_ms;

		if (left_ms <= 0)
			return 0;
		const int n =
			wait_for_socket(&finished, race->bell, left_ms, e);

		if (n < 0)
			return n;
	}
}

int host_race_run(const struct host_race *race, struct err *e)
{
	struct probe *probes = mem_zero(race->n + 1, sizeof *probes);
	struct wait_bell finished = {0};
	int rc = wait_bell_open(&finished, e);

	for (size_t i = 0; rc == 0 && i < race->n; i++) {
		probes[i].race = race;
		probes[i].i = i;
		probes[i].finished = &finished;
		rc = start_probe(&probes[i], e);
	}
	if (rc == 0 && race->n)
		rc = await_probes(race, probes, e);
	for (size_t i = 0; i < race->n; i++) {
		probes[i].is_cancelled = true;
		if (probes[i].thread.is_running)
			wait_bell_ring(&probes[i].bell);
	}
	for (size_t i = 0; i < race->n; i++) {
		thread_join(&probes[i].thread);
		wait_bell_close(&probes[i].bell);
		if (rc == 0)
			note_silence(&race->attempts[i],
				     race->attempts[i].e.code == ERR_TIMEOUT);
	}
	wait_bell_close(&finished);
	free(probes);
	return rc;
}

int host_race_error(const struct host_attempt *attempts, size_t n)
{
	int code = ERR_NETWORK;

	for (size_t i = 0; i < n; i++)
		if (attempts[i].e.code == ERR_TIMEOUT)
			code = ERR_TIMEOUT;
		else if (attempts[i].e.code &&
			 attempts[i].e.code != ERR_NETWORK)
			return attempts[i].e.code;
	return n ? code : ERR_INVALID;
}
