/* A storm of ALTER under writers that insert, change and delete the same rows
 * on both sides: columns come, go, change names and types while the tables are
 * loaded, while nodes die, and while there are none. In the end both sides are
 * equal, no value stands in a column that is not its own, and, where only one
 * side was altered and no person had to decide, no row is one that somebody had
 * written over or deleted.
 * The table beside it never stops.
 *
 * SYNOD_STORM_S=N makes a storm so many seconds long. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/altered.h"

enum {
	STORM_S = 4,
	COLUMNS = 4,
	LOADED_ROWS = 5000,
	FIRST_LOADED = 1000,
	LAST_ROW = 900000000,
	ENDS_MS = 120000,
	SQL_MAX = 16384,
};

enum storm_when {
	STORM_RUNNING, /* and nodes die */
	STORM_LOADING,
	STORM_DOWN, /* all nodes, for most of it */
};

enum storm_sides { STORM_ONE_SIDE, STORM_BOTH_SIDES };

struct storm {
	struct altered pair;
	struct rng rng;
	/* The only one; NULL: both. Of two that could not be read at once and
	 * are compared nobody knows which row was written last. */
	const struct side *altered;
	unsigned n_alters, n_refused, n_kills, n_approved;
	/* Names that columns were given, each begins with the one that it had
	 * first; that is what its values begin with, too. */
	char names[1024][8];
	size_t n_names;
};

/* -- statements ------------------------------------------------------------ */
/* Every row gets another value, and nothing tells of it. That is a version of
 * its own, too: it may win over who deletes the row without having seen it. Its
 * uid says so, or what it saw, which is a note then. */
static const char *rewrite_sql(const struct side *s)
{
	switch (s->kind) {
	case SIDE_POSTGRES:
		return "ALTER TABLE item ALTER COLUMN n TYPE bigint USING n + "
		       "1, ALTER COLUMN uid TYPE text USING 'y-' || n";
	case SIDE_MARIADB:
		return "ALTER TABLE item RENAME COLUMN saw TO note, RENAME "
		       "COLUMN note TO saw";
	default:
		return "UPDATE item SET n = n + 1, uid = 'z-' || n";
	}
}

static void type_sql(struct storm *x, const struct side *s, unsigned i,
		     char *sql, size_t cap)
{
	unsigned len = 40 + x->n_alters % 20;

	if (s->kind == SIDE_POSTGRES)
		snprintf(sql, cap,
			 "ALTER TABLE item ALTER COLUMN c%u TYPE varchar(%u)",
			 i, len);
	else if (s->kind == SIDE_MARIADB)
		snprintf(sql, cap, "ALTER TABLE item MODIFY c%u VARCHAR(%u)", i,
			 len);
	else
		snprintf(sql, cap,
			 "UPDATE item SET uid = 'z-%u', c%u = 'c%u' WHERE id < "
			 "9",
			 x->n_alters, i, i);
}

static void rename_sql(struct storm *x, unsigned i, char *sql, size_t cap)
{
	char *name = x->names[x->n_names];

	if (x->n_names == sizeof x->names / sizeof *x->names)
		return;
	snprintf(name, sizeof x->names[0], "c%u_%u", i,
		 (unsigned)x->n_names % 1000);
	snprintf(sql, cap, "ALTER TABLE item RENAME COLUMN c%u TO %s", i, name);
	x->n_names++;
}

