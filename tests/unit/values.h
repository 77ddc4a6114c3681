/* Values and bytes as tests write them down. What they point to is borrowed. */
#ifndef TESTS_UNIT_VALUES_H
#define TESTS_UNIT_VALUES_H

#include <string.h>

#include "proto/value.h"

/* Without its end. */
static inline struct bytes bytes_of(const char *text)
{
	return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static inline struct value int_value(int64_t n)
{
	return (struct value){
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = n};
}

/* Of a type whose values are bytes. */
static inline struct value typed_value(enum value_type type, const char *text)
{
	return (struct value){
		.state = VALUE_SET, .type = type, .bytes = bytes_of(text)};
}

static inline struct value text_value(const char *text)
{
	return typed_value(VALUE_TEXT, text);
}

#endif
