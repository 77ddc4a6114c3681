synod_room(synod_event SOURCES event.c kind.c options.c pile.c plain.c put.c
  NEEDS synod_connectors)
