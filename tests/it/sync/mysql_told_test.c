/* A group that is written and not committed yet: does the log have what others
 * had committed there by then? */
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/mysql_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/mysql/position.h"

static void write_waiting(const char *a)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, a);
	sink_must(sink_write_piece(sink.apply, &w, SINK_WAITING, &rejects));
}

static void commit(void)
{
	sink_must(connector_mariadb.apply.commit(sink.apply, &sink.why));
	sink.applied++;
}

/* As a capture that has read up to here. */
static struct value_buf position_now(void)
{
	struct position p = {.server_id = 1, .pos = 4};
	struct value_buf out = {0};

	snprintf(p.file, sizeof p.file, "binlog.000001");
	assert_int_equal(
		my_gtid_parse(&p.gtids,
			      rig_text(&sink.target,
				       "select @@global.gtid_binlog_pos")),
		0);
	my_position_write(&p, &out);
	my_position_free(&p);
	return out;
}

static int is_told(const struct value_buf *position)
{
	return connector_mariadb.apply.local_changes.is_captured(
		sink.apply, (struct bytes){position->data, position->len},
		&sink.why);
}

static void test_what_others_committed_has_to_be_told(void **state)
{
	const struct value_buf nothing = {0};

	sink_open("told", "");
	struct value_buf before = position_now();
	rig_run(&sink.target, "insert into t values (1, 'mine')");
	struct value_buf behind = position_now();

	write_waiting("new");
	sink_expect_rows("1=mine"); /* nobody sees it yet */
	assert_int_equal(is_told(&nothing), 0);
	assert_int_equal(is_told(&before), 0);
	assert_int_equal(is_told(&behind), 1);
	commit();
	sink_expect_rows("1=new");

	/* Nobody wrote since but we. */
	write_waiting("newer");
	assert_int_equal(is_told(&nothing), 1);
	commit();
	sink_expect_rows("1=newer");

	rig_run(&sink.target, "update t set a = 'mine'");
	write_waiting("newest");
	assert_int_equal(is_told(&behind), 0);
	value_buf_free(&before);
	value_buf_free(&behind);
	sink_close();
}

static void test_another_write_gives_up_the_one_that_waits(void **state)
{
	struct change_writer w;

	sink_open("given_up", "");
	write_waiting("first");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "second");
	sink_accept(&w, true);
	sink_expect_rows("2=second");
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_others_committed_has_to_be_told),
		cmocka_unit_test(
			test_another_write_gives_up_the_one_that_waits),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("sync.mysql_told", tests, NULL,
					   sink_tear_down);
}
