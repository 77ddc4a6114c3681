/* Ordinary tables that nobody here wrote, drawn from a seed, between each two
 * kinds of databases: they are loaded while applications write on both sides
 * and a node is killed. All sides end equal, no letter is left, and no
 * statement of an application is refused. With each seventh seed they are
 * rivals (schema/rival.h): they begin behind the load, and fight over the same
 * rows. With another seventh the sync goes one way.
 *
 *   test_e2e_schemas SECONDS    as many seeds as begin within them: those
 *                               that are kept, then from 1 on
 *   SYNOD_SEED=N                this one and no other
 *   SYNOD_FIRST=N               from this one on
 *   SYNOD_WITHOUT=carry,self    these forms are left out: which one is it? */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/schema/house.h"
#include "tests/e2e/schema/judge.h"
#include "tests/e2e/schema/rival.h"
#include "tests/e2e/schema/writer.h"

enum { WRITERS = 4, FILLED = 60, RIVALS_EACH = 7, ONE_WAY = 3 };

static const enum side_kind pairs[][2] = {
	{SIDE_POSTGRES, SIDE_POSTGRES}, {SIDE_MARIADB, SIDE_POSTGRES},
	{SIDE_SQLITE, SIDE_POSTGRES},   {SIDE_MARIADB, SIDE_MARIADB},
	{SIDE_SQLITE, SIDE_SQLITE},
};
static const char *const kind_names[] = {"sqlite", "postgres", "mariadb"};

/* Each has shown a fault, at some moment of its writers. */
static const uint64_t kept[] = {10007, 10011, 13016, 15027, 17021,
				20007, 52050, 54040, 73101};

static int64_t limit_ms = 150000;
static uint64_t last_seed; /* that was begun */

struct trial {
	struct stage *stage;
	uint64_t seed;
	bool has_rivals, is_one_way;
	const enum side_kind *kinds;
	struct schema schema;
	struct side sides[2];
	struct writer *writers;
};

/* -- one seed -------------------------------------------------------------- */
static int side_of(const struct trial *t, int writer)
{
	return t->is_one_way ? 0 : writer % 2;
}

/* The tables, what all sides have, and what only this one has before it meets
 * the other: parents and children that a load has to bring over. */
static void fill_side(struct trial *t, int i)
{
	struct side_link *link = link_dial(&t->sides[i]);
	enum side_kind kind = t->kinds[i];
	char *text = NULL;
	size_t len = 0;
	unsigned n_again = 0;
	struct err e = {0};
	FILE *out = open_memstream(&text, &len);

	if (kind == SIDE_SQLITE)
		fputs("PRAGMA journal_mode = WAL;\n"
		      "PRAGMA foreign_keys = ON;\n",
		      out);
	fputs(JUDGE_TABLE, out);
	schema_print(&t->schema, kind, out);
	schema_print_triggers(&t->schema, kind, out);
	author_share(&t->schema, kind, out);
	for (int w = 0; w < WRITERS; w++)
		for (int n = 0; n < FILLED && side_of(t, w) == i; n++)
			author_write(&t->writers[w].author, out);
	fclose(out);
	if (writer_run(link, text, &n_again, &e))
		fail_msg("%s: %s\n%s", t->sides[i].name, e.text, text);
	free(text);
	side_hang_up(link);
}

static void announce(const struct trial *t)
{
	char forms[256] = "";
	size_t n = 0;

	for (unsigned i = 0; i < SCHEMA__N; i++)
		if (t->schema.has[i])
			n += (size_t)snprintf(forms + n, sizeof forms - n,
					      " %s", schema_form_name(i));
	print_message("SYNOD_SEED=%" PRIu64 ": %s, %s, %s%u tables:%s\n",
		      t->seed, kind_names[t->kinds[0]], kind_names[t->kinds[1]],
		      t->has_rivals   ? "rivals, "
		      : t->is_one_way ? "one way, "
				      : "",
		      t->schema.n_tables, forms);
}

/* What the definition before this one named goes. */
static void define(struct trial *t)
{
	const struct side *a = &t->sides[0], *b = &t->sides[1];
	char way[256], text[4096];

	snprintf(way, sizeof way,
		 t->is_one_way ? "from: %s\n    to: %s" : "between: [%s, %s]",
		 a->name, b->name);
	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%s%ssyncs:\n  s%" PRIu64 ":\n"
		 "    %s\n    tables: all\n"
		 "    except: ['log_*']\n",
		 a->yaml, b->yaml, t->seed, way);
	acts_define_all(t->stage, text);
}

