/* Full exports: a source that delivers all rows of a table again and again, and
 * never reports a delete. Its capture emits the rows of an export like any
 * others. The export is then due: the task compares its keys with the targets'
 * (node/task/reconcile/export/cause_export.c) and hands back those that it
 * lacks.
 *
 * The position says which export is due, so a new owner repeats the comparison.
 * Calls with a capture_handle run on its thread, between two polls. */
#ifndef CONNECTORS_INTERFACE_EXPORT_H
#define CONNECTORS_INTERFACE_EXPORT_H

#include "connectors/interface/read.h"
#include "proto/change.h"

enum { EXPORT_NAME_BYTES = 256 };

struct capture_export {
	uint64_t id;     /* differs for each delivery; never 0 */
	uint64_t digest; /* for the reader, to recognize the content */
	char name[EXPORT_NAME_BYTES];
	/* Deleting a larger share of a target's rows needs approval. */
	uint32_t deletes_max_percent;
	/* A mass clearing that the capture has left out, and that needs
	 * approval: about how many values, and the first of its columns. */
	uint64_t n_cleared;
	uint32_t n_cleared_columns;
	const char *cleared_column;
	/* Set by the reader at its end: rows whose key is unreadable. */
	uint64_t n_unidentified;
};

/* What the targets have. A column's first export is compared with that, because
 * no earlier one tells how many values it would clear. */
struct export_baseline {
	uint32_t table_id;
	bool is_wanted, is_counted;
	/* By field, of the target with the most values in it. */
	uint64_t n_rows[CHANGE_VALUES_MAX], n_filled[CHANGE_VALUES_MAX];
};

struct connector_exports {
	/* Does the connection deliver full exports? Any thread. */
	bool (*is_on)(const Synod__Definition__Connection *connection);
	/* That of the open file, or NULL. While it is wanted, the capture waits
	 * for the task to replace it with a counted one. */
	struct export_baseline *(*baseline)(struct capture_handle *h);
	/* False: no export of the table is due. */
	bool (*due)(struct capture_handle *h, uint32_t table_id,
		    struct capture_export *out);
	/* The next polls delete these rows, before they emit anything else. It
	 * copies the keys. */
	void (*remove)(struct capture_handle *h, uint32_t table_id,
		       const struct bytes *keys, size_t n);
	/* Have the polls emitted all of those deletes? */
	bool (*is_drained)(struct capture_handle *h);
	/* The export waits for an operator or a target, so a newer one may
	 * replace it. */
	void (*hold)(struct capture_handle *h, uint32_t table_id);
	/* Emits the export again with its clearings. It is due again after
	 * that. */
	void (*clear)(struct capture_handle *h, uint32_t table_id);
	/* The export is no longer due. */
	void (*finish)(struct capture_handle *h, uint32_t table_id);
	/* Reads the keys of connector_table.export, in any order and without
	 * values. `find` finds nothing. ERR_CHANGED: the export is gone. */
	struct connector_read keys;
};

#endif
