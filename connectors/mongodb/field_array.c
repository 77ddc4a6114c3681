/* Between a BSON array and the text of a one-dimensional PostgreSQL array. */
#include "connectors/mongodb/field.h"

#include <strings.h>

#include "connectors/event/put.h"
#include "connectors/text.h"

#define NULL_WORD "NULL"

static struct mongodb_field element_field(const struct mongodb_field *f)
{
	return (struct mongodb_field){
		.name = f->name,
		.type = f->storage == MONGODB_STORAGE_TEXT_ARRAY ? VALUE_TEXT
								 : VALUE_INT64,
		.is_reversible = f->is_reversible};
}

static bool is_null_word(struct bytes text)
{
	return text.len == strlen(NULL_WORD) &&
	       strncasecmp((const char *)text.data, NULL_WORD, text.len) == 0;
}

/* Quotes exactly what PostgreSQL quotes, because the texts are compared. */
static void put_element(struct value_buf *out, struct bytes text)
{
	bool is_quoted = text.len == 0 || is_null_word(text);

	for (size_t i = 0; i < text.len; i++)
		is_quoted |= strchr("\"\\{}, \t\n\r\v\f", text.data[i]) != NULL;
	if (is_quoted)
		put_char(out, '"');
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] == '"' || text.data[i] == '\\')
			put_char(out, '\\');
		put_char(out, (char)text.data[i]);
	}
	if (is_quoted)
		put_char(out, '"');
}

struct value mongodb_array_read(const struct mongodb_field *f,
				const bson_iter_t *array, struct arena *arena)
{
	const struct mongodb_field element = element_field(f);
	struct value v = {.state = VALUE_NULL};
	struct value_buf text = {0};
	bson_iter_t it;

	if (!bson_iter_recurse(array, &it))
		return value_unread("the document is not valid BSON");
	put_char(&text, '{');
	for (size_t i = 0; v.state != VALUE_UNREAD && bson_iter_next(&it);
	     i++) {
		if (i)
			put_char(&text, ',');
		v = mongodb_field_read(&element, &it, arena);
		if (v.state != VALUE_SET)
			put_raw(&text, NULL_WORD);
		else if (v.type == VALUE_INT64)
			put_i64(&text, v.i64);
		else
			put_element(&text, v.bytes);
	}
	put_char(&text, '}');
	if (v.state == VALUE_UNREAD || it.err_off) {
		value_buf_free(&text);
		return value_unread("an element of the array does not have the "
				    "type of the column's elements; correct "
				    "the document, or use a JSON column");
	}
	return (struct value){.state = VALUE_SET,
			      .type = f->type,
			      .bytes = value_buf_end(&text, arena)};
}

/* Reads the element at *at, and stops at the comma after it or at `end`. */
static struct value take_element(const uint8_t **at, const uint8_t *end,
				 struct value_buf *text)
{
	const bool is_quoted = **at == '"';
	const uint8_t *p = *at + is_quoted;

	for (; p < end && *p != (is_quoted ? '"' : ','); p++) {
		p += *p == '\\' && p + 1 < end;
		put_char(text, (char)*p);
	}
	*at = p + (is_quoted && p < end);
	if (!is_quoted && is_null_word(value_buf_view(text)))
		return (struct value){.state = VALUE_NULL};
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_TEXT,
			      .bytes = value_buf_view(text)};
}

static bool append_element(const struct mongodb_field *element, struct value v,
			   bson_t *array, uint32_t place)
{
	const char *name;
	char digits[16];

	bson_uint32_to_string(place, &name, digits, sizeof digits);
	if (v.state == VALUE_NULL)
		return BSON_APPEND_NULL(array, name);
	v.type = element->type;
	if (v.type == VALUE_INT64 && text_read_i64(v.bytes, &v.i64))
		return false;
	return mongodb_field_append(element, &v, name, array, NULL) == 0;
}

bool mongodb_array_append(const struct mongodb_field *f, struct bytes text,
			  const char *name, bson_t *out)
{
	if (text.len < 2 || text.data[0] != '{' || text.data[1] == '{')
		return false;
	const struct mongodb_field element = element_field(f);
	const uint8_t *at = text.data + 1, *end = text.data + text.len - 1;
	bson_t array = BSON_INITIALIZER;
	bool is_valid = true;

	for (uint32_t i = 0; is_valid && at < end; i++) {
		struct value_buf one = {0};

		is_valid = append_element(
			&element, take_element(&at, end, &one), &array, i);
		value_buf_free(&one);
		at += at < end;
	}
	is_valid = is_valid && BSON_APPEND_ARRAY(out, name, &array);
	bson_destroy(&array);
	return is_valid;
}
