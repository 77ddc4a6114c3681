#include "connectors/common/event/document.h"

#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

#define JSON_STRING                                                      \
	"{\"type\":\"string\",\"optional\":true,\"name\":\"io.debezium." \
	"data.Json\",\"version\":1,\"field\":"
#define STREAM "io.debezium.connector.mongodb.changestream."

const char document_images_schema[] =
	JSON_STRING "\"before\"}," JSON_STRING "\"after\"},";
/* clang-format off */
const char document_update_schema[] =
	"{\"type\":\"struct\",\"fields\":["
	"{\"type\":\"array\","
	"\"items\":{\"type\":\"string\",\"optional\":false},"
	"\"optional\":true,\"field\":\"removedFields\"},"
	JSON_STRING "\"updatedFields\"},"
	"{\"type\":\"array\",\"items\":{\"type\":\"struct\",\"fields\":["
	"{\"type\":\"string\",\"optional\":false,\"field\":\"field\"},"
	"{\"type\":\"int32\",\"optional\":false,\"field\":\"size\"}],"
	"\"optional\":false,\"name\":\"" STREAM "truncatedarray\","
	"\"version\":1},"
	"\"optional\":true,\"field\":\"truncatedArrays\"}],"
	"\"optional\":true,\"name\":\"" STREAM "updatedescription\","
	"\"version\":1,\"field\":\"updateDescription\"},";
/* clang-format on */

static bool is_declared(const struct event_form *f, const char *type)
{
	return f->origin.native && strcmp(f->origin.native, type) == 0 &&
	       f->type == VALUE_JSON;
}

struct document_forms document_find(struct event_form *forms, size_t n)
{
	if (n < 2 || forms[0].type != VALUE_TEXT ||
	    !is_declared(&forms[1], "strict_document"))
		return (struct document_forms){0};
	forms[0].label = bytes_of_text("\"id\":");
	return (struct document_forms){
		.id = &forms[0],
		.body = &forms[1],
		.update = n > 2 && is_declared(&forms[2], "update_description")
				  ? &forms[2]
				  : NULL};
}

/* Empty if the row does not have it. */
static struct bytes text_of(const struct event_form *f,
			    const struct apply_row *row, bool is_before)
{
	const struct value *v = NULL;

	if (f && is_before && row->old)
		v = &row->old[f->field];
	else if (f && !is_before && f->field < row->change.n_values)
		v = &row->values[f->field];
	return v && v->state == VALUE_SET && v->type == VALUE_JSON
		       ? v->bytes
		       : (struct bytes){0};
}

void document_put_image(struct value_buf *b, const struct document_forms *d,
			const struct apply_row *row, bool is_before)
{
	const struct bytes text = text_of(d->body, row, is_before);

	if (text.len)
		put_string(b, text);
	else
		put_raw(b, "null");
}

void document_put_update(struct value_buf *b, const struct document_forms *d,
			 const struct apply_row *row)
{
	const struct bytes json = text_of(d->update, row, false);

	put_bytes(b, json.len ? json : bytes_of_text("null"));
}

/* -- plain JSON ------------------------------------------------------------ */
static bool is_name(struct bytes name, const char *quoted)
{
	return bytes_compare(name, bytes_of_text(quoted)) == 0;
}

static struct bytes unquote(struct bytes quoted, struct arena *arena)
{
	struct value_buf text = {0};

	if (quoted.len && quoted.data[0] == '"')
		(void)json_unquote(quoted, &text);
	return value_buf_end(&text, arena);
}

static bool put_long(struct value_buf *b, struct bytes quoted,
		     struct arena *arena)
{
	int64_t n;

	if (text_read_i64(unquote(quoted, arena), &n))
		return false;
	put_i64(b, n);
	return true;
}

static bool put_date_ms(struct value_buf *b, struct bytes date,
			struct arena *arena)
{
	int64_t n;

