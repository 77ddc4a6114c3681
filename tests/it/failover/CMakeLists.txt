# No false failover. The test daemon has a connector without fencing.
add_library(slow_disk_shim SHARED slow_disk_shim.c)
target_compile_definitions(slow_disk_shim PRIVATE _GNU_SOURCE)
target_compile_options(slow_disk_shim PRIVATE -Wall -Wextra -Werror)

synod_test(it.failover LABELS it TIMEOUT 600
  SOURCES failover_test.c ../node/support.c NEEDS synod_fleet synod_sides)
target_compile_definitions(test_it_failover PRIVATE
  SYNODD="$<TARGET_FILE:synodd_testing>"
  SLOW_DISK_SHIM="$<TARGET_FILE:slow_disk_shim>")
add_dependencies(test_it_failover synodd_testing slow_disk_shim)
# It overloads the machine on purpose.
set_tests_properties(it.failover PROPERTIES RUN_SERIAL TRUE)
