#include "connectors/http/circuit.h"

int64_t circuit_wait_us(const struct circuit *c, int64_t now_us)
{
	if (!c->is_open)
		return 0;
	if (c->is_probing)
		return CIRCUIT_FIRST_US;
	return c->probe_us > now_us ? c->probe_us - now_us : 0;
}

bool circuit_begin(struct circuit *c)
{
	c->is_probing = c->is_open;
	return c->is_probing;
}

void circuit_end(struct circuit *c, bool is_probe, enum circuit_news news,
		 int64_t now_us)
{
	if (is_probe)
		c->is_probing = false;
	if (news == CIRCUIT_ANSWER)
		*c = (struct circuit){0};
	/* What was under way when it opened says nothing new. */
	if (news != CIRCUIT_FAILURE || (c->is_open && !is_probe))
		return;
	if (!c->is_open && ++c->n_failures < CIRCUIT_FAILURES)
		return;
	c->pause_us = c->is_open ? 2 * c->pause_us : CIRCUIT_FIRST_US;
	if (c->pause_us > CIRCUIT_LONGEST_US)
		c->pause_us = CIRCUIT_LONGEST_US;
	c->is_open = true;
	c->probe_us = now_us + c->pause_us;
}
