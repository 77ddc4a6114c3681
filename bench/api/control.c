#include "bench/api/internal.h"

#include <stdio.h>
#include <string.h>

/* Sums of times stay far from overflow. */
enum { SWITCH_MAX = 2000000000 };

struct member {
	const char *name;
	size_t offset;
	bool is_text;
};

#define NUMBER(name) {#name, offsetof(struct faults, name), false},
#define TEXT(name) {#name, offsetof(struct faults, name), true},
#define TRUTH(name) {#name, offsetof(struct mock_truth, name), false},
static const struct member switches[] = {FAULTS_NUMBERS(NUMBER)
						 FAULTS_TEXTS(TEXT){0}};
static const struct member truths[] = {MOCK_TRUTH(TRUTH){0}};

static json_t *show(const struct member *members, const void *of)
{
	json_t *object = json_object();
	for (const struct member *p = members; p->name; p++) {
		const void *at = (const char *)of + p->offset;
		json_object_set_new(
			object, p->name,
			p->is_text ? json_string(at)
				   : json_integer(*(const int64_t *)at));
	}
	return object;
}

static bool set_one(struct faults *f, const char *name, const json_t *value)
{
	const struct member *p = switches;
	while (p->name && strcmp(p->name, name) != 0)
		p++;
	void *at = (char *)f + p->offset;
	const char *text = json_string_value(value);
	if (p->is_text)
		return text && snprintf(at, FAULTS_TEXT_MAX, "%s", text) <
				       FAULTS_TEXT_MAX;
	int64_t number = json_is_true(value) ? 1 : json_integer_value(value);
	if (!p->name || !(json_is_integer(value) || json_is_boolean(value)) ||
	    number < -SWITCH_MAX || number > SWITCH_MAX)
		return false;
	*(int64_t *)at = number;
	return true;
}

static void set(struct mock *m, struct exchange *x, struct faults faults)
{
	bool is_good = json_is_object(x->json);
	const char *name;
	json_t *value;
	json_object_foreach(x->json, name, value) is_good =
		is_good && set_one(&faults, name, value);
	if (!is_good) {
		exchange_refuse(
			x, 400,
			"send an object with some of the names and types that GET /mock/switches shows");
		return;
	}
	m->faults = faults;
	pthread_cond_broadcast(&m->changed);
	exchange_answer(x, 200, show(switches, &m->faults));
}

static void aim_hooks(struct mock *m, struct exchange *x)
{
	json_int_t port = 0;
	const char *path = "", *secret = "";
	if (json_unpack(x->json, "{sIssss}", "port", &port, "path", &path,
			"secret", &secret) ||
	    port < 0 || port > UINT16_MAX) {
		exchange_refuse(x, 400, "hooks need port, path and secret");
		return;
	}
	hooks_aim(&m->hooks, (uint16_t)port, path, secret);
	exchange_answer(x, 204, NULL);
}

void control_answer(struct mock *m, struct exchange *x)
{
	if (exchange_is(x, "GET mock truth")) {
		exchange_answer(x, 200, show(truths, &m->truth));
	} else if (exchange_is(x, "GET mock overwritten")) {
		exchange_answer(x, 200, json_copy(m->store.overwritten));
	} else if (exchange_is(x, "GET mock received")) {
		exchange_answer(x, 200, json_copy(m->received));
	} else if (exchange_is(x, "GET mock switches")) {
		exchange_answer(x, 200, show(switches, &m->faults));
	} else if (exchange_is(x, "PATCH mock switches")) {
		set(m, x, m->faults);
	} else if (exchange_is(x, "PUT mock switches")) {
		set(m, x, (struct faults){0});
	} else if (exchange_is(x, "POST mock hooks")) {
		aim_hooks(m, x);
	} else if (exchange_is(x, "POST mock end-tokens")) {
		json_object_clear(m->tokens);
		exchange_answer(x, 204, NULL);
	} else {
		exchange_refuse(x, 404, "no such path: try /mock/switches");
	}
}
