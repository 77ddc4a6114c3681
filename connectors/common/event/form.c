#include "connectors/common/event/form.h"

#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"

#define DATA "io.debezium.data."
#define TIME "io.debezium.time."
#define CONNECT "org.apache.kafka.connect.data."
#define PG NATIVE_POSTGRES
#define MY NATIVE_MARIADB

/* -- the way --------------------------------------------------------------- */
static const enum form_way ways[VALUE__N] = {
	[VALUE_BOOL] = WAY_BOOL,         [VALUE_INT64] = WAY_INTEGER,
	[VALUE_UINT64] = WAY_INTEGER,    [VALUE_DECIMAL] = WAY_DECIMAL,
	[VALUE_F32] = WAY_FLOAT,         [VALUE_F64] = WAY_DOUBLE,
	[VALUE_BYTES] = WAY_BYTES,       [VALUE_DATE] = WAY_DATE,
	[VALUE_TIME] = WAY_TIME,         [VALUE_DATETIME] = WAY_DATETIME,
	[VALUE_TIMESTAMP] = WAY_INSTANT, [VALUE_INTERVAL] = WAY_INTERVAL,
	[VALUE_BIT] = WAY_BITS,
};

/* What the elements of PostgreSQL's arrays are read as. */
static const struct {
	const char *natives;
	enum value_type type;
} elements[] = {
	{"boolean", VALUE_BOOL},
	{"smallint|integer|bigint", VALUE_INT64},
	{"numeric", VALUE_DECIMAL},
	{"real", VALUE_F32},
	{"double precision", VALUE_F64},
	{"text|character|character varying|bpchar", VALUE_TEXT},
	{"bytea", VALUE_BYTES},
	{"date", VALUE_DATE},
	{"time without time zone", VALUE_TIME},
	{"timestamp without time zone", VALUE_DATETIME},
	{"timestamp with time zone", VALUE_TIMESTAMP},
	{"uuid", VALUE_UUID},
	{"json|jsonb", VALUE_JSON},
	{"enum", VALUE_ENUM},
};

static const struct {
	enum native_kind kind;
	enum form_way way;
	const char *natives, *schema_name;
} natives[] = {
	{PG, WAY_OID, "oid", NULL},
	{PG, WAY_MONEY, "money", NULL},
	{PG, WAY_ZONED_TIME, "time with time zone", TIME "ZonedTime"},
	{PG, WAY_HSTORE, "hstore", DATA "Json"},
	{PG, WAY_POINT, "point", DATA "geometry.Point"},
	{PG, WAY_LINE, "line", DATA "geometry.Line"},
	{PG, WAY_CIRCLE, "circle", DATA "geometry.Circle"},
	{PG, WAY_GEOMETRY, "box|lseg|path|polygon", DATA "geometry.Geometry"},
	{PG, WAY_TEXT, "xml", DATA "Xml"},
	{PG, WAY_TEXT, "ltree", DATA "Ltree"},
	{PG, WAY_TEXT, "tsvector", DATA "Tsvector"},
	{PG, WAY_TEXT,
	 "inet|cidr|macaddr|macaddr8|citext|int4range|int8range|numrange|"
	 "daterange|tsrange|tstzrange",
	 NULL},
	{MY, WAY_TEXT, "set", DATA "EnumSet"},
	{MY, WAY_POINT, "point", DATA "geometry.Point"},
	{MY, WAY_GEOMETRY, "geom*|linestring|polygon|multi*",
	 DATA "geometry.Geometry"},
};

static void take_native(struct event_form *f, enum native_kind kind,
			struct arena *arena)
{
	const char *text = f->origin.native;

