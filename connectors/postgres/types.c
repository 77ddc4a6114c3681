#include "connectors/postgres/types.h"

#include "base/advice.h"
#include "connectors/common/types/contract.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

/* The oids of built-in types never change (catalog/pg_type.dat). */
static const struct {
	uint32_t oid;
	enum value_type type;
} builtin[] = {
	{16, VALUE_BOOL},       {20, VALUE_INT64},      {21, VALUE_INT64},
	{23, VALUE_INT64},      {1700, VALUE_DECIMAL},  {700, VALUE_F32},
	{701, VALUE_F64},       {25, VALUE_TEXT},       {1043, VALUE_TEXT},
	{1042, VALUE_TEXT},     {17, VALUE_BYTES},      {1082, VALUE_DATE},
	{1083, VALUE_TIME},     {1114, VALUE_DATETIME}, {1184, VALUE_TIMESTAMP},
	{1186, VALUE_INTERVAL}, {2950, VALUE_UUID},     {114, VALUE_JSON},
	{3802, VALUE_JSON},     {1560, VALUE_BIT},      {1562, VALUE_BIT},
};

enum value_type pg_types_of(uint32_t oid, char kind)
{
	if (kind == 'e')
		return VALUE_ENUM;
	for (size_t i = 0; i < sizeof builtin / sizeof *builtin; i++)
		if (builtin[i].oid == oid)
			return builtin[i].type;
	return VALUE_NATIVE;
}

enum {
	OID_INT8 = 20,
	OID_INT2 = 21,
	OID_INT4 = 23,
	OID_TEXT = 25,
	OID_FLOAT4 = 700,
	OID_FLOAT8 = 701,
	OID_BPCHAR = 1042,
	OID_VARCHAR = 1043,
	OID_NUMERIC = 1700,
	/* A length is told with the bytes of its header. */
	MOD_HEAD = 4,
};

static bool is_larger(uint32_t was, uint32_t now)
{
	switch (was) {
	case OID_INT2:
		return now == OID_INT4 || now == OID_INT8 || now == OID_NUMERIC;
	case OID_INT4:
		return now == OID_INT8 || now == OID_NUMERIC;
	case OID_INT8:
		return now == OID_NUMERIC;
	case OID_FLOAT4:
		return now == OID_FLOAT8;
	case OID_BPCHAR:
		return now == OID_VARCHAR || now == OID_TEXT;
	case OID_VARCHAR:
		return now == OID_TEXT;
	default:
		return false;
	}
}

/* Digits in front of the point, and behind it. */
static bool has_more_digits(int32_t was, int32_t now)
{
	int32_t p = (was - MOD_HEAD) >> 16, s = (was - MOD_HEAD) & 0x7ff;
	int32_t q = (now - MOD_HEAD) >> 16, t = (now - MOD_HEAD) & 0x7ff;

	return q - t >= p - s && t >= s;
}

bool pg_types_is_wider(struct types_width was, struct types_width now)
{
	if (was.oid != now.oid)
		return is_larger(was.oid, now.oid);
	if (was.mod == now.mod || was.mod < 0)
		return false;
	if (now.mod < 0)
		return true;
	return was.oid == OID_NUMERIC ? has_more_digits(was.mod, now.mod)
				      : now.mod > was.mod;
}

static bool is_text(const struct value *v)
{
	return v->type == VALUE_TEXT || v->type == VALUE_JSON ||
	       v->type == VALUE_ENUM || v->type == VALUE_NATIVE;
}

static bool is_padded(const struct types_from *from)
{
	connection_set ids =
		connection_set_padded(from->table->table->fields[from->field]);

	return ids >> from->table->side->connection_id & 1;
}

int pg_types_read(const struct types_from *from, struct bytes text,
		  struct value *out, struct err *e)
{
	enum value_type type =
		(enum value_type)from->table->table->fields[from->field]->type;

	while (text.len && text.data[text.len - 1] == ' ' && is_padded(from))
		text.len--;
	int error = text_to_value(type, text, from->arena, out, e);

	if (!error && (!is_text(out) || text_is_utf8(text)))
		return 0;
	if (!error)
		error = err_set(e, ERR_DATA,
				"the text is not valid UTF-8" ADVICE_VALUE);
	if (!from->table->may_odd)
		return error;
	raw_value_make(&(struct raw_value){.kind = NATIVE_POSTGRES,
					   .form = RAW_VALUE_TEXT,
					   .body = text},
		       from->arena, out);
	return 0;
}

void pg_types_take(const struct types_from *from, struct bytes text,
		   struct value *out)
{
	if (pg_types_read(from, text, out, NULL) == 0)
		return;
	text_read_value(
		(enum value_type)from->table->table->fields[from->field]->type,
		text, from->arena, out);
	if (out->state == VALUE_SET)
		*out = value_unread("the text is not valid UTF-8" ADVICE_VALUE);
}

const char *pg_types_refuses(const struct connector_column *column,
			     enum value_type type, const char *native)
{
	return contract_refuses(NATIVE_POSTGRES, column, type, native);
}
