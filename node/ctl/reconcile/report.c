/* synodctl verify report: the recorded differences, with the values that the
 * sides have now. The cluster stores keys only, so a node reads each page of
 * rows again. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/reconcile.h"

enum { POLL_FIRST_MS = 10, POLL_MAX_MS = 250, NOTES_MAX = 20, PAGE_ROWS = 500 };

/* One page of one table. */
struct page {
	struct ctl *c;
	struct stop *stop;
	struct reconcile_report *report;
	const struct reconcile_table *table;
	Synod__Admin__ReconcileRequest request;
	struct link_answer recorded, values;
	bool has_values;
	uint64_t erasure_id; /* whose rows differ and are not listed; or 0 */
	/* Of all pages so far. Nodes give rows in the order of a hash, so they
	 * are sorted before they are shown. */
	struct reconcile_row *rows;
	size_t n_rows;
	Synod__Admin__Response **responses; /* that the rows borrow from */
	size_t n_responses;
};

/* -- rows ------------------------------------------------------------------ */

/* The row as it was read again; NULL: it was not, or it is equal now. */
static const Synod__Admin__Difference *
find_current(const struct page *p, const Synod__Admin__Difference *d)
{
	if (!p->has_values)
		return NULL;
	const Synod__Admin__ReconcileResponse *r =
		p->values.response->reconcile;

	for (size_t i = 0; i < r->n_rows; i++)
		if (bytes_compare((struct bytes){d->id.data, d->id.len},
				  (struct bytes){r->rows[i]->id.data,
						 r->rows[i]->id.len}) == 0)
			return r->rows[i];
	return NULL;
}

static void keep_response(struct page *p, struct link_answer *a)
{
	p->responses = mem_grow(p->responses,
				(p->n_responses + 1) * sizeof p->responses[0]);
	p->responses[p->n_responses++] = a->response;
	a->response = NULL;
}

static void keep_page(struct page *p)
{
	const Synod__Admin__ReconcileResponse *r =
		p->recorded.response->reconcile;

	p->rows = mem_grow(p->rows,
			   (p->n_rows + r->n_rows + 1) * sizeof p->rows[0]);
	for (size_t i = 0; i < r->n_rows; i++) {
		struct reconcile_row *row = &p->rows[p->n_rows++];

		*row = (struct reconcile_row){
			.sync = p->table->sync->name,
			.table = p->table->state->table,
			.recorded = r->rows[i],
			.current = find_current(p, r->rows[i])};
		if (!row->current)
			row->note =
				p->has_values ? "equal now" : "not read again";
	}
	keep_response(p, &p->recorded);
	if (p->has_values)
		keep_response(p, &p->values);
}

static int by_key(const void *left, const void *right)
{
	const struct reconcile_row *a = left, *b = right;

	return strverscmp(a->recorded->key, b->recorded->key);
}

static void put_kept_rows(struct page *p)
{
	if (p->n_rows)
		qsort(p->rows, p->n_rows, sizeof p->rows[0], by_key);
	for (size_t i = 0; i < p->n_rows; i++)
		reconcile_put_row(&p->c->output, &p->rows[i]);
	for (size_t i = 0; i < p->n_responses; i++)
		synod__admin__response__free_unpacked(p->responses[i], NULL);
	free(p->responses);
	free(p->rows);
}

void reconcile_put_unverified(struct output *o, const char *sync,
			      const Synod__Admin__TableVerification *v,
			      uint64_t request)
{
	const enum parity_state state = reconcile_state(v, request);
	Synod__Admin__Difference d;
	char reason[PARITY_REASON_MAX];

	synod__admin__difference__init(&d);
	if (o->format != OUTPUT_CSV || state == PARITY_EQUAL ||
	    state == PARITY_DIFFERS)
		return;
	d.kind = ctl_text(parity_name(state));
	reconcile_put_row(
		o, &(struct reconcile_row){.sync = sync,
					   .table = v->table,
					   .recorded = &d,
					   .note = parity_reason(v, reason)});
}

/* -- pages ----------------------------------------------------------------- */

static int check_page(struct link_answer *a)
{
	if (!a->e.code &&
	    a->response->body_case != SYNOD__ADMIN__RESPONSE__BODY_RECONCILE)
		err_set(&a->e, ERR_FORMAT,
			"the node sent an unexpected response; "
			"check that the versions of synodctl and synodd match");
	return a->e.code;
}

