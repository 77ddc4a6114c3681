/* Recheck: what a round of a cutover compares
 * (docs/internals/design/cutover.md).
 *
 * If a table has been continuous since it was last found equal, only the keys
 * that the log names after that entry are compared. Otherwise all rows are.
 *
 * recheck_step is a step function for a worker (node/task/background.h). */
#ifndef NODE_DIFF_RECHECK_H
#define NODE_DIFF_RECHECK_H

#include "base/map.h"
#include "connectors/common/schema/model.h"
#include "node/task/history/log.h"
#include "node/task/task.h"

/* Why all rows of a table are compared. */
enum recheck_cause {
	RECHECK_KEYS, /* They are not. */
	RECHECK_UNVERIFIED,
	RECHECK_UNCOUNTED,
	RECHECK_EDITED,
	RECHECK_OUTDATED,
	RECHECK_DIFFERED,
	RECHECK_TRIMMED,
	RECHECK_RELOADED,
	RECHECK_KEYLESS,
	RECHECK_CASCADE,
	RECHECK__N
};

struct recheck_table {
	const struct catalog_table *table;
	enum recheck_cause cause;
	enum recheck_cause caveat; /* what a later round may find */
	/* With RECHECK_KEYS: the last comparison's entry, and the keys that
	 * have changed since, each written by value_buf_bytes. */
	uint64_t equal_index;
	struct value_buf keys;
	int64_t n_rows; /* of that comparison, plus inserts, minus deletes */
	/* The last entries that may have set off a cascade; or 0. */
	uint64_t deleted_index, moved_index, written_index;
};

struct recheck {
	/* Set before recheck_init. Ports: history, connector, wall_us. */
	const struct task_spec *spec;
	const struct task_ports *ports;
	const Synod__Definition__Sync *sync;
	uint64_t index; /* the round began after this entry */
	bool is_full;   /* no earlier comparison counts */

	struct recheck_table *tables;
	size_t n_tables;
	/* The keys are those up to this entry. It is before `index` if there
	 * are too many for one round. */
	uint64_t read_index;
	uint64_t n_keys;
	bool has_deletes;   /* a key change counts, too */
	int64_t changed_us; /* the source's last commit among them; or 0 */

	bool has_state;
	unsigned n_locked; /* attempts to read the source's catalog */
	size_t key_bytes;
	struct map *places; /* table ID -> its place */
	struct map *seen;   /* table ID and key */
	struct value_buf scratch;
	struct history_page page;
	struct arena arena;
};

void recheck_init(struct recheck *r);
void recheck_clear(struct recheck *r);
int recheck_step(void *recheck, int64_t *wait_us, struct err *e);
/* Returns one sentence for each cause that some table has, or for each caveat.
 * They live in r->arena. */
struct name_list recheck_explain(struct recheck *r, bool of_caveats);

#endif
