# What is done to a data directory while no node runs on it.
synod_room(synod_rescue
  SOURCES
    refound.c
  NEEDS synod_config synod_core synod_replica synod_store)
