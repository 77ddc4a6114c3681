/* Apply: every kind of change is written, all or nothing, and the rows that
 * stand in the way are named. */
#include "tests/it/connector/suite.h"

#include <string.h>

static void test_apply_writes_every_kind_of_change(void **state)
{
	sink_open(NULL, "");
	suite_write(
		SUITE_WHOLE,
		"fill 1>7; put 2,again; patch 3,null; delete 4; delete 99; "
		"delete 5; put 5,it's \\ back\n; move 6>60,-; move 7>70,moved");
	sink_expect_rows(
		"1=row 1,2=again,3=null,5=it's \\ back\n,60=row 6,70=moved");
	sink_expect_checkpoint("1");
	suite_write(SUITE_WHOLE, "truncate; put 8,");
	sink_expect_rows("8=");
	suite_write(SUITE_WHOLE, "truncate");
	sink_expect_rows("");
}

static void test_apply_leaves_what_a_patch_does_not_tell(void **state)
{
	sink_open(NULL, ", b text");
	suite_write(SUITE_WHOLE, "put 1,a,b");
	suite_write(SUITE_WHOLE, "patch 1,-,c");
	assert_string_equal(rig_rows(rig, "select * from t"), "1=a=c");
}

static void test_apply_reads_leave_or_win(void **state)
{
	sink_open(NULL, "");
	rig_run(rig, "insert into t values (1, 'same'), (2, 'mine')");
	suite_refuse(SUITE_POLITE, "read 1,same; read 2,theirs; read 3,new",
		     "1 differs 2,\"mine\"");
	sink_expect_rows("1=same,2=mine");
	suite_write(SUITE_POLITE, "read 1,same; read 3,new");
	suite_write(SUITE_WHOLE, "read 2,theirs");
	sink_expect_rows("1=same,2=theirs,3=new");
}

/* A row that was looked for at the source, and was not there. */
static void test_apply_absent_reports_or_deletes(void **state)
{
	sink_open(NULL, "");
	rig_run(rig, "insert into t values (1, 'mine'), (2, 'too')");
	suite_refuse(SUITE_POLITE, "absent 1; absent 9",
		     "0 differs 1,\"mine\"");
	/* A row that is not reported would count as deleted. */
	suite_refuse(SUITE_POLITE, "absent 1; absent 1",
		     "0 differs 1,\"mine\"; 1 differs 1,\"mine\"");
	/* Among many rows, which a kind may write as a set. */
	suite_refuse(SUITE_POLITE, "fill 100>149; absent 7; absent 1; absent 9",
		     "51 differs 1,\"mine\"");
	sink_expect_rows("1=mine,2=too");
	suite_write(SUITE_POLITE, "absent 9");
	suite_write(SUITE_WHOLE, "absent 1; absent 9");
	sink_expect_rows("2=too");
}

static void test_apply_names_all_rows_that_are_refused(void **state)
{
	sink_open(NULL, ", check (a <> 'bad'), unique (a)");
	suite_refuse(SUITE_WHOLE,
		     "put 1,good; put 2,bad; patch 9,not there; put "
		     "4,fine; put 5,good",
		     "1 data; 2 data; 4 exists 1,\"good\"");
	assert_non_null(
		strcasestr(suite_rejects.list[0].text, rig_kind.says.check));
	suite_expect_in(suite_rejects.list[1].text, "does not exist");
	suite_expect_in(suite_rejects.list[2].text, rig_kind.says.duplicate);
	sink_expect_rows("");
	/* Without them the same session goes on, from the same checkpoint. */
	suite_write(SUITE_WHOLE, "put 1,good; delete 77; put 4,fine");
	sink_expect_rows("1=good,4=fine");
	suite_refuse(SUITE_WHOLE, "put 2,new; put 3,fine",
		     "1 exists 4,\"fine\"");
}

static void test_apply_says_when_the_table_changed(void **state)
{
	struct apply_handle *again = NULL;

	sink_open(NULL, "");
	rig_run(rig, "alter table t drop column a");
	assert_int_equal(suite_try(SUITE_WHOLE, "put 1,x"), ERR_SCHEMA);
	suite_expect_in(sink.why.text, rig_kind.says.table);
	assert_int_equal(sink_open_apply(11, &again), ERR_SCHEMA);
	rig_run(rig, "alter table t add column a text");
	sink_reopen(12);
	suite_write(SUITE_WHOLE, "put 1,x");
	rig_run(rig, "alter table t rename column a to b");
	assert_int_equal(suite_try(SUITE_WHOLE, "put 2,x"), ERR_SCHEMA);
	suite_expect_in(sink.why.text, rig_kind.says.table);
	rig_run(rig, "drop table t");
	assert_int_equal(suite_try(SUITE_WHOLE, "put 2,x"), ERR_SCHEMA);
}

