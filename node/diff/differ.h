/* Differ: compares the tables of a sync for a person who waits for the result:
 * how many rows each side has, and which rows differ in which fields.
 *
 * differ_step is a step function for a worker
 * (node/task/background.h). differ_interrupt and the atomic members
 * may be used from any thread. */
#ifndef NODE_DIFF_DIFFER_H
#define NODE_DIFF_DIFFER_H

#include <stdatomic.h>

#include "node/task/background.h"
#include "node/task/reconcile/compare/describe.h"

enum {
	/* Longer than a busy capture needs to read what was committed: until
	 * then nobody knows that a change is in flight. */
	DIFFER_STILL_US = 5 * 1000 * 1000,
	/* Tables at a time: one with a difference mostly waits. */
	DIFFER_TABLES = 8
};

/* Missing: on another side than the first. Extra: the first side lacks it. */
enum differ_kind { DIFFER_MISSING, DIFFER_EXTRA, DIFFER_CHANGED, DIFFER__N };

struct differ_result {
	Synod__Admin__CompareTable out; /* first: `results` points here */
	const struct catalog_table *table;
	size_t place; /* in the plan */
	uint64_t n_of_kind[DIFFER__N];
};

/* The rows that are shown, of all tables. */
struct differ_row {
	uint32_t table_id;
	struct bytes key; /* as given; otherwise that of its dead letters */
	Synod__Admin__CompareRow *row;
	enum differ_kind kind;
	struct bytes log_key; /* that of its dead letters, in any case */
};
struct differ_report {
	struct arena arena;
	struct differ_row *rows;
	size_t n, max; /* differences beyond max are only counted */
};

/* A table that is being compared. */
struct differ_table {
	struct differ *differ; /* NULL: the slot is free */
	struct describe describe;
	struct compare *compare;
	struct differ_result *result;
	const struct bytes *keys; /* found, and not described yet */
	const struct compare_difference *found; /* one per key */
	size_t n_keys;
	uint64_t n_equal; /* found, but equal when they were described */
	struct compare_figures figures; /* as of the last step */
	int64_t due_us;
	unsigned n_failures;
};

/* Lets several differs share a list of tables. Each calls the functions on its
 * own thread. */
struct differ_plan {
	void *ctx;
	/* Returns the next table, or NULL at the end. */
	const struct catalog_table *(*next)(void *ctx, size_t *place);
	/* Changes how the table at this place is compared. */
	void (*adjust)(void *ctx, size_t place, struct compare_spec *spec);
	/* As in compare_spec. */
	uint64_t (*watermark)(void *ctx);
	bool (*has_arrived)(void *ctx, uint64_t watermark);
};

struct differ {
	/* Set before differ_init. Ports: connector, decided, arrived, now_us.
	 */
	struct task_spec spec;
	struct task_ports ports;
	uint32_t sync_id, table_id; /* 0: all */
	int64_t still_us;           /* 0: DIFFER_STILL_US */
	/* Not 0: the report is one page of at most so many rows in all. When it
	 * is full, differ_step returns BACKGROUND_PAUSED; the next one empties
	 * it.
	 */
	uint64_t paged_rows_max;
	/* Also finds what the mirrors of sync_id lack (structure.h). */
	bool wants_structure;
	/* May be NULL. Changes how a table is read; an error is its problem. */
	int (*adapt)(struct differ *d, struct describe *table, struct err *e);
	/* Not NULL: nothing is scanned, only these rows of it are described. */
	const struct bytes *keys;
	size_t n_keys;
	const struct differ_plan *plan; /* NULL: the catalog's tables */

	/* Progress, of the table that was read last. */
	const char *_Atomic table;
	_Atomic uint64_t n_read, n_estimate;
	_Atomic uint64_t n_read_all, n_estimate_all; /* of all so far */

	struct differ_report report;
	Synod__Admin__CompareTable **results;
	size_t n_results;
	uint32_t failed_id; /* the connection that an error is about, or 0 */

	struct arena arena;          /* of the results and the keys */
	struct structure *structure; /* NULL: it has not been read */
	struct referrer_cache *referrers;
	uint64_t n_shown;
	bool is_page_out;
	size_t next;          /* place in the catalog */
	pthread_mutex_t lock; /* of each table's `compare` */
	struct differ_table tables[DIFFER_TABLES];
};

/* Copies the keys. */
void differ_init(struct differ *d, size_t rows_max);
void differ_clear(struct differ *d);
/* 1: call again after *wait_us; 0: finished. A table that cannot be compared is
 * no error: its result has a problem. */
int differ_step(void *differ, int64_t *wait_us, struct err *e);
void differ_interrupt(void *differ);

/* first: the name of the first side's connection. */
enum differ_kind differ_kind_of(const Synod__Admin__CompareRow *row,
				const char *first);
/* Can the other tables still be compared after this error? */
bool differ_is_error_of_table(int code);

#endif
