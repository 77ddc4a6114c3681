/* Files as a target. Each change is a row of a file, and each transaction
 * of the task ends with a manifest of its files. The calls are those of
 * connectors/interface/connector.h. */
#ifndef CONNECTORS_FILES_TARGET_H
#define CONNECTORS_FILES_TARGET_H

#include "connectors/interface/apply.h"
#include "connectors/interface/describe.h"

/* Of those tables that are written there. */
void lake_check(const struct connector_target *t,
		const struct connector_table *tables, size_t n,
		struct connector_findings *out);

int lake_open(const struct apply_setup *setup, struct apply_handle **out,
	      uint64_t *applied_index, struct err *e);
int lake_write(struct apply_handle *h, const struct apply_group *g,
	       struct apply_rejects *rejects, struct err *e);
int64_t lake_period_us(const struct apply_handle *h);
void lake_interrupt(struct apply_handle *h);
void lake_close(struct apply_handle *h);

#endif
