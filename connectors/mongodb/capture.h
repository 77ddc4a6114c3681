/* MongoDB as a source. A capture reads one change stream for all collections,
 * and between its transactions the chunks of a load and the rows that a
 * comparison asks for. It stores nothing on the server. */
#ifndef CONNECTORS_MONGODB_CAPTURE_H
#define CONNECTORS_MONGODB_CAPTURE_H

#include "connectors/interface/capture.h"
#include "connectors/interface/describe.h"
#include "connectors/mongodb/client.h"
#include "connectors/mongodb/position.h"
#include "proto/change.h"

/* Adds what prevents the capture of those tables that are sources, on a
 * server that is a member of a replica set. */
int mongodb_capture_check(const struct connector_target *t,
			  const struct connector_table *tables, size_t n,
			  struct connector_findings *out, struct err *e);

/* The functions of struct connector_capture. */
int mongodb_capture_open(const struct capture_setup *setup,
			 struct capture_handle **out, struct err *e);
int mongodb_capture_start(struct capture_handle *h, struct bytes position,
			  struct err *e);
int mongodb_capture_poll(struct capture_handle *h, size_t bytes_max,
			 int wait_ms, struct change_writer *w,
			 struct value_buf *position, struct err *e);
int mongodb_capture_confirm(struct capture_handle *h, struct bytes position,
			    struct err *e);
int mongodb_capture_catch_up(struct capture_handle *h, bool is_new,
			     struct err *e);
int mongodb_capture_leave_gap(struct capture_handle *h, struct bytes position,
			      struct value_buf *out, bool *is_rewound,
			      struct err *e);
int mongodb_capture_take_over(struct capture_handle *h, struct bytes position,
			      bool wants_past, struct value_buf *out,
			      struct err *e);
size_t mongodb_capture_healing(struct capture_handle *h,
			       struct capture_healing *out, size_t max);
int mongodb_capture_probe(struct capture_handle *h,
			  const struct capture_probe *probe, struct err *e);
void mongodb_capture_figures(struct capture_handle *h,
			     struct capture_figures *out);
void mongodb_capture_interrupt(struct capture_handle *h);
void mongodb_capture_close(struct capture_handle *h);

#endif
