/* Pair: write, capture, apply, read back. */
#include "tests/it/types/pair_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "bench/my_server.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/connector.h"

enum {
	BATCH_ROWS = 250,
	GROUP_ROWS = 1000,
	TABLES_AT_ONCE = 16,
	WAIT_MS = 120000
};

static void must(int error, const struct err *e)
{
	if (error)
		fail_msg("%s: %s", err_name(error), e->text);
}

/* -- opening --------------------------------------------------------------- */
static void open_connectors(struct pair *p)
{
	const struct capture_setup capture = {.target = p->ends[0].target,
					      .tables = p->tables[0],
					      .n_tables = p->n_specs,
					      .task_id = 1,
					      .epoch = 1};
	const struct apply_setup apply = {.target = p->ends[1].target,
					  .tables = p->tables[1],
					  .n_tables = p->n_specs,
					  .task_id = 66,
					  .epoch = 1};
	struct err e = {0};

	must(p->ends[0].connector->capture.open(&capture, &p->capture, &e), &e);
	must(p->ends[0].connector->capture.start(p->capture, (struct bytes){0},
						 &e),
	     &e);
	must(p->ends[1].connector->apply.open(&apply, &p->apply, &p->applied,
					      &e),
	     &e);
}

struct pair *pair_open(enum native_kind from, enum native_kind into,
		       size_t n_values, uint64_t seed)
{
	struct pair *p = mem_zero(1, sizeof *p);

	arena_init(&p->arena, 65536);
	rng_init(&p->rng, seed);
	if (end_open(&p->ends[0], from, "a") ||
	    end_open(&p->ends[1], into, "b"))
		return NULL; /* and the program ends */
	pair_plan(p, n_values);
	open_connectors(p);
	return p;
}

void pair_close(struct pair *p)
{
	p->ends[0].connector->capture.close(p->capture);
	p->ends[1].connector->apply.close(p->apply);
	for (size_t i = 0; i < p->n_specs; i++)
		free(p->specs[i].is_refused);
	end_close(&p->ends[0]);
	end_close(&p->ends[1]);
	arena_free(&p->arena);
	free(p);
}

const struct pair_counts *pair_count(const struct pair *p)
{
	return &p->counts;
}

/* -- writing, as the application ------------------------------------------- */
struct rows {
	struct value_buf
		text; /* "(1, 'x')" one behind the other, NUL between */
	size_t at[BATCH_ROWS + 1], ids[BATCH_ROWS];
	size_t n;
};

__attribute__((format(printf, 2, 3))) static void add(struct value_buf *sql,
						      const char *fmt, ...)
{
	char text[128];
	va_list args;

	va_start(args, fmt);
	int len = vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	assert_in_range(len, 0, sizeof text - 1);
	value_buf_put(sql, text, (size_t)len);
}

static void add_key(struct value_buf *sql, const struct pair_spec *s, size_t id)
{
	if (s->has_text_key)
		add(sql, "'k%zu'", id);
	else
		add(sql, "%zu", id);
}

static bool run(struct pair *p, struct value_buf *sql)
{
	value_buf_put(sql, "", 1);
	bool is_taken = end_try(&p->ends[0], (const char *)sql->data);
	value_buf_free(sql);
	return is_taken;
}

/* Every other row is there before its value is: that comes as an update. */
static void put_first(struct pair *p, size_t spec, const struct rows *rows)
{
	struct value_buf sql = {0};

	add(&sql, "insert into t%zu(id, v) values ", spec);
	for (size_t i = 0; i < rows->n; i += 2) {
		add(&sql, i ? ",(" : "(");
		add_key(&sql, &p->specs[spec], rows->ids[i]);
		add(&sql, ",null)");
	}
	if (!run(p, &sql))
		fail_msg("t%zu takes no NULL", spec);
}

static bool put(struct pair *p, size_t spec, const struct rows *rows,
		size_t first, size_t n)
{
	struct value_buf sql = {0};

	add(&sql, "insert into t%zu values ", spec);
	for (size_t i = first; i < first + n; i++) {
		add(&sql, i > first ? "," : "");
		value_buf_put(&sql, rows->text.data + rows->at[i],
			      rows->at[i + 1] - rows->at[i]);
	}
	add(&sql, p->ends[0].kind == NATIVE_MARIADB
			  ? " on duplicate key update v = values(v)"
			  : " on conflict (id) do update set v = excluded.v");
	return run(p, &sql);
}

