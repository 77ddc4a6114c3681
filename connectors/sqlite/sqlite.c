/* The connector's table, and what needs no handle. */
#include <stdio.h>
#include <unistd.h>

#include "connectors/common/constraint/check_constraint.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "connectors/sqlite/alter.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/catalog.h"
#include "connectors/sqlite/check.h"
#include "connectors/sqlite/client.h"
#include "connectors/sqlite/columns.h"
#include "connectors/sqlite/foreign.h"
#include "connectors/sqlite/listing.h"
#include "connectors/sqlite/numbers.h"
#include "connectors/sqlite/reader.h"
#include "connectors/sqlite/replaced.h"

static int test_file(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	struct db db;
	int64_t n = 0;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	rc = sqlite_db_number(&db,
			      "SELECT count(*) FROM sqlite_schema"
			      " WHERE type = 'table'"
			      " AND name NOT GLOB 'sqlite_*'"
			      " AND name NOT GLOB '_synod_*'",
			      0, &n, e);
	/* Whether it must be writable depends on its tables: check.c. */
	if (rc == 0)
		(void)snprintf(text, cap, "SQLite %s, %s, %lld table%s%s",
			       sqlite3_libversion(), db.options.path,
			       (long long)n, n == 1 ? "" : "s",
			       access(db.options.path, W_OK) ? ", read-only"
							     : "");
	sqlite_db_close(&db);
	return rc;
}

/* One that is not listed is newer than the listing. */
static int read_ties(struct db *db, struct listing *tables,
		     struct connector_schema *out, struct err *e)
{
	struct listed table;

	if (!sqlite_listing_find(tables, out->table, &table))
		sqlite_listing_clear(tables);
	int rc = sqlite_listing_read(tables, db, "table", e);
	if (rc == 0 && sqlite_listing_find(tables, out->table, &table))
		check_constraint_read(out, table.sql);
	return rc;
}

/* This scans the whole schema, so it is only read with the keys. */
static int read_root_page(struct db *db, struct connector_schema *schema,
			  struct err *e)
{
	struct sql s = {0};
	int64_t page = 0;

	sqlite_sql_add(&s,
		       "SELECT rootpage FROM sqlite_schema WHERE type = "
		       "'table' AND name = {'%s'}",
		       schema->table);
	const int rc = sqlite_db_number(db, s.text, 0, &page, e);

	sql_free(&s);
	schema->id = (uint64_t)page;
	return rc;
}

static int describe_in(struct db *db, struct listing *tables,
		       struct connector_look *l, struct arena *arena,
		       struct err *e)
{
	struct table table;
	int rc = sqlite_table_read(db, l->name, arena, &table, e);

	if (rc)
		return rc;
	struct connector_schema schema = {.table = table.name,
					  .n = table.n,
					  .tells_before = table.n <=
							  TRIGGERS_BEFORE_MAX};
	schema.columns =
		arena_alloc(arena, table.n * sizeof(*schema.columns) + 1);
	for (size_t i = 0; i < table.n; i++) {
		schema.columns[i] = sqlite_columns_describe(&table.columns[i]);
		schema.columns[i].is_counted = schema.columns[i].is_key &&
					       sqlite_numbers_are(db, &table);
	}
	rc = read_ties(db, tables, &schema, e);
	if (rc == 0 && l->wants_keys)
		rc = sqlite_foreign_describe(db, &table, arena, &schema, e);
	if (rc == 0 && l->wants_keys)
		rc = read_root_page(db, &schema, e);
	if (rc == 0 && l->wants_orphans)
		sqlite_foreign_verify(db, arena, &schema);
	l->schema = schema;
	return rc;
}

static int describe_one(const struct connector_target *t, const char *name,
			struct arena *arena, struct connector_schema *out,
			struct err *e)
{
	struct db db;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	struct connector_look look = {.name = name};
	struct listing listing = {0};
	rc = describe_in(&db, &listing, &look, arena, e);
	sqlite_listing_clear(&listing);
	if (rc == 0)
		*out = look.schema;
	sqlite_db_close(&db);
	return rc;
}

