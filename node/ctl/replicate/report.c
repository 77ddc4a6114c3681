/* What synodctl replicate tells the user: messages, the progress line, and a
 * plan that fits a screen. */
#include <stdarg.h>
#include <string.h>

#include "base/phrase.h"
#include "connectors/common/sql/ddl.h"
#include "connectors/interface/connector.h"
#include "node/ctl/draft/draft.h"
#include "node/ctl/replicate/target_schema.h"

enum {
	LINE_BYTES = 4096,
	LIST_BYTES = 60,
	STATEMENT_BYTES = 100,
	WARNINGS_SHOWN = 5,
	WIDTH_DEFAULT = 80
};

/* Names from a database must not control the terminal. */
static void put_printable(FILE *out, const char *text, size_t max)
{
	for (size_t i = 0; text[i] && i < max; i++)
		(void)fputc((unsigned char)text[i] < ' ' ? ' ' : text[i], out);
}

void replicate_end_progress(struct replicate *r)
{
	if (r->is_progress_open)
		(void)fputs("\r\033[K", r->c->world->err);
	r->is_progress_open = false;
}

void replicate_say(struct replicate *r, const char *fmt, ...)
{
	char text[LINE_BYTES];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	if (r->c->options.is_quiet && strncmp(text, "warning:", 8) != 0)
		return;
	replicate_end_progress(r);
	put_printable(r->c->world->err, text, sizeof text);
	(void)fputc('\n', r->c->world->err);
}

void replicate_show_progress(struct replicate *r, const char *text,
			     int64_t interval_ms)
{
	const struct ctl_world *w = r->c->world;

	if (w->is_in_tty && !r->c->options.is_quiet) {
		replicate_end_progress(r);
		put_printable(w->err, text,
			      (w->width ? w->width : WIDTH_DEFAULT) - 1);
		r->is_progress_open = true;
	} else if (connector_now_us() >= r->progress_due_us) {
		replicate_say(r, "%s", text);
		r->progress_due_us = connector_now_us() + interval_ms * 1000;
	}
}

const char *replicate_list(struct replicate *r, struct name_list names)
{
	const char *text = "";
	size_t n = 0;

	for (; n < names.n && strlen(text) < LIST_BYTES; n++)
		text = REPLICATE_TEXT(r, "%s%s%s", text, n ? ", " : "",
				      names.names[n]);
	return n < names.n
		       ? REPLICATE_TEXT(r, "%s and %zu more", text, names.n - n)
		       : text;
}

/* -- the plan -------------------------------------------------------------- */
static bool are_similar(const Synod__Admin__DefineChange *a,
			const Synod__Admin__DefineChange *b)
{
	return strcmp(a->what, b->what) == 0 &&
	       (a->shape[0] ? strcmp(a->shape, b->shape) == 0
			    : strcmp(draft_said(a), draft_said(b)) == 0);
}

/* The suffix of a finding that stands for similar ones. NULL: an earlier one
 * stands for it. */
static const char *count_similar(struct replicate *r,
				 const Synod__Admin__DefineResponse *plan,
				 size_t at)
{
	size_t n = 0;

	for (size_t i = 0; !r->c->options.is_verbose && i < plan->n_changes;
	     i++)
		if (i != at &&
		    are_similar(plan->changes[i], plan->changes[at])) {
			if (i < at)
				return NULL;
			n++;
		}
	return n ? REPLICATE_TEXT(r, " (and %zu similar)", n) : "";
}

/* The node describes the target's new tables as it would create them itself,
 * and does not know that --once includes the cutover. */
static bool is_superseded(struct replicate *r,
			  const Synod__Admin__DefineChange *d)
{
	const char *table = replicate_find_table(r, d->table);

	return d->mark[0] == '+' || strstr(d->text, " is not created: ") ||
	       strcmp(d->class_name, "overwrite") == 0 ||
	       (r->c->options.is_once && strstr(d->text, "sync cutover")) ||
	       (table && name_list_has(r->unstreamed, table)) ||
	       (table && name_list_has(r->repairable, table)) ||
	       (table && strcmp(d->what, "connection target") == 0 &&
		target_schema_creates(r, table));
}

