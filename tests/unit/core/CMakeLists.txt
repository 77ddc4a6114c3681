foreach(test command admission outcome image)
  synod_test(core.${test} LABELS unit SOURCES ${test}_test.c NEEDS synod_core)
endforeach()

# Definitions piece by piece, and a control state over memory.
add_library(test_core_fixture STATIC declare.c depot_audit.c entries.c machine.c)
target_include_directories(test_core_fixture
  PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(test_core_fixture
  PUBLIC synod_core PkgConfig::CMOCKA PRIVATE synod_strict)
foreach(test activity alert audit bearer connector_state placement catalog definition refounding revision membership scrub snapshot sync_hold table_version tasks control control_work hold inventory key_index merge vault key_hasher verification zones)
  synod_test(core.${test} LABELS unit
    SOURCES ${test}_test.c NEEDS test_core_fixture)
endforeach()
synod_test(core.purge LABELS unit SOURCES purge_test.c NEEDS test_core_fixture)
synod_test(core.erasure LABELS unit
  SOURCES erasure_test.c erasure_rig.c NEEDS test_core_fixture)
synod_test(core.control_random LABELS unit prop
  SOURCES control_random_test.c ../../fuzz/draw.c
  NEEDS test_core_fixture)
target_include_directories(test_core_control_random
  PRIVATE ../../fuzz)
synod_test(core.expiry LABELS unit SOURCES expiry_test.c NEEDS test_core_fixture)

# A ledger over memory, and a model of what it serves.
add_library(core_ledger_rig STATIC ledger_rig.c ledger_pair.c ledger_model.c
  ledger_model_apply.c)
target_include_directories(core_ledger_rig
  PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(core_ledger_rig
  PUBLIC test_core_fixture PkgConfig::CMOCKA PRIVATE synod_strict)
synod_test(core.ledger_model LABELS unit prop
  SOURCES ledger_model_test.c NEEDS core_ledger_rig)
if(SYNOD_SANITIZE) # ten times as slow; the others run all of them
  target_compile_definitions(test_core_ledger_model PRIVATE MODEL_SEEDS=150)
endif()
synod_test(core.merge_model LABELS unit prop
  SOURCES merge_model_test.c NEEDS core_ledger_rig)
synod_spare(core.control_random core.ledger_model core.merge_model)
# The same program, a million interleavings: without sanitizers only.
if(NOT SYNOD_SANITIZE)
  add_test(NAME core.merge_million COMMAND test_core_merge_model)
  set_tests_properties(core.merge_million PROPERTIES LABELS prop COST 200
    ENVIRONMENT SYNOD_MERGE_RUNS=1000000)
  synod_spare(core.merge_million)
endif()
foreach(test depot ledger ledger_authority ledger_backfill ledger_backfill_key ledger_backfill_lagging ledger_backfill_random ledger_backfill_reuse ledger_backfill_shared ledger_clash ledger_cascade ledger_takeover ledger_eviction ledger_heal ledger_initial ledger_join ledger_omitted ledger_letter ledger_many ledger_merge ledger_migrated ledger_part ledger_repair ledger_resolve ledger_restore ledger_rewound ledger_settle ledger_uncaptured ledger_unread vvec)
  synod_test(core.${test} LABELS unit
    SOURCES ${test}_test.c NEEDS core_ledger_rig)
endforeach()
target_sources(test_core_ledger_backfill PRIVATE backfill_model.c)
target_sources(test_core_ledger_backfill_key PRIVATE backfill_model.c)
target_sources(test_core_ledger_backfill_lagging PRIVATE backfill_model.c)
target_sources(test_core_ledger_backfill_random PRIVATE backfill_model.c)
target_sources(test_core_ledger_backfill_reuse PRIVATE backfill_model.c)
target_sources(test_core_ledger_backfill_shared PRIVATE backfill_model.c)
# The same through the key hasher, where rows come in another order.
foreach(test depot ledger_backfill ledger_backfill_random ledger_backfill_reuse ledger_takeover ledger_letter ledger_many ledger_part ledger_repair ledger_resolve ledger_restore ledger_unread)
  add_test(NAME core.${test}_veiled COMMAND test_core_${test})
  set_tests_properties(core.${test}_veiled PROPERTIES LABELS unit TIMEOUT 720
    ENVIRONMENT SYNOD_VEIL=1)
endforeach()
synod_spare(core.ledger_backfill_random)
synod_spare(core.ledger_backfill_random_veiled)
add_test(NAME core.ledger_model_veiled COMMAND test_core_ledger_model)
set_tests_properties(core.ledger_model_veiled PROPERTIES LABELS "prop;nightly"
  TIMEOUT 1200 ENVIRONMENT SYNOD_VEIL=1)
synod_test(core.row_life LABELS unit SOURCES row_life_test.c NEEDS synod_core)
