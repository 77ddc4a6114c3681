#include "node/task/reconcile/gap/gap.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/definitions/definition.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/gap/swap.h"
#include "node/task/reconcile/gap/tail.h"
#include "proto/definition.pb-c.h"
#include "proto/echo_history.h"
#include "proto/level.h"

/* The last rows of a resynchronization are in flight for about this long. */
enum { GAP_IN_FLIGHT_US = 5 * 1000 * 1000 };

#define GAP_GOES_ON                                                                   \
	"capture resumes at the current position and the tables are resynchronized; " \
	"where rows differ, "

static const struct err_subject nothing_more;

void reconcile_note_gap(struct reconcile_context *c, const struct err *e)
{
	task_event(c->ports, "gap_found", &nothing_more, "%s: %.*s",
		   context_name(c), TASK_TEXT_MAX - 80, e->text);
	task_count(c->ports, TASK_COUNT_GAP, 1);
}

static void announce_gap_left(const struct reconcile_context *c,
			      const char *how)
{
	task_event(c->ports, "gap_left", &nothing_more, "%s: %s",
		   context_name(c), how);
}

/* Returns 1 if the source is a promoted standby, and the log has all the
 * transactions that it lacks. */
static int leave_tail(struct reconcile_context *c, struct value_buf *to,
		      struct err *e)
{
	struct value_buf told = {0};
	char how[TASK_TEXT_MAX - 80];
	uint64_t n = 0;

	if (!c->spec->connector->capture.leave_tail || !c->ports->batch ||
	    c->spec->level < LEVEL_TAIL)
		return 0;
	const struct tail_question question = {
		.spec = c->spec,
		.ports = c->ports,
		.handle = c->handle,
		.position = value_buf_view(c->host.proposed)};
	const struct tail_answer answer = {.position = to,
					   .tail = &told,
					   .changes = c->host.writer,
					   .n_changes = &n};
	int rc = tail_find(&question, &answer, e);
	if (rc > 0) {
		const struct bytes tail = value_buf_view(&told);

		c->host.reposition(c->host.ctx, to, &tail);
		snprintf(
			how, sizeof how,
			"a standby took over without the last %" PRIu64
			" captured changes; "
			"bidirectional tables get them back from the other sides and keep the writes made since",
			n);
		announce_gap_left(c, how);
	}
	value_buf_free(&told);
	return rc;
}

static void note_rewound(struct reconcile_context *c, uint32_t table_id)
{
	for (size_t i = 0; i < c->n_rewound; i++)
		if (c->rewound_ids[i] == table_id)
			return;
	c->rewound_ids =
		mem_grow(c->rewound_ids, (c->n_rewound + 1) * sizeof table_id);
	c->rewound_ids[c->n_rewound++] = table_id;
}

static bool has_two_way_table(const struct reconcile_context *c)
{
	for (size_t i = 0; i < c->host.tables->n; i++)
		if (c->host.tables->list[i].is_two_way)
			return true;
	return false;
}

static bool is_asking(const struct reconcile_context *c, size_t place)
{
	return catalog_table(c->spec->catalog,
			     c->host.tables->list[place].table->id)
		->sync->asks_recovery;
}

static bool has_asking_sync(const struct reconcile_context *c)
{
	for (size_t i = 0; i < c->host.tables->n; i++)
		if (is_asking(c, i))
			return true;
	return false;
}

/* The source of a copy is right in any case. */
static const char *who_wins(const struct reconcile_context *c, bool is_rewound,
			    bool is_in_doubt)
{
	if (is_in_doubt && !is_rewound)
		return GAP_GOES_ON
			"syncs with `recovery: ask` wait for a decision, because a restore of this database cannot be ruled out";
	if (!is_rewound)
		return GAP_GOES_ON
			"this side wins unless another side has changed the row since";
	if (has_asking_sync(c))
		return GAP_GOES_ON
			"syncs with `recovery: ask` wait for a decision, because this database was restored or replaced";
	if (has_two_way_table(c))
		return GAP_GOES_ON
			"the other sides win, because this database was restored or replaced";
	return GAP_GOES_ON
		"this side wins, although its database was restored or replaced";
}

