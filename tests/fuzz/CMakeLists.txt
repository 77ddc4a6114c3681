# synod_fuzz(NAME [ROUNDS n] SOURCES a_fuzz.c ... NEEDS lib ...): a fuzz target.
# ctest fuzz.NAME replays corpus/NAME and n mutations of it; with SYNOD_FUZZ
# there is also the libFuzzer program fuzz_NAME. See replay.h.
if(SYNOD_FUZZ)
  if(NOT CMAKE_C_COMPILER_ID MATCHES "Clang" OR NOT SYNOD_SANITIZE)
    message(FATAL_ERROR
      "SYNOD_FUZZ needs clang and SYNOD_SANITIZE=address,undefined")
  endif()
  # Coverage of every module, without the costly tracing of comparisons.
  target_compile_options(synod_flags INTERFACE
    -fsanitize-coverage=inline-8bit-counters,pc-table)
endif()

function(synod_fuzz name)
  cmake_parse_arguments(FUZZ "" "ROUNDS" "SOURCES;NEEDS" ${ARGN})
  if(NOT FUZZ_ROUNDS)
    set(FUZZ_ROUNDS 5000)
  endif()
  add_executable(replay_${name} replay.c mutate.c ${FUZZ_SOURCES})
  target_link_libraries(replay_${name}
    PRIVATE ${FUZZ_NEEDS} synod_base synod_strict)
  target_include_directories(replay_${name}
    PRIVATE ${CMAKE_CURRENT_FUNCTION_LIST_DIR})
  synod_runs(fuzz replay_${name})
  add_test(NAME fuzz.${name} COMMAND replay_${name}
    ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/corpus/${name} ${FUZZ_ROUNDS})
  set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 60)
  if(SYNOD_FUZZ)
    add_executable(fuzz_${name} ${FUZZ_SOURCES})
    target_link_libraries(fuzz_${name}
      PRIVATE ${FUZZ_NEEDS} synod_base synod_strict)
    target_include_directories(fuzz_${name}
      PRIVATE ${CMAKE_CURRENT_FUNCTION_LIST_DIR})
    target_compile_options(fuzz_${name} PRIVATE -fsanitize=fuzzer-no-link)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  endif()
endfunction()

synod_fuzz(avro SOURCES avro_fuzz.c NEEDS synod_avro)
synod_fuzz(binlog ROUNDS 30000 SOURCES binlog_fuzz.c NEEDS synod_mysql)
synod_fuzz(change ROUNDS 20000 SOURCES change_fuzz.c NEEDS synod_core)
synod_fuzz(codec SOURCES codec_fuzz.c message_types.c NEEDS synod_proto)
synod_fuzz(config SOURCES config_fuzz.c NEEDS synod_config)
if(TARGET synod_files)
  synod_fuzz(csv SOURCES csv_fuzz.c drop_read.c ../unit/connectors/ingest_rig.c
    NEEDS synod_files)
  synod_fuzz(xlsx ROUNDS 500 SOURCES xlsx_fuzz.c drop_read.c
    ../unit/connectors/drop_pack.c ../unit/connectors/ingest_rig.c
    NEEDS synod_files)
endif()
synod_fuzz(db_url SOURCES db_url_fuzz.c NEEDS synod_define synod_kinds)
synod_fuzz(define SOURCES define_fuzz.c NEEDS synod_define)
synod_fuzz(discover SOURCES discover_fuzz.c NEEDS synod_http synod_config)
synod_fuzz(expression ROUNDS 2000 SOURCES expression_fuzz.c
  NEEDS synod_connectors)
synod_fuzz(hello SOURCES hello_fuzz.c NEEDS synod_wire)
synod_fuzz(import ROUNDS 2000 SOURCES import_fuzz.c NEEDS synod_import)
synod_fuzz(jwt ROUNDS 2000 SOURCES jwt_fuzz.c NEEDS synod_oidc)
synod_fuzz(messages SOURCES messages_fuzz.c message_types.c NEEDS synod_proto)
synod_fuzz(ingest SOURCES ingest_fuzz.c ../unit/connectors/ingest_rig.c
  NEEDS synod_ingest)
if(RDKAFKA_FOUND)
  synod_fuzz(kafka ROUNDS 500 SOURCES kafka_fuzz.c NEEDS synod_kafka)
endif()
if(TARGET synod_mongodb)
  synod_fuzz(mongodb SOURCES mongodb_fuzz.c ../unit/connectors/mongodb_bed.c
    NEEDS synod_mongodb)
endif()
synod_fuzz(mqtt ROUNDS 50000 SOURCES mqtt_fuzz.c NEEDS synod_mqtt)
synod_fuzz(resp ROUNDS 50000 SOURCES resp_fuzz.c NEEDS synod_redis)
synod_fuzz(search ROUNDS 20000 SOURCES search_fuzz.c NEEDS synod_search)
synod_fuzz(outbox SOURCES outbox_fuzz.c NEEDS synod_event)
synod_fuzz(page SOURCES page_fuzz.c NEEDS synod_console)
synod_fuzz(avro_container SOURCES avro_container_fuzz.c NEEDS synod_iceberg)
synod_fuzz(parquet ROUNDS 3000 SOURCES parquet_fuzz.c NEEDS synod_parquet)
synod_fuzz(path ROUNDS 20000 SOURCES path_fuzz.c NEEDS synod_http)
synod_fuzz(pg_script SOURCES pg_script_fuzz.c
  ${PROJECT_SOURCE_DIR}/node/ctl/replicate/pg_script.c
  ${PROJECT_SOURCE_DIR}/node/ctl/replicate/source_sql.c NEEDS synod_connectors)
synod_fuzz(pgoutput ROUNDS 50000 SOURCES pgoutput_fuzz.c NEEDS synod_postgres)
synod_fuzz(richtext ROUNDS 1000 SOURCES richtext_fuzz.c NEEDS synod_richtext)
synod_fuzz(schema ROUNDS 1000 SOURCES schema_fuzz.c
  NEEDS synod_mysql synod_sqlite)
synod_fuzz(script SOURCES script_fuzz.c NEEDS synod_script)
synod_fuzz(sql_text ROUNDS 2000 SOURCES sql_text_fuzz.c NEEDS synod_connectors)

add_executable(fuzz_seed seed.c draw.c message_types.c)
target_link_libraries(fuzz_seed PRIVATE synod_proto synod_strict)

# The replay must be able to fail.
add_executable(replay_planted replay.c mutate.c planted_fuzz.c)
target_link_libraries(replay_planted PRIVATE synod_base synod_strict)
synod_runs(fuzz replay_planted)
add_test(NAME fuzz.replay_finds COMMAND
  sh ${CMAKE_CURRENT_SOURCE_DIR}/replay_test.sh
  $<TARGET_FILE:replay_planted> ${CMAKE_CURRENT_SOURCE_DIR}/corpus/codec)
set_tests_properties(fuzz.replay_finds PROPERTIES LABELS fuzz TIMEOUT 60)
