/* Two shops with equal ids fill the tables of one office, each its part; and
 * one table is copied in several forms. Nodes are killed meanwhile. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include <jansson.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

/* More than a reader takes at once. */
enum { ROWS = 1200 };

/* The rig's two sides, and a SQLite file "c". */
struct world {
	struct rig r;
	struct side c;
};

static void world_open(struct world *w, enum side_kind a, enum side_kind b)
{
	rig_open(&w->r, a, b);
	side_sqlite(&w->c, "c", w->r.dir);
	/* A file has to be there before it gets tables. */
	link_once(&w->c, "PRAGMA user_version = 1");
	if (b == SIDE_SQLITE)
		link_once(&w->r.b, "PRAGMA user_version = 1");
	if (b == SIDE_POSTGRES)
		link_once(&w->r.b, "GRANT CREATE ON SCHEMA public TO synod");
}

/* These syncs and no others; what a side lacks is made. */
static void define(struct world *w, const char *first, const char *second)
{
	char text[8192];

	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%s%s%ssyncs:\n%s%s", w->r.a.yaml,
		 w->r.b.yaml, w->c.yaml, first, second);
	acts_define_creating(&w->r.stage, text);
	acts_define_all(&w->r.stage, text);
	stage_wait_running(&w->r.stage);
}

struct query {
	const struct side *side;
	const char *sql;
};

static struct side_rows rows_of(struct query q)
{
	struct side_link *l = link_dial(q.side);
	struct side_rows rows = {0};

	/* A column may not be there yet. */
	(void)side_query(l, q.sql, &rows, NULL);
	side_hang_up(l);
	return rows;
}

/* The second one comes to give the rows that the first one gives now. */
static void wait_same(struct world *w, struct query from, struct query into)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct side_rows a = rows_of(from);

	assert_true(a.n > 0);
	for (size_t n = 0, n_there = 0; n < a.n || n < n_there;
	     stage_nap_ms(20)) {
		struct side_rows b = rows_of(into);

		n_there = b.n;
		for (n = 0;
		     n < a.n && n < b.n && !strcmp(a.rows[n], b.rows[n]);)
			n++;
		if (stage_now_ms() > until)
			stage_fail(&w->r.stage, "%s: row %zu is %s, not %s",
				   into.sql, n, n < b.n ? b.rows[n] : "none",
				   n < a.n ? a.rows[n] : "none");
		side_rows_free(&b);
	}
	side_rows_free(&a);
}

/* `sync compare` finds the sides of its first table equal, with so many rows.
 */
static void must_compare(struct world *w, const char *sync, int n_rows)
{
	char words[64], rows[32];

	snprintf(words, sizeof words, "sync compare %s -o json", sync);
	snprintf(rows, sizeof rows, ": %d", n_rows);
	struct acts_said run = acts_synodctl(&w->r.stage, SYNODCTL_PATH, words);
	if (run.code)
		stage_fail(&w->r.stage, "sync compare: %s", run.text);
	json_t *said = json_loads(run.text, 0, NULL);
	free(run.text);
	const json_t *tables =
		json_object_get(json_object_get(said, "summary"), "tables");
	const json_t *list = json_object_get(json_array_get(tables, 0), "rows");
	assert_int_equal(json_array_size(list), 2);
	for (size_t i = 0; i < 2; i++)
		assert_string_equal(
			strrchr(json_string_value(json_array_get(list, i)),
				':'),
			rows);
	json_decref(said);
}

static void fill(const struct side *s, const char *mark)
{
	struct side_link *l = link_dial(s);

	link_must(l,
		  "CREATE TABLE sale (id INTEGER PRIMARY KEY, code "
		  "VARCHAR(20) NOT NULL UNIQUE, who VARCHAR(20), n INTEGER)");
	link_must(l,
		  "CREATE TABLE line (id INTEGER PRIMARY KEY, sale INTEGER, "
		  "FOREIGN KEY (sale) REFERENCES sale (id) ON DELETE CASCADE)");
	link_must(l, "BEGIN");
	for (int i = 1; i <= ROWS; i++)
		link_mustf(l, "INSERT INTO sale VALUES (%d, 'k%d', '%s', %d)",
			   i, i, mark, i % 10);
	link_must(l, "INSERT INTO line VALUES (1, 1), (2, 2), (3, 3)");
	link_must(l, "COMMIT");
	side_hang_up(l);
}

