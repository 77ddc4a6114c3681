#include "bench/api/hooks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/api/call.h"
#include "bench/api/routes.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

enum { TRIES_MAX = 100, RETRY_US = 200000, IDLE_US = 60000000 };

struct hook_out {
	struct hook_out *next;
	int64_t due_us;
	int n_tries_left;
	char path[2 * HOOKS_TEXT_MAX], headers[HOOKS_TEXT_MAX];
	char *body;
};

void hooks_aim(struct hooks *h, uint16_t port, const char *path,
	       const char *secret)
{
	h->port = port;
	snprintf(h->path, sizeof h->path, "%s", path);
	snprintf(h->secret, sizeof h->secret, "%s", secret);
}

static void enqueue(struct hooks *h, struct hook_out *hook)
{
	struct hook_out **at = &h->first;
	if (h->first && h->last->due_us <= hook->due_us)
		at = &h->last->next;
	while (*at && (*at)->due_us <= hook->due_us)
		at = &(*at)->next;
	hook->next = *at;
	*at = hook;
	if (!hook->next)
		h->last = hook;
}

static void sign(struct hook_out *hook, const char *secret, int64_t event,
		 bool is_bad)
{
	uint8_t sum[32];
	char hex[2 * sizeof sum + 1];
	CHECK(HMAC(EVP_sha256(), secret, (int)strlen(secret),
		   (const uint8_t *)hook->body, strlen(hook->body), sum, NULL));
	sum[0] ^= is_bad;
	for (size_t i = 0; i < sizeof sum; i++)
		snprintf(hex + 2 * i, 3, "%02x", sum[i]);
	snprintf(hook->headers, sizeof hook->headers,
		 "X-Mock-Event: event-%lld\r\nX-Mock-Signature: sha256=%s\r\n",
		 (long long)event, hex);
}

void hooks_tell(struct mock *m, const struct store_version *v,
		const char *action)
{
	const struct faults *f = &m->faults;
	if (!m->hooks.port || faults_draw(m, f->hooks_lost))
		return;
	json_t *body = json_pack("{ssso}", "action", action, "record",
				 routes_record(v));
	for (int n = 1 + faults_draw(m, f->hooks_twice); body && n > 0; n--) {
		struct hook_out *hook = calloc(1, sizeof *hook);
		CHECK(hook);
		int64_t late_ms = f->hooks_late_ms;
		if (f->hooks_shuffle_ms > 0)
			late_ms += rng_range(&m->rng, 0, f->hooks_shuffle_ms);
		bool is_bad = faults_draw(m, f->hooks_badly_signed);
		hook->due_us = thread_now_us() + late_ms * 1000;
		hook->n_tries_left = is_bad ? 1 : TRIES_MAX;
		hook->body = store_dump(body);
		snprintf(hook->path, sizeof hook->path, "%s/%s", m->hooks.path,
			 v->record->table->name);
		sign(hook, m->hooks.secret, v->sequence, is_bad);
		enqueue(&m->hooks, hook);
		m->truth.n_hooks_waiting++;
	}
	json_decref(body);
	pthread_cond_broadcast(&m->changed);
}

/* Lets go of the lock meanwhile. True: it is done with. */
static bool try_hook(struct mock *m, struct hook_out *hook)
{
	struct call call = {.port = m->hooks.port,
			    .method = "POST",
			    .path = hook->path,
			    .headers = hook->headers,
			    .body = hook->body};
	if (!call.port)
		return true;
	thread_unlock(&m->lock);
	struct call_answer answer = call_send(&call);
	free(answer.text);
	thread_lock(&m->lock);
	bool is_taken = answer.status / 100 == 2;
	m->truth.n_hooks_taken += is_taken;
	m->truth.n_hooks_refused += !is_taken;
	return is_taken || --hook->n_tries_left == 0;
}

void *hooks_run(void *ctx)
{
	struct mock *m = ctx;
	thread_lock(&m->lock);
	while (!m->is_closing || m->hooks.first) {
		struct hook_out *hook = m->hooks.first;
		int64_t now_us = thread_now_us();
		if (!hook || (hook->due_us > now_us && !m->is_closing)) {
			thread_wait_until(&m->changed, &m->lock,
					  hook ? hook->due_us
					       : now_us + IDLE_US);
			continue;
		}
		m->hooks.first = hook->next;
		if (m->is_closing || try_hook(m, hook)) {
			m->truth.n_hooks_waiting--;
			free(hook->body);
			free(hook);
		} else {
			hook->due_us = thread_now_us() + RETRY_US;
			enqueue(&m->hooks, hook);
		}
	}
	thread_unlock(&m->lock);
	return NULL;
}
