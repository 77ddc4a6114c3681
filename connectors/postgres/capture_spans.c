#include "connectors/postgres/capture_spans.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/postgres/capture.h"
#include "connectors/postgres/span.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/limits.h"

enum {
	/* The server ends the snapshot of a process that stands still. */
	SPANS_IDLE_MS = 60000,
	SPANS_TOUCH_MS = 10000,
	SPANS_KEYS_MAX = 4096, /* left out of one */
	/* A table may have grown since it was measured this long ago. */
	SPANS_PLAN_MS = 1000,
};
/* Less than this comes through the log sooner than the sessions are open. */
#define SPANS_LOAD_BYTES ((uint64_t)8 << 20)
/* A smaller table uses a span only to avoid waiting for those before it. */
#define SPANS_TABLE_BYTES ((uint64_t)128 << 10)
#define SPANS_KEYS_BYTES ((size_t)512 << 10)

static struct bytes span_of(const struct value_buf *b)
{
	return (struct bytes){b->data, b->len};
}

static struct bytes text_of(const char *text)
{
	return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* -- the snapshot ---------------------------------------------------------- */
static void close_snapshot(struct spans *s)
{
	pg_session_close(&s->session);
	free(s->snapshot);
	s->snapshot = NULL;
	pg_fetch_point_free(&s->point);
	s->is_open = s->is_on_standby = s->is_worn = s->is_all_told = false;
}

/* It does not see all that it has to yet; the session serves for the next. */
static void leave_snapshot(struct spans *s)
{
	if (s->is_on_standby || pg_session_run(&s->session, "rollback", NULL))
		close_snapshot(s);
}

static void forget_spans(struct spans *s)
{
	close_snapshot(s);
	s->is_on = false;
	s->n = 0;
}

void pg_spans_free(struct spans *s)
{
	forget_spans(s);
	for (size_t i = 0; i < SPANS_AHEAD; i++)
		value_buf_free(&s->told[i].upto);
	value_buf_free(&s->after);
	*s = (struct spans){0};
}

static int begin_snapshot(struct capture_handle *h, struct session *s,
			  PGresult **r, struct err *e)
{
	const struct session_spec spec = {.options = &h->options,
					  .bell = &h->bell,
					  .kind = SESSION_PLAIN,
					  .name = "synod:load",
					  .is_local = true};

	int error = pg_session_is_open(s) ? 0 : pg_session_open(s, &spec, e);
	/* By itself: statements that are sent together are one transaction. */
	if (!error)
		error = pg_session_runf(
			s, e,
			"set idle_in_transaction_session_timeout = %d; begin "
			"isolation level repeatable read read only",
			SPANS_IDLE_MS);
	return error ? error
		     : pg_session_query(s,
					"select pg_current_snapshot()::text, "
					"pg_export_snapshot()",
					r, e);
}

/* These two return 1 if h->spans.session has a snapshot now. */
static int export_on_primary(struct capture_handle *h, PGresult **r,
			     struct err *e)
{
	struct spans *s = &h->spans;
	const int error = begin_snapshot(h, &s->session, r, e);

	if (!error)
		return 1;
	close_snapshot(s);
	if (error == ERR_CLOSED)
		return error;
	/* No session to spare: that is no reason to stop. */
	s->is_on = h->loader.is_external = false;
	return 0;
}

/* It takes over the session that has seen the standby pass the mark. */
static int export_on_standby(struct capture_handle *h, PGresult **r,
			     struct err *e)
{
	struct session *from = &h->load.standby.standby.session;
	struct err why = {0};
	const int rc = pg_load_check_standby(
		h, begin_snapshot(h, from, r, &why), &why, e);

