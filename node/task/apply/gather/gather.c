#include "node/task/apply/gather/gather.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"

void gather_stage_new(struct apply *a)
{
	a->gather = mem_zero(1, sizeof *a->gather);
}

void gather_stage_open(struct apply *a)
{
	CHECK(net_current_phase(a) == NET_OFF);
	a->gather->load = (struct load_txn){0};
	a->gather->oversize = (struct oversize){0};
	interval_begin(a);
	schedule_begin(a);
}

void gather_stage_close(struct apply *a)
{
	schedule_close(a);
	net_close(a);
}

void gather_stage_free(struct apply *a)
{
	free(a->gather->exclusions.list);
	free(a->gather);
}

void gather_stage_assert(const struct apply *a)
{
	const struct large *l = &a->large;
	const struct net *net = &a->gather->net;

	CHECK(a->group.n_complete <= a->group.n);
	CHECK(l->is_on || !l->end);
	CHECK(l->is_on || !l->has_begun);
	CHECK(!l->has_begun || !l->is_rolled_back);
	CHECK((net->batch != NULL) == (net->phase != NET_OFF));
}

void gather_written(struct apply *a)
{
	load_txn_written(a);
	oversize_clear(a);
	interval_written(a);
	net_written(a);
}

int64_t gather_delay_us(const struct apply *a)
{
	return a->gather->schedule.first ? schedule_left_us(a)
					 : interval_left_us(a);
}

bool gather_is_deferred(const struct apply *a)
{
	return a->gather->schedule.first ? !schedule_is_due(a)
					 : interval_left_us(a) > 0;
}

uint64_t gather_work_done(const struct apply *a)
{
	return a->upto + a->group.heard_index + a->gather->net.at +
	       refill_scan_index(a);
}

bool gather_is_streaming(const struct apply *a)
{
	const struct gather_stage *s = a->gather;

	return !s->schedule.batching && s->net.phase == NET_OFF &&
	       !s->interval.every_us && s->load.state == LOAD_TXN_OFF;
}

/* -- where a group ends ---------------------------------------------------- */
bool gather_must_continue(const struct apply *a, uint64_t index)
{
	if (index >= gate_period(a)->end)
		return false;
	return (a->gather->load.state == LOAD_TXN_ON &&
		index < a->gather->load.end) ||
	       interval_continues(a, index) || holding_is_cut(a, index);
}

bool gather_extend(struct apply *a, const struct apply_rejects *rejects,
		   int64_t took_us)
{
	struct target_group *g = &a->group;
	bool has_orphan = false;

	for (size_t i = 0; i < rejects->n; i++)
		has_orphan |= rejects->list[i].code == ERR_NOTFOUND;
	if (!has_orphan || took_us > (int64_t)LIMIT_APPLY_GROUP_MS * 1000 ||
	    a->large.is_on || apply_uses_adapter(a) || apply_wants_events(a) ||
	    refill_has_open_table(a) || g->is_expanded ||
	    g->n_changes >= LIMIT_APPLY_GROUP_ROWS ||
	    group_bytes(g) >= LIMIT_APPLY_GROUP_BYTES ||
	    g->orphans_at == g->n_complete ||
	    apply_decided(a) <= g->complete_index)
		return false;
	g->orphans_at = g->n_complete;
	if (g->rows_max < 2 * g->n)
		g->rows_max = 2 * g->n;
	g->omitted = NULL; /* No row is omitted any more. */
	g->is_prepared = false;
	return true;
}

/* A target that writes on several sessions needs an entry for each, however
 * slow it is. */
static bool lacks_entries(const struct apply *a)
{
	const struct connector_apply *target = &a->spec->connector->apply;
	const struct target_group *g = &a->group;

	return target->pacing.count_sessions && a->handle &&
	       g->n_ends < target->pacing.count_sessions(a->handle) &&
	       g->n_changes == g->n && group_bytes(g) < LIMIT_APPLY_GROUP_BYTES;
}

/* An incomplete transaction is read on until its end, but complete ones before
 * it do not wait for that. */
static bool is_done(const struct apply *a)
{
	return a->large.end || a->group.span_source || refill_is_scanning(a) ||
	       (a->group.n_complete && group_is_full(&a->group) &&
		!lacks_entries(a));
}

/* At the end of the log, completes a load or an interval that no further entry
 * is going to complete. */
