/* A hub on PostgreSQL and tills on SQLite, each with its own sales and the
 * whole price list. All write; sales change hands; tills are away, set up anew
 * and restored; nodes are killed. At the end each has exactly its part of what
 * the hub has. SYNOD_TILLS: how many. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "cluster/core/control/control.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { TILLS = 10, PRICES = 40, WRITES = 12, SQL_MAX = 1024, QUIET_MS = 1500 };
enum { LINES = 2000 };

#define TABLES                                                             \
	"CREATE TABLE sale (id text PRIMARY KEY, till bigint NOT NULL, n " \
	"bigint); CREATE TABLE price (id bigint PRIMARY KEY, cents bigint)"

struct till {
	struct side side;
	char dir[FLEET_PATH_MAX + 16];
	bool is_away;
};

struct shop {
	struct rig rig;
	struct side_link *hub;
	struct till *tills; /* by number, from 1 */
	unsigned n;
	unsigned chunk; /* of the load of sales; 0: as usual */
	struct rng rng;
	int64_t n_sales; /* that nobody deletes */
	int64_t n_voids; /* that somebody may */
};

/* -- the applications ------------------------------------------------------ */
/* At a till; 0: at the hub. */
__attribute__((format(printf, 3, 4))) static void
run(struct shop *s, unsigned at, const char *fmt, ...)
{
	char sql[SQL_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(sql, sizeof sql, fmt, args);
	va_end(args);
	if (at)
		link_once(&s->tills[at].side, sql);
	else
		link_must(s->hub, sql);
}

static unsigned draw(struct shop *s, unsigned n)
{
	return (unsigned)rng_below(&s->rng, n);
}

static void write_one(struct shop *s, unsigned at)
{
	const unsigned owner = at ? at : 1 + draw(s, s->n);
	char some[128];

	(void)snprintf(some, sizeof some,
		       "(SELECT id FROM sale WHERE till = %u ORDER BY id DESC "
		       "LIMIT 1 OFFSET %u)",
		       owner, draw(s, 3));
	switch (draw(s, 8)) {
	case 0:
		run(s, at, "INSERT INTO sale VALUES ('void-%lld', %u, 0)",
		    (long long)++s->n_voids, owner);
		break;
	case 1:
		run(s, at,
		    "DELETE FROM sale WHERE id = %s AND id LIKE 'void%%'",
		    some);
		break;
	case 2:
		run(s, at, "UPDATE sale SET till = %u WHERE id = %s",
		    1 + draw(s, s->n), some);
		break;
	case 3:
	case 4:
		run(s, at, "UPDATE sale SET n = n + 1 WHERE id = %s", some);
		break;
	default:
		run(s, at, "INSERT INTO sale VALUES ('sale-%lld', %u, 0)",
		    (long long)++s->n_sales, owner);
	}
}

static void trade(struct shop *s)
{
	for (unsigned i = 0; i < WRITES * s->n; i++) {
		const unsigned at = i % 4 ? 1 + draw(s, s->n) : 0;

		if (!s->tills[at].is_away)
			write_one(s, at);
	}
	run(s, 0, "UPDATE price SET cents = cents + 1 WHERE id %% 7 = %u",
	    draw(s, 7));
}

/* -- what must hold -------------------------------------------------------- */
static void wait_part(struct shop *s, unsigned at)
{
	const struct side *till = &s->tills[at].side;
	char sql[SQL_MAX];

	/* The hub answers with the till's part, the till with all it has. */
	(void)snprintf(sql, sizeof sql,
		       "SELECT id, till, n FROM sale WHERE till = %u OR NOT "
		       "EXISTS (SELECT 1 FROM is_hub) ORDER BY id",
		       at);
	stage_wait_equal(&s->rig.stage, &s->rig.a, till, sql);
	stage_wait_equal(&s->rig.stage, &s->rig.a, till,
			 "SELECT id, cents FROM price ORDER BY id");
}

static void wait_parts(struct shop *s)
{
	for (unsigned at = 1; at <= s->n; at++)
		if (!s->tills[at].is_away)
			wait_part(s, at);
}

struct tally {
	uint64_t n_open, n_conflicts;
	int64_t written;        /* another one when a sale of the hub was */
	uint64_t applied_least; /* of the checkpoints that the cluster knows */
};

static struct tally take_tally(struct shop *s)
{
	Synod__Admin__OverviewRequest body;
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;
	struct tally t = {
		.written = link_number(
			s->hub, "SELECT sum(xmin::text::bigint) FROM sale")};

	synod__admin__overview_request__init(&body);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_OVERVIEW;
	question.overview = &body;
	Synod__Admin__Response *answer = stage_ask(&s->rig.stage, &question);
	t.applied_least = UINT64_MAX;
	for (size_t i = 0; i < answer->overview->n_tasks; i++) {
		const Synod__Admin__TaskInfo *task = answer->overview->tasks[i];

		if (task->sync[0] && task->applied_index < t.applied_least)
			t.applied_least = task->applied_index;
	}
	for (size_t i = 0; i < answer->overview->n_syncs; i++) {
		t.n_open += answer->overview->syncs[i]->conflicts_open;
		t.n_conflicts += answer->overview->syncs[i]->conflicts;
	}
	answer_free(answer);
	return t;
}

/* All are right, and no row of the hub is written for a while. */
static struct tally wait_rest(struct shop *s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct tally was, now = take_tally(s);

	do {
		if (stage_now_ms() > until_ms)
			stage_fail(&s->rig.stage, "rows never come to rest");
		was = now;
		wait_parts(s);
		stage_nap_ms(QUIET_MS);
		now = take_tally(s);
	} while (now.written != was.written ||
		 now.n_conflicts != was.n_conflicts);
	wait_parts(s);
	return now;
}

/* -- what befalls a till --------------------------------------------------- */
static void move(const char *from, const char *to)
{
	assert_int_equal(rename(from, to), 0);
}

static void set_away(struct shop *s, unsigned at, bool is_away)
{
	struct till *t = &s->tills[at];
	char gone[sizeof t->dir + 8];

	(void)snprintf(gone, sizeof gone, "%s.away", t->dir);
	move(is_away ? t->dir : gone, is_away ? gone : t->dir);
	t->is_away = is_away;
}

static void make_tables(struct shop *s, unsigned at)
{
	run(s, at,
	    "PRAGMA journal_mode = wal; " TABLES
	    "; CREATE TABLE is_hub (x bigint)");
}

/* What it sold has arrived; then its files go. */
static void wipe(struct shop *s, unsigned at)
{
	static const char *const ends[] = {"", "-wal", "-shm"};
	char path[SQL_MAX];

	wait_part(s, at);
	for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
		(void)snprintf(path, sizeof path, "%s%s",
			       s->tills[at].side.where, ends[i]);
		(void)unlink(path);
	}
}

