/* Connector: the interface between Synod and a system. A connector reads
 * what a system did (capture), writes what others did (apply), says what the
 * system looks like (describe) and what stands in the way (check). It knows
 * neither the cluster nor the log. docs/internals/writing-a-connector.md says
 * how one is written.
 *
 * Each handle belongs to the thread that opened it and may block there, at most
 * as long as it was told or its own deadline (CONNECTOR_CALL_MS, and where that
 * could never be enough CONNECTOR_LONG_CALL_MS); interrupt may be called by any
 * thread at any time between open and close and makes the call under way return
 * soon with ERR_CLOSED.
 *
 * Errors (class, not code of the system; the text has both):
 *   ERR_NETWORK, ERR_TIMEOUT, ERR_BUSY  transient: try again later
 *   ERR_FENCED      a newer epoch owns this: stop
 *   ERR_PERMISSION  log in or privilege: a person must act; about a table: that
 *                   one pauses until then
 *   ERR_SCHEMA      a table is not what it was when it was planned; the text
 *                   names it: that table pauses
 *   ERR_GAP         the source cannot continue where we stand
 *   ERR_DATA        a value or row that the system refuses
 *   ERR_INVALID     the definition
 *   anything else   a bug or a broken system: as transient, with a long wait
 */
#ifndef CONNECTORS_INTERFACE_CONNECTOR_H
#define CONNECTORS_INTERFACE_CONNECTOR_H

#include "connectors/common/value/native_type.h"
#include "connectors/interface/alter.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/describe.h"
#include "connectors/interface/hook.h"
#include "connectors/interface/list.h"
#include "connectors/interface/login.h"
#include "connectors/interface/option.h"
#include "connectors/interface/option_tree.h"
#include "connectors/interface/read.h"
#include "connectors/kinds.h" /* written by kinds.cmake */

/* The number of requests that connector.round_trip times. */
enum { CONNECTOR_ROUND_TRIPS = 5 };

struct connector_links; /* interface/link.h */
struct connector_sql;   /* interface/sql_client.h */
struct contract_row;
struct discovery;
struct source_cost; /* interface/source_cost.h */

/* What a kind of system is like. Nobody outside of its folder asks for its
 * name: who has to tell kinds apart adds a trait. Only code that writes SQL
 * or knows its types asks for the dialect, `kind`. */
struct connector_traits {
	/* -- as a source -- */
	/* Its changes say which rows were not there before. */
	bool tells_inserts;
	/* They say which rows went, or changed, by its foreign keys. */
	bool tells_cascades;
	/* They have the values of generated columns. */
	bool tells_generated;
	/* Its capture may tell several transactions as one. */
	bool joins_txns;

	/* It has no schema of its own: where its connection declares none,
	 * columns and key are those of the first target. */
	bool gives_what_fits;
	/* Its tables are collections of documents, also as a target. `describe`
	 * reports only the key and the whole document, and the plan derives the
	 * columns from the other sides (node/define/resolve/table/documents.c).
	 */
	bool has_documents;

	/* -- as a target -- */
	/* A group is written as a whole or not at all. Without: each row has
	 * an outcome of its own, apply_group.is_written. */
	bool has_transactions;
	/* It can undo one call of a transaction and keep the earlier ones
	 * (apply_group.may_undo_call). It has apply.abort. */
	bool undoes_calls;
	/* It can skip foreign key checks and cascades
	 * (apply_setup.is_replica_mode). It has read.check_keys. */
	bool has_replica_mode;
	/* The checkpoint stands in the target, which refuses an older owner.
	 * Without: it stands in our log, a moment late, and what was written
	 * in that moment is written again behind a failure. */
	bool stores_checkpoint;
	/* It has no schema of its own: columns and key are the source's. */
	bool takes_what_comes;
	/* Its sources are asked for connector_table.wants_history. */
	bool wants_history;
	/* It is told each change as it was made, once and in the order of the
	 * log, with its origin: (index, ordinal, nth) of its rows only rises.
	 * It wants history, too. */
	bool wants_events;
	/* With that: it only passes them on, so no row is told to it again for
	 * an ALTER, or because another target is compared. */
	bool keeps_no_rows;
	/* It writes each change with the columns that its table had at the
	 * commit (apply_row.version). */
	bool wants_versions;
	/* A text or bytes of no length are NULL there. */
	bool drops_empty;
	/* It changes a row by reading it and writing all of it, which undoes
	 * another writer's change of any field in between. */
	bool replaces_rows;

	/* It can keep nothing of ours, so the cluster keeps connector state for
	 * it (proto/connector_state.h). It has a capture also where it is only
	 * written, which does all the work; its apply tasks run on the same
	 * node. */
	bool uses_adapter;
	/* It is a file: that the nodes of other hosts do not reach it is no
	 * fault. */
	bool is_on_one_host;
	/* A target that makes its own columns identifies them by their fields,
	 * so no sequence of renames can mix up their values. */
	bool follows_renames;
	/* Its keys can have MySQL's zero date, although it is of another kind.
	 */
	bool has_zero_date_keys;
};

/* What determines the topic, partition and key of a table's messages. */
enum connector_addressing {
	ADDRESSING_KEY,    /* the row's key alone */
	ADDRESSING_ROW,    /* other columns, so a delete needs the old row */
	ADDRESSING_OUTBOX, /* each inserted row is a message of its own */
};

/* type, options, test, describe, describe_all, tables, refuses, check and
 * forget are required, even if they have nothing to do (connector_flaw). */
