#include "node/task/history/log.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/core/delivery/outcome.h"

enum {
	PAGE_ENTRIES = 1024,
	PAGE_BYTES = 1 << 20,
	PAGE_BLOCK_BYTES = 256 << 10,
};

static struct bytes copy_into_page(struct history_page *p, struct bytes b)
{
	if (b.len == 0)
		return (struct bytes){0};
	return (struct bytes){arena_copy(&p->arena, b.data, b.len), b.len};
}

bool history_page_add(struct history_page *p, const struct history_entry *from)
{
	if (p->arena.block_bytes == 0)
		arena_init(&p->arena, PAGE_BLOCK_BYTES);
	p->list = mem_room(p->list, p->n, &p->cap, sizeof p->list[0]);
	p->list[p->n++] = (struct history_entry){
		.index = from->index,
		.time_us = from->time_us,
		.payload = copy_into_page(p, from->payload),
		.outcome = copy_into_page(p, from->outcome),
	};
	return p->n < PAGE_ENTRIES && p->arena.used_bytes < PAGE_BYTES;
}

void history_page_free(struct history_page *p)
{
	free(p->list);
	arena_free(&p->arena);
	*p = (struct history_page){0};
}

int history_read(const struct history_log *log, struct history_range range,
		 struct history_page *page, struct err *e)
{
	struct history_bounds bounds;

	page->n = 0;
	if (page->arena.block_bytes)
		arena_clear(&page->arena);
	const int rc = log->read(log->ctx, range.from, range.to, page, e);

	if (rc && rc != ERR_NOTFOUND)
		return rc;
	/* Asked afterward, because retention may run meanwhile. */
	log->bounds(log->ctx, &bounds);
	if (rc == 0 && (!range.needs_outcomes || range.from >= bounds.first))
		return 0;
	page->n = 0;
	return err_set(e, ERR_NOTFOUND,
		       "retention removed log entry %" PRIu64
		       " before it could be read; run the command again",
		       range.from);
}

int history_seek(const struct history_log *log, int64_t time_us,
		 uint64_t *index, struct err *e)
{
	struct history_page page = {0};
	struct history_bounds bounds;
	int rc = 0;

	log->bounds(log->ctx, &bounds);
	uint64_t low = bounds.first, high = bounds.last + 1;

	while (rc == 0 && low < high) {
		const uint64_t middle = low + (high - low) / 2;

		rc = history_read(log,
				  (struct history_range){middle, middle, false},
				  &page, e);
		if (rc == 0 && page.list[0].time_us < time_us)
			low = middle + 1;
		else
			high = middle;
	}
	history_page_free(&page);
	if (rc == 0)
		*index = low;
	return rc;
}

bool history_open_entry(const struct history_entry *entry,
			struct command_view *out)
{
	return entry->payload.len && !outcome_is_void(entry->outcome) &&
	       command_view_open(out, entry->payload, NULL) == 0;
}