static void restore(struct shop *s, unsigned at)
{
	char backup[SQL_MAX];

	wipe(s, at);
	(void)snprintf(backup, sizeof backup, "%s/backup", s->tills[at].dir);
	move(backup, s->tills[at].side.where);
}

static void kill_owner(struct shop *s, const char *task)
{
	const unsigned node = stage_owner(&s->rig.stage, task);
	struct err e = {0};

	fleet_kill(s->rig.stage.fleet, node);
	trade(s);
	if (fleet_start(s->rig.stage.fleet, node, &e))
		stage_fail(&s->rig.stage, "%s", e.text);
}

/* -- the whole ------------------------------------------------------------- */
static void define_with(struct shop *s, const char *holds, const char *more)
{
	char text[4 * SQL_MAX], initial[48] = "";

	if (s->chunk)
		(void)snprintf(initial, sizeof initial,
			       "    initial: { chunk: %u }\n", s->chunk);
	(void)snprintf(text, sizeof text,
		       "synod: 1\nconnections:\n%s"
		       "  tills: { type: sqlite, path: %s/$site/till.db, "
		       "sites: [1..%u] }\n"
		       "syncs:\n"
		       "  sales:\n    between: [a, tills]\n%s"
		       "    tables: [{ table: sale, holds: { tills: %s } }%s]\n"
		       "  prices: { from: a, to: tills, tables: [price] }\n",
		       s->rig.a.yaml, s->rig.dir, s->n, initial, holds, more);
	stage_define(&s->rig.stage, text);
	stage_wait_running(&s->rig.stage);
}

static void define(struct shop *s, const char *holds)
{
	define_with(s, holds, "");
}

