/* Reads a table of DuckDB back, so that it can be compared and healed. The file
 * is open for one call at a time, and gives each value as a text. Rows that are
 * flagged as deleted are not there. */
#include <stdlib.h>
#include <unistd.h>

#include "base/phrase.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/text.h"
#include "connectors/duckdb/duckdb.h"
#include "proto/definition.pb-c.h"

enum {
	/* Without an index each page costs a look at all keys, so they grow. */
	PAGE_ROWS_MAX = 65536,
	PAGE_BYTES = 8 << 20, /* and the row that goes beyond */
	CELL_BYTES = 32,      /* what a value costs beside its text */
	NULL_KEY_ROWS_MAX = 1000,
	KEY_LIST_BYTES = 80,
	KEYS_LISTED = 3,
	ARENA_BYTES = 16384
};

struct reader_handle {
	struct duck duck;
	struct mirror mirror; /* uses `duck`, or the file of the writer */
	struct apply_handle *writer; /* or NULL */
	const char *own[TRACKING__N];
	struct arena arena, page_arena, row_arena;
	bool has_learnt;
	size_t page_rows;
	const char *
		*last; /* in page_arena: the cells of the last row of next */
	struct value_buf key;
	/* Found by the scan of a verification. */
	size_t n_duplicate_keys, n_null_keys;
	char duplicate_keys[KEY_LIST_BYTES];
};

static const Synod__Definition__Field *field_of(const struct warehouse_table *t,
						size_t column)
{
	return t->of->table->fields[t->columns[column].field];
}

/* A key that came back as another one would be taken for a row too many, and
 * the right one deleted for it. */
int mart_can_read(const struct warehouse_table *t, struct err *e)
{
	for (size_t i = 0; i < t->n_keys; i++) {
		const Synod__Definition__Field *f = field_of(t, i);

		if (f->type == VALUE_DECIMAL || f->type == VALUE_INTERVAL ||
		    warehouse_is_untyped(f))
			return err_set(
				e, ERR_SCHEMA,
				"the table cannot be compared because the source has several representations of the same value of key %.100s; "
				"to compare it, use a key that is not a decimal, an interval or untyped",
				t->columns[i].name);
	}
	return 0;
}

int mart_reader_open(const struct connector_target *t,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	const struct option_source o = mart_options(t);
	struct reader_handle *h = mem_zero(1, sizeof *h);
	struct warehouse_options settings;
	int rc = duck_init(&h->duck, &o, e);

	h->duck.is_read_only = true;
	arena_init(&h->arena, ARENA_BYTES);
	arena_init(&h->page_arena, ARENA_BYTES);
	arena_init(&h->row_arena, ARENA_BYTES);
	mart_own(&o, h->own);
	if (rc == ERR_NETWORK || (rc == 0 && access(h->duck.path, F_OK)))
		rc = err_set(
			e, ERR_REFUSED,
			"DuckDB file %.200s is not on this host, which runs the comparison; "
			"run `verify paused` on the node that writes the file, "
			"and for `verify run` move the capture there: synodctl sync move SOURCE/capture --to NODE",
			h->duck.path);
	if (rc == 0 && (rc = warehouse_read_options(&o, &settings, e)) == 0) {
		h->mirror =
			(struct mirror){.duck = &h->duck,
					.table = warehouse_table_of(
						table, &settings, &h->arena),
					.own = mart_own_of(table, h->own),
					.stage = "wanted"};
		rc = mart_can_read(&h->mirror.table, e);
	}
	if (rc)
		mart_reader_close(h);
	else
		*out = h;
	return rc;
}

/* A plan reads before the table or its new columns are created, whereas
 * verification must report that they are missing. */
static bool is_strict(const struct mirror *m)
{
	return m->table.of->refuses_null_keys || m->table.of->wants_unknown;
}

void mart_reader_follow(struct reader_handle *h, struct apply_handle *writer)
{
	h->writer = writer;
}

static int enter(struct reader_handle *h, struct err *e)
{
	struct duck *lent = NULL;
	int rc = h->writer ? mart_lend_file(h->writer, &lent, e) : 0;

	h->mirror.duck = lent ? lent : &h->duck;
	if (rc == 0 && !lent)
		rc = access(h->duck.path, F_OK)
			     ? warehouse_is_elsewhere(h->duck.path, e)
			     : duck_open(&h->duck, DUCK_HELD_MS, e);
	if (rc == 0 && !h->has_learnt)
		rc = mirror_learn(&h->mirror, &h->arena, e);
	if (rc == 0 && is_strict(&h->mirror))
		rc = mirror_check_exists(&h->mirror, &h->arena, e);
	h->has_learnt |= rc == 0;
	if (rc)
		duck_close(&h->duck);
	return rc;
}