/* All at once, or one by one those that the source takes. */
static void flush(struct pair *p, size_t spec, struct rows *rows)
{
	if (rows->n)
		put_first(p, spec, rows);
	if (rows->n && !put(p, spec, rows, 0, rows->n))
		for (size_t i = 0; i < rows->n; i++)
			put(p, spec, rows, i, 1);
	rows->n = 0;
	rows->text.len = 0;
}

static size_t count_rows(struct pair *p, size_t spec)
{
	struct end_cell cell = {0};
	char sql[64];

	snprintf(sql, sizeof sql, "select 0, count(*) from t%zu", spec);
	end_read(&p->ends[0], sql, &cell, 1);
	return strtoul((const char *)cell.text.data, NULL, 10);
}

static void write_spec(struct pair *p, size_t i)
{
	struct pair_spec *s = &p->specs[i];
	struct value_buf text = {0};
	struct rows rows = {0};

	for (; s->n_drawn < p->n_per_spec; s->n_drawn++) {
		struct value_buf sql = {0};
		text.len = 0;
		draw_text(&p->rng, s->type, s->native, s->n_drawn, &text);
		if (draw_literal(p->ends[0].kind, s->type, s->native,
				 (struct bytes){text.data, text.len}, &sql)) {
			rows.ids[rows.n] = s->n_drawn;
			rows.at[rows.n++] = rows.text.len;
			add(&rows.text, "(");
			add_key(&rows.text, s, s->n_drawn);
			add(&rows.text, ",");
			value_buf_put(&rows.text, sql.data, sql.len);
			add(&rows.text, ")");
			rows.at[rows.n] = rows.text.len;
		}
		value_buf_free(&sql);
		if (rows.n == BATCH_ROWS)
			flush(p, i, &rows);
	}
	flush(p, i, &rows);
	p->counts.n_values += count_rows(p, i);
	s->is_refused = mem_zero(p->n_per_spec, 1);
	/* How many changes that makes, the source knows: when this one comes,
	 * all others have. */
	rows.ids[rows.n++] = p->n_per_spec;
	put_first(p, i, &rows);
	value_buf_free(&rows.text);
	value_buf_free(&text);
}

/* -- carrying -------------------------------------------------------------- */
static size_t id_of(const struct pair_spec *s, const struct value *key)
{
	char text[24];

	if (!s->has_text_key)
		return (size_t)key->i64;
	assert_in_range(key->bytes.len, 2, sizeof text - 1);
	memcpy(text, key->bytes.data, key->bytes.len);
	text[key->bytes.len] = '\0';
	return strtoul(text + 1, NULL, 10);
}

static void note_refused(struct pair *p, const struct apply_row *row,
			 const struct apply_reject *reject)
{
	struct pair_spec *s = &p->specs[row->change.table_id - 1];
	size_t id = id_of(s, &row->values[0]);

	assert_true(id < p->n_per_spec && reject->verdict == APPLY_REFUSED);
	assert_int_equal(reject->code, ERR_DATA);
	if (s->answer.verdict == CONTRACT_LOSSLESS)
		fail_msg("%s of %s into %s of %s is said to be lossless, and "
			 "row %zu was refused: %s",
			 s->columns[0]->native, value_type_name(s->type),
			 s->columns[1]->native,
			 native_kind_name(p->ends[1].kind), id, reject->text);
	s->is_refused[id] = 1;
	p->counts.n_refused++;
}

/* Without those that are refused. */
static void apply(struct pair *p, struct apply_row *rows, size_t n)
{
	struct apply_rejects rejects;
	struct err e = {0};
	int rc = ERR_DATA;

	while (n && rc) {
		const struct apply_group g = {.rows = rows,
					      .n = n,
					      .from_index = p->applied,
					      .to_index = p->applied + 1};
		rc = p->ends[1].connector->apply.submit(p->apply, &g, &rejects,
							&e);
		if (rc && rc != ERR_DATA && rc != ERR_BUSY)
			must(rc, &e);
		assert_true(rc != ERR_DATA || rejects.n);
		for (size_t i = rejects.n; i-- > 0;) {
			size_t at = rejects.list[i].row;
			note_refused(p, &rows[at], &rejects.list[i]);
			memmove(&rows[at], &rows[at + 1],
				(n - at - 1) * sizeof *rows);
			n--;
		}
		apply_rejects_clear(&rejects);
		p->applied += rc == 0;
	}
}

