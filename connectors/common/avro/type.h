/* Type: a parsed Avro schema, as far as reading needs it. Pure; any thread. */
#ifndef CONNECTORS_COMMON_AVRO_TYPE_H
#define CONNECTORS_COMMON_AVRO_TYPE_H

#include "base/arena.h"
#include "base/err.h"
#include "proto/value.h"

/* Of a schema's nesting, and of a datum's. */
enum { TYPE_DEPTH_MAX = 200 };

enum type_base {
	TYPE_NULL,
	TYPE_BOOLEAN,
	TYPE_INT,
	TYPE_LONG,
	TYPE_FLOAT,
	TYPE_DOUBLE,
	TYPE_BYTES,
	TYPE_STRING,
	TYPE_ARRAY,
	TYPE_MAP,
	TYPE_RECORD,
	TYPE_ENUM,
	TYPE_FIXED,
	TYPE_UNION,
	TYPE__N
};

enum type_logical {
	LOGICAL_NONE,
	LOGICAL_DECIMAL,
	LOGICAL_BIG_DECIMAL,
	LOGICAL_UUID,
	LOGICAL_DURATION,
	LOGICAL_DATE,
	LOGICAL_TIME,
	LOGICAL_TIMESTAMP,
	LOGICAL_LOCAL_TIMESTAMP,
	LOGICAL__N
};

/* A field, a branch of a union, a symbol (without a type), or the items of an
 * array or a map. */
struct type_member {
	struct bytes label; /* its name as a JSON string, or empty */
	const struct avro_type *type;
};

/* Records can refer to themselves, so types form a graph. */
struct avro_type {
	enum type_base base;
	enum type_logical logical;
	int64_t scale;   /* of a decimal */
	int64_t unit_ns; /* of a time */
	size_t size;     /* of a fixed */
	struct type_member *members;
	size_t n_members;
	struct bytes connect_name, connect_parameters; /* JSON, or empty */
};

/* The named types that a schema can use: its own and those of the schemas that
 * were parsed before it. Owns the types. */
struct type_scope {
	struct arena arena;
	struct map *names;
};

void type_scope_init(struct type_scope *scope);
void type_scope_clear(struct type_scope *scope);

/* Copies the text. ERR_DATA: it is not an Avro schema. */
int type_parse(struct type_scope *scope, struct bytes text,
	       const struct avro_type **out, struct err *e);
/* Of a union of null and one other type, that type; otherwise `t`. */
const struct avro_type *type_without_null(const struct avro_type *t);
/* Appends as much of a Kafka Connect schema as connectors/common/ingest uses:
 * the fields, with the names and parameters of their types. */
void type_put_connect(const struct avro_type *t, struct value_buf *out);

#endif
