#include "connectors/iceberg/types.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

enum { INT32_DIGITS = 10, INT64_DIGITS = 19, UINT64_DIGITS = 20 };

static const char *const type_names[VALUE__N] = {
	[VALUE_BOOL] = "boolean",       [VALUE_INT64] = "long",
	[VALUE_F32] = "float",          [VALUE_F64] = "double",
	[VALUE_TEXT] = "string",        [VALUE_BYTES] = "binary",
	[VALUE_DATE] = "date",          [VALUE_TIME] = "time",
	[VALUE_DATETIME] = "timestamp", [VALUE_TIMESTAMP] = "timestamptz",
	[VALUE_UUID] = "uuid"};

/* -- types ----------------------------------------------------------------- */
/* Spark has no type for a time of day, and not every engine has one for a UUID.
 * MySQL's tinyint(1) is usually a Boolean, but can store other numbers. */
static void choose_type(struct warehouse_column *c,
			const struct connector_table *t)
{
	if (c->type == VALUE_UUID || c->type == VALUE_TIME ||
	    c->type == VALUE_INTERVAL) {
		c->type = VALUE_TEXT;
	} else if (c->type == VALUE_UINT64) {
		c->type = VALUE_DECIMAL;
		c->precision = UINT64_DIGITS;
	} else if (c->type == VALUE_BOOL && t->origin &&
		   t->origin->kind == NATIVE_MARIADB &&
		   t->origin->columns[c->field].native[0]) {
		c->type = VALUE_INT64;
	}
}

struct warehouse_table ice_types_choose(const struct connector_table *t,
					const struct warehouse_options *o,
					struct arena *arena)
{
	struct warehouse_table table = warehouse_table_of(t, o, arena);
	/* A key must be read back as it was written, with its own scale. */
	const struct warehouse_table exact =
		warehouse_table_of(t, &(struct warehouse_options){0}, arena);

	for (size_t i = 0; i < table.n; i++) {
		if (table.columns[i].is_key)
			table.columns[i] = exact.columns[i];
		choose_type(&table.columns[i], t);
	}
	return table;
}

const char *ice_type_name(const struct warehouse_column *c,
			  char buf[ICE_TYPE_NAME_BYTES])
{
	if (c->type != VALUE_DECIMAL)
		return c->max ? "int" : type_names[c->type];
	snprintf(buf, ICE_TYPE_NAME_BYTES, "decimal(%d, %d)", c->precision,
		 c->scale);
	return buf;
}

static bool parse_decimal(const char *arguments, struct warehouse_column *c)
{
	char *end = NULL;
	const long precision = strtol(arguments, &end, 10);
	const long scale = *end == ',' ? strtol(end + 1, NULL, 10) : -1;

	if (precision < 1 || precision > WAREHOUSE_DIGITS_MAX || scale < 0 ||
	    scale > precision)
		return false;
	c->type = VALUE_DECIMAL;
	c->precision = (int)precision;
	c->scale = (int)scale;
	return true;
}

bool ice_type_parse(const char *name, struct warehouse_column *c)
{
	static const char decimal[] = "decimal(";

	ice_type_copy(c, &(struct warehouse_column){0});
	if (strncmp(name, decimal, strlen(decimal)) == 0)
		return parse_decimal(name + strlen(decimal), c);
	if (strcmp(name, "int") == 0) {
		c->type = VALUE_INT64;
		c->max = INT32_MAX;
	}
	for (int type = 1; type < VALUE__N; type++)
		if (type_names[type] && strcmp(name, type_names[type]) == 0)
			c->type = (enum value_type)type;
	return c->type != 0;
}

void ice_type_copy(struct warehouse_column *to,
		   const struct warehouse_column *from)
{
	const bool is_decimal = from->type == VALUE_DECIMAL;

	to->type = from->type;
	to->precision = is_decimal ? from->precision : 0;
	to->scale = is_decimal ? from->scale : 0;
	to->max = from->max;
}

/* The digits before the decimal point, or -1 if it is not an exact number. */
static int whole_digits(const struct warehouse_column *c)
{
	if (c->type == VALUE_INT64)
		return c->max ? INT32_DIGITS : INT64_DIGITS;
	return c->type == VALUE_DECIMAL ? c->precision - c->scale : -1;
}

bool ice_type_holds(const struct warehouse_column *c,
		    const struct warehouse_column *other)
{
	if (c->type != other->type)
		return false;
	return whole_digits(c) >= whole_digits(other) &&
	       (c->type != VALUE_DECIMAL || c->scale >= other->scale);
}

bool ice_type_promotes(const struct warehouse_column *from,
		       const struct warehouse_column *to)
{
	if (from->type == VALUE_F32)
		return to->type == VALUE_F64;
	return ice_type_holds(to, from) && !ice_type_holds(from, to) &&
	       (to->type != VALUE_DECIMAL || to->scale == from->scale);
}

