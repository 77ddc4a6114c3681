/* A new cluster from an older state of an old one: all nodes are lost and a
 * backup is restored, or a majority is and a survivor that lags is recovered.
 * The applications write all the time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum { TEXT_MAX = 1024, PER_SECOND = 20, OUTAGE_WRITES = 5, CHURN_KEYS = 2000 };

/* What becomes of the rows. "Lost": the old cluster has read it, and died
 * before it wrote it. The others happen while no cluster runs. */
enum {
	UNTOUCHED = 1,
	BY_A,
	BY_B,
	IN_TURNS, /* by a with the old cluster, then by b */
	BY_BOTH,  /* the same column; b is later */
	MERGED,   /* another column each */
	COUNTED,  /* on both sides, in all phases */
	TIED,     /* counted once on each side, so they are equal */
	GONE_AT_A,
	GONE_AT_B,
	GONE_EARLY, /* with the old cluster */
	LOST_AT_A,
	LOST_AT_B,
	LOST_GONE_AT_A,
	LOST_GONE_AT_B,
	KNOWN_ROWS = LOST_GONE_AT_B,
	NEW_AT_A = 101,
	NEW_AT_B,
	LOST_NEW,
	NEW_AND_GONE, /* made with the old cluster */
};

#define SLOW "raft: { election: 1s }\n"
#define KEYED "encryption: { command: \"printf %064d 7\" }\n"
#define SALES "SELECT id, n, note, other FROM sale ORDER BY id"
#define ITEMS "SELECT id, uid FROM item ORDER BY id"
#define OFFERS "SELECT id, note FROM offer ORDER BY id"

struct shop {
	struct rig rig;
	struct stage *stage;
	struct load *writers[2];
	int64_t n_counted;
	bool is_encrypted;
	bool churns; /* the writers change few rows, and do not append */
	const char *sale_words; /* more of them for that table */
};

/* -- programs -------------------------------------------------------------- */
/* In the folder of the fleet; the caller frees the text. */
static struct acts_said shell(struct shop *s, const char *words)
{
	char line[2 * TEXT_MAX], out[FLEET_PATH_MAX + 16];
	const char *const argv[] = {"/bin/sh", "-c", line, NULL};
	const struct process_spec spec = {.argv = argv,
					  .log_path = "/dev/null"};
	const char *dir = fleet_dir(s->stage->fleet);
	struct process p = {0};
	struct err e = {0};
	int status;

	(void)snprintf(out, sizeof out, "%s/said", dir);
	(void)snprintf(line, sizeof line, "cd %s && (%s) >said 2>&1", dir,
		       words);
	if (process_start(&p, &spec, &e) ||
	    process_wait(&p, STAGE_WAIT_MS, &status))
		stage_fail(s->stage, "%s: %s", words, e.text);
	return (struct acts_said){WIFEXITED(status) ? WEXITSTATUS(status) : -1,
				  acts_read_file(out)};
}

static void expect(struct shop *s, const char *words, int code,
		   const char *text)
{
	const struct acts_said said = shell(s, words);

	if (said.code != code || !strstr(said.text, text))
		stage_fail(s->stage, "%s: exit %d: %s", words, said.code,
			   said.text);
	free(said.text);
}

static void expect_of_cli(struct shop *s, const char *words, const char *text)
{
	char line[TEXT_MAX];

	(void)snprintf(line, sizeof line,
		       SYNODCTL_PATH " %s --timeout 100s --endpoint %s", words,
		       fleet_url(s->stage->fleet, 0));
	expect(s, line, 0, text);
}

static void lose_disk(struct shop *s, unsigned node)
{
	char line[TEXT_MAX];

	fleet_kill(s->stage->fleet, node);
	(void)snprintf(line, sizeof line, "rm -r %s",
		       fleet_data(s->stage->fleet, node));
	expect(s, line, 0, "");
}

/* -- the applications ------------------------------------------------------ */
static void set_note(const struct side *side, int id, const char *note)
{
	link_oncef(side, "UPDATE sale SET note = '%s' WHERE id = %d", note, id);
}

static void add_sale(const struct side *side, int id)
{
	link_oncef(side, "INSERT INTO sale VALUES (%d, 0, 'new', 'old')", id);
}