	/* Debezium knows no default of such a column. */
	if (kind == PG &&
	    strncmp(text, NATIVE_DOMAIN, strlen(NATIVE_DOMAIN)) == 0) {
		text += strlen(NATIVE_DOMAIN);
		f->origin.preset = NULL;
	}
	const size_t len = strlen(text);
	f->is_array = kind == PG && f->type == VALUE_NATIVE && len > 2 &&
		      strcmp(text + len - 2, "[]") == 0;
	f->native = native_parse(
		kind, f->is_array ? arena_text(arena, text, len - 2) : text);
	/* Types of extensions may be named with their schema. */
	const char *dot = strrchr(f->native.base, '.');
	if (dot)
		memmove(f->native.base, dot + 1, strlen(dot));
	for (size_t i = 0;
	     f->is_array && i < sizeof elements / sizeof elements[0]; i++)
		if (native_is(&f->native, elements[i].natives))
			f->type = elements[i].type;
}

/* The types that are text unless unknown_types is debezium. */
static void find_debezium_way(struct event_form *f)
{
	static const struct {
		const char *natives;
		enum form_way way;
		const char *schema_name;
	} types[] = {
		{"geometry|box", WAY_GEOMETRY, DATA "geometry.Geometry"},
		{"geography", WAY_GEOGRAPHY, DATA "geometry.Geography"},
		{"vector", WAY_VECTOR, DATA "DoubleVector"},
		{"halfvec", WAY_VECTOR, DATA "FloatVector"},
		{"sparsevec", WAY_SPARSE, DATA "SparseDoubleVector"},
		{"bit", WAY_BITS, NULL},
	};
	const struct native *n = &f->native;
	const bool is_lost = f->is_array && native_is(n, "box|bit|sparsevec");

	if (is_lost && (f->style->is_exact || !f->origin.is_nullable))
		return;
	/* Our Avro maps have only string keys. */
	if (native_is(n, "sparsevec") &&
	    (f->style->value.encoding == ENCODING_AVRO ||
	     f->style->key.encoding == ENCODING_AVRO))
		return;
	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
		if (!native_is(n, types[i].natives))
			continue;
		f->way = types[i].way;
		f->schema_name = types[i].schema_name;
		f->is_unknown = false;
		f->is_lost = is_lost;
		f->is_postgis = native_is(n, "geometry|geography");
		f->is_array &= f->way != WAY_BITS;
		f->origin.preset = NULL;
	}
}

static void find_way(struct event_form *f)
{
	const struct native *n = &f->native;

	f->way = f->type < VALUE__N ? ways[f->type] : WAY_TEXT;
	f->is_unknown =
		f->type == VALUE_NATIVE && (n->kind == PG || n->kind == MY);
	if (f->is_unknown && n->kind == PG && f->style->has_debezium_types)
		find_debezium_way(f);
	for (size_t i = 0;
	     f->is_unknown && i < sizeof natives / sizeof natives[0]; i++) {
		if (natives[i].kind != n->kind ||
		    !native_is(n, natives[i].natives))
			continue;
		/* Boxes are parted by semicolons, unlike all others. */
		if (f->is_array && native_is(n, "box")) {
			f->is_array = false;
			break;
		}
		f->way = natives[i].way;
		f->schema_name = natives[i].schema_name;
		f->is_unknown = false;
	}
	if (f->way == WAY_BITS && n->first == 1)
		f->way = WAY_BOOL;
	if (f->type == VALUE_UINT64 && f->style->is_exact &&
	    f->style->has_schemas)
		f->way = WAY_DECIMAL;
	f->is_padded =
		n->kind == PG && native_is(n, "character") && n->first > 0;
	if (n->kind != MY)
		return;
	if (f->type == VALUE_BOOL && !native_is(n, "bit"))
		f->way = WAY_INTEGER;
	if (f->way == WAY_INTEGER && native_is(n, "year"))
		f->way = WAY_YEAR;
	if (f->way == WAY_FLOAT && n->second >= 0)
		f->way = WAY_DOUBLE;
}

bool form_is_omitted(const struct event_form *f)
{
	const struct native *n = &f->native;

	if (!f->style->has_debezium_types || n->kind != PG ||
	    native_is(n, "\"char\"|bit|box|isbn|sparsevec"))
		return false;
	if (f->is_array)
		return f->is_unknown || native_is(n, "money|xml|point");
	return f->is_unknown && !native_is(n, "name");
}

