#include "connectors/common/parquet/thrift.h"

#include "base/check.h"
#include "connectors/common/event/put.h"

/* A list of this length or more has its length in a varint. */
enum { LONG_LIST = 15 };

static void put_field(struct thrift_writer *t, int id, enum thrift_type type)
{
	put_char(t->out, (char)((id - t->ids[t->depth]) << 4 | (int)type));
	t->ids[t->depth] = id;
}

void thrift_put_bool(struct thrift_writer *t, int id, bool value)
{
	put_field(t, id, value ? THRIFT_TRUE : THRIFT_FALSE);
}

void thrift_put_i32(struct thrift_writer *t, int id, int64_t n)
{
	CHECK(n == (int32_t)n);
	put_field(t, id, THRIFT_I32);
	value_buf_zigzag(t->out, n);
}

void thrift_put_i64(struct thrift_writer *t, int id, uint64_t n)
{
	put_field(t, id, THRIFT_I64);
	value_buf_zigzag(t->out, (int64_t)n);
}

void thrift_put_bytes(struct thrift_writer *t, int id, struct bytes b)
{
	put_field(t, id, THRIFT_BINARY);
	value_buf_bytes(t->out, b);
}

void thrift_put_list(struct thrift_writer *t, int id, enum thrift_type type,
		     size_t n)
{
	put_field(t, id, THRIFT_LIST);
	put_char(t->out, (char)((n < LONG_LIST ? n : LONG_LIST) << 4 | type));
	if (n >= LONG_LIST)
		value_buf_varint(t->out, n);
}

void thrift_begin(struct thrift_writer *t, int id)
{
	if (id)
		put_field(t, id, THRIFT_STRUCT);
	CHECK(t->depth + 1 < THRIFT_DEPTH_MAX);
	t->ids[++t->depth] = 0;
}

void thrift_end(struct thrift_writer *t)
{
	put_char(t->out, 0);
	t->depth--;
}

/* -- reading --------------------------------------------------------------- */
static uint8_t take_byte(struct value_reader *r)
{
	const uint8_t *at = thrift_take(r, 1);

	return at ? *at : 0;
}

uint64_t thrift_varint(struct value_reader *r)
{
	uint64_t n = 0;

	for (unsigned shift = 0; shift < 64; shift += 7) {
		const uint8_t byte = take_byte(r);

		n |= (uint64_t)(byte & 127) << shift;
		if (byte < 128)
			return r->is_bad ? 0 : n;
	}
	r->is_bad = true;
	return 0;
}

int64_t thrift_zigzag(struct value_reader *r)
{
	const uint64_t n = thrift_varint(r);

	return (int64_t)(n >> 1 ^ -(n & 1));
}

bool thrift_next(struct value_reader *r, struct thrift_field *f)
{
	const uint8_t byte = take_byte(r);

	if (byte == 0)
		return false;
	const int64_t id = byte >> 4 ? f->id + (byte >> 4) : thrift_zigzag(r);

	r->is_bad |= id != (int16_t)id;
	*f = (struct thrift_field){(int16_t)id, (enum thrift_type)(byte & 15)};
	return !r->is_bad;
}

static size_t take_list(struct value_reader *r, enum thrift_type *type)
{
	const uint8_t byte = take_byte(r);
	const uint64_t n =
		byte >> 4 == LONG_LIST ? thrift_varint(r) : (uint64_t)byte >> 4;

	*type = (enum thrift_type)(byte & 15);
	r->is_bad |= n > (uint64_t)(r->end - r->at);
	return r->is_bad ? 0 : n;
}

/* A Boolean takes a byte in a collection, but none in a struct. */
static enum thrift_type as_element(unsigned type)
{
	return type == THRIFT_TRUE || type == THRIFT_FALSE
		       ? THRIFT_BYTE
		       : (enum thrift_type)type;
}

static void skip_value(struct value_reader *r, enum thrift_type type, int depth)
{
	struct thrift_field f = {0};

	r->is_bad |= depth > THRIFT_DEPTH_MAX;
	switch (type) {
	case THRIFT_TRUE:
	case THRIFT_FALSE:
		break;
	case THRIFT_BYTE:
		thrift_take(r, 1);
		break;
	case THRIFT_I16:
	case THRIFT_I32:
	case THRIFT_I64:
		thrift_varint(r);
		break;
	case THRIFT_DOUBLE:
	case THRIFT_UUID:
		thrift_take(r, type == THRIFT_DOUBLE ? 8 : 16);
		break;
	case THRIFT_BINARY:
		thrift_take(r, thrift_varint(r));
		break;
	case THRIFT_LIST:
	case THRIFT_SET:
		for (size_t n = take_list(r, &f.type); n && !r->is_bad; n--)
			skip_value(r, as_element(f.type), depth + 1);
		break;
	case THRIFT_MAP: {
		uint64_t n = thrift_varint(r);
		const unsigned types = n ? take_byte(r) : 0;

		for (; n && !r->is_bad; n--) {
			skip_value(r, as_element(types >> 4), depth + 1);
			skip_value(r, as_element(types & 15), depth + 1);
		}
		break;
	}
	case THRIFT_STRUCT:
		while (thrift_next(r, &f))
			skip_value(r, f.type, depth + 1);
		break;
	default:
		r->is_bad = true;
	}
}

void thrift_skip(struct value_reader *r, struct thrift_field f)
{
	skip_value(r, f.type, 0);
}

int64_t thrift_integer(struct value_reader *r, struct thrift_field f)
{
	r->is_bad |= f.type < THRIFT_I16 || f.type > THRIFT_I64;
	return thrift_zigzag(r);
}

uint32_t thrift_count(struct value_reader *r, struct thrift_field f)
{
	const int64_t n = thrift_integer(r, f);

	r->is_bad |= n < 0 || n > INT32_MAX;
	return r->is_bad ? 0 : (uint32_t)n;
}

struct bytes thrift_bytes(struct value_reader *r, struct thrift_field f)
{
	r->is_bad |= f.type != THRIFT_BINARY;
	const uint64_t len = thrift_varint(r);
	const uint8_t *data = thrift_take(r, len);

	return (struct bytes){data, data ? len : 0};
}

size_t thrift_structs(struct value_reader *r, struct thrift_field f)
{
	r->is_bad |= f.type != THRIFT_LIST;
	const size_t n = take_list(r, &f.type);

	r->is_bad |= n > 0 && f.type != THRIFT_STRUCT;
	return r->is_bad ? 0 : n;
}

struct thrift_field thrift_enter(struct value_reader *r, struct thrift_field f)
{
	r->is_bad |= f.type != THRIFT_STRUCT;
	return (struct thrift_field){0};
}
