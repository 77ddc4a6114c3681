#include "connectors/common/event/outbox_payload.h"

#include <math.h>

#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

enum {
	DEPTH_MAX = 64,
	FIELDS_MAX = 10000, /* of one struct */
	/* Each object of an array gets a null for the others' members. */
	GROWTH_MAX = 16,
	GROWTH_BYTES = 1 << 20,
};

/* Numbers are in the order in which they widen. */
enum type {
	TYPE_NONE, /* no value was seen */
	TYPE_NULL,
	TYPE_INT32,
	TYPE_INT64,
	TYPE_DOUBLE,
	TYPE_BOOLEAN,
	TYPE_STRING,
	TYPE_ARRAY,
	TYPE_STRUCT,
	TYPE_BAD,
};

/* What all values at one path have in common. */
struct payload_shape {
	enum type type;
	const char *name; /* of a field */
	struct payload_shape
		*first; /* the fields of a struct; the items of an array */
	struct payload_shape *next;
	struct payload_shape
		*last_found; /* members mostly come in the same order */
	size_t n_fields;
	struct bytes value; /* of a field, in the object being written */
};

struct expansion {
	const struct payload_style *style;
	struct arena *arena;
	struct value_buf b, text;
	size_t bytes_max;
};

static bool is_number(enum type t)
{
	return t >= TYPE_INT32 && t <= TYPE_DOUBLE;
}

static enum type type_of(struct bytes json)
{
	int64_t n = 0;
	double d = 0;

	switch (json.data[0]) {
	case '{':
		return TYPE_STRUCT;
	case '[':
		return TYPE_ARRAY;
	case '"':
		return TYPE_STRING;
	case 'n':
		return TYPE_NULL;
	case 't':
	case 'f':
		return TYPE_BOOLEAN;
	default:
		break;
	}
	if (text_read_i64(json, &n) == 0)
		return n >= INT32_MIN && n <= INT32_MAX ? TYPE_INT32
							: TYPE_INT64;
	/* A longer integer would lose digits as a double. */
	if (!memchr(json.data, '.', json.len) &&
	    !memchr(json.data, 'e', json.len) &&
	    !memchr(json.data, 'E', json.len))
		return TYPE_BAD;
	return text_read_f64(json, &d) == 0 && isfinite(d) ? TYPE_DOUBLE
							   : TYPE_BAD;
}

/* Finds or adds the field. NULL: the name is unusable, or there are too many.
 */
static struct payload_shape *
field_of(struct expansion *x, struct payload_shape *s, struct bytes quoted)
{
	struct payload_shape *f = s->last_found, **tail = &s->first;

	x->text.len = 0;
	if (!json_unquote(quoted, &x->text))
		return NULL;
	put_char(&x->text, 0);
	const char *name = (const char *)x->text.data;
	if (strlen(name) + 1 != x->text.len)
		return NULL;
	if (f && f->next && strcmp(f->next->name, name) == 0)
		return s->last_found = f->next;
	while (*tail && strcmp((*tail)->name, name) != 0)
		tail = &(*tail)->next;
	if (!*tail && s->n_fields++ < FIELDS_MAX) {
		*tail = arena_zero(x->arena, 1, sizeof **tail);
		(*tail)->name = arena_strdup(x->arena, name);
	}
	return s->last_found = *tail;
}

