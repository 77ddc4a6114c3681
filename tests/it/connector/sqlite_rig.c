/* The rig of SQLite: each database is a file in a folder of its own. */
#include "tests/it/connector/rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sqlite3.h>

#include "connectors/kinds.h"
#include "proto/level.h"

static char dir[] = "/tmp/synod-rig-XXXXXX";
static bool has_dir;

static void open_database(struct rig *r)
{
	char path[128];

	if (!has_dir)
		assert_non_null(mkdtemp(dir));
	has_dir = true;
	snprintf(path, sizeof path, "%s/%s.db", dir, r->database);
	r->connection.type = arena_strdup(&r->arena, "sqlite");
	r->level = LEVEL_NOW;
	rig_option(r, "path", path);
	rig_run(r, "pragma journal_mode = wal");
}

static void close_database(struct rig *r)
{
	static const char *const ends[] = {"", "-wal", "-shm"};
	char path[160];

	for (size_t i = 0; i < 3; i++) {
		snprintf(path, sizeof path, "%s%s", r->options[0].value,
			 ends[i]);
		(void)unlink(path);
	}
}

static void end(void)
{
	(void)rmdir(dir);
}

static void *dial(const struct rig *r)
{
	sqlite3 *db = NULL;

	assert_int_equal(sqlite3_open(r->options[0].value, &db), SQLITE_OK);
	(void)sqlite3_busy_timeout(db, RIG_WAIT_MS);
	(void)sqlite3_exec(db, "pragma foreign_keys = on", NULL, NULL, NULL);
	return db;
}

static int take_row(void *ctx, int n, char **values, char **names)
{
	for (int i = 0; i < n; i++)
		rig_answer_add(ctx, i, values[i] ? values[i] : "NULL");
	return 0;
}

static bool ask(void *session, const char *sql, struct rig_answer *out)
{
	int rc = sqlite3_exec(session, sql, take_row, out, NULL);

	snprintf(out->why, sizeof out->why, "%s", sqlite3_errmsg(session));
	return rc == SQLITE_OK;
}

static void hang_up(void *session)
{
	assert_int_equal(sqlite3_close(session), SQLITE_OK);
}

static const struct rig_word *words(const struct rig *r)
{
	static const struct rig_word list[] = {
		{" bigint", " integer"},
		{"analyze table ", "analyze "},
		{"concat('k', ", "('k' || "},
		{"repeat('z', 100)", "hex(zeroblob(50))"},
		{0}};

	return list;
}

static const char *numbers(void)
{
	return RIG_NUMBERS;
}

static void lose(struct rig *r, const char *sql)
{
	const char *drop;

	while (*(drop = rig_rows(
			 r, "select 'drop trigger \"' || name || '\"' from "
			    "sqlite_schema where type = 'trigger' limit 1")))
		rig_run(r, drop);
	rig_run(r, sql);
}

const struct rig_kind rig_kind = {
	.connector = &connector_sqlite,
	.traits = RIG_IDLE_UPDATES | RIG_CAPTURE_FENCE | RIG_SELF_DELETE |
		  RIG_HEALS_IN_LOAD,
	.open = open_database,
	.close = close_database,
	.end = end,
	.dial = dial,
	.ask = ask,
	.hang_up = hang_up,
	.words = words,
	.numbers = numbers,
	.sql = {.text_type = "text",
		.checkpoint = "_synod_checkpoint",
		.drop_ours = "drop table _synod_checkpoint",
		.audit = "create trigger i after insert on item begin insert "
			 "into audit values (new.id); end; create trigger u "
			 "after update on item begin insert into audit values "
			 "(new.id); end"},
	.says = {.table = "\"t\"",
		 .check = "CHECK constraint",
		 .duplicate = "UNIQUE constraint",
		 .gap = "\"t\"",
		 .new_column = "\"b\""},
	.ousted = {ERR_FENCED},
	.takeover_ms = 4000,
	.lose = lose,
};