static void carry(struct pair *p, struct bytes changes)
{
	static struct apply_row rows[GROUP_ROWS];
	static struct value values[GROUP_ROWS][2];
	struct change_reader reader;
	struct change_txn txn;
	size_t n = 0;
	struct change c;

	change_reader_init(&reader, changes);
	while (change_next_txn(&reader, &txn) == 1) {
		while (change_next(&reader, &c) == 1) {
			assert_int_equal(c.op, CHANGE_PUT);
			assert_int_equal(change_values(&c, values[n]), 0);
			rows[n] = (struct apply_row){
				.table = &p->tables[1][c.table_id - 1],
				.change = c,
				.values = values[n]};
			p->n_through += id_of(&p->specs[c.table_id - 1],
					      values[n]) == p->n_per_spec;
			if (++n == GROUP_ROWS) {
				apply(p, rows, n);
				n = 0;
			}
		}
	}
	apply(p, rows, n);
}

static void poll_once(struct pair *p)
{
	struct value_buf position = {0};
	struct change_writer w;
	struct err e = {0};

	change_writer_init(&w);
	must(p->ends[0].connector->capture.poll(p->capture, 1 << 20, 100, &w,
						&position, &e),
	     &e);
	carry(p, (struct bytes){w.buf.data, w.buf.len});
	if (position.len)
		must(p->ends[0].connector->capture.confirm(
			     p->capture,
			     (struct bytes){position.data, position.len}, &e),
		     &e);
	value_buf_free(&position);
	change_writer_free(&w);
}

/* Until the last row of n tables has come. */
static void wait_through(struct pair *p, size_t n)
{
	struct clock clock = clock_system();
	int64_t end_us = clock_mono_us(&clock) + WAIT_MS * 1000;

	while (p->n_through < n) {
		poll_once(p);
		if (clock_mono_us(&clock) > end_us)
			fail_msg("not all rows of t%zu came", p->n_through);
	}
}

/* Several tables at a time: their rows share transactions. */
void pair_carry(struct pair *p)
{
	for (size_t i = 0; i < p->n_specs; i++) {
		write_spec(p, i);
		if (i % TABLES_AT_ONCE == 0)
			wait_through(p, i + 1);
	}
	wait_through(p, p->n_specs);
}

/* -- comparing ------------------------------------------------------------- */
/* A text as the target writes it, by its own type. */
static struct bytes as_native(struct pair *p, const struct pair_spec *s,
			      struct bytes text)
{
	struct end *end = &p->ends[1];
	struct value_buf sql = {0};
	struct end_cell cell = {0};
	char tail[80];

	value_buf_put(&sql, "select 0, (", 11);
	assert_true(draw_literal(end->kind, VALUE_TEXT, NULL, text, &sql));
	snprintf(tail, sizeof tail, ")::%s", s->columns[1]->native);
	value_buf_put(&sql, tail, strlen(tail) + 1);
	end_read(end, (const char *)sql.data, &cell, 1);
	value_buf_free(&sql);
	return cell.text;
}

/* Blanks that a column fills up with are no part of the text. */
static struct bytes without_padding(const struct pair *p,
				    const struct pair_spec *s, int side,
				    struct bytes text)
{
	while (contract_pads(p->ends[side].kind, s->columns[side]->native) &&
	       text.len && text.data[text.len - 1] == ' ')
		text.len--;
	return text;
}

/* Digits that SQLite keeps as a binary number: 15 of them count. */
static bool is_same_number(struct bytes a, struct bytes b)
{
	char x[40], y[40];
	double d, e;

	if (text_read_f64(a, &d) || text_read_f64(b, &e))
		return false;
	snprintf(x, sizeof x, "%.15g", d);
	snprintf(y, sizeof y, "%.15g", e);
	return strcmp(x, y) == 0;
}

