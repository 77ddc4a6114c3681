/* A column that was dropped and made again between two looks. The table is what
 * it was, its triggers, too, and nothing in the file says that the values are
 * gone. But SQLite adds a column behind the others, with one value in all rows:
 * a row that has another one there, and was not written since, shows that the
 * column is the old one. A table that has none such heals.
 *
 * To look at rows is not due after each CREATE: each statement counts the
 * schema's version up by one, and what it has made is there to be counted. */
#include "connectors/sqlite/capture.h"

enum { CHANGES = 2 }; /* one drops, one makes */

int sqlite_remade_count(struct capture_handle *h, int64_t *out, struct err *e)
{
	return sqlite_db_number(
		&h->db,
		"SELECT (SELECT schema_version FROM pragma_schema_version)"
		" - count(*) FROM sqlite_schema"
		" WHERE name NOT LIKE 'sqlite^_%' ESCAPE '^'",
		0, out, e);
}

/* In a row of the tables' list that is no table's. */
int sqlite_remade_open(struct capture_handle *h, int64_t n, struct err *e)
{
	uint64_t seen = 0;
	int rc = sqlite_triggers_generation(&h->triggers, 0, &seen, e);

	h->remade.n = seen ? (int64_t)seen : n;
	h->remade.is_due = n - h->remade.n >= CHANGES;
	return rc;
}

int sqlite_remade_store(struct capture_handle *h, struct err *e)
{
	bool is_lost = false;

	for (size_t i = 0; i < h->n_tables; i++)
		is_lost |= h->tables[i].is_lost;
	if (h->remade.kept == h->remade.n || is_lost)
		return 0;
	int rc = sqlite_db_execf(
		&h->db, e,
		"INSERT OR REPLACE INTO \"_synod_%lld_table\"(tab, generation) "
		"VALUES (0, %lld)",
		(long long)h->record.id, (long long)h->remade.n);
	if (rc == 0)
		h->remade.kept = h->remade.n;
	return rc;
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

int sqlite_remade_look(struct capture_handle *h, const struct captured *t,
		       const struct table *table, bool *is, struct err *e)
{
	const struct table_column *c = last_of(table);
	struct sql s = {0};
	long long id = (long long)h->record.id;
	int64_t is_old = 0;

	*is = false;
	if (!h->remade.is_due || !c)
		return 0;
	sqlite_sql_add(&s, "SELECT NOT EXISTS (SELECT 1 FROM {%s}",
		       table->name);
	/* What we write ourselves has no record but that of its end. */
	sqlite_sql_add(&s,
		       ") OR (NOT EXISTS (SELECT 1 FROM \"_synod_%lld_change\" "
		       "WHERE seq > %lld AND op = %d) AND EXISTS (SELECT 1 "
		       "FROM {%s} AS t WHERE t.{%s} IS NOT (%s) AND t.{%s}",
		       id, (long long)h->at.seq, (int)TRIGGERS_ECHO,
		       table->name, c->name, c->preset ? c->preset : "NULL",
		       t->ct.side->columns[0]);
	sql_add(&s,
		" NOT IN (SELECT c0 FROM \"_synod_%lld_change\""
		" WHERE seq > %lld AND tab = %u AND c0 IS NOT NULL)))",
		id, (long long)h->at.seq, t->ct.table->id);
	int rc = sqlite_db_number(&h->db, s.text, 0, &is_old, e);
	sql_free(&s);
	*is = rc == 0 && !is_old;
	return rc;
}

int sqlite_remade_find(struct capture_handle *h, struct arena *arena,
		       struct err *e)
{
	const struct captured *first = NULL;
	int rc = sqlite_remade_count(h, &h->remade.now, e);

	h->remade.is_due = h->remade.now - h->remade.n >= CHANGES;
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