struct connector {
	const char *type; /* as a definition names it */
	const struct connector_option *options;
	struct connector_trees trees;
	/* Options that together name a place which only one sync may write, up
	 * to NULL; people call it by the first. NULL: any number may. */
	const char *const *sole_options;

	/* Reach it: log in, ask its version. text: one line for people. */
	int (*test)(const struct connector_target *t, char *text, size_t cap,
		    struct err *e);
	/* A text that is equal for all connections to one database at this
	 * moment, and differs for its clones. NULL: only addresses are
	 * compared. */
	int (*identify)(const struct connector_target *t, char *text,
			size_t cap, struct err *e);
	/* The index or topic that a table is written to, or NULL if that is not
	 * fixed. Without this function, it is the table's name. */
	const char *(*destination)(const struct connector_target *t,
				   const struct connector_table *table,
				   struct arena *arena);
	/* Lists the tables that are parts of others, each as the canonical
	 * names from its root down to itself, with a line break after each.
	 * Returns how many, or an error. NULL: tables never overlap. */
	int (*partitions)(const struct connector_target *t, struct arena *arena,
			  const char ***paths, struct err *e);
	/* Logs in and times a few requests that cost the server nothing; gives
	 * the shortest. NULL: the distance to it is not measured. */
	int (*round_trip)(const struct connector_target *t, int64_t *us,
			  struct err *e);
	/* SQL for the owner of the system that makes the account with which we
	 * log in, where there is none. NULL: this kind has no accounts. */
	const char *(*account)(const struct connector_target *t,
			       struct arena *arena);
	/* A table as it is now; name as a person wrote it. ERR_NOTFOUND, which
	 * a target with traits.takes_what_comes may return for every table. */
	int (*describe)(const struct connector_target *t, const char *name,
			struct arena *arena, struct connector_schema *out,
			struct err *e);
	/* Several of them, in one session. The error of a single table goes to
	 * connector_looked. */
	int (*describe_all)(const struct connector_target *t,
			    struct connector_look *looks, size_t n,
			    struct arena *arena, struct err *e);
	/* Names of its tables, at most max; returns how many, or an error. */
	int (*tables)(const struct connector_target *t, struct arena *arena,
		      const char **names, size_t max, struct err *e);
	/* Where the definition declares the tables: asks the system for the
	 * fields of a table or, if name is NULL, for its objects, and adds them
	 * to `out` (discovery.h). A failure becomes a note there. NULL:
	 * `describe` and `tables` already report all there is. */
	void (*discover)(const struct connector_target *t, const char *name,
			 struct discovery *out);
	/* May a column of this description hold every value of a field of this
	 * type (and native name) and give it back? Returns NULL if so, and
	 * otherwise the reason. */
	const char *(*refuses)(const struct connector_column *column,
			       enum value_type type, const char *native);
	/* Is the column streamed? Where connector_may_stream also holds, its
	 * values above LIMIT_APART_BYTES are references (VALUE_CARGO) in the
	 * rows of capture, apply and read. Capture adds their spools to the
	 * writer's `cargo`, and apply reads connector_node.cargo. It does not
	 * contact the system. NULL: no column is. */
	bool (*is_streamed)(const Synod__Definition__Connection *connection,
			    const char *table, const char *column);
	/* Of a target. It does not contact the system. NULL: by the key. */
	enum connector_addressing (*addressing)(
		const struct connector_target *t,
		const struct connector_table *table);
	/* What stands in the way of these tables. Changes nothing. */
	int (*check)(const struct connector_target *t,
		     const struct connector_table *tables, size_t n,
		     struct connector_findings *out, struct err *e);
	/* Adds findings on the load that the definition puts on the system. It
	 * may ask for counts of records, and does without those that it cannot
	 * get. NULL: there is no estimate. */
	void (*estimate)(const struct connector_target *t,
			 const Synod__Definition__Definition *definition,
			 struct connector_findings *out);
	/* Completes what it costs the system to be a source. It reads only
	 * statistics, and leaves out what it cannot read. NULL: the plan states
	 * no cost. */
	void (*measure)(const struct connector_target *t,
			struct source_cost *cost);
	/* Remove what was left there for us: of the capture (slot,
	 * publication, triggers), or the checkpoint of an apply task. Safe to
	 * repeat. */
	int (*forget)(const struct connector_target *t, uint32_t task_id,
		      struct err *e);

	/* A group is there when its first function is. Then all others are,
	 * save those whose comment says what NULL means; connector_flaw knows
	 * which of these come together. */
	struct connector_capture capture;
	struct connector_apply apply;
	struct connector_read read;
	struct connector_altering alter;
	struct connector_hook hook;
	struct connector_login login;
	const struct connector_links *links; /* NULL: rows meet only by key */
	const struct connector_sql *sql;     /* NULL: not an SQL database */

	struct connector_traits traits;
	bool meters[METER__N]; /* which it counts into */
	/* The dialect of SQL whose types it has: contract.h knows their limits,
	 * and what becomes of them in the other dialects. NATIVE_NONE: refuses
	 * alone says what its columns hold, and `types` tells it to people. */
	enum native_kind kind;
	const struct contract_row *types;
	size_t n_types;
};

/* Do both connector.is_streamed and connector_may_stream hold? */
bool connector_streams(const struct connector *k,
		       const Synod__Definition__Connection *connection,
		       const struct connector_table *t, size_t field);

/* NULL: its table is in order. Else the name of a group that is there in part,
 * or without another one that it needs; or the list of required members, if
 * one of them is missing. */
const char *connector_flaw(const struct connector *c);
/* False if the key has a raw value that this kind of system cannot store. */
bool connector_may_have_key(const struct connector *k, struct bytes key);

#endif
