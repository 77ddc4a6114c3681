/* Replica mode is session_replication_role = replica, as in a subscription. The
 * server then runs only triggers and rules that were enabled for a replica, and
 * neither checks foreign keys nor cascades. */
#ifndef CONNECTORS_POSTGRES_REPLICA_MODE_H
#define CONNECTORS_POSTGRES_REPLICA_MODE_H

#include "connectors/postgres/preflight.h"
#include "connectors/postgres/watch.h"

/* ERR_PERMISSION names the grant. */
int pg_replica_mode_enter(struct session *s, const char *user, struct err *e);
/* Makes the table look as if it had no foreign keys. */
void pg_replica_mode_hide_keys(struct schema_table *t);

/* Reports the foreign keys and a missing privilege. */
int pg_replica_mode_check(const struct preflight *p, struct err *e);
/* Reports a trigger or rule that replica mode would stop, start, or run without
 * foreign keys. */
void pg_replica_mode_check_watcher(const struct preflight *p,
				   const struct schema_table *t,
				   const struct watcher *w);
/* Reports the unique and exclusion constraints of a source or a target. */
int pg_replica_mode_check_constraints(const struct preflight *p,
				      const struct schema_table *t,
				      const struct connector_table *planned,
				      struct err *e);

#endif
