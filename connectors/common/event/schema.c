#include "connectors/common/event/schema.h"

#include <ctype.h>
#include <stdio.h>

#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

static const char *const type_names[SCHEMA__N] = {
	"boolean", "int8",   "int16", "int32", "int64", "float",
	"double",  "string", "bytes", "array", "map",   "struct"};

/* Is the JSON text that string, written without escapes? */
static bool is_string(struct bytes json, const char *text)
{
	const size_t len = strlen(text);

	return json.len == len + 2 && json.data[0] == '"' &&
	       memcmp(json.data + 1, text, len) == 0;
}

static const char *unquote(struct bytes json, struct arena *arena)
{
	struct value_buf b = {0};

	json_unquote(json, &b);
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, arena).data;
}

static bool parse_node(struct bytes text, struct arena *arena,
		       struct schema *s);

static bool parse_fields(struct bytes list, struct arena *arena,
			 struct schema *s)
{
	size_t n = 0;

	if (!list.len || list.data[0] != '[')
		return false;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		n++;
	s->children = arena_zero(arena, n, sizeof *s->children);
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		struct schema *field = &s->children[s->n_children++];

		if (!parse_node(w.value, arena, field) || !field->field)
			return false;
	}
	return true;
}

static void take_member(const struct json_walk *w, struct arena *arena,
			struct schema *s)
{
	if (w->value.data[0] == 'n')
		return;
	if (is_string(w->name, "type")) {
		for (unsigned i = 0; i < SCHEMA__N; i++)
			if (is_string(w->value, type_names[i]))
				s->type = i;
	} else if (is_string(w->name, "optional")) {
		s->is_optional = w->value.data[0] == 't';
	} else if (is_string(w->name, "name")) {
		s->name = unquote(w->value, arena);
	} else if (is_string(w->name, "field")) {
		s->label = w->value;
		s->field = unquote(w->value, arena);
	} else if (is_string(w->name, "version")) {
		s->version = w->value;
	} else if (is_string(w->name, "doc")) {
		s->doc = w->value;
	} else if (is_string(w->name, "default")) {
		s->preset = w->value;
	} else if (is_string(w->name, "parameters") &&
		   w->value.data[0] == '{') {
		s->parameters = w->value;
	}
}

static bool parse_node(struct bytes text, struct arena *arena, struct schema *s)
{
	struct bytes inner[2] = {0};

	*s = (struct schema){.type = SCHEMA__N};
	if (!text.len || text.data[0] != '{')
		return false;
	for (struct json_walk w = json_walk(text); json_walk_next(&w);)
		if (is_string(w.name, "fields") || is_string(w.name, "items") ||
		    is_string(w.name, "keys"))
			inner[0] = w.value;
		else if (is_string(w.name, "values"))
			inner[1] = w.value;
		else
			take_member(&w, arena, s);
	if (s->type == SCHEMA_STRUCT)
		return parse_fields(inner[0], arena, s);
	s->n_children = s->type == SCHEMA_MAP ? 2 : s->type == SCHEMA_ARRAY;
	s->children = arena_zero(arena, s->n_children, sizeof *s->children);
	for (size_t i = 0; i < s->n_children; i++)
		if (!parse_node(inner[i], arena, &s->children[i]))
			return false;
	return s->type != SCHEMA__N;
}

int schema_parse(struct bytes text, struct arena *arena, struct schema *out,
		 struct err *e)
{
	struct schema s;

	if (!json_walk_whole(text, &text) || !parse_node(text, arena, &s))
		return err_set(
			e, ERR_DATA,
			"the message's Connect schema is malformed, or nested too deeply");
	*out = s;
	return 0;
}

static void put_if_set(struct value_buf *b, const char *head, struct bytes json)
{
	put_raw(b, json.len ? head : "");
	put_bytes(b, json);
}

