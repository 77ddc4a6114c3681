#include "connectors/sqlite/triggers.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "connectors/sqlite/triggers_text.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { NAME_MAX_BYTES = 80 };

/* Run what was built, and empty it. */
static int run_built(const struct triggers *g, struct sql *s, struct err *e)
{
	int rc = s->len ? sqlite_db_exec(g->db, s->text, e) : 0;

	sql_clear(s);
	return rc;
}

static int ask_built(const struct triggers *g, struct sql *s, int64_t *out,
		     struct err *e)
{
	int rc = sqlite_db_number(g->db, s->text, 0, out, e);

	sql_clear(s);
	return rc;
}

/* -- tables of a capture --------------------------------------------------- */
static void create_tables(const struct triggers *g, struct sql *s)
{
	long long id = (long long)g->id;

	sql_add(s,
		"CREATE TABLE IF NOT EXISTS \"_synod_%lld_change\"("
		"seq INTEGER PRIMARY KEY, op INTEGER NOT NULL,"
		" tab INTEGER NOT NULL, at INTEGER NOT NULL,"
		" total INTEGER NOT NULL, c0);",
		id);
	sql_add(s,
		"CREATE TABLE IF NOT EXISTS \"_synod_%lld_table\"("
		"tab INTEGER PRIMARY KEY, generation INTEGER NOT NULL);",
		id);
	if (g->tracks_columns)
		sql_add(s,
			"CREATE TABLE IF NOT EXISTS \"_synod_%lld_schema\"("
			"id INTEGER PRIMARY KEY, objects BLOB);",
			id);
	/* There is always a last record: it tells one history from another,
	 * and its number is never given again. (AUTOINCREMENT would promise
	 * that, too, and cost each write a scan of sqlite_sequence.) */
	sql_add(s,
		"INSERT INTO \"_synod_%lld_change\"(op, tab, at, total)"
		" SELECT %d, 0, %s, 0 WHERE NOT EXISTS"
		" (SELECT 1 FROM \"_synod_%lld_change\");",
		id, (int)TRIGGERS_MARK, sqlite_triggers_at, id);
}

/* Checkpoints of our apply tasks: their cluster, and the connection in the low
 * bits of the task's number. */
static void create_echo(const struct triggers *g, struct sql *s)
{
	long long id = (long long)g->id;

	sqlite_sql_add(
		s,
		"CREATE TRIGGER IF NOT EXISTS \"_synod_%lld_echo\" AFTER "
		"UPDATE ON \"_synod_checkpoint\" WHEN NEW.cluster = {'%s'} AND "
		"NEW.task %% 64 = %u AND NEW.applied_index <> "
		"OLD.applied_index BEGIN INSERT INTO "
		"\"_synod_%lld_change\"(op, tab, at, total, c0) VALUES (%d, "
		"NEW.task, %s, total_changes(), NEW.applied_index); END;",
		id, g->target->cluster, g->target->connection->id % TASK_LOW,
		id, (int)TRIGGERS_ECHO, sqlite_triggers_at);
}

/* An apply task moves its checkpoint before it writes any row. */
static void create_writer(const struct triggers *g, struct sql *s)
{
	const long long id = (long long)g->id;

	sql_add(s,
		"CREATE TABLE IF NOT EXISTS \"_synod_%lld_writer\"(id INTEGER "
		"PRIMARY KEY, task); "
		"INSERT OR IGNORE INTO \"_synod_%lld_writer\" VALUES (1, 0); "
		"CREATE TRIGGER IF NOT EXISTS \"_synod_%lld_writing\" AFTER "
		"UPDATE ON \"_synod_checkpoint\" "
		"BEGIN UPDATE \"_synod_%lld_writer\" SET task = NEW.task WHERE "
		"task <> NEW.task; END;",
		id, id, id, id);
}

bool sqlite_triggers_tell(const struct connector_table *ct)
{
	return (ct->is_two_way || ct->wants_events || keyless_is(ct->table)) &&
	       ct->table->n_fields <= TRIGGERS_BEFORE_MAX;
}

/* At least n columns of this letter and a number. */
static int widen_change_table(const struct triggers *g, char letter, size_t n,
			      struct err *e)
{
	struct sql s = {0};
	int64_t n_there = 0;

	sql_add(&s,
		"SELECT count(*) FROM"
		" temp.pragma_table_info('_synod_%lld_change')"
		" WHERE name GLOB '%c[0-9]*'",
		(long long)g->id, letter);
	int rc = ask_built(g, &s, &n_there, e);
	for (size_t i = (size_t)n_there; rc == 0 && i < n; i++)
		sql_add(&s, "ALTER TABLE \"_synod_%lld_change\" ADD %c%zu;",
			(long long)g->id, letter, i);
	if (rc == 0)
		rc = run_built(g, &s, e);
	sql_free(&s);
	return rc;
}

