#include "node/diff/shadow_table.h"

#include <stdlib.h>
#include <string.h>

#include "base/map.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/read.h"
#include "node/task/reconcile/compare/compare.h"
#include "proto/capture_mask.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	SHADOW_KEYS_BYTES = 16 * 1024, /* looked up in the source in one step */
	SHADOW_BATCH_ROWS = 200,       /* likewise in the target */
	SHADOW_BATCH_BYTES = 8 << 20,
	SHADOW_POLL_US = 10 * 1000,
	SHADOW_CATCH_UP_S = 120,
	SHADOW_OLD_LAG_S = 60, /* allowed to a bidirectional job by default */
	SHADOW_SKEW_S = 3600   /* that a source's clock may be ahead */
};

enum shadow_phase {
	SHADOW_COMPARE,
	SHADOW_CATCH_UP,
	SHADOW_READ,
	SHADOW_VOTE,
	SHADOW_JUDGE,
	SHADOW_PHASE__N
};

enum { SHADOW_SOURCE, SHADOW_TARGET };

struct shadow_table {
	const struct shadow_job *job;
	/* The table with two sides: each target may have a job of its own. */
	struct catalog_table pair;
	Synod__Definition__Table definition;
	Synod__Definition__Side *sides[2];
	Synod__Admin__DiffTable *result;

	enum shadow_phase phase;
	struct describe describe;
	struct compare *compare;
	struct past *past;
	struct asof asof;
	struct vote vote;
	int64_t opened_us, deadline_us;
	size_t awaited; /* the side whose capture has to catch up */

	/* Rows that are looked up together. */
	struct arena batch;
	struct map *found; /* key to struct asof_version */
	struct value_buf buf;
	struct arena schema; /* of asof.unlogged */
};

struct shadow_table *shadow_table_new(const struct shadow_job *job,
				      const struct catalog_table *table,
				      const Synod__Definition__Side *target)
{
	struct shadow_table *t = mem_zero(1, sizeof *t);

	t->job = job;
	t->pair = *table;
	t->definition = *table->table;
	t->pair.table = &t->definition;
	t->sides[SHADOW_SOURCE] = table->table->sides[0];
	for (size_t i = 0; i < table->table->n_sides; i++)
		if (table->table->sides[i] == target)
			t->sides[SHADOW_TARGET] = table->table->sides[i];
	t->definition.sides = t->sides;
	t->definition.n_sides = 2;
	arena_init(&t->batch, 65536);
	arena_init(&t->schema, 16384);
	asof_init(&t->asof, job->spec.catalog, &t->describe);
	t->asof.is_bidirectional = table->is_two_way;
	return t;
}

void shadow_table_free(struct shadow_table *t)
{
	if (!t)
		return;
	compare_free(t->compare);
	describe_close(&t->describe);
	past_close(t->past);
	asof_clear(&t->asof);
	vote_clear(&t->vote);
	map_free(t->found);
	value_buf_free(&t->buf);
	arena_free(&t->batch);
	arena_free(&t->schema);
	free(t);
}

void shadow_table_interrupt(struct shadow_table *t)
{
	if (!t->compare)
		return;
	compare_interrupt(t->compare);
	describe_interrupt(&t->describe);
}

static const char *side_name(const struct shadow_table *t, size_t side)
{
	return catalog_name(t->job->spec.catalog, t->sides[side]->connection_id,
			    "");
}

/* -- opening --------------------------------------------------------------- */
/* Nothing is in flight to the target, so the comparison waits for nothing. */
static uint64_t no_watermark(void *ctx)
{
	return 0;
}

static bool has_always_arrived(void *ctx, uint64_t watermark)
{
	return true;
}

static int64_t shadow_now_us(void *ctx)
{
	const struct task_ports *p = &((struct shadow_table *)ctx)->job->ports;

	return p->now_us(p->ctx);
}

static connection_set shadow_alike(void *ctx, size_t side,
				   struct reader_row *row)
{
	return canonical_row(((struct shadow_table *)ctx)->describe.sides.alike,
			     side, row);
}

static bool tells_cascades(const struct shadow_table *t)
{
	return catalog_tells_cascades(t->job->spec.catalog,
				      t->sides[SHADOW_SOURCE]->connection_id);
}

/* Waiting would not help: the table's history begins when that has ended. */
static int refuse_loading(const struct shadow_table *t, struct err *e)
{
	t->result->state->obstacle =
		SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LOADING;
	return err_set(
		e, ERR_INVALID,
		"%s is still loading or resynchronizing the table%s",
		side_name(t, SHADOW_SOURCE),
		tells_cascades(t)
			? ""
			: " (a foreign key cascade right after a load starts a resynchronization within 30 s)");
}