void schema_put(struct value_buf *b, const struct schema *s)
{
	put_raw(b, "{\"type\":");
	put_text(b, type_names[s->type]);
	put_raw(b, s->type == SCHEMA_STRUCT ? ",\"fields\":[" : "");
	for (size_t i = 0; i < s->n_children; i++) {
		if (s->type == SCHEMA_STRUCT)
			put_raw(b, i ? "," : "");
		else if (s->type == SCHEMA_MAP)
			put_raw(b, i ? ",\"values\":" : ",\"keys\":");
		else
			put_raw(b, ",\"items\":");
		schema_put(b, &s->children[i]);
	}
	put_raw(b, s->type == SCHEMA_STRUCT ? "]" : "");
	put_raw(b,
		s->is_optional ? ",\"optional\":true" : ",\"optional\":false");
	if (s->name) {
		put_raw(b, ",\"name\":");
		put_text(b, s->name);
	}
	put_if_set(b, ",\"version\":", s->version);
	put_if_set(b, ",\"doc\":", s->doc);
	put_if_set(b, ",\"parameters\":", s->parameters);
	put_if_set(b, ",\"default\":", s->preset);
	if (s->field) {
		put_raw(b, ",\"field\":");
		put_text(b, s->field);
	}
	put_char(b, '}');
}

bool schema_is_named(const struct schema *s, const char *name)
{
	return s->name && strcmp(s->name, name) == 0;
}

int64_t schema_number(const struct schema *s, const char *parameter,
		      int64_t otherwise)
{
	int64_t n = otherwise;

	if (!s->parameters.len)
		return n;
	for (struct json_walk w = json_walk(s->parameters); json_walk_next(&w);)
		if (is_string(w.name, parameter) && w.value.data[0] == '"' &&
		    text_read_i64(
			    (struct bytes){w.value.data + 1, w.value.len - 2},
			    &n))
			return otherwise;
	return n;
}

/* -- names ----------------------------------------------------------------- */
/* Steps over one UTF-8 character. */
static uint32_t next_character(const char **text)
{
	uint32_t c = (uint8_t) * (*text)++;
	int n_more = c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : c >= 0xc0;

	if (n_more)
		c &= 0x3fU >> n_more;
	for (; n_more && (**text & 0xc0) == 0x80; n_more--)
		c = c << 6 | ((uint8_t) * (*text)++ & 0x3fU);
	return c;
}

/* Java replaces each UTF-16 code unit. */
static void put_replacement(struct value_buf *b, uint32_t c,
			    enum schema_adjustment how)
{
	char text[sizeof "_u12345678"];

	if (c > 0xffff) {
		put_replacement(b, 0xd800 + ((c - 0x10000) >> 10 & 0x3ff), how);
		c = 0xdc00 + (c & 0x3ff);
	}
	snprintf(text, sizeof text, "_u%s%x", c < 0x100 ? "00" : "", c);
	put_raw(b, how == SCHEMA_ADJUST_AVRO ? "_" : text);
}

static const char *adjust(const char *name, enum schema_adjustment how,
			  bool allows_dots, struct arena *arena)
{
	struct value_buf b = {0};

	if (how == SCHEMA_ADJUST_NONE)
		return name;
	for (const char *at = name; *at;) {
		/* Debezium overlooks a digit after a dot, which Avro rejects.
		 */
		const bool is_first =
			at == name ||
			(allows_dots && at[-1] == '.' && isdigit((uint8_t)*at));
		const uint32_t c = next_character(&at);
		const bool is_digit = c >= '0' && c <= '9';

		if (is_digit && is_first && how == SCHEMA_ADJUST_AVRO)
			put_char(&b, '_');
		/* With avro_unicode, _ is the escape character. */
		if ((c < 0x80 && isalpha((int)c)) ||
		    (is_digit && (!is_first || how == SCHEMA_ADJUST_AVRO)) ||
		    (c == '.' && allows_dots && !is_first))
			put_char(&b, (char)c);
		else
			put_replacement(&b, c, how);
	}
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, arena).data;
}

const char *schema_adjust_name(const char *name, enum schema_adjustment how,
			       struct arena *arena)
{
	return adjust(name, how, true, arena);
}

const char *schema_adjust_field(const char *name, enum schema_adjustment how,
				struct arena *arena)
{
	return adjust(name, how, false, arena);
}
