/* Counts the kinds of values in the source's columns. A server does that in one
 * aggregate query for each table. SQLite accepts any value in any column, so
 * its values go through the parsers that the connector will use. */
#include <inttypes.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

#include "base/digest.h"
#include "base/map.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/choice.h"

enum {
	QUIET_US = 2000000,
	PROGRESS_MS = 5000,
	/* A reader blocks SQLite's writers, unless the file is in WAL mode. */
	CHUNK_ROWS = 5000,
	/* PostgreSQL allows 1,664 columns in a result. */
	QUERY_COLUMNS_MAX = 400,
	SHORT_TEXT_BYTES = 48,
	MICROS_END = 26, /* in a timestamp's text */
};

#define SECONDS_MAX INT64_C(100000000000)

/* -- servers --------------------------------------------------------------- */
struct measures {
	struct sql query;
	uint64_t **results;
	size_t n;
};

static void measure(struct measures *m, uint64_t *result, const char *sql)
{
	sql_add(&m->query, "%s%s", m->n ? ", " : "SELECT ", sql);
	m->results[m->n++] = result;
}

static void count_where(struct chooser *k, struct measures *m, uint64_t *result,
			const char *condition)
{
	measure(m, result,
		REPLICATE_TEXT(k->r, "count(CASE WHEN %s THEN 1 END)",
			       condition));
}

static void measure_column(struct chooser *k, struct measures *m,
			   struct column_choice *c)
{
	const enum value_type type = c->source->type;
	const bool is_mysql = k->from->kind == NATIVE_MARIADB;
	struct replicate *r = k->r;
	struct type_survey *s = &c->values;

	if (c->unfit)
		count_where(k, m, &s->counts[CELL_UNFIT], c->unfit);
	if (is_mysql && (type == VALUE_DATE || type == VALUE_DATETIME ||
			 type == VALUE_TIMESTAMP))
		count_where(k, m, &s->counts[CELL_ZERO_DATE],
			    REPLICATE_TEXT(
				    r, "CAST(%s AS CHAR) LIKE '0000-00-00%%'",
				    c->name));
	if (is_mysql && type == VALUE_TEXT &&
	    k->into->kind == NATIVE_POSTGRES) {
		const char *bytes = REPLICATE_TEXT(
			r, "CAST(CONVERT(%s USING utf8mb4) AS BINARY)",
			c->name);

		count_where(k, m, &s->counts[CELL_NUL],
			    REPLICATE_TEXT(r, "locate(x'00', %s) > 0", bytes));
		measure(m, &s->bytes_max,
			REPLICATE_TEXT(r, "max(length(%s))", c->name));
	}
	if (!is_mysql && c->is_unique && k->into->kind == NATIVE_MARIADB &&
	    (type == VALUE_TEXT || type == VALUE_BYTES || type == VALUE_NATIVE))
		measure(m, &s->chars_max,
			REPLICATE_TEXT(r, "max(length(%s%s))", c->name,
				       type == VALUE_BYTES ? "" : "::text"));
}

static int survey_server(struct chooser *k, struct table_choice *t,
			 struct err *e)
{
	struct arena *arena = &k->r->arena;
	struct measures m = {
		.results = arena_zero(arena, 3 * t->n + 1, sizeof(void *))};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < t->n; i++) {
		struct sql_result result = {0};

		measure_column(k, &m, &t->columns[i]);
		if (!m.n || (i + 1 < t->n && m.n < QUERY_COLUMNS_MAX))
			continue;
		sql_add(&m.query, " FROM %s", writer_path(k->reader, t->name));
		rc = sql_client_query(&k->source, m.query.text, arena, &result,
				      e);
		for (size_t j = 0; rc == 0 && j < m.n; j++)
			if (result.rows[0][j])
				*m.results[j] =
					strtoull(result.rows[0][j], NULL, 10);
		sql_clear(&m.query);
		m.n = 0;
	}
	sql_free(&m.query);
	return rc;
}

