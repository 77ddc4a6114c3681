/* Lines: the smallest connector that works, for tests and for learning. A
 * connection is a file, to which lines are only ever added.
 *
 * As a source it has one table, "lines", of the texts "name" (its key) and
 * "word". Each line is a transaction:
 *     insert NAME WORD    update NAME WORD OLD_WORD    delete NAME
 * As a target it takes any table, and gets a line for each change:
 *     INDEX.ORDINAL.NTH COMMIT_US TABLE OP NAME=VALUE ... [was NAME=VALUE ...]
 *
 * No call waits for long, so nothing has to be interrupted. */
#ifndef CONNECTORS_LINES_LINES_H
#define CONNECTORS_LINES_LINES_H

#include "connectors/interface/apply.h"
#include "connectors/interface/capture.h"

/* A descriptor of the file, which the caller closes; or an error. */
int lines_open(const struct connector_target *t, int flags, struct err *e);

int lines_capture_open(const struct capture_setup *setup,
		       struct capture_handle **out, struct err *e);
int lines_capture_start(struct capture_handle *h, struct bytes position,
			struct err *e);
int lines_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		       struct change_writer *w, struct value_buf *position,
		       struct err *e);
void lines_capture_close(struct capture_handle *h);

int lines_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied_index, struct err *e);
int lines_apply_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e);
void lines_apply_close(struct apply_handle *h);

#endif
