/* Some targets acknowledge a write at once and sync their files later. The
 * write counts as applied, so that nothing waits for their disks. But the log
 * retains it until a flush, apply.durability.unsynced_us later, has shown that
 * it is still there. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"

void durability_init(struct apply *a)
{
	const struct task_spec *spec = a->spec;
	struct durable_point *known = &a->target->durability.known;

	known->applied = spec->safe_upto ? spec->safe_applied : a->applied;
	known->upto = spec->safe_upto ? spec->safe_upto : a->upto;
	if (known->upto < spec->start_index)
		known->upto = spec->start_index;
}

/* After a long idle time, the log may begin well after the checkpoint to which
 * the target has reverted. */
uint64_t durability_open(struct apply *a, uint64_t applied)
{
	const uint64_t start = a->spec->start_index;
	struct durability *s = &a->target->durability;

	if (!a->spec->connector->apply.durability.unsynced_us)
		return applied;
	while (s->n && s->coming[s->n - 1].applied > applied)
		s->n--;
	if (applied < s->known.applied)
		s->known = (struct durable_point){
			.applied = applied,
			.upto = applied > start ? applied : start};
	return s->known.upto > applied ? s->known.upto : applied;
}

static void note_flush(struct apply *a, int64_t unsynced_us)
{
	const int64_t now_us = apply_now(a);
	struct durability *s = &a->target->durability;
	struct durable_point *last = s->n ? &s->coming[s->n - 1] : &s->known;

	if (a->applied == last->applied && a->upto > last->upto)
		last->upto = a->upto;
	if (a->applied > last->applied && s->n < DURABLE_POINTS &&
	    (!s->n ||
	     now_us - last->flushed_us >= unsynced_us / DURABLE_POINTS))
		s->coming[s->n++] =
			(struct durable_point){a->applied, a->upto, now_us};
	while (s->n && now_us - s->coming[0].flushed_us >= unsynced_us) {
		s->known = s->coming[0];
		memmove(s->coming, s->coming + 1, --s->n * sizeof *s->coming);
	}
}

int durability_flush(struct apply *a, struct err *e)
{
	const struct connector_apply *target = &a->spec->connector->apply;
	const int rc = target->durability.flush(a->handle, e);

	if (rc == 0 && target->durability.unsynced_us)
		note_flush(a, target->durability.unsynced_us(a->handle));
	return rc;
}

void durability_position(const struct apply *a, uint64_t *applied,
			 uint64_t *upto)
{
	const struct durable_point *known = &a->target->durability.known;
	const bool is_all = !a->spec->connector->apply.durability.unsynced_us ||
			    known->applied == a->applied;

	*applied = is_all ? 0 : known->applied;
	*upto = is_all ? 0 : known->upto;
}

/* -- APIs ------------------------------------------------------------------ */
/* The checkpoint of an API is read from the state, which may be a moment old
 * but never loses anything. */
uint64_t durability_open_adapter(struct apply *a, uint64_t applied)
{
	a->target->durability.written_by = a->target->durability.unsure_upto =
		apply_decided(a);
	if (applied < a->applied)
		applied = a->applied;
	return applied < a->lost ? a->lost : applied;
}

void durability_adapter_wrote(struct apply *a)
{
	a->target->durability.written_by = apply_decided(a);
}

static void read_no_key(const struct kv *kv, void *arg)
{
}

bool durability_is_state_stale(const struct apply *a)
{
	const struct task_ports *p = a->ports;

	return a->target->durability.written_by && p->state &&
	       p->state(p->ctx, read_no_key, NULL) <
		       a->target->durability.written_by;
}

bool durability_is_uncertain(const struct apply *a)
{
	return a->upto < a->target->durability.unsure_upto;
}
