/* Table versions: the columns that a table had in earlier revisions, so that a
 * change can be read as it was captured (Batch.revision). A revision stores a
 * version only for the tables whose columns it changes or that it removes.
 *
 * Keys and values:
 *   "{" u32 table, u32 the last revision that had this version:
 *         u64 index and i64 time_us of the next revision, u64 the last entry
 *         that may name the version, a packed synod.definition.Table
 *   "}" u32 connection: u32 the newest revision with a version of a table that
 *         this connection captures
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_DEFINITIONS_TABLE_VERSION_H
#define CLUSTER_CORE_DEFINITIONS_TABLE_VERSION_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/definitions/revision.h"

struct table_version {
	Synod__Definition__Table *table;
	uint32_t last_revision;
	uint64_t end_index; /* of the revision that replaced it */
	int64_t end_us;
};

/* The table as that revision had it, in the arena. Revision 0 finds the oldest
 * version that is kept. False: its columns have not changed since. */
bool table_version_find(const struct kv *kv, uint32_t table_id,
			uint32_t revision, struct arena *arena,
			struct table_version *out);

/* Steps through the versions of all tables. Zero `at` before the first call. */
bool table_version_next(const struct kv *kv, struct arena *arena,
			struct table_version *at);
/* For showing a change: its table with the name and the fields of that
 * revision, and everything else from the catalog. The sync of a table that the
 * catalog no longer has is called "?". NULL: the table is unknown. */
const struct catalog_table *
table_version_describe(const struct kv *kv, const struct catalog *catalog,
		       uint32_t table_id, uint32_t revision,
		       struct arena *arena);

/* Would table_versions_prune delete any? */
bool table_versions_are_obsolete(const struct kv *kv, uint64_t index);

/* -- for the state machine, from LEVEL_COMPLETE_LOG ------------------------ */
/* Revision r has replaced the catalog `before` by `after`. */
void table_versions_follow(const struct kv *kv, const struct catalog *before,
			   const struct catalog *after,
			   const struct revision *r);
/* The batch at this index was accepted. A capture that has not seen a revision
 * yet still names the previous one. */
void table_versions_take_batch(const struct kv *kv,
			       const struct catalog *catalog, uint64_t index,
			       const Synod__Command__Batch *batch);
/* Deletes those that neither an entry from this index on nor a dead letter
 * needs. Of each table, the oldest go first. */
void table_versions_prune(const struct kv *kv, uint64_t index);

#endif
