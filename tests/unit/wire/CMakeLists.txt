add_library(wire_rig STATIC rig.c certs.c door_host.c)
target_link_libraries(wire_rig PUBLIC synod_wire synod_base PkgConfig::CMOCKA
  PRIVATE synod_fleet synod_strict)

synod_test(wire.hello LABELS unit SOURCES test_hello.c
  NEEDS synod_wire synod_proto synod_base)
synod_test(wire.link LABELS unit threads SOURCES test_link.c NEEDS wire_rig)
synod_test(wire.refuse LABELS unit threads SOURCES test_refuse.c
  NEEDS wire_rig)
synod_test(wire.name LABELS unit threads SOURCES test_name.c
  NEEDS wire_rig ${CMAKE_DL_LIBS})
synod_test(wire.peers LABELS unit threads SOURCES test_peers.c NEEDS wire_rig)
synod_test(wire.tls LABELS unit threads SOURCES test_tls.c NEEDS wire_rig)
synod_test(wire.conn LABELS unit threads SOURCES test_conn.c NEEDS wire_rig)
foreach(noun door door_loop door_open door_visitors)
  synod_test(wire.${noun} LABELS unit threads SOURCES test_${noun}.c
    NEEDS wire_rig)
endforeach()

# What ThreadSanitizer says about nng itself.
set_tests_properties(wire.name wire.peers wire.conn
  wire.link wire.refuse wire.tls wire.door wire.door_open
  wire.door_loop wire.door_visitors PROPERTIES ENVIRONMENT
  "TSAN_OPTIONS=suppressions=${CMAKE_CURRENT_SOURCE_DIR}/../../tsan.supp"
  TIMEOUT 120)
