/* Data directories are rolled back in place, as by disk snapshots, while the
 * databases go on. Each case has a two-way sync and a one-way sync from a to b,
 * and applications that write all the time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/api_rig.h"
#include "tests/e2e/lines_file.h"
#include "tests/e2e/refound_shop.h"

#define RECOVER SYNODD_PATH " --config n1.yaml --recover --yes"

/* -- snapshots ------------------------------------------------------------- */
/* Of running nodes, all at one moment. */
static void take_snapshots(struct shop *s)
{
	struct fleet *f = s->stage->fleet;
	char line[TEXT_MAX];

	for (unsigned i = 0; i < STAGE_NODES; i++)
		fleet_freeze(f, i);
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		(void)snprintf(line, sizeof line, "cp -a %s snapshot%u",
			       fleet_data(f, i), i);
		shop_expect(s, line, 0, "");
	}
	for (unsigned i = 0; i < STAGE_NODES; i++)
		fleet_thaw(f, i);
}

/* The identity file keeps its inode, as it does on a disk that is restored. */
static void roll_back(struct shop *s, unsigned node)
{
	const char *data = fleet_data(s->stage->fleet, node);
	char line[TEXT_MAX];

	fleet_kill(s->stage->fleet, node);
	(void)snprintf(line, sizeof line,
		       "find %s -type f ! -name identity -delete && "
		       "cp -a snapshot%u/. %s",
		       data, node, data);
	shop_expect(s, line, 0, "");
}

static void roll_back_all(struct shop *s)
{
	stage_kill_all(s->stage);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		roll_back(s, i);
}

/* -- the stop, and the way out --------------------------------------------- */
static void expect_stop(struct shop *s, const char *evidence)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (bool is_told = false; !is_told;) {
		const struct acts_said said = acts_synodctl(
			s->stage, SYNODCTL_PATH, "status -o json");

		is_told = strstr(said.text, "was rolled back") &&
			  strstr(said.text, evidence) &&
			  strstr(said.text, "synodctl cluster recover --yes");
		if (!is_told)
			stage_nap_until(s->stage, until_ms, "status: %s",
					said.text);
		free(said.text);
	}
}

static void recover_offline(struct shop *s)
{
	stage_kill_all(s->stage);
	shop_expect(s, RECOVER, 0, "only member");
	shop_count_until_healed(s);
	shop_expect_outage_kept(s);
	shop_finish(s);
}

/* As status prints it. The other nodes are stopped afterwards. The command is
 * refused while the task that detected the rollback moves to another node. */
static void run_remedy(struct shop *s)
{
	char line[TEXT_MAX];

	(void)snprintf(line, sizeof line,
		       "for try in $(seq 100); do " SYNODCTL_PATH
		       " cluster recover --yes --timeout 100s --endpoint %s "
		       ">answer 2>&1; code=$?; "
		       "grep -q 'nothing to recover' answer || break; "
		       "sleep 0.1; done; cat answer; exit $code",
		       fleet_url(s->stage->fleet, 0));
	shop_expect(s, line, 0, "only member");
	stage_wait_logged(s->stage, "is now the only member of a new cluster");
	for (unsigned i = 1; i < STAGE_NODES; i++)
		fleet_kill(s->stage->fleet, i);
}

static void recover(struct shop *s)
{
	run_remedy(s);
	shop_count_while_healing(s);
	shop_expect_outage_kept(s);
	shop_finish(s);
}

/* -- all nodes ------------------------------------------------------------- */
static void lose_history(enum side_kind a, enum side_kind b)
{
	struct shop s = {0};

	shop_open(&s, a, b);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	roll_back_all(&s);
	shop_write_without_a_cluster(&s);

	stage_start_all(s.stage);

	expect_stop(&s, "");
	recover(&s);
}

