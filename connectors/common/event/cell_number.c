/* Decimals, dates and times. */
#include <stdlib.h>

#include "connectors/common/event/cell.h"
#include "connectors/common/event/put.h"

/* -- decimals -------------------------------------------------------------- */
enum { SMALL_LIMBS = 16, LIMB_DIGITS = 9 };

/* The digits of the text and so many zeros, as one number; the lowest limb
 * stands first. Gives how many there are, with a zero on top for the sign. */
static size_t read_limbs(struct bytes text, size_t n_zeros, uint32_t *limbs)
{
	const size_t end = text.len + n_zeros;
	size_t n = 0;

	for (size_t i = 0; i < end;) {
		uint64_t carry = 0, power = 1;

		for (; i < end && power < 1000000000; i++) {
			uint8_t c = i < text.len ? text.data[i] : '0';

			if (c < '0')
				continue;
			carry = 10 * carry + (uint64_t)(c - '0');
			power *= 10;
		}
		for (size_t k = 0; k < n; k++, carry >>= 32) {
			carry += limbs[k] * power;
			limbs[k] = (uint32_t)carry;
		}
		if (carry)
			limbs[n++] = (uint32_t)carry;
	}
	limbs[n] = 0;
	return n + 1;
}

/* The fewest bytes of its two's complement, the highest first. */
static void put_unscaled(struct pen *p, struct bytes text, size_t n_zeros)
{
	uint32_t small[2 * SMALL_LIMBS];
	const size_t cap = (text.len + n_zeros) / LIMB_DIGITS + 2;
	uint32_t *limbs =
		cap <= SMALL_LIMBS
			? small
			: arena_alloc(p->arena, 2 * cap * sizeof *limbs);
	uint8_t *bytes = (uint8_t *)(limbs + cap);
	size_t len = 4 * read_limbs(text, n_zeros, limbs);
	const bool is_negative = text.data[0] == '-';
	unsigned carry = is_negative;

	for (size_t i = 0; i < len; i++, carry >>= 8) {
		uint8_t byte = (uint8_t)(limbs[i / 4] >> 8 * (i % 4));

		carry += is_negative ? 255u - byte : byte;
		bytes[len - 1 - i] = (uint8_t)carry;
	}
	for (; len > 1 && bytes[0] == (bytes[1] & 0x80 ? 0xff : 0); len--)
		bytes++;
	put_base64(p->b, (struct bytes){bytes, len});
}

static enum cell_end put_no_number(struct pen *p, const struct event_form *f,
				   struct bytes text)
{
	if (f->style->decimal == DECIMAL_PRECISE)
		return CELL_LOST;
	if (f->style->decimal == DECIMAL_DOUBLE)
		put_string(p->b, text);
	else
		put_text(p->b, text.data[0] == 'N'   ? "NAN"
			       : text.data[0] == '-' ? "NEGATIVE_INFINITY"
						     : "POSITIVE_INFINITY");
	return CELL_TOLD;
}

static void put_digits(struct value_buf *b, struct bytes text, size_t scale,
		       size_t n_zeros)
{
	put_char(b, '"');
	put_bytes(b, text);
	put_raw(b, n_zeros && !scale ? "." : "");
	memset(put_room(b, n_zeros), '0', n_zeros);
	put_char(b, '"');
}

enum cell_end cell_put_decimal(struct pen *p, const struct event_form *f,
			       struct bytes text)
{
	if (text.data[text.len - 1] > '9')
		return put_no_number(p, f, text);
	const uint8_t *point = memchr(text.data, '.', text.len);
	const size_t wanted = f->scale < 0 ? 0 : (size_t)f->scale;
	size_t scale = point ? text.len - 1 - (size_t)(point - text.data) : 0;
	const size_t n_zeros = scale < wanted ? wanted - scale : 0;

	if (f->style->decimal == DECIMAL_STRING) {
		put_digits(p->b, text, scale, n_zeros);
		return CELL_TOLD;
	}
	if (f->style->decimal == DECIMAL_DOUBLE) {
		put_real(
			p->b,
			strtod(arena_text(p->arena, text.data, text.len), NULL),
			false);
		return CELL_TOLD;
	}
	for (; scale > wanted && text.data[text.len - 1] == '0'; scale--)
		text.len--;
	if (f->scale >= 0) {
		put_unscaled(p, text, n_zeros);
		return scale > wanted ? CELL_UNFIT : CELL_TOLD;
	}
	put_raw(p->b, "{\"scale\":");
	put_u64(p->b, scale);
	put_raw(p->b, ",\"value\":");
	put_unscaled(p, text, 0);
	put_char(p->b, '}');
	return CELL_TOLD;
}

