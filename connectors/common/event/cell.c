#include "connectors/common/event/cell.h"

#include "connectors/common/event/put.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"

static enum cell_end put_chars(struct pen *p, const struct event_form *f,
			       const struct value *v)
{
	if (v->type != VALUE_TEXT && v->type != VALUE_JSON &&
	    v->type != VALUE_ENUM && v->type != VALUE_NATIVE) {
		struct value_buf text = {0};

		return value_to_text(v, &text, NULL) == 0 &&
				       put_string(p->b, value_buf_end(&text,
								      p->arena))
			       ? CELL_TOLD
			       : CELL_UNFIT;
	}
	if (!put_string(p->b, v->bytes))
		return CELL_UNFIT;
	if (!f->is_padded)
		return CELL_TOLD;
	int n_left = f->native.first;
	for (size_t i = 0; i < v->bytes.len && n_left; i++)
		n_left -= (v->bytes.data[i] & 0xc0) != 0x80;
	p->b->len--;
	memset(put_room(p->b, (size_t)n_left), ' ', (size_t)n_left);
	put_char(p->b, '"');
	return CELL_TOLD;
}

void cell_put_binary(struct value_buf *b, const struct style *s,
		     struct bytes data)
{
	const size_t from = b->len;

	if (s->bytes == BINARY_HEX)
		put_hex(b, data);
	else
		put_base64(b, data);
	for (size_t i = from; s->bytes == BINARY_URL_SAFE && i < b->len; i++)
		if (b->data[i] == '+' || b->data[i] == '/')
			b->data[i] = b->data[i] == '+' ? '-' : '_';
}

/* The lowest byte stands first. Of PostgreSQL's, zeros on top are left out. */
static void put_bits(struct pen *p, const struct event_form *f,
		     struct bytes digits)
{
	size_t len = (digits.len + 7) / 8;
	uint8_t *bytes = arena_zero(p->arena, len + 1, 1);

	for (size_t i = 0; i < digits.len; i++)
		if (digits.data[digits.len - 1 - i] == '1')
			bytes[i / 8] |= (uint8_t)(1u << i % 8);
	while (f->native.kind == NATIVE_POSTGRES && !f->style->is_exact &&
	       len && bytes[len - 1] == 0)
		len--;
	put_base64(p->b, (struct bytes){bytes, len});
}

static enum cell_end put_whole(struct pen *p, const struct event_form *f,
			       const struct value *v)
{
	if (v->type == VALUE_BOOL)
		put_char(p->b, v->boolean ? '1' : '0');
	else if (v->type == VALUE_UINT64 && f->style->is_exact)
		put_u64(p->b, v->u64);
	else if (v->type != VALUE_INT64 && v->type != VALUE_UINT64)
		return CELL_UNFIT;
	else if (f->way == WAY_YEAR && v->i64 == 0 && !f->style->is_exact)
		put_raw(p->b, "1900");
	else
		put_i64(p->b, v->i64);
	return CELL_TOLD;
}

static enum cell_end put_unsigned(struct pen *p, const struct event_form *f,
				  uint64_t n)
{
	struct value_buf text = {0};

	put_u64(&text, n);
	return cell_put_decimal(p, f, value_buf_end(&text, p->arena));
}

