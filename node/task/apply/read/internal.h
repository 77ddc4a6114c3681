/* The private state of the read stage. */
#ifndef NODE_TASK_APPLY_READ_INTERNAL_H
#define NODE_TASK_APPLY_READ_INTERNAL_H

#include "cluster/core/delivery/hold.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/target/target.h"

struct apply_gate {
	struct write_gate_period period;
	/* The entry in which the last unfinished source transaction began. */
	uint64_t open_from;
	/* Unless this is 0, the transaction that began in this entry does not
	 * end within the period, and is not written. */
	uint64_t cut_from;
};

/* What only this owner of the task knows of a table that is or will be held. */
struct held_table {
	uint32_t id;
	/* The last held change, and the last one that removes a key. */
	uint64_t change_index, removal_index;
	/* Why it must be held. With a code, the target is opened without it. */
	int code;
	uint32_t awaited_id;
	char reason[TASK_TEXT_MAX];
	uint64_t cursor;  /* Hold.cursor */
	bool is_recorded; /* the cluster has had this code */
	/* Its held changes are discarded, and the notice is not committed. */
	bool needs_notice;
	uint64_t notice_ticket;
};

struct table_holding {
	struct tasks known; /* only the holds, and only the task's own */
	uint64_t known_index;
	uint64_t end;     /* no later entry is held or is a release */
	uint64_t horizon; /* the highest of the holds */
	struct held_table *tables;
	size_t n;
	uint64_t read_index; /* `tables` is complete for this apply.upto */
	bool is_open;        /* there was a step since the target was opened */
	struct fk_graph foreign_keys; /* also of the tables that are held */
	struct apply_proposal proposal;
	uint64_t base_version;
	int64_t propose_us;                     /* the earliest next proposal */
	int64_t failed_us, retry_us, closed_us; /* 0: there is none */
	uint64_t purge_entry; /* a due purge waits for this entry */
	int64_t purge_us;     /* when to read it again */
};

struct flags {
	/* One for each table of the task. NULL: the sync has never had a flag
	 * or a mode, and nothing here costs anything. */
	struct flags_table *tables;
	size_t n;
	uint64_t from, end; /* the period of the write gate that they are of */
};

struct read_stage {
	struct apply_gate gate;
	struct table_holding holding;
	struct flags flags;
	struct value_buf erased; /* the last delete that erased.c has made */
};

/* Reads the holds again unless they are known up to index. */
void holding_refresh(struct apply *a, uint64_t index);
/* Adds the table if it is new, which invalidates the other records. */
struct held_table *holding_table(struct apply *a, uint32_t table_id);
/* Returns true if no proposal is in flight, and one may be made. */
bool holding_may_propose(struct apply *a);
void holding_propose(struct apply *a, Synod__Command__Hold *body);

static inline const struct hold *holding_find(const struct apply *a,
					      uint32_t table_id)
{
	return holds_find(&a->read->holding.known, a->spec->id, table_id);
}

/* Call it after the target was opened without the table. Deletes that wait for
 * a refill would be forgotten, so this sets the cursor before them. */
int holding_find_cursor(struct apply *a, struct held_table *t,
			const uint64_t *floor, struct err *e);
bool holding_is_skipped(struct apply *a, const struct task_entry *entry,
			const struct change *c);
/* Finds out what was held before apply.upto, or assumes the worst. */
void holding_survey(struct apply *a);
bool holding_removes_key(const struct change *c);

void flags_begin(struct apply *a);
void flags_end(struct flags *f);

#endif
