/* Side a of a two-way sync moves to another server, again and again, while the
 * applications of both sides write: planned, by a fail-over to a standby that
 * is behind, by pg_upgrade. No write is lost or taken back that the new server
 * or our log had. SYNOD_SWITCHES: how many of each kind. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/scribe.h"
#include "tests/e2e/twins.h"
#include "tests/unit/applicable.h"

#define ALL_ROWS "SELECT id, n FROM book ORDER BY id"

enum { OWN_ROWS = SCRIBE_SIDES * SCRIBE_KEYS };

enum switch_kind { PLANNED, KILLED, UPGRADED };

struct writes {
	const struct scribe_write *list;
	size_t n;
};

struct campaign {
	struct rig rig;
	struct twins twins;
	enum switch_kind kind;
	struct rng rng;
	int64_t rows[OWN_ROWS]; /* in front of the switch at hand; 0: none */
	/* Of the switch at hand: what a's application wrote on the former
	 * server and on the new one, and b's. */
	struct writes before, behind, other;
	int64_t tally_id;
	int64_t n_there, n_logged; /* of `before`, at the least */
	size_t n_tail, n_rivals;   /* of all switches */
};

static void open_sides(struct campaign *c, enum side_kind a, enum side_kind b)
{
	rig_open(&c->rig, a, b);
	rng_init(&c->rng, rig_seed());
	if (c->kind != UPGRADED)
		twins_open(&c->twins, &c->rig);
}

static void define(struct campaign *c)
{
	stage_define_pair(
		&c->rig.stage, c->kind == UPGRADED ? &c->rig.a : &c->twins.both,
		&c->rig.b, "    between: [a, b]\n    tables: [book]\n");
	stage_wait_running(&c->rig.stage);
}

static void begin(struct campaign *c, enum side_kind a, enum side_kind b)
{
	open_sides(c, a, b);
	rig_run_both(&c->rig,
		     "CREATE TABLE book (id bigint PRIMARY KEY, n bigint)");
	define(c);
}

static void end(struct campaign *c)
{
	if (c->kind != UPGRADED)
		stage_wait_logged(&c->rig.stage, "source_promoted");
	for (unsigned i = 0; i < STAGE_NODES; i++)
		if (stage_log_says(&c->rig.stage, i, "the other sides win"))
			stage_fail(&c->rig.stage, "it was taken for a backup");
	rig_check(&c->rig);
	twins_close(&c->twins);
	rig_close(&c->rig);
}

/* -- what has to be there -------------------------------------------------- */
static int64_t tally_at(const struct campaign *c, const struct side *side)
{
	struct side_link *link = link_dial(side);
	char sql[96];

	(void)snprintf(
		sql, sizeof sql,
		"SELECT coalesce(max(n), -1) FROM book WHERE id = %" PRId64,
		c->tally_id);
	const int64_t n = link_number(link, sql);
	side_hang_up(link);
	return n;
}

static void read_rows(const struct side *side, int64_t rows[OWN_ROWS])
{
	struct side_link *link = link_dial(side);
	struct side_rows found;
	struct err e = {0};

	if (side_query(link, ALL_ROWS, &found, &e))
		fail_msg("%s", e.text);
	memset(rows, 0, OWN_ROWS * sizeof *rows);
	for (size_t i = 0; i < found.n; i++) {
		char *rest;
		const long id = strtol(found.rows[i], &rest, 10);
		if (id < OWN_ROWS)
			rows[id] = strtoll(rest + 1, NULL, 10);
	}
	side_rows_free(&found);
	side_hang_up(link);
}

/* *n becomes what the last of these made of the row. False: none wrote it. */
static bool lay_over(struct writes w, unsigned id, int64_t *n)
{
	while (w.n-- > 0)
		if (w.list[w.n].id == id) {
			*n = w.list[w.n].n;
			return true;
		}
	return false;
}

static bool has_made(struct writes w, unsigned id, int64_t n)
{
	while (w.n-- > 0)
		if (w.list[w.n].id == id && w.list[w.n].n == n)
			return true;
	return false;
}

/* Who writes a row on the new server has not seen what the tail made of it:
 * these two are rivals, and the rules of conflicts decide. */
