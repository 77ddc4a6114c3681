/* What all tables of one handle share: the options, the catalog, the storage
 * and the temporary file of the key index. One thread, except for the
 * interrupt. */
#ifndef CONNECTORS_ICEBERG_SESSION_H
#define CONNECTORS_ICEBERG_SESSION_H

#include "connectors/iceberg/partition_option.h"
#include "connectors/iceberg/storage.h"

enum { ICE_PROPERTY_BYTES = 96 };

extern const struct connector_option ice_options[];

struct ice_session {
	struct connector_target target;
	struct option_source options;
	struct arena arena;
	struct warehouse_options warehouse;
	struct ice_partition_option partition_by;
	int64_t keep_snapshots_us;
	bool copies_on_write;
	struct ice_catalog *catalog;
	struct ice_storage *storage;

	/* The names of the table properties that Synod keeps. */
	char columns_property[ICE_PROPERTY_BYTES];
	char task_property[ICE_PROPERTY_BYTES];
	uint64_t epoch; /* 0: the session only reads */

	int index_fd; /* -1 until the first file is indexed */
	uint64_t index_bytes, hash_seed;
};

/* Reads the options, and contacts no server. The session must stay where it is,
 * and ice_session_close must follow even after an error. */
int ice_session_open(struct ice_session *s, const struct connector_target *t,
		     struct err *e);
void ice_session_close(struct ice_session *s);
void ice_session_interrupt(struct ice_session *s);
/* Makes it the session of an apply task. */
void ice_session_set_task(struct ice_session *s, uint32_t task_id,
			  uint64_t epoch);

/* The Iceberg table for a name that a side of the table has or had. */
struct ice_name ice_session_name(const struct option_source *options,
				 const struct connector_table *t,
				 const char *side_name, struct arena *arena);
/* The table that has the tasks' checkpoints. */
struct ice_name ice_session_checkpoints(struct ice_session *s);
/* Creates an empty table from a request with its schema and spec, and takes
 * over the request. ERR_CHANGED: the table exists. */
int ice_session_create(struct ice_session *s, const struct ice_name *name,
		       json_t *request, struct ice_metadata *out,
		       struct err *e);
/* Replaces the contents of `out`. ERR_NOTFOUND: there is no such table. */
int ice_session_load(struct ice_session *s, const struct ice_name *name,
		     struct ice_metadata *out, struct err *e);

#endif
