# Each NAME_test.py is the test story.NAME. Its cases that are named test_short*
# also form story.NAME_short. CI runs that test, or the whole story if it has no
# such case, so it runs something from every file.
function(synod_story name file)
  add_test(NAME story.${name} COMMAND python3 -B ${file})
  set_tests_properties(story.${name} PROPERTIES
    LABELS it TIMEOUT 1800 SKIP_RETURN_CODE 77
    ENVIRONMENT "SYNOD_BUILD=${PROJECT_BINARY_DIR};${ARGN}")
endfunction()

file(GLOB stories CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.py)
foreach(file ${stories})
  string(REGEX REPLACE ".*/(.*)_test\\.py$" "\\1" name ${file})
  synod_story(${name} ${file})
  file(STRINGS ${file} short_cases REGEX "def test_short")
  if(short_cases)
    synod_story(${name}_short ${file} "SYNOD_TEST=test_short*")
    string(APPEND name _short)
  endif()
  set_property(TEST story.${name} APPEND PROPERTY LABELS ci)
endforeach()
# These run hundreds of migrations or cases, or fill a limit, so they start first.
set_tests_properties(story.django_history story.features story.limits_queues
  story.many_tables PROPERTIES TIMEOUT 7200 COST 1000)

# The real schemas and applications on other versions of the servers.
function(synod_moves_on server)
  foreach(name real_schemas real_applications)
    add_test(NAME story.${name}_${server}
      COMMAND sh ${ARGN} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
    set_tests_properties(story.${name}_${server} PROPERTIES
      LABELS "it;nightly" TIMEOUT 3600 SKIP_RETURN_CODE 77
      ENVIRONMENT "SYNOD_BUILD=${PROJECT_BINARY_DIR}")
  endforeach()
endfunction()
foreach(version 16 17 18)
  synod_moves_on(postgres${version}
    ${PROJECT_SOURCE_DIR}/tests/it/sync/with_postgres.sh SYNOD_POSTGRES
    ${PROJECT_SOURCE_DIR}/build/postgres${version}/bin)
endforeach()
synod_moves_on(mysql8 ${PROJECT_SOURCE_DIR}/tests/it/sync/with_mysql.sh
  ${PROJECT_SOURCE_DIR}/build/mysql/bin/mysqld)

# It starts last, because the release is built while the other tests run.
add_test(NAME story.released_replicate
  COMMAND sh ${PROJECT_SOURCE_DIR}/tests/e2e/released.sh ${PROJECT_SOURCE_DIR}
    05c462a3 python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released_replicate.py)
set_tests_properties(story.released_replicate PROPERTIES
  LABELS it TIMEOUT 3600 SKIP_RETURN_CODE 77 COST -1
  ENVIRONMENT "SYNOD_BUILD=${PROJECT_BINARY_DIR}")
synod_runs(it synodd synodctl)