static bool widen(struct payload_shape *s, enum type t)
{
	if (t == TYPE_BAD)
		return false;
	if (s->type <= TYPE_NULL || (is_number(s->type) && is_number(t))) {
		s->type = t > s->type ? t : s->type;
		return true;
	}
	return t == TYPE_NULL || t == s->type;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most DEPTH_MAX deep. */
static bool infer(struct expansion *x, struct payload_shape *s,
		  struct bytes json, int depth)
{
	const enum type type = type_of(json);
	enum type item_type = TYPE_NULL;

	if (!widen(s, type) || depth > DEPTH_MAX)
		return false;
	if (type != TYPE_ARRAY && type != TYPE_STRUCT)
		return true;
	if (type == TYPE_ARRAY && !s->first)
		s->first = arena_zero(x->arena, 1, sizeof *s->first);
	for (struct json_walk w = json_walk(json); json_walk_next(&w);) {
		struct payload_shape *below =
			w.is_object ? field_of(x, s, w.name) : s->first;
		const enum type t = w.is_object ? TYPE_NULL : type_of(w.value);

		/* Debezium does not widen the numbers of one array. */
		if (t != TYPE_NULL && item_type != TYPE_NULL && t != item_type)
			return false;
		item_type = t == TYPE_NULL ? item_type : t;
		if (!below || !infer(x, below, w.value, depth + 1))
			return false;
	}
	return true;
}

/* False: its values do not reveal a type, and the style omits such fields. */
static bool has_type(const struct expansion *x, const struct payload_shape *s)
{
	if (s->type == TYPE_NULL)
		return x->style->keeps_nulls;
	return s->type != TYPE_ARRAY || s->first->type != TYPE_NONE ||
	       x->style->keeps_empty_arrays;
}

static const char *label_of(const struct expansion *x,
			    const struct payload_shape *f)
{
	return schema_adjust_field(f->name, x->style->field_names, x->arena);
}

/* -- the value ------------------------------------------------------------- */
static bool put_json(struct expansion *x, struct payload_shape *s,
		     struct bytes json);

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the shape. */
static bool put_object(struct expansion *x, struct payload_shape *s,
		       struct bytes json)
{
	char separator = '{';

	for (struct payload_shape *f = s->first; f; f = f->next)
		f->value = bytes_of_text("null");
	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		field_of(x, s, w.name)->value = w.value;
	for (struct payload_shape *f = s->first; f; f = f->next) {
		if (!has_type(x, f))
			continue;
		put_char(&x->b, separator);
		separator = ',';
		put_text(&x->b, label_of(x, f));
		put_char(&x->b, ':');
		if (!put_json(x, f, f->value))
			return false;
	}
	put_raw(&x->b, separator == '{' ? "{}" : "}");
	return x->b.len <= x->bytes_max;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the shape. */
static bool put_array(struct expansion *x, struct payload_shape *s,
		      struct bytes json)
{
	char separator = '[';

	for (struct json_walk w = json_walk(json); json_walk_next(&w);) {
		put_char(&x->b, separator);
		separator = ',';
		if (!has_type(x, s->first) || !put_json(x, s->first, w.value))
			return false;
	}
	put_raw(&x->b, separator == '[' ? "[]" : "]");
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the shape. */
static bool put_json(struct expansion *x, struct payload_shape *s,
		     struct bytes json)
{
	int64_t n = 0;
	double d = 0;

	if (json.data[0] == 'n' || s->type == TYPE_BOOLEAN) {
		put_bytes(&x->b, json);
	} else if (s->type == TYPE_STRING) {
		x->text.len = 0;
		return json_unquote(json, &x->text) &&
		       put_string(&x->b, value_buf_view(&x->text));
	} else if (s->type == TYPE_DOUBLE) {
		(void)text_read_f64(json, &d);
		put_real(&x->b, d, false);
	} else if (is_number(s->type)) {
		(void)text_read_i64(json, &n);
		put_i64(&x->b, n);
	} else {
		return s->type == TYPE_ARRAY ? put_array(x, s, json)
					     : put_object(x, s, json);
	}
	return true;
}

/* -- the schema ------------------------------------------------------------ */
static const char *path_of(const struct expansion *x, const char *above,
			   const char *name)
{
	struct value_buf b = {0};

	put_raw(&b, above ? above : "");
	put_raw(&b, above ? "." : "");
	put_raw(&b, name);
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, x->arena).data;
}

/* Without the closing brace. A struct is named by its path, which Debezium
 * drops at an array of arrays. False: it is too long.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the shape. */
static bool put_schema(struct expansion *x, const struct payload_shape *s,
		       const char *path)
{
	static const char *const names[] = {"string", "bytes",  "int32",
					    "int64",  "double", "boolean",
					    "string", "array",  "struct"};
	const char *separator = "";
	struct value_buf *b = &x->b;

	put_raw(b, "{\"type\":");
	put_text(b, names[s->type]);
	if (s->type == TYPE_ARRAY) {
		put_raw(b, ",\"items\":");
		if (!put_schema(x, s->first,
				s->first->type == TYPE_STRUCT ? path : NULL))
			return false;
		put_char(b, '}');
	}
	put_raw(b, s->type == TYPE_STRUCT ? ",\"fields\":[" : "");
	for (const struct payload_shape *f = s->type == TYPE_STRUCT ? s->first
								    : NULL;
	     f; f = f->next) {
		if (!has_type(x, f))
			continue;
		const char *label = label_of(x, f);
		put_raw(b, separator);
		separator = ",";
		if (!put_schema(x, f,
				f->type >= TYPE_ARRAY ? path_of(x, path, label)
						      : NULL))
			return false;
		put_raw(b, ",\"field\":");
		put_text(b, label);
		put_char(b, '}');
	}
	put_raw(b, s->type == TYPE_STRUCT ? "]" : "");
	put_raw(b, ",\"optional\":true");
	if (s->type == TYPE_STRUCT && path) {
		put_raw(b, ",\"name\":");
		put_text(b, schema_adjust_name(path, x->style->schema_names,
					       x->arena));
	}
	return b->len <= x->bytes_max;
}

bool payload_expand(struct bytes text, const struct payload_style *style,
		    struct arena *arena, struct payload *out)
{
	struct expansion x = {.style = style,
			      .arena = arena,
			      .bytes_max =
				      GROWTH_MAX * text.len + GROWTH_BYTES};
	struct payload p = {0};
	struct payload_shape root = {0};
	bool is_expanded =
		text.len && (text.data[0] == '{' || text.data[0] == '[') &&
		json_walk_whole(text, &text) && infer(&x, &root, text, 0) &&
		has_type(&x, &root) && put_json(&x, &root, text);

	if (is_expanded)
		p.json = value_buf_end(&x.b, arena);
	if (is_expanded && style->wants_schema) {
		is_expanded = put_schema(&x, &root, style->name);
		p.schema = value_buf_end(&x.b, arena);
	}
	if (is_expanded)
		*out = p;
	value_buf_free(&x.b);
	value_buf_free(&x.text);
	return is_expanded;
}
