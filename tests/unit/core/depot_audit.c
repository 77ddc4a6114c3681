#include "depot_audit.h"

#include <string.h>

#include "base/endian.h"
#include "tests/unit/values.h"

enum { F = FINGERPRINT_BYTES };

static uint64_t count_names(const struct kv *kv, const uint8_t *digest)
{
	struct bytes found, v;
	uint64_t n = 0;

	for (const char *c = "ERB"; *c; c++) {
		struct value_buf at = {0};
		value_buf_put(&at, c, 1);
		while (kv->seek(kv->ctx, value_buf_view(&at), at.len > 1,
				&found, &v) &&
		       found.data[0] == (uint8_t)*c) {
			for (size_t i = 0; i < v.len; i += F)
				n += memcmp(v.data + i, digest, F) == 0;
			at.len = 0;
			value_buf_put(&at, found.data, found.len);
		}
		value_buf_free(&at);
	}
	return n;
}

/* Behind the veil the pieces of a value are no neighbours. */
static uint64_t piece_bytes(const struct kv *kv, const uint8_t *digest)
{
	uint8_t last[1 + F + 4] = {'D'};
	struct bytes key = {last, 1}, found, v;
	uint64_t bytes = 0;

	while (kv->seek(kv->ctx, key, true, &found, &v) &&
	       found.len == sizeof last && found.data[0] == 'D') {
		if (memcmp(found.data + 1, digest, F) == 0)
			bytes += v.len;
		memcpy(last, found.data, sizeof last);
		key.len = sizeof last;
	}
	return bytes;
}

const char *depot_audit(const struct kv *kv, const struct depot *d)
{
	uint8_t at[1 + F] = {'C'};
	struct bytes found, v;
	size_t len = 1;
	uint64_t n = 0, bytes = 0;

	while (kv->seek(kv->ctx, (struct bytes){at, len}, len > 1, &found,
			&v) &&
	       found.data[0] == 'C') {
		len = found.len;
		memcpy(at, found.data, len);
		uint64_t has = get_u64(v.data + 8),
			 names = get_u64(v.data + 24);
		if (names == 0 || count_names(kv, at + 1) != names)
			return "a value is not named as often as it says";
		if (piece_bytes(kv, at + 1) != has)
			return "a value does not have the pieces that it says";
		n++;
		bytes += has;
	}
	return n == d->n && bytes == d->bytes ? NULL : "the sums are wrong";
}
