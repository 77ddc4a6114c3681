/* Level: what the change log of a cluster may hold. Every node must decide each
 * entry alike, so nothing may stand there that one of them does not know. Each
 * program speaks all levels up to LEVEL_NOW; the cluster's level is a fact of
 * its state, raised by an entry (Command.level) when all members speak the next
 * one. What is newer than that is not proposed.
 *
 * level.c has one line for each message and enum that an entry can hold: its
 * highest number at each level. A new field, command or value is added there,
 * at LEVEL_NOW; at a release that has something new there LEVEL_NOW becomes one
 * more. A test finds what was forgotten.
 *
 * Pure; any thread; holds no state. */
#ifndef PROTO_LEVEL_H
#define PROTO_LEVEL_H

#include <protobuf-c/protobuf-c.h>

enum { LEVEL_FIRST = 1, LEVEL_NOW = 6 };

/* From this level on: what a batch holds is no message and has no line there,
 * its changes may have times of their own (proto/change.h); a dead letter tells
 * which row has a value that must be unique; an apply task leaves rows as they
 * are and says so (proto/omitted.h); a patch may come before its row; rows of a
 * load may be read by their targets; a row that was read is the head, too, when
 * it has got empty columns since, or lost some; a change is held against what
 * others made of the row, and not against its maker's own part in it; positions
 * of PostgreSQL tell which partitions a table has; large values of a row stand
 * apart from it (proto/cargo.h); a row that is gone says which one took its
 * place, also where a table goes by one way; a dead letter may say that its row
 * waits for another one (ERR_NOTFOUND, ERR_REFERRED), and no event tells of it,
 * that it broke a rule with others (ERR_RULE), or that a column does not hold
 * it (ERR_UNFIT); objects of JSON are united name by name; conflicts go with
 * their sync; of two rows that were there before, one that the other has values
 * for gives way; a definition says which keys are numbers of 64 bits, and given
 * by a server, and which copies no sync keeps any more. */
