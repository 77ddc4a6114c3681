#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/mysql/checkpoint.h"
#include "connectors/mysql/preflight.h"
#include "proto/definition.pb-c.h"

/* -- the account ----------------------------------------------------------- */
void my_preflight_put_account(const struct my_preflight *p, struct sql *out)
{
	char text[512];

	if (my_session_text(p->session, "SELECT CURRENT_USER()", text,
			    sizeof text, NULL))
		text[0] = 0;
	char *at = strrchr(text, '@');
	if (!at || at == text) { /* anonymous */
		my_sql_add(out, "{'%s'}@'%%'", p->options->user);
		return;
	}
	*at = 0;
	my_sql_add(out, "{'%s'}@{'%s'}", text, at + 1);
}

static int check_account(const struct my_preflight *p, struct err *e)
{
	char text[512];

	int error = my_session_text(p->session, "SELECT CURRENT_USER()", text,
				    sizeof text, e);
	if (error || text[0] != '@')
		return error;
	const char *repair = my_sql_print(p->findings->arena,
					  "DROP USER ''@{'%s'};", text + 1);
	connector_find(
		p->findings, true, NULL, repair,
		"the server logs Synod in as the anonymous account ''@'%s' "
		"instead of %s, because its host is more specific",
		text + 1, p->options->user);
	connector_find_label(p->findings, FINDING_CHOICE);
	return 0;
}

static void put_grant(const struct my_preflight *p, const char *what,
		      const struct my_schema_table *t, struct sql *out)
{
	sql_add(out, "%sGRANT %s ON ", out->len ? " " : "", what);
	if (!t)
		sql_add(out, "*.*");
	else
		my_sql_table(out, t->database, t->name);
	sql_add(out, " TO ");
	my_preflight_put_account(p, out);
	sql_add(out, ";");
}

/* Where a table is: its own path, or in our database. */
static void place_table(const struct my_preflight *p, const char *name,
			struct my_schema_table *out)
{
	struct sql_path path = {NULL, NULL};

	if (!my_sql_parse_path(name, p->findings->arena, &path))
		path.name = arena_strdup(p->findings->arena, name);
	*out = (struct my_schema_table){
		.database = path.schema ? path.schema : p->options->database,
		.name = path.name,
		.path = name};
}

static const char *needed_rights(const struct my_preflight *p,
				 const struct connector_table *t)
{
	if (p->are_new)
		return "CREATE, SELECT, INSERT, UPDATE, DELETE";
	return t->side->is_target ? "SELECT, INSERT, UPDATE, DELETE" : "SELECT";
}

/* With CREATE, a privilege can be granted before the table exists. */
static const char dead_letter_rights[] = "CREATE, SELECT, INSERT, DELETE";

static bool needs_dead_letters(const struct my_preflight *p)
{
	return p->options->has_dead_letter_table && my_preflight_is_source(p);
}

/* The least that our account needs: a script. */
static void grant_all(const struct my_preflight *p, struct sql *out)
{
	struct my_schema_table t = {.database = my_options_schema(p->options),
				    .name = MY_CHECKPOINT_TABLE};
	char what[64];

	snprintf(what, sizeof what, "REPLICATION SLAVE, %s",
		 my_flavour_monitor(&p->session->flavour));
	if (my_preflight_is_source(p))
		put_grant(p, what, NULL, out);
	if ((my_preflight_is_target(p) || needs_dead_letters(p)) &&
	    p->options->schema[0])
		my_sql_add(out, "%sCREATE DATABASE IF NOT EXISTS {%s};",
			   out->len ? " " : "", p->options->schema);
	if (my_preflight_is_target(p))
		put_grant(p, "CREATE, SELECT, INSERT, UPDATE, DELETE", &t, out);
	t.name = MY_DEAD_LETTERS_TABLE;
	if (needs_dead_letters(p))
		put_grant(p, dead_letter_rights, &t, out);
	for (size_t i = 0; i < p->n; i++) {
		place_table(p, p->tables[i].side->table, &t);
		put_grant(p, needed_rights(p, &p->tables[i]), &t, out);
	}
}

