/* The summary of a plan: what will happen, what is at risk and what to do. A
 * terminal gets it as text, and the console as JSON. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "connectors/interface/describe.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/plan_findings.h"
#include "node/define/define.h"

enum {
	SUMMARY_ARENA_BYTES = 4096,
	INDENT = 4,
	HEADLINE_WIDTH = 80, /* if the output is not a terminal */
	NAMES_SHORT = 36,    /* bytes in a list of names */
	NAMES_LONG = 72,
	NAMES_REMOVED = 4096,
	FIX_MAX = 200, /* a longer statement is left to the setup script */
};

struct summary {
	struct ctl *c;
	const struct config_wanted *wanted;
	const Synod__Admin__DefineResponse *plan;
	struct arena *arena;
	const struct plan_finding *findings;
	FILE *out;
	size_t width;      /* 0: lines are not wrapped */
	const char *title; /* of the section, until it has been printed */
	bool is_brief;     /* the plan is blocked, or is being applied */
	size_t n_omitted;  /* notes */
};

/* -- layout ---------------------------------------------------------------- */
static size_t count_characters(const char *text, size_t len)
{
	size_t n = 0;

	for (size_t i = 0; i < len; i++)
		n += ((uint8_t)text[i] & 0xc0) != 0x80;
	return n;
}

/* Names come from databases, and must not control the terminal. */
static void print_escaped(FILE *out, const char *text, size_t len)
{
	const bool is_plain = output_is_plain((const uint8_t *)text, len);

	for (size_t i = 0; i < len; i++) {
		const uint8_t byte = (uint8_t)text[i];

		if (byte == '\n')
			fprintf(out, "\n%*s", INDENT, "");
		else if (byte < ' ' || (byte > '~' && !is_plain))
			fprintf(out, "\\x%02x", byte);
		else
			fputc(byte, out);
	}
}

static void print_item(struct summary *s, int mark, const char *text,
		       bool is_headline)
{
	static const char cut[] = " ...";
	const size_t width =
		is_headline && !s->width ? HEADLINE_WIDTH : s->width;
	size_t column = INDENT - 1;

	if (s->title)
		fprintf(s->out,
			s->c->output.has_color ? "\033[1m%s\033[0m\n" : "%s\n",
			s->title);
	s->title = NULL;
	fprintf(s->out, "  %c", mark);
	while (*text) {
		const size_t len = strcspn(text, " \n");
		const size_t needed = 1 + count_characters(text, len);
		const size_t spare = is_headline && text[len] ? strlen(cut) : 0;

		if (width && column >= INDENT &&
		    column + needed + spare > width) {
			if (is_headline)
				break;
			column = INDENT - 1;
			fprintf(s->out, "\n%*s", (int)column, "");
		}
		fputc(' ', s->out);
		print_escaped(s->out, text, len);
		column += needed;
		text += len + strspn(text + len, " \n");
	}
	fprintf(s->out, "%s\n", *text ? cut : "");
}

/* Not wrapped, so that it can be copied. */
static void print_command(struct summary *s, const char *label,
			  const char *command)
{
	fprintf(s->out, "%*s%s", INDENT, "", label);
	print_escaped(s->out, command, strlen(command));
	fputc('\n', s->out);
}

/* -- the subject of a finding ---------------------------------------------- */
struct names {
	json_t *seen;
	size_t bytes_max, n, n_listed;
	const char *text;
};

static struct names names_begin(size_t bytes_max)
{
	return (struct names){json_object(), bytes_max, 0, 0, ""};
}

/* False: it is a duplicate. */
static bool names_add(struct summary *s, struct names *list, const char *name)
{
	if (json_object_get(list->seen, name))
		return false;
	json_object_set_new_nocheck(list->seen, name, json_true());
	if (!list->n || (list->n == list->n_listed &&
			 strlen(list->text) + strlen(name) < list->bytes_max))
		list->text = plan_format(s->arena, "%s%s%s", list->text,
					 list->n_listed++ ? ", " : "", name);
	list->n++;
	return true;
}

static void names_end(struct summary *s, struct names *list)
{
	json_decref(list->seen);
	if (list->n > list->n_listed)
		list->text = plan_format(s->arena, "%s and %zu more",
					 list->text, list->n - list->n_listed);
}

static bool is_advisory(const struct plan_finding *f)
{
	return f->section >= SECTION_NOTES && f->section <= SECTION_WARNINGS;
}

/* A warning without an automatic fix may be about lost data, so it is cut to
 * one line only if nothing can be applied. */
