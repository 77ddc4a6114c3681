/* Prints the SQL for the publication if Synod's role may not run it. */
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/sql.h"

/* We can bring what is missing if the tables are ours, and the publication. */
static int may_publish(const struct preflight *p,
		       const struct preflight_server *s,
		       const struct publication_spec *spec, bool *out,
		       struct err *e)
{
	PGresult *r;

	/* A new publication includes the checkpoint table. */
	const struct session_call call = {
		"select coalesce((select pg_has_role(pubowner, 'USAGE') from "
		"pg_publication where pubname = $1), $2 and not exists (select "
		"from pg_tables where schemaname = $3 and tablename = "
		"'" CHECKPOINT_TABLE
		"' and not pg_has_role(tableowner, 'USAGE')))",
		3,
		{p->options->publication, s->can_create ? "t" : "f",
		 p->options->schema}};
	int error = pg_session_call(p->session, &call, &r, e);
	if (error)
		return error;
	*out = PQgetvalue(r, 0, 0)[0] == 't';
	PQclear(r);
	*out &= p->options->is_own_publication;
	for (size_t i = 0; i < spec->n; i++)
		*out &= spec->tables[i].is_owned;
	return 0;
}

int pg_preflight_publication(const struct preflight *p,
			     const struct preflight_server *s,
			     const struct publication_spec *spec, struct err *e)
{
	const char *sql = NULL;
	bool may = false;
	struct sql repair;

	int error = pg_publication_missing(p->session, spec, p->findings->arena,
					   &sql, e);
	if (error || !sql)
		return error;
	error = may_publish(p, s, spec, &may, e);
	if (error || may)
		return error;
	/* Our own table has to be there before it can be published. */
	sql_init(&repair);
	bool is_there = true;
	error = pg_checkpoint_exists(p->session, p->options, &is_there, e);
	if (!is_there)
		sql_add(&repair, "%s ",
			pg_checkpoint_repair(p->options, p->findings->arena));
	sql_add(&repair, "%s%s", sql, pg_preflight_transfer_publication(p));
	connector_find(
		p->findings, true, NULL,
		sql_finish(&repair, p->findings->arena),
		"publication %s is missing or does not publish everything that is replicated, "
		"and role %s lacks the privilege to create or alter it; "
		"an administrator must do that after all other fixes",
		p->options->publication, p->options->user);
	connector_find_label(p->findings, FINDING_LAST);
	return error;
}
