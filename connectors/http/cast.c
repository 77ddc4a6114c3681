#include "connectors/http/cast.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/http/path.h"

enum {
	MILLI_US = 1000,
	SECOND_US = 1000000,
	DATE_LEN = 10,   /* 2024-02-29 */
	MINUTE_LEN = 16, /* 2024-02-29T12:34 */
	TIME_TEXT_MAX = 64,
	/* A number of more digits counts milliseconds: as seconds it would lie
	 * behind the year 5000. */
	SECONDS_DIGITS_MAX = 11,
	MILLIS_DIGITS_MAX = 15,
	/* A shorter text of digits may as well be a year or 20240229. */
	EPOCH_TEXT_MIN = 9
};
static const int64_t DAY_US = 86400LL * SECOND_US;

/* -- times ----------------------------------------------------------------- */
/* Seconds or milliseconds since 1970, perhaps with a fraction. */
static bool read_epoch(struct bytes text, int64_t *out)
{
	struct text_scan s = text_scan(text);
	bool is_negative = text_scan_is(&s, '-');
	size_t left = s.left;
	int64_t us;

	if (!text_scan_number(&s, 1, MILLIS_DIGITS_MAX, &us))
		return false;
	int64_t unit =
		left - s.left > SECONDS_DIGITS_MAX ? MILLI_US : SECOND_US;
	struct bytes part = {0};
	us *= unit;
	if (text_scan_is(&s, '.'))
		part = text_scan_digits(&s);
	for (size_t i = 0; i < part.len; i++) {
		unit /= 10;
		if (unit == 0 && part.data[i] != '0')
			return false;
		us += unit * (part.data[i] - '0');
	}
	*out = is_negative ? -us : us;
	return text_scan_is_end(&s);
}

static bool is_finite(int64_t us)
{
	return us != INT64_MIN && us != INT64_MAX;
}

static bool read_instant(struct bytes text, int32_t zone_s, int64_t *us)
{
	uint8_t copy[TIME_TEXT_MAX];

	/* Roundup separates the date and the time with a period. */
	if (text.len > DATE_LEN && text.len <= sizeof copy &&
	    text.data[DATE_LEN] == '.') {
		memcpy(copy, text.data, text.len);
		copy[DATE_LEN] = 'T';
		text.data = copy;
	}
	if (text_read_datetime(text, us) != 0)
		return text_read_timestamp(text, us) == 0;
	if (is_finite(*us))
		*us -= (int64_t)zone_s * SECOND_US;
	return true;
}

/* Where the type is one of the calendar. False: the text is not special. */
static bool cast_time(struct bytes text, bool is_number, int32_t zone_s,
		      struct value *v)
{
	int64_t us;
	bool is_epoch = (is_number || text.len >= EPOCH_TEXT_MIN) &&
			read_epoch(text, &us);

	if (!is_epoch && (!read_instant(text, zone_s, &us) || !is_finite(us)))
		return false;
	int64_t local_us = us + (int64_t)zone_s * SECOND_US;
	if (v->type != VALUE_DATE) {
		v->i64 = v->type == VALUE_TIMESTAMP ? us : local_us;
		return true;
	}
	if (is_epoch) {
		v->i64 = local_us / DAY_US - (local_us % DAY_US < 0);
		return true;
	}
	/* The day is the one that is written: a system that keeps a day as its
	 * first or last second does so in its own zone. */
	return text.len > DATE_LEN && text.data[text.len - 1] != 'C' &&
	       text_read_date((struct bytes){text.data, DATE_LEN}, &v->i64) ==
		       0;
}

/* Only numbers that fit the present are taken for times: 2001 to 2096. */
static bool is_recent(struct bytes whole)
{
	return (whole.len == 10 || whole.len == 13) && whole.data[0] >= '1' &&
	       whole.data[0] <= '3';
}

bool cast_moment(struct bytes text, int32_t zone_s, struct cast_moment *out)
{
	uint8_t cut[TIME_TEXT_MAX];
	size_t len = 0;
	int64_t us;

	if (text.len < DATE_LEN || text.len > sizeof cut)
		return false;
	for (struct text_scan s = text_scan(text); !text_scan_is_end(&s);) {
		cut[len] = *s.at;
		(void)text_scan_is(&s, (char)cut[len]);
		if (cut[len++] != '.')
			continue;
		struct bytes part = text_scan_digits(&s);
		part.len = part.len < 6 ? part.len : 6;
		memcpy(cut + len, part.data, part.len);
		len += part.len;
	}
	struct text_scan s = text_scan(text);
	text = (struct bytes){cut, len};
	bool is_epoch =
		is_recent(text_scan_digits(&s)) && read_epoch(text, &us);
	if (!is_epoch && (!read_instant(text, zone_s, &us) || !is_finite(us)))
		return false;
	out->us = us;
	out->step_us = us % SECOND_US ? 10 * MILLI_US : SECOND_US;
	if (!is_epoch && len == DATE_LEN)
		out->step_us = DAY_US;
	else if (!is_epoch && (len <= MINUTE_LEN || cut[MINUTE_LEN] != ':'))
		out->step_us = 60LL * SECOND_US;
	return true;
}

/* -- JSON ------------------------------------------------------------------ */
struct cast_member {
	struct bytes name, value;
};

static int compare_members(const void *a, const void *b)
{
	const struct cast_member *x = a, *y = b;
	int order = bytes_compare(x->name, y->name);

	return order ? order : x->name.data < y->name.data ? -1 : 1;
}

/* Without blanks and with sorted names, because a listing and a read by id need
 * not write one value alike. Texts and numbers stay as they are written. */
