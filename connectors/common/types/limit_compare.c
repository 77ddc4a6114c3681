/* Limit: of one column against another. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "connectors/common/types/limit.h"

/* The worst that was found, and why. */
struct answer {
	enum limit_fit fit;
	char *why;
	size_t cap;
};

__attribute__((format(printf, 3, 4))) static void
worse(struct answer *a, enum limit_fit fit, const char *fmt, ...)
{
	va_list args;

	if (fit <= a->fit)
		return;
	a->fit = fit;
	va_start(args, fmt);
	vsnprintf(a->why, a->cap, fmt, args);
	va_end(args);
}

/* What nothing but chance keeps from happening is looked at value by value;
 * what a declaration promises is known before. */
static enum limit_fit fit_of_change(const struct limit *from)
{
	return from->is_declared ? LIMIT_CHANGES : LIMIT_SOME;
}

static void compare_numbers(const struct limit *from, const struct limit *into,
			    struct answer *a)
{
	bool is_beyond =
		into->has_range && (!from->has_range || from->min < into->min ||
				    from->max > into->max);

	/* SQLite has one type for whole numbers of any size. */
	if (is_beyond && from->type == VALUE_INT64)
		worse(a, from->is_declared ? LIMIT_SOME : LIMIT_RARE,
		      "it holds only integers from %" PRId64 " to %" PRId64,
		      into->min, into->max);
	else if (is_beyond && native_is(&into->native, "timestamp"))
		worse(a, LIMIT_SOME,
		      "its range is 1970 to 2038 (2106 since MariaDB 11.5)");
	else if (is_beyond)
		worse(a, LIMIT_RARE, "it has a smaller range");
	if (from->type == VALUE_UINT64 && from->max_u64 > into->max_u64)
		worse(a, LIMIT_SOME, "it holds only integers up to %" PRIu64,
		      into->max_u64);
	if (into->is_narrow && !from->is_narrow)
		worse(a, fit_of_change(from), "it rounds to 32 bits");
	if (from->has_nan && !into->has_nan)
		worse(a, LIMIT_RARE, "it cannot store NaN");
	if (from->has_infinity && !into->has_infinity)
		worse(a, LIMIT_RARE, "it cannot store infinity");
	if (from->has_negative_zero && !into->has_negative_zero)
		worse(a, LIMIT_RARE, "it cannot store -0.0");
}

/* Digits behind the point, of a decimal or of double(16,4). */
static void compare_scale(const struct limit *from, const struct limit *into,
			  struct answer *a)
{
	/* Of what 32 bits keep of two digits, 64 have more. */
	bool is_widened = from->is_narrow && !into->is_narrow;

	if (!into->has_scale)
		return;
	if (!from->has_scale || is_widened) {
		worse(a, from->digits ? LIMIT_RARE : LIMIT_SOME,
		      "it holds %d digits before the decimal point and %d after it",
		      into->whole, into->scale);
		return;
	}
	if (from->scale > into->scale)
		worse(a, fit_of_change(from), "it rounds to %d decimal places",
		      into->scale);
	if (from->whole > into->whole)
		worse(a, LIMIT_SOME,
		      "it holds %d digits before the decimal point",
		      into->whole);
}

static void compare_decimals(const struct limit *from, const struct limit *into,
			     struct answer *a)
{
	bool is_one = from->has_scale && into->has_scale &&
		      from->scale == into->scale;
	bool are_numbers = from->native.kind != NATIVE_SQLITE &&
			   into->native.kind != NATIVE_SQLITE;

