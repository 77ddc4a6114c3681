/* The group "read" of a connector: a table as it stands. A kind without it
 * cannot be compared with others. */
#ifndef CONNECTORS_INTERFACE_READ_H
#define CONNECTORS_INTERFACE_READ_H

#include "connectors/interface/target.h"

struct apply_referrers;
/* One row, lent for the call: its key (change_key) and the values in the order
 * of the fields; is_in: it takes part (`where`). */
struct reader_row {
	struct bytes key;
	const struct value *values;
	uint32_t n_values;
	bool is_in;
};
struct reader_sink {
	void *ctx;
	void (*row)(void *ctx, const struct reader_row *row);
};

/* Rows that have any of these tuples of values, none of them NULL, in these
 * fields. */
struct reader_match {
	const uint32_t *fields;
	const struct value *values; /* n for each tuple */
	size_t n;
	size_t max_rows;
	size_t n_tuples; /* from 1 to READER_TUPLES_MAX */
};
enum { READER_TUPLES_MAX = 200 };

/* The first max_rows rows whose key follows `after` in the table's own order.
 */
struct reader_range {
	struct bytes after; /* a key of this table; empty: from the start */
	size_t max_rows;
	uint64_t seed; /* of the hash */
};
/* Equal for two tables of one kind of connector only if they have the same rows
 * in the range. Equal rows may have different sums. */
struct reader_checksum {
	uint64_t n_rows;
	uint64_t sum; /* of a 64-bit hash of each row, key included */
	/* The key that ends the range, lent until the next call. Empty if the
	 * range reaches the end of the table; it must be if no row follows
	 * `after`. */
	struct bytes last;
};

/* A range of a table, of which only the matching rows are wanted. */
struct reader_selection {
	struct bytes after; /* a key of this table; empty: from the start */
	size_t max_rows;    /* of the range, matching or not */
	size_t max_matches; /* the range ends early at so many */
	/* Set by the call: the key that ends the range, lent until the next
	 * call. Empty if the range reaches the end of the table. */
	struct bytes last;
};

/* A part of a table whose foreign keys are validated. */
struct reader_key_check {
	struct bytes after; /* `last` of the previous part; empty: the first */
	size_t max_rows;
	/* If not NULL, only the foreign keys to this table are validated, and
	 * the call fails with ERR_PERMISSION if it may not read their columns.
	 */
	const char *only_parent;
	/* The call sets the rest, and lends it until the next call. */
	struct bytes last; /* empty at the end of the table */
	const char *name;  /* of a foreign key that a row violates, or NULL */
	const char *parent;
	const char *columns, *parent_columns; /* of that key, with commas */
};

struct connector_read {
	/* A session of its own that reads a table, in the order of its key. */
	int (*open)(const struct connector_target *t,
		    const struct connector_table *table,
		    struct reader_handle **out, struct err *e);
	/* Its session goes on with another table of the connection, from the
	 * first row. Behind an error it can only be closed. NULL: each table
	 * has a session of its own. */
	int (*turn)(struct reader_handle *h,
		    const struct connector_table *table, struct err *e);
	/* A reader of another table on the session of h, for `find` and
	 * `find_by` only. It is closed before h, and interrupted with it.
	 * Side.references needs this and apply.sql.open_reader. */
	int (*open_beside)(struct reader_handle *h,
			   const struct connector_table *table,
			   struct reader_handle **out, struct err *e);
	/* The next rows, about max; 1: there may be more; 0: that was the end.
	 * What is committed before the call is seen. */
	int (*next)(struct reader_handle *h, size_t max,
		    const struct reader_sink *sink, struct err *e);
	/* These rows; those that are not there are passed over. */
	int (*find)(struct reader_handle *h, const struct bytes *keys, size_t n,
		    const struct reader_sink *sink, struct err *e);
	/* Likewise, but it waits for transactions that are writing these rows.
	 * NULL: capture.is_visible makes that unnecessary. */
	int (*find_locked)(struct reader_handle *h, const struct bytes *keys,
			   size_t n, const struct reader_sink *sink,
			   struct err *e);
	/* Optional. Reads the record without a key that a write of this row
	 * would adopt, if there is one, and gives it the row's key. ERR_DATA:
	 * the write will be rejected. */
	int (*find_adopted)(struct reader_handle *h,
			    const struct reader_row *row,
			    const struct reader_sink *sink, struct err *e);
	/* Of a target whose `next` gives only the rows that Synod has written
	 * or adopted; otherwise NULL. Called before `next`, it adds the rows
	 * that others have written with a key of the table. */
	void (*include_foreign)(struct reader_handle *h);
	/* Optional. Lets `next` and the checksums read the connection's
	 * standby, if it has a usable one. They then see only what was
	 * committed before this call. All other functions keep reading the
	 * primary. */
	void (*allow_standby)(struct reader_handle *h);
	/* Optional. In any order; afterwards `next` must not be called. */
	int (*find_by)(struct reader_handle *h,
		       const struct reader_match *match,
		       const struct reader_sink *sink, struct err *e);
	/* Optional, with find_by. As apply.references.list_foreign_keys. */
	int (*referrers)(struct reader_handle *h,
			 const struct apply_referrers *to, struct err *e);
	/* `next` continues after this key, which the table had at some time;
	 * empty: at the first row. With it, `find` is cheap and sees what is
	 * committed before each call. NULL: a comparison scans the whole table
	 * and cannot be resumed.
	 *
	 * A table without a key is read in one snapshot, unless this is called
	 * first, with no key. Then it may be read in many short transactions,
	 * which can miss or repeat a row that is written meanwhile. */
	void (*seek)(struct reader_handle *h, struct bytes after);
	/* Optional, with seek, for a table with a key. The rows of a range, in
	 * the order of `next`. The system leaves out rows that it can tell do
	 * not meet the side's `where`, and may give NULL for the fields that
	 * are neither in the key nor in `where`. */
	int (*select)(struct reader_handle *h, struct reader_selection *range,
		      const struct reader_sink *sink, struct err *e);
	/* Optional, with seek. In two calls, so that all sides work at the same
	 * time; after a successful start only finish or close may follow. */
	int (*checksum_start)(struct reader_handle *h,
			      const struct reader_range *range, struct err *e);
	int (*checksum_finish)(struct reader_handle *h,
			       struct reader_checksum *out, struct err *e);
	/* With traits.has_replica_mode, like referrers and open_beside, whose
	 * readers may call it. It skips foreign keys that the system knows to
	 * be invalid, and those whose parent it may not read. */
	int (*check_keys)(struct reader_handle *h,
			  struct reader_key_check *check, struct err *e);
	/* Optional. The values that another side has for the row become what
	 * this system made of them when they were written, as far as that is
	 * known without asking it. Absent ones stay; new ones live in the
	 * arena.
	 */
	void (*normalize)(struct reader_handle *h, struct bytes key,
			  struct value *values, struct arena *arena);
	/* Optional. May the system have deleted a row with these values because
	 * of its age? It does not contact the system. */
	bool (*has_expired)(struct reader_handle *h, const struct value *values,
			    size_t n);
	/* Rows of the table, an estimate. */
	uint64_t (*estimate)(struct reader_handle *h);
	void (*interrupt)(struct reader_handle *h);
	void (*close)(struct reader_handle *h); /* NULL is allowed */
};

#endif