static void drop_sale(const struct side *side, int id)
{
	link_oncef(side, "DELETE FROM sale WHERE id = %d", id);
}

static void count(struct shop *s, const struct side *side)
{
	link_oncef(side, "UPDATE sale SET n = n + 1 WHERE id = %d", COUNTED);
	s->n_counted++;
}

static void start_churning(struct shop *s)
{
	for (unsigned i = 0; i < 2; i++)
		s->writers[i] = load_start(
			&(struct load_spec){.side = i ? &s->rig.b : &s->rig.a,
					    .table = "item",
					    .kind = LOAD_CHURN,
					    .prefix = i ? "b" : "a",
					    .n_keys = CHURN_KEYS,
					    .per_second = PER_SECOND,
					    .seed = rig_seed() + i});
}

static void open_shop(struct shop *s, enum side_kind a, enum side_kind b)
{
	struct rig *r = &s->rig;
	char lines[TEXT_MAX];

	s->stage = &r->stage;
	rig_open_with(r, a, b, s->is_encrypted ? SLOW KEYED : SLOW);
	rig_run_both(r, "CREATE TABLE sale (id bigint PRIMARY KEY, n bigint, "
			"note text, other text)");
	rig_run_both(r,
		     "CREATE TABLE offer (id bigint PRIMARY KEY, note text)");
	rig_create_table(r, "item");
	link_want_whole_rows(&r->a, "sale");
	link_want_whole_rows(&r->b, "sale");
	for (int id = UNTOUCHED; id <= KNOWN_ROWS; id++)
		link_oncef(&r->a,
			   "INSERT INTO sale VALUES (%d, 0, 'old', 'old')", id);
	link_once(&r->a, "INSERT INTO offer VALUES (1, 'old'), (2, 'old')");
	(void)snprintf(
		lines, sizeof lines,
		"    between: [a, b]\n"
		"    tables: [item, { table: sale, %s conflicts: { fields: "
		"{ n: { merge: add-deltas } } } }]\n"
		"  copy:\n    from: a\n    to: b\n    tables: [offer]\n",
		s->sale_words ? s->sale_words : "");
	rig_sync(r, lines);
	rig_wait_equal(r, SALES);
	rig_wait_equal(r, OFFERS);
	if (s->churns)
		start_churning(s);
	else
		rig_start_appending(r, PER_SECOND, s->writers);
}

/* The old cluster delivers these; a binlog tells them once more. */
static void write_with_the_old_cluster(struct shop *s)
{
	struct rig *r = &s->rig;

	set_note(&r->a, IN_TURNS, "a");
	drop_sale(&r->b, GONE_EARLY);
	add_sale(&r->a, NEW_AND_GONE);
	for (int i = 0; i < 3; i++) {
		count(s, &r->a);
		count(s, &r->b);
	}
	link_once(&r->a, "INSERT INTO offer VALUES (3, 'old')");
	rig_settle(r);
	rig_wait_equal(r, SALES);
}

/* The sources are told to forget these, some time after they were read. */
static void write_what_is_lost(struct shop *s)
{
	struct rig *r = &s->rig;

	acts_pause(s->stage, "pair", "", true);
	acts_wait_view(s->stage, &(struct acts_view){"pair", "paused", "", ""});
	set_note(&r->a, LOST_AT_A, "a");
	set_note(&r->b, LOST_AT_B, "b");
	drop_sale(&r->a, LOST_GONE_AT_A);
	drop_sale(&r->b, LOST_GONE_AT_B);
	add_sale(&r->b, LOST_NEW);
	load_await(s->writers, 2,
		   load_confirmed(s->writers[0]) + 2 * PER_SECOND);
}