	if (from->has_negative && !into->has_negative)
		worse(a, LIMIT_SOME, "it cannot store negative numbers");
	if (from->is_key && (from->digits || into->digits))
		worse(a, LIMIT_NEVER,
		      "SQLite converts a decimal key to binary floating point");
	if (from->digits)
		worse(a, LIMIT_RARE, "it holds only finite numbers");
	if (into->digits && !from->digits &&
	    !(from->has_scale && from->whole + from->scale <= into->digits))
		worse(a, LIMIT_SOME,
		      "SQLite preserves only %d digits of a number",
		      into->digits);
	if (from->is_key && !is_one && from->native.kind != into->native.kind &&
	    !(into->has_scale || from->has_scale))
		worse(a, LIMIT_NEVER,
		      "1.0 and 1.00 are the same key on one side but different keys on the other");
	if (from->is_key && !is_one && are_numbers &&
	    (into->has_scale || from->has_scale))
		worse(a, LIMIT_NEVER,
		      "1.0 becomes 1.00, which is a different key");
	compare_scale(from, into, a);
}

static void compare_length(const struct limit *from, const struct limit *into,
			   struct answer *a)
{
	const char *unit = into->type == VALUE_BIT     ? "bits"
			   : into->type == VALUE_BYTES ? "bytes"
			   : into->is_in_bytes         ? "bytes"
						       : "characters";
	bool has_length = from->has_length || from->told_length;
	uint64_t most = from->has_length ? from->length : from->told_length;

	if (into->is_in_bytes && !from->is_in_bytes)
		most *= 4; /* a character in UTF-8 */
	if (into->has_length && (!has_length || most > into->length))
		worse(a, LIMIT_SOME, "it holds at most %" PRIu64 " %s",
		      into->length, unit);
	bool is_same = from->is_exact && from->has_length && into->has_length &&
		       from->length == into->length;
	if (!into->is_exact || is_same)
		return;
	if (into->type == VALUE_TEXT)
		worse(a, fit_of_change(from),
		      "it pads with spaces to %" PRIu64 " %s", into->length,
		      unit);
	else
		worse(a, LIMIT_SOME, "it holds exactly %" PRIu64 " %s",
		      into->length, unit);
}

static void compare_labels(const struct limit *from, const struct limit *into,
			   struct answer *a)
{
	const char *at = NULL;
	char label[256];

	if (!into->has_labels)
		return;
	if (!from->has_labels)
		worse(a, LIMIT_SOME, "it accepts only its own labels");
	if (from->has_no_label && !into->has_no_label &&
	    !native_has_label(&into->native, (struct bytes){0}))
		worse(a, LIMIT_RARE, "it accepts only its own labels");
	while (from->has_labels &&
	       native_label(&from->native, &at, label, sizeof label)) {
		struct bytes b = {(const uint8_t *)label, strlen(label)};
		if (!native_has_label(&into->native, b))
			worse(a, LIMIT_SOME, "it has no label '%.60s'", label);
	}
}

static void compare_texts(const struct limit *from, const struct limit *into,
			  struct answer *a)
{
	static const char *const sets[] = {"ASCII", "latin1",
					   "characters up to U+FFFF"};
	bool ends_in_blanks = from->is_exact && from->type == VALUE_TEXT;

	compare_length(from, into, a);
	compare_labels(from, into, a);
	if (from->has_nul && !into->has_nul && from->type != VALUE_BYTES &&
	    from->type != VALUE_BIT)
		worse(a, LIMIT_RARE, "it cannot store NUL characters");
	if (from->charset > into->charset)
		worse(a, LIMIT_SOME, "its character set is limited to %s",
		      sets[into->charset]);
	bool is_one =
		from->native.kind == into->native.kind &&
		strcmp(from->native.collation, into->native.collation) == 0;

	if (into->folds && !into->folds_case && !is_one)
		worse(a, LIMIT_RARE,
		      "keys that differ only in trailing spaces are equal there");
	if (into->folds_case && !is_one)
		worse(a, LIMIT_SOME,
		      "keys that differ only in case, "
		      "accents or trailing spaces are equal there (collation %.40s), "
		      "so the second one is rejected",
		      into->native.collation);
	if (into->loses_blanks && ends_in_blanks)
		worse(a, fit_of_change(from),
		      "it drops the trailing spaces that the other side pads with");
	else if (into->loses_blanks && !from->loses_blanks)
		worse(a, LIMIT_RARE, "it drops trailing spaces");
}

