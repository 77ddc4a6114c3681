#include "connectors/sqlite/check.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "connectors/common/constraint/unique.h"
#include "connectors/common/sql/unfit.h"
#include "connectors/sqlite/foreign.h"
#include "connectors/sqlite/key.h"
#include "connectors/sqlite/numbers.h"
#include "connectors/sqlite/sql.h"
#include "connectors/sqlite/triggers.h"
#include "connectors/sqlite/types.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/virtual_table.h"

struct checking {
	struct db *db;
	struct arena *arena;
	struct connector_findings *out;
	struct check_place place;
};

/* -- the file -------------------------------------------------------------- */
/* Its locks, and the memory that WAL shares, are those of one machine. */
static void check_place(struct checking *x, const char *path)
{
	struct statfs place;

	if (statfs(path, &place) == 0 &&
	    sqlite_check_is_network((unsigned long)place.f_type))
		connector_find(x->out, true, NULL, NULL,
			       "%s is on a network file system, where WAL mode "
			       "does not work; move it to a local disk",
			       path);
}

bool sqlite_check_is_network(unsigned long f_type)
{
	static const unsigned long types[] = {
		0x6969,     /* NFS */
		0x517b,     /* SMB */
		0xff534d42, /* CIFS */
		0xfe534d42, /* SMB 2 */
		0x01021997, /* 9P */
		0x00c36400, /* Ceph */
		0x5346414f, /* AFS */
		0x0bd00bd0, /* Lustre */
	};

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		if (types[i] == (f_type & 0xffffffff))
			return true;
	}
	return false;
}

/* A shell takes it as one word. */
static void add_quoted(struct sql *s, const char *path)
{
	sql_add(s, "'");
	for (; *path; path++) {
		if (*path == '\'')
			sql_add(s, "'\\''");
		else
			sql_add(s, "%c", *path);
	}
	sql_add(s, "'");
}

static void check_rights(struct checking *x, const char *path)
{
	char dir[PATH_MAX];
	struct sql s = {0};

	/* dirname writes into it */
	(void)snprintf(dir, sizeof(dir), "%s", path);
	if (!access(path, W_OK) && !access(dirname(dir), W_OK))
		return;
	sql_add(&s, "setfacl -m u:%u:rw ", (unsigned)geteuid());
	add_quoted(&s, path);
	sql_add(&s, " && setfacl -m u:%u:rwx ", (unsigned)geteuid());
	add_quoted(&s, dir);
	connector_find(
		x->out, true, NULL, sql_finish(&s, x->out->arena),
		"%s: the file and its directory must be writable by user %u",
		path, (unsigned)geteuid());
	connector_find_label(x->out, FINDING_BY_HAND);
}

/* A file that is only read stays as its application has it. */
static void check_mode(struct checking *x, const char *mode)
{
	static const char repair[] = "PRAGMA journal_mode=WAL;";
	bool is_written = x->place.n == 0;

	for (size_t i = 0; i < x->place.n; i++)
		is_written |= x->place.tables[i].side->is_target;
	if (is_written)
		connector_find(
			x->out, false, NULL, repair,
			"journal_mode is %s; Synod will set it to WAL so that "
			"readers and writers do not block each other; an "
			"application that sets another journal_mode or "
			"locking_mode EXCLUSIVE will get \"database is "
			"locked\", so remove such settings; copy the file with "
			".backup, not with cp",
			mode);
	else
		connector_find(x->out, false, NULL, repair,
			       "journal_mode is %s and will not be changed; "
			       "Synod reads changes between writes and can "
			       "briefly block a commit, so the application "
			       "needs a busy_timeout; in WAL mode it is never "
			       "blocked, but must not set another mode",
			       mode);
	connector_find_label(x->out, is_written ? 0 : FINDING_CHOICE);
}

static bool are_only_read(const struct check_place *place)
{
	for (size_t i = 0; i < place->n; i++)
		if (!connector_is_only_read(&place->tables[i]))
			return false;
	return place->n > 0;
}