/* -- pieces: a transaction that is too large for one call ------------------ */
/* Their number, and the sum of their keys. */
static void expect_sum(const char *text)
{
	assert_string_equal(
		rig_rows(rig, "select count(*), coalesce(sum(id), 0) from t"),
		text);
}

static void test_apply_pieces_are_seen_at_the_end_and_together(void **state)
{
	sink_open(NULL, "");
	suite_write(SUITE_FIRST, "fill 1>100");
	expect_sum("0=0");
	sink_expect_checkpoint("0");
	suite_write(SUITE_NEXT, "fill 101>103");
	suite_write(SUITE_NEXT, "fill 50>149"); /* the same rows again */
	expect_sum("0=0");
	sink_expect_checkpoint("0");
	suite_write(SUITE_LAST, "put 200,last");
	expect_sum("150=11375");
	sink_expect_checkpoint("1");
	/* And what follows is a transaction like any other. */
	suite_write(SUITE_FIRST, "put 1000,one");
	suite_write(SUITE_NEXT, "fill 1001>1020");
	suite_write(SUITE_LAST, "");
	expect_sum("171=32585");
	sink_expect_checkpoint("2");
}

static void test_apply_pieces_are_undone_with_one_of_them(void **state)
{
	sink_open(NULL, ", check (a <> 'bad')");
	/* Row by row, and as a set. Of more than 32 rows a slow target names
	 * only the first that is refused. */
	suite_write(SUITE_FIRST, "fill 1>3");
	suite_write(SUITE_NEXT, "fill 4>6");
	suite_refuse(SUITE_NEXT,
		     "fill 1000>1002; put 5000,bad; patch 1,of the first call; "
		     "patch 6000,x",
		     "3 data; 5 data");
	suite_expect_in(suite_rejects.list[1].text, "does not exist");
	expect_sum("0=0");
	suite_write(SUITE_FIRST, "fill 1>100");
	suite_write(SUITE_NEXT, "fill 101>200");
	suite_refuse(SUITE_NEXT,
		     "fill 1000>1028; put 5000,bad; patch 1,of the first call; "
		     "patch 6000,x",
		     "29 data; 31 data");
	suite_expect_in(suite_rejects.list[1].text, "does not exist");
	expect_sum("0=0");
	sink_expect_checkpoint("0");
	/* The session is whole: without them it is written. */
	suite_write(SUITE_FIRST, "fill 1>10");
	suite_write(SUITE_LAST, "fill 11>20");
	expect_sum("20=210");
}

static void test_apply_pieces_meet_unique_values_of_others(void **state)
{
	sink_open(NULL, ", unique (a)");
	suite_write(SUITE_FIRST, "put 1,one");
	suite_refuse(SUITE_NEXT, "put 2,two; put 3,one", "1 exists 1,\"one\"");
	suite_write(SUITE_FIRST, "put 1,one");
	suite_write(SUITE_LAST, "put 2,two");
	suite_write(SUITE_FIRST, "put 3,three");
	suite_refuse(SUITE_LAST, "put 4,four; put 5,one", "1 exists 1,\"one\"");
	sink_expect_rows("1=one,2=two");
}

/* A caller that gives up begins anew. */
static void test_apply_pieces_may_be_given_up(void **state)
{
	sink_open(NULL, "");
	suite_write(SUITE_FIRST, "fill 1>100");
	suite_write(SUITE_FIRST, "fill 500>509");
	suite_write(SUITE_LAST, "fill 510>519");
	expect_sum("20=10190");
	sink_expect_checkpoint("1");
}

const struct CMUnitTest suite_apply[] = {
	cmocka_unit_test(test_apply_writes_every_kind_of_change),
	cmocka_unit_test(test_apply_leaves_what_a_patch_does_not_tell),
	cmocka_unit_test(test_apply_reads_leave_or_win),
	cmocka_unit_test(test_apply_absent_reports_or_deletes),
	cmocka_unit_test(test_apply_names_all_rows_that_are_refused),
	cmocka_unit_test(test_apply_says_when_the_table_changed),
	cmocka_unit_test(test_apply_pieces_are_seen_at_the_end_and_together),
	cmocka_unit_test(test_apply_pieces_are_undone_with_one_of_them),
	cmocka_unit_test(test_apply_pieces_meet_unique_values_of_others),
	cmocka_unit_test(test_apply_pieces_may_be_given_up),
	{0},
};
