#include "connectors/http/template_time.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/calendar.h"

static int64_t floor_of(int64_t n, int64_t unit)
{
	return n / unit - (n % unit < 0);
}

void template_time_write(struct value_buf *out, int64_t us,
			 enum template_time form)
{
	int64_t days = floor_of(us, CALENDAR_DAY_US);
	int ms = (int)((us - days * CALENDAR_DAY_US) / 1000), s = ms / 1000;
	struct calendar_date d = calendar_date_of(days);
	char text[96];

	if (form == TEMPLATE_TIME_MS || form == TEMPLATE_TIME_S)
		(void)snprintf(
			text, sizeof text, "%" PRId64,
			floor_of(us, form == TEMPLATE_TIME_S ? 1000000 : 1000));
	else if (form == TEMPLATE_TIME_HTTP)
		(void)snprintf(
			text, sizeof text,
			"%.3s, %02d %.3s %04" PRId64 " %02d:%02d:%02d GMT",
			&"ThuFriSatSunMonTueWed"[(days % 7 + 7) % 7 * 3], d.day,
			&"JanFebMarAprMayJunJulAugSepOctNovDec"
				[(size_t)(d.month - 1) * 3],
			d.year, s / 3600, s / 60 % 60, s % 60);
	else
		(void)snprintf(text, sizeof text,
			       "%04" PRId64 "-%02d-%02d%c%02d:%02d:%02d",
			       d.year, d.month, d.day,
			       form >= TEMPLATE_TIME_LOCAL ? 'T' : ' ',
			       s / 3600, s / 60 % 60, s % 60);
	value_buf_put(out, text,
		      strlen(text) - (form == TEMPLATE_TIME_MINUTE ? 3 : 0));
	if (form != TEMPLATE_TIME__N)
		return;
	/* Many APIs take no more than three digits of a second. */
	(void)snprintf(text, sizeof text, ".%03d", ms % 1000);
	if (ms % 1000)
		value_buf_put(out, text, strlen(text));
	value_buf_put(out, "Z", 1);
}
