#include "node/task/reconcile/drift/orphan_search.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/task/background.h"
#include "node/task/reconcile/drift/orphan_inner.h"
#include "node/task/spool.h"
#include "proto/definition.pb-c.h"

enum {
	SEARCH_SCAN_ROWS = 10 * 1000, /* of one step */
	/* Beyond either limit, the table concerned is compared in full. */
	SEARCH_MOVED_ROWS_MAX = 50 * 1000, /* under one parent */
	SEARCH_SWEEPS_MAX = 1000,          /* over the spooled rows */
	SEARCH_ARENA_BYTES = 16 << 10,
};

/* They follow each other in this order; see orphan_search.h. */
enum search_phase {
	SEARCH_GRAPH,
	SEARCH_PARENTS,
	SEARCH_REPLAYS,
	SEARCH_SCAN,
	SEARCH_REPLACEMENTS,
	SEARCH_DESCENDANTS,
	SEARCH_MOVES,
	SEARCH__N
};

/* The places of the two sides in compare_sides. */
enum search_side { SEARCH_SOURCE, SEARCH_TARGET };

struct orphan_search {
	struct orphan_search_spec spec;
	const struct task_tables *tables;
	struct background *worker;
	atomic_bool is_stopping;

	/* These are the worker's while it runs. */
	enum search_phase phase;
	struct orphan_set set;
	struct orphan_log log;
	size_t table; /* that is being read */
	size_t *ties; /* the active ones to that table, then from it */
	size_t n_to, n_ties;
	uint64_t *digests; /* of one row, for each of these ties */
	bool may_match_later;
	struct spool *spool; /* such rows, in one list for each table */
	struct value_buf record;
	struct err sink_error;
	unsigned n_sweeps;
	size_t moving_tie, n_tuples, n_found; /* of one query for moves */
	struct compare_sides sides;
	bool has_sides;

	pthread_mutex_t lock; /* of the rest */
	const struct connector_read *read;
	struct reader_handle *reader;
};

/* -- readers --------------------------------------------------------------- */
static void close_search_reader(struct orphan_search *s)
{
	thread_lock(&s->lock);
	struct reader_handle *h = s->reader;

	s->reader = NULL;
	thread_unlock(&s->lock);
	if (h)
		s->read->close(h);
	if (s->has_sides)
		compare_sides_close(&s->sides);
	s->has_sides = false;
}

static int open_search_reader(struct orphan_search *s, enum search_side place,
			      struct err *e)
{
	const struct reconcile_context *c = s->spec.context;
	const struct compare_first first = {
		.table = &s->tables->list[s->table],
		.only_id = task_connection(s->spec.task_id)};
	struct reader_handle *h = NULL;

	s->has_sides = true;
	int rc = compare_sides_open(&s->sides, c->spec, c->ports, &first, e);

	if (rc)
		return rc;
	if (s->sides.unread)
		return err_set(e, ERR_INVALID, "%s", s->sides.why_unread.text);
	const struct compare_side *side = &s->sides.list[place];

	rc = side->connector->read.open(&side->target, side->table, &h, e);
	thread_lock(&s->lock);
	s->read = &side->connector->read;
	s->reader = h;
	thread_unlock(&s->lock);
	return rc;
}

/* A lasting error concerns only s->table, and the search goes on without it.
 * Returns any other error. */
static int skip_unreadable(struct orphan_search *s, int rc, const struct err *e)
{
	struct orphan_findings *found = &s->set.found;

	if (rc != ERR_INVALID && rc != ERR_SCHEMA && rc != ERR_PERMISSION &&
	    rc != ERR_DATA)
		return rc;
	found->tables[s->table].is_unreadable = true;
	found->tables[s->table].is_unknown = true;
	if (!found->failed_table) {
		found->failed_table = &s->tables->list[s->table];
		found->failure = *e;
	}
	return 0;
}

