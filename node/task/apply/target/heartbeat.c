/* Heartbeats for a target whose readers want them. One is due only while all
 * sources of the sync are captured without a problem, and it is sent by the
 * same task and connection as the rows. So they stop when anything between the
 * source and the target does. */
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "proto/definition.pb-c.h"

static int64_t interval_us(const struct apply *a)
{
	const struct connector_apply *target = &a->spec->connector->apply;

	return target->events.heartbeat && a->handle
		       ? target->events.heartbeat_us(a->handle)
		       : 0;
}

static bool are_sources_captured(const struct apply *a)
{
	const struct task_ports *p = a->ports;
	const Synod__Definition__Sync *sync = apply_sync(a);

	if (!sync || !p->heard)
		return sync != NULL;
	const connection_set heard = p->heard(p->ctx, sync->id);

	for (size_t i = 0; i < sync->n_connection_ids; i++)
		if (sync->connection_ids[i] != apply_connection(a) &&
		    !(heard & catalog_bit(sync->connection_ids[i])))
			return false;
	return true;
}

int heartbeat_step(struct apply *a, struct err *e)
{
	const int64_t every_us = interval_us(a);

	if (!every_us || apply_now(a) < a->target->heartbeat_due_us)
		return 0;
	if (!are_sources_captured(a)) {
		a->target->heartbeat_due_us = apply_now(a) + APPLY_BUSY_US;
		return 0;
	}
	const int rc = a->spec->connector->apply.events.heartbeat(a->handle, e);

	if (rc == 0)
		a->target->heartbeat_due_us = apply_now(a) + every_us;
	return rc;
}

int64_t heartbeat_wait_us(const struct apply *a, int64_t wait_us)
{
	if (!interval_us(a))
		return wait_us;
	const int64_t left_us = a->target->heartbeat_due_us - apply_now(a);

	if (left_us >= wait_us)
		return wait_us;
	return left_us > 0 ? left_us : 0;
}
