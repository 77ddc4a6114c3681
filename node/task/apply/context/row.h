/* Decodes the changes of the log into rows of the group, and answers questions
 * about such rows that several stages ask. */
#ifndef NODE_TASK_APPLY_CONTEXT_ROW_H
#define NODE_TASK_APPLY_CONTEXT_ROW_H

#include "base/digest_entry.h"
#include "cluster/core/delivery/outcome.h"
#include "connectors/interface/apply_row.h"
#include "node/task/task.h"

struct apply_row; /* interface/apply_row.h */
struct apply;

/* A refill's deletes sort after every change of their entry. */
enum { SWEPT_ORDINAL = INT32_MAX };

/* What the task knows about a row, and connectors do not need. Copies of a row
 * share their notes, so they are replaced and never changed. */
struct row_notes {
	/* A held change is written at the index of its release. This is its own
	 * place in the log. The index is 0 for other rows. */
	uint64_t held_index;
	uint32_t held_ordinal;
	bool has_logged_cascades; /* its source logs their effects too */
	struct bytes old;         /* change_origin.old */
};

static inline struct row_notes apply_row_notes(const struct apply_row *row)
{
	return row->notes ? *row->notes : (struct row_notes){0};
}

/* Copies the notes into the group's arena. */
void apply_row_set_notes(struct apply *a, struct apply_row *row,
			 const struct row_notes *notes);

/* Decodes the change. The row, with the large values that it refers to, is
 * copied into the group's arena. Returns ERR_CORRUPT or ERR_NOTFOUND. */
int apply_row_decode(struct apply *a, const struct connector_table *table,
		     const struct change *change, struct apply_row *out,
		     struct err *e);
/* Maps *n captured values to the table's current fields, and fetches large
 * values. Raises *n if a later field gets a value. Fails like
 * apply_row_decode(). */
int apply_row_resolve(struct apply *a, const Synod__Definition__Table *t,
		      struct value *values, uint32_t *n, struct err *e);
/* A message does not say whether its row exists. Returns true for a PATCH that
 * lacks only optional columns, which apply_row_decode() turns into a PUT. */
bool apply_row_may_insert(const Synod__Definition__Table *t,
			  const struct change *c);
/* Returns ERR_DATA if the row refers to a large value that was too large to
 * fetch, and that the connector cannot stream. */
int apply_row_check_size(const struct apply *a, const struct apply_row *row,
			 struct err *e);

/* Returns true if `next` is the second half of the key change `row`. */
bool apply_is_key_change(const struct apply_row *row,
			 const struct apply_row *next);
/* Returns true if the row has a value for every current field. */
bool apply_row_is_complete(const struct apply_row *row);

/* Returns true if the row's source lacked this current field. */
bool apply_row_lacks(const struct apply_row *row, size_t field);
/* Gives absent fields from `first` on the initial values that they have on this
 * side, unless an expression applies to them. */
void apply_row_fill_initial(struct apply *a, struct apply_row *row,
			    const Synod__Definition__Side *side,
			    uint32_t first);

/* Formats a key of the row's table for a message, and returns `out`. */
enum { APPLY_KEY_TEXT = 128 };
const char *apply_key_text(const struct apply_row *row, struct bytes key,
			   char out[APPLY_KEY_TEXT]);

static inline uint64_t apply_row_digest(const struct apply_row *row)
{
	return task_row_digest(row->change.table_id, row->change.key);
}

static inline bool apply_is_same_row(const struct apply_row *a,
				     const struct apply_row *b)
{
	return a->change.table_id == b->change.table_id &&
	       bytes_compare(a->change.key, b->change.key) == 0;
}

/* Returns true for the delete with which a key change begins. */
static inline bool apply_is_first_half(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE && row->change.is_key_changed;
}

/* The ledger knows a released row by the place at which it was held. */
static inline uint64_t apply_row_log_index(const struct apply_row *row)
{
	const struct row_notes notes = apply_row_notes(row);

	return notes.held_index ? notes.held_index : row->index;
}

static inline uint32_t apply_row_log_ordinal(const struct apply_row *row)
{
	const struct row_notes notes = apply_row_notes(row);

	return notes.held_index ? notes.held_ordinal : row->ordinal;
}

#endif