static int check_file(struct checking *x, struct err *e)
{
	sqlite3_stmt *stmt = NULL;

	if (are_only_read(&x->place))
		return 0;
	check_rights(x, x->db->file);
	check_place(x, x->db->file);
	int rc = sqlite_db_prepare(x->db, "PRAGMA journal_mode", &stmt, e);
	if (rc)
		return rc;
	rc = sqlite_db_step(x->db, stmt, e);
	if (rc == 1) {
		const char *mode = (const char *)sqlite3_column_text(stmt, 0);

		if (mode && strcmp(mode, "wal") != 0)
			check_mode(x, mode);
	}
	sqlite3_finalize(stmt);
	return rc < 0 ? rc : 0;
}

static int note_virtual_tables(struct checking *x, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	bool is_source = false;

	for (size_t i = 0; i < x->place.n; i++)
		is_source |= x->place.tables[i].side->is_source;
	if (!is_source)
		return 0;
	int rc = sqlite_db_prepare(
		x->db,
		"SELECT name FROM sqlite_schema WHERE type = 'table'"
		" AND sql LIKE 'CREATE VIRTUAL TABLE%' ORDER BY name",
		&stmt, e);

	while (rc >= 0 && (rc = sqlite_db_step(x->db, stmt, e)) == 1) {
		connector_find(x->out, false,
			       (const char *)sqlite3_column_text(stmt, 0), NULL,
			       VIRTUAL_TABLE_REASON);
		connector_find_label(x->out, FINDING_NOTE);
	}
	sqlite3_finalize(stmt);
	return rc;
}

/* -- a table --------------------------------------------------------------- */
static const char *add_key_sql(struct checking *x,
			       const struct connector_table *ct,
			       const struct table *t)
{
	struct sql s = {0};

	sqlite_key_index(ct, t, &s);
	return sql_finish(&s, x->out->arena);
}

static void check_primary_key(struct checking *x,
			      const struct connector_table *ct,
			      const struct table *t)
{
	bool is_folded = false;
	bool is_there = sqlite_key_is_there(ct, t, &is_folded);

	if (!is_there && unique_is_of_copy(ct))
		unique_tell_none(x->out, t->name, add_key_sql(x, ct, t));
	else if (!is_there)
		connector_find(x->out, true, t->name, add_key_sql(x, ct, t),
			       "the key columns have neither a primary key nor "
			       "a unique index of their own; create a unique "
			       "index on them");
	if (is_folded)
		connector_find(
			x->out, true, t->name, NULL,
			"the key does not use the BINARY collation, so keys "
			"that are distinct elsewhere could be equal here; "
			"re-create the table without COLLATE on the key, and "
			"put the collation in a separate unique index");
}

static int check_keyless(struct checking *x, const struct connector_table *ct,
			 const struct table *t, struct err *e)
{
	struct sql empty = {0};
	int64_t is_referred = 0, has_rows = 0;
	int rc = sqlite_db_numberf(x->db, &is_referred, e,
				   "SELECT 1 FROM sqlite_schema m, "
				   "temp.pragma_foreign_key_list(m.name) "
				   "f WHERE m.type = 'table' AND f.\"table\" = "
				   "{'%s'} COLLATE NOCASE",
				   t->name);

	if (ct->side->is_source) {
		if (is_referred)
			unique_tell_mirrored(x->out, t->name, ct);
		if (ct->table->n_fields > TRIGGERS_BEFORE_MAX)
			connector_find(x->out, true, t->name, NULL,
				       "the table has no key and more than %d "
				       "columns; add a key, or replicate fewer "
				       "columns",
				       TRIGGERS_BEFORE_MAX);
		return rc;
	}
	if (!t->has_rowid || sqlite_table_column(t, "_rowid_"))
		connector_find(
			x->out, true, t->name, NULL,
			"the source table has no key, so the target needs a "
			"rowid; re-create it without the WITHOUT ROWID option "
			"and without a column named _rowid_");
	if (is_referred)
		unique_tell_referred(x->out, t->name);
	if (rc == 0 && ct->wants_load)
		rc = sqlite_db_numberf(x->db, &has_rows, e,
				       "SELECT 1 FROM {%s} LIMIT 1", t->name);
	if (!has_rows)
		return rc;
	sqlite_sql_add(&empty, "DELETE FROM {%s};", t->name);
	unique_tell_filled(x->out, t->name, sql_finish(&empty, x->out->arena));
	return 0;
}

/* SQLite takes the number behind the largest one that is there, which may be
 * another side's, and where that side goes on, too. */