/* From the node that gave the page. */
static int read_values(struct page *p)
{
	Synod__Admin__ReconcileRequest body;
	struct link *link = &p->c->link;

	synod__admin__reconcile_request__init(&body);
	body.action = SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__VALUES;
	body.id = p->recorded.response->reconcile->id;
	for (int64_t ms = POLL_FIRST_MS;; ms += ms < POLL_MAX_MS ? ms / 2 : 0) {
		body.is_over = stop_wait(p->stop, ms);
		link_answer_clear(&p->values);
		link_call(link, link->current, &body.base,
			  (int)p->c->options.timeout_ms, &p->values);
		if (body.is_over)
			return err_set(&p->values.e, ERR_UNKNOWN_FATE,
				       "interrupted");
		if (check_page(&p->values) ||
		    p->values.response->reconcile->is_done)
			return p->values.e.code;
	}
}

static void keep_failure(struct reconcile_report *r,
			 const struct link_answer *a, const char *what)
{
	r->e = a->e;
	err_wrap(&r->e, what);
	memcpy(r->hint, a->hint, sizeof r->hint);
}

/* False: there is no page. If no node can read the values, this page and all
 * later ones are shown without them. */
static bool read_page(struct page *p)
{
	struct link *link = &p->c->link;

	p->has_values = false;
	for (size_t n_failed = 0;;) {
		p->request.without_values = p->report->e.code != 0;
		reconcile_ask(p->c, p->stop, &p->request, &p->recorded);
		if (check_page(&p->recorded)) {
			keep_failure(p->report, &p->recorded,
				     "the report is incomplete");
			return false;
		}
		if (p->recorded.response->reconcile->id == 0)
			return true;
		if (read_values(p) == 0) {
			p->has_values = !p->values.response->reconcile->is_cut;
			if (p->has_values || p->request.limit == 1)
				return true;
			p->request.limit /= 2;
		} else if (p->stop->is_asked || ++n_failed > link->n_ends) {
			keep_failure(p->report, &p->values,
				     "the rows could not be read again");
			return true;
		} else {
			link->current = (link->current + 1) % link->n_ends;
		}
	}
}

/* False: the rest of the report cannot be had. */
static bool put_table_rows(struct page *p)
{
	struct reconcile_report *report = p->report;
	Synod__Admin__ReconcileRequest *body = &p->request;
	bool is_read = true;

	synod__admin__reconcile_request__init(body);
	body->sync = p->table->sync->name;
	body->table = p->table->state->table;
	body->limit = PAGE_ROWS;
	while (report->n_shown < report->limit && !p->stop->is_asked) {
		if (body->limit > report->limit - report->n_shown)
			body->limit =
				(uint32_t)(report->limit - report->n_shown);
		is_read = read_page(p);
		if (!is_read)
			break;
		const Synod__Admin__ReconcileResponse *r =
			p->recorded.response->reconcile;

		p->erasure_id = r->erasure_id;
		keep_page(p);
		report->n_shown += r->n_rows;
		if (r->n_rows == 0 || r->cursor.len == 0)
			break;
		body->cursor = r->cursor;
	}
	put_kept_rows(p);
	link_answer_clear(&p->recorded);
	link_answer_clear(&p->values);
	return is_read;
}

static void note_erased_rows(struct ctl *c, const char *tables, uint64_t id)
{
	ctl_note(
		c,
		"a side still has erased rows of %s, which are neither listed nor repaired; "
		"see synodctl erasure show %" PRIu64,
		tables, id);
	ctl_note(
		c,
		"delete those rows on that side; "
		"to replicate one that must stay, delete it and insert it again there");
}

/* Returns true if an erasure explains differences that are not listed. */
static bool put_report(struct ctl *c, struct stop *stop,
		       const struct reconcile_tables *tables,
		       struct reconcile_report *r)
{
	struct output *o = &c->output;
	char erased_tables[256] = "";
	uint64_t erasure_id = 0;
	/* The role and the audit record must not depend on whether rows
	 * differ, so a page is asked for in any case. */
	bool is_read = true, has_asked = r->request != 0;

	for (size_t i = 0; i < tables->n; i++)
		r->n_differing += parity_differing(tables->list[i].state);
	reconcile_begin_rows(o);
	output_summary_number(o, "differing", r->n_differing);
	reconcile_put_tables(o, "tables", tables, r->request);
	if (output_is_table(o) && r->n_differing)
		(void)fputc('\n', o->file);
	for (size_t i = 0; i < tables->n; i++) {
		struct page p = {.c = c,
				 .stop = stop,
				 .report = r,
				 .table = &tables->list[i]};

		reconcile_put_unverified(o, p.table->sync->name, p.table->state,
					 r->request);
		if (!is_read ||
		    parity_state_of(p.table->state) == PARITY_NOT_SYNCED)
			continue;
		if (parity_differing(p.table->state) || !has_asked)
			is_read = put_table_rows(&p);
		has_asked = true;
		if (!p.erasure_id || !parity_differing(p.table->state))
			continue;
		phrase_add(erased_tables, sizeof erased_tables, "%s%s",
			   erasure_id ? ", " : "", p.table->state->table);
		erasure_id = p.erasure_id;
	}
	if (stop->is_asked)
		err_set(&r->e, ERR_UNKNOWN_FATE,
			"interrupted: the report is incomplete; run the command again");
	output_summary_number(o, "shown", r->n_shown);
	output_flush(o);
	if (erasure_id)
		note_erased_rows(c, erased_tables, erasure_id);
	return erasure_id != 0;
}

