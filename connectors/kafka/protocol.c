#include "connectors/kafka/protocol.h"

void kafka_set_int(uint8_t *at, enum kafka_width width, int64_t n)
{
	for (unsigned i = 0; i < width; i++)
		at[i] = (uint8_t)((uint64_t)n >> 8 * (width - 1 - i));
}

void kafka_put_int(struct value_buf *buf, enum kafka_width width, int64_t n)
{
	uint8_t encoded[KAFKA_INT64];

	kafka_set_int(encoded, width, n);
	value_buf_put(buf, encoded, width);
}

void kafka_put_string(struct value_buf *buf, const char *text)
{
	kafka_put_int(buf, KAFKA_INT16, text ? (int64_t)strlen(text) : -1);
	if (text)
		value_buf_put(buf, text, strlen(text));
}

void kafka_put_bytes(struct value_buf *buf, struct bytes data)
{
	kafka_put_int(buf, KAFKA_INT32, (int64_t)data.len);
	value_buf_put(buf, data.data, data.len);
}

struct bytes kafka_get_raw(struct value_reader *r, int64_t len)
{
	r->is_bad |= len > r->end - r->at;
	if (r->is_bad || len <= 0)
		return bytes_of_text("");
	r->at += len;
	return (struct bytes){r->at - len, (size_t)len};
}

int64_t kafka_get_int(struct value_reader *r, enum kafka_width width)
{
	const struct bytes encoded = kafka_get_raw(r, width);
	uint64_t n = encoded.len && encoded.data[0] & 0x80 ? UINT64_MAX : 0;

	for (size_t i = 0; i < encoded.len; i++)
		n = n << 8 | encoded.data[i];
	return (int64_t)n;
}

struct bytes kafka_get_string(struct value_reader *r)
{
	return kafka_get_raw(r, kafka_get_int(r, KAFKA_INT16));
}

struct bytes kafka_get_bytes(struct value_reader *r)
{
	return kafka_get_raw(r, kafka_get_int(r, KAFKA_INT32));
}

size_t kafka_get_count(struct value_reader *r)
{
	const int64_t n = kafka_get_int(r, KAFKA_INT32);

	r->is_bad |= n > r->end - r->at;
	return r->is_bad || n < 0 ? 0 : (size_t)n;
}

const char *kafka_printable(struct bytes text, char *dst, size_t cap)
{
	size_t i = 0;

	for (; i < text.len && i + 1 < cap; i++)
		dst[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~'
					? text.data[i]
					: ' ');
	dst[i] = 0;
	return dst;
}
