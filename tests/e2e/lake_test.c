/* PostgreSQL to files and to DuckDB, through three real nodes. DuckDB's own
 * program is the reader of Parquet, of CSV and of its file. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/lake_files.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

#define DUCKDB BUILD_DIR "/duckdb/bin/duckdb"
#define LIBRARY "library: " BUILD_DIR "/duckdb/lib/libduckdb.so"

enum { TEXT_BYTES = 4096, PATH_BYTES = 1024 };

/* Its folder is the lake. */
static struct peer peer;
static struct rig rig;

static char *read_in_folder(const char *name)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof path, "%s/%s", peer.dir.path, name);
	return acts_read_file(path);
}

/* What DuckDB prints, or its error. file "": none. The caller frees it. */
static char *query(const char *file, const char *sql)
{
	peer_write(&peer, "question", "%s;\n", sql);
	peer_run(&peer,
		 DUCKDB " -init /dev/null -list -noheader -cmd 'SET "
			"autoinstall_known_extensions = false' %s %s <question "
			">answer 2>&1 || true",
		 file[0] ? "-readonly" : "", file);
	return read_in_folder("answer");
}

static void wait_answer(const char *file, const char *sql, const char *wanted)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (bool is_it = false; !is_it;) {
		static char seen[TEXT_BYTES];
		char *answer = query(file, sql);

		snprintf(seen, sizeof seen, "%s", answer);
		free(answer);
		is_it = strcmp(seen, wanted) == 0;
		if (!is_it)
			stage_nap_until(&rig.stage, until_ms, "%s gives\n%s",
					sql, seen);
	}
}

static void wait_said(struct stage *s, const char *words, const char *wanted)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (;;) {
		static char seen[TEXT_BYTES];
		char *text = acts_synodctl(s, SYNODCTL_PATH, words).text;

		snprintf(seen, sizeof seen, "%s", text);
		free(text);
		if (strstr(seen, wanted))
			return;
		stage_nap_until(s, until_ms, "%s gives\n%s", words, seen);
	}
}

/* -- the ordeal of DuckDB -------------------------------------------------- */
static void read_mart(void *ctx, struct ordeal *o)
{
	char *rows = query("mart.duckdb", "SELECT id, n FROM public.item "
					  "WHERE NOT _synod_deleted");

	for (char *at = rows; *at >= '0' && *at <= '9'; at++) {
		const int64_t key = strtoll(at, &at, 10);

		ordeal_row(o, key, strtoll(at + 1, &at, 10));
	}
	free(rows);
}

static int open_lock(void)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof path, "%s/mart.duckdb.lock", peer.dir.path);
	return open(path, O_RDWR | O_CLOEXEC);
}

static bool is_locked(void)
{
	const int fd = open_lock();
	const bool is_it = flock(fd, LOCK_EX | LOCK_NB) != 0;

	close(fd);
	return is_it;
}

/* It keeps all others out, as it should, and `status` says who does. */
static void freeze_within_a_write(struct ordeal *o)
{
	struct stage *s = &ordeal_rig(o)->stage;
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	unsigned owner;

	for (;; fleet_thaw(s->fleet, owner)) {
		while (!is_locked())
			stage_nap_until(s, until_ms, "nobody writes");
		owner = stage_owner(s, "pair/b/apply");
		fleet_freeze(s->fleet, owner);
		if (is_locked())
			break;
	}
	*fleet_asked(s->fleet) = (owner + 1) % STAGE_NODES;
	wait_said(s, "status", "resume it (kill -CONT) or kill it");
	wait_said(s, "status", "synodd, process ");
	fleet_thaw(s->fleet, owner);
	stage_wait_ready(s);
	ordeal_wait_progress(o);
}

/* These are frozen while we hold its lock, and they wait for it. */
static void freeze_at_the_door(void *ctx, struct ordeal *o)
{
	struct stage *s = &ordeal_rig(o)->stage;

	if (ordeal_is_nightly())
		freeze_within_a_write(o);
	for (int64_t i = 0; i < *(const int64_t *)ctx; i++) {
		const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
		const unsigned owner = stage_owner(s, "pair/b/apply");
		const int fd = open_lock();

		assert_int_equal(flock(fd, LOCK_EX), 0);
		fleet_freeze(s->fleet, owner);
		*fleet_asked(s->fleet) = (owner + 1) % STAGE_NODES;
		while (stage_owner(s, "pair/b/apply") == owner)
			stage_nap_until(s, until_ms, "it keeps its task");
		close(fd);
		ordeal_wait_progress(o);
		fleet_thaw(s->fleet, owner);
		stage_wait_ready(s);
	}
}