/* These echoes settle the rows that apply tasks reported during the gap, so
 * their batch already names the tables that may hold uncaptured writes. */
static void recover_echoes(struct reconcile_context *c, bool is_in_doubt)
{
	const struct connector_capture *source = &c->spec->connector->capture;

	if (!source->skipped_checkpoints ||
	    c->spec->level < LEVEL_COMPLETE_LOG || !has_two_way_table(c))
		return;
	echo_history_replay(source->skipped_checkpoints(c->handle),
			    c->host.writer);
	if (c->host.writer->buf.len == 0)
		return;
	c->resyncing_ids = mem_grow(c->resyncing_ids,
				    c->host.tables->n * sizeof(uint32_t));
	c->n_resyncing = 0;
	for (size_t i = 0; i < c->host.tables->n; i++)
		if (c->host.tables->list[i].is_two_way &&
		    !(is_in_doubt && is_asking(c, i)))
			c->resyncing_ids[c->n_resyncing++] =
				c->host.tables->list[i].table->id;
	c->resynced_us = context_now(c) + GAP_IN_FLIGHT_US;
}

static int leave_all(struct reconcile_context *c, struct value_buf *to,
		     struct err *e)
{
	bool is_rewound = false;

	int rc = c->spec->connector->capture.leave_gap(
		c->handle, value_buf_view(c->host.proposed), to, &is_rewound,
		e);
	if (rc < 0)
		return rc;
	const bool is_in_doubt = rc > 0;
	const int64_t rewound_us = c->rewound_us;

	/* The other sides win in this case too: see tail_read. */
	if (!is_rewound && has_two_way_table(c))
		is_rewound = tail_is_unrecoverable(c->spec, c->ports);
	/* This very batch says so: check/restored.c goes by it. */
	for (size_t i = 0; i < c->host.tables->n; i++) {
		if (!is_rewound && !(is_in_doubt && is_asking(c, i)))
			continue;
		note_rewound(c, c->host.tables->list[i].table->id);
		c->rewound_us = INT64_MAX;
	}
	change_writer_clear(c->host.writer);
	if (!is_rewound)
		recover_echoes(c, is_in_doubt);
	c->is_leaving_rewind = is_rewound || is_in_doubt;
	c->host.reposition(c->host.ctx, to, &(struct bytes){0});
	c->is_leaving_rewind = false;
	c->rewound_us = rewound_us;
	announce_gap_left(c, who_wins(c, is_rewound, is_in_doubt));
	return 0;
}

int reconcile_leave_gap(struct reconcile_context *c, struct err *e)
{
	struct value_buf to = {0};

	change_writer_clear(c->host.writer);
	int rc = leave_tail(c, &to, e);
	if (rc == 0)
		rc = leave_all(c, &to, e);
	value_buf_free(&to);
	return rc < 0 ? rc : 0;
}

/* The former primary may have committed more than the capture has read. */
static void announce_promotion(const struct reconcile_context *c)
{
	struct capture_figures figures = {0};

	if (c->spec->connector->capture.leave_tail)
		c->spec->connector->capture.figures(c->handle, &figures);
	if (!figures.is_promoted)
		return;
	task_event(
		c->ports, "source_promoted", &nothing_more,
		"%s: another server took over; "
		"unless it was a synchronous standby or the switchover was planned, "
		"the last transactions of the former primary may be missing on all sides; "
		"compare with it if it comes back",
		context_name(c));
}

/* -- tables, one after the other ------------------------------------------- */
/* A restored source or a standby has old rows, not uncaptured ones. */
static void note_resyncing(struct reconcile_context *c,
			   const struct capture_healing *list, size_t n)
{
	c->resyncing_ids = mem_grow(c->resyncing_ids, n * sizeof(uint32_t));
	c->n_resyncing = 0;
	for (size_t i = 0; i < n; i++) {
		const struct connector_table *t =
			task_tables_find(c->host.tables, list[i].table_id);

		if (t && t->is_two_way && !list[i].is_rewound &&
		    !list[i].lacks_tail)
			c->resyncing_ids[c->n_resyncing++] = list[i].table_id;
	}
}