static bool is_same_value(struct pair *p, const struct pair_spec *s,
			  struct arena *arena, struct bytes a, struct bytes b)
{
	struct value x, y;
	struct bytes i, j;
	bool is_binary = p->ends[1].kind == NATIVE_SQLITE &&
			 strcmp(s->columns[1]->native, "TEXT") != 0;
	bool is_filled =
		is_binary || strchr(s->columns[1]->native, '(') != NULL;

	/* Whatever it is: an infinite number in JSON is none. */
	if (bytes_compare(a, b) == 0)
		return true;
	/* MySQL keeps the meaning, too. */
	if (s->type == VALUE_JSON &&
	    (strcmp(s->columns[1]->native, "jsonb") == 0 || is_binary ||
	     my_server_is_mysql()))
		return json_canonical(a, arena, &i) &&
		       json_canonical(b, arena, &j) && bytes_compare(i, j) == 0;
	/* What is a text on one side, the other one reads. */
	if (s->type == VALUE_NATIVE && p->ends[0].kind != p->ends[1].kind &&
	    p->ends[1].kind == NATIVE_POSTGRES)
		a = as_native(p, s, a);
	if (s->type == VALUE_TEXT) {
		a = without_padding(p, s, 0, a);
		b = without_padding(p, s, 1, b);
	}
	if (s->type == VALUE_NATIVE || s->type == VALUE_TEXT)
		return bytes_compare(a, b) == 0;
	if (text_to_value(s->type, a, arena, &x, NULL) ||
	    text_to_value(s->type, b, arena, &y, NULL))
		return false;
	bool was_binary = p->ends[0].kind == NATIVE_SQLITE &&
			  strcmp(s->columns[0]->native, "TEXT") != 0;
	if (s->type == VALUE_DECIMAL && (is_binary || was_binary))
		return is_same_number(a, b);
	if (s->type == VALUE_DECIMAL && is_filled)
		return value_compare(&x, &y) == 0;
	/* And a sign of zero, which is not told. */
	if (my_server_is_mysql() && s->type == VALUE_F32 && x.f32 == y.f32)
		return true;
	if (my_server_is_mysql() && s->type == VALUE_F64 && x.f64 == y.f64)
		return true;
	return value_equal(&x, &y);
}

static void compare_row(struct pair *p, const struct pair_spec *s, size_t id,
			const struct end_cell cells[2])
{
	struct arena arena;

	/* What was refused is not there, or still as it was put first. */
	if (!cells[0].is_there || s->is_refused[id]) {
		assert_true(!cells[1].is_there || cells[1].is_null);
		return;
	}
	arena_init(&arena, 4096);
	if (!cells[1].is_there || cells[0].is_null != cells[1].is_null ||
	    (!cells[0].is_null &&
	     !is_same_value(p, s, &arena, cells[0].text, cells[1].text)))
		fail_msg("%s: %s '%.*s' of %s came as '%.*s' to %s%s",
			 value_type_name(s->type), s->columns[0]->native,
			 (int)cells[0].text.len,
			 (const char *)cells[0].text.data,
			 native_kind_name(p->ends[0].kind),
			 (int)cells[1].text.len,
			 cells[1].is_there ? (const char *)cells[1].text.data
					   : "",
			 s->columns[1]->native,
			 cells[1].is_there ? "" : " (not there)");
	arena_free(&arena);
	p->counts.n_same++;
}

void pair_compare(struct pair *p)
{
	size_t n = p->n_per_spec + 1; /* the last one only says the end */
	struct end_cell *cells[2] = {mem_zero(n, sizeof *cells[0]),
				     mem_zero(n, sizeof *cells[0])};
	char sql[128];

	for (size_t i = 0; i < p->n_specs; i++) {
		for (int side = 0; side < 2; side++) {
			char v[64];
			end_expression(&p->ends[side],
				       p->specs[i].columns[side]->native, v,
				       sizeof v);
			snprintf(sql, sizeof sql, "select %s, %s from t%zu",
				 p->specs[i].has_text_key ? "substr(id, 2)"
							  : "id",
				 v, i);
			memset(cells[side], 0, n * sizeof *cells[0]);
			end_read(&p->ends[side], sql, cells[side], n);
		}
		for (size_t id = 0; id < p->n_per_spec; id++)
			compare_row(p, &p->specs[i], id,
				    (struct end_cell[]){cells[0][id],
							cells[1][id]});
	}
	free(cells[0]);
	free(cells[1]);
}
