/* How a door is opened and found: its socket, its port, and TLS. */
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "certs.h"
#include "door_host.h"
#include "rig.h"
#include "tests/unit/unit.h"

static int open_code(struct host *h, struct door_config cfg, struct err *e)
{
	struct door *d;

	cfg.owner = &h->mailbox;
	cfg.loop = rig_loop();
	int rc = door_open(&d, &cfg, e);
	if (rc == 0)
		door_close(d);
	rig_step(0);
	return rc;
}

static void leave_stale_socket(const char *path)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_true(fd >= 0);
	snprintf(sa.sun_path, sizeof sa.sun_path, "%s", path);
	assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof sa), 0);
	close(fd);
}

static void test_socket_path_is_taken_with_care(void **state)
{
	struct host h;
	char path[256];
	struct err e;

	host_prepare(&h);
	/* A socket of a dead process: taken over. */
	leave_stale_socket(h.path);
	struct door_config cfg = {.ipc_path = h.path};
	assert_int_equal(open_code(&h, cfg, &e), 0);
	/* Of a living one: left alone. */
	host_open(&h, cfg);
	assert_int_equal(open_code(&h, cfg, &e), ERR_LOCKED);
	struct door_client *c = host_dial(h.url, 1);
	host_expect_echo(c, "still here");
	door_hang_up(c);
	/* No socket at all: not removed. */
	snprintf(path, sizeof path, "%s/data", h.dir);
	FILE *f = fopen(path, "we");
	assert_non_null(f);
	fclose(f);
	cfg.ipc_path = path;
	assert_int_equal(open_code(&h, cfg, &e), ERR_EXISTS);
	assert_int_equal(unlink(path), 0);
	/* Too long: said, not cut. */
	memset(path, 'x', 130);
	path[0] = '/';
	path[130] = '\0';
	assert_int_equal(open_code(&h, cfg, &e), ERR_LIMIT);
	assert_contains(e.text, "130 bytes");
	cfg.ipc_path = "/nowhere/at/all.sock";
	assert_int_not_equal(open_code(&h, cfg, &e), 0);
	host_stop(&h);
}

static void test_remote_call_is_not_local(void **state)
{
	struct host h;
	char url[64];
	uint16_t port = rig_free_ports();

	host_prepare(&h);
	host_open(&h, (struct door_config){.ipc_path = h.path,
					   .remote_host = "127.0.0.1",
					   .remote_port = port});
	snprintf(url, sizeof url, "tcp://127.0.0.1:%u", port);
	struct door_client *far = host_dial(url, 1),
			   *near = host_dial(h.url, 1);
	host_expect_echo(far, "from afar");
	assert_int_equal(atomic_load(&h.n_local), 0);
	host_expect_echo(near, "from here");
	assert_int_equal(atomic_load(&h.n_local), 1);
	door_hang_up(far);
	door_hang_up(near);
	host_stop(&h);
}

static void test_open_door_needs_tls(void **state)
{
	struct host h;
	struct err e;
	struct door_config cfg = {.remote_host = "0.0.0.0",
				  .remote_port = rig_free_ports()};

	host_start(&h);
	assert_int_equal(open_code(&h, cfg, &e), ERR_INVALID);
	assert_contains(e.text, "insecure: true");
	cfg.is_insecure = true;
	assert_int_equal(open_code(&h, cfg, &e), 0);
	host_stop(&h);
}

static void test_dial_says_what_to_check(void **state)
{
	struct door_client_config cfg = {
		.url = "ipc:///nowhere/admin.sock",
		.n_parallel = 1,
		.timeout_ms = 50,
	};
	struct door_client *c;
	struct err e;

	assert_int_equal(door_dial(&c, &cfg, &e), ERR_NETWORK);
	assert_contains(e.text, "is synodd running");
	cfg.url = "tls+tcp://127.0.0.1:1";
	assert_int_equal(door_dial(&c, &cfg, &e), ERR_TLS);
	assert_contains(e.text, "CA file");
	cfg.url = "nonsense";
	assert_int_equal(door_dial(&c, &cfg, &e), ERR_INVALID);
}

static int dial_tls(const char *url, struct wire_tls tls, const char *name,
		    int timeout_ms)
{
	struct door_client_config cfg = {
		.url = url,
		.tls = tls,
		.server_name = name,
		.n_parallel = 1,
		.timeout_ms = timeout_ms,
	};
	struct door_client *c = NULL;
	struct blob *answer;
	struct bytes ping = {(const uint8_t *)"ping", 4};

	int rc = door_dial(&c, &cfg, NULL);
	if (rc == 0)
		rc = door_call(c, ping, timeout_ms, &answer, NULL);
	if (rc == 0)
		blob_unref(answer);
	door_hang_up(c);
	return rc;
}

