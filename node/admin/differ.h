/* Differ: one table of a sync, compared for people: how many rows each side
 * has, and which of them differ in what. Which rows that may be is found as
 * behind a gap (node/task/reconcile/compare.h); here they are read once more,
 * field by field.
 *
 * A step function on one thread, which it may block in its connections;
 * differ_interrupt is any thread's. */
#ifndef NODE_ADMIN_DIFFER_H
#define NODE_ADMIN_DIFFER_H

#include "node/task/task.h"
#include "proto/admin.pb-c.h"

/* Longer than a capture needs to read what was committed, on a busy day, too:
 * until then nobody knows that it is under way. */
enum { DIFFER_STILL_US = 5 * 1000 * 1000 };

/* The rows that are told, of all tables of a comparison. */
struct differ_row {
	uint32_t table_id;
	struct bytes key;
	Synod__Admin__CompareRow *row;
};
struct differ_report {
	struct arena arena; /* of all that is in it */
	struct differ_row *rows;
	size_t n, max; /* room for max of them */
};

struct differ_spec {
	/* As of a task; connector and connection are found here. */
	const struct task_spec *spec;
	/* connector, decided, arrived and now_us. */
	const struct task_ports *ports;
	const struct catalog_table *table;
	struct differ_report *report;
};

struct differ;

/* Borrows what the spec points to. ERR_INVALID: it cannot be compared. */
int differ_new(const struct differ_spec *spec, struct differ **out,
	       struct err *e);
void differ_free(struct differ *d); /* NULL is allowed */
/* 1: go on, after *wait_us; 0: that was all of it. An error names the
 * connection; it may be called again, and goes on where it was. */
int differ_step(struct differ *d, int64_t *wait_us, struct err *e);
void differ_interrupt(struct differ *d);
/* Id of the connection that the last error is about. */
uint32_t differ_failed(const struct differ *d);
/* How far it is, or what came of it, in the report's arena. */
void differ_progress(const struct differ *d, uint64_t *n_read,
		     uint64_t *n_estimate);
void differ_result(struct differ *d, Synod__Admin__CompareTable *out);

#endif
