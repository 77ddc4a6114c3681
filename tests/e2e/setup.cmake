# What Synod prints for a database, makes in it, and holds there.
foreach(noun script create frozen)
  set(command sh ${CMAKE_CURRENT_SOURCE_DIR}/setup/${noun}_test.sh
    ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  add_test(NAME e2e.setup_${noun} COMMAND ${command})
  add_test(NAME e2e.setup_${noun}_mysql
    COMMAND ${command} ${PROJECT_SOURCE_DIR}/build/mysql)
  set_tests_properties(e2e.setup_${noun} PROPERTIES
    LABELS it TIMEOUT 300 SKIP_RETURN_CODE 77)
  set_tests_properties(e2e.setup_${noun}_mysql PROPERTIES
    LABELS "it;nightly" TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
synod_runs(it synodd synodctl)
