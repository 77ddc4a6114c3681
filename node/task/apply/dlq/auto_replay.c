/* Replays dead letters automatically once their obstacle is gone:
 *
 *   ERR_NOTFOUND  the parent row has arrived
 *   ERR_EXISTS    the other row has released the unique value
 *   ERR_UNFIT     a migration may have added the label or partition
 *   ERR_RULE      another row that violates the same rule has come or changed
 *   ERR_REFERRED  the referring rows may be gone
 *
 * A rejected row that has since changed in its source is replayed too, and so
 * is one that a TRUNCATE has made obsolete, which writes nothing. The task
 * periodically asks the target which rows are ready, less often while it is
 * idle. Rows that refer to each other, or share a rule, are replayed in one
 * transaction. Those that look ready and fail again back off (retry_sample.h).
 *
 * Any table may refer to a row, so only an attempt shows whether a delete can
 * succeed. It is retried indefinitely at growing intervals, and sooner after
 * the task has written something. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/check.h"
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/row/skipped.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/row_deps.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/apply/target/target.h"
#include "node/task/convert.h"
#include "node/task/dlq_retryable.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"

enum {
	WAIT_US_MIN = 50 * 1000,
	WAIT_US_MAX = 30 * 1000 * 1000,
	/* The limit while rows arrive, since any of them may be the parent. */
	WAIT_US_BUSY = 1000 * 1000,
	/* A scan takes at most this fraction of the task's time. */
	WAIT_SHARE = 10,
	UNFIT_US_MIN = 2 * 1000 * 1000,
	UNFIT_US_MAX = 120 * 1000 * 1000,
	REFERRED_US_MIN = 3 * 1000 * 1000,
	REFERRED_US_MAX = 300 * 1000 * 1000,
	/* A write divides the delay by this. */
	REFERRED_HASTE = 10,
	/* Each row of an attempt costs a log entry, so it adds to the delay. */
	REFERRED_US_EACH = 20 * 1000,
	/* One search for corrections reads about this much of the log. Each
	 * read counts, even if it finds no changes. */
	LOOK_AHEAD_BYTES = 64 << 20,
	LOOK_AHEAD_READ_BYTES = 1024,
};

/* A dead letter that violates a multi-row rule. */
struct rule_violation {
	uint64_t rule, index, id;
};

struct waiter {
	struct retry_sample_row letter;
	bool is_unfit, is_referred; /* these have their own back-off */
};

/* One scan of all waiting dead letters, a page at a time. */
struct replay_scan {
	struct apply *a;
	struct row_deps *refs;
	struct arena arena; /* lends to its rows */
	struct apply_row *rows;
	size_t n, cap;
	struct waiter *waiters; /* one for each row, of all pages */
	size_t n_waiters, cap_waiters;
	struct rule_violation *broken;
	size_t n_broken, cap_broken;
	uint64_t *obsolete; /* IDs of dead letters */
	size_t n_obsolete, cap_obsolete;
	size_t n_unfit, n_referred;
	bool has_early, do_unfit_rest, do_referred_rest;
	struct resync_check resync;
	bool is_settled; /* the target has just passed the last replay */
};

void auto_replay_begin(struct auto_replay *w)
{
	*w = (struct auto_replay){.is_on = true,
				  .interval_us = WAIT_US_MIN,
				  .backoff = w->backoff};
}

void auto_replay_stop(struct apply *a)
{
	a->dlq->auto_replay.is_on = false;
}

void auto_replay_schedule(struct apply *a)
{
	struct auto_replay *w = &a->dlq->auto_replay;

	if (w->is_on && w->interval_us == WAIT_US_MIN)
		return;
	w->is_on = true;
	w->interval_us = WAIT_US_MIN;
	w->due_us = apply_now(a) + WAIT_US_MIN;
	w->busy_due_us = 0;
}

static int64_t referred_due_us(const struct auto_replay *w)
{
	const int64_t least_us =
		REFERRED_US_MIN + (int64_t)w->n_referred * REFERRED_US_EACH;
	const int64_t us =
		w->referred_rest_us / (w->has_written ? REFERRED_HASTE : 1);

	return w->referred_at_us + (us > least_us ? us : least_us);
}

