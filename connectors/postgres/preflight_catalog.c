/* What the catalog knows of a table beyond its columns. */
#include <string.h>

#include "connectors/common/constraint/replica_mode.h"
#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/foreign.h"
#include "connectors/postgres/numbers.h"
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/replica_mode.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/watch.h"
#include "proto/definition.pb-c.h"

const char *pg_preflight_key_name(const struct preflight *p,
				  const struct schema_table *t)
{
	const char *name = NULL;
	PGresult *r;

	if (pg_catalog_ask(p->session,
			   "select conname from pg_constraint where conrelid "
			   "= $1::oid "
			   "and contype = 'p'",
			   t->oid, &r, NULL))
		return NULL;
	if (PQntuples(r) > 0)
		name = arena_strdup(p->findings->arena, PQgetvalue(r, 0, 0));
	PQclear(r);
	return name;
}

int pg_preflight_absent(const struct preflight *p, const char *name,
			const char *text, struct err *e)
{
	static const char query[] =
		"select case relkind when 'f' then 'a foreign table' when 'v' "
		"then 'a view' when 'm' then 'a materialized view' end from "
		"pg_class where oid = to_regclass($1) and relkind in ('f', "
		"'v', 'm')";
	PGresult *r;

	int error = pg_session_query_with(p->session, query, name, &r, e);
	if (error)
		return error;
	if (PQntuples(r) > 0)
		connector_find(
			p->findings, true, name, NULL,
			"this is %s, whose changes are not in the replication "
			"stream; replicate the underlying table instead",
			PQgetvalue(r, 0, 0));
	else
		connector_find(p->findings, true, name, NULL, "%s", text);
	PQclear(r);
	return 0;
}

/* Our sessions ask for all rows or none (row_security=off). */
static int check_hidden(const struct preflight *p, const struct schema_table *t,
			struct err *e)
{
	PGresult *r;

	int error = pg_catalog_ask(p->session,
				   "select row_security_active($1::oid)",
				   t->oid, &r, e);
	if (error)
		return error;
	if (PQgetvalue(r, 0, 0)[0] == 't') {
		const char *repair = pg_sql_print(p->findings->arena,
						  "ALTER ROLE {%s} BYPASSRLS;",
						  p->options->user);
		connector_find(p->findings, true, t->path, repair,
			       "row-level security hides rows of the table "
			       "from role %s; give the role BYPASSRLS, which "
			       "needs a superuser or, from PostgreSQL 16, an "
			       "administrator who has it; or connect as the "
			       "table's owner, unless the policies are forced",
			       p->options->user);
	}
	PQclear(r);
	return 0;
}

/* A schema of the role's own name comes first in the path of its sessions, and
 * ours may have that name: what an application creates there after us is
 * another table than the one that is synced. */
static int check_shadow(const struct preflight *p, const struct schema_table *t,
			struct err *e)
{
	PGresult *r;

	int error = pg_catalog_ask(
		p->session,
		"select c.oid::regclass from pg_class c join pg_namespace n on "
		"n.oid = c.relnamespace join pg_class t on t.relname = "
		"c.relname where t.oid = $1::oid and c.oid <> t.oid and "
		"c.relkind in ('r', 'p', 'v', 'm', 'f') and n.nspname = "
		"current_user and not exists (select from pg_db_role_setting, "
		"unnest(setconfig) as line where line like 'search_path=%' and "
		"setrole in (0, quote_ident(current_user)::regrole) and "
		"setdatabase in (0, "
		"(select oid from pg_database where datname = "
		"current_database())))",
		t->oid, &r, e);
	if (error)
		return error;
	if (PQntuples(r) > 0) {
		const char *repair = pg_sql_print(
			p->findings->arena,
			"ALTER ROLE {%s} IN DATABASE {%s} SET search_path = "
			"{%s};",
			p->options->user, p->options->database, t->schema);
		connector_find(
			p->findings, false, t->path, repair,
			"%s shadows this table in the search_path of role %s; "
			"an application that connects as this role and omits "
			"the schema writes to that table, which is not "
			"replicated; rename or drop one of the two",
			PQgetvalue(r, 0, 0), p->options->user);
		connector_find_label(p->findings, FINDING_CHOICE);
	}
	PQclear(r);
	return 0;
}

