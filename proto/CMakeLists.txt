# The .proto files are compiled into the build tree; nothing generated is kept.
set(generated)
foreach(file expiry supply tidy upkeep alerts batches conflicts ddl erase history hold purge link login migration mode reconcile
    recovery barrier continuity repair schema snapshot wait plan loss delivery erasure peer command admin definition)
  add_custom_command(
    OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${file}.pb-c.c
           ${CMAKE_CURRENT_BINARY_DIR}/${file}.pb-c.h
    COMMAND ${PROTOC_C} --c_out=${CMAKE_CURRENT_BINARY_DIR}
            -I${CMAKE_CURRENT_SOURCE_DIR} ${file}.proto
    DEPENDS ${file}.proto VERBATIM)
  list(APPEND generated ${CMAKE_CURRENT_BINARY_DIR}/${file}.pb-c.c)
endforeach()

add_library(synod_proto_generated ${SYNOD_LIBRARY_TYPE} ${generated})
target_link_libraries(synod_proto_generated
  PUBLIC PkgConfig::PROTOBUFC PRIVATE synod_flags)
# Included as "proto/peer.pb-c.h", like every other header.
target_include_directories(synod_proto_generated SYSTEM PUBLIC
  ${PROJECT_BINARY_DIR} ${CMAKE_CURRENT_BINARY_DIR})

synod_module(synod_proto
  SOURCES codec.c comparison.c compression.c value.c value_compare.c value_print.c change.c change_origin.c change_read.c change_room.c change_times.c
          cargo.c cargo_intake.c decimal.c delta.c calendar.c level.c ids.c lookup.c omitted.c echo_history.c connector_state.c
          audit_chain.c batching.c role.c sensitive.c flag.c flow.c parity.c resend.c stored_definition.c unpack.c
  NEEDS synod_base synod_proto_generated PkgConfig::ZSTD)