	if (rc <= 0)
		return rc;
	close_snapshot(&h->spans);
	h->spans.session = *from;
	h->spans.is_on_standby = true;
	*from = (struct session){0};
	return 1;
}

/* 1: it is open; 0: not now, try again. */
static int open_snapshot(struct capture_handle *h,
			 const struct position_table *at, struct err *e)
{
	struct spans *s = &h->spans;
	PGresult *r = NULL;

	if (wait_now_ms() - s->begun_ms < LOAD_RETRY_MS)
		return 0;
	s->begun_ms = s->touched_ms = s->pushed_ms = wait_now_ms();
	int n = pg_load_choose_server(h, e);

	if (n == LOAD_ON_STANDBY)
		n = export_on_standby(h, &r, e);
	else if (n == LOAD_ON_PRIMARY)
		n = export_on_primary(h, &r, e);
	if (n <= 0) {
		PQclear(r);
		return n;
	}
	n = pg_fetch_judge(s->is_on_standby ? h->load.standby.passed.snapshot
					    : pg_fetch_snapshot(r),
			   &h->side, &h->load.history, &s->point, e);
	pg_load_leave_standby(&h->load.standby);
	const int error =
		n > 0 ? pg_load_flush(&h->load, &h->side, &s->point, e) : 0;
	if (error)
		n = error;
	if (n > 0) {
		snprintf(s->token, sizeof s->token, "%s", PQgetvalue(r, 0, 1));
		s->snapshot = strdup(PQgetvalue(r, 0, 0));
		CHECK(s->snapshot);
		s->is_open = s->is_burst = true;
		if (s->point.snapshot.xmax > h->load.newest_xid)
			h->load.newest_xid = s->point.snapshot.xmax;
		h->load.retained_xmin = s->point.snapshot.xmin;
		history_prune(&h->load.history, h->load.retained_xmin);
		s->after.len = 0;
		value_buf_put(&s->after, at->key, at->key_len);
		h->asked_ms = 0;
	}
	PQclear(r);
	if (n == 0)
		leave_snapshot(s);
	else if (n < 0)
		close_snapshot(s);
	return n;
}

static int touch_snapshot(struct spans *s, struct err *e)
{
	if (wait_now_ms() - s->touched_ms < SPANS_TOUCH_MS)
		return 0;
	s->touched_ms = wait_now_ms();
	return pg_session_run(&s->session, "select 1", e);
}

/* -- which tables ---------------------------------------------------------- */
static bool may_span(const struct capture_handle *h, const struct fetch *f)
{
	return f->table->may_span && f->schema->kind == 'r' &&
	       !f->schema->is_inherited && !keyless_is(f->table->table) &&
	       f->table->table->id != h->spans.refused_id &&
	       !tracker_is_behind(&h->tracker,
				  (size_t)(f->table - h->setup.tables)) &&
	       !pg_schema_match(f->schema, f->table, NULL);
}

static struct fetch table_at(const struct capture_handle *h, size_t place)
{
	return (struct fetch){&h->setup.tables[place], &h->schemas[place]};
}

/* NULL if the table is not waiting for its load. */
static struct position_table *position_to_load(const struct capture_handle *h,
					       const struct fetch *f)
{
	struct position_table *at =
		position_find(&h->at.tables, f->table->table->id);

	return at && at->state == POSITION_LOADING && !f->table->is_load_put_off
		       ? at
		       : NULL;
}

static bool is_load_large(struct capture_handle *h)
{
	uint32_t *oids = mem_zero(h->setup.n_tables + 1, sizeof *oids);
	size_t n = 0;

	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct fetch f = table_at(h, i);

		if (may_span(h, &f) && position_to_load(h, &f))
			oids[n++] = f.schema->oid;
	}
	const bool is_large = n > 1 && pg_span_plan_total(&h->side, oids, n,
							  SPANS_TABLE_BYTES) >=
					       SPANS_LOAD_BYTES;

	free(oids);
	return is_large;
}

static bool is_worth_spans(struct capture_handle *h,
			   const struct span_plan *plan)
{
	struct spans *s = &h->spans;
	const bool is_large = plan->bytes >= SPANS_LOAD_BYTES;

	if (plan->bytes < SPANS_TABLE_BYTES && s->n == 0)
		return false;
	if (s->small == SPANS_SMALL_UNKNOWN)
		s->small = is_large || is_load_large(h) ? SPANS_SMALL_YES
							: SPANS_SMALL_NO;
	return is_large || s->small == SPANS_SMALL_YES;
}

/* A number that no earlier run had, also when the position was lost. */
void pg_spans_void(struct position_table *at)
{
	uint32_t now_s = (uint32_t)(connector_wall_us() / 1000000);

	at->run = at->run < now_s ? now_s : at->run + 1;
	if (at->key_len == 0)
		position_renew(at);
}

void pg_spans_choose(struct capture_handle *h, struct position_table *at)
{
	struct spans *s = &h->spans;
	const struct fetch f = pg_load_table(h, h->loader.table);

	forget_spans(s);
	h->loader.is_external = false;
	if (!may_span(h, &f) || !pg_span_plan(&f, &h->side, &s->plan))
		return;
	h->loader.chunk.limit = s->plan.n_chunk_rows;
	s->is_on = h->loader.is_external = is_worth_spans(h, &s->plan);
	s->is_last_table = false;
	s->begun_ms = 0;
	if (!s->is_on)
		return;
	h->loader.count.n_to_load =
		h->loader.count.n_loaded + s->plan.n_rows_left;
	pg_spans_void(at);
}