/* An update is a version of its own: its uid says so. */
static void draw_sql(struct storm *x, const struct side *s, char *sql,
		     size_t cap)
{
	unsigned i = (unsigned)rng_below(&x->rng, COLUMNS);
	unsigned dice = (unsigned)rng_below(&x->rng, 100);

	snprintf(sql, cap,
		 "UPDATE item SET uid = 'z-%u', c%u = 'c%u-%u' WHERE id %% 4 = "
		 "%u",
		 x->n_alters, i, i, x->n_alters, i);
	if (x->altered && s != x->altered)
		snprintf(sql, cap,
			 "UPDATE item SET uid = 'z-%u' WHERE id %% 4 = %u",
			 x->n_alters, i);
	else if (!altered_has_column(s, x->names[i]))
		snprintf(sql, cap, "ALTER TABLE item ADD COLUMN c%u TEXT", i);
	else if (dice < 20)
		snprintf(sql, cap, "ALTER TABLE item DROP COLUMN c%u", i);
	else if (dice < 35)
		rename_sql(x, i, sql, cap);
	else if (dice < 50)
		type_sql(x, s, i, sql, cap);
	else if (dice < 60)
		snprintf(sql, cap, "%s", rewrite_sql(s));
}

static void alter(struct storm *x)
{
	const struct side *s =
		rng_below(&x->rng, 2) ? &x->pair.rig.b : &x->pair.rig.a;
	struct side_link *link = link_dial(s);
	char sql[256];

	draw_sql(x, s, sql, sizeof sql);
	/* A lock, or the other side's DDL was first: not this time. */
	x->n_refused += side_run(link, sql, NULL) != 0;
	side_hang_up(link);
	x->n_alters++;
}

static void alter_for(struct storm *x, int64_t ms)
{
	int64_t until = stage_now_ms() + ms;

	while (stage_now_ms() < until) {
		alter(x);
		stage_nap_ms(50 + (long)rng_below(&x->rng, 300));
	}
}

/* -- nodes ----------------------------------------------------------------- */
static void kill_one(struct storm *x)
{
	struct stage *s = &x->pair.rig.stage;
	unsigned i = (unsigned)rng_below(&x->rng, STAGE_NODES);

	fleet_kill(s->fleet, i);
	stage_nap_ms(100);
	stage_start(s, i);
	x->n_kills++;
}

static void be_down(struct storm *x, int64_t ms)
{
	struct stage *s = &x->pair.rig.stage;

	stage_kill_all(s);
	alter_for(x, ms);
	stage_start_all(s);
	x->n_kills += STAGE_NODES;
}

static void approve(struct storm *x, uint32_t id)
{
	acts_try_approve(&x->pair.rig.stage, id);
	x->n_approved++;
}

static void rage(struct storm *x, enum storm_when when, int64_t ms)
{
	int64_t until = stage_now_ms() + ms;

	if (when == STORM_DOWN)
		be_down(x, ms / 2);
	while (stage_now_ms() < until) {
		alter_for(x, 200);
		if (when == STORM_RUNNING && rng_below(&x->rng, 12) == 0)
			kill_one(x);
		uint32_t id = acts_pending(&x->pair.rig.stage, "item");
		if (id && rng_below(&x->rng, 3) == 0)
			approve(x, id);
	}
}

/* -- what is left ---------------------------------------------------------- */
/* Columns that both have, in one order. */
static void common(struct storm *x, char *sql, size_t cap)
{
	const struct rig *r = &x->pair.rig;
	size_t n = (size_t)snprintf(sql, cap, "SELECT id,uid,n,saw,note");

	for (size_t i = 0; i < x->n_names && n < cap - 64; i++)
		if (altered_has_column(&r->a, x->names[i]) &&
		    altered_has_column(&r->b, x->names[i]))
			n += (size_t)snprintf(sql + n, cap - n, ",%s",
					      x->names[i]);
	snprintf(sql + n, cap - n, " FROM item ORDER BY id");
}

/* Whoever has the other side's last row has read its stream to the end. */
static void write_last(const struct side *s, int id)
{
	link_oncef(s, "INSERT INTO item (id,uid,n) VALUES (%d,'last',0)", id);
}

/* Everything that waits is taken as it is, until both sides are equal. A change
 * is asked for when the stream has come to it, and each one in front may take
 * its five seconds: that nothing waits for a while says nothing. sql: what was
 * compared. */
