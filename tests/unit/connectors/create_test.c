/* Tables of one system as statements of another one. */
#include <stdio.h>

#include "connectors/common/sql/create.h"
#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "sqlite_fixture.h"
#include "tests/unit/unit.h"

static struct connector_column of_postgres[] = {
	{.name = "id",
	 .type = VALUE_INT64,
	 .native = "integer",
	 .is_key = true,
	 .preset = "nextval('item_id_seq'::regclass)"},
	{.name = "Na\"m`e",
	 .type = VALUE_TEXT,
	 .native = "character varying(40)",
	 .preset = "'it''s'::character varying"},
	{.name = "code",
	 .type = VALUE_TEXT,
	 .native = "text",
	 .is_nullable = true},
	{.name = "note",
	 .type = VALUE_TEXT,
	 .native = "text",
	 .is_nullable = true,
	 .preset = "'-'::text"},
	{.name = "price",
	 .type = VALUE_DECIMAL,
	 .native = "numeric(10,2)",
	 .preset = "0.5"},
	{.name = "made",
	 .type = VALUE_TIMESTAMP,
	 .native = "timestamp(3) with time zone",
	 .preset = "now()"},
	{.name = "twice",
	 .type = VALUE_DECIMAL,
	 .native = "numeric(10,2)",
	 .is_generated = true},
	{.name = "owner",
	 .type = VALUE_INT64,
	 .native = "integer",
	 .is_nullable = true},
};
static struct connector_column of_mariadb[] = {
	{.name = "id",
	 .type = VALUE_INT64,
	 .native = "int(11)",
	 .is_key = true},
	{.name = "name",
	 .type = VALUE_TEXT,
	 .native = "varchar(40) character set utf8mb4 collate "
		   "utf8mb4_uca1400_ai_ci",
	 .preset = "'x'"},
	{.name = "owner",
	 .type = VALUE_INT64,
	 .native = "int(11)",
	 .is_nullable = true},
};
static struct connector_column of_sqlite[] = {
	{.name = "id",
	 .type = VALUE_INT64,
	 .native = "INTEGER",
	 .is_key = true},
	{.name = "name", .type = VALUE_TEXT, .native = "TEXT", .preset = "'x'"},
	{.name = "price",
	 .type = VALUE_NATIVE,
	 .native = "sqlite:numeric",
	 .declared = "NUMERIC(10,2)"},
	{.name = "sold",
	 .type = VALUE_NATIVE,
	 .native = "sqlite:numeric",
	 .declared = "DATETIME"},
	{.name = "owner",
	 .type = VALUE_INT64,
	 .native = "INTEGER",
	 .is_nullable = true},
};

static const struct foreign_key keys[] = {
	{.name = "owner",
	 .parent_name = "person",
	 .n = 1,
	 .columns = {"owner"},
	 .parent_columns = {"id"},
	 .on_delete = FOREIGN_KEY_SET_NULL},
};
static const struct foreign_key keys_of_postgres[] = {
	{.name = "owner",
	 .parent_name = "person",
	 .n = 1,
	 .columns = {"owner"},
	 .parent_columns = {"id"},
	 .on_delete = FOREIGN_KEY_CASCADE},
	{.n = 1, .columns = {"code"}},
};

struct given {
	const char *type;
	struct connector_schema schema;
};
#define SCHEMA(list, refs)                                             \
	{                                                              \
		.table = "item", .columns = (list),                    \
		.n = sizeof(list) / sizeof((list)[0]), .keys = (refs), \
		.n_keys = sizeof(refs) / sizeof((refs)[0])             \
	}
static const struct given postgres = {"postgresql",
				      SCHEMA(of_postgres, keys_of_postgres)};
static const struct given mariadb = {"mariadb", SCHEMA(of_mariadb, keys)};
static const struct given sqlite = {"sqlite", SCHEMA(of_sqlite, keys)};

