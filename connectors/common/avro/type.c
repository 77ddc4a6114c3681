#include "connectors/common/avro/type.h"

#include "base/map.h"
#include "connectors/common/avro/json.h"
#include "connectors/common/event/put.h"
#include "connectors/common/ingest/cell.h"
#include "connectors/common/value/text.h"

enum {
	ARENA_BYTES = 8192,
	/* Records can repeat and recur, so their expansion is limited. Times in
	 * the fields that are left out are read as if there were no schema. */
	CONNECT_DEPTH_MAX = 8,
	CONNECT_BYTES_MAX = 1 << 20,
};

static const char *const base_names[TYPE_UNION] = {
	"null",   "boolean", "int", "long",   "float", "double", "bytes",
	"string", "array",   "map", "record", "enum",  "fixed"};

static const struct {
	const char *name;
	enum type_base base;
	enum type_logical logical;
	int64_t unit_ns;
	size_t size;
} logicals[] = {
	{"decimal", TYPE_BYTES, LOGICAL_DECIMAL, 0, 0},
	{"decimal", TYPE_FIXED, LOGICAL_DECIMAL, 0, 0},
	{"big-decimal", TYPE_BYTES, LOGICAL_BIG_DECIMAL, 0, 0},
	{"uuid", TYPE_FIXED, LOGICAL_UUID, 0, 16},
	{"duration", TYPE_FIXED, LOGICAL_DURATION, 0, 12},
	{"date", TYPE_INT, LOGICAL_DATE, 0, 0},
	{"time-millis", TYPE_INT, LOGICAL_TIME, 1000000, 0},
	{"time-micros", TYPE_LONG, LOGICAL_TIME, 1000, 0},
	{"timestamp-millis", TYPE_LONG, LOGICAL_TIMESTAMP, 1000000, 0},
	{"timestamp-micros", TYPE_LONG, LOGICAL_TIMESTAMP, 1000, 0},
	{"timestamp-nanos", TYPE_LONG, LOGICAL_TIMESTAMP, 1, 0},
	{"local-timestamp-millis", TYPE_LONG, LOGICAL_LOCAL_TIMESTAMP, 1000000,
	 0},
	{"local-timestamp-micros", TYPE_LONG, LOGICAL_LOCAL_TIMESTAMP, 1000, 0},
	{"local-timestamp-nanos", TYPE_LONG, LOGICAL_LOCAL_TIMESTAMP, 1, 0},
};

struct parser {
	struct type_scope *scope;
	const char *space; /* the enclosing namespace */
	int depth;
	struct err *e;
};

static const struct avro_type *parse(struct parser p, struct bytes json);

void type_scope_init(struct type_scope *scope)
{
	arena_init(&scope->arena, ARENA_BYTES);
	scope->names = map_new();
}

void type_scope_clear(struct type_scope *scope)
{
	arena_free(&scope->arena);
	map_free(scope->names);
	scope->names = NULL;
}

static const struct avro_type *fail(const struct parser *p, const char *what,
				    struct bytes json)
{
	err_set(p->e, ERR_DATA, "%s: %.*s", what,
		json.len < 80 ? (int)json.len : 80,
		json.len ? (const char *)json.data : "");
	return NULL;
}

/* -- names ----------------------------------------------------------------- */
static const char *qualify(const struct parser *p, const char *name)
{
	struct value_buf b = {0};

	if (strchr(name, '.') || !p->space[0])
		return name + (name[0] == '.');
	put_raw(&b, p->space);
	put_char(&b, '.');
	put_raw(&b, name);
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, &p->scope->arena).data;
}

static const struct avro_type *find_named(const struct parser *p,
					  struct bytes json)
{
	const char *name = json_string(json, &p->scope->arena);
	const struct avro_type *t;
	struct bytes address;

	if (!name || (!map_get(p->scope->names, bytes_of_text(qualify(p, name)),
			       &address) &&
		      !map_get(p->scope->names, bytes_of_text(name), &address)))
		return fail(p, "unknown type", json);
	memcpy(&t, address.data, address.len);
	return t;
}

