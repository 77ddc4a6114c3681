/* Base64 of RFC 4648. Pure; any thread. */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include <stdbool.h>
#include <stddef.h>

#include "base/bytes.h"

/* The characters of so many bytes, with padding. */
static inline size_t base64_len(size_t n_bytes)
{
	return (n_bytes + 2) / 3 * 4;
}

/* Writes base64_len characters, and no NUL. */
void base64_write(struct bytes data, char *dst);
/* Reads either alphabet, with or without padding and line breaks. dst has room
 * for text.len * 3 / 4 bytes. False: it is not base64. */
bool base64_read(struct bytes text, uint8_t *dst, size_t *len);

#endif
