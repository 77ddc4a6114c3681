/* The API adapter makes a service (service.h) behave like a database, although
 * the service has no transactions, no change log and no place for a checkpoint.
 * docs/internals/design/http.md lists its rules and their limits.
 *
 * The connection's capture task makes all calls, writes included, so they have
 * one order, one epoch and one rate limit. An apply task runs on the same node
 * and only queues its groups as jobs (job.h). What the adapter must remember is
 * in the replicated connector state (state_view.h): the ID map, the write-ahead
 * records, the cursors and the checkpoints. Edits of that state travel in the
 * capture's batches, so they commit atomically with the captured changes, and a
 * former owner's edits are rejected with its batch.
 *
 * For example, log entry 90 updates the phone number of customer 7:
 *
 *   job_queue.c  The apply task queues a job with one mutation.
 *   plan.c       The ID map translates key 7 to record "a1". Batch 41 gets a
 *                write-ahead record.
 *   write_round.c      Batch 41 commits. The adapter reads "a1", finds it
 *                unchanged, and sends the update before its lease expires.
 *   readback.c   It reads "a1" again. Batch 42 stores the new digests in the
 *                ID map and deletes the write-ahead record.
 *   echo.c       Batch 42 also gets checkpoint 90 and the echo.
 *   mutation.c   Batch 42 commits, and the apply task gets its result.
 *   detect_changes.c    A later listing shows "a1" as modified. Its digests
 * equal those in the ID map, so no change is captured.
 *
 * If the node fails between the two batches, the next owner finds the
 * write-ahead record and reads "a1" to learn the outcome (write_ahead.c).
 *
 * A connector puts ADAPTER_GROUPS into its struct connector, and supplies only
 * the functions that are the macro's arguments. */
#ifndef CONNECTORS_COMMON_ADAPTER_ADAPTER_H
#define CONNECTORS_COMMON_ADAPTER_ADAPTER_H

#include "connectors/common/adapter/service.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/read.h"

/* Both functions take ownership of the service, even if they fail. */
int adapter_open(const struct capture_setup *setup,
		 const struct service *service, struct capture_handle **out,
		 struct err *e);
int adapter_reader_open(const struct connector_target *t,
			const struct connector_table *table,
			const struct service *service,
			struct reader_handle **out, struct err *e);

int adapter_start(struct capture_handle *h, struct bytes position,
		  struct err *e);
int adapter_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		 struct change_writer *w, struct value_buf *position,
		 struct err *e);
int adapter_confirm(struct capture_handle *h, struct bytes position,
		    struct err *e);
int adapter_leave_gap(struct capture_handle *h, struct bytes position,
		      struct value_buf *out, bool *is_rewound, struct err *e);
size_t adapter_healing(struct capture_handle *h, struct capture_healing *out,
		       size_t max);
int adapter_probe(struct capture_handle *h, const struct capture_probe *probe,
		  struct err *e);
bool adapter_has_loaded(struct bytes position, uint32_t table_id);
bool adapter_owes(struct bytes position, uint32_t table_id, uint32_t load);
void adapter_figures(struct capture_handle *h, struct capture_figures *out);
void adapter_interrupt(struct capture_handle *h);
int adapter_catch_up(struct capture_handle *h, bool is_new, struct err *e);
void adapter_close(struct capture_handle *h);

int adapter_apply_open(const struct apply_setup *setup,
		       struct apply_handle **out, uint64_t *applied_index,
		       struct err *e);
int adapter_apply_write(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e);
int adapter_apply_await(struct apply_handle *h, int wait_ms, bool *is_written,
			struct apply_rejects *rejects, struct err *e);
/* Implements apply.references.list_dependencies. The connector passes the
 * handle's target and a service, of which only the tables are used. */
void adapter_apply_refer(const struct connector_target *t,
			 const struct service *service,
			 const struct apply_row *rows, size_t n,
			 struct row_deps *r);
const struct connector_target *
adapter_apply_target(const struct apply_handle *h);
bool adapter_apply_has_marks(const struct apply_handle *h);
void adapter_apply_interrupt(struct apply_handle *h);
void adapter_apply_close(struct apply_handle *h);

void adapter_reader_include_foreign(struct reader_handle *h);
int adapter_reader_next(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e);
int adapter_reader_find(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink,
			struct err *e);
void adapter_reader_normalize(struct reader_handle *h, struct bytes key,
			      struct value *values, struct arena *arena);
uint64_t adapter_reader_estimate(struct reader_handle *h);
/* Does the ID map have records of the table? It sends no request. */
bool adapter_has_mapped(const struct connector_target *t,
			const struct service_table *table);
void adapter_reader_interrupt(struct reader_handle *h);
void adapter_reader_close(struct reader_handle *h);

extern const struct connector_links adapter_links;

/* Initializes the capture, apply and read functions of a struct connector. */
#define ADAPTER_GROUPS(capture_open, reader_open, apply_refer)        \
	.capture = {.open = (capture_open),                           \
		    .start = adapter_start,                           \
		    .poll = adapter_poll,                             \
		    .confirm = adapter_confirm,                       \
		    .catch_up = adapter_catch_up,                     \
		    .leave_gap = adapter_leave_gap,                   \
		    .healing = adapter_healing,                       \
		    .probe = adapter_probe,                           \
		    .has_loaded = adapter_has_loaded,                 \
		    .owes = adapter_owes,                             \
		    .figures = adapter_figures,                       \
		    .interrupt = adapter_interrupt,                   \
		    .close = adapter_close},                          \
	.apply = {.open = adapter_apply_open,                         \
		  .submit = adapter_apply_write,                      \
		  .poll = adapter_apply_await,                        \
		  .references.list_dependencies = (apply_refer),      \
		  .local_changes.has_marks = adapter_apply_has_marks, \
		  .interrupt = adapter_apply_interrupt,               \
		  .close = adapter_apply_close},                      \
	.read = {.open = (reader_open),                               \
		 .next = adapter_reader_next,                         \
		 .find = adapter_reader_find,                         \
		 .include_foreign = adapter_reader_include_foreign,   \
		 .normalize = adapter_reader_normalize,               \
		 .estimate = adapter_reader_estimate,                 \
		 .interrupt = adapter_reader_interrupt,               \
		 .close = adapter_reader_close}

#endif
