/* The node of synodctl replicate: a child process that cannot outlive it. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/shell.h"
#include "node/config/markers.h"
#include "node/ctl/ask.h"
#include "node/ctl/installed.h"
#include "node/ctl/overview.h"
#include "node/ctl/replicate/replicate.h"
#include "node/ctl/stop.h"
#include "proto/level.h"

enum {
	POLL_MS = 20,
	STOP_MS = 5000,
	START_NOTE_MS = 10000,
	REQUEST_MS = 60000,
	/* Below the ports that the kernel gives to outgoing connections. */
	PORT_FIRST = 12000,
	PORT_PAIRS = 4000,
	EXIT_NOT_RUN = 127,
	EXIT_SIGNAL = 128,
	LOG_LINE_BYTES = 1024,
};

/* Shared with the signal handler. */
static _Atomic pid_t node_pid;
static atomic_bool are_signals_deferred, is_stop_requested;

/* -- stopping -------------------------------------------------------------- */
/* Async-signal-safe. */
void replicate_stop_node(void)
{
	const pid_t pid = atomic_exchange(&node_pid, 0);

	if (pid <= 0)
		return;
	(void)kill(pid, SIGTERM);
	for (int ms = 0; waitpid(pid, NULL, WNOHANG) == 0; ms += POLL_MS) {
		if (ms == STOP_MS)
			(void)kill(pid, SIGKILL);
		(void)poll(NULL, 0, POLL_MS);
	}
}

/* Each step survives a crash, so none has to be finished or unwound. */
static void on_signal(int number)
{
	static const char text[] = "\n" REPLICATE_STOPPED "\n";

	if (are_signals_deferred &&
	    !atomic_exchange(&is_stop_requested, true)) {
		const int error = errno;

		/* A pending question reads the end of input, and is declined.
		 */
		(void)dup2(open("/dev/null", O_RDONLY | O_CLOEXEC),
			   STDIN_FILENO);
		errno = error;
		return;
	}
	replicate_stop_node();
	(void)!write(STDERR_FILENO, text, sizeof text - 1);
	_exit(EXIT_SIGNAL + number);
}

bool replicate_sleep(int64_t ms)
{
	if (!is_stop_requested)
		(void)poll(NULL, 0, (int)ms);
	return is_stop_requested;
}

static bool wait_for_stop(void *ctx, int64_t ms)
{
	(void)ctx;
	return replicate_sleep(ms);
}

void replicate_trap_signals(void)
{
	static const struct stop_source source = {.wait = wait_for_stop};
	const struct sigaction action = {.sa_handler = on_signal,
					 .sa_flags = SA_RESTART};

	(void)sigaction(SIGINT, &action, NULL);
	(void)sigaction(SIGTERM, &action, NULL);
	stop_use_source(&source);
}

void replicate_defer_signals(bool is_deferred)
{
	are_signals_deferred = is_deferred;
	if (!is_deferred && is_stop_requested)
		on_signal(SIGINT);
}

/* -- the installation ------------------------------------------------------ */
void replicate_use_bundled_plugins(struct replicate *r)
{
	char buf[PATH_MAX];
	const char *plugins = installed_path("../lib/synod/mariadb", buf);

	if (plugins)
		/* NOLINTNEXTLINE(concurrency-mt-unsafe): no threads yet */
		(void)setenv("MARIADB_PLUGIN_DIR", plugins, 0);
}

/* -- starting -------------------------------------------------------------- */
static bool is_port_free(int port)
{
	const struct sockaddr_in address = {.sin_family = AF_INET,
					    .sin_port = htons((uint16_t)port),
					    .sin_addr.s_addr =
						    htonl(INADDR_LOOPBACK)};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	const bool is_free = bind(fd, (const struct sockaddr *)&address,
				  sizeof address) == 0;

	(void)close(fd);
	return is_free;
}

/* Only once: the user may edit it. The process ID keeps commands that start at
 * the same time from choosing the same ports. */
