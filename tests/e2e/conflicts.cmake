# Rows that no capture has reported: uncaptured writes, and initial rows.
foreach(test initial uncaptured)
  synod_test(e2e.${test} LABELS it TIMEOUT 600
    SOURCES ${test}_test.c NEEDS e2e_rig)
endforeach()
synod_test_mysql(e2e.uncaptured_mysql8 test_e2e_uncaptured LABELS it nightly
  FILTER "test_statements_*")

# Sides that come to differ: they end equal or are named, and the journal has
# what was undone.
add_library(e2e_divergence STATIC divergence.c)
target_link_libraries(e2e_divergence PUBLIC e2e_rig PRIVATE synod_strict)
foreach(test divergence journaled)
  synod_test(e2e.${test} LABELS it TIMEOUT 900
    SOURCES ${test}_test.c NEEDS e2e_divergence)
endforeach()
