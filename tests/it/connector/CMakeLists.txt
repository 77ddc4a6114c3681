# The rig: what is the same for all kinds, and a library for each kind.
add_library(test_rig OBJECT alter.c guard.c rig.c rig_capture.c sink.c)
target_link_libraries(test_rig
  PUBLIC synod_connectors PkgConfig::CMOCKA PRIVATE synod_strict)

# synod_rig(KIND LIBRARY ...): KIND_rig.c as synod_KIND_rig.
function(synod_rig kind)
  add_library(synod_${kind}_rig STATIC ${kind}_rig.c $<TARGET_OBJECTS:test_rig>)
  target_link_libraries(synod_${kind}_rig
    PUBLIC ${ARGN} test_told PkgConfig::CMOCKA m PRIVATE synod_strict)
endfunction()

synod_rig(postgres synod_postgres synod_pg_server)
synod_rig(mysql synod_mysql synod_my_server)
synod_rig(sqlite synod_sqlite PkgConfig::SQLITE3)

# The conformance suite, a program for each kind.
set(subjects capture apply fence references load reader schema shape gap kills types
  planner)
list(TRANSFORM subjects APPEND .c)
add_library(test_suite OBJECT suite.c suite_rows.c ${subjects})
target_link_libraries(test_suite
  PUBLIC test_planner_world synod_connectors PkgConfig::CMOCKA PRIVATE synod_strict)
foreach(kind postgres mysql)
  synod_test(connector.${kind} LABELS it TIMEOUT 300
    NEEDS test_suite synod_${kind}_rig)
endforeach()
synod_test(connector.sqlite LABELS unit
  NEEDS test_suite synod_sqlite_rig)

# The cascade walk, compared with what each database then does.
foreach(kind postgres mysql)
  synod_test(cascade.${kind} LABELS it SOURCES cascade_test.c
    NEEDS synod_task synod_${kind}_rig)
endforeach()
synod_test(cascade.sqlite LABELS unit SOURCES cascade_test.c
  NEEDS synod_task synod_sqlite_rig)

# Other versions: all of it by night, and in `full` what reads their streams.
foreach(version 13 14 16 17 18)
  synod_test_postgres(connector.postgres${version}_nightly
    test_connector_postgres SYNOD_POSTGRES ${version} it nightly)
endforeach()
foreach(version 13 18)
  synod_test_postgres(connector.postgres${version}
    test_connector_postgres SYNOD_POSTGRES ${version} it)
  set_tests_properties(connector.postgres${version} PROPERTIES
    ENVIRONMENT "SYNOD_TEST=test_capture_*")
endforeach()

synod_test_mysql(connector.mariadb11 test_connector_mysql LABELS it
  FILTER "test_capture_cuts*" SERVER mariadb11/bin/mariadbd)
synod_test_mysql(connector.mariadb11_nightly test_connector_mysql
  LABELS it nightly SERVER mariadb11/bin/mariadbd)
string(JOIN " " cases *_in_order *_resumes_* *_cuts_* *_our_own_* *_takes_over_*
  *_is_exact_* *_obey_where *_finds_one test_gap_is_* *checksum*)
synod_test_mysql(connector.mysql8 test_connector_mysql LABELS it
  FILTER "${cases}")
set_property(TEST connector.mysql8 APPEND PROPERTY ENVIRONMENT SYNOD_GTIDS=1)
foreach(server mysql80 mysql mysql9)
  string(REGEX REPLACE "^mysql$" mysql8 name ${server})
  foreach(how nightly gtids_nightly)
    synod_test_mysql(connector.${name}_${how} test_connector_mysql
      LABELS it nightly SERVER ${server}/bin/mysqld)
  endforeach()
  set_tests_properties(connector.${name}_gtids_nightly PROPERTIES
    ENVIRONMENT SYNOD_GTIDS=1)
endforeach()
