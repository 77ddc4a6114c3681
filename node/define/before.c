#include "node/define/before.h"

/* Its value comes out of what a side changed: what it is now does not do. */
static bool needs_before(const Synod__Definition__Field *f)
{
	if (f->authority_id)
		return true;
	return f->policy &&
	       (f->policy->rule ==
			SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS ||
		f->policy->rule == SYNOD__DEFINITION__POLICY__RULE__UNION);
}

void define_before(const Synod__Definition__Sync *s, struct connector_table *t)
{
	const Synod__Definition__Policy *policy =
		t->table->policy ? t->table->policy : s->policy;

	t->wants_before = s->is_two_way && !(policy && policy->is_whole);
	t->needs_before = false;
	for (size_t i = 0; i < t->table->n_fields; i++)
		t->needs_before |= s->is_two_way && !s->keeps_base &&
				   needs_before(t->table->fields[i]);
}
