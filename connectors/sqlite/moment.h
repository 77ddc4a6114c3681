/* Moment: SQLite has no type for a date with a time, and compares what each
 * framework writes for one as it stands. So a column is written in the form
 * that its application has used there:
 *
 *   2026-12-24 04:28:24.73812          ours
 *   2026-12-24 04:28:24.738120         Django, Rails
 *   2026-12-24 04:28:24.738 +00:00     Sequelize
 *   2026-12-24T04:28:24.738Z           JavaScript
 *   1798086504738                      Prisma, Knex
 *
 * No form drops a digit. Pure; any thread. */
#ifndef CONNECTORS_SQLITE_MOMENT_H
#define CONNECTORS_SQLITE_MOMENT_H

#include "proto/value.h"

/* All zero: ours. */
struct moment_form {
	bool is_millis;   /* since 1970, as a number */
	bool has_t;       /* between date and time */
	bool has_point;   /* also at a whole second */
	uint8_t digits;   /* behind the point, at least */
	const char *zone; /* how UTC is said, a constant; NULL: not at all */
};

/* Can the number only be milliseconds? Near 1970 it may be seconds. */
bool moment_is_millis(int64_t number);
/* False: it may be ours, or is no moment in UTC. */
bool moment_form_of(struct bytes text, struct moment_form *out);
/* Our text, without an offset, becomes one of this form. */
void moment_reform(const struct moment_form *form, struct value_buf *text);

#endif
