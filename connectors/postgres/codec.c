#include "connectors/postgres/codec.h"

#include "connectors/common/types/contract.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "connectors/postgres/sql.h"

static void select_field(struct sql *s, const struct sql_field *f,
			 const char *expression)
{
	/* The cast removes the padding, which is not part of the value. */
	const bool is_padded =
		!f->is_verbatim &&
		contract_pads(NATIVE_POSTGRES, f->column->native);

	sql_add(s, is_padded ? "(%s)::text" : "%s", expression);
}

static int read_field(const struct sql_field *f, struct bytes cell,
		      struct arena *arena, struct value *out, struct err *e)
{
	const struct raw_value raw = {NATIVE_POSTGRES, RAW_VALUE_TEXT, cell};

	if (text_to_value(f->is_verbatim ? VALUE_NATIVE : f->type, cell, arena,
			  out, NULL))
		raw_value_make(&raw, arena, out);
	return 0;
}

/* A literal without a type takes that of its column. */
static int write_field(struct sql *s, const struct sql_field *f,
		       const struct value *v, struct err *e)
{
	struct value_buf text = {0};
	const int rc = value_to_text(v, &text, e);

	value_buf_put(&text, "", 1);
	if (rc == 0)
		pg_sql_text(s, (const char *)text.data);
	value_buf_free(&text);
	return rc;
}

const struct sql_codec pg_codec = {select_field, read_field, write_field};
