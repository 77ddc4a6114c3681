# Comparisons that a person waits for, in a node or in synodctl.
synod_room(synod_diff SOURCES differ.c NEEDS synod_task)
