/* An object always keeps its definer. With Synod's account as the definer, it
 * would lend Synod's privileges to the source's users. */
#include "connectors/mysql/code.h"

#include <string.h>

#include "connectors/common/schema/code.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/value/sql_token.h"
#include "connectors/mysql/sql.h"

/* The columns of every listing, and of SHOW CREATE. */
enum { LISTED_NOUN, LISTED_TABLE, LISTED_NAME, LISTED_EVENT, LISTED_STATE };
enum { SHOWN_MODE = 1, SHOWN_STATEMENT, SHOWN_CHARSET, SHOWN_COLLATION };

/* clang-format off */
static const char *const code_listings[] = {
	"SELECT LOWER(routine_type), '', routine_name, '', "
	"CONCAT_WS(' ', last_altered, dtd_identifier, security_type, routine_comment, "
		"MD5(routine_definition)) "
	"FROM information_schema.routines WHERE routine_schema = DATABASE() ORDER BY 1, 3",
	"SELECT 'trigger', event_object_table, trigger_name, "
	"CONCAT(action_timing, ' ', event_manipulation), "
	"CONCAT_WS(' ', created, action_timing, event_manipulation, MD5(action_statement)) "
	"FROM information_schema.triggers WHERE event_object_schema = DATABASE() "
	"AND trigger_name NOT REGEXP '^_?synod_' ORDER BY 2, 4, action_order",
	"SELECT 'event', '', event_name, '', "
	"CONCAT_WS(' ', interval_value, interval_field, event_definition) "
	"FROM information_schema.events WHERE event_schema = DATABASE() ORDER BY 3",
};

/* Unless the definer has this privilege, every write to the table fails. Plain
 * SQL cannot raise an error, so this sets a variable to the message. */
#define REQUIRE_TRIGGER_PRIVILEGE \
	"SET SESSION sql_mode = IF(EXISTS (SELECT 1 FROM (" \
		"SELECT grantee, privilege_type FROM information_schema.user_privileges " \
		"UNION ALL SELECT grantee, privilege_type FROM information_schema.schema_privileges " \
		"WHERE DATABASE() LIKE REPLACE(table_schema, CHAR(92 USING utf8mb4), '') " \
		"UNION ALL SELECT grantee, privilege_type FROM information_schema.table_privileges " \
		"WHERE table_schema = DATABASE() AND table_name = {'%s'}) p " \
	"WHERE privilege_type = 'TRIGGER' AND grantee = {'%s'}), @@sql_mode, " \
	"'its definer lacks the TRIGGER privilege or Synod lacks SELECT on mysql.*'); "
/* MySQL cannot replace an object, and could drop it and refuse the new one. */
#define REQUIRE_DEFINER \
	"DROP FUNCTION IF EXISTS " ONLINE_MYSQL_CHECK "; " \
	"CREATE %s FUNCTION " ONLINE_MYSQL_CHECK "() RETURNS INT DETERMINISTIC RETURN 0; " \
	"DROP FUNCTION " ONLINE_MYSQL_CHECK "; "
/* clang-format on */

/* -- texts ----------------------------------------------------------------- */
const char *my_code_trigger_body(const char *statement)
{
	const char *body = syntax_after(statement, "for each row");
	struct token t = token_read(body ? body : "");

	if (token_is_one(&t, "follows precedes")) {
		t = token_read(t.at + t.len);
		t = token_read(t.at + t.len);
	}
	return body ? t.at : NULL;
}

const char *my_code_remove_condition(const struct my_session *s,
				     const char *body, struct arena *arena)
{
	static const char end[] = "; END IF";
	const char *begin = schema_text(arena, "IF %s THEN ",
					my_flavour_unlabelled(&s->flavour));

	for (const char *at; (at = strstr(body, begin));) {
		const char *inner = at + strlen(begin);
		int len = (int)strlen(inner) - (int)strlen(end);

		if (len < 1 || strcmp(inner + len, end) != 0)
			break;
		len -= inner[len - 1] == '\n';
		body = schema_text(arena, "%.*s%.*s", (int)(at - body), body,
				   len, inner);
	}
	return body;
}

/* -- the list -------------------------------------------------------------- */
static void take_listed_code(MYSQL_ROW row, struct schema_model *out)
{
	struct arena *arena = out->arena;
	const struct ddl_writer w = {.dialect = NATIVE_MARIADB, .arena = arena};
	const char *noun = arena_strdup(arena, row[LISTED_NOUN]);
	const char *name = arena_strdup(arena, row[LISTED_NAME]);
	const bool is_trigger = row[LISTED_TABLE][0];
	const bool is_function = strcmp(noun, "function") == 0;
	const bool is_routine = is_function || strcmp(noun, "procedure") == 0;
	struct code_object *c = code_add(
		out,
		is_trigger   ? CODE_TRIGGER
		: is_routine ? CODE_ROUTINE
			     : CODE_OTHER,
		noun,
		is_trigger ? my_sql_path(arena, NULL, row[LISTED_TABLE]) : "",
		name);

	c->base.parent = arena_strdup(arena, row[LISTED_EVENT]);
	c->base.options = arena_strdup(arena, row[LISTED_STATE]);
	c->drop = writer_text(&w, "DROP %s IF EXISTS {%s}", noun, name);
	if (is_trigger) {
		c->key = code_member_key(c->base.table, name, arena);
		name_list_add(&c->base.uses, c->base.table, arena);
	} else if (is_routine) {
		c->key = schema_text(arena, "%s %s", noun, name);
		c->path = my_sql_path(arena, NULL, name);
	} else {
		c->base.obstacle =
			strcmp(noun, "event") == 0
				? "it would act on replicated rows"
				: "Synod does not copy objects of this kind";
	}
	for (struct code_object *earlier = c;
	     is_trigger && earlier-- != out->code->objects &&
	     strcmp(earlier->base.table, c->base.table) == 0 &&
	     strcmp(earlier->base.parent, c->base.parent) == 0;)
		name_list_add(&earlier->base.details, name, arena);
}