/* Schedules the next scan no later than the retry of the blocked deletes. */
static void mind_referred(struct auto_replay *w)
{
	if (w->n_referred && w->replay.state == PROPOSAL_WANTED &&
	    referred_due_us(w) < w->due_us)
		w->due_us = referred_due_us(w);
}

void auto_replay_note_write(struct apply *a)
{
	struct auto_replay *w = &a->dlq->auto_replay;

	if (w->replay.state == PROPOSAL_WANTED && w->busy_due_us &&
	    w->busy_due_us < w->due_us)
		w->due_us = w->busy_due_us;
	w->busy_due_us = 0;
	if (w->has_written)
		return;
	w->has_written = true;
	mind_referred(w);
}

/* -- which ones ------------------------------------------------------------ */
/* Finds the last queued change, which gives the row's final state. */
static bool last_of_chain(struct bytes changes, struct change *out)
{
	struct value_reader in = value_reader(changes);
	bool has_any = false;

	while (in.at != in.end && !in.is_bad)
		has_any = change_decode(value_read_bytes(&in), out) == 0;
	return has_any && !in.is_bad;
}

/* Large values are not fetched, because no foreign key uses them. */
static bool read_waiting_row(struct replay_scan *l,
			     const struct connector_table *t,
			     const struct change *change, struct apply_row *out)
{
	struct change c = *change;
	size_t n = t->table->n_fields;

	if (c.n_values > n)
		return false;
	change_move(&c, arena_copy(&l->arena, c.whole.data, c.whole.len));
	struct value *values = arena_alloc(&l->arena, (n + 1) * sizeof *values);
	if (change_values(&c, values))
		return false;
	for (size_t i = 0; i < n; i++)
		if (i >= c.n_values || t->table->fields[i]->is_retired)
			values[i] = (struct value){.state = VALUE_ABSENT};
	*out = (struct apply_row){.table = t, .change = c, .values = values};
	return true;
}

static void note_broken(struct replay_scan *l, const struct task_waiting *w)
{
	l->broken = mem_room(l->broken, l->n_broken, &l->cap_broken,
			     sizeof *l->broken);
	l->broken[l->n_broken++] =
		(struct rule_violation){w->rule, w->index, w->id};
}

static void read_resending(const struct kv *kv, void *arg)
{
	struct resync_check *c = arg;

	c->is_pending |= skipped_is_resending(kv, c->a->spec->id);
}

bool auto_replay_awaits_resync(struct resync_check *c)
{
	if (c->is_known)
		return c->is_pending;
	c->is_known = true;
	c->is_pending = apply_is_source_resyncing(c->a);
	if (c->a->ports->state)
		c->a->ports->state(c->a->ports->ctx, read_resending, c);
	return c->is_pending;
}

static void note_queued_delete(void *arg, const struct task_waiting *w)
{
	struct queued_deletes *q = arg;
	struct change c;

	if (!last_of_chain(w->changes, &c) ||
	    (c.op != CHANGE_DELETE && c.op != CHANGE_ABSENT))
		return;
	if (w->index < q->first_index)
		q->first_index = w->index;
	if (w->is_referred && w->index < q->first_resting_index)
		q->first_resting_index = w->index;
}

struct winner_read {
	const struct change *change;
	uint64_t index;
};

static void read_winner(const struct kv *kv, void *arg)
{
	struct winner_read *r = arg;

	r->index = ledger_winner_index(kv, r->change->table_id, r->change->key);
}

/* A source deletes the referring rows no later than their parent. Later deletes
 * do not count, or a stream of conflicts would keep all of them open.
 *
 * A delete that was rejected again has the entry of its replay instead of its
 * own. It counts if this replay has left it out. The next retry has both rows,
 * unless there are too many for one replay. */