static void compare_moments(const struct limit *from, const struct limit *into,
			    struct answer *a)
{
	if (from->type != VALUE_INTERVAL)
		compare_numbers(from, into, a);
	if (into->second_digits < from->second_digits)
		worse(a, fit_of_change(from),
		      "it rounds to %d fractional-second digits",
		      into->second_digits);
	bool is_cut = (into->is_whole_years && !from->is_whole_years) ||
		      (into->is_without_days && !from->is_without_days) ||
		      (into->unit_us == 0 && from->unit_us != 0) ||
		      (into->unit_us > 1 && from->unit_us &&
		       from->unit_us < into->unit_us);
	if (is_cut)
		worse(a, fit_of_change(from),
		      "it drops some fields of an interval");
}

/* A type that is written as a text needs room for it. */
static void compare_room(const struct limit *from, const struct limit *into,
			 struct answer *a)
{
	enum { UUID_DIGITS = 32, UUID_CHARS = 36, INTERVAL_CHARS = 80 };
	uint64_t most = into->type != VALUE_UUID      ? INTERVAL_CHARS
			: into->length == UUID_DIGITS ? UUID_DIGITS
						      : UUID_CHARS;

	if (from->type != VALUE_UUID && from->type != VALUE_INTERVAL)
		return;
	if (into->native.kind == NATIVE_MARIADB &&
	    native_is(&into->native, "uuid") &&
	    !(from->native.kind == NATIVE_MARIADB &&
	      native_is(&from->native, "uuid")))
		worse(a, LIMIT_RARE,
		      "it rejects UUIDs with certain combinations of version and variant");
	if (into->has_length && into->length < most)
		worse(a, LIMIT_SOME, "it holds at most %" PRIu64 " characters",
		      into->length);
}

static void compare_key(const struct limit *from, const struct limit *into,
			struct answer *a)
{
	bool is_one_kind = from->native.kind == into->native.kind;

	if (!from->is_key || is_one_kind)
		return;
	if (from->type == VALUE_JSON || from->type == VALUE_INTERVAL)
		worse(a, LIMIT_NEVER,
		      "the two systems compare such values differently, so the column cannot be a key");
}

enum limit_fit limit_compare(const struct limit *from, const struct limit *into,
			     char *why, size_t cap)
{
	struct answer a = {LIMIT_FITS, why, cap};

	if (cap)
		why[0] = '\0';
	compare_key(from, into, &a);
	compare_room(from, into, &a);
	switch (from->type) {
	case VALUE_INT64:
	case VALUE_UINT64:
		compare_numbers(from, into, &a);
		break;
	case VALUE_F32:
	case VALUE_F64:
		compare_numbers(from, into, &a);
		compare_scale(from, into, &a);
		break;
	case VALUE_DECIMAL:
		compare_decimals(from, into, &a);
		compare_numbers(from, into, &a);
		break;
	case VALUE_TEXT:
	case VALUE_NATIVE:
	case VALUE_BYTES:
	case VALUE_BIT:
		compare_texts(from, into, &a);
		break;
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
	case VALUE_INTERVAL:
		compare_moments(from, into, &a);
		break;
	case VALUE_JSON:
		if (into->digits && !from->digits)
			worse(&a, LIMIT_RARE,
			      "it preserves only %d digits of a bare number",
			      into->digits);
		if (from->digits && !into->digits)
			worse(&a, LIMIT_RARE, "it cannot store infinity");
		if (into->is_object_once && !from->is_object_once)
			worse(&a, LIMIT_RARE,
			      "it normalizes JSON, and stores neither duplicate object keys nor \\u0000");
		break;
	case VALUE_ENUM:
		compare_labels(from, into, &a);
		break;
	default:
		break;
	}
	return a.fit;
}