static void open_shop(struct shop *s, unsigned n)
{
	*s = (struct shop){.n = n, .tills = mem_zero(n + 1, sizeof *s->tills)};
	rig_open(&s->rig, SIDE_POSTGRES, SIDE_SQLITE);
	rng_init(&s->rng, rig_seed());
	s->hub = link_dial(&s->rig.a);
	run(s, 0,
	    TABLES
	    "; ALTER TABLE sale REPLICA IDENTITY FULL; CREATE TABLE is_hub AS "
	    "SELECT 1 x;"
	    "INSERT INTO price SELECT i, i FROM generate_series(1, %d) i;"
	    "INSERT INTO sale SELECT 'sale-' || i, 1 + i %% %u, 0 FROM "
	    "generate_series(1, %u) i",
	    PRICES, n, 5 * n);
	s->n_sales = 5 * (int64_t)n;
	for (unsigned at = 1; at <= n; at++) {
		struct till *t = &s->tills[at];

		(void)snprintf(t->dir, sizeof t->dir, "%s/%u", s->rig.dir, at);
		assert_int_equal(mkdir(t->dir, 0700), 0);
		side_sqlite(&t->side, "till", t->dir);
		make_tables(s, at);
	}
}

static void close_shop(struct shop *s)
{
	const struct tally t = wait_rest(s);

	assert_int_equal(t.n_open, 0);
	assert_int_equal(
		link_number(s->hub,
			    "SELECT count(*) FROM sale WHERE id LIKE 'sale%'"),
		s->n_sales);
	rig_check(&s->rig);
	print_message("%u tills, %lld sales, %llu conflicts decided by rules\n",
		      s->n, (long long)s->n_sales,
		      (unsigned long long)t.n_conflicts);
	side_hang_up(s->hub);
	rig_close(&s->rig);
	free(s->tills);
}

static void test_each_till_ends_with_its_part(void **state)
{
	const char *many = getenv("SYNOD_TILLS");
	struct shop s;

	open_shop(&s, many ? (unsigned)strtoul(many, NULL, 10) : TILLS);
	define(&s, "till = $site");
	wait_parts(&s);
	trade(&s);
	run(&s, s.n, "VACUUM INTO '%s/backup'", s.tills[s.n].dir);
	set_away(&s, 1, true);
	kill_owner(&s, "a/capture");
	wipe(&s, 2);
	make_tables(&s, 2);
	trade(&s);
	restore(&s, s.n);
	kill_owner(&s, "sales/a/apply");
	wait_parts(&s); /* without the one that is away */
	set_away(&s, 1, false);
	trade(&s);
	close_shop(&s);
}

/* Until the cluster has forgotten what it decided up to now. */
static void let_time_pass(struct shop *s)
{
	static ProtobufCBinaryData values[LIMIT_APPEND_VALUES];
	static uint8_t value[] = "x";
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	Synod__Admin__AppendRequest body;
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;

	synod__admin__append_request__init(&body);
	for (size_t i = 0; i < LIMIT_APPEND_VALUES; i++)
		values[i] = (ProtobufCBinaryData){1, value};
	body.values = values;
	body.n_values = LIMIT_APPEND_VALUES;
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_APPEND;
	question.append = &body;
	for (int i = 0; i < 2 * CONTROL_SLACK / LIMIT_APPEND_VALUES; i++)
		answer_free(stage_ask(&s->rig.stage, &question));
	run(s, 0, "UPDATE sale SET n = n + 1; UPDATE price SET cents = 1");
	run(s, s->n, "INSERT INTO sale VALUES ('late', %u, 0)", s->n);
	while (take_tally(s).applied_least < 2 * CONTROL_SLACK) {
		if (stage_now_ms() > until_ms)
			stage_fail(&s->rig.stage, "a task stays behind");
		stage_nap_ms(50);
	}
}

static void test_tills_come_back_from_further_than_the_log(void **state)
{
	struct shop s;

	open_shop(&s, 2);
	define(&s, "till = $site");
	wait_parts(&s);
	run(&s, 2, "VACUUM INTO '%s/backup'", s.tills[2].dir);
	let_time_pass(&s);

	wipe(&s, 1);
	make_tables(&s, 1);
	restore(&s, 2);

	wait_parts(&s);
	trade(&s);
	assert_int_equal(
		link_number(s.hub,
			    "SELECT count(*) FROM sale WHERE id = 'late'"),
		1);
	close_shop(&s);
}

