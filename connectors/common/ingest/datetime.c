/* Dates, times and intervals that come as numbers, or as periods. */
#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/ingest/cell.h"
#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"

#define MICRO_NS INT64_C(1000)
#define MILLI_NS INT64_C(1000000)
#define SECOND_NS INT64_C(1000000000)
#define DAY_US INT64_C(86400000000)
/* 1980 and 2200, in seconds. Only one unit puts a number between them. */
#define LIKELY_FROM 315532800.0
#define LIKELY_TO 7258118400.0
/* What Debezium writes for infinity, at least. */
#define ENDLESS INT64_C(9223372036825200000)
#define ENDLESS_DAYS 2146033979
/* A count of days that is larger is something else, such as 20261231. */
#define DAYS_MAX 2932896

/* 0: the schema does not say. */
static int64_t unit_of_schema(struct bytes schema)
{
	struct bytes name = cell_member(schema, "name");
	char text[80];

	if (name.len == 0 || name.len >= sizeof text)
		return 0;
	snprintf(text, sizeof text, "%.*s", (int)name.len, name.data);
	if (strstr(text, ".Micro"))
		return MICRO_NS;
	if (strstr(text, ".Nano"))
		return 1;
	return strstr(text, ".Time") ? MILLI_NS : 0;
}

/* Debezium counts as finely as the source's column was declared, of which a
 * target's says nothing. 0: it is not known. */
static int64_t unit_of_column(const struct cell_field *f, double n)
{
	int digits = f->is_stated ? cell_bracket(f->native, 0) : -1;

	if (f->type == VALUE_TIME &&
	    n * (double)MILLI_NS > (double)(DAY_US * MICRO_NS))
		return MICRO_NS;
	if (digits < 0)
		return 0;
	return digits <= 3 ? MILLI_NS : MICRO_NS;
}

static int64_t unit_of_size(double n)
{
	for (int64_t unit = SECOND_NS; unit > 0; unit /= 1000) {
		double seconds = n * (double)unit / (double)SECOND_NS;
		if (seconds >= LIKELY_FROM && seconds < LIKELY_TO)
			return unit;
	}
	return 0;
}

static int64_t find_unit(const struct ingest_cell *c,
			 const struct cell_field *f, double n)
{
	int64_t unit = unit_of_schema(c->schema);

	if (!unit && f->type == VALUE_INTERVAL && f->manner->is_debezium)
		return MICRO_NS;
	if (unit || f->manner->unit_ns)
		return unit ? unit : f->manner->unit_ns;
	if (f->type != VALUE_TIME && f->type != VALUE_INTERVAL)
		unit = unit_of_size(n);
	/* Debezium never counts seconds. */
	if (f->manner->is_debezium && (unit == 0 || unit == SECOND_NS))
		unit = unit_of_column(f, n);
	return n == 0 ? MICRO_NS : unit;
}

/* What is finer than a microsecond is dropped. False: it is too large. */
static bool count_us(struct bytes decimal, int64_t unit_ns, int64_t *out)
{
	struct text_scan s = text_scan(decimal);
	bool is_negative = text_scan_is(&s, '-');
	struct bytes digits = text_scan_digits(&s);
	int64_t n = 0, unit_us = unit_ns / MICRO_NS;

	if (text_read_i64(digits, &n))
		return false;
	if (unit_us == 0)
		n /= MICRO_NS;
	else if (__builtin_mul_overflow(n, unit_us, &n))
		return false;
	(void)text_scan_is(&s, '.');
	for (size_t i = 0; i < s.left && (unit_us /= 10) > 0; i++)
		if (__builtin_add_overflow(n, (s.at[i] - '0') * unit_us, &n))
			return false;
	*out = is_negative ? -n : n;
	return true;
}

