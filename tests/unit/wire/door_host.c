#include "door_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "rig.h"
#include "tests/unit/unit.h"

static bool says(const struct door_request *rq, const char *text)
{
	return rq->frame->len >= strlen(text) &&
	       memcmp(rq->frame->data, text, strlen(text)) == 0;
}

static void echo(struct door_request *rq)
{
	door_reply(rq, blob_ref(rq->frame));
}

static void serve(struct host *h, struct door_request *rq)
{
	atomic_fetch_add(&h->n_seen, 1);
	atomic_fetch_add(&h->n_local, rq->is_local);
	if (says(rq, "hold"))
		h->held[h->n_held++] = rq;
	else
		echo(rq);
}

static void release_held(struct host *h)
{
	while (h->n_held > 0)
		echo(h->held[--h->n_held]);
}

static void *host_main(void *ctx)
{
	struct host *h = ctx;

	while (!atomic_exchange(&h->is_stopping, false)) {
		struct note *notes = mailbox_take(&h->mailbox);

		while (notes) {
			struct note *next = notes->next;

			serve(h, (struct door_request *)notes);
			notes = next;
		}
		if (atomic_exchange(&h->may_go_on, false))
			release_held(h);
		uv_run(&h->loop, UV_RUN_ONCE);
	}
	return NULL;
}

static void wake_host(void *ctx)
{
	struct host *h = ctx;

	CHECK(uv_async_send(&h->wake) == 0);
}

void host_go_on(struct host *h)
{
	atomic_store(&h->may_go_on, true);
	wake_host(h);
}

void host_prepare(struct host *h)
{
	*h = (struct host){0};
	snprintf(h->dir, sizeof h->dir, "/tmp/synod-door-XXXXXX");
	assert_non_null(mkdtemp(h->dir));
	snprintf(h->path, sizeof h->path, "%s/admin.sock", h->dir);
	snprintf(h->url, sizeof h->url, "ipc://%s", h->path);
	CHECK(uv_loop_init(&h->loop) == 0);
	CHECK(uv_async_init(&h->loop, &h->wake, NULL) == 0);
	mailbox_init(&h->mailbox, LIMIT_INBOX_BYTES, wake_host, h);
}

void host_open(struct host *h, struct door_config cfg)
{
	struct err e;

	cfg.owner = &h->mailbox;
	cfg.loop = &h->loop;
	if (door_open(&h->door, &cfg, &e) ||
	    thread_start(&h->thread, "door-host", host_main, h, &e))
		fail_msg("%s", e.text);
}

void host_start(struct host *h)
{
	host_prepare(h);
	host_open(h, (struct door_config){.ipc_path = h->path});
}

static void drain(struct host *h)
{
	struct note *notes = mailbox_take(&h->mailbox);

	while (notes) {
		struct note *next = notes->next;

		door_reply((struct door_request *)notes, NULL);
		notes = next;
	}
}

void host_close(struct host *h)
{
	if (!h->door)
		return;
	atomic_store(&h->is_stopping, true);
	wake_host(h);
	thread_join(&h->thread);
	door_close(h->door);
	h->door = NULL;
}

void host_stop(struct host *h)
{
	host_close(h);
	release_held(h);
	mailbox_close(&h->mailbox);
	drain(h);
	mailbox_destroy(&h->mailbox);
	uv_close((uv_handle_t *)&h->wake, NULL);
	uv_run(&h->loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&h->loop), 0);
	(void)unlink(h->path);
	assert_int_equal(rmdir(h->dir), 0);
}

struct door_client *host_dial(const char *url, unsigned n_parallel)
{
	struct door_client_config cfg = {
		.url = url,
		.n_parallel = n_parallel,
		.timeout_ms = RIG_WAIT_MS,
	};
	struct door_client *c;
	struct err e;

	if (door_dial(&c, &cfg, &e))
		fail_msg("%s", e.text);
	return c;
}

void host_expect_echo(struct door_client *c, const char *text)
{
	struct blob *answer;
	struct err e;

	if (door_call(c, (struct bytes){(const uint8_t *)text, strlen(text)},
		      RIG_WAIT_MS, &answer, &e))
		fail_msg("%s", e.text);
	assert_int_equal(answer->len, strlen(text));
	assert_memory_equal(answer->data, text, answer->len);
	blob_unref(answer);
}

void host_wait_seen(struct host *h, unsigned n)
{
	struct timespec pause = {.tv_nsec = 1000000};

	for (int i = 0; i < RIG_WAIT_MS && atomic_load(&h->n_seen) < n; i++)
		nanosleep(&pause, NULL);
	assert_true(atomic_load(&h->n_seen) >= n);
}