static void write_without_a_cluster(struct shop *s)
{
	struct rig *r = &s->rig;

	set_note(&r->a, BY_A, "a");
	set_note(&r->b, BY_B, "b");
	set_note(&r->b, IN_TURNS, "b");
	set_note(&r->a, BY_BOTH, "a");
	set_note(&r->a, MERGED, "a");
	link_oncef(&r->b, "UPDATE sale SET other = 'b' WHERE id = %d", MERGED);
	count(s, &r->a);
	count(s, &r->b);
	count(s, &r->b);
	link_oncef(&r->a, "UPDATE sale SET n = n + 1 WHERE id = %d", TIED);
	link_oncef(&r->b, "UPDATE sale SET n = n + 1 WHERE id = %d", TIED);
	drop_sale(&r->a, GONE_AT_A);
	drop_sale(&r->b, GONE_AT_B);
	drop_sale(&r->b, NEW_AND_GONE);
	add_sale(&r->a, NEW_AT_A);
	add_sale(&r->b, NEW_AT_B);
	link_once(&r->a, "DELETE FROM offer WHERE id IN (1, 3)");
	link_once(&r->a, "UPDATE offer SET note = 'a'");
	/* MariaDB tells the time in whole seconds. */
	load_await(s->writers, 2,
		   load_confirmed(s->writers[0]) +
			   (r->my_servers[0] || r->my_servers[1]
				    ? 2 * PER_SECOND
				    : OUTAGE_WRITES));
	set_note(&r->b, BY_BOTH, "b");
}

/* -- the outcome ----------------------------------------------------------- */
static int count_healed(struct shop *s)
{
	char *log = acts_read_file(fleet_log(s->stage->fleet, 0));
	const char *from = log;
	int n = 0;

	for (const char *at = log; (at = strstr(at, "event=start ")); at++)
		from = at;
	for (; (from = strstr(from, "event=gap_healed")); from++)
		n++;
	free(log);
	return n;
}

static void count_until_healed(struct shop *s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	Synod__Admin__Response *status;
	struct err e = {0};

	stage_start(s->stage, 0);
	while (fleet_status(s->stage->fleet, 0, &status, &e))
		stage_nap_until(s->stage, until_ms, "%s", e.text);
	answer_free(status);
	while (count_healed(s) < 2) {
		count(s, &s->rig.a);
		count(s, &s->rig.b);
		stage_nap_until(s->stage, until_ms, "the sides do not heal");
	}
	rig_settle(&s->rig);
	rig_wait_equal(&s->rig, SALES);
}

static void expect_note(struct shop *s, int id, const char *note)
{
	char sql[TEXT_MAX];

	(void)snprintf(
		sql, sizeof sql,
		"SELECT count(*) FROM sale WHERE id = %d AND note LIKE '%s'",
		id, note ? note : "%");
	if (link_number_once(&s->rig.a, sql) != (note != NULL))
		stage_fail(s->stage, "row %d is not %s", id,
			   note ? note : "gone");
}

static int64_t number_of(struct shop *s, int id)
{
	char sql[TEXT_MAX];

	(void)snprintf(sql, sizeof sql, "SELECT n FROM sale WHERE id = %d", id);
	return link_number_once(&s->rig.a, sql);
}

static void expect_outage_kept(struct shop *s)
{
	expect_note(s, UNTOUCHED, "old");
	expect_note(s, BY_A, "a");
	expect_note(s, BY_B, "b");
	expect_note(s, IN_TURNS, "b");
	expect_note(s, BY_BOTH, "b");
	expect_note(s, MERGED, "a");
	assert_int_equal(link_number_once(&s->rig.a,
					  "SELECT count(*) FROM sale "
					  "WHERE other = 'b'"),
			 1);
	assert_int_equal(number_of(s, COUNTED), s->n_counted);
	assert_int_equal(number_of(s, TIED), 2);
	expect_note(s, GONE_AT_A, NULL);
	expect_note(s, GONE_AT_B, NULL);
	expect_note(s, GONE_EARLY, NULL);
	expect_note(s, NEW_AND_GONE, NULL);
	expect_note(s, NEW_AT_A, "new");
	expect_note(s, NEW_AT_B, "new");
	expect_of_cli(s, "conflict list --all --rule kept", "sale");
	expect_of_cli(s, "gap list", "healed");
	expect_of_cli(s, "conflict list --all --kind update_update", "sale");
}

static void expect_lost_kept(struct shop *s)
{
	expect_note(s, LOST_AT_A, "a");
	expect_note(s, LOST_AT_B, "b");
	expect_note(s, LOST_GONE_AT_A, NULL);
	expect_note(s, LOST_GONE_AT_B, NULL);
	expect_note(s, LOST_NEW, "new");
}

