/* Chooses the table that is verified next: requests of operators first, then
 * tables that are due, in turn. A table that cannot be verified is reported
 * with the reason. */
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/verify/verify.h"
#include "proto/batching.h"
#include "proto/flag.h"
#include "proto/level.h"

enum {
	US_PER_S = 1000 * 1000,
	LOOK_US = 200 * 1000,
	LOOK_US_PER_TABLE = 200,
	TABLES_PER_LOOK = 64,
	/* From the initial load to the first verification. */
	FIRST_DELAY_US = 60 * US_PER_S,
	/* A side that is behind may only be restarting after a fail-over. */
	PATIENCE_US = 10 * US_PER_S,
	/* Between two looks at a table that cannot be verified. */
	BLOCKED_US = 2 * US_PER_S,
	BLOCKED_US_PER_TABLE = 5 * 1000,
	/* A table that is due this soon joins those that have just run. */
	EARLY_US_MAX = 60 * US_PER_S,
	EARLY_FRACTION = 8
};

struct verifier *verifier_new(struct reconcile_context *c)
{
	const struct task_ports *p = c->ports;
	struct verifier *v = mem_zero(1, sizeof *v);
	const struct catalog_table *t;
	size_t cap = 0;

	v->context = c;
	if (c->spec->level < LEVEL_RECONCILE || !p->state || !p->reached ||
	    !p->heard || !p->connector || !c->spec->scratch)
		return v;
	for (size_t i = 0; (t = catalog_at(c->spec->catalog, i)); i++) {
		if (!t->is_current ||
		    verification_owner(t) != context_connection(c))
			continue;
		v->slots =
			mem_room(v->slots, v->n_slots, &cap, sizeof *v->slots);
		v->slots[v->n_slots++] = (struct verify_slot){.table = t};
	}
	return v;
}

void verifier_free(struct verifier *v)
{
	if (!v)
		return;
	verify_outbox_clear(&v->outbox);
	value_buf_free(&v->run.differences);
	value_buf_free(&v->run.cursor);
	free(v->slots);
	free(v);
}

bool verifier_is_busy(const struct verifier *v)
{
	return v->has_more || v->outbox.sealed ||
	       v->run.phase == VERIFY_CHOSEN ||
	       (v->run.phase == VERIFY_RUNNING &&
		(v->run.is_requested || v->run.barrier.goal));
}

static int64_t verifier_wall_us(const struct verifier *v)
{
	return v->context->ports->wall_us(v->context->ports->ctx);
}

static int64_t interval_us_of(const struct verify_slot *s,
			      const struct verification_table *t)
{
	const struct verification_settings settings =
		verification_settings_of(s->table->sync);

	return verification_interval_us(t, &settings);
}

/* -- which tables are due -------------------------------------------------- */
static enum verify_urgency find_urgency(const struct verifier *v,
					const struct verify_slot *s,
					const struct verification_table *t)
{
	const struct verification_settings settings =
		verification_settings_of(s->table->sync);
	const int64_t due_us = verification_due_us(t, &settings);
	const int64_t every_us = verification_interval_us(t, &settings);
	int64_t early_us = v->outbox.n ? every_us / EARLY_FRACTION : 0;

	if (flag_is_table_off(s->table->table))
		return VERIFY_NOT_DUE;
	if (verification_is_requested(t))
		return VERIFY_REQUESTED;
	/* A verification makes the targets write the changes that wait. */
	if (due_us == INT64_MAX ||
	    !batching_is_open(&settings.window, verifier_wall_us(v)) ||
	    !batching_is_open(s->table->sync->batching, verifier_wall_us(v)))
		return VERIFY_NOT_DUE;
	/* A pause may end at any time, and checking for that reads no rows. */
	if (t->problem.obstacle == VERIFICATION_PAUSED)
		return VERIFY_SCHEDULED;
	if (early_us > EARLY_US_MAX)
		early_us = EARLY_US_MAX;
	if (t->problem.obstacle != VERIFICATION_NO_OBSTACLE)
		early_us = 0;
	const int64_t left_us = due_us - verifier_wall_us(v);

	/* A time far ahead was recorded by a clock that was wrong. */
	return left_us <= early_us || left_us > 2 * every_us ? VERIFY_SCHEDULED
							     : VERIFY_NOT_DUE;
}

