/* Reads and writes manifests and manifest lists. Entries that other engines
 * have written are brought into the form in which Synod writes them, so they
 * can be copied into a new manifest as they are. One thread. */
#ifndef CONNECTORS_ICEBERG_MANIFEST_H
#define CONNECTORS_ICEBERG_MANIFEST_H

#include "connectors/common/parquet/writer.h"
#include "connectors/iceberg/table.h"

/* -- manifest_read.c ------------------------------------------------------- */
/* A sink takes over what it is given, even if it fails. */
struct ice_manifest_sink {
	void *ctx;
	int (*take)(void *ctx, struct ice_manifest *m, struct err *e);
};
struct ice_file_sink {
	void *ctx;
	int (*take)(void *ctx, struct ice_file *f, struct err *e);
};

int ice_manifest_list_read(struct ice_table *t, const char *location,
			   const struct ice_manifest_sink *sink, struct err *e);
/* Gives the files that the manifest lists as added or existing. ERR_SCHEMA: the
 * table has files that Synod cannot use, such as equality deletes. */
int ice_manifest_read(struct ice_table *t, struct ice_manifest *m,
		      const struct ice_file_sink *sink, struct err *e);
/* Adds only the locations of those files to a map, whatever they are. */
int ice_manifest_read_paths(struct ice_table *t, const char *location,
			    struct map *out, struct err *e);

/* The bounds of a column in a file. Their data is NULL if they are unknown. */
struct ice_bounds {
	struct bytes lower, upper;
};
struct ice_bounds ice_file_bounds(const struct ice_file *f, int32_t column_id);

/* -- manifest_write.c ------------------------------------------------------ */
/* Sets the metrics of a file from its writer, which has ended. */
void ice_file_set_metrics(struct ice_file *f, const struct parquet *p,
			  const struct warehouse_column *columns, size_t n);
/* Writes the manifests and the manifest list of the staged snapshot, and gives
 * the list's location, which the caller frees. Afterward every file that stays
 * belongs to a manifest, so the staged snapshot can no longer be rolled back.
 */
int ice_manifests_write(struct ice_table *t, char **list, struct err *e);

enum ice_entry_status { ICE_EXISTING, ICE_ADDED, ICE_DELETED, ICE__STATUSES };

#endif