static void expect(const struct given *from, const struct connector *into,
		   const char *sql)
{
	struct arena arena;
	struct err e = {0};

	arena_init(&arena, 4096);
	const struct connector_schema *schema = create_schema(
		into, native_kind_of(from->type), &from->schema, &arena, &e);
	if (!schema)
		print_message("%s\n", e.text);
	assert_non_null(schema);
	assert_string_equal(create_table(into, schema, &arena), sql);
	arena_free(&arena);
}

#define NO_PAD                                                                 \
	"/*M! collate utf8mb4_nopad_bin */ /*!80017 collate utf8mb4_0900_bin " \
	"*/"

static void test_of_postgresql(void **state)
{
	expect(&postgres, &connector_mariadb,
	       "CREATE TABLE IF NOT EXISTS `item` (`id` int NOT NULL, "
	       "`Na\"m``e` varchar(40) NOT NULL DEFAULT 'it''s', "
	       "`code` varchar(255) character set utf8mb4 " NO_PAD " NULL, "
	       "`note` longtext NULL DEFAULT ('-'), "
	       "`price` decimal(10,2) NOT NULL DEFAULT 0.5, "
	       "`made` datetime(3) NOT NULL, `owner` int NULL, "
	       "PRIMARY KEY (`id`), "
	       "UNIQUE (`code`), "
	       "FOREIGN KEY (`owner`) REFERENCES `person` (`id`) ON DELETE "
	       "CASCADE) DEFAULT CHARACTER SET utf8mb4;");
	expect(&postgres, &connector_mysql,
	       "CREATE TABLE IF NOT EXISTS `item` (`id` int NOT NULL, "
	       "`Na\"m``e` varchar(40) NOT NULL DEFAULT 'it''s', "
	       "`code` varchar(255) character set utf8mb4 " NO_PAD " NULL, "
	       "`note` longtext NULL DEFAULT ('-'), "
	       "`price` decimal(10,2) NOT NULL DEFAULT 0.5, "
	       "`made` datetime(3) NOT NULL, `owner` int NULL, "
	       "PRIMARY KEY (`id`), "
	       "UNIQUE (`code`), "
	       "FOREIGN KEY (`owner`) REFERENCES `person` (`id`) ON DELETE "
	       "CASCADE) DEFAULT CHARACTER SET utf8mb4;");
	expect(&postgres, &connector_sqlite,
	       "CREATE TABLE IF NOT EXISTS \"item\" (\"id\" INTEGER NOT NULL, "
	       "\"Na\"\"m`e\" VARCHAR(40) NOT NULL DEFAULT 'it''s', "
	       "\"code\" TEXT, \"note\" TEXT DEFAULT '-', "
	       "\"price\" NUMERIC(10,2) NOT NULL DEFAULT 0.5, "
	       "\"made\" TEXT NOT NULL, \"owner\" INTEGER, "
	       "PRIMARY KEY (\"id\"), "
	       "UNIQUE (\"code\"), "
	       "FOREIGN KEY (\"owner\") REFERENCES \"person\" (\"id\") ON "
	       "DELETE CASCADE);");
	expect(&postgres, &connector_postgres,
	       "CREATE TABLE IF NOT EXISTS \"public\".\"item\" (\"id\" integer "
	       "NOT NULL, "
	       "\"Na\"\"m`e\" character varying(40) NOT NULL DEFAULT 'it''s', "
	       "\"code\" text, \"note\" text DEFAULT '-', "
	       "\"price\" numeric(10,2) NOT NULL DEFAULT 0.5, "
	       "\"made\" timestamp(3) with time zone NOT NULL, "
	       "\"owner\" integer, PRIMARY KEY (\"id\"), "
	       "UNIQUE (\"code\"), "
	       "FOREIGN KEY (\"owner\") REFERENCES \"public\".\"person\" "
	       "(\"id\") ON DELETE CASCADE);");
}