/* A request wants a run that began after it. */
static void check_run(struct verify_run *run,
		      const struct verification_table *t)
{
	run->is_cancelled |=
		(!run->slot->n_reports && t->version != run->slot->version) ||
		(!run->is_requested && verification_is_requested(t));
}

/* The rest is no longer than the run has earned at the current share, whatever
 * the former owner's clock said. */
static void restore_rest(struct verifier *v, const struct verify_slot *s,
			 const struct verification_table *t)
{
	const uint64_t read_us =
		t->run.begun_index ? t->run.read_us : t->result.read_us;
	const uint32_t share =
		verification_settings_of(s->table->sync).share_percent;
	const int64_t max_us = (int64_t)(read_us * (100 - share) / share);
	const int64_t left_us = t->rested_us - verifier_wall_us(v);

	read_budget_restore(&v->context->budget, READ_VERIFICATION,
			    left_us < max_us ? left_us : max_us,
			    context_now(v->context));
}

static void read_urgencies(const struct kv *kv, void *arg)
{
	struct verifier *v = arg;
	struct verification_table t;

	for (size_t i = 0; i < v->n_slots; i++) {
		struct verify_slot *s = &v->slots[i];

		verification_table_read(kv, s->table->table->id, &t);
		const enum verify_urgency urgency = find_urgency(v, s, &t);
		const uint64_t news_index = t.request_index > t.stale_index
						    ? t.request_index
						    : t.stale_index;

		if (!v->has_restored_rest)
			restore_rest(v, s, &t);
		if (news_index > s->news_index)
			s->retry_us = 0;
		s->news_index = news_index;
		s->urgency = urgency;
		if (v->run.phase != VERIFY_IDLE && v->run.slot == s)
			check_run(&v->run, &t);
	}
}

bool verifier_has_lost_side(const struct verifier *v)
{
	struct verify_sides now;

	verify_sides_find(&now, v->context, v->run.slot->table);
	return (v->run.sides.compared & now.left_out) != 0;
}

bool verifier_has_loaded_all(struct verifier *v)
{
	const struct reconcile_context *c = v->context;
	const struct connector_capture *capture = &c->spec->connector->capture;

	while (v->n_loaded < v->n_slots &&
	       (!capture->has_loaded ||
		capture->has_loaded(value_buf_view(c->host.proposed),
				    v->slots[v->n_loaded].table->table->id)))
		v->n_loaded++;
	return v->n_loaded == v->n_slots;
}

/* -- one table that is due ------------------------------------------------- */
struct candidate {
	struct verify_slot *slot;
	struct verification_table record;
	struct value_buf cursor; /* owns record.cursor */
	uint64_t index;          /* the record is as of this entry */
	struct verify_sides sides;
	bool is_requested;
};

static void read_candidate(const struct kv *kv, void *arg)
{
	struct candidate *k = arg;

	verification_table_read(kv, k->slot->table->table->id, &k->record);
	value_buf_set(&k->cursor, k->record.cursor);
	k->record.cursor = value_buf_view(&k->cursor);
}

static bool is_outdated(const struct verification_table *t)
{
	return t->stale_index > t->answered_index;
}

/* Sides are not asked often meanwhile: with thousands of tables that would slow
 * their load down. */
static bool awaits_first_run(const struct verifier *v, struct candidate *k)
{
	const struct verification_table *t = &k->record;
	const int64_t now_us = context_now(v->context);
	struct verify_slot *s = k->slot;
	const int64_t delay_us = interval_us_of(s, t) < FIRST_DELAY_US
					 ? interval_us_of(s, t)
					 : FIRST_DELAY_US;

	if (k->is_requested || t->result.index || t->run.index ||
	    t->problem.n_attempts ||
	    (is_outdated(t) && t->suspected_us <= verifier_wall_us(v)))
		return false;
	if (!s->loaded_us)
		s->loaded_us = now_us;
	if (now_us >= s->loaded_us + delay_us / 2) {
		verify_sides_find(&k->sides, v->context, s->table);
		/* A site that loads for ever must not hold the others up. */
		if (k->sides.is_loading &&
		    !verify_sides_suffice(&k->sides, v->context))
			s->loaded_us = now_us;
	}
	if (now_us >= s->loaded_us + delay_us)
		return false;
	s->retry_us = now_us + (is_outdated(t) ? BLOCKED_US : delay_us / 2);
	return true;
}

