/* Review: rows that a foreign key took along here, or whose reference it took
 * away, while the other sides still have them (docs/why/review.md). The ledger
 * says where that may be. Those tables are compared; what is lost here is
 * looked up at one point of our own stream, and what the others have of it
 * wins. So a row that our users have just deleted never comes back for it.
 *
 *   rests ─due─▶ settles ─all has arrived─▶ compares ─▶ says so, and rests
 *                   ▲── once: it has found rows ──┘
 *
 * What this side has lost shows against each other one by itself. So sites that
 * are away are left out, and the review is said to be done only when it was
 * made with all that count. So is a site that has returned, until it has been
 * compared: what it has and this side lacks was deleted while it was out.
 *
 * Nothing is kept but the entry at its end: another owner begins anew. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/command.h"
#include "cluster/core/definition.h"
#include "cluster/core/ledger/heal/copy.h"
#include "node/task/capture/inner.h"
#include "node/task/reconcile/family.h"
#include "node/task/reconcile/heal.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	REVIEW_REST_US = 3 * 1000 * 1000,   /* at least, between two */
	REVIEW_RETRY_US = 30 * 1000 * 1000, /* a side could not be read */
	REVIEW_SETTLE_US =
		10 * 1000 * 1000, /* then other syncs get their turn */
	/* When nothing crosses any more, so much of its rest may be left for
	   later. */
	REVIEW_DEBT_US = 600 * 1000 * 1000,
	REVIEW_STILL_US = 300 * 1000,
	REVIEW_FAMILY_US = 60 * 1000 * 1000, /* foreign keys are believed */
};

/* The last review of a sync that had to leave sites out. */
struct partial_review {
	uint32_t sync_id;
	uint64_t crossed;
	connection_set sides;
};

/* Of one sync. While there is a heal, its thread has the middle part. */
struct review {
	struct capture *c;
	const Synod__Definition__Sync *sync;
	struct ledger_review last, now;
	connection_set heeded;   /* the sides that count, with this one */
	connection_set needed;   /* of these: it cannot do without them */
	connection_set sides;    /* of these: they are compared */
	connection_set returned; /* see find_returned */
	bool has_moved_silently;
	struct ledger_doubt *doubts; /* one a table of the capture */

	enum family_doubt *verdicts; /* likewise */
	size_t next;
	bool has_compared;

	uint64_t watermark; /* what has to arrive first */
	int64_t watermark_us, worked_us;
	struct heal *heal;
	bool is_again;
	uint64_t n_lost;
	uint32_t told_id; /* the table that an event named last */
};

static bool is_of_sync(const struct review *r, const struct connector_table *t)
{
	return t->is_two_way && t->side->is_target &&
	       catalog_table(r->c->spec->catalog, t->table->id)->sync->id ==
		       r->sync->id;
}

/* The other sides that may still have rows from before they were removed. */
static connection_set find_returned(const struct kv *kv, const struct review *r)
{
	const struct task_spec *spec = r->c->spec;
	struct ledger_copy copy = {0};
	connection_set returned = 0;

	while (ledger_copy_next(kv, &copy)) {
		const struct catalog_table *t =
			catalog_table(spec->catalog, copy.table_id);
		const Synod__Definition__Side *side =
			catalog_side(t, copy.connection_id);

		if (side && side->inventory_id && t->sync->id == r->sync->id)
			returned |= catalog_bit(copy.connection_id);
	}
	return returned & ~catalog_bit(task_connection(spec->id));
}

/* -- on the thread of the comparison --------------------------------------- */
struct arrival {
	const struct review *r;
	uint64_t watermark;
	connection_set lagging;
};

static void read_arrival(const struct kv *kv, void *arg)
{
	struct arrival *a = arg;

	/* The state that the review began with may have been older than a
	 * return. */
	a->lagging = ledger_lagging(kv, a->r->sync, a->watermark) |
		     find_returned(kv, a->r);
}

/* The sides that are compared, and have all up to the watermark. */
static connection_set arrived_sides(const struct review *r, uint64_t watermark)
{
	const struct task_ports *p = r->c->ports;
	struct arrival a = {.r = r, .watermark = watermark};

	if (p->state(p->ctx, read_arrival, &a) < watermark)
		return 0;
	return r->sides & ~a.lagging;
}

