synod_room(synod_mongodb SOURCES mongodb.c
  NEEDS synod_connectors PkgConfig::MONGOC)