/* -- SQLite ---------------------------------------------------------------- */
struct survey_scan {
	struct table_choice *table;
	struct arena scratch;
	locale_t unicode; /* or 0 */
	/* From a column and a text in lower case to the digest of that text
	 * with only ASCII in lower case. */
	struct map *folded;
	int64_t rowid;
	size_t n_rows;
};

static bool is_any_word(struct bytes text, const char *a, const char *b)
{
	return bytes_compare(text, bytes_of_text(a)) == 0 ||
	       bytes_compare(text, bytes_of_text(b)) == 0;
}

static void count_digits(struct type_survey *s, struct bytes text,
			 struct arena *arena)
{
	struct bytes plain;

	if (text_read_decimal(text, arena, &plain))
		return;
	const uint8_t *point = memchr(plain.data, '.', plain.len);
	const size_t end = point ? (size_t)(point - plain.data) : plain.len;
	const int whole = (int)end - (plain.data[0] == '-');
	const int scale = point ? (int)(plain.len - end - 1) : 0;

	s->whole_max = whole > s->whole_max ? whole : s->whole_max;
	s->scale_max = scale > s->scale_max ? scale : s->scale_max;
}

static enum cell_kind classify_integer(struct bytes text)
{
	int64_t i = 0;

	(void)text_read_i64(text, &i);
	if (i == 0 || i == 1)
		return CELL_FLAG;
	if (i > -SECONDS_MAX && i < SECONDS_MAX)
		return CELL_SECONDS;
	return i > 0 && i / 1000 < SECONDS_MAX ? CELL_MILLIS : CELL_INTEGER;
}

/* The text begins with a date of the years 1 to 9999. */
static enum cell_kind classify_moment(struct type_survey *s, struct bytes text)
{
	char cut[SHORT_TEXT_BYTES + 1];
	int64_t us;

	if (text_read_date(text, &us) == 0)
		return CELL_DATE;
	memcpy(cut, text.data, text.len);
	cut[text.len] = '\0';
	const bool has_micros = text.len > MICROS_END && cut[19] == '.' &&
				strspn(cut + 20, "0123456789") > 6;

	if (has_micros) {
		const char *rest = cut + 20 + strspn(cut + 20, "0123456789");

		memmove(cut + MICROS_END, rest, strlen(rest) + 1);
	}
	if (text_read_timestamp(bytes_of_text(cut), &us) || strchr(cut, 'B'))
		return CELL_TEXT;
	const bool is_zoned = text_read_datetime(bytes_of_text(cut), &us) != 0;

	s->has_offset |= is_zoned;
	if (text_read_timestamp(text, &us))
		return CELL_NANOS;
	return is_zoned ? CELL_ZONED : CELL_DATETIME;
}

static enum cell_kind classify_text(struct type_survey *s, struct bytes text)
{
	uint8_t uuid[16];
	int64_t n;
	bool truth;

	if (!text_is_utf8(text))
		return CELL_BAD_TEXT;
	if (memchr(text.data, '\0', text.len))
		return CELL_NUL;
	if (text.len == 0 || text.len > SHORT_TEXT_BYTES)
		return CELL_TEXT;
	if (text_read_uuid(text, uuid) == 0)
		return text.len == 2 * sizeof uuid ? CELL_HEX_UUID : CELL_UUID;
	if (text_read_i64(text, &n) == 0)
		return CELL_DIGITS;
	if (text_read_bool(text, &truth) == 0)
		return CELL_TRUTH;
	if (is_any_word(text, "0000-00-00", "0000-00-00 00:00:00"))
		return CELL_ZERO_DATE;
	if (text_read_time(text, &n) == 0)
		return n >= 0 && n < INT64_C(86400000000) ? CELL_TIME
							  : CELL_TEXT;
	return text.len >= 10 && text.data[4] == '-' &&
			       memcmp(text.data, "0000", 4) != 0
		       ? classify_moment(s, text)
		       : CELL_TEXT;
}

