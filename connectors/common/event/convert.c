#include "connectors/common/event/convert.h"

#include "base/base64.h"
#include "base/map.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"

/* Only schemas that are inferred from the data can become so many. */
enum { SCHEMAS_MAX = 100000 };

const char *const convert_encodings[] = {"json", "avro", "string", "bytes",
					 NULL};
const char *const convert_adjustments[] = {"none", "avro", "avro_unicode",
					   NULL};

static bool is_plain(const struct style_converter *c)
{
	return c->encoding == ENCODING_JSON && !c->has_schema;
}

bool event_needs_schemas(const struct event_maker *m)
{
	return m->transforms || !is_plain(&m->style.key) ||
	       !is_plain(&m->style.value);
}

const struct event_schema *event_schema(struct event_maker *m,
					struct bytes text)
{
	const size_t address_bytes = sizeof(struct event_schema *);
	struct event_schema *s;
	struct bytes known;

	if (!event_needs_schemas(m) || !text.len)
		return NULL;
	if (map_get(m->schemas, text, &known)) {
		memcpy(&s, known.data, address_bytes);
		return s;
	}
	if (map_count(m->schemas) == SCHEMAS_MAX)
		return NULL;
	s = arena_zero(&m->arena, 1, sizeof *s);
	s->text = (struct bytes){arena_copy(&m->arena, text.data, text.len),
				 text.len};
	s->index = map_count(m->schemas);
	if (schema_parse(s->text, &m->arena, &s->root, NULL))
		s = NULL;
	map_put(m->schemas, text,
		(struct bytes){(const uint8_t *)&s, address_bytes});
	return s;
}

void event_set_serializer(struct event_maker *m,
			  const struct event_serializer *serializer)
{
	m->serializer = *serializer;
}

/* -- StringConverter and ByteArrayConverter -------------------------------- */
static bool put_decoded(struct value_buf *b, struct bytes quoted)
{
	const size_t from = b->len;
	size_t len = 0;
	const bool is_base64 =
		quoted.data[0] == '"' &&
		base64_read((struct bytes){quoted.data + 1, quoted.len - 2},
			    put_room(b, quoted.len), &len);

	b->len = from + len;
	return is_base64;
}

static void put_decimal(struct value_buf *b, struct bytes quoted, int scale)
{
	struct value_buf unscaled = {0};

	put_decoded(&unscaled, quoted);
	put_decimal_text(b, value_buf_view(&unscaled), scale);
	value_buf_free(&unscaled);
}

static void put_java(struct value_buf *b, const struct schema *s,
		     struct bytes json);

static void put_java_members(struct value_buf *b, const struct schema *s,
			     struct bytes json)
{
	const bool is_struct = s->type == SCHEMA_STRUCT;
	struct json_walk w = json_walk(json);
	const char *separator = "";

	put_raw(b, is_struct ? "Struct{" : w.is_object ? "{" : "[");
	for (size_t i = 0; json_walk_next(&w); i++) {
		if (is_struct && (i >= s->n_children || w.value.data[0] == 'n'))
			continue;
		put_raw(b, separator);
		separator = is_struct ? "," : ", ";
		if (w.is_object) {
			json_unquote(w.name, b);
			put_char(b, '=');
		}
		put_java(b, &s->children[is_struct ? i : s->n_children - 1],
			 w.value);
	}
	put_char(b, w.is_object ? '}' : ']');
}

/* As Java's toString(), except that bytes stay in base64, for which Java prints
 * an address. */
static void put_java(struct value_buf *b, const struct schema *s,
		     struct bytes json)
{
	const char first = (char)json.data[0];

	if (first == '"' && schema_is_named(s, SCHEMA_DECIMAL))
		put_decimal(b, json, (int)schema_number(s, "scale", 0));
	else if (first == '"')
		json_unquote(json, b);
	else if ((first == '{' || first == '[') && s->type >= SCHEMA_ARRAY)
		put_java_members(b, s, json);
	else
		put_bytes(b, json);
}

static int put_binary(struct value_buf *b, const struct event_datum *d,
		      struct err *e)
{
	const enum schema_type type = d->schema->root.type;

	if (type == SCHEMA_STRING
		    ? json_unquote(d->json, b)
		    : type == SCHEMA_BYTES && put_decoded(b, d->json))
		return 0;
	return err_set(e, ERR_DATA,
		       "the message's %s is neither binary nor a string; "
		       "set %s to json or avro",
		       d->is_key ? "key" : "value",
		       d->is_key ? "key_encoding" : "encoding");
}

/* -- any converter --------------------------------------------------------- */
void convert_put_wrapped(struct value_buf *b, struct bytes schema,
			 struct bytes json)
{
	put_raw(b, "{\"schema\":");
	put_bytes(b, schema);
	put_raw(b, ",\"payload\":");
	put_bytes(b, json);
	put_char(b, '}');
}

static int convert(struct event_maker *m, const struct event_datum *d,
		   struct arena *arena, struct bytes *out, struct err *e)
{
	const struct style_converter *c =
		d->is_key ? &m->style.key : &m->style.value;
	struct value_buf *b = &m->converted;
	int rc = 0;

	if (!d->json.data || is_plain(c) ||
	    (c->encoding == ENCODING_AVRO && !m->serializer.write))
		return 0;
	if (!d->schema)
		return err_set(
			e, ERR_DATA,
			"the message's %s has no usable schema: it is nested too deeply, "
			"or the task has seen %d distinct schemas; "
			"use JSON without schemas",
			d->is_key ? "key" : "value", SCHEMAS_MAX);
	b->len = 0;
	if (c->encoding == ENCODING_JSON)
		convert_put_wrapped(b, d->schema->text, d->json);
	else if (d->json.data[0] == 'n')
		*out = (struct bytes){0};
	else if (c->encoding == ENCODING_AVRO)
		rc = m->serializer.write(m->serializer.ctx, d, b, e);
	else if (c->encoding == ENCODING_BYTES)
		rc = put_binary(b, d, e);
	else
		put_java(b, &d->schema->root, d->json);
	if (rc == 0 && out->data)
		*out = maker_take(b, arena);
	return rc;
}

int event_convert(struct event_maker *m, struct event_message *message,
		  struct arena *arena, struct err *e)
{
	if (!event_needs_schemas(m))
		return 0;
	const struct event_datum key = {
		message->topic, true, message->key_schema, message->key, false};
	const struct event_datum value = {message->topic, false,
					  message->value_schema, message->value,
					  message->is_inferred};
	const int rc = convert(m, &key, arena, &message->key, e);

	return rc ? rc : convert(m, &value, arena, &message->value, e);
}
