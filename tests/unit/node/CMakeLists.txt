foreach(test config_value config_problem yaml_tree config_schema config_list
    config config_environment config_file)
  synod_test(node.${test} LABELS unit SOURCES ${test}_test.c NEEDS synod_config)
endforeach()

# Definitions, over databases that the test writes down.
foreach(test define_all define_apart define_before define_change define_copies define_create define_errand define_evolve define_follow define_mapping define_plan
    define_fit define_forms define_quality define_read
    define_rules define_sites define_types)
  synod_test(node.${test} LABELS unit SOURCES ${test}_test.c define_fake.c
    NEEDS synod_evolution)
endforeach()

synod_test(node.schema_controller LABELS unit SOURCES schema_controller_test.c
  NEEDS synod_evolution test_core_fixture)
synod_test(node.rebase LABELS unit SOURCES rebase_test.c
  NEEDS synod_evolution test_core_fixture)
synod_test(node.define_traits LABELS unit
  SOURCES define_traits_test.c define_fake.c
  NEEDS synod_define synod_kinds synod_kinds_testing)
synod_test(node.define_api LABELS unit SOURCES define_api_test.c define_fake.c
  NEEDS synod_define synod_http)
synod_test(node.fanout LABELS unit threads SOURCES fanout_test.c
  NEEDS synod_define)
synod_test(node.vote LABELS unit SOURCES vote_test.c NEEDS synod_diff)
synod_test(node.secrets LABELS unit SOURCES secrets_test.c NEEDS synod_define)
synod_test(node.secret_stores LABELS unit threads SOURCES secret_stores_test.c
  NEEDS synod_config synod_secrets)
synod_test(node.vault_login LABELS unit SOURCES vault_login_test.c NEEDS synod_secrets)

foreach(test copy_column ctl_output ctl_lines man replicate_sql)
  synod_test(node.${test} LABELS unit SOURCES ${test}_test.c NEEDS synod_ctl)
endforeach()

synod_test(node.ctl_moment LABELS unit SOURCES ctl_moment_test.c NEEDS synod_ctl)
synod_test(node.finish_file LABELS unit SOURCES finish_file_test.c NEEDS synod_ctl)
# Whole runs of synodctl. It asks several endpoints by threads, and follows.
foreach(test ctl_context ctl_line ctl_status ctl_node ctl_config ctl_plan
    ctl_released)
  synod_test(node.${test} LABELS unit threads
    SOURCES ${test}_test.c ctl_fixture.c NEEDS synod_ctl)
endforeach()
target_compile_definitions(test_node_ctl_released PRIVATE
  SYNOD_CTL_RELEASED="${CMAKE_CURRENT_SOURCE_DIR}/ctl_released.txt")
foreach(test ctl_work ctl_flow ctl_journal ctl_keys ctl_gap ctl_compare
    ctl_reconcile)
  synod_test(node.${test} LABELS unit threads
    SOURCES ${test}_test.c ctl_fixture.c ctl_work_answer.c ctl_work_node.c
      ctl_work_access.c ctl_work_backup.c ctl_work_reconcile.c
    NEEDS synod_backup synod_ctl)
endforeach()
target_compile_definitions(test_node_ctl_keys PRIVATE
  SYNOD_CTL_KEYS="${CMAKE_CURRENT_SOURCE_DIR}/ctl_keys.txt")
foreach(test ctl_append ctl_tail)
  synod_test(node.${test} LABELS unit threads
    SOURCES ${test}_test.c ctl_fixture.c ctl_log_node.c NEEDS synod_ctl)
endforeach()

# Parts of the daemon; the whole of it: tests/it/node.
foreach(test figures goal http notice pulse rate retention round_trip stats)
  synod_test(node.${test} LABELS unit SOURCES ${test}_test.c NEEDS synod_node)
endforeach()
synod_test(node.listener LABELS unit threads SOURCES listener_test.c
  NEEDS synod_node wire_rig PkgConfig::CURL)
synod_test(node.page LABELS unit SOURCES page_test.c NEEDS synod_console)
synod_test(node.page_api LABELS unit SOURCES page_api_test.c NEEDS synod_console)
synod_test(node.page_commands LABELS unit threads SOURCES page_commands_test.c
  NEEDS synod_console)
synod_test(node.request LABELS unit SOURCES request_test.c NEEDS synod_node)
synod_test(node.tally LABELS unit SOURCES tally_test.c NEEDS synod_node)
synod_test(node.audit_log LABELS unit SOURCES audit_log_test.c
  NEEDS synod_node)
synod_test(node.admin_newest LABELS unit SOURCES admin_newest_test.c
  NEEDS synod_node)
synod_test(node.config_combine LABELS unit SOURCES config_combine_test.c
  NEEDS synod_config)
synod_test(node.import LABELS unit SOURCES import_test.c
  NEEDS synod_import synod_kinds)
synod_test(node.config_splice LABELS unit SOURCES config_splice_test.c
  NEEDS synod_config)
synod_test(node.runner_wake LABELS unit
  SOURCES runner_wake_test.c NEEDS synod_node test_task_fixture)
synod_test(node.differ LABELS unit
  SOURCES differ_test.c NEEDS synod_node test_task_fixture)
if(TARGET synod_sqlite)
  synod_test(node.comparison LABELS unit threads
    SOURCES comparison_test.c
    NEEDS synod_node test_task_fixture PkgConfig::SQLITE3)
endif()
synod_test(node.referee_order LABELS unit SOURCES referee_order_test.c
  NEEDS synod_node core_ledger_rig)
synod_spare(node.referee_order)
foreach(test amend referee)
  synod_test(node.${test} LABELS unit SOURCES ${test}_test.c conflict_rig.c
    NEEDS synod_node)
endforeach()
foreach(test decided worker)
  synod_test(node.${test} LABELS unit threads SOURCES ${test}_test.c
    NEEDS synod_node)
endforeach()

synod_test(node.ctl_door LABELS unit threads
  SOURCES ctl_door_test.c NEEDS synod_ctl)
# What ThreadSanitizer says about nng itself.
set_tests_properties(node.ctl_door PROPERTIES ENVIRONMENT
  "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/tsan.supp")

synod_runs(unit synodctl synodd synod_manual)
add_test(NAME node.cert COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/cert_test.sh
  $<TARGET_FILE:synodctl> $<TARGET_FILE:synodd>)
set_tests_properties(node.cert PROPERTIES LABELS unit TIMEOUT 180)
add_test(NAME node.completion COMMAND sh
  ${CMAKE_CURRENT_SOURCE_DIR}/completion_test.sh $<TARGET_FILE:synodctl>)
set_tests_properties(node.completion PROPERTIES LABELS unit TIMEOUT 180)
add_test(NAME node.synodctl COMMAND sh
  ${CMAKE_CURRENT_SOURCE_DIR}/synodctl_test.sh $<TARGET_FILE:synodctl>)
set_tests_properties(node.synodctl PROPERTIES LABELS unit TIMEOUT 180)

# The pages of the manual as man shows them.
add_test(NAME node.manual COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/manual_test.sh
  $<TARGET_FILE:synodd> ${PROJECT_SOURCE_DIR}/node/synodd.8 ${SYNOD_MAN_FILES})
set_tests_properties(node.manual PROPERTIES LABELS unit TIMEOUT 180)

# It needs the real request descriptors, and their handlers link the functions
# that it replaces. The test's definitions come first, and are used.
target_link_options(test_node_audit_log PRIVATE -Wl,--allow-multiple-definition)
