/* A source table without a key (proto/keyless.h). Its rows cannot be read in
 * chunks, so they are copied to a temporary table in one read transaction and
 * read from there: neither a writer nor a checkpoint waits for a slow reader.
 *
 * A load drops the recorded changes of the table up to that transaction, and no
 * later record is read until all rows are emitted. A capture that starts in the
 * middle of a load begins it again. One thread. */
#ifndef CONNECTORS_SQLITE_KEYLESS_H
#define CONNECTORS_SQLITE_KEYLESS_H

#include "connectors/sqlite/captured.h"
#include "connectors/sqlite/position.h"
#include "proto/change.h"

/* Zeroed, no load is under way. */
struct sqlite_keyless {
	const struct captured *table;
	struct db db;
	sqlite3_stmt *rows;
	int64_t seq;      /* the last record that the copy has */
	uint64_t n_steps; /* position_table.n_steps after the last step */
	bool is_first;    /* no rows of the table were ever emitted */
	bool has_begun;   /* its TRUNCATE is emitted */
	bool has_row;     /* `rows` stands on one that is not emitted */
};

/* Copies the table, once for a connection that has no open transaction; *out
 * selects the fields of the copy. seq_sql may be NULL; else *seq is the number
 * that it selects in the same transaction. */
struct keyless_copy {
	struct db *db;
	const struct connector_table *table;
	const char *seq_sql;
};
int sqlite_keyless_copy(const struct keyless_copy *c, int64_t *seq,
			sqlite3_stmt **out, struct err *e);
/* Drops that copy, if there is one. Its statement must be finalized. */
int sqlite_keyless_drop_copy(struct db *db, struct err *e);

/* One step of the load of this table, after the records of a poll. */
int sqlite_keyless_step(struct capture_handle *h, const struct captured *t,
			size_t bytes_max, struct change_writer *w,
			struct err *e);
void sqlite_keyless_clear(struct sqlite_keyless *l);
/* The table is to be loaded again. */
void sqlite_keyless_reload(struct position_table *p);

#endif
