/* synod-bench page: what open pages cost the node that serves them. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "bench/figures.h"
#include "bench/ports.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/side.h"
#include "bench/spread.h"
#include "bench/work.h"
#include "proto/codec.h"

enum {
	PAGE_OPEN = 100,
	PAGE_SYNCS = 10,
	/* Each page asks once in two seconds. */
	PAGE_STEP_US = 2 * 1000 * 1000 / PAGE_OPEN,
	/* Between two rows, and two looks at /livez. */
	PAGE_STEPS_A_ROW = 5,
	PAGE_ROUNDS = 3,
	PAGE_DRAINS_AT_ONCE = 50,
	PAGE_TEXT_MAX = 4096,
};

enum page_port { PORT_PAGE, PORT_HTTP, PORT__N };

struct page_run {
	const struct args *args;
	struct fleet *fleet;
	struct ports ports;
	uint16_t first_port;
	struct side sides[2];
	struct side_link *writer;
	uint64_t n_rows;
	int pages[PAGE_OPEN], livez; /* sockets; 0: none */
	char authorization[PAGE_TEXT_MAX / 4];
	double without[PAGE_ROUNDS], more[PAGE_ROUNDS]; /* percent of a core */
	int64_t view_max_us, livez_max_us;
	size_t view_bytes;
};

/* -- asking ---------------------------------------------------------------- */
static int dial_port(const struct page_run *r, enum page_port port, int *out,
		     struct err *e)
{
	const struct sockaddr_in to = {
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)(r->first_port + port)),
		.sin_addr = {htonl(INADDR_LOOPBACK)}};
	const struct timeval wait = {.tv_sec = LIMIT_HTTP_TIMEOUT_S};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return err_set(e, ERR_SYSTEM, "could not create a socket");
	*out = fd;
	if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) ||
	    connect(fd, (const struct sockaddr *)&to, sizeof to))
		return err_set(e, ERR_NETWORK, "could not connect to n1");
	return 0;
}

/* Gives the bytes of a whole answer with status 200; 0: there is none. */
static size_t read_answer(int fd)
{
	static const char good[] = "HTTP/1.1 200", length[] = "Content-Length:";
	char buf[PAGE_TEXT_MAX];
	const char *body = NULL;
	size_t len = 0;

	while (!body) {
		const ssize_t n = read(fd, buf + len, sizeof buf - 1 - len);
		if (n <= 0)
			return 0;
		len += (size_t)n;
		buf[len] = '\0';
		body = strstr(buf, "\r\n\r\n");
	}
	const char *told = strstr(buf, length);
	if (strncmp(buf, good, sizeof good - 1) != 0 || !told)
		return 0;
	const size_t whole = (size_t)(body + 4 - buf) +
			     strtoul(told + sizeof length, NULL, 10);
	for (ssize_t n = 1; len < whole && n > 0; len += (size_t)n)
		if ((n = read(fd, buf, sizeof buf)) <= 0)
			return 0;
	return whole;
}

static int get_path(struct page_run *r, enum page_port port, int *fd,
		    struct err *e)
{
	const char *path = port == PORT_PAGE ? "/api/view" : "/livez";
	int64_t *max_us =
		port == PORT_PAGE ? &r->view_max_us : &r->livez_max_us;
	const int64_t begin_us = thread_now_us();
	char head[PAGE_TEXT_MAX] = "";

	if (!*fd && dial_port(r, port, fd, e))
		return e->code;
	phrase_add(head, sizeof head,
		   "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n"
		   "Accept-Encoding: gzip\r\n%s\r\n",
		   path, port == PORT_PAGE ? r->authorization : "");
	const size_t n_bytes = send(*fd, head, strlen(head), MSG_NOSIGNAL) > 0
				       ? read_answer(*fd)
				       : 0;
	if (!n_bytes)
		return err_set(e, ERR_REFUSED, "%s was not answered with 200",
			       path);
	const int64_t took_us = thread_now_us() - begin_us;
	*max_us = took_us > *max_us ? took_us : *max_us;
	if (port == PORT_PAGE)
		r->view_bytes = n_bytes;
	return 0;
}

static void close_pages(struct page_run *r)
{
	for (size_t i = 0; i < PAGE_OPEN; i++) {
		if (r->pages[i])
			close(r->pages[i]);
		r->pages[i] = 0;
	}
}