static void test_of_mariadb(void **state)
{
	expect(&mariadb, &connector_postgres,
	       "CREATE TABLE IF NOT EXISTS \"public\".\"item\" (\"id\" integer "
	       "NOT NULL, "
	       "\"name\" character varying(40) NOT NULL DEFAULT 'x', "
	       "\"owner\" integer, PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"owner\") REFERENCES \"public\".\"person\" "
	       "(\"id\") ON DELETE SET NULL);");
	expect(&mariadb, &connector_mysql,
	       "CREATE TABLE IF NOT EXISTS `item` (`id` int(11) NOT NULL, "
	       "`name` varchar(40) character set utf8mb4 /*M!101001 collate "
	       "utf8mb4_uca1400_ai_ci */ /*!80000 collate utf8mb4_0900_ai_ci "
	       "*/ NOT NULL DEFAULT 'x', "
	       "`owner` int(11) NULL, PRIMARY KEY (`id`), "
	       "FOREIGN KEY (`owner`) REFERENCES `person` (`id`) ON DELETE SET "
	       "NULL) DEFAULT CHARACTER SET utf8mb4;");
	expect(&mariadb, &connector_sqlite,
	       "CREATE TABLE IF NOT EXISTS \"item\" (\"id\" INTEGER NOT NULL, "
	       "\"name\" VARCHAR(40) NOT NULL DEFAULT 'x', "
	       "\"owner\" INTEGER, PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"owner\") REFERENCES \"person\" (\"id\") ON "
	       "DELETE SET NULL);");
}

static void test_of_sqlite(void **state)
{
	expect(&sqlite, &connector_postgres,
	       "CREATE TABLE IF NOT EXISTS \"public\".\"item\" (\"id\" bigint "
	       "NOT NULL, "
	       "\"name\" text NOT NULL DEFAULT 'x', "
	       "\"price\" numeric NOT NULL, "
	       "\"sold\" timestamp NOT NULL, \"owner\" bigint, "
	       "PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"owner\") REFERENCES \"public\".\"person\" "
	       "(\"id\") ON DELETE SET NULL);");
	expect(&sqlite, &connector_mariadb,
	       "CREATE TABLE IF NOT EXISTS `item` (`id` bigint NOT NULL, "
	       "`name` longtext NOT NULL DEFAULT ('x'), "
	       "`price` decimal(10,2) NOT NULL, `sold` datetime(6) NOT NULL, "
	       "`owner` bigint NULL, PRIMARY KEY (`id`), "
	       "FOREIGN KEY (`owner`) REFERENCES `person` (`id`) ON DELETE SET "
	       "NULL) DEFAULT CHARACTER SET utf8mb4;");
	expect(&sqlite, &connector_sqlite,
	       "CREATE TABLE IF NOT EXISTS \"item\" (\"id\" INTEGER NOT NULL, "
	       "\"name\" TEXT NOT NULL DEFAULT 'x', "
	       "\"price\" NUMERIC(10,2) NOT NULL, "
	       "\"sold\" DATETIME NOT NULL, \"owner\" INTEGER, "
	       "PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"owner\") REFERENCES \"person\" (\"id\") ON "
	       "DELETE SET NULL);");
}

static int try_column(const char *type, const struct connector *into,
		      const struct connector_column *column, struct err *e)
{
	struct connector_column list[] = {*column};
	const struct connector_schema of = {
		.table = "item", .columns = list, .n = 1};
	struct arena arena;

	*e = (struct err){0};
	arena_init(&arena, 4096);
	const struct connector_schema *schema =
		create_schema(into, native_kind_of(type), &of, &arena, e);
	if (schema)
		snprintf(e->text, sizeof e->text, "%s",
			 schema->columns[0].native);
	arena_free(&arena);
	return e->code;
}

