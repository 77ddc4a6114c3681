# The simulator: the real replica over models of disk, network and clock.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "${SYNOD_OPTIMISED_FLAGS}")
execute_process(COMMAND git describe --always --dirty
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
  OUTPUT_VARIABLE SIM_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT SIM_COMMIT)
  set(SIM_COMMIT unknown)
endif()

synod_program(synod-sim
  SOURCES campaign.c disk.c disk_backfill.c disk_image.c drain.c fates.c faults.c heap.c machine.c
    main.c members.c net.c oracle.c peace.c plan.c trace.c work.c world.c
  NEEDS synod_core synod_replica)
set_source_files_properties(main.c PROPERTIES
  COMPILE_DEFINITIONS SIM_COMMIT="${SIM_COMMIT}")

# sim_test(NAME LABEL l COMMAND ...): one campaign, on sim_cores cores.
function(sim_test name)
  cmake_parse_arguments(SIM "" "LABEL" "COMMAND" ${ARGN})
  add_test(NAME ${name} COMMAND ${SIM_COMMAND})
  set_tests_properties(${name} PROPERTIES
    LABELS "${SIM_LABEL}" PROCESSORS ${sim_cores})
  if(SIM_LABEL STREQUAL "nightly")
    set_tests_properties(${name} PROPERTIES TIMEOUT 14400)
  else()
    synod_spare(${name})
  endif()
endfunction()

set(sim_cores 2)
synod_runs(unit synod-sim)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
sim_test(sim.smoke LABEL unit
  COMMAND synod-sim --nodes 3 --seeds 200)
sim_test(sim.smoke5 LABEL unit
  COMMAND synod-sim --nodes 5 --seeds 100)
sim_test(sim.smoke_members LABEL unit
  COMMAND synod-sim --members --nodes 6 --seeds 500)
sim_test(sim.replay LABEL unit
  COMMAND sh ${here}/replay.sh $<TARGET_FILE:synod-sim>)
sim_test(sim.seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim> ${here}/seeds.txt)
sim_test(sim.three LABEL sim
  COMMAND synod-sim --nodes 3 --seeds 3000 --covered)
sim_test(sim.five LABEL sim
  COMMAND synod-sim --nodes 5 --seeds 1500 --covered)
sim_test(sim.four LABEL sim
  COMMAND synod-sim --nodes 4 --seeds 1200)
sim_test(sim.seven LABEL sim
  COMMAND synod-sim --nodes 7 --seeds 600)
sim_test(sim.members LABEL sim
  COMMAND synod-sim --members --nodes 6 --seeds 10000 --covered)
sim_test(sim.rules LABEL sim
  COMMAND sh ${here}/rules.sh $<TARGET_FILE:synod-sim> ${here}/rules.txt)

# A million seeds, half of them with three members.
set(night --from 1000000)
sim_test(sim.night3 LABEL nightly
  COMMAND synod-sim --nodes 3 --seeds 500000 ${night} --covered)
sim_test(sim.night4 LABEL nightly
  COMMAND synod-sim --nodes 4 --seeds 200000 ${night} --covered)
sim_test(sim.night5 LABEL nightly
  COMMAND synod-sim --nodes 5 --seeds 250000 ${night} --covered)
sim_test(sim.night7 LABEL nightly
  COMMAND synod-sim --nodes 7 --seeds 50000 ${night} --covered)
# And a million in which members come and go.
sim_test(sim.night_members LABEL nightly
  COMMAND synod-sim --members --nodes 6 --seeds 1000000 ${night} --covered)

add_subdirectory(product)