/* Would the attempt only record again what the last one did? */
static bool brings_nothing_new(const struct verifier *v,
			       const struct candidate *k)
{
	const struct verification_table *t = &k->record;
	const struct verification_problem *p = &t->problem;

	if (k->slot->failed.left_out || !p->left_out)
		return false;
	if (!verify_sides_suffice(&k->sides, v->context))
		return p->is_total && p->obstacle == k->sides.obstacle &&
		       strcmp(p->reason, k->sides.reason) == 0;
	return !p->is_total && !t->run.index && !is_outdated(t) &&
	       !(p->left_out & ~k->sides.left_out) &&
	       verifier_wall_us(v) - t->result.updated_us <
		       interval_us_of(k->slot, t);
}

static bool awaits_sides(const struct verifier *v, struct candidate *k)
{
	struct verify_slot *s = k->slot;
	const int64_t now_us = context_now(v->context);

	if (k->sides.obstacle != VERIFICATION_BEHIND) {
		s->blocked_us = 0;
		return false;
	}
	if (!s->blocked_us)
		s->blocked_us = now_us;
	return now_us - s->blocked_us < PATIENCE_US;
}

/* An interrupted run goes on with the sides that it began with. */
static void resume_run(struct verifier *v, const struct candidate *k)
{
	const struct verification_run *was = &k->record.run;
	struct verify_run *run = &v->run;

	if (!was->begun_index || k->record.cursor.len == 0 ||
	    (was->sides & ~run->sides.compared) ||
	    (k->is_requested && was->begun_index < k->record.request_index))
		return;
	verify_sides_drop(&run->sides, v->context, ~was->sides,
			  VERIFICATION_BEHIND,
			  "it was not available when the verification began");
	run->is_first = false;
	run->begun_index = was->begun_index;
	run->begun_us = was->begun_us;
	run->read_us = was->read_us;
	run->n_listed = was->n_listed;
	run->listed_bytes = was->listed_bytes;
	memcpy(run->found.n_differing, was->n_differing,
	       sizeof run->found.n_differing);
	run->settled = run->found;
	value_buf_set(&run->cursor, k->record.cursor);
}

static void choose_run(struct verifier *v, const struct candidate *k)
{
	struct verify_run *run = &v->run;

	run->phase = VERIFY_CHOSEN;
	run->slot = k->slot;
	run->sides = k->sides;
	run->is_requested = k->is_requested;
	run->is_announced = k->record.is_announced;
	run->is_first = true;
	run->is_cancelled = run->has_progress = false;
	run->begun_index = k->index;
	run->begun_us = verifier_wall_us(v);
	run->chosen_us = context_now(v->context);
	run->differences.len = run->cursor.len = 0;
	run->n_listed = run->listed_bytes = run->read_us = 0;
	run->rested_us = run->begun_us;
	run->found = run->settled = (struct verify_counts){0};
	resume_run(v, k);
}

static void decide_candidate(struct verifier *v, struct candidate *k)
{
	struct verify_slot *s = k->slot;
	const int64_t now_us = context_now(v->context);

	if (awaits_first_run(v, k))
		return;
	verify_sides_find(&k->sides, v->context, s->table);
	if (s->awaits_parents && !verifier_has_loaded_all(v))
		verify_sides_drop(
			&k->sides, v->context,
			catalog_bit(context_connection(v->context)),
			VERIFICATION_BEHIND,
			"the foreign keys of the table cannot be validated until the initial load of the other tables is finished");
	const bool must_wait = awaits_sides(v, k);

	if (must_wait || (!k->is_requested && brings_nothing_new(v, k))) {
		s->retry_us = now_us + (must_wait ? LOOK_US : BLOCKED_US) +
			      (int64_t)v->n_slots * BLOCKED_US_PER_TABLE;
		return;
	}
	verify_sides_merge(&k->sides, &s->failed);
	s->version = k->record.version;
	if (!verify_sides_suffice(&k->sides, v->context)) {
		verify_report_problem(v, s, &k->sides, k->index);
		s->failed = (struct verify_sides){0};
	} else if (v->run.phase == VERIFY_IDLE) {
		choose_run(v, k);
	} else {
		v->run.is_cancelled = true;
	}
}

