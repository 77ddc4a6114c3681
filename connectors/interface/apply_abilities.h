/*
 * Optional abilities of a target (apply.h). Each is a small interface of its
 * own, and the task does without it if its functions are NULL. Unless a comment
 * says otherwise, they are called between two groups, and return 0 or an error
 * code. connector_flaw() checks which functions must come together.
 */
#ifndef CONNECTORS_INTERFACE_APPLY_ABILITIES_H
#define CONNECTORS_INTERFACE_APPLY_ABILITIES_H

#include "connectors/interface/target.h"

struct apply_row;
struct row_deps;

/* For a target whose commits are not durable at once, or are not atomic. */
struct apply_durability {
	/* Makes all commits durable. The log keeps them until then. */
	int (*flush)(struct apply_handle *h, struct err *e);
	/* For a target that cannot be told to sync its files. Returns how long
	 * after a write a power cut can still undo it. The log keeps each
	 * change for that long, and flush only checks that nothing was lost. */
	int64_t (*unsynced_us)(const struct apply_handle *h);
	/* For a target that drops repeated rows by their place in the log. Does
	 * it have a part of a group beyond its checkpoint? */
	bool (*has_partial_group)(const struct apply_handle *h);
};

/* For a target that prefers groups of a certain size. */
struct apply_pacing {
	/* Returns the interval at which it wants all waiting rows in one group,
	 * or 0. A large backlog is submitted sooner. */
	int64_t (*period_us)(const struct apply_handle *h);
	/* Returns the number of sessions on which it would write a large group
	 * now. The task puts at least that many log entries into a group, if it
	 * has them. */
	size_t (*count_sessions)(const struct apply_handle *h);
};

/* For a target that must reorganize its storage, for example compact files. */
struct apply_maintenance {
	/* Does a bounded piece of the work that is due, and changes no row.
	 * Returns 1 if more is due at once. */
	int (*step)(struct apply_handle *h, struct err *e);
};

/* For a target with traits.wants_events. */
struct apply_events {
	/* The first returns the interval at which consumers want a heartbeat,
	 * or 0. The second sends one. It is called only while the sync's
	 * sources are being captured. */
	int64_t (*heartbeat_us)(const struct apply_handle *h);
	int (*heartbeat)(struct apply_handle *h, struct err *e);
	/* Is called after a failed group. Does the schema registry accept the
	 * newest version of the row's table, and yet reject the row's own? This
	 * writes nothing, and reads no values. */
	bool (*needs_newest)(struct apply_handle *h,
			     const struct apply_row *row);
};

/* Receives foreign keys. The table names are valid during the call. */
struct apply_referrers {
	void *ctx;
	void (*take)(void *ctx, const char *child, const char *parent,
		     bool is_taken_along); /* the key has a cascading action */
};

/* For a target in which rows reference each other. The answers follow the
 * target's current schema. */
struct apply_references {
	/* Adds to r, in order, what each rejected row provides and needs
	 * (row_deps.h). The task replays a dead letter when its need is met. */
	int (*list_dependencies)(struct apply_handle *h,
				 const struct apply_row *rows, size_t n,
				 struct row_deps *r, struct err *e);
	/* Returns 1 if any table references this one, and 0 if none does. */
	int (*is_referenced)(struct apply_handle *h,
			     const struct connector_table *t, struct err *e);
	/* Lists all foreign keys that may reference one of the task's tables,
	 * including those of tables that are not replicated. */
	int (*list_foreign_keys)(struct apply_handle *h,
				 const struct apply_referrers *to,
				 struct err *e);
};

/* What can be learned about a table at the cost of reading two rows. */
struct apply_sight {
	/* Changes when the table is dropped and created, and, if the system
	 * shows that, when it is truncated. A rebuild may change it too. */
	uint64_t stamp;
	/* Digests of the first and the last key, or 0 if the table is empty.
	 * Without a key, they only show that it has rows. */
	uint64_t first, last;
	/* Changes within seconds after another client writes to the table, and
	 * may change after any other write. Without a key, it shows that a
	 * delete has found no row since the last look. */
	uint64_t touch;
	/* The system deletes old rows, so only the stamp indicates a loss. */
	bool has_expiry;
};

/* A count of the writes to a table, in any unit. It may include the writes to
 * other tables. */
struct apply_writes {
	/* Counts are comparable only if this is equal. 0: there is no count. */
	uint64_t stamp;
	uint64_t n_all; /* by any client */
	uint64_t n_own; /* of these, through this handle; never too many */
};

/* Lets the task notice that a one-way target was restored, emptied or edited.
 * A table is given by its place in apply_setup.tables. ERR_SCHEMA means that it
 * is missing or altered, and ERR_BUSY that it is locked. The handle stays
 * usable after both. The last four functions are optional. */
