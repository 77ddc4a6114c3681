/* Verification and repair of the kinds that are no SQL databases: records that
 * were changed, deleted and added in an API, in slapd and in DuckDB without
 * Synod seeing it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/e2e/api_rig.h"
#include "tests/e2e/ldap_rig.h"

#define DUCKDB BUILD_DIR "/duckdb/bin/duckdb"
#define LIBRARY BUILD_DIR "/duckdb/lib/libduckdb.so"
#define STAFF LDAP_RIG_STAFF

enum {
	EQUAL = 0,
	FAILED = 1,
	DIFFERENT = 6,
	TEXT_MAX = 4096,
	LIMIT_PER_S = 40,
	HOUR_MS = 3600 * 1000
};

static struct stage *stage;
static char said[TEXT_MAX];

static void run(const char *words, int wanted)
{
	char line[TEXT_MAX];

	(void)snprintf(line, sizeof line, "%s 2>&1", words);
	const struct acts_said s = acts_synodctl(stage, SYNODCTL_PATH, line);

	(void)snprintf(said, sizeof said, "%s", s.text);
	free(s.text);
	if (s.code != wanted)
		stage_fail(stage, "%s ended with %d: %s", words, s.code, said);
}

static void must_say(const char *part)
{
	if (!strstr(said, part))
		stage_fail(stage, "no '%s' in: %s", part, said);
}

static void verify(int wanted)
{
	run("reconcile run pair -o csv", wanted);
}

static void repair(void)
{
	run("reconcile repair pair --yes", EQUAL);
	verify(EQUAL);
}

/* -- an HTTP API ----------------------------------------------------------- */
static void open_api(struct api_rig *r, enum api_way way, int n_rows,
		     struct api_words words)
{
	api_rig_open(r, SIDE_SQLITE, way);
	stage = r->stage;
	api_rig_insert(r, 0, n_rows);
	api_rig_sync(r, words);
	api_rig_wait_equal(r);
	verify(EQUAL);
}

static void test_api_with_our_keys_as_ids(void **state)
{
	struct api_rig r;

	open_api(&r, API_BY_ID, 60,
		 (struct api_words){.connection = "limit: 40/1s",
				    .is_one_way = true});
	const int64_t n_before = mock_truth(r.mock).n_requests;

	verify(EQUAL);
	assert_in_range(mock_truth(r.mock).n_requests - n_before, 1, 10);
	assert_true(mock_edit(r.mock, "item", "k1", "{\"note\":\"by hand\"}"));
	assert_true(mock_delete(r.mock, "item", "k2"));
	api_rig_create(&r, 100, 1);

	verify(DIFFERENT);
	must_say("k1\"\"\",changed,note,");
	must_say("k2\"\"\",missing,");
	must_say(",extra,");
	repair();

	api_rig_wait_equal(&r);
	assert_in_range(mock_busiest(r.mock, 1000000), 1, LIMIT_PER_S);
	api_rig_finish(&r);
}

/* Records that are listed without all their fields cost a request each. */
static void test_api_is_written_while_it_is_verified(void **state)
{
	enum { ROWS = 160, BEGUN = 10, PENDING = 7 };
	struct api_rig r;

	open_api(&r, API_BY_ID, 1,
		 (struct api_words){.connection = "limit: 40/1s",
				    .is_one_way = true});
	link_mustf(r.link,
		   "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		   "FROM s WHERE i < %d) INSERT INTO item (id, qty) SELECT 'k' "
		   "|| i, i FROM s",
		   ROWS - 1);
	api_rig_wait_equal(&r);
	const int64_t n_before = mock_truth(r.mock).n_requests;
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	run("reconcile run pair --wait 1ms", PENDING);
	while (mock_truth(r.mock).n_requests < n_before + BEGUN)
		stage_nap_until(stage, until_ms, "the API is not read");
	api_rig_insert(&r, ROWS, 1);
	api_rig_wait_records(&r, ROWS + 1);

	assert_in_range(mock_truth(r.mock).n_requests - n_before, BEGUN, ROWS);
	verify(EQUAL);
	assert_in_range(mock_busiest(r.mock, 1000000), 1, LIMIT_PER_S);
	api_rig_finish(&r);
}