static int describe_all(const struct connector_target *t,
			struct connector_look *looks, size_t n,
			struct arena *arena, struct err *e)
{
	struct db db;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	struct listing listing = {0};
	for (size_t i = 0; i < n && !rc; i++) {
		struct err why = {0};
		sqlite_db_call(&db, 0);
		describe_in(&db, &listing, &looks[i], arena, &why);
		rc = connector_looked(&looks[i], arena, &why);
		if (rc)
			*e = why;
	}
	sqlite_listing_clear(&listing);
	sqlite_db_close(&db);
	return rc;
}

static int list_tables(const struct connector_target *t, struct arena *arena,
		       const char **names, size_t max, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	struct db db;
	size_t n = 0;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	rc = sqlite_db_prepare(&db,
			       "SELECT name FROM temp.pragma_table_list"
			       " WHERE schema = 'main' AND type = 'table'"
			       " AND name NOT GLOB 'sqlite_*'"
			       " AND name NOT GLOB '_synod_*' ORDER BY name",
			       &stmt, e);
	while (rc == 0 && n < max && (rc = sqlite_db_step(&db, stmt, e)) == 1) {
		const char *name = (const char *)sqlite3_column_text(stmt, 0);

		names[n++] = arena_strdup(arena, name ? name : "");
		rc = 0;
	}
	sqlite3_finalize(stmt);
	sqlite_db_close(&db);
	return rc ? rc : (int)n;
}

static const char *column_refuses(const struct connector_column *column,
				  enum value_type type, const char *native)
{
	return contract_refuses(NATIVE_SQLITE, column, type, native);
}

/* -- forget ---------------------------------------------------------------- */
static int forget_checkpoint(struct db *db, const struct connector_target *t,
			     uint32_t task_id, struct err *e)
{
	return sqlite_db_execf(db, e,
			       "DELETE FROM \"_synod_checkpoint\" WHERE task = "
			       "%u AND cluster = {'%s'}",
			       task_id, t->cluster);
}

static int forget_capture(struct db *db, const struct connector_target *t,
			  struct err *e)
{
	struct bookkeeping_capture record;
	int rc = sqlite_bookkeeping_find(db, t, &record, e);

	if (rc == ERR_NOTFOUND)
		return 0;
	if (rc)
		return rc;
	struct triggers g = {.db = db, .target = t, .id = record.id};
	return sqlite_triggers_drop(&g, e);
}

/* Triggers of the application may ask the first of them whether a row is one of
 * ours: without it no statement on their tables would work. */
static int forget_state(struct db *db, struct err *e)
{
	int64_t n = 0;
	int rc = sqlite_db_number(db,
				  "SELECT count(*) FROM sqlite_schema WHERE "
				  "type = 'trigger' AND sql LIKE "
				  "'%\\_synod\\_state%' ESCAPE '\\'",
				  0, &n, e);

	if (rc || n)
		return rc;
	return sqlite_db_exec(db, "DROP TABLE \"_synod_state\"", e);
}

/* The last one out takes our three tables along. */
static int forget_all(struct db *db, struct err *e)
{
	int64_t n = 0;
	int rc = sqlite_db_number(
		db,
		"SELECT (SELECT count(*) FROM \"_synod_capture\")"
		" + (SELECT count(*) FROM \"_synod_checkpoint\")",
		0, &n, e);

	if (rc || n)
		return rc;
	rc = sqlite_db_exec(db,
			    "DROP TABLE \"_synod_capture\";"
			    "DROP TABLE \"_synod_checkpoint\"",
			    e);
	return rc ? rc : forget_state(db, e);
}

static int forget_task(const struct connector_target *t, uint32_t task_id,
		       struct err *e)
{
	struct db db;
	bool exist = false;
	int rc = sqlite_db_open(&db, t, DB_LOOK, e);

