#include "node/ctl/plan_findings.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/describe.h"
#include "node/define/define.h"

/* Similar findings may name different columns or triggers. If more words than
 * this differ, they have different causes and must both be shown. */
enum { DIFFERING_WORDS_MAX = 2 };

static const char *after_prefix(const char *text, const char *prefix)
{
	const size_t len = strlen(prefix);

	return strncmp(text, prefix, len) == 0 ? text + len : NULL;
}

const char *plan_format(struct arena *arena, const char *fmt, ...)
{
	char *text = NULL;
	va_list args;

	va_start(args, fmt);
	const int len = vasprintf(&text, fmt, args);
	va_end(args);
	CHECK(len >= 0);
	const char *copy = arena_strdup(arena, text);

	free(text);
	return copy;
}

bool plan_has_class(const Synod__Admin__DefineChange *d, const char *name)
{
	return strcmp(d->class_name, name) == 0;
}

const char *plan_connection(const Synod__Admin__DefineChange *d)
{
	return after_prefix(d->what, "connection ");
}

bool plan_is_fixed_by_setup(const Synod__Admin__DefineChange *d)
{
	return d->repair[0] && plan_connection(d) &&
	       !(d->marks & (FINDING_CHOICE | FINDING_BY_HAND));
}

const char *plan_text(const Synod__Admin__DefineChange *d)
{
	const char *rest = d->table[0] ? after_prefix(d->text, d->table) : NULL;

	rest = rest ? after_prefix(rest, ": ") : NULL;
	return rest ? rest : d->text;
}

const char *plan_fix(const Synod__Admin__DefineChange *d)
{
	const char *fix = d->repair;

	while (after_prefix(fix, "-- ") && strchr(fix, '\n'))
		fix = strchr(fix, '\n') + 1;
	return fix;
}

/* An unknown class of a newer node counts as a risk, so it is always shown. */
static enum plan_section section_of(const Synod__Admin__DefineChange *d)
{
	if (plan_has_class(d, "check failed"))
		return SECTION_BLOCKERS;
	if (plan_has_class(d, "left out"))
		return SECTION_LEFT_OUT;
	if (plan_has_class(d, "warning"))
		return plan_is_fixed_by_setup(d) ? SECTION_SETUP
						 : SECTION_WARNINGS;
	if (plan_has_class(d, "promise") || plan_has_class(d, "estimate") ||
	    plan_has_class(d, "kept"))
		return SECTION_NOTES;
	return strpbrk(d->mark, "+~-") ? SECTION_CHANGES : SECTION_RISKS;
}

/* -- parsing --------------------------------------------------------------- */
/* Removes the clause that describes the setup script, which is a next step. */
static const char *without_setup_clause(const char *text, struct arena *arena)
{
	static const char *const clauses[] = {
		"; the fix makes it skip ", "; the setup script gives ",
		"; synodctl connection setup prints "};

	for (size_t i = 0; i < N_OF(clauses); i++) {
		const char *at = strstr(text, clauses[i]);

		if (at && !strchr(at + 1, ';'))
			return plan_format(arena, "%.*s", (int)(at - text),
					   text);
	}
	return text;
}

/* Removes options such as "tables={a, b}", of which an API has many. */
static const char *without_mappings(const char *text, struct arena *arena)
{
	for (;;) {
		const char *open = strstr(text, "={");
		const char *close = open ? strchr(open, '}') : NULL;
		const char *name =
			close ? memrchr(text, ' ', (size_t)(open - text))
			      : NULL;

		if (!name || (close[1] && close[1] != ' '))
			return text;
		text = plan_format(arena, "%.*s%s", (int)(name - text), text,
				   close + 1);
	}
}

static struct plan_line parse_line(const Synod__Admin__DefineChange *d,
				   struct arena *arena)
{
	struct plan_line l = {.change = d,
			      .owner = d->likewise[0] ? d->likewise : d->what,
			      .item = d->table,
			      .text = plan_text(d)};
	const char *sync = after_prefix(l.owner, "table ");
	const char *slash = sync ? strchr(sync, '/') : NULL;
	const char *omitted = strstr(l.text, " is not created: ");

