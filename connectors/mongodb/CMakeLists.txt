synod_room(synod_mongodb
  SOURCES
    apply.c
    apply_look.c
    batch.c
    batch_write.c
    check.c
    checkpoint.c
    client.c
    document.c
    extjson.c
    field_read.c
    field_write.c
    mongodb.c
    reader.c
    schema.c
    transport.c
  NEEDS synod_connectors synod_event PkgConfig::MONGOC)
