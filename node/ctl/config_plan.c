#include "node/ctl/config_plan.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "connectors/interface/describe.h"
#include "node/ctl/overview.h"
#include "node/ctl/plan_findings.h"
#include "node/define/define.h"

enum {
	/* Every table of every side is looked at meanwhile, up to LIMIT_TABLES
	 * of them. A node that dies ends the wait. */
	PLAN_TIMEOUT_MS = 600 * 1000,
	/* Names of tables in a line that is of several, about. */
	NAMES_BYTES = 160,
	/* Repairs of such a line; more of them are to be had as a script. */
	REPAIRS_BYTES = 400,
};

/* -- asking ---------------------------------------------------------------- */

/* An older node would ignore the flag. */
static int check_purge(struct ctl *c)
{
	struct overview o = {0};
	int rc = overview_ask(c, OVERVIEW_ANYONE, &o);

	if (!rc && !o.all->retention)
		rc = ctl_error(c, ERR_REFUSED, "upgrade all nodes",
			       "the node is too old for --purge");
	overview_clear(&o);
	return rc;
}

int config_plan_ask(struct ctl *c, const struct config_wanted *w,
		    Synod__Admin__DefineRequest__Action action)
{
	Synod__Admin__DefineRequest body;
	char who[LIMIT_NAME_BYTES + 1];
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_DEFINE,
		.otherwise = "not a plan",
		.timeout_min_ms = PLAN_TIMEOUT_MS,
	};

	synod__admin__define_request__init(&body);
	body.action = action;
	body.text = ctl_text(w->file.text);
	body.file = ctl_text(w->file.name);
	body.author = ctl_text(ctl_author(c, who, sizeof who));
	body.message = ctl_text(c->options.message);
	body.plan_hash = ctl_text(w->hash);
	body.prune = c->options.is_prune;
	body.purge = c->options.is_purge;
	body.create = w->creates;
	body.created_on = ctl_text(w->created_on);
	body.created_tables = w->created_tables;
	body.n_created_tables = w->n_created_tables;
	body.with_pairs = w->with_pairs;
	body.with_row_counts = w->with_row_counts;
	body.rollback_to = w->rollback_to;
	body.if_revision = (uint32_t)c->options.if_revision;
	if (c->options.replay_ms)
		body.replay_since_us =
			c->options.replay_ms < ctl_now_us(c) / 1000
				? ctl_now_us(c) - c->options.replay_ms * 1000
				: 1;
	const int rc = c->options.is_purge ? check_purge(c) : 0;

	return rc ? rc : ctl_ask(c, &body.base, &due);
}

const char *config_removal_flags(const struct ctl *c)
{
	if (c->options.is_purge)
		return c->options.is_prune ? " --prune --purge" : " --purge";
	return c->options.is_prune ? " --prune" : "";
}

static void put_problems(struct ctl *c, const Synod__Admin__DefineResponse *r)
{
	json_t *list = json_array();

	config_file_problems(c, r->problems);
	for (size_t i = 0; i < r->n_problem_list; i++) {
		const Synod__Admin__DefineProblem *p = r->problem_list[i];
		config_file_list(list, &(struct config_file_problem){
					       p->line, p->column, p->code,
					       p->text, p->note});
	}
	output_summary(&c->output, "problems", list);
}

int config_plan_refused(struct ctl *c, const struct config_wanted *w,
			const Synod__Admin__DefineResponse *r)
{
	if (r->n_problems == 0)
		return 0;
	put_problems(c, r);
	return ctl_error(c, ERR_INVALID, NULL, "%.200s: %u problem%s; %s",
			 w->file.name ? w->file.name : "the definition",
			 r->n_problems, phrase_s(r->n_problems),
			 w->creates ? "the definition was not changed"
				    : "nothing was changed");
}

enum { FIX_BYTES = 200 }; /* of a statement that a table still shows */

/* -- lines ----------------------------------------------------------------- */

