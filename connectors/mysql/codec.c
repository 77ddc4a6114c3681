#include "connectors/mysql/codec.h"

#include <string.h>

#include "connectors/mysql/types.h"

/* How a verbatim value travels. */
enum verbatim_form {
	VERBATIM_TEXT,
	/* A conversion to UTF-8 and back changes some characters. */
	VERBATIM_BYTES,
	/* The label '' cannot be told from an enum's error value. */
	VERBATIM_NUMBER,
};

static enum verbatim_form verbatim_form_of(const struct connector_column *c)
{
	const struct native n = native_parse(NATIVE_MARIADB, c->native);

	if (native_is(&n, "enum*|set*|bit"))
		return VERBATIM_NUMBER;
	return c->type == VALUE_TEXT || c->type == VALUE_BYTES ||
			       my_types_is_geometry(c->native)
		       ? VERBATIM_BYTES
		       : VERBATIM_TEXT;
}

static void select_field(struct sql *s, const struct sql_field *f,
			 const char *expression)
{
	const struct connector_column *c = f->column;
	const enum verbatim_form form =
		f->is_verbatim ? verbatim_form_of(c) : VERBATIM_TEXT;

	if (form == VERBATIM_NUMBER)
		sql_add(s, "(%s) | 0", expression);
	/* In ASCII, the server would replace every other byte with "?". */
	else if (form == VERBATIM_BYTES ||
		 strstr(c->native, " character set ascii"))
		sql_add(s, "CAST(%s AS BINARY)", expression);
	/* The server prints a FLOAT with only six digits. */
	else if (c->type == VALUE_F32)
		sql_add(s, "(%s) * 1e0", expression);
	else
		sql_add(s, "%s", expression);
}

static int read_field(const struct sql_field *f, struct bytes cell,
		      struct arena *arena, struct value *out, struct err *e)
{
	const struct my_types_field field = {
		f->is_verbatim ? VALUE_BYTES : f->type, f->column->native};

	return my_types_from_text(field, cell, arena, out, e);
}

static int write_field(struct sql *s, const struct sql_field *f,
		       const struct value *v, struct err *e)
{
	if (!f->is_verbatim)
		return my_types_literal(s, f->column->native, v, e);
	const enum verbatim_form form = verbatim_form_of(f->column);
	const char *text = (const char *)v->bytes.data;

	if (form == VERBATIM_BYTES) {
		my_sql_bytes(s, text, v->bytes.len);
		return 0;
	}
	sql_add(s, "%s", form == VERBATIM_NUMBER ? "CAST(" : "");
	my_sql_literal(s, text, v->bytes.len);
	sql_add(s, "%s", form == VERBATIM_NUMBER ? " AS UNSIGNED)" : "");
	return 0;
}

const struct sql_codec my_codec = {select_field, read_field, write_field};