static bool is_right(const struct campaign *c, const int64_t rows[OWN_ROWS],
		     char why[128], size_t *n_rivals)
{
	const int64_t n_kept = tally_at(c, &c->rig.a);

	(void)snprintf(why, 128, "only %" PRId64 " transactions are left",
		       n_kept);
	if (n_kept < c->n_there || n_kept < c->n_logged)
		return false;
	const struct writes kept = {c->before.list, (size_t)n_kept};
	const struct writes tail = {kept.list + c->n_there,
				    (size_t)(n_kept - c->n_there)};
	*n_rivals = 0;
	for (unsigned id = 0; id < OWN_ROWS; id++) {
		int64_t n = c->rows[id], rival;

		lay_over(kept, id, &n);
		lay_over(c->behind, id, &n);
		lay_over(c->other, id, &n);
		if (rows[id] == n)
			continue;
		(void)snprintf(why, 128, "row %u has %" PRId64 ", not %" PRId64,
			       id, rows[id], n);
		if (!lay_over(tail, id, &rival) ||
		    (rows[id] != rival && !has_made(c->behind, id, rows[id])))
			return false;
		++*n_rivals;
	}
	return true;
}

static bool is_healing(struct campaign *c)
{
	return acts_metric(&c->rig.stage,
			   "synod_capture_healing_tables{side=\"a\"}") > 0;
}

static void await_right(struct campaign *c, unsigned nth)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	int64_t rows[OWN_ROWS];
	size_t n_rivals = 0;
	char why[128];

	for (;; stage_nap_ms(50)) {
		const bool is_at_rest = !is_healing(c);
		rig_wait_equal(&c->rig, ALL_ROWS);
		read_rows(&c->rig.a, rows);
		if (is_right(c, rows, why, &n_rivals) && is_at_rest)
			break;
		if (stage_now_ms() > until)
			stage_fail(&c->rig.stage, "switch %u: %s", nth, why);
	}
	memcpy(c->rows, rows, sizeof rows);
	c->n_rivals += n_rivals;
	if (c->n_logged > c->n_there)
		c->n_tail += (size_t)(c->n_logged - c->n_there);
}

/* -- one switch ------------------------------------------------------------ */
static struct scribe *start(struct campaign *c, unsigned nth, int64_t tally_id)
{
	return scribe_start(
		&(struct scribe_spec){.side = nth ? &c->rig.b : &c->rig.a,
				      .nth = nth,
				      .tally_id = tally_id,
				      .seed = rng_u64(&c->rng)});
}

static void add_tally(struct campaign *c, unsigned nth)
{
	char sql[96];

	c->tally_id = SCRIBE_ROWS + nth;
	link_oncef(&c->rig.a, "INSERT INTO book VALUES (%" PRId64 ", 0)",
		   c->tally_id);
	(void)snprintf(sql, sizeof sql,
		       "SELECT count(*) FROM book WHERE id = %" PRId64,
		       c->tally_id);
	acts_wait_number(&c->rig.stage, &c->rig.b, sql, 1);
	if (c->kind != UPGRADED)
		acts_wait_number(&c->rig.stage, &c->twins.standby, sql, 1);
}

static void upgrade(struct campaign *c)
{
	struct err e = {0};

	if (pg_server_upgrade(c->rig.servers[0], getenv("SYNOD_UPGRADE"), &e))
		stage_fail(&c->rig.stage, "%s", e.text);
}

/* One standby in four is left to itself, and mostly has everything. */
static void leave_primary(struct campaign *c, struct scribe *writer)
{
	if (c->kind == KILLED && rng_below(&c->rng, 4)) {
		twins_cut(&c->twins);
		scribe_await(writer, rng_below(&c->rng, 60));
	}
	if (c->kind == KILLED)
		twins_kill(&c->twins);
	else if (c->kind == PLANNED)
		twins_retire(&c->twins);
	else
		upgrade(c);
}

static void switch_once(struct campaign *c, unsigned nth)
{
	add_tally(c, nth);
	struct scribe *other = start(c, 1, 0),
		      *before = start(c, 0, c->tally_id);
	scribe_await(before, 20 + rng_below(&c->rng, 40));
	leave_primary(c, before);
	c->before.list = scribe_stop(before, &c->before.n);
	c->n_logged = tally_at(c, &c->rig.b);
	if (c->kind != UPGRADED) {
		c->n_there = tally_at(c, &c->twins.standby);
		twins_promote(&c->twins);
	}
	if (c->kind != KILLED) {
		c->n_there = tally_at(c, &c->rig.a);
		assert_true((size_t)c->n_there + 1 >= c->before.n);
	}
	struct scribe *behind = start(c, 0, 0);
	scribe_await(behind, 10 + rng_below(&c->rng, 200));
	scribe_await(other, 1); /* it has not ended on the way */
	c->behind.list = scribe_stop(behind, &c->behind.n);
	c->other.list = scribe_stop(other, &c->other.n);
	await_right(c, nth);
	scribe_free(before);
	scribe_free(behind);
	scribe_free(other);
	if (c->kind != UPGRADED)
		twins_rejoin(&c->twins);
}

