/* The keys below `flags`, and their validation. */
#include "node/define/parse/internal.h"
#include "node/define/parse/keys.h"
#include "proto/flag.h"

const struct config_field flags_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "`on`, `off`, or the share of the keys that is on, such as `25%`.",
	 .offset = offsetof(struct define_named, text)},
	{0},
};

void parse_sync_flags(const struct define_sync *s,
		      struct config_problems *problems)
{
	if (s->n_flags == 0)
		return;
	if (s->is_two_way)
		define_report_conflict(
			problems, s->flags_key,
			"'flags' is only allowed in one-way syncs",
			"a bidirectional sync would replicate the old job's writes back; "
			"use 'from' and 'to'");
	else if (s->initial.load == LOAD_NONE)
		define_report_conflict(
			problems, s->flags_key,
			"'flags' cannot be combined with 'load: none'",
			"what is switched on could not be caught up; "
			"remove 'load: none'");
	for (size_t i = 0; i < s->n_flags; i++) {
		const struct define_named *f = &s->flags[i];
		uint32_t off_percent = 0;

		if (!f->text || flag_parse(f->text, &off_percent))
			continue;
		config_problem_add(
			problems, f->key->value->place, PROBLEM_BAD_VALUE,
			"flag '%.100s' cannot be '%.40s'", f->name, f->text);
		config_problem_note(
			problems,
			"use on, off, or a whole percentage from 0%% to 100%%");
	}
}
