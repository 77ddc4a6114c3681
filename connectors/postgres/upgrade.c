/* pg_upgrade carries on the WAL's positions and the numbers of transactions.
 * Within its first few transactions it updates each row of pg_class in the new
 * cluster (set_frozenxids, src/bin/pg_upgrade/pg_upgrade.c), also those that
 * keep the number 1 of initdb for ever elsewhere. So they tell where the old
 * cluster had ended, but for a few transactions. To the very one it is told
 * by template0, which is frozen up to there until it is vacuumed. */
#include "connectors/postgres/upgrade.h"

#include <inttypes.h>

#include "connectors/postgres/sql.h"

/* Among which one is looked for that has a row from before. */
enum { UPGRADE_TABLES = 16, UPGRADE_ROWS = 1000 };

int pg_upgrade_is_behind(struct session *s, const struct gap_spec *p,
			 struct err *e)
{
	const struct publication_spec *spec = p->publication;
	struct sql sql = {0};

	if (p->now->lsn < p->at->lsn)
		return 0;
	sql_add(&sql,
		"select from (select max(age(xmin)) as age from pg_class "
		"where relkind = 't' and oid < 10000) u where u.age < "
		"age('%" PRIu32
		"'::xid) and not exists (select from pg_database where datname "
		"= 'template0' and age(datfrozenxid) >= age('%" PRIu32
		"'::xid)) and (false",
		p->at->anchor.xid, p->at->anchor.xid);
	/* Rows of a dump are younger than the cluster that it was read into. */
	for (size_t i = 0; i < spec->n && i < UPGRADE_TABLES; i++) {
		if (!spec->tables[i].can_select)
			continue;
		sql_add(&sql, " or exists (select from (select xmin from ");
		pg_schema_rows(&spec->tables[i], &sql);
		sql_add(&sql, " limit %d) r where age(r.xmin) > u.age)",
			UPGRADE_ROWS);
	}
	sql_add(&sql, ")");
	int n = pg_session_count(s, sql.text, e);
	sql_free(&sql);
	return n;
}