static const struct column columns[] = {
	{"change", "", COLUMN_TEXT, 0},
	{"what", "WHAT", COLUMN_TEXT, 0},
	{"class", "CLASS", COLUMN_TEXT, 0},
	{"text", "TEXT", COLUMN_TEXT, 0},
	{"repair", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"table", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"target", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"overwritten", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"deleted", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"unwritten", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"accuracy", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(plan_change, columns);
/* Through a pipe nobody reads a repair behind its text. */
static const struct column plain_columns[] = {
	{"change", "", COLUMN_TEXT, 0},       {"what", "WHAT", COLUMN_TEXT, 0},
	{"class", "CLASS", COLUMN_TEXT, 0},   {"text", "TEXT", COLUMN_TEXT, 0},
	{"repair", "REPAIR", COLUMN_TEXT, 0},
};

/* What the line has in common with similar ones. */
static const char *finding_of(const Synod__Admin__DefineChange *d)
{
	return d->shape[0] ? d->shape : plan_text(d);
}

static bool is_kept_change(const Synod__Admin__DefineChange *d)
{
	return strcmp(d->class_name, "kept") == 0;
}

static bool is_alike_change(const Synod__Admin__DefineChange *a,
			    const Synod__Admin__DefineChange *b)
{
	return strcmp(a->class_name, b->class_name) == 0 &&
	       (is_kept_change(a) ||
		(a->table[0] && b->table[0] && strcmp(a->what, b->what) == 0 &&
		 strcmp(a->likewise, b->likewise) == 0)) &&
	       strcmp(finding_of(a), finding_of(b)) == 0;
}

static struct cell count_cell(const Synod__Admin__DefineChange *d, uint64_t n)
{
	return n || (d->accuracy[0] && strcmp(d->accuracy, "unknown") != 0)
		       ? cell_number(n)
		       : cell_none();
}

/* Whether each table and each site gets a row of its own. */
static bool is_itemized(const struct output *o)
{
	return output_is_json(o) || o->format == OUTPUT_WIDE;
}

static void put_one(struct ctl *c, const Synod__Admin__DefineChange *d,
		    const char *text, const char *repair)
{
	bool is_of_all = d->likewise[0] && !is_itemized(&c->output);
	struct cell cells[] = {cell_text(d->mark),
			       cell_text(is_of_all ? d->likewise : d->what),
			       cell_text(d->class_name),
			       cell_text(text),
			       cell_filled(repair),
			       cell_filled(d->table),
			       cell_filled(d->target),
			       count_cell(d, d->n_overwritten),
			       count_cell(d, d->n_deleted),
			       count_cell(d, d->n_unwritten),
			       cell_filled(d->accuracy)};

	output_row(&c->output, cells);
}

static bool has_repair(const Synod__Admin__DefineChange *d)
{
	return d->repair[0] && strncmp(d->what, "connection ", 11) == 0;
}

static const char see_script[] = "see the setup script";

/* People read what to do about it beside what it is, unless that is long. */
static void put_single(struct ctl *c, const Synod__Admin__DefineChange *d)
{
	char *text = NULL;
	size_t len = 0;

	if (!output_is_table(&c->output) || !d->repair[0]) {
		bool is_line = c->output.format == OUTPUT_TSV;
		put_one(c, d, d->text, is_line ? plan_fix(d) : d->repair);
		return;
	}
	FILE *out = open_memstream(&text, &len);
	CHECK(out);
	const char *fix = plan_fix(d);
	fprintf(out, "%s; fix: %s", d->text,
		has_repair(d) && strlen(fix) > FIX_BYTES ? see_script : fix);
	fclose(out);
	put_one(c, d, text, d->repair);
	free(text);
}

/* The command that prints what a connection needs. */
static void put_setup(const struct config_wanted *w,
		      const Synod__Admin__DefineChange *d, FILE *out)
{
	const bool has_file = w->file.name && !w->edited_revision;

	fprintf(out, "synodctl connection setup %s --sql%s%s%s", d->what + 11,
		w->creates ? " --create" : "", has_file ? " -f " : "",
		has_file ? config_file_word(&w->file) : "");
}

/* A table may be there with several of its columns. */
struct group {
	const Synod__Admin__DefineChange **list;
	size_t n, n_tables;
};

static bool is_table_repeated(const struct group *g, size_t at)
{
	for (size_t i = at; i > 0; i--)
		if (strcmp(g->list[i - 1]->table, g->list[at]->table) == 0)
			return true;
	return false;
}

static void put_names(const struct group *g, FILE *out)
{
	size_t used = 0, n = 0;

	for (size_t i = 0; i < g->n && used < NAMES_BYTES; i++) {
		if (is_table_repeated(g, i))
			continue;
		used += strlen(g->list[i]->table) + 2;
		fprintf(out, "%s%s", n++ ? ", " : "", g->list[i]->table);
	}
	if (n < g->n_tables)
		fprintf(out, " and %zu more", g->n_tables - n);
}

/* Do all say it in the same words? Else each names its own column or trigger.
 */
static bool is_unanimous(const struct group *g)
{
	for (size_t i = 1; i < g->n; i++)
		if (strcmp(plan_text(g->list[0]), plan_text(g->list[i])) != 0)
			return false;
	return true;
}

/* The statements, or where they are to be had. The caller frees it. */
static char *repairs_of(const struct config_wanted *w, const struct group *g)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	const char *last = "";

	CHECK(out);
	for (size_t i = 0; i < g->n; i++) {
		const char *repair = plan_fix(g->list[i]);
		if (repair[0] && strcmp(repair, last) != 0)
			fprintf(out, "%s%s", last[0] ? " " : "", repair);
		last = repair[0] ? repair : last;
	}
	fflush(out);
	if (len > REPAIRS_BYTES) {
		rewind(out);
		put_setup(w, g->list[0], out);
		fputc('\0', out);
	}
	fclose(out);
	return text;
}

static void put_group(struct ctl *c, const struct config_wanted *w,
		      const struct group *g)
{
	char *text = NULL, *repairs = repairs_of(w, g);
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	if (is_unanimous(g)) {
		fprintf(out, "%zu table%s: %s (", g->n_tables,
			phrase_s(g->n_tables), plan_text(g->list[0]));
		put_names(g, out);
		fputc(')', out);
	} else {
		fprintf(out, "%zu similar findings in %zu table%s (", g->n,
			g->n_tables, phrase_s(g->n_tables));
		put_names(g, out);
		fprintf(out, "), for example in %s: %s", g->list[0]->table,
			plan_text(g->list[0]));
	}
	fclose(out);
	put_one(c, g->list[0], text, repairs);
	free(text);
	free(repairs);
}

/* From the first of its kind on, all of them. */
static void gather_group(const Synod__Admin__DefineResponse *r, size_t from,
			 bool *is_done, struct group *g)
{
	g->n = g->n_tables = 0;
	for (size_t i = from; i < r->n_changes; i++) {
		if (is_done[i] ||
		    (i > from &&
		     !is_alike_change(r->changes[from], r->changes[i])))
			continue;
		is_done[i] = true;
		g->list[g->n++] = r->changes[i];
		g->n_tables += !is_table_repeated(g, g->n - 1);
	}
}

/* What the text leaves as it is may be most of a house: one line for it. */
static void put_kept(struct ctl *c, const struct group *g)
{
	Synod__Admin__DefineChange others = *g->list[0];
	char what[40], *text = NULL;
	size_t len = 0, used = 0, n = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs(c->options.is_prune
		      ? "kept because the file has no `connections` key "
			"(`connections: {}` removes them): "
		      : "kept although they are not in the file (--prune "
			"removes them): ",
	      out);
	for (; n < g->n && used < NAMES_BYTES; n++) {
		used += strlen(g->list[n]->what) + 2;
		fprintf(out, "%s%s", n ? ", " : "", g->list[n]->what);
	}
	if (n < g->n)
		fprintf(out, " and %zu more", g->n - n);
	fclose(out);
	snprintf(what, sizeof what, "%zu others", g->n);
	others.what = others.likewise = what;
	put_one(c, &others, text, "");
	free(text);
}

static void put_groups(struct ctl *c, const struct config_wanted *w,
		       const Synod__Admin__DefineResponse *r)
{
	bool *is_done = mem_zero(r->n_changes + 1, sizeof(*is_done));
	struct group g = {
		.list = mem_zero(r->n_changes + 1, sizeof(g.list[0]))};

	for (size_t i = 0; i < r->n_changes; i++)
		is_done[i] = r->changes[i]->is_repeated &&
			     !is_kept_change(r->changes[i]);
	for (size_t i = 0; i < r->n_changes; i++) {
		if (is_done[i])
			continue;
		gather_group(r, i, is_done, &g);
		if (g.n == 1)
			put_single(c, g.list[0]);
		else if (is_kept_change(g.list[0]))
			put_kept(c, &g);
		else
			put_group(c, w, &g);
	}
	free(g.list);
	free(is_done);
}

/* -- scripts --------------------------------------------------------------- */

enum need { NEED_NUMBERS, NEED_WARNED, NEED_FAILED };

/* The worst of what the connection's script repairs. */
static enum need need_of(const Synod__Admin__DefineResponse *r,
			 const char *what)
{
	enum need need = NEED_NUMBERS;

	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *d = r->changes[i];
		if (!has_repair(d) || strcmp(d->what, what) != 0)
			continue;
		if (strcmp(d->class_name, "check failed") == 0)
			return NEED_FAILED;
		if (!(d->marks & FINDING_NUMBERS))
			need = NEED_WARNED;
	}
	return need;
}