static void end_load(struct apply *a, uint64_t upto)
{
	struct target_group *g = &a->group;

	if (g->open || g->last <= a->upto || gather_must_continue(a, upto))
		return;
	if (a->large.is_on && !a->large.end) {
		piece_end_scan(a, g->last);
	} else if (g->n > g->n_complete) {
		g->n_complete = g->n;
		g->complete_index = g->last;
	}
}

/* Returns the last entry of what will be written, which may be nothing. */
static uint64_t end_of_window(const struct apply *a)
{
	if (a->large.end)
		return a->large.end;
	return a->group.n_complete ? a->group.complete_index : a->upto;
}

/* -- reading --------------------------------------------------------------- */
static int gather_entry(struct apply *a, const struct task_entry *entry,
			struct err *e)
{
	struct target_group *g = &a->group;
	const struct connector *c = a->spec->connector;
	bool is_span = apply_entry_is_span(entry);

	if (restored_check_entry(a, entry, e))
		return e->code;
	/* After a gap, the IDs of earlier writers may have been reused. */
	if (entry->writers.len && c->apply.local_changes.learn &&
	    entry->index > restored_gap_index(a))
		c->apply.local_changes.learn(a->handle, entry->writers);
	if (entry->is_batch_request)
		interval_end_at(a, entry->index);
	int n = gather_add_entry(a, entry, e);

	if (n < 0)
		return n;
	if (is_span && n)
		g->span_source = entry->source_id;
	else if (is_span) /* It is for another sync, or for a paused table. */
		a->span_index = entry->index;
	if (a->large.is_on && g->open == 0 && !gather_must_continue(a, g->at))
		piece_end_scan(a, g->at);
	else if (!a->large.is_on && g->n == 0)
		a->upto = g->at;
	else if (!a->large.is_on && g->n_complete == 0 &&
		 group_bytes(g) > LIMIT_APPLY_GROUP_BYTES)
		piece_begin_scan(a);
	return 0;
}

static size_t look_max(const struct apply *a)
{
	return a->large.is_on ? APPLY_LOOK_LARGE : APPLY_LOOK_ENTRIES;
}

int gather_group(struct apply *a, bool *has_more, struct err *e)
{
	struct target_group *g = &a->group;
	struct task_entry entry;
	uint64_t upto;
	int rc;

	*has_more = false;
	rc = schedule_step(a, has_more, e);
	if (rc <= 0)
		return rc;
	if (a->gather->net.phase != NET_OFF)
		return net_gather(a, has_more, e);
	*has_more = true;
	load_txn_find_end(a);
	interval_find_end(a);
	for (size_t i = 0; i < look_max(a) && !is_done(a); i++) {
		rc = gate_next_entry(a, g->at, &entry, &upto, e);
		if (rc == 0 && (gate_cut_transaction(a, upto) ||
				(g->open && oversize_step(a))))
			return 0;
		if (rc == 0) {
			*has_more = false;
			a->caught_up_us = apply_now(a);
			if (upto > g->at)
				g->at = upto;
			if (g->n == 0 && !a->large.is_on && g->at > a->upto)
				a->upto = g->at;
			if (g->n == 0 && !a->large.is_on)
				breaker_set_fallback(a, false);
			/* The rest of their transactions will never come. */
			if (upto >= a->announcement.index)
				g->open &= ~a->gather->removed;
			interval_find_end(a);
			end_load(a, upto);
			break;
		}
		if (rc > 0 && g->n_complete && apply_entry_is_span(&entry))
			break;
		if (rc > 0 && g->n == 0 && !a->large.is_on &&
		    schedule_stops_at(a, &entry))
			return 0;
		if (rc < 0 || (rc = gather_entry(a, &entry, e)))
			return rc;
	}
	if (!a->large.end && g->n_complete == 0 && (g->n || a->large.is_on))
		return 0;
	if (!a->large.end && g->n_complete) {
		/* The next group reads the incomplete rest again. */
		g->n = g->n_complete;
		g->at = g->complete_index;
		g->open = 0;
	}
	rc = refill_look_ahead(a, end_of_window(a), has_more, e);
	if (rc <= 0)
		return rc;
	rc = refill_step(a, end_of_window(a), e);
	*has_more |= rc == 0;
	if (rc <= 0)
		return rc;
	return a->large.end ? piece_read(a, e) : g->n_complete > 0;
}
