#include "connectors/common/parquet/cell_decode.h"

#include "connectors/common/value/text.h"

enum { JULIAN_DAY_OF_1970 = 2440588 };

static bool is_stored_as_integer(const struct footer_column *c)
{
	return c->type.physical == PHYSICAL_INT32 ||
	       c->type.physical == PHYSICAL_INT64;
}

static bool is_plain_integer(const struct footer_column *c)
{
	return is_stored_as_integer(c) &&
	       (c->logical == LOGICAL_NONE || c->logical == LOGICAL_INTEGER);
}

static bool has_time_unit(const struct footer_column *c, enum logical logical)
{
	return is_stored_as_integer(c) && c->logical == logical &&
	       c->unit >= UNIT_MILLIS && c->unit <= UNIT_NANOS;
}

static bool is_convertible(const struct footer_column *from,
			   const struct warehouse_column *to)
{
	const enum physical physical = from->type.physical;
	const bool is_string = physical >= PHYSICAL_BYTE_ARRAY;

	switch (to->type) {
	case VALUE_BOOL:
		return physical == PHYSICAL_BOOLEAN;
	case VALUE_INT64:
		return is_plain_integer(from) &&
		       (physical == PHYSICAL_INT32 ||
			(!from->is_unsigned &&
			 (!to->max || to->max > INT32_MAX)));
	case VALUE_UINT64:
		return is_plain_integer(from) && from->is_unsigned;
	case VALUE_DECIMAL:
		return from->logical == LOGICAL_DECIMAL &&
		       (is_stored_as_integer(from) || is_string) &&
		       from->scale == (uint32_t)to->scale &&
		       from->precision <= (uint32_t)to->precision;
	case VALUE_F32:
		return physical == PHYSICAL_FLOAT;
	case VALUE_F64:
		return physical == PHYSICAL_FLOAT ||
		       physical == PHYSICAL_DOUBLE;
	case VALUE_TEXT:
		return physical == PHYSICAL_BYTE_ARRAY &&
		       from->logical != LOGICAL_DECIMAL;
	case VALUE_BYTES:
		return is_string && from->logical != LOGICAL_DECIMAL;
	case VALUE_DATE:
		return physical == PHYSICAL_INT32 &&
		       from->logical == LOGICAL_DATE;
	case VALUE_TIME:
		return has_time_unit(from, LOGICAL_TIME);
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		/* Engines disagree about isAdjustedToUTC, so the table's schema
		 * decides whether there is a time zone. */
		return physical == PHYSICAL_INT96 ||
		       has_time_unit(from, LOGICAL_TIMESTAMP);
	case VALUE_UUID:
		return physical == PHYSICAL_FIXED && from->type.width == 16 &&
		       from->logical != LOGICAL_DECIMAL;
	default:
		return false;
	}
}

int parquet_cell_check(const struct footer_column *from,
		       const struct warehouse_column *to, struct err *e)
{
	if (from->is_nested)
		return err_set_about(
			e, ERR_FORMAT, NULL, to->name,
			"column %.200s is nested in the Parquet file, "
			"but must be of type %s",
			to->name, value_type_name(to->type));
	if (!is_convertible(from, to))
		return err_set_about(
			e, ERR_FORMAT, NULL, to->name,
			"column %.200s has a type in the Parquet file that cannot be read as the table's %s",
			to->name, value_type_name(to->type));
	return 0;
}

static int64_t integer_of(const struct footer_column *from, struct bytes plain)
{
	int64_t n;

	if (plain.len == 4 && from->is_unsigned)
		return parquet_get_u32(plain.data);
	if (plain.len == 4)
		return (int32_t)parquet_get_u32(plain.data);
	memcpy(&n, plain.data, sizeof n);
	return n;
}

static bool read_unscaled(const struct footer_column *from, struct bytes plain,
			  parquet_number *out)
{
	if (is_stored_as_integer(from)) {
		*out = integer_of(from, plain);
		return true;
	}
	if (plain.len == 0)
		return false;
	*out = plain.data[0] < 128 ? 0 : -1;
	for (size_t i = 0; i < plain.len; i++) {
		if (*out >> 119 != 0 && *out >> 119 != -1)
			return false;
		*out = (parquet_number)((parquet_bits)*out << 8 |
					plain.data[i]);
	}
	return true;
}

