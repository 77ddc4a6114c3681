# Ordinary tables and who writes to them, drawn from a seed.
add_library(e2e_schema STATIC author.c rival.c schema.c schema_print.c type.c)
target_link_libraries(e2e_schema PUBLIC synod_base PRIVATE synod_strict)
synod_test(e2e.schema LABELS unit
  SOURCES schema_test.c NEEDS e2e_schema PkgConfig::SQLITE3)
synod_test(e2e.schema_servers LABELS it TIMEOUT 300
  SOURCES servers_test.c house.c NEEDS e2e_schema e2e_rig)
