synod_module(synod_base
  SOURCES
    advice.c arena.c base64.c bytes.c check.c circuit.c clock.c digest.c err.c
    budget.c cgroup.c cpus.c csv_input.c digest_entry.c digest_set.c fault.c fingerprint.c secret_file.c
    histogram.c kv.c log.c log_json.c log_quote.c log_recent.c mailbox.c map.c
    metrics.c metrics_expose.c phrase.c progress.c rng.c shell.c siphash.c
    dynlib.c subprocess.c thread.c wakeup.c
  NEEDS Threads::Threads PkgConfig::XXHASH m ${CMAKE_DL_LIBS})

# One file for processors that have AVX2; digest.c asks at run time.
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|amd64|AMD64")
  target_sources(synod_base PRIVATE digest_avx2.c)
  set_source_files_properties(digest_avx2.c PROPERTIES COMPILE_OPTIONS "-mavx2;-O3")
  set_source_files_properties(digest.c PROPERTIES
    COMPILE_DEFINITIONS DIGEST_HAS_AVX2)
endif()
