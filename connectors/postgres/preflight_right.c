/* Rights that nobody thinks of: what triggers of a table write and read when we
 * write its rows, and the sequences that its defaults count by. Without them
 * each row is refused, and the target stands still. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/constraint/trigger.h"
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/sql.h"

struct asking {
	const struct preflight *p;
	const struct schema_table *t;
	const char *trigger;
	struct err *e;
	int error;
};

/* right: "INSERT"; on: "public.log"; who needs it. */
static void tell_lacking_right(const struct asking *a, const char *right,
			       const char *schema, const char *on)
{
	const struct preflight *p = a->p;
	const char *user = p->options->user;
	struct sql s = {0};

	pg_sql_add(&s,
		   "GRANT USAGE ON SCHEMA %s TO {%s}; GRANT %s ON %s TO {%s};",
		   schema, user, right, on, user);
	const char *repair = sql_finish(&s, p->findings->arena);
	if (a->trigger)
		connector_find(
			p->findings, false, a->t->path, repair,
			"trigger %s needs a privilege that role %s lacks (%s "
			"ON %s), so replicated rows would be rejected",
			a->trigger, user, right, on);
	else
		connector_find(
			p->findings, false, a->t->path, repair,
			"a column default needs a privilege that role %s lacks "
			"(%s ON %s), so replicated rows would be rejected",
			user, right, on);
}

/* planned: its columns get their values; NULL: none does. */
static int check_sequences(struct asking *a, const char *oid,
			   const struct connector_table *planned)
{
	const struct session_call call = {
		"select quote_ident(n.nspname), format('SEQUENCE %I.%I', "
		"n.nspname, s.relname), a.attname from pg_attrdef d join "
		"pg_attribute a on a.attrelid = d.adrelid and a.attnum = "
		"d.adnum " SCHEMA_DEFAULT_USES
		"join pg_class s on s.oid = u.refobjid "
		"and s.relkind = 'S' join pg_namespace n on n.oid = "
		"s.relnamespace where d.adrelid = $1::oid and not "
		"(has_sequence_privilege(s.oid, 'USAGE, UPDATE') and "
		"has_schema_privilege(n.oid, 'USAGE'))",
		1,
		{oid}};
	PGresult *r = NULL;
	int error = pg_session_call_cached(a->p->session, &call, &r, a->e);

	for (int i = 0; !error && i < PQntuples(r); i++)
		if (!planned ||
		    !pg_preflight_is_mapped(planned, PQgetvalue(r, i, 2)))
			tell_lacking_right(a, "USAGE", PQgetvalue(r, i, 0),
					   PQgetvalue(r, i, 1));
	PQclear(r);
	return error;
}

static const char *copy_name(const struct asking *a, const struct token *t)
{
	bool is_quoted = t->len > 1 && t->at[0] == '"';
	size_t len = is_quoted ? t->len - 2 : t->len;
	char *out = arena_alloc(a->p->findings->arena, len + 1);

	memcpy(out, t->at + is_quoted, len);
	out[len] = 0;
	return out;
}

/* Whoever writes there may also read: so it must be for WHERE, RETURNING and ON
 * CONFLICT. A name that is none of a table (a variable, a temporary one) needs
 * nothing. */
static void check_need(void *ctx, const struct trigger_need *need)
{
	static const char sql[] =
		"select c.oid, quote_ident(n.nspname), format('%I.%I', "
		"n.nspname, c.relname), has_schema_privilege(n.oid, 'USAGE') "
		"and case when $1::text in ('DELETE', 'TRUNCATE') then "
		"has_table_privilege(c.oid, $1::text) else "
		"has_any_column_privilege(c.oid, $1::text) end and ($1::text = "
		"'TRUNCATE' or has_any_column_privilege(c.oid, 'SELECT')), "
		"case when $1::text in ('SELECT', 'TRUNCATE') then $1::text "
		"else 'SELECT, ' || $1::text end from pg_class c join "
		"pg_namespace n on n.oid = c.relnamespace where c.relkind in "
		"('r', 'p', 'v', 'm', 'f') and c.relname in ($2::text, "
		"lower($2::text)) "
		"and n.nspname in ($3::text, lower($3::text), case $3::text "
		"when '' then $4::text end, "
		"case $3::text when '' then 'public' end) order by n.nspname = "
		"$4::text "
		"desc limit 1";
	struct asking *a = ctx;
	PGresult *r = NULL;

	if (a->error)
		return;
	const struct session_call call = {
		sql,
		4,
		{need->right, copy_name(a, &need->name),
		 need->schema.len ? copy_name(a, &need->schema) : "",
		 a->t->schema}};
	a->error = pg_session_call(a->p->session, &call, &r, a->e);
	if (!a->error && PQntuples(r) && PQgetvalue(r, 0, 3)[0] != 't')
		tell_lacking_right(a, PQgetvalue(r, 0, 4), PQgetvalue(r, 0, 1),
				   PQgetvalue(r, 0, 2));
	if (!a->error && PQntuples(r) && strcmp(need->right, "INSERT") == 0)
		a->error = check_sequences(a, PQgetvalue(r, 0, 0), NULL);
	PQclear(r);
}

/* Of those that run with our rights. */
int pg_preflight_rights(const struct preflight *p, const struct schema_table *t,
			const struct connector_table *planned, struct err *e)
{
	struct asking a = {.p = p, .t = t, .e = e};
	PGresult *r = NULL;
	char oid[16];

	snprintf(oid, sizeof oid, "%u", t->oid);
	const struct session_call call = {
		"select tgname, prosrc from pg_trigger t join pg_proc f on "
		"f.oid = tgfoid join pg_language l on l.oid = prolang where "
		"tgrelid = $1::oid and not tgisinternal and tgenabled in ('O', "
		"'A') and not prosecdef and lanname = 'plpgsql' and "
		"strpos(prosrc || pg_get_triggerdef(t.oid), 'synod:') = 0 "
		"order by tgname",
		1,
		{oid}};
	a.error = check_sequences(&a, oid, planned);
	if (!a.error)
		a.error = pg_session_call_cached(p->session, &call, &r, e);
	for (int i = 0; !a.error && i < PQntuples(r); i++) {
		a.trigger = PQgetvalue(r, i, 0);
		trigger_needs(PQgetvalue(r, i, 1), check_need, &a);
	}
	PQclear(r);
	return a.error;
}
