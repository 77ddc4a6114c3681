# MariaDB and MySQL.
synod_test(sync.my_server LABELS it TIMEOUT 300
  SOURCES my_server_test.c NEEDS synod_my_server)
synod_test(sync.my_side LABELS it TIMEOUT 300
  SOURCES my_side_test.c NEEDS synod_my_server synod_sides)

foreach(noun altered apply capture differential evolve missed names preflight
        roundtrip played takeover told values xa)
  synod_test(sync.mysql_${noun} LABELS it TIMEOUT 300
    SOURCES mysql_${noun}_test.c NEEDS synod_mysql_rig)
endforeach()

synod_test(sync.mysql_charsets LABELS it nightly TIMEOUT 300
  SOURCES mysql_charsets_test.c NEEDS synod_mysql_rig)

# synod_test_mysql(NAME TARGET [SERVER s] [FILTER f] LABELS l ... [TIMEOUT s]): a
# program of MariaDB's tests against another server below build: a real MySQL, as
# tests/servers.sh gets it, or the one that is named. Skipped where there is none.
function(synod_test_mysql name target)
  cmake_parse_arguments(TEST "" "SERVER;FILTER;TIMEOUT" "LABELS" ${ARGN})
  if(NOT TEST_TIMEOUT)
    set(TEST_TIMEOUT 300)
  endif()
  if(NOT TEST_SERVER)
    set(TEST_SERVER mysql/bin/mysqld)
  endif()
  math(EXPR timeout "4 * ${TEST_TIMEOUT}")
  add_test(NAME ${name} COMMAND
    sh ${PROJECT_SOURCE_DIR}/tests/it/sync/with_mysql.sh
    ${PROJECT_SOURCE_DIR}/build/${TEST_SERVER} $<TARGET_FILE:${target}>)
  set_tests_properties(${name} PROPERTIES LABELS "${TEST_LABELS}"
    TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
  if(TEST_FILTER)
    set_tests_properties(${name} PROPERTIES
      ENVIRONMENT "SYNOD_TEST=${TEST_FILTER}")
  endif()
endfunction()

foreach(noun capture values xa)
  synod_test_mysql(sync.mysql8_${noun} test_sync_mysql_${noun} LABELS it)
endforeach()
synod_test_mysql(sync.mysql8_preflight test_sync_mysql_preflight LABELS it
  FILTER "test_preflight_g*")
foreach(noun altered apply charsets evolve missed preflight roundtrip
        takeover)
  synod_test_mysql(sync.mysql8_${noun}_nightly test_sync_mysql_${noun}
    LABELS it nightly)
endforeach()

foreach(version 80 9)
  foreach(noun altered apply capture evolve missed preflight roundtrip takeover
          values xa)
    synod_test_mysql(sync.mysql${version}_${noun}_nightly test_sync_mysql_${noun}
      LABELS it nightly SERVER mysql${version}/bin/mysqld)
  endforeach()
endforeach()

# MariaDB from 11.4 on writes another binlog: tests/servers.sh.
synod_test_mysql(sync.mariadb11_xa test_sync_mysql_xa LABELS it
  SERVER mariadb11/bin/mariadbd)
foreach(noun altered apply capture charsets differential evolve missed names
        preflight roundtrip takeover told values)
  synod_test_mysql(sync.mariadb11_${noun}_nightly test_sync_mysql_${noun}
    LABELS it nightly SERVER mariadb11/bin/mariadbd)
endforeach()