static void empty_lines(const struct side *s)
{
	link_once(s, s->kind == SIDE_SQLITE ? "DELETE FROM line"
					    : "TRUNCATE TABLE line");
}

/* -- several sources into one table ---------------------------------------- */

#define SHOP(name, from, value, land)                                   \
	"  " name ":\n    from: " from "\n    to: b\n    tables:\n"     \
	"      - { table: sale, fields: [all, { b: shop, value: " value \
	" }, { b: land, value: " land " }] }\n"                         \
	"      - { table: 'l*', fields: [all, { b: shop, value: " value \
	" }, { b: land, value: " land " }] }\n"
static const char BERLIN[] = SHOP("berlin", "a", "berlin", "49");
static const char PARIS[] = SHOP("paris", "c", "\"l'\\\\opéra\"", "33");

static void wait_parts(struct world *w)
{
	const struct side *shops[] = {&w->r.a, &w->c};
	const char *const parts[] = {"land = 49 AND shop = 'berlin'",
				     "land = 33 AND shop LIKE 'l''_opéra'"};
	const char *const selects[] = {"SELECT id, code, who, n FROM sale",
				       "SELECT id, sale FROM line"};
	char here[256], there[256];

	for (size_t i = 0; i < 4; i++) {
		snprintf(here, sizeof here, "%s ORDER BY id", selects[i / 2]);
		snprintf(there, sizeof there, "%s WHERE %s ORDER BY id",
			 selects[i / 2], parts[i % 2]);
		wait_same(w, (struct query){shops[i % 2], here},
			  (struct query){&w->r.b, there});
	}
}

static void try_shops(enum side_kind shop, enum side_kind office)
{
	struct world w;
	const struct side *a = &w.r.a, *b = &w.r.b;

	world_open(&w, shop, office);
	fill(a, "ann");
	fill(&w.c, "cleo");
	define(&w, BERLIN, PARIS);
	link_once(b, "INSERT INTO sale (shop, land, id, code) VALUES ('own', "
		     "0, 5, 'k5')");
	wait_parts(&w);

	link_once(a, "DELETE FROM sale WHERE id = 3 OR id = 5");
	link_once(&w.c, "UPDATE sale SET n = n + 1");
	stage_restart_owner(&w.r.stage, "berlin/b/apply");
	link_once(a, "UPDATE sale SET id = 9000 WHERE id = 7");
	link_once(&w.c, "UPDATE sale SET id = 9000 WHERE id = 8");
	empty_lines(a);
	link_once(a, "INSERT INTO line VALUES (2, 9)");
	wait_parts(&w);

	/* Put back, it is compared with what it has at the office. */
	define(&w, "", PARIS);
	link_once(a, "DELETE FROM sale WHERE id BETWEEN 101 AND 200");
	link_once(a, "UPDATE sale SET who = 'bea' WHERE id = 1100");
	define(&w, BERLIN, PARIS);
	wait_parts(&w);

	/* Both get a column, and the office has it for both. */
	link_once(b, "ALTER TABLE sale ADD tip INTEGER");
	link_once(a, "ALTER TABLE sale ADD tip INTEGER");
	link_once(a, "UPDATE sale SET tip = 4 WHERE id = 1");
	acts_wait_number(&w.r.stage, b,
			 "SELECT coalesce(sum(tip), 0) FROM sale", 4);
	link_once(&w.c, "ALTER TABLE sale ADD tip INTEGER");
	link_once(&w.c, "UPDATE sale SET tip = 3 WHERE id = 1");
	acts_wait_number(&w.r.stage, b, "SELECT sum(tip) FROM sale", 7);

	must_compare(&w, "berlin", ROWS - 102);
	acts_wait_number(&w.r.stage, b, "SELECT count(*) FROM sale",
			 2 * ROWS - 102 + 1);
	rig_finish(&w.r);
}

static void test_shops_fill_a_postgres(void **state)
{
	try_shops(SIDE_MARIADB, SIDE_POSTGRES);
}

