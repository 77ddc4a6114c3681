#include "connectors/sqlite/types.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/advice.h"
#include "connectors/common/types/contract.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/describe.h"

enum { UUID_DIGITS = 32 };

static const char numeric_native[] = "sqlite:numeric";
static const char none_native[] = "sqlite:none";

static bool begins_with(const char *text, const char *word)
{
	return strncasecmp(text, word, strlen(word)) == 0;
}

enum value_type sqlite_types_of_column(const struct table_column *c,
				       const char **native)
{
	*native = c->declared;
	switch (c->affinity) {
	case AFFINITY_INTEGER:
		return VALUE_INT64;
	case AFFINITY_REAL:
		return VALUE_F64;
	case AFFINITY_TEXT:
		return VALUE_TEXT;
	case AFFINITY_NUMERIC:
		if (begins_with(c->declared, "BOOL"))
			return VALUE_BOOL;
		*native = numeric_native;
		return VALUE_NATIVE;
	case AFFINITY_NONE:
		break;
	}
	if (strcasestr(c->declared, "BLOB"))
		return VALUE_BYTES;
	*native = none_native;
	return VALUE_NATIVE;
}

static bool is_dynamic(enum value_type type, const char *native)
{
	return type == VALUE_NATIVE && native &&
	       (strcmp(native, numeric_native) == 0 ||
		strcmp(native, none_native) == 0);
}

const char *sqlite_types_refuse(const char *column_native, enum value_type type,
				const char *native)
{
	const struct connector_column c = {.native = column_native};

	return contract_refuses(NATIVE_SQLITE, &c, type, native);
}

/* A key has one form: its row must be found again. */
static bool has_forms(enum value_type type, bool is_key)
{
	return !is_key && (type == VALUE_DATETIME || type == VALUE_TIMESTAMP);
}

struct types_field sqlite_types_field(const struct table_column *c,
				      enum value_type type, const char *native,
				      bool is_key)
{
	const char *bracket = strchr(c->declared, '(');
	const char *comma = bracket ? strchr(bracket, ',') : NULL;
	enum { SCALE_MAX = 30 };
	long scale = comma ? strtol(comma + 1, NULL, 10) : 0;

	return (struct types_field){
		.type = type,
		.affinity = c->affinity,
		.is_key = is_key,
		.lacks_form = has_forms(type, is_key),
		.is_hex = type == VALUE_UUID && bracket &&
			  strtol(bracket + 1, NULL, 10) == UUID_DIGITS,
		.scale = scale > 0 && scale <= SCALE_MAX ? (int)scale : 0,
		.is_dynamic = is_dynamic(type, native)};
}

/* -- from SQLite ----------------------------------------------------------- */
static const char *class_name(int class)
{
	switch (class) {
	case SQLITE_INTEGER:
		return "an integer";
	case SQLITE_FLOAT:
		return "a real number";
	case SQLITE_TEXT:
		return "a text value";
	case SQLITE_BLOB:
		return "a blob";
	default:
		return "NULL";
	}
}

static int refuse_misfit(sqlite3_stmt *row, int place,
			 const struct types_field *f, struct err *e)
{
	int class = sqlite3_column_type(row, place);

	if (class == SQLITE_BLOB)
		return err_set(
			e, ERR_DATA,
			"a blob of %d bytes is not a valid %s" ADVICE_VALUE,
			sqlite3_column_bytes(row, place),
			value_type_name(f->type));
	/* Not the value itself: this becomes a reason, an event, a log line. */
	return err_set(e, ERR_DATA, "%s is not a valid %s" ADVICE_VALUE,
		       class_name(class), value_type_name(f->type));
}

static struct bytes row_text(sqlite3_stmt *row, int place)
{
	const unsigned char *text = sqlite3_column_text(row, place);
	int n = sqlite3_column_bytes(row, place);

	return (struct bytes){text ? text : (const unsigned char *)"",
			      (size_t)n};
}

static struct bytes row_blob(sqlite3_stmt *row, int place)
{
	const void *data = sqlite3_column_blob(row, place);
	int n = sqlite3_column_bytes(row, place);

	return (struct bytes){data ? data : "", (size_t)n};
}

static bool is_millis(sqlite3_stmt *row, int place)
{
	return sqlite3_column_type(row, place) == SQLITE_INTEGER &&
	       moment_is_millis(sqlite3_column_int64(row, place));
}

