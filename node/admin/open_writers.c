#include "node/admin/open_writers.h"

#include "connectors/common/schema/writer.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/sql_client.h"
#include "proto/definition.pb-c.h"

/* The server does not say which tables a transaction has written. A prepared
 * one may have no connection. */
static const char mysql_writers[] =
	"SELECT coalesce(CONCAT('connection ', id), 'a prepared transaction') "
	"FROM information_schema.innodb_trx "
	"LEFT JOIN information_schema.processlist ON id = trx_mysql_thread_id "
	"WHERE trx_rows_modified > 0 AND coalesce(db = DATABASE(), TRUE) LIMIT 1";

/* A transaction keeps this lock on each table that it has written. */
static const char *write_postgres_query(struct migration_pass *p)
{
	const struct ddl_writer w = {.dialect = NATIVE_POSTGRES,
				     .arena = &p->arena};
	struct sql s = {0};

	sql_add(&s,
		"SELECT coalesce('process ' || pid, 'a prepared transaction') FROM pg_locks "
		"WHERE mode = 'RowExclusiveLock' AND granted AND database = "
		"(SELECT oid FROM pg_database WHERE datname = current_database()) "
		"AND relation::regclass || ARRAY(SELECT pg_partition_ancestors(relation)) "
		"&& ARRAY[NULL::regclass");
	for (size_t i = 0; i < p->request.x.n_tables; i++)
		sql_add(&s, "%s",
			writer_text(&w, ", to_regclass({'%s'})",
				    writer_path(&w, p->tables[i].source)));
	sql_add(&s, "] LIMIT 1");
	return sql_finish(&s, &p->arena);
}

int open_writers_check(struct migration_pass *p)
{
	const enum native_kind kind = p->source.connector->kind;
	struct sql_client client = {0};
	struct sql_result found = {0};
	struct err why = {0};

	if (kind == NATIVE_SQLITE)
		return 0;
	if (sql_client_open(&client, p->source.connector, &p->source.target,
			    &p->e))
		return p->e.code;
	const int rc = sql_client_query(&client,
					kind == NATIVE_POSTGRES
						? write_postgres_query(p)
						: mysql_writers,
					&p->arena, &found, &why);

	sql_client_close(&client);
	if (rc && (kind == NATIVE_POSTGRES || rc != ERR_PERMISSION))
		return err_copy(&p->e, &why);
	if (rc || found.n == 0)
		return 0;
	return err_set(&p->e, ERR_CHANGED,
		       "the source %s is not quiet: %s has uncommitted writes",
		       p->source.target.connection->name, found.rows[0][0]);
}
