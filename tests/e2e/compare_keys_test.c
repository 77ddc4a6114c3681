/* Comparisons of real tables whose keys are texts, composite, UUIDs or bytes,
 * and which the two sides sort differently. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "base/digest.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ROWS = 3000, EVERY = 500, EXIT_DIFFERENT = 6 };
enum key_kind { KEY_TEXT, KEY_UUID, KEY_BYTES, KEY__N };

/* Row i is missing on a, is missing on b, or differs. */
enum { ONLY_B = 7, ONLY_A = 190, CHANGED = 333 };

static const char *const tables[KEY__N] = {"by_text", "by_uuid", "by_bytes"};

static void print_key(const struct side *s, enum key_kind kind, int i,
		      char *out, size_t cap)
{
	static const char *const prefixes[] = {"a", "B", "_c", "\xc3\xa9",
					       "Z-"};
	const uint64_t hash = digest64(&i, sizeof i);

	if (kind == KEY_TEXT)
		(void)snprintf(out, cap, "'%s%d'", prefixes[i % 5], i % 400);
	else if (kind == KEY_UUID)
		(void)snprintf(out, cap, "'%08x-0000-1000-8000-%012x'",
			       (unsigned)hash, (unsigned)(hash >> 32));
	else
		(void)snprintf(out, cap,
			       s->kind == SIDE_POSTGRES ? "'\\x%08x00'"
							: "x'%08x00'",
			       (unsigned)hash);
}

static void fill_table(const struct side *s, enum key_kind kind,
		       const char *type, bool is_b)
{
	struct side_link *link = link_dial(s);
	char key[64];

	link_mustf(link,
		   "CREATE TABLE %s (k %s NOT NULL, n INTEGER NOT NULL, v "
		   "INTEGER, PRIMARY KEY (k, n))",
		   tables[kind], type);
	link_must(link, "BEGIN");
	for (int i = 0; i < ROWS; i++) {
		if (i % EVERY == (is_b ? ONLY_A : ONLY_B))
			continue;
		print_key(s, kind, i, key, sizeof key);
		link_mustf(link, "INSERT INTO %s VALUES (%s, %d, %d)",
			   tables[kind], key, i, is_b && i % EVERY == CHANGED);
	}
	link_must(link, "COMMIT");
	side_hang_up(link);
}

static void expect_planted_rows(const json_t *rows)
{
	bool is_seen[KEY__N][ROWS] = {0};

	assert_int_equal(json_array_size(rows), KEY__N * 3 * ROWS / EVERY);
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const char *table =
			json_string_value(json_object_get(row, "table"));
		const char *key =
			json_string_value(json_object_get(row, "key"));
		const char *last = key ? strrchr(key, '=') : NULL;
		const long n = last ? strtol(last + 1, NULL, 10) : 0;
		size_t kind = 0;

		while (table && kind + 1 < KEY__N &&
		       !strstr(table, tables[kind]))
			kind++;
		assert_in_range(n, 1, ROWS - 1);
		assert_true(n % EVERY == ONLY_A || n % EVERY == ONLY_B ||
			    n % EVERY == CHANGED);
		assert_false(is_seen[kind][n]);
		is_seen[kind][n] = true;
	}
}

static void compare_pair(enum side_kind a, const char *const *a_types,
			 enum side_kind b, const char *const *b_types)
{
	struct rig r;

	rig_open(&r, a, b);
	for (enum key_kind kind = 0; kind < KEY__N; kind++) {
		fill_table(&r.a, kind, a_types[kind], false);
		fill_table(&r.b, kind, b_types[kind], true);
	}
	rig_sync(&r, "    from: a\n    to: b\n    initial: { load: none }\n    "
		     "tables: [by_text, by_uuid, by_bytes]\n");

	struct acts_said said =
		acts_synodctl(&r.stage, SYNODCTL_PATH,
			      "sync compare pair --limit 1000 -o json");
	json_t *json = json_loads(said.text, 0, NULL);

	if (!json || said.code != EXIT_DIFFERENT)
		stage_fail(&r.stage, "sync compare ended with %d: %s",
			   said.code, said.text);
	expect_planted_rows(json_object_get(json, "result"));
	json_decref(json);
	free(said.text);
	rig_close(&r);
}

static const char *const mariadb[] = {
	"VARCHAR(20) CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci", "UUID",
	"VARBINARY(8)"};
static const char *const postgres[] = {"TEXT COLLATE \"C\"", "UUID", "BYTEA"};

static void test_two_products(void **state)
{
	compare_pair(SIDE_MARIADB, mariadb, SIDE_POSTGRES, postgres);
}

static void test_two_collations_of_postgres(void **state)
{
	compare_pair(SIDE_POSTGRES,
		     (const char *const[]){"TEXT COLLATE \"en-x-icu\"", "UUID",
					   "BYTEA"},
		     SIDE_POSTGRES, postgres);
}

static void test_two_mariadb(void **state)
{
	compare_pair(SIDE_MARIADB, mariadb, SIDE_MARIADB, mariadb);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_two_products),
		cmocka_unit_test(test_two_collations_of_postgres),
		cmocka_unit_test(test_two_mariadb),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