void sqlite_types_learn(struct types_field *f, sqlite3_stmt *row)
{
	struct moment_form form = {.is_millis = is_millis(row, 0)};

	if (form.is_millis || (sqlite3_column_type(row, 0) == SQLITE_TEXT &&
			       moment_form_of(row_text(row, 0), &form))) {
		f->form = form;
		f->lacks_form = false;
	}
}

/* Of a moment in UTC, where the other side has a type without zones. */
static struct bytes without_zone(struct bytes text)
{
	struct moment_form form;

	if (moment_form_of(text, &form) && form.zone)
		text.len -= strlen(form.zone);
	return text;
}

/* NATIVE of ours: a letter for the storage class, then its content. */
static int read_dynamic(sqlite3_stmt *row, int place, struct arena *arena,
			struct value *out)
{
	struct value_buf buf = {0};
	char number[32];
	int64_t i = 0;

	switch (sqlite3_column_type(row, place)) {
	case SQLITE_INTEGER:
		i = sqlite3_column_int64(row, place);
		(void)snprintf(number, sizeof(number), "i%lld", (long long)i);
		value_buf_put(&buf, number, strlen(number));
		break;
	case SQLITE_FLOAT:
		value_buf_put(&buf, "r", 1);
		text_write_f64(&buf, sqlite3_column_double(row, place));
		break;
	case SQLITE_TEXT: {
		struct bytes text = row_text(row, place);

		value_buf_put(&buf, "t", 1);
		value_buf_put(&buf, text.data, text.len);
		break;
	}
	default:
		value_buf_put(&buf, "b", 1);
		text_write_bytes(&buf, row_blob(row, place));
		break;
	}
	*out = (struct value){
		.state = VALUE_SET,
		.type = VALUE_NATIVE,
		.bytes = {arena_copy(arena, buf.data, buf.len), buf.len}};
	value_buf_free(&buf);
	return 0;
}

static void take_dashes(struct value_buf *buf)
{
	size_t n = 0;

	for (size_t i = 0; i < buf->len; i++)
		if (buf->data[i] != '-')
			buf->data[n++] = buf->data[i];
	buf->len = n;
}

/* Our text of a value: what value_to_text writes, but for offsets and dashes
 * (types.h). */
static int write_text(const struct types_field *f, const struct value *v,
		      struct value_buf *buf, struct err *e)
{
	int rc = value_to_text(v, buf, e);
	bool has_offset = rc == 0 && v->type == VALUE_TIMESTAMP &&
			  buf->len >= 3 &&
			  memcmp(buf->data + buf->len - 3, "+00", 3) == 0;

	if (has_offset && f->is_key)
		value_buf_put(buf, ":00", 3);
	else if (has_offset)
		buf->len -= 3;
	if (rc == 0 && has_forms(f->type, f->is_key))
		moment_reform(&f->form, buf);
	if (rc == 0 && f->is_hex)
		take_dashes(buf);
	return rc;
}

static bool is_our_text(const struct types_field *f, const struct value *v,
			struct bytes text)
{
	struct value_buf buf = {0};
	bool is_ours =
		write_text(f, v, &buf, NULL) == 0 &&
		bytes_compare((struct bytes){buf.data, buf.len}, text) == 0;

	value_buf_free(&buf);
	return is_ours;
}

static int read_text_cell(const struct types_cell *cell, struct arena *arena,
			  struct value *out, struct err *e)
{
	sqlite3_stmt *row = cell->row;
	int place = cell->place;
	const struct types_field *f = cell->field;
	struct value v = {.state = VALUE_SET, .type = f->type};

	/* Asked first: to read a blob as text makes it one. */
	if (sqlite3_column_type(row, place) != SQLITE_TEXT)
		return refuse_misfit(row, place, f, e);
	struct bytes text = row_text(row, place);
	if (!text_is_utf8(text))
		return err_set(e, ERR_DATA,
			       "the text is not valid UTF-8" ADVICE_VALUE);
	switch (f->type) {
	case VALUE_TEXT:
	case VALUE_JSON:
	case VALUE_ENUM:
	case VALUE_NATIVE:
		v.bytes = text;
		break;
	default:
		if (f->type == VALUE_DATETIME && !f->is_key)
			text = without_zone(text);
		if (text_to_value(f->type, text, arena, &v, NULL) ||
		    (f->is_key && !is_our_text(f, &v, text)))
			return refuse_misfit(row, place, f, e);
	}
	*out = v;
	return 0;
}

