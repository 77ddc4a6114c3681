synod_test(task.window LABELS unit SOURCES window_test.c NEEDS synod_task)
synod_test(task.compare LABELS unit SOURCES compare_test.c NEEDS synod_task)
synod_test(task.retry LABELS unit SOURCES retry_test.c NEEDS synod_task)
synod_test(task.sweep LABELS unit SOURCES sweep_test.c NEEDS synod_task)
synod_test(task.trace LABELS unit SOURCES trace_test.c NEEDS synod_task)
synod_test(task.convert LABELS unit
  SOURCES convert_test.c ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.alike LABELS unit
  SOURCES alike_test.c ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.capture LABELS unit
  SOURCES capture_test.c ports.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.halt LABELS unit
  SOURCES halt_test.c ports.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.tail LABELS unit
  SOURCES tail_test.c ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.hint LABELS unit
  SOURCES hint_test.c ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.apply LABELS unit
  SOURCES apply_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.omit LABELS unit
  SOURCES omit_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.numbers LABELS unit
  SOURCES numbers_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.pair LABELS unit
  SOURCES pair_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.letter LABELS unit
  SOURCES letter_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.wait LABELS unit
  SOURCES wait_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.span LABELS unit
  SOURCES span_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.quality LABELS unit
  SOURCES quality_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.cargo LABELS unit
  SOURCES cargo_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.large LABELS unit
  SOURCES large_test.c apply_rig.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.wake LABELS unit threads
  SOURCES wake_test.c ports.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
synod_test(task.heal LABELS unit threads
  SOURCES heal_test.c heal_sides.c ports.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
  NEEDS synod_task)
foreach(test cargo convert heal capture halt apply hint omit letter large
    alike numbers pair quality span wait wake)
  target_include_directories(test_task_${test}
    PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit/core)
endforeach()