static void test_api_keeps_records_without_our_key(void **state)
{
	struct api_rig r;
	char id[MOCK_ID_MAX];

	open_api(&r, API_BY_ONCE, 10, (struct api_words){.is_one_way = true});
	mock_create(r.mock, "item", "{\"ref\":\"k99\",\"title\":\"back\"}",
		    NULL);
	mock_create(r.mock, "item", "{\"title\":\"theirs\"}", id);

	verify(DIFFERENT);
	must_say("k99\"\"\",extra,");
	must_say("1 row differs");
	repair();

	assert_true(mock_delete(r.mock, "item", id));
	api_rig_wait_equal(&r);
	api_rig_finish(&r);
}

/* With its clock set back, no listing of changes shows them. The API is a
 * source, so the verification has them captured. */
static void test_api_in_both_directions(void **state)
{
	struct api_rig r;

	open_api(&r, API_BY_ID, 10, (struct api_words){0});
	api_rig_wait_rest(&r);
	mock_switch(r.mock, (struct faults){.skew_ms = -HOUR_MS});
	assert_true(mock_edit(r.mock, "item", "k1", "{\"note\":\"by hand\"}"));
	api_rig_create(&r, 100, 1);
	mock_switch(r.mock, (struct faults){0});
	assert_true(mock_delete(r.mock, "item", "k2"));

	verify(EQUAL);

	assert_int_equal(api_rig_rows(&r), 10);
	assert_int_equal(
		link_number(r.link, "SELECT count(*) FROM item WHERE id = 'k2' "
				    "OR note = 'by hand' OR qty = 100"),
		2);
	api_rig_wait_equal(&r);
	api_rig_finish(&r);
}

static void test_api_may_round_what_it_is_sent(void **state)
{
	struct api_rig r;

	open_api(&r, API_BY_ID, 3, (struct api_words){.is_one_way = true});
	mock_switch(r.mock, (struct faults){.rounded = "note"});
	link_must(r.link, "UPDATE item SET note = qty || '.7'");
	acts_wait_event(stage, "value_bent");

	verify(EQUAL);
	run("sync compare pair", EQUAL);
	assert_true(mock_edit(r.mock, "item", "k1", "{\"note\":\"1\"}"));
	verify(DIFFERENT);
	must_say("1 row differs");
	repair();

	char *note = mock_field(r.mock, "item", "k1", "note");

	assert_string_equal(note, "2");
	free(note);
	api_rig_finish(&r);
}

static void test_write_only_api_is_not_verifiable(void **state)
{
	struct api_rig r;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	stage = r.stage;
	api_rig_insert(&r, 0, 3);
	stage_definef(
		stage,
		"synod: 1\nconnections:\n%s  api:\n    type: http\n"
		"    url: http://127.0.0.1:%u\n"
		"    auth: { bearer: secret://token }\n"
		"    tables:\n      item:\n"
		"        fields: { ref: text, title: text, note: text, qty: "
		"int64, body: text }\n"
		"        key: { field: ref }\n"
		"        upsert: PUT /api/item/by/ref/{key}\n"
		"        delete: DELETE /api/item/{id}\n"
		"syncs:\n  pair: { from: a, to: api, tables: [item], "
		"reconcile: { repair: auto } }\n",
		r.rig.a.yaml, mock_port(r.mock));
	api_rig_wait_records(&r, 3);

	verify(FAILED);

	must_say("unverifiable");
	must_say("api: its rows cannot be read back");
	api_rig_finish(&r);
}