	if (slash) {
		l.owner = plan_format(arena, "sync %.*s", (int)(slash - sync),
				      sync);
		l.item = slash + 1;
	}
	if (omitted && section_of(d) == SECTION_NOTES) {
		l.item = plan_format(arena, "%.*s%s%s", (int)(omitted - l.text),
				     l.text, l.item[0] ? " of " : "", l.item);
		l.text = omitted + strlen(" is ");
	} else if (plan_has_class(d, "create")) {
		l.text = plan_format(arena, "%.*s", (int)strcspn(l.text, ";"),
				     l.text);
	} else if (plan_has_class(d, "new") && plan_connection(d)) {
		l.text = without_mappings(l.text, arena);
	} else if (plan_is_fixed_by_setup(d)) {
		l.text = without_setup_clause(l.text, arena);
	}
	return l;
}

/* -- merging --------------------------------------------------------------- */
/* Counts the words of a that b lacks, apart from plurals, numbers, qualified or
 * quoted names, and the items of lists. */
static size_t count_missing_words(const char *a, const char *b)
{
	size_t n = 0;

	while (*a) {
		const size_t len = strcspn(a, " ");
		const size_t letters = strspn(a, "abcdefghijklmnopqrstuvwxyz"
						 "ABCDEFGHIJKLMNOPQRSTUVWXYZ");

		if (len > 1 && letters == len &&
		    !memmem(b, strlen(b), a, len - (a[len - 1] == 's')))
			n++;
		a += len + strspn(a + len, " ");
	}
	return n;
}

static bool differ_at_most(const char *a, const char *b, size_t n_words)
{
	return count_missing_words(a, b) <= n_words &&
	       count_missing_words(b, a) <= n_words;
}

static bool is_same_finding(const struct plan_line *a,
			    const struct plan_line *b)
{
	const Synod__Admin__DefineChange *x = a->change, *y = b->change;

	if (!plan_has_class(x, y->class_name) || x->mark[0] != y->mark[0] ||
	    !a->item[0] != !b->item[0] || !x->repair[0] != !y->repair[0] ||
	    x->marks != y->marks)
		return false;
	if (x->accuracy[0] || y->accuracy[0])
		return strcmp(x->target, y->target) == 0 &&
		       strcmp(x->accuracy, y->accuracy) == 0 &&
		       !x->n_deleted == !y->n_deleted &&
		       differ_at_most(a->text, b->text, 0);
	if (a->item[0] && strpbrk(x->mark, "+~-") &&
	    strcmp(a->owner, b->owner) != 0)
		return false;
	if (strcmp(a->text, b->text) == 0)
		return true;
	if (!a->item[0])
		return false;
	return plan_has_class(x, "new") ||
	       (x->shape[0] && strcmp(x->shape, y->shape) == 0 &&
		differ_at_most(a->text, b->text, DIFFERING_WORDS_MAX));
}

static void add_line(struct plan_finding **list, struct plan_line *l,
		     struct arena *arena)
{
	const enum plan_section section = section_of(l->change);

	for (; *list; list = &(*list)->next) {
		struct plan_finding *f = *list;

		if (f->section == section && is_same_finding(f->first, l)) {
			f->last->next = l;
			f->last = l;
			return;
		}
	}
	*list = arena_alloc(arena, sizeof **list);
	**list = (struct plan_finding){section, l, l, NULL};
}

struct plan_finding *plan_findings(const Synod__Admin__DefineResponse *r,
				   struct arena *arena)
{
	struct plan_finding *list = NULL;

	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *d = r->changes[i];

		/* The first site names the others, but not their counts. */
		if (d->is_repeated && !d->accuracy[0])
			continue;
		const struct plan_line l = parse_line(d, arena);

		add_line(&list, arena_copy(arena, &l, sizeof l), arena);
	}
	return list;
}
