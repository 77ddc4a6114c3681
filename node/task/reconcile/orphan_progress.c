#include "node/task/reconcile/orphan_progress.h"

#include "cluster/core/ledger/resync/resync.h"

/* A bidirectional sync stores format 1 in the same place
 * (node/task/reconcile/drift/cascade_progress.c). */
enum { ORPHAN_PROGRESS_FORMAT = 2 };

void orphan_progress_write(const struct orphan_progress *p,
			   struct value_buf *out)
{
	if (out->len == 0)
		value_buf_varint(out, ORPHAN_PROGRESS_FORMAT);
	value_buf_varint(out, p->target_id);
	value_buf_varint(out, p->index);
	value_buf_varint(out, p->token);
	value_buf_varint(out, p->failed_table_id);
}

struct orphan_progress orphan_progress_read(const struct kv *kv,
					    uint32_t sync_id,
					    uint32_t source_id,
					    uint32_t target_id)
{
	const struct bytes stored =
		ledger_review_progress(kv, sync_id, source_id);
	struct value_reader in = value_reader(stored);
	const bool is_known =
		stored.len && value_read_varint(&in) == ORPHAN_PROGRESS_FORMAT;

	while (is_known && !in.is_bad && in.at != in.end) {
		struct orphan_progress p = {0};

		p.target_id = (uint32_t)value_read_varint(&in);
		p.index = value_read_varint(&in);
		p.token = value_read_varint(&in);
		p.failed_table_id = (uint32_t)value_read_varint(&in);
		if (!in.is_bad && p.target_id == target_id)
			return p;
	}
	return (struct orphan_progress){.target_id = target_id};
}