/* -- a directory ----------------------------------------------------------- */
static void test_ldap(void **state)
{
	static struct ldap_rig r;

	ldap_rig_start_slapd(&r);
	rig_open(&r.rig, SIDE_SQLITE, SIDE_SQLITE);
	stage = &r.rig.stage;
	ldap_rig_give_secret(NULL, &r.rig);
	link_once(&r.rig.a,
		  "CREATE TABLE staff (no TEXT NOT NULL PRIMARY KEY, name TEXT "
		  "NOT NULL, last TEXT NOT NULL); INSERT INTO staff VALUES "
		  "('1', 'Al', 'A'), ('2', 'Bo', 'B'), ('3', 'Cy', 'C')");
	stage_definef(
		stage,
		"synod: 1\nconnections:\n%s  b: { type: ldap, url: "
		"'ldap://127.0.0.1:%u', tls: disable, bind: "
		"'cn=writer," LDAP_RIG_TOP
		"', password: secret://ldap, base: '" STAFF "' }\n"
		"syncs:\n  pair: { from: a, to: b, tables: [{ a: staff, b: "
		"inetOrgPerson, key: { a: no, b: employeeNumber }, fields: [{ "
		"a: name, b: cn }, { a: last, b: sn }] }] }\n",
		r.rig.a.yaml, r.peer.port);
	ldap_rig_wait(&r, "(employeeNumber=3)", "cn=Cy");
	link_once(&r.rig.a, "DELETE FROM staff WHERE no = '3'");
	ldap_rig_wait(&r, "(pwdAccountLockedTime=*)", "cn=Cy");
	verify(EQUAL);
	/* Cy has left, and is enabled again. Di was never the sync's. */
	ldap_rig_write(&r,
		       "dn: cn=Al," STAFF "\nchangetype: modify\nreplace: "
		       "sn\nsn: by hand\n\ndn: cn=Bo," STAFF
		       "\nchangetype: delete\n\ndn: cn=Cy," STAFF
		       "\nchangetype: modify\ndelete: pwdAccountLockedTime\n"
		       "\ndn: cn=Di," STAFF "\nobjectClass: inetOrgPerson\n"
		       "sn: D\nemployeeNumber: 4\n");

	verify(DIFFERENT);
	must_say("1\"\"\",changed,last,");
	must_say("2\"\"\",missing,");
	must_say("3\"\"\",extra,");
	must_say("3 rows differ");
	repair();

	ldap_rig_wait(&r, "(&(employeeNumber=1)(sn=A))", "cn=Al");
	ldap_rig_wait(&r, "(employeeNumber=2)", "cn=Bo");
	ldap_rig_wait(&r, "(pwdAccountLockedTime=*)", "cn=Cy");
	ldap_rig_wait(&r, "(&(sn=D)(!(pwdAccountLockedTime=*)))", "cn=Di");
	rig_finish(&r.rig);
	peer_close(&r.peer);
}

/* -- DuckDB ---------------------------------------------------------------- */
struct mart {
	struct peer peer;
	struct rig rig;
	char folder[FLEET_PATH_MAX + 8];
};

/* Under the lock that keeps Synod out. */
static void run_in_mart(struct mart *m, const char *sql, const char *wanted)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	char path[SCRATCH_PATH_MAX + 16];

	(void)snprintf(path, sizeof path, "%s/answer", m->peer.dir.path);
	peer_write(&m->peer, "question", "%s;\n", sql);
	for (;;) {
		peer_run(&m->peer,
			 "{ test -e %s/m.duckdb && flock "
			 "%s/m.duckdb.lock " DUCKDB
			 " -init /dev/null -list -noheader %s/m.duckdb; } "
			 "<question >answer 2>&1 || true",
			 m->folder, m->folder, m->folder);
		char *answer = acts_read_file(path);

		(void)snprintf(said, sizeof said, "%s", answer);
		free(answer);
		if (strcmp(said, wanted) == 0)
			return;
		stage_nap_until(stage, until_ms, "%s gives %s", sql, said);
	}
}

