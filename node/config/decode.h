/* Decode: a node file or definition file as editors and shells save it becomes
 * the plain UTF-8 that is parsed and stored. Any thread. */
#ifndef NODE_CONFIG_DECODE_H
#define NODE_CONFIG_DECODE_H

#include "base/bytes.h"

/* Converts UTF-16 that has a byte-order mark, drops the mark, and makes
 * comments of a Markdown code fence around the text. Line numbers stay. What
 * cannot be converted is copied, so that the parser says what is wrong.
 * The caller frees the result, which has a NUL after its *len bytes. */
char *config_decode(struct bytes file, size_t *len);

#endif
