/* Span: rows of a table between two keys, as of a snapshot that the capture of
 * the source holds open. The log has this and not the rows: whoever writes them
 * to another PostgreSQL reads them from the source by itself (apply_span.c).
 *
 * Encoded, varint lengths: run, number, token, snapshot, key before it, its
 * last key, and the keys that are left out, each behind its length; then a 1
 * if the snapshot is on the standby. Decodes
 * what a log has stored, and trusts no length of it. Pure; any thread. */
#ifndef CONNECTORS_POSTGRES_SPAN_H
#define CONNECTORS_POSTGRES_SPAN_H

#include "connectors/postgres/sql.h"

/* A target copies at most so many spans at once, each on its own sessions. */
enum { SPAN_WORKERS_MAX = 4 };

struct span {
	uint32_t run;          /* position_table.run of then */
	uint64_t number;       /* n_steps of the position that tells it */
	struct bytes token;    /* SET TRANSACTION SNAPSHOT */
	struct bytes snapshot; /* what pg_current_snapshot says there */
	struct bytes after;    /* empty: from the beginning */
	struct bytes upto;     /* empty: to the end */
	/* Rows of which the log had something newer in front of it. */
	struct bytes without;
	bool is_on_standby; /* the snapshot is */
};

void pg_span_write(const struct span *s, struct value_buf *buf);
/* Lends from b. ERR_CORRUPT. */
int pg_span_read(struct span *out, struct bytes b, struct err *e);

/* The query for its rows: columns of the side in the order of the fields,
 * without those that are retired. types: of each field, as SQL has them, for
 * those that are key. The arena is for the texts of the call. */
struct span_query {
	const Synod__Definition__Table *table;
	const Synod__Definition__Side *side;
	const char *const *types;
	struct arena *arena;
};
int pg_span_sql(const struct span_query *q, const struct span *s,
		struct sql *out, struct err *e);

/* A query for at most SPAN_KEYS_MAX + 1 keys that the table has within the
 * span's bounds. Its one row has their number, and then a text array for each
 * key column. */
enum { SPAN_KEYS_MAX = 10000 };
int pg_span_keys_sql(const struct span_query *q, const struct span *s,
		     struct sql *out, struct err *e);
/* Restricts the query of pg_span_sql to the keys in such arrays, or to all
 * other keys. */
void pg_span_filter_sql(const struct span_query *q, const char *const *arrays,
			bool is_included, struct sql *out);

#endif
