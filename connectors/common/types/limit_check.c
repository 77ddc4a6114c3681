/* Limit: one value. No text of a refusal has the value in it: it goes to logs.
 */
#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/types/limit.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "proto/calendar.h"

static int refuse_value(struct err *e, const char *text)
{
	return err_set(e, ERR_DATA, "%s", text);
}

/* -- numbers --------------------------------------------------------------- */
static int check_range(const struct limit *l, int64_t n, struct err *e)
{
	bool is_year = native_is(&l->native, "year") && n != 0 && n < 1901;

	if (!l->has_range || (n >= l->min && n <= l->max && !is_year))
		return 0;
	return err_set(e, ERR_DATA,
		       "the number is out of range for %.60s (%" PRId64
		       " to %" PRId64 ")" ADVICE_FIT,
		       l->native.text, is_year ? 1901 : l->min, l->max);
}

static int refuse_scale(const struct limit *l, struct err *e)
{
	return err_set(
		e, ERR_DATA,
		"%.60s would round the number to %d decimal places" ADVICE_FIT,
		l->native.text, l->scale);
}

static int check_float(const struct limit *l, double d, bool is_lossy,
		       struct err *e)
{
	if (l->is_narrow && !is_lossy && !isnan(d) && (double)(float)d != d)
		return refuse_value(
			e,
			"the number does not fit a 32-bit float exactly" ADVICE_FIT);
	if (isnan(d) && !l->has_nan)
		return refuse_value(
			e, "the target does not support NaN" ADVICE_FIT);
	if (isinf(d) && !l->has_infinity)
		return refuse_value(
			e, "the target does not support infinity" ADVICE_FIT);
	if (d == 0 && signbit(d) && !l->has_negative_zero)
		return refuse_value(
			e, "the target does not support -0.0" ADVICE_FIT);
	if (!l->has_scale)
		return 0;
	bool is_f32 = l->is_narrow || l->type == VALUE_F32;
	double kept = text_round(d, l->scale, is_f32);
	if (fabs(kept) >= pow(10, l->whole))
		return err_set(
			e, ERR_DATA,
			"%.60s allows only %d digits before the decimal point" ADVICE_FIT,
			l->native.text, l->whole);
	return is_lossy || kept == d ? 0 : refuse_scale(l, e);
}

/* Before the point, any such number has 64 bits. */
enum { INT64_DIGITS = 18 };

/* Of a canonical decimal: digits before and behind the point. */
struct digits {
	bool is_negative;
	int whole, scale;
	int zeros; /* at the end of the whole part */
};

static struct digits digits_of(struct bytes text)
{
	struct digits d = {0};
	size_t i = 0;

	d.is_negative = text.len && text.data[0] == '-';
	i += d.is_negative;
	for (; i < text.len && text.data[i] != '.'; i++) {
		d.zeros = text.data[i] == '0' ? d.zeros + 1 : 0;
		d.whole++;
	}
	if (d.whole == 1 && d.zeros == 1)
		d.whole = 0; /* 0.5 has none */
	d.scale = i < text.len ? (int)(text.len - i - 1) : 0;
	return d;
}

/* Digits behind the point that are no zeros. */
static int scale_used(struct bytes text, int scale)
{
	while (scale && text.data[text.len - 1] == '0') {
		text.len--;
		scale--;
	}
	return scale;
}

static int check_scale(const struct limit *l, struct bytes text,
		       const struct digits *d, struct err *e)
{
	int most = l->scale > 0 ? l->scale : 0;

	if (scale_used(text, d->scale) > most ||
	    (l->scale < 0 && d->whole && d->zeros < -l->scale))
		return refuse_scale(l, e);
	/* Filled up with zeros it is the same number, but another key. */
	if (l->is_key && d->scale != most)
		return err_set(
			e, ERR_DATA,
			"the key has %d decimal places, but %.60s would store it with %d" ADVICE_FIT,
			d->scale, l->native.text, most);
	return 0;
}

