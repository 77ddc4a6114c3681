# Seeds of the soak test in bench/soak, and tests of that test.
function(soak_test name label)
  add_test(NAME soak.${name} COMMAND ${ARGN}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/bench)
  set(environment SYNOD=${PROJECT_BINARY_DIR}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/bench
    MYPY_CACHE_DIR=${CMAKE_CURRENT_BINARY_DIR}/mypy)
  set_tests_properties(soak.${name} PROPERTIES
    LABELS ${label} TIMEOUT 1800 ENVIRONMENT "${environment}")
endfunction()

set(here ${CMAKE_CURRENT_SOURCE_DIR})
soak_test(types unit mypy --strict soak synod-soak ${here})
soak_test(style unit flake8 --jobs=1 --max-line-length=80 --max-complexity=10
  soak synod-soak crm synod-crm lake synod-iceberg node_memory.py ${here})
# These use the harness and mocks of the stories, which have no annotations.
soak_test(crm_types unit env MYPYPATH=${PROJECT_SOURCE_DIR}/tests/stories
  mypy --strict --follow-imports=silent --allow-untyped-calls --scripts-are-modules
  crm synod-crm lake synod-iceberg node_memory.py)
soak_test(oracle unit python3 -B ${here}/oracle_test.py)
soak_test(command unit python3 -B ${here}/command_test.py)
soak_test(planted it python3 -B ${here}/planted_test.py)
soak_test(cleanup it python3 -B ${here}/cleanup_test.py)

# One seed for each shape. Synod can still lose writes in the step lose-position;
# see docs/operations/soak-test.md. The availability steps have their own seeds.
foreach(seed RANGE 1 8)
  soak_test(seed_${seed} it ${PROJECT_SOURCE_DIR}/bench/synod-soak ${seed}
    --verbose --without lost-positions,availability)
endforeach()
foreach(seed RANGE 1 8)
  soak_test(tight_${seed} it ${PROJECT_SOURCE_DIR}/bench/synod-soak ${seed}
    --verbose --tight --without lost-positions,availability)
endforeach()
foreach(seed RANGE 1 8)
  soak_test(availability_${seed} it ${PROJECT_SOURCE_DIR}/bench/synod-soak ${seed}
    --verbose --only availability,actions --seconds 12)
endforeach()
soak_test(cutover it ${PROJECT_SOURCE_DIR}/bench/synod-soak 1 --verbose
  --shape pg:pg2 --only kill,kill-quorum)
# Odd seeds keep their Iceberg tables in S3, and even ones in a directory.
set(seed 0)
foreach(shape pg:iceberg maria:iceberg,pg sqlite:iceberg pg:iceberg,redis)
  math(EXPR seed "${seed} + 1")
  soak_test(iceberg_${seed} it ${PROJECT_SOURCE_DIR}/bench/synod-soak ${seed}
    --verbose --shape ${shape} --without lost-positions,availability)
endforeach()
soak_test(catalog it ${PROJECT_SOURCE_DIR}/bench/synod-soak 2 --verbose
  --shape pg:iceberg --only iceberg,kill,crash-database,partition-database)
synod_runs(it synodd synodctl)
