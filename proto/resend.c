#include "proto/resend.h"

#include "proto/definition.pb-c.h"
#include "proto/level.h"

void resend_request_reload(Synod__Definition__Side *side, uint32_t level)
{
	if (level >= LEVEL_COMPLETE_LOG)
		side->n_reloads++;
	else
		side->load++;
}

void resend_request_comparison(Synod__Definition__Side *side, uint32_t level)
{
	if (level >= LEVEL_COMPLETE_LOG)
		side->n_comparisons++;
	else
		side->load += RESEND_COMPARISON_STEP;
}
