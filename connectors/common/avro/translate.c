#include "connectors/common/avro/translate.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "connectors/common/event/put.h"

#define UNNAMED "io.confluent.connect.avro.ConnectDefault"
#define CONNECT "org.apache.kafka.connect.data."

enum { DEFAULT_PRECISION = 64, ARENA_BYTES = 1024 };

/* A record is defined once, and referred to by name afterward. */
struct avro_record {
	const struct schema *schema;
	const char *name;
};

struct avro_translation {
	struct value_buf *b;
	struct arena arena;
	struct avro_record *records;
	size_t n_records, cap, n_unnamed;
	struct bytes space; /* the enclosing namespace */
	struct err *e;
};

static const char *const type_names[SCHEMA__N] = {
	"boolean", "int",    "int",   "int",   "long", "float",
	"double",  "string", "bytes", "array", "map",  "record"};

static int put_type(struct avro_translation *t, const struct schema *s);

/* Java's Avro accepts any letter, so only ASCII is checked. */
static bool is_name(const char *name)
{
	for (const char *at = name; *at; at++)
		if ((uint8_t)*at < 0x80 && !isalnum((uint8_t)*at) && *at != '_')
			return false;
	return name[0] && !isdigit((uint8_t)name[0]);
}

/* -- properties ------------------------------------------------------------ */
/* Avro writes each byte as the character with that code. */
static void put_latin1(struct avro_translation *t, struct bytes quoted)
{
	uint8_t *raw = arena_alloc(&t->arena, quoted.len);
	struct value_buf text = {0};
	size_t len = 0;

	base64_read((struct bytes){quoted.data + 1, quoted.len - 2}, raw, &len);
	for (size_t i = 0; i < len; i++) {
		if (raw[i] >= 0x80)
			put_char(&text, (char)(0xc0 | raw[i] >> 6));
		put_char(&text,
			 (char)(raw[i] & (raw[i] >= 0x80 ? 0xbf : 0xff)));
	}
	put_string(t->b, value_buf_end(&text, &t->arena));
}

static void put_default(struct avro_translation *t, const struct schema *s)
{
	if (s->type == SCHEMA_BYTES && s->preset.data[0] == '"')
		put_latin1(t, s->preset);
	else
		put_bytes(t->b, s->preset);
}

static void put_property(struct avro_translation *t, const char *name,
			 struct bytes json)
{
	if (!json.len)
		return;
	put_char(t->b, ',');
	put_text(t->b, name);
	put_char(t->b, ':');
	put_bytes(t->b, json);
}

static const char *find_logical_type(const struct schema *s)
{
	static const char *const names[][2] = {
		{SCHEMA_DECIMAL, "\"decimal\""},
		{CONNECT "Date", "\"date\""},
		{CONNECT "Time", "\"time-millis\""},
		{CONNECT "Timestamp", "\"timestamp-millis\""}};

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (schema_is_named(s, names[i][0]))
			return names[i][1];
	return "";
}

static void put_properties(struct avro_translation *t, const struct schema *s)
{
	if (schema_is_named(s, SCHEMA_DECIMAL)) {
		put_raw(t->b, ",\"scale\":");
		put_i64(t->b, schema_number(s, "scale", 0));
		put_raw(t->b, ",\"precision\":");
		put_i64(t->b, schema_number(s, "connect.decimal.precision",
					    DEFAULT_PRECISION));
	}
	put_property(t, "connect.doc", s->doc);
	put_property(t, "connect.version", s->version);
	put_property(t, "connect.parameters", s->parameters);
	if (!translate_has_null_first(s)) {
		put_raw(t->b, ",\"connect.default\":");
		put_default(t, s);
	}
	if (s->name) {
		put_raw(t->b, ",\"connect.name\":");
		put_text(t->b, s->name);
	}
	if (s->type == SCHEMA_INT8 || s->type == SCHEMA_INT16)
		put_property(t, "connect.type",
			     bytes_of_text(s->type == SCHEMA_INT8
						   ? "\"int8\""
						   : "\"int16\""));
	put_property(t, "logicalType", bytes_of_text(find_logical_type(s)));
}

/* -- records --------------------------------------------------------------- */
static bool is_same_text(const char *a, const char *b)
{
	return a && b ? strcmp(a, b) == 0 : a == b;
}

/* Whether either is optional does not matter. */
static bool is_same(const struct schema *a, const struct schema *b)
{
	if (a->type != b->type || a->n_children != b->n_children ||
	    !is_same_text(a->name, b->name) ||
	    bytes_compare(a->parameters, b->parameters) != 0)
		return false;
	for (size_t i = 0; i < a->n_children; i++) {
		const struct schema *x = &a->children[i], *y = &b->children[i];

		if (x->is_optional != y->is_optional ||
		    !is_same_text(x->field, y->field) ||
		    bytes_compare(x->preset, y->preset) != 0 || !is_same(x, y))
			return false;
	}
	return true;
}

static const struct avro_record *find_record(const struct avro_translation *t,
					     const struct schema *s)
{
	for (size_t i = 0; i < t->n_records; i++)
		if (s->name ? strcmp(s->name, t->records[i].name) == 0
			    : is_same(s, t->records[i].schema))
			return &t->records[i];
	return NULL;
}

