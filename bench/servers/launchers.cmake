# Embeds the launcher scripts for C programs, and installs those of synod-soak.
set(launcher_texts "")
foreach(name kafka mongodb mosquitto moto mysql nats postgres redis seaweedfs
    slapd)
  set(path ${CMAKE_CURRENT_LIST_DIR}/${name}.sh)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
  file(READ ${path} hex HEX)
  string(REGEX REPLACE "(..)" "0x\\1," bytes "${hex}")
  string(APPEND launcher_texts "const char launcher_${name}[] = {${bytes}0};\n")
endforeach()
file(CONFIGURE OUTPUT launchers.c
  CONTENT "#include \"bench/servers/launchers.h\"\n${launcher_texts}")
target_sources(synod_fleet PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/launchers.c)
install(PROGRAMS servers/iceberg.sh servers/mysql.sh servers/postgres.sh
  servers/redis.sh servers/seaweedfs.sh DESTINATION share/synod/servers)