/* Its rows are those that stand in it: tables that inherit from it may have
 * other columns, and no key. */
static int check_inherited(const struct preflight *p,
			   const struct schema_table *t, struct err *e)
{
	PGresult *r;

	if (!t->is_inherited)
		return 0;
	int error = pg_catalog_ask(
		p->session,
		"select string_agg(inhrelid::regclass::text, ', ' "
		"order by inhrelid::regclass::text) from pg_inherits "
		"where inhparent = $1::oid",
		t->oid, &r, e);
	if (error)
		return error;
	connector_find(p->findings, false, t->path, NULL,
		       "rows of tables that inherit from this table are not "
		       "replicated with it; those that have a primary key can "
		       "be added as separate tables: %.300s",
		       PQgetvalue(r, 0, 0));
	PQclear(r);
	return 0;
}

static struct watch_place place_of(const struct preflight *p,
				   const struct schema_table *t,
				   const struct connector_table *planned)
{
	return (struct watch_place){.schema = t,
				    .planned = planned,
				    .tables = p->tables,
				    .n_tables = p->n,
				    .arena = p->findings->arena};
}

/* What it writes comes with our label: it is taken for ours and told to nobody.
 */
static void tell_watcher(const struct preflight *p,
			 const struct schema_table *t, const struct watcher *w)
{
	const char *what = w->is_rule ? "rule" : "trigger";
	const char *head = w->is_rule ? "WHERE" : "WHEN";
	char text[TRIGGER_TEXT_MAX];

	trigger_text(&w->look, text);
	if (w->look.kind == TRIGGER_SYNCED && !w->is_rule)
		connector_find(
			p->findings, false, t->path,
			pg_watch_guard(t, w, p->findings->arena),
			"trigger %s %s; the fix makes it skip replicated rows "
			"and still fire for the application",
			w->name, text);
	else if (w->look.kind == TRIGGER_GUARD && !w->is_rule) {
		connector_find(
			p->findings, false, t->path,
			pg_watch_guard(t, w, p->findings->arena),
			"trigger %s %s; the fix makes it skip replicated rows "
			"and still check the application's writes; do not "
			"apply the fix if this side should reject such rows",
			w->name, text);
		connector_find_label(p->findings, FINDING_CHOICE);
	} else if (w->look.kind == TRIGGER_SYNCED)
		connector_find(p->findings, false, t->path, NULL,
			       "rule %s %s; add WHERE (%s) to make it skip "
			       "replicated rows",
			       w->name, text, WATCH_CONDITION);
	else if (w->look.kind == TRIGGER_BOTH)
		connector_find(
			p->findings, false, t->path, NULL,
			"%s %s %s; make it modify replicated data only IF %s",
			what, w->name, text, WATCH_CONDITION);
	else if (w->look.kind == TRIGGER_UNSURE) {
		connector_find(
			p->findings, false, t->path,
			w->is_rule ? NULL
				   : pg_watch_guard(t, w, p->findings->arena),
			"%s %s %s; if it only modifies replicated data, add %s "
			"(%s); if it only writes other data, leave it; if it "
			"does both, put that condition around the part that "
			"modifies replicated data",
			what, w->name, text, head, WATCH_CONDITION);
		connector_find_label(p->findings,
				     w->is_rule ? 0 : FINDING_CHOICE);
	}
}

static void check_watcher(const struct preflight *p,
			  const struct schema_table *t,
			  const struct connector_table *planned,
			  const struct watcher *w)
{
	const size_t from = p->findings->n;

	if (!w->is_guarded && pg_watch_is_ordinary(w))
		tell_watcher(p, t, w);
	if (!replica_mode_may_apply(planned))
		return;
	if (p->findings->n > from && !w->is_always)
		connector_find_label(p->findings, FINDING_IF_CHECKED);
	pg_replica_mode_check_watcher(p, t, w);
}

int pg_preflight_numbers(const struct preflight *p,
			 const struct pg_numbers_place *places, size_t n,
			 struct err *e)
{
	struct pg_numbers found = {.arena = p->findings->arena,
				   .user = p->options->user};

