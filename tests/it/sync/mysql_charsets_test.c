/* Each code of each charset that we know, converted by the server and by us. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/mysql/charset.h"
#include "connectors/mysql/session.h"

static struct rig rig;
static struct my_session session;

static MYSQL_RES *ask(const char *sql)
{
	MYSQL_RES *rows;
	struct err e = {0};

	if (my_session_query(&session, sql, &rows, &e))
		fail_msg("%s: %s", sql, e.text);
	return rows;
}

static size_t compare(const struct charset *cs, MYSQL_RES *rows)
{
	static const char unknown[] = "\xef\xbf\xbd";
	struct arena arena;
	size_t n = 0;

	arena_init(&arena, 4096);
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)); n++) {
		const unsigned long *len = mysql_fetch_lengths(rows);
		const struct bytes code = {(const uint8_t *)row[0], len[0]};
		const struct bytes there = {(const uint8_t *)row[1], len[1]};
		struct bytes here;
		arena_clear(&arena);
		if (strcmp(row[1], unknown) == 0 ||
		    (strcmp(row[1], "?") == 0 && *row[0] != '?'))
			continue; /* it has no such character */
		if (my_charset_to_utf8(cs, code, &arena, &here) ||
		    bytes_compare(here, there) != 0)
			fail_msg("%s: %s is %s there", my_charset_name(cs),
				 row[2], row[1]);
	}
	arena_free(&arena);
	return n;
}

/* Codes of one, two and three bytes; those that are none became a "?". */
static void try_charset(const char *name)
{
	static const char *const codes[] = {
		"unhex(lpad(hex(n), 2, '0')) as x from n where n < 256",
		"unhex(hex(n)) as x from n where n >= 32768",
		"unhex(concat('8F', hex(n))) as x from n where n >= 32768"};
	const struct charset *cs = my_charset_find(name);
	char sql[512];

	if (!cs || strncmp(name, "ut", 2) == 0 || strcmp(name, "ucs2") == 0 ||
	    strcmp(name, "ascii") == 0)
		return;
	for (size_t i = 0; i < 3; i++) {
		snprintf(sql, sizeof sql,
			 "drop table if exists c; create table c(b "
			 "varbinary(3), v varchar(3) character set %s); set "
			 "sql_mode = ''; insert ignore into c select x, x from "
			 "(select %s) as t",
			 name, codes[i]);
		rig_run(&rig, sql);
		MYSQL_RES *rows =
			ask("select b, convert(v using utf8mb4), hex(b) from c "
			    "where cast(v as binary) = b and char_length(v) = "
			    "1");
		size_t n = compare(cs, rows);
		mysql_free_result(rows);
		assert_true(i > 0 || n > 100);
	}
}

static void test_charsets_are_what_the_server_has(void **state)
{
	struct my_options options;
	struct err e = {0};

	rig_open(&rig, "charsets");
	if (my_options_read(&options, &rig.target, &e) ||
	    my_session_open(&session,
			    &(struct my_session_spec){.options = &options,
						      .name = "test"},
			    &e))
		fail_msg("%s", e.text);
	rig_run(&rig, "create table n(n int primary key); insert into n "
		      "select seq - 1 from seq_1_to_65536");
	MYSQL_RES *names = ask("select character_set_name from "
			       "information_schema.character_sets");
	for (MYSQL_ROW row; (row = mysql_fetch_row(names));)
		try_charset(row[0]);
	mysql_free_result(names);
	my_session_close(&session);
	my_options_clear(&options);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_charsets_are_what_the_server_has),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
