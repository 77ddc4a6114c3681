add_library(test_planner_world STATIC world.c)
target_link_libraries(test_planner_world
  PUBLIC synod_connectors PkgConfig::CMOCKA PRIVATE synod_strict)

foreach(test histories plan)
  synod_test(planner.${test} LABELS unit SOURCES ${test}_test.c
    NEEDS test_planner_world synod_task)
endforeach()