	int error = n ? pg_numbers_read(p->session, places, n, &found, e) : 0;
	for (size_t i = 0; !error && i < found.n; i++) {
		connector_find(p->findings, false,
			       places[found.list[i].place].path,
			       found.list[i].repair, "%s", found.list[i].text);
		connector_find_label(p->findings, FINDING_NUMBERS);
	}
	return error;
}

bool pg_preflight_is_mapped(const struct connector_table *planned,
			    const char *name)
{
	for (size_t i = 0; i < planned->side->n_columns; i++)
		if (strcmp(planned->side->columns[i], name) == 0)
			return true;
	return false;
}

/* A trigger may fill it. */
static int check_unsynced(const struct preflight *p, const struct watch *watch,
			  const struct watch_place *place, struct err *e)
{
	const struct schema_table *t = place->schema;
	PGresult *r;

	int error = pg_catalog_ask(
		p->session,
		"select attname from pg_attribute a join pg_type y on "
		"y.oid = a.atttypid where attrelid = $1::oid and "
		"attnum > 0 and not attisdropped and attnotnull and "
		"not atthasdef and attidentity = '' and typdefault is "
		"null order by attnum",
		t->oid, &r, e);
	for (int i = 0; !error && i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0);
		if (pg_preflight_is_mapped(place->planned, name) ||
		    pg_watch_fills(place, watch, name))
			continue;
		const char *repair = pg_sql_print(
			p->findings->arena,
			"ALTER TABLE {%s.%s} ALTER {%s} DROP NOT NULL;",
			t->schema, t->name, name);
		connector_find(p->findings, true, t->path, repair,
			       "column %s is not replicated, is NOT NULL and "
			       "has no default, so every insert would fail; "
			       "replicate it, or give it a default",
			       name);
	}
	if (!error)
		PQclear(r);
	return error;
}

/* Only an INSERT may say what is in it. */
static void check_identity(const struct preflight *p,
			   const struct schema_table *t,
			   const struct connector_table *planned)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct schema_column *c = &t->columns[i];

		if (!c->is_always || c->is_key ||
		    !pg_preflight_is_mapped(planned, c->name))
			continue;
		const char *repair =
			pg_sql_print(p->findings->arena,
				     "ALTER TABLE {%s.%s} ALTER {%s} SET "
				     "GENERATED BY DEFAULT;",
				     t->schema, t->name, c->name);
		connector_find(
			p->findings, false, t->path, repair,
			"column %s is GENERATED ALWAYS AS IDENTITY, so an "
			"existing row keeps its value even when another side's "
			"version wins; the fix allows updates and still "
			"generates values for the application",
			c->name);
	}
}

/* -- rows that refer to rows ----------------------------------------------- */
static int check_foreign_keys(const struct preflight *p,
			      const struct schema_table *t,
			      const struct connector_table *planned,
			      struct err *e)
{
	struct foreign_keys found = {.arena = p->findings->arena};
	const struct foreign_spec spec = {.session = p->session,
					  .tables = p->tables,
					  .n = p->n,
					  .name = planned->side->table,
					  .wants_strangers =
						  planned->side->is_target,
					  .wants_hidden = true};

	int error = pg_foreign_read(&spec, t->oid, &found, e);
	if (!error)
		foreign_keys_check(&found, false, p->findings);
	return error;
}

int pg_preflight_catalog(const struct preflight *p,
			 const struct schema_table *t,
			 const struct connector_table *planned, struct err *e)
{
	const struct watch_place place = place_of(p, t, planned);
	struct watch watch;
	int error = check_hidden(p, t, e);

	if (!error)
		error = check_shadow(p, t, e);
	if (!error)
		error = check_inherited(p, t, e);
	if (!error)
		error = check_foreign_keys(p, t, planned, e);
	if (!error)
		error = pg_replica_mode_check_constraints(p, t, planned, e);
	if (error || !planned->side->is_target)
		return error;
	check_identity(p, t, planned);
	error = pg_watch_read(p->session, &place, &watch, e);
	for (size_t i = 0; !error && i < watch.n; i++)
		check_watcher(p, t, planned, &watch.list[i]);
	if (!error)
		error = pg_preflight_rights(p, t, planned, e);
	return error ? error : check_unsynced(p, &watch, &place, e);
}
