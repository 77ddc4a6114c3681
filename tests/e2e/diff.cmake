synod_test(e2e.diff LABELS it SOURCES diff_test.c NEEDS e2e_ordeal)
target_compile_definitions(test_e2e_diff
  PRIVATE BUILD_DIR="${PROJECT_SOURCE_DIR}/build")