static void finish_shop(struct shop *s)
{
	struct rig *r = &s->rig;
	struct err e = {0};

	load_stop(s->writers, 2);
	const uint64_t n_written =
		load_confirmed(s->writers[0]) + load_confirmed(s->writers[1]);

	rig_end_equal(r, ITEMS);
	rig_wait_equal(r, OFFERS);
	if (!s->churns)
		assert_int_equal(
			link_number_once(&r->a,
					 "SELECT count(*) FROM item WHERE uid "
					 "NOT LIKE 'settle%'"),
			n_written);
	if (r->servers[0])
		assert_int_equal(
			link_number_once(
				&r->a,
				"SELECT count(*) FROM pg_replication_slots"),
			1);
	acts_wait_letters(s->stage, 0);
	if (fleet_check_alive(s->stage->fleet, &e))
		stage_fail(s->stage, "%s", e.text);
	load_free(s->writers, 2);
	rig_close(r);
}

/* -- all nodes are lost ---------------------------------------------------- */
static void restore(struct shop *s)
{
	lose_disk(s, 0);
	expect(s, SYNODD_PATH " --config n1.yaml --restore backup", 0,
	       "only member");
	count_until_healed(s);
}

static void lose_all(struct shop *s, enum side_kind a, enum side_kind b)
{
	open_shop(s, a, b);
	expect_of_cli(s, "backup create backup", "");
	write_with_the_old_cluster(s);
	write_what_is_lost(s);
	stage_kill_all(s->stage);
	write_without_a_cluster(s);

	restore(s);

	expect_outage_kept(s);
	expect_lost_kept(s);
}

static void test_a_backup_is_restored_twice_nightly(void **state)
{
	struct shop s = {0};

	lose_all(&s, SIDE_POSTGRES, SIDE_POSTGRES);
	fleet_kill(s.stage->fleet, 0);
	set_note(&s.rig.b, BY_A, "b");
	drop_sale(&s.rig.a, NEW_AT_B);

	restore(&s);

	expect_note(&s, BY_A, "b");
	expect_note(&s, NEW_AT_B, NULL);
	assert_int_equal(number_of(&s, COUNTED), s.n_counted);
	finish_shop(&s);
}

static void test_a_binlog_counts_nothing_twice_nightly(void **state)
{
	struct shop s = {.is_encrypted = true};

	lose_all(&s, SIDE_MARIADB, SIDE_SQLITE);
	finish_shop(&s);
}

static void test_rows_that_change_all_the_time_end_equal_nightly(void **state)
{
	struct shop s = {.churns = true};

	lose_all(&s, SIDE_SQLITE, SIDE_POSTGRES);
	finish_shop(&s);
}

/* Who holds which row is found anew. */
static void test_a_side_that_holds_a_part_is_restored_nightly(void **state)
{
	struct shop s = {.sale_words = "holds: { b: other <> 'away' },"};

	lose_all(&s, SIDE_POSTGRES, SIDE_SQLITE);

	link_oncef(&s.rig.a,
		   "UPDATE sale SET other = 'away' WHERE id IN (%d, %d)",
		   UNTOUCHED, LOST_NEW);
	acts_wait_number(
		s.stage, &s.rig.b, "SELECT count(*) FROM sale",
		link_number_once(&s.rig.a, "SELECT count(*) - 2 FROM sale"));
	finish_shop(&s);
}

/* Two of its nodes only stood still, and are a majority when they wake. */
static void test_an_old_cluster_writes_no_more_nightly(void **state)
{
	struct shop s = {0};

	open_shop(&s, SIDE_POSTGRES, SIDE_POSTGRES);
	expect_of_cli(&s, "backup create backup", "");
	write_with_the_old_cluster(&s);
	fleet_kill(s.stage->fleet, 0);
	fleet_freeze(s.stage->fleet, 1);
	fleet_freeze(s.stage->fleet, 2);
	write_without_a_cluster(&s);
	restore(&s);

	fleet_thaw(s.stage->fleet, 1);
	fleet_thaw(s.stage->fleet, 2);
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	while (!stage_log_says(s.stage, 1, "by a newer epoch") &&
	       !stage_log_says(s.stage, 2, "by a newer epoch")) {
		count(&s, &s.rig.a);
		count(&s, &s.rig.b);
		stage_nap_until(s.stage, until_ms, "nobody is fenced");
	}
	rig_settle(&s.rig);
	rig_wait_equal(&s.rig, SALES);

	expect_outage_kept(&s);
	fleet_kill(s.stage->fleet, 1);
	fleet_kill(s.stage->fleet, 2);
	finish_shop(&s);
}

