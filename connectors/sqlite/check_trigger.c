#include "connectors/sqlite/check.h"

#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "connectors/common/constraint/trigger.h"
#include "connectors/common/value/sql_token.h"
#include "connectors/sqlite/bookkeeping.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

/* CREATE TRIGGER ... [WHEN ...] BEGIN ...; END */
struct places {
	struct token when, begin;
};

static struct places find_places(const char *text)
{
	struct places out = {0};
	struct token t = token_read(text);
	int depth = 0;

	for (; t.kind != TOKEN_END; t = token_read(t.at + t.len)) {
		depth += token_is(&t, "(") - token_is(&t, ")");
		if (depth == 0 && !out.when.len && token_is(&t, "when"))
			out.when = t;
		if (depth == 0 && token_is(&t, "begin"))
			break;
	}
	out.begin = t;
	return out;
}

/* The same trigger with our condition; the table that it asks may not be there
 * yet. */
static const char *guard_trigger_sql(const struct check_place *x,
				     const char *name, const char *text,
				     const struct places *at)
{
	struct sql s = {0};

	sqlite_sql_add(&s,
		       "BEGIN; " BOOKKEEPING_STATE_SQL " DROP TRIGGER {%s}; ",
		       name);
	if (at->when.len)
		sql_add(&s, "%.*sWHEN (%.*s) AND %s ",
			(int)(at->when.at - text), text,
			(int)(at->begin.at - at->when.at) - (int)at->when.len,
			at->when.at + at->when.len, BOOKKEEPING_CONDITION);
	else
		sql_add(&s, "%.*sWHEN %s ", (int)(at->begin.at - text), text,
			BOOKKEEPING_CONDITION);
	sql_add(&s, "%s; COMMIT;", at->begin.at);
	return sql_finish(&s, x->out->arena);
}

/* It has one condition for all that it does. */
static void tell_of_trigger(const struct check_place *x,
			    const struct connector_table *ct, const char *name,
			    const char *text)
{
	const char *table = ct->side->table;
	const struct places at = find_places(text);
	char does[TRIGGER_TEXT_MAX];

	const struct trigger_place place = {
		.table = ct, .tables = x->tables, .n_tables = x->n};
	const struct trigger_look look =
		trigger_look(&place, at.when.len ? at.when.at : at.begin.at);
	trigger_text(&look, does);
	if (look.kind == TRIGGER_SYNCED)
		connector_find(
			x->out, false, table,
			guard_trigger_sql(x, name, text, &at),
			"trigger \"%s\" %s; the fix makes it skip replicated "
			"rows and still fire for the application",
			name, does);
	else if (look.kind == TRIGGER_BOTH)
		connector_find(x->out, false, table, NULL,
			       "trigger \"%s\" %s; split it in two, and give "
			       "the trigger that modifies replicated data the "
			       "condition WHEN %s",
			       name, does, BOOKKEEPING_CONDITION);
	if (look.kind != TRIGGER_GUARD)
		return;
	connector_find(
		x->out, false, table, guard_trigger_sql(x, name, text, &at),
		"trigger \"%s\" %s; the fix makes it skip replicated rows; do "
		"not apply the fix if this side should reject such rows",
		name, does);
	connector_find_label(x->out, FINDING_CHOICE);
}

struct check_trigger {
	const char *table, *name, *text;
};

static const char *text_of(struct arena *arena, sqlite3_stmt *stmt, int column)
{
	return arena_strdup(arena,
			    (const char *)sqlite3_column_text(stmt, column));
}

int sqlite_check_read_triggers(struct check_place *x, struct arena *arena,
			       struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	size_t cap = 0;
	int rc = sqlite_db_prepare(
		x->db,
		"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = "
		"'trigger' AND name NOT LIKE '\\_synod\\_%' ESCAPE '\\' AND "
		"sql NOT LIKE '%\\_synod\\_state%' ESCAPE '\\' ORDER BY name",
		&stmt, e);

	if (rc)
		return rc;
	while ((rc = sqlite_db_step(x->db, stmt, e)) == 1) {
		if (x->n_triggers == cap) {
			const struct check_trigger *old = x->triggers;
			cap = cap ? 2 * cap : 16;
			x->triggers =
				arena_alloc(arena, cap * sizeof(*x->triggers));
			if (old)
				memcpy(x->triggers, old,
				       x->n_triggers * sizeof(*old));
		}
		x->triggers[x->n_triggers++] = (struct check_trigger){
			text_of(arena, stmt, 0), text_of(arena, stmt, 1),
			text_of(arena, stmt, 2)};
	}
	sqlite3_finalize(stmt);
	return rc;
}

void sqlite_check_triggers(const struct check_place *x,
			   const struct connector_table *ct)
{
	for (size_t i = 0; i < x->n_triggers; i++)
		if (strcasecmp(x->triggers[i].table, ct->side->table) == 0)
			tell_of_trigger(x, ct, x->triggers[i].name,
					x->triggers[i].text);
}