static void ignore_row(void *ctx, const struct reader_row *row)
{
}

static int try_target_table(struct orphan_search *s, size_t table,
			    struct err *e)
{
	const struct reader_sink sink = {NULL, ignore_row};

	s->table = table;
	int rc = open_search_reader(s, SEARCH_TARGET, e);

	if (rc == 0)
		rc = s->read->next(s->reader, 1, &sink, e);
	close_search_reader(s);
	return rc > 0 ? 0 : skip_unreadable(s, rc, e);
}

static void interrupt_search(void *ctx)
{
	struct orphan_search *s = ctx;

	atomic_store(&s->is_stopping, true);
	thread_lock(&s->lock);
	if (s->reader)
		s->read->interrupt(s->reader);
	thread_unlock(&s->lock);
}

/* -- the log --------------------------------------------------------------- */
/* No cascade matters from before the target's first table was defined. */
static void rewind_search_log(struct orphan_search *s, uint64_t upto)
{
	const struct orphan_graph *g = s->set.graph;
	uint64_t first = upto;

	for (size_t i = 0; i < g->n; i++) {
		const struct catalog_table *child = catalog_table(
			s->spec.context->spec->catalog,
			s->tables->list[g->ties[i].child].table->id);

		if (g->is_written[g->ties[i].child] && child->order_at < first)
			first = child->order_at;
	}
	s->log.index = first > s->spec.after ? first : s->spec.after;
	s->log.upto = upto;
}

static int retry_failed_table(struct orphan_search *s, struct err *e)
{
	const struct orphan_graph *g = s->set.graph;
	int rc = 0;

	for (size_t i = 0; i < g->n; i++) {
		const size_t child = g->ties[i].child;

		if (g->is_written[child] && s->tables->list[child].table->id ==
						    s->spec.failed_table_id) {
			rc = try_target_table(s, child, e);
			break;
		}
	}
	for (size_t i = 0; !s->set.found.failed_table && i < g->n; i++)
		s->set.leads[i].is_unknown = true;
	s->table = 0;
	return rc;
}

static int step_graph(struct orphan_search *s, struct err *e)
{
	const struct orphan_search_spec *spec = &s->spec;

	if (!*spec->graph &&
	    orphan_graph_open(spec->context, spec->task_id, spec->former_graph,
			      spec->graph, e))
		return e->code;
	orphan_set_attach(&s->set, *spec->graph);
	if (s->set.graph->digest != spec->graph_digest)
		s->spec.after = spec->settled;
	s->ties = mem_zero(2 * s->set.graph->n + 1, sizeof *s->ties);
	s->digests = mem_zero(2 * s->set.graph->n + 1, sizeof *s->digests);
	rewind_search_log(s, spec->upto);
	return spec->failed_table_id ? retry_failed_table(s, e) : 0;
}

static int step_log(struct orphan_search *s, struct err *e)
{
	return orphan_log_step(&s->log, e);
}

static int step_replays(struct orphan_search *s, struct err *e)
{
	orphan_log_add_replays(&s->log);
	return 0;
}

/* The scans have seen no change that is not decided by now. */
static void begin_replacements(struct orphan_search *s)
{
	s->log.wants_replacements = true;
	if (s->spool)
		rewind_search_log(s, context_decided(s->spec.context));
}

/* -- the target's rows ----------------------------------------------------- */
static bool is_searched(const struct orphan_search *s, size_t table)
{
	const struct orphan_table *t = &s->set.found.tables[table];

	return t->is_at_risk && !t->is_unknown;
}