static int check_numbers(struct checking *x, const struct connector_table *ct,
			 const struct table *t, struct err *e)
{
	struct numbers own;
	struct sql repair = {0};

	if (!sqlite_numbers_may_meet(ct, t))
		return 0;
	if (!sqlite_numbers_of(x->db, ct, t, &own)) {
		connector_find(x->out, false, t->name, NULL,
			       "each side generates its own values for \"%s\", "
			       "so new rows on two sides can get the same key "
			       "and one of them is lost; re-create the table "
			       "with AUTOINCREMENT, or have the application "
			       "choose keys that are unique across sides",
			       ct->side->columns[0]);
		return 0;
	}
	int rc = sqlite_numbers_look(x->db, &own, t->name, &repair, e);
	if (repair.text && own.has_sites) {
		sql_free(&repair); /* its apply task does that */
	} else if (rc > 0) {
		connector_find(x->out, false, t->name,
			       repair.text ? sql_finish(&repair, x->out->arena)
					   : NULL,
			       NUMBERS_TEXT);
		connector_find_label(x->out, FINDING_NUMBERS);
	}
	return rc < 0 ? rc : 0;
}

static void check_synced_columns(struct checking *x,
				 const struct connector_table *ct,
				 const struct table *t)
{
	for (size_t i = 0; i < ct->table->n_fields; i++) {
		const Synod__Definition__Field *f = ct->table->fields[i];
		const char *name = ct->side->columns[i];
		const struct table_column *c = sqlite_table_column(t, name);
		const char *native = NULL, *why = NULL;

		if (f->is_retired)
			continue;
		if (!c) {
			connector_find(
				x->out, true, t->name, NULL,
				"column \"%s\" does not exist; create it, or "
				"correct its name in the definition",
				name);
			continue;
		}
		enum value_type type = sqlite_types_of_column(c, &native);
		why = sqlite_types_refuse(native, f->type, f->native);
		if (why)
			connector_find(x->out, true, t->name, NULL,
				       "column \"%s\": %s", name, why);
		/* 1 and 1.0 are one key there, and two to the others. NUMERIC
		 * affinity makes them one. */
		if (f->is_key && type == VALUE_NATIVE &&
		    f->type == VALUE_NATIVE && c->affinity == AFFINITY_NONE)
			connector_find(
				x->out, true, t->name, NULL,
				"key column \"%s\" has no definite type; "
				"declare it as INTEGER, TEXT or BLOB",
				name);
		if (c->is_generated && ct->side->is_target)
			connector_find(x->out, true, t->name, NULL,
				       "column \"%s\" is generated and cannot "
				       "be written; exclude it",
				       name);
	}
}

static const char *drop_sql(struct checking *x, const char *what,
			    const char *name)
{
	struct sql s = {0};

	sqlite_sql_add(&s, "DROP %s {%s};", what, name);
	return sql_finish(&s, x->out->arena);
}

static void check_indexes(struct checking *x, const struct connector_table *ct,
			  const struct table *t)
{
	for (size_t i = 0; ct->side->is_source && i < t->n_indexes; i++) {
		const char *name = t->indexes[i].name;

		if (!t->indexes[i].has_expression)
			continue;
		connector_find(x->out, false, t->name,
			       drop_sql(x, "INDEX", name),
			       "unique index \"%s\" is on an expression, so "
			       "rows that INSERT OR REPLACE deletes because of "
			       "it are not captured; index a generated column "
			       "instead, or drop the index",
			       name);
		connector_find_label(x->out, FINDING_CHOICE);
	}
}

static bool is_column_synced(const struct connector_table *ct, const char *name)
{
	for (size_t i = 0; i < ct->side->n_columns; i++) {
		if (strcasecmp(ct->side->columns[i], name) == 0)
			return true;
	}
	return false;
}

/* Columns that nobody fills must be able to stay empty. */
static void check_rest(struct checking *x, const struct connector_table *ct,
		       const struct table *t)
{
	for (size_t i = 0; ct->side->is_target && i < t->n; i++) {
		const struct table_column *c = &t->columns[i];

		if (!c->is_nullable && !c->preset && !c->is_generated &&
		    !(t->is_rowid_key && c->key_place) &&
		    !is_column_synced(ct, c->name))
			connector_find(x->out, true, t->name, NULL,
				       "column \"%s\" is not replicated, is "
				       "NOT NULL and has no default, so every "
				       "insert would fail; re-create the table "
				       "with a default for it",
				       c->name);
	}
}

