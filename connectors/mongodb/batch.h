/* What the files of apply share. A batch is a run of rows of one transaction.
 * Its documents are read first, its rows are applied to them in memory
 * (batch.c), and only the differences are written (batch_write.c). A field
 * whose value does not change thus keeps its BSON type, and a document that
 * changes many times is written once. One thread. */
#ifndef CONNECTORS_MONGODB_BATCH_H
#define CONNECTORS_MONGODB_BATCH_H

#include "base/map.h"
#include "connectors/common/fence/fence.h"
#include "connectors/common/schema/kept.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/row_deps.h"
#include "connectors/mongodb/client.h"
#include "connectors/mongodb/indexes.h"

struct target_collection {
	struct mongodb_mapping *mapping;
	struct kept_names kept;
	struct mongodb_indexes
		indexes; /* of a one-way target, at the last look */
	/* As they were when the target was opened. */
	bool has_validator;
	bool *is_unique; /* of each field: it is in a unique index */
};

struct apply_handle {
	struct connector_target target;
	struct mongodb_client client;
	/* Reads pre-images outside the transaction; connects at first use. */
	struct mongodb_client history;
	struct fence_owner owner;
	struct arena arena;
	struct target_collection *collections;
	size_t n_collections;
	struct row_deps_key
		*indexes; /* unique ones whose fields are all mapped */
	size_t n_indexes;
	size_t contended; /* the collection with the last write conflict */
	bool may_mark;
	/* From apply_setup. */
	bool (*report_loss)(void *ctx, uint32_t table_id, const char *text);
	void *ctx;
	/* Of the open transaction. */
	int64_t begun_ms;
	size_t sent_bytes;
};

/* A document as it is stored, and its values. Empty: there is none. */
struct batch_image {
	struct bytes document;
	const struct value *values;
};

/* One key of a batch. */
struct batch_item {
	struct batch_item *next; /* of its collection, in order of first use */
	struct bytes key;
	struct bytes id; /* the document {_id: ...} */
	struct batch_image stored;
	/* What the result derives from: `stored`, the document of the key that
	 * it had before, or nothing. */
	struct batch_image base;
	struct value *values;    /* the result; NULL: there is no document */
	size_t n_rows, last_row; /* that wrote it */
	bool is_ambiguous;       /* several documents have this natural key */
	bool is_moved;           /* the stored document has another key now */
	bool is_revived; /* an update brings the deleted document back */
};

struct batch_collection {
	struct target_collection *target;
	struct batch_item *first, *last;
	size_t n_items;
	bool has_move;
};

/* How the rows of one call are tried. Any failed write aborts a MongoDB
 * transaction, so what is learned from it is used in the next attempt. */
struct batch_attempt {
	struct apply_handle *handle;
	const struct apply_group *group;
	struct apply_rejects *rejects;
	bool *is_skipped; /* of each row: it or its key was rejected */
	/* A batch has one row for each key, so an error names its row. */
	bool is_stepwise;
	/* A validator has refused a temporary field or value. */
	bool avoids_lock_field, avoids_temporary_values;
	/* A filter for the document that has the unique value which the last
	 * rejected row needs, or NULL. */
	bson_t *duplicate;
	/* Deleted documents by collection and key; empty if none was found. */
	struct map *deleted;
};

struct mongodb_batch {
	struct batch_attempt *attempt;
	size_t first, end; /* its rows in the group */
	size_t n_earlier_rejects;
	struct arena arena;
	struct map *items;                    /* by collection and key */
	struct batch_collection *collections; /* as in the handle */
};

/* The transaction has failed, and `attempt` says how to try it again. */
enum { BATCH_RETRY = 1 };

/* -- apply.c --------------------------------------------------------------- */
struct target_collection *mongodb_collection_of(const struct apply_handle *h,
						const struct apply_row *row);
void mongodb_abort_transaction(struct mongodb_client *c);
/* Does the server's code say that a transaction was too long or too large? */
bool mongodb_is_transaction_limit(uint32_t code);

/* -- apply_refer.c --------------------------------------------------------- */
/* Appends the filter for the documents that have the row's values in a unique
 * index. False: the row lacks one of those values. */
bool mongodb_holder_filter(const struct mongodb_mapping *m,
			   const struct row_deps_key *index,
			   const struct apply_row *row, bson_t *out);
/* Appends a document that matches the filter and is not the row's own, as a
 * CHANGE_READ; nothing if the server finds none in time. */
int mongodb_find_duplicate(struct apply_handle *h, const struct apply_row *row,
			   const bson_t *filter, struct value_buf *out,
			   struct err *e);

/* -- batch.c --------------------------------------------------------------- */
/* Writes rows from *next on in the open transaction, and advances *next. Unless
 * it returns 0, the transaction must be aborted. ERR_DATA: see the rejects. */
int mongodb_batch_apply(struct batch_attempt *a, size_t *next, struct err *e);
/* Identifies a key among those of all collections; in the batch's arena. */
struct bytes mongodb_batch_name(struct mongodb_batch *b,
				const struct batch_collection *c,
				struct bytes key);
/* Copies a document to the batch's arena, and sets its key. Empty: it is
 * invalid. */
struct batch_image mongodb_batch_image(struct mongodb_batch *b,
				       struct mongodb_mapping *m,
				       struct bytes document,
				       struct bytes *key);
/* Adds a reject with ERR_DATA, and returns it. */
struct apply_reject *mongodb_batch_reject(struct batch_attempt *a, size_t row,
					  const char *text);
/* Appends the document as a CHANGE_READ; nothing if it does not fit a row. */
void mongodb_batch_encode(struct mongodb_mapping *m, const bson_t *document,
			  struct value_buf *out);
/* Do both have the same value, wherever the second has one? */
bool mongodb_batch_is_equal(const struct mongodb_mapping *m,
			    const struct value *stored,
			    const struct value *values);

/* -- batch_revive.c -------------------------------------------------------- */
/* Makes the deleted document the base of each revived item. Results as of
 * mongodb_batch_apply. */
int mongodb_batch_revive(struct mongodb_batch *b,
			 const struct batch_collection *c, struct err *e);

/* -- batch_write.c --------------------------------------------------------- */
/* Results as of mongodb_batch_apply. */
int mongodb_batch_write(struct mongodb_batch *b,
			const struct batch_collection *c, struct err *e);
/* Deletes the documents of the row's collection that match. Takes the filter.
 */
int mongodb_batch_delete(struct batch_attempt *a, size_t row, bson_t *filter,
			 struct err *e);

/* -- batch_refill.c: results as of mongodb_batch_apply --------------------- */
int mongodb_batch_truncate(struct batch_attempt *a, size_t row, struct err *e);
/* Deletes the spared documents whose unique values the batch needs. The group
 * must have is_refilled. */
int mongodb_batch_free_values(struct mongodb_batch *b,
			      const struct batch_collection *c, struct err *e);

#endif
