#include "node/task/apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/task/apply_inner.h"
#include "proto/level.h"

/* -- its life -------------------------------------------------------------- */
struct apply *apply_new(const struct task_spec *spec,
			const struct task_ports *ports)
{
	struct apply *a = mem_zero(1, sizeof *a);

	CHECK(task_kind(spec->id) == TASK_APPLY);
	a->spec = spec;
	a->ports = ports;
	CHECK(pthread_mutex_init(&a->lock, NULL) == 0);
	task_retry_init(&a->retry, spec->seed);
	group_init(&a->group);
	a->applied = spec->hint_applied;
	a->upto = spec->hint_upto;
	rebuild_init(a);
	return a;
}

static void close_handle(struct apply *a)
{
	struct apply_handle *h = a->handle;

	pthread_mutex_lock(&a->lock);
	a->handle = NULL;
	pthread_mutex_unlock(&a->lock);
	if (h)
		a->spec->connector->apply_close(h);
	rebuild_end(a);
	convert_free(a->convert);
	a->convert = NULL;
	quality_free(a->quality);
	a->quality = NULL;
	parts_close(&a->parts);
	letters_clear(&a->letters);
	a->claim = (struct claim){0};
	a->latch.is_on = false;
}

void apply_free(struct apply *a)
{
	if (!a)
		return;
	close_handle(a);
	letters_free(&a->letters);
	copy_free(&a->copy);
	large_free(&a->large);
	group_free(&a->group);
	task_tables_free(&a->tables);
	free(a->keeps);
	free(a->sent);
	free(a->sent_row);
	pthread_mutex_destroy(&a->lock);
	free(a);
}

void apply_wake(struct apply *a)
{
	pthread_mutex_lock(&a->lock);
	if (a->handle)
		a->spec->connector->apply_interrupt(a->handle);
	pthread_mutex_unlock(&a->lock);
}

enum task_state apply_state(const struct apply *a)
{
	return a->state;
}

/* Between the calls of one transaction a flush would end it. */
bool apply_settle(struct apply *a)
{
	const struct connector *c = a->spec->connector;
	struct err e = {0};

	if (!c->apply_flush || a->settled == a->applied)
		return true;
	if (!a->handle || a->large.has_begun || a->latch.is_on ||
	    c->apply_flush(a->handle, &e))
		return false;
	a->settled = a->applied;
	return true;
}

void apply_progress(const struct apply *a, uint64_t *applied, uint64_t *upto)
{
	const struct rebuild *r = &a->rebuild;

	*applied = r->has_floor ? r->floor_applied : a->applied;
	*upto = r->has_floor ? r->floor : a->upto;
}

void apply_fate(struct apply *a, const struct task_fate *fate)
{
	claim_fate(&a->claim, fate);
	waits_fate(&a->waits, fate);
	letters_fate(&a->letters, fate);
}

static int64_t now(const struct apply *a)
{
	return a->ports->now_us(a->ports->ctx);
}

static int64_t wait_until(const struct apply *a, int64_t due_us)
{
	int64_t left = due_us - now(a);

	return left > 0 ? left : 0;
}

/* -- what goes wrong ------------------------------------------------------- */
/* What the log still holds of a table that is no longer in force, or that is
 * paused (and will be compared), may be passed over when the target cannot
 * take it any more. */
static bool pass_over_table(struct apply *a, const struct err *e)
{
	const struct task_ports *p = a->ports;
	const struct connector_table *named = task_tables_about(&a->tables, e);
	bool has_passed = false;

	if (!named)
		return false;
	for (size_t i = 0; i < a->tables.n; i++) {
		uint32_t id = a->tables.list[i].table->id;
		const struct catalog_table *t =
			catalog_table(a->spec->catalog, id);

		if (strcmp(a->tables.list[i].side->table, named->side->table) !=
		    0)
			continue;
		if (t && t->is_current &&
		    !p->is_paused(p->ctx, t->sync->id, id))
			continue;
		task_tables_leave_out(&a->tables, id);
		has_passed = true;
	}
	return has_passed;
}