static void take_all(struct storm *x, char *sql, size_t cap)
{
	struct rig *r = &x->pair.rig;
	struct side_link *a = link_dial(&r->a), *b = link_dial(&r->b);
	int64_t until = stage_now_ms() + ENDS_MS;
	char why[2048] = "";
	uint32_t id;

	do {
		if (stage_now_ms() > until)
			stage_fail(&r->stage, "a and b differ: %s", why);
		stage_nap_ms(100);
		id = acts_pending(&r->stage, "item");
		if (id)
			approve(x, id);
		common(x, sql, cap);
	} while (!stage_is_equal(a, b, sql, why, sizeof why) || id);
	side_hang_up(a);
	side_hang_up(b);
}

static void check_columns(struct storm *x, const struct side *s)
{
	char sql[160];

	for (size_t i = 0; i < x->n_names; i++) {
		if (!altered_has_column(s, x->names[i]))
			continue;
		snprintf(sql, sizeof sql,
			 "SELECT count(*) FROM item WHERE %s NOT LIKE '%.2s%%'",
			 x->names[i], x->names[i]);
		acts_wait_number(&x->pair.rig.stage, s, sql, 0);
	}
}

/* Did somebody find this version of the row, and make another one of it, or
 * none? Then it is not what may be left. */
static const struct load_write *find_end(const struct storm *x, int64_t key,
					 const char *uid)
{
	for (size_t i = 0; i < x->pair.n; i++) {
		size_t n;
		const struct load_write *w =
			load_writes(x->pair.writers[i], &n);
		for (size_t j = 0; j < n; j++)
			if (w[j].key == key && strcmp(w[j].saw, uid) == 0)
				return &w[j];
	}
	return NULL;
}

static void check_rows(struct storm *x)
{
	struct side_link *link = link_dial(&x->pair.rig.a);
	struct side_rows rows = {0};
	struct err e = {0};
	unsigned n_stale = 0;

	if (side_query(link,
		       "SELECT id, uid FROM item WHERE uid LIKE '%-%' AND saw "
		       "NOT LIKE 'n%'",
		       &rows, &e))
		stage_fail(&x->pair.rig.stage, "%s", e.text);
	for (size_t i = 0; i < rows.n; i++) {
		char *uid = NULL;
		int64_t key = strtoll(rows.rows[i], &uid, 10);
		const struct load_write *w = find_end(x, key, uid + 1);
		if (!w)
			continue;
		print_error("row %lld is %s, of which somebody made %s\n",
			    (long long)key, uid + 1,
			    w->uid[0] ? w->uid : "none");
		n_stale++;
	}
	side_rows_free(&rows);
	side_hang_up(link);
	if (n_stale)
		stage_fail(&x->pair.rig.stage, "%u rows are stale", n_stale);
}

/* -- the whole ------------------------------------------------------------- */
static void load_rows(const struct side *s)
{
	struct side_link *link = link_dial(s);
	static char sql[SQL_MAX];

	for (int id = 0; id < LOADED_ROWS;) {
		size_t n = (size_t)snprintf(
			sql, sizeof sql, "INSERT INTO item (id,uid,n) VALUES ");
		for (int i = 0; i < 250; i++, id++)
			n += (size_t)snprintf(sql + n, sizeof sql - n,
					      "%s(%d,'base',%d)", i ? "," : "",
					      FIRST_LOADED + id, id);
		link_must(link, sql);
	}
	side_hang_up(link);
}

static void storm(enum side_kind a, enum side_kind b, enum storm_when when,
		  enum storm_sides which)
{
	int64_t seconds = stage_setting("SYNOD_STORM_S", STORM_S);
	struct storm *x = calloc(1, sizeof *x);
	static char sql[SQL_MAX];