static int check_decimal(const struct limit *l, struct bytes text,
			 bool is_lossy, struct err *e)
{
	uint8_t last = text.len ? text.data[text.len - 1] : '0';

	if (last == 'N')
		return l->has_nan
			       ? 0
			       : refuse_value(
					 e,
					 "the column cannot store NaN" ADVICE_FIT);
	if (last == 'y')
		return l->has_infinity
			       ? 0
			       : refuse_value(
					 e,
					 "the column cannot store infinity" ADVICE_FIT);
	struct digits d = digits_of(text);
	/* Whole numbers it has as such. */
	if (l->digits && d.whole + scale_used(text, d.scale) > l->digits &&
	    scale_used(text, d.scale))
		return err_set(
			e, ERR_DATA,
			"the number has more than the %d digits that SQLite preserves; "
			"declare the column as TEXT",
			l->digits);
	if (l->digits && d.whole > INT64_DIGITS)
		return refuse_value(
			e,
			"the number is too large for SQLite to store exactly; "
			"declare the column as TEXT");
	if (d.is_negative && !l->has_negative)
		return refuse_value(
			e,
			"the column cannot store negative numbers" ADVICE_FIT);
	if (!l->has_scale)
		return 0;
	if (d.whole > l->whole && d.whole)
		return err_set(
			e, ERR_DATA,
			"the number has %d digits before the decimal point, but %.60s allows %d" ADVICE_FIT,
			d.whole, l->native.text, l->whole);
	return is_lossy ? 0 : check_scale(l, text, &d, e);
}

/* -- texts ----------------------------------------------------------------- */
static const char *const charsets[] = {"ASCII", "latin1",
				       "characters up to U+FFFF"};

/* latin1 of MariaDB is Windows-1252, whose holes are themselves. */
static bool is_latin1(uint32_t u)
{
	static const uint16_t more[] = {
		0x20ac, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6,
		0x2030, 0x0160, 0x2039, 0x0152, 0x017d, 0x2018, 0x2019, 0x201c,
		0x201d, 0x2022, 0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a,
		0x0153, 0x017e, 0x0178, 0x0081, 0x008d, 0x008f, 0x0090, 0x009d};

	for (size_t i = 0; i < sizeof more / sizeof more[0]; i++)
		if (more[i] == u)
			return true;
	return u < 0x80 || (u >= 0xa0 && u <= 0xff);
}

/* The character at i of valid UTF-8. */
static uint32_t character_at(struct bytes text, size_t i)
{
	uint8_t c = text.data[i];
	size_t more = c < 0x80 ? 0 : c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;
	uint32_t u = more ? c & (0x3fu >> more) : c;

	for (size_t k = 1; k <= more && i + k < text.len; k++)
		u = u << 6 | (text.data[i + k] & 0x3fu);
	return u;
}

static bool is_in_charset(enum limit_charset charset, uint32_t u)
{
	if (charset == LIMIT_LATIN1)
		return is_latin1(u);
	return u < (charset == LIMIT_BMP ? 0x10000u : 0x80u);
}

static int check_charset(const struct limit *l, struct bytes text,
			 struct err *e)
{
	for (size_t i = 0; l->charset != LIMIT_ALL && i < text.len; i++) {
		if ((text.data[i] & 0xc0) == 0x80)
			continue; /* within a character */
		if (!is_in_charset(l->charset, character_at(text, i)))
			return err_set(
				e, ERR_DATA,
				"the text has a character outside the column's character set (%s only)" ADVICE_FIT,
				charsets[l->charset]);
	}
	return 0;
}

static uint64_t count_characters(struct bytes text)
{
	uint64_t n = 0;

	for (size_t i = 0; i < text.len; i++)
		n += (text.data[i] & 0xc0) != 0x80;
	return n;
}

/* n: in the unit of the length. */
static int check_length(const struct limit *l, uint64_t n, const char *unit,
			struct err *e)
{
	if (!l->has_length)
		return 0;
	if (n > l->length)
		return err_set(e, ERR_DATA,
			       "a value of %" PRIu64
			       " %s is too long for %.60s" ADVICE_FIT,
			       n, unit, l->native.text);
	return 0;
}

static int check_label(const struct limit *l, struct bytes label, struct err *e)
{
	if (l->has_no_label && label.len == 0)
		return 0;
	if (!l->has_labels || native_has_label(&l->native, label))
		return check_charset(l, label, e);
	return refuse_value(
		e, "the value is not one of the column's labels" ADVICE_FIT);
}

static int check_text(const struct limit *l, struct bytes text, bool is_lossy,
		      struct err *e)
{
	uint64_t n = l->has_length && !l->is_in_bytes ? count_characters(text)
						      : text.len;

	if (l->has_labels)
		return check_label(l, text, e);

	if (text.len && !l->has_nul && memchr(text.data, 0, text.len))
		return refuse_value(
			e,
			"the text contains a NUL character, which the target cannot store; "
			"remove it in the source, or with an expression");
	int rc = check_charset(l, text, e);
	if (rc == 0)
		rc = check_length(l, n, l->is_in_bytes ? "bytes" : "characters",
				  e);
	if (rc || is_lossy)
		return rc;
	if (l->is_exact && n != l->length)
		return err_set(
			e, ERR_DATA,
			"%.60s would pad the value with spaces from %" PRIu64
			" to %" PRIu64 " characters" ADVICE_FIT,
			l->native.text, n, l->length);
	if (l->loses_blanks && text.len && text.data[text.len - 1] == ' ')
		return err_set(
			e, ERR_DATA,
			"%.60s would drop the trailing spaces" ADVICE_FIT,
			l->native.text);
	return 0;
}