int sqlite_triggers_prepare(const struct triggers *g, size_t n_fields,
			    size_t n_before, struct err *e)
{
	struct sql s = {0};

	create_tables(g, &s);
	create_echo(g, &s);
	if (g->tracks_columns)
		create_writer(g, &s);
	int rc = run_built(g, &s, e);
	sql_free(&s);
	if (rc == 0)
		rc = widen_change_table(g, 'c', n_fields, e);
	return rc ? rc : widen_change_table(g, 'b', n_before, e);
}

/* -- triggers of a table --------------------------------------------------- */
static void trigger_name(char name[NAME_MAX_BYTES], const struct triggers *g,
			 const struct connector_table *ct,
			 const struct triggers_text *x,
			 enum triggers_event event)
{
	(void)snprintf(name, NAME_MAX_BYTES, "_synod_%lld_t%u_%08x_%s",
		       (long long)g->id, ct->table->id, x->hash,
		       sqlite_triggers_event_name(event));
}

static size_t count_events(const struct triggers_text *x)
{
	size_t n = 0;

	for (size_t i = 0; i < TRIGGERS_EVENT__N; i++)
		n += x->event[i].len > 0;
	return n;
}

/* Does each trigger say what we made it say? SQLite writes a column's new name
 * into it: of two that changed names it would record the one for the other. The
 * list of columns records nothing, so it only has to be renewed. */
static enum triggers_state compare_texts(const struct triggers *g,
					 const struct connector_table *ct,
					 const struct triggers_text *x)
{
	struct sql text = {0};
	struct listed found;
	char name[NAME_MAX_BYTES];
	enum triggers_state state = TRIGGERS_WHOLE;

	for (size_t i = 0; state != TRIGGERS_LOST && i < TRIGGERS_EVENT__N;
	     i++) {
		if (!x->event[i].len)
			continue;
		trigger_name(name, g, ct, x, (enum triggers_event)i);
		sql_clear(&text);
		sqlite_sql_add(&text, "CREATE TRIGGER {%s}", name);
		sql_add(&text, "%s", x->event[i].text);
		if (!sqlite_listing_find(&g->listing, name, &found) ||
		    strcmp(found.sql, text.text) != 0)
			state = i == TRIGGERS_COLUMNS ? TRIGGERS_OLDER
						      : TRIGGERS_LOST;
	}
	sql_free(&text);
	return state;
}

static bool is_after(struct bytes name)
{
	const uint8_t *end = name.data + name.len - 3;

	return memcmp(end, "_a", 2) == 0 && strchr("iud", end[2]);
}

static enum triggers_state judge_triggers(const struct triggers *g,
					  const struct connector_table *ct,
					  const struct table *table,
					  const struct triggers_text *x)
{
	size_t n_whole = 0, n_all = 0, n_after = 0;
	char begin[NAME_MAX_BYTES], hash[16];
	struct listed at = {0};

	size_t len = (size_t)snprintf(begin, sizeof(begin), "_synod_%lld_t%u_",
				      (long long)g->id, ct->table->id);
	size_t hash_len =
		(size_t)snprintf(hash, sizeof(hash), "%08x_", x->hash);
	while (sqlite_listing_next(&g->listing, begin, &at)) {
		if (strcasecmp(at.table, table->name) != 0)
			continue;
		n_all++;
		n_after += is_after(at.name);
		n_whole += at.name.len >= len + hash_len &&
			   memcmp(at.name.data + len, hash, hash_len) == 0;
	}
	if (n_whole == count_events(x) && n_all == n_whole)
		return compare_texts(g, ct, x);
	return n_after == 3 ? TRIGGERS_OLDER : TRIGGERS_LOST;
}

int sqlite_triggers_look(struct triggers *g, const struct connector_table *ct,
			 const struct table *table, enum triggers_state *state,
			 struct err *e)
{
	struct triggers_text x;
	uint64_t generation = 0;
	int rc = sqlite_triggers_generation(g, ct->table->id, &generation, e);

	if (rc)
		return rc;
	if (generation == 0) {
		*state = TRIGGERS_ABSENT;
		return 0;
	}
	rc = sqlite_listing_read(&g->listing, g->db, "trigger", e);
	if (rc)
		return rc;
	sqlite_triggers_text(&x, g, ct, table);
	*state = judge_triggers(g, ct, table, &x);
	sqlite_triggers_text_free(&x);
	return 0;
}