static void consider_table(struct verifier *v, struct verify_slot *s)
{
	const struct task_ports *p = v->context->ports;
	struct candidate k = {.slot = s};

	k.index = p->state(p->ctx, read_candidate, &k);
	if (k.index < k.record.version)
		k.index = k.record.version;
	if (k.index < k.record.stale_index)
		k.index = k.record.stale_index;
	if (k.index < k.record.request_index)
		k.index = k.record.request_index;
	s->urgency = find_urgency(v, s, &k.record);
	k.is_requested = s->urgency == VERIFY_REQUESTED;
	if (s->urgency != VERIFY_NOT_DUE && k.index >= v->context->spec->epoch)
		decide_candidate(v, &k);
	else
		s->retry_us = context_now(v->context) + LOOK_US;
	value_buf_free(&k.cursor);
}

/* A scheduled run gives way to a request for any table. */
static bool may_choose(const struct verifier *v, enum verify_urgency urgency)
{
	return v->run.phase == VERIFY_IDLE ||
	       (urgency == VERIFY_REQUESTED && !v->run.is_requested &&
		!v->run.is_cancelled);
}

/* False: it stopped early, and has more tables to consider. */
static bool consider_tables(struct verifier *v, enum verify_urgency urgency)
{
	const int64_t now_us = context_now(v->context);
	const size_t first = v->next;
	size_t n = 0;

	for (size_t i = 0; i < v->n_slots && may_choose(v, urgency); i++) {
		struct verify_slot *s = &v->slots[(first + i) % v->n_slots];

		if (s->urgency != urgency || s->n_reports ||
		    now_us < s->retry_us ||
		    (v->run.phase != VERIFY_IDLE && v->run.slot == s))
			continue;
		if (n++ == TABLES_PER_LOOK ||
		    !verify_outbox_has_room(&v->outbox))
			return false;
		v->next = (first + i + 1) % v->n_slots;
		consider_table(v, s);
	}
	return true;
}

/* The engine does not step while the capture waits for the log or a schema. */
static void check_chosen(struct verifier *v)
{
	struct verify_run *run = &v->run;

	if (context_now(v->context) - run->chosen_us > PATIENCE_US) {
		run->slot->failed = run->sides;
		verify_sides_drop(&run->slot->failed, v->context,
				  catalog_bit(context_connection(v->context)),
				  VERIFICATION_BEHIND,
				  "its capture task is not making progress");
		run->is_cancelled = true;
	}
	if (run->is_cancelled)
		run->phase = VERIFY_IDLE;
}

/* Reports are collected only while more of their kind are coming. */
static bool are_reports_urgent(const struct verifier *v)
{
	return !v->has_more && (v->run.phase == VERIFY_IDLE ||
				(v->outbox.n_awaited && !v->run.is_requested));
}

int64_t verifier_step(struct verifier *v)
{
	const struct task_ports *p = v->context->ports;
	const int64_t now_us = context_now(v->context);

	if (v->n_slots == 0 || *v->context->host.state == TASK_ENDED)
		return INT64_MAX;
	if (now_us >= v->look_us) {
		v->look_us = now_us + LOOK_US +
			     (int64_t)v->n_slots * LOOK_US_PER_TABLE;
		v->has_restored_rest |= p->state(p->ctx, read_urgencies, v) >=
					v->context->spec->epoch;
		if (v->run.phase != VERIFY_IDLE && verifier_has_lost_side(v))
			v->run.is_cancelled = true;
		v->has_more = true;
	}
	if (v->run.phase == VERIFY_CHOSEN)
		check_chosen(v);
	if (v->has_more)
		v->has_more = !consider_tables(v, VERIFY_REQUESTED) ||
			      !consider_tables(v, VERIFY_SCHEDULED);
	verify_outbox_step(v, are_reports_urgent(v));
	return verifier_is_busy(v) ? LOOK_US : US_PER_S;
}