static void note_script(struct ctl *c, enum need need, const char *name,
			const char *command)
{
	if (need == NEED_FAILED)
		ctl_note(c, "to print the setup script that %s needs, run: %s",
			 name, command);
	else if (need == NEED_WARNED)
		ctl_note(c,
			 "%s passed all checks; to print an optional script "
			 "that addresses its warnings, run: %s",
			 name, command);
	else
		ctl_note(c,
			 "%s needs its own range of key numbers before "
			 "applications write to more than one side; to print "
			 "the script, run: %s",
			 name, command);
}

/* One line for each connection that has something to repair. */
static void note_scripts(struct ctl *c, const struct config_wanted *w,
			 const Synod__Admin__DefineResponse *r)
{
	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *d = r->changes[i];
		bool is_told = !has_repair(d) || d->is_repeated;
		char text[512] = "";
		for (size_t j = 0; j < i && !is_told; j++)
			is_told = has_repair(r->changes[j]) &&
				  strcmp(r->changes[j]->what, d->what) == 0;
		if (is_told)
			continue;
		FILE *out = fmemopen(text, sizeof text, "w");
		CHECK(out);
		put_setup(w, d, out);
		fclose(out);
		note_script(c, need_of(r, d->what), d->what + 11, text);
		if (d->likewise[0])
			ctl_note(c,
				 "do the same for each of %s: each has its own "
				 "script",
				 d->likewise + 11);
	}
}

