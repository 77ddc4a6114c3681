foreach(test cascade_progress read_budget
    compare compare_range lane retry sample snapshot_page stream sweep window)
  synod_test(task.${test} LABELS unit SOURCES ${test}_test.c NEEDS synod_task)
endforeach()
synod_spare(task.compare_range)

# Definitions piece by piece, a quiet node, and two sides in memory.
add_library(test_task_fixture STATIC ../core/declare.c heal_sides.c ports.c)
target_include_directories(test_task_fixture PUBLIC . ../core)
target_link_libraries(test_task_fixture
  PUBLIC synod_task PkgConfig::CMOCKA PRIVATE synod_strict)
foreach(test alike backoff callbacks capture capture_batch convert halt hint tail)
  synod_test(task.${test} LABELS unit
    SOURCES ${test}_test.c NEEDS test_task_fixture)
endforeach()
foreach(test heal wake)
  synod_test(task.${test} LABELS unit threads
    SOURCES ${test}_test.c NEEDS test_task_fixture)
endforeach()

# An apply task over a log and a target that do what the test says.
add_library(test_apply_rig STATIC apply_rig.c)
target_link_libraries(test_apply_rig
  PUBLIC test_task_fixture PRIVATE synod_strict)
foreach(test apply await cargo cuts flags large letter net numbers omit pair quality span speculation wait)
  synod_test(task.${test} LABELS unit
    SOURCES ${test}_test.c NEEDS test_apply_rig)
endforeach()

foreach(test discard shadow)
  synod_test(task.${test} LABELS unit
    SOURCES ${test}_test.c NEEDS test_apply_rig test_core_fixture)
endforeach()

# References, planned and translated on real SQLite files.
foreach(test references_plan translate)
  synod_test(task.${test} LABELS unit SOURCES ${test}_test.c references_rig.c
    NEEDS synod_node PkgConfig::SQLITE3)
endforeach()

synod_test(task.history LABELS unit SOURCES history_test.c history_rig.c
  NEEDS synod_task test_core_fixture)
