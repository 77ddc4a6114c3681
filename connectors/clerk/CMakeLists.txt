synod_room(synod_clerk
  SOURCES
    book.c
  NEEDS synod_connectors synod_base synod_proto)