void config_plan_show(struct ctl *c, const struct config_wanted *w,
		      const Synod__Admin__DefineResponse *r)
{
	bool is_plain = c->output.format == OUTPUT_TSV;

	output_begin(&c->output, is_plain ? plain_columns : columns,
		     is_plain ? N_OF(plain_columns) : N_OF(columns));
	if (c->output.format == OUTPUT_TABLE) {
		plan_summary_print(c, w, r);
		return;
	}
	if (is_itemized(&c->output))
		for (size_t i = 0; i < r->n_changes; i++)
			put_single(c, r->changes[i]);
	else
		put_groups(c, w, r);
	if (output_is_json(&c->output) && w->view == PLAN_VIEW_PREVIEW)
		plan_summary_put(c, w, r);
	output_flush(&c->output);
	note_scripts(c, w, r);
}

const struct result_member config_apply_summary[] = {
	CONFIG_PLAN_SUMMARY,
	{0},
};

const Synod__Admin__DefineChange *
config_plan_find_mode_note(const Synod__Admin__DefineResponse *plan,
			   const char *sync)
{
	static const char prefix[] = "sync ";

	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if ((d->marks & FINDING_APPLY_MODE) &&
		    strncmp(d->what, prefix, sizeof prefix - 1) == 0 &&
		    strcmp(d->what + sizeof prefix - 1, sync) == 0)
			return d;
	}
	return NULL;
}