static bool is_abridged(const struct summary *s, const struct plan_finding *f)
{
	return s->is_brief && is_advisory(f) &&
	       (f->section != SECTION_WARNINGS || s->plan->n_failed);
}

static size_t names_limit(const struct plan_finding *f)
{
	const char mark = f->first->change->mark[0];

	if (plan_has_class(f->first->change, "destructive"))
		return NAMES_REMOVED;
	return is_advisory(f) || mark == '+' ? NAMES_SHORT : NAMES_LONG;
}

static const char *subject_of(struct summary *s, const struct plan_finding *f)
{
	const size_t limit = names_limit(f);
	struct names owners =
		names_begin(limit > NAMES_LONG ? limit : NAMES_LONG);
	struct names items = names_begin(limit);

	for (const struct plan_line *l = f->first; l; l = l->next) {
		const char *name = strchr(l->owner, ' ');
		const bool is_bare = name && f->section != SECTION_CHANGES &&
				     plan_connection(l->change) &&
				     !plan_has_class(l->change, "kept");

		names_add(s, &owners, is_bare ? name + 1 : l->owner);
		if (l->item[0])
			names_add(s, &items, l->item);
	}
	names_end(s, &owners);
	names_end(s, &items);
	if (!items.n)
		return owners.text;
	if (items.n > 1 && (is_abridged(s, f) || f->section == SECTION_SETUP))
		return plan_format(s->arena, "%s (%zu tables)", owners.text,
				   items.n);
	return plan_format(s->arena, "%s (%s)", owners.text, items.text);
}

/* -- the text of a finding ------------------------------------------------- */
static uint64_t affected(const struct plan_line *l)
{
	return l->change->n_overwritten + l->change->n_deleted +
	       l->change->n_unwritten;
}

static const char *totals_text(struct summary *s, const struct plan_finding *f)
{
	const Synod__Admin__DefineChange *d = f->first->change;
	const struct plan_line *worst = f->first;
	uint64_t total = 0, deleted = 0;
	char text[160] = "";

	for (const struct plan_line *l = f->first; l; l = l->next) {
		total += affected(l);
		deleted += l->change->n_deleted;
		if (affected(l) > affected(worst))
			worst = l;
	}
	if (strcmp(d->accuracy, "exact") != 0)
		phrase_add(text, sizeof text, "%s ",
			   strcmp(d->accuracy, "at_most") == 0 ? "up to"
							       : "at least");
	phrase_add(text, sizeof text, "%" PRIu64 " %s%s in total", total,
		   d->n_unwritten ? "change" : "row", phrase_s(total));
	if (deleted)
		phrase_add(text, sizeof text, ", %" PRIu64 " of them deleted",
			   deleted);
	return plan_format(s->arena, "%s; the most in %s: %s", text,
			   worst->item, worst->text);
}

static const char *finding_text(struct summary *s, const struct plan_finding *f)
{
	const struct plan_line *first = f->first;
	bool is_uniform = true;

	for (const struct plan_line *l = first; first->next && l; l = l->next) {
		if (affected(l))
			return totals_text(s, f);
		is_uniform &= strcmp(l->text, first->text) == 0;
	}
	return is_uniform ? first->text
			  : plan_format(s->arena, "%s (example from %s)",
					first->text, first->item);
}

/* How to resolve a finding. `text` is NULL if there is nothing to say. */
struct fix {
	const char *text;
	enum fix_kind { FIX_STATEMENT, FIX_EXAMPLE, FIX_SCRIPT, FIX__N } kind;
};

static struct fix fix_of(const struct plan_finding *f)
{
	const Synod__Admin__DefineChange *d = f->first->change;
	const char *fix = plan_fix(d);
	bool is_uniform = true;

	if (!d->repair[0] ||
	    (plan_is_fixed_by_setup(d) && f->section != SECTION_BLOCKERS))
		return (struct fix){0};
	for (const struct plan_line *l = f->first; l; l = l->next)
		is_uniform &= strcmp(plan_fix(l->change), fix) == 0;
	if (plan_connection(d) && (!is_uniform || strlen(fix) > FIX_MAX))
		return (struct fix){
			plan_is_fixed_by_setup(d)
				? "run the setup script"
				: "see the comments in the setup script",
			FIX_SCRIPT};
	return (struct fix){fix, is_uniform ? FIX_STATEMENT : FIX_EXAMPLE};
}

