/* Fetch: rows of a planned table by SELECT, for a load, for rows that are
 * looked up, for a comparison. Each answer is as of one snapshot, which it
 * names, so that a capture can tell what of it the stream knows better
 * (history.h). One thread. */
#ifndef CONNECTORS_POSTGRES_FETCH_H
#define CONNECTORS_POSTGRES_FETCH_H

#include "base/arena.h"
#include "connectors/interface/read.h"
#include "connectors/postgres/history.h"
#include "connectors/postgres/schema.h"

/* A table; borrowed. */
struct fetch {
	const struct connector_table *table;
	const struct schema_table *schema;
};

/* Rows behind an encoded key (empty: all), at most limit, in the order of the
 * key. ERR_SCHEMA names the table. The arena is for the texts of the call. */
struct fetch_from {
	struct bytes key;
	uint32_t limit;
	struct arena *arena;
	/* For pg_fetch_bound: the key is one integer column with few gaps. */
	bool is_dense;
};
int pg_fetch_behind(const struct fetch *f, struct session *s,
		    const struct fetch_from *from, PGresult **out,
		    struct err *e);
/* A range of pages of a table, or of each of its partitions. */
struct fetch_pages {
	uint64_t first, n; /* n is 0 for the whole table */
	uint64_t n_total;  /* when the table was measured */
	bool has_tid_range_scan;
	unsigned rows_max; /* of one page */
};
/* The first range. It is the whole table if that is small, is not an ordinary
 * heap, or if the role may not read ctid. */
int pg_fetch_first_pages(const struct fetch *f, struct session *s,
			 struct fetch_pages *out, struct err *e);
/* Of a table without a key. The first begins a read-only transaction and gives
 * an answer that names its snapshot; ERR_BUSY: the table is locked. The second
 * gives the next rows of that snapshot. The caller ends the transaction. */
int pg_fetch_scan_begin(const struct fetch *f, struct session *s,
			const struct fetch_pages *pages, PGresult **out,
			struct err *e);
int pg_fetch_scan(struct session *s, uint32_t limit, PGresult **out,
		  struct err *e);
/* These rows, in any order. A row that the server takes for equal to a key is
 * given, too. */
struct fetch_keys {
	const struct bytes *list;
	size_t n;
	struct arena *arena;
	bool wants_writer; /* for pg_fetch_writer */
};
int pg_fetch_these(const struct fetch *f, struct session *s,
		   const struct fetch_keys *keys, PGresult **out,
		   struct err *e);

/* As find_by of interface/read.h. */
int pg_fetch_matching(const struct fetch *f, struct session *s,
		      const struct reader_match *match, PGresult **out,
		      struct err *e);

/* The key of the row that stands `limit` rows behind another one, appended to
 * out; nothing: there are fewer. A dense key is computed instead of counted, so
 * fewer rows may be in between. */
int pg_fetch_bound(const struct fetch *f, struct session *s,
		   const struct fetch_from *from, struct value_buf *out,
		   struct err *e);

/* For read.select: rows that may meet the side's `where`, with only the values
 * that where_needs. */
struct fetch_range {
	struct fetch_from from;
	struct bytes last; /* a key, inclusive; empty: to the end */
	/* Instead, only the row at from.limit. All rows count that may meet the
	 * comparisons of the key. */
	bool wants_end;
};
int pg_fetch_range(const struct fetch *f, struct session *s,
		   const struct fetch_range *range, PGresult **out,
		   struct err *e);

/* As checksum_start and checksum_finish of interface/read.h; the key that ends
 * the range is appended to `last`. */
int pg_fetch_checksum_start(const struct fetch *f, struct session *s,
			    const struct reader_range *range, struct err *e);
struct fetch_checksum {
	size_t max_rows; /* as it was started */
	struct arena *arena;
	struct value_buf *last;
	uint64_t n_rows, sum;
};
int pg_fetch_checksum_finish(const struct fetch *f, struct session *s,
			     struct fetch_checksum *sum, struct err *e);

/* -- keys as SQL has them -------------------------------------------------- */
/* Whether comparing this key column needs the schemas of the extensions in the
 * search path. */
bool pg_fetch_needs_path(const struct schema_column *c);
enum { FETCH_KEYS_MAX = 32 };
struct fetch_texts {
	const char *list[FETCH_KEYS_MAX]; /* one a column of the key */
	size_t n;
};
int pg_fetch_key_texts(struct bytes key, struct arena *arena,
		       struct fetch_texts *out, struct err *e);
/* Of each column an array with its values in all of the keys. */
int pg_fetch_key_arrays(const struct fetch_keys *keys, size_t n_columns,
			struct fetch_texts *out, struct err *e);

/* -- parts of a statement, in which the table is called r ------------------ */
struct sql;
void pg_fetch_add_from(const struct fetch *f, struct sql *sql);
/* Adds " where ...". */
void pg_fetch_add_pages(const struct fetch_pages *p, struct sql *sql);
void pg_fetch_add_key_columns(const struct fetch *f, struct sql *sql);
/* Adds " and (KEY) op (...)", unless the key is empty. */
int pg_fetch_add_key_bound(const struct fetch *f, const char *op,
			   const struct fetch_from *key, struct sql *sql,
			   struct err *e);
/* Runs it with the search path that the key's operators need. */
int pg_fetch_run(const struct fetch *f, struct session *s,
		 const struct session_call *call, PGresult **out,
		 struct err *e);

/* -- an answer ------------------------------------------------------------- */
int pg_fetch_count(const PGresult *r); /* of its rows */
/* About what its rows take. */
size_t pg_fetch_bytes(const PGresult *r);
/* The values of a row, all fields, in the arena or lent from the answer. */
struct fetch_row {
	const PGresult *rows;
	int row;
	struct arena *arena;
};
void pg_fetch_row(const struct fetch *f, const struct fetch_row *from,
		  struct value **values);

/* The transaction that wrote it, 32 bits of its id. */
uint32_t pg_fetch_writer(const PGresult *r, int row);

/* What a stream has to know of an answer before its rows are given. */
struct fetch_point {
	struct history_snapshot snapshot;
	uint64_t ready_lsn; /* everything it may hold was written before */
	/* The stream cannot get there until the server flushes more WAL. */
	bool is_unflushed;
};
/* The text of an answer's snapshot. */
const char *pg_fetch_snapshot(const PGresult *r);
/* Right behind the call that gave it, on the primary. 1; 0: the history does
 * not reach back so far, read the rows again. */
int pg_fetch_judge(const char *snapshot, struct session *s,
		   const struct history *h, struct fetch_point *out,
		   struct err *e);
void pg_fetch_point_free(struct fetch_point *p);

/* Rows that the server thinks the table has; 0 when it does not say. */
uint64_t pg_fetch_estimate(const struct fetch *f, struct session *s);

#endif
