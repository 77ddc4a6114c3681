/* A span is a log entry that refers to a range of rows in the source, which the
 * target copies directly (docs/internals/design/spans.md). If it cannot, the
 * task's status makes the capture send the rows through the log. */
#include "base/advice.h"
#include "base/check.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"

enum {
	SPAN_LOOK_US = 20 * 1000,
	/* The sessions for spans stay open this long for the next one. */
	SPAN_IDLE_US = 1000 * 1000,
	/* Entries for other targets that may separate two spans. */
	SPAN_AHEAD_ENTRIES = 256,
};

static const char span_hint[] =
	"no action is needed; "
	"the rows are loaded through the change log instead, which takes longer";

/* Reads the span's state from the replication position of its source. */
static enum span_state state_of_span(const struct apply *a, uint32_t source_id,
				     const struct apply_row *row)
{
	const struct connector *c = a->spec->connector;
	struct value_buf position = {0};

	if (!c->capture.span)
		return SPAN_GONE;
	task_position(a->ports, source_id, &position);
	enum span_state state =
		c->capture.span(value_buf_view(&position), row->change.table_id,
				row->values[0].bytes);
	value_buf_free(&position);
	return state;
}

static void end_spans(struct apply *a)
{
	const struct connector *c = a->spec->connector;

	if (a->handle && a->write->spans.is_open && c->apply.spans.end)
		c->apply.spans.end(a->handle);
	a->write->spans.is_open = false;
	a->write->spans.ahead = 0;
}

void span_before_write(struct apply *a)
{
	if (a->write->spans.ahead > a->applied)
		end_spans(a);
}

int64_t span_step(struct apply *a, int64_t wait_us)
{
	if (!a->write->spans.is_open)
		return wait_us;
	const int64_t left_us =
		a->write->spans.used_us + SPAN_IDLE_US - apply_now(a);

	if (left_us > 0)
		return left_us < wait_us ? left_us : wait_us;
	end_spans(a);
	return wait_us;
}

/* Finishes the span, whether or not its rows were copied. */
static void pass_span(struct apply *a)
{
	if (a->write->spans.refused)
		task_report(a->ports, NULL, NULL);
	a->write->spans.refused = 0;
	a->span_index = a->group.complete_index;
}

static int refuse_span(struct apply *a, const struct apply_row *row,
		       const struct err *why)
{
	struct err e;

	/* Any code makes the capture use the log. This one keeps health OK. */
	err_set(&e, ERR_BUSY,
		"could not copy table %s directly from its source: %.*s; "
		"using the change log instead",
		row->table->side->table, TASK_TEXT_MAX / 2,
		SCRUB(a->spec->catalog, why));
	end_spans(a);
	a->write->spans.refused = row->index;
	task_report(a->ports, &e, span_hint);
	return 0;
}

static bool is_held(const struct apply *a, const struct apply_row *row)
{
	return holding_is_pending(a, row->change.table_id, row->index) ||
	       task_tables_behind(&a->tables, row->change.table_id);
}

/* False, with the reason in e, if the target cannot read the span. */
static bool describe_span(struct apply *a, uint32_t source_id,
			  const struct apply_row *row, struct apply_span *out,
			  struct err *e)
{
	const struct catalog *catalog = a->spec->catalog;

	*out = (struct apply_span){
		.table = row->table,
		.source = a->spec->target,
		.source_side = catalog_side(
			catalog_table(catalog, row->change.table_id),
			source_id),
		.span = row->values[0].bytes,
		.to_index = row->index,
	};
	out->source.connection = catalog_connection(catalog, source_id);
	if (!out->source_side || !out->source.connection)
		err_set(e, ERR_SCHEMA,
			"the source connection was removed from the table's sync");
	else if (is_held(a, row))
		err_set(e, ERR_SCHEMA, "its delivery is held");
	else if (flags_restrict(a, row))
		err_set(e, ERR_SCHEMA, "a part of it is switched off");
	else if (erased_has_rows(a, row->change.table_id))
		err_set(e, ERR_SCHEMA, "its erased rows must be left out");
	else if (recorder_covers(a, row))
		err_set(e, ERR_SCHEMA,
			"the rows that it replaces must be journaled");
	else
		return true;
	return false;
}

