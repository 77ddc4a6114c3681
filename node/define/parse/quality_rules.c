/* Validates the `quality` rules of a sync. */
#include <string.h>

#include "node/define/parse/internal.h"

static bool clears_fields(const struct define_quality *q)
{
	return q->on_fail == SYNOD__DEFINITION__QUALITY__ON_FAIL__CLEAR;
}

/*
 * Validates `on_fail: null`. In a bidirectional sync, the NULL would be
 * replicated back and overwrite the original value.
 */
static void check_clear(const struct define_sync *s,
			const struct define_quality *q,
			struct config_problems *problems)
{
	if (clears_fields(q) && s->is_two_way)
		define_report_conflict(
			problems, q->on_fail_key->value,
			"'null' is only allowed in one-way syncs",
			"the NULL would be replicated back and overwrite the value; "
			"use dlq to hold the row back");
	else if (clears_fields(q) && !q->fields_key)
		define_report_conflict(
			problems, q->on_fail_key->value,
			"on_fail: null requires the fields to set to NULL",
			"add fields: [NAME]");
	else if (!clears_fields(q) && q->fields_key)
		define_report_conflict(
			problems, q->fields_key,
			"'fields' requires on_fail: null",
			"a check refers to its fields directly, as row.NAME");
}

void parse_quality_rules(struct define_sync *s,
			 struct config_problems *problems)
{
	for (size_t i = 0; i < s->n_quality; i++) {
		const struct define_quality *q = &s->quality[i];

		if (!q->name || !q->check)
			continue; /* it was reported */
		check_clear(s, q, problems);
		parse_row_expression(problems, q->check_key->value, q->name);
		for (size_t j = 0; j < i; j++)
			if (s->quality[j].name &&
			    strcmp(s->quality[j].name, q->name) == 0)
				define_report_conflict(
					problems, q->node,
					"two rules have this name",
					"names must be unique, because a dead letter names the rule that failed");
	}
}