static int find_scale(const struct event_form *f)
{
	const struct native *n = &f->native;

	if (f->way == WAY_MONEY)
		return 2;
	if (f->type == VALUE_UINT64)
		return 0;
	return (n->kind == PG || n->kind == MY) && n->second >= 0 ? n->second
								  : -1;
}

static unsigned find_unit(const struct event_form *f)
{
	const struct native *n = &f->native;

	if (f->style->time != UNIT_ADAPTIVE)
		return f->style->time;
	if (n->kind == MY)
		return f->way == WAY_DATETIME && n->first <= 3 ? UNIT_CONNECT
							       : UNIT_MICRO;
	return n->kind == PG && n->first >= 0 && n->first <= 3 ? UNIT_CONNECT
							       : UNIT_MICRO;
}

/* -- its names in a schema ------------------------------------------------- */
static void name(struct event_form *f, const char *type,
		 const char *schema_name)
{
	f->schema_type = type;
	f->schema_name = schema_name;
}

static const char *integer_type(const struct native *n)
{
	if (n->kind != PG && n->kind != MY)
		return "int64";
	if (native_is(n, "tinyint"))
		return n->is_unsigned ? "int16" : "int8";
	if (native_is(n, "smallint"))
		return n->is_unsigned ? "int32" : "int16";
	if (native_is(n, "int|integer"))
		return n->is_unsigned ? "int64" : "int32";
	return native_is(n, "mediumint") ? "int32" : "int64";
}

static void name_time(struct event_form *f)
{
	static const char *const names[][3] = {
		[UNIT_ADAPTIVE] = {TIME "Date", TIME "Time", TIME "Timestamp"},
		[UNIT_CONNECT] = {CONNECT "Date", CONNECT "Time",
				  CONNECT "Timestamp"},
		[UNIT_ISO] = {TIME "IsoDate", TIME "IsoTime",
			      TIME "IsoTimestamp"},
		[UNIT_MICRO] = {TIME "Date", TIME "MicroTime",
				TIME "MicroTimestamp"},
		[UNIT_NANO] = {TIME "Date", TIME "NanoTime",
			       TIME "NanoTimestamp"},
	};
	bool is_milli = f->unit == UNIT_CONNECT;
	bool is_short = f->way == WAY_DATE || (f->way == WAY_TIME && is_milli);

	name(f,
	     f->unit == UNIT_ISO ? "string"
	     : is_short          ? "int32"
				 : "int64",
	     names[is_milli ? f->style->time : f->unit][f->way - WAY_DATE]);
}

static void name_decimal(struct event_form *f)
{
	if (f->style->decimal != DECIMAL_PRECISE)
		name(f,
		     f->style->decimal == DECIMAL_STRING ? "string" : "double",
		     NULL);
	else if (f->scale < 0)
		name(f, "struct", DATA "VariableScaleDecimal");
	else
		name(f, "bytes", CONNECT "Decimal");
}

static const char *text_name(const struct event_form *f)
{
	if (f->type == VALUE_UUID)
		return DATA "Uuid";
	if (f->type == VALUE_ENUM && f->native.labels)
		return DATA "Enum";
	if (f->type == VALUE_JSON)
		return DATA "Json";
	return f->schema_name;
}

static void find_names(struct event_form *f)
{
	static const char *const plain[WAY__N][2] = {
		[WAY_BOOL] = {"boolean"},
		[WAY_YEAR] = {"int32", TIME "Year"},
		[WAY_FLOAT] = {"float"},
		[WAY_DOUBLE] = {"double"},
		[WAY_BITS] = {"bytes", DATA "Bits"},
		[WAY_INSTANT] = {"string", TIME "ZonedTimestamp"},
		[WAY_OID] = {"int64"},
	};

	if (plain[f->way][0])
		name(f, plain[f->way][0], plain[f->way][1]);
	else if (f->way == WAY_INTEGER)
		name(f, integer_type(&f->native), NULL);
	else if (f->way == WAY_DECIMAL || f->way == WAY_MONEY)
		name_decimal(f);
	else if (f->way >= WAY_DATE && f->way <= WAY_DATETIME)
		name_time(f);
	else if (f->way == WAY_BYTES)
		name(f, f->style->bytes == BINARY_BYTES ? "bytes" : "string",
		     NULL);
	else if (f->way == WAY_INTERVAL && f->style->is_interval_text)
		name(f, "string", TIME "Interval");
	else if (f->way == WAY_INTERVAL)
		name(f, "int64", TIME "MicroDuration");
	else if (f->way == WAY_VECTOR)
		name(f, "array", f->schema_name);
	else
		name(f, f->way >= WAY_SPARSE ? "struct" : "string",
		     text_name(f));
}

