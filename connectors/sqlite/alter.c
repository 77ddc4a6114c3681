#include "connectors/sqlite/alter.h"

#include <ctype.h>
#include <float.h>
#include <stdio.h>
#include <string.h>

#include "connectors/common/schema/writer_column.h"
#include "connectors/common/types/contract.h"
#include "connectors/sqlite/sql.h"
#include "connectors/sqlite/table.h"
#include "connectors/sqlite/types.h"

/* -- a type ---------------------------------------------------------------- */
/* A type's name stands in the statement as it is. */
static bool is_safe_type(const char *native)
{
	for (const char *p = native; *p; p++) {
		if (!isalnum((unsigned char)*p) && !strchr(" _(),", *p))
			return false;
	}
	return true;
}

/* What describe calls a column without a certain type is no declaration. */
static const char *declared_of(const char *native)
{
	if (strcmp(native, "sqlite:numeric") == 0)
		return "NUMERIC";
	return strcmp(native, "sqlite:none") == 0 ? "" : native;
}

/* Where no type of ours carries the values as what they are, TEXT may hold
 * them as the other system writes them. A price is a number as long as SQLite
 * keeps all of its digits: as a text, 10 would come before 9. */
static const char *best_type(const struct connector_column *other,
			     enum native_kind kind, char *buf, size_t cap)
{
	const char *home = contract_home(NATIVE_SQLITE, other->type);
	struct native n = native_parse(kind, other->native);

	if (kind == NATIVE_SQLITE && other->declared &&
	    is_safe_type(other->declared))
		return other->declared;
	if (kind == NATIVE_SQLITE)
		return declared_of(other->native ? other->native : "");
	/* A tinyint(1) holds -128 to 127. */
	if (other->type == VALUE_BOOL && kind == NATIVE_MARIADB)
		return "INTEGER";
	if (other->type == VALUE_DECIMAL && !other->is_key && n.first > 0 &&
	    n.first <= DBL_DIG) {
		snprintf(buf, cap, "NUMERIC(%d,%d)", n.first,
			 n.second < 0 ? 0 : n.second);
		return buf;
	}
	if (other->type == VALUE_TEXT && n.first > 0) {
		snprintf(buf, cap, "VARCHAR(%d)", n.first);
		return buf;
	}
	return home ? home : "TEXT";
}

int sqlite_alter_type(const struct connector_column *other,
		      enum native_kind kind, char *buf, size_t cap,
		      struct err *e)
{
	char sized[40];
	const char *declared = best_type(other, kind, sized, sizeof sized);
	const struct table_column column = {
		.name = other->name,
		.declared = declared,
		.affinity = sqlite_affinity_of(declared, false),
		.is_nullable = true};
	struct connector_column into = *other;
	struct contract_answer answer;

	into.is_key = false;
	(void)sqlite_types_of_column(&column, &into.native);
	const struct contract_pair pair = {.from = {kind, other},
					   .into = {NATIVE_SQLITE, &into},
					   .type = other->type,
					   .native = other->native};
	contract_judge(&pair, &answer);
	if (answer.verdict >= CONTRACT_LOSSY)
		return err_set(e, ERR_INVALID,
			       "column \"%.64s\": SQLite has no type that can "
			       "hold %.64s: %.200s",
			       other->name,
			       other->native ? other->native : "it",
			       answer.reason);
	int n = snprintf(buf, cap, "%s", declared);
	return n < 0 || (size_t)n >= cap
		       ? err_set(e, ERR_INVALID,
				 "column \"%.64s\": the type name is too long "
				 "(more than %zu bytes); add or change the "
				 "column manually",
				 other->name, cap - 1)
		       : 0;
}

/* -- the statement --------------------------------------------------------- */
/* The literal as SQLite itself writes it: whatever else stands behind it in the
 * text does not get into the statement. */
static int quote_preset(struct db *db, struct connector_alter *a,
			struct arena *arena, struct err *e)
{
	struct sql query = {0};
	sqlite3_stmt *stmt = NULL;
	struct err why = {0};

