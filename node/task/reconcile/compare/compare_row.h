/* Summarizes a row on each side, and decides whether the sides differ. The code
 * is pure. */
#ifndef NODE_TASK_RECONCILE_COMPARE_COMPARE_ROW_H
#define NODE_TASK_RECONCILE_COMPARE_COMPARE_ROW_H

#include "connectors/interface/read.h"

/* A row on one side. */
struct compare_cell {
	connection_set foreign; /* sides that are not to have it */
	uint64_t digest;        /* of its values */
	bool is_there, is_in;
	/* An excluded column has a value, so even a row that may stay differs.
	 */
	bool is_uncleared;
	connection_set expired; /* replicas that may have deleted it by age */
};

/* Returns a digest in which equivalent values are equal. In a lossy field,
 * padding is ignored, and a value that may be rounded counts only as not NULL.
 * buf is reusable scratch space. */
uint64_t compare_digest(const Synod__Definition__Table *t,
			const struct reader_row *row, struct value_buf *buf);
/* The same of one value alone. */
uint64_t compare_digest_value(const Synod__Definition__Field *f,
			      const struct value *v, struct value_buf *buf);
/* May the others keep the row if the first side does not offer it? */
bool compare_may_stay(const struct compare_cell *first,
		      const struct connector_table *t);
/* Returns true if any other side differs from the first, whose table is t. A
 * row that fails the sync's condition counts as missing. It is ignored if the
 * other sides keep such rows, and a missing row is ignored if they keep deleted
 * ones. In a bidirectional table, a row that is equal on all sides never
 * differs, whatever the condition says. */
bool compare_differs(const struct compare_cell *cells, size_t n,
		     const struct connector_table *t);
/* Returns a digest of the foreign key fields only. It is higher the more of
 * them are not NULL. */
uint64_t compare_digest_refs(const struct reader_row *row, const bool *refers,
			     struct value_buf *buf);
/* Using those digests, returns true if another side has a row that the first
 * lacks, or one with more references. Of two rows with equally many but
 * different references, exactly one counts as lost. With is_any_better, any
 * differing row beats the first side's, whatever the digests cover. */
bool compare_is_lost(const struct compare_cell *cells, size_t n,
		     bool is_any_better);
/* For compare_difference.digest, of cells after compare_parts. */
uint64_t compare_digest_cells(const struct compare_cell *cells, size_t n);
bool compare_same_cells(const struct compare_cell *a,
			const struct compare_cell *b, size_t n);

#endif
