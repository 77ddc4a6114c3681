# Tests of the manual, and the generator of its reference pages.
# Debian's Python comes first, because python3-jsonschema is installed for it.
find_program(SYNOD_PYTHON python3 HINTS /usr/bin)

# Prints the product's tables as JSON.
add_executable(docs_tables tables.c)
target_link_libraries(docs_tables PRIVATE synod_ctl synod_node synod_strict)
synod_runs(unit docs_tables synodctl synodd)

function(docs_test name)
  add_test(NAME docs.${name} COMMAND ${SYNOD_PYTHON} -B
    ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${ARGN})
  set_tests_properties(docs.${name} PROPERTIES LABELS unit TIMEOUT 720)
endfunction()
docs_test(claims ${PROJECT_BINARY_DIR})
docs_test(commands $<TARGET_FILE:docs_tables>)
docs_test(examples $<TARGET_FILE:synodctl> $<TARGET_FILE:synodd>)
docs_test(limits ${PROJECT_BINARY_DIR})
docs_test(links)
docs_test(reference $<TARGET_FILE:docs_tables>)
docs_test(schemas $<TARGET_FILE:synodctl> $<TARGET_FILE:synodd>)
docs_test(templates $<TARGET_FILE:synodctl> $<TARGET_FILE:synodd>)
docs_test(words)

# Rewrites the generated pages in docs/reference.
add_custom_target(reference
  COMMAND ${SYNOD_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/reference.py
    $<TARGET_FILE:docs_tables> --write
  DEPENDS docs_tables VERBATIM)