static int check_captured(const struct shadow_table *t, struct err *e)
{
	const struct shadow_job *job = t->job;

	if (capture_mask_is_used(t->sides[SHADOW_SOURCE]))
		return err_set(e, ERR_INVALID,
			       "the table is masked at capture; "
			       "compare it with synodctl verify diff");
	if (job->ports.is_paused(job->ports.ctx, job->sync_id,
				 t->definition.id))
		return err_set(
			e, ERR_INVALID,
			"the table is paused, so the change log may lack changes; "
			"resume it first");
	if (!task_has_to_load(&job->spec, &job->ports, t->definition.id,
			      t->sides[SHADOW_SOURCE]))
		return 0;
	return refuse_loading(t, e);
}

static int find_unlogged(struct shadow_table *t, struct err *e)
{
	const struct compare_side *source = &t->describe.sides.list[0];
	struct cascade_keys cascades;

	if (tells_cascades(t))
		return 0;
	if (cascade_keys_find(source, &t->schema, &cascades, e))
		return err_wrap(e, side_name(t, SHADOW_SOURCE));
	t->asof.unlogged = unlogged_of(&cascades, source->table, &t->schema);
	return 0;
}

int shadow_table_open(struct shadow_table *t, Synod__Admin__DiffTable *result,
		      struct err *e)
{
	const struct shadow_job *job = t->job;
	const struct compare_sides *sides = &t->describe.sides;
	const struct history_query query = {.log = job->ports.history,
					    .catalog = job->spec.catalog,
					    .table_id = t->definition.id,
					    .scratch = job->spec.scratch};
	int rc = describe_open(&t->describe, &job->spec, &job->ports, &t->pair,
			       e);

	t->result = result;
	t->opened_us = job->ports.wall_us(job->ports.ctx);
	if (rc || (rc = check_captured(t, e)) ||
	    (rc = past_open(&query, &t->past, e)))
		return rc;
	if (sides->list[0].scope == COMPARE_ON)
		sides->list[0].scope = COMPARE_OFF;
	t->describe.includes_foreign = true;
	sides->tables[SHADOW_TARGET].wants_unknown = true;
	t->compare = compare_new(&(struct compare_spec){
		.sides = sides->list,
		.n_sides = sides->n,
		.folder = job->spec.scratch,
		.includes_foreign = true,
		.ctx = t,
		.watermark = no_watermark,
		.has_arrived = has_always_arrived,
		.now_us = shadow_now_us,
		.alike = sides->alike ? shadow_alike : NULL,
		.is_settled = true});
	return 0;
}

/* -- looking rows up ------------------------------------------------------- */
static void keep_row(void *ctx, const struct reader_row *row)
{
	struct shadow_table *t = ctx;
	struct asof_version v = {.state = ASOF_PRESENT,
				 .is_outside = !row->is_in};

	t->buf.len = 0;
	for (uint32_t i = 0; i < row->n_values; i++) {
		struct value value = row->values[i];

		/* It has no encoding. Its reason differs from any value. */
		if (value.state == VALUE_UNREAD) {
			value.state = VALUE_SET;
			value.type = VALUE_TEXT;
		}
		value_write(&t->buf, &value);
	}
	v.values = (struct bytes){
		arena_copy(&t->batch, t->buf.data, t->buf.len), t->buf.len};
	map_put(t->found, row->key, (struct bytes){(uint8_t *)&v, sizeof v});
}

static int look_up(struct shadow_table *t, size_t side,
		   const struct bytes *keys, size_t n, struct err *e)
{
	map_free(t->found);
	t->found = map_new();
	return describe_find(&t->describe, side,
			     &(struct describe_request){.keys = keys, .n = n},
			     &(struct reader_sink){t, keep_row}, e);
}

static struct asof_version found_version(const struct shadow_table *t,
					 struct bytes key)
{
	struct asof_version v = {.state = ASOF_ABSENT};
	struct bytes kept;

	if (map_get(t->found, key, &kept))
		memcpy(&v, kept.data, sizeof v);
	return v;
}

/* -- the phases ------------------------------------------------------------ */
static int spool_current(struct shadow_table *t, const struct bytes *keys,
			 size_t n, struct err *e)
{
	arena_clear(&t->batch);
	int rc = look_up(t, SHADOW_SOURCE, keys, n, e);

	for (size_t i = 0; i < n && rc == 0; i++) {
		const struct asof_version v = found_version(t, keys[i]);

		rc = past_add_current(t->past, keys[i], &v, e);
	}
	return rc ? rc : 1;
}