static void enter_table(struct orphan_search *s, size_t table)
{
	const struct orphan_graph *g = s->set.graph;

	s->table = table;
	s->n_ties = 0;
	s->may_match_later = false;
	for (size_t i = 0; i < g->n; i++) {
		struct orphan_lead *lead = &s->set.leads[i];

		if (g->ties[i].child != table ||
		    !orphan_set_is_active(&s->set, i))
			continue;
		s->ties[s->n_ties++] = i;
		s->may_match_later |= lead->may_be_fired;
		lead->n_matched = lead->n_parents;
	}
	s->n_to = s->n_ties;
	for (size_t i = 0; i < g->n; i++)
		if (g->ties[i].parent == table && s->set.leads[i].may_be_fired)
			s->ties[s->n_ties++] = i;
}

/* Returns true if the row with s->digests is a suspect. */
static bool match_row(struct orphan_search *s, struct bytes key)
{
	bool is_suspect = s->log.replays.len &&
			  orphan_set_has_replay(&s->set, s->table, key);

	for (size_t i = 0; i < s->n_to && !is_suspect; i++)
		is_suspect = s->digests[i] == ORPHAN_UNKNOWN_REFERENCE ||
			     orphan_set_has_parent(&s->set, s->ties[i],
						   s->digests[i]);
	if (!is_suspect)
		return false;
	orphan_set_add_suspect(&s->set, s->table, key);
	for (size_t i = s->n_to; i < s->n_ties; i++)
		orphan_set_add_parent(&s->set, s->ties[i], s->digests[i]);
	return true;
}

static void take_scanned_row(void *ctx, const struct reader_row *row)
{
	struct orphan_search *s = ctx;

	for (size_t i = 0; i < s->n_ties; i++) {
		const struct orphan_tie *tie = &s->set.graph->ties[s->ties[i]];

		s->digests[i] = orphan_tie_digest(
			tie, i < s->n_to ? tie->fields : tie->parent_fields,
			row, &s->set.scratch);
	}
	if (match_row(s, row->key) || !s->may_match_later || s->sink_error.code)
		return;
	s->record.len = 0;
	value_buf_put(&s->record, s->digests, s->n_ties * sizeof *s->digests);
	value_buf_put(&s->record, row->key.data, row->key.len);
	(void)spool_put(s->spool, s->table, value_buf_view(&s->record),
			&s->sink_error);
}

static int begin_scan_of_target(struct orphan_search *s, struct err *e)
{
	enter_table(s, s->table);
	if (s->may_match_later && !s->spool &&
	    spool_open(&s->spool, s->spec.context->spec->scratch, s->tables->n,
		       e))
		return e->code;
	return open_search_reader(s, SEARCH_TARGET, e);
}

static int step_scan(struct orphan_search *s, struct err *e)
{
	const struct reader_sink sink = {s, take_scanned_row};

	while (!s->reader && s->table < s->tables->n &&
	       !is_searched(s, s->table))
		s->table++;
	if (s->table == s->tables->n)
		return 0;
	int rc = s->reader ? 0 : begin_scan_of_target(s, e);

	if (rc == 0)
		rc = s->read->next(s->reader, SEARCH_SCAN_ROWS, &sink, e);
	if (rc < 0 && (rc = skip_unreadable(s, rc, e)))
		return rc;
	if (s->sink_error.code)
		return err_copy(e, &s->sink_error);
	if (rc == 0 || !is_searched(s, s->table)) {
		close_search_reader(s);
		s->table++;
	}
	return 1;
}

static int take_spooled_row(void *ctx, struct bytes record, struct err *e)
{
	struct orphan_search *s = ctx;
	const size_t len = s->n_ties * sizeof *s->digests;

	if (atomic_load(&s->is_stopping))
		return err_set(e, ERR_CLOSED, "the search was stopped");
	CHECK(record.len >= len);
	memcpy(s->digests, record.data, len);
	(void)match_row(s, (struct bytes){record.data + len, record.len - len});
	return 0;
}

