/* Amounts as people write them: 1.5s, 2min, 30d, 80%, 10G, 10GiB, 10GB. Pure.
 */
#ifndef NODE_CTL_AMOUNT_H
#define NODE_CTL_AMOUNT_H

#include <stdbool.h>

enum amount_kind {
	AMOUNT_BARE, /* no unit was written */
	AMOUNT_SECONDS,
	AMOUNT_BYTES,
	AMOUNT_PERCENT,
	AMOUNT__N
};

struct amount {
	enum amount_kind kind;
	double value;
};

/* False: it is none, or negative. */
bool amount_read(const char *text, struct amount *out);

#endif
