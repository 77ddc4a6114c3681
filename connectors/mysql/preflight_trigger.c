/* Triggers of the application run for what is applied, too. The server cannot
 * switch them off for a session; but the sessions that apply are marked, and a
 * trigger can ask. Which of them should, connectors/common/constraint/trigger.h
 * knows. */
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/replica_mode.h"
#include "connectors/common/constraint/trigger.h"
#include "connectors/common/sql/online.h"
#include "connectors/mysql/code.h"
#include "connectors/mysql/preflight.h"
#include "proto/definition.pb-c.h"

enum trigger_column {
	TRIGGER_NAME,
	TRIGGER_TIMING,
	TRIGGER_EVENT,
	TRIGGER_BODY,
	TRIGGER_DEFINER
};

/* As it was written: information_schema has its texts without their escapes,
 * which would be another trigger, or none. */
static void put_body(const struct my_preflight *p,
		     const struct my_schema_table *t, MYSQL_ROW row,
		     struct sql *sql)
{
	enum { ORIGINAL = 2 };
	MYSQL_RES *rows = NULL;

	int error = my_session_queryf(p->session, &rows, NULL,
				      "SHOW CREATE TRIGGER {%s.%s}",
				      t->database, row[TRIGGER_NAME]);
	MYSQL_ROW shown = error ? NULL : mysql_fetch_row(rows);
	const char *body = shown && shown[ORIGINAL]
				   ? my_code_trigger_body(shown[ORIGINAL])
				   : NULL;
	sql_add(sql, "%s", body ? body : row[TRIGGER_BODY]);
	mysql_free_result(rows);
}

static const char *guard_trigger_sql(const struct my_preflight *p,
				     const struct my_schema_table *t,
				     MYSQL_ROW row)
{
	const struct my_flavour *f = &p->session->flavour;
	const char *definer = row[TRIGGER_DEFINER];
	const char *at = strrchr(definer, '@');
	struct sql sql;
	const char *clause = "";

	if (at) {
		char *name = arena_strdup(p->findings->arena, definer);
		name[at - definer] = 0;
		clause = my_sql_print(p->findings->arena,
				      "DEFINER = {'%s'}@{'%s'}", name, at + 1);
	}
	sql_init(&sql);
	/* A function needs the same global privileges as a trigger. Without
	 * this check, MySQL could drop the trigger and refuse the new one. */
	my_sql_add(&sql,
		   "DROP FUNCTION IF EXISTS {%s}." ONLINE_MYSQL_CHECK
		   "; CREATE %s FUNCTION {%s}." ONLINE_MYSQL_CHECK
		   "() RETURNS INT DETERMINISTIC RETURN 0; DROP FUNCTION "
		   "{%s}." ONLINE_MYSQL_CHECK "; ",
		   t->database, clause, t->database, t->database);
	if (!my_flavour_replaces(f))
		my_sql_add(&sql, "DROP TRIGGER {%s.%s}; ", t->database,
			   row[TRIGGER_NAME]);
	sql_add(&sql, "CREATE %s%s",
		my_flavour_replaces(f) ? "OR REPLACE " : "", clause);
	my_sql_add(&sql,
		   " TRIGGER {%s.%s} %s %s ON {%s.%s} FOR EACH ROW IF %s THEN ",
		   t->database, row[TRIGGER_NAME], row[TRIGGER_TIMING],
		   row[TRIGGER_EVENT], t->database, t->name,
		   my_flavour_unlabelled(f));
	put_body(p, t, row, &sql);
	sql_add(&sql, "; END IF");
	return sql_finish(&sql, p->findings->arena);
}

static void tell_of_trigger(const struct my_preflight *p,
			    const struct my_schema_table *t,
			    const struct trigger_look *look, MYSQL_ROW row)
{
	const char *condition = my_flavour_unlabelled(&p->session->flavour);
	char text[TRIGGER_TEXT_MAX];

	trigger_text(look, text);
	if (look->kind == TRIGGER_SYNCED)
		connector_find(
			p->findings, false, t->path,
			guard_trigger_sql(p, t, row),
			"trigger %s %s; the fix makes it skip replicated rows "
			"and still fire for the application (set another "
			"DELIMITER in the client to run it); run it as %s or "
			"with the privilege to set a DEFINER",
			row[TRIGGER_NAME], text, row[TRIGGER_DEFINER]);
	else if (look->kind == TRIGGER_GUARD) {
		connector_find(
			p->findings, false, t->path,
			guard_trigger_sql(p, t, row),
			"trigger %s %s; the fix makes it skip replicated rows "
			"and still check the application's writes (set another "
			"DELIMITER in the client to run it); do not apply the "
			"fix if this side should reject such rows",
			row[TRIGGER_NAME], text);
		connector_find_label(p->findings, FINDING_CHOICE);
	} else if (look->kind == TRIGGER_BOTH)
		connector_find(p->findings, false, t->path, NULL,
			       "trigger %s %s; make it modify replicated data "
			       "only IF %s",
			       row[TRIGGER_NAME], text, condition);
	else if (look->kind == TRIGGER_UNSURE)
		connector_find(p->findings, false, t->path, NULL,
			       "trigger %s %s; if it only modifies replicated "
			       "data, make it run only IF %s; if it writes "
			       "other data, leave it",
			       row[TRIGGER_NAME], text, condition);
}

