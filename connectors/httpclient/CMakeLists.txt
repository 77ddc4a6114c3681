synod_room(synod_httpclient SOURCES httpclient.c
  NEEDS synod_connectors PkgConfig::CURL)
