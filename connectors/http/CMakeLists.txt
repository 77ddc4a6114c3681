synod_room(synod_http
  SOURCES
    api.c
    template.c
    path.c
  NEEDS synod_clerk synod_connectors synod_base synod_proto PkgConfig::CURL
    PkgConfig::CRYPTO)