bool auto_replay_awaits_deletes(struct queued_deletes *q,
				const struct apply_row *row)
{
	const struct task_ports *ports = q->a->ports;
	struct winner_read winner = {&row->change, 0};

	if (!ports->waiting || !ports->state)
		return false;
	if (!q->is_known) {
		q->is_known = true;
		q->first_resting_index = UINT64_MAX;
		for (uint64_t from = 1; from;)
			from = ports->waiting(ports->ctx, from,
					      note_queued_delete, q);
	}
	if (q->first_index >= row->index)
		return false;
	if (q->first_resting_index < row->index &&
	    q->a->dlq->auto_replay.n_referred <= LIMIT_APPLY_LOAD_ROWS)
		return true;
	ports->state(ports->ctx, read_winner, &winner);
	return winner.index == 0 || q->first_index <= winner.index;
}

/* A delete that is rejected twice is undone. So its retry waits while the
 * deletes of the referring rows may still come, from a resynchronization or
 * after a skipped backlog. */
static bool is_premature(struct replay_scan *l, const struct connector_table *t,
			 const struct change *c)
{
	if (c->op != CHANGE_DELETE || !t->is_two_way ||
	    !auto_replay_awaits_resync(&l->resync))
		return false;
	l->has_early = true;
	return true;
}

static void take_waiting(void *arg, const struct task_waiting *w)
{
	struct replay_scan *l = arg;
	struct apply *a = l->a;
	struct apply_row row;
	struct change change;

	bool is_early = w->is_early || (w->is_unfit && l->do_unfit_rest) ||
			(w->is_referred && l->do_referred_rest);
	l->has_early |= is_early;
	l->n_unfit += w->is_unfit;
	l->n_referred += w->is_referred;
	if (w->rule) {
		note_broken(l, w);
		return;
	}
	if (!is_early && w->changes.len == 0) {
		l->obsolete = mem_room(l->obsolete, l->n_obsolete,
				       &l->cap_obsolete, sizeof *l->obsolete);
		l->obsolete[l->n_obsolete++] = w->id;
	}
	if (is_early || !last_of_chain(w->changes, &change))
		return;
	const struct connector_table *t =
		task_tables_find(&a->tables, change.table_id);
	if (t && keyless_is(t->table))
		change.op = keyless_surplus(w->changes) > 0 ? CHANGE_PUT
							    : CHANGE_DELETE;
	/* A resynchronization has found that the source lacks the row. */
	if (change.op == CHANGE_ABSENT)
		change.op = CHANGE_DELETE;
	if (!t || is_premature(l, t, &change) ||
	    !read_waiting_row(l, t, &change, &row))
		return;
	const struct convert_row from = {.table_id = change.table_id,
					 .values = row.values,
					 .n = row.change.n_values,
					 .arena = &l->arena};
	/* A conversion error is reported when the row is written. */
	if (a->convert)
		(void)convert_values(a->convert, CONVERT_TO_SIDE, &from,
				     &row.values, NULL);
	l->rows = mem_room(l->rows, l->n, &l->cap, sizeof *l->rows);
	row.lacks_value = w->lacks_value;
	row.is_unfit = w->is_unfit;
	l->rows[l->n++] = row;
	l->waiters = mem_room(l->waiters, l->n_waiters, &l->cap_waiters,
			      sizeof *l->waiters);
	l->waiters[l->n_waiters++] = (struct waiter){
		.letter = {.letter_id = w->id,
			   .row = task_row_digest(change.table_id, change.key),
			   .values = digest64(change.values.data,
					      change.values.len),
			   .cause = (uint64_t)change.table_id << 1 |
				    w->lacks_value},
		.is_unfit = w->is_unfit,
		.is_referred = w->is_referred};
}

static int scan_waiting(struct replay_scan *l, struct err *e)
{
	struct apply *a = l->a;
	uint64_t from = 1;
	int rc = 0;

	while (from && rc == 0) {
		arena_clear(&l->arena);
		l->n = 0;
		from = a->ports->waiting(a->ports->ctx, from, take_waiting, l);
		if (l->n == 0)
			continue;
		const struct apply_row *rows =
			target_widen_rows(a, l->rows, l->n);

		rc = a->translate
			     ? translate_refer(a->translate, rows, l->n,
					       l->refs, e)
			     : a->spec->connector->apply.references
				       .list_dependencies(a->handle, rows, l->n,
							  l->refs, e);
	}
	return rc;
}