/* Tests the spooled rows for the parents that were found after them. */
static int step_descendants(struct orphan_search *s, struct err *e)
{
	const struct orphan_graph *g = s->set.graph;
	int rc = 0;

	s->n_sweeps++;
	for (size_t i = 0; s->spool && rc >= 0 && i < g->n; i++) {
		const struct orphan_lead *lead = &s->set.leads[i];
		const size_t child = g->ties[i].child;

		if (lead->n_matched == lead->n_parents ||
		    !is_searched(s, child))
			continue;
		if (s->n_sweeps > SEARCH_SWEEPS_MAX) {
			s->set.found.tables[child].is_unknown = true;
			continue;
		}
		enter_table(s, child);
		rc = spool_walk(s->spool, child, take_spooled_row, s, e);
		rc = rc ? rc : 1;
	}
	return rc;
}

/* -- the source's rows ----------------------------------------------------- */
static void take_moved_row(void *ctx, const struct reader_row *row)
{
	struct orphan_search *s = ctx;
	const struct orphan_graph *g = s->set.graph;

	s->n_found++;
	orphan_set_add_suspect(&s->set, s->table, row->key);
	for (size_t i = 0; i < g->n; i++)
		if (orphan_tie_changes(&g->ties[s->moving_tie], &g->ties[i]))
			orphan_set_add_move(&s->set, i, row);
}

/* Finds the children of the next few parents by the foreign key's index. */
static int find_moved_rows(struct orphan_search *s, struct arena *arena,
			   struct err *e)
{
	const struct orphan_tie *tie = &s->set.graph->ties[s->moving_tie];
	struct orphan_lead *lead = &s->set.leads[s->moving_tie];
	const struct reader_sink sink = {s, take_moved_row};
	struct value *values =
		arena_zero(arena, s->n_tuples * tie->n, sizeof *values);
	struct reader_match match = {.fields = tie->fields,
				     .values = values,
				     .n = tie->n,
				     .max_rows = SEARCH_MOVED_ROWS_MAX};
	/* The sink may add to the moves, which the values would borrow. */
	const size_t len = lead->moves.len - lead->n_moved_bytes;
	const struct bytes rest = {
		arena_copy(arena, lead->moves.data + lead->n_moved_bytes, len),
		len};
	struct value_reader in = value_reader(rest);

	for (; in.at != in.end && match.n_tuples < s->n_tuples;
	     match.n_tuples++)
		for (size_t i = 0; i < tie->n; i++)
			CHECK(value_read(&in, values++));
	s->n_found = 0;
	const int rc = s->read->find_by(s->reader, &match, &sink, e);

	if (s->n_found < match.max_rows)
		lead->n_moved_bytes += (size_t)(in.at - rest.data);
	else if (match.n_tuples == 1)
		lead->is_unknown = true;
	else
		s->n_tuples = (match.n_tuples + 3) / 4;
	return rc;
}

static bool has_moves_left(const struct orphan_search *s, size_t tie)
{
	const struct orphan_lead *lead = &s->set.leads[tie];

	return lead->n_moved_bytes < lead->moves.len && !lead->is_unknown &&
	       is_searched(s, s->set.graph->ties[tie].child);
}

static int step_moves(struct orphan_search *s, struct err *e)
{
	const struct orphan_graph *g = s->set.graph;
	struct arena arena;
	size_t at = 0;

	while (at < g->n && !has_moves_left(s, at))
		at++;
	if (at == g->n || g->ties[at].child != s->table)
		close_search_reader(s);
	if (at == g->n)
		return 0;
	s->moving_tie = at;
	s->table = g->ties[at].child;
	int rc = s->reader ? 0 : open_search_reader(s, SEARCH_SOURCE, e);

	arena_init(&arena, SEARCH_ARENA_BYTES);
	if (rc == 0)
		rc = find_moved_rows(s, &arena, e);
	arena_free(&arena);
	return rc ? rc : 1;
}

