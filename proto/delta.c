#include "proto/delta.h"

#include <string.h>

#include "base/digest.h"
#include "base/endian.h"

enum {
	DIGEST_BYTES = 8,
	/* A shorter common run saves less than the extra header costs. */
	COMMON_MIN_BYTES = 8,
	COMPARE_BYTES = 64,
};

/* -- making ---------------------------------------------------------------- */
struct maker {
	struct value_buf *out;
	const uint8_t *done; /* end of the last run in the old position */
};

static struct bytes slice(struct bytes b, size_t begin, size_t end)
{
	return (struct bytes){b.len ? b.data + begin : b.data, end - begin};
}

static size_t common_prefix(struct bytes a, struct bytes b)
{
	const size_t most = a.len < b.len ? a.len : b.len;
	size_t n = 0;

	while (most - n >= COMPARE_BYTES &&
	       memcmp(a.data + n, b.data + n, COMPARE_BYTES) == 0)
		n += COMPARE_BYTES;
	while (n < most && a.data[n] == b.data[n])
		n++;
	return n;
}

static size_t common_suffix(struct bytes a, struct bytes b)
{
	const size_t most = a.len < b.len ? a.len : b.len;
	size_t n = 0;

	while (most - n >= COMPARE_BYTES &&
	       memcmp(a.data + a.len - n - COMPARE_BYTES,
		      b.data + b.len - n - COMPARE_BYTES, COMPARE_BYTES) == 0)
		n += COMPARE_BYTES;
	while (n < most && a.data[a.len - n - 1] == b.data[b.len - n - 1])
		n++;
	return n;
}

/* Finds to[at, at + len) in `from`. The records of tables resemble each other,
 * so the places at the same distance from either end are preferred. */
static const uint8_t *find_block(struct bytes from, struct bytes to, size_t at,
				 size_t len)
{
	const uint8_t *block = to.data + at;
	const size_t rest = to.len - at;

	if (at + len <= from.len && memcmp(from.data + at, block, len) == 0)
		return from.data + at;
	if (rest <= from.len &&
	    memcmp(from.data + from.len - rest, block, len) == 0)
		return from.data + from.len - rest;
	return memmem(from.data, from.len, block, len);
}

/* Finds a place inside a common run, at least a quarter away from both ends of
 * `to`, which bounds the depth of the recursion. Long blocks are tried first: a
 * short one may match the record of another table. */
static bool find_split(struct bytes from, struct bytes to, size_t *from_at,
		       size_t *to_at)
{
	static const size_t quarters[] = {2, 1, 3};
	size_t len = to.len / 2 < from.len ? to.len / 2 : from.len;

	for (; len >= COMMON_MIN_BYTES; len /= 2)
		for (size_t i = 0; i < 3; i++) {
			const size_t middle = to.len * quarters[i] / 4;
			const uint8_t *found =
				find_block(from, to, middle - len / 2, len);

			if (!found)
				continue;
			*from_at = (size_t)(found - from.data) + len / 2;
			*to_at = middle;
			return true;
		}
	return false;
}

static void put_runs(struct maker *m, struct bytes from, struct bytes to)
{
	const size_t prefix = common_prefix(from, to);
	size_t from_at = 0, to_at = 0;

	from = slice(from, prefix, from.len);
	to = slice(to, prefix, to.len);
	const size_t suffix = common_suffix(from, to);
	from.len -= suffix;
	to.len -= suffix;
	if (from.len == 0 && to.len == 0)
		return;
	if (find_split(from, to, &from_at, &to_at)) {
		put_runs(m, slice(from, 0, from_at), slice(to, 0, to_at));
		put_runs(m, slice(from, from_at, from.len),
			 slice(to, to_at, to.len));
		return;
	}
	value_buf_varint(m->out, (uint64_t)(from.data - m->done));
	value_buf_bytes(m->out, from);
	value_buf_bytes(m->out, to);
	m->done = from.data + from.len;
}

void delta_make(struct bytes from, struct bytes to, struct value_buf *out)
{
	uint8_t digest[DIGEST_BYTES];

	if (from.len == 0)
		from.data = (const uint8_t *)""; /* no arithmetic on NULL */
	struct maker m = {.out = out, .done = from.data};

	put_u64(digest, digest64(from.data, from.len));
	value_buf_put(out, digest, sizeof digest);
	put_runs(&m, from, to);
}

/* -- reading --------------------------------------------------------------- */
static bool replace_runs(struct bytes delta, struct bytes src, bool is_forward,
			 struct value_buf *dst)
{
	struct value_reader in =
		value_reader(slice(delta, DIGEST_BYTES, delta.len));

	dst->len = 0;
	while (in.at != in.end) {
		const uint64_t common = value_read_varint(&in);
		const struct bytes older = value_read_bytes(&in);
		const struct bytes newer = value_read_bytes(&in);
		const struct bytes found = is_forward ? older : newer;
		const struct bytes wanted = is_forward ? newer : older;

		if (in.is_bad || common > src.len ||
		    found.len > src.len - common ||
		    bytes_compare(slice(src, common, common + found.len),
				  found) != 0)
			return false;
		value_buf_put(dst, src.data, common);
		value_buf_put(dst, wanted.data, wanted.len);
		src = slice(src, common + found.len, src.len);
	}
	value_buf_put(dst, src.data, src.len);
	return true;
}

static bool is_made_from(struct bytes delta, struct bytes from)
{
	return get_u64(delta.data) == digest64(from.data, from.len);
}

bool delta_apply(struct bytes delta, struct bytes from, struct value_buf *to)
{
	return delta.len >= DIGEST_BYTES && is_made_from(delta, from) &&
	       replace_runs(delta, from, true, to);
}

bool delta_revert(struct bytes delta, struct bytes to, struct value_buf *from)
{
	return delta.len >= DIGEST_BYTES &&
	       replace_runs(delta, to, false, from) &&
	       is_made_from(delta, value_buf_view(from));
}