/* The connector finds a row again by the text that it would write. */
static bool is_odd_key(struct survey_scan *x, enum cell_kind kind,
		       struct bytes text)
{
	const enum value_type type = kind == CELL_DATE   ? VALUE_DATE
				     : kind == CELL_TIME ? VALUE_TIME
				     : kind == CELL_UUID ? VALUE_UUID
							 : VALUE_DATETIME;
	struct value_buf ours = {0};
	struct value v;

	if (kind == CELL_HEX_UUID)
		return strpbrk((const char *)text.data, "ABCDEF") != NULL;
	if (kind < CELL_DATE || kind > CELL_UUID)
		return false;
	return text_to_value(type, text, &x->scratch, &v, NULL) ||
	       value_to_text(&v, &ours, NULL) ||
	       bytes_compare(value_buf_end(&ours, &x->scratch), text) != 0;
}

/* NOCASE only knows ASCII, and the other products know all letters. */
static bool has_case_twin(struct survey_scan *x, size_t column,
			  struct bytes text)
{
	wchar_t *wide = arena_zero(&x->scratch, text.len + 1, sizeof *wide);
	const locale_t before = uselocale(x->unicode);
	const size_t n = mbstowcs(wide, (const char *)text.data, text.len);
	uint64_t key[2] = {column}, ascii;
	struct bytes known;

	(void)uselocale(before);
	if (n == text.len || n == (size_t)-1)
		return n != text.len;
	for (size_t i = 0; i < n; i++)
		wide[i] += wide[i] >= 'A' && wide[i] <= 'Z' ? 'a' - 'A' : 0;
	ascii = digest64(wide, n * sizeof *wide);
	for (size_t i = 0; i < n; i++)
		wide[i] = (wchar_t)towlower_l((wint_t)wide[i], x->unicode);
	key[1] = digest64(wide, n * sizeof *wide);
	const struct bytes name = {(const uint8_t *)key, sizeof key};

	if (map_get(x->folded, name, &known))
		return memcmp(known.data, &ascii, sizeof ascii) != 0;
	map_put(x->folded, name,
		(struct bytes){(const uint8_t *)&ascii, sizeof ascii});
	return false;
}

static uint64_t count_chars(struct bytes text)
{
	uint64_t n = 0;

	for (size_t i = 0; i < text.len; i++)
		n += (text.data[i] & 0xc0) != 0x80;
	return n;
}

/* The cell is the first letter of the storage class, and then the value, or the
 * length of a blob. */
static void scan_cell(struct survey_scan *x, size_t i, const char *cell,
		      size_t len)
{
	struct column_choice *c = &x->table->columns[i];
	const struct bytes text = {(const uint8_t *)cell + 1, len - 1};
	struct type_survey *s = &c->values;
	const enum cell_kind kind = *cell == 't'        ? classify_text(s, text)
				    : *cell == 'i'      ? classify_integer(text)
				    : *cell == 'b'      ? CELL_BLOB
				    : strchr(cell, 'I') ? CELL_UNFIT
							: CELL_REAL;
	const uint64_t bytes =
		kind == CELL_BLOB ? strtoull(cell + 1, NULL, 10) : text.len;
	const uint64_t chars = *cell == 't' ? count_chars(text) : bytes;
	const char *why = NULL;

	s->counts[kind]++;
	s->bytes_max = bytes > s->bytes_max ? bytes : s->bytes_max;
	s->chars_max = chars > s->chars_max ? chars : s->chars_max;
	if (c->meant == VALUE_DECIMAL && kind <= CELL_REAL)
		count_digits(s, text, &x->scratch);
	if (c->meant == VALUE_JSON && !s->has_non_json)
		s->has_non_json = !json_is_unchanged(text, &why);
	if (c->source->is_key && !s->has_odd_key)
		s->has_odd_key = is_odd_key(x, kind, text);
	if (c->ignores_case && c->is_unique && *cell == 't' &&
	    !s->has_case_twins && chars < bytes)
		s->has_case_twins = !x->unicode || has_case_twin(x, i, text);
}

