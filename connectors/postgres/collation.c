#include "connectors/postgres/collation.h"

#include <stdlib.h>

#include "connectors/common/value/fold_key.h"
#include "proto/definition.pb-c.h"

/* It compares what lower() gives. */
static int make_fold(struct session *s, const char *collation, struct err *e)
{
	static const char query[] =
		"select n, lower(chr(n)) from generate_series(1, case "
		"current_setting('server_encoding') when 'UTF8' then 131071 "
		"else 127 end) n where n not between 55296 and 57343";
	PGresult *r;

	int error = pg_session_query(s, query, &r, e);
	if (error)
		return error;
	struct fold *f = fold_new(collation, false);
	for (int i = 0; i < PQntuples(r); i++)
		fold_weigh(f, (uint32_t)strtoul(PQgetvalue(r, i, 0), NULL, 10),
			   (struct bytes){(const uint8_t *)PQgetvalue(r, i, 1),
					  (size_t)PQgetlength(r, i, 1)});
	PQclear(r);
	fold_publish(f);
	return 0;
}

int pg_collation_read(struct session *s, const struct connector_table *t,
		      struct err *e)
{
	int error = 0;

	for (size_t i = 0; i < t->table->n_fields && !error; i++) {
		const char *collation = t->table->fields[i]->collation;
		if (collation[0] && !fold_find(collation))
			error = make_fold(s, collation, e);
	}
	return error;
}