	if (rc)
		return rc;
	rc = sqlite_db_begin(&db, e);
	if (rc == 0)
		rc = sqlite_bookkeeping_exist(&db, &exist, e);
	if (rc == 0 && exist) {
		rc = task_kind(task_id) == TASK_CAPTURE
			     ? forget_capture(&db, t, e)
			     : forget_checkpoint(&db, t, task_id, e);
		if (rc == 0)
			rc = forget_all(&db, e);
	}
	if (rc == 0)
		rc = sqlite_db_commit(&db, e);
	sqlite_db_rollback(&db);
	sqlite_db_close(&db);
	return rc;
}

const struct connector connector_sqlite = {
	.type = "sqlite",
	.kind = NATIVE_SQLITE,
	.traits = {.has_transactions = true,
		   .undoes_calls = true,
		   .stores_checkpoint = true,
		   .tells_cascades = true,
		   .joins_txns = true,
		   .is_on_one_host = true},
	.meters = {[METER_SLOW_PLAN_FAILED] = true,
		   [METER_SLOW_REJECTED_ROW] = true},
	.options = sqlite_options_list,
	.test = test_file,
	.describe = describe_one,
	.describe_all = describe_all,
	.tables = list_tables,
	.refuses = column_refuses,
	.check = sqlite_check,
	.forget = forget_task,
	.capture.forwards_echoes = true,
	.capture.open = sqlite_capture_open,
	.capture.start = sqlite_capture_start,
	.capture.poll = sqlite_capture_poll,
	.capture.confirm = sqlite_capture_confirm,
	.capture.take_over = sqlite_gap_take_over,
	.capture.leave_gap = sqlite_gap_leave,
	.capture.place_batch = sqlite_replaced_place,
	.capture.healing = sqlite_gap_healing,
	.capture.owes = sqlite_gap_owes,
	.capture.has_loaded = sqlite_gap_has_loaded,
	.capture.probe = sqlite_lookup_add,
	.capture.figures = sqlite_capture_figures,
	.capture.interrupt = sqlite_capture_interrupt,
	.capture.close = sqlite_capture_close,
	.apply.open = sqlite_apply_open,
	.apply.submit = sqlite_apply_write,
	.apply.references.list_dependencies = sqlite_apply_refer,
	.apply.references.is_referenced = sqlite_apply_is_referred,
	.apply.sql.open_reader = sqlite_apply_open_reader,
	.apply.abort = sqlite_apply_rollback,
	.apply.references.list_foreign_keys = sqlite_apply_referrers,
	.apply.sql.check_key_ranges = sqlite_apply_numbers,
	.apply.monitor.checkpoint = sqlite_apply_checkpoint,
	.apply.monitor.look = sqlite_apply_look,
	.apply.monitor.find = sqlite_apply_find,
	.apply.monitor.count = sqlite_apply_count,
	.apply.monitor.count_writes = sqlite_apply_count_writes,
	.apply.sql.run = sqlite_apply_run,
	.apply.local_changes.has_marks = sqlite_newer_has_marks,
	.apply.local_changes.learn = sqlite_newer_learn,
	.apply.local_changes.side_effects = sqlite_plan_side_effects,
	.apply.interrupt = sqlite_apply_interrupt,
	.apply.close = sqlite_apply_close,
	.read.open = sqlite_reader_open,
	.read.turn = sqlite_reader_turn,
	.read.open_beside = sqlite_reader_open_beside,
	.read.next = sqlite_reader_next,
	.read.find = sqlite_reader_find,
	.read.referrers = sqlite_reader_referrers,
	.read.find_by = sqlite_reader_find_by,
	.read.seek = sqlite_reader_seek,
	.read.checksum_start = sqlite_reader_checksum_start,
	.read.checksum_finish = sqlite_reader_checksum_finish,
	.read.estimate = sqlite_reader_estimate,
	.read.interrupt = sqlite_reader_interrupt,
	.read.close = sqlite_reader_close,
	.alter.column_type = sqlite_alter_type,
	.alter.column = sqlite_alter,
	.alter.read = sqlite_catalog_read,
	.alter.run = sqlite_alter_run,
	.sql = &sqlite_client,
};