/* -- statements ------------------------------------------------------------ */
static void add_keys(const struct mirror *m)
{
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(m->duck, "%sc%zu", i ? ", " : "", i);
}

/* The rows that are there as "t", with the columns of a stage. */
static void add_living(const struct mirror *m)
{
	struct duck *d = m->duck;

	duck_add(d, "WITH t AS NOT MATERIALIZED (SELECT ");
	for (size_t i = 0; i < m->table.n; i++) {
		if (m->lacks_column[i] &&
		    (m->lacks_table || i >= m->table.n_keys)) {
			duck_add(d, "NULL::");
			mirror_add_type(d, &m->table.columns[i]);
		} else {
			duck_add(d, "{%s}", m->table.columns[i].name);
		}
		/* The column may not have been widened to text yet. */
		if (m->table.columns[i].type == VALUE_TEXT)
			duck_add(d, "::VARCHAR");
		duck_add(d, " AS c%zu%s", i, i + 1 < m->table.n ? ", " : "");
	}
	if (m->lacks_table) {
		duck_add(d, " WHERE false)");
		return;
	}
	duck_add(d, " FROM ");
	mirror_add_name(m);
	if (!m->lacks_flag)
		duck_add(d, " WHERE {%s} IS NOT true",
			 m->own[TRACKING_DELETED]);
	duck_add(d, ")");
}

/* In hex digits, so that a text may be empty, or have a zero byte. */
static void add_cells(const struct mirror *m)
{
	for (size_t i = 0; i < m->table.n; i++)
		duck_add(m->duck, "%s'\\x' || hex(c%zu%s)",
			 i ? ", " : " SELECT ", i,
			 m->table.columns[i].type == VALUE_BYTES ? ""
								 : "::VARCHAR");
}

static void add_has_key(const struct mirror *m)
{
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(m->duck, "%sc%zu IS NOT NULL", i ? " AND " : "", i);
}

static void add_is_behind(const struct mirror *m, const char *const *last)
{
	struct duck *d = m->duck;

	duck_add(d, " AND (");
	add_keys(m);
	for (size_t i = 0; i < m->table.n_keys; i++) {
		const struct warehouse_column *c = &m->table.columns[i];

		duck_add(d, "%sCAST(%s(unhex({'%s'})) AS ", i ? ", " : ") > (",
			 c->type == VALUE_BYTES ? "" : "decode",
			 last[i] + (last[i][0] ? strlen("\\x") : 0));
		mirror_add_type(d, c);
		duck_add(d, ")");
	}
	duck_add(d, ")");
}

/* The joins drop a key with a NULL, so a page of them would end the scan. */
static void add_page(const struct reader_handle *h)
{
	const struct mirror *m = &h->mirror;
	struct duck *d = m->duck;

	add_living(m);
	duck_add(d, ", page AS (SELECT ");
	add_keys(m);
	duck_add(d, " FROM t WHERE ");
	add_has_key(m);
	if (h->last)
		add_is_behind(m, h->last);
	duck_add(d, " ORDER BY ALL LIMIT %zu), sized AS (SELECT ",
		 h->page_rows);
	add_keys(m);
	duck_add(d, ", %zu", m->table.n * CELL_BYTES);
	for (size_t i = 0; i < m->table.n; i++)
		if (m->table.columns[i].type == VALUE_TEXT)
			duck_add(d, " + ifnull(strlen(c%zu), 0)", i);
		else if (m->table.columns[i].type == VALUE_BYTES)
			duck_add(d, " + ifnull(octet_length(c%zu), 0)", i);
	duck_add(d, " AS n FROM t SEMI JOIN page USING (");
	add_keys(m);
	duck_add(d, ")), fit AS (FROM sized QUALIFY sum(n) OVER (ORDER BY ");
	add_keys(m);
	duck_add(d, ") - n < %d)", PAGE_BYTES);
	add_cells(m);
	duck_add(d, " FROM t SEMI JOIN fit USING (");
	add_keys(m);
	duck_add(d, ") ORDER BY ");
	add_keys(m);
}

/* -- rows ------------------------------------------------------------------ */
/* DuckDB has "0044-03-15 (BC) 10:00:00" for "0044-03-15 10:00:00 BC". */
static struct bytes move_era(struct bytes text, struct arena *arena)
{
	static const char era[] = " (BC)";
	const uint8_t *at =
		text.len ? memmem(text.data, text.len, era, strlen(era)) : NULL;
	struct value_buf out = {0};

	if (!at)
		return text;
	const size_t before = (size_t)(at - text.data);

