/* SipHash-2-4 with 128 bits: a digest that only who has the key can compute, so
 * that nobody else can try out what it stands for. Any thread. */
#ifndef BASE_SIPHASH_H
#define BASE_SIPHASH_H

#include <stddef.h>
#include <stdint.h>

enum { SIPHASH_KEY_BYTES = 16, SIPHASH_BYTES = 16 };

void siphash(const uint8_t key[SIPHASH_KEY_BYTES], const void *data, size_t len,
	     uint8_t out[SIPHASH_BYTES]);

#endif