static int check_sized(const struct limit *l, uint64_t n, const char *unit,
		       struct err *e)
{
	int rc = check_length(l, n, unit, e);

	if (rc || !l->is_exact || n == l->length)
		return rc;
	return err_set(e, ERR_DATA,
		       "the value has %" PRIu64
		       " %s, but %.60s requires exactly %" PRIu64 ADVICE_FIT,
		       n, unit, l->native.text, l->length);
}

static int check_json(const struct limit *l, struct bytes text, struct err *e)
{
	const char *why = NULL;
	int rc = check_charset(l, text, e);

	if (rc ||
	    ((!l->is_object_once || json_is_unchanged(text, &why)) &&
	     (!l->is_in_doubles || json_is_unchanged_in_doubles(text, &why))))
		return rc;
	return err_set(e, ERR_DATA,
		       "%.60s would alter the value: %s" ADVICE_FIT,
		       l->native.text, why);
}

/* -- moments --------------------------------------------------------------- */
static int check_digits(const struct limit *l, int64_t us, struct err *e)
{
	int64_t unit = 1;

	for (int i = l->second_digits; i < 6; i++)
		unit *= 10;
	if (us % unit == 0)
		return 0;
	return err_set(
		e, ERR_DATA,
		"%.60s would round the value to %d fractional-second digits" ADVICE_FIT,
		l->native.text, l->second_digits);
}

static int check_moment(const struct limit *l, int64_t n, bool is_lossy,
			struct err *e)
{
	bool is_infinite =
		l->type != VALUE_TIME && (n == INT64_MIN || n == INT64_MAX);

	if (is_infinite)
		return l->has_infinity
			       ? 0
			       : refuse_value(
					 e,
					 "the target does not support infinite dates" ADVICE_FIT);
	if (l->has_range && (n < l->min || n > l->max))
		return err_set(e, ERR_DATA,
			       "the %s is out of range for %.60s" ADVICE_FIT,
			       l->type == VALUE_DATE   ? "date"
			       : l->type == VALUE_TIME ? "time"
						       : "timestamp",
			       l->native.text);
	if (is_lossy || l->type == VALUE_DATE)
		return 0;
	return check_digits(l, n, e);
}

static int check_interval(const struct limit *l, const struct value *v,
			  bool is_lossy, struct err *e)
{
	if (is_lossy)
		return 0;
	bool is_cut = (l->is_whole_years && v->interval.months % 12) ||
		      (l->is_without_days && v->interval.days) ||
		      (l->unit_us ? v->interval.us % l->unit_us
				  : v->interval.us) != 0;
	if (is_cut)
		return err_set(
			e, ERR_DATA,
			"%.60s would drop part of the interval" ADVICE_FIT,
			l->native.text);
	return check_digits(l, v->interval.us, e);
}

int limit_check(const struct limit *l, const struct value *v, bool is_lossy,
		struct err *e)
{
	if (v->state != VALUE_SET || v->type != l->type)
		return 0;
	switch (v->type) {
	case VALUE_INT64:
		return check_range(l, v->i64, e);
	case VALUE_UINT64:
		return v->u64 <= l->max_u64
			       ? 0
			       : err_set(e, ERR_DATA,
					 "the number is out of range for %.60s" ADVICE_FIT,
					 l->native.text);
	case VALUE_DECIMAL:
		return check_decimal(l, v->bytes, is_lossy, e);
	case VALUE_F32:
		return check_float(l, (double)v->f32, is_lossy, e);
	case VALUE_F64:
		return check_float(l, v->f64, is_lossy, e);
	case VALUE_TEXT:
	case VALUE_NATIVE:
		return check_text(l, v->bytes, is_lossy, e);
	case VALUE_BYTES:
		return check_sized(l, v->bytes.len, "bytes", e);
	case VALUE_BIT:
		return check_sized(l, v->bytes.len, "bits", e);
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return check_moment(l, v->i64, is_lossy, e);
	case VALUE_INTERVAL:
		return check_interval(l, v, is_lossy, e);
	case VALUE_JSON:
		return check_json(l, v->bytes, e);
	case VALUE_ENUM:
		return check_label(l, v->bytes, e);
	default:
		return 0;
	}
}
