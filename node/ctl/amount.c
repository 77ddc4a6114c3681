#include "node/ctl/amount.h"

#include <stdlib.h>
#include <string.h>

#include "node/ctl/output.h"

enum { DIGITS_MAX = 16 };

static const struct {
	const char *name;
	struct amount one;
} UNITS[] = {
	{"", {AMOUNT_BARE, 1}},          {"%", {AMOUNT_PERCENT, 1}},
	{"ms", {AMOUNT_SECONDS, 1e-3}},  {"s", {AMOUNT_SECONDS, 1}},
	{"m", {AMOUNT_SECONDS, 60}},     {"min", {AMOUNT_SECONDS, 60}},
	{"h", {AMOUNT_SECONDS, 3600}},   {"d", {AMOUNT_SECONDS, 86400}},
	{"w", {AMOUNT_SECONDS, 604800}}, {"B", {AMOUNT_BYTES, 1}},
	{"K", {AMOUNT_BYTES, 0x1p10}},   {"KiB", {AMOUNT_BYTES, 0x1p10}},
	{"M", {AMOUNT_BYTES, 0x1p20}},   {"MiB", {AMOUNT_BYTES, 0x1p20}},
	{"G", {AMOUNT_BYTES, 0x1p30}},   {"GiB", {AMOUNT_BYTES, 0x1p30}},
	{"T", {AMOUNT_BYTES, 0x1p40}},   {"TiB", {AMOUNT_BYTES, 0x1p40}},
	{"kB", {AMOUNT_BYTES, 1e3}},     {"KB", {AMOUNT_BYTES, 1e3}},
	{"MB", {AMOUNT_BYTES, 1e6}},     {"GB", {AMOUNT_BYTES, 1e9}},
	{"TB", {AMOUNT_BYTES, 1e12}},
};

bool amount_read(const char *text, struct amount *out)
{
	const size_t len = strspn(text, "0123456789.");
	char *unit = NULL;
	const double number = strtod(text, &unit);

	if (!len || len > DIGITS_MAX || unit != text + len)
		return false;
	unit += *unit == ' ';
	for (size_t i = 0; i < N_OF(UNITS); i++) {
		if (strcmp(unit, UNITS[i].name) != 0)
			continue;
		*out = UNITS[i].one;
		out->value *= number;
		return true;
	}
	return false;
}