/* -- digits that are kept as a binary number ------------------------------- */
static bool is_binary(const struct types_field *f)
{
	return f->affinity == AFFINITY_NUMERIC || f->affinity == AFFINITY_REAL;
}

/* 15 digits come back as they were written, and no more are asked for: a sum of
 * such numbers has others behind them. But where the last bit of the number is
 * worth more than that, all of them count. */
static void put_digits(enum value_type type, double d, struct value_buf *out)
{
	char text[40];
	int n = snprintf(text, sizeof text, "%.*g", DBL_DIG, d);
	double back = strtod(text, NULL), bit = nextafter(d, INFINITY) - d;

	if (type == VALUE_DECIMAL && fabs(back - d) <= bit)
		value_buf_put(out, text, (size_t)n);
	else
		text_write_f64(out, d);
}

/* A price is declared with its digits: what is near enough to such a number is
 * one, however it was reckoned. */
static double round_to_scale(const struct types_field *f, double d)
{
	char text[400];
	double noise = 1e-4;

	if (f->scale == 0 || fabs(d) >= 1e15)
		return d;
	for (int i = 0; i < f->scale; i++)
		noise /= 10;
	(void)snprintf(text, sizeof text, "%.*f", f->scale, d);
	double rounded = strtod(text, NULL);
	return fabs(rounded - d) < noise ? rounded : d;
}

static void pad_scale(const struct types_field *f, struct value_buf *text)
{
	const uint8_t *point =
		text->len ? memchr(text->data, '.', text->len) : NULL;
	size_t scale = point ? text->len - 1 - (size_t)(point - text->data) : 0;

	if (!point && f->scale > 0)
		value_buf_put(text, ".", 1);
	for (; scale < (size_t)f->scale; scale++)
		value_buf_put(text, "0", 1);
}

/* Of an integer or a real. */
static int read_digits(const struct types_cell *cell, int class,
		       struct arena *arena, struct value *out)
{
	const struct types_field *f = cell->field;
	struct value_buf text = {0};
	struct bytes digits = {0};
	char whole[24];
	int rc = 0;

	if (class == SQLITE_INTEGER) {
		int n = snprintf(whole, sizeof whole, "%lld",
				 (long long)sqlite3_column_int64(cell->row,
								 cell->place));
		value_buf_put(&text, whole, (size_t)n);
	} else {
		double d = sqlite3_column_double(cell->row, cell->place);
		if (!isfinite(d))
			return ERR_DATA;
		put_digits(f->type, round_to_scale(f, d), &text);
	}
	if (f->type == VALUE_DECIMAL) {
		rc = text_read_decimal((struct bytes){text.data, text.len},
				       arena, &digits);
		text.len = rc ? 0 : text.len;
		if (!rc && digits.data != text.data) {
			text.len = 0;
			value_buf_put(&text, digits.data, digits.len);
		}
		if (!rc && digits.data[digits.len - 1] <= '9')
			pad_scale(f, &text);
	}
	*out = (struct value){
		.state = VALUE_SET,
		.type = f->type,
		.bytes = {arena_copy(arena, text.data, text.len), text.len}};
	value_buf_free(&text);
	return rc ? ERR_DATA : 0;
}

static struct bytes without_zeros(struct bytes text)
{
	if (text.len && memchr(text.data, '.', text.len)) {
		while (text.data[text.len - 1] == '0')
			text.len--;
		text.len -= text.data[text.len - 1] == '.';
	}
	return text;
}

/* Does the number that SQLite makes of the text say the same? */
static bool is_unchanged(const struct types_field *f, struct bytes text)
{
	struct value_buf back = {0};
	struct bytes was = {0}, is = {0};
	struct arena arena;
	int64_t i;
	double d;

	if (f->affinity == AFFINITY_NUMERIC && text_read_i64(text, &i) == 0)
		return true;
	if (text_read_f64(text, &d) || !isfinite(d))
		return false;
	arena_init(&arena, 256);
	/* A real that is a whole number becomes one, and then all of its
	 * digits count. */
	if (f->affinity == AFFINITY_NUMERIC && fabs(d) < 0x1p63 &&
	    d == trunc(d)) {
		char whole[24];
		int n = snprintf(whole, sizeof whole, "%lld", (long long)d);
		value_buf_put(&back, whole, (size_t)n);
	} else {
		put_digits(f->type, d, &back);
	}
	bool is_same =
		text_read_decimal(text, &arena, &was) == 0 &&
		text_read_decimal((struct bytes){back.data, back.len}, &arena,
				  &is) == 0 &&
		bytes_compare(without_zeros(was), without_zeros(is)) == 0;
	arena_free(&arena);
	value_buf_free(&back);
	return is_same;
}

