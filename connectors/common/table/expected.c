#include "connectors/common/table/expected.h"

#include <stdio.h>

#include "base/check.h"
#include "base/map.h"
#include "connectors/common/value/canonical.h"
#include "proto/definition.pb-c.h"

bool expected_matches(const struct apply_expected *expected,
		      const Synod__Definition__Table *table,
		      const struct value *found)
{
	if (!expected->values || !found)
		return !expected->values && !found;
	for (size_t i = 0; i < table->n_fields; i++)
		if (value_is_told(&expected->values[i]) &&
		    !canonical_equal(&expected->values[i], &found[i]))
			return false;
	return true;
}

/* The copies of a row share its expectation, so that address identifies it. */
static struct bytes identity_of(const struct apply_row *row)
{
	return (struct bytes){(const uint8_t *)&row->expected, sizeof(void *)};
}

void expected_check(struct expected_misses *misses, const struct apply_row *row,
		    const struct value *found)
{
	CHECK(row->expected);
	if (expected_matches(row->expected, row->table->table, found))
		return;
	if (!misses->set)
		misses->set = map_new();
	map_put(misses->set, identity_of(row), (struct bytes){0});
}

int expected_reject(struct expected_misses *misses, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e)
{
	struct apply_reject reject = {.verdict = APPLY_UNEXPECTED,
				      .code = ERR_DATA};
	struct bytes unused;

	CHECK(expected_has_misses(misses));
	CHECK(apply_is_one_call(g));
	(void)snprintf(reject.text, sizeof reject.text,
		       "the row in the target is not the expected one");
	apply_rejects_clear(rejects);
	for (reject.row = 0; reject.row < g->n; reject.row++)
		if (map_get(misses->set, identity_of(&g->rows[reject.row]),
			    &unused))
			apply_rejects_add(rejects, &reject);
	CHECK(rejects->n > 0);
	expected_clear(misses);
	return apply_rejects_fail(rejects, e);
}

void expected_clear(struct expected_misses *misses)
{
	map_free(misses->set);
	misses->set = NULL;
}
