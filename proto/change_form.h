/* What who writes changes and who reads them agree on: flags, and which op has
 * what. */
#ifndef PROTO_CHANGE_FORM_H
#define PROTO_CHANGE_FORM_H

#include "proto/change.h"

/* Beside the op in its byte. */
enum {
	FLAG_INSERT = 0x10,
	FLAG_KEY_CHANGED = 0x20,
	FLAG_BEFORE = 0x40,
	FLAG_EARLY = 0x80,
	FLAGS = FLAG_INSERT | FLAG_KEY_CHANGED | FLAG_BEFORE | FLAG_EARLY
};
_Static_assert((int)CHANGE__N <= (int)FLAG_INSERT,
	       "ops and flags share a byte");

/* Beside the kind in the first byte of a transaction. */
enum { FLAG_TIMES = 0x10 };
_Static_assert((int)TXN__N <= (int)FLAG_TIMES, "kind and flag share a byte");

/* Code, field and text; a message may stand behind them. */
enum { UNREAD_VALUES = 3 };

static inline bool is_whole(enum change_op op)
{
	return op == CHANGE_PUT || op == CHANGE_READ;
}

/* These say it all with their key. So does a DELETE, unless its table has no
 * key (proto/keyless.h). */
static inline bool is_bare(enum change_op op)
{
	return op == CHANGE_TRUNCATE || op == CHANGE_ABSENT;
}

static inline bool may_have_before(enum change_op op)
{
	return op == CHANGE_PUT || op == CHANGE_PATCH;
}

static inline bool has_no_key(enum change_op op)
{
	return op == CHANGE_TRUNCATE || op == CHANGE_SPAN;
}

static inline bool may_be_early(enum change_op op)
{
	return op == CHANGE_PATCH || op == CHANGE_MOVE || op == CHANGE_DELETE;
}

#endif
