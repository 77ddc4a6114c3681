/* Within one product, the target's schema is made of the source's own DDL: the
 * output of pg_dump, SHOW CREATE, or sqlite_schema. It includes the source's
 * code, such as functions and triggers. Nothing here writes to a database. */
#ifndef NODE_CTL_REPLICATE_DUMP_H
#define NODE_CTL_REPLICATE_DUMP_H

#include "node/ctl/replicate/ddl_step.h"
#include "node/ctl/replicate/replicate.h"

struct dump {
	struct replicate *r;
	const struct schema_translation *x;
	struct sql_client source, target;
	struct ddl_steps steps;
	const char *method; /* for the plan, as "pg_dump 15" */
	struct err e;
};

/* Each adds the steps for the selected tables and for all objects that belong
 * to no table. It returns 0, or the code of d->e. */
int dump_postgres(struct dump *d);
int dump_mysql(struct dump *d);
int dump_sqlite(struct dump *d);

/* Runs a pg_dump that suits the source, for its schema without the tables that
 * match these patterns. ERR_NOTFOUND: none is installed. */
int dump_run_pg_dump(struct dump *d, struct name_list excluded,
		     const char **script);

static inline int dump_query(struct dump *d, struct sql_client *client,
			     const char *sql, struct sql_result *out)
{
	return sql_client_query(client, sql, &d->r->arena, out, &d->e);
}

#endif
