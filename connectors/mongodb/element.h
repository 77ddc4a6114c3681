/* Accessors for BSON elements that accept an element of any type, where those
 * of libbson would leave their results undefined. Results borrow from the
 * document. Pure; any thread. */
#ifndef CONNECTORS_MONGODB_ELEMENT_H
#define CONNECTORS_MONGODB_ELEMENT_H

#include <stdbool.h>

#include "base/bytes.h"

#include <bson/bson.h>

/* By a dotted path. */
static inline bool element_find(const bson_t *document, const char *path,
				bson_iter_t *out)
{
	bson_iter_t it;

	return bson_iter_init(&it, document) &&
	       bson_iter_find_descendant(&it, path, out);
}

/* "" unless it is a string. */
static inline const char *element_text(const bson_iter_t *it)
{
	return BSON_ITER_HOLDS_UTF8(it) ? bson_iter_utf8(it, NULL) : "";
}

/* The encoded document; empty unless it is one. */
static inline struct bytes element_document_bytes(const bson_iter_t *it)
{
	const uint8_t *data = NULL;
	uint32_t len = 0;

	if (BSON_ITER_HOLDS_DOCUMENT(it))
		bson_iter_document(it, &len, &data);
	return (struct bytes){data, len};
}

/* A read-only view, which need not be destroyed. False: it is no document. */
static inline bool element_view(struct bytes encoded, bson_t *out)
{
	return encoded.len && bson_init_static(out, encoded.data, encoded.len);
}

static inline bool element_document(const bson_iter_t *it, bson_t *out)
{
	return element_view(element_document_bytes(it), out);
}

/* Iterates over an embedded document or an array. False: it is neither. */
static inline bool element_enter(const bson_iter_t *it, bson_iter_t *child)
{
	return (BSON_ITER_HOLDS_DOCUMENT(it) || BSON_ITER_HOLDS_ARRAY(it)) &&
	       bson_iter_recurse(it, child);
}

static inline struct bytes element_encoded(const bson_t *document)
{
	return (struct bytes){bson_get_data(document), document->len};
}

/* Empty unless it is binary data. */
static inline struct bytes element_binary(const bson_iter_t *it)
{
	const uint8_t *data = NULL;
	uint32_t len = 0;

	if (BSON_ITER_HOLDS_BINARY(it))
		bson_iter_binary(it, NULL, &len, &data);
	return (struct bytes){data, len};
}

/* A BSON timestamp as seconds << 32 | increment; 0 unless it is one. */
static inline uint64_t element_time(const bson_iter_t *it)
{
	uint32_t seconds = 0, increment = 0;

	if (BSON_ITER_HOLDS_TIMESTAMP(it))
		bson_iter_timestamp(it, &seconds, &increment);
	return (uint64_t)seconds << 32 | increment;
}

static inline void element_append_time(bson_t *document, const char *name,
				       uint64_t time)
{
	BSON_APPEND_TIMESTAMP(document, name, (uint32_t)(time >> 32),
			      (uint32_t)time);
}

/* The name of an array's element, valid until the end of the caller's block. */
#define ELEMENT_INDEX(i) element_index(i, (char[ELEMENT_INDEX_BYTES]){0})
enum { ELEMENT_INDEX_BYTES = 16 };
static inline const char *element_index(uint32_t i, char *digits)
{
	const char *name;

	bson_uint32_to_string(i, &name, digits, ELEMENT_INDEX_BYTES);
	return name;
}

/* 0 unless it is a date that microseconds can express. */
static inline int64_t element_date_us(const bson_iter_t *it)
{
	int64_t us;

	return BSON_ITER_HOLDS_DATE_TIME(it) &&
			       !__builtin_mul_overflow(bson_iter_date_time(it),
						       1000, &us)
		       ? us
		       : 0;
}

#endif
