#include "node/ctl/reconcile/diff_poller.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/phrase.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/diff/diff.h"

enum { DIFF_POLL_FIRST_MS = 5, DIFF_POLL_MAX_MS = 50, DIFF_NOTES_MAX = 20 };
/* A node keeps a comparison for LIMIT_COMPARE_QUIET_MS without being polled. */
enum { DIFF_RETRY_MS = 1000, DIFF_RETRIES_MAX = 20 };

/* -- pages ----------------------------------------------------------------- */
/* Presents the progress of an unpaged comparison as a page without rows. */
static const Synod__Admin__DiffResponse *progress_page(struct diff_poller *d)
{
	const Synod__Admin__CompareResponse *r = d->answer.response->compare;
	Synod__Admin__DiffResponse *page = &d->local_page;

	CHECK(!d->local);
	synod__admin__diff_response__init(page);
	page->id = r->id;
	page->is_done = r->is_done;
	page->table = r->table;
	page->n_read = r->n_read;
	page->n_estimate = r->n_estimate;
	return page;
}

/* Only the first request may go to any node. */
static int ask_node(struct diff_poller *d)
{
	struct link *link = &d->c->link;
	const int timeout_ms = (int)d->c->options.timeout_ms;

	link_answer_clear(&d->answer);
	if (*d->id ? link_call(link, link->current, d->request, timeout_ms,
			       &d->answer)
		   : link_call_any(link, d->request, timeout_ms, &d->answer))
		return d->answer.e.code;
	if (d->answer.response->body_case !=
	    (d->is_unpaged ? SYNOD__ADMIN__RESPONSE__BODY_COMPARE
			   : SYNOD__ADMIN__RESPONSE__BODY_DIFF))
		return err_set(
			&d->answer.e, ERR_FORMAT,
			"the node sent an unexpected response; "
			"check that the versions of synodctl and synodd match");
	d->page = d->is_unpaged ? progress_page(d) : d->answer.response->diff;
	d->n_unanswered = 0;
	*d->id = d->page->id;
	return 0;
}

int diff_poller_next(struct diff_poller *d)
{
	if (!d->local)
		return ask_node(d);
	d->page = &d->local_page;
	return diff_poll(d->local, &d->local_page, &d->answer.e);
}

static void clear_diff_progress(struct diff_poller *d)
{
	if (d->has_progress)
		(void)fputs("\r\033[K", d->c->world->err);
	d->has_progress = false;
}

static void show_diff_progress(struct diff_poller *d)
{
	const Synod__Admin__DiffResponse *r = d->page;
	FILE *err = d->c->world->err;

	if (!d->c->world->is_in_tty || d->c->options.is_quiet || !r->table[0] ||
	    d->observer)
		return;
	(void)fprintf(err, "\r\033[K%s: %" PRIu64 " rows read", r->table,
		      r->n_read);
	if (r->n_estimate > r->n_read)
		(void)fprintf(err, " of about %" PRIu64, r->n_estimate);
	(void)fflush(err);
	d->has_progress = true;
}

static void put_diff_rows(struct diff_poller *d)
{
	const Synod__Admin__DiffResponse *r = d->page;

	if (r->n_rows)
		clear_diff_progress(d);
	for (size_t i = 0; i < r->n_rows; i++)
		reconcile_put_row(&d->c->output,
				  &(struct reconcile_row){
					  .sync = r->rows[i]->sync,
					  .table = r->rows[i]->table,
					  .recorded = r->rows[i]->difference,
					  .current = r->rows[i]->difference,
					  .note = r->rows[i]->note[0]
							  ? r->rows[i]->note
							  : NULL});
	d->n_shown += r->n_rows;
}

/* Returns whether to repeat the request that failed. The node sends each page
 * only once, so repeating a paged request could skip or duplicate rows. */
static bool prepare_retry(struct diff_poller *d)
{
	struct link *link = &d->c->link;
	const int code = d->answer.e.code;

	if (!d->is_unpaged)
		return false;
	if (d->answer.is_local)
		return *d->id && ++d->n_unanswered < DIFF_RETRIES_MAX;
	if ((code != ERR_NETWORK && code != ERR_TIMEOUT) ||
	    ++d->n_refused >= link->n_ends)
		return false;
	/* Another node may reach the side that this one cannot. */
	ctl_detail(d->c, "%s; trying the next endpoint", d->answer.e.text);
	*d->id = 0;
	link->current = (link->current + 1) % link->n_ends;
	return true;
}

int diff_poller_follow(struct diff_poller *d, struct stop *stop, int rc)
{
	int64_t wait_ms = DIFF_POLL_FIRST_MS;

	for (; rc == 0 || prepare_retry(d); rc = diff_poller_next(d)) {
		if (rc == 0) {
			put_diff_rows(d);
			if (d->observer)
				d->observer->see(d->observer->ctx,
						 d->answer.response->compare);
			if (d->page->is_done)
				break;
			show_diff_progress(d);
			if (d->page->n_rows)
				wait_ms = DIFF_POLL_FIRST_MS;
			else if (wait_ms < DIFF_POLL_MAX_MS)
				wait_ms += wait_ms / 2;
		}
		if (!stop_wait(stop, rc && *d->id ? DIFF_RETRY_MS : wait_ms))
			continue;
		*d->is_over = true;
		if (!d->local)
			(void)ask_node(d);
		clear_diff_progress(d);
		return ctl_error(d->c, ERR_UNKNOWN_FATE, NULL,
				 "interrupted: the comparison is incomplete; "
				 "run the command again");
	}
	clear_diff_progress(d);
	return rc ? ctl_fail(d->c, &d->answer.e, d->answer.hint) : 0;
}

