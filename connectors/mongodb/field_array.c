/* Between a BSON array and the text of a PostgreSQL array. */
#include "connectors/mongodb/field.h"

#include <strings.h>

#include "connectors/common/event/put.h"
#include "connectors/common/value/text.h"
#include "connectors/mongodb/element.h"
#include "proto/decimal.h"

#define NULL_WORD "NULL"

enum { DIMENSIONS_MAX = 6, ARENA_BYTES = 256 };

enum value_type mongodb_element_of(const char *declared)
{
	static const struct {
		const char *name;
		enum value_type type;
	} arrays[] = {
		{"text[]", VALUE_TEXT},
		{"integer[]", VALUE_INT64},
		{"f32[]", VALUE_F32},
		{"f64[]", VALUE_F64},
		{"decimal[]", VALUE_DECIMAL},
		{"bool[]", VALUE_BOOL},
		{"uuid[]", VALUE_UUID},
		{"bytes[]", VALUE_BYTES},
		{"date[]", VALUE_DATE},
		{"datetime[]", VALUE_DATETIME},
		{"timestamp[]", VALUE_TIMESTAMP},
	};

	for (size_t i = 0; i < sizeof arrays / sizeof arrays[0]; i++)
		if (strcmp(arrays[i].name, declared) == 0)
			return arrays[i].type;
	return 0;
}

static struct mongodb_field element_field(const struct mongodb_field *f)
{
	struct mongodb_field element = *f;

	element.type = f->element;
	element.storage = MONGODB_STORAGE_DEFAULT;
	return element;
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

static bool put_value(const struct mongodb_field *f, const bson_iter_t *it,
		      struct arena *arena, struct value_buf *out)
{
	struct value v = mongodb_field_read(f, it, arena);
	struct value_buf text = {0};

	if (v.state != VALUE_SET) {
		put_raw(out, NULL_WORD);
		return v.state == VALUE_NULL;
	}
	if (v.type == VALUE_DECIMAL && f->limit && f->limit->has_scale) {
		const struct bytes exact = v.bytes;

		v.bytes = mongodb_rescale(exact, f->limit->scale, arena);
		if (decimal_compare(exact, v.bytes) != 0)
			return false;
	}
	const bool is_valid = value_to_text(&v, &text, NULL) == 0;

	put_element(out, value_buf_view(&text));
	value_buf_free(&text);
	return is_valid;
}

static bool put_array(const struct mongodb_field *f, const bson_iter_t *array,
		      int depth, struct arena *arena, struct value_buf *out)
{
	bson_iter_t it;

	if (depth == DIMENSIONS_MAX || !bson_iter_recurse(array, &it))
		return false;
	put_char(out, '{');
	for (size_t i = 0; bson_iter_next(&it); i++) {
		if (i)
			put_char(out, ',');
		if (BSON_ITER_HOLDS_ARRAY(&it)
			    ? !put_array(f, &it, depth + 1, arena, out)
			    : !put_value(f, &it, arena, out))
			return false;
	}
	put_char(out, '}');
	return !it.err_off;
}

struct value mongodb_array_read(const struct mongodb_field *f,
				const bson_iter_t *array, struct arena *arena)
{
	const struct mongodb_field element = element_field(f);
	struct value_buf text = {0};

	if (!put_array(&element, array, 0, arena, &text)) {
		value_buf_free(&text);
		return value_unread(
			"an element of the array does not fit the type of the column's elements; "
			"correct the document, or use a JSON column");
	}
	return (struct value){.state = VALUE_SET,
			      .type = f->type,
			      .bytes = value_buf_end(&text, arena)};
}

/* Reads the element at *at, and stops at the delimiter after it or at `end`. */
static struct value take_element(const uint8_t **at, const uint8_t *end,
				 struct value_buf *text)
{
	const bool is_quoted = **at == '"';
	const uint8_t *p = *at + is_quoted;

	for (; p < end && (is_quoted ? *p != '"' : *p != ',' && *p != '}');
	     p++) {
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

struct array_parser {
	struct mongodb_field element;
	const uint8_t *at, *end;
	struct arena arena;
};

static bool append_element(struct array_parser *p, const char *name,
			   bson_t *array)
{
	struct value_buf text = {0};
	struct value v = take_element(&p->at, p->end, &text);
	const bool is_valid =
		v.state == VALUE_NULL
			? BSON_APPEND_NULL(array, name)
			: !text_to_value(p->element.type, v.bytes, &p->arena,
					 &v, NULL) &&
				  !mongodb_field_append(&p->element, &v, name,
							array, NULL);

	value_buf_free(&text);
	return is_valid;
}

static bool append_array(struct array_parser *p, int depth, const char *name,
			 bson_t *out)
{
	bson_t array = BSON_INITIALIZER;
	bool is_valid = depth < DIMENSIONS_MAX && *p->at++ == '{';

	for (uint32_t i = 0; is_valid && p->at < p->end && *p->at != '}'; i++) {
		is_valid =
			*p->at == '{'
				? append_array(p, depth + 1, ELEMENT_INDEX(i),
					       &array)
				: append_element(p, ELEMENT_INDEX(i), &array);
		p->at += p->at < p->end && *p->at == ',';
	}
	is_valid = is_valid && p->at < p->end &&
		   BSON_APPEND_ARRAY(out, name, &array);
	p->at += is_valid;
	bson_destroy(&array);
	return is_valid;
}

bool mongodb_array_append(const struct mongodb_field *f, struct bytes text,
			  const char *name, bson_t *out)
{
	if (!text.len)
		return false;
	struct array_parser p = {.element = element_field(f),
				 .at = text.data,
				 .end = text.data + text.len};

	arena_init(&p.arena, ARENA_BYTES);
	const bool is_valid = append_array(&p, 0, name, out);

	arena_free(&p.arena);
	return is_valid;
}
