#include "connectors/common/fence/fence.h"

#include <inttypes.h>

#include "base/advice.h"

/* What an older epoch has open there holds the row that we are about to take:
 * a frozen process would hold it until the server gives up on it. */
int fence_take(const struct fence_dialect *d, void *ctx, uint64_t *applied,
	       struct err *e)
{
	int error = d->take(ctx, false, applied, e);

	if (error != ERR_BUSY)
		return error;
	error = d->end_older(ctx, e);
	return error ? error : d->take(ctx, true, applied, e);
}

int fence_refuse_take(const struct fence_owner *o, struct err *e)
{
	return err_set(
		e, ERR_FENCED,
		"the task has been taken over by an owner newer than epoch %" PRIu64
			ADVICE_FENCED,
		o->epoch);
}

int fence_refuse_move(const struct fence_owner *o, uint64_t from_index,
		      struct err *e)
{
	return err_set(
		e, ERR_FENCED,
		"the checkpoint in the target does not belong to epoch %" PRIu64
		" or is not at log index %" PRIu64 ADVICE_FENCED,
		o->epoch, from_index);
}