/* A right that rows of one table need holds up that table alone. What its
 * connections do meanwhile is told: none of them is blind. */
static bool pause_named(struct apply *a, const struct err *e)
{
	const struct connector_table *named = task_tables_about(&a->tables, e);
	Synod__Command__Pause pause;
	char reason[TASK_TEXT_MAX];

	if (e->code != ERR_PERMISSION || !named)
		return false;
	snprintf(reason, sizeof reason, "%s: %.*s", err_name(e->code),
		 TASK_TEXT_MAX - 32, e->text);
	synod__command__pause__init(&pause);
	pause.sync_id = task_sync(a->spec->id);
	pause.table_id = named->table->id;
	pause.reason = reason;
	pause.code = e->code;
	task_propose_pause(a->spec, a->ports, &pause, ++a->last_ticket);
	return true;
}

/* One of them goes on: what comes now is for the target again. */
static bool let_in(struct apply *a)
{
	const struct task_ports *p = a->ports;

	for (size_t i = 0; i < a->tables.n_behind; i++) {
		uint32_t id = a->tables.list[a->tables.n + i].table->id;
		const struct catalog_table *t =
			catalog_table(a->spec->catalog, id);
		if (p->is_paused(p->ctx, t->sync->id, id))
			continue;
		task_tables_let_in(&a->tables, id);
		return true;
	}
	return false;
}

static const char *hint_of(int code)
{
	if (code == ERR_SCHEMA)
		return "synodctl config plan and config apply take the table "
		       "over as it is now; or synodctl sync pause NAME "
		       "--table TABLE, and resume brings what it missed";
	if (code == ERR_GAP)
		return "synodctl sync pause NAME --table TABLE; when the "
		       "others go on, resume brings what it missed";
	if (code == ERR_NOTFOUND)
		return task_hint(ERR_GAP);
	return task_hint(code);
}

/* Whatever the target did last, its checkpoint says so when it is open again.
 */
static int64_t failed_with(struct apply *a, const struct err *e,
			   const char *hint)
{
	bool is_held_up = e->code == ERR_BUSY && a->handle &&
			  a->group.n_whole && e->about.table[0];

	a->held_up = *e;
	a->held_up.code = is_held_up ? ERR_LOCKED : 0;
	close_handle(a);
	if (e->code == ERR_CLOSED) {
		a->state = TASK_STARTING;
		return 0;
	}
	if (task_is_of_table(e->code) && pass_over_table(a, e)) {
		a->state = TASK_STARTING;
		return 0;
	}
	/* Until the pause is in force: not for long. */
	int code = pause_named(a, e) ? ERR_BUSY : e->code;
	a->state = task_retry_failed(&a->retry, code, now(a));
	a->ports->count(a->ports->ctx,
			&(struct task_count){.kind = TASK_COUNT_RETRY, .n = 1});
	a->ports->report(a->ports->ctx, a->state, e, hint);
	return a->state == TASK_ENDED ? (int64_t)TASK_IDLE_MS * 1000
				      : wait_until(a, a->retry.due_us);
}

static int64_t failed(struct apply *a, const struct err *e)
{
	return failed_with(a, e, hint_of(e->code));
}

/* -- starting -------------------------------------------------------------- */
/* Behind the target's own checkpoint; behind the hint where that was given at
 * this very checkpoint, for then nothing in between concerned the target. */
static void begin_at(struct apply *a, uint64_t applied)
{
	uint64_t upto = applied;

	if (upto < a->spec->start_index)
		upto = a->spec->start_index;
	if (a->applied == applied && a->upto > upto)
		upto = a->upto;
	a->applied = applied;
	a->upto = upto;
	large_clear(&a->large);
	group_begin(&a->group, upto);
}

