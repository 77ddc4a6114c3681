/* What the files of the recorder share (recorder.h). */
#ifndef NODE_TASK_APPLY_JOURNAL_INTERNAL_H
#define NODE_TASK_APPLY_JOURNAL_INTERNAL_H

#include "base/map.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/apply_row.h"
#include "node/task/apply/context/context.h"
#include "node/task/cascade/cascade_walk.h"
#include "node/task/journal/layout.h"

/* -- scope.c --------------------------------------------------------------- */
struct scope_table {
	struct replaced_baseline baseline;
	/* It had rows before its first load or a cut-over, and no verification
	 * has shown yet which of them are left. A streamed change may replace
	 * one. */
	bool is_guarded;
	uint32_t first_bucket; /* lower ones were cut over and verified earlier
				*/
	uint64_t cut_over_index; /* the latest one that it is guarded for; or 0
				  */
	bool has_expired;  /* that guard has ended without a verification */
	bool has_suspects; /* in scope.suspected */
	/* The survey has shown that its deletes reach no table that is guarded
	 * or has suspects. */
	bool has_safe_deletes;
	bool is_resync_due;
	bool is_locked;        /* so its baseline is not known yet */
	uint64_t loaded_index; /* its load had ended by this entry; or 0 */
	int64_t loaded_us;
};

/* The load or resynchronization that a group belongs to. */
struct journal_action {
	uint64_t id;
	enum repair_cause cause;
	bool is_confirmed; /* by a plan */
};

struct journal_scope {
	struct scope_table *tables; /* one for each table of the task */
	size_t n_guarded;
	int64_t refresh_us;
	int64_t retry_us; /* when baselines are reported again; or 0 */
	/* Sets of row digests; NULL if empty. The rows of guarded tables that
	 * need no further check, and other rows that need one. The value of a
	 * row that a verification has listed is its table ID and its key. */
	struct map *cleared, *suspected;
	uint64_t
		letter_id; /* the last one that scope_prepare_replay has read */
	/* In a bidirectional sync, resolutions are checked while the target has
	 * a gap, and until this time. */
	bool has_gap;
	int64_t resolving_us;
	bool is_resolving_load;
	/* Up to this entry, any change of a rewound source can replace a row
	 * that only this replica has. It is UINT64_MAX until the
	 * resynchronization has ended, and 0 if no rewind is known. */
	uint64_t rewind_end_index;
};

/* Reads the baselines. Those that the state lacks are added to the command. */
int scope_begin(struct apply *a, Synod__Command__Repair *out, struct err *e);
/* Reads them again, after the command was accepted. */
void scope_read_baselines(struct apply *a);
void scope_refresh(struct apply *a);
/* Ends the guards of the tables that have been verified. It is a callback for
 * task_ports.state, whose argument is the apply task. */
void scope_read_verifications(const struct kv *kv, void *arg);
/* Call before the writes of a group are chosen. */
void scope_prepare_replay(struct apply *a);
struct journal_action scope_action(struct apply *a,
				   const struct apply_row *rows, size_t n);
/* May this row of the task's table be one that Synod did not write? */
bool scope_may_be_foreign(const struct apply *a, size_t place,
			  struct bytes key);
/* Is the write checked for its own row, and not only for its cascades? */
bool scope_covers_row(const struct apply *a, const struct apply_row *row);
/* May the write adopt a record without a key? */
bool scope_may_adopt(const struct apply *a, const struct apply_row *row);
/* The next unchecked row that a verification has listed. *at starts empty, and
 * is lent like the key. Returns the row's table, or NULL at the end. */
const struct connector_table *
scope_next_suspect(const struct apply *a, struct bytes *at, struct bytes *key);
/* The survey was read. */
void scope_follow_edges(struct apply *a);
/* The row was checked, and was journaled or not. */
void scope_checked(struct apply *a, const struct apply_row *row,
		   bool is_journaled);
/* Adds the digest to a set, which may be NULL. False: it was there. */
bool scope_add_digest(struct map **set, uint64_t digest);
bool scope_has_digest(const struct map *set, uint64_t digest);

/* -- survey.c -------------------------------------------------------------- */
struct survey_table {
	struct connector_table layout;
	struct bytes packed; /* of the layout; empty until it is sent */
	uint32_t n_written;  /* leading fields that Synod writes */
	uint32_t n_updated;  /* with those that the database then sets */
	/* A table that is not read completely, and that loses values when a row
	 * of this one is deleted; or NULL. */
	const char *unread_on_delete;
	/* Such a table that the current group affects through this one. */
	const char *unread;
};