static int read_number_cell(sqlite3_stmt *row, int place,
			    const struct types_field *f, struct value *out,
			    struct err *e)
{
	struct value v = {.state = VALUE_SET, .type = f->type};
	bool is_real = f->type == VALUE_F32 || f->type == VALUE_F64;
	int64_t i = sqlite3_column_int64(row, place);
	double d = sqlite3_column_double(row, place);

	if (sqlite3_column_type(row, place) !=
	    (is_real ? SQLITE_FLOAT : SQLITE_INTEGER))
		return refuse_misfit(row, place, f, e);
	if (f->type == VALUE_INT64)
		v.i64 = i;
	else if (f->type == VALUE_F64)
		v.f64 = d;
	else if (f->type == VALUE_F32)
		v.f32 = (float)d;
	else
		v.boolean = i == 1;
	bool fits = f->type == VALUE_BOOL  ? i == 0 || i == 1
		    : f->type == VALUE_F32 ? (double)v.f32 == d
					   : true;
	if (!fits)
		return refuse_misfit(row, place, f, e);
	*out = v;
	return 0;
}

static int read_cell_value(const struct types_cell *cell, struct arena *arena,
			   struct value *out, struct err *e)
{
	sqlite3_stmt *row = cell->row;
	int place = cell->place;
	const struct types_field *f = cell->field;

	int class = sqlite3_column_type(row, place);

	if (f->is_dynamic)
		return read_dynamic(row, place, arena, out);
	if (is_binary(f) &&
	    (class == SQLITE_INTEGER || class == SQLITE_FLOAT) &&
	    (f->type == VALUE_DECIMAL || f->type == VALUE_JSON))
		return read_digits(cell, class, arena, out);
	if (has_forms(f->type, f->is_key) && is_millis(row, place)) {
		*out = (struct value){.state = VALUE_SET,
				      .type = f->type,
				      .i64 = sqlite3_column_int64(row, place) *
					     1000};
		return 0;
	}
	/* What such a column leaves as a text is no number to SQLite. */
	if (is_binary(f) && f->type == VALUE_DECIMAL)
		return refuse_misfit(row, place, f, e);
	switch (f->type) {
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_F32:
	case VALUE_F64:
		return read_number_cell(row, place, f, out, e);
	case VALUE_BYTES:
		if (sqlite3_column_type(row, place) != SQLITE_BLOB)
			return refuse_misfit(row, place, f, e);
		*out = (struct value){.state = VALUE_SET,
				      .type = VALUE_BYTES,
				      .bytes = row_blob(row, place)};
		return 0;
	default:
		return read_text_cell(cell, arena, out, e);
	}
}

/* What stands there, though the field is of another type. The class was asked
 * before anything was read: to read a value may make another one of it. */
static void read_odd(const struct types_cell *cell, int class,
		     struct arena *arena, struct value *out)
{
	sqlite3_stmt *row = cell->row;
	struct raw_value odd = {.kind = NATIVE_SQLITE, .form = RAW_VALUE_BYTES};
	struct value_buf number = {0};
	char digits[24];

	if (class == SQLITE_INTEGER) {
		int n = snprintf(
			digits, sizeof digits, "%lld",
			(long long)sqlite3_column_int64(row, cell->place));
		odd.form = RAW_VALUE_INTEGER;
		odd.body = (struct bytes){(uint8_t *)digits, (size_t)n};
	} else if (class == SQLITE_FLOAT) {
		text_write_f64(&number,
			       sqlite3_column_double(row, cell->place));
		odd.form = RAW_VALUE_REAL;
		odd.body = (struct bytes){number.data, number.len};
	} else if (class == SQLITE_TEXT) {
		odd.form = RAW_VALUE_TEXT;
		odd.body = row_text(row, cell->place);
	} else {
		odd.body = row_blob(row, cell->place);
	}
	raw_value_make(&odd, arena, out);
	value_buf_free(&number);
}

int sqlite_types_read(const struct types_cell *cell, struct arena *arena,
		      struct value *out, struct err *e)
{
	int class = sqlite3_column_type(cell->row, cell->place);
	const struct types_field *f = cell->field;
	int rc = 0;