/* -- the result ------------------------------------------------------------ */
struct cell diff_poller_count(const Synod__Admin__TableVerification *v,
			      uint64_t n)
{
	return v->failure[0] && n == 0 ? cell_none() : cell_number(n);
}

struct diff_totals {
	uint64_t n_differing, n_moving, n_unknown;
	size_t n_failed, n_loading, n_partial;
};

static bool is_table_loading(const Synod__Admin__TableVerification *v)
{
	return v->obstacle ==
	       SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LOADING;
}

static struct diff_totals add_up_tables(const Synod__Admin__DiffResponse *r)
{
	struct diff_totals sum = {0};

	for (size_t i = 0; i < r->n_tables; i++) {
		const Synod__Admin__DiffTable *t = r->tables[i];

		sum.n_differing += parity_differing(t->state);
		sum.n_moving += t->state->n_moving;
		sum.n_unknown += t->shadow ? t->shadow->n_unknown : 0;
		sum.n_failed += t->state->failure[0] != '\0';
		sum.n_loading += t->shadow && is_table_loading(t->state);
		sum.n_partial += t->n_skipped > 0;
	}
	return sum;
}

void diff_poller_end_rows(struct diff_poller *d)
{
	const Synod__Admin__DiffResponse *r = d->page;
	struct output *o = &d->c->output;

	for (size_t i = 0; i < r->n_tables; i++)
		reconcile_put_unverified(o, r->tables[i]->sync,
					 r->tables[i]->state, 0);
	if (output_is_table(o) && d->n_shown)
		(void)fputc('\n', o->file);
	output_summary_number(o, "differing", add_up_tables(r).n_differing);
	output_summary_number(o, "shown", d->n_shown);
	output_flush(o);
}

static void note_not_compared(struct diff_poller *d)
{
	const Synod__Admin__DiffResponse *r = d->page;
	size_t n = 0;

	for (size_t i = 0; i < r->n_tables; i++) {
		const Synod__Admin__DiffTable *t = r->tables[i];
		const bool has_failed = t->state->failure[0];

		if ((!has_failed && !t->n_skipped) || n++ >= DIFF_NOTES_MAX)
			continue;
		char *skipped = phrase_join(t->skipped, t->n_skipped, ", ");

		if (has_failed)
			ctl_note(d->c, "table %s was not compared: %s",
				 t->state->table, t->state->failure);
		else
			ctl_note(d->c, "table %s: column%s not compared: %s",
				 t->state->table, phrase_s(t->n_skipped),
				 skipped);
		free(skipped);
	}
	if (n > DIFF_NOTES_MAX)
		ctl_note(d->c, "and %zu more tables: -o json lists all",
			 n - DIFF_NOTES_MAX);
}

int diff_poller_report_different(struct ctl *c, uint64_t n_rows, bool has_more)
{
	ctl_note(c, "%" PRIu64 " row%s%s", n_rows,
		 n_rows == 1 ? " differs" : "s differ",
		 has_more ? "; raise --limit to show more" : "");
	return EXIT_DIFFERENT;
}

int diff_poller_conclude(struct diff_poller *d, const char *equal)
{
	struct ctl *c = d->c;
	const struct diff_totals sum = add_up_tables(d->page);

	note_not_compared(d);
	if (sum.n_differing)
		return diff_poller_report_different(
			c, sum.n_differing,
			d->n_shown < sum.n_differing + sum.n_unknown);
	if (sum.n_failed && sum.n_failed == sum.n_loading)
		return ctl_error(
			c, ERR_BUSY,
			"no repair is needed; "
			"run the report after the first run of the job that follows the load",
			"%zu table%s cannot be compared until the load or resynchronization has ended",
			sum.n_failed, phrase_s(sum.n_failed));
	if (sum.n_failed)
		return ctl_error(
			c, ERR_SCHEMA, NULL,
			"%zu table%s could not be compared; "
			"fix the errors shown above and run the command again",
			sum.n_failed, phrase_s(sum.n_failed));
	if (sum.n_moving)
		return ctl_pending(c, "try again when fewer rows are changing",
				   "%" PRIu64
				   " row%s changed too often to compare",
				   sum.n_moving, phrase_s(sum.n_moving));
	if (sum.n_unknown)
		return ctl_pending(
			c,
			"run the report again right after the job's next run",
			"%" PRIu64 " row%s could not be compared",
			sum.n_unknown, phrase_s(sum.n_unknown));
	ctl_note(c, "%s%s", equal,
		 sum.n_partial ? " in the columns that were compared" : "");
	return EXIT_DONE;
}