#define LIVING                                                         \
	"SELECT string_agg(note, '' ORDER BY id) FROM item WHERE NOT " \
	"_synod_deleted"

/* Paths are relative to a node's data directory, so with is_on_one_node the
 * file is on another host for two of them. */
static void open_mart(struct mart *m, bool is_on_one_node)
{
	peer_open(&m->peer, DUCKDB);
	rig_open(&m->rig, SIDE_SQLITE, SIDE_SQLITE);
	stage = &m->rig.stage;
	(void)snprintf(m->folder, sizeof m->folder, "%s/mart",
		       fleet_data(stage->fleet, 0));
	stage_wait_ready(stage);
	assert_int_equal(mkdir(m->folder, 0700), 0);
	link_once(&m->rig.a,
		  "CREATE TABLE item (id INTEGER PRIMARY KEY, note "
		  "TEXT); INSERT INTO item VALUES (1, 'a'), (2, 'b'), "
		  "(3, 'c')");
	stage_definef(stage,
		      "synod: 1\nconnections:\n%s  b: { type: duckdb, path: "
		      "%s/m.duckdb, every: %s, library: " LIBRARY " }\n"
		      "syncs:\n  pair: { from: a, to: b, tables: [item] }\n",
		      m->rig.a.yaml, is_on_one_node ? "mart" : m->folder,
		      is_on_one_node ? "200ms" : "1h");
	stage_wait_running(stage);
}

static void close_mart(struct mart *m)
{
	rig_finish(&m->rig);
	peer_close(&m->peer);
}

/* Neither a verification nor a repair waits for the hour of `every`. */
static void test_duckdb(void **state)
{
	struct mart m;

	open_mart(&m, false);
	verify(EQUAL);
	link_once(&m.rig.a, "INSERT INTO item VALUES (4, 'd')");
	run_in_mart(
		&m,
		"UPDATE item SET note = 'x' WHERE id = 1; DELETE FROM item "
		"WHERE id = 2; INSERT INTO item (id, note) VALUES (9, 'z'); "
		"SELECT 'done'",
		"done\n");

	verify(DIFFERENT);
	must_say("id=1,changed,note,");
	must_say("id=2,missing,");
	must_say("id=9,extra,");
	must_say("3 rows differ");
	repair();

	run_in_mart(&m, LIVING, "abcd\n");
	close_mart(&m);
}

static void move_capture(unsigned node)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	acts_move(stage, "a/capture", node);
	while (stage_owner(stage, "a/capture") != node)
		stage_nap_until(stage, until_ms, "the capture has not moved");
	stage_wait_running(stage);
}

static void test_duckdb_on_another_host(void **state)
{
	struct mart m;

	open_mart(&m, true);
	run_in_mart(&m, LIVING, "abc\n");
	move_capture(1);
	link_once(&m.rig.a,
		  "BEGIN IMMEDIATE; DROP TABLE item; CREATE TABLE item (id "
		  "INTEGER PRIMARY KEY, note TEXT); INSERT INTO item VALUES "
		  "(1, 'A'), (3, 'c'); COMMIT");
	stage_wait_logged(stage, "gap_left");
	stage_wait_running(stage);

	verify(FAILED);
	must_say("item");
	must_say("is not on this host");
	move_capture(0);
	verify(DIFFERENT);
	must_say("id=2,extra,");
	repair();

	run_in_mart(&m, LIVING, "Ac\n");
	close_mart(&m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_api_with_our_keys_as_ids),
		cmocka_unit_test(test_api_is_written_while_it_is_verified),
		cmocka_unit_test(test_api_keeps_records_without_our_key),
		cmocka_unit_test(test_api_in_both_directions),
		cmocka_unit_test(test_api_may_round_what_it_is_sent),
		cmocka_unit_test(test_write_only_api_is_not_verifiable),
		cmocka_unit_test(test_ldap),
		cmocka_unit_test(test_duckdb),
		cmocka_unit_test(test_duckdb_on_another_host),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
