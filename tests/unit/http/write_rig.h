/* A remote with one table, "people" (key, name, price), whose client is a
 * script. In all JSON of these tests, ' stands for a double quote. */
#ifndef TESTS_UNIT_HTTP_WRITE_RIG_H
#define TESTS_UNIT_HTTP_WRITE_RIG_H

#include "connectors/http/remote.h"
#include "tests/unit/unit.h"

enum { RIG_FIELDS = 3, RIG_WRITES = 32, RIG_REQUESTS = 64 };

struct rig_answer {
	int status; /* 0: lost; 429: turned away */
	const char *body, *etag, *location;
};

struct rig {
	struct remote remote;
	struct service_table service;
	struct service_field columns[RIG_FIELDS];
	struct api_table table;
	struct api_field fields[RIG_FIELDS];
	/* Write i has the id i + 1, the key "k" and that number, and a name. */
	struct service_write writes[RIG_WRITES];
	struct value values[RIG_WRITES][RIG_FIELDS];
	struct err e;

	/* The last one is given again and again. */
	struct rig_answer answers[RIG_REQUESTS];
	size_t n_answers, n_answered;
	const char *poison; /* a body that has it gets a 400 */
	size_t n_allowed;   /* requests that a call has time for */
	struct client_request sent[RIG_REQUESTS];
	size_t n_sent;
};
extern struct rig rig;

int rig_setup(void **state);
int rig_teardown(void **state);
const char *rig_json(const char *text);
const char *rig_text(struct bytes b);
struct value rig_value(enum value_type type, const char *text);
void rig_answer(int status, const char *body);
/* The first n writes; gives a letter for the outcome of each. */
const char *rig_write(enum service_op op, size_t n);
/* "METHOD PATH BODY" of the last request. */
const char *rig_last(void);
/* "" if request i has none. */
const char *rig_header(size_t i, const char *name);

#define RIG_TEST(fn) \
	cmocka_unit_test_setup_teardown(fn, rig_setup, rig_teardown)

#endif