static void test_ordeal_of_duckdb(void **state)
{
	int64_t n_zombies = stage_setting("SYNOD_ZOMBIES", 1);
	char connection[TEXT_BYTES];

	peer_open(&peer, DUCKDB);
	snprintf(connection, sizeof connection,
		 "  b: {type: duckdb, path: %s/mart.duckdb, every: "
		 "500ms, " LIBRARY "}\n",
		 peer.dir.path);
	/* No other thread runs yet.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	setenv("SYNOD_ZOMBIES", "0", 1);

	ordeal_run(&(struct ordeal_spec){.connection = connection,
					 .promise = ORDEAL_LAST_STATE,
					 .read = read_mart,
					 .disturb = freeze_at_the_door,
					 .ctx = &n_zombies});

	peer_close(&peer);
}

/* -- one stage for all that follows ---------------------------------------- */
static const char TABLES[] =
	"CREATE TABLE kinds (id int PRIMARY KEY, b bool, d numeric(38,4), "
	"free numeric, f real, g float8, t text, raw bytea, day date, at time, "
	"local timestamp, utc timestamptz, span interval, u uuid, j jsonb);"
	"INSERT INTO kinds VALUES (1, true, "
	"-1234567890123456789012345678901234.5, 1.50, 0.1, 1e300, "
	"E'=1+1 \"\xc3\xa4\",\\n', '\\x00ff', '1969-12-31', '23:59:59.000001', "
	"'2026-01-02 03:04:05.678901', '2026-01-02 03:04:05+01', "
	"'1 mon 2 days 00:00:03', '00112233-4455-6677-8899-aabbccddeeff', "
	"'{\"a\": 1}');"
	"INSERT INTO kinds (id) VALUES (2);"
	"INSERT INTO kinds (id, b, d, t, day, utc) VALUES (3, false, 0.05, '', "
	"'infinity', '-infinity');"
	"CREATE TABLE doc (id int PRIMARY KEY, n numeric(5,1), body text);"
	"ALTER TABLE doc ALTER body SET STORAGE EXTERNAL;"
	"CREATE TABLE bulk (id int PRIMARY KEY, n numeric(9,2), note text)";

static void open_stage(void)
{
	const char *dir = peer.dir.path;

	peer_open(&peer, DUCKDB);
	peer_run(&peer, "mkdir pq csv slow in");
	rig_open(&rig, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&rig.a, TABLES);
	stage_definef(
		&rig.stage,
		"synod: 1\nconnections:\n%s"
		"  pq: {type: files, path: %s/pq, format: parquet, every: 1s, "
		"parquet_types: native}\n"
		"  csv: {type: files, path: %s/csv, format: csv, every: 0s}\n"
		"  slow: {type: files, path: %s/slow, every: 1h}\n"
		"  soft: {type: duckdb, path: %s/public.duckdb, every: 1s, "
		"deleted: gone, deleted_at: gone_at, synced_at: "
		"_fivetran_synced, " LIBRARY "}\n"
		"  bare: {type: duckdb, path: %s/bare.duckdb, every: 200ms, "
		"deletes: remove, index: none, scale: 3, " LIBRARY "}\n"
		"  in: {type: files, path: %s/in, settle: 100ms}\n"
		"syncs:\n  parts: {from: in, to: [soft, bare], tables: [{in: "
		"'*.ndjson', soft: part, bare: part, key: id, types: {id: "
		"integer, a: text, b: text}}]}\n"
		"  all: {from: a, to: [pq, csv, slow, soft, bare], "
		"schema: evolve, tables: [public.kinds, public.doc, "
		"public.bulk]}\n",
		rig.a.yaml, dir, dir, dir, dir, dir, dir);
	stage_wait_running(&rig.stage);
}

#define SOFT "public.duckdb"
#define BARE "bare.duckdb"
#define KINDS                                                                  \
	"SELECT id, b, d, typeof(d), free, f, g, hex(t), hex(raw), day, "      \
	"\"at\", local, typeof(local), utc::VARCHAR = '-infinity', CASE WHEN " \
	"isfinite(utc) THEN epoch_us(utc) END, typeof(utc), span::INTERVAL, "  \
	"u, typeof(u), j FROM %s ORDER BY id"

static void check_types(void)
{
	static const char wanted[] =
		"1|true|-1234567890123456789012345678901234.5000|DECIMAL(38,4)|"
		"1.50|0.1|1e+300|3D312B312022C3A4222C0A|00FF|1969-12-31|"
		"23:59:59.000001|2026-01-02 03:04:05.678901|TIMESTAMP|false|"
		"1767319445000000|TIMESTAMP WITH TIME ZONE|1 month 2 days "
		"00:00:03|00112233-4455-6677-8899-aabbccddeeff|UUID|{\"a\": "
		"1}\n"
		"2|NULL|NULL|DECIMAL(38,4)|NULL|NULL|NULL|NULL|NULL|NULL|NULL|"
		"NULL|TIMESTAMP|NULL|NULL|TIMESTAMP WITH TIME ZONE|NULL|NULL|"
		"UUID|NULL\n"
		"3|false|0.0500|DECIMAL(38,4)|NULL|NULL|NULL||NULL|infinity|"
		"NULL|"
		"NULL|TIMESTAMP|true|NULL|TIMESTAMP WITH TIME ZONE|NULL|NULL|"
		"UUID|NULL\n";
	char sql[TEXT_BYTES];

	snprintf(sql, sizeof sql, KINDS, "'pq/public.kinds/*.parquet'");
	wait_answer("", sql, wanted);
	snprintf(sql, sizeof sql, KINDS, "public.public.kinds");
	wait_answer(SOFT, sql, wanted);
	wait_answer(BARE, "SELECT free FROM public.kinds WHERE id = 1",
		    "1.500\n");
	wait_answer("",
		    "SELECT hex(t), d, utc, _synod_op FROM read_csv("
		    "'csv/public.kinds/*.csv', all_varchar = true, "
		    "allow_quoted_nulls = false) ORDER BY id",
		    "273D312B312022C3A4222C0A|"
		    "-1234567890123456789012345678901234.5000|"
		    "2026-01-02T02:04:05Z|load\nNULL|NULL|NULL|load\n"
		    "|0.0500|-infinity|load\n");
}

#define DOCS "SELECT id, n, length(body)"
#define FLAGGED DOCS ", gone FROM public.public.doc ORDER BY id"
#define LEFT DOCS " FROM public.doc ORDER BY id"

static void check_large_values_and_keys(void)
{
	link_once(&rig.a, "INSERT INTO doc SELECT i, 0, repeat('x', 9000 + i) "
			  "FROM generate_series(1, 3) i");
	wait_answer(SOFT, "SELECT count(*) FROM public.public.doc", "3\n");
	wait_answer(BARE, "SELECT count(*) FROM public.doc", "3\n");

	link_once(&rig.a, "UPDATE doc SET n = 1 WHERE id = 1;"
			  "UPDATE doc SET id = 12 WHERE id = 2;"
			  "UPDATE doc SET id = 22 WHERE id = 12;"
			  "DELETE FROM doc WHERE id = 3;"
			  "INSERT INTO doc VALUES (4, 0, repeat('y', 9004));"
			  "UPDATE doc SET n = 4 WHERE id = 4");

	wait_answer(SOFT, FLAGGED,
		    "1|1.0|9001|false\n2|0.0|9002|true\n3|0.0|9003|true\n"
		    "4|4.0|9004|false\n12|0.0|9002|true\n22|0.0|9002|false\n");
	wait_answer(BARE, LEFT, "1|1.0|9001\n4|4.0|9004\n22|0.0|9002\n");
	wait_answer("",
		    "SELECT _synod_op, id, _synod_unchanged FROM "
		    "'pq/public.doc/*.parquet' WHERE id IN (1, 22, 3) ORDER BY "
		    "_synod_sequence",
		    "insert|1|NULL\ninsert|3|NULL\nupdate|1|[\"body\"]\n"
		    "insert|22|[\"body\"]\ndelete|3|NULL\n");
}

static void check_truncate_and_new_columns(void)
{
	link_once(&rig.a, "TRUNCATE doc; INSERT INTO doc VALUES (1, 5, 'a')");
	wait_answer(BARE, LEFT, "1|5.0|1\n");
	wait_answer(SOFT,
		    "SELECT count(*), sum(n) FILTER (NOT gone), "
		    "count(_fivetran_synced), bool_and(gone = (gone_at IS NOT "
		    "NULL)) FROM public.public.doc",
		    "6|5.0|6|true\n");

	link_once(&rig.a, "ALTER TABLE doc ADD more int, ALTER n TYPE "
			  "numeric(9,3); INSERT INTO doc VALUES (2, "
			  "123456.789, 'b', 7)");

	wait_answer(BARE, "SELECT n, more FROM public.doc ORDER BY id",
		    "5.000|NULL\n123456.789|7\n");
	wait_answer(
		"",
		"SELECT n, more FROM read_parquet('pq/public.doc/*.parquet',"
		" union_by_name = true) WHERE more = 7",
		"123456.789|7\n");
}

#define PARTS "SELECT id, a, b FROM part "

/* 1 stays; 2 goes and comes within a period, 3 across two. */
static void check_parts_of_rows(void)
{
	peer_write(&peer, "in/1.ndjson", "%s",
		   "{\"id\":1,\"a\":\"a\",\"b\":\"b\"}\n"
		   "{\"id\":2,\"a\":\"a\",\"b\":\"b\"}\n"
		   "{\"id\":3,\"a\":\"a\",\"b\":\"b\"}\n"
		   "{\"id\":3,\"__deleted\":true}\n");
	wait_answer(SOFT, PARTS "WHERE gone", "3|a|b\n");

	peer_write(&peer, "in/2.ndjson", "%s",
		   "{\"id\":2,\"__deleted\":true}\n{\"id\":1,\"a\":\"x\"}\n"
		   "{\"id\":2,\"a\":\"y\"}\n{\"id\":3,\"a\":\"z\"}\n");

	wait_answer(SOFT, PARTS "ORDER BY id", "1|x|b\n2|y|NULL\n3|z|NULL\n");
	wait_answer(BARE, PARTS "ORDER BY id", "1|x|b\n2|y|NULL\n3|z|NULL\n");
}

#define SUMS "SELECT count(*), sum(n), sum(length(note)) FROM "

/* It is larger than a group, and four of its rows are dead letters. */
static void check_large_transaction(void)
{
	static const char sums[] = "19996|199960000.00|6398720\n";

	link_once(&rig.a,
		  "INSERT INTO bulk SELECT i, CASE WHEN i % 5000 = 0 "
		  "THEN 'NaN' ELSE i::numeric END, repeat(md5(i::text), "
		  "10) FROM generate_series(1, 20000) i");

	wait_answer("", SUMS "'pq/public.bulk/*.parquet'", sums);
	wait_answer(BARE, SUMS "public.bulk", sums);
	wait_answer(SOFT, SUMS "public.public.bulk", sums);
	acts_wait_letters(&rig.stage, 12); /* of three targets */
}

static void check_reader_is_a_wait(void)
{
	peer_write(&peer, "hold.sql", "SELECT 1;\n.shell sh hold.sh\n");
	peer_write(&peer, "hold.sh",
		   "touch held; timeout 200 sh -c 'while [ -e held ]; do sleep "
		   "0.1; done'\n");
	peer_run(&peer,
		 "(until " DUCKDB " -bail -readonly " BARE " <hold.sql; "
		 "do sleep 0.1; done) >hold.log 2>&1 & timeout 100 sh -c "
		 "'until [ -e held ]; do sleep 0.1; done'");

	link_once(&rig.a, "INSERT INTO doc VALUES (30, 0, 'c')");
	stage_wait_logged(&rig.stage, "another program has the file open");
	peer_run(&peer, "rm held");

	wait_answer(BARE, "SELECT body FROM public.doc WHERE id = 30", "c\n");
}

/* Only a look into the file tells what was deleted meanwhile. */
static void check_heal(void)
{
	rig_run_as_admin(
		&rig, 0,
		"DO $$ DECLARE p name; BEGIN FOR p IN SELECT pubname FROM "
		"pg_publication_tables WHERE tablename = 'kinds' LOOP EXECUTE "
		"format('ALTER PUBLICATION %I DROP TABLE kinds', p); END LOOP; "
		"DELETE FROM kinds WHERE id = 2; END $$");

	wait_answer(BARE, "SELECT id FROM public.kinds ORDER BY id", "1\n3\n");
	wait_answer(SOFT, "SELECT id FROM public.public.kinds WHERE gone",
		    "2\n");
}

static void check_comparison(void)
{
	char *text =
		acts_synodctl(
			&rig.stage, SYNODCTL_PATH,
			"sync compare all --table public.doc -o table 2>&1")
			.text;

	assert_non_null(strstr(text, "soft: 3"));
	assert_non_null(strstr(text, "pq was not compared"));
	assert_non_null(strstr(text, "all other sides are equal"));
	free(text);
}

/* DuckDB takes the mended row by itself. Files get each change, so somebody has
 * to give up the one that they do not hold. */
static void check_mended_row(void)
{
	char words[TEXT_BYTES] = "";

	link_once(&rig.a, "UPDATE bulk SET n = 1 WHERE id = 5000");
	wait_answer(BARE, "SELECT n FROM public.bulk WHERE id = 5000",
		    "1.00\n");
	wait_answer(SOFT, "SELECT n FROM public.public.bulk WHERE id = 5000",
		    "1.00\n");
	/* The count passes 11 once before the files get to the change. */
	for (int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS; !words[0];) {
		stage_nap_until(&rig.stage, until_ms, "no letter is held up");
		Synod__Admin__Response *r = acts_letters(&rig.stage);

		for (size_t i = 0; r->letters->n_letters == 11 && i < 11; i++)
			if (r->letters->letters[i]->behind_id)
				snprintf(words, sizeof words,
					 "dlq discard --yes %" PRIu64,
					 r->letters->letters[i]->behind_id);
		synod__admin__response__free_unpacked(r, NULL);
	}
	free(acts_synodctl(&rig.stage, SYNODCTL_PATH, words).text);

	wait_answer("",
		    "SELECT _synod_op, n FROM 'pq/public.bulk/*.parquet' WHERE "
		    "id = 5000",
		    "update|1.00\n");
	acts_wait_letters(&rig.stage, 9);
}

/* One column goes and one of its type comes: that need not be a new name.
 * The comparison behind it does not wait for the period of `slow`. */
static void check_column_that_is_replaced(void)
{
	link_once(&rig.a, "ALTER TABLE doc DROP more, ADD less int; UPDATE doc "
			  "SET less = 1 WHERE id = 1");
	wait_answer(BARE, "SELECT less FROM public.doc ORDER BY id",
		    "1\nNULL\nNULL\n");

	link_once(&rig.a, "ALTER TABLE doc DROP body, ADD title text; UPDATE "
			  "doc SET title = 't' WHERE id = 1");
	wait_answer(BARE, "SELECT title, body FROM public.doc ORDER BY id",
		    "t|a\nNULL|b\nNULL|c\n");
}

/* All of the above has waited in the log, and a new owner writes it at once. */
static void check_period(void)
{
	wait_answer("", "SELECT count(*) FROM glob('slow/public.bulk/*')",
		    "0\n");

	stage_restart_owner(&rig.stage, "all/slow/apply");

	wait_answer("",
		    "SELECT count(*), count(DISTINCT filename) FROM "
		    "read_ndjson('slow/public.bulk/*.ndjson', filename = true)",
		    "20000|1\n");
	acts_wait_metric_from(
		&rig.stage,
		"synod_apply_files_total{sync=\"all\",side=\"slow\"}", 1);
	acts_wait_metric_from(
		&rig.stage,
		"synod_apply_file_bytes{sync=\"all\",side=\"bare\"}", 1);
}

static void test_rows_arrive_as_they_are(void **state)
{
	open_stage();
	check_types();
	check_large_values_and_keys();
	check_parts_of_rows();
	check_large_transaction();
	check_period();
	check_truncate_and_new_columns();
	check_reader_is_a_wait();
	check_heal();
	check_comparison();
	check_mended_row();
	if (ordeal_is_nightly())
		check_column_that_is_replaced();
	rig_close(&rig);
	peer_close(&peer);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_arrive_as_they_are),
		cmocka_unit_test(test_ordeal_of_a_folder),
		cmocka_unit_test(test_bucket_stands_the_ordeal),
		cmocka_unit_test(test_ordeal_of_duckdb),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