void form_init(struct event_form *f, const struct style *s,
	       const struct connector_table *t, size_t field,
	       struct arena *arena)
{
	const Synod__Definition__Field *d = t->table->fields[field];
	struct value_buf b = {0};

	*f = (struct event_form){.style = s,
				 .name = t->side->columns[field],
				 .field = field,
				 .type = (enum value_type)d->type,
				 .origin = {.native = "",
					    .is_nullable = !d->is_key,
					    .place = (uint32_t)field}};
	if (t->origin)
		f->origin = t->origin->columns[field];
	take_native(f, t->origin ? t->origin->kind : NATIVE_NONE, arena);
	find_way(f);
	f->scale = find_scale(f);
	f->unit = find_unit(f);
	find_names(f);
	if (f->type == VALUE_JSON && t->origin &&
	    strcmp(t->origin->type, "mariadb") == 0)
		f->schema_name = NULL; /* it is a longtext with a check there */
	put_text(&b, schema_adjust_field(f->name, s->field_names, arena));
	put_char(&b, ':');
	f->label = value_buf_end(&b, arena);
	form_put_preset(&b, f, arena);
	f->preset = value_buf_end(&b, arena);
}

/* -- its schema ------------------------------------------------------------ */
#define MEMBER(type, optional, field)                                         \
	"{\"type\":\"" type "\",\"optional\":" optional ",\"field\":\"" field \
	"\"}"
#define NUMBER(field) MEMBER("double", "false", field)
#define SRID MEMBER("int32", "true", "srid")
#define POINT \
	NUMBER("x") "," NUMBER("y") "," MEMBER("bytes", "true", "wkb") "," SRID
#define CENTER                                               \
	"{\"type\":\"struct\",\"fields\":[" POINT            \
	"],\"optional\":false,\"name\":\"" DATA              \
	"geometry.Point\",\"version\":1,\"doc\":\"Geometry " \
	"(POINT)\",\"field\":\"center\"}"
#define REQUIRED(type) "{\"type\":\"" type "\",\"optional\":false}"
#define STRING REQUIRED("string")
#define EXTENSIONS                                                 \
	"{\"type\":\"map\",\"keys\":" STRING ",\"values\":" STRING \
	",\"optional\":true,\"field\":\"extensions\"}"

/* clang-format off */
static const struct {
	const char *members, *doc;
} structs[WAY__N] = {
	[WAY_DECIMAL] = {
		MEMBER("int32", "false", "scale") ","
		MEMBER("bytes", "false", "value"), "Variable scaled decimal"},
	[WAY_POINT] = {POINT, "Geometry (POINT)"},
	[WAY_LINE] = {
		NUMBER("a") "," NUMBER("b") "," NUMBER("c"), "Geometry (LINE)"},
	[WAY_CIRCLE] = {CENTER "," NUMBER("radius"), "Geometry (CIRCLE)"},
	[WAY_GEOMETRY] = {
		MEMBER("bytes", "false", "wkb") "," SRID "," EXTENSIONS,
		"Geometry"},
	[WAY_GEOGRAPHY] = {
		MEMBER("bytes", "false", "wkb") "," SRID, "Geography"},
	[WAY_SPARSE] = {
		MEMBER("int16", "false", "dimensions") ",{\"type\":\"map\","
		"\"keys\":" REQUIRED("int16") ",\"values\":" REQUIRED("double")
		",\"optional\":false,\"field\":\"vector\"}",
		"Sparse double vector"},
};
/* clang-format on */

