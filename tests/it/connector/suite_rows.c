/* Rows to write, and what is refused of them, as text: see suite.h. */
#include "tests/it/connector/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROWS_VALUES_MAX = 4 };

struct apply_rejects suite_rejects;

static struct value value_of(const char *text)
{
	char *end;
	int64_t n = strtoll(text, &end, 10);

	if (strcmp(text, "null") == 0)
		return (struct value){.state = VALUE_NULL};
	if (strcmp(text, "-") == 0)
		return (struct value){.state = VALUE_UNCHANGED};
	if (*text && !*end)
		return sink_int(n);
	return sink_text(text);
}

static void add_fill(struct change_writer *w, int64_t first, int64_t last)
{
	char text[32];

	for (int64_t id = first; id <= last; id++) {
		snprintf(text, sizeof text, "row %d", (int)id);
		sink_add(w, CHANGE_PUT, id, text);
	}
}

static enum change_op op_of(const char *name)
{
	static const enum change_op ops[] = {
		CHANGE_PUT,    CHANGE_PATCH, CHANGE_READ,    CHANGE_ABSENT,
		CHANGE_DELETE, CHANGE_MOVE,  CHANGE_TRUNCATE};

	for (size_t i = 0; i < sizeof ops / sizeof *ops; i++)
		if (strcmp(name, change_op_name(ops[i])) == 0)
			return ops[i];
	assert_string_equal(name, "heir");
	return CHANGE_DELETE;
}

static void add_row(struct change_writer *w, char *text)
{
	struct value values[ROWS_VALUES_MAX];
	struct change_row row = {.table_id = 1};
	const char *name = strsep(&text, " ");
	int64_t from = text ? strtoll(text, NULL, 10) : 0;
	char *arrow = text ? strchr(text, '>') : NULL;
	uint32_t n = 0;

	for (text = arrow ? arrow + 1 : text; text && n < ROWS_VALUES_MAX;)
		values[n++] = value_of(strsep(&text, ","));
	int64_t id = n ? values[0].i64 : 0;
	if (strcmp(name, "fill") == 0) {
		add_fill(w, from, id);
		return;
	}
	row.op = op_of(name);
	if (n)
		row.key = rig_key(rig, row.op == CHANGE_DELETE ? from : id);
	if (n > 1) {
		row.values = values;
		row.n_values = n;
	}
	row.is_key_changed = arrow && n == 1;
	if (arrow && row.op == CHANGE_MOVE)
		row.old_key = rig_key(rig, from);
	else if (arrow)
		row.heir = rig_key(rig, id);
	change_add(w, &row);
}

int suite_try(enum suite_call call, const char *rows)
{
	static const enum sink_piece pieces[] = {[SUITE_FIRST] = SINK_FIRST,
						 [SUITE_NEXT] = SINK_NEXT,
						 [SUITE_LAST] = SINK_LAST};
	char *text = arena_strdup(&rig->arena, rows);
	struct change_writer w;

	apply_rejects_clear(&suite_rejects);
	sink_begin(&w);
	while (text && *text) {
		text += *text == ' ';
		add_row(&w, strsep(&text, ";"));
	}
	if (call >= SUITE_FIRST)
		return sink_write_piece(sink.apply, &w, pieces[call],
					&suite_rejects);
	return sink_write(sink.apply, &w, call == SUITE_WHOLE, &suite_rejects);
}

void suite_write(enum suite_call call, const char *rows)
{
	int error = suite_try(call, rows);

	if (suite_rejects.n)
		fail_msg("%s: %s", rows, suite_rejects.list[0].text);
	sink_must(error);
}

static const char *word_of(const struct apply_reject *r)
{
	if (r->verdict != APPLY_REFUSED)
		return r->verdict == APPLY_DIFFERS ? "differs" : "newer";
	assert_true(r->text[0] != '\0');
	switch (r->code) {
	case ERR_NOTFOUND:
		return "orphan";
	case ERR_EXISTS:
		return "exists";
	case ERR_BUSY:
		return "busy";
	case ERR_RULE:
		return "rule";
	default:
		return "data";
	}
}

static void print_reject(char *buf, size_t cap, const struct apply_reject *r)
{
	struct value values[ROWS_VALUES_MAX];
	size_t len = strlen(buf);
	struct change c;

	snprintf(buf + len, cap - len, "%s%zu %s%s", len ? "; " : "", r->row,
		 word_of(r), r->existing.len ? " " : "");
	if (r->existing.len == 0)
		return;
	assert_int_equal(
		change_decode((struct bytes){r->existing.data, r->existing.len},
			      &c),
		0);
	if (r->verdict == APPLY_DIFFERS)
		assert_int_equal(c.op, CHANGE_READ);
	assert_in_range(c.n_values, 1, ROWS_VALUES_MAX);
	assert_int_equal(change_values(&c, values), 0);
	assert_int_equal(bytes_compare(c.key, rig_key(rig, values[0].i64)), 0);
	rig_print(buf, cap, values, (int)c.n_values);
}

static int by_row(const void *a, const void *b)
{
	const struct apply_reject *x = a, *y = b;

	return (x->row > y->row) - (x->row < y->row);
}

void suite_refuse(enum suite_call call, const char *rows, const char *rejects)
{
	char text[512] = "";

	assert_int_equal(suite_try(call, rows), ERR_DATA);
	if (!suite_has(RIG_REJECTS_IN_ORDER) && suite_rejects.n)
		qsort(suite_rejects.list, suite_rejects.n,
		      sizeof *suite_rejects.list, by_row);
	for (size_t i = 0; i < suite_rejects.n; i++)
		print_reject(text, sizeof text, &suite_rejects.list[i]);
	assert_string_equal(text, rejects);
}