	if (class == SQLITE_NULL)
		*out = (struct value){.state = VALUE_NULL};
	else
		rc = read_cell_value(cell, arena, out, f->may_odd ? NULL : e);
	if (rc == ERR_DATA && f->may_odd) {
		read_odd(cell, class, arena, out);
		rc = 0;
	}
	return rc;
}
/* -- to SQLite ------------------------------------------------------------- */
static int check_bound(int rc, struct err *e)
{
	return rc == SQLITE_OK ? 0
			       : err_set(e, ERR_DATA, "%s", sqlite3_errstr(rc));
}

static int bind_real(sqlite3_stmt *stmt, int place, double d, struct err *e)
{
	if (isnan(d))
		return err_set(e, ERR_DATA,
			       "SQLite cannot store NaN" ADVICE_FIT);
	if (d == 0 && signbit(d))
		return err_set(e, ERR_DATA,
			       "SQLite cannot store -0.0" ADVICE_FIT);
	return check_bound(sqlite3_bind_double(stmt, place, d), e);
}

static int bind_text(sqlite3_stmt *stmt, int place, struct bytes text,
		     struct err *e)
{
	/* A NULL pointer would be NULL. */
	const char *data = text.len ? (const char *)text.data : "";

	return check_bound(sqlite3_bind_text64(stmt, place, data, text.len,
					       SQLITE_STATIC, SQLITE_UTF8),
			   e);
}

static int bind_blob(sqlite3_stmt *stmt, int place, struct bytes b,
		     struct err *e)
{
	if (b.len == 0) /* a NULL pointer would be NULL */
		return check_bound(sqlite3_bind_zeroblob(stmt, place, 0), e);
	return check_bound(
		sqlite3_bind_blob64(stmt, place, b.data, b.len, SQLITE_STATIC),
		e);
}

static int bind_dynamic(sqlite3_stmt *stmt, int place, struct bytes b,
			struct err *e)
{
	struct bytes rest = {b.data + 1, b.len - 1};
	struct arena arena;
	int64_t i = 0;
	double d = 0;
	struct bytes blob;
	int rc = ERR_DATA;

	if (b.len == 0)
		return err_set(e, ERR_DATA,
			       "the value for a SQLite column without a fixed "
			       "type is empty" ADVICE_VALUE);
	if (b.data[0] == 't')
		return bind_text(stmt, place, rest, e);
	if (b.data[0] == 'i' && text_read_i64(rest, &i) == 0)
		return check_bound(sqlite3_bind_int64(stmt, place, i), e);
	if (b.data[0] == 'r' && text_read_f64(rest, &d) == 0)
		return check_bound(sqlite3_bind_double(stmt, place, d), e);
	arena_init(&arena, 256);
	if (b.data[0] == 'b' && text_read_bytes(rest, &arena, &blob) == 0)
		rc = check_bound(sqlite3_bind_blob64(stmt, place, blob.data,
						     blob.len,
						     SQLITE_TRANSIENT),
				 e);
	else
		rc = err_set(
			e, ERR_DATA,
			"the value for a SQLite column without a fixed type is "
			"not an integer, real, text or blob" ADVICE_VALUE);
	arena_free(&arena);
	return rc;
}

static int bind_formatted(sqlite3_stmt *stmt, int place,
			  const struct types_field *f, const struct value *v,
			  struct err *e)
{
	struct value_buf buf = {0};
	int rc = write_text(f, v, &buf, e);

	/* No bits at all are no text at all, and a NULL pointer would be NULL.
	 */
	const char *text = buf.len ? (const char *)buf.data : "";
	if (rc == 0)
		rc = check_bound(sqlite3_bind_text64(stmt, place, text, buf.len,
						     SQLITE_TRANSIENT,
						     SQLITE_UTF8),
				 e);
	else
		rc = err_set(
			e, ERR_DATA, "%s",
			e ? e->text
			  : "could not convert the value to text" ADVICE_VALUE);
	value_buf_free(&buf);
	return rc;
}

/* SQLite sees a number there, too. */
static struct bytes without_blanks(struct bytes text)
{
	static const char blanks[] = " \t\n\r";

	while (text.len && memchr(blanks, text.data[0], sizeof(blanks) - 1)) {
		text.data++;
		text.len--;
	}
	while (text.len &&
	       memchr(blanks, text.data[text.len - 1], sizeof(blanks) - 1))
		text.len--;
	return text;
}

static int bind_digits(sqlite3_stmt *stmt, int place,
		       const struct types_field *f, const struct value *v,
		       struct err *e)
{
	double d;
	int64_t i;
	struct bytes text = without_blanks(v->bytes);
	/* ERR_LIMIT: too large for one, and SQLite would say infinite. */
	bool is_number = text_read_f64(text, &d) != ERR_DATA;