/* In a bidirectional sync, both databases are sources. */
static void show_cost(struct replicate *r, const Synod__Admin__DefineChange *d)
{
	replicate_say(r, "  %s cost %s", strrchr(d->what, ' ') + 1, d->text);
}

void replicate_show_findings(struct replicate *r,
			     const Synod__Admin__DefineResponse *plan)
{
	const bool is_verbose = r->c->options.is_verbose;
	size_t n_shown = 0, n_hidden = 0;

	for (size_t i = 0; i <= r->c->options.is_two_way; i++)
		if (r->sides[i].url.kind->kind != NATIVE_MARIADB)
			replicate_say(
				r, "  capture     adds %s to the %s",
				r->sides[i].url.kind->kind == NATIVE_SQLITE
					? "triggers and tables named _synod_*"
					: "a replication slot, a publication and the schema synod",
				r->sides[i].name);
	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];
		const bool is_warning = d->mark[0] == '!';

		/* The mode is chosen later, when the tables exist. */
		if ((d->marks & FINDING_APPLY_MODE) || is_superseded(r, d) ||
		    replicate_is_setup_step(r, d) ||
		    replicate_grants_membership(r, plan, d))
			continue;
		if (strcmp(d->class_name, "estimate") == 0) {
			show_cost(r, d);
			continue;
		}
		const char *similar = count_similar(r, plan, i);

		if (!similar)
			continue;
		if (is_verbose || (is_warning && n_shown++ < WARNINGS_SHOWN))
			replicate_say(r, "  %-11s %s%s",
				      is_warning ? "warning" : "note", d->text,
				      similar);
		else
			n_hidden++;
	}
	if (n_hidden)
		replicate_say(
			r, "  notes       %zu more; --verbose shows everything",
			n_hidden);
}

void replicate_show_plan(struct replicate *r, size_t n_created)
{
	const struct ctl_options *o = &r->c->options;

	replicate_say(r, "Plan: create %zu table%s, load, verify, and %s",
		      n_created, phrase_s(n_created),
		      o->is_once      ? "finish when the source is quiet"
		      : o->is_two_way ? "stream changes in both directions"
				      : "stream changes");
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		replicate_say(r, "  %-11s %s", r->sides[i].name,
			      r->sides[i].address);
	replicate_say(r, "  tables      %s",
		      replicate_list(r, r->target_tables));
	replicate_say(r, "  data        %s", r->dir);
}

/* Without the transaction and the lock timeout around it. */
static const char *abbreviate_sql(struct replicate *r, const char *sql)
{
	const char *text = "";

	for (struct ddl d; strlen(text) <= STATEMENT_BYTES && ddl_read(sql, &d);
	     sql = d.next)
		if (d.kind != DDL_SETTING && d.kind != DDL_COMMIT)
			text = REPLICATE_TEXT(r, "%s%s%.*s;", text,
					      text[0] ? " " : "", d.text.len,
					      d.text.at);
	return strlen(text) > STATEMENT_BYTES
		       ? REPLICATE_TEXT(r, "%.*s ...", STATEMENT_BYTES, text)
		       : text;
}

void replicate_show_setup(struct replicate *r,
			  const Synod__Admin__DefineResponse *steps)
{
	if (steps->n_changes)
		replicate_say(
			r,
			"Setup SQL (--sql prints it in full, with the reasons):");
	for (size_t i = 0; i < steps->n_changes; i++) {
		const Synod__Admin__DefineChange *d = steps->changes[i];
		const char *similar = count_similar(r, steps, i);

		if (similar)
			replicate_say(r, "  %-11s %s%s",
				      strchr(d->what, ' ') + 1,
				      abbreviate_sql(r, d->repair), similar);
	}
}
