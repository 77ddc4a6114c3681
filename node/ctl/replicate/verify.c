/* synodctl replicate: the comparison after the load, and the cutover. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/overview.h"
#include "node/ctl/reconcile/compare_view.h"
#include "node/ctl/replicate/lake.h"
#include "node/ctl/replicate/table_copy.h"
#include "node/ctl/replicate/target_schema.h"
#include "node/ctl/sync_cutover.h"

enum { DEAD_LETTERS_SHOWN = 5, COPY_PAUSE_MS = 5000, LAKE_QUIET_MS = 2000 };

static const struct column columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};

/* The rows of a table whose keys cannot be read share one dead letter. */
static void show_dead_letter(struct replicate *r,
			     const Synod__Admin__LetterInfo *l)
{
	const char *row =
		l->key[0] ? REPLICATE_TEXT(r, "row %s", l->key) : "a row";

	if (strcmp(l->op, "unread") == 0)
		replicate_say(
			r,
			"warning: %s of %s could not be read from the %s: %s",
			l->key[0] ? row : "at least one row", l->table,
			l->connection, l->text);
	else
		replicate_say(r, "warning: the %s rejected %s of %s: %s",
			      l->connection, row, l->table, l->text);
}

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
		for (size_t i = 0; i < a.response->letters->n_letters; i++)
			show_dead_letter(r, a.response->letters->letters[i]);
	link_answer_clear(&a);
}

/* On a terminal, the summary stands for the tables that are equal. */
static void put_table_row(struct replicate *r, const struct cell *cells,
			  bool is_equal)
{
	if (!is_equal || !output_is_table(&r->c->output) ||
	    r->c->options.is_verbose)
		output_row(&r->c->output, cells);
}

static void show_copied(struct replicate *r, struct copied_tables copied,
			uint64_t *n_rows, struct name_list *unequal)
{
	for (size_t i = 0; i < copied.n; i++) {
		const struct copied_table *t = &copied.list[i];

		put_table_row(
			r,
			(struct cell[N_OF(columns)]){
				cell_text(t->name),
				cell_text(t->problem ? "unverified" : "equal"),
				cell_number(t->n_rows), cell_number(0),
				cell_filled(t->problem ? t->problem : "")},
			!t->problem);
		*n_rows += t->n_rows;
		if (t->problem)
			name_list_add(unequal, t->name, &r->arena);
	}
}

/* Returns the number of rows that differ. */
static uint64_t show_comparison(struct replicate *r,
				const Synod__Admin__CompareResponse *result,
				struct copied_tables copied)
{
	struct output *out = &r->c->output;
	struct name_list unequal = {0};
	uint64_t n_rows = 0, n_differing = 0, n_moving = 0;
	size_t n_tables = copied.n;

	output_begin(out, columns, N_OF(columns));
	for (size_t i = 0; i < result->n_tables; i++) {
		const Synod__Admin__CompareTable *t = result->tables[i];

		/* It has been announced, and is copied at the cutover. */
		if (t->is_left_out)
			continue;
		n_tables++;
		const uint64_t n = t->n_sides ? t->sides[0]->n_rows : 0;
		const char *state = t->problem[0]    ? "unverified"
				    : t->n_differing ? "different"
				    : t->n_moving    ? "changing"
						     : "equal";

		put_table_row(
			r,
			(struct cell[N_OF(columns)]){
				cell_text(t->name), cell_text(state),
				cell_number(n), cell_number(t->n_differing),
				cell_filled(t->problem[0] ? t->problem
							  : t->violation)},
			strcmp(state, "equal") == 0 && !t->violation[0]);
		n_rows += n;
		n_differing += t->n_differing;
		n_moving += t->n_moving;
		if (t->problem[0] || t->n_differing)
			name_list_add(&unequal, t->name, &r->arena);
	}
	show_copied(r, copied, &n_rows, &unequal);
	output_flush(out);
	(void)fflush(out->file);
	if (unequal.n) {
		replicate_say(r, "warning: not verified as equal: %s",
			      replicate_list(r, unequal));
		if (r->has_sync && !r->is_interrupted)
			show_dead_letters(r);
	} else {
		replicate_say(
			r,
			"Verified %" PRIu64 " row%s in %zu table%s: equal%s.",
			n_rows, phrase_s(n_rows), n_tables, phrase_s(n_tables),
			n_moving ? ", except for rows that kept changing" : "");
	}
	return n_differing;
}

