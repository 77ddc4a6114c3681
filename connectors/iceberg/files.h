/* The manifests, data files and position delete files of a table's current
 * snapshot, with the changes that are staged for the next one. One thread. */
#ifndef CONNECTORS_ICEBERG_FILES_H
#define CONNECTORS_ICEBERG_FILES_H

#include "proto/value.h"

struct ice_segment;
struct ice_table;

/* These are the numbers that Iceberg stores. */
enum ice_content { ICE_DATA, ICE_POSITION_DELETES, ICE__CONTENTS };

struct ice_manifest {
	char *path;
	uint64_t n_bytes;
	enum ice_content content;
	int64_t spec_id, sequence, snapshot_id;
	struct value_buf record; /* its entry in a manifest list */
	size_t n_files;
	bool is_replaced; /* the staged snapshot has its files in another one */
};

/* How many rows a delete file deletes from one data file. */
struct ice_reference {
	struct ice_file *file;
	uint64_t n_rows;
};

struct ice_file {
	char *path;
	enum ice_content content;
	int64_t spec_id;
	struct value_buf partition;
	uint64_t n_rows, n_bytes;
	/* The rest of its manifest entry, and where the bounds begin there. */
	struct value_buf metrics;
	size_t bounds_at;
	int64_t snapshot_id, sequence, file_sequence;
	struct ice_manifest *manifest; /* NULL: the file is staged */
	bool is_removed;               /* by the staged snapshot */

	/* -- a data file -- */
	/* One bit for each row, or NULL for none: all deleted rows, and those
	 * of them that the staged snapshot must write into a delete file. */
	uint64_t *deleted, *staged;
	uint64_t n_deleted;
	bool has_erased_rows;
	struct ice_segment *segments; /* of the key index (index.h) */
	size_t n_segments;

	/* -- a delete file -- */
	bool is_loaded;
	struct ice_reference *references;
	size_t n_references;
};

struct ice_files {
	int64_t snapshot_id; /* that they belong to; 0: none */
	struct ice_manifest **manifests;
	size_t n_manifests, manifests_cap;
	struct ice_file **list;
	size_t n, cap;
};

/* Brings the lists up to the current snapshot of the table's metadata. Nothing
 * may be staged. It reads only manifests that are new, and no delete files. */
int ice_files_load(struct ice_table *t, struct err *e);
void ice_files_clear(struct ice_table *t);
/* These take over their arguments. */
void ice_files_add(struct ice_files *files, struct ice_file *f);
void ice_files_add_manifest(struct ice_files *files, struct ice_manifest *m);

/* Forgets all that is staged, and tries to delete the staged files. */
void ice_files_roll_back(struct ice_table *t);
/* Drops the files that are removed and the manifests that are replaced. */
void ice_files_drop_removed(struct ice_table *t);

/* Orders pointers to files by their spec, their partition and their path. */
int ice_files_compare(const void *a, const void *b);
bool ice_files_share_partition(const struct ice_file *a,
			       const struct ice_file *b);

void ice_file_free(struct ice_file *f); /* one that is not indexed */
void ice_manifest_free(struct ice_manifest *m);

static inline bool ice_file_is_deleted(const struct ice_file *f, uint64_t row)
{
	return f->deleted && f->deleted[row / 64] >> row % 64 & 1;
}

static inline bool ice_file_is_live_data(const struct ice_file *f)
{
	return f->content == ICE_DATA && !f->is_removed;
}

#endif