/* -- the cluster ----------------------------------------------------------- */
static int start_fleet(struct page_run *r, struct err *e)
{
	const struct fleet_config cfg = {.synodd = r->args->synodd,
					 .n_nodes = 3,
					 .keep_files = r->args->keep_files};
	char path[PAGE_TEXT_MAX] = "";
	unsigned leader;

	if (fleet_open(&r->fleet, &cfg, e) || ports_take(&r->ports, e) ||
	    ports_give(&r->ports, PORT__N, &r->first_port, e))
		return e->code;
	phrase_add(path, sizeof path, "%s/n1.yaml", fleet_dir(r->fleet));
	FILE *out = fopen(path, "ae");
	if (out)
		(void)fprintf(out,
			      "page: { listen: 127.0.0.1:%d }\n"
			      "http: { listen: 127.0.0.1:%d }\n",
			      r->first_port + PORT_PAGE,
			      r->first_port + PORT_HTTP);
	if (!out || fclose(out))
		return err_set(e, ERR_IO, "cannot write %.200s", path);
	if (fleet_start_all(r->fleet, e))
		return e->code;
	return fleet_wait_ready(r->fleet, FLEET_START_MS, &leader, e);
}

static void drop_answer(void *ctx, int code, struct blob *response)
{
	blob_unref(response);
}

/* At once, for each is answered only when the state is durable. */
static int drain_to_and_fro(struct page_run *r, struct err *e)
{
	static char name[] = "n3";
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__DrainRequest body;
	struct door_client *client = NULL;
	int rc = fleet_dial(r->fleet, 0, PAGE_DRAINS_AT_ONCE, &client, e);

	synod__admin__drain_request__init(&body);
	body.node = name;
	codec_wrap(&question.base, &body.base);
	for (int i = 0; i < PAGE_DRAINS_AT_ONCE && !rc; i++) {
		body.is_drained = i % 2 == 0;
		struct blob *frame = codec_seal(CODEC_REQUEST, &question.base);
		rc = door_start(client, blob_bytes(frame), WORK_WAIT_MS,
				drop_answer, NULL);
		if (rc)
			err_set(e, rc, "could not send a request to n1");
		blob_unref(frame);
	}
	door_hang_up(client);
	return rc;
}

/* As in a cluster that has run for long: it retains all the events it can. */
static int fill_events(struct page_run *r, struct err *e)
{
	for (int i = 0; i < LIMIT_EVENTS; i += PAGE_DRAINS_AT_ONCE)
		if (drain_to_and_fro(r, e))
			return e->code;
	return work_drain(r->fleet, 2, false, e);
}

static int define_syncs(struct page_run *r, struct err *e)
{
	char sql[PAGE_TEXT_MAX] = "", text[PAGE_TEXT_MAX] = "";

	side_sqlite(&r->sides[0], "a", fleet_dir(r->fleet));
	side_sqlite(&r->sides[1], "b", fleet_dir(r->fleet));
	phrase_add(text, sizeof text, "synod: 1\nconnections:\n%s%ssyncs:\n",
		   r->sides[0].yaml, r->sides[1].yaml);
	for (int i = 0; i < PAGE_SYNCS; i++) {
		phrase_add(
			sql, sizeof sql,
			"CREATE TABLE t%d (id bigint PRIMARY KEY, n bigint);",
			i);
		phrase_add(text, sizeof text,
			   "  s%d: { between: [a, b], tables: [t%d] }\n", i, i);
	}
	for (int i = 0; i < 2; i++) {
		side_hang_up(r->writer);
		r->writer = NULL;
		if (side_open(&r->sides[i], &r->writer, e) ||
		    side_run(r->writer, sql, e))
			return e->code;
	}
	return work_define(r->fleet, text, e) ? e->code
					      : work_wait_running(r->fleet, e);
}

/* An admin's, whose view has every block. */
static int ask_for_token(struct page_run *r, struct err *e)
{
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__PageRequest body = SYNOD__ADMIN__PAGE_REQUEST__INIT;
	Synod__Admin__Response *answer = NULL;
	struct door_client *client = NULL;

	question.body_case = SYNOD__ADMIN__REQUEST__BODY_PAGE;
	question.page = &body;
	int rc = fleet_dial(r->fleet, 0, 1, &client, e);
	if (!rc)
		rc = ask(client, &question, FLEET_ASK_MS, &answer, e);
	if (!rc)
		phrase_add(r->authorization, sizeof r->authorization,
			   "Authorization: Bearer %s\r\n",
			   strrchr(answer->page->link, '=') + 1);
	answer_free(answer);
	door_hang_up(client);
	return rc;
}

