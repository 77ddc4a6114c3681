/* Hooks: the webhooks that the mock sends, from a thread of their own. The body
 * is {"action": created, updated or deleted, "record": {…}}. X-Mock-Event names
 * the event, and X-Mock-Signature is "sha256=" and the HMAC of the body in hex.
 * One that is not answered with 2xx is tried again for a while, unless it was
 * badly signed on purpose.
 *
 * With the mock's lock held, but for hooks_run. */
#ifndef BENCH_API_HOOKS_H
#define BENCH_API_HOOKS_H

#include "base/thread.h"

enum { HOOKS_TEXT_MAX = 256 };

struct mock;
struct store_version;

struct hooks {
	struct thread thread;
	uint16_t port; /* 0: none are sent */
	char path[HOOKS_TEXT_MAX], secret[HOOKS_TEXT_MAX];
	struct hook_out *first, *last; /* the one that is due first in front */
};

void hooks_aim(struct hooks *h, uint16_t port, const char *path,
	       const char *secret);
void hooks_tell(struct mock *m, const struct store_version *v,
		const char *action);
/* The thread; ctx is the mock. It drops what waits when that closes. */
void *hooks_run(void *ctx);

#endif
