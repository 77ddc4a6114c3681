/* Cause: a column is nearly empty in its first full export, so the source needs
 * to know how many values the targets have in it
 * (connectors/interface/export.h). It compares and repairs nothing. A target
 * that cannot be read is skipped, because it must not hold up the others. */
#include "base/log.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/export.h"
#include "node/task/background.h"
#include "node/task/link_reader.h"
#include "node/task/reconcile/engine/context.h"
#include "proto/definition.pb-c.h"
#include "proto/held.h"
#include "proto/level.h"

enum { BASELINE_LOOK_US = 200 * 1000 };

struct value_count {
	struct background *worker; /* NULL: nothing is being counted */
	const struct catalog_table *table;
	struct link_readers readers;
	struct link_reader reader;
	size_t side;
	uint64_t n_rows, n_filled[CHANGE_VALUES_MAX]; /* of that side */
	struct export_baseline result;
};

static void count_row_values(void *ctx, const struct reader_row *row)
{
	struct value_count *x = ctx;

	x->n_rows++;
	for (size_t i = 0; row->values && i < row->n_values; i++)
		x->n_filled[i] += row->values[i].state == VALUE_SET &&
				  !held_is_empty(&row->values[i]);
}

/* Counts one page. The result is that of connector_read.next. */
static int count_page(struct value_count *x,
		      const Synod__Definition__Side *side, struct err *e)
{
	const struct connector *k = task_connector(
		x->readers.spec, x->readers.ports, side->connection_id);
	const struct reader_sink sink = {x, count_row_values};
	struct link_reader *r = &x->reader;

	if (!side->is_target || !k || !k->read.open)
		return 0;
	if (!r->all && (link_reader_open(r, &x->readers, x->table, side, e) ||
			link_reader_connect(r, e)))
		return e->code;
	return r->spec.connector->read.next(r->handle, COMPARE_ROWS, &sink, e);
}

static int step_count(void *ctx, int64_t *wait_us, struct err *e)
{
	struct value_count *x = ctx;
	const Synod__Definition__Table *t = x->table->table;
	struct err why = {0};
	const int rc = count_page(x, t->sides[x->side], &why);

	*wait_us = 0;
	if (rc > 0)
		return BACKGROUND_RUNNING;
	if (rc < 0)
		log_event(LOG_WARN, "export_unchecked", "table=%s why=%s",
			  LOG_Q(t->name), LOG_Q(SCRUB(NULL, &why)));
	link_reader_close(&x->reader);
	for (size_t i = 0; i < t->n_fields; i++) {
		if (x->n_filled[i] > x->result.n_filled[i]) {
			x->result.n_filled[i] = x->n_filled[i];
			x->result.n_rows[i] = x->n_rows;
		}
		x->n_filled[i] = 0;
	}
	x->n_rows = 0;
	return ++x->side < t->n_sides ? BACKGROUND_RUNNING : 0;
}

static void interrupt_count(void *ctx)
{
	link_readers_stop(&((struct value_count *)ctx)->readers);
}

static void clear_count(struct reconcile_job *j)
{
	struct value_count *x = j->data;

	if (!x->table)
		return;
	background_stop(x->worker);
	link_reader_close(&x->reader);
	link_readers_clear(&x->readers);
	*x = (struct value_count){0};
}

static void start_count(struct reconcile_job *j, uint32_t table_id)
{
	const struct reconcile_context *c = j->context;
	struct value_count *x = j->data;
	const struct background_spec worker = {.ports = c->ports,
					       .is_inline = c->spec->is_inline,
					       .ctx = x,
					       .step = step_count,
					       .interrupt = interrupt_count};

	x->table = catalog_table(c->spec->catalog, table_id);
	x->result.table_id = table_id;
	x->result.is_counted = true;
	link_readers_init(&x->readers, c->spec, c->ports);
	if (background_start(&worker, &x->worker, &j->error))
		clear_count(j);
}

static void serve_baseline(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const struct connector_exports *source =
		c->spec->connector->capture.exports;
	struct export_baseline *b = source ? source->baseline(c->handle) : NULL;
	struct value_count *x = j->data;

	if (!b || !b->is_wanted ||
	    (x->table && x->table->table->id != b->table_id)) {
		clear_count(j);
	} else if (!x->worker) {
		start_count(j, b->table_id);
	} else if (background_poll(x->worker, &j->error) == 0) {
		*b = x->result;
		clear_count(j);
	}
}

const struct reconcile_cause cause_first_export = {
	.data_bytes = sizeof(struct value_count),
	.level = LEVEL_FILES,
	.rest_us = BASELINE_LOOK_US,
	.list = serve_baseline,
	.clear = clear_count,
};