static bool have_all_arrived(void *ctx, uint64_t watermark)
{
	const struct review *r = ctx;

	return arrived_sides(r, watermark) == r->sides;
}

static int next_doubted_table(void *ctx, struct heal_table *out, struct err *e)
{
	struct review *r = ctx;
	struct capture *c = r->c;
	const struct task_ports *p = c->ports;

	if (!c->review.family) {
		int rc = family_open(c->spec, &c->tables, true,
				     &c->review.family, e);
		if (rc)
			return rc;
		c->review.family_us = capture_now(c);
	}
	if (r->next == 0)
		family_doubt(c->review.family, r->doubts, &r->last,
			     r->verdicts);
	for (; r->next < c->tables.n; r->next++) {
		const struct connector_table *t = &c->tables.list[r->next];
		/* What was begun without a load may differ on purpose. */
		if (r->verdicts[r->next] == FAMILY_SOUND || !is_of_sync(r, t) ||
		    !t->wants_load)
			continue;
		/* What it missed crosses these rows when it goes on. */
		if (p->is_paused(p->ctx, r->sync->id, t->table->id)) {
			r->now.gone = r->last.gone;
			continue;
		}
		*out = (struct heal_table){
			.table = t,
			.without = ~r->sides,
			.still_us = REVIEW_STILL_US,
			.refers = family_refers(c->review.family, r->next),
			/* What others wrote under the old keys has met no row
			   here. */
			.lacks_values = r->has_moved_silently &&
					r->verdicts[r->next] == FAMILY_REKEYED};
		r->next++;
		r->has_compared = true;
		return 1;
	}
	return 0;
}

/* -- its beginning and its end --------------------------------------------- */
static void read_doubts(const struct kv *kv, void *arg)
{
	struct review *r = arg;
	const struct task_tables *t = &r->c->tables;

	r->last = ledger_reviewed(kv, r->sync->id, capture_connection(r->c));
	if (!ledger_review_is_due(kv, r->sync, &r->last, &r->now))
		return;
	r->has_moved_silently = ledger_has_moved_silently(
		kv, r->sync->id, capture_connection(r->c));
	r->returned = find_returned(kv, r);
	r->doubts = mem_zero(t->n + 1, sizeof *r->doubts);
	for (size_t i = 0; i < t->n; i++)
		r->doubts[i] = ledger_doubt_of(kv, t->list[i].table->id);
}

static void find_sides(struct review *r)
{
	const struct catalog *catalog = r->c->spec->catalog;
	const uint32_t own_id = capture_connection(r->c);

	for (size_t i = 0; i < r->sync->n_connection_ids; i++) {
		const uint32_t id = r->sync->connection_ids[i];

		if (!definition_heeds(catalog, r->sync->id, own_id, id))
			continue;
		r->heeded |= catalog_bit(id);
		if (id == own_id || !definition_is_site(catalog, id))
			r->needed |= catalog_bit(id);
	}
	r->sides = r->heeded & ~r->returned &
		   r->c->ports->heard(r->c->ports->ctx, r->sync->id);
}

static struct partial_review *partial_of(const struct review *r)
{
	const struct capture_review *x = &r->c->review;

	for (size_t i = 0; i < x->n_partials; i++)
		if (x->partials[i].sync_id == r->sync->id)
			return &x->partials[i];
	return NULL;
}

/* Are its sides enough, and can they tell more than they did last time? */
static bool is_worthwhile(const struct review *r)
{
	const struct partial_review *last = partial_of(r);

	if ((r->needed & ~r->sides) ||
	    r->sides == catalog_bit(capture_connection(r->c)))
		return false;
	return !last || last->crossed != r->now.crossed ||
	       (r->sides & ~last->sides);
}

/* Else rows are missing for reasons of their own. */
static bool is_sync_whole(const struct review *r)
{
	const struct task_ports *p = r->c->ports;

	return !r->c->gap && !(r->sides & ~p->heard(p->ctx, r->sync->id)) &&
	       !p->is_paused(p->ctx, r->sync->id, 0);
}

static bool is_loaded(const struct review *r)
{
	const struct task_tables *t = &r->c->tables;

	for (size_t i = 0; i < t->n; i++)
		if (is_of_sync(r, &t->list[i]) && !t->list[i].is_load_put_off &&
		    !capture_is_loaded(r->c, &t->list[i], ~r->sides))
			return false;
	return true;
}

