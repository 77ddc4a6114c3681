/* The checkpoint of an apply task, which all of its tables have reached.
 *
 * The tables of a group commit one after the other, and each has its own
 * checkpoint. The task's follows when they are done. It is a property of an
 * empty table, because it must outlive any one replicated table.
 *
 * A catalog cannot compare properties, so every epoch has its own, and the
 * highest epoch counts. One thread. */
#ifndef CONNECTORS_ICEBERG_CHECKPOINT_H
#define CONNECTORS_ICEBERG_CHECKPOINT_H

#include "connectors/iceberg/table.h"

struct ice_checkpoint {
	struct ice_session *session;
	struct ice_name name;
	struct ice_metadata metadata;
	uint64_t applied;
	json_t *tables; /* each table's own checkpoint at that time */
};

/* Reads the checkpoint, and stores it under the session's epoch. It creates the
 * table if necessary. ERR_FENCED. ice_checkpoint_clear must always follow. */
int ice_checkpoint_open(struct ice_checkpoint *c, struct ice_session *s,
			struct err *e);
void ice_checkpoint_clear(struct ice_checkpoint *c);
/* Reads the checkpoint as the catalog has it now. It is 0 if there is none. */
int ice_checkpoint_read(struct ice_checkpoint *c, uint64_t *out, struct err *e);
int ice_checkpoint_write(struct ice_checkpoint *c, uint64_t applied,
			 struct err *e);
/* Removes the checkpoint of the session's task. */
int ice_checkpoint_remove(struct ice_session *s, struct err *e);

/* The table's own checkpoint as it was noted, or 0. */
uint64_t ice_checkpoint_of(const struct ice_checkpoint *c,
			   const struct ice_table *t);
/* Notes the table's own checkpoint for the next write. */
void ice_checkpoint_note(struct ice_checkpoint *c, const struct ice_table *t);

#endif