/* What the account lacks of a list, there or everywhere (t NULL). */
static int note_missing(const struct my_preflight *p, const char *list,
			const struct my_schema_table *t, struct sql *out,
			struct err *e)
{
	char name[64];
	size_t n = 0;

	for (const char *at = list; *at;) {
		size_t len = strcspn(at, ",");
		bool has = false;
		snprintf(name, sizeof name, "%.*s", (int)len, at);
		int error = my_preflight_may(p, name, t, &has, e);
		if (error)
			return error;
		if (!has)
			sql_add(out, "%s%s",
				n++        ? ", "
				: out->len ? "; "
					   : "",
				name);
		at += len + strspn(at + len, ", ");
	}
	if (n && t)
		sql_add(out, " on %s", t->name);
	return 0;
}

int my_preflight_may_write(struct my_session *s, const struct my_options *o,
			   const struct my_schema_table *t, struct err *e)
{
	static const char rights[] = "INSERT, UPDATE, DELETE";
	const struct my_preflight p = {.session = s, .options = o};
	struct sql missing, grant;

	sql_init(&missing);
	sql_init(&grant);
	int error = note_missing(&p, rights, t, &missing, e);

	if (!error && missing.len) {
		put_grant(&p, rights, t, &grant);
		error = err_set(e, ERR_PERMISSION,
				"account %s may not write to table %s; run: %s",
				o->user, t->path, grant.text);
	}
	sql_free(&missing);
	sql_free(&grant);
	return error;
}

/* Of those to be made the first stands for all. */
static int note_tables(const struct my_preflight *p, struct sql *missing,
		       struct err *e)
{
	struct my_schema_table t;
	struct sql others = {0};
	size_t n = 0;
	int error = 0;

	for (size_t i = 0; i < p->n && !error; i++) {
		struct sql *out = p->are_new && n ? &others : missing;
		const size_t len = out->len;
		place_table(p, p->tables[i].side->table, &t);
		error = note_missing(p, needed_rights(p, &p->tables[i]), &t,
				     out, e);
		n += out->len > len;
	}
	if (others.len)
		sql_add(missing,
			" and the same on %zu more tables to be created",
			n - 1);
	sql_free(&others);
	return error;
}

static int note_all(const struct my_preflight *p, struct sql *missing,
		    struct err *e)
{
	struct my_schema_table t = {.database = my_options_schema(p->options),
				    .name = MY_CHECKPOINT_TABLE};
	char what[64];
	bool is_there = false;
	int error = 0;

	snprintf(what, sizeof what, "REPLICATION SLAVE, %s",
		 my_flavour_monitor(&p->session->flavour));
	if (my_preflight_is_source(p))
		error = note_missing(p, what, NULL, missing, e);
	if (!error && my_preflight_is_target(p))
		error = my_checkpoint_exists(p->session, p->options, &is_there,
					     e);
	if (!error && my_preflight_is_target(p))
		error = note_missing(
			p,
			is_there ? "SELECT, INSERT, UPDATE, DELETE"
				 : "CREATE, SELECT, INSERT, UPDATE, DELETE",
			&t, missing, e);
	t.name = MY_DEAD_LETTERS_TABLE;
	if (!error && needs_dead_letters(p))
		error = note_missing(p, dead_letter_rights, &t, missing, e);
	return error ? error : note_tables(p, missing, e);
}

static int check_grants(const struct my_preflight *p, struct err *e)
{
	struct sql missing, script;

	sql_init(&missing);
	int error = note_all(p, &missing, e);
	if (!error && missing.len) {
		sql_init(&script);
		grant_all(p, &script);
		connector_find(p->findings, true, NULL,
			       sql_finish(&script, p->findings->arena),
			       "account %s lacks %s; the fix grants the "
			       "minimum privileges",
			       p->options->user, missing.text);
	}
	sql_free(&missing);
	return error;
}

