# The state machine is pure: it uses no clock, random numbers, I/O or threads.
file(GLOB_RECURSE core_sources CONFIGURE_DEPENDS *.c)
synod_module(synod_core SOURCES ${core_sources} NEEDS synod_base synod_proto)
