/* The one place that decides who sees a row value
 * (docs/internals/design/access.md). A viewer stands for the person behind a
 * request. Values become text only through a shown_table, which a viewer makes.
 *
 * One thread at a time. */
#ifndef NODE_TASK_VIEWER_VIEWER_H
#define NODE_TASK_VIEWER_VIEWER_H

#include "cluster/core/definitions/catalog.h"
#include "node/task/viewer/shown.h"

struct change; /* proto/change.h */

/* Set the first two members, and zero the rest. */
struct viewer {
	const struct catalog *catalog; /* the cluster's; may be NULL */
	bool is_revealing;
	/* Withheld columns, found on first use: those of the active tables, and
	 * those of all known ones. */
	struct map *active, *known;
	/* The connections that have such columns; for reason.h. */
	connection_set withholding;
	bool has_withholding;
};

void viewer_clear(struct viewer *v);

/* How rows of this table are shown. It may be an earlier version, a removed
 * table or part of another definition; if it is NULL, everything is withheld.
 * Only a removed table needs the kv. A NULL viewer knows no other tables. */
struct shown_table viewer_table(struct viewer *v, const struct kv *kv,
				const struct catalog_table *t);
/* Likewise for a layout of the repair journal (node/task/journal/layout.h),
 * whose columns outside the sync are withheld too. */
struct shown_table viewer_layout(struct viewer *v, const struct kv *kv,
				 const struct catalog_table *t);
/* For texts that are stored or logged, and so have no viewer. It looks at every
 * table of the catalog, which may be NULL. */
struct shown_table viewer_public(const struct catalog *catalog,
				 const Synod__Definition__Table *t);

/* Whether nobody may see this change of log entry `index`, because its row was
 * erased or its sync purged. Only its table and key must be set. */
bool viewer_hides(const struct kv *kv, const struct change *c, uint64_t index);
/* Likewise for the row as a database has it now. */
bool viewer_hides_key(const struct kv *kv, uint32_t table_id, struct bytes key);
/* As viewer_table, for a record that is listed even if its row is hidden. All
 * of its values are then withheld. */
struct shown_table viewer_row(struct viewer *v, const struct kv *kv,
			      const struct catalog_table *t, struct bytes key,
			      uint64_t index);

#endif
