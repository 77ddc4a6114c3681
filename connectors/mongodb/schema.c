#include "connectors/mongodb/schema.h"

#include <stdlib.h>

#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/client.h"
#include "connectors/mongodb/element.h"

#define ALL CONTRACT_LOSSLESS
#define SOME CONTRACT_CONDITION
#define ROW(type, natives, read, write, condition)                          \
	{                                                                   \
		NATIVE_NONE, VALUE_##type, natives, read, write, condition, \
			NULL                                                \
	}

const struct contract_row mongodb_types[MONGODB_N_TYPES] = {
	ROW(BOOL, "bool", ALL, ALL, NULL),
	ROW(INT64, "int|long", ALL, ALL, NULL),
	ROW(INT64, "double|decimal", SOME, SOME, "whole numbers of 64 bits"),
	ROW(UINT64, "int|long|decimal", SOME, ALL,
	    "whole numbers that are not negative"),
	ROW(DECIMAL, "decimal|int|long|double", ALL, SOME,
	    "at most 34 significant digits"),
	ROW(F32, "double|int|long", SOME, ALL,
	    "numbers that a 32-bit float represents"),
	ROW(F64, "double|int|long", SOME, ALL,
	    "a long that a double represents exactly"),
	ROW(TEXT, "string", ALL, ALL, NULL),
	ROW(TEXT, "objectId", ALL, SOME,
	    "24 hexadecimal digits; "
	    "written to a key, or if declared as objectid"),
	ROW(BYTES, "binData", SOME, ALL,
	    "only subtype 0 in a key or in a collection that is written"),
	ROW(DATE, "date", SOME, SOME, "midnight in UTC; not infinite"),
	ROW(TIME, "string", SOME, ALL, "as in 13:45:00.5"),
	ROW(DATETIME, "date", ALL, SOME, "whole milliseconds; not infinite"),
	ROW(TIMESTAMP, "date", ALL, SOME, "whole milliseconds; not infinite"),
	ROW(INTERVAL, "string", SOME, ALL, "as in 1 day 02:00:00"),
	ROW(UUID, "binData", SOME, ALL, "subtype 4"),
	ROW(JSON, "object|array|null|any of the above", SOME, SOME,
	    "relaxed Extended JSON; no field named like $date; "
	    "numbers that a long or a double represents"),
	ROW(JSON, "timestamp|regex|minKey|maxKey", ALL, ALL, NULL),
	ROW(JSON, "javascript|javascriptWithScope", ALL, SOME,
	    "not as an element of an array"),
	ROW(JSON, "undefined|symbol|dbPointer", ALL, ALL, NULL),
	ROW(ENUM, "string", ALL, ALL, NULL),
	ROW(BIT, "string", SOME, ALL, "only the digits 0 and 1"),
	ROW(NATIVE, "string", ALL, ALL, NULL),
	ROW(NATIVE, "array", SOME, SOME,
	    "of scalar values, unless declared as string"),
};

const char *mongodb_refuses(const struct connector_column *column,
			    enum value_type type, const char *native)
{
	return NULL;
}

static bool is_internal(const char *name)
{
	return strcmp(name, MONGODB_CHECKPOINTS) == 0 ||
	       strncmp(name, "system.", strlen("system.")) == 0;
}

static int describe_one(struct mongodb_client *c, const char *name,
			struct arena *arena, struct connector_schema *out,
			struct err *e)
{
	static const struct connector_column columns[] = {
		{.name = "_id",
		 .type = VALUE_TEXT,
		 .native = "text",
		 .is_key = true},
		{.name = "document", .type = VALUE_JSON, .native = "document"}};
	struct mongodb_collection info;

	if (!name[0] || strchr(name, '$') || is_internal(name))
		return err_set(
			e, ERR_INVALID,
			"'%.100s' is not the name of a collection that can be replicated",
			name);
	const int rc = mongodb_collection_info(c, name, &info, e);

	if (rc)
		return rc;
	if (!info.exists)
		return err_set(
			e, ERR_NOTFOUND,
			"collection %.100s does not exist in database %.64s",
			name, c->database);
	if (info.is_view)
		return err_set(
			e, ERR_INVALID,
			"%.100s is a view or a time series collection, which has no change stream; "
			"use an ordinary collection",
			name);
	*out = (struct connector_schema){
		.table = arena_strdup(arena, name),
		.columns = arena_copy(arena, columns, sizeof columns),
		.n = sizeof columns / sizeof columns[0],
		.tells_before = info.has_images};
	return 0;
}

int mongodb_describe(const struct connector_target *t, const char *name,
		     struct arena *arena, struct connector_schema *out,
		     struct err *e)
{
	struct mongodb_client c;
	int rc = mongodb_client_open(&c, t, e);

	rc = rc ? rc : describe_one(&c, name, arena, out, e);
	mongodb_client_close(&c);
	return rc;
}

int mongodb_describe_all(const struct connector_target *t,
			 struct connector_look *looks, size_t n,
			 struct arena *arena, struct err *e)
{
	struct mongodb_client c;
	int rc = mongodb_client_open(&c, t, e);

	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct err why = {0};

		(void)describe_one(&c, looks[i].name, arena, &looks[i].schema,
				   &why);
		if (connector_looked(&looks[i], arena, &why))
			rc = err_copy(e, &why);
	}
	mongodb_client_close(&c);
	return rc;
}

struct collection_names {
	struct arena *arena;
	const char **names;
	size_t n, max;
};

static int take_name(void *ctx, const bson_t *document, struct err *e)
{
	struct collection_names *l = ctx;
	bson_iter_t name;

	if (l->n < l->max && element_find(document, "name", &name) &&
	    !is_internal(element_text(&name)))
		l->names[l->n++] = arena_strdup(l->arena, element_text(&name));
	return 0;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

int mongodb_tables(const struct connector_target *t, struct arena *arena,
		   const char **names, size_t max, struct err *e)
{
	struct collection_names list = {arena, names, 0, max};
	struct mongodb_client c;
	int rc = mongodb_client_open(&c, t, e);

	if (rc == 0)
		rc = mongodb_query(&c,
				   BCON_NEW("listCollections", BCON_INT32(1),
					    "nameOnly", BCON_BOOL(true),
					    "filter", "{", "type", "collection",
					    "}"),
				   take_name, &list, e);
	mongodb_client_close(&c);
	if (list.n)
		qsort(names, list.n, sizeof names[0], compare_names);
	return rc ? rc : (int)list.n;
}