static bool has_rested(const struct review *r)
{
	const struct capture_review *x = &r->c->review;
	bool is_calm = r->now.crossed <= x->looked_index;

	return capture_now(r->c) + (is_calm ? REVIEW_DEBT_US : 0) >=
	       x->rested_us;
}

static void begin_settling(struct review *r)
{
	r->watermark = capture_decided(r->c);
	r->watermark_us = capture_now(r->c);
	r->next = 0;
}

static void forget_family(struct capture *c)
{
	family_close(c->review.family);
	c->review.family = NULL;
}

static void begin_review(struct capture *c, const Synod__Definition__Sync *sync)
{
	struct review r = {.c = c, .sync = sync};

	c->ports->state(c->ports->ctx, read_doubts, &r);
	if (!r.doubts)
		return;
	find_sides(&r);
	if (!has_rested(&r) || !is_worthwhile(&r) || !is_sync_whole(&r) ||
	    !is_loaded(&r)) {
		free(r.doubts);
		return;
	}
	if (capture_now(c) - c->review.family_us > REVIEW_FAMILY_US)
		forget_family(c);
	r.verdicts = mem_zero(c->tables.n + 1, sizeof *r.verdicts);
	begin_settling(&r);
	c->review.at_hand = mem_alloc(sizeof r);
	*c->review.at_hand = r;
}

static void look_for_work(struct capture *c)
{
	const Synod__Definition__Definition *d =
		catalog_definition(c->spec->catalog);
	struct capture_review *x = &c->review;

	for (size_t i = 0; i < d->n_syncs && !x->at_hand; i++) {
		const Synod__Definition__Sync *sync =
			d->syncs[x->next_sync++ % d->n_syncs];
		if (sync->is_two_way &&
		    lookup_takes_part(sync, capture_connection(c)))
			begin_review(c, sync);
	}
	x->looked_index = capture_decided(c);
	x->due_us = capture_now(c) + CAPTURE_LOOK_US;
}

static void end_pass(struct review *r)
{
	struct heal_look look;

	if (!r->heal)
		return;
	heal_look(r->heal, &look);
	r->worked_us += look.worked_us;
	heal_end(r->heal);
	r->heal = NULL;
}

static void rest_review(struct review *r, int64_t least_us)
{
	struct capture *c = r->c;

	end_pass(r);
	if (c->review.rested_us < capture_now(c))
		c->review.rested_us = capture_now(c);
	c->review.rested_us += r->worked_us * LIMIT_REVIEW_SHARE;
	c->review.due_us = capture_now(c) + least_us;
	c->review.at_hand = NULL;
	free(r->doubts);
	free(r->verdicts);
	free(r);
}

void capture_review_end(struct capture *c)
{
	if (c->review.at_hand)
		rest_review(c->review.at_hand, 0);
	forget_family(c);
	free(c->review.partials);
	c->review.partials = NULL;
	c->review.n_partials = 0;
}

/* If it is lost on its way, the review is made once more. */
static void say_done(const struct review *r)
{
	struct capture *c = r->c;
	Synod__Command__Review body = SYNOD__COMMAND__REVIEW__INIT;

	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.sync_id = r->sync->id;
	body.crossed = r->now.crossed;
	body.gone = r->now.gone;
	task_propose(c->ports, &body.base, ++c->last_ticket);
	c->review.is_told = false;
}

/* It stays due, for those that were left out. */
static void note_partial(const struct review *r)
{
	struct capture_review *x = &r->c->review;
	struct partial_review *partial = partial_of(r);

	if (!partial) {
		x->partials = mem_grow(x->partials,
				       (x->n_partials + 1) * sizeof *partial);
		partial = &x->partials[x->n_partials++];
	}
	*partial =
		(struct partial_review){r->sync->id, r->now.crossed, r->sides};
}

static void put_off_review(struct review *r, const struct err *why)
{
	struct capture *c = r->c;

	if (!c->review.is_told)
		task_event(c->ports, "review_put_off", NULL,
			   "foreign keys may have taken rows along on %.40s "
			   "alone; "
			   "synodctl sync compare %.40s tells. To look failed: "
			   "%.60s",
			   c->spec->target.connection->name, r->sync->name,
			   why->text);
	c->review.is_told = true;
	rest_review(r, REVIEW_RETRY_US);
}

