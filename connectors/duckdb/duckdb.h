/* DuckDB: a file whose tables follow those of a source.
 * docs/connectors/duckdb.md is the manual. The calls are those of
 * connectors/interface/connector.h. */
#ifndef CONNECTORS_DUCKDB_DUCKDB_H
#define CONNECTORS_DUCKDB_DUCKDB_H

#include "connectors/duckdb/mirror.h"
#include "connectors/interface/read.h"

/* Their names begin otherwise than those of the library. */
struct option_source mart_options(const struct connector_target *t);
/* The names of the columns that we add. */
void mart_own(const struct option_source *o, const char *out[TRACKING__N]);
/* Returns those names for the table. A history table has no such columns. */
const char *const *mart_own_of(const struct connector_table *t,
			       const char *const own[TRACKING__N]);

int mart_forget(const struct connector_target *t, uint32_t task_id,
		struct err *e);
int mart_open(const struct apply_setup *setup, struct apply_handle **out,
	      uint64_t *applied_index, struct err *e);
int mart_write(struct apply_handle *h, const struct apply_group *g,
	       struct apply_rejects *rejects, struct err *e);
int mart_abort(struct apply_handle *h, struct err *e);
int mart_open_reader(struct apply_handle *h,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e);
/* If the handle has an open transaction, merges its rows and sets *out to the
 * file. Otherwise *out is NULL. */
int mart_lend_file(struct apply_handle *h, struct duck **out, struct err *e);
int mart_refer(struct apply_handle *h, const struct apply_row *rows, size_t n,
	       struct row_deps *r, struct err *e);
int mart_is_referred(struct apply_handle *h, const struct connector_table *t,
		     struct err *e);
int64_t mart_period_us(const struct apply_handle *h);
void mart_interrupt(struct apply_handle *h);
void mart_close(struct apply_handle *h);

/* ERR_SCHEMA: the file does not give its keys back as the log has them. */
int mart_can_read(const struct warehouse_table *t, struct err *e);
/* ERR_SCHEMA: as above. ERR_REFUSED: the file is not on this host. */
int mart_reader_open(const struct connector_target *t,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e);
/* Lets the reader see the open transaction of the writer. */
void mart_reader_follow(struct reader_handle *h, struct apply_handle *writer);
int mart_reader_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e);
int mart_reader_find(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e);
uint64_t mart_reader_estimate(struct reader_handle *h);
void mart_reader_interrupt(struct reader_handle *h);
void mart_reader_close(struct reader_handle *h);

#endif