static void put_sorted(struct value_buf *out, struct bytes json)
{
	struct cast_member *list = NULL;
	size_t n = 0, cap = 0;

	if (json.data[0] != '{' && json.data[0] != '[') {
		value_buf_put(out, json.data, json.len);
		return;
	}
	struct json_walk w = json_walk(json);
	while (json_walk_next(&w)) {
		list = mem_room(list, n, &cap, sizeof *list);
		list[n++] = (struct cast_member){w.name, w.value};
	}
	if (w.is_object && n > 1)
		qsort(list, n, sizeof *list, compare_members);
	value_buf_put(out, json.data, 1);
	for (size_t i = 0; i < n; i++) {
		value_buf_put(out, ",", i > 0);
		value_buf_put(out, list[i].name.data, list[i].name.len);
		value_buf_put(out, ":", w.is_object);
		put_sorted(out, list[i].value);
	}
	value_buf_put(out, w.is_object ? "}" : "]", 1);
	free(list);
}

static struct value cast_json(struct bytes json, struct arena *arena)
{
	struct value_buf buf = {0};
	struct value v;

	put_sorted(&buf, json);
	if (bytes_compare(value_buf_view(&buf), json) != 0)
		json = value_buf_end(&buf, arena);
	value_buf_free(&buf);
	text_read_value(VALUE_JSON, json, arena, &v);
	return v;
}

/* -- the others ------------------------------------------------------------ */
static struct value cast_base64(struct bytes text, struct arena *arena)
{
	uint8_t *data = arena_alloc(arena, text.len / 4 * 3 + 3);
	size_t len;

	if (!base64_read(text, data, &len))
		return value_unread(
			"the value is not valid base64; "
			"correct it in the API, or change the field's type");
	return (struct value){
		.state = VALUE_SET, .type = VALUE_BYTES, .bytes = {data, len}};
}

/* 5.0 and 5e2 as whole numbers are written; anything else as it is. */
static struct bytes as_whole(struct bytes text, struct arena *arena)
{
	struct bytes plain;

	if (text_read_decimal(text, arena, &plain) != 0)
		return text;
	const uint8_t *point = memchr(plain.data, '.', plain.len);
	if (!point)
		return plain;
	for (const uint8_t *at = point + 1; at < plain.data + plain.len; at++)
		if (*at != '0')
			return text;
	return (struct bytes){plain.data, (size_t)(point - plain.data)};
}

static struct value unfit(enum value_type type, const char *what,
			  struct arena *arena)
{
	char why[160];

	snprintf(why, sizeof why,
		 "%s is not a valid %s; "
		 "give the field a `path` into it, or the type json",
		 what, value_type_name(type));
	return value_unread(arena_strdup(arena, why));
}

/* Tryton returns a date as an object with its parts, and a time too. Returns
 * the date as a JSON string, or the argument if it is no such object. */
static struct bytes join_date(struct bytes json, struct arena *arena)
{
	static const char *const names[] = {"year",       "month",  "day",
					    "hour",       "minute", "second",
					    "microsecond"};
	enum { N_DATE = 3, N_ALL = sizeof names / sizeof *names };
	char text[2 * TIME_TEXT_MAX];
	int parts[N_ALL] = {0};
	size_t n = 0;

	for (struct bytes part;
	     n < N_ALL && path_find(json, names[n], &part);) {
		struct text_scan s = text_scan(part);
		int64_t number;

		if (!text_scan_number(&s, 1, 6, &number) ||
		    !text_scan_is_end(&s))
			return json;
		parts[n++] = (int)number;
	}
	if (n == N_DATE)
		snprintf(text, sizeof text, "\"%04d-%02d-%02d\"", parts[0],
			 parts[1], parts[2]);
	else if (n == N_ALL)
		snprintf(text, sizeof text,
			 "\"%04d-%02d-%02d %02d:%02d:%02d.%06d\"", parts[0],
			 parts[1], parts[2], parts[3], parts[4], parts[5],
			 parts[6]);
	else
		return json;
	return bytes_of_text(arena_strdup(arena, text));
}

struct value cast_value(enum value_type type, struct bytes json, int32_t zone_s,
			struct arena *arena)
{
	const struct value null = {.state = VALUE_NULL};
	struct value v = {.state = VALUE_SET, .type = type};
	const bool is_moment = type == VALUE_DATE || type == VALUE_DATETIME ||
			       type == VALUE_TIMESTAMP;
	struct bytes text;

	if (is_moment && json.data[0] == '{')
		json = join_date(json, arena);
	const uint8_t first = json.data[0];

	if (first == 'n')
		return null;
	if (!text_is_utf8(json))
		return value_unread(
			"the value is not valid UTF-8; correct it in the API");
	if (type == VALUE_JSON)
		return cast_json(json, arena);
	/* Odoo says false of every field that is empty. */
	if (first == 'f' && type != VALUE_BOOL)
		return null;
	if (first == '{' || first == '[')
		return unfit(type, first == '{' ? "an object" : "a list",
			     arena);
	if (!path_text(json, NULL, arena, &text))
		return value_unread(
			"the string has an invalid escape sequence; "
			"correct it in the API");
	if (type == VALUE_BYTES)
		return first == '"'
			       ? cast_base64(text, arena)
			       : value_unread(
					 "the value is not valid base64; "
					 "correct it in the API, or change the field's type");
	if (text.len == 0 && type != VALUE_TEXT)
		return null;
	if (type == VALUE_INT64 || type == VALUE_UINT64)
		text = as_whole(text, arena);
	if (is_moment && cast_time(text, first != '"', zone_s, &v))
		return v;
	text_read_value(type, text, arena, &v);
	return v;
}