/* The table that is loaded after the one at hand; NULL if there is none. */
static struct position_table *find_next_table(struct capture_handle *h,
					      struct fetch *out)
{
	bool is_after = false;

	for (size_t i = 0; i < h->setup.n_tables; i++) {
		*out = table_at(h, h->loader.order[i]);
		struct position_table *at =
			is_after ? position_to_load(h, out) : NULL;

		if (at)
			return at;
		is_after |= out->table == h->loader.table;
	}
	return NULL;
}

/* Only a table with spans may follow spans that are outstanding. If those
 * become void, so do its own; rows in the log would arrive before their
 * parents. */
static void continue_with_next_table(struct capture_handle *h)
{
	struct spans *s = &h->spans;
	struct span_plan plan;
	struct fetch f;

	if (!s->is_all_told || s->is_last_table || s->is_worn || !s->is_burst ||
	    !loader_is_idle(&h->loader))
		return;
	struct position_table *at = find_next_table(h, &f);

	s->is_last_table = !at || !may_span(h, &f) ||
			   !pg_span_plan(&f, &h->side, &plan) ||
			   !is_worth_spans(h, &plan);
	if (s->is_last_table)
		return;
	loader_enter_table(&h->loader, f.table);
	load_count_table(&h->loader.count, plan.n_rows_left);
	s->plan = plan;
	s->is_all_told = false;
	value_buf_set(&s->after, (struct bytes){at->key, at->key_len});
	pg_spans_void(at);
}

/* -- telling --------------------------------------------------------------- */
bool pg_spans_are_due(const struct capture_handle *h)
{
	const struct spans *s = &h->spans;

	return s->is_on && s->is_open && !s->is_worn && !s->is_all_told &&
	       s->is_burst && loader_is_idle(&h->loader) &&
	       !loader_is_throttled(&h->loader) &&
	       h->passed_lsn >= s->point.ready_lsn;
}

/* Rows that the snapshot does not know as they are; of which not all was told
 * are read again. False: they are too many, or the table was emptied. */
static bool find_without(struct capture_handle *h, struct value_buf *out)
{
	struct load *l = &h->load;
	const struct history_snapshot *snapshot = &h->spans.point.snapshot;
	struct history_walk row = {.table_id = h->loader.table->table->id};
	size_t n = 0;

	if (!pg_history_reaches(&l->history, snapshot))
		return false;
	while (history_walk_next(&l->history, &row)) {
		if (pg_history_sees(snapshot, row.change.number))
			continue;
		if (row.key.len == 0 || n++ == SPANS_KEYS_MAX ||
		    out->len > SPANS_KEYS_BYTES)
			return false;
		value_buf_bytes(out, row.key);
		if (row.change.is_part)
			loader_reread(&h->loader, row.key);
	}
	return true;
}

static void write_span_change(struct change_writer *w, uint32_t table_id,
			      const struct span *span)
{
	struct value_buf buf = {0};

	pg_span_write(span, &buf);
	const struct value value = {.state = VALUE_SET,
				    .type = VALUE_BYTES,
				    .bytes = span_of(&buf)};
	change_begin(w, TXN_LOAD, connector_wall_us());
	change_add(w, &(struct change_row){.op = CHANGE_SPAN,
					   .table_id = table_id,
					   .values = &value,
					   .n_values = 1});
	change_end(w);
	value_buf_free(&buf);
}

/* Up to where? A lock on the table would last as long as the snapshot, and hold
 * up an ALTER and all who come behind it. */
static int find_upto(struct capture_handle *h, struct value_buf *out,
		     struct err *e)
{
	struct spans *s = &h->spans;
	const struct fetch f = pg_load_table(h, h->loader.table);
	const struct fetch_from from = {.key = span_of(&s->after),
					.limit = s->plan.n_span_rows,
					.arena = &h->loader.chunk.arena,
					.is_dense = s->plan.is_dense};

