/* The individual checks. The first comment of each file explains its check. */
#ifndef NODE_DEFINE_CHECK_INTERNAL_H
#define NODE_DEFINE_CHECK_INTERNAL_H

#include "node/define/check/check.h"

/* -- cascades.c ------------------------------------------------------------ */
/* Returns true if a finding of connection `source` is about a foreign key
 * action. The sides that lack the action are then reported. `found` has an
 * entry for each connection. */
bool check_cascade_finding(struct compile *c, size_t source,
			   const struct connector_finding *f,
			   const struct connector_findings *found);

/* -- connectors.c ---------------------------------------------------------- */
/* Adds the connectors' findings and request estimates to the plan. */
void check_connectors(struct compile *c);

/* -- initial_load.c -------------------------------------------------------- */
void check_initial_load(struct compile *c);

/* -- key_collisions.c ------------------------------------------------------ */
void check_key_collisions(struct compile *c);

/* -- masks.c --------------------------------------------------------------- */
void check_masked_columns(struct compile *c);

/* -- missing_tables.c ------------------------------------------------------ */
/* Appends what prevents the creation of k's missing tables. If only another
 * node reaches k, the creation itself reports that. */
void check_missing_tables(struct compile *c, struct compile_connection *k,
			  struct connector_findings *out);

/* -- net_batches.c --------------------------------------------------------- */
void check_net_batches(struct compile *c);

/* -- replica_mode.c -------------------------------------------------------- */
/* Drops or hides the findings that do not matter in their sync's apply mode. */
void check_filter_by_apply_mode(const struct mode_check *m,
				struct connector_findings *found);
/* Says which apply mode each sync has, and what speaks against replica mode.
 * `found` has an entry for each connection. */
void check_apply_modes(struct compile *c,
		       const struct connector_findings *found);

/* -- shared_tables.c ------------------------------------------------------- */
/* Calls connector.check for all tables of k, which has at least one. */
int check_in_rounds(struct compile *c, const struct compile_connection *k,
		    struct connector_findings *out, struct err *e);

/* -- single_writer.c ------------------------------------------------------- */
void check_single_writers(struct compile *c);

/* -- unsupported_tables.c -------------------------------------------------- */
/* Returns true if it has excluded tables, so that the rest must be checked
 * again. `found` has an entry for each connection. */
bool check_exclude_unsupported(struct compile *c,
			       const struct connector_findings *found);

/* -- virtual_tables.c ------------------------------------------------------ */
/* Takes the notes about virtual tables out of `found`, which has an entry for
 * each connection. */
void check_virtual_tables(struct compile *c, struct connector_findings *found);

/* -- webhooks.c ------------------------------------------------------------ */
void check_webhooks(struct compile *c);

#endif
