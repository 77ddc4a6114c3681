/* How much of a batch is used, and what still has a place in it. */
#include "proto/change.h"
#include "proto/limits.h"

size_t change_size(const struct value *values, uint32_t n)
{
	enum { HEAD_BYTES = 64 };
	size_t size = HEAD_BYTES;

	for (uint32_t i = 0; i < n; i++)
		size += value_size(&values[i]);
	return size;
}

bool change_has_room(const struct change_writer *w, size_t size)
{
	return (w->buf.len == 0 && w->n_txn_changes == 0) ||
	       change_writer_bytes(w) + size <= change_row_max(w);
}

size_t change_row_max(const struct change_writer *w)
{
	/* Without cargo there has to be room beside it in an entry. */
	return w->apart_min ? LIMIT_ROW_BYTES
			    : LIMIT_ENTRY_BYTES - ((size_t)64 << 10);
}

size_t change_txn_bytes(const struct change_writer *w)
{
	return w->txn.len + w->cargo.bytes - w->cargo_bytes_before +
	       w->origins.buf.len - w->txn_origins_at;
}