static void lose_a_node(struct trial *t)
{
	struct fleet *fleet = t->stage->fleet;
	unsigned i = (unsigned)(t->seed % fleet_size(fleet));

	fleet_kill(fleet, i);
	stage_start(t->stage, i);
}

static void start_writers(struct trial *t)
{
	for (int i = 0; i < WRITERS; i++) {
		t->writers[i].is_rival = t->has_rivals;
		writer_start(&t->writers[i], &t->sides[side_of(t, i)]);
	}
}

static void stop_writers(struct trial *t)
{
	unsigned n = 0, n_again = 0;

	for (int i = 0; i < WRITERS; i++) {
		writer_stop(&t->writers[i]);
		n += t->writers[i].n;
		n_again += t->writers[i].n_again;
	}
	print_message("  %u transactions, %u once more\n", n, n_again);
	for (int i = 0; i < WRITERS; i++)
		if (t->writers[i].problem[0])
			stage_fail(t->stage, "refused on %s: %s\n%s",
				   t->writers[i].side->name,
				   t->writers[i].problem,
				   t->writers[i].refused ? t->writers[i].refused
							 : "");
}

static void count_rows(const struct trial *t, size_t *out)
{
	for (unsigned i = 0; i < t->schema.n_tables; i++) {
		out[i] = SCHEMA_SHARED;
		for (int w = 0; w < WRITERS; w++)
			out[i] += author_count(&t->writers[w].author, i);
	}
}

static void try_seed(struct stage *stage, struct house *house, uint64_t seed)
{
	struct trial t = {.stage = stage,
			  .seed = seed,
			  .is_one_way = seed % RIVALS_EACH == ONE_WAY,
			  .has_rivals = seed % RIVALS_EACH == 0,
			  .kinds = pairs[seed % (sizeof pairs / sizeof *pairs)],
			  .writers = calloc(WRITERS, sizeof *t.writers)};
	const char *without = getenv("SYNOD_WITHOUT");
	size_t n_rows[SCHEMA_TABLES_MAX];

	assert_non_null(t.writers);
	last_seed = seed;
	schema_draw(&t.schema, seed, t.kinds,
		    schema_forms_of(without ? without : "") |
			    (t.has_rivals ? RIVAL_WITHOUT : 0));
	announce(&t);
	for (int i = 0; i < 2; i++)
		house_add(house, i, t.kinds[i], seed, &t.sides[i]);
	for (unsigned i = 0; i < WRITERS; i++)
		author_init(&t.writers[i].author, &t.schema,
			    t.kinds[side_of(&t, (int)i)], seed, i);
	for (int i = 0; i < 2; i++)
		fill_side(&t, i);
	if (t.has_rivals) {
		define(&t);
		stage_wait_running(stage);
		start_writers(&t);
	} else {
		start_writers(&t);
		define(&t);
	}
	lose_a_node(&t);
	stage_wait_running(stage);
	stop_writers(&t);
	house_sweep(house);
	count_rows(&t, n_rows);
	judge_settle(stage, t.sides, t.is_one_way ? 1 : 2);
	judge_end(stage, &t.schema, t.sides, t.has_rivals ? NULL : n_rows);
	free(t.writers);
}

/* -- all of them ----------------------------------------------------------- */
static void test_ordinary_tables_end_equal(void **state)
{
	int64_t until = stage_now_ms() + limit_ms;
	uint64_t only = (uint64_t)stage_setting("SYNOD_SEED", 0),
		 seed = (uint64_t)stage_setting("SYNOD_FIRST", 0);
	struct house house;
	struct stage stage;
	struct err e = {0};

	stage_open(&stage);
	house_open(&house, fleet_dir(stage.fleet));
	if (only)
		try_seed(&stage, &house, only);
	for (size_t i = 0; !only && !seed && i < sizeof kept / sizeof *kept;
	     i++)
		try_seed(&stage, &house, kept[i]);
	for (seed = seed ? seed : 1; !only && stage_now_ms() < until; seed++)
		try_seed(&stage, &house, seed);
	if (fleet_check_alive(stage.fleet, &e))
		stage_fail(&stage, "%s", e.text);
	stage_close(&stage);
	house_close(&house);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_ordinary_tables_end_equal),
	};

	if (argc > 1)
		limit_ms = strtoll(argv[1], NULL, 10) * 1000;
	int n_failed =
		cmocka_run_group_tests_name("e2e.schemas", tests, NULL, NULL);
	if (n_failed)
		print_message("again: SYNOD_SEED=%" PRIu64 " %s\n", last_seed,
			      argv[0]);
	return n_failed;
}
