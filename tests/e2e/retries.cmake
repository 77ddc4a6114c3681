foreach(noun many_tables obstacle quiet_table)
  synod_test(e2e.${noun} LABELS it SOURCES ${noun}_test.c NEEDS e2e_ordeal)
endforeach()
