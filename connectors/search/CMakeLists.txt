synod_room(synod_search SOURCES search.c NEEDS synod_connectors)
