/* A workbook stores dates, times and durations as numbers of days. Only the
 * cell's number format tells them from other numbers. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/value/text.h"
#include "connectors/files/source/xlsx.h"

enum {
	PADDED_DIGITS_MAX = 32,
	/* Serial numbers of 1970-01-01, and the first one after 9999. */
	EPOCH_1900 = 25569,
	EPOCH_1904 = 24107,
	SERIAL_END = 2958466,
	/* Excel counts a 1900-02-29, which did not exist. */
	FALSE_LEAP_DAY = 60,
	DAY_MS = 86400000,
};

uint8_t xlsx_style_of_builtin(uint64_t id)
{
	if (id == 46 || id == 79)
		return XLSX_DURATION;
	if ((id >= 18 && id <= 21) || id == 32 || id == 33 || id == 45 ||
	    id == 47 || id == 75 || id == 76 || id == 78 || id == 80)
		return XLSX_TIME;
	/* From 27 on, the formats depend on the locale. */
	if ((id >= 14 && id <= 22) || (id >= 27 && id <= 36) ||
	    (id >= 50 && id <= 58) || (id >= 71 && id <= 81))
		return XLSX_DATE;
	return XLSX_GENERAL;
}

/* The length of quoted text, an escape, a color or a locale; otherwise 0. */
static size_t measure_literal(const char *at)
{
	if (*at == '\\' || *at == '_' || *at == '*')
		return at[1] ? 2 : 1;
	if (*at != '"' && *at != '[')
		return 0;
	const char *end = strchr(at + 1, *at == '"' ? '"' : ']');

	return end ? (size_t)(end - at) + 1 : strlen(at);
}

/* How many digits a format for codes, such as 000-00-0000, shows at least. 0:
 * it is a format for quantities. */
static size_t count_padded_digits(const char *at)
{
	size_t n = 0;

	while (*at && *at != ';') {
		const size_t len = measure_literal(at);

		if (!len && !strchr("0#-() +", *at))
			return 0;
		n += *at == '0' || (n && *at == '#') ||
		     (!n && (strncmp(at, "\\0", 2) == 0 ||
			     strncmp(at, "\"0\"", 3) == 0));
		at += len ? len : 1;
	}
	return n;
}

uint8_t xlsx_style_of_code(const char *code)
{
	const size_t n_zeros = count_padded_digits(code);
	bool has_day = false, has_clock = false, has_m = false;

	for (const char *at = code; *at && *at != ';';) {
		const size_t len = measure_literal(at);

		if (*at == '[' && len > 2 &&
		    strspn(at + 1, "hmsHMS") == len - 2)
			return XLSX_DURATION;
		has_day |= strchr("ydYD", *at) != NULL;
		has_clock |= strchr("hsHS", *at) != NULL;
		has_m |= *at == 'm' || *at == 'M';
		at += len ? len : 1;
	}
	if (n_zeros > 1 && n_zeros <= PADDED_DIGITS_MAX)
		return (uint8_t)(XLSX_PADDED + n_zeros);
	if (has_day || (has_m && !has_clock))
		return XLSX_DATE;
	return has_clock ? XLSX_TIME : XLSX_GENERAL;
}

static bool is_moment(uint8_t style)
{
	return style != XLSX_GENERAL && style < XLSX_PADDED;
}

struct xlsx_format xlsx_format_of_code(const char *code)
{
	const uint8_t first = xlsx_style_of_code(code);
	const char *at = code, *condition = NULL;

	while (*at && *at != ';') {
		const size_t len = measure_literal(at);

		if (*at == '[' && (at[1] == '<' || at[1] == '>'))
			condition = at + 1;
		at += len ? len : 1;
	}
	const uint8_t second = *at ? xlsx_style_of_code(at + 1) : first;

	if (!condition || is_moment(first) || is_moment(second))
		return (struct xlsx_format){0, first, first};
	const bool has_equal = condition[1] == '=';
	const double limit = strtod(condition + 1 + has_equal, NULL);

	/* Only integers are padded. */
	return *condition == '<'
		       ? (struct xlsx_format){limit - !has_equal, first, second}
		       : (struct xlsx_format){limit - has_equal, second, first};
}

static enum drop_kind write_flaw(const char *why, struct value_buf *out)
{
	value_buf_put(out, why, strlen(why));
	return DROP_FLAW;
}

/* Spreadsheets keep milliseconds; finer digits are noise of the fraction. */
static enum drop_kind write_moment(double serial, uint8_t style, bool is_1904,
				   struct value_buf *out)
{
	if (!(serial > -SERIAL_END && serial < SERIAL_END))
		return write_flaw("the date is out of range; "
				  "correct the cell or its number format",
				  out);
	int64_t ms = (int64_t)(serial * DAY_MS + (serial < 0 ? -0.5 : 0.5));
	const int64_t day = ms / DAY_MS;

	if (style == XLSX_DURATION ||
	    (day == 0 && (style == XLSX_TIME || (!is_1904 && ms >= 0)))) {
		text_write_time(out, ms * 1000);
		return DROP_EXACT;
	}
	if (!is_1904 && day == FALSE_LEAP_DAY)
		return write_flaw("1900-02-29 does not exist; correct the cell",
				  out);
	if (!is_1904 && day > 0 && day < FALSE_LEAP_DAY)
		ms += DAY_MS;
	ms -= (int64_t)(is_1904 ? EPOCH_1904 : EPOCH_1900) * DAY_MS;
	if (ms % DAY_MS == 0)
		(void)text_write_date(out, ms / DAY_MS);
	else
		(void)text_write_datetime(out, ms * 1000);
	return DROP_EXACT;
}

enum drop_kind xlsx_write_number(struct bytes text, struct xlsx_format format,
				 bool is_1904, struct value_buf *out)
{
	char padded[PADDED_DIGITS_MAX + 1];
	double n;

	if (text_read_f64(text, &n))
		return write_flaw("the numeric cell has no valid number; "
				  "correct the cell",
				  out);
	const uint8_t style = n <= format.limit ? format.low : format.high;

	if (is_moment(style))
		return write_moment(n, style, is_1904, out);
	if (style > XLSX_PADDED && n >= 0 && n < DROP_SHEET_DIGITS_END &&
	    n == (double)(int64_t)n &&
	    snprintf(padded, sizeof padded, "%0*.0f", style - XLSX_PADDED, n) <
		    (int)sizeof padded) {
		value_buf_put(out, padded, strlen(padded));
		return DROP_EXACT;
	}
	value_buf_put(out, text.data, text.len);
	return DROP_SHEET_NUMBER;
}