/* Each "trigger" or "table" of this capture whose name goes on like that. */
static int drop_named(const struct triggers *g, const char *type,
		      const char *glob, struct err *e)
{
	const char *what = strcmp(type, "table") == 0 ? "TABLE" : "TRIGGER";
	struct sql s = {0};
	sqlite3_stmt *stmt = NULL;

	sql_add(&s,
		"SELECT name FROM sqlite_schema WHERE type = '%s' AND name "
		"GLOB '_synod_%lld_%s'",
		type, (long long)g->id, glob);
	int rc = sqlite_db_prepare(g->db, s.text, &stmt, e);
	sql_clear(&s);
	while (rc == 0 && (rc = sqlite_db_step(g->db, stmt, e)) == 1) {
		sqlite_sql_add(&s, "DROP %s {%s};", what,
			       (const char *)sqlite3_column_text(stmt, 0));
		rc = 0;
	}
	sqlite3_finalize(stmt);
	if (rc == 0)
		rc = run_built(g, &s, e);
	sql_free(&s);
	return rc;
}

static int drop_of_table(const struct triggers *g, const char *type,
			 uint32_t table_id, struct err *e)
{
	char glob[16];

	(void)snprintf(glob, sizeof glob, "t%u_*", table_id);
	return drop_named(g, type, glob, e);
}

/* One row, which says of each column that it is not told. A column's default
 * is its field, for rekey.h. */
static void create_spare(struct sql *s, const struct triggers *g,
			 const struct connector_table *ct,
			 const struct table *table)
{
	char name[NAME_MAX_BYTES];

	(void)snprintf(name, sizeof name, "_synod_%lld_t%u_spare",
		       (long long)g->id, ct->table->id);
	sql_add(s, "DROP TABLE IF EXISTS \"%s\"; CREATE TABLE \"%s\"", name,
		name);
	for (size_t i = 0; i < table->n; i++) {
		const char *column = table->columns[i].name;

		sqlite_sql_add(s, "%s{%s}", i ? ", " : "(", column);
		for (size_t k = 0; k < ct->table->n_fields; k++)
			if (!ct->table->fields[k]->is_retired &&
			    strcasecmp(ct->side->columns[k], column) == 0)
				sql_add(s, " DEFAULT %zu", k);
	}
	sql_add(s, "); INSERT INTO \"%s\" VALUES ", name);
	for (size_t i = 0; i < table->n; i++)
		sqlite_sql_add(s, "%s{'%s'}", i ? ", " : "(", TRIGGERS_UNTOLD);
	sql_add(s, ");");
}

static int create_triggers(const struct triggers *g,
			   const struct connector_table *ct,
			   const struct table *table,
			   const struct triggers_text *x, struct err *e)
{
	struct sql s = {0};
	char name[NAME_MAX_BYTES];

	if (x->has_suspects) {
		sql_add(&s,
			"CREATE TABLE IF NOT EXISTS"
			" \"_synod_%lld_t%u_suspect\"(tab INTEGER",
			(long long)g->id, ct->table->id);
		for (size_t i = 0; i < ct->table->n_fields; i++)
			sql_add(&s, ", c%zu", i);
		sql_add(&s, ");");
	}
	if (x->has_spare)
		create_spare(&s, g, ct, table);
	for (size_t i = 0; i < TRIGGERS_EVENT__N; i++) {
		if (!x->event[i].len)
			continue;
		trigger_name(name, g, ct, x, (enum triggers_event)i);
		sqlite_sql_add(&s, "CREATE TRIGGER {%s}%s;", name,
			       x->event[i].text);
	}
	int rc = run_built(g, &s, e);
	sql_free(&s);
	return rc;
}

static int new_generation(const struct triggers *g, uint32_t table_id,
			  struct err *e)
{
	long long id = (long long)g->id;

	return sqlite_db_execf(
		g->db, e,
		"UPDATE \"_synod_capture\" SET generation = generation + 1 "
		"WHERE id = %lld;INSERT OR REPLACE INTO \"_synod_%lld_table\" "
		"SELECT %u, generation FROM \"_synod_capture\" WHERE id = "
		"%lld;",
		id, id, table_id, id);
}

/* Does the trigger for deletes that the table has now record this field? */
static void put_is_recorded(struct sql *s, const struct triggers *g,
			    uint32_t table_id, uint32_t field)
{
	sql_add(s,
		"EXISTS (SELECT 1 FROM sqlite_schema WHERE type ="
		" 'trigger' AND name GLOB '_synod_%lld_t%u_*_ad' AND"
		" sql GLOB '*, c%u[,)]*')",
		(long long)g->id, table_id, field);
}