static void print_finding(struct summary *s, const struct plan_finding *f)
{
	const Synod__Admin__DefineChange *d = f->first->change;
	const bool is_headline = is_abridged(s, f);
	const bool has_class =
		f->section == SECTION_RISKS ||
		(f->section == SECTION_CHANGES && d->mark[0] != '+');
	const char *label =
		has_class ? plan_format(s->arena, "[%s] ", d->class_name) : "";
	const struct fix fix = fix_of(f);

	print_item(s, f->section == SECTION_RISKS ? '!' : d->mark[0],
		   plan_format(s->arena, "%s%s: %s", label, subject_of(s, f),
			       finding_text(s, f)),
		   is_headline);
	if (!is_headline && fix.text)
		print_command(s,
			      fix.kind == FIX_EXAMPLE ? "Fix, for example: "
						      : "Fix: ",
			      fix.text);
}

/* -- sections -------------------------------------------------------------- */
static const struct {
	const char *key, *title;
} sections[SECTION__N] = {
	[SECTION_CHANGES] = {"changes", "Changes"},
	[SECTION_NOTES] = {"notes", "Notes"},
	[SECTION_SETUP] = {"setup", "Warnings that the setup script addresses"},
	[SECTION_WARNINGS] = {"warnings", "Warnings"},
	[SECTION_LEFT_OUT] = {"left_out", "Not replicated"},
	[SECTION_RISKS] = {"risks", "Data at risk"},
	[SECTION_BLOCKERS] = {"failed_checks", "Failed checks"},
};

static bool is_shown(const struct summary *s, const struct plan_finding *f)
{
	const Synod__Admin__DefineChange *d = f->first->change;

	/* The plan's hash covers neither the checks nor the row counts. */
	if (s->wanted->view == PLAN_VIEW_RESULT)
		return f->section >= SECTION_RISKS && d->mark[0] == '!';
	if (f->section != SECTION_NOTES)
		return true;
	if (s->plan->n_failed || (s->is_brief && plan_connection(d)))
		return false;
	return !plan_has_class(d, "estimate") || !f->first->item[0];
}

static void print_section(struct summary *s, enum plan_section section)
{
	s->title = sections[section].title;
	for (const struct plan_finding *f = s->findings; f; f = f->next) {
		if (f->section != section)
			continue;
		if (is_shown(s, f))
			print_finding(s, f);
		else
			s->n_omitted++;
	}
}

/* -- next steps ------------------------------------------------------------ */
enum urgency { URGENCY_BLOCKING, URGENCY_KEYS, URGENCY_OPTIONAL, URGENCY_NONE };

static enum urgency urgency_of(const Synod__Admin__DefineChange *d)
{
	if (!d->repair[0] || !plan_connection(d) || d->is_repeated ||
	    plan_has_class(d, "create"))
		return URGENCY_NONE;
	if (plan_has_class(d, "check failed"))
		return URGENCY_BLOCKING;
	return d->marks & FINDING_NUMBERS ? URGENCY_KEYS : URGENCY_OPTIONAL;
}

static bool has_file(const struct config_wanted *w)
{
	return w->file.name && !w->edited_revision;
}

static const char *file_flags(struct summary *s)
{
	const struct config_wanted *w = s->wanted;

	return plan_format(s->arena, "%s%s%s", has_file(w) ? " -f " : "",
			   has_file(w) ? config_file_word(&w->file) : "",
			   w->creates ? " --create" : "");
}

static const char *config_command(struct summary *s, const char *verb,
				  const char *flag, const char *value)
{
	return plan_format(s->arena, "synodctl config %s%s%s %s %s", verb,
			   file_flags(s), config_removal_flags(s->c), flag,
			   value);
}

static void print_setup_step(struct summary *s, enum urgency urgency,
			     struct names *done)
{
	static const char *const steps[] = {
		[URGENCY_BLOCKING] = "Print the setup script and run it:",
		[URGENCY_KEYS] =
			("Before applications write to more than one side, run the setup script:"),
		[URGENCY_OPTIONAL] =
			"Optionally, print the setup script and run it:",
	};
	const size_t n_before = done->n;

	for (size_t i = 0; i < s->plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = s->plan->changes[i];

		if (urgency_of(d) != urgency || !names_add(s, done, d->what))
			continue;
		if (done->n == n_before + 1)
			print_item(s, '*', steps[urgency], false);
		print_command(s, "synodctl connection setup ",
			      plan_format(s->arena, "%s --sql%s",
					  plan_connection(d), file_flags(s)));
		if (d->likewise[0])
			print_command(s, "# repeat for each ", d->likewise);
	}
}

static bool can_be_applied(const struct summary *s)
{
	for (const struct plan_finding *f = s->findings; f; f = f->next)
		if (f->section == SECTION_CHANGES)
			return !s->plan->n_failed;
	return false;
}