static const char *add_record(struct avro_translation *t,
			      const struct schema *s)
{
	char text[sizeof UNNAMED + 20] = UNNAMED;

	if (!s->name && ++t->n_unnamed > 1)
		snprintf(text, sizeof text, UNNAMED "%zu", t->n_unnamed);
	t->records =
		mem_room(t->records, t->n_records, &t->cap, sizeof *t->records);
	t->records[t->n_records] = (struct avro_record){
		s, s->name ? s->name : arena_strdup(&t->arena, text)};
	return t->records[t->n_records++].name;
}

static int put_field(struct avro_translation *t, const struct schema *record,
		     const struct schema *f)
{
	if (!f->field[0])
		return err_set(
			t->e, ERR_DATA,
			"a field has an empty name, which Avro does not allow; "
			"correct it in the source");
	if (!is_name(f->field))
		return err_set(t->e, ERR_DATA,
			       "'%.100s' is not a valid Avro field name; "
			       "set field_names: avro on the connection",
			       f->field);
	for (const struct schema *other = record->children; other < f; other++)
		if (strcmp(other->field, f->field) == 0)
			return err_set(
				t->e, ERR_DATA,
				"two fields have the Avro name '%.100s'; "
				"set field_names: avro_unicode on the connection, or leave one column out",
				f->field);
	put_raw(t->b, f == record->children ? "{\"name\":" : ",{\"name\":");
	put_text(t->b, f->field);
	put_raw(t->b, ",\"type\":");
	if (put_type(t, f))
		return ERR_DATA;
	if (translate_has_null_first(f)) {
		put_raw(t->b, f->is_optional ? ",\"default\":null}" : "}");
		return 0;
	}
	put_raw(t->b, ",\"default\":");
	put_default(t, f);
	put_char(t->b, '}');
	return 0;
}

static int put_record(struct avro_translation *t, const struct schema *s)
{
	const struct avro_record *known = find_record(t, s);
	const char *name = known ? known->name : add_record(t, s);
	const char *dot = strrchr(name, '.'), *last = dot ? dot + 1 : name;
	const struct bytes outer = t->space;
	const struct bytes space = {(const uint8_t *)name,
				    dot ? (size_t)(dot - name) : 0};
	const bool is_inside = bytes_compare(space, outer) == 0;

	if (!is_name(last) || (known && !is_same(s, known->schema)))
		return err_set(
			t->e, ERR_DATA,
			"'%.200s' is not a valid Avro record name, or names two different records; "
			"set schema_names: avro or avro_unicode on the connection",
			name);
	if (known) {
		put_text(t->b, is_inside ? last : name);
		return 0;
	}
	put_raw(t->b, "{\"type\":\"record\",\"name\":");
	put_text(t->b, last);
	if (!is_inside) {
		put_raw(t->b, ",\"namespace\":");
		put_string(t->b, space);
	}
	put_raw(t->b, ",\"fields\":[");
	t->space = space;
	for (size_t i = 0; i < s->n_children; i++)
		if (put_field(t, s, &s->children[i]))
			return ERR_DATA;
	t->space = outer;
	put_char(t->b, ']');
	put_properties(t, s);
	put_char(t->b, '}');
	return 0;
}

/* -- any type -------------------------------------------------------------- */
static int put_required(struct avro_translation *t, const struct schema *s)
{
	const size_t from = t->b->len;

	if (s->type == SCHEMA_STRUCT)
		return put_record(t, s);
	if (s->type == SCHEMA_MAP && (s->children[0].type != SCHEMA_STRING ||
				      s->children[0].is_optional))
		return err_set(t->e, ERR_DATA,
			       "the keys of an Avro map must be strings");
	put_raw(t->b, "{\"type\":");
	put_text(t->b, type_names[s->type]);
	const size_t plain_len = t->b->len;

	if (s->n_children) {
		put_raw(t->b,
			s->type == SCHEMA_MAP ? ",\"values\":" : ",\"items\":");
		if (put_type(t, &s->children[s->n_children - 1]))
			return ERR_DATA;
	}
	put_properties(t, s);
	if (t->b->len > plain_len) {
		put_char(t->b, '}');
		return 0;
	}
	/* A type without properties is written as its name alone. */
	t->b->len = from;
	put_text(t->b, type_names[s->type]);
	return 0;
}

static int put_type(struct avro_translation *t, const struct schema *s)
{
	if (!s->is_optional)
		return put_required(t, s);
	put_raw(t->b, translate_has_null_first(s) ? "[\"null\"," : "[");
	const int rc = put_required(t, s);

	put_raw(t->b, translate_has_null_first(s) ? "]" : ",\"null\"]");
	return rc;
}

int translate_schema(const struct schema *s, struct value_buf *out,
		     struct err *e)
{
	struct avro_translation t = {
		.b = out, .space = bytes_of_text(""), .e = e};

	arena_init(&t.arena, ARENA_BYTES);
	const int rc = put_type(&t, s);

	arena_free(&t.arena);
	free(t.records);
	return rc;
}

const char *translate_record_name(const struct schema *s)
{
	if (s->type != SCHEMA_STRUCT || s->is_optional)
		return NULL;
	return s->name ? s->name : UNNAMED;
}
