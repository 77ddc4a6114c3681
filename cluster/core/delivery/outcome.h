/* Outcome: what the ledger decided about one entry, where that is not what
 * stands in the entry itself. Without an outcome every change of a batch goes
 * to every target of its table but the connection it came from. An outcome
 * lists the exceptions: a refused batch, a change that goes to fewer or more
 * connections, a change with another content (the winner of a conflict).
 *
 * Encoding: u8 flags (1: nothing of the entry counts), varint n, then n times
 *   varint ordinal, varint mask of connections, varint length, change
 * by ascending ordinal; several of one ordinal are deliveries one after the
 * other; length 0: the entry's own change. An entry that is no batch has no
 * changes of its own, unless it is an erasure: everything that it sends is
 * here. A change of one zero byte is the erasure of the own change's row.
 *
 * Pure. Lends from entry and outcome. */
#ifndef CLUSTER_CORE_DELIVERY_OUTCOME_H
#define CLUSTER_CORE_DELIVERY_OUTCOME_H

#include "cluster/core/definitions/catalog.h"
#include "proto/change.h"

struct outcome_writer {
	struct value_buf items;
	uint32_t n;
	bool is_void;
	/* Bytes that its changes name: they are read where it is applied. */
	uint64_t cargo_bytes;
};
void outcome_void(struct outcome_writer *w);
/* change: empty for the entry's own. Ordinals ascend. */
void outcome_add(struct outcome_writer *w, uint32_t ordinal,
		 connection_set mask, struct bytes change);
/* The change that stands for the erasure of the own change's row. */
struct bytes outcome_erasure(void);
/* Empty when there is no exception. Valid until the writer is used again. */
struct bytes outcome_bytes(struct outcome_writer *w);
void outcome_writer_clear(struct outcome_writer *w);
void outcome_writer_free(struct outcome_writer *w);

/* -- reading --------------------------------------------------------------- */
struct outcome_item {
	uint32_t ordinal;
	connection_set mask;
	struct bytes change; /* empty: the entry's own */
	bool is_erasure;     /* of the own change's row */
};
/* It may be copied to read ahead. */
struct outcome_reader {
	struct value_reader in;
	uint32_t n_left;
};
bool outcome_is_void(struct bytes outcome);
/* An empty outcome has no items. ERR_CORRUPT. */
int outcome_begin(struct outcome_reader *r, struct bytes outcome);
/* 1: one more; 0: that was all; ERR_CORRUPT. */
int outcome_next(struct outcome_reader *r, struct outcome_item *out);
/* The changes that it holds, and empty ones for those of the entry. */
void outcome_images(struct bytes outcome,
		    void (*visit)(void *ctx, struct bytes change), void *ctx);

/* -- deliveries: what one connection gets of an entry ---------------------- */
struct delivery {
	uint32_t ordinal;
	uint32_t txn; /* number of the source's transaction in the entry, from
			 0; echoes are not counted */
	int64_t stamp_us;
	enum txn_kind kind; /* of that transaction */
	bool is_decided;    /* not as its source told it: a verdict */
	/* With is_erasure, `whole` may still be the change that it replaces. */
	struct change change;
	const struct catalog_table *table;
};

struct delivery_reader {
	const struct catalog *catalog;
	uint32_t connection_id;
	/* Behind the last delivery: the last transaction of the entry.
	 * TXN_SEGMENT: it goes on in the next batch of the task. */
	struct change_txn at;
	/* The rest is its own. */
	struct change_reader changes;
	struct outcome_reader exceptions;
	uint32_t source_id, txn;
	bool is_void, has_next;
	struct outcome_item next;
	struct change own;
	bool has_own;
};

/* An entry as the deliveries are read from it. Borrowed for as long as the
 * reader is used. */
struct delivery_source {
	uint32_t connection_id; /* for whom */
	uint32_t source_id;     /* the connection of the batch's task */
	struct bytes changes;   /* Batch.changes; empty for other commands */
	struct bytes outcome;
};
/* ERR_CORRUPT when the outcome is none. */
int delivery_begin(struct delivery_reader *r, const struct catalog *catalog,
		   const struct delivery_source *source);
/* 1: one more; 0: that was all; ERR_CORRUPT. Tables that the catalog does not
 * know are passed over. */
int delivery_next(struct delivery_reader *r, struct delivery *out);

#endif
