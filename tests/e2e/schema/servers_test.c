/* Real servers take every statement of drawn schemas and of their writers, and
 * have the rows that the model says: without Synod, so that what fails beside
 * it fails because of it. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/e2e/links.h"
#include "tests/e2e/schema/author.h"
#include "tests/e2e/schema/house.h"

enum { SEEDS = 40, WRITES = 100, AUTHORS = 2 };

static void check_rows(const struct side *side, const struct schema *s,
		       const struct author *authors)
{
	struct side_link *link = link_dial(side);
	char sql[64];

	for (unsigned t = 0; t < s->n_tables; t++) {
		int64_t n = SCHEMA_SHARED;
		for (unsigned i = 0; i < AUTHORS; i++)
			n += author_count(&authors[i], t);
		snprintf(sql, sizeof sql, "SELECT count(*) FROM %s",
			 s->tables[t].name);
		if (link_number(link, sql) != n)
			fail_msg("%s: %s has %d rows, expected %d", side->name,
				 s->tables[t].name, (int)link_number(link, sql),
				 (int)n);
	}
	side_hang_up(link);
}

static void try_seed(struct house *house, enum side_kind kind, uint64_t seed,
		     struct author *authors)
{
	const enum side_kind kinds[2] = {kind, kind};
	struct schema s;
	struct side side;
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	schema_draw(&s, seed, kinds, 0);
	schema_print(&s, kind, out);
	schema_print_triggers(&s, kind, out);
	author_share(&s, kind, out);
	for (unsigned i = 0; i < AUTHORS; i++)
		author_init(&authors[i], &s, kind, seed, i);
	for (int n = 0; n < WRITES; n++)
		author_write(&authors[n % AUTHORS], out);
	fclose(out);
	house_add(house, 0, kind, seed, &side);
	house_sweep(house);
	link_once(&side, text);
	check_rows(&side, &s, authors);
	free(text);
}

static void try_kind(enum side_kind kind)
{
	struct author *authors = calloc(AUTHORS, sizeof *authors);
	struct house house;

	assert_non_null(authors);
	house_open(&house, NULL);
	for (uint64_t seed = 1; seed <= SEEDS; seed++)
		try_seed(&house, kind, seed, authors);
	house_close(&house);
	free(authors);
}

static void test_postgres_takes_every_statement(void **state)
{
	try_kind(SIDE_POSTGRES);
}

static void test_mariadb_takes_every_statement(void **state)
{
	try_kind(SIDE_MARIADB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_takes_every_statement),
		cmocka_unit_test(test_mariadb_takes_every_statement),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.schema_servers", tests, NULL,
					   NULL);
}
