/* What a column of PostgreSQL takes and gives back without loss; positions;
 * which transactions a snapshot sees; and names of ours. */
#include "connectors/postgres/types.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/types/contract.h"
#include "connectors/postgres/history.h"
#include "connectors/postgres/options.h"
#include "connectors/postgres/position.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static enum contract_verdict judge(enum value_type type, const char *into,
				   const char *from)
{
	const struct connector_column columns[] = {
		{.name = "a", .type = type, .native = from},
		{.name = "b", .type = type, .native = into}};
	const struct contract_pair pair = {
		.from = {NATIVE_POSTGRES, &columns[0]},
		.into = {NATIVE_POSTGRES, &columns[1]},
		.type = type,
		.native = from};
	struct contract_answer answer;

	contract_judge(&pair, &answer);
	assert_int_equal(answer.verdict == CONTRACT_LOSSLESS,
			 answer.reason[0] == '\0');
	return answer.verdict;
}

static void test_types_say_what_becomes_of_values(void **state)
{
	enum {
		ALL = CONTRACT_LOSSLESS,
		SOME = CONTRACT_CONDITION,
		LOSSY = CONTRACT_LOSSY,
		NO = CONTRACT_REFUSED
	};
	static const struct {
		enum value_type type;
		const char *into, *from;
		int verdict;
	} cases[] = {
		{VALUE_INT64, "bigint", "integer", ALL},
		{VALUE_INT64, "integer", "bigint", SOME},
		{VALUE_INT64, "smallint", "smallint", ALL},
		{VALUE_DECIMAL, "numeric", "numeric(10,2)", ALL},
		{VALUE_DECIMAL, "numeric(10,2)", "numeric", SOME},
		{VALUE_DECIMAL, "numeric(12,2)", "numeric(10,2)", ALL},
		{VALUE_DECIMAL, "numeric(10,3)", "numeric(10,2)", SOME},
		{VALUE_DECIMAL, "numeric(13,3)", "numeric(10,2)", ALL},
		{VALUE_DECIMAL, "numeric(12,1)", "numeric(10,2)", LOSSY},
		{VALUE_TEXT, "text", "character varying(9)", ALL},
		{VALUE_TEXT, "character varying(9)", "text", SOME},
		{VALUE_TEXT, "character varying(9)", "character varying(8)",
		 ALL},
		{VALUE_TEXT, "character(5)", "character varying(5)", SOME},
		{VALUE_TEXT, "character(5)", "character(5)", ALL},
		{VALUE_TIMESTAMP, "timestamp(3) with time zone",
		 "timestamp with time zone", LOSSY},
		{VALUE_TIMESTAMP, "timestamp with time zone",
		 "timestamp(3) with time zone", ALL},
		{VALUE_TIME, "interval", "time without time zone", ALL},
		{VALUE_TIME, "time without time zone", "interval", SOME},
		{VALUE_INTERVAL, "interval year to month", "interval", LOSSY},
		{VALUE_INTERVAL, "interval(3)", "interval", LOSSY},
		{VALUE_JSON, "jsonb", "json", SOME},
		{VALUE_JSON, "json", "jsonb", ALL},
		{VALUE_BIT, "bit(5)", "bit(4)", SOME},
		{VALUE_BIT, "bit varying", "bit(4)", ALL},
		{VALUE_BIT, "bit varying(3)", "bit(4)", SOME},
		{VALUE_NATIVE, "inet", "inet", ALL},
		{VALUE_NATIVE, "inet", "cidr", NO},
		{VALUE_NATIVE, "text", "cidr", ALL},
		{VALUE_ENUM, "m('a','b')", "m('a')", ALL},
		{VALUE_ENUM, "s.\"m(\"('a')", "m('a','it''s')", SOME},
		{VALUE_ENUM, "n('it''s','a')", "m('a','it''s')", ALL},
		{VALUE_INT64, "text", "integer", NO},
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		int got =
			(int)judge(cases[i].type, cases[i].into, cases[i].from);
		if (got != cases[i].verdict)
			fail_msg("%s into %s: %s", cases[i].from, cases[i].into,
				 contract_verdict_name(
					 (enum contract_verdict)got));
	}
}

