/* A ledger over memory with one two-way sync ("pair", id 1, table 1) and one
 * one-way sync ("copy", id 2, table 2: from connection 1 to the others), every
 * task assigned, and all that it was told. Rows have a key and two values. */
#ifndef TESTS_UNIT_CORE_LEDGER_RIG_H
#define TESTS_UNIT_CORE_LEDGER_RIG_H

#include "base/map.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/ledger.h"
#include "cluster/core/security/key_hasher.h"
#include "declare.h"

enum { RIG_PAIR = 1, RIG_COPY = 2 };

struct rig_entry {
	struct blob *command; /* packed */
	struct blob *changes; /* of a batch */
	struct blob *outcome;
	uint32_t source_id;
};

struct rig {
	struct map *map;
	struct kv kv; /* with SYNOD_VEIL=1 through the key hasher */
	struct kv stored;
	struct key_hasher key_hasher;
	struct declare declare;
	Synod__Definition__Sync *pair;
	Synod__Definition__Sync *copy;
	struct catalog *catalog;
	struct tasks tasks;
	struct ledger ledger;
	unsigned n_connections;
	uint32_t level;              /* the cluster's: the newest */
	uint64_t first_index, index; /* of the log; the last entry */
	struct rig_entry *log;       /* log[0] is first_index */
	size_t n_log, cap_log;
	struct value_buf omitted; /* for the next batch: proto/omitted.h */
	bool is_behind_gap;       /* likewise */
	uint32_t restoring_id;    /* likewise all batches: a table, or 0 */
	uint32_t resyncing_id;    /* likewise */
	/* Notes are so large that changes only name them (proto/cargo.h). */
	bool has_cargo;
	struct depot depot;
	struct ledger_watch watch;
	struct err refusal; /* of the last decision about a conflict */
};

#define RIG_NULL INT64_MIN /* as a note */
struct rig_row {
	bool is_there;
	bool is_new; /* as an insert tells; only when it is written */
	int64_t key, uid, note;
};

/* Notes of the rigs to come stand apart; one rig at a time is like that. */
void rig_use_cargo(bool has_cargo);
/* A writer for rig_change. */
void rig_writer(struct change_writer *w);
/* Connections 1..n. The definition may be changed until rig_start. */
void rig_init(struct rig *r, unsigned n_connections);
void rig_start(struct rig *r);
void rig_free(struct rig *r);

/* One entry; what the ledger said. */
bool rig_take(struct rig *r, const Synod__Command__Command *c);
/* A batch of the connection, behind its position; to: one further. */
bool rig_batch(struct rig *r, uint32_t connection_id,
	       const struct change_writer *w);
/* An empty batch after a gap; is_restored: table 1 is an older copy. */
void rig_gap(struct rig *r, uint32_t connection_id, bool is_restored);
/* A table is paused or goes on. */
void rig_pause(struct rig *r, uint32_t table_id, bool is_paused);
void rig_tidy(struct rig *r);
uint64_t rig_epoch(const struct rig *r, uint32_t task_id);
/* As after a crash: what was flushed is there. */
void rig_reload(struct rig *r);
/* Of everything in the kv. */
uint64_t rig_digest(struct rig *r);
/* Entries up to the last one that the connection gets: how many. */
struct ledger_world rig_world(struct rig *r);

/* -- changes --------------------------------------------------------------- */
/* op: PUT, READ, PATCH (the note stays as it is), DELETE; TRUNCATE has no key.
 */
void rig_change(struct change_writer *w, enum change_op op, uint32_t table_id,
		const struct rig_row *row);
void rig_encode(struct value_buf *buf, enum change_op op, uint32_t table_id,
		const struct rig_row *row);
/* Back again. *has_note: false for a PATCH that leaves it. */
void rig_decode(const struct change *c, struct rig_row *out, bool *has_note);
/* A batch of one transaction with one change. */
bool rig_write(struct rig *r, uint32_t connection_id, enum change_op op,
	       const struct rig_row *row, int64_t stamp_us);
/* A row as it was read (LOAD, HEAL, RESTORE): READ, or ABSENT if it is not
 * there. */
bool rig_read(struct rig *r, uint32_t connection_id, enum txn_kind kind,
	      const struct rig_row *row);
/* A batch that says that the sync's apply task of the connection is there. */
bool rig_echo(struct rig *r, uint32_t sync_id, uint32_t connection_id,
	      uint64_t index);

/* The row as the connection gets it by this entry: the last delivery of the
 * key. Gives how many there were. */
unsigned rig_delivered(struct rig *r, uint64_t index, uint32_t connection_id,
		       int64_t key, struct change *out);
struct rig_entry *rig_entry(struct rig *r, uint64_t index);

#endif