struct apply_monitor {
	/* Reads the checkpoint, which is 0 if there is none. */
	int (*checkpoint)(struct apply_handle *h, uint64_t *out, struct err *e);
	int (*look)(struct apply_handle *h, size_t table,
		    struct apply_sight *out, struct err *e);
	/* Computes a digest of the target's row with this row's key, or 0 if
	 * there is none. */
	int (*find)(struct apply_handle *h, const struct apply_row *row,
		    uint64_t *digest, struct err *e);
	/* Counts the rows, up to LIMIT_COUNT_ROWS. */
	int (*count)(struct apply_handle *h, size_t table, uint64_t *n,
		     struct err *e);
	/* Fills one zeroed element for each table. Returns 1 if the system may
	 * take a few more seconds to count another client's writes. */
	int (*count_writes)(struct apply_handle *h, struct apply_writes *out,
			    struct err *e);
	/* For a target whose `look` answers from a cache. The next look at each
	 * table must ask the system. */
	void (*expire_cache)(struct apply_handle *h);
};

/* A result of apply_local_changes.is_captured. */
enum { APPLY_CANNOT_TELL = 2 };

/* How the target changes a table's rows by itself while it writes a group. */
enum apply_side_effects {
	APPLY_EFFECTS_NONE,
	/* A foreign key passes on deletes and key changes of other rows. */
	APPLY_EFFECTS_CASCADES,
	/* The table may have triggers, for example. */
	APPLY_EFFECTS_UNKNOWN
};

/* Protects the changes that applications make on a bidirectional target until
 * they are captured (docs/internals/design/versions.md). A target has `learn`
 * if its rows show who wrote them, and otherwise may have `is_captured`. */
struct apply_local_changes {
	/* Can the checkpoint store apply_group.mark, so that the connection's
	 * capture reports it (proto/omitted.h)? */
	bool (*has_marks)(const struct apply_handle *h);
	/* Appends the checkpoints of all tasks (proto/echo_history.h). It comes
	 * together with capture.skipped_checkpoints. */
	int (*list_checkpoints)(struct apply_handle *h, struct value_buf *out,
				struct err *e);
	/* Tells the target that the log has the changes of these writers, which
	 * one poll of its capture has returned. They come in log order, and may
	 * be repeated. */
	void (*learn)(struct apply_handle *h, struct bytes writers);
	/* Returns true if such writers include a transaction of this session.
	 * Its echo may look like that of an earlier session. */
	bool (*has_own_writer)(const struct apply_handle *h,
			       struct bytes writers);
	/* Is called while a group is prepared. Returns 1 if a capture at this
	 * position has reported all that was committed before the group's rows
	 * were locked, 0 if it has not, or APPLY_CANNOT_TELL. */
	int (*is_captured)(struct apply_handle *h, struct bytes position,
			   struct err *e);
	/* A target that has this function checks apply_row.expected. It answers
	 * from its cached schema. */
	enum apply_side_effects (*side_effects)(const struct apply_handle *h,
						uint32_t table_id);
	/* No write can evade the test behind APPLY_NEWER, so a write needs no
	 * guard while that test is in effect. */
	bool sees_all_writers;
};

/* A range of rows that the target reads directly from the source. */
struct apply_span {
	const struct connector_table *table; /* of the target */
	struct connector_target source;
	const Synod__Definition__Side *source_side;
	struct bytes span;             /* the value of CHANGE_SPAN */
	uint64_t from_index, to_index; /* as for a group */
	/* Finds the span that follows the entry `after`, if the log has one by
	 * now and no row for this target is in between. `out` is valid until
	 * the next call. If this is NULL, there is no read-ahead. */
	bool (*next)(void *ctx, uint64_t after, struct apply_span *out);
	void *ctx;
};

/* For a connector whose capture emits spans (docs/internals/design/spans.md).
 */
struct apply_spans {
	/* Writes the rows and moves the checkpoint in one transaction. Returns
	 * 1 if it cannot copy them: nothing is written, and e says why. It
	 * never returns ERR_DATA. Spans that s->next returned may still be in
	 * progress afterward. Each is committed only by its own call. */
	int (*copy)(struct apply_handle *h, const struct apply_span *s,
		    uint64_t *n_rows, struct err *e);
	/* Rolls back the spans in progress and closes their sessions. The task
	 * calls it before it submits a group. */
	void (*end)(struct apply_handle *h);
};

/* For a target that can write an initial load on further sessions, which the
 * task opens with apply_setup.is_application (docs/internals/design/loads.md).
 * A new owner must end their transactions, or else wait for their locks with
 * every write. */
struct apply_load {
	/* Can the table's rows be written twice, and in any order? It answers
	 * from its cached schema. */
	bool (*is_independent)(const struct apply_handle *h, uint32_t table_id);
	/* Returns how many such sessions would leave a quarter of the server's
	 * connections to applications, or an error. */
	int (*count_spare_sessions)(struct apply_handle *h, struct err *e);
};

/* For a SQL database. */
struct apply_sql {
	/* Runs a statement without a time limit. */
	int (*run)(struct apply_handle *h, const char *sql, struct err *e);
	/* Like read.open_beside. The reader sees what an open transaction of
	 * the handle has written, and must be able to scan with read.next. */
	int (*open_reader)(struct apply_handle *h,
			   const struct connector_table *table,
			   struct reader_handle **out, struct err *e);
	/* Returns the number of tables that generate keys outside this side's
	 * range (connectors/common/constraint/key_ranges.h), and describes the
	 * first in e. If there is none, it reports a table whose new partitions
	 * would reject the application's writes. */
	int (*check_key_ranges)(struct apply_handle *h, struct err *e);
};

#endif
