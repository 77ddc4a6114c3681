/* The change log as the history module reads it: a port to one node's log and
 * state, and a cursor over it. The port may be used by any thread, and holds no
 * lock between calls. A cursor belongs to one thread at a time. */
#ifndef NODE_TASK_HISTORY_LOG_H
#define NODE_TASK_HISTORY_LOG_H

#include "base/arena.h"
#include "base/err.h"
#include "base/kv.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/list.h"
#include "proto/value.h"

/* A decided entry. */
struct history_entry {
	uint64_t index;
	int64_t time_us;      /* when this node stored it */
	struct bytes payload; /* empty: it is not a command */
	struct bytes outcome;
};

/* Copies of consecutive entries. Zero it before use. */
struct history_page {
	struct history_entry *list;
	size_t n, cap;
	struct arena arena;
};
/* Appends a copy. False: the page is full now. */
bool history_page_add(struct history_page *p, const struct history_entry *from);
void history_page_free(struct history_page *p);

struct history_bounds {
	uint64_t first; /* the oldest entry on disk whose outcome is known */
	uint64_t last;  /* the newest that is decided */
};

struct history_log {
	void *ctx;
	void (*bounds)(void *ctx, struct history_bounds *out);
	/* Appends entries from `from` on, at least one, until `to` or until the
	 * page is full. Outcomes before bounds.first may be missing.
	 * ERR_NOTFOUND: retention has removed the entry. */
	int (*read)(void *ctx, uint64_t from, uint64_t to,
		    struct history_page *page, struct err *e);
	/* Lends the state for the call. It first waits a moment until that has
	 * all that is decided. */
	void (*state)(void *ctx, void (*read)(const struct kv *kv, void *arg),
		      void *arg);
	/* Appends a capture's position, and returns the entry as of which that
	 * is. */
	uint64_t (*position)(void *ctx, uint32_t connection_id,
			     struct value_buf *out);
	/* NULL: the type is unknown. */
	const struct connector *(*connector)(void *ctx, const char *type);
};

/* Replaces the page's content by log->read. With needs_outcomes it fails with
 * ERR_NOTFOUND if they may have been removed. */
struct history_range {
	uint64_t from, to;
	bool needs_outcomes;
};
int history_read(const struct history_log *log, struct history_range range,
		 struct history_page *page, struct err *e);
/* The first retained entry that was stored at or after time_us, or last + 1. */
int history_seek(const struct history_log *log, int64_t time_us,
		 uint64_t *index, struct err *e);
/* False: it is not a command, or the ledger has rejected it as void. Otherwise
 * the caller clears the view. */
bool history_open_entry(const struct history_entry *entry,
			struct command_view *out);

#endif