static bool has_rewound_table(const struct reconcile_gap *g)
{
	for (size_t i = 0; g && i < g->n; i++)
		if (g->list[i].is_rewound)
			return true;
	return false;
}

/* Returns true while the source may still lack rows that it once had. */
static bool may_lack_rows(const struct reconcile_context *c)
{
	return has_rewound_table(c->gap) ||
	       (c->rewound_us && context_now(c) < c->rewound_us);
}

void gap_label_batch(const struct reconcile_context *c,
		     Synod__Command__Batch *batch)
{
	batch->is_rewound =
		c->is_leaving_rewind && c->spec->level >= LEVEL_RECOVERY;
	if (may_lack_rows(c) && c->spec->level >= LEVEL_SITES) {
		batch->restoring_ids = c->rewound_ids;
		batch->n_restoring_ids = c->n_rewound;
	}
	if (c->n_resyncing && c->spec->level >= LEVEL_UNCAPTURED &&
	    (c->gap || context_now(c) < c->resynced_us)) {
		batch->resyncing_ids = c->resyncing_ids;
		batch->n_resyncing_ids = c->n_resyncing;
	}
}

void gap_begin(struct reconcile_context *c)
{
	const struct connector *k = c->spec->connector;
	size_t max = c->host.tables->n;

	CHECK(!c->gap);
	announce_promotion(c);
	if (!k->capture.healing || !reconcile_can_resync(c))
		return;
	struct capture_healing *list = mem_zero(max + 1, sizeof *list);
	size_t n = k->capture.healing(c->handle, list, max);
	if (n == 0) {
		free(list);
		return;
	}
	if (!may_lack_rows(c))
		c->n_rewound = 0;
	for (size_t i = 0; i < n; i++)
		if (list[i].is_rewound)
			note_rewound(c, list[i].table_id);
	note_resyncing(c, list, n);
	c->gap = mem_zero(1, sizeof *c->gap);
	*c->gap = (struct reconcile_gap){
		.list = list,
		.n = n,
		.is_finished = mem_zero(max + 1, sizeof(bool)),
		.begun_index = context_decided(c),
		.begun_us = context_now(c)};
	c->gap->tail = tail_read(c->spec, c->ports, list, n);
	c->gap->swaps = swap_open(c->spec, c->ports, list, n);
}

void gap_end(struct reconcile_context *c)
{
	if (!c->gap)
		return;
	if (has_rewound_table(c->gap))
		c->rewound_us = context_now(c) + GAP_IN_FLIGHT_US;
	c->resynced_us = context_now(c) + GAP_IN_FLIGHT_US;
	swap_close(c->gap->swaps);
	tail_free(c->gap->tail);
	free(c->gap->is_finished);
	free(c->gap->list);
	free(c->gap);
	c->gap = NULL;
}

void reconcile_figures(const struct reconcile_context *c,
		       struct capture_figures *out)
{
	const struct reconcile_gap *g = c->gap;

	if (!g)
		return;
	const struct reconcile_job *j = engine_job(c->engine, &cause_gap);

	for (size_t i = 0; i < g->n; i++) {
		if (g->is_finished[i])
			continue;
		if (out->n_tables_healing < CAPTURE_LOADING_MAX)
			out->healing[out->n_tables_healing] =
				g->list[i].table_id;
		else
			capture_tables_add(&out->more_healing,
					   g->list[i].table_id);
		out->n_tables_healing++;
	}
	out->table_healing = j->request.item.table
				     ? j->request.item.table->table->id
				     : out->healing[0];
	out->n_compared = j->figures.n_read;
	out->n_to_compare = j->figures.n_estimate;
	out->n_differing = j->figures.n_differing;
}
