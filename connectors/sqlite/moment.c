#include "connectors/sqlite/moment.h"

#include <ctype.h>
#include <string.h>

enum { DATE_BYTES = 10, SECOND_BYTES = 19, MILLIS = 3, NANOS = 9 };

bool moment_is_millis(int64_t number)
{
	const int64_t least = 100000000000, most = 100000000000000;

	return (number >= least && number < most) ||
	       (number <= -least && number > -most);
}

/* Up to the seconds and their fraction; 0: it is no such text. */
static size_t measure_moment(struct bytes text, size_t *n_digits)
{
	size_t len = SECOND_BYTES;

	*n_digits = 0;
	if (text.len < len || text.data[4] != '-' || text.data[len - 3] != ':')
		return 0;
	if (text.len == len || text.data[len] != '.')
		return len;
	for (len++; len < text.len && isdigit(text.data[len]); len++)
		++*n_digits;
	return len;
}

static const char *find_zone(const uint8_t *at, size_t len)
{
	static const char *const zones[] = {"Z", "+00:00", " +00:00"};

	for (size_t i = 0; i < sizeof zones / sizeof *zones; i++)
		if (strlen(zones[i]) == len && memcmp(zones[i], at, len) == 0)
			return zones[i];
	return NULL;
}

bool moment_form_of(struct bytes text, struct moment_form *out)
{
	size_t n, len = measure_moment(text, &n);

	if (len == 0 || n > NANOS)
		return false;
	bool is_padded = n > 0 && text.data[len - 1] == '0';
	const struct moment_form form = {
		.has_t = text.data[DATE_BYTES] == 'T',
		.has_point = n == MILLIS ||
			     (n > 0 &&
			      memcmp(text.data + len - n, "000000000", n) == 0),
		.digits = (uint8_t)n,
		.zone = find_zone(text.data + len, text.len - len)};
	if (!form.zone && (len < text.len || !(form.has_t || is_padded)))
		return false;
	*out = form;
	return true;
}

void moment_reform(const struct moment_form *form, struct value_buf *text)
{
	size_t n,
		len = measure_moment((struct bytes){text->data, text->len}, &n);

	/* Infinite, or before Christ. */
	if (len == 0 || len < text->len)
		return;
	if (form->has_t)
		text->data[DATE_BYTES] = 'T';
	if (n == 0 && form->has_point)
		value_buf_put(text, ".", 1);
	for (; text->len > SECOND_BYTES && n < form->digits; n++)
		value_buf_put(text, "0", 1);
	if (form->zone)
		value_buf_put(text, form->zone, strlen(form->zone));
}
