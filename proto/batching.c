#include "proto/batching.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "proto/definition.pb-c.h"

#define US_PER_S INT64_C(1000000)
#define DAY_US (BATCHING_DAY_S * US_PER_S)

/* The latest start of the window that is not after the time. */
static int64_t opening_us(const Synod__Definition__Batching *b, int64_t time_us)
{
	const int64_t us = (time_us - b->window_start_s * US_PER_S) % DAY_US;

	return time_us - (us < 0 ? us + DAY_US : us);
}

bool batching_is_open(const Synod__Definition__Batching *b, int64_t time_us)
{
	return !b || !b->window_s ||
	       time_us < opening_us(b, time_us) + b->window_s * US_PER_S;
}

int64_t batching_next_us(const Synod__Definition__Batching *b, int64_t after_us)
{
	const int64_t every_us = b->every_ms ? b->every_ms * INT64_C(1000) : 1;
	const int64_t from_us = b->window_s ? opening_us(b, after_us) : 0;
	const int64_t offset_us =
		((after_us - from_us) / every_us + 1) * every_us;

	if (b->window_s && offset_us >= b->window_s * US_PER_S)
		return from_us + DAY_US;
	return from_us + offset_us;
}

int64_t batching_due_us(const Synod__Definition__Batching *b, int64_t since_us,
			int64_t now_us)
{
	const int64_t due_us = batching_next_us(b, since_us);

	if (due_us > now_us || batching_is_open(b, now_us))
		return due_us;
	return batching_next_us(b, now_us);
}

/* "HH:MM" as seconds; -1: it is not a time of day. */
static int parse_time(const char *text)
{
	for (int i = 0; i < 5; i++)
		if (i == 2 ? text[i] != ':' : !isdigit((unsigned char)text[i]))
			return -1;
	const int hour = (text[0] - '0') * 10 + text[1] - '0';
	const int minute = (text[3] - '0') * 10 + text[4] - '0';

	if (minute > 59 || hour * 60 + minute > 24 * 60)
		return -1;
	return (hour * 60 + minute) * 60 % BATCHING_DAY_S;
}

bool batching_parse_window(const char *text, Synod__Definition__Batching *b)
{
	if (strlen(text) != strlen("22:00-06:00") || text[5] != '-')
		return false;
	const int start_s = parse_time(text), end_s = parse_time(text + 6);

	if (start_s < 0 || end_s < 0 || start_s == end_s)
		return false;
	b->window_start_s = (uint32_t)start_s;
	b->window_s =
		(uint32_t)(end_s - start_s + BATCHING_DAY_S) % BATCHING_DAY_S;
	return true;
}

const char *batching_window_text(const Synod__Definition__Batching *b,
				 char out[BATCHING_WINDOW_TEXT])
{
	const unsigned start = b->window_start_s % BATCHING_DAY_S / 60;
	const unsigned end =
		(b->window_start_s + b->window_s) % BATCHING_DAY_S / 60;

	out[0] = '\0';
	if (b->window_s)
		(void)snprintf(out, BATCHING_WINDOW_TEXT, "%02u:%02u-%02u:%02u",
			       start / 60, start % 60, end / 60, end % 60);
	return out;
}
