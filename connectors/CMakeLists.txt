# interface/  what a connector implements and the node calls
# common/     code that connectors share, in one directory for each job
# NAME/       one connector, registered below with synod_kind
synod_module(synod_connectors
  SOURCES
    interface/connector.c interface/features.c interface/meter.c
    interface/option_tree.c interface/shape.c interface/sql_client.c
    common/value/canonical.c common/value/fold_key.c common/value/json.c
    common/value/json_walk.c common/value/match.c common/value/native_type.c
    common/value/raw_value.c common/value/sql_token.c common/value/text.c
    common/value/text_decimal.c common/value/text_interval.c
    common/value/text_time.c
    common/types/column_default.c common/types/contract.c
    common/types/contract_print.c common/types/contract_table.c
    common/types/limit.c common/types/limit_check.c common/types/limit_compare.c
    common/table/before_image.c common/table/expected.c
    common/table/lineage.c common/table/mapping.c
    common/table/origin.c common/table/recovery.c common/table/reshape.c
    common/table/row_filter.c
    common/tracking/catalog.c common/tracking/check.c common/tracking/clock.c
    common/tracking/ddl.c common/tracking/layout.c common/tracking/options.c
    common/tracking/reader.c common/tracking/rows.c common/tracking/seed.c
    common/tracking/states.c common/tracking/tracking.c common/tracking/unlogged_cascade.c
    common/tracking/versions.c
    common/tracking/layer.c
    common/constraint/check_constraint.c common/constraint/foreign_key.c
    common/constraint/key_cache.c common/constraint/key_ranges.c
    common/constraint/replica_mode.c
    common/constraint/slice.c common/constraint/trigger.c
    common/constraint/unique.c
    common/planner/dependencies.c common/planner/effects.c common/planner/graph.c common/planner/isolate.c
    common/planner/isolate_ahead.c common/planner/isolate_cycles.c
    common/planner/lookups.c
    common/planner/isolate_deferred.c common/planner/isolate_scan.c common/planner/model.c common/planner/order.c
    common/planner/parts.c common/planner/plan.c common/planner/ready.c common/planner/rules.c common/planner/rules_certain.c
    common/planner/transition.c common/planner/waiting.c
    common/schema/array_casts.c common/schema/diff_enum.c common/schema/diff_partition.c common/schema/diff_rebuild.c
    common/schema/rebuild.c
    common/schema/baseline.c common/schema/diff.c common/schema/diff_table.c common/schema/kept.c common/schema/match.c
    common/schema/model.c common/schema/syntax.c common/schema/translate.c common/schema/writer.c common/schema/writer_mysql.c
    common/schema/column_type.c common/schema/defaults.c common/schema/expression.c common/schema/expression_rules.c
    common/schema/literal.c common/schema/translate_key.c common/schema/translate_name.c
    common/schema/diff_rename.c common/schema/rebuild_fill.c common/schema/rebuild_fill_mysql.c
    common/schema/lacking.c common/schema/writer_column.c common/schema/writer_enum.c
    common/schema/writer_partition.c common/schema/writer_postgres.c common/schema/writer_sqlite.c
    common/schema/code.c common/schema/diff_code.c common/schema/diff_code_scope.c common/schema/diff_type.c common/schema/writer_view.c
    common/schema/counters.c common/schema/missing.c common/schema/missing_sql.c common/schema/missing_table.c
    common/fence/ddl_fence.c
    common/fence/fence.c common/session/heartbeat.c common/session/login.c
    common/session/host_race.c
    common/session/managed.c common/session/option.c common/session/pool.c common/session/reach.c common/session/wait.c
    common/session/standby.c
    common/sql/dead_letter_table.c
    common/sql/create.c common/sql/ddl.c common/sql/unfit.c common/sql/online.c common/sql/script.c common/sql/script_mysql.c
    common/sql/script_owners.c common/sql/script_postgres.c common/sql/sql.c common/sql/filter.c
    common/stream/after.c common/stream/align.c common/stream/describe.c common/stream/resync.c common/stream/history.c common/stream/keyless.c common/stream/load.c
    common/stream/key_lookup.c common/stream/load_read.c common/stream/loader.c common/stream/loader_lookup.c common/stream/read_ahead.c
    common/stream/layout.c common/stream/layout_codec.c common/stream/tracker.c common/stream/ddl_notice.c common/stream/dropped.c common/stream/position.c common/stream/rows.c
  NEEDS synod_base synod_proto)

add_subdirectory(common/avro)
add_subdirectory(common/aws)
add_subdirectory(common/adapter)
add_subdirectory(common/event)
add_subdirectory(common/httpclient)
add_subdirectory(common/ingest)
add_subdirectory(common/parquet)
add_subdirectory(common/richtext)
add_subdirectory(common/socket)
add_subdirectory(common/store)
add_subdirectory(common/warehouse)

include(kinds.cmake)
synod_kind(sqlite sqlite)
synod_kind(postgres postgres)
synod_kind(mysql mariadb mysql)
synod_kind(mongodb mongodb IF MONGOC_FOUND)
synod_kind(search opensearch elasticsearch)
synod_kind(http http)
synod_kind(files files)
synod_kind(kafka kafka IF RDKAFKA_FOUND)
synod_kind(kinesis kinesis)
synod_kind(mqtt mqtt)
synod_kind(nats nats IF NATS_FOUND)
synod_kind(redis redis)
synod_kind(ldap ldap IF LDAP_FOUND)
synod_kind(duckdb duckdb)
synod_kind(iceberg iceberg)
synod_kind(lines lines FOR_TESTS)
synod_kinds_end()
