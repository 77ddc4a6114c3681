# Writes api_known.c, which holds the texts of api/list.cmake, and installs them
# for people to read.
include(${CMAKE_CURRENT_LIST_DIR}/api/list.cmake)
set(api_texts "")
set(api_rows "")
foreach(name ${api_known})
  set(path ${CMAKE_CURRENT_LIST_DIR}/api/${name}.yaml)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
  file(READ ${path} hex HEX)
  string(REGEX REPLACE "(..)" "0x\\1," bytes "${hex}")
  string(MAKE_C_IDENTIFIER ${name} word)
  string(APPEND api_texts "static const unsigned char text_${word}[] = {${bytes}0};\n")
  string(APPEND api_rows "{\"${name}\", (const char *)text_${word}},\n")
  install(FILES ${path} DESTINATION ${CMAKE_INSTALL_DOCDIR}/apis)
endforeach()
file(CONFIGURE OUTPUT api_known.c CONTENT "#include \"connectors/http/api.h\"
${api_texts}const struct connector_known api_known[] = {\n${api_rows}{NULL, NULL}};\n")