static int scan_row(void *ctx, const struct sql_row *row, struct err *e)
{
	struct survey_scan *x = ctx;

	(void)e;
	arena_clear(&x->scratch);
	x->rowid = row->values[0] ? strtoll(row->values[0], NULL, 10) : 0;
	x->n_rows++;
	for (size_t i = 1; i < row->n; i++)
		if (row->values[i])
			scan_cell(x, i - 1, row->values[i], row->lengths[i]);
		else
			x->table->columns[i - 1].values.n_nulls++;
	return 0;
}

static int survey_sqlite(struct chooser *k, struct table_choice *t,
			 struct err *e)
{
	const struct schema_object *table =
		schema_find(t->objects, OBJECT_TABLE, NULL);
	const bool has_rowid = table && !strstr(table->definition, "ROWID") &&
			       !choice_find(t, "_rowid_");
	struct survey_scan x = {.table = t,
				.unicode =
					newlocale(LC_CTYPE_MASK, "C.UTF-8", 0),
				.folded = map_new(),
				.rowid = INT64_MIN};
	struct sql s = {0};
	int rc = 0;

	arena_init(&x.scratch, 4096);
	sql_add(&s, "SELECT %s", has_rowid ? "_rowid_" : "0");
	for (const struct column_choice *c = t->columns; c < t->columns + t->n;
	     c++)
		sql_add(&s,
			", substr(typeof(%s), 1, 1) || iif(typeof(%s) = 'blob', length(%s), %s)",
			c->name, c->name, c->name, c->name);
	sql_add(&s, " FROM %s", writer_path(k->reader, t->name));
	for (const size_t len = s.len;; x.rowid++) {
		sql_cut(&s, len);
		if (has_rowid)
			sql_add(&s,
				" WHERE _rowid_ >= %" PRId64
				" ORDER BY _rowid_ LIMIT %d",
				x.rowid, CHUNK_ROWS);
		x.n_rows = 0;
		rc = sql_client_visit(&k->source, s.text,
				      (struct sql_visitor){scan_row, &x}, e);
		if (rc || !has_rowid || x.n_rows < CHUNK_ROWS ||
		    x.rowid == INT64_MAX)
			break;
	}
	if (x.unicode)
		freelocale(x.unicode);
	map_free(x.folded);
	arena_free(&x.scratch);
	sql_free(&s);
	return rc;
}

/* -- all tables ------------------------------------------------------------ */
int survey_run(struct chooser *k)
{
	const int64_t quiet_until_us = connector_now_us() + QUIET_US;
	struct replicate *r = k->r;
	struct err e = {0};

	for (struct table_choice *t = k->tables; t < k->tables + k->n; t++) {
		if (connector_now_us() > quiet_until_us)
			replicate_show_progress(
				r,
				REPLICATE_TEXT(
					r,
					"Choosing types: reading table %zu of %zu, %s",
					(size_t)(t - k->tables) + 1, k->n,
					t->name),
				PROGRESS_MS);
		if (k->from->kind == NATIVE_SQLITE ? survey_sqlite(k, t, &e)
						   : survey_server(k, t, &e))
			return ctl_error(
				r->c, e.code,
				"check the user's privileges, or exclude the table with --tables '!NAME'",
				"cannot read table %s of the source: %s",
				t->name, e.text);
		for (size_t i = 0; i < t->n; i++)
			for (unsigned j = 0; j < CELL__N; j++)
				if (t->columns[i].values.counts[j])
					t->columns[i].values.kinds |= 1U << j;
	}
	replicate_end_progress(r);
	return 0;
}
