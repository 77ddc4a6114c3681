/* A raw value (VALUE_RAW) does not conform to its column's type: a zero date in
 * MariaDB, a text in a date column of SQLite, or a 2 in a tinyint(1). It is
 * replicated as it is stored. A database of the same type accepts it, and a raw
 * integer fits an integer column of any database. All other targets reject the
 * row.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_VALUE_RAW_VALUE_H
#define CONNECTORS_COMMON_VALUE_RAW_VALUE_H

#include "base/arena.h"
#include "connectors/common/value/native_type.h"
#include "proto/value.h"

/* What it is there. */
enum raw_value_form {
	RAW_VALUE_TEXT =
		't', /* bytes that the system calls a text: UTF-8 or not */
	RAW_VALUE_INTEGER = 'i',
	RAW_VALUE_REAL = 'r',
	RAW_VALUE_BYTES = 'b'
};

struct raw_value {
	enum native_kind kind;
	enum raw_value_form form;
	struct bytes body; /* borrowed */
};

/* Copies the body into arena. */
void raw_value_make(const struct raw_value *odd, struct arena *arena,
		    struct value *out);
/* A date of MariaDB with zeros for a year, month or day ("0000-00-00"), as a
 * column of that type has it. False: the text is none. */
bool raw_value_read_date(enum value_type type, struct bytes text,
			 struct arena *arena, struct value *out);
/* Of a value that is VALUE_RAW; kind is NATIVE_NONE when no system of today
 * has such ones. */
struct raw_value raw_value_of(const struct value *v);
/* Is it a text that is not valid UTF-8? Of any value. */
bool raw_value_is_bad_text(const struct value *v);
#define RAW_VALUE_BAD_TEXT               \
	"the value is not valid UTF-8; " \
	"correct it in the source, or convert it with an expression on the field"
/* ERR_DATA: a column of that kind of system cannot hold it, and why.
 * has_integers: it is one of whole numbers. */
int raw_value_check(const struct value *v, enum native_kind kind,
		    bool has_integers, struct err *e);

/* May a side of that kind have a row of this key? One with a raw value of
 * another kind of system it refuses. */
bool raw_value_may_be_key(struct bytes key, enum native_kind kind);

#endif
