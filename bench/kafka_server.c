#include "bench/kafka_server.h"

#include <arpa/inet.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "bench/ports.h"
#include "bench/scratch.h"
#include "bench/servers/launchers.h"

enum {
	START_MS = 180000,
	STOP_MS = 60000,
	STEP_MS = 100,
	ANSWER_S = 2,
	ANSWER_BYTES = 4096,
	FILE_BYTES = SCRATCH_PATH_MAX + 32,
	ADDRESS_BYTES = 32,
	LOG_END_BYTES = 400,
	WORDS_MAX = 20,
};
enum { PORT_BROKER, PORT_CONTROLLER, PORT_SECURE, PORT_CONNECT, PORT__N };

struct kafka_server {
	struct scratch scratch;
	struct ports ports;
	struct process broker, connect;
	uint16_t port;
	bool is_measured;
	char brokers[ADDRESS_BYTES], secure[ADDRESS_BYTES];
	char jars[PATH_MAX + 16];
};

struct file {
	char path[FILE_BYTES];
};

static struct file file_of(const struct kafka_server *s, const char *name)
{
	struct file f;

	snprintf(f.path, sizeof f.path, "%s/%s", s->scratch.path, name);
	return f;
}

__attribute__((format(printf, 4, 5))) static int
add_lines(const struct kafka_server *s, const char *name, struct err *e,
	  const char *fmt, ...)
{
	struct file f = file_of(s, name);
	FILE *out = fopen(f.path, "ae");
	va_list args;

	if (!out)
		return err_set(e, ERR_IO, "could not create %s", f.path);
	va_start(args, fmt);
	vfprintf(out, fmt, args);
	va_end(args);
	return fclose(out) ? err_set(e, ERR_IO, "%s is incomplete", f.path) : 0;
}

static int find_jars(struct kafka_server *s, struct err *e)
{
	const char *named = getenv(KAFKA_SERVER_JARS);
	char path[PATH_MAX];

	if (!process_find("java", path, sizeof path))
		return err_set(
			e, ERR_NOTFOUND,
			"Java was not found; apt-get install default-jre-headless");
	if (named && access(named, R_OK) == 0) {
		snprintf(s->jars, sizeof s->jars, "%s", named);
		return 0;
	}
	if (named || !realpath("/proc/self/exe", path))
		path[0] = 0;
	for (char *end; (end = strrchr(path, '/'));) {
		*end = 0;
		snprintf(s->jars, sizeof s->jars, "%s/kafka/jars", path);
		if (access(s->jars, R_OK) == 0)
			return 0;
	}
	return err_set(
		e, ERR_NOTFOUND,
		"the Kafka jars were not found: "
		"download them with kafka_install in tests/servers.sh (needs Maven), or set " KAFKA_SERVER_JARS
		" to their directory");
}

/* words: the class and its arguments, up to NULL. */
static int start_java(struct kafka_server *s, struct process *p,
		      const char *const *words, struct err *e)
{
	bool is_connect = p == &s->connect;
	struct file log = file_of(s, is_connect ? "connect.log" : "broker.log");
	char classpath[sizeof s->jars + 2];
	const char *argv[WORDS_MAX] = {LAUNCHER(kafka), "run", classpath};
	size_t n = 0;

	snprintf(classpath, sizeof classpath, "%s/*", s->jars);
	while (argv[n])
		n++;
	if (s->is_measured) {
		argv[n++] = "-XX:+UseG1GC";
		argv[n++] = is_connect ? "-Xmx2G" : "-Xmx1G";
		argv[n++] = is_connect ? "-Xms256M" : "-Xms1G";
	} else {
		argv[n++] = "-XX:+UseSerialGC";
		argv[n++] = "-Xmx400M";
		argv[n++] = "-XX:TieredStopAtLevel=1";
	}
	while (*words)
		argv[n++] = *words++;
	return process_start(p, &(struct process_spec){argv, log.path}, e);
}

