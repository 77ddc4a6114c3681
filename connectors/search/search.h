/* The functions of the connector for OpenSearch and Elasticsearch, as
 * connectors/interface/connector.h specifies them. */
#ifndef CONNECTORS_SEARCH_SEARCH_H
#define CONNECTORS_SEARCH_SEARCH_H

#include "connectors/interface/apply.h"
#include "connectors/interface/describe.h"
#include "connectors/interface/read.h"

/* -- apply.c --------------------------------------------------------------- */
int search_apply_open(const struct apply_setup *setup,
		      struct apply_handle **out, uint64_t *applied_index,
		      struct err *e);
int search_apply_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e);
int search_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		       size_t n, struct row_deps *r, struct err *e);
int search_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			    struct err *e);
int search_apply_look(struct apply_handle *h, size_t table,
		      struct apply_sight *out, struct err *e);
int search_apply_flush(struct apply_handle *h, struct err *e);
void search_apply_interrupt(struct apply_handle *h);
void search_apply_close(struct apply_handle *h);

/* -- reader.c -------------------------------------------------------------- */
int search_reader_open(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e);
int search_reader_next(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e);
int search_reader_find(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e);
void search_reader_normalize(struct reader_handle *h, struct bytes key,
			     struct value *values, struct arena *arena);
uint64_t search_reader_estimate(struct reader_handle *h);
void search_reader_interrupt(struct reader_handle *h);
void search_reader_close(struct reader_handle *h);

/* -- check.c --------------------------------------------------------------- */
int search_check(const struct connector_target *t,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out, struct err *e);

/* -- account.c ------------------------------------------------------------- */
/* The shell commands that create Synod's role and user. */
const char *search_account(const struct connector_target *t,
			   struct arena *arena);

#endif
