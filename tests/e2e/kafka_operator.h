/* The cases of kafka_test.c in which the brokers' operator does something. */
#ifndef TESTS_E2E_KAFKA_OPERATOR_H
#define TESTS_E2E_KAFKA_OPERATOR_H

void test_plan_names_each_right_that_is_missing(void **state);
void test_deleted_topic_is_not_made_anew_unasked(void **state);
void test_deleted_checkpoint_repeats_nothing(void **state);

#endif