/* -- a majority is lost ---------------------------------------------------- */
#define RECOVER SYNODD_PATH " --config n1.yaml --recover"

static void expect_locked_out(struct shop *s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	stage_start(s->stage, 1);
	while (!stage_log_says(s->stage, 1, "another cluster"))
		stage_nap_until(s->stage, until_ms, "n2 is not told why");
	fleet_kill(s->stage->fleet, 1);
}

/* The newcomer gets an image: the log does not begin at 1. */
static void grow(struct shop *s)
{
	char line[TEXT_MAX];

	stage_start(s->stage, 2);
	(void)snprintf(line, sizeof line,
		       SYNODCTL_PATH " node add n3 $(sed -n 's/^  n3: //p' "
				     "n3.yaml) --timeout 100s --endpoint %s",
		       fleet_url(s->stage->fleet, 0));
	expect(s, line, 0, "");
	acts_move(s->stage, "pair/a/apply", 2);
	count(s, &s->rig.b);
	rig_settle(&s->rig);
	assert_int_equal(number_of(s, COUNTED), s->n_counted);
}

static void recover(struct shop *s)
{
	char line[TEXT_MAX];

	expect(s, SYNODD_PATH " --config n3.yaml --recover --yes", EX_CONFIG,
	       "holds no cluster");
	expect(s, RECOVER, 0, "last index");
	/* As a call leaves it that is killed. */
	(void)snprintf(line, sizeof line,
		       "touch %s/refounding && " SYNODD_PATH
		       " --config n1.yaml",
		       fleet_data(s->stage->fleet, 0));
	expect(s, line, EX_CONFIG, "half way");
	expect(s,
	       "for t in 01 02 03 05 08 13 21; do timeout -s KILL 0.$t " RECOVER
	       " --yes; done; " RECOVER " --yes",
	       0, "only member");
	expect(s, RECOVER " --yes", 0, "only member");
	count_until_healed(s);
	expect(s, RECOVER " --yes", EX_UNAVAILABLE, "in use");
}

static void test_a_survivor_that_lags_is_recovered(void **state)
{
	struct shop s = {0};

	open_shop(&s, SIDE_POSTGRES, SIDE_SQLITE);
	fleet_kill(s.stage->fleet, 0);
	write_with_the_old_cluster(&s);
	fleet_kill(s.stage->fleet, 1);
	lose_disk(&s, 2);
	write_without_a_cluster(&s);

	recover(&s);

	expect_outage_kept(&s);
	expect_locked_out(&s);
	grow(&s);
	finish_shop(&s);
}

static void test_what_waits_in_the_log_is_recovered_nightly(void **state)
{
	struct shop s = {0};

	open_shop(&s, SIDE_POSTGRES, SIDE_POSTGRES);
	write_with_the_old_cluster(&s);
	write_what_is_lost(&s);
	stage_wait_ready(s.stage);
	stage_kill_all(s.stage);
	write_without_a_cluster(&s);

	expect(&s, RECOVER " --yes", 0, "only member");
	stage_start(s.stage, 0);
	stage_wait_logged(s.stage, "gap_left");
	acts_pause(s.stage, "pair", "", false);
	fleet_kill(s.stage->fleet, 0);
	count_until_healed(&s);

	expect_outage_kept(&s);
	expect_lost_kept(&s);
	finish_shop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_backup_is_restored_twice_nightly),
		cmocka_unit_test(test_a_binlog_counts_nothing_twice_nightly),
		cmocka_unit_test(test_an_old_cluster_writes_no_more_nightly),
		cmocka_unit_test(
			test_a_side_that_holds_a_part_is_restored_nightly),
		cmocka_unit_test(
			test_rows_that_change_all_the_time_end_equal_nightly),
		cmocka_unit_test(test_a_survivor_that_lags_is_recovered),
		cmocka_unit_test(
			test_what_waits_in_the_log_is_recovered_nightly),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	if (!getenv("SYNOD_TEST"))
		cmocka_set_skip_filter("*_nightly");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