static void print_steps(struct summary *s)
{
	const enum plan_view view = s->wanted->view;
	struct names done = names_begin(0);

	s->title = "Next steps";
	print_setup_step(s, URGENCY_BLOCKING, &done);
	print_setup_step(s, URGENCY_KEYS, &done);
	if (view != PLAN_VIEW_BRIEF)
		print_setup_step(s, URGENCY_OPTIONAL, &done);
	names_end(s, &done);
	if (view == PLAN_VIEW_PREVIEW && can_be_applied(s)) {
		print_item(s, '*', "Apply this plan:", false);
		print_command(s, "",
			      config_command(s, "apply", "--plan",
					     s->plan->plan_hash));
	}
	if (view == PLAN_VIEW_EMBEDDED || !has_file(s->wanted) || !s->findings)
		return;
	fputs("Details", s->out);
	if (s->n_omitted && view != PLAN_VIEW_RESULT)
		fprintf(s->out, " and %zu more note%s", s->n_omitted,
			phrase_s(s->n_omitted));
	fprintf(s->out, ": %s\n", config_command(s, "plan", "-o", "wide"));
}

static struct summary summary_of(struct ctl *c, const struct config_wanted *w,
				 const Synod__Admin__DefineResponse *r,
				 struct arena *arena)
{
	return (struct summary){
		.c = c,
		.wanted = w,
		.plan = r,
		.arena = arena,
		.findings = plan_findings(r, arena),
		.out = c->output.file,
		.width = c->output.is_terminal ? c->output.width : 0,
		.is_brief = w->view == PLAN_VIEW_BRIEF || r->n_failed,
	};
}

void plan_summary_print(struct ctl *c, const struct config_wanted *w,
			const Synod__Admin__DefineResponse *r)
{
	struct arena arena;

	arena_init(&arena, SUMMARY_ARENA_BYTES);
	struct summary s = summary_of(c, w, r, &arena);

	for (int section = 0; section < SECTION__N; section++)
		print_section(&s, (enum plan_section)section);
	if (!c->options.is_quiet &&
	    (w->view != PLAN_VIEW_RESULT || r->n_failed))
		print_steps(&s);
	fflush(s.out);
	arena_free(&arena);
}

/* -- JSON ------------------------------------------------------------------ */
static const struct column plan_finding_columns[] = {
	{"section", NULL, COLUMN_TEXT, 0},  {"title", NULL, COLUMN_TEXT, 0},
	{"class", NULL, COLUMN_TEXT, 0},    {"subject", NULL, COLUMN_TEXT, 0},
	{"text", NULL, COLUMN_TEXT, 0},     {"fix", NULL, COLUMN_TEXT, 0},
	{"fix_kind", NULL, COLUMN_TEXT, 0}, {"about", NULL, COLUMN_LIST, 0},
};
SHAPE(plan_finding, plan_finding_columns);

/* The syncs and connections of a finding, of which the subject may omit some.
 */
static json_t *owners_as_json(struct summary *s, const struct plan_finding *f)
{
	struct names owners = names_begin(0);
	json_t *list = json_array();

	for (const struct plan_line *l = f->first; l; l = l->next)
		if (names_add(s, &owners, l->owner))
			json_array_append_new(list, output_string(l->owner));
	names_end(s, &owners);
	return list;
}

static json_t *finding_as_json(struct summary *s, const struct plan_finding *f)
{
	static const char *const fix_kinds[FIX__N] = {"statement", "example",
						      "script"};
	const struct fix fix = fix_of(f);

	return json_pack("{s:s,s:s,s:o,s:o,s:o,s:o?,s:s?,s:o}", "section",
			 sections[f->section].key, "title",
			 sections[f->section].title, "class",
			 output_string(f->first->change->class_name), "subject",
			 output_string(subject_of(s, f)), "text",
			 output_string(finding_text(s, f)), "fix",
			 fix.text ? output_string(fix.text) : NULL, "fix_kind",
			 fix.text ? fix_kinds[fix.kind] : NULL, "about",
			 owners_as_json(s, f));
}

void plan_summary_put(struct ctl *c, const struct config_wanted *w,
		      const Synod__Admin__DefineResponse *r)
{
	json_t *list = json_array();
	struct arena arena;

	arena_init(&arena, SUMMARY_ARENA_BYTES);
	struct summary s = summary_of(c, w, r, &arena);

	for (enum plan_section section = 0; section < SECTION__N; section++)
		for (const struct plan_finding *f = s.findings; f; f = f->next)
			if (f->section == section && is_shown(&s, f))
				json_array_append_new(list,
						      finding_as_json(&s, f));
	output_summary(&c->output, "findings", list);
	arena_free(&arena);
}