/* What is written to a source that nobody watches yet, and then written over by
 * its own users, would never be told: the ledger needs our echo in front of
 * their change. So its capture comes first. */
static bool is_watched(struct apply *a)
{
	struct value_buf position = {0};
	bool is_source = false;

	for (size_t i = 0; i < a->tables.n; i++)
		is_source |= a->tables.list[i].is_two_way &&
			     a->tables.list[i].side->is_source;
	if (!is_source)
		return true;
	a->ports->position(a->ports->ctx, task_capture_id(apply_connection(a)),
			   &position);
	bool is_there = position.len > 0;
	value_buf_free(&position);
	return is_there;
}

static const char slow_hint[] =
	"nothing has to be done: it goes on by itself; rows are deleted slowly "
	"where a column that refers to them has no index, which synodctl "
	"config plan names";

static const char held_hint[] =
	"all tables of the sync wait there; they go on by themselves when "
	"whoever holds the lock is done";

static void is_slow(void *ctx, const char *table)
{
	struct apply *a = ctx;
	struct err e = {0};

	err_set(&e, ERR_BUSY,
		"%s%.200s: the target works on one statement for longer than "
		"%d s",
		table ? "table " : "", table ? table : "the end of a group",
		CONNECTOR_CALL_MS / 1000);
	err_about(&e, ERR_BUSY, table, NULL);
	a->is_slow = true;
	a->ports->report(a->ports->ctx, TASK_RUNNING, &e, slow_hint);
}

static int64_t start(struct apply *a)
{
	struct err e = {0};
	struct apply_setup setup;
	struct apply_handle *h = NULL;
	uint64_t applied = 0;

	task_tables_read(&a->tables, a->spec, a->ports);
	setup = (struct apply_setup){
		.target = a->spec->target,
		.tables = parts_open(a),
		.n_tables = a->tables.n,
		.task_id = a->spec->id,
		.epoch = a->spec->epoch,
		.may_mark = a->spec->level >= LEVEL_KEPT,
		.is_behind_gap = a->older.gap_index != 0,
		.writer = a->older.writer,
		.is_slow = is_slow,
		.ctx = a,
	};
	if (convert_new(a->spec, a->tables.list, a->tables.n, &a->convert,
			&e) ||
	    quality_new(a->spec, a->tables.list, a->tables.n, &a->quality, &e))
		return failed(a, &e);
	if (a->spec->connector->apply_open(&setup, &h, &applied, &e))
		return failed(a, &e);
	pthread_mutex_lock(&a->lock);
	a->handle = h;
	pthread_mutex_unlock(&a->lock);
	if (a->ports->seen)
		a->lost = a->ports->seen(a->ports->ctx);
	const bool skips = copy_begin(a, applied);
	older_begin(a, applied);
	if (!skips)
		begin_at(a, applied);
	rebuild_begin(a);
	a->spanned.refused = 0; /* nobody knows of it any more */
	a->whole = (struct whole){0};
	waits_begin(&a->waits);
	a->numbers = (struct numbers_look){0};
	a->state = TASK_RUNNING;
	/* To be let in says nothing of a lock: it is told until rows are
	 * written. */
	a->is_slow = a->held_up.code != 0;
	a->ports->report(a->ports->ctx, TASK_RUNNING,
			 a->is_slow ? &a->held_up : NULL,
			 a->is_slow ? held_hint : NULL);
	a->held_up.code = 0;
	return 0;
}

