/* A test of guarded writes (apply_row.expected) for any SQL server. */
#ifndef TESTS_IT_CONNECTOR_GUARD_H
#define TESTS_IT_CONNECTOR_GUARD_H

void test_guarded_writes_find_unexpected_rows(void **state);

#endif