	value_buf_put(&out, text.data, before);
	value_buf_put(&out, at + strlen(era), text.len - before - strlen(era));
	value_buf_put(&out, " BC", strlen(" BC"));
	return value_buf_end(&out, arena);
}

/* Undoes native_bare, by what the text looks like. */
static struct bytes with_class(struct bytes text, struct arena *arena)
{
	struct value_buf out = {0};
	int64_t whole;
	double real;
	const char *class = !text_read_i64(text, &whole)  ? "i"
			    : !text_read_f64(text, &real) ? "r"
			    : text.len > 1 && !memcmp(text.data, "\\x", 2)
				    ? "b"
				    : "t";

	value_buf_put(&out, class, 1);
	if (text.len)
		value_buf_put(&out, text.data, text.len);
	return value_buf_end(&out, arena);
}

static struct value value_of(const Synod__Definition__Field *f,
			     const char *cell, struct arena *arena)
{
	const enum value_type type = (enum value_type)f->type;
	struct value v = {.state = VALUE_NULL};
	struct bytes text;

	if (text_read_bytes(bytes_of_text(cell), arena, &text))
		return v;
	if (type == VALUE_BYTES)
		return (struct value){VALUE_SET, type, .bytes = text};
	if (type == VALUE_DATE || type == VALUE_DATETIME ||
	    type == VALUE_TIMESTAMP)
		text = move_era(text, arena);
	if (warehouse_is_untyped(f))
		text = with_class(text, arena);
	text_read_value(type, text, arena, &v);
	return v;
}

static int give_row(struct reader_handle *h, const char *const *cells,
		    const struct reader_sink *sink, struct err *e)
{
	const struct warehouse_table *t = &h->mirror.table;
	const uint32_t n = (uint32_t)t->of->table->n_fields;

	arena_clear(&h->row_arena);
	struct value *values = arena_zero(&h->row_arena, n, sizeof *values);

	/* A field that is retired is NULL on each side. */
	for (size_t i = 0; i < n; i++)
		values[i].state = t->of->table->fields[i]->is_retired
					  ? VALUE_NULL
					  : VALUE_ABSENT;
	for (size_t i = 0; i < t->n; i++)
		values[t->columns[i].field] =
			value_of(field_of(t, i), cells[i], &h->row_arena);
	h->key.len = 0;
	change_key_read(&h->key, values, (uint32_t)t->n_keys);
	/* Nobody else can have a row without one. */
	if (h->key.len == 0 && !is_strict(&h->mirror))
		return 0;
	const int where = where_is_met(t->of, values, n, e);

	if (where < 0)
		return where;
	if (h->key.len == 0) {
		h->n_null_keys += where == WHERE_TRUE;
		return 0;
	}
	sink->row(sink->ctx,
		  &(struct reader_row){value_buf_view(&h->key), values, n,
				       where == WHERE_TRUE});
	return 0;
}

/* Runs the statement, and leaves the file. */
static int give_rows(struct reader_handle *h, struct duck_rows *rows,
		     const struct reader_sink *sink, struct err *e)
{
	int rc = duck_run(h->mirror.duck, rows, e);

	mirror_leave(&h->mirror);
	duck_close(&h->duck);
	for (size_t i = 0; rc == 0 && i < rows->n; i++)
		rc = give_row(h, rows->cells + i * h->mirror.table.n, sink, e);
	return rc;
}

/* -- duplicate and NULL keys ----------------------------------------------- */
static bool has_previous_key(const struct warehouse_table *t,
			     const struct duck_rows *page, size_t row)
{
	for (size_t i = 0; row && i < t->n_keys; i++)
		if (strcmp(page->cells[row * t->n + i],
			   page->cells[(row - 1) * t->n + i]) != 0)
			return false;
	return row > 0;
}

static void list_duplicate_key(struct reader_handle *h,
			       const char *const *cells)
{
	const struct warehouse_table *t = &h->mirror.table;
	const char *lead = h->duplicate_keys[0] ? ", " : "";

	for (size_t i = 0; i < t->n_keys; i++, lead = " ") {
		const struct value v =
			value_of(field_of(t, i), cells[i], &h->row_arena);
		char text[KEY_LIST_BYTES];

		phrase_add(h->duplicate_keys, sizeof h->duplicate_keys,
			   "%s%s=%s", lead, t->columns[i].name,
			   value_print(&v, text, sizeof text));
	}
}

/* A page is sorted, and has all rows of each of its keys. */
static void count_duplicate_keys(struct reader_handle *h,
				 const struct duck_rows *page)
{
	const struct warehouse_table *t = &h->mirror.table;

	for (size_t i = 1; i < page->n; i++)
		if (has_previous_key(t, page, i) &&
		    !has_previous_key(t, page, i - 1) &&
		    h->n_duplicate_keys++ < KEYS_LISTED)
			list_duplicate_key(h, page->cells + i * t->n);
}