static void test_another_filter_is_made_right(void **state)
{
	struct shop s;

	open_shop(&s, 3);
	define(&s, "till = $site or till = 2");
	stage_wait_equal(&s.rig.stage, &s.rig.a, &s.tills[1].side,
			 "SELECT id FROM sale WHERE till < 3 ORDER BY id");
	define(&s, "till = $site");
	trade(&s);
	wait_rest(&s);
	define(&s, "till >= $site");
	stage_wait_equal(&s.rig.stage, &s.rig.a, &s.tills[1].side,
			 "SELECT id, till, n FROM sale ORDER BY id");
	define(&s, "till = $site");
	close_shop(&s);
}

#define LINE                                                               \
	"CREATE TABLE line (id bigint PRIMARY KEY, till bigint NOT NULL, " \
	"sale text"
#define CASCADES " REFERENCES sale (id) ON DELETE CASCADE)"

static void wait_count(struct shop *s, unsigned at, const char *rows, int64_t n)
{
	char sql[SQL_MAX];

	(void)snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", rows);
	acts_wait_number(&s->rig.stage, at ? &s->tills[at].side : &s->rig.a,
			 sql, n);
}

/* The hub and till 2 have a cascade. Till 3 is away, and a sale waits for it.
 */
static void test_a_till_that_is_away_holds_up_no_review(void **state)
{
	struct shop s;

	open_shop(&s, 3);
	run(&s, 0,
	    LINE CASCADES "; ALTER TABLE line REPLICA IDENTITY FULL;"
			  "INSERT INTO sale VALUES ('one', 1, 0), ('two', 2, "
			  "0), ('three', 3, 0);"
			  "INSERT INTO line VALUES (1, 1, 'one'), (2, 2, "
			  "'two'), (3, 3, 'three')");
	for (unsigned at = 1; at <= s.n; at++)
		run(&s, at, LINE "%s", at == 2 ? CASCADES : ")");
	define_with(&s, "till = $site",
		    ", { table: line, holds: { tills: till = $site } }");
	for (unsigned at = 1; at <= s.n; at++)
		wait_count(&s, at, "line", 1);
	run(&s, 3, "DELETE FROM sale WHERE id = 'three'");
	wait_count(&s, 0, "line WHERE id = 3", 0);
	run(&s, 3, "INSERT INTO sale VALUES ('three', 3, 0)");
	wait_count(&s, 0, "sale WHERE id = 'three'", 1);
	set_away(&s, 3, true);
	run(&s, 0, "INSERT INTO sale VALUES ('waits', 3, 0)");

	run(&s, 1, "DELETE FROM sale WHERE id = 'one'");
	wait_count(&s, 0, "sale WHERE id = 'one'", 0);
	run(&s, 1, "INSERT INTO sale VALUES ('one', 1, 0)");
	run(&s, 0, "UPDATE sale SET till = 1 WHERE id = 'two'");
	wait_count(&s, 1, "sale WHERE id = 'two'", 1);
	run(&s, 0, "UPDATE sale SET till = 2 WHERE id = 'two'");

	wait_count(&s, 2, "line WHERE id = 2", 1);
	wait_count(&s, 0, "line WHERE id = 1", 1);
	/* The hub has not forgotten to look at the one that it left out. */
	set_away(&s, 3, false);
	wait_count(&s, 0, "line", 3);
	close_shop(&s);
}

/* Till 2 is removed, gives a sale so many lines, and returns. Small chunks make
 * their load last. Only the tills have a cascade. */
static void return_with_lines(struct shop *s, const char *at_hub,
			      const char *sale, unsigned till)
{
	static const char lines[] =
		", { table: line, holds: { tills: till = $site } }";

	open_shop(s, 2);
	s->chunk = 2;
	run(s, 0, LINE "); ALTER TABLE line REPLICA IDENTITY FULL");
	for (unsigned at = 1; at <= s->n; at++)
		run(s, at, LINE CASCADES);
	define_with(s, "till = $site", lines);
	wait_rest(s);
	s->n = 1;
	define_with(s, "till = $site", lines);
	run(s, 0, "%s", at_hub);
	run(s, 2,
	    "INSERT OR IGNORE INTO sale VALUES ('%s', %u, 0); WITH RECURSIVE "
	    "c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < %d) "
	    "INSERT INTO line SELECT i, %u, '%s' FROM c",
	    sale, till, LINES, till, sale);
	s->n = 2;
	define_with(s, "till = $site", lines);
}