static int check_former(const struct my_preflight *p, struct err *e)
{
	const struct my_schema_table t = {.database = p->options->database,
					  .name = MY_CHECKPOINT_TABLE};
	struct sql missing, script;
	bool is_there;

	int error =
		my_checkpoint_has_former(p->session, p->options, &is_there, e);
	if (error || !is_there)
		return error;
	sql_init(&missing);
	error = note_missing(p, "DROP", &t, &missing, e);
	if (!error && missing.len) {
		sql_init(&script);
		put_grant(p, "DROP", &t, &script);
		connector_find(p->findings, false, NULL,
			       sql_finish(&script, p->findings->arena),
			       "Synod's checkpoint table moves to database %s, "
			       "but account %s lacks the privilege to drop the "
			       "old one in %s",
			       p->options->schema, p->options->user,
			       t.database);
	}
	sql_free(&missing);
	return error;
}

/* -- as a replica ---------------------------------------------------------- */
static void say_same_id(const struct my_preflight *p, const char *who)
{
	connector_find(p->findings, true, NULL, NULL,
		       "%s has server_id %u, which Synod also uses to read the "
		       "binlog, so each would disconnect the other; set a "
		       "different server_id on the connection",
		       who, (unsigned)p->options->server_id);
}

/* Others are known only to an account that may ask for them; our own streams do
 * not register. */
static int check_id(const struct my_preflight *p, struct err *e)
{
	char text[512];
	MYSQL_RES *rows;

	int error = my_session_text(p->session, "SELECT @@GLOBAL.server_id",
				    text, sizeof text, e);
	if (error)
		return error;
	if (strtoul(text, NULL, 10) == p->options->server_id)
		say_same_id(p, "the server itself");
	if (my_session_query(p->session,
			     my_flavour_replicas(&p->session->flavour), &rows,
			     NULL))
		return 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));) {
		if (!row[0] ||
		    strtoul(row[0], NULL, 10) != p->options->server_id)
			continue;
		/* One that does not say where it is has no host. */
		snprintf(text, sizeof text, "another replica%s%.200s",
			 row[1] && *row[1] ? " on " : "", row[1] ? row[1] : "");
		say_same_id(p, text);
	}
	mysql_free_result(rows);
	return 0;
}

static int check_ddl(const struct my_preflight *p, struct err *e)
{
	const struct my_schema_table all = {.database = p->options->database,
					    .name = "*"};
	const char *rights =
		my_preflight_is_target(p)
			? "SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, "
			  "DROP, INDEX, REFERENCES, LOCK TABLES, CREATE VIEW, "
			  "SHOW VIEW"
			: "SELECT, SHOW VIEW";
	struct sql missing = {0}, pattern = {0}, grant = {0};
	bool is_needed = false;

	for (size_t i = 0; i < p->n; i++)
		is_needed |= p->tables[i].needs_ddl;
	const int error =
		is_needed ? note_missing(p, rights, &all, &missing, e) : 0;

	if (!error && missing.len) {
		for (const char *at = all.database; *at; at++)
			sql_add(&pattern, "%s%c", strchr("_%", *at) ? "\\" : "",
				*at);
		my_sql_add(&grant, "GRANT %s ON {%s}.* TO ", rights,
			   pattern.text);
		my_preflight_put_account(p, &grant);
		sql_add(&grant, ";");
		connector_find(p->findings, p->are_new, NULL, grant.text,
			       "to follow migrations in database %s, the "
			       "account needs %s",
			       all.database, missing.text);
	}
	sql_free(&missing);
	sql_free(&pattern);
	sql_free(&grant);
	return error;
}

int my_preflight_account(const struct my_preflight *p, struct err *e)
{
	int error = check_account(p, e);

	if (!error && my_preflight_is_source(p))
		error = check_id(p, e);
	if (!error && my_preflight_is_target(p))
		error = check_former(p, e);
	if (!error)
		error = check_grants(p, e);
	return error ? error : check_ddl(p, e);
}
