# The whole: three real nodes, real databases, applications that write.
add_library(e2e_rig STATIC
  acts.c altered.c audit.c gap.c links.c load.c oracle.c rig.c scribe.c
  stage.c twins.c watch.c)
target_link_libraries(e2e_rig
  PUBLIC synod_fleet synod_sides synod_core synod_pg_server
    synod_my_server synod_kinds
    PkgConfig::CMOCKA
  PRIVATE synod_strict)
target_compile_definitions(e2e_rig PUBLIC
  SYNODD_PATH="$<TARGET_FILE:synodd>" SYNODCTL_PATH="$<TARGET_FILE:synodctl>")
add_dependencies(e2e_rig synodd synodctl)
add_subdirectory(schema)

# Servers that are no databases, and the campaign that each target goes through.
add_library(e2e_ordeal STATIC ordeal.c peer.c)
target_link_libraries(e2e_ordeal
  PUBLIC e2e_rig PkgConfig::JANSSON PRIVATE synod_strict)
# e2e.NOUN of NOUN_test.c, which links what follows; and its twin, which runs the
# cases that have "ordeal" in their names at full length.
function(e2e_ordeal noun)
  synod_test(e2e.${noun} LABELS it TIMEOUT 900
    SOURCES ${noun}_test.c NEEDS e2e_ordeal ${ARGN})
  add_test(NAME e2e.${noun}_nightly COMMAND test_e2e_${noun})
  set_tests_properties(e2e.${noun}_nightly PROPERTIES
    LABELS "it;nightly" TIMEOUT 3600 RUN_SERIAL ON
    ENVIRONMENT "SYNOD_TEST=*ordeal*;SYNOD_KILLS=50;SYNOD_ZOMBIES=10")
endfunction()
e2e_ordeal(mqtt e2e_brokers synod_mqtt)
synod_test(e2e.kinesis LABELS it nightly TIMEOUT 3600
  SOURCES kinesis_test.c NEEDS e2e_ordeal)
target_compile_definitions(test_e2e_kinesis
  PRIVATE MOTO_HOME="${PROJECT_SOURCE_DIR}/build/moto"
    PROXY_PATH="${CMAKE_CURRENT_SOURCE_DIR}/kinesis_proxy.py")
set_tests_properties(e2e.kinesis PROPERTIES
  RUN_SERIAL ON ENVIRONMENT "SYNOD_KILLS=50;SYNOD_ZOMBIES=10")
add_library(e2e_brokers STATIC brokers.c)
target_link_libraries(e2e_brokers PUBLIC e2e_ordeal PRIVATE synod_strict)
e2e_ordeal(redis e2e_brokers synod_redis)
if(NATS_FOUND)
  e2e_ordeal(nats e2e_brokers synod_nats PkgConfig::NATS)
  target_sources(test_e2e_nats PRIVATE nats_cluster.c)
endif()

foreach(test
    adding
    all
    apart
    backfill
    bank
    cascade
    clash
    clocks
    copying
    counter
    create
    documents
    findings
    forget
    keys
    large
    leave
    leftover
    locks
    join
    mapping
    mariadb
    pair
    parallel
    people
    referee
    references
    refound
    restored
    settle
    sites
    speculation
    spans
    stopped
    tills
    types
    unread
    verify)
  synod_test(e2e.${test} LABELS it TIMEOUT 900
    SOURCES ${test}_test.c NEEDS e2e_rig)
endforeach()
if(RDKAFKA_FOUND)
  synod_test(e2e.after LABELS it TIMEOUT 900 SOURCES after_test.c
    NEEDS e2e_rig synod_kafka_server PkgConfig::JANSSON)
  set_tests_properties(e2e.after PROPERTIES ENVIRONMENT "SYNOD_TEST=*_goes_on_*")
  add_test(NAME e2e.after_nightly COMMAND test_e2e_after)
  set_tests_properties(e2e.after_nightly PROPERTIES
    LABELS "it;nightly" TIMEOUT 1800 RUN_SERIAL ON
    ENVIRONMENT "SYNOD_TEST=test_debezium_*")
  synod_test(e2e.away LABELS it TIMEOUT 900 SOURCES away_test.c
    NEEDS e2e_ordeal synod_kafka_server)
  set_tests_properties(e2e.away PROPERTIES ENVIRONMENT "SYNOD_TEST=test_redis*")
  add_test(NAME e2e.away_nightly COMMAND test_e2e_away)
  set_tests_properties(e2e.away_nightly PROPERTIES
    LABELS "it;nightly" TIMEOUT 2400 RUN_SERIAL ON
    ENVIRONMENT "SYNOD_TEST=test_kafka*;SYNOD_AWAY_S=600")
