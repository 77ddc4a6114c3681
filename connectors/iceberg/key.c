#include "connectors/iceberg/key.h"

#include "connectors/iceberg/bytes.h"
#include "proto/definition.pb-c.h"

enum { TAG_NULL, TAG_SET, SIGN_BIT = 0x80, ESCAPED_ZERO = 0xff };

static void put_integer(struct value_buf *out, int64_t n)
{
	const uint64_t ordered = (uint64_t)n ^ UINT64_C(1) << 63;

	ice_store_little_endian(put_room(out, sizeof n),
				__builtin_bswap64(ordered));
}

/* Two zeros end the value, so it sorts before any longer one. */
static void put_terminated(struct value_buf *out, struct bytes b)
{
	for (const uint8_t *zero; b.len && (zero = memchr(b.data, 0, b.len));) {
		const size_t len = (size_t)(zero - b.data) + 1;

		put_bytes(out, (struct bytes){b.data, len});
		put_char(out, (char)ESCAPED_ZERO);
		b = (struct bytes){b.data + len, b.len - len};
	}
	put_bytes(out, b);
	memset(put_room(out, 2), 0, 2);
}

void ice_key_put(struct value_buf *out, const struct warehouse_column *c,
		 const struct value *v)
{
	uint8_t *digits = NULL;

	put_char(out, v->state == VALUE_SET ? TAG_SET : TAG_NULL);
	if (v->state != VALUE_SET)
		return;
	switch (c->type) {
	case VALUE_INT64:
	case VALUE_TIME:
		put_integer(out, v->i64);
		break;
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		put_integer(out, warehouse_moment(v));
		break;
	case VALUE_TEXT:
	case VALUE_BYTES:
		put_terminated(out, v->bytes);
		break;
	case VALUE_DECIMAL:
		digits = put_room(out, WAREHOUSE_DECIMAL_BYTES);
		warehouse_unscaled(c, v->bytes, digits);
		digits[0] ^= SIGN_BIT;
		break;
	default:
		value_write(out, v);
	}
}

bool ice_key_convert(const struct ice_layout *layout,
		     const struct ice_binding *binding, struct bytes key,
		     struct arena *arena, struct bytes *out)
{
	struct value_reader in = value_reader(key);
	struct value_buf buf = {0};
	bool fits = true;

	for (size_t i = 0; fits && i < binding->n_keys; i++) {
		const size_t at = binding->keys[i];
		const Synod__Definition__Field *f =
			binding->of->table->fields[binding->fields[at]];
		struct value v = {0};

		fits = value_read(&in, &v);
		v = native_bare(&v, f->native);
		fits = fits && ice_value_fit(&layout->columns[at], &v, arena,
					     NULL) == 0;
		if (fits)
			ice_key_put(&buf, &layout->columns[at], &v);
	}
	const struct bytes converted = value_buf_end(&buf, arena);

	if (fits)
		*out = converted;
	return fits;
}

/* A bound is a little-endian integer of either width, because the column may
 * have been promoted since. */
static bool put_integer_bound(struct value_buf *out, struct bytes bound)
{
	if (bound.len != sizeof(int32_t) && bound.len != sizeof(int64_t))
		return false;
	const uint64_t n = ice_load_little_endian(bound.data, bound.len);

	put_integer(out,
		    bound.len == sizeof(int32_t) ? (int32_t)n : (int64_t)n);
	return true;
}

static bool put_decimal_bound(struct value_buf *out, struct bytes bound)
{
	if (bound.len == 0 || bound.len > WAREHOUSE_DECIMAL_BYTES)
		return false;
	const size_t padding = WAREHOUSE_DECIMAL_BYTES - bound.len;
	uint8_t *digits = put_room(out, WAREHOUSE_DECIMAL_BYTES);

	memset(digits, bound.data[0] & SIGN_BIT ? UINT8_MAX : 0, padding);
	memcpy(digits + padding, bound.data, bound.len);
	digits[0] ^= SIGN_BIT;
	return true;
}

bool ice_key_put_bound(struct value_buf *out, const struct warehouse_column *c,
		       struct bytes bound)
{
	if (!bound.data)
		return false;
	put_char(out, TAG_SET);
	switch (c->type) {
	case VALUE_INT64:
	case VALUE_TIME:
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return put_integer_bound(out, bound);
	case VALUE_TEXT:
	case VALUE_BYTES:
		put_terminated(out, bound);
		return true;
	case VALUE_DECIMAL:
		return put_decimal_bound(out, bound);
	default:
		return false;
	}
}

bool ice_key_starts_with_null(struct bytes key)
{
	return key.data[0] == TAG_NULL;
}
