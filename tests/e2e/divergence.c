#include "tests/e2e/divergence.h"

#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"

enum { LOOK_MS = 250, CONFLICTS_MAX = 1000 };

/* It cuts the text into lines. */
static bool has_line(char *text, const char *first, const char *second)
{
	char *rest = NULL;

	for (const char *line = strtok_r(text, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest))
		if (strstr(line, first) && strstr(line, second))
			return true;
	return false;
}

void divergence_wait_line(struct stage *s, const char *command,
			  const char *first, const char *second)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (;; stage_nap_ms(LOOK_MS)) {
		struct acts_said said =
			acts_synodctl(s, SYNODCTL_PATH, command);

		if (stage_now_ms() > until_ms)
			stage_fail(s, "%s never says '%s' and '%s':\n%s",
				   command, first, second, said.text);
		const bool is_there = has_line(said.text, first, second);

		free(said.text);
		if (is_there)
			return;
	}
}

static void must_succeed(struct stage *s, const char *command)
{
	struct acts_said said = acts_synodctl(s, SYNODCTL_PATH, command);

	if (said.code != 0)
		stage_fail(s, "%s ends with %d:\n%s", command, said.code,
			   said.text);
	free(said.text);
}

void divergence_verify(struct stage *s)
{
	must_succeed(s, "reconcile run pair 2>&1");
}

void divergence_wait_named(struct stage *s, const char *table)
{
	divergence_wait_line(s, "status", table, " differ");
}

void divergence_repair(struct rig *r, const char *sql)
{
	must_succeed(&r->stage, "reconcile repair pair --yes 2>&1");
	rig_wait_equal(r, sql);
	divergence_verify(&r->stage);
}

static bool has_value(const Synod__Admin__Version *v, const char *value)
{
	for (size_t i = 0; v && i < v->n_cells; i++)
		if (strstr(v->cells[i]->value, value))
			return true;
	return false;
}

static bool is_journaled(struct stage *s, const char *value)
{
	Synod__Admin__ConflictsRequest body;
	bool is_there = false;

	synod__admin__conflicts_request__init(&body);
	body.from_id = 1;
	body.count = CONFLICTS_MAX;
	Synod__Admin__Response *answer = acts_conflicts(s, &body);

	for (size_t i = 0; i < answer->conflicts->n_conflicts; i++) {
		const Synod__Admin__ConflictInfo *c =
			answer->conflicts->conflicts[i];

		is_there |= has_value(c->a, value) || has_value(c->b, value);
	}
	answer_free(answer);
	return is_there;
}

void divergence_wait_journaled(struct stage *s, const char *value)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while (!is_journaled(s, value))
		stage_nap_until(s, until_ms, "no conflict has the value '%s'",
				value);
}
