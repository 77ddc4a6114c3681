/* Writes to MongoDB: the functions of connector.apply. A group of rows and the
 * checkpoint are one transaction, which a majority of the replica set has in
 * its journal when `write` returns. */
#ifndef CONNECTORS_MONGODB_APPLY_H
#define CONNECTORS_MONGODB_APPLY_H

#include "connectors/interface/apply.h"

int mongodb_apply_open(const struct apply_setup *setup,
		       struct apply_handle **out, uint64_t *applied_index,
		       struct err *e);
int mongodb_apply_write(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e);
bool mongodb_apply_has_marks(const struct apply_handle *h);
void mongodb_apply_interrupt(struct apply_handle *h);
void mongodb_apply_close(struct apply_handle *h);

/* -- apply_drift.c ----------------------------------------------------------
 */
int mongodb_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			     struct err *e);
int mongodb_apply_look(struct apply_handle *h, size_t table,
		       struct apply_sight *out, struct err *e);
int mongodb_apply_find(struct apply_handle *h, const struct apply_row *row,
		       uint64_t *digest, struct err *e);
int mongodb_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
			struct err *e);

/* -- apply_refer.c --------------------------------------------------------- */
int mongodb_apply_refer(struct apply_handle *h, const struct apply_row *rows,
			size_t n, struct row_deps *r, struct err *e);
int mongodb_apply_is_referred(struct apply_handle *h,
			      const struct connector_table *t, struct err *e);

#define MONGODB_APPLY                                                      \
	{                                                                  \
		.open = mongodb_apply_open, .submit = mongodb_apply_write, \
		.local_changes.has_marks = mongodb_apply_has_marks,        \
		.references.list_dependencies = mongodb_apply_refer,       \
		.references.is_referenced = mongodb_apply_is_referred,     \
		.monitor.checkpoint = mongodb_apply_checkpoint,            \
		.monitor.look = mongodb_apply_look,                        \
		.monitor.find = mongodb_apply_find,                        \
		.monitor.count = mongodb_apply_count,                      \
		.interrupt = mongodb_apply_interrupt,                      \
		.close = mongodb_apply_close                               \
	}

#endif
