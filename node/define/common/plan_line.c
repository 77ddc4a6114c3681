#include "node/define/common/plan_line.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COUNTED_LINES_MAX = 3 * LIMIT_TABLES };

__attribute__((format(printf, 2, 0))) static void
put_formatted(struct plan_text *l, const char *fmt, va_list args)
{
	size_t room = sizeof l->text - l->len;
	int n = vsnprintf(l->text + l->len, room, fmt, args);

	if (n > 0)
		l->len += (size_t)n < room ? (size_t)n : room - 1;
}

void line_put(struct plan_text *l, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	put_formatted(l, fmt, args);
	va_end(args);
}

void line_put_item(struct plan_text *l, const char *fmt, ...)
{
	va_list args;

	if (l->len > 0)
		line_put(l, ", ");
	va_start(args, fmt);
	put_formatted(l, fmt, args);
	va_end(args);
}

const char *line_format(struct define_plan *p, const char *fmt, ...)
{
	struct plan_text l = {0};
	va_list args;

	va_start(args, fmt);
	put_formatted(&l, fmt, args);
	va_end(args);
	return arena_strdup(&p->arena, l.text);
}

struct line_subject of_table(struct define_plan *p, const char *sync,
			     const char *table)
{
	return (struct line_subject){"table",
				     line_format(p, "%s/%.300s", sync, table)};
}

struct define_change *line_add(struct define_plan *p, enum line_kind kind,
			       struct line_subject what, const char *fmt, ...)
{
	static const struct {
		char mark;
		const char *class_name;
	} shown[LINE__N] = {
		[LINE_NEW] = {'+', "new"},
		[LINE_CREATE] = {'+', "create"},
		[LINE_LIVE] = {'~', "live"},
		[LINE_UNUSED] = {'-', "live"},
		[LINE_RESTART] = {'~', "restart"},
		[LINE_LOAD] = {'~', "load"},
		[LINE_RELOAD] = {'~', "reload"},
		[LINE_GONE] = {'-', "destructive"},
		[LINE_REPLACED] = {'~', "destructive"},
		[LINE_KEPT] = {'=', "kept"},
		[LINE_LONE] = {'=', "left out"},
		[LINE_LEFT_OUT] = {'!', "left out"},
		[LINE_NOTE] = {'=', "promise"},
		[LINE_ESTIMATE] = {'=', "estimate"},
		[LINE_FIRST_LOAD] = {'=', "first load"},
		[LINE_OVERWRITE] = {'!', "overwrite"},
		[LINE_IRREVERSIBLE] = {'!', "irreversible"},
		[LINE_UNWRITTEN] = {'=', "unwritten"},
		[LINE_DISCARDED] = {'!', "discarded"},
		[LINE_WARNING] = {'!', "warning"},
		[LINE_FAILED] = {'!', "check failed"},
	};
	struct plan_text l = {0};
	va_list args;

	va_start(args, fmt);
	put_formatted(&l, fmt, args);
	va_end(args);
	p->n_failed += kind == LINE_FAILED;
	p->changes = mem_room(p->changes, p->n_changes, &p->changes_cap,
			      sizeof p->changes[0]);
	p->changes[p->n_changes] = (struct define_change){
		.mark = shown[kind].mark,
		.class_name = shown[kind].class_name,
		.what = line_format(p, "%s %s", what.kind, what.name),
		.text = arena_strdup(&p->arena, l.text)};
	return &p->changes[p->n_changes++];
}

void line_warn(struct define_plan *p, struct line_subject what,
	       const char *table, const char *text)
{
	struct define_change *change =
		line_add(p, LINE_WARNING, what, "%s: %s", table, text);

	change->table = table;
	change->shape = text;
}

/* -- lines that count rows or changes -------------------------------------- */
const char *line_bound(enum line_accuracy accuracy)
{
	return accuracy == LINE_AT_MOST    ? "up to "
	       : accuracy == LINE_AT_LEAST ? "at least "
					   : "";
}

const char *line_accuracy_name(enum line_accuracy accuracy)
{
	static const char *const names[] = {"exact", "at_most", "at_least",
					    "unknown"};

	return names[accuracy];
}

/* Merges the last line into the summary line of its class, if there is one. */
static void sum_up_last(struct define_plan *p)
{
	struct define_change *last = &p->changes[p->n_changes - 1];

	for (struct define_change *c = &p->changes[COUNTED_LINES_MAX]; c < last;
	     c++) {
		if (!c->counts || strcmp(c->class_name, last->class_name) != 0)
			continue;
		c->what = "other tables";
		c->text = "too many to list; the totals include them";
		c->table = c->counts->target = "";
		c->counts->n_overwritten += last->counts->n_overwritten;
		c->counts->n_deleted += last->counts->n_deleted;
		c->counts->n_unwritten += last->counts->n_unwritten;
		if (c->counts->accuracy < last->counts->accuracy)
			c->counts->accuracy = last->counts->accuracy;
		p->n_changes--;
		return;
	}
}

void line_add_counts(struct define_plan *p, enum line_kind kind,
		     const struct line_counts *counts, const char *text)
{
	/* Without a number, synodctl can show many tables in one line. */
	struct define_change *change =
		counts->accuracy == LINE_UNKNOWN
			? line_add(p, kind, of_sync(counts->sync), "%s: %s",
				   counts->table, text)
			: line_add(p, kind,
				   of_table(p, counts->sync, counts->table),
				   "%s", text);
	struct line_counts *copy = arena_copy(&p->arena, counts, sizeof *copy);

	copy->sync = arena_strdup(&p->arena, counts->sync);
	copy->table = arena_strdup(&p->arena, counts->table);
	copy->target = arena_strdup(&p->arena, counts->target);
	change->table = copy->table;
	change->counts = copy;
	if (p->n_changes > COUNTED_LINES_MAX)
		sum_up_last(p);
}

void define_plan_clear(struct define_plan *p)
{
	free(p->changes);
	free(p->lone);
	free(p->pairs);
	arena_free(&p->arena);
	*p = (struct define_plan){0};
}