/* -- measuring ------------------------------------------------------------- */
static int write_row(struct page_run *r, struct err *e)
{
	const unsigned long long id = r->n_rows++;
	char sql[PAGE_TEXT_MAX] = "";
	struct err why = {0};

	phrase_add(sql, sizeof sql, "INSERT INTO t%llu VALUES (%llu, 0)",
		   id % PAGE_SYNCS, id);
	const int rc = side_run(r->writer, sql, &why);
	return rc && rc != ERR_BUSY ? err_copy(e, &why) : 0;
}

/* The passing of time is what is measured. */
static void rest_until(int64_t at_us)
{
	const int64_t left_us = at_us - thread_now_us();

	if (left_us > 0)
		nanosleep(&(struct timespec){.tv_nsec = left_us * 1000}, NULL);
}

static int measure_node(struct page_run *r, bool has_pages, double *percent,
			struct err *e)
{
	const int64_t n_steps =
		(int64_t)(r->args->seconds * 1e6) / PAGE_STEP_US;
	const int64_t begin_us = thread_now_us();
	struct process_use before, after;

	if (process_use(fleet_pid(r->fleet, 0), &before, e))
		return e->code;
	for (int64_t i = 0; i <= n_steps; i++) {
		rest_until(begin_us + i * PAGE_STEP_US);
		if (has_pages &&
		    get_path(r, PORT_PAGE, &r->pages[i % PAGE_OPEN], e))
			return e->code;
		if (i % PAGE_STEPS_A_ROW == 0 &&
		    (write_row(r, e) || get_path(r, PORT_HTTP, &r->livez, e)))
			return e->code;
	}
	close_pages(r);
	if (process_use(fleet_pid(r->fleet, 0), &after, e))
		return e->code;
	*percent = 100 * (double)(after.cpu_us - before.cpu_us) /
		   (double)(thread_now_us() - begin_us);
	return 0;
}

static int measure_rounds(struct page_run *r, struct err *e)
{
	for (int i = 0; i < PAGE_ROUNDS; i++) {
		if (measure_node(r, false, &r->without[i], e) ||
		    measure_node(r, true, &r->more[i], e))
			return e->code;
		r->more[i] -= r->without[i];
	}
	return 0;
}

static void report_page(const struct page_run *r)
{
	const struct spread without = spread_of(r->without, PAGE_ROUNDS);
	const struct spread more = spread_of(r->more, PAGE_ROUNDS);
	const double view_ms = (double)r->view_max_us / 1000;
	const double livez_ms = (double)r->livez_max_us / 1000;

	if (!r->args->is_json) {
		printf("One of three nodes, %d syncs, ten rows a second. "
		       "Percent of a core:\n"
		       "median (least-most) of %d rounds.\n\n"
		       "no page     %6.2f (%.2f-%.2f)\n"
		       "%d pages   %+6.2f (%.2f-%.2f)\n\n"
		       "A view has %zu bytes. "
		       "The slowest took %.1f ms, the slowest /livez %.1f ms.\n",
		       PAGE_SYNCS, PAGE_ROUNDS, without.median, without.min,
		       without.max, PAGE_OPEN, more.median, more.min, more.max,
		       r->view_bytes, view_ms, livez_ms);
		return;
	}
	json_t *cases = json_pack(
		"[{s:s, s:i, s:i, s:{s:o, s:o, s:o, s:o, s:o}}]", "scenario",
		"page", "pages", PAGE_OPEN, "syncs", PAGE_SYNCS, "synod",
		"cpu_percent", spread_json(&without), "more_cpu_percent",
		spread_json(&more), "view_max_ms", result_value(view_ms),
		"livez_max_ms", result_value(livez_ms), "view_bytes",
		result_value((double)r->view_bytes));
	json_print_line(
		result_json(r->args, PAGE_ROUNDS, "fsync on a quorum", cases));
	json_decref(cases);
}

int run_page(const struct args *a)
{
	static struct page_run r;
	struct err e = {0};

	r.args = a;
	const bool has_failed = start_fleet(&r, &e) || fill_events(&r, &e) ||
				define_syncs(&r, &e) || ask_for_token(&r, &e) ||
				measure_rounds(&r, &e);
	if (!has_failed)
		report_page(&r);
	close_pages(&r);
	if (r.livez)
		close(r.livez);
	side_hang_up(r.writer);
	fleet_close(r.fleet);
	ports_return(&r.ports);
	return has_failed ? run_error(&e) : RUN_OK;
}
