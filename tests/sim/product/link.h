/* The internals of the connector for the simulated databases: a link is a
 * connection to one of them. Faults come from here: links that break before, at
 * and after a commit, refused rows, slots taken over. One thread. */
#ifndef TESTS_SIM_PRODUCT_LINK_H
#define TESTS_SIM_PRODUCT_LINK_H

#include "tests/sim/product/world.h"

struct link {
	struct runner *runner;
	struct world *w;
	struct database *d;
	uint64_t boot; /* of the database when it was opened */
	uint64_t epoch;
	uint32_t task_id;
};

/* ERR_NETWORK: it is down, or broke. */
int link_open(struct link *l, const struct connector_target *t, struct err *e);
int link_check(struct link *l, struct err *e);
/* What a database did, as this kind of change. */
void link_add(struct change_writer *w, const struct op *op, enum change_op as);

/* -- capture.c ------------------------------------------------------------- */
int sim_capture_open(const struct capture_setup *s, struct capture_handle **out,
		     struct err *e);
int sim_capture_start(struct capture_handle *h, struct bytes position,
		      struct err *e);
int sim_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		     struct change_writer *w, struct value_buf *position,
		     struct err *e);
int sim_capture_confirm(struct capture_handle *h, struct bytes position,
			struct err *e);
void sim_capture_figures(struct capture_handle *h, struct capture_figures *out);
void sim_capture_interrupt(struct capture_handle *h);
void sim_capture_close(struct capture_handle *h);

/* -- apply.c --------------------------------------------------------------- */
int sim_apply_open(const struct apply_setup *s, struct apply_handle **out,
		   uint64_t *applied, struct err *e);
int sim_apply_write(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e);
int sim_apply_commit(struct apply_handle *h, struct err *e);
int sim_apply_rollback(struct apply_handle *h, struct err *e);
bool sim_apply_has_marks(const struct apply_handle *h);
void sim_apply_learn(struct apply_handle *h, struct bytes writers);
void sim_apply_interrupt(struct apply_handle *h);
void sim_apply_close(struct apply_handle *h);

#endif
