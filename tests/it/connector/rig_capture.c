#include "connectors/interface/connector.h"
#include "proto/keyless.h"
#include "tests/it/connector/rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/proto/told.h"

static struct bytes position_of(const struct rig *r)
{
	return (struct bytes){r->position.data, r->position.len};
}

int rig_try_open(struct rig *r, uint64_t epoch, struct err *e)
{
	const struct capture_setup setup = {.target = r->target,
					    .tables = r->tables,
					    .n_tables = r->n_tables,
					    .paused = r->paused,
					    .n_paused = r->n_paused,
					    .task_id = 1,
					    .epoch = epoch,
					    .level = r->level,
					    .callbacks = r->callbacks};

	rig_stop(r);
	return rig_kind.connector->capture.open(&setup, &r->capture, e);
}

int rig_try_start(struct rig *r, uint64_t epoch, struct err *e)
{
	int error = rig_try_open(r, epoch, e);

	if (error)
		return error;
	return rig_kind.connector->capture.start(r->capture, position_of(r), e);
}

void rig_start(struct rig *r, uint64_t epoch)
{
	struct err e;

	rig_must(rig_try_start(r, epoch, &e), &e);
}

void rig_stop(struct rig *r)
{
	rig_kind.connector->capture.close(r->capture);
	r->capture = NULL;
}

/* -- lines ----------------------------------------------------------------- */
static void add_text(char *line, size_t cap, const char *text)
{
	size_t len = strlen(line);

	snprintf(line + len, cap - len, "%s", text);
}

void rig_print(char *line, size_t cap, const struct value *values, int n)
{
	char text[256];

	for (int i = 0; i < n; i++) {
		static const char *const states[] = {"absent", "unchanged",
						     "null"};
		if (values[i].state == VALUE_SET)
			value_print(&values[i], text, sizeof text);
		else
			snprintf(text, sizeof text, "%s",
				 states[values[i].state]);
		add_text(line, cap, i ? "," : "");
		add_text(line, cap, text);
	}
}

static void add_change(char *line, size_t cap, const struct change *c)
{
	struct value values[64];
	char head[64], told[512];

	snprintf(head, sizeof head, " %s %u ", change_op_name(c->op),
		 c->table_id);
	add_text(line, cap, head);
	if (c->op == CHANGE_MOVE) {
		int n = change_key_values(c->old_key, values, 64);
		rig_print(line, cap, values, n);
		add_text(line, cap, " to ");
	}
	if (c->n_values) {
		assert_int_equal(change_values(c, values), 0);
		rig_print(line, cap, values, (int)c->n_values);
	} else {
		rig_print(line, cap, values,
			  change_key_values(c->key, values, 64));
	}
	add_text(line, cap, told_text(c, told, sizeof told));
}

void rig_add_line(struct rig *r, const char *line)
{
	size_t len = r->lines ? strlen(r->lines) : 0;

	r->lines = mem_grow(r->lines, len + strlen(line) + 2);
	snprintf(r->lines + len, strlen(line) + 2, "%s\n", line);
	r->n_lines++;
}

/* The lines of a plain one-way table are the same for all sources, although
 * only some can mark an insert. */
static bool shows_inserts(const struct rig *r, uint32_t table_id)
{
	for (const struct connector_table *t = r->tables;
	     t < r->tables + r->n_tables; t++)
		if (t->table->id == table_id)
			return t->is_two_way || t->wants_history ||
			       keyless_is(t->table);
	return false;
}

static int render(struct rig *r, struct bytes changes)
{
	static const char *const kinds[] = {"?",    "local", "echo",   "load",
					    "part", "heal",  "restore"};
	static char line[1 << 20];
	struct change_reader reader;
	struct change_txn txn;
	struct change c;
	int n = 0;

	change_reader_init(&reader, changes);
	for (; change_next_txn(&reader, &txn) == 1; n++) {
		snprintf(line, sizeof line, "%s", kinds[txn.kind]);
		if (txn.kind == TXN_ECHO)
			snprintf(line, sizeof line, "echo %u %llu", txn.task_id,
				 (unsigned long long)txn.applied_index);
		while (change_next(&reader, &c) == 1) {
			c.is_insert &= shows_inserts(r, c.table_id);
			add_change(line, sizeof line, &c);
		}
		rig_add_line(r, line);
	}
	assert_int_equal(change_check(changes), 0);
	return n;
}

void rig_clear(struct rig *r)
{
	free(r->lines);
	r->lines = NULL;
	r->n_lines = 0;
}

/* -- polls ----------------------------------------------------------------- */
int rig_poll_into(struct rig *r, size_t bytes_max, int wait_ms,
		  struct change_writer *w, struct err *e)
{
	struct value_buf position = {0};

	int error = rig_kind.connector->capture.poll(r->capture, bytes_max,
						     wait_ms, w, &position, e);
	if (!error && w->buf.len)
		assert_true(position.len > 0);
	if (!error && position.len) {
		value_buf_free(&r->position);
		r->position = position;
	} else {
		value_buf_free(&position);
	}
	return error;
}

int rig_poll(struct rig *r, size_t bytes_max, int wait_ms, struct err *e)
{
	struct change_writer w;

	change_writer_init(&w);
	w.tells_unread = true;
	int n = rig_poll_into(r, bytes_max, wait_ms, &w, e);
	if (n == 0)
		n = render(r, (struct bytes){w.buf.data, w.buf.len});
	value_buf_put(&r->kept, w.omitted.data, w.omitted.len);
	value_buf_put(&r->writers, w.writers.data, w.writers.len);
	change_writer_free(&w);
	return n;
}

