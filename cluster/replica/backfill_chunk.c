#include "cluster/replica/backfill_chunk.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/store/log_record.h"
#include "proto/limits.h"

uint64_t backfill_digest(const struct log_entry *e)
{
	return digest64_seed(e->data, e->len, e->type);
}

static struct log_entry *unpack_records(struct bytes bytes, uint64_t first,
					size_t *n)
{
	uint64_t count = log_run_count(bytes), term = 0;

	if (count == 0 || count > LIMIT_MESSAGE_ENTRIES)
		return NULL;
	struct log_entry *list = mem_zero((size_t)count, sizeof(*list));
	for (uint64_t i = 0; i < count; i++) {
		struct bytes record = {bytes.data, log_record_size(bytes)};

		if (log_record_read(record, first + i, &list[i], NULL) ||
		    list[i].term < term || list[i].len > LIMIT_ENTRY_BYTES) {
			free(list);
			return NULL;
		}
		term = list[i].term;
		log_run_skip(&bytes, 1);
	}
	*n = (size_t)count;
	return list;
}

static bool chunk_joins(const struct backfill_join *j,
			const struct log_entry *last,
			const Synod__Peer__BackfillChunk *chunk)
{
	if (chunk->term != j->term)
		return false;
	if (j->is_wanted)
		return last->index == j->index && last->term == j->term;
	return chunk->digest == j->digest && last->index + 1 == j->index &&
	       last->term <= j->term;
}

struct log_entry *backfill_open(const struct backfill_join *join,
				const Synod__Peer__BackfillChunk *chunk,
				struct bytes records, size_t *n)
{
	size_t count = 0;
	struct log_entry *list;

	if (chunk->first == 0 || chunk->join != join->index)
		return NULL;
	list = unpack_records(records, chunk->first, &count);
	if (!list || !chunk_joins(join, &list[count - 1], chunk)) {
		free(list);
		return NULL;
	}
	*n = count;
	return list;
}
