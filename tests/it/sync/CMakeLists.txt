# Connectors against real systems. A program each, listed below; the servers
# that they need are started by the programs themselves.
synod_test(sync.pg_server LABELS it TIMEOUT 300
  SOURCES pg_server_test.c NEEDS synod_pg_server)

set(nouns adding altered apply capture copy differential follow gap load
  newer news parallel pieces preflight reader repair servers sets span_workers
  spans speculate watch)
foreach(noun ${nouns} pooler)
  synod_test(sync.postgres_${noun} LABELS it TIMEOUT 300
    SOURCES postgres_${noun}_test.c NEEDS synod_postgres_rig)
endforeach()
synod_test(sync.postgres_quiet LABELS it nightly TIMEOUT 900
  SOURCES postgres_quiet_test.c NEEDS synod_postgres_rig)
# The newest runs all of it in `full`.
set_tests_properties(sync.postgres_servers PROPERTIES LABELS "it;nightly")

# synod_test_postgres(NAME TARGET VARIABLE VERSION LABEL...): a program with the
# PostgreSQL that tests/servers.sh gets. Skipped where there is none.
function(synod_test_postgres name target variable version)
  add_test(NAME ${name} COMMAND
    sh ${PROJECT_SOURCE_DIR}/tests/it/sync/with_postgres.sh ${variable}
    ${PROJECT_SOURCE_DIR}/build/postgres${version}/bin $<TARGET_FILE:${target}>)
  set_tests_properties(${name} PROPERTIES LABELS "${ARGN}" TIMEOUT 900
    SKIP_RETURN_CODE 77)
endfunction()

# In `full`, of the oldest and the newest, what reads streams and catalogs.
foreach(version 13 14 16 17 18)
  foreach(noun ${nouns})
    # These use types, settings and figures that came with 14; and the
    # other decoder leaves out empty transactions, as ours does from 15 on.
    if("${version}_${noun}" MATCHES
       "^(13_(follow|pieces|spans)|1[34]_differential)$")
      continue()
    endif()
    set(labels it nightly)
    if("${version}_${noun}" MATCHES "^(13_capture|18_capture|18_preflight|18_servers)$")
      set(labels it)
    endif()
    synod_test_postgres(sync.postgres${version}_${noun}
      test_sync_postgres_${noun} SYNOD_POSTGRES ${version} ${labels})
  endforeach()
endforeach()
# The last release that lost changes of a table which was added.
synod_test_postgres(sync.postgres17_4_adding test_sync_postgres_adding
  SYNOD_POSTGRES 17.4 it nightly)

synod_test(sync.postgres_tls LABELS it TIMEOUT 300
  SOURCES postgres_tls_test.c ${PROJECT_SOURCE_DIR}/tests/unit/wire/certs.c
  NEEDS synod_postgres_rig)
target_compile_definitions(test_sync_postgres_tls
  PRIVATE SYNODD_PATH="$<TARGET_FILE:synodd>"
    SYNODCTL_PATH="$<TARGET_FILE:synodctl>")
add_dependencies(test_sync_postgres_tls synodd synodctl)

include(sqlite.cmake)
include(mysql.cmake)