static void test_no_type_names_the_column(void **state)
{
	struct connector_column odd = {
		.name = "size", .type = VALUE_ENUM, .native = "mood"};
	struct err e;

	assert_int_equal(try_column("postgresql", &connector_mariadb, &odd, &e),
			 ERR_INVALID);
	assert_contains(e.text, "column size");
	/* Numbers and texts in one column. */
	odd = (struct connector_column){.name = "size",
					.type = VALUE_NATIVE,
					.native = "sqlite:numeric",
					.declared = "STRING"};
	assert_int_equal(try_column("sqlite", &connector_postgres, &odd, &e),
			 ERR_INVALID);
	assert_contains(e.text, "STRING");
	assert_int_equal(try_column("sqlite", &connector_mariadb, &odd, &e),
			 ERR_INVALID);
	/* Labels are texts. */
	odd.type = VALUE_ENUM;
	odd.native = "enum('s','l')";
	assert_int_equal(try_column("mariadb", &connector_postgres, &odd, &e),
			 0);
	assert_string_equal(e.text, "text");
	/* What is no type does not get into a statement. */
	odd.native = "int); DROP TABLE x; --";
	assert_int_equal(try_column("mariadb", &connector_mysql, &odd, &e),
			 ERR_INVALID);
}

/* Only PostgreSQL has schemas, and there public is always there. */
static void test_a_schema_is_made_before_its_table(void **state)
{
	struct arena arena;

	arena_init(&arena, 4096);
	assert_string_equal(
		create_home(&connector_postgres, "\"It's\".item", &arena),
		"DO $synod$ BEGIN IF to_regnamespace('\"It''s\"') IS NULL THEN "
		"CREATE SCHEMA \"It's\"; END IF; END $synod$;");
	assert_null(create_home(&connector_postgres, "public.item", &arena));
	assert_null(create_home(&connector_postgres, "\"a.b\"", &arena));
	assert_null(create_home(&connector_mariadb, "shop.item", &arena));
	arena_free(&arena);
}

/* A circle of rows could not be written otherwise. */
static void test_a_reference_stays_deferred(void **state)
{
	const struct foreign_key key = {.parent_name = "item",
					.n = 1,
					.columns = {"next"},
					.parent_columns = {"id"},
					.is_deferrable = true,
					.is_deferred = true};
	struct arena arena;

	arena_init(&arena, 4096);
	assert_string_equal(
		create_reference(&connector_postgres, "item", &key, &arena),
		"ALTER TABLE \"public\".\"item\" ADD FOREIGN KEY (\"next\") "
		"REFERENCES \"public\".\"item\" (\"id\") DEFERRABLE INITIALLY "
		"DEFERRED;");
	assert_string_equal(
		create_reference(&connector_mariadb, "item", &key, &arena),
		"ALTER TABLE `item` ADD FOREIGN KEY (`next`) REFERENCES `item` "
		"(`id`);");
	arena_free(&arena);
}

/* Two servers of one kind may know other collations. */
static void test_collations_that_others_lack(void **state)
{
	static const char *const cases[][2] = {
		{"utf8mb4 collate utf8mb4_0900_bin", "utf8mb4 " NO_PAD},
		{"utf8mb4 collate utf8mb4_0900_as_cs",
		 "utf8mb4 /*M!101001 collate utf8mb4_uca1400_nopad_as_cs */ "
		 "/*!80000 collate utf8mb4_0900_as_cs */"},
		{"latin1 collate latin1_german1_ci",
		 "latin1 collate latin1_german1_ci"},
	};
	struct arena arena;

	arena_init(&arena, 4096);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char native[128];
		snprintf(native, sizeof native, "varchar(9) character set %s",
			 cases[i][0]);
		struct connector_column c = {
			.name = "a", .type = VALUE_TEXT, .native = native};
		const struct connector_schema t = {
			.table = "t", .columns = &c, .n = 1};
		assert_non_null(
			strstr(create_table(&connector_mariadb, &t, &arena),
			       cases[i][1]));
	}
	arena_free(&arena);
}

