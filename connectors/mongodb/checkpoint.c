#include "connectors/mongodb/checkpoint.h"

#include <string.h>

static bool find_number(const bson_t *document, const char *name, int64_t *out)
{
	bson_iter_t field;

	if (!bson_iter_init_find(&field, document, name) ||
	    !BSON_ITER_HOLDS_NUMBER(&field))
		return false;
	*out = bson_iter_as_int64(&field);
	return *out >= 0;
}

bool mongodb_checkpoint_echo(const bson_t *document, const char *cluster,
			     struct mongodb_echo *out)
{
	bson_iter_t field;
	int64_t task = 0, applied = 0;

	if (!bson_iter_init_find(&field, document, "cluster") ||
	    !BSON_ITER_HOLDS_UTF8(&field) ||
	    strcmp(bson_iter_utf8(&field, NULL), cluster) != 0 ||
	    !find_number(document, "task", &task) || task > UINT32_MAX ||
	    !find_number(document, "applied", &applied))
		return false;
	*out = (struct mongodb_echo){.task_id = (uint32_t)task,
				     .index = (uint64_t)applied};
	if (bson_iter_init_find(&field, document, "mark") &&
	    BSON_ITER_HOLDS_BINARY(&field)) {
		uint32_t len = 0;

		bson_iter_binary(&field, NULL, &len, &out->mark.data);
		out->mark.len = len;
	}
	return true;
}
