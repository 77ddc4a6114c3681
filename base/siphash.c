#include "base/siphash.h"

#include <string.h>

#include "base/endian.h"

static inline uint64_t rotate_left(uint64_t x, int n)
{
	return x << n | x >> (64 - n);
}

static inline void stir(uint64_t v[4], int n_rounds)
{
	for (int i = 0; i < n_rounds; i++) {
		v[0] += v[1];
		v[2] += v[3];
		v[1] = rotate_left(v[1], 13) ^ v[0];
		v[3] = rotate_left(v[3], 16) ^ v[2];
		v[0] = rotate_left(v[0], 32) + v[3];
		v[2] += v[1];
		v[1] = rotate_left(v[1], 17) ^ v[2];
		v[3] = rotate_left(v[3], 21) ^ v[0];
		v[2] = rotate_left(v[2], 32);
	}
}

static inline void absorb(uint64_t v[4], uint64_t word)
{
	v[3] ^= word;
	stir(v, 2);
	v[0] ^= word;
}

static inline uint64_t squeeze(uint64_t v[4])
{
	stir(v, 4);
	return v[0] ^ v[1] ^ v[2] ^ v[3];
}

void siphash(const uint8_t key[SIPHASH_KEY_BYTES], const void *data, size_t len,
	     uint8_t out[SIPHASH_BYTES])
{
	const uint64_t low = get_u64(key), high = get_u64(key + 8);
	const uint8_t *in = data;
	uint64_t v[4] = {low ^ 0x736f6d6570736575U,
			 high ^ 0x646f72616e646f6dU ^ 0xee,
			 low ^ 0x6c7967656e657261U, high ^ 0x7465646279746573U};
	uint8_t last[8] = {[7] = (uint8_t)len};
	size_t at = 0;

	for (; len - at >= 8; at += 8)
		absorb(v, get_u64(in + at));
	if (len > at)
		memcpy(last, in + at, len - at);
	absorb(v, get_u64(last));
	v[2] ^= 0xee;
	put_u64(out, squeeze(v));
	v[1] ^= 0xdd;
	put_u64(out + 8, squeeze(v));
}