static void test_nightly_shops_fill_a_mariadb(void **state)
{
	try_shops(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_nightly_shops_fill_a_sqlite(void **state)
{
	try_shops(SIDE_POSTGRES, SIDE_SQLITE);
}

/* The one is refused, and the other one stays as it is. */
static void test_nightly_a_value_is_unique_among_all_shops(void **state)
{
	static const enum side_kind kinds[] = {SIDE_SQLITE, SIDE_POSTGRES,
					       SIDE_MARIADB};

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
		struct world w;
		const struct side *b = &w.r.b;

		world_open(&w, SIDE_SQLITE, kinds[i]);
		link_once(&w.r.a, "CREATE TABLE card (id INTEGER PRIMARY KEY, "
				  "n INTEGER)");
		link_once(&w.c, "CREATE TABLE card (id INTEGER PRIMARY KEY, n "
				"INTEGER)");
		link_once(b, "CREATE TABLE card (n INTEGER UNIQUE, id INTEGER "
			     "NOT NULL, shop SMALLINT NOT NULL, kind "
			     "VARCHAR(9), PRIMARY KEY (id, shop))");
		link_once(&w.r.a, "INSERT INTO card VALUES (1, 77)");
		define(&w,
		       "  one: { from: a, to: b, tables: [{ table: card, "
		       "fields: [all, { b: shop, value: 1 }, { b: kind, value: "
		       "till }] }] }\n",
		       "  two: { from: c, to: b, tables: [{ table: card, "
		       "fields: [all, { b: shop, value: 2 }] }] }\n");
		acts_wait_number(
			&w.r.stage, b,
			"SELECT count(*) FROM card WHERE kind = 'till'", 1);

		link_once(&w.c, "INSERT INTO card VALUES (1, 77)");
		acts_wait_letters(&w.r.stage, 1);
		acts_wait_number(&w.r.stage, b,
				 "SELECT sum(shop) FROM card WHERE n = 77", 1);
		link_once(&w.r.a, "UPDATE card SET n = 78");

		acts_wait_number(&w.r.stage, b,
				 "SELECT sum(shop * n) FROM card", 78 + 2 * 77);
		acts_wait_letters(&w.r.stage, 0);
		rig_finish(&w.r);
	}
}

/* -- one source in several forms ------------------------------------------- */

static const char WHOLE[] = "  whole: { from: a, to: b, tables: all }\n";
static const char OTHERS[] =
	"  some:\n    from: a\n    to: b\n    tables:\n"
	"      - { a: sale, b: few, fields: [n, { column: code, to_b: "
	"upper(v) }], where: { a: n >= 5 } }\n"
	"  more: { from: a, to: c, tables: [sale, line], schema: evolve }\n";

static void wait_others(struct world *w)
{
	static const char all[] = "SELECT id, code, n FROM sale ORDER BY id";
	const struct side *a = &w->r.a;

	wait_same(w,
		  (struct query){a, "SELECT id, upper(code), n FROM sale WHERE "
				    "n >= 5 ORDER BY id"},
		  (struct query){&w->r.b,
				 "SELECT id, code, n FROM few ORDER BY id"});
	wait_same(w, (struct query){a, all}, (struct query){&w->c, all});
	stage_wait_equal(&w->r.stage, a, &w->c,
			 "SELECT id, sale FROM line ORDER BY id");
}

static void try_forms(enum side_kind source)
{
	static const char all[] =
		"SELECT id, code, who, n FROM sale ORDER BY id";
	struct world w;
	const struct side *a = &w.r.a, *b = &w.r.b;

	world_open(&w, source, SIDE_SQLITE);
	fill(a, "ann");
	define(&w, WHOLE, "");
	stage_wait_equal(&w.r.stage, a, b, all);
	/* It would be written over if the first form were loaded again. */
	link_once(b, "UPDATE line SET sale = 4 WHERE id = 1");
	define(&w, WHOLE, OTHERS);
	link_once(a, "UPDATE sale SET n = 9 - n WHERE id < 600");
	stage_restart_owner(&w.r.stage, "a/capture");
	link_once(a, "UPDATE sale SET id = id + 5000 WHERE id > 1190");
	if (source == SIDE_SQLITE) /* its foreign keys are off */
		link_once(a, "DELETE FROM line WHERE sale = 3");
	link_once(a, "DELETE FROM sale WHERE id = 3 OR id = 18");
	wait_others(&w);
	stage_wait_equal(&w.r.stage, a, b, all);
	acts_wait_number(&w.r.stage, b, "SELECT sale FROM line WHERE id = 1",
			 4);

	/* Each does with a new column what its own sync says. */
	empty_lines(a);
	link_once(a, "ALTER TABLE sale ADD tip INTEGER");
	link_once(a, "UPDATE sale SET tip = 4, n = 8 WHERE id = 1");
	wait_same(&w, (struct query){a, "SELECT sum(tip) FROM sale"},
		  (struct query){&w.c, "SELECT sum(tip) FROM sale"});
	wait_others(&w);
	stage_wait_equal(&w.r.stage, a, b, all);
	acts_wait_number(&w.r.stage, b, "SELECT count(*) FROM line", 0);
	assert_int_equal(acts_pending(&w.r.stage, NULL), 0);

	define(&w, "", OTHERS);
	link_once(a, "UPDATE sale SET n = 7 WHERE id < 50");
	wait_others(&w);
	must_compare(&w, "more", ROWS - 2);

	/* A column goes that only one of them has. */
	link_once(a, "ALTER TABLE sale DROP COLUMN who");
	link_once(a, "UPDATE sale SET n = 99 WHERE id = 1");
	acts_wait_number(&w.r.stage, b, "SELECT max(n) FROM few", 99);
	link_once(a, "UPDATE sale SET n = 100 WHERE id = 2");
	wait_others(&w);
	acts_wait_number(&w.r.stage, &w.c, "SELECT count(who) FROM sale",
			 ROWS - 2);
	assert_int_equal(acts_pending(&w.r.stage, NULL), 0);
	rig_finish(&w.r);
}

static void test_postgres_is_copied_in_three_forms(void **state)
{
	try_forms(SIDE_POSTGRES);
}

static void test_nightly_mariadb_is_copied_in_three_forms(void **state)
{
	try_forms(SIDE_MARIADB);
}

static void test_nightly_sqlite_is_copied_in_three_forms(void **state)
{
	try_forms(SIDE_SQLITE);
}

static void test_nightly_an_endless_condition_stops_its_own_form(void **state)
{
	struct world w;
	const struct side *a = &w.r.a;

	world_open(&w, SIDE_SQLITE, SIDE_SQLITE);
	fill(a, "ann");
	define(&w, WHOLE,
	       "  some: { from: a, to: c, tables: [{ table: sale, where: { a: "
	       "\"re.match(row.who, '^(a+)+[nx]+$')\" } }] }\n");

	link_once(a, "UPDATE sale SET who = "
		     "'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!n' WHERE id = 1");
	acts_wait_pending(&w.r.stage, "sale");
	link_once(a, "UPDATE sale SET n = 100 WHERE id = 2");

	stage_wait_equal(&w.r.stage, a, &w.r.b,
			 "SELECT id, n FROM sale ORDER BY id");
	rig_finish(&w.r);
}

static void test_nightly_a_column_gets_wider_in_each_form(void **state)
{
	static const char all[] = "SELECT id, who FROM sale ORDER BY id";
	struct world w;
	const struct side *a = &w.r.a, *b = &w.r.b;

	world_open(&w, SIDE_POSTGRES, SIDE_POSTGRES);
	fill(a, "ann");
	define(&w, "  x: { from: a, to: b, schema: evolve, tables: [sale] }\n",
	       "  y: { from: a, to: b, schema: evolve, tables: [{ a: sale, b: "
	       "twin }] }\n");
	link_once(a, "UPDATE sale SET who = 'bea' WHERE id = 1");
	stage_wait_equal(&w.r.stage, a, b, all);

	link_once(a, "ALTER TABLE sale ALTER who TYPE varchar(40)");
	link_once(a, "UPDATE sale SET who = repeat('x', 40) WHERE id = 1");

	stage_wait_equal(&w.r.stage, a, b, all);
	wait_same(&w, (struct query){a, all},
		  (struct query){b, "SELECT id, who FROM twin ORDER BY id"});
	rig_finish(&w.r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_shops_fill_a_postgres),
		cmocka_unit_test(test_postgres_is_copied_in_three_forms),
		cmocka_unit_test(test_nightly_shops_fill_a_mariadb),
		cmocka_unit_test(test_nightly_shops_fill_a_sqlite),
		cmocka_unit_test(
			test_nightly_a_value_is_unique_among_all_shops),
		cmocka_unit_test(test_nightly_mariadb_is_copied_in_three_forms),
		cmocka_unit_test(test_nightly_sqlite_is_copied_in_three_forms),
		cmocka_unit_test(
			test_nightly_an_endless_condition_stops_its_own_form),
		cmocka_unit_test(test_nightly_a_column_gets_wider_in_each_form),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
