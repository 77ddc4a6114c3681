synod_test(e2e.diff LABELS it SOURCES diff_test.c NEEDS e2e_ordeal)
target_compile_definitions(test_e2e_diff
  PRIVATE BUILD_DIR="${PROJECT_SOURCE_DIR}/build")

if(LDAP_FOUND AND ZSTD_FOUND)
  synod_test(e2e.verify_kinds LABELS it TIMEOUT 900
    SOURCES verify_kinds_test.c ldap_rig.c NEEDS e2e_ordeal e2e_api_rig)
  target_compile_definitions(test_e2e_verify_kinds
    PRIVATE BUILD_DIR="${PROJECT_SOURCE_DIR}/build")
endif()