/* Also enters the type's namespace. */
static bool define(struct parser *p, struct bytes json,
		   const struct avro_type *t)
{
	struct arena *arena = &p->scope->arena;
	const char *name = json_string(json_member(json, "name"), arena);
	const char *space = json_string(json_member(json, "namespace"), arena);

	if (!name)
		return fail(p, "a type has no name", json);
	if (space)
		p->space = space;
	name = qualify(p, name);
	const char *dot = strrchr(name, '.');

	p->space = arena_text(arena, name, dot ? (size_t)(dot - name) : 0);
	map_put(p->scope->names, bytes_of_text(name),
		(struct bytes){(const uint8_t *)&t,
			       sizeof(struct avro_type *)});
	return true;
}

/* -- types ----------------------------------------------------------------- */
static bool parse_label(const struct parser *p, struct bytes json,
			struct bytes *out)
{
	const char *name = json_string(json, &p->scope->arena);
	struct value_buf b = {0};

	if (!name)
		return fail(p, "a field or symbol has no name", json);
	put_text(&b, name);
	*out = value_buf_end(&b, &p->scope->arena);
	return true;
}

static bool parse_members(const struct parser *p, struct bytes list,
			  struct avro_type *t)
{
	const bool is_record = t->base == TYPE_RECORD;
	size_t n = 0;

	if (!json_is_array(list))
		return fail(p, "the fields or symbols are not a list", list);
	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		n++;
	t->members = arena_zero(&p->scope->arena, n, sizeof *t->members);
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		struct type_member *m = &t->members[t->n_members++];

		if (t->base != TYPE_UNION &&
		    !parse_label(p,
				 is_record ? json_member(w.value, "name")
					   : w.value,
				 &m->label))
			return false;
		if (t->base == TYPE_ENUM)
			continue;
		m->type = parse(*p, is_record ? json_member(w.value, "type")
					      : w.value);
		if (!m->type)
			return false;
	}
	return true;
}

/* As the specification says, an unknown or invalid logical type is ignored. */
static void parse_properties(struct bytes json, struct avro_type *t)
{
	const struct bytes name = json_member(json, "logicalType");
	const struct bytes scale = json_member(json, "scale");

	t->connect_name = json_member(json, "connect.name");
	t->connect_parameters = json_member(json, "connect.parameters");
	for (size_t i = 0; i < sizeof logicals / sizeof logicals[0]; i++) {
		if (logicals[i].base != t->base ||
		    !json_is_string(name, logicals[i].name) ||
		    (logicals[i].size && logicals[i].size != t->size))
			continue;
		t->logical = logicals[i].logical;
		t->unit_ns = logicals[i].unit_ns;
	}
	if (t->logical == LOGICAL_DECIMAL && scale.len &&
	    text_read_i64(scale, &t->scale))
		t->logical = LOGICAL_NONE;
	/* Debezium's numbers include special ones, such as for infinity. */
	if (t->logical >= LOGICAL_DATE && t->connect_name.len)
		t->logical = LOGICAL_NONE;
}

static bool parse_complex(struct parser *p, struct bytes json,
			  struct avro_type *t)
{
	const struct bytes size = json_member(json, "size");
	uint64_t n;

	if (t->base == TYPE_ARRAY || t->base == TYPE_MAP) {
		t->n_members = 1;
		t->members =
			arena_zero(&p->scope->arena, 1, sizeof *t->members);
		t->members->type = parse(
			*p, json_member(json, t->base == TYPE_MAP ? "values"
								  : "items"));
		return t->members->type;
	}
	if (!define(p, json, t))
		return false;
	if (t->base != TYPE_FIXED)
		return parse_members(p,
				     json_member(json, t->base == TYPE_ENUM
							       ? "symbols"
							       : "fields"),
				     t);
	if (text_read_u64(size, &n))
		return fail(p, "a fixed type has no size", json);
	t->size = n;
	return true;
}