	if (date.data[0] == '{')
		return put_long(b, json_walk_member(date, "\"$numberLong\""),
				arena);
	if (text_read_timestamp(unquote(date, arena), &n) == 0)
		n /= 1000;
	else if (text_read_i64(date, &n))
		return false;
	put_i64(b, n);
	return true;
}

/* False: the object, whose first member is at w, is an ordinary one. */
static bool put_typed(struct value_buf *b, struct bytes object,
		      const struct json_walk *w, struct arena *arena)
{
	static const char *const strings[] = {
		"\"$oid\"",  "\"$numberDecimal\"", "\"$numberDouble\"",
		"\"$code\"", "\"$symbol\"",        "\"$binary\""};
	const struct bytes base64 = json_walk_member(w->value, "\"base64\"");
	const struct bytes options = json_walk_member(object, "\"$options\"");
	int64_t seconds;

	for (size_t i = 0; i < sizeof strings / sizeof strings[0]; i++)
		if (is_name(w->name, strings[i])) {
			document_put_plain(b, base64.len ? base64 : w->value,
					   arena);
			return true;
		}
	if (is_name(w->name, "\"$numberLong\""))
		return put_long(b, w->value, arena);
	if (is_name(w->name, "\"$date\""))
		return put_date_ms(b, w->value, arena);
	if (is_name(w->name, "\"$timestamp\"") &&
	    text_read_i64(json_walk_member(w->value, "\"t\""), &seconds) == 0) {
		put_i64(b, (uint32_t)seconds * INT64_C(1000));
		return true;
	}
	if (!is_name(w->name, "\"$regex\"") || !options.len)
		return false;
	put_raw(b, "{\"regex\":");
	document_put_plain(b, w->value, arena);
	put_raw(b, ",\"options\":");
	document_put_plain(b, options, arena);
	put_char(b, '}');
	return true;
}

static void put_members(struct value_buf *b, struct bytes json,
			struct arena *arena)
{
	size_t n = 0;

	for (struct json_walk w = json_walk(json); json_walk_next(&w);) {
		put_raw(b, n++ ? "," : "");
		if (w.is_object) {
			put_string(b, unquote(w.name, arena));
			put_char(b, ':');
		}
		document_put_plain(b, w.value, arena);
	}
}

void document_put_plain(struct value_buf *b, struct bytes json,
			struct arena *arena)
{
	const uint8_t first = json.len ? json.data[0] : 0;

	if (first == '"') {
		put_string(b, unquote(json, arena));
		return;
	}
	if (first != '{' && first != '[') {
		put_bytes(b, first ? json : bytes_of_text("null"));
		return;
	}
	struct json_walk w = json_walk(json);

	if (first == '{' && json_walk_next(&w) && w.name.data[1] == '$' &&
	    put_typed(b, json, &w, arena))
		return;
	put_char(b, (char)first);
	put_members(b, json, arena);
	put_char(b, first == '{' ? '}' : ']');
}

/* The changed fields of an update whose document is not known. */
static void put_changed(struct value_buf *b, struct bytes update,
			struct arena *arena)
{
	const struct bytes updated =
		unquote(json_walk_member(update, "\"updatedFields\""), arena);
	const struct bytes removed =
		json_walk_member(update, "\"removedFields\"");

	if (updated.len > strlen("{}")) {
		put_members(b, updated, arena);
		put_char(b, ',');
	}
	if (!removed.len || removed.data[0] != '[')
		return;
	for (struct json_walk w = json_walk(removed); json_walk_next(&w);) {
		put_bytes(b, w.value);
		put_raw(b, ":null,");
	}
}

void document_put_fields(struct value_buf *b, const struct document_forms *d,
			 const struct apply_row *row, struct bytes id,
			 struct arena *arena)
{
	const struct bytes body =
		text_of(d->body, row, row->change.op == CHANGE_DELETE);

	if (body.len) {
		put_members(b, body, arena);
		return;
	}
	put_changed(b, text_of(d->update, row, false), arena);
	put_raw(b, "\"_id\":");
	document_put_plain(b, id, arena);
}