/* Without a history, only two empty tables are known to be equal. */
static int step_keyless(struct shadow_table *t, int64_t *wait_us, struct err *e)
{
	const int rc = compare_step(t->compare, wait_us, e);
	struct compare_figures f;
	const struct bytes *keys;

	compare_figures_of(t->compare, &f);
	if (rc < 0)
		return err_wrap(e, side_name(t, f.side));
	if (!f.n_read && !compare_take(t->compare, &keys, SHADOW_KEYS_BYTES) &&
	    !compare_rows(t->compare, SHADOW_SOURCE) &&
	    !compare_rows(t->compare, SHADOW_TARGET))
		return rc;
	return err_set(
		e, ERR_INVALID,
		"the table has no key, so its rows have no history; "
		"compare it with synodctl verify diff while the source is idle");
}

static int step_compare(struct shadow_table *t, struct shadow_page *page,
			int64_t *wait_us, struct err *e)
{
	const struct bytes *keys;
	const size_t n = compare_take(t->compare, &keys, SHADOW_KEYS_BYTES);
	struct compare_figures f;

	if (n)
		return spool_current(t, keys, n, e);
	const int rc = compare_step(t->compare, wait_us, e);

	compare_figures_of(t->compare, &f);
	page->n_read = f.n_read;
	page->n_estimate = f.n_estimate;
	if (rc)
		return rc < 0 ? err_wrap(e, side_name(t, f.side)) : 1;
	t->result->state->n_rows = compare_rows(t->compare, SHADOW_TARGET);
	t->job->catch_up(t->job->ports.ctx,
			 t->sides[SHADOW_SOURCE]->connection_id);
	t->deadline_us = shadow_now_us(t) + SHADOW_CATCH_UP_S * 1000000LL;
	t->phase = SHADOW_CATCH_UP;
	return 1;
}

static int step_catch_up(struct shadow_table *t, int64_t *wait_us,
			 struct err *e)
{
	if (t->job->has_caught_up(t->job->ports.ctx)) {
		if (t->pair.is_two_way && t->awaited == SHADOW_SOURCE) {
			t->awaited = SHADOW_TARGET;
			t->job->catch_up(
				t->job->ports.ctx,
				t->sides[SHADOW_TARGET]->connection_id);
			return 1;
		}
		int rc = check_captured(t, e);

		if (rc == 0)
			rc = find_unlogged(t, e);
		t->phase = SHADOW_READ;
		return rc ? rc : 1;
	}
	*wait_us = SHADOW_POLL_US;
	if (shadow_now_us(t) < t->deadline_us)
		return 1;
	return err_set(e, ERR_TIMEOUT,
		       "the capture of %s has not caught up within %d s, "
		       "so recent changes would look like differences; "
		       "check synodctl status",
		       side_name(t, t->awaited), SHADOW_CATCH_UP_S);
}

static void begin_judging(struct shadow_table *t, struct vote_period run)
{
	t->asof.run = run;
	if (!t->asof.doubt) {
		t->result->shadow->from_us = run.from_us;
		t->result->shadow->to_us = run.to_us;
	}
	past_rewind(t->past);
	t->phase = SHADOW_JUDGE;
}

static int step_read(struct shadow_table *t, struct err *e)
{
	const struct vote_period run = t->job->run;
	const int rc = past_read(t->past, e);
	char asked[CLOCK_TEXT_MAX], earliest[CLOCK_TEXT_MAX];

	if (rc)
		return rc;
	const struct task_ports *ports = &t->job->ports;
	struct vote_period known = {past_earliest_us(t->past),
				    ports->wall_us(ports->ctx)};

	if (!known.from_us)
		return refuse_loading(t, e);
	if (run.to_us && run.from_us < known.from_us)
		return err_set(
			e, ERR_INVALID,
			"the change log has this table only since %s, which is after %s; "
			"run the report after the job's next run",
			asof_time(known.from_us, earliest),
			asof_time(run.from_us, asked));
	if (run.to_us) {
		begin_judging(t, run);
		return 1;
	}
	if (known.to_us < known.from_us)
		known.to_us = known.from_us;
	/* Each side's state is in the log, so a vote would excuse any. */
	if (t->pair.is_two_way) {
		const int64_t from_us =
			t->opened_us - SHADOW_OLD_LAG_S * 1000000LL;

		known.from_us =
			from_us > known.from_us ? from_us : known.from_us;
		begin_judging(t, known);
		return 1;
	}
	known.to_us += SHADOW_SKEW_S * 1000000LL;
	vote_init(&t->vote, known);
	past_rewind(t->past);
	t->phase = SHADOW_VOTE;
	return 1;
}