static void test_a_till_that_returns_loses_no_line_of_another(void **state)
{
	struct shop s;

	return_with_lines(&s, "SELECT 1", "out", 1);

	wait_count(&s, 0, "line", LINES);
	wait_count(&s, 1, "line", LINES);
	wait_parts(&s);
	acts_wait_letters(&s.rig.stage, 0);
	close_shop(&s);
}

static void test_a_till_that_returns_tells_lines_before_a_delete(void **state)
{
	struct shop s;

	return_with_lines(&s, "DELETE FROM sale WHERE id = 'sale-1'", "sale-1",
			  2);

	wait_count(&s, 2, "sale WHERE id = 'sale-1'", 0);
	wait_count(&s, 0, "line", LINES);
	run(&s, 0, "INSERT INTO sale VALUES ('sale-1', 2, 0)");
	wait_count(&s, 2, "line", LINES);
	acts_wait_letters(&s.rig.stage, 0);
	close_shop(&s);
}

static bool was_refused_again(struct shop *s)
{
	return acts_metric(
		       &s->rig.stage,
		       "synod_dlq_total{sync=\"sales\",side=\"tills-1\"}") >= 4;
}

/* The till's own notes keep two sales from leaving it. */
static void test_a_leftover_goes_late_and_takes_nothing_along(void **state)
{
	struct shop s;

	open_shop(&s, 2);
	define(&s, "till = $site");
	wait_parts(&s);
	run(&s, 1,
	    "CREATE TABLE note (sale text REFERENCES sale); INSERT INTO note "
	    "VALUES ('sale-2'), ('sale-4')");
	run(&s, 0, "UPDATE sale SET till = 2 WHERE id IN ('sale-2', 'sale-4')");
	for (int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	     !was_refused_again(&s); stage_nap_ms(50))
		if (stage_now_ms() > until_ms)
			stage_fail(&s.rig.stage, "nothing is tried again");

	run(&s, 1, "DELETE FROM note; DELETE FROM sale WHERE id = 'sale-2'");

	wait_parts(&s);
	acts_wait_letters(&s.rig.stage, 0);
	close_shop(&s);
}

static void test_a_leftover_that_was_given_up_takes_nothing_along(void **state)
{
	struct shop s;

	open_shop(&s, 2);
	define(&s, "till = $site");
	wait_parts(&s);
	run(&s, 1,
	    "CREATE TRIGGER stay BEFORE DELETE ON sale BEGIN SELECT "
	    "RAISE(ABORT, 'no'); END");
	run(&s, 0, "UPDATE sale SET till = 2 WHERE id = 'sale-2'");
	acts_wait_letters(&s.rig.stage, 1);
	wait_part(&s, 2);
	/* The ledger has heard of the hand-over from both when these arrive. */
	run(&s, 1, "UPDATE sale SET n = 1 WHERE id = 'sale-4'");
	run(&s, 2, "UPDATE sale SET n = 1 WHERE id = 'sale-1'");
	acts_wait_number(&s.rig.stage, &s.rig.a, "SELECT sum(n) FROM sale", 2);
	acts_on_letters(&s.rig.stage, "sales", false);

	run(&s, 1, "DROP TRIGGER stay; DELETE FROM sale WHERE id = 'sale-2'");

	assert_int_equal(wait_rest(&s).n_conflicts, 1);
	close_shop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_till_ends_with_its_part),
		cmocka_unit_test(
			test_tills_come_back_from_further_than_the_log),
		cmocka_unit_test(test_another_filter_is_made_right),
		cmocka_unit_test(test_a_till_that_is_away_holds_up_no_review),
		cmocka_unit_test(
			test_a_till_that_returns_loses_no_line_of_another),
		cmocka_unit_test(
			test_a_till_that_returns_tells_lines_before_a_delete),
		cmocka_unit_test(
			test_a_leftover_goes_late_and_takes_nothing_along),
		cmocka_unit_test(
			test_a_leftover_that_was_given_up_takes_nothing_along),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
