/* Builds the state key of a row's record from the row's key. */
#include <string.h>

#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/row/row.h"

static bool put_key_bytes(struct row_key *out, const void *data, size_t len)
{
	if (len > LIMIT_KEY_BYTES - out->len)
		return false;
	memcpy(out->data + out->len, data, len);
	out->len += len;
	return true;
}

static bool put_key_number(struct row_key *out, uint8_t tag, uint64_t n)
{
	uint8_t buf[8], head[2];
	size_t skip = 0;

	put_u64_be(buf, n);
	while (skip < sizeof buf && buf[skip] == 0)
		skip++;
	head[0] = tag;
	head[1] = (uint8_t)(sizeof buf - skip);
	return put_key_bytes(out, head, sizeof head) &&
	       put_key_bytes(out, buf + skip, sizeof buf - skip);
}

static bool is_varint(enum value_type type)
{
	return type == VALUE_INT64 || type == VALUE_UINT64 ||
	       type == VALUE_DATE || type == VALUE_TIME ||
	       type == VALUE_DATETIME || type == VALUE_TIMESTAMP;
}

/*
 * Appends the key's values, with varints in big-endian form, so that
 * consecutive keys share a page. Returns false if the key is too long or
 * malformed.
 */
static bool put_direct(struct row_key *out, struct bytes key)
{
	struct value_reader in = value_reader(key), body;
	struct value v;

	while (in.at != in.end) {
		const uint8_t *from = in.at;
		if (!value_read(&in, &v))
			return false;
		size_t len = (size_t)(in.at - from);
		if (v.state != VALUE_SET || !is_varint(v.type)) {
			if (!put_key_bytes(out, from, len))
				return false;
			continue;
		}
		body = value_reader((struct bytes){from + 1, len - 1});
		if (!put_key_number(out, *from, value_read_varint(&body)))
			return false;
	}
	return true;
}

void row_key_of(struct row_key *out, uint32_t table_id, struct bytes key)
{
	struct key head = key_of_u32(KEY_ROW, table_id);

	out->whole = key;
	memcpy(out->data, head.data, head.len);
	out->data[5] = key.len ? ROW_KEY_DIRECT : ROW_KEY_TABLE;
	out->len = ROW_KEY_HEAD;
	if (key.len && !put_direct(out, key)) {
		out->data[5] = ROW_KEY_DIGEST;
		/* row_load() detects a collision of digests. */
		key_digest(out->data + ROW_KEY_HEAD, key);
		out->len = ROW_KEY_HEAD + 16;
	}
}

struct bytes row_key_bytes(const struct row_key *k)
{
	return (struct bytes){k->data, k->len};
}