int rig_confirm(struct rig *r, struct err *e)
{
	return rig_kind.connector->capture.confirm(r->capture, position_of(r),
						   e);
}

/* One more poll of a wait that ends then. */
static int poll_before(struct rig *r, int64_t end_ms, struct err *e)
{
	if (rig_now_ms() > end_ms)
		fail_msg("nothing came but: %s", r->lines ? r->lines : "");
	return rig_poll(r, RIG_BATCH, 20, e);
}

static void must_poll_before(struct rig *r, int64_t end_ms)
{
	struct err e;

	int n = poll_before(r, end_ms, &e);
	rig_must(n < 0 ? n : 0, &e);
}

static void confirm_before(struct rig *r, int64_t end_ms)
{
	struct err e;

	must_poll_before(r, end_ms);
	rig_must(rig_confirm(r, &e), &e);
}

void rig_wait(struct rig *r, size_t n_lines)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;

	while (r->n_lines < n_lines)
		confirm_before(r, end_ms);
}

/* What is wanted behind the lines that came; NULL: others came. */
static const char *rest_of(const char *came, const char *wanted)
{
	static const char border[] = "\nlocal";

	for (; came && *came; came++, wanted++) {
		if (*came == ' ' && !(rig_kind.traits & RIG_TXNS) &&
		    strncmp(wanted, border, sizeof border - 1) == 0)
			wanted += sizeof border - 1;
		if (*came != *wanted)
			return NULL;
	}
	return wanted;
}

void rig_expect(struct rig *r, const char *lines)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	const char *rest;

	while ((rest = rest_of(r->lines, lines)) && *rest)
		confirm_before(r, end_ms);
	if (!rest)
		assert_string_equal(r->lines, lines);
	rig_clear(r);
}

static void expect_error(int error, const struct err *e, int code,
			 const char *text)
{
	if (error != code || !strstr(e->text, text))
		fail_msg("%s: %s instead of %s", err_name(error), e->text,
			 text);
}

void rig_await_error(struct rig *r, int code, const char *text)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	struct err e = {0};
	int n = 0;

	while (n >= 0)
		n = poll_before(r, end_ms, &e);
	expect_error(n, &e, code, text);
}

void rig_expect_stop(struct rig *r, const char *lines, const char *text)
{
	rig_await_error(r, ERR_SCHEMA, text);
	assert_string_equal(r->lines ? r->lines : "", lines);
	rig_clear(r);
}

struct capture_figures rig_figures(struct rig *r)
{
	struct capture_figures f = {0};

	rig_kind.connector->capture.figures(r->capture, &f);
	return f;
}

void rig_await_loaded(struct rig *r)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;

	do
		must_poll_before(r, end_ms);
	while (rig_figures(r).n_tables_loading);
	/* The position says so. */
	while (rig_poll(r, RIG_BATCH, 0, NULL) > 0)
		continue;
}

/* -- gaps ------------------------------------------------------------------ */
void rig_expect_gap(struct rig *r, uint64_t epoch, const char *text)
{
	struct err e = {0};

	int error = rig_try_start(r, epoch, &e);
	if (error)
		expect_error(error, &e, ERR_GAP, text);
	else
		rig_await_error(r, ERR_GAP, text);
}

int rig_try_leave_gap(struct rig *r, bool *is_rewound, struct err *e)
{
	struct value_buf to = {0};

	int error = rig_kind.connector->capture.leave_gap(
		r->capture, position_of(r), &to, is_rewound, e);
	if (error) {
		assert_int_equal(to.len, 0);
		value_buf_free(&to);
		return error;
	}
	value_buf_free(&r->position);
	r->position = to;
	return 0;
}

bool rig_leave_gap(struct rig *r, uint64_t epoch)
{
	bool is_rewound = true;
	struct err e;

	rig_must(rig_try_leave_gap(r, &is_rewound, &e), &e);
	rig_start(r, epoch);
	return is_rewound;
}

static size_t list_healing(struct rig *r, struct capture_healing *list)
{
	return rig_kind.connector->capture.healing(r->capture, list,
						   RIG_TABLES);
}

size_t rig_healing(struct rig *r)
{
	struct capture_healing list[RIG_TABLES];

	return list_healing(r, list);
}

int rig_try_probe(struct rig *r, const struct rig_probe *p, struct err *e)
{
	struct bytes keys[8] = {{0}};
	const struct capture_probe probe = {.table_id = p->table_id,
					    .keys = keys,
					    .n = p->n,
					    .is_last = p->is_last};

	for (size_t i = 0; i < p->n; i++)
		keys[i] = rig_key(r, p->ids[i]);
	return rig_kind.connector->capture.probe(r->capture, &probe, e);
}

void rig_probe(struct rig *r, uint32_t table_id, const int64_t *ids, size_t n,
	       bool is_last)
{
	const struct rig_probe probe = {table_id, ids, n, is_last};
	struct err e;

	rig_must(rig_try_probe(r, &probe, &e), &e);
}

static bool is_healing(struct rig *r, uint32_t table_id)
{
	struct capture_healing list[RIG_TABLES];

	for (size_t n = list_healing(r, list); n > 0; n--)
		if (list[n - 1].table_id == table_id)
			return true;
	return false;
}

void rig_heal(struct rig *r, uint32_t table_id)
{
	const struct rig_probe last = {.table_id = table_id, .is_last = true};
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	struct err e;

	while (rig_try_probe(r, &last, &e)) {
		assert_int_equal(e.code, ERR_BUSY);
		must_poll_before(r, end_ms);
	}
	while (is_healing(r, table_id))
		must_poll_before(r, end_ms);
}
