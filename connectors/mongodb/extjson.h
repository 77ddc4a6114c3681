/* MongoDB's Extended JSON. libbson's writer has neither the legacy form nor the
 * spacing of the Java driver, and Kafka keys must equal Debezium's byte for
 * byte. Pure; any thread. */
#ifndef CONNECTORS_MONGODB_EXTJSON_H
#define CONNECTORS_MONGODB_EXTJSON_H

#include "proto/value.h"

#include <bson/bson.h>

enum extjson_style {
	/* Relaxed Extended JSON v2 without spaces, for JSON columns. */
	EXTJSON_RELAXED,
	/* What Debezium writes for documents (the legacy strict mode, which
	 * keeps all types), for keys, and for updatedFields. */
	EXTJSON_STRICT,
	EXTJSON_KEY,
	EXTJSON_UPDATE,
	EXTJSON__N
};

struct extjson {
	struct value_buf *out; /* appended to */
	enum extjson_style style;
	bool omits_id; /* of the outermost document */
	/* Set if the text would be read back as another value: the document has
	 * a field such as "$date", or a DBPointer in Debezium's form. */
	bool is_ambiguous;
	/* Set if an array has JavaScript code, to which the parser of libbson
	 * 1.23 gives an invalid index. */
	bool has_code_in_array;
};

/* These return NULL, or why the value has no JSON form; `out` then has a part
 * of it. */
const char *extjson_write_value(struct extjson *j, const bson_iter_t *it);
const char *extjson_write_document(struct extjson *j, const bson_t *document);

/* Parses one JSON value into the document {v: VALUE}, and points *value at it.
 * False: it is not valid Extended JSON, and `holder` is not initialized. */
bool extjson_read(struct bytes text, bson_t *holder, bson_iter_t *value);

#endif