/* -- proposing the replay -------------------------------------------------- */
static void propose_replay(struct apply *a, uint64_t *ids, size_t n)
{
	Synod__Command__Letters body;

	synod__command__letters__init(&body);
	body.ids = ids;
	body.n_ids = n < LIMIT_APPLY_LOAD_ROWS ? n : LIMIT_APPLY_LOAD_ROWS;
	body.is_replay = true;
	body.author = command_text("");
	body.time_us = a->ports->wall_us(a->ports->ctx);
	if (proposal_send(a, &a->dlq->auto_replay.replay, &body.base))
		a->dlq->auto_replay.due_us =
			apply_now(a) + (int64_t)LIMIT_PROPOSAL_MS * 1000;
}

/* Backs off after a scan that found nothing to replay. */
static void postpone_scan(struct apply *a, int64_t took_us)
{
	struct auto_replay *w = &a->dlq->auto_replay;
	int64_t most_us = a->applied == w->applied ? WAIT_US_MAX : WAIT_US_BUSY;
	int64_t pause_us = w->interval_us < most_us ? w->interval_us : most_us;

	if (pause_us < WAIT_SHARE * took_us)
		pause_us = WAIT_SHARE * took_us;
	w->interval_us = backoff_next(WAIT_US_MIN, WAIT_US_MAX, w->interval_us);
	w->applied = a->applied;
	w->due_us = apply_now(a) + pause_us;
	w->busy_due_us = apply_now(a) + WAIT_US_BUSY + WAIT_SHARE * took_us;
	if (w->backoff.due_us && w->backoff.due_us < w->due_us)
		w->due_us = w->backoff.due_us;
}

static int by_rule(const void *a, const void *b)
{
	const struct rule_violation *x = a, *y = b;

	if (x->rule != y->rule)
		return x->rule < y->rule ? -1 : 1;
	if (x->id != y->id)
		return x->id < y->id ? -1 : 1;
	return x->index < y->index ? -1 : x->index > y->index;
}

/* Returns the number of violations of the same rule. Sets *has_news if they
 * come from different entries, and so were not yet tried together. */
static size_t count_rule(const struct replay_scan *l, size_t from,
			 bool *has_news)
{
	const struct rule_violation *x = &l->broken[from];
	size_t n = 1;

	*has_news = false;
	for (; from + n < l->n_broken && x[n].rule == x->rule; n++)
		*has_news |= x[n].index != x->index;
	return n;
}

/* Stores the IDs to replay and returns their number. A rule is skipped if its
 * rows do not fit into one replay. */
static size_t find_broken(struct replay_scan *l, uint64_t *ids)
{
	size_t n = 0, n_rule;
	bool has_news;

	if (l->n_broken)
		qsort(l->broken, l->n_broken, sizeof *l->broken, by_rule);
	for (size_t i = 0; i < l->n_broken; i += n_rule) {
		n_rule = count_rule(l, i, &has_news);
		if (!has_news || n + n_rule > LIMIT_APPLY_LOAD_ROWS)
			continue;
		for (size_t j = i; j < i + n_rule; j++)
			if (j == i || l->broken[j].id != l->broken[j - 1].id)
				ids[n++] = l->broken[j].id;
	}
	return n;
}

/* Only an attempt shows whether a partition was added. The delay grows as long
 * as the number of such rows does not fall. */
static void rest_unfit(const struct replay_scan *l)
{
	struct auto_replay *w = &l->a->dlq->auto_replay;
	bool has_failed_again = w->n_unfit > 0 && l->n_unfit >= w->n_unfit;
	int64_t us = has_failed_again ? 2 * w->unfit_rest_us + UNFIT_US_MIN : 0;

	w->unfit_rest_us = us < UNFIT_US_MAX ? us : UNFIT_US_MAX;
	w->unfit_due_us = apply_now(l->a) + w->unfit_rest_us;
	w->n_unfit = l->n_unfit;
}

