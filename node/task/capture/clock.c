/* A source stamps its commits by its own clock, and last-write-wins compares
 * the stamps of several sources. One whose clock is too far off would win, or
 * lose, every conflict: its times count for nothing then, and the order of the
 * sync decides. */
#include <inttypes.h>
#include <stdio.h>

#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"

enum { CLOCK_OFF_US = LIMIT_CLOCK_MS * 1000 };

static int64_t distance_us(int64_t us)
{
	return us < 0 ? -us : us;
}

static void tell_clock(struct capture *c, int64_t ahead_us)
{
	const Synod__Definition__Connection *of = c->spec->target.connection;
	char text[CONNECTOR_TEXT_MAX];

	if (c->is_clock_off)
		snprintf(text, sizeof text,
			 "the clock of %s is %" PRId64 ".%03" PRId64
			 " s %s; its timestamps are not used to resolve "
			 "conflicts until it is corrected",
			 of->name, distance_us(ahead_us) / 1000000,
			 distance_us(ahead_us) / 1000 % 1000,
			 ahead_us < 0 ? "behind" : "ahead");
	else
		snprintf(text, sizeof text, "the clock of %s is correct again",
			 of->name);
	c->ports->event(c->ports->ctx,
			c->is_clock_off ? "clock_off" : "clock_right", text,
			NULL);
}

bool capture_clock_is_off(struct capture *c)
{
	struct capture_figures f = {0};
	int64_t now_us = capture_now(c);

	if (now_us < c->clock_look_us)
		return c->is_clock_off;
	c->clock_look_us = now_us + CAPTURE_LOOK_US;
	capture_figures_of(c, &f);
	if (!f.has_clock)
		return c->is_clock_off;
	int64_t ahead_us = f.clock_ahead_us;
	if (c->ports->clock_ahead_us)
		ahead_us += c->ports->clock_ahead_us(c->ports->ctx);
	/* It has to come well within the limit to be believed again. */
	int64_t limit_us = c->is_clock_off ? CLOCK_OFF_US / 2 : CLOCK_OFF_US;
	bool is_off = distance_us(ahead_us) > limit_us;
	if (is_off != c->is_clock_off) {
		c->is_clock_off = is_off;
		tell_clock(c, ahead_us);
	}
	return is_off;
}