/* -- running --------------------------------------------------------------- */
static void fill_sent(struct apply *a, struct apply_group *out)
{
	struct group *g = &a->group;

	if (a->sent_cap < g->n_whole) {
		a->sent_cap = g->n_whole * 2;
		a->sent = mem_grow(a->sent, a->sent_cap * sizeof *a->sent);
		a->sent_row = mem_grow(a->sent_row,
				       a->sent_cap * sizeof *a->sent_row);
	}
	*out = (struct apply_group){
		.rows = a->sent,
		.from_index = a->applied,
		.to_index = g->whole_index,
		.has_begun = a->large.has_begun,
		.goes_on = large_goes_on(a) && !sweeps_are_apart(&a->rebuild),
		.is_checked = a->large.is_checked,
		.mark = {g->mark.data, g->mark.len},
		.writes_over = g->writes_over || a->large.is_on,
		.waits = latch_wants(a),
	};
	g->n_replayed = 0;
	for (size_t i = 0; i < g->n_whole; i++) {
		if (g->is_out[i] || rebuild_defers(a, &g->rows[i]))
			continue;
		g->n_replayed += g->rows[i].is_replay;
		a->sent_row[out->n] = i;
		a->sent[out->n++] = g->rows[i];
	}
	keep_expect(a, a->sent, out->n);
}

static void count_applied(struct apply *a, struct task_count *count,
			  int64_t took_us)
{
	int64_t wall_us = a->ports->wall_us(a->ports->ctx);

	count->kind = TASK_COUNT_APPLIED;
	count->took_us = took_us;
	count->converted_us = a->converted_us;
	a->converted_us = 0;
	count->index = a->group.whole_index;
	if (count->stamp_us && wall_us > count->stamp_us)
		count->lag_us = wall_us - count->stamp_us;
	a->ports->count(a->ports->ctx, count);
}

static void count_replayed(const struct apply *a)
{
	uint64_t n = a->large.n_replayed + a->group.n_replayed;

	if (n)
		a->ports->count(a->ports->ctx,
				&(struct task_count){
					.kind = TASK_COUNT_REPLAYED, .n = n});
}

static int64_t stuck(struct apply *a, const char *why)
{
	struct err e = {0};

	err_set(&e, ERR_LIMIT, "%s and the ledger takes no further dead letter",
		why);
	a->letters.n_ignored = 0;
	return failed(a, &e);
}

/* Letters are on their way; nothing is written before they are decided. */
static int64_t await_letters(struct apply *a)
{
	if (letters_are_stuck(&a->letters))
		return stuck(a, "the key of a row is parked");
	return APPLY_WAIT_US;
}

/* Rows that stand in the way go to the ledger first; then the group is written
 * without them. */
static int64_t refused(struct apply *a, const struct apply_rejects *rejects,
		       int64_t took_us, struct err *e)
{
	for (size_t i = 0; i < rejects->n; i++)
		CHECK(rejects->list[i].row < a->group.n_whole);
	if (rebuild_refused(a, rejects) || rebuild_parts(a, rejects))
		return 0;
	if (rejects->n == 0 && (whole_is_in_vain(a) || large_may_check(a) ||
				large_is_refused(a, e)))
		return 0;
	if (rejects->n == 0)
		return failed(a, e);
	if (letters_are_stuck(&a->letters))
		return stuck(a, "the target refuses a row");
	if (a->large.is_on && !a->large.is_refused)
		large_undone(a);
	else if (!a->large.is_on && rejects->list[0].code != ERR_RULE)
		group_pace(&a->group, a->group.n_whole, took_us);
	int rc = emptied_expand(a, rejects, e);
	if (rc < 0)
		return failed(a, e);
	if (rc == 0)
		letters_take(a, rejects);
	letters_step(a);
	return APPLY_WAIT_US;
}