enum cell_end cell_put_set(struct pen *p, const struct event_form *f,
			   const struct value *v)
{
	if (f->way == WAY_INTEGER || f->way == WAY_YEAR)
		return put_whole(p, f, v);
	if (f->way == WAY_TEXT && f->type != VALUE_UUID)
		return put_chars(p, f, v);
	if (v->type != f->type)
		return CELL_UNFIT;
	if (f->way >= WAY_POINT)
		return cell_put_shape(p, f, v->bytes);
	if (f->way >= WAY_VECTOR)
		return cell_put_vector(p, f, v->bytes);
	if (f->way >= WAY_OID)
		return cell_put_native(p, f, v->bytes);
	if (f->way >= WAY_DATE)
		return cell_put_time(p, f, v);
	if (f->way == WAY_DECIMAL)
		return v->type == VALUE_UINT64
			       ? put_unsigned(p, f, v->u64)
			       : cell_put_decimal(p, f, v->bytes);
	if (f->way == WAY_BYTES)
		cell_put_binary(p->b, f->style, v->bytes);
	else if (f->way == WAY_BITS)
		put_bits(p, f, v->bytes);
	else if (v->type == VALUE_BIT)
		put_raw(p->b, v->bytes.len && v->bytes.data[0] == '1'
				      ? "true"
				      : "false");
	else if (v->type == VALUE_F32 && f->way == WAY_DOUBLE)
		put_real(p->b, (double)v->f32, false);
	else
		event_value_json(p->b, v);
	return CELL_TOLD;
}

/* -- what stands for no value ---------------------------------------------- */
/* Its numbers, without brackets. */
static const char *zero_shape(const struct event_form *f)
{
	static const char *const shapes[WAY__N] = {[WAY_POINT] = "0,0",
						   [WAY_LINE] = "0,1,0",
						   [WAY_CIRCLE] = "0,0,0",
						   [WAY_GEOMETRY] = "0,0,1,0"};

	if (f->is_postgis)
		return "010700000000000000"; /* an empty collection */
	if (native_is(&f->native, "box"))
		return "0,0,1,1";
	return native_is(&f->native, "polygon") ? "0,0,1,0,0,1"
						: shapes[f->way];
}

static void put_zero(struct pen *p, const struct event_form *f)
{
	const struct value zero = {.state = VALUE_SET, .type = f->type};

	if (f->is_array || f->way == WAY_VECTOR)
		put_raw(p->b, "[]");
	else if (f->way == WAY_SPARSE)
		put_raw(p->b, "{\"dimensions\":0,\"vector\":[]}");
	else if (f->way == WAY_INSTANT || f->way == WAY_ZONED_TIME)
		put_text(p->b, f->way == WAY_INSTANT ? "1970-01-01T00:00:00Z"
						     : "00:00:00Z");
	else if (f->way == WAY_DECIMAL || f->way == WAY_MONEY)
		cell_put_decimal(p, f, bytes_of_text("0"));
	else if (f->way == WAY_OID)
		put_char(p->b, '0');
	else if (f->way == WAY_TEXT || f->way == WAY_HSTORE)
		put_text(p->b, f->way == WAY_TEXT ? "" : "{}");
	else if (f->way < WAY_OID)
		cell_put_set(p, f, &zero);
	else if (f->native.kind == NATIVE_POSTGRES)
		cell_put_shape(p, f, bytes_of_text(zero_shape(f)));
	else
		put_raw(p->b, f->way == WAY_POINT
				      ? "{\"x\":0.0,\"y\":0.0,\"wkb\":null,"
					"\"srid\":null}"
				      : "{\"wkb\":\"\",\"srid\":null,"
					"\"extensions\":null}");
}

static void put_null(struct pen *p, const struct event_form *f)
{
	if (f->preset.len && !f->style->is_exact)
		put_bytes(p->b, f->preset);
	else
		put_raw(p->b, "null");
}

void cell_put_untold(struct pen *p, const struct event_form *f)
{
	const struct style *s = f->style;

	if (f->origin.is_nullable ||
	    (s->is_exact ? !s->has_schemas : f->preset.len > 0))
		put_null(p, f);
	else
		put_zero(p, f);
}

/* A list of numbers has the bytes of the text. */
static bool has_numbers(const struct event_form *f)
{
	return f->way == WAY_INTEGER ||
	       (f->way == WAY_DATE && f->style->time != UNIT_ISO &&
		f->style->time != UNIT_CONNECT);
}

static bool has_bytes(const struct event_form *f)
{
	return f->way == WAY_BYTES && f->style->bytes == BINARY_BYTES;
}

