foreach(noun before_image canonical check_constraint fold_key key_ranges layout
    row_deps row_filter sql stream text trigger unique)
  synod_test(connectors.${noun} LABELS unit
    SOURCES ${noun}_test.c NEEDS synod_connectors m)
endforeach()

if(TARGET synod_files)
  synod_test(connectors.ingest LABELS unit
    SOURCES ingest_test.c ingest_drop.c drop_rig.c ingest_rig.c
    NEEDS synod_files)
  foreach(noun drop_export drop_order drop_own)
    synod_test(connectors.${noun} LABELS unit
      SOURCES ${noun}_test.c drop_rig.c ingest_rig.c NEEDS synod_files)
  endforeach()
  synod_test(connectors.drop_packed LABELS unit
    SOURCES drop_packed_test.c drop_pack.c drop_rig.c ingest_rig.c
    NEEDS synod_files)
  synod_test(connectors.bucket LABELS unit
    SOURCES bucket_test.c ingest_rig.c NEEDS synod_files)
endif()

# SQLite: against real files.
add_library(test_sqlite_fixture STATIC sqlite_fixture.c sqlite_heal.c)
target_include_directories(test_sqlite_fixture
  PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(test_sqlite_fixture
  PUBLIC synod_sqlite test_told PkgConfig::CMOCKA m PRIVATE synod_strict)
foreach(noun apply before capture drop grow heal history link load many newer
    probe restore types)
  synod_test(connectors.sqlite_${noun} LABELS unit
    SOURCES sqlite_${noun}_test.c NEEDS test_sqlite_fixture)
endforeach()
synod_test(connectors.sqlite_reader LABELS unit threads
  SOURCES sqlite_reader_test.c NEEDS test_sqlite_fixture)
synod_test(connectors.sqlite_check LABELS unit threads
  SOURCES sqlite_check_test.c NEEDS test_sqlite_fixture)
synod_test(connectors.sqlite_gate LABELS unit threads
  SOURCES sqlite_gate_test.c NEEDS test_sqlite_fixture)
synod_test(connectors.sqlite_writer LABELS unit threads
  SOURCES sqlite_writer_test.c NEEDS test_sqlite_fixture)

# MariaDB, MySQL and PostgreSQL: what needs no server.
synod_test(connectors.binlog LABELS unit
  SOURCES binlog_test.c NEEDS synod_mysql)
synod_test(connectors.mysql_clause LABELS unit
  SOURCES mysql_clause_test.c NEEDS synod_mysql)
synod_test(connectors.mysql_session LABELS unit
  SOURCES mysql_session_test.c NEEDS synod_mysql)
add_library(test_mysql_events STATIC mysql_events.c)
target_include_directories(test_mysql_events
  PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(test_mysql_events
  PUBLIC synod_mysql PkgConfig::CMOCKA PRIVATE synod_strict)
synod_test(connectors.mysql_txn LABELS unit
  SOURCES mysql_txn_test.c NEEDS test_mysql_events)
synod_test(connectors.pgoutput LABELS unit
  SOURCES pgoutput_test.c NEEDS synod_postgres)
foreach(noun types binary position writers span pace)
  synod_test(connectors.postgres_${noun} LABELS unit
    SOURCES postgres_${noun}_test.c NEEDS synod_postgres m)
endforeach()

if(RDKAFKA_FOUND)
  synod_test(connectors.kafka LABELS unit
    SOURCES kafka_test.c NEEDS synod_kafka PkgConfig::RDKAFKA)
  synod_test(connectors.kafka_wire LABELS unit
    SOURCES kafka_wire_test.c NEEDS synod_kafka PkgConfig::RDKAFKA)
endif()

synod_test(connectors.spoken LABELS unit
  SOURCES spoken_test.c NEEDS synod_aws synod_mqtt)
synod_test(connectors.credentials LABELS unit
  SOURCES credentials_test.c NEEDS synod_aws)

# Files and DuckDB as targets.
if(ZSTD_FOUND)
  synod_test(connectors.lake LABELS unit
    SOURCES lake_test.c NEEDS synod_files synod_duckdb)
  target_compile_definitions(test_connectors_lake
    PRIVATE BUILD_DIR="${PROJECT_SOURCE_DIR}/build")
  # DuckDB throws, and ASan looks for the C++ library only at a program's start.
  if(SYNOD_SANITIZE)
    set_property(TEST connectors.lake APPEND PROPERTY ENVIRONMENT
      LD_PRELOAD=${PROJECT_SOURCE_DIR}/build/duckdb/lib/libstdc++.so.6)
  endif()
endif()

# Tables of one kind of system in another one.
synod_test(connectors.create LABELS unit
  SOURCES create_test.c NEEDS test_sqlite_fixture synod_postgres synod_mysql)

synod_test(connectors.schema_diff LABELS unit
  SOURCES schema_diff_test.c NEEDS synod_connectors)
synod_test(connectors.schema_missing LABELS unit
  SOURCES schema_missing_test.c NEEDS synod_connectors)
synod_test(connectors.schema_translate LABELS unit
  SOURCES schema_translate_test.c NEEDS synod_connectors)

# What each kind of system carries, and the page about it.
synod_test(connectors.contract LABELS unit
  SOURCES contract_test.c NEEDS synod_connectors)
target_compile_definitions(test_connectors_contract
  PRIVATE "SYNOD_DOCS=\"${PROJECT_SOURCE_DIR}/docs\"")
synod_test(connectors.limit LABELS unit
  SOURCES limit_test.c NEEDS synod_connectors)

synod_test(connectors.avro LABELS unit
  SOURCES avro_test.c event_bed.c NEEDS synod_avro m)
synod_test(connectors.iceberg_rows LABELS unit
  SOURCES iceberg_rows_test.c iceberg_rig.c NEEDS synod_iceberg)
synod_test(connectors.iceberg_schema LABELS unit
  SOURCES iceberg_schema_test.c iceberg_rig.c NEEDS synod_iceberg)
synod_test(connectors.parquet LABELS unit
  SOURCES parquet_test.c NEEDS synod_parquet)
# tests/stories/parquet_test.py runs it.
synod_program(parquet_copy SOURCES parquet_copy.c NEEDS synod_parquet)
synod_runs(it parquet_copy)
synod_test(connectors.event LABELS unit
  SOURCES event_test.c event_bed.c NEEDS synod_event m)
synod_test(connectors.transform LABELS unit
  SOURCES transform_test.c event_bed.c NEEDS synod_event m)
synod_test(connectors.event_meta LABELS unit
  SOURCES event_meta_test.c event_bed.c NEEDS synod_event m)
synod_test(connectors.route LABELS unit
  SOURCES route_test.c event_bed.c NEEDS synod_event synod_script m)

synod_test(connectors.adapter_normal LABELS unit
  SOURCES adapter_normal_test.c NEEDS synod_adapter)
synod_test(connectors.adapter_lookup LABELS unit
  SOURCES adapter_lookup_test.c NEEDS synod_adapter)
synod_test(connectors.adapter_memo LABELS unit
  SOURCES adapter_memo_test.c NEEDS synod_adapter)
synod_test(connectors.adapter_resume LABELS unit
  SOURCES adapter_resume_test.c NEEDS synod_adapter)

if(TARGET synod_mongodb)
  synod_test(connectors.mongodb LABELS unit
    SOURCES mongodb_test.c mongodb_bed.c NEEDS synod_mongodb)
endif()