/* -- dates and times ------------------------------------------------------- */
/* What is left of the infinities of PostgreSQL's driver for Java. */
#define LAST_DAY 2146033979
#define FIRST_DAY (-2147472691)
#define LAST_MS "9223372036825200000"
#define FIRST_MS "-9223372036832400000"
#define LAST_ISO "+292278994-08-16T23:00:00Z"
#define FIRST_ISO "-292275055-05-16T23:00:00Z"
/* A twelfth of 365.25 days. */
#define MONTH_US INT64_C(2629800000000)

static bool is_infinite(int64_t n)
{
	return n == INT64_MAX || n == INT64_MIN;
}

static enum cell_end put_units(struct value_buf *b, const struct event_form *f,
			       int64_t us)
{
	if (f->unit == UNIT_NANO && __builtin_mul_overflow(us, 1000, &us))
		return CELL_LOST;
	put_i64(b, f->unit == UNIT_CONNECT ? put_floor(us, 1000) : us);
	return CELL_TOLD;
}

static enum cell_end put_day(struct value_buf *b, const struct event_form *f,
			     int64_t days)
{
	if (is_infinite(days))
		days = days < 0 ? FIRST_DAY : LAST_DAY;
	if (f->unit != UNIT_ISO) {
		put_i64(b, days);
		return CELL_TOLD;
	}
	put_char(b, '"');
	put_date(b, days);
	put_raw(b, "Z\"");
	return CELL_TOLD;
}

static enum cell_end put_clock(struct value_buf *b, const struct event_form *f,
			       int64_t us)
{
	const struct style *s = f->style;

	if ((us < 0 || us > PUT_DAY_US) &&
	    (s->time == UNIT_ISO || s->time == UNIT_CONNECT))
		return CELL_LOST;
	if (f->unit != UNIT_ISO)
		return put_units(b, f, us);
	put_char(b, '"');
	put_time(b, s->is_exact ? us : us % PUT_DAY_US, -1);
	put_raw(b, "Z\"");
	return CELL_TOLD;
}

static enum cell_end put_moment(struct value_buf *b, int64_t us, int digits)
{
	put_char(b, '"');
	put_datetime(b, us, digits);
	put_raw(b, "Z\"");
	return CELL_TOLD;
}

static enum cell_end put_local(struct value_buf *b, const struct event_form *f,
			       int64_t us)
{
	if (!is_infinite(us))
		return f->unit == UNIT_ISO ? put_moment(b, us, -1)
					   : put_units(b, f, us);
	if (f->unit == UNIT_ISO)
		put_text(b, us < 0 ? FIRST_ISO : LAST_ISO);
	else if (f->unit == UNIT_CONNECT)
		put_raw(b, us < 0 ? FIRST_MS : LAST_MS);
	else
		put_i64(b, us);
	return CELL_TOLD;
}

static enum cell_end put_instant(struct pen *p, const struct event_form *f,
				 int64_t us)
{
	const bool is_mariadb = f->native.kind == NATIVE_MARIADB;
	const bool has_digits =
		f->native.first >= 0 &&
		(is_mariadb || f->native.kind == NATIVE_POSTGRES);
	const int digits = has_digits ? f->native.first : is_mariadb ? 0 : 6;

	if (is_infinite(us)) {
		put_text(p->b, us < 0 ? "-infinity" : "infinity");
		return CELL_TOLD;
	}
	/* The column may have more digits by now than it was planned with. */
	int64_t step = 1;
	for (int i = digits; i < 6; i++)
		step *= 10;
	return put_moment(p->b, us,
			  (is_mariadb && p->is_load) || us % step ? -1
								  : digits);
}

static enum cell_end put_span(struct value_buf *b, const struct event_form *f,
			      const struct value *v)
{
	int64_t months, days, us;

	if (f->style->is_interval_text) {
		put_char(b, '"');
		put_interval(b, v);
		put_char(b, '"');
		return CELL_TOLD;
	}
	if (__builtin_mul_overflow(v->interval.months, MONTH_US, &months) ||
	    __builtin_mul_overflow(v->interval.days, PUT_DAY_US, &days) ||
	    __builtin_add_overflow(months, days, &us) ||
	    __builtin_add_overflow(us, v->interval.us, &us))
		return CELL_UNFIT;
	put_i64(b, us);
	return CELL_TOLD;
}

enum cell_end cell_put_time(struct pen *p, const struct event_form *f,
			    const struct value *v)
{
	if (f->way == WAY_INTERVAL)
		return put_span(p->b, f, v);
	if (f->way == WAY_INSTANT)
		return put_instant(p, f, v->i64);
	if (f->way == WAY_TIME)
		return put_clock(p->b, f, v->i64);
	if (is_infinite(v->i64) && f->style->is_exact)
		return CELL_UNFIT;
	return f->way == WAY_DATE ? put_day(p->b, f, v->i64)
				  : put_local(p->b, f, v->i64);
}
