#include "node/ctl/time_parse.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "node/ctl/amount.h"
#include "proto/calendar.h"

enum { DAY_S = 86400, AGO_TEXT_MAX = 32 };

/* A date and a time of day, while they are read. */
struct civil_time {
	const char *at;
	int days_ago; /* of a time of day alone */
	struct calendar_date date;
	int64_t second, fraction_us; /* of the day; of the second */
};

static bool skip_one_of(struct civil_time *t, const char *characters)
{
	if (!*t->at || !strchr(characters, *t->at))
		return false;
	t->at++;
	return true;
}

static bool read_digits(struct civil_time *t, int n_digits, int max, int *out)
{
	for (*out = 0; n_digits; n_digits--, t->at++) {
		if (!isdigit((unsigned char)*t->at))
			return false;
		*out = *out * 10 + (*t->at - '0');
	}
	return *out <= max;
}

static bool read_civil_date(struct civil_time *t)
{
	int year = 0;

	if (!read_digits(t, 4, 9999, &year) || !skip_one_of(t, "-") ||
	    !read_digits(t, 2, 12, &t->date.month) || !skip_one_of(t, "-") ||
	    !read_digits(t, 2, 31, &t->date.day))
		return false;
	t->date.year = year;
	return calendar_is_valid(&t->date);
}

/* Digits beyond microseconds are dropped. */
static bool read_time_of_day(struct civil_time *t)
{
	int hour = 0, minute = 0, second = 0;

	if (!read_digits(t, 2, 23, &hour) || !skip_one_of(t, ":") ||
	    !read_digits(t, 2, 59, &minute))
		return false;
	const bool has_seconds = skip_one_of(t, ":");

	if (has_seconds && !read_digits(t, 2, 59, &second))
		return false;
	t->second = ((int64_t)hour * 60 + minute) * 60 + second;
	if (!has_seconds || !skip_one_of(t, "."))
		return true;
	const char *first = t->at;

	for (int64_t unit = CALENDAR_SECOND_US / 10;
	     isdigit((unsigned char)*t->at); unit /= 10)
		t->fraction_us += (*t->at++ - '0') * unit;
	return t->at > first;
}

/* Z, UTC, +01, +0100 or +01:00, and then the end of the text. */
static bool read_zone_offset(struct civil_time *t, int64_t *offset_s)
{
	int hours = 0, minutes = 0;

	(void)skip_one_of(t, " ");
	*offset_s = 0;
	if (strcmp(t->at, "UTC") == 0)
		return true;
	if (skip_one_of(t, "Zz"))
		return !*t->at;
	const int64_t sign = *t->at == '-' ? -1 : 1;

	if (!skip_one_of(t, "+-") || !read_digits(t, 2, 23, &hours))
		return false;
	if ((skip_one_of(t, ":") || *t->at) && !read_digits(t, 2, 59, &minutes))
		return false;
	*offset_s = sign * (hours * 60 + minutes) * 60;
	return !*t->at;
}

static int64_t local_offset_s(int64_t instant_s)
{
	const time_t instant = (time_t)instant_s;
	struct tm tm = {0};

	(void)localtime_r(&instant, &tm);
	return tm.tm_gmtoff;
}

/* How many instants have this local time. mktime would pick one silently. */
static int find_local_offset(int64_t local_s, int64_t *offset_s)
{
	const int64_t offsets[] = {local_offset_s(local_s - DAY_S),
				   local_offset_s(local_s + DAY_S)};
	int n = 0;

	for (size_t i = 0; i < (offsets[0] == offsets[1] ? 1U : 2U); i++) {
		if (local_offset_s(local_s - offsets[i]) != offsets[i])
			continue;
		*offset_s = offsets[i];
		n++;
	}
	return n;
}

static bool read_ago(const char *text, int64_t now_us, int64_t *out_us)
{
	static const char suffix[] = " ago";
	const size_t len = strlen(text), suffix_len = sizeof suffix - 1;
	char number[AGO_TEXT_MAX];
	struct amount amount;

	if (len <= suffix_len || len >= sizeof number ||
	    strcmp(text + len - suffix_len, suffix) != 0)
		return false;
	memcpy(number, text, len - suffix_len);
	number[len - suffix_len] = '\0';
	if (!amount_read(number, &amount) || amount.kind != AMOUNT_SECONDS ||
	    amount.value * 1e6 >= (double)now_us)
		return false;
	*out_us = now_us - (int64_t)(amount.value * 1e6);
	return true;
}

static bool read_civil_time(struct civil_time *t, int64_t now_us)
{
	const int64_t now_s = now_us / CALENDAR_SECOND_US;

	if (strcspn(t->at, ":") == 2) {
		t->date = calendar_date_of(
			(now_s + local_offset_s(now_s)) / DAY_S - t->days_ago);
		return read_time_of_day(t);
	}
	return read_civil_date(t) &&
	       (!*t->at || (skip_one_of(t, "Tt ") && read_time_of_day(t)));
}

static int parse_moment(const char *text, int64_t now_us, int days_ago,
			int64_t *out_us, struct err *e)
{
	struct civil_time t = {.at = text, .days_ago = days_ago};
	int64_t offset_s = 0;

	if (read_ago(text, now_us, out_us))
		return 0;
	tzset();
	const bool is_civil = read_civil_time(&t, now_us);
	const bool is_local = !*t.at;

	if (!is_civil || (!is_local && !read_zone_offset(&t, &offset_s)))
		return err_set(
			e, ERR_INVALID,
			"'%.64s' is not a time; "
			"write it as 2026-12-29T14:05:00Z, '2026-12-29 14:05' (local time) or '2h ago'",
			text);
	const int64_t local_s = calendar_days(&t.date) * DAY_S + t.second;
	const int n = is_local ? find_local_offset(local_s, &offset_s) : 1;

	if (n != 1)
		return err_set(
			e, ERR_INVALID,
			"local time '%.64s' %s because the clocks were changed; "
			"add the offset from UTC, such as +01:00",
			text, n ? "occurred twice" : "did not occur");
	*out_us = (local_s - offset_s) * CALENDAR_SECOND_US + t.fraction_us;
	return 0;
}

int moment_parse(const char *text, int64_t now_us, int64_t *out_us,
		 struct err *e)
{
	return parse_moment(text, now_us, 0, out_us, e);
}

int moment_parse_yesterday(const char *text, int64_t now_us, int64_t *out_us,
			   struct err *e)
{
	return parse_moment(text, now_us, 1, out_us, e);
}