	sql_add(&query, "SELECT quote(%s)", a->preset);
	int rc = sqlite_db_prepare(db, query.text, &stmt, &why);
	if (rc == 0)
		rc = sqlite_db_step(db, stmt, &why);
	if (rc == 1) {
		a->preset = arena_strdup(
			arena, (const char *)sqlite3_column_text(stmt, 0));
		rc = 0;
	}
	sqlite3_finalize(stmt);
	sql_free(&query);
	return rc ? err_set(e, ERR_INVALID,
			    "table \"%.128s\": could not evaluate the default "
			    "%.64s of new column \"%.64s\": %.150s; try again, "
			    "or add the column manually",
			    a->table, a->preset, a->column, why.text)
		  : 0;
}

static int add_new_column(struct db *db, const struct table *t,
			  const struct connector_alter *a, struct err *e)
{
	struct arena arena;
	const struct ddl_writer w = {.dialect = NATIVE_SQLITE, .arena = &arena};
	struct connector_alter quoted = *a;

	if (!is_safe_type(a->native))
		return err_set(e, ERR_INVALID,
			       "table \"%.128s\": Synod cannot add column "
			       "\"%.64s\" with type %.64s; add it manually",
			       t->name, a->column, a->native);
	arena_init(&arena, 1024);
	int rc = a->preset ? quote_preset(db, &quoted, &arena, e) : 0;

	if (rc == 0)
		rc = sqlite_db_exec(
			db,
			writer_add_column(&w, writer_text(&w, "{%s}", t->name),
					  &quoted, ""),
			e);
	arena_free(&arena);
	return rc;
}

/* Lengths are not looked at by SQLite: a type is as wide as its affinity. */
static int is_wide_enough(const struct table *t, const struct table_column *c,
			  const struct connector_alter *a, struct err *e)
{
	enum affinity wanted = sqlite_affinity_of(a->native, t->is_strict);

	if (c->affinity == wanted || c->affinity == AFFINITY_NONE)
		return 0;
	return err_set_about(e, ERR_SCHEMA, t->name, c->name,
			     "table \"%.128s\": column \"%.64s\" is %.64s, and "
			     "SQLite cannot change it to %.64s; re-create the "
			     "table with the new type",
			     t->name, c->name,
			     c->declared[0] ? c->declared : "typeless",
			     a->native);
}

static int alter_column(struct db *db, const struct connector_alter *a,
			struct arena *arena, struct err *e)
{
	struct table t;
	int rc = sqlite_table_read(db, a->table, arena, &t, e);

	if (rc)
		return rc;
	const struct table_column *c = sqlite_table_column(&t, a->column);
	if (c)
		return is_wide_enough(&t, c, a, e);
	if (!a->is_new)
		return err_set_about(
			e, ERR_SCHEMA, t.name, a->column,
			"table \"%.128s\": column \"%.64s\" does not exist; "
			"check the table, then see synodctl schema pending",
			t.name, a->column);
	return add_new_column(db, &t, a, e);
}

int sqlite_alter(const struct connector_target *t,
		 const struct connector_alter *a, struct err *e)
{
	struct arena arena;
	struct db db;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	arena_init(&arena, 4096);
	rc = sqlite_db_begin(&db, e);
	if (rc == 0)
		rc = alter_column(&db, a, &arena, e);
	if (rc == 0)
		rc = sqlite_db_commit(&db, e);
	sqlite_db_rollback(&db);
	sqlite_db_close(&db);
	arena_free(&arena);
	return rc;
}

int sqlite_alter_run(const struct connector_target *t,
		     struct connector_statement *list, size_t n,
		     struct arena *arena, struct err *e)
{
	struct db db;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < n && !rc; i++) {
		struct err why = {0};
		if (connector_skips(list, i))
			continue;
		sqlite_db_call(&db, 0);
		if (sqlite_db_exec(&db, list[i].sql, &why))
			sqlite_db_rollback(&db);
		rc = connector_ran(&list[i], arena, &why);
		if (rc)
			*e = why;
	}
	sqlite_db_close(&db);
	return rc;
}
