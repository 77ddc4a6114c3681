/* The cases of kafka_test.c in which a topic is the source. */
#ifndef TESTS_E2E_KAFKA_SOURCE_H
#define TESTS_E2E_KAFKA_SOURCE_H

void test_topic_becomes_rows_through_kills_and_a_gap(void **state);
void test_table_copied_through_topics_ends_equal(void **state);
void test_topic_that_was_made_anew_is_noticed(void **state);
void test_tombstones_that_may_have_gone_are_told(void **state);
void test_restart_on_an_idle_topic_loses_no_tombstones(void **state);

#endif
