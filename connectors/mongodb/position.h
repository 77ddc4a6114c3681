/* The replication position of a MongoDB source: a place in the change stream,
 * and how far each table is loaded. Pure; owned by one thread. */
#ifndef CONNECTORS_MONGODB_POSITION_H
#define CONNECTORS_MONGODB_POSITION_H

#include "connectors/common/stream/position.h"

/* A zeroed one is empty. */
struct mongodb_position {
	/* The cluster time up to which changes were captured. */
	uint64_t time;
	/* The `_data` of a resume token, in hexadecimal, without a NUL. */
	struct value_buf token;
	/* The server cannot resume from the token, because it is of another
	 * stream or of a split event. The stream then starts at `time`, and
	 * skips the events up to the token; without one, all at that time. */
	bool is_by_time;
	/* Not 0: the transaction at `time` may have more than these events. */
	uint64_t n_open;
	/* The apply task that wrote that transaction, if some of its rows are
	 * forwarded; otherwise 0. */
	uint32_t echo_task;
	uint64_t term; /* of the replica set; a restore can lower it */
	/* Counts answers to probes, which leave the rest unchanged. */
	uint64_t n_answers;
	/* A table's key is the BSON document {_id: ...}, and its member is a
	 * digest of the collection's UUID. */
	struct position_tables tables;
};

/* Replaces what p holds. ERR_CORRUPT; p must be freed in any case. */
int mongodb_position_read(struct mongodb_position *p, struct bytes encoded,
			  struct err *e);
void mongodb_position_write(const struct mongodb_position *p,
			    struct value_buf *out);
void mongodb_position_free(struct mongodb_position *p);

/* The cluster time of a resume token; 0 if it is not one. */
uint64_t mongodb_token_time(struct bytes token);
/* False: the token contains no document's _id, like that of an idle stream. */
bool mongodb_token_has_id(struct bytes token);
/* Moves p to a token that another reader has stored: its `_data`, or the whole
 * token as BSON in base64. ERR_INVALID: it is neither. */
int mongodb_position_after(struct mongodb_position *p, const char *token,
			   struct err *e);

/* As has_loaded and owes of interface/capture.h. */
bool mongodb_position_has_loaded(struct bytes position, uint32_t table_id);
bool mongodb_position_owes(struct bytes position, uint32_t table_id,
			   uint32_t load);

#endif
