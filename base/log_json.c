/* The JSON of base/log.h. All values are texts: one key has a figure in one
 * event and a name in another, and a store that takes a member's type from its
 * first line would refuse the second. */
#include <stdbool.h>
#include <string.h>

#include "base/log_text.h"

/* How a line ends that is cut between two members, or within a value. */
#define CUT_MEMBER ",\"cut\":\"yes\"}"
static const char cut_value[] = "...\"" CUT_MEMBER;

struct object {
	char *text;
	size_t len;
	size_t room; /* cut_value fits behind it */
};

struct pair {
	const char *key, *value, *value_end;
	size_t key_len;
	bool is_escaped; /* the value stood between quotes */
	const char *next;
};

/* -- reading --------------------------------------------------------------- */
/* 0: no key stands there. */
static size_t key_len(const char *at)
{
	size_t len = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789_");

	return at[len] == '=' ? len : 0;
}

/* The key that follows the blanks at `at`, or the end of the line; NULL if
 * something else does. */
static const char *next_key(const char *at)
{
	const char *behind = at + strspn(at, " ");

	return !*behind || (behind > at && key_len(behind)) ? behind : NULL;
}

/* The end of the line, if that was cut. */
static const char *closing_quote(const char *at)
{
	for (; *at && *at != '"'; at++)
		at += *at == '\\' && at[1];
	return at;
}

/* A value that should have been quoted reaches up to the next key. */
static struct pair read_pair(const char *at)
{
	struct pair p = {.key = at, .key_len = key_len(at)};

	p.value = p.value_end = at + p.key_len + (p.key_len > 0);
	if (*p.value == '"') {
		p.value_end = closing_quote(p.value + 1);
		p.next = next_key(p.value_end + (*p.value_end == '"'));
		p.is_escaped = p.next != NULL;
		p.value += p.is_escaped;
	}
	while (!p.next && !(p.next = next_key(p.value_end)))
		p.value_end++;
	return p;
}

/* Of an escape as log_quote makes them; 0: none stands there. */
static size_t escape_len(const char *at)
{
	if (at[0] != '\\' || !at[1])
		return 0;
	if (strchr("\"\\bfnrt", at[1]))
		return 2;
	const bool is_control = strncmp(at, "\\u00", 4) == 0 &&
				strspn(at + 4, "0123456789abcdef") >= 2;
	return is_control || strncmp(at, "\\ufffd", 6) == 0 ? 6 : 0;
}

/* -- writing --------------------------------------------------------------- */
static bool put(struct object *o, const char *text, size_t len)
{
	if (o->len + len > o->room)
		return false;
	memcpy(o->text + o->len, text, len);
	o->len += len;
	return true;
}

/* Is what stands from `first` on, `"key`, the name of an earlier member? */
static bool is_repeated(const struct object *o, size_t first)
{
	const size_t len = o->len - first;

	for (size_t i = 1; i + len + 2 <= first; i++)
		if (memcmp(o->text + i, o->text + first, len) == 0 &&
		    memcmp(o->text + i + len, "\":", 2) == 0 &&
		    (i == 1 || o->text[i - 1] == ','))
			return true;
	return false;
}

/* All up to the value, or nothing. */
static bool put_key(struct object *o, const struct pair *p)
{
	const size_t before = o->len;
	bool fits =
		put(o, before ? ",\"" : "{\"", 2) && put(o, p->key, p->key_len);

	while (fits && is_repeated(o, before + 1))
		fits = put(o, "_", 1);
	if (fits && put(o, "\":\"", 3))
		return true;
	o->len = before;
	return false;
}

/* With its closing quote; else as many whole characters as fit. */
static bool put_value(struct object *o, const struct pair *p)
{
	for (const char *at = p->value; at < p->value_end;) {
		char piece[LOG_PIECE_MAX];
		const size_t len = p->is_escaped ? escape_len(at) : 0;
		const size_t covered = len ? len : log_quote_piece(at, piece);

		if (!(len ? put(o, at, len) : put(o, piece, strlen(piece))))
			return false;
		at += covered;
	}
	return put(o, "\"", 1);
}

size_t log_json(const char *line, char *out, size_t cap)
{
	struct object o = {.text = out, .room = cap - strlen(cut_value)};
	const char *end = NULL;

	while (!end) {
		const struct pair p = read_pair(line);

		line = p.next;
		if (!put_key(&o, &p))
			end = CUT_MEMBER;
		else if (!put_value(&o, &p))
			end = cut_value;
		else if (!*line)
			end = "}";
	}
	o.room = cap;
	put(&o, end, strlen(end));
	return o.len;
}
