/* The record of a skipped side, which skipped.c and skipped_resend.c share. */
#ifndef CLUSTER_CORE_LEDGER_ROW_SKIPPED_RECORD_H
#define CLUSTER_CORE_LEDGER_ROW_SKIPPED_RECORD_H

#include "cluster/core/ledger/row/row.h"
#include "cluster/core/ledger/row/skipped.h"

/* A further range is merged with the last. */
enum { SKIP_RANGES_MAX = 8 };

/* The entries in (from, to]. */
struct skipped_range {
	uint64_t from, to;
};

/* The DELIVERY_SKIP record of a bidirectional table. */
struct skip {
	uint32_t table_id, connection_id;
	uint64_t index; /* of the entry since which the side was last away */
	bool is_away;
	struct skipped_range ranges[SKIP_RANGES_MAX];
	size_t n_ranges;
	struct row_key cursor; /* the row examined last; empty: all were */
};

/* Returns false if there is no such record. */
bool skip_read(const struct kv *kv, uint32_t table_id, uint32_t connection_id,
	       struct skip *s);
void skip_save(const struct kv *kv, const struct skip *s);
/* Stores how many re-sent pages the task has yet to write. */
void skip_save_pages(const struct ledger_world *w, uint32_t task_id,
		     uint64_t n_pages);
/* Returns NULL if the entry was not skipped. */
const struct skipped_range *skip_find_range(const struct skip *s,
					    uint64_t index);
/* Returns the row's deliveries to the skipped side, or NULL. */
struct row_side *skip_find_side(struct ledger_row *r, const struct skip *s);
/* Was the row's last delivery to the side skipped? */
bool skip_is_owed(const struct ledger_row *r, const struct skip *s);
/* Removes the skipped deliveries. The row must have a later one if any was
 * skipped. */
void skip_withdraw(struct ledger_row *r, const struct skip *s);

#endif
