/* Dead letters that no target rejected: Synod holds them for an operator's
 * approval. Held deletes of earlier releases have no code of their own, so they
 * are recognized by their text, and these phrases must not change. */
#ifndef PROTO_HELD_H
#define PROTO_HELD_H

#include <string.h>

#include "base/err.h"
#include "proto/value.h"

#define HELD_DELETES_TEXT " would be deleted within an hour (max_deletes); "
#define HELD_CLEARS_TEXT " would be cleared within an hour (max_clears); "
/* The text of a held clearing starts with the column's name and this. */
#define HELD_COLUMN_END ": more than "
#define HELD_CLEARS_FORMAT                                      \
	"%.200s" HELD_COLUMN_END "%llu values" HELD_CLEARS_TEXT \
	"use synodctl dlq replay --held clears to clear them, " \
	"or restore the values at the source"

/* The numbers are part of the admin protocol. */
enum held_kind {
	HELD_NONE,
	HELD_DELETES,
	HELD_CLEARS,
	HELD_QUESTIONS,
	HELD__N
};

static inline const char *held_name(enum held_kind kind)
{
	static const char *const names[HELD__N] = {"", "deletes", "clears",
						   "questions"};

	return names[kind];
}

static inline enum held_kind held_kind_of(int code, const char *text)
{
	if (code != ERR_DATA)
		return code == ERR_UNKNOWN_FATE ? HELD_QUESTIONS : HELD_NONE;
	if (strstr(text, HELD_DELETES_TEXT))
		return HELD_DELETES;
	return strstr(text, HELD_CLEARS_TEXT) ? HELD_CLEARS : HELD_NONE;
}

static inline bool held_names_column(const char *text, const char *column)
{
	const size_t len = strlen(column);

	return strncmp(text, column, len) == 0 &&
	       strncmp(text + len, HELD_COLUMN_END, strlen(HELD_COLUMN_END)) ==
		       0;
}

/* NULL, an empty text or an empty list. */
static inline bool held_is_empty(const struct value *v)
{
	if (v->state != VALUE_SET)
		return v->state == VALUE_NULL;
	return (v->type == VALUE_TEXT && v->bytes.len == 0) ||
	       (v->type == VALUE_JSON &&
		!bytes_compare(v->bytes, bytes_of_text("[]")));
}

#endif