static void put_labels(struct value_buf *b, const struct native *n)
{
	struct value_buf all = {0};
	bool is_in = false;

	for (size_t i = 0; i < n->labels_len; i++) {
		char c = n->labels[i];

		if (c == '\'' && !(is_in && n->labels[i + 1] == '\'')) {
			is_in = !is_in;
			continue;
		}
		i += c == '\'';
		if (c == ',' && is_in && n->kind == MY)
			put_char(&all, '\\');
		put_char(&all, c);
	}
	put_raw(b, ",\"parameters\":{\"allowed\":");
	put_string(b, value_buf_view(&all));
	put_char(b, '}');
	value_buf_free(&all);
}

static void put_parameters(struct value_buf *b, const struct event_form *f)
{
	const struct native *n = &f->native;

	if (n->labels) {
		put_labels(b, n);
	} else if (f->way == WAY_BITS) {
		put_raw(b, ",\"parameters\":{\"length\":\"");
		put_i64(b, n->first < 0 ? INT32_MAX : n->first);
		put_raw(b, "\"}");
	} else if (strcmp(f->schema_name, CONNECT "Decimal") == 0) {
		put_raw(b, ",\"parameters\":{\"scale\":\"");
		put_i64(b, f->scale);
		if (f->type == VALUE_DECIMAL) {
			put_raw(b, "\",\"connect.decimal.precision\":\"");
			put_i64(b, n->first);
		}
		put_raw(b, "\"}");
	}
}

/* Without its closing brace. */
static void put_element(struct value_buf *b, const struct event_form *f,
			bool is_optional)
{
	bool is_struct = strcmp(f->schema_type, "struct") == 0;

	put_raw(b, "{\"type\":");
	put_text(b, f->schema_type);
	if (is_struct) {
		put_raw(b, ",\"fields\":[");
		put_raw(b, structs[f->way].members);
		put_char(b, ']');
	}
	if (f->way == WAY_VECTOR) {
		put_raw(b, ",\"items\":");
		put_raw(b, native_is(&f->native, "halfvec")
				   ? REQUIRED("float")
				   : REQUIRED("double"));
	}
	put_raw(b, is_optional ? ",\"optional\":true" : ",\"optional\":false");
	if (!f->schema_name)
		return;
	put_raw(b, ",\"name\":");
	put_text(b, f->schema_name);
	put_raw(b,
		f->way == WAY_GEOMETRY ? ",\"version\":2" : ",\"version\":1");
	if (is_struct) {
		put_raw(b, ",\"doc\":");
		put_text(b, structs[f->way].doc);
	}
	put_parameters(b, f);
}

bool form_has_null_elements(const struct event_form *f)
{
	const bool is_required =
		f->type == VALUE_ENUM ||
		(f->style->has_debezium_types &&
		 native_is(&f->native,
			   "isbn|tsvector|vector|halfvec|sparsevec"));

	return !is_required || f->style->is_exact || !f->style->has_schemas;
}

void form_begin_schema(struct value_buf *b, const struct event_form *f,
		       bool is_key)
{
	if (f->is_array) {
		put_raw(b, "{\"type\":\"array\",\"items\":");
		put_element(b, f, form_has_null_elements(f));
		put_raw(b, "},\"optional\":");
		put_raw(b, f->origin.is_nullable ? "true" : "false");
	} else {
		/* Of shapes, only a point and a geography may be required. */
		put_element(b, f,
			    f->origin.is_nullable || (f->way > WAY_POINT &&
						      f->way != WAY_GEOGRAPHY));
	}
	/* A reader would put the default in place of an exact NULL. */
	if (f->preset.len && (is_key || !f->style->is_exact)) {
		put_raw(b, ",\"default\":");
		put_bytes(b, f->preset);
	}
}

void form_put_schema(struct value_buf *b, const struct event_form *f,
		     bool is_key)
{
	form_begin_schema(b, f, is_key);
	put_raw(b, ",\"field\":");
	put_bytes(b, (struct bytes){f->label.data, f->label.len - 1});
	put_char(b, '}');
}
