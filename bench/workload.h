/* Workloads that resemble applications: a schema, its initial rows and a mix of
 * transactions. Stored routines generate them from a fixed seed, so every run
 * makes the same changes and no client is measured.
 *
 * Definitions are constant. A call may come from any thread that owns its link.
 */
#ifndef BENCH_WORKLOAD_H
#define BENCH_WORKLOAD_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "bench/side.h"

/* The last table of every workload. It has only the key "id". */
#define WORKLOAD_MARKS "bench_mark"

enum { WORKLOAD_TABLES_MAX = 10, WORKLOAD_SQL_MAX = 256 };

struct workload {
	const char *name;
	enum side_kind kind;
	uint64_t n_rows; /* initial rows, unless the user says otherwise */
	const char *tables[WORKLOAD_TABLES_MAX + 1]; /* ends with NULL */
	/* Scripts that create the tables and two routines; ends with NULL.
	 * fill(n_rows) inserts about that many rows. transact(n_rows, side,
	 * n_sides) runs one transaction on the rows of that side, without
	 * committing, and returns the number of changed rows: in MariaDB, in
	 * @n_changes. It can call pick(n, side, n_sides) in PostgreSQL, for a
	 * random number in that side's share of 1 to n. */
	const char *const *scripts;
	/* Adds the keys that bidirectional replication needs; or NULL. */
	const char *two_way_script;
	/* The table in which rows can be rejected, or NULL. It has the integer
	 * key "id", and its rows are never updated. */
	struct {
		const char *table;
		const char *is_new; /* false for the initial rows */
		unsigned changes_per_row;
	} rejects;
};

extern const struct workload workload_forum, workload_pgbench, workload_shop,
	workload_tpcc, workload_sysbench;

/* NULL if there is none of that name. */
const struct workload *workload_find(const char *name);

/* One database in a run of a workload. */
struct workload_site {
	const struct workload *workload;
	struct side_link *link; /* borrowed */
	uint64_t n_rows;        /* initial rows */
	unsigned side, n_sides; /* it writes to this share of the rows */
};

/* Creates the empty tables and the routines, and seeds the link's session. */
int workload_create(const struct workload_site *s, struct err *e);
/* Inserts the initial rows. */
int workload_fill(const struct workload_site *s, struct err *e);
/* Updates the planner's statistics, as the server would in time. */
int workload_analyze(const struct workload_site *s, struct err *e);
/* Commits transactions, without waiting for the disk, until they have changed
 * at least n_changes rows. n_written gets the exact number. */
int workload_write(const struct workload_site *s, uint64_t n_changes,
		   uint64_t *n_written, struct err *e);
/* The text before and after a mark's number in statements that commit one
 * transaction together with that mark. */
void workload_marked_sql(const struct workload_site *s,
			 char before[WORKLOAD_SQL_MAX], const char **after);

/* Adds a CHECK constraint that rejects about one later change in `every`. */
int workload_reject(const struct workload_site *target, uint64_t every,
		    struct err *e);
/* How many of the source's rows that constraint rejects. */
int workload_count_rejected(const struct workload_site *source, uint64_t every,
			    int64_t *out, struct err *e);
/* Compares digests of all tables, which the servers compute. Unless
 * reject_every is 0, exactly the rejected rows must be missing in the target.
 * ERR_CORRUPT names the first table that differs. */
int workload_compare(const struct workload_site *source,
		     struct side_link *target, uint64_t reject_every,
		     struct err *e);

#endif
