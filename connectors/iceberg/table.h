/* One Iceberg table as a handle knows it: its metadata, the columns and specs
 * that follow from it, and the files of its current snapshot. Changes to the
 * files are *staged* in memory and in storage until a commit publishes them.
 *
 * After any error other than ERR_DATA, the table can only be cleared. One
 * thread. */
#ifndef CONNECTORS_ICEBERG_TABLE_H
#define CONNECTORS_ICEBERG_TABLE_H

#include "connectors/iceberg/files.h"
#include "connectors/iceberg/session.h"

/* What the apply task keeps in a property of each table. */
struct ice_progress {
	uint64_t epoch;   /* of the owner that has committed last */
	uint64_t applied; /* the table has all changes up to this log index */
	int64_t snapshot_id, sequence; /* of that commit */
	/* It is raised when the rows may be wrong, which makes the task
	 * resynchronize the table. */
	uint64_t generation;
	/* Earlier snapshots have erased rows, and must expire at once. */
	int64_t purge_sequence;
	uint32_t table_id; /* of the rows that were written last, or 0 */
};

struct ice_table {
	struct ice_session *session;
	const struct connector_table *of; /* its newest version */
	struct ice_name name;
	struct arena arena; /* of the name, the plan and the specs */
	struct ice_metadata metadata;
	struct ice_schema_plan plan;
	struct ice_spec *specs;
	size_t n_specs;
	const struct ice_spec *spec; /* for new files */
	struct ice_files files;
	struct ice_progress progress;
	bool has_committed; /* this session has added a snapshot */

	/* The snapshot that is being staged, or 0. */
	int64_t staged_id;
	unsigned n_staged_names;
};

void ice_table_init(struct ice_table *t, struct ice_session *s,
		    const struct connector_table *of);
void ice_table_clear(struct ice_table *t);

/* Plans the columns and parses the specs for the metadata that is loaded. */
int ice_table_plan(struct ice_table *t, bool converts, struct err *e);
/* Returns NULL if the table has no such spec. */
const struct ice_spec *ice_table_spec(const struct ice_table *t, int64_t id);

/* Returns the location of a new file of the staged snapshot in a directory of
 * the table. The caller frees it. */
char *ice_table_new_location(struct ice_table *t, const char *directory,
			     const char *extension);
/* If a file's name is one that this function has made for the table, gives the
 * sequence number and the ID of the snapshot that it was meant for. */
bool ice_table_parse_name(const struct ice_table *t, const char *name,
			  int64_t *sequence, int64_t *snapshot_id);

/* Names the table in an error that concerns only it, so that the task holds it
 * and goes on with the others. Returns the code, which may have changed. */
int ice_table_blame(const struct ice_table *t, int rc, struct err *e);

#endif
