# Connectors against real systems. A program each, listed below; the servers
# that they need are started by the programs themselves.
synod_test(sync.pg_server LABELS it TIMEOUT 300
  SOURCES pg_server_test.c NEEDS synod_pg_server)

add_library(synod_postgres_rig STATIC
  postgres_gap.c postgres_rig.c postgres_sink.c)
target_link_libraries(synod_postgres_rig
  PUBLIC synod_pg_server synod_postgres test_told PkgConfig::CMOCKA m
  PRIVATE synod_strict)
foreach(noun adding altered apply before capture copy differential follow gap load
    halves newer news pieces pooler preflight probe reader repair sets
    spans watch yield)
  synod_test(sync.postgres_${noun} LABELS it TIMEOUT 300
    SOURCES postgres_${noun}_test.c NEEDS synod_postgres_rig)
endforeach()

synod_test(sync.postgres_tls LABELS it TIMEOUT 300
  SOURCES postgres_tls_test.c ${PROJECT_SOURCE_DIR}/tests/unit/wire/certs.c
  NEEDS synod_postgres_rig)
target_compile_definitions(test_sync_postgres_tls
  PRIVATE SYNODD_PATH="$<TARGET_FILE:synodd>")
add_dependencies(test_sync_postgres_tls synodd)

include(sqlite.cmake)
include(mysql.cmake)
