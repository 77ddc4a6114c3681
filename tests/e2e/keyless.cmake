synod_test(e2e.keyless LABELS it TIMEOUT 900
  SOURCES keyless_test.c NEEDS e2e_rig)
