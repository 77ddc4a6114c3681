#include "node/ctl/replicate/copy_column.h"

#include <string.h>
#include <strings.h>

#include "connectors/common/value/canonical.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"

const struct connector_column *
copy_column_find(const struct connector_schema *table, const char *name)
{
	const struct connector_column *found = NULL;

	for (size_t i = 0; i < table->n; i++)
		if (found ? strcmp(table->columns[i].name, name) == 0
			  : strcasecmp(table->columns[i].name, name) == 0)
			found = &table->columns[i];
	return found;
}

static bool carries(struct contract_side side, enum value_type type)
{
	return contract_carries(side.kind, side.column->native, type);
}

static enum value_type choose_type(struct contract_side source,
				   struct contract_side target)
{
	const struct connector_column *c = source.column;

	if (c->type != VALUE_NATIVE &&
	    !contract_refuses(target.kind, target.column, c->type, c->native))
		return c->type;
	return target.column->type;
}

static bool is_verbatim(struct contract_side source,
			struct contract_side target)
{
	if (source.kind != target.kind)
		return false;
	/* MySQL rewrites the JSON of MariaDB, so only its meaning is kept. */
	if (source.kind == NATIVE_MARIADB && source.column->type == VALUE_JSON)
		return false;
	return source.kind == NATIVE_SQLITE ||
	       strcmp(source.column->native, target.column->native) == 0;
}

struct copy_column copy_column_pair(struct contract_side source,
				    struct contract_side target)
{
	const enum value_type type = choose_type(source, target);
	const struct native native =
		native_parse(target.kind, target.column->native);
	struct copy_column c = {
		.source = {source.column, type, is_verbatim(source, target)},
		.target = {target.column, type, is_verbatim(source, target)},
		.target_dialect = target.kind,
		.takes_integers = carries(target, VALUE_INT64),
		.null_sql = "NULL"};
	const char *why;

	if (source.kind != NATIVE_SQLITE &&
	    (type == VALUE_NATIVE || !carries(source, type)))
		c.source.type = source.column->type;
	/* SQLite's codec checks by itself whether a number is preserved. */
	c.has_limit =
		!(target.kind == NATIVE_SQLITE && type == VALUE_DECIMAL) &&
		limit_of(&native, type, false, &c.limit, &why);
	return c;
}

void copy_column_use_text(struct copy_column *c)
{
	if (c->target.column->type == VALUE_TEXT &&
	    c->target_dialect == NATIVE_SQLITE)
		c->target.type = VALUE_TEXT;
}

/* -- conversion ------------------------------------------------------------ */
static bool is_textual(enum value_type type)
{
	return type == VALUE_TEXT || type == VALUE_JSON || type == VALUE_ENUM ||
	       type == VALUE_NATIVE;
}

/* Binary data is taken as it is, so that it converts to and from text. */
static int spell_value(const struct value *v, struct arena *arena,
		       struct bytes *out, struct err *e)
{
	struct value_buf text = {0};
	int rc = 0;

	if (v->state == VALUE_RAW)
		value_buf_set(&text, value_odd_body(v));
	else if (v->type == VALUE_BYTES)
		value_buf_set(&text, v->bytes);
	else if (v->type == VALUE_BOOL)
		value_buf_set(&text, bytes_of_text(v->boolean ? "1" : "0"));
	else
		rc = value_to_text(v, &text, e);
	*out = text.len ? value_buf_end(&text, arena) : bytes_of_text("");
	value_buf_free(&text);
	return rc;
}

/* Does the floating-point number have all the digits of this text? */
static bool has_digits(const struct value *v, struct bytes text,
		       struct arena *arena)
{
	struct value given, kept;
	struct bytes kept_text;

	return spell_value(v, arena, &kept_text, NULL) == 0 &&
	       text_to_value(VALUE_DECIMAL, text, arena, &given, NULL) == 0 &&
	       text_to_value(VALUE_DECIMAL, kept_text, arena, &kept, NULL) ==
		       0 &&
	       canonical_equal(&given, &kept);
}

static int change_type(enum value_type type, struct value *v,
		       struct arena *arena, struct err *e)
{
	struct bytes text;

	/* Its digits would be taken for decimal ones. */
	if (v->state == VALUE_SET && v->type == VALUE_BIT && !is_textual(type))
		return err_set(e, ERR_DATA, "a bit string is not a valid %s",
			       value_type_name(type));
	if (spell_value(v, arena, &text, e))
		return ERR_DATA;
	*v = (struct value){.state = VALUE_SET, .type = type, .bytes = text};
	if (type != VALUE_BYTES && text_to_value(type, text, arena, v, e))
		return ERR_DATA;
	if ((type == VALUE_F32 || type == VALUE_F64) &&
	    !has_digits(v, text, arena))
		return err_set(e, ERR_DATA,
			       "a floating-point column would round the value");
	return 0;
}

/* A zero date stays one in MariaDB, and so does a 2 in a Boolean column. */
static bool stays_raw(const struct copy_column *c, const struct value *v)
{
	return v->state == VALUE_RAW && c->source.type == c->target.type &&
	       (raw_value_of(v).form != RAW_VALUE_INTEGER ||
		c->target.type == VALUE_BOOL) &&
	       !raw_value_check(v, c->target_dialect, c->takes_integers, NULL);
}

int copy_column_convert(const struct copy_column *c, struct value *v,
			struct arena *arena, struct err *e)
{
	if (c->target.is_verbatim || v->state == VALUE_NULL || stays_raw(c, v))
		return 0;
	if ((v->state == VALUE_RAW || v->type != c->target.type) &&
	    change_type(c->target.type, v, arena, e))
		return ERR_DATA;
	if (is_textual(v->type) && !text_is_utf8(v->bytes))
		return err_set(e, ERR_DATA, "the text is not valid UTF-8");
	return c->has_limit ? limit_check(&c->limit, v, false, e) : 0;
}
