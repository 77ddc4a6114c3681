/* Polls a connector that writes a group in the background (apply.poll). Such a
 * target has no transactions, so rows that it has written stay written,
 * whatever happens to the others. */
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"

enum { AWAIT_MS = 100, AWAIT_AGAIN_US = 1000 };

/* These codes would restart a group that is partly written, or make a dead
 * letter wait for an automatic replay that this connector does not support. */
static void simplify_codes(const struct apply *a, struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++) {
		struct apply_reject *r = &rejects->list[i];

		r->is_remembered = false;
		if (r->code == ERR_RULE ||
		    (!a->spec->connector->apply.references.list_dependencies &&
		     (r->code == ERR_NOTFOUND || r->code == ERR_BUSY)))
			r->code = ERR_DATA;
	}
}

/* ERR_NOTFOUND must not block the task, because that would mean that the log is
 * too short, and the task would be reassigned. */
static void report_obstacle(struct apply *a, const struct err *e)
{
	struct err *told = &a->write->obstacle;

	if (e->code == told->code &&
	    (!e->code || strcmp(e->text, told->text) == 0))
		return;
	*told = *e;
	if (e->code == 0)
		task_report(a->ports, NULL, NULL);
	else
		a->ports->report(a->ports->ctx,
				 e->code == ERR_NOTFOUND
					 ? TASK_RETRYING
					 : task_state_hindered(e->code),
				 e, task_hint(e));
}

/* Returns true while the journal lacks records that the target has offered. */
static bool is_journaling(struct apply *a)
{
	struct err e = {0};
	const int rc = recorder_send(a, &e);

	/* Reopening the target would read the same records again and again. */
	if (rc < 0)
		report_obstacle(a, &e);
	return rc != 0;
}

/* Was the record offered only because of a backfill, and has no value that the
 * backfill needs? During its own load, an API offers records unasked. */
static bool is_needless(struct apply *a, const struct apply_reject *offer)
{
	const struct apply_row *row = &a->sent[offer->row];
	uint64_t index = 0;

	return row->wants_replaced && !recorder_covers(a, row) &&
	       !overwrite_replaces_unread(a, row,
					  value_buf_view(&offer->existing)) &&
	       task_has_loaded(a->spec, a->ports, apply_connection(a),
			       row->change.table_id, &index);
}

static void drop_needless_offers(struct apply *a, struct apply_rejects *offers)
{
	size_t n = 0;

	for (size_t i = 0; i < offers->n; i++)
		if (is_needless(a, &offers->list[i]))
			value_buf_free(&offers->list[i].existing);
		else
			offers->list[n++] = offers->list[i];
	offers->n = n;
}

/* Returns like target_write(), or 1 while the group is still being written. */
static int poll_connector(struct apply *a, struct apply_rejects *rejects,
			  struct err *e)
{
	const size_t n = a->write->attempt.group.n;
	bool *is_written = mem_zero(n + 1, sizeof *is_written);
	int rc = a->spec->connector->apply.poll(
		a->handle, a->spec->is_inline ? 0 : AWAIT_MS, is_written,
		rejects, e);

	if (rc == ERR_DATA)
		group_exclude_written(a, is_written, n);
	free(is_written);
	if (rc == APPLY_PROGRESSING || rc == ERR_DATA)
		apply_note_progress(a);
	if (rc > 0) {
		report_obstacle(a, e);
		if (e->code)
			breaker_hindered(a, e);
		else
			stall_note_wait(&a->stall, apply_now(a));
		target_narrow_cleared(a, rejects);
		drop_needless_offers(a, rejects);
		rc = recorder_take(a, rejects, e);
		apply_rejects_clear(rejects);
		return rc ? rc : 1;
	}
	a->write->flight = FLIGHT_NONE;
	if (rc == 0 || rc == ERR_DATA)
		report_obstacle(a, &(struct err){0});
	if (rc == 0)
		durability_adapter_wrote(a);
	simplify_codes(a, rejects);
	target_narrow_rejects(a, rejects);
	return rc;
}

struct write_result async_step(struct apply *a, struct err *e)
{
	struct apply_rejects rejects = {0};

	if (is_journaling(a))
		return write_waits(APPLY_WAIT_US);
	const int rc = poll_connector(a, &rejects, e);

	if (rc <= 0)
		return write_take_answer(a, rc, &rejects, e);
	/* On a thread of its own, the connector has already waited. */
	return write_waits(a->spec->is_inline ? APPLY_WAIT_US : AWAIT_AGAIN_US);
}
