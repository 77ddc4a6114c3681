/* References between rows: unique values that rows exchange, and foreign keys.
 * A row may hold something else for a moment; nobody ever sees that, neither in
 * a row that stays nor in what is told of one. */
#include "tests/it/connector/suite.h"

static const char pairs[] = " not null unique, b bigint not null unique";

static void expect(const char *sql, const char *rows)
{
	assert_string_equal(rig_rows(rig, sql), rows);
}

static void test_references_unique_values_are_exchanged(void **state)
{
	sink_open(NULL, " not null unique");
	rig_run(rig, "insert into t values (1, 'a'), (2, 'b'), (3, 'c')");
	suite_write(SUITE_WHOLE, "put 1,b; put 2,c; put 3,a");
	sink_expect_rows("1=b,2=c,3=a");
	/* What frees the value comes later. */
	suite_write(SUITE_WHOLE, "put 4,b; put 1,z; put 4,y");
	sink_expect_rows("1=z,2=c,3=a,4=y");
}

/* What the changes do not tell of a row is as it was, also if it is unique. */
static void test_references_rows_give_up_only_what_they_get_anew(void **state)
{
	sink_open(NULL, pairs);
	rig_run(rig, "insert into t values (1, 'x', 10), (2, 'y', 20), (3, "
		     "'z', 30)");
	suite_write(SUITE_WHOLE, "patch 1,y; patch 2,x");
	expect("select * from t order by id", "1=y=10,2=x=20,3=z=30");
	suite_write(SUITE_WHOLE, "patch 1,x,-; patch 2,y,-");
	expect("select * from t order by id", "1=x=10,2=y=20,3=z=30");
}

/* A change that leaves the value to its row takes it from nobody. */
static void test_references_a_value_is_left_to_who_keeps_it(void **state)
{
	sink_open(NULL, pairs);
	rig_run(rig, "insert into t values (1, 'x', 10), (2, 'y', 20)");
	suite_refuse(SUITE_WHOLE, "put 4,x,40; put 1,x,10",
		     "0 exists 1,\"x\",10");
	/* Nor is it free because its row exchanges another one. */
	assert_int_equal(
		suite_try(SUITE_WHOLE, "put 4,x,40; put 1,x,20; put 2,y,10"),
		ERR_DATA);
	assert_int_equal(suite_rejects.n, 1);
	assert_int_equal(suite_rejects.list[0].row, 0);
}

/* Somebody deletes a row and makes it anew, while it gets a child here. */
static void test_references_a_row_that_cannot_go_is_told_as_it_was(void **state)
{
	sink_open(NULL, " not null unique); create table c(t bigint, foreign "
			"key (t) references t (id)");
	rig_run(rig,
		"insert into t values (1, 'rock'); insert into c values (1)");
	suite_refuse(SUITE_WHOLE, "delete 1; put 2,rock", "0 busy 1,\"rock\"");
	sink_expect_rows("1=rock");
	/* The new one alone hears who has the name. */
	suite_refuse(SUITE_WHOLE, "put 2,rock", "0 exists 1,\"rock\"");
}

static const char tree[] = ", up bigint, foreign key (up) references t (id)";

static void test_references_a_row_waits_for_its_parent(void **state)
{
	sink_open(NULL, tree);
	suite_refuse(SUITE_WHOLE, "put 1,p,null; put 2,c,9; put 3,c,1",
		     "1 orphan");
	sink_expect_rows("");
	suite_write(SUITE_WHOLE, "put 9,p,null; put 2,c,9; put 4,self,4");
	sink_expect_rows("2=c,4=self,9=p");
}

/* A list is deleted in the server's order, which a foreign key may not like;
 * one by one it is ours. */
static void test_references_deletes_keep_their_order(void **state)
{
	sink_open(NULL, tree);
	rig_run(rig, "insert into t values (1, 'p', null), (2, 'c', 1), (3, "
		     "'g', 2)");
	suite_write(SUITE_WHOLE, "delete 3; delete 2; delete 1");
	sink_expect_rows("");
}

/* The row that has its place by now gets what refers to it, whatever the
 * foreign keys say; without such a row it goes with what refers to it. */
static void test_references_go_to_the_heir_of_a_row(void **state)
{
	sink_open(
		NULL,
		", boss bigint, foreign key (boss) references t (id)); create "
		"table invoice(t bigint, foreign key (t) references t (id) on "
		"delete cascade); create table note(t bigint, foreign key (t) "
		"references t (id) on delete set null on update set null");
	rig_run(rig, "insert into t values (1, 'one', 1), (2, 'two', 1), (3, "
		     "'three', 3); insert into invoice values (1), (2), (3); "
		     "insert into note values (1), (2), (3)");
	if (!suite_has(RIG_SELF_DELETE))
		rig_run(rig, "update t set boss = 2 where id = 3");
	suite_write(SUITE_POLITE, "heir 1>2; heir 3>4");
	expect("select * from t", "2=two=2");
	expect("select t from invoice", "2,2");
	expect("select coalesce(t, 0) from note order by 1", "0,2,2");
}

/* Row 1 will get another key, of which a PUT is under way. */
static void open_shop(void)
{
	sink.are_moves = true;
	sink_open(NULL,
		  " unique, boss bigint, foreign key (boss) references t "
		  "(id)); create table invoice(t bigint, foreign key (t) "
		  "references t (id) on delete cascade on update restrict); "
		  "create table note(t bigint, foreign key (t) references t "
		  "(id) on delete cascade on update set null");
	rig_run(rig,
		"insert into t values (1, 'a', 1), (2, 'b', 1); insert into "
		"invoice values (1), (2); insert into note values (1), (2)");
}

static void expect_shop(const char *customers, const char *owners)
{
	expect("select * from t order by id", customers);
	expect("select t from invoice order by t", owners);
	expect("select t from note order by t", owners);
}

static void test_references_go_along_to_a_new_key(void **state)
{
	open_shop();
	suite_write(SUITE_POLITE, "heir 1>9; put 9,a,9");
	expect_shop("2=b=9,9=a=9", "2,9");
}

static void test_references_go_to_who_has_the_new_key(void **state)
{
	open_shop();
	suite_write(SUITE_POLITE, "heir 1>2; put 2,a,2");
	expect_shop("2=a=2", "2,2");
}

const struct CMUnitTest suite_references[] = {
	cmocka_unit_test(test_references_unique_values_are_exchanged),
	cmocka_unit_test(test_references_rows_give_up_only_what_they_get_anew),
	cmocka_unit_test(test_references_a_value_is_left_to_who_keeps_it),
	cmocka_unit_test(
		test_references_a_row_that_cannot_go_is_told_as_it_was),
	cmocka_unit_test(test_references_a_row_waits_for_its_parent),
	cmocka_unit_test(test_references_deletes_keep_their_order),
	cmocka_unit_test(test_references_go_to_the_heir_of_a_row),
	cmocka_unit_test(test_references_go_along_to_a_new_key),
	cmocka_unit_test(test_references_go_to_who_has_the_new_key),
	{0},
};