/* A comparison would take a table that cannot be read for an empty one. */
static int check_compared_tables(struct orphan_search *s, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < s->tables->n; i++) {
		const struct orphan_table *t = &s->set.found.tables[i];

		if (s->set.graph->is_written[i] && t->is_unknown &&
		    !t->is_unreadable)
			rc = try_target_table(s, i, e);
	}
	return rc;
}

/* -- steps ----------------------------------------------------------------- */
static bool has_table_at_risk(const struct orphan_search *s)
{
	for (size_t i = 0; i < s->tables->n; i++)
		if (s->set.graph->is_written[i] &&
		    s->set.found.tables[i].is_at_risk)
			return true;
	return false;
}

static int end_search_phase(struct orphan_search *s, struct err *e)
{
	orphan_set_spread(&s->set);
	s->phase++;
	if (s->phase == SEARCH_REPLAYS && s->log.replays.len)
		return BACKGROUND_PAUSED;
	if (s->phase == SEARCH_SCAN)
		return has_table_at_risk(s) ? BACKGROUND_PAUSED : 0;
	if (s->phase == SEARCH_REPLACEMENTS)
		begin_replacements(s);
	return s->phase == SEARCH__N ? check_compared_tables(s, e)
				     : BACKGROUND_RUNNING;
}

static int step_search(void *ctx, int64_t *wait_us, struct err *e)
{
	/* Each returns 1 if its phase has more work. */
	static int (*const steps[SEARCH__N])(struct orphan_search *,
					     struct err *) = {
		[SEARCH_GRAPH] = step_graph,
		[SEARCH_PARENTS] = step_log,
		[SEARCH_REPLAYS] = step_replays,
		[SEARCH_SCAN] = step_scan,
		[SEARCH_REPLACEMENTS] = step_log,
		[SEARCH_DESCENDANTS] = step_descendants,
		[SEARCH_MOVES] = step_moves};
	struct orphan_search *s = ctx;
	const int64_t start_us = context_now(s->spec.context);
	const int rc = steps[s->phase](s, e);

	*wait_us = 0;
	if (s->phase >= SEARCH_SCAN)
		s->set.found.read_us += context_now(s->spec.context) - start_us;
	if (rc < 0)
		close_search_reader(s);
	return rc < 0 ? rc : rc ? BACKGROUND_RUNNING : end_search_phase(s, e);
}

/* -- the interface --------------------------------------------------------- */
int orphan_search_start(const struct orphan_search_spec *spec,
			struct orphan_search **out, struct err *e)
{
	const struct reconcile_context *c = spec->context;
	struct orphan_search *s = mem_zero(1, sizeof *s);
	const struct background_spec worker = {.ports = c->ports,
					       .is_inline = c->spec->is_inline,
					       .ctx = s,
					       .step = step_search,
					       .interrupt = interrupt_search};

	s->spec = *spec;
	s->tables = c->host.tables;
	s->n_tuples = READER_TUPLES_MAX;
	orphan_set_init(&s->set, c);
	orphan_log_init(&s->log, &s->set, task_connection(spec->task_id));
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	const int rc = background_start(&worker, &s->worker, e);

	if (rc)
		orphan_search_free(s);
	else
		*out = s;
	return rc;
}

int orphan_search_poll(struct orphan_search *s, struct err *e)
{
	return background_poll(s->worker, e);
}

void orphan_search_resume(struct orphan_search *s)
{
	background_resume(s->worker);
}

const struct orphan_findings *
orphan_search_findings(const struct orphan_search *s)
{
	return &s->set.found;
}

bool orphan_search_cancel(struct orphan_search *s)
{
	return background_cancel(s->worker);
}

void orphan_search_free(struct orphan_search *s)
{
	if (!s)
		return;
	background_stop(s->worker);
	close_search_reader(s);
	spool_close(s->spool);
	orphan_log_clear(&s->log);
	orphan_set_clear(&s->set);
	value_buf_free(&s->record);
	free(s->ties);
	free(s->digests);
	pthread_mutex_destroy(&s->lock);
	free(s);
}
