# synod_runs("LABEL ..." TARGET ...): tests with these labels run these targets;
# tests_LABEL builds what its tests need and nothing else.
function(synod_runs labels)
  foreach(label ${labels})
    if(NOT TARGET tests_${label})
      add_custom_target(tests_${label})
    endif()
    add_dependencies(tests_${label} ${ARGN})
  endforeach()
endfunction()

# synod_test(NAME LABELS l ... SOURCES a.c ... NEEDS lib ... [TIMEOUT s]):
# a cmocka program and one ctest entry of the same name, area.case. TIMEOUT is
# what it may take alone; only a test that hangs is ended, so it gets more.
function(synod_test name)
  cmake_parse_arguments(TEST "" "TIMEOUT" "LABELS;SOURCES;NEEDS" ${ARGN})
  if(NOT TEST_TIMEOUT)
    set(TEST_TIMEOUT 180)
  endif()
  math(EXPR timeout "4 * ${TEST_TIMEOUT}")
  string(REPLACE "." "_" target "test_${name}")
  add_executable(${target} ${TEST_SOURCES})
  target_link_libraries(${target}
    PRIVATE ${TEST_NEEDS} PkgConfig::CMOCKA synod_strict)
  add_test(NAME ${name} COMMAND ${target})
  synod_runs("${TEST_LABELS}" ${target})
  set_tests_properties(${name} PROPERTIES
    LABELS "${TEST_LABELS}" TIMEOUT ${timeout})
endfunction()

# synod_spare(NAME ...): these tests only compute, and no clock decides them. A
# push gives them what the others leave of the cores, so they may take as long as
# all of those.
function(synod_spare)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS spare)
  set_tests_properties(${ARGN} PROPERTIES TIMEOUT 2700)
endfunction()

# Hundreds of programs that mostly wait: their own code is not optimised, which
# halves the time to compile it, and they get the quicker linker. What they test
# is linked as the product has it.
set(SYNOD_OPTIMISED_FLAGS "${CMAKE_C_FLAGS_RELWITHDEBINFO}")
string(APPEND CMAKE_C_FLAGS_RELWITHDEBINFO " -O0 -U_FORTIFY_SOURCE")
find_program(LLD ld.lld)
if(LLD AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld")
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -fuse-ld=lld")
endif()
# Some tests replace the functions of one file, whose group a unity build links
# anyway. The test's definitions come first, and are used.
if(SYNOD_UNITY)
  add_link_options(-Wl,--allow-multiple-definition)
endif()

foreach(dir unit docs fuzz sim it chaos e2e stories soak apps page)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
    add_subdirectory(${dir})
  endif()
endforeach()

# No test may find the contexts of who runs it: they name real clusters. ctest
# reads this file, and its tests inherit the environment.
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/home.cmake
  "set(ENV{XDG_CONFIG_HOME} \"${CMAKE_CURRENT_BINARY_DIR}/home\")\n"
  "unset(ENV{SYNODCTL_CONTEXT})\n"
  "set(ENV{SYNOD_POSTGRES_TEMPLATES} \"${CMAKE_CURRENT_BINARY_DIR}/postgres\")\n")
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES
  ${CMAKE_CURRENT_BINARY_DIR}/home.cmake)

add_test(NAME tidy COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/tidy.sh)
set_tests_properties(tidy PROPERTIES LABELS unit
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
add_test(NAME tidy.structure
  COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/structure.py)
set_tests_properties(tidy.structure PROPERTIES LABELS unit)
add_test(NAME tidy.lint
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/lint.sh ${PROJECT_BINARY_DIR} --changed)
add_test(NAME tidy.lint_all
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/lint.sh ${PROJECT_BINARY_DIR})
# COST: the longest begin first, also in a clone that has never run them.
set_tests_properties(tidy.lint tidy.lint_all PROPERTIES LABELS lint COST 250)
synod_spare(tidy tidy.structure tidy.lint tidy.lint_all)
