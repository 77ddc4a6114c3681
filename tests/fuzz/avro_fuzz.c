/* An Avro schema on the first line, and then a datum. Whatever is decoded must
 * be JSON, and so must the Connect schema that accompanies it. */
#include "replay.h"

#include <string.h>

#include "base/check.h"
#include "connectors/common/avro/datum.h"
#include "connectors/common/value/json_walk.h"

static void check_json(const struct value_buf *b)
{
	struct bytes whole;

	CHECK(json_walk_whole(value_buf_view(b), &whole));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const uint8_t *end = len ? memchr(data, '\n', len) : NULL;
	struct type_scope scope;
	struct value_buf b = {0};
	const struct avro_type *t;
	struct err e = {0};

	if (!end)
		return 0;
	const struct bytes schema = {data, (size_t)(end - data)};
	const struct bytes datum = {end + 1, len - schema.len - 1};

	type_scope_init(&scope);
	if (type_parse(&scope, schema, &t, &e) == 0) {
		type_put_connect(t, &b);
		check_json(&b);
		b.len = 0;
		if (datum_decode(t, datum, &b, &e) == 0)
			check_json(&b);
	}
	value_buf_free(&b);
	type_scope_clear(&scope);
	return 0;
}
