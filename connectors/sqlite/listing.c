#include "connectors/sqlite/listing.h"

#include <string.h>

#include "proto/value.h"

static struct bytes key_of(const char *name)
{
	return (struct bytes){(const uint8_t *)name, strlen(name)};
}

static const char *text_of(sqlite3_stmt *stmt, int column)
{
	const char *text = (const char *)sqlite3_column_text(stmt, column);

	return text ? text : "";
}

int sqlite_listing_read(struct listing *l, struct db *db, const char *type,
			struct err *e)
{
	struct value_buf value = {0};
	sqlite3_stmt *stmt = NULL;

	if (l->objects)
		return 0;
	int rc = sqlite_db_prepare_with(
		db,
		"SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = ?1",
		type, &stmt, e);
	if (rc)
		return rc;
	l->objects = map_new();
	while ((rc = sqlite_db_step(db, stmt, e)) == 1) {
		value.len = 0;
		for (int i = 1; i <= 2; i++) {
			const char *text = text_of(stmt, i);

			value_buf_put(&value, text, strlen(text) + 1);
		}
		map_put(l->objects, key_of(text_of(stmt, 0)),
			(struct bytes){value.data, value.len});
	}
	sqlite3_finalize(stmt);
	value_buf_free(&value);
	if (rc)
		sqlite_listing_clear(l);
	return rc;
}

void sqlite_listing_clear(struct listing *l)
{
	map_free(l->objects);
	l->objects = NULL;
}

static struct listed listed_of(struct bytes name, struct bytes value)
{
	const char *table = (const char *)value.data;

	return (struct listed){name, table, table + strlen(table) + 1};
}

bool sqlite_listing_find(const struct listing *l, const char *name,
			 struct listed *out)
{
	struct bytes value;

	if (!l->objects || !map_get(l->objects, key_of(name), &value))
		return false;
	*out = listed_of(key_of(name), value);
	return true;
}

bool sqlite_listing_next(const struct listing *l, const char *begin,
			 struct listed *at)
{
	struct bytes first = key_of(begin), name, value;
	bool is_behind = at->name.len > 0;

	if (!map_seek(l->objects, is_behind ? at->name : first, is_behind,
		      &name, &value) ||
	    name.len < first.len || memcmp(name.data, begin, first.len) != 0)
		return false;
	*at = listed_of(name, value);
	return true;
}
