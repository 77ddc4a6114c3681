# Rows that no capture has reported: uncaptured writes, and initial rows.
foreach(test initial uncaptured)
  synod_test(e2e.${test} LABELS it TIMEOUT 600
    SOURCES ${test}_test.c NEEDS e2e_rig)
endforeach()
synod_test_mysql(e2e.uncaptured_mysql8 test_e2e_uncaptured LABELS it nightly
  FILTER "test_statements_*")