static void campaign(enum switch_kind kind, enum side_kind a, enum side_kind b)
{
	const unsigned n = (unsigned)stage_setting("SYNOD_SWITCHES", 2);
	struct campaign c = {.kind = kind};

	begin(&c, a, b);
	for (unsigned nth = 1; nth <= n; nth++)
		switch_once(&c, nth);
	answer_free(acts_wait_conflicts(&c.rig.stage, 0));
	print_message("%u switches; standbys got %zu transactions back; %zu "
		      "rows of these won against a later rival\n",
		      n, c.n_tail, c.n_rivals);
	end(&c);
}

/* -- row by row ------------------------------------------------------------ */
/* MariaDB logs whole seconds, so last-write-wins cannot order a write that is
 * captured late against another one of the same second. */
static void await_next_second(struct campaign *c)
{
	struct side_link *link = link_dial(&c->rig.a);
	char sql[64];

	(void)snprintf(sql, sizeof sql, "SELECT UNIX_TIMESTAMP() > %" PRId64,
		       link_number(link, "SELECT UNIX_TIMESTAMP()"));
	side_hang_up(link);
	acts_wait_number(&c->rig.stage, &c->rig.a, sql, 1);
}

/* The application is on the new server before we are. */
static void fail_over(struct campaign *c, const char *sql)
{
	twins_kill(&c->twins);
	stage_kill_all(&c->rig.stage);
	twins_promote(&c->twins);
	if (c->twins.my)
		await_next_second(c);
	link_once(&c->rig.a, sql);
	stage_start_all(&c->rig.stage);
}

/* It is named first, and takes writes. */
static void former_primary_returns(struct campaign *c)
{
	stage_kill_all(&c->rig.stage);
	twins_revive(&c->twins);
	link_once(&c->rig.a, "INSERT INTO book VALUES (14, 5)");
	stage_start_all(&c->rig.stage);
	if (c->twins.my) {
		stage_wait_logged(&c->rig.stage, "both accept writes");
		twins_rejoin(&c->twins);
	}
	acts_wait_number(&c->rig.stage, &c->rig.b,
			 "SELECT count(*) FROM book WHERE id = 14", 1);
}

static void tail_comes_back(enum side_kind a)
{
	struct campaign c = {.kind = KILLED};
	struct stage *s = &c.rig.stage;

	begin(&c, a, SIDE_SQLITE);
	link_once(&c.rig.a,
		  "INSERT INTO book VALUES (1, 0), (2, 0), (3, 0), (4, "
		  "0), (5, 0), (6, 0), (7, 0), (8, 0), (9, 0)");
	acts_wait_number(s, &c.twins.standby, "SELECT count(*) FROM book", 9);
	twins_cut(&c.twins);
	link_once(&c.rig.a,
		  "BEGIN; UPDATE book SET n = 1 WHERE id IN (1, 3, 4);"
		  "DELETE FROM book WHERE id = 2; INSERT INTO book "
		  "VALUES (11, 1); COMMIT");
	rig_wait_equal(&c.rig, ALL_ROWS);
	link_once(&c.rig.b,
		  "UPDATE book SET n = 2 WHERE id IN (5, 7, 9); DELETE FROM "
		  "book WHERE id = 6; INSERT INTO book VALUES (12, 2)");
	rig_wait_equal(&c.rig, ALL_ROWS);
	link_once(&c.rig.a, "UPDATE book SET n = 3 WHERE id = 9");
	rig_wait_equal(&c.rig, ALL_ROWS);
	fail_over(&c,
		  "UPDATE book SET n = 4 WHERE id IN (3, 7); DELETE FROM book "
		  "WHERE id IN (4, 8); INSERT INTO book VALUES (13, 4)");

	stage_wait_logged(
		s, "a standby took over without the last 6 captured changes");
	stage_wait_logged(s, "gap_healed");
	rig_wait_equal(&c.rig, ALL_ROWS);
	read_rows(&c.rig.a, c.rows);
	const int64_t wanted[OWN_ROWS] = {
		[1] = 1, [3] = 4,  [5] = 2,  [7] = 4,
		[9] = 3, [11] = 1, [12] = 2, [13] = 4};
	assert_memory_equal(c.rows, wanted, sizeof wanted);
	acts_wait_number(s, &c.rig.a, "SELECT count(*) FROM book", 8);
	former_primary_returns(&c);
	end(&c);
}

