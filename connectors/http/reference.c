#include "connectors/http/reference.h"

#include <string.h>

#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/http/path.h"

static const char NOT_AN_ID[] =
	"the reference is not an ID; "
	"set the field's `path` to the ID, and use `many` and `item` for a list";

static bool is_none(const struct api_field *f, struct bytes json)
{
	return json.data[0] == 'n' || json.data[0] == 'f' ||
	       bytes_compare(json, bytes_of_text("\"\"")) == 0 ||
	       (f->clear && bytes_compare(json, bytes_of_text(f->clear)) == 0);
}

static struct value read_list(const struct api_field *f, struct bytes json,
			      struct arena *arena)
{
	struct value_buf out = {0};
	bool is_valid = json.data[0] == '[';

	if (!is_valid)
		return value_unread(NOT_AN_ID);
	value_buf_put(&out, "[", 1);
	for (struct json_walk w = json_walk(json); json_walk_next(&w);) {
		const char *path =
			w.value.data[0] == '{' ? f->reference.item : NULL;
		struct bytes id = {0};

		is_valid &= path_text(w.value, path, arena, &id);
		value_buf_put(&out, ",", out.len > 1);
		json_quote(&out, id, JSON_STYLE_SHORT);
	}
	value_buf_put(&out, "]", 1);
	const struct bytes list = value_buf_end(&out, arena);

	return is_valid ? (struct value){.state = VALUE_SET,
					 .type = VALUE_JSON,
					 .bytes = list}
			: value_unread(NOT_AN_ID);
}

struct value reference_from_json(const struct api_field *f, struct bytes json,
				 struct arena *arena)
{
	struct value v = {.state = VALUE_SET, .type = VALUE_TEXT};

	if (is_none(f, json))
		return (struct value){.state = VALUE_NULL};
	if (f->reference.is_many)
		return read_list(f, json, arena);
	return path_text(json, NULL, arena, &v.bytes) ? v
						      : value_unread(NOT_AN_ID);
}

static void put_id(struct value_buf *out, const struct api_field *f,
		   struct bytes id)
{
	int64_t number;

	if (f->reference.is_number && !f->is_quoted &&
	    text_read_i64(id, &number) == 0)
		value_buf_put(out, id.data, id.len);
	else
		json_quote(out, id, JSON_STYLE_SHORT);
}

void reference_to_json(struct value_buf *out, const struct api_field *f,
		       const struct value *v, struct arena *arena)
{
	/* `to` may be given with the same text as the path. */
	const char *item = f->to == f->path ? f->reference.item : NULL;
	const char *comma = "";

	if (!f->reference.is_many) {
		put_id(out, f, v->bytes);
		return;
	}
	value_buf_put(out, "[", 1);
	for (struct json_walk w = json_walk(v->bytes); json_walk_next(&w);) {
		struct value_buf id = {0};
		struct bytes text = {0};

		(void)path_text(w.value, NULL, arena, &text);
		put_id(&id, f, text);
		value_buf_put(out, comma, strlen(comma));
		path_put(out, (struct bytes){0}, item,
			 value_buf_end(&id, arena));
		comma = ",";
	}
	value_buf_put(out, "]", 1);
}