/* False: it is no count of days, and no end of time. */
static bool read_special(const struct ingest_cell *c,
			 const struct cell_field *f, int64_t *out)
{
	bool is_date = f->type == VALUE_DATE;
	int64_t n, endless = is_date ? ENDLESS_DAYS : ENDLESS;

	if (f->type == VALUE_TIME || f->type == VALUE_INTERVAL ||
	    text_read_i64(c->text, &n))
		return false;
	if (f->manner->is_debezium && (n >= endless || n <= -endless)) {
		*out = n > 0 ? INT64_MAX : INT64_MIN;
		return true;
	}
	*out = n;
	return is_date &&
	       (f->manner->is_debezium || (n >= -DAYS_MAX && n <= DAYS_MAX));
}

int moment_read(const struct ingest_cell *c, const struct cell_field *f,
		struct value *out, struct err *e)
{
	struct value v = {.state = VALUE_SET, .type = f->type};
	struct bytes decimal;
	int64_t us;
	double n;

	if (read_special(c, f, &v.i64)) {
		*out = v;
		return 0;
	}
	if (text_read_decimal(c->text, f->arena, &decimal) ||
	    text_read_f64(decimal, &n))
		return err_set(e, ERR_DATA,
			       "the time is out of range" ADVICE_RESEND);
	int64_t unit = find_unit(c, f, n);
	if (unit == 0 && f->manner->is_debezium)
		return err_set(
			e, ERR_DATA,
			"the time's unit is unknown; "
			"add types: { %.64s: '%s(3)' } to the table for milliseconds, or (6) for microseconds",
			f->name, value_type_name(f->type));
	if (unit == 0)
		return err_set(e, ERR_DATA,
			       "the time's unit is unknown; set epoch: s, ms, "
			       "us or ns on the connection");
	if (!count_us(decimal, unit, &us))
		return err_set(
			e, ERR_DATA,
			"the time is out of range; "
			"if the number is in another unit, set epoch: s, ms, us or ns, otherwise correct the data");
	if (f->type == VALUE_DATE && us % DAY_US != 0)
		return err_set(
			e, ERR_DATA,
			"the value has a time of day, but the column does not" ADVICE_FIT);
	if (f->type == VALUE_INTERVAL) {
		v.interval.months = v.interval.days = 0;
		v.interval.us = us;
	} else {
		v.i64 = f->type == VALUE_DATE ? us / DAY_US : us;
	}
	*out = v;
	return 0;
}

int moment_read_period(struct bytes text, const struct cell_field *f,
		       struct value *out, struct err *e)
{
	/* Of each letter: months, days, or seconds of the part behind T. */
	static const char letters[] = "YMWDHMS";
	static const int64_t sizes[] = {12, 1, 7, 1, 3600, 60, 1};
	struct text_scan s = {text.data + 1, text.len - 1};
	int64_t sums[3] = {0};
	bool is_good = s.left > 0;
	size_t next = 0, end = 4;

	while (is_good && !text_scan_is_end(&s)) {
		if (end == 4 && text_scan_is(&s, 'T')) {
			next = 4;
			end = 7;
		}
		struct bytes number = {s.at, 0};
		(void)text_scan_is(&s, '-');
		(void)text_scan_digits(&s);
		if (end == 7 && text_scan_is(&s, '.'))
			(void)text_scan_digits(&s);
		number.len = (size_t)(s.at - number.data);
		while (next < end && !text_scan_is(&s, letters[next]))
			next++;
		int64_t n, *sum = &sums[next < 4 ? next / 2 : 2];
		is_good =
			next < end &&
			count_us(number, next < 4 ? MICRO_NS : SECOND_NS, &n) &&
			!__builtin_mul_overflow(n, sizes[next++], &n) &&
			!__builtin_add_overflow(*sum, n, sum);
	}
	if (!is_good || sums[0] != (int32_t)sums[0] ||
	    sums[1] != (int32_t)sums[1])
		return err_set(
			e, ERR_DATA,
			"the value is not an ISO 8601 duration such as P1DT2H" ADVICE_RESEND);
	*out = (struct value){
		.state = VALUE_SET,
		.type = f->type,
		.interval = {(int32_t)sums[0], (int32_t)sums[1], sums[2]}};
	return 0;
}
