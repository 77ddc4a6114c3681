# The node file: dialect, schema table, problems with a caret. synodd and
# synodctl read it.
synod_room(synod_config
  SOURCES
    config.c
    config_derive.c
    config_field.c
    config_man.c
    config_merge.c
    config_nearest.c
    config_print.c
    config_problem.c
    config_schema.c
    config_settings.c
    config_value.c
    yaml_tree.c
  NEEDS synod_base synod_proto synod_wire PkgConfig::YAML)

# Definitions: read (synodctl does that offline), compiled and compared.
synod_room(synod_define
  SOURCES
    define_all.c
    define_single.c
    define_lists.c define_sites.c define_sites_compile.c define_sites_plan.c
    define_alone.c
    define_apart.c
    define_ask.c
    define_before.c
    define_check.c
    define_compile.c define_cleared.c define_copies.c define_deletes.c
    define_former.c
    define_condition.c
    define_create.c
    define_errand.c
    define_evolve.c
    define_evolve_ddl.c
    define_evolve_look.c
    define_follow.c
    define_grow.c define_holds.c
    define_join.c
    define_look.c
    define_man.c
    define_mapping.c
    define_names.c
    define_options.c
    define_orphan.c
    define_plan.c
    define_plan_rules.c
    define_plan_table.c
    define_policy.c
    define_quality.c define_refs.c
    define_rules.c
    define_schema.c
    define_key.c
    define_loss.c
    define_table.c
    define_table_fields.c
    define_text.c
    define_traits.c
    define_advice.c define_type.c
    define_constant.c define_rounds.c define_use.c define_used.c
    define_where.c
    secrets.c
  NEEDS synod_config synod_connectors synod_core synod_script)

# The kinds of systems that there are.
synod_room(synod_kinds SOURCES connectors.c NEEDS synod_kinds_list)

# The daemon. Its inside is a library so that tests can have parts of it.
synod_room(synod_node
  SOURCES
    admin.c
    admin_append.c
    admin_cells.c
    admin_compare.c
    admin_conflicts.c
    admin_connection.c
    admin_define.c
    admin_gap.c
    admin_letters.c
    admin_newest.c
    admin_overview.c
    admin_overview_connection.c
    admin_overview_sync.c
    admin_overview_table.c
    admin_overview_task.c
    admin_propose.c
    admin_read.c
    admin_resolve.c
    admin_schema.c
    admin_status.c
    admin_test.c
    admin_transfer.c
    admin_undo.c
    admin_work.c
    amend.c
    anew.c
    comparison.c
    decided.c
    differ.c
    errands.c
    evolve.c
    evolve_work.c
    figures.c
    figures_clock.c
    fitness.c
    goal.c
    http.c
    http_answer.c
    join.c regain.c
    lead.c
    loop.c
    machine.c
    mapped.c
    members.c
    node.c
    node_notes.c
    notify.c
    plan.c
    port_disk.c
    port_image.c
    port_net.c
    propose.c
    pulse.c
    rate.c
    referee.c
    referee_call.c
    reload.c
    retention.c
    runner.c
    runner_forget.c
    runner_log.c
    runner_ports.c
    runner_cargo.c
    runner_propose.c
    runner_report.c
    runner_told.c
    runner_wake.c
    runner_task.c
    start.c
    stats.c
    stats_ledger.c
    stats_limits.c
    stats_task.c
    stocktaking.c
    stop.c
    view.c
    worker.c
  NEEDS synod_config synod_core synod_define synod_kinds synod_replica
    synod_store synod_task synod_wire PkgConfig::MHD
    PkgConfig::UV PkgConfig::SYSTEMD)

set_source_files_properties(stats.c PROPERTIES COMPILE_DEFINITIONS
  "RAFT_VERSION=\"${RAFT_VERSION}\";LMDB_VERSION=\"${LMDB_VERSION}\";NNG_VERSION=\"${nng_VERSION}\"")

synod_program(synodd SOURCES main.c NEEDS synod_node)
target_compile_definitions(synodd PRIVATE "SYNOD_LIBRARIES=\
\"raft ${RAFT_VERSION}, lmdb ${LMDB_VERSION}, nng ${nng_VERSION}, \
libuv ${UV_VERSION}, protobuf-c ${PROTOBUFC_VERSION}, \
libyaml ${YAML_VERSION}, xxhash ${XXHASH_VERSION}\"")
install(TARGETS synodd RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
# Written when it is installed: `cmake --install --prefix` moves the programs.
install(CODE "
  set(SYNODD_DIR \"${CMAKE_INSTALL_SBINDIR}\")
  if(NOT IS_ABSOLUTE \"\${SYNODD_DIR}\")
    get_filename_component(SYNODD_DIR
      \"\${CMAKE_INSTALL_PREFIX}/\${SYNODD_DIR}\" ABSOLUTE)
  endif()
  configure_file(\"${CMAKE_CURRENT_SOURCE_DIR}/synodd.service.in\"
    \"${CMAKE_CURRENT_BINARY_DIR}/synodd.service\" @ONLY)")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/synodd.service
  DESTINATION lib/systemd/system)
install(FILES synod.rules.yml
  DESTINATION ${CMAKE_INSTALL_DATADIR}/synod/prometheus)

add_subdirectory(script)
add_subdirectory(task)
add_subdirectory(ctl)