/* -- the rounds of a verification ------------------------------------------ */
/* The context of the cutover's hook. */
struct final_copy {
	struct replicate *r;
	struct copied_tables copied;
	struct phase_meter meter;
	bool has_unread; /* the source has dead letters */
};

static void say_sentence(void *ctx, const char *text)
{
	replicate_say(((struct final_copy *)ctx)->r, "%c%s.",
		      toupper((unsigned char)text[0]), text + 1);
}

/* Both sides' rows are counted, and tables that have not begun have no
 * estimate. */
static void show_compared(void *ctx, const Synod__Admin__CompareResponse *p)
{
	struct final_copy *f = ctx;
	const bool is_first_pass = p->round && !p->round->n_keys;
	const uint64_t n_estimate = p->n_estimate / 2;

	const uint64_t n_all = is_first_pass && f->r->n_loaded > n_estimate
				       ? f->r->n_loaded
				       : n_estimate;

	replicate_show_phase(
		f->r, &f->meter,
		(struct phase_state){"Comparing", p->n_read / 2, n_all, true});
}

static struct cutover new_cutover(struct final_copy *f)
{
	struct cutover x = {
		.c = f->r->c,
		.hook = {.ctx = f, .say = say_sentence, .show = show_compared},
		.is_full = f->r->c->options.own[REPLICATE_FULL].is_on,
		.is_patient = true};

	cutover_init(&x, REPLICATE_SYNC);
	return x;
}

static int compare_all_rows(struct cutover *x)
{
	const struct compare_observer observer = {show_compared, x->hook.ctx};
	Synod__Admin__CompareRequest request;
	struct link_answer answer = {0};

	synod__admin__compare_request__init(&request);
	request.sync = x->body.sync;
	say_sentence(x->hook.ctx, "comparing all rows");
	const int rc =
		compare_view_fetch(x->c, request, &observer, &x->stop, &answer);

	if (rc)
		link_answer_clear(&answer);
	synod__admin__response__free_unpacked(x->comparison, NULL);
	x->comparison = answer.response;
	return rc;
}

int replicate_verify(struct replicate *r)
{
	struct final_copy f = {.r = r};
	struct cutover x = new_cutover(&f);
	struct err e = {0};

	if (stop_begin(&x.stop, &e))
		return ctl_fail(r->c, &e, NULL);
	if (r->c->options.is_two_way || lake_is_target(r) ? compare_all_rows(&x)
							  : cutover_compare(&x))
		replicate_say(r, "warning: not verified: %s",
			      r->c->failure.text);
	else
		(void)show_comparison(r, x.comparison->compare, f.copied);
	r->c->failure = (struct ctl_failure){0};
	stop_end(&x.stop);
	sync_cutover_clear(&x);
	return 0;
}

/* -- the cutover ----------------------------------------------------------- */
static struct name_list
list_unstreamed(struct replicate *r,
		const Synod__Admin__CompareResponse *verified)
{
	struct name_list streamed = {0}, others = {0};

	for (size_t i = 0; i < verified->n_tables; i++) {
		const char *table =
			replicate_find_table(r, verified->tables[i]->name);

		if (table && !verified->tables[i]->is_left_out)
			name_list_add(&streamed, table, &r->arena);
	}
	for (size_t i = 0; i < r->tables.n; i++)
		if (!name_list_has(streamed, r->tables.names[i]))
			name_list_add(&others, r->tables.names[i], &r->arena);
	return others;
}

static struct name_list omit_proxies(struct replicate *r,
				     struct name_list tables)
{
	struct name_list stored = {0};

	for (size_t i = 0; i < tables.n; i++)
		if (!name_list_has(r->proxy_tables, tables.names[i]))
			name_list_add(&stored, tables.names[i], &r->arena);
	return stored;
}

/* Creates those that the source has gained since the start, and records that
 * the rows in all of them are the command's own from now on. */
