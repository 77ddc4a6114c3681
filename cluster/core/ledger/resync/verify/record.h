/* Records of the verification state, as its commands write them.
 *
 * The differences of a table are stored under one of two generations: that of
 * the visible result, and that of the run in progress.
 *
 * Pure; the thread that applies. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_VERIFY_RECORD_H
#define CLUSTER_CORE_LEDGER_RESYNC_VERIFY_RECORD_H

#include "cluster/core/ledger/resync/verify/verification.h"

/* A table's record while a command changes it. */
struct verification_record {
	const struct kv *kv;
	uint32_t table_id;
	struct verification_table table;
	struct value_buf cursor; /* owns table.cursor */
	uint64_t bytes_before;   /* of its differences, when it was opened */
};

void record_open(struct verification_record *r, const struct kv *kv,
		 uint32_t table_id);
/* Each of these closes it. */
void record_save(struct verification_record *r);
void record_delete(struct verification_record *r);
void record_close(struct verification_record *r);

void record_set_cursor(struct verification_record *r, struct bytes cursor);
/* Adds such items to the run in progress, with its time and index, as far as
 * the limits allow. */
void record_add_differences(struct verification_record *r, struct bytes items);
/* Takes the row out of the result and of the run in progress. */
void record_unlist(struct verification_record *r, struct bytes key);
/* The run in progress becomes the result. */
void record_finish_run(struct verification_record *r);
void record_drop_run(struct verification_record *r);
void record_drop_result(struct verification_record *r);

#endif
