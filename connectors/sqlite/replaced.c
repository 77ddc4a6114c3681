#include "connectors/sqlite/replaced.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "connectors/common/stream/dropped.h"
#include "proto/definition.pb-c.h"

/* A table's row in sqlite_schema; at is NULL if it is of no interest. */
struct schema_entry {
	struct position_table *at;
	uint64_t row;
	uint32_t digest;
	bool is_quoted, follows_spare, precedes_triggers;
};

static const char entries_sql[] =
	"SELECT name, rowid, substr(sql, instr(sql, '(')),"
	" sql GLOB 'CREATE TABLE \"*', EXISTS (SELECT 1 FROM sqlite_schema"
	" WHERE rowid = t.rowid - 1 AND name GLOB '_synod_*_spare'),"
	" rowid < (SELECT min(rowid) FROM sqlite_schema WHERE type = 'trigger')"
	" FROM sqlite_schema AS t WHERE type = 'table'"
	" AND name NOT GLOB '_synod_*'";

static void take_entry(struct capture_handle *h, sqlite3_stmt *row,
		       struct schema_entry *list)
{
	const char *name = (const char *)sqlite3_column_text(row, 0);
	const char *text = (const char *)sqlite3_column_text(row, 2);

	for (size_t i = 0; name && text && i < h->n_tables; i++) {
		const struct connector_table *t = &h->tables[i].ct;

		if (t->is_two_way && strcasecmp(t->side->table, name) == 0)
			list[i] = (struct schema_entry){
				position_find(&h->at.tables, t->table->id),
				(uint64_t)sqlite3_column_int64(row, 1),
				(uint32_t)digest64(text, strlen(text)),
				sqlite3_column_int(row, 3) != 0,
				sqlite3_column_int(row, 4) != 0,
				sqlite3_column_int(row, 5) != 0};
	}
}

/* list has one entry for each table of the capture. */
static int read_entries(struct capture_handle *h, struct schema_entry *list,
			struct err *e)
{
	sqlite3_stmt *row = NULL;
	int rc = sqlite_db_prepare(&h->db, entries_sql, &row, e);

	while (rc >= 0 && (rc = sqlite_db_step(&h->db, row, e)) > 0)
		take_entry(h, row, list);
	sqlite3_finalize(row);
	return rc;
}

int sqlite_replaced_record(struct capture_handle *h, int64_t version,
			   struct err *e)
{
	if (!(h->is_two_way || h->at.schema_rows) ||
	    !h->triggers.tracks_columns)
		return 0;
	struct schema_entry *list = mem_zero(h->n_tables + 1, sizeof *list);
	const int rc = read_entries(h, list, e);

	for (struct schema_entry *t = list; t < list + h->n_tables; t++) {
		if (!t->at)
			continue;
		h->must_tell |= t->at->triggers.row != t->row ||
				t->at->triggers.digest != t->digest;
		t->at->triggers.row = t->row;
		t->at->triggers.digest = t->digest;
	}
	free(list);
	h->at.schema_version = version;
	return rc ? rc
		  : sqlite_db_number(&h->db,
				     "SELECT max(rowid) FROM sqlite_schema", 0,
				     &h->at.schema_rows, e);
}

void sqlite_replaced_check_paused(struct capture_handle *h,
				  struct position_table *t)
{
	int64_t is_there = 1;

	if (t->triggers.row)
		(void)sqlite_db_numberf(
			&h->db, &is_there, NULL,
			"SELECT count(*) FROM sqlite_schema WHERE rowid = %lld",
			(long long)t->triggers.row);
	if (is_there)
		return;
	t->triggers.row = 1; /* its number can be used again */
	t->is_incomplete |= dropped_is_refilled(&h->setup, t->id);
}

static bool is_replaced(const struct schema_entry *t)
{
	return t->at && t->at->resync == POSITION_RESYNCING &&
	       t->at->triggers.row && t->row > t->at->triggers.row;
}

/* A table that was created under its name may be a dump or a fresh start. With
 * another definition, it may also have been refilled by a migration. */
static void classify_table(const struct schema_entry *t, uint64_t n_rows,
			   bool has_renames, bool is_refilled)
{
	struct position_table *was = t->at;
	/* VACUUM renumbers the rows, with all tables first. */
	const bool is_in_order = !t->precedes_triggers;
	/* A rename puts the name in quotes. Our triggers follow their spare
	 * table, so a table that has taken their number was created after they
	 * were dropped. */
	const bool is_copy = t->is_quoted &&
			     !(t->follows_spare && is_in_order) &&
			     (has_renames || t->row <= n_rows);

	if (!is_copy && is_refilled && t->digest == was->triggers.digest)
		t->at->resync = POSITION_RESTORING;
	was->is_incomplete |= !is_copy && is_refilled;
	if (!was->copied_at)
		was->copied_at = is_copy && is_in_order ? t->row : n_rows + 1;
}

int sqlite_replaced_classify(struct capture_handle *h, struct err *e)
{
	if (!h->at.schema_rows)
		return 0;
	struct schema_entry *list = mem_zero(h->n_tables + 1, sizeof *list);
	/* Statements that neither created an object nor dropped an old table.
	 */
	int64_t n_others = 0;
	int rc = read_entries(h, list, e);

	if (rc == 0)
		rc = sqlite_db_numberf(
			&h->db, &n_others, e,
			"SELECT (SELECT schema_version FROM temp.pragma_schema_version) - %lld - count(sql) "
			"FROM sqlite_schema "
			"WHERE rowid > %lld AND name NOT GLOB 'sqlite_*'",
			(long long)h->at.schema_version,
			(long long)h->at.schema_rows);
	for (size_t i = 0; i < h->n_tables; i++)
		n_others -= is_replaced(&list[i]);
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++)
		if (is_replaced(&list[i]))
			classify_table(
				&list[i], (uint64_t)h->at.schema_rows,
				n_others > 0,
				dropped_is_refilled(&h->setup, list[i].at->id));
	free(list);
	return rc;
}

enum copy_order sqlite_replaced_place(const struct capture_healing *table,
				      struct bytes writers)
{
	struct value_reader in = value_reader(writers);

	if (value_read_varint(&in) != 0)
		return COPY_IS_LATER; /* it is from before the upgrade */
	return value_read_varint(&in) < table->copied_at ? COPY_IS_LATER
							 : COPY_MAY_LACK;
}