int my_code_list(struct my_session *s, struct schema_model *out, struct err *e)
{
	int error = 0;

	out->code = arena_zero(out->arena, 1, sizeof *out->code);
	for (size_t i = 0;
	     !error && i < sizeof code_listings / sizeof *code_listings; i++) {
		MYSQL_RES *rows = NULL;

		error = my_session_query(s, code_listings[i], &rows, e);
		for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
			take_listed_code(row, out);
		mysql_free_result(rows);
	}
	return error;
}

/* -- the definitions ------------------------------------------------------- */
/* Returns what follows the definer in its CREATE statement. The check runs with
 * NO_BACKSLASH_ESCAPES (alter.c). */
static const char *write_trigger(const struct my_session *s,
				 const struct ddl_writer *w,
				 struct code_object *c, const char *grantee,
				 const char *body)
{
	struct schema_object *o = &c->base;
	const char *bare = my_code_remove_condition(s, body, w->arena);

	o->options = writer_text(w, "%s %s", o->parent, bare);
	c->is_unguarded = bare == body;
	c->check = writer_text(
		w, REQUIRE_TRIGGER_PRIVILEGE,
		writer_split(w->dialect, o->table, w->arena).name, grantee);
	/* The body may end with a comment. */
	return writer_text(
		w, "TRIGGER {%s} %s ON %s FOR EACH ROW IF %s THEN %s\n; END IF",
		o->name, o->parent, writer_path(w, o->table),
		my_flavour_unlabelled(&s->flavour), body);
}

static void take_shown(const struct my_session *s, MYSQL_ROW row,
		       struct code_object *c, struct arena *arena)
{
	const struct ddl_writer w = {.dialect = NATIVE_MARIADB, .arena = arena};
	const char *rest =
		syntax_skip(row[SHOWN_STATEMENT], "create definer =");
	const char *body = my_code_trigger_body(row[SHOWN_STATEMENT]);

	if (!rest || (c->kind == CODE_TRIGGER && !body))
		return;
	const char *user = syntax_take_name(&rest, arena), *host = "";
	const char *definer = writer_text(&w, "DEFINER = {%s}", user);

	if (*rest == '@') {
		rest++;
		host = syntax_take_name(&rest, arena);
		definer = writer_text(&w, "%s@{%s}", definer, host);
	}
	c->base.options = rest;
	if (c->kind == CODE_TRIGGER)
		rest = write_trigger(s, &w, c,
				     writer_text(&w, "'%s'@'%s'", user, host),
				     body);
	c->base.options =
		writer_text(&w, "%s %s", row[SHOWN_MODE], c->base.options);
	c->replaces = my_flavour_replaces(&s->flavour);
	if (!c->replaces)
		c->check = writer_text(&w, "%s" REQUIRE_DEFINER, c->check,
				       definer);
	c->base.statement = code_with_settings(
		&w,
		writer_text(&w, "CREATE %s%s %s",
			    c->replaces ? "OR REPLACE " : "", definer, rest),
		row[SHOWN_MODE], row[SHOWN_CHARSET], row[SHOWN_COLLATION]);
	/* Another version could find further statements in such a comment. */
	c->base.obstacle = strstr(rest, "/*!") || strstr(rest, "/*M!")
				   ? "it has a version comment"
				   : NULL;
}

int my_code_complete(struct my_session *s, struct schema_model *m,
		     struct err *e)
{
	for (size_t i = 0; i < m->code->n; i++) {
		struct code_object *c = &m->code->objects[i];
		struct err why = {0};
		MYSQL_RES *rows = NULL;

		if (c->kind == CODE_OTHER)
			continue;
		const int error =
			my_session_queryf(s, &rows, &why, "SHOW CREATE %s {%s}",
					  c->base.definition, c->base.name);

		if (error == ERR_NETWORK || error == ERR_TIMEOUT ||
		    error == ERR_BUSY)
			return err_copy(e, &why);
		MYSQL_ROW row = error ? NULL : mysql_fetch_row(rows);

		c->base.options = "";
		c->base.obstacle =
			"Synod's account may not read its definition";
		if (row && row[SHOWN_STATEMENT])
			take_shown(s, row, c, m->arena);
		mysql_free_result(rows);
	}
	return 0;
}