/* As SQLite itself reads it back. */
static void test_sqlite_has_it_then(void **state)
{
	static const char sql[] =
		"CREATE TABLE person (id INTEGER PRIMARY KEY);"
		"CREATE TABLE item (id INTEGER PRIMARY KEY, code TEXT NOT NULL "
		"DEFAULT 'it''s' UNIQUE, owner INTEGER REFERENCES person "
		"ON DELETE CASCADE, maker INTEGER NOT NULL DEFAULT 1 "
		"REFERENCES "
		"person ON DELETE SET NULL ON UPDATE CASCADE)";
	struct connector_look looks[] = {{.name = "item", .wants_keys = true}};
	struct fixture from, into;
	struct err e = {0};

	fixture_open(&from, sql);
	fixture_open(&into, "CREATE TABLE person (id INTEGER PRIMARY KEY)");
	assert_int_equal(connector_sqlite.describe_all(&from.target, looks, 1,
						       &from.arena, &e),
			 0);
	assert_int_equal(looks[0].schema.n_keys, 3);
	/* What no row can do is no action. */
	for (size_t i = 0; i < 3; i++)
		assert_int_not_equal(looks[0].schema.keys[i].on_delete,
				     FOREIGN_KEY_SET_NULL);
	const struct connector_schema *schema =
		create_schema(&connector_sqlite, native_kind_of("sqlite"),
			      &looks[0].schema, &from.arena, &e);
	assert_non_null(schema);
	struct connector_statement list[] = {
		{.sql = create_table(&connector_sqlite, schema, &from.arena)},
		{.sql = "CREATE TABLE"},
		{.sql = create_table(&connector_sqlite, schema, &from.arena)},
	};
	assert_int_equal(connector_sqlite.alter.run(&into.target, list, 3,
						    &into.arena, &e),
			 0);
	assert_int_equal(list[0].code, 0);
	assert_int_not_equal(list[1].code, 0);
	assert_int_equal(list[2].code, 0);
	fixture_exec(&into, "PRAGMA foreign_keys = ON; INSERT INTO person "
			    "VALUES (1); INSERT INTO item (owner) VALUES (1)");
	assert_string_equal(fixture_query(&into, "SELECT code FROM item"),
			    "it's");
	fixture_exec(&into, "DELETE FROM person");
	assert_int_equal(fixture_number(&into, "SELECT count(*) FROM item"), 0);
	fixture_close(&into);
	fixture_close(&from);
}

static void test_names_and_late_references(void **state)
{
	struct arena arena;

	arena_init(&arena, 4096);
	assert_string_equal(
		create_reference(&connector_postgres, "sales.\"It.em\"",
				 &keys[0], &arena),
		"ALTER TABLE \"sales\".\"It.em\" ADD FOREIGN KEY (\"owner\") "
		"REFERENCES \"public\".\"person\" (\"id\") ON DELETE SET "
		"NULL;");
	assert_string_equal(
		create_reference(&connector_mariadb, "`a``b`", &keys[0],
				 &arena),
		"ALTER TABLE `a``b` ADD FOREIGN KEY (`owner`) REFERENCES "
		"`person` (`id`) ON DELETE SET NULL;");
	arena_free(&arena);
}

static void test_a_column_may_be_null_then(void **state)
{
	struct connector_column c = {
		.name = "a`b", .native = "int(11)", .preset = "1"};
	struct arena arena;

	arena_init(&arena, 4096);
	assert_string_equal(
		create_nullable(&connector_mariadb, "t", &c, &arena),
		"ALTER TABLE `t` MODIFY `a``b` int(11) NULL DEFAULT 1;");
	assert_string_equal(
		create_nullable(&connector_postgres, "public.t", &c, &arena),
		"ALTER TABLE \"public\".\"t\" ALTER \"a`b\" DROP NOT NULL;");
	assert_null(create_nullable(&connector_sqlite, "t", &c, &arena));
	c.native = "timestamp";
	assert_null(create_nullable(&connector_mariadb, "t", &c, &arena));
	arena_free(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_of_postgresql),
		cmocka_unit_test(test_of_mariadb),
		cmocka_unit_test(test_of_sqlite),
		cmocka_unit_test(test_no_type_names_the_column),
		cmocka_unit_test(test_collations_that_others_lack),
		cmocka_unit_test(test_a_schema_is_made_before_its_table),
		cmocka_unit_test(test_a_reference_stays_deferred),
		cmocka_unit_test(test_sqlite_has_it_then),
		cmocka_unit_test(test_names_and_late_references),
		cmocka_unit_test(test_a_column_may_be_null_then),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