/* The tail had given three numbers, and the standby gives the first again. */
static void numbers_clash(enum side_kind a, const char *table)
{
	struct campaign c = {.kind = KILLED};
	struct stage *s = &c.rig.stage;

	open_sides(&c, a, SIDE_SQLITE);
	link_once(&c.rig.a, table);
	link_once(&c.rig.b,
		  "CREATE TABLE book (id bigint PRIMARY KEY, n bigint)");
	define(&c);
	link_once(&c.rig.b, "INSERT INTO book VALUES (1, 0)");
	acts_wait_number(s, &c.twins.standby, "SELECT count(*) FROM book", 1);
	twins_cut(&c.twins);
	link_once(&c.rig.a, "INSERT INTO book (n) VALUES (1), (2), (3)");
	rig_wait_equal(&c.rig, ALL_ROWS);
	fail_over(&c, "INSERT INTO book (n) VALUES (4)");

	Synod__Admin__Response *open = acts_wait_conflicts(s, 1);
	assert_non_null(
		strstr(open->conflicts->conflicts[0]->reason,
		       "two new rows were given the same generated key"));
	acts_resolve(s, open->conflicts->conflicts[0]->id, "a");
	answer_free(open);
	acts_wait_number(s, &c.rig.a, "SELECT sum(n) FROM book", 4 + 2 + 3);
	if (a == SIDE_POSTGRES)
		acts_wait_number(
			s, &c.rig.a,
			"SELECT last_value - (SELECT max(id) FROM book) "
			"FROM book_id_seq",
			0);
	link_once(&c.rig.a, "INSERT INTO book (n) VALUES (5)");
	rig_wait_equal(&c.rig, ALL_ROWS);
	end(&c);
}

/* The second standby was cut off before we had come to the first. */
static void test_postgres_fails_over_twice(void **state)
{
	struct campaign c = {.kind = KILLED};
	struct stage *s = &c.rig.stage;

	begin(&c, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&c.rig.a,
		  "INSERT INTO book VALUES (1, 0), (2, 0), (3, 0), (4, 0)");
	acts_wait_number(s, &c.twins.standby, "SELECT count(*) FROM book", 4);
	twins_cut(&c.twins);
	link_once(&c.rig.a, "UPDATE book SET n = 1 WHERE id = 1; DELETE FROM "
			    "book WHERE id = 2");
	rig_wait_equal(&c.rig, ALL_ROWS);
	twins_kill(&c.twins);
	stage_kill_all(s);
	twins_promote(&c.twins);
	link_once(&c.rig.a, "UPDATE book SET n = 2 WHERE id = 3; DELETE FROM "
			    "book WHERE id = 4");
	twins_rejoin(&c.twins);
	twins_cut(&c.twins);
	stage_start_all(s);
	stage_wait_logged(s, "changes were missed: resynchronizing table");
	fail_over(&c, "INSERT INTO book VALUES (5, 4)");

	acts_wait_number(s, &c.rig.b, "SELECT sum(n) FROM book", 1 + 2 + 4);
	acts_wait_number(s, &c.rig.b, "SELECT count(*) FROM book", 3);
	rig_wait_equal(&c.rig, ALL_ROWS);
	end(&c);
}

/* Somebody chose that point for the rows that were deleted behind it. */
static void test_postgres_recovered_to_a_point_is_an_older_copy(void **state)
{
	struct campaign c = {.kind = KILLED};
	struct stage *s = &c.rig.stage;

	begin(&c, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&c.rig.a, "INSERT INTO book VALUES (1, 0), (2, 0)");
	acts_wait_number(s, &c.rig.b, "SELECT count(*) FROM book", 2);
	twins_stop_at_point(&c.twins);
	link_once(&c.rig.a, "DELETE FROM book WHERE id = 2");
	acts_wait_number(s, &c.rig.b, "SELECT count(*) FROM book", 1);

	fail_over(&c, "SELECT 1");

	stage_wait_logged(s, "the other sides win");
	acts_wait_number(s, &c.rig.b, "SELECT count(*) FROM book", 2);
	rig_wait_equal(&c.rig, ALL_ROWS);
	twins_close(&c.twins);
	rig_close(&c.rig);
}