static bool print_unscaled(parquet_number n, const struct warehouse_column *to,
			   struct parquet_cell_text *text, struct bytes *out)
{
	uint8_t *const end = text->data + sizeof text->data;
	uint8_t *at = end;
	parquet_bits rest = n < 0 ? -(parquet_bits)n : (parquet_bits)n;

	for (int i = 0; rest || i <= to->scale; i++) {
		if (rest && i >= to->precision)
			return false;
		if (i && i == to->scale)
			*--at = '.';
		/* Dividing 128 bits is many times slower. */
		const parquet_bits tens =
			rest >> 64 ? rest / 10 : (uint64_t)rest / 10;

		*--at = (uint8_t)('0' + (rest - tens * 10));
		rest = tens;
	}
	if (n < 0)
		*--at = '-';
	*out = (struct bytes){at, (size_t)(end - at)};
	return true;
}

/* The inverse of warehouse_moment. */
static int64_t with_infinities(int64_t n, int64_t max)
{
	if (n <= -max)
		return INT64_MIN;
	return n == max ? INT64_MAX : n;
}

static bool read_microseconds(const struct footer_column *from,
			      struct bytes plain, int64_t *out)
{
	if (from->type.physical == PHYSICAL_INT96) {
		const int32_t day = (int32_t)parquet_get_u32(plain.data + 8);
		const int64_t ns =
			integer_of(from, (struct bytes){plain.data, 8});
		const parquet_number us =
			((parquet_number)day - JULIAN_DAY_OF_1970) *
				PUT_DAY_US +
			put_floor(ns, 1000);

		*out = with_infinities((int64_t)us, INT64_MAX);
		return us == (int64_t)us;
	}
	*out = with_infinities(integer_of(from, plain), INT64_MAX);
	if (from->unit == UNIT_MICROS || *out == INT64_MAX || *out == INT64_MIN)
		return true;
	if (from->unit == UNIT_MILLIS)
		return !__builtin_mul_overflow(*out, 1000, out);
	*out = put_floor(*out, 1000);
	return true;
}

static void read_real(struct bytes plain, struct value *out)
{
	float f;

	if (out->type == VALUE_F32) {
		memcpy(&out->f32, plain.data, sizeof out->f32);
	} else if (plain.len == sizeof f) {
		memcpy(&f, plain.data, sizeof f);
		out->f64 = f;
	} else {
		memcpy(&out->f64, plain.data, sizeof out->f64);
	}
}

bool parquet_cell_decode(const struct footer_column *from,
			 const struct warehouse_column *to, struct bytes plain,
			 struct parquet_cell_text *text, struct value *out)
{
	parquet_number n;

	if (!plain.data) {
		*out = (struct value){.state = VALUE_NULL};
		return true;
	}
	*out = (struct value){.state = VALUE_SET, .type = to->type};
	switch (to->type) {
	case VALUE_BOOL:
		out->boolean = plain.data[0] != 0;
		return true;
	case VALUE_INT64:
	case VALUE_UINT64:
		out->i64 = integer_of(from, plain);
		return !to->max ||
		       (out->i64 <= to->max && out->i64 >= -to->max - 1);
	case VALUE_DECIMAL:
		return read_unscaled(from, plain, &n) &&
		       print_unscaled(n, to, text, &out->bytes);
	case VALUE_F32:
	case VALUE_F64:
		read_real(plain, out);
		return true;
	case VALUE_DATE:
		out->i64 = with_infinities((int32_t)parquet_get_u32(plain.data),
					   INT32_MAX);
		return true;
	case VALUE_TIME:
		return read_microseconds(from, plain, &out->i64) &&
		       out->i64 >= 0 && out->i64 <= PUT_DAY_US;
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return read_microseconds(from, plain, &out->i64);
	case VALUE_UUID:
		memcpy(out->uuid, plain.data, sizeof out->uuid);
		return true;
	default:
		out->bytes = plain;
		return to->type == VALUE_BYTES || text_is_utf8(plain);
	}
}