static int end_vote(struct shadow_table *t, struct err *e)
{
	const int64_t earliest_us = past_earliest_us(t->past);
	struct vote_period run = {earliest_us, earliest_us};
	char best[CLOCK_TEXT_MAX], newest[CLOCK_TEXT_MAX];

	t->result->shadow->is_inferred = true;
	if (!vote_result(&t->vote, &run))
		t->asof.doubt =
			"the target has none of the logged changes, "
			"so the job may have run before the log begins; "
			"use --as-of";
	else if (t->asof.newest_us > run.to_us + ASOF_TOLERANCE_US)
		return err_set(e, ERR_INVALID,
			       "the time of the job's run cannot be inferred: "
			       "most rows are as of %s, but some are as of %s; "
			       "give its start and end with --as-of START..END",
			       asof_time(run.from_us, best),
			       asof_time(t->asof.newest_us, newest));
	begin_judging(t, run);
	return 1;
}

struct hidden_row {
	struct change row;
	bool is_hidden;
};

/* The report shows past versions, so a reused key counts as well. */
static void read_row_hidden(const struct kv *kv, void *arg)
{
	struct hidden_row *h = arg;

	h->is_hidden = viewer_hides(kv, &h->row, 1);
}

static void withhold_if_erased(const struct shadow_table *t, struct bytes key,
			       Synod__Admin__Difference *d)
{
	const struct task_ports *ports = &t->job->ports;
	struct hidden_row h = {
		.row = {.table_id = t->definition.id, .key = key}};

	if (ports->state)
		ports->state(ports->ctx, read_row_hidden, &h);
	if (!h.is_hidden)
		return;
	d->key = command_text(SHOWN_ERASED);
	d->n_fields = 0;
}

static void judge_row(struct shadow_table *t, const struct asof_row *row,
		      struct shadow_page *page)
{
	Synod__Admin__TableVerification *v = t->result->state;
	Synod__Admin__DiffRow *out = asof_judge(
		&t->asof, row, page->n_left ? &page->arena : &t->batch);

	if (!out)
		return;
	const char *kind = out->difference->kind;

	v->n_missing += strcmp(kind, "missing") == 0;
	v->n_extra += strcmp(kind, "extra") == 0;
	v->n_changed += strcmp(kind, "changed") == 0;
	t->result->shadow->n_unknown += strcmp(kind, "unknown") == 0;
	if (!page->n_left)
		return;
	withhold_if_erased(t, row->key, out->difference);
	out->sync = t->pair.sync->name;
	out->table = t->definition.name;
	page->rows = mem_room(page->rows, page->n, &page->cap, sizeof(void *));
	page->rows[page->n++] = out;
	page->n_left--;
}

static bool is_row_wanted(struct shadow_table *t, const struct asof_row *row)
{
	if (!asof_covers(&t->asof, row->key))
		return false;
	if (t->phase == SHADOW_VOTE)
		return row->n > 1;
	t->result->shadow->n_later += asof_is_later(&t->asof, row);
	return asof_may_differ(&t->asof, row);
}

/* Votes or judges with the next batch of rows. */
static int step_rows(struct shadow_table *t, struct shadow_page *page,
		     struct err *e)
{
	struct asof_row rows[SHADOW_BATCH_ROWS];
	struct bytes keys[SHADOW_BATCH_ROWS];
	size_t n = 0;
	int more = 1;

	arena_clear(&t->batch);
	while (n < SHADOW_BATCH_ROWS &&
	       t->batch.used_bytes < SHADOW_BATCH_BYTES &&
	       (more = past_next(t->past, &t->batch, &rows[n], e)) > 0) {
		keys[n] = rows[n].key;
		n += is_row_wanted(t, &rows[n]);
	}
	const int rc = more < 0 ? more : look_up(t, SHADOW_TARGET, keys, n, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < n; i++) {
		rows[i].target = found_version(t, keys[i]);
		if (t->phase == SHADOW_VOTE)
			asof_vote(&t->asof, &rows[i], &t->vote);
		else
			judge_row(t, &rows[i], page);
	}
	return more || t->phase == SHADOW_JUDGE ? more : end_vote(t, e);
}

int shadow_table_step(struct shadow_table *t, struct shadow_page *page,
		      int64_t *wait_us, struct err *e)
{
	*wait_us = 0;
	switch (t->phase) {
	case SHADOW_COMPARE:
		return keyless_is(&t->definition)
			       ? step_keyless(t, wait_us, e)
			       : step_compare(t, page, wait_us, e);
	case SHADOW_CATCH_UP:
		return step_catch_up(t, wait_us, e);
	case SHADOW_READ:
		return step_read(t, e);
	default:
		return step_rows(t, page, e);
	}
}