static const struct avro_type *parse(struct parser p, struct bytes json)
{
	if (!json.len)
		return fail(&p, "a type is missing", bytes_of_text("null"));
	if (++p.depth > TYPE_DEPTH_MAX)
		return fail(&p, "types are nested too deeply", json);
	struct avro_type *t = arena_zero(&p.scope->arena, 1, sizeof *t);
	const bool is_object = json.data[0] == '{';
	const struct bytes name = is_object ? json_member(json, "type") : json;

	t->base = json_is_string(name, "error") ? TYPE_RECORD : TYPE_UNION;
	if (json_is_array(json))
		return parse_members(&p, json, t) ? t : NULL;
	for (unsigned i = 0; i < TYPE_UNION; i++)
		if (json_is_string(name, base_names[i]))
			t->base = i;
	if (!is_object)
		return t->base < TYPE_ARRAY ? t : find_named(&p, name);
	if (t->base == TYPE_UNION)
		return parse(p, name);
	if (t->base >= TYPE_ARRAY && !parse_complex(&p, json, t))
		return NULL;
	parse_properties(json, t);
	return t;
}

int type_parse(struct type_scope *scope, struct bytes text,
	       const struct avro_type **out, struct err *e)
{
	const struct parser p = {.scope = scope, .space = "", .e = e};

	if (!json_walk_whole(text, &text))
		return err_set(e, ERR_DATA, "it is not valid JSON");
	text.data = arena_copy(&scope->arena, text.data, text.len);
	const struct avro_type *t = parse(p, text);

	if (!t)
		return ERR_DATA;
	*out = t;
	return 0;
}

/* -- the Connect schema ---------------------------------------------------- */
const struct avro_type *type_without_null(const struct avro_type *t)
{
	const struct avro_type *found = t;
	size_t n = 0;

	for (size_t i = 0; t->base == TYPE_UNION && i < t->n_members; i++)
		if (t->members[i].type->base != TYPE_NULL) {
			found = t->members[i].type;
			n++;
		}
	return n == 1 ? found : t;
}

/* In JSON, bytes and strings look alike. Kafka Connect's strings get no name,
 * because Debezium can write binary values as strings. */
static const char *name_of(const struct avro_type *t, bool is_of_connect)
{
	if (t->logical != LOGICAL_NONE)
		return NULL;
	if (t->base == TYPE_BYTES || t->base == TYPE_FIXED)
		return CELL_BYTES;
	return !is_of_connect &&
			       (t->base == TYPE_STRING || t->base == TYPE_ENUM)
		       ? CELL_STRING
		       : NULL;
}

static void put_connect(const struct type_member *m, int depth,
			bool is_of_connect, struct value_buf *b)
{
	const struct avro_type *t = type_without_null(m->type);
	const char *name = name_of(t, is_of_connect);

	is_of_connect |= t->connect_name.len > 0;
	put_raw(b, "{\"field\":");
	put_bytes(b, m->label.len ? m->label : bytes_of_text("null"));
	if (t->connect_name.len && t->logical == LOGICAL_NONE) {
		put_raw(b, ",\"name\":");
		put_bytes(b, t->connect_name);
	} else if (name) {
		put_raw(b, ",\"name\":");
		put_text(b, name);
	}
	if (t->connect_parameters.len && t->base == TYPE_BYTES) {
		put_raw(b, ",\"parameters\":");
		put_bytes(b, t->connect_parameters);
	}
	if (depth < CONNECT_DEPTH_MAX && t->base == TYPE_ARRAY) {
		put_raw(b, ",\"items\":");
		put_connect(t->members, depth + 1, is_of_connect, b);
	} else if (depth < CONNECT_DEPTH_MAX && t->base == TYPE_RECORD) {
		put_raw(b, ",\"fields\":[");
		for (size_t i = 0;
		     i < t->n_members && b->len < CONNECT_BYTES_MAX; i++) {
			put_raw(b, i ? "," : "");
			put_connect(&t->members[i], depth + 1, is_of_connect,
				    b);
		}
		put_char(b, ']');
	}
	put_char(b, '}');
}

void type_put_connect(const struct avro_type *t, struct value_buf *out)
{
	put_connect(&(struct type_member){.type = t}, 0, false, out);
}
