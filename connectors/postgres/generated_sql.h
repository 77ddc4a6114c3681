/* The query for the generated columns of a batch of rows, as the table's
 * current catalog allows it. Everything lives in the caller's arena. */
#ifndef CONNECTORS_POSTGRES_GENERATED_SQL_H
#define CONNECTORS_POSTGRES_GENERATED_SQL_H

#include "connectors/postgres/relation.h"

/* A column that the query returns. */
struct generated_output {
	size_t field;
	bool is_evaluated; /* otherwise it is only read from the current row */
	uint16_t *inputs;  /* their places in the stream's rows */
	size_t n_inputs;
};

/* Its result has a row for each row of the parameter, with these columns. */
enum { GENERATED_SNAPSHOT, GENERATED_IS_FOUND, GENERATED_OUTPUTS };

struct generated_query {
	const char *sql; /* NULL: there are no outputs */
	struct generated_output *outputs;
	size_t n_outputs;
	bool *is_sent;   /* for each place: the query needs its values */
	bool is_retyped; /* a column is left out because its type has changed */
};

struct generated_spec {
	const struct relation *relation;
	const struct relation_use *use;
	const struct layout *layout;
	bool has_numbers; /* the layout's column IDs are those of the catalog */
	bool may_evaluate;
};

bool pg_generated_is_omitted(const struct relation_use *use,
			     const struct layout_column *c);
int pg_generated_plan(struct session *s, const struct generated_spec *spec,
		      struct arena *arena, struct generated_query *out,
		      struct err *e);
/* $1 is an array of rows. Each is the text of an array with the kinds of all
 * values as one text, followed by the values. This appends one row. */
void pg_generated_add_row(const struct generated_query *q,
			  const struct pgoutput_value *values, size_t n,
			  struct value_buf *array);

#endif
