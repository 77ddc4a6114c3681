#include "proto/ids.h"

#include "base/endian.h"
#include "proto/definition.pb-c.h"
#include "proto/value_scan.h"

enum { HAS_UPPER = 1 };

static uint64_t upper_of(connection_set s)
{
	return (uint64_t)(s >> 64);
}

static uint64_t lower_of(connection_set s)
{
	return (uint64_t)s | (upper_of(s) ? HAS_UPPER : 0);
}

static connection_set join_halves(uint64_t lower, uint64_t upper)
{
	return (connection_set)upper << 64 | (lower & ~(uint64_t)HAS_UPPER);
}

void connection_set_write(struct value_buf *buf, connection_set s)
{
	value_add_varint(buf, lower_of(s));
	if (upper_of(s))
		value_add_varint(buf, upper_of(s));
}

connection_set connection_set_read(struct value_reader *r)
{
	uint64_t lower = value_take_varint(r);

	return join_halves(lower, lower & HAS_UPPER ? value_take_varint(r) : 0);
}

size_t connection_set_put(uint8_t *at, connection_set s)
{
	put_u64(at, lower_of(s));
	if (!upper_of(s))
		return 8;
	put_u64(at + 8, upper_of(s));
	return CONNECTION_SET_BYTES;
}

size_t connection_set_get(const uint8_t *at, connection_set *out)
{
	uint64_t lower = get_u64(at);

	*out = join_halves(lower, lower & HAS_UPPER ? get_u64(at + 8) : 0);
	return lower & HAS_UPPER ? CONNECTION_SET_BYTES : 8;
}

connection_set connection_set_padded(const Synod__Definition__Field *f)
{
	return join_halves(f->padded_ids, f->padded_high_ids);
}

void connection_set_pad(Synod__Definition__Field *f, connection_set s)
{
	f->padded_ids = (uint64_t)s;
	f->padded_high_ids = upper_of(s);
}
