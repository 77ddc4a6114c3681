/* A node behind a door, for tests of the door: a thread that answers, and the
 * clients that call it. What cannot be had fails the test. */
#ifndef TESTS_UNIT_WIRE_DOOR_HOST_H
#define TESTS_UNIT_WIRE_DOOR_HOST_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "base/mailbox.h"
#include "base/thread.h"
#include "cluster/wire/door.h"
#include "proto/limits.h"

/* A node that answers each request with itself; one that begins with "hold"
 * only when it is told to. */
struct host {
	struct door *door;
	struct mailbox mailbox;
	uv_loop_t loop; /* the thread's, while that runs */
	uv_async_t wake;
	atomic_bool is_stopping, may_go_on;
	struct thread thread;
	struct door_request *held[LIMIT_DOOR_REQUESTS];
	size_t n_held;
	atomic_uint n_seen, n_local;
	char dir[64], path[100], url[160];
};

/* A folder and a mailbox: no thread and no door yet. */
void host_prepare(struct host *h);
void host_open(struct host *h, struct door_config cfg);
/* Closes the door and stops the thread; what is held stays so. */
void host_close(struct host *h);
/* host_prepare and host_open, with a local door only. */
void host_start(struct host *h);
/* Answer what is held. */
void host_go_on(struct host *h);
/* Answers what is held and takes everything away. */
void host_stop(struct host *h);
/* Until so many requests have come. */
void host_wait_seen(struct host *h, unsigned n);

struct door_client *host_dial(const char *url, unsigned n_parallel);
/* Call, and get the same text back. */
void host_expect_echo(struct door_client *c, const char *text);

#endif