/* The rows of a resynchronization are compared first (overwrite_run), but what
 * the ledger re-sends is an ordinary upsert, which fires even if it is equal.
 */
static void note_repeated_firing(const struct my_preflight *p,
				 const struct my_schema_table *t, MYSQL_ROW row)
{
	if (strcmp(row[TRIGGER_EVENT], "UPDATE") != 0)
		return;
	connector_find(p->findings, false, t->path, NULL,
		       "trigger %s can fire again for an unchanged row "
		       "after a conflict or a lost position; "
		       "if that matters, make it compare OLD with NEW",
		       row[TRIGGER_NAME]);
	connector_find_label(p->findings, FINDING_NOTE);
}

/* foreign_key_checks also applies to the statements of a trigger. One that
 * begins with the condition, as after guard_trigger_sql, runs none of them. */
static void check_replica_mode(const struct my_preflight *p,
			       const struct connector_table *planned,
			       const struct trigger_look *look, MYSQL_ROW row)
{
	const char *guard =
		my_sql_print(p->findings->arena, "IF %s THEN",
			     my_flavour_unlabelled(&p->session->flavour));
	char text[TRIGGER_TEXT_MAX];

	if (!replica_mode_may_apply(planned) || !trigger_must_run(look->kind) ||
	    (row[TRIGGER_BODY] &&
	     strncasecmp(row[TRIGGER_BODY], guard, strlen(guard)) == 0))
		return;
	connector_find(
		p->findings, false, planned->side->table, NULL,
		"trigger %s %s, and in replica mode " REPLICA_MODE_UNCHECKED,
		row[TRIGGER_NAME], trigger_text(look, text));
	connector_find_label(p->findings, FINDING_IF_REPLICA);
}

/* MariaDB lists triggers to any account that may write their table, but shows
 * their statements only with the TRIGGER privilege. */
static void tell_of_hidden_trigger(const struct my_preflight *p,
				   const struct my_schema_table *t,
				   const char *name)
{
	connector_find(p->findings, false, t->path, NULL,
		       "trigger %s may fire for replicated rows, and Synod's "
		       "account cannot read it; grant the account TRIGGER on "
		       "this table to have it analyzed",
		       name);
}

/* Columns that it gives a new row are as good as those with a default. */
static void note_filled_columns(const struct trigger_place *place,
				MYSQL_ROW row, struct my_schema_table *t)
{
	if (strcmp(row[TRIGGER_TIMING], "BEFORE") != 0 ||
	    strcmp(row[TRIGGER_EVENT], "INSERT") != 0)
		return;
	for (size_t i = 0; i < t->n; i++)
		if (trigger_sets(place, row[TRIGGER_BODY], t->columns[i].name))
			t->columns[i].has_default = true;
}

int my_preflight_triggers(const struct my_preflight *p,
			  const struct connector_table *planned,
			  struct my_schema_table *t, struct err *e)
{
	const char *mark = my_flavour_label_name(&p->session->flavour);
	const char *asked = mark + strspn(mark, "@"); /* @@session.it, too */
	const struct trigger_place place = {
		.table = planned, .tables = p->tables, .n_tables = p->n};
	MYSQL_RES *rows;

	int error = my_session_queryf(
		p->session, &rows, e,
		"SELECT trigger_name, action_timing, event_manipulation, "
		"action_statement, definer FROM information_schema.triggers "
		"WHERE event_object_schema = {'%s'} AND event_object_table = "
		"{'%s'} ORDER BY action_order",
		t->database, t->name);
	if (error)
		return error;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));) {
		const bool is_hidden =
			!row[TRIGGER_BODY] || !row[TRIGGER_DEFINER];
		const struct trigger_look look =
			is_hidden ? trigger_look_unsure("it is hidden")
				  : trigger_look(&place, row[TRIGGER_BODY]);

		check_replica_mode(p, planned, &look, row);
		if (is_hidden) {
			tell_of_hidden_trigger(p, t, row[TRIGGER_NAME]);
			continue;
		}
		note_filled_columns(&place, row, t);
		if (strcasestr(row[TRIGGER_BODY], asked))
			continue;
		tell_of_trigger(p, t, &look, row);
		if (planned->is_two_way && trigger_must_run(look.kind))
			note_repeated_firing(p, t, row);
	}
	mysql_free_result(rows);
	return 0;
}