static int write_node_file(struct replicate *r)
{
	const struct name_list allowed = r->sides[REPLICATE_TARGET].allowed;
	const char *outbound = "";
	int port = PORT_FIRST;

	if (faccessat(r->dir_fd, "node.yaml", F_OK, 0) == 0)
		return 0;
	for (int i = 0; i < PORT_PAIRS; i++) {
		port = PORT_FIRST + (getpid() + i) % PORT_PAIRS * 2;
		if (is_port_free(port) && is_port_free(port + 1))
			break;
	}
	for (size_t i = 0; i < allowed.n; i++)
		outbound =
			REPLICATE_TEXT(r, "%s\n    - \"%s\"",
				       i ? outbound : "\noutbound:\n  allow:",
				       allowed.names[i]);
	return replicate_write_file(
		r, "node.yaml",
		REPLICATE_TEXT(r,
			       "synod: 1\nname: n1\ncluster: replica\n"
			       "data: node\nmembers: { n1: 127.0.0.1:%d }\n"
			       "admin: { socket: admin.sock }%s",
			       port, outbound));
}

static int spawn_node(struct replicate *r)
{
	char buf[PATH_MAX];
	const char *program = installed_synodd(buf);
	const char *config = REPLICATE_TEXT(r, "%s/node.yaml", r->dir);
	const pid_t parent = getpid();
	const int log = openat(r->dir_fd, "node.log",
			       O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	const pid_t pid = log < 0 ? -1 : fork();

	if (pid == 0) {
		/* In its own session, the terminal's signals do not reach it.
		 */
		if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
		    getppid() == parent && setsid() >= 0 &&
		    dup2(log, STDOUT_FILENO) >= 0 &&
		    dup2(log, STDERR_FILENO) >= 0)
			execlp(program, program, "--config", config, NULL);
		_exit(EXIT_NOT_RUN);
	}
	const int error = errno;

	node_pid = pid;
	if (log >= 0)
		(void)close(log);
	return pid > 0 ? 0
		       : ctl_error(r->c, ERR_SYSTEM, NULL,
				   "cannot start the node: %s",
				   strerror(error));
}

static const char *read_last_error(struct replicate *r, const char *path)
{
	char line[LOG_LINE_BYTES], last[LOG_LINE_BYTES] = "it logged no error";
	FILE *log = fopen(path, "re");

	if (!log)
		return "its log is missing";
	while (fgets(line, sizeof line, log))
		if (strstr(line, "error"))
			(void)snprintf(last, sizeof last, "%s", line);
	(void)fclose(log);
	return arena_text(&r->arena, last, strcspn(last, "\n"));
}

int replicate_check_node(struct replicate *r)
{
	char buf[PATH_MAX];
	int status = 0;

	if (node_pid <= 0 || waitpid(node_pid, &status, WNOHANG) == 0)
		return 0;
	node_pid = 0;
	r->c->failure = (struct ctl_failure){0};
	if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_NOT_RUN)
		return ctl_error(r->c, ERR_NOTFOUND,
				 "install it next to synodctl, or on the PATH",
				 "cannot run %s", installed_synodd(buf));
	const char *log = REPLICATE_TEXT(r, "%s/node.log", r->dir);

	return ctl_error(
		r->c, ERR_CLOSED,
		r->phase == REPLICATE_PLANNING
			? NULL
			: REPLICATE_TEXT(r, "see %s and node.yaml", log),
		"the node has stopped: %s",
		WIFSIGNALED(status)
			? REPLICATE_TEXT(r, "signal %d", WTERMSIG(status))
			: read_last_error(r, log));
}

