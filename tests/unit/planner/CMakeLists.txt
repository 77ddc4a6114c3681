add_library(test_planner_world STATIC world.c)
target_link_libraries(test_planner_world
  PUBLIC synod_connectors PkgConfig::CMOCKA PRIVATE synod_strict)

synod_test(planner.histories LABELS unit SOURCES histories_test.c
  NEEDS test_planner_world synod_task)
foreach(test isolate plan)
  synod_test(planner.${test} LABELS unit SOURCES ${test}_test.c notation.c
    NEEDS test_planner_world synod_task)
endforeach()
