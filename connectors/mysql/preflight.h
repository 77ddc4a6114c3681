/* Preflight: what stands in the way of capture and apply here, each with the
 * SQL that repairs it. Changes nothing. One thread. */
#ifndef CONNECTORS_MYSQL_PREFLIGHT_H
#define CONNECTORS_MYSQL_PREFLIGHT_H

#include "connectors/mysql/schema.h"
#include "connectors/mysql/sql.h"

struct my_preflight {
	struct my_session *session;
	const struct my_options *options;
	const char *type; /* of the connection, as its definition says */
	/* None: the server alone is looked at, as source and as target. */
	const struct connector_table *tables;
	size_t n;
	bool are_new; /* they are yet to be made */
	struct connector_findings *findings;
};

int my_preflight_check(const struct my_preflight *p, struct err *e);
/* For a table that no plan has checked as a target. ERR_PERMISSION has the
 * grant that the account lacks. */
int my_preflight_may_write(struct my_session *s, const struct my_options *o,
			   const struct my_schema_table *t, struct err *e);

/* -- within ---------------------------------------------------------------- */
bool my_preflight_is_source(const struct my_preflight *p);
bool my_preflight_is_target(const struct my_preflight *p);

/* preflight_server.c: its kind and its settings. */
int my_preflight_server(const struct my_preflight *p, struct err *e);
/* managed_repair() for this server's provider. */
void my_preflight_managed_repair(const struct my_preflight *p, const char *name,
				 const char *value);
/* preflight_account.c: who we are there, and what we may do. */
int my_preflight_account(const struct my_preflight *p, struct err *e);
/* The account, as GRANT names it. */
void my_preflight_put_account(const struct my_preflight *p, struct sql *out);
/* preflight_grant.c. Has the account the privilege everywhere, on the
 * database of t, or on t? t may be NULL. */
int my_preflight_may(const struct my_preflight *p, const char *privilege,
		     const struct my_schema_table *t, bool *out, struct err *e);
/* The same, given the result of SHOW GRANTS. */
bool my_preflight_is_granted(MYSQL_RES *grants, const char *privilege,
			     const struct my_schema_table *t);

/* preflight_standby.c: warns if the replica cannot be read. */
void my_preflight_standby(const struct my_preflight *p);

/* preflight_table.c: one table of the plan. Returns the number of its foreign
 * keys, or an error. */
int my_preflight_table(const struct my_preflight *p,
		       const struct connector_table *planned, struct err *e);
/* preflight_trigger.c: those that run for what is applied. Columns that they
 * fill have a default from then on. */
int my_preflight_triggers(const struct my_preflight *p,
			  const struct connector_table *planned,
			  struct my_schema_table *t, struct err *e);

#endif
