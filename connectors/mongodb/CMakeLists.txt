synod_room(synod_mongodb SOURCES mongodb.c checkpoint.c
  NEEDS synod_connectors PkgConfig::MONGOC)