static void test_position_comes_back_whole(void **state)
{
	struct position p = {.system_id = UINT64_MAX,
			     .timeline = 3,
			     .lsn = 0x1234567890,
			     .cut_lsn = 5,
			     .n_cut = 77};
	struct value_buf buf = {0};
	struct position q;

	/* two tables, one of them in the middle of its load */
	position_put(&p.tables, 9, POSITION_LOADED)->resync =
		POSITION_RESTORING;
	p.anchor = (struct position_anchor){.lsn = 11, .xid = 12, .us = -13};
	p.publication = 14;
	position_reach(position_put(&p.tables, 8, POSITION_LOADING),
		       (struct bytes){(const uint8_t *)"key", 3});
	pg_position_write(&p, &buf);
	assert_int_equal(pg_position_read(&q, value_buf_view(&buf), NULL), 0);
	assert_true(q.system_id == UINT64_MAX && q.lsn == p.lsn);
	assert_int_equal(q.n_cut, 77);
	assert_int_equal(q.tables.n, 2);
	struct position_table *t = position_find(&q.tables, 8);
	assert_int_equal(t->state, POSITION_LOADING);
	assert_int_equal(position_find(&q.tables, 9)->resync,
			 POSITION_RESTORING);
	assert_true(q.anchor.lsn == 11 && q.anchor.xid == 12);
	assert_true(q.anchor.us == -13);
	assert_int_equal(q.publication, 14);
	assert_memory_equal(t->key, "key", 3);
	pg_position_free(&q);
	for (size_t len = 1; len < buf.len; len++)
		assert_int_not_equal(
			pg_position_read(&q, (struct bytes){buf.data, len},
					 NULL),
			0);
	p.has_leaves = true;
	p.cut_message = 4;
	buf.len = 0;
	pg_position_write(&p, &buf);
	assert_int_equal(pg_position_read(&q, value_buf_view(&buf), NULL), 0);
	assert_true(q.cut_message == 4 && q.n_cut == 77 && !q.seam_lsn);
	pg_position_free(&q);
	pg_position_free(&p);
	value_buf_free(&buf);
}

static void note(struct history *h, uint32_t table_id, struct bytes key,
		 uint64_t xid)
{
	const struct history_change c = {.number = xid};

	pg_history_note(h, table_id, key, &c);
}

static void note_part(struct history *h, struct bytes key, uint64_t xid)
{
	const struct history_change c = {.number = xid, .is_part = true};

	pg_history_note(h, 1, key, &c);
}

static void test_history_judges_by_the_snapshot(void **state)
{
	struct history_snapshot s;
	struct history h;
	struct bytes key = {(const uint8_t *)"k", 1}, none = {0};

	assert_true(pg_history_snapshot_parse("100:110:103,105", &s));
	assert_true(pg_history_sees(&s, 99));
	assert_true(pg_history_sees(&s, 104));
	assert_false(pg_history_sees(&s, 103));
	assert_false(pg_history_sees(&s, 110));
	history_init(&h, 0);
	note(&h, 1, key, 104);
	assert_int_equal(pg_history_judge(&h, 1, key, &s), HISTORY_NEWEST);
	note(&h, 1, key, 105);
	assert_int_equal(pg_history_judge(&h, 1, key, &s), HISTORY_OVERTAKEN);
	assert_int_equal(pg_history_judge(&h, 2, key, &s), HISTORY_NEWEST);
	note(&h, 2, none, 111); /* TRUNCATE */
	assert_int_equal(pg_history_judge(&h, 2, key, &s), HISTORY_OVERTAKEN);
	history_prune(&h, 106);
	assert_int_equal(pg_history_judge(&h, 1, key, &s), HISTORY_NEWEST);
	assert_int_equal(pg_history_judge(&h, 2, key, &s), HISTORY_OVERTAKEN);
	history_free(&h);
	pg_history_snapshot_free(&s);
	assert_false(pg_history_snapshot_parse("100:110", &s));
	assert_false(pg_history_snapshot_parse("100:110:1,x", &s));
}

static void test_history_that_is_full_asks_for_newer_snapshots(void **state)
{
	struct history_snapshot old, late;
	struct history h;

	history_init(&h, 0);
	for (uint32_t i = 0; i <= HISTORY_ROWS_MAX; i++)
		note(&h, 1, (struct bytes){(const uint8_t *)&i, sizeof i}, 500);
	assert_true(pg_history_snapshot_parse("500:501:", &old));
	assert_true(pg_history_snapshot_parse("501:501:", &late));
	assert_false(pg_history_reaches(&h, &old));
	assert_true(pg_history_reaches(&h, &late));
	history_free(&h);
	pg_history_snapshot_free(&old);
	pg_history_snapshot_free(&late);
}