static int fail_with_log(const struct kafka_server *s, const char *name,
			 int code, struct err *e)
{
	FILE *in = fopen(file_of(s, name).path, "re");
	char end[LOG_END_BYTES + 1] = "";

	if (in) {
		if (fseek(in, -LOG_END_BYTES, SEEK_END))
			fseek(in, 0, SEEK_SET);
		end[fread(end, 1, LOG_END_BYTES, in)] = 0;
		fclose(in);
	}
	return err_set(e, code, "the server did not start; %s ends with: %s",
		       name, end);
}

/* Up to `wanted` bytes of what comes back; how many there are. */
static size_t ask(uint16_t port, struct bytes question, char *answer,
		  size_t wanted)
{
	struct sockaddr_in to = {.sin_family = AF_INET,
				 .sin_port = htons(port),
				 .sin_addr = {htonl(INADDR_LOOPBACK)}};
	struct timeval wait = {.tv_sec = ANSWER_S};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ssize_t n = 0;

	if (fd < 0)
		return 0;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
	if (connect(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
	    send(fd, question.data, question.len, MSG_NOSIGNAL) > 0)
		n = recv(fd, answer, wanted, MSG_WAITALL);
	close(fd);
	return n > 0 ? (size_t)n : 0;
}

static bool broker_answers(const struct kafka_server *s)
{
	/* ApiVersions: length, key, version, number, no name of a client. */
	static const uint8_t question[] = {0, 0, 0, 10, 0, 18,   0,
					   0, 0, 0, 0,  1, 0xff, 0xff};
	char length[4];

	return ask(s->port, (struct bytes){question, sizeof question}, length,
		   sizeof length) > 0;
}

int kafka_server_start(struct kafka_server *s, struct err *e)
{
	struct file conf = file_of(s, "broker.properties");
	int status = 0;
	int rc =
		start_java(s, &s->broker,
			   (const char *[]){"kafka.Kafka", conf.path, NULL}, e);

	for (int ms = 0; rc == 0 && !broker_answers(s); ms += STEP_MS) {
		if (process_wait(&s->broker, STEP_MS, &status) == 0)
			return fail_with_log(s, "broker.log", ERR_CLOSED, e);
		if (ms > START_MS)
			return fail_with_log(s, "broker.log", ERR_TIMEOUT, e);
	}
	return rc;
}

static int init_broker(struct kafka_server *s,
		       const struct kafka_server_spec *spec, struct err *e)
{
	struct file log = file_of(s, "broker.log");
	char controller[ADDRESS_BYTES], listeners[4 * ADDRESS_BYTES];
	char secure[2 * ADDRESS_BYTES] = "";

	snprintf(controller, sizeof controller, "127.0.0.1:%d",
		 s->port + PORT_CONTROLLER);
	if (spec->secure)
		snprintf(secure, sizeof secure, "SECURE,%s,%s", spec->secure,
			 s->secure);
	snprintf(listeners, sizeof listeners, "PLAINTEXT,PLAINTEXT,%s %s",
		 s->brokers, secure);
	const char *const argv[] = {LAUNCHER(kafka),
				    "init",
				    s->scratch.path,
				    s->jars,
				    "1",
				    controller,
				    listeners,
				    "transaction.state.log.num.partitions=2",
				    "log.cleaner.dedupe.buffer.size=16777216",
				    spec->conf ? spec->conf : "",
				    NULL};
	int status = 0;
	int rc = process_start(&s->broker,
			       &(struct process_spec){argv, log.path}, e);

	if (rc == 0 && (process_wait(&s->broker, START_MS, &status) || status))
		return fail_with_log(s, "broker.log", ERR_CLOSED, e);
	return rc;
}

int kafka_server_open(struct kafka_server **out,
		      const struct kafka_server_spec *spec, struct err *e)
{
	static const struct kafka_server_spec plain;
	struct kafka_server *s = mem_zero(1, sizeof *s);

	spec = spec ? spec : &plain;
	s->is_measured = spec->is_measured;
	int rc = find_jars(s, e);
	rc = rc ? rc : scratch_make(&s->scratch, e);
	rc = rc ? rc : ports_take(&s->ports, e);
	rc = rc ? rc : ports_give(&s->ports, PORT__N, &s->port, e);
	snprintf(s->brokers, sizeof s->brokers, "127.0.0.1:%d", s->port);
	snprintf(s->secure, sizeof s->secure, "127.0.0.1:%d",
		 s->port + PORT_SECURE);
	rc = rc ? rc : init_broker(s, spec, e);
	rc = rc ? rc : kafka_server_start(s, e);
	if (rc) {
		kafka_server_close(s);
		return rc;
	}
	*out = s;
	return 0;
}

void kafka_server_close(struct kafka_server *s)
{
	if (!s)
		return;
	process_kill(&s->connect);
	process_kill(&s->broker);
	scratch_remove(&s->scratch);
	ports_return(&s->ports);
	free(s);
}

const char *kafka_server_connect_ask(struct kafka_server *s,
				     const char *request, char *answer,
				     size_t cap)
{
	char question[ANSWER_BYTES];

	snprintf(question, sizeof question, "%s HTTP/1.0\r\n\r\n", request);
	answer[ask(kafka_server_connect_port(s), bytes_of_text(question),
		   answer, cap - 1)] = 0;
	const char *body = strstr(answer, "\r\n\r\n");
	return body ? body + 4 : "";
}

static int wait_for_task(struct kafka_server *s, struct err *e)
{
	char answer[ANSWER_BYTES];
	int status = 0;

	for (int ms = 0; ms < START_MS; ms += STEP_MS) {
		kafka_server_connect_ask(s, "GET /connectors?expand=status",
					 answer, sizeof answer);
		const char *tasks = strstr(answer, "\"tasks\"");
		const char *failure = strstr(answer, "\"FAILED\"");

		if (failure)
			return err_set(e, ERR_CLOSED,
				       "Kafka Connect reports: %.450s",
				       failure);
		if (tasks && strstr(tasks, "\"RUNNING\""))
			return 0;
		if (process_wait(&s->connect, STEP_MS, &status) == 0)
			return fail_with_log(s, "connect.log", ERR_CLOSED, e);
	}
	return fail_with_log(s, "connect.log", ERR_TIMEOUT, e);
}

int kafka_server_connect_start(struct kafka_server *s, const char *connector,
			       const char *worker, struct err *e)
{
	struct file own = file_of(s, "worker.properties");
	struct file its = file_of(s, "connector.properties");
	const char *words[] = {"org.apache.kafka.connect.cli.ConnectStandalone",
			       own.path, its.path, NULL};

	unlink(own.path);
	unlink(its.path);
	int rc = add_lines(
		s, "worker.properties", e,
		"bootstrap.servers=%s\n"
		"key.converter=org.apache.kafka.connect.json.JsonConverter\n"
		"value.converter=org.apache.kafka.connect.json.JsonConverter\n"
		"key.converter.schemas.enable=false\n"
		"value.converter.schemas.enable=false\n"
		"offset.storage.file.filename=%s/offsets\n"
		"offset.flush.interval.ms=1000\n"
		"listeners=http://127.0.0.1:%d\n"
		"plugin.discovery=service_load\n%s\n",
		s->brokers, s->scratch.path, kafka_server_connect_port(s),
		worker ? worker : "");
	rc = rc ? rc
		: add_lines(s, "connector.properties", e, "%s\n", connector);
	rc = rc ? rc : start_java(s, &s->connect, words, e);
	rc = rc ? rc : wait_for_task(s, e);
	if (rc)
		process_kill(&s->connect);
	return rc;
}

void kafka_server_connect_stop(struct kafka_server *s)
{
	int status = 0;

	if (!process_is_running(&s->connect))
		return;
	process_signal(&s->connect, SIGTERM);
	if (process_wait(&s->connect, STOP_MS, &status))
		process_kill(&s->connect);
}

const char *kafka_server_brokers(const struct kafka_server *s)
{
	return s->brokers;
}

const char *kafka_server_secure(const struct kafka_server *s)
{
	return s->secure;
}

struct process *kafka_server_broker(struct kafka_server *s)
{
	return &s->broker;
}

struct process *kafka_server_connect(struct kafka_server *s)
{
	return &s->connect;
}

uint16_t kafka_server_connect_port(const struct kafka_server *s)
{
	return (uint16_t)(s->port + PORT_CONNECT);
}