static bool has_range(const struct apply_row *row)
{
	return row->values[0].state == VALUE_SET &&
	       row->values[0].type == VALUE_BYTES;
}

/* Returns 1 if the entry is a span for this target, 0 if it has nothing for
 * this target, and -1 otherwise. */
static int read_ahead(struct apply *a, const struct task_entry *entry,
		      struct apply_row *out)
{
	struct delivery_reader r;
	struct delivery d;
	struct err e = {0};
	int rc = entry->is_batch ? group_deliveries(a, entry, &r) : -1;

	while (rc == 0 && (rc = delivery_next(&r, &d)) > 0) {
		const struct connector_table *table =
			task_tables_find(&a->tables, d.change.table_id);

		rc = 0;
		if (!table)
			continue;
		if (d.change.op != CHANGE_SPAN ||
		    apply_row_decode(a, table, &d.change, out, &e) ||
		    !has_range(out))
			return -1;
		out->index = entry->index;
		return 1;
	}
	return rc ? -1 : 0;
}

/* This is only a forecast. The span goes through all phases when its turn
 * comes, and is not committed before that. */
static bool find_next_span(void *ctx, uint64_t after, struct apply_span *out)
{
	struct apply *a = ctx;
	struct task_entry entry;
	struct apply_row row;
	struct err e = {0};
	uint64_t upto = 0;
	int rc = 0;

	for (int i = 0; rc == 0 && i < SPAN_AHEAD_ENTRIES; i++) {
		if (gate_next_entry(a, after, &entry, &upto, &e) <= 0)
			return false;
		rc = read_ahead(a, &entry, &row);
		after = entry.index;
	}
	if (rc <= 0 ||
	    state_of_span(a, entry.source_id, &row) != SPAN_OFFERED ||
	    !describe_span(a, entry.source_id, &row, out, &e))
		return false;
	a->write->spans.ahead = row.index;
	return true;
}

static int copy_span(struct apply *a, const struct apply_row *row, uint64_t *n,
		     struct err *e)
{
	struct apply_span span;

	if (!describe_span(a, a->group.span_source, row, &span, e))
		return 1;
	span.from_index = a->applied;
	span.to_index = a->group.complete_index;
	span.next = find_next_span;
	span.ctx = a;
	const int rc =
		a->spec->connector->apply.spans.copy(a->handle, &span, n, e);

	a->write->spans.is_open = true;
	a->write->spans.used_us = apply_now(a);
	return rc;
}

/* Returns 1 if *n rows were written. Returns 0 with *wait_us if the span must
 * wait, or if its rows follow in the log instead. */
static int try_span(struct apply *a, uint64_t *n, int64_t *wait_us,
		    struct err *e)
{
	const struct apply_row *row = &a->group.rows[0];

	CHECK(a->group.n_complete == 1);
	*wait_us = 0;
	if (!has_range(row))
		return err_set(
			e, ERR_CORRUPT,
			"invalid row range in the initial load" ADVICE_BUG);
	switch (state_of_span(a, a->group.span_source, row)) {
	case SPAN_GONE:
		/* Another node could not copy it either. */
		return err_set(
			e, ERR_GAP,
			"the rows of table %s were copied directly from the source before the target reverted to an older state",
			row->table->side->table);
	case SPAN_VOID:
		end_spans(a);
		a->upto = a->group.complete_index;
		pass_span(a);
		group_begin(&a->group, a->upto);
		return 0;
	case SPAN_OFFERED:
		break;
	}
	*wait_us = SPAN_LOOK_US;
	if (a->write->spans.refused == row->index ||
	    (!is_held(a, row) && recorder_is_undecided(a, row)))
		return 0;
	int rc = copy_span(a, row, n, e);
	if (rc > 0)
		return refuse_span(a, row, e);
	if (rc < 0)
		return rc;
	pass_span(a);
	*wait_us = 0;
	return 1;
}

struct write_result write_copy_span(struct apply *a, struct err *e)
{
	const int64_t from_us = apply_now(a);
	int64_t wait_us = 0;
	uint64_t n = 0;
	const int rc = try_span(a, &n, &wait_us, e);

	if (rc == ERR_GAP && monitor_skip_log(a))
		return write_waits(0);
	if (rc < 0)
		return write_fails();
	if (rc > 0)
		write_end_group(a, n, from_us);
	return write_waits(wait_us);
}
