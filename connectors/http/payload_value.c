#include "connectors/http/payload.h"

#include <stdlib.h>

#include "base/base64.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "proto/calendar.h"

/* RFC 3339 has the years 0001 to 9999. */
enum { DAY_FIRST = -719162, DAY_END = 2932897, DATE_LEN = 10 };

static void put_base64(struct value_buf *out, struct bytes b)
{
	char *text = mem_alloc(base64_len(b.len) + 1);

	base64_write(b, text);
	value_buf_put(out, text, base64_len(b.len));
	free(text);
}

static const char *put_moment(struct value_buf *out, const struct value *v)
{
	int64_t unit = v->type == VALUE_DATE ? 1 : CALENDAR_DAY_US;

	if (v->i64 < DAY_FIRST * unit || v->i64 >= DAY_END * unit)
		return "a date outside the years 1 to 9999";
	if (v->type == VALUE_DATE) {
		(void)text_write_date(out, v->i64);
		return NULL;
	}
	(void)text_write_datetime(out, v->i64);
	out->data[DATE_LEN] = 'T';
	if (v->type == VALUE_TIMESTAMP)
		value_buf_put(out, "Z", 1);
	return NULL;
}

/* Into an empty buffer. Returns what the value is, if it has no text. */
static const char *put_plain(struct value_buf *out, const struct value *v)
{
	if (v->state != VALUE_SET)
		return "a value that is invalid for its type";
	switch (v->type) {
	case VALUE_BOOL:
		value_buf_set(out,
			      bytes_of_text(v->boolean ? "true" : "false"));
		return NULL;
	case VALUE_BYTES:
		put_base64(out, v->bytes);
		return NULL;
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return put_moment(out, v);
	case VALUE_CARGO:
		return "a value that is too large to be sent";
	default:
		if (value_to_text(v, out, NULL) ||
		    !text_is_utf8(value_buf_view(out)))
			return "text that is not valid UTF-8";
		return NULL;
	}
}

int payload_value(struct value_buf *out, const struct value *v, bool is_quoted,
		  const char *name, struct err *e)
{
	if (v->state == VALUE_NULL) {
		value_buf_put(out, "null", 4);
		return 0;
	}
	struct value_buf room = {0};
	const char *flaw = put_plain(&room, v);
	struct bytes text = value_buf_view(&room);
	bool is_json = v->type == VALUE_JSON;
	bool is_bare = v->type >= VALUE_BOOL && v->type <= VALUE_F64;

	if (!flaw && (is_json || is_bare) && !json_walk_whole(text, &text))
		flaw = is_json ? "text that is not valid JSON"
			       : "NaN or infinity";
	if (!flaw && (is_json || (is_bare && !is_quoted)))
		value_buf_put(out, text.data, text.len);
	else if (!flaw)
		json_quote(out, text, JSON_STYLE_SHORT);
	value_buf_free(&room);
	return flaw ? err_set(e, ERR_DATA,
			      "%s contains %s, which cannot be sent as JSON; "
			      "correct it in the source, or convert it with a rule on the field",
			      name, flaw)
		    : 0;
}

struct bytes payload_key(const struct value *key, struct arena *arena)
{
	struct value_buf text = {0};

	if (put_plain(&text, key))
		text.len = 0;
	return value_buf_end(&text, arena);
}

const char *payload_token(const uint8_t token[16], struct arena *arena)
{
	struct value_buf text = {0};

	text_write_uuid(&text, token);
	value_buf_put(&text, "", 1);
	return (const char *)value_buf_end(&text, arena).data;
}

static bool is_object(struct bytes json)
{
	return json.len && json.data[0] == '{';
}

/* Both in their quotes, where one letter has several spellings. */
static bool is_same_name(struct bytes a, struct bytes b)
{
	if (!memchr(a.data, '\\', a.len) && !memchr(b.data, '\\', b.len))
		return bytes_compare(a, b) == 0;

	struct value_buf x = {0}, y = {0};
	bool is_same =
		json_unquote(a, &x) && json_unquote(b, &y) &&
		bytes_compare(value_buf_view(&x), value_buf_view(&y)) == 0;
	value_buf_free(&x);
	value_buf_free(&y);
	return is_same;
}

/* Empty: it has none of this name. */
static struct bytes member_of(struct bytes object, struct bytes name)
{
	for (struct json_walk w = json_walk(object); json_walk_next(&w);)
		if (is_same_name(w.name, name))
			return w.value;
	return (struct bytes){0};
}

static void put_member(struct value_buf *out, struct bytes name,
		       struct bytes value)
{
	value_buf_put(out, ",", out->len > 1);
	value_buf_put(out, name.data, name.len);
	value_buf_put(out, ":", 1);
	value_buf_put(out, value.data, value.len);
}

struct bytes payload_merge(struct bytes base, struct bytes over,
			   struct arena *arena)
{
	struct value_buf out = {0};

	if (!is_object(base) || !is_object(over))
		return over.len ? over : base;
	value_buf_put(&out, "{", 1);
	for (struct json_walk w = json_walk(base); json_walk_next(&w);)
		put_member(
			&out, w.name,
			payload_merge(w.value, member_of(over, w.name), arena));
	for (struct json_walk w = json_walk(over); json_walk_next(&w);)
		if (!member_of(base, w.name).len)
			put_member(&out, w.name, w.value);
	value_buf_put(&out, "}", 1);
	return value_buf_end(&out, arena);
}
