# Each NAME_test.py is the test story.NAME. Its cases that are named test_short*
# also form story.NAME_short, which tests/tiers.txt can name for CI.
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
  endif()
endforeach()
# These replay hundreds of migrations or cases, so they start first.
set_tests_properties(story.django_history story.features PROPERTIES
  TIMEOUT 7200 COST 1000)
synod_runs(it synodd synodctl)
