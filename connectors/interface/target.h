/* What each call of a connector is told: the connection, and its tables as they
 * take part there. */
#ifndef CONNECTORS_INTERFACE_TARGET_H
#define CONNECTORS_INTERFACE_TARGET_H

#include "base/arena.h"
#include "connectors/interface/meter.h"
#include "connectors/interface/node.h"
#include "connectors/interface/origin.h"
#include "proto/echo_filter.h"
#include "proto/ids.h"

enum {
	CONNECTOR_CALL_MS =
		10000, /* one call to the system, connect included */
	/* A log-in at one of several hosts, as long as another one answers. */
	CONNECTOR_QUICK_MS = 2000,
	/* One that takes as long as a table or a transaction is large. */
	CONNECTOR_LONG_CALL_MS = 3600 * 1000,
	CONNECTOR_TEXT_MAX = 512,
};

/* The clock that never goes back, and microseconds since 1970. Any thread. */
int64_t connector_now_us(void);
int64_t connector_wall_us(void);

/* Each connector defines these three for itself. */
struct apply_handle;
struct capture_handle;
struct reader_handle;

struct cargo_list;            /* proto/cargo.h */
struct connector;             /* connector.h */
struct connector_store;       /* login.h */
struct capture_export;        /* export.h */
struct connector_expressions; /* expression.h */

/* Resolves "secret://NAME"; a value without that prefix is itself. ERR_NOTFOUND
 * names the places that were looked into. Any thread. */
struct connector_secrets {
	void *ctx;
	int (*get)(void *ctx, const char *reference, char *buf, size_t cap,
		   struct err *e);
	const struct connector_store *store; /* NULL: there is no cluster */
};

/* What every call needs to know of the connection. Borrowed for as long as a
 * handle is open. connectors/common/session/option.h reads its options. */
struct connector_target {
	const Synod__Definition__Connection *connection;
	const char *cluster; /* 32 hex digits: names of slots and checkpoints */
	const struct connector_secrets *secrets;
	const char *base_dir; /* for relative paths of files; or NULL */
	const struct connector_node *node; /* NULL: no node runs it */
	const struct meter_board *meters;  /* NULL: no task asks */
	/* Set for connector.check and for tasks. */
	const struct connector_expressions *expressions;
	/* interface/link.h. Set for the tasks of a connector with `links`. */
	const struct link_duplicates *duplicates;
};

/* Asks Side.condition about a row that tells all fields that it looks at: 1, it
 * holds; 0; an error. values: in the order of the table's fields, in the side's
 * own types. Any thread. */
struct connector_condition {
	int (*holds)(const struct connector_condition *c,
		     const struct value *values, struct err *e);
};

/* A table as it takes part on this connection. */
struct connector_table {
	/* Its fields give the order and types of a row's values. */
	const Synod__Definition__Table *table;
	/* Its names in this system: side->table, and side->columns[i] for field
	 * i, which is empty if the field is not stored here. */
	const Synod__Definition__Side *side;
	bool wants_load; /* capture: its rows are read once */
	/* But not yet: the position says that they were not, and they are read
	 * when the capture is opened without it. */
	bool is_load_put_off;
	bool is_two_way;
	struct echo_filter echoes; /* capture */
	/* Apply: another sync captures some table of this task. */
	bool has_consumer;
	/* For the names of other syncs; may be NULL. */
	const Synod__Definition__Definition *definition;
	/* Apply: the table has another key and ID by now. Its remaining changes
	 * are written by the old key, even if that has lost its index. */
	bool is_superseded;
	/* Capture: where the table is large, its targets may be told which rows
	 * to read from the source by themselves (CHANGE_SPAN). */
	bool may_span;
	/* Check: concurrent updates are merged by what they changed, where a
	 * source tells it; a field's rule cannot do without. In a one-way
	 * sync, also for tasks: a target keeps its own edits (before_image.h).
	 */
	bool wants_before, needs_before;
	/* Check: tables that are created in its schema will join its
	 * bidirectional sync, and need this side's key range from their first
	 * row. */
	bool wants_new_ranges;
	/* Synod repeats migrations, so it alters the table if it is a
	 * target, and captures new tables beside it if it is a source. */
	bool needs_ddl;
	/* Capture: Synod adds a new cascading foreign key on all other sides.
	 */
	bool shares_cascades;
	/* Capture: a target wants to know which changes are inserts, and the
	 * old values of the others, although the table goes by one way. */
	bool wants_history;
	/* Read: the table is verified, so records that the id map of an API
	 * lacks count, too. */
	bool wants_unknown;
	/* Read: for a plan, `next` also gives the records that a write may
	 * adopt. Those whose key or values are not known have neither. An API
	 * only lists its records, a page for each call. */
	bool wants_adoptable;
	/* Read: receives the content of streamed values, because the rows may
	 * be written elsewhere. NULL: they are only hashed. */
	struct cargo_list *streamed;
	/* Read: where a key can be NULL, such a row is an error (ERR_DATA) if
	 * it takes part, instead of being skipped. */
	bool refuses_null_keys;
	/* Read: the table is compared with this export, by its keys only. */
	struct capture_export *export;
	uint32_t load_chunk;              /* rows a chunk */
	uint32_t load_workers, load_rate; /* as in Initial; 0: not set */
	/* Capture: a column that is neither synced nor in side->ignored, or a
	 * synced one whose native type was widened, is ERR_SCHEMA: in front of
	 * the first change that has it, and everything before was given. */
	bool stops_at_news;
	/* But not at a widened one. */
	bool is_width_free;
	/* And also where no change follows the ALTER: the sync adopts a changed
	 * table by itself. */
	bool stops_when_idle;
	/* Capture: the log of the cluster takes no large values apart from
	 * their rows yet: all of a row has to stand in one entry. */
	bool is_one_piece;
	/* The log may have values that their column's type does not describe
	 * (VALUE_RAW). */
	bool may_odd;
	const struct connector_condition
		*condition; /* NULL: the side has none */
	/* Capture: a target is told events, so it wants whole old rows, each
	 * transaction by itself, and where each change stands in the source. */
	bool wants_events;
	const struct origin_table *origin; /* of such a target; else NULL */
};

/* Of a table that no position names yet: its copies have their rows from
 * before. It counts as loaded, and the task compares them with it. */
bool connector_is_put_back(const struct connector_table *t);

/* Does one of its sides hold only a part of the rows? */
bool connector_has_parts(const struct connector_table *t);

/* ERR_SCHEMA: the system has no such table any more. */
int connector_table_gone(const struct connector_table *t, struct err *e);
/* Likewise, the table of this path has no such column. */
int connector_column_gone(const char *path, const char *column, struct err *e);
/* ERR_DATA, for connector_table.refuses_null_keys. */
int connector_null_key(const struct connector_table *t, struct err *e);

/* ERR_DATA: what was read there is one, and the log may not have it yet. */
int connector_table_takes(const struct connector_table *t,
			  const struct value *v, struct err *e);

/* Can the field's values stay references from end to end? Not if a side
 * converts them. */
bool connector_may_stream(const Synod__Definition__Table *t, size_t field);

/* A column that gets another type is a new field. Of the first n fields the
 * last retired one with the name of field i; n: none. */
size_t connector_forerunner(const Synod__Definition__Table *t, size_t i,
			    size_t n);

#endif