	assert_non_null(x);
	altered_open(&x->pair, a, b);
	struct rig *r = &x->pair.rig;
	rng_init(&x->rng, rig_seed());
	if (which == STORM_ONE_SIDE)
		x->altered = rng_below(&x->rng, 2) ? &r->b : &r->a;
	for (; x->n_names < COLUMNS; x->n_names++)
		snprintf(x->names[x->n_names], sizeof x->names[0], "c%u",
			 (unsigned)x->n_names);
	if (when == STORM_LOADING)
		load_rows(&r->a);
	altered_define(&x->pair);
	if (when != STORM_LOADING)
		stage_wait_running(&r->stage);
	altered_write(&x->pair, LOAD_CHURN);
	rage(x, when, seconds * 1000);
	altered_rest(&x->pair);
	write_last(&r->a, LAST_ROW);
	write_last(&r->b, LAST_ROW + 1);
	take_all(x, sql, sizeof sql);
	stage_wait_running(&r->stage);
	print_message("%u statements, %u refused, %u kills, %u approved: %s\n",
		      x->n_alters, x->n_refused, x->n_kills, x->n_approved,
		      sql);
	check_columns(x, &r->a);
	check_columns(x, &r->b);
	/* While a table is paused its side is not listened to, and what both
	 * changed meanwhile is lost there. */
	if (x->altered && !x->n_approved)
		check_rows(x);
	altered_close(&x->pair);
	free(x);
}

/* -- tests ----------------------------------------------------------------- */
static void test_postgres_loading(void **state)
{
	storm(SIDE_POSTGRES, SIDE_POSTGRES, STORM_LOADING, STORM_ONE_SIDE);
}

static void test_mariadb_postgres_down(void **state)
{
	storm(SIDE_MARIADB, SIDE_POSTGRES, STORM_DOWN, STORM_ONE_SIDE);
}

static void test_nightly_postgres_both_sides(void **state)
{
	storm(SIDE_POSTGRES, SIDE_POSTGRES, STORM_RUNNING, STORM_BOTH_SIDES);
}

static void test_nightly_mariadb_postgres_both_sides(void **state)
{
	storm(SIDE_MARIADB, SIDE_POSTGRES, STORM_DOWN, STORM_BOTH_SIDES);
}

static void test_nightly_postgres_down(void **state)
{
	storm(SIDE_POSTGRES, SIDE_POSTGRES, STORM_DOWN, STORM_ONE_SIDE);
}

static void test_nightly_postgres_running(void **state)
{
	storm(SIDE_POSTGRES, SIDE_POSTGRES, STORM_RUNNING, STORM_ONE_SIDE);
}

static void test_nightly_mariadb_postgres_loading(void **state)
{
	storm(SIDE_MARIADB, SIDE_POSTGRES, STORM_LOADING, STORM_ONE_SIDE);
}

static void test_nightly_mariadb_postgres_running(void **state)
{
	storm(SIDE_MARIADB, SIDE_POSTGRES, STORM_RUNNING, STORM_ONE_SIDE);
}

static void test_nightly_mariadb_running(void **state)
{
	storm(SIDE_MARIADB, SIDE_MARIADB, STORM_RUNNING, STORM_ONE_SIDE);
}

static void test_nightly_postgres_sqlite_running(void **state)
{
	storm(SIDE_POSTGRES, SIDE_SQLITE, STORM_RUNNING, STORM_ONE_SIDE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_loading),
		cmocka_unit_test(test_mariadb_postgres_down),
		cmocka_unit_test(test_nightly_postgres_both_sides),
		cmocka_unit_test(test_nightly_mariadb_postgres_both_sides),
		cmocka_unit_test(test_nightly_postgres_down),
		cmocka_unit_test(test_nightly_postgres_running),
		cmocka_unit_test(test_nightly_mariadb_postgres_loading),
		cmocka_unit_test(test_nightly_mariadb_postgres_running),
		cmocka_unit_test(test_nightly_mariadb_running),
		cmocka_unit_test(test_nightly_postgres_sqlite_running),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