/* -- what it finds --------------------------------------------------------- */
/* Sides differ in such a row, and its letter says so. */
static bool is_parked_at_any(const struct review *r, uint32_t table_id,
			     struct bytes key)
{
	const struct task_ports *p = r->c->ports;
	struct ledger_place end = {
		.table_id = table_id, .key = key, .index = UINT64_MAX};

	for (size_t i = 0; i < r->sync->n_connection_ids; i++) {
		end.connection_id = r->sync->connection_ids[i];
		if (p->parking(p->ctx, &end) == PARKING_WAITS)
			return true;
	}
	return false;
}

static void tell_lost(struct review *r, const struct capture_probe *probe)
{
	const struct capture *c = r->c;
	const char *table =
		task_tables_find(&c->tables, probe->table_id)->side->table;
	struct err_subject about = {.n_rows = probe->n};

	r->n_lost += probe->n;
	task_count(c->ports, TASK_COUNT_HEALED, probe->n);
	if (r->told_id == probe->table_id)
		return;
	r->told_id = probe->table_id;
	snprintf(about.table, sizeof about.table, "%s", table);
	task_event(c->ports, "rows_regained", &about,
		   "%.63s: rows of %.63s went or changed with others that they "
		   "refer to, and did not elsewhere: they come back",
		   c->spec->target.connection->name, table);
}

static int probe_lost(struct review *r, const struct heal_look *look,
		      struct err *e)
{
	struct capture *c = r->c;
	struct bytes *keys = mem_zero(look->n, sizeof *keys);
	struct capture_probe probe = {
		.table_id = look->table_id, .keys = keys, .are_lost = true};
	int rc = 0;

	for (size_t i = 0; i < look->n; i++)
		if (!is_parked_at_any(r, look->table_id, look->keys[i]))
			keys[probe.n++] = look->keys[i];
	if (probe.n)
		rc = c->spec->connector->capture.probe(c->handle, &probe, e);
	if (rc == 0 && probe.n)
		tell_lost(r, &probe);
	if (rc == 0)
		heal_taken(r->heal);
	free(keys);
	return rc == ERR_BUSY ? 0 : rc;
}

/* -- step by step ---------------------------------------------------------- */
/* Others get their turn, unless only sites are late: it goes on without them.
 */
static void stop_waiting(struct review *r)
{
	r->sides = arrived_sides(r, r->watermark);
	if (!is_worthwhile(r))
		rest_review(r, 0);
}

static void step_settling(struct review *r)
{
	const struct heal_spec spec = {.spec = r->c->spec,
				       .ports = r->c->ports,
				       .ctx = r,
				       .next = next_doubted_table,
				       .has_arrived = have_all_arrived};
	struct err e = {0};

	if (!have_all_arrived(r, r->watermark)) {
		if (capture_now(r->c) - r->watermark_us > REVIEW_SETTLE_US)
			stop_waiting(r);
	} else if (heal_begin(&spec, &r->heal, &e)) {
		put_off_review(r, &e);
	}
}

static int step_comparing(struct review *r, struct err *e)
{
	struct heal_look look;

	heal_look(r->heal, &look);
	if (look.n)
		return probe_lost(r, &look, e);
	if (look.problem.code) {
		put_off_review(r, &look.problem);
	} else if (look.is_done && r->n_lost && !r->is_again) {
		/* What was found is not in the log yet, and may be lost with
		 * us. */
		end_pass(r);
		begin_settling(r);
		r->is_again = true;
	} else if (look.is_done) {
		/* Of rows that did not stand still nothing is known. */
		if (look.n_moving == 0 && r->has_compared &&
		    r->sides != r->heeded)
			note_partial(r);
		else if (look.n_moving == 0)
			say_done(r);
		rest_review(r, REVIEW_REST_US);
	}
	return 0;
}

int capture_review_step(struct capture *c, struct err *e)
{
	struct review *r = c->review.at_hand;

	if (c->spec->level < LEVEL_REVIEW || !c->ports->state ||
	    !capture_gap_heals(c))
		return 0;
	if (!r && capture_now(c) >= c->review.due_us)
		look_for_work(c);
	else if (r && !is_sync_whole(r))
		rest_review(r, 0);
	else if (r && !r->heal)
		step_settling(r);
	else if (r)
		return step_comparing(r, e);
	return 0;
}
