/* Upgrade: pg_upgrade makes a cluster with another system identifier out of the
 * files of the old one. That is the same server, which goes on; a dump that was
 * read into a new cluster, or an old copy that was upgraded, is not. One
 * thread.
 */
#ifndef CONNECTORS_POSTGRES_UPGRADE_H
#define CONNECTORS_POSTGRES_UPGRADE_H

#include "connectors/postgres/gap.h"

/* 1: the server was made so of the one that the position is of, behind its last
 * transaction; 0: it was not, or nobody can tell. */
int pg_upgrade_is_behind(struct session *s, const struct gap_spec *p,
			 struct err *e);

#endif
