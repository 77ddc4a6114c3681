/* A column that was dropped and made again between two looks. The table is what
 * it was, its triggers, too, and nothing in the file says that the values are
 * gone. But SQLite adds a column behind the others, with one value in all rows:
 * a row that has another one there, and was not written since, shows that the
 * column is the old one. A table that has none such heals.
 *
 * Each statement raises the schema's version by one. Rows are looked at only
 * after two steps that no created, dropped or altered object accounts for. */
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/objects.h"
#include "proto/definition.pb-c.h"

enum { CHANGES = 2 }; /* one drops, one makes */
enum { FLUSH_BUSY_MS = 20, FLUSH_RETRY_US = 1000000 };

int sqlite_remade_count(struct capture_handle *h, int64_t *out, struct err *e)
{
	return sqlite_db_number(
		&h->db,
		"SELECT (SELECT schema_version FROM temp.pragma_schema_version)"
		" - count(*) FROM sqlite_schema"
		" WHERE name NOT LIKE 'sqlite^_%' ESCAPE '^'",
		0, out, e);
}

int sqlite_remade_summarize(struct capture_handle *h, struct err *e)
{
	if (!h->triggers.tracks_columns)
		return 0;
	return sqlite_objects_read(&h->db, h->record.id, &h->remade.objects_now,
				   e);
}

void sqlite_remade_accept(struct capture_handle *h, int64_t n)
{
	struct remade *r = &h->remade;
	const struct bytes now = value_buf_view(&r->objects_now);

	if (r->n != n || bytes_compare(value_buf_view(&r->objects), now) != 0)
		r->is_kept = false;
	r->n = n;
	value_buf_set(&r->objects, now);
}

/* n is the count now, less the ALTERs that the triggers show. */
static int judge_steps(struct capture_handle *h, int64_t n, struct err *e)
{
	struct remade *r = &h->remade;
	const int rc = sqlite_remade_summarize(h, e);

	if (rc == 0)
		n -= sqlite_objects_explain(value_buf_view(&r->objects),
					    value_buf_view(&r->objects_now));
	else
		r->objects_now.len = 0;
	r->is_due = n - r->n >= CHANGES;
	return rc;
}

/* Reads the stored summary, or replaces it. */
static int transfer_objects(struct capture_handle *h, bool is_write,
			    struct err *e)
{
	struct value_buf *objects = &h->remade.objects;
	sqlite3_stmt *stmt = NULL;
	struct sql s = {0};

	if (!h->triggers.tracks_columns)
		return 0;
	sql_add(&s, "%s \"_synod_%lld_schema\"%s",
		is_write ? "INSERT OR REPLACE INTO" : "SELECT objects FROM",
		(long long)h->record.id, is_write ? " VALUES (1, ?1)" : "");
	int rc = sqlite_db_prepare(&h->db, s.text, &stmt, e);

	if (rc == 0 && is_write)
		(void)sqlite3_bind_blob64(stmt, 1, objects->data, objects->len,
					  SQLITE_STATIC);
	if (rc == 0)
		rc = sqlite_db_step(&h->db, stmt, e);
	if (rc > 0) {
		const uint8_t *data = sqlite3_column_blob(stmt, 0);
		const size_t len = (size_t)sqlite3_column_bytes(stmt, 0);

		value_buf_set(objects, (struct bytes){data, len});
	}
	sqlite3_finalize(stmt);
	sql_free(&s);
	return rc < 0 ? rc : 0;
}

/* In a row of the tables' list that is no table's. */
int sqlite_remade_open(struct capture_handle *h, int64_t n, struct err *e)
{
	uint64_t seen = 0;
	int rc = sqlite_triggers_generation(&h->triggers, 0, &seen, e);

	h->remade.n = seen ? (int64_t)seen : n;
	if (rc == 0 && seen)
		rc = transfer_objects(h, false, e);
	return rc ? rc : judge_steps(h, n, e);
}

static bool has_lost(const struct capture_handle *h)
{
	for (size_t i = 0; i < h->n_tables; i++)
		if (h->tables[i].is_lost)
			return true;
	return false;
}

int sqlite_remade_store(struct capture_handle *h, struct err *e)
{
	if (h->remade.is_kept || has_lost(h))
		return 0;
	int rc = sqlite_db_execf(
		&h->db, e,
		"INSERT OR REPLACE INTO \"_synod_%lld_table\"(tab, generation) "
		"VALUES (0, %lld)",
		(long long)h->record.id, (long long)h->remade.n);
	if (rc == 0)
		rc = transfer_objects(h, true, e);
	h->remade.is_kept = rc == 0;
	return rc;
}

/* The next opening would add up the steps of migrations that were harmless one
 * by one. Without a WAL, the commit would keep readers out. */
void sqlite_remade_flush(struct capture_handle *h)
{
	struct err e = {0};

	if (h->remade.is_kept || !h->db.gate.is_wal ||
	    connector_now_us() < h->remade.retry_us || has_lost(h))
		return;
	sqlite_db_call(&h->db, FLUSH_BUSY_MS);
	if (sqlite_db_begin(&h->db, &e) || sqlite_remade_store(h, &e) ||
	    sqlite_db_commit(&h->db, &e)) {
		sqlite_db_rollback(&h->db);
		h->remade.is_kept = false;
		h->remade.retry_us = connector_now_us() + FLUSH_RETRY_US;
	}
	/* The poll must still see an interrupt that ended the attempt. */
	if (e.code == ERR_CLOSED)
		sqlite_db_interrupt(&h->db);
	sqlite_db_call(&h->db, 0);
}

