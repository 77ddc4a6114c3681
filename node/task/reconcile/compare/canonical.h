/* Converts the rows of all sides to one canonical form, so that a table with
 * mappings can be compared. A mapping may lose information, for example by
 * lowercasing text. Each field is therefore passed through the mappings of all
 * sides, and two rows are equal if no side could distinguish them.
 *
 * A replica without a reverse mapping has only the mapped value. If such a
 * field has several mapped forms, it is not compared. A value that an API
 * normalized on write is compared as the API stored it.
 *
 * A form is used by one thread at a time. */
#ifndef NODE_TASK_RECONCILE_COMPARE_CANONICAL_H
#define NODE_TASK_RECONCILE_COMPARE_CANONICAL_H

#include "node/task/convert.h"
#include "node/task/reconcile/compare/compare.h"

struct reader_row; /* interface/read.h */
struct canonical_form;

/* Creates a form that borrows its arguments. *out is NULL if the rows can be
 * compared as they are. Returns ERR_INVALID if an expression does not
 * compile. */
int canonical_new(const struct task_spec *spec,
		  const struct compare_side *sides, size_t n,
		  struct canonical_form **out, struct err *e);
void canonical_free(struct canonical_form *a); /* NULL is allowed */
/* Replaces the row's values with canonical ones, valid until the next call. If
 * an expression fails, the field is left unchanged and equals no other, so that
 * the row is looked up and the capture reports the error. Returns the replicas
 * on which a row of the first side has expired. */
connection_set canonical_row(struct canonical_form *a, size_t side,
			     struct reader_row *row);
/* The same for a differing row that is read only once. It can cost a query. */
connection_set canonical_row_exact(struct canonical_form *a, size_t side,
				   struct reader_row *row);

#endif
