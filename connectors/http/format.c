#include "connectors/http/format.h"

#include "connectors/http/cast.h"
#include "connectors/http/path.h"

static bool is_convertible(const struct service_field *column,
			   const struct value *v)
{
	return service_is_rich(column) && v->state == VALUE_SET &&
	       v->type == VALUE_TEXT;
}

static struct value convert(struct richtext from, enum richtext_format to,
			    struct arena *arena)
{
	struct value v = {.state = VALUE_SET, .type = VALUE_TEXT};
	struct err why;

	return richtext_convert(from, to, arena, &v.bytes, &why)
		       ? value_unread(arena_strdup(arena, why.text))
		       : v;
}

struct value format_cast_adf(struct bytes json, struct arena *arena)
{
	if (json.data[0] == '{')
		return (struct value){VALUE_SET, VALUE_TEXT, .bytes = json};
	const struct value v = cast_value(VALUE_TEXT, json, 0, arena);

	return v.state == VALUE_SET
		       ? convert((struct richtext){RICHTEXT_TEXT, v.bytes},
				 RICHTEXT_ADF, arena)
		       : v;
}

struct value format_read(const struct service_field *column,
			 const struct api_field *field, const struct value *v,
			 struct arena *arena)
{
	struct bytes placeholder;

	if (!is_convertible(column, v))
		return *v;
	const struct richtext stored = {column->format, v->bytes};

	/* The API may have wrapped the placeholder in markup. */
	if (field->has_placeholder &&
	    path_text(bytes_of_text(field->clear), NULL, arena, &placeholder) &&
	    !bytes_compare(convert(stored, RICHTEXT_TEXT, arena).bytes,
			   placeholder))
		return (struct value){.state = VALUE_NULL};
	return convert(stored, column->as, arena);
}

int format_write(const struct service_field *column, struct value *v,
		 struct arena *arena, struct err *e)
{
	struct err why;

	if (!is_convertible(column, v))
		return 0;
	if (richtext_convert((struct richtext){column->as, v->bytes},
			     column->format, arena, &v->bytes, &why))
		return err_set(
			e, ERR_DATA,
			"field %s contains %s, which cannot be converted; "
			"correct it in the source",
			column->name, why.text);
	if (column->format == RICHTEXT_ADF)
		v->type = VALUE_JSON;
	return 0;
}
