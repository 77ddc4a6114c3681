/* Key scan: the keys of the rows of a source's table that meet a filter, page
 * by page. A worker reads the next page while the owner uses the last one. The
 * source filters the rows itself if it has read.select.
 *
 * The capture's thread calls everything. */
#ifndef NODE_TASK_RECONCILE_SNAPSHOT_KEY_SCAN_H
#define NODE_TASK_RECONCILE_SNAPSHOT_KEY_SCAN_H

#include "node/task/task.h"

struct key_scan;

struct key_scan_spec {
	/* Borrowed until key_scan_free. */
	const struct task_spec *task;
	const struct task_ports *ports;
	const struct connector_table *table;
	/* Copied. */
	struct bytes filter; /* as Snapshot.Table.filter */
	struct bytes after;  /* key_page.last of an earlier scan, or a key */
};

/* Zero it, use it, key_page_free. A page may have no keys. */
struct key_page {
	struct value_buf keys; /* each after its length */
	size_t n_keys;
	struct value_buf last; /* where a later scan continues */
	uint64_t n_scanned;    /* rows that it covers, roughly */
	uint64_t n_estimate;   /* of the table */
	bool is_last;
};
void key_page_free(struct key_page *page);

/* False: a scan always begins at the first row. */
bool key_scan_can_seek(const struct task_spec *task);

/* ERR_INVALID: the filter does not fit the table any more. */
int key_scan_start(const struct key_scan_spec *spec, struct key_scan **out,
		   struct err *e);
/* 1: *page is the next one; 0: not yet. After an error or the last page, the
 * scan can only be freed. */
int key_scan_poll(struct key_scan *s, struct key_page *page, struct err *e);
/* Asks the worker to end, and returns true once it has. Both functions accept
 * NULL. */
bool key_scan_cancel(struct key_scan *s);
void key_scan_free(struct key_scan *s);

#endif