static int prepare_tables(struct replicate *r, struct name_list *tables)
{
	json_t *copied = replicate_state_object(r, "copied_tables");
	struct target_schema schema;

	r->unstreamed = *tables;
	int rc = target_schema_refresh(r, &schema);

	if (rc == 0 && surplus_drop_outdated(r, &schema.x))
		rc = target_schema_refresh(r, &schema);
	rc = rc ? rc : target_schema_install(&schema, PHASE_BEFORE_LOAD);
	*tables = omit_proxies(r, *tables);
	rc = rc ? rc : replicate_check_target_empty(r, *tables);
	for (size_t i = 0; rc == 0 && i < tables->n; i++)
		json_object_set_new(copied, tables->names[i], json_true());
	return rc ? rc : replicate_save_state(r, r->phase);
}

/* A row that capture cannot read is also hidden from the comparison. */
static int check_all_read(struct final_copy *f)
{
	struct replicate *r = f->r;
	struct overview o = {0};
	int rc = r->has_sync ? overview_ask(r->c, OVERVIEW_ANYONE, &o) : 0;
	const Synod__Admin__SyncInfo *sync =
		rc == 0 && r->has_sync ? overview_sync(&o, REPLICATE_SYNC)
				       : NULL;

	f->has_unread = sync && sync->unread;
	if (f->has_unread) {
		show_dead_letters(r);
		rc = ctl_error(r->c, ERR_REFUSED, NULL,
			       "%" PRIu64
			       " row%s of the source could not be read; "
			       "see `synodctl dlq list`",
			       sync->unread, phrase_s(sync->unread));
	}
	overview_clear(&o);
	return rc;
}

/* Copies whatever is selected and has not been verified. The cutover then
 * checks that the streamed tables have stayed quiet meanwhile. */
static int copy_unstreamed(void *ctx,
			   const Synod__Admin__CompareResponse *verified)
{
	struct final_copy *f = ctx;
	struct replicate *r = f->r;
	struct schema_translation x;

	f->copied = (struct copied_tables){0};
	int rc = check_all_read(f);

	rc = rc ? rc : replicate_select_tables(r);
	struct name_list tables = list_unstreamed(r, verified);

	rc = rc || !tables.n ? rc : prepare_tables(r, &tables);
	rc = rc ? rc : replicate_read_schemas(r, (struct schema_query){0}, &x);
	rc = rc ? rc : table_copy_run(r, &x, tables, &f->copied);
	replicate_end_progress(r);
	for (size_t i = 0; rc == 0 && i < f->copied.n; i++)
		if (f->copied.list[i].problem)
			rc = ctl_error(r->c, ERR_REFUSED, NULL,
				       "%s could not be copied: %s",
				       f->copied.list[i].name,
				       f->copied.list[i].problem);
	return rc;
}

/* Without a sync. Only its number of tables is read. */
static const Synod__Admin__CompareResponse no_comparison = {0};

static int copy_when_quiet(struct final_copy *f)
{
	int rc = 0;

	for (bool is_first = true;
	     (rc = copy_unstreamed(f, &no_comparison)) == EXIT_CHANGED;
	     is_first = false) {
		if (is_first)
			replicate_say(
				f->r,
				"The source is still being written. "
				"Copying again until you stop its applications.");
		f->r->c->failure = (struct ctl_failure){0};
		(void)replicate_sleep(COPY_PAUSE_MS);
	}
	return rc;
}

/* A backlog may outlast the cutover's own wait, and Ctrl-C ends that too. The
 * capture may also have reported a drop since the command caught up. Following
 * it changes the target, which must then be verified again. */
static bool must_repeat_cutover(struct replicate *r, const struct cutover *x,
				int rc)
{
	return rc ? rc == EXIT_PENDING && !x->stop.is_asked
		  : surplus_approve_drop(r);
}

static int cut_over_when_quiet(struct replicate *r, struct cutover *x)
{
	int rc = 0;

	while (rc == 0) {
		rc = sync_cutover_run(x);
		if (!must_repeat_cutover(r, x, rc))
			break;
		r->c->failure = (struct ctl_failure){0};
		x->body.quiet_from = 0;
		rc = replicate_catch_up(r);
	}
	return rc;
}

/* Compares all rows, once the source has not been written from two seconds
 * before the comparison until after it. */
