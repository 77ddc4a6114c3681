/* Formats settings for the lines of a plan. */
#include "node/config/value.h"
#include "node/define/plan/internal.h"
#include "proto/batching.h"
#include "proto/lookup.h"

const char *compare_backlog_text(struct define_plan *p,
				 const Synod__Definition__Sync *s)
{
	char limit[CONFIG_VALUE_TEXT_MAX] = "the default limit";

	if (s->backlog_limit)
		config_value_put_size((int64_t)s->backlog_limit, limit);
	return line_format(
		p, "%s at %s%s", s->skips_backlog ? "resync" : "hold", limit,
		s->splits_transactions ? ", large transactions are split" : "");
}

const char *compare_batching_text(struct define_plan *p,
				  const Synod__Definition__Batching *b)
{
	char every[CONFIG_VALUE_TEXT_MAX], window[BATCHING_WINDOW_TEXT];

	if (!b)
		return "off";
	config_value_put_duration(b->every_ms, every);
	return b->window_s ? line_format(p, "every %s, %s UTC", every,
					 batching_window_text(b, window))
			   : line_format(p, "every %s", every);
}

const char *compare_schema_text(struct define_plan *p,
				const Synod__Definition__Definition *d,
				const Synod__Definition__Sync *s)
{
	static const char *const names[] = {"follow", "evolve", "pause"};

	return !s->mirrored_id
		       ? names[s->schema]
		       : line_format(p, "mirror from %s, %s%s",
				     lookup_connection_name(d, s->mirrored_id),
				     s->allows_drops ? "drops allowed"
						     : "drops need approval",
				     s->mirrors_code ? ", code allowed" : "");
}

void compare_put_sensitive(struct plan_text *l,
			   const Synod__Definition__Table *was,
			   const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sensitive; i++)
		if (!sensitive_is_listed(was, t->sensitive[i]))
			line_put_item(l, "%s is sensitive", t->sensitive[i]);
	for (size_t i = 0; i < was->n_sensitive; i++)
		if (!sensitive_is_listed(t, was->sensitive[i]))
			line_put_item(l, "%s is no longer listed as sensitive",
				      was->sensitive[i]);
}
