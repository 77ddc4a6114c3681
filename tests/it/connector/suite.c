/* The program of the suite, for the kind that it is linked with. SYNOD_TEST
 * names cases, by patterns with blanks between them. */
#include "tests/it/connector/suite.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/unit/applicable.h"

enum { SUITE_CASES_MAX = 256 };

static const struct CMUnitTest *const subjects[] = {
	suite_capture, suite_apply,  suite_fence,  suite_references,
	suite_load,    suite_reader, suite_schema, suite_shape,
	suite_gap,     suite_kills,  suite_types,  suite_planner};

struct rig *const rig = &sink.target;
static uint64_t epoch;

bool suite_has(enum rig_trait trait)
{
	return rig_kind.traits & trait;
}

void suite_needs(enum rig_trait trait)
{
	if (!suite_has(trait))
		not_applicable("the connector lacks this trait");
}

void suite_expect_in(const char *text, const char *part)
{
	if (!text || !strstr(text, part))
		fail_msg("%s is not in: %s", part, text ? text : "");
}

struct connector_table *suite_open(const char *sql)
{
	return rig_open_with(rig, NULL, sql);
}

void suite_start(void)
{
	rig_start(rig, ++epoch);
}

void suite_whole_rows(void)
{
	if (rig_kind.sql.whole_rows)
		rig_run(rig, rig_kind.sql.whole_rows);
}

void suite_where(struct connector_table *t, const char *text)
{
	static Synod__Definition__Comparison where, *list = &where;
	const struct value value = sink_text(text);
	struct value_buf buf = {0};

	value_write(&buf, &value);
	synod__definition__comparison__init(&where);
	where.field = 1;
	where.op = SYNOD__DEFINITION__COMPARISON__OP__EQ;
	where.value.data = arena_copy(&rig->arena, buf.data, buf.len);
	where.value.len = buf.len;
	value_buf_free(&buf);
	rig_side(t)->where = &list;
	rig_side(t)->n_where = 1;
}

static int end_case(void **state)
{
	apply_rejects_clear(&suite_rejects);
	if (rig->connection.id)
		sink_close();
	sink = (struct sink){0};
	epoch = 0;
	return 0;
}

static bool is_wanted(const char *name)
{
	const char *wanted = getenv("SYNOD_TEST");
	char patterns[512], *rest = patterns;

	snprintf(patterns, sizeof patterns, "%s", wanted ? wanted : "*");
	while (rest)
		if (fnmatch(strsep(&rest, " "), name, 0) == 0)
			return true;
	return false;
}

int main(void)
{
	static struct CMUnitTest cases[SUITE_CASES_MAX];
	size_t n = 0;

	for (size_t i = 0; i < sizeof subjects / sizeof *subjects; i++)
		for (const struct CMUnitTest *c = subjects[i]; c->name; c++) {
			CHECK(n < SUITE_CASES_MAX);
			cases[n] = *c;
			cases[n].teardown_func = end_case;
			n += is_wanted(c->name);
		}
	CHECK(n > 0);
	return _cmocka_run_group_tests("connector", cases, n, NULL,
				       sink_tear_down);
}
