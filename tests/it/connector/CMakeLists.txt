# The rig: what is the same for all kinds, and a library for each kind.
add_library(test_rig OBJECT rig.c rig_capture.c sink.c)
target_link_libraries(test_rig
  PUBLIC synod_connectors PkgConfig::CMOCKA PRIVATE synod_strict)

# synod_rig(KIND LIBRARY ...): KIND_rig.c as synod_KIND_rig.
function(synod_rig kind)
  add_library(synod_${kind}_rig STATIC ${kind}_rig.c $<TARGET_OBJECTS:test_rig>)
  target_link_libraries(synod_${kind}_rig
    PUBLIC ${ARGN} test_told PkgConfig::CMOCKA m PRIVATE synod_strict)
endfunction()

synod_rig(postgres synod_postgres synod_pg_server)
synod_rig(mysql synod_mysql synod_my_server)
