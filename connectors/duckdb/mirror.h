/* Mirror: one table in DuckDB that follows one of a source. Changes are
 * collected in a temporary table, the stage, and the last word on each column
 * of each key is merged in one statement. A delete is a change that tells no
 * column, so a row that is flagged keeps its values.
 *
 * One thread; all calls stand within a transaction of the open file. */
#ifndef CONNECTORS_DUCKDB_MIRROR_H
#define CONNECTORS_DUCKDB_MIRROR_H

#include "connectors/common/tracking/tracking.h"
#include "connectors/duckdb/duck.h"

struct mirror {
	struct duck *duck;
	struct warehouse_table table;
	const char *const
		*own; /* by enum tracking_column; NULL: there is none */
	char stage[DUCK_WORD_BYTES];

	bool is_unshaped; /* mirror_shape must precede its next row */
	/* What mirror_learn did not find in the file. */
	bool lacks_table, lacks_flag;
	bool *lacks_column; /* one for each column */
	/* A column whose type must change but cannot; or NULL. */
	const struct warehouse_column *blocked;

	/* -- while the file is open -- */
	void *appender; /* NULL: there is no stage */
	int64_t n_staged;
	bool has_erasure; /* among the staged rows */
};

/* -- mirror_shape.c -------------------------------------------------------- */
/* Adds the name of the table, and the type of a column, to the statement. */
void mirror_add_name(const struct mirror *m);
void mirror_add_type(struct duck *d, const struct warehouse_column *c);
/* Do both follow into one table of the file? */
bool mirror_is_twin(const struct mirror *a, const struct mirror *b);
/* Makes the table, or renames, adds and widens what it lacks; the columns learn
 * what those that are there hold. is_known: it was made before, so it would be
 * without its rows. ERR_SCHEMA. */
int mirror_shape(struct mirror *m, bool is_known, struct arena *arena,
		 struct err *e);
/* Sets the excluded columns (Side.cleared) to NULL, also in deleted rows. */
int mirror_clear_excluded(const struct mirror *m, struct err *e);
/* Only the learning: the file stays as it is. */
int mirror_learn(struct mirror *m, struct arena *arena, struct err *e);
/* After mirror_learn. ERR_SCHEMA names the missing table or column. */
int mirror_check_exists(const struct mirror *m, struct arena *arena,
			struct err *e);
/* ERR_SCHEMA: the table has a foreign key, or is referenced by one. */
int mirror_check_foreign_keys(const struct mirror *m, struct arena *arena,
			      struct err *e);

/* -- mirror.c -------------------------------------------------------------- */
/* ERR_DATA: a column does not hold a value. With is_trial nothing is staged. */
int mirror_stage(struct mirror *m, const struct apply_row *row, bool is_trial,
		 struct arena *arena, struct err *e);
/* What is staged goes into the table. */
int mirror_merge(struct mirror *m, struct err *e);
/* In front of duck_close. */
void mirror_leave(struct mirror *m);

#endif