void reconcile_report(struct ctl *c, struct stop *stop,
		      const struct reconcile_tables *tables,
		      struct reconcile_report *r)
{
	(void)put_report(c, stop, tables, r);
}

size_t reconcile_note_unverified(struct ctl *c,
				 const struct reconcile_tables *t,
				 uint64_t request)
{
	char reason[PARITY_REASON_MAX];
	size_t n = 0;

	for (size_t i = 0; i < t->n; i++) {
		const Synod__Admin__TableVerification *v = t->list[i].state;
		const enum parity_state state = reconcile_state(v, request);

		if (state == PARITY_EQUAL || !parity_reason(v, reason)[0] ||
		    n++ >= NOTES_MAX)
			continue;
		ctl_note(c, "table %s (%s): %s", v->table, parity_name(state),
			 reason);
	}
	if (n > NOTES_MAX)
		ctl_note(c, "and %zu more: synodctl verify status",
			 n - NOTES_MAX);
	return n;
}

/* -- the command ----------------------------------------------------------- */

static int conclude_report(struct ctl *c, const struct reconcile_tables *t,
			   const struct reconcile_report *r, bool has_erased)
{
	const size_t n_unverified = reconcile_note_unverified(c, t, 0);

	if (r->e.code)
		return ctl_fail(c, &r->e, r->hint);
	if (r->n_differing == 0) {
		ctl_note(c, "no differences are recorded%s",
			 n_unverified ? ", but not everything is verified"
				      : "");
		return EXIT_DONE;
	}
	ctl_note(c, "%" PRIu64 " row%s", r->n_differing,
		 r->n_differing == 1 ? " differs" : "s differ");
	if (r->n_shown < r->n_differing)
		ctl_note(c, "%" PRIu64 " are shown: %s", r->n_shown,
			 r->n_shown == r->limit ? "--limit"
			 : has_erased
				 ? "the others are counted but not recorded"
				 : "the others are counted but not recorded; "
				   "a repair handles all of them");
	return EXIT_DONE;
}

static int run_verify_report(struct ctl *c)
{
	struct reconcile_report r = {
		.limit = c->options.limit ? c->options.limit : UINT64_MAX};
	struct reconcile_scope s;
	struct stop stop;

	if (stop_begin(&stop, &r.e))
		return ctl_fail(c, &r.e, NULL);
	int rc = reconcile_scope_read(c, &s);

	if (rc == 0) {
		const bool has_erased = put_report(c, &stop, &s.tables, &r);

		rc = conclude_report(c, &s.tables, &r, has_erased);
	}
	stop_end(&stop);
	reconcile_scope_clear(&s);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_LIMIT("show at most N rows (default: all)"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_verify_report = {
	.noun = "verify",
	.verb = "report",
	.former = {"reconcile", "report"},
	.args = "[SYNC]",
	.summary = "show the rows that differ between the sides",
	.when = "This command lists the differences that the last verification recorded. "
		"To verify now, use `verify run`.",
	.detail =
		"Prints one line for each differing field and for each side on which a row is missing. "
		"Values are read again from the databases; "
		"those of masked or hashed columns are withheld. "
		"NOTE names the row's dead letter or open conflict, "
		"or says that the row is equal now. "
		"In csv output, a table that is not verified has a line without a key. "
		"Exits with 0 whether or not rows differ.",
	.flags = flags,
	.examples = {"synodctl verify report stock",
		     "synodctl verify report stock --table items -o csv",
		     "synodctl verify report -o json"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/differences",
		  .args = "sync?",
		  .traits = API_WAITS | API_STREAMS},
	.result = {.rows = {&shape_difference},
		   .summary = reconcile_report_summary},
	.group = GROUP_VERIFY,
	.order = 260,
	.run = run_verify_report,
};

const struct result_member reconcile_report_summary[] = {
	{.name = "differing", .kind = COLUMN_NUMBER},
	{.name = "shown", .kind = COLUMN_NUMBER},
	{.name = "tables", .rows = {&shape_table_verification}},
	{0},
};