/* Records that wait have of an old row only what `where` asked for when they
 * were made. What it asks for now would be read as NULL, and a delete be lost
 * for that. So it is taken from the update behind them, or called untold. */
static int widen_records(const struct triggers *g,
			 const struct connector_table *ct, struct err *e)
{
	const long long id = (long long)g->id;
	struct sql s = {0};

	for (size_t i = 0; ct->is_two_way && i < ct->side->n_where; i++) {
		const uint32_t field = ct->side->where[i]->field;

		sql_add(&s,
			"UPDATE \"_synod_%lld_change\" AS r SET c%u ="
			" (SELECT CASE WHEN count(*) THEN max(%c%u) ELSE ",
			id, field, sqlite_triggers_tell(ct) ? 'b' : 'c', field);
		sqlite_sql_add(&s,
			       "{'%s'} END FROM \"_synod_%lld_change\" AS u "
			       "WHERE u.seq = r.seq + 1 AND u.tab = r.tab AND "
			       "r.op %% %d = %d AND u.op %% %d = %d)",
			       TRIGGERS_UNTOLD, id, TRIGGERS_OPS,
			       TRIGGERS_BEFORE, TRIGGERS_OPS, TRIGGERS_UPDATE);
		sql_add(&s,
			" WHERE tab = %u AND op %% %d IN (%d, %d) AND"
			" c%u IS NULL AND NOT ",
			ct->table->id, TRIGGERS_OPS, TRIGGERS_BEFORE,
			TRIGGERS_DELETE, field);
		put_is_recorded(&s, g, ct->table->id, field);
		sql_add(&s, ";");
	}
	int rc = run_built(g, &s, e);
	sql_free(&s);
	return rc;
}

int sqlite_triggers_install(const struct triggers *g,
			    const struct connector_table *ct,
			    const struct table *table, bool is_gap,
			    struct err *e)
{
	struct triggers_text x;
	int rc = is_gap ? 0 : widen_records(g, ct, e);

	if (rc == 0)
		rc = drop_of_table(g, "trigger", ct->table->id, e);
	if (rc)
		return rc;
	sqlite_triggers_text(&x, g, ct, table);
	rc = create_triggers(g, ct, table, &x, e);
	sqlite_triggers_text_free(&x);
	if (rc == 0 && is_gap)
		rc = new_generation(g, ct->table->id, e);
	return rc;
}

int sqlite_triggers_generation(const struct triggers *g, uint32_t table_id,
			       uint64_t *out, struct err *e)
{
	int64_t n = 0;

	int rc = sqlite_db_numberf(
		g->db, &n, e,
		"SELECT generation FROM \"_synod_%lld_table\" WHERE tab = %u",
		(long long)g->id, table_id);
	if (rc == 0)
		*out = (uint64_t)n;
	return rc;
}

/* -- what is not wanted any more ------------------------------------------- */
static int drop_table(const struct triggers *g, uint32_t table_id,
		      struct err *e)
{
	int rc = drop_of_table(g, "trigger", table_id, e);

	if (rc == 0)
		rc = drop_of_table(g, "table", table_id, e);
	if (rc)
		return rc;
	return sqlite_db_execf(
		g->db, e, "DELETE FROM \"_synod_%lld_table\" WHERE tab = %u",
		(long long)g->id, table_id);
}

int sqlite_triggers_retain(const struct triggers *g,
			   const struct connector_table *list, size_t n,
			   struct err *e)
{
	struct sql s = {0};
	int64_t table_id = 0;
	int rc = 0;

	while (rc == 0) {
		sql_add(&s,
			"SELECT tab FROM \"_synod_%lld_table\" WHERE tab"
			" NOT IN (0",
			(long long)g->id);
		for (size_t i = 0; i < n; i++)
			sql_add(&s, ", %u", list[i].table->id);
		sql_add(&s, ") LIMIT 1");
		rc = ask_built(g, &s, &table_id, e);
		if (rc || table_id == 0)
			break;
		rc = drop_table(g, (uint32_t)table_id, e);
	}
	sql_free(&s);
	return rc;
}

int sqlite_triggers_drop(const struct triggers *g, struct err *e)
{
	int rc = drop_named(g, "trigger", "*", e);

	if (rc == 0)
		rc = drop_named(g, "table", "*", e);
	if (rc)
		return rc;
	return sqlite_db_execf(g->db, e,
			       "DELETE FROM \"_synod_capture\" WHERE id = %lld",
			       (long long)g->id);
}
