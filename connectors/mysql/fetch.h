/* Fetch: rows of a planned table by SELECT: for a load, for rows that are
 * looked up, for a comparison. One thread. */
#ifndef CONNECTORS_MYSQL_FETCH_H
#define CONNECTORS_MYSQL_FETCH_H

#include "base/arena.h"
#include "connectors/interface/read.h"
#include "connectors/mysql/position.h"
#include "connectors/mysql/rows.h"
#include "connectors/mysql/schema.h"
#include "connectors/mysql/sql.h"

/* Borrows table and schema; columns live in the arena. */
struct fetch {
	const struct connector_table *table;
	const struct my_schema_table *schema;
	const struct my_schema_column **columns; /* one a field, or NULL */
};
void my_fetch_init(struct fetch *f, const struct connector_table *t,
		   const struct my_schema_table *schema, struct arena *arena);

/* -- statements, put together in this order -------------------------------- */
void my_fetch_select(const struct fetch *f, struct sql *sql);
/* Or their count and checksum, which is negative if a row is too large. */
void my_fetch_select_checksum(const struct fetch *f, uint64_t seed,
			      struct sql *sql);
/* Or their keys, with NULL for each other field. */
void my_fetch_select_key(const struct fetch *f, struct sql *sql);
/* Or only the values that where_needs. */
void my_fetch_select_filtered(const struct fetch *f, struct sql *sql);
/* Rows behind an encoded key, in the order of the key; empty: all. */
int my_fetch_behind(const struct fetch *f, struct bytes key, struct sql *sql,
		    struct err *e);
/* Or those of them up to a second key, inclusive; empty: to the end. */
int my_fetch_between(const struct fetch *f, struct bytes after,
		     struct bytes last, struct sql *sql, struct err *e);
/* Or the first `limit` of them, with their order. */
int my_fetch_chunk(const struct fetch *f, struct bytes after, size_t limit,
		   struct sql *sql, struct err *e);
/* Or these rows. */
int my_fetch_these(const struct fetch *f, const struct bytes *keys, size_t n,
		   struct sql *sql, struct err *e);
/* Or those that match. */
int my_fetch_matching(const struct fetch *f, const struct reader_match *match,
		      struct sql *sql, struct err *e);
void my_fetch_order(const struct fetch *f, struct sql *sql);

/* The next row of the result, all fields; lends from it and the arena. False:
 * no more. */
bool my_fetch_row(const struct fetch *f, MYSQL_RES *r, struct arena *arena,
		  struct value *values);
/* Likewise, of the row that was fetched last. */
bool my_fetch_values(const struct fetch *f, MYSQL_RES *r, MYSQL_ROW row,
		     struct arena *arena, struct value *values);

/* How many rows the server thinks it has; 0 when it does not say. */
uint64_t my_fetch_count(const struct fetch *f, struct my_session *s);

enum {
	/* The largest table that is sorted for each chunk, or read into memory
	 * at once. */
	FETCH_SMALL_ROWS = 100000,
	FETCH_SMALL_BYTES = 64 << 20,
	/* The longest key column that my_fetch_allow_sort() sorts in full. */
	FETCH_SORTED_BYTES = 3072,
};
/* Does the server estimate the table at no more than `factor` times those
 * limits? Returns 1, 0 or an error. */
int my_fetch_is_small(struct my_session *s, const struct my_schema_table *t,
		      unsigned factor, struct err *e);
/* Prepares a session for reading the table in key order. */
int my_fetch_allow_sort(struct my_session *s, const struct my_schema_table *t,
			struct err *e);

/* -- a point of the binlog ------------------------------------------------- */
/* Begins a transaction with a consistent snapshot, and says which place of the
 * binlog it shows. */
struct fetch_place {
	char file[POSITION_FILE_BYTES];
	uint64_t pos;
};
int my_fetch_begin(struct my_session *s, struct fetch_place *out,
		   struct err *e);
/* Where the binlog is now. */
int my_fetch_place(struct my_session *s, struct fetch_place *out,
		   struct err *e);

/* The rows of one statement as of one moment, and where in the binlog that was,
 * as my_position_order has it: behind `from`, and not behind `to`. */
struct fetch_rows {
	MYSQL_RES *rows;
	/* MySQL: the same with what was not committed yet, see doubt.h. */
	MYSQL_RES *open;
	uint64_t from, to;
};
int my_fetch_at(struct my_session *s, const char *sql, struct fetch_rows *out,
		struct err *e);
/* Are both the same? If not, each goes on with the first row that is not. */
bool my_fetch_is_settled(const struct fetch_rows *r);
void my_fetch_free(struct fetch_rows *r); /* zeroed: nothing to do */

#endif