/* All of it is there: behind it comes what is next. */
static void written(struct apply *a, size_t n, int64_t from_us)
{
	struct large *l = &a->large;
	struct task_count count = {
		.n = n + l->n_rows,
		.bytes = a->group.arena.used_bytes + l->n_bytes,
		.stamp_us = a->group.stamp_us,
	};

	if (l->stamp_us > count.stamp_us)
		count.stamp_us = l->stamp_us;
	if (l->is_on)
		from_us = l->from_us;
	else
		group_pace(&a->group, n, now(a) - from_us);
	a->is_fresh = false;
	task_retry_succeeded(&a->retry);
	count_applied(a, &count, now(a) - from_us);
	count_replayed(a);
	if (l->told_us || a->is_slow)
		a->ports->report(a->ports->ctx, TASK_RUNNING, NULL, NULL);
	if (l->told_us || a->is_slow)
		a->numbers = (struct numbers_look){0};
	rebuild_written(a, l->told_us || a->is_slow);
	a->is_slow = false;
	whole_written(a);
	copy_written(a, n);
	if (a->large_us || a->group.arena.used_bytes > TASK_LARGE_BYTES)
		a->large_us = now(a);
	a->applied = a->upto = a->group.whole_index;
	large_clear(l);
	group_begin(&a->group, a->upto);
}

static const char stop_hint[] =
	"change the rule, or let it say on_fail: dlq, in the sync's quality: "
	"synodctl config apply; then it goes on by itself";

/* What is written there waits for the log. */
static int64_t latched(struct apply *a)
{
	struct err e = {0};
	int64_t wait_us = 0;
	int rc = latch_step(a, &wait_us, &e);

	if (rc < 0)
		return failed(a, &e);
	if (rc > 0)
		written(a, a->latch.n, a->latch.from_us);
	return wait_us;
}

/* Rows that the target reads from their source. */
static int64_t write_span(struct apply *a)
{
	struct err e = {0};
	int64_t from_us = now(a), wait_us;
	uint64_t n = 0;
	int rc = span_write(a, &n, &wait_us, &e);

	if (rc == ERR_GAP && copy_gives_up(a))
		return 0;
	if (rc < 0)
		return failed(a, &e);
	if (rc > 0)
		written(a, n, from_us);
	return wait_us;
}

/* A column may have got wider since the target was opened, or an enum another
 * label: what is only remembered of it refuses nothing. */
static bool opens_again(struct apply *a, const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n && !a->is_fresh; i++) {
		if (!rejects->list[i].is_remembered)
			continue;
		close_handle(a);
		a->state = TASK_STARTING;
		a->is_fresh = true;
		return true;
	}
	return false;
}

static int64_t write_group(struct apply *a)
{
	struct err e = {0};
	struct apply_rejects rejects = {0};
	struct apply_group group;
	int64_t from_us = now(a);
	int64_t wait_us = 0;

	if (!a->large.is_on)
		a->converted_us = 0; /* of an attempt that failed */
	letters_clear(&a->letters);
	past_look(a);
	keep_look(a);
	fill_sent(a, &group);
	group.is_arranged = arrange(a, group.n);
	int rc = large_refuse(a, group.n, &rejects);
	if (rc == 0)
		rc = sent_ask(a, group.n, &rejects, &e);
	if (rc && rejects.n == 0)
		return failed_with(a, &e, stop_hint);
	if (rc == 0)
		rc = sent_convert(a, group.n, &rejects, &e);
	a->converted_us += now(a) - from_us;
	group.n = rc ? group.n : pairs_join(a, group.n);
	rebuild_spare(a, group.n);
	if (rc == 0)
		copy_send(a, &group);
	if (rc == 0)
		rc = parts_write(a, &group, &rejects, &e);
	if (rc == 0 && group.waits) {
		latch_begin(a, group.n, from_us);
		return latched(a);
	}
	if (rc == 0 && large_goes_on(a))
		rc = large_written(a, group.n, &e);
	else if (rc == 0)
		written(a, group.n, from_us);
	rejects_convert(a, &rejects);
	if (rc == ERR_DATA && group.is_arranged && rejects.n == 0)
		a->group.keeps_order = true;
	else if (rc == ERR_DATA &&
		 (past_take(a, &rejects) || keep_again(a, &rejects) ||
		  opens_again(a, &rejects)))
		wait_us = 0;
	else if (rc == ERR_DATA && !whole_begins(a, &rejects) &&
		 !group_may_grow(a, &rejects, now(a) - from_us))
		wait_us = refused(a, &rejects, now(a) - from_us, &e);
	else if (rc && rc != ERR_DATA)
		wait_us = failed(a, &e);
	apply_rejects_clear(&rejects);
	return wait_us;
}