static void test_rollback_of_sqlite_and_postgres_is_noticed(void **state)
{
	lose_history(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_rollback_of_postgres_and_mariadb_nightly(void **state)
{
	lose_history(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_rollback_of_mariadb_and_sqlite_nightly(void **state)
{
	lose_history(SIDE_MARIADB, SIDE_SQLITE);
}

static int64_t highest_checkpoint(const struct side *postgres)
{
	return link_number_once(
		postgres, "SELECT max(applied_index) FROM synod.checkpoint");
}

/* The databases are away until the log is longer than the lost one, and the
 * nodes have started once more. */
static void test_a_log_that_has_grown_again_is_noticed(void **state)
{
	struct shop s = {0};
	char line[TEXT_MAX];

	shop_open(&s, SIDE_POSTGRES, SIDE_POSTGRES);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	roll_back_all(&s);
	shop_write_without_a_cluster(&s);
	const int64_t n =
		highest_checkpoint(&s.rig.a) + highest_checkpoint(&s.rig.b);

	rig_stop_postgres(&s.rig, 0);
	rig_stop_postgres(&s.rig, 1);
	stage_start_all(s.stage);
	stage_wait_ready(s.stage);
	stage_wait_logged(s.stage, "state=retrying");
	(void)snprintf(line, sizeof line,
		       "seq %lld | " SYNODCTL_PATH
		       " log append - --timeout 100s --endpoint %s",
		       (long long)n, fleet_url(s.stage->fleet, 0));
	shop_expect(&s, line, 0, "");
	stage_kill_all(s.stage);
	rig_start_postgres(&s.rig, 0);
	rig_start_postgres(&s.rig, 1);

	stage_start_all(s.stage);

	expect_stop(&s, "ahead of the change log");
	recover_offline(&s);
}

/* In the lost log every task had got another owner. */
static void test_epochs_of_a_lost_log_are_noticed_nightly(void **state)
{
	static const char *const tasks[] = {"a/capture", "b/capture",
					    "pair/a/apply", "pair/b/apply",
					    "copy/b/apply"};
	struct shop s = {0};

	shop_open(&s, SIDE_SQLITE, SIDE_POSTGRES);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	for (size_t i = 0; i < sizeof tasks / sizeof tasks[0]; i++)
		acts_move(s.stage, tasks[i],
			  (stage_owner(s.stage, tasks[i]) + 1) % STAGE_NODES);
	stage_wait_running(s.stage);
	roll_back_all(&s);
	shop_write_without_a_cluster(&s);

	stage_start_all(s.stage);

	expect_stop(&s, "newer");
	recover(&s);
}

/* -- other kinds than databases -------------------------------------------- */
/* PostgreSQL, and a connection "other" at that name in the fleet's folder. */
static void open_with(struct shop *s, const char *type, const char *sync)
{
	s->stage = &s->rig.stage;
	rig_open_program(&s->rig, SIDE_POSTGRES, SIDE_SQLITE, SYNODD_TESTING);
	link_once(&s->rig.a,
		  "CREATE TABLE lines (name text PRIMARY KEY, word text)");
	shop_expect(s, strcmp(type, "files") ? "touch other" : "mkdir other", 0,
		    "");
	stage_definef(s->stage,
		      "synod: 1\nconnections:\n%s"
		      "  other: { type: %s, path: %s/other }\n"
		      "syncs:\n  one: { %s }\n",
		      s->rig.a.yaml, type, fleet_dir(s->stage->fleet), sync);
	stage_wait_running(s->stage);
}

/* One row, whose word has so many bytes. */
static void drop_file(struct shop *s, const char *name, int n_bytes)
{
	char line[TEXT_MAX];

	(void)snprintf(line, sizeof line,
		       "printf 'name,word\\n%s,w%%0%dd\\n' 0 >file && "
		       "mv file other/%s.csv",
		       name, n_bytes - 1, name);
	shop_expect(s, line, 0, "");
}

static void wait_captured(struct shop *s, int64_t n)
{
	acts_wait_metric_from(s->stage,
			      "synod_capture_events_total{side=\"other\"}", n);
}

/* A folder cannot be compared. It is read while the target is away, so before
 * anybody can notice the rollback. */
static void test_files_read_before_the_stop_arrive(void **state)
{
	enum { SMALL = 10, LARGE = 1500000 };
	const char *sum = "SELECT coalesce(sum(length(word)), 0) FROM lines";
	struct shop s = {0};

	open_with(&s, "files",
		  "from: other, to: a, tables: [{ other: '*.csv', a: lines }]");
	take_snapshots(&s);
	drop_file(&s, "first", SMALL);
	acts_wait_number(s.stage, &s.rig.a, sum, SMALL);
	roll_back_all(&s);
	rig_stop_postgres(&s.rig, 0);
	drop_file(&s, "second", SMALL);
	stage_start_all(s.stage);
	wait_captured(&s, 2);
	drop_file(&s, "third", LARGE);
	wait_captured(&s, 3);
	rig_start_postgres(&s.rig, 0);
	expect_stop(&s, "ahead of the change log");

	run_remedy(&s);

	drop_file(&s, "fourth", SMALL);
	acts_wait_number(s.stage, &s.rig.a, sum, 3 * SMALL + LARGE);
	rig_close(&s.rig);
}

/* The recovery fails at its last step, for a folder has the name of a file that
 * it writes. With the old log put back, the directory is as after a crash
 * between the commit of the new state and the first entry of the new log. */
static void interrupt_recovery(struct shop *s)
{
	const char *data = fleet_data(s->stage->fleet, 0);
	char line[TEXT_MAX];

	(void)snprintf(
		line, sizeof line,
		"d=%s && cp -a $d/log old_log && mkdir $d/identity.new && "
		"! " RECOVER " && rmdir $d/identity.new && "
		"rm -r $d/log && mv old_log $d/log",
		data);
	shop_expect(s, line, 0, "identity");
}

static void test_an_interrupted_recovery_loses_no_file(void **state)
{
	enum { SMALL = 10, LARGE = 1500000 };
	const char *sum = "SELECT coalesce(sum(length(word)), 0) FROM lines";
	struct shop s = {0};

	open_with(&s, "files",
		  "from: other, to: a, tables: [{ other: '*.csv', a: lines }]");
	rig_stop_postgres(&s.rig, 0);
	drop_file(&s, "first", SMALL);
	drop_file(&s, "second", LARGE);
	wait_captured(&s, 2);
	shop_expect_of_cli(&s, "log append captured", "");
	stage_wait_ready(s.stage);
	stage_kill_all(s.stage);
	shop_expect(&s, "rm -f other/*.csv", 0, "");
	interrupt_recovery(&s);

	shop_expect(&s, RECOVER " && " RECOVER, 0, "only member");

	rig_start_postgres(&s.rig, 0);
	stage_start(s.stage, 0);
	acts_wait_number(s.stage, &s.rig.a, sum, SMALL + LARGE);
	rig_close(&s.rig);
}

/* Only the source can tell. Going on would give new changes old message ids. */
static void test_a_target_without_checkpoint_gets_no_old_ids(void **state)
{
	struct shop s = {0};
	const char *confirmed = "SELECT confirmed_flush_lsn - '0/0' FROM "
				"pg_replication_slots";

	open_with(&s, "lines", "from: a, to: other, tables: [lines]");
	take_snapshots(&s);
	link_once(&s.rig.a, "INSERT INTO lines VALUES ('lost', 'history')");
	const uint64_t index = lines_wait(s.stage, "other", "\"lost\"").index;
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t lsn = link_number_once(
		&s.rig.a, "SELECT pg_current_wal_lsn() - '0/0'");

	link_once(&s.rig.a, "INSERT INTO lines VALUES ('more', 'history')");
	while (link_number_once(&s.rig.a, confirmed) < lsn)
		stage_nap_until(s.stage, until_ms, "the slot does not move");
	roll_back_all(&s);
	link_once(&s.rig.a, "INSERT INTO lines VALUES ('new', 'history')");
	stage_start_all(s.stage);
	expect_stop(&s, "slot");

	run_remedy(&s);

	assert_true(lines_wait(s.stage, "other", "\"new\"").index >
		    1000 * index);
	rig_close(&s.rig);
}

/* -- an API as the only target --------------------------------------------- */
#define CHANGES                                                               \
	"changes: { call: 'GET /api/item?since={since}&after={page}', next: " \
	"next }"
#define FIND "find: 'GET /api/item/find?field=ref&value={key}'"

static void define_api(struct api_rig *r, const char *lookup)
{
	stage_definef(
		r->stage,
		"synod: 1\nconnections:\n%s"
		"  api: { type: http, url: 'http://127.0.0.1:%u', "
		"auth: { bearer: secret://token }, tables: { item: { "
		"version: version, changed: updated_at, rows: rows, "
		"fields: { ref: text, title: text, note: text, "
		"qty: int64, body: text }, key: { field: ref }, "
		"create: { call: POST /api/item, once: Idempotency-Key }, "
		"get: 'GET /api/item/{id}', update: 'PATCH /api/item/{id}', "
		"delete: 'DELETE /api/item/{id}', %s } } }\n"
		"syncs:\n  one: { from: a, to: api, tables: [item] }\n",
		r->rig.a.yaml, mock_port(r->mock), lookup);
	stage_wait_running(r->stage);
}

/* No system shows the rollback, and the source is read again. In the lost
 * history records were created, and one was deleted and created again. */
static void create_again(const char *lookup)
{
	enum { N = 12 };
	struct api_rig r;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	struct shop s = {.stage = r.stage};

	define_api(&r, lookup);
	api_rig_insert(&r, 0, N);
	api_rig_wait_equal(&r);
	take_snapshots(&s);
	link_must(r.link, "DELETE FROM item WHERE ref = 'k0'");
	api_rig_insert(&r, N, N);
	api_rig_wait_equal(&r);
	api_rig_insert(&r, 0, 1);
	api_rig_wait_equal(&r);
	roll_back_all(&s);
	link_must(r.link, "DELETE FROM item WHERE ref = 'k13'");
	api_rig_insert(&r, 2 * N, N);

	stage_start_all(r.stage);

	api_rig_wait_equal(&r);
	assert_int_equal(mock_count(r.mock, "item"), 3 * N - 1);
	api_rig_finish(&r);
}

static void test_an_api_with_a_listing_gets_no_duplicates(void **state)
{
	create_again(CHANGES);
}

static void test_an_api_with_a_search_gets_no_duplicates(void **state)
{
	create_again(FIND);
}

/* -- one of three ---------------------------------------------------------- */
/* The leader stays, and believes that the node has what it had acknowledged.
 * Afterwards that node is needed for every commit. */
static void test_one_node_that_was_rolled_back_catches_up(void **state)
{
	struct shop s = {0};

	shop_open(&s, SIDE_SQLITE, SIDE_SQLITE);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	const unsigned leader = stage_leader(s.stage);
	const unsigned node = (leader + 1) % STAGE_NODES;

	roll_back(&s, node);
	stage_start(s.stage, node);
	stage_wait_ready(s.stage);
	fleet_kill(s.stage->fleet, leader);
	shop_count(&s, &s.rig.a);
	shop_count(&s, &s.rig.b);

	rig_settle(&s.rig);
	rig_wait_equal(&s.rig, SALES);
	assert_int_equal(shop_number_of(&s, COUNTED), s.n_counted);
	assert_false(stage_log_says(s.stage, node, "was rolled back"));
	const struct acts_said said =
		acts_synodctl(s.stage, SYNODCTL_PATH, "cluster recover --yes");

	assert_int_not_equal(said.code, 0);
	free(said.text);
	stage_start(s.stage, leader);
	shop_finish(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_rollback_of_sqlite_and_postgres_is_noticed),
		cmocka_unit_test(test_rollback_of_postgres_and_mariadb_nightly),
		cmocka_unit_test(test_rollback_of_mariadb_and_sqlite_nightly),
		cmocka_unit_test(test_a_log_that_has_grown_again_is_noticed),
		cmocka_unit_test(test_epochs_of_a_lost_log_are_noticed_nightly),
		cmocka_unit_test(test_files_read_before_the_stop_arrive),
		cmocka_unit_test(test_an_interrupted_recovery_loses_no_file),
		cmocka_unit_test(
			test_a_target_without_checkpoint_gets_no_old_ids),
		cmocka_unit_test(test_an_api_with_a_listing_gets_no_duplicates),
		cmocka_unit_test(test_an_api_with_a_search_gets_no_duplicates),
		cmocka_unit_test(test_one_node_that_was_rolled_back_catches_up),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	if (!getenv("SYNOD_TEST"))
		cmocka_set_skip_filter("*_nightly");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