static void test_history_tells_who_lacks_the_rest_of_a_row(void **state)
{
	struct bytes key = {(const uint8_t *)"k", 1}, other = {key.data, 0};
	struct history_snapshot old, late;
	struct history h;

	assert_true(pg_history_snapshot_parse("100:100:", &old));
	assert_true(pg_history_snapshot_parse("106:106:", &late));
	history_init(&h, 0);
	note_part(&h, key, 105);
	assert_int_equal(pg_history_judge(&h, 1, key, &old), HISTORY_PARTLY);
	assert_int_equal(pg_history_judge(&h, 1, key, &late), HISTORY_NEWEST);
	/* Told whole, and then a part: nothing of it is missing. */
	note(&h, 1, key, 106);
	note_part(&h, key, 107);
	assert_int_equal(pg_history_judge(&h, 1, key, &late),
			 HISTORY_OVERTAKEN);
	note_part(&h, key, 108);
	note(&h, 1, other, 109); /* TRUNCATE: there is nothing to be read */
	assert_int_equal(pg_history_judge(&h, 1, key, &late),
			 HISTORY_OVERTAKEN);
	history_free(&h);
	pg_history_snapshot_free(&old);
	pg_history_snapshot_free(&late);
}

static void test_history_makes_short_numbers_whole(void **state)
{
	uint64_t turn = (uint64_t)7 << 32;

	assert_true(pg_history_full_xid(5, turn + 9) == turn + 5);
	assert_true(pg_history_full_xid(5, turn - 3) == turn + 5);
	assert_true(pg_history_full_xid(UINT32_MAX, turn + 2) == turn - 1);
	assert_true(pg_history_full_xid(UINT32_MAX, 2) == UINT32_MAX);
}

/* A slot that two connections share is taken from one by the other. */
static void test_names_of_ours_differ(void **state)
{
	static const char *const names[] = {
		"shop",
		"shop-a",
		"shop_a",
		"Shop_a",
		"a-name-of-sixty-three-characters-that-has-nothing-at-its-end-"
		"01",
		"a-name-of-sixty-three-characters-that-has-nothing-at-its-end-"
		"02",
		"a_name_of_sixty_three_characters_that_has_nothing_at_its_end_"
		"01",
		"a_name_of_sixty_three_characters_that_has_nothing_at_its_end_"
		"02",
	};
	enum { N = sizeof names / sizeof *names };
	Synod__Definition__Option database, user, *list[] = {&database, &user};
	Synod__Definition__Connection c;
	struct connector_target t = {.connection = &c,
				     .cluster = "0123456789abcdef"};
	struct options options[N];

	synod__definition__connection__init(&c);
	synod__definition__option__init(&database);
	synod__definition__option__init(&user);
	database.name = (char[]){"database"};
	user.name = (char[]){"user"};
	database.value = user.value = (char[]){"x"};
	c.options = list;
	c.n_options = 2;
	for (size_t i = 0; i < N; i++) {
		char name[OPTIONS_NAME_MAX];

		snprintf(name, sizeof name, "%s", names[i]);
		c.name = name;
		assert_int_equal(pg_options_read(&options[i], &t, NULL), 0);
		assert_true(strspn(options[i].slot,
				   "abcdefghijklmnopqrstuvwxyz0123456789_") ==
			    strlen(options[i].slot));
		for (size_t j = 0; j < i; j++) {
			assert_string_not_equal(options[i].slot,
						options[j].slot);
			assert_string_not_equal(options[i].publication,
						options[j].publication);
		}
	}
	assert_string_equal(options[0].slot, "synod_01234567_shop");
	assert_string_equal(options[2].slot, "synod_01234567_shop_a");
	for (size_t i = 0; i < N; i++)
		pg_options_clear(&options[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_types_say_what_becomes_of_values),
		cmocka_unit_test(test_position_comes_back_whole),
		cmocka_unit_test(test_history_judges_by_the_snapshot),
		cmocka_unit_test(
			test_history_tells_who_lacks_the_rest_of_a_row),
		cmocka_unit_test(
			test_history_that_is_full_asks_for_newer_snapshots),
		cmocka_unit_test(test_history_makes_short_numbers_whole),
		cmocka_unit_test(test_names_of_ours_differ),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
