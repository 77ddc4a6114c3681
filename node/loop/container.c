#include "node/loop/container.h"

#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/budget.h"
#include "base/cgroup.h"
#include "base/cpus.h"
#include "base/log.h"
#include "base/thread.h"
#include "cluster/wire/wire_name.h"
#include "node/config/config.h"
#include "node/config/environment.h"

enum {
	/* Twice the time for which Kubernetes caches DNS records. */
	NAME_WAIT_US = 60 * 1000 * 1000,
	NAME_RETRY_MS = 250,
	/* glibc's default, which it applies to all CPUs of the host. */
	ARENAS_PER_CPU = 8,
	SIGNAL_EXIT_BASE = 128,
};

/* -- PID 1 ----------------------------------------------------------------- */

static void reap_children(pid_t node)
{
	int status;

	for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
		if (pid == node)
			_exit(WIFEXITED(status)
				      ? WEXITSTATUS(status)
				      : SIGNAL_EXIT_BASE + WTERMSIG(status));
}

void container_leave_pid_1(void)
{
	sigset_t all, before;

	if (getpid() != 1)
		return;
	sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	const pid_t node = fork();

	if (node < 0) {
		log_event(LOG_ERROR, "start_failed",
			  "code=%s why=\"could not fork: %s; "
			  "raise the container's process limit\" exit=%d",
			  err_name(ERR_SYSTEM), strerror(errno), EX_OSERR);
		_exit(EX_OSERR);
	}
	if (node == 0) {
		/* Otherwise Ctrl-C would arrive twice, and skip the handover.
		 */
		(void)setsid();
		(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
		return;
	}
	for (;;) {
		const int signum = sigwaitinfo(&all, NULL);

		if (signum == SIGCHLD)
			reap_children(node);
		else if (signum > 0)
			(void)kill(node, signum);
	}
}

/* -- the node's process ---------------------------------------------------- */

static void apply_limits(void)
{
	const size_t n_cpus = cpus_usable(), bytes = budget_limit_bytes();

	if (cgroup_cpus("") == n_cpus && !getenv("MALLOC_ARENA_MAX"))
		/* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread. */
		(void)mallopt(M_ARENA_MAX, ARENAS_PER_CPU * (int)n_cpus);
	log_event(LOG_INFO, "resources",
		  "cpus=%zu memory_limit_bytes=%zu buffer_percent=%zu", n_cpus,
		  bytes == SIZE_MAX ? 0 : bytes, budget_bytes(100));
	if (bytes < BUDGET_MIN_BYTES)
		log_event(
			LOG_WARN, "memory_limit_low",
			"memory_limit_bytes=%zu next=\"the node may be killed under load; "
			"raise the limit to at least %zu MiB\"",
			bytes, BUDGET_MIN_BYTES >> 20);
}

/* For libraries such as SQLite. Synod's own temporary files are in the data
 * directory anyway. */
static void find_temporary_directory(const char *data)
{
	if (!getenv("TMPDIR") && access("/tmp", W_OK))
		/* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread. */
		(void)setenv("TMPDIR", data, 1);
}

/* After the deadline, opening the listener reports what is wrong. */
static void wait_for_own_name(const char *host)
{
	const int64_t until_us = thread_now_us() + NAME_WAIT_US;

	if (!wire_name_is_pending(host))
		return;
	log_event(
		LOG_WARN, "waiting_for_dns",
		"host=%s next=\"the name does not resolve to an address of this host yet; "
		"to start without DNS, set SYNOD_LISTEN to 0.0.0.0:PORT\"",
		LOG_Q(host));
	do
		(void)poll(NULL, 0, NAME_RETRY_MS);
	while (thread_now_us() < until_us && wire_name_is_pending(host));
}

void container_prepare(const struct node_config *cfg)
{
	apply_limits();
	find_temporary_directory(cfg->data);
	if (environment_has_settings(node_config_fields(), environ))
		wait_for_own_name(cfg->listen.host);
}