/* The server may hear of it later than the client. */
static uint64_t wait_auth_failures(struct host *h, uint64_t wanted)
{
	const struct timespec pause = {.tv_nsec = 10000000};
	uint64_t n = 0;

	for (int i = 0; i < 1000; i++) {
		n = door_auth_failures(h->door);
		if (n >= wanted)
			return n;
		nanosleep(&pause, NULL);
	}
	fail_msg("%d clients were refused", (int)n);
	return 0;
}

static void expect_no(const char *url, struct wire_tls tls, const char *name,
		      const char *says)
{
	/* Longer than the test may take: no is not waited out. */
	struct door_client_config cfg = {.url = url,
					 .tls = tls,
					 .server_name = name,
					 .n_parallel = 1,
					 .timeout_ms = 3600 * 1000,
					 .takes_no = true};
	struct door_client *c = NULL;
	struct err e;

	assert_int_equal(door_dial(&c, &cfg, &e), ERR_NETWORK);
	assert_contains(e.text, says);
}

static void test_dial_names_why_it_is_refused(void **state)
{
	struct certs certs;
	struct host h;
	char url[64];
	uint16_t port = rig_free_ports();

	certs_make(&certs);
	certs_issue(&certs, "n1", "n1.demo.synod", "ca", 30);
	certs_issue(&certs, "alien", "ops.demo.synod", "foreign", 30);
	struct wire_tls good = certs_tls(&certs, "ca", "n1");
	snprintf(url, sizeof url, "tls+tcp://127.0.0.1:%u", port);
	expect_no(url, good, "n1.demo.synod", "no process is listening");
	host_prepare(&h);
	host_open(&h, (struct door_config){.ipc_path = h.path,
					   .remote_host = "127.0.0.1",
					   .remote_port = port,
					   .tls = good});

	expect_no(url, good, "n2.demo.synod", "server name n2.demo.synod");
	expect_no(url, certs_tls(&certs, "foreign", "n1"), "n1.demo.synod",
		  "not signed by a CA in");
	expect_no(url, certs_tls(&certs, "ca", "alien"), "n1.demo.synod",
		  "rejected the client certificate");
	expect_no(url, (struct wire_tls){.ca_file = good.ca_file},
		  "n1.demo.synod", "none was given");

	assert_int_equal(atomic_load(&h.n_seen), 0);
	host_stop(&h);
	certs_free(&certs);
}

static void test_remote_door_knows_its_clients(void **state)
{
	struct certs certs;
	struct host h;
	char url[64];
	uint16_t port = rig_free_ports();

	certs_make(&certs);
	certs_issue(&certs, "n1", "n1.demo.synod", "ca", 30);
	certs_issue(&certs, "ops", "ops.demo.synod", "ca", 30);
	certs_issue(&certs, "alien", "ops.demo.synod", "foreign", 30);
	struct wire_tls good = certs_tls(&certs, "ca", "ops");
	struct wire_tls alien = certs_tls(&certs, "ca", "alien");
	struct wire_tls nobody = {.ca_file = good.ca_file};
	host_prepare(&h);
	host_open(&h,
		  (struct door_config){.ipc_path = h.path,
				       .remote_host = "127.0.0.1",
				       .remote_port = port,
				       .tls = certs_tls(&certs, "ca", "n1")});
	snprintf(url, sizeof url, "tls+tcp://127.0.0.1:%u", port);
	assert_int_equal(dial_tls(url, good, "n1.demo.synod", 10000), 0);
	assert_int_equal(door_auth_failures(h.door), 0);
	assert_int_not_equal(dial_tls(url, good, "n2.demo.synod", 500), 0);
	uint64_t n_failed = wait_auth_failures(&h, 1);
	assert_int_not_equal(dial_tls(url, alien, "n1.demo.synod", 500), 0);
	n_failed = wait_auth_failures(&h, n_failed + 1);
	assert_int_not_equal(dial_tls(url, nobody, "n1.demo.synod", 500), 0);
	wait_auth_failures(&h, n_failed + 1);
	assert_int_equal(atomic_load(&h.n_seen), 1);
	host_stop(&h);
	certs_free(&certs);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_socket_path_is_taken_with_care),
		cmocka_unit_test(test_remote_call_is_not_local),
		cmocka_unit_test(test_open_door_needs_tls),
		cmocka_unit_test(test_dial_says_what_to_check),
		cmocka_unit_test(test_dial_names_why_it_is_refused),
		cmocka_unit_test(test_remote_door_knows_its_clients),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