endif()
add_test(NAME e2e.tills_nightly COMMAND test_e2e_tills)
set_tests_properties(e2e.tills_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 1800 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_TILLS=100;SYNOD_TEST=*_its_part")
add_test(NAME e2e.clash_nightly COMMAND test_e2e_clash)
set_tests_properties(e2e.clash_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 900 ENVIRONMENT "SYNOD_TEST=*_nightly")
target_sources(test_e2e_refound PRIVATE refound_shop.c)
add_test(NAME e2e.refound_nightly COMMAND test_e2e_refound)
set_tests_properties(e2e.refound_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 900 ENVIRONMENT "SYNOD_TEST=*_nightly")
# The largest rows that the log takes.
add_test(NAME e2e.documents_nightly COMMAND test_e2e_documents)
set_tests_properties(e2e.documents_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 1200 RUN_SERIAL ON ENVIRONMENT "SYNOD_MIB=60")
# As many transactions as a busy day has on hot rows.
add_test(NAME e2e.locks_nightly COMMAND test_e2e_locks)
set_tests_properties(e2e.locks_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 1200 RUN_SERIAL ON ENVIRONMENT "SYNOD_TXNS=2000")
# Preloaded into a server: like the shim of tests/it/powercut.
add_library(clock_shim SHARED clock_shim.c)
set_target_properties(clock_shim PROPERTIES C_VISIBILITY_PRESET hidden)
target_compile_definitions(clock_shim PRIVATE _GNU_SOURCE)
target_compile_options(clock_shim PRIVATE -Wall -Wextra -Werror)
target_compile_definitions(test_e2e_clocks PRIVATE
  CLOCK_SHIM="$<TARGET_FILE:clock_shim>")
add_dependencies(test_e2e_clocks clock_shim)
add_test(NAME e2e.clocks_nightly COMMAND test_e2e_clocks)
set_tests_properties(e2e.clocks_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 1200 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_TEST=test_conflicts_*;SYNOD_WRITES=100000")
foreach(kind sqlite postgres mariadb)
  synod_test(e2e.gap_${kind} LABELS it TIMEOUT 900
    SOURCES gap_${kind}_test.c NEEDS e2e_rig PkgConfig::SQLITE3)
  set_tests_properties(e2e.gap_${kind} PROPERTIES
    ENVIRONMENT "SYNOD_TEST=test_${kind}*")
endforeach()
foreach(kind postgres mariadb)
  add_test(NAME e2e.gap_${kind}_nightly COMMAND test_e2e_gap_${kind})
  set_tests_properties(e2e.gap_${kind}_nightly PROPERTIES
    LABELS "it;nightly" TIMEOUT 900 RUN_SERIAL ON
    ENVIRONMENT "SYNOD_TEST=test_nightly*")
endforeach()
synod_test_postgres(e2e.upgrade test_e2e_gap_postgres SYNOD_UPGRADE 18 it)
set_tests_properties(e2e.upgrade PROPERTIES
  ENVIRONMENT "SYNOD_TEST=test_upgrade*")
synod_test_mysql(e2e.gap_mysql8 test_e2e_gap_mariadb LABELS it nightly
  FILTER "test_mariadb*" TIMEOUT 900)
# Three systems, two-way, and many kills.
add_test(NAME e2e.mariadb_kills COMMAND test_e2e_mariadb)
set_tests_properties(e2e.mariadb_kills PROPERTIES
  LABELS "chaos;nightly" TIMEOUT 1200 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_TEST=test_three_systems_*;SYNOD_KILLS=40")
# MySQL with PostgreSQL and SQLite, and nodes die.
synod_test_mysql(e2e.mysql8 test_e2e_mariadb LABELS it
  FILTER "test_three_systems_end_equal_when*")
synod_test_mysql(e2e.mysql8_nightly test_e2e_mariadb LABELS it nightly
  TIMEOUT 900)
synod_test(e2e.alters LABELS it TIMEOUT 900
  SOURCES alters_test.c NEEDS e2e_rig)
set_tests_properties(e2e.alters PROPERTIES ENVIRONMENT
  "SYNOD_TEST=test_postgres_*")
synod_test(e2e.conflicts LABELS it TIMEOUT 900
  SOURCES conflicts_test.c NEEDS e2e_rig)
set_tests_properties(e2e.conflicts PROPERTIES RUN_SERIAL ON)
# Most of what they do is waiting: the tests that each filter names at once.
function(e2e_at_once noun label)
  add_executable(test_e2e_${noun} ${noun}_test.c)
  target_link_libraries(test_e2e_${noun} PRIVATE e2e_rig synod_strict)
  add_test(NAME e2e.${noun} COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/at_once.sh
    $<TARGET_FILE:test_e2e_${noun}> ${ARGN})
  set_tests_properties(e2e.${noun} PROPERTIES LABELS ${label} TIMEOUT 3600)
  synod_runs(${label} test_e2e_${noun})
endfunction()
foreach(noun evolve habits refs)
  e2e_at_once(${noun} it "*_a_*" "!*_a_*") # about half of their time each
endforeach()
e2e_at_once(kill chaos "test_sqlite*" "test_postgres*")
e2e_at_once(replace chaos "test_sqlite*" "test_postgres*" "test_one*")
e2e_at_once(flip it "test_postgres*" "test_sqlite*" "test_mariadb*")
e2e_at_once(switch it "test_postgres*" "test_mariadb*")
e2e_at_once(back it "test_postgres*" "test_mariadb*" "test_sqlite*" "test_a_*"
  "test_it_*" "test_two_*")
e2e_at_once(mend it "test_lost_rows_of_p*" "test_lost_rows_of_m*"
  "test_lost_rows_of_s*" "test_anew_*" "test_filter_*" "test_column_*"
  "test_deletes_*" "test_related_*" "test_holds_of_a*" "test_holds_of_t*"
  "test_kept_*" "test_own_*" "test_older_rows_of_p*" "test_older_rows_of_m*"
  "test_older_rows_of_s*" "test_older_rows_b*" "test_where_*" "test_conflict_*")
synod_test_mysql(e2e.mend_mysql8 test_e2e_mend LABELS it nightly
  FILTER "test_*_rows_of_m*")
e2e_at_once(repair it "test_*_way_*" "test_rel*" "test_fil*" "test_auto_*")
e2e_at_once(paused it "test_from*" "test_*_and_*")
e2e_at_once(rebuild it "test_postgres*" "test_mariadb*" "test_sqlite*"
  "test_a_l*" "test_a_n*" "test_a_s*" "test_what_*")
add_test(NAME e2e.rebuild_nightly COMMAND test_e2e_rebuild)
set_tests_properties(e2e.rebuild_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 3600 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_TEST=test_nightly*")
e2e_at_once(lifecycle it "test_a_*" "test_al*" "test_t*")
add_test(NAME e2e.kill_nightly COMMAND test_e2e_kill)
set_tests_properties(e2e.kill_nightly PROPERTIES
  LABELS "chaos;nightly" TIMEOUT 3600 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_KILLS=200")
# A load of the bench on a cluster that it did not start.
synod_test(e2e.bench_load LABELS it TIMEOUT 600
  SOURCES bench_load_test.c NEEDS e2e_rig)
target_compile_definitions(test_e2e_bench_load PRIVATE
  SYNOD_BENCH="$<TARGET_FILE:synod-bench>")
add_dependencies(test_e2e_bench_load synod-bench)
# They share two cores with nobody: they look at how long something takes, or
# fill the machine by themselves. The others only ask how it ends.
set_tests_properties(e2e.bench_load e2e.clocks e2e.flip e2e.kill e2e.large
  e2e.leave e2e.lifecycle e2e.people e2e.referee
  PROPERTIES RUN_SERIAL ON)

# The same outage as long as an operator fears it.
add_test(NAME e2e.stopped_long COMMAND test_e2e_stopped)
set_tests_properties(e2e.stopped_long PROPERTIES
  LABELS "it;nightly" TIMEOUT 600 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_STOPPED_S=120")

# Minutes of ALTER, and nodes that die.
add_test(NAME e2e.alters_nightly COMMAND test_e2e_alters)
set_tests_properties(e2e.alters_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 6000 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_STORM_S=60")

# One transaction of 100 MB; each kind of database takes its time.
add_test(NAME e2e.large_mariadb COMMAND test_e2e_large)
set_tests_properties(e2e.large PROPERTIES
  ENVIRONMENT "SYNOD_LARGE_ONLY=postgres")
set_tests_properties(e2e.large_mariadb PROPERTIES
  LABELS it TIMEOUT 900 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_LARGE_ONLY=mariadb;SYNOD_LARGE_KILLED=1")

# As large as was promised.
foreach(kind sqlite postgres mariadb)
  add_test(NAME e2e.large_gigabyte_${kind} COMMAND test_e2e_large)
  add_test(NAME e2e.large_rows_${kind} COMMAND test_e2e_large)
  set_tests_properties(e2e.large_gigabyte_${kind} PROPERTIES ENVIRONMENT
    "SYNOD_LARGE_ONLY=${kind};SYNOD_LARGE_ROWS=1048576;SYNOD_LARGE_TEXT=1024")
  set_tests_properties(e2e.large_rows_${kind} PROPERTIES ENVIRONMENT
    "SYNOD_LARGE_ONLY=${kind};SYNOD_LARGE_ROWS=10000000;SYNOD_LARGE_TEXT=10")
  set_tests_properties(e2e.large_gigabyte_${kind} e2e.large_rows_${kind}
    PROPERTIES LABELS "it;nightly" TIMEOUT 3600 RUN_SERIAL ON)
endforeach()

# Ordinary tables, drawn: as many as begin within so many seconds.
add_executable(test_e2e_schemas
  schemas_test.c schema/house.c schema/judge.c schema/writer.c)
target_link_libraries(test_e2e_schemas
  PRIVATE e2e_schema e2e_rig synod_strict)
synod_runs("it;nightly" test_e2e_schemas)
# Fifty of each kind; with 18 the standby keeps our slot.
add_test(NAME e2e.switch_nightly COMMAND test_e2e_switch)
synod_test_postgres(e2e.switch_postgres18 test_e2e_switch SYNOD_POSTGRES 18)
synod_test_postgres(e2e.switch_upgraded test_e2e_switch SYNOD_UPGRADE 18)
synod_test_mysql(e2e.switch_mysql8 test_e2e_switch)
foreach(run "nightly;*" "postgres18;test_postgres*" "upgraded;test_upgraded"
    "mysql8;test_mariadb*")
  list(POP_FRONT run name filter)
  set_tests_properties(e2e.switch_${name} PROPERTIES LABELS "it;nightly"
    TIMEOUT 7200 ENVIRONMENT "SYNOD_SWITCHES=50;SYNOD_TEST=${filter}")
endforeach()
# As many as begin within two minutes.
add_test(NAME e2e.schemas COMMAND test_e2e_schemas 120)
set_tests_properties(e2e.schemas PROPERTIES LABELS it TIMEOUT 1800)
add_test(NAME e2e.schemas_nightly COMMAND test_e2e_schemas 7200)
set_tests_properties(e2e.schemas_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 10800 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_FIRST=1000")

# The two commands of the README are a promise; this is the first of them.
add_test(NAME e2e.demo
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/demo_test.sh)
add_test(NAME e2e.demo_postgres
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/demo_test.sh --postgres)
add_test(NAME e2e.demo_api
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/demo_test.sh --api)
add_test(NAME e2e.demo_migrate
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/demo_test.sh --migrate)
set_tests_properties(e2e.demo e2e.demo_postgres e2e.demo_api e2e.demo_migrate
  PROPERTIES LABELS it TIMEOUT 900 RUN_SERIAL ON)
synod_runs(it synodd synodctl)

synod_test(e2e.compare LABELS it TIMEOUT 300
  SOURCES compare_test.c NEEDS e2e_rig PkgConfig::JANSSON)

synod_test(e2e.reconcile_commands LABELS it TIMEOUT 300
  SOURCES reconcile_commands_test.c NEEDS e2e_rig)

synod_test(e2e.compare_keys LABELS it TIMEOUT 300
  SOURCES compare_keys_test.c NEEDS e2e_rig PkgConfig::JANSSON)

synod_test(e2e.reports LABELS it TIMEOUT 900
  SOURCES reports_test.c NEEDS e2e_rig)
set_tests_properties(e2e.reports PROPERTIES
  ENVIRONMENT "SYNOD_TEST=*_in_postgres")
add_test(NAME e2e.reports_nightly COMMAND test_e2e_reports)
set_tests_properties(e2e.reports_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 900)

# Several sources into one table, one source in several forms.
synod_test(e2e.forms LABELS it TIMEOUT 900
  SOURCES forms_test.c NEEDS e2e_rig PkgConfig::JANSSON)
set_tests_properties(e2e.forms PROPERTIES
  ENVIRONMENT "SYNOD_TEST=test_*postgres*")
add_test(NAME e2e.forms_nightly COMMAND test_e2e_forms)
set_tests_properties(e2e.forms_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 1200 ENVIRONMENT "SYNOD_TEST=test_nightly*")

# This version goes on with what each release leaves behind.
add_executable(test_e2e_released
  release.c released_life.c released_test.c)
target_link_libraries(test_e2e_released
  PRIVATE e2e_divergence PkgConfig::JANSSON synod_strict)
function(e2e_released name commit)
  add_test(NAME e2e.${name} COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/released.sh
    ${PROJECT_SOURCE_DIR} ${commit} sh ${CMAKE_CURRENT_SOURCE_DIR}/at_once.sh
    $<TARGET_FILE:test_e2e_released> ${ARGN})
  # Their writers keep a fixed rate, so tests that slow each other down also get
  # more work. They run one at a time, as soon as their release is built.
  set_tests_properties(e2e.${name} PROPERTIES
    LABELS it TIMEOUT 3600 SKIP_RETURN_CODE 77 COST 100 RESOURCE_LOCK released)
endfunction()
e2e_released(released_level2 4f8aa62 "test_the_directories_*"
  "test_upgrade_during_a_*")
e2e_released(released_level2_rolling 4f8aa62
  "test_the_release_*" "test_two_*" "test_a_backup_of_two_*" "test_a_d*")
e2e_released(released_level3 6977305e
  "test_the_directories_*" "test_a_backup_of_the_*" "test_upgrade_during_two_*")
e2e_released(released_level3_rolling 6977305e "test_the_release_*")
e2e_released(released_level4 62e0a1d0 "test_the_directories_*"
  "test_a_backup_of_the_*" "test_upgrade_during_two_*" "test_encrypted_state_*")
e2e_released(released_level4_rolling 62e0a1d0
  "test_the_release_*" "test_encrypted_nodes_*")
e2e_released(released_level5 05c462a3 "test_the_directories_*"
  "test_a_backup_of_the_*" "test_upgrade_during_two_*" "test_encrypted_state_*")
e2e_released(released_level5_rolling 05c462a3
  "test_the_release_*" "test_encrypted_nodes_*")

# The programs once more, with the kinds that are for tests.
synod_program(synodd_testing SOURCES ${PROJECT_SOURCE_DIR}/node/main.c
  NEEDS synod_node synod_kinds_testing)
target_compile_definitions(synodd_testing PRIVATE SYNOD_LIBRARIES="")
synod_program(synodctl_testing SOURCES ${PROJECT_SOURCE_DIR}/node/ctl/main.c
  NEEDS synod_ctl synod_kinds_testing)
if(TARGET synod_files)
  synod_test(e2e.drop LABELS it SOURCES drop_test.c NEEDS e2e_rig)
endif()
foreach(noun lines origin)
  synod_test(e2e.${noun} LABELS it SOURCES ${noun}_test.c lines_file.c
    NEEDS e2e_rig)
  target_compile_definitions(test_e2e_${noun} PRIVATE
    SYNODD_TESTING="$<TARGET_FILE:synodd_testing>")
  add_dependencies(test_e2e_${noun} synodd_testing)
endforeach()
add_test(NAME e2e.lines_told
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/lines_test.sh ${PROJECT_SOURCE_DIR}
    $<TARGET_FILE:synodctl> $<TARGET_FILE:synodctl_testing>)
set_tests_properties(e2e.lines_told PROPERTIES LABELS it TIMEOUT 180)
synod_runs(it synodctl synodctl_testing)

if(ZSTD_FOUND)
  e2e_ordeal(lake)
  target_sources(test_e2e_lake PRIVATE lake_files.c)
  target_compile_definitions(test_e2e_lake
    PRIVATE BUILD_DIR="${PROJECT_SOURCE_DIR}/build")
  set_property(TEST e2e.lake_nightly APPEND PROPERTY ENVIRONMENT SYNOD_S3=1)
endif()

# Real servers with an HTTP API; skipped where one cannot be had.
add_executable(test_e2e_api_real api_real_test.c party.c)
target_link_libraries(test_e2e_api_real
  PRIVATE e2e_rig PkgConfig::CURL PkgConfig::JANSSON synod_strict)
synod_runs(it test_e2e_api_real)
function(e2e_api_real server)
  foreach(name e2e.api_${server} e2e.api_${server}_nightly)
    add_test(NAME ${name} COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/api_real.sh
      ${PROJECT_SOURCE_DIR}/build $<TARGET_FILE:test_e2e_api_real> ${ARGV})
    set_tests_properties(${name} PROPERTIES LABELS it TIMEOUT 3600
      SKIP_RETURN_CODE 77 ENVIRONMENT "SYNOD_TEST=test_${server}_*")
  endforeach()
  set_tests_properties(e2e.api_${server}_nightly PROPERTIES LABELS "it;nightly"
    ENVIRONMENT "SYNOD_TEST=test_${server}_*;SYNOD_STEPS=600;SYNOD_KILLS=12")
endfunction()
e2e_api_real(couchdb)
e2e_api_real(gitea)
e2e_api_real(rt gitea)

# An HTTP API as a side: the mock of bench/api, in the test's own process.
add_library(e2e_api_rig STATIC api_rig.c)
target_link_libraries(e2e_api_rig
  PUBLIC e2e_rig synod_mock_api PRIVATE synod_strict)
e2e_at_once(api_create it "test_u*" "test_o*" "test_f*" "test_i*" "test_m*")
e2e_at_once(api_edit it "test_g*" "test_w*" "test_r*")
e2e_at_once(api_rules it "test_c*" "test_f*" "test_h*" "test_i*" "test_m*"
  "test_n*" "test_r*")
e2e_at_once(api_push it "test_o*" "test_r*")
e2e_at_once(api_safety it "test_c*" "!test_c*")
foreach(noun create edit rules push safety)
  target_link_libraries(test_e2e_api_${noun} PRIVATE e2e_api_rig)
endforeach()
e2e_at_once(api_cases it "test_c*" "test_i*" "test_e*")
target_sources(test_e2e_api_cases PRIVATE world.c)
target_link_libraries(test_e2e_api_cases PRIVATE e2e_api_rig)
target_compile_definitions(test_e2e_api_cases PRIVATE
  CASES_DIR="${CMAKE_CURRENT_SOURCE_DIR}/cases")
synod_test(e2e.verify_api LABELS it SOURCES verify_api_test.c NEEDS e2e_api_rig)
synod_test(e2e.api_cost LABELS it SOURCES api_cost_test.c NEEDS e2e_api_rig)
set_tests_properties(e2e.api_cost PROPERTIES RUN_SERIAL ON)
add_test(NAME e2e.api_cost_nightly COMMAND test_e2e_api_cost)
set_tests_properties(e2e.api_cost_nightly PROPERTIES
  LABELS "it;nightly" TIMEOUT 3600 RUN_SERIAL ON
  ENVIRONMENT "SYNOD_RECORDS=1000000")
foreach(noun secrets planted)
  synod_test(e2e.${noun} LABELS it SOURCES ${noun}_test.c teller.c teller.h
    NEEDS e2e_api_rig)
  target_compile_definitions(test_e2e_${noun}
    PRIVATE SYNODD="$<TARGET_FILE:synodd>" SYNODCTL="$<TARGET_FILE:synodctl>")
  add_dependencies(test_e2e_${noun} synodctl)
endforeach()
set_tests_properties(e2e.planted PROPERTIES ENVIRONMENT "SYNOD_TEST=test_forty*")
add_test(NAME e2e.planted_rows COMMAND test_e2e_planted)
set_tests_properties(e2e.planted_rows PROPERTIES
  LABELS "it;nightly" TIMEOUT 720 ENVIRONMENT "SYNOD_TEST=test_rows*")
synod_test(e2e.hooks LABELS it SOURCES hooks_test.c
  NEEDS e2e_rig wire_rig synod_http PkgConfig::CURL)
synod_test(e2e.api_limit LABELS it SOURCES api_limit_test.c NEEDS e2e_api_rig)
set_tests_properties(e2e.api_limit PROPERTIES RUN_SERIAL ON)
foreach(noun create edit)
  add_test(NAME e2e.api_${noun}_nightly COMMAND test_e2e_api_${noun})
  set_tests_properties(e2e.api_${noun}_nightly PROPERTIES
    LABELS "it;nightly" TIMEOUT 3600 RUN_SERIAL ON
    ENVIRONMENT "SYNOD_ROWS=1000;SYNOD_KILLS=20;SYNOD_STORM_S=60")
endforeach()

if(RDKAFKA_FOUND)
  e2e_ordeal(kafka synod_kafka synod_kafka_server PkgConfig::RDKAFKA)
  target_sources(test_e2e_kafka PRIVATE kafka_operator.c kafka_peer.c kafka_rig.c
    kafka_source.c)
  add_test(NAME e2e.kafka_operator COMMAND test_e2e_kafka)
  set_tests_properties(e2e.kafka_operator PROPERTIES
    LABELS "it;nightly" TIMEOUT 900 ENVIRONMENT SYNOD_OPERATOR=1)

  # The same workload through Debezium and through us.
  synod_test(e2e.debezium LABELS it nightly TIMEOUT 1800
    SOURCES debezium_test.c debezium_diff.c
    NEEDS e2e_rig synod_kafka_server synod_event PkgConfig::CURL)
  target_compile_definitions(test_e2e_debezium
    PRIVATE SOURCE_DIR="${PROJECT_SOURCE_DIR}")
endif()
if(LDAP_FOUND)
  e2e_ordeal(ldap e2e_api_rig synod_ldap)
  target_sources(test_e2e_ldap PRIVATE ldap_late.c ldap_rig.c snag.c)
  add_dependencies(test_e2e_ldap synodctl)
  add_test(NAME e2e.ldap_active COMMAND test_e2e_ldap active)
  set_tests_properties(e2e.ldap_active PROPERTIES
    LABELS it TIMEOUT 900)
endif()

foreach(topic conflicts diff health keyless retries rollback setup versions)
  include(${CMAKE_CURRENT_SOURCE_DIR}/${topic}.cmake)
endforeach()

# e2e_short(NAME PATTERN): the cases of a long test that CI runs.
function(e2e_short name pattern)
  add_test(NAME e2e.${name}_short COMMAND test_e2e_${name})
  set_tests_properties(e2e.${name}_short PROPERTIES LABELS it TIMEOUT 900
    ENVIRONMENT "SYNOD_TEST=${pattern}")
endfunction()
e2e_short(pair "test_postgres_*_end_equal")
e2e_short(repair test_one_way_follows_its_plan_and_is_undone)
e2e_short(rollback "test_rollback_of_sqlite_and_postgres_*")
e2e_short(stopped test_the_source_never_waits)
e2e_short(switch "test_*_killed")
e2e_short(verify "test_schedule_*")
