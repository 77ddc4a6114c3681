/* The inside of struct translate_apply, shared by apply.c (single rows) and
 * write.c (groups). */
#ifndef NODE_TASK_TRANSLATE_APPLY_H
#define NODE_TASK_TRANSLATE_APPLY_H

#include "connectors/interface/apply.h"
#include "node/task/translate/parents.h"
#include "node/task/translate/translate.h"

/* A table of the task whose rows a translated column refers to. */
struct translate_source {
	uint32_t table_id;
	struct parent *parent;
	uint32_t field; /* that holds Reference.by; UINT32_MAX: none does */
};

struct translate_apply {
	const struct connector *k;
	struct apply_handle *const *handle;
	struct parents parents;
	struct translate_source *sources;
	size_t n_sources, cap_sources;
	struct arena arena; /* of one call to the connector */
};

/* A row on its way to the target. */
struct translate_row {
	struct apply_row row;
	struct value *values; /* of row; NULL if its table has no references */
	struct parents_row x; /* x.state: of what it needs to be written */
	bool is_void;         /* it removes a row that cannot exist */
};
void translate_row_of(struct translate_apply *t, const struct apply_row *row,
		      struct translate_row *out);
/* Looks up what the rows need. If the target rejects a value, its open
 * transaction is rolled back, and 1 is returned. */
int translate_look_up(struct translate_apply *t, const struct apply_row *rows,
		      size_t n, struct err *e);
/* The value by which the row is a parent of this source; NULL: it is none. */
const struct value *translate_brought(struct translate_apply *t,
				      const struct translate_source *s,
				      const struct apply_row *row);
/* Adds what the row brings, and what it needs but the target lacks. */
void translate_tie(struct translate_apply *t, const struct apply_row *row,
		   struct row_deps *r, size_t place);
/* Their existing rows, into the form of the log. */
int translate_rejects(struct translate_apply *t, struct apply_rejects *rejects,
		      struct err *e);

#endif
