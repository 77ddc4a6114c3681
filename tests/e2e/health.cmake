synod_test(e2e.health LABELS it SOURCES health_test.c NEEDS e2e_rig)

# One suite for every connector: e2e.suite checks that each kind has an adapter,
# and e2e.suite_ADAPTER runs the cases.
synod_test(e2e.suite LABELS it
  SOURCES suite/suite_test.c suite/suite.c suite/sql.c
  NEEDS e2e_ordeal e2e_api_rig)
target_compile_definitions(test_e2e_suite PRIVATE
  BUILD_DIR="${PROJECT_SOURCE_DIR}/build"
  ICEBERG_LAUNCHER="${PROJECT_SOURCE_DIR}/bench/servers/iceberg.sh"
  PROXY_PATH="${CMAKE_CURRENT_SOURCE_DIR}/kinesis_proxy.py")
set(suite_adapters sqlite postgres mariadb)

# suite_adapter(NAME [LIBRARY...]): the adapter in suite/NAME.c.
macro(suite_adapter name)
  list(APPEND suite_adapters ${name})
  target_sources(test_e2e_suite PRIVATE suite/${name}.c)
  target_link_libraries(test_e2e_suite PRIVATE ${ARGN})
endmacro()
foreach(name duckdb http kinesis mqtt redis)
  suite_adapter(${name})
endforeach()
target_sources(test_e2e_suite PRIVATE suite/search.c)
list(APPEND suite_adapters opensearch elasticsearch)
if(ZSTD_FOUND)
  suite_adapter(files)
  suite_adapter(iceberg)
  list(APPEND suite_adapters s3)
endif()
if(RDKAFKA_FOUND)
  suite_adapter(kafka synod_kafka_server PkgConfig::RDKAFKA)
endif()
if(NATS_FOUND)
  suite_adapter(nats PkgConfig::NATS)
endif()
if(MONGOC_FOUND)
  suite_adapter(mongodb PkgConfig::MONGOC)
endif()
if(LDAP_FOUND)
  suite_adapter(ldap)
  target_sources(test_e2e_suite PRIVATE ldap_rig.c)
endif()

foreach(name ${suite_adapters})
  add_test(NAME e2e.suite_${name} COMMAND test_e2e_suite ${name})
  set_tests_properties(e2e.suite_${name} PROPERTIES LABELS it TIMEOUT 1800)
endforeach()
add_test(NAME e2e.suite_mysql COMMAND
  sh ${PROJECT_SOURCE_DIR}/tests/it/sync/with_mysql.sh
  ${PROJECT_SOURCE_DIR}/build/mysql/bin/mysqld $<TARGET_FILE:test_e2e_suite> mysql)
set_tests_properties(e2e.suite_mysql PROPERTIES
  LABELS it TIMEOUT 1800 SKIP_RETURN_CODE 77)
list(JOIN suite_adapters ")X(" suite_list)
file(CONFIGURE OUTPUT suite/adapters.h CONTENT
  "#define SUITE_ADAPTERS X(${suite_list})X(mysql)\n")
target_include_directories(test_e2e_suite PRIVATE ${PROJECT_BINARY_DIR})
