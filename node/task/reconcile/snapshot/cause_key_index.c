/* Cause: a table's key index is missing, incomplete or of no use
 * (cluster/core/delivery/key_index.h). Nothing is compared or repaired, so no
 * request is ever listed. Each round proposes at most one page of a key scan,
 * and the next page follows when the state has that one. */
#include <stdlib.h>

#include "cluster/core/delivery/key_index.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/missed.h"
#include "node/task/reconcile/snapshot/key_scan.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum {
	INDEX_LOOK_US = 50 * 1000,
	/* A command that the state does not show by then was lost. */
	INDEX_REPEAT_US = 3 * 1000 * 1000,
	INDEX_RETRY_US = 30 * 1000 * 1000, /* after a scan has failed */
	INDEX_PROPOSALS = 64,              /* in one round */
};

struct listed_index {
	struct key_index stored; /* as last read, without its cursor */
	bool is_wanted;
	int64_t retry_us;
};

struct build {
	struct listed_index *of; /* NULL: none is in progress */
	struct key_scan *scan;
	struct key_page page;
	bool has_page, is_over;
	uint64_t version;   /* that the page is proposed for */
	uint64_t end_index; /* what was decided when the scan ended */
	int64_t propose_us;
};

struct indexes {
	struct listed_index *list; /* the tables with a target of events */
	size_t n;
	struct build build;
	struct value_buf cursor; /* of the build, as last read */
	struct barrier barrier;
};

static bool is_index_wanted(const struct reconcile_context *c,
			    const Synod__Definition__Table *t)
{
	for (size_t i = 1; i < t->n_sides; i++)
		if (compare_sides_recovery(c->spec, c->ports, t->id,
					   t->sides[i]->connection_id)
			    .kind == RECOVERY_INDEXED)
			return true;
	return false;
}

static void list_tables(struct indexes *x, const struct reconcile_context *c)
{
	x->list = mem_zero(c->host.tables->n + 1, sizeof *x->list);
	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct connector_table *t = &c->host.tables->list[i];

		if (t->side->origin && !t->is_two_way)
			x->list[x->n++] = (struct listed_index){
				.stored.table_id = t->table->id,
				.is_wanted = is_index_wanted(c, t->table)};
	}
}

static void read_indexes(const struct kv *kv, void *arg)
{
	struct indexes *x = arg;

	for (struct listed_index *l = x->list; l < x->list + x->n; l++) {
		l->stored = key_index_of(kv, l->stored.table_id);
		if (l == x->build.of)
			value_buf_set(&x->cursor, l->stored.cursor);
		l->stored.cursor = (struct bytes){0};
	}
}

static void propose_step(struct reconcile_context *c,
			 const struct key_index *index,
			 Synod__Command__KeyIndex__Step step,
			 const struct key_page *page)
{
	Synod__Command__KeyIndex body = SYNOD__COMMAND__KEY_INDEX__INIT;

	body.step = step;
	body.table_id = index->table_id;
	body.version = index->version;
	if (page) {
		body.keys = codec_lend(value_buf_view(&page->keys));
		body.cursor = codec_lend(value_buf_view(&page->last));
	}
	(void)context_propose(c, &body.base);
}

/* -- one scan -------------------------------------------------------------- */
static int start_scan(struct indexes *x, const struct reconcile_context *c,
		      struct err *e)
{
	struct build *b = &x->build;
	const uint32_t table_id = b->of->stored.table_id;
	const struct key_scan_spec spec = {
		.task = c->spec,
		.ports = c->ports,
		.table = task_tables_find(c->host.tables, table_id),
		.after = value_buf_view(&x->cursor)};

	b->version = b->of->stored.version;
	barrier_init(&x->barrier, catalog_table(c->spec->catalog, table_id),
		     catalog_bit(context_connection(c)));
	return spec.table ? key_scan_start(&spec, &b->scan, e) : ERR_NOTFOUND;
}

/* A row that went before the scan reached it is not listed. So the index is
 * complete only when the log has all deletes up to the end of the scan. */
static bool has_capture_caught_up(struct indexes *x,
				  struct reconcile_context *c)
{
	if (!x->build.end_index)
		x->build.end_index = context_decided(c);
	(void)barrier_step(&x->barrier, c);
	return barrier_has_passed(&x->barrier, x->build.end_index);
}