/* Schedules the next retry of the blocked deletes in the same way. */
static void rest_referred(const struct replay_scan *l)
{
	struct auto_replay *w = &l->a->dlq->auto_replay;
	bool has_failed_again =
		w->n_referred > 0 && l->n_referred >= w->n_referred;

	w->referred_rest_us =
		backoff_next(REFERRED_US_MIN, REFERRED_US_MAX,
			     has_failed_again ? w->referred_rest_us : 0);
	w->referred_at_us = apply_now(l->a);
	w->n_referred = l->n_referred;
	w->has_written = false;
}

/* Removes the resting rows from the n places of the ready ones, unless a row
 * that is replayed needs them. Returns how many are left. */
static size_t drop_resting(struct replay_scan *l, size_t *places, size_t n)
{
	struct retry_sample *b = &l->a->dlq->auto_replay.backoff;
	struct retry_sample_row *rows =
		mem_zero(l->n_waiters + 1, sizeof *rows);
	bool *is_wanted = mem_zero(l->n_waiters + 1, sizeof *is_wanted);
	const struct retry_sample_scan look = {rows, l->n_waiters,
					       l->is_settled, apply_now(l->a)};
	size_t n_left = 0;

	for (size_t i = 0; i < l->n_waiters; i++)
		rows[i] = l->waiters[i].letter;
	for (size_t i = 0; i < n; i++)
		rows[places[i]].is_ready = true;
	retry_sample_choose(b, &look, is_wanted);
	row_deps_add_needed(l->refs, is_wanted);
	for (size_t i = 0; i < n && n_left < LIMIT_APPLY_LOAD_ROWS; i++) {
		const struct waiter *w = &l->waiters[places[i]];

		if (!is_wanted[places[i]])
			continue;
		places[n_left++] = places[i];
		if (!w->is_unfit && !w->is_referred)
			retry_sample_note(b, &w->letter, look.now_us);
	}
	free(rows);
	free(is_wanted);
	return n_left;
}

static int send_ready(struct replay_scan *l)
{
	size_t *places = mem_zero(l->n_waiters + 1, sizeof *places);
	uint64_t *ids = mem_zero(l->n_waiters + l->n_broken + 1, sizeof *ids);
	size_t n = drop_resting(l, places, row_deps_ready(l->refs, places));
	bool has_unfit = false, has_referred = false;

	for (size_t i = 0; i < n; i++) {
		ids[i] = l->waiters[places[i]].letter.letter_id;
		has_unfit |= l->waiters[places[i]].is_unfit;
		has_referred |= l->waiters[places[i]].is_referred;
	}
	if (has_referred || l->n_referred == 0)
		rest_referred(l);
	if (has_unfit || l->n_unfit == 0)
		rest_unfit(l);
	if (n == 0)
		n = find_broken(l, ids);
	if (n)
		propose_replay(l->a, ids, n);
	else if (l->n_obsolete)
		propose_replay(l->a, l->obsolete, l->n_obsolete);
	free(places);
	free(ids);
	return n > 0 || l->n_obsolete > 0;
}

/* Returns true if the last replay has been written, or rejected again. */
static bool is_passed(const struct apply *a)
{
	const struct auto_replay *w = &a->dlq->auto_replay;

	return w->replay.state == PROPOSAL_COMMITTED &&
	       a->applied >= w->replay.index;
}

