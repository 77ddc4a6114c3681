# The package, in roots that are thrown away. 77: namespaces cannot be had.
set(arguments ${CMAKE_COMMAND} ${PROJECT_BINARY_DIR} ${PROJECT_VERSION})
set(script ${CMAKE_CURRENT_SOURCE_DIR}/firstday_test.sh)
add_test(NAME it.firstday COMMAND sh ${script} ${arguments} here)
add_test(NAME it.firstday_fresh COMMAND sh ${script} ${arguments} fresh)
add_test(NAME it.firstday_move COMMAND sh ${script} ${arguments} move)
add_test(NAME it.firstday_checklist COMMAND sh ${script} ${arguments} checklist)
set_tests_properties(it.firstday it.firstday_fresh it.firstday_move
  it.firstday_checklist PROPERTIES
  LABELS it TIMEOUT 1800 SKIP_RETURN_CODE 77 RESOURCE_LOCK installing)
set_tests_properties(it.firstday_fresh PROPERTIES LABELS nightly)
synod_runs("it;nightly" synod_installed)