int sqlite_remade_discount(struct capture_handle *h, int64_t n, struct err *e)
{
	if (n == 0)
		return 0;
	return sqlite_db_execf(&h->db, e,
			       "UPDATE \"_synod_%lld_table\" SET generation = "
			       "generation + %lld WHERE tab = 0",
			       (long long)h->record.id, (long long)n);
}

int sqlite_remade_fail(const struct captured *t, struct err *e)
{
	return err_set(e, ERR_GAP,
		       "table \"%.128s\": its last column may have been "
		       "dropped and re-created, losing its values",
		       t->ct.side->table);
}

/* The column that would be the new one. SQLite adds none that has no value to
 * begin with, or that is of the key. NULL: none may be. */
static const struct table_column *last_of(const struct table *table)
{
	for (size_t i = table->n; i-- > 0;) {
		const struct table_column *c = &table->columns[i];

		if (!c->is_generated)
			return c->key_place || (!c->is_nullable && !c->preset)
				       ? NULL
				       : c;
	}
	return NULL;
}

/* ADD COLUMN cannot declare a UNIQUE constraint, and it always writes a comma
 * and one space before the name, which may be quoted. */
static int check_addable(struct capture_handle *h, const struct table *table,
			 const char *column, int64_t *out, struct err *e)
{
	return sqlite_db_numberf(
		&h->db, out, e,
		"SELECT 1 FROM sqlite_schema AS t, (SELECT {'%s'} AS c)"
		" WHERE t.type = 'table' AND t.name = {'%s'} COLLATE NOCASE"
		" AND (c GLOB '*[\"''`]*' OR EXISTS (SELECT 1 FROM"
		" (VALUES (''), ('\"'), (''''), ('`'), ('['))"
		" WHERE instr(t.sql, ', ' || column1 || c)))"
		" AND NOT EXISTS (SELECT 1 FROM temp.pragma_index_list(t.name) AS i,"
		" temp.pragma_index_info(i.name) AS k"
		" WHERE i.origin = 'u' AND k.name = c)",
		column, table->name);
}

/* The number of the last record that is older than the statements in doubt.
 * Before the start, only the first record is known to be confirmed. */
static int find_settled(struct capture_handle *h, int64_t *out, struct err *e)
{
	return sqlite_db_numberf(
		&h->db, out, e,
		"SELECT max(%lld, min(seq)) FROM \"_synod_%lld_change\"",
		(long long)h->at.seq, (long long)h->record.id);
}

int sqlite_remade_look(struct capture_handle *h, const struct captured *t,
		       const struct table *table, bool *is, struct err *e)
{
	const struct table_column *c = last_of(table);
	struct sql s = {0};
	long long id = (long long)h->record.id;
	int64_t is_old = 0, is_addable = 0, seq = 0;

	*is = false;
	if (!h->remade.is_due || !c)
		return 0;
	int rc = check_addable(h, table, c->name, &is_addable, e);

	if (rc == 0)
		rc = find_settled(h, &seq, e);
	if (rc || !is_addable)
		return rc;
	sqlite_sql_add(&s, "SELECT NOT EXISTS (SELECT 1 FROM {%s}",
		       table->name);
	/* What we write ourselves has no record but that of its end. */
	sqlite_sql_add(&s,
		       ") OR (NOT EXISTS (SELECT 1 FROM \"_synod_%lld_change\" "
		       "WHERE seq > %lld AND op = %d) AND EXISTS (SELECT 1 "
		       "FROM {%s} AS t WHERE t.{%s} IS NOT (%s) AND t.{%s}",
		       id, (long long)seq, (int)TRIGGERS_ECHO, table->name,
		       c->name, c->preset ? c->preset : "NULL",
		       t->ct.side->columns[0]);
	sql_add(&s,
		" NOT IN (SELECT c0 FROM \"_synod_%lld_change\""
		" WHERE seq > %lld AND tab = %u AND c0 IS NOT NULL)))",
		id, (long long)seq, t->ct.table->id);
	rc = sqlite_db_number(&h->db, s.text, 0, &is_old, e);
	sql_free(&s);
	*is = rc == 0 && !is_old;
	return rc;
}

int sqlite_remade_find(struct capture_handle *h, struct arena *arena,
		       struct err *e)
{
	const struct captured *first = NULL;
	int rc = sqlite_remade_count(h, &h->remade.now, e);

	if (rc == 0)
		rc = judge_steps(h, h->remade.now, e);
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++) {
		struct captured *t = &h->tables[i], now = {.ct = t->ct};
		struct table table;
		bool is = false;

		/* What is wrong with one else, others say. */
		if (h->remade.is_due && !t->is_lost &&
		    sqlite_captured_read(&now, &h->db, arena, &table, NULL) ==
			    0)
			rc = sqlite_remade_look(h, t, &table, &is, e);
		t->is_lost |= is;
		t->is_remade |= is;
		first = is && !first ? t : first;
	}
	return rc || !first ? rc : sqlite_remade_fail(first, e);
}
