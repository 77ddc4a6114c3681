#include "tests/e2e/peer.h"

#include <netinet/in.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/servers/launchers.h"
#include "tests/e2e/acts.h"

static const struct {
	const char *program, *script;
} launchers[] = {
	{"mongod", launcher_mongodb},     {"mosquitto", launcher_mosquitto},
	{"moto_server", launcher_moto},   {"nats-server", launcher_nats},
	{"redis-server", launcher_redis}, {"slapd", launcher_slapd},
	{"weed", launcher_seaweedfs},
};

static void write_launcher(struct peer *p)
{
	const char *slash = strrchr(p->program, '/');
	const char *name = slash ? slash + 1 : p->program;

	for (size_t i = 0; i < sizeof launchers / sizeof *launchers; i++) {
		if (strcmp(name, launchers[i].program) != 0)
			continue;
		peer_write(p, "launcher", "%s", launchers[i].script);
		p->has_launcher = true;
	}
}

void peer_open(struct peer *p, const char *program)
{
	char in_sbin[PEER_TEXT_BYTES];
	struct err e = {0};
	uint16_t port = 0;

	*p = (struct peer){0};
	snprintf(in_sbin, sizeof(in_sbin), "/usr/sbin/%s", program);
	if (!process_find(program, p->program, sizeof(p->program)) &&
	    !process_find(in_sbin, p->program, sizeof(p->program))) {
		print_message("skipped: %s is not installed\n", program);
		skip();
	}
	if (scratch_make(&p->dir, &e) || ports_take(&p->ports, &e) ||
	    ports_give(&p->ports, PEER_PORTS, &port, &e))
		fail_msg("%s", e.text);
	p->port = port;
	snprintf(p->log, sizeof(p->log), "%s/peer.log", p->dir.path);
	write_launcher(p);
}

void peer_close(struct peer *p)
{
	peer_kill(p);
	ports_return(&p->ports);
	if (!getenv("KEEP_FILES"))
		scratch_remove(&p->dir);
}

void peer_write(struct peer *p, const char *name, const char *fmt, ...)
{
	char path[PEER_TEXT_BYTES];
	va_list args;

	snprintf(path, sizeof(path), "%s/%s", p->dir.path, name);
	FILE *out = fopen(path, "we");
	assert_non_null(out);
	va_start(args, fmt);
	vfprintf(out, fmt, args);
	va_end(args);
	assert_int_equal(fclose(out), 0);
}

static void start_shell(struct peer *p, const char *command,
			struct process *out)
{
	char line[3 * PEER_TEXT_BYTES];
	const char *const argv[] = {"sh", "-ec", line, NULL};
	const struct process_spec spec = {.argv = argv, .log_path = p->log};
	struct err e = {0};

	snprintf(line, sizeof(line), "cd %s; %s", p->dir.path, command);
	if (process_start(out, &spec, &e))
		fail_msg("%s", e.text);
}

void peer_run(struct peer *p, const char *fmt, ...)
{
	char command[2 * PEER_TEXT_BYTES];
	struct process shell = {0};
	int status = 0;
	va_list args;

	va_start(args, fmt);
	vsnprintf(command, sizeof(command), fmt, args);
	va_end(args);
	start_shell(p, command, &shell);
	if (process_wait(&shell, STAGE_WAIT_MS, &status) || status)
		fail_msg("%s failed:\n%s", command, acts_read_file(p->log));
}

void peer_make_certificates(struct peer *p)
{
	peer_run(p, "new='openssl req -x509 -nodes -days 2 -newkey ec -pkeyopt "
		    "ec_paramgen_curve:P-256'; "
		    "$new -subj /CN=ca -keyout ca.key -out ca.pem; "
		    "$new -subj /CN=localhost -CA ca.pem -CAkey ca.key "
		    "-addext basicConstraints=CA:FALSE "
		    "-addext subjectAltName=DNS:localhost,IP:127.0.0.1 "
		    "-keyout server.key -out server.pem");
}

static bool is_listening(const struct peer *p)
{
	const struct sockaddr_in at = {
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)p->port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
	};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_true(fd >= 0);
	const int rc = connect(fd, (const struct sockaddr *)&at, sizeof(at));
	close(fd);
	return rc == 0;
}

void peer_restart(struct peer *p)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	char command[2 * PEER_TEXT_BYTES + 24];

	peer_kill(p);
	snprintf(command, sizeof(command), "exec %s%s %s",
		 p->has_launcher ? "sh launcher " : "", p->program, p->words);
	start_shell(p, command, &p->process);
	while (!is_listening(p)) {
		if (!process_is_running(&p->process) ||
		    stage_now_ms() > until_ms)
			fail_msg("%s does not answer:\n%s", p->program,
				 acts_read_file(p->log));
		stage_nap_ms(10);
	}
}

void peer_start(struct peer *p, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(p->words, sizeof(p->words), fmt, args);
	va_end(args);
	peer_restart(p);
}

void peer_kill(struct peer *p)
{
	process_kill(&p->process);
}

void peer_stop(struct peer *p)
{
	int status;

	process_signal(&p->process, SIGTERM);
	assert_int_equal(process_wait(&p->process, STAGE_WAIT_MS, &status), 0);
}

void peer_freeze(struct peer *p)
{
	process_signal(&p->process, SIGSTOP);
}

void peer_thaw(struct peer *p)
{
	process_signal(&p->process, SIGCONT);
}