/* The group is there, and its parked rows are letters. 1: yes; 0: it has to
 * wait for something, *wait_us. */
static int prepare(struct apply *a, int64_t *wait_us, struct err *e)
{
	bool has_more = false;

	*wait_us = APPLY_WAIT_US;
	if (a->group.is_prepared)
		return 1;
	if (!is_watched(a))
		return 0;
	int rc = group_gather(a, &has_more, e);

	if (rc == 0)
		*wait_us = has_more ? 0 : (int64_t)TASK_IDLE_MS * 1000;
	if (rc <= 0)
		return rc;
	if (let_in(a))
		return err_set(e, ERR_CLOSED, "a table goes on");
	a->group.is_prepared = true;
	letters_look(a);
	return letters_step(a);
}

/* The chains that are replayed in this group, each at its place. 1: they are
 * there; 0: some of it waits. */
static int expand(struct apply *a, struct err *e)
{
	if (a->letters.n_replays == 0)
		return 1;
	int rc = replay_expand(a, e);

	return rc ? rc : letters_step(a);
}

/* See TASK_LARGE_BYTES. */
static bool wants_to_shrink(const struct apply *a)
{
	return a->large_us && a->group.n == 0 && !a->large.is_on &&
	       !a->rebuild.has_floor &&
	       now(a) - a->large_us > (int64_t)TASK_LARGE_MS * 1000;
}

/* Nothing is written that is behind a parked row of the same key. */
static int64_t work(struct apply *a)
{
	struct err e = {0};
	int64_t wait_us;
	int rc = 0;

	if (a->letters.n > a->letters.n_done && !letters_step(a))
		return await_letters(a);
	if (a->large.is_undone)
		rc = large_again(a, &e);
	if (rc == 0 && !a->group.is_prepared && !a->large.is_on)
		rc = waits_step(a, &e);
	if (rc == 0 && !a->group.is_prepared && !a->large.is_on)
		rc = numbers_step(a, &e);
	if (rc == 0)
		rc = prepare(a, &wait_us, &e);
	if (rc > 0)
		rc = expand(a, &e);
	if (rc == ERR_NOTFOUND && copy_gives_up(a))
		return 0;
	if (rc < 0)
		return failed(a, &e);
	if (rc > 0 && a->group.span_source && !a->group.is_out[0])
		return write_span(a);
	if (rc > 0)
		return write_group(a);
	return a->group.is_prepared ? await_letters(a) : wait_us;
}

/* Rows that wait are only looked at behind the claim: until then, that they are
 * due is no reason to come back at once. */
static int64_t run(struct apply *a)
{
	struct err e = {0};

	if (a->latch.is_on)
		return latched(a);
	if (wants_to_shrink(a)) {
		a->large_us = 0;
		close_handle(a);
		a->state = TASK_STARTING;
		return 0;
	}
	if (!claim_step(a))
		return APPLY_WAIT_US;
	int rc = older_step(a, &e);
	if (rc == 0)
		rc = copy_step(a, &e);
	if (rc)
		return rc < 0 ? failed(a, &e) : APPLY_WAIT_US;
	return waits_due_us(a, work(a));
}

int64_t apply_step(struct apply *a, int wait_ms)
{
	switch (a->state) {
	case TASK_STARTING:
		return start(a);
	case TASK_RUNNING:
		return run(a);
	case TASK_RETRYING:
	case TASK_BLOCKED:
		if (now(a) < a->retry.due_us)
			return wait_until(a, a->retry.due_us);
		return start(a);
	default:
		return (int64_t)TASK_IDLE_MS * 1000;
	}
}