/* False: the index has changed otherwise than by this scan's page. */
static bool follow_state(struct indexes *x)
{
	struct build *b = &x->build;

	if (b->of->stored.state != KEY_INDEX_BUILDING)
		return false;
	if (!b->scan || b->of->stored.version == b->version)
		return true;
	if (!b->has_page || b->page.is_last ||
	    bytes_compare(value_buf_view(&x->cursor),
			  value_buf_view(&b->page.last)) != 0)
		return false;
	b->version = b->of->stored.version;
	b->has_page = false;
	b->propose_us = 0;
	return true;
}

static int step_build(struct indexes *x, struct reconcile_context *c,
		      struct err *e)
{
	const struct task_ports *p = c->ports;
	struct build *b = &x->build;
	int rc = b->scan ? 0 : start_scan(x, c, e);

	if (rc == 0)
		rc = b->has_page ? 1 : key_scan_poll(b->scan, &b->page, e);
	if (rc <= 0)
		return rc;
	b->has_page = true;
	if (context_now(c) < b->propose_us ||
	    (p->is_log_pinned && p->is_log_pinned(p->ctx)) ||
	    (b->page.is_last && !has_capture_caught_up(x, c)))
		return 0;
	b->propose_us = context_now(c) + INDEX_REPEAT_US;
	propose_step(c, &b->of->stored,
		     b->page.is_last ? SYNOD__COMMAND__KEY_INDEX__STEP__COMPLETE
				     : SYNOD__COMMAND__KEY_INDEX__STEP__ADD,
		     &b->page);
	return 0;
}

static void end_build(struct build *b)
{
	key_scan_free(b->scan);
	key_page_free(&b->page);
	*b = (struct build){0};
}

static void continue_build(struct indexes *x, struct reconcile_context *c)
{
	struct build *b = &x->build;
	struct err e = {0};

	b->is_over = b->is_over || !follow_state(x);
	if (!b->is_over && step_build(x, c, &e)) {
		const struct err_subject about = {
			.table_id = b->of->stored.table_id};

		if (!b->of->retry_us)
			task_event(
				c->ports, "key_scan_failed", &about,
				"%s: the key index of table %s stays incomplete until its keys can be read: %s",
				context_name(c), x->barrier.table->table->name,
				SCRUB(c->spec->catalog, &e));
		b->of->retry_us = context_now(c) + INDEX_RETRY_US;
		b->is_over = true;
	}
	/* A worker that is connecting cannot be interrupted. */
	if (b->is_over && key_scan_cancel(b->scan))
		end_build(b);
}

/* -- rounds ---------------------------------------------------------------- */
/* Listing all records of an API would use up its rate limit. */
static bool is_scan_due(const struct reconcile_context *c,
			const struct listed_index *l)
{
	return l->is_wanted && l->stored.state == KEY_INDEX_BUILDING &&
	       context_now(c) >= l->retry_us &&
	       !c->spec->connector->traits.uses_adapter;
}

static void choose_work(struct indexes *x, struct reconcile_context *c)
{
	size_t n_proposed = 0;

	for (struct listed_index *l = x->list; l < x->list + x->n; l++) {
		const bool exists = l->stored.state != KEY_INDEX_NONE;
		const Synod__Command__KeyIndex__Step step =
			exists ? SYNOD__COMMAND__KEY_INDEX__STEP__DISABLE
			       : SYNOD__COMMAND__KEY_INDEX__STEP__REBUILD;

		if (exists != l->is_wanted && n_proposed++ < INDEX_PROPOSALS)
			propose_step(c, &l->stored, step, NULL);
		else if (!x->build.of && is_scan_due(c, l))
			x->build.of = l;
	}
}

static void step_indexes(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;
	struct indexes *x = j->data;

	if (!c->ports->state || !c->ports->connector)
		return;
	if (!x->list)
		list_tables(x, c);
	if (x->n == 0 ||
	    c->ports->state(c->ports->ctx, read_indexes, x) < c->spec->epoch)
		return;
	if (x->build.of)
		continue_build(x, c);
	if (!x->build.of)
		choose_work(x, c);
}

static void end_index_round(struct reconcile_job *j)
{
	if (((struct indexes *)j->data)->build.of)
		j->due_us = context_now(j->context) + INDEX_LOOK_US;
}

static void clear_indexes(struct reconcile_job *j)
{
	struct indexes *x = j->data;

	end_build(&x->build);
	value_buf_free(&x->cursor);
	free(x->list);
}

const struct reconcile_cause cause_key_index = {
	.data_bytes = sizeof(struct indexes),
	.level = LEVEL_COMPLETE_LOG,
	.rest_us = RECONCILE_CHECK_US,
	.list = step_indexes,
	.end_round = end_index_round,
	.clear = clear_indexes,
};