static int compare_quiet_lake(struct replicate *r, struct cutover *x)
{
	uint64_t before = 0, after = 0;
	int rc = lake_catch_up(r, &after);

	for (bool is_first = true; rc == 0; is_first = false) {
		before = after;
		(void)replicate_sleep(LAKE_QUIET_MS);
		rc = lake_catch_up(r, &after);
		if (rc == 0 && after == before) {
			rc = compare_all_rows(x);
			rc = rc ? rc : lake_catch_up(r, &after);
		}
		if (after == before)
			break;
		if (is_first)
			say_sentence(
				x->hook.ctx,
				"the source is still being written, so stop its applications now");
	}
	return rc;
}

/* Nothing but the sync copies rows to a lake, so a table that it lacks is a
 * failure. */
static int cut_over_lake(struct replicate *r, struct cutover *x)
{
	struct err e = {0};

	if (stop_begin(&x->stop, &e))
		return ctl_fail(r->c, &e, NULL);
	int rc = compare_quiet_lake(r, x);

	stop_end(&x->stop);
	rc = rc ? rc : check_all_read(x->hook.ctx);
	rc = rc ? rc : replicate_select_tables(r);
	if (rc)
		return rc;
	const Synod__Admin__CompareResponse *result = x->comparison->compare;
	const struct name_list missing = list_unstreamed(r, result);

	for (size_t i = 0; i < result->n_tables; i++) {
		const Synod__Admin__CompareTable *t = result->tables[i];

		if (!t->is_left_out && (t->n_differing || t->n_moving))
			return ctl_error(r->c, ERR_REFUSED, NULL,
					 "table %s differs", t->name);
		if (!t->is_left_out && t->problem[0])
			return ctl_error(r->c, ERR_SCHEMA, NULL,
					 "table %s could not be verified: %s",
					 t->name, t->problem);
	}
	return missing.n ? ctl_error(r->c, ERR_REFUSED, NULL,
				     "these tables are not replicated: %s",
				     replicate_list(r, missing))
			 : 0;
}

int replicate_cut_over(struct replicate *r)
{
	static const char repair_hint[] =
		"keep the applications on the source; run the command without --once, "
		"and meanwhile `synodctl repair run " REPLICATE_SYNC
		"`, which shows the rows first";
	static const char unread_hint[] =
		"correct the rows in the source, and run the command again; "
		"a dead letter without a key then needs `synodctl dlq discard`, "
		"while the command runs without --once";
	struct final_copy f = {.r = r};
	struct cutover x = new_cutover(&f);

	x.hook.run = copy_unstreamed;
	int rc = lake_is_target(r) ? cut_over_lake(r, &x)
		 : r->has_sync     ? cut_over_when_quiet(r, &x)
				   : copy_when_quiet(&f);

	if (rc != EXIT_PENDING && (x.comparison || f.copied.n) &&
	    show_comparison(
		    r, x.comparison ? x.comparison->compare : &no_comparison,
		    f.copied))
		rc = EXIT_DIFFERENT;
	if (rc)
		(void)snprintf(r->c->failure.hint, sizeof r->c->failure.hint,
			       "%s",
			       rc == EXIT_DIFFERENT ? repair_hint
			       : f.has_unread       ? unread_hint
						    : REPLICATE_RETRY_HINT);
	else
		json_object_set_new(r->state, "is_cut_over", json_true());
	sync_cutover_clear(&x);
	return rc;
}

int replicate_compare_again(struct replicate *r)
{
	struct copied_tables compared = {0};
	struct schema_translation x;

	replicate_say(r,
		      "The cutover was interrupted. Comparing all rows again.");
	int rc = replicate_select_tables(r);

	rc = rc ? rc : replicate_read_schemas(r, (struct schema_query){0}, &x);
	rc = rc ? rc
		: table_copy_compare(r, &x, omit_proxies(r, r->tables),
				     &compared);
	if (rc)
		return rc;
	(void)show_comparison(r, &no_comparison, compared);
	for (size_t i = 0; i < compared.n; i++)
		if (compared.list[i].problem)
			name_list_add(&r->unequal, compared.list[i].name,
				      &r->arena);
	return 0;
}
