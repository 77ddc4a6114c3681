/* One request, judged by the `webhook` of its table. The functions have
 * the contracts of interface/hook.h. Nothing of a body is read before its
 * signature has been found right, and secrets are read anew for each request.
 */
#ifndef CONNECTORS_HTTP_WEBHOOK_RECEIVE_H
#define CONNECTORS_HTTP_WEBHOOK_RECEIVE_H

#include "connectors/http/api.h"
#include "connectors/interface/hook.h"

int hook_open(const struct connector_target *t, void **out, struct err *e);
const char *hook_table(void *hook, size_t i);
int hook_judge(void *hook, const struct hook_request *request,
	       struct arena *arena, struct hook_news *out, struct err *e);
void hook_close(void *hook);

/* Of struct connector. */
#define HOOK_MEMBERS .hook = {hook_open, hook_table, hook_judge, hook_close}

/* The two halves of hook_judge: is it genuine, and what does it tell? */
int hook_verify(const struct api_webhook *w,
		const struct connector_secrets *secrets,
		const struct hook_request *request, struct err *e);
int hook_read(const struct api_table *t, const struct hook_request *request,
	      struct arena *arena, struct hook_news *out, struct err *e);

#endif
