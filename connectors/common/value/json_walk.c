#include "connectors/common/value/json_walk.h"

#include "connectors/common/value/json.h"

static void skip_blanks(struct text_scan *s)
{
	while (text_scan_is(s, ' ') || text_scan_is(s, '\n') ||
	       text_scan_is(s, '\t') || text_scan_is(s, '\r'))
		continue;
}

static bool skip_word(struct text_scan *s, const char *word)
{
	while (*word && text_scan_is(s, *word))
		word++;
	return !*word;
}

static bool skip_text(struct text_scan *s)
{
	if (!text_scan_is(s, '"'))
		return false;
	for (;;) {
		const size_t n = json_plain_len(s->at, s->left);

		s->at += n;
		s->left -= n;
		if (!text_scan_is(s, '\\'))
			return text_scan_is(s, '"');
		if (text_scan_is_end(s) || *s->at < 0x20)
			return false;
		s->at++;
		s->left--;
	}
}

static bool skip_number(struct text_scan *s)
{
	(void)text_scan_is(s, '-');
	struct bytes whole = text_scan_digits(s);
	if (whole.len == 0 || (whole.len > 1 && whole.data[0] == '0'))
		return false;
	if (text_scan_is(s, '.') && text_scan_digits(s).len == 0)
		return false;
	if (!text_scan_is(s, 'e') && !text_scan_is(s, 'E'))
		return true;
	if (!text_scan_is(s, '-'))
		(void)text_scan_is(s, '+');
	return text_scan_digits(s).len > 0;
}

static bool skip_many(struct text_scan *s, int depth)
{
	struct json_walk w = json_walk((struct bytes){s->at, s->left});

	w.depth = depth + 1;
	while (json_walk_next(&w))
		continue;
	*s = w.rest;
	return !w.is_bad;
}

static bool skip_value(struct text_scan *s, int depth)
{
	if (text_scan_is_end(s) || depth >= JSON_DEPTH_MAX)
		return false;
	switch (*s->at) {
	case '{':
	case '[':
		return skip_many(s, depth);
	case '"':
		return skip_text(s);
	case 't':
		return skip_word(s, "true");
	case 'f':
		return skip_word(s, "false");
	case 'n':
		return skip_word(s, "null");
	default:
		return skip_number(s);
	}
}

static bool take_value(struct text_scan *s, int depth, struct bytes *out)
{
	skip_blanks(s);
	const uint8_t *from = s->at;
	if (!skip_value(s, depth))
		return false;
	*out = (struct bytes){from, (size_t)(s->at - from)};
	skip_blanks(s);
	return true;
}

bool json_walk_whole(struct bytes text, struct bytes *out)
{
	struct text_scan s = text_scan(text);
	struct bytes value;

	if (!take_value(&s, 0, &value) || !text_scan_is_end(&s))
		return false;
	*out = value;
	return true;
}

struct json_walk json_walk(struct bytes many)
{
	return (struct json_walk){.rest = {many.data + 1, many.len - 1},
				  .is_object = many.data[0] == '{'};
}

static bool take_member_name(struct json_walk *w)
{
	return take_value(&w->rest, w->depth, &w->name) &&
	       w->name.data[0] == '"' && text_scan_is(&w->rest, ':');
}

bool json_walk_next(struct json_walk *w)
{
	bool is_first = w->value.len == 0;

	skip_blanks(&w->rest);
	if (text_scan_is(&w->rest, w->is_object ? '}' : ']'))
		return false;
	w->is_bad = (!is_first && !text_scan_is(&w->rest, ',')) ||
		    (w->is_object && !take_member_name(w)) ||
		    !take_value(&w->rest, w->depth, &w->value);
	return !w->is_bad;
}

struct bytes json_walk_member(struct bytes object, const char *quoted_name)
{
	if (!object.len || object.data[0] != '{')
		return (struct bytes){0};
	for (struct json_walk w = json_walk(object); json_walk_next(&w);)
		if (bytes_compare(w.name, bytes_of_text(quoted_name)) == 0)
			return w.value;
	return (struct bytes){0};
}
