synod_room(synod_mqtt SOURCES apply.c bookmark.c capture.c mqtt.c packet.c visit.c
  NEEDS synod_event synod_inflow synod_socket synod_connectors)
