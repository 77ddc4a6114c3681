/* Admin clients in the owner's loop, which the test runs step by step. */
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/endian.h"
#include "cluster/wire/door.h"
#include "proto/limits.h"
#include "tests/unit/unit.h"
#include "tests/unit/wire/rig.h"

/* A request is its length, its number and one byte. */
enum { GREETING_BYTES = 8, ID_BYTES = 4, REQUEST_BYTES = 8 + ID_BYTES + 1 };
/* More than the loop reads of one client in an iteration. */
enum { REQUESTS = 40 };

struct server {
	struct mailbox mailbox;
	struct door *door;
	uint16_t port;
	struct door_request *requests[LIMIT_DOOR_REQUESTS];
	size_t n_requests;
};

static void open_server(struct server *s)
{
	*s = (struct server){.port = rig_free_ports()};
	mailbox_init(&s->mailbox, LIMIT_INBOX_BYTES, NULL, NULL);
	const struct door_config cfg = {.remote_host = "127.0.0.1",
					.remote_port = s->port,
					.owner = &s->mailbox,
					.loop = rig_loop()};

	assert_int_equal(door_open(&s->door, &cfg, NULL), 0);
}

static void close_server(struct server *s)
{
	door_close(s->door);
	rig_step(0);
	mailbox_close(&s->mailbox);
	mailbox_destroy(&s->mailbox);
}

/* Sends the greeting and n requests in one write. */
static int call(const struct server *s, size_t n)
{
	uint8_t buf[GREETING_BYTES + REQUESTS * REQUEST_BYTES] = {0, 'S', 'P',
								  0, 0,   0x30};
	const size_t len = GREETING_BYTES + n * REQUEST_BYTES;
	const int fd = rig_tcp(s->port);

	for (size_t i = 0; i < n; i++) {
		uint8_t *at = buf + GREETING_BYTES + i * REQUEST_BYTES;

		put_u64_be(at, ID_BYTES + 1);
		put_u32_be(at + 8, 0x80000000U + (uint32_t)i);
		at[REQUEST_BYTES - 1] = (uint8_t)i;
	}
	assert_int_equal(send(fd, buf, len, MSG_NOSIGNAL), len);
	assert_int_equal(recv(fd, buf, GREETING_BYTES, MSG_WAITALL),
			 GREETING_BYTES);
	return fd;
}

static void wait_requests(struct server *s, size_t n)
{
	for (int i = 0; s->n_requests < n; i++) {
		assert_true(i < RIG_WAIT_MS);
		rig_step(1);
		for (struct note *at = mailbox_take(&s->mailbox); at;
		     at = at->next)
			s->requests[s->n_requests++] =
				(struct door_request *)at;
	}
}

static void expect_answer(int fd, uint8_t byte)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};
	uint8_t buf[REQUEST_BYTES];

	assert_int_equal(poll(&p, 1, RIG_WAIT_MS), 1);
	assert_int_equal(recv(fd, buf, sizeof buf, MSG_WAITALL), sizeof buf);
	assert_int_equal(buf[REQUEST_BYTES - 1], byte);
}

static void test_answers_leave_without_the_loop(void **state)
{
	struct server s;

	open_server(&s);
	const int fd = call(&s, REQUESTS);
	wait_requests(&s, REQUESTS);

	for (size_t i = 0; i < REQUESTS; i++) {
		door_reply(s.requests[i], blob_ref(s.requests[i]->frame));
		expect_answer(fd, (uint8_t)i);
	}

	close(fd);
	close_server(&s);
}

static void test_client_that_reads_nothing_delays_nobody(void **state)
{
	struct blob *large = blob_new(LIMIT_FRAME_BYTES);
	struct server s;

	memset(large->data, 0, large->len);
	open_server(&s);
	const int deaf = call(&s, REQUESTS);
	wait_requests(&s, REQUESTS);
	for (size_t i = 0; i < REQUESTS; i++)
		door_reply(s.requests[i], blob_ref(large));

	const int fd = call(&s, 1);
	wait_requests(&s, REQUESTS + 1);
	door_reply(s.requests[REQUESTS], blob_copy("x", 1));

	expect_answer(fd, 'x');
	/* Its answers are freed when it leaves. */
	close(deaf);
	for (int i = 0; atomic_load(&large->refs) > 1; i++) {
		assert_true(i < RIG_WAIT_MS);
		rig_step(1);
	}
	blob_unref(large);
	close(fd);
	close_server(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_answers_leave_without_the_loop),
		cmocka_unit_test(test_client_that_reads_nothing_delays_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
