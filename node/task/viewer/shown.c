#include "node/task/viewer/shown.h"

#include <string.h>

#include "proto/definition.pb-c.h"
#include "proto/sensitive.h"

bool shown_is_withheld(const struct shown_table *s, size_t field)
{
	return !s->is_open && (field >= LIMIT_FIELDS ||
			       !(s->visible[field / 64] >> field % 64 & 1U));
}

void shown_withhold(struct shown_table *s, size_t field)
{
	s->is_open = false;
	if (field < LIMIT_FIELDS)
		s->visible[field / 64] &= ~(UINT64_C(1) << field % 64);
}

bool shown_is_key_withheld(const struct shown_table *s)
{
	const Synod__Definition__Table *t = s->table;
	size_t n = 0;

	for (; t && n < t->n_fields && t->fields[n]->is_key; n++)
		if (shown_is_withheld(s, n))
			return true;
	return n == 0 && !s->is_open;
}

const char *shown_value(const struct shown_table *s, size_t field,
			const struct value *v, char *buf, size_t cap)
{
	if (v->state == VALUE_ABSENT)
		return "-";
	if (v->state == VALUE_UNCHANGED)
		return "(unchanged)";
	if (shown_is_withheld(s, field))
		return SHOWN_WITHHELD;
	return v->state == VALUE_NULL ? "NULL" : value_print(v, buf, cap);
}

bool shown_may_select(const struct shown_table *s,
		      const Synod__Definition__Comparison *c)
{
	return !shown_is_withheld(s, c->field) ||
	       (s->table->fields[c->field]->is_key &&
		(c->op == SYNOD__DEFINITION__COMPARISON__OP__EQ ||
		 c->op == SYNOD__DEFINITION__COMPARISON__OP__IN));
}

const char *shown_condition(const struct shown_table *s, const char *text)
{
	const Synod__Definition__Table *t = s->table;
	const char *name;

	if (s->is_open || !text[0])
		return text;
	for (size_t i = 0; t && i < t->n_fields; i++)
		for (size_t j = 0;
		     shown_is_withheld(s, i) &&
		     (name = sensitive_name_at(t, t->sides[0], i, j));
		     j++)
			if (name[0] && strcasestr(text, name))
				return SHOWN_WITHHELD;
	return t ? text : SHOWN_WITHHELD;
}
