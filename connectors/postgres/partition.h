/* Partition: one that is new does not have the replica identity of its table.
 * Where it has no primary key either, the server refuses the application's own
 * UPDATE and DELETE there, because the table is published. An event trigger
 * gives it within the statement that makes it; without one we do a moment
 * later, where the tables are ours. One thread. */
#ifndef CONNECTORS_POSTGRES_PARTITION_H
#define CONNECTORS_POSTGRES_PARTITION_H

#include "connectors/postgres/publication.h"

/* What new partitions of the table lack; NULL: nothing, or they get it. *stops:
 * the application would be refused. */
int pg_partition_lacks(struct session *s, const struct schema_table *t,
		       const char **out, bool *stops, struct err *e);
/* Reports the source tables whose changes would arrive under another name. */
int pg_partition_check(struct session *s, const struct publication_spec *p,
		       struct connector_findings *out, struct err *e);
/* ERR_SCHEMA names a captured table that has become such a partition. */
int pg_partition_check_attached(struct session *s,
				const struct publication_spec *p,
				struct err *e);
/* As connector.partitions. */
int pg_partition_paths(struct session *s, struct arena *arena,
		       const char ***paths, struct err *e);
/* SQL of the event trigger, safe to repeat. Without the privilege, it fails if
 * is_required, and otherwise warns. */
const char *pg_partition_repair(const struct options *o, bool is_required,
				struct arena *arena);
/* Give it to those that have come since, as far as we may. */
void pg_partition_follow(struct session *s, const struct schema_table *tables,
			 size_t n);

#endif
