/* Scripted: a remote of one table, "things", whose client asks a function of
 * the test in place of a server. Its fields are id and name, both texts. */
#ifndef TESTS_UNIT_HTTP_SCRIPTED_H
#define TESTS_UNIT_HTTP_SCRIPTED_H

#include "connectors/http/remote.h"

enum { SCRIPTED_ANSWERS_MAX = 16 };

struct scripted {
	struct remote remote;
	struct service_table service;
	struct service_field fields[3];
	struct api_table table;
	struct api_field paths[3];
	struct arena arena;
	struct service_call call;
	struct err e;

	/* Changes the answer, which is a 200 with date_us. Without it the
	 * answers are given in turn: a body, or a status and a body. */
	void (*serve)(struct client_request *q);
	const char *answers[SCRIPTED_ANSWERS_MAX];
	const char *asked[SCRIPTED_ANSWERS_MAX]; /* paths, or else bodies */
	int64_t date_us;
	size_t n_requests, n_allowed;
};
extern struct scripted scripted;

/* For cmocka. */
int scripted_setup(void **state);
int scripted_teardown(void **state);
const char *scripted_text(struct bytes b);

#endif
