/* synodctl replicate: the comparison after the load, and the cutover. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/reconcile/compare_view.h"
#include "node/ctl/replicate/replicate.h"
#include "node/ctl/sync_cutover.h"

enum { DEAD_LETTERS_SHOWN = 5 };

static const struct column columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};

/* They are the usual cause of a difference. */
static void show_dead_letters(struct replicate *r)
{
	Synod__Admin__LettersRequest body;
	struct link_answer a = {0};

	synod__admin__letters_request__init(&body);
	body.sync = ctl_text(REPLICATE_SYNC);
	body.count = DEAD_LETTERS_SHOWN;
	if (link_call_any(&r->c->link, &body.base, ctl_timeout_ms(r->c, 0),
			  &a) == 0 &&
	    a.response->body_case == SYNOD__ADMIN__RESPONSE__BODY_LETTERS)
		for (size_t i = 0; i < a.response->letters->n_letters; i++) {
			const Synod__Admin__LetterInfo *l =
				a.response->letters->letters[i];

			replicate_say(
				r, "warning: the %s rejected row %s of %s: %s",
				l->connection, l->key, l->table, l->text);
		}
	link_answer_clear(&a);
}

/* Returns the number of rows that differ. */
static uint64_t show_comparison(struct replicate *r,
				const Synod__Admin__CompareResponse *result)
{
	struct output *out = &r->c->output;
	struct name_list unequal = {0};
	uint64_t n_rows = 0, n_differing = 0, n_moving = 0;

	output_begin(out, columns, N_OF(columns));
	for (size_t i = 0; i < result->n_tables; i++) {
		const Synod__Admin__CompareTable *t = result->tables[i];
		const uint64_t n = t->n_sides ? t->sides[0]->n_rows : 0;
		const char *state = t->problem[0]    ? "unverified"
				    : t->n_differing ? "different"
				    : t->n_moving    ? "changing"
						     : "equal";

		output_row(out,
			   (struct cell[N_OF(columns)]){
				   cell_text(t->name), cell_text(state),
				   cell_number(n), cell_number(t->n_differing),
				   cell_filled(t->problem)});
		n_rows += n;
		n_differing += t->n_differing;
		n_moving += t->n_moving;
		if (t->problem[0] || t->n_differing)
			name_list_add(&unequal, t->name, &r->arena);
	}
	output_flush(out);
	(void)fflush(out->file);
	if (unequal.n) {
		replicate_say(r, "warning: not verified as equal: %s",
			      replicate_list(r, unequal));
		show_dead_letters(r);
	} else {
		replicate_say(
			r,
			"Verified %" PRIu64 " row%s in %zu table%s: equal%s.",
			n_rows, phrase_s(n_rows), result->n_tables,
			phrase_s(result->n_tables),
			n_moving ? ", except for rows that kept changing" : "");
	}
	return n_differing;
}

int replicate_verify(struct replicate *r)
{
	struct link_answer answer = {0};
	struct stop stop;

	if (stop_begin(&stop, &answer.e))
		return ctl_fail(r->c, &answer.e, NULL);
	replicate_say(r, "Comparing all rows.");
	if (compare_view_fetch(r->c, REPLICATE_SYNC, &stop, &answer) == 0)
		(void)show_comparison(r, answer.response->compare);
	else
		replicate_say(r, "warning: not verified: %s",
			      r->c->failure.text);
	r->c->failure = (struct ctl_failure){0};
	stop_end(&stop);
	link_answer_clear(&answer);
	return 0;
}

/* -- the cutover ----------------------------------------------------------- */
static void show_missing(struct replicate *r,
			 const Synod__Admin__CutoverResponse *result)
{
	json_t *missing = json_array();

	for (size_t i = 0; i < result->n_items; i++) {
		const Synod__Admin__CutoverItem *item = result->items[i];

		if (strcmp(item->status, "missing") != 0)
			continue;
		if (json_array_size(missing) == 0)
			replicate_say(
				r,
				"Not copied; create what the application needs:");
		if (r->c->options.is_verbose)
			replicate_say(r, "  %s: %s", item->object, item->text);
		else
			replicate_say(r, "  %s", item->object);
		json_array_append_new(missing, output_string(item->object));
	}
	output_summary(&r->c->output, "missing", missing);
}

/* Otherwise the application's first queries are planned without statistics. */
static void analyze_target(struct replicate *r)
{
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	struct connector_statement analyze = {.sql = "ANALYZE (SKIP_LOCKED)",
					      .mode = STATEMENT_ONLINE};

	if (side->url.kind->kind == NATIVE_POSTGRES)
		replicate_run_sql(r, side, &analyze, 1);
	if (analyze.code)
		replicate_say(r, "warning: ANALYZE failed in the target: %s",
			      analyze.why);
}

static bool has_moving_rows(const Synod__Admin__Response *comparison)
{
	for (size_t i = 0; comparison && i < comparison->compare->n_tables; i++)
		if (comparison->compare->tables[i]->n_moving)
			return true;
	return false;
}

static int cut_over_when_quiet(struct replicate *r,
			       struct cutover_result *result)
{
	struct ctl *c = r->c;
	const bool is_quiet = c->options.is_quiet;

	for (bool is_first = true;; is_first = false) {
		c->options.is_quiet = true;
		int rc = sync_cutover_run(c, REPLICATE_SYNC, result);

		c->options.is_quiet = is_quiet;
		if (rc != EXIT_CHANGED && rc != EXIT_PENDING &&
		    !has_moving_rows(result->comparison))
			return rc;
		if (is_first)
			replicate_say(
				r,
				"The source is still being written. "
				"Streaming changes until you stop its applications.");
		c->failure = (struct ctl_failure){0};
		sync_cutover_clear(result);
		rc = rc == EXIT_PENDING ? replicate_catch_up(r) : 0;
		if (rc)
			return rc;
	}
}

int replicate_cut_over(struct replicate *r)
{
	struct cutover_result result = {0};

	replicate_say(
		r,
		"Checking that the source is quiet, and comparing all rows.");
	int rc = cut_over_when_quiet(r, &result);

	if (result.comparison && show_comparison(r, result.comparison->compare))
		rc = EXIT_DIFFERENT;
	if (rc) {
		(void)snprintf(r->c->failure.hint, sizeof r->c->failure.hint,
			       "%s", REPLICATE_RETRY_HINT);
	} else {
		show_missing(r, result.objects->cutover);
		analyze_target(r);
		json_object_set_new(r->state, "is_cut_over", json_true());
	}
	sync_cutover_clear(&result);
	return rc;
}