static void put_unavailable_list(struct value_buf *b,
				 const struct event_form *f)
{
	const char *text = f->style->unavailable;

	put_char(b, '[');
	if (has_bytes(f))
		put_base64(b, bytes_of_text(text));
	else if (f->type == VALUE_UUID && strcmp(text, EVENT_UNAVAILABLE) == 0)
		put_text(b, EVENT_UNAVAILABLE_UUID);
	else if (!has_numbers(f))
		put_text(b, text);
	for (size_t i = 0; has_numbers(f) && text[i]; i++) {
		put_raw(b, i ? "," : "");
		put_u64(b, (uint8_t)text[i]);
	}
	put_char(b, ']');
}

bool cell_has_placeholder(const struct event_form *f)
{
	if (f->is_postgis || f->is_lost || f->way == WAY_VECTOR ||
	    f->way == WAY_SPARSE)
		return false;
	return !f->style->has_schemas ||
	       strcmp(f->schema_type, "string") == 0 || has_bytes(f) ||
	       (f->is_array ? has_numbers(f) : f->way == WAY_HSTORE);
}

void cell_put_unavailable(struct pen *p, const struct event_form *f)
{
	const char *text = f->style->unavailable;
	struct value_buf pair = {0};

	if (!cell_has_placeholder(f)) {
		cell_put_untold(p, f);
	} else if (f->is_array) {
		put_unavailable_list(p->b, f);
	} else if (f->way == WAY_HSTORE) {
		put_char(&pair, '{');
		put_text(&pair, text);
		put_char(&pair, ':');
		put_text(&pair, text);
		put_char(&pair, '}');
		put_string(p->b, value_buf_end(&pair, p->arena));
	} else if (has_bytes(f)) {
		put_base64(p->b, bytes_of_text(text));
	} else {
		put_text(p->b, text);
	}
}

/* -- any value ------------------------------------------------------------- */
static enum cell_end put_odd(struct pen *p, const struct event_form *f,
			     const struct value *v)
{
	const struct raw_value odd = raw_value_of(v);

	if (odd.form == RAW_VALUE_INTEGER
		    ? f->way == WAY_INTEGER
		    : f->way == WAY_TEXT && odd.form == RAW_VALUE_TEXT)
		return event_value_json(p->b, v) ? CELL_TOLD : CELL_UNFIT;
	return odd.kind == NATIVE_MARIADB && f->way >= WAY_DATE &&
			       f->way <= WAY_INSTANT
		       ? CELL_LOST
		       : CELL_UNFIT;
}

const char *cell_put(struct pen *p, const struct event_form *f,
		     const struct value *v)
{
	const size_t from = p->b->len;
	struct value bare;
	enum cell_end end;

	if (v->state == VALUE_NULL || f->is_lost) {
		put_null(p, f);
		return NULL;
	}
	if (v->state == VALUE_SET && v->type == VALUE_CARGO)
		return "the value is not available";
	if (f->native.is_dynamic && v->state == VALUE_SET) {
		bare = native_bare(v, f->native.text);
		v = &bare;
	}
	if (v->state == VALUE_RAW)
		end = put_odd(p, f, v);
	else if (f->is_array)
		end = v->type == VALUE_NATIVE ? cell_put_array(p, f, v->bytes)
					      : CELL_UNFIT;
	else
		end = cell_put_set(p, f, v);
	if (end == CELL_TOLD)
		return NULL;
	p->b->len = from;
	if ((end == CELL_LOST && !f->style->is_exact) ||
	    (p->is_past && f->style->has_schemas)) {
		cell_put_untold(p, f);
		return NULL;
	}
	if (!event_value_json(p->b, v) && !p->is_past)
		return "the text is not valid UTF-8; correct it in the source";
	return f->style->has_schemas
		       ? "the field's schema type cannot represent the value; "
			 "correct it in the source, or use JSON with schemas: "
			 "false"
		       : NULL;
}