enum {
	LEVEL_CHANGE_TIMES = 2,
	LEVEL_RIVALS = 2,
	LEVEL_OMITTED = 2,
	LEVEL_EARLY = 2,
	LEVEL_SPANS = 2,
	LEVEL_GROWN = 2,
	LEVEL_SHARES = 2,
	LEVEL_LEAVES = 3,
	/* The audit log, and authors of pauses, drains and moves. */
	LEVEL_AUDIT = 3,
	/* Events say as data what they are about. */
	LEVEL_SUBJECTS = 3,
	LEVEL_CARGO = 3,
	LEVEL_SECRETS = 3, /* the vault and the key hasher */
	/* A row that its source cannot tell is CHANGE_UNREAD. */
	LEVEL_UNREAD = 3,
	/* Values that their column's type does not describe (VALUE_RAW). */
	LEVEL_ODD = 3,
	LEVEL_HEIRS = 3,
	LEVEL_WAITS = 3,
	/* No decision writes over a later change, or a delete, unless forced.
	 */
	LEVEL_STILL = 3,
	LEVEL_OBJECTS = 3,
	LEVEL_OVER = 3,
	LEVEL_FILLED = 3,
	LEVEL_SHED = 3,
	/* Whose read row lost, and who reads another, is sent the winner. */
	LEVEL_REREAD = 3,
	/* A change ends the letter that a TRUNCATE has left of its row. */
	LEVEL_OVERTAKEN = 3,
	/* A table goes on under another name (Side.former). */
	LEVEL_MOVED = 3,
	LEVEL_NUMBERS = 3,
	LEVEL_COPIES = 3,
	/* The state says where changes crossed rows that went. */
	LEVEL_REVIEW = 3,
	/* And which side of a table heals first. */
	LEVEL_PRECEDENCE = 3,
	/* Fields that a CHECK ties are merged as one. */
	LEVEL_TIES = 3,
	/* Our table in MariaDB may stand in another database. */
	LEVEL_SCHEMA_APART = 3,
	/* Its positions say where XA transactions were prepared. */
	LEVEL_PREPARED = 3,
	/* A batch says that it leaves a gap, and what a standby lacks. */
	LEVEL_TAIL = 3,
	/* A connection says what its changes do not tell. */
	LEVEL_UNTOLD = 3,
	/* The state keeps connector state for a connection
	 * (proto/connector_state.h). */
	LEVEL_CONNECTOR_STATE = 3,
	/* Rows at rest go when no sync keeps them any more. */
	LEVEL_BASES_GO = 3,
	/* Sources say what their columns are, and where changes stand. */
	LEVEL_EVENTS = 3,
	LEVEL_WAITING = 3,    /* columns that not all sides have yet */
	LEVEL_MEMBERSHIP = 3, /* members come and go */
	/* `sync move` pins a task to its node. */
	LEVEL_PINS = 4,
	/* A batch may carry its position as a delta (Batch.delta). */
	LEVEL_DELTA = 4,
	/* Uncaptured writes that a change overwrites become conflicts. */
	LEVEL_UNCAPTURED = 4,
	/* Column rules apply to rows that existed before the initial load. */
	LEVEL_INITIAL_RULES = 4,
	/* A one-way table may have no key (proto/keyless.h). */
	LEVEL_KEYLESS = 4,
	/* Tasks have a ceiling, which reveals a rolled-back log. */
	LEVEL_CEILING = 4,
	/* A folder's position of version 2; `dialect`, `parquet_types`; gzip,
	 * zip, xlsx and Parquet files and full exports as a source. */
	LEVEL_FILES = 4,
	/* Pauses and tables that are left out have their cause as a code. */
	LEVEL_CAUSES = 4,
	/* Under `schema: evolve` a definition records the sources' types. */
	LEVEL_RECORDED_TYPES = 4,
	/* With `base: keep`, a PATCH is merged field by field. */
	LEVEL_PATCH_MERGE = 4,
	/* A batch may have row echoes (proto/omitted.h). */
	LEVEL_ROW_ECHO = 4,
	/* An HTTP connection may have `transitions`. */
	LEVEL_TRANSITIONS = 4,
	/* A secret can be replaced conditionally; OAuth logins use this. */
	LEVEL_LOGIN = 4,
	/* Tables are verified continuously, and repaired on request. */
	LEVEL_RECONCILE = 4,
	/* A side may translate references, and a source have a key that is not
	 * its primary key. */
	LEVEL_REFERENCES = 4,
	/* Outcomes are archived, and a sync may have `history`. */
	LEVEL_HISTORY = 4,
	/* Tables, fields and shares of the keys can be switched off. */
	LEVEL_FLAGS = 4,
	/* A sync may have `retry`, `breaker` and `alerts`. */
	LEVEL_BREAKER = 4,
	/* A sync may have `batch_every` and `batch_window`. */
	LEVEL_BATCHING = 4,
	/* A one-way sync may have `mode: shadow`. */
	LEVEL_SHADOW = 4,
	/* Connections have a zone, and members a pinned role. */
	LEVEL_ZONES = 4,
	/* An operator can request an incremental snapshot. */
	LEVEL_SNAPSHOT = 4,
	/* Rows that Synod overwrites or deletes on its own are journaled. */
	LEVEL_JOURNAL = 5,
	/* Capture continues through pauses and schema changes
	 * (docs/internals/design/complete-log.md). */
	LEVEL_COMPLETE_LOG = 5,
	/* A mirror copies a table again if it cannot alter it in place
	 * (docs/internals/design/migrations.md). */
	LEVEL_DEPLOYS = 6,
	/* Scheduled reading has a window, and records its progress and rest. */
	LEVEL_READ_BUDGET = 6,
	/* The changes of a batch, a large definition and the column lists in a
	 * position may be compressed. */
	LEVEL_COMPRESSION = 6,
	/* A PostgreSQL connection may have `standby` and `capture_from`. */
	LEVEL_STANDBY = 6,
	/* A write that left no trace is journaled before it is overwritten. */
	LEVEL_GUARDED_WRITES = 6,
	/* Both journals and the floor follow the state's quota. */
	LEVEL_JOURNAL_LIMIT = 6,
	/* A full dead-letter queue accepts the changes that let it empty. */
	LEVEL_DLQ_RESERVE = 6,
	/* A sync may have `apply_mode: replica`. */
	LEVEL_REPLICA_MODE = 6,
	/* A sync may have `recovery: ask`. */
	LEVEL_RECOVERY = 6,
	/* A sync may have `large_transactions`. */
	LEVEL_SPLITS = 6,
	/* A skipped target resynchronizes only the tables that have changed. */
	LEVEL_ACTIVITY = 6,
	/* A cutover compares only the rows that have changed. */
	LEVEL_CONTINUITY = 6,
	/* A sync may have `initial.workers` and `initial.rate`. */
	LEVEL_LOAD_LIMITS = 6,
	/* API descriptions may list by ID, poll together and have events. */
	LEVEL_API_BUDGET = 6,
	/* An erasure may keep rows, and remove only their earlier versions. */
	LEVEL_KEPT_ROWS = 6,
	/* Iceberg targets; marked deletes and history tables; `sync wait`. */
	LEVEL_WAREHOUSE = 6,
	/* Sides that hold a part, more than 63 connections, and what a decision
	 * between three of them closes. */
	LEVEL_SITES = 3
};

/* What this program does not know at all. */
#define LEVEL_BEYOND UINT32_MAX

/* The lowest level that knows all that is said in the message: its fields that
 * are set, the values of its enums, and so on inside. LEVEL_BEYOND: it has
 * fields or values of a newer program. */
uint32_t level_of(const ProtobufCMessage *message);

/* The highest number of a message's fields, or of an enum's values, at a level;
 * -1: it came later, or is not in the table. */
int64_t level_highest(const void *descriptor, uint32_t level);

#endif