	if ((f->type == VALUE_DECIMAL || is_number) && !is_unchanged(f, text))
		return err_set(e, ERR_DATA,
			       "the number has more than the %d digits that "
			       "SQLite preserves; declare the column as TEXT",
			       DBL_DIG);
	/* SQLite's own conversion can be off by one bit, which only decimals
	 * tolerate when they are read. */
	if (f->type == VALUE_JSON && is_number && text_read_i64(text, &i))
		return check_bound(sqlite3_bind_double(stmt, place, d), e);
	return bind_text(stmt, place, v->bytes, e);
}

static int bind_set(sqlite3_stmt *stmt, int place, const struct types_field *f,
		    const struct value *v, struct err *e)
{
	if (f->is_dynamic)
		return bind_dynamic(stmt, place, v->bytes, e);
	if (is_binary(f) && (f->type == VALUE_DECIMAL || f->type == VALUE_JSON))
		return bind_digits(stmt, place, f, v, e);
	if (f->form.is_millis && v->i64 % 1000 == 0 &&
	    moment_is_millis(v->i64 / 1000))
		return check_bound(
			sqlite3_bind_int64(stmt, place, v->i64 / 1000), e);
	switch (f->type) {
	case VALUE_BOOL:
		return check_bound(sqlite3_bind_int(stmt, place, v->boolean),
				   e);
	case VALUE_INT64:
		return check_bound(sqlite3_bind_int64(stmt, place, v->i64), e);
	case VALUE_F32:
		return bind_real(stmt, place, (double)v->f32, e);
	case VALUE_F64:
		return bind_real(stmt, place, v->f64, e);
	case VALUE_BYTES:
		return bind_blob(stmt, place, v->bytes, e);
	case VALUE_TEXT:
	case VALUE_JSON:
	case VALUE_ENUM:
	case VALUE_NATIVE:
		return bind_text(stmt, place, v->bytes, e);
	default:
		return bind_formatted(stmt, place, f, v, e);
	}
}

static int refuse_changed(struct err *e)
{
	return err_set(e, ERR_DATA,
		       "SQLite would alter the value by converting it to the "
		       "column's type (affinity)" ADVICE_FIT);
}

/* As it was, where the column leaves it alone. */
static int bind_odd(sqlite3_stmt *stmt, int place, const struct types_field *f,
		    const struct value *v, struct err *e)
{
	bool has_integers = f->affinity == AFFINITY_INTEGER ||
			    f->affinity == AFFINITY_NUMERIC ||
			    f->affinity == AFFINITY_NONE;
	bool keeps_texts =
		f->affinity == AFFINITY_TEXT || f->affinity == AFFINITY_NONE;
	struct raw_value odd = raw_value_of(v);
	int64_t i;
	double d;

	int rc = raw_value_check(v, NATIVE_SQLITE, has_integers, e);
	if (rc)
		return rc;
	switch (odd.form) {
	case RAW_VALUE_INTEGER:
		return text_read_i64(odd.body, &i)
			       ? refuse_changed(e)
			       : check_bound(sqlite3_bind_int64(stmt, place, i),
					     e);
	case RAW_VALUE_REAL:
		if (f->affinity == AFFINITY_TEXT || text_read_f64(odd.body, &d))
			return refuse_changed(e);
		return check_bound(sqlite3_bind_double(stmt, place, d), e);
	case RAW_VALUE_TEXT:
		if (!keeps_texts && text_read_f64(odd.body, &d) == 0 &&
		    isfinite(d))
			return refuse_changed(e);
		return bind_text(stmt, place, odd.body, e);
	default:
		return bind_blob(stmt, place, odd.body, e);
	}
}

int sqlite_types_bind(sqlite3_stmt *stmt, int place,
		      const struct types_field *f, const struct value *v,
		      struct err *e)
{
	if (v->state == VALUE_RAW)
		return bind_odd(stmt, place, f, v, e);
	if (v->state != VALUE_SET)
		return check_bound(sqlite3_bind_null(stmt, place), e);
	if (v->type != f->type)
		return err_set(e, ERR_DATA,
			       "a value of type %s cannot be written to a "
			       "field of type %s" ADVICE_FIT,
			       value_type_name(v->type),
			       value_type_name(f->type));
	return bind_set(stmt, place, f, v, e);
}