/* The node may run as a service, or still be exiting after a crash. */
static bool is_node_running(const struct replicate *r)
{
	const int fd = openat(r->dir_fd, "node/lock", O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	const bool is_locked = flock(fd, LOCK_EX | LOCK_NB) != 0;

	(void)close(fd);
	return is_locked;
}

/* Until the node has replayed its log, up to *last_index, it may not know the
 * sync. */
static bool is_node_ready(struct replicate *r, uint64_t *last_index)
{
	const bool is_verbose = r->c->options.is_verbose;
	struct overview o = {0};
	struct ask a;

	link_forgive(&r->c->link);
	/* Each attempt before the socket exists would print a line. */
	r->c->options.is_verbose = false;
	bool is_ready = ask_status(r->c, &a) == 0;

	r->c->options.is_verbose = is_verbose;
	if (is_ready) {
		const Synod__Admin__StatusResponse *s =
			a.answers[0].response->status;

		if (s->cluster_id[0] && s->self && s->self->leader_id &&
		    (!*last_index || s->self->last_index < *last_index))
			*last_index = s->self->last_index;
		is_ready = *last_index &&
			   overview_ask(r->c, OVERVIEW_ANYONE, &o) == 0 &&
			   o.all->decided_index >= *last_index;
		if (is_ready) {
			(void)snprintf(r->cluster_id, sizeof r->cluster_id,
				       "%s", s->cluster_id);
			r->is_node_shared = !node_pid || s->n_nodes > 1;
			r->can_ask = !r->is_node_shared ||
				     o.all->level >= LEVEL_RECOVERY;
			r->has_sync = overview_sync(&o, REPLICATE_SYNC);
		}
	}
	overview_clear(&o);
	ask_clear(&a);
	r->c->failure = (struct ctl_failure){0};
	return is_ready;
}

static bool is_node_moved(const struct replicate *r)
{
	return faccessat(r->dir_fd, "node/" MARKER_MOVED, F_OK, 0) == 0;
}

/* After `synodctl init --from`, the command works through the service. */
static int check_service(struct replicate *r)
{
	struct ask a;
	const bool is_ours = ask_status(r->c, &a) == 0 &&
			     strcmp(a.answers[0].response->status->cluster_id,
				    r->cluster_id) == 0;

	ask_clear(&a);
	r->c->failure = (struct ctl_failure){0};
	return is_ours ? 0
		       : ctl_error(
				 r->c, ERR_NETWORK,
				 REPLICATE_TEXT(
					 r,
					 "check `systemctl status synodd`, and run the command as root with --data %s",
					 SHELL_Q(r->dir)),
				 "the node was moved to the service, "
				 "and its cluster does not answer at %s",
				 r->endpoint);
}

/* Replaces any endpoint from a context or the environment. */
static int use_endpoint(struct replicate *r)
{
	const char *path = REPLICATE_TEXT(r, "%s/admin.sock", r->dir);
	struct ctl *c = r->c;

	r->endpoint = is_node_moved(r) ? LINK_DEFAULT_ENDPOINT
				       : REPLICATE_TEXT(r, "ipc://%s", path);
	c->options.timeout_ms = ctl_timeout_ms(c, REQUEST_MS);
	link_close(&c->link);
	c->link = (struct link){.ops = c->link.ops,
				.ops_ctx = c->link.ops_ctx,
				.timeout_ms = c->link.timeout_ms};
	if (strlen(path) >= sizeof((struct sockaddr_un *)0)->sun_path ||
	    strchr(path, ',') ||
	    link_init(&c->link, r->endpoint, NULL, &(struct err){0}))
		return ctl_usage_hint(
			c,
			"choose a shorter path without commas with --data DIR",
			"%s cannot be the path of a Unix socket", path);
	return 0;
}

int replicate_start_node(struct replicate *r)
{
	uint64_t last_index = 0;
	const bool is_moved = is_node_moved(r);
	int rc = use_endpoint(r);

	if (rc == 0)
		rc = is_moved ? check_service(r) : write_node_file(r);
	for (int64_t ms = 0; rc == 0; ms += POLL_MS) {
		if (!is_moved && !node_pid && !is_node_running(r))
			rc = spawn_node(r);
		else if (is_node_ready(r, &last_index))
			break;
		if (ms == START_NOTE_MS)
			replicate_say(
				r,
				"Waiting for the node to recover and find a quorum; "
				"see %s/node.log",
				r->dir);
		(void)replicate_sleep(POLL_MS);
		rc = rc ? rc : replicate_check_node(r);
	}
	return rc;
}