int auto_replay_step(struct apply *a, struct err *e)
{
	struct auto_replay *w = &a->dlq->auto_replay;
	int64_t from_us = apply_now(a);

	if (!w->is_on || !a->ports->waiting ||
	    !a->spec->connector->apply.references.list_dependencies)
		return 0;
	const bool is_settled = is_passed(a);

	if (is_settled) {
		w->replay.state = PROPOSAL_WANTED;
		w->interval_us = WAIT_US_MIN;
		w->due_us = from_us;
	}
	if (w->due_us > from_us)
		return 0;
	struct replay_scan l = {.a = a,
				.refs = row_deps_new(),
				.resync = {.a = a},
				.is_settled = is_settled,
				.do_unfit_rest = from_us < w->unfit_due_us,
				.do_referred_rest =
					from_us < referred_due_us(w)};
	arena_init(&l.arena, 4096);
	w->replay.state = PROPOSAL_WANTED;
	int rc = scan_waiting(&l, e);
	w->is_on = l.n_waiters > 0 || l.n_broken > 0 || l.n_obsolete > 0 ||
		   l.has_early;
	/* A value that the target cannot even look up must not stop the task.
	 * Its column may be about to get another type. */
	if (rc == ERR_DATA || rc == ERR_UNFIT) {
		*e = (struct err){0};
		rc = 0;
		postpone_scan(a, apply_now(a) - from_us);
	} else if (rc == 0 && !send_ready(&l)) {
		postpone_scan(a, apply_now(a) - from_us);
	}
	if (rc == 0 && l.do_referred_rest)
		mind_referred(w);
	arena_free(&l.arena);
	row_deps_free(l.refs);
	free(l.rows);
	free(l.waiters);
	free(l.broken);
	free(l.obsolete);
	return rc;
}

/* -- corrections that a full queue keeps the task from reaching ------------ */
struct look_ahead {
	const struct apply *a;
	struct task_entry entry;
	uint64_t *ids; /* room for LIMIT_APPLY_LOAD_ROWS */
	size_t n;
};

static void find_corrections(const struct kv *kv, void *arg)
{
	struct look_ahead *l = arg;
	struct delivery_reader r;
	struct delivery d;

	/* An unreadable entry is reported when the task reaches it. */
	if (group_deliveries(l->a, &l->entry, &r) < 0)
		return;
	while (l->n < LIMIT_APPLY_LOAD_ROWS && delivery_next(&r, &d) > 0) {
		const struct ledger_place place = {
			.connection_id = apply_connection(l->a),
			.table_id = d.change.table_id,
			.key = d.change.key,
			.index = l->entry.index,
			.ordinal = d.ordinal};

		if (!place.key.len)
			continue;
		l->ids[l->n] = waiting_find_corrected(l->a->spec, kv, &place,
						      d.change.whole);
		l->n += l->ids[l->n] != 0;
	}
}

void auto_replay_look_ahead(struct apply *a)
{
	uint64_t *looked = &a->dlq->looked_ahead;
	uint64_t at = *looked > a->upto ? *looked : a->upto;
	size_t n_bytes = 0;

	if (a->spec->level < LEVEL_DLQ_RESERVE || !a->ports->state ||
	    !a->spec->connector->apply.references.list_dependencies)
		return;
	struct look_ahead l = {
		.a = a, .ids = mem_zero(LIMIT_APPLY_LOAD_ROWS, sizeof *l.ids)};

	while (l.n < LIMIT_APPLY_LOAD_ROWS && n_bytes < LOOK_AHEAD_BYTES) {
		struct err e = {0};
		uint64_t upto = at;
		const int rc = a->ports->next_entry(a->ports->ctx, at, &l.entry,
						    &upto, &e);

		if (rc < 0 || (rc == 0 && upto <= at))
			break;
		at = rc ? l.entry.index : upto;
		n_bytes +=
			LOOK_AHEAD_READ_BYTES + (rc ? l.entry.changes.len : 0);
		if (rc)
			a->ports->state(a->ports->ctx, find_corrections, &l);
		/* The proposal may be lost, so its entries are read again. */
		if (l.n == 0)
			*looked = at;
	}
	if (l.n)
		propose_replay(a, l.ids, l.n);
	free(l.ids);
}

int64_t auto_replay_wait_us(const struct apply *a, int64_t wait_us)
{
	int64_t left_us = a->dlq->auto_replay.due_us - apply_now(a);

	/* A scan that never runs would stay due, and cause a busy loop. */
	if (!a->dlq->auto_replay.is_on ||
	    !a->spec->connector->apply.references.list_dependencies ||
	    left_us >= wait_us)
		return wait_us;
	return left_us > 0 ? left_us : 0;
}