	arena_clear(&h->loader.chunk.arena);
	out->len = 0;
	if (s->plan.is_one_span && s->begun_ms < s->plan.at_ms + SPANS_PLAN_MS)
		return 0;
	int error = pg_session_run(&s->session, "savepoint synod_span", e);
	if (!error)
		error = pg_fetch_bound(&f, &s->session, &from, out, e);
	return error ? error
		     : pg_session_run(
			       &s->session,
			       "rollback to savepoint synod_span; release "
			       "synod_span",
			       e);
}

static int tell_span(struct capture_handle *h, struct position_table *at,
		     struct change_writer *w, struct err *e)
{
	struct spans *s = &h->spans;
	struct spans_told *told = &s->told[s->n];
	struct value_buf without = {0};

	if (!find_without(h, &without)) {
		s->is_worn = true;
		value_buf_free(&without);
		return 0;
	}
	int error = find_upto(h, &told->upto, e);
	if (!error) {
		told->table_id = at->id;
		told->n_rows_before = s->plan.n_rows_taken;
		told->n_rows = pg_span_plan_take(&s->plan);
		loader_charge(&h->loader, told->upto.len ? s->plan.n_span_rows
							 : told->n_rows);
		told->has_arrived = false;
		told->n_steps = ++at->n_steps;
		const struct span span = {.run = at->run,
					  .number = told->n_steps,
					  .token = text_of(s->token),
					  .snapshot = text_of(s->snapshot),
					  .after = span_of(&s->after),
					  .upto = span_of(&told->upto),
					  .without = span_of(&without),
					  .is_on_standby = s->is_on_standby};
		write_span_change(w, at->id, &span);
		s->is_burst = ++s->n < SPANS_AHEAD;
		s->after.len = 0;
		value_buf_put(&s->after, told->upto.data, told->upto.len);
		s->is_all_told = told->upto.len == 0;
	}
	value_buf_free(&without);
	if (error)
		return error;
	continue_with_next_table(h);
	return 1;
}

/* -- and then -------------------------------------------------------------- */
/* The oldest one is written everywhere, and so is what was read again for it.
 */
static void pass_oldest_span(struct capture_handle *h)
{
	struct spans *s = &h->spans;
	const struct spans_told oldest = s->told[0];
	struct position_table *at =
		position_find(&h->at.tables, oldest.table_id);
	const bool is_at_hand = h->loader.table->table->id == at->id;

	h->loader.count.n_loaded += oldest.n_rows;
	if (!is_at_hand) {
		h->loader.count.n_begun += oldest.n_rows;
		h->loader.count.n_to_load += oldest.n_rows;
	}
	at->n_written = oldest.n_steps;
	position_reach(at, span_of(&oldest.upto));
	s->n--;
	memmove(s->told, s->told + 1, s->n * sizeof *s->told);
	s->told[s->n] = oldest; /* its memory */
	s->is_burst |= s->n <= SPANS_AHEAD / 2;
	h->given_lsn = 0; /* progress, though no row may have passed */
	if (oldest.upto.len)
		return;
	at->state = POSITION_LOADED;
	if (is_at_hand) {
		loader_leave_table(&h->loader);
		forget_spans(s);
	}
}

/* What was told and is not written goes with the snapshot. If that includes an
 * earlier table, the load returns to it. */
static void begin_anew(struct capture_handle *h)
{
	struct spans *s = &h->spans;
	const uint32_t at_hand = h->loader.table->table->id;
	const bool goes_back = s->n && s->told[0].table_id != at_hand;

	for (size_t i = 0; i < s->n; i++)
		if (s->told[i].table_id != at_hand && s->told[i].upto.len == 0)
			pg_spans_void(position_find(&h->at.tables,
						    s->told[i].table_id));
	pg_spans_void(position_find(&h->at.tables, at_hand));
	close_snapshot(s);
	loader_discard(&h->loader);
	s->n = 0;
	h->given_lsn = 0;
	if (goes_back) {
		loader_leave_table(&h->loader);
		s->is_on = false;
	}
}

static int step_spans(struct capture_handle *h, struct position_table *at,
		      struct change_writer *w, struct err *e)
{
	struct spans *s = &h->spans;