static bool is_number(enum value_type type)
{
	return type >= VALUE_BOOL && type <= VALUE_F64;
}

static bool is_moment(enum value_type type)
{
	return type == VALUE_DATETIME || type == VALUE_TIMESTAMP;
}

bool ice_type_may_take(const struct warehouse_column *c,
		       const struct warehouse_column *other)
{
	/* A floating-point column would round other numbers without an error.
	 */
	if (c->type == VALUE_F32 || c->type == VALUE_F64)
		return other->type == VALUE_F32 || other->type == c->type;
	if (is_moment(c->type))
		return is_moment(other->type) || other->type == VALUE_DATE;
	return c->type == other->type || c->type == VALUE_TEXT ||
	       other->type == VALUE_TEXT ||
	       (is_number(c->type) && is_number(other->type));
}

/* -- values ---------------------------------------------------------------- */
static bool is_zero_date(const struct value *v)
{
	static const char zero[] = "0000-00-00";

	if (v->state != VALUE_RAW)
		return false;
	const struct raw_value raw = raw_value_of(v);
	size_t n = 0;

	while (n < raw.body.len && strchr("0-:. ", raw.body.data[n]))
		n++;
	return raw.kind == NATIVE_MARIADB && n == raw.body.len &&
	       n >= strlen(zero) &&
	       memcmp(raw.body.data, zero, strlen(zero)) == 0;
}

/* The conversions that must not go through text. A timestamp without a time
 * zone counts as UTC. */
static void convert_directly(struct value *v, enum value_type type)
{
	if (v->state != VALUE_SET || v->type == type)
		return;
	if (v->type == VALUE_BOOL && is_number(type))
		*v = (struct value){VALUE_SET, VALUE_INT64, .i64 = v->boolean};
	else if (v->type == VALUE_F32 && type == VALUE_F64)
		*v = (struct value){VALUE_SET, type, .f64 = v->f32};
	else if (v->type == VALUE_F64 && type == VALUE_F32 &&
		 (double)(float)v->f64 == v->f64)
		*v = (struct value){VALUE_SET, type, .f32 = (float)v->f64};
	else if (is_moment(v->type) && is_moment(type))
		v->type = type;
}

int ice_value_fit(const struct warehouse_column *c, struct value *v,
		  struct arena *arena, struct err *e)
{
	if (is_zero_date(v))
		*v = (struct value){.state = VALUE_NULL};
	convert_directly(v, c->type);
	return warehouse_fit(c, v, arena, e);
}

/* A value of a SQLite column without a fixed type begins with its storage
 * class, which is guessed from the text. */
static struct value with_storage_class(struct bytes text, struct arena *arena)
{
	uint8_t *data = arena_alloc(arena, text.len + 1);
	int64_t integer;
	double real;

	data[0] = !text_read_i64(text, &integer) ? RAW_VALUE_INTEGER
		  : !text_read_f64(text, &real)  ? RAW_VALUE_REAL
		  : text.len > 1 && !memcmp(text.data, "\\x", 2)
			  ? RAW_VALUE_BYTES
			  : RAW_VALUE_TEXT;
	if (text.len)
		memcpy(data + 1, text.data, text.len);
	return (struct value){VALUE_SET, VALUE_NATIVE,
			      .bytes = {data, text.len + 1}};
}

bool ice_null_is_zero_date(const struct connector_table *t, size_t field)
{
	const Synod__Definition__Field *f = t->table->fields[field];
	const enum value_type type = (enum value_type)f->type;

	return f->is_key && t->origin && t->origin->kind == NATIVE_MARIADB &&
	       (type == VALUE_DATE || is_moment(type));
}

struct value ice_value_restore(const struct connector_table *t, size_t field,
			       const struct value *stored, struct arena *arena)
{
	const Synod__Definition__Field *f = t->table->fields[field];
	const enum value_type type = (enum value_type)f->type;
	struct value v = *stored;
	struct value_buf buf = {0};

	convert_directly(&v, type);
	if (v.state == VALUE_NULL && ice_null_is_zero_date(t, field))
		(void)raw_value_read_date(
			type,
			bytes_of_text(type == VALUE_DATE
					      ? "0000-00-00"
					      : "0000-00-00 00:00:00"),
			arena, &v);
	if (v.state != VALUE_SET || v.type == type)
		return v;
	const int rc = value_to_text(&v, &buf, NULL);
	const struct bytes text = value_buf_end(&buf, arena);

	if (rc)
		return value_unread("the value is out of range");
	if (warehouse_is_untyped(f))
		return with_storage_class(text, arena);
	if (text_to_value(type, text, arena, &v, NULL) == 0)
		return v;
	raw_value_make(
		&(struct raw_value){t->origin ? t->origin->kind : NATIVE_NONE,
				    v.type == VALUE_INT64 ? RAW_VALUE_INTEGER
							  : RAW_VALUE_TEXT,
				    text},
		arena, &v);
	return v;
}