static int count_null_keys(struct reader_handle *h,
			   const struct reader_sink *sink, struct err *e)
{
	struct duck_rows rows = {.arena = &h->page_arena};
	const int rc = enter(h, e);

	if (rc)
		return rc;
	add_living(&h->mirror);
	add_cells(&h->mirror);
	duck_add(h->mirror.duck, " FROM t WHERE NOT (");
	add_has_key(&h->mirror);
	duck_add(h->mirror.duck, ") LIMIT %d", NULL_KEY_ROWS_MAX);
	return give_rows(h, &rows, sink, e);
}

/* A comparison by key would overlook such rows, and no repair removes them. */
static int check_keys(struct reader_handle *h, const struct reader_sink *sink,
		      struct err *e)
{
	const struct connector_table *t = h->mirror.table.of;
	const int rc = count_null_keys(h, sink, e);
	char found[ERR_TEXT_MAX / 2] = "";

	if (rc)
		return rc;
	/* `verify diff` looks for duplicates itself. */
	if (t->refuses_null_keys)
		return h->n_null_keys ? connector_null_key(t, e) : 0;
	if (h->n_duplicate_keys)
		phrase_add(found, sizeof found, "%zu duplicate key%s (%s%s)",
			   h->n_duplicate_keys, phrase_s(h->n_duplicate_keys),
			   h->duplicate_keys,
			   h->n_duplicate_keys > KEYS_LISTED ? ", ..." : "");
	if (h->n_null_keys)
		phrase_add(found, sizeof found, "%s%zu%s row%s with a NULL key",
			   found[0] ? " and " : "", h->n_null_keys,
			   h->n_null_keys == NULL_KEY_ROWS_MAX ? " or more"
							       : "",
			   phrase_s(h->n_null_keys));
	if (!found[0])
		return 0;
	return err_set(e, ERR_DATA,
		       "the table has %s; delete the surplus rows in DuckDB, "
		       "because Synod does not",
		       found);
}

int mart_reader_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	struct duck_rows rows = {.arena = &h->page_arena};
	int rc = enter(h, e);

	if (rc)
		return rc;
	h->page_rows = h->last ? 4 * h->page_rows : max;
	if (h->page_rows > PAGE_ROWS_MAX)
		h->page_rows = PAGE_ROWS_MAX;
	add_page(h);
	h->last = NULL;
	arena_clear(&h->page_arena);
	if ((rc = give_rows(h, &rows, sink, e)))
		return rc;
	if (rows.n == 0)
		return is_strict(&h->mirror) ? check_keys(h, sink, e) : 0;
	count_duplicate_keys(h, &rows);
	h->last = rows.cells + (rows.n - 1) * h->mirror.table.n;
	return 1;
}

int mart_reader_find(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	struct mirror *m = &h->mirror;
	struct arena arena;
	struct duck_rows rows = {.arena = &arena};
	int rc = enter(h, e);

	arena_init(&arena, ARENA_BYTES);
	for (size_t i = 0; rc == 0 && i < n; i++) {
		const struct apply_row row = {
			.change = {.op = CHANGE_DELETE, .key = keys[i]}};

		rc = mirror_stage(m, &row, false, &arena, e);
		/* What its columns do not hold is not there. */
		rc = rc == ERR_DATA ? 0 : rc;
	}
	if (rc == 0 && m->n_staged &&
	    (rc = duck_appender_flush(m->duck, m->appender, e)) == 0) {
		add_living(m);
		add_cells(m);
		duck_add(m->duck, " FROM t SEMI JOIN temp.main.{%s} USING (",
			 m->stage);
		add_keys(m);
		duck_add(m->duck, ")");
		rc = give_rows(h, &rows, sink, e);
	}
	mirror_leave(m);
	if (rc == 0 && m->duck != &h->duck) {
		duck_add(m->duck, "DROP TABLE IF EXISTS temp.main.{%s}",
			 m->stage);
		rc = duck_run(m->duck, NULL, e);
	}
	duck_close(&h->duck);
	arena_free(&arena);
	return rc;
}

/* It is not worth an opening of the file. */
uint64_t mart_reader_estimate(struct reader_handle *h)
{
	return 0;
}

void mart_reader_interrupt(struct reader_handle *h)
{
	duck_interrupt(&h->duck);
}

void mart_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	duck_clear(&h->duck);
	arena_free(&h->arena);
	arena_free(&h->page_arena);
	arena_free(&h->row_arena);
	value_buf_free(&h->key);
	free(h);
}
