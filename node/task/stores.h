/* How full the log and the state of a task's node are. */
#ifndef NODE_TASK_STORES_H
#define NODE_TASK_STORES_H

#include <stdbool.h>
#include <stdint.h>

enum store_kind { STORE_NONE, STORE_LOG, STORE_STATE };

static inline const char *store_name(enum store_kind kind)
{
	return kind == STORE_STATE ? "cluster state" : "change log";
}

struct store_usage {
	uint64_t used, quota; /* in bytes; quota 0: there is none */
	uint64_t index;       /* the last entry that `used` includes */
};

struct task_stores {
	struct store_usage log, state;
	/* An apply task waits for this capture to write its rows, so only the
	 * capture's batches can make room. */
	bool is_awaited;
};

static inline bool store_reaches(struct store_usage s, unsigned percent)
{
	return s.quota && s.used >= s.quota / 100 * percent;
}

#endif
