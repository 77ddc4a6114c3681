#include "connectors/http/alert_webhook.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/thread.h"
#include "connectors/http/client.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"

struct webhook_call {
	pthread_mutex_t lock; /* of the other two */
	struct client *client;
	bool is_interrupted;
};

struct webhook_call *webhook_call_new(void)
{
	struct webhook_call *call = mem_zero(1, sizeof *call);

	CHECK(pthread_mutex_init(&call->lock, NULL) == 0);
	return call;
}

void webhook_call_free(struct webhook_call *call)
{
	pthread_mutex_destroy(&call->lock);
	free(call);
}

void webhook_call_interrupt(struct webhook_call *call)
{
	thread_lock(&call->lock);
	call->is_interrupted = true;
	if (call->client)
		client_interrupt(call->client);
	thread_unlock(&call->lock);
}

static void set_client(struct webhook_call *call, struct client *client)
{
	thread_lock(&call->lock);
	call->client = client;
	if (client && call->is_interrupted)
		client_interrupt(client);
	thread_unlock(&call->lock);
}

static int sign(const struct connector_secrets *secrets, const char *reference,
		const struct signature_message *message,
		char out[SIGNATURE_TEXT_MAX], struct err *e)
{
	char secret[LIMIT_SECRET_BYTES + 1];
	int rc =
		secrets->get(secrets->ctx, reference, secret, sizeof secret, e);

	if (!rc)
		rc = signature_standard(bytes_of_text(secret), message, out, e);
	explicit_bzero(secret, sizeof secret);
	return rc;
}

/* The client's advice for a status names options of connections. */
static int post(struct client *client, struct client_request *r, struct err *e)
{
	struct arena arena;
	const struct service_call call = {
		.arena = &arena,
		.until_us = client_now_us() + (int64_t)LIMIT_WEBHOOK_MS * 1000};

	arena_init(&arena, 4096);
	int rc = client_send(client, r, 1, &call, e);

	if (r->status / 100 == 2)
		rc = 0;
	else if (r->status)
		rc = err_set(e, ERR_NETWORK,
			     "the receiver responded with status %d%s%s",
			     r->status, r->answer.len ? ": " : "",
			     client_quote(client, r->answer, &arena));
	else if (!rc)
		rc = err_set(e, ERR_NETWORK, "%s", r->why);
	arena_free(&arena);
	return rc;
}

int webhook_call_send(struct webhook_call *call,
		      const struct connector_target *t,
		      const Synod__Definition__Webhook *webhook,
		      const struct signature_message *message, struct err *e)
{
	const struct api api = {.url = webhook->url,
				.timeout_us = (int64_t)LIMIT_WEBHOOK_MS * 1000};
	char time[24], signature[SIGNATURE_TEXT_MAX];
	struct client_request r = {
		.method = "POST",
		.path = "",
		.body = message->body,
		.is_write = true,
		.headers = {{"webhook-id", message->id},
			    {"webhook-timestamp", time},
			    {webhook->secret[0] ? "webhook-signature" : NULL,
			     signature}}};
	struct client *client = NULL;
	int rc = 0;

	(void)snprintf(time, sizeof time, "%" PRId64, message->time_s);
	if (webhook->secret[0])
		rc = sign(t->secrets, webhook->secret, message, signature, e);
	if (!rc)
		rc = client_open(t, &api, &client, e);
	if (rc)
		return rc;
	set_client(call, client);
	rc = post(client, &r, e);
	set_client(call, NULL);
	client_close(client);
	return rc;
}