static const char *write_sql(struct checking *x, const struct table *t,
			     const char *verb, const char *tail, bool has_list)
{
	struct sql s = {0};

	sqlite_sql_add(&s, "%s {%s}%s", verb, t->name, tail);
	for (size_t i = 0, n = 0; has_list && i < t->n; i++) {
		if (t->columns[i].is_generated)
			continue;
		sqlite_sql_add(&s, "%s{%s} = NULL", n++ ? ", " : "",
			       t->columns[i].name);
	}
	return sql_finish(&s, x->out->arena);
}

/* Triggers, checks and indexes may use functions and collations that only the
 * application has in its connections. To prepare a statement finds that, and
 * writes nothing. */
static void check_writes(struct checking *x, const struct table *t)
{
	const char *const list[] = {
		write_sql(x, t, "INSERT INTO", " DEFAULT VALUES", false),
		write_sql(x, t, "UPDATE", " SET ", true),
		write_sql(x, t, "DELETE FROM", "", false),
	};

	for (size_t i = 0; i < sizeof(list) / sizeof(list[0]); i++) {
		sqlite3_stmt *stmt = NULL;
		struct err why = {0};
		int rc = sqlite_db_prepare(x->db, list[i], &stmt, &why);

		sqlite3_finalize(stmt);
		/* The second is said of checks, indexes, generated columns. */
		if (!rc || (!strstr(why.text, "no such function") &&
			    !strstr(why.text, "unknown function") &&
			    !strstr(why.text, "no such collation")))
			continue;
		connector_find(
			x->out, true, t->name, NULL,
			"Synod cannot write to the table because it needs a "
			"function or collation that the application registers: "
			"%s; remove what uses it, or exclude the table",
			why.text);
		return;
	}
}

/* What a foreign key changes fires triggers, too. */
static int check_foreign_keys(struct checking *x,
			      const struct connector_table *ct, struct err *e)
{
	struct foreign_keys found = {.arena = x->out->arena};
	const struct foreign_spec spec = {x->db, x->place.tables, x->place.n};
	int rc = sqlite_foreign_read(&spec, ct, &found, e);

	if (rc == 0)
		foreign_keys_check(&found, false, x->out);
	return rc;
}

/* INSERT ... ON CONFLICT of another program fires triggers, and needs no
 * warning. A switched off trigger cannot be seen. */
static int check_planned_table(struct checking *x,
			       const struct connector_table *ct, struct err *e)
{
	struct table t;
	int rc = sqlite_table_read(x->db, ct->side->table, x->arena, &t, e);

	if (rc == ERR_NOTFOUND) {
		connector_find(x->out, true, ct->side->table, NULL,
			       "the table does not exist; create it, or "
			       "correct its name in the definition");
		return 0;
	}
	if (rc || connector_is_only_read(ct))
		return rc;
	size_t from = x->out->n;
	if (keyless_is(ct->table)) {
		rc = check_keyless(x, ct, &t, e);
	} else {
		check_primary_key(x, ct, &t);
		rc = check_numbers(x, ct, &t, e);
	}
	if (rc)
		return rc;
	check_synced_columns(x, ct, &t);
	check_indexes(x, ct, &t);
	check_rest(x, ct, &t);
	if (ct->side->is_target)
		check_writes(x, &t);
	unfit_label(x->out, from);
	rc = check_foreign_keys(x, ct, e);
	if (rc || !ct->side->is_target)
		return rc;
	sqlite_check_triggers(&x->place, ct);
	return 0;
}

int sqlite_check(const struct connector_target *t,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out, struct err *e)
{
	struct arena arena;
	struct db db;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	arena_init(&arena, 4096);
	struct checking x = {
		.db = &db,
		.arena = &arena,
		.out = out,
		.place = {.db = &db, .tables = tables, .n = n, .out = out}};
	rc = check_file(&x, e);
	if (rc == 0)
		rc = note_virtual_tables(&x, e);
	if (rc == 0)
		rc = sqlite_check_read_triggers(&x.place, &arena, e);
	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = check_planned_table(&x, &tables[i], e);
	arena_free(&arena);
	sqlite_db_close(&db);
	return rc;
}