struct journal_survey {
	struct cascade_graph graph;
	/* These have an element for each table of the graph, and are NULL until
	 * it is read. The flags say whether the current group empties the
	 * table: directly, or also through cascades. */
	struct survey_table *tables;
	bool *is_truncated, *is_emptied;
	struct reader_cache readers;
	int64_t read_us, used_us;
};

int survey_read(struct apply *a, struct err *e);
void survey_clear(struct apply *a);
/* Reports that rows of this table are replaced without being journaled. */
void survey_warn(struct apply *a, const char *table, const char *why);
/* Call it when the writes of a group are checked. If their rows are journaled,
 * it raises a notice for each survey_table.unread. */
void survey_raise_notices(struct apply *a);

static inline bool recorder_is_transient(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT ||
	       code == ERR_CLOSED || code == ERR_BUSY;
}

/* -- census.c -------------------------------------------------------------- */
struct census;

/* If the source cannot be read, the census is empty. */
struct census *census_open(struct apply *a, const struct connector_table *t);
void census_close(struct census *c); /* NULL is allowed */
/* Reads more of the source. False: the census is complete. */
bool census_step(struct census *c);
/* Removes one row with this digest. False: there is none. */
bool census_take(struct census *c, uint64_t digest);

/* -- collector.c ----------------------------------------------------------- */
/* A row on its way to the journal. */
struct collected {
	struct survey_table *table;
	Synod__Command__RepairRow row;
	struct cargo_list cargo;
};

struct journal_collector {
	/* The writes to check, ordered by table. */
	struct apply_row *writes;
	size_t n_writes, cap_writes;
	struct arena keys; /* of the writes that stand for a TRUNCATE */

	struct cascade_walk *walk;    /* NULL before the first step */
	struct cascade_write *walked; /* one for each write */
	struct census *census;        /* of the table that is being truncated */
	struct map *copies;   /* of rows without a key: how many were seen */
	struct arena scratch; /* for the current row */

	/* False: the rows are only ordinary deletes and their cascades. */
	bool has_foreign_rows;
	struct collected *rows;
	size_t n_rows, cap_rows, bytes;
	struct arena images; /* of these rows */
};

/* Examines one row, or reads the target once. Returns 1 if there is more to do,
 * and 0 when all writes are checked. */
int collector_step(struct apply *a, struct err *e);
/* Collects a record that an API is about to replace by this write. */
void collector_offer(struct apply *a, const struct apply_row *write,
		     struct bytes offer);
void collector_drop_rows(struct journal_collector *c);
/* Ends the work on the group, and frees its memory. */
void collector_clear(struct apply *a);

/* -- truncate.c ------------------------------------------------------------ */
enum { CASCADED_ORDINAL = SWEPT_ORDINAL - 1 };

/* Replaces the collector's TRUNCATEs by deletes of the suspected rows, unless a
 * whole table has to be read. Deletes in tables that are reached only through
 * foreign keys have CASCADED_ORDINAL. Needs the survey. True: the writes have
 * changed, and are unordered. */
bool truncate_narrow(struct apply *a);
/* For such a delete. False: the row is not affected. Otherwise *after is the
 * row with its references cleared, or NULL if it is deleted. */
bool truncate_reaches(struct recorder *r, size_t table,
		      const struct layout_row *row, struct value **after);

/* -- recorder.c ------------------------------------------------------------ */
struct recorder {
	bool is_direct; /* as Repair.is_direct */
	bool adopts;    /* records without a key, by the option `match` */
	bool has_baselines;
	bool needs_survey; /* before a large transaction begins */
	struct journal_scope scope;
	struct journal_survey survey;
	struct journal_collector collector;

	struct journal_action action;
	enum receipt_result result; /* the latest one of that action */
	bool has_replaced;          /* it has journaled more than inserts */
	int64_t held_us; /* until then, a full journal is not asked again */
	int64_t warned_us;

	/* The command in flight, which lives in the arena; token 0: none. */
	Synod__Command__Repair command;
	struct arena arena;
	struct apply_proposal proposal;
	struct cargo_list cargo;
	size_t n_brought; /* of the large values */
	size_t n_sent;    /* of the collected rows */
	struct replaced_receipt receipt;
};

#endif
