/* Whoever comes to the door and misbehaves harms nobody else. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "door_host.h"
#include "rig.h"
#include "tests/unit/unit.h"

/* Whoever connects and hangs up at once must not shut the door for others:
 * nng 1.5.2's own sockets stop listening then. */
static void test_visitor_that_hangs_up_harms_nobody(void **state)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	struct linger reset = {.l_onoff = 1};
	uint16_t port = rig_free_ports();
	char url[64];
	struct host h;

	host_prepare(&h);
	host_open(&h, (struct door_config){.ipc_path = h.path,
					   .remote_host = "127.0.0.1",
					   .remote_port = port});
	snprintf(sa.sun_path, sizeof sa.sun_path, "%s", h.path);
	for (int i = 0; i < 500; i++) {
		int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

		assert_true(fd >= 0);
		assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof sa),
				 0);
		close(fd);
		fd = rig_tcp(port);
		shutdown(fd, SHUT_WR);
		setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
		close(fd);
	}
	struct door_client *c = host_dial(h.url, 1);
	host_expect_echo(c, "open");
	door_hang_up(c);
	snprintf(url, sizeof url, "tcp://127.0.0.1:%u", port);
	c = host_dial(url, 1);
	host_expect_echo(c, "open, too");
	door_hang_up(c);
	host_stop(&h);
}

static void test_garbage_at_the_door_harms_nobody(void **state)
{
	/* Greetings, then: no mark in the number; an empty request; 1 EiB. */
	static const uint8_t bad[3][20] = {
		{0, 'S', 'P', 0, 0, 0x30, 0, 0, 0, 0,
		 0, 0,   0,   0, 0, 5,    0, 0, 0, 1},
		{0, 'S', 'P', 0, 0, 0x30, 0, 0, 0, 0, 0, 0, 0, 0, 0, 4, 0x80},
		{0, 'S', 'P', 0, 0, 0x30, 0, 0, 0x10, 0, 0, 0, 0, 0, 0, 0,
		 0x80},
	};
	uint16_t port = rig_free_ports();
	struct host h;

	host_prepare(&h);
	host_open(&h, (struct door_config){.ipc_path = h.path,
					   .remote_host = "127.0.0.1",
					   .remote_port = port});
	for (int i = 0; i < 3; i++) {
		uint8_t frame[21] = {0};
		int fd = rig_tcp(port);

		memcpy(frame, bad[i], sizeof bad[i]);
		assert_int_equal(send(fd, frame, sizeof frame, MSG_NOSIGNAL),
				 sizeof frame);
		rig_tcp_expect_close(fd);
		close(fd);
	}
	assert_int_equal(atomic_load(&h.n_seen), 0);
	struct door_client *c = host_dial(h.url, 1);
	host_expect_echo(c, "fine");
	door_hang_up(c);
	host_stop(&h);
}

static void ignore(void *ctx, int code, struct blob *response)
{
	blob_unref(response);
}

/* A client in a process of its own that dies with a request under way. */
static void dying_client(const char *url)
{
	struct door_client *c = host_dial(url, 4);
	struct bytes hold = {(const uint8_t *)"hold", 4};

	for (int i = 0; i < 4; i++)
		(void)door_start(c, hold, RIG_WAIT_MS, ignore, NULL);
	for (;;)
		pause();
}

static void test_dead_clients_free_their_slots(void **state)
{
	enum { CLIENTS = 20 }; /* 80 requests: more than there are slots */
	struct host h;
	pid_t pids[CLIENTS];

	host_prepare(&h);
	/* Before any thread: what a fork leaves of nng would be useless. */
	for (int i = 0; i < CLIENTS; i++) {
		pids[i] = fork();
		assert_true(pids[i] >= 0);
		if (pids[i] == 0) {
			dying_client(h.url);
			_exit(1);
		}
	}
	host_open(&h, (struct door_config){.ipc_path = h.path});
	host_wait_seen(&h, LIMIT_DOOR_REQUESTS);
	for (int i = 0; i < CLIENTS; i++) {
		assert_int_equal(kill(pids[i], SIGKILL), 0);
		assert_int_equal(waitpid(pids[i], NULL, 0), pids[i]);
	}
	host_go_on(&h);
	struct door_client *c = host_dial(h.url, 1);
	host_expect_echo(c, "alive");
	door_hang_up(c);
	host_stop(&h);
}

static void test_crowd_from_afar_leaves_the_local_door_open(void **state)
{
	const uint16_t port = rig_free_ports();
	int fds[LIMIT_DOOR_CLIENTS + 1];
	struct host h;

	host_prepare(&h);
	host_open(&h, (struct door_config){.ipc_path = h.path,
					   .remote_host = "127.0.0.1",
					   .remote_port = port});
	for (size_t i = 0; i <= LIMIT_DOOR_CLIENTS; i++)
		fds[i] = rig_tcp(port);
	rig_tcp_expect_close(fds[LIMIT_DOOR_CLIENTS]);
	struct door_client *near;
	const struct door_client_config at_once = {.url = h.url,
						   .n_parallel = 1,
						   .timeout_ms =
							   LIMIT_HELLO_MS / 2};
	assert_int_equal(door_dial(&near, &at_once, NULL), 0);
	host_expect_echo(near, "from here");
	door_hang_up(near);
	for (size_t i = 0; i <= LIMIT_DOOR_CLIENTS; i++)
		close(fds[i]);
	host_stop(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		/* First: it forks before nng has threads. */
		cmocka_unit_test(test_dead_clients_free_their_slots),
		cmocka_unit_test(test_visitor_that_hangs_up_harms_nobody),
		cmocka_unit_test(test_garbage_at_the_door_harms_nobody),
		cmocka_unit_test(
			test_crowd_from_afar_leaves_the_local_door_open),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
