/* Thrift's compact protocol, in which Parquet encodes its footer and its page
 * headers. Pure; any thread. */
#ifndef CONNECTORS_COMMON_PARQUET_THRIFT_H
#define CONNECTORS_COMMON_PARQUET_THRIFT_H

#include "proto/value.h"

enum thrift_type {
	THRIFT_TRUE = 1,
	THRIFT_FALSE,
	THRIFT_BYTE,
	THRIFT_I16,
	THRIFT_I32,
	THRIFT_I64,
	THRIFT_DOUBLE,
	THRIFT_BINARY,
	THRIFT_LIST,
	THRIFT_SET,
	THRIFT_MAP,
	THRIFT_STRUCT,
	THRIFT_UUID
};
enum { THRIFT_DEPTH_MAX = 16 };

/* -- writing: field IDs must ascend in steps of less than 16 --------------- */
struct thrift_writer {
	struct value_buf *out;
	int ids[THRIFT_DEPTH_MAX]; /* of the last field of each open struct */
	size_t depth;
};
void thrift_put_bool(struct thrift_writer *t, int id, bool value);
void thrift_put_i32(struct thrift_writer *t, int id, int64_t n);
void thrift_put_i64(struct thrift_writer *t, int id, uint64_t n);
void thrift_put_bytes(struct thrift_writer *t, int id, struct bytes b);
/* The caller then writes the n elements. */
void thrift_put_list(struct thrift_writer *t, int id, enum thrift_type type,
		     size_t n);
/* Opens a struct. The ID is 0 for an element of a list or the outermost one. */
void thrift_begin(struct thrift_writer *t, int id);
void thrift_end(struct thrift_writer *t);

/* -- reading: malformed input sets r->is_bad, and results are then 0 ------- */
struct thrift_field {
	int id;
	enum thrift_type type;
};
/* Advances to the next field of a struct; zero f before the first. Returns
 * false at the end. The caller must read or skip each field. */
bool thrift_next(struct value_reader *r, struct thrift_field *f);
void thrift_skip(struct value_reader *r, struct thrift_field f);
int64_t thrift_integer(struct value_reader *r, struct thrift_field f);
/* An integer from 0 to INT32_MAX. */
uint32_t thrift_count(struct value_reader *r, struct thrift_field f);
struct bytes thrift_bytes(struct value_reader *r, struct thrift_field f);
/* The length of a list of structs, which is at most the remaining bytes. */
size_t thrift_structs(struct value_reader *r, struct thrift_field f);
/* Checks that f is a struct, and returns the start for thrift_next. */
struct thrift_field thrift_enter(struct value_reader *r, struct thrift_field f);

/* Unlike value_read_varint, these accept an encoding that is not minimal. */
uint64_t thrift_varint(struct value_reader *r);
int64_t thrift_zigzag(struct value_reader *r);
/* The next len bytes, or NULL if there are fewer. */
static inline const uint8_t *thrift_take(struct value_reader *r, uint64_t len)
{
	if (r->is_bad || len > (uint64_t)(r->end - r->at)) {
		r->is_bad = true;
		return NULL;
	}
	r->at += len;
	return r->at - len;
}

#endif
