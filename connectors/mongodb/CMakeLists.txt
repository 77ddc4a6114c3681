synod_room(synod_mongodb
  SOURCES
    checkpoint.c
    client.c
    document.c
    extjson.c
    field_read.c
    field_write.c
    mongodb.c
    schema.c
    transport.c
  NEEDS synod_connectors synod_event PkgConfig::MONGOC)