static void test_postgres_numbers_clash(void **state)
{
	numbers_clash(SIDE_POSTGRES,
		      "CREATE TABLE book (id bigint GENERATED BY DEFAULT AS "
		      "IDENTITY (START 1000000001) PRIMARY KEY, n bigint)");
}

/* No row of these can be brought back alone. */
static void test_mariadb_gets_its_tail_as_it_was_made(void **state)
{
	static const char tables[] =
		"CREATE TABLE book (id bigint PRIMARY KEY, n bigint UNIQUE)";
	struct campaign c = {.kind = KILLED};
	struct stage *s = &c.rig.stage;

	open_sides(&c, SIDE_MARIADB, SIDE_SQLITE);
	rig_run_both(&c.rig, tables);
	link_once(&c.rig.a,
		  "CREATE TABLE page (book bigint, FOREIGN KEY (book) "
		  "REFERENCES book (id) ON UPDATE CASCADE)");
	define(&c);
	link_once(&c.rig.a, "INSERT INTO book VALUES (1, 1), (2, 2), (3, 3); "
			    "INSERT INTO page VALUES (3)");
	acts_wait_number(s, &c.twins.standby, "SELECT count(*) FROM page", 1);
	twins_cut(&c.twins);
	link_once(&c.rig.a,
		  "BEGIN; UPDATE book SET n = 9 WHERE id = 1; UPDATE "
		  "book SET n = 1 WHERE id = 2; UPDATE book SET n = 2 "
		  "WHERE id = 1; COMMIT; UPDATE book SET id = 7 WHERE "
		  "id = 3");
	rig_wait_equal(&c.rig, ALL_ROWS);
	fail_over(&c, "INSERT INTO book VALUES (4, 4)");

	stage_wait_logged(s, "gap_healed");
	rig_wait_equal(&c.rig, ALL_ROWS);
	acts_wait_number(s, &c.rig.a, "SELECT sum(id * n) FROM book",
			 1 * 2 + 2 * 1 + 7 * 3 + 4 * 4);
	acts_wait_number(s, &c.rig.a, "SELECT book FROM page", 7);
	end(&c);
}

static void test_mariadb_numbers_clash(void **state)
{
	numbers_clash(SIDE_MARIADB,
		      "CREATE TABLE book (id bigint AUTO_INCREMENT "
		      "PRIMARY KEY, n bigint)");
}

static void test_postgres_tail_comes_back(void **state)
{
	tail_comes_back(SIDE_POSTGRES);
}

static void test_postgres_planned(void **state)
{
	campaign(PLANNED, SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_postgres_killed(void **state)
{
	campaign(KILLED, SIDE_POSTGRES, SIDE_POSTGRES);
}

/* SYNOD_UPGRADE names the programs of the next version. */
static void test_upgraded(void **state)
{
	if (!getenv("SYNOD_UPGRADE"))
		not_applicable("SYNOD_UPGRADE is not set");
	campaign(UPGRADED, SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_mariadb_tail_comes_back(void **state)
{
	tail_comes_back(SIDE_MARIADB);
}

static void test_mariadb_planned(void **state)
{
	campaign(PLANNED, SIDE_MARIADB, SIDE_POSTGRES);
}

static void test_mariadb_killed(void **state)
{
	campaign(KILLED, SIDE_MARIADB, SIDE_SQLITE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_tail_comes_back),
		cmocka_unit_test(test_postgres_numbers_clash),
		cmocka_unit_test(test_postgres_fails_over_twice),
		cmocka_unit_test(
			test_postgres_recovered_to_a_point_is_an_older_copy),
		cmocka_unit_test(test_postgres_planned),
		cmocka_unit_test(test_postgres_killed),
		cmocka_unit_test(test_upgraded),
		cmocka_unit_test(test_mariadb_tail_comes_back),
		cmocka_unit_test(test_mariadb_numbers_clash),
		cmocka_unit_test(test_mariadb_gets_its_tail_as_it_was_made),
		cmocka_unit_test(test_mariadb_planned),
		cmocka_unit_test(test_mariadb_killed),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.switch", tests, NULL, NULL);
}