	while (s->n && s->told[0].has_arrived)
		pass_oldest_span(h);
	if (!s->is_on)
		return 0;
	int64_t age_ms = wait_now_ms() - s->begun_ms;
	s->is_worn |= s->is_open && age_ms > SPANS_AGE_MS;
	/* Some target does not come to those that were told. */
	if (s->is_open && age_ms > 2 * SPANS_AGE_MS) {
		begin_anew(h);
		return 0;
	}
	if (s->is_worn && s->n == 0)
		close_snapshot(s);
	if (!s->is_open) {
		int n = open_snapshot(h, at, e);
		if (n > 0)
			pg_capture_push(h, &s->pushed_ms);
		return n < 0 ? n : 0;
	}
	int error = touch_snapshot(s, e);
	if (error) { /* the server has ended it */
		begin_anew(h);
		return error == ERR_CLOSED ? error : 0;
	}
	if (h->passed_lsn < s->point.ready_lsn)
		pg_capture_push(h, &s->pushed_ms);
	continue_with_next_table(h);
	if (!pg_spans_are_due(h))
		return 0;
	at = position_find(&h->at.tables, h->loader.table->table->id);
	return w->buf.len ? 1 : tell_span(h, at, w, e);
}

int pg_spans_step(struct capture_handle *h, struct position_table *at,
		  struct change_writer *w, struct err *e)
{
	int n = step_spans(h, at, w, e);

	/* A standby may cancel a query or go away, and the load goes on. */
	if (n < 0 && n != ERR_CLOSED && h->spans.is_on_standby && e) {
		standby_rest(&h->options.standby, e);
		begin_anew(h);
		return 0;
	}
	/* Its session may stand in the middle of an answer. */
	if (n == ERR_CLOSED && h->spans.is_open)
		begin_anew(h);
	return n;
}

static void count_span(const struct spans_told *told, bool is_first,
		       struct capture_figures *out)
{
	out->n_to_load += told->n_rows;
	for (size_t i = 0; i < out->n_tables_loading && i < CAPTURE_LOADING_MAX;
	     i++) {
		struct capture_loading *l = &out->loading[i];

		if (l->table_id != told->table_id)
			continue;
		if (is_first)
			l->n_loaded = told->n_rows_before;
		l->n_to_load = told->n_rows_before + told->n_rows;
	}
}

void pg_spans_figures(const struct capture_handle *h,
		      struct capture_figures *out)
{
	const struct spans *s = &h->spans;
	const uint32_t at_hand = out->table_loading;

	if (!s->is_on || s->n == 0)
		return;
	for (size_t i = 0; i < s->n && s->told[i].table_id != at_hand; i++)
		count_span(&s->told[i],
			   i == 0 || s->told[i - 1].table_id !=
					     s->told[i].table_id,
			   out);
	out->table_loading = s->told[0].table_id;
}

/* -- what the task says ---------------------------------------------------- */
int pg_capture_arrived(struct capture_handle *h, struct bytes position,
		       struct err *e)
{
	struct position p;

	if (!h->spans.is_on)
		return 0;
	int error = pg_position_read(&p, position, e);
	if (error)
		return error;
	for (size_t i = 0; i < h->spans.n; i++) {
		struct spans_told *told = &h->spans.told[i];
		const struct position_table *t =
			position_find(&p.tables, told->table_id);

		told->has_arrived |= t && t->n_steps >= told->n_steps;
	}
	pg_position_free(&p);
	return 0;
}

/* The task forgets all outstanding spans, so all become void. Each refusal
 * costs a second, which is too much to risk again for a small table. */
void pg_capture_withdraw(struct capture_handle *h, uint32_t table_id)
{
	struct spans *s = &h->spans;

	while (s->n && s->told[0].has_arrived && loader_is_idle(&h->loader))
		pass_oldest_span(h);
	if (!s->is_on)
		return;
	const bool is_at_hand = h->loader.table->table->id == table_id;

	if (s->n == 0 && !is_at_hand)
		return;
	begin_anew(h);
	s->refused_id = table_id;
	s->small = SPANS_SMALL_NO;
	if (is_at_hand)
		s->is_on = h->loader.is_external = false;
}

enum span_state pg_capture_span(struct bytes position, uint32_t table_id,
				struct bytes bytes)
{
	struct position p = {0};
	struct span span;

	if (position.len == 0) /* it begins anew */
		return SPAN_VOID;
	if (pg_position_read(&p, position, NULL) ||
	    pg_span_read(&span, bytes, NULL)) {
		pg_position_free(&p);
		return SPAN_GONE;
	}
	const struct position_table *t = position_find(&p.tables, table_id);
	enum span_state state = SPAN_VOID;
	if (t && span.number > t->n_renewed) {
		if (span.number <= t->n_written)
			state = SPAN_GONE;
		else if (t->run == span.run && t->state == POSITION_LOADING)
			state = SPAN_OFFERED;
	}
	pg_position_free(&p);
	return state;
}
